//! Commits new current versions: one alone, or several of different keys in one bucket.
//!
//! This takes two statements, each in a transaction of its own. The first [reads](read) everything that the decisions depend on. The
//! second [writes](mod@write) each version, provided that none of that has changed:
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
//! If a commit has more to write, the keys are locked first, and everything runs in one transaction. That is so if it depends on
//! [uploads], if the bucket has [readers](super::history) of events, if it replaces the version `null`, or if the change log must
//! tell of it.

mod read;
mod watches;
mod write;

use std::collections::BTreeSet;

use futures::future::BoxFuture;
use lode_core::catalog::changes::Subject;
use lode_core::catalog::history::{Additions, Readers};
use lode_core::catalog::interface::{Answer, Commit, Request, VersionAnswer, VersionRequest};
use lode_core::catalog::uploads::NeededUpload;
use lode_core::catalog::uploads::table::Progress;
use lode_core::catalog::write::NotWritten;
use lode_core::catalog::{Written, origins};
use lode_core::object::Bucket;

pub(super) use self::read::Proposal;
use self::read::{Found, FoundBucket, FoundKey, read};
use self::write::{Accepted, Stored};
use super::at::At;
use super::error::DbError;
use super::session::Session;
use super::{additions, upload_table, uploads, versioning};

/// Locks keys in the given order. `$3` limits the waits for locks in this transaction, except for that of the bucket, which all
/// commits need.
const LOCK: &str = "
    SELECT lode.lock_key($1, key)
    FROM (SELECT CASE WHEN $3::text IS NOT NULL THEN set_config('lock_timeout', $3, true) END FROM lode.share_bucket($1) OFFSET 0) timeout,
         unnest((SELECT $2::text[])) key";

/// How long several commits wait for a lock. Then each tries alone, so that one busy key does not hold up the others.
const SHARED_LOCK_TIMEOUT: &str = "100ms";

/// How commits are carried out.
#[derive(Debug, Clone, Copy)]
pub(super) struct Options {
    /// Whether the keys are locked before they are read, so that no other request can overtake the commits.
    pub(super) locks_first: bool,
    /// Whether the readers of the bucket hear of the commits.
    pub(super) has_events: bool,
}

/// What the commits have written so far.
struct Applied {
    /// For each accepted commit. `None` if another request was faster.
    written: Vec<Option<Written>>,
    /// These must be stored before the transaction ends.
    additions: Additions,
}

impl<'a> Proposal<'a> {
    /// `None` if the request is no commit.
    pub(super) fn of(request: &'a Request) -> Option<Self> {
        let request = request.without_cause();
        let wants_delete_marker = matches!(request, Request::Version(VersionRequest::CommitMarker(_)));
        request.as_commit().map(|commit| Self { commit, wants_delete_marker })
    }

    /// Whether [`commit_all`] can take it. Commits with uploads or origins need checks and locks of their own.
    pub(super) fn can_be_shared(self) -> bool {
        let Commit { path, state, .. } = self.commit;
        NeededUpload::for_write(path, state).is_empty() && self.commit.origin().is_none()
    }
}

/// Writes the version if the rules allow it.
///
/// The future is boxed so that it is compiled once, and not for each caller.
pub(super) fn commit<'a>(
    session: &'a mut Session,
    proposal: Proposal<'a>,
    options: Options,
) -> BoxFuture<'a, Result<Answer, DbError>> {
    Box::pin(commit_alone(session, proposal, options))
}

async fn commit_alone(session: &mut Session, proposal: Proposal<'_>, options: Options) -> Result<Answer, DbError> {
    let commit = proposal.commit;
    let needed = NeededUpload::for_write(&commit.path, &commit.state);
    uploads::share_needed(session, commit, &needed).await?;
    let Found { mut bucket, keys } = lock_and_read(session, &commit.path.bucket, &[proposal], options).await?;
    let key = &keys[0];
    // The key is locked if the commit replaces the version `null`.
    if options.has_events && bucket.readers.is_none() && key.rules.replaces_null() && key.current.is_some() {
        bucket.readers = Box::pin(Readers::of_import(&mut At { session, now: bucket.now }, commit)).await?;
    }
    let version = match key.decide(&bucket) {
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
    if let Some(origin) = &key.origin
        && Box::pin(origins::is_taken(
            &mut At { session, now: bucket.now },
            bucket.now,
            &commit.path,
            origin,
            key.rules,
        ))
        .await?
    {
        // The version in the way may be this one, from an attempt that got no answer.
        if read(session, bucket.name, &[proposal]).await?.keys[0].revision != key.revision {
            return Err(overtaken(commit));
        }
        session.roll_back().await?;
        return Ok(Answer::PreconditionFailed);
    }
    if !uploads::are_met(session, &needed).await? {
        session.roll_back().await?;
        return Ok(Answer::NoSuchUpload);
    }
    let mut applied = apply(session, &bucket, vec![Accepted { key, version, earliest: None }], None).await?;
    let written = applied.written.pop().flatten().ok_or_else(|| overtaken(commit))?;
    uploads::refer(session, commit, &needed).await?;
    if let Some((progress, at)) = Progress::for_commit(commit, version, key.rules).zip(written.written) {
        upload_table::advance(session, at, commit, &progress).await?;
    }
    additions::store(session, &applied.additions).await?;
    session.commit().await?;
    Ok(Answer::Version(VersionAnswer::Written(written)))
}

/// Carries out proposals that [can be shared](Proposal::can_be_shared), for different keys of this bucket. Returns the answer to
/// each, or `None` if another request was faster and nothing was done for it.
pub(super) async fn commit_all(
    session: &mut Session,
    bucket: &Bucket,
    proposals: &[Proposal<'_>],
) -> Result<Vec<Option<Answer>>, DbError> {
    let options = Options { locks_first: false, has_events: true };
    let Found { bucket, keys } = lock_and_read(session, bucket, proposals, options).await?;
    let decisions: Vec<_> = keys.iter().map(|key| key.decide(&bucket)).collect();
    let mut accepted = Vec::new();
    for (key, decision) in keys.iter().zip(&decisions) {
        if let Ok(version) = *decision {
            accepted.push(Accepted { key, version, earliest: None });
        }
    }
    let mut written = Vec::new();
    if accepted.is_empty() {
        session.roll_back().await?;
    } else {
        let applied = apply(session, &bucket, accepted, lock_timeout(proposals)).await?;
        additions::store(session, &applied.additions).await?;
        session.commit().await?;
        written = applied.written;
    }
    if decisions.iter().any(|decision| matches!(decision, Err(NotWritten::WrittenBefore(_)))) {
        session.wait_for_standbys().await.map_err(DbError::behind_the_write)?;
    }
    let mut written = written.into_iter();
    let answer = |decision: Result<_, NotWritten>| match decision {
        Ok(_) => written.next().flatten().map(VersionAnswer::Written).map(Answer::Version),
        Err(why) => Some(why.into()),
    };
    Ok(decisions.into_iter().map(answer).collect())
}

/// Reads for the proposals, and locks their keys if they need a transaction.
async fn lock_and_read<'a>(
    session: &mut Session,
    bucket: &'a Bucket,
    proposals: &[Proposal<'a>],
    options: Options,
) -> Result<Found<'a>, DbError> {
    let expects_readers = options.has_events && session.bucket_with_readers.as_ref() == Some(bucket);
    let mut needs_lock = options.locks_first || expects_readers;
    loop {
        if needs_lock {
            lock(session, bucket, proposals).await?;
        }
        let mut found = read(session, bucket, proposals).await?;
        if !options.has_events {
            found.bucket.readers = None;
        } else if found.bucket.readers.is_some() {
            session.bucket_with_readers = Some(bucket.clone());
        } else if expects_readers {
            session.bucket_with_readers = None;
        }
        // The version that is replaced must stay the same, and go in the same transaction. So must a mark for the change log.
        let writes_more = |key: &FoundKey<'_>| key.rules.replaces_null() || key.is_logged();
        if needs_lock || (found.bucket.readers.is_none() && !found.keys.iter().any(writes_more)) {
            return Ok(found);
        }
        needs_lock = true;
    }
}

/// Locks the keys, in a transaction that may have begun already. They are locked in order, so that two groups do not deadlock.
async fn lock(session: &mut Session, bucket: &Bucket, proposals: &[Proposal<'_>]) -> Result<(), DbError> {
    if !session.is_writing() {
        session.begin().await?;
    }
    let keys: BTreeSet<&str> = proposals.iter().map(|proposal| proposal.commit.path.key.as_str()).collect();
    let statement = sqlx::query(LOCK).bind(bucket.as_str()).bind(Vec::from_iter(keys)).bind(lock_timeout(proposals));
    session.rows(statement).await.map(drop)
}

fn lock_timeout(proposals: &[Proposal<'_>]) -> Option<&'static str> {
    (proposals.len() > 1).then_some(SHARED_LOCK_TIMEOUT)
}

/// Writes the accepted versions, and removes those that they displace.
async fn apply<'a>(
    session: &mut Session,
    bucket: &'a FoundBucket<'_>,
    mut accepted: Vec<Accepted<'a>>,
    lock_timeout: Option<&str>,
) -> Result<Applied, DbError> {
    let mut watches = Vec::new();
    if let Some(readers) = &bucket.readers {
        watches = watches::begin(session, bucket, readers, &accepted).await?;
    }
    for (accepted, watch) in accepted.iter_mut().zip(&watches) {
        accepted.earliest = Some(watch.time());
    }
    let mut replaced = Vec::new();
    for Accepted { key, .. } in &accepted {
        let mut null_versions = Vec::new();
        if key.rules.replaces_null() {
            null_versions = versioning::remove_null(session, &key.commit.path, key.rules).await?;
        }
        replaced.push(null_versions);
    }
    let stored = write::write(session, bucket, &accepted, lock_timeout).await?;
    let mut applied = Applied { written: Vec::new(), additions: Additions::default() };
    for (index, (stored, replaced)) in stored.into_iter().zip(replaced).enumerate() {
        let Accepted { key, version, .. } = accepted[index];
        let Some(Stored { mut written, sequence }) = stored else {
            // The transaction may have removed versions for this commit, so all of it must be rolled back.
            if session.is_writing() {
                return Err(overtaken(key.commit));
            }
            applied.written.push(None);
            continue;
        };
        written.garbage.splice(..0, replaced);
        if key.is_logged() {
            applied.additions.marks.push(Subject::Version { path: key.commit.path.clone(), version });
        }
        if let Some((watch, sequence)) = watches.get(index).zip(sequence) {
            watch.end_commit(&mut written, sequence, &mut applied.additions);
        }
        applied.written.push(Some(written));
    }
    Ok(applied)
}

fn overtaken(commit: &Commit) -> DbError {
    DbError::Overtaken(format!("too many requests write {} at the same time", commit.path))
}
