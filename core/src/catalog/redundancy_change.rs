//! An operator's change of a setting, and why it can be refused.

use alloc::string::ToString as _;
use core::time::Duration;

use crate::base::id::Incarnation;
use crate::catalog::SettingName;
use crate::catalog::interface::{BucketRequest, Request, TaskRequest};
use crate::object::Bucket;
use crate::redundancy::erasure::{Redundancy, Settings};

/// A new setting for the cluster or for a bucket.
#[derive(Debug, Clone, PartialEq, Eq)]
#[non_exhaustive]
pub struct Change {
    /// `None` for the cluster.
    pub bucket: Option<Bucket>,
    /// `None` removes the setting.
    pub to: Option<Redundancy>,
    /// Whether the operator accepts that objects survive less.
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

    /// The requests that take and release the right to change settings. Two changes that are checked against the same
    /// settings could weaken each other. `by` must be new for each change.
    #[must_use]
    #[doc(hidden)]
    pub fn lease_requests(by: Incarnation, lasting: Duration) -> [Request; 2] {
        let task = || "redundancy".to_string();
        let take =
            Request::Task(TaskRequest::TakeLease { task: task(), by, lasting, view: 0, max_age: Duration::ZERO });
        [take, Request::Task(TaskRequest::ReleaseLease { task: task(), by, result: None })]
    }

    /// The setting that the affected buckets get, if the store has had this one.
    pub(crate) fn target(&self, cluster: Option<Redundancy>) -> Option<Redundancy> {
        if self.bucket.is_some() { self.to.or(cluster) } else { self.to }
    }

    pub(super) fn setting_name(&self) -> SettingName {
        let name = if self.bucket.is_some() { Settings::OF_BUCKET } else { Settings::OF_CLUSTER };
        name.parse().unwrap_or_else(|_| unreachable!("our names are valid"))
    }

    /// What stores it, without regard to undo windows. [Check it](crate::api_server::ApiServer::check_change) first, unless the
    /// store is new. For a client's change, use [`change_request`](crate::api_server::ApiServer::change_request) instead.
    #[must_use]
    #[doc(hidden)]
    pub fn storing_request(&self) -> Request {
        let name = self.setting_name();
        let Ok(value) = self.to.map(|to| to.to_string().parse()).transpose() else {
            unreachable!("our values are short")
        };
        Request::Bucket(BucketRequest::SetSetting {
            bucket: self.bucket.clone().unwrap_or_else(Bucket::objects),
            name,
            value,
        })
    }
}

impl ChangeRefusal {
    /// The code of [`code`](Self::code) for a change that is made if it is confirmed.
    pub const NEEDS_CONFIRMATION: &str = "needs_confirmation";

    /// A word for programs.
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
