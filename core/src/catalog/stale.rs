//! Detects a catalog that was set back to an older state: one that was restored from a backup, or a database replica
//! that lagged behind and took over.
//!
//! API servers tell the data servers about their last commits, and the data servers [remember](Memory) them for each catalog. A
//! catalog that does not know one of these commits is *stale*. If a restored catalog lacks any commit, it lacks the newest ones, so
//! comparing the last commits is enough. A counter that increases with each commit would not work, because a restored catalog
//! goes on counting, and soon passes the old value.
//!
//! An API server makes this comparison before it relies on the catalog: when it starts, and after it has reconnected.
//!
//! # Data servers that a recovery has missed
//!
//! A catalog that was rebuilt, or reconciled after a restore, knows everything on the data servers that were read for it. Its
//! [`Reading`] lists them. Other data servers, which were down or forgotten at that time, may hold versions that the catalog lacks.
//! When one of them comes back, these rules apply:
//!
//! - All versions on it are compared with the catalog. If the catalog has never given a version's number to that object key, it
//!   lacks something, and becomes stale. Versions that were uploaded by a run of an API server that the catalog does not know are
//!   ignored, because they may belong to another catalog.
//! - The commits that it remembers under former IDs of the catalog are compared too. If the catalog does not know the uploader of
//!   one, it has missed a whole run of an API server, and becomes stale.
//! - Blobs that were stored there before the recovery, and that the catalog does not know, are not removed.
//!
//! These rules end when a recovery reads the data server, or when the operator accepts the catalog as it is.

mod id;
mod memory;

use alloc::collections::BTreeSet;
use core::time::Duration;

pub use self::id::{CatalogId, UNFINISHED};
pub use self::memory::{COMMITS_PER_RUN, MAX_SERVERS_AT_A_TIME, Memory, ParseMemoryError, remember};
use crate::base::address::ServerAddress;
use crate::object::{BlobId, ObjectPath, Version};

#[doc(hidden)]
pub use crate::compat::old_paths::catalog_stale::*;

/// The answer of a catalog when it is compared with what data servers remember.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct CatalogStatus {
    pub id: CatalogId,
    /// Whether the catalog lacks something that was committed to it.
    pub is_stale: bool,
}

/// The data servers from which a catalog was rebuilt or reconciled.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Reading {
    /// The servers that were read completely.
    pub servers: BTreeSet<ServerAddress>,
    /// How long ago they were read.
    pub ago: Duration,
}

/// A version on a data server, with the number that the catalog gave it and the data server recorded.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct HeldVersion {
    pub path: ObjectPath,
    pub version: Version,
    pub blob: BlobId,
}
