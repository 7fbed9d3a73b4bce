//! What is removed later, a little at a time: parts of dead uploads (see [`lode_core::catalog::pieces`]), and old
//! versions that a bucket no longer keeps. Each function runs inside a transaction.

use std::time::Duration;

use lode_core::catalog::uploads::single::{MayBeDead, first_recent_note, is_single, note_of};
use lode_core::catalog::uploads::table::range_of_parts;
use lode_core::catalog::uploads::waiting::WaitingUpload;
use lode_core::catalog::uploads::{NeededUpload, OfUpload, upload_path};
use lode_core::catalog::{Bucket, CatalogAnswer, Key, ObjectPath, State, Version, VersionRecord, lock};
use lode_core::s3::call::UploadId;
use lode_core::time::WallTime;
use rusqlite::{Connection, OptionalExtension as _, params};

use super::read::{self, BucketRow};
use super::row::{self, value};
use super::{commit, identity, uploads};

type Result<T> = std::result::Result<T, rusqlite::Error>;

/// How many keys one request looks at while it searches for old versions. Other writers wait for that long.
const KEYS_AT_A_TIME: usize = 1000;

/// Records the uploads that this version refers to.
pub(super) fn added(connection: &Connection, record: &VersionRecord) -> Result<()> {
    let State::Object(stored) = &record.state else { return Ok(()) };
    let Some(pieces) = stored.metadata.properties().pieces() else { return Ok(()) };
    let mut insert = connection.prepare_cached("INSERT INTO piece_references (upload, blob) VALUES (?1, ?2)")?;
    pieces
        .uploads()
        .iter()
        .try_for_each(|upload| insert.execute(params![upload.as_str(), record.blob.to_bytes()]).map(drop))
}

/// Records that a version was restored whose upload may have ended before.
pub(super) fn restored(connection: &Connection, path: &ObjectPath) -> Result<()> {
    let Some(OfUpload::Itself(upload) | OfUpload::Part(upload)) = OfUpload::at(path) else { return Ok(()) };
    let mut insert = connection.prepare_cached("INSERT OR IGNORE INTO uploads_to_clear (upload) VALUES (?1)")?;
    insert.execute([upload.as_str()]).map(drop)
}

/// Says whether the catalog may lack objects that need parts of uploads.
pub(super) fn hold_pieces(connection: &Connection, hold: bool) -> Result<CatalogAnswer> {
    connection.execute("UPDATE catalog_state SET may_lack_objects = ?1", [hold])?;
    Ok(CatalogAnswer::Done)
}

/// Notes single uploads that a write has begun, and removes the notes of those that it has finished.
pub(super) fn note_unfinished(connection: &Connection, needed: &[NeededUpload]) -> Result<()> {
    for needed in needed {
        let statement = match needed.is_unfinished_then() {
            Some(true) => "INSERT OR IGNORE INTO uploads_to_clear (upload) VALUES (?1)",
            Some(false) => "DELETE FROM uploads_to_clear WHERE upload = ?1",
            None => continue,
        };
        connection.prepare_cached(statement)?.execute([note_of(needed.upload())])?;
    }
    Ok(())
}

/// Whether all of these uploads are in the necessary state.
pub(super) fn are_met(connection: &Connection, needed: &[NeededUpload]) -> Result<bool> {
    for needed in needed {
        let upload = needed.upload().as_str();
        if !needed.is_met(is_there(connection, upload)?, is_referred_to(connection, upload)?) {
            return Ok(false);
        }
    }
    Ok(true)
}

/// See [`NeededUpload::is_met`].
fn is_there(connection: &Connection, upload: &str) -> Result<bool> {
    let mut select = connection.prepare_cached(
        "SELECT 1 WHERE coalesce(
             (SELECT ended IS NULL FROM uploads WHERE id = ?1),
             (SELECT 1 FROM listed WHERE bucket = (SELECT id FROM buckets WHERE name = 'lode.uploads') AND key = ?1)
         )
         UNION ALL
         SELECT 1 FROM uploads_to_clear WHERE upload = 'g' || ?1",
    )?;
    select.exists([upload])
}

pub(super) fn is_referred_to(connection: &Connection, upload: &str) -> Result<bool> {
    connection.prepare_cached("SELECT 1 FROM piece_references WHERE upload = ?1")?.exists([upload])
}

/// Whether this is a part of an upload that the catalog knows to be dead. Its key may have been forgotten.
pub(super) fn is_part_of_the_dead(connection: &Connection, path: &ObjectPath) -> Result<bool> {
    let Some(OfUpload::Part(upload)) = OfUpload::at(path) else { return Ok(false) };
    let mut was_there = connection.prepare_cached(
        "SELECT 1 FROM versions WHERE bucket = (SELECT id FROM buckets WHERE name = 'lode.uploads') AND key = ?1
         UNION ALL
         SELECT 1 FROM removed WHERE bucket = (SELECT id FROM buckets WHERE name = 'lode.uploads') AND key = ?1",
    )?;
    let upload = upload.as_str();
    Ok(was_there.exists([upload])? && !is_there(connection, upload)? && !is_referred_to(connection, upload)?)
}

/// Removes about `limit` versions that are to go. The parts of uploads that are found dead stay for `parts_after`.
pub(super) fn clear(
    connection: &Connection,
    now: WallTime,
    limit: usize,
    parts_after: Duration,
) -> Result<CatalogAnswer> {
    if identity::is_stale(connection)? {
        return Ok(CatalogAnswer::Cleared(false));
    }
    look_behind_locks(connection, now)?;
    let mut left = limit - uploads::forget(connection, now, limit)?;
    while let Some(next) = next_waiting(connection, now, parts_after)? {
        if left == 0 {
            return Ok(CatalogAnswer::Cleared(true));
        }
        let id = next.upload.as_str();
        let lives = is_there(connection, id)? || is_referred_to(connection, id)?;
        if lives || clear_parts(connection, now, &next.upload, &mut left)? {
            is_done(connection, &next.text())?;
        }
    }
    while let Some(next) = next_upload(connection, now)? {
        if left == 0 {
            return Ok(CatalogAnswer::Cleared(true));
        }
        let id = next.upload.as_str();
        let lives = next.lives(is_there(connection, id)?, is_referred_to(connection, id)?);
        let waiting = WaitingUpload::of(&next, lives, now, parts_after);
        if let Some(waiting) = &waiting {
            let mut insert =
                connection.prepare_cached("INSERT OR IGNORE INTO uploads_to_clear (upload) VALUES (?1)")?;
            insert.execute([waiting.text()])?;
        }
        if lives || waiting.is_some() || clear_parts(connection, now, &next.upload, &mut left)? {
            is_done(connection, &next.text())?;
        }
    }
    let mut keys = KEYS_AT_A_TIME;
    while let Some((name, after)) = next_bucket(connection)? {
        if left == 0 || keys == 0 {
            return Ok(CatalogAnswer::Cleared(true));
        }
        clear_old_versions(connection, now, &name, after, &mut left, &mut keys)?;
    }
    Ok(CatalogAnswer::Cleared(left == 0))
}

/// Adds the buckets with locks once a day. Old versions that were locked before may now go.
fn look_behind_locks(connection: &Connection, now: WallTime) -> Result<()> {
    let mut note =
        connection.prepare_cached("UPDATE catalog_state SET day_of_locks = ?1 WHERE day_of_locks IS NOT ?1")?;
    if note.execute([row::number(lock::day(now))?])? == 0 {
        return Ok(());
    }
    let mut add = connection.prepare_cached(
        "INSERT OR IGNORE INTO buckets_to_clear (bucket, after)
         SELECT b.id, '' FROM buckets b JOIN bucket_settings s ON s.bucket = b.id AND s.name = 'object-lock'
         WHERE b.old_versions IS NOT NULL",
    )?;
    add.execute(()).map(drop)
}

/// An upload need not be looked at again.
fn is_done(connection: &Connection, text: &str) -> Result<()> {
    connection.prepare_cached("DELETE FROM uploads_to_clear WHERE upload = ?1")?.execute([text]).map(drop)
}

/// The next dead upload whose parts need not wait any longer, unless no parts may be removed.
fn next_waiting(connection: &Connection, now: WallTime, parts_after: Duration) -> Result<Option<WaitingUpload>> {
    let mut select = connection.prepare_cached(
        "SELECT upload FROM uploads_to_clear WHERE upload >= ?1 AND upload < ?2
             AND NOT (SELECT may_lack_objects FROM catalog_state)
         ORDER BY upload LIMIT 1",
    )?;
    let end = WaitingUpload::end_of_due(now, parts_after);
    let text: Option<String> = select.query_row([WaitingUpload::FIRST, end.as_str()], |row| row.get(0)).optional()?;
    Ok(text.and_then(|text| WaitingUpload::read(&text)))
}

/// The next upload that may be dead, unless no parts may be removed.
fn next_upload(connection: &Connection, now: WallTime) -> Result<Option<MayBeDead>> {
    let mut select = connection.prepare_cached(
        "SELECT upload FROM uploads_to_clear WHERE upload < ?1 AND NOT (SELECT may_lack_objects FROM catalog_state)
         ORDER BY upload LIMIT 1",
    )?;
    let text: Option<String> = select.query_row([first_recent_note(now)], |row| row.get(0)).optional()?;
    Ok(text.and_then(|text| MayBeDead::read(&text)))
}

/// Removes parts of a dead upload. Returns whether all are gone.
fn clear_parts(connection: &Connection, now: WallTime, upload: &UploadId, left: &mut usize) -> Result<bool> {
    let Some(UploadRow { bucket, path }) = bucket_of_uploads(connection, upload)? else { return Ok(true) };
    let (first, end) = range_of_parts(upload, "");
    let mut select = connection.prepare_cached(
        "SELECT key, version FROM versions WHERE bucket = ?1 AND key >= ?2 AND key < ?3 ORDER BY key, version LIMIT ?4",
    )?;
    let rows = select.query_map(params![bucket.id, first, end, row::limit(*left)], |row| {
        Ok((value::<Key>(row, 0)?, value::<Version>(row, 1)?))
    })?;
    let versions: Vec<_> = rows.collect::<Result<_>>()?;
    let is_all = versions.len() < *left;
    *left -= versions.len();
    for (key, version) in versions {
        commit::remove_version(connection, now, &ObjectPath { key, ..path.clone() }, version)?;
    }
    if is_all && !is_single(upload) {
        // The numbers of their versions need not be remembered: nothing is written to a dead upload. A single one leaves
        // no other trace.
        let mut forget =
            connection.prepare_cached("DELETE FROM removed WHERE bucket = ?1 AND key >= ?2 AND key < ?3")?;
        forget.execute(params![bucket.id, first, end])?;
        let mut trace =
            connection.prepare_cached("INSERT OR IGNORE INTO removed (bucket, key, version) VALUES (?1, ?2, 1)")?;
        trace.execute(params![bucket.id, upload.as_str()])?;
    }
    Ok(is_all)
}

/// Where an upload is.
struct UploadRow {
    bucket: BucketRow,
    path: ObjectPath,
}

fn bucket_of_uploads(connection: &Connection, upload: &UploadId) -> Result<Option<UploadRow>> {
    let Some(path) = upload_path(upload) else { return Ok(None) };
    Ok(read::bucket(connection, &path.bucket)?.map(|bucket| UploadRow { bucket, path }))
}

/// The next bucket to go through, and after which key.
fn next_bucket(connection: &Connection) -> Result<Option<(Bucket, String)>> {
    let mut select = connection
        .prepare_cached("SELECT name, after FROM buckets_to_clear JOIN buckets ON id = bucket ORDER BY name LIMIT 1")?;
    select.query_row((), |row| Ok((value(row, 0)?, row.get(1)?))).optional()
}

/// Goes through some keys of a bucket and removes the versions that it no longer keeps.
fn clear_old_versions(
    connection: &Connection,
    now: WallTime,
    name: &Bucket,
    mut after: String,
    left: &mut usize,
    keys: &mut usize,
) -> Result<()> {
    let Some(bucket) = read::bucket(connection, name)? else { return Ok(()) };
    let mut next =
        connection.prepare_cached("SELECT key FROM versions WHERE bucket = ?1 AND key > ?2 ORDER BY key LIMIT 1")?;
    while *keys > 0 {
        let Some(key) = next.query_row(params![bucket.id, after], |row| value::<Key>(row, 0)).optional()? else {
            let mut done = connection.prepare_cached("DELETE FROM buckets_to_clear WHERE bucket = ?1")?;
            return done.execute([bucket.id]).map(drop);
        };
        *keys -= 1;
        let path = ObjectPath { bucket: name.clone(), key };
        let surplus = commit::surplus(connection, now, bucket, &path, *left)?;
        *left -= surplus.len();
        for version in surplus {
            commit::becomes_garbage(connection, now, bucket, &path, version)?;
        }
        if *left == 0 {
            // This key may have more.
            break;
        }
        after = path.key.as_str().to_owned();
    }
    let mut note = connection.prepare_cached("UPDATE buckets_to_clear SET after = ?2 WHERE bucket = ?1")?;
    note.execute(params![bucket.id, after]).map(drop)
}
