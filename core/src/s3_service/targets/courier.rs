//! Delivers the events of one target.
//!
//! A courier holds the lease of its target only while events flow. After a failure it gives the lease back, because another
//! server may reach the target. An event is sent once the one before it of the same key is acknowledged.

use alloc::boxed::Box;
use alloc::collections::{BTreeMap, BTreeSet};
use alloc::format;
use alloc::string::String;
use alloc::vec::Vec;
use core::sync::atomic::{AtomicUsize, Ordering};
use core::time::Duration;

use futures_util::StreamExt as _;
use futures_util::future::{Either, select};
use futures_util::stream::FuturesUnordered;

use crate::auth::target::{Endpoint, Gap, Progress, Target, TargetId};
use crate::base::time::Instant;
use crate::catalog::outbox::{Entry, Notice, Queue, TargetReport};
use crate::catalog::query::{self, outbox};
use crate::catalog::records::{COURIER_LEASE, CourierStep};
use crate::catalog::version_listing::{VersionMarker, VersionQuery};
use crate::object::Bucket;
use crate::s3::error::S3Error;
use crate::s3::notification::message;
use crate::s3_service::{BoxFuture, Service};

/// How many entries are read, and then removed, at a time.
const BATCH: usize = 1000;

/// How many versions are looked at in one step after a gap. The writers of their bucket wait while they are announced.
const PAGE: usize = 200;

/// The pause between two looks at a queue. Events gather meanwhile, and share the work of the catalog.
pub(in crate::s3_service) const POLL: Duration = Duration::from_millis(200);

/// The shortest and the longest pause after a failure.
pub(in crate::s3_service) const BACKOFF: (Duration, Duration) = (Duration::from_secs(1), Duration::from_secs(8));

/// How often the lease is renewed, how long it is kept without work, and for how long a batch begins new messages.
pub(in crate::s3_service) const TURN: Duration = Duration::from_secs(3);

/// How long a target has for a message, at least.
pub(in crate::s3_service) const SEND_TIMEOUT: Duration = Duration::from_secs(30);

pub(in crate::s3_service) struct Courier<'a> {
    pub(in crate::s3_service) service: &'a Service,
    pub(in crate::s3_service) id: TargetId,
    pub(in crate::s3_service) number: u64,
}

/// How far the versions of a gap are announced. Another courier begins anew.
struct Cursor {
    gap: Gap,
    /// Those that are left. The last one is being listed.
    buckets: Vec<Bucket>,
    after: Option<VersionMarker>,
}

/// What a courier keeps from one lease to the next.
#[derive(Default)]
struct Memory {
    cursor: Option<Cursor>,
    /// How many keys were tried since all went well. The next batch begins behind them, so refused keys do not block the rest.
    tried: usize,
    pause: Duration,
}

/// What became of some messages.
#[derive(Default, Clone)]
struct Outcome {
    delivered: Vec<u64>,
    error: Option<String>,
}

/// Returns when the target is gone.
pub(super) fn run(service: &Service, id: TargetId) -> BoxFuture<'_, TargetId> {
    Box::pin(async move {
        let (courier, mut memory) = (Courier { service, id, number: service.host.random() }, Memory::default());
        while let Some(report) = courier.report() {
            let pause = courier.take_turn(report.is_resending(), &mut memory).await.unwrap_or(BACKOFF.0);
            service.host.sleep(pause).await;
        }
        courier.id
    })
}

impl Courier<'_> {
    fn report(&self) -> Option<TargetReport> {
        let is_own = |report: &&TargetReport| report.id == self.id && report.target.is_some();
        self.service.host.state(|state| state.targets.reports.iter().find(is_own).cloned())
    }

    async fn peek(&self, limit: usize) -> Result<Vec<Entry>, S3Error> {
        self.service.query_directly(outbox::peek(Queue::Target(self.id.clone()), limit)).await
    }

    pub(in crate::s3_service) async fn lease(&self, step: CourierStep) -> Result<bool, S3Error> {
        self.service.query_directly(outbox::courier(&self.id, self.number, step)).await
    }

    /// Delivers what there is, unless another courier does. Returns how long to wait then.
    async fn take_turn(&self, is_resending: bool, memory: &mut Memory) -> Result<Duration, S3Error> {
        if !is_resending && self.peek(1).await?.is_empty() {
            return Ok(POLL);
        }
        let asked = self.service.host.now();
        if !self.lease(CourierStep::Take).await? {
            return Ok(BACKOFF.0);
        }
        // The lease comes first, so that a server that was frozen sends no more.
        let error = match select(Box::pin(self.keep_lease(asked)), Box::pin(self.work(memory))).await {
            Either::Left(((), _)) => return Ok(BACKOFF.0),
            Either::Right((outcome, _)) => outcome?,
        };
        memory.pause = if error.is_some() { (memory.pause * 2).clamp(BACKOFF.0, BACKOFF.1) } else { POLL };
        self.lease(CourierStep::Release(error)).await?;
        Ok(memory.pause)
    }

    /// Returns when the lease, which was asked for at this time, may be lost.
    pub(in crate::s3_service) async fn keep_lease(&self, mut asked: Instant) {
        let host = &self.service.host;
        while host.now() + TURN * 2 < asked + COURIER_LEASE {
            host.sleep(TURN).await;
            let now = host.now();
            if now + TURN >= asked + COURIER_LEASE
                || host.within(TURN, self.lease(CourierStep::Take)).await != Some(Ok(true))
            {
                return;
            }
            asked = now;
        }
    }

    /// Delivers until nothing more comes, or until the target takes nothing. It then returns why.
    async fn work(&self, memory: &mut Memory) -> Result<Option<String>, S3Error> {
        let host = &self.service.host;
        let (mut busy, mut noted) = (host.now(), None);
        while let Some(report @ TargetReport { target: Some(target), .. }) = &self.report() {
            let entries = self.peek(BATCH).await?;
            let mut has_more = false;
            if !entries.is_empty() {
                let Outcome { delivered, error } = self.send(target, &entries, &mut memory.tried).await?;
                if delivered.is_empty() {
                    return Ok(error);
                }
                has_more = delivered.len() < entries.len() || entries.len() == BATCH;
                self.service.query_directly(outbox::remove(Queue::Target(self.id.clone()), delivered)).await?;
                if noted.as_ref() != Some(&error) {
                    self.lease(CourierStep::Note(error.clone())).await?;
                }
                (busy, noted, memory.pause) = (host.now(), Some(error), POLL);
            }
            if has_more || (report.is_resending() && self.announce(target, &mut memory.cursor).await?) {
                host.yield_now().await;
            } else if host.now() < busy + TURN {
                host.sleep(POLL).await;
            } else {
                break;
            }
        }
        Ok(None)
    }

    /// Sends the events of several keys at a time.
    async fn send(&self, target: &Target, entries: &[Entry], tried: &mut usize) -> Result<Outcome, S3Error> {
        let host = &self.service.host;
        let (mut notices, mut damaged) = (Vec::with_capacity(entries.len()), Vec::new());
        for entry in entries {
            Notice::of(entry).map_or_else(|| damaged.push((entry.sequence, entry.time)), |notice| notices.push(notice));
        }
        if !damaged.is_empty() {
            self.service.give_up(&self.id, damaged, host.time_of_day()).await?;
        }
        let mut keys = by_key(&notices);
        let first = tried.checked_rem(keys.len()).unwrap_or_default();
        keys.rotate_left(first);
        let width = match target.endpoint {
            Endpoint::Webhook { .. } => 8,
            Endpoint::Amqp(_) => 32,
        };
        let (mut outcomes, next) = (alloc::vec![Outcome::default(); keys.len().min(width)], AtomicUsize::new(0));
        let lanes = FuturesUnordered::new();
        for outcome in &mut outcomes {
            lanes.push(self.send_in_order(target, &keys, &next, outcome));
        }
        let is_late = host.within(TURN + SEND_TIMEOUT, lanes.count()).await.is_none();
        let error = outcomes.iter_mut().find_map(|outcome| outcome.error.take()).or_else(|| is_late.then(no_answer));
        *tried = if error.is_some() { first + next.into_inner() } else { 0 };
        let latest = entries.iter().map(|entry| entry.time).max();
        host.state(|state| state.targets.latest.extend(latest.map(|time| (self.id.clone(), time))));
        Ok(Outcome { delivered: outcomes.into_iter().flat_map(|outcome| outcome.delivered).collect(), error })
    }

    /// Takes one key after the other, until a message fails or the time is over.
    async fn send_in_order(&self, target: &Target, keys: &[Vec<&Notice>], next: &AtomicUsize, outcome: &mut Outcome) {
        let (host, region) = (&self.service.host, &self.service.config.region);
        let end = host.now() + TURN;
        while let Some(notices) = keys.get(next.fetch_add(1, Ordering::Relaxed)) {
            for notice in notices {
                if let Err(error) = host.send_event(target, message(notice, region)).await {
                    outcome.error = Some(error.chars().filter(|letter| !letter.is_control()).take(300).collect());
                    return;
                }
                outcome.delivered.push(notice.sequence);
                if host.now() >= end {
                    return;
                }
            }
        }
    }

    /// Puts the next versions of a gap into the queue, and tells whether to go on.
    async fn announce(&self, target: &Target, cursor: &mut Option<Cursor>) -> Result<bool, S3Error> {
        let service = self.service;
        let Some(progress @ Progress { resend: Some(gap), .. }) = service.progress(&self.id).await? else {
            return Ok(false);
        };
        let at = match cursor.take().filter(|at| at.gap == gap) {
            Some(at) => cursor.insert(at),
            None => cursor.insert(Cursor { gap, buckets: service.buckets_sending_to(&self.id).await?, after: None }),
        };
        let Some(bucket) = at.buckets.last().cloned() else {
            if service.swap_progress(&self.id, Some(progress), Progress { resend: None, ..progress }).await? {
                *cursor = None;
            }
            return Ok(false);
        };
        let limit = PAGE.min(usize::try_from(target.queue_limit).unwrap_or(PAGE));
        let list = VersionQuery {
            bucket: bucket.clone(),
            prefix: String::new(),
            delimiter: None,
            after: at.after.clone(),
            limit,
        };
        let (page, origins) = service.query(query::origins::list(list)).await?.unwrap_or_default();
        // A listing does not tell when a version with an origin has come. The catalog compares that.
        let recent = page
            .versions
            .into_iter()
            .zip(origins)
            .filter(|(found, origin)| origin.is_some() || found.written >= gap.since);
        let keys: BTreeSet<_> = recent.map(|(found, _)| found.key).collect();
        if !keys.is_empty() {
            service.query_directly(outbox::announce(self.id.clone(), bucket, keys, gap.since)).await?;
        }
        // The rest of the last key is older, or was announced with it.
        at.after = page.next.map(|next| VersionMarker { version: None, ..next });
        if at.after.is_none() {
            at.buckets.pop();
        }
        Ok(true)
    }
}

/// The events of each key. The key with the oldest event comes first.
fn by_key(notices: &[Notice]) -> Vec<Vec<&Notice>> {
    let (mut places, mut keys) = (BTreeMap::new(), Vec::new());
    for notice in notices {
        let place = *places.entry((notice.path.key.as_str(), notice.path.bucket.as_str())).or_insert(keys.len());
        keys.resize_with(places.len(), Vec::new);
        keys[place].push(notice);
    }
    keys
}

pub(in crate::s3_service) fn no_answer() -> String {
    format!("it has not answered within {} s", SEND_TIMEOUT.as_secs())
}
