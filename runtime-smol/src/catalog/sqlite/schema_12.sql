-- Schema 12 has the history of buckets with an undo window, and the outbox of events. schema_12_undo.sql is the way back.

CREATE TABLE history_clocks (
    only     INTEGER PRIMARY KEY CHECK (only = 1),
    sequence INTEGER NOT NULL, -- of the last event
    ran      INTEGER NOT NULL  -- for how many milliseconds servers have run
) STRICT;
INSERT INTO history_clocks VALUES (1, 0, 0);

CREATE TABLE deleted_buckets (
    bucket   TEXT NOT NULL,
    created  INTEGER NOT NULL,
    settings TEXT NOT NULL,
    PRIMARY KEY (bucket, created)
) STRICT, WITHOUT ROWID;

-- A history outlives its bucket. The figures are those of its kept versions, as in bucket_sizes.
CREATE TABLE histories (
    id      INTEGER PRIMARY KEY,
    bucket  TEXT NOT NULL,
    created INTEGER NOT NULL,
    objects INTEGER NOT NULL DEFAULT 0,
    low     INTEGER NOT NULL DEFAULT 0,
    high    INTEGER NOT NULL DEFAULT 0,
    UNIQUE (bucket, created)
) STRICT;

CREATE TABLE events (
    history    INTEGER NOT NULL,
    time       INTEGER NOT NULL,
    sequence   INTEGER NOT NULL,
    key        TEXT NOT NULL,
    kind       TEXT NOT NULL,
    version    INTEGER NOT NULL,
    has_id     INTEGER NOT NULL,
    size       INTEGER,
    s3_tag     TEXT,
    source     TEXT NOT NULL,
    user       TEXT NOT NULL,
    access_key TEXT NOT NULL,
    address    TEXT NOT NULL,
    old_value  TEXT,
    gone       INTEGER,          -- since when a version that returns was kept
    ran        INTEGER NOT NULL,
    PRIMARY KEY (history, time, sequence)
) STRICT, WITHOUT ROWID;
CREATE INDEX events_by_key ON events (history, key, time, sequence);
CREATE INDEX returns ON events (history, key, version, time, gone) WHERE gone IS NOT NULL;
CREATE INDEX amendments ON events (history, key, time, sequence) WHERE kind = 'tagged' OR kind = 'untagged' OR kind = 'acl';

-- Like versions.
CREATE TABLE kept (
    history        INTEGER NOT NULL,
    key            TEXT NOT NULL,
    version        INTEGER NOT NULL,
    blob           BLOB NOT NULL,
    written        INTEGER NOT NULL,
    gone           INTEGER NOT NULL,
    size           INTEGER,
    checksum       BLOB,
    content_type   TEXT,
    metadata       TEXT,
    properties     TEXT,
    holders        TEXT NOT NULL,
    retired        TEXT NOT NULL,
    is_null_marker INTEGER NOT NULL,
    PRIMARY KEY (history, key, version, blob)
) STRICT, WITHOUT ROWID;
CREATE UNIQUE INDEX kept_by_blob ON kept (blob);
CREATE INDEX kept_by_time ON kept (history, gone, blob);


-- The subjects that the way back has kept. Only a checkpoint stores them again, since they have no mark.
INSERT OR IGNORE INTO changes SELECT key, CAST(value AS INTEGER), 0 FROM records WHERE kind = 'kept change 12';
INSERT OR IGNORE INTO changes SELECT 'all subjects', 1, 0 WHERE EXISTS (SELECT 1 FROM records WHERE kind = 'kept change 12');
DELETE FROM records WHERE kind = 'kept change 12';

-- The events that wait for a target or a listener.
CREATE TABLE outbox (
    queue TEXT NOT NULL,
    sequence INTEGER NOT NULL,
    time INTEGER NOT NULL,
    notice TEXT NOT NULL,
    PRIMARY KEY (queue, sequence)
) STRICT, WITHOUT ROWID;

-- The API servers whose clients listen. An empty bucket stands for all.
CREATE TABLE listeners (
    bucket TEXT NOT NULL,
    queue TEXT NOT NULL,
    until INTEGER NOT NULL,
    PRIMARY KEY (bucket, queue)
) STRICT, WITHOUT ROWID;
