//! Unfinished multipart uploads: where they and their parts are stored, and how they begin and end.
//!
//! | object in the bucket [`Bucket::uploads`] | meaning                                                                |
//! |------------------------------------------|------------------------------------------------------------------------|
//! | `ID`                                     | the upload: contains `BUCKET/KEY`, with the finished object's metadata |
//! | `ID/00001/00a1b2c3d4e5f607`              | a part; each upload of a part has another token                        |
//! | `ID/00001`                               | a part of an upload that an earlier release has begun                  |
//!
//! So parts are as durable as all other objects and can be kept for weeks. An upload can be completed as long as its
//! object `ID` exists. The finished object refers to the parts. The catalog removes them when `ID` is gone and no
//! object refers to them.
//!
//! *API servers of earlier releases* copy the parts when they complete an upload, and then remove them. They must not do
//! that with parts that an object refers to. So they refuse the IDs of this release as unknown. Uploads that they have
//! begun are completed as they do it.
//!
//! The parts of [single uploads](super::single_part) are in the same bucket, behind all others.

use alloc::string::{String, ToString as _};
use alloc::vec::Vec;
use alloc::{format, vec};

use futures_util::future::try_join_all;
use sha2::{Digest as _, Sha256};

use super::copy::head_only;
use super::encryption::with_encryption_headers;
use super::{Event, Reply, Service, Source, answer};
use crate::api_server::messages::versions::{NewVersion, VersionHead, VersionOperation, VersionResponse};
use crate::catalog::listing::{Listed, MAX_PAGE};
use crate::catalog::pieces::upload_path;
use crate::catalog::uploads::of_bucket::BucketOfUpload;
use crate::catalog::versioning::NOTES;
use crate::catalog::{Bucket, BucketRecord, CatalogAnswer, CatalogRequest, ObjectPath, Version};
use crate::conditions::Conditions;
use crate::s3::acl::Acl;
use crate::s3::answer as documents;
use crate::s3::call::{ListUploads, UploadId};
use crate::s3::encryption::Requested;
use crate::s3::encryption::kept::with_encryption_of_upload;
use crate::s3::error::{ErrorCode, S3Error};
use crate::s3::kept::{self, UploadChecksum};
use crate::s3::request::RequestHead;
use crate::s3::upload::UploadHeaders;
use crate::s3::upload_listing::{OpenUpload, UploadListing};

/// How many parts of an upload are read or removed concurrently.
pub(super) const AT_A_TIME: usize = 16;

/// How the parts of an upload are stored, which its ID tells.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Layout {
    /// Each upload of a part is another object, so that other objects can refer to it.
    Lasting,
    /// The same, and the parts are encrypted. API servers that cannot do that refuse the ID as unknown.
    Encrypted,
    /// There is one object for each part number. API servers of earlier releases may replace and remove it.
    Shared,
}

impl Layout {
    /// An upload ID is valid for one object only, so it contains a hash of that object's path.
    ///
    /// # Errors
    /// If the ID does not belong to this object.
    pub(super) fn of(upload: &UploadId, path: &ObjectPath) -> Result<Self, S3Error> {
        let has_hash = |layout: &Self| {
            upload.as_str().strip_suffix(&layout.hash_of(path)).is_some_and(|random| random.len() == 32)
        };
        [Self::Lasting, Self::Encrypted, Self::Shared]
            .into_iter()
            .find(has_hash)
            .ok_or_else(|| ErrorCode::NoSuchUpload.into())
    }

    fn hash_of(self, path: &ObjectPath) -> String {
        let kind = match self {
            Self::Lasting => "lasting parts of ",
            Self::Encrypted => "encrypted parts of ",
            Self::Shared => "",
        };
        let hash = Sha256::digest(format!("{kind}{path}"));
        hash.iter().take(8).map(|byte| format!("{byte:02x}")).collect()
    }
}

/// Whether Lode keeps something for itself in this bucket, which is hidden from clients.
#[must_use]
pub fn is_reserved(bucket: &Bucket) -> bool {
    *bucket == Bucket::uploads() || bucket.as_str() == NOTES
}

/// The object that represents this upload.
///
/// # Errors
/// If the ID does not belong to this object.
pub(super) fn place(upload: &UploadId, path: &ObjectPath) -> Result<ObjectPath, S3Error> {
    Layout::of(upload, path)?;
    upload_path(upload).ok_or_else(|| ErrorCode::NoSuchUpload.into())
}

/// Converts the error for a missing object, which means here that the upload does not exist.
pub(super) fn as_no_upload(error: S3Error) -> S3Error {
    let is_missing = matches!(error.code(), ErrorCode::NoSuchKey | ErrorCode::NoSuchBucket);
    if is_missing { ErrorCode::NoSuchUpload.into() } else { error }
}

impl Service {
    /// Starts an upload.
    pub(super) async fn create_upload(
        &self,
        path: ObjectPath,
        head: Result<NewUpload, S3Error>,
    ) -> Result<Reply, S3Error> {
        let NewUpload { upload, checksum, encryption } = head?;
        let settings = self.settings(&path.bucket).await?;
        let encrypting = self.encrypting(&path.bucket, &encryption).await?;
        let layout = if encrypting.is_some() { Layout::Encrypted } else { Layout::Lasting };
        let id = format!("{:032x}{}", self.host.random_u128(), layout.hash_of(&path));
        let upload_id = UploadId::read(&id)?;
        let (content_type, metadata) = upload.into_metadata()?;
        self.check_lock(&path.bucket, &metadata).await?;
        let mut metadata = kept::with_upload_checksum(metadata, checksum)?;
        if let Some(encrypting) = &encrypting {
            metadata = with_encryption_of_upload(metadata, &encrypting.encryption)?;
        }
        if let Some(bucket) = BucketOfUpload::of(&settings.record) {
            metadata = bucket.add_to(metadata).map_err(|_| answer::unexpected())?;
        }
        let content = path.to_string().into_bytes();
        let new = NewVersion {
            path: place(&upload_id, &path)?,
            declared_bytes: Some(content.len() as u64),
            conditions: Conditions::default(),
            content_type,
            metadata,
        };
        let stored = self.store(new.clone(), vec![Source::Bytes(content.clone())], Vec::new()).await;
        match stored {
            Err(error) if error.code() == ErrorCode::NoSuchBucket => {
                let bucket = new.path.bucket.clone();
                self.ask_catalog(CatalogRequest::CreateBucket { bucket }).await?;
                self.store(new, vec![Source::Bytes(content)], Vec::new()).await?;
            }
            stored => _ = stored?,
        }
        let reply = answer::xml(documents::upload_created(&path, &upload_id));
        let mut reply = self.with_abort_date(reply, &path, &upload_id).await;
        if let Some(encrypting) = &encrypting {
            reply = with_encryption_headers(reply, &encrypting.headers);
        }
        let Some(checksum) = checksum else { return Ok(reply) };
        let reply = reply.header("x-amz-checksum-algorithm", checksum.algorithm.name());
        Ok(reply.header("x-amz-checksum-type", checksum.type_name()))
    }

    /// Finds the object that represents this upload.
    ///
    /// # Errors
    /// `NoSuchUpload`, also if the bucket was deleted and created again since the upload began.
    pub(super) async fn find_upload(&self, upload: &UploadId, path: &ObjectPath) -> Result<VersionHead, S3Error> {
        let found = self.look_at(place(upload, path)?, None, head_only()).await.map_err(as_no_upload)?;
        if let Some(begun_in) = BucketOfUpload::read(found.metadata.properties())
            && begun_in.is_gone(Some(&self.bucket_record(&path.bucket).await?))
        {
            return Err(ErrorCode::NoSuchUpload.into());
        }
        Ok(found)
    }

    pub(super) async fn abort_upload(&self, path: &ObjectPath, upload: &UploadId) -> Result<Reply, S3Error> {
        self.end_upload(path, upload).await?;
        Ok(answer::empty(204))
    }

    /// Removes the object that represents the upload. If no object refers to the parts, the catalog then removes these,
    /// too.
    ///
    /// # Errors
    /// If the upload does not exist any more.
    pub(super) async fn end_upload(&self, path: &ObjectPath, upload: &UploadId) -> Result<(), S3Error> {
        let mut head = self.find_upload(upload, path).await?;
        // An attempt to complete the upload may write a new version of its object in the meantime.
        loop {
            self.remove_for_good(place(upload, path)?, head.version).await?;
            match self.find_upload(upload, path).await {
                Ok(again) => head = again,
                Err(error) if error.code() == ErrorCode::NoSuchUpload => return Ok(()),
                Err(error) => return Err(error),
            }
        }
    }

    /// Permanently removes one version, without leaving a tombstone.
    pub(super) async fn remove_for_good(&self, path: ObjectPath, version: Version) -> Result<(), S3Error> {
        match answer::granted(self.host.ask(VersionOperation::Remove { path, version }).await) {
            Err(error) if !matches!(error.code(), ErrorCode::NoSuchKey | ErrorCode::NoSuchVersion) => Err(error),
            Ok(VersionResponse::Removed | _) | Err(_) => Ok(()),
        }
    }

    /// Lists the unfinished uploads to a bucket.
    pub(super) async fn list_uploads(&self, bucket: &Bucket, list: &ListUploads) -> Result<Reply, S3Error> {
        let record = self.bucket_record(bucket).await?;
        let mut listing = UploadListing::new(list);
        let mut after = None;
        loop {
            let answered = self.ask_catalog(CatalogRequest::ListUploads { after, limit: MAX_PAGE }).await?;
            let CatalogAnswer::Listed(page) = answered else { return Err(answer::unexpected()) };
            // The bucket is created with the first upload.
            let page = page.unwrap_or_default();
            for some in page.objects.chunks(AT_A_TIME) {
                let uploads = try_join_all(some.iter().map(|object| self.upload_in(object, &record))).await?;
                uploads.into_iter().flatten().for_each(|(upload, chosen)| listing.add_with_checksum(upload, chosen));
            }
            after = page.next;
            if after.is_none() {
                return Ok(answer::xml(listing.answer(bucket)));
            }
        }
    }

    /// Reads an upload and its checksum. `None` if it belongs to another bucket, has ended since it was listed, or has no readable copy.
    async fn upload_in(
        &self,
        listed: &Listed,
        bucket: &BucketRecord,
    ) -> Result<Option<(OpenUpload, Option<UploadChecksum>)>, S3Error> {
        let path = ObjectPath { bucket: Bucket::uploads(), key: listed.key.clone() };
        // If the content cannot be read, the upload may just have ended or changed. The next look tells.
        let mut unreadable = None;
        loop {
            let head = match self.look_at(path.clone(), None, head_only()).await {
                Err(error) if error.code() == ErrorCode::NoSuchKey => return Ok(None),
                looked => looked?,
            };
            if unreadable.replace(head.version) == Some(head.version) {
                // An error would never end if all copies are lost, because only they name the object to abort the upload for.
                self.host.report(Event::UploadUnreadable(&listed.key));
                return Ok(None);
            }
            let properties = head.metadata.properties();
            if BucketOfUpload::read(properties).is_some_and(|begun_in| begun_in.is_gone(Some(bucket))) {
                return Ok(None);
            }
            let source = Source::version(path.clone(), head.version, listed.size_bytes);
            let Ok(content) = self.host.read(source).await else {
                continue;
            };
            let target = str::from_utf8(&content).ok().and_then(|target| target.split_once('/'));
            let key = target.filter(|(name, _)| *name == bucket.bucket.as_str()).and_then(|(_, key)| key.parse().ok());
            let (id, by) = (UploadId::read(listed.key.as_str()).ok(), kept::acl(properties).owner.shown(&self.owner));
            let storage_class = kept::storage_class(properties);
            let open =
                key.zip(id).map(|(key, id)| OpenUpload { key, id, initiated: listed.written, by, storage_class });
            return Ok(open.map(|open| (open, kept::upload_checksum(properties))));
        }
    }
}

/// The headers of a request that starts an upload.
pub(super) struct NewUpload {
    upload: UploadHeaders,
    checksum: Option<UploadChecksum>,
    encryption: Requested,
}

impl NewUpload {
    /// `acl` is the access control list that the object will have.
    pub(super) fn read(head: &RequestHead<'_>, acl: Option<Acl>) -> Result<Self, S3Error> {
        let upload = UploadHeaders { acl, ..UploadHeaders::read(head)? };
        Ok(Self { upload, checksum: UploadChecksum::read(head)?, encryption: Requested::read(head)? })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_id_is_good_for_one_object_and_tells_the_layout() {
        let path = |text: &str| ObjectPath { bucket: Bucket::objects(), key: text.parse().unwrap() };
        for layout in [Layout::Lasting, Layout::Encrypted, Layout::Shared] {
            let id = UploadId::read(&format!("{:032x}{}", 7, layout.hash_of(&path("a")))).unwrap();
            assert_eq!(Layout::of(&id, &path("a")).unwrap(), layout);
            assert_eq!(place(&id, &path("a")).unwrap().key.as_str(), id.as_str());
            assert_eq!(Layout::of(&id, &path("b")).unwrap_err().code(), ErrorCode::NoSuchUpload);
        }
        // What release 0.1.0 has computed: it must go on knowing its uploads, and no others.
        assert_eq!(Layout::Shared.hash_of(&path("a")), format!("{:x}", Sha256::digest("objects/a"))[..16]);
    }
}
