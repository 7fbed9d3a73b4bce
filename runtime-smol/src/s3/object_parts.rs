//! The parts of a finished object: reads one of them, and reports them all.

use std::sync::Arc;

use lode_core::api_server::messages::versions::VersionHead;
use lode_core::catalog::{ObjectPath, Properties, Version};
use lode_core::checksum::Checksum;
use lode_core::range::ByteRange;
use lode_core::refusal::Refusal;
use lode_core::s3::answer::{Attributes, ListedPart, ObjectPartsPage};
use lode_core::s3::call::{PartNumber, VersionId};
use lode_core::s3::checksum::S3Checksum;
use lode_core::s3::encryption::CustomerKey;
use lode_core::s3::error::{ErrorCode, S3Error};
use lode_core::s3::etag::S3ETag;
use lode_core::s3::kept;
use lode_core::s3::manifest::Manifest;

use super::answer::{self, last_modified};
use super::copy::head_only;
use super::head::with_head;
use super::objects::{check_key, etag, size_of};
use super::policy::Judged;
use super::service::Service;
use crate::api::manifest_of;
use crate::http::server::Exchange;
use crate::reply::Reply;

/// The part of an object that a client has asked for.
pub(super) struct SelectedPart {
    pub(super) version: Version,
    /// `None` for an empty object or part.
    pub(super) range: Option<ByteRange>,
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
        let head = self.look_at(path.clone(), version, head_only()).await?;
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
        exchange: &Exchange,
        path: &ObjectPath,
        version: Option<&VersionId>,
        judged: Judged,
        max_parts: usize,
        marker: u32,
    ) -> Result<Reply, S3Error> {
        let key = with_head(exchange, CustomerKey::of_read)?;
        let (head, id) = self.look_at_version(path, version).await?;
        judged.check(head.version)?;
        check_key(&head, key.as_ref())?;
        let properties = head.metadata.properties();
        let manifest = self.manifest_of_parts(path, &head).await?;
        let all = manifest.as_ref().map(|manifest| manifest.parts()).unwrap_or_default();
        let listed = |part: &lode_core::s3::manifest::Part| ListedPart {
            number: part.number.get(),
            last_modified: head.written,
            etag: etag(&head),
            size_bytes: part.length_bytes(),
            checksum: part.checksum,
        };
        let behind = all.iter().filter(|part| u32::from(part.number.get()) > marker);
        let mut parts: Vec<_> = behind.take(max_parts + 1).map(listed).collect();
        let is_truncated = parts.len() > max_parts;
        parts.truncate(max_parts);
        let page = ObjectPartsPage { parts: &parts, marker, max_parts, is_truncated };
        let attributes = Attributes {
            etag: etag(&head),
            size_bytes: size_of(&head.object.content),
            checksum: kept::checksum(properties),
            storage_class: kept::storage_class(properties),
            parts: u16::try_from(all.len()).ok().filter(|count| *count > 0).map(|count| (count, page)),
        };
        let document = with_head(exchange, |request| attributes.answer(request))?;
        let reply = answer::xml(document).header("last-modified", &last_modified(head.written));
        Ok(answer::with_version(reply, id.as_ref()))
    }

    /// The manifest of an object that a client has uploaded in parts; `None` for others, also for a [single
    /// part](super::single_part).
    async fn manifest_of_parts(&self, path: &ObjectPath, head: &VersionHead) -> Result<Option<Arc<Manifest>>, S3Error> {
        if matches!(etag(head), S3ETag::Parts { .. }) { self.manifest(path, head).await } else { Ok(None) }
    }

    /// The manifest of an object; `None` if the object does not consist of pieces.
    ///
    /// # Errors
    /// `NoSuchUpload` if the object was replaced in the meantime.
    pub(super) async fn manifest(
        &self,
        path: &ObjectPath,
        head: &VersionHead,
    ) -> Result<Option<Arc<Manifest>>, S3Error> {
        let properties = head.metadata.properties();
        let Some(etag) = head.object.etag.filter(|_| properties.pieces().is_some()) else { return Ok(None) };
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
        let read = manifest_of(&self.engine, path.clone(), version, checksum, properties).await;
        read.map_err(|refusal| {
            let is_gone = matches!(refusal, Refusal::NotFound | Refusal::NoSuchVersion | Refusal::NoSuchBucket);
            if is_gone { ErrorCode::NoSuchUpload.into() } else { S3Error::from(&refusal) }
        })
    }
}

fn no_such_part(part: PartNumber, count: usize) -> S3Error {
    let error = S3Error::new(ErrorCode::InvalidPartNumber).with("PartNumberRequested", part.get().to_string());
    error.with("ActualPartCount", count.to_string())
}
