-- Version 10: the change log names void blobs, and there are records of runs. 10_undo.sql is the way back.

-- Running API servers of earlier versions cannot read that log, so they must stop.
CREATE OR REPLACE FUNCTION lode.millis() RETURNS BIGINT LANGUAGE sql VOLATILE AS $$
    SELECT CASE WHEN current_setting('lode.version', true) IN ('7', '8', '9') THEN lode.now_millis()
        ELSE (extract(epoch FROM clock_timestamp()) * 1000)::bigint END
$$;
DROP TRIGGER refuse_earlier_server ON lode.changes;
CREATE TRIGGER refuse_earlier_server BEFORE INSERT OR UPDATE OR DELETE ON lode.changes FOR EACH STATEMENT
    WHEN (current_setting('lode.version', true) IN ('7', '8', '9')) EXECUTE FUNCTION lode.refuse_earlier_server();

-- The subjects that 7_undo.sql has kept. The earlier release may have changed any bucket, key or version, so these must count
-- more than their old entries. They must not count more than later ones: this may be a backup.
CREATE TABLE IF NOT EXISTS lode.kept_changes (LIKE lode.changes);
INSERT INTO lode.changes AS c
SELECT subject, revision + (subject ~ '^(bucket|key|version) ')::int, is_marked FROM lode.kept_changes
ON CONFLICT (subject) DO UPDATE SET revision = greatest(c.revision, excluded.revision), is_marked = c.is_marked OR excluded.is_marked;

-- Earlier forms of 7_undo.sql have kept nothing. So any version from before the migration to 7 may lack its subject, if its lock,
-- tags or ACL can have changed.
INSERT INTO lode.changes
SELECT 'version ' || k.bucket || ' ' || v.version || ' ' || k.key, 1, FALSE
FROM lode.properties p JOIN lode.blobs l USING (blob) JOIN lode.versions v USING (key_id, version, blob) JOIN lode.keys k ON k.id = key_id
WHERE p.properties ~ '(^| )s3-(acl|acl-logged|retagged|retention|legal-hold)=' AND k.bucket NOT IN ('lode.buckets', 'lode.uploads')
    AND v.written <= (
        SELECT extract(epoch FROM seventh.since) * 1000 FROM lode.schema_version seventh, lode.schema_version first
        WHERE seventh.version = 7 AND first.version = 1 AND seventh.since > first.since
    )
ON CONFLICT DO NOTHING;

-- The same for shared blobs: the id of their upload begins with 16 times `f`, and their part has the time of the version that they
-- have left. If that version is gone, its copies still need the entry. It then names a manifest and a key that do not exist.
WITH part AS (
    SELECT left(k.key, 48) AS upload, v.version, v.written, v.size_bytes FROM lode.keys k JOIN lode.versions v ON v.key_id = k.id
    WHERE k.bucket = 'lode.uploads' AND k.key LIKE 'ffffffffffffffff%/00001/%' AND v.size_bytes IS NOT NULL
)
INSERT INTO lode.changes
SELECT 'sharing ' || coalesce(
    source.text, format('0000000000000000-0000000000000000 %s/1/%s lode.buckets %s gone', size_bytes, upload, version)
), 1, FALSE
FROM part LEFT JOIN LATERAL (
    SELECT format('%s %s %s %s %s', blob, replace(pieces, '%20', '/'), k.bucket, v.version, k.key) AS text
    FROM lode.piece_references r JOIN lode.properties p USING (blob) JOIN lode.blobs l USING (blob)
        JOIN lode.versions v USING (key_id, version, blob) JOIN lode.keys k ON k.id = key_id,
        substring(p.properties FROM '(?:^| )pieces=([^ ]+)') pieces
    WHERE r.upload = part.upload AND v.written = part.written AND k.bucket <> 'lode.uploads' ORDER BY blob LIMIT 1
) source ON TRUE
WHERE NOT EXISTS (
    SELECT FROM lode.changes WHERE subject LIKE 'sharing %' AND split_part(split_part(subject, ' ', 3), '/', 3) = part.upload
);

-- Only a checkpoint stores subjects without a mark.
INSERT INTO lode.changes SELECT 'all subjects', 1, FALSE
WHERE EXISTS (SELECT FROM lode.kept_changes) OR EXISTS (SELECT FROM lode.changes WHERE revision = 1 AND NOT is_marked)
ON CONFLICT DO NOTHING;
DROP TABLE lode.kept_changes;
