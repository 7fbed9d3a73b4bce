//! The requests about the outbox, and their answers.
//!
//! A *sequence* is the number that orders an entry in its queue. A *listener* is an API server whose clients listen for events. A
//! *courier* is the task that delivers the events of one target.

use alloc::boxed::Box;
use alloc::collections::{BTreeMap, BTreeSet};
use alloc::string::String;
use alloc::vec::Vec;
use core::time::Duration;

use super::held::{Batch, HeldEvent, HeldRequest};
use super::queue::{Backlog, Entry, Lane, Listener, Queue};
use super::replicas::{ReplicaRequest, Sight};
use crate::base::time::WallTime;
use crate::catalog::effect::Effect;
use crate::catalog::target::TargetId;
use crate::object::{Bucket, Key};

/// How long a listener gets events after it has last asked for them.
pub const LISTENER_LEASE: Duration = Duration::from_secs(30);

/// The most entries that one request names as excess.
pub(super) const MAX_EXCESS: usize = 10_000;

#[derive(Debug, Clone, PartialEq, Eq)]
pub enum OutboxRequest {
    /// Reads the first entries from this sequence on.
    Peek {
        queue: Queue,
        from: u64,
        limit: usize,
    },
    Remove {
        queue: Queue,
        sequences: Vec<u64>,
    },
    /// Names the first entries that are not among the last `keep`. It only reads: the caller drops them to limit the queue.
    Excess {
        queue: Queue,
        keep: u64,
    },
    Backlogs,
    /// Subscribes to these buckets for a [`LISTENER_LEASE`]; `None` stands for all. Without any, the listener and its entries go.
    Listen {
        id: u64,
        buckets: BTreeSet<Option<Bucket>>,
    },
    /// Adds entries for the versions of these keys that were written since then. They come last, and tell what is there now, so
    /// no earlier event outdates them.
    Announce {
        target: TargetId,
        bucket: Bucket,
        keys: BTreeSet<Key>,
        since: WallTime,
    },
    /// A request about a target's queues, including the *held* events: those that it has refused, and later ones of their keys.
    Held(TargetId, HeldRequest),
    Replica(TargetId, ReplicaRequest),
}

#[derive(Debug, Clone, PartialEq, Eq)]
pub enum OutboxAnswer {
    Done,
    Entries(Vec<Entry>),
    Batch(Batch),
    Held(Vec<HeldEvent>),
    /// The sequence and the time of each.
    Excess(Vec<(u64, WallTime)>),
    Backlogs(Backlogs),
    /// Whether the listener was still subscribed, or the courier has the lease.
    Holds(bool),
    /// The last errors of the couriers.
    Errors(Vec<(TargetId, String)>),
    Sight(Box<Sight>),
}

/// The state of all queues.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Backlogs {
    /// By the clock of the catalog.
    pub now: WallTime,
    /// Ordered by target ID. Each backlog includes the target's held events.
    pub targets: Vec<(TargetId, Backlog)>,
    /// How many events are held.
    pub held: BTreeMap<TargetId, u64>,
    pub has_listeners: bool,
    pub replicas: BTreeMap<(TargetId, Lane), Backlog>,
    /// The listeners whose lease is over, and that have left entries or subscriptions behind.
    pub expired: BTreeSet<u64>,
}

impl OutboxRequest {
    /// What it does, and about how many rows it touches.
    #[must_use]
    pub fn profile(&self) -> (Effect, usize) {
        match self {
            Self::Peek { limit, .. } | Self::Replica(_, ReplicaRequest::Read { limit, .. }) => (Effect::Reads, *limit),
            Self::Excess { .. } | Self::Backlogs => (Effect::Reads, usize::MAX),
            Self::Remove { sequences, .. } => (Effect::Repeatable, sequences.len()),
            Self::Listen { buckets, .. } => (Effect::WritesOnce, buckets.len()),
            Self::Held(_, request) => request.profile(),
            Self::Announce { keys, .. } => (Effect::WritesOnce, keys.len()),
            Self::Replica(_, ReplicaRequest::Look { .. }) => (Effect::Reads, 1),
            Self::Replica(_, ReplicaRequest::Settle { done, new }) => (Effect::WritesOnce, done.len() + new.len()),
            Self::Replica(_, ReplicaRequest::Clear) => (Effect::Repeatable, MAX_EXCESS),
        }
    }
}

impl Backlogs {
    pub(super) fn summarize(now: WallTime, queues: &[(String, Backlog)], listeners: &[Listener]) -> Self {
        let mut targets = BTreeMap::new();
        let mut held = BTreeMap::new();
        for (queue, backlog) in queues {
            // The names of the queues are those that `Queue` displays.
            let held_for = queue.strip_suffix(" held");
            let Some(id) = TargetId::read(held_for.unwrap_or(queue)) else { continue };
            if held_for.is_some() {
                held.insert(id.clone(), backlog.events);
            }
            let total = targets.entry(id).or_insert(Backlog { events: 0, ..*backlog });
            total.events += backlog.events;
            total.oldest = total.oldest.min(backlog.oldest);
        }
        // A lease that is much too long was taken before the clock was set back.
        let alive = listeners.iter().filter(|row| now < row.until && row.until <= now + LISTENER_LEASE * 2);
        let alive: BTreeSet<_> = alive.map(|row| &row.queue).collect();
        let all = queues.iter().map(|(queue, _)| queue).chain(listeners.iter().map(|row| &row.queue));
        let expired = all
            .filter(|queue| !alive.contains(queue))
            .filter_map(|queue| queue.strip_prefix("listener ")?.parse().ok());
        let replicas = queues.iter().filter_map(|(queue, backlog)| Some((Lane::of_queue(queue)?, *backlog))).collect();
        Self {
            now,
            targets: targets.into_iter().collect(),
            held,
            has_listeners: !alive.is_empty(),
            replicas,
            expired: expired.collect(),
        }
    }
}
