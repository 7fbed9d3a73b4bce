//! Reads MinIO's export of its users, as items of a [declared state](crate::s3::declared).

use alloc::collections::BTreeMap;
use alloc::format;
use alloc::string::String;
use alloc::vec::Vec;

use serde_json::{Value, json};

use crate::replication::settings::policies::{items, of_identity};
use crate::replication::settings::{Notes, State};

/// The lists of a declared state, and what its changes call their items. Each depends only on earlier ones.
pub(super) const LISTS: [(&str, &str); 4] =
    [("policies", "policy"), ("groups", "group"), ("users", "user"), ("service_accounts", "service account")];

/// The files of the export, by their names without folder and ending. There is no `Debug`, because they have secrets.
pub struct Export(pub Value);

/// A policy, group, user or service account.
pub struct Item {
    pub(super) kind: &'static str,
    pub(super) name: String,
    pub(super) declared: Value,
    /// The subjects of the items without which it could have other rights.
    pub(super) needs: Vec<String>,
}

pub(super) fn subject(kind: &str, name: &str) -> String {
    format!("the {kind} {name}")
}

pub(super) fn members(object: &Value) -> impl Iterator<Item = (&String, &Value)> {
    object.as_object().into_iter().flatten()
}

impl Export {
    /// # Errors
    /// If a file is missing or damaged. The message repeats nothing of it.
    pub fn read(files: &BTreeMap<String, Vec<u8>>) -> Result<Self, String> {
        let read = |name: &str| {
            let file =
                files.get(&format!("iam-assets/{name}.json")).and_then(|bytes| serde_json::from_slice(bytes).ok());
            let file = file.filter(Value::is_object).or_else(|| name.starts_with("sts").then_some(Value::Null));
            file.map(|file| (String::from(name), file)).ok_or_else(|| format!("{name}.json is missing or damaged"))
        };
        let names = ["policies", "groups", "users", "svcaccts", "group_mappings", "user_mappings", "stsuser_mappings"];
        names.into_iter().map(read).collect::<Result<_, _>>().map(Self)
    }

    pub(super) fn has(&self, file: &str, name: &str) -> bool {
        self.0[file].get(name).is_some()
    }

    /// All that can come, each behind what it needs. `root` is the id of the source's root key, if that is known.
    pub fn items(&self, root: Option<&str>, notes: &mut Notes) -> Vec<Item> {
        let (mut all, mut groups_of) = (Vec::new(), BTreeMap::<&str, Vec<&str>>::new());
        let subjects = |kind, names: &[&str]| names.iter().map(|name| subject(kind, name)).collect::<Vec<_>>();
        for (name, policy) in members(&self.0["policies"]) {
            let declared =
                json!({ "name": name, "document": of_identity(policy, notes.about(subject("policy", name))) });
            all.push(Item { kind: "policy", name: name.clone(), declared, needs: Vec::new() });
        }
        for (name, group) in members(&self.0["groups"]) {
            for user in items(&group["members"]).iter().filter_map(Value::as_str) {
                groups_of.entry(user).or_default().push(name);
            }
            let policies = self.attached("group_mappings", name);
            let declared = json!({ "name": name, "enabled": group["status"] == "enabled", "policies": policies });
            all.push(Item { kind: "group", name: name.clone(), declared, needs: subjects("policy", &policies) });
        }
        for (name, user) in members(&self.0["users"]) {
            let (policies, groups) =
                (self.attached("user_mappings", name), groups_of.remove(&**name).unwrap_or_default());
            let declared = json!({
                "name": name, "secret": user["secretKey"].as_str().unwrap_or_default(),
                "enabled": user["status"] == "enabled", "policies": policies, "groups": groups,
            });
            let needs = [subjects("policy", &policies), subjects("group", &groups)].concat();
            all.push(Item { kind: "user", name: name.clone(), declared, needs });
        }
        all.extend(members(&self.0["svcaccts"]).filter_map(|(id, account)| self.account(id, account, root, notes)));
        for (file, own, kind) in [("stsuser_mappings", "users", "user"), ("group_mappings", "groups", "group")] {
            for (name, _) in members(&self.0[file]).filter(|(name, _)| !self.has(own, name)) {
                notes
                    .about(subject(kind, name))
                    .add(State::Lacking, "names from LDAP or OpenID cannot be given policies");
            }
        }
        all
    }

    /// MinIO ignores a policy that no longer exists. One of that name here is another.
    fn attached(&self, file: &str, name: &str) -> Vec<&str> {
        let names = self.0[file][name]["policy"].as_str().unwrap_or_default().split(',');
        names.map(str::trim).filter(|policy| self.has("policies", policy)).collect()
    }

    fn account(&self, id: &str, account: &Value, root: Option<&str>, notes: &mut Notes) -> Option<Item> {
        let (kind, text) = ("service account", |name: &str| account[name].as_str().unwrap_or_default());
        let (notes, parent) = (notes.about(subject(kind, id)), text("parent"));
        if ["ldapUser", "sub", "roleArn"].iter().any(|claim| account["claims"].get(claim).is_some()) {
            notes.add(State::Lacking, format!("its owner {parent} is from LDAP or OpenID. Create a new access key"));
            return None;
        }
        let user = self.has("users", parent).then_some(parent);
        if user.is_none() && root != Some(parent) {
            let (state, why) = root.map_or((State::Differs, "If that is the root key, import with it"), |_| {
                (State::Remark, "It has no permissions at the source")
            });
            notes.add(state, format!("it is left out, because its owner {parent} is not a user. {why}"));
            return None;
        }
        // Only a wholly blank policy stands for the rights of the owner.
        let policy = &account["sessionPolicy"];
        let is_blank =
            policy.is_null() || (policy.is_object() && members(policy).all(|(_, part)| part.is_null() || part == ""));
        let declared = json!({
            "id": id, "secret": text("secretKey"), "user": user, "enabled": matches!(text("status"), "on" | "enabled"),
            "name": text("name"), "description": text("description").replace(char::is_control, " "),
            "policy": (!is_blank).then(|| of_identity(policy, notes)),
            // The years 1 and 1970 stand for no end.
            "expires": Some(text("expiration")).filter(|end| *end > "1971"),
        });
        Some(Item { kind, name: id.into(), declared, needs: user.iter().map(|user| subject("user", user)).collect() })
    }
}

#[cfg(test)]
mod tests {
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
