//! An operator's change of the redundancy, for the whole store or for one bucket, and the reasons to refuse it.
//!
//! The API server checks the change. The file `redundancy_change/requests.rs` has the catalog requests that guard the check and store the new setting.

mod requests;

use super::settings::SettingName;
use crate::object::Bucket;
use crate::redundancy::erasure::{Redundancy, Settings};

/// A new redundancy setting for the cluster or for a bucket.
#[derive(Debug, Clone, PartialEq, Eq)]
#[non_exhaustive]
pub struct Change {
    /// `None` for the cluster.
    pub bucket: Option<Bucket>,
    /// `None` removes the setting.
    pub to: Option<Redundancy>,
    /// Whether the operator accepts that the store tolerates fewer failures afterwards.
    pub is_confirmed: bool,
}

/// Why a [`Change`] is not made.
#[derive(Debug, Clone, Copy, PartialEq, Eq, thiserror::Error)]
#[non_exhaustive]
pub enum ChangeRefusal {
    #[error("Lode keeps its own data in this bucket, which follows the settings of the others")]
    HiddenBucket,
    #[error("{} disks are needed for {to:#}, and the store has {servers} in service", .to.servers())]
    TooFewServers { to: Redundancy, servers: usize },
    /// `domains` is "disks", "machines" or "zones".
    #[error("the store would tolerate fewer failed {domains} with {to:#}: {after}, instead of {before} with {from:#}")]
    Weaker { from: Redundancy, to: Redundancy, domains: &'static str, before: usize, after: usize },
    /// Like `Weaker`, when missing disks make the comparison impossible.
    #[error(
        "disks are missing, so it is not known whether the store would tolerate as many failed machines with \
         {to:#} as with {from:#}"
    )]
    MayBeWeaker { from: Redundancy, to: Redundancy },
    #[error("a drain may be starting, or another change of the redundancy may be under way: try again")]
    Busy,
}

impl Change {
    /// A change that is not confirmed.
    #[must_use]
    pub const fn new(bucket: Option<Bucket>, to: Option<Redundancy>) -> Self {
        Self { bucket, to, is_confirmed: false }
    }

    /// The redundancy that the affected buckets get. A bucket whose own setting is removed falls back to `cluster`.
    pub(crate) fn target(&self, cluster: Option<Redundancy>) -> Option<Redundancy> {
        if self.bucket.is_some() { self.to.or(cluster) } else { self.to }
    }

    /// The name of the bucket setting that stores the change. The cluster's redundancy is a setting of the built-in bucket.
    pub(super) fn setting_name(&self) -> SettingName {
        let name = if self.bucket.is_some() { Settings::OF_BUCKET } else { Settings::OF_CLUSTER };
        name.parse().unwrap_or_else(|_| unreachable!("our names are valid"))
    }
}

impl ChangeRefusal {
    /// The [`code`](Self::code) of the refusals that the operator can override by confirming the change.
    pub const NEEDS_CONFIRMATION: &str = "needs_confirmation";

    /// A machine-readable name for this refusal.
    #[must_use]
    pub const fn code(self) -> &'static str {
        match self {
            Self::HiddenBucket => "reserved_bucket",
            Self::Busy => "change_under_way",
            Self::TooFewServers { .. } => "too_few_disks",
            Self::Weaker { .. } | Self::MayBeWeaker { .. } => Self::NEEDS_CONFIRMATION,
        }
    }
}
