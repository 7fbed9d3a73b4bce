//! The requests that change the Object Lock of a version, or remove a version despite a retention in governance mode.

use super::version::LockChange;
use crate::object::{ObjectPath, Version};

/// A request about locked versions.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum LockRequest {
    /// Changes the lock of a version. Answered by `Done`, `NoSuchVersion` (also for tombstones), `TooLong`, or
    /// [`Locked`](crate::catalog::CatalogAnswer::Locked) if that would weaken the lock.
    Change {
        path: ObjectPath,
        version: Version,
        change: LockChange,
        /// Whether the client may weaken a retention in governance mode.
        bypasses: bool,
    },
    /// Like [`RemoveVersion`](crate::catalog::CatalogRequest::RemoveVersion), but a retention in governance mode does not count.
    Remove { path: ObjectPath, version: Version },
}
