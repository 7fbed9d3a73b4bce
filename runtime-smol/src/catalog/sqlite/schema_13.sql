-- Schema 13 has the origins of versions from other stores, and replication. schema_13_undo.sql is the way back.

-- The origin itself is among the properties, also of a delete marker. `listed` has its time and its entity tag.
ALTER TABLE versions ADD COLUMN foreign_id TEXT;
CREATE INDEX versions_by_foreign_id ON versions (bucket, key, foreign_id) WHERE foreign_id IS NOT NULL;
ALTER TABLE listed ADD COLUMN has_origin INTEGER NOT NULL DEFAULT 0;
ALTER TABLE events ADD COLUMN origin TEXT;

-- The entries for a replica begin with a digest of their key.
CREATE INDEX outbox_of_keys ON outbox (queue, substr(notice, 1, 16)) WHERE substr(notice, 1, 1) <> '[';

-- The subjects that the way back has kept. Only a checkpoint stores them again, since they have no mark.
INSERT OR IGNORE INTO changes SELECT key, CAST(value AS INTEGER), 0 FROM records WHERE kind = 'kept change 13';
INSERT OR IGNORE INTO changes SELECT 'all subjects', 1, 0 WHERE EXISTS (SELECT 1 FROM records WHERE kind = 'kept change 13');
DELETE FROM records WHERE kind = 'kept change 13';
