//! What API servers ask data servers about their blobs, many at a time.

pub mod bundle;
mod full;
mod notes;
pub mod text;

use alloc::string::String;
use alloc::vec::Vec;
use core::fmt::Write as _;
use core::time::Duration;

use crate::base::time::WallTime;
use crate::object::{BlobId, Version, VersionLabel};

pub use self::full::{FullEntry, FullPage, ParseFullEntryError};
pub use self::notes::{Notes, NotesError};

/// The URL path to which an API server posts a list of blobs, to learn which of them a data server holds.
pub const HELD_TARGET: &str = "/blobs/held";

/// Maximum number of blobs in one request, and on one page of an inventory.
pub const MAX_BLOBS_AT_A_TIME: usize = 1000;

/// A blob that a data server may hold, with the version that the catalog made of it. A data server that holds the blob
/// stores the version with it, so that a lost catalog can be rebuilt.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct CommittedBlob {
    pub blob: BlobId,
    pub version: Version,
    /// When the version was written, by the clock of the catalog.
    pub written: WallTime,
}

impl CommittedBlob {
    /// The label that the data server stores with the blob.
    #[must_use]
    pub const fn label(&self) -> VersionLabel {
        VersionLabel { version: self.version, written: self.written }
    }
}

/// A page of the blobs on a data server. The data server chooses the order.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct InventoryPage {
    /// The blobs, including damaged ones.
    pub blobs: Vec<InventoryEntry>,
    /// The blob after which the next page begins; `None` if this is the last page.
    pub next: Option<BlobId>,
}

/// A blob on a data server.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct InventoryEntry {
    pub blob: BlobId,
    /// How long ago it was stored, by the clock of the data server.
    pub age: Duration,
}

/// How far in the future a blob may seem to have been stored. This happens if the clock was set back a little since
/// then.
const MOST_SKEW: Duration = Duration::from_secs(60);

impl InventoryEntry {
    /// Computes the age of a blob. Both times are by the clock of the data server. If that clock was set back by more
    /// than a minute, the age is unknown. Then the blob counts as very old; otherwise it would count as young until the
    /// clock reaches the old time again, perhaps for years.
    #[must_use]
    pub fn seen(blob: BlobId, stored: WallTime, now: WallTime) -> Self {
        let since_the_epoch = |time: WallTime| Duration::from_millis(time.as_millis());
        let age = if stored > now + MOST_SKEW {
            since_the_epoch(now)
        } else {
            since_the_epoch(now).saturating_sub(since_the_epoch(stored))
        };
        Self { blob, age }
    }
}

/// One page of an inventory.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct InventoryQuery {
    /// The page begins after this blob, or with the first blob if `None`.
    pub after: Option<BlobId>,
    /// The maximum number of blobs, from 1 to [`MAX_BLOBS_AT_A_TIME`].
    pub limit: usize,
}

impl InventoryQuery {
    /// The request target for this page.
    #[must_use]
    pub fn target(&self) -> String {
        let mut target = alloc::format!("/blobs/?limit={}", self.limit);
        if let Some(after) = self.after {
            // Writing to a text cannot fail.
            let _written = write!(target, "&after={after}");
        }
        target
    }

    /// The request target for this page with everything that is known about each blob.
    #[must_use]
    pub fn full_target(&self) -> String {
        self.target() + "&full=1"
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::base::id::OperationId;

    #[test]
    fn what_seems_to_come_from_a_far_future_is_taken_for_old() {
        let blob = BlobId::of_upload(OperationId::from_bytes([1; 16]));
        let now = WallTime::from_millis(1_000_000);
        let age_of = |stored| InventoryEntry::seen(blob, WallTime::from_millis(stored), now).age.as_millis();
        assert_eq!([999_000, 1_000_000, 1_060_000].map(age_of), [1000, 0, 0]);
        assert_eq!(age_of(1_060_001), 1_000_000);
    }
}
