//! What a write asks of its commit, beyond the conditions of HTTP.
//!
//! It belongs in the [`Commit`](crate::catalog::Commit). But programs build that from its fields, so it cannot grow.

use alloc::collections::BTreeSet;
use alloc::sync::Arc;

use super::Conditions;
use crate::object::Key;
use crate::object::event::Cause;

#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub(super) struct ForCommit {
    kept_parts: Option<Arc<BTreeSet<Key>>>,
    forbid_versioning: bool,
    cause: Option<Arc<Cause>>,
}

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

    /// Adds the condition that the versioning of the bucket is off. Only the commit checks it.
    pub(crate) fn forbidding_versioning(self) -> Self {
        Self { for_commit: ForCommit { forbid_versioning: true, ..self.for_commit }, ..self }
    }

    pub(crate) const fn forbid_versioning(&self) -> bool {
        self.for_commit.forbid_versioning
    }
}
