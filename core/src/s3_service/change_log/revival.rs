//! Completes the log before an undo brings a deleted bucket back.
//!
//! While a bucket is deleted, the entry about that tells a recovery that all its objects are gone. The undo revokes that entry, so the
//! log then needs the removal of each tombstone that the deletion has cleared. A large bucket leaves most of these to a checkpoint.

use super::{CLIENT_TIMEOUT, PAGE, all_subjects};
use crate::catalog::changes::{self, Change, Subject};
use crate::object::Bucket;
use crate::s3::error::{ErrorCode, S3Error};
use crate::s3_service::Service;

const NOT_READY: &str = "The bucket cannot be brought back yet, because its deletion is still being written to the change \
     log. That happens in the background, but not while the catalog lacks the objects of missing disks. Try again later, or \
     restore the objects into another bucket with `lode undo --into BUCKET`.";

impl Service {
    /// Stores the entries about the removals in this bucket, if they may be waiting for a checkpoint.
    ///
    /// # Errors
    /// If the catalog fails, if no object can be stored, or if this takes longer than a client waits.
    pub(in crate::s3_service) async fn log_before_revival(&self, bucket: &Bucket) -> Result<(), S3Error> {
        if !self.is_checkpoint_requested().await? {
            return Ok(());
        }
        let outcome = self.host.within(CLIENT_TIMEOUT, self.log_removals_in(bucket)).await;
        outcome.unwrap_or_else(|| Err(S3Error::new(ErrorCode::ServiceUnavailable).with_message(NOT_READY)))
    }

    async fn log_removals_in(&self, bucket: &Bucket) -> Result<(), S3Error> {
        let is_removal = |subject: &Subject| matches!(subject, Subject::Removal { .. });
        let is_in_bucket =
            |change: &Change| matches!(&change.subject, Subject::Removal { path, .. } if path.bucket == *bucket);
        // Removals sort by their blobs, so those of all buckets are listed.
        let mut after = Some(changes::before_removals());
        while after.is_some() {
            let mut page = self.query_directly(all_subjects(after)).await?;
            after = page.changes.get(PAGE - 1).map(|last| last.subject.clone()).filter(is_removal);
            page.changes.retain(is_in_bucket);
            self.store_entries(self.read_entries(&page).await?).await?;
        }
        Ok(())
    }
}
