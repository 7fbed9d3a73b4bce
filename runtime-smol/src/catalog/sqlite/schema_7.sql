-- Schema 7: the tables of multipart uploads and of records, and the change log.

-- Uploads. Their parts count in the size of their bucket.

CREATE TABLE uploads (
    id TEXT PRIMARY KEY,
    bucket TEXT NOT NULL,           -- its name: the row may outlive the bucket
    key TEXT NOT NULL,
    record TEXT NOT NULL,           -- the core's UploadRecord
    bytes INTEGER NOT NULL,         -- of its parts, while it is open
    ended INTEGER,
    version INTEGER,                -- these four if it was completed
    has_id INTEGER,
    size INTEGER,
    properties TEXT
) STRICT;
CREATE INDEX open_uploads ON uploads (bucket, key, id) WHERE ended IS NULL;
CREATE INDEX ended_uploads ON uploads (ended) WHERE ended IS NOT NULL;
CREATE TRIGGER upload_added AFTER INSERT ON uploads WHEN NEW.bytes > 0
BEGIN
    INSERT INTO bucket_sizes (bucket, objects, low, high)
    SELECT id, 0, NEW.bytes & 4294967295, NEW.bytes >> 32 FROM buckets WHERE name = NEW.bucket
    ON CONFLICT (bucket) DO UPDATE SET low = low + excluded.low, high = high + excluded.high;
END;
CREATE TRIGGER upload_changed AFTER UPDATE ON uploads
BEGIN
    INSERT INTO bucket_sizes (bucket, objects, low, high)
    SELECT id, 0, (NEW.bytes & 4294967295) - (OLD.bytes & 4294967295), (NEW.bytes >> 32) - (OLD.bytes >> 32)
    FROM buckets WHERE name = NEW.bucket
    ON CONFLICT (bucket) DO UPDATE SET low = low + excluded.low, high = high + excluded.high;
    INSERT INTO uploads_to_clear (upload) SELECT NEW.id WHERE NEW.ended IS NOT NULL ON CONFLICT DO NOTHING;
END;

-- The queues of the core's module `clearing`. `uploads_to_clear` keeps the suspects; it had the others with a prefix.

CREATE TABLE unfinished_uploads (upload TEXT PRIMARY KEY) STRICT, WITHOUT ROWID;
CREATE TABLE dead_uploads (upload TEXT PRIMARY KEY, until INTEGER NOT NULL) STRICT, WITHOUT ROWID;
CREATE INDEX dead_uploads_by_time ON dead_uploads (until, upload);

INSERT INTO unfinished_uploads SELECT substr(upload, 2) FROM uploads_to_clear WHERE upload GLOB 'g*';
-- The dead ones begin their wait again.
INSERT OR IGNORE INTO uploads_to_clear SELECT substr(upload, 14) FROM uploads_to_clear WHERE upload GLOB 'h*';
DELETE FROM uploads_to_clear WHERE upload >= 'g';

-- The core's module `records` has their kinds and values.

CREATE TABLE records (kind TEXT, key TEXT, value TEXT NOT NULL, PRIMARY KEY (kind, key)) STRICT, WITHOUT ROWID;

INSERT INTO records
SELECT 'access key', id, json_object(
    'secret', secret, 'name', name, 'access', access, 'is_enabled', json(iif(is_enabled, 'true', 'false')), 'created', created
) FROM access_keys;
INSERT INTO records
SELECT 'recovery', 'last', json_object(
    'servers', json_group_array(server), 'at', min(at),
    'former_ids', json((SELECT json_group_array(printf('%016x', id)) FROM former_ids))
) FROM read_servers HAVING count(*) > 0;

DROP TABLE access_keys;
DROP TABLE read_servers;
DROP TABLE former_ids;
DROP TABLE sick_reports;
DROP TABLE lifecycle_turn;

-- Running API servers of earlier releases must see that a key is revoked. If this failed, they would go on with the keys they know.
CREATE VIEW access_keys (id, secret, name, access, is_enabled, created) AS
SELECT key, value ->> 'secret', value ->> 'name', value ->> 'access', value ->> 'is_enabled', value ->> 'created'
FROM records WHERE kind = 'access key';

-- The change log.

CREATE TABLE changes (
    subject TEXT PRIMARY KEY,       -- the text of the core's Subject
    revision INTEGER NOT NULL,
    is_marked INTEGER NOT NULL      -- the data servers may lack this revision
) STRICT, WITHOUT ROWID;
CREATE INDEX marked_changes ON changes (subject) WHERE is_marked;

-- Uploads also end with a commit or with their bucket, so the table marks them. The revision of an open one is 2.
CREATE TRIGGER mark_added_upload AFTER INSERT ON uploads
BEGIN
    INSERT INTO changes (subject, revision, is_marked) VALUES ('upload ' || NEW.id, 2, 1) ON CONFLICT DO NOTHING;
END;
CREATE TRIGGER mark_ended_upload AFTER UPDATE OF ended ON uploads WHEN NEW.ended IS NOT NULL
BEGIN
    INSERT INTO changes (subject, revision, is_marked) VALUES ('upload ' || NEW.id, max(NEW.ended, 1), 1)
    ON CONFLICT DO UPDATE SET revision = max(revision + 1, excluded.revision), is_marked = 1;
END;

-- What earlier releases did not log. Their notes tell of changed tags and locks.
INSERT INTO changes (subject, revision, is_marked)
SELECT 'bucket ' || name, 1, 1 FROM buckets b WHERE name NOT IN ('lode.buckets', 'lode.uploads')
    AND (name <> 'objects' OR old_versions IS NOT 0 OR EXISTS (SELECT 1 FROM bucket_settings WHERE bucket = b.id))
UNION ALL
SELECT 'key ' || key, 1, 1 FROM records WHERE kind = 'access key'
UNION ALL
SELECT 'version ' || name || ' ' || version || ' ' || key, 1, 0 FROM versions JOIN buckets ON id = bucket
WHERE instr(' ' || properties, ' s3-acl=') AND name <> 'lode.uploads';

-- Asks for a checkpoint, unless the catalog is new. It also replaces the log from before a way back.
INSERT INTO changes SELECT 'all subjects', 1, 0 WHERE EXISTS (SELECT 1 FROM versions);
