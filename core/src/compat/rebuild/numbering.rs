//! Numbers the blobs of a key when nothing but the blobs is known. Without the change log, removed versions are unknown, so this
//! may give the number of one to another blob.

use alloc::vec::Vec;

use crate::catalog::rebuild::{FoundBlob, LATE, Labelled, Numbered, SortedBlobs};
use crate::object::{BlobId, Version};

/// Returns the blobs with their numbers, oldest first. A blob without a label becomes the latest version, unless a labelled version
/// has clearly replaced it. Then it takes a free number below that version, or is added to `left_out` if there is none.
pub(super) fn number_without_log(blobs: Vec<FoundBlob>, left_out: &mut Vec<BlobId>) -> Vec<Numbered> {
    let SortedBlobs { labelled, unlabelled } = SortedBlobs::new(blobs);
    let newest_written = labelled.last().map(|newest| newest.label.written);
    let is_too_old = |found: &FoundBlob| newest_written.is_some_and(|newest| found.stored + LATE < newest);
    let mut unlabelled = unlabelled.into_iter().peekable();
    let mut numbered = Vec::new();
    for Labelled { label, found } in labelled {
        let comes_before = |other: &FoundBlob| {
            (other.is_overtaken && other.stored <= label.written) || (is_too_old(other) && other.stored < label.written)
        };
        while let Some(earlier) = unlabelled.next_if(comes_before) {
            let version = next_number(&numbered);
            if version < label.version {
                numbered.push(Numbered { version, found: earlier });
            } else {
                left_out.push(earlier.id);
            }
        }
        let version = label.version.max(next_number(&numbered));
        numbered.push(Numbered { version, found });
    }
    for found in unlabelled {
        let version = next_number(&numbered);
        numbered.push(Numbered { version, found });
    }
    numbered
}

fn next_number(numbered: &[Numbered]) -> Version {
    Version::after(numbered.last().map(|last| last.version))
}
