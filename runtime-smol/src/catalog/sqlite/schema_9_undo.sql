-- Takes a catalog from schema 9 back to schema 8, and loses nothing. Convert all blobs to copies, and stop all API servers. Then:
--
--     sqlite3 -bail catalog.db < schema_9_undo.sql

BEGIN IMMEDIATE;
CREATE TEMPORARY TABLE checked (
    schema INTEGER CONSTRAINT "this catalog does not have schema 9" CHECK (schema = 9),
    has_shards INTEGER CONSTRAINT "there are still shards: set copies, and wait for the conversion" CHECK (NOT has_shards)
);
INSERT INTO checked
SELECT user_version, EXISTS (SELECT 1 FROM versions WHERE instr(holders || retired, '/'))
    OR EXISTS (SELECT 1 FROM garbage WHERE instr(holders, '/'))
FROM pragma_user_version;

DROP INDEX settings_of_redundancy;
PRAGMA user_version = 8;
COMMIT;
