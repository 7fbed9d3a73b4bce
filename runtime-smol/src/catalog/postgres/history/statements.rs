//! The statements for history. In most, `$1` and `$2` are a bucket and its time of creation, or a bucket and a key.
//!
//! Conditions that always hold, such as `source <> ''`, choose an index: see `12.sql`.

/// Two forms of a statement that reads blobs: for readers, and for writers. A writer stores the holders again, so no repair may
/// change these meanwhile.
macro_rules! with_holders {
    ($($part:literal),*) => { [concat!($($part),*), concat!($($part),*, " FOR NO KEY UPDATE OF l")] };
}

macro_rules! kept {
    ($which:literal) => {
        with_holders!("SELECT k.*, l.holders, l.retired FROM lode.kept k JOIN lode.blobs l USING (blob) WHERE ", $which)
    };
}

/// Whether the version `v` of this key was written by the time `$6`, and was not away then.
macro_rules! was_there {
    ($key:literal) => {
        concat!(
            " v.written <= $6 AND NOT EXISTS (
                SELECT FROM lode.history h WHERE h.bucket = $1 AND h.created = $2 AND h.key = ",
            $key,
            "
                AND h.version = v.version AND h.kind = 'returned' AND h.gone <= $6 AND h.time > $6 OFFSET 0) "
        )
    };
}

pub(super) const IS_WHOLE: &str = "SELECT FROM lode.catalog_state WHERE NOT is_stale AND NOT may_lack_objects";

pub(super) const CLOCKS: &str = "SELECT last_value, ran FROM lode.event_sequence, lode.catalog_state";

pub(super) const NOTE_RAN: &str = "UPDATE lode.catalog_state SET ran = $1 WHERE ran < $1";

pub(super) const WITH_WINDOWS: &str = "SELECT bucket FROM lode.bucket_settings WHERE name = 'undo' ORDER BY bucket";

pub(super) const DELETED: &str = "SELECT * FROM lode.deleted_buckets WHERE bucket BETWEEN coalesce($1, '') AND coalesce($1, '~') ORDER BY bucket, created";

pub(super) const SET_DELETED: &str = "
    WITH removed AS (DELETE FROM lode.deleted_buckets WHERE bucket = $1 AND created = $2 AND $3::text IS NULL)
    INSERT INTO lode.deleted_buckets SELECT $1, $2, $3 WHERE $3::text IS NOT NULL
    ON CONFLICT (bucket, created) DO UPDATE SET settings = excluded.settings";

/// Skips through both indexes from one bucket to the next.
pub(super) const USAGE: &str = "
    WITH RECURSIVE ids (bucket, created) AS (
        SELECT '' COLLATE \"C\", 0::bigint
        UNION ALL
        SELECT next.* FROM ids, LATERAL (
            (SELECT bucket, created FROM lode.history WHERE (bucket, created) > (ids.bucket, ids.created) ORDER BY 1, 2 LIMIT 1)
            UNION ALL
            (SELECT bucket, created FROM lode.kept WHERE (bucket, created) > (ids.bucket, ids.created) AND written >= 0
             ORDER BY 1, 2 LIMIT 1)
            ORDER BY 1, 2 LIMIT 1
        ) next
    )
    SELECT bucket, created, coalesce(sum(versions), 0)::bigint AS versions,
           least(coalesce(sum(bytes), 0), 9223372036854775807)::bigint AS bytes
    FROM ids LEFT JOIN lode.kept_sizes USING (bucket, created) WHERE bucket <> '' GROUP BY 1, 2 ORDER BY 1, 2";

pub(super) const LIVE: [&str; 2] = with_holders!(
    "SELECT v.*, k.bucket, k.key, p.properties, l.holders, l.retired
     FROM lode.keys k JOIN lode.versions v ON v.key_id = k.id JOIN lode.blobs l ON l.blob = v.blob
     LEFT JOIN lode.properties p ON p.blob = v.blob
     WHERE k.bucket = $1 AND k.key = $2 AND v.version BETWEEN $3 AND $4 ORDER BY v.version"
);

pub(super) const NEIGHBOURS: &str = "
    SELECT (SELECT max(version) FROM lode.versions WHERE key_id = k.id AND version < $3) AS below,
           (SELECT min(version) FROM lode.versions WHERE key_id = k.id AND version > $3) AS above,
           greatest(k.last, (SELECT floor FROM lode.bucket_creations WHERE bucket = $1)) AS last
    FROM (SELECT) one LEFT JOIN lode.keys k ON k.bucket = $1 AND k.key = $2";

/// The trigger `locked_stays` would refuse the removal.
pub(super) const UNLOCK: &str = "
    WITH found AS (
        SELECT k.id, k.revision, v.blob FROM lode.keys k JOIN lode.versions v ON v.key_id = k.id
        WHERE k.bucket = $1 AND k.key = $2 AND v.version = $3
    ), unlocked AS (
        UPDATE lode.locks SET until = 0 WHERE blob = (SELECT blob FROM found)
    )
    TABLE found";

pub(super) const USE_NUMBER: &str = "
    INSERT INTO lode.keys AS k (bucket, key, last, revision, is_listed) SELECT bucket, $2, $3, 1, FALSE FROM lode.buckets WHERE bucket = $1
    ON CONFLICT (bucket, key) DO UPDATE SET last = $3, revision = k.revision + 1 WHERE k.last < $3";

pub(super) const RELEASE: &str = concat!(
    "
    WITH released AS (
        DELETE FROM lode.kept WHERE blob = $1 RETURNING blob
    ), parts AS (
        DELETE FROM lode.piece_references WHERE blob = (TABLE released) RETURNING upload
    ), suspects AS (
        INSERT INTO lode.uploads_to_clear AS u SELECT upload, 1 FROM parts ORDER BY upload
        ON CONFLICT (upload) DO UPDATE SET noted = u.noted + 1
    ), unknown AS (
        DELETE FROM lode.blobs WHERE blob = (TABLE released) AND NOT $2
    )",
    crate::catalog::postgres::garbage::make_garbage!("released"),
    " AND $2"
);

pub(super) const KEPT_BLOBS: [&str; 2] = kept!("blob = ANY ($1) ORDER BY blob");

/// With `ORDER BY blob`, PostgreSQL might go through all blobs in their order.
pub(super) const KEPT_NUMBER: [&str; 2] = kept!("bucket = $1 AND key = $2 AND k.version = $3 ORDER BY blob || ''");

pub(super) const KEPT_AROUND: [&str; 2] =
    kept!("bucket = $1 AND created = $2 AND key = $3 AND written <= $4 AND gone > $4 ORDER BY blob || ''");

/// These two lock nothing: the caller may not hold the bucket yet, and stores no holders.
pub(super) const KEPT_GONE: &str =
    kept!("bucket = $1 AND created = $2 AND gone <= $3 AND written >= 0 ORDER BY gone, blob LIMIT $4")[0];

pub(super) const KEPT_GONE_IN_RANGE: &str = kept!(
    "bucket = $1 AND created = $2 AND key >= $3 AND key < $4 AND gone <= $5 ORDER BY key, k.version, blob LIMIT $6"
)[0];

pub(super) const KEPT_AFTER: &str =
    kept!("bucket = $1 AND created = $2 AND (gone, blob) > ($3, $4) AND written >= 0 ORDER BY gone, blob LIMIT $5")[0];

pub(super) const HIGHEST_KEPT: &str =
    "SELECT version FROM lode.kept WHERE bucket = $1 AND created = $2 AND blob <> '' ORDER BY version DESC LIMIT 1";

pub(super) const PRESENT_KEPT: &str = concat!(
    "SELECT DISTINCT ON (key) * FROM lode.kept v WHERE bucket = $1 AND created = $2 AND key >= $3 AND key < $4 AND gone > $6 AND",
    was_there!("v.key"),
    "ORDER BY key, version DESC LIMIT $5"
);

pub(super) const PRESENT_LIVE: &str = concat!(
    "SELECT k.key, v.*, (SELECT properties FROM lode.properties WHERE blob = v.blob)
     FROM lode.keys k CROSS JOIN LATERAL (SELECT * FROM lode.versions v WHERE v.key_id = k.id AND",
    was_there!("k.key"),
    "ORDER BY v.version DESC LIMIT 1) v WHERE k.bucket = $1 AND k.key >= $3 AND k.key < $4
     AND coalesce((SELECT created FROM lode.bucket_creations WHERE bucket = $1), 0) = $2 ORDER BY k.key LIMIT $5"
);

/// The keys are limited first, because a bucket may have very many without versions.
pub(super) const CURRENT_OF_FIRST_KEYS: &str = "
    SELECT k.key, v.*, (SELECT properties FROM lode.properties WHERE blob = v.blob)
    FROM (SELECT id, key FROM lode.keys WHERE bucket = $1 ORDER BY key LIMIT $2) k
    CROSS JOIN LATERAL (SELECT * FROM lode.versions v WHERE v.key_id = k.id ORDER BY v.version DESC LIMIT 1) v ORDER BY k.key";

pub(super) const EVENTS_OF_KEY: &str = "
    SELECT * FROM lode.history WHERE bucket = $1 AND created = $2 AND key = $3 AND time > $4 AND (time, sequence) < ($5, $6)
    ORDER BY time DESC, sequence DESC LIMIT $7";

pub(super) const EVENTS_IN_RANGE: &str = "
    SELECT * FROM lode.history WHERE bucket = $1 AND created = $2 AND key >= $3 AND key < $4 AND source <> ''
    AND time > $5 AND (time, sequence) < ($6, $7) ORDER BY time DESC, sequence DESC LIMIT $8";

pub(super) const LAST_CHANGE: &str =
    "SELECT time FROM lode.history WHERE bucket = $1 AND created = $2 AND key = $3 ORDER BY time DESC LIMIT 1";

pub(super) const AMENDMENTS: &str = "
    SELECT * FROM lode.history WHERE bucket = $1 AND created = $2 AND key = $3 AND time > $4 AND kind IN ('tagged', 'untagged', 'acl')
    ORDER BY time DESC, sequence DESC";

pub(super) const ABSENCES: &str = "
    SELECT gone, time FROM lode.history
    WHERE bucket = $1 AND created = $2 AND key = $3 AND version = $4 AND kind = 'returned' ORDER BY gone, time";

pub(super) const CHANGED_KEYS: &str = "
    SELECT key, max(time) AS time FROM lode.history WHERE bucket = $1 AND created = $2 AND key >= $3 AND key < $4
    GROUP BY key ORDER BY key LIMIT $5";

pub(super) const COUNT_EVENTS: &str = "
    SELECT kind, count(*) FROM lode.history
    WHERE bucket = $1 AND created = $2 AND key >= $3 AND key < $4 AND time > $5 AND time <= $6 AND source <> '' GROUP BY kind";

pub(super) const FIRST_EVENT: &str = "
    SELECT time FROM lode.history WHERE bucket = $1 AND created = $2 AND time <= $3 AND ran >= $4 AND source <> '' ORDER BY time LIMIT 1";

/// The sizes go with the last kept version. The bucket is held, so nobody adds to them.
pub(super) const DROP_EVENTS: &str = "
    WITH dropped AS (
        DELETE FROM lode.history WHERE ctid = ANY (ARRAY(
            SELECT ctid FROM lode.history
            WHERE bucket = $1 AND created = $2 AND key >= $3 AND key < $4 AND time <= $5 AND source <> '' LIMIT $6
        )) RETURNING 1
    ), sizes AS (
        DELETE FROM lode.kept_sizes WHERE bucket = $1 AND created = $2
            AND (SELECT sum(versions) FROM lode.kept_sizes WHERE bucket = $1 AND created = $2) = 0
    )
    SELECT count(*) FROM dropped";
