//! The inputs and effects of an API server.

mod bodies;
pub mod upkeep;
pub mod versions;

use alloc::boxed::Box;
use alloc::sync::Arc;
use alloc::vec::Vec;
use core::time::Duration;

pub use self::bodies::{RelayBody, RelayFailure, UploadTerms};
use self::upkeep::{UpkeepEffect, UpkeepInput};
use self::versions::{VersionEffect, VersionInput, VersionOperation, VersionResponse};
use crate::base::address::{DiskId, ServerAddress};
use crate::base::checksum::Checksum;
use crate::base::id::{OperationId, RequestId};
use crate::base::name::ObjectName;
use crate::cluster::bus::{BusCommand, BusEvent, BusMessage};
use crate::cluster::locate::{Collect, Holder, Probe};
use crate::http::refusal::Refusal;
use crate::http::select::{ObjectHead, Selection};
use crate::http::transfer::{DirectAnswer, FetchOutcome, RemoveOutcome, TransferFailure, UploadOutcome};

/// An event that the driver passes to an API server.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum ApiInput {
    /// The time returned by [`next_deadline`](crate::base::machine::Machine::next_deadline) has come.
    DeadlineReached,
    /// An event from the message bus.
    Bus(BusEvent),
    /// A client sends a request.
    Request {
        /// A new number, not used by an earlier request.
        request: RequestId,
        /// What the client wants. Boxed because it is large, and inputs are moved several times per step.
        operation: Box<ApiOperation>,
    },
    /// The client is gone, and the driver has dropped all work for the request. No more completions follow for it.
    RequestGone {
        /// As numbered by the driver in [`ApiInput::Request`].
        request: RequestId,
    },
    /// This data server no longer belongs to the cluster: its drain has finished, or an operator has declared it lost.
    /// It is not missed any more, and its copies are replaced at once. This is ignored for a member that is not being
    /// drained.
    Forget { server: ServerAddress },
    /// The driver has noted a pause of rebalancing in the catalog, or its end. Without this input, the server learns of it
    /// within seconds.
    RebalancingPaused { is_paused: bool },
    /// Completes [`ApiEffect::AskDirectly`].
    AnsweredDirectly {
        /// Links the effect to its completion.
        ask: OperationId,
        answer: DirectAnswer,
    },
    /// The driver holds the whole body of this request in memory, and is sending it to all data servers named so far.
    /// From now on only the data servers decide how long that takes. A driver may omit this input. Stalled copies are
    /// then only noticed when their timeout expires.
    BodyHeld {
        /// As numbered by the driver in [`ApiInput::Request`].
        request: RequestId,
    },
    /// Completes [`ApiEffect::Upload`].
    Uploaded {
        /// Links the effect to its completion.
        upload: OperationId,
        outcome: UploadOutcome,
    },
    /// Completes [`ApiEffect::Fetch`]. If a body follows, the driver keeps it open for [`ApiEffect::Relay`].
    Fetched {
        /// Links the effect to its completion.
        fetch: OperationId,
        outcome: FetchOutcome,
    },
    /// Completes [`ApiEffect::Relay`].
    Relayed {
        relay: OperationId,
        /// After a failure the driver closes the connection to the client, so that a truncated body does not look
        /// complete.
        outcome: Result<(), RelayFailure>,
    },
    /// Completes [`ApiEffect::Remove`].
    Removed {
        /// Links the effect to its completion.
        removal: OperationId,
        outcome: RemoveOutcome,
    },
    /// See [`versions`].
    Version(Box<VersionInput>),
    /// See [`upkeep`].
    Upkeep(UpkeepInput),
    /// The process is about to stop. All requests are answered, and delayed work now starts at once. Keep the server
    /// running until it has no [`loose_ends`](crate::api_server::ApiServer::loose_ends).
    Ending,
    /// Completes [`ApiEffect::Challenge`] or [`ApiEffect::ChallengeDisk`].
    Challenged {
        /// Links the effect to its completion.
        challenge: OperationId,
        /// The heartbeat that the data server has returned.
        outcome: Result<Arc<BusMessage>, TransferFailure>,
    },
}

/// Inputs are moved several times per step, so large and rare variants belong in a box.
const _: () = assert!(size_of::<ApiInput>() <= 96);

/// An operation that a client can request.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum ApiOperation {
    /// Store the body that follows. The driver verifies its digests while it streams, and the data server verifies them
    /// again.
    Put {
        name: ObjectName,
        /// The length of the body, if the client declared it.
        declared_bytes: Option<u64>,
    },
    /// Send the object, or only its headers.
    Get {
        name: ObjectName,
        /// The range and conditions of the request.
        selection: Selection,
    },
    /// Remove every copy of the object.
    Delete {
        /// All of its copies are removed.
        name: ObjectName,
    },
    /// Report which data servers hold the object.
    Locate {
        name: ObjectName,
        /// Whether one holder is enough.
        collect: Collect,
    },
    /// An operation on versions. It needs a catalog.
    Version(VersionOperation),
}

/// An action that the driver carries out for an API server.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum ApiEffect {
    /// Send a command to the message bus.
    Bus(BusCommand),
    /// Ask one data server over HTTP whether it holds the object. Completed by [`ApiInput::AnsweredDirectly`].
    AskDirectly {
        ask: OperationId,
        server: ServerAddress,
        name: ObjectName,
        probe: Probe,
        /// The timeout for the answer.
        patience: Duration,
    },
    /// Send the body of the request to this data server. On a retry, send the part that is held in memory. Completed by
    /// [`ApiInput::Uploaded`].
    Upload {
        upload: OperationId,
        request: RequestId,
        server: ServerAddress,
        name: ObjectName,
        /// Timeouts, and how much of the body to hold in memory.
        terms: UploadTerms,
    },
    /// Request the object from this data server, with the client's conditions and range. Completed by
    /// [`ApiInput::Fetched`]. If the answer is not relayed afterwards, the driver drops it.
    Fetch {
        fetch: OperationId,
        request: RequestId,
        server: ServerAddress,
        name: ObjectName,
        /// Whether to use HEAD instead of GET.
        head_only: bool,
        /// The timeout for the response headers.
        patience: Duration,
    },
    /// Send these response headers to the client, followed by the fetched body. Completed by [`ApiInput::Relayed`],
    /// which ends the request.
    Relay {
        /// Links the effect to its completion.
        relay: OperationId,
        request: RequestId,
        head: ObjectHead,
        body: RelayBody,
    },
    /// Remove the copy on this data server. Completed by [`ApiInput::Removed`].
    Remove {
        removal: OperationId,
        server: ServerAddress,
        name: ObjectName,
        /// The timeout for the answer.
        patience: Duration,
    },
    /// See [`versions`].
    Version(VersionEffect),
    /// See [`upkeep`].
    Upkeep(UpkeepEffect),
    /// Send a response to the client. This ends the request.
    Respond {
        /// As numbered by the driver in [`ApiInput::Request`].
        request: RequestId,
        response: ApiResponse,
    },
    /// Request the [heartbeat](crate::cluster::heartbeat::HEARTBEAT_TARGET) of this data server over HTTP, on a connection on which it
    /// has proven that it knows the cluster key. Only a server [with that key](super::ApiServer::guarded) asks for this.
    /// Completed by [`ApiInput::Challenged`].
    Challenge {
        challenge: OperationId,
        server: ServerAddress,
        /// The timeout for the answer.
        patience: Duration,
    },
    /// Like [`ApiEffect::Challenge`], for a disk that is said to be at this endpoint. Nothing else may be sent there for
    /// this disk, and no connection to another endpoint may be used.
    ChallengeDisk {
        challenge: OperationId,
        disk: DiskId,
        endpoint: ServerAddress,
        /// The timeout for the answer.
        patience: Duration,
    },
    /// From now on, send all requests for this disk to this endpoint. That includes those of the next effects.
    RouteDisk {
        disk: DiskId,
        /// A host and a port. `None`: the disk is no longer known.
        endpoint: Option<ServerAddress>,
    },
}

/// A response of an API server that has no object as its body.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum ApiResponse {
    /// The object is durable (200).
    Stored {
        size_bytes: u64,
        /// Missing if the data server did not report it.
        checksum: Option<Checksum>,
    },
    /// All copies are removed (204).
    Removed,
    /// This data server holds the object (200).
    Located(ServerAddress),
    /// These data servers hold the object (200).
    AllLocated {
        /// Never empty. For a shard, the address is an [entry](crate::redundancy::erasure::Holder::from_entry), and size and checksum are
        /// those of the shard.
        holders: Vec<Holder>,
        /// Data servers that are believed to be alive but did not answer.
        unanswered: Vec<ServerAddress>,
    },
    /// A response about a version.
    Version(VersionResponse),
    /// The request is refused.
    Refused(Refusal),
}

impl From<VersionInput> for ApiInput {
    fn from(input: VersionInput) -> Self {
        Self::Version(input.into())
    }
}

impl From<VersionOperation> for ApiOperation {
    fn from(operation: VersionOperation) -> Self {
        Self::Version(operation)
    }
}

impl From<VersionEffect> for ApiEffect {
    fn from(effect: VersionEffect) -> Self {
        Self::Version(effect)
    }
}

impl From<VersionResponse> for ApiResponse {
    fn from(response: VersionResponse) -> Self {
        Self::Version(response)
    }
}

impl From<UpkeepInput> for ApiInput {
    fn from(input: UpkeepInput) -> Self {
        Self::Upkeep(input)
    }
}

impl From<UpkeepEffect> for ApiEffect {
    fn from(effect: UpkeepEffect) -> Self {
        Self::Upkeep(effect)
    }
}
