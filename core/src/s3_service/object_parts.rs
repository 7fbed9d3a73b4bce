//! The parts of a finished object: reads one of them, and reports them all.

use alloc::string::ToString as _;
use alloc::sync::Arc;
use alloc::vec::Vec;

use super::copy::head_only;
use super::objects::{check_key, etag, modified, size_of};
use super::sources::gone_or;
use super::{Permit, Reply, Request, Service, answer};
use crate::api_server::messages::versions::VersionHead;
use crate::base::checksum::Checksum;
use crate::catalog::uploads::single::is_single;
use crate::http::range::ByteRange;
use crate::object::etag::s3::S3ETag;
use crate::object::{ObjectPath, Properties, Version};
use crate::s3::answer::{Attributes, ListedPart, ObjectPartsPage};
use crate::s3::call::{PartNumber, VersionId};
use crate::s3::checksum::S3Checksum;
use crate::s3::encryption::CustomerKey;
use crate::s3::error::{ErrorCode, S3Error};
use crate::s3::kept;
use crate::s3::manifest::Manifest;

/// The part of an object that a client has asked for.
pub(super) struct SelectedPart {
    pub(super) version: Version,
    /// `None` for an empty object or part.
    pub(super) range: Option<ByteRange>,
    /// Whether this is a part without bytes. It is false for an empty object that has no manifest.
    pub(super) is_empty: bool,
    /// How many parts the object has, if it was uploaded in parts.
    pub(super) count: Option<usize>,
    pub(super) checksum: Option<S3Checksum>,
}

impl Service {
    /// Finds a part of an object.
    pub(super) async fn select_part(
        &self,
        path: &ObjectPath,
        version: Option<Version>,
        part: PartNumber,
    ) -> Result<SelectedPart, S3Error> {
        let head = self.read_head(path.clone(), version, head_only()).await?;
        let version = head.version;
        let Some(manifest) = self.manifest_of_parts(path, &head).await? else {
            // An object whose data was copied counts as one part.
            if part.get() > 1 {
                return Err(no_such_part(part, 1));
            }
            let count = matches!(etag(&head), S3ETag::Parts { count: 1, .. }).then_some(1);
            // Clients that download by parts learn the size of the object from `Content-Range`.
            let range = size_of(&head.object.content).checked_sub(1).and_then(|last| ByteRange::between(0, last));
            let checksum = kept::checksum(head.metadata.properties()).filter(|sum| sum.parts.is_none());
            return Ok(SelectedPart {
                version,
                range,
                is_empty: false,
                count,
                checksum: checksum.map(|sum| sum.checksum),
            });
        };
        let (first, length_bytes) = manifest.part(part).ok_or_else(|| no_such_part(part, manifest.parts().len()))?;
        let is_empty = length_bytes == 0;
        let range = if is_empty { None } else { ByteRange::between(first, first + length_bytes - 1) };
        let listed = manifest.parts().iter().find(|listed| listed.number == part);
        let checksum = listed.and_then(|listed| listed.checksum);
        Ok(SelectedPart { version, range, is_empty, count: Some(manifest.parts().len()), checksum })
    }

    /// Reports the size, checksums and parts of an object.
    pub(super) async fn attributes(
        &self,
        request: &Request<'_>,
        path: &ObjectPath,
        version: Option<&VersionId>,
        permit: Permit,
        max_parts: usize,
        marker: u32,
    ) -> Result<Reply, S3Error> {
        let key = CustomerKey::of_read(&request.head)?;
        let (head, id) = self.look_at_version(path, version).await?;
        permit.check(head.version)?;
        check_key(&head, key.as_ref())?;
        let properties = head.metadata.properties();
        let manifest = self.manifest_of_parts(path, &head).await?;
        let all = manifest.as_ref().map(|manifest| manifest.parts()).unwrap_or_default();
        let listed = |part: &crate::s3::manifest::Part| ListedPart {
            number: part.number.get(),
            last_modified: modified(&head),
            etag: etag(&head),
            size_bytes: part.length_bytes(),
            checksum: part.checksum,
        };
        let after_marker = all.iter().filter(|part| u32::from(part.number.get()) > marker);
        let mut parts: Vec<_> = after_marker.take(max_parts + 1).map(listed).collect();
        // An upload with one small part has no manifest, because its data was copied. The object itself is then that part.
        let is_one_part = manifest.is_none() && matches!(etag(&head), S3ETag::Parts { count: 1, .. });
        if is_one_part && marker == 0 {
            let checksum = kept::checksum(properties).filter(|sum| sum.parts.is_none()).map(|sum| sum.checksum);
            let size_bytes = size_of(&head.object.content);
            parts.push(ListedPart {
                number: 1,
                last_modified: modified(&head),
                etag: etag(&head),
                size_bytes,
                checksum,
            });
        }
        let count = if is_one_part { 1 } else { all.len() };
        let is_truncated = parts.len() > max_parts;
        parts.truncate(max_parts);
        let page = ObjectPartsPage { parts: &parts, marker, max_parts, is_truncated };
        let attributes = Attributes {
            etag: etag(&head),
            size_bytes: size_of(&head.object.content),
            checksum: kept::checksum(properties),
            storage_class: kept::storage_class(properties),
            parts: u16::try_from(count).ok().filter(|count| *count > 0).map(|count| (count, page)),
        };
        let document = attributes.answer(&request.head)?;
        let reply = answer::xml(document).header("last-modified", &self.last_modified(modified(&head)).to_string());
        Ok(answer::with_version(reply, id.as_ref()))
    }

    /// The manifest of an object that a client has uploaded in parts; `None` for others, also for a [single
    /// part](super::single_part).
    async fn manifest_of_parts(&self, path: &ObjectPath, head: &VersionHead) -> Result<Option<Arc<Manifest>>, S3Error> {
        // Earlier releases have joined the parts in one blob, which may have been shared since.
        let extents = head.metadata.properties().pieces();
        let has_parts = matches!(etag(head), S3ETag::Parts { .. })
            && !extents.is_some_and(|extents| extents.uploads().first().is_some_and(is_single));
        if has_parts { self.manifest(path, head).await } else { Ok(None) }
    }

    /// The manifest of an object; `None` if the object does not consist of extents.
    ///
    /// # Errors
    /// `NoSuchUpload` if the object was replaced in the meantime.
    pub(super) async fn manifest(
        &self,
        path: &ObjectPath,
        head: &VersionHead,
    ) -> Result<Option<Arc<Manifest>>, S3Error> {
        let properties = head.metadata.properties();
        if properties.pieces().is_none() {
            return Ok(None);
        }
        let Some(etag) = head.object.etag else { return Ok(None) };
        self.manifest_of(path, head.version, etag.checksum(), properties).await.map(Some)
    }

    /// The manifest of a version that has this checksum in the catalog.
    ///
    /// # Errors
    /// `NoSuchUpload` if the version does not exist any more.
    pub(super) async fn manifest_of(
        &self,
        path: &ObjectPath,
        version: Version,
        checksum: Checksum,
        properties: &Properties,
    ) -> Result<Arc<Manifest>, S3Error> {
        self.read_manifest(path, version, checksum, properties).await.map_err(|refusal| gone_or(&refusal))
    }
}

fn no_such_part(part: PartNumber, count: usize) -> S3Error {
    let error = S3Error::new(ErrorCode::InvalidPartNumber).with("PartNumberRequested", part.get().to_string());
    error.with("ActualPartCount", count.to_string())
}
