-- Takes a catalog from version 8 back to version 7, and loses nothing. Stop all API servers first. Then:
--
--     psql --single-transaction --set ON_ERROR_STOP=1 --file 8_undo.sql URL

DO $$ BEGIN
    IF (SELECT max(version) FROM lode.schema_version) <> 8 THEN
        RAISE EXCEPTION 'this catalog does not have version 8';
    END IF;
END $$;

DROP TRIGGER refuse_version_7 ON lode.changes;
DROP TRIGGER refuse_version_7 ON lode.versions;

-- A change of a field becomes one of its bucket or version.
WITH later AS (
    DELETE FROM lode.changes WHERE subject ~ '^(property |bucket [^ ]+ |removal [^ ]+@)' RETURNING *
)
INSERT INTO lode.changes AS c
SELECT CASE split_part(subject, ' ', 1)
    WHEN 'property' THEN regexp_replace(subject, '^property [^ ]+', 'version')
    WHEN 'bucket' THEN 'bucket ' || split_part(subject, ' ', 2)
    ELSE regexp_replace(subject, '@[0-9]+', '')
END, max(revision), bool_or(is_marked) FROM later GROUP BY 1
ON CONFLICT (subject) DO UPDATE SET revision = greatest(c.revision, excluded.revision), is_marked = c.is_marked OR excluded.is_marked;

-- Asks for a checkpoint, which replaces the batches that the earlier release cannot read.
INSERT INTO lode.changes VALUES ('all subjects', 1, FALSE) ON CONFLICT DO NOTHING;

DELETE FROM lode.schema_version WHERE version = 8;
