//! The admin calls for [automatic encryption](crate::s3::encryption::AutoEncryption).

use alloc::format;
use alloc::string::{String, ToString as _};
use alloc::vec::Vec;
use core::time::Duration;

use futures_util::future::join_all;
use serde::Serialize;
use serde_json::Value;

use super::{Admin, Failure, read_status};
use crate::base::json::to_value;
use crate::catalog::replica::Replica;

/// How long the test of one replication target may take. The client waits for all of them.
const PROBE_TIMEOUT: Duration = Duration::from_secs(20);

#[derive(Serialize)]
struct EncryptionInfo {
    /// Whether this server encrypts the new objects for which neither client nor bucket asks for it.
    encrypts_all: bool,
    has_key: bool,
    /// Whether an option of this server overrides the store's setting.
    is_forced: bool,
}

#[derive(Serialize)]
struct EncryptionTest {
    stopping_rules: Vec<StoppingRule>,
}

/// A replication rule that would copy no encrypted object.
#[derive(Serialize)]
struct StoppingRule {
    bucket: String,
    url: String,
    reason: String,
}

impl Admin<'_> {
    pub(super) async fn describe_encryption(&self) -> Result<Value, Failure> {
        let service = self.service;
        Ok(to_value(&EncryptionInfo {
            encrypts_all: service.encrypts_all().await?,
            has_key: service.config.operator_keys.is_some(),
            is_forced: service.auto_encryption().forced().is_some(),
        }))
    }

    pub(super) async fn set_encryption(&self) -> Result<Value, Failure> {
        let is_on = read_status(&self.parameter::<String>("status")?)?;
        self.check_encryption_can_be(is_on)?;
        self.service.rely_on_catalog().await?;
        self.service.set_auto_encryption(is_on).await?;
        self.describe_encryption().await
    }

    /// Lists the replication rules that would stop if all new objects were encrypted. This changes nothing.
    pub(super) async fn test_encryption(&self) -> Result<Value, Failure> {
        self.check_encryption_can_be(true)?;
        let reports = self.service.read_outbox().await?.replicas;
        let running = reports.iter().filter(|report| !report.is_stopped).filter_map(|report| report.rule.as_deref());
        let strict = running.filter(|rule| !rule.target.allows_unencrypted);
        let outcomes = join_all(strict.map(|rule| self.stopping_rule(rule))).await;
        Ok(to_value(&EncryptionTest { stopping_rules: outcomes.into_iter().flatten().collect() }))
    }

    fn check_encryption_can_be(&self, is_on: bool) -> Result<(), Failure> {
        let message = match self.service.auto_encryption().forced() {
            Some(false) if is_on => {
                "This server encrypts only on request. Restart it without --no-auto-encryption and \
                 MINIO_KMS_AUTO_ENCRYPTION=off."
            }
            Some(true) if !is_on => "This server always encrypts. Restart it without MINIO_KMS_AUTO_ENCRYPTION=on.",
            None if is_on && self.service.config.operator_keys.is_none() => {
                "This server has no encryption key. Create one with `lode encryption-key`, and start all API servers with \
                 --encryption-key FILE."
            }
            Some(_) | None => return Ok(()),
        };
        Err(Failure::named("InvalidEncryptionState", 409, message))
    }

    /// A target that cannot be tested counts as one that would stop its rule.
    async fn stopping_rule(&self, rule: &Replica) -> Option<StoppingRule> {
        let reason = match self.service.host.within(PROBE_TIMEOUT, self.target_confirms_encryption(rule)).await {
            Some(Ok(true)) => return None,
            Some(Ok(false)) => "the target does not confirm SSE-S3".into(),
            Some(Err(error)) => format!("the target could not be tested: {error}"),
            None => "the target could not be tested, because it does not answer".into(),
        };
        Some(StoppingRule { bucket: rule.bucket.to_string(), url: rule.url.clone(), reason })
    }

    async fn target_confirms_encryption(&self, rule: &Replica) -> Result<bool, String> {
        let (store, name) = self.service.target_store(rule)?;
        let target = store.open(&name).await.map_err(|error| error.to_string())?.below(&rule.target.prefix);
        let key = format!("{}lode-probe-{:016x}", rule.prefix, self.service.host.random());
        target.probe_encryption(&key).await.map_err(|error| error.to_string())
    }
}
