//! Recognizes the writes that an earlier recovery has given up.
//!
//! A write is committed before its label is stored. If the catalog is lost in between, the recovery
//! [sets the blob aside](super::proof), keeps what the write has replaced, and skips the write's number. That write is *abandoned*.
//!
//! Its label, or a batch of the log that tells of it, may still be on its way, and reach a disk after the recovery has read that
//! disk. Later recoveries ignore these. Otherwise they could drop what the write has replaced, although the skipped number keeps
//! the write itself from coming back.
//!
//! To this end, the recovery logs the skipped number once for each abandoned write, with a [placeholder] that is derived from the
//! write's blob. And each entry that may result from a write carries its [label](Entry::labels).
//!
//! An abandoned write *returns* if the operator goes back to a catalog that has it, because such a catalog has already dropped what
//! the write has replaced. That catalog logs the skipped number again, which shows the write if it is the latest live version
//! below that number. It also logs [another placeholder](placeholder::of_returned_write), because a later version may hide the write.

use alloc::collections::{BTreeMap, BTreeSet};
use alloc::vec::Vec;

use super::finding::Finding;
use super::placeholder;
use crate::catalog::changes::{Change, Entry, Fact, Subject};
use crate::cluster::inventory::CommittedBlob;
use crate::object::{BlobId, ObjectPath, Version, VersionLabel};

/// What the log says about the numbers that earlier recoveries have skipped.
#[derive(Default)]
pub(super) struct AbandonedWrites {
    /// By the skipped number, and then by the placeholder. All keys of one recovery skip to the same number.
    skips: BTreeMap<Version, BTreeMap<BlobId, Skip>>,
}

#[derive(Default)]
struct Skip {
    /// The versions below the skipped number that entries show to have been live after the skip.
    live: BTreeSet<Version>,
    /// The latest revision of its entries.
    revision: u64,
}

impl AbandonedWrites {
    /// Notes this entry if it is about a skipped number.
    pub(super) fn note(&mut self, entry: &Entry) {
        let Subject::Removal { version, blob, .. } = entry.change.subject else { return };
        // An entry without a gap is from a catalog that may lack versions, so it cannot tell whether the write has returned.
        let Fact::GoneAfter(live) = entry.fact else { return };
        if blob.is_placeholder() {
            let skip = self.skips.entry(version).or_default().entry(blob).or_default();
            skip.live.extend(live);
            skip.revision = skip.revision.max(entry.change.revision);
        }
    }

    pub(super) fn is_empty(&self) -> bool {
        self.skips.is_empty()
    }

    /// Notes if this entry shows a returned write as live again after an undo. The entry about the skipped number may still be from
    /// the time when the write was only kept. Call it after all entries were [noted](Self::note).
    pub(super) fn note_undo(&mut self, entry: &Entry) {
        let Fact::Kept(kept) = &entry.fact else { return };
        // The catalog that was lost has not known the skipped number.
        let Some(last_number) = kept.neighbours.last else { return };
        // The entry has the label of the latest version only, but the write may have returned as an old version.
        let returned = kept.gone.is_none().then(|| kept.record.label());
        for (&skipped, skips) in self.skips.range_mut(..=last_number) {
            for write in entry.labels.iter().chain(&returned).filter(|write| write.version < skipped) {
                if let Some(skip) = skips.get_mut(&placeholder::of_abandoned_write(write.blob, skipped)) {
                    skip.live.insert(write.version);
                }
            }
        }
    }

    /// Whether [`have_caused`](Self::have_caused) can be true of this entry.
    pub(super) fn may_have_caused(entry: &Entry) -> bool {
        writes_in(entry).next().is_some()
    }

    /// Whether this entry results from a write that stays abandoned. Call it after all entries were noted.
    pub(super) fn have_caused(&self, entry: &Entry) -> bool {
        writes_in(entry).any(|write| self.stays_abandoned(write))
    }

    /// Takes the labels from those of a key's blobs whose writes stay abandoned. Returns the highest version that returns instead.
    pub(super) fn withdraw_labels(&self, blobs: &mut [Finding]) -> Option<Version> {
        let mut highest_returning = None;
        for finding in blobs {
            let Some(blob) = finding.blob() else { continue };
            let Some(VersionLabel { version, written }) = finding.label() else { continue };
            let write = CommittedBlob { blob, version, written };
            if self.skips_of(write).next().is_none() {
                continue;
            }
            if finding.held.is_none() && self.stays_abandoned(write) {
                finding.forget_label();
            } else {
                highest_returning = highest_returning.max(Some(version));
            }
        }
        highest_returning
    }

    /// Whether the catalog has one of these blobs as a live version, although a recovery has abandoned its write.
    pub(super) fn is_any_in_catalog(&self, blobs: &[Finding]) -> bool {
        let mut in_catalog = blobs.iter().filter_map(|finding| finding.held.as_ref());
        in_catalog.any(|held| self.skips_of(held.record.label()).next().is_some())
    }

    /// What to log because the catalog has abandoned writes among these blobs of a key, as live or kept versions.
    pub(super) fn returns(&self, path: &ObjectPath, blobs: &[Finding]) -> Vec<Change> {
        let mut changes = Vec::new();
        for held in blobs.iter().filter_map(|finding| finding.held.as_ref().or(finding.held_as_kept.as_ref())) {
            for (version, skip) in self.skips_of(held.record.label()) {
                let blob = placeholder::of_returned_write(held.record.blob, version);
                let subject = Subject::Removal { path: path.clone(), version, blob, written: None };
                // With this revision, the log keeps the return for as long as the skip that it revokes.
                changes.push(Change { subject, revision: skip.revision });
            }
        }
        changes
    }

    fn stays_abandoned(&self, write: CommittedBlob) -> bool {
        self.skips_of(write).any(|(skipped, skip)| {
            let is_return_logged =
                self.skips[&skipped].contains_key(&placeholder::of_returned_write(write.blob, skipped));
            !is_return_logged && !skip.live.contains(&write.version)
        })
    }

    /// The skips that have abandoned this write, each with its number.
    fn skips_of(&self, write: CommittedBlob) -> impl Iterator<Item = (Version, &Skip)> {
        // A blob that was still being uploaded may have been committed to the recovered catalog, above the skipped number.
        let later = self.skips.iter().filter(move |(skipped, _)| write.version < **skipped);
        later.filter_map(move |(&skipped, skips)| {
            let skip = skips.get(&placeholder::of_abandoned_write(write.blob, skipped))?;
            Some((skipped, skip))
        })
    }
}

/// The writes that an entry may result from, and the write whose version it describes.
fn writes_in(entry: &Entry) -> impl Iterator<Item = CommittedBlob> {
    let described = match (&entry.change.subject, &entry.fact) {
        (
            Subject::Version { .. } | Subject::VersionField { .. },
            Fact::Version(record) | Fact::NullMarker(record) | Fact::ForeignMarker { record, .. },
        ) => Some(CommittedBlob { blob: record.blob, version: record.version, written: record.written }),
        _ => None,
    };
    entry.labels.iter().copied().chain(described)
}
