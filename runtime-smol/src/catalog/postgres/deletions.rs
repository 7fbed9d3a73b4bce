//! Lets deletions that wait at the same time share a transaction, and keeps some connections free of them.
//!
//! A deletion that gets a turn takes others of its bucket along, as its [`Followers`]. It locks all their keys in order, so that
//! two groups do not deadlock. Then each runs as it would alone, with a savepoint in the place of its transaction.

use std::collections::BTreeSet;
use std::pin::pin;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::{Duration, Instant};

use futures::channel::oneshot;
use futures::future::{Either, select};
use lode_core::catalog::interface::{Answer, Request, VersionRequest};
use lode_core::catalog::{CatalogFailure, LifecycleRequest, LockRequest, State};
use lode_core::object::ObjectPath;

use super::ask::Ended;
use super::error::DbError;
use super::limits::{DELETING_CONNECTIONS, REQUEST_LIMIT};
use super::pool::Pool;
use super::session::Session;
use super::turns::Turns;
use super::{ask, change_log};
use crate::base::clock::within;

/// With more than 64 savepoints in a transaction, PostgreSQL gets slower for everybody.
const MOST_FOLLOWERS: usize = 31;

/// After this time a group leaves its other followers behind, because writers of its keys wait for it.
const GROUP_LIMIT: Duration = Duration::from_millis(150);

const LOCK_KEYS: &str = "SELECT lode.lock_key($1, key) FROM unnest($2::text[]) key";

/// The deletions of one catalog.
#[derive(Debug)]
pub(super) struct Deletions {
    turns: Arc<Turns>,
    waiting: Mutex<Vec<Waiting>>,
}

#[derive(Debug)]
struct Waiting {
    request: Request,
    only_in: Option<u64>,
    told: oneshot::Sender<Told>,
}

#[derive(Debug, Clone)]
enum Told {
    Outcome(Result<Answer, CatalogFailure>),
    /// It may have been done. Each tries to learn that alone.
    Unanswered(String),
    /// Nothing was done. If the group has failed, each goes on alone, so that one bad write does not affect the others.
    NotDone {
        may_join: bool,
    },
}

/// The deletions that go with one attempt of another. If this is dropped, their outcome is unknown.
#[derive(Default)]
pub(super) struct Followers {
    all: Vec<Waiting>,
    /// Those of the first ones. They count only after the commit.
    answers: Vec<Answer>,
}

impl Deletions {
    pub(super) fn new() -> Self {
        Self { turns: Turns::new(DELETING_CONNECTIONS), waiting: Mutex::default() }
    }

    /// Carries out any request. With `only_in`, nothing is sent unless the pool is in that generation.
    pub(super) async fn ask(&self, pool: &Pool, request: Request, only_in: Option<u64>) -> Ended {
        let (began, mut followers, mut may_join) = (Instant::now(), Followers::default(), true);
        let mut unanswered = None;
        let _turn = loop {
            let Some(path) = deleted_by(&request) else { break None };
            let turn = within(REQUEST_LIMIT.saturating_sub(began.elapsed()), self.turns.take());
            let turn = match if may_join { self.wait(&request, only_in, turn).await } else { Ok(turn.await) } {
                Ok(Some(turn)) => turn,
                Ok(None) => {
                    let reason = format!("all {DELETING_CONNECTIONS} connections for deletions are in use");
                    return Ended::Outcome(Err(CatalogFailure::Unavailable { reason }));
                }
                Err(Told::Outcome(outcome)) => return Ended::Outcome(outcome),
                Err(Told::Unanswered(reason)) => {
                    unanswered = Some(reason);
                    break None;
                }
                Err(Told::NotDone { may_join: again }) => {
                    may_join = again;
                    continue;
                }
            };
            if may_join {
                followers.all = self.take_followers(path, only_in);
            }
            break Some(turn);
        };
        ask::ask(pool, request, only_in, (began, followers), unanswered).await
    }

    /// Waits for `turn`, unless another deletion takes this one along.
    async fn wait<T>(&self, request: &Request, only_in: Option<u64>, turn: impl Future<Output = T>) -> Result<T, Told> {
        let (told, mut heard) = oneshot::channel();
        self.waiting().push(Waiting { request: request.clone(), only_in, told });
        let heard = match select(&mut heard, pin!(turn)).await {
            Either::Left((heard, _)) => heard,
            Either::Right((turn, heard)) => {
                if self.waiting().extract_if(.., |other| other.told.is_connected_to(heard)).count() > 0 {
                    return Ok(turn);
                }
                drop(turn);
                heard.await
            }
        };
        Err(heard.unwrap_or_else(|_| Told::Unanswered("its transaction was abandoned".to_owned())))
    }

    fn take_followers(&self, path: &ObjectPath, only_in: Option<u64>) -> Vec<Waiting> {
        let fits = |other: &mut Waiting| {
            other.only_in == only_in && deleted_by(&other.request).is_some_and(|other| other.bucket == path.bucket)
        };
        self.waiting().extract_if(.., fits).take(MOST_FOLLOWERS).collect()
    }

    /// Those whose callers still wait, the oldest first.
    fn waiting(&self) -> MutexGuard<'_, Vec<Waiting>> {
        let mut waiting = self.waiting.lock().unwrap_or_else(PoisonError::into_inner);
        waiting.retain(|waiting| !waiting.told.is_canceled());
        waiting
    }
}

impl Followers {
    pub(super) const fn is_empty(&self) -> bool {
        self.all.is_empty()
    }

    /// Like [`change_log::carry_out`], and carries out the followers in the same transaction.
    pub(super) async fn carry_out(
        &mut self,
        session: &mut Session,
        request: &Request,
        locked: bool,
    ) -> Result<Answer, DbError> {
        let Some(path) = deleted_by(request).filter(|_| !self.all.is_empty()) else {
            return change_log::carry_out(session, request, locked).await;
        };
        let paths = self.all.iter().filter_map(|follower| deleted_by(&follower.request)).chain([path]);
        let keys = Vec::from_iter(BTreeSet::from_iter(paths.map(|path| path.key.as_str())));
        session.begin().await?;
        session.rows(sqlx::query(LOCK_KEYS).bind(path.bucket.as_str()).bind(keys)).await?;
        session.group(true);
        let answer = Box::pin(self.carry_out_each(session, request)).await;
        session.group(false);
        let answer = answer?;
        session.commit().await.map(|()| answer)
    }

    async fn carry_out_each(&mut self, session: &mut Session, first: &Request) -> Result<Answer, DbError> {
        let began = Instant::now();
        let answer = change_log::carry_out(session, first, false).await?;
        while let Some(next) = self.all.get(self.answers.len()).filter(|_| began.elapsed() < GROUP_LIMIT) {
            self.answers.push(change_log::carry_out(session, &next.request, false).await?);
        }
        Ok(answer)
    }

    /// The attempt has ended, with this error or without one. Later attempts have no followers.
    pub(super) fn tell(&mut self, error: Option<&DbError>) {
        let of_all = error.map(|error| match error {
            DbError::Unanswered(reason) => Told::Unanswered(reason.clone()),
            DbError::Unreachable(reason) => Told::Outcome(Err(CatalogFailure::Unavailable { reason: reason.clone() })),
            DbError::Lost(_) => Told::NotDone { may_join: true },
            DbError::Overtaken(_) | DbError::Refused(_) | DbError::Full(_) => Told::NotDone { may_join: false },
        });
        let mut answers = self.answers.drain(..).map(|answer| Told::Outcome(Ok(answer)));
        for follower in self.all.drain(..) {
            let told = of_all.clone().or_else(|| answers.next()).unwrap_or(Told::NotDone { may_join: true });
            let _caller_may_be_gone = follower.told.send(told);
        }
    }
}

/// The key that a request deletes, or removes a version of. Hidden buckets are left out: their writes lock more than a key.
fn deleted_by(request: &Request) -> Option<&ObjectPath> {
    let request = request.without_cause();
    let path = if let Request::Version(VersionRequest::Commit(commit) | VersionRequest::CommitMarker(commit)) = request
    {
        (commit.state == State::Tombstone).then_some(&commit.path)
    } else if let Request::Version(VersionRequest::Remove { path, .. })
    | Request::Lock(LockRequest::Remove { path, .. })
    | Request::Lifecycle(LifecycleRequest::RemoveHidden { path, .. }) = request
    {
        Some(path)
    } else {
        None
    };
    path.filter(|path| !path.bucket.is_hidden())
}
