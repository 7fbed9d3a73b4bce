-- Takes a catalog from version 15 back to version 14.
-- Stop all API servers first. Then:
--
--     psql --single-transaction --set ON_ERROR_STOP=1 --file 15_undo.sql URL

DO $$ BEGIN
    IF (SELECT max(version) FROM lode.schema_version) <> 15 THEN
        RAISE EXCEPTION 'this catalog does not have version 15';
    END IF;
    IF EXISTS (SELECT FROM lode.records WHERE (kind = 'identity' AND key ~ '^key .*[^!-~]') OR (kind = 'access key' AND key ~ '[^!-~]')) THEN
        RAISE EXCEPTION 'users or access keys have names with spaces or letters beyond ASCII: delete them with `lode user delete` or `lode key delete`';
    END IF;
    -- The earlier release would deny all access to a bucket with such a policy, and ignore the other grants of such an ACL.
    IF EXISTS (SELECT FROM lode.bucket_settings WHERE name = 'policy' AND value ~ '"AWS"\s*:[^}]*:user/[^"]*([^!-~]|\\u)')
        OR EXISTS (SELECT FROM lode.bucket_settings WHERE name = 'acl' AND value ~ '[^!-~]')
        OR EXISTS (SELECT FROM lode.versions JOIN lode.properties USING (blob) WHERE properties ~ '(^| )s3-acl=[^ ]*%')
    THEN
        RAISE EXCEPTION 'policies or ACLs of buckets or objects have names with spaces or letters beyond ASCII: change them';
    END IF;
    IF EXISTS (SELECT FROM lode.records WHERE kind = 'target' AND key LIKE 'target %:replica' AND value ~ '"(target_prefix|storage_class)":"[^"]') THEN
        RAISE EXCEPTION 'replication rules have a target prefix or a storage class: remove them with `lode replicate remove`';
    END IF;
    IF EXISTS (SELECT FROM lode.outbox WHERE queue LIKE '%:replica %' AND notice LIKE '%"refused":{"%') THEN
        RAISE EXCEPTION 'a replication target has refused versions: fix that, or run `lode replicate drop`';
    END IF;
END $$;

-- Held events return to their target's queue, in their old order. The earlier release cannot read the details of a request, and
-- never sent them. Quotes within strings are escaped, so only that element matches.
UPDATE lode.outbox SET queue = replace(queue, ' held', '') WHERE key_digest IS NOT NULL;
UPDATE lode.outbox SET notice = split_part(notice, ',{"request":', 1) || ']' WHERE notice LIKE '[%,{"request":%';
ALTER TABLE lode.outbox DROP COLUMN key_digest, DROP COLUMN retry_at, DROP COLUMN attempts, DROP COLUMN error;

-- The records of imports stay, and the earlier release ignores them. It tracks no local changes, so after the next upgrade an
-- import must assume that any object was changed.
DELETE FROM lode.bucket_settings WHERE name = 'import-tracking';
-- Sets aside the subjects that the earlier release cannot read, and asks for a checkpoint without them.
WITH gone AS (DELETE FROM lode.changes WHERE subject ~ '^(limit|replaced|rejected) |^identity import |^(identity )?key .*[^!-~]' RETURNING subject, revision)
INSERT INTO lode.records SELECT 'kept change 15', subject, revision::text FROM gone;
INSERT INTO lode.changes SELECT 'all subjects', 1, FALSE WHERE EXISTS (SELECT FROM lode.records WHERE kind = 'kept change 15')
ON CONFLICT DO NOTHING;

CREATE OR REPLACE FUNCTION lode.millis() RETURNS BIGINT LANGUAGE sql VOLATILE AS $$
    SELECT CASE WHEN current_setting('lode.version', true) IN ('7', '8', '9', '10', '11', '12', '13') THEN lode.now_millis()
        ELSE (extract(epoch FROM clock_timestamp()) * 1000)::bigint END
$$;
DROP TRIGGER refuse_earlier_server ON lode.changes;
CREATE TRIGGER refuse_earlier_server BEFORE INSERT OR UPDATE OR DELETE ON lode.changes FOR EACH STATEMENT
    WHEN (current_setting('lode.version', true) IN ('7', '8', '9', '10', '11', '12', '13')) EXECUTE FUNCTION lode.refuse_earlier_server();

DELETE FROM lode.schema_version WHERE version = 15;
