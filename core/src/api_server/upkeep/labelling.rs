//! Decides when enough holders have confirmed a label.
//!
//! Every set of fragments from which a blob can be read should contain a label. That takes all copies, or all but `k - 1` shards.
//! But one hung disk must not fail a write, so a *minimum* is accepted after a grace period of two seconds. The time
//! that the write has already waited for slow copies counts towards this period, so that one slow disk does not delay it twice.
//!
//! | confirmed             | the other holders                             | outcome     |
//! |-----------------------|-----------------------------------------------|-------------|
//! | in every readable set | do not matter                                 | complete    |
//! | the minimum           | have failed, or the grace period is over      | reduced     |
//! | fewer                 | cannot make up for it, after the grace period | unconfirmed |
//! | fewer                 | are silent for as long as a disk may sleep    | unconfirmed |
//!
//! A holder that answers 503 may only be busy. For a new write, it counts like a slow one, and not as failed.
//!
//! A holder may answer that it lacks the blob: a later write has replaced it, a repair has moved it, or it is corrupt. A request then
//! asks the catalog what has become of the version. If that explains nothing, the holder of a new write has failed. That of an earlier
//! write is left out, since no label can bring its copy back.

use alloc::vec::Vec;
use core::time::Duration;

use crate::base::address::ServerAddress;
use crate::base::time::Instant;
use crate::catalog::Found;
use crate::cluster::config::ApiConfig;
use crate::cluster::inventory::CommittedBlob;
use crate::redundancy::copies::QuorumWrite;
use crate::redundancy::erasure::Holder;

/// A label that must become durable.
#[derive(Debug, Clone)]
pub(in crate::api_server) struct Labelling {
    pub(super) label: CommittedBlob,
    /// Entries of the catalog.
    pub(in crate::api_server) holders: Vec<ServerAddress>,
    source: Source,
    /// Whether the wait ends as soon as a holder lacks the blob.
    pub(in crate::api_server) stops_if_missing: bool,
    /// How long the write has waited for further copies or shards after it had its quorum.
    pub(in crate::api_server) already_waited: Duration,
}

#[derive(Debug, Clone, Copy)]
enum Source {
    NewWrite {
        minimum: usize,
    },
    /// Its disks may have failed since, and it most likely has its labels. So the minimum is one holder, as for a read.
    EarlierWrite,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(in crate::api_server) enum LabelOutcome {
    Complete,
    /// The version survives the loss of the catalog, but together with fewer disks than it should.
    Reduced,
    Unconfirmed,
    /// See [`Labelling::stops_if_missing`].
    Missing,
}

impl Labelling {
    /// For the version that this write has just committed.
    pub(in crate::api_server) fn of_write(label: CommittedBlob, write: &QuorumWrite) -> Self {
        let holders = write.holders().iter().map(|server| write.entry(server)).collect();
        let minimum = write.quorum().min(write.copies() - 1).max(1);
        Self {
            label,
            holders,
            source: Source::NewWrite { minimum },
            stops_if_missing: false,
            already_waited: Duration::ZERO,
        }
    }

    /// For a version that another request has committed.
    pub(in crate::api_server) fn of_found(found: Found) -> Self {
        Self {
            label: found.record.label(),
            holders: found.holders,
            source: Source::EarlierWrite,
            stops_if_missing: false,
            already_waited: Duration::ZERO,
        }
    }

    pub(super) const fn is_new(&self) -> bool {
        matches!(self.source, Source::NewWrite { .. })
    }
}

/// A disk that was slow only once, such as one that had to spin up, still gets this much extra time for its label. If the wait for
/// the copies has already exceeded the timeout, the excess is subtracted.
const MAX_EXTRA_TIME: Duration = Duration::from_millis(500);

/// Healthy disks do not answer at the same instant, so a write that has used up all its time still waits this long for them.
const MIN_GRACE: Duration = Duration::from_millis(50);

/// How long a write waits for all its labels, if it has `waited` so long for slow copies or shards.
fn grace_period(timeout: Duration, waited: Duration) -> Duration {
    let extra = (timeout / 4).min(MAX_EXTRA_TIME);
    let extra_left = extra.saturating_sub(waited.saturating_sub(timeout));
    timeout.saturating_sub(waited).max(extra_left).max(MIN_GRACE.min(extra))
}

/// Counts the answers about one label.
#[derive(Debug, Clone)]
pub(super) struct Wait {
    complete: usize,
    minimum: usize,
    confirmed: usize,
    source: Source,
    stops_if_missing: bool,
    is_any_missing: bool,
    /// The holders that have neither confirmed nor failed.
    expected: usize,
    /// Whether a holder was too busy for the label of a new write. It is asked again, and gets the whole grace period.
    is_any_busy: bool,
    /// `None` when it is over.
    grace_until: Option<Instant>,
    timeout_at: Instant,
}

impl Wait {
    pub(super) fn new(labelling: &Labelling, holders: &[Holder], now: Instant, config: &ApiConfig) -> Self {
        let needed_to_read = |holder: &Holder| holder.shard.map_or(1, |shard| shard.code().data());
        let smallest_readable_set = holders.iter().map(needed_to_read).min().unwrap_or(1);
        let complete = (holders.len() + 1).saturating_sub(smallest_readable_set).max(usize::from(labelling.is_new()));
        let minimum = match labelling.source {
            Source::NewWrite { minimum } => minimum,
            Source::EarlierWrite => 1,
        };
        let grace = grace_period(config.timeout_with_others(), labelling.already_waited);
        Self {
            complete,
            minimum: minimum.min(complete),
            confirmed: 0,
            source: labelling.source,
            stops_if_missing: labelling.stops_if_missing,
            is_any_missing: false,
            expected: holders.len(),
            is_any_busy: false,
            grace_until: Some(now + grace),
            timeout_at: now + config.last_patience(),
        }
    }

    pub(super) const fn is_for_new_write(&self) -> bool {
        matches!(self.source, Source::NewWrite { .. })
    }

    /// A holder has answered or failed. One that has failed may still answer later.
    pub(super) const fn expect_one_less(&mut self) {
        self.expected -= 1;
    }

    pub(super) const fn holder_confirmed(&mut self) {
        self.confirmed += 1;
    }

    pub(super) const fn holder_is_busy(&mut self) {
        self.is_any_busy = self.is_for_new_write();
    }

    pub(super) const fn holder_lacks_blob(&mut self) {
        self.is_any_missing = true;
        if matches!(self.source, Source::EarlierWrite) {
            self.complete = self.complete.saturating_sub(1);
        }
    }

    pub(super) fn deadline(&self) -> Instant {
        self.grace_until.unwrap_or(self.timeout_at)
    }

    pub(super) const fn deadline_reached(&mut self) {
        if self.grace_until.take().is_none() {
            self.expected = 0;
        }
    }

    /// `None` while the wait goes on.
    pub(super) const fn outcome(&self) -> Option<LabelOutcome> {
        let is_grace_over = self.grace_until.is_none();
        let have_others_failed = self.expected == 0 && !self.is_any_busy;
        if self.is_any_missing && self.stops_if_missing {
            Some(LabelOutcome::Missing)
        } else if self.confirmed >= self.complete {
            Some(LabelOutcome::Complete)
        } else if self.confirmed >= self.minimum && (is_grace_over || have_others_failed) {
            Some(LabelOutcome::Reduced)
        } else if self.confirmed + self.expected < self.minimum && is_grace_over {
            Some(LabelOutcome::Unconfirmed)
        } else {
            None
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn grace_millis(timeout_millis: u64, waited_millis: u64) -> u128 {
        grace_period(Duration::from_millis(timeout_millis), Duration::from_millis(waited_millis)).as_millis()
    }

    #[test]
    fn one_slow_disk_does_not_delay_a_write_twice() {
        assert_eq!(grace_millis(2000, 0), 2000);
        assert_eq!(grace_millis(2000, 1200), 800);
        assert_eq!(grace_millis(2000, 1900), 500);
        assert_eq!(grace_millis(2000, 2300), 200);
        assert_eq!(grace_millis(2000, 3000), 50);
        assert_eq!(grace_millis(20_000, 20_000), 500);
    }
}
