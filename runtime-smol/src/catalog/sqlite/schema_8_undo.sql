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

PRAGMA user_version = 7;
COMMIT;
