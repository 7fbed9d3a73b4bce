//! What operators are told about a mirrored catalog.

use alloc::collections::BTreeSet;
use alloc::string::String;
use alloc::vec::Vec;
use core::time::Duration;

use crate::base::address::DiskId;

#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct MirrorStatus {
    /// How many copies the catalog should have.
    pub wanted_copies: usize,
    /// The complete and current copies on disks that work.
    pub copies: Vec<CopyStatus>,
    pub filling: Option<FillStatus>,
    /// The catalog directories that the operator has named, including those that have failed.
    pub catalog_directories: Vec<String>,
    /// A current copy is left after the failure of any set of this many devices.
    pub survives: usize,
    /// The running server goes on writing after the failure of any set of this many devices. This is less than `survives` if
    /// fewer than half of the disks would remain.
    pub survives_with_writes: usize,
    /// The next start needs no confirmation if any set of this many devices fails while no server runs. This is less than
    /// `survives_with_writes` if exactly half of the disks would remain, as with two or four disks.
    pub survives_while_stopped: usize,
    /// The disks that count towards the majority that the next start needs.
    pub voters: BTreeSet<DiskId>,
    /// Whether writes are refused, because too few disks work to record which copies are current.
    pub lacks_majority: bool,
    /// For how long a `lode catalog` command has been holding the write lock. `None` if no command holds it.
    pub locked_by_command_for: Option<Duration>,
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

    /// The catalog directories that have no current copy.
    pub fn empty_directories(&self) -> impl Iterator<Item = &str> {
        let is_empty = |directory: &&str| self.copies.iter().all(|copy| copy.directory != *directory);
        self.catalog_directories.iter().map(String::as_str).filter(is_empty)
    }
}

impl FillStatus {
    /// How much has been copied, from 0 to 100.
    #[must_use]
    pub fn percent(&self) -> u64 {
        self.copied_bytes.saturating_mul(100).checked_div(self.total_bytes).unwrap_or(0).min(100)
    }
}
