//! The records of [users, groups, policies and service accounts](crate::auth::identity).

use alloc::string::{String, ToString as _};
use alloc::vec::Vec;

use serde::Serialize;
use serde_json::Value;

use super::Procedure;
use crate::auth::identity::{Identity, Name, Owner};
use crate::base::json;
use crate::catalog::interface::Answer;

const KIND: &str = "identity";

/// A request about identities. `Debug` prints no secrets.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct IdentityRequest {
    kind: &'static str,
    /// The text of the name, which a [`Procedure`] borrows.
    key: Option<String>,
    /// See [`Procedure::owner`].
    owner: Option<String>,
    swap: Option<Swap>,
}

/// An answer to an [`IdentityRequest`].
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum IdentityAnswer {
    Found(Vec<(Name, Identity)>),
    /// Whether the record is the new one now.
    Swapped(bool),
}

#[derive(Debug, Clone, PartialEq, Eq)]
struct Swap {
    name: Name,
    old: Option<Identity>,
    new: Option<Identity>,
}

/// The field `owner` of a service account's record, if the owner is a user. Catalogs compare its text with the stored one.
#[derive(Serialize)]
struct OwningUser<'a> {
    name: &'a str,
    serial: u64,
}

impl IdentityRequest {
    /// Reads the records about targets. They have a kind of their own, because servers read them often.
    pub const TARGETS: Self = Self { kind: "target", key: None, owner: None, swap: None };

    /// Reads the records about imports.
    pub const IMPORTS: Self = Self { kind: "import", key: None, owner: None, swap: None };

    /// Reads one record, or all that are not about targets or imports. Answered by `Found`.
    #[must_use]
    pub fn read(only: Option<&Name>) -> Self {
        let kind = match only {
            Some(Name::Target(_) | Name::Progress(_)) => Self::TARGETS.kind,
            Some(Name::ImportedBucket(_) | Name::ImportedUsers) => Self::IMPORTS.kind,
            Some(Name::Key(_) | Name::Group(_) | Name::Policy(_) | Name::Tokens) | None => KIND,
        };
        Self { kind, key: only.map(Name::to_string), owner: None, swap: None }
    }

    /// Reads the service accounts of one owner. Answered by `Found`.
    #[must_use]
    pub fn read_owned_by(owner: &Owner) -> Self {
        let stored = match owner {
            Owner::Root => Value::from("root"),
            Owner::User { name, serial } => json::to_value(&OwningUser { name: name.as_str(), serial: *serial }),
        };
        Self { owner: Some(stored.to_string()), ..Self::read(None) }
    }

    /// Replaces a record, if it still is `old`, or is `new` already. `None` stands for no record. Answered by
    /// `Swapped`.
    #[must_use]
    pub fn swap(name: Name, old: Option<Identity>, new: Option<Identity>) -> Self {
        let read = Self::read(Some(&name));
        Self { swap: Some(Swap { name, old, new }), ..read }
    }

    /// Returns the name of the record that the request may change.
    #[must_use]
    pub const fn changed(&self) -> Option<&Name> {
        if let Some(swap) = &self.swap { Some(&swap.name) } else { None }
    }

    pub(in crate::catalog) const fn reads_many(&self) -> bool {
        self.key.is_none()
    }
}

/// The text by which [`Procedure::owner`] finds a stored record.
pub(in crate::catalog) fn owner_of(kind: &str, record: &str) -> Option<String> {
    if kind != KIND {
        return None;
    }
    record.parse::<Value>().ok()?.get("owner").map(Value::to_string)
}

#[must_use]
pub fn identities(request: &IdentityRequest) -> Procedure<'_, Answer> {
    let procedure = Procedure::new(request.kind, request.key.as_deref(), move |records| {
        if request.owner.is_some() {
            // A catalog without an index of owners has read all identities.
            records.found.retain(|_, record| owner_of(request.kind, record) == request.owner);
        }
        let read = |key: &str, value: &Value| {
            let name = Name::read(key)?;
            Identity::of_json(&name, value).map(|identity| (name, identity))
        };
        let mut found = records.all(read)?;
        let Some(Swap { name, old, new }) = &request.swap else {
            return Some(Answer::Identity(IdentityAnswer::Found(found)));
        };
        let present = found.pop().map(|(_, identity)| identity);
        if present == *old {
            records.write(&name.to_string(), new.as_ref().map(Identity::to_json));
        }
        let is_swapped = present == *old || present == *new;
        Some(Answer::Identity(IdentityAnswer::Swapped(is_swapped)))
    });
    Procedure { owner: request.owner.as_deref(), ..procedure }
}
