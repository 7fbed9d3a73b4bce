-- Version 9: a holder may name a shard, as in `10.0.0.1:22345/4+2.5`. 9_undo.sql is the way back.

-- Running API servers of earlier versions would take the shards on the data servers for garbage, so they must stop. They read the
-- clock for every commit, removal and repair, and to condemn a blob. That check costs a write less than the trigger on versions.
CREATE OR REPLACE FUNCTION lode.millis() RETURNS BIGINT LANGUAGE sql VOLATILE AS $$
    SELECT CASE WHEN current_setting('lode.version', true) IN ('7', '8') THEN lode.now_millis()
        ELSE (extract(epoch FROM clock_timestamp()) * 1000)::bigint END
$$;
DROP TRIGGER refuse_version_7 ON lode.versions;
DROP TRIGGER refuse_version_7 ON lode.changes;
CREATE TRIGGER refuse_earlier_server BEFORE INSERT OR UPDATE OR DELETE ON lode.changes FOR EACH STATEMENT
    WHEN (current_setting('lode.version', true) IN ('7', '8')) EXECUTE FUNCTION lode.refuse_earlier_server();

-- The addresses in these entries.
CREATE OR REPLACE FUNCTION lode.servers_of(entries TEXT[]) RETURNS TEXT[] LANGUAGE plpgsql IMMUTABLE PARALLEL SAFE AS $$ BEGIN
    IF strpos(array_to_string(entries, ''), '/') > 0 THEN
        FOR place IN 1..cardinality(entries) LOOP
            entries[place] := split_part(entries[place], '/', 1);
        END LOOP;
    END IF;
    RETURN entries;
END $$;

-- The planner must know whether a server has few blobs or many. It would ignore the statistics of a partial index.
DROP INDEX lode.blobs_by_holder, lode.blobs_by_retired;
CREATE INDEX blobs_by_server ON lode.blobs
    USING gin ((CASE WHEN garbage_since IS NULL THEN lode.servers_of(holders || retired) END));
DO $$ BEGIN
    IF EXISTS (SELECT FROM lode.blobs) THEN
        ANALYZE lode.blobs;
    END IF;
END $$;

-- API servers read these all the time, however many buckets there are.
CREATE INDEX settings_of_redundancy ON lode.bucket_settings (bucket) WHERE strpos(name, 'redundancy') > 0;
