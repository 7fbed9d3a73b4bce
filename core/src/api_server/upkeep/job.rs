//! What a repair is given, what it wants done, and how it ends.

use alloc::collections::BTreeMap;
use alloc::vec::Vec;

use crate::api_server::pending::TaskId;
use crate::base::address::ServerAddress;
use crate::base::checksum::Checksum;
use crate::catalog::upkeep::RepairStep;
use crate::catalog::{HeldBlob, State};
use crate::cluster::inventory::CommittedBlob;
use crate::cluster::inventory::bundle::MAX_BLOB_BYTES;
use crate::object::{BlobId, Described, Description};
use crate::redundancy::erasure::Holder;
use crate::redundancy::placement::balance::Move;

pub(super) const REPAIRS: TaskId = TaskId("repair");

/// A blob that may lack copies.
#[derive(Debug, Clone)]
pub(super) struct RepairJob {
    pub(super) blob: CommittedBlob,
    /// About how many bytes will be written.
    pub(super) size_bytes: u64,
    /// The length of the whole blob.
    pub(super) blob_bytes: u64,
    /// `None` for a tombstone.
    pub(super) checksum: Option<Checksum>,
    /// According to the catalog. It says which setting applies.
    pub(super) description: Description,
    /// How many copies the confirmed fragments are worth.
    pub(super) copies: usize,
    /// Whether the blob has shards, or is to get some.
    pub(super) is_planned: bool,
    is_conversion: bool,
    /// What rebalancing wants, if the blob needs nothing else.
    pub(super) wanted_move: Option<Move>,
}

/// What a batch is for.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Kind {
    Repairs,
    Conversions,
    Moves,
}

/// How urgently a blob needs repair, most urgent first.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Urgency {
    LastCopy,
    /// No copy was found. There may be one elsewhere, but if not, other blobs should not have to wait.
    NoCopy,
    /// The blob has this many copies.
    Copies(usize),
}

impl RepairJob {
    pub(super) fn for_blob(held: &HeldBlob, copies: usize) -> Self {
        let (checksum, what) = match &held.record.state {
            State::Object(stored) => (
                Some(stored.blob_checksum()),
                Described::Object { content_type: stored.content_type.clone(), metadata: stored.metadata.clone() },
            ),
            State::Tombstone => (None, Described::Tombstone),
        };
        let blob_bytes = size_of(held);
        Self {
            blob: held.record.label(),
            size_bytes: blob_bytes,
            blob_bytes,
            checksum,
            description: Description { path: held.path.clone(), what },
            copies,
            is_planned: has_shards(&held.holders),
            is_conversion: false,
            wanted_move: None,
        }
    }

    /// The job follows a plan, which writes about this many bytes.
    pub(super) fn planned(self, size_bytes: u64) -> Self {
        Self { size_bytes, is_planned: true, ..self }
    }

    /// The blob has lost nothing, and only differs from its setting.
    pub(super) fn unhurried(self) -> Self {
        Self { is_conversion: true, ..self }
    }

    pub(super) fn with_move(self, wanted: Move) -> Self {
        Self { wanted_move: Some(wanted), ..self }
    }

    pub(super) const fn is_conversion(&self) -> bool {
        self.is_conversion
    }

    /// Whether it can share a batch. Each recoding needs buffers of its own.
    pub(super) const fn is_small(&self) -> bool {
        !self.is_planned && self.size_bytes <= MAX_BLOB_BYTES
    }

    pub(super) const fn urgency(&self) -> Urgency {
        match self.copies {
            0 => Urgency::NoCopy,
            1 => Urgency::LastCopy,
            copies => Urgency::Copies(copies),
        }
    }
}

/// The size of the blob.
pub(super) fn size_of(held: &HeldBlob) -> u64 {
    match &held.record.state {
        State::Object(stored) => stored.blob_bytes(),
        State::Tombstone => 0,
    }
}

pub(super) fn has_shards<'a>(entries: impl IntoIterator<Item = &'a ServerAddress>) -> bool {
    entries.into_iter().any(|entry| Holder::from_entry(entry).shard.is_some())
}

/// What the repairs of a batch want done. It is empty between two inputs. For data servers, shards have their own ids.
#[derive(Debug, Clone, Default)]
pub(super) struct Outbox {
    /// Whether the bandwidth allows transfers. This is decided once for all repairs.
    pub(super) may_transfer: bool,
    pub(super) asked: Vec<(BlobId, RepairStep)>,
    /// Steps whose answers nobody waits for.
    pub(super) told: Vec<(BlobId, RepairStep)>,
    /// The repairs that wait for the settings of redundancy.
    pub(super) settings_for: Vec<BlobId>,
    pub(super) questions: BTreeMap<ServerAddress, Vec<CommittedBlob>>,
    /// Like `questions`, but a server confirms only copies that have a durable label.
    pub(super) labels: BTreeMap<ServerAddress, Vec<CommittedBlob>>,
    /// By source and target.
    pub(super) copies: BTreeMap<(ServerAddress, ServerAddress), Vec<CommittedBlob>>,
    pub(super) recodes: Vec<Recode>,
    pub(super) verifications: Vec<(ServerAddress, CommittedBlob)>,
    pub(super) removals: BTreeMap<ServerAddress, Vec<BlobId>>,
}

/// Fragments to make from others. The length and the checksum are those of the whole blob.
#[derive(Debug, Clone)]
pub(super) struct Recode {
    pub(super) blob: CommittedBlob,
    pub(super) size_bytes: u64,
    pub(super) checksum: Checksum,
    pub(super) description: Description,
    pub(super) from: Vec<Holder>,
    pub(super) to: Vec<Holder>,
}

/// A repair that has ended.
#[derive(Debug, Clone)]
pub(super) struct Ended {
    pub(super) blob: BlobId,
    pub(super) next: Next,
    /// The length of the copy or shard that was to move, if it has.
    pub(super) moved_bytes: Option<u64>,
}

/// What to do after a repair.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Next {
    Nothing,
    /// Another API server has claimed the blob, or it has become garbage. The other server may fail, so the blob is
    /// checked again when that claim has expired.
    SeeWhetherOthersDid,
    /// The repair failed and may work later.
    TryAgain,
}
