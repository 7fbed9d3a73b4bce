//! What is removed later, a little at a time: parts of dead uploads (see [`lode_core::catalog::extents`]), and old
//! versions that a bucket no longer keeps. Each function runs inside a transaction.

use std::time::Duration;

use lode_core::base::time::WallTime;
use lode_core::catalog::clearing::{Budget, Queue, Status, Step, Tables, remove_due_at_once};
use lode_core::catalog::history::removal_by_limit;
use lode_core::catalog::interface::Answer;
use lode_core::catalog::uploads::single::is_single;
use lode_core::catalog::uploads::table::range_of_parts;
use lode_core::catalog::uploads::{NeededUpload, OfUpload};
use lode_core::catalog::{State, VersionRecord};
use lode_core::object::{BlobId, Bucket, Key, ObjectPath, Version};
use lode_core::s3::call::UploadId;
use rusqlite::{Connection, OptionalExtension as _, Params, params};

use super::at::At;
use super::row::{self, value};
use super::{change_log, commit, identity, read};

type Result<T> = std::result::Result<T, rusqlite::Error>;

/// Records the uploads that this version refers to.
pub(super) fn added(connection: &Connection, record: &VersionRecord) -> Result<()> {
    let State::Object(stored) = &record.state else { return Ok(()) };
    let Some(extents) = stored.metadata.properties().pieces() else { return Ok(()) };
    let mut insert = connection.prepare_cached("INSERT INTO piece_references (upload, blob) VALUES (?1, ?2)")?;
    extents
        .uploads()
        .iter()
        .try_for_each(|upload| insert.execute(params![upload.as_str(), record.blob.to_bytes()]).map(drop))
}

/// Records that a version was restored whose upload may have ended before.
pub(super) fn restored(connection: &Connection, path: &ObjectPath) -> Result<()> {
    let Some(OfUpload::Itself(upload) | OfUpload::Part(upload)) = OfUpload::at(path) else { return Ok(()) };
    suspect(connection, &upload)
}

/// Forgets the uploads that a removed version has referred to. They may be dead now.
pub(super) fn release(connection: &Connection, blob: BlobId) -> Result<()> {
    for statement in [
        "INSERT OR IGNORE INTO uploads_to_clear (upload) SELECT upload FROM piece_references WHERE blob = ?1",
        "DELETE FROM piece_references WHERE blob = ?1",
    ] {
        connection.prepare_cached(statement)?.execute([blob.to_bytes()])?;
    }
    Ok(())
}

/// Records that this upload may be dead.
pub(super) fn suspect(connection: &Connection, upload: &UploadId) -> Result<()> {
    let mut insert = connection.prepare_cached("INSERT OR IGNORE INTO uploads_to_clear (upload) VALUES (?1)")?;
    insert.execute([upload.as_str()]).map(drop)
}

/// Says whether the catalog may lack objects that need parts of uploads.
pub(super) fn set_may_lack_objects(connection: &Connection, hold: bool) -> Result<Answer> {
    connection.execute("UPDATE catalog_state SET may_lack_objects = ?1", [hold])?;
    Ok(Answer::Done)
}

/// Notes single uploads that a write has begun, and removes the notes of those that it has finished.
pub(super) fn note_unfinished(connection: &Connection, needed: &[NeededUpload]) -> Result<()> {
    for needed in needed {
        let statement = match needed.is_unfinished_then() {
            Some(true) => "INSERT OR IGNORE INTO unfinished_uploads (upload) VALUES (?1)",
            Some(false) => "DELETE FROM unfinished_uploads WHERE upload = ?1",
            None => continue,
        };
        connection.prepare_cached(statement)?.execute([needed.upload().as_str()])?;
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
         SELECT 1 FROM unfinished_uploads WHERE upload = ?1",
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

/// Whether keys of this bucket may still have more versions than it keeps.
pub(super) fn is_queued(connection: &Connection, bucket: &Bucket) -> Result<bool> {
    let select = "SELECT 1 FROM buckets_to_clear WHERE bucket = (SELECT id FROM buckets WHERE name = ?1)";
    connection.prepare_cached(select)?.exists([bucket.as_str()])
}

/// Removes about `limit` versions that are to go. The parts of uploads that are found dead stay for `parts_after`.
pub(super) fn clear(connection: &Connection, now: WallTime, limit: usize, parts_after: Duration) -> Result<Answer> {
    remove_due_at_once(&mut At { connection, now }, now, limit, parts_after)
}

impl At<'_> {
    fn text(&self, select: &str, values: impl Params) -> Result<Option<String>> {
        self.one(select, values, |row| row.get(0))
    }
}

impl Tables for At<'_> {
    type Error = rusqlite::Error;

    async fn begin(&mut self) -> Result<bool> {
        identity::is_stale(self.connection)
    }

    async fn forget_uploads(&mut self, before: WallTime, limit: usize) -> Result<usize> {
        let delete = "DELETE FROM uploads WHERE id IN (SELECT id FROM uploads WHERE ended < ?1 LIMIT ?2)";
        self.execute(delete, [row::time(before)?, row::limit(limit)])
    }

    async fn queue_buckets_with_locks(&mut self, day: u64) -> Result<()> {
        let note = "UPDATE catalog_state SET day_of_locks = ?1 WHERE day_of_locks IS NOT ?1";
        let add = "INSERT OR IGNORE INTO buckets_to_clear (bucket, after)
            SELECT b.id, '' FROM buckets b JOIN bucket_settings s ON s.bucket = b.id AND s.name = 'object-lock'
            WHERE b.old_versions IS NOT NULL";
        if self.execute(note, [row::number(day)?])? > 0 {
            self.execute(add, ())?;
        }
        Ok(())
    }

    async fn first(&mut self, queue: &Queue) -> Result<Option<UploadId>> {
        if self.connection.prepare_cached("SELECT 1 FROM catalog_state WHERE may_lack_objects")?.exists(())? {
            return Ok(None);
        }
        let first = match queue {
            Queue::Dead { until } => {
                let select = "SELECT upload FROM dead_uploads WHERE until <= ?1 ORDER BY until, upload LIMIT 1";
                self.text(select, [until.map_or(Ok(i64::MAX), row::time)?])
            }
            Queue::Suspect => self.text("SELECT upload FROM uploads_to_clear ORDER BY upload LIMIT 1", ()),
            Queue::Unfinished { before } => {
                self.text("SELECT upload FROM unfinished_uploads WHERE upload < ?1 ORDER BY upload LIMIT 1", [before])
            }
        };
        Ok(first?.and_then(|id| UploadId::new(&id)))
    }

    async fn hold(&mut self, upload: &UploadId) -> Result<Option<Status>> {
        let (connection, id) = (self.connection, upload.as_str());
        Ok(Some(Status { is_there: is_there(connection, id)?, is_referred_to: is_referred_to(connection, id)? }))
    }

    async fn remove_parts(&mut self, upload: &UploadId, limit: usize) -> Result<usize> {
        let Some(bucket) = read::bucket(self.connection, &Bucket::uploads())? else { return Ok(0) };
        let (first, end) = range_of_parts(upload, "");
        let mut select = self.connection.prepare_cached(
            "SELECT key, version FROM versions WHERE bucket = ?1 AND key >= ?2 AND key < ?3 ORDER BY key, version LIMIT ?4",
        )?;
        let rows = select.query_map(params![bucket.id, first, end, row::limit(limit)], |row| {
            Ok((ObjectPath { bucket: Bucket::uploads(), key: value(row, 0)? }, value::<Version>(row, 1)?))
        })?;
        let versions: Vec<_> = rows.collect::<Result<_>>()?;
        for (path, version) in &versions {
            commit::remove_version(self.connection, self.now, path, *version)?;
        }
        if versions.len() < limit && !is_single(upload) {
            // The numbers of their versions need not be remembered: nothing is written to a dead upload. A single one leaves
            // no other trace.
            let forget = "DELETE FROM removed WHERE bucket = ?1 AND key >= ?2 AND key < ?3";
            self.execute(forget, params![bucket.id, first, end])?;
            let trace = "INSERT OR IGNORE INTO removed (bucket, key, version) VALUES (?1, ?2, 1)";
            self.execute(trace, params![bucket.id, upload.as_str()])?;
        }
        Ok(versions.len())
    }

    async fn let_wait(&mut self, upload: &UploadId, until: WallTime) -> Result<()> {
        let insert = "INSERT OR REPLACE INTO dead_uploads (upload, until) VALUES (?1, ?2)";
        self.execute(insert, params![upload.as_str(), row::time(until).unwrap_or(i64::MAX)]).map(drop)
    }

    async fn dequeue(&mut self, queue: &Queue, upload: &UploadId) -> Result<()> {
        let delete = match queue {
            Queue::Dead { .. } => "DELETE FROM dead_uploads WHERE upload = ?1",
            Queue::Suspect => "DELETE FROM uploads_to_clear WHERE upload = ?1",
            Queue::Unfinished { .. } => "DELETE FROM unfinished_uploads WHERE upload = ?1",
        };
        self.execute(delete, [upload.as_str()]).map(drop)
    }

    async fn remove_old_versions(&mut self, budget: &mut Budget) -> Result<Step> {
        let Self { connection, now } = *self;
        let mut first = connection.prepare_cached(
            "SELECT name, after FROM buckets_to_clear JOIN buckets ON id = bucket ORDER BY name LIMIT 1",
        )?;
        let first = first.query_row((), |row| Ok((value::<Bucket>(row, 0)?, row.get::<_, String>(1)?))).optional()?;
        let Some((name, mut after)) = first else { return Ok(Step::Nothing) };
        let bucket = read::bucket(connection, &name)?.ok_or(rusqlite::Error::QueryReturnedNoRows)?;
        let mut next = connection
            .prepare_cached("SELECT key FROM versions WHERE bucket = ?1 AND key > ?2 ORDER BY key LIMIT 1")?;
        while budget.keys > 0 {
            let Some(key) = next.query_row(params![bucket.id, after], |row| value::<Key>(row, 0)).optional()? else {
                return self.execute("DELETE FROM buckets_to_clear WHERE bucket = ?1", [bucket.id]).map(|_| Step::Done);
            };
            budget.keys -= 1;
            let path = ObjectPath { bucket: name.clone(), key };
            let surplus = commit::surplus(connection, now, bucket, &path, budget.versions)?;
            budget.versions -= surplus.len();
            for version in surplus {
                change_log::carry_out(connection, now, &removal_by_limit(&path, version))?;
            }
            if budget.versions == 0 {
                // This key may have more.
                break;
            }
            after = path.key.as_str().to_owned();
        }
        let note = "UPDATE buckets_to_clear SET after = ?2 WHERE bucket = ?1";
        self.execute(note, params![bucket.id, after]).map(|_| Step::Done)
    }
}
