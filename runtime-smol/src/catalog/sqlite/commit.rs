//! Commits and removes versions. Each function runs inside a transaction.
//!
//! Every PUT and DELETE comes through here, so each statement counts. `RETURNING`, `OR REPLACE`, triggers and sorting make
//! SQLite set up a temporary table or journal, which costs more than a second statement.

use std::collections::BTreeSet;

use lode_core::base::address::ServerAddress;
use lode_core::base::time::WallTime;
use lode_core::catalog::VersionRules;
use lode_core::catalog::changes::Subject;
use lode_core::catalog::history::{Readers, Watch, at_once};
use lode_core::catalog::interface::{Answer, Commit, Request, VersionAnswer, VersionRequest};
use lode_core::catalog::uploads::table::Progress;
use lode_core::catalog::uploads::{NeededUpload, OfUpload, retention_of};
use lode_core::catalog::write::{self, Before, NotWritten};
use lode_core::catalog::{BlobOutcome, Garbage, State, VersionRecord, Written, lock, origins};
use lode_core::object::origin::OriginId;
use lode_core::object::{BlobId, Bucket, ObjectPath, Properties, Retention, Version};
use lode_core::s3::kept::STORAGE_CLASS;
use rusqlite::{Connection, OptionalExtension as _, params};

use super::at::At;
use super::held::{self, IdRange};
use super::read::{self, BucketRow};
use super::row::{self, Holders, value};
use super::{change_log, clearing, garbage, locks, sizes, uploads, versioning};

type Result<T> = std::result::Result<T, rusqlite::Error>;

/// Commits to one bucket that follow each other in a transaction. They read its row once, which no commit changes, and write
/// once what they add up to. [`finish`](Self::finish) must come before any other request.
pub(super) struct Commits<'a> {
    connection: &'a Connection,
    bucket: Option<BucketRow>,
    readers: Option<Readers>,
    totals: Totals<'a>,
}

/// What new versions add to the size of their bucket, and to the index by server.
#[derive(Default)]
struct Totals<'a> {
    objects: i64,
    bytes: i128,
    held: BTreeSet<(IdRange, &'a ServerAddress)>,
}

impl<'a> Commits<'a> {
    pub(super) fn begin(connection: &'a Connection, now: WallTime, bucket: &Bucket) -> Result<Self> {
        let readers = At { connection, now }.readers(bucket)?;
        Ok(Self { connection, bucket: read::bucket(connection, bucket)?, readers, totals: Totals::default() })
    }

    pub(super) fn finish(self) -> Result<()> {
        self.bucket.map_or(Ok(()), |bucket| self.totals.write(self.connection, bucket))
    }

    /// Carries out a request that [is a commit](as_commit).
    pub(super) fn add(&mut self, now: WallTime, request: &'a Request) -> Result<Answer> {
        let Some(commit) = as_commit(request) else { unreachable!("the request is a commit") };
        let marks = matches!(request, Request::Version(VersionRequest::CommitMarker(_)));
        let mut at = At { connection: self.connection, now };
        let of_bucket = self.readers.take();
        let of_import = if of_bucket.is_none() { at_once(Readers::of_import(&mut at, commit))? } else { None };
        let Some(readers) = of_bucket.as_ref().or(of_import.as_ref()) else {
            return self.write((now, now), commit, marks);
        };
        let watch = at_once(Watch::begin(&mut at, now, readers, request, None))?;
        let answer = self.write((now, watch.time()), commit, marks)?;
        let answer = at_once(watch.end(&mut at, answer));
        self.readers = of_bucket;
        answer
    }

    /// With `marks`, a tombstone is written even if there is no object, provided that the bucket keeps versions.
    fn write(&mut self, (now, earliest): (WallTime, WallTime), commit: &'a Commit, marks: bool) -> Result<Answer> {
        let connection = self.connection;
        let Some(bucket) = self.bucket.filter(|found| write::is_for_bucket(commit, found.created)) else {
            let blob = read::outcome_of_upload(connection, commit.blob)?;
            let nothing = Before { bucket: None, last: None, current: None, blob };
            return Ok(write::decide_version(VersionRules::default(), commit, false, nothing)
                .err()
                .unwrap_or(NotWritten::NoSuchBucket)
                .into());
        };
        let (current, blob, last_removed) = history(connection, bucket, commit)?;
        let last_current = current.as_ref().map(|record| record.version);
        let before = Before {
            bucket: Some(bucket.retention),
            last: last_removed.max(last_current).max(bucket.floor),
            current: current.as_ref(),
            blob,
        };
        let origin = commit.origin();
        let rules = bucket.rules().for_origin(origin.as_ref());
        let version = match write::decide_version(rules, commit, marks, before) {
            Ok(version) => version,
            Err(why) => return Ok(why.into()),
        };
        if let Some(origin) = &origin
            && at_once(origins::is_taken(&mut At { connection, now }, now, &commit.path, origin, rules))?
        {
            return Ok(Answer::PreconditionFailed);
        }
        let needed = NeededUpload::for_write(&commit.path, &commit.state);
        if !clearing::are_met(connection, &needed)? {
            return Ok(Answer::NoSuchUpload);
        }
        clearing::note_unfinished(connection, &needed)?;
        let state = lock::with_default(commit.state.marked(rules.mark()), bucket.lock).into_owned();
        let not_before =
            write::not_before(now, &state, current.map(|current| current.written), (bucket.created, rules));
        let written = not_before.map_or(earliest, |not_before| earliest.max(not_before));
        if state != commit.state || commit.logs_marker(rules) {
            change_log::mark(connection, now, &Subject::Version { path: commit.path.clone(), version })?;
        }
        let record = VersionRecord { version, blob: commit.blob, state, written };
        insert_row(connection, bucket, &commit.path, &record, &commit.holders)?;
        if let Some(properties) = commit.marker_properties(rules) {
            versioning::set_properties(connection, commit.blob, &properties)?;
        }
        self.totals.add(&record, &commit.holders);
        list(connection, bucket, &commit.path, Some(&record))?;
        let mut garbage = versioning::replace_null(connection, now, (bucket, rules), &commit.path, version)?;
        if last_current.is_some() {
            garbage.extend(fall_to(connection, now, bucket, &commit.path)?);
        }
        if let Some(progress) = Progress::for_commit(commit, version, rules) {
            uploads::advance(connection, written, commit, &progress)?;
        }
        Ok(Answer::Version(VersionAnswer::Written(Written { version, written: Some(written), garbage })))
    }
}

impl<'a> Totals<'a> {
    fn add(&mut self, record: &VersionRecord, holders: &'a [ServerAddress]) {
        if let State::Object(stored) = &record.state {
            self.objects += 1;
            self.bytes += i128::from(stored.size_bytes);
        }
        self.held.extend(holders.iter().map(|server| (IdRange::containing(record.blob), server)));
    }

    fn write(self, connection: &Connection, bucket: BucketRow) -> Result<()> {
        if self.objects > 0 {
            sizes::add(connection, bucket, self.objects, self.bytes)?;
        }
        self.held.into_iter().try_for_each(|(range, server)| held::add(connection, server, range))
    }
}

pub(super) const fn as_commit(request: &Request) -> Option<&Commit> {
    if let Request::Version(VersionRequest::Commit(commit) | VersionRequest::CommitMarker(commit)) = request {
        Some(commit)
    } else {
        None
    }
}

/// A single one of [`Commits`].
pub(super) fn commit(connection: &Connection, now: WallTime, bucket: &Bucket, request: &Request) -> Result<Answer> {
    let mut commits = Commits::begin(connection, now, bucket)?;
    let answer = commits.add(now, request)?;
    commits.finish().map(|()| answer)
}

pub(super) fn remove_version(
    connection: &Connection,
    now: WallTime,
    path: &ObjectPath,
    version: Version,
) -> Result<Answer> {
    let Some(bucket) = read::bucket(connection, &path.bucket)? else {
        return Ok(Answer::Version(VersionAnswer::Removed(None)));
    };
    let garbage = becomes_garbage(connection, now, bucket, path, version)?;
    if garbage.is_some() {
        let mut insert = connection.prepare_cached(
            "INSERT INTO removed (bucket, key, version) VALUES (?1, ?2, ?3)
             ON CONFLICT DO UPDATE SET version = max(version, excluded.version)",
        )?;
        insert.execute(params![bucket.id, path.key.as_str(), row::version(version)?])?;
        let current = read::current(connection, bucket, &path.key)?;
        list(connection, bucket, path, current.as_ref())?;
    }
    Ok(Answer::Version(VersionAnswer::Removed(garbage)))
}

/// The current version of the key, what has become of the blob, and the highest version number of the key that was removed for good.
/// For a new key there is none of them, and one statement tells that.
fn history(
    connection: &Connection,
    bucket: BucketRow,
    commit: &Commit,
) -> Result<(Option<VersionRecord>, Option<BlobOutcome>, Option<Version>)> {
    let mut select = connection.prepare_cached(
        "SELECT EXISTS (SELECT 1 FROM versions WHERE blob = ?1) OR EXISTS (SELECT 1 FROM garbage WHERE blob = ?1)
             OR EXISTS (SELECT 1 FROM kept WHERE blob = ?1)
             OR EXISTS (SELECT 1 FROM forgotten WHERE uploader = substr(?1, 1, 8) AND last >= ?1),
         (SELECT version FROM removed WHERE bucket = ?2 AND key = ?3),
         EXISTS (SELECT 1 FROM versions WHERE bucket = ?2 AND key = ?3)",
    )?;
    let values = params![commit.blob.to_bytes(), bucket.id, commit.path.key.as_str()];
    let (is_known, last_removed, has_versions) =
        select.query_row(values, |row| Ok((row.get(0)?, row::optional(row, 1)?, row.get(2)?)))?;
    let current = if has_versions { read::current(connection, bucket, &commit.path.key)? } else { None };
    Ok((current, if is_known { read::outcome_of_upload(connection, commit.blob)? } else { None }, last_removed))
}

/// Inserts the version, and records that these servers hold copies of its blob.
pub(super) fn insert(
    connection: &Connection,
    bucket: BucketRow,
    path: &ObjectPath,
    record: &VersionRecord,
    holders: &[ServerAddress],
) -> Result<()> {
    insert_row(connection, bucket, path, record, holders)?;
    let mut totals = Totals::default();
    totals.add(record, holders);
    totals.write(connection, bucket)
}

/// Like [`insert`], without the [`Totals`].
fn insert_row(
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
         (bucket, key, version, blob, written, size, checksum, content_type, metadata, properties, holders, foreign_id)
         VALUES (?1, ?2, ?3, ?4, ?5, ?6, ?7, ?8, ?9, ?10, ?11, ?12)",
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
        stored.and_then(|stored| stored.metadata.properties().foreign_id()).as_ref().map(OriginId::as_str),
    ])?;
    clearing::added(connection, record)?;
    locks::added(connection, path, record)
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
        "INSERT INTO listed (bucket, key, version, size, checksum, written, s3_tag, storage_class, has_origin)
         VALUES (?1, ?2, ?3, ?4, ?5, ?6, ?7, ?8, ?9)
         ON CONFLICT DO UPDATE SET version = ?3, size = ?4, checksum = ?5, written = ?6, s3_tag = ?7, storage_class = ?8,
             has_origin = ?9",
    )?;
    let properties = stored.metadata.properties();
    insert.execute(params![
        bucket.id,
        path.key.as_str(),
        row::version(*version)?,
        row::number(stored.size_bytes)?,
        stored.checksum.as_bytes(),
        row::time(properties.modified(*written))?,
        properties.s3_tag_text(),
        properties.get(STORAGE_CLASS),
        properties.get(Properties::ORIGIN).is_some(),
    ])?;
    Ok(())
}

/// Gives a version a higher number, unless that number is taken.
pub(super) fn renumber(
    connection: &Connection,
    path: &ObjectPath,
    version: Version,
    number: Version,
) -> Result<Answer> {
    let Some(bucket) = read::bucket(connection, &path.bucket)? else { return Ok(Answer::Done) };
    connection.execute(
        "UPDATE OR IGNORE versions SET version = ?4 WHERE bucket = ?1 AND key = ?2 AND version = ?3",
        params![bucket.id, path.key.as_str(), row::version(version)?, row::version(number)?],
    )?;
    let current = read::current(connection, bucket, &path.key)?;
    list(connection, bucket, path, current.as_ref())?;
    Ok(Answer::Done)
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
        "SELECT version, (SELECT until FROM locks l WHERE l.blob = v.blob) FROM versions v
         WHERE bucket = ?1 AND key = ?2 ORDER BY version DESC LIMIT -1 OFFSET ?3",
    )?;
    let rows = select.query_map(params![bucket.id, path.key.as_str(), i64::from(old) + 1], |row| {
        Ok((row::optional(row, 1)? <= Some(now)).then_some(value(row, 0)?))
    })?;
    rows.filter_map(Result::transpose).take(limit).collect()
}

pub(super) fn becomes_garbage(
    connection: &Connection,
    now: WallTime,
    bucket: BucketRow,
    path: &ObjectPath,
    version: Version,
) -> Result<Option<Garbage>> {
    let place = params![bucket.id, path.key.as_str(), row::version(version)?];
    let select =
        "SELECT blob, holders, retired, properties, size FROM versions WHERE bucket = ?1 AND key = ?2 AND version = ?3";
    let found = connection.prepare_cached(select)?.query_row(place, |row| {
        let (mut holders, retired): (Holders, Holders) = (value(row, 1)?, value(row, 2)?);
        holders.extend(retired);
        let properties = row.get_ref(3)?.as_str_or_null()?.unwrap_or_default();
        let (may_be_noted, may_have_extents) =
            (locks::may_be_noted(properties), properties.contains(Properties::PIECES));
        Ok((value::<BlobId>(row, 0)?, holders, row::optional::<u64>(row, 4)?, may_be_noted, may_have_extents))
    });
    let Some((blob, holders, size_bytes, may_be_noted, may_have_extents)) = found.optional()? else { return Ok(None) };
    connection
        .prepare_cached("DELETE FROM versions WHERE bucket = ?1 AND key = ?2 AND version = ?3")?
        .execute(place)?;
    if let Some(size_bytes) = size_bytes {
        sizes::add(connection, bucket, -1, -i128::from(size_bytes))?;
    }
    if may_have_extents {
        clearing::release(connection, blob)?;
    }
    if let Some(OfUpload::Itself(upload)) = OfUpload::at(path) {
        clearing::suspect(connection, &upload)?;
    }
    if may_be_noted {
        locks::forget(connection, now, blob)?;
    }
    connection.prepare_cached("DELETE FROM claims WHERE blob = ?1")?.execute([blob.to_bytes()])?;
    garbage::insert(connection, now, blob, Some(version), &holders)?;
    Ok(Some(Garbage { blob, holders: holders.into_iter().collect() }))
}
