//! Keeps a copy that refers to the data of another bucket as safe as its own bucket wants it.
//!
//! Between buckets with different settings of redundancy, the data is copied. But a setting can change later. So a bucket
//! notes whose data it refers to, and the parts of those follow [the stronger setting](Settings::of).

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
        let (view, has_extents) = (from.as_view(), source.metadata.properties().get(Properties::PIECES).is_some());
        // To share a blob changes its version, which a view cannot do.
        if !has_extents && (view.is_some() || !self.is_shared_by_a_copy(source)) {
            return Ok(false);
        }
        if let Some((base, time)) = &view {
            let live = self.learn_settings(base).await.map_err(|refusal| S3Error::from(&refusal))?;
            // A deleted bucket can be no lender.
            if live.is_none_or(|live| live.record.created > Some(*time)) {
                return Ok(false);
            }
        }
        let from = view.as_ref().map_or(from, |(base, _)| base);
        if from == to {
            return Ok(true);
        }
        let (theirs, ours) = (self.fresh_settings(from).await?, self.settings(to).await?);
        let held = |window: Option<Window>| Some(window?.hold?.keeps);
        if theirs.get(Settings::OF_BUCKET) != ours.get(Settings::OF_BUCKET)
            || held(Window::of(&theirs)) != held(Window::of(&ours))
        {
            return Ok(false);
        }
        self.note_lenders(to, &theirs).await?;
        Ok(true)
    }

    /// Notes that the bucket `to` refers to data of the bucket with these settings.
    pub(super) async fn note_lenders(&self, to: &Bucket, theirs: &BucketSettings) -> Result<(), S3Error> {
        self.note_lender(to, theirs.record.bucket.as_str()).await?;
        // The source may be such a copy itself.
        for (name, lender) in &theirs.values {
            if name.as_str().starts_with(Settings::SHARED_PREFIX) {
                self.note_lender(to, lender.as_str()).await?;
            }
        }
        Ok(())
    }

    /// Each lender has a setting of its own, so that two copies at a time do not overwrite each other's.
    async fn note_lender(&self, bucket: &Bucket, lender: &str) -> Result<(), S3Error> {
        let name = format!("{}{:032x}", Settings::SHARED_PREFIX, u128::from_be_bytes(Md5::digest(lender).into()));
        if lender == bucket.as_str() || self.settings(bucket).await?.get(&name).is_some() {
            return Ok(());
        }
        self.set_setting_named(bucket, &name, Some(lender)).await
    }
}
