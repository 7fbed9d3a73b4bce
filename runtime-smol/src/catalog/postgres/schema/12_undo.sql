-- Takes a catalog from version 12 back to version 11. It refuses while there are undo windows, kept versions, rules for events or
-- targets. Stop all API servers first. Then:
--
--     psql --single-transaction --set ON_ERROR_STOP=1 --file 12_undo.sql URL

DO $$ BEGIN
    IF (SELECT max(version) FROM lode.schema_version) <> 12 THEN
        RAISE EXCEPTION 'this catalog does not have version 12';
    END IF;
    IF EXISTS (SELECT FROM lode.bucket_settings WHERE name = 'undo') THEN
        RAISE EXCEPTION 'there are still undo windows: end them with `lode catalog set-undo NAME off`';
    END IF;
    IF EXISTS (TABLE lode.kept) OR EXISTS (TABLE lode.deleted_buckets) THEN
        RAISE EXCEPTION 'versions or deleted buckets are still kept: let a server run until their windows have passed';
    END IF;
    IF EXISTS (SELECT FROM lode.bucket_settings WHERE name = 'events')
        OR EXISTS (SELECT FROM lode.records WHERE kind = 'target' AND key LIKE 'target %')
        OR EXISTS (SELECT FROM lode.outbox WHERE queue NOT LIKE 'listener %')
    THEN
        RAISE EXCEPTION 'there are still rules, targets or undelivered events: remove the rules, and then the targets';
    END IF;
END $$;

-- The earlier release must recover the versions and buckets that an undo has brought back.
INSERT INTO lode.changes AS c
SELECT regexp_replace(subject, '^kept \d+ \d+', 'version'), max(revision), FALSE FROM lode.changes WHERE subject LIKE 'kept %' GROUP BY 1
ON CONFLICT (subject) DO UPDATE SET revision = greatest(c.revision, excluded.revision);
DELETE FROM lode.changes USING lode.bucket_creations WHERE subject = concat_ws(' ', 'deletion', bucket, created);

-- It ignores these records. With them, no older entry counts after the next upgrade.
WITH gone AS (DELETE FROM lode.changes WHERE subject ~ '^(kept|former|identity target|identity progress) ' RETURNING subject, revision)
INSERT INTO lode.records SELECT 'kept change 12', subject, revision::text FROM gone;
DELETE FROM lode.records WHERE kind IN ('target', 'courier');

-- Asks for a checkpoint, which replaces the batches that the earlier release cannot read.
INSERT INTO lode.changes SELECT 'all subjects', 1, FALSE FROM lode.catalog_state
WHERE ran > 0 OR EXISTS (SELECT FROM lode.records WHERE kind = 'kept change 12') ON CONFLICT DO NOTHING;

DROP TABLE lode.history, lode.kept, lode.kept_sizes, lode.deleted_buckets, lode.outbox, lode.listeners;
DROP FUNCTION lode.lock_key, lode.next_sequence, lode.kept_changed;
DROP SEQUENCE lode.event_sequence;
DROP INDEX lode.settings_of_undo;
ALTER TABLE lode.catalog_state DROP COLUMN ran;

CREATE OR REPLACE FUNCTION lode.millis() RETURNS BIGINT LANGUAGE sql VOLATILE AS $$
    SELECT CASE WHEN current_setting('lode.version', true) IN ('7', '8', '9', '10') THEN lode.now_millis()
        ELSE (extract(epoch FROM clock_timestamp()) * 1000)::bigint END
$$;
DROP TRIGGER refuse_earlier_server ON lode.changes;
CREATE TRIGGER refuse_earlier_server BEFORE INSERT OR UPDATE OR DELETE ON lode.changes FOR EACH STATEMENT
    WHEN (current_setting('lode.version', true) IN ('7', '8', '9', '10')) EXECUTE FUNCTION lode.refuse_earlier_server();

DELETE FROM lode.schema_version WHERE version = 12;
