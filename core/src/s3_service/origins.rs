//! Authorizes the writes of *copiers*, which are imports and replication.
//!
//! A copier may give a new version an [origin](crate::s3::origin), so that it keeps the ID and time that it had in another store.
//! This needs more permissions than an ordinary write, because retentions and lifecycle rules depend on that time.
//!
//! A copier's *terms* are its extra request headers: the origin, and a condition on the key's latest version. A *site* identifies
//! a bucket across stores.

use alloc::boxed::Box;
use alloc::format;
use alloc::string::ToString as _;
use alloc::sync::Arc;
use alloc::vec::Vec;

use super::auth::Client;
use super::policy::Details;
use super::{Login, Reply, Request, Service, answer};
use crate::catalog::Lock;
use crate::catalog::outbox::Feed;
use crate::http::conditions::Conditions;
use crate::object::origin::{Origin, OriginId, Site, Way};
use crate::object::{Bucket, ObjectPath, Version};
use crate::s3::access::{Need, denied};
use crate::s3::call::{Call, ObjectOperation, VersionId};
use crate::s3::error::{ErrorCode, S3Error};
use crate::s3::origin::{After, REPLICATES_TO, SITE, Terms, VIA};

impl Service {
    /// Gives a service [for one write](Self::for_write) the terms of its request, if the client may set them.
    pub(super) async fn with_copier_terms(
        self,
        request: &Request<'_>,
        client: Client<'_>,
        call: &Call,
        terms: Terms,
    ) -> Result<Self, S3Error> {
        if let (Some(origin), Call::Object { path, call, .. }) = (&terms.origin, call) {
            let lock = Lock::of_upload(&request.head)?;
            self.check_copier(request, client, path, call.clone(), origin, lock).await?;
        }
        Ok(Self { terms: Some(Arc::new(terms)), ..self })
    }

    /// Checks the additional permissions that a call with an origin needs. `lock` is that of the new version.
    pub(super) async fn check_copier(
        &self,
        request: &Request<'_>,
        client: Client<'_>,
        path: &ObjectPath,
        call: ObjectOperation,
        origin: &Origin,
        lock: Lock,
    ) -> Result<(), S3Error> {
        // `is_direct` excludes presigned URLs and Signature Version 2. `adds_only` marks a backup key.
        let grants = client.as_grants().filter(|grants| client.0.is_some_and(Login::is_direct) && !grants.adds_only);
        let grants = grants.ok_or_else(|| {
            denied("x-lode-origin needs Signature Version 4 in a header, and cannot be used with a backup key.")
        })?;
        let settings = self.settings(&path.bucket).await?;
        let deletes = call == ObjectOperation::Delete;
        let call = Call::Object { path: path.clone(), version: None, call };
        let need = Need::for_call(&call).ok_or_else(answer::unexpected)?;
        let is_import = origin.way == Way::Import;
        let has_versions = settings.record.rules().mode().is_some();
        let skips_default = is_import && !deletes && settings.record.lock.is_some_and(|lock| lock.default.is_some());
        let context = self.policy_context(request, &request.head, client);
        let acts_for_root = self.is_root(grants.principal.as_str());
        let actions: &[&str] = if deletes {
            &["ReplicateDelete"]
        } else if skips_default {
            &["ReplicateObject", "PutObjectRetention"]
        } else {
            &["ReplicateObject"]
        };
        for &action in actions {
            if !settings.guard().lets_copier(&need.of_action(action), &grants, acts_for_root, &context) {
                return Err(denied(format!(
                    "To keep the id and the time of this version, {} needs the permission s3:{action}. The root \
                     key has it, and a policy can give it to a user, or to an access key that it names.",
                    grants.principal
                )));
            }
        }
        if origin.foreign_id().is_some() && !has_versions {
            let message = "A version can keep its id only in a bucket with versioning. Enable that first.";
            return Err(S3Error::new(ErrorCode::InvalidRequest).with_message(message));
        }
        // Root's service accounts and temporary keys act for root too, but their own policies may limit them.
        let is_root = acts_for_root && grants.is_unlimited();
        if !is_root && !deletes {
            self.check_copied_retention(request, client, &call, origin.way, lock).await?;
        }
        // Lifecycle rules trust the time of an import, both for the new version and for the one before it. An import of the
        // version `null` even replaces one.
        let replaces_null = has_versions && origin.id.as_ref().is_some_and(OriginId::is_null);
        if is_import && (replaces_null || !is_root) {
            let version = has_versions.then_some(VersionId::NULL);
            let removal = Call::Object { path: path.clone(), version, call: ObjectOperation::Delete };
            self.check_call(request, client, &removal, Details::Head, None).await.map_err(as_refused_import)?;
        }
        Ok(())
    }

    /// Refuses a version that would be unprotected although the bucket's default retention or a policy requires a retention.
    async fn check_copied_retention(
        &self,
        request: &Request<'_>,
        client: Client<'_>,
        call: &Call,
        way: Way,
        lock: Lock,
    ) -> Result<(), S3Error> {
        let settings = self.settings(call.bucket().ok_or_else(answer::unexpected)?).await?;
        let has_default = settings.record.lock.is_some_and(|lock| lock.default.is_some());
        let has_expired = lock.check_new(self.host.time_of_day()).is_err();
        // A replica without a retention gets the default, but an import does not.
        let skips_default = has_expired || (way == Way::Import && lock.retention.is_none());
        if has_default && skips_default {
            return Err(denied(
                "The bucket has a default retention, but this version's retention is missing or has expired. Only \
                 the root key may import such a version.",
            ));
        }
        // An expired retention must not satisfy a policy that requires one.
        if has_expired {
            self.check_call(request, client, call, Details::Lock(Lock { retention: None, ..lock }), None).await?;
        }
        Ok(())
    }

    /// The origin in the request of this write.
    pub(super) fn origin(&self) -> Option<&Origin> {
        self.terms.as_ref()?.origin.as_ref()
    }

    /// Adds the condition on the version before this write, if its request has one.
    pub(super) fn with_order_condition(&self, mut conditions: Conditions) -> Conditions {
        if let Some(After(latest)) = self.terms.as_ref().and_then(|terms| terms.after) {
            conditions.commit_options_mut().copy_mut().only_after = Some(latest);
        }
        conditions
    }

    /// The number of a new version, if its client is a copier.
    pub(super) fn number_for_copier(&self, version: Version) -> Option<Version> {
        self.terms.as_ref().map(|_| version)
    }

    /// Adds this bucket's site and its replication targets to a HeadBucket response, so that a copier can detect cycles.
    pub(super) async fn with_sites(
        &self,
        request: &Request<'_>,
        reply: Reply,
        bucket: &Bucket,
    ) -> Result<Reply, S3Error> {
        let settings = self.current_settings(bucket).await?;
        let own = Site::own(bucket.as_str(), settings.record.created);
        let mut sites: Vec<_> = Feed::all_of(&settings).iter().filter_map(|feed| feed.site).collect();
        // Unauthenticated clients must not cause requests to other stores.
        if let Some(via) = request.head.header(VIA)?
            && request.head.header("authorization")?.is_some()
        {
            sites.extend(Box::pin(self.sites_behind_targets(own, via)).await?);
        }
        let targets: Vec<_> = sites.iter().map(Site::to_string).collect();
        let reply = reply.header(SITE, &own.to_string());
        Ok(if targets.is_empty() { reply } else { reply.header(REPLICATES_TO, &targets.join(",")) })
    }
}

fn as_refused_import(error: S3Error) -> S3Error {
    if error.code() != ErrorCode::AccessDenied {
        return error;
    }
    let reason = "An import can replace versions or make them expire, so it needs the permission to delete them.";
    denied(format!("{reason} {}", error.message()))
}
