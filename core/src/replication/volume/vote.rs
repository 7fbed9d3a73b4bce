//! Decides which versions of a key exist, from what each disk says.
//!
//! Disks disagree because MinIO goes on while some are away. A disk that was away lacks new versions, and still has deleted ones.
//! So a version is believed only if as many disks have it as MinIO needs for a read. It is ignored if so many lack it that MinIO
//! cannot have acknowledged it, or has deleted it since. In between, missing disks would have to decide, and the version is
//! reported as unreadable.
//!
//! Like MinIO, this counts disks together if they have the same content, even if they differ in its time or its metadata.

use alloc::collections::{BTreeMap, BTreeSet};
use alloc::format;
use alloc::string::String;
use alloc::vec::Vec;
use core::cmp::Reverse;
use core::ops::Range;

use super::data_directory::DataDirectory;
use super::layout::{Disk, ErasureSet};
use super::version::{State, UNKNOWN_ID, Version};
use super::xl_meta::DiskVersion;

/// What one disk says about a key.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub(super) enum Sighting {
    #[default]
    Absent,
    Versions(Vec<DiskVersion>),
    /// The disk may or may not have the key, because of this error.
    Unreadable(String),
    /// There is something with this name that MinIO has not written, or not in a format that Lode reads.
    Foreign(String),
}

/// A version that exists, or may exist.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) struct Chosen {
    pub(super) version: Version,
    /// The disks that have it.
    pub(super) holders: Vec<Holder>,
    /// Whether the disks agree about its content, but cannot decide about its metadata.
    pub(super) is_disputed: bool,
}

#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) struct Holder {
    pub(super) disk: usize,
    /// Which shard it has, counted from 0, if that is certain.
    pub(super) shard: Option<u8>,
    pub(super) directory: DataDirectory,
    /// Where its `xl.meta` holds that shard.
    pub(super) inline: Option<Range<u64>>,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Verdict {
    Exists,
    Doubtful,
    Gone,
}

/// How many disks of a set MinIO needs.
#[derive(Debug, Clone, Copy)]
pub(super) struct Quorum {
    set_size: usize,
    read: usize,
    write: usize,
}

impl Chosen {
    /// A version that is only listed, and not read from any disk.
    pub(super) const fn without_holders(version: Version) -> Self {
        Self { version, holders: Vec::new(), is_disputed: false }
    }
}

impl Quorum {
    /// The quorum for things without shards, such as delete markers and buckets.
    pub(super) const fn majority(set_size: usize) -> Self {
        Self { set_size, read: set_size.div_ceil(2), write: set_size / 2 + 1 }
    }

    fn for_version(version: &Version, set_size: usize) -> Self {
        let Some(erasure) = version.object().and_then(|object| object.erasure.as_ref()) else {
            return Self::majority(set_size);
        };
        let read = usize::from(erasure.data_shards);
        // With as many parity shards as data shards, a write needs one more, so that two writes cannot both succeed.
        Self { set_size, read, write: read + usize::from(erasure.data_shards == erasure.parity_shards) }
    }

    /// `having` disks have the thing, and `lacking` disks are known not to have it.
    pub(super) const fn judge(self, having: usize, lacking: usize) -> Verdict {
        if having >= self.read {
            Verdict::Exists
        } else if lacking + self.write > self.set_size && having * 2 < self.set_size {
            // A deletion needs more than half the disks. What half of them still have was lost, and not deleted.
            Verdict::Gone
        } else {
            Verdict::Doubtful
        }
    }
}

/// Returns the versions of a key, newest first. `sightings` has an entry for each directory of the volume.
pub(super) fn choose(sets: &[ErasureSet], mut sightings: Vec<Sighting>) -> Vec<Chosen> {
    let mut chosen: Vec<_> = sets.iter().flat_map(|set| choose_in_set(set, &mut sightings)).collect();
    // The sort is stable, so versions of the same time keep the order that they have in `xl.meta`.
    chosen.sort_by_key(|chosen| Reverse(chosen.version.modified_nanos));
    // While MinIO moves objects between pools, both have them. Like MinIO, this takes the newer one.
    let mut ids = BTreeSet::new();
    chosen.retain(|chosen| ids.insert(chosen.version.id.clone()));
    chosen.retain(|chosen| chosen.version.state != State::Removed);
    chosen
}

/// The opinions of the disks in one set about one key.
#[derive(Default)]
struct Ballot {
    /// For each version ID, the forms in which disks have it. The IDs are in the order in which they were first seen.
    candidates: Vec<Vec<Chosen>>,
    positions: BTreeMap<String, usize>,
    /// The disks whose lack of a version counts.
    witnesses: Vec<usize>,
    error: Option<String>,
    foreign: Option<String>,
}

fn choose_in_set(set: &ErasureSet, sightings: &mut [Sighting]) -> Vec<Chosen> {
    let mut ballot = Ballot::default();
    for disk in &set.disks {
        match core::mem::take(&mut sightings[disk.index]) {
            Sighting::Absent if disk.is_healing => continue,
            Sighting::Absent => {}
            Sighting::Versions(versions) => versions.into_iter().for_each(|version| ballot.add(disk, version)),
            Sighting::Foreign(cause) => ballot.foreign = Some(cause),
            Sighting::Unreadable(cause) => {
                ballot.error = Some(cause);
                continue;
            }
        }
        ballot.witnesses.push(disk.index);
    }
    let candidates = core::mem::take(&mut ballot.candidates);
    let mut chosen: Vec<_> = candidates.into_iter().filter_map(|forms| ballot.decide(set.size, forms)).collect();
    if chosen.is_empty() {
        let may_hide_versions = ballot.witnesses.len() * 2 <= set.size;
        let cause = ballot.error.filter(|_| may_hide_versions).or(ballot.foreign);
        chosen.extend(cause.map(|cause| Chosen::without_holders(Version::unreadable(UNKNOWN_ID, cause))));
    }
    chosen
}

impl Ballot {
    fn add(&mut self, disk: &Disk, DiskVersion { version, placement, directory, inline }: DiskVersion) {
        let holder = Holder { disk: disk.index, shard: placement.shard_at(disk.position), directory, inline };
        let position = match self.positions.get(&version.id) {
            Some(position) => *position,
            None => {
                self.positions.insert(version.id.clone(), self.candidates.len());
                self.candidates.push(Vec::new());
                self.candidates.len() - 1
            }
        };
        let forms = &mut self.candidates[position];
        // A damaged file must not vote twice.
        if forms.iter().flat_map(|form| &form.holders).any(|other| other.disk == disk.index) {
            return;
        }
        match forms.iter_mut().find(|form| form.version == version) {
            Some(form) => form.holders.push(holder),
            None => forms.push(Chosen { version, holders: alloc::vec![holder], is_disputed: false }),
        }
    }

    fn judge(&self, quorum: Quorum, holders: &[Holder]) -> Verdict {
        let lacks_it = |disk: &&usize| holders.iter().all(|holder| holder.disk != **disk);
        quorum.judge(holders.len(), self.witnesses.iter().filter(lacks_it).count())
    }

    fn judge_form(&self, set_size: usize, form: &Chosen) -> Verdict {
        self.judge(Quorum::for_version(&form.version, set_size), &form.holders)
    }

    /// Returns the form at `index` together with the disks that have its content in another form, if these disks suffice.
    fn join(&self, set_size: usize, forms: &[Chosen], index: usize) -> Option<Chosen> {
        let leader = &forms[index];
        let verdict = self.judge_form(set_size, leader);
        let mut joined = leader.clone();
        for (_, other) in forms.iter().enumerate().filter(|(other_index, _)| *other_index != index) {
            // Another upload of the same content may have other shards, if it is encrypted. So it is used only if it is needed.
            let may_help = verdict != Verdict::Exists || other.version.modified_nanos == leader.version.modified_nanos;
            if !may_help || !leader.version.has_same_content(&other.version) {
                continue;
            }
            joined.holders.extend(other.holders.iter().cloned());
            let may_be_right = verdict == Verdict::Gone || self.judge_form(set_size, other) != Verdict::Gone;
            joined.is_disputed |= may_be_right && other.version.state != leader.version.state;
        }
        (self.judge_form(set_size, &joined) == Verdict::Exists).then_some(joined)
    }

    /// Chooses among the forms of one version. They differ if it was overwritten or retagged while a disk was away.
    fn decide(&self, set_size: usize, mut forms: Vec<Chosen>) -> Option<Chosen> {
        forms.sort_by_key(|form| Reverse((form.version.modified_nanos, form.holders.len())));
        if let [only] = forms.as_slice()
            && self.judge_form(set_size, only) == Verdict::Exists
        {
            return forms.pop();
        }
        let best = forms.iter().position(|form| self.judge_form(set_size, form) != Verdict::Gone);
        // An older form must not stand in for one that MinIO may have acknowledged.
        let mut leaders = best.map_or(0..forms.len(), |index| index..index + 1);
        if let Some(joined) = leaders.find_map(|index| self.join(set_size, &forms, index)) {
            return Some(joined);
        }
        let doubtful = &forms.get(best.unwrap_or(0))?;
        let quorum = Quorum::for_version(&doubtful.version, set_size);
        // Even if no single form can be right, enough disks may agree that the version exists.
        let all_holders: Vec<_> = forms.iter().flat_map(|form| form.holders.iter().cloned()).collect();
        if best.is_none() && self.judge(quorum, &all_holders) == Verdict::Gone {
            return None;
        }
        let mut cause =
            format!("it needs {} disks that agree about it, and has {}", quorum.read, doubtful.holders.len());
        if let Some(error) = &self.error {
            cause += &format!(". On one of the others, {error}");
        }
        let version = Version { state: State::Unreadable(cause), ..doubtful.version.clone() };
        Some(Chosen::without_holders(version))
    }
}

#[cfg(test)]
mod tests {
    use alloc::vec;

    use proptest::prelude::*;

    use super::super::version::{Erasure, Metadata, NULL_ID, Object};
    use super::*;

    fn object(modified_nanos: u64, data_shards: u8, parity_shards: u8) -> Version {
        let erasure = Erasure { data_shards, parity_shards, block_bytes: 1 };
        let object = Object {
            metadata: Metadata::default(),
            parts: Vec::new(),
            erasure: Some(erasure),
            has_lost_metadata: false,
        };
        Version { id: NULL_ID.into(), modified_nanos, state: State::Object(object) }
    }

    fn having(version: Option<&Version>) -> Sighting {
        let on_disk = |version: &Version| vec![DiskVersion::without_shards(version.clone())];
        version.map(on_disk).map_or(Sighting::Absent, Sighting::Versions)
    }

    fn set(size: usize, present: impl Iterator<Item = usize>) -> ErasureSet {
        ErasureSet { size, disks: present.map(|index| Disk { index, position: index, is_healing: false }).collect() }
    }

    proptest! {
        /// MinIO overwrites or deletes an object while some disks are away. Later, any disks are missing.
        #[test]
        fn the_latest_acknowledged_change_wins_or_the_key_is_reported(
            order in Just((0..8).collect::<Vec<usize>>()).prop_shuffle(),
            parity in 1..=4_u8,
            away in 0..4_usize,
            missing in 0..=4_usize,
            existed: bool,
            exists: bool,
        ) {
            let old = existed.then(|| object(1, 8 - parity, parity));
            let new = exists.then(|| object(2, 8 - parity, parity));
            let away = away.min(usize::from(parity));
            let sightings = (0..8).map(|disk| having(if disk < away { old.as_ref() } else { new.as_ref() })).collect();
            let chosen = choose(&[set(8, order[missing..].iter().copied())], sightings);

            let found = chosen.first().map(|chosen| &chosen.version);
            let is_reported = found.is_some_and(|version| version.object().is_none());
            prop_assert!(found == new.as_ref() || is_reported, "{found:?}");
            // A version is reported only if more disks are stale or missing than the parity makes up for.
            prop_assert!(!is_reported || away + missing > usize::from(parity));
        }
    }

    #[test]
    fn a_disk_that_is_being_healed_does_not_vote_against_an_object() {
        let version = object(1, 2, 2);
        let sightings = || vec![having(Some(&version)), Sighting::Absent, Sighting::Absent];
        let mut set = set(4, 0..3);
        assert_eq!(choose(&[set.clone()], sightings()), []);
        set.disks[1].is_healing = true;
        assert!(matches!(choose(&[set], sightings())[0].version.state, State::Unreadable(_)));
    }

    #[test]
    fn an_object_that_has_lost_more_shards_than_its_parity_is_reported() {
        let version = object(1, 4, 2);
        let sightings = (0..6).map(|disk| having((disk < 3).then_some(&version))).collect();
        assert!(matches!(choose(&[set(6, 0..6)], sightings)[0].version.state, State::Unreadable(_)));
    }

    #[test]
    fn a_key_whose_metadata_cannot_be_read_is_reported() {
        let damaged = || Sighting::Unreadable("damaged".into());
        let chosen = choose(&[set(4, 0..4)], vec![damaged(), damaged(), damaged(), Sighting::Absent]);
        assert_eq!(chosen[0].version, Version::unreadable(UNKNOWN_ID, "damaged"));
        assert_eq!(choose(&[set(4, 0..4)], vec![damaged(), Sighting::Absent, Sighting::Absent, Sighting::Absent]), []);
    }

    #[test]
    fn disks_count_together_only_if_they_have_the_same_content() {
        let form = |modified_nanos: u64, etag: &str, tags: &str| {
            let mut version = object(modified_nanos, 4, 2);
            if let State::Object(object) = &mut version.state {
                object.metadata.add(b"etag", etag.as_bytes());
                object.metadata.add(b"x-amz-tagging", tags.as_bytes());
            }
            version
        };
        let half_and_half = |other: &Version| {
            let sightings =
                (0..6).map(|disk| having(Some(&if disk < 3 { form(1, "a", "") } else { other.clone() }))).collect();
            choose(&[set(6, 0..6)], sightings).remove(0)
        };
        let later = half_and_half(&form(2, "a", ""));
        assert_eq!(later.version, form(2, "a", ""));
        assert!(later.holders.len() == 6 && !later.is_disputed);
        assert!(half_and_half(&form(1, "a", "tag=1")).is_disputed);
        for modified_nanos in [1, 2] {
            assert!(half_and_half(&form(modified_nanos, "b", "")).version.object().is_none());
        }
    }

    #[test]
    fn of_two_pools_the_newer_object_wins() {
        let [old, new] = [object(1, 1, 0), object(2, 1, 0)];
        let chosen = choose(&[set(1, 0..1), set(1, 1..2)], vec![having(Some(&old)), having(Some(&new))]);
        assert_eq!(Vec::from_iter(chosen.into_iter().map(|chosen| chosen.version)), [new]);
    }
}
