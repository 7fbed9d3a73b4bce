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
    parts INTEGER CONSTRAINT "unfinished uploads have parts that were copied from encrypted objects: complete or abort them" CHECK (NOT parts),
    encryption INTEGER CONSTRAINT "the store encrypts all new objects, which the earlier release would silently stop: run `lode encryption off`" CHECK (NOT encryption),
    names INTEGER CONSTRAINT "users or access keys have names with punctuation other than .-_@+: delete them with `lode user delete` or `lode key delete`" CHECK (NOT names),
    grants INTEGER CONSTRAINT "policies or ACLs of buckets or objects have names with punctuation other than .-_@+: change them" CHECK (NOT grants),
    levels INTEGER CONSTRAINT "access keys have a level that the earlier release cannot read: delete them with `lode key delete`" CHECK (NOT levels)
);
INSERT INTO undone_16 (schema) SELECT user_version FROM pragma_user_version;
UPDATE undone_16 SET levels = EXISTS (SELECT 1 FROM keys_with_levels);
-- The earlier release would take such a part for plain text. It reads the object of a completed upload correctly.
UPDATE undone_16 SET parts = EXISTS (
    SELECT 1 FROM versions v JOIN buckets b ON b.id = v.bucket JOIN uploads u ON u.id = substr(v.key, 1, 48)
    WHERE b.name = 'lode.uploads' AND u.ended IS NULL AND instr(v.properties, 's3-part-encryption=')
);
UPDATE undone_16 SET encryption = EXISTS (SELECT 1 FROM bucket_settings WHERE name = 'auto-encryption' AND value <> 'off');
CREATE TEMPORARY TABLE new_name AS SELECT '*[]!"#$%&''()/:;<=>[\^`{|}~]*' AS pattern;
UPDATE undone_16 SET names = EXISTS (
    SELECT 1 FROM records, new_name WHERE (kind = 'identity' AND key GLOB 'key ' || pattern) OR (kind = 'access key' AND key GLOB pattern)
);
-- The earlier release would deny all access to a bucket with such a policy, and ignore the other grants of such an ACL.
UPDATE undone_16 SET grants = EXISTS (
    SELECT 1 FROM new_name, bucket_settings s, json_tree(iif(s.name = 'policy' AND json_valid(s.value), s.value, '{}')) node
    WHERE (node.fullkey GLOB '*Principal.AWS*' AND node.atom GLOB '*:user/' || pattern) OR (s.name = 'acl' AND instr(s.value, '%'))
) OR EXISTS (
    WITH tails (tail) AS (SELECT substr(properties, instr(properties, 's3-acl=')) || ' ' FROM versions WHERE instr(properties, 's3-acl='))
    SELECT 1 FROM tails WHERE instr(substr(tail, 1, instr(tail, ' ')), '%25')
);

-- Writes all pages anew, without checksums, which sqlite3 would not keep up. The next start adds them again.
VACUUM;

BEGIN IMMEDIATE;
DROP TRIGGER upload_counted;
DROP TRIGGER upload_recounted;
ALTER TABLE bucket_sizes DROP COLUMN uploads;
ALTER TABLE bucket_sizes DROP COLUMN upload_low;
ALTER TABLE bucket_sizes DROP COLUMN upload_high;
-- The setting `ended-grants` stays. The earlier release ignores it, and restores a deleted bucket without its grants.

-- Sets aside the subjects that the earlier release cannot read, and asks for a checkpoint without them.
INSERT OR REPLACE INTO records SELECT 'kept change 16', subject, CAST(revision AS TEXT) FROM changes, new_name
WHERE subject GLOB 'identity key ' || pattern OR subject GLOB 'key ' || pattern;
DELETE FROM changes WHERE subject IN (SELECT key FROM records WHERE kind = 'kept change 16');
INSERT OR IGNORE INTO changes SELECT 'all subjects', 1, 0 WHERE EXISTS (SELECT 1 FROM records WHERE kind = 'kept change 16');

PRAGMA user_version = 15;
COMMIT;
