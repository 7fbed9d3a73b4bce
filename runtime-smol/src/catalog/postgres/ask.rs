//! Retries a request until it is done or its time is up, and reports whether it may have been done.
//!
//! Its [profile](lode_core::catalog::profile) says whether it may be sent again.

use std::time::Instant;

use lode_core::catalog::CatalogFailure;
use lode_core::catalog::interface::{Answer, Request};
use lode_core::catalog::profile::Effect;

use super::deletions::Followers;
use super::error::DbError;
use super::limits::{OVERTAKEN_LIMIT, PAUSE, REQUEST_LIMIT, SLOW_WRITE};
use super::pool::Pool;

/// How a request has ended.
#[expect(clippy::large_enum_variant, reason = "it is returned once, and never stored")]
pub(super) enum Ended {
    Outcome(Result<Answer, CatalogFailure>),
    /// Nothing was sent, because the pool is in this other generation.
    Reconnected {
        generation: u64,
        request: Request,
    },
}

/// How an attempt has ended, unless it has failed.
enum Attempted {
    Answer(Answer),
    /// Nothing was sent, because the pool is in this other generation.
    Fenced(u64),
}

/// What has happened in the attempts so far.
#[derive(Default)]
struct Attempts {
    /// How many attempts failed because another request was faster.
    overtaken: u32,
    /// Set if a write was sent and not answered, so that its outcome is unknown. Contains the reason.
    unanswered: Option<String>,
}

/// Carries out a request that has come at `began`. With `only_in`, nothing is sent unless the pool is in that generation.
/// With `unanswered`, it was sent before, in a group whose outcome is unknown for that reason.
pub(super) async fn ask(
    pool: &Pool,
    request: Request,
    only_in: Option<u64>,
    (began, mut followers): (Instant, Followers),
    unanswered: Option<String>,
) -> Ended {
    let mut attempts = Attempts::default();
    if let Some(error) = unanswered.map(DbError::Unanswered)
        && !(began.elapsed() < REQUEST_LIMIT && attempts.go_on_after(&error, &request))
    {
        return Ended::Outcome(Err(attempts.failure(error)));
    }
    loop {
        let is_alone = followers.is_empty();
        let attempted = attempt(pool, &request, only_in, &attempts, &mut followers).await;
        followers.tell(attempted.as_ref().err());
        let error = match attempted {
            Ok(Attempted::Answer(answer)) => return Ended::Outcome(Ok(answer)),
            Ok(Attempted::Fenced(generation)) => {
                return match attempts.unanswered {
                    Some(reason) => Ended::Outcome(Err(CatalogFailure::Unknown { reason })),
                    None => Ended::Reconnected { generation, request },
                };
            }
            Err(error) => error,
        };
        let is_in_time = began.elapsed() < REQUEST_LIMIT;
        // A refusal of a group may be that of a follower. The next attempt has none.
        let may_be_of_another = !is_alone && matches!(error, DbError::Refused(_) | DbError::Full(_));
        let goes_on = is_in_time && (may_be_of_another || attempts.go_on_after(&error, &request));
        if !goes_on {
            return Ended::Outcome(Err(attempts.failure(error)));
        }
        if !matches!(error, DbError::Overtaken(_)) {
            async_io::Timer::after(PAUSE).await;
        }
    }
}

impl Attempts {
    /// Whether to try again after this failed attempt.
    fn go_on_after(&mut self, error: &DbError, request: &Request) -> bool {
        match error {
            DbError::Overtaken(_) => {
                self.overtaken += 1;
                self.overtaken < OVERTAKEN_LIMIT
            }
            DbError::Lost(_) => true,
            // It is worth waiting to learn the outcome of a write that was sent before.
            DbError::Unreachable(_) | DbError::Refused(_) | DbError::Full(_) => self.unanswered.is_some(),
            DbError::Unanswered(reason) => {
                self.unanswered = Some(reason.clone());
                request.profile().effect != Effect::WritesOnce
            }
        }
    }

    fn failure(self, last: DbError) -> CatalogFailure {
        match self.unanswered {
            Some(reason) => CatalogFailure::Unknown { reason },
            None => last.into_failure(),
        }
    }
}

/// Makes one attempt on one connection.
async fn attempt(
    pool: &Pool,
    request: &Request,
    only_in: Option<u64>,
    before: &Attempts,
    followers: &mut Followers,
) -> Result<Attempted, DbError> {
    // A comparison writes only once in the life of a stale catalog, and reads must not wait behind writes for it.
    let writes = !matches!(request.profile().effect, Effect::Reads | Effect::Compares);
    let mut lease = if writes { pool.lease_for_writing().await? } else { pool.lease().await? };
    let superseded = || DbError::Lost("PostgreSQL was restarted, or another server has become the primary".to_owned());
    let generation = lease.generation().ok_or_else(superseded)?;
    if only_in.is_some_and(|expected| expected != generation) {
        lease.give_back();
        return Ok(Attempted::Fenced(generation));
    }
    let sent = Instant::now();
    let mut answer = followers.carry_out(&mut lease.session, request, before.overtaken > 0).await;
    // If its wait for the standby is cancelled, PostgreSQL reports a commit as done, with a mere warning. And a second
    // attempt may write nothing because it finds the commit of the first, which the standby may lack.
    if writes && answer.is_ok() && (sent.elapsed() > SLOW_WRITE || before.unanswered.is_some()) {
        answer = lease.session.wait_for_standbys().await.map_err(DbError::behind_the_write).and(answer);
    }
    // PostgreSQL looks at the witness before it waits for a table. A restore in one transaction may have replaced it meanwhile.
    if !writes && answer.is_ok() && sent.elapsed() > SLOW_WRITE {
        answer = lease.session.rows(sqlx::query("SELECT")).await.and(answer);
    }
    if answer.is_ok() && lease.generation().is_none() {
        return Err(if writes { superseded().behind_the_write() } else { superseded() });
    }
    match &answer {
        Ok(_) => lease.give_back(),
        Err(DbError::Lost(reason) | DbError::Unanswered(reason)) => pool.lost(reason),
        Err(error) => {
            // A missing table or key may be the first sign of a restore.
            if matches!(error, DbError::Refused(_)) {
                pool.admission.doubt();
            }
            if error.spares_the_connection() && lease.session.roll_back().await.is_ok() {
                lease.give_back();
            }
        }
    }
    answer.map(Attempted::Answer)
}
