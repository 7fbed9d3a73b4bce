//! Carries Lode's own options through the released types that have no field for them.
//!
//! Programs build `NewVersion`, `VersionOperation`, `Selection` and the released `Commit` from their fields, so these cannot gain
//! one. But each of them contains [`Conditions`], whose fields are private. The sender of such a value puts the options there, and
//! the receiver takes them out.

use alloc::collections::BTreeSet;
use alloc::sync::Arc;

use crate::catalog::interface::CommitOptions;
use crate::http::conditions::Conditions;
use crate::object::Key;

#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub(crate) struct Carried {
    commit_options: CommitOptions,
    is_by_own_id: bool,
}

impl Conditions {
    /// Sets the [parts to keep](Self::kept_parts).
    #[must_use]
    pub fn keeping_parts(mut self, parts: BTreeSet<Key>) -> Self {
        self.carried.commit_options.kept_parts = Some(Arc::new(parts));
        self
    }

    /// For a write that completes an upload: the keys of the parts that the object needs. The catalog drops all others
    /// with the commit.
    #[must_use]
    pub fn kept_parts(&self) -> Option<&BTreeSet<Key>> {
        self.carried.commit_options.kept_parts.as_deref()
    }

    /// Replaces the options for the commit of the write that has these conditions.
    pub(crate) fn carrying(mut self, options: CommitOptions) -> Self {
        self.carried.commit_options = options;
        self
    }

    /// The options for the commit of the write that has these conditions.
    pub(crate) const fn commit_options_mut(&mut self) -> &mut CommitOptions {
        &mut self.carried.commit_options
    }

    /// Takes the options out, and leaves the conditions of HTTP.
    pub(crate) fn take_commit_options(&mut self) -> CommitOptions {
        core::mem::take(&mut self.carried.commit_options)
    }

    /// Lets a read find its version only if clients are sure to know that version by its number.
    pub(crate) const fn by_own_id(mut self) -> Self {
        self.carried.is_by_own_id = true;
        self
    }

    pub(crate) const fn is_by_own_id(&self) -> bool {
        self.carried.is_by_own_id
    }
}
