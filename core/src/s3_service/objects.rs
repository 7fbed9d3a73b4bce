//! Stores and sends objects, and reports their properties.

use alloc::boxed::Box;
use alloc::format;
use alloc::string::ToString as _;

use super::copy::head_only;
use super::expiration::{EXPIRATION, Expiration};
use super::object_parts::SelectedPart;
use super::policy::{Details, replaced};
use super::replicas::Status;
use super::uploads::NewUpload;
use super::versions::{id_of, likely_number};
use super::{Action, Context, Head, ReceivedBody, Reply, Response, Sealing, Service, Stored, answer};
use crate::api_server::messages::ApiResponse;
use crate::api_server::messages::versions::{NewVersion, VersionHead, VersionOperation, VersionResponse};
use crate::base::checksum::Checksum;
use crate::base::time::WallTime;
use crate::catalog::outbox::REPLICAS;
use crate::catalog::{Lock, VersionRules, lock};
use crate::http::range::ByteRange;
use crate::http::select::{Content, Selection};
use crate::object::etag::s3::S3ETag;
use crate::object::origin::Way;
use crate::object::{ContentType, ObjectPath, Version};
use crate::s3::access::HiddenDetails;
use crate::s3::acl::CannedAcl;
use crate::s3::body_check::BodySums;
use crate::s3::call::{ObjectCall, ObjectSetting, Overrides, PartNumber, S3Call, SettingAction, VersionId};
use crate::s3::checksum::ObjectChecksum;
use crate::s3::conditions::{DeleteConditions, conditions, need_an_object};
use crate::s3::encryption::{CustomerKey, Encryption, Requested, check_unencrypted};
use crate::s3::error::{ErrorCode, S3Error};
use crate::s3::origin::{CONTENT_ETAG, REPLICATION_STATUS, user_metadata};
use crate::s3::request::RequestHead;
use crate::s3::tags::{MAX_OBJECT_TAGS, Tags};
use crate::s3::time::HttpDate;
use crate::s3::upload::{DEFAULT_CONTENT_TYPE, DEFAULT_STORAGE_CLASS, UploadHeaders};
use crate::s3::website::{REDIRECT, REDIRECT_HEADER};
use crate::s3::{header_text, kept};

/// What to include in the response for an object.
struct Shown {
    overrides: Overrides,
    /// Whether the client has asked for the checksum in order to verify the data.
    has_checksum: bool,
    /// The part that the client has asked for.
    part: Option<SelectedPart>,
    /// How the bucket treats versions.
    rules: VersionRules,
    /// For the current version, if the bucket has lifecycle rules.
    expiration: Option<Expiration>,
    /// The key that the client has sent to read the object.
    client_key: Option<CustomerKey>,
    hidden: HiddenDetails,
    replication: Option<Status>,
}

impl Service {
    /// Sends an object, or only the head of the response. If a policy was asked about one version, no other is sent.
    pub(super) async fn get(
        &self,
        cx: &mut Context<'_>,
        (path, version): (ObjectPath, Option<VersionId>),
        is_head: bool,
        part: Option<PartNumber>,
        overrides: Overrides,
    ) -> Result<Response, S3Error> {
        let (request, permit, stands_for) = (cx.request, cx.permit, cx.stands_for);
        let mode = request.head.header("x-amz-checksum-mode")?;
        let has_checksum = mode.is_some_and(|mode| mode.eq_ignore_ascii_case("enabled"));
        let (selection, client_key) = (selection(&request.head, is_head, part)?, CustomerKey::of_read(&request.head)?);
        let settings = self.settings_to_read(&path.bucket, version.as_ref()).await?;
        let expiration = if version.is_none() { self.expiration(&settings, &path) } else { None };
        let rules = settings.record.rules();
        let mut shown = Shown {
            overrides,
            has_checksum,
            part: None,
            rules,
            expiration,
            client_key,
            hidden: permit.hidden,
            replication: None,
        };
        self.vary(cx, &settings);
        let is_one_read = part.is_none() && permit.version.is_none() && shown.client_key.is_none();
        let mut guess = likely_number(version.as_ref()).filter(|_| is_one_read && rules.versioning.is_some());
        loop {
            let is_guess = guess.is_some();
            let number = if is_guess { guess.take() } else { self.number_of(&path, version.as_ref()).await? };
            let (mut wanted, mut selection) = (permit.version.or(number), selection.clone());
            if is_guess {
                selection.conditions = selection.conditions.by_own_id();
            }
            if let Some(part) = part {
                match Box::pin(self.select_part(&path, wanted, part)).await {
                    Ok(selected) => {
                        (wanted, selection.range) = (Some(selected.version), selected.range);
                        // No range is empty, so only the head is read.
                        selection.head_only |= selected.is_empty;
                        shown.part = Some(selected);
                    }
                    // The object was replaced while its parts were read.
                    Err(error) if error.code() == ErrorCode::NoSuchUpload => continue,
                    Err(error) if permit.version.is_some() => return Err(replaced(error)),
                    Err(error) => return Err(Box::pin(self.missing(&path, number, error)).await),
                }
            }
            if shown.client_key.is_some()
                && let Ok(head) = Box::pin(self.look_at(path.clone(), wanted, head_only())).await
            {
                shown.check_key(&head)?;
            }
            if settings.get(REPLICAS).is_some() && !request.is_of_replicator() {
                shown.replication = Box::pin(self.replication_status(&settings, &path, wanted)).await;
            }
            let head_of = |head: &VersionHead| {
                answer::standing_for(
                    stands_for,
                    self.identified(shown.head_of(head, self.last_modified(modified(head)))),
                )
            };
            let get = VersionOperation::Get { path: path.clone(), version: wanted, selection };
            let response = match cx.exchange.get(get, &head_of).await {
                Some(ApiResponse::Version(VersionResponse::Pieces(found))) => {
                    Box::pin(self.send_pieces(request, cx.exchange, found, shown.client_key.as_ref(), &head_of)).await?
                }
                response => response,
            };
            let Some(response) = response else { return Ok(Response::Sent) };
            match answer::granted(response) {
                Ok(VersionResponse::Head(head)) => {
                    return shown.without_content(&head, self.last_modified(modified(&head)));
                }
                Ok(_) => return Err(answer::unexpected()),
                Err(error) if is_guess && error.status() == 404 => {}
                Err(error) if permit.version.is_some() => return Err(replaced(error)),
                Err(error) => {
                    let is_replaced = if number.is_none() {
                        wanted.is_some() && error.code() == ErrorCode::NoSuchVersion
                    } else {
                        version == Some(VersionId::NULL)
                            && self.number_of(&path, version.as_ref()).await.is_ok_and(|now| now != number)
                    };
                    if !is_replaced {
                        return Err(Box::pin(self.missing(&path, number, error)).await);
                    }
                }
            }
        }
    }

    /// Stores the request's body as an object.
    pub(super) async fn put(&self, cx: &mut Context<'_>, path: ObjectPath) -> Result<Reply, S3Error> {
        let head = &cx.request.head;
        let acl = self.acl_of_new(cx.client, &path, CannedAcl::read(head)?).await?;
        let (content_type, metadata) =
            UploadHeaders { acl, ..UploadHeaders::read_from(head, self.origin())? }.into_metadata()?;
        let body = cx.content()?;
        let (declared_bytes, conditions) = (body.declared_bytes(), self.in_order(conditions(head)?));
        let new = NewVersion { path, declared_bytes, conditions, content_type, metadata };
        let encryption = Requested::read(head)?;
        self.check_lock(&new.path.bucket, &new.metadata).await?;
        let needed = need_an_object(&new.conditions).then(|| new.path.clone());
        match (self.receive_object(cx, new, body, &encryption).await, needed) {
            (Err(error), Some(path)) => Err(Box::pin(self.unless_missing(&path, error)).await),
            (outcome, _) => outcome,
        }
    }

    /// The error for a write that [needs an object](need_an_object). If its conditions do not hold because there is no
    /// object, the error says so, as on S3.
    pub(super) async fn unless_missing(&self, path: &ObjectPath, error: S3Error) -> S3Error {
        if error.code() != ErrorCode::PreconditionFailed {
            return error;
        }
        match self.look_at(path.clone(), None, head_only()).await {
            Err(missing) if missing.code() == ErrorCode::NoSuchKey => missing,
            Ok(_) | Err(_) => error,
        }
    }

    /// Stores the request body as this version, encrypted if there is a way to do that.
    pub(super) async fn receive(
        &self,
        cx: &mut Context<'_>,
        new: NewVersion,
        body: ReceivedBody,
        sealing: Option<Sealing>,
    ) -> Result<Reply, S3Error> {
        let new = self.marked(new).await?;
        let path = new.path.clone();
        let (written, sums) = self.receive_version(cx, new, body, sealing).await?;
        self.reply_of_put(&path, &written, sums.as_ref()).await
    }

    /// Like [`receive`](Self::receive), but leaves the response to the caller.
    pub(super) async fn receive_version(
        &self,
        cx: &mut Context<'_>,
        new: NewVersion,
        body: ReceivedBody,
        sealing: Option<Sealing>,
    ) -> Result<(VersionResponse, Option<BodySums>), S3Error> {
        // The body of the request is at least as long as the object.
        self.check_quota(&new.path.bucket, new.object_bytes().or(cx.request.body_bytes)).await?;
        let Stored { response, sums, refused } = cx.exchange.receive(new, body, sealing).await;
        Ok((answer::granted(response).map_err(|error| refused.unwrap_or(error))?, sums))
    }

    /// The response to a client that has stored this object.
    pub(super) async fn reply_of_put(
        &self,
        path: &ObjectPath,
        written: &VersionResponse,
        sums: Option<&BodySums>,
    ) -> Result<Reply, S3Error> {
        let VersionResponse::Written { version, checksum, .. } = *written else { return Err(answer::unexpected()) };
        let id = self.id_of_written(path, version, self.origin()).await?;
        let reply = stored(sums, checksum, self.origin().and_then(|origin| origin.etag));
        let reply = answer::with_number(answer::with_version(reply, id.as_ref()), self.told_number(version));
        Ok(match self.expiration_of_written(path, version).await {
            Some(expires) => reply.header(EXPIRATION, &expires),
            None => reply,
        })
    }

    /// Deletes an object, or one of its versions.
    pub(super) async fn delete_object(
        &self,
        cx: &mut Context<'_>,
        path: ObjectPath,
        version: Option<VersionId>,
    ) -> Result<Reply, S3Error> {
        let conditions = (conditions(&cx.request.head)?, DeleteConditions::read(&cx.request.head)?);
        let call = S3Call::Object { path: path.clone(), version: version.clone(), call: ObjectCall::Delete };
        let bypasses = self.bypasses(cx.request, cx.client, &call).await?;
        self.note_client_change(cx.request, &[&path.key]).await?;
        Ok(self.delete(&path, version.as_ref(), conditions, bypasses).await?.into_reply())
    }

    /// Handles all other requests for an object.
    pub(super) async fn object_call(
        &self,
        cx: &mut Context<'_>,
        path: ObjectPath,
        version: Option<VersionId>,
        call: ObjectCall,
    ) -> Result<Reply, S3Error> {
        let (request, client, mut permit) = (cx.request, cx.client, cx.permit);
        match call {
            ObjectCall::Attributes { max_parts, part_marker } => {
                self.attributes(request, &path, version.as_ref(), permit, max_parts, part_marker).await
            }
            ObjectCall::Setting { setting: ObjectSetting::Tagging, action } => {
                let tags = match action {
                    SettingAction::Put => Some(Tags::read(&cx.document().await?, MAX_OBJECT_TAGS)?),
                    SettingAction::Get | SettingAction::PutAcl(_) | SettingAction::Delete => None,
                };
                if let Some(tags) = &tags {
                    // The policy can ask for the tags, which were not known before.
                    let call = ObjectCall::Setting { setting: ObjectSetting::Tagging, action };
                    let call = S3Call::Object { path: path.clone(), version: version.clone(), call };
                    permit = self.authorize(request, client.0, Action::of(&call, Details::Tags(tags))).await?;
                }
                if action != SettingAction::Get {
                    self.note_client_change(request, &[&path.key]).await?;
                }
                self.tagging(&path, version.as_ref(), permit, action, &tags.unwrap_or_default()).await
            }
            ObjectCall::Setting {
                setting: setting @ (ObjectSetting::Retention | ObjectSetting::LegalHold),
                action: action @ (SettingAction::Get | SettingAction::Put),
            } => Box::pin(self.object_lock(cx, (path, version), (setting, action))).await,
            ObjectCall::Setting { setting: ObjectSetting::Acl, action } => {
                self.object_acl(cx, (&path, version.as_ref()), action).await
            }
            ObjectCall::Setting { setting, action } => {
                let (_, id) = self.look_at_version(&path, version.as_ref()).await?;
                let status = if action == SettingAction::Delete { 204 } else { 200 };
                let document = setting.when_unset(action, &self.owner)?;
                let reply = document.map_or_else(|| answer::empty(status), answer::xml);
                Ok(answer::with_version(reply, id.as_ref()))
            }
            ObjectCall::CreateUpload => {
                let acl = self.acl_of_new(client, &path, CannedAcl::read(&request.head)?).await?;
                self.create_upload(client, path, NewUpload::read(&request.head, acl, self.origin())).await
            }
            ObjectCall::ListParts { upload, max_parts, part_marker } => {
                self.list_parts(&path, &upload, max_parts, part_marker).await
            }
            ObjectCall::AbortUpload { upload } => self.abort_upload(&path, &upload).await,
            ObjectCall::Get { .. }
            | ObjectCall::Put
            | ObjectCall::Delete
            | ObjectCall::Copy(_)
            | ObjectCall::PutPart { .. }
            | ObjectCall::CopyPart { .. }
            | ObjectCall::CompleteUpload { .. } => Err(answer::unexpected()),
        }
    }

    /// Reads the properties of an object.
    pub(super) async fn look_at(
        &self,
        path: ObjectPath,
        version: Option<Version>,
        selection: Selection,
    ) -> Result<VersionHead, S3Error> {
        let bucket = path.bucket.clone();
        match answer::granted(self.host.ask(VersionOperation::Get { path, version, selection }).await) {
            Ok(VersionResponse::Head(head)) => Ok(head),
            Ok(_) => Err(answer::unexpected()),
            Err(error) if error.code() == ErrorCode::NoSuchKey => {
                self.require_bucket(&bucket).await?;
                Err(error)
            }
            Err(error) => Err(error),
        }
    }
}

/// The call that reads the current version of an object.
pub(super) fn get_of(path: &ObjectPath) -> S3Call {
    let call = ObjectCall::Get { head_only: false, part: None, overrides: Overrides::default() };
    S3Call::Object { path: path.clone(), version: None, call }
}

fn selection(head: &RequestHead<'_>, head_only: bool, part: Option<PartNumber>) -> Result<Selection, S3Error> {
    let range = head.header("range")?.and_then(ByteRange::parse);
    if part.is_some() && range.is_some() {
        let message = "Cannot specify both Range header and partNumber query parameter";
        return Err(S3Error::new(ErrorCode::InvalidRequest).with_message(message));
    }
    Ok(Selection { conditions: conditions(head)?, range, head_only })
}

impl Shown {
    /// Checks that the client may know the properties of this object.
    fn check_key(&self, head: &VersionHead) -> Result<(), S3Error> {
        check_key(head, self.client_key.as_ref())
    }

    /// The response if the state machine sends no content: to a HEAD, or because of a condition or the range.
    fn without_content(&self, head: &VersionHead, last_modified: HttpDate) -> Result<Response, S3Error> {
        match head.object.content {
            Content::Whole { .. } | Content::Part { .. } | Content::NotModified => self.check_key(head)?,
            Content::PreconditionFailed => return Err(ErrorCode::PreconditionFailed.into()),
            Content::Unsatisfiable { size_bytes } => {
                return Err(S3Error::new(ErrorCode::InvalidRange).with("ActualObjectSize", size_bytes.to_string()));
            }
        }
        let is_empty_part = self.part.as_ref().is_some_and(|part| part.is_empty);
        let length_bytes = head.object.content.body().filter(|_| !is_empty_part).map_or(0, |(_, bytes)| bytes);
        Ok(Response::Head { head: self.head_of(head, last_modified), length_bytes })
    }

    fn head_of(&self, head: &VersionHead, last_modified: HttpDate) -> Head {
        let content = &head.object.content;
        let mut answer = Head::new(content.status())
            .header("accept-ranges", "bytes")
            .header_of("etag", etag(head))
            .header_of("last-modified", last_modified);
        if let Some(id) = id_of(head, self.rules) {
            answer = answer.header("x-amz-version-id", id.as_str());
        }
        let has_body = content.body().is_some();
        let properties = head.metadata.properties();
        if let Ok(Some(encryption)) = Encryption::of(properties) {
            for (name, value) in encryption.headers_of(properties, self.client_key.as_ref()) {
                answer = answer.header(name, &value);
            }
        }
        let own = properties.headers().filter(|(name, _)| has_body || matches!(*name, "cache-control" | "expires"));
        let is_replaced = |name: &str| self.overrides.iter().any(|(replaced, _)| replaced == name);
        for (name, value) in own.filter(|(name, _)| !is_replaced(name)) {
            answer = answer.header(name, &header_text::to_send(value));
        }
        for (name, value) in self.overrides.iter() {
            answer = answer.header(name, value);
        }
        if !has_body {
            return answer;
        }
        if !is_replaced("content-type") {
            let content_type = head.content_type.as_ref().map_or(DEFAULT_CONTENT_TYPE, ContentType::as_str);
            answer = answer.header("content-type", content_type);
        }
        if let Some(range) = content.content_range() {
            answer = answer.header_of("content-range", range);
        }
        for (name, value) in user_metadata(&head.metadata) {
            answer = answer.header(&format!("x-amz-meta-{name}"), &value);
        }
        if let Some(status) = &self.replication {
            answer = answer.header(REPLICATION_STATUS, status.of(head.version));
        }
        if let Some(origin) = properties.origin() {
            if origin.way == Way::Replica && self.replication.is_none() {
                answer = answer.header(REPLICATION_STATUS, "REPLICA");
            }
            if let Some(computed) = properties.own_s3_tag().filter(|computed| *computed != etag(head)) {
                answer = answer.header_of(CONTENT_ETAG, computed);
            }
        }
        if let Some(location) = properties.get(REDIRECT) {
            answer = answer.header(REDIRECT_HEADER, location);
        }
        let is_whole = matches!(content, Content::Whole { .. });
        let of_object = kept::checksum(properties);
        let checksum = match &self.part {
            Some(part) => part.checksum.map(|checksum| ObjectChecksum { checksum, parts: None }),
            None => of_object.filter(|_| is_whole),
        };
        if let Some(sum) = checksum.filter(|_| self.has_checksum) {
            answer = answer.header_of(sum.checksum.algorithm().header(), sum);
            // Also beside the checksum of a part, this is the type of the object's checksum.
            answer = answer.header("x-amz-checksum-type", of_object.unwrap_or(sum).type_name());
        }
        if let Some(count) = self.part.as_ref().and_then(|part| part.count) {
            answer = answer.header_of("x-amz-mp-parts-count", count);
        }
        let (tags, class) = (kept::tags(properties), kept::storage_class(properties));
        if !tags.is_empty() && !self.hidden.tags {
            answer = answer.header_of("x-amz-tagging-count", tags.len());
        }
        if lock::is_in(properties) {
            for (name, value) in self.hidden.leave_of(Lock::of(properties)).headers(head.written) {
                answer = answer.header(name, &value);
            }
        }
        let expiration = self.expiration.as_ref();
        let start = || head.metadata.properties().lifecycle_start(head.written);
        if let Some(expires) = expiration.and_then(|expires| expires.header(size_of(content), &tags, start())) {
            answer = answer.header(EXPIRATION, &expires);
        }
        if class == DEFAULT_STORAGE_CLASS { answer } else { answer.header("x-amz-storage-class", class) }
    }
}

/// Checks the key in a request that needs only the properties of this object.
///
/// # Errors
/// If the right key of the client is missing, or if the object does not need one.
pub(super) fn check_key(head: &VersionHead, client: Option<&CustomerKey>) -> Result<(), S3Error> {
    match Encryption::of(head.metadata.properties())? {
        Some(encryption) => encryption.check(client),
        None => check_unencrypted(client),
    }
}

/// The response after a client has stored an object.
fn stored(sums: Option<&BodySums>, checksum: Checksum, of_origin: Option<S3ETag>) -> Reply {
    let etag = of_origin.or_else(|| sums?.etag()).unwrap_or(S3ETag::Checksum(checksum));
    let reply = answer::empty(200).header("etag", &etag.to_string());
    let Some(sum) = sums.and_then(BodySums::object_checksum) else { return reply };
    let reply = reply.header(sum.checksum.algorithm().header(), &sum.to_string());
    reply.header("x-amz-checksum-type", sum.type_name())
}

pub(super) fn etag(head: &VersionHead) -> S3ETag {
    let checksum = head.object.etag.map_or_else(|| Checksum::new([0; 32]), |etag| etag.checksum());
    kept::etag(head.metadata.properties(), checksum)
}

/// The time that clients see. Locks count from the time of this store.
pub(super) fn modified(head: &VersionHead) -> WallTime {
    head.metadata.properties().modified(head.written)
}

pub(super) fn size_of(content: &Content) -> u64 {
    content.size_bytes().unwrap_or(0)
}
