//! The JSON in which [identities](Identity) are stored.
//!
//! A record is a JSON object whose field `kind` says what it is. Its other fields are those of a struct:
//!
//! | name of the record | `kind` | struct |
//! |---|---|---|
//! | `key NAME` | `user` | [`StoredUser`] |
//! | `key ID` | `service account` | [`StoredServiceAccount`] |
//! | `group NAME` | `group` | [`StoredGroup`] |
//! | `policy NAME` | `policy` | [`StoredPolicy`] |
//! | `tokens` | `tokens` | [`StoredTokenSecret`] |
//!
//! Times are milliseconds since 1970. The module [`json`] explains the attributes that say how strictly a field is read.
//!
//! An unchanged record must keep its exact bytes in every release, because an import compares digests of them to detect local
//! changes. Fields that were added to users and service accounts later are therefore omitted unless they are set.

use alloc::collections::BTreeSet;
use alloc::string::{String, ToString as _};
use alloc::vec::Vec;
use core::ops::Not;

use serde::{Deserialize, Serialize};
use serde_json::Value;

use super::{Group, Identity, Label, Name, NamedPolicy, Owner, ServiceAccount, SignIn, SignOn, User};
use crate::auth::access_key::SecretKey;
use crate::auth::claims::{Profile, StoredClaims};
use crate::base::json::{self, FieldError, or_default};
use crate::base::time::WallTime;

/// The stored form of [`Owner::Root`].
const ROOT_OWNER: &str = "root";

impl Identity {
    /// Returns the stored form, which includes any secret.
    #[must_use]
    pub fn to_json(&self) -> Value {
        match self {
            Self::User(user) => json::to_value(&StoredUser::new(user)),
            Self::ServiceAccount(account) => json::to_value(&StoredServiceAccount::new(account)),
            Self::Group(group) => json::to_value(&StoredGroup::new(group)),
            Self::Policy(policy) => json::to_value(&StoredPolicy::new(policy)),
            Self::Tokens(secret) => json::to_value(&StoredTokenSecret { secret: secret.expose().into() }),
        }
    }

    /// Reads the stored form of the identity with this name. A record whose kind does not match its name is an error.
    pub(crate) fn from_json(name: &Name, value: &Value) -> Result<Self, FieldError> {
        Ok(match (name, json::read_kind(value)?.as_str()) {
            (Name::Key(_), "user") => Self::User(json::read::<StoredUser>(value)?.into_user()?),
            (Name::Key(_), "service account") => {
                Self::ServiceAccount(json::read::<StoredServiceAccount>(value)?.into_service_account()?)
            }
            (Name::Group(_), "group") => Self::Group(json::read::<StoredGroup>(value)?.into_group()?),
            (Name::Policy(_), "policy") => Self::Policy(json::read::<StoredPolicy>(value)?.into_policy()),
            (Name::Tokens, "tokens") => Self::Tokens(SecretKey::new(json::read::<StoredTokenSecret>(value)?.secret)),
            _ => return Err(FieldError::invalid("kind")),
        })
    }
}

impl Owner {
    /// Returns the field `owner` of a service account's record. Catalogs find the accounts of an owner by its text.
    pub(crate) fn to_json(&self) -> Value {
        json::to_value(&StoredOwner::new(self))
    }
}

#[derive(Serialize, Deserialize)]
#[serde(tag = "kind", rename = "user")]
struct StoredUser {
    secret: String,
    serial: u64,
    enabled: bool,
    policies: Vec<String>,
    groups: Vec<String>,
    #[serde(deserialize_with = "Option::deserialize")]
    sign_on: Option<StoredSignOn>,
    created: u64,
    updated: u64,
}

impl StoredUser {
    fn new(user: &User) -> Self {
        let User { secret, serial, is_enabled, policies, groups, sign_on, created, updated } = user;
        Self {
            secret: secret.expose().into(),
            serial: *serial,
            enabled: *is_enabled,
            policies: label_texts(policies),
            groups: label_texts(groups),
            sign_on: sign_on.as_ref().map(StoredSignOn::new),
            created: created.as_millis(),
            updated: updated.as_millis(),
        }
    }

    fn into_user(self) -> Result<User, FieldError> {
        Ok(User {
            secret: SecretKey::new(self.secret),
            serial: self.serial,
            is_enabled: self.enabled,
            policies: parse_labels("policies", &self.policies)?,
            groups: parse_labels("groups", &self.groups)?,
            sign_on: self.sign_on.map(StoredSignOn::into_sign_on),
            created: WallTime::from_millis(self.created),
            updated: WallTime::from_millis(self.updated),
        })
    }
}

#[derive(Serialize, Deserialize)]
struct StoredSignOn {
    name: String,
    claims: Profile,
    issued: u64,
    #[serde(skip_serializing_if = "Option::is_none")]
    settings: Option<String>,
}

impl StoredSignOn {
    fn new(sign_on: &SignOn) -> Self {
        let SignOn { name, claims, issued, settings } = sign_on.clone();
        Self { name, claims, issued: issued.as_millis(), settings }
    }

    fn into_sign_on(self) -> SignOn {
        let Self { name, claims, issued, settings } = self;
        SignOn { name, claims, issued: WallTime::from_millis(issued), settings }
    }
}

#[derive(Serialize, Deserialize)]
#[serde(tag = "kind", rename = "service account")]
struct StoredServiceAccount {
    secret: String,
    owner: StoredOwner,
    #[serde(deserialize_with = "Option::deserialize")]
    policy: Option<String>,
    adds_only: bool,
    enabled: bool,
    name: String,
    description: String,
    #[serde(deserialize_with = "Option::deserialize")]
    expires: Option<u64>,
    created: u64,
    #[serde(skip_serializing_if = "Option::is_none")]
    sign_in: Option<StoredSignIn>,
    #[serde(default, deserialize_with = "or_default", skip_serializing_if = "Not::not")]
    self_named: bool,
}

impl StoredServiceAccount {
    fn new(account: &ServiceAccount) -> Self {
        Self {
            secret: account.secret.expose().into(),
            owner: StoredOwner::new(&account.owner),
            policy: account.policy.clone(),
            adds_only: account.adds_only,
            enabled: account.is_enabled,
            name: account.name.clone(),
            description: account.description.clone(),
            expires: account.expires.map(WallTime::as_millis),
            created: account.created.as_millis(),
            sign_in: account.sign_in.as_ref().map(StoredSignIn::new),
            self_named: account.is_self_named,
        }
    }

    fn into_service_account(self) -> Result<ServiceAccount, FieldError> {
        Ok(ServiceAccount {
            secret: SecretKey::new(self.secret),
            owner: self.owner.into_owner()?,
            policy: self.policy,
            adds_only: self.adds_only,
            is_enabled: self.enabled,
            name: self.name,
            description: self.description,
            expires: self.expires.map(WallTime::from_millis),
            created: WallTime::from_millis(self.created),
            sign_in: self.sign_in.map(StoredSignIn::into_sign_in).transpose()?,
            is_self_named: self.self_named,
        })
    }
}

#[derive(Serialize, Deserialize)]
#[serde(untagged)]
enum StoredOwner {
    /// The only valid keyword is [`ROOT_OWNER`].
    Keyword(String),
    User {
        name: String,
        serial: u64,
    },
}

impl StoredOwner {
    fn new(owner: &Owner) -> Self {
        match owner {
            Owner::Root => Self::Keyword(ROOT_OWNER.into()),
            Owner::User { name, serial } => Self::User { name: name.to_string(), serial: *serial },
        }
    }

    fn into_owner(self) -> Result<Owner, FieldError> {
        match self {
            Self::Keyword(keyword) if keyword == ROOT_OWNER => Ok(Owner::Root),
            Self::Keyword(_) => Err(FieldError::invalid("owner")),
            Self::User { name, serial } => Ok(Owner::User { name: json::parse_field("owner", &name)?, serial }),
        }
    }
}

/// Session tokens contain these two fields as well.
#[derive(Serialize, Deserialize)]
pub(in crate::auth) struct StoredSignIn {
    /// The names of the policies that the sign-in has granted.
    #[serde(rename = "named")]
    pub(in crate::auth) policies: Vec<String>,
    pub(in crate::auth) claims: Option<StoredClaims>,
}

impl StoredSignIn {
    pub(in crate::auth) fn new(sign_in: &SignIn) -> Self {
        Self { policies: label_texts(&sign_in.policies), claims: sign_in.claims.as_ref().map(StoredClaims::new) }
    }

    pub(in crate::auth) fn into_sign_in(self) -> Result<SignIn, FieldError> {
        Ok(SignIn {
            policies: parse_labels("named", &self.policies)?,
            claims: self.claims.map(StoredClaims::into_claims),
        })
    }
}

#[derive(Serialize, Deserialize)]
#[serde(tag = "kind", rename = "group")]
struct StoredGroup {
    enabled: bool,
    policies: Vec<String>,
    updated: u64,
}

impl StoredGroup {
    fn new(group: &Group) -> Self {
        let Group { is_enabled, policies, updated } = group;
        Self { enabled: *is_enabled, policies: label_texts(policies), updated: updated.as_millis() }
    }

    fn into_group(self) -> Result<Group, FieldError> {
        Ok(Group {
            is_enabled: self.enabled,
            policies: parse_labels("policies", &self.policies)?,
            updated: WallTime::from_millis(self.updated),
        })
    }
}

#[derive(Serialize, Deserialize)]
#[serde(tag = "kind", rename = "policy")]
struct StoredPolicy {
    text: String,
    created: u64,
    updated: u64,
}

impl StoredPolicy {
    fn new(policy: &NamedPolicy) -> Self {
        let NamedPolicy { text, created, updated } = policy;
        Self { text: text.clone(), created: created.as_millis(), updated: updated.as_millis() }
    }

    fn into_policy(self) -> NamedPolicy {
        NamedPolicy {
            text: self.text,
            created: WallTime::from_millis(self.created),
            updated: WallTime::from_millis(self.updated),
        }
    }
}

#[derive(Serialize, Deserialize)]
#[serde(tag = "kind", rename = "tokens")]
struct StoredTokenSecret {
    secret: String,
}

/// A `Label` is the name of a group or a policy.
fn label_texts(labels: &BTreeSet<Label>) -> Vec<String> {
    labels.iter().map(Label::to_string).collect()
}

fn parse_labels(field: &'static str, texts: &[String]) -> Result<BTreeSet<Label>, FieldError> {
    texts.iter().map(|text| json::parse_field(field, text)).collect()
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;
    use serde_json::json;

    use super::*;
    use crate::auth::access_key::KeyId;
    use crate::auth::claims::TokenClaims;

    #[test]
    fn an_error_names_the_field_and_quotes_no_value() {
        let name = Name::read("key alice").unwrap();
        let user = Identity::User(User::new(SecretKey::new("s3cret".into()), 1, WallTime::EPOCH));
        for (field, wrong, message) in [
            ("kind", json!("s3cret"), "the field kind is invalid"),
            ("secret", json!(12_345_678), "the field secret is invalid"),
            ("serial", json!("s3cret"), "the field serial is invalid"),
            ("groups", json!(["s3,cret"]), "the field groups is invalid"),
            ("sign_on", json!({ "name": "", "claims": {} }), "the field sign_on.issued is missing"),
            ("sign_on", json!({ "claims": { "s3cret": 1 } }), "the field sign_on.claims is invalid"),
        ] {
            let mut stored = user.to_json();
            stored[field] = wrong;
            assert_eq!(Identity::from_json(&name, &stored).unwrap_err().to_string(), message);
        }
        assert_eq!(Identity::from_json(&name, &json!("s3cret")).unwrap_err().to_string(), "the JSON value is invalid");
    }

    proptest! {
        #[test]
        fn a_record_is_read_as_it_was_written_and_only_under_a_name_of_its_kind(
            label in "[^,\\pC\\s]{1,20}( [a-z])?", text in ".{0,30}", number: u64, flag: bool,
        ) {
            let label: Label = label.parse().unwrap();
            let id: KeyId = "alice".parse().unwrap();
            let secret = SecretKey::new(text.clone());
            let now = WallTime::from_millis(number);
            let claims = Profile::from([("email".into(), [text.clone()].into())]);
            let sign_in = flag.then(|| SignIn { policies: [label.clone()].into(), claims: Some(TokenClaims::from_profile(&claims)) });
            let settings = number.is_multiple_of(2).then(|| text.clone());
            let sign_on = flag.then(|| SignOn { name: text.clone(), claims, issued: now, settings });
            let user = User { groups: [label.clone()].into(), sign_on, ..User::new(secret.clone(), number, now) };
            let owner = if flag { Owner::Root } else { user.as_owner(&id) };
            let account = ServiceAccount {
                policy: flag.then(|| text.clone()),
                expires: flag.then_some(now),
                adds_only: flag,
                sign_in,
                is_self_named: flag,
                ..ServiceAccount::new(secret.clone(), owner, now)
            };
            let all = [
                (Name::Key(id.clone()), Identity::User(user)),
                (Name::Key(id), Identity::ServiceAccount(account)),
                (Name::Group(label.clone()), Identity::Group(Group { is_enabled: flag, ..Group::new(now) })),
                (Name::Policy(label), Identity::Policy(NamedPolicy { text, created: now, updated: now })),
                (Name::Tokens, Identity::Tokens(secret)),
            ];
            for (name, identity) in &all {
                prop_assert_eq!(Name::read(&name.to_string()), Some(name.clone()));
                for (other, _) in &all {
                    prop_assert_eq!(Identity::from_json(other, &identity.to_json()).ok(), (other == name).then(|| identity.clone()));
                }
            }
        }
    }
}
