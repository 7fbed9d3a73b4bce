//! Writes users, groups, policies and service accounts as a file declares them.

use alloc::collections::{BTreeMap, BTreeSet};
use alloc::string::{String, ToString as _};
use alloc::vec::Vec;

use serde::Serialize;
use serde_json::Value;

use crate::auth::access_key::KeyId;
use crate::auth::identity::{Identity, Label, Name, Owner, ServiceAccount, User};
use crate::base::json::to_value;
use crate::s3::time::XmlTime;

#[derive(Serialize)]
struct PolicyItem<'a> {
    name: &'a str,
    document: Value,
}

#[derive(Serialize)]
struct GroupItem<'a> {
    name: &'a str,
    enabled: bool,
    policies: Vec<&'a str>,
}

#[derive(Serialize)]
struct UserItem<'a> {
    name: &'a str,
    secret: &'a str,
    enabled: bool,
    policies: Vec<&'a str>,
    groups: Vec<&'a str>,
}

#[derive(Serialize)]
struct ServiceAccountItem<'a> {
    id: &'a str,
    secret: &'a str,
    /// It is null if the root key owns the account.
    user: Option<&'a str>,
    policy: Option<Value>,
    /// It is `true` for a backup key, and otherwise null.
    backup: Option<bool>,
    enabled: bool,
    name: &'a str,
    description: &'a str,
    expires: Option<String>,
}

/// The sections that are not empty, with secrets. Single sign-on users are left out with their keys: their next login adds them.
#[must_use]
pub fn sections_of(all: &[(Name, Identity)]) -> BTreeMap<&'static str, Vec<Value>> {
    let mut exported_users = BTreeSet::new();
    for (name, identity) in all {
        if let (Name::Key(id), Identity::User(user)) = (name, identity)
            && user.sign_on.is_none()
        {
            exported_users.insert((id, user.serial));
        }
    }
    let mut sections = BTreeMap::<_, Vec<_>>::new();
    let mut add = |section: &'static str, item: Value| sections.entry(section).or_default().push(item);
    for (name, identity) in all {
        match (name, identity) {
            (Name::Policy(name), Identity::Policy(policy)) => {
                add("policies", to_value(&PolicyItem { name: name.as_str(), document: document(&policy.text) }));
            }
            (Name::Group(name), Identity::Group(group)) => {
                let item =
                    GroupItem { name: name.as_str(), enabled: group.is_enabled, policies: names(&group.policies) };
                add("groups", to_value(&item));
            }
            (Name::Key(id), Identity::User(user)) if user.sign_on.is_none() => add("users", user_item(id, user)),
            (Name::Key(id), Identity::ServiceAccount(account)) => {
                let user = match &account.owner {
                    Owner::Root => None,
                    Owner::User { name, serial } if exported_users.contains(&(name, *serial)) => Some(name),
                    Owner::User { .. } => continue,
                };
                add("service_accounts", service_account_item(id, account, user));
            }
            (_, _) => {}
        }
    }
    sections
}

fn user_item(id: &KeyId, user: &User) -> Value {
    to_value(&UserItem {
        name: id.as_str(),
        secret: user.secret.expose(),
        enabled: user.is_enabled,
        policies: names(&user.policies),
        groups: names(&user.groups),
    })
}

fn service_account_item(id: &KeyId, account: &ServiceAccount, user: Option<&KeyId>) -> Value {
    to_value(&ServiceAccountItem {
        id: id.as_str(),
        secret: account.secret.expose(),
        user: user.map(KeyId::as_str),
        policy: account.policy.as_deref().map(document),
        backup: account.adds_only.then_some(true),
        enabled: account.is_enabled,
        name: &account.name,
        description: &account.description,
        expires: account.expires.map(|time| XmlTime(time).to_string()),
    })
}

fn names(labels: &BTreeSet<Label>) -> Vec<&str> {
    labels.iter().map(Label::as_str).collect()
}

fn document(text: &str) -> Value {
    text.parse().unwrap_or_default()
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::auth::access_key::SecretKey;
    use crate::auth::identity::{Group, NamedPolicy};
    use crate::base::time::WallTime;

    #[test]
    fn the_sections_keep_their_bytes() {
        let now = WallTime::EPOCH;
        let label = |name: &str| name.parse::<Label>().unwrap();
        let id = |name: &str| name.parse::<KeyId>().unwrap();
        let secret = |text: &str| SecretKey::new(text.to_string());
        let text = r#"{"Statement": {"Effect": "Allow", "Action": "s3:*", "Resource": "*"}}"#;
        let policy = NamedPolicy { text: text.into(), created: now, updated: now };
        let group = Group { policies: [label("own")].into(), ..Group::new(now) };
        let user = User { groups: [label("staff")].into(), ..User::new(secret("hush-hush-hush"), 1, now) };
        let nightly = ServiceAccount {
            policy: Some(text.into()),
            adds_only: true,
            expires: Some(WallTime::from_millis(1_893_456_000_000)),
            ..ServiceAccount::new(secret("hush-hush-night"), user.as_owner(&id("ada")), now)
        };
        let plain = ServiceAccount::new(secret("hush-hush-plain"), Owner::Root, now);
        let orphan = ServiceAccount::new(secret("hush-hush-gone"), Owner::User { name: id("ada"), serial: 0 }, now);
        let sections = sections_of(&[
            (Name::Policy(label("own")), Identity::Policy(policy)),
            (Name::Group(label("staff")), Identity::Group(group)),
            (Name::Key(id("ada")), Identity::User(user)),
            (Name::Key(id("nightly")), Identity::ServiceAccount(nightly)),
            (Name::Key(id("orphan")), Identity::ServiceAccount(orphan)),
            (Name::Key(id("plain")), Identity::ServiceAccount(plain)),
        ]);
        let expected = concat!(
            r#"{"groups":[{"enabled":true,"name":"staff","policies":["own"]}],"#,
            r#""policies":[{"document":{"Statement":{"Action":"s3:*","Effect":"Allow","Resource":"*"}},"name":"own"}],"#,
            r#""service_accounts":[{"backup":true,"description":"","enabled":true,"expires":"2030-01-01T00:00:00.000Z","id":"nightly","name":"","policy":{"Statement":{"Action":"s3:*","Effect":"Allow","Resource":"*"}},"secret":"hush-hush-night","user":"ada"},"#,
            r#"{"backup":null,"description":"","enabled":true,"expires":null,"id":"plain","name":"","policy":null,"secret":"hush-hush-plain","user":null}],"#,
            r#""users":[{"enabled":true,"groups":["staff"],"name":"ada","policies":[],"secret":"hush-hush-hush"}]}"#,
        );
        assert_eq!(to_value(&sections).to_string(), expected);
    }
}
