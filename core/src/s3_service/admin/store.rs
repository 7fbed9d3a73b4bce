//! The admin calls that describe the store, its usage and the client, and those that manage bucket quotas.

mod server_info;

use alloc::collections::{BTreeMap, BTreeSet};
use alloc::string::{String, ToString as _};
use alloc::vec::Vec;

use serde::{Deserialize, Serialize};
use serde_json::Value;

use super::{Admin, Failure, read_fields, time};
use crate::auth::identity::Owner;
use crate::base::json::{Setting, to_value};
use crate::base::time::WallTime;
use crate::catalog::QUOTA;
use crate::object::Bucket;
use crate::s3::access::{ADMIN_ACTIONS, Grants, ON_BUCKETS};
use crate::s3::error::{ErrorCode, S3Error};
use crate::s3_service::census::BucketUsage;
use crate::s3_service::is_reserved;
use crate::s3_service::members::Kind;

/// Clients give the quota in bytes either as `size` or as `quota`. Lode accepts only zero for the other two limits.
#[derive(Default, Deserialize)]
#[serde(default)]
struct SetQuotaRequest {
    size: Setting<i64>,
    quota: Setting<i64>,
    rate: Setting<i64>,
    requests: Setting<i64>,
}

#[derive(Serialize)]
struct QuotaInfo {
    quota: u64,
    size: u64,
    rate: u64,
    requests: u64,
    #[serde(skip_serializing_if = "Option::is_none")]
    quotatype: Option<&'static str>,
}

#[derive(Serialize)]
#[serde(rename_all = "camelCase")]
struct DataUsage {
    last_update: String,
    objects_count: u64,
    objects_total_size: u64,
    buckets_count: usize,
    buckets_usage_info: BTreeMap<String, BucketUsageInfo>,
}

#[derive(Serialize)]
#[serde(rename_all = "camelCase")]
struct BucketUsageInfo {
    size: u64,
    objects_count: u64,
    versions_count: u64,
    delete_markers_count: u64,
    /// MinIO lacks this field and the next.
    uploads_count: u64,
    uploads_size: u64,
}

#[derive(Serialize)]
#[serde(rename_all = "PascalCase")]
struct AccountInfo<'a> {
    account_name: &'a str,
    policy: Value,
    buckets: Vec<AccountBucket<'a>>,
}

#[derive(Serialize)]
struct AccountBucket<'a> {
    name: &'a str,
    created: String,
    size: Option<u64>,
    objects: Option<u64>,
}

#[derive(Serialize)]
#[serde(rename_all = "camelCase")]
struct RestartResponse {
    action: &'static str,
    dry_run: bool,
    results: [RestartedServer; 1],
}

#[derive(Serialize)]
struct RestartedServer {
    host: Option<String>,
}

#[derive(Serialize)]
struct ClientInfo<'a> {
    id: &'a str,
    kind: &'static str,
    /// The user or access key for whom the client acts. For a service account, this is its owner, while `id` is its own key.
    principal: &'a str,
    /// Whether the principal is the root key.
    is_of_root: bool,
    name: &'a str,
    /// Whether the client has all permissions.
    may_everything: bool,
    /// The admin actions that the client has, at least on some bucket.
    actions: Vec<&'static str>,
    /// The resources that the access key's own policy names. The console finds the folders of a limited access key by them.
    #[serde(skip_serializing_if = "BTreeSet::is_empty")]
    places: BTreeSet<&'a str>,
    /// Where this server serves S3, for presigned URLs. Empty if it does not.
    s3_url: &'a str,
    /// When the credentials expire, in milliseconds since 1970.
    #[serde(skip_serializing_if = "Option::is_none")]
    expires_ms: Option<u64>,
}

impl Admin<'_> {
    /// Sets a bucket's quota. A quota of zero removes it.
    pub(super) async fn set_quota(&self) -> Result<Value, Failure> {
        let bucket = self.bucket()?;
        let body: SetQuotaRequest = read_fields(&self.json()?)?;
        let number = |field: Setting<i64>| match field {
            Setting::Unset => Some(0),
            Setting::Set(number) => u64::try_from(number).ok(),
            Setting::WrongType => None,
        };
        let has_other_limits = number(body.rate) != Some(0) || number(body.requests) != Some(0);
        let invalid = || Failure::invalid("A quota is a number of bytes. Lode limits neither rates nor requests.");
        if has_other_limits {
            return Err(invalid());
        }
        let size = number(body.size).ok_or_else(invalid)?;
        let quota = number(body.quota).ok_or_else(invalid)?;
        let bytes = [size, quota].into_iter().find(|bytes| *bytes > 0).map(|bytes| bytes.to_string());
        self.service.rely_on_catalog().await?;
        self.service.set_setting_named(&bucket, QUOTA, bytes.as_deref()).await?;
        Ok(Value::Null)
    }

    pub(super) async fn describe_quota(&self) -> Result<Value, Failure> {
        let settings = self.service.current_settings(&self.bucket()?).await?;
        let quota = settings.get(QUOTA).and_then(|bytes| bytes.parse::<u64>().ok());
        let bytes = quota.unwrap_or(0);
        let quotatype = quota.is_some().then_some("hard");
        Ok(to_value(&QuotaInfo { quota: bytes, size: bytes, rate: 0, requests: 0, quotatype }))
    }

    /// The bucket that the query names. Lode's internal buckets are refused.
    pub(super) fn bucket(&self) -> Result<Bucket, Failure> {
        let bucket = self.parameter("bucket")?;
        if is_reserved(&bucket) {
            return Err(S3Error::from(ErrorCode::AccessDenied).into());
        }
        Ok(bucket)
    }

    pub(super) async fn describe_usage(&self) -> Result<Value, Failure> {
        let sizes = self.service.bucket_usage().await?;
        let total = totals(&sizes);
        let usage = |size: &BucketUsage| BucketUsageInfo {
            size: size.bytes,
            objects_count: size.objects,
            versions_count: size.versions,
            delete_markers_count: size.delete_markers,
            uploads_count: size.uploads,
            uploads_size: size.upload_bytes,
        };
        Ok(to_value(&DataUsage {
            last_update: time(self.now()),
            objects_count: total.objects,
            objects_total_size: total.bytes,
            buckets_count: sizes.len(),
            buckets_usage_info: sizes.iter().map(|(bucket, size)| (bucket.to_string(), usage(size))).collect(),
        }))
    }

    /// Lists the buckets that the client can see. Their sizes are included only if the client may see the usage of the whole store.
    pub(super) async fn describe_account(&self) -> Result<Value, Failure> {
        let sizes = if self.require("admin:DataUsageInfo").is_ok() {
            self.service.bucket_usage().await?
        } else {
            BTreeMap::new()
        };
        let visible = match self.service.visible_buckets(self.request, self.client()).await {
            Err(error) if error.code() == ErrorCode::AccessDenied => Vec::new(),
            visible => visible?,
        };
        let buckets = visible.iter().map(|record| {
            let size = sizes.get(&record.bucket);
            AccountBucket {
                name: record.bucket.as_str(),
                created: time(record.created.unwrap_or(WallTime::EPOCH)),
                size: size.map(|size| size.bytes),
                objects: size.map(|size| size.objects),
            }
        });
        let policy = match self.own_owner() {
            Some(owner) => self.policy_of(owner).await?,
            None if self.has_all_permissions() => self.policy_of(&Owner::Root).await?,
            None => Value::Null,
        };
        Ok(to_value(&AccountInfo { account_name: self.principal().as_str(), policy, buckets: buckets.collect() }))
    }

    /// Reports success without restarting. Scripts restart MinIO so that their changes take effect, but Lode applies changes
    /// immediately, so there is no reason to interrupt clients.
    pub(super) async fn restart(&self) -> Result<Value, Failure> {
        if self.parameter::<String>("action")? != "restart" {
            let message = "Lode is stopped by a signal or by its service manager, not by a client.";
            return Err(S3Error::new(ErrorCode::NotImplemented).with_message(message).into());
        }
        let is_dry_run = self.optional("dry-run")? == Some(true);
        let results = [RestartedServer { host: self.request.authority() }];
        Ok(to_value(&RestartResponse { action: "restart", dry_run: is_dry_run, results }))
    }

    /// Who the client is, and what they may administer.
    pub(super) async fn describe_client(&self) -> Result<Value, Failure> {
        let kind = match self.login.member.as_ref().map(|member| member.kind) {
            None if self.login.is_root => "root",
            None => "access key",
            Some(Kind::User) => "user",
            Some(Kind::Person) => "signed on",
            Some(Kind::ServiceAccount) => "service account",
            Some(Kind::Temporary) => "temporary key",
        };
        let key = &self.login.key;
        Ok(to_value(&ClientInfo {
            id: key.id.as_str(),
            kind,
            principal: self.principal().as_str(),
            is_of_root: self.service.is_root(self.principal().as_str()),
            s3_url: &self.service.config.own_url,
            name: key.holder.as_ref().map_or(key.id.as_str(), |holder| &holder.name),
            expires_ms: self.login.member.as_ref().and_then(|member| Some(member.expires?.as_millis())),
            may_everything: self.has_all_permissions(),
            actions: ADMIN_ACTIONS.into_iter().filter(|action| self.may_use(action)).collect(),
            places: self.client().grants().map(Grants::places_in_limits).unwrap_or_default(),
        }))
    }

    /// Whether the client has this action, at least on some bucket. The console uses this to decide which features it offers.
    fn may_use(&self, action: &'static str) -> bool {
        self.require(action).is_ok()
            || (ON_BUCKETS.contains(&action)
                && self.client().grants().is_some_and(|grants| grants.allows_somewhere(action)))
    }
}

/// The sums over all buckets.
fn totals(sizes: &BTreeMap<Bucket, BucketUsage>) -> BucketUsage {
    let mut total = BucketUsage::default();
    for size in sizes.values() {
        total.objects = total.objects.saturating_add(size.objects);
        total.versions = total.versions.saturating_add(size.versions);
        total.delete_markers = total.delete_markers.saturating_add(size.delete_markers);
        total.bytes = total.bytes.saturating_add(size.bytes);
    }
    total
}
