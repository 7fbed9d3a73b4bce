//! What operators are told about a mirrored catalog.

use alloc::string::String;
use alloc::vec::Vec;

use crate::base::address::DiskId;

#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct MirrorStatus {
    /// How many copies the catalog should have.
    pub wanted_copies: usize,
    /// The complete and current copies on disks that work.
    pub copies: Vec<CopyStatus>,
    pub filling: Option<FillStatus>,
    /// How many devices may fail, whichever they are, before no current copy is left.
    pub survives: usize,
    /// How many devices may fail, whichever they are, before writes need the operator's confirmation. This is less than
    /// `survives` where the rest would be no majority, as with two or four disks.
    pub survives_with_writes: usize,
    /// The disk that decides between two equal halves. `None` if the number of voters is odd.
    pub tie_breaker: Option<DiskId>,
    /// How many copies were dropped since the start, because they failed or were too slow.
    pub dropped_copies: u64,
    /// How many pages were repaired from another copy since the start.
    pub repaired_pages: u64,
}

/// Where a copy is.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct CopyStatus {
    /// The data directory or the catalog directory, as the operator knows it.
    pub directory: String,
    /// `None` for a catalog directory.
    pub disk: Option<DiskId>,
}

/// A copy that is being filled.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct FillStatus {
    pub copy: CopyStatus,
    pub copied_bytes: u64,
    pub total_bytes: u64,
}

impl MirrorStatus {
    /// Whether there are fewer copies than wanted, although one of the store's `disks` has none.
    #[must_use]
    pub fn lacks_copies(&self, disks: usize) -> bool {
        // A copy in a catalog directory takes up no data disk.
        let disks_with_copy = self.copies.iter().filter(|copy| copy.disk.is_some()).count();
        self.copies.len() < self.wanted_copies && disks_with_copy < disks
    }
}

impl FillStatus {
    /// How much has been copied, from 0 to 100.
    #[must_use]
    pub fn percent(&self) -> u64 {
        self.copied_bytes.saturating_mul(100).checked_div(self.total_bytes).unwrap_or(0).min(100)
    }
}
