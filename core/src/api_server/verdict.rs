//! The verdict on the health of a store: what is wrong, the worst first, and what to do about it.
//!
//! `lode status`, the console, the health routes, the log and the metrics all show what [`ApiServer::verdict`] returns. It names
//! causes. What merely follows from one, such as too few disks for a code while one has failed, is left out: its remedy would
//! mislead.

mod access;
mod catalog;
mod disks;
mod history;
mod objects;
mod policies;
mod secrets;
mod servers;
mod targets;

use alloc::format;
use alloc::string::{String, ToString as _};
use alloc::vec::Vec;
use core::cmp::Reverse;
use core::fmt;

use super::shared_settings::Disagreements;
use super::{ApiServer, Unhealthy};
use crate::base::address::ServerAddress;
use crate::base::certificate::ServedCertificate;
use crate::base::time::{Instant, WallTime};
use crate::catalog::history::History;
use crate::catalog::mirror::MirrorStatus;
use crate::catalog::outbox::{ReplicaReport, TargetReport};
use crate::catalog::postgres::standbys::Replication;
use crate::http::refusal::Refusal;
use crate::s3::access::PolicyTypo;
use crate::s3::encryption::KeyCheck;
use crate::s3::health::HealthCheck;

/// How many disks a verdict names for one cause.
const MOST_NAMED: usize = 8;

/// What only the driver can find out.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
#[non_exhaustive]
pub struct Observed {
    /// Why the catalog does not answer, or takes no writes.
    pub catalog_error: Option<String>,
    /// Whether the disk of the catalog has no room for new objects.
    pub is_catalog_full: bool,
    /// Whether the last recovery has left out data servers.
    pub may_lack_objects: bool,
    /// Whether the disks hold access keys, users or settings that the secret of this server does not decrypt.
    pub needs_other_secret: bool,
    /// Why there is no connection to the bus, or what the broker refuses.
    pub bus_error: Option<String>,
    /// Whether this server has the encryption keys that the store needs.
    pub key_check: KeyCheck,
    /// The TLS certificates of this server, which are compared with the `time_of_day`.
    pub certificates: Vec<ServedCertificate>,
    pub time_of_day: Option<WallTime>,
    /// The undo windows, and what they keep.
    #[doc(hidden)]
    pub histories: Vec<History>,
    #[doc(hidden)]
    pub targets: Vec<TargetReport>,
    #[doc(hidden)]
    pub replicas: Vec<ReplicaReport>,
    /// The stored policies that have typos, the worst first.
    pub mistyped_policies: Vec<MistypedPolicy>,
    /// `None` unless the catalog is mirrored.
    #[doc(hidden)]
    pub mirror: Option<MirrorStatus>,
    /// `None` unless the catalog is in PostgreSQL, and has answered.
    #[doc(hidden)]
    pub replication: Option<Replication>,
    /// What the API servers of the store do not have in common.
    #[doc(hidden)]
    pub disagreements: Disagreements,
    /// Whether a later release has migrated the catalog since this server opened it.
    #[doc(hidden)]
    pub is_outdated: bool,
}

/// A stored policy with a typo.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct MistypedPolicy {
    /// The start of a sentence, such as `The policy of the bucket photos`.
    pub policy: String,
    pub typo: PolicyTypo,
}

/// How bad a finding is.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
#[non_exhaustive]
pub enum Severity {
    /// It passes by itself, or the operator has asked for it.
    Notice,
    /// Clients are served, but the operator has to act.
    Warning,
    /// Requests fail.
    Critical,
}

macro_rules! causes {
    ($($cause:ident $name:literal $meaning:literal)*) => {
        /// What is wrong. Of two findings with the same severity, the earlier cause is the worse one.
        #[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
        #[non_exhaustive]
        pub enum Cause {
            $(#[doc = $meaning] $cause,)*
        }

        impl Cause {
            /// Its name in JSON and in metrics.
            #[must_use]
            pub const fn as_str(self) -> &'static str {
                match self {
                    $(Self::$cause => $name,)*
                }
            }
        }
    };
}

causes! {
    CatalogDown "catalog_down" "The catalog does not answer, or takes no writes."
    CatalogDamaged "catalog_damaged" "The catalog contradicts itself."
    CatalogLost "catalog_lost" "The catalog is empty beside disks that are in use."
    CatalogStale "catalog_stale" "The catalog is older than the disks."
    ObjectsUnreadable "objects_unreadable" "The disks that work cannot give back some objects."
    DiskFailed "disk_failed" "A disk reports errors."
    DiskHangs "disk_hangs" "A disk does not respond."
    DiskMissing "disk_missing" "A disk sends no heartbeats."
    DiskUnreachable "disk_unreachable" "A disk is a member, but requests to it fail or get no answer."
    SameAddress "same_address" "Several data servers announce one address."
    OtherStore "other_store" "Disks of another store are on the bus."
    NoClusterKey "no_cluster_key" "A data server lacks the cluster key."
    NoInodes "no_inodes" "A disk has no room for another file."
    DiskFull "disk_full" "A disk takes no new objects for lack of space."
    CatalogFull "catalog_full" "The catalog takes no new objects for lack of space."
    Bus "bus" "A server cannot use the message broker."
    WritesRefused "writes_refused" "A PUT would fail."
    CatalogIncomplete "catalog_incomplete" "The last recovery has left out disks."
    DiskRots "disk_rots" "A disk has returned damaged data, or has lost data."
    TooFewDisks "too_few_disks" "The settings need more disks."
    LittleSpace "little_space" "Less than a tenth of the space is left."
    WeakWrites "weak_writes" "New objects were acknowledged without all their copies or shards."
    ForeignData "foreign_data" "The disks hold data of another catalog."
    TargetDown "target_down" "Events wait for a target that does not take them."
    EventsMissed "events_missed" "A target may have missed events."
    ReplicaFailing "replica_failing" "A replica has stopped, or does not take some or all objects."
    ReplicaHeld "replica_held" "Removals at a replica wait for the operator."
    ReplicaBehind "replica_behind" "A change has waited long for a replica."
    Starting "starting" "The server has yet to hear its disks and check its catalog."
    DiskSlow "disk_slow" "A disk is late with its work or its heartbeat."
    Draining "draining" "A disk is being drained, or has been."
    Repairing "repairing" "Missing copies or shards are being made."
    Converting "converting" "Objects are getting the form that a new setting wants."
    UndoShortening "undo_shortening" "An undo window is going to be shorter, or to end."
    BucketDeleted "bucket_deleted" "A deleted bucket can be brought back."
    OtherRootSecret "other_root_secret" "A recovery would need another root secret than that of this server."
    Unchecked "unchecked" "The copies and shards have not been counted since the server started."
    RedundancyWeakening "redundancy_weakening" "A bucket with an undo window is going to get weaker redundancy."
    CatalogCopies "catalog_copies" "A mirrored catalog has fewer copies than it should."
    Outdated "outdated" "A later release has migrated the catalog."
    NotJoined "not_joined" "A new machine has reached none of the store's disks."
    SettingsDiffer "settings_differ" "The API servers differ in a setting that they must share."
    PolicyTypo "policy_typo" "A stored policy has an unknown action or Version."
    ClockSkew "clock_skew" "The clock of an API server differs from that of the catalog."
    NoSynchronousStandby "no_synchronous_standby" "A failover of PostgreSQL could lose acknowledged writes."
    SecondPrimary "second_primary" "Two servers of PostgreSQL are primaries."
    Open "open" "Clients without an access key, or servers without the cluster key, can use the store."
    EncryptionKeyMissing "encryption_key_missing" "The server lacks an encryption key that the store needs."
    EncryptionKeysUnchecked "encryption_keys_unchecked" "The server is checking that it has all encryption keys."
    CertificateExpires "certificate_expires" "A TLS certificate of this server or of a data server expires soon, or has expired."
}

/// One thing that is wrong. Its texts are whole sentences, with commands in backticks.
#[derive(Debug, Clone, PartialEq, Eq)]
#[non_exhaustive]
pub struct Finding {
    pub cause: Cause,
    pub severity: Severity,
    /// The data server, if it is about one.
    pub server: Option<ServerAddress>,
    pub summary: String,
    pub remedy: String,
}

/// Collects the findings of one verdict.
struct Judge<'a> {
    server: &'a ApiServer,
    now: Instant,
    observed: &'a Observed,
    /// Why a PUT would fail.
    obstacle: Option<Refusal>,
    findings: Vec<Finding>,
}

impl ApiServer {
    /// All that is wrong with the store, the worst first. A healthy store has no findings. The time for this grows with the number
    /// of data servers.
    #[must_use]
    pub fn verdict(&self, now: Instant, observed: &Observed) -> Vec<Finding> {
        let mut judge = Judge { server: self, now, observed, obstacle: self.unready_reason(now), findings: Vec::new() };
        judge.catalog();
        judge.catalog_copies();
        judge.standbys();
        judge.root_secret();
        judge.encryption_keys();
        judge.certificates();
        judge.api_servers();
        judge.disks();
        judge.access();
        judge.bus();
        judge.objects();
        judge.targets();
        judge.replicas();
        judge.policies();
        judge.history();
        judge.findings.sort_by_key(|finding| (Reverse(finding.severity), finding.cause));
        judge.findings
    }

    /// The message for a check that fails. If a disk or the bus is the cause, the worst finding comes before the reason.
    #[must_use]
    pub fn explain(&self, now: Instant, reason: &Unhealthy, observed: &Observed) -> String {
        let is_cause = |worst: &&Finding| (Cause::ObjectsUnreadable..Cause::WritesRefused).contains(&worst.cause);
        self.verdict(now, observed)
            .first()
            .filter(is_cause)
            .map_or_else(|| reason.to_string(), |worst| format!("{worst} This check fails because {reason}"))
    }

    /// Like [`health`](Self::health), with what the driver has observed. Pass only errors of the catalog that concern this check.
    ///
    /// # Errors
    /// Why the check fails.
    pub fn check(&self, now: Instant, check: HealthCheck, observed: &Observed) -> Result<(), Unhealthy> {
        if let Some(reason) = observed.catalog_error.clone() {
            return Err(Unhealthy::CatalogDown(reason));
        }
        if observed.is_outdated && matches!(check, HealthCheck::Ready | HealthCheck::Writes { .. }) {
            return Err(Unhealthy::Outdated);
        }
        self.health(now, check)?;
        match check {
            HealthCheck::Writes { .. } if self.is_catalog_full(now, observed) => Err(Unhealthy::CatalogFull),
            HealthCheck::Writes { .. } if self.hung_catalog_disk().is_some() => {
                Err(Unhealthy::CatalogDown("its disk does not respond".into()))
            }
            HealthCheck::Writes { .. } | HealthCheck::Live | HealthCheck::Ready | HealthCheck::Reads { .. } => Ok(()),
        }
    }
}

impl Judge<'_> {
    fn find(&mut self, cause: Cause, severity: Severity, summary: &str, remedy: &str) {
        self.find_on(None, cause, severity, summary, remedy);
    }

    fn find_on(
        &mut self,
        server: Option<&ServerAddress>,
        cause: Cause,
        severity: Severity,
        summary: &str,
        remedy: &str,
    ) {
        if self.findings.iter().filter(|finding| finding.cause == cause).count() < MOST_NAMED {
            self.findings.push(Finding {
                cause,
                severity,
                server: server.cloned(),
                summary: summary.into(),
                remedy: remedy.into(),
            });
        }
    }

    fn has(&self, causes: &[Cause]) -> bool {
        self.findings.iter().any(|finding| causes.contains(&finding.cause))
    }

    /// Whether writes are refused only because the disks have not had time to announce themselves.
    fn is_starting(&self) -> bool {
        self.now < Instant::START + self.server.config.timing.introduction()
            && self.server.unready_at_start(self.now).is_some()
    }

    /// The severity of something that takes a disk out of use.
    fn of_lost_disk(&self) -> Severity {
        if self.obstacle.is_some() && !self.is_starting() { Severity::Critical } else { Severity::Warning }
    }
}

impl Severity {
    /// Its name in JSON and in metrics.
    #[must_use]
    pub const fn as_str(self) -> &'static str {
        match self {
            Self::Notice => "notice",
            Self::Warning => "warning",
            Self::Critical => "critical",
        }
    }
}

impl fmt::Display for Finding {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{} {}", self.summary, self.remedy)
    }
}

fn sentence(message: &impl fmt::Display) -> String {
    let mut text = message.to_string();
    text.get_mut(..1).into_iter().for_each(str::make_ascii_uppercase);
    text + "."
}

fn counted(count: u64, one: &str, many: &str) -> String {
    format!("{count} {}", if count == 1 { one } else { many })
}
