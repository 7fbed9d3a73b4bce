-- Takes a catalog from schema 11 back to schema 10. It refuses while there are users, groups, policies or service accounts.
-- Temporary keys do not work with the earlier release. Stop all API servers. Then:
--
--     sqlite3 -bail catalog.db < schema_11_undo.sql

CREATE TEMPORARY TABLE undone_11 (
    schema INTEGER CONSTRAINT "this catalog does not have schema 11" CHECK (schema = 11),
    identities INTEGER CONSTRAINT "there are still users, groups, policies or service accounts: delete them first" CHECK (identities = 0)
);
INSERT INTO undone_11
SELECT user_version, (SELECT count(*) FROM records WHERE kind = 'identity' AND key <> 'tokens') FROM pragma_user_version;

-- Writes all pages anew, without checksums, which sqlite3 would not keep up. The next start adds them again.
VACUUM;

BEGIN IMMEDIATE;
-- The earlier release ignores these records. With them, a deleted user stays deleted after the next upgrade.
INSERT OR REPLACE INTO records SELECT 'kept change', subject, CAST(revision AS TEXT) FROM changes WHERE subject GLOB 'identity *';

-- Asks for a checkpoint, which replaces the batches that the earlier release cannot read.
INSERT OR IGNORE INTO changes SELECT 'all subjects', 1, 0 WHERE EXISTS (SELECT 1 FROM changes WHERE subject GLOB 'identity *');
DELETE FROM changes WHERE subject GLOB 'identity *';

PRAGMA user_version = 10;
COMMIT;
