//! Empties the queues of one replica. Each API server runs this task, but only the one that holds the replica's lease does the work.
//! It is the same kind of lease as for [the delivery of events](Courier).
//!
//! The entries of an object key become one [`Job`], and stay in the catalog until that has ended. Each queue has its own pool of
//! workers, and so do large objects, so that none of them holds up the others. The queues are read round and round, skipping the
//! keys that already have a job.

use alloc::boxed::Box;
use alloc::collections::{BTreeMap, BTreeSet, VecDeque};
use alloc::format;
use alloc::string::{String, ToString as _};
use alloc::sync::Arc;
use alloc::vec::Vec;
use core::mem::take;
use core::task::Poll;
use core::time::Duration;

use futures_util::StreamExt as _;
use futures_util::future::{Either, poll_fn, select};
use futures_util::stream::FuturesUnordered;

use super::failures::{NEW_SEQUENCE, Queued};
use super::job::{Job, LARGE_BYTES, Link};
use super::own_bucket::SOURCE_CHANGED;
use super::{find_circle, scan};
use crate::base::time::Instant;
use crate::catalog::Versioning;
use crate::catalog::admin_record::{AdminRecord, RecordName, ReplicationRecord};
use crate::catalog::outbox::{Lane, ReplicaReport};
use crate::catalog::query::outbox;
use crate::catalog::records::CourierStep;
use crate::catalog::replica::{Replica, ReplicaProgress};
use crate::catalog::target::TargetId;
use crate::replication::Features;
use crate::s3::client::{Error, Remote, Store};
use crate::s3_service::targets::{Courier, MAX_BACKOFF, MIN_BACKOFF, POLL, TURN};
use crate::s3_service::{BoxFuture, Service};

/// How many entries are read at a time.
const BATCH: usize = 500;

/// How many keys each pool of workers copies at a time. There is a pool for each [`Lane`], and then the [`LARGE_POOL`].
const POOL_SIZES: [usize; 4] = [16, 16, 4, 4];

/// The index of the pool for large objects.
const LARGE_POOL: usize = 3;

/// How long jobs rely on a listing of the target. One without versions would lose what a client writes there meanwhile.
const LISTING_LIFETIME: Duration = Duration::from_secs(60);
const VERSIONED_LISTING_LIFETIME: Duration = Duration::from_secs(900);

/// How often both buckets are opened again to see their settings while there is work.
const REOPEN_WHEN_BUSY: Duration = Duration::from_secs(10);

/// How often they are opened without any work. The chain of targets is checked for circles at the same interval.
const REOPEN_WHEN_IDLE: Duration = Duration::from_secs(300);

/// The longest pause before failed keys are tried again.
const MAX_RETRY_PAUSE: Duration = Duration::from_secs(60);

/// The pause between two rounds while jobs end.
const BUSY_POLL: Duration = Duration::from_millis(40);

const PARTIAL_CATALOG_MESSAGE: &str =
    "the last catalog recovery ran without some disks, so only new objects are copied";

/// A job or a step of the scan that has ended.
struct Ended {
    /// `None` for a step of the scan.
    job: Option<Job>,
    /// For a job, an error here stops the whole replica. The failure of a single key is recorded in the job instead.
    outcome: Result<(), Error>,
}

/// What a round hands to the workers.
struct NewWork<'a> {
    jobs: Vec<Job>,
    scan_step: Option<BoxFuture<'a, Ended>>,
}

/// A pause that doubles with each failure.
#[derive(Clone, Copy)]
struct Backoff {
    until: Instant,
    length: Duration,
}

impl Backoff {
    /// The next pause, which begins now and is twice as long, up to `max_length`.
    fn doubled(self, now: Instant, max_length: Duration) -> Self {
        let length = (self.length * 2).clamp(MIN_BACKOFF, max_length);
        Self { until: now + length, length }
    }
}

/// The client for a rule's target. It is kept while the rule stays the same, because all transfers share its rate limit.
struct TargetClient {
    rule: Arc<Replica>,
    store: Store,
    bucket: String,
}

/// Why the scan makes no progress.
struct ScanFailure {
    error: Error,
    retry_at: Instant,
}

#[derive(Default)]
struct Workers<'a> {
    waiting: [VecDeque<Job>; 4],
    running: [FuturesUnordered<BoxFuture<'a, Ended>>; 4],
    scan: FuturesUnordered<BoxFuture<'a, Ended>>,
    ended: Vec<Ended>,
}

/// Decides what the workers do.
struct Dispatcher<'a> {
    courier: &'a Courier<'a>,
    target: Option<TargetClient>,
    /// The pause of the whole replica after an error.
    rest: Backoff,
    /// The pause before failed keys are tried again.
    retry: Backoff,
    /// What is known about the target since the last scan began.
    features: Arc<Features>,
    /// When to follow the chain of targets again. A store may have been down when a rule closed a circle.
    next_circle_check: Instant,
    turn: Turn,
}

/// The state that lasts for one lease.
#[derive(Default)]
struct Turn {
    /// The opened source and target buckets. Setting this to `None` makes the next round open them again.
    link: Option<Arc<Link>>,
    /// The keys of all waiting and running jobs, each with the index of its pool.
    busy: BTreeMap<String, usize>,
    /// For each [`Lane`], the sequence at which the next read begins.
    cursors: [u64; 3],
    /// Whether a step of the scan is running.
    is_scanning: bool,
    scan_error: Option<ScanFailure>,
}

/// Returns when the replica has gone or stopped.
pub(in crate::s3_service) fn run(service: &Service, id: TargetId) -> BoxFuture<'_, TargetId> {
    Box::pin(async move {
        let host = &service.host;
        let courier = &Courier { service, id, number: host.random() };
        let mut next_idle_check = host.now();
        let rest = Backoff { until: host.now(), length: Duration::ZERO };
        let mut dispatcher = Dispatcher {
            courier,
            target: None,
            rest,
            retry: rest,
            features: Arc::default(),
            next_circle_check: next_idle_check,
            turn: Turn::default(),
        };
        while let Some(report) = dispatcher.report() {
            let now = host.now();
            let first = outbox::read(&courier.id, Lane::Changes, 0, 1);
            let has_work = now >= next_idle_check
                || report.is_scanning()
                || report.error.is_some()
                || report.count(Lane::Found) > 0
                || (report.failed() > 0 && now >= dispatcher.retry.until)
                || service.query_directly(first).await.is_ok_and(|entries| !entries.is_empty());
            if has_work && now >= dispatcher.rest.until {
                if courier.lease(CourierStep::Take).await == Ok(true) {
                    // `select` polls the lease first, so that a server that was frozen notices its expiry before it sends anything.
                    if let Either::Right((error, _)) =
                        select(Box::pin(courier.keep_lease(now)), Box::pin(dispatcher.work())).await
                    {
                        _ = courier.lease(CourierStep::Release(error)).await;
                    }
                } else {
                    dispatcher.rest.until = now + MIN_BACKOFF;
                }
                next_idle_check = host.now() + REOPEN_WHEN_IDLE;
                dispatcher.turn = Turn::default();
            }
            host.sleep(POLL).await;
        }
        courier.id.clone()
    })
}

impl<'a> Dispatcher<'a> {
    fn report(&self) -> Option<ReplicaReport> {
        self.courier.service.replica(&self.courier.id).filter(|report| !report.is_stopped)
    }

    /// Works until nothing more comes, or until nothing gets through. It then returns why.
    async fn work(&mut self) -> Option<String> {
        let courier = self.courier;
        let host = &courier.service.host;
        let mut workers = Workers::default();
        // The error, or its absence, that was last written to the lease. It is `None` until the first write.
        let mut noted = None;
        let mut last_active = host.now();
        // A new key or rate holds at once, also for the transfers that are running.
        let rule = self.report()?.rule;
        while self.report()?.rule == rule {
            let ended = take(&mut workers.ended);
            let link = self.turn.link.clone();
            let pause = if ended.is_empty() { POLL } else { BUSY_POLL };
            let error = match workers.run_until(link.as_ref(), Box::pin(self.round(ended))).await {
                Ok(None) => noted.clone().flatten(),
                Ok(Some(NewWork { jobs, scan_step })) => {
                    for job in jobs {
                        workers.waiting[job.pool()].push_back(job);
                    }
                    workers.scan.extend(scan_step);
                    let partial =
                        self.turn.link.as_ref().filter(|link| !link.is_whole).map(|_| PARTIAL_CATALOG_MESSAGE.into());
                    partial.or(self.turn.scan_error.as_ref().map(|failure| failure.error.to_string()))
                }
                Err(error) => {
                    // The entries of the waiting jobs are still in the catalog, and are read again after the pause.
                    for job in workers.waiting.iter_mut().flat_map(take) {
                        self.turn.busy.remove(&job.change.key);
                    }
                    self.turn.link = None;
                    self.turn.cursors = [0; 3];
                    self.rest = self.rest.doubled(host.now(), MAX_BACKOFF);
                    (error.code != SOURCE_CHANGED).then(|| error.to_string())
                }
            };
            // A scan begins in the round after the buckets were opened, however long that took.
            let is_just_opened = link.is_none();
            // Whole pages of failed keys may not be due yet.
            let is_paging = self.turn.cursors[Lane::Failed as usize] > 0;
            let expects_jobs = self.turn.link.is_some() && (self.turn.is_scanning || is_just_opened || is_paging);
            if !self.turn.busy.is_empty() || expects_jobs {
                last_active = host.now();
            } else if self.turn.link.is_none() || (host.now() >= last_active + TURN && self.turn.scan_error.is_none()) {
                return error;
            }
            let wait = async {
                if noted.as_ref() != Some(&error) {
                    noted = courier.lease(CourierStep::Note(error.clone())).await.ok().map(|_| error);
                }
                host.sleep(pause).await;
            };
            workers.run_until(self.turn.link.as_ref(), Box::pin(wait)).await;
        }
        None
    }

    /// Records the jobs that have ended, and finds new work. Returns `None` during the pause after an error.
    async fn round(&mut self, ended: Vec<Ended>) -> Result<Option<NewWork<'a>>, Error> {
        let Courier { service, id, .. } = self.courier;
        self.settle(ended).await?;
        let now = service.host.now();
        if now < self.rest.until {
            return Ok(None);
        }
        // The empty edit reads the progress, and makes it start over if the catalog was recovered.
        let mut progress = service.change_replica_progress(id, &|_| ()).await?;
        let may_scan =
            !self.turn.is_scanning && self.turn.scan_error.as_ref().is_none_or(|failure| now >= failure.retry_at);
        let is_due = progress.due.is_some() && progress.scan.is_none();
        if may_scan && is_due && self.turn.link.as_ref().is_some_and(|link| link.is_whole) {
            service.change_replica_progress(id, &ReplicaProgress::begin_scan).await?;
            // The buckets are opened again, because the scan must see the rule and the feed that it is meant for.
            self.turn.link = None;
            self.features = Arc::default();
            self.retry.until = now;
        }
        let link = if let Some(link) = self.turn.link.take().filter(|link| now < link.opened + REOPEN_WHEN_BUSY) {
            link
        } else {
            let (link, current_progress) = Box::pin(self.open()).await?;
            progress = current_progress;
            Arc::new(link)
        };
        self.turn.link = Some(Arc::clone(&link));
        let mut jobs = self.read_jobs().await?;
        Box::pin(find_absent(&link, &mut jobs)).await;
        let scan = if may_scan { progress.scan } else { None };
        let scan_step = scan.map(|scan| -> BoxFuture<'a, _> {
            Box::pin(async move {
                let outcome = scan::step(service, id, &link.mirror, scan).await;
                Ended { job: None, outcome }
            })
        });
        self.turn.is_scanning |= scan_step.is_some();
        Ok(Some(NewWork { jobs, scan_step }))
    }

    /// Opens both buckets, and asks for a scan if anything has changed on which the last one relied.
    async fn open(&mut self) -> Result<(Link, ReplicaProgress), Error> {
        let Courier { service, id, .. } = self.courier;
        let Some(AdminRecord::Replication(ReplicationRecord::Rule(rule))) =
            service.admin_record(&RecordName::Target(id.clone())).await?
        else {
            return Err(Error::refused(409, SOURCE_CHANGED, "the rule was removed"));
        };
        service.align_feeds(&rule.bucket).await?;
        let (store, bucket) = match self.target.take() {
            Some(known) if known.rule == rule => (known.store, known.bucket),
            Some(_) | None => service.target_store(&rule).map_err(Error::broken)?,
        };
        let TargetClient { rule, store, bucket } = self.target.insert(TargetClient { rule, store, bucket });
        let target = store.open(bucket).await?;
        if service.host.now() >= self.next_circle_check {
            if let Some(reason) = find_circle(rule.site, &target).await? {
                return Err(Error::broken(reason));
            }
            self.next_circle_check = service.host.now() + REOPEN_WHEN_IDLE;
        }
        let (mut mirror, is_whole) = service.mirror(id, rule, target).await?;
        mirror.features = Arc::clone(&self.features);
        let Remote { site, versioning, has_locks, .. } = &mirror.target;
        let is_source_versioned = mirror.source.versioning.is_some();
        let keeps_versions = versioning.is_some_and(|mode| mode == Versioning::Enabled || site.is_some());
        let site = site.map(|site| site.to_string()).unwrap_or_default();
        // The terms are stored, and sum up the settings on which a scan's result depends.
        let terms = format!(
            "{is_source_versioned} {keeps_versions} {has_locks} {} {} {site} {} {} {}",
            rule.deletes,
            rule.removes_versions,
            rule.target.allows_unencrypted,
            rule.target.allows_unlocked,
            rule.target.prefix
        );
        let note = |progress: &mut ReplicaProgress| {
            if progress.terms != terms || !is_whole {
                // The operator's confirmation of removals survives the new start, unless a recovery may have lost objects.
                let is_agreed = progress.is_agreed && is_whole;
                progress.start_over(service.host.time_of_day());
                progress.terms = terms.clone();
                progress.keeps_versions = keeps_versions;
                progress.is_agreed = is_agreed;
            }
        };
        let link =
            Link { service: Service::clone(service), id: id.clone(), mirror, is_whole, opened: service.host.now() };
        Ok((link, service.change_replica_progress(id, &note).await?))
    }

    /// Makes jobs of the next entries of each queue whose workers have room.
    async fn read_jobs(&mut self) -> Result<Vec<Job>, Error> {
        let Courier { service, id, .. } = self.courier;
        let mut jobs = Vec::new();
        let mut taken = BTreeSet::new();
        // The number of jobs in each pool.
        let mut loads = [0; 4];
        for pool in self.turn.busy.values() {
            loads[*pool] += 1;
        }
        // Failed keys come first, or one that is written all the time would never get its turn.
        for lane in Lane::ALL.into_iter().rev() {
            if loads[lane as usize] > BATCH / 2 || (lane == Lane::Failed && service.host.now() < self.retry.until) {
                continue;
            }
            let entries =
                service.query_directly(outbox::read(id, lane, self.turn.cursors[lane as usize], BATCH)).await?;
            self.turn.cursors[lane as usize] = entries.get(BATCH - 1).map_or(0, |last| last.sequence + 1);
            if lane == Lane::Failed && entries.len() < BATCH {
                self.retry = self.retry.doubled(service.host.now(), MAX_RETRY_PAUSE);
            }
            let mut keys = BTreeMap::new();
            let now = service.host.time_of_day();
            for queued in entries.iter().map(Queued::from_entry) {
                if queued.change.next_attempt().is_some_and(|time| time <= now) {
                    keys.entry(queued.change.key.clone()).or_insert_with(|| Job::new(lane, &queued)).add(lane, queued);
                }
            }
            let mut found: Vec<_> =
                keys.into_values().filter(|job| !self.turn.busy.contains_key(&job.change.key)).collect();
            found.sort_by_key(|job| job.entries[0]);
            for job in found {
                let has_room = job.pool() != LARGE_POOL || loads[LARGE_POOL] < BATCH;
                if has_room && taken.insert(job.change.key.clone()) {
                    loads[job.pool()] += 1;
                    jobs.push(job);
                }
            }
        }
        self.turn.busy.extend(jobs.iter().map(|job| (job.change.key.clone(), job.pool())));
        Ok(jobs)
    }

    /// Removes the entries of jobs that have ended, and keeps those that have failed in their own queue.
    async fn settle(&mut self, ended: Vec<Ended>) -> Result<(), Error> {
        let Courier { service, id, .. } = self.courier;
        let mut done = Vec::new();
        let mut new = Vec::new();
        let mut stop = Ok(());
        // The times of the first job that needs a scan, and of the first that has found a removal without an event.
        let mut missed_since = None;
        let mut held_since = None;
        for Ended { job, outcome } in ended {
            let Some(Job { lane, entries, time, change, recheck, has_held_removal, .. }) = job else {
                // A page that cannot be listed must not stop the changes.
                if outcome.is_err() {
                    self.turn.link = None;
                }
                let error = outcome.err().filter(|error| error.code != SOURCE_CHANGED);
                self.turn.is_scanning = false;
                self.turn.scan_error = error.map(|error| ScanFailure { error, retry_at: service.host.now() + TURN });
                continue;
            };
            self.turn.busy.remove(&change.key);
            if outcome.is_err() {
                stop = outcome;
                continue;
            }
            let (_, first_sequence) = entries[0];
            done.extend(entries);
            if let Some(recheck) = recheck {
                new.push((NEW_SEQUENCE, time, recheck));
            }
            if has_held_removal {
                held_since.get_or_insert(time);
            }
            if change.error.is_none() {
                if change.needs_scan {
                    missed_since.get_or_insert(time);
                }
                self.rest.length = Duration::ZERO;
                continue;
            }
            // A key that has just failed for the first time is retried soon, however long the others have been failing.
            if lane != Lane::Failed && self.retry.length > MIN_BACKOFF {
                let until = self.retry.until.min(service.host.now() + MIN_BACKOFF);
                self.retry = Backoff { until, length: MIN_BACKOFF };
            }
            new.push((first_sequence, time, change));
        }
        if done.is_empty() {
            return stop;
        }
        // These are the features, such as tags or locks, that copies lack because the target does not support them.
        let omitted: Vec<_> = self.features.omitted().collect();
        let note = |progress: &mut ReplicaProgress| {
            progress.omitted.extend(omitted.iter().cloned());
            if let Some(since) = missed_since {
                progress.miss(since);
            }
            // If the operator is being asked already, the answer starts a scan.
            if progress.held == 0 || progress.scan.is_some() {
                progress.due = progress.due.or(held_since);
            }
        };
        if missed_since.is_some() || held_since.is_some() || !omitted.is_empty() {
            service.change_replica_progress(id, &note).await?;
        }
        service.query_directly(outbox::settle(id, done, new)).await?;
        stop
    }
}

/// Saves the jobs of a first copy from listing the target one by one. Their keys are busy, so no other job copies them.
async fn find_absent(link: &Link, jobs: &mut [Job]) {
    let keeps_versions = link.mirror.target.versioning == Some(Versioning::Enabled);
    let until = link.service.host.now() + if keeps_versions { VERSIONED_LISTING_LIFETIME } else { LISTING_LIFETIME };
    let is_missing = |job: &&Job| job.lane == Lane::Found && job.change.changed.is_empty();
    let keys = jobs.iter().filter(is_missing).map(|job| job.change.key.clone()).collect();
    // After an error, each job looks for itself.
    let absent = link.mirror.absent_at_target(keys).await.unwrap_or_default();
    for job in jobs.iter_mut().filter(|job| absent.contains(&job.change.key)) {
        job.absent_until = Some(until);
    }
}

impl Workers<'_> {
    /// Lets the jobs run until `other` is ready.
    async fn run_until<T>(&mut self, link: Option<&Arc<Link>>, mut other: BoxFuture<'_, T>) -> T {
        poll_fn(|cx| {
            for ((waiting, running), pool_size) in self.waiting.iter_mut().zip(&mut self.running).zip(POOL_SIZES) {
                loop {
                    while running.len() < pool_size
                        && let Some(link) = link
                        && let Some(mut job) = waiting.pop_front()
                    {
                        let link = Arc::clone(link);
                        running.push(Box::pin(async move {
                            let outcome = job.run(&link).await;
                            Ended { job: Some(job), outcome }
                        }));
                    }
                    let Poll::Ready(Some(ended)) = running.poll_next_unpin(cx) else { break };
                    self.ended.push(ended);
                }
            }
            if let Poll::Ready(ended) = self.scan.poll_next_unpin(cx) {
                self.ended.extend(ended);
            }
            other.as_mut().poll(cx)
        })
        .await
    }
}

impl Job {
    /// The index of the pool of workers that runs this job.
    fn pool(&self) -> usize {
        if self.change.bytes >= LARGE_BYTES && self.lane != Lane::Failed { LARGE_POOL } else { self.lane as usize }
    }
}
