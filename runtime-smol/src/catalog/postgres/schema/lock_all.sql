-- Runs before a migration, in its transaction: locks all tables. Requests of running servers take several tables in any order,
-- so one may wait for us while it has a table that we need. Those are cancelled: after the migration they would fail anyway.

DO $$ DECLARE
    wanted regclass;
BEGIN
    FOR wanted IN SELECT oid FROM pg_class WHERE relnamespace = 'lode'::regnamespace AND relkind = 'r' ORDER BY relname LOOP
        LOOP
            PERFORM pg_stat_clear_snapshot();
            PERFORM pg_cancel_backend(pid) FROM pg_stat_activity
            WHERE usename = session_user AND wait_event = 'relation' AND pg_backend_pid() = ANY (pg_blocking_pids(pid));
            BEGIN
                EXECUTE format('LOCK TABLE %s', wanted);
                EXIT;
            EXCEPTION WHEN deadlock_detected THEN
                -- The requests that were behind us get this table now. They must wait for another one to be cancelled.
                PERFORM pg_sleep(0.05);
            END;
        END LOOP;
    END LOOP;
END $$;
