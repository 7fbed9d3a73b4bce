//! The policies, groups, users and service accounts that this store has before the import changes anything.

use alloc::collections::BTreeMap;
use alloc::format;
use alloc::string::String;
use alloc::vec::Vec;

use serde::{Deserialize, Serialize};
use serde_json::Value;

use super::item::{Declaration, Item, ItemKind};
use crate::base::json::{self, lenient};
use crate::base::name::escape::{escape_except, is_unreserved};
use crate::replication::admin::{self, Caller};
use crate::replication::settings::policies::sorted;
use crate::s3::client::{Error, Store};

pub(super) struct Existing {
    /// The access key with which the import calls this store.
    pub(super) caller: Caller,
    /// The document of each policy, by name.
    pub(super) policies: BTreeMap<String, Value>,
    pub(super) groups: Vec<String>,
    users: BTreeMap<String, User>,
    /// The service accounts, by the name of their user or the ID of the root key.
    keys_by_owner: BTreeMap<String, OwnedKeys>,
}

#[derive(Default, Deserialize)]
#[serde(default, rename_all = "camelCase")]
struct User {
    #[serde(deserialize_with = "json::or_default")]
    status: String,
    /// This is `null`, unless the user signs in through an identity provider.
    signs_on_as: Value,
}

#[derive(Default, Deserialize)]
#[serde(default, rename_all = "camelCase")]
struct OwnedKeys {
    #[serde(deserialize_with = "lenient::objects")]
    service_accounts: Vec<ServiceAccount>,
}

#[derive(Default, Deserialize)]
#[serde(default, rename_all = "camelCase")]
struct ServiceAccount {
    #[serde(deserialize_with = "json::or_default")]
    access_key: Option<String>,
    #[serde(deserialize_with = "json::or_default")]
    account_status: String,
}

/// The body of `update-service-account`.
#[derive(Serialize)]
#[serde(rename_all = "camelCase")]
struct StatusUpdate {
    new_status: &'static str,
}

/// A user or a service account that is enabled in this store.
pub(super) struct ActiveKey<'a> {
    pub(super) kind: ItemKind,
    pub(super) id: &'a str,
    /// Such a service account cannot sign requests now, but can again once the import enables its owner.
    pub(super) has_disabled_owner: bool,
}

impl Existing {
    pub(super) async fn read(here: &Store) -> Result<Self, Error> {
        let caller = admin::whoami(here).await?;
        let policies = admin::get(here, "/-/admin/list-canned-policies").await?;
        let groups = admin::get_value(here, "/-/admin/groups").await?;
        let users = admin::get_value(here, "/-/admin/list-users").await?;
        let keys_by_owner = admin::get_value(here, "/-/admin/list-access-keys-bulk?all=true").await?;
        Ok(Self {
            caller,
            policies,
            groups: lenient::string_items(&groups),
            users: lenient::object_members(&users),
            keys_by_owner: lenient::object_members(&keys_by_owner),
        })
    }

    /// Whether the import itself depends on the user or service account with this name. An item that would change it is refused,
    /// so that the import cannot lock itself out.
    pub(super) fn is_caller(&self, name: &str) -> bool {
        self.caller.id.as_deref() == Some(name) || self.caller.principal == name
    }

    /// Whether the item is a policy that this store has with the same content.
    pub(super) fn has_equal_policy(&self, item: &Item) -> bool {
        let Declaration::Policy { name, document } = &item.declaration else { return false };
        self.policies.get(name).is_some_and(|existing| sorted(existing.clone()) == *document)
    }

    /// The enabled users, and then the enabled service accounts. This leaves out the import's own access key, and people who sign
    /// in through an identity provider together with their service accounts.
    pub(super) fn active_keys(&self) -> Vec<ActiveKey<'_>> {
        let is_disabled = |user: &User| user.status == "disabled";
        let is_local = |user: &User| user.signs_on_as.is_null();
        let mut keys = Vec::new();
        for (name, user) in &self.users {
            if is_local(user) && !is_disabled(user) {
                keys.push(ActiveKey { kind: ItemKind::User, id: name, has_disabled_owner: false });
            }
        }
        for (owner, owned) in &self.keys_by_owner {
            // The root key owns service accounts too, but is not among the users.
            let owner = self.users.get(owner);
            if !owner.is_none_or(is_local) {
                continue;
            }
            let has_disabled_owner = owner.is_some_and(is_disabled);
            for account in &owned.service_accounts {
                if account.account_status == "on"
                    && let Some(id) = &account.access_key
                {
                    keys.push(ActiveKey { kind: ItemKind::ServiceAccount, id, has_disabled_owner });
                }
            }
        }
        keys.retain(|key| !self.is_caller(key.id));
        keys
    }
}

impl ActiveKey<'_> {
    pub(super) async fn disable(&self, here: &Store) -> Result<(), Error> {
        let id = escape_except(self.id.as_bytes(), is_unreserved);
        if self.kind == ItemKind::User {
            let path = format!("/-/admin/set-user-status?accessKey={id}&status=disabled");
            admin::call(here, "PUT", &path, Vec::new()).await?;
        } else {
            let path = format!("/-/admin/update-service-account?accessKey={id}");
            admin::call(here, "POST", &path, json::to_bytes(&StatusUpdate { new_status: "off" })).await?;
        }
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_status_update_keeps_its_bytes() {
        assert_eq!(json::to_bytes(&StatusUpdate { new_status: "off" }), br#"{"newStatus":"off"}"#);
    }
}
