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
    /// Each start reserves a term on a majority of the disks, before it writes an epoch.
    pub term: u64,
    /// Counts the epochs of one term.
    pub step: u64,
}

/// The data disks whose majority decides.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Voters {
    #[serde(with = "stored_disks")]
    pub disks: BTreeSet<DiskId>,
    /// Of two equal halves, the one with this disk counts as the majority.
    #[serde(with = "stored_disk")]
    pub tie_breaker: DiskId,
}

impl Voters {
    /// Whether these disks are a majority. Any two majorities have a disk in common.
    #[must_use]
    pub fn is_quorum(&self, present: &BTreeSet<DiskId>) -> bool {
        let votes = self.disks.intersection(present).count();
        match (2 * votes).cmp(&self.disks.len()) {
            Ordering::Greater => true,
            Ordering::Equal => present.contains(&self.tie_breaker),
            Ordering::Less => false,
        }
    }
}

/// Says which copies have all acknowledged commits.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Epoch {
    pub number: EpochNumber,
    pub members: BTreeSet<CopyId>,
    pub voters: Voters,
    /// While the voters change, the old and the new majority must both agree.
    pub former_voters: Option<Voters>,
}

impl Epoch {
    /// Whether these disks may decide.
    #[must_use]
    pub fn is_quorum(&self, present: &BTreeSet<DiskId>) -> bool {
        self.voters.is_quorum(present) && self.former_voters.as_ref().is_none_or(|former| former.is_quorum(present))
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
    use alloc::string::String;

    use serde::de::Error as _;
    use serde::{Deserialize as _, Deserializer, Serializer};

    use crate::base::address::DiskId;

    pub(super) fn serialize<S: Serializer>(disk: &DiskId, to: S) -> Result<S::Ok, S::Error> {
        to.collect_str(disk)
    }

    pub(super) fn deserialize<'de, D: Deserializer<'de>>(from: D) -> Result<DiskId, D::Error> {
        String::deserialize(from)?.parse().map_err(D::Error::custom)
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
        fn of_some_disks_and_the_rest_exactly_one_is_a_quorum(all: u8, some: u8) {
            let voters = Voters { disks: disks(all | 1), tie_breaker: DiskId::new(0) };
            prop_assert_ne!(voters.is_quorum(&disks(some)), voters.is_quorum(&disks(!some)));
        }
    }

    #[test]
    fn a_ballot_keeps_its_stored_form() {
        let ballot = Ballot::first(Voters { disks: disks(0b110), tie_breaker: DiskId::new(1) });
        let stored = r#"{"reserved_term":0,"epoch":{"number":{"term":0,"step":0},"members":[{"term":0,"number":0}],"voters":{"disks":["disk-000000000001","disk-000000000002"],"tie_breaker":"disk-000000000001"},"former_voters":null}}"#;
        assert_eq!(serde_json::to_string(&ballot).unwrap(), stored);
        assert_eq!(serde_json::from_str::<Ballot>(stored).unwrap(), ballot);
    }
}
