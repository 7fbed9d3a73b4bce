//! Requests by which API servers divide background tasks among themselves, and their answers.
//!
//! The leases only save work: nothing is lost if two API servers believe that they have the same one.

use alloc::string::String;
use core::time::Duration;

use crate::base::id::Incarnation;
use crate::catalog::upkeep::{LeaseAnswer, MoveProgress, PassResult};

/// In these requests, `by` is the run of the API server that asks. A *run* is one process, from its start until it exits. A
/// *pass* is one execution of a task over many blobs, and is unrelated to the passes of replication.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum TaskRequest {
    /// Takes or renews the lease on a task, unless another run has it. Answered by `Lease`.
    TakeLease {
        task: String,
        by: Incarnation,
        /// With zero, the request only finds out whether another run has a lease of up to a minute.
        lasting: Duration,
        /// A hash of what the run knows about the data servers.
        view: u64,
        /// The result of another run with the same view is good enough if its pass began less than this long ago.
        max_age: Duration,
    },
    /// Gives a lease back, and leaves a result for other runs. Does nothing unless `by` has the lease. Answered by `Done`.
    ReleaseLease { task: String, by: Incarnation, result: Option<PassResult> },
    /// Reads the state of rebalancing. With `progress`, it also takes or renews the lease on rebalancing, unless another run has
    /// that. Without, it gives the lease back. Answered by `Rebalancing`.
    Rebalance { by: Incarnation, lasting: Duration, progress: Option<MoveProgress> },
    /// Pauses rebalancing if the value is true, and resumes it otherwise. Answered by `Done`.
    PauseRebalancing(bool),
}

#[derive(Debug, Clone, PartialEq, Eq)]
pub enum TaskAnswer {
    Lease(LeaseAnswer),
    Rebalancing {
        is_paused: bool,
        /// The run that has the lease, and the progress that it has last reported.
        holder: Option<(Incarnation, MoveProgress)>,
    },
}
