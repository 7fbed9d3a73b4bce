//! Decides whether a copied object may refer to its source's data, instead of storing that data again.
//!
//! Between buckets with different redundancy settings, the data is copied. But a setting can change later. So each bucket records
//! its *lenders*, the buckets to whose data it refers, and the lenders' parts follow [the stronger setting](Settings::for_blob).

use alloc::format;

use md5::{Digest as _, Md5};

use super::Service;
use crate::api_server::messages::versions::VersionHead;
use crate::catalog::BucketSettings;
use crate::catalog::history::Window;
use crate::object::{Bucket, Properties};
use crate::redundancy::erasure::Settings;
use crate::s3::error::S3Error;

impl Service {
    /// Prepares a copy in the bucket `to` to refer to the data of this source. Returns whether it may.
    pub(super) async fn borrow_data(&self, source: &VersionHead, from: &Bucket, to: &Bucket) -> Result<bool, S3Error> {
        let view = from.as_view();
        let has_extents = source.metadata.properties().get(Properties::PIECES).is_some();
        // Sharing a blob changes the source version, which is impossible in a read-only point-in-time view.
        if !has_extents && (view.is_some() || !self.is_shared_by_a_copy(source)) {
            return Ok(false);
        }
        if let Some((base, time)) = &view {
            let live = self.learn_settings(base).await.map_err(|refusal| S3Error::from(&refusal))?;
            // The viewed bucket cannot be a lender if it was deleted, even if a newer bucket has its name.
            if live.is_none_or(|live| live.record.created > Some(*time)) {
                return Ok(false);
            }
        }
        let from = view.as_ref().map_or(from, |(base, _)| base);
        if from == to {
            return Ok(true);
        }
        let source_settings = self.fresh_settings(from).await?;
        let destination_settings = self.settings(to).await?;
        // A weaker redundancy setting waits for the undo window to pass. Until then, the hold has the one that is in effect.
        let held = |window: Option<Window>| Some(window?.hold?.keeps);
        let has_same_redundancy =
            source_settings.get(Settings::OF_BUCKET) == destination_settings.get(Settings::OF_BUCKET);
        if !has_same_redundancy
            || held(Window::from_settings(&source_settings)) != held(Window::from_settings(&destination_settings))
        {
            return Ok(false);
        }
        self.note_lenders(to, &source_settings).await?;
        Ok(true)
    }

    /// Notes that the bucket `to` refers to data of the bucket with these settings.
    pub(super) async fn note_lenders(&self, to: &Bucket, source_settings: &BucketSettings) -> Result<(), S3Error> {
        self.note_lender(to, source_settings.record.bucket.as_str()).await?;
        // The source may itself refer to data of other buckets, so its lenders are recorded too.
        for (name, lender) in &source_settings.values {
            if name.as_str().starts_with(Settings::SHARED_PREFIX) {
                self.note_lender(to, lender.as_str()).await?;
            }
        }
        Ok(())
    }

    /// Each lender has a setting of its own, so that concurrent copies do not overwrite each other's records.
    async fn note_lender(&self, bucket: &Bucket, lender: &str) -> Result<(), S3Error> {
        let name = format!("{}{:032x}", Settings::SHARED_PREFIX, u128::from_be_bytes(Md5::digest(lender).into()));
        if lender == bucket.as_str() || self.settings(bucket).await?.get(&name).is_some() {
            return Ok(());
        }
        self.set_setting_named(bucket, &name, Some(lender)).await
    }
}
