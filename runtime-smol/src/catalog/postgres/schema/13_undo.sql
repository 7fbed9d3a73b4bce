-- Takes a catalog from version 13 back to version 12. It refuses while there are versions from other stores, or buckets are
-- replicated. Stop all API servers first. Then:
--
--     psql --single-transaction --set ON_ERROR_STOP=1 --file 13_undo.sql URL

DO $$ BEGIN
    IF (SELECT max(version) FROM lode.schema_version) <> 13 THEN
        RAISE EXCEPTION 'this catalog does not have version 13';
    END IF;
    IF EXISTS (SELECT FROM lode.versions JOIN lode.properties USING (blob) WHERE properties ~ '(^| )origin=')
        OR EXISTS (SELECT FROM lode.kept WHERE properties ~ '(^| )origin=')
        OR EXISTS (SELECT FROM lode.uploads WHERE ended IS NULL AND record LIKE '% |% origin=%')
    THEN
        RAISE EXCEPTION 'there are still imported or replicated versions, whose ids and times would change: remove them, also kept ones and open uploads';
    END IF;
    IF EXISTS (SELECT FROM lode.bucket_settings WHERE name = 'replicas')
        OR EXISTS (SELECT FROM lode.records WHERE kind = 'target' AND key LIKE 'target %:replica')
    THEN
        RAISE EXCEPTION 'buckets are still replicated: end that with `lode replicate remove`';
    END IF;
END $$;

-- The earlier release ignores these records. With them, no older entry counts after the next upgrade.
WITH gone AS (DELETE FROM lode.changes WHERE subject ~ '^identity (target|progress) .*:replica$' RETURNING subject, revision)
INSERT INTO lode.records SELECT 'kept change 13', subject, revision::text FROM gone;
DELETE FROM lode.records WHERE kind IN ('target', 'courier') AND key LIKE '%:replica';
DELETE FROM lode.outbox WHERE queue LIKE '%:replica %';

-- Asks for a checkpoint, which replaces the batches that the earlier release cannot read.
INSERT INTO lode.changes SELECT 'all subjects', 1, FALSE WHERE EXISTS (SELECT FROM lode.records WHERE kind = 'kept change 13')
ON CONFLICT DO NOTHING;

DROP INDEX lode.outbox_of_keys;
DROP FUNCTION lode.foreign_id, lode.modified, lode.s3_tag;
ALTER TABLE lode.blobs DROP COLUMN foreign_id;
ALTER TABLE lode.keys DROP COLUMN has_origin;
ALTER TABLE lode.history DROP COLUMN origin;

CREATE OR REPLACE FUNCTION lode.lock_key(TEXT, TEXT) RETURNS BOOLEAN LANGUAGE plpgsql VOLATILE AS $$ BEGIN
    PERFORM lode.share_bucket($1);
    PERFORM pg_advisory_xact_lock(1819239530, hashtext($1 || '/' || $2));
    PERFORM FROM lode.keys WHERE bucket = $1 COLLATE "C" AND key = $2 COLLATE "C" FOR UPDATE;
    RETURN EXISTS (SELECT FROM lode.bucket_settings WHERE bucket = $1 COLLATE "C" AND name IN ('undo', 'events'))
        OR EXISTS (SELECT FROM lode.listeners WHERE bucket IN ('', $1 COLLATE "C"));
END $$;

CREATE OR REPLACE FUNCTION lode.millis() RETURNS BIGINT LANGUAGE sql VOLATILE AS $$
    SELECT CASE WHEN current_setting('lode.version', true) IN ('7', '8', '9', '10', '11') THEN lode.now_millis()
        ELSE (extract(epoch FROM clock_timestamp()) * 1000)::bigint END
$$;
DROP TRIGGER refuse_earlier_server ON lode.changes;
CREATE TRIGGER refuse_earlier_server BEFORE INSERT OR UPDATE OR DELETE ON lode.changes FOR EACH STATEMENT
    WHEN (current_setting('lode.version', true) IN ('7', '8', '9', '10', '11')) EXECUTE FUNCTION lode.refuse_earlier_server();

DELETE FROM lode.schema_version WHERE version = 13;
