//! Empties the queues of one replica, under the lease that the couriers of events have, too.
//!
//! The entries of a key become one job. They stay in the catalog until it has ended. Each queue has workers of its own, and so have
//! large objects, so none of them holds up the others. The queues are read in circles, which passes over the keys that are busy.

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

use super::failures::Queued;
use super::job::{Job, LARGE_BYTES, Link};
use super::own_bucket::CHANGED;
use super::{find_circle, scan};
use crate::auth::identity::{Identity, Name};
use crate::auth::replica::{Replica, Standing};
use crate::auth::target::TargetId;
use crate::base::time::Instant;
use crate::catalog::Versioning;
use crate::catalog::outbox::{Lane, ReplicaReport};
use crate::catalog::query::outbox;
use crate::catalog::records::CourierStep;
use crate::replication::Features;
use crate::s3::client::{Error, Remote, Store};
use crate::s3_service::targets::{BACKOFF, Courier, POLL, TURN};
use crate::s3_service::{BoxFuture, Service};

/// How many entries are read at a time.
const BATCH: usize = 500;

/// How many keys are copied at a time: of each [`Lane`], and of those that are [`LARGE`].
const WIDTHS: [usize; 4] = [16, 16, 4, 4];
const LARGE: usize = 3;

/// How long jobs rely on a listing of the target. One without versions would lose what a client writes there meanwhile.
const LISTING_LIFETIME: Duration = Duration::from_secs(60);
const VERSIONED_LISTING_LIFETIME: Duration = Duration::from_secs(900);

/// How often both buckets are opened to see their settings: at work, and without any.
const REOPEN: (Duration, Duration) = (Duration::from_secs(10), Duration::from_secs(300));

/// The longest pause before failed keys are tried again.
const MAX_RETRY: Duration = Duration::from_secs(60);

/// The pause between two rounds while jobs end.
const BUSY_POLL: Duration = Duration::from_millis(40);

const PARTIAL: &str = "the last catalog recovery ran without some disks, so only new objects are copied";

/// A job, or a step of the scan, with what has stopped the whole replica.
type Ended = (Option<Job>, Result<(), Error>);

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
    /// The rule, with the store and the name of its target. All transfers share the rate of that store.
    far: Option<(Arc<Replica>, Store, String)>,
    /// After an error: when to go on, and how long the pause was. The same for failed keys.
    rest: (Instant, Duration),
    retry: (Instant, Duration),
    /// What is known about the target since the last scan began.
    features: Arc<Features>,
    /// When to follow the chain of targets again. A store may have been down when a rule closed a circle.
    next_circle_check: Instant,
    turn: Turn,
}

/// What holds for one lease.
#[derive(Default)]
struct Turn {
    link: Option<Arc<Link>>,
    /// The keys of all jobs, with their workers.
    busy: BTreeMap<String, usize>,
    cursors: [u64; 3],
    is_scanning: bool,
    /// Why the scan does not get on, and when to try again.
    scan_error: Option<(Instant, Error)>,
}

/// Returns when the replica has gone or stopped.
pub(in crate::s3_service) fn run(service: &Service, id: TargetId) -> BoxFuture<'_, TargetId> {
    Box::pin(async move {
        let (host, courier) = (&service.host, &Courier { service, id, number: service.host.random() });
        let (mut look, rest) = (host.now(), (host.now(), Duration::ZERO));
        let mut dispatcher = Dispatcher {
            courier,
            far: None,
            rest,
            retry: rest,
            features: Arc::default(),
            next_circle_check: look,
            turn: Turn::default(),
        };
        while let Some(report) = dispatcher.report() {
            let (now, first) = (host.now(), outbox::read(&courier.id, Lane::Changes, 0, 1));
            let has_work = now >= look
                || report.is_scanning()
                || report.error.is_some()
                || report.count(Lane::Found) > 0
                || (report.failed() > 0 && now >= dispatcher.retry.0)
                || service.query_directly(first).await.is_ok_and(|entries| !entries.is_empty());
            if has_work && now >= dispatcher.rest.0 {
                if courier.lease(CourierStep::Take).await == Ok(true) {
                    // The lease comes first, so that a server that was frozen sends no more.
                    if let Either::Right((error, _)) =
                        select(Box::pin(courier.keep_lease(now)), Box::pin(dispatcher.work())).await
                    {
                        _ = courier.lease(CourierStep::Release(error)).await;
                    }
                } else {
                    dispatcher.rest.0 = now + BACKOFF.0;
                }
                (look, dispatcher.turn) = (host.now() + REOPEN.1, Turn::default());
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
        let (courier, host) = (self.courier, &self.courier.service.host);
        let (mut workers, mut noted, mut active) = (Workers::default(), None, host.now());
        // A new key or rate holds at once, also for the transfers that are running.
        let rule = self.report()?.rule;
        while self.report()?.rule == rule {
            let (ended, link) = (take(&mut workers.ended), self.turn.link.clone());
            let pause = if ended.is_empty() { POLL } else { BUSY_POLL };
            let error = match workers.during(link.as_ref(), Box::pin(self.round(ended))).await {
                Ok(None) => noted.clone().flatten(),
                Ok(Some((jobs, scan))) => {
                    jobs.into_iter().for_each(|job| workers.waiting[job.workers()].push_back(job));
                    workers.scan.extend(scan);
                    let partial = self.turn.link.as_ref().filter(|link| !link.is_whole).map(|_| PARTIAL.into());
                    partial.or(self.turn.scan_error.as_ref().map(|(_, error)| error.to_string()))
                }
                Err(error) => {
                    workers
                        .waiting
                        .iter_mut()
                        .flat_map(take)
                        .for_each(|job| _ = self.turn.busy.remove(&job.change.key));
                    (self.turn.link, self.turn.cursors, self.rest) = (None, [0; 3], self.later(self.rest.1, BACKOFF.1));
                    (error.code != CHANGED).then(|| error.to_string())
                }
            };
            // A scan begins in the round after the buckets were opened, however long that took.
            let is_just_opened = link.is_none();
            // Whole pages of failed keys may not be due yet.
            let is_paging = self.turn.cursors[Lane::Failed as usize] > 0;
            if !self.turn.busy.is_empty()
                || ((self.turn.is_scanning || is_just_opened || is_paging) && self.turn.link.is_some())
            {
                active = host.now();
            } else if self.turn.link.is_none() || (host.now() >= active + TURN && self.turn.scan_error.is_none()) {
                return error;
            }
            let wait = async {
                if noted.as_ref() != Some(&error) {
                    noted = courier.lease(CourierStep::Note(error.clone())).await.ok().map(|_| error);
                }
                host.sleep(pause).await;
            };
            workers.during(self.turn.link.as_ref(), Box::pin(wait)).await;
        }
        None
    }

    /// The end and the length of a pause that is twice as long as the last one.
    fn later(&self, last: Duration, most: Duration) -> (Instant, Duration) {
        let pause = (last * 2).clamp(BACKOFF.0, most);
        (self.courier.service.host.now() + pause, pause)
    }

    /// Returns new jobs and the next step of the scan, unless it rests.
    async fn round(&mut self, ended: Vec<Ended>) -> Result<Option<(Vec<Job>, Option<BoxFuture<'a, Ended>>)>, Error> {
        let Courier { service, id, .. } = self.courier;
        self.settle(ended).await?;
        let now = service.host.now();
        if now < self.rest.0 {
            return Ok(None);
        }
        let mut standing = service.change_standing(id, &|_| ()).await?;
        let may_scan = !self.turn.is_scanning && self.turn.scan_error.as_ref().is_none_or(|(until, _)| now >= *until);
        let is_due = standing.due.is_some() && standing.scan.is_none();
        if may_scan && is_due && self.turn.link.as_ref().is_some_and(|link| link.is_whole) {
            service.change_standing(id, &Standing::begin_scan).await?;
            // It must see the rule and the feed that it is meant for.
            self.turn.link = None;
            self.features = Arc::default();
            self.retry.0 = now;
        }
        let link = if let Some(link) = self.turn.link.take().filter(|link| now < link.opened + REOPEN.0) {
            link
        } else {
            let opened = Box::pin(self.open()).await?;
            standing = opened.1;
            Arc::new(opened.0)
        };
        self.turn.link = Some(Arc::clone(&link));
        let mut jobs = self.read().await?;
        Box::pin(find_absent(&link, &mut jobs)).await;
        let step = standing.scan.filter(|_| may_scan).map(|scan| -> BoxFuture<'a, _> {
            Box::pin(async move { (None, scan::step(service, id, &link.mirror, scan).await) })
        });
        self.turn.is_scanning |= step.is_some();
        Ok(Some((jobs, step)))
    }

    /// Opens both buckets, and asks for a scan if anything has changed on which the last one relied.
    async fn open(&mut self) -> Result<(Link, Standing), Error> {
        let Courier { service, id, .. } = self.courier;
        let Some(Identity::Replica(rule)) = service.identity(&Name::Target(id.clone())).await? else {
            return Err(Error::refused(409, CHANGED, "the rule was removed"));
        };
        service.align_feeds(&rule.bucket).await?;
        let (store, name) = match self.far.take() {
            Some((known, store, name)) if known == rule => (store, name),
            Some(_) | None => service.target_store(&rule).map_err(Error::broken)?,
        };
        let (rule, store, name) = self.far.insert((rule, store, name));
        let target = store.open(name).await?;
        if service.host.now() >= self.next_circle_check {
            if let Some(reason) = find_circle(rule.site, &target).await? {
                return Err(Error::broken(reason));
            }
            self.next_circle_check = service.host.now() + REOPEN.1;
        }
        let (mut mirror, is_whole) = service.mirror(id, rule, target).await?;
        mirror.features = Arc::clone(&self.features);
        let (Remote { site, versioning, has_locks, .. }, own) = (&mirror.target, mirror.source.versioning.is_some());
        let keeps_versions = versioning.is_some_and(|mode| mode == Versioning::Enabled || site.is_some());
        let site = site.map(|site| site.to_string()).unwrap_or_default();
        let terms = format!(
            "{own} {keeps_versions} {has_locks} {} {} {site} {} {} {}",
            rule.deletes,
            rule.removes_versions,
            rule.target.allows_unencrypted,
            rule.target.allows_unlocked,
            rule.target.prefix
        );
        let note = |standing: &mut Standing| {
            if standing.terms != terms || !is_whole {
                let is_agreed = standing.is_agreed && is_whole;
                standing.start_over(service.host.time_of_day());
                (standing.terms, standing.keeps_versions, standing.is_agreed) =
                    (terms.clone(), keeps_versions, is_agreed);
            }
        };
        let link =
            Link { service: Service::clone(service), id: id.clone(), mirror, is_whole, opened: service.host.now() };
        Ok((link, service.change_standing(id, &note).await?))
    }

    /// Makes jobs of the next entries of each queue whose workers have room.
    async fn read(&mut self) -> Result<Vec<Job>, Error> {
        let Courier { service, id, .. } = self.courier;
        let (mut jobs, mut loads, mut taken) = (Vec::new(), [0; 4], BTreeSet::new());
        self.turn.busy.values().for_each(|workers| loads[*workers] += 1);
        // Failed keys come first, or one that is written all the time would never get its turn.
        for lane in Lane::ALL.into_iter().rev() {
            if loads[lane as usize] > BATCH / 2 || (lane == Lane::Failed && service.host.now() < self.retry.0) {
                continue;
            }
            let entries =
                service.query_directly(outbox::read(id, lane, self.turn.cursors[lane as usize], BATCH)).await?;
            self.turn.cursors[lane as usize] = entries.get(BATCH - 1).map_or(0, |last| last.sequence + 1);
            if lane == Lane::Failed && entries.len() < BATCH {
                self.retry = self.later(self.retry.1, MAX_RETRY);
            }
            let mut keys = BTreeMap::new();
            let now = service.host.time_of_day();
            for queued in entries.iter().map(Queued::of) {
                if queued.change.next_attempt().is_some_and(|time| time <= now) {
                    keys.entry(queued.change.key.clone()).or_insert_with(|| Job::new(lane, &queued)).add(lane, queued);
                }
            }
            let mut found: Vec<_> =
                keys.into_values().filter(|job| !self.turn.busy.contains_key(&job.change.key)).collect();
            found.sort_by_key(|job| job.entries[0]);
            for job in found {
                if (job.workers() != LARGE || loads[LARGE] < BATCH) && taken.insert(job.change.key.clone()) {
                    loads[job.workers()] += 1;
                    jobs.push(job);
                }
            }
        }
        self.turn.busy.extend(jobs.iter().map(|job| (job.change.key.clone(), job.workers())));
        Ok(jobs)
    }

    /// Removes the entries of jobs that have ended, and keeps those that have failed in their own queue.
    async fn settle(&mut self, ended: Vec<Ended>) -> Result<(), Error> {
        let Courier { service, id, .. } = self.courier;
        let (mut done, mut new, mut stop, mut since) = (Vec::new(), Vec::new(), Ok(()), None);
        let mut held_since = None;
        for (job, outcome) in ended {
            let Some(Job { lane, entries, time, change, recheck, has_held_removal, .. }) = job else {
                // A page that cannot be listed must not stop the changes.
                self.turn.link.take_if(|_| outcome.is_err());
                let error = outcome.err().filter(|error| error.code != CHANGED);
                (self.turn.is_scanning, self.turn.scan_error) =
                    (false, error.map(|error| (service.host.now() + TURN, error)));
                continue;
            };
            self.turn.busy.remove(&change.key);
            if outcome.is_err() {
                stop = outcome;
                continue;
            }
            let (_, first_sequence) = entries[0];
            done.extend(entries);
            new.extend(recheck.map(|recheck| (0, time, recheck)));
            held_since = held_since.or(has_held_removal.then_some(time));
            if change.error.is_none() {
                since = since.or(change.needs_scan.then_some(time));
                self.rest.1 = Duration::ZERO;
                continue;
            }
            if lane != Lane::Failed && self.retry.1 > BACKOFF.0 {
                self.retry = (self.retry.0.min(service.host.now() + BACKOFF.0), BACKOFF.0);
            }
            new.push((first_sequence, time, change));
        }
        if done.is_empty() {
            return stop;
        }
        let omitted: Vec<_> = self.features.omitted().collect();
        let note = |standing: &mut Standing| {
            standing.omitted.extend(omitted.iter().cloned());
            if let Some(since) = since {
                standing.miss(since);
            }
            // If the operator is being asked already, the answer starts a scan.
            if standing.held == 0 || standing.scan.is_some() {
                standing.due = standing.due.or(held_since);
            }
        };
        if since.is_some() || held_since.is_some() || !omitted.is_empty() {
            service.change_standing(id, &note).await?;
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
    async fn during<T>(&mut self, link: Option<&Arc<Link>>, mut other: BoxFuture<'_, T>) -> T {
        poll_fn(|cx| {
            for ((waiting, running), width) in self.waiting.iter_mut().zip(&mut self.running).zip(WIDTHS) {
                loop {
                    while let Some(link) = link.filter(|_| running.len() < width)
                        && let Some(mut job) = waiting.pop_front()
                    {
                        let link = Arc::clone(link);
                        running.push(Box::pin(async move {
                            let outcome = job.run(&link).await;
                            (Some(job), outcome)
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
    fn workers(&self) -> usize {
        if self.change.bytes >= LARGE_BYTES && self.lane != Lane::Failed { LARGE } else { self.lane as usize }
    }
}
