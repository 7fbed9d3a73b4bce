//! Which buckets an access key sees in the metrics.

use alloc::collections::BTreeSet;
use core::str::FromStr;

use super::{Access, AccessKey};
use crate::object::Bucket;

/// The manual of earlier releases limited Prometheus's access key to a bucket with this name, and setup scripts still do that.
/// Such an access key must go on seeing all metrics.
const MONITORING_BUCKET: &str = "none-of-ours";

/// Which buckets an access key sees in the metrics.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
#[non_exhaustive]
pub enum MetricsScope {
    /// All buckets. Access keys from before catalog schema 14 have this scope.
    All,
    /// The buckets that the access key may use.
    OwnBuckets,
}

/// The text is not a [`MetricsScope`].
#[derive(Debug, Clone, Copy, PartialEq, Eq, thiserror::Error)]
#[error("metrics must be all or own-buckets")]
pub struct MetricsScopeError;

impl MetricsScope {
    /// The scope for a new access key with these permissions.
    #[must_use]
    pub fn for_new_key(access: &Access) -> Self {
        let has_only_monitoring_bucket = access.buckets.iter().map(Bucket::as_str).eq([MONITORING_BUCKET]);
        let is_for_monitoring = *access == Access::none() || has_only_monitoring_bucket;
        let has_all_buckets = access.buckets.is_empty();
        if is_for_monitoring || has_all_buckets { Self::All } else { Self::OwnBuckets }
    }

    /// Its name in the catalog, in files and in responses.
    #[must_use]
    pub const fn as_str(self) -> &'static str {
        match self {
            Self::All => "all",
            Self::OwnBuckets => "own-buckets",
        }
    }
}

impl FromStr for MetricsScope {
    type Err = MetricsScopeError;

    fn from_str(text: &str) -> Result<Self, MetricsScopeError> {
        [Self::All, Self::OwnBuckets].into_iter().find(|scope| scope.as_str() == text).ok_or(MetricsScopeError)
    }
}

impl AccessKey {
    /// The buckets whose metrics this access key may see, or `None` if it may see those of all buckets.
    #[must_use]
    pub fn buckets_in_metrics(&self) -> Option<&BTreeSet<Bucket>> {
        let is_limited = self.metrics == MetricsScope::OwnBuckets && !self.access.buckets.is_empty();
        is_limited.then_some(&self.access.buckets)
    }

    /// Whether this access key reads all metrics, and cannot use any bucket.
    #[must_use]
    pub fn is_metrics_only(&self) -> bool {
        self.holder.is_none() && self.metrics == MetricsScope::All && self.access == Access::none()
    }
}
