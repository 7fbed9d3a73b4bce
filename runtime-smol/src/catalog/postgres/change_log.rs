//! The subjects of the [change log](lode_core::catalog::changes).
//!
//! The row of a subject is locked after the row that it is about. Whoever clears marks waits for no lock: a locked subject is
//! about to change, or to be cleared by another server. So these locks cause no deadlock.

use lode_core::catalog::BucketRecord;
use lode_core::catalog::changes::{Change, ChangePage, LimitPeriod, Subject, Watched};
use lode_core::catalog::history::{Additions, Watch, is_meant};
use lode_core::catalog::interface::{Answer, ChangeLogRequest, Request, RunAnswer};
use lode_core::catalog::runs::BlobRange;

use super::at::At;
use super::commit::{self, Options, Proposal};
use super::dispatch::carry_out_unmarked;
use super::error::DbError;
use super::history::{self, Caused};
use super::row::each;
use super::session::Session;
use super::whereabouts::{self, Sought};
use super::{additions, bind, bucket, read};

/// Each request for a checkpoint raises its revision.
const ADOPT: &str = "
    INSERT INTO lode.changes AS c (subject, revision, is_marked)
    SELECT * FROM unnest($1::text[], $2::bigint[], $3::boolean[]) AS given (subject, revision, is_marked)
    ORDER BY subject COLLATE \"C\"
    ON CONFLICT (subject) DO UPDATE
    SET revision = greatest(c.revision + (c.subject = 'all subjects')::int, excluded.revision),
        is_marked = c.is_marked OR excluded.is_marked";

/// The SELECT does not see the rows that are being added. Their revision is the present time.
const VOID: &str = "
    WITH state AS MATERIALIZED (SELECT is_stale, lode.millis() AS now FROM lode.catalog_state), added AS (
        INSERT INTO lode.changes SELECT subject, now, TRUE FROM state, unnest($1::text[]) subject WHERE NOT is_stale
        ORDER BY subject COLLATE \"C\" ON CONFLICT DO NOTHING
    )
    SELECT is_stale, now, ARRAY(
        SELECT coalesce((SELECT revision FROM lode.changes c WHERE c.subject = given.subject), now)
        FROM unnest($1::text[]) WITH ORDINALITY AS given (subject, place) ORDER BY place
    ) AS revisions FROM state";

macro_rules! with_unchanged {
    ($statement:literal) => {
        concat!(
            "
    WITH unchanged AS MATERIALIZED (
        SELECT c.subject FROM unnest($1::text[], $2::bigint[]) AS given (subject, revision)
        JOIN lode.changes c ON c.subject = given.subject AND c.revision = given.revision FOR UPDATE OF c SKIP LOCKED
    ) ",
            $statement
        )
    };
}

const LOGGED: &str =
    with_unchanged!("UPDATE lode.changes c SET is_marked = FALSE FROM unchanged WHERE c.subject = unchanged.subject");

const FORGET: &str = with_unchanged!("DELETE FROM lode.changes c USING unchanged WHERE c.subject = unchanged.subject");

const LIST: &str = "SELECT subject, revision FROM lode.changes WHERE subject > $1 ORDER BY subject LIMIT $2";

const LIST_MARKED: &str =
    "SELECT subject, revision FROM lode.changes WHERE is_marked AND subject > $1 ORDER BY subject LIMIT $2";

/// The highest revision of the subjects `$2`. There is no row if the bucket `$1` has no versions. It may have very many keys without
/// versions, so one with 1,000 keys is assumed to have some.
const LIMIT_SINCE: &str = "
    WITH first AS MATERIALIZED (SELECT id FROM lode.keys WHERE bucket = $1 ORDER BY key LIMIT 1000)
    SELECT (SELECT max(revision) FROM lode.changes WHERE subject = ANY ($2::text[])) AS since
    WHERE (SELECT count(*) FROM first) = 1000
        OR EXISTS (SELECT FROM first WHERE EXISTS (SELECT FROM lode.versions WHERE key_id = first.id OFFSET 0))";

const IS_PARTIAL: &str = "SELECT FROM lode.catalog_state WHERE is_stale OR may_lack_objects";

/// Carries out the request, and marks what it has changed in the same transaction. With `locked`, it locks what it reads.
pub(super) async fn carry_out(session: &mut Session, request: &Request, locked: bool) -> Result<Answer, DbError> {
    let caused = (request.without_cause(), request.cause());
    let request = request.without_cause();
    if let Some(sought) = Sought::by(request) {
        return Ok(whereabouts::locate(session, &sought.id.bucket, &[sought]).await?.swap_remove(0));
    }
    if is_meant(request) {
        return history::answer(session, request).await;
    }
    if let Some(proposal) = Proposal::of(request) {
        return commit::commit(session, proposal, Options { locks_first: locked, has_events: true }).await;
    }
    let Some(watched) = Watched::new(request) else { return unmarked(session, request, locked).await };
    session.begin().await?;
    session.keep_open(true);
    let marked = Box::pin(carry_out_watched(session, caused, watched, locked)).await;
    session.keep_open(false);
    let answer = marked?;
    session.commit().await?;
    Ok(answer)
}

async fn carry_out_watched(
    session: &mut Session,
    caused @ (request, _): Caused<'_>,
    watched: Watched<'_>,
    locked: bool,
) -> Result<Answer, DbError> {
    if !history::lock(session, request).await? {
        return carry_out_and_mark(session, request, watched, locked).await;
    }
    let mut at = At::now(session).await?;
    let readers = history::readers(&mut at, request).await?;
    let watch = history::begin(&mut at, readers.as_ref(), caused).await?;
    let answer = if watch.as_ref().is_some_and(Watch::marks_itself) {
        unmarked(at.session, request, false).await?
    } else {
        carry_out_and_mark(at.session, request, watched, false).await?
    };
    history::end(&mut at, watch, answer).await
}

async fn carry_out_and_mark(
    session: &mut Session,
    request: &Request,
    watched: Watched<'_>,
    locked: bool,
) -> Result<Answer, DbError> {
    let mut before = None;
    if let Some(name) = watched.bucket_to_read() {
        bucket::hold(session, [name]).await?;
        before = bucket::record(session, name).await?;
    }
    let removed = match watched.version_to_read() {
        Some((path, version)) => read::found(session, path, Some(version)).await?.map(|found| found.record),
        None => None,
    };
    let answer = unmarked(session, request, locked).await?;
    if let Some(before) = before.as_ref().filter(|before| watched.ends_limit(before, &answer)) {
        mark_limit(session, before).await?;
    }
    mark(session, watched.changed_subjects(before.as_ref(), removed.as_ref(), &answer)).await?;
    Ok(answer)
}

/// Marks the [period](LimitPeriod) of the limit in this record, which ends now. The transaction must hold the bucket.
async fn mark_limit(session: &mut Session, record: &BucketRecord) -> Result<(), DbError> {
    if record.bucket.is_hidden() {
        return Ok(());
    }
    let subjects = Subject::setting_limit(&record.bucket).map(|subject| subject.to_string());
    let rows = session.rows(sqlx::query(LIMIT_SINCE).bind(record.bucket.as_str()).bind(Vec::from(subjects))).await?;
    let Some(since) = each(&rows, |row| row.optional_time("since"))?.pop() else { return Ok(()) };
    mark(session, vec![Subject::Limit(LimitPeriod::new(record, since))]).await
}

pub(super) async fn mark(session: &mut Session, marks: Vec<Subject>) -> Result<(), DbError> {
    additions::store(session, &Additions { marks, ..Additions::default() }).await
}

/// Marks the ranges of void blobs that the catalog does not have yet.
pub(super) async fn void(session: &mut Session, ranges: &[BlobRange]) -> Result<Answer, DbError> {
    let subjects: Vec<String> = ranges.iter().map(|ids| Subject::Void(*ids).to_string()).collect();
    let rows = session.write(sqlx::query(VOID).bind(subjects)).await?;
    let answers = each(&rows, |row| {
        let revisions = row.get::<Vec<i64>>("revisions")?.into_iter().map(i64::unsigned_abs).collect();
        Ok(Answer::Run(RunAnswer::voided(row.time("now")?, (!row.get::<bool>("is_stale")?).then_some(revisions))))
    });
    answers?.pop().ok_or_else(|| DbError::Refused("the table lode.catalog_state is empty".to_owned()))
}

pub(super) async fn answer(session: &mut Session, request: &ChangeLogRequest) -> Result<Answer, DbError> {
    let (statement, changes) = match request {
        ChangeLogRequest::List { only_marked, after, limit } => {
            let after = after.as_ref().map(ToString::to_string).unwrap_or_default();
            return list(session, if *only_marked { LIST_MARKED } else { LIST }, after, *limit).await;
        }
        ChangeLogRequest::Logged(changes) => (LOGGED, changes),
        ChangeLogRequest::Forget(changes) => (FORGET, changes),
        ChangeLogRequest::Adopt(changes) => (ADOPT, changes),
    };
    let (subjects, revisions): (Vec<_>, Vec<_>) =
        changes.iter().map(|change| (change.subject.to_string(), bind::number(change.revision))).unzip();
    let mut statement = sqlx::query(statement).bind(subjects).bind(revisions);
    if matches!(request, ChangeLogRequest::Adopt(_)) {
        statement =
            statement.bind(changes.iter().map(|change| change.subject.is_marked_when_adopted()).collect::<Vec<_>>());
    }
    session.write(statement).await?;
    Ok(Answer::Done)
}

/// This boxes its future, because it is part of a recursion. That also keeps the compiler from copying the code of every
/// request into each caller's codegen unit.
pub(super) fn unmarked<'a>(
    session: &'a mut Session,
    request: &'a Request,
    locked: bool,
) -> futures::future::BoxFuture<'a, Result<Answer, DbError>> {
    Box::pin(carry_out_unmarked(session, request, locked))
}

/// Carries out a request with its marks and events, as a [part](Session::nest) of the running transaction.
pub(super) fn nested<'a>(
    session: &'a mut Session,
    request: &'a Request,
) -> futures::future::BoxFuture<'a, Result<Answer, DbError>> {
    Box::pin(async move {
        let was_nested = session.nest(true);
        let answer = carry_out(session, request, false).await;
        session.nest(was_nested);
        answer
    })
}

async fn list(session: &mut Session, select: &'static str, after: String, limit: usize) -> Result<Answer, DbError> {
    let rows = session.rows(sqlx::query(select).bind(after).bind(bind::limit(limit))).await?;
    let changes = each(&rows, |row| {
        Ok(Change { subject: row.text("subject")?, revision: row.get::<i64>("revision")?.unsigned_abs() })
    })?;
    // Every API server looks for marks all the time, and mostly finds none.
    let is_partial = !changes.is_empty() && !session.rows(sqlx::query(IS_PARTIAL)).await?.is_empty();
    Ok(Answer::ChangeLog(ChangePage { changes, is_partial }))
}
