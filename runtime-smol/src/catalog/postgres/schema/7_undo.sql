-- Takes a catalog from version 7 back to version 6. It loses only the unfinished multipart uploads.
-- Stop all API servers first. Then:
--
--     psql --single-transaction --set ON_ERROR_STOP=1 --file 7_undo.sql URL

DO $$ BEGIN
    IF (SELECT max(version) FROM lode.schema_version) <> 7 THEN
        RAISE EXCEPTION 'this catalog does not have version 7';
    END IF;
END $$;

-- Ends the open uploads, so that the earlier release removes their parts.
UPDATE lode.uploads SET ended = 0, bytes = 0 WHERE ended IS NULL;

-- The earlier release ignores this table, and 10.sql takes its rows back. Without them, the next checkpoint would lose what only
-- the change log tells.
CREATE TABLE IF NOT EXISTS lode.kept_changes (LIKE lode.changes, PRIMARY KEY (subject));
INSERT INTO lode.kept_changes AS k TABLE lode.changes
ON CONFLICT (subject) DO UPDATE SET revision = greatest(k.revision, excluded.revision), is_marked = k.is_marked OR excluded.is_marked;
DROP TABLE lode.uploads, lode.changes;

-- The trigger that counts the sizes of buckets goes on using add_size, so that one stays.
DROP FUNCTION lode.upload_changed, lode.clock_millis;
DROP FUNCTION lode.refuse_earlier_server CASCADE;

INSERT INTO lode.uploads_to_clear
SELECT 'g' || upload, 1 FROM lode.unfinished_uploads UNION ALL SELECT upload, 1 FROM lode.dead_uploads ON CONFLICT DO NOTHING;

DROP VIEW lode.access_keys;
CREATE TABLE lode.access_keys (
    id TEXT COLLATE "C" PRIMARY KEY,
    secret TEXT NOT NULL,
    name TEXT NOT NULL,
    access TEXT NOT NULL,
    is_enabled BOOLEAN NOT NULL,
    created BIGINT NOT NULL
);
CREATE TABLE lode.read_servers (server TEXT COLLATE "C" PRIMARY KEY, at BIGINT NOT NULL);
CREATE TABLE lode.former_ids (id BIGINT PRIMARY KEY);
CREATE TABLE lode.sick_reports (reporter BIGINT PRIMARY KEY, servers TEXT[] NOT NULL, until BIGINT NOT NULL);
CREATE TABLE lode.lifecycle_turn (id BIGINT PRIMARY KEY CHECK (id = 1), holder BIGINT NOT NULL, until BIGINT NOT NULL);

INSERT INTO lode.access_keys
SELECT key, secret, name, access, is_enabled, created
FROM lode.records, json_populate_record(NULL::lode.access_keys, value::json) WHERE kind = 'access key';
INSERT INTO lode.read_servers
SELECT json_array_elements_text(value::json -> 'servers'), (value::json ->> 'at')::bigint FROM lode.records WHERE kind = 'recovery';
INSERT INTO lode.former_ids
SELECT ('x' || json_array_elements_text(value::json -> 'former_ids'))::bit(64)::bigint FROM lode.records WHERE kind = 'recovery';
DROP TABLE lode.records, lode.unfinished_uploads, lode.dead_uploads;

ALTER FUNCTION lode.millis RENAME TO clock_millis;
DO $$ DECLARE
    definition TEXT;
BEGIN
    FOR definition IN SELECT pg_get_functiondef(oid) FROM pg_proc
        WHERE pronamespace = 'lode'::regnamespace AND prosrc LIKE '%lode.millis%'
    LOOP
        EXECUTE replace(definition, 'lode.millis', 'lode.clock_millis');
    END LOOP;
END $$;

DELETE FROM lode.schema_version WHERE version = 7;
