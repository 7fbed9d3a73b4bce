//! Records which servers hold copies, and who may repair them. Each function runs inside a transaction.
//!
//! A version has two columns: one for the copies that count and one for retired copies. Garbage has a single column for
//! all of its copies. [`held`] has the index by server.

use std::collections::BTreeMap;
use std::time::Duration;

use lode_core::base::address::ServerAddress;
use lode_core::base::id::Incarnation;
use lode_core::base::time::WallTime;
use lode_core::catalog::NotedCopies;
use lode_core::catalog::interface::{Answer, BlobAnswer};
use lode_core::object::BlobId;
use rusqlite::{Connection, OptionalExtension as _, params};

use super::held::{self, IdRange};
use super::row::{self, Holders, value};

type Result<T> = std::result::Result<T, rusqlite::Error>;

/// The copies of a version's blob.
#[derive(Clone, PartialEq, Eq)]
pub(super) struct Copies {
    /// Servers whose copies count.
    pub(super) holders: Holders,
    /// Servers whose copies are retired and do not count.
    pub(super) retired: Holders,
}

pub(super) fn note_holders(
    connection: &Connection,
    blob: BlobId,
    held: &[ServerAddress],
    gone: &[ServerAddress],
) -> Result<Answer> {
    if let Some(before) = of_kept(connection, blob)? {
        let mut after = before.clone();
        after.note(held, gone);
        note_kept(connection, blob, &before, &after)?;
    } else if let Some(before) = of_garbage(connection, blob)? {
        let after: Holders = before.iter().chain(held).filter(|holder| !gone.contains(holder)).cloned().collect();
        note_garbage(connection, blob, &before, &after)?;
    }
    Ok(Answer::Done)
}

pub(super) fn retire(
    connection: &Connection,
    blob: BlobId,
    by: Incarnation,
    server: &ServerAddress,
    keep: &[ServerAddress],
) -> Result<Answer> {
    let Some(before) = of_kept(connection, blob)? else { return Ok(Answer::Blob(BlobAnswer::Retired(false))) };
    if claimant(connection, blob)?.is_none_or(|(claimant, _)| claimant != by) {
        return Ok(Answer::Blob(BlobAnswer::Retired(false)));
    }
    let mut after = before.clone();
    let others_count = keep.iter().all(|other| other != server && before.holders.contains(other));
    if others_count && after.holders.remove(server) {
        after.retired.insert(server.clone());
    }
    note_kept(connection, blob, &before, &after)?;
    Ok(Answer::Blob(BlobAnswer::Retired(after.retired.contains(server))))
}

pub(super) fn note_removed(connection: &Connection, server: &ServerAddress, blobs: &[BlobId]) -> Result<Answer> {
    let mut update = connection.prepare_cached(
        "UPDATE garbage SET holders = trim(replace(concat(' ', holders, ' '), ?2, ' '))
         WHERE blob = ?1 AND instr(concat(' ', holders, ' '), ?2)",
    )?;
    let (word, mut ranges) = (format!(" {} ", server.as_str()), BTreeMap::new());
    for &blob in blobs {
        if update.execute(params![blob.to_bytes(), word])? > 0 {
            ranges.insert(IdRange::containing(blob), blob);
        }
    }
    ranges.into_values().try_for_each(|blob| held::prune(connection, server, blob))?;
    Ok(Answer::Done)
}

/// Claims the repair of a blob for a while, unless another run has the claim.
pub(super) fn claim(
    connection: &Connection,
    now: WallTime,
    blob: BlobId,
    by: Incarnation,
    ttl: Duration,
) -> Result<Answer> {
    let Some(copies) = of_kept(connection, blob)? else { return Ok(Answer::Blob(BlobAnswer::Claimed(None))) };
    if claimant(connection, blob)?.is_some_and(|(claimant, until)| claimant != by && until > now) {
        return Ok(Answer::Blob(BlobAnswer::Claimed(None)));
    }
    let mut insert =
        connection.prepare_cached("INSERT OR REPLACE INTO claims (blob, by, until) VALUES (?1, ?2, ?3)")?;
    insert.execute(params![blob.to_bytes(), by.number().cast_signed(), row::time(now + ttl)?])?;
    let [holders, retired] = [copies.holders, copies.retired].map(|servers| servers.into_iter().collect());
    Ok(Answer::Blob(BlobAnswer::Claimed(Some(NotedCopies { holders, retired }))))
}

/// Returns the last claimant that has not released the blob, and the time until which others must leave it alone.
fn claimant(connection: &Connection, blob: BlobId) -> Result<Option<(Incarnation, WallTime)>> {
    let mut select = connection.prepare_cached("SELECT by, until FROM claims WHERE blob = ?1")?;
    let held = select.query_row([blob.to_bytes()], |row| {
        Ok((Incarnation::new(row.get::<_, i64>(0)?.cast_unsigned()), value(row, 1)?))
    });
    held.optional()
}

pub(super) fn release(connection: &Connection, blob: BlobId, by: Incarnation) -> Result<Answer> {
    let mut delete = connection.prepare_cached("DELETE FROM claims WHERE blob = ?1 AND by = ?2")?;
    delete.execute(params![blob.to_bytes(), by.number().cast_signed()])?;
    Ok(Answer::Done)
}

pub(super) fn of_kept(connection: &Connection, blob: BlobId) -> Result<Option<Copies>> {
    let mut select = connection.prepare_cached("SELECT holders, retired FROM versions WHERE blob = ?1 UNION ALL SELECT holders, retired FROM kept WHERE blob = ?1")?;
    let copies = |row: &rusqlite::Row<'_>| Ok(Copies { holders: value(row, 0)?, retired: value(row, 1)? });
    select.query_row([blob.to_bytes()], copies).optional()
}

fn of_garbage(connection: &Connection, blob: BlobId) -> Result<Option<Holders>> {
    let mut select = connection.prepare_cached("SELECT holders FROM garbage WHERE blob = ?1")?;
    select.query_row([blob.to_bytes()], |row| value(row, 0)).optional()
}

/// Skips the write if nothing changed: most reports repeat what is already recorded.
fn note_kept(connection: &Connection, blob: BlobId, before: &Copies, after: &Copies) -> Result<()> {
    if before == after {
        return Ok(());
    }
    let mut update = connection.prepare_cached("UPDATE versions SET holders = ?2, retired = ?3 WHERE blob = ?1")?;
    let values = params![blob.to_bytes(), row::holders(&after.holders), row::holders(&after.retired)];
    if update.execute(values)? == 0 {
        connection.prepare_cached("UPDATE kept SET holders = ?2, retired = ?3 WHERE blob = ?1")?.execute(values)?;
    }
    let (before, after) = (before.all(), after.all());
    after.difference(&before).try_for_each(|server| held::add(connection, server, IdRange::containing(blob)))?;
    before.difference(&after).try_for_each(|server| held::prune(connection, server, blob))
}

fn note_garbage(connection: &Connection, blob: BlobId, before: &Holders, after: &Holders) -> Result<()> {
    if before == after {
        return Ok(());
    }
    let mut update = connection.prepare_cached("UPDATE garbage SET holders = ?2 WHERE blob = ?1")?;
    update.execute(params![blob.to_bytes(), row::holders(after)])?;
    before.difference(after).try_for_each(|server| held::prune(connection, server, blob))
}

impl Copies {
    /// A retired copy does not count again until it has been removed.
    fn note(&mut self, held: &[ServerAddress], gone: &[ServerAddress]) {
        let counting = held.iter().filter(|server| !self.retired.contains(*server));
        self.holders.extend(counting.cloned());
        self.holders.retain(|server| !gone.contains(server));
        self.retired.retain(|server| !gone.contains(server));
    }

    fn all(&self) -> Holders {
        self.holders.union(&self.retired).cloned().collect()
    }
}
