//! Reads the export of MinIO's users, which `mc admin cluster iam export` also downloads, and turns it into [`Item`]s.
//!
//! Nothing here has `Debug`, because the export contains secrets.

use alloc::collections::BTreeMap;
use alloc::format;
use alloc::string::String;
use alloc::vec::Vec;

use serde::Deserialize;
use serde_json::{Map, Value};

use super::ALL_USERS;
pub use super::item::Item;
use super::item::{Declaration, ItemKind};
use crate::base::json::{self, lenient};
use crate::replication::settings::policies::translate_identity_policy;
use crate::replication::settings::{Notes, State};

const REQUIRED_FILES: [&str; 6] = ["policies", "groups", "users", "svcaccts", "group_mappings", "user_mappings"];

const OPTIONAL_FILES: [&str; 3] = ["stsuser_mappings", "unreadable", "unverified"];

/// The claims that show that a service account's owner signs in through LDAP or OpenID.
const EXTERNAL_CLAIMS: [&str; 3] = ["ldapUser", "sub", "roleArn"];

/// A JSON object with the files of the export, by their names without directory and extension.
pub struct Export(pub Value);

/// The parts of the export that the import uses. Each field is one file, with its entries by name.
#[derive(Default, Deserialize)]
#[serde(default)]
pub(super) struct Contents {
    #[serde(deserialize_with = "json::or_default")]
    policies: BTreeMap<String, Value>,
    #[serde(deserialize_with = "lenient::named_objects")]
    groups: BTreeMap<String, Group>,
    #[serde(deserialize_with = "lenient::named_objects")]
    users: BTreeMap<String, User>,
    #[serde(rename = "svcaccts", deserialize_with = "lenient::named_objects")]
    service_accounts: BTreeMap<String, ServiceAccount>,
    #[serde(deserialize_with = "lenient::named_objects")]
    group_mappings: BTreeMap<String, PolicyMapping>,
    #[serde(deserialize_with = "lenient::named_objects")]
    user_mappings: BTreeMap<String, PolicyMapping>,
    /// The policies of users with temporary access keys. They are read only to report names from LDAP or OpenID.
    #[serde(rename = "stsuser_mappings", deserialize_with = "lenient::named_objects")]
    sts_user_mappings: BTreeMap<String, PolicyMapping>,
    /// Only the export of a [volume](crate::replication::volume) has this: the cause for each subject whose files cannot be read.
    #[serde(deserialize_with = "json::or_default")]
    unreadable: Option<BTreeMap<String, String>>,
    /// The unreadable service accounts that MinIO may accept all the same, by their subjects. Only a volume has this, too.
    #[serde(deserialize_with = "json::or_default")]
    unverified: BTreeMap<String, Value>,
}

#[derive(Default, Deserialize)]
#[serde(default)]
struct Group {
    #[serde(deserialize_with = "lenient::strings")]
    members: Vec<String>,
    #[serde(deserialize_with = "json::or_default")]
    status: String,
}

#[derive(Default, Deserialize)]
#[serde(default, rename_all = "camelCase")]
struct User {
    #[serde(deserialize_with = "json::or_default")]
    secret_key: String,
    #[serde(deserialize_with = "json::or_default")]
    status: String,
}

#[derive(Default, Deserialize)]
#[serde(default, rename_all = "camelCase")]
struct ServiceAccount {
    /// The name of its owner.
    #[serde(deserialize_with = "json::or_default")]
    parent: String,
    #[serde(deserialize_with = "json::or_default")]
    secret_key: String,
    #[serde(deserialize_with = "json::or_default")]
    status: String,
    #[serde(deserialize_with = "json::or_default")]
    name: String,
    #[serde(deserialize_with = "json::or_default")]
    description: String,
    /// A time that begins with the year.
    #[serde(deserialize_with = "json::or_default")]
    expiration: String,
    #[serde(deserialize_with = "json::or_default")]
    claims: BTreeMap<String, Value>,
    /// The service account's own policy, which limits the permissions of its owner.
    session_policy: Value,
}

/// The policies that are attached to a user or a group.
#[derive(Default, Deserialize)]
#[serde(default)]
struct PolicyMapping {
    /// Their names, separated by commas.
    #[serde(deserialize_with = "json::or_default")]
    policy: String,
}

impl Export {
    /// Reads the unpacked zip file, given the content of each path.
    ///
    /// # Errors
    /// If a file is missing or damaged. The message quotes nothing from it.
    pub fn read(files: &BTreeMap<String, Vec<u8>>) -> Result<Self, String> {
        let read_object = |name: &str| {
            let bytes = files.get(&format!("iam-assets/{name}.json"))?;
            serde_json::from_slice(bytes).ok().filter(Value::is_object)
        };
        let mut export = Map::new();
        for name in REQUIRED_FILES {
            let file = read_object(name).ok_or_else(|| format!("{name}.json is missing or damaged"))?;
            export.insert(name.into(), file);
        }
        for name in OPTIONAL_FILES {
            export.insert(name.into(), read_object(name).unwrap_or_default());
        }
        Ok(Self(export.into()))
    }

    /// Returns everything that can be imported, with each item after those that it needs. The rest gets notes.
    ///
    /// `root` is the ID of the source's root key, if that is known.
    pub fn items(&self, root: Option<&str>, notes: &mut Notes) -> Vec<Item> {
        self.contents().items(root, notes)
    }

    pub(super) fn contents(&self) -> Contents {
        lenient::object(&self.0)
    }
}

impl Contents {
    pub(super) fn has_policy(&self, name: &str) -> bool {
        self.policies.contains_key(name)
    }

    pub(super) fn has_group(&self, name: &str) -> bool {
        self.groups.contains_key(name)
    }

    /// Whether a user or a service account has this ID.
    pub(super) fn has_access_key(&self, id: &str) -> bool {
        self.users.contains_key(id) || self.service_accounts.contains_key(id)
    }

    /// Whether an account that the export lacks certainly does not exist. A running MinIO sends all files or a broken archive.
    pub(super) fn is_complete(&self) -> bool {
        self.unreadable.as_ref().is_none_or(|subjects| !subjects.contains_key(ALL_USERS))
    }

    /// Whether this service account is left out only because MinIO's root password is not known.
    pub(super) fn is_only_unverified(&self, subject: &str) -> bool {
        self.unverified.contains_key(subject)
    }

    pub(super) fn why_unreadable(&self, item: &Item) -> Option<String> {
        self.unreadable.as_ref()?.get(&item.subject()).cloned()
    }

    /// See [`Export::items`].
    pub(super) fn items(&self, root: Option<&str>, notes: &mut Notes) -> Vec<Item> {
        let mut items = Vec::new();
        for (name, policy) in &self.policies {
            let document = translate_identity_policy(policy, notes.about(ItemKind::Policy.subject(name)));
            let declaration = Declaration::Policy { name: name.clone(), document };
            items.push(Item { name: name.clone(), declaration, needs: Vec::new() });
        }
        // MinIO lists the members of each group, while Lode lists the groups of each user.
        let mut groups_by_user = BTreeMap::<&str, Vec<String>>::new();
        for (name, group) in &self.groups {
            for user in &group.members {
                groups_by_user.entry(user).or_default().push(name.clone());
            }
            let policies = self.attached_policies(self.group_mappings.get(name));
            let needs = subjects(ItemKind::Policy, &policies);
            let declaration = Declaration::Group { name: name.clone(), enabled: group.status == "enabled", policies };
            items.push(Item { name: name.clone(), declaration, needs });
        }
        for (name, user) in &self.users {
            let policies = self.attached_policies(self.user_mappings.get(name));
            let groups = groups_by_user.remove(name.as_str()).unwrap_or_default();
            let needs = [subjects(ItemKind::Policy, &policies), subjects(ItemKind::Group, &groups)].concat();
            let declaration = Declaration::User {
                name: name.clone(),
                secret: user.secret_key.clone(),
                enabled: user.status == "enabled",
                policies,
                groups,
            };
            items.push(Item { name: name.clone(), declaration, needs });
        }
        for (id, account) in &self.service_accounts {
            if let Some(item) = self.service_account_item(id, account, root, notes) {
                items.push(item);
            }
        }
        self.note_external_names(notes);
        items
    }

    /// Leaves out the policies that no longer exist. MinIO ignores those, and a policy of that name in this store would be another.
    fn attached_policies(&self, mapping: Option<&PolicyMapping>) -> Vec<String> {
        let names = mapping.map_or("", |mapping| &mapping.policy).split(',');
        names.map(str::trim).filter(|name| self.has_policy(name)).map(String::from).collect()
    }

    /// Returns `None`, and adds a note, if the service account's owner cannot be imported.
    fn service_account_item(
        &self,
        id: &str,
        account: &ServiceAccount,
        root: Option<&str>,
        notes: &mut Notes,
    ) -> Option<Item> {
        notes.about(ItemKind::ServiceAccount.subject(id));
        let owner = account.parent.as_str();
        if EXTERNAL_CLAIMS.iter().any(|claim| account.claims.contains_key(*claim)) {
            notes.add(State::Lacking, format!("its owner {owner} is from LDAP or OpenID. Create a new access key"));
            return None;
        }
        let is_owned_by_user = self.users.contains_key(owner);
        // A service account without a user gets the permissions of the root key, so its owner must be known to be the root key.
        // One that cannot be read has no known owner, and is reported with its own cause later.
        let is_unreadable =
            self.unreadable.as_ref().is_some_and(|all| all.contains_key(&ItemKind::ServiceAccount.subject(id)));
        if !is_owned_by_user && root != Some(owner) && !is_unreadable {
            let cause = format!("it is left out, because its owner {owner} is not a user");
            // A volume cannot confirm that the given root key was MinIO's.
            match root.filter(|_| self.unreadable.is_none()) {
                Some(_) => notes.add(State::Remark, format!("{cause}. It has no permissions at the source")),
                None => notes.add(State::Differs, format!("{cause}. If that is the root key, import with it")),
            }
            return None;
        }
        // MinIO writes the year 1 or 1970 for a service account that never expires.
        let has_expiry = account.expiration.as_str() > "1971";
        let has_own_policy = !is_blank(&account.session_policy);
        let declaration = Declaration::ServiceAccount {
            id: id.into(),
            secret: account.secret_key.clone(),
            user: is_owned_by_user.then(|| owner.into()),
            enabled: matches!(account.status.as_str(), "on" | "enabled"),
            name: account.name.clone(),
            description: account.description.replace(char::is_control, " "),
            policy: has_own_policy.then(|| translate_identity_policy(&account.session_policy, notes)),
            expires: has_expiry.then(|| account.expiration.clone()),
        };
        let mut needs = Vec::new();
        if is_owned_by_user {
            needs.push(ItemKind::User.subject(owner));
        }
        Some(Item { name: id.into(), declaration, needs })
    }

    /// Reports the names that have policies attached, but are not among MinIO's own users and groups.
    fn note_external_names(&self, notes: &mut Notes) {
        let cause = "names from LDAP or OpenID cannot be given policies";
        for name in self.sts_user_mappings.keys().filter(|name| !self.users.contains_key(*name)) {
            notes.about(ItemKind::User.subject(name)).add(State::Lacking, cause);
        }
        for name in self.group_mappings.keys().filter(|name| !self.has_group(name)) {
            notes.about(ItemKind::Group.subject(name)).add(State::Lacking, cause);
        }
    }
}

/// Whether a service account's policy has no content at all. Only such a policy stands for all permissions of the owner.
fn is_blank(policy: &Value) -> bool {
    match policy.as_object() {
        Some(fields) => fields.values().all(|field| field.is_null() || field == ""),
        None => policy.is_null(),
    }
}

fn subjects(kind: ItemKind, names: &[String]) -> Vec<String> {
    names.iter().map(|name| kind.subject(name)).collect()
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn only_the_keys_of_the_known_root_become_keys_of_the_root() {
        let export = Export(json!({ "svcaccts": {
            "a": { "parent": "root" },
            "b": { "parent": "former-root" },
            "c": { "parent": "root", "claims": { "ldapUser": "uid=root" } },
        }}));
        let outcome = |root| {
            let mut notes = Notes::default();
            let names: String = export.items(root, &mut notes).into_iter().map(|item| item.name).collect();
            (names, notes.all.iter().map(|note| note.state.name()).collect::<Vec<_>>().join(" "))
        };
        assert_eq!(outcome(Some("root")), ("a".into(), "remark lacking".into()));
        assert_eq!(outcome(None), (String::new(), "differs differs lacking".into()));
    }
}
