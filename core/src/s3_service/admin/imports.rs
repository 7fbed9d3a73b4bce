//! The calls with which `lode import` reads and writes its [records](crate::auth::import_record).

use alloc::collections::{BTreeMap, BTreeSet};
use alloc::format;
use alloc::string::ToString as _;
use alloc::sync::Arc;

use serde_json::{Value, json};

use super::{Admin, Failure};
use crate::auth::identity::{Identity, Name};
use crate::auth::import_record::{Digests, ImportedBucket, TRACKING, digest, read_digests};
use crate::catalog::{BucketRecord, BucketSettings, query};
use crate::object::origin::Site;
use crate::object::{ObjectPath, Retention};
use crate::s3::access::{BucketGuard, Need, denied};
use crate::s3::call::{ObjectCall, S3Call};
use crate::s3_service::answer;

impl Admin<'_> {
    pub(super) async fn require_importer(&self) -> Result<(), Failure> {
        if self.may_everything() {
            return Ok(());
        }
        let refusal = || denied("An import needs the permission s3:ReplicateObject on all objects of the bucket.");
        let bucket = self.bucket().map_err(|_| refusal())?;
        let settings = self.service.query(query::bucket_configuration(bucket.clone())).await?;
        // The import asks before it creates the bucket.
        let blank = BucketRecord::new(bucket.clone(), Retention::Unlimited, None);
        let settings = settings.unwrap_or_else(|| BucketSettings::new(blank, BTreeMap::new()));
        let path = ObjectPath { bucket, key: "*".parse().map_err(|_| answer::unexpected())? };
        let call = S3Call::Object { path, version: None, call: ObjectCall::Put };
        let need = Need::of(&call).ok_or_else(answer::unexpected)?.of_action("ReplicateObject");
        let grants = self.client().as_grants().filter(|grants| !grants.adds_only).ok_or_else(refusal)?;
        let acts_for_root = self.service.is_root(grants.principal.as_str());
        let context = self.service.policy_context(self.request, &self.request.head, self.client());
        if BucketGuard::of(&settings).lets_copier(&need, &grants, acts_for_root, &context) {
            Ok(())
        } else {
            Err(refusal().into())
        }
    }

    pub(super) async fn describe_imported_bucket(&self) -> Result<Value, Failure> {
        let bucket = self.bucket()?;
        self.service.rely_on_catalog().await?;
        let stored = self.service.identity(&Name::ImportedBucket(bucket.clone())).await?;
        let Some(Identity::ImportedBucket(record)) = stored else { return Ok(json!({ "state": "new" })) };
        let state = match self.service.query(query::bucket_configuration(bucket)).await? {
            None => "deleted",
            Some(settings) if site_of(&settings) != record.site => "replaced",
            Some(settings) if settings.get(TRACKING).is_some() => "tracked",
            Some(_) => "untracked",
        };
        Ok(json!({ "state": state, "record": record.to_json() }))
    }

    /// Stores the digests of the settings. With `restart`, it also forgets the changed keys, and tracks new changes.
    pub(super) async fn set_imported_bucket(&self) -> Result<Value, Failure> {
        let bucket = self.bucket()?;
        let body = self.json()?;
        let source = body["source"].as_str().and_then(Site::read);
        let source = source.ok_or_else(|| Failure::invalid("The source must be 16 hexadecimal digits."))?;
        let settings = digests_in(&body, "settings")?;
        let restarts = body["restart"] == true;
        self.service.rely_on_catalog().await?;
        let site = site_of(&self.service.current_settings(&bucket).await?);
        if restarts {
            self.service.in_steps().set_setting_named(&bucket, TRACKING, Some("on")).await?;
        }
        let edit = |old: Option<&Identity>| {
            let changed_keys = match old {
                Some(Identity::ImportedBucket(old)) if old.site == site && !restarts => old.changed_keys.clone(),
                Some(_) | None => BTreeSet::new(),
            };
            let record = ImportedBucket { site, source, changed_keys, settings: settings.clone() };
            Ok::<_, Failure>(Some(Identity::ImportedBucket(Arc::new(record))))
        };
        self.service.change_identity(&Name::ImportedBucket(bucket), edit).await?;
        Ok(Value::Null)
    }

    /// The digests of users, service accounts, groups and policies: as the import has left them, and as they are now.
    pub(super) async fn describe_imported_users(&self) -> Result<Value, Failure> {
        let mut current = Digests::new();
        for (name, identity) in self.service.identities().await? {
            let Some(name) = name.as_key().map(|id| id.as_str()).or(name.label().map(|label| label.as_str())) else {
                continue;
            };
            let mut stored = identity.to_json();
            // A change that was taken back does not count.
            stored["updated"] = Value::Null;
            let kind = stored["kind"].as_str().unwrap_or_default();
            current.insert(format!("the {kind} {name}"), digest(&stored.to_string()));
        }
        let imported = match self.service.identity(&Name::ImportedUsers).await? {
            Some(Identity::ImportedUsers(digests)) => digests,
            Some(_) | None => Digests::new(),
        };
        Ok(json!({ "imported": imported, "current": current }))
    }

    pub(super) async fn set_imported_users(&self) -> Result<Value, Failure> {
        let record = Identity::ImportedUsers(digests_in(&self.json()?, "imported")?);
        self.service.change_identity(&Name::ImportedUsers, |_| Ok::<_, Failure>(Some(record.clone()))).await?;
        Ok(Value::Null)
    }
}

fn site_of(settings: &BucketSettings) -> Site {
    Site::own(settings.record.bucket.as_str(), settings.record.created)
}

fn digests_in(body: &Value, name: &str) -> Result<Digests, Failure> {
    read_digests(&body[name]).ok_or_else(|| Failure::invalid(format!("The member {name} must map names to strings.")))
}
