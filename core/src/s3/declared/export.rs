//! Writes users, groups, policies and service accounts as a file declares them.

use alloc::collections::{BTreeMap, BTreeSet};
use alloc::string::{String, ToString as _};
use alloc::vec::Vec;

use serde_json::{Value, json};

use crate::auth::identity::{Identity, Label, Name, Owner};
use crate::s3::time::XmlTime;

/// The sections that are not empty, with secrets. Users who sign on are left out with their keys: their next login adds them.
#[must_use]
pub fn sections_of(all: &[(Name, Identity)]) -> BTreeMap<&'static str, Vec<Value>> {
    let names = |labels: &BTreeSet<Label>| labels.iter().map(Label::to_string).collect::<Vec<String>>();
    let document = |text: &String| text.parse::<Value>().unwrap_or_default();
    let users = all.iter().filter_map(|(name, identity)| match (name, identity.as_user()?) {
        (Name::Key(id), user) if user.sign_on.is_none() => Some((id, user.serial)),
        (_, _) => None,
    });
    let (users, mut sections): (BTreeSet<_>, BTreeMap<_, Vec<_>>) = (users.collect(), BTreeMap::new());
    for (name, identity) in all {
        let (section, item) = match (name, identity) {
            (Name::Policy(name), Identity::Policy(policy)) => {
                ("policies", json!({ "name": name.as_str(), "document": document(&policy.text) }))
            }
            (Name::Group(name), Identity::Group(group)) => (
                "groups",
                json!({ "name": name.as_str(), "enabled": group.is_enabled, "policies": names(&group.policies) }),
            ),
            (Name::Key(id), Identity::User(user)) if user.sign_on.is_none() => (
                "users",
                json!({
                    "name": id.as_str(), "secret": user.secret.expose(), "enabled": user.is_enabled,
                    "policies": names(&user.policies), "groups": names(&user.groups),
                }),
            ),
            (Name::Key(id), Identity::ServiceAccount(account)) => {
                let user = match &account.owner {
                    Owner::Root => None,
                    Owner::User { name, serial } if users.contains(&(name, *serial)) => Some(name.as_str()),
                    Owner::User { .. } => continue,
                };
                let item = json!({
                    "id": id.as_str(), "secret": account.secret.expose(), "user": user, "policy": account.policy.as_ref().map(document),
                    "backup": account.adds_only.then_some(true), "enabled": account.is_enabled, "name": account.name,
                    "description": account.description, "expires": account.expires.map(|time| XmlTime(time).to_string()),
                });
                ("service_accounts", item)
            }
            (_, _) => continue,
        };
        sections.entry(section).or_default().push(item);
    }
    sections
}
