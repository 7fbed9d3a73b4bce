//! Numbers the blobs of a key so that no number goes to other bytes than it had.
//!
//! | a blob without a note                                                     | gets                                       |
//! |---------------------------------------------------------------------------|--------------------------------------------|
//! | is older than a version, and the numbers right below that are unexplained | the highest of these: lower ones go first  |
//! | was surely replaced by a later version otherwise                          | nothing                                    |
//! | is none of these                                                          | a number above all that were given so far  |

use alloc::collections::BTreeSet;
use alloc::vec::Vec;

use super::{FoundBlob, LATE, Numbered};
use crate::catalog::{BlobId, Retention, Version};
use crate::time::WallTime;

/// What is known of the numbers of one key.
#[derive(Debug, Clone)]
pub(crate) struct Guesses {
    /// The numbers that other versions have or had.
    pub(crate) used: BTreeSet<Version>,
    /// When anything was last stored.
    pub(crate) end: WallTime,
}

impl Guesses {
    /// The blobs with their numbers, oldest first. Adds the others to `left_out`.
    pub(super) fn number(
        &self,
        blobs: Vec<(BlobId, FoundBlob)>,
        retention: Retention,
        left_out: &mut Vec<BlobId>,
    ) -> Vec<Numbered> {
        let (mut labelled, mut others): (Vec<_>, Vec<_>) =
            blobs.into_iter().partition(|(_, found)| found.label.is_some());
        labelled.sort_by_key(|(blob, found)| (found.noted_at(), found.label.map(|label| label.version), *blob));
        others.sort_by_key(|(blob, found)| (found.stored, *blob));
        let newest = labelled.last().map(|(_, found)| found.noted_at());
        let is_replaced =
            |found: &FoundBlob| found.is_overtaken || newest.is_some_and(|newest| found.stored + LATE < newest);
        let (mut numbered, mut last) = (Vec::new(), None);
        for (label, blob, found) in labelled.into_iter().filter_map(|(blob, found)| Some((found.label?, blob, found))) {
            let between = (Version::after(last).number()..label.version.number()).rev().filter_map(Version::new);
            let mut free = between.filter(|version| !self.used.contains(version));
            let mut earlier = Vec::new();
            for at in (0..others.partition_point(|(_, found)| found.stored <= label.written)).rev() {
                // Without old versions, free numbers tell nothing.
                if retention.keeps(1) || is_replaced(&others[at].1) {
                    let Some(version) = free.next() else { break };
                    let (blob, found) = others.remove(at);
                    earlier.push(Numbered { version, blob, found });
                }
            }
            numbered.extend(earlier.into_iter().rev());
            let version = label.version.max(Version::after(last));
            numbered.push(Numbered { version, blob, found });
            last = Some(version);
        }
        // Numbers count writes, and no key is written every microsecond. This also lies above the guesses of earlier recoveries.
        last = last
            .max(self.used.last().copied())
            .max(Version::new(self.end.as_millis().saturating_mul(1000).min(1 << 61)));
        for (blob, mut found) in others {
            if is_replaced(&found) && Some(found.stored) <= newest {
                left_out.push(blob);
                continue;
            }
            // The times of versions rise with their numbers.
            found.stored = found.stored.max(newest.unwrap_or(found.stored));
            let version = Version::after(last);
            numbered.push(Numbered { version, blob, found });
            last = Some(version);
        }
        numbered
    }
}
