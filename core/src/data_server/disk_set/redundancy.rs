//! The redundancy that suits the disks of one machine.

use alloc::collections::BTreeMap;
use alloc::vec::Vec;

use crate::redundancy::erasure::{Code, MAX_SHARDS, Redundancy};

/// How many folders of a store are on each device. Those on one device fail together.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Devices(Vec<usize>);

impl Devices {
    /// Takes the device of each folder.
    #[must_use]
    pub fn from_ids<Id: Ord>(devices: impl IntoIterator<Item = Id>) -> Self {
        let mut folders = BTreeMap::new();
        devices.into_iter().for_each(|device| *folders.entry(device).or_insert(0) += 1);
        Self(folders.into_values().collect())
    }

    /// The setting for a new store. `parity` is the N of MinIO's `EC:N`, which puts a shard on each disk. `None` for one or two
    /// disks: without a setting, the copies rise with the disks.
    #[must_use]
    pub fn first_setting(&self, parity: Option<usize>) -> Option<Redundancy> {
        // With two shards on a device, a code could survive less than copies. One device alone survives nothing anyway.
        let disks = if let [folders] = self.0[..] { folders } else { self.0.len() };
        let (usual, total) = (Code::for_disks(disks)?, disks.min(MAX_SHARDS));
        match parity.map(|parity| parity.min(total / 2)) {
            None => Some(Redundancy::Code(usual)),
            Some(0) => Some(Redundancy::Copies(1)),
            Some(parity) => Code::new(total - parity, parity).ok().map(Redundancy::Code),
        }
    }

    /// How many devices may be lost, whichever they are, before a new blob of this form cannot be read.
    #[must_use]
    pub fn survive(&self, form: Redundancy) -> usize {
        let mut folders = self.0.clone();
        folders.sort_unstable_by(|one, other| other.cmp(one));
        let form = form.among(folders.iter().sum());
        // Each round gives one piece to each device that still has a folder. So the first devices have the most.
        let rounds = (0..form.servers()).flat_map(|round| 0..folders.partition_point(|count| *count > round));
        let places: Vec<usize> = rounds.take(form.servers()).collect();
        (1..folders.len()).take_while(|lost| places.iter().filter(|at| *at >= lost).count() >= form.needed()).count()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_new_store_gets_one_shard_for_a_device() {
        for (devices, parity, setting) in [
            ("ab", None, "none"),
            ("a", Some(2), "none"),
            ("abc", None, "2+1"),
            ("abcdefgh", None, "4+2"),
            ("aaaaaa", None, "4+2"),
            ("aaabbb", None, "none"),
            ("abcdefgh", Some(3), "5+3"),
            ("abcd", Some(4), "2+2"),
            ("abcd", Some(0), "1"),
            ("abcdefghijklmnopqrst", Some(4), "12+4"),
        ] {
            assert_eq!(
                Devices::from_ids(devices.chars()).first_setting(parity),
                setting.parse().ok(),
                "{devices} {parity:?}"
            );
        }
    }

    #[test]
    fn the_devices_with_the_most_shards_may_be_the_ones_that_fail() {
        for (devices, form, survived) in [
            ("abcdef", "4+2", 2),
            ("abcde", "4+2", 1),
            ("abcd", "4+2", 2),
            ("aabbcc", "4+2", 1),
            ("abcddd", "4+2", 0),
            ("aaaaaa", "3", 0),
            ("aaaaab", "3", 1),
            ("abcdef", "3", 2),
        ] {
            assert_eq!(
                Devices::from_ids(devices.chars()).survive(form.parse().unwrap()),
                survived,
                "{form} on {devices}"
            );
        }
    }
}
