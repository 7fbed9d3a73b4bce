//! Tries out the target of a new replication rule, without leaving an object there.

use alloc::format;
use alloc::string::String;
use alloc::vec::Vec;

use super::{Admin, Failure, failed, invalid};
use crate::catalog::listing::ListQuery;
use crate::catalog::lock::LockMode;
use crate::catalog::replica::Replica;
use crate::catalog::version_listing::VersionQuery;
use crate::catalog::{BucketRecord, Versioning, query};
use crate::object::origin::{Origin, Way};
use crate::replication::Rules;
use crate::s3::answer::versioning;
use crate::s3::call::UploadId;
use crate::s3::client::{At, Error, Headers, Remote, Store};
use crate::s3::origin::{AFTER, ORIGIN};
use crate::s3_service::replicas::{SAME_BUCKET, find_circle};

/// How many pages of versions are searched for an imported one. The client waits meanwhile.
const IMPORT_SEARCH_PAGES: usize = 100;

/// The lifecycle configuration that the operator is advised to give a new target bucket.
const EXPIRE_AFTER_30_DAYS: &str = r#"{"Rules":[{"ID":"old-versions","Status":"Enabled","Filter":{},"NoncurrentVersionExpiration":{"NoncurrentDays":30}}]}"#;

pub(super) struct Probed {
    pub(super) target: Remote,
    /// Whether the probe has created the target bucket.
    pub(super) is_created: bool,
    /// Whether the target already has something below the rule's prefix.
    pub(super) has_objects: bool,
    /// Warnings about what will not work with this target.
    pub(super) warnings: Vec<&'static str>,
    /// How to let old versions expire, if the probe has created a bucket that keeps them.
    pub(super) advice: Option<String>,
}

impl Admin<'_> {
    /// Opens or creates the target bucket, and tests what the rule will need from it.
    pub(super) async fn probe(
        &self,
        store: &Store,
        name: &str,
        rule: &Replica,
        record: &BucketRecord,
    ) -> Result<Probed, Failure> {
        let has_versions = record.rules().mode().is_some();
        let has_locks = record.lock.is_some();
        let cannot = |what| move |error: Error| failed(rule, what, error);
        let mut opened = store.open(name).await;
        let is_created = opened.as_ref().is_err_and(|error| error.status == 404);
        if is_created {
            // A store without Object Lock or versioning gets a warning below.
            let mut created = store.create_bucket(name, has_locks).await;
            if has_locks && created.as_ref().is_err_and(|error| error.status == 501) {
                created = store.create_bucket(name, false).await;
            }
            created.map_err(cannot("does not exist, and cannot be created"))?;
            // Without versioning, one deletion or overwrite here would destroy the copy too. A bucket that existed before is
            // its owner's, and keeps its settings.
            if let Ok(new) = store.open(name).await
                && new.versioning.is_none()
            {
                _ = new.set_setting("versioning", Some(versioning(Some(Versioning::Enabled)).into())).await;
            }
            opened = store.open(name).await;
        }
        let target = opened.map_err(cannot("cannot be opened"))?.below(&rule.target.prefix);
        if let Some(reason) = find_circle(rule.site, &target).await.map_err(cannot("cannot be opened"))? {
            return Err(invalid(reason));
        }
        let page = target.list(&rule.prefix, None, 1, false).await.map_err(cannot("cannot be listed"))?;

        let key = format!("{}lode-probe-{:016x}", rule.prefix, self.service.host.random());
        let mut warnings = self.probe_permissions(&target, &key, rule).await?;
        let first = ListQuery {
            bucket: rule.bucket.clone(),
            prefix: rule.prefix.clone(),
            delimiter: None,
            after: None,
            limit: 1,
        };
        if !rule.prefix.is_empty() && self.service.list(first).await?.is_none_or(|first| first.page.objects.is_empty())
        {
            warnings.push("No object here begins with this prefix, so nothing is copied now. Check its spelling.");
        }
        if target.versioning != Some(Versioning::Enabled) {
            warnings.push(versioning_warning(&target, has_versions).await);
        }
        if has_locks && !target.has_locks && !rule.target.allows_unlocked {
            warnings.push(
                "The target has no Object Lock, so locked objects are not copied. Use a bucket with Object Lock, or add \
                 --allow-unlocked.",
            );
        }
        if target.lock_denial.is_some() {
            warnings.push(
                "The access key cannot read the target's Object Lock setting, so no lock is copied. Allow \
                 s3:GetBucketObjectLockConfiguration (readBucketRetentions at B2). Importing old versions needs that too.",
            );
        }
        if has_locks && target.default_retention.is_some_and(|default| default.mode == LockMode::Compliance) {
            warnings.push(
                "The target's default retention is COMPLIANCE. The copy of a GOVERNANCE lock gets that mode for its whole \
                 duration, and nobody can shorten it.",
            );
        }
        let needs_encryption = self.service.config.operator_keys.is_some() && !rule.target.allows_unencrypted;
        if needs_encryption && target.probe_encryption(&key).await == Ok(false) {
            warnings.push(
                "The target does not confirm SSE-S3, so encrypted objects are not copied. Enable it there, or add \
                 --allow-unencrypted.",
            );
        }
        let keeps_versions = target.versioning == Some(Versioning::Enabled);
        let advice = (is_created && keeps_versions).then(|| expiry_advice(store, name));
        Ok(Probed { target, is_created, has_objects: !page.versions.is_empty(), warnings, advice })
    }

    /// Fails if the access key cannot write, and returns warnings about its other permissions.
    async fn probe_permissions(
        &self,
        target: &Remote,
        key: &str,
        rule: &Replica,
    ) -> Result<Vec<&'static str>, Failure> {
        let mut headers = Headers::default();
        // Only a Lode target has a site, which is the ID of its bucket. Sending an origin also tests s3:ReplicateObject there.
        if target.site.is_some() {
            let origin = Origin {
                way: Way::Replica,
                site: rule.site,
                number: None,
                time: self.now(),
                etag: None,
                was_kms: false,
                id: None,
            };
            headers.push(ORIGIN, origin);
        }
        let mut upload_headers = headers.clone();
        if let Some(class) = &rule.target.storage_class {
            upload_headers.push("x-amz-storage-class", class);
        }
        // Writing is tested with a multipart upload that is begun and then aborted, so no object appears.
        let upload = target.create_probe(key, upload_headers).await.map_err(|error| {
            let what = if rule.target.storage_class.is_some() && matches!(error.status, 400 | 501) {
                "does not accept this --storage-class"
            } else {
                "does not accept objects from this access key, which needs s3:PutObject, and also s3:ReplicateObject \
                 if the target is Lode"
            };
            failed(rule, what, error)
        })?;
        // Two different buckets can have the same site ID. If our own catalog knows the upload, the target is this very bucket.
        if target.site == Some(rule.site)
            && let Some(id) = UploadId::new(&upload)
            && self.service.query(query::upload(id)).await?.is_some()
        {
            _ = target.abort(key, &upload).await;
            return Err(invalid(SAME_BUCKET));
        }
        let mut warnings = Vec::new();
        if target.abort(key, &upload).await.is_err() {
            warnings.push(
                "The access key cannot abort uploads, so failed uploads take space at the target. Allow \
                 s3:AbortMultipartUpload.",
            );
        }
        let at = At { key, id: None };
        let is_denied = |answer: Result<Headers, Error>| answer.is_err_and(|error| error.status == 403);
        if is_denied(target.head(at, None).await) {
            warnings.push(
                "The access key cannot read from the target, so copies cannot be compared. Allow s3:GetObject and \
                 s3:GetObjectVersion.",
            );
        }
        // The header `AFTER` makes the deletion depend on the number of the key's latest version.
        // No version has this number, so a Lode writes no delete marker.
        headers.push(AFTER, 1);
        let tries_delete = rule.deletes && deletes_without_marker(target).await;
        if tries_delete && is_denied(target.delete(at, headers).await) {
            warnings.push(
                "The access key cannot delete, so deletions will fail. Allow s3:DeleteObject, and also \
                 s3:ReplicateDelete if the target is Lode.",
            );
        }
        Ok(warnings)
    }

    /// Whether the rule's bucket has a version that was imported from this target.
    pub(super) async fn has_imports_from(&self, target: &Remote, rule: &Replica) -> Result<bool, Failure> {
        let site = Rules::import(target).site;
        let mut after = None;
        for _ in 0..IMPORT_SEARCH_PAGES {
            let next = VersionQuery {
                bucket: rule.bucket.clone(),
                prefix: rule.prefix.clone(),
                delimiter: None,
                after,
                limit: 1000,
            };
            let (page, origins) = self.service.query(query::origins::list(next)).await?.unwrap_or_default();
            if origins.iter().flatten().any(|origin| origin.way == Way::Import && origin.site == site) {
                return Ok(true);
            }
            after = page.next;
            if after.is_none() {
                break;
            }
        }
        Ok(false)
    }
}

/// Whether deleting a missing key is certain to leave nothing at the target.
async fn deletes_without_marker(target: &Remote) -> bool {
    if target.site.is_some() {
        return true;
    }
    // Another call that has just created the target may be enabling its versioning now.
    target.versioning.is_none() && target.lacks_versioning().await
}

fn expiry_advice(store: &Store, bucket: &str) -> String {
    let endpoint = store.endpoint();
    format!(
        "The new bucket has versioning, so it keeps what is deleted or overwritten here. To let such versions expire after \
         30 days, run this with an access key of the target: `aws --endpoint-url {endpoint} s3api \
         put-bucket-lifecycle-configuration --bucket {bucket} --lifecycle-configuration '{EXPIRE_AFTER_30_DAYS}'`"
    )
}

async fn versioning_warning(target: &Remote, has_versions: bool) -> &'static str {
    if target.lacks_versioning().await {
        "The target does not support versioning, so it keeps only the current objects. To keep deleted ones there, add \
         --no-deletes."
    } else if has_versions {
        "The target keeps no versions, so it gets only the current ones. Enable versioning there."
    } else {
        "The target keeps no versions, so what is deleted or overwritten here is lost there, too. Enable versioning there."
    }
}
