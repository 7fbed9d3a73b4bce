//! Recognizes the writes that an earlier recovery has given up.
//!
//! A write is committed before its label is stored. If the catalog is lost in between, the recovery
//! [sets the blob aside](super::proof), keeps what the write has replaced, and skips the write's number. That write is *abandoned*.
//!
//! Its label, or a batch of the log that tells of it, may still be on its way, and reach a disk after the recovery has read that
//! disk. Later recoveries must not act on these. Otherwise they would drop what the write has replaced, although the skipped
//! number keeps the write itself from coming back.
//!
//! To this end, a recovery logs the skipped number once for each abandoned write, with a [placeholder] that is derived from the
//! write's blob. And each entry that may result from a write carries its [label](Entry::labels).

use alloc::collections::BTreeMap;

use super::finding::Finding;
use super::placeholder;
use crate::catalog::changes::{Entry, Fact, Subject};
use crate::cluster::inventory::CommittedBlob;
use crate::object::{BlobId, Version, VersionLabel};

/// What the log says about the numbers that earlier recoveries have skipped.
#[derive(Default)]
pub(super) struct AbandonedWrites {
    /// By the skipped number, and then by the placeholder. All keys of one recovery skip to the same number.
    skips: BTreeMap<Version, BTreeMap<BlobId, Skip>>,
}

#[derive(Default)]
struct Skip {
    /// The highest version below the skipped number that any entry names as live.
    highest_live: Option<Version>,
    /// The time of the last write that the recovery has found, in milliseconds.
    revision: u64,
}

impl AbandonedWrites {
    /// Notes this entry if it is about a skipped number.
    pub(super) fn note(&mut self, entry: &Entry) {
        let Subject::Removal { version, blob, .. } = entry.change.subject else { return };
        if !blob.is_placeholder() {
            return;
        }
        let skip = self.skips.entry(version).or_default().entry(blob).or_default();
        skip.revision = skip.revision.max(entry.change.revision);
        if let Fact::GoneAfter(live) = entry.fact {
            skip.highest_live = skip.highest_live.max(live);
        }
    }

    /// Whether [`have_caused`](Self::have_caused) can be true of this entry.
    pub(super) fn may_have_caused(entry: &Entry) -> bool {
        writes_in(entry).next().is_some()
    }

    /// Whether this entry was read from a catalog that had an abandoned write. Call it after all entries were noted.
    pub(super) fn have_caused(&self, entry: &Entry) -> bool {
        writes_in(entry).any(|write| self.skips_of(write).next().is_some())
    }

    /// Whether this blob has the label of an abandoned write, and cannot come back with it.
    ///
    /// The entry about a skipped number says that the numbers below it were gone at the time of its revision. It does not cover a
    /// write that was committed after that time, so that one comes back like any other write with a label.
    pub(super) fn is_label_too_late(&self, finding: &Finding) -> bool {
        let Some(blob) = finding.blob() else { return false };
        let Some(VersionLabel { version, written }) = finding.label() else { return false };
        self.skips_of(CommittedBlob { blob, version, written }).any(|skip| written.as_millis() <= skip.revision)
    }

    /// The skips that have abandoned this write, unless it has come back since.
    fn skips_of(&self, write: CommittedBlob) -> impl Iterator<Item = &Skip> {
        // A blob that was still being uploaded may have been committed to the recovered catalog, above the skipped number.
        self.skips
            .iter()
            .filter(move |(skipped, _)| write.version < **skipped)
            .filter_map(move |(skipped, by_placeholder)| {
                by_placeholder.get(&placeholder::blob_id(write.blob, *skipped))
            })
            .filter(move |skip| skip.highest_live < Some(write.version))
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
