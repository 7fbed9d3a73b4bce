//! Multipart uploads: how they begin, end and are listed.
//!
//! An upload is a row of the [catalog](crate::catalog::uploads). Its parts are objects in the bucket [`Bucket::uploads`],
//! so they are as durable as all other objects and can be kept for weeks:
//!
//! | key                         | meaning                                         |
//! |-----------------------------|-------------------------------------------------|
//! | `ID/00001/00a1b2c3d4e5f607` | a part; each upload of a part has another token |
//! | `ID/00001`                  | a part in the [shared layout](Layout::Shared)   |
//!
//! The parts of [single uploads](super::single_part) are in the same bucket, behind all others.

use alloc::format;
use alloc::string::String;

use sha2::{Digest as _, Sha256};

use super::auth::Client;
use super::buckets::no_such_bucket;
use super::encryption::with_encryption_headers;
use super::{Reply, Request, Service, answer};
use crate::api_server::messages::versions::VersionOperation;
use crate::base::time::WallTime;
use crate::catalog::extents::is_upload_id;
use crate::catalog::{Upload, UploadParts, UploadRecord, query};
use crate::object::origin::Origin;
use crate::object::{Bucket, NOTES, ObjectPath, Properties, Version};
use crate::s3::access::denied;
use crate::s3::acl::Acl;
use crate::s3::answer as documents;
use crate::s3::call::{Call, ListUploads, ObjectOperation, UploadId};
use crate::s3::encryption::kept::with_encryption_of_upload;
use crate::s3::encryption::{Wanted, kms};
use crate::s3::error::{ErrorCode, S3Error};
use crate::s3::kept::{self, UploadChecksum};
use crate::s3::origin;
use crate::s3::request::RequestHead;
use crate::s3::upload::UploadHeaders;
use crate::s3::upload_listing::{OpenUpload, UploadListing};

/// How many manifests of parts, or markers of uploads, are read concurrently.
/// A marker is the object with which earlier releases recorded an upload. To *adopt* such an upload is to give it a row.
pub(super) const AT_A_TIME: usize = 16;

/// How the parts of an upload are stored, which its ID tells.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Layout {
    /// Each upload of a part is another object, so that other objects can refer to it.
    Immutable,
    /// The same, and the parts are encrypted.
    Encrypted,
    /// There is one object for each part number, as in uploads that the first releases have begun. It may be replaced.
    Shared,
}

impl Layout {
    /// Finds the layout from an upload ID. The ID ends with a hash of the layout and the object's path, so it is valid for one
    /// object only.
    ///
    /// # Errors
    /// If the ID does not belong to this object.
    pub(super) fn from_upload_id(upload: &UploadId, path: &ObjectPath) -> Result<Self, S3Error> {
        if !is_upload_id(upload.as_str()) {
            return Err(ErrorCode::NoSuchUpload.into());
        }
        let has_hash = |layout: &Self| {
            upload.as_str().strip_suffix(&layout.hash_of(path)).is_some_and(|random| random.len() == 32)
        };
        let layout = [Self::Immutable, Self::Encrypted, Self::Shared].into_iter().find(has_hash);
        layout.ok_or_else(|| ErrorCode::NoSuchUpload.into())
    }

    fn hash_of(self, path: &ObjectPath) -> String {
        let kind = match self {
            Self::Immutable => "lasting parts of ",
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

impl Service {
    /// Starts an upload.
    pub(super) async fn create_upload(
        &self,
        client: Client<'_>,
        path: ObjectPath,
        head: Result<NewUpload, S3Error>,
    ) -> Result<Reply, S3Error> {
        let NewUpload { upload, checksum, encryption } = head?;
        let settings = self.settings(&path.bucket).await?;
        let encrypting = self.encrypting(&path.bucket, &encryption).await?;
        let layout = if encrypting.is_some() { Layout::Encrypted } else { Layout::Immutable };
        // The uploads of a key are listed by their ids, and clients expect the oldest first.
        let time = self.host.time_of_day().as_millis() & 0x7fff_ffff_ffff;
        let random = self.host.random_u128() >> 48;
        let id = format!("{time:012x}{random:020x}{}", layout.hash_of(&path));
        let id = UploadId::read(&id)?;
        let (content_type, metadata) = upload.into_metadata()?;
        self.check_lock(&path.bucket, &metadata).await?;
        // `kept` stores S3's details in an object's properties. It has nothing to do with kept versions.
        let mut metadata = kept::with_upload_checksum(metadata, checksum)?;
        if let Some(id) = backup_key_of(client) {
            metadata = kept::with_upload_backup_key(metadata, id)?;
        }
        if let Some(encrypting) = &encrypting {
            metadata = with_encryption_of_upload(metadata, &encrypting.encryption)?;
            metadata = kms::with_name(metadata, encrypting.kms_name.as_deref())?;
        }
        // The catalog fills in the time.
        let begun = WallTime::EPOCH;
        let bucket_created = settings.record.created;
        let record = UploadRecord { id, path: path.clone(), begun, bucket_created, content_type, metadata };
        let begun = self.query(query::begin_upload(record)).await?;
        let begun = begun.ok_or_else(|| no_such_bucket(&path.bucket))?.record;
        self.log_for_client().await?;
        // If a lifecycle rule will abort the upload, the response says when.
        let mut reply = self.with_abort_date(answer::xml(documents::upload_created(&path, &begun.id)), &begun).await;
        if let Some(encrypting) = &encrypting {
            reply = with_encryption_headers(reply, &encrypting.headers);
        }
        let Some(checksum) = checksum else { return Ok(reply) };
        let reply = reply.header("x-amz-checksum-algorithm", checksum.algorithm.name());
        Ok(reply.header("x-amz-checksum-type", checksum.type_name()))
    }

    /// Refuses a backup key's call if it would change or end an upload that another client has begun.
    pub(super) async fn require_own_upload(&self, client: Client<'_>, call: &Call) -> Result<(), S3Error> {
        let Call::Object { path, call, .. } = call else { return Ok(()) };
        let (ObjectOperation::PutPart { upload, .. }
        | ObjectOperation::CopyPart { upload, .. }
        | ObjectOperation::CompleteUpload { upload }
        | ObjectOperation::AbortUpload { upload }) = call
        else {
            return Ok(());
        };
        match self.find_upload(upload, path).await {
            Ok(begun) if kept::upload_backup_key(begun.metadata.properties()) == backup_key_of(client) => Ok(()),
            Ok(_) => Err(denied("A backup key can continue or abort only the uploads that it has started itself.")),
            // The call itself reports this, unless it repeats a completion that has succeeded.
            Err(error) if error.code() == ErrorCode::NoSuchUpload => Ok(()),
            Err(error) => Err(error),
        }
    }

    /// Finds an open upload.
    ///
    /// # Errors
    /// `NoSuchUpload`.
    pub(super) async fn find_upload(&self, upload: &UploadId, path: &ObjectPath) -> Result<UploadRecord, S3Error> {
        Layout::from_upload_id(upload, path)?;
        let mut row = self.query(query::upload(upload.clone())).await?;
        if row.is_none() {
            // An earlier release may have begun the upload, and recorded it only as a marker.
            self.adopt(upload.as_str().parse().map_err(|_| answer::unexpected())?, path.clone()).await?;
            row = self.query(query::upload(upload.clone())).await?;
        }
        row.filter(Upload::is_open).map(|row| row.record).ok_or_else(|| ErrorCode::NoSuchUpload.into())
    }

    /// Reads an upload, whether it is open or not, with up to `limit` parts whose names come after `after`.
    pub(super) async fn read_upload(
        &self,
        upload: &UploadId,
        path: &ObjectPath,
        after: &str,
        limit: usize,
    ) -> Result<UploadParts, S3Error> {
        let read = || self.query(query::parts(upload.clone(), path.clone(), after.into(), limit));
        let found = read().await?;
        if found.upload.is_some() {
            return Ok(found);
        }
        self.adopt(upload.as_str().parse().map_err(|_| answer::unexpected())?, path.clone()).await?;
        read().await
    }

    pub(super) async fn abort_upload(&self, path: &ObjectPath, upload: &UploadId) -> Result<Reply, S3Error> {
        Layout::from_upload_id(upload, path)?;
        let id = match self.find_upload(upload, path).await {
            Ok(open) => open.id,
            // As in MinIO, aborting a completed upload succeeds and changes nothing. The tus server does that before it deletes
            // the object.
            Err(error) if error.code() == ErrorCode::NoSuchUpload => {
                let found = self.query(query::parts(upload.clone(), path.clone(), String::new(), 1)).await?;
                self.find_completed_upload(path, upload, &found).await?.ok_or(error)?;
                // The completion may not be in the change log yet, and a recovery would then open the upload again.
                self.log_for_client().await?;
                return Ok(answer::empty(204));
            }
            Err(error) => return Err(error),
        };
        let was_open = self.query(query::end_upload(id)).await?;
        self.log_for_client().await?;
        if was_open { Ok(answer::empty(204)) } else { Err(ErrorCode::NoSuchUpload.into()) }
    }

    /// Permanently removes one version, without leaving a delete marker. A version that is already gone is not an error.
    pub(super) async fn remove_permanently(&self, path: ObjectPath, version: Version) -> Result<(), S3Error> {
        match answer::unless_refused(self.host.ask(VersionOperation::Remove { path, version }).await) {
            Err(error) if !matches!(error.code(), ErrorCode::NoSuchKey | ErrorCode::NoSuchVersion) => Err(error),
            Ok(_) | Err(_) => Ok(()),
        }
    }

    /// Lists the unfinished uploads to a bucket.
    pub(super) async fn list_uploads(
        &self,
        request: &Request<'_>,
        bucket: &Bucket,
        list: &ListUploads,
    ) -> Result<Reply, S3Error> {
        self.require_bucket(bucket).await?;
        let mut listing = UploadListing::new(list);
        // A view is a read-only bucket that shows an earlier time. It has no uploads.
        if bucket.as_view().is_some() {
            return Ok(answer::xml(listing.answer(&self.name_for_client(request, bucket))));
        }
        self.adopt_all(bucket).await?;
        let mut next = Some(listing.first_query(bucket));
        while let Some(query) = next {
            let page = self.query(query::uploads(query.clone())).await?;
            for UploadRecord { id, path, begun, metadata, .. } in &page {
                let properties = metadata.properties();
                let by = kept::acl(properties).owner.shown(&self.owner);
                let storage_class = kept::storage_class(properties);
                let open = OpenUpload { key: path.key.clone(), id: id.clone(), initiated: *begun, by, storage_class };
                let origin = if origin::are_wanted(&request.head) { properties.get(Properties::ORIGIN) } else { None };
                listing.add_entry((open, kept::upload_checksum(properties), origin.map(String::from)));
            }
            next = listing.next_query(query, &page);
        }
        Ok(answer::xml(listing.answer(bucket)))
    }
}

/// The id of the client's access key, if that is a backup key.
fn backup_key_of(client: Client<'_>) -> Option<&str> {
    let login = client.0?;
    client.grants()?.adds_only.then_some(login.key.id.as_str())
}

/// The headers of a request that starts an upload.
pub(super) struct NewUpload {
    upload: UploadHeaders,
    checksum: Option<UploadChecksum>,
    encryption: Wanted,
}

impl NewUpload {
    /// `acl` is the access control list that the object will have.
    pub(super) fn read(head: &RequestHead<'_>, acl: Option<Acl>, origin: Option<&Origin>) -> Result<Self, S3Error> {
        let upload = UploadHeaders { acl, ..UploadHeaders::read_from(head, origin)? };
        Ok(Self { upload, checksum: UploadChecksum::read(head)?, encryption: Wanted::read(head)? })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_id_is_good_for_one_object_and_tells_the_layout() {
        let path = |text: &str| ObjectPath { bucket: Bucket::objects(), key: text.parse().unwrap() };
        for layout in [Layout::Immutable, Layout::Encrypted, Layout::Shared] {
            let id = UploadId::read(&format!("{:032x}{}", 7, layout.hash_of(&path("a")))).unwrap();
            assert_eq!(Layout::from_upload_id(&id, &path("a")).unwrap(), layout);
            assert_eq!(Layout::from_upload_id(&id, &path("b")).unwrap_err().code(), ErrorCode::NoSuchUpload);
        }
        // What release 0.1.0 has computed: it must go on knowing its uploads, and no others.
        assert_eq!(Layout::Shared.hash_of(&path("a")), crate::base::hex::text(&Sha256::digest("objects/a"))[..16]);
    }
}
