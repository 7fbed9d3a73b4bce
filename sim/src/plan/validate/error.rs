//! Everything that can be wrong with a plan, as messages.

use lode_core::cluster::config::ConfigError;

use crate::base::node::Node;
use crate::plan::kind::{Kind, Lane, Place, Subject};

/// A plan that contradicts itself. Entries are counted from 0, as in its JSON.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum PlanError {
    /// Settings that the state machines reject.
    #[error("cluster: {0}")]
    Settings(#[from] ConfigError),
    /// The disks are too small: no data server could ever store an object.
    #[error(
        "cluster: disks of {disk_bytes} bytes with {reserve_bytes} reserved bytes can never store an object: set \
         reserve_bytes to at most disk_bytes"
    )]
    ReserveAboveDisk {
        /// The space that is kept free.
        reserve_bytes: u64,
        disk_bytes: u64,
    },
    /// The bounds of a duration are in the wrong order.
    #[error("pace: {setting} goes from {least_us} to {most_us}: write the shorter time first")]
    PaceBackwards { setting: &'static str, least_us: u64, most_us: u64 },
    /// A transfer rate of 0.
    #[error("pace: with bytes_per_ms 0 no body ever arrives: set it to at least 1")]
    NoThroughput,
    /// A period that is longer than any run.
    #[error("a {setting} of {period_us} is too long: times are in microseconds, and the limit is {longest_us}")]
    PeriodTooLong { setting: &'static str, period_us: u64, longest_us: u64 },
    /// The cluster has both a catalog and seed servers.
    #[error("nodes of the seed do not support a catalog: remove the nodes or the catalog")]
    CatalogBesideTheSeed,
    /// An impossible number of copies.
    #[error("the number of copies cannot be {copies}: use 1 to {most}")]
    Copies { copies: u16, most: usize },
    /// All servers of a kind have permanent faults.
    #[error("all API servers or all data servers have permanent faults: leave at least one of each without")]
    NoCore,
    /// Something is wrong with an operation.
    #[error("operation {index}: {problem}")]
    Operation { index: usize, problem: OperationError },
    /// Something is wrong with a fault.
    #[error("fault {index} ({kind}): {problem}")]
    Fault { index: usize, kind: Kind, problem: FaultError },
    /// Two faults overlap in the same lane.
    #[error(
        "faults {first} and {second} overlap, but {lane} can have only one fault at a time: start the second one at \
         {until_us} or later, or remove one"
    )]
    Overlap {
        /// The earlier fault.
        first: usize,
        /// The later fault.
        second: usize,
        /// The lane of both faults.
        lane: Lane,
        /// When the earlier fault ends.
        until_us: u64,
    },
}

/// What is wrong with an operation.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum OperationError {
    /// The operations are not sorted by time.
    #[error("at_us is {at_us}, but the operation before it is at {before_us}: sort operations by time")]
    OutOfOrder {
        at_us: u64,
        /// The time of the previous operation.
        before_us: u64,
    },
    /// The operation begins after the last time at which operations may begin.
    #[error(
        "at_us is {at_us}, which is after the end of all faults: use an earlier time, or a calm_at_us above \
         {calm_at_us}"
    )]
    AfterCalm { at_us: u64, calm_at_us: u64 },
    /// The client of the operation is not a client.
    #[error("{node} is not a client: use client-N, with N from 1 on")]
    NotAClient { node: Node },
    /// The server of the operation is not a server.
    #[error("{node} is not a server: use api-N or seed-api-N, or data-N or seed-data-N to ask a data server directly")]
    NotAServer { node: Node },
    /// The cluster has no such server.
    #[error("{node} is not in the cluster: use another node, or add more to the cluster")]
    NoSuchNode { node: Node },
    /// A locate is sent to a data server, which cannot answer it.
    #[error("{node} is a data server, but only API servers answer a locate: use api-N or seed-api-N")]
    LocateAtDataServer { node: Node },
    /// In a cluster with a catalog, data servers store blobs, not objects.
    #[error("{node} cannot be asked for an object, because with a catalog only API servers know objects: use api-N")]
    PastTheCatalog { node: Node },
    /// A locate is not possible for objects with versions.
    #[error("a locate does not support versions: remove it, or the catalog")]
    LocateOfVersions,
    /// Versions, listings and conditions need a catalog.
    #[error("it needs a catalog, but the cluster has none: remove it, or add a catalog to the cluster")]
    NoCatalog,
    /// Draining and scrubbing need a cluster with upkeep.
    #[error("it needs servers that maintain the stored data: remove it, or add a catalog with upkeep to the cluster")]
    NoUpkeep,
    /// Only data servers can be drained and scrubbed.
    #[error("{node} is not a data server of Lode, and only those can be drained and scrubbed: use data-N")]
    NotOfOperators { node: Node },
    /// A condition on an operation that changes nothing or that names a version.
    #[error("only_if can only be used with a PUT, or a DELETE without a version: remove it")]
    StrayCondition,
    /// A version number that is 0, or one on an operation that does not take a version.
    #[error("a version can only be used with GET, HEAD or DELETE, and must be 1 or more: remove or correct it")]
    StrayVersion,
    /// The end of a range is before its start.
    #[error("the range from {first} to {last} ends before it begins: write the first position first")]
    RangeBackwards { first: u64, last: u64 },
    /// The body stalls for longer than any run.
    #[error("a body that stops for {for_us} never arrives: times are in microseconds, and the limit is {longest_us}")]
    StallsTooLong { for_us: u64, longest_us: u64 },
}

/// What is wrong with a fault.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum FaultError {
    /// The faults are not sorted by time.
    #[error("from_us is {from_us}, but the fault before it is from {before_us}: sort faults by from_us")]
    OutOfOrder { from_us: u64, before_us: u64 },
    /// The fault ends before it begins.
    #[error("it is from {from_us} until {until_us}: use an until_us above its from_us")]
    EndsBeforeItBegins { from_us: u64, until_us: u64 },
    /// The fault is still active when the cluster must recover.
    #[error(
        "until_us is {until_us}, which is after the end of all faults: end it earlier, or use a calm_at_us above \
         {calm_at_us}"
    )]
    AfterCalm { until_us: u64, calm_at_us: u64 },
    /// A permanent fault that affects all servers.
    #[error("only a server can have a permanent fault: set an until_us at which it ends")]
    LastingForAll,
    /// `starts-late` must begin at time 0, because later the server has already started.
    #[error("from_us is {from_us}, but servers start at 0 unless they start late: set from_us to 0, or use a kill")]
    NotFromTheBeginning { from_us: u64 },
    /// The cluster has no such node.
    #[error("{node} is not in the cluster: use another node, or add more to the cluster")]
    NoSuchNode { node: Node },
    /// This kind of fault cannot happen there.
    #[error("it cannot happen to {subject}: use {place}")]
    WrongPlace { subject: Subject, place: Place },
    /// A probability above 1.
    #[error("a permille of {permille} is too large: the limit is 1000")]
    Permille { permille: i128 },
    /// The clock error is too large.
    #[error("a clock cannot be off by {ppm} millionths: the limit is {most_ppm}; to stop a clock, use clock-pause")]
    Drift { ppm: i128, most_ppm: u32 },
    /// A delay that is longer than any run.
    #[error(
        "up_to_us is {up_to_us}, which is too slow to ever finish: times are in microseconds, and the limit is \
         {longest_us}"
    )]
    TooSlow { up_to_us: i128, longest_us: u64 },
}
