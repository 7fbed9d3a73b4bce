//! Uploads in parts, until they are completed: begins and aborts them, and stores and lists their parts.

use std::rc::Rc;

use lode_core::catalog::listing::{ListQuery, MAX_PAGE, TaggedPage};
use lode_core::catalog::pieces::{parts_prefix, upload_path};
use lode_core::catalog::{Bucket, CatalogAnswer, CatalogRequest, Metadata, ObjectPath, State, Version, VersionRecord};
use lode_core::s3::call::{PartNumber, UploadId};
use lode_core::s3::error::ErrorCode;
use lode_core::s3::etag::S3ETag;
use lode_core::s3::manifest::{Manifest, PartName};

use super::{Answered, BROKEN, Endpoint, GONE, Trouble, new_version};
use crate::coverage::Point;
use crate::history::ContentId;
use crate::history::s3::{Extent, S3Answer};

/// A part that a client has sent or copied.
#[derive(Debug, Clone, Copy)]
pub(in super::super) struct SentPart {
    pub(in super::super) number: PartNumber,
    pub(in super::super) content: ContentId,
    pub(in super::super) length_bytes: u64,
}

/// A part that is stored.
pub(super) struct StoredPart {
    pub(super) name: PartName,
    pub(super) path: ObjectPath,
    pub(super) version: Version,
    /// `None` if the part refers to an object, until its manifest was read.
    pub(super) content: Option<ContentId>,
    pub(super) length_bytes: u64,
    /// Whether the part refers to the pieces of an object.
    pub(super) refers: bool,
    pub(super) manifest: Option<Rc<Manifest>>,
}

impl Endpoint {
    /// Begins an upload with this ID.
    pub(in super::super) async fn begin(&self, path: &ObjectPath, upload: &UploadId) -> Answered<S3Answer> {
        let new = new_version(place_of(upload)?, Metadata::default());
        match self.store_text(new.clone(), path).await {
            Err(Trouble::Refused(ErrorCode::NoSuchBucket)) => {
                self.catalog(CatalogRequest::CreateBucket { bucket: Bucket::uploads() }).await?;
                self.store_text(new, path).await?;
            }
            stored => _ = stored?,
        }
        Ok(S3Answer::Done)
    }

    pub(in super::super) async fn put_part(&self, upload: &UploadId, part: SentPart, token: u64) -> Answered<S3Answer> {
        self.find_upload(upload).await?;
        let path = PartName { number: part.number, token }.path(upload).ok_or(GONE)?;
        self.store(new_version(path, Metadata::default()), part.content, part.length_bytes).await?;
        Ok(S3Answer::Done)
    }

    pub(in super::super) async fn abort(&self, upload: &UploadId) -> Answered<S3Answer> {
        self.end_upload(upload).await?;
        self.desk.hit(Point::S3Aborted);
        Ok(S3Answer::Done)
    }

    pub(super) async fn parts(&self, upload: &UploadId) -> Answered<Vec<StoredPart>> {
        let (bucket, prefix) = (Bucket::uploads(), parts_prefix(upload));
        let query = ListQuery { bucket, prefix: prefix.clone(), delimiter: None, after: None, limit: MAX_PAGE };
        let CatalogAnswer::ListedTagged(listed) = self.catalog(CatalogRequest::ListTagged(query)).await? else {
            return Err(BROKEN);
        };
        let TaggedPage { page, s3_tags, .. } = listed.unwrap_or_default();
        let part = page.objects.into_iter().zip(s3_tags).filter_map(|(listed, tag)| {
            let name = listed.key.as_str().strip_prefix(&prefix)?.parse().ok()?;
            let path = ObjectPath { bucket: Bucket::uploads(), key: listed.key };
            let refers = matches!(tag, S3ETag::Parts { .. });
            let content = crate::world::content_of(listed.checksum).filter(|_| !refers);
            let (version, length_bytes) = (listed.version, listed.size_bytes);
            Some(StoredPart { name, path, version, content, length_bytes, refers, manifest: None })
        });
        Ok(part.collect())
    }

    /// Reads all bytes of a part.
    pub(super) async fn read_part(&self, part: &StoredPart) -> Answered<Vec<Extent>> {
        match &part.manifest {
            Some(manifest) => self.read_pieces(manifest, 0, part.length_bytes).await,
            None => self.read(&part.path, Some(part.version), 0, part.length_bytes).await,
        }
    }

    pub(super) async fn end_upload(&self, upload: &UploadId) -> Answered<()> {
        let (path, mut begun) = (place_of(upload)?, self.find_upload(upload).await?);
        // An attempt to complete the upload may write a new version of its object in the meantime.
        loop {
            self.remove(&path, begun.version).await?;
            match self.find_upload(upload).await {
                Ok(again) => begun = again,
                Err(GONE) => return Ok(()),
                Err(trouble) => return Err(trouble),
            }
        }
    }

    pub(super) async fn find_upload(&self, upload: &UploadId) -> Answered<VersionRecord> {
        self.latest(&place_of(upload)?).await?.filter(|record| record.state != State::Tombstone).ok_or(GONE)
    }
}

pub(super) fn place_of(upload: &UploadId) -> Answered<ObjectPath> {
    upload_path(upload).ok_or(GONE)
}
