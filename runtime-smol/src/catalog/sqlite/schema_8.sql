-- Schema 8: the change log has subjects for single fields of buckets and versions, and removals name the time of their version.
-- Earlier releases cannot read these. schema_8_undo.sql is the way back.

-- A statement with a trigger copies each page that it changes, to be able to undo itself. commit.rs does the work of these.
DROP TRIGGER size_added;
DROP TRIGGER size_removed;
DROP TRIGGER reference_removed;
DROP TRIGGER upload_removed;

-- The ranges of 4,096 ids in which a server may hold blobs: see held.rs. `held` had a row for each copy.
CREATE TABLE held_ranges (
    server TEXT NOT NULL,
    first BLOB NOT NULL,
    PRIMARY KEY (server, first)
) STRICT, WITHOUT ROWID;
INSERT OR IGNORE INTO held_ranges SELECT server, unhex(substr(hex(blob), 1, 29) || '000') FROM held;
DROP TABLE held;
