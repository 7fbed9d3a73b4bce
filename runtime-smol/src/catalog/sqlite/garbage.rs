//! Records which blobs are garbage, and since when. Each function runs inside a transaction.

use std::collections::BTreeMap;
use std::slice;
use std::time::Duration;

use lode_core::base::address::ServerAddress;
use lode_core::base::time::WallTime;
use lode_core::catalog::interface::{Answer, BlobAnswer, GarbageAnswer};
use lode_core::catalog::{BlobOutcome, CONDEMNED_FACTOR, Garbage};
use lode_core::object::{BlobId, Version};
use rusqlite::{Connection, params};

use super::row::{self, Holders};
use super::{copies, read};

type Result<T> = std::result::Result<T, rusqlite::Error>;

pub(super) fn settle(
    connection: &Connection,
    now: WallTime,
    blobs: &[BlobId],
    held_on: Option<&ServerAddress>,
) -> Result<Answer> {
    let settled = blobs.iter().map(|blob| Ok((*blob, settle_one(connection, now, *blob, held_on)?)));
    settled.collect::<Result<_>>().map(BlobAnswer::Settled).map(Answer::Blob)
}

fn settle_one(
    connection: &Connection,
    now: WallTime,
    blob: BlobId,
    held_on: Option<&ServerAddress>,
) -> Result<BlobOutcome> {
    let known = read::outcome(connection, blob)?;
    if known.is_none() {
        insert(connection, now, blob, None, &held_on.into_iter().cloned().collect())?;
    } else if let Some(server) = held_on {
        copies::note_holders(connection, blob, slice::from_ref(server), &[])?;
    }
    match known {
        Some(outcome @ (BlobOutcome::Kept(_) | BlobOutcome::Gone(_))) => Ok(outcome),
        Some(BlobOutcome::Condemned | BlobOutcome::Forgotten) | None => {
            let was_perhaps_kept = read::may_be_forgotten_version(connection, blob)?;
            Ok(if was_perhaps_kept { BlobOutcome::Forgotten } else { BlobOutcome::Condemned })
        }
    }
}

/// Marks the blob as garbage from now on. `was` is the version that it belonged to, if any.
pub(super) fn insert(
    connection: &Connection,
    now: WallTime,
    blob: BlobId,
    was: Option<Version>,
    holders: &Holders,
) -> Result<()> {
    let mut insert =
        connection.prepare_cached("INSERT INTO garbage (blob, was, since, holders) VALUES (?1, ?2, ?3, ?4)")?;
    let was = was.map(row::version).transpose()?;
    insert.execute(params![blob.to_bytes(), was, row::time(now)?, row::holders(holders)]).map(drop)
}

pub(super) fn forget(connection: &Connection, now: WallTime, garbage_age: Duration, limit: usize) -> Result<Answer> {
    let before = |age: Duration| now.as_millis().checked_sub(u64::try_from(age.as_millis()).unwrap_or(u64::MAX));
    let Some(until) = before(garbage_age) else { return Ok(Answer::Garbage(GarbageAnswer::Forgotten(0))) };
    let condemned_until = before(garbage_age.saturating_mul(CONDEMNED_FACTOR)).map_or(Ok(-1), row::number)?;
    let mut delete = connection.prepare_cached(
        "DELETE FROM garbage WHERE blob IN (
             SELECT blob FROM garbage INDEXED BY garbage_without_copies
             WHERE holders = '' AND since <= ?1 AND (was IS NOT NULL OR since <= ?3) ORDER BY since, blob LIMIT ?2)
         RETURNING blob, was IS NULL",
    )?;
    let rows = delete.query_map(params![row::number(until)?, row::limit(limit), condemned_until], |row| {
        Ok((row::value::<BlobId>(row, 0)?, row.get::<_, bool>(1)?))
    })?;
    let forgotten: Vec<_> = rows.collect::<Result<_>>()?;
    let mut latest = BTreeMap::new();
    for &(blob, was_condemned) in &forgotten {
        let last = latest.entry((blob.uploader(), was_condemned)).or_insert(blob);
        *last = blob.max(*last);
    }
    for ((_, was_condemned), blob) in latest {
        note_last(connection, if was_condemned { "forgotten" } else { "forgotten_versions" }, blob)?;
    }
    Ok(Answer::Garbage(GarbageAnswer::Forgotten(forgotten.len())))
}

/// Records the blob in this table, unless a later blob of the same uploader is recorded there.
pub(super) fn note_last(connection: &Connection, table: &str, blob: BlobId) -> Result<()> {
    let mut insert = connection.prepare_cached(&format!(
        "INSERT INTO {table} (uploader, last) VALUES (substr(?1, 1, 8), ?1)
         ON CONFLICT DO UPDATE SET last = max(last, excluded.last)"
    ))?;
    insert.execute([blob.to_bytes()]).map(drop)
}

/// A page of the garbage that still has recorded copies.
pub(super) fn page(connection: &Connection, after: Option<BlobId>, limit: usize) -> Result<Answer> {
    let mut select = connection.prepare_cached(
        "SELECT blob, holders FROM garbage INDEXED BY garbage_with_copies
         WHERE holders <> '' AND blob > ?1 ORDER BY blob LIMIT ?2",
    )?;
    let rows = select.query_map(params![row::behind(after), row::limit(limit)], |row| {
        let holders: Holders = row::value(row, 1)?;
        Ok(Garbage { blob: row::value(row, 0)?, holders: holders.into_iter().collect() })
    })?;
    rows.collect::<Result<_>>().map(GarbageAnswer::Listed).map(Answer::Garbage)
}
