//! Numbers the blobs of a key. Labelled blobs keep the order of their labels. For a blob without a label, which is from an earlier
//! release or has a damaged label, the place and the number are guessed.
//!
//! Such a blob is *replaced* if a labelled version was written more than [`LATE`] after it was stored, or is otherwise
//! [known to be later](FoundBlob::is_overtaken). A number is *free* if no other version is known to have had it. Clients may know
//! numbers as version IDs, so the rules avoid giving a number to other bytes than it had:
//!
//! | a blob without a label that                                                 | gets                                      |
//! |-----------------------------------------------------------------------------|-------------------------------------------|
//! | is older than a labelled version, and the numbers right below that are free | the highest of these numbers              |
//! | is the only one before a kept version, whose log entry names a number below | that number                               |
//! | is replaced, and fits no free number                                        | nothing: it becomes no version            |
//! | is none of these                                                            | a number above all that were given so far |
//!
//! With versioning, a write was hardly ever acknowledged without its label, so such a blob is allowed to come last. It takes a
//! free number only if no other version can have had that. One that was written together with the latest version takes none:
//! either may be the later one, and the number may be that of a version whose removal had just begun.

use alloc::collections::BTreeSet;
use alloc::vec::Vec;

use super::copy::LATE;
use super::found::FoundBlob;
use crate::base::time::WallTime;
use crate::catalog::changes::subject::KEPT_FOR;
use crate::catalog::versioning::Versioning;
use crate::object::{Retention, Version, VersionLabel};

/// What the catalog and the change log tell about the version numbers of one key.
#[derive(Debug, Clone)]
pub(crate) struct Guesses {
    /// The numbers that other versions have or had.
    pub(crate) used: BTreeSet<Version>,
    /// For each version that an undo window keeps: the number of the live version right before it, as the change log has it, and
    /// the time of the kept version.
    pub(crate) below_kept: BTreeSet<(Version, WallTime)>,
    /// When anything was last stored.
    pub(crate) end: WallTime,
    /// When the bucket was created, if that is known.
    pub(crate) created: Option<WallTime>,
    /// When the last version was written that the catalog has dropped for another one. An earlier attempt of the recovery does
    /// that for a blob without a label.
    pub(crate) displaced: Option<WallTime>,
    /// Whether versions may be on data servers that were not read.
    pub(crate) lacks_servers: bool,
}

/// A number above all that were given until this time: the microseconds since 1970. Numbers count writes, and no key is written
/// every microsecond. So it also lies above the guesses of earlier recoveries.
pub(crate) fn above_all(end: WallTime) -> Version {
    Version::after(Version::new(end.as_millis().saturating_mul(1000).min(1 << 61)))
}

/// The blobs of a key, each kind oldest first.
pub(crate) struct SortedBlobs {
    pub(crate) labelled: Vec<Labelled>,
    pub(crate) unlabelled: Vec<FoundBlob>,
}

pub(crate) struct Labelled {
    pub(crate) label: VersionLabel,
    pub(crate) found: FoundBlob,
}

impl SortedBlobs {
    pub(crate) fn new(blobs: Vec<FoundBlob>) -> Self {
        let mut labelled = Vec::new();
        let mut unlabelled = Vec::new();
        for found in blobs {
            match found.label {
                Some(label) => labelled.push(Labelled { label, found }),
                None => unlabelled.push(found),
            }
        }
        labelled.sort_by_key(|Labelled { label, found }| (label.written, label.version, found.id));
        unlabelled.sort_by_key(|found| (found.stored, found.id));
        Self { labelled, unlabelled }
    }
}

impl Guesses {
    /// Returns the blobs that become versions, with their numbers, oldest first.
    pub(super) fn number(&self, blobs: Vec<FoundBlob>, retention: Retention) -> Vec<Numbered> {
        let SortedBlobs { labelled, unlabelled } = SortedBlobs::new(blobs);
        let mut numbering = Numbering {
            guesses: self,
            retention,
            newest_written: labelled.last().map(|newest| newest.label.written),
            newest_stored: labelled.last().map(|newest| newest.found.stored),
            has_labelled_ids: labelled.iter().any(|labelled| has_version_id(&labelled.found)),
            unlabelled,
            numbered: Vec::new(),
        };
        let mut gap_start = self.created;
        for Labelled { label, found } in labelled {
            numbering.fill_gap_below(label, gap_start);
            let version = label.version.max(Version::after(numbering.last_number()));
            numbering.numbered.push(Numbered { version, found });
            gap_start = Some(label.written);
        }
        numbering.fill_below_kept_versions();
        numbering.append_remaining();
        numbering.finish()
    }

    /// Whether all versions that were written since this time are known, including those that were removed again.
    fn knows_removals_since(&self, time: Option<WallTime>) -> bool {
        // The change log remembers a removal only for `KEPT_FOR`.
        !self.lacks_servers && time.is_some_and(|time| time + KEPT_FOR > self.end)
    }
}

/// Moves the blobs without a label, one after another, to their places among the labelled ones.
struct Numbering<'a> {
    guesses: &'a Guesses,
    retention: Retention,
    /// When the newest labelled version was written.
    newest_written: Option<WallTime>,
    /// When the blob of that version was stored.
    newest_stored: Option<WallTime>,
    /// Whether any labelled version was written with versioning enabled.
    has_labelled_ids: bool,
    /// The blobs that have no place yet, oldest first.
    unlabelled: Vec<FoundBlob>,
    /// The result so far, oldest first.
    numbered: Vec<Numbered>,
}

impl Numbering<'_> {
    fn last_number(&self) -> Option<Version> {
        self.numbered.last().map(|last| last.version)
    }

    fn count_stored_until(&self, time: WallTime) -> usize {
        self.unlabelled.partition_point(|found| found.stored <= time)
    }

    fn is_replaced(&self, found: &FoundBlob) -> bool {
        found.is_overtaken || self.newest_written.is_some_and(|newest| found.stored + LATE < newest)
    }

    /// Whether this blob has a version ID, and may have been committed after the newest labelled version.
    fn may_be_latest(&self, found: &FoundBlob) -> bool {
        has_version_id(found) && !self.is_replaced(found) && Some(found.stored) >= self.newest_stored
    }

    /// Gives the free numbers below this label to blobs that were stored before it. The newest blob gets the highest number.
    /// `gap_start` is the time of the previous label, or else of the bucket's creation.
    fn fill_gap_below(&mut self, label: VersionLabel, gap_start: Option<WallTime>) {
        let guesses = self.guesses;
        let gap = Version::after(self.last_number()).number()..label.version.number();
        let mut free_numbers = gap.rev().filter_map(Version::new).filter(|version| !guesses.used.contains(version));

        let mut candidates: Vec<usize> = (0..self.count_stored_until(label.written)).collect();
        // The gap may be huge, and it only matters how it compares with the number of candidates.
        let free_count = free_numbers.clone().take(candidates.len() + 1).count();
        if free_count < candidates.len() {
            // With versioning, the response waits for the label. So these are the writes that have failed.
            candidates.retain(|index| !has_version_id(&self.unlabelled[*index]));
        }
        let knows_removals = guesses.knows_removals_since(gap_start);
        let fits_exactly = knows_removals && free_count == candidates.len();

        let mut newest_first = Vec::new();
        for index in candidates.into_iter().rev() {
            let found = &self.unlabelled[index];
            // The ID of the version `null` is not its number. And a number right below a guessed one was itself guessed, or never
            // given.
            let is_below_guess = knows_removals && above_all(found.stored) < label.version;
            let is_harmless = !has_version_id(found) || is_below_guess;
            let is_safe = fits_exactly || !self.has_labelled_ids || is_harmless;
            // If the bucket keeps no old versions, free numbers are normal, and do not show that a version is missing.
            let belongs_in_gap = (self.retention.keeps(1) && is_safe) || self.is_replaced(found);
            if !belongs_in_gap {
                continue;
            }
            let Some(version) = free_numbers.next() else { break };
            // Such a blob comes last instead. It may have had this number, so no other blob gets that.
            if self.may_be_latest(found) {
                continue;
            }
            newest_first.push(Numbered { version, found: self.unlabelled.remove(index) });
        }
        self.numbered.extend(newest_first.into_iter().rev());
    }

    /// Gives a blob the number that the log names as live below a kept version. With a higher number, it would hide the kept
    /// version from views of the past, and lie above it after an undo.
    fn fill_below_kept_versions(&mut self) {
        let guesses = self.guesses;
        for &(version, kept_time) in &guesses.below_kept {
            let is_available = !guesses.used.contains(&version) && Some(version) > self.last_number();
            if !is_available || self.count_stored_until(kept_time) != 1 {
                continue;
            }
            let only_candidate = &self.unlabelled[0];
            if !has_version_id(only_candidate) && !self.is_replaced(only_candidate) {
                let found = self.unlabelled.remove(0);
                self.numbered.push(Numbered { version, found });
            }
        }
    }

    /// Makes the remaining blobs the latest versions, with numbers that were never given. Drops those that are replaced.
    fn append_remaining(&mut self) {
        let guesses = self.guesses;
        let mut highest = self.last_number().max(guesses.used.last().copied()).max(Some(above_all(guesses.end)));
        for mut found in core::mem::take(&mut self.unlabelled) {
            if self.is_replaced(&found) && Some(found.stored) <= self.newest_written {
                continue;
            }
            if let Some(displaced) = guesses.displaced {
                found.stored = found.stored.max(displaced);
            }
            // An imported or replicated version has the ID from its source, which may be a number too.
            let foreign_number = found.description.properties().foreign_id().and_then(|id| id.as_number());
            let version = Version::after(highest.max(foreign_number));
            self.numbered.push(Numbered { version, found });
            highest = Some(version);
        }
    }

    /// Dates no blob before its predecessor. The recovery orders versions by time, and would otherwise renumber the predecessor.
    fn finish(mut self) -> Vec<Numbered> {
        for index in 1..self.numbered.len() {
            let previous_time = self.numbered[index - 1].found.time();
            let found = &mut self.numbered[index].found;
            found.stored = found.stored.max(previous_time);
        }
        self.numbered
    }
}

/// Whether the blob was written with versioning enabled, so that its number is a version ID that clients see.
fn has_version_id(found: &FoundBlob) -> bool {
    found.description.properties().versioning() == Some(Versioning::Enabled)
}

/// A blob, and the version number that it gets.
pub(crate) struct Numbered {
    pub(crate) version: Version,
    pub(crate) found: FoundBlob,
}
