//! The input of a run, written down before the run begins: the cluster, the operations of its clients, and every fault.
//!
//! This floor may use those up to `base`.
//!
//! A plan is data. It is drawn from a seed ([`crate::draw`]) or written by hand ([`crate::scenario`]), and can be saved
//! as JSON and replayed. [`crate::shrink`] removes entries from it. Everything random during the run (the delay of a
//! message, whether a lossy link drops it) comes from streams that are keyed by [`Plan::seed`], by the node that draws,
//! and by the purpose. So removing one entry does not change the random numbers of the others.

mod catalog;
mod catalog_loss;
mod copies;
pub mod kind;
mod outside;
mod redundancy;
mod s3;
mod undo;
mod usual;
pub mod validate;

use lode_core::redundancy::erasure::Redundancy;
use serde::{Deserialize, Serialize};

pub use self::catalog::{CatalogSetup, Condition, UpkeepSetup};
pub(crate) use self::catalog_loss::CatalogLoss;
pub use self::copies::{CopyAction, FarWrite, Quirk, Trouble};
pub use self::outside::{Ability, Demands, FOREVER_US};
pub(crate) use self::redundancy::CODED_FROM_BYTES;
pub use self::redundancy::Scope;
pub(crate) use self::s3::SECOND_BUCKET_FROM;
pub use self::s3::{BucketChange, COPIED_BYTES, LifecycleRule, S3Action, S3Lock, S3Policy, S3Retention, UploadEnd};
pub use self::undo::{Attack, HistoryAction, Outage};
use crate::base::node::Node;

/// One run. Times are in microseconds of virtual time since the run began.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Plan {
    /// The key of all random streams.
    pub seed: u64,
    /// The servers and their settings.
    pub cluster: Cluster,
    /// How long things take when no fault slows them down.
    pub pace: Pace,
    /// The operations of the clients, ordered by time.
    pub operations: Vec<Operation>,
    /// The faults, ordered by time.
    pub faults: Vec<Fault>,
    /// Extra demands on the servers that no permanent fault affects.
    #[serde(default)]
    pub demands: Demands,
    /// When the last fault has ended and the last operation has begun. After this time the run goes on until the
    /// cluster must have recovered.
    pub calm_at_us: u64,
}

/// The servers and their settings. Servers start at the beginning unless a fault says otherwise.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Cluster {
    /// Number of Lode API servers.
    pub apis: u16,
    /// Number of Lode data servers.
    pub datas: u16,
    /// Number of API servers that run the seed, the original Go program.
    pub seed_apis: u16,
    /// Number of data servers that run the seed.
    pub seed_datas: u16,
    /// Interval between the heartbeats of a data server.
    pub heartbeat_period_us: u64,
    /// An API server forgets a data server after this much silence. Must be longer than the heartbeat period.
    pub expiry_us: u64,
    /// Time limit of a locate query.
    pub locate_deadline_us: u64,
    /// If a data server has not answered on the bus after this time, the API server asks it over HTTP. Must be shorter
    /// than the deadline.
    pub ask_directly_after_us: u64,
    /// How long an API server waits for a data server's answer after it sent a buffered body or asked for an object.
    pub short_patience_us: u64,
    /// The same after it sent a body of any length.
    pub long_patience_us: u64,
    /// Bodies up to this length are buffered, so that they can be sent again to another server.
    pub held_body_bytes: u64,
    /// Maximum number of concurrent requests of one server.
    pub max_requests: u32,
    /// Maximum number of data servers that an API server keeps track of.
    pub max_members: u32,
    /// Maximum number of concurrent direct questions while the bus is down.
    pub max_direct_asks: u32,
    /// Maximum number of concurrent direct questions while the bus is up.
    pub max_direct_asks_beside_bus: u32,
    /// Maximum number of data servers to try for one request.
    pub max_attempts: u32,
    /// Maximum number of concurrent lookups of one data server.
    pub max_lookups: u32,
    /// The size of each data server's disk.
    pub disk_bytes: u64,
    /// The part of the disk that the data server keeps free.
    pub reserve_bytes: u64,
    /// The settings of the catalog, if the cluster has one. With a catalog, objects have versions and copies. Without
    /// one, API servers find an object by asking the data servers.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub catalog: Option<CatalogSetup>,
}

/// How long things take when no fault slows them down. Each duration is drawn uniformly between the two bounds.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Pace {
    /// One way over a network link.
    pub link_us: (u64, u64),
    /// From a publisher through the broker to one queue.
    pub bus_us: (u64, u64),
    /// One step of a disk (a lookup, an open, a sync), or one transaction of the catalog.
    pub disk_us: (u64, u64),
    /// From the loss of a bus connection, or the start of a process, to the next attempt to connect.
    pub reconnect_us: (u64, u64),
    /// Transfer rate of bodies, in bytes per millisecond.
    pub bytes_per_ms: u64,
}

/// One operation of a client.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Operation {
    pub at_us: u64,
    /// The client: a [`Node::Client`].
    pub client: Node,
    /// The server that gets the request: [`Node::Api`], [`Node::SeedApi`], or a data server directly.
    pub server: Node,
    /// The number of the object's name.
    pub name: u16,
    pub action: Action,
    /// Precondition on the object. Only for PUT and DELETE in a cluster with a catalog.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub only_if: Option<Condition>,
    /// The version that the operation is about; the current one if absent. Only for GET, HEAD and DELETE in a cluster
    /// with a catalog.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub version: Option<u64>,
}

/// What a client does with an object.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Action {
    /// PUT. Every PUT of a plan has its own unique content.
    Put {
        /// The length of the body.
        size_bytes: u64,
        /// Whether the client declares the length up front.
        declared: bool,
        /// What is wrong with the body.
        flaw: BodyFlaw,
    },
    /// GET of the whole object, or of a byte range.
    Get {
        /// First and last position of the range; `None` for the whole object.
        range: Option<(u64, u64)>,
        /// Whether the client disconnects while the answer is on its way.
        hangs_up: bool,
    },
    Head,
    Delete,
    /// `GET /locate/<name>`.
    Locate {
        /// With `?all=1`.
        all: bool,
    },
    /// `GET /versions/<name>`. Needs a catalog.
    Versions,
    /// `GET /objects/?limit=…&after=…`: one page of a listing. Needs a catalog. The page begins after the name of the
    /// operation. If the plan has no such name, it begins at the first object.
    List {
        /// Maximum number of objects on the page.
        limit: u16,
        /// Whether the page begins after the name of the operation instead of at the beginning.
        after: bool,
    },
    /// An operator starts draining a data server. Needs a catalog with upkeep. This action and the next two ignore the
    /// object name of the operation.
    Drain,
    /// An operator cancels the draining.
    CancelDrain,
    /// An operator makes a data server start a scrub, which reads everything that it holds.
    Scrub,
    /// Something through S3. Needs a catalog.
    S3(S3Action),
    /// An operator changes the size of a data server's disk. Needs a catalog with upkeep, as do the next two.
    ResizeDisk {
        total_bytes: u64,
    },
    /// An operator pauses rebalancing in the whole cluster. The operation may name any data server.
    PauseRebalancing,
    /// An operator ends that pause.
    ResumeRebalancing,
    /// An operator sets copies or a code through an API server, or removes the setting. Needs a catalog with upkeep.
    SetRedundancy {
        of: Scope,
        #[serde(with = "redundancy")]
        to: Option<Redundancy>,
    },
}

impl Action {
    /// The length of the body that this action sends, in bytes.
    #[must_use]
    pub const fn body_bytes(&self) -> u64 {
        match self {
            Self::Put { size_bytes, .. } => *size_bytes,
            Self::S3(action) => action.body_bytes(),
            Self::Get { .. }
            | Self::Head
            | Self::Delete
            | Self::Locate { .. }
            | Self::Versions
            | Self::List { .. }
            | Self::Drain
            | Self::CancelDrain
            | Self::Scrub
            | Self::ResizeDisk { .. }
            | Self::PauseRebalancing
            | Self::ResumeRebalancing
            | Self::SetRedundancy { .. } => 0,
        }
    }

    /// Whether the action is about a data server or a setting instead of an object.
    #[must_use]
    pub const fn is_of_an_operator(&self) -> bool {
        match self {
            Self::Drain
            | Self::CancelDrain
            | Self::Scrub
            | Self::ResizeDisk { .. }
            | Self::PauseRebalancing
            | Self::ResumeRebalancing
            | Self::SetRedundancy { .. } => true,
            Self::Put { .. }
            | Self::Get { .. }
            | Self::Head
            | Self::Delete
            | Self::Locate { .. }
            | Self::Versions
            | Self::List { .. }
            | Self::S3(_) => false,
        }
    }

    /// About how many blobs this action stores.
    #[must_use]
    pub(crate) const fn blobs(&self) -> u64 {
        if let Self::S3(action) = self { action.blobs() } else { 1 }
    }
}

/// What is wrong with the body of a PUT.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum BodyFlaw {
    /// Nothing.
    None,
    /// The client disconnects halfway.
    Cut,
    /// The body pauses halfway for this long.
    Stalls { for_us: u64 },
    /// The body does not match the digest that the client gave.
    WrongDigest,
}

/// One fault, temporary or permanent. For a kind that strikes at a single instant, `until_us` is the time of the
/// repair: a killed process starts again then.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Fault {
    pub from_us: u64,
    /// When the fault ends; [`FOREVER_US`] if it never does.
    pub until_us: u64,
    pub kind: FaultKind,
}

/// The kinds of faults. Probabilities are in thousandths.
///
/// [`BlankDisk`](Self::BlankDisk), [`PowerLoss`](Self::PowerLoss) and [`BitRot`](Self::BitRot) can also strike
/// [`Node::Catalog`]. It then loses everything, the commits during the fault, or one entry. An operator recovers it when the
/// fault ends.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum FaultKind {
    /// Messages between the node and the broker are lost.
    BusLoss { node: Node, permille: u16 },
    /// Messages between the node and the broker are delayed, each by a different time, so they can overtake each other.
    BusDelay {
        node: Node,
        /// The longest delay.
        up_to_us: u64,
    },
    /// Messages between the node and the broker arrive twice.
    BusDuplicates { node: Node, permille: u16 },
    /// Messages to the node arrive corrupted.
    BusMalformed { node: Node, permille: u16 },
    /// The node's connection to the broker is reported as up, but its queue is bound only when this fault ends.
    LateBinding { node: Node },
    /// The broker has lost the node's queue. The node notices when this fault ends, and reconnects.
    QueueLost { node: Node },
    /// The broker is down, and every connection to it is cut.
    BrokerDown,
    /// The broker hangs: connections stay open, but no messages move. Nodes that notice cannot reconnect until this
    /// fault ends.
    BrokerHangs,
    /// The node's connection to the broker is cut and cannot be opened again until this fault ends.
    BusCut { node: Node },
    /// No messages pass between the two nodes.
    Partition { a: Node, b: Node },
    /// No messages pass from one node to the other; the opposite direction works.
    OneWay { from: Node, to: Node },
    /// No messages pass between the node and any other node, including the broker.
    Isolated { node: Node },
    /// Connections to the node are refused although its process runs.
    Refused { node: Node },
    /// HTTP exchanges with the node are reset in the middle of a body or before the answer.
    Reset { node: Node, permille: u16 },
    /// HTTP exchanges with the node stall in the middle.
    Stall { node: Node, permille: u16 },
    /// The node accepts requests and answers them, but bodies stall in both directions.
    NoBodies { node: Node },
    /// Bodies that the node sends end early.
    Truncated { node: Node, permille: u16 },
    /// The node does what it was asked to do, but the answer is lost.
    AnswerLost { node: Node, permille: u16 },
    /// All network traffic to and from the node is slower: usually a little, sometimes by as much as this time.
    SlowLink { node: Node, up_to_us: u64 },
    /// Writes and syncs fail (EIO).
    DiskWriteError { node: Node },
    /// Reads fail (EIO).
    DiskReadError { node: Node },
    /// The disk is full (ENOSPC).
    DiskFull { node: Node },
    /// Writes are short: a part of the body is written, then the disk is full.
    ShortWrite { node: Node },
    /// The disk hangs: no disk operation finishes until this fault ends. The process keeps running and sends
    /// heartbeats.
    DiskHangs { node: Node },
    /// Each disk operation takes longer: usually a little, sometimes by as much as this time.
    SlowDisk { node: Node, up_to_us: u64 },
    /// A bit of a stored blob flips.
    BitRot { node: Node },
    /// The process is killed and starts again when this fault ends.
    Kill { node: Node },
    /// The process is killed between two effects of one step, after `after_effects` more effects.
    KillBetweenEffects {
        node: Node,
        /// How many effects the process still carries out.
        after_effects: u32,
    },
    /// The machine loses power. Like [`FaultKind::Kill`], but data that was not synced may be lost.
    PowerLoss { node: Node },
    /// The process restarts with an empty disk.
    BlankDisk { node: Node },
    /// The process is suspended.
    Pause { node: Node },
    /// The node starts only when this fault ends. The fault must begin at time 0.
    StartsLate { node: Node },
    /// A second process, with its own disk, takes the address of this data server and gets some of its connections.
    SharedAddress { node: Node },
    /// The node's clock runs too fast or too slow, by millionths.
    ClockDrift {
        node: Node,
        /// The error of the speed; negative if the clock is slow.
        ppm: i32,
    },
    /// The node's clock stops, although its process runs.
    ClockPause { node: Node },
    /// The node's wall clock is set to a different time.
    WallClockStep { node: Node, by_us: i64 },
    /// The catalog refuses every request and changes nothing.
    CatalogDown { node: Node },
    /// Connections to the catalog break before the answer. The request may have been carried out already, may be
    /// carried out later, or may never be.
    CatalogBreaksOff { node: Node, permille: u16 },
    /// The catalog fails over to another machine. All requests in progress break off, and the catalog refuses new ones
    /// until this fault ends. The effects of all requests that it has answered are kept.
    CatalogFailover { node: Node },
    /// A backup of the catalog is made when this fault begins, and restored when it ends. Data servers keep what was
    /// stored in between.
    CatalogSetBack { node: Node },
    /// Each transaction of the catalog takes longer.
    SlowCatalog { node: Node, up_to_us: u64 },
}
