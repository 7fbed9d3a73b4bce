//! Carries out the requests about held events: those that a target has refused, and the later events of their object keys.
//!
//! Only the first held event of each key has a retry time. The others wait behind it.

use alloc::collections::{BTreeMap, BTreeSet};
use alloc::string::{String, ToString as _};
use alloc::vec::Vec;
use core::time::Duration;

use super::{Batch, HeldEvent, HeldQuery, HeldRequest, Hold, MAX_RETRY_DELAY, key_digest};
use crate::base::time::WallTime;
use crate::catalog::outbox::notice::Notice;
use crate::catalog::outbox::queue::{Queue, ranges_of};
use crate::catalog::outbox::request::OutboxAnswer;
use crate::catalog::outbox::tables::Tables;
use crate::catalog::target::TargetId;

/// How long a retry is put off if the target was down.
const OUTAGE_DELAY: Duration = Duration::from_secs(8);

/// How many keys one batch retries.
const RETRIED_KEYS: usize = 16;

/// A retry time that comes before those of all overdue events.
const IMMEDIATELY: WallTime = WallTime::EPOCH;

/// The names of a target's two queues.
struct Queues {
    new: String,
    held: String,
}

pub(in crate::catalog::outbox) async fn answer<T: Tables>(
    tables: &mut T,
    now: WallTime,
    id: &TargetId,
    request: &HeldRequest,
) -> Result<OutboxAnswer, T::Error> {
    let queues = Queues { new: Queue::Target(id.clone()).to_string(), held: Queue::Held(id.clone()).to_string() };
    match request {
        HeldRequest::NextBatch { limit, with_retries } => {
            let due_by = with_retries.then_some(now);
            Ok(OutboxAnswer::Batch(next_batch(tables, &queues, *limit, due_by).await?))
        }
        HeldRequest::Settle { removed, holds } => {
            settle(tables, now, &queues, removed, holds.clone()).await?;
            Ok(OutboxAnswer::Done)
        }
        HeldRequest::List { path, from, limit } => {
            let digest = path.as_ref().map(key_digest);
            let query = match &digest {
                Some(key_digest) => HeldQuery::PageOfKey { key_digest, from: *from, limit: *limit },
                None => HeldQuery::Page { from: *from, limit: *limit },
            };
            Ok(OutboxAnswer::Held(tables.held(&queues.held, query).await?))
        }
        HeldRequest::Retry { sequences } => {
            reschedule(tables, &queues, sequences, IMMEDIATELY).await?;
            Ok(OutboxAnswer::Done)
        }
        HeldRequest::Postpone { sequences } => {
            reschedule(tables, &queues, sequences, now + OUTAGE_DELAY).await?;
            Ok(OutboxAnswer::Done)
        }
    }
}

/// Reads the next batch. It includes retries only if `due_by` is given, and then those that are due by that time.
async fn next_batch<T: Tables>(
    tables: &mut T,
    queues: &Queues,
    limit: usize,
    due_by: Option<WallTime>,
) -> Result<Batch, T::Error> {
    // This queue is read first, so that an event that moves meanwhile is seen twice and not overtaken.
    let mut ready = tables.queued(&queues.new, 0, limit).await?;
    let mut retries = tables.held(&queues.held, HeldQuery::NextRetries { limit: RETRIED_KEYS.min(limit) }).await?;
    // This includes the retries that are not due yet. So if there are none, no event is held at all.
    if retries.is_empty() {
        return Ok(Batch { ready, ..Batch::default() });
    }

    // A new event must not overtake a held event of its key.
    let mut blocked: Vec<_> =
        ready.iter().filter_map(Notice::from_entry).map(|notice| Hold::new(&notice, None)).collect();
    let keys: Vec<_> = blocked.iter().map(|hold| hold.key_digest.clone()).collect();
    let first_events = tables.held(&queues.held, HeldQuery::FirstOfKeys(&keys)).await?;
    let held_keys: BTreeSet<_> = first_events.into_iter().map(|event| event.hold.key_digest).collect();
    blocked.retain(|hold| held_keys.contains(&hold.key_digest));
    ready.retain(|entry| blocked.binary_search_by_key(&entry.sequence, |hold| hold.sequence).is_err());

    retries.retain(|event| due_by.is_some_and(|time| event.hold.is_due(time)));
    let mut due = Vec::new();
    for first in &retries {
        let query = HeldQuery::PageOfKey { key_digest: &first.hold.key_digest, from: 0, limit: limit / retries.len() };
        let events = tables.held(&queues.held, query).await?;
        due.extend(events.into_iter().map(|event| event.entry));
    }
    Ok(Batch { ready, blocked, due })
}

/// Carries out [`HeldRequest::Settle`].
async fn settle<T: Tables>(
    tables: &mut T,
    now: WallTime,
    queues: &Queues,
    removed: &[u64],
    mut holds: Vec<Hold>,
) -> Result<(), T::Error> {
    // Without the lock, an event could line up behind one that is being dropped, and never get a retry time.
    tables.lock_queue(&queues.held).await?;
    let ranges = ranges_of(removed.to_vec());
    tables.dequeue(&queues.new, &ranges).await?;
    if holds.is_empty() && tables.queued(&queues.held, 0, 1).await?.is_empty() {
        return Ok(());
    }

    let sequences: Vec<_> = holds.iter().map(|hold| hold.sequence).chain(removed.iter().copied()).collect();
    let before = tables.held(&queues.held, HeldQuery::Sequences(&sequences)).await?;
    let before: BTreeMap<_, _> = before.into_iter().map(|event| (event.hold.sequence, event.hold)).collect();
    // The holds with an error were refused just now. The others only line up behind an earlier event of their key.
    for hold in holds.iter_mut().filter(|hold| hold.error.is_some()) {
        hold.attempts = before.get(&hold.sequence).map_or(1, |old| old.attempts.saturating_add(1));
        let delay = Duration::from_secs(2_u64.saturating_pow(hold.attempts));
        hold.retry_at = Some(now + delay.min(MAX_RETRY_DELAY));
    }
    tables.dequeue(&queues.held, &ranges).await?;
    tables.set_holds(&queues.new, &queues.held, &holds).await?;

    // Where a key has lost its first event, the next one takes its place.
    let changed_keys: BTreeSet<_> = before.into_values().chain(holds).map(|hold| hold.key_digest).collect();
    let changed_keys = Vec::from_iter(changed_keys);
    let mut first_events = tables.held(&queues.held, HeldQuery::FirstOfKeys(&changed_keys)).await?;
    first_events.retain(|event| event.hold.retry_at.is_none());
    set_retry_time(tables, queues, first_events, IMMEDIATELY).await
}

/// Gives these events another retry time, except those that wait for an earlier event of their key.
async fn reschedule<T: Tables>(
    tables: &mut T,
    queues: &Queues,
    sequences: &[u64],
    time: WallTime,
) -> Result<(), T::Error> {
    tables.lock_queue(&queues.held).await?;
    let mut events = tables.held(&queues.held, HeldQuery::Sequences(sequences)).await?;
    events.retain(|event| event.hold.retry_at.is_some());
    set_retry_time(tables, queues, events, time).await
}

async fn set_retry_time<T: Tables>(
    tables: &mut T,
    queues: &Queues,
    events: Vec<HeldEvent>,
    time: WallTime,
) -> Result<(), T::Error> {
    let holds: Vec<_> = events.into_iter().map(|event| Hold { retry_at: Some(time), ..event.hold }).collect();
    tables.set_holds(&queues.new, &queues.held, &holds).await
}
