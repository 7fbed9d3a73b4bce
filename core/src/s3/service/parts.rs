//! The parts of a multipart upload: uploads, copies and lists them.

use alloc::string::ToString as _;
use alloc::vec::Vec;
use alloc::{format, vec};
use core::cmp::Reverse;

use futures_util::future::try_join_all;

use super::answer::Document;
use super::copy::head_only;
use super::encryption::{Encrypting, with_encryption_headers};
use super::uploads::{AT_A_TIME, Layout};
use super::{Context, Permit, Reply, Service, Source, answer};
use crate::api_server::messages::versions::{NewVersion, VersionResponse};
use crate::catalog::listing::{ListQuery, MAX_PAGE, TaggedPage};
use crate::catalog::pieces::parts_prefix;
use crate::catalog::{Bucket, Metadata, ObjectPath, Version};
use crate::conditions::Conditions;
use crate::s3::answer::{self as documents, ListedPart, ObjectPartsPage};
use crate::s3::body_check::BodySums;
use crate::s3::call::{CopySource, PartNumber, UploadId};
use crate::s3::checksum::{ChecksumAlgorithm, S3Checksum};
use crate::s3::conditions::{source_conditions, source_refusal};
use crate::s3::encryption::CustomerKey;
use crate::s3::error::{ErrorCode, S3Error};
use crate::s3::etag::S3ETag;
use crate::s3::kept;
use crate::s3::manifest::{Manifest, PartName};
use crate::s3::request::RequestHead;
use crate::select::{Content, Selection};
use crate::time::WallTime;

/// How often a copy is tried whose source is being replaced.
pub(super) const COPY_ATTEMPTS: usize = 3;

/// A stored part of an upload.
#[derive(Debug, Clone)]
pub(super) struct StoredPart {
    pub(super) number: PartNumber,
    /// `None` in the [shared layout](Layout::Shared).
    pub(super) name: Option<PartName>,
    pub(super) path: ObjectPath,
    pub(super) version: Version,
    pub(super) length_bytes: u64,
    pub(super) written: WallTime,
    pub(super) etag: S3ETag,
}

/// The headers of a request that copies an object to a part.
pub(super) struct PartCopyTerms {
    conditions: Conditions,
    permit: Permit,
    key: Option<CustomerKey>,
    source_key: Option<CustomerKey>,
}

impl PartCopyTerms {
    pub(super) fn read(head: &RequestHead<'_>) -> Result<Self, S3Error> {
        let (key, source_key) = (CustomerKey::of_upload(head)?, CustomerKey::of_source(head)?);
        Ok(Self { conditions: source_conditions(head)?, permit: Permit::default(), key, source_key })
    }

    /// The terms for a copy of the version that a policy has allowed to read.
    pub(super) fn of(self, permit: Permit) -> Self {
        Self { permit, ..self }
    }
}

impl Service {
    /// Stores the request's body as a part. Parts with the same number stay until the upload ends, so that it can be
    /// completed at the same time.
    pub(super) async fn put_part(
        &self,
        cx: &mut Context<'_>,
        path: ObjectPath,
        upload: UploadId,
        part: PartNumber,
    ) -> Result<Reply, S3Error> {
        let (mut body, client) = (cx.content()?, CustomerKey::of_upload(&cx.request.head)?);
        let begun = self.find_upload(&upload, &path).await?;
        if let Some(chosen) = kept::upload_checksum(begun.metadata.properties()) {
            body.keep(chosen.algorithm);
        }
        // Parts count only when their upload is completed, but a client should not send all of them before it hears that
        // the bucket is full.
        self.check_quota(&path.bucket, body.declared_bytes()).await?;
        let encrypting = self.encrypting_part(&begun, client.as_ref())?;
        let new = new_part(self.new_place(&upload, &path, part)?, 0);
        let sealing = encrypting.as_ref().map(|encrypting| encrypting.of_part(&new.path));
        let stored = |bytes| sealing.as_ref().map_or(bytes, |sealing| sealing.stored_bytes(bytes));
        let new = NewVersion { declared_bytes: body.declared_bytes().map(stored), ..new };
        let reply = self.receive(cx, new, body, sealing).await?;
        Ok(with_encryption_headers(reply, &encrypting.map(|encrypting| encrypting.headers).unwrap_or_default()))
    }

    /// Copies an object, or a range of it, to a part. If the object consists of pieces, the part refers to them, unless one of
    /// the two is encrypted.
    pub(super) async fn copy_part(
        &self,
        path: ObjectPath,
        upload: UploadId,
        part: PartNumber,
        source: CopySource,
        terms: PartCopyTerms,
    ) -> Result<Document, S3Error> {
        for _ in 0..COPY_ATTEMPTS {
            let begun = self.find_upload(&upload, &path).await?;
            let encrypting = self.encrypting_part(&begun, terms.key.as_ref())?;
            let to = self.new_place(&upload, &path, part)?;
            let chosen = kept::upload_checksum(begun.metadata.properties()).map(|chosen| chosen.algorithm);
            match self.try_to_copy_part(&path.bucket, (to, part), &source, &terms, chosen, encrypting.as_ref()).await {
                // Either this upload has ended, which the next look shows, or the pieces of the source are gone.
                Err(error) if error.code() == ErrorCode::NoSuchUpload => {}
                copied => {
                    let headers = encrypting.map(|encrypting| encrypting.headers).unwrap_or_default();
                    return copied.map(|copied| copied.encrypted(headers));
                }
            }
        }
        self.find_upload(&upload, &path).await?;
        Err(source_replaced())
    }

    async fn try_to_copy_part(
        &self,
        bucket: &Bucket,
        (to, part): (ObjectPath, PartNumber),
        source: &CopySource,
        terms: &PartCopyTerms,
        chosen: Option<ChecksumAlgorithm>,
        encrypting: Option<&Encrypting>,
    ) -> Result<Document, S3Error> {
        let selection = Selection { conditions: terms.conditions.clone(), range: None, head_only: true };
        let from = self.look_at_source(source, terms.permit, selection).await?;
        let opened = self.open(from.metadata.properties(), terms.source_key.as_ref())?;
        let Content::Whole { size_bytes: Some(size_bytes) } = from.object.content else {
            return Err(source_refusal(&terms.conditions, &from.object.content));
        };
        let (first, length_bytes) = source.extent(size_bytes)?;
        self.check_quota(bucket, Some(length_bytes)).await?;
        let id = self.id_of_source(source, &from).await;
        let copied =
            |etag, sum| Document::from(documents::copied(true, &etag, self.host.time_of_day(), sum)).copied_from(id);
        let manifest = self.manifest(&source.path, &from).await?;
        let can_refer = length_bytes > self.config.max_copied_bytes && opened.is_none() && encrypting.is_none();
        if let Some(manifest) = manifest.as_ref().filter(|_| can_refer) {
            let manifest = manifest.of_copy(part, first, length_bytes).map_err(|_| answer::unexpected())?;
            let etag = self.refer_from_part(to, &manifest).await?;
            return Ok(copied(etag, None));
        }
        let algorithm = kept::checksum(from.metadata.properties()).map(|sum| sum.checksum.algorithm());
        let algorithms = [ChecksumAlgorithm::Md5].into_iter().chain(chosen.or(algorithm)).collect();
        let sources = match (opened, manifest) {
            (Some(key), _) => self.encrypted_sources(&source.path, &from, (first, length_bytes), &key).await?,
            (None, Some(manifest)) => manifest.ranges(first, length_bytes).map(Source::from).collect(),
            (None, None) => {
                let (path, version) = (source.path.clone(), Some(from.version));
                vec![Source::Version { path, version, range: source.range, length_bytes }]
            }
        };
        let sealing = encrypting.map(|encrypting| encrypting.of_part(&to));
        let stored_bytes = sealing.as_ref().map_or(length_bytes, |sealing| sealing.stored_bytes(length_bytes));
        let (written, sums) = self.store_encrypted(new_part(to, stored_bytes), sources, algorithms, sealing).await?;
        let VersionResponse::Written { checksum, .. } = written else { return Err(answer::unexpected()) };
        let etag = sums.as_ref().and_then(BodySums::etag).unwrap_or(S3ETag::Checksum(checksum));
        let sum = sums.and_then(|sums| sums.object_checksum());
        Ok(copied(etag, sum.as_ref()))
    }

    /// Stores a part that refers to the pieces of other uploads. Returns its entity tag.
    async fn refer_from_part(&self, to: ObjectPath, manifest: &Manifest) -> Result<S3ETag, S3Error> {
        let text = manifest.to_string().into_bytes();
        let etag = manifest.tag_of_part();
        let pieces = manifest.described(text.len() as u64).map_err(|_| answer::unexpected())?;
        let properties = kept::of_body(Some(&etag), None)?.with_pieces(&pieces).map_err(|_| answer::unexpected())?;
        let new = new_part(to, text.len() as u64);
        let new = NewVersion { metadata: new.metadata.with_properties(properties), ..new };
        self.store(new, vec![Source::Bytes(text)], Vec::new()).await?;
        Ok(etag)
    }

    pub(super) async fn list_parts(
        &self,
        path: &ObjectPath,
        upload: &UploadId,
        max_parts: usize,
        marker: u32,
    ) -> Result<Reply, S3Error> {
        let begun = self.find_upload(upload, path).await?;
        let by = kept::acl(begun.metadata.properties()).owner.shown(&self.owner);
        let mut stored = self.parts_after(upload, marker, max_parts.max(1)).await?;
        if Layout::of(upload, path)? == Layout::Encrypted {
            stored = stored.into_iter().map(StoredPart::decrypted).collect();
        }
        // Of several parts with the same number, the latest comes first and counts.
        stored.dedup_by_key(|part| part.number);
        let is_truncated = stored.len() > max_parts;
        stored.truncate(max_parts);
        let mut parts = Vec::with_capacity(stored.len());
        for some in stored.chunks(AT_A_TIME) {
            let checksums = try_join_all(some.iter().map(|part| self.checksum_of_part(part))).await?;
            parts.extend(some.iter().zip(checksums).map(|(part, checksum)| ListedPart {
                number: part.number.get(),
                last_modified: part.written,
                etag: part.etag,
                size_bytes: part.length_bytes,
                checksum,
            }));
        }
        let page = ObjectPartsPage { parts: &parts, marker, max_parts, is_truncated };
        let properties = begun.metadata.properties();
        let (class, chosen) = (kept::storage_class(properties), kept::upload_checksum(properties));
        let reply = answer::xml(documents::parts_with_checksum(path, upload, &by, class, chosen, &page));
        Ok(self.with_abort_date(reply, path, upload).await)
    }

    async fn checksum_of_part(&self, part: &StoredPart) -> Result<Option<S3Checksum>, S3Error> {
        match self.look_at(part.path.clone(), Some(part.version), head_only()).await {
            Ok(head) => Ok(kept::checksum(head.metadata.properties()).map(|sum| sum.checksum)),
            // The upload has ended in the meantime.
            Err(error) if matches!(error.code(), ErrorCode::NoSuchKey | ErrorCode::NoSuchVersion) => Ok(None),
            Err(error) => Err(error),
        }
    }

    /// Lists the parts of an upload whose numbers are greater than `after`, ordered by number. Parts with the same
    /// number are included, latest first. Stops when there are more than `enough` numbers.
    pub(super) async fn parts_after(
        &self,
        upload: &UploadId,
        after: u32,
        enough: usize,
    ) -> Result<Vec<StoredPart>, S3Error> {
        let prefix = parts_prefix(upload);
        // A zero comes after a slash, so this is behind all parts with that number.
        let mut next = Some(format!("{prefix}{after:05}0"));
        let mut parts: Vec<StoredPart> = Vec::new();
        let mut numbers = 0;
        while let Some(after) = next {
            let (bucket, after) = (Bucket::uploads(), Some(after));
            let query = ListQuery { bucket, prefix: prefix.clone(), delimiter: None, after, limit: MAX_PAGE };
            let TaggedPage { page, s3_tags, .. } = self.list(query).await?.unwrap_or_default();
            for (listed, etag) in page.objects.into_iter().zip(s3_tags) {
                let name = listed.key.as_str().strip_prefix(&prefix).unwrap_or_default();
                let stored = name.parse::<PartName>().ok();
                let number = stored.map(|name| name.number).or_else(|| PartNumber::new(name.parse().ok()?));
                let Some(number) = number else { continue };
                if parts.last().is_none_or(|last| last.number != number) {
                    numbers += 1;
                }
                parts.push(StoredPart {
                    number,
                    name: stored,
                    path: ObjectPath { bucket: Bucket::uploads(), key: listed.key },
                    version: listed.version,
                    length_bytes: listed.size_bytes,
                    written: listed.written,
                    etag,
                });
            }
            next = page.next.filter(|_| numbers <= enough);
        }
        parts.sort_by_key(|part| (part.number, Reverse(part.written)));
        Ok(parts)
    }
}

/// The error for a copy whose source was replaced at each attempt.
pub(super) fn source_replaced() -> S3Error {
    S3Error::new(ErrorCode::ServiceUnavailable).with_message("The source of the copy is being replaced.")
}

impl Service {
    /// Where to store a new part with this number.
    pub(super) fn new_place(
        &self,
        upload: &UploadId,
        path: &ObjectPath,
        number: PartNumber,
    ) -> Result<ObjectPath, S3Error> {
        let name = PartName { number, token: self.host.random() };
        let place = match Layout::of(upload, path)? {
            Layout::Lasting | Layout::Encrypted => name.path(upload),
            Layout::Shared => {
                let key = format!("{}{:05}", parts_prefix(upload), number.get()).parse().ok();
                key.map(|key| ObjectPath { bucket: Bucket::uploads(), key })
            }
        };
        place.ok_or_else(|| ErrorCode::NoSuchUpload.into())
    }
}

pub(super) fn new_part(path: ObjectPath, length_bytes: u64) -> NewVersion {
    let (conditions, content_type, metadata) = (Conditions::default(), None, Metadata::default());
    NewVersion { path, declared_bytes: Some(length_bytes), conditions, content_type, metadata }
}
