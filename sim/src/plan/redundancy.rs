//! The settings of redundancy that operators change during a run.

use std::collections::BTreeSet;
use std::fmt;

use lode_core::redundancy::erasure::{Code, Redundancy};
use serde::{Deserialize, Deserializer, Serialize, Serializer};

use super::{Action, Plan};

/// Blobs of at least this length are coded. It is so small that the bodies of S3 clients reach it.
pub(crate) const CODED_FROM_BYTES: u64 = 200;

/// What a setting of redundancy applies to.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
#[non_exhaustive]
pub enum Scope {
    Cluster,
    /// The bucket of the clients that do not use S3.
    Objects,
    /// The bucket in which S3 clients keep the object of the operation.
    S3Bucket,
}

impl fmt::Display for Scope {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            Self::Cluster => "the cluster",
            Self::Objects => "the bucket of plain clients",
            Self::S3Bucket => "a bucket of S3 clients",
        })
    }
}

impl Plan {
    /// The number of shards of all its codes.
    pub(crate) fn shards(&self) -> usize {
        let code = |action| if let Action::SetRedundancy { to, .. } = action { to?.code() } else { None };
        let codes: BTreeSet<Code> = self.operations.iter().filter_map(|operation| code(operation.action)).collect();
        codes.into_iter().map(Code::total).sum()
    }

    /// Whether an operator changes a setting of redundancy.
    pub(crate) fn sets_redundancy(&self) -> bool {
        self.operations.iter().any(|operation| matches!(operation.action, Action::SetRedundancy { .. }))
    }
}

/// A plan has the text that an operator would type.
pub(super) fn serialize<S: Serializer>(to: &Option<Redundancy>, serializer: S) -> Result<S::Ok, S::Error> {
    to.map(|to| to.to_string()).serialize(serializer)
}

pub(super) fn deserialize<'de, D: Deserializer<'de>>(deserializer: D) -> Result<Option<Redundancy>, D::Error> {
    Option::<String>::deserialize(deserializer)?.map(|text| text.parse().map_err(serde::de::Error::custom)).transpose()
}
