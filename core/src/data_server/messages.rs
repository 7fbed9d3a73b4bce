//! The inputs and effects of a data server, and the requests and responses that they carry.

mod upkeep;

use alloc::boxed::Box;
use alloc::string::String;
use alloc::vec::Vec;

pub use self::upkeep::{
    Checked, Counts, DescribedPage, DrainCommand, DrainReport, SCRUB_FOLDERS, ScrubCommand, ScrubPart, ScrubPlace,
    ScrubRecord, ScrubReport,
};
use crate::base::checksum::Checksum;
use crate::base::id::{OperationId, RequestId};
use crate::base::name::ObjectName;
use crate::base::time::Instant;
use crate::cluster::bus::{BusCommand, BusEvent};
use crate::cluster::inventory::{CommittedBlob, FullPage, InventoryPage, InventoryQuery};
use crate::http::digest::{ComputedDigests, RequestedDigests};
use crate::http::refusal::Refusal;
use crate::http::select::{ObjectHead, Selection};
use crate::http::transfer::BodyFault;
use crate::object::{BlobId, Description, VersionLabel};
use crate::redundancy::space::Space;

/// An input to a data server.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum DataInput {
    /// The time of [`next_deadline`](crate::base::machine::Machine::next_deadline) has come.
    DeadlineReached,
    /// An event from the bus.
    Bus(BusEvent),
    /// An HTTP request has arrived. Its number has not been used before.
    Request {
        request: RequestId,
        /// Boxed because it is large: inputs are moved at every step.
        operation: Box<DataOperation>,
    },
    /// The client is gone, and the work for its request was stopped. No completions for the request follow.
    RequestGone {
        /// The request whose client is gone.
        request: RequestId,
    },
    /// Completes [`DataEffect::LookUp`].
    LookedUp {
        lookup: OperationId,
        /// The blob on the disk; `None` if there is none.
        outcome: Result<Option<BlobInfo>, DiskFailure>,
    },
    /// Completes [`DataEffect::Receive`].
    Received {
        receive: OperationId,
        /// The received body. After a failure, nothing of it is left on the disk.
        outcome: Result<ReceivedBody, ReceiveFailure>,
    },
    /// Completes [`DataEffect::Commit`].
    Committed {
        commit: OperationId,
        /// `Ok` if the blob is durable and visible. After a failure it is not durable, but it may still be visible.
        outcome: Result<(), DiskFailure>,
    },
    /// Completes [`DataEffect::Open`].
    Opened {
        open: OperationId,
        /// The blob on the disk; `None` if there is none. It stays open for the request.
        outcome: Result<Option<BlobInfo>, DiskFailure>,
    },
    /// Completes [`DataEffect::Send`].
    Sent {
        send: OperationId,
        /// After a failure the connection is closed early, so that the client does not take a truncated body for a
        /// complete one.
        outcome: Result<(), SendFailure>,
    },
    /// Completes [`DataEffect::Remove`].
    Removed {
        removal: OperationId,
        /// Whether there was anything to remove. If so, the removal is durable.
        outcome: Result<bool, DiskFailure>,
    },
    /// Completes [`DataEffect::Check`].
    Checked {
        check: OperationId,
        /// Which of the blobs are on the disk, and which are damaged.
        outcome: Result<Checked, DiskFailure>,
    },
    /// Deleted blobs still take so much of the [segments](crate::data_server::segments). The next heartbeats tell it.
    DeadBytesCounted { bytes: u64 },
    /// The labels of these blobs could not be stored, in [`DataEffect::Check`] or [`DataEffect::Label`]. The server
    /// tries again later.
    LabelsFailed {
        /// At most [`MAX_BLOBS_AT_A_TIME`](crate::cluster::inventory::MAX_BLOBS_AT_A_TIME).
        blobs: Vec<CommittedBlob>,
    },
    /// Completes [`DataEffect::List`].
    Listed {
        list: OperationId,
        /// A page of the blobs on the disk.
        outcome: Result<InventoryPage, DiskFailure>,
    },
    /// Completes [`DataEffect::Describe`].
    Described {
        describe: OperationId,
        /// A page of the blobs on the disk, with everything known about them.
        outcome: Result<DescribedPage, DiskFailure>,
    },
    /// Completes [`DataEffect::KeepDraining`].
    DrainingKept {
        keep: OperationId,
        /// `Ok` if the setting survives a restart.
        outcome: Result<(), DiskFailure>,
    },
    /// Completes [`DataEffect::Count`].
    Counted {
        count: OperationId,
        /// How many files are on the disk.
        outcome: Result<Counts, DiskFailure>,
    },
    /// Completes [`DataEffect::FindFiles`].
    FilesFound {
        find: OperationId,
        /// The next files in order, at most [`SCRUB_PAGE`](super::scrub::SCRUB_PAGE). Empty after the last file.
        outcome: Result<Vec<ScrubPlace>, DiskFailure>,
    },
    /// Completes [`DataEffect::ReadPart`].
    PartRead {
        read: OperationId,
        /// The part; `None` if the file no longer exists.
        outcome: Result<Option<ScrubPart>, DiskFailure>,
    },
    /// Completes [`DataEffect::MeasureSpace`].
    SpaceMeasured {
        measurement: OperationId,
        /// Size and free space of the disk.
        outcome: Result<Space, DiskFailure>,
    },
}

/// Inputs and effects are moved at every step, so data that is large and rare must be boxed.
const _: () = assert!(size_of::<DataInput>() <= 128 && size_of::<DataEffect>() <= 144);

/// An HTTP request to a data server.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum DataOperation {
    /// Stores the body that follows.
    Put {
        name: ObjectName,
        /// Length of the body, if the client declared it.
        declared_bytes: Option<u64>,
        /// Digests that the body must have.
        digests: RequestedDigests,
        /// The description of the blob, if the sender knows it. The name is then that of a [`BlobId`].
        description: Option<Description>,
        /// The version that the blob has become, if the sender knows it already.
        label: Option<VersionLabel>,
    },
    /// Sends the object, or only its head.
    Get {
        name: ObjectName,
        /// The range, and the conditions.
        selection: Selection,
    },
    /// Removes the object.
    Delete {
        /// Name of the object or blob.
        name: ObjectName,
    },
    /// Returns which of these blobs are on the disk, and stores with them the versions that the catalog made of them.
    Held {
        /// At most [`MAX_BLOBS_AT_A_TIME`](crate::cluster::inventory::MAX_BLOBS_AT_A_TIME).
        blobs: Vec<CommittedBlob>,
    },
    /// Lists all blobs on the disk, page by page.
    Inventory(InventoryQuery),
    /// Lists all blobs on the disk, page by page, with everything that is known about each.
    FullInventory(InventoryQuery),
    /// Begins or cancels draining, or reports its progress.
    Drain(DrainCommand),
    /// Begins a scrub of the whole disk, or reports its progress.
    Scrub(ScrubCommand),
}

/// An effect that a data server asks its runtime to carry out.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum DataEffect {
    /// Sends a message over the bus.
    Bus(BusCommand),
    /// Looks up whether a blob of this name is on the disk. Completed by [`DataInput::LookedUp`].
    LookUp {
        lookup: OperationId,
        /// Name of the object or blob.
        name: ObjectName,
    },
    /// Writes the body of the request to a temporary file, and computes its checksum and the requested digests.
    /// Completed by [`DataInput::Received`].
    Receive {
        receive: OperationId,
        /// The request whose body is received.
        request: RequestId,
        name: ObjectName,
        /// Length of the body, if the client declared it.
        declared_bytes: Option<u64>,
        /// Digests to compute besides the checksum.
        digests: RequestedDigests,
        /// The description of the blob. A file with a description is stored among the blobs, a file without one among
        /// the objects.
        description: Option<Box<Description>>,
        /// The version that the blob has become, if that is known.
        label: Option<VersionLabel>,
    },
    /// Makes the body that was received for the request durable, then visible. Completed by [`DataInput::Committed`].
    Commit {
        commit: OperationId,
        /// The request whose body was received.
        request: RequestId,
    },
    /// Deletes the body that was received for the request. Cannot fail: a file that remains is removed at the next
    /// start.
    Discard {
        /// The request whose body was received.
        request: RequestId,
    },
    /// Opens the blob of this name for the request. Completed by [`DataInput::Opened`].
    Open {
        open: OperationId,
        /// The request for which the file stays open.
        request: RequestId,
        name: ObjectName,
    },
    /// Sends the head, and the part of the opened blob that the head announces, verified block by block. Completed by
    /// [`DataInput::Sent`], which ends the request.
    Send {
        send: OperationId,
        request: RequestId,
        head: ObjectHead,
        /// Whether to send no body, whatever the head announces (HEAD).
        head_only: bool,
    },
    /// Removes the blob of this name durably. Completed by [`DataInput::Removed`].
    Remove {
        removal: OperationId,
        /// The request that the removal is for.
        request: RequestId,
        name: ObjectName,
    },
    /// Reads the end of the file of each of these blobs, and stores the label of each blob that has none yet. Completed
    /// by [`DataInput::Checked`], with [`DataInput::LabelsFailed`] before it if labels could not be stored.
    Check {
        check: OperationId,
        /// The request that asks for the blobs.
        request: RequestId,
        blobs: Vec<CommittedBlob>,
    },
    /// Stores the label of each of these blobs that exists and has none yet. Only a failure is reported, by
    /// [`DataInput::LabelsFailed`].
    Label { blobs: Vec<CommittedBlob> },
    /// Lists the blobs on the disk without opening their files. Completed by [`DataInput::Listed`].
    List {
        list: OperationId,
        request: RequestId,
        /// Which page to list.
        query: InventoryQuery,
    },
    /// Lists the blobs on the disk, with the data at the end of each file. Completed by [`DataInput::Described`].
    Describe {
        describe: OperationId,
        request: RequestId,
        /// Which page to list.
        query: InventoryQuery,
    },
    /// Stores whether the server is being drained, so that the setting survives a restart. Completed by
    /// [`DataInput::DrainingKept`].
    KeepDraining {
        keep: OperationId,
        request: RequestId,
        /// The new setting.
        draining: bool,
    },
    /// Counts the blobs and objects on the disk. Completed by [`DataInput::Counted`].
    Count {
        count: OperationId,
        /// The request that the counts are for.
        request: RequestId,
    },
    /// Finds the next files to scrub. Completed by [`DataInput::FilesFound`].
    FindFiles {
        find: OperationId,
        /// Only files after this place; from the first one if `None`.
        after: Option<ScrubPlace>,
    },
    /// Reads a part of a file and checks it. The runtime chooses how long the part is. Completed by
    /// [`DataInput::PartRead`].
    ReadPart {
        read: OperationId,
        place: ScrubPlace,
        /// Offset in the body at which the part begins.
        from: u64,
    },
    /// Stores how far a scrub is. Errors are ignored: if the record is lost, files are only scrubbed again.
    KeepScrub {
        /// The record to pass to the next run of the server.
        record: ScrubRecord,
    },
    /// Stores changes of the list of damaged blobs, in the order of these effects. The next run of the server gets the list in
    /// [`remembering_damage`](super::DataServer::remembering_damage). If that fails, a read or a scrub finds the damage again.
    KeepDamage {
        /// The blobs to add.
        found: Vec<BlobId>,
        /// The blobs to remove.
        gone: Vec<BlobId>,
    },
    /// Measures the space on the disk. Completed by [`DataInput::SpaceMeasured`].
    MeasureSpace {
        /// Id of this measurement.
        measurement: OperationId,
    },
    /// Answers the request, which ends it.
    Respond {
        /// The request to answer.
        request: RequestId,
        response: DataResponse,
    },
}

/// A response of a data server, other than sending an object.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum DataResponse {
    /// The object is durable (200).
    Stored {
        /// Length of the received body.
        size_bytes: u64,
        checksum: Checksum,
    },
    /// The object is removed (204).
    Removed,
    /// Those of the given blobs that are on the disk (200).
    Held(Vec<BlobId>),
    /// A page of the blobs on the disk (200).
    Inventory(InventoryPage),
    /// The same, with everything that is known about each blob (200).
    FullInventory(FullPage),
    /// Progress of draining (200).
    Drain(DrainReport),
    /// Progress of a scrub, or its result (200).
    Scrub {
        report: ScrubReport,
        /// The current time, to which the times in the report relate.
        at: Instant,
    },
    /// The request was refused.
    Refused(Refusal),
}

/// Size and checksum of a blob, as stored in its file.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct BlobInfo {
    pub size_bytes: u64,
    pub checksum: Checksum,
}

/// A body that was received into a temporary file.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct ReceivedBody {
    pub size_bytes: u64,
    pub checksum: Checksum,
    /// The requested digests.
    pub digests: ComputedDigests,
}

/// Why a body was not received.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum ReceiveFailure {
    /// The client's fault.
    Body(BodyFault),
    /// The disk's fault.
    Disk(DiskFailure),
}

/// The disk failed to do something.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum DiskFailure {
    /// No room (ENOSPC, EDQUOT).
    #[error("no space left")]
    Full,
    /// The file is damaged.
    #[error("damaged: {reason}")]
    Corrupt {
        /// What is wrong with the file.
        reason: String,
    },
    /// The disk can no longer be written to: an error when writing or syncing, or a read-only file system.
    #[error("writing failed: {reason}")]
    Write {
        /// The error of the disk.
        reason: String,
    },
    /// The file could not be read.
    #[error("reading failed: {reason}")]
    Read {
        /// The error of the disk.
        reason: String,
    },
}

/// Why an object was not sent completely.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum SendFailure {
    /// The client disconnected, or accepted no data for too long.
    Client,
    /// The disk failed, or the blob turned out to be damaged.
    Disk(DiskFailure),
}
