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
DROP TABLE lode.uploads, lode.changes;
-- The trigger that counts the sizes of buckets goes on using add_size, so that one stays.
DROP FUNCTION lode.upload_changed, lode.clock_millis;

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
