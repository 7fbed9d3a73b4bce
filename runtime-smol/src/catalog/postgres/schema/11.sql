-- Version 11: records of the kind `identity` are users, groups, policies and their keys. 11_undo.sql is the way back.

-- Running API servers of earlier versions cannot read the subjects that these have in the change log, so they must stop.
CREATE OR REPLACE FUNCTION lode.millis() RETURNS BIGINT LANGUAGE sql VOLATILE AS $$
    SELECT CASE WHEN current_setting('lode.version', true) IN ('7', '8', '9', '10') THEN lode.now_millis()
        ELSE (extract(epoch FROM clock_timestamp()) * 1000)::bigint END
$$;
DROP TRIGGER refuse_earlier_server ON lode.changes;
CREATE TRIGGER refuse_earlier_server BEFORE INSERT OR UPDATE OR DELETE ON lode.changes FOR EACH STATEMENT
    WHEN (current_setting('lode.version', true) IN ('7', '8', '9', '10')) EXECUTE FUNCTION lode.refuse_earlier_server();

-- The subjects that the way back has kept. Only a checkpoint stores them again, since they have no mark.
WITH kept AS (DELETE FROM lode.records WHERE kind = 'kept change' RETURNING key, value::bigint AS revision)
INSERT INTO lode.changes SELECT key, revision, FALSE FROM kept UNION ALL SELECT 'all subjects', 1, FALSE WHERE EXISTS (SELECT FROM kept)
ON CONFLICT DO NOTHING;
