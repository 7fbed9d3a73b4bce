//! Copies one version. Its content streams from one store to the other, and the target checks it before it commits.

use alloc::boxed::Box;
use alloc::string::{String, ToString as _};
use alloc::vec::Vec;
use alloc::{format, vec};
use core::ops::Range;

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use md5::{Digest as _, Md5};

use super::headers::{
    PLAIN_METADATA, REENCODED, TRIMMED, WITHHELD, is_too_large, metadata_bytes, needs_encryption, trim_metadata,
};
use super::{Kind, Mirror, ORIGIN_METADATA, at};
use crate::object::etag::s3::S3ETag;
use crate::object::origin::{Origin, OriginId, Way};
use crate::object::s3_properties::STORAGE_CLASSES;
use crate::object::{MAX_METADATA_BYTES, Properties, Version};
use crate::s3::client::{At, Body, Error, Headers, Listed, Response};
use crate::s3::header_text;
use crate::s3::origin::{AFTER, NUMBER, ORIGIN};

/// The most that Amazon takes in one request.
pub(super) const MAX_BODY_BYTES: u64 = 5 << 30;

pub(super) const ENCRYPTION: &str = "x-amz-server-side-encryption";
pub(super) const CHECKSUM: &str = "x-amz-checksum-";
const METADATA: &str = "x-amz-meta-";
const ALGORITHMS: [&str; 5] = ["crc32", "crc32c", "crc64nvme", "sha1", "sha256"];

pub(super) struct Transfer<'a> {
    pub(super) mirror: &'a Mirror,
    pub(super) version: &'a Listed,
    id: Option<OriginId>,
    /// The number of the key's latest version, if the target is a Lode.
    after: Option<Version>,
    /// The entity tag has turned out to be no MD5.
    pub(super) has_false_etag: bool,
    /// The metadata has turned out to be too large.
    is_trimmed: bool,
    /// The copy gets other parts than the original has, so the entity tag cannot verify them.
    pub(super) has_new_parts: bool,
    /// The write must not replace an object, because that may be the copy of another key.
    pub(super) must_be_new: bool,
}

pub(super) struct Sent {
    /// The number that a Lode has given it.
    pub(super) number: Option<Version>,
    pub(super) is_verified: bool,
    /// Its ID at the target, if its tags and its lock must be checked there.
    pub(super) unchecked_id: Option<String>,
    /// How its headers differ from the original's.
    pub(super) alteration: Option<&'static str>,
}

impl Sent {
    pub(super) fn new(answer: &Headers, is_verified: bool) -> Self {
        let number = answer.get(NUMBER).and_then(|number| number.parse().ok());
        Self { number, is_verified, unchecked_id: None, alteration: None }
    }
}

impl<'a> Transfer<'a> {
    pub(super) const fn new(
        mirror: &'a Mirror,
        version: &'a Listed,
        id: Option<OriginId>,
        after: Option<Version>,
    ) -> Self {
        Self {
            mirror,
            version,
            id,
            after,
            has_false_etag: false,
            is_trimmed: false,
            has_new_parts: false,
            must_be_new: false,
        }
    }

    pub(super) async fn run(mut self) -> Result<Sent, Error> {
        if self.version.is_marker {
            return self.delete().await;
        }
        let needs_parts = needs_parts(self.version, self.mirror.keeps_origins());
        loop {
            match if needs_parts { Box::pin(self.in_parts()).await } else { self.whole().await } {
                // A Lode verifies what it reads, and keeps any entity tag that it has imported.
                Err(error) if is_mismatch(&error) && self.mirror.source.site.is_some() && !self.has_false_etag => {
                    self.has_false_etag = true;
                }
                Err(error) if is_mismatch(&error) => return Err(self.mismatch()),
                Err(error) if is_too_large(&error) && self.mirror.rules.import.trims_metadata && !self.is_trimmed => {
                    self.is_trimmed = true;
                }
                outcome => return outcome,
            }
        }
    }

    /// Sends a plain DELETE.
    pub(super) async fn delete(&self) -> Result<Sent, Error> {
        let (target, mut headers) = (&self.mirror.target, self.condition());
        if self.mirror.keeps_origins() && target.versioning.is_some() {
            headers.push(ORIGIN, self.origin(false));
        }
        Ok(Sent::new(&target.delete(At { key: &self.version.key, id: None }, headers).await?, true))
    }

    async fn whole(&self) -> Result<Sent, Error> {
        let length_bytes = self.version.size_bytes;
        let mut response = self.get(0..length_bytes).await?;
        let mut headers = self.description(&response.headers).await?;
        let md5 = if let Some(S3ETag::Content(md5)) = self.etag_to_check(&response.headers) {
            Some(STANDARD.encode(md5))
        } else if self.hashes_first() {
            let md5 = md5_of(response).await?;
            response = self.get(0..length_bytes).await?;
            Some(md5)
        } else {
            None
        };
        let checksum = self.checksum(&response.headers).filter(|(_, value)| !value.contains('-'));
        let is_verified = md5.is_some() || checksum.is_some() || length_bytes == 0;
        headers
            .0
            .extend(self.condition().0.into_iter().chain(checksum).chain(md5.map(|md5| ("content-md5".into(), md5))));
        let body = Body::Stream { content: response.content, length_bytes };
        let wants_encryption = headers.get(ENCRYPTION).is_some();
        let answer = self.mirror.target.put(&self.version.key, headers, body).await?;
        if wants_encryption {
            self.mirror.confirm_encryption(&self.version.key, &answer).await?;
        }
        Ok(Sent { alteration: self.alteration(&response.headers), ..Sent::new(&answer, is_verified) })
    }

    /// Begins to read these bytes of the very version that was listed.
    pub(super) async fn get(&self, Range { start, end }: Range<u64>) -> Result<Response, Error> {
        let (source, size_bytes, mut headers) = (&self.mirror.source, self.version.size_bytes, Headers::default());
        let range = (end - start < size_bytes).then(|| format!("{start}-{}", end - 1));
        headers.0.extend(range.as_ref().map(|range| ("range".into(), format!("bytes={range}"))));
        let response = source.get(at(source, self.version), headers).await?;
        let head = &response.headers;
        self.check_version(head).await?;
        let has_range =
            range.is_none_or(|range| head.get("content-range") == Some(&format!("bytes {range}/{size_bytes}")));
        if !has_range || head.get("content-length").is_some_and(|length| length.parse() != Ok(end - start)) {
            return Err(self.error(
                412,
                "PreconditionFailed",
                "it sends different bytes from those that were listed and requested",
            ));
        }
        Ok(response)
    }

    /// Checks that an answer is about the version that was listed.
    pub(super) async fn check_version(&self, head: &Headers) -> Result<(), Error> {
        // It would take the place of the version `null`.
        if self.mirror.source.versioning.is_none() && head.get("x-amz-version-id").is_some_and(|id| id != "null") {
            self.mirror.source.check_versioning().await?;
        }
        let (listed, sent) = (&self.version.etag, head.get("etag").unwrap_or_default());
        if listed.is_empty() || sent.trim_start_matches("W/").trim_matches('"').eq_ignore_ascii_case(listed) {
            return Ok(());
        }
        Err(self.error(412, "PreconditionFailed", "it was replaced while it was copied; try again"))
    }

    /// The headers that give the copy all that the original has besides its content.
    pub(super) async fn description(&self, head: &Headers) -> Result<Headers, Error> {
        let (mirror, mut headers) = (self.mirror, Headers::default());
        let is_foreign_folder = !mirror.keeps_origins() && self.version.key.ends_with('/');
        for (name, value) in &head.0 {
            match name.as_str() {
                ORIGIN_METADATA | PLAIN_METADATA => {}
                ENCRYPTION if mirror.rules.import.allows_unencrypted => {}
                ENCRYPTION if mirror.source.is_amazon() && !needs_encryption(head) => {}
                ENCRYPTION => headers.push(name, "AES256"),
                // SeaweedFS leaves a folder with a type out of its listing of versions, and this type says nothing.
                "content-type" if is_foreign_folder && value.ends_with("octet-stream") => {}
                "content-type" | "x-amz-website-redirect-location" => headers.push(name, value),
                "x-amz-storage-class" if mirror.keeps_origins() && STORAGE_CLASSES.contains(&value.as_str()) => {
                    headers.push(name, value);
                }
                // Some stores keep the framing of the upload as if it were an encoding.
                "content-encoding" if value.contains("aws-chunked") => {
                    let codings: Vec<_> = value.split(',').map(str::trim).filter(|one| *one != "aws-chunked").collect();
                    headers.0.extend((!codings.is_empty()).then(|| (name.clone(), codings.join(","))));
                }
                // Amazon would read UTF-8 as Latin-1.
                name if name.starts_with(METADATA) && mirror.target.is_amazon() => {
                    headers.push(name, header_text::of_metadata(value.clone()));
                }
                name if name.starts_with(METADATA) || Properties::HEADERS.contains(&name) => headers.push(name, value),
                _ => {}
            }
        }
        if self.is_trimmed {
            trim_metadata(&mut headers);
        }
        let origin = self.origin(is_kms(head)).to_string();
        let metadata = headers.0.iter().filter(|(name, _)| name.starts_with(METADATA));
        let bytes: usize = metadata.map(|(name, value)| name.len() + value.len()).sum();
        if mirror.keeps_origins() {
            headers.push(ORIGIN, origin);
        } else if bytes + ORIGIN_METADATA.len() + origin.len() <= MAX_METADATA_BYTES {
            headers.push(ORIGIN_METADATA, origin);
        }
        let has_room = metadata_bytes(&headers) + PLAIN_METADATA.len() < MAX_METADATA_BYTES;
        if mirror.target.is_amazon() && head.get(ENCRYPTION).is_none() && has_room {
            headers.push(PLAIN_METADATA, "1");
        }
        let attributes = mirror.source.attributes(at(&mirror.source, self.version), head).await?;
        match mirror.rules.way {
            Way::Import => attributes.add_to(&mut headers),
            Way::Replica => Box::pin(mirror.fit_to_target(&mut headers, attributes)).await?,
        }
        Ok(headers)
    }

    pub(super) fn alteration(&self, head: &Headers) -> Option<&'static str> {
        if self.is_trimmed {
            Some(TRIMMED)
        } else if head.get("x-amz-missing-meta").is_some_and(|count| count != "0") {
            Some(WITHHELD)
        } else {
            head.get(Headers::HAD_LATIN1).map(|_| REENCODED)
        }
    }

    fn origin(&self, was_kms: bool) -> Origin {
        let (rules, Listed { number, time, etag, .. }) = (&self.mirror.rules, self.version);
        let (number, time, etag, id) = (*number, *time, etag.parse().ok(), self.id.clone());
        Origin { way: rules.way, site: rules.site, number, time, etag, was_kms, id }
    }

    /// The header with which the target commits only if nobody has written the key since it was listed.
    pub(super) fn condition(&self) -> Headers {
        if self.must_be_new {
            return Headers(vec![("if-none-match".into(), "*".into())]);
        }
        let after = self.after.map_or_else(|| "none".into(), |number| number.to_string());
        Headers(if self.mirror.keeps_origins() { vec![(AFTER.into(), after)] } else { Vec::new() })
    }

    /// The entity tag, if it is made of MD5s.
    pub(super) fn etag_to_check(&self, head: &Headers) -> Option<S3ETag> {
        self.version
            .etag
            .parse()
            .ok()
            .filter(|etag| matches!(etag, S3ETag::Content(_)) || self.mirror.source.has_md5_of_parts(self.version.time))
            .filter(|_| self.mirror.rules.checks_etags && !self.has_false_etag && !is_kms(head))
    }

    /// The header with the checksum. Many foreign targets would refuse it.
    pub(super) fn checksum(&self, head: &Headers) -> Option<(String, String)> {
        let is_known = |name: &str| name.strip_prefix(CHECKSUM).is_some_and(|name| ALGORITHMS.contains(&name));
        head.0.iter().find(|(name, _)| self.mirror.keeps_origins() && is_known(name)).cloned()
    }

    /// Whether a body without a known MD5 is read twice. Amazon demands one for each write into a bucket with locks.
    pub(super) const fn hashes_first(&self) -> bool {
        self.has_false_etag || self.has_new_parts || (self.mirror.target.has_locks && !self.mirror.keeps_origins())
    }

    pub(super) fn mismatch(&self) -> Error {
        self.error(
            400,
            "BadDigest",
            "its content does not match its ETag or checksum: it is damaged, or this store's ETags are not MD5 hashes",
        )
    }

    fn error(&self, status: u16, code: &str, message: &str) -> Error {
        let host = self.mirror.source.store().endpoint().host.clone();
        Error { status, code: code.into(), host, ..Error::broken(message) }
    }
}

/// Whether this version is copied with a multipart upload.
pub(super) fn needs_parts(version: &Listed, is_target_lode: bool) -> bool {
    let has_parts = version.size_bytes > 0 && matches!(version.etag.parse(), Ok(S3ETag::Parts { .. }));
    has_parts || (version.size_bytes > MAX_BODY_BYTES && !is_target_lode)
}

/// The value for `Content-MD5`.
pub(super) async fn md5_of(mut response: Response) -> Result<String, Error> {
    let (mut md5, mut buffer) = (Md5::new(), vec![0; 1 << 16]);
    loop {
        match response.content.read(&mut buffer).await? {
            0 => return Ok(STANDARD.encode(md5.finalize())),
            count => md5.update(&buffer[..count]),
        }
    }
}

pub(super) fn is_kms(head: &Headers) -> bool {
    head.get(ENCRYPTION).is_some_and(|kind| kind.starts_with("aws:kms"))
}

pub(super) fn is_mismatch(error: &Error) -> bool {
    error.code == "BadDigest"
}

/// Why no further attempt can succeed, if the error tells that. S3 has no code of its own for SSE-C.
pub(super) fn impossibility(error: &Error) -> Option<Kind> {
    if error.status == 400 && error.message.contains("stored using a form of") {
        return Some(Kind::CLIENT_KEY);
    }
    (error.code == "InvalidObjectState").then_some(Kind::ARCHIVED)
}
