//! Notes which object keys clients change in an [imported bucket](crate::catalog::import_record).
//!
//! The note comes before the change. So an import that has seen the change, and then reads the record, finds the note.
//! New objects need none, because an import sees that they have no origin. A delete marker does, because it may expire.
//!
//! *Tracking* is on while the bucket has the setting `TRACKING`. Without it, an import assumes that any key may have been
//! changed.

use alloc::boxed::Box;
use alloc::collections::BTreeSet;
use alloc::string::String;

use super::{Request, Service};
use crate::api_server::messages::versions::VersionOperation;
use crate::catalog::admin_record::{AdminRecord, RecordName};
use crate::catalog::import_record::{ImportedBucket, MAX_CHANGED_KEYS, TRACKING, digest};
use crate::catalog::{BucketSettings, query};
use crate::http::refusal::Refusal;
use crate::object::{Bucket, Key};
use crate::s3::call::BucketSetting;
use crate::s3::error::{ErrorCode, S3Error};
use crate::s3::lifecycle::Lifecycle;
use crate::s3::origin;

/// How often a note is tried while other requests change the record.
const ATTEMPTS: usize = 50;

impl Service {
    /// Notes the keys, unless the request is an import's own.
    pub(super) async fn note_client_change(&self, request: &Request<'_>, keys: &[&Key]) -> Result<(), S3Error> {
        // Imports and replication identify themselves with the header that asks for origins.
        if origin::are_wanted(&request.head) {
            return Ok(());
        }
        self.note_local_change(keys).await
    }

    /// Ends the tracking if a client removes or changes a lifecycle rule that may have deleted objects. Such deletions leave no
    /// note, so an import can only infer them from the rules that the bucket still has. `new` is the new configuration.
    pub(super) async fn note_lifecycle_change(
        &self,
        request: &Request<'_>,
        settings: &BucketSettings,
        new: Option<&str>,
    ) -> Result<(), S3Error> {
        if settings.get(TRACKING).is_none() || origin::are_wanted(&request.head) {
            return Ok(());
        }
        let read = |text: &str| Lifecycle::read(text.as_bytes()).ok();
        let old = settings.get(BucketSetting::Lifecycle.name()).and_then(read);
        let new = new.and_then(read);
        if old.is_some_and(|old| old.loses_expiry_in(new.as_ref())) {
            Box::pin(self.in_steps().set_setting_named(&settings.record.bucket, TRACKING, None)).await?;
        }
        Ok(())
    }

    /// Notes the key of a deletion through the HTTP API.
    ///
    /// # Errors
    /// If the catalog fails.
    #[doc(hidden)]
    pub async fn note_plain_change(&self, operation: &VersionOperation) -> Result<(), Refusal> {
        let (VersionOperation::Delete { path, .. } | VersionOperation::Remove { path, .. }) = operation else {
            return Ok(());
        };
        let noted = self.note_local_change(&[&path.key]).await;
        noted.map_err(|error| Refusal::CatalogUnavailable { reason: error.message().into() })
    }

    /// Notes these keys in the bucket of this write.
    pub(super) async fn note_local_change(&self, keys: &[&Key]) -> Result<(), S3Error> {
        let Some(settings) = &self.written else { return Ok(()) };
        let tracks_changes = settings.get(TRACKING).is_some();
        if !tracks_changes || keys.is_empty() {
            return Ok(());
        }
        let digests = keys.iter().map(|key| digest(key.as_str())).collect();
        match Box::pin(self.add_changed_keys(&settings.record.bucket, &digests)).await {
            // Deleting must work on full disks. For the same reason, it does not depend on the change log.
            Err(error) if error.code() == ErrorCode::InsufficientStorage => {
                // Removing the setting takes no space, and makes the next import doubt every key.
                _ = Box::pin(self.in_steps().set_setting_named(&settings.record.bucket, TRACKING, None)).await;
            }
            Err(error) => return Err(error),
            Ok(()) => Box::pin(self.try_to_log_changes()).await,
        }
        Ok(())
    }

    /// Adds these digests of object keys to the bucket's import record. If the record would grow too large, or if other requests
    /// keep changing it, this ends the tracking instead.
    async fn add_changed_keys(&self, bucket: &Bucket, digests: &BTreeSet<String>) -> Result<(), S3Error> {
        let name = RecordName::ImportedBucket(bucket.clone());
        let steps = self.in_steps();
        for _ in 0..ATTEMPTS {
            let old = self.admin_record(&name).await?;
            let Some(record) = old.as_ref().and_then(AdminRecord::as_imported_bucket) else { return Ok(()) };
            if digests.is_subset(&record.changed_keys) {
                return Ok(());
            }
            let mut record = ImportedBucket::clone(record);
            record.changed_keys.extend(digests.iter().cloned());
            if record.changed_keys.len() > MAX_CHANGED_KEYS {
                break;
            }
            let new = AdminRecord::from(record);
            if steps.query(query::swap_admin_record(name.clone(), old, Some(new))).await? {
                return Ok(());
            }
        }
        // From now on, an import assumes that any key may have been changed.
        steps.set_setting_named(bucket, TRACKING, None).await
    }
}
