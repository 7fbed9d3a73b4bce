//! Buckets. Each function runs inside a transaction.

use lode_core::base::time::WallTime;
use lode_core::catalog::interface::{Answer, BucketAnswer};
use lode_core::catalog::{BucketRecord, KEYS_CLEARED_AT_A_TIME, VersionRules};
use lode_core::object::{Bucket, Key, ObjectPath, Retention, Version};
use rusqlite::{Connection, OptionalExtension as _, params};

use super::read::{self, BucketRow};
use super::row::{self, optional, value};
use super::{commit, locks};

type Result<T> = std::result::Result<T, rusqlite::Error>;

/// Creates a bucket, or changes the retention of an existing one.
pub(super) fn set_bucket(
    connection: &Connection,
    now: WallTime,
    bucket: &Bucket,
    retention: Retention,
) -> Result<Answer> {
    create(connection, now, bucket)?;
    set_retention(connection, bucket, retention)
}

pub(super) fn set_retention(connection: &Connection, bucket: &Bucket, retention: Retention) -> Result<Answer> {
    let found = read::bucket(connection, bucket)?;
    if found.is_some_and(|found| !locks::allow(found, VersionRules { retention, ..found.rules() })) {
        return Ok(Answer::Locked);
    }
    let mut update = connection.prepare_cached("UPDATE buckets SET old_versions = ?2 WHERE name = ?1")?;
    let is_there = update.execute(params![bucket.as_str(), row::old_versions(retention)])? > 0;
    Ok(if is_there { Answer::Done } else { Answer::NoSuchBucket })
}

pub(super) fn create_bucket(connection: &Connection, now: WallTime, bucket: &Bucket) -> Result<Answer> {
    let is_new = create(connection, now, bucket)?;
    Ok(if is_new { Answer::Bucket(BucketAnswer::Created) } else { Answer::Bucket(BucketAnswer::Exists) })
}

/// Returns whether the bucket is new.
fn create(connection: &Connection, now: WallTime, bucket: &Bucket) -> Result<bool> {
    let mut select = connection.prepare_cached("SELECT last_bucket_deletion + 1 FROM catalog_state")?;
    let behind_the_last: Option<WallTime> = select.query_row((), |row| optional(row, 0))?;
    insert(connection, bucket, Some(now).max(behind_the_last))
}

fn insert(connection: &Connection, bucket: &Bucket, created: Option<WallTime>) -> Result<bool> {
    let mut insert = connection.prepare_cached(
        "INSERT INTO buckets (name, old_versions) VALUES (?1, 0) ON CONFLICT (name) DO NOTHING RETURNING id",
    )?;
    let id: Option<i64> = insert.query_row([bucket.as_str()], |row| row.get(0)).optional()?;
    if let Some(id) = id {
        let mut insert = connection.prepare_cached(
            "INSERT INTO bucket_creations (bucket, created, floor)
             VALUES (?1, ?2, (SELECT floor FROM catalog_state))",
        )?;
        insert.execute(params![id, created.map(row::time).transpose()?])?;
    }
    Ok(id.is_some())
}

/// Restores a lost bucket. If the bucket exists, the later of the two creation times wins.
pub(super) fn restore_bucket(connection: &Connection, bucket: &Bucket, created: Option<WallTime>) -> Result<Answer> {
    if !insert(connection, bucket, created)?
        && let Some(there) = read::bucket(connection, bucket)?
        && there.created < created
    {
        note(connection, BucketRow { created, ..there })?;
    }
    Ok(Answer::Done)
}

/// Records the creation time and the floor.
pub(super) fn note(connection: &Connection, BucketRow { id, created, floor, .. }: BucketRow) -> Result<()> {
    let mut insert = connection
        .prepare_cached("INSERT OR REPLACE INTO bucket_creations (bucket, created, floor) VALUES (?1, ?2, ?3)")?;
    insert.execute(params![id, created.map(row::time).transpose()?, floor.map(row::version).transpose()?]).map(drop)
}

/// Deletes an empty bucket, or clears a batch of what deleted objects have left in it.
pub(super) fn delete_bucket(connection: &Connection, now: WallTime, name: &Bucket) -> Result<Answer> {
    let Some(bucket) = read::bucket(connection, name)? else { return Ok(Answer::NoSuchBucket) };
    let has_objects = connection.prepare_cached("SELECT 1 FROM listed WHERE bucket = ?1")?.exists([bucket.id])?;
    if has_objects || *name == Bucket::objects() {
        return Ok(Answer::Bucket(BucketAnswer::NotEmpty));
    }
    // Delete the oldest version of a key first, so that no older version becomes current again.
    let mut select = connection.prepare_cached(
        "SELECT key, version, size IS NOT NULL, written FROM versions WHERE bucket = ?1 ORDER BY key, version LIMIT ?2",
    )?;
    let rows = select.query_map(params![bucket.id, row::limit(KEYS_CLEARED_AT_A_TIME)], |row| {
        let counts = row.get(2)? || bucket.rules().is_delete_marker(value(row, 3)?);
        Ok((value::<Key>(row, 0)?, value::<Version>(row, 1)?, counts))
    })?;
    let versions: Vec<_> = rows.collect::<Result<_>>()?;
    if versions.iter().any(|(_, _, counts)| *counts) {
        return Ok(Answer::Bucket(BucketAnswer::NotEmpty));
    }
    let mut delete = connection.prepare_cached(
        "DELETE FROM removed WHERE bucket = ?1 AND key IN (SELECT key FROM removed WHERE bucket = ?1 LIMIT ?2)
         RETURNING version",
    )?;
    let rows = delete.query_map(params![bucket.id, row::limit(KEYS_CLEARED_AT_A_TIME)], |row| value(row, 0))?;
    let removed: Vec<Version> = rows.collect::<Result<_>>()?;
    let cleared = versions.len().max(removed.len());
    let mut floor = bucket.floor.max(removed.into_iter().max());
    for (key, version, _) in versions {
        floor = floor.max(Some(version));
        commit::becomes_garbage(connection, now, bucket, &ObjectPath { bucket: name.clone(), key }, version)?;
    }
    if cleared >= KEYS_CLEARED_AT_A_TIME {
        note(connection, BucketRow { floor, ..bucket })?;
        return Ok(Answer::Bucket(BucketAnswer::Shrunk));
    }
    super::uploads::end_all(connection, now, name)?;
    connection.prepare_cached("DELETE FROM bucket_creations WHERE bucket = ?1")?.execute([bucket.id])?;

    connection.prepare_cached("DELETE FROM buckets_to_clear WHERE bucket = ?1")?.execute([bucket.id])?;
    connection.prepare_cached("DELETE FROM buckets WHERE id = ?1")?.execute([bucket.id])?;
    connection.execute(
        "UPDATE catalog_state
         SET last_bucket_deletion = max(coalesce(last_bucket_deletion, 0), ?1), floor = coalesce(max(floor, ?2), floor, ?2)",
        params![row::time(bucket.created.unwrap_or(now).max(now))?, floor.map(row::version).transpose()?],
    )?;
    Ok(Answer::Bucket(BucketAnswer::Deleted))
}

pub(super) fn buckets(connection: &Connection) -> Result<Answer> {
    let mut select = connection.prepare_cached("SELECT name, old_versions FROM buckets ORDER BY name")?;
    let rows = select.query_map((), |row| Ok((value(row, 0)?, row::retention(row.get(1)?))))?;
    rows.collect::<Result<_>>().map(BucketAnswer::Listed).map(Answer::Bucket)
}

/// Returns the record of a bucket, if there is such a bucket.
pub(super) fn record(connection: &Connection, bucket: &Bucket) -> Result<Option<BucketRecord>> {
    let found = read::bucket(connection, bucket)?;
    let record = |found: BucketRow| BucketRecord::new(bucket.clone(), found.retention, found.created);
    Ok(found.map(|found| record(found).with_versioning(found.versioning).with_lock(found.lock)))
}

/// Returns the records of all buckets, or of one.
pub(super) fn describe(connection: &Connection, bucket: Option<&Bucket>) -> Result<Answer> {
    if let Some(name) = bucket {
        return Ok(Answer::Bucket(BucketAnswer::Records(record(connection, name)?.into_iter().collect())));
    }
    let mut select = connection.prepare_cached(
        "SELECT b.name, old_versions, created, mode, since, s.value FROM buckets b
         LEFT JOIN bucket_creations c ON c.bucket = id LEFT JOIN bucket_versioning v ON v.bucket = id
         LEFT JOIN bucket_settings s ON s.bucket = id AND s.name = 'object-lock' ORDER BY b.name",
    )?;
    let rows = select.query_map((), |row| {
        let record = BucketRecord::new(value(row, 0)?, row::retention(row.get(1)?), optional(row, 2)?);
        Ok(record.with_versioning(row::versioning(row, 3)?).with_lock(row::lock(row, 5)?))
    })?;
    rows.collect::<Result<_>>().map(BucketAnswer::Records).map(Answer::Bucket)
}
