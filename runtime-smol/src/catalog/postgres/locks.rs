//! Locks of versions: see [`lode_core::catalog::lock`].

use lode_core::catalog::interface::Answer;
use lode_core::catalog::lock::LockEnd;
use lode_core::catalog::removal::Remover;
use lode_core::catalog::{BucketLock, HeldBlob, Lock, LockChange, LockRequest, State, VersionRules, lock};
use lode_core::object::{Bucket, ObjectPath, Version};

use super::bucket::LOCK_KEY;
use super::error::DbError;
use super::row::{Reading, each};
use super::session::Session;
use super::{bind, remove};

/// Runs after the key is locked.
const READ: &str = "
    SELECT v.blob, v.written, p.properties, lode.millis() AS now FROM lode.keys k JOIN lode.versions v ON v.key_id = k.id
    LEFT JOIN lode.properties p ON p.blob = v.blob
    WHERE k.bucket = $1 AND k.key = $2 AND v.version = $3 AND v.size_bytes IS NOT NULL";

/// Also counts as a change of the key.
const WRITE: &str = "
    WITH key AS (
        UPDATE lode.keys SET revision = revision + 1 WHERE bucket = $1 AND key = $2
    ), lock AS (
        INSERT INTO lode.locks (blob, until) SELECT $3, $5 WHERE $5::bigint IS NOT NULL
        ON CONFLICT (blob) DO UPDATE SET until = excluded.until
    )
    INSERT INTO lode.properties (blob, properties) VALUES ($3, $4)
    ON CONFLICT (blob) DO UPDATE SET properties = excluded.properties";

const EXPECT_NOTE: &str = "INSERT INTO lode.locks (blob, until) VALUES ($1, 0) ON CONFLICT (blob) DO NOTHING";

const RELEASE: &str = "UPDATE lode.locks SET until = 0 WHERE blob = $1";

const RESTORE: &str = "
    INSERT INTO lode.locks (blob, until) SELECT * FROM unnest($1::text[], $2::bigint[])
    ON CONFLICT (blob) DO UPDATE SET until = excluded.until";

const MAY_LACK: &str = "SELECT FROM lode.catalog_state WHERE may_lack_objects";

const OF_BUCKET: &str = "SELECT value FROM lode.bucket_settings WHERE bucket = $1 AND name = 'object-lock'";

pub(super) async fn answer(session: &mut Session, request: &LockRequest) -> Result<Answer, DbError> {
    match request {
        LockRequest::Change { path, version, change, bypasses } => {
            self::change(session, path, *version, *change, *bypasses).await
        }
        LockRequest::Remove { path, version } => remove_governed(session, path, *version).await,
    }
}

async fn change(
    session: &mut Session,
    path: &ObjectPath,
    version: Version,
    change: LockChange,
    bypasses: bool,
) -> Result<Answer, DbError> {
    session.begin().await?;
    let (bucket, key) = (path.bucket.as_str(), path.key.as_str());
    session.rows(sqlx::query(LOCK_KEY).bind(bucket).bind(key)).await?;
    let rows = session.rows(sqlx::query(READ).bind(bucket).bind(key).bind(bind::version(version))).await?;
    let changed = match rows.first().map(Reading) {
        None => Err(Answer::NoSuchVersion),
        Some(row) => {
            let (written, now) = (row.time("written")?, row.time("now")?);
            let changed = change.apply_to(&row.properties()?, written, now, bypasses);
            changed.map(|properties| (row.blob(), written, properties))
        }
    };
    let (blob, written, properties) = match changed {
        Ok((blob, written, properties)) => (blob?, written, properties),
        Err(refused) => {
            session.roll_back().await?;
            return Ok(refused);
        }
    };
    let until = Lock::from_properties(&properties).until(written).map_or(0, |until| bind::number(until.as_millis()));
    let until = (!path.bucket.is_hidden()).then_some(until);
    let write =
        sqlx::query(WRITE).bind(bucket).bind(key).bind(blob.to_string()).bind(properties.to_string()).bind(until);
    session.rows(write).await?;
    session.commit().await?;
    Ok(Answer::Done)
}

/// Removes a version even if its retention is in governance mode.
async fn remove_governed(session: &mut Session, path: &ObjectPath, version: Version) -> Result<Answer, DbError> {
    session.begin().await?;
    let (bucket, key) = (path.bucket.as_str(), path.key.as_str());
    session.rows(sqlx::query(LOCK_KEY).bind(bucket).bind(key)).await?;
    let rows = session.rows(sqlx::query(READ).bind(bucket).bind(key).bind(bind::version(version))).await?;
    if let Some(row) = rows.first().map(Reading) {
        let lock = Lock::from_properties(&row.properties()?);
        if lock.allows_removal(row.time("written")?, row.time("now")?, true) {
            session.rows(sqlx::query(RELEASE).bind(row.blob()?.to_string())).await?;
        }
    }
    remove::remove(session, path, version, Remover::Governor, false).await
}

/// Until when a new version stays: in milliseconds since 1970, or in milliseconds after it is written. Both are `None` if it
/// was never locked.
pub(super) fn until(path: &ObjectPath, state: &State) -> (Option<i64>, Option<i64>) {
    let State::Object(stored) = state else { return (None, None) };
    let properties = stored.metadata.properties();
    if path.bucket.is_hidden() || !lock::is_in(properties) {
        return (None, None);
    }
    let lock = Lock::from_properties(properties);
    let never = lock.legal_hold.filter(|holds| *holds).map(|_| i64::MAX);
    match (never, lock.retention.map(|retention| retention.end)) {
        (Some(never), _) => (Some(never), None),
        (None, None) => (Some(0), None),
        (None, Some(LockEnd::At(end))) => (Some(bind::number(end.as_millis())), None),
        (None, Some(LockEnd::After(duration))) => (None, Some(bind::millis(duration))),
    }
}

/// Makes sure that the note about a version goes with it, even if it was never locked.
pub(super) async fn expect_note(session: &mut Session, blob: &str) -> Result<(), DbError> {
    session.rows(sqlx::query(EXPECT_NOTE).bind(blob)).await.map(drop)
}

/// Records the restored versions that have a lock or may have a note.
pub(super) async fn restore(session: &mut Session, versions: &[&HeldBlob]) -> Result<(), DbError> {
    let locked =
        versions.iter().filter_map(|held| Some((held.record.blob, lock::noted_until(&held.path, &held.record)?)));
    let (blobs, until): (Vec<_>, Vec<_>) =
        locked.map(|(blob, until)| (blob.to_string(), bind::number(until.as_millis()))).unzip();
    if blobs.is_empty() {
        return Ok(());
    }
    session.rows(sqlx::query(RESTORE).bind(blobs).bind(until)).await.map(drop)
}

/// Whether the catalog may lack notes about locks in this bucket. Then nothing there is removed.
pub(super) async fn keep_all(session: &mut Session, bucket: &Bucket) -> Result<bool, DbError> {
    Ok(!session.rows(sqlx::query(MAY_LACK)).await?.is_empty() && of_bucket(session, bucket).await?.is_some())
}

/// What a bucket says about locks, if it has them.
pub(super) async fn of_bucket(session: &mut Session, bucket: &Bucket) -> Result<Option<BucketLock>, DbError> {
    let rows = session.rows(sqlx::query(OF_BUCKET).bind(bucket.as_str())).await?;
    Ok(each(&rows, |row| Ok(BucketLock::of_setting(row.get("value")?)))?.pop())
}

/// Whether a bucket may treat versions in this way: one with locks keeps them.
pub(super) async fn allow(session: &mut Session, bucket: &Bucket, rules: VersionRules) -> Result<bool, DbError> {
    Ok(lock::keeps_versions(rules) || of_bucket(session, bucket).await?.is_none())
}
