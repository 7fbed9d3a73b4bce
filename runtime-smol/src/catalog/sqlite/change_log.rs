//! The subjects of the [change log](lode_core::catalog::changes). Writes run inside a transaction.

use lode_core::base::time::WallTime;
use lode_core::catalog::BucketRecord;
use lode_core::catalog::changes::{Change, ChangePage, LimitPeriod, Subject, Watched};
use lode_core::catalog::history::{self, Watch, at_once};
use lode_core::catalog::interface::{Answer, ChangeLogRequest, Request, RunAnswer};
use lode_core::catalog::runs::BlobRange;
use rusqlite::{Connection, OptionalExtension as _, params};

use super::at::{At, snapshot};
use super::commit::as_commit;
use super::request::carry_out_unmarked;
use super::{bucket, read, row};

type Result<T> = std::result::Result<T, rusqlite::Error>;

const MARK: &str = "
    INSERT INTO changes (subject, revision, is_marked) VALUES (?1, ?2, 1)
    ON CONFLICT DO UPDATE SET revision = max(revision + 1, excluded.revision), is_marked = 1";

/// Each request for a checkpoint raises its revision.
const ADOPT: &str = "
    INSERT INTO changes (subject, revision, is_marked) VALUES (?1, ?2, ?3)
    ON CONFLICT DO UPDATE
    SET revision = max(revision + (subject = 'all subjects'), excluded.revision), is_marked = is_marked OR ?3";

const LIST: &str = "SELECT subject, revision FROM changes WHERE subject > ?1 ORDER BY subject LIMIT ?2";

const LIST_MARKED: &str = "
    SELECT subject, revision FROM changes INDEXED BY marked_changes WHERE is_marked AND subject > ?1
    ORDER BY subject LIMIT ?2";

/// The higher revision of two subjects. There is no row if the bucket `?1` has no versions.
const LIMIT_SINCE: &str = "
    SELECT (SELECT max(revision) FROM changes WHERE subject IN (?2, ?3)) FROM buckets b
    WHERE name = ?1 AND EXISTS (SELECT 1 FROM versions WHERE bucket = b.id)";

/// Runs the request with `now` as the catalog's time, and marks what it has changed. A write must be inside a transaction.
pub(super) fn carry_out(connection: &Connection, now: WallTime, request: &Request) -> Result<Answer> {
    let cause = request.cause();
    let request = request.without_cause();
    let mut at = At { connection, now };
    if history::is_meant(request) {
        let _same_state = snapshot(connection)?;
        return at_once(history::answer(&mut at, now, request));
    }
    // Commits see to their readers themselves.
    let bucket = history::watched_bucket(request).filter(|_| as_commit(request).is_none());
    let Some(readers) = bucket.map(|bucket| at.readers(bucket)).transpose()?.flatten() else {
        return carry_out_and_mark(connection, now, request);
    };
    let watch = at_once(Watch::begin(&mut at, now, &readers, request, cause))?;
    let answer = if watch.marks_itself() { carry_out_unmarked } else { carry_out_and_mark }(connection, now, request)?;
    at_once(watch.end(&mut at, answer))
}

fn carry_out_and_mark(connection: &Connection, now: WallTime, request: &Request) -> Result<Answer> {
    let Some(watched) = Watched::new(request) else { return carry_out_unmarked(connection, now, request) };
    let before = watched.bucket_to_read().map(|name| bucket::record(connection, name)).transpose()?.flatten();
    let removed = match watched.version_to_read() {
        Some((path, version)) => read::found(connection, path, Some(version))?.map(|found| found.record),
        None => None,
    };
    let answer = carry_out_unmarked(connection, now, request)?;
    if let Some(before) = before.as_ref().filter(|before| watched.ends_limit(before, &answer)) {
        mark_limit(connection, now, before)?;
    }
    for subject in watched.changed_subjects(before.as_ref(), removed.as_ref(), &answer) {
        mark(connection, now, &subject)?;
    }
    Ok(answer)
}

/// Marks the [period](LimitPeriod) of the limit in this record, which ends now.
fn mark_limit(connection: &Connection, now: WallTime, record: &BucketRecord) -> Result<()> {
    if record.bucket.is_hidden() {
        return Ok(());
    }
    let [first, second] = Subject::setting_limit(&record.bucket).map(|subject| subject.to_string());
    let mut select = connection.prepare_cached(LIMIT_SINCE)?;
    let found = select.query_row(params![record.bucket.as_str(), first, second], |found| row::optional(found, 0));
    let Some(since) = found.optional()? else { return Ok(()) };
    mark(connection, now, &Subject::Limit(LimitPeriod::new(record, since)))
}

pub(super) fn mark(connection: &Connection, now: WallTime, subject: &Subject) -> Result<()> {
    connection.prepare_cached(MARK)?.execute(params![subject.to_string(), row::time(now)?]).map(drop)
}

/// Marks the ranges of void blobs that the catalog does not have yet.
pub(super) fn void(connection: &Connection, now: WallTime, ranges: &[BlobRange]) -> Result<Answer> {
    if super::identity::is_stale(connection)? {
        return Ok(Answer::Run(RunAnswer::voided(now, None)));
    }
    let mut add = connection.prepare_cached("INSERT INTO changes VALUES (?1, ?2, 1) ON CONFLICT DO NOTHING")?;
    let mut read = connection.prepare_cached("SELECT revision FROM changes WHERE subject = ?1")?;
    let revisions = ranges.iter().map(|ids| {
        let subject = Subject::Void(*ids).to_string();
        add.execute(params![subject, row::time(now)?])?;
        read.query_row([subject], |found| row::value(found, 0))
    });
    Ok(Answer::Run(RunAnswer::voided(now, Some(revisions.collect::<Result<_>>()?))))
}

pub(super) fn answer(connection: &Connection, request: &ChangeLogRequest) -> Result<Answer> {
    let (statement, changes) = match request {
        ChangeLogRequest::List { only_marked, after, limit } => {
            let after = after.as_ref().map(ToString::to_string).unwrap_or_default();
            return list(connection, if *only_marked { LIST_MARKED } else { LIST }, &after, *limit);
        }
        ChangeLogRequest::Logged(changes) => {
            ("UPDATE changes SET is_marked = 0 WHERE subject = ?1 AND revision = ?2 AND is_marked", changes)
        }
        ChangeLogRequest::Forget(changes) => ("DELETE FROM changes WHERE subject = ?1 AND revision = ?2", changes),
        ChangeLogRequest::Adopt(changes) => {
            let mut adopt = connection.prepare_cached(ADOPT)?;
            for Change { subject, revision } in changes {
                adopt.execute(params![
                    subject.to_string(),
                    row::number(*revision)?,
                    subject.is_marked_when_adopted()
                ])?;
            }
            return Ok(Answer::Done);
        }
    };
    let mut statement = connection.prepare_cached(statement)?;
    for Change { subject, revision } in changes {
        statement.execute(params![subject.to_string(), row::number(*revision)?])?;
    }
    Ok(Answer::Done)
}

fn list(connection: &Connection, select: &str, after: &str, limit: usize) -> Result<Answer> {
    let mut select = connection.prepare_cached(select)?;
    let rows = select.query_map(params![after, row::limit(limit)], |found| {
        Ok(Change { subject: row::value(found, 0)?, revision: row::value(found, 1)? })
    })?;
    let changes = rows.collect::<Result<_>>()?;
    let mut partial = connection.prepare_cached("SELECT 1 FROM catalog_state WHERE is_stale OR may_lack_objects")?;
    Ok(Answer::ChangeLog(ChangePage { changes, is_partial: partial.exists(())? }))
}
