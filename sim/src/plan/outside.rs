//! The healthy core of a cluster, and the demands on it.
//!
//! A fault that ends at [`FOREVER_US`] is permanent. The server that it affects is *outside*; all other servers are the
//! core. A server outside the core may be dead, slow, stuck or cut off for good, and the core has to work without it.

use std::collections::BTreeSet;

use serde::{Deserialize, Serialize};

use super::kind::{Kind, Subject, is_api, is_data};
use super::{Fault, Plan};
use crate::base::node::Node;

/// The end of a permanent fault: one year, while no run lasts longer than a day.
pub const FOREVER_US: u64 = 365 * 24 * 60 * 60 * 1_000_000;

/// Extra demands on the core, on top of the rules for every run. Each demand can be switched on separately, because
/// servers of older releases do not meet all of them.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct Demands {
    /// No request waits longer than [`PROMPT_US`](Self::PROMPT_US) for a server that does not do its part.
    pub prompt: bool,
    /// If a server sends heartbeats but does nothing else, its blobs are copied again, as if the server were gone.
    pub stuck_is_gone: bool,
    /// Copies are complete within `repair_after_us`, plus the time that copying takes, plus
    /// [`REPAIR_SLACK_US`](Self::REPAIR_SLACK_US).
    pub prompt_repair: bool,
}

impl Demands {
    /// The demands that the servers of this release meet.
    pub const MET: Self = Self::ALL;

    pub const ALL: Self = Self { prompt: true, stuck_is_gone: true, prompt_repair: true };

    /// How much longer than usual a request may take when servers outside the core are in its way.
    pub const PROMPT_US: u64 = 2_000_000;

    /// Time allowed to notice missing copies, to wait until the claims of other servers expire, and to give up one copy
    /// that does not progress, because the server that should receive it is stuck.
    pub const REPAIR_SLACK_US: u64 = 60_000_000;
}

impl Default for Demands {
    fn default() -> Self {
        Self::MET
    }
}

/// What a server outside the core can still do.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum Ability {
    /// It works, but slowly, only partly, or only for some nodes. Its copies may count.
    Poor,
    /// It sends heartbeats but does nothing that it is asked to do.
    Stuck,
    /// It sends nothing at all.
    Silent,
}

impl Fault {
    /// Whether the fault is permanent.
    #[must_use]
    pub const fn is_lasting(&self) -> bool {
        self.until_us >= FOREVER_US
    }

    /// The server that the fault affects. For a link this is the data server if there is one, otherwise the API server.
    /// `None` if the fault affects something that all servers share.
    #[must_use]
    pub fn server(&self) -> Option<Node> {
        let (a, b) = self.kind.subject().ends();
        let ends = || [a, b].into_iter();
        ends().find(|node| is_data(*node)).or_else(|| ends().find(|node| is_api(*node)))
    }

    /// What the affected server can still do while the fault lasts.
    #[must_use]
    pub fn leaves(&self) -> Ability {
        let strikes_always = self.kind.strength() >= super::kind::ALWAYS;
        match self.kind.kind() {
            Kind::Kill
            | Kind::KillBetweenEffects
            | Kind::PowerLoss
            | Kind::BlankDisk
            | Kind::StartsLate
            | Kind::Pause
            | Kind::Isolated
            | Kind::BusCut => Ability::Silent,
            Kind::DiskHangs | Kind::Refused => Ability::Stuck,
            Kind::Stall if strikes_always => Ability::Stuck,
            Kind::Partition | Kind::OneWay if matches!(self.kind.subject(), Subject::Link(a, b) if a == Node::Broker || b == Node::Broker) => {
                Ability::Silent
            }
            Kind::Partition
            | Kind::OneWay
            | Kind::Stall
            | Kind::NoBodies
            | Kind::BusLoss
            | Kind::BusDelay
            | Kind::BusDuplicates
            | Kind::BusMalformed
            | Kind::LateBinding
            | Kind::QueueLost
            | Kind::BrokerDown
            | Kind::BrokerHangs
            | Kind::Reset
            | Kind::Truncated
            | Kind::AnswerLost
            | Kind::SlowLink
            | Kind::DiskWriteError
            | Kind::DiskReadError
            | Kind::DiskFull
            | Kind::ShortWrite
            | Kind::SlowDisk
            | Kind::BitRot
            | Kind::SharedAddress
            | Kind::ClockDrift
            | Kind::ClockPause
            | Kind::WallClockStep
            | Kind::CatalogDown
            | Kind::CatalogBreaksOff
            | Kind::CatalogFailover
            | Kind::CatalogSetBack
            | Kind::SlowCatalog => Ability::Poor,
        }
    }
}

impl Plan {
    /// The servers outside the core.
    #[must_use]
    pub fn outside(&self) -> BTreeSet<Node> {
        self.faults.iter().filter(|fault| fault.is_lasting()).filter_map(Fault::server).collect()
    }

    /// What a server outside the core can still do in the end: the worst that its permanent faults leave. `None` if the
    /// server is in the core.
    #[must_use]
    pub fn ability(&self, server: Node) -> Option<Ability> {
        let lasting = self.faults.iter().filter(|fault| fault.is_lasting() && fault.server() == Some(server));
        lasting.map(Fault::leaves).max()
    }
}
