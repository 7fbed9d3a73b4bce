//! What a write asks of its commit, and a read of its version, beyond the conditions of HTTP.
//!
//! It belongs in the [`Commit`](crate::catalog::Commit). But programs build that from its fields, so it cannot grow.

use alloc::boxed::Box;
use alloc::collections::BTreeSet;
use alloc::sync::Arc;

use super::Conditions;
use crate::object::event::Cause;
use crate::object::origin::Origin;
use crate::object::{Key, Version};

#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub(super) struct ForCommit {
    kept_parts: Option<Arc<BTreeSet<Key>>>,
    forbid_versioning: bool,
    is_by_own_id: bool,
    cause: Option<Arc<Cause>>,
    copier: Option<Box<OfCopier>>,
}

/// What only imports and replication ask for.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
struct OfCopier {
    after: Option<Latest>,
    marker_origin: Option<Origin>,
}

/// The latest version of a key, if S3 shows one.
type Latest = Option<Version>;

impl Conditions {
    /// Sets the [parts to keep](Self::kept_parts).
    #[must_use]
    pub fn keeping_parts(self, parts: BTreeSet<Key>) -> Self {
        Self { for_commit: ForCommit { kept_parts: Some(Arc::new(parts)), ..self.for_commit }, ..self }
    }

    /// For a write that completes an upload: the keys of the parts that the object needs. The catalog drops all others
    /// with the commit.
    #[must_use]
    pub fn kept_parts(&self) -> Option<&BTreeSet<Key>> {
        self.for_commit.kept_parts.as_deref()
    }

    /// Tells the history who writes.
    #[doc(hidden)]
    #[must_use]
    pub fn caused_by(self, cause: Arc<Cause>) -> Self {
        Self { for_commit: ForCommit { cause: Some(cause), ..self.for_commit }, ..self }
    }

    #[doc(hidden)]
    #[must_use]
    pub const fn cause(&self) -> Option<&Arc<Cause>> {
        self.for_commit.cause.as_ref()
    }

    /// Adds the condition that this is the latest version of the key; with `None`, that S3 shows none. Only the commit checks it.
    #[doc(hidden)]
    #[must_use]
    pub fn only_after(mut self, latest: Option<Version>) -> Self {
        self.for_commit.copier.get_or_insert_default().after = Some(latest);
        self
    }

    pub(crate) fn may_follow(&self, latest: Latest) -> bool {
        self.for_commit.copier.as_ref().and_then(|copier| copier.after).is_none_or(|after| after == latest)
    }

    /// Gives an origin to the delete marker that the commit writes. An object has its own among its properties.
    #[doc(hidden)]
    #[must_use]
    pub fn with_marker_origin(mut self, origin: Origin) -> Self {
        self.for_commit.copier.get_or_insert_default().marker_origin = Some(origin);
        self
    }

    pub(crate) fn marker_origin(&self) -> Option<&Origin> {
        self.for_commit.copier.as_ref()?.marker_origin.as_ref()
    }

    /// Lets a read find its version only if clients surely know that by its number.
    pub(crate) fn by_own_id(self) -> Self {
        Self { for_commit: ForCommit { is_by_own_id: true, ..self.for_commit }, ..self }
    }

    pub(crate) const fn is_by_own_id(&self) -> bool {
        self.for_commit.is_by_own_id
    }

    /// Adds the condition that the versioning of the bucket is off. Only the commit checks it.
    pub(crate) fn forbidding_versioning(self) -> Self {
        Self { for_commit: ForCommit { forbid_versioning: true, ..self.for_commit }, ..self }
    }

    pub(crate) const fn forbid_versioning(&self) -> bool {
        self.for_commit.forbid_versioning
    }
}
