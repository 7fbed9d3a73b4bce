-- Version 12: the history of buckets with an undo window, and events. 12_undo.sql is the way back.

DO $$ BEGIN
    IF to_regclass('lode.history') IS NOT NULL THEN
        RAISE EXCEPTION 'an older backup was restored over a newer catalog, and the two are mixed'
            USING HINT = 'run DROP SCHEMA lode CASCADE, and restore the backup again';
    END IF;
END $$;

-- Running API servers of earlier versions would destroy what a window must keep, so they must stop.
CREATE OR REPLACE FUNCTION lode.millis() RETURNS BIGINT LANGUAGE sql VOLATILE AS $$
    SELECT CASE WHEN current_setting('lode.version', true) IN ('7', '8', '9', '10', '11') THEN lode.now_millis()
        ELSE (extract(epoch FROM clock_timestamp()) * 1000)::bigint END
$$;
DROP TRIGGER refuse_earlier_server ON lode.changes;
CREATE TRIGGER refuse_earlier_server BEFORE INSERT OR UPDATE OR DELETE ON lode.changes FOR EACH STATEMENT
    WHEN (current_setting('lode.version', true) IN ('7', '8', '9', '10', '11')) EXECUTE FUNCTION lode.refuse_earlier_server();

-- The subjects that the way back has kept. Only a checkpoint stores them again, since they have no mark.
WITH kept AS (DELETE FROM lode.records WHERE kind = 'kept change 12' RETURNING key, value::bigint AS revision)
INSERT INTO lode.changes SELECT key, revision, FALSE FROM kept UNION ALL SELECT 'all subjects', 1, FALSE WHERE EXISTS (SELECT FROM kept)
ON CONFLICT DO NOTHING;

-- Locks a key, even if it has no row yet. Returns whether its bucket may have readers of events, as that is after the wait.
CREATE FUNCTION lode.lock_key(TEXT, TEXT) RETURNS BOOLEAN LANGUAGE plpgsql VOLATILE AS $$ BEGIN
    PERFORM lode.share_bucket($1);
    PERFORM pg_advisory_xact_lock(1819239530, hashtext($1 || '/' || $2));
    PERFORM FROM lode.keys WHERE bucket = $1 COLLATE "C" AND key = $2 COLLATE "C" FOR UPDATE;
    RETURN EXISTS (SELECT FROM lode.bucket_settings WHERE bucket = $1 COLLATE "C" AND name IN ('undo', 'events'))
        OR EXISTS (SELECT FROM lode.listeners WHERE bucket IN ('', $1 COLLATE "C"));
END $$;

-- It follows the microseconds since 1970, so it also rises across the restore of a backup. It jumps only if it is so far behind
-- that nobody can count past the new value meanwhile.
CREATE SEQUENCE lode.event_sequence;
CREATE FUNCTION lode.next_sequence() RETURNS BIGINT LANGUAGE plpgsql VOLATILE AS $$
DECLARE
    micros BIGINT := lode.millis() * 1000;
BEGIN
    IF nextval('lode.event_sequence') < micros - 500000 THEN
        BEGIN
            PERFORM pg_advisory_xact_lock(1819239531, 0);
            PERFORM setval('lode.event_sequence', micros) WHERE nextval('lode.event_sequence') < micros - 500000;
            RAISE EXCEPTION 'this releases the lock at once, and leaves the sequence as it is';
        EXCEPTION WHEN raise_exception THEN
        END;
    END IF;
    RETURN nextval('lode.event_sequence');
END $$;

-- For how many milliseconds servers have run while there were windows.
ALTER TABLE lode.catalog_state ADD COLUMN ran BIGINT NOT NULL DEFAULT 0;

CREATE INDEX settings_of_undo ON lode.bucket_settings (bucket) WHERE name = 'undo';

-- In these tables, `bucket` and `created` together name a bucket.
CREATE TABLE lode.deleted_buckets (bucket TEXT COLLATE "C", created BIGINT, settings TEXT NOT NULL, PRIMARY KEY (bucket, created));

-- The core's Event.
CREATE TABLE lode.history (
    bucket TEXT COLLATE "C",
    created BIGINT,
    key TEXT COLLATE "C",
    time BIGINT,
    sequence BIGINT,
    kind TEXT NOT NULL,
    version BIGINT NOT NULL,
    has_id BOOLEAN NOT NULL,
    size_bytes BIGINT,
    s3_tag TEXT,
    source TEXT NOT NULL,
    user_name TEXT NOT NULL,
    access_key TEXT NOT NULL,
    address TEXT NOT NULL,
    old_value TEXT,
    gone BIGINT,
    ran BIGINT NOT NULL,
    PRIMARY KEY (bucket, created, key, time, sequence)
);
CREATE INDEX history_of_returns ON lode.history (bucket, created, key, version) WHERE kind = 'returned';

-- The versions that have left their bucket. Their rows in `blobs` have no key_id, and are no garbage.
CREATE TABLE lode.kept (
    blob TEXT COLLATE "C" PRIMARY KEY,
    bucket TEXT COLLATE "C" NOT NULL,
    created BIGINT NOT NULL,
    key TEXT COLLATE "C" NOT NULL,
    version BIGINT NOT NULL,
    written BIGINT NOT NULL,
    gone BIGINT NOT NULL,
    size_bytes BIGINT,
    checksum BYTEA,
    content_type TEXT COLLATE "C",
    metadata_names TEXT[] COLLATE "C",
    metadata_values TEXT[] COLLATE "C",
    properties TEXT COLLATE "C"
);
CREATE INDEX kept_by_key ON lode.kept (bucket, key, version DESC);

-- These conditions always hold, and only statements that repeat one can use its index. A plan that is made while a table is small
-- might otherwise search a whole bucket for one key.
CREATE INDEX history_by_time ON lode.history (bucket, created, time, sequence) WHERE source <> '';
CREATE INDEX kept_by_time ON lode.kept (bucket, created, gone, blob) WHERE written >= 0;
CREATE INDEX kept_by_number ON lode.kept (bucket, created, version) WHERE blob <> '';

-- It works like bucket_sizes: see sizes.rs.
CREATE TABLE lode.kept_sizes (
    bucket TEXT COLLATE "C" NOT NULL,
    created BIGINT NOT NULL,
    slot INTEGER NOT NULL,
    changed BIGINT NOT NULL,
    versions BIGINT NOT NULL,
    bytes NUMERIC NOT NULL
) WITH (fillfactor = 50);
CREATE INDEX kept_sizes_by_slot ON lode.kept_sizes (bucket, created, slot, changed);
ALTER TABLE lode.kept_sizes REPLICA IDENTITY FULL;

CREATE FUNCTION lode.kept_changed() RETURNS trigger LANGUAGE plpgsql AS $$
DECLARE
    factor INTEGER := CASE TG_OP WHEN 'INSERT' THEN 1 ELSE -1 END;
    own_slot INTEGER := pg_backend_pid() % 64;
    this_second BIGINT := lode.millis() / 1000;
    delta RECORD;
    place TID;
BEGIN
    FOR delta IN
        SELECT bucket, created, factor * count(*) AS versions, factor * sum(size_bytes) AS bytes
        FROM changed_versions WHERE size_bytes IS NOT NULL GROUP BY bucket, created
    LOOP
        SELECT ctid INTO place FROM lode.kept_sizes WHERE bucket = delta.bucket AND created = delta.created AND slot = own_slot
        ORDER BY changed DESC LIMIT 1 FOR NO KEY UPDATE SKIP LOCKED;
        IF FOUND THEN
            UPDATE lode.kept_sizes
            SET changed = greatest(changed, this_second), versions = versions + delta.versions, bytes = bytes + delta.bytes
            WHERE ctid = place;
        ELSE
            INSERT INTO lode.kept_sizes VALUES (delta.bucket, delta.created, own_slot, this_second, delta.versions, delta.bytes);
        END IF;
    END LOOP;
    RETURN NULL;
END $$;
CREATE TRIGGER size_added AFTER INSERT ON lode.kept
    REFERENCING NEW TABLE AS changed_versions FOR EACH STATEMENT EXECUTE FUNCTION lode.kept_changed();
CREATE TRIGGER size_removed AFTER DELETE ON lode.kept
    REFERENCING OLD TABLE AS changed_versions FOR EACH STATEMENT EXECUTE FUNCTION lode.kept_changed();

-- The events that wait for a target or a listener.
CREATE TABLE lode.outbox (
    queue text COLLATE "C" NOT NULL,
    sequence bigint NOT NULL,
    time bigint NOT NULL,
    notice text NOT NULL,
    PRIMARY KEY (queue, sequence)
);

-- The API servers whose clients listen. An empty bucket stands for all.
CREATE TABLE lode.listeners (
    bucket text COLLATE "C" NOT NULL,
    queue text COLLATE "C" NOT NULL,
    until bigint NOT NULL,
    PRIMARY KEY (bucket, queue)
);
