//! Works out whether a volume fits on the disks, before the first of MinIO's files is deleted.
//!
//! Totals are not enough. Small objects take more space than large ones, a full disk holds up all writes that need it, and the space
//! of a key is needed before its old files are freed. So a [`SpacePlan`] goes through the keys in the order of the import.

use alloc::collections::BTreeMap;
use alloc::string::String;
use alloc::vec;
use alloc::vec::Vec;

use crate::redundancy::erasure::{CODED_FROM_BYTES, Redundancy};
use crate::redundancy::space::{Capacity, Space};
use crate::replication::Tally;
use crate::replication::listing::Histories;
use crate::replication::volume::KeySize;
use crate::s3::client::{Error, Remote};

/// What a data server stores with each copy or shard, besides the object's key and metadata. An imported object needs about 600.
const FRAGMENT_OVERHEAD_BYTES: u64 = 768;

/// A larger copy or shard has a file of its own, whose last block is partly empty.
const BLOCK_BYTES: u64 = 4096;

/// What each copy of the catalog stores for a blob, besides the object's key and metadata. With three holders, that is about 600.
const CATALOG_OVERHEAD_BYTES: u64 = 1024;

/// No version has more key and metadata than this.
const MAX_DESCRIPTION_BYTES: u64 = 16 << 10;

/// Once a data server has small blobs, it sets this much aside for compaction.
const SEGMENT_RESERVE_BYTES: u64 = 2 << 20;

/// The catalog's journal may grow to this part of its disk, up to [`MAX_JOURNAL_BYTES`].
const JOURNAL_PART_OF_DISK: u64 = 64;
const MAX_JOURNAL_BYTES: u64 = 64 << 20;

/// Each copy of the catalog sets this part of its disk aside, within these limits. Without that reserve, it refuses objects.
const CATALOG_RESERVE_PART_OF_DISK: u64 = 16;
const MIN_CATALOG_RESERVE_BYTES: u64 = 2 << 20;
const MAX_CATALOG_RESERVE_BYTES: u64 = 16 << 20;

/// A file system that the store uses.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct FileSystem {
    pub space: Space,
    /// What its data servers keep free.
    pub reserve_bytes: u64,
    pub data_directories: usize,
    pub catalog_copies: u64,
    /// What those copies have set aside already.
    pub held_catalog_reserve_bytes: u64,
}

/// The space that an import takes and frees, up to some key. All sizes are those on the disks, with redundancy.
#[derive(Debug, Clone)]
pub struct SpacePlan {
    form: Redundancy,
    file_systems: Vec<FileSystem>,
    /// For each file system, what has been freed on it.
    freed_bytes: Vec<u64>,
    copy_bytes: u64,
    shard_bytes: u64,
    /// The growth of one copy of the catalog.
    catalog_bytes: u64,
    lacking_bytes: u64,
}

/// The versions that an earlier attempt has imported into a bucket. They need no more space.
pub struct ImportedVersions<'a>(Histories<'a>);

impl SpacePlan {
    /// `disks` is the number of disks that take objects, including those of other machines.
    #[must_use]
    pub fn new(form: Redundancy, disks: usize, file_systems: Vec<FileSystem>) -> Self {
        Self {
            form: form.among(disks),
            freed_bytes: vec![0; file_systems.len()],
            file_systems,
            copy_bytes: 0,
            shard_bytes: 0,
            catalog_bytes: 0,
            lacking_bytes: 0,
        }
    }

    /// Whether the missing versions fit however large each of them is, without freeing anything. No key then has to be looked at.
    #[must_use]
    pub fn surely_fits(&self, planned: &Tally) -> bool {
        // Each version may have a manifest and a short last part. The overhead of its other parts is less than a hundredth.
        let part_overhead = planned.missing_bytes / 100;
        let overhead = planned.missing.saturating_mul(4 * MAX_DESCRIPTION_BYTES).saturating_add(part_overhead);
        let fragments = self.form.servers() as u64;
        let content = planned.missing_bytes.saturating_mul(self.form.copies() as u64);
        let mut worst = self.clone();
        worst.shard_bytes = content.saturating_add(overhead.saturating_mul(fragments));
        worst.catalog_bytes = overhead;
        worst.shortfall() == 0
    }

    /// Takes the space for all versions of a key.
    pub fn import(&mut self, key: &KeySize) {
        for version in &key.versions {
            let description_bytes = key.key.len() as u64 + version.metadata_bytes;
            for part_bytes in &version.part_sizes {
                self.add_blob(*part_bytes, description_bytes);
            }
            // An object in parts has a manifest, and a delete marker has a tombstone.
            if version.part_sizes.len() != 1 {
                self.add_blob(0, description_bytes);
            }
        }
        self.lacking_bytes = self.lacking_bytes.max(self.shortfall());
    }

    /// Notes that MinIO's files are deleted from the file system with this index.
    pub fn free(&mut self, file_system: usize, bytes: u64) {
        self.freed_bytes[file_system] = self.freed_bytes[file_system].saturating_add(bytes);
    }

    /// The space for the objects and for all copies of the catalog.
    #[must_use]
    pub fn needed_bytes(&self) -> u64 {
        let catalog_copies = self.file_systems.iter().map(|file_system| file_system.catalog_copies).sum();
        self.object_bytes().saturating_add(self.catalog_bytes.saturating_mul(catalog_copies))
    }

    /// What is free on all file systems before the import. The reserves count as free.
    #[must_use]
    pub fn free_bytes(&self) -> u64 {
        self.file_systems.iter().map(|file_system| file_system.space.free_bytes).fold(0, u64::saturating_add)
    }

    #[must_use]
    pub fn freed_bytes(&self) -> u64 {
        self.freed_bytes.iter().copied().fold(0, u64::saturating_add)
    }

    /// How much space is lacking at the worst moment. It is zero if everything fits.
    #[must_use]
    pub const fn lacking_bytes(&self) -> u64 {
        self.lacking_bytes
    }

    /// How many bytes of objects certainly fit before anything is imported, whatever their sizes.
    #[must_use]
    pub fn room_for_any_objects(&self) -> u64 {
        let servers = self.form.servers();
        self.room_across(servers) / servers as u64
    }

    fn add_blob(&mut self, size_bytes: u64, description_bytes: u64) {
        let code = self.form.code().filter(|_| size_bytes >= CODED_FROM_BYTES);
        let content_bytes = code.map_or(size_bytes, |code| size_bytes.div_ceil(code.data() as u64));
        // The key is in the blob's label, too.
        let overhead = FRAGMENT_OVERHEAD_BYTES + 2 * description_bytes;
        let padding = if content_bytes > CODED_FROM_BYTES { BLOCK_BYTES } else { 0 };
        let fragment_bytes = content_bytes + overhead + padding;
        match code {
            Some(code) => self.shard_bytes = self.shard_bytes.saturating_add(fragment_bytes * code.total() as u64),
            None => self.copy_bytes = self.copy_bytes.saturating_add(fragment_bytes * self.form.copies() as u64),
        }
        // The key is in an index, too.
        self.catalog_bytes = self.catalog_bytes.saturating_add(CATALOG_OVERHEAD_BYTES + 2 * description_bytes);
    }

    const fn object_bytes(&self) -> u64 {
        self.copy_bytes.saturating_add(self.shard_bytes)
    }

    /// How much space is lacking for what has been imported so far.
    fn shortfall(&self) -> u64 {
        let for_shards = self.shard_bytes.saturating_sub(self.room_across(self.form.servers()));
        let for_all = self.object_bytes().saturating_sub(self.room_across(self.form.copies()));
        let with_catalog = (0..self.file_systems.len()).filter(|index| self.file_systems[*index].catalog_copies > 0);
        let for_catalog = with_catalog.map(|index| self.overhead_on(index).saturating_sub(self.available_on(index)));
        for_catalog.fold(for_shards.max(for_all), u64::saturating_add)
    }

    /// The space that blobs can use if each needs this many disks.
    fn room_across(&self, disks: usize) -> u64 {
        let directories = self.file_systems.iter().enumerate().flat_map(|(index, file_system)| {
            let bytes = self.available_on(index).saturating_sub(self.overhead_on(index));
            let space = Space { free_bytes: bytes, total_bytes: bytes };
            core::iter::repeat_n((index, space), file_system.data_directories)
        });
        let capacity = Capacity::with_copies(directories, disks);
        capacity.free_bytes.saturating_mul(capacity.copies as u64)
    }

    fn available_on(&self, index: usize) -> u64 {
        self.file_systems[index].space.free_bytes.saturating_add(self.freed_bytes[index])
    }

    /// The space on a file system that objects cannot have.
    fn overhead_on(&self, index: usize) -> u64 {
        let FileSystem { space, reserve_bytes, data_directories, catalog_copies, held_catalog_reserve_bytes } =
            self.file_systems[index];
        let catalog_reserve = (space.total_bytes / CATALOG_RESERVE_PART_OF_DISK)
            .clamp(MIN_CATALOG_RESERVE_BYTES, MAX_CATALOG_RESERVE_BYTES);
        let missing_reserves = (catalog_reserve * catalog_copies).saturating_sub(held_catalog_reserve_bytes);
        let journal_bytes = (space.total_bytes / JOURNAL_PART_OF_DISK).min(MAX_JOURNAL_BYTES);
        let catalog_bytes = self.catalog_bytes.saturating_add(journal_bytes).saturating_mul(catalog_copies);
        let segment_reserves = SEGMENT_RESERVE_BYTES * data_directories as u64;
        reserve_bytes.saturating_add(segment_reserves + missing_reserves).saturating_add(catalog_bytes)
    }
}

impl<'a> ImportedVersions<'a> {
    #[must_use]
    pub fn new(bucket: &'a Remote) -> Self {
        Self(Histories::new(bucket, "", None))
    }

    /// Removes them from the versions of this key. Call this for the keys in ascending order.
    ///
    /// # Errors
    /// If the bucket cannot be listed.
    pub async fn remove_from(&mut self, key: &mut KeySize) -> Result<(), Error> {
        while let Some(earlier) = self.0.peek().await?.filter(|next| *next < key.key.as_str()).map(String::from) {
            self.0.take(&earlier).await?;
        }
        let copies = self.0.take(&key.key).await?;
        let sizes: BTreeMap<_, _> = copies.into_iter().map(|copy| (copy.id, copy.size_bytes)).collect();
        key.versions.retain(|version| sizes.get(&version.id) != Some(&version.part_sizes.iter().sum::<u64>()));
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;
    use crate::replication::volume::VersionSize;

    const KIB: u64 = 1 << 10;
    const MIB: u64 = 1 << 20;

    /// A store with 4+2, and the catalog on its first three disks.
    fn plan(free_mib: [u64; 6]) -> SpacePlan {
        let file_system = |(index, free_mib): (usize, u64)| FileSystem {
            space: Space { free_bytes: free_mib * MIB, total_bytes: 64 * MIB },
            reserve_bytes: MIB,
            data_directories: 1,
            catalog_copies: u64::from(index < 3),
            held_catalog_reserve_bytes: 4 * MIB,
        };
        SpacePlan::new("4+2".parse().unwrap(), 6, free_mib.into_iter().enumerate().map(file_system).collect())
    }

    fn key(part_sizes: Vec<u64>) -> KeySize {
        let version = VersionSize { id: "null".into(), part_sizes, metadata_bytes: 0 };
        KeySize { key: "key".into(), versions: vec![version], is_readable: true }
    }

    /// Each object has a size, and frees some bytes on every disk.
    fn fits(mut plan: SpacePlan, objects: &[(u64, u64)]) -> bool {
        for (size_bytes, freed_bytes) in objects {
            plan.import(&key(vec![*size_bytes]));
            (0..6).for_each(|disk| plan.free(disk, *freed_bytes));
        }
        plan.lacking_bytes() == 0
    }

    #[test]
    fn small_objects_take_three_times_their_size() {
        assert!(!fits(plan([17; 6]), &[(240 * KIB, 80 * KIB); 400]));
        assert!(fits(plan([17; 6]), &[(256 * KIB, 80 * KIB); 400]));
    }

    #[test]
    fn space_that_is_freed_later_does_not_help() {
        let grows = (8 * MIB, MIB);
        let shrinks = (8 * MIB, 3 * MIB);
        assert!(!fits(plan([17; 6]), &[[grows; 20], [shrinks; 20]].concat()));
        assert!(fits(plan([17; 6]), &[[shrinks; 20], [grows; 20]].concat()));
        assert!(!fits(plan([17; 6]), &[(80 * MIB, 40 * MIB)]));
    }

    #[test]
    fn shards_need_room_on_every_disk() {
        assert!(!fits(plan([60, 60, 60, 60, 60, 10]), &[(40 * MIB, 0)]));
        assert!(fits(plan([60, 60, 60, 60, 60, 14]), &[(40 * MIB, 0)]));
    }

    #[test]
    fn the_catalog_needs_room_on_its_disks() {
        let empty_objects = vec![(0, 0); 4000];
        assert!(!fits(plan([6, 60, 60, 60, 60, 60]), &empty_objects));
        assert!(fits(plan([60, 60, 60, 60, 60, 6]), &empty_objects));
    }

    #[test]
    fn a_catalog_without_its_reserve_takes_that_first() {
        let mut plan = plan([7; 6]);
        assert!(fits(plan.clone(), &[(MIB, 0)]));
        plan.file_systems[0].held_catalog_reserve_bytes = 0;
        assert!(!fits(plan, &[(MIB, 0)]));
    }

    proptest! {
        #[test]
        fn what_surely_fits_does_fit(sizes in prop::collection::vec(0..MIB, 1..40), free_mib in prop::array::uniform6(3..30_u64)) {
            let planned = Tally { missing: sizes.len() as u64, missing_bytes: sizes.iter().sum(), ..Tally::default() };
            let objects: Vec<_> = sizes.into_iter().map(|size| (size, 0)).collect();
            prop_assert!(!plan(free_mib).surely_fits(&planned) || fits(plan(free_mib), &objects));
        }
    }
}
