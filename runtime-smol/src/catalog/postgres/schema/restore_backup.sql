-- Gives a catalog the rows that it had before its last migration. It then lacks all later changes, like any restored backup.
-- Stop all API servers, and take the schema back with the undo scripts. Then:
--
--     psql --single-transaction --set ON_ERROR_STOP=1 --file restore_backup.sql URL

DO $$ DECLARE
    originals TEXT[] := ARRAY(
        SELECT relname FROM pg_class WHERE relnamespace = 'lode'::regnamespace AND relkind = 'r' AND relname !~ '^backup_'
    );
    original TEXT;
    inserts TEXT[];
    wanted BIGINT;
BEGIN
    IF to_regclass('lode.backup_schema_version') IS NULL THEN
        RAISE EXCEPTION 'this catalog has no backup from a migration';
    END IF;
    SELECT max(version) INTO wanted FROM lode.backup_schema_version;
    IF wanted <> (SELECT max(version) FROM lode.schema_version) THEN
        RAISE EXCEPTION 'the backup has version %: take the catalog back to that version first', wanted;
    END IF;
    FOREACH original IN ARRAY originals LOOP
        -- The backup already has what the triggers would add.
        EXECUTE format('ALTER TABLE lode.%1$I DISABLE TRIGGER USER; TRUNCATE lode.%1$I CASCADE', original);
        -- A migration adds columns only at the end, so those that the backup lacks get their defaults.
        IF to_regclass(format('lode.%I', 'backup_' || original)) IS NOT NULL THEN
            inserts := inserts || format(
                '%1$I AS (INSERT INTO lode.%1$I OVERRIDING SYSTEM VALUE TABLE lode.%2$I)', original, 'backup_' || original
            );
        END IF;
    END LOOP;
    -- Foreign keys are checked at the end of a statement, so the order of the tables does not matter.
    EXECUTE 'WITH ' || array_to_string(inserts, ', ') || ' SELECT';
    FOREACH original IN ARRAY originals LOOP
        EXECUTE format('ALTER TABLE lode.%I ENABLE TRIGGER USER', original);
    END LOOP;
END $$;
