-- The version of the schema, and a key, index or trigger that this version has and the database lacks. A restore makes those of a
-- table after it has filled the table. A migration that adds or removes one must say so here.

WITH found AS (SELECT max(version) AS version FROM lode.schema_version),
relation AS (SELECT oid, relname FROM pg_class WHERE relnamespace = 'lode'::regnamespace AND relkind IN ('r', 'v')),
present AS (
    SELECT relname || '.' || part AS name FROM relation r, LATERAL (
        SELECT (SELECT relname::text FROM pg_class WHERE oid = indexrelid) FROM pg_index WHERE indrelid = r.oid AND indisvalid
        UNION ALL SELECT contype::text || 'key' FROM pg_constraint WHERE conrelid = r.oid
        UNION ALL SELECT tgname FROM pg_trigger WHERE tgrelid = r.oid
    ) parts (part)
),
needed (name) AS (
    SELECT relname || '.pkey' FROM relation WHERE relname IN (
        'blobs', 'bucket_creations', 'bucket_settings', 'bucket_versioning', 'buckets', 'buckets_to_clear', 'catalog_state', 'changes',
        'dead_uploads', 'forgotten', 'forgotten_versions', 'kept_changes', 'keys', 'locks', 'piece_references', 'properties', 'records',
        'schema_version', 'unfinished_uploads', 'uploaders', 'uploads', 'uploads_to_clear', 'versions',
        'deleted_buckets', 'history', 'kept', 'listeners', 'outbox'
    )
    UNION ALL
    SELECT unnest(string_to_array(names, ' ')) FROM found, (VALUES
        (1, NULL, 'keys.keys_bucket_key_key keys.keys_listed'),
        (1, 8, 'blobs.blobs_by_holder'),
        (2, 8, 'blobs.blobs_by_retired'),
        (2, NULL, 'blobs.blobs_garbage_with_copies blobs.blobs_garbage_without_copies'),
        (6, NULL, 'bucket_sizes.bucket_sizes_by_slot keys.keys_of_uploads piece_references.piece_references_by_blob'),
        (6, NULL, 'bucket_settings.fkey bucket_versioning.fkey properties.fkey'),
        (6, NULL, 'buckets.needs_its_bucket bucket_settings.needs_its_bucket buckets.bucket_keeps_fewer'),
        (6, NULL, 'versions.size_added versions.size_removed versions.locked_stays versions.version_removed'),
        (7, NULL, 'uploads.open_uploads uploads.ended_uploads uploads.upload_changed dead_uploads.dead_uploads_by_time'),
        (7, NULL, 'changes.marked_changes access_keys.refuse_earlier_server buckets.refuse_earlier_server'),
        (7, NULL, 'bucket_settings.refuse_earlier_server bucket_versioning.refuse_earlier_server properties.refuse_earlier_server'),
        (8, 8, 'changes.refuse_version_7 versions.refuse_version_7'),
        (9, NULL, 'blobs.blobs_by_server bucket_settings.settings_of_redundancy changes.refuse_earlier_server'),
        (12, NULL, 'bucket_settings.settings_of_undo history.history_by_time history.history_of_returns kept_sizes.kept_sizes_by_slot'),
        (12, NULL, 'kept.kept_by_key kept.kept_by_time kept.kept_by_number kept.size_added kept.size_removed'),
        (13, NULL, 'blobs.blobs_by_foreign_id outbox.outbox_of_keys'),
        (14, NULL, 'records.records_by_owner'),
        (15, NULL, 'outbox.outbox_held_by_key outbox.outbox_held_by_retry'),
        (16, NULL, 'uploads.upload_counted')
    ) parts (first, last, names)
    -- A later release may have removed any of them.
    WHERE version BETWEEN first AND coalesce(last, current_setting('lode.version')::int)
)
SELECT version, (SELECT min(name) FROM needed WHERE name NOT IN (TABLE present)) AS missing FROM found
