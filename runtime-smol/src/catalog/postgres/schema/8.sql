-- Version 8: the change log has subjects for single fields of buckets and versions, and removals name the time of their version.
-- 8_undo.sql is the way back.

-- Running API servers of version 7 cannot read these, and a recovery would prefer older fields to what they log. So they must stop.
DO $$ DECLARE
    written TEXT;
BEGIN
    FOREACH written IN ARRAY ARRAY['changes', 'versions'] LOOP
        EXECUTE format($trigger$
            CREATE TRIGGER refuse_version_7 BEFORE INSERT OR UPDATE OR DELETE ON lode.%I FOR EACH STATEMENT
            WHEN (current_setting('lode.version', true) = '7') EXECUTE FUNCTION lode.refuse_earlier_server()
        $trigger$, written);
    END LOOP;
END $$;
