-- Takes a catalog from version 10 back to version 9. It loses only what is known about interrupted writes. Stop all API servers first. Then:
--
--     psql --single-transaction --set ON_ERROR_STOP=1 --file 10_undo.sql URL

DO $$ BEGIN
    IF (SELECT max(version) FROM lode.schema_version) <> 10 THEN
        RAISE EXCEPTION 'this catalog does not have version 10';
    END IF;
END $$;

DELETE FROM lode.changes WHERE subject LIKE 'void %';
DELETE FROM lode.records WHERE kind = 'run';

-- Asks for a checkpoint, which replaces the batches that the earlier release cannot read.
INSERT INTO lode.changes VALUES ('all subjects', 1, FALSE) ON CONFLICT DO NOTHING;

CREATE OR REPLACE FUNCTION lode.millis() RETURNS BIGINT LANGUAGE sql VOLATILE AS $$
    SELECT CASE WHEN current_setting('lode.version', true) IN ('7', '8') THEN lode.now_millis()
        ELSE (extract(epoch FROM clock_timestamp()) * 1000)::bigint END
$$;
DROP TRIGGER refuse_earlier_server ON lode.changes;
CREATE TRIGGER refuse_earlier_server BEFORE INSERT OR UPDATE OR DELETE ON lode.changes FOR EACH STATEMENT
    WHEN (current_setting('lode.version', true) IN ('7', '8')) EXECUTE FUNCTION lode.refuse_earlier_server();

DELETE FROM lode.schema_version WHERE version = 10;
