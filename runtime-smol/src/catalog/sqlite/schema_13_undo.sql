-- Takes a catalog from schema 13 back to schema 12. It refuses while there are versions from other stores, or buckets are
-- replicated. Stop all API servers. Then:
--
--     sqlite3 -bail catalog.db < schema_13_undo.sql

CREATE TEMPORARY TABLE undone_13 (
    schema INTEGER CONSTRAINT "this catalog does not have schema 13" CHECK (schema = 13),
    origins INTEGER CONSTRAINT "there are still imported or replicated versions, whose ids and times would change: remove them, also kept ones and open uploads" CHECK (NOT origins),
    replicas INTEGER CONSTRAINT "buckets are still replicated: end that with `lode replicate remove`" CHECK (NOT replicas)
);
INSERT INTO undone_13 (schema) SELECT user_version FROM pragma_user_version;
UPDATE undone_13 SET
    origins = EXISTS (SELECT 1 FROM versions WHERE instr(' ' || properties, ' origin='))
        OR EXISTS (SELECT 1 FROM kept WHERE instr(' ' || properties, ' origin='))
        OR EXISTS (SELECT 1 FROM uploads WHERE ended IS NULL AND record GLOB '* |* origin=*'),
    replicas = EXISTS (SELECT 1 FROM bucket_settings WHERE name = 'replicas')
        OR EXISTS (SELECT 1 FROM records WHERE kind = 'target' AND key GLOB 'target *:replica');

-- Writes all pages anew, without checksums, which sqlite3 would not keep up. The next start adds them again.
VACUUM;

BEGIN IMMEDIATE;
-- The earlier release ignores these records. With them, no older entry counts after the next upgrade.
INSERT OR REPLACE INTO records SELECT 'kept change 13', subject, CAST(revision AS TEXT) FROM changes
WHERE subject GLOB 'identity target *:replica' OR subject GLOB 'identity progress *:replica';
DELETE FROM changes WHERE subject IN (SELECT key FROM records WHERE kind = 'kept change 13');
DELETE FROM records WHERE kind IN ('target', 'courier') AND key GLOB '*:replica';
DELETE FROM outbox WHERE queue GLOB '*:replica *';

-- Asks for a checkpoint, which replaces the batches that the earlier release cannot read.
INSERT OR IGNORE INTO changes SELECT 'all subjects', 1, 0 WHERE EXISTS (SELECT 1 FROM records WHERE kind = 'kept change 13');

DROP INDEX outbox_of_keys;
DROP INDEX versions_by_foreign_id;
ALTER TABLE versions DROP COLUMN foreign_id;
ALTER TABLE listed DROP COLUMN has_origin;
ALTER TABLE events DROP COLUMN origin;

PRAGMA user_version = 12;
COMMIT;
