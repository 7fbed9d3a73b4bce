//! What the catalog reports about writes, blobs and servers in its answers.

use alloc::collections::BTreeSet;
use alloc::vec::Vec;

use crate::base::address::ServerAddress;
use crate::base::id::Incarnation;
use crate::base::time::WallTime;
use crate::object::{BlobId, Version};

/// The data servers that one run of an API server finds unhealthy. A run is one process, from its start until it exits.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct SickReport {
    /// The run of the API server.
    pub by: Incarnation,
    /// The data servers that do not work.
    pub servers: BTreeSet<ServerAddress>,
}

/// A write that has become the current version.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Written {
    pub version: Version,
    /// When the version was written, by the clock of the catalog. `None` if the blob had already been committed.
    pub written: Option<WallTime>,
    /// The blobs of older versions that this write displaced, latest first. If it replaced the version `null`, the blob
    /// of that one comes first.
    pub garbage: Vec<Garbage>,
}

/// A blob that belongs to no version and never will again.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Garbage {
    pub blob: BlobId,
    /// Where copies were recorded, including those that no longer count, ordered by address.
    pub holders: Vec<ServerAddress>,
}

/// Where the copies of a blob are, as far as the catalog knows.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct NotedCopies {
    /// Copies that count, ordered by address.
    pub holders: Vec<ServerAddress>,
    /// Copies that no longer count and are to be removed, ordered by address.
    pub retired: Vec<ServerAddress>,
}

/// What has become of a blob.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum BlobOutcome {
    /// It belongs to this version of its key. The name does not refer to the kept versions of an undo window.
    Kept(Version),
    /// It belonged to this version of its key, but that version was removed.
    Gone(Version),
    /// It never belonged to a version, and never will.
    Condemned,
    /// It belongs to no version, and never will. The catalog no longer knows whether it ever did.
    Forgotten,
}
