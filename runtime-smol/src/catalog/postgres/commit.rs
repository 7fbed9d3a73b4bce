//! Commits a new current version.
//!
//! This takes two statements, each in a transaction of its own. The first reads everything that the decision depends
//! on. The second writes, provided that none of it has changed:
//!
//! - The key must have the same revision, which every change of the key or of its versions increments.
//! - The bucket must have the same revision, and keeps it during the write (see [`super::bucket::hold`]). Its floor must be
//!   the same when the statement begins.
//! - The blob must still be unknown, which its unique ID ensures.
//!
//! The upsert waits for a concurrent write of the same key and checks the revision that it left. So if several writers
//! have read the same revision, one of them writes and the others read again. A writer that was too late once locks the
//! key before it reads, so this happens to it only once.
//!
//! If the write depends on uploads in parts, all of this runs in one transaction: see [`super::uploads`]. The same holds if the
//! first statement finds that the bucket may have readers of events: see [`super::history`].

use std::borrow::Cow;

use futures::future::BoxFuture;
use lode_core::base::time::WallTime;
use lode_core::catalog::changes::Subject;
use lode_core::catalog::history::{Watch, watched_bucket};
use lode_core::catalog::interface::{Answer, Commit, VersionAnswer};
use lode_core::catalog::uploads::table::Progress;
use lode_core::catalog::uploads::{NeededUpload, retention_of};
use lode_core::catalog::write::{self, Before, NotWritten};
use lode_core::catalog::{
    BlobOutcome, BucketLock, BucketVersioning, State, VersionRecord, VersionRules, Written, lock, origins,
};
use lode_core::object::origin::{Origin, OriginId};
use lode_core::object::{Retention, Version};

use super::at::At;
use super::bind::{self, StateColumns};
use super::error::DbError;
use super::history::{self, Caused};
use super::row::{Reading, each};
use super::session::Session;
use super::{change_log, locks, upload_table, uploads, versioning};

const READ: &str = "
    SELECT b.bucket IS NOT NULL AS has_bucket, b.revision AS bucket_revision, b.retention, g.mode, g.since, s.value AS lock,
           s.value IS NOT NULL AND (SELECT may_lack_objects FROM lode.catalog_state) AS keeps_all, c.created, c.floor, k.revision, k.last,
           v.version, v.blob, v.written, v.size_bytes, v.checksum, v.content_type, v.metadata_names, v.metadata_values,
           -- Only needed to check conditions.
           CASE WHEN $4 THEN (SELECT p.properties FROM lode.properties p WHERE p.blob = v.blob) END AS properties,
           l.version AS of_version, lode.millis() AS now,
           EXISTS (SELECT FROM lode.bucket_settings WHERE bucket = $1 AND name IN ('undo', 'events', 'replicas'))
               OR EXISTS (SELECT FROM lode.listeners WHERE bucket IN ('', $1)) AS may_have_readers,
           CASE WHEN l.blob IS NOT NULL THEN l.garbage_since IS NOT NULL WHEN f.last >= $3 THEN TRUE END AS is_garbage
    FROM (SELECT) one
    LEFT JOIN lode.buckets b ON b.bucket = $1
    LEFT JOIN lode.bucket_versioning g ON g.bucket = $1
    LEFT JOIN lode.bucket_settings s ON s.bucket = $1 AND s.name = 'object-lock'
    LEFT JOIN lode.bucket_creations c ON c.bucket = $1
    LEFT JOIN lode.keys k ON k.bucket = $1 AND k.key = $2
    LEFT JOIN LATERAL
        (SELECT * FROM lode.versions v WHERE v.key_id = k.id ORDER BY v.version DESC LIMIT 1) v ON TRUE
    LEFT JOIN lode.blobs l ON l.blob = $3
    LEFT JOIN lode.forgotten f ON f.uploader = left($3, 16)";

/// Returns no row if the key or the bucket has changed, or if the blob was condemned and forgotten since it was looked up. The new
/// version displaces those that `Retention::keeps` rejects: all but a given number of the existing versions, and not those
/// that are locked. They are
/// read from the snapshot of the statement. Either that snapshot shows the expected revision, or the upsert finds
/// another revision.
const WRITE: &str = "
    WITH now AS MATERIALIZED (
        -- The clock may have been set back.
        SELECT lode.millis() AS millis, greatest(lode.millis(), $16::bigint) AS written
    ), key AS (
        INSERT INTO lode.keys AS k (bucket, key, last, revision, is_listed, current, size_bytes, checksum, written,
                                    s3_tag, storage_class, tagged, has_origin)
        SELECT $1, $2, $3, 1, $4, $3, $10, $11, coalesce($23::bigint, now.written), $20, $18, $3, $23 IS NOT NULL
        FROM now
        WHERE (SELECT lode.share_bucket($1)) = $5
            AND (SELECT floor FROM lode.bucket_creations WHERE bucket = $1) IS NOT DISTINCT FROM $19
            AND NOT EXISTS (SELECT FROM lode.forgotten WHERE uploader = left($9, 16) AND last >= $9)
        ON CONFLICT (bucket, key) DO UPDATE
            SET last = excluded.last, revision = k.revision + 1, is_listed = excluded.is_listed,
                current = excluded.current, size_bytes = excluded.size_bytes, checksum = excluded.checksum,
                written = excluded.written, s3_tag = excluded.s3_tag, storage_class = excluded.storage_class,
                tagged = excluded.tagged, has_origin = excluded.has_origin
            -- A key that was forgotten and written again can have this revision, but not such a low number.
            WHERE k.revision = $6 AND k.last < excluded.last
        RETURNING id
    ), surplus AS (
        DELETE FROM lode.versions v USING (
            SELECT old.key_id, old.version, old.blob FROM key JOIN lode.versions old ON old.key_id = key.id
            ORDER BY old.version DESC OFFSET $7 LIMIT $8
        ) old
        WHERE v.key_id = old.key_id AND v.version = old.version
            AND NOT EXISTS (SELECT FROM lode.locks l WHERE l.blob = old.blob AND l.until > lode.millis())
        RETURNING v.blob, v.version
    ), garbage AS (
        UPDATE lode.blobs l SET garbage_since = now.millis, claimed_by = NULL, claimed_until = NULL,
                                holders = l.holders || l.retired, retired = '{}'
        FROM surplus, now WHERE l.blob = surplus.blob
        RETURNING l.blob, l.version, l.holders
    ), new_version AS (
        INSERT INTO lode.versions (key_id, version, blob, written,
                                   size_bytes, checksum, content_type, metadata_names, metadata_values)
        SELECT key.id, $3, $9, now.written, $10, $11, $12, $13, $14 FROM key, now
    ), new_blob AS (
        INSERT INTO lode.blobs (blob, key_id, version, holders, foreign_id) SELECT $9, key.id, $3, $15, $24 FROM key
    ), new_properties AS (
        INSERT INTO lode.properties (blob, properties) SELECT $9, $17 FROM key WHERE $17::text IS NOT NULL
    ), new_lock AS (
        INSERT INTO lode.locks (blob, until) SELECT $9, coalesce($21::bigint, now.written + $22::bigint) FROM key, now
        WHERE coalesce($21::bigint, $22::bigint) IS NOT NULL
    )
    SELECT now.written, garbage.blob, coalesce(garbage.holders, '{}') AS holders
    FROM key CROSS JOIN now LEFT JOIN garbage ON TRUE ORDER BY garbage.version DESC";

/// Everything that the decision depends on.
struct Found {
    now: WallTime,
    origin: Option<Origin>,
    bucket_revision: Option<i64>,
    retention: Option<Retention>,
    versioning: Option<BucketVersioning>,
    /// The setting of the bucket for locks.
    lock: Option<String>,
    /// Whether the catalog may lack notes about locks. Then nothing is removed.
    keeps_all: bool,
    may_have_readers: bool,
    /// When the bucket was created. New versions in it get numbers above `floor`.
    created: Option<WallTime>,
    floor: Option<Version>,
    revision: i64,
    last: Option<Version>,
    current: Option<VersionRecord>,
    blob: Option<BlobOutcome>,
}

/// Writes the version if the rules allow it. With `locked`, nothing else can write the key in the meantime. With `marks`,
/// a tombstone is written even if there is no object, provided that the bucket keeps versions. Without `caused`, it has no events.
///
/// The future is boxed so that it is compiled once, and not for each caller.
pub(super) fn commit<'a>(
    session: &'a mut Session,
    commit: &'a Commit,
    marks: bool,
    locked: bool,
    caused: Option<Caused<'a>>,
) -> BoxFuture<'a, Result<Answer, DbError>> {
    Box::pin(check_and_write(session, commit, marks, locked, caused))
}

async fn check_and_write(
    session: &mut Session,
    commit: &Commit,
    marks: bool,
    locked: bool,
    caused: Option<Caused<'_>>,
) -> Result<Answer, DbError> {
    let needed = NeededUpload::for_write(&commit.path, &commit.state);
    uploads::share_needed(session, commit, &needed).await?;
    let has_begun = !needed.is_empty();
    if locked {
        lock(session, commit, has_begun).await?;
    }
    let mut found = read(session, commit).await?;
    let caused = caused.filter(|(request, _)| watched_bucket(request).is_some());
    let is_watched = caused.is_some() && found.may_have_readers;
    if (is_watched || found.rules().replaces_null() || found.is_logged(commit)) && !locked {
        // The version that is replaced must stay the same, and go in the same transaction. So must a mark for the change log.
        lock(session, commit, has_begun).await?;
        found = read(session, commit).await?;
    }
    let before = Before {
        bucket: found.retention.filter(|_| write::is_for_bucket(commit, found.created)),
        last: found.last.max(found.floor),
        current: found.current.as_ref(),
        blob: found.blob,
    };
    let rules = found.rules();
    let version = match write::decide_version(rules, commit, marks, before) {
        Ok(version) => version,
        Err(why) => {
            session.roll_back().await?;
            if matches!(why, NotWritten::WrittenBefore(_)) {
                session.wait_for_standbys().await?;
            }
            return Ok(why.into());
        }
    };
    // Without the lock, the revision of the key shows whether this still holds at the write.
    if let Some(origin) = &found.origin
        && Box::pin(origins::is_taken(&mut At { session, now: found.now }, found.now, &commit.path, origin, rules))
            .await?
    {
        // The version in the way may be this one, from an attempt that got no answer.
        if read(session, commit).await?.revision != found.revision {
            return Err(overtaken(commit));
        }
        session.roll_back().await?;
        return Ok(Answer::PreconditionFailed);
    }
    if !uploads::are_met(session, &needed).await? {
        session.roll_back().await?;
        return Ok(Answer::NoSuchUpload);
    }
    let mut at = At { session, now: found.now };
    let readers;
    let mut watch = None;
    if let Some(caused) = caused.filter(|_| found.may_have_readers) {
        readers = history::readers(&mut at, caused.0).await?;
        watch = history::begin(&mut at, readers.as_ref(), caused).await?;
    }
    let session = &mut *at.session;
    let replaced =
        if rules.replaces_null() { versioning::remove_null(session, &commit.path, rules).await? } else { Vec::new() };
    let mut written = write(session, commit, &found, version, watch.as_ref().map(Watch::time)).await?;
    written.garbage.splice(..0, replaced);
    if found.is_logged(commit) {
        change_log::mark(session, &[Subject::Version { path: commit.path.clone(), version }]).await?;
    }
    uploads::refer(session, commit, &needed).await?;
    if let Some((progress, at)) = Progress::for_commit(commit, version, rules).zip(written.written) {
        upload_table::advance(session, at, commit, &progress).await?;
    }
    let answer = history::end(&mut at, watch, Answer::Version(VersionAnswer::Written(written))).await?;
    at.session.commit().await.map(|()| answer)
}

/// Locks the key, in a transaction that may have begun already.
async fn lock(session: &mut Session, commit: &Commit, has_begun: bool) -> Result<(), DbError> {
    if !has_begun {
        session.begin().await?;
    }
    history::lock_key(session, &commit.path).await.map(drop)
}

impl Found {
    /// How the bucket treats this write.
    fn rules(&self) -> VersionRules {
        VersionRules { retention: self.retention.unwrap_or_default(), versioning: self.versioning }
            .for_origin(self.origin.as_ref())
    }

    /// Whether the new version is not as its blob describes it.
    fn is_logged(&self, commit: &Commit) -> bool {
        *self.state_of(commit) != commit.state || commit.logs_marker(self.rules())
    }

    /// The new version as it is stored.
    fn state_of<'a>(&self, commit: &'a Commit) -> Cow<'a, State> {
        lock::with_default(commit.state.marked(self.rules().mark()), self.lock.as_deref().map(BucketLock::of_setting))
    }
}

async fn read(session: &mut Session, commit: &Commit) -> Result<Found, DbError> {
    let blob = commit.blob.to_string();
    let statement = sqlx::query(READ).bind(commit.path.bucket.as_str()).bind(commit.path.key.as_str()).bind(blob);
    let statement = statement.bind(commit.conditions.restrict_writes());
    let row = session.row(statement).await?;
    let row = Reading(&row);
    let has_current = row.optional_version("version")?.is_some();
    Ok(Found {
        bucket_revision: row.get("bucket_revision")?,
        retention: if row.get("has_bucket")? { Some(row.retention()?) } else { None },
        versioning: row.versioning()?,
        lock: row.get("lock")?,
        keeps_all: row.get("keeps_all")?,
        may_have_readers: row.get("may_have_readers")?,
        now: row.time("now")?,
        origin: commit.origin(),
        created: row.optional_time("created")?,
        floor: row.optional_version("floor")?,
        revision: row.get::<Option<i64>>("revision")?.unwrap_or(0),
        last: row.optional_version("last")?,
        current: if has_current { Some(row.record()?) } else { None },
        blob: row.outcome()?,
    })
}

async fn write(
    session: &mut Session,
    commit: &Commit,
    found: &Found,
    version: Version,
    earliest: Option<WallTime>,
) -> Result<Written, DbError> {
    let rules = found.rules();
    let state = found.state_of(commit);
    let (locked_until, locked_for) = locks::until(&commit.path, &state);
    let mut columns = StateColumns::from(&*state);
    if *state == State::Tombstone {
        columns.properties = commit.marker_properties(rules).map(|properties| properties.to_string());
    }
    let retention = rules.retention;
    let (kept, most_surplus) = match retention_of(&commit.path, retention) {
        Retention::Old(old) if !found.keeps_all => (i64::from(old), None),
        Retention::Old(_) | Retention::Unlimited => (0, Some(0_i64)),
    };
    let millis = |time: WallTime| bind::number(time.as_millis());
    let current = found.current.as_ref().map(|current| current.written);
    let not_before = write::not_before(found.now, &state, current, (found.created, rules)).max(earliest);
    let statement = sqlx::query(WRITE)
        .bind(commit.path.bucket.as_str())
        .bind(commit.path.key.as_str())
        .bind(bind::version(version))
        .bind(matches!(commit.state, State::Object(_)))
        .bind(found.bucket_revision)
        .bind(found.revision)
        .bind(kept)
        .bind(most_surplus)
        .bind(commit.blob.to_string())
        .bind(columns.size_bytes)
        .bind(columns.checksum)
        .bind(columns.content_type)
        .bind(columns.metadata_names)
        .bind(columns.metadata_values)
        .bind(bind::texts(&commit.holders))
        .bind(not_before.map(millis))
        .bind(columns.properties)
        .bind(columns.storage_class)
        .bind(found.floor.map(bind::version))
        .bind(columns.s3_tag.as_deref())
        .bind(locked_until)
        .bind(locked_for)
        .bind(found.origin.as_ref().map(|origin| millis(origin.time)))
        .bind(found.origin.as_ref().and_then(Origin::foreign_id).map(OriginId::as_str));
    let rows = session.write(statement).await?;
    let Some(row) = rows.first() else {
        return Err(overtaken(commit));
    };
    let written = Reading(row).time("written").map_err(DbError::behind_the_write)?;
    let garbage = each(&rows, |row| match row.get::<Option<&str>>("blob")? {
        Some(_) => row.garbage().map(Some),
        None => Ok(None),
    });
    let garbage = garbage.map_err(DbError::behind_the_write)?;
    Ok(Written { version, written: Some(written), garbage: garbage.into_iter().flatten().collect() })
}

fn overtaken(commit: &Commit) -> DbError {
    DbError::Overtaken(format!("too many requests write {} at the same time", commit.path))
}
