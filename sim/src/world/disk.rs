//! The disk of one data server. It survives restarts of the process, and distinguishes written data from durable data.
//!
//! The simulation stores which content a file has, not its bytes. A blob is stored in four steps: write a temporary
//! file, sync it, rename it into place (now it is visible), and sync the folder (now it is durable). Each step can
//! fail, and the process can be killed or lose power between any two of them.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use lode_core::base::id::{OperationId, RequestId};
use lode_core::base::time::Instant;
use lode_core::catalog::stale::CatalogId;
use lode_core::cluster::inventory::{CommittedBlob, InventoryQuery};
use lode_core::data_server::scrub::{ScrubPlace, ScrubRecord};
use lode_core::object::{BlobId, VersionLabel};
use lode_core::redundancy::space::Space;

use super::exchange::ExchangeId;
use crate::history::{ContentId, NameId};

/// A power loss can undo a rename for this long if the folder was never synced. After that, the kernel has written the
/// rename back by itself.
pub(crate) const WRITE_BACK: Duration = Duration::from_secs(30);

/// A disk operation that has finished for the process that requested it.
#[derive(Debug)]
pub(crate) enum DiskStep {
    /// The temporary file of the request was synced.
    Synced {
        request: RequestId,
        commit: OperationId,
    },
    /// The temporary file was renamed into place.
    Renamed {
        request: RequestId,
        commit: OperationId,
    },
    FolderSynced {
        commit: OperationId,
        file: File,
        holding: usize,
    },
    /// A blob was looked up for a locate query.
    LookedUp {
        lookup: OperationId,
        name: NameId,
    },
    /// A blob was opened.
    Opened {
        request: RequestId,
        open: OperationId,
        name: NameId,
    },
    /// A blob was removed.
    Removed {
        removal: OperationId,
        name: NameId,
    },
    /// The space was measured.
    Measured {
        measurement: OperationId,
    },
    /// An operation over many blobs has finished.
    Bulk(Box<BulkStep>),
}

/// A disk operation that covers many blobs or the whole server. The fields are those of the state machine's effects.
#[derive(Debug)]
pub(crate) enum BulkStep {
    Check {
        check: OperationId,
        blobs: Vec<CommittedBlob>,
    },
    Label {
        blobs: Vec<CommittedBlob>,
    },
    List {
        list: OperationId,
        query: InventoryQuery,
    },
    Describe {
        describe: OperationId,
        query: InventoryQuery,
    },
    KeepDraining {
        keep: OperationId,
        draining: bool,
    },
    Count {
        count: OperationId,
    },
    FindFiles {
        find: OperationId,
        after: Option<ScrubPlace>,
    },
    ReadPart {
        read: OperationId,
        place: ScrubPlace,
        from: u64,
    },
    /// The state machine is not involved: the server answers as soon as it has saved the commits.
    ExchangeCommits {
        exchange: ExchangeId,
        catalog: CatalogId,
        told: Vec<BlobId>,
    },
}

/// The contents of a file.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) struct File {
    pub(crate) name: NameId,
    pub(crate) content: ContentId,
    pub(crate) size_bytes: u64,
    pub(crate) synced: bool,
}

/// A blob that is visible under its final name.
#[derive(Debug, Clone, Copy)]
pub(crate) struct Blob {
    pub(crate) file: File,
    /// The index of its entry in the history.
    pub(crate) holding: usize,
    /// `None` if the folder was synced after the rename. Otherwise the time of the rename, and the durable file that
    /// was there before.
    pub(crate) pending: Option<Pending>,
    /// Whether a bit has flipped, and when the server has noticed it.
    pub(crate) rotten: bool,
    pub(crate) rot_found_at: Option<Instant>,
    /// Whether the sync of its folder failed. Until its next start, the server does not report such a blob as held.
    pub(crate) is_doubtful: bool,
    /// When the blob was written, by the server's wall clock.
    pub(crate) stored_wall_us: i64,
}

impl Blob {
    /// Whether the blob survives a power loss: its folder was synced, or the kernel has written everything back by
    /// itself.
    pub(crate) fn is_durable(&self, now: Instant) -> bool {
        self.pending.is_none_or(|pending| now - pending.since >= WRITE_BACK)
    }

    /// Whether its content survives a power loss. A power loss may bring back the previous file, which may have the
    /// same content.
    pub(crate) fn content_is_durable(&self, now: Instant) -> bool {
        let before = self.pending.and_then(|pending| pending.before);
        self.is_durable(now) || before.is_some_and(|(file, _, rotten)| file.content == self.file.content && !rotten)
    }
}

/// The state that a power loss may bring back.
#[derive(Debug, Clone, Copy)]
pub(crate) struct Pending {
    pub(crate) since: Instant,
    pub(crate) before: Option<(File, usize, bool)>,
}

/// The visible blobs of a disk and their total size. The total is kept up to date because every upload measures the
/// free space.
#[derive(Debug, Default)]
pub(crate) struct Blobs {
    by_name: BTreeMap<NameId, Blob>,
    bytes: u64,
}

#[derive(Debug, Default)]
pub(crate) struct Disk {
    pub(crate) total_bytes: u64,
    pub(crate) blobs: Blobs,
    /// Temporary files by request. They are all removed when the process starts.
    pub(crate) temporary: BTreeMap<RequestId, File>,
    /// The labels of the blobs, which say which version each blob is.
    pub(crate) labels: BTreeMap<NameId, VersionLabel>,
    /// Whether the server is being drained.
    pub(crate) draining: bool,
    /// The latest commits to each catalog, as far as the server knows them.
    pub(crate) commits: BTreeMap<CatalogId, Vec<BlobId>>,
    /// The saved scrub progress, and when that scrub began or ended, by the server's wall clock.
    pub(crate) scrub: Option<(ScrubRecord, i64)>,
    /// The blobs that the server has saved as damaged.
    pub(crate) saved_damage: BTreeSet<BlobId>,
}

impl Disk {
    pub(crate) fn new(total_bytes: u64) -> Self {
        Self { total_bytes, ..Self::default() }
    }

    /// The total size of the disk and its free space.
    pub(crate) fn space(&self) -> Space {
        let temporary: u64 = self.temporary.values().map(|file| file.size_bytes).sum();
        let used = self.blobs.bytes.saturating_add(temporary);
        Space { free_bytes: self.total_bytes.saturating_sub(used), total_bytes: self.total_bytes }
    }
}

impl Blobs {
    pub(crate) fn insert(&mut self, name: NameId, blob: Blob) -> Option<Blob> {
        self.bytes += blob.file.size_bytes;
        let before = self.by_name.insert(name, blob);
        self.bytes -= before.map_or(0, |before| before.file.size_bytes);
        before
    }

    pub(crate) fn remove(&mut self, name: &NameId) -> Option<Blob> {
        let removed = self.by_name.remove(name);
        self.bytes -= removed.map_or(0, |removed| removed.file.size_bytes);
        removed
    }

    /// Only for changes to the state of a blob. Its file must stay the same, because the total size depends on it.
    pub(crate) fn get_mut(&mut self, name: &NameId) -> Option<&mut Blob> {
        self.by_name.get_mut(name)
    }

    pub(crate) fn into_values(self) -> impl Iterator<Item = Blob> {
        self.by_name.into_values()
    }
}

/// Read access to the blobs.
impl std::ops::Deref for Blobs {
    type Target = BTreeMap<NameId, Blob>;

    fn deref(&self) -> &Self::Target {
        &self.by_name
    }
}
