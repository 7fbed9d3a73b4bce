//! The disk space of a data server, and how many bytes of objects fit on several.

use alloc::collections::BTreeMap;

use crate::redundancy::erasure::{Code, Redundancy};

/// The space on the file system where a data server stores its objects, at the time of the query.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub struct Space {
    /// How many bytes can still be written. This excludes the blocks that the file system reserves for the
    /// administrator.
    pub free_bytes: u64,
    /// The size of the file system in bytes.
    pub total_bytes: u64,
}

/// How many bytes of objects fit into some folders, if each object has all its copies or shards.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
#[non_exhaustive]
pub struct Capacity {
    /// What would fit if the file systems were empty.
    pub usable_bytes: u64,
    /// What still fits.
    pub free_bytes: u64,
    /// The copies of each object that is not coded.
    pub copies: usize,
    /// If there is a code, the figures assume that all objects are large enough for it.
    pub code: Option<Code>,
}

impl Capacity {
    /// The capacity of these folders. Each comes with an id of its file system: folders with the same id share their
    /// space. Give a folder that takes no writes no free bytes.
    ///
    /// A folder holds at most one copy of an object, so there are no more copies than folders. Copies share a file system
    /// only if there are fewer file systems than copies. So three copies on 1, 1 and 10 TB hold 1 TB.
    #[must_use]
    pub fn with_copies<Id: Ord>(folders: impl IntoIterator<Item = (Id, Space)>, copies: usize) -> Self {
        Self::with(folders, Redundancy::Copies(copies))
    }

    /// Like [`with_copies`](Self::with_copies), also for a code. Shards are placed as copies are.
    #[must_use]
    pub fn with<Id: Ord>(folders: impl IntoIterator<Item = (Id, Space)>, form: Redundancy) -> Self {
        let (mut whole, mut free) = (FileSystems::default(), FileSystems::default());
        let (mut numbers, mut count) = (BTreeMap::new(), 0_usize);
        for (id, space) in folders {
            let next = numbers.len();
            let number = *numbers.entry(id).or_insert(next);
            whole.add(number, space.total_bytes);
            free.add(number, space.free_bytes);
            count += 1;
        }
        let form = form.among(count);
        let [pieces, copies] = [form.servers(), form.copies()].map(|wanted| wanted.min(count).max(1));
        let data = form.code().map_or(1, Code::data) as u64;
        let [usable_bytes, free_bytes] = [whole, free].map(|room| room.hold(pieces).saturating_mul(data));
        Self { usable_bytes, free_bytes: free_bytes.min(usable_bytes), copies, code: form.code() }
    }
}

/// The file systems that have room, by their numbers.
#[derive(Default)]
struct FileSystems(BTreeMap<usize, Room>);

struct Room {
    bytes: u64,
    folders: usize,
}

impl FileSystems {
    fn add(&mut self, number: usize, bytes: u64) {
        if bytes > 0 {
            // The folders of one file system are measured at different moments.
            let room = self.0.entry(number).or_insert(Room { bytes, folders: 0 });
            *room = Room { bytes: room.bytes.min(bytes), folders: room.folders + 1 };
        }
    }

    /// The most bytes of objects that fit with this many copies.
    fn hold(&self, copies: usize) -> u64 {
        let most_together = copies.saturating_sub(self.0.len()) + 1;
        let fit = |bytes: u64| {
            let times = |copies: usize| u128::from(bytes) * copies as u128;
            let taken = self.0.values().map(|room| times(room.folders.min(most_together)).min(room.bytes.into()));
            taken.sum::<u128>() >= times(copies)
        };
        // If some bytes fit, fewer do. So the answer can be found bit by bit.
        (0..u64::BITS).rev().fold(0, |found, bit| if fit(found | 1 << bit) { found | 1 << bit } else { found })
    }
}

#[cfg(test)]
mod tests {
    use alloc::vec::Vec;

    use proptest::collection::vec;
    use proptest::prelude::*;

    use super::*;

    const fn empty(bytes: u64) -> Space {
        Space { free_bytes: bytes, total_bytes: bytes }
    }

    fn usable(disks: &[u64], copies: usize) -> u64 {
        Capacity::with_copies(disks.iter().copied().map(empty).enumerate(), copies).usable_bytes
    }

    #[test]
    fn a_code_holds_more_while_there_are_disks_for_it() {
        let usable = |disks: &[u64]| {
            Capacity::with(disks.iter().copied().map(empty).enumerate(), "4+2".parse().unwrap()).usable_bytes
        };
        assert_eq!([9, 6, 5, 4].map(|disks| usable(&[90; 9][..disks])), [540, 360, 360, 120]);
        assert_eq!(usable(&[90, 90, 90, 90, 90, 900]), 360);
    }

    #[test]
    fn a_large_disk_holds_only_one_copy() {
        assert_eq!(usable(&[100, 100, 1000], 3), 100);
        assert_eq!(usable(&[100, 100, 1000], 2), 200);
        assert_eq!(usable(&[100, 100, 1000], 1), 1200);
        assert_eq!(usable(&[100; 6], 3), 200);
        assert_eq!(usable(&[u64::MAX; 6], 3), u64::MAX);
    }

    #[test]
    fn there_are_no_more_copies_than_folders() {
        let capacity = Capacity::with_copies([(1, empty(100)), (2, empty(300))], 3);
        assert_eq!((capacity.usable_bytes, capacity.copies), (100, 2));
        assert_eq!(usable(&[], 3), 0);
    }

    #[test]
    fn copies_share_a_file_system_only_if_they_must() {
        let usable =
            |folders: &[(char, u64)]| Capacity::with_copies(folders.iter().map(|&(id, bytes)| (id, empty(bytes))), 3);
        assert_eq!(usable(&[('a', 900); 6]).usable_bytes, 300);
        assert_eq!(usable(&[('a', 900), ('a', 900), ('a', 900), ('b', 100)]).usable_bytes, 100);
        assert_eq!(usable(&[('a', 900), ('a', 900), ('b', 100), ('c', 100)]).usable_bytes, 100);
    }

    #[test]
    fn a_folder_that_takes_no_writes_adds_nothing_free() {
        let closed = Space { free_bytes: 0, total_bytes: 90 };
        let figures = |open: usize| {
            let capacity = Capacity::with_copies((0..4).map(|id| (id, if id < open { empty(90) } else { closed })), 3);
            (capacity.usable_bytes, capacity.free_bytes)
        };
        assert_eq!([4, 3, 2].map(figures), [(120, 120), (120, 90), (120, 0)]);
    }

    proptest! {
        /// To put each byte on the disks with the most room is the best that can be done.
        #[test]
        fn as_much_fits_as_can_be_placed(disks in vec(1_u64..40, 1..8), copies in 1_usize..5) {
            let (mut left, mut placed, copies) = (disks.clone(), 0, copies.min(disks.len()));
            loop {
                left.sort_unstable_by(|a, b| b.cmp(a));
                if left[copies - 1] == 0 {
                    break;
                }
                left[..copies].iter_mut().for_each(|room| *room -= 1);
                placed += 1;
            }
            prop_assert_eq!(usable(&disks, copies), placed);
        }

        #[test]
        fn no_byte_counts_twice(disks in vec((any::<u32>(), any::<u32>(), 1_usize..4), 1..6), copies in 1_usize..5) {
            let space = |a: u32, b: u32| Space { free_bytes: a.min(b).into(), total_bytes: a.max(b).into() };
            let spaces: Vec<_> = disks.iter().map(|&(a, b, folders)| (space(a, b), folders)).collect();
            let folders = spaces.iter().enumerate().flat_map(|(id, &(space, folders))| (0..folders).map(move |_| (id, space)));
            let capacity = Capacity::with_copies(folders.clone(), copies);
            let copies = capacity.copies as u64;
            prop_assert!(capacity.usable_bytes * copies <= spaces.iter().map(|(space, _)| space.total_bytes).sum());
            prop_assert!(capacity.free_bytes * copies <= spaces.iter().map(|(space, _)| space.free_bytes).sum());
            prop_assert_eq!(Capacity::with_copies(folders.rev(), capacity.copies), capacity);
        }
    }
}
