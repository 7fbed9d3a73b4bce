//! The redundancy that the operator wants, for the cluster and for single buckets.

use alloc::collections::BTreeMap;
use core::fmt;
use core::str::FromStr;

use super::code::number;
use super::{Code, MAX_SHARDS};
use crate::catalog::{Bucket, ObjectPath, Properties};
use crate::copies::MAX_COPIES;

/// Blobs of at least this length are coded. For shorter ones, the requests to more servers cost more than the space saves.
pub const CODED_FROM_BYTES: u64 = 256 * 1024;

/// How blobs are protected. The text is a number of copies, such as `3`, or a code, such as `4+2`.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
#[non_exhaustive]
pub enum Redundancy {
    /// 1 to [`MAX_COPIES`] whole copies.
    Copies(usize),
    /// Shards for large blobs. Small ones get as many copies as survive the same faults.
    Code(Code),
}

/// A text is no [`Redundancy`].
#[derive(Debug, Clone, Copy, PartialEq, Eq, thiserror::Error)]
#[error(
    "write a number of copies from 1 to {MAX_COPIES}, or a code such as 4+2: at least 2 data shards, at least 1 parity \
     shard, and at most {MAX_SHARDS} in all"
)]
#[non_exhaustive]
pub struct RedundancyError;

impl Redundancy {
    /// How many disks may be lost.
    #[must_use]
    pub const fn survives(self) -> usize {
        match self {
            Self::Copies(copies) => copies.saturating_sub(1),
            Self::Code(code) => code.parity(),
        }
    }

    /// The number of copies of a blob that is not coded.
    #[must_use]
    pub const fn copies(self) -> usize {
        self.survives() + 1
    }

    /// The code of large blobs, if they have one.
    #[must_use]
    pub const fn code(self) -> Option<Code> {
        match self {
            Self::Copies(_) => None,
            Self::Code(code) => Some(code),
        }
    }
}

impl fmt::Display for Redundancy {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Copies(copies) => copies.fmt(f),
            Self::Code(code) => code.fmt(f),
        }
    }
}

impl FromStr for Redundancy {
    type Err = RedundancyError;

    fn from_str(text: &str) -> Result<Self, RedundancyError> {
        let copies = number(text).filter(|copies| (1..=MAX_COPIES).contains(copies));
        copies.map(Self::Copies).or_else(|| text.parse().ok().map(Self::Code)).ok_or(RedundancyError)
    }
}

/// All that the catalog says about redundancy. These are settings of buckets, so the change log and backups have them.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
#[non_exhaustive]
pub struct Settings {
    /// `None` until an operator sets it. Each API server then makes the copies of its configuration.
    pub cluster: Option<Redundancy>,
    /// The buckets that have a setting of their own.
    pub buckets: BTreeMap<Bucket, Redundancy>,
}

impl Settings {
    /// The name of the setting of a bucket.
    pub const OF_BUCKET: &str = "redundancy";

    /// The name of the setting of the cluster. The bucket `objects` keeps it.
    pub const OF_CLUSTER: &str = "cluster-redundancy";

    /// Takes note of a stored setting of a bucket, if it is about redundancy.
    pub fn note(&mut self, bucket: &Bucket, name: &str, value: &str) {
        match (name, value.parse()) {
            (Self::OF_BUCKET, Ok(redundancy)) => _ = self.buckets.insert(bucket.clone(), redundancy),
            (Self::OF_CLUSTER, Ok(redundancy)) if *bucket == Bucket::objects() => self.cluster = Some(redundancy),
            _ => {}
        }
    }

    /// The setting for the blob of a version with this path and these properties.
    #[must_use]
    pub fn of(&self, path: &ObjectPath, _properties: &Properties) -> Option<Redundancy> {
        self.buckets.get(&path.bucket).copied().or(self.cluster)
    }
}
