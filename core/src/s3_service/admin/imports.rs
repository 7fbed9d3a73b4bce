//! The calls with which `lode import` reads and writes its [records](crate::catalog::import_record).

use alloc::collections::{BTreeMap, BTreeSet};
use alloc::format;
use alloc::string::{String, ToString as _};
use alloc::sync::Arc;

use serde::{Deserialize, Serialize};
use serde_json::Value;

use super::{Admin, Failure, read_fields};
use crate::base::json::{or_default, to_value};
use crate::catalog::admin_record::{AdminRecord, ImportRecord, RecordName};
use crate::catalog::import_record::{Creators, Digests, ImportedBucket, ImportedUsers, TRACKING, digest, read_digests};
use crate::catalog::{BucketRecord, BucketSettings, query};
use crate::object::origin::Site;
use crate::object::{ObjectPath, Retention};
use crate::s3::access::{BucketGuard, Need, denied};
use crate::s3::call::{Call, ObjectOperation};
use crate::s3_service::answer;

/// The body of `PUT imported-bucket`, except for the digests in `settings`, which are read separately.
#[derive(Default, Deserialize)]
#[serde(default)]
struct SetImportedBucketRequest {
    /// The site of the source bucket. A *site* identifies a bucket, and tells it from a later one of the same name.
    #[serde(deserialize_with = "or_default")]
    source: Option<String>,
    #[serde(deserialize_with = "or_default")]
    restart: bool,
}

#[derive(Serialize)]
struct ImportedBucketInfo {
    state: ImportState,
    #[serde(skip_serializing_if = "Option::is_none")]
    record: Option<Value>,
}

#[derive(Serialize)]
#[serde(rename_all = "lowercase")]
enum ImportState {
    /// No import has recorded this bucket.
    New,
    /// The bucket was deleted after the import.
    Deleted,
    /// The bucket was deleted, and another one of the same name was created.
    Replaced,
    /// Local changes to the bucket are being recorded.
    Tracked,
    /// The bucket was imported, but its local changes are not being recorded.
    Untracked,
}

#[derive(Serialize)]
struct ImportedUsersInfo {
    imported: Digests,
    current: Digests,
    creators: Creators,
}

impl Admin<'_> {
    /// Requires `s3:ReplicateObject` on all objects of the bucket, which need not exist yet.
    pub(super) async fn require_importer(&self) -> Result<(), Failure> {
        if self.has_all_permissions() {
            return Ok(());
        }
        let refusal = || denied("An import needs the permission s3:ReplicateObject on all objects of the bucket.");
        let bucket = self.bucket().map_err(|_| refusal())?;
        let settings = self.service.query(query::bucket_configuration(bucket.clone())).await?;
        // The import asks before it creates the bucket.
        let blank = BucketRecord::new(bucket.clone(), Retention::Unlimited, None);
        let settings = settings.unwrap_or_else(|| BucketSettings::new(blank, BTreeMap::new()));
        let path = ObjectPath { bucket, key: "*".parse().map_err(|_| answer::unexpected())? };
        let call = Call::Object { path, version: None, call: ObjectOperation::Put };
        let need = Need::for_call(&call).ok_or_else(answer::unexpected)?.of_action("ReplicateObject");
        // A backup key (`adds_only`) never counts as an importer.
        let grants = self.client().as_grants().filter(|grants| !grants.adds_only).ok_or_else(refusal)?;
        let acts_for_root = self.service.is_root(grants.principal.as_str());
        let context = self.service.policy_context(self.request, &self.request.head, self.client());
        if BucketGuard::from_settings(&settings).lets_copier(&need, &grants, acts_for_root, &context) {
            Ok(())
        } else {
            Err(refusal().into())
        }
    }

    pub(super) async fn describe_imported_bucket(&self) -> Result<Value, Failure> {
        let bucket = self.bucket()?;
        self.service.rely_on_catalog().await?;
        let stored = self.service.admin_record(&RecordName::ImportedBucket(bucket.clone())).await?;
        let Some(AdminRecord::Import(ImportRecord::Bucket(record))) = stored else {
            return Ok(to_value(&ImportedBucketInfo { state: ImportState::New, record: None }));
        };
        let state = match self.service.query(query::bucket_configuration(bucket)).await? {
            None => ImportState::Deleted,
            Some(settings) if site_of(&settings) != record.site => ImportState::Replaced,
            Some(settings) if settings.get(TRACKING).is_some() => ImportState::Tracked,
            Some(_) => ImportState::Untracked,
        };
        Ok(to_value(&ImportedBucketInfo { state, record: Some(record.to_json()) }))
    }

    /// Stores the digests of the settings. With `restart`, it also forgets the changed keys, and tracks new changes.
    pub(super) async fn set_imported_bucket(&self) -> Result<Value, Failure> {
        let bucket = self.bucket()?;
        let body = self.json()?;
        let fields: SetImportedBucketRequest = read_fields(&body)?;
        let source = fields.source.as_deref().and_then(Site::read);
        let source = source.ok_or_else(|| Failure::invalid("The source must be 16 hexadecimal digits."))?;
        let settings = parse_digests(&body, "settings")?;
        let restarts = fields.restart;
        self.service.rely_on_catalog().await?;
        let site = site_of(&self.service.current_settings(&bucket).await?);
        let began_in = self.service.catalog_generation();
        let steps = self.service.in_steps();
        if restarts {
            steps.set_setting_named(&bucket, TRACKING, Some("on")).await?;
        }
        let edit = |old: Option<&AdminRecord>| {
            let changed_keys = match old.and_then(AdminRecord::as_imported_bucket) {
                Some(old) if old.site == site && !restarts => old.changed_keys.clone(),
                Some(_) | None => BTreeSet::new(),
            };
            let record = ImportedBucket { site, source, changed_keys, settings: settings.clone() };
            Ok::<_, Failure>(Some(AdminRecord::from(record)))
        };
        steps.change_admin_record(&RecordName::ImportedBucket(bucket), edit).await?;
        self.service.after_steps(began_in, Ok(())).await?;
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
            // The digest leaves out the time of the last update, so that a change which was reverted does not count.
            stored["updated"] = Value::Null;
            let kind = stored["kind"].as_str().unwrap_or_default();
            // The import looks its items up by this form of name, such as `the user ada`.
            current.insert(format!("the {kind} {name}"), digest(&stored.to_string()));
        }
        let ImportedUsers { digests: imported, creators } =
            match self.service.admin_record(&RecordName::ImportedUsers).await? {
                Some(AdminRecord::Import(ImportRecord::Users(users))) => Arc::unwrap_or_clone(users),
                Some(_) | None => ImportedUsers::default(),
            };
        Ok(to_value(&ImportedUsersInfo { imported, current, creators }))
    }

    pub(super) async fn set_imported_users(&self) -> Result<Value, Failure> {
        let body = self.json()?;
        let digests = parse_digests(&body, "imported")?;
        let creators = if body["creators"].is_null() { Creators::new() } else { parse_digests(&body, "creators")? };
        let record = AdminRecord::Import(ImportRecord::Users(Arc::new(ImportedUsers { digests, creators })));
        self.service
            .change_admin_record(&RecordName::ImportedUsers, |_| Ok::<_, Failure>(Some(record.clone())))
            .await?;
        Ok(Value::Null)
    }
}

fn site_of(settings: &BucketSettings) -> Site {
    Site::own(settings.record.bucket.as_str(), settings.record.created)
}

fn parse_digests(body: &Value, name: &str) -> Result<Digests, Failure> {
    read_digests(&body[name]).ok_or_else(|| Failure::invalid(format!("The member {name} must map names to strings.")))
}
