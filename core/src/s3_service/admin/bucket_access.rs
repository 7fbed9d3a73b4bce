//! The admin calls that grant a user or group a bucket in one step, and that list who has access to a bucket.
//!
//! A [grant](crate::s3_service::buckets::grants) is an ordinary named policy that is attached to the user or group. So
//! `mc admin`, exports and recoveries need not know about grants. The list covers the permissions of users, groups and access keys.
//! It does not cover what the bucket's own policy or an ACL allows.

use alloc::collections::{BTreeMap, BTreeSet};
use alloc::format;
use alloc::string::{String, ToString as _};
use alloc::sync::Arc;
use alloc::vec::Vec;

use serde::Serialize;
use serde_json::Value;

use super::policies::{Holder, policy_record};
use super::{Admin, Failure};
use crate::auth::access_key::{Access, KeyId, Right};
use crate::auth::identity::{Group, Identity, Label, Name, Owner, ServiceAccount, User};
use crate::base::json::to_value;
use crate::catalog::history::Window;
use crate::catalog::query;
use crate::object::Bucket;
use crate::s3::access::{Attached, BUILT_IN, Extent, Grants, IdentityPolicy, denied};
use crate::s3_service::buckets::grants::Grant;
use crate::s3_service::buckets::no_such_bucket;

/// What somebody may do in a bucket, from all of their policies.
#[derive(Clone, Copy, PartialEq, Eq, Serialize)]
#[serde(rename_all = "kebab-case")]
enum Level {
    None,
    /// Only some objects or some actions, or only under conditions.
    Partial,
    Read,
    WriteOnly,
    /// Reading and adding, but destroying nothing.
    Backup,
    /// This includes reading.
    Write,
}

#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Serialize)]
#[serde(rename_all = "kebab-case")]
enum Kind {
    User,
    Group,
    Key,
}

#[derive(Serialize)]
struct Entry {
    kind: Kind,
    id: String,
    name: String,
    enabled: bool,
    access: Level,
    granted: Option<Grant>,
}

#[derive(Serialize)]
struct AccessList {
    entries: Vec<Entry>,
}

#[derive(Serialize)]
struct GrantResponse {
    granted: Option<Grant>,
    access: Level,
}

#[derive(Serialize)]
struct WindowResponse {
    has_window: bool,
}

impl Level {
    const fn from_extents(read: Extent, write: Extent) -> Self {
        match (read, write) {
            (Extent::Nothing, Extent::Nothing) => Self::None,
            (Extent::Whole, Extent::Whole) => Self::Write,
            (Extent::Whole, Extent::Nothing) => Self::Read,
            (Extent::Nothing, Extent::Whole) => Self::WriteOnly,
            (Extent::Part, _) | (_, Extent::Part) => Self::Partial,
        }
    }

    fn from_grants(grants: &Grants, bucket: &Bucket) -> Self {
        let extent = |action| grants.extent(action, bucket);
        let level = Self::from_extents(extent("GetObject"), extent("PutObject"));
        let only_lists = level == Self::None && extent("ListBucket") != Extent::Nothing;
        let only_deletes = matches!(level, Self::None | Self::Read) && extent("DeleteObject") != Extent::Nothing;
        if only_lists || only_deletes { Self::Partial } else { level }
    }

    fn from_access(access: &Access, bucket: &Bucket) -> Self {
        let extent = |right: Right| {
            if access.may(right, bucket, "") {
                Extent::Whole
            } else if access.sees(bucket) && access.rights.include(right) {
                Extent::Part
            } else {
                Extent::Nothing
            }
        };
        Self::from_extents(extent(Right::Read), extent(Right::Write))
    }
}

/// All identities of the store, with each named policy parsed once.
struct Directory<'a> {
    bucket: &'a Bucket,
    records: BTreeMap<Name, Identity>,
    policies: BTreeMap<String, Arc<IdentityPolicy>>,
}

impl<'a> Directory<'a> {
    fn new(bucket: &'a Bucket, records: BTreeMap<Name, Identity>) -> Self {
        let stored = records
            .iter()
            .filter_map(|(name, identity)| Some((name.label()?.as_str(), identity.as_policy()?.text.as_str())));
        let parse =
            |(name, text): (&str, &str)| Some((name.into(), Arc::new(IdentityPolicy::read(text.as_bytes()).ok()?)));
        // A stored policy comes later, and so replaces a built-in one of the same name.
        let policies = BUILT_IN.into_iter().chain(stored).filter_map(parse).collect();
        Self { bucket, records, policies }
    }

    fn grants_by<'l>(&self, principal: &KeyId, names: impl Iterator<Item = &'l Label>) -> Grants {
        let policies = names.filter_map(|name| self.policies.get(name.as_str())).cloned();
        let policies = policies.map(|policy| Attached { origin: String::new(), policy }).collect();
        Grants { policies, ..Grants::empty(principal.clone()) }
    }

    fn groups_of<'u>(&'u self, user: &'u User) -> impl Iterator<Item = &'u Group> {
        user.groups.iter().filter_map(|name| self.records.get(&Name::Group(name.clone()))?.as_group())
    }

    fn grants_of_user(&self, id: &KeyId, user: &User) -> Grants {
        self.grants_by(id, user.policies.iter().chain(self.groups_of(user).flat_map(|group| &group.policies)))
    }

    /// A disabled group suspends its members.
    fn is_active(&self, user: &User) -> bool {
        user.is_enabled && self.groups_of(user).all(|group| group.is_enabled)
    }

    fn granted(&self, policies: &BTreeSet<Label>) -> Option<Grant> {
        let is_attached = |name: String| policies.iter().any(|attached| attached.as_str() == name);
        Grant::ALL.into_iter().find(|grant| is_attached(grant.policy_name(self.bucket)))
    }

    fn user_entry(&self, id: &KeyId, user: &User) -> Entry {
        Entry {
            kind: Kind::User,
            id: id.to_string(),
            name: user.sign_on.as_ref().map_or_else(|| id.to_string(), |sign_on| sign_on.name.clone()),
            enabled: self.is_active(user),
            access: Level::from_grants(&self.grants_of_user(id, user), self.bucket),
            // The policies of a single sign-on user come from the provider, and cannot be taken away here.
            granted: self.granted(&user.policies).filter(|_| user.sign_on.is_none()),
        }
    }

    fn group_entry(&self, name: &Label, group: &Group) -> Option<Entry> {
        // Policies can refer to the user's name. For a group, we ask about a member whose name means nothing.
        let member = "any-member".parse().ok()?;
        Some(Entry {
            kind: Kind::Group,
            id: name.to_string(),
            name: name.to_string(),
            enabled: group.is_enabled,
            access: Level::from_grants(&self.grants_by(&member, group.policies.iter()), self.bucket),
            granted: self.granted(&group.policies),
        })
    }

    /// `None` if its user is gone, or its policy is unusable.
    fn account_entry(&self, id: &KeyId, account: &ServiceAccount, is_expired: bool) -> Option<Entry> {
        let (mut grants, is_owner_active) = match &account.owner {
            Owner::Root => (Grants { access: Some(Access::FULL), ..Grants::empty(id.clone()) }, true),
            Owner::User { name, serial } => {
                let user =
                    self.records.get(&Name::Key(name.clone()))?.as_user().filter(|user| user.serial == *serial)?;
                (self.grants_of_user(name, user), self.is_active(user))
            }
        };
        if let Some(text) = &account.policy {
            let policy = Arc::new(IdentityPolicy::read(text.as_bytes()).ok()?);
            grants.limits.push([Attached { origin: String::new(), policy }].into());
        }
        let level = Level::from_grants(&grants, self.bucket);
        Some(Entry {
            kind: Kind::Key,
            id: id.to_string(),
            name: account.name.clone(),
            enabled: account.is_enabled && is_owner_active && !is_expired,
            access: if account.adds_only && level == Level::Write { Level::Backup } else { level },
            granted: None,
        })
    }
}

impl Admin<'_> {
    /// Lists users and groups. Access keys are included as far as the client may list them.
    pub(super) async fn list_bucket_access(&self) -> Result<Value, Failure> {
        let bucket = self.bucket()?;
        self.service.require_bucket(&bucket).await?;
        let directory = self.directory(&bucket).await?;
        let lists_accounts = self.require("admin:ListServiceAccounts").is_ok();
        let mut entries = Vec::new();
        for record in &directory.records {
            entries.extend(match record {
                (Name::Key(id), Identity::User(user)) => Some(directory.user_entry(id, user)),
                (Name::Group(name), Identity::Group(group)) => directory.group_entry(name, group),
                (Name::Key(id), Identity::ServiceAccount(account)) if lists_accounts => {
                    directory.account_entry(id, account, account.expires.is_some_and(|end| end <= self.now()))
                }
                (_, _) => None,
            });
        }
        if self.has_all_permissions() {
            let keys = self.service.query(query::access_keys(None)).await?;
            entries.extend(keys.into_iter().map(|key| Entry {
                kind: Kind::Key,
                id: key.id.to_string(),
                access: Level::from_access(&key.access, &bucket),
                name: key.name,
                enabled: key.is_enabled,
                granted: None,
            }));
        }
        entries.retain(|entry| entry.access != Level::None || entry.granted.is_some());
        entries.sort_by(|one, other| (one.kind, &one.id).cmp(&(other.kind, &other.id)));
        Ok(to_value(&AccessList { entries }))
    }

    /// Replaces the grant of a user or group for one bucket. Their other policies stay.
    pub(super) async fn grant_bucket_access(&self) -> Result<Value, Failure> {
        let bucket = self.bucket()?;
        let holder = match (self.optional::<String>("user")?, self.optional("group")?) {
            (Some(user), None) => Holder::User(self.user_id(&user).await?),
            (None, Some(group)) => Holder::Group(group),
            (_, _) => return Err(Failure::invalid("Name either a user or a group.")),
        };
        let granted = match &*self.parameter::<String>("access")? {
            "read" => Some(Grant::Read),
            "write" => Some(Grant::Write),
            "none" => None,
            _ => return Err(Failure::invalid("The access must be read, write or none.")),
        };
        // This fails for a missing user or group, before a policy is stored for them.
        let attached = self.change_policies(&holder, |_| {}).await?;
        let names = Grant::ALL.map(|grant| grant.policy_name(&bucket));
        // A policy with a grant's name can be attached without its bucket, and must be revocable then.
        let has_grant = attached.iter().any(|policy| names.iter().any(|name| name == policy.as_str()));
        if granted.is_some() || !has_grant {
            self.service.require_bucket(&bucket).await?;
        }
        let mut added = None;
        if let Some(grant) = granted {
            added = Some(self.store_grant_policy(grant, &bucket).await?);
        }
        let replace = |policies: &mut BTreeSet<Label>| {
            policies.retain(|attached| names.iter().all(|name| name != attached.as_str()));
            policies.extend(added.clone());
        };
        self.change_policies(&holder, replace).await?;
        // A deletion of the bucket that has run meanwhile may have missed this grant.
        if let Some(label) = &added
            && self.service.query(query::bucket_records(Some(bucket.clone()))).await?.is_empty()
        {
            self.change_policies(&holder, |policies| _ = policies.remove(label)).await?;
            return Err(no_such_bucket(&bucket).into());
        }

        let directory = self.directory(&bucket).await?;
        let entry = match &holder {
            Holder::User(id) => {
                let user = directory.records.get(&Name::Key(id.clone())).and_then(Identity::as_user);
                user.map(|user| directory.user_entry(id, user))
            }
            Holder::Group(name) => {
                let group = directory.records.get(&Name::Group(name.clone())).and_then(Identity::as_group);
                group.and_then(|group| directory.group_entry(name, group))
            }
        };
        Ok(to_value(&GrantResponse { granted, access: entry.map_or(Level::None, |entry| entry.access) }))
    }

    /// Tells anybody who can use a bucket whether a deletion in it can be undone.
    pub(super) async fn tell_whether_window_exists(&self) -> Result<Value, Failure> {
        let bucket = self.bucket()?;
        if !self.client().as_grants().is_some_and(|grants| grants.sees(&bucket)) {
            return Err(denied("This access key may not list the bucket.").into());
        }
        let settings = self.service.current_settings(&bucket).await?;
        Ok(to_value(&WindowResponse { has_window: Window::from_settings(&settings).is_some() }))
    }

    async fn directory<'b>(&self, bucket: &'b Bucket) -> Result<Directory<'b>, Failure> {
        Ok(Directory::new(bucket, self.service.identities().await?.into_iter().collect()))
    }

    /// Stores the policy of a grant unless it exists, and returns its name.
    async fn store_grant_policy(&self, grant: Grant, bucket: &Bucket) -> Result<Label, Failure> {
        let name = grant.label(bucket)?;
        let text = grant.scope(bucket).policy()?;
        let keep_or_add = |old: Option<&Identity>| match old {
            Some(policy) if grant.is_policy(bucket, policy) => Ok(old.cloned()),
            Some(_) => Err(Failure::invalid(format!(
                "The policy {name} was written or changed by hand, so it may allow something else. Attach it with \
                 `lode policy attach`, or delete it and grant the access again."
            ))),
            None => self.require("admin:CreatePolicy").map(|()| Some(policy_record(None, &text, self.now()))),
        };
        self.service.change_identity(&Name::Policy(name.clone()), keep_or_add).await?;
        Ok(name)
    }
}
