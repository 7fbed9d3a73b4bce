//! Locks of versions: see [`lode_core::catalog::lock`]. Each function runs inside a transaction.

use lode_core::base::time::WallTime;
use lode_core::catalog::interface::Answer;
use lode_core::catalog::removal::{Facts, Remover};
use lode_core::catalog::{Found, LockChange, LockRequest, State, VersionRecord, VersionRules, lock};
use lode_core::object::{BlobId, ObjectPath, Properties, Version};
use rusqlite::{Connection, params};

use super::read::{self, BucketRow};
use super::row::{self, value};
use super::{commit, identity};

type Result<T> = std::result::Result<T, rusqlite::Error>;

const MAY_LACK: &str = "SELECT 1 FROM catalog_state WHERE may_lack_objects";
const LATER: &str = "SELECT 1 FROM versions WHERE bucket = ?1 AND key = ?2 AND version > ?3";
const OBJECTS: &str = "SELECT 1 FROM versions WHERE bucket = ?1 AND key = ?2 AND version <= ?3 AND size IS NOT NULL";

pub(super) fn answer(connection: &Connection, now: WallTime, request: &LockRequest) -> Result<Answer> {
    match request {
        LockRequest::Change { path, version, change, bypasses } => {
            self::change(connection, now, path, *version, *change, *bypasses)
        }
        LockRequest::Remove { path, version } => remove(connection, now, path, *version, Remover::Governor),
    }
}

/// Removes a version, unless it must stay.
pub(super) fn remove(
    connection: &Connection,
    now: WallTime,
    path: &ObjectPath,
    version: Version,
    by: Remover,
) -> Result<Answer> {
    refusal(connection, now, path, version, by)?
        .map_or_else(|| commit::remove_version(connection, now, path, version), Ok)
}

/// The answer if the version must stay.
pub(super) fn refusal(
    connection: &Connection,
    now: WallTime,
    path: &ObjectPath,
    version: Version,
    by: Remover,
) -> Result<Option<Answer>> {
    let found = read::bucket(connection, &path.bucket)?.zip(read::found(connection, path, Some(version))?);
    let Some((bucket, Found { record, .. })) = found else { return Ok(None) };
    let exists =
        |sql| connection.prepare_cached(sql)?.exists(params![bucket.id, path.key.as_str(), row::version(version)?]);
    let is_current = by == Remover::Lifecycle && !exists(LATER)?;
    let facts = Facts {
        is_locked: by.is_locked_out(path, &record, now),
        is_tombstone: record.state == State::Tombstone,
        bucket_has_locks: bucket.lock.is_some(),
        may_lack_objects: connection.prepare_cached(MAY_LACK)?.exists(())?,
        is_stale: by == Remover::Lifecycle && identity::is_stale(connection)?,
        is_current,
        has_objects: is_current && exists(OBJECTS)?,
    };
    Ok(by.refusal(facts))
}

fn change(
    connection: &Connection,
    now: WallTime,
    path: &ObjectPath,
    version: Version,
    change: LockChange,
    bypasses: bool,
) -> Result<Answer> {
    let found = read::found(connection, path, Some(version))?.map(|found| found.record);
    let Some(mut record) = found else { return Ok(Answer::NoSuchVersion) };
    let State::Object(stored) = &mut record.state else { return Ok(Answer::NoSuchVersion) };
    let properties = match change.apply_to(stored.metadata.properties(), record.written, now, bypasses) {
        Ok(properties) => properties,
        Err(refused) => return Ok(refused),
    };
    let mut update = connection.prepare_cached("UPDATE versions SET properties = ?2 WHERE blob = ?1")?;
    update.execute(params![record.blob.to_bytes(), row::properties(&properties)])?;
    stored.metadata = std::mem::take(&mut stored.metadata).with_properties(properties);
    added(connection, path, &record)?;
    Ok(Answer::Done)
}

/// Makes sure that the note about a version goes with it, even if it was never locked.
pub(super) fn expect_note(connection: &Connection, blob: BlobId) -> Result<()> {
    let mut insert = connection.prepare_cached("INSERT OR IGNORE INTO locks (blob, until) VALUES (?1, 0)")?;
    insert.execute([blob.to_bytes()]).map(drop)
}

/// Records a version that was added or changed, if it has a lock or may have a note.
pub(super) fn added(connection: &Connection, path: &ObjectPath, record: &VersionRecord) -> Result<()> {
    lock::noted_until(path, record).map_or(Ok(()), |until| set(connection, record.blob, until))
}

fn set(connection: &Connection, blob: BlobId, until: WallTime) -> Result<()> {
    let mut insert = connection.prepare_cached("INSERT OR REPLACE INTO locks (blob, until) VALUES (?1, ?2)")?;
    insert.execute(params![blob.to_bytes(), row::time(until)?]).map(drop)
}

/// Whether the text of a version's properties may mention a lock or changed tags.
pub(super) fn may_be_noted(properties: &str) -> bool {
    [Properties::RETENTION, Properties::LEGAL_HOLD, Properties::RETAGGED].iter().any(|name| properties.contains(name))
}

/// Forgets the lock of a version that was removed, and removes the notes about it.
pub(super) fn forget(connection: &Connection, now: WallTime, blob: BlobId) -> Result<()> {
    if connection.prepare_cached("DELETE FROM locks WHERE blob = ?1")?.execute([blob.to_bytes()])? == 0 {
        return Ok(());
    }
    let mut select = connection.prepare_cached(
        "SELECT version FROM versions WHERE bucket = (SELECT id FROM buckets WHERE name = ?1) AND key = ?2",
    )?;
    for path in lock::notes_about(blob) {
        let rows = select.query_map([path.bucket.as_str(), path.key.as_str()], |row| value(row, 0))?;
        for version in rows.collect::<Result<Vec<Version>>>()? {
            commit::remove_version(connection, now, &path, version)?;
        }
    }
    Ok(())
}

/// Whether the catalog may lack notes about locks in this bucket. Then nothing there is removed.
pub(super) fn keeps_all(connection: &Connection, bucket: BucketRow) -> Result<bool> {
    Ok(bucket.lock.is_some() && connection.prepare_cached(MAY_LACK)?.exists(())?)
}

/// Whether a bucket may treat versions in this way: one with locks keeps them.
pub(super) fn allow(bucket: BucketRow, rules: VersionRules) -> bool {
    bucket.lock.is_none() || lock::keeps_versions(rules)
}
