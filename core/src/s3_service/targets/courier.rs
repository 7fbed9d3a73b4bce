//! Delivers the events of one target.
//!
//! A courier holds the lease of its target only while events flow. In an outage it gives the lease back, because another
//! server may reach the target. An event is sent once the one before it of the same key is acknowledged.
//! An event that the target refuses is held, and so are the later ones of its key.

use alloc::boxed::Box;
use alloc::collections::BTreeSet;
use alloc::string::String;
use alloc::vec::Vec;
use core::time::Duration;

use futures_util::future::{Either, select};

use super::sending::Sender;
use crate::auth::target::{Gap, Progress, TargetId};
use crate::base::time::Instant;
use crate::catalog::outbox::{Batch, Entry, Hold, Notice, TargetReport};
use crate::catalog::query::{self, outbox};
use crate::catalog::records::{COURIER_LEASE, CourierStep};
use crate::catalog::version_listing::{VersionMarker, VersionQuery};
use crate::object::Bucket;
use crate::s3::error::S3Error;
use crate::s3_service::{BoxFuture, Service};

/// How many entries are read, and then removed, at a time.
const BATCH: usize = 1000;

/// How many versions are looked at in one step after a gap. The writers of their bucket wait while they are announced.
const PAGE: usize = 200;

/// The pause between two looks at a queue. Events gather meanwhile, and share the work of the catalog.
pub(in crate::s3_service) const POLL: Duration = Duration::from_millis(200);

/// The shortest and the longest pause after a failure.
pub(in crate::s3_service) const BACKOFF: (Duration, Duration) = (Duration::from_secs(1), Duration::from_secs(8));

/// How often the lease is renewed, and how long it is kept without work.
pub(in crate::s3_service) const TURN: Duration = Duration::from_secs(3);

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
    /// How many attempts have failed in the current outage.
    failures: usize,
    pause: Duration,
}

/// What became of a batch.
struct Round {
    /// Whether any event was delivered, or newly held.
    has_advanced: bool,
    /// Whether more events are probably ready.
    has_more: bool,
    outage: Option<String>,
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

    async fn next_batch(&self, limit: usize) -> Result<Batch, S3Error> {
        self.service.query_directly(outbox::next_batch(&self.id, limit)).await
    }

    pub(in crate::s3_service) async fn lease(&self, step: CourierStep) -> Result<bool, S3Error> {
        self.service.query_directly(outbox::courier(&self.id, self.number, step)).await
    }

    /// Delivers what there is, unless another courier does. Returns how long to wait then.
    async fn take_turn(&self, is_resending: bool, memory: &mut Memory) -> Result<Duration, S3Error> {
        if !is_resending && self.next_batch(1).await?.is_empty() {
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
        let publisher = self.service.publisher().await?;
        let mut busy = host.now();
        let mut noted = None;
        while let Some(report @ TargetReport { target: Some(target), .. }) = &self.report() {
            let batch = self.next_batch(BATCH).await?;
            let mut has_more = false;
            if !batch.is_empty() {
                let sender = Sender { service: self.service, target, publisher: &publisher };
                let round = self.deliver(&sender, batch, &mut memory.failures).await?;
                if round.outage.is_some() && !round.has_advanced {
                    return Ok(round.outage);
                }
                if noted.as_ref() != Some(&round.outage) {
                    self.lease(CourierStep::Note(round.outage.clone())).await?;
                }
                has_more = round.has_more;
                noted = Some(round.outage);
                busy = host.now();
                memory.pause = POLL;
            }
            // The target may refuse the announcements, too. Without room to hold them, each gap would cause the next.
            let room = target.queue_limit.saturating_sub(report.held);
            if has_more || (report.is_resending() && room > 0 && self.announce(room, &mut memory.cursor).await?) {
                host.yield_now().await;
            } else if host.now() < busy + TURN {
                host.sleep(POLL).await;
            } else {
                break;
            }
        }
        Ok(None)
    }

    /// Sends the new events and then the retries, and records what became of them.
    async fn deliver(&self, sender: &Sender<'_>, batch: Batch, failures: &mut usize) -> Result<Round, S3Error> {
        let Batch { ready, blocked, due } = batch;
        let read = ready.len() + blocked.len();
        let mut new = sender.send_new(&self.notices_in(&ready).await?, failures).await;
        new.refused.extend(blocked);
        let settled = new.delivered.len() + new.refused.len();
        self.settle(new.delivered, new.refused).await?;

        let retried = sender.retry(&self.notices_in(&due).await?).await;
        let has_recovered = !retried.delivered.is_empty();
        self.settle(retried.delivered, retried.refused).await?;

        if let Some(time) = ready.iter().chain(&due).map(|entry| entry.time).max() {
            self.service.host.state(|state| {
                let latest = state.targets.latest.entry(self.id.clone()).or_insert(time);
                *latest = time.max(*latest);
            });
        }
        Ok(Round {
            has_advanced: has_recovered || settled > 0,
            has_more: has_recovered || (settled > 0 && (settled < read || read == BATCH)),
            outage: new.outage,
        })
    }

    async fn settle(&self, delivered: Vec<u64>, holds: Vec<Hold>) -> Result<(), S3Error> {
        if delivered.is_empty() && holds.is_empty() {
            return Ok(());
        }
        self.service.query_directly(outbox::settle_events(&self.id, delivered, holds)).await
    }

    /// Damaged entries become a gap.
    async fn notices_in(&self, entries: &[Entry]) -> Result<Vec<Notice>, S3Error> {
        let mut notices = Vec::with_capacity(entries.len());
        let mut damaged = Vec::new();
        for entry in entries {
            match Notice::of(entry) {
                Some(notice) => notices.push(notice),
                None => damaged.push((entry.sequence, entry.time)),
            }
        }
        if !damaged.is_empty() {
            self.service.give_up(&self.id, damaged, self.service.host.time_of_day()).await?;
        }
        Ok(notices)
    }

    /// Puts the next versions of a gap into the queue, and tells whether to go on.
    async fn announce(&self, room: u64, cursor: &mut Option<Cursor>) -> Result<bool, S3Error> {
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
        let limit = PAGE.min(usize::try_from(room).unwrap_or(PAGE));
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
