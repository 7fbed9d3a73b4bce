//! The requests about [admin records](crate::catalog::admin_record), and their answers. `admin.rs` carries them out.

use alloc::string::{String, ToString as _};
use alloc::vec::Vec;

use crate::auth::identity::{Name, Owner};
use crate::catalog::admin_record::RecordName;
use crate::catalog::admin_record::value::AdminRecord;

/// The kind of the records of users, groups, policies and service accounts.
pub(super) const IDENTITY_KIND: &str = "identity";

/// Event targets and replication rules have a kind of their own, because servers read them often.
const TARGET_KIND: &str = "target";

const IMPORT_KIND: &str = "import";

/// A request about admin records. `Debug` prints no secrets.
///
/// A request that only reads is answered by `Found`.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct AdminRecordRequest {
    pub(super) kind: &'static str,
    /// The text of the name, which a [`Procedure`](super::procedure::Procedure) borrows. `None` reads all records of the kind.
    pub(super) key: Option<String>,
    /// Selects only the service accounts of this owner. See [`Procedure::owner`](super::procedure::Procedure::owner).
    pub(super) owner: Option<String>,
    /// `None` if the request only reads.
    pub(super) swap: Option<Swap>,
}

/// An answer to an [`AdminRecordRequest`].
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum AdminRecordAnswer {
    Found(Vec<(RecordName, AdminRecord)>),
    /// Whether the record is the new one now.
    Swapped(bool),
}

#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) struct Swap {
    pub(super) name: RecordName,
    pub(super) old: Option<AdminRecord>,
    pub(super) new: Option<AdminRecord>,
}

impl AdminRecordRequest {
    /// Reads the records of all event targets and replication rules.
    pub const TARGETS: Self = Self::reading(TARGET_KIND, None);

    /// Reads all records about imports.
    pub const IMPORTS: Self = Self::reading(IMPORT_KIND, None);

    const fn reading(kind: &'static str, key: Option<String>) -> Self {
        Self { kind, key, owner: None, swap: None }
    }

    /// Reads one record.
    #[must_use]
    pub fn read(name: &RecordName) -> Self {
        let kind = match name {
            RecordName::Identity(_) => IDENTITY_KIND,
            RecordName::Target(_) | RecordName::Progress(_) => TARGET_KIND,
            RecordName::ImportedBucket(_) | RecordName::ImportedUsers => IMPORT_KIND,
        };
        Self::reading(kind, Some(name.to_string()))
    }

    /// Reads one identity, or all.
    #[must_use]
    pub fn read_identities(only: Option<&Name>) -> Self {
        Self::reading(IDENTITY_KIND, only.map(Name::to_string))
    }

    /// Reads the service accounts of one owner.
    #[must_use]
    pub fn read_owned_by(owner: &Owner) -> Self {
        Self { owner: Some(owner.to_json().to_string()), ..Self::read_identities(None) }
    }

    /// Replaces a record, if it still is `old`, or is `new` already. `None` stands for no record. Answered by
    /// `Swapped`.
    #[must_use]
    pub fn swap(name: RecordName, old: Option<AdminRecord>, new: Option<AdminRecord>) -> Self {
        let read = Self::read(&name);
        Self { swap: Some(Swap { name, old, new }), ..read }
    }

    /// Returns the name of the record that the request may change.
    #[must_use]
    pub const fn changed(&self) -> Option<&RecordName> {
        if let Some(swap) = &self.swap { Some(&swap.name) } else { None }
    }

    pub(in crate::catalog) const fn reads_many(&self) -> bool {
        self.key.is_none()
    }
}
