//! Reads and changes the store's setting for [automatic encryption](AutoEncryption).
//!
//! The first write through a server with an encryption key stores the setting: on if the store is new, and otherwise off. A store
//! is new while it has no object and no replication rule. The start of a server stores nothing, because an empty catalog may
//! stand in for a lost one.

use alloc::boxed::Box;

use super::Service;
use crate::catalog::{BucketSettings, State, query};
use crate::object::{Bucket, NOTES};
use crate::s3::encryption::{AutoEncryption, OperatorKeys, auto};
use crate::s3::error::S3Error;

/// How many blobs are read at a time in the search for an object. A new store has only a few, for its change log.
const PAGE: usize = 100;

fn stored_in(settings: &BucketSettings) -> Option<bool> {
    // A value from a later release must not lead to unencrypted objects.
    settings.get(auto::SETTING).map(|value| value != "off")
}

impl Service {
    pub(super) fn auto_encryption(&self) -> AutoEncryption {
        self.config.operator_keys.as_deref().map(OperatorKeys::auto_encryption).unwrap_or_default()
    }

    /// Whether each new object must be encrypted. Call this before a write after which the store is no longer new. A change
    /// through another server shows after a few seconds.
    ///
    /// # Errors
    /// If the catalog fails.
    pub(super) async fn settle_auto_encryption(&self) -> Result<bool, S3Error> {
        let forced = self.auto_encryption().forced();
        if forced == Some(false) {
            return Ok(false);
        }
        let is_on = match stored_in(&*self.settings(&Bucket::objects()).await?) {
            Some(is_on) => is_on,
            None if self.config.operator_keys.is_none() => false,
            None => Box::pin(self.store_first_setting()).await?,
        };
        Ok(forced.unwrap_or(is_on))
    }

    /// Whether the next object would have to be encrypted. This stores nothing.
    ///
    /// # Errors
    /// If the catalog fails.
    pub(super) async fn encrypts_all(&self) -> Result<bool, S3Error> {
        if let Some(forced) = self.auto_encryption().forced() {
            return Ok(forced);
        }
        let is_on_at_first = self.is_on_at_first().await?;
        let settings = self.query_directly(query::bucket_settings(Bucket::objects())).await?;
        Ok(settings.as_ref().and_then(stored_in).unwrap_or(is_on_at_first))
    }

    /// # Errors
    /// If the catalog fails.
    pub(super) async fn set_auto_encryption(&self, is_on: bool) -> Result<(), S3Error> {
        self.set_setting_named(&Bucket::objects(), auto::SETTING, Some(if is_on { "on" } else { "off" })).await
    }

    async fn store_first_setting(&self) -> Result<bool, S3Error> {
        self.rely_on_catalog().await?;
        let is_on = self.is_on_at_first().await?;
        // Another request may have stored the setting and then the first object. So the setting is read after the objects.
        if let Some(stored) = stored_in(&*self.fresh_settings(&Bucket::objects()).await?) {
            return Ok(stored);
        }
        self.set_auto_encryption(is_on).await?;
        Ok(is_on)
    }

    /// The setting that the store gets if it has none.
    async fn is_on_at_first(&self) -> Result<bool, S3Error> {
        if self.config.operator_keys.is_none() || self.auto_encryption() == AutoEncryption::AsStoredOrOff {
            return Ok(false);
        }
        Ok(!self.has_objects().await? && self.read_outbox().await?.replicas.is_empty())
    }

    /// Old and kept versions count, and so do parts.
    async fn has_objects(&self) -> Result<bool, S3Error> {
        let mut after = None;
        loop {
            let page = self.query_directly(query::blobs(None, after, PAGE)).await?;
            let Some(last) = page.last() else { return Ok(false) };
            let mut of_clients = page.iter().filter(|held| held.path.bucket.as_str() != NOTES);
            if of_clients.any(|held| held.record.state != State::Tombstone) {
                return Ok(true);
            }
            after = Some(last.record.blob);
        }
    }
}
