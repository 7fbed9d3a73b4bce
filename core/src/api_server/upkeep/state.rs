//! What the background tasks share.

use alloc::collections::{BTreeMap, BTreeSet};
use alloc::string::String;
use alloc::vec::Vec;

use super::absence::Absences;
use super::agreement::Agreement;
use super::backoff::Backoff;
use super::job::{Ended, Outbox};
use super::labelling::Labelling;
use super::last_commits::LastCommits;
use super::leases::{Duty, Leases, Turn};
use super::ownership::Ownership;
use super::pace::Pace;
use super::queue::RepairQueue;
use super::report::UpkeepCounters;
use super::sickness::SickServers;
use super::throttle::Throttle;
use crate::api_server::known_settings::KnownSettings;
use crate::api_server::pending::TaskId;
use crate::base::address::ServerAddress;
use crate::base::id::{Incarnation, OperationId};
use crate::base::time::Instant;
use crate::catalog::HeldBlob;
use crate::catalog::runs::Lease;
use crate::catalog::stale::CatalogId;
use crate::cluster::config::{ApiConfig, UpkeepConfig};
use crate::object::{BlobId, ObjectPath};

/// The state that the upkeep tasks share.
#[derive(Debug, Clone)]
pub(in crate::api_server) struct UpkeepState {
    pub(super) log_backlog: Option<LogBacklog>,
    pub(super) config: UpkeepConfig,
    pub(in crate::api_server) absences: Absences,
    pub(in crate::api_server) sick: SickServers,
    /// Whether this server is registered in the catalog, so that the catalog recognizes its uploads as its own.
    pub(super) is_registered: bool,
    /// How the catalog with this id has contradicted itself.
    pub(super) damage: Option<(CatalogId, String)>,
    pub(super) agreement: Agreement,
    pub(super) last_commits: LastCommits,
    /// Whether the catalog passes its check without a comparison with the data servers. Nothing may be written then.
    pub(in crate::api_server) accepts_stale_catalog: bool,
    /// The API servers whose versions a copy check has found in the catalog. In a catalog that was rebuilt from some of the
    /// data servers, they are not registered.
    pub(super) uploaders: BTreeSet<Incarnation>,
    /// The codes of the shards that sweeps have met. A catalog that was set back may know nothing of them.
    pub(super) stored_codes: BTreeSet<crate::redundancy::erasure::Code>,
    /// Servers that are no members and were not forgotten, and on which the catalog lists copies.
    pub(in crate::api_server) absent_holders: BTreeSet<ServerAddress>,
    /// How many versions were written with fewer copies than usual.
    pub(in crate::api_server) short_writes: u64,
    /// When a write was last acknowledged with fewer copies or shards than it had begun.
    pub(in crate::api_server) weak_write: Option<Instant>,
    pub(in crate::api_server) ownership: Ownership,
    pub(in crate::api_server) settings: KnownSettings,
    pub(super) pace: Pace,
    pub(super) throttle: Throttle,
    pub(super) leases: Leases,
    pub(super) outbox: Outbox,
    /// The writes of the copy check that the catalog has yet to answer. The next page waits for them, so that they do not pile up.
    pub(super) check_writes: BTreeSet<OperationId>,
    pub(super) queue: RepairQueue,
    /// It is empty between the calls of two tasks.
    pub(super) news: Vec<News>,
    /// The last error of each task.
    pub(super) errors: BTreeMap<TaskId, (Instant, String)>,
    /// This and the next are brought up to date before each call of a task.
    pub(super) trust: CatalogTrust,
    /// Since when no copies have changed; `None` until they are counted.
    pub(super) calm_since: Option<Instant>,
    /// For each member with damaged blobs: since when it has them, and when to look at them again.
    pub(super) damaged: BTreeMap<ServerAddress, (Instant, Instant)>,
    /// The draining members that were swept since their listed copies have left.
    pub(super) drain_sweeps: BTreeMap<ServerAddress, DrainSweeps>,
    /// The process of each data server when its blobs were last checked.
    pub(super) processes: BTreeMap<ServerAddress, Incarnation>,
    pub(super) backoff: Backoff,
    pub(super) counters: UpkeepCounters,
}

/// When a draining server was first swept, and when it is swept again.
#[derive(Debug, Clone, Copy)]
pub(super) struct DrainSweeps {
    pub(super) first_at: Instant,
    pub(super) next_at: Instant,
}

/// How far the catalog can be relied on.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum CatalogTrust {
    None,
    /// It has passed its check, and is not known to be stale.
    Checked,
    /// Data may be removed on its word.
    Full,
}

/// What one task tells the others. They hear it as soon as its call has returned.
#[derive(Debug, Clone)]
pub(super) enum News {
    /// Nobody waits for the copies on this server any more.
    GivenUp(ServerAddress),
    /// The catalog may list further copies on this server.
    DrainingServerSwept(ServerAddress),
    SettingsChanged,
    /// Shards of another code were met.
    NewCode,
    /// These keys have tombstones, in a store of this many blobs.
    Tombstones(Vec<ObjectPath>, u64),
    Repaired {
        ended: Vec<Ended>,
        has_changed_copies: bool,
    },
    Turn(Duty, Turn),
    /// This run renews its lease, which must cover the blobs that are in doubt.
    LeaseIsDue,
    RunsEnded(Vec<Lease>),
    /// These versions of an ended run may lack their labels.
    ToLabel(Vec<HeldBlob>),
    /// This blob is a version, and its holders are in doubt.
    Kept(BlobId),
    /// A task waits for a label under this ticket.
    AwaitsLabel(OperationId, Labelling),
    LabelsAnswered,
    /// The writes that have replaced a version before this time have their labels.
    LabelledUntil(Instant),
}

/// The oldest change that was not logged when the garbage collection last looked, and since when it has been that one.
#[derive(Debug, Clone, Copy)]
pub(super) struct LogBacklog {
    pub(super) oldest_revision: Option<u64>,
    pub(super) since: Instant,
}

impl UpkeepState {
    pub(super) fn new(first_at: Instant, config: &ApiConfig, upkeep: &UpkeepConfig) -> Self {
        Self {
            absences: Absences::new(upkeep.repair_after, config.max_members),
            sick: SickServers::default(),
            is_registered: false,
            damage: None,
            log_backlog: None,
            agreement: Agreement::new(first_at, upkeep.repair_after),
            last_commits: LastCommits::default(),
            accepts_stale_catalog: false,
            uploaders: BTreeSet::new(),
            stored_codes: BTreeSet::new(),
            absent_holders: BTreeSet::new(),
            short_writes: 0,
            weak_write: None,
            ownership: Ownership::default(),
            settings: KnownSettings::new(first_at),
            pace: Pace::new(upkeep.paced_bytes_per_second()),
            throttle: Throttle::default(),
            leases: Leases::default(),
            outbox: Outbox::default(),
            queue: RepairQueue::default(),
            news: Vec::new(),
            errors: BTreeMap::new(),
            trust: CatalogTrust::None,
            calm_since: None,
            damaged: BTreeMap::new(),
            drain_sweeps: BTreeMap::new(),
            processes: BTreeMap::new(),
            check_writes: BTreeSet::new(),
            backoff: Backoff::default(),
            counters: UpkeepCounters::default(),
            config: upkeep.clone(),
        }
    }

    /// Whether the last recovery has read this server, or there was none.
    pub(in crate::api_server) fn was_read(&self, server: &ServerAddress) -> bool {
        self.last_commits.was_read(server)
    }

    /// How the present catalog has contradicted itself, if it has.
    pub(in crate::api_server) fn damage(&self) -> Option<&str> {
        self.damage.as_ref().filter(|(id, _)| Some(*id) == self.last_commits.catalog()).map(|(_, how)| how.as_str())
    }
}
