//! Handles GetObject and HeadObject, and builds the headers of their responses.

use alloc::boxed::Box;
use alloc::format;
use alloc::string::ToString as _;
use alloc::vec::Vec;

use super::{check_key, etag, modified, size_of};
use crate::api_server::messages::ApiResponse;
use crate::api_server::messages::versions::{VersionHead, VersionOperation, VersionResponse};
use crate::catalog::outbox::REPLICAS;
use crate::catalog::{Lock, VersionRules, lock};
use crate::http::range::ByteRange;
use crate::http::select::{Content, Selection};
use crate::object::origin::Way;
use crate::object::{ContentType, ObjectPath};
use crate::s3::access::HiddenDetails;
use crate::s3::call::{Overrides, PartNumber, VersionId};
use crate::s3::checksum::ObjectChecksum;
use crate::s3::conditions::conditions;
use crate::s3::encryption::{CustomerKey, Encryption};
use crate::s3::error::{ErrorCode, S3Error};
use crate::s3::origin::{CONTENT_ETAG, REPLICATION_STATUS, user_metadata};
use crate::s3::request::RequestHead;
use crate::s3::time::HttpDate;
use crate::s3::upload::{DEFAULT_CONTENT_TYPE, DEFAULT_STORAGE_CLASS};
use crate::s3::website::{REDIRECT, REDIRECT_HEADER};
use crate::s3::{header_text, kept, verbatim};
use crate::s3_service::copy::head_only;
use crate::s3_service::expiration::{EXPIRATION, Expiration};
use crate::s3_service::object_parts::SelectedPart;
use crate::s3_service::policy::replaced;
use crate::s3_service::replicas::Status;
use crate::s3_service::versions::{id_of, likely_number};
use crate::s3_service::{Context, Head, Response, Service, answer};

/// What a GET or HEAD asks for in its method and query.
pub(in crate::s3_service) struct GetOptions {
    /// `None` for the current version.
    pub(in crate::s3_service) version: Option<VersionId>,
    pub(in crate::s3_service) is_head: bool,
    pub(in crate::s3_service) part: Option<PartNumber>,
    /// The response headers that the query replaces.
    pub(in crate::s3_service) overrides: Overrides,
}

/// What to include in the response for an object.
struct ResponseOptions {
    overrides: Overrides,
    /// Whether the client has asked for the checksum in order to verify the data.
    wants_checksum: bool,
    /// The part that the client has asked for.
    part: Option<SelectedPart>,
    /// How the bucket treats versions.
    rules: VersionRules,
    /// For the current version, if the bucket has lifecycle rules.
    expiration: Option<Expiration>,
    /// The key that the client has sent to read the object.
    client_key: Option<CustomerKey>,
    /// Which of the tag count, the retention and the legal hold the client may not see.
    hidden: HiddenDetails,
    /// The status for `x-amz-replication-status`, if the object is replicated from here.
    replication: Option<Status>,
}

impl Service {
    /// Sends an object, or only the head of the response. If the permit is for one version, no other version is sent.
    ///
    /// Some requests need several lookups. If the object is replaced between them, the loop starts again.
    pub(in crate::s3_service) async fn get(
        &self,
        cx: &mut Context<'_>,
        path: ObjectPath,
        GetOptions { version, is_head, part, overrides }: GetOptions,
    ) -> Result<Response, S3Error> {
        let Context { request, permit, page_for_error, .. } = *cx;
        let mode = request.head.header("x-amz-checksum-mode")?;
        let wants_checksum = mode.is_some_and(|mode| mode.eq_ignore_ascii_case("enabled"));
        let selection = selection(&request.head, is_head, part)?;
        let client_key = CustomerKey::of_read(&request.head)?;
        let settings = self.settings_to_read(&path.bucket, version.as_ref()).await?;
        let expiration = if version.is_none() { self.expiration(&settings, &path) } else { None };
        let rules = settings.record.rules();
        let mut shown = ResponseOptions {
            overrides,
            wants_checksum,
            part: None,
            rules,
            expiration,
            client_key,
            hidden: permit.hidden,
            replication: None,
        };
        self.vary(cx, &settings);
        let is_one_read = part.is_none() && permit.version.is_none() && shown.client_key.is_none();
        // A version ID is usually the version's number. Trying that number first saves a request to the catalog.
        let can_guess = is_one_read && rules.versioning.is_some();
        let mut guess = if can_guess { likely_number(version.as_ref()) } else { None };
        loop {
            let is_guess = guess.is_some();
            let number = if is_guess { guess.take() } else { self.number_of(&path, version.as_ref()).await? };
            let mut wanted = permit.version.or(number);
            let mut selection = selection.clone();
            if is_guess {
                // The read then finds the version only if its number really is the ID that clients know.
                selection.conditions = selection.conditions.by_own_id();
            }
            if let Some(part) = part {
                match Box::pin(self.select_part(&path, wanted, part)).await {
                    Ok(selected) => {
                        wanted = Some(selected.version);
                        selection.range = selected.range;
                        // A range cannot be empty, so only the head is read for an empty part.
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
                && let Ok(head) = Box::pin(self.read_head(path.clone(), wanted, head_only())).await
            {
                shown.check_key(&head)?;
            }
            if settings.get(REPLICAS).is_some() && !request.is_of_replicator() {
                shown.replication = Box::pin(self.replication_status(&settings, &path, wanted)).await;
            }
            let head_of = |head: &VersionHead| {
                let last_modified = self.last_modified(modified(head));
                answer::as_error_page(page_for_error, self.identified(shown.head_of(head, last_modified)))
            };
            let get = VersionOperation::Get { path: path.clone(), version: wanted, selection };
            // `None` means that the content was sent. An object that is encrypted or consists of parts comes back as `Pieces`,
            // and is sent by `send_pieces`.
            let response = match cx.exchange.get(get, &head_of).await {
                Some(ApiResponse::Version(VersionResponse::Pieces(found))) => {
                    Box::pin(self.send_pieces(request, cx.exchange, found, shown.client_key.as_ref(), &head_of)).await?
                }
                response => response,
            };
            let Some(response) = response else { return Ok(Response::Sent) };
            match answer::unless_refused(response) {
                Ok(VersionResponse::Head(head)) => {
                    return shown.without_content(&head, self.last_modified(modified(&head)));
                }
                Ok(_) => return Err(answer::unexpected()),
                // The guess was wrong, so the next round looks up the ID.
                Err(error) if is_guess && error.status() == 404 => {}
                Err(error) if permit.version.is_some() => return Err(replaced(error)),
                Err(error) => {
                    // A version that this request has chosen for the current object, or for the ID `null`, may have been replaced.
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
}

fn selection(head: &RequestHead<'_>, head_only: bool, part: Option<PartNumber>) -> Result<Selection, S3Error> {
    let range = head.header("range")?.and_then(ByteRange::parse);
    if part.is_some() && range.is_some() {
        let message = "Cannot specify both Range header and partNumber query parameter";
        return Err(S3Error::new(ErrorCode::InvalidRequest).with_message(message));
    }
    Ok(Selection { conditions: conditions(head)?, range, head_only })
}

impl ResponseOptions {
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
        let length_bytes = match head.object.content.body() {
            Some((_first, length_bytes)) if !is_empty_part => length_bytes,
            Some(_) | None => 0,
        };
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
        if let Ok(Some(encryption)) = Encryption::from_properties(properties) {
            for (name, value) in encryption.headers_of(properties, self.client_key.as_ref()) {
                answer = answer.header(name, &value);
            }
        }
        let is_sent = |name: &str| {
            let is_overridden = self.overrides.iter().any(|(overridden, _)| overridden == name);
            !is_overridden && (has_body || matches!(name, "cache-control" | "expires"))
        };
        let exact: Vec<_> = verbatim::headers(properties).collect();
        for header in exact.iter().filter(|header| is_sent(header.name)) {
            answer = answer.bytes_header(header.name, &header.value);
        }
        let is_due = |name: &str| is_sent(name) && exact.iter().all(|header| header.name != name);
        for (name, value) in properties.headers().filter(|(name, _)| is_due(name)) {
            answer = answer.header(name, &header_text::to_send(value));
        }
        for (name, value) in self.overrides.iter() {
            answer = answer.header(name, value);
        }
        if !has_body {
            return answer;
        }
        if is_due("content-type") {
            let content_type = head.content_type.as_ref().map_or(DEFAULT_CONTENT_TYPE, ContentType::as_str);
            answer = answer.header("content-type", content_type);
        }
        if let Some(range) = content.content_range() {
            answer = answer.header_of("content-range", range);
        }
        for (name, value) in user_metadata(&head.metadata) {
            let name = format!("x-amz-meta-{name}");
            if is_due(&name) {
                answer = answer.header(&name, &value);
            }
        }
        if let Some(status) = &self.replication {
            answer = answer.header(REPLICATION_STATUS, status.header_for(head.version));
        }
        if let Some(origin) = properties.origin() {
            if origin.way == Way::Replica && self.replication.is_none() {
                answer = answer.header(REPLICATION_STATUS, "REPLICA");
            }
            // A copy shows the ETag of its original. The one computed here gets a header of its own if it differs.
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
            None if is_whole => of_object,
            // The object's checksum would not match a range.
            None => None,
        };
        if self.wants_checksum
            && let Some(sum) = checksum
        {
            answer = answer.header_of(sum.checksum.algorithm().header(), sum);
            // Even beside the checksum of a part, this header gives the type of the object's checksum.
            answer = answer.header("x-amz-checksum-type", of_object.unwrap_or(sum).type_name());
        }
        if let Some(count) = self.part.as_ref().and_then(|part| part.count) {
            answer = answer.header_of("x-amz-mp-parts-count", count);
        }
        let tags = kept::tags(properties);
        let class = kept::storage_class(properties);
        if !tags.is_empty() && !self.hidden.tags {
            answer = answer.header_of("x-amz-tagging-count", tags.len());
        }
        if lock::is_in(properties) {
            for (name, value) in self.hidden.leave_of(Lock::from_properties(properties)).headers(head.written) {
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
