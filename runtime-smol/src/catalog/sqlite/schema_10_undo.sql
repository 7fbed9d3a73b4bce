-- Takes a catalog from schema 10 back to schema 9, and keeps all objects and settings. It needs room for two copies of the
-- catalog. Stop all API servers, and run `lode catalog backup`, which checks the checksums for the last time. Then:
--
--     sqlite3 -bail catalog.db < schema_10_undo.sql

CREATE TEMPORARY TABLE undone (schema INTEGER CONSTRAINT "this catalog does not have schema 10" CHECK (schema = 10));
INSERT INTO undone SELECT user_version FROM pragma_user_version;

-- Writes all pages anew, without checksums. The next upgrade adds them again.
VACUUM;

BEGIN IMMEDIATE;
DELETE FROM changes WHERE subject GLOB 'void *';
DELETE FROM records WHERE kind = 'run';

-- Asks for a checkpoint, which replaces the batches that the earlier release cannot read.
INSERT OR IGNORE INTO changes VALUES ('all subjects', 1, 0);

PRAGMA user_version = 9;
COMMIT;
