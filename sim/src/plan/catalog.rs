//! The settings of the catalog, and of requests that need one.

use core::time::Duration;

use lode_core::cluster::config::{ApiConfig, UpkeepConfig};
use lode_core::object::Retention;
use lode_core::redundancy::copies::{Copies, MAX_COPIES};
use serde::{Deserialize, Serialize};

/// How the catalog of a cluster is set up.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub struct CatalogSetup {
    /// Number of copies of each version.
    pub copies: u16,
    /// Whether a write fails if too few servers are available for a quorum of that many copies. Otherwise the write
    /// uses fewer copies.
    pub exactly: bool,
    /// How many old versions of each name are kept besides the current one; all of them if absent.
    pub old_versions: Option<u32>,
    /// Settings of the upkeep (repair, garbage collection and so on). If absent, there is no upkeep.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub upkeep: Option<UpkeepSetup>,
}

impl CatalogSetup {
    /// The defaults that a user gets, but without upkeep.
    #[must_use]
    pub const fn usual() -> Self {
        Self { copies: 3, exactly: false, old_versions: Some(0), upkeep: None }
    }

    /// The same with upkeep.
    #[must_use]
    pub const fn kept_up() -> Self {
        Self { upkeep: Some(UpkeepSetup::usual()), ..Self::usual() }
    }

    /// The setting as the API servers get it.
    #[must_use]
    pub fn copies(self) -> Copies {
        let copies = usize::from(self.copies).clamp(1, MAX_COPIES);
        if self.exactly { Copies::Exactly(copies) } else { Copies::UpTo(copies) }
    }

    /// The setting as the catalog gets it.
    #[must_use]
    pub const fn retention(self) -> Retention {
        match self.old_versions {
            Some(old) => Retention::Old(old),
            None => Retention::Unlimited,
        }
    }
}

/// The precondition of a client's write.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Condition {
    /// The object does not exist: `If-None-Match: *`.
    Absent,
    /// The object exists: `If-Match: *`.
    Present,
    /// The object is the one that a client saw last: `If-Match` with its tag. If no client has seen any, the tag
    /// matches no object.
    Unchanged,
}

/// Settings for the upkeep of stored data by API servers and data servers, in a cluster with a catalog. The periods are
/// short enough for all of it to happen within one run.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub struct UpkeepSetup {
    /// How long a data server may be gone before new copies of its blobs are made elsewhere.
    pub repair_after_us: u64,
    /// Maximum copy rate of one API server, in bytes per second. With [`UpkeepConfig::NO_REPAIR_RATE`], scrubs have no rate either.
    pub repair_bytes_per_second: u64,
    /// Maximum number of batches that one API server repairs at the same time.
    pub max_repairs: u32,
    /// Interval between copy checks, which count all copies.
    pub audit_every_us: u64,
    /// How old a blob that belongs to no version must be before it is removed.
    pub garbage_age_us: u64,
    /// Interval between collections of known garbage.
    pub garbage_every_us: u64,
    /// How long an API server's claim on a blob keeps other API servers from repairing it.
    pub claim_lasts_us: u64,
    /// Longest pause after a page of blobs.
    pub page_pause_us: u64,
    /// Number of blobs per page.
    pub page: u32,
    /// Number of zones. The data servers are assigned to them in turn, and two of a zone share a machine. 0 means no
    /// zones, and no machines.
    pub zones: u16,
    /// Interval between scrubs, in which a data server reads all its blobs. If absent, it scrubs only on request.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub scrub_every_us: Option<u64>,
}

impl UpkeepSetup {
    /// Reasonable periods for a run of about a minute.
    #[must_use]
    pub const fn usual() -> Self {
        Self {
            repair_after_us: 5_000_000,
            repair_bytes_per_second: 50 << 20,
            max_repairs: 4,
            audit_every_us: 10_000_000,
            garbage_age_us: 20_000_000,
            garbage_every_us: 5_000_000,
            claim_lasts_us: 10_000_000,
            page_pause_us: 100_000,
            page: 200,
            zones: 0,
            scrub_every_us: None,
        }
    }

    /// The settings as the API servers get them.
    #[must_use]
    pub fn config(self) -> UpkeepConfig {
        let page = usize::try_from(self.page).unwrap_or(usize::MAX);
        UpkeepConfig {
            repair_after: Duration::from_micros(self.repair_after_us),
            repair_bytes_per_second: self.repair_bytes_per_second,
            max_repairs: usize::try_from(self.max_repairs).unwrap_or(usize::MAX),
            audit_every: Duration::from_micros(self.audit_every_us),
            garbage_age: Duration::from_micros(self.garbage_age_us),
            // A run is much shorter than the time for which anything is set aside.
            set_aside_for: Duration::ZERO,
            garbage_every: Duration::from_micros(self.garbage_every_us),
            page_pause: Duration::from_micros(self.page_pause_us),
            page,
            claim_lasts: Duration::from_micros(self.claim_lasts_us),
            ..UpkeepConfig::default()
        }
    }

    /// Upper limit for the time until every blob has its copies and no garbage is left, once there are no more faults.
    /// `blobs` is the number of blobs and `bytes` their total size. Each problem is found in the next round. It may
    /// need several rounds, because one round can leave work to the next, and it may have to wait until another
    /// server's claim expires.
    #[must_use]
    pub fn longest(self, api: &ApiConfig, blobs: u64, bytes: u64) -> Duration {
        let rounds = [self.audit_every_us, self.garbage_age_us, self.garbage_every_us, self.claim_lasts_us];
        let pages_us = blobs.saturating_mul(self.page_pause_us + 100_000) / u64::from(self.page.max(1));
        let copying_us = bytes.saturating_mul(3_000_000)
            / self.repair_bytes_per_second.clamp(1, Self::usual().repair_bytes_per_second);
        let round_us = rounds.iter().sum::<u64>() + self.repair_after_us + pages_us + copying_us;
        4 * (Duration::from_micros(round_us) + api.timing.expiry() + api.short_patience) + LEAST
    }
}

/// The minimum to wait: enough for half a dozen exchanges to time out.
const LEAST: Duration = Duration::from_secs(60);
