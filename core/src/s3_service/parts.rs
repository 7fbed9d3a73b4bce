//! The parts of a multipart upload: uploads, copies and lists them.
//!
//! Each part is stored as an object in a hidden bucket, under a key that begins with the upload's ID and the part's number.

use alloc::string::ToString as _;
use alloc::vec::Vec;
use alloc::{format, vec};
use core::cmp::Reverse;

use super::answer::Document;
use super::encryption::with_encryption_headers;
use super::sources::gone_or;
use super::uploads::Layout;
use super::{Context, Permit, Reply, Service, Source, answer};
use crate::api_server::messages::versions::{NewVersion, VersionResponse};
use crate::base::time::WallTime;
use crate::catalog::uploads::parts_prefix;
use crate::catalog::{State, Stored, Upload, UploadRecord, VersionRecord, query};
use crate::http::conditions::Conditions;
use crate::http::select::{Content, Selection};
use crate::object::etag::s3::S3ETag;
use crate::object::{Bucket, Key, Metadata, ObjectPath, Properties, Version};
use crate::s3::answer::{self as documents, ListedPart, ObjectPartsPage};
use crate::s3::body_check::BodySums;
use crate::s3::call::{CopySource, PartNumber, UploadId};
use crate::s3::checksum::{ChecksumAlgorithm, ObjectChecksum, S3Checksum};
use crate::s3::conditions::{source_conditions, source_refusal};
use crate::s3::encryption::CustomerKey;
use crate::s3::encryption::kept::{has_encryption_of_part, with_encryption_of_part};
use crate::s3::error::{ErrorCode, S3Error};
use crate::s3::kept;
use crate::s3::manifest::{Manifest, PartName};
use crate::s3::request::RequestHead;

/// How often to try a copy whose source keeps being replaced.
pub(super) const COPY_ATTEMPTS: usize = 3;

/// A listing reads at least so many parts at a time, because they may all have the same number.
const MIN_READ: usize = 32;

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
    pub(super) checksum: Option<S3Checksum>,
    pub(super) stored: Stored,
}

impl StoredPart {
    /// The parts in an answer of the catalog, ordered by number. Of several with the same number, the latest comes first.
    pub(super) fn all(read: Vec<(Key, VersionRecord)>, layout: Layout) -> Vec<Self> {
        let mut parts: Vec<_> = read.into_iter().filter_map(|(key, record)| Self::from_record(key, record)).collect();
        parts.sort_by_key(|part| (part.number, Reverse(part.written)));
        let with_content_length = |part: Self| {
            let is_encrypted = layout == Layout::Encrypted || has_encryption_of_part(part.stored.metadata.properties());
            if is_encrypted { part.decrypted() } else { part }
        };
        parts.into_iter().map(with_content_length).collect()
    }

    fn from_record(key: Key, VersionRecord { version, state, written, .. }: VersionRecord) -> Option<Self> {
        let State::Object(stored) = state else { return None };
        let number = number_of(&key)?;
        let name = name_in(&key).parse().ok();
        let checksum = kept::checksum(stored.metadata.properties()).map(|sum| sum.checksum);
        let path = ObjectPath { bucket: Bucket::uploads(), key };
        let length_bytes = stored.size_bytes;
        let etag = stored.s3_tag();
        Some(Self { number, name, path, version, length_bytes, written, etag, checksum, stored })
    }
}

/// What follows the ID of the upload in the key of a part.
fn name_in(key: &Key) -> &str {
    key.as_str().split_once('/').map_or("", |(_, name)| name)
}

/// The part number in the key of a part.
fn number_of(key: &Key) -> Option<PartNumber> {
    PartNumber::new(name_in(key).split('/').next()?.parse().ok()?)
}

/// Where a copied part is stored.
struct PartDestination<'a> {
    upload: &'a UploadRecord,
    /// The path of the part itself.
    path: ObjectPath,
    number: PartNumber,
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
        let key = CustomerKey::of_upload(head)?;
        let source_key = CustomerKey::of_source(head)?;
        Ok(Self { conditions: source_conditions(head)?, permit: Permit::default(), key, source_key })
    }

    /// Adds the permit to read the source.
    pub(super) fn with_permit(self, permit: Permit) -> Self {
        Self { permit, ..self }
    }
}

impl Service {
    /// Finds an open upload, and creates the bucket for parts if this is the first one.
    async fn upload_for_part(&self, upload: &UploadId, path: &ObjectPath) -> Result<UploadRecord, S3Error> {
        let begun = self.find_upload(upload, path).await?;
        self.ensure_parts_bucket().await?;
        Ok(begun)
    }

    /// Creates the hidden bucket that holds all parts, unless it exists.
    pub(super) async fn ensure_parts_bucket(&self) -> Result<(), S3Error> {
        match self.settings(&Bucket::uploads()).await {
            Ok(_) => Ok(()),
            Err(error) if error.code() == ErrorCode::NoSuchBucket => {
                self.query(query::create_bucket(Bucket::uploads())).await.map(drop)
            }
            Err(error) => Err(error),
        }
    }

    /// Stores the request's body as a part. Parts with the same number stay until the upload ends, so that it can be
    /// completed at the same time.
    pub(super) async fn put_part(
        &self,
        cx: &mut Context<'_>,
        path: ObjectPath,
        upload: UploadId,
        part: PartNumber,
    ) -> Result<Reply, S3Error> {
        let mut body = cx.content()?;
        let client_key = CustomerKey::of_upload(&cx.request.head)?;
        let begun = self.upload_for_part(&upload, &path).await?;
        if let Some(chosen) = kept::upload_checksum(begun.metadata.properties()) {
            // The part stores a checksum with the upload's algorithm, even if the client sends another one.
            body.keep(chosen.algorithm);
        }
        self.check_quota(&path.bucket, body.declared_bytes()).await?;
        let encrypting = self.encrypting_part(&begun, client_key.as_ref())?;
        // The length of 0 is replaced below. The stored length depends on the encryption, which in turn needs the part's path.
        let new = new_part(self.new_part_path(&upload, &path, part)?, &path.bucket, 0);
        let sealing = encrypting.as_ref().map(|encrypting| encrypting.of_part(&new.path));
        let stored = |bytes| sealing.as_ref().map_or(bytes, |sealing| sealing.stored_bytes(bytes));
        let new = NewVersion { declared_bytes: body.declared_bytes().map(stored), ..new };
        let reply = self.receive(cx, new, body, sealing).await?;
        Ok(with_encryption_headers(reply, &encrypting.map(|encrypting| encrypting.headers).unwrap_or_default()))
    }

    /// Copies an object, or a range of it, to a part. If the object consists of extents, the part refers to them, unless one of
    /// the two is encrypted. The copy of an encrypted object is [always encrypted](super::late_encryption).
    pub(super) async fn copy_part(
        &self,
        path: ObjectPath,
        upload: UploadId,
        part: PartNumber,
        source: CopySource,
        terms: PartCopyTerms,
    ) -> Result<Document, S3Error> {
        for _ in 0..COPY_ATTEMPTS {
            let begun = self.upload_for_part(&upload, &path).await?;
            let to = self.new_part_path(&upload, &path, part)?;
            let destination = PartDestination { upload: &begun, path: to, number: part };
            match self.try_to_copy_part(destination, &source, &terms).await {
                // Either this upload has ended, which the next look shows, or the extents of the source are gone.
                Err(error) if error.code() == ErrorCode::NoSuchUpload => {}
                copied => return copied,
            }
        }
        self.find_upload(&upload, &path).await?;
        Err(source_replaced())
    }

    async fn try_to_copy_part(
        &self,
        PartDestination { upload, path: to, number: part }: PartDestination<'_>,
        source: &CopySource,
        terms: &PartCopyTerms,
    ) -> Result<Document, S3Error> {
        let bucket = &upload.path.bucket;
        let chosen = kept::upload_checksum(upload.metadata.properties()).map(|chosen| chosen.algorithm);
        let of_upload = self.encrypting_part(upload, terms.key.as_ref())?;
        let selection = Selection { conditions: terms.conditions.clone(), range: None, head_only: true };
        let from = self.look_at_source(source, terms.permit, selection).await?;
        let opened = self.open(from.metadata.properties(), terms.source_key.as_ref())?;
        let late = if opened.is_some() && of_upload.is_none() { Some(self.encrypting_late(upload)?) } else { None };
        let encrypting = of_upload.as_ref().or(late.as_ref());
        let Content::Whole { size_bytes: Some(size_bytes) } = from.object.content else {
            return Err(source_refusal(&terms.conditions, &from.object.content));
        };
        let (first, length_bytes) = source.extent(size_bytes)?;
        self.check_quota(bucket, Some(length_bytes)).await?;
        let id = self.id_of_source(source, &from).await;
        let copied = |etag, sum: Option<ObjectChecksum>| {
            Document::from(documents::copied(true, &etag, self.host.time_of_day(), sum.as_ref())).copied_from(id)
        };
        // A large part without encryption need not move any bytes: its manifest can refer to the source's data. For that, a source
        // that is a single blob is first turned into a manifest and a part of its own.
        let can_refer = length_bytes > self.config.max_copied_bytes && opened.is_none() && encrypting.is_none();
        let can_refer = can_refer && self.borrow_data(&from, &source.path.bucket, bucket).await?;
        let from = if can_refer { self.share(&source.path, from).await? } else { from };
        let manifest = self.manifest(&source.path, &from).await?;
        if can_refer && let Some(manifest) = &manifest {
            let sum = match chosen {
                Some(algorithm) => Some(self.checksum_of_range(manifest, first, length_bytes, algorithm).await?),
                None => None,
            };
            let manifest = manifest.of_copy_listing(part, (first, length_bytes), self.max_listed_uploads());
            let manifest = manifest.map_err(|_| answer::unexpected())?;
            let etag = self.refer_from_part(to, bucket, &manifest, sum.as_ref()).await?;
            return Ok(copied(etag, sum));
        }
        let algorithm = kept::checksum(from.metadata.properties()).map(|sum| sum.checksum.algorithm());
        let algorithms = [ChecksumAlgorithm::Md5].into_iter().chain(chosen.or(algorithm)).collect();
        let sources = match (opened, manifest) {
            (Some(key), _) => self.encrypted_sources(&source.path, &from, (first, length_bytes), &key).await?,
            (None, Some(manifest)) => manifest.ranges(first, length_bytes).map(Source::from).collect(),
            (None, None) => {
                let path = source.path.clone();
                vec![Source::Version { path, version: Some(from.version), range: source.range, length_bytes }]
            }
        };
        let sealing = encrypting.map(|encrypting| encrypting.of_part(&to));
        let stored_bytes = sealing.as_ref().map_or(length_bytes, |sealing| sealing.stored_bytes(length_bytes));
        let mut new = new_part(to, bucket, stored_bytes);
        if let Some(late) = &late {
            new.metadata = with_encryption_of_part(new.metadata, &late.encryption)?;
        }
        let (written, sums) = match self.store_encrypted(new, sources, algorithms, sealing).await {
            Ok(stored) => stored,
            Err(error) => return Err(self.retry_error_if_shared(&source.path, &from, error).await),
        };
        let VersionResponse::Written { checksum, .. } = written else { return Err(answer::unexpected()) };
        let etag = sums.as_ref().and_then(BodySums::etag).unwrap_or(S3ETag::Checksum(checksum));
        let sum = sums.and_then(|sums| sums.object_checksum());
        let headers = encrypting.map(|encrypting| encrypting.headers.clone()).unwrap_or_default();
        Ok(copied(etag, sum).encrypted(headers))
    }

    /// Reads a range of an object, for the checksum of a part that only refers to it.
    async fn checksum_of_range(
        &self,
        manifest: &Manifest,
        first: u64,
        length_bytes: u64,
        algorithm: ChecksumAlgorithm,
    ) -> Result<ObjectChecksum, S3Error> {
        let sources = manifest.ranges(first, length_bytes).map(Source::from).collect();
        let checksum = self.host.checksum(sources, algorithm).await.map_err(|refusal| gone_or(&refusal))?;
        Ok(ObjectChecksum { checksum, parts: None })
    }

    /// Stores a part that refers to the extents of other uploads. Returns its entity tag.
    async fn refer_from_part(
        &self,
        to: ObjectPath,
        bucket: &Bucket,
        manifest: &Manifest,
        checksum: Option<&ObjectChecksum>,
    ) -> Result<S3ETag, S3Error> {
        let text = manifest.to_string().into_bytes();
        let etag = manifest.tag_of_part();
        let extents = manifest.described(text.len() as u64).map_err(|_| answer::unexpected())?;
        let mut properties =
            kept::of_body(Some(&etag), checksum)?.with_pieces(&extents).map_err(|_| answer::unexpected())?;
        let new = new_part(to, bucket, text.len() as u64);
        properties.extend(new.metadata.properties()).map_err(|_| answer::unexpected())?;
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
        let layout = Layout::from_upload_id(upload, path)?;
        // A zero sorts after a slash, so this name comes after all parts with the marker's number.
        let mut after = format!("{:05}0", marker.min(99_999));
        let limit = max_parts.max(MIN_READ) + 1;
        let mut read = Vec::new();
        let begun = loop {
            let mut found = self.read_upload(upload, path, &after, limit).await?;
            let begun = found.upload.filter(Upload::is_open).ok_or(ErrorCode::NoSuchUpload)?.record;
            let is_all = found.parts.len() < limit;
            read.append(&mut found.parts);
            let numbers = read.chunk_by(|(one, _), (next, _)| number_of(one) == number_of(next)).count();
            match read.last() {
                Some((last, _)) if !is_all && numbers <= max_parts => after = name_in(last).into(),
                Some(_) | None => break begun,
            }
        };
        let by = kept::acl(begun.metadata.properties()).owner.shown(&self.owner);
        let mut stored = StoredPart::all(read, layout);
        // Of several parts with the same number, the latest counts.
        stored.dedup_by_key(|part| part.number);
        let is_truncated = stored.len() > max_parts;
        let listed = |part: &StoredPart| ListedPart {
            number: part.number.get(),
            last_modified: part.written,
            etag: part.etag,
            size_bytes: part.length_bytes,
            checksum: part.checksum,
        };
        let parts: Vec<_> = stored.iter().take(max_parts).map(listed).collect();
        let page = ObjectPartsPage { parts: &parts, marker, max_parts, is_truncated };
        let properties = begun.metadata.properties();
        let class = kept::storage_class(properties);
        let chosen = kept::upload_checksum(properties);
        let reply = answer::xml(documents::parts_with_checksum(path, upload, &by, class, chosen, &page));
        Ok(self.with_abort_date(reply, &begun).await)
    }
}

/// The error for a copy whose source was replaced at each attempt.
pub(super) fn source_replaced() -> S3Error {
    S3Error::new(ErrorCode::ServiceUnavailable).with_message("The source of the copy is being replaced.")
}

impl Service {
    /// Where to store a new part with this number.
    pub(super) fn new_part_path(
        &self,
        upload: &UploadId,
        path: &ObjectPath,
        number: PartNumber,
    ) -> Result<ObjectPath, S3Error> {
        let name = PartName { number, token: self.host.random() };
        let place = match Layout::from_upload_id(upload, path)? {
            Layout::Immutable | Layout::Encrypted => name.path(upload),
            Layout::Shared => {
                let key = format!("{}{:05}", parts_prefix(upload), number.get()).parse().ok();
                key.map(|key| ObjectPath { bucket: Bucket::uploads(), key })
            }
        };
        place.ok_or_else(|| ErrorCode::NoSuchUpload.into())
    }
}

/// A part for an object in this bucket.
pub(super) fn new_part(path: ObjectPath, bucket: &Bucket, length_bytes: u64) -> NewVersion {
    let metadata = Metadata::default().with_properties(Properties::of_part_for(bucket));
    NewVersion {
        path,
        declared_bytes: Some(length_bytes),
        conditions: Conditions::default(),
        content_type: None,
        metadata,
    }
}
