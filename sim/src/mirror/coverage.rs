//! Counts the situations that runs reach. A rule proves nothing about a situation that never occurs.

use std::collections::BTreeMap;
use std::fmt;

use serde::Serialize;

macro_rules! situations {
    ($($variant:ident: $name:literal,)*) => {
        #[derive(Debug, Clone, Copy)]
        pub(super) enum Situation {
            $($variant,)*
        }

        const NAMES: &[&str] = &[$($name,)*];
    };
}

situations! {
    Acknowledged: "a commit is acknowledged",
    CommitWaitsForMajority: "a synced commit waits for a majority",
    JournalRestarted: "the journal restarts",
    DroppedForError: "a member is dropped for an error",
    DroppedForLag: "a member is dropped for its lag",
    LastMemberFailed: "the last member fails",
    Filled: "a copy is filled",
    FillFailed: "a filling fails",
    Deleted: "a copy is deleted",
    VotersChanged: "the voters change",
    TieBreakerMoved: "the tie-breaker moves",
    DrainedDiskRemoved: "a drained disk is removed",
    DeadDiskForgotten: "a dead disk is forgotten",
    SiteCameLate: "a site appears after the start",
    CrashBeforeFirstEpoch: "a crash comes before the term's first epoch",
    CrashWhileFilling: "a crash interrupts a filling",
    CrashWhileVotersChange: "a crash interrupts a change of voters",
    BallotKept: "a crash keeps an unanswered ballot",
    BallotLost: "a crash loses a ballot",
    OfflineCommand: "an offline command opens the catalog",
    OpenedWithHalf: "a start opens with half of the voters",
    OpenedWithMinorityEpoch: "a start adopts an epoch of a minority",
    OpenedWithJointEpoch: "a start adopts old and new voters",
    OpenedBesideStaleCopy: "a start finds a stale copy",
    OpenedWithUnequalJournals: "a start finds unequal journals",
    OpenedWithEarlierGeneration: "a start finds a member of an earlier generation",
    ReadOnly: "a start has no majority",
    Outdated: "a start has only stale copies",
    PromiseChecked: "a start is tried without the devices that may fail",
    PromisedDevicesDied: "as many devices die as the status allows",
    Complete: "the mirror becomes complete",
    CompleteInDirectory: "the mirror becomes complete in a catalog directory",
    NeedsRecovery: "too many devices have died",
}

/// How often each situation was reached.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Coverage([u64; NAMES.len()]);

impl Default for Coverage {
    fn default() -> Self {
        Self([0; NAMES.len()])
    }
}

impl Coverage {
    pub(super) const fn count(&mut self, situation: Situation) {
        self.count_if(true, situation);
    }

    pub(super) const fn count_if(&mut self, is_reached: bool, situation: Situation) {
        self.0[situation as usize] += is_reached as u64;
    }

    pub(super) fn add(&mut self, other: &Self) {
        for (sum, count) in self.0.iter_mut().zip(other.0) {
            *sum += count;
        }
    }

    pub(super) fn missed(&self) -> Vec<&'static str> {
        self.rows().filter(|(_, count)| *count == 0).map(|(name, _)| name).collect()
    }

    fn rows(&self) -> impl Iterator<Item = (&'static str, u64)> {
        NAMES.iter().copied().zip(self.0)
    }
}

impl fmt::Display for Coverage {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.rows().try_for_each(|(name, count)| writeln!(f, "{count:>10}  {name}"))
    }
}

impl Serialize for Coverage {
    fn serialize<S: serde::Serializer>(&self, to: S) -> Result<S::Ok, S::Error> {
        self.rows().collect::<BTreeMap<_, _>>().serialize(to)
    }
}
