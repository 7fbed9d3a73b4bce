//! The leases and requests that settle the blobs of an API server that has died.
//!
//! A *run* is one process of an API server, from its start until it exits. When it dies, it may leave blobs without a label. Such
//! a blob is either a version that was not acknowledged, or the remains of a failed upload. Only a catalog that lacks nothing can
//! tell which. So another run labels the versions while that catalog exists. If the dead run was of an earlier release, a
//! [recovery](crate::recovery) would also take its other blobs for versions. These are therefore declared *void* in the
//! [change log](super::changes::Subject::Void).
//!
//! A run counts the ids of its blobs up. While it writes, it holds a [`Lease`] with the range of ids that may be in doubt.
//!
//! | the lease is | its run renews it | its run gives it back | another run closes it | it is settled |
//! |--------------|-------------------|-----------------------|-----------------------|---------------|
//! | missing      | → open            | stays                 | stays                 | -             |
//! | open         | stays             | → missing             | → closed              | -             |
//! | closed       | stays             | stays                 | stays                 | → missing     |
//!
//! To settle a lease, a server [fences](RunRequest::Fence) its ids, and lists their versions. A run that was only
//! paused goes on with higher ids.
//! *Fencing* makes the catalog refuse all further commits of these ids, so that the list is final.

use alloc::vec::Vec;
use core::time::Duration;

use crate::base::id::Incarnation;
use crate::base::time::WallTime;
use crate::object::{BlobId, Bucket, Version};

/// How many further ids a lease covers. No run stores so many blobs between two renewals.
pub(crate) const RESERVED_IDS: u64 = 1 << 28;

/// A range of the blob ids of one run. It includes both ends.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub struct BlobRange {
    first: BlobId,
    last: BlobId,
}

impl BlobRange {
    /// `None` if the ids are of two runs, or in the wrong order.
    #[must_use]
    pub fn new(first: BlobId, last: BlobId) -> Option<Self> {
        (first.uploader() == last.uploader() && first <= last).then_some(Self { first, last })
    }

    /// The range with only this blob.
    #[must_use]
    pub const fn single(blob: BlobId) -> Self {
        Self { first: blob, last: blob }
    }

    /// Its lowest id.
    #[must_use]
    pub const fn first(self) -> BlobId {
        self.first
    }

    /// Its highest id.
    #[must_use]
    pub const fn last(self) -> BlobId {
        self.last
    }

    /// The parts of the range before and after one of its ids.
    pub(crate) fn around(self, blob: BlobId) -> (Option<Self>, Option<Self>) {
        let before = blob.before().and_then(|last| Self::new(self.first, last));
        let after = blob.after().and_then(|first| Self::new(first, self.last));
        (before, after)
    }

    /// The same ids in as few ranges as possible, in ascending order.
    pub(crate) fn merged(mut ranges: Vec<Self>) -> Vec<Self> {
        ranges.sort_unstable();
        ranges.dedup_by(|later, earlier| {
            let is_same_run = later.first.uploader() == earlier.last.uploader();
            let joins = is_same_run && later.first.before() <= Some(earlier.last);
            if joins {
                earlier.last = earlier.last.max(later.last);
            }
            joins
        });
        ranges
    }
}

/// The blobs of a run that may be in doubt.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Lease {
    pub ids: BlobRange,
    /// Rises with each renewal. Other runs watch this number to see whether the run is alive, so no clocks are compared.
    pub renewals: u64,
    /// Whether another run has taken the holder for dead, and has begun to settle its blobs.
    pub is_closed: bool,
}

impl Lease {
    /// The run that holds the lease.
    #[must_use]
    pub const fn run(self) -> Incarnation {
        self.ids.first.uploader()
    }
}

/// A request about runs. A catalog that another program implements carries out only `Renew`, `Close` and `Forget`. It answers
/// the others with `Done`, and then nothing is settled.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum RunRequest {
    /// Takes or renews the lease of a run, or gives it back if there are no ids. Answered by `Leases`.
    Renew { by: Incarnation, ids: Option<BlobRange> },
    /// Closes this lease, unless it has changed. Answered by `Leases`.
    Close(Lease),
    /// Removes this lease, unless it has changed. Answered by `Leases`.
    Forget(Lease),
    /// From now on, no commit accepts this blob or an earlier one of its run. Answered by `Fenced`.
    Fence(BlobId),
    /// Marks these ranges as void for the change log, unless they are known already. None may occur twice. Answered by `Voided`.
    Void(Vec<BlobRange>),
    /// Runs may have given out the version numbers up to `last` in this bucket, so new versions get higher ones. `last` is
    /// at most 2^62, which leaves numbers for them. Answered by `Done`.
    SkipNumbers { bucket: Bucket, last: Version },
}

/// An answer to a [`RunRequest`].
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum RunAnswer {
    /// All leases, as they were before the request.
    Leases(Vec<Lease>),
    Fenced,
    /// How long ago each range was first named as void. `None` if the catalog is stale.
    Voided(Option<Vec<Duration>>),
}

impl RunAnswer {
    /// The answer to [`RunRequest::Void`]. The revision of each range is the time in milliseconds at which it was first marked.
    /// A stale catalog marks nothing, and passes `None`.
    #[must_use]
    pub fn voided(now: WallTime, revisions: Option<Vec<u64>>) -> Self {
        let age = |revision| Duration::from_millis(now.as_millis().saturating_sub(revision));
        Self::Voided(revisions.map(|revisions| revisions.into_iter().map(age).collect()))
    }
}

#[cfg(test)]
mod tests {
    use alloc::collections::BTreeSet;

    use proptest::prelude::*;

    use super::*;

    fn range(run: u64, first: u64, more: u64) -> BlobRange {
        let id = |number| BlobId::numbered(Incarnation::new(run), number);
        BlobRange::new(id(first), id(first + more)).unwrap()
    }

    fn ids(ranges: impl IntoIterator<Item = BlobRange>) -> BTreeSet<BlobId> {
        let all = |range: BlobRange| {
            core::iter::successors(Some(range.first), |blob| blob.after()).take_while(move |blob| *blob <= range.last)
        };
        ranges.into_iter().flat_map(all).collect()
    }

    proptest! {
        #[test]
        fn merged_ranges_have_the_same_ids_and_do_not_touch(given in prop::collection::vec((0..2_u64, 0..30_u64, 0..4_u64), 0..12)) {
            let ranges: Vec<_> = given.into_iter().map(|(run, first, more)| range(run, first, more)).collect();
            let merged = BlobRange::merged(ranges.clone());
            prop_assert!(merged.windows(2).all(|pair| pair[0].last.after() < Some(pair[1].first)));
            prop_assert_eq!(ids(merged), ids(ranges));
        }

        #[test]
        fn the_parts_around_an_id_lack_only_that(first in 0..3_u64, at in 0..3_u64, behind in 0..3_u64) {
            let (whole, blob) = (range(1, first, at + behind), range(1, first + at, 0).first);
            let ((before, after), mut expected) = (whole.around(blob), ids([whole]));
            expected.remove(&blob);
            prop_assert_eq!(ids(before.into_iter().chain(after)), expected);
        }
    }
}
