-- Takes a catalog from schema 15 back to schema 14.
-- Stop all API servers. Then:
--
--     sqlite3 -bail catalog.db < schema_15_undo.sql

CREATE TEMPORARY TABLE undone_15 (
    names INTEGER CONSTRAINT "users or access keys have names with spaces or letters beyond ASCII: delete them with `lode user delete` or `lode key delete`" CHECK (NOT names),
    grants INTEGER CONSTRAINT "policies or ACLs of buckets or objects have names with spaces or letters beyond ASCII: change them" CHECK (NOT grants),
    replicas INTEGER CONSTRAINT "replication rules have a target prefix or a storage class: remove them with `lode replicate remove`" CHECK (NOT replicas),
    refusals INTEGER CONSTRAINT "a replication target has refused versions: fix that, or run `lode replicate drop`" CHECK (NOT refusals),
    schema INTEGER CONSTRAINT "this catalog does not have schema 15" CHECK (schema = 15)
);
INSERT INTO undone_15 (schema) SELECT user_version FROM pragma_user_version;
UPDATE undone_15 SET names = EXISTS (
    SELECT 1 FROM records WHERE (kind = 'identity' AND key GLOB 'key *[^!-~]*') OR (kind = 'access key' AND key GLOB '*[^!-~]*')
);
-- The earlier release would deny all access to a bucket with such a policy, and ignore the other grants of such an ACL.
UPDATE undone_15 SET grants = EXISTS (
    SELECT 1 FROM bucket_settings s, json_tree(iif(s.name = 'policy' AND json_valid(s.value), s.value, '{}')) node
    WHERE (node.fullkey GLOB '*Principal.AWS*' AND node.atom GLOB '*[^!-~]*') OR (s.name = 'acl' AND s.value GLOB '*[^!-~]*')
) OR EXISTS (
    WITH tails (tail) AS (SELECT substr(properties, instr(properties, 's3-acl=')) || ' ' FROM versions WHERE instr(properties, 's3-acl='))
    SELECT 1 FROM tails WHERE instr(substr(tail, 1, instr(tail, ' ')), '%')
);
UPDATE undone_15 SET
    replicas = EXISTS (
        SELECT 1 FROM records
        WHERE kind = 'target' AND key GLOB 'target *:replica' AND (value GLOB '*"target_prefix":"[^"]*' OR instr(value, '"storage_class":"'))
    ),
    refusals = EXISTS (SELECT 1 FROM outbox WHERE queue GLOB '*:replica *' AND instr(notice, '"refused":{"'));

-- Writes all pages anew, without checksums, which sqlite3 would not keep up. The next start adds them again.
VACUUM;

BEGIN IMMEDIATE;
-- Held events return to their target's queue, in their old order. The earlier release cannot read the details of a request, and
-- never sent them. Quotes within strings are escaped, so only that element matches.
UPDATE outbox SET queue = replace(queue, ' held', '') WHERE key_digest IS NOT NULL;
UPDATE outbox SET notice = substr(notice, 1, instr(notice, ',{"request":') - 1) || ']'
WHERE substr(notice, 1, 1) = '[' AND instr(notice, ',{"request":');
DROP INDEX outbox_held_by_key;
DROP INDEX outbox_held_by_retry;
ALTER TABLE outbox DROP COLUMN error;
ALTER TABLE outbox DROP COLUMN attempts;
ALTER TABLE outbox DROP COLUMN retry_at;
ALTER TABLE outbox DROP COLUMN key_digest;

-- The records of imports stay, and the earlier release ignores them. It tracks no local changes, so after the next upgrade an
-- import must assume that any object was changed.
DELETE FROM bucket_settings WHERE name = 'import-tracking';
-- Sets aside the subjects that the earlier release cannot read, and asks for a checkpoint without them.
INSERT OR REPLACE INTO records SELECT 'kept change 15', subject, CAST(revision AS TEXT) FROM changes
WHERE subject GLOB 'limit *' OR subject GLOB 'replaced *' OR subject GLOB 'rejected *' OR subject GLOB 'identity import *'
    OR subject GLOB 'identity key *[^!-~]*' OR subject GLOB 'key *[^!-~]*';
DELETE FROM changes WHERE subject IN (SELECT key FROM records WHERE kind = 'kept change 15');
INSERT OR IGNORE INTO changes SELECT 'all subjects', 1, 0 WHERE EXISTS (SELECT 1 FROM records WHERE kind = 'kept change 15');

PRAGMA user_version = 14;
COMMIT;
