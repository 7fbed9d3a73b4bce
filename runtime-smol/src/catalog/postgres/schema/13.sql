-- Version 13: the origins of versions from other stores, and replication. 13_undo.sql is the way back.

-- Running API servers of earlier versions would replicate nothing, and give ids twice, so they must stop.
CREATE OR REPLACE FUNCTION lode.millis() RETURNS BIGINT LANGUAGE sql VOLATILE AS $$
    SELECT CASE WHEN current_setting('lode.version', true) IN ('7', '8', '9', '10', '11', '12') THEN lode.now_millis()
        ELSE (extract(epoch FROM clock_timestamp()) * 1000)::bigint END
$$;
DROP TRIGGER refuse_earlier_server ON lode.changes;
CREATE TRIGGER refuse_earlier_server BEFORE INSERT OR UPDATE OR DELETE ON lode.changes FOR EACH STATEMENT
    WHEN (current_setting('lode.version', true) IN ('7', '8', '9', '10', '11', '12')) EXECUTE FUNCTION lode.refuse_earlier_server();

-- The subjects that the way back has kept. Only a checkpoint stores them again, since they have no mark.
WITH kept AS (DELETE FROM lode.records WHERE kind = 'kept change 13' RETURNING key, value::bigint AS revision)
INSERT INTO lode.changes SELECT key, revision, FALSE FROM kept UNION ALL SELECT 'all subjects', 1, FALSE WHERE EXISTS (SELECT FROM kept)
ON CONFLICT DO NOTHING;

-- Replicas read events, too.
CREATE OR REPLACE FUNCTION lode.lock_key(TEXT, TEXT) RETURNS BOOLEAN LANGUAGE plpgsql VOLATILE AS $$ BEGIN
    PERFORM lode.share_bucket($1);
    PERFORM pg_advisory_xact_lock(1819239530, hashtext($1 || '/' || $2));
    PERFORM FROM lode.keys WHERE bucket = $1 COLLATE "C" AND key = $2 COLLATE "C" FOR UPDATE;
    RETURN EXISTS (SELECT FROM lode.bucket_settings WHERE bucket = $1 COLLATE "C" AND name IN ('undo', 'events', 'replicas'))
        OR EXISTS (SELECT FROM lode.listeners WHERE bucket IN ('', $1 COLLATE "C"));
END $$;

-- The origin itself is among the properties, also of a delete marker. `keys` has its time and its entity tag. A new column in
-- `versions` would break the reads of earlier servers that still run.
ALTER TABLE lode.blobs ADD COLUMN foreign_id TEXT COLLATE "C";
CREATE INDEX blobs_by_foreign_id ON lode.blobs (key_id, foreign_id) WHERE foreign_id IS NOT NULL;
ALTER TABLE lode.keys ADD COLUMN has_origin BOOLEAN;
ALTER TABLE lode.history ADD COLUMN origin TEXT;

-- These read properties as the core's methods of the same names do. They outlive the restore of an older backup.
CREATE OR REPLACE FUNCTION lode.foreign_id(properties TEXT) RETURNS TEXT LANGUAGE sql IMMUTABLE AS $$
    SELECT nullif(substring(properties FROM '(?:^| )origin=(?:[^, ]*,){5}([^ ]+)'), 'null')
$$;
CREATE OR REPLACE FUNCTION lode.modified(properties TEXT, written BIGINT) RETURNS BIGINT LANGUAGE sql IMMUTABLE AS $$
    SELECT coalesce(substring(properties FROM '(?:^| )origin=(?:[^, ]*,){3}([0-9]{1,15}),')::bigint, written)
$$;
CREATE OR REPLACE FUNCTION lode.s3_tag(properties TEXT) RETURNS TEXT LANGUAGE sql IMMUTABLE AS $$
    SELECT coalesce(
        substring(properties FROM '(?:^| )origin=(?:[^, ]*,){4}(?:kms:)?([0-9a-f-]+),'), substring(properties FROM '(?:^| )s3-etag=([^ ]+)')
    )
$$;

-- The entries for a replica begin with a digest of their key.
CREATE INDEX outbox_of_keys ON lode.outbox (queue, substr(notice, 1, 16)) WHERE substr(notice, 1, 1) <> '[';
