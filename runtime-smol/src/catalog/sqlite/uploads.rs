//! The table of multipart uploads. Triggers add their bytes to the sizes of buckets, and note those that have ended.

use lode_core::base::time::WallTime;
use lode_core::catalog::interface::{Answer, Commit, ListAnswer, UploadAnswer};
use lode_core::catalog::uploads::query_of_uploads;
use lode_core::catalog::uploads::table::{Progress, range_of_parts};
use lode_core::catalog::{
    CompletedUpload, Completion, Upload, UploadParts, UploadQuery, UploadRecord, UploadRequest, VersionRecord,
};
use lode_core::object::{Bucket, Key, ObjectPath, Version};
use lode_core::s3::call::UploadId;
use rusqlite::{Connection, OptionalExtension as _, params};

use super::row::{self, optional, value};
use super::{clearing, commit, read};

type Result<T> = std::result::Result<T, rusqlite::Error>;

const SCAN_MARKERS: &str = "SELECT key, version, size, checksum, written FROM listed INDEXED BY listed_uploads
                    WHERE bucket = ?1 AND key >= ?2 AND key < ?3 AND length(key) = 48 ORDER BY key LIMIT ?4";

pub(super) const SCAN: &str = "SELECT record FROM uploads INDEXED BY open_uploads
    WHERE ended IS NULL AND bucket = ?1 AND (key, id) > (?2, ?3) AND key < ?4 ORDER BY key, id LIMIT ?5";

/// Lists the markers of an earlier release, without looking at the parts between them.
pub(super) fn markers(connection: &Connection, after: Option<&str>, limit: usize) -> Result<Answer> {
    read::page_of(connection, &query_of_uploads(after, limit), SCAN_MARKERS).map(ListAnswer::Objects).map(Answer::List)
}

pub(super) fn answer(connection: &Connection, now: WallTime, request: &UploadRequest) -> Result<Answer> {
    match request {
        UploadRequest::Begin(record) => restore(connection, UploadRecord { begun: now, ..(**record).clone() }),
        UploadRequest::Restore(record) => restore(connection, (**record).clone()),
        UploadRequest::RestoreCompletion(completion) => {
            let Completion { record, ended, made } = &**completion;
            store(connection, record, 0)?;
            end(connection, *ended, &record.id, Some(made)).map(|_| Answer::Done)
        }
        UploadRequest::Read { id } => find(connection, id).map(Into::into),
        UploadRequest::Parts { id, path, after, limit } => {
            let snapshot = connection.unchecked_transaction()?;
            let (upload, parts) = (find(&snapshot, id)?, parts(&snapshot, id, after, *limit)?);
            let current = read::found(&snapshot, path, None)?.map(|found| found.record);
            Ok(Answer::Upload(UploadAnswer::Parts(Box::new(UploadParts { upload, parts, current }))))
        }
        UploadRequest::List(UploadQuery { bucket, after: (key, id), until, limit }) => {
            let mut select = connection.prepare_cached(SCAN)?;
            let rows =
                select.query_map(params![bucket.as_str(), key, id, until, row::limit(*limit)], |row| value(row, 0))?;
            rows.collect::<Result<_>>().map(UploadAnswer::Listed).map(Answer::Upload)
        }
        UploadRequest::End { id } => {
            Ok(if end(connection, now, id, None)? { Answer::Done } else { Answer::NoSuchUpload })
        }
    }
}

fn find(connection: &Connection, id: &UploadId) -> Result<Option<Upload>> {
    let mut select = connection
        .prepare_cached("SELECT record, bytes, ended, version, has_id, properties, size FROM uploads WHERE id = ?1")?;
    let found = select.query_row([id.as_str()], |row| {
        let completed = match optional(row, 3)? {
            Some(version) => Some(CompletedUpload {
                version,
                has_id: row.get(4)?,
                size_bytes: value(row, 6)?,
                properties: value(row, 5)?,
            }),
            None => None,
        };
        Ok(Upload { record: value(row, 0)?, bytes: value(row, 1)?, ended: optional(row, 2)?, completed })
    });
    found.optional()
}

fn parts(connection: &Connection, id: &UploadId, after: &str, limit: usize) -> Result<Vec<(Key, VersionRecord)>> {
    // With `max`, SQLite takes the other columns from the row that has the maximum.
    let mut select = connection.prepare_cached(
        "SELECT max(version), blob, written, size, checksum, content_type, metadata, properties, key FROM versions
         WHERE bucket = (SELECT id FROM buckets WHERE name = 'lode.uploads') AND key > ?1 AND key < ?2
         GROUP BY key ORDER BY key LIMIT ?3",
    )?;
    let (after, end) = range_of_parts(id, after);
    select.query_map(params![after, end, row::limit(limit)], |row| Ok((value(row, 8)?, row::record(row)?)))?.collect()
}

fn restore(connection: &Connection, record: UploadRecord) -> Result<Answer> {
    let id = record.id.clone();
    let is_possible = read::bucket(connection, &record.path.bucket)?
        .is_some_and(|row| record.is_of_bucket(row.created))
        && !clearing::is_referred_to(connection, id.as_str())?;
    let there = find(connection, &id)?;
    let restored = Upload::restored(record, there.as_ref(), is_possible, &parts(connection, &id, "", usize::MAX)?);
    if let Some(Upload { record, bytes, .. }) = &restored {
        store(connection, record, *bytes)?;
    }
    Ok(restored.or(there).into())
}

/// Adds an open upload, or sets its bytes.
fn store(connection: &Connection, record: &UploadRecord, bytes: u64) -> Result<()> {
    let mut insert = connection.prepare_cached(
        "INSERT INTO uploads (id, bucket, key, record, bytes) VALUES (?1, ?2, ?3, ?4, ?5)
         ON CONFLICT DO UPDATE SET bytes = excluded.bytes WHERE ended IS NULL",
    )?;
    let (bucket, key) = (record.path.bucket.as_str(), record.path.key.as_str());
    insert.execute(params![record.id.as_str(), bucket, key, record.to_string(), row::number(bytes)?]).map(drop)
}

/// Returns whether the upload was open.
fn end(connection: &Connection, now: WallTime, id: &UploadId, completed: Option<&CompletedUpload>) -> Result<bool> {
    let mut update = connection.prepare_cached(
        "UPDATE uploads SET ended = ?2, bytes = 0, version = ?3, has_id = ?4, properties = ?5, size = ?6
         WHERE id = ?1 AND ended IS NULL",
    )?;
    let version = completed.map(|made| row::version(made.version)).transpose()?;
    let size = completed.map(|made| row::number(made.size_bytes)).transpose()?;
    let (has_id, properties) = completed.map(|made| (made.has_id, made.properties.to_string())).unzip();
    Ok(update.execute(params![id.as_str(), row::time(now)?, version, has_id, properties, size])? > 0)
}

/// The commit was written at this time.
pub(super) fn advance(connection: &Connection, written: WallTime, commit: &Commit, progress: &Progress) -> Result<()> {
    let Progress { upload, bytes, completed } = progress;
    if completed.is_none() {
        let mut add = connection.prepare_cached(
            "UPDATE uploads SET bytes = bytes + min(?2, 9223372036854775807 - bytes) WHERE id = ?1 AND ended IS NULL",
        )?;
        return add.execute(params![upload.as_str(), row::number(*bytes)?]).map(drop);
    }
    end(connection, written, upload, completed.as_ref())?;
    let Some(kept) = commit.options.kept_parts.as_deref() else { return Ok(()) };
    let mut select = connection.prepare_cached(
        "SELECT key, version FROM versions
         WHERE bucket = (SELECT id FROM buckets WHERE name = 'lode.uploads') AND key > ?1 AND key < ?2",
    )?;
    let stored = select.query_map(range_of_parts(upload, ""), |row| Ok((value(row, 0)?, value(row, 1)?)))?;
    let stored: Vec<(Key, Version)> = stored.collect::<Result<_>>()?;
    stored.into_iter().filter(|(key, _)| !kept.contains(key)).try_for_each(|(key, version)| {
        commit::remove_version(connection, written, &ObjectPath { bucket: Bucket::uploads(), key }, version).map(drop)
    })
}

/// The bucket is being deleted.
pub(super) fn end_all(connection: &Connection, now: WallTime, bucket: &Bucket) -> Result<()> {
    let end = "UPDATE uploads SET ended = ?2, bytes = 0 WHERE bucket = ?1 AND ended IS NULL";
    connection.execute(end, params![bucket.as_str(), row::time(now)?]).map(drop)
}
