//! Ends the grants of a bucket when it is deleted, and restores them when an undo brings it back.
//!
//! A *grant* is an ordinary named policy, `bucket-read-NAME` or `bucket-write-NAME`, that is attached to a user or group. A policy
//! with such a name that somebody has written by hand is no grant.
//!
//! No transaction covers both a bucket and its users. So the grants end before the bucket does: a deletion that is interrupted
//! never leaves a grant that would open a later bucket of the same name.

use alloc::collections::BTreeSet;
use alloc::format;
use alloc::string::{String, ToString as _};
use alloc::vec::Vec;

use serde::{Deserialize, Serialize};

use crate::auth::identity::{Identity, Label, MAX_ATTACHED, Name, NamedPolicy};
use crate::base::json::to_value;
use crate::catalog::history::Window;
use crate::catalog::version_listing::VersionQuery;
use crate::catalog::{BucketSettings, query};
use crate::object::Bucket;
use crate::s3::access::{Purpose, Scope};
use crate::s3::error::{ErrorCode, S3Error};
use crate::s3_service::{Service, answer};

/// The setting in which a bucket with an undo window takes its [`BucketGrants`] along when it is deleted.
pub(in crate::s3_service) const ENDED_GRANTS: &str = "ended-grants";

#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub(in crate::s3_service) enum Grant {
    Read,
    Write,
}

/// The grants of one bucket.
#[derive(Default, Serialize, Deserialize)]
pub(in crate::s3_service) struct BucketGrants {
    /// The grants whose policies exist. Single sign-on users get them at each sign-in, if their provider names them.
    policies: BTreeSet<Grant>,
    attachments: BTreeSet<Attachment>,
}

#[derive(Clone, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
struct Attachment {
    grantee: Grantee,
    grant: Grant,
}

#[derive(Clone, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
enum Grantee {
    /// The serial keeps a later user with the same name from getting the grant.
    User {
        name: String,
        serial: u64,
    },
    Group {
        name: String,
    },
}

impl Grant {
    pub(in crate::s3_service) const ALL: [Self; 2] = [Self::Write, Self::Read];

    const fn as_str(self) -> &'static str {
        match self {
            Self::Read => "read",
            Self::Write => "write",
        }
    }

    pub(in crate::s3_service) fn policy_name(self, bucket: &Bucket) -> String {
        format!("bucket-{}-{bucket}", self.as_str())
    }

    pub(in crate::s3_service) fn label(self, bucket: &Bucket) -> Result<Label, S3Error> {
        self.policy_name(bucket).parse().map_err(|_| answer::unexpected())
    }

    pub(in crate::s3_service) fn scope(self, bucket: &Bucket) -> Scope {
        let rights = match self {
            Self::Read => Purpose::ReadOnly,
            Self::Write => Purpose::ReadWrite,
        };
        Scope { rights, buckets: [bucket.to_string()].into(), prefixes: Vec::new(), level: None }
    }

    /// Whether the record is the policy of this grant, as Lode writes it.
    pub(in crate::s3_service) fn is_policy(self, bucket: &Bucket, record: &Identity) -> bool {
        record.as_policy().is_some_and(|policy| Scope::of_policy(&policy.text) == Some(self.scope(bucket)))
    }
}

impl Grantee {
    /// `None` for a single sign-on user, whose policies only the provider chooses.
    fn from_record(name: &Name, identity: &Identity) -> Option<Self> {
        match (name, identity) {
            (Name::Key(name), Identity::User(user)) if user.sign_on.is_none() => {
                Some(Self::User { name: name.to_string(), serial: user.serial })
            }
            (Name::Group(name), Identity::Group(_)) => Some(Self::Group { name: name.to_string() }),
            (_, _) => None,
        }
    }

    fn record_name(&self) -> Option<Name> {
        match self {
            Self::User { name, .. } => name.parse().ok().map(Name::Key),
            Self::Group { name } => name.parse().ok().map(Name::Group),
        }
    }
}

impl BucketGrants {
    /// The grants that the deletion of this bucket has ended, if they are not restored yet.
    pub(in crate::s3_service) fn from_settings(settings: &BucketSettings) -> Option<Self> {
        serde_json::from_str(settings.get(ENDED_GRANTS)?).ok()
    }

    /// Such as `the user ada (write)`.
    pub(in crate::s3_service) fn describe(&self) -> Vec<String> {
        let describe = |Attachment { grantee, grant }: &Attachment| match grantee {
            Grantee::User { name, .. } => format!("the user {name} ({})", grant.as_str()),
            Grantee::Group { name } => format!("the group {name} ({})", grant.as_str()),
        };
        self.attachments.iter().map(describe).collect()
    }

    /// Adds what an interrupted deletion has already ended. A grant that was given since then replaces the earlier one.
    fn add_earlier(&mut self, mut earlier: Self) {
        earlier.attachments.retain(|old| self.attachments.iter().all(|new| new.grantee != old.grantee));
        self.attachments.append(&mut earlier.attachments);
    }
}

/// The grants of a bucket that is about to be deleted.
pub(super) struct Ending {
    grants: BucketGrants,
    /// The users and groups that have one of the policies, including single sign-on users.
    holders: Vec<Name>,
}

/// The policies of a user or group.
const fn policies_of(identity: &mut Identity) -> Option<&mut BTreeSet<Label>> {
    match identity {
        Identity::User(user) => Some(&mut user.policies),
        Identity::Group(group) => Some(&mut group.policies),
        Identity::ServiceAccount(_) | Identity::Policy(_) | Identity::Tokens(_) => None,
    }
}

impl Service {
    /// Finds the grants that a deletion of the bucket must end. `None` if there are none.
    ///
    /// # Errors
    /// `BucketNotEmpty`, so that a deletion that cannot succeed interrupts nobody's access.
    pub(super) async fn grants_to_end(&self, bucket: &Bucket) -> Result<Option<Ending>, S3Error> {
        let Some(ending) = self.find_grants(bucket).await? else { return Ok(None) };
        let first =
            VersionQuery { bucket: bucket.clone(), prefix: String::new(), delimiter: None, after: None, limit: 1 };
        let (page, _) = self.query(query::origins::list(first)).await?.unwrap_or_default();
        if !page.versions.is_empty() || *bucket == Bucket::objects() {
            return Err(ErrorCode::BucketNotEmpty.into());
        }
        Ok(Some(ending))
    }

    /// Detaches the grants, and returns them. If an undo can bring the bucket back, they are first stored with it.
    pub(super) async fn end_grants(&self, bucket: &Bucket, ending: Ending) -> Result<BucketGrants, S3Error> {
        let Ending { mut grants, holders } = ending;
        let settings = self.current_settings(bucket).await?;
        if Window::from_settings(&settings).is_some() {
            grants.add_earlier(BucketGrants::from_settings(&settings).unwrap_or_default());
            self.set_setting_named(bucket, ENDED_GRANTS, Some(&to_value(&grants).to_string())).await?;
        }
        self.detach_grants(bucket, &grants.policies, &holders).await?;
        Ok(grants)
    }

    /// Removes the policies of a deleted bucket's grants, also from those who were given one during the deletion. Returns whether
    /// there were any.
    pub(super) async fn remove_grant_policies(&self, bucket: &Bucket) -> Result<bool, S3Error> {
        let Some(Ending { grants, holders }) = self.find_grants(bucket).await? else { return Ok(false) };
        self.detach_grants(bucket, &grants.policies, &holders).await?;
        for grant in grants.policies {
            let remove =
                |old: Option<&Identity>| Ok::<_, S3Error>(old.filter(|old| !grant.is_policy(bucket, old)).cloned());
            self.change_identity(&Name::Policy(grant.label(bucket)?), remove).await?;
        }
        Ok(true)
    }

    /// Gives the grants back to those users and groups that still exist.
    pub(in crate::s3_service) async fn restore_grants(
        &self,
        bucket: &Bucket,
        grants: &BucketGrants,
    ) -> Result<(), S3Error> {
        for &grant in &grants.policies {
            let label = grant.label(bucket)?;
            let now = self.host.time_of_day();
            let policy =
                Identity::Policy(NamedPolicy { text: grant.scope(bucket).policy()?, created: now, updated: now });
            let keep_or_add = |old: Option<&Identity>| Ok::<_, S3Error>(Some(old.unwrap_or(&policy).clone()));
            let stored = self.change_identity(&Name::Policy(label.clone()), keep_or_add).await?.new;
            // Somebody may have written another policy with this name since.
            if !stored.is_some_and(|stored| grant.is_policy(bucket, &stored)) {
                continue;
            }
            for attachment in grants.attachments.iter().filter(|attachment| attachment.grant == grant) {
                self.attach_again(&attachment.grantee, &label).await?;
            }
        }
        if self.current_settings(bucket).await?.get(ENDED_GRANTS).is_some() {
            self.set_setting_named(bucket, ENDED_GRANTS, None).await?;
        }
        Ok(())
    }

    async fn attach_again(&self, grantee: &Grantee, policy: &Label) -> Result<(), S3Error> {
        let Some(name) = grantee.record_name() else { return Ok(()) };
        let attach = |old: Option<&Identity>| {
            let mut new = old.cloned();
            let is_same = old.and_then(|old| Grantee::from_record(&name, old)).as_ref() == Some(grantee);
            if let Some(policies) = new.as_mut().and_then(policies_of)
                && is_same
                && policies.len() < MAX_ATTACHED
            {
                policies.insert(policy.clone());
            }
            Ok::<_, S3Error>(new)
        };
        self.change_identity(&name, attach).await.map(drop)
    }

    async fn detach_grants(&self, bucket: &Bucket, grants: &BTreeSet<Grant>, holders: &[Name]) -> Result<(), S3Error> {
        let labels = grants.iter().map(|grant| grant.label(bucket)).collect::<Result<Vec<_>, _>>()?;
        let detach = |old: Option<&Identity>| {
            let mut new = old.cloned();
            if let Some(policies) = new.as_mut().and_then(policies_of) {
                policies.retain(|attached| !labels.contains(attached));
            }
            Ok::<_, S3Error>(new)
        };
        for holder in holders {
            self.change_identity(holder, detach).await?;
        }
        Ok(())
    }

    async fn find_grants(&self, bucket: &Bucket) -> Result<Option<Ending>, S3Error> {
        let mut grants = BucketGrants::default();
        for grant in Grant::ALL {
            let record = self.identity(&Name::Policy(grant.label(bucket)?)).await?;
            if record.is_some_and(|record| grant.is_policy(bucket, &record)) {
                grants.policies.insert(grant);
            }
        }
        // Most buckets have no grants, and their deletion need not read all users.
        if grants.policies.is_empty() {
            return Ok(None);
        }
        let mut holders = Vec::new();
        for (name, mut identity) in self.identities().await? {
            let grantee = Grantee::from_record(&name, &identity);
            let Some(attached) = policies_of(&mut identity) else { continue };
            let is_attached = |grant: &Grant| attached.iter().any(|label| label.as_str() == grant.policy_name(bucket));
            let held: Vec<Grant> = grants.policies.iter().copied().filter(is_attached).collect();
            if held.is_empty() {
                continue;
            }
            if let Some(grantee) = grantee {
                grants.attachments.extend(held.into_iter().map(|grant| Attachment { grantee: grantee.clone(), grant }));
            }
            holders.push(name);
        }
        Ok(Some(Ending { grants, holders }))
    }
}
