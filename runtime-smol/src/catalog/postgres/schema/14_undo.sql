-- Takes a catalog from version 14 back to version 13. It refuses while a service account is limited by the single sign-on that
-- created it, and prints the IDs of those accounts. It also refuses while weaker redundancy waits for an undo window.
-- Stop all API servers first. Then:
--
--     psql --single-transaction --set ON_ERROR_STOP=1 --file 14_undo.sql URL

DO $$ DECLARE
    limited_accounts TEXT;
BEGIN
    IF (SELECT max(version) FROM lode.schema_version) <> 14 THEN
        RAISE EXCEPTION 'this catalog does not have version 14';
    END IF;
    -- The JSON functions refuse a record with an escaped NUL character.
    SELECT string_agg(substr(key, length('key ') + 1), ' ') INTO limited_accounts FROM lode.records
    WHERE kind = 'identity' AND value LIKE '%"kind":"service account"%"sign_in":{%';
    IF limited_accounts IS NOT NULL THEN
        RAISE EXCEPTION 'single sign-on users have created service accounts that would gain permissions: delete them with `lode key delete`'
            USING DETAIL = limited_accounts;
    END IF;
    IF EXISTS (SELECT FROM lode.bucket_settings WHERE name = 'undo' AND strpos(value, '"redundancy_hold":{') > 0)
        OR EXISTS (SELECT FROM lode.deleted_buckets WHERE strpos(settings, '"redundancy_hold\":{') > 0) THEN
        RAISE EXCEPTION 'weaker redundancy is waiting for an undo window: cancel it, or apply it with `lode catalog set-redundancy`';
    END IF;
END $$;

-- The other new members of records stay. The earlier release ignores them, and drops them when it changes a record.
DROP INDEX lode.records_by_owner;

CREATE OR REPLACE FUNCTION lode.millis() RETURNS BIGINT LANGUAGE sql VOLATILE AS $$
    SELECT CASE WHEN current_setting('lode.version', true) IN ('7', '8', '9', '10', '11', '12') THEN lode.now_millis()
        ELSE (extract(epoch FROM clock_timestamp()) * 1000)::bigint END
$$;
DROP TRIGGER refuse_earlier_server ON lode.changes;
CREATE TRIGGER refuse_earlier_server BEFORE INSERT OR UPDATE OR DELETE ON lode.changes FOR EACH STATEMENT
    WHEN (current_setting('lode.version', true) IN ('7', '8', '9', '10', '11', '12')) EXECUTE FUNCTION lode.refuse_earlier_server();

DELETE FROM lode.schema_version WHERE version = 14;
