//! Copies one version. Its content streams from one store to the other, and the target verifies it before it commits.
//!
//! This file sends an object with a single PUT. [`parts`] sends it with a multipart upload, and [`copy_headers`] chooses the headers
//! for both.

mod copy_headers;
mod parts;

use alloc::boxed::Box;
use alloc::string::String;
use alloc::{format, vec};
use core::ops::Range;

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use md5::{Digest as _, Md5};

pub(super) use self::parts::ExtraPartSlots;
use super::headers::{ENCRYPTION, OPAQUE_ETAG, VERIFIED_BY_SOURCE, is_kms, is_metadata_too_large};
use super::{Kind, Mirror, version_address};
use crate::object::Version;
use crate::object::etag::s3::S3ETag;
use crate::object::origin::{Origin, OriginId};
use crate::s3::client::{At, Body, Error, Headers, Listed, Response};
use crate::s3::origin::{AFTER, NUMBER, ORIGIN};

/// The largest body that Amazon accepts in one request.
const MAX_BODY_BYTES: u64 = 5 << 30;

const CHECKSUM_PREFIX: &str = "x-amz-checksum-";
const CHECKSUM_ALGORITHMS: [&str; 5] = ["crc32", "crc32c", "crc64nvme", "sha1", "sha256"];

pub(super) struct Transfer<'a> {
    mirror: &'a Mirror,
    /// The original.
    version: &'a Listed,
    /// The version ID that the copy's origin records.
    id: Option<OriginId>,
    /// The number of the key's newest version at the target, if the target is a Lode.
    latest_number: Option<Version>,
    /// The original's ETag looks like an MD5, but has turned out not to be one.
    has_false_etag: bool,
    /// The metadata has turned out to be too large, so its largest entries are left out.
    trims_metadata: bool,
    /// The copy is split into other parts than the original, so the original's ETag cannot verify them.
    has_new_parts: bool,
    /// The write must not replace an object, because that object may be the copy of another key.
    pub(super) must_be_new: bool,
}

/// The result of a successful transfer.
pub(super) struct Sent {
    /// The version number of the copy, if the target is a Lode.
    pub(super) number: Option<Version>,
    /// Whether a hash has confirmed the content, or there is no content.
    pub(super) is_verified: bool,
    /// The copy's version ID, if the target may have ignored its tags and its lock. The caller must then check them.
    pub(super) unchecked_id: Option<String>,
    /// A message that says how the copy's headers differ from the original's.
    pub(super) alteration: Option<&'static str>,
}

/// One of the original's `x-amz-checksum-*` headers.
struct Checksum {
    header: String,
    value: String,
}

impl Sent {
    fn from_response(response: &Headers) -> Self {
        let number = response.get(NUMBER).and_then(|number| number.parse().ok());
        Self { number, is_verified: false, unchecked_id: None, alteration: None }
    }
}

impl Checksum {
    /// Whether it is computed from the checksums of the parts, and so is valid only for the same part sizes.
    fn is_composite(&self) -> bool {
        self.value.contains('-')
    }
}

impl<'a> Transfer<'a> {
    pub(super) const fn new(
        mirror: &'a Mirror,
        version: &'a Listed,
        id: Option<OriginId>,
        latest_number: Option<Version>,
    ) -> Self {
        Self {
            mirror,
            version,
            id,
            latest_number,
            has_false_etag: false,
            trims_metadata: false,
            has_new_parts: false,
            must_be_new: false,
        }
    }

    /// Copies the version or delete marker. It starts over only to do without a false ETag or to trim the metadata. Any other
    /// error is left to the caller.
    pub(super) async fn run(mut self) -> Result<Sent, Error> {
        if self.version.is_marker {
            return self.delete().await;
        }
        let needs_parts = needs_parts(self.version, self.mirror.is_target_lode());
        let is_source_lode = self.mirror.source.site.is_some();
        let may_trim_metadata = self.mirror.rules.import.trims_metadata;
        loop {
            let outcome = if needs_parts { Box::pin(self.send_in_parts()).await } else { self.send_whole().await };
            match outcome {
                // A Lode verifies what it reads, so the content is not corrupt. But it keeps any ETag that it has imported.
                Err(error) if is_mismatch(&error) && is_source_lode && !self.has_false_etag => {
                    self.has_false_etag = true;
                }
                Err(error) if is_mismatch(&error) => return Err(self.mismatch_error()),
                Err(error) if is_metadata_too_large(&error) && may_trim_metadata && !self.trims_metadata => {
                    self.trims_metadata = true;
                }
                outcome => return outcome,
            }
        }
    }

    /// Sends a DELETE without a version ID, which is how a delete marker is copied.
    pub(super) async fn delete(&self) -> Result<Sent, Error> {
        let target = &self.mirror.target;
        let mut headers = self.write_condition();
        if self.mirror.is_target_lode() && target.versioning.is_some() {
            headers.push(ORIGIN, self.origin());
        }
        let response = target.delete(At { key: &self.version.key, id: None }, headers).await?;
        Ok(Sent { is_verified: true, ..Sent::from_response(&response) })
    }

    async fn send_whole(&self) -> Result<Sent, Error> {
        let length_bytes = self.version.size_bytes;
        let mut original = self.read_range(0..length_bytes).await?;
        let mut headers = self.copy_headers(&original.headers).await?;
        let md5 = if let Some(S3ETag::Content(md5)) = self.verifiable_etag(&original.headers) {
            Some(STANDARD.encode(md5))
        } else if self.must_hash_first() {
            let md5 = content_md5(original).await?;
            original = self.read_range(0..length_bytes).await?;
            Some(md5)
        } else {
            None
        };
        let checksum = self.checksum(&original.headers).filter(|checksum| !checksum.is_composite());
        let is_verified =
            md5.is_some() || checksum.is_some() || length_bytes == 0 || is_verified_by_source(&original.headers);
        headers.0.extend(self.write_condition().0);
        if let Some(checksum) = checksum {
            headers.push(&checksum.header, checksum.value);
        }
        if let Some(md5) = md5 {
            headers.push("content-md5", md5);
        }
        let body = Body::Stream { content: original.content, length_bytes };
        let wants_encryption = headers.get(ENCRYPTION).is_some();
        let response = self.mirror.target.put(&self.version.key, headers, body).await?;
        if wants_encryption {
            self.mirror.confirm_encryption(&self.version.key, &response).await?;
        }
        Ok(Sent { is_verified, alteration: self.alteration(&original.headers), ..Sent::from_response(&response) })
    }

    /// Begins to read these bytes of the original. Fails if the source sends another version, or another range.
    async fn read_range(&self, Range { start, end }: Range<u64>) -> Result<Response, Error> {
        let source = &self.mirror.source;
        let size_bytes = self.version.size_bytes;
        let is_partial = end - start < size_bytes;
        let mut headers = Headers::default();
        if is_partial {
            headers.push("range", format!("bytes={start}-{}", end - 1));
        }
        let response = source.get(version_address(source, self.version), headers).await?;
        let head = &response.headers;
        self.check_version(head).await?;
        let has_wrong_range =
            is_partial && head.get("content-range") != Some(&format!("bytes {start}-{}/{size_bytes}", end - 1));
        let has_wrong_length = head.get("content-length").is_some_and(|length| length.parse() != Ok(end - start));
        if has_wrong_range || has_wrong_length {
            let message = "it sends different bytes from those that were listed and requested";
            return Err(self.source_error(412, "PreconditionFailed", message));
        }
        Ok(response)
    }

    /// Checks that a response from the source is about the version that was listed.
    async fn check_version(&self, head: &Headers) -> Result<(), Error> {
        // If the source has enabled versioning since it was opened, this new version would replace the copy of the version `null`.
        let has_version_id = head.get("x-amz-version-id").is_some_and(|id| id != "null");
        if self.mirror.source.versioning.is_none() && has_version_id {
            self.mirror.source.check_versioning().await?;
        }
        let listed_etag = &self.version.etag;
        let sent_etag = head.get("etag").unwrap_or_default().trim_start_matches("W/").trim_matches('"');
        if listed_etag.is_empty() || sent_etag.eq_ignore_ascii_case(listed_etag) {
            return Ok(());
        }
        Err(self.source_error(412, "PreconditionFailed", "it was replaced while it was copied; try again"))
    }

    /// The record of the original that is stored with the copy, so that later runs recognize the copy.
    fn origin(&self) -> Origin {
        Origin {
            way: self.mirror.rules.way,
            site: self.mirror.rules.site,
            number: self.version.number,
            time: self.version.time,
            etag: self.version.etag.parse().ok(),
            was_kms: false,
            id: self.id.clone(),
        }
    }

    /// The header, if any, that makes the target refuse the write if somebody has written the key since it was listed.
    fn write_condition(&self) -> Headers {
        let mut headers = Headers::default();
        if self.must_be_new {
            headers.push("if-none-match", "*");
        } else if self.mirror.is_target_lode() {
            // With this header, a Lode accepts the write only if the key's latest version has this number, or if it has none.
            match self.latest_number {
                Some(number) => headers.push(AFTER, number),
                None => headers.push(AFTER, "none"),
            }
        }
        headers
    }

    /// The original's ETag, if it is made of MD5 hashes and so can verify the copy.
    fn verifiable_etag(&self, head: &Headers) -> Option<S3ETag> {
        if !self.mirror.rules.checks_etags || self.has_false_etag || is_kms(head) || head.get(OPAQUE_ETAG).is_some() {
            return None;
        }
        let etag = self.version.etag.parse().ok()?;
        let is_md5 = matches!(etag, S3ETag::Content(_)) || self.mirror.source.has_md5_of_parts(self.version.time);
        is_md5.then_some(etag)
    }

    /// The original's checksum. It is passed on only to Lode, because many other stores would refuse it.
    fn checksum(&self, head: &Headers) -> Option<Checksum> {
        if !self.mirror.is_target_lode() {
            return None;
        }
        let is_checksum = |header: &str| {
            header.strip_prefix(CHECKSUM_PREFIX).is_some_and(|algorithm| CHECKSUM_ALGORITHMS.contains(&algorithm))
        };
        let (header, value) = head.0.iter().find(|(header, _)| is_checksum(header))?;
        Some(Checksum { header: header.clone(), value: value.clone() })
    }

    /// Whether a body without a known MD5 is read twice: once to compute `Content-MD5`, and once to send it.
    const fn must_hash_first(&self) -> bool {
        // Amazon demands that header for each write into a bucket with Object Lock.
        let may_demand_md5 = self.mirror.target.has_locks && !self.mirror.is_target_lode();
        self.has_false_etag || self.has_new_parts || may_demand_md5
    }

    fn mismatch_error(&self) -> Error {
        self.source_error(
            400,
            "BadDigest",
            "its content does not match its ETag or checksum: it is damaged, or this store's ETags are not MD5 hashes",
        )
    }

    /// An error that names the source as its cause.
    fn source_error(&self, status: u16, code: &str, message: &str) -> Error {
        let host = self.mirror.source.store().endpoint().host.clone();
        Error { status, code: code.into(), host, ..Error::broken(message) }
    }
}

/// Whether this version is copied with a multipart upload: if it was uploaded that way, or may be too large for one request.
pub(super) fn needs_parts(version: &Listed, is_target_lode: bool) -> bool {
    let has_parts = version.size_bytes > 0 && matches!(version.etag.parse(), Ok(S3ETag::Parts { .. }));
    has_parts || (version.size_bytes > MAX_BODY_BYTES && !is_target_lode)
}

fn is_verified_by_source(head: &Headers) -> bool {
    head.get(VERIFIED_BY_SOURCE).is_some()
}

/// Reads the whole body, and returns the value for `Content-MD5`.
async fn content_md5(mut response: Response) -> Result<String, Error> {
    let mut md5 = Md5::new();
    let mut buffer = vec![0; 1 << 16];
    loop {
        match response.content.read(&mut buffer).await? {
            0 => return Ok(STANDARD.encode(md5.finalize())),
            count => md5.update(&buffer[..count]),
        }
    }
}

/// Whether the content did not match its ETag or checksum.
pub(super) fn is_mismatch(error: &Error) -> bool {
    error.code == "BadDigest"
}

/// Returns the cause if this error shows that no further attempt can read the original.
pub(super) fn permanent_failure(error: &Error) -> Option<Kind> {
    // S3 has no error code for an object that needs a customer-provided key (SSE-C), so this looks at the message.
    if error.status == 400 && error.message.contains("stored using a form of") {
        return Some(Kind::CLIENT_KEY);
    }
    (error.code == "InvalidObjectState").then_some(Kind::ARCHIVED)
}
