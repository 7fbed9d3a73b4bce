//! A declared state: the buckets, policies, groups, users and keys that a store is to have.
//!
//! The file is that of `lode catalog export-settings`, in which nearly every member may be left out. What is left out stays as it
//! is. Reading it checks all that can be checked without the store.

mod aws_json;
mod connections;
mod export;
mod node;

use alloc::borrow::ToOwned as _;
use alloc::collections::{BTreeMap, BTreeSet};
use alloc::format;
use alloc::string::{String, ToString as _};
use alloc::vec::Vec;
use core::time::Duration;

pub(crate) use self::connections::DeclaredReplica;
pub use self::export::sections_of;
pub use self::node::Mistake;
use self::node::Node;
use super::access::{BucketPolicy, IdentityPolicy};
use super::call::BucketSetting;
use super::timestamp::Timestamp;
use crate::auth::access_key::{Access, AccessKey, AccessKeyError, AnyKeyId, KeyId, MetricsScope, SecretKey};
use crate::auth::identity::{Label, MAX_ATTACHED};
use crate::base::time::WallTime;
use crate::base::{duration, size};
use crate::catalog::target::Target;
use crate::catalog::{BucketLock, SettingName, SettingValue, Versioning, outbox};
use crate::http::conditions::date;
use crate::object::{Bucket, Retention};

/// The longest file, in bytes. That is enough for 20,000 users.
pub const MAX_DECLARED_BYTES: usize = 4 << 20;

/// The longest relative expiry: a thousand years, so that the year has four digits.
const MAX_LIFETIME: Duration = Duration::from_secs(1000 * 365 * 86_400);

/// Where a secret is, if it is not in the file.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub enum SecretSource {
    Variable(String),
    File(String),
}

/// Finds a secret, or says why it cannot.
pub type FindSecret<'a> = &'a mut dyn FnMut(&SecretSource) -> Result<String, String>;

/// Each item has the line in which it begins. `Debug` prints no secrets.
#[derive(Debug, Clone, Default)]
pub struct Declared {
    pub buckets: Vec<(usize, DeclaredBucket)>,
    pub policies: Vec<(usize, (Label, String))>,
    pub groups: Vec<(usize, DeclaredGroup)>,
    pub users: Vec<(usize, DeclaredUser)>,
    pub service_accounts: Vec<(usize, DeclaredAccount)>,
    pub keys: Vec<(usize, DeclaredKey)>,
}

/// All that a file can declare. [`Declared`] has no room for event targets, replication rules and relative expiry times.
#[derive(Clone, Default)]
pub struct DeclaredStore {
    pub(crate) base: Declared,
    pub(crate) targets: Vec<(usize, Target)>,
    pub(crate) replication: Vec<(usize, DeclaredReplica)>,
    /// How long after their creation these service accounts expire.
    pub(crate) lifetimes: BTreeMap<KeyId, Duration>,
}

impl core::fmt::Debug for DeclaredStore {
    fn fmt(&self, f: &mut core::fmt::Formatter<'_>) -> core::fmt::Result {
        f.debug_struct("DeclaredStore").field("base", &self.base).finish_non_exhaustive()
    }
}

impl From<Declared> for DeclaredStore {
    fn from(base: Declared) -> Self {
        Self { base, ..Self::default() }
    }
}

#[derive(Debug, Clone)]
pub struct DeclaredKey {
    pub key: AccessKey,
    pub is_enabled: Option<bool>,
    pub metrics: Option<MetricsScope>,
}

#[derive(Debug, Clone)]
pub struct DeclaredBucket {
    pub name: Bucket,
    pub versioning: Option<Versioning>,
    pub old_versions: Option<Retention>,
    pub has_locks: bool,
    pub is_public: Option<bool>,
    /// As the catalog stores them, with their lines. `None` removes one.
    pub settings: Vec<(usize, SettingName, Option<String>)>,
}

#[derive(Debug, Clone)]
pub struct DeclaredGroup {
    pub name: Label,
    pub is_enabled: Option<bool>,
    pub policies: Option<BTreeSet<Label>>,
}

#[derive(Debug, Clone)]
pub struct DeclaredUser {
    pub name: KeyId,
    /// A new user needs one.
    pub secret: Option<SecretKey>,
    pub is_enabled: Option<bool>,
    pub policies: Option<BTreeSet<Label>>,
    pub groups: Option<BTreeSet<Label>>,
}

#[derive(Debug, Clone)]
pub struct DeclaredAccount {
    pub id: KeyId,
    pub secret: SecretKey,
    /// `None` for the root key.
    pub user: Option<KeyId>,
    pub policy: Option<String>,
    pub adds_only: bool,
    /// Whether the file says nothing about these two. Only `null` takes them away.
    pub keeps_policy: bool,
    pub is_enabled: Option<bool>,
    pub name: Option<String>,
    pub description: Option<String>,
    pub expires: Option<WallTime>,
    /// The same for its end.
    pub keeps_end: bool,
}

impl DeclaredStore {
    /// Parses a file, also behind a byte order mark.
    ///
    /// # Errors
    /// The first mistake, with its line. It never repeats a secret.
    pub fn read(text: &str, find: FindSecret<'_>) -> Result<Self, Mistake> {
        let root = Node::of_document(text.trim_start_matches('\u{feff}'))?;
        let file = root.object(&[
            "lode_settings",
            "buckets",
            "policies",
            "groups",
            "users",
            "service_accounts",
            "keys",
            "targets",
            "replication",
        ])?;
        let mut lifetimes = BTreeMap::new();
        if let Some(format) = file.get("lode_settings").filter(|format| format.json() != "1") {
            return Err(format.mistake("this format needs another release of lode"));
        }
        let base = Declared {
            buckets: file.list("buckets", read_bucket)?,
            policies: file.list("policies", |node| {
                let policy = node.object(&["name", "document"])?;
                Ok((policy.needed("name")?.parsed()?, identity_policy(policy.needed("document")?)?))
            })?,
            groups: file.list("groups", |node| {
                let group = node.object(&["name", "enabled", "policies"])?;
                let (is_enabled, policies) =
                    (group.optional("enabled", Node::flag)?, group.optional("policies", labels)?);
                Ok(DeclaredGroup { name: group.needed("name")?.parsed()?, is_enabled, policies })
            })?,
            users: file.list("users", |node| read_user(node, find))?,
            service_accounts: file.list("service_accounts", |node| read_account(node, find, &mut lifetimes))?,
            keys: file.list("keys", |node| read_key(node, find))?,
        };
        let targets = file.list("targets", |node| connections::read_target(node, find))?;
        let replication = file.list("replication", |node| connections::read_replica(node, find))?;
        let declared = Self { base, targets, replication, lifetimes };
        declared.check_unique().map(|()| declared)
    }

    fn check_unique(&self) -> Result<(), Mistake> {
        fn named<'a, T>(all: &'a [(usize, T)], name: fn(&T) -> String) -> impl Iterator<Item = (usize, String)> + 'a {
            all.iter().map(move |(line, item)| (*line, name(item)))
        }
        let base = &self.base;
        let mut all = named(&base.buckets, |bucket| format!("the bucket {}", bucket.name))
            .chain(named(&base.policies, |(name, _)| format!("the policy {name}")))
            .chain(named(&base.groups, |group| format!("the group {}", group.name)))
            .chain(named(&base.users, |user| format!("the user or key {}", user.name)))
            .chain(named(&base.service_accounts, |account| format!("the user or key {}", account.id)))
            .chain(named(&base.keys, |DeclaredKey { key, .. }| format!("the user or key {}", key.id)))
            .chain(named(&self.targets, |target| format!("the target {}", target.id)))
            .chain(named(&self.replication, |rule| format!("the replication of {} to {}", rule.bucket, rule.url)));
        let mut seen = BTreeSet::new();
        all.find(|(_, name)| !seen.insert(name.clone()))
            .map_or(Ok(()), |(line, name)| Err(Mistake { line, what: format!("{name} appears twice") }))
    }
}

impl Declared {
    /// Like [`DeclaredStore::read`], for a file that has only what fits into this type.
    ///
    /// # Errors
    /// The first mistake, with its line. It never repeats a secret.
    pub fn read(text: &str, find: FindSecret<'_>) -> Result<Self, Mistake> {
        let DeclaredStore { base, targets, replication, lifetimes } = DeclaredStore::read(text, find)?;
        let relative = base.service_accounts.iter().find(|(_, account)| lifetimes.contains_key(&account.id));
        let lines =
            [targets.first().map(|item| item.0), replication.first().map(|item| item.0), relative.map(|item| item.0)];
        match lines.into_iter().flatten().min() {
            Some(line) => {
                Err(Mistake { line, what: "this program cannot read targets, replication or a relative expiry".into() })
            }
            None => Ok(base),
        }
    }

    /// One line for each part of the file's policies that has no effect.
    #[must_use]
    pub fn warnings(&self) -> Vec<String> {
        let mut all = Vec::new();
        let mut add = |subject: String, warnings: Vec<String>| {
            all.extend(warnings.iter().map(|warning| format!("{subject}: {warning}")))
        };
        for (_, (name, text)) in &self.policies {
            add(format!("the policy {name}"), IdentityPolicy::warnings(text));
        }
        for (_, DeclaredAccount { id, policy, .. }) in &self.service_accounts {
            add(
                format!("the policy of the service account {id}"),
                policy.as_deref().map(IdentityPolicy::warnings).unwrap_or_default(),
            );
        }
        for (_, bucket) in &self.buckets {
            let policies = bucket.settings.iter().filter(|(_, name, _)| name.as_str() == BucketSetting::Policy.name());
            for text in policies.filter_map(|(_, _, text)| text.as_deref()) {
                add(format!("the policy of the bucket {}", bucket.name), BucketPolicy::warnings(text));
            }
        }
        all
    }
}

fn read_bucket(node: Node<'_>) -> Result<DeclaredBucket, Mistake> {
    let bucket =
        node.object(&["name", "created", "versioning", "old_versions", "object_lock", "public", "quota", "settings"])?;
    let name: Bucket = bucket.needed("name")?.parsed()?;
    if name.is_hidden() {
        return Err(node.mistake("this bucket is reserved for Lode's internal use"));
    }
    let versioning = bucket.optional("versioning", |node| {
        // An export has a time behind it.
        node.text()?
            .split(' ')
            .next()
            .unwrap_or_default()
            .parse()
            .map_err(|_| node.mistake("versioning must be Enabled or Suspended"))
    })?;
    let is_public = bucket.optional("public", |node| match &*node.text()? {
        word @ ("read" | "none") => Ok(word == "read"),
        _ => Err(node.mistake("public must be read or none")),
    })?;
    let mut settings = Vec::new();
    let members = bucket.optional("settings", Node::members)?.unwrap_or_default();
    for (setting, value) in members.into_iter().chain(bucket.get("quota").map(|quota| ("quota".to_owned(), quota))) {
        let known = BucketSetting::ALL.iter().map(|known| known.name()).find(|known| *known == setting);
        let value = known.map_or(value, |known| value.named(known));
        let setting = if setting == BucketSetting::Notification.name() { outbox::SETTING.to_owned() } else { setting };
        let stored = read_setting(&name, &setting, value)?;
        stored.as_deref().map(str::parse::<SettingValue>).transpose().map_err(|error| value.mistake(error))?;
        settings.push((value.line(), setting.parse().map_err(|error| value.mistake(error))?, stored));
    }
    let has_locks = bucket.optional("object_lock", Node::flag)? == Some(true)
        || settings.iter().any(|(_, name, _): &(_, SettingName, _)| name.as_str() == BucketSetting::ObjectLock.name());
    if has_locks && versioning == Some(Versioning::Suspended) {
        return Err(node.mistake("Object Lock needs versioning"));
    }
    Ok(DeclaredBucket {
        name,
        versioning,
        old_versions: bucket.optional("old_versions", Node::parsed)?,
        has_locks,
        is_public,
        settings,
    })
}

/// What the catalog stores for a setting. One that S3 does not set by a document stays as it is written.
fn read_setting(bucket: &Bucket, name: &str, node: Node<'_>) -> Result<Option<String>, Mistake> {
    let setting = BucketSetting::ALL.iter().copied().find(|setting| setting.name() == name);
    if node.json() == "null" {
        return if setting == Some(BucketSetting::ObjectLock) {
            Err(node.mistake("Object Lock cannot be removed"))
        } else {
            Ok(None)
        };
    }
    let node = if setting == Some(BucketSetting::Policy) { aws_json::unwrapped(node, "Policy") } else { node };
    let shape =
        if name == outbox::SETTING { Some(&aws_json::NOTIFICATION) } else { setting.and_then(aws_json::shape_of) };
    // An export has event rules in a form of their own, as a string.
    let is_exported = name == outbox::SETTING && node.text().is_ok_and(|text| outbox::Rule::all_in(&text).is_some());
    let text = match shape {
        Some(shape) if !is_exported => shape.to_xml(node)?,
        Some(_) | None => node.document()?,
    };
    let read = match setting {
        Some(BucketSetting::Acl) => Ok(Some(text)),
        None if name == outbox::SETTING => super::notification::declared(&text),
        None if name != "quota" => Ok(Some(text)),
        None if text == "none" => Ok(None),
        None => {
            return read_size(&text)
                .map(|bytes| Some(bytes.to_string()))
                .ok_or_else(|| node.mistake("write a quota like 1.5GiB, 500MB or none"));
        }
        Some(BucketSetting::Policy) => BucketPolicy::read_new(text.as_bytes(), bucket).map(|_| Some(packed(&text))),
        Some(BucketSetting::ObjectLock) => BucketLock::read(text.as_bytes()).map(|lock| Some(lock.to_xml())),
        Some(BucketSetting::Versioning) => return Err(node.mistake("write versioning beside the name of the bucket")),
        Some(BucketSetting::Encryption) => super::encryption::accept_with_kms(text.as_bytes()),
        Some(other) => other.accept(text.as_bytes()),
    };
    read.map_err(|error| node.mistake_within(&error))
}

/// A number of bytes that fits into the catalog's integers.
fn read_size(text: &str) -> Option<u64> {
    size::bytes(text).ok().map(|size| size.as_u64()).filter(|bytes| i64::try_from(*bytes).is_ok())
}

fn read_user(node: Node<'_>, find: FindSecret<'_>) -> Result<DeclaredUser, Mistake> {
    let user = node.object(&["name", "secret", "enabled", "policies", "groups"])?;
    Ok(DeclaredUser {
        name: user.needed("name")?.parsed()?,
        secret: user.get("secret").map(|node| secret(node, find)).transpose()?,
        is_enabled: user.optional("enabled", Node::flag)?,
        policies: user.optional("policies", labels)?,
        groups: user.optional("groups", labels)?,
    })
}

/// The value of `expires`.
enum End {
    At(WallTime),
    /// So long after the service account was created.
    After(Duration),
}

impl End {
    fn read(node: Node<'_>) -> Result<Self, Mistake> {
        let text = node.text()?;
        let time = date::read(&text).or_else(|| date::read(&format!("{text}T00:00:00Z")));
        let time = time.or_else(|| text.parse().ok().map(|Timestamp(time)| time));
        let lifetime = duration::parse(&text).ok().filter(|length| !length.is_zero() && *length <= MAX_LIFETIME);
        let end = time.map(Self::At).or(lifetime.map(Self::After));
        end.ok_or_else(|| {
            node.mistake("write a time like 2027-01-31T00:00:00Z, a date like 2028-01-01, or a lifetime like 90d")
        })
    }
}

/// Reads a service account. If it has a relative expiry, that is added to `lifetimes`.
fn read_account(
    node: Node<'_>,
    find: FindSecret<'_>,
    lifetimes: &mut BTreeMap<KeyId, Duration>,
) -> Result<DeclaredAccount, Mistake> {
    let account =
        node.object(&["id", "secret", "user", "policy", "backup", "enabled", "name", "description", "expires"])?;
    let (mut policy, backup) = (account.optional("policy", identity_policy)?, account.get("backup"));
    // An export has `true` beside the policy that was made then.
    if let Some(backup) =
        backup.filter(|backup| backup.json() != "true" || !policy.as_deref().is_some_and(is_for_backups))
    {
        let places = backup.object(&["buckets", "prefixes"])?;
        let all =
            |name| places.list(name, Node::text).map(|all| all.into_iter().map(|(_, text)| text).collect::<Vec<_>>());
        let made = IdentityPolicy::for_backups(&all("buckets")?, &all("prefixes")?)
            .map_err(|error| backup.mistake(error.message()))?;
        if policy.replace(made).is_some() {
            return Err(backup.mistake("a backup key cannot have its own policy"));
        }
    }
    let user = account
        .get_or_null("user")
        .ok_or_else(|| node.mistake("user is missing: write their name, or null for the root key"))?;
    let id: KeyId = account.needed("id")?.parsed()?;
    let expires = match account.optional("expires", End::read)? {
        Some(End::At(time)) => Some(time),
        Some(End::After(lifetime)) => {
            lifetimes.insert(id.clone(), lifetime);
            None
        }
        None => None,
    };
    Ok(DeclaredAccount {
        id,
        secret: secret(account.needed("secret")?, find)?,
        user: (user.json() != "null").then(|| user.parsed().map(|AnyKeyId(id)| id)).transpose()?,
        policy,
        adds_only: backup.is_some(),
        is_enabled: account.optional("enabled", Node::flag)?,
        keeps_policy: account.get_or_null("policy").or(account.get_or_null("backup")).is_none(),
        name: account.optional("name", Node::text)?,
        description: account.optional("description", Node::text)?,
        expires,
        keeps_end: account.get_or_null("expires").is_none(),
    })
}

/// Whether a policy has the effects and actions of a key for backups.
fn is_for_backups(policy: &str) -> bool {
    let outline = |text: &str| {
        let document = text.parse::<serde_json::Value>().unwrap_or_default();
        let statements = document["Statement"].as_array().into_iter().flatten();
        statements.map(|statement| [statement["Effect"].clone(), statement["Action"].clone()]).collect::<Vec<_>>()
    };
    IdentityPolicy::for_backups(&[], &[]).is_ok_and(|made| outline(&made) == outline(policy))
}

fn read_key(node: Node<'_>, find: FindSecret<'_>) -> Result<DeclaredKey, Mistake> {
    let key = node.object(&["id", "secret", "name", "access", "metrics", "enabled"])?;
    let (id, access) = (key.needed("id")?.parsed()?, key.needed("access")?.parsed::<Access>()?);
    let (secret, name) = (secret(key.needed("secret")?, find)?, key.optional("name", Node::text)?.unwrap_or_default());
    let new = AccessKey::new(id, secret, name, access).map_err(|error| node.mistake(error))?;
    Ok(DeclaredKey {
        key: new,
        is_enabled: key.optional("enabled", Node::flag)?,
        metrics: key.optional("metrics", Node::parsed)?,
    })
}

fn secret(node: Node<'_>, find: FindSecret<'_>) -> Result<SecretKey, Mistake> {
    let secret = SecretKey::new(secret_text(node, find)?);
    Some(secret).filter(SecretKey::is_sound).ok_or_else(|| node.mistake(AccessKeyError::Secret))
}

/// A string, or the content of the variable or file that the value names.
fn secret_text(node: Node<'_>, find: FindSecret<'_>) -> Result<String, Mistake> {
    // Taken as it is, such a secret would be easy to guess.
    if node.text().is_ok_and(|text| text.starts_with("${") && text.ends_with('}')) {
        return Err(node.mistake(r#"variables are not expanded in a string: write {"env": "NAME"}"#));
    }
    node.text().or_else(|_| {
        let source = match node.members().ok().as_deref() {
            Some([(kind, name)]) if kind == "env" => SecretSource::Variable(name.text()?),
            Some([(kind, name)]) if kind == "file" => SecretSource::File(name.text()?),
            Some(_) | None => {
                return Err(node.mistake(r#"write a secret as {"env": "NAME"}, as {"file": "PATH"}, or as a string"#));
            }
        };
        find(&source).map_err(|why| node.mistake(why))
    })
}

fn labels(node: Node<'_>) -> Result<BTreeSet<Label>, Mistake> {
    let all: BTreeSet<_> = node.items()?.into_iter().map(Node::parsed).collect::<Result<_, _>>()?;
    if all.len() > MAX_ATTACHED {
        Err(node.mistake(format!("this list has more than {MAX_ATTACHED} names")))
    } else {
        Ok(all)
    }
}

fn identity_policy(node: Node<'_>) -> Result<String, Mistake> {
    let text = node.document()?;
    IdentityPolicy::read(text.as_bytes()).map(|_| packed(&text)).map_err(|error| node.mistake_within(&error))
}

/// Valid JSON in the one spelling by which documents are compared.
pub(crate) fn packed(json: &str) -> String {
    json.trim_start_matches('\u{feff}')
        .parse::<serde_json::Value>()
        .map_or_else(|_| json.to_owned(), |value| value.to_string())
}

#[cfg(test)]
mod tests;
