-- Takes a catalog from schema 14 back to schema 13. It refuses while a service account is limited by the single sign-on that
-- created it, and prints the IDs of those accounts. It also refuses while weaker redundancy waits for an undo window.
-- Stop all API servers. Then:
--
--     sqlite3 -bail catalog.db < schema_14_undo.sql

CREATE TEMPORARY TABLE limited_accounts AS
SELECT substr(key, length('key ') + 1) AS id FROM records
WHERE kind = 'identity' AND CASE WHEN json_valid(value) THEN json_type(value, '$.sign_in') = 'object' END;
SELECT id FROM limited_accounts;

CREATE TEMPORARY TABLE undone_14 (
    schema INTEGER CONSTRAINT "this catalog does not have schema 14" CHECK (schema = 14),
    holds INTEGER CONSTRAINT "weaker redundancy is waiting for an undo window: cancel it, or apply it with `lode catalog set-redundancy`" CHECK (NOT holds),
    sign_ins INTEGER CONSTRAINT "single sign-on users have created service accounts that would gain permissions: delete them with `lode key delete`" CHECK (NOT sign_ins)
);
INSERT INTO undone_14 (schema) SELECT user_version FROM pragma_user_version;
UPDATE undone_14 SET sign_ins = EXISTS (SELECT 1 FROM limited_accounts);
UPDATE undone_14 SET holds = EXISTS (SELECT 1 FROM bucket_settings WHERE name = 'undo' AND instr(value, '"redundancy_hold":{'))
    OR EXISTS (SELECT 1 FROM deleted_buckets WHERE instr(settings, '"redundancy_hold\":{'));

-- Writes all pages anew, without checksums, which sqlite3 would not keep up. The next start adds them again.
VACUUM;

BEGIN IMMEDIATE;
-- The other new members of records stay. The earlier release ignores them, and drops them when it changes a record.
DROP INDEX records_by_owner;

PRAGMA user_version = 13;
COMMIT;
