//! Opens and ends multipart uploads as the change log says.

use alloc::boxed::Box;

use futures_util::future::try_join_all;

use super::CONCURRENT_WRITES;
use crate::catalog::changes::{Entry, Fact, Subject};
use crate::catalog::{CompletedUpload, Completion, UploadRecord, UploadRequest, query};
use crate::recovery::{Io, PAGE, RecoveryError};
use crate::s3::completion::is_made_by;

impl Io<'_> {
    /// Call this after the parts of the uploads, and the objects that refer to them, have been restored.
    pub(super) async fn restore_uploads(self) -> Result<(), RecoveryError> {
        let mut uploads = self.groups("upload");
        while let entries @ [_, ..] = &*uploads.next_latest_entries()? {
            for chunk in entries.chunks(CONCURRENT_WRITES) {
                try_join_all(chunk.iter().map(|entry| self.restore_upload(entry))).await?;
            }
        }
        Ok(())
    }

    async fn restore_upload(self, entry: &Entry) -> Result<(), RecoveryError> {
        let Subject::Upload(id) = &entry.change.subject else { return Ok(()) };
        let request = if let Fact::Upload(record) = &entry.fact {
            match self.unlogged_completion(record).await? {
                Some(completion) => UploadRequest::RestoreCompletion(Box::new(completion)),
                None => UploadRequest::Restore(record.clone()),
            }
        } else if let Fact::Completion(completion) = &entry.fact {
            UploadRequest::RestoreCompletion(completion.clone())
        } else {
            UploadRequest::End { id: id.clone() }
        };
        self.write(request.into()).await?;
        Ok(())
    }

    /// Finds the object that completed an upload which the log still shows as open. The object gets its label before the log
    /// records the end of the upload, and a client that repeats the request must not create it again.
    async fn unlogged_completion(self, upload: &UploadRecord) -> Result<Option<Completion>, RecoveryError> {
        let latest = self.fetch(query::versions(upload.path.clone(), None, PAGE)).await?;
        let Some(record) = latest.iter().find(|record| is_made_by(record, &upload.id)) else { return Ok(None) };
        let Some(stored) = record.stored() else { return Ok(None) };
        let properties = stored.metadata.properties().clone();
        let has_id = properties.was_written_with_id();
        let made = CompletedUpload { version: record.version, has_id, size_bytes: stored.size_bytes, properties };
        Ok(Some(Completion { record: upload.clone(), ended: record.written, made }))
    }
}
