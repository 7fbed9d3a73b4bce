//! The result of a run.

use std::time::Duration;

use super::{History, Violation};
use crate::base::coverage::Coverage;
use crate::base::trace::Trace;

/// The result of a run.
#[derive(Debug, Clone)]
pub struct Run {
    /// The rules that did not hold, in the order in which this was noticed. Empty if all is well.
    pub violations: Vec<Violation>,
    pub trace: Trace,
    /// The requests of clients with their answers, and the true state at that time.
    pub history: History,
    /// The coverage points that were hit.
    pub coverage: Coverage,
    /// Number of calls to state machines.
    pub steps: u64,
    /// Virtual time from the beginning to the end.
    pub lasted: Duration,
    /// Number of messages and exchanges.
    pub traffic: Traffic,
}

/// Number of messages of each kind, and of HTTP exchanges.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub struct Traffic {
    /// Heartbeats of data servers.
    pub heartbeats: Flow,
    /// Hellos, with which an API server asks all data servers for a heartbeat at once.
    pub hellos: Flow,
    /// Queries, with which an API server asks which data servers hold an object.
    pub queries: Flow,
    /// Answers of data servers to queries.
    pub answers: Flow,
    /// HTTP requests of clients and between servers.
    pub http_exchanges: u64,
}

/// Messages of one kind.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub struct Flow {
    /// Number of messages that were published.
    pub published: u64,
    /// Number of messages that were delivered. A published message goes to all listeners.
    pub delivered: u64,
}
