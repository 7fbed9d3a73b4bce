//! Merges the walks of all disks into one sequence of keys, each with the versions that the disks agree on.

use alloc::boxed::Box;
use alloc::collections::VecDeque;
use alloc::string::String;
use alloc::sync::Arc;
use alloc::vec;
use alloc::vec::Vec;

use super::driver::{Files, Job};
use super::layout::Layout;
use super::place::BucketPlace;
use super::vote::{Chosen, Sighting, choose};
use super::walk::{Step, Walker};

/// How many names of a directory all disks together keep in memory. That takes about 30 MiB.
const MAX_NAMES: usize = 400_000;
const MIN_NAMES_PER_DISK: usize = 10_000;

/// Each disk reads ahead by about this many versions, in parallel with the others.
const READ_AHEAD_VERSIONS: usize = 256;

/// The versions of a key, newest first.
pub(super) type History = Arc<[Arc<Chosen>]>;

pub(super) struct Listing {
    disks: Vec<DiskWalk>,
}

struct DiskWalk {
    disk: usize,
    walker: Walker,
    steps: VecDeque<Step>,
    is_finished: bool,
    /// The last directory that could not be read.
    unreadable: Option<UnreadableDirectory>,
}

struct UnreadableDirectory {
    prefix: String,
    cause: String,
}

impl Listing {
    /// Lists the keys below `folder` that are greater than `after`. The folder is empty or ends with a slash.
    pub(super) fn new(layout: &Layout, place: &BucketPlace, folder: &str, after: &str) -> Self {
        let max_names = (MAX_NAMES / layout.disks().count().max(1)).max(MIN_NAMES_PER_DISK);
        let disks = layout.disks().map(|disk| DiskWalk {
            disk: disk.index,
            walker: Walker::new(place.clone(), disk.index, folder, after, max_names),
            steps: VecDeque::new(),
            is_finished: false,
            unreadable: None,
        });
        Self { disks: disks.collect() }
    }

    /// Returns the next key that has versions.
    pub(super) fn next(&mut self, files: &dyn Files, layout: &Layout) -> Option<(String, History)> {
        loop {
            self.read_ahead(files);
            let key = String::from(self.disks.iter().filter_map(|disk| disk.steps.front()).map(Step::key).min()?);
            let mut sightings = no_sightings(layout);
            for disk in &mut self.disks {
                sightings[disk.disk] = disk.take(&key);
            }
            let history = to_history(choose(&layout.sets, sightings));
            if !history.is_empty() {
                // The bucket's own directory has no key, but needs a name if it cannot be read.
                return Some((if key.is_empty() { "/".into() } else { key }, history));
            }
        }
    }

    fn read_ahead(&mut self, files: &dyn Files) {
        if self.disks.iter().all(|disk| disk.is_finished || !disk.steps.is_empty()) {
            return;
        }
        let hungry =
            self.disks.iter_mut().filter(|disk| !disk.is_finished && disk.steps.len() < READ_AHEAD_VERSIONS / 2);
        files.run_all(hungry.map(|disk| Box::new(|| disk.read_ahead(files)) as Job<'_>).collect());
    }
}

/// Reads the history of one key from all disks.
pub(super) fn look_up(files: &dyn Files, layout: &Layout, place: &BucketPlace, key: &str) -> History {
    let mut sightings = no_sightings(layout);
    for disk in layout.disks() {
        sightings[disk.index] = place.look_up(files, disk.index, key);
    }
    to_history(choose(&layout.sets, sightings))
}

fn no_sightings(layout: &Layout) -> Vec<Sighting> {
    vec![Sighting::Absent; layout.disks().map(|disk| disk.index + 1).max().unwrap_or(0)]
}

fn to_history(chosen: Vec<Chosen>) -> History {
    chosen.into_iter().map(Arc::new).collect()
}

impl DiskWalk {
    fn read_ahead(&mut self, files: &dyn Files) {
        let mut versions = self.steps.len();
        while versions < READ_AHEAD_VERSIONS {
            let Some(step) = self.walker.next(files) else {
                self.is_finished = true;
                return;
            };
            versions += match &step {
                Step::Key { sighting: Sighting::Versions(versions), .. } => versions.len().max(1),
                Step::Key { .. } | Step::UnreadableDirectory { .. } => 1,
            };
            self.steps.push_back(step);
        }
    }

    /// What this disk says about the key, which must not be greater than that of its next step.
    fn take(&mut self, wanted: &str) -> Sighting {
        let mut found = None;
        while let Some(step) = self.steps.pop_front_if(|step| step.key() == wanted) {
            match step {
                Step::Key { sighting, .. } => found = Some(sighting),
                Step::UnreadableDirectory { prefix, cause } => {
                    self.unreadable = Some(UnreadableDirectory { prefix, cause })
                }
            }
        }
        let unreadable = self.unreadable.as_ref().filter(|directory| wanted.starts_with(&directory.prefix));
        found.or_else(|| unreadable.map(|directory| Sighting::Unreadable(directory.cause.clone()))).unwrap_or_default()
    }
}
