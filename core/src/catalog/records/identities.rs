//! The records of [users, groups, policies and service accounts](crate::auth::identity).

use alloc::string::{String, ToString as _};

use serde_json::Value;

use super::Procedure;
use crate::auth::identity::{Identity, Name};
use crate::catalog::CatalogAnswer;
use crate::catalog::upkeep::UpkeepAnswer;

/// A request about identities. `Debug` prints no secrets.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct IdentityRequest {
    kind: &'static str,
    /// The text of the name, which a [`Procedure`] borrows.
    key: Option<String>,
    swap: Option<Swap>,
}

#[derive(Debug, Clone, PartialEq, Eq)]
struct Swap {
    name: Name,
    old: Option<Identity>,
    new: Option<Identity>,
}

impl IdentityRequest {
    /// Reads the records about targets. They have a kind of their own, because servers read them often.
    pub const TARGETS: Self = Self { kind: "target", key: None, swap: None };

    /// Reads one record, or all that are not about targets. Answered by [`UpkeepAnswer::Identities`].
    #[must_use]
    pub fn read(only: Option<&Name>) -> Self {
        let kind = if only.and_then(Name::as_target).is_some() { Self::TARGETS.kind } else { "identity" };
        Self { kind, key: only.map(Name::to_string), swap: None }
    }

    /// Replaces a record, if it still is `old`, or is `new` already. `None` stands for no record. Answered by
    /// [`UpkeepAnswer::Swapped`].
    #[must_use]
    pub fn swap(name: Name, old: Option<Identity>, new: Option<Identity>) -> Self {
        let read = Self::read(Some(&name));
        Self { swap: Some(Swap { name, old, new }), ..read }
    }

    /// The record that it may change.
    #[must_use]
    pub const fn changed(&self) -> Option<&Name> {
        if let Some(swap) = &self.swap { Some(&swap.name) } else { None }
    }

    pub(in crate::catalog) const fn reads_all(&self) -> bool {
        self.key.is_none()
    }
}

pub(super) fn identities(request: &IdentityRequest) -> Procedure<'_, CatalogAnswer> {
    Procedure::new(request.kind, request.key.as_deref(), move |records| {
        let read = |key: &str, value: &Value| {
            let name = Name::read(key)?;
            Identity::of_json(&name, value).map(|identity| (name, identity))
        };
        let mut found = records.all(read)?;
        let Some(Swap { name, old, new }) = &request.swap else {
            return Some(CatalogAnswer::Upkeep(UpkeepAnswer::Identities(found)));
        };
        let present = found.pop().map(|(_, identity)| identity);
        if present == *old {
            records.write(&name.to_string(), new.as_ref().map(Identity::to_json));
        }
        Some(CatalogAnswer::Upkeep(UpkeepAnswer::Swapped(present == *old || present == *new)))
    })
}
