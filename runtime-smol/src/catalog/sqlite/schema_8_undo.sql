-- Takes a catalog from schema 8 back to schema 7, and loses nothing. Stop all API servers first. Then:
--
--     sqlite3 -bail catalog.db < schema_8_undo.sql

BEGIN IMMEDIATE;
CREATE TEMPORARY TABLE found (schema INTEGER CONSTRAINT "this catalog does not have schema 8" CHECK (schema = 8));
INSERT INTO found SELECT user_version FROM pragma_user_version;

-- A change of a field becomes one of its bucket or version. The id of a blob has 33 characters.
CREATE TEMPORARY TABLE later AS
SELECT *, CASE
    WHEN subject GLOB 'property *' THEN 'version' || substr(subject, 9 + instr(substr(subject, 10), ' '))
    WHEN subject GLOB 'bucket * *' THEN substr(subject, 1, 6 + instr(substr(subject, 8), ' '))
    WHEN subject GLOB 'removal *' AND substr(subject, 42, 1) = '@'
        THEN substr(subject, 1, 41) || substr(subject, 41 + instr(substr(subject, 42), ' '))
END AS earlier FROM changes WHERE earlier IS NOT NULL;
DELETE FROM changes WHERE subject IN (SELECT subject FROM later);
INSERT INTO changes SELECT earlier, revision, is_marked FROM later WHERE true
ON CONFLICT DO UPDATE SET revision = max(revision, excluded.revision), is_marked = is_marked OR excluded.is_marked;

-- Asks for a checkpoint, which replaces the batches that the earlier release cannot read.
INSERT OR IGNORE INTO changes VALUES ('all subjects', 1, 0);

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
CREATE TRIGGER reference_removed AFTER DELETE ON versions
WHEN EXISTS (SELECT 1 FROM piece_references WHERE blob = OLD.blob)
BEGIN
    INSERT OR IGNORE INTO uploads_to_clear (upload) SELECT upload FROM piece_references WHERE blob = OLD.blob;
    DELETE FROM piece_references WHERE blob = OLD.blob;
END;
CREATE TRIGGER upload_removed AFTER DELETE ON versions
WHEN length(OLD.key) = 48 AND OLD.bucket = (SELECT id FROM buckets WHERE name = 'lode.uploads')
BEGIN
    INSERT OR IGNORE INTO uploads_to_clear (upload) VALUES (OLD.key);
END;

DROP TABLE held_ranges;
CREATE TABLE held (server TEXT NOT NULL, blob BLOB NOT NULL, PRIMARY KEY (server, blob)) STRICT, WITHOUT ROWID;
INSERT OR IGNORE INTO held
SELECT value, blob FROM versions, json_each('["' || replace(holders || ' ' || retired, ' ', '","') || '"]') WHERE value <> '';

PRAGMA user_version = 7;
COMMIT;
