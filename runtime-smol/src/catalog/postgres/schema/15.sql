-- Version 15 holds back the events that a target has refused. The notice of an event has a new last element, which describes the
-- request. 15_undo.sql reverts it.

-- Running API servers of earlier versions would take the new notices for damaged ones, so they must stop.
CREATE OR REPLACE FUNCTION lode.millis() RETURNS BIGINT LANGUAGE sql VOLATILE AS $$
    SELECT CASE WHEN current_setting('lode.version', true) IN ('7', '8', '9', '10', '11', '12', '13', '14') THEN lode.now_millis()
        ELSE (extract(epoch FROM clock_timestamp()) * 1000)::bigint END
$$;
DROP TRIGGER refuse_earlier_server ON lode.changes;
CREATE TRIGGER refuse_earlier_server BEFORE INSERT OR UPDATE OR DELETE ON lode.changes FOR EACH STATEMENT
    WHEN (current_setting('lode.version', true) IN ('7', '8', '9', '10', '11', '12', '13', '14'))
    EXECUTE FUNCTION lode.refuse_earlier_server();

-- Only entries in a queue named 'TARGET held' have a key digest. Only the first entry of each key has a retry time.
ALTER TABLE lode.outbox ADD COLUMN key_digest text COLLATE "C", ADD COLUMN retry_at bigint, ADD COLUMN attempts bigint, ADD COLUMN error text;
CREATE INDEX outbox_held_by_key ON lode.outbox (queue, key_digest, sequence) WHERE key_digest IS NOT NULL;
CREATE INDEX outbox_held_by_retry ON lode.outbox (queue, retry_at, sequence) WHERE retry_at IS NOT NULL;

-- Version 15 also has records of imports, former limits of old versions, and access key IDs with spaces or letters beyond ASCII.
-- A downgrade has kept their subjects.
WITH kept AS (DELETE FROM lode.records WHERE kind = 'kept change 15' RETURNING key, value::bigint AS revision)
INSERT INTO lode.changes SELECT key, revision, FALSE FROM kept UNION ALL SELECT 'all subjects', 1, FALSE WHERE EXISTS (SELECT FROM kept)
ON CONFLICT DO NOTHING;

-- Each key is looked up by itself. A join would read all keys, if its plan was made for many versions while there were few keys.
-- The result is the same as before, so the way back keeps this function.
CREATE OR REPLACE FUNCTION lode.size_changed() RETURNS trigger LANGUAGE plpgsql AS $$
DECLARE
    factor INTEGER := CASE TG_OP WHEN 'INSERT' THEN 1 ELSE -1 END;
BEGIN
    PERFORM lode.add_size(k.bucket, factor * count(*), factor * sum(v.size_bytes))
    FROM changed_versions v, LATERAL (SELECT bucket FROM lode.keys WHERE id = v.key_id OFFSET 0) k
    WHERE v.size_bytes IS NOT NULL GROUP BY k.bucket;
    RETURN NULL;
END $$;
