-- Schema 7: the table of multipart uploads, and the change log.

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
SELECT 'key ' || id, 1, 1 FROM access_keys
UNION ALL
SELECT 'version ' || name || ' ' || version || ' ' || key, 1, 0 FROM versions JOIN buckets ON id = bucket
WHERE instr(' ' || properties, ' s3-acl=') AND name <> 'lode.uploads';

-- Asks for a checkpoint, unless the catalog is new. It also replaces the log from before a way back.
INSERT INTO changes SELECT 'all subjects', 1, 0 WHERE EXISTS (SELECT 1 FROM versions);
