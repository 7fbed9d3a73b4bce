//! The identity of this catalog, whose uploads belong to it, and whether it lacks something that was committed to it:
//! see [`lode_core::catalog::stale`].

use lode_core::base::id::Incarnation;
use lode_core::base::time::WallTime;
use lode_core::catalog::BlobOutcome;
use lode_core::catalog::interface::{Answer, RecoveryAnswer, ServerAnswer};
use lode_core::catalog::records::add_former_id;
use lode_core::catalog::stale::{CatalogId, CatalogStatus, HeldVersion};
use lode_core::object::BlobId;
use rusqlite::{Connection, params};

use super::clearing::is_part_of_the_dead;
use super::{read, records, row};

type Result<T> = std::result::Result<T, rusqlite::Error>;

pub(super) fn compare(connection: &Connection, catalog: Option<CatalogId>, commits: &[BlobId]) -> Result<Answer> {
    let status = standing(connection)?;
    let commits = if catalog == Some(status.id) { commits } else { &[] };
    compared(connection, status, || {
        let unknown =
            commits.iter().map(|blob| was_committed(connection, *blob)).find(|known| !matches!(known, Ok(true)));
        Ok(unknown.transpose()?.is_some())
    })
}

pub(super) fn compare_versions(connection: &Connection, versions: &[HeldVersion]) -> Result<Answer> {
    compared(connection, standing(connection)?, || {
        let lacks = |held: &HeldVersion| -> Result<bool> {
            Ok(lacks(connection, held)? && !is_part_of_the_dead(connection, &held.path)?)
        };
        let lacking = versions.iter().map(lacks).find(|lacks| !matches!(lacks, Ok(false)));
        Ok(lacking.transpose()?.is_some())
    })
}

pub(super) fn renew(connection: &Connection, now: WallTime, id: CatalogId) -> Result<Answer> {
    let former = standing(connection)?.id;
    connection.execute("UPDATE catalog_state SET id = ?1, is_stale = 0", [id.number().cast_signed()])?;
    records::run(connection, now, add_former_id(former))
}

/// Records that the blobs of this uploader belong to this catalog, and returns all uploaders. Part of a transaction.
pub(super) fn register(connection: &Connection, uploader: Incarnation) -> Result<Answer> {
    let mut insert =
        connection.prepare_cached("INSERT INTO uploaders (uploader) VALUES (?1) ON CONFLICT DO NOTHING")?;
    insert.execute([uploader.number().cast_signed()])?;
    uploaders(connection)
}

pub(super) fn uploaders(connection: &Connection) -> Result<Answer> {
    let mut select = connection.prepare_cached("SELECT uploader FROM uploaders")?;
    let numbers = select.query_map((), |row| row.get::<_, i64>(0))?;
    let mut uploaders: Vec<Incarnation> =
        numbers.map(|number| Ok(Incarnation::new(number?.cast_unsigned()))).collect::<Result<_>>()?;
    // SQLite sorts them as signed numbers.
    uploaders.sort_unstable();
    Ok(Answer::Server(ServerAnswer::Uploaders(uploaders)))
}

/// Whether the catalog is known to lack something.
pub(super) fn is_stale(connection: &Connection) -> Result<bool> {
    standing(connection).map(|status| status.is_stale)
}

fn standing(connection: &Connection) -> Result<CatalogStatus> {
    let mut select = connection.prepare_cached("SELECT id, is_stale FROM catalog_state")?;
    let (id, is_stale): (i64, bool) = select.query_row((), |row| Ok((row.get(0)?, row.get(1)?)))?;
    Ok(CatalogStatus { id: CatalogId::new(id.cast_unsigned()), is_stale })
}

/// Marks the catalog as stale if it lacks something.
fn compared(
    connection: &Connection,
    before: CatalogStatus,
    lacks_one: impl FnOnce() -> Result<bool>,
) -> Result<Answer> {
    let is_stale = before.is_stale || lacks_one()?;
    if is_stale && !before.is_stale {
        connection.execute("UPDATE catalog_state SET is_stale = 1", ())?;
    }
    Ok(Answer::Recovery(RecoveryAnswer::Compared(CatalogStatus { is_stale, ..before })))
}

/// Whether the blob belongs or belonged to a version, as far as the catalog remembers.
fn was_committed(connection: &Connection, blob: BlobId) -> Result<bool> {
    match read::outcome(connection, blob)? {
        Some(BlobOutcome::Kept(_) | BlobOutcome::Gone(_)) => Ok(true),
        Some(BlobOutcome::Condemned | BlobOutcome::Forgotten) | None => {
            read::may_be_forgotten_version(connection, blob)
        }
    }
}

/// Whether neither the key nor the floor of its bucket has reached this version number, although the version belongs to this catalog.
fn lacks(connection: &Connection, held: &HeldVersion) -> Result<bool> {
    let mut select = connection.prepare_cached(
        "SELECT NOT EXISTS (
             SELECT 1 FROM versions
             WHERE bucket = (SELECT id FROM buckets WHERE name = ?1) AND key = ?2 AND version >= ?3
         ) AND NOT EXISTS (
             SELECT 1 FROM removed
             WHERE bucket = (SELECT id FROM buckets WHERE name = ?1) AND key = ?2 AND version >= ?3
         ) AND NOT EXISTS (
             SELECT 1 FROM bucket_creations WHERE bucket = (SELECT id FROM buckets WHERE name = ?1) AND floor >= ?3
         ) AND NOT EXISTS (
             SELECT 1 FROM kept WHERE blob = ?7
         ) AND (
             EXISTS (SELECT 1 FROM uploaders WHERE uploader = ?4)
             OR EXISTS (SELECT 1 FROM versions WHERE blob BETWEEN ?5 AND ?6)
             OR EXISTS (SELECT 1 FROM kept WHERE blob BETWEEN ?5 AND ?6)
         )",
    )?;
    let uploader = held.blob.uploader().number();
    let blob_of = |number: u64| BlobId::from_bytes((u128::from(uploader) << 64 | u128::from(number)).to_be_bytes());
    let (first, last) = (blob_of(0).to_bytes(), blob_of(u64::MAX).to_bytes());
    let (bucket, key, version) = (held.path.bucket.as_str(), held.path.key.as_str(), row::version(held.version)?);
    select.query_row(params![bucket, key, version, uploader.cast_signed(), first, last, held.blob.to_bytes()], |row| {
        row.get(0)
    })
}
