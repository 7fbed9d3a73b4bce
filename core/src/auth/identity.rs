//! Users, groups, named policies, service accounts and [targets](super::target), as the catalog and the change log store them.
//!
//! Each is one record, and each change replaces one record. So a record names what it depends on, and never the other way round:
//! a user names their groups and policies, and a service account its owner.
//!
//! | name | members of the JSON object, besides `kind` |
//! |---|---|
//! | `key NAME`, kind `user` | `secret`, `serial`, `enabled`, `policies`, `groups`, `sign_on`, `created`, `updated` |
//! | `key ID`, kind `service account` | `secret`, `owner`, `policy`, `adds_only`, `enabled`, `name`, `description`, `expires`, `created`; optionally `sign_in`, `self_named` |
//! | `group NAME` | `enabled`, `policies`, `updated` |
//! | `policy NAME` | `text`, `created`, `updated` |
//! | `tokens` | `secret` |
//! | `target ID`, kind `target` or `replica` | `settings` |
//! | `progress ID` | `catalog`, `until`, `gap`, `resend` |
//! | `progress ID`, kind `standing` | `bucket`, `url`, `catalog`, `terms`, `keeps_versions`, `due`, `scan`, `held`, `agreed` |
//! | `import bucket NAME` | `site`, `source`, `changed_keys`, `settings` |
//! | `import users` | `digests` |
//!
//! Times are milliseconds since 1970.

use alloc::collections::BTreeSet;
use alloc::string::{String, ToString as _};
use alloc::sync::Arc;
use alloc::vec::Vec;
use core::fmt;
use core::str::FromStr;

use serde_json::{Value, json};
use smol_str::SmolStr;

use super::access_key::{KeyId, SecretKey};
use super::claims::{Profile, TokenClaims};
use super::import_record::{Digests, ImportedBucket, read_digests};
use super::replica::{Replica, Standing};
use super::target::{Progress, Target, TargetId};
use crate::base::time::WallTime;
use crate::object::Bucket;

/// The most policies of one user or group, and the most groups of one user.
pub const MAX_ATTACHED: usize = 64;

/// The name of a group or a policy: 1 to 128 bytes without control characters and commas, and without a space at either end.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub struct Label(SmolStr);

/// A text is no [`Label`].
#[derive(Debug, Clone, Copy, PartialEq, Eq, thiserror::Error)]
#[error("a group or policy name must have 1 to 128 bytes, no commas or line breaks, and no space at its start or end")]
pub struct LabelError;

/// The name of a record.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub enum Name {
    /// Users and service accounts share their names, because both sign with them.
    Key(KeyId),
    Group(Label),
    Policy(Label),
    Tokens,
    Target(TargetId),
    Progress(TargetId),
    ImportedBucket(Bucket),
    ImportedUsers,
}

/// A record. `Debug` prints no secrets.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Identity {
    User(User),
    ServiceAccount(ServiceAccount),
    Group(Group),
    Policy(NamedPolicy),
    /// The random secret from which all [temporary keys](super::token) are made. No client ever sees it.
    Tokens(SecretKey),
    Target(Arc<Target>),
    Progress(Progress),
    Replica(Arc<Replica>),
    Standing(Arc<Standing>),
    ImportedBucket(Arc<ImportedBucket>),
    /// The digests cover secrets, so they would help to guess a weak one.
    ImportedUsers(Digests),
}

#[derive(Debug, Clone, PartialEq, Eq)]
pub struct User {
    /// Nobody knows that of a user who signs on through a provider. It proves their sessions and links.
    pub secret: SecretKey,
    /// A random number that tells this user from earlier ones of the same name.
    pub serial: u64,
    pub is_enabled: bool,
    pub policies: BTreeSet<Label>,
    pub groups: BTreeSet<Label>,
    pub sign_on: Option<SignOn>,
    pub created: WallTime,
    pub updated: WallTime,
}

/// What a provider of single sign-on has last said about a user.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct SignOn {
    /// As people know them.
    pub name: String,
    pub claims: Profile,
    /// When it said so. An older token changes nothing.
    pub issued: WallTime,
    /// A digest of the provider's settings at that time. Records from before catalog schema 14 have none.
    pub settings: Option<String>,
}

/// What one single sign-on has granted. Credentials that come from it never get more, whatever later sign-ins say.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct SignIn {
    pub policies: BTreeSet<Label>,
    /// Most presigned URLs of the console have none, nor do session tokens from before catalog schema 14.
    pub claims: Option<TokenClaims>,
}

impl SignIn {
    pub(super) fn to_json(&self) -> Value {
        let named: Vec<_> = self.policies.iter().map(Label::as_str).collect();
        json!({ "named": named, "claims": self.claims.as_ref().map(TokenClaims::to_json) })
    }

    pub(super) fn from_json(value: &Value) -> Option<Self> {
        Some(Self {
            policies: list(&value["named"])?,
            claims: optional(&value["claims"], TokenClaims::from_json).ok()?,
        })
    }
}

/// A key for a program. It has the rights that its owner has now, or fewer.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct ServiceAccount {
    pub secret: SecretKey,
    pub owner: Owner,
    /// A policy that must allow each request, too.
    pub policy: Option<String>,
    /// Whether it may replace and delete an object only if that stays as an old version.
    pub adds_only: bool,
    pub is_enabled: bool,
    pub name: String,
    pub description: String,
    pub expires: Option<WallTime>,
    pub created: WallTime,
    /// The single sign-on with which its owner has obtained its secret.
    pub sign_in: Option<SignIn>,
    /// Whether a user who is not an administrator has chosen its ID. It then gives way to a user that a file declares.
    pub is_self_named: bool,
}

#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Owner {
    /// Whatever the root key is now.
    Root,
    User {
        name: KeyId,
        serial: u64,
    },
}

#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Group {
    pub is_enabled: bool,
    pub policies: BTreeSet<Label>,
    pub updated: WallTime,
}

#[derive(Debug, Clone, PartialEq, Eq)]
pub struct NamedPolicy {
    pub text: String,
    pub created: WallTime,
    pub updated: WallTime,
}

impl Identity {
    /// Whether the change log must encrypt it.
    #[must_use]
    pub const fn has_secret(&self) -> bool {
        matches!(
            self,
            Self::User(_)
                | Self::ServiceAccount(_)
                | Self::Tokens(_)
                | Self::Target(_)
                | Self::Replica(_)
                | Self::ImportedUsers(_)
        )
    }

    #[must_use]
    pub const fn as_user(&self) -> Option<&User> {
        if let Self::User(user) = self { Some(user) } else { None }
    }

    #[must_use]
    pub const fn as_service_account(&self) -> Option<&ServiceAccount> {
        if let Self::ServiceAccount(account) = self { Some(account) } else { None }
    }

    #[must_use]
    pub const fn as_group(&self) -> Option<&Group> {
        if let Self::Group(group) = self { Some(group) } else { None }
    }

    #[must_use]
    pub const fn as_policy(&self) -> Option<&NamedPolicy> {
        if let Self::Policy(policy) = self { Some(policy) } else { None }
    }

    #[must_use]
    pub const fn as_progress(&self) -> Option<Progress> {
        if let Self::Progress(progress) = self { Some(*progress) } else { None }
    }

    /// The same, with this time of its last change if it keeps one.
    #[must_use]
    pub fn updated_at(mut self, now: WallTime) -> Self {
        match &mut self {
            Self::User(User { updated, .. })
            | Self::Group(Group { updated, .. })
            | Self::Policy(NamedPolicy { updated, .. }) => {
                *updated = now;
            }
            Self::ServiceAccount(_)
            | Self::Tokens(_)
            | Self::Target(_)
            | Self::Progress(_)
            | Self::Replica(_)
            | Self::Standing(_)
            | Self::ImportedBucket(_)
            | Self::ImportedUsers(_) => {}
        }
        self
    }

    /// The stored form, with its secret.
    #[must_use]
    pub fn to_json(&self) -> Value {
        let texts = |labels: &BTreeSet<Label>| labels.iter().map(Label::to_string).collect::<Vec<_>>();
        match self {
            Self::User(User { secret, serial, is_enabled, policies, groups, sign_on, created, updated }) => json!({
                "kind": "user", "secret": secret.expose(), "serial": serial, "enabled": is_enabled,
                "policies": texts(policies), "groups": texts(groups),
                "sign_on": sign_on.as_ref().map(sign_on_to_json),
                "created": created.as_millis(), "updated": updated.as_millis(),
            }),
            Self::ServiceAccount(account) => account.to_json(),
            Self::Group(Group { is_enabled, policies, updated }) => {
                json!({ "kind": "group", "enabled": is_enabled, "policies": texts(policies), "updated": updated.as_millis() })
            }
            Self::Policy(NamedPolicy { text, created, updated }) => {
                json!({ "kind": "policy", "text": text, "created": created.as_millis(), "updated": updated.as_millis() })
            }
            Self::Tokens(secret) => json!({ "kind": "tokens", "secret": secret.expose() }),
            Self::Target(target) => json!({ "kind": "target", "settings": target.settings }),
            Self::Progress(progress) => progress.to_json(),
            Self::Replica(rule) => json!({ "kind": "replica", "settings": rule.settings }),
            Self::Standing(standing) => standing.to_json(),
            Self::ImportedBucket(record) => record.to_json(),
            Self::ImportedUsers(digests) => json!({ "kind": "imported users", "digests": digests }),
        }
    }

    /// Reads the stored form of the record with this name. `None` if it is something else.
    #[must_use]
    pub fn of_json(name: &Name, value: &Value) -> Option<Self> {
        let (secret, is_enabled) = (|| text(&value["secret"]).map(SecretKey::new), || value["enabled"].as_bool());
        let (created, updated) = (|| time(&value["created"]), || time(&value["updated"]));
        Some(match (name, value["kind"].as_str()?) {
            (Name::Key(_), "user") => Self::User(User {
                secret: secret()?,
                serial: value["serial"].as_u64()?,
                is_enabled: is_enabled()?,
                policies: list(&value["policies"])?,
                groups: list(&value["groups"])?,
                sign_on: optional(value.get("sign_on")?, read_sign_on).ok()?,
                created: created()?,
                updated: updated()?,
            }),
            (Name::Key(_), "service account") => Self::ServiceAccount(ServiceAccount {
                secret: secret()?,
                owner: match &value["owner"] {
                    root if root == "root" => Owner::Root,
                    user => Owner::User { name: text(&user["name"])?, serial: user["serial"].as_u64()? },
                },
                policy: optional(value.get("policy")?, text).ok()?,
                adds_only: value["adds_only"].as_bool()?,
                is_enabled: is_enabled()?,
                name: text(&value["name"])?,
                description: text(&value["description"])?,
                expires: optional(value.get("expires")?, time).ok()?,
                created: created()?,
                sign_in: optional(&value["sign_in"], SignIn::from_json).ok()?,
                is_self_named: value["self_named"] == true,
            }),
            (Name::Group(_), "group") => Self::Group(Group {
                is_enabled: is_enabled()?,
                policies: list(&value["policies"])?,
                updated: updated()?,
            }),
            (Name::Policy(_), "policy") => {
                Self::Policy(NamedPolicy { text: text(&value["text"])?, created: created()?, updated: updated()? })
            }
            (Name::Tokens, "tokens") => Self::Tokens(secret()?),
            (Name::Target(id), "target") => {
                Self::Target(Arc::new(Target::new(id.name_and_kind().0, &value["settings"]).ok()?))
            }
            (Name::Progress(_), "progress") => Self::Progress(Progress::of_json(value)?),
            (Name::Target(_), "replica") => Self::Replica(Arc::new(Replica::new(&value["settings"]).ok()?)),
            (Name::Progress(_), "standing") => Self::Standing(Arc::new(Standing::of_json(value)?)),
            (Name::ImportedBucket(_), "imported bucket") => {
                Self::ImportedBucket(Arc::new(ImportedBucket::from_json(value)?))
            }
            (Name::ImportedUsers, "imported users") => Self::ImportedUsers(read_digests(&value["digests"])?),
            (
                Name::Key(_)
                | Name::Group(_)
                | Name::Policy(_)
                | Name::Tokens
                | Name::Target(_)
                | Name::Progress(_)
                | Name::ImportedBucket(_)
                | Name::ImportedUsers,
                _,
            ) => return None,
        })
    }
}

impl User {
    /// An enabled user without rights.
    #[must_use]
    pub fn new(secret: SecretKey, serial: u64, now: WallTime) -> Self {
        let (policies, groups) = (BTreeSet::new(), BTreeSet::new());
        Self { secret, serial, is_enabled: true, policies, groups, sign_on: None, created: now, updated: now }
    }

    /// This user as the owner of a service account.
    #[must_use]
    pub fn as_owner(&self, name: &KeyId) -> Owner {
        Owner::User { name: name.clone(), serial: self.serial }
    }
}

impl ServiceAccount {
    /// An enabled key with all rights of its owner.
    #[must_use]
    pub fn new(secret: SecretKey, owner: Owner, now: WallTime) -> Self {
        let (name, description) = (String::new(), String::new());
        Self {
            secret,
            owner,
            policy: None,
            adds_only: false,
            is_enabled: true,
            name,
            description,
            expires: None,
            created: now,
            sign_in: None,
            is_self_named: false,
        }
    }

    /// The optional members are omitted unless they are set, so that earlier records keep their bytes.
    fn to_json(&self) -> Value {
        let owner = match &self.owner {
            Owner::Root => json!("root"),
            Owner::User { name, serial } => json!({ "name": name.as_str(), "serial": serial }),
        };
        let mut stored = json!({
            "kind": "service account", "secret": self.secret.expose(), "owner": owner,
            "policy": self.policy, "adds_only": self.adds_only, "enabled": self.is_enabled,
            "name": self.name, "description": self.description,
            "expires": self.expires.map(WallTime::as_millis), "created": self.created.as_millis(),
        });
        if let Some(sign_in) = &self.sign_in {
            stored["sign_in"] = sign_in.to_json();
        }
        if self.is_self_named {
            stored["self_named"] = true.into();
        }
        stored
    }
}

impl Group {
    /// An enabled group without policies.
    #[must_use]
    pub const fn new(now: WallTime) -> Self {
        Self { is_enabled: true, policies: BTreeSet::new(), updated: now }
    }
}

fn sign_on_to_json(SignOn { name, claims, issued, settings }: &SignOn) -> Value {
    let mut stored = json!({ "name": name, "claims": claims, "issued": issued.as_millis() });
    if let Some(settings) = settings {
        stored["settings"] = settings.as_str().into();
    }
    stored
}

fn read_sign_on(value: &Value) -> Option<SignOn> {
    let claims = value["claims"].as_object()?.iter().map(|(name, values)| Some((name.clone(), list(values)?)));
    Some(SignOn {
        name: text(&value["name"])?,
        claims: claims.collect::<Option<_>>()?,
        issued: time(&value["issued"])?,
        settings: optional(&value["settings"], text).ok()?,
    })
}

pub(super) fn text<T: FromStr>(value: &Value) -> Option<T> {
    value.as_str()?.parse().ok()
}

pub(super) fn time(value: &Value) -> Option<WallTime> {
    value.as_u64().map(WallTime::from_millis)
}

pub(super) fn list<T: FromStr, L: FromIterator<T>>(value: &Value) -> Option<L> {
    value.as_array()?.iter().map(text).collect()
}

/// A value that may be null.
pub(super) fn optional<T>(value: &Value, read: impl Fn(&Value) -> Option<T>) -> Result<Option<T>, ()> {
    if value.is_null() { Ok(None) } else { read(value).map(Some).ok_or(()) }
}

impl Label {
    #[must_use]
    pub fn as_str(&self) -> &str {
        &self.0
    }

    /// The labels of a list with commas, as MinIO writes it.
    ///
    /// # Errors
    /// If one is invalid.
    pub fn all_in(list: &str) -> Result<BTreeSet<Self>, LabelError> {
        list.split(',').map(str::trim).filter(|name| !name.is_empty()).map(str::parse).collect()
    }
}

impl FromStr for Label {
    type Err = LabelError;

    fn from_str(text: &str) -> Result<Self, LabelError> {
        let is_valid = (1..=128).contains(&text.len())
            && text.trim() == text
            && !text.contains(|c: char| c.is_control() || c == ',');
        if is_valid { Ok(Self(SmolStr::new(text))) } else { Err(LabelError) }
    }
}

impl fmt::Display for Label {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.0)
    }
}

impl Name {
    #[must_use]
    pub const fn as_key(&self) -> Option<&KeyId> {
        if let Self::Key(id) = self { Some(id) } else { None }
    }

    /// The name of a group or policy.
    #[must_use]
    pub const fn label(&self) -> Option<&Label> {
        if let Self::Group(name) | Self::Policy(name) = self { Some(name) } else { None }
    }

    /// The target that it is about.
    #[must_use]
    pub const fn as_target(&self) -> Option<&TargetId> {
        if let Self::Target(id) | Self::Progress(id) = self { Some(id) } else { None }
    }

    /// Reads what `Display` writes.
    #[must_use]
    pub fn read(text: &str) -> Option<Self> {
        match text.split_once(' ') {
            Some(("key", id)) => id.parse().ok().map(Self::Key),
            Some(("group", name)) => name.parse().ok().map(Self::Group),
            Some(("policy", name)) => name.parse().ok().map(Self::Policy),
            Some(("target", id)) => TargetId::read(id).map(Self::Target),
            Some(("progress", id)) => TargetId::read(id).map(Self::Progress),
            Some(("import", "users")) => Some(Self::ImportedUsers),
            Some(("import", rest)) => rest.strip_prefix("bucket ")?.parse().ok().map(Self::ImportedBucket),
            Some(_) | None => (text == "tokens").then_some(Self::Tokens),
        }
    }
}

impl fmt::Display for Name {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Key(id) => write!(f, "key {id}"),
            Self::Group(name) => write!(f, "group {name}"),
            Self::Policy(name) => write!(f, "policy {name}"),
            Self::Tokens => f.write_str("tokens"),
            Self::Target(id) => write!(f, "target {id}"),
            Self::Progress(id) => write!(f, "progress {id}"),
            Self::ImportedBucket(bucket) => write!(f, "import bucket {bucket}"),
            Self::ImportedUsers => f.write_str("import users"),
        }
    }
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;

    proptest! {
        #[test]
        fn a_record_is_read_as_it_was_written_and_only_under_a_name_of_its_kind(
            label in "[^,\\pC\\s]{1,20}( [a-z])?", text in ".{0,30}", number: u64, flag: bool,
        ) {
            let (label, id): (Label, KeyId) = (label.parse().unwrap(), "alice".parse().unwrap());
            let (secret, now) = (SecretKey::new(text.clone()), WallTime::from_millis(number));
            let claims = Profile::from([("email".into(), [text.clone()].into())]);
            let sign_in = flag.then(|| SignIn { policies: [label.clone()].into(), claims: Some(TokenClaims::from_profile(&claims)) });
            let settings = number.is_multiple_of(2).then(|| text.clone());
            let sign_on = flag.then(|| SignOn { name: text.clone(), claims, issued: now, settings });
            let user = User { groups: [label.clone()].into(), sign_on, ..User::new(secret.clone(), number, now) };
            let owner = if flag { Owner::Root } else { user.as_owner(&id) };
            let (policy, expires) = (flag.then(|| text.clone()), flag.then_some(now));
            let account = ServiceAccount { policy, expires, adds_only: flag, sign_in, is_self_named: flag, ..ServiceAccount::new(secret.clone(), owner, now) };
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
                    prop_assert_eq!(Identity::of_json(other, &identity.to_json()), (other == name).then(|| identity.clone()));
                }
            }
        }
    }
}
