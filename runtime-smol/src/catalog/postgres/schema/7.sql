-- Version 7: the tables of multipart uploads and of records, and the change log. 7_undo.sql is the way back.

DO $$ BEGIN
    IF to_regclass('lode.changes') IS NOT NULL THEN
        RAISE EXCEPTION 'an older backup was restored over a newer catalog, and the two are mixed'
            USING HINT = 'run DROP SCHEMA lode CASCADE, and restore the backup again';
    END IF;
END $$;

-- Running API servers of version 6 write no change log, so they must stop. They read the clock for every commit and removal.
ALTER FUNCTION lode.clock_millis RENAME TO millis;
DO $$ DECLARE
    definition TEXT;
BEGIN
    FOR definition IN SELECT pg_get_functiondef(oid) FROM pg_proc
        WHERE pronamespace = 'lode'::regnamespace AND prosrc LIKE '%lode.clock_millis%'
    LOOP
        EXECUTE replace(definition, 'lode.clock_millis', 'lode.millis');
    END LOOP;
END $$;
CREATE FUNCTION lode.clock_millis() RETURNS BIGINT LANGUAGE sql VOLATILE AS $$ SELECT lode.now_millis() $$;

-- They change settings, tags and ACLs without the clock. All servers have a mark, and only later ones name their version.
CREATE FUNCTION lode.refuse_earlier_server() RETURNS trigger LANGUAGE plpgsql AS $$ BEGIN
    PERFORM lode.now_millis();
    RETURN NULL;
END $$;
DO $$ DECLARE
    logged TEXT;
BEGIN
    FOREACH logged IN ARRAY ARRAY['buckets', 'bucket_settings', 'bucket_versioning', 'properties'] LOOP
        EXECUTE format($trigger$
            CREATE TRIGGER refuse_earlier_server BEFORE INSERT OR UPDATE OR DELETE ON lode.%I FOR EACH STATEMENT
            WHEN (current_setting('lode.mark', true) <> '' AND coalesce(current_setting('lode.version', true), '') = '')
            EXECUTE FUNCTION lode.refuse_earlier_server()
        $trigger$, logged);
    END LOOP;
END $$;

-- Uploads. Their parts count in the size of their bucket.

CREATE OR REPLACE FUNCTION lode.add_size(of_bucket TEXT, more_objects BIGINT, more_bytes NUMERIC) RETURNS void LANGUAGE plpgsql AS $$
DECLARE
    own_slot INTEGER := pg_backend_pid() % 64;
    this_second BIGINT := lode.millis() / 1000;
    place TID;
BEGIN
    SELECT ctid INTO place FROM lode.bucket_sizes WHERE bucket = of_bucket COLLATE "C" AND slot = own_slot
    ORDER BY changed DESC LIMIT 1 FOR NO KEY UPDATE SKIP LOCKED;
    IF FOUND THEN
        UPDATE lode.bucket_sizes
        SET changed = greatest(changed, this_second), objects = objects + more_objects, bytes = bytes + more_bytes
        WHERE ctid = place;
    ELSE
        INSERT INTO lode.bucket_sizes VALUES (of_bucket, own_slot, this_second, more_objects, more_bytes);
    END IF;
END $$;
CREATE OR REPLACE FUNCTION lode.size_changed() RETURNS trigger LANGUAGE plpgsql AS $$
DECLARE
    factor INTEGER := CASE TG_OP WHEN 'INSERT' THEN 1 ELSE -1 END;
BEGIN
    PERFORM lode.add_size(k.bucket, factor * count(*), factor * sum(v.size_bytes))
    FROM changed_versions v JOIN lode.keys k ON k.id = v.key_id WHERE v.size_bytes IS NOT NULL GROUP BY k.bucket;
    RETURN NULL;
END $$;

CREATE TABLE lode.uploads (
    id TEXT COLLATE "C" PRIMARY KEY,
    bucket TEXT COLLATE "C" NOT NULL,
    key TEXT COLLATE "C" NOT NULL,
    -- The core's UploadRecord.
    record TEXT NOT NULL,
    -- Of its parts, while it is open.
    bytes BIGINT NOT NULL,
    ended BIGINT,
    -- These four if it was completed.
    version BIGINT,
    has_id BOOLEAN,
    size_bytes BIGINT,
    properties TEXT
);
CREATE INDEX open_uploads ON lode.uploads (bucket, key, id) WHERE ended IS NULL;
CREATE INDEX ended_uploads ON lode.uploads (ended) WHERE ended IS NOT NULL;
CREATE FUNCTION lode.upload_changed() RETURNS trigger LANGUAGE plpgsql AS $$
DECLARE
    more_bytes BIGINT := NEW.bytes - coalesce(OLD.bytes, 0);
BEGIN
    IF more_bytes <> 0 THEN
        PERFORM lode.add_size(NEW.bucket, 0, more_bytes);
    END IF;
    IF TG_OP = 'UPDATE' AND NEW.ended IS NOT NULL THEN
        INSERT INTO lode.uploads_to_clear AS u VALUES (NEW.id, 1) ON CONFLICT (upload) DO UPDATE SET noted = u.noted + 1;
        INSERT INTO lode.changes AS c VALUES ('upload ' || NEW.id, NEW.ended, TRUE)
        ON CONFLICT (subject) DO UPDATE SET revision = greatest(c.revision + 1, excluded.revision), is_marked = TRUE;
    ELSIF TG_OP = 'INSERT' AND NEW.ended IS NULL THEN
        -- The revision of an open upload is 2.
        INSERT INTO lode.changes VALUES ('upload ' || NEW.id, 2, TRUE) ON CONFLICT DO NOTHING;
    END IF;
    RETURN NULL;
END $$;
CREATE TRIGGER upload_changed AFTER INSERT OR UPDATE ON lode.uploads FOR EACH ROW EXECUTE FUNCTION lode.upload_changed();

-- The queues of the core's module `clearing`. `uploads_to_clear` keeps the suspects; it had the others with a prefix.

CREATE TABLE lode.unfinished_uploads (upload TEXT COLLATE "C" PRIMARY KEY);
CREATE TABLE lode.dead_uploads (upload TEXT COLLATE "C" PRIMARY KEY, until BIGINT NOT NULL);
CREATE INDEX dead_uploads_by_time ON lode.dead_uploads (until, upload);

INSERT INTO lode.unfinished_uploads SELECT substr(upload, 2) FROM lode.uploads_to_clear WHERE upload LIKE 'g%';
-- The dead ones begin their wait again.
INSERT INTO lode.uploads_to_clear SELECT substr(upload, 14), 1 FROM lode.uploads_to_clear WHERE upload LIKE 'h%'
ON CONFLICT DO NOTHING;
DELETE FROM lode.uploads_to_clear WHERE upload >= 'g';

-- The core's module `records` has their kinds and values.

CREATE TABLE lode.records (kind TEXT COLLATE "C", key TEXT COLLATE "C", value TEXT NOT NULL, PRIMARY KEY (kind, key));

INSERT INTO lode.records SELECT 'access key', id, to_jsonb(k) - 'id' FROM lode.access_keys k;
INSERT INTO lode.records
SELECT 'recovery', 'last', json_build_object(
    'servers', json_agg(server), 'at', min(at), 'former_ids', ARRAY(SELECT lpad(to_hex(id), 16, '0') FROM lode.former_ids)
) FROM lode.read_servers HAVING count(*) > 0;

DROP TABLE lode.access_keys, lode.read_servers, lode.former_ids, lode.sick_reports, lode.lifecycle_turn;

-- Running API servers of earlier releases must see that a key is revoked. If this failed, they would go on with the keys they know.
CREATE VIEW lode.access_keys AS
SELECT key AS id, members.*
FROM lode.records, json_to_record(value::json) members (secret TEXT, name TEXT, access TEXT, is_enabled BOOLEAN, created BIGINT)
WHERE kind = 'access key';
CREATE TRIGGER refuse_earlier_server INSTEAD OF INSERT OR UPDATE OR DELETE ON lode.access_keys
    FOR EACH ROW EXECUTE FUNCTION lode.refuse_earlier_server();

-- The change log.

CREATE TABLE lode.changes (
    -- The text of the core's Subject.
    subject TEXT COLLATE "C" PRIMARY KEY,
    revision BIGINT NOT NULL,
    -- The data servers may lack this revision.
    is_marked BOOLEAN NOT NULL
);
CREATE INDEX marked_changes ON lode.changes (subject) WHERE is_marked;

-- What earlier releases did not log. Their notes tell of changed tags and locks.
INSERT INTO lode.changes (subject, revision, is_marked)
SELECT 'bucket ' || bucket, 1, TRUE FROM lode.buckets b WHERE bucket NOT IN ('lode.buckets', 'lode.uploads')
    AND (bucket <> 'objects' OR retention IS DISTINCT FROM 0 OR EXISTS (SELECT FROM lode.bucket_settings WHERE bucket = b.bucket))
UNION ALL
SELECT 'key ' || key, 1, TRUE FROM lode.records WHERE kind = 'access key'
UNION ALL
SELECT 'version ' || k.bucket || ' ' || l.version || ' ' || k.key, 1, FALSE
FROM lode.properties p JOIN lode.blobs l USING (blob) JOIN lode.keys k ON k.id = l.key_id
WHERE strpos(' ' || p.properties, ' s3-acl=') > 0 AND l.garbage_since IS NULL AND k.bucket <> 'lode.uploads';

-- Asks for a checkpoint, unless the catalog is new. It also replaces the log from before a way back.
INSERT INTO lode.changes SELECT 'all subjects', 1, FALSE WHERE EXISTS (SELECT 1 FROM lode.versions);
