//! What is removed later, a little at a time: parts of dead uploads, and old versions that a bucket no longer keeps.

use std::collections::BTreeSet;
use std::time::Duration;

use lode_core::catalog::uploads::retention_of;
use lode_core::catalog::uploads::single::{MayBeDead, first_recent_note};
use lode_core::catalog::uploads::waiting::WaitingUpload;
use lode_core::catalog::{Bucket, CatalogAnswer, Key, ObjectPath, Retention, lock};

use super::garbage::make_garbage;
use super::row::{Reading, each};
use super::session::Session;
use super::trouble::Trouble;
use super::{bind, locks, uploads};
use crate::clock::time_of_day;

/// How many keys one request looks at while it searches for old versions.
const KEYS_AT_A_TIME: usize = 1000;

/// Adds the buckets with locks once a day. Old versions that were locked before may now go.
const LOOK_BEHIND_LOCKS: &str = "
    WITH today AS (UPDATE lode.catalog_state SET day_of_locks = $1 WHERE day_of_locks IS DISTINCT FROM $1 RETURNING id)
    INSERT INTO lode.buckets_to_clear (bucket, after)
    SELECT b.bucket, '' FROM today, lode.buckets b
    JOIN lode.bucket_settings s ON s.bucket = b.bucket AND s.name = 'object-lock' WHERE b.retention IS NOT NULL
    ON CONFLICT (bucket) DO NOTHING";

const IS_STALE: &str = "SELECT is_stale FROM lode.catalog_state";

const HOLD_PIECES: &str = "UPDATE lode.catalog_state SET may_lack_objects = $1";

/// The next upload that may be dead, unless no parts may be removed.
const NEXT_UPLOAD: &str = "
    SELECT upload, noted FROM lode.uploads_to_clear
    WHERE upload < $1 AND NOT (SELECT may_lack_objects FROM lode.catalog_state) ORDER BY upload LIMIT 1";

/// The next dead upload whose parts need not wait any longer, unless no parts may be removed.
const NEXT_WAITING: &str = "
    SELECT upload, noted FROM lode.uploads_to_clear
    WHERE upload >= $1 AND upload < $2 AND NOT (SELECT may_lack_objects FROM lode.catalog_state)
    ORDER BY upload LIMIT 1";

const LET_WAIT: &str = "
    INSERT INTO lode.uploads_to_clear (upload, noted) VALUES ($1, 1) ON CONFLICT (upload) DO NOTHING";

/// Leaves the upload in the list if it was noted again in the meantime: by a transaction that was not visible yet.
const UPLOAD_IS_DONE: &str = "DELETE FROM lode.uploads_to_clear WHERE upload = $1 AND noted = $2";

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

/// Removes these versions from keys that have not changed, if the bucket still keeps as few.
const REMOVE: &str = concat!(
    "
    WITH given AS MATERIALIZED (
        SELECT * FROM unnest($1::bigint[], $2::bigint[], $3::bigint[]) AS given (key_id, revision, version)
    ), key AS (
        UPDATE lode.keys k SET revision = k.revision + 1
        FROM (SELECT DISTINCT key_id, revision FROM given) seen, lode.buckets b
        WHERE k.id = seen.key_id AND k.revision = seen.revision AND b.bucket = $4 AND b.retention IS NOT DISTINCT FROM $5
        RETURNING k.id
    ), removed AS (
        DELETE FROM lode.versions v USING (SELECT * FROM given WHERE key_id = ANY (ARRAY(SELECT id FROM key)) OFFSET 0) due
        WHERE v.key_id = due.key_id AND v.version = due.version RETURNING v.blob
    ), garbage AS (",
    make_garbage!("removed"),
    "
    )
    SELECT count(*) FROM key"
);

const GO_ON_AFTER: &str = "UPDATE lode.buckets_to_clear SET after = $2 WHERE bucket = $1";

const BUCKET_IS_DONE: &str = "DELETE FROM lode.buckets_to_clear WHERE bucket = $1";

/// What became of a step.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Step {
    Done,
    /// There is nothing of this kind to do.
    Nothing,
    /// The rest has to wait for the next request.
    Later,
}

/// Says whether the catalog may lack objects that need parts of uploads.
pub(super) async fn hold_pieces(session: &mut Session, hold: bool) -> Result<CatalogAnswer, Trouble> {
    session.write(sqlx::query(HOLD_PIECES).bind(hold)).await.map(|_| CatalogAnswer::Done)
}

/// Removes about `limit` versions that are to go, in several transactions. The parts of uploads that are found dead
/// stay for `parts_after`.
pub(super) async fn clear(
    session: &mut Session,
    limit: usize,
    parts_after: Duration,
) -> Result<CatalogAnswer, Trouble> {
    let mut left = limit;
    if begin(session).await? {
        left -= super::upload_table::forget(session, time_of_day(), limit).await?;
        let today = bind::number(lock::day(time_of_day()));
        session.rows(sqlx::query(LOOK_BEHIND_LOCKS).bind(today)).await?;
        session.commit().await?;
    }
    loop {
        match clear_one_waiting(session, &mut left, parts_after).await? {
            Step::Done => {}
            Step::Nothing => break,
            Step::Later => return Ok(CatalogAnswer::Cleared(true)),
        }
    }
    loop {
        match clear_one_upload(session, &mut left, parts_after).await? {
            Step::Done => {}
            Step::Nothing => break,
            Step::Later => return Ok(CatalogAnswer::Cleared(true)),
        }
    }
    let mut keys = KEYS_AT_A_TIME;
    loop {
        match clear_one_bucket(session, &mut left, &mut keys).await? {
            Step::Done => {}
            Step::Nothing => return Ok(CatalogAnswer::Cleared(left == 0)),
            Step::Later => return Ok(CatalogAnswer::Cleared(true)),
        }
    }
}

/// Begins a transaction. Returns false, and begins none, if the catalog is stale.
async fn begin(session: &mut Session) -> Result<bool, Trouble> {
    session.begin().await?;
    let is_stale = Reading(&session.row(sqlx::query(IS_STALE)).await?).get("is_stale")?;
    if is_stale {
        session.roll_back().await?;
    }
    Ok(!is_stale)
}

async fn clear_one_waiting(session: &mut Session, left: &mut usize, parts_after: Duration) -> Result<Step, Trouble> {
    if !begin(session).await? {
        return Ok(Step::Nothing);
    }
    let end = WaitingUpload::end_of_due(time_of_day(), parts_after);
    let rows = session.rows(sqlx::query(NEXT_WAITING).bind(WaitingUpload::FIRST).bind(end)).await?;
    let next = each(&rows, |row| Ok((row.get::<String>("upload")?, row.get::<i64>("noted")?)))?.pop();
    let Some((next, noted)) = next.and_then(|(text, noted)| Some((WaitingUpload::read(&text)?, noted))) else {
        session.roll_back().await?;
        return Ok(Step::Nothing);
    };
    if *left == 0 {
        session.roll_back().await?;
        return Ok(Step::Later);
    }
    let Some(standing) = uploads::hold(session, &next.upload).await? else {
        session.roll_back().await?;
        return Ok(Step::Later);
    };
    if standing.lives() || uploads::remove_parts(session, &next.upload, left).await? {
        session.rows(sqlx::query(UPLOAD_IS_DONE).bind(next.text()).bind(noted)).await?;
    }
    session.commit().await?;
    Ok(Step::Done)
}

async fn clear_one_upload(session: &mut Session, left: &mut usize, parts_after: Duration) -> Result<Step, Trouble> {
    if !begin(session).await? {
        return Ok(Step::Nothing);
    }
    let rows = session.rows(sqlx::query(NEXT_UPLOAD).bind(first_recent_note(time_of_day()))).await?;
    let next = each(&rows, |row| Ok((row.get::<String>("upload")?, row.get::<i64>("noted")?)))?.pop();
    let next = next.and_then(|(text, noted)| Some((MayBeDead::read(&text)?, noted)));
    let Some((next, noted)) = next else {
        session.roll_back().await?;
        return Ok(Step::Nothing);
    };
    if *left == 0 {
        session.roll_back().await?;
        return Ok(Step::Later);
    }
    let Some(standing) = uploads::hold(session, &next.upload).await? else {
        session.roll_back().await?;
        return Ok(Step::Later);
    };
    let lives = next.lives(standing.is_there, standing.is_referred_to);
    let waiting = WaitingUpload::of(&next, lives, time_of_day(), parts_after);
    if let Some(waiting) = &waiting {
        session.rows(sqlx::query(LET_WAIT).bind(waiting.text())).await?;
    }
    if lives || waiting.is_some() || uploads::remove_parts(session, &next.upload, left).await? {
        session.rows(sqlx::query(UPLOAD_IS_DONE).bind(next.text()).bind(noted)).await?;
    }
    session.commit().await?;
    Ok(Step::Done)
}

async fn clear_one_bucket(session: &mut Session, left: &mut usize, keys: &mut usize) -> Result<Step, Trouble> {
    if !begin(session).await? {
        return Ok(Step::Nothing);
    }
    let rows = session.rows(sqlx::query(NEXT_BUCKET)).await?;
    let next = each(&rows, |row| Ok((row.text::<Bucket>("bucket")?, row.get::<String>("after")?, row.retention()?)))?;
    let Some((bucket, after, retention)) = next.into_iter().next() else {
        session.roll_back().await?;
        return Ok(Step::Nothing);
    };
    if *left == 0 || *keys == 0 {
        session.roll_back().await?;
        return Ok(Step::Later);
    }
    let kept = if locks::keep_all(session, &bucket).await? { Retention::Unlimited } else { retention };
    let page = Surplus::read(session, &bucket, &after, kept, *left, *keys).await?;
    let is_done = page.remove(session, &bucket, retention).await?;
    *left -= page.versions.len();
    *keys -= page.keys.min(*keys);
    match (&page.after, is_done) {
        // Another request has changed one of the keys.
        (_, false) => {
            session.roll_back().await?;
            return Ok(Step::Later);
        }
        (Some(after), true) => _ = session.rows(sqlx::query(GO_ON_AFTER).bind(bucket.as_str()).bind(after)).await?,
        (None, true) => _ = session.rows(sqlx::query(BUCKET_IS_DONE).bind(bucket.as_str())).await?,
    }
    session.commit().await?;
    Ok(Step::Done)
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
    ) -> Result<Self, Trouble> {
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
    async fn remove(&self, session: &mut Session, bucket: &Bucket, retention: Retention) -> Result<bool, Trouble> {
        if self.versions.is_empty() {
            return Ok(true);
        }
        let column = |number: fn(&(i64, i64, i64)) -> i64| self.versions.iter().map(number).collect::<Vec<i64>>();
        // The statement must begin after the wait, or it would not see a new retention.
        super::bucket::share(session, bucket).await?;
        let keys: BTreeSet<i64> = self.versions.iter().map(|(id, _, _)| *id).collect();
        let remove = sqlx::query(REMOVE)
            .bind(column(|(id, _, _)| *id))
            .bind(column(|(_, revision, _)| *revision))
            .bind(column(|(_, _, version)| *version))
            .bind(bucket.as_str())
            .bind(bind::retention(retention));
        Ok(Reading(&session.row(remove).await?).count()? == keys.len())
    }
}
