//! Buckets.

use lode_core::base::time::WallTime;
use lode_core::catalog::interface::{Answer, BucketAnswer};
use lode_core::catalog::{BucketLock, BucketRecord, KEYS_CLEARED_AT_A_TIME};
use lode_core::object::{Bucket, Retention};

use super::error::DbError;
use super::garbage::make_garbage;
use super::row::{Reading, each};
use super::session::Session;
use super::{bind, locks};

const HOLD: &str = "SELECT FROM lode.hold_bucket($1)";

const SHARE: &str = "SELECT FROM lode.share_bucket($1)";

/// Locks the row of a key, and its bucket before that.
pub(super) const LOCK_KEY: &str = "
    SELECT id FROM lode.keys WHERE bucket = $1 AND key = $2 AND (SELECT lode.share_bucket($1)) IS NOT NULL FOR UPDATE";

/// Locks keys in the given order, whether or not they have rows.
pub(super) const LOCK_KEYS: &str = "SELECT lode.lock_key($1, key) FROM unnest($2::text[]) key";

const EXISTS: &str = "SELECT FROM lode.buckets WHERE bucket = $1";

/// The creation time is always after the last deletion, whatever the clock says.
const CREATE: &str = "
    WITH new AS (
        INSERT INTO lode.buckets (bucket, retention) VALUES ($1, 0) ON CONFLICT (bucket) DO NOTHING RETURNING bucket
    )
    INSERT INTO lode.bucket_creations (bucket, created, floor)
    SELECT new.bucket, greatest(lode.millis(), s.last_bucket_deletion + 1), s.floor
    FROM new, lode.catalog_state s
    RETURNING bucket";

const SET: &str = "UPDATE lode.buckets SET retention = $2 WHERE bucket = $1 RETURNING bucket";

const RESTORE: &str = "
    WITH new AS (
        INSERT INTO lode.buckets (bucket, retention) VALUES ($1, 0) ON CONFLICT (bucket) DO NOTHING RETURNING bucket
    )
    INSERT INTO lode.bucket_creations AS there (bucket, created, floor)
    SELECT $1, $2, CASE WHEN new.bucket IS NOT NULL THEN s.floor END FROM lode.catalog_state s LEFT JOIN new ON TRUE
    WHERE new.bucket IS NOT NULL OR $2::bigint IS NOT NULL
    ON CONFLICT (bucket) DO UPDATE SET created = greatest(there.created, excluded.created)";

const ALL: &str = "SELECT bucket, retention FROM lode.buckets ORDER BY bucket";

const DESCRIBE: &str = "
    SELECT b.bucket, b.retention, c.created, g.mode, g.since, s.value AS lock
    FROM lode.buckets b LEFT JOIN lode.bucket_creations c USING (bucket)
    LEFT JOIN lode.bucket_versioning g USING (bucket)
    LEFT JOIN lode.bucket_settings s ON s.bucket = b.bucket AND s.name = 'object-lock' ORDER BY b.bucket";

const DESCRIBE_ONE: &str = "
    SELECT b.bucket, b.retention, c.created, g.mode, g.since, s.value AS lock
    FROM lode.buckets b LEFT JOIN lode.bucket_creations c USING (bucket)
    LEFT JOIN lode.bucket_versioning g USING (bucket)
    LEFT JOIN lode.bucket_settings s ON s.bucket = b.bucket AND s.name = 'object-lock' WHERE b.bucket = $1";

/// Whether the bucket contains anything that prevents its deletion. Checks its objects and its first keys. Tombstones
/// that are delete markers count, too: see `VersionRules::is_delete_marker`.
const LOOK: &str = "
    SELECT EXISTS (SELECT FROM lode.keys WHERE bucket = b.bucket AND is_listed) OR EXISTS (
        SELECT FROM (SELECT id FROM lode.keys WHERE bucket = b.bucket ORDER BY key LIMIT $2) k
        JOIN lode.versions v ON v.key_id = k.id
        WHERE v.size_bytes IS NOT NULL OR (b.retention IS DISTINCT FROM 0 AND v.written > coalesce(g.since, -1))
    ) AS is_kept
    FROM lode.buckets b LEFT JOIN lode.bucket_versioning g USING (bucket) WHERE b.bucket = $1";

/// Forgets these keys, which have no objects, and remembers the highest version number that they have used.
const CLEAR: &str = concat!(
    "
    WITH cleared AS (
        DELETE FROM lode.keys k USING (SELECT id FROM lode.keys WHERE bucket = $1 ORDER BY key LIMIT $2) first
        WHERE k.id = first.id RETURNING k.id, k.last
    ), tombstones AS (
        DELETE FROM lode.versions v USING cleared WHERE v.key_id = cleared.id RETURNING v.blob
    ), garbage AS (",
    make_garbage!("tombstones"),
    "
    ), noted AS (
        INSERT INTO lode.bucket_creations AS c (bucket, floor)
        SELECT $1, max(last) FROM cleared HAVING count(*) > 0
        ON CONFLICT (bucket) DO UPDATE SET floor = greatest(c.floor, excluded.floor)
    )
    SELECT count(*) FROM cleared"
);

const DELETE: &str = "
    WITH deleted AS (
        DELETE FROM lode.buckets WHERE bucket = $1
    ), cleared AS (
        DELETE FROM lode.buckets_to_clear WHERE bucket = $1
    ), sizes AS (
        DELETE FROM lode.bucket_sizes WHERE bucket = $1
    ), creation AS (
        DELETE FROM lode.bucket_creations WHERE bucket = $1 RETURNING created, floor
    )
    UPDATE lode.catalog_state
    SET last_bucket_deletion = greatest(last_bucket_deletion, (SELECT created FROM creation), lode.millis()),
        floor = greatest(floor, (SELECT floor FROM creation))";

/// Creates a bucket, or changes the retention of an existing one.
pub(super) async fn set_bucket(
    session: &mut Session,
    bucket: &Bucket,
    retention: Retention,
) -> Result<Answer, DbError> {
    hold(session, [bucket]).await?;
    session.rows(sqlx::query(CREATE).bind(bucket.as_str())).await?;
    if !allows(session, bucket, retention).await? {
        session.roll_back().await?;
        return Ok(Answer::Locked);
    }
    session.rows(sqlx::query(SET).bind(bucket.as_str()).bind(bind::retention(retention))).await?;
    session.commit().await?;
    Ok(Answer::Done)
}

/// Changes the retention of a bucket, if it exists.
pub(super) async fn set_retention(
    session: &mut Session,
    bucket: &Bucket,
    retention: Retention,
) -> Result<Answer, DbError> {
    hold(session, [bucket]).await?;
    if !allows(session, bucket, retention).await? {
        session.roll_back().await?;
        return Ok(Answer::Locked);
    }
    let set = sqlx::query(SET).bind(bucket.as_str()).bind(bind::retention(retention));
    let is_there = !session.rows(set).await?.is_empty();
    session.commit().await?;
    Ok(if is_there { Answer::Done } else { Answer::NoSuchBucket })
}

/// Whether the bucket may keep so few old versions: one with locks keeps some.
async fn allows(session: &mut Session, bucket: &Bucket, retention: Retention) -> Result<bool, DbError> {
    Ok(retention != Retention::Old(0) || locks::of_bucket(session, bucket).await?.is_none())
}

/// Creates a bucket, unless one with this name exists.
pub(super) async fn create_bucket(session: &mut Session, bucket: &Bucket) -> Result<Answer, DbError> {
    // Some clients create their bucket before each upload. That must not hold up the other writes to it.
    if !session.rows(sqlx::query(EXISTS).bind(bucket.as_str())).await?.is_empty() {
        return Ok(Answer::Bucket(BucketAnswer::Exists));
    }
    hold(session, [bucket]).await?;
    let is_new = !session.rows(sqlx::query(CREATE).bind(bucket.as_str())).await?.is_empty();
    session.commit().await?;
    Ok(if is_new { Answer::Bucket(BucketAnswer::Created) } else { Answer::Bucket(BucketAnswer::Exists) })
}

/// Deletes an empty bucket, or clears a batch of what deleted objects have left in it.
pub(super) async fn delete_bucket(session: &mut Session, bucket: &Bucket) -> Result<Answer, DbError> {
    hold(session, [bucket]).await?;
    let (name, most) = (bucket.as_str(), bind::limit(KEYS_CLEARED_AT_A_TIME));
    let rows = session.rows(sqlx::query(LOOK).bind(name).bind(most)).await?;
    let refused = match rows.first() {
        None => Some(Answer::NoSuchBucket),
        Some(row) if Reading(row).get("is_kept")? || *bucket == Bucket::objects() => {
            Some(Answer::Bucket(BucketAnswer::NotEmpty))
        }
        Some(_) => None,
    };
    if let Some(refused) = refused {
        session.roll_back().await?;
        return Ok(refused);
    }
    let cleared = Reading(&session.row(sqlx::query(CLEAR).bind(name).bind(most)).await?).count()?;
    let is_all = cleared < KEYS_CLEARED_AT_A_TIME
        && super::upload_table::end_some(session, bucket, KEYS_CLEARED_AT_A_TIME).await? < KEYS_CLEARED_AT_A_TIME;
    if is_all {
        session.rows(sqlx::query(DELETE).bind(name)).await?;
    }
    session.commit().await?;
    Ok(if is_all { Answer::Bucket(BucketAnswer::Deleted) } else { Answer::Bucket(BucketAnswer::Shrunk) })
}

/// Restores a lost bucket. If the bucket exists, the later of the two creation times wins.
pub(super) async fn restore_bucket(
    session: &mut Session,
    bucket: &Bucket,
    created: Option<WallTime>,
) -> Result<Answer, DbError> {
    hold(session, [bucket]).await?;
    let created = created.map(|created| bind::number(created.as_millis()));
    session.rows(sqlx::query(RESTORE).bind(bucket.as_str()).bind(created)).await?;
    session.commit().await?;
    Ok(Answer::Done)
}

/// Begins a transaction that may change these buckets, which must be in order. It waits for the running writes to them,
/// and new ones wait for its end. So a write sees a bucket either as it was before, or as it is after. Readers and other
/// buckets do not wait.
pub(super) async fn hold<'a>(
    session: &mut Session,
    buckets: impl IntoIterator<Item = &'a Bucket>,
) -> Result<(), DbError> {
    session.begin().await?;
    for bucket in buckets {
        session.rows(sqlx::query(HOLD).bind(bucket.as_str())).await?;
    }
    Ok(())
}

/// Keeps others from [holding](hold) the bucket until the running transaction ends.
pub(super) async fn share(session: &mut Session, bucket: &Bucket) -> Result<(), DbError> {
    session.rows(sqlx::query(SHARE).bind(bucket.as_str())).await.map(drop)
}

/// `None` if there is no such bucket.
pub(super) async fn record(session: &mut Session, bucket: &Bucket) -> Result<Option<BucketRecord>, DbError> {
    let Answer::Bucket(BucketAnswer::Records(mut records)) = describe(session, Some(bucket)).await? else {
        return Ok(None);
    };
    Ok(records.pop())
}

/// Lists all buckets.
pub(super) async fn buckets(session: &mut Session) -> Result<Answer, DbError> {
    let rows = session.rows(sqlx::query(ALL)).await?;
    Ok(Answer::Bucket(BucketAnswer::Listed(each(&rows, |row| Ok((row.text("bucket")?, row.retention()?)))?)))
}

/// Returns the records of all buckets, or of one.
pub(super) async fn describe(session: &mut Session, bucket: Option<&Bucket>) -> Result<Answer, DbError> {
    let statement = match bucket {
        Some(bucket) => sqlx::query(DESCRIBE_ONE).bind(bucket.as_str()),
        None => sqlx::query(DESCRIBE),
    };
    let rows = session.rows(statement).await?;
    let record = |row: &Reading<'_>| {
        let record = BucketRecord::new(row.text("bucket")?, row.retention()?, row.optional_time("created")?);
        let lock = row.get::<Option<&str>>("lock")?.map(BucketLock::of_setting);
        Ok(record.with_versioning(row.versioning()?).with_lock(lock))
    };
    Ok(Answer::Bucket(BucketAnswer::Records(each(&rows, record)?)))
}
