-- Takes a catalog from schema 16 back to schema 15. It refuses while an access key has a level that the earlier release cannot
-- express, and prints the IDs of those access keys.
-- Stop all API servers. Then:
--
--     sqlite3 -bail catalog.db < schema_16_undo.sql

CREATE TEMPORARY TABLE keys_with_levels AS
SELECT key AS id FROM records
WHERE kind = 'access key' AND CASE WHEN json_valid(value) THEN instr(value ->> '$.access', '&level=') END;
SELECT id FROM keys_with_levels;

CREATE TEMPORARY TABLE undone_16 (
    schema INTEGER CONSTRAINT "this catalog does not have schema 16" CHECK (schema = 16),
    levels INTEGER CONSTRAINT "access keys have a level that the earlier release cannot read: delete them with `lode key delete`" CHECK (NOT levels)
);
INSERT INTO undone_16 (schema) SELECT user_version FROM pragma_user_version;
UPDATE undone_16 SET levels = EXISTS (SELECT 1 FROM keys_with_levels);

-- Writes all pages anew, without checksums, which sqlite3 would not keep up. The next start adds them again.
VACUUM;

BEGIN IMMEDIATE;
-- The setting `ended-grants` stays. The earlier release ignores it, and restores a deleted bucket without its grants.
PRAGMA user_version = 15;
COMMIT;
