-- Releases with schema 5 created further tables when they opened a catalog, so a catalog has none, some or all of them.
-- From here on, every table comes from a migration. open.rs adds the three columns that such a catalog may lack, because
-- SQLite has no ADD COLUMN IF NOT EXISTS.

-- Buckets.

CREATE TABLE IF NOT EXISTS bucket_creations (
    bucket INTEGER PRIMARY KEY,
    created INTEGER,
    floor INTEGER                   -- new versions get higher numbers than this
) STRICT;

CREATE TABLE IF NOT EXISTS bucket_settings (
    bucket INTEGER NOT NULL REFERENCES buckets (id) ON DELETE CASCADE,
    name TEXT NOT NULL,
    value TEXT NOT NULL,
    PRIMARY KEY (bucket, name)
) STRICT, WITHOUT ROWID;

CREATE TABLE IF NOT EXISTS bucket_versioning (
    bucket INTEGER PRIMARY KEY REFERENCES buckets (id) ON DELETE CASCADE,
    mode TEXT NOT NULL,
    since INTEGER NOT NULL          -- versions without a mark are null if they were written until then
) STRICT;

-- The sum of all sizes may exceed 64 bits, so it is split: high * 2^32 + low.
DROP TRIGGER IF EXISTS size_added;
DROP TRIGGER IF EXISTS size_removed;
DROP TABLE IF EXISTS bucket_sizes;
CREATE TABLE bucket_sizes (
    bucket INTEGER PRIMARY KEY REFERENCES buckets (id) ON DELETE CASCADE,
    objects INTEGER NOT NULL,
    low INTEGER NOT NULL,
    high INTEGER NOT NULL
) STRICT;

INSERT INTO bucket_sizes (bucket, objects, low, high)
SELECT bucket, count(*), sum(size & 4294967295), sum(size >> 32) FROM versions WHERE size IS NOT NULL GROUP BY bucket;

CREATE TRIGGER size_added AFTER INSERT ON versions WHEN NEW.size IS NOT NULL
BEGIN
    INSERT INTO bucket_sizes (bucket, objects, low, high) VALUES (NEW.bucket, 1, NEW.size & 4294967295, NEW.size >> 32)
    ON CONFLICT (bucket) DO UPDATE SET objects = objects + 1, low = low + excluded.low, high = high + excluded.high;
END;

CREATE TRIGGER size_removed AFTER DELETE ON versions WHEN OLD.size IS NOT NULL
BEGIN
    UPDATE bucket_sizes SET objects = objects - 1, low = low - (OLD.size & 4294967295), high = high - (OLD.size >> 32)
    WHERE bucket = OLD.bucket;
END;

-- Buckets that may have more old versions than they keep.
CREATE TABLE IF NOT EXISTS buckets_to_clear (
    bucket INTEGER PRIMARY KEY,
    after TEXT NOT NULL             -- the last key that was looked at
) STRICT;

-- A catalog without the trigger may have lowered the retention of any bucket.
INSERT OR IGNORE INTO buckets_to_clear (bucket, after)
SELECT id, '' FROM buckets WHERE old_versions IS NOT NULL AND EXISTS (SELECT 1 FROM versions)
    AND NOT EXISTS (SELECT 1 FROM sqlite_schema WHERE name = 'bucket_keeps_fewer');

CREATE TRIGGER IF NOT EXISTS bucket_keeps_fewer AFTER UPDATE OF old_versions ON buckets
WHEN NEW.old_versions IS NOT NULL AND (OLD.old_versions IS NULL OR NEW.old_versions < OLD.old_versions)
BEGIN
    DELETE FROM buckets_to_clear WHERE bucket = NEW.id;
    INSERT INTO buckets_to_clear (bucket, after) VALUES (NEW.id, '');
END;

-- Uploads.

-- The condition of an index cannot look up the bucket, so this also has the keys of that length in other buckets.
CREATE INDEX IF NOT EXISTS listed_uploads ON listed (bucket, key) WHERE length(key) = 48;

-- Which blobs refer to parts of an upload.
CREATE TABLE IF NOT EXISTS piece_references (
    upload TEXT NOT NULL,
    blob BLOB NOT NULL,
    PRIMARY KEY (upload, blob)
) STRICT, WITHOUT ROWID;
CREATE INDEX IF NOT EXISTS piece_references_by_blob ON piece_references (blob);

-- Uploads that may be dead, in the texts of the core's MayBeDead and WaitingUpload.
CREATE TABLE IF NOT EXISTS uploads_to_clear (upload TEXT PRIMARY KEY) STRICT, WITHOUT ROWID;

CREATE TRIGGER IF NOT EXISTS reference_removed AFTER DELETE ON versions
WHEN EXISTS (SELECT 1 FROM piece_references WHERE blob = OLD.blob)
BEGIN
    INSERT OR IGNORE INTO uploads_to_clear (upload) SELECT upload FROM piece_references WHERE blob = OLD.blob;
    DELETE FROM piece_references WHERE blob = OLD.blob;
END;

CREATE TRIGGER IF NOT EXISTS upload_removed AFTER DELETE ON versions
WHEN length(OLD.key) = 48 AND OLD.bucket = (SELECT id FROM buckets WHERE name = 'lode.uploads')
BEGIN
    INSERT OR IGNORE INTO uploads_to_clear (upload) VALUES (OLD.key);
END;

-- Locks. These triggers held back servers that knew no locks, and those cannot write any more.

CREATE TABLE IF NOT EXISTS locks (
    blob BLOB PRIMARY KEY,
    until INTEGER NOT NULL          -- 0: no lock, but maybe a note
) STRICT, WITHOUT ROWID;

DROP TRIGGER IF EXISTS locked_stays;
DROP TRIGGER IF EXISTS locks_need_versions;

-- The cluster.

CREATE TABLE IF NOT EXISTS access_keys (
    id TEXT PRIMARY KEY,
    secret TEXT NOT NULL,
    name TEXT NOT NULL,
    access TEXT NOT NULL,
    is_enabled INTEGER NOT NULL,
    created INTEGER NOT NULL
) STRICT, WITHOUT ROWID;

CREATE TABLE IF NOT EXISTS sick_reports (
    reporter INTEGER PRIMARY KEY,   -- the run of an API server
    servers TEXT NOT NULL,
    until INTEGER NOT NULL
) STRICT;

CREATE TABLE IF NOT EXISTS lifecycle_turn (
    only INTEGER PRIMARY KEY CHECK (only = 1),
    holder INTEGER NOT NULL,        -- the run of an API server
    until INTEGER NOT NULL
) STRICT;

-- The catalog itself.

-- The data servers that were read to rebuild or reconcile the catalog, and when.
CREATE TABLE IF NOT EXISTS read_servers (
    server TEXT PRIMARY KEY,
    at INTEGER NOT NULL
) STRICT, WITHOUT ROWID;

-- The ids that the catalog had before it was reconciled.
CREATE TABLE IF NOT EXISTS former_ids (id INTEGER PRIMARY KEY) STRICT;

CREATE TABLE catalog_state (
    only INTEGER PRIMARY KEY CHECK (only = 1),
    id INTEGER NOT NULL,
    is_stale INTEGER NOT NULL,
    may_lack_objects INTEGER NOT NULL,  -- then no parts of uploads are removed, and nothing in buckets with locks
    last_bucket_deletion INTEGER,       -- a new bucket gets a later creation time
    floor INTEGER,                      -- the highest version number in any deleted bucket
    day_of_locks INTEGER,               -- when the buckets with locks were last added to buckets_to_clear
    moved_to TEXT                       -- the database that has taken its place
) STRICT;

-- Schema 5 kept these facts in rows for the bucket 0 and for the empty upload.
CREATE TABLE IF NOT EXISTS identity (id INTEGER, is_stale INTEGER);
INSERT INTO catalog_state VALUES (
    1,
    coalesce((SELECT id FROM identity), random()),
    coalesce((SELECT is_stale FROM identity), 0),
    EXISTS (SELECT 1 FROM uploads_to_clear WHERE upload = ''),
    (SELECT created FROM bucket_creations WHERE bucket = 0),
    (SELECT floor FROM bucket_creations WHERE bucket = 0),
    NULL,
    NULL
);
DROP TABLE identity;
DELETE FROM uploads_to_clear WHERE upload = '';
DELETE FROM bucket_creations WHERE bucket = 0;
DELETE FROM buckets_to_clear WHERE bucket = 0;
