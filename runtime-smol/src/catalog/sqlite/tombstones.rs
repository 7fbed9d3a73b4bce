//! Forgets keys whose [tombstones] have expired. Runs inside a transaction.

use std::collections::BTreeMap;
use std::time::Duration;

use lode_core::base::time::WallTime;
use lode_core::catalog::interface::{Answer, GarbageAnswer};
use lode_core::catalog::tombstones;
use lode_core::object::{Bucket, ObjectPath, Version};
use rusqlite::{Connection, OptionalExtension as _, params};

use super::read::{self, BucketRow};
use super::row::{self, value};
use super::{bucket, commit, identity};

type Result<T> = std::result::Result<T, rusqlite::Error>;

pub(super) fn expire(connection: &Connection, now: WallTime, paths: &[ObjectPath], age: Duration) -> Result<Answer> {
    let Some(cutoff) = tombstones::cutoff(now, age) else { return Ok(Answer::Garbage(GarbageAnswer::Forgotten(0))) };
    let mut due = BTreeMap::new();
    for path in paths.iter().filter(|path| tombstones::expire_in(&path.bucket)) {
        due.extend(find_due(connection, path, cutoff)?.map(|found| (path, found)));
    }
    if due.is_empty() || identity::is_stale(connection)? || may_be_needed(connection, cutoff)? {
        return Ok(Answer::Garbage(GarbageAnswer::Forgotten(0)));
    }
    let mut highest = BTreeMap::<&Bucket, (BucketRow, Version)>::new();
    let mut forget =
        connection.prepare_cached("DELETE FROM removed WHERE bucket = ?1 AND key = ?2 RETURNING version")?;
    for (path, &(row, version)) in &due {
        commit::becomes_garbage(connection, now, row, path, version)?;
        let removed = forget.query_row(params![row.id, path.key.as_str()], |row| value(row, 0)).optional()?;
        let (_, last) = highest.entry(&path.bucket).or_insert((row, version));
        *last = version.max(removed.unwrap_or(version)).max(*last);
    }
    for (row, last) in highest.into_values() {
        bucket::note(connection, BucketRow { floor: Some(tombstones::raised_floor(row.floor, last)), ..row })?;
    }
    Ok(Answer::Garbage(GarbageAnswer::Forgotten(due.len())))
}

/// The bucket and the number of this key's tombstone, if that is its only version and is due.
fn find_due(connection: &Connection, path: &ObjectPath, cutoff: WallTime) -> Result<Option<(BucketRow, Version)>> {
    let Some(bucket) = read::bucket(connection, &path.bucket)? else { return Ok(None) };
    let mut select = connection
        .prepare_cached("SELECT version, written, size IS NULL FROM versions WHERE bucket = ?1 AND key = ?2 LIMIT 2")?;
    let rows = select.query_map(params![bucket.id, path.key.as_str()], |row| {
        Ok((value::<Version>(row, 0)?, value::<WallTime>(row, 1)?, row.get::<_, bool>(2)?))
    })?;
    let [(version, written, true)] = rows.collect::<Result<Vec<_>>>()?[..] else { return Ok(None) };
    Ok(tombstones::is_due(bucket.rules(), written, cutoff).then_some((bucket, version)))
}

/// Whether the catalog may lack objects, or garbage from before the cutoff still has copies.
fn may_be_needed(connection: &Connection, cutoff: WallTime) -> Result<bool> {
    let mut select = connection.prepare_cached(
        "SELECT 1 FROM catalog_state WHERE may_lack_objects
         UNION ALL
         SELECT 1 FROM garbage INDEXED BY garbage_with_copies WHERE holders <> '' AND since <= ?1",
    )?;
    select.exists([row::time(cutoff)?])
}
