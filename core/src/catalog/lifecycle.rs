//! The requests that API servers send to the catalog in order to carry out the lifecycle rules of buckets.
//!
//! Only one API server applies the rules at a time. It has the *turn*, which is a lease that it must renew.

use alloc::vec::Vec;
use core::time::Duration;

use crate::base::id::Incarnation;
use crate::base::time::WallTime;
use crate::object::{Bucket, ObjectPath, Version};

/// The name of the bucket setting that holds the lifecycle rules.
pub(super) const SETTING: &str = "lifecycle";

/// A request for carrying out [lifecycle rules](crate::s3::lifecycle::Lifecycle).
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum LifecycleRequest {
    /// Takes or renews the turn. It is refused while another run (process) of an API server has the turn. Answered by
    /// [`LifecycleTurn`](super::CatalogAnswer::LifecycleTurn).
    TakeTurn { by: Incarnation, lasting: Duration },
    /// Removes a version permanently, provided that this does not change the key's current object: the key has a later version,
    /// or only tombstones. Removes nothing if the catalog is stale. Answered by [`Removed`](super::CatalogAnswer::Removed).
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
