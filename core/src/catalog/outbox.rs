//! The outbox: the events that wait for [targets](crate::catalog::target) and listeners.
//!
//! The transaction of a change adds an [`Entry`] to each [`Queue`] that wants it. A reader takes the oldest entries, and removes
//! exactly those that it has passed on. A cursor would miss some, because sequences of different keys commit out of order.
//!
//! A *listener* is an API server whose clients are listening for events.
//!
//! Writers do not count a queue's entries, so that they do not all update one row.
//! API servers drop the [excess](OutboxRequest::Excess) every few seconds.

#[cfg(test)]
mod format_tests;
mod held;
mod notice;
mod replicas;
mod rules;

use alloc::boxed::Box;
use alloc::collections::{BTreeMap, BTreeSet};
use alloc::string::{String, ToString as _};
use alloc::sync::Arc;
use alloc::vec::Vec;
use core::fmt;
use core::time::Duration;

pub use self::held::{Batch, HeldEvent, HeldQuery, HeldRequest, Hold};
pub use self::notice::{Content, Notice};
pub use self::replicas::{Change, Feed, Lane, LatestEvent, REPLICAS, ReplicaReport, ReplicaRequest, Sight};
pub use self::rules::{Filter, Rule, SETTING};
use super::profile::Effect;
use super::{BucketSettings, VersionRecord, history};
use crate::base::time::WallTime;
use crate::catalog::interface::Answer;
use crate::catalog::target::{Gap, Progress, Target, TargetId};
use crate::object::event::{Cause, Event, EventKind, Source};
use crate::object::{Bucket, Key, ObjectPath};

/// How long a listener gets events after it has last asked for them.
pub const LISTENER_LEASE: Duration = Duration::from_secs(30);

/// The most entries that one request names as excess.
const MAX_EXCESS: usize = 10_000;

/// The range of all sequences that a database can store.
const ALL_SEQUENCES: (u64, u64) = (0, i64::MAX.unsigned_abs());

/// For whom entries wait. Catalogs store its text.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub enum Queue {
    Target(TargetId),
    /// The events that a target has refused, and the later events of their keys.
    Held(TargetId),
    /// An API server, by a random number.
    Listener(u64),
    Replica(TargetId, Lane),
}

/// An event in a queue.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Entry {
    pub sequence: u64,
    pub time: WallTime,
    /// The rest of its [`Notice`] or [`Change`], without NUL.
    pub notice: String,
}

/// What waits in a queue that is not empty.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Backlog {
    pub events: u64,
    pub oldest: WallTime,
}

/// A row of the table of listeners.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Listener {
    pub queue: String,
    /// Empty for all buckets.
    pub bucket: String,
    pub until: WallTime,
}

/// The state of all queues.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Backlogs {
    /// By the clock of the catalog.
    pub now: WallTime,
    /// In order, and including held events.
    pub targets: Vec<(TargetId, Backlog)>,
    /// How many events are held.
    pub held: BTreeMap<TargetId, u64>,
    pub has_listeners: bool,
    pub replicas: BTreeMap<(TargetId, Lane), Backlog>,
    /// The listeners that have left rows behind.
    pub expired: BTreeSet<u64>,
}

/// What an API server has last found out about a target.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct TargetReport {
    pub id: TargetId,
    /// `None` if this server does not know where it is.
    pub target: Option<Arc<Target>>,
    /// Whether the target is stored in the catalog. Otherwise it is configured by environment variables.
    pub is_stored: bool,
    pub backlog: Option<Backlog>,
    /// Why the backlog was not delivered at the last attempt.
    pub error: Option<String>,
    /// How much of the backlog is held, and why the target has refused the oldest of those events.
    pub held: u64,
    pub refusal: Option<String>,
    pub progress: Option<Progress>,
}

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
    /// Names the first entries that are not among the last `keep`.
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

/// The tables `outbox` and `listeners` in one transaction. Each method returns the errors of the database.
#[allow(async_fn_in_trait, reason = "the futures of the procedures are `Send` if those of their tables are")]
pub trait Tables {
    type Error;

    async fn enqueue(&mut self, queue: &str, entry: Entry) -> Result<(), Self::Error>;

    /// The first entries from this sequence on.
    async fn queued(&mut self, queue: &str, from: u64, limit: usize) -> Result<Vec<Entry>, Self::Error>;

    /// Reads in one snapshot the catalog's state, this record of the kind `target`, and the entries that begin with this digest.
    async fn sight(&mut self, record: &str, queues: &[String; 3], digest: &str) -> Result<Sight, Self::Error>;

    /// The sequences and times of the first entries that are not among the last `keep`.
    async fn excess(&mut self, queue: &str, keep: u64, limit: usize) -> Result<Vec<(u64, WallTime)>, Self::Error>;

    /// Removes the entries in these ranges of sequences. Both ends are included.
    async fn dequeue(&mut self, queue: &str, ranges: &[(u64, u64)]) -> Result<(), Self::Error>;

    async fn held(&mut self, queue: &str, query: HeldQuery<'_>) -> Result<Vec<HeldEvent>, Self::Error>;

    /// Gives entries of either queue these holds, and puts them in the queue `held`. Skips those that no longer exist.
    async fn set_holds(&mut self, new: &str, held: &str, holds: &[Hold]) -> Result<(), Self::Error>;

    /// Makes others who lock this queue wait until the transaction ends. A catalog with a single writer has nothing to do.
    async fn lock_queue(&mut self, _queue: &str) -> Result<(), Self::Error> {
        Ok(())
    }

    /// In any order.
    async fn backlogs(&mut self) -> Result<Vec<(String, Backlog)>, Self::Error>;

    /// The rows of this bucket and those for all buckets, or else all rows. In any order.
    async fn listeners(&mut self, bucket: Option<&Bucket>) -> Result<Vec<Listener>, Self::Error>;

    /// Replaces the rows of a listener, and tells whether it had any.
    async fn set_listener(&mut self, queue: &str, buckets: &[&str], until: WallTime) -> Result<bool, Self::Error>;
}

/// Who wants the events of one bucket.
#[derive(Debug, Clone, Default)]
pub struct Audience {
    rules: Vec<Rule>,
    feeds: Vec<Feed>,
    listeners: BTreeSet<String>,
}

impl Audience {
    /// Reads the bucket's notification rules, replication rules and listeners.
    ///
    /// # Errors
    /// If the tables fail.
    pub async fn load<T: Tables>(tables: &mut T, settings: &BucketSettings) -> Result<Self, T::Error> {
        if settings.record.bucket.is_hidden() {
            return Ok(Self::default());
        }
        let listeners = tables.listeners(Some(&settings.record.bucket)).await?;
        let listeners = listeners.into_iter().map(|row| row.queue).collect();
        Ok(Self { rules: Rule::all_of(settings), feeds: Feed::all_of(settings), listeners })
    }

    #[must_use]
    pub fn is_empty(&self) -> bool {
        self.rules.is_empty() && self.feeds.is_empty() && self.listeners.is_empty()
    }

    /// Adds the event once to each queue that wants it. `record` is its version.
    ///
    /// # Errors
    /// If the tables fail.
    pub async fn tell<T: Tables>(&self, tables: &mut T, event: &Event, record: &VersionRecord) -> Result<(), T::Error> {
        let kind = notice::kind_of(event);
        let mut notified_targets = Vec::new();
        for rule in &self.rules {
            if !notified_targets.contains(&&rule.target)
                && let Some(name) = rule.filter.name_of(kind, event.cause.source, event.path.key.as_str())
            {
                notified_targets.push(&rule.target);
                tables.enqueue(&rule.target.to_string(), notice::entry(event, record, name, &rule.id)).await?;
            }
        }
        for feed in &self.feeds {
            feed.enqueue(tables, event).await?;
        }
        for queue in &self.listeners {
            tables.enqueue(queue, notice::entry(event, record, "", "")).await?;
        }
        Ok(())
    }
}

/// Carries out a request.
///
/// # Errors
/// If the tables fail.
pub async fn answer<T: history::Tables>(
    tables: &mut T,
    now: WallTime,
    request: &OutboxRequest,
) -> Result<Answer, T::Error> {
    let answer = match request {
        OutboxRequest::Peek { queue, from, limit } => {
            OutboxAnswer::Entries(tables.queued(&queue.to_string(), *from, *limit).await?)
        }
        OutboxRequest::Remove { queue, sequences } => {
            tables.dequeue(&queue.to_string(), &ranges_of(sequences.clone())).await?;
            OutboxAnswer::Done
        }
        OutboxRequest::Excess { queue, keep } => {
            OutboxAnswer::Excess(tables.excess(&queue.to_string(), *keep, MAX_EXCESS).await?)
        }
        OutboxRequest::Backlogs => {
            let queues = tables.backlogs().await?;
            let listeners = tables.listeners(None).await?;
            OutboxAnswer::Backlogs(Backlogs::summarize(now, &queues, &listeners))
        }
        OutboxRequest::Listen { id, buckets } => {
            let queue = Queue::Listener(*id).to_string();
            let names: Vec<_> = buckets.iter().map(|bucket| bucket.as_ref().map_or("", Bucket::as_str)).collect();
            if names.is_empty() {
                tables.dequeue(&queue, &[ALL_SEQUENCES]).await?;
            }
            OutboxAnswer::Holds(tables.set_listener(&queue, &names, now + LISTENER_LEASE).await?)
        }
        OutboxRequest::Announce { target, bucket, keys, since } => {
            announce(tables, target, bucket, keys, *since).await?;
            OutboxAnswer::Done
        }
        OutboxRequest::Held(id, request) => Box::pin(held::answer(tables, now, id, request)).await?,
        OutboxRequest::Replica(id, request) => Box::pin(replicas::answer(tables, id, request)).await?,
    };
    Ok(answer.into())
}

/// Joins consecutive sequences into ranges that include both ends.
fn ranges_of(mut sequences: Vec<u64>) -> Vec<(u64, u64)> {
    sequences.sort_unstable();
    sequences.chunk_by(|one, next| next - one <= 1).filter_map(|run| Some((*run.first()?, *run.last()?))).collect()
}

/// Carries out [`OutboxRequest::Announce`].
async fn announce<T: history::Tables>(
    tables: &mut T,
    target: &TargetId,
    bucket: &Bucket,
    keys: &BTreeSet<Key>,
    since: WallTime,
) -> Result<(), T::Error> {
    tables.hold(bucket).await?;
    let Some(settings) = tables.settings(bucket).await? else { return Ok(()) };
    let mut audience = Audience { rules: Rule::all_of(&settings), ..Audience::default() };
    audience.rules.retain(|rule| rule.target == *target);
    let versioning = settings.record.rules();
    for key in keys {
        let mut rows = tables.live(&ObjectPath { bucket: bucket.clone(), key: key.clone() }, None).await?;
        rows.retain(|row| row.held.record.written >= since);
        for row in rows {
            let record = &row.held.record;
            let cause = Cause::from_source(Source::Recovery);
            let mut event = row.event(versioning, EventKind::of_write(record, versioning), record.written, &cause);
            event.sequence = tables.next_sequence().await?;
            audience.tell(tables, &event, record).await?;
        }
    }
    Ok(())
}

impl Backlogs {
    fn summarize(now: WallTime, queues: &[(String, Backlog)], listeners: &[Listener]) -> Self {
        let mut targets = BTreeMap::new();
        let mut held = BTreeMap::new();
        for (queue, backlog) in queues {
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

impl TargetReport {
    /// How many events wait.
    #[must_use]
    pub fn waiting(&self) -> u64 {
        self.backlog.map_or(0, |backlog| backlog.events)
    }

    #[must_use]
    pub fn gap(&self) -> Option<Gap> {
        self.progress?.gap
    }

    #[must_use]
    pub fn is_resending(&self) -> bool {
        self.progress.is_some_and(|progress| progress.resend.is_some())
    }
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

impl fmt::Display for Queue {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Target(id) => id.fmt(f),
            Self::Held(id) => write!(f, "{id} held"),
            Self::Listener(id) => write!(f, "listener {id}"),
            Self::Replica(id, lane) => lane.queue(id).fmt(f),
        }
    }
}
