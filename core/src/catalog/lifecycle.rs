//! What a catalog does for the lifecycle rules of buckets. The API servers carry the rules out.

use alloc::vec::Vec;
use core::time::Duration;

use crate::base::id::Incarnation;
use crate::base::time::WallTime;
use crate::object::{Bucket, ObjectPath, Version};

/// The name of the setting with the rules of a bucket.
pub(super) const SETTING: &str = "lifecycle";

/// A request for carrying out [lifecycle rules](crate::s3::lifecycle::Lifecycle).
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum LifecycleRequest {
    /// Takes the turn at carrying out the rules, or renews it. While the turn of another run of an API server lasts, it
    /// is not granted. Answered by [`LifecycleTurn`](super::CatalogAnswer::LifecycleTurn).
    TakeTurn { by: Incarnation, lasting: Duration },
    /// Removes a version for good if that hides no object from clients that do not ask for a version: the key has a later
    /// version, or only tombstones. Removes nothing if the catalog is stale. Answered by
    /// [`Removed`](super::CatalogAnswer::Removed).
    RemoveHidden { path: ObjectPath, version: Version },
}

/// A granted turn at carrying out lifecycle rules.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct LifecycleTurn {
    /// The time of the catalog's clock, which also dates all versions.
    pub now: WallTime,
    /// The buckets that have rules, ordered by name.
    pub buckets: Vec<Bucket>,
}
