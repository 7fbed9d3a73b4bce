//! What is removed later, a little at a time: parts of dead uploads, and old versions that a bucket no longer keeps.

use std::collections::BTreeMap;
use std::time::Duration;

use lode_core::base::time::WallTime;
use lode_core::catalog::clearing::{self, Budget, Queue, Status, Step, Tables};
use lode_core::catalog::history::removal_by_limit;
use lode_core::catalog::interface::{Answer, VersionAnswer};
use lode_core::catalog::uploads::retention_of;
use lode_core::object::{Bucket, Key, ObjectPath, Retention, Version};
use lode_core::s3::call::UploadId;

use super::error::DbError;
use super::row::{Reading, each};
use super::session::Session;
use super::{bind, change_log, history, locks, upload_table, uploads};
use crate::base::clock::time_of_day;

const LOOK_BEHIND_LOCKS: &str = "
    WITH today AS (UPDATE lode.catalog_state SET day_of_locks = $1 WHERE day_of_locks IS DISTINCT FROM $1 RETURNING id)
    INSERT INTO lode.buckets_to_clear (bucket, after)
    SELECT b.bucket, '' FROM today, lode.buckets b
    JOIN lode.bucket_settings s ON s.bucket = b.bucket AND s.name = 'object-lock' WHERE b.retention IS NOT NULL
    ON CONFLICT (bucket) DO NOTHING";

const IS_STALE: &str = "SELECT is_stale FROM lode.catalog_state";

const SET_MAY_LACK: &str = "UPDATE lode.catalog_state SET may_lack_objects = $1";

/// The first upload of each queue, unless no parts may be removed. `stamp` changes if it is queued again.
const FIRST_DEAD: &str = "
    SELECT upload, until AS stamp FROM lode.dead_uploads
    WHERE until <= $1 AND NOT (SELECT may_lack_objects FROM lode.catalog_state) ORDER BY until, upload LIMIT 1";
const FIRST_SUSPECT: &str = "
    SELECT upload, noted AS stamp FROM lode.uploads_to_clear
    WHERE NOT (SELECT may_lack_objects FROM lode.catalog_state) ORDER BY upload LIMIT 1";
const FIRST_UNFINISHED: &str = "
    SELECT upload, 0::bigint AS stamp FROM lode.unfinished_uploads
    WHERE upload < $1 AND NOT (SELECT may_lack_objects FROM lode.catalog_state) ORDER BY upload LIMIT 1";

const DEQUEUE_DEAD: &str = "DELETE FROM lode.dead_uploads WHERE upload = $1 AND until = $2";
const DEQUEUE_SUSPECT: &str = "DELETE FROM lode.uploads_to_clear WHERE upload = $1 AND noted = $2";

const LET_WAIT: &str = "INSERT INTO lode.dead_uploads VALUES ($1, $2) ON CONFLICT (upload) DO UPDATE SET until = $2";

const NEXT_BUCKET: &str = "
    SELECT c.bucket, c.after, b.retention FROM lode.buckets_to_clear c JOIN lode.buckets b USING (bucket)
    ORDER BY c.bucket LIMIT 1 FOR UPDATE OF c";

/// The next keys, each with the versions that are more than the bucket keeps, and not locked.
const SURPLUS: &str = "
    SELECT k.id, k.key, k.revision, s.version
    FROM (SELECT id, key, revision FROM lode.keys WHERE bucket = $1 AND key > $2 ORDER BY key LIMIT $3) k
    LEFT JOIN LATERAL (
        SELECT o.version FROM (
            SELECT v.version, v.blob FROM lode.versions v WHERE v.key_id = k.id ORDER BY v.version DESC OFFSET $4
        ) o
        WHERE NOT EXISTS (SELECT FROM lode.locks l WHERE l.blob = o.blob AND l.until > lode.millis())
        ORDER BY o.version DESC LIMIT $5
    ) s ON TRUE
    ORDER BY k.key, s.version DESC";

/// Locks a key that has not changed, if its bucket still keeps as few versions. It takes the locks in the same order as a commit.
/// `FOR UPDATE` checks the revision again after a wait.
const LOCK_UNCHANGED: &str = "
    SELECT bucket, key FROM lode.keys k JOIN lode.buckets b USING (bucket)
    WHERE k.id = $1 AND k.revision = $2 AND b.retention IS NOT DISTINCT FROM $3
        AND (SELECT lode.lock_key(bucket, key) FROM lode.keys WHERE id = $1) IS NOT NULL FOR UPDATE OF k";

const GO_ON_AFTER: &str = "UPDATE lode.buckets_to_clear SET after = $2 WHERE bucket = $1";

const BUCKET_IS_DONE: &str = "DELETE FROM lode.buckets_to_clear WHERE bucket = $1";

/// Says whether the catalog may lack objects that need parts of uploads.
pub(super) async fn set_may_lack_objects(session: &mut Session, hold: bool) -> Result<Answer, DbError> {
    session.write(sqlx::query(SET_MAY_LACK).bind(hold)).await.map(|_| Answer::Done)
}

/// Removes about `limit` versions that are to go, in several transactions. The parts of uploads that are found dead
/// stay for `parts_after`.
pub(super) async fn clear(session: &mut Session, limit: usize, parts_after: Duration) -> Result<Answer, DbError> {
    clearing::remove_due(&mut Steps { session, stamp: 0 }, time_of_day(), limit, parts_after).await
}

/// Runs each step as a transaction.
struct Steps<'a> {
    session: &'a mut Session,
    /// That of the upload which was last found first in its queue.
    stamp: i64,
}

impl Tables for Steps<'_> {
    type Error = DbError;

    async fn begin(&mut self) -> Result<bool, DbError> {
        self.session.begin().await?;
        Reading(&self.session.row(sqlx::query(IS_STALE)).await?).get("is_stale")
    }

    async fn end(&mut self, step: Step) -> Result<(), DbError> {
        if step == Step::Done { self.session.commit().await } else { self.session.roll_back().await }
    }

    async fn forget_uploads(&mut self, before: WallTime, limit: usize) -> Result<usize, DbError> {
        upload_table::forget(self.session, before, limit).await
    }

    async fn queue_buckets_with_locks(&mut self, day: u64) -> Result<(), DbError> {
        self.session.rows(sqlx::query(LOOK_BEHIND_LOCKS).bind(bind::number(day))).await.map(drop)
    }

    async fn first(&mut self, queue: &Queue) -> Result<Option<UploadId>, DbError> {
        let select = match queue {
            Queue::Dead { until } => {
                sqlx::query(FIRST_DEAD).bind(until.map_or(i64::MAX, |until| bind::number(until.as_millis())))
            }
            Queue::Suspect => sqlx::query(FIRST_SUSPECT),
            Queue::Unfinished { before } => sqlx::query(FIRST_UNFINISHED).bind(before),
        };
        let rows = self.session.rows(select).await?;
        let Some(first) = rows.first().map(Reading) else { return Ok(None) };
        self.stamp = first.get("stamp")?;
        first.get("upload").map(UploadId::new)
    }

    async fn hold(&mut self, upload: &UploadId) -> Result<Option<Status>, DbError> {
        uploads::hold(self.session, upload).await
    }

    async fn remove_parts(&mut self, upload: &UploadId, limit: usize) -> Result<usize, DbError> {
        uploads::remove_parts(self.session, upload, limit).await
    }

    async fn let_wait(&mut self, upload: &UploadId, until: WallTime) -> Result<(), DbError> {
        let insert = sqlx::query(LET_WAIT).bind(upload.as_str()).bind(bind::number(until.as_millis()));
        self.session.rows(insert).await.map(drop)
    }

    async fn dequeue(&mut self, queue: &Queue, upload: &UploadId) -> Result<(), DbError> {
        let delete = match queue {
            Queue::Dead { .. } => sqlx::query(DEQUEUE_DEAD).bind(upload.as_str()).bind(self.stamp),
            Queue::Suspect => sqlx::query(DEQUEUE_SUSPECT).bind(upload.as_str()).bind(self.stamp),
            Queue::Unfinished { .. } => sqlx::query(uploads::FORGET_UNFINISHED).bind(upload.as_str()),
        };
        self.session.rows(delete).await.map(drop)
    }

    async fn remove_old_versions(&mut self, budget: &mut Budget) -> Result<Step, DbError> {
        let session = &mut *self.session;
        let rows = session.rows(sqlx::query(NEXT_BUCKET)).await?;
        let next =
            each(&rows, |row| Ok((row.text::<Bucket>("bucket")?, row.get::<String>("after")?, row.retention()?)))?;
        let Some((bucket, after, retention)) = next.into_iter().next() else { return Ok(Step::Nothing) };
        let kept = if locks::keep_all(session, &bucket).await? { Retention::Unlimited } else { retention };
        // What follows must begin after the wait, or it would not see a new retention or window.
        super::bucket::share(session, &bucket).await?;
        // The limit may have changed while we waited. We must not pass over keys that are within the old one only.
        let record = super::bucket::record(session, &bucket).await?;
        if record.is_none_or(|record| record.retention != retention) {
            return Ok(Step::Later);
        }
        let most = budget.versions.min(history::KEYS_AT_A_TIME);
        let page = Surplus::read(session, &bucket, &after, kept, most, budget.keys).await?;
        if !page.remove(session, retention).await? {
            return Ok(Step::Later);
        }
        budget.versions -= page.versions.len();
        budget.keys -= page.keys.min(budget.keys);
        let note = match &page.after {
            Some(after) => sqlx::query(GO_ON_AFTER).bind(bucket.as_str()).bind(after),
            None => sqlx::query(BUCKET_IS_DONE).bind(bucket.as_str()),
        };
        session.rows(note).await.map(|_| Step::Done)
    }
}

/// Versions that a bucket no longer keeps, on one page of its keys.
struct Surplus {
    /// The key's ID, its revision, and the version.
    versions: Vec<(i64, i64, i64)>,
    /// The number of keys on the page.
    keys: usize,
    /// The key after which to go on. `None` if this was the last page.
    after: Option<String>,
}

impl Surplus {
    async fn read(
        session: &mut Session,
        bucket: &Bucket,
        after: &str,
        retention: Retention,
        left: usize,
        keys: usize,
    ) -> Result<Self, DbError> {
        let Retention::Old(old) = retention else {
            return Ok(Self { versions: Vec::new(), keys: 0, after: None });
        };
        let page = sqlx::query(SURPLUS)
            .bind(bucket.as_str())
            .bind(after)
            .bind(bind::limit(keys))
            .bind(i64::from(old) + 1)
            .bind(bind::limit(left));
        let rows = session.rows(page).await?;
        let rows = each(&rows, |row| {
            let (id, revision): (i64, i64) = (row.get("id")?, row.get("revision")?);
            Ok((row.text::<Key>("key")?, id, revision, row.get::<Option<i64>>("version")?))
        })?;
        let mut surplus = Self { versions: Vec::new(), keys: 0, after: Some(after.to_owned()) };
        let mut last: Option<Key> = None;
        for (key, id, revision, version) in rows {
            if last.as_ref().is_some_and(|last| *last != key) {
                surplus.after = last.take().map(|last| last.as_str().to_owned());
            }
            if last.is_none() {
                surplus.keys += 1;
            }
            let path = ObjectPath { bucket: bucket.clone(), key };
            if let Some(version) = version.filter(|_| retention_of(&path, retention) == retention) {
                surplus.versions.push((id, revision, version));
            }
            last = Some(path.key);
            if surplus.versions.len() == left {
                // This key may have more.
                return Ok(surplus);
            }
        }
        surplus.after = last.map(|last| last.as_str().to_owned()).filter(|_| surplus.keys >= keys);
        Ok(surplus)
    }

    /// Returns false if one of the keys has changed.
    async fn remove(&self, session: &mut Session, retention: Retention) -> Result<bool, DbError> {
        let mut removed = BTreeMap::<i64, i64>::new();
        for &(id, revision, version) in &self.versions {
            // Each removal raises the revision.
            let revision = revision + *removed.entry(id).and_modify(|count| *count += 1).or_default();
            let rows = session
                .rows(sqlx::query(LOCK_UNCHANGED).bind(id).bind(revision).bind(bind::retention(retention)))
                .await?;
            let path = each(&rows, |row| Ok(ObjectPath { bucket: row.text("bucket")?, key: row.text("key")? }))?.pop();
            let Some((path, version)) = path.zip(Version::new(version.unsigned_abs())) else { return Ok(false) };
            if !matches!(
                change_log::nested(session, &removal_by_limit(&path, version)).await?,
                Answer::Version(VersionAnswer::Removed(Some(_)))
            ) {
                return Ok(false);
            }
        }
        Ok(true)
    }
}
