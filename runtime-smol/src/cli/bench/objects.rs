//! The objects of a run: their names and contents, and which of them exist.

use std::sync::atomic::{AtomicU8, Ordering};

use super::content::{Content, Pattern};

// The values of `Presence` in an atomic, through which all client threads share it.
const ABSENT: u8 = 0;
const STORED: u8 = 1;
const UNKNOWN: u8 = 2;

/// What we know about an object in the store.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Presence {
    /// The object does not exist.
    Absent,
    /// The object exists.
    Stored,
    /// A PUT or DELETE has failed, and may or may not have been carried out.
    Unknown,
}

/// All objects of a run, numbered from 0.
#[derive(Debug)]
pub(super) struct Objects {
    prefix: String,
    pattern: Pattern,
    /// The sizes in bytes. The objects use them in turn.
    sizes: Vec<u64>,
    presence: Vec<AtomicU8>,
}

impl Objects {
    /// Creates `count` objects that are all in the same state.
    pub(super) fn new(prefix: String, sizes: Vec<u64>, count: u32, presence: Presence) -> Self {
        let pattern = Pattern::new(&prefix);
        let presence = (0..count).map(|_| AtomicU8::new(presence.encoded())).collect();
        Self { prefix, pattern, sizes, presence }
    }

    /// The common prefix of their names.
    pub(super) fn prefix(&self) -> &str {
        &self.prefix
    }

    /// The number of objects, including those that do not exist.
    pub(super) fn count(&self) -> u32 {
        u32::try_from(self.presence.len()).unwrap_or(u32::MAX)
    }

    /// The content of an object.
    pub(super) fn content(&self, number: u32) -> Content<'_> {
        let size_index = number as usize % self.sizes.len().max(1);
        self.pattern.content(number, self.sizes.get(size_index).copied().unwrap_or_default())
    }

    /// Whether the object exists, as far as we know.
    pub(super) fn presence(&self, number: u32) -> Presence {
        match self.presence.get(number as usize).map(|presence| presence.load(Ordering::Relaxed)) {
            Some(STORED) => Presence::Stored,
            Some(UNKNOWN) => Presence::Unknown,
            Some(_) | None => Presence::Absent,
        }
    }

    /// Records whether the object exists.
    pub(super) fn set_presence(&self, number: u32, new: Presence) {
        if let Some(presence) = self.presence.get(number as usize) {
            presence.store(new.encoded(), Ordering::Relaxed);
        }
    }
}

impl Presence {
    pub(super) fn may_exist(self) -> bool {
        self != Self::Absent
    }

    const fn encoded(self) -> u8 {
        match self {
            Self::Absent => ABSENT,
            Self::Stored => STORED,
            Self::Unknown => UNKNOWN,
        }
    }
}
