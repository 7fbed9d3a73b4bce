//! Divides long passes among the API servers.
//!
//! Each server keeps its own schedule. When a pass goes beyond its first page, the server asks the catalog for the lease on it.
//! If another one has that, it waits and does something else. It then takes over the findings of the other, so each server knows
//! the state of the whole cluster. If the other dies or leaves no findings, it goes on itself.
//!
//! | the pass is | a full page | `Proceed`, or the catalog fails | `Wait`    | `Done`  | it ends, or stands still |
//! |-------------|-------------|---------------------------------|-----------|---------|--------------------------|
//! | short       | → running   | -                               | -         | -       | → over                   |
//! | running     | stays       | stays                           | → waiting | → over  | → over; lease released   |
//! | waiting     | stays       | → running                       | stays     | → over  | → over, if it ends       |
//!
//! Servers rely on each other only while they have the same *view* of the data servers and of the settings of redundancy. So
//! one with a bad link, or one that has missed an event, keeps nobody from working.

use alloc::collections::BTreeMap;
use alloc::format;
use alloc::string::String;
use core::time::Duration;

use serde_json::Value;

use crate::base::address::ServerAddress;
use crate::base::id::OperationId;
use crate::base::time::Instant;

/// A pass that one API server can do for all.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Duty {
    /// The copy check of the blobs on one server, or of all.
    CopyCheck(Option<ServerAddress>),
    Sweep(ServerAddress),
    Collection,
}

/// What a task is to do about its pass.
#[derive(Debug, Clone)]
pub(super) enum Turn {
    Wait,
    Resume,
    /// Another server has done it.
    Adopt {
        findings: Value,
        at: Instant,
        took: Duration,
    },
}

/// The passes that this server shares with others.
#[derive(Debug, Clone, Default)]
pub(super) struct Leases {
    pub(super) passes: BTreeMap<Duty, Pass>,
    /// When to ask the catalog about the long ones.
    pub(super) next_at: Option<Instant>,
}

#[derive(Debug, Clone)]
pub(super) struct Pass {
    pub(super) began: Instant,
    /// A pass of another server will do if it began after this.
    pub(super) needed_since: Instant,
    pub(super) advanced_at: Instant,
    /// The view after the first page. `None` while the pass is short.
    pub(super) view: Option<u64>,
    pub(super) is_waiting: bool,
    pub(super) ask: Option<OperationId>,
}

impl Duty {
    pub(super) fn name(&self) -> String {
        match self {
            Self::CopyCheck(None) => "audit".into(),
            Self::CopyCheck(Some(server)) => format!("audit {server}"),
            Self::Sweep(server) => format!("sweep {server}"),
            Self::Collection => "collection".into(),
        }
    }
}
