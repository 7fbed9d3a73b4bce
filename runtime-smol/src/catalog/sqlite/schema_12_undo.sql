-- Takes a catalog from schema 12 back to schema 11. It refuses while there are undo windows, kept versions, rules for events or
-- targets. Stop all API servers. Then:
--
--     sqlite3 -bail catalog.db < schema_12_undo.sql

CREATE TEMPORARY TABLE undone_12 (
    schema INTEGER CONSTRAINT "this catalog does not have schema 12" CHECK (schema = 12),
    windows INTEGER CONSTRAINT "there are still undo windows: end them with `lode catalog set-undo NAME off`" CHECK (NOT windows),
    kept INTEGER CONSTRAINT "versions or deleted buckets are still kept: let a server run until their windows have passed" CHECK (NOT kept),
    events INTEGER CONSTRAINT "there are still rules, targets or undelivered events: remove the rules, and then the targets" CHECK (NOT events)
);
INSERT INTO undone_12 (schema) SELECT user_version FROM pragma_user_version;
UPDATE undone_12 SET
    windows = EXISTS (SELECT 1 FROM bucket_settings WHERE name = 'undo'),
    kept = EXISTS (SELECT 1 FROM kept) OR EXISTS (SELECT 1 FROM deleted_buckets),
    events = EXISTS (SELECT 1 FROM bucket_settings WHERE name = 'events')
        OR EXISTS (SELECT 1 FROM records WHERE kind = 'target' AND key GLOB 'target *')
        OR EXISTS (SELECT 1 FROM outbox WHERE queue NOT GLOB 'listener *');

-- Writes all pages anew, without checksums, which sqlite3 would not keep up. The next start adds them again.
VACUUM;

BEGIN IMMEDIATE;
-- The earlier release must recover the versions and buckets that an undo has brought back. `kept` is followed by two times.
INSERT INTO changes
SELECT 'version' || ltrim(substr(ltrim(substr(subject, 6), '0123456789'), 2), '0123456789'), revision, 0 FROM changes WHERE subject GLOB 'kept *'
ON CONFLICT (subject) DO UPDATE SET revision = max(revision, excluded.revision);
DELETE FROM changes
WHERE subject IN (SELECT 'deletion ' || name || coalesce(' ' || created, '') FROM bucket_creations JOIN buckets ON id = bucket);

-- It ignores these records. With them, no older entry counts after the next upgrade.
INSERT OR REPLACE INTO records SELECT 'kept change 12', subject, CAST(revision AS TEXT) FROM changes
WHERE subject GLOB 'kept *' OR subject GLOB 'former *' OR subject GLOB 'identity target *' OR subject GLOB 'identity progress *';
DELETE FROM changes WHERE subject IN (SELECT key FROM records WHERE kind = 'kept change 12');
DELETE FROM records WHERE kind IN ('target', 'courier');

-- Asks for a checkpoint, which replaces the batches that the earlier release cannot read.
INSERT OR IGNORE INTO changes SELECT 'all subjects', 1, 0 FROM history_clocks
WHERE ran > 0 OR EXISTS (SELECT 1 FROM records WHERE kind = 'kept change 12');

DROP TABLE history_clocks;
DROP TABLE deleted_buckets;
DROP TABLE histories;
DROP TABLE events;
DROP TABLE kept;
DROP TABLE outbox;
DROP TABLE listeners;

PRAGMA user_version = 11;
COMMIT;
