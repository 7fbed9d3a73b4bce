//! Stores objects that cannot be one blob: large encrypted ones, and those of unknown length in a bucket with a quota. The
//! body becomes the part of a single upload ([`single_upload`]), which no client sees, and the object a manifest of it. To
//! clients it looks like every other object.

use alloc::string::ToString as _;
use alloc::vec;
use alloc::vec::Vec;

use super::buckets::no_such_bucket;
use super::complete::check_conditions;
use super::encryption::Encrypting;
use super::parts::new_part;
use super::{Context, Event, ReceivedBody, Reply, Sealing, Service, Source, answer};
use crate::api_server::messages::versions::{NewVersion, VersionResponse};
use crate::base::checksum::Checksum;
use crate::base::time::WallTime;
use crate::catalog::uploads::single::{part_path, single_upload};
use crate::object::etag::s3::S3ETag;
use crate::object::{Bucket, ObjectPath, Properties, Version};
use crate::s3::body_check::BodySums;
use crate::s3::call::{PartNumber, UploadId};
use crate::s3::encryption::frames::content_bytes;
use crate::s3::error::{ErrorCode, S3Error};
use crate::s3::kept;
use crate::s3::manifest::{Manifest, PartContent, PartName, UploadedPart};

/// A part for the data of one object.
pub(super) struct SinglePart {
    upload: UploadId,
    name: PartName,
    path: ObjectPath,
    /// When the bucket of the object was created.
    bucket_created: Option<WallTime>,
}

impl SinglePart {
    fn new(upload: UploadId) -> Option<Self> {
        let name = PartName { number: PartNumber::new(1)?, token: 0 };
        Some(Self { path: part_path(&upload)?, upload, name, bucket_created: None })
    }

    /// Returns the write that stores this part for an object in `bucket`, and how to encrypt the part.
    pub(super) fn version(
        &self,
        bucket: &Bucket,
        content_bytes: Option<u64>,
        encrypting: Option<&Encrypting>,
    ) -> (NewVersion, Option<Sealing>) {
        let sealing = encrypting.map(|encrypting| encrypting.of_part(&self.path));
        let stored = |bytes| sealing.as_ref().map_or(bytes, |sealing| sealing.stored_bytes(bytes));
        let new = NewVersion { declared_bytes: content_bytes.map(stored), ..new_part(self.path.clone(), bucket, 0) };
        (new, sealing)
    }

    /// The manifest of an object that is this part.
    pub(super) fn manifest(&self, length_bytes: u64) -> Option<Manifest> {
        let content = PartContent::Stored { name: self.name, length_bytes };
        Manifest::of_upload(&self.upload, &[UploadedPart { number: self.name.number, checksum: None, content }]).ok()
    }
}

impl Service {
    /// Stores the request's body as this version, in a part.
    pub(super) async fn receive_in_part(
        &self,
        cx: &mut Context<'_>,
        new: NewVersion,
        body: ReceivedBody,
        encrypting: Option<&Encrypting>,
    ) -> Result<Reply, S3Error> {
        let part = self.begin_part(&new).await?;
        let path = new.path.clone();
        let (content, sealing) = part.version(&path.bucket, body.declared_bytes(), encrypting);
        let (stored, sums) = self.receive_version(cx, content, body, sealing).await?;
        let written = self.finish_part(part, new, &stored, sums.as_ref()).await?;
        self.reply_of_put(&path, &written, sums.as_ref()).await
    }

    /// Prepares to store the data of this object in a part. Checks the conditions, so that no data is sent in vain. Only
    /// [`finish_part`](Self::finish_part) has the final say.
    pub(super) async fn begin_part(&self, new: &NewVersion) -> Result<SinglePart, S3Error> {
        let bucket_created = self.settings(&new.path.bucket).await?.record.created;
        self.check_quota(&new.path.bucket, new.declared_bytes).await?;
        if new.conditions.restrict_writes() {
            check_conditions(&new.conditions, self.current(&new.path).await?.as_ref())?;
        }
        let upload = single_upload(self.host.time_of_day(), self.host.random_u128()).ok_or_else(answer::unexpected)?;
        Ok(SinglePart { bucket_created, ..self.new_single_part(upload).await? })
    }

    /// Names the part of this upload, and makes sure that its bucket exists.
    pub(super) async fn new_single_part(&self, upload: UploadId) -> Result<SinglePart, S3Error> {
        self.ensure_parts_bucket().await?;
        SinglePart::new(upload).ok_or_else(answer::unexpected)
    }

    /// Writes the object whose data was stored in this part. Returns its version, and the checksum of the data.
    pub(super) async fn finish_part(
        &self,
        part: SinglePart,
        new: NewVersion,
        stored: &VersionResponse,
        sums: Option<&BodySums>,
    ) -> Result<VersionResponse, S3Error> {
        let VersionResponse::Written { version, size_bytes, checksum } = *stored else {
            return Err(answer::unexpected());
        };
        let is_encrypted = new.metadata.properties().is_encrypted();
        let size_bytes = if is_encrypted { content_bytes(size_bytes).unwrap_or(0) } else { size_bytes };
        match self.write_manifest(&part, new, size_bytes, checksum, sums).await {
            Ok(version) => Ok(VersionResponse::Written { version, size_bytes, checksum }),
            Err(error) if error.code() == ErrorCode::NoSuchUpload => {
                let message = "The upload took so long that its data was removed before it finished.";
                Err(S3Error::new(ErrorCode::ServiceUnavailable).with_message(message))
            }
            Err(error) => {
                // After a server error the object may have been written, so its part must stay. If it was not, the catalog
                // removes the part later.
                if error.status() < 500
                    && let Err(error) = self.remove_permanently(part.path, version).await
                {
                    self.host.report(Event::DataLeft(&error));
                }
                Err(error)
            }
        }
    }

    async fn write_manifest(
        &self,
        part: &SinglePart,
        new: NewVersion,
        size_bytes: u64,
        checksum: Checksum,
        sums: Option<&BodySums>,
    ) -> Result<Version, S3Error> {
        // While the data arrived, the bucket may have filled up, or have been deleted and created again.
        let writer = self.for_write(&new.path.bucket).await?;
        if writer.settings(&new.path.bucket).await?.record.created != part.bucket_created {
            return Err(no_such_bucket(&new.path.bucket));
        }
        let etag = sums.and_then(BodySums::etag).unwrap_or(S3ETag::Checksum(checksum));
        let sum = sums.and_then(BodySums::object_checksum);
        let is_encrypted = new.metadata.properties().is_encrypted();
        if size_bytes == 0 {
            return writer.write_empty(new, &kept::of_body(Some(&etag), sum.as_ref())?).await;
        }
        let mut manifest = part.manifest(size_bytes).ok_or_else(answer::unexpected)?;
        if is_encrypted {
            manifest = manifest.encrypted().map_err(|_| answer::unexpected())?;
        }
        let text = manifest.to_string().into_bytes();
        let mut extents = manifest.described(text.len() as u64).map_err(|_| answer::unexpected())?;
        if !is_encrypted {
            // With this, the catalog stores the checksum of the content, as for an object of one blob, and not that of the
            // manifest.
            extents = extents.with_content(checksum, self.host.blob_checksum(&text));
        }
        let metadata = kept::of_upload(new.metadata, part.upload.as_str(), &etag, sum.as_ref(), Some(&extents))?;
        let new = NewVersion { declared_bytes: Some(text.len() as u64), metadata, ..new };
        let (written, _) = writer.store(new, vec![Source::Bytes(text)], Vec::new()).await?;
        let VersionResponse::Written { version, .. } = written else { return Err(answer::unexpected()) };
        Ok(version)
    }

    /// Writes an object without content, which no manifest can describe.
    async fn write_empty(&self, new: NewVersion, of_body: &Properties) -> Result<Version, S3Error> {
        let mut properties = new.metadata.properties().clone();
        properties.extend(of_body).map_err(|_| ErrorCode::MetadataTooLarge)?;
        let new = NewVersion { declared_bytes: Some(0), metadata: new.metadata.with_properties(properties), ..new };
        let (written, _) = self.store(new, Vec::new(), Vec::new()).await?;
        let VersionResponse::Written { version, .. } = written else { return Err(answer::unexpected()) };
        Ok(version)
    }
}
