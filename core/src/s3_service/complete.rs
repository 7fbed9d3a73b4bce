//! Completes a multipart upload: creates an object from its parts.
//!
//! The object refers to the parts, so no data is copied, unless there is one small part, or the upload has the
//! [shared layout](Layout::Shared), or only [some parts are encrypted](super::late_encryption).
//!
//! One request reads the upload with its parts. The commit of the object ends the upload, records the answer and drops the
//! unused parts, all in one transaction. So completing an upload twice, or from several clients at the same time, has the
//! same effect as once, and a late retry does not overwrite newer data.

use alloc::borrow::Cow;
use alloc::boxed::Box;
use alloc::string::{String, ToString as _};
use alloc::sync::Arc;
use alloc::vec::Vec;
use alloc::{format, vec};

use futures_util::future::try_join_all;

use super::answer::Document;
use super::auth::Client;
use super::parts::{StoredPart, new_part};
use super::uploads::{AT_A_TIME, Layout};
use super::{Context, ReceivedBody, Request, Service, Source, answer};
use crate::api_server::messages::versions::{NewVersion, VersionResponse};
use crate::base::time::WallTime;
use crate::catalog::uploads::parts_prefix;
use crate::catalog::{CompletedUpload, Lock, State, Upload, UploadParts, VersionRecord, query};
use crate::http::conditions::{Access, Conditions, Current, Evaluated};
use crate::object::ObjectPath;
use crate::object::etag::s3::S3ETag;
use crate::s3::answer as documents;
use crate::s3::body::{CompleteUpload, CompletedPart, MAX_XML_BYTES};
use crate::s3::call::{ObjectOperation, PartNumber, UploadId, VersionId};
use crate::s3::checksum::{ChecksumAlgorithm, ObjectChecksum, S3Checksum};
use crate::s3::completion::{checksum_of_parts, fits_parts, is_made_by};
use crate::s3::conditions::conditions;
use crate::s3::encryption::kept::{encryption_of_upload, with_encryption_of_upload};
use crate::s3::encryption::kms;
use crate::s3::encryption::{CustomerKey, Encryption, ObjectKey, check_unencrypted_upload};
use crate::s3::error::{ErrorCode, S3Error};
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
        let checksum = ObjectChecksum::of_upload(head)?;
        let key = CustomerKey::of_upload(head)?;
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
    /// The checksums that it gives for each part.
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
        if head.header("content-md5")?.is_none()
            && let Some(md5) = &md5
        {
            headers.push(("content-md5", md5.as_bytes()));
        }
        let head = RequestHead { target: b"/", headers: &headers, ..*head };
        ReceivedBody::new(&head, cx.payload.clone(), cx.request.body_bytes, false)?
    };
    let (wanted, checksums) = CompleteUpload::read_with_checksums(&body.whole(cx.exchange, MAX_XML_BYTES).await?)?;
    Ok(PartList { wanted, checksums })
}

/// A part that the client has listed.
pub(super) struct WantedPart {
    pub(super) stored: StoredPart,
    /// The extents of other objects that the part refers to, if it does.
    pub(super) manifest: Option<Arc<Manifest>>,
    /// Set if the part is encrypted, although its upload is not.
    pub(super) late_key: Option<ObjectKey>,
}

/// The key of an encrypted upload, or why this request cannot have it.
type UploadKey = Result<ObjectKey, S3Error>;

/// The version that an upload has become.
pub(super) struct Finished {
    made: CompletedUpload,
    /// `None` if this request has written it. Only the catalog knows the time then.
    written: Option<WallTime>,
}

impl Service {
    /// Completes an upload and returns the response document.
    pub(super) async fn complete_upload(
        &self,
        request: &Request<'_>,
        client: Client<'_>,
        path: ObjectPath,
        upload: UploadId,
        list: PartList,
        completion: Completion,
    ) -> Result<Document, S3Error> {
        let layout = Layout::from_upload_id(&upload, &path)?;
        let found = self.read_upload(&upload, &path, "", usize::MAX).await?;
        // The client that lists the parts chooses the content of the imported or replicated version, so it needs the same
        // permissions as the client that began the upload.
        if let Some(properties) = found.upload.as_ref().map(|begun| begun.record.metadata.properties())
            && let Some(origin) = properties.origin()
        {
            let call = ObjectOperation::CompleteUpload { upload: upload.clone() };
            Box::pin(self.check_copier(request, client, &path, call, &origin, Lock::from_properties(properties)))
                .await?;
        }
        // A retry finds the upload completed, and gets the same answer without writing anything.
        let Finished { made, written } = match self.find_completed_upload(&path, &upload, &found).await? {
            Some(finished) => finished,
            None => match self.write_object(found, layout, &list, &completion).await {
                Ok(made) => Finished { made, written: None },
                // Another request may have completed the upload in the meantime, or this one without learning of it.
                Err(error) => {
                    let Ok(found) = self.read_upload(&upload, &path, "", 0).await else {
                        return Err(as_retryable(error));
                    };
                    self.find_completed_upload(&path, &upload, &found).await?.ok_or(error)?
                }
            },
        };
        let etag = S3ETag::of_parts(list.wanted.parts.iter().filter_map(|part| md5_of(part.etag.as_ref()?)));
        if made.properties.own_s3_tag() != Some(etag) {
            let message = "The upload has been completed with another list of parts.";
            return Err(S3Error::new(ErrorCode::NoSuchUpload).with_message(message));
        }
        // Without an entry in the change log, a recovery could open the upload again. If another request wrote the version and
        // then died, the entry also replaces the version's missing label.
        self.log_for_client().await?;
        let checksum = kept::checksum(&made.properties);
        let origin = made.properties.origin();
        // An imported or replicated version shows the ETag of its original, which may differ from the one computed here.
        let etag = made.properties.s3_tag().unwrap_or(etag);
        let document = documents::upload_completed(&completion.location, &path, &etag, checksum.as_ref());
        let encryption = Encryption::from_properties(&made.properties).ok().flatten();
        let encryption = encryption
            .map(|encryption| encryption.headers_with(kms::name_in(&made.properties), completion.key.as_ref()));
        let expiration = self.expiration_of_completed(&path, &made, written).await;
        let id = made.has_id.then(|| VersionId::shown(made.version, false, origin.as_ref()));
        let number = if origin.is_some() { Some(made.version) } else { self.number_for_copier(made.version) };
        Ok(Document::new(document, id).numbered(number).expiring(expiration).encrypted(encryption.unwrap_or_default()))
    }

    /// Returns the version that the upload has become, if it is already completed.
    pub(super) async fn find_completed_upload(
        &self,
        path: &ObjectPath,
        upload: &UploadId,
        found: &UploadParts,
    ) -> Result<Option<Finished>, S3Error> {
        let created = self.settings(&path.bucket).await?.record.created;
        if let Some(Upload { record, ended, completed: Some(made), .. }) = &found.upload {
            return Ok(record.is_of_bucket(created).then(|| Finished { made: made.clone(), written: *ended }));
        }
        // The current version can also prove the completion. The upload's row may have been removed or, in a restored catalog,
        // be older than the object.
        let current = found.current.as_ref().filter(|record| is_made_by(record, upload));
        let Some(VersionRecord { version, state: State::Object(stored), written, .. }) = current else {
            return Ok(None);
        };
        if found.upload.as_ref().is_some_and(Upload::is_open) {
            self.query(query::end_upload(upload.clone())).await?;
        }
        let properties = stored.metadata.properties().clone();
        let has_id = self.id_of_written(path, *version, properties.origin().as_ref()).await?.is_some();
        let made = CompletedUpload { version: *version, has_id, size_bytes: stored.size_bytes, properties };
        Ok(Some(Finished { made, written: Some(*written) }))
    }

    /// Returns the expiration header of the new object. If the time of the write is unknown, this asks the catalog for it, but
    /// only if a lifecycle rule applies to the object.
    async fn expiration_of_completed(
        &self,
        path: &ObjectPath,
        made: &CompletedUpload,
        written: Option<WallTime>,
    ) -> Option<String> {
        let expiration = self.expiration(&self.settings(&path.bucket).await.ok()?, path)?;
        let header = expiration.header(
            made.size_bytes,
            &kept::tags(&made.properties),
            made.properties.lifecycle_start(written.unwrap_or(WallTime::EPOCH)),
        )?;
        if written.is_some() { Some(header) } else { self.expiration_of_written(path, made.version).await }
    }

    /// Checks the request, and commits the object.
    async fn write_object(
        &self,
        found: UploadParts,
        mut layout: Layout,
        list: &PartList,
        completion: &Completion,
    ) -> Result<CompletedUpload, S3Error> {
        let Upload { record: mut begun, bytes: counted_bytes, .. } =
            found.upload.filter(Upload::is_open).ok_or(ErrorCode::NoSuchUpload)?;
        let upload = &begun.id;
        let path = &begun.path;
        let chosen = kept::upload_checksum(begun.metadata.properties());
        let encryption = encryption_of_upload(begun.metadata.properties())?;
        match &encryption {
            Some(encryption) => encryption.check_completion(completion.key.as_ref(), chosen.is_some())?,
            None => check_unencrypted_upload(completion.key.as_ref())?,
        }
        if let Some((chosen, given)) = chosen.zip(completion.checksum_type.as_deref())
            && !given.eq_ignore_ascii_case(chosen.type_name())
        {
            let message = format!("The upload was created with the checksum type {}.", chosen.type_name());
            return Err(S3Error::new(ErrorCode::BadDigest).with_message(message));
        }
        let mut parts = self.wanted_parts(&StoredPart::all(found.parts, layout), &list.wanted).await?;
        let total_bytes = parts.iter().map(|part| part.stored.length_bytes).sum::<u64>();
        if completion.size_bytes.is_some_and(|given| given != total_bytes) {
            let message = format!("The parts have {total_bytes} bytes, which is not what {OBJECT_SIZE} says.");
            return Err(S3Error::new(ErrorCode::InvalidRequest).with_message(message));
        }
        check_conditions(&completion.conditions, found.current.as_ref())?;
        // A missing key is an error only if a part must be read.
        let keys = self.config.operator_keys.as_deref();
        let key = encryption.as_ref().map(|encryption| encryption.open_upload(completion.key.as_ref(), keys));
        for (part, listed) in parts.iter().zip(&list.checksums) {
            for &given in listed {
                if self.checksum_of_wanted(part, given.algorithm(), key.as_ref()).await? != given {
                    return Err(invalid_part(part.stored.number, Some(part.stored.etag)));
                }
            }
        }
        if let Some(given) = completion.checksum {
            self.check_checksum(given, &parts, key.as_ref()).await?;
        }
        let checksum = chosen.and_then(|chosen| checksum_of(chosen, &parts));
        let etag = S3ETag::of_parts(parts.iter().filter_map(|part| md5_of(&part.stored.etag)));
        // The parts already count against the quota, and the object replaces them.
        let writer = self.with_freed_quota(&path.bucket, counted_bytes).await?;
        writer.check_quota(&path.bucket, Some(total_bytes)).await?;
        if parts.iter().any(|part| part.late_key.is_some()) {
            let encryption = Box::pin(self.encrypt_remaining_parts(&begun, &mut parts)).await?;
            begun.metadata = with_encryption_of_upload(begun.metadata, &encryption)?;
            layout = Layout::Encrypted;
        }
        // Only a manifest keeps the numbers, the lengths and the checksums of parts, unless they are those of the object.
        let is_one_part = matches!(&parts[..], [only] if only.stored.number.get() == 1)
            && checksum.is_none_or(|sum| sum.parts.is_none());
        let needs_manifest = match layout {
            Layout::Immutable if is_one_part => total_bytes > self.config.max_copied_bytes,
            Layout::Immutable => total_bytes > 0,
            // Encrypted parts cannot be copied, because this request may not have their encryption key.
            Layout::Encrypted => total_bytes > 0,
            Layout::Shared => false,
        };
        let mut manifest = if needs_manifest { Some(self.refer_to(upload, path, &parts).await?) } else { None };
        if layout == Layout::Encrypted {
            manifest = manifest.map(Manifest::encrypted).transpose().map_err(|_| answer::unexpected())?;
        }
        let sources = match &manifest {
            Some(manifest) => vec![Source::Bytes(manifest.to_string().into_bytes())],
            None => parts.iter().flat_map(WantedPart::sources).collect(),
        };
        let blob_bytes = sources.iter().map(Source::length_bytes).sum();
        let extents = manifest.as_ref().map(|manifest| manifest.described(blob_bytes)).transpose();
        let extents = extents.map_err(|_| answer::unexpected())?;
        let mut conditions = self.with_order_condition(completion.conditions.clone());
        // The commit drops all parts of the upload except these.
        if let Some(manifest) = &manifest {
            let used = manifest.names_of(upload).into_iter().map(|name| Some(name.path(upload)?.key));
            let used = used.collect::<Option<_>>().ok_or_else(answer::unexpected)?;
            conditions.commit_options_mut().kept_parts = Some(Arc::new(used));
        }
        let metadata = kept::of_upload(begun.metadata, upload.as_str(), &etag, checksum.as_ref(), extents.as_ref())?;
        let properties = metadata.properties().clone();
        let content_type = begun.content_type;
        let new =
            NewVersion { path: path.clone(), declared_bytes: Some(blob_bytes), conditions, content_type, metadata };
        let (VersionResponse::Written { version, .. }, _) = writer.store(new, sources, Vec::new()).await? else {
            return Err(answer::unexpected());
        };
        let has_id = self.id_of_written(path, version, properties.origin().as_ref()).await?.is_some();
        Ok(CompletedUpload { version, has_id, size_bytes: total_bytes, properties })
    }

    /// Compares the checksum that the client gives for the object.
    async fn check_checksum(
        &self,
        given: ObjectChecksum,
        parts: &[WantedPart],
        key: Option<&UploadKey>,
    ) -> Result<(), S3Error> {
        let algorithm = given.checksum.algorithm();
        let mut sums = Vec::with_capacity(parts.len());
        for part in parts {
            sums.push((self.checksum_of_wanted(part, algorithm, key).await?, part.stored.length_bytes));
        }
        if fits_parts(given, &sums) { Ok(()) } else { Err(ErrorCode::BadDigest.into()) }
    }

    /// The checksum of a part. If the part has none with this algorithm, it is read.
    async fn checksum_of_wanted(
        &self,
        part: &WantedPart,
        algorithm: ChecksumAlgorithm,
        key: Option<&UploadKey>,
    ) -> Result<S3Checksum, S3Error> {
        if let Some(sum) = part.checksum_with(algorithm) {
            return Ok(sum);
        }
        let StoredPart { path, length_bytes, .. } = &part.stored;
        let sources: Vec<Source> = match key {
            None => part.sources(),
            Some(Ok(key)) => Source::encrypted_part(path, key, *length_bytes).into_iter().collect(),
            Some(Err(error)) => return Err(error.clone()),
        };
        self.host.checksum(sources, algorithm).await.map_err(|_| ErrorCode::ServiceUnavailable.into())
    }

    /// Creates the manifest of the object. If it cannot refer to the source of a copied part, the part is stored first.
    async fn refer_to(&self, upload: &UploadId, path: &ObjectPath, parts: &[WantedPart]) -> Result<Manifest, S3Error> {
        let mut uploaded: Vec<_> = parts.iter().map(WantedPart::uploaded).collect::<Result<_, _>>()?;
        for at in parts_to_store(&uploaded) {
            let (Some(part), Some(wanted)) = (uploaded.get_mut(at), parts.get(at)) else { continue };
            let place = self.new_part_path(upload, path, part.number)?;
            let name = place.key.as_str().strip_prefix(&parts_prefix(upload)).and_then(|name| name.parse().ok());
            let length_bytes = wanted.stored.length_bytes;
            self.store(new_part(place, &path.bucket, length_bytes), wanted.sources(), Vec::new()).await?;
            part.content = PartContent::Stored { name: name.ok_or_else(answer::unexpected)?, length_bytes };
        }
        Manifest::of_upload_listing(upload, &uploaded, self.max_listed_uploads()).map_err(|error| {
            S3Error::new(ErrorCode::InvalidRequest).with_message(format!("The parts cannot be combined: {error}."))
        })
    }

    /// The latest version, which may be a tombstone.
    pub(super) async fn current(&self, path: &ObjectPath) -> Result<Option<VersionRecord>, S3Error> {
        Ok(self.query(query::version(path.clone(), None)).await?.map(|found| found.record))
    }

    /// Finds the parts that the client lists, by their numbers and ETags.
    async fn wanted_parts(&self, stored: &[StoredPart], wanted: &CompleteUpload) -> Result<Vec<WantedPart>, S3Error> {
        let mut parts: Vec<WantedPart> = Vec::with_capacity(wanted.parts.len());
        for some in wanted.parts.chunks(AT_A_TIME) {
            parts.extend(try_join_all(some.iter().map(|wanted| self.find_part(stored, wanted))).await?);
        }
        // All parts but the last must have the minimum size. The error names the first one that is too small.
        let before_last = &parts[..parts.len().saturating_sub(1)];
        match before_last.iter().find(|part| part.stored.length_bytes < self.config.min_part_bytes) {
            Some(small) => Err(too_small(&small.stored, self.config.min_part_bytes)),
            None => Ok(parts),
        }
    }

    async fn find_part(&self, stored: &[StoredPart], wanted: &CompletedPart) -> Result<WantedPart, S3Error> {
        let first = stored.partition_point(|part| part.number < wanted.number);
        let mut with_number = stored.iter().skip(first).take_while(|part| part.number == wanted.number);
        let part = with_number.find(|part| wanted.etag == Some(part.etag));
        let part = part.ok_or_else(|| invalid_part(wanted.number, wanted.etag))?;
        let properties = part.stored.metadata.properties();
        let manifest = match properties.pieces() {
            Some(_) => Some(self.manifest_of(&part.path, part.version, part.stored.checksum, properties).await?),
            None => None,
        };
        Ok(WantedPart { stored: part.clone(), manifest, late_key: self.late_key_of(part)? })
    }
}

impl WantedPart {
    fn checksum_with(&self, algorithm: ChecksumAlgorithm) -> Option<S3Checksum> {
        self.stored.checksum.filter(|sum| sum.algorithm() == algorithm)
    }

    /// Where to read the data of this part.
    pub(super) fn sources(&self) -> Vec<Source> {
        let StoredPart { path, version, length_bytes, .. } = &self.stored;
        if let Some(key) = &self.late_key {
            return Source::encrypted_part(path, key, *length_bytes).into_iter().collect();
        }
        match &self.manifest {
            Some(manifest) => manifest.ranges(0, *length_bytes).map(Source::from).collect(),
            None => vec![Source::version(path.clone(), *version, *length_bytes)],
        }
    }

    fn uploaded(&self) -> Result<UploadedPart, S3Error> {
        let StoredPart { number, name, length_bytes, .. } = self.stored;
        let name = name.ok_or_else(answer::unexpected)?;
        let content = match &self.manifest {
            Some(manifest) => PartContent::Referring { name, manifest: Arc::clone(manifest) },
            None => PartContent::Stored { name, length_bytes },
        };
        Ok(UploadedPart { number, checksum: self.stored.checksum, content })
    }
}

fn invalid_part(number: PartNumber, etag: Option<S3ETag>) -> S3Error {
    let error = S3Error::new(ErrorCode::InvalidPart).with("PartNumber", number.get().to_string());
    match etag {
        Some(etag) => error.with("ETag", etag.bare().to_string()),
        None => error,
    }
}

fn too_small(part: &StoredPart, min_bytes: u64) -> S3Error {
    S3Error::new(ErrorCode::EntityTooSmall)
        .with("ProposedSize", part.length_bytes.to_string())
        .with("MinSizeAllowed", min_bytes.to_string())
        .with("PartNumber", part.number.get().to_string())
        .with("ETag", part.etag.bare().to_string())
}

/// The error of a request that cannot find out whether another one has completed the upload. A client error might
/// be wrong then, so the client is told to retry instead.
fn as_retryable(error: S3Error) -> S3Error {
    if error.status() < 500 { ErrorCode::ServiceUnavailable.into() } else { error }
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
        conditions.note_last_modified(record.modified());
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
