-- Takes a catalog from version 9 back to version 8, and loses nothing. Convert all blobs to copies, and stop all API servers. Then:
--
--     psql --single-transaction --set ON_ERROR_STOP=1 --file 9_undo.sql URL

DO $$ BEGIN
    IF (SELECT max(version) FROM lode.schema_version) <> 9 THEN
        RAISE EXCEPTION 'this catalog does not have version 9';
    END IF;
    IF EXISTS (SELECT FROM lode.blobs WHERE strpos(array_to_string(holders || retired, ''), '/') > 0) THEN
        RAISE EXCEPTION 'there are still shards: set copies, and wait for the conversion';
    END IF;
END $$;

DROP INDEX lode.settings_of_redundancy, lode.blobs_by_server;
DROP FUNCTION lode.servers_of;
CREATE INDEX blobs_by_holder ON lode.blobs USING gin (holders) WHERE garbage_since IS NULL;
CREATE INDEX blobs_by_retired ON lode.blobs USING gin (retired) WHERE garbage_since IS NULL AND retired <> '{}';

CREATE OR REPLACE FUNCTION lode.millis() RETURNS BIGINT LANGUAGE sql VOLATILE PARALLEL SAFE
    AS $$ SELECT (extract(epoch FROM clock_timestamp()) * 1000)::bigint $$;
DROP TRIGGER refuse_earlier_server ON lode.changes;
CREATE TRIGGER refuse_version_7 BEFORE INSERT OR UPDATE OR DELETE ON lode.changes FOR EACH STATEMENT
    WHEN (current_setting('lode.version', true) = '7') EXECUTE FUNCTION lode.refuse_earlier_server();
CREATE TRIGGER refuse_version_7 BEFORE INSERT OR UPDATE OR DELETE ON lode.versions FOR EACH STATEMENT
    WHEN (current_setting('lode.version', true) = '7') EXECUTE FUNCTION lode.refuse_earlier_server();

DELETE FROM lode.schema_version WHERE version = 9;
