-- Takes a catalog from version 6 back to version 5, and loses nothing. Stop all API servers first. Then:
--
--     psql --single-transaction --set ON_ERROR_STOP=1 --file 6_undo.sql URL
--
-- The earlier release creates its triggers again when it starts, and counts the sizes of the buckets.

DO $$ BEGIN
    IF (SELECT max(version) FROM lode.schema_version) <> 6 THEN
        RAISE EXCEPTION 'this catalog does not have version 6';
    END IF;
END $$;

DROP VIEW lode.identity;
CREATE TABLE lode.identity (
    only_one BOOLEAN PRIMARY KEY DEFAULT true CHECK (only_one),
    id BIGINT NOT NULL,
    is_stale BOOLEAN NOT NULL
);
INSERT INTO lode.identity (id, is_stale) SELECT id, is_stale FROM lode.catalog_state;
INSERT INTO lode.uploads_to_clear (upload, noted) SELECT '', 1 FROM lode.catalog_state WHERE may_lack_objects;
INSERT INTO lode.bucket_creations (bucket, created, floor) SELECT '', last_bucket_deletion, floor FROM lode.catalog_state;
DROP TABLE lode.catalog_state, lode.bucket_sizes;

DROP FUNCTION lode.size_changed, lode.share_bucket, lode.hold_bucket, lode.needs_its_bucket CASCADE;
ALTER TABLE lode.buckets DROP COLUMN revision;

DROP FUNCTION lode.now_millis;
ALTER FUNCTION lode.clock_millis RENAME TO now_millis;
DO $$ BEGIN
    EXECUTE replace(pg_get_functiondef('lode.locked_stays'::regproc), 'clock_millis', 'now_millis');
END $$;

DELETE FROM lode.schema_version WHERE version = 6;
