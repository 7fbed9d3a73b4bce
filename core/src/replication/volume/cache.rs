//! What a volume remembers between the requests of an import, so that it reads each directory and each `xl.meta` once per pass.

use alloc::collections::BTreeMap;
use alloc::string::String;
use alloc::vec::Vec;

use super::listing::{History, Listing};

/// One generation of histories holds about this many versions. It must exceed the pages that an import works on at a time.
const GENERATION_VERSIONS: usize = 10_000;

/// This many parts take about as much memory as the rest of a version.
const PARTS_PER_VERSION: usize = 32;

const MAX_PAUSED_LISTINGS: usize = 4;

/// The histories that were listed or looked up last, by bucket and key.
#[derive(Default)]
pub(super) struct Histories {
    recent: BTreeMap<String, History>,
    recent_versions: usize,
    older: BTreeMap<String, History>,
}

/// Where a listing stands after a page.
#[derive(PartialEq, Eq)]
pub(super) struct Position {
    pub(super) bucket: String,
    pub(super) folder: String,
    pub(super) after: String,
}

/// The listings whose next page has not been asked for yet.
#[derive(Default)]
pub(super) struct PausedListings(Vec<(Position, Listing)>);

impl Histories {
    pub(super) fn get(&self, bucket: &str, key: &str) -> Option<History> {
        let path = [bucket, "/", key].concat();
        self.recent.get(&path).or_else(|| self.older.get(&path)).cloned()
    }

    /// Returns the histories that have to make room, so that the caller can drop them after it has released its lock.
    pub(super) fn insert(&mut self, bucket: &str, key: &str, history: History) -> BTreeMap<String, History> {
        let mut evicted = BTreeMap::new();
        if self.recent_versions >= GENERATION_VERSIONS {
            evicted = core::mem::replace(&mut self.older, core::mem::take(&mut self.recent));
            self.recent_versions = 0;
        }
        let objects = history.iter().filter_map(|chosen| chosen.version.object());
        let parts: usize = objects.map(|object| object.parts.len()).sum();
        self.recent_versions += history.len().max(1) + parts / PARTS_PER_VERSION;
        self.recent.insert([bucket, "/", key].concat(), history);
        evicted
    }
}

impl PausedListings {
    pub(super) fn take(&mut self, position: &Position) -> Option<Listing> {
        let index = self.0.iter().position(|(paused, _)| paused == position)?;
        Some(self.0.remove(index).1)
    }

    pub(super) fn pause(&mut self, position: Position, listing: Listing) {
        self.0.retain(|(paused, _)| paused.bucket == position.bucket);
        self.0.push((position, listing));
        if self.0.len() > MAX_PAUSED_LISTINGS {
            // An import lists a small folder only to read the folder's own key, and never asks for the rest.
            let longest = self.0.iter().map(|(paused, _)| paused.folder.len()).max();
            let index = self.0.iter().position(|(paused, _)| Some(paused.folder.len()) == longest);
            self.0.remove(index.unwrap_or(0));
        }
    }
}
