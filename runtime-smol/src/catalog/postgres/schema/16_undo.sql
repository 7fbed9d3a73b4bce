-- Takes a catalog from version 16 back to version 15. It refuses while an access key has a level that the earlier release cannot
-- express, and prints the IDs of those access keys.
-- Stop all API servers first. Then:
--
--     psql --single-transaction --set ON_ERROR_STOP=1 --file 16_undo.sql URL

DO $$ DECLARE
    keys_with_levels TEXT;
BEGIN
    IF (SELECT max(version) FROM lode.schema_version) <> 16 THEN
        RAISE EXCEPTION 'this catalog does not have version 16';
    END IF;
    -- Quotes within strings are escaped, so only the member `access` matches.
    SELECT string_agg(key, ' ') INTO keys_with_levels FROM lode.records
    WHERE kind = 'access key' AND value ~ '"access":"[^"]*&level=';
    IF keys_with_levels IS NOT NULL THEN
        RAISE EXCEPTION 'access keys have a level that the earlier release cannot read: delete them with `lode key delete`'
            USING DETAIL = keys_with_levels;
    END IF;
    -- The earlier release would take such a part for plain text. It reads the object of a completed upload correctly.
    IF EXISTS (
        SELECT FROM lode.versions v JOIN lode.properties p USING (blob) JOIN lode.keys k ON k.id = v.key_id
        JOIN lode.uploads u ON u.id = substr(k.key, 1, 48)
        WHERE u.ended IS NULL AND p.properties ~ '(^| )s3-part-encryption='
    ) THEN
        RAISE EXCEPTION 'unfinished uploads have parts that were copied from encrypted objects: complete or abort them';
    END IF;
    IF EXISTS (SELECT FROM lode.bucket_settings WHERE name = 'auto-encryption' AND value <> 'off') THEN
        RAISE EXCEPTION 'the store encrypts all new objects, which the earlier release would silently stop: run `lode encryption off`';
    END IF;
    IF EXISTS (
        SELECT FROM lode.records WHERE (kind = 'access key' OR (kind = 'identity' AND key LIKE 'key %')) AND key ~ '[]!"#$%&''()/:;<=>[\\^`{|}~]'
    ) THEN
        RAISE EXCEPTION 'users or access keys have names with punctuation other than .-_@+: delete them with `lode user delete` or `lode key delete`';
    END IF;
    -- The earlier release would deny all access to a bucket with such a policy, and ignore the other grants of such an ACL.
    IF EXISTS (SELECT FROM lode.bucket_settings WHERE name = 'policy' AND value ~ '"AWS"\s*:[^}]*:user/[^"]*([]!#$%&''()/:;<=>[^`{|}~]|\\[^u])')
        OR EXISTS (SELECT FROM lode.bucket_settings WHERE name = 'acl' AND value ~ '%')
        OR EXISTS (SELECT FROM lode.versions JOIN lode.properties USING (blob) WHERE properties ~ '(^| )s3-acl=[^ ]*%25')
    THEN
        RAISE EXCEPTION 'policies or ACLs of buckets or objects have names with punctuation other than .-_@+: change them';
    END IF;
END $$;

-- Sets aside the subjects that the earlier release cannot read, and asks for a checkpoint without them.
WITH gone AS (DELETE FROM lode.changes WHERE subject ~ '^(identity )?key .*[]!"#$%&''()/:;<=>[\\^`{|}~]' RETURNING subject, revision)
INSERT INTO lode.records SELECT 'kept change 16', subject, revision::text FROM gone;
INSERT INTO lode.changes SELECT 'all subjects', 1, FALSE WHERE EXISTS (SELECT FROM lode.records WHERE kind = 'kept change 16')
ON CONFLICT DO NOTHING;

DROP TRIGGER upload_counted ON lode.uploads;
DROP FUNCTION lode.upload_counted;
ALTER TABLE lode.bucket_sizes DROP COLUMN uploads, DROP COLUMN upload_bytes;

-- The setting `ended-grants` stays. The earlier release ignores it, and restores a deleted bucket without its grants.

CREATE OR REPLACE FUNCTION lode.millis() RETURNS BIGINT LANGUAGE sql VOLATILE AS $$
    SELECT CASE WHEN current_setting('lode.version', true) IN ('7', '8', '9', '10', '11', '12', '13', '14') THEN lode.now_millis()
        ELSE (extract(epoch FROM clock_timestamp()) * 1000)::bigint END
$$;
DROP TRIGGER refuse_earlier_server ON lode.changes;
CREATE TRIGGER refuse_earlier_server BEFORE INSERT OR UPDATE OR DELETE ON lode.changes FOR EACH STATEMENT
    WHEN (current_setting('lode.version', true) IN ('7', '8', '9', '10', '11', '12', '13', '14'))
    EXECUTE FUNCTION lode.refuse_earlier_server();

DELETE FROM lode.schema_version WHERE version = 16;
