//! The policies, groups, users and service accounts that an import creates, in the format of `lode apply`. That format is called a
//! [declared state](crate::s3::declared).

use alloc::format;
use alloc::string::String;
use alloc::vec::Vec;

use serde::Serialize;
use serde_json::Value;

use crate::base::json;

/// In the text of [`declared_state`], the first item is on this line.
pub(super) const FIRST_ITEM_LINE: usize = 2;

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(in crate::replication) enum ItemKind {
    Policy,
    Group,
    User,
    ServiceAccount,
}

/// A policy, group, user or service account. It has no `Debug`, because it may contain a secret.
pub struct Item {
    /// For a service account, this is the ID of its access key.
    pub(super) name: String,
    pub(super) declaration: Declaration,
    /// The [subjects](ItemKind::subject) of the items without which this one could get other permissions than at the source.
    pub(super) needs: Vec<String>,
}

/// One entry of a declared state.
#[derive(Serialize)]
#[serde(untagged)]
pub(super) enum Declaration {
    Policy {
        name: String,
        document: Value,
    },
    Group {
        name: String,
        enabled: bool,
        policies: Vec<String>,
    },
    User {
        name: String,
        secret: String,
        enabled: bool,
        policies: Vec<String>,
        groups: Vec<String>,
    },
    ServiceAccount {
        id: String,
        secret: String,
        /// The owner. Without one, the service account belongs to the root key.
        user: Option<String>,
        enabled: bool,
        name: String,
        description: String,
        /// Without a policy, the service account has all permissions of its owner.
        policy: Option<Value>,
        expires: Option<String>,
    },
}

impl ItemKind {
    /// Each kind depends only on earlier ones.
    const ALL: [Self; 4] = [Self::Policy, Self::Group, Self::User, Self::ServiceAccount];

    /// Names an item, as in `the user ada`. Notes, the import's record and the server's list of changes all use this form.
    pub(in crate::replication) fn subject(self, name: &str) -> String {
        let noun = match self {
            Self::Policy => "policy",
            Self::Group => "group",
            Self::User => "user",
            Self::ServiceAccount => "service account",
        };
        format!("the {noun} {name}")
    }

    /// The field of a declared state that lists the items of this kind.
    const fn list_name(self) -> &'static str {
        match self {
            Self::Policy => "policies",
            Self::Group => "groups",
            Self::User => "users",
            Self::ServiceAccount => "service_accounts",
        }
    }
}

impl Item {
    const fn kind(&self) -> ItemKind {
        match self.declaration {
            Declaration::Policy { .. } => ItemKind::Policy,
            Declaration::Group { .. } => ItemKind::Group,
            Declaration::User { .. } => ItemKind::User,
            Declaration::ServiceAccount { .. } => ItemKind::ServiceAccount,
        }
    }

    pub(super) fn subject(&self) -> String {
        self.kind().subject(&self.name)
    }

    pub(super) const fn is_access_key(&self) -> bool {
        matches!(self.kind(), ItemKind::User | ItemKind::ServiceAccount)
    }
}

/// Writes the items as the JSON text that `lode apply` takes.
///
/// The server names only the line of a mistake. So each item is on a line of its own, from the second line on, and this function
/// joins the lines by hand. If the items are ordered by kind, as an export returns them, the lines have the same order.
#[must_use]
pub fn declared_state(items: &[Item]) -> String {
    let lists = ItemKind::ALL.map(|kind| {
        let of_kind = items.iter().filter(|item| item.kind() == kind);
        let lines: Vec<_> = of_kind.map(|item| format!("\n{}", json::to_value(&item.declaration))).collect();
        format!("\"{}\":[{}]", kind.list_name(), lines.join(","))
    });
    format!("{{{}}}", lists.join(","))
}
