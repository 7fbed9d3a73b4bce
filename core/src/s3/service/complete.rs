//! Completes a multipart upload: creates an object from its parts.
//!
//! The object refers to the parts, so no data is copied, unless there is one small part, or an API server of an earlier
//! release has begun the upload ([`Layout`]).
//!
//! The new version becomes current only if the object has not changed since the first attempt to complete the upload.
//! It contains the ID of the upload. So completing an upload twice, or from several clients at the same time, has the
//! same effect as once, and a late retry does not overwrite newer data.

use alloc::borrow::Cow;
use alloc::string::{String, ToString as _};
use alloc::sync::Arc;
use alloc::vec::Vec;
use alloc::{format, vec};
use core::mem;

use futures_util::future::{join_all, try_join_all};

use super::answer::Document;
use super::copy::head_only;
use super::parts::{StoredPart, new_part};
use super::uploads::{AT_A_TIME, Layout, place};
use super::{Context, Event, ReceivedBody, Service, Source, answer};
use crate::api_server::messages::versions::{NewVersion, VersionResponse};
use crate::catalog::pieces::parts_prefix;
use crate::catalog::{CatalogAnswer, CatalogRequest, ObjectPath, State, Version, VersionRecord, Versioning};
use crate::conditions::{Access, Conditions, Current, Evaluated};
use crate::etag::ETag;
use crate::s3::answer as documents;
use crate::s3::body::{CompleteUpload, CompletedPart, MAX_XML_BYTES};
use crate::s3::call::{PartNumber, UploadId};
use crate::s3::checksum::{ChecksumAlgorithm, ObjectChecksum, S3Checksum};
use crate::s3::completion::{Attempts, MAX_ATTEMPTS, Turn, checksum_of_parts, fits_parts, is_made_by, unchanged};
use crate::s3::conditions::conditions;
use crate::s3::encryption::kept::encryption_of_upload;
use crate::s3::encryption::{CustomerKey, Encryption, check_unencrypted_upload};
use crate::s3::error::{ErrorCode, S3Error};
use crate::s3::etag::S3ETag;
use crate::s3::kept::{self, UploadChecksum};
use crate::s3::manifest::{Manifest, PartContent, UploadedPart, parts_to_store};
use crate::s3::request::RequestHead;

/// How the headers with checksums begin.
const CHECKSUM: &str = "x-amz-checksum-";

/// The header in which a client says how large the object must be.
const OBJECT_SIZE: &str = "x-amz-mp-object-size";

/// The request's headers for the new object.
pub(super) struct Completion {
    conditions: Conditions,
    checksum: Option<ObjectChecksum>,
    /// `COMPOSITE` or `FULL_OBJECT`.
    checksum_type: Option<String>,
    size_bytes: Option<u64>,
    key: Option<CustomerKey>,
    /// The URL of the object.
    location: String,
}

impl Completion {
    pub(super) fn read(head: &RequestHead<'_>, location: String) -> Result<Self, S3Error> {
        let (checksum, key) = (ObjectChecksum::of_upload(head)?, CustomerKey::of_upload(head)?);
        let size_bytes = head.field(OBJECT_SIZE)?.map(|text| text.parse()).transpose().map_err(|_| {
            S3Error::new(ErrorCode::InvalidRequest).with_message(format!("{OBJECT_SIZE} must be a number."))
        })?;
        let checksum_type = head.field("x-amz-checksum-type")?.map(Cow::into_owned);
        Ok(Self { conditions: conditions(head)?, checksum, checksum_type, size_bytes, key, location })
    }
}

/// The client's list of parts.
pub(super) struct PartList {
    wanted: CompleteUpload,
    /// The checksums that it gives for each part, until they are compared.
    checksums: Vec<Vec<S3Checksum>>,
}

/// Reads the client's list of parts. A checksum in the head of its request is that of the object, and not of the list.
pub(super) async fn list_of_parts(cx: &mut Context<'_>) -> Result<PartList, S3Error> {
    let body = {
        let head = &cx.request.head;
        let md5 = head.field("content-md5")?;
        let mut headers: Vec<_> =
            head.headers.iter().copied().filter(|(name, _)| !name.to_ascii_lowercase().starts_with(CHECKSUM)).collect();
        // The query of a presigned URL can contain the checksum, too. Only its MD5 is about the list.
        if head.header("content-md5")?.is_none() {
            headers.extend(md5.as_deref().map(|md5| ("content-md5", md5.as_bytes())));
        }
        let head = RequestHead { target: b"/", headers: &headers, ..*head };
        ReceivedBody::new(&head, cx.payload.clone(), cx.request.body_bytes, false)?
    };
    let (wanted, checksums) = CompleteUpload::read_with_checksums(&body.whole(cx.exchange, MAX_XML_BYTES).await?)?;
    Ok(PartList { wanted, checksums })
}

/// A part that the client has listed.
struct WantedPart {
    stored: StoredPart,
    /// Known only if it may be needed.
    checksum: Option<S3Checksum>,
    /// The pieces of other objects that the part refers to, if it does.
    manifest: Option<Arc<Manifest>>,
}

/// The ETag and checksum of the completed object.
struct Finished {
    /// `None` if the object was replaced at once, or is not stored yet.
    version: Option<Version>,
    etag: S3ETag,
    checksum: Option<ObjectChecksum>,
    encryption: Option<Encryption>,
}

impl Service {
    /// Completes an upload and returns the response document.
    pub(super) async fn complete_upload(
        &self,
        path: ObjectPath,
        upload: UploadId,
        mut list: PartList,
        mut completion: Completion,
    ) -> Result<Document, S3Error> {
        let mut attempts = Attempts::default();
        for _ in 0..MAX_ATTEMPTS {
            let finished = match self.try_to_complete(&path, &upload, &mut list, &mut completion, &mut attempts).await {
                Ok(finished) => finished,
                // The parts may be missing because another client has completed the upload in the meantime.
                Err(error) => {
                    let current = self.current(&path).await?;
                    Some(current.and_then(|record| made_by(&record, &upload)).ok_or(error)?)
                }
            };
            if let Some(Finished { version, etag, checksum, encryption }) = finished {
                if etag != S3ETag::of_parts(list.wanted.parts.iter().filter_map(|part| md5_of(part.etag.as_ref()?))) {
                    let message = "The upload has been completed with another list of parts.";
                    return Err(S3Error::new(ErrorCode::NoSuchUpload).with_message(message));
                }

                let document = documents::upload_completed(&completion.location, &path, &etag, checksum.as_ref());
                let encryption = encryption.map(|encryption| encryption.headers(completion.key.as_ref()).collect());
                let encryption = encryption.unwrap_or_default();
                let Some(version) = version else { return Ok(Document::from(document).encrypted(encryption)) };
                let id = self.id_of_written(&path, version).await;
                let expiration = self.expiration_of_written(&path, version).await;
                return Ok(Document::new(document, id).expiring(expiration).encrypted(encryption));
            }
        }
        Err(ErrorCode::OperationAborted.into())
    }

    /// Returns `None` if another client has changed the object or the upload in the meantime.
    async fn try_to_complete(
        &self,
        path: &ObjectPath,
        upload: &UploadId,
        list: &mut PartList,
        completion: &mut Completion,
        attempts: &mut Attempts,
    ) -> Result<Option<Finished>, S3Error> {
        let current = self.current(path).await?;
        if let Some((record, finished)) = current.as_ref().and_then(|record| Some((record, made_by(record, upload)?))) {
            // Something is left if the server that has completed the upload was stopped before it could clear away.
            if self.find_upload(upload, path).await.is_ok() {
                self.clear_away(path, upload, self.manifest_of_record(path, record).await.as_deref()).await;
            }
            return Ok(Some(finished));
        }
        let begun = self.find_upload(upload, path).await?;
        let chosen = kept::upload_checksum(begun.metadata.properties());
        let encryption = encryption_of_upload(begun.metadata.properties())?;
        match &encryption {
            Some(encryption) => encryption.check_completion(completion.key.as_ref(), chosen.is_some())?,
            None => check_unencrypted_upload(completion.key.as_ref())?,
        }
        if let Some((chosen, given)) = chosen.zip(completion.checksum_type.as_deref())
            && !given.eq_ignore_ascii_case(chosen.type_name())
        {
            let message = format!("The upload was begun with the checksum type {}.", chosen.type_name());
            return Err(S3Error::new(ErrorCode::BadDigest).with_message(message));
        }
        let layout = Layout::of(upload, path)?;
        let has_checksums = chosen.is_some() || completion.checksum.is_some();
        let parts = self.wanted_parts((upload, layout), &list.wanted, has_checksums).await?;
        let total_bytes = parts.iter().map(|part| part.stored.length_bytes).sum::<u64>();
        if completion.size_bytes.is_some_and(|given| given != total_bytes) {
            let message = format!("The parts have {total_bytes} bytes, which is not what {OBJECT_SIZE} says.");
            return Err(S3Error::new(ErrorCode::InvalidRequest).with_message(message));
        }
        check_conditions(&completion.conditions, current.as_ref())?;
        // Once is enough: the ETags in the list fix the content of the parts.
        for (part, listed) in parts.iter().zip(mem::take(&mut list.checksums)) {
            for given in listed {
                if self.checksum_of_wanted(part, given.algorithm(), layout).await? != given {
                    return Err(invalid_part(part.stored.number, Some(part.stored.etag)));
                }
            }
        }
        if let Some(given) = completion.checksum.take() {
            self.check_checksum(given, &parts, layout).await?;
        }
        let checksum = chosen.and_then(|chosen| checksum_of(chosen, &parts));
        let etag = S3ETag::of_parts(parts.iter().filter_map(|part| md5_of(&part.stored.etag)));
        let finished = Finished { version: None, etag, checksum, encryption };

        let (turn, base) = attempts.turn(begun.metadata.properties(), begun.version, current.as_ref());
        match turn {
            Turn::First => self.check_quota(&path.bucket, Some(total_bytes)).await?,
            Turn::Again => {}
            // Another client has written to the object since the first attempt. Nobody can tell any more whether that
            // attempt has stored the object, so it is not stored again over the newer one. The upload stays. A bucket with
            // versioning keeps both.
            Turn::Overtaken { by } => {
                let settings = self.settings(&path.bucket).await?;
                if let Some(made) = self.made_since(path, upload, by).await? {
                    self.clear_away(path, upload, None).await;
                    return Ok(Some(made));
                }
                if settings.record.rules().mode() != Some(Versioning::Enabled) {
                    let message =
                        "The object was written since the first attempt to complete this upload. Upload it again.";
                    return Err(S3Error::new(ErrorCode::ConditionalRequestConflict).with_message(message));
                }
            }
        }
        let content = path.to_string().into_bytes();
        let new = NewVersion {
            path: place(upload, path)?,
            declared_bytes: Some(content.len() as u64),
            conditions: only_if(begun.object.etag.map_or(Current::Absent, Current::Tagged))?,
            content_type: begun.content_type.clone(),
            metadata: kept::with_upload_base(begun.metadata.clone(), base)?,
        };
        match self.store(new, vec![Source::Bytes(content)], Vec::new()).await {
            Ok((VersionResponse::Written { version, .. }, _)) => attempts.recorded(turn, begun.version, version),
            Ok(_) => return Err(answer::unexpected()),
            Err(error) if error.code() == ErrorCode::PreconditionFailed => return Ok(None),
            Err(error) => return Err(error),
        }

        // Only a manifest keeps the numbers, the lengths and the checksums of parts, unless they are those of the object.
        let is_one_part = matches!(&parts[..], [only] if only.stored.number.get() == 1)
            && checksum.is_none_or(|sum| sum.parts.is_none());
        let refers = match layout {
            Layout::Lasting => total_bytes > if is_one_part { self.config.max_copied_bytes } else { 0 },
            // Their key may be unknown now.
            Layout::Encrypted => total_bytes > 0,
            Layout::Shared => false,
        };
        let mut manifest = if refers { Some(self.refer_to(upload, path, &parts).await?) } else { None };
        if layout == Layout::Encrypted {
            manifest = manifest.map(Manifest::encrypted).transpose().map_err(|_| answer::unexpected())?;
        }
        if refers {
            // Storing copied parts can take minutes. Meanwhile the bucket may have been deleted and created again.
            self.find_upload(upload, path).await?;
        }
        let sources = match &manifest {
            Some(manifest) => vec![Source::Bytes(manifest.to_string().into_bytes())],
            None => parts.iter().flat_map(WantedPart::sources).collect(),
        };
        let blob_bytes = sources.iter().map(Source::length_bytes).sum();
        let pieces = manifest.as_ref().map(|manifest| manifest.described(blob_bytes)).transpose();
        let pieces = pieces.map_err(|_| answer::unexpected())?;
        let (etag, checksum) = (&finished.etag, checksum.as_ref());
        let new = NewVersion {
            path: path.clone(),
            declared_bytes: Some(blob_bytes),
            conditions: unchanged(current.as_ref()),
            content_type: begun.content_type,
            metadata: kept::of_upload(begun.metadata, upload.as_str(), etag, checksum, pieces.as_ref())?,
        };
        match self.store(new, sources, Vec::new()).await {
            Ok((written, _)) => {
                self.clear_away(path, upload, manifest.as_ref()).await;
                let VersionResponse::Written { version, .. } = written else { return Err(answer::unexpected()) };
                Ok(Some(Finished { version: Some(version), ..finished }))
            }
            Err(error) if error.code() == ErrorCode::PreconditionFailed => Ok(None),
            Err(error) => Err(error),
        }
    }

    /// Compares the checksum that the client gives for the object.
    async fn check_checksum(&self, given: ObjectChecksum, parts: &[WantedPart], layout: Layout) -> Result<(), S3Error> {
        let algorithm = given.checksum.algorithm();
        let mut sums = Vec::with_capacity(parts.len());
        for part in parts {
            sums.push((self.checksum_of_wanted(part, algorithm, layout).await?, part.stored.length_bytes));
        }
        if fits_parts(given, &sums) { Ok(()) } else { Err(ErrorCode::BadDigest.into()) }
    }

    /// The checksum of a part. If the part has none with this algorithm, it is read.
    async fn checksum_of_wanted(
        &self,
        part: &WantedPart,
        algorithm: ChecksumAlgorithm,
        layout: Layout,
    ) -> Result<S3Checksum, S3Error> {
        if let Some(sum) = part.checksum_with(algorithm) {
            return Ok(sum);
        }
        if layout == Layout::Encrypted {
            let name = algorithm.name();
            let message = format!("The encrypted parts have no {name}: name the algorithm when the upload begins.");
            return Err(S3Error::new(ErrorCode::InvalidRequest).with_message(message));
        }
        self.host.checksum(part.sources(), algorithm).await.map_err(|_| ErrorCode::ServiceUnavailable.into())
    }

    /// Creates the manifest of the object. If it cannot refer to the source of a copied part, the part is stored first.
    async fn refer_to(&self, upload: &UploadId, path: &ObjectPath, parts: &[WantedPart]) -> Result<Manifest, S3Error> {
        let mut uploaded: Vec<_> = parts.iter().map(WantedPart::uploaded).collect::<Result<_, _>>()?;
        for at in parts_to_store(&uploaded) {
            let (Some(part), Some(wanted)) = (uploaded.get_mut(at), parts.get(at)) else { continue };
            let place = self.new_place(upload, path, part.number)?;
            let name = place.key.as_str().strip_prefix(&parts_prefix(upload)).and_then(|name| name.parse().ok());
            let length_bytes = wanted.stored.length_bytes;
            self.store(new_part(place, length_bytes), wanted.sources(), Vec::new()).await?;
            part.content = PartContent::Stored { name: name.ok_or_else(answer::unexpected)?, length_bytes };
        }
        Manifest::of_upload(upload, &uploaded).map_err(|error| {
            S3Error::new(ErrorCode::InvalidRequest).with_message(format!("The parts cannot be combined: {error}."))
        })
    }

    /// Looks for the object that this upload has created among the latest versions.
    async fn made_since(
        &self,
        path: &ObjectPath,
        upload: &UploadId,
        versions: u64,
    ) -> Result<Option<Finished>, S3Error> {
        let limit = usize::try_from(versions).unwrap_or(usize::MAX);
        let read = CatalogRequest::Versions { path: path.clone(), before: None, limit };
        let CatalogAnswer::Versions(records) = self.ask_catalog(read).await? else { return Err(answer::unexpected()) };
        Ok(records.iter().find_map(|record| made_by(record, upload)))
    }

    /// The latest version, which may be a tombstone.
    pub(super) async fn current(&self, path: &ObjectPath) -> Result<Option<VersionRecord>, S3Error> {
        let read = CatalogRequest::Read { path: path.clone(), version: None };
        let CatalogAnswer::Found(found) = self.ask_catalog(read).await? else { return Err(answer::unexpected()) };
        Ok(found.map(|found| found.record))
    }

    /// Finds the parts that the client lists, by their numbers and ETags.
    async fn wanted_parts(
        &self,
        (upload, layout): (&UploadId, Layout),
        wanted: &CompleteUpload,
        has_checksums: bool,
    ) -> Result<Vec<WantedPart>, S3Error> {
        let mut stored = self.parts_after(upload, 0, usize::MAX).await?;
        if layout == Layout::Encrypted {
            stored = stored.into_iter().map(StoredPart::decrypted).collect();
        }
        let mut parts = Vec::with_capacity(wanted.parts.len());
        for some in wanted.parts.chunks(AT_A_TIME) {
            let found = join_all(some.iter().map(|wanted| self.find_part(&stored, wanted, has_checksums))).await;
            for found in found {
                parts.push(found?);
            }
        }
        match parts.iter().rev().skip(1).rfind(|part| part.stored.length_bytes < self.config.min_part_bytes) {
            Some(small) => Err(too_small(&small.stored, self.config.min_part_bytes)),
            None => Ok(parts),
        }
    }

    async fn find_part(
        &self,
        stored: &[StoredPart],
        wanted: &CompletedPart,
        has_checksums: bool,
    ) -> Result<WantedPart, S3Error> {
        let invalid = || invalid_part(wanted.number, wanted.etag);
        let first = stored.partition_point(|part| part.number < wanted.number);
        let with_number = stored.iter().skip(first).take_while(|part| part.number == wanted.number);
        let stored = with_number.into_iter().find(|part| wanted.etag == Some(part.etag)).ok_or_else(invalid)?;
        let is_copied = matches!(stored.etag, S3ETag::Parts { .. });
        if !has_checksums && !is_copied && wanted.checksum.is_none() {
            return Ok(WantedPart { stored: stored.clone(), checksum: None, manifest: None });
        }
        let head = self.look_at(stored.path.clone(), Some(stored.version), head_only()).await;
        let head = head.map_err(|error| {
            let is_gone = matches!(error.code(), ErrorCode::NoSuchKey | ErrorCode::NoSuchVersion);
            if is_gone { invalid() } else { error }
        })?;
        let checksum = kept::checksum(head.metadata.properties()).map(|sum| sum.checksum);
        let manifest = self.manifest(&stored.path, &head).await?;
        Ok(WantedPart { stored: stored.clone(), checksum, manifest })
    }

    /// Removes what is left of the upload: the parts that the object with this manifest does not refer to, and the
    /// upload itself. Without a manifest, the catalog removes the parts. If this fails, the upload is still listed and
    /// can be aborted, which does not affect the object.
    async fn clear_away(&self, path: &ObjectPath, upload: &UploadId, manifest: Option<&Manifest>) {
        let cleared = async {
            if let Some(manifest) = manifest {
                let used = manifest.names_of(upload);
                let mut unused = self.parts_after(upload, 0, usize::MAX).await?;
                unused.retain(|part| part.name.is_some_and(|name| !used.contains(&name)));
                for some in unused.chunks(AT_A_TIME) {
                    try_join_all(some.iter().map(|part| self.remove_for_good(part.path.clone(), part.version))).await?;
                }
            }
            match self.end_upload(path, upload).await {
                Err(error) if error.code() != ErrorCode::NoSuchUpload => Err(error),
                Ok(()) | Err(_) => Ok(()),
            }
        };
        if let Err(error) = cleared.await {
            self.host.report(Event::UploadLeft { error: &error, path, upload });
        }
    }

    /// The manifest of this version, if it has one that can be read.
    async fn manifest_of_record(&self, path: &ObjectPath, record: &VersionRecord) -> Option<Arc<Manifest>> {
        let State::Object(stored) = &record.state else { return None };
        let properties = stored.metadata.properties();
        properties.pieces()?;
        self.manifest_of(path, record.version, stored.checksum, properties).await.ok()
    }
}

impl WantedPart {
    fn checksum_with(&self, algorithm: ChecksumAlgorithm) -> Option<S3Checksum> {
        self.checksum.filter(|sum| sum.algorithm() == algorithm)
    }

    /// Where to read the data of this part.
    fn sources(&self) -> Vec<Source> {
        let StoredPart { path, version, length_bytes, .. } = &self.stored;
        match &self.manifest {
            Some(manifest) => manifest.ranges(0, *length_bytes).map(Source::from).collect(),
            None => vec![Source::version(path.clone(), *version, *length_bytes)],
        }
    }

    fn uploaded(&self) -> Result<UploadedPart, S3Error> {
        let StoredPart { number, name, length_bytes, .. } = self.stored;
        let content = match &self.manifest {
            Some(manifest) => PartContent::Copied(Arc::clone(manifest)),
            None => PartContent::Stored { name: name.ok_or_else(answer::unexpected)?, length_bytes },
        };
        Ok(UploadedPart { number, checksum: self.checksum, content })
    }
}

fn invalid_part(number: PartNumber, etag: Option<S3ETag>) -> S3Error {
    let error = S3Error::new(ErrorCode::InvalidPart).with("PartNumber", number.get().to_string());
    etag.into_iter().fold(error, |error, etag| error.with("ETag", etag.bare().to_string()))
}

fn too_small(part: &StoredPart, min_bytes: u64) -> S3Error {
    S3Error::new(ErrorCode::EntityTooSmall)
        .with("ProposedSize", part.length_bytes.to_string())
        .with("MinSizeAllowed", min_bytes.to_string())
        .with("PartNumber", part.number.get().to_string())
        .with("ETag", part.etag.bare().to_string())
}

/// The details of this version, if it was created by this upload.
fn made_by(record: &VersionRecord, upload: &UploadId) -> Option<Finished> {
    let State::Object(stored) = &record.state else { return None };
    let properties = stored.metadata.properties();
    is_made_by(record, upload).then(|| Finished {
        version: Some(record.version),
        etag: kept::etag(properties, stored.checksum),
        checksum: kept::checksum(properties),
        encryption: Encryption::of(properties).ok().flatten(),
    })
}

const fn md5_of(etag: &S3ETag) -> Option<[u8; 16]> {
    match etag {
        S3ETag::Content(md5) | S3ETag::Parts { md5, .. } => Some(*md5),
        S3ETag::Checksum(_) | S3ETag::Plain(_) => None,
    }
}

/// The checksum of the object, computed from those of its parts. `None` unless all parts have one with this algorithm.
fn checksum_of(wanted: UploadChecksum, parts: &[WantedPart]) -> Option<ObjectChecksum> {
    let sums = parts.iter().map(|part| Some((part.checksum_with(wanted.algorithm)?, part.stored.length_bytes)));
    checksum_of_parts(wanted.algorithm, wanted.is_composite, &sums.collect::<Option<Vec<_>>>()?)
}

/// Checks the client's conditions for the write. If they need an object and there is none, the error says so, as on S3.
pub(super) fn check_conditions(conditions: &Conditions, current: Option<&VersionRecord>) -> Result<(), S3Error> {
    let mut conditions = conditions.clone();
    let state = current.map(|record| &record.state);
    if let Some(record) = current {
        conditions.note_last_modified(record.written);
    }
    if let Some(State::Object(stored)) = state {
        conditions.note_s3_tag(kept::etag(stored.metadata.properties(), stored.checksum));
    }
    let current = state.map_or(Current::Absent, State::as_current);
    match conditions.evaluate(Access::Write, current) {
        Evaluated::Proceed => Ok(()),
        Evaluated::PreconditionFailed | Evaluated::NotModified if current == Current::Absent => {
            Err(ErrorCode::NoSuchKey.into())
        }
        Evaluated::PreconditionFailed | Evaluated::NotModified => Err(ErrorCode::PreconditionFailed.into()),
    }
}

/// The condition that the object is in exactly this state.
fn only_if(current: Current) -> Result<Conditions, S3Error> {
    let read = match current {
        Current::Tagged(etag) => Conditions::from_headers([("if-match", ETag::to_string(&etag).as_str())]),
        Current::Absent | Current::Untagged => Conditions::from_headers([("if-none-match", "*")]),
    };
    read.map_err(|_| answer::unexpected())
}
