//! A write that is to become the current version of its key.

use alloc::boxed::Box;
use alloc::collections::BTreeSet;
use alloc::sync::Arc;
use alloc::vec::Vec;

use crate::base::address::ServerAddress;
use crate::catalog::record::State;
use crate::http::conditions::Conditions;
use crate::object::event::Cause;
use crate::object::origin::Origin;
use crate::object::{BlobId, Key, ObjectPath, Version};

/// A write that is already durable on the data servers, and is now to become the current version of its key.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Commit {
    pub path: ObjectPath,
    /// The blob that was written for it. Committing the same blob again has no further effect.
    pub blob: BlobId,
    /// The object's size, checksum and metadata, or a tombstone if the write is a deletion.
    pub state: State,
    /// The servers where copies were put.
    pub holders: Vec<ServerAddress>,
    /// The client's conditions on the version that is current before this commit.
    pub conditions: Conditions,
    pub options: CommitOptions,
}

/// What Lode itself asks of a commit. The default is an ordinary write.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct CommitOptions {
    /// Who writes, for the bucket's history and events.
    pub cause: Option<Arc<Cause>>,
    /// For a write that completes an upload: the keys of the parts that the object needs. The catalog drops all other parts with
    /// the commit.
    pub kept_parts: Option<Arc<BTreeSet<Key>>>,
    /// Whether the commit is refused if the bucket has versioning.
    pub forbids_versioning: bool,
    /// For [sharing](crate::catalog::share): whether the manifest takes the place of an equal one, in a version that is shared
    /// already. The old manifest becomes a part that nothing refers to. A recovery needs this if the old one has no copy.
    pub exchanges_manifest: bool,
    /// Boxed, because few writes have these.
    pub copy: Option<Box<CopyOptions>>,
}

/// What only imports and replication ask of a commit.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct CopyOptions {
    /// If set, the commit is refused unless this is the key's latest version. `Some(None)` requires that S3 shows no version.
    pub only_after: Option<Option<Version>>,
    /// The origin of the delete marker that the commit writes. An object has its origin among its properties.
    pub marker_origin: Option<Origin>,
}

impl CommitOptions {
    /// Returns the options of an import or a replication, and adds them if there are none yet.
    pub fn copy_mut(&mut self) -> &mut CopyOptions {
        self.copy.get_or_insert_default()
    }

    /// Whether [`CopyOptions::only_after`] allows the commit, if this is the latest version that S3 shows.
    pub(crate) fn may_follow(&self, latest: Option<Version>) -> bool {
        let required = self.copy.as_ref().and_then(|copy| copy.only_after);
        required.is_none_or(|required| required == latest)
    }

    pub(crate) fn marker_origin(&self) -> Option<&Origin> {
        self.copy.as_ref()?.marker_origin.as_ref()
    }
}
