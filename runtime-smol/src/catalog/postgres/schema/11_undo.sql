-- Takes a catalog from version 11 back to version 10. It refuses while there are users, groups, policies or service accounts.
-- Temporary keys do not work with the earlier release. Stop all API servers first. Then:
--
--     psql --single-transaction --set ON_ERROR_STOP=1 --file 11_undo.sql URL

DO $$ BEGIN
    IF (SELECT max(version) FROM lode.schema_version) <> 11 THEN
        RAISE EXCEPTION 'this catalog does not have version 11';
    END IF;
    IF EXISTS (SELECT FROM lode.records WHERE kind = 'identity' AND key <> 'tokens') THEN
        RAISE EXCEPTION 'there are still users, groups, policies or service accounts: delete them first';
    END IF;
END $$;

-- The earlier release ignores these records. With them, a deleted user stays deleted after the next upgrade.
WITH gone AS (DELETE FROM lode.changes WHERE subject LIKE 'identity %' RETURNING subject, revision)
INSERT INTO lode.records SELECT 'kept change', subject, revision::text FROM gone;

-- Asks for a checkpoint, which replaces the batches that the earlier release cannot read.
INSERT INTO lode.changes SELECT 'all subjects', 1, FALSE WHERE EXISTS (SELECT FROM lode.records WHERE kind = 'kept change')
ON CONFLICT DO NOTHING;

CREATE OR REPLACE FUNCTION lode.millis() RETURNS BIGINT LANGUAGE sql VOLATILE AS $$
    SELECT CASE WHEN current_setting('lode.version', true) IN ('7', '8', '9') THEN lode.now_millis()
        ELSE (extract(epoch FROM clock_timestamp()) * 1000)::bigint END
$$;
DROP TRIGGER refuse_earlier_server ON lode.changes;
CREATE TRIGGER refuse_earlier_server BEFORE INSERT OR UPDATE OR DELETE ON lode.changes FOR EACH STATEMENT
    WHEN (current_setting('lode.version', true) IN ('7', '8', '9')) EXECUTE FUNCTION lode.refuse_earlier_server();

DELETE FROM lode.schema_version WHERE version = 11;
