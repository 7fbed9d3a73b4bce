-- Runs before a migration, in its transaction: copies each table to one whose name begins with `backup_`. The copies are in the
-- same schema, because Lode may not have the right to create another one. restore_backup.sql puts them back.

CREATE OR REPLACE FUNCTION lode.drop_backup() RETURNS void LANGUAGE plpgsql AS $$ DECLARE
    copy regclass;
BEGIN
    FOR copy IN SELECT oid FROM pg_class WHERE relnamespace = 'lode'::regnamespace AND relkind = 'r' AND relname ~ '^backup_' LOOP
        EXECUTE format('DROP TABLE %s', copy);
    END LOOP;
END $$;
SELECT lode.drop_backup();

DO $$ DECLARE
    original TEXT;
    inserts TEXT[];
BEGIN
    FOR original IN SELECT relname FROM pg_class WHERE relnamespace = 'lode'::regnamespace AND relkind = 'r' ORDER BY 1 LOOP
        EXECUTE format('CREATE TABLE lode.%I (LIKE lode.%I)', 'backup_' || original, original);
        inserts := inserts || format('%1$I AS (INSERT INTO lode.%1$I TABLE lode.%2$I)', 'backup_' || original, original);
    END LOOP;
    -- One statement reads one state of all tables, and running servers need not wait for it.
    EXECUTE 'WITH ' || array_to_string(inserts, ', ') || ' SELECT';
END $$;
