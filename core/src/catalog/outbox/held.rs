//! The events that a target has refused, and the later events of their keys.
//!
//! They wait in a [queue of their own](super::queue::Queue::Held), so that any number of them leaves the way free for other keys.
//! The first held event of each key has a time for its next attempt. The others wait for that one.

pub(super) mod procedures;

use alloc::string::{String, ToString as _};
use alloc::vec::Vec;
use core::time::Duration;

use super::notice::Notice;
use super::queue::Entry;
use crate::base::time::WallTime;
use crate::catalog::effect::Effect;
use crate::object::ObjectPath;
use crate::object::origin::Site;

/// The delay starts at two seconds, and doubles with each attempt up to this.
const MAX_RETRY_DELAY: Duration = Duration::from_secs(60);

/// Why an event is held, and until when.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Hold {
    /// The number that identifies the event, and orders it in its queue.
    pub sequence: u64,
    /// A hash of the event's bucket and object key.
    pub key_digest: String,
    /// `None` while an earlier event of its key is held.
    pub retry_at: Option<WallTime>,
    /// How often the target has refused the event.
    pub attempts: u32,
    /// Why the target has last refused the event. `None` if it was never sent.
    pub error: Option<String>,
}

#[derive(Debug, Clone, PartialEq, Eq)]
pub struct HeldEvent {
    pub entry: Entry,
    pub hold: Hold,
}

/// Which held events to read.
#[derive(Debug, Clone, Copy)]
pub enum HeldQuery<'a> {
    /// The first ones from this sequence on.
    Page { from: u64, limit: usize },
    /// The same for one key.
    PageOfKey { key_digest: &'a str, from: u64, limit: usize },
    /// Those with a retry time, ordered by that and then by sequence.
    NextRetries { limit: usize },
    /// In any order.
    Sequences(&'a [u64]),
    /// The first one for each of these key digests, in any order.
    FirstOfKeys(&'a [String]),
}

/// The next work for a target.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Batch {
    /// New events that can be sent.
    pub ready: Vec<Entry>,
    /// New events that must be held, because an earlier event of their key is.
    pub blocked: Vec<Hold>,
    /// The first held events of the keys that are due for a retry.
    pub due: Vec<Entry>,
}

#[derive(Debug, Clone, PartialEq, Eq)]
pub enum HeldRequest {
    NextBatch {
        limit: usize,
        /// If this is false, [`Batch::due`] stays empty.
        with_retries: bool,
    },
    /// Removes events from both queues of the target, and holds others. Those with an error get a retry time.
    Settle { removed: Vec<u64>, holds: Vec<Hold> },
    /// Reads held events from this sequence on.
    List { path: Option<ObjectPath>, from: u64, limit: usize },
    /// Ends the delay of these events.
    Retry { sequences: Vec<u64> },
    /// Delays the retry of these events, without counting a refusal.
    Postpone { sequences: Vec<u64> },
}

impl Hold {
    pub(crate) fn new(notice: &Notice, error: Option<String>) -> Self {
        Self { sequence: notice.sequence, key_digest: key_digest(&notice.path), retry_at: None, attempts: 0, error }
    }

    fn is_due(&self, now: WallTime) -> bool {
        // A delay that is much too long began before the clock was set back.
        self.retry_at.is_some_and(|time| time <= now || time > now + MAX_RETRY_DELAY * 2)
    }
}

impl Batch {
    pub(crate) const fn is_empty(&self) -> bool {
        self.ready.is_empty() && self.blocked.is_empty() && self.due.is_empty()
    }
}

impl HeldRequest {
    /// What the request does to the database, and about how many rows it touches.
    pub(super) const fn profile(&self) -> (Effect, usize) {
        match self {
            Self::NextBatch { limit, .. } | Self::List { limit, .. } => (Effect::Reads, *limit),
            Self::Settle { removed, holds } => (Effect::WritesOnce, removed.len() + holds.len()),
            Self::Retry { sequences } | Self::Postpone { sequences } => (Effect::Repeatable, sequences.len()),
        }
    }
}

fn key_digest(path: &ObjectPath) -> String {
    // `Site` serves only as a hash function here.
    Site::for_bucket(path.bucket.as_str(), path.key.as_str()).to_string()
}
