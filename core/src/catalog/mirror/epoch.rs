//! Epochs, and the disks that vote on them. These types are stored as JSON, so their field names must not change.

use alloc::collections::BTreeSet;
use core::cmp::Ordering;
use core::fmt;
use core::str::FromStr;

use serde::{Deserialize, Serialize};

use crate::base::address::DiskId;

/// Names one copy. Each filling makes a new copy, so a thread that wakes up late writes only to files that nobody uses.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub struct CopyId {
    /// The term in which it was filled. The first copy has the term 0.
    pub term: u64,
    pub number: u64,
}

impl fmt::Display for CopyId {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}-{}", self.term, self.number)
    }
}

impl FromStr for CopyId {
    type Err = ();

    fn from_str(text: &str) -> Result<Self, ()> {
        let (term, number) = text.split_once('-').ok_or(())?;
        Ok(Self { term: term.parse().map_err(drop)?, number: number.parse().map_err(drop)? })
    }
}

/// Orders the epochs. No two epochs have the same number.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub struct EpochNumber {
    /// Each start reserves a term on a quorum of the disks, before it writes an epoch.
    pub term: u64,
    /// Counts the epochs of one term.
    pub step: u64,
}

/// The data disks that decide which epoch counts.
///
/// A start reads more than half of them, and a running server writes to at least half. So each start meets each epoch that was in
/// effect. Two halves need not meet, because only one process runs at a time, and it has begun with a start.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Voters {
    #[serde(with = "stored_disks")]
    pub disks: BTreeSet<DiskId>,
    /// Only release 0.2.0 has named one. The half with this disk may start alone, so the other half may not write.
    #[serde(default, skip_serializing_if = "Option::is_none", with = "stored_disk")]
    pub tie_breaker: Option<DiskId>,
}

impl Voters {
    #[must_use]
    pub const fn new(disks: BTreeSet<DiskId>) -> Self {
        Self { disks, tie_breaker: None }
    }

    /// Whether these disks are enough for a start.
    #[must_use]
    pub fn is_start_quorum(&self, present: &BTreeSet<DiskId>) -> bool {
        let votes = self.disks.intersection(present).count();
        match (2 * votes).cmp(&self.disks.len()) {
            Ordering::Greater => true,
            Ordering::Equal => self.tie_breaker.is_some_and(|disk| present.contains(&disk)),
            Ordering::Less => false,
        }
    }

    /// Whether each start finds what these disks have stored, because the other voters cannot start without them.
    #[must_use]
    pub fn is_write_quorum(&self, stored: &BTreeSet<DiskId>) -> bool {
        !self.is_start_quorum(&(&self.disks - stored))
    }
}

/// Says which copies have all acknowledged commits.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Epoch {
    pub number: EpochNumber,
    pub members: BTreeSet<CopyId>,
    pub voters: Voters,
    /// While the voters change, each quorum must be one of both the old and the new voters.
    pub former_voters: Option<Voters>,
}

impl Epoch {
    /// See [`Voters::is_start_quorum`].
    #[must_use]
    pub fn is_start_quorum(&self, present: &BTreeSet<DiskId>) -> bool {
        self.all_voters().all(|voters| voters.is_start_quorum(present))
    }

    /// See [`Voters::is_write_quorum`].
    #[must_use]
    pub fn is_write_quorum(&self, stored: &BTreeSet<DiskId>) -> bool {
        self.all_voters().all(|voters| voters.is_write_quorum(stored))
    }

    pub(super) fn all_voters(&self) -> impl Iterator<Item = &Voters> {
        self.former_voters.iter().chain([&self.voters])
    }
}

/// What each disk stores.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Ballot {
    /// The highest term that a start has reserved. Without it, two interrupted starts could give one number to different epochs.
    pub reserved_term: u64,
    pub epoch: Epoch,
}

/// Orders the ballots of one run.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub struct BallotNumber {
    pub reserved_term: u64,
    pub epoch: EpochNumber,
}

impl Ballot {
    /// The ballot of a new mirror, whose only member is the default [`CopyId`].
    #[must_use]
    pub fn first(voters: Voters) -> Self {
        let members = [CopyId::default()].into();
        Self { reserved_term: 0, epoch: Epoch { number: EpochNumber::default(), members, voters, former_voters: None } }
    }

    #[must_use]
    pub const fn number(&self) -> BallotNumber {
        BallotNumber { reserved_term: self.reserved_term, epoch: self.epoch.number }
    }
}

mod stored_disk {
    use alloc::string::{String, ToString as _};

    use serde::de::Error as _;
    use serde::{Deserialize as _, Deserializer, Serialize as _, Serializer};

    use crate::base::address::DiskId;

    pub(super) fn serialize<S: Serializer>(disk: &Option<DiskId>, to: S) -> Result<S::Ok, S::Error> {
        disk.map(|disk| disk.to_string()).serialize(to)
    }

    pub(super) fn deserialize<'de, D: Deserializer<'de>>(from: D) -> Result<Option<DiskId>, D::Error> {
        String::deserialize(from)?.parse().map(Some).map_err(D::Error::custom)
    }
}

mod stored_disks {
    use alloc::collections::BTreeSet;
    use alloc::string::{String, ToString as _};
    use alloc::vec::Vec;

    use serde::de::Error as _;
    use serde::{Deserialize as _, Deserializer, Serializer};

    use crate::base::address::DiskId;

    pub(super) fn serialize<S: Serializer>(disks: &BTreeSet<DiskId>, to: S) -> Result<S::Ok, S::Error> {
        to.collect_seq(disks.iter().map(|disk| disk.to_string()))
    }

    pub(super) fn deserialize<'de, D: Deserializer<'de>>(from: D) -> Result<BTreeSet<DiskId>, D::Error> {
        Vec::<String>::deserialize(from)?.iter().map(|disk| disk.parse().map_err(D::Error::custom)).collect()
    }
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;

    fn disks(bits: u8) -> BTreeSet<DiskId> {
        (0..8).filter(|bit| bits >> bit & 1 == 1).map(DiskId::new).collect()
    }

    proptest! {
        #[test]
        fn each_start_meets_each_write(all: u8, read: u8, written: u8, has_tie_breaker: bool) {
            let voters = Voters { disks: disks(all | 1), tie_breaker: has_tie_breaker.then_some(DiskId::new(0)) };
            let both_decide = voters.is_start_quorum(&disks(read)) && voters.is_write_quorum(&disks(written));
            prop_assert!(!both_decide || (all | 1) & read & written != 0);
        }
    }

    #[test]
    fn a_ballot_keeps_its_stored_form() {
        let ballot = Ballot::first(Voters::new(disks(0b110)));
        let stored = r#"{"reserved_term":0,"epoch":{"number":{"term":0,"step":0},"members":[{"term":0,"number":0}],"voters":{"disks":["disk-000000000001","disk-000000000002"]},"former_voters":null}}"#;
        assert_eq!(serde_json::to_string(&ballot).unwrap(), stored);
        assert_eq!(serde_json::from_str::<Ballot>(stored).unwrap(), ballot);
    }

    #[test]
    fn a_stored_tie_breaker_counts_and_is_kept() {
        let stored = r#"{"disks":["disk-000000000001","disk-000000000002"],"tie_breaker":"disk-000000000001"}"#;
        let voters: Voters = serde_json::from_str(stored).unwrap();
        assert!(voters.is_start_quorum(&disks(0b010)));
        assert!(!voters.is_write_quorum(&disks(0b100)));
        assert_eq!(serde_json::to_string(&voters).unwrap(), stored);
    }
}
