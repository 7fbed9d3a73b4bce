//! Chooses the copy with which a start continues.
//!
//! | the disks that are present have                                       | decision                         |
//! |-----------------------------------------------------------------------|----------------------------------|
//! | no complete copy                                                      | lost                             |
//! | a member that a check has found damaged                               | damaged                          |
//! | no majority of the highest epoch's voters                             | read the newest copy only        |
//! | a majority, but too few of its ballots can be read                    | the newest copy is a backup      |
//! | no member of the highest epoch                                        | the newest copy is a backup      |
//! | members whose journals have all lost a synced transaction             | none can be trusted              |
//! | a member with all that any member is known to have synced             | open it                          |

use alloc::collections::{BTreeMap, BTreeSet};
use alloc::vec::Vec;

use super::epoch::{Ballot, CopyId};
use super::journal::{JournalScan, Position};
use crate::base::address::DiskId;

/// What a start has read.
#[derive(Debug, Clone, Default)]
pub struct Findings {
    /// The data disks that work.
    pub present: BTreeSet<DiskId>,
    /// Their ballots, as far as these can be read.
    pub ballots: BTreeMap<DiskId, Ballot>,
    pub copies: BTreeMap<CopyId, FoundCopy>,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct FoundCopy {
    pub position: Position,
    pub journal: JournalScan,
}

impl FoundCopy {
    /// Of two copies, the one for which this is greater has more commits, or has as many and is in better order.
    #[must_use]
    pub fn recency(&self) -> impl Ord + use<> {
        (self.position.generation, self.journal.valid_frames, !self.journal.has_lost_header)
    }
}

#[derive(Debug, Clone, PartialEq, Eq)]
pub enum StartDecision {
    /// The newest member has all acknowledged commits.
    Open(Opening),
    /// Too few disks are present to tell whether this copy is current. It may be read, but not written.
    ReadOnly(CopyId),
    /// This copy may lack acknowledged commits. Like a backup, it must be compared with the objects on the disks. If its journal is
    /// damaged, it may mix pages from different moments, and only a recovery into an empty catalog is safe.
    Outdated(CopyId, Doubt),
    /// The last run has found damage that it could not repair.
    Damaged,
    Lost,
}

/// How to continue with the members.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Opening {
    /// The highest epoch, and the highest term that was ever reserved.
    pub ballot: Ballot,
    /// The member with the longest journal. The others get that journal before anything is served, because a commit that was not
    /// acknowledged may have reached only some of them.
    pub newest: CopyId,
    /// The members that stay, including the newest. A member of an earlier generation does not fit that journal.
    pub members: BTreeSet<CopyId>,
}

/// Why a copy may lack acknowledged commits. The text follows "because".
#[derive(Debug, Clone, Copy, PartialEq, Eq, thiserror::Error)]
pub enum Doubt {
    #[error("too few disks say which copies are current")]
    TooFewBallots,
    #[error("all current copies are gone")]
    NoMember,
    #[error("the journals of all current copies are damaged")]
    DamagedJournal,
}

impl Findings {
    #[must_use]
    pub fn decide(&self) -> StartDecision {
        let Some(newest_of_all) = self.newest(|_| true) else { return StartDecision::Lost };
        let Some(epoch) = self.ballots.values().map(|ballot| &ballot.epoch).max_by_key(|epoch| epoch.number) else {
            return StartDecision::Outdated(newest_of_all, Doubt::TooFewBallots);
        };
        if epoch.members.iter().any(|id| self.copies.get(id).is_some_and(|copy| copy.position.is_damaged)) {
            return StartDecision::Damaged;
        }
        // A stale copy can look newer than a member, by a commit or a restart of the journal that was never acknowledged.
        let newest_member = self.newest(|id| epoch.members.contains(id));
        if !epoch.is_start_quorum(&self.present) {
            return StartDecision::ReadOnly(newest_member.unwrap_or(newest_of_all));
        }
        if !epoch.is_start_quorum(&self.ballots.keys().copied().collect()) {
            return StartDecision::Outdated(newest_member.unwrap_or(newest_of_all), Doubt::TooFewBallots);
        }
        let Some(newest) = newest_member else {
            return StartDecision::Outdated(newest_of_all, Doubt::NoMember);
        };

        let best = &self.copies[&newest];
        let same_generation = self.filled().filter(|(_, copy)| copy.position.generation == best.position.generation);
        let members: Vec<_> = same_generation.filter(|(id, _)| epoch.members.contains(id)).collect();
        let lacks_synced_frames =
            members.iter().any(|(_, copy)| copy.journal.synced_frames > best.journal.valid_frames);
        if best.journal.has_lost_header || lacks_synced_frames {
            return StartDecision::Outdated(newest, Doubt::DamagedJournal);
        }
        let reserved_term = self.ballots.values().map(|ballot| ballot.reserved_term).max().unwrap_or_default();
        let ballot = Ballot { reserved_term, epoch: epoch.clone() };
        StartDecision::Open(Opening { ballot, newest, members: members.into_iter().map(|(id, _)| *id).collect() })
    }

    fn filled(&self) -> impl Iterator<Item = (&CopyId, &FoundCopy)> {
        self.copies.iter().filter(|(_, copy)| copy.position.is_filled)
    }

    fn newest(&self, is_candidate: impl Fn(&CopyId) -> bool) -> Option<CopyId> {
        let candidates = self.filled().filter(|(id, _)| is_candidate(id));
        candidates.max_by_key(|(_, copy)| copy.recency()).map(|(id, _)| *id)
    }
}

#[cfg(test)]
mod tests {
    use super::super::epoch::Voters;
    use super::*;

    fn id(number: u64) -> CopyId {
        CopyId { term: 1, number }
    }

    fn copy(generation: u64, valid_frames: u64) -> FoundCopy {
        let position = Position { generation, is_filled: true, ..Position::default() };
        FoundCopy { position, journal: JournalScan { valid_frames, ..JournalScan::default() } }
    }

    /// Four of six disks are present. The copies 0 and 1 are members, and the others are stale.
    fn findings(copies: &[(u64, FoundCopy)]) -> Findings {
        let mut ballot = Ballot::first(Voters::new((0..6).map(DiskId::new).collect()));
        ballot.epoch.members = [id(0), id(1)].into();
        let present: BTreeSet<_> = (0..4).map(DiskId::new).collect();
        let ballots = present.iter().map(|disk| (*disk, ballot.clone())).collect();
        Findings { present, ballots, copies: copies.iter().map(|(number, copy)| (id(*number), *copy)).collect() }
    }

    fn opened(findings: &Findings) -> (CopyId, usize) {
        let StartDecision::Open(opening) = findings.decide() else { panic!("{:?}", findings.decide()) };
        (opening.newest, opening.members.len())
    }

    #[test]
    fn the_newest_member_wins_and_one_of_an_earlier_generation_is_dropped() {
        assert_eq!(opened(&findings(&[(0, copy(3, 9)), (1, copy(3, 7)), (2, copy(3, 11))])), (id(0), 2));
        assert_eq!(opened(&findings(&[(0, copy(3, 9)), (1, copy(4, 0))])), (id(1), 1));
    }

    #[test]
    fn a_stale_copy_is_only_a_backup() {
        let decision = findings(&[(2, copy(3, 9)), (3, copy(2, 20))]).decide();
        assert_eq!(decision, StartDecision::Outdated(id(2), Doubt::NoMember));
        assert_eq!(findings(&[]).decide(), StartDecision::Lost);
    }

    #[test]
    fn a_damaged_journal_wins_only_as_a_backup() {
        let mut bad_frame = copy(3, 2);
        bad_frame.journal.synced_frames = 8;
        let mut bad_header = copy(3, 0);
        bad_header.journal.has_lost_header = true;
        for damaged in [bad_frame, bad_header] {
            assert_eq!(opened(&findings(&[(0, damaged), (1, copy(3, 9))])), (id(1), 2));
            assert_eq!(findings(&[(0, damaged)]).decide(), StartDecision::Outdated(id(0), Doubt::DamagedJournal));
        }
        let decision = findings(&[(0, bad_frame), (1, copy(3, 5))]).decide();
        assert_eq!(decision, StartDecision::Outdated(id(1), Doubt::DamagedJournal));
    }

    #[test]
    fn a_disk_without_a_ballot_does_not_vote() {
        let mut findings = findings(&[(0, copy(3, 9)), (2, copy(4, 0))]);
        findings.ballots.pop_first();
        assert_eq!(findings.decide(), StartDecision::Outdated(id(0), Doubt::TooFewBallots));
        findings.present.pop_first();
        assert_eq!(findings.decide(), StartDecision::ReadOnly(id(0)));
    }
}
