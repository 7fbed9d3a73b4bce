//! Detects a disk that no longer responds.
//!
//! | disk       | an operation takes too long | an operation ends, and no other one takes too long |
//! |------------|-----------------------------|----------------------------------------------------|
//! | responding | → stuck                     | responding                                         |
//! | stuck      | stuck                       | → responding                                       |
//!
//! Only operations that normally take milliseconds are watched: finding, opening and removing files, and measuring the
//! free space, which happens once per heartbeat period. Making a long blob durable has a longer limit. Operations that also
//! depend on the speed of a client are not watched.

use alloc::collections::BTreeMap;
use core::time::Duration;

use super::messages::{DataEffect, DataInput};
use crate::base::id::OperationId;
use crate::base::time::{Instant, earliest};

const SHORT_WORK: Duration = Duration::from_secs(3);
const LONG_WORK: Duration = Duration::from_secs(30);

/// The watched operations, and whether the disk is stuck.
#[derive(Debug, Clone, Default)]
pub(super) struct Watchdog {
    /// Start time of each operation. Ids only grow, so the first one is the oldest.
    short: BTreeMap<OperationId, Instant>,
    long: BTreeMap<OperationId, Instant>,
    stuck_since: Option<Instant>,
}

impl Watchdog {
    /// Starts watching, if this effect is an operation to be watched.
    pub(super) fn begins(&mut self, now: Instant, effect: &DataEffect) {
        match effect {
            DataEffect::LookUp { lookup: id, .. }
            | DataEffect::Open { open: id, .. }
            | DataEffect::Remove { removal: id, .. }
            | DataEffect::MeasureSpace { measurement: id } => _ = self.short.insert(*id, now),
            DataEffect::Commit { commit, .. } => _ = self.long.insert(*commit, now),
            DataEffect::Bus(_)
            | DataEffect::Receive { .. }
            | DataEffect::Discard { .. }
            | DataEffect::Send { .. }
            | DataEffect::Check { .. }
            | DataEffect::Label { .. }
            | DataEffect::List { .. }
            | DataEffect::Describe { .. }
            | DataEffect::KeepDraining { .. }
            | DataEffect::Count { .. }
            | DataEffect::FindFiles { .. }
            | DataEffect::ReadPart { .. }
            | DataEffect::KeepScrub { .. }
            | DataEffect::KeepDamage { .. }
            | DataEffect::Respond { .. } => {}
        }
    }

    /// Handles the end of an operation. Returns true if the disk was stuck and responds again.
    pub(super) fn hears(&mut self, now: Instant, input: &DataInput) -> bool {
        let ended = match input {
            DataInput::LookedUp { lookup: id, .. }
            | DataInput::Opened { open: id, .. }
            | DataInput::Removed { removal: id, .. }
            | DataInput::SpaceMeasured { measurement: id, .. }
            | DataInput::Committed { commit: id, .. } => self.forget(*id),
            DataInput::DeadlineReached
            | DataInput::Bus(_)
            | DataInput::Request { .. }
            | DataInput::RequestGone { .. }
            | DataInput::Received { .. }
            | DataInput::Sent { .. }
            | DataInput::Checked { .. }
            | DataInput::DeadBytesCounted { .. }
            | DataInput::LabelsFailed { .. }
            | DataInput::Listed { .. }
            | DataInput::Described { .. }
            | DataInput::DrainingKept { .. }
            | DataInput::Counted { .. }
            | DataInput::FilesFound { .. }
            | DataInput::PartRead { .. } => false,
        };
        let answers = ended && self.due().is_none_or(|due| due > now);
        answers && self.stuck_since.take().is_some()
    }

    /// Stops watching an operation that has ended, or whose end will not be reported. Returns whether it was watched.
    pub(super) fn forget(&mut self, id: OperationId) -> bool {
        self.short.remove(&id).or_else(|| self.long.remove(&id)).is_some()
    }

    /// Returns true if the disk has just become stuck.
    pub(super) fn has_begun(&mut self, now: Instant) -> bool {
        let is_due = self.next_deadline().is_some_and(|due| due <= now);
        if is_due {
            self.stuck_since = Some(now);
        }
        is_due
    }

    /// Since when the disk is known to be stuck.
    pub(super) const fn stuck_since(&self) -> Option<Instant> {
        self.stuck_since
    }

    /// When the disk will be considered stuck if no operation ends until then.
    pub(super) fn next_deadline(&self) -> Option<Instant> {
        self.due().filter(|_| self.stuck_since.is_none())
    }

    fn due(&self) -> Option<Instant> {
        let short = self.short.first_key_value().map(|(_, since)| *since + SHORT_WORK);
        earliest(short, self.long.first_key_value().map(|(_, since)| *since + LONG_WORK))
    }
}
