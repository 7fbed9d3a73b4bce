-- Schema 15 holds back the events that a target has refused. The notice of an event has a new last element, which describes the
-- request. schema_15_undo.sql reverts it.

-- Only entries in a queue named 'TARGET held' have a key digest. Only the first entry of each key has a retry time.
ALTER TABLE outbox ADD COLUMN key_digest TEXT;
ALTER TABLE outbox ADD COLUMN retry_at INTEGER;
ALTER TABLE outbox ADD COLUMN attempts INTEGER;
ALTER TABLE outbox ADD COLUMN error TEXT;
CREATE INDEX outbox_held_by_key ON outbox (queue, key_digest, sequence) WHERE key_digest IS NOT NULL;
CREATE INDEX outbox_held_by_retry ON outbox (queue, retry_at, sequence) WHERE retry_at IS NOT NULL;

-- Schema 15 also has records of imports, former limits of old versions, and access key IDs with spaces or letters beyond ASCII.
-- A downgrade has kept their subjects.
INSERT OR IGNORE INTO changes SELECT key, CAST(value AS INTEGER), 0 FROM records WHERE kind = 'kept change 15';
INSERT OR IGNORE INTO changes SELECT 'all subjects', 1, 0 WHERE EXISTS (SELECT 1 FROM records WHERE kind = 'kept change 15');
DELETE FROM records WHERE kind = 'kept change 15';
