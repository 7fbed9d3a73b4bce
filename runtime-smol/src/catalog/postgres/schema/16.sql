-- In version 16, the `access` of an access key can have a level. A deleted bucket can have the setting `ended-grants`.
-- The bucket `objects` can have the setting `auto-encryption`, and a part the property `s3-part-encryption`. 16_undo.sql reverts it.

-- Running API servers of earlier versions would take such access keys for damaged records, so they must stop.
CREATE OR REPLACE FUNCTION lode.millis() RETURNS BIGINT LANGUAGE sql VOLATILE AS $$
    SELECT CASE WHEN current_setting('lode.version', true) IN ('7', '8', '9', '10', '11', '12', '13', '14', '15') THEN lode.now_millis()
        ELSE (extract(epoch FROM clock_timestamp()) * 1000)::bigint END
$$;
DROP TRIGGER refuse_earlier_server ON lode.changes;
CREATE TRIGGER refuse_earlier_server BEFORE INSERT OR UPDATE OR DELETE ON lode.changes FOR EACH STATEMENT
    WHEN (current_setting('lode.version', true) IN ('7', '8', '9', '10', '11', '12', '13', '14', '15'))
    EXECUTE FUNCTION lode.refuse_earlier_server();
