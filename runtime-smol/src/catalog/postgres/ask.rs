//! Retries a request until it is done or its time is up, and reports whether it may have been done.
//!
//! Its [profile](lode_core::catalog::profile) says whether it may be sent again.

use std::time::{Duration, Instant};

use lode_core::catalog::origins::{self, Wanted};
use lode_core::catalog::profile::Effect;
use lode_core::catalog::removal::Remover;
use lode_core::catalog::uploads::query_of_uploads;
use lode_core::catalog::{CatalogAnswer, CatalogFailure, CatalogRequest, records};

use super::deletions::Followers;
use super::error::DbError;
use super::limits::{OVERTAKEN_LIMIT, PAUSE, REQUEST_LIMIT, SLOW_WRITE};
use super::pool::Pool;
use super::read::Listed;
use super::records::run;
use super::session::Session;
use super::{
    bucket, change_log, clearing, commit, copies, garbage, identity, lifecycle, locks, read, remove, restore, settings,
    settle, share, sizes, tombstones, versioning, versions,
};
use crate::catalog::Asked;

/// How an attempt has ended, unless it has failed.
enum Attempted {
    Answer(CatalogAnswer),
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
    request: CatalogRequest,
    only_in: Option<u64>,
    (began, mut followers): (Instant, Followers),
    unanswered: Option<String>,
) -> Asked {
    let mut attempts = Attempts::default();
    if let Some(error) = unanswered.map(DbError::Unanswered)
        && !(began.elapsed() < REQUEST_LIMIT && attempts.go_on_after(&error, &request))
    {
        return Asked::Outcome(Err(attempts.failure(error)));
    }
    loop {
        let is_alone = followers.is_empty();
        let attempted = attempt(pool, &request, only_in, &attempts, &mut followers).await;
        followers.tell(attempted.as_ref().err());
        let error = match attempted {
            Ok(Attempted::Answer(answer)) => return Asked::Outcome(Ok(answer)),
            Ok(Attempted::Fenced(generation)) => {
                return match attempts.unanswered {
                    Some(reason) => Asked::Outcome(Err(CatalogFailure::Unknown { reason })),
                    None => Asked::Reconnected { generation, request },
                };
            }
            Err(error) => error,
        };
        let is_in_time = began.elapsed() < REQUEST_LIMIT;
        // A refusal of a group may be that of a follower. The next attempt has none.
        let may_be_of_another = !is_alone && matches!(error, DbError::Refused(_) | DbError::Full(_));
        let goes_on = is_in_time && (may_be_of_another || attempts.go_on_after(&error, &request));
        if !goes_on {
            return Asked::Outcome(Err(attempts.failure(error)));
        }
        if !matches!(error, DbError::Overtaken(_)) {
            async_io::Timer::after(PAUSE).await;
        }
    }
}

impl Attempts {
    /// Whether to try again after this failed attempt.
    fn go_on_after(&mut self, error: &DbError, request: &CatalogRequest) -> bool {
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
    request: &CatalogRequest,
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

/// Like [`change_log::carry_out`], but marks nothing.
pub(super) async fn carry_out_unmarked(
    session: &mut Session,
    request: &CatalogRequest,
    locked: bool,
) -> Result<CatalogAnswer, DbError> {
    match request {
        CatalogRequest::Commit(commit) => commit::commit(session, commit, false, locked, None).await,
        CatalogRequest::CommitMarker(commit) => commit::commit(session, commit, true, locked, None).await,
        CatalogRequest::ShareBlob { manifest, version } => share::share_blob(session, manifest, *version).await,
        CatalogRequest::RemoveVersion { path, version } => {
            remove::remove(session, path, *version, Remover::Client, locked).await
        }
        CatalogRequest::ReadMany { bucket, keys } => read::many(session, bucket, keys).await,
        CatalogRequest::Read { path, version } => read::found(session, path, *version).await.map(CatalogAnswer::Found),
        CatalogRequest::Versions { path, before, limit } => read::versions(session, path, *before, *limit).await,
        CatalogRequest::List(query) => read::list(session, query, Listed::Plain).await,
        CatalogRequest::ListTagged(query) => read::list(session, query, Listed::Tagged).await,
        CatalogRequest::ListUploads { after, limit } => {
            read::list(session, &query_of_uploads(after.as_deref(), *limit), Listed::Uploads).await
        }
        CatalogRequest::Settle { blobs, held_on } => settle::settle(session, blobs, held_on.as_ref()).await,
        CatalogRequest::Register { uploader } => identity::register(session, *uploader).await,
        CatalogRequest::NoteHolders { blob, held, gone } => copies::note_holders(session, *blob, held, gone).await,
        CatalogRequest::Blobs { on, after, limit } => read::blobs(session, on.as_ref(), *after, *limit).await,
        CatalogRequest::Retire { blob, by, server, keep } => copies::retire(session, *blob, *by, server, keep).await,
        CatalogRequest::Garbage { after, limit } => garbage::page(session, *after, *limit).await,
        CatalogRequest::NoteRemoved { server, blobs } => garbage::note_removed(session, server, blobs).await,
        CatalogRequest::ForgetGarbage { garbage_age, limit } => garbage::forget(session, *garbage_age, *limit).await,
        CatalogRequest::ClaimRepair { blob, by, lasting } => copies::claim(session, *blob, *by, *lasting).await,
        CatalogRequest::ReleaseRepair { blob, by } => copies::release(session, *blob, *by).await,
        CatalogRequest::Restore { versions } => restore::restore(session, versions).await,
        CatalogRequest::SetBucket { bucket, retention } => bucket::set_bucket(session, bucket, *retention).await,
        CatalogRequest::SetRetention { bucket, retention } => bucket::set_retention(session, bucket, *retention).await,
        CatalogRequest::CreateBucket { bucket } => bucket::create_bucket(session, bucket).await,
        CatalogRequest::DeleteBucket { bucket } => bucket::delete_bucket(session, bucket).await,
        CatalogRequest::RestoreBucket { bucket, created } => bucket::restore_bucket(session, bucket, *created).await,
        CatalogRequest::Buckets => bucket::buckets(session).await,
        CatalogRequest::DescribeBuckets { bucket } => bucket::describe(session, bucket.as_ref()).await,
        CatalogRequest::SetBucketSetting { bucket, name, value } => {
            settings::set(session, bucket, name, value.as_ref()).await
        }
        CatalogRequest::BucketSettings { bucket } => settings::read(session, bucket, true).await,
        CatalogRequest::BucketConfiguration { bucket } => settings::read(session, bucket, false).await,
        CatalogRequest::SetVersioning { bucket, versioning } => {
            versioning::change_rules(session, bucket, |rules, now| rules.with_mode(*versioning, now)).await
        }
        CatalogRequest::RestoreVersioning { bucket, versioning } => {
            versioning::change_rules(session, bucket, |rules, _| rules.restored(*versioning)).await
        }
        CatalogRequest::ListVersions(query) => Ok(origins::listed(versions::list(session, query).await?, false)),
        CatalogRequest::FindVersion { path, which } => {
            Ok(origins::found(versions::find(session, path, &Wanted::Which(*which)).await?, false))
        }
        CatalogRequest::ChangeProperty { path, version, name, value } => {
            versioning::change_property(session, path, *version, name, value.as_deref()).await
        }
        CatalogRequest::Compare { catalog, commits } => identity::compare(session, *catalog, commits).await,
        CatalogRequest::CompareVersions { versions } => identity::compare_versions(session, versions).await,
        CatalogRequest::NoteReading { servers } => run(session, records::note_reading(servers)).await,
        CatalogRequest::Reading => run(session, records::reading()).await,
        CatalogRequest::FormerIds => run(session, records::former_ids()).await,
        CatalogRequest::Uploaders => identity::uploaders(session).await,
        CatalogRequest::Renumber { path, version, number } => restore::renumber(session, path, *version, *number).await,
        CatalogRequest::Renew { id } => identity::renew(session, *id).await,
        CatalogRequest::Upkeep(request) => super::upkeep::answer(session, request).await,
        CatalogRequest::ReportSick { by, servers, lasting } => {
            run(session, records::report_sick(*by, servers, *lasting)).await
        }
        CatalogRequest::Changes(request) => change_log::answer(session, request, locked).await,
        CatalogRequest::AccessKeys(request) => run(session, records::access_keys(request)).await,
        CatalogRequest::Clear { limit } => clearing::clear(session, *limit, Duration::ZERO).await,
        CatalogRequest::ClearLater { limit, parts_after } => clearing::clear(session, *limit, *parts_after).await,
        CatalogRequest::Upload(request) => super::upload_table::answer(session, request).await,
        CatalogRequest::BucketSizes => sizes::sizes(session).await,
        CatalogRequest::HoldPieces { hold } => clearing::set_may_lack_objects(session, *hold).await,
        CatalogRequest::Lifecycle(request) => lifecycle::answer(session, request, locked).await,
        CatalogRequest::Lock(request) => locks::answer(session, request).await,
        CatalogRequest::ExpireTombstones { paths, age } => tombstones::expire(session, paths, *age).await,
    }
}
