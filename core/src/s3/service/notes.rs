//! Notes: empty objects that record on the data servers what otherwise only the catalog would know. A lost catalog is
//! rebuilt with them.

use alloc::string::ToString as _;
use alloc::vec::Vec;

use super::{Service, answer};
use crate::api_server::messages::versions::NewVersion;
use crate::catalog::{
    BlobId, BucketRecord, CatalogAnswer, CatalogRequest, Metadata, ObjectPath, Properties, State, Version,
    VersionRecord, lock, tagging,
};
use crate::conditions::Conditions;
use crate::s3::error::{ErrorCode, S3Error};

/// How often to write a note again if others keep changing the same version.
const ATTEMPTS: usize = 32;

impl Service {
    /// Records the versioning and the locks of a bucket.
    pub(super) async fn note_bucket(&self, record: &BucketRecord) -> Result<(), S3Error> {
        let path = crate::catalog::versioning::note_path(&record.bucket).ok_or_else(answer::unexpected)?;
        let mut properties = Properties::default();
        let versioning = record.versioning.map(|versioning| versioning.to_string());
        // A property is one line.
        let lock = record.lock.map(|lock| lock.to_xml().replace('\n', " "));
        for (name, value) in [(Properties::BUCKET_VERSIONING, versioning), (Properties::BUCKET_LOCK, lock)] {
            properties.change(name, value.as_deref()).map_err(|_| answer::unexpected())?;
        }
        self.store_note(path, properties).await
    }

    /// Stores an empty object with these properties in the bucket for notes.
    async fn store_note(&self, path: ObjectPath, properties: Properties) -> Result<(), S3Error> {
        let notes = path.bucket.clone();
        let metadata = Metadata::default().with_properties(properties);
        let (declared_bytes, conditions, content_type) = (Some(0), Conditions::default(), None);
        let new = NewVersion { path, declared_bytes, conditions, content_type, metadata };
        match self.store(new.clone(), Vec::new(), Vec::new()).await {
            Err(error) if error.code() == ErrorCode::NoSuchBucket => {
                self.ask_catalog(CatalogRequest::CreateBucket { bucket: notes }).await?;
                self.store(new, Vec::new(), Vec::new()).await.map(drop)
            }
            stored => stored.map(drop),
        }
    }

    /// Records the changed lock of a version.
    pub(super) async fn note_lock(&self, path: &ObjectPath, version: Version) -> Result<(), S3Error> {
        self.note_version(path, version, lock::note_path, lock::note_of).await
    }

    /// Records the changed tags of a version.
    pub(super) async fn note_tags(&self, path: &ObjectPath, version: Version) -> Result<(), S3Error> {
        self.note_version(path, version, tagging::note_path, tagging::note_of).await
    }

    /// If others change the version at the same time, the last note has the last change.
    async fn note_version(
        &self,
        path: &ObjectPath,
        version: Version,
        note_path: fn(BlobId) -> Option<ObjectPath>,
        note_of: fn(&Properties) -> Properties,
    ) -> Result<(), S3Error> {
        let Some(mut record) = self.read_record(path, Some(version)).await? else { return Ok(()) };
        let note = note_path(record.blob).ok_or_else(answer::unexpected)?;
        for _ in 0..ATTEMPTS {
            let noted = note_of(properties_of(&record)?);
            self.store_note(note.clone(), noted.clone()).await?;
            match self.read_record(path, Some(version)).await? {
                Some(now) if note_of(properties_of(&now)?) == noted => return Ok(()),
                Some(now) => record = now,
                // The catalog removes a note with its version, but this one may have come too late for that.
                None => return self.remove_note(note).await,
            }
        }
        Err(ErrorCode::OperationAborted.into())
    }

    async fn remove_note(&self, path: ObjectPath) -> Result<(), S3Error> {
        let Some(VersionRecord { version, .. }) = self.read_record(&path, None).await? else { return Ok(()) };
        self.ask_catalog(CatalogRequest::RemoveVersion { path, version }).await.map(drop)
    }

    async fn read_record(&self, path: &ObjectPath, version: Option<Version>) -> Result<Option<VersionRecord>, S3Error> {
        let read = CatalogRequest::Read { path: path.clone(), version };
        let CatalogAnswer::Found(found) = self.ask_catalog(read).await? else { return Err(answer::unexpected()) };
        Ok(found.map(|found| found.record))
    }
}

fn properties_of(record: &VersionRecord) -> Result<&Properties, S3Error> {
    let State::Object(stored) = &record.state else { return Err(answer::unexpected()) };
    Ok(stored.metadata.properties())
}
