//! Requests that remove what is no longer needed, and their answers. *Garbage* is a blob that belongs to no version.
//!
//! All durations are measured by the catalog's clock.
//! A blob's *uploader* is the process of the API server that stored it. An upload is *dead* if it is not open and no object
//! refers to its parts.

use alloc::vec::Vec;
use core::time::Duration;

use crate::base::address::ServerAddress;
use crate::catalog::outcome::Garbage;
use crate::object::{BlobId, ObjectPath};

#[derive(Debug, Clone, PartialEq, Eq)]
pub enum GarbageRequest {
    /// Lists up to `limit` garbage blobs that still have recorded copies, ordered by ID. Answered by `Listed`.
    List { after: Option<BlobId>, limit: usize },
    /// Records that a data server no longer has copies of these blobs. Blobs that are not garbage are ignored. Answered by `Done`.
    NoteRemoved { server: ServerAddress, blobs: Vec<BlobId> },
    /// Forgets up to `limit` blobs that have been garbage for `garbage_age` and have no recorded copies, oldest first. Answered by
    /// `Forgotten`.
    ///
    /// If a forgotten blob was never committed, its uploader can no longer commit it, nor any blob whose upload it began earlier.
    /// Otherwise an API server that hung for hours during a PUT could create a version whose blob was already deleted. Such blobs
    /// are remembered [longer](crate::catalog::CONDEMNED_FACTOR), because the earlier uploads may still be under way.
    Forget { garbage_age: Duration, limit: usize },
    /// Removes about `limit` versions that are due: the parts of dead [uploads](crate::catalog::extents), and old versions that a
    /// bucket no longer keeps. Their blobs become garbage. It also forgets uploads that ended a day ago. A stale catalog removes
    /// nothing. Answered by `Cleared`.
    Clear { limit: usize },
    /// Like [`Clear`](Self::Clear), but the parts of an upload stay for `parts_after` once it is found dead. A client that is
    /// reading an object when it is deleted can therefore read to the end. `Clear` also removes the parts that are waiting.
    ClearLater { limit: usize, parts_after: Duration },
    /// Forgets those of the keys that have nothing but a [tombstone](crate::catalog::tombstones) of at least this age that is no
    /// longer needed. The tombstones' blobs become garbage. Answered by `Forgotten`.
    ExpireTombstones { paths: Vec<ObjectPath>, age: Duration },
}

#[derive(Debug, Clone, PartialEq, Eq)]
pub enum GarbageAnswer {
    Listed(Vec<Garbage>),
    /// How many blobs or keys were forgotten.
    Forgotten(usize),
    /// Whether there may be more to remove.
    Cleared(bool),
}
