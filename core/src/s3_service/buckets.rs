//! Creates, deletes and lists buckets, and reports their settings.

use alloc::borrow::ToOwned as _;
use alloc::boxed::Box;
use alloc::format;
use alloc::string::{String, ToString as _};
use alloc::vec::Vec;

use super::auth::Client;
use super::{Context, Exchange, Reply, Request, Service, answer, is_reserved};
use crate::api_server::messages::versions::{VersionOperation, VersionResponse};
use crate::base::time::WallTime;
use crate::catalog::changes::Watched;
use crate::catalog::outbox::Rule;
use crate::catalog::query::{self, Deleted, Query};
use crate::catalog::{BucketLock, BucketRecord, BucketSettings, CatalogAnswer, CatalogRequest, history};
use crate::object::{Bucket, ObjectPath};
use crate::s3::access::BucketGuard;
use crate::s3::access::{Need, denied};
use crate::s3::acl::{Acl, CannedAcl, Ownership, User};
use crate::s3::answer::{self as documents, ListedBucket};
use crate::s3::body::{CreateBucket, Versioning};
use crate::s3::call::{BucketCall, BucketSetting, ListBuckets, S3Call, SettingAction};
use crate::s3::error::{ErrorCode, S3Error};
use crate::s3::lifecycle;
use crate::s3::notification;
use crate::s3::origin;
use crate::s3::request::RequestHead;
use crate::s3_service::unused_bucket;

const REGION_HEADER: &str = "x-amz-bucket-region";

impl Service {
    /// Sends a request to the catalog. It fails with an unknown outcome if what it changes is not in the change log.
    pub(super) async fn ask_catalog(&self, what: CatalogRequest) -> Result<CatalogAnswer, S3Error> {
        let is_logged = Watched::of(history::unwrapped(&what).0).is_some() || history::is_change(&what);
        let answer = self.ask_machine(self.attributed(what)).await?;
        if is_logged {
            self.log_for_client().await?;
        }
        Ok(answer)
    }

    /// Like [`ask_catalog`](Self::ask_catalog), with the answer that the type names.
    pub(super) async fn query<T>(&self, query: Query<T>) -> Result<T, S3Error> {
        let (request, answer) = query.split();
        answer.of(self.ask_catalog(request).await?).map_err(|_| answer::unexpected())
    }

    /// Sends a request to the catalog, and leaves the change log alone.
    pub(super) async fn ask_machine(&self, what: CatalogRequest) -> Result<CatalogAnswer, S3Error> {
        match answer::granted(self.host.ask(VersionOperation::AskCatalog(what)).await)? {
            VersionResponse::Catalog(answer) => Ok(answer),
            VersionResponse::Written { .. }
            | VersionResponse::Deleted { .. }
            | VersionResponse::Removed
            | VersionResponse::Head(_)
            | VersionResponse::Pieces(_) => Err(answer::unexpected()),
        }
    }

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
        let sees = |bucket| {
            client
                .grants()
                .map_or(client.access().is_some_and(|access| access.sees(bucket)), |grants| grants.sees(bucket))
        };
        let visible =
            buckets.iter().filter(|record| !is_reserved(&record.bucket) && (sees_all.is_ok() || sees(&record.bucket)));
        let visible: Vec<_> = visible.cloned().collect();
        // MinIO refuses a user who sees none. The console would have nothing to show.
        let is_refused = visible.is_empty()
            && request.is_at_s3_address()
            && client.grants().is_some_and(|grants| grants.access.is_none() || !grants.limits.is_empty());
        sees_all.err().filter(|_| is_refused).map_or(Ok(visible), |why| Err(denied(why)))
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
        let next = page.last().filter(|_| page.len() < listed.len()).map(|last| last.name);
        Ok(answer::xml(list.answer(&self.config.region, &self.owner, page, next)))
    }

    /// Whether ListBuckets leaves this bucket out, because [nobody uses it](unused_bucket).
    pub(super) async fn is_hidden(&self, bucket: &Bucket) -> Result<bool, S3Error> {
        Ok(self.config.hides_unused_bucket
            && *bucket == Bucket::objects()
            && unused_bucket::is_unused(&self.current_settings(bucket).await?))
    }

    /// Creates a bucket. If it exists already, the answer is the same, as in the region `us-east-1` of Amazon S3, and
    /// nothing changes. Only with settings for the new bucket it is an error, except if an earlier request has failed while it
    /// enabled locks: then this one goes on.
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
            let of_locks = [BucketSetting::ObjectLock, BucketSetting::Versioning].into_iter().filter(|_| has_locks);
            let context = self.policy_context(cx.request, &cx.request.head, cx.client);
            for setting in wanted.iter().map(|(setting, _)| *setting).chain(of_locks) {
                let call = S3Call::Bucket {
                    bucket: bucket.clone(),
                    call: BucketCall::Setting { setting, action: SettingAction::Put },
                };
                let need = Need::of(&call).ok_or_else(answer::unexpected)?;
                grants.decide(&need, &context, |access| access.sets_up(&bucket)).map_err(denied)?;
            }
        } else if has_settings && !cx.client.access().is_some_and(|access| access.sets_up(&bucket)) {
            let message = "This access key may create the bucket only without settings: settings need an access key \
                 that can read and write the whole bucket.";
            return Err(S3Error::new(ErrorCode::AccessDenied).with_message(message));
        }
        let (steps, window) = (self.in_steps(), self.first_window(cx, &bucket)?);
        let is_new = steps.query(query::create_bucket(bucket.clone())).await?;
        let rest = async {
            let is_first = is_new || (!window.is_zero() && steps.is_hidden(&bucket).await?);
            steps.set_up(&bucket, is_new, wanted, has_locks).await?;
            steps.open_first_window(&bucket, is_first, window).await
        };
        self.after_steps(rest.await).await?;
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
        if self.is_hidden(bucket).await? {
            let (name, value) = unused_bucket::CREATED;
            self.set_setting_named(bucket, name, Some(value)).await?;
        } else if !is_new && (has_locks || !wanted.is_empty()) {
            let there = self.current_settings(bucket).await?;
            match Unfinished::of(&there, &wanted).filter(|_| has_locks) {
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
        let deleted = self.query(query::delete_bucket(bucket.clone())).await;
        self.forget_settings(&bucket);
        match deleted? {
            Deleted::Done => Ok(answer::empty(204)),
            Deleted::NoSuchBucket => Err(no_such_bucket(&bucket)),
            Deleted::NotEmpty => Err(ErrorCode::BucketNotEmpty.into()),
        }
    }

    pub(super) async fn head_bucket(&self, request: &Request<'_>, bucket: &Bucket) -> Result<Reply, S3Error> {
        self.require_bucket(bucket).await?;
        // Clients without a key must not cause so much work.
        if request.head.header(origin::FLUSH)?.is_some() && request.head.header("authorization")?.is_some() {
            Box::pin(self.flush_versions(bucket)).await?;
        }
        let reply = answer::empty(200).header(REGION_HEADER, &self.config.region);
        if origin::are_wanted(&request.head) { self.with_sites(request, reply, bucket).await } else { Ok(reply) }
    }

    /// Adds the region to the refusal of a request, if that is a HEAD of a bucket. The SDK for Go asks so, without a key. All
    /// buckets have the same region, so it says nothing about this one.
    pub(super) fn add_region(&self, request: &Request<'_>, exchange: &mut dyn Exchange) {
        let call = S3Call::read(&request.head, &self.domains());
        if matches!(call, Ok(S3Call::Bucket { call: BucketCall::Head, .. })) {
            exchange.add_header(REGION_HEADER, &self.config.region);
        }
    }

    /// The URL of an object for the client of this request. Its host may name the bucket already.
    pub(super) fn url_of(&self, request: &Request<'_>, path: &ObjectPath) -> String {
        let host = request.authority().unwrap_or_default();
        let of_host = RequestHead { method: "GET", target: b"/", headers: &[("host", host.as_bytes())] };
        let names_bucket = matches!(S3Call::bucket_named_in(&of_host, &self.domains()), Ok(Some(_)));
        let whole = path.to_url_path();
        let rest = whole.split_once('/').filter(|_| names_bucket).map_or(&*whole, |(_, key)| key);
        format!("{}://{host}/{rest}", if request.tls.is_some() { "https" } else { "http" })
    }

    pub(super) async fn location(&self, bucket: &Bucket) -> Result<Reply, S3Error> {
        self.require_bucket(bucket).await?;
        Ok(answer::xml(documents::location(&self.config.region)))
    }

    pub(super) async fn bucket_setting(
        &self,
        cx: &mut Context<'_>,
        bucket: &Bucket,
        (setting, action): (BucketSetting, SettingAction),
    ) -> Result<Reply, S3Error> {
        let settings = self.current_settings(bucket).await?;
        match (setting, action) {
            (BucketSetting::Versioning, SettingAction::Get) => {
                return Ok(answer::xml(documents::versioning(settings.record.rules().mode())));
            }
            (BucketSetting::Versioning, SettingAction::Put) => {
                let versioning = Versioning::read(&cx.document().await?)?;
                self.set_versioning(bucket, versioning).await?;
                return Ok(answer::empty(200));
            }
            (BucketSetting::ObjectLock, SettingAction::Put) => {
                let lock = BucketLock::read(&cx.document().await?)?;
                lock.check_change(settings.record.lock, cx.client.governing(bucket))?;
                self.configure_locks(bucket, lock).await?;
                return Ok(answer::empty(200));
            }
            (BucketSetting::Notification, SettingAction::Get) => {
                return Ok(answer::xml(notification::to_xml(&Rule::all_of(&settings))));
            }
            (BucketSetting::Notification, SettingAction::Put) => {
                return self.set_event_rules(&settings, &cx.document().await?).await;
            }
            (_, SettingAction::Get) => {
                if let Some(kept) = settings.get(setting.name()) {
                    return Ok(with_headers_of(setting, answer::xml(kept.to_owned())));
                }
            }
            (_, SettingAction::Put) => {
                if setting == BucketSetting::Lifecycle {
                    lifecycle::check_transition_minimum(&cx.request.head)?;
                }
                let kept = setting.accept(&cx.document().await?)?;
                if setting == BucketSetting::Encryption {
                    self.require_operator_key()?;
                }
                if setting == BucketSetting::OwnershipControls && kept == Some(Ownership::BucketOwnerEnforced.to_xml())
                {
                    let guard = BucketGuard::of(&settings);
                    if guard.acl().is_some_and(|acl| *acl != Acl::private(User::BucketOwner)) {
                        let message = "The bucket has an ACL, which this object ownership does not allow. Remove it first: \
                                       put-bucket-acl --acl private.";
                        let error = S3Error::new(ErrorCode::InvalidBucketAclWithObjectOwnership);
                        return Err(error.with_message(message));
                    }
                }
                if setting == BucketSetting::Lifecycle {
                    self.note_lifecycle_change(cx.request, &settings, kept.as_deref()).await?;
                }
                self.set_setting(bucket, setting, kept.as_deref()).await?;
                return Ok(with_headers_of(setting, answer::empty(200)));
            }
            // Also if it is not set: the catalog may be stale, and a recovery would bring the setting back.
            (_, SettingAction::Delete) if setting.can_be_deleted() || settings.get(setting.name()).is_some() => {
                if setting == BucketSetting::Lifecycle {
                    self.note_lifecycle_change(cx.request, &settings, None).await?;
                }
                self.set_setting(bucket, setting, None).await?;
            }
            (_, SettingAction::Delete | SettingAction::PutAcl(_)) => {}
        }
        let status = if action == SettingAction::Delete { 204 } else { 200 };
        Ok(setting.when_unset(action, &self.owner)?.map_or_else(|| answer::empty(status), answer::xml))
    }
}

/// Adds the headers that S3 sends with this setting.
fn with_headers_of(setting: BucketSetting, reply: Reply) -> Reply {
    let (name, value) = lifecycle::TRANSITION_MINIMUM;
    if setting == BucketSetting::Lifecycle { reply.header(name, value) } else { reply }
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
    /// `None` if the bucket is not one that such a request has left.
    fn of(there: &BucketSettings, wanted: &[(BucketSetting, String)]) -> Option<Self> {
        let has = |(setting, value): &(BucketSetting, String)| there.get(setting.name()) == Some(value.as_str());
        if there.record.lock.is_some() {
            return wanted.iter().all(has).then_some(Self::Log);
        }
        let is_empty = there.size.is_some_and(|size| size.objects == 0);
        let found = wanted.iter().filter(|wanted| has(wanted)).count();
        (is_empty && found == there.values.len()).then_some(Self::Settings)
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
    use super::*;
    use crate::object::{BucketSize, Retention};

    #[test]
    fn only_an_empty_bucket_without_other_settings_is_unfinished() {
        let wanted = [(BucketSetting::Tagging, "<Tagging/>".to_owned())];
        let left = |objects: u64, settings: &[(BucketSetting, &str)]| {
            let record = BucketRecord::new("photos".parse().unwrap(), Retention::Unlimited, None);
            let settings = settings.iter().map(|(name, value)| (name.name().parse().unwrap(), value.parse().unwrap()));
            let there = BucketSettings::new(record, settings.collect());
            Unfinished::of(&there.with_size(Some(BucketSize::new(objects, 0))), &wanted)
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
