-- Version 6: every table comes from a migration, and a change of a bucket locks only that bucket. Releases with version 5
-- created further tables when they opened a catalog, so a catalog has none, some or all of them. 6_undo.sql is the way
-- back.

DO $$ BEGIN
    IF to_regclass('lode.catalog_state') IS NOT NULL THEN
        RAISE EXCEPTION 'an older backup was restored over a newer catalog, and the two are mixed'
            USING HINT = 'run DROP SCHEMA lode CASCADE, and restore the backup again';
    END IF;
    -- Running servers read this table first. To lock it later could deadlock.
    IF to_regclass('lode.identity') IS NOT NULL THEN
        LOCK TABLE lode.identity;
    END IF;
END $$;

LOCK TABLE lode.keys, lode.versions, lode.buckets;

-- Running API servers of version 5 do not know the locks of buckets, so they must stop. They read the clock for every
-- commit and removal, and they check the catalog's identity all the time.
CREATE FUNCTION lode.clock_millis() RETURNS BIGINT LANGUAGE sql VOLATILE PARALLEL SAFE
    AS $$ SELECT (extract(epoch FROM clock_timestamp()) * 1000)::bigint $$;

CREATE OR REPLACE FUNCTION lode.now_millis() RETURNS BIGINT LANGUAGE plpgsql VOLATILE AS $$ BEGIN
    RAISE EXCEPTION 'a later version of Lode has migrated the catalog: upgrade this API server as well';
END $$;

-- Buckets.

-- The revision changes with everything that a commit reads of the bucket. No two buckets ever have the same one.
CREATE SEQUENCE lode.bucket_revisions;
ALTER TABLE lode.buckets ADD COLUMN revision BIGINT NOT NULL DEFAULT nextval('lode.bucket_revisions');
ALTER SEQUENCE lode.bucket_revisions OWNED BY lode.buckets.revision;

-- Keeps the bucket as it is until the transaction ends, and returns its revision. A volatile function takes a new snapshot
-- for each statement, so the revision is that after the wait. The first number follows `lode` in ASCII.
CREATE FUNCTION lode.share_bucket(TEXT) RETURNS BIGINT LANGUAGE plpgsql VOLATILE AS $$ BEGIN
    PERFORM pg_advisory_xact_lock_shared(1819239526, hashtext($1));
    RETURN (SELECT revision FROM lode.buckets WHERE bucket = $1 COLLATE "C");
END $$;

-- Waits for the writes to the bucket. Those that have read it before must read it again.
CREATE FUNCTION lode.hold_bucket(TEXT) RETURNS void LANGUAGE plpgsql VOLATILE AS $$ BEGIN
    PERFORM pg_advisory_xact_lock(1819239526, hashtext($1)), set_config('lode.holds_bucket', 'yes', true);
    UPDATE lode.buckets SET revision = DEFAULT WHERE bucket = $1 COLLATE "C";
END $$;

CREATE TABLE IF NOT EXISTS lode.bucket_creations (
    bucket TEXT COLLATE "C" PRIMARY KEY,
    created BIGINT,
    -- New versions get higher numbers than this.
    floor BIGINT
);

CREATE TABLE IF NOT EXISTS lode.bucket_settings (
    bucket TEXT COLLATE "C" NOT NULL REFERENCES lode.buckets (bucket) ON DELETE CASCADE,
    name TEXT COLLATE "C" NOT NULL,
    value TEXT COLLATE "C" NOT NULL,
    PRIMARY KEY (bucket, name)
);

-- API servers of version 5 make these two changes without reading the clock, and commits would miss them.
CREATE FUNCTION lode.needs_its_bucket() RETURNS trigger LANGUAGE plpgsql AS $$ BEGIN
    IF current_setting('lode.holds_bucket', true) IS DISTINCT FROM 'yes' THEN
        PERFORM lode.now_millis();
    END IF;
    RETURN NEW;
END $$;

CREATE TRIGGER needs_its_bucket BEFORE UPDATE OF retention ON lode.buckets
    FOR EACH ROW EXECUTE FUNCTION lode.needs_its_bucket();
CREATE TRIGGER needs_its_bucket BEFORE INSERT ON lode.bucket_settings
    FOR EACH ROW WHEN (NEW.name = 'object-lock') EXECUTE FUNCTION lode.needs_its_bucket();

CREATE TABLE IF NOT EXISTS lode.bucket_versioning (
    bucket TEXT COLLATE "C" PRIMARY KEY REFERENCES lode.buckets (bucket) ON DELETE CASCADE,
    mode TEXT COLLATE "C" NOT NULL,
    -- Versions without a mark are null if they were written until then.
    since BIGINT NOT NULL
);

-- The size of a bucket is the sum of its rows: see sizes.rs.
DROP FUNCTION IF EXISTS lode.size_changed CASCADE;
DROP TABLE IF EXISTS lode.bucket_sizes;
CREATE TABLE lode.bucket_sizes (
    bucket TEXT COLLATE "C" NOT NULL,
    slot INTEGER NOT NULL,
    -- The second of the last change.
    changed BIGINT NOT NULL,
    objects BIGINT NOT NULL,
    -- The sum of all sizes may exceed 64 bits.
    bytes NUMERIC NOT NULL
) WITH (fillfactor = 50);
CREATE INDEX bucket_sizes_by_slot ON lode.bucket_sizes (bucket, slot, changed);
ALTER TABLE lode.bucket_sizes REPLICA IDENTITY FULL;

INSERT INTO lode.bucket_sizes (bucket, slot, changed, objects, bytes)
SELECT k.bucket, 0, 0, count(*), sum(v.size_bytes)
FROM lode.versions v JOIN lode.keys k ON k.id = v.key_id WHERE v.size_bytes IS NOT NULL GROUP BY k.bucket;

CREATE FUNCTION lode.size_changed() RETURNS trigger LANGUAGE plpgsql AS $$
DECLARE
    factor INTEGER := CASE TG_OP WHEN 'INSERT' THEN 1 ELSE -1 END;
    own_slot INTEGER := pg_backend_pid() % 64;
    this_second BIGINT := lode.clock_millis() / 1000;
    delta RECORD;
    place TID;
BEGIN
    FOR delta IN
        SELECT k.bucket, factor * count(*) AS objects, factor * sum(v.size_bytes) AS bytes
        FROM changed_versions v JOIN lode.keys k ON k.id = v.key_id WHERE v.size_bytes IS NOT NULL GROUP BY k.bucket
    LOOP
        SELECT ctid INTO place FROM lode.bucket_sizes WHERE bucket = delta.bucket AND slot = own_slot
        ORDER BY changed DESC LIMIT 1 FOR NO KEY UPDATE SKIP LOCKED;
        IF FOUND THEN
            UPDATE lode.bucket_sizes
            SET changed = greatest(changed, this_second), objects = objects + delta.objects, bytes = bytes + delta.bytes
            WHERE ctid = place;
        ELSE
            INSERT INTO lode.bucket_sizes VALUES (delta.bucket, own_slot, this_second, delta.objects, delta.bytes);
        END IF;
    END LOOP;
    RETURN NULL;
END $$;

CREATE TRIGGER size_added AFTER INSERT ON lode.versions
    REFERENCING NEW TABLE AS changed_versions FOR EACH STATEMENT EXECUTE FUNCTION lode.size_changed();
CREATE TRIGGER size_removed AFTER DELETE ON lode.versions
    REFERENCING OLD TABLE AS changed_versions FOR EACH STATEMENT EXECUTE FUNCTION lode.size_changed();

-- Buckets that may have more old versions than they keep.
CREATE TABLE IF NOT EXISTS lode.buckets_to_clear (
    bucket TEXT COLLATE "C" PRIMARY KEY,
    -- The last key that was looked at.
    after TEXT COLLATE "C" NOT NULL
);

-- A catalog without the trigger may have lowered the retention of any bucket.
INSERT INTO lode.buckets_to_clear (bucket, after)
SELECT bucket, '' FROM lode.buckets
WHERE retention IS NOT NULL AND EXISTS (SELECT FROM lode.versions) AND to_regproc('lode.bucket_keeps_fewer') IS NULL;

DROP FUNCTION IF EXISTS lode.bucket_keeps_fewer CASCADE;
CREATE FUNCTION lode.bucket_keeps_fewer() RETURNS trigger LANGUAGE plpgsql AS $$ BEGIN
    INSERT INTO lode.buckets_to_clear (bucket, after) VALUES (NEW.bucket, '')
    ON CONFLICT (bucket) DO UPDATE SET after = '';
    RETURN NULL;
END $$;

CREATE TRIGGER bucket_keeps_fewer AFTER UPDATE OF retention ON lode.buckets FOR EACH ROW
    WHEN (NEW.retention IS NOT NULL AND (OLD.retention IS NULL OR NEW.retention < OLD.retention))
    EXECUTE FUNCTION lode.bucket_keeps_fewer();

-- Versions.

CREATE TABLE IF NOT EXISTS lode.properties (
    blob TEXT COLLATE "C" PRIMARY KEY REFERENCES lode.blobs (blob) ON DELETE CASCADE,
    properties TEXT COLLATE "C" NOT NULL
);

-- What listings show to S3 clients. It counts only if `tagged` is the current version.
ALTER TABLE lode.keys ADD COLUMN IF NOT EXISTS s3_tag TEXT COLLATE "C", ADD COLUMN IF NOT EXISTS tagged BIGINT,
    ADD COLUMN IF NOT EXISTS storage_class TEXT COLLATE "C";

CREATE TABLE IF NOT EXISTS lode.locks (
    blob TEXT COLLATE "C" PRIMARY KEY,
    -- 0: no lock, but maybe a note.
    until BIGINT NOT NULL
);

-- The notes about a version go with it.
DROP FUNCTION IF EXISTS lode.locks_need_versions CASCADE;
DROP FUNCTION IF EXISTS lode.locked_stays CASCADE;
CREATE FUNCTION lode.locked_stays() RETURNS trigger LANGUAGE plpgsql AS $$
DECLARE
    kept BIGINT;
BEGIN
    DELETE FROM lode.locks WHERE blob = OLD.blob RETURNING until INTO kept;
    IF kept IS NULL THEN
        RETURN OLD;
    END IF;
    IF kept > lode.clock_millis() THEN
        RAISE EXCEPTION 'the version is locked by S3 Object Lock';
    END IF;
    WITH note AS (
        UPDATE lode.keys SET revision = revision + 1, is_listed = FALSE, current = NULL
        WHERE bucket = 'lode.buckets' AND key IN ('lock/' || OLD.blob, 'tags/' || OLD.blob) RETURNING id
    ), removed AS (
        DELETE FROM lode.versions v USING note WHERE v.key_id = note.id RETURNING v.blob
    )
    UPDATE lode.blobs l SET garbage_since = lode.clock_millis(), claimed_by = NULL, claimed_until = NULL,
        holders = l.holders || l.retired, retired = '{}'
    FROM removed WHERE l.blob = removed.blob;
    RETURN OLD;
END $$;

CREATE TRIGGER locked_stays BEFORE DELETE ON lode.versions FOR EACH ROW EXECUTE FUNCTION lode.locked_stays();

-- Uploads.

CREATE INDEX IF NOT EXISTS keys_of_uploads ON lode.keys (key)
    WHERE is_listed AND bucket = 'lode.uploads' AND length(key) = 48;

-- Which blobs refer to parts of an upload.
CREATE TABLE IF NOT EXISTS lode.piece_references (
    upload TEXT COLLATE "C",
    blob TEXT COLLATE "C",
    PRIMARY KEY (upload, blob)
);
CREATE INDEX IF NOT EXISTS piece_references_by_blob ON lode.piece_references (blob);

-- Uploads that may be dead, in the texts of the core's MayBeDead and WaitingUpload, and how often that was noted.
CREATE TABLE IF NOT EXISTS lode.uploads_to_clear (
    upload TEXT COLLATE "C" PRIMARY KEY,
    noted BIGINT NOT NULL
);

-- Without the OFFSET, PostgreSQL may search all keys of uploads for the id.
DROP FUNCTION IF EXISTS lode.version_removed CASCADE;
CREATE FUNCTION lode.version_removed() RETURNS trigger LANGUAGE plpgsql AS $$ BEGIN
    INSERT INTO lode.uploads_to_clear AS u (upload, noted)
    SELECT upload, 1 FROM (
        SELECT upload FROM lode.piece_references WHERE blob = OLD.blob
        UNION
        SELECT key FROM (SELECT bucket, key FROM lode.keys WHERE id = OLD.key_id OFFSET 0) by_id
        WHERE bucket = 'lode.uploads' AND length(key) = 48
    ) noted ORDER BY upload
    ON CONFLICT (upload) DO UPDATE SET noted = u.noted + 1;
    DELETE FROM lode.piece_references WHERE blob = OLD.blob;
    RETURN NULL;
END $$;

CREATE TRIGGER version_removed AFTER DELETE ON lode.versions FOR EACH ROW EXECUTE FUNCTION lode.version_removed();

-- The cluster.

CREATE TABLE IF NOT EXISTS lode.access_keys (
    id TEXT COLLATE "C" PRIMARY KEY,
    secret TEXT NOT NULL,
    name TEXT NOT NULL,
    access TEXT NOT NULL,
    is_enabled BOOLEAN NOT NULL,
    created BIGINT NOT NULL
);

CREATE TABLE IF NOT EXISTS lode.sick_reports (
    -- The run of an API server.
    reporter BIGINT PRIMARY KEY,
    servers TEXT[] NOT NULL,
    until BIGINT NOT NULL
);

CREATE TABLE IF NOT EXISTS lode.lifecycle_turn (
    id BIGINT PRIMARY KEY CHECK (id = 1),
    -- The run of an API server.
    holder BIGINT NOT NULL,
    until BIGINT NOT NULL
);

-- The catalog itself.

-- The data servers that were read to rebuild or reconcile the catalog, and when.
CREATE TABLE IF NOT EXISTS lode.read_servers (
    server TEXT COLLATE "C" PRIMARY KEY,
    at BIGINT NOT NULL
);

-- The ids that the catalog had before it was reconciled.
CREATE TABLE IF NOT EXISTS lode.former_ids (id BIGINT PRIMARY KEY);

CREATE TABLE lode.catalog_state (
    only_one BOOLEAN PRIMARY KEY DEFAULT true CHECK (only_one),
    id BIGINT NOT NULL,
    is_stale BOOLEAN NOT NULL,
    -- Then no parts of uploads are removed, and nothing in buckets with locks.
    may_lack_objects BOOLEAN NOT NULL,
    -- A new bucket gets a later creation time.
    last_bucket_deletion BIGINT,
    -- The highest version number in any deleted bucket.
    floor BIGINT,
    -- When the buckets with locks were last added to buckets_to_clear.
    day_of_locks BIGINT
);

-- Version 5 kept these facts in rows for the empty bucket and for the empty upload.
CREATE TABLE IF NOT EXISTS lode.identity (id BIGINT, is_stale BOOLEAN);
INSERT INTO lode.catalog_state (id, is_stale, may_lack_objects, last_bucket_deletion, floor) VALUES (
    coalesce((SELECT id FROM lode.identity),
        ('x' || substr(md5(random()::text || clock_timestamp()::text || pg_backend_pid()::text), 1, 16))::bit(64)::bigint),
    coalesce((SELECT is_stale FROM lode.identity), false),
    EXISTS (SELECT FROM lode.uploads_to_clear WHERE upload = ''),
    (SELECT created FROM lode.bucket_creations WHERE bucket = ''),
    (SELECT floor FROM lode.bucket_creations WHERE bucket = '')
);
DROP TABLE lode.identity;
DELETE FROM lode.uploads_to_clear WHERE upload = '';
DELETE FROM lode.bucket_creations WHERE bucket = '';
DELETE FROM lode.buckets_to_clear WHERE bucket = '';

-- Only API servers of version 5 read this, and learn why they fail.
CREATE VIEW lode.identity AS SELECT lode.now_millis() AS id, lode.now_millis() IS NULL AS is_stale;
