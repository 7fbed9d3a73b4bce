//! The calls about the store as a whole, about quotas, and about the client.

use alloc::collections::BTreeMap;
use alloc::string::{String, ToString as _};
use alloc::vec::Vec;

use serde_json::{Map, Value, json};

use super::{Admin, Failure, time};
use crate::auth::identity::Owner;
use crate::base::time::{Instant, WallTime};
use crate::catalog::{QUOTA, query};
use crate::cluster::wire::SoftwareVersion;
use crate::object::{Bucket, BucketSize};
use crate::s3::access::{ADMIN_ACTIONS, ON_BUCKETS};
use crate::s3::error::{ErrorCode, S3Error};
use crate::s3_service::members::Kind;
use crate::s3_service::{DiskFacts, StoreFacts, is_reserved};

impl Admin<'_> {
    /// 0 removes it.
    pub(super) async fn set_quota(&self) -> Result<Value, Failure> {
        let (bucket, body) = (self.bucket()?, self.json()?);
        let number =
            |name| if body[name].is_null() { Some(0) } else { body[name].as_i64().filter(|number| *number >= 0) };
        let [Some(size), Some(quota), Some(0), Some(0)] = ["size", "quota", "rate", "requests"].map(number) else {
            return Err(Failure::invalid("A quota is a number of bytes. Lode limits neither rates nor requests."));
        };
        let bytes = [size, quota].into_iter().find(|bytes| *bytes > 0).map(|bytes| bytes.to_string());
        self.service.rely_on_catalog().await?;
        self.service.set_setting_named(&bucket, QUOTA, bytes.as_deref()).await?;
        Ok(Value::Null)
    }

    pub(super) async fn describe_quota(&self) -> Result<Value, Failure> {
        let settings = self.service.current_settings(&self.bucket()?).await?;
        Ok(match settings.get(QUOTA).and_then(|bytes| bytes.parse::<u64>().ok()) {
            Some(bytes) => json!({ "quota": bytes, "size": bytes, "rate": 0, "requests": 0, "quotatype": "hard" }),
            None => json!({ "quota": 0, "size": 0, "rate": 0, "requests": 0 }),
        })
    }

    pub(super) fn bucket(&self) -> Result<Bucket, Failure> {
        Some(self.parameter("bucket")?)
            .filter(|bucket| !is_reserved(bucket))
            .ok_or_else(|| S3Error::from(ErrorCode::AccessDenied).into())
    }

    /// The buckets that S3 lists to the root key, with their sizes.
    async fn sizes(&self) -> Result<BTreeMap<Bucket, BucketSize>, Failure> {
        let mut sizes: BTreeMap<_, _> =
            self.service.query(query::bucket_sizes()).await?.into_iter().flatten().collect();
        sizes.retain(|bucket, _| !is_reserved(bucket));
        if self.service.is_hidden(&Bucket::objects()).await? {
            sizes.remove(&Bucket::objects());
        }
        Ok(sizes)
    }

    /// The store appears as one server with one set of drives. Each version counts as an object.
    pub(super) async fn describe_store(&self) -> Result<Value, Failure> {
        let (sizes, StoreFacts { parity, disks }) = (self.sizes().await?, self.service.host.store_facts());
        let (objects, bytes) = totals(&sizes);
        let sum = |of: fn(&DiskFacts) -> u64| disks.iter().map(of).fold(0, u64::saturating_add);
        let (capacity, free, online) =
            (sum(|disk| disk.total_bytes), sum(|disk| disk.free_bytes), sum(|disk| disk.is_online.into()));
        let drive = |(index, disk): (usize, &DiskFacts)| {
            json!({
                "endpoint": disk.path, "path": disk.path, "uuid": disk.id, "state": if disk.is_online { "ok" } else { "offline" },
                "totalspace": disk.total_bytes, "usedspace": disk.total_bytes.saturating_sub(disk.free_bytes), "availspace": disk.free_bytes,
                "pool_index": 0, "set_index": 0, "disk_index": index,
            })
        };
        let endpoint = self.request.authority().unwrap_or_default();
        Ok(json!({
            "mode": "online",
            "deploymentID": self.service.query(query::catalog_status()).await?.id.to_string(),
            "buckets": { "count": sizes.len() }, "objects": { "count": objects }, "versions": { "count": objects }, "usage": { "size": bytes },
            "backend": {
                "backendType": "Erasure", "onlineDisks": online, "offlineDisks": sum(|disk| (!disk.is_online).into()),
                "standardSCParity": parity, "totalSets": [1], "totalDrivesPerSet": [disks.len()],
            },
            "servers": [{
                "state": "online", "endpoint": endpoint, "uptime": (self.service.host.now() - Instant::START).as_secs(),
                "version": SoftwareVersion::of_this_crate().to_string(), "edition": "", "network": { &endpoint: "online" },
                "poolNumber": 1, "poolNumbers": [1], "drives": disks.iter().enumerate().map(drive).collect::<Vec<_>>(),
            }],
            "pools": { "0": { "0": {
                "id": 0, "rawUsage": capacity.saturating_sub(free), "rawCapacity": capacity, "usage": bytes,
                "objectsCount": objects, "versionsCount": objects,
            } } },
        }))
    }

    pub(super) async fn describe_usage(&self) -> Result<Value, Failure> {
        let sizes = self.sizes().await?;
        let (objects, bytes) = totals(&sizes);
        let usage = |(bucket, size): (&Bucket, &BucketSize)| {
            (
                bucket.to_string(),
                json!({ "size": size.bytes, "objectsCount": size.objects, "versionsCount": size.objects }),
            )
        };
        Ok(json!({
            "lastUpdate": time(self.now()), "objectsCount": objects, "objectsTotalSize": bytes, "bucketsCount": sizes.len(),
            "bucketsUsageInfo": sizes.iter().map(usage).collect::<Map<_, _>>(),
        }))
    }

    /// The buckets that the client sees. Their sizes are only for those who may see the sizes of all.
    pub(super) async fn describe_account(&self) -> Result<Value, Failure> {
        let sizes = if self.require("admin:DataUsageInfo").is_ok() { self.sizes().await? } else { BTreeMap::new() };
        let visible = match self.service.visible_buckets(self.request, self.client()).await {
            Err(error) if error.code() == ErrorCode::AccessDenied => Vec::new(),
            visible => visible?,
        };
        let buckets = visible.iter().map(|record| {
            let (size, created) = (sizes.get(&record.bucket), time(record.created.unwrap_or(WallTime::EPOCH)));
            json!({ "name": record.bucket.as_str(), "created": created, "size": size.map(|size| size.bytes), "objects": size.map(|size| size.objects) })
        });
        let policy = match self.own_owner().or(Some(&Owner::Root).filter(|_| self.may_everything())) {
            Some(owner) => self.policy_of(owner).await?,
            None => Value::Null,
        };
        Ok(
            json!({ "AccountName": self.principal().as_str(), "Policy": policy, "Buckets": buckets.collect::<Vec<_>>() }),
        )
    }

    /// Scripts restart MinIO so that their changes take effect. Here these are in effect already, so no client is interrupted.
    pub(super) async fn restart(&self) -> Result<Value, Failure> {
        if self.parameter::<String>("action")? != "restart" {
            let message = "Lode is stopped by a signal or by its service manager, not by a client.";
            return Err(S3Error::new(ErrorCode::NotImplemented).with_message(message).into());
        }
        let is_dry_run = self.optional("dry-run")? == Some(true);
        Ok(json!({ "action": "restart", "dryRun": is_dry_run, "results": [{ "host": self.request.authority() }] }))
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
        Ok(json!({
            "id": key.id.as_str(),
            "kind": kind,
            "principal": self.principal().as_str(),
            "name": key.holder.as_ref().map_or(key.id.as_str(), |holder| &holder.name),
            "may_everything": self.may_everything(),
            "actions": ADMIN_ACTIONS.into_iter().filter(|action| self.may_use(action)).collect::<Vec<_>>(),
        }))
    }

    /// Whether the console offers what needs this action.
    fn may_use(&self, action: &'static str) -> bool {
        self.require(action).is_ok()
            || (ON_BUCKETS.contains(&action)
                && self.client().grants().is_some_and(|grants| grants.allows_somewhere(action)))
    }
}

fn totals(sizes: &BTreeMap<Bucket, BucketSize>) -> (u64, u64) {
    sizes
        .values()
        .fold((0, 0), |(objects, bytes), size| (size.objects.saturating_add(objects), size.bytes.saturating_add(bytes)))
}
