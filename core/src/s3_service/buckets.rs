//! Creates, deletes and lists buckets.

mod configuration;
pub(super) mod grants;

use alloc::boxed::Box;
use alloc::format;
use alloc::string::{String, ToString as _};
use alloc::vec::Vec;

use self::grants::Ending;
use super::auth::Client;
use super::{Context, Exchange, Reply, Request, Service, answer, is_reserved};
use crate::base::time::WallTime;
use crate::catalog::query::{self, Deleted};
use crate::catalog::{BucketLock, BucketRecord, BucketSettings};
use crate::object::{Bucket, ObjectPath};
use crate::s3::access::{Need, denied};
use crate::s3::acl::{Acl, CannedAcl, Ownership, User};
use crate::s3::answer::{self as documents, ListedBucket};
use crate::s3::body::{CreateBucket, Versioning};
use crate::s3::call::{BucketOperation, BucketSetting, Call, ListBuckets, SettingAction};
use crate::s3::error::{ErrorCode, S3Error};
use crate::s3::origin;
use crate::s3::request::RequestHead;
use crate::s3_service::unused_bucket;

const REGION_HEADER: &str = "x-amz-bucket-region";

impl Service {
    /// Fails if the bucket does not exist.
    pub(super) async fn require_bucket(&self, bucket: &Bucket) -> Result<(), S3Error> {
        self.bucket_record(bucket).await.map(drop)
    }

    /// What the catalog stores about a bucket.
    ///
    /// # Errors
    /// `NoSuchBucket`, or if the catalog fails.
    pub(super) async fn bucket_record(&self, bucket: &Bucket) -> Result<BucketRecord, S3Error> {
        let found = self.query(query::bucket_records(Some(bucket.clone()))).await?;
        found.into_iter().next().ok_or_else(|| no_such_bucket(bucket))
    }

    /// The buckets that a client sees.
    pub(super) async fn visible_buckets(
        &self,
        request: &Request<'_>,
        client: Client<'_>,
    ) -> Result<Vec<BucketRecord>, S3Error> {
        let mut buckets = self.query(query::bucket_records(None)).await?;
        if self.is_hidden(&Bucket::objects()).await? {
            buckets.retain(|record| record.bucket != Bucket::objects());
        }
        let sees_all = self.decide_globally(request, client, "ListAllMyBuckets");
        let has_access = |bucket: &Bucket| match client.grants() {
            Some(grants) => grants.sees(bucket),
            None => client.access().is_some_and(|access| access.sees(bucket)),
        };
        buckets.retain(|record| !is_reserved(&record.bucket) && (sees_all.is_ok() || has_access(&record.bucket)));
        // Like MinIO, refuse a user who sees no bucket. The console gets the empty list instead.
        let is_refused = buckets.is_empty()
            && request.is_at_s3_address()
            && client.grants().is_some_and(|grants| grants.access.is_none() || !grants.limits.is_empty());
        match sees_all {
            Err(reason) if is_refused => Err(denied(reason)),
            Ok(_) | Err(_) => Ok(buckets),
        }
    }

    pub(super) async fn list_buckets(
        &self,
        request: &Request<'_>,
        client: Client<'_>,
        list: &ListBuckets,
    ) -> Result<Reply, S3Error> {
        let mut buckets = self.visible_buckets(request, client).await?;
        buckets.retain(|record| {
            let name = record.bucket.as_str();
            name.starts_with(&list.prefix) && list.after.as_deref().is_none_or(|after| name > after)
        });
        // The bucket `objects` has no creation time, because it has always existed.
        let created = |record: &BucketRecord| record.created.unwrap_or(WallTime::EPOCH);
        let listed: Vec<_> =
            buckets.iter().map(|record| ListedBucket { name: &record.bucket, created: created(record) }).collect();
        let page = listed.get(..list.limit).unwrap_or(&listed);
        let is_truncated = page.len() < listed.len();
        let next = if is_truncated { page.last().map(|last| last.name) } else { None };
        Ok(answer::xml(list.answer(&self.config.region, &self.owner, page, next)))
    }

    /// Whether ListBuckets leaves this bucket out, because [nobody uses it](unused_bucket).
    pub(super) async fn is_hidden(&self, bucket: &Bucket) -> Result<bool, S3Error> {
        Ok(self.config.hides_unused_bucket
            && *bucket == Bucket::objects()
            && unused_bucket::is_unused(&self.current_settings(bucket).await?))
    }

    /// Creates a bucket. If the bucket exists already, the request succeeds and changes nothing, as in Amazon S3's `us-east-1`.
    ///
    /// A request with settings fails for an existing bucket. The exception is the retry of a request that failed while it enabled
    /// Object Lock: the retry finishes the work.
    pub(super) async fn create_bucket(
        &self,
        cx: &mut Context<'_>,
        bucket: Bucket,
        acl: CannedAcl,
        has_locks: bool,
    ) -> Result<Reply, S3Error> {
        let ownership = cx.request.head.field("x-amz-object-ownership")?;
        let ownership = ownership.as_deref().map(Ownership::named).transpose()?;
        let acl = Some(Acl::canned(acl, User::BucketOwner)).filter(|acl| *acl != Acl::private(User::BucketOwner));
        if acl.is_some() && !ownership.is_some_and(Ownership::has_acls) {
            return Err(ErrorCode::InvalidBucketAclWithObjectOwnership.into());
        }
        // Accept any region: this endpoint serves all of them.
        let create = CreateBucket::read(&cx.document().await?)?;
        let tags = (!create.tags.is_empty()).then(|| (BucketSetting::Tagging, create.tags.to_xml()));
        let ownership = ownership.map(|ownership| (BucketSetting::OwnershipControls, ownership.to_xml()));
        let acl = acl.map(|acl| (BucketSetting::Acl, acl.to_string()));
        let wanted: Vec<(BucketSetting, String)> = [tags, ownership, acl].into_iter().flatten().collect();
        let has_settings = has_locks || !wanted.is_empty();
        if let Some(grants) = cx.client.grants() {
            let lock_settings: &[_] =
                if has_locks { &[BucketSetting::ObjectLock, BucketSetting::Versioning] } else { &[] };
            let context = self.policy_context(cx.request, &cx.request.head, cx.client);
            for setting in wanted.iter().map(|(setting, _)| *setting).chain(lock_settings.iter().copied()) {
                let call = Call::Bucket {
                    bucket: bucket.clone(),
                    call: BucketOperation::Setting { setting, action: SettingAction::Put },
                };
                let need = Need::for_call(&call).ok_or_else(answer::unexpected)?;
                grants.decide(&need, &context, |access| access.sets_up(&bucket)).map_err(denied)?;
            }
        } else if has_settings && !cx.client.access().is_some_and(|access| access.sets_up(&bucket)) {
            let message = "This access key may create the bucket only without settings: settings need an access key \
                 that was created with --bucket-settings.";
            return Err(S3Error::new(ErrorCode::AccessDenied).with_message(message));
        }
        let steps = self.in_steps();
        // This is the length of the new bucket's undo window, from a request header or from the server's default.
        let window = self.first_window(cx, &bucket)?;
        let is_new = steps.query(query::create_bucket(bucket.clone())).await?;
        let began_in = self.catalog_generation();
        let rest = async {
            let is_first = is_new || (!window.is_zero() && steps.is_hidden(&bucket).await?);
            steps.set_up(&bucket, is_new, wanted, has_locks).await?;
            steps.open_first_window(&bucket, is_first, window).await
        };
        self.after_steps(began_in, rest.await).await?;
        Ok(answer::empty(200).header("location", &format!("/{bucket}")))
    }

    /// Gives a bucket the settings that the request to create it has.
    async fn set_up(
        &self,
        bucket: &Bucket,
        is_new: bool,
        wanted: Vec<(BucketSetting, String)>,
        has_locks: bool,
    ) -> Result<(), S3Error> {
        // The bucket `objects` always exists, but is hidden while nobody uses it. Creating it records that it is now in use.
        if self.is_hidden(bucket).await? {
            let (name, value) = unused_bucket::CREATED;
            self.set_setting_named(bucket, name, Some(value)).await?;
        } else if !is_new && (has_locks || !wanted.is_empty()) {
            let existing = self.current_settings(bucket).await?;
            let unfinished = if has_locks { Unfinished::detect(&existing, &wanted) } else { None };
            match unfinished {
                None => return Err(ErrorCode::BucketAlreadyOwnedByYou.into()),
                Some(Unfinished::Log) => return Ok(()),
                Some(Unfinished::Settings) => {}
            }
        }
        for (setting, value) in wanted {
            self.set_setting(bucket, setting, Some(&value)).await?;
        }
        if has_locks {
            self.set_versioning(bucket, Versioning::Enabled).await?;
            self.configure_locks(bucket, BucketLock::default()).await?;
        }
        Ok(())
    }

    pub(super) async fn delete_bucket(&self, bucket: Bucket) -> Result<Reply, S3Error> {
        match Box::pin(self.grants_to_end(&bucket)).await? {
            Some(ending) => Box::pin(self.delete_with_grants(&bucket, ending)).await?,
            None => self.delete_from_catalog(&bucket).await?,
        }
        let began_in = self.catalog_generation();
        let removed = Box::pin(self.in_steps().remove_grant_policies(&bucket)).await;
        if !matches!(removed, Ok(false)) {
            self.after_steps(began_in, removed.map(drop)).await?;
        }
        Ok(answer::empty(204))
    }

    async fn delete_with_grants(&self, bucket: &Bucket, ending: Ending) -> Result<(), S3Error> {
        let began_in = self.catalog_generation();
        let steps = self.in_steps();
        let outcome = async {
            let ended = steps.end_grants(bucket, ending).await?;
            let deleted = steps.delete_from_catalog(bucket).await;
            // A client has stored an object since the bucket was found empty.
            if deleted.as_ref().is_err_and(|error| error.code() == ErrorCode::BucketNotEmpty) {
                steps.restore_grants(bucket, &ended).await?;
            }
            deleted
        };
        self.after_steps(began_in, outcome.await).await
    }

    async fn delete_from_catalog(&self, bucket: &Bucket) -> Result<(), S3Error> {
        let deleted = self.query(query::delete_bucket(bucket.clone())).await;
        self.forget_settings(bucket);
        match deleted? {
            Deleted::Done => Ok(()),
            Deleted::NoSuchBucket => Err(no_such_bucket(bucket)),
            Deleted::NotEmpty => Err(ErrorCode::BucketNotEmpty.into()),
        }
    }

    pub(super) async fn head_bucket(&self, request: &Request<'_>, bucket: &Bucket) -> Result<Reply, S3Error> {
        self.require_bucket(bucket).await?;
        // An import sends this header to wait until a recovery would restore the versions that the bucket shows.
        // A flush is expensive, so unauthenticated clients must not cause one.
        if request.head.header(origin::FLUSH)?.is_some() && request.head.header("authorization")?.is_some() {
            Box::pin(self.flush_versions(bucket)).await?;
        }
        let reply = answer::empty(200).header(REGION_HEADER, &self.config.region);
        // Imports and replication also ask for the bucket's site, which identifies it across stores, and for those of its
        // replicas.
        if origin::are_wanted(&request.head) { self.with_sites(request, reply, bucket).await } else { Ok(reply) }
    }

    /// Adds the region to a refused HeadBucket, because the Go SDK discovers regions with an unsigned one. All buckets have the
    /// same region, so this reveals nothing about the bucket.
    pub(super) fn add_region(&self, request: &Request<'_>, exchange: &mut dyn Exchange) {
        let call = Call::read(&request.head, &self.domains());
        if matches!(call, Ok(Call::Bucket { call: BucketOperation::Head, .. })) {
            exchange.add_header(REGION_HEADER, &self.config.region);
        }
    }

    /// The URL of an object for the client of this request. Its host may name the bucket already.
    pub(super) fn url_of(&self, request: &Request<'_>, path: &ObjectPath) -> String {
        let host = request.authority().unwrap_or_default();
        let of_host = RequestHead { method: "GET", target: b"/", headers: &[("host", host.as_bytes())] };
        let names_bucket = matches!(Call::bucket_named_in(&of_host, &self.domains()), Ok(Some(_)));
        let whole = path.to_url_path();
        let rest = match whole.split_once('/') {
            Some((_bucket, key)) if names_bucket => key,
            Some(_) | None => &whole,
        };
        format!("{}://{host}/{rest}", if request.tls.is_some() { "https" } else { "http" })
    }

    pub(super) async fn location(&self, bucket: &Bucket) -> Result<Reply, S3Error> {
        self.require_bucket(bucket).await?;
        Ok(answer::xml(documents::location(&self.config.region)))
    }
}

/// What may be left to do after a request to create a bucket with locks has failed.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Unfinished {
    /// The bucket is empty, and has no settings but those of the request.
    Settings,
    /// The bucket has all settings. Only the data servers may not know of its locks.
    Log,
}

impl Unfinished {
    /// Returns `None` if such a request cannot have left the bucket in this state.
    fn detect(existing: &BucketSettings, wanted: &[(BucketSetting, String)]) -> Option<Self> {
        let has = |(setting, value): &(BucketSetting, String)| existing.get(setting.name()) == Some(value.as_str());
        if existing.record.lock.is_some() {
            return wanted.iter().all(has).then_some(Self::Log);
        }
        let is_empty = existing.size.is_some_and(|size| size.objects == 0);
        let found = wanted.iter().filter(|wanted| has(wanted)).count();
        (is_empty && found == existing.values.len()).then_some(Self::Settings)
    }
}

pub(super) fn no_such_bucket(bucket: &Bucket) -> S3Error {
    let error = S3Error::new(ErrorCode::NoSuchBucket);
    match bucket.as_view() {
        Some((base, _)) => {
            error.with_message(format!("The undo window of {base} no longer covers the time of this view."))
        }
        None => error.with("BucketName", bucket.to_string()),
    }
}

#[cfg(test)]
mod tests {
    use alloc::borrow::ToOwned as _;

    use super::*;
    use crate::object::{BucketSize, Retention};

    #[test]
    fn only_an_empty_bucket_without_other_settings_is_unfinished() {
        let wanted = [(BucketSetting::Tagging, "<Tagging/>".to_owned())];
        let left = |objects: u64, settings: &[(BucketSetting, &str)]| {
            let record = BucketRecord::new("photos".parse().unwrap(), Retention::Unlimited, None);
            let settings = settings.iter().map(|(name, value)| (name.name().parse().unwrap(), value.parse().unwrap()));
            let existing = BucketSettings::new(record, settings.collect());
            Unfinished::detect(&existing.with_size(Some(BucketSize::new(objects, 0))), &wanted)
        };
        let tags = (BucketSetting::Tagging, "<Tagging/>");
        let locks = (BucketSetting::ObjectLock, "<ObjectLockConfiguration/>");
        assert_eq!(left(0, &[]), Some(Unfinished::Settings));
        assert_eq!(left(0, &[tags]), Some(Unfinished::Settings));
        assert_eq!(left(1, &[tags]), None);
        assert_eq!(left(0, &[(BucketSetting::Tagging, "<Other/>")]), None);
        assert_eq!(left(0, &[(BucketSetting::Policy, "{}")]), None);
        assert_eq!(left(7, &[tags, locks]), Some(Unfinished::Log));
        assert_eq!(left(0, &[locks]), None);
    }
}
