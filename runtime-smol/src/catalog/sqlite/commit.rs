//! Commits and removes versions. Each function runs inside a transaction.

use lode_core::address::ServerAddress;
use lode_core::catalog::changes::Subject;
use lode_core::catalog::uploads::table::Progress;
use lode_core::catalog::uploads::{NeededUpload, retention_of};
use lode_core::catalog::write::{self, Before, NotWritten};
use lode_core::catalog::{
    BlobId, CatalogAnswer, Commit, Garbage, ObjectPath, Properties, Retention, State, Version, VersionRecord, Written,
    lock,
};
use lode_core::s3::kept::STORAGE_CLASS;
use lode_core::time::WallTime;
use rusqlite::{Connection, OptionalExtension as _, params};

use super::read::{self, BucketRow};
use super::row::{self, Holders, value};
use super::{change_log, clearing, copies, garbage, locks, uploads, versioning};

type Result<T> = std::result::Result<T, rusqlite::Error>;

/// With `marks`, a tombstone is written even if there is no object, provided that the bucket keeps versions.
pub(super) fn commit(connection: &Connection, now: WallTime, commit: &Commit, marks: bool) -> Result<CatalogAnswer> {
    let blob = read::fate_of_upload(connection, commit.blob)?;
    let found = read::bucket(connection, &commit.path.bucket)?;
    let Some(bucket) = found.filter(|found| write::is_meant_for(commit, found.created)) else {
        let nothing = Before { bucket: None, last: None, current: None, blob };
        return Ok(write::decide(commit, nothing).err().unwrap_or(NotWritten::NoSuchBucket).into());
    };
    let current = read::found(connection, &commit.path, None)?.map(|found| found.record);
    let last_current = current.as_ref().map(|record| record.version);
    let before = Before {
        bucket: Some(bucket.retention),
        last: last_removed(connection, bucket, &commit.path)?.max(last_current).max(bucket.floor),
        current: current.as_ref(),
        blob,
    };
    let rules = bucket.rules();
    let decide = if marks && rules.mode().is_some() { write::decide_marker } else { write::decide };
    let version = match decide(commit, before) {
        Ok(version) => version,
        Err(why) => return Ok(why.into()),
    };
    let needed = NeededUpload::of(&commit.path, &commit.state);
    if !clearing::are_met(connection, &needed)? {
        return Ok(CatalogAnswer::NoSuchUpload);
    }
    clearing::note_unfinished(connection, &needed)?;
    // Versions stay ordered by time even if the clock was set back.
    let not_before = current.map(|current| current.written).max(bucket.created).max(rules.not_before());
    let written = not_before.map_or(now, |not_before| now.max(not_before));
    let state = lock::with_default(commit.state.marked(rules.mark()), bucket.lock).into_owned();
    if state != commit.state {
        change_log::mark(connection, now, &Subject::Version { path: commit.path.clone(), version })?;
    }
    let record = VersionRecord { version, blob: commit.blob, state, written };
    insert(connection, bucket, &commit.path, &record, &commit.holders)?;
    list(connection, bucket, &commit.path, Some(&record))?;
    let mut garbage = versioning::replace_null(connection, now, bucket, &commit.path, &record)?;
    garbage.extend(fall_to(connection, now, bucket, &commit.path)?);
    if let Some(progress) = Progress::of(commit, version, rules) {
        uploads::advance(connection, written, commit, &progress)?;
    }
    Ok(CatalogAnswer::Written(Written { version, written: Some(written), garbage }))
}

pub(super) fn remove_version(
    connection: &Connection,
    now: WallTime,
    path: &ObjectPath,
    version: Version,
) -> Result<CatalogAnswer> {
    let Some(bucket) = read::bucket(connection, &path.bucket)? else { return Ok(CatalogAnswer::Removed(None)) };
    let garbage = becomes_garbage(connection, now, bucket, path, version)?;
    if garbage.is_some() {
        let mut insert = connection.prepare_cached(
            "INSERT INTO removed (bucket, key, version) VALUES (?1, ?2, ?3)
             ON CONFLICT DO UPDATE SET version = max(version, excluded.version)",
        )?;
        insert.execute(params![bucket.id, path.key.as_str(), row::version(version)?])?;
        let current = read::found(connection, path, None)?;
        list(connection, bucket, path, current.as_ref().map(|found| &found.record))?;
    }
    Ok(CatalogAnswer::Removed(garbage))
}

/// The highest version number of this key that was permanently removed.
fn last_removed(connection: &Connection, bucket: BucketRow, path: &ObjectPath) -> Result<Option<Version>> {
    let mut select = connection.prepare_cached("SELECT version FROM removed WHERE bucket = ?1 AND key = ?2")?;
    select.query_row(params![bucket.id, path.key.as_str()], |row| value(row, 0)).optional()
}

/// Inserts the version, and records that these servers hold copies of its blob.
pub(super) fn insert(
    connection: &Connection,
    bucket: BucketRow,
    path: &ObjectPath,
    record: &VersionRecord,
    holders: &[ServerAddress],
) -> Result<()> {
    let (key, version) = (path.key.as_str(), row::version(record.version)?);
    let stored = match &record.state {
        State::Object(stored) => Some(stored),
        State::Tombstone => None,
    };
    let mut insert = connection.prepare_cached(
        "INSERT INTO versions
         (bucket, key, version, blob, written, size, checksum, content_type, metadata, properties, holders)
         VALUES (?1, ?2, ?3, ?4, ?5, ?6, ?7, ?8, ?9, ?10, ?11)",
    )?;
    let holders: Holders = holders.iter().cloned().collect();
    insert.execute(params![
        bucket.id,
        key,
        version,
        record.blob.to_bytes(),
        row::time(record.written)?,
        stored.map(|stored| row::number(stored.size_bytes)).transpose()?,
        stored.map(|stored| stored.checksum.as_bytes()),
        stored.and_then(|stored| stored.content_type.as_ref()).map(|content_type| content_type.as_str()),
        stored.and_then(|stored| row::metadata(&stored.metadata)),
        stored.and_then(|stored| row::properties(stored.metadata.properties())),
        row::holders(&holders),
    ])?;
    clearing::added(connection, record)?;
    locks::added(connection, path, record)?;
    copies::hold(connection, record.blob, &holders)
}

/// Updates the row from which listings show this key. `current` is the key's new current version.
pub(super) fn list(
    connection: &Connection,
    bucket: BucketRow,
    path: &ObjectPath,
    current: Option<&VersionRecord>,
) -> Result<()> {
    let Some(VersionRecord { version, written, state: State::Object(stored), .. }) = current else {
        let mut delete = connection.prepare_cached("DELETE FROM listed WHERE bucket = ?1 AND key = ?2")?;
        return delete.execute(params![bucket.id, path.key.as_str()]).map(drop);
    };
    let mut insert = connection.prepare_cached(
        "INSERT OR REPLACE INTO listed (bucket, key, version, size, checksum, written, s3_tag, storage_class)
         VALUES (?1, ?2, ?3, ?4, ?5, ?6, ?7, ?8)",
    )?;
    insert.execute(params![
        bucket.id,
        path.key.as_str(),
        row::version(*version)?,
        row::number(stored.size_bytes)?,
        stored.checksum.as_bytes(),
        row::time(*written)?,
        stored.metadata.properties().get(Properties::S3_TAG),
        stored.metadata.properties().get(STORAGE_CLASS),
    ])?;
    Ok(())
}

/// Gives a version a higher number, unless that number is taken.
pub(super) fn renumber(
    connection: &Connection,
    path: &ObjectPath,
    version: Version,
    number: Version,
) -> Result<CatalogAnswer> {
    let Some(bucket) = read::bucket(connection, &path.bucket)? else { return Ok(CatalogAnswer::Done) };
    connection.execute(
        "UPDATE OR IGNORE versions SET version = ?4 WHERE bucket = ?1 AND key = ?2 AND version = ?3",
        params![bucket.id, path.key.as_str(), row::version(version)?, row::version(number)?],
    )?;
    let current = read::found(connection, path, None)?;
    list(connection, bucket, path, current.as_ref().map(|found| &found.record))?;
    Ok(CatalogAnswer::Done)
}

/// Removes the versions that exceed the bucket's retention, latest first.
fn fall_to(connection: &Connection, now: WallTime, bucket: BucketRow, path: &ObjectPath) -> Result<Vec<Garbage>> {
    let surplus = surplus(connection, now, bucket, path, usize::MAX)?;
    let garbage = surplus.into_iter().map(|version| becomes_garbage(connection, now, bucket, path, version));
    garbage.filter_map(Result::transpose).collect()
}

/// The versions that exceed the bucket's retention and are not locked, latest first, and at most `limit`.
pub(super) fn surplus(
    connection: &Connection,
    now: WallTime,
    bucket: BucketRow,
    path: &ObjectPath,
    limit: usize,
) -> Result<Vec<Version>> {
    let Retention::Old(old) = retention_of(path, bucket.retention) else { return Ok(Vec::new()) };
    if locks::keeps_all(connection, bucket)? {
        return Ok(Vec::new());
    }
    let mut select = connection.prepare_cached(
        "SELECT version FROM (
             SELECT version, blob FROM versions WHERE bucket = ?1 AND key = ?2 ORDER BY version DESC LIMIT -1 OFFSET ?3
         ) v WHERE NOT EXISTS (SELECT 1 FROM locks l WHERE l.blob = v.blob AND l.until > ?5)
         ORDER BY version DESC LIMIT ?4",
    )?;
    let kept = i64::from(old) + 1;
    let values = params![bucket.id, path.key.as_str(), kept, row::limit(limit), row::time(now)?];
    select.query_map(values, |row| value(row, 0))?.collect()
}

pub(super) fn becomes_garbage(
    connection: &Connection,
    now: WallTime,
    bucket: BucketRow,
    path: &ObjectPath,
    version: Version,
) -> Result<Option<Garbage>> {
    let mut delete = connection.prepare_cached(
        "DELETE FROM versions WHERE bucket = ?1 AND key = ?2 AND version = ?3
         RETURNING blob, holders, retired, properties",
    )?;
    let deleted = delete.query_row(params![bucket.id, path.key.as_str(), row::version(version)?], |row| {
        let (mut holders, mut retired): (Holders, Holders) = (value(row, 1)?, value(row, 2)?);
        holders.append(&mut retired);
        let may_be_noted = row.get_ref(3)?.as_str_or_null()?.is_some_and(locks::may_be_noted);
        Ok((value::<BlobId>(row, 0)?, holders, may_be_noted))
    });
    let Some((blob, holders, may_be_noted)) = deleted.optional()? else { return Ok(None) };
    if may_be_noted {
        locks::forget(connection, now, blob)?;
    }
    connection.prepare_cached("DELETE FROM claims WHERE blob = ?1")?.execute([blob.to_bytes()])?;
    garbage::insert(connection, now, blob, Some(version), &holders)?;
    Ok(Some(Garbage { blob, holders: holders.into_iter().collect() }))
}
