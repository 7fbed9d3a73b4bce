//! Delivers the events of one target.
//!
//! A courier holds the lease of its target only while events flow. In an outage it gives the lease back, because another
//! server may reach the target. An event is sent once the one before it of the same key is acknowledged.
//! An event that the target refuses is held, and so are the later ones of its key.

use alloc::boxed::Box;
use alloc::collections::BTreeSet;
use alloc::string::String;
use alloc::sync::Arc;
use alloc::vec::Vec;
use core::time::Duration;

use futures_util::future::{Either, select};

use super::lookahead::Lookahead;
use super::retries::{Retried, Retries};
use super::sending::{Observations, Sender};
use crate::base::time::Instant;
use crate::catalog::outbox::{Batch, Entry, Hold, Notice, TargetReport};
use crate::catalog::query::{self, outbox};
use crate::catalog::records::{COURIER_LEASE, CourierStep};
use crate::catalog::target::{Endpoint, Gap, Progress, Target, TargetId};
use crate::catalog::version_listing::{VersionMarker, VersionQuery};
use crate::object::{Bucket, ObjectPath};
use crate::s3::error::S3Error;
use crate::s3::notification::Publisher;
use crate::s3_service::{BoxFuture, Service};

/// How many entries are read, and then removed, at a time.
const BATCH: usize = 1000;

/// How many versions are looked at in one step after a gap. The writers of their bucket wait while they are announced.
const PAGE: usize = 200;

/// The pause between two looks at a queue. Events gather meanwhile, and share the work of the catalog.
pub(in crate::s3_service) const POLL: Duration = Duration::from_millis(200);

/// The shortest pause after a failure.
pub(in crate::s3_service) const MIN_BACKOFF: Duration = Duration::from_secs(1);

/// The longest pause after a failure.
pub(in crate::s3_service) const MAX_BACKOFF: Duration = Duration::from_secs(8);

/// How often the lease is renewed, and how long it is kept without work.
pub(in crate::s3_service) const TURN: Duration = Duration::from_secs(3);

/// One server's delivery task for a target or a replica. A lease in the catalog lets only one server's courier work at a time.
pub(in crate::s3_service) struct Courier<'a> {
    pub(in crate::s3_service) service: &'a Service,
    pub(in crate::s3_service) id: TargetId,
    /// A random number that identifies this courier as the holder of the lease.
    pub(in crate::s3_service) number: u64,
}

/// How far the versions of a gap have been announced. It is not stored, so another courier starts from the beginning.
struct Cursor {
    gap: Gap,
    /// The buckets that are left. The last one is being listed.
    buckets: Vec<Bucket>,
    after: Option<VersionMarker>,
}

/// What a courier keeps from one lease to the next.
#[derive(Default)]
struct Memory {
    cursor: Option<Cursor>,
    /// What the answers so far say about an outage of the target, including whether the events themselves may cause it.
    observations: Observations,
    lookahead: Lookahead,
    /// The pause after a turn. It doubles while the target keeps failing.
    pause: Duration,
    /// No held event is retried before this time.
    next_retry: Instant,
}

impl Memory {
    fn note_retries(&mut self, retried: &Retried) {
        self.next_retry = retried.next;
        if retried.has_delivered && self.observations.is_unclear {
            self.observations.trust_from(retried.next);
        }
    }
}

/// The state that lasts for one lease.
struct Turn<'a> {
    publisher: &'a Publisher,
    /// When there was last something to do.
    last_work: Instant,
    /// What the lease says about an outage, once this courier has written that.
    noted: Option<Option<String>>,
    /// Held events whose retry is about to begin.
    due: Vec<Notice>,
}

/// What became of a batch.
#[derive(Default)]
struct Round {
    /// Whether any event was delivered, or newly held.
    has_advanced: bool,
    /// Whether more events are probably ready.
    has_more: bool,
    /// The error, if the target seems to be down.
    outage: Option<String>,
}

/// Returns when the target is gone.
pub(super) fn run(service: &Service, id: TargetId) -> BoxFuture<'_, TargetId> {
    Box::pin(async move {
        let courier = Courier { service, id, number: service.host.random() };
        let mut memory = Memory::default();
        while let Some(report) = courier.report() {
            let pause = courier.take_turn(&report, &mut memory).await.unwrap_or(MIN_BACKOFF);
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

    async fn next_batch(&self, limit: usize, with_retries: bool) -> Result<Batch, S3Error> {
        self.service.query_directly(outbox::next_batch(&self.id, limit, with_retries)).await
    }

    pub(in crate::s3_service) async fn lease(&self, step: CourierStep) -> Result<bool, S3Error> {
        self.service.query_directly(outbox::courier(&self.id, self.number, step)).await
    }

    /// Delivers what there is, unless another courier does. Returns how long to wait then.
    async fn take_turn(&self, report: &TargetReport, memory: &mut Memory) -> Result<Duration, S3Error> {
        let may_retry = self.service.host.now() >= memory.next_retry;
        if !report.is_resending() && self.next_batch(1, may_retry).await?.is_empty() {
            return Ok(POLL);
        }
        let asked = self.service.host.now();
        if !self.lease(CourierStep::Take).await? {
            return Ok(MIN_BACKOFF);
        }
        // `select` polls the lease first, so that a server that was frozen notices its expiry before it sends anything.
        let error = match select(Box::pin(self.keep_lease(asked)), Box::pin(self.work(memory))).await {
            Either::Left(((), _)) => return Ok(MIN_BACKOFF),
            Either::Right((outcome, _)) => outcome?,
        };
        memory.pause = if error.is_some() { (memory.pause * 2).clamp(MIN_BACKOFF, MAX_BACKOFF) } else { POLL };
        self.lease(CourierStep::Release(error)).await?;
        Ok(memory.pause)
    }

    /// Keeps renewing the lease that was requested at the time `asked`. Returns as soon as the lease may be lost.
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
        let mut turn = Turn { publisher: &publisher, last_work: host.now(), noted: None, due: Vec::new() };
        let mut retries = Retries::default();
        let outage = loop {
            let Some(report @ TargetReport { target: Some(target), .. }) = &self.report() else { break None };
            if let Some(result) = retries.take_result() {
                memory.note_retries(&result?);
                turn.last_work = host.now();
            }
            let retried = retries.objects().clone();
            let round = retries.run_until(Box::pin(self.round(report, target, &retried, &mut turn, memory))).await?;
            if !turn.due.is_empty() {
                let due = core::mem::take(&mut turn.due);
                let objects = due.iter().map(|notice| notice.path.clone()).collect();
                retries = Retries::begin(objects, Box::pin(self.retry(Arc::clone(target), &publisher, due)));
            }
            if round.outage.is_some() && !round.has_advanced {
                break round.outage;
            }
            if round.has_more {
                host.yield_now().await;
            } else if retries.is_running() {
                host.within(POLL, retries.finish()).await;
            } else if host.now() < turn.last_work + TURN {
                host.sleep(POLL).await;
            } else {
                break None;
            }
        };
        retries.finish().await;
        if let Some(result) = retries.take_result() {
            memory.note_retries(&result?);
        }
        Ok(outage)
    }

    /// Delivers one batch of new events, or else announces a part of a gap. `retried` are the objects of the running retries.
    async fn round(
        &self,
        report: &TargetReport,
        target: &Target,
        retried: &BTreeSet<ObjectPath>,
        turn: &mut Turn<'_>,
        memory: &mut Memory,
    ) -> Result<Round, S3Error> {
        let host = &self.service.host;
        let may_retry = retried.is_empty() && host.now() >= memory.next_retry;
        // New events are `ready`, or `blocked` behind a held event of their object. `due` are the held events to retry now.
        let Batch { ready, blocked, due } = self.next_batch(BATCH, may_retry).await?;
        turn.due = self.parse_notices(&due).await?;
        let mut round = Round::default();
        if !ready.is_empty() || !blocked.is_empty() {
            let sender = Sender { service: self.service, target, publisher: turn.publisher };
            round = self.deliver(&sender, &ready, blocked, retried, memory).await?;
            if round.outage.is_some() && !round.has_advanced {
                return Ok(round);
            }
            if turn.noted.as_ref() != Some(&round.outage) {
                self.lease(CourierStep::Note(round.outage.clone())).await?;
                turn.noted = Some(round.outage.clone());
            }
            turn.last_work = host.now();
            memory.pause = POLL;
        }
        // The target may refuse the announcements, too. Without room to hold them, each gap would cause the next.
        let room = target.queue_limit.saturating_sub(report.held);
        if !round.has_more && report.is_resending() && room > 0 {
            round.has_more = self.announce(room, &mut memory.cursor).await?;
        }
        Ok(round)
    }

    /// Sends the events that are ready, holds those that are blocked, and records what became of them.
    async fn deliver(
        &self,
        sender: &Sender<'_>,
        ready: &[Entry],
        blocked: Vec<Hold>,
        retried: &BTreeSet<ObjectPath>,
        memory: &mut Memory,
    ) -> Result<Round, S3Error> {
        let read = ready.len() + blocked.len();
        let mut notices = self.parse_notices(ready).await?;
        // If a full batch keeps failing for an unclear reason, an event from further back shows whether the target is down.
        if read == BATCH
            && memory.observations.is_unclear
            && let Some(later) = memory.lookahead.search(self.service, &self.id).await?
        {
            notices.retain(|notice| notice.path != later.path);
            notices.push(later);
        }
        // A held event may be dropped while it is on its way. The next one of its key must not overtake it.
        notices.retain(|notice| !retried.contains(&notice.path));

        let mut outcome = sender.send_new(&notices, &mut memory.observations).await;
        outcome.refused.extend(blocked);
        let settled = outcome.delivered.len() + outcome.refused.len();
        self.settle(outcome.delivered, outcome.refused).await?;
        self.note_times(&notices);
        Ok(Round {
            has_advanced: settled > 0,
            has_more: settled > 0 && (settled < read || read == BATCH),
            outage: outcome.outage,
        })
    }

    /// Sends held events again, and records what became of them. Returns when the next ones may be sent.
    async fn retry(&self, target: Arc<Target>, publisher: &Publisher, due: Vec<Notice>) -> Result<Retried, S3Error> {
        let outcome = Sender { service: self.service, target: &target, publisher }.retry(&due).await;
        let has_delivered = !outcome.delivered.is_empty();
        let pause = match target.endpoint {
            _ if has_delivered => Duration::ZERO,
            Endpoint::Webhook { .. } => MIN_BACKOFF,
            // Each retry is a duplicate for the queues that are not full.
            Endpoint::Amqp(_) => MAX_BACKOFF,
        };
        self.settle(outcome.delivered, outcome.refused).await?;
        if !outcome.undelivered.is_empty() {
            self.service.query_directly(outbox::postpone_events(&self.id, outcome.undelivered)).await?;
        }
        self.note_times(&due);
        Ok(Retried { has_delivered, next: self.service.host.now() + pause })
    }

    /// Lets the target's progress advance as far as these events.
    fn note_times(&self, notices: &[Notice]) {
        let Some(time) = notices.iter().map(|notice| notice.time).max() else { return };
        self.service.host.state(|state| {
            let latest = state.targets.latest.entry(self.id.clone()).or_insert(time);
            *latest = time.max(*latest);
        });
    }

    async fn settle(&self, delivered: Vec<u64>, holds: Vec<Hold>) -> Result<(), S3Error> {
        if delivered.is_empty() && holds.is_empty() {
            return Ok(());
        }
        self.service.query_directly(outbox::settle_events(&self.id, delivered, holds)).await
    }

    /// Parses queue entries. Damaged ones are dropped, and recorded as a gap.
    async fn parse_notices(&self, entries: &[Entry]) -> Result<Vec<Notice>, S3Error> {
        let mut notices = Vec::with_capacity(entries.len());
        let mut damaged = Vec::new();
        for entry in entries {
            match Notice::from_entry(entry) {
                Some(notice) => notices.push(notice),
                None => damaged.push((entry.sequence, entry.time)),
            }
        }
        if !damaged.is_empty() {
            self.service.drop_events(&self.id, damaged, self.service.host.time_of_day()).await?;
        }
        Ok(notices)
    }

    /// *Announces* the next versions that were written during a gap, which means that it queues new events for them. Returns
    /// whether there are more.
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
        // For an imported or replicated version, a listing does not tell when it arrived here, so the catalog checks that.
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
