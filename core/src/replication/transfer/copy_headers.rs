//! Chooses the headers that give a copy everything that its original has besides the content.

use alloc::boxed::Box;
use alloc::string::{String, ToString as _};
use alloc::vec::Vec;

use super::Transfer;
use crate::object::origin::{Origin, Way};
use crate::object::s3_properties::STORAGE_CLASSES;
use crate::object::{MAX_METADATA_BYTES, Properties};
use crate::replication::headers::{
    DISPUTED_METADATA, ENCRYPTION, LOST_METADATA, METADATA_PREFIX, MISSING_METADATA, ORIGIN_METADATA, PLAIN_METADATA,
    is_kms, metadata_bytes, needs_encryption, trim_metadata,
};
use crate::replication::version_address;
use crate::s3::client::{Error, Headers};
use crate::s3::encryption::kms;
use crate::s3::header_text;
use crate::s3::origin::{KMS_KEY, ORIGIN};
use crate::s3::verbatim::MINIO_META;

const LOST: &str = "it was copied without its metadata and its ETag, because its fs.json is damaged";

const DISPUTED: &str =
    "it was copied, but MinIO's disks disagree about its metadata, its tags or its lock. Check these";

const CURRENT_ONLY: &str = "it was copied without its version ID and any older versions, because its bucket has no versioning \
    setting. Enable versioning at the source, and import into a new bucket";

const TRIMMED: &str = "it was copied without its largest metadata entries";

const WITHHELD: &str = "it was copied without some metadata entries that the source cannot send";

impl Transfer<'_> {
    /// Returns the headers for the write of the copy. `head` is the source's response to a GET or HEAD of the original.
    pub(super) async fn copy_headers(&self, head: &Headers) -> Result<Headers, Error> {
        let mirror = self.mirror;
        let mut headers = self.translate_headers(head);
        if self.trims_metadata {
            trim_metadata(&mut headers);
        }
        self.add_origin(head, &mut headers);
        // Amazon encrypts every object, so the copy gets a mark if its original is not encrypted.
        let has_room = metadata_bytes(&headers) + PLAIN_METADATA.len() < MAX_METADATA_BYTES;
        if mirror.target.is_amazon() && head.get(ENCRYPTION).is_none() && has_room {
            headers.push(PLAIN_METADATA, "1");
        }
        let attributes = mirror.source.attributes(version_address(&mirror.source, self.version), head).await?;
        match mirror.rules.way {
            Way::Import => attributes.add_to(&mut headers),
            Way::Replica => Box::pin(mirror.fit_to_target(&mut headers, attributes)).await?,
        }
        Ok(headers)
    }

    /// Picks the response headers that describe the object, in the form in which the target needs them.
    fn translate_headers(&self, head: &Headers) -> Headers {
        let mirror = self.mirror;
        let is_folder_at_other_store = !mirror.is_target_lode() && self.version.key.ends_with('/');
        // Other stores refuse bytes that are not UTF-8, or read them in a way of their own.
        let takes_any_header = mirror.keeps_any_header();
        let mut headers = Headers::default();
        for (name, value) in &head.0 {
            match name.as_str() {
                // The original is itself a copy. These entries are ours, and not the user's.
                ORIGIN_METADATA | PLAIN_METADATA => {}
                ENCRYPTION if mirror.rules.import.allows_unencrypted => {}
                // Amazon encrypts every object, but this one has our mark that its original was not encrypted.
                ENCRYPTION if mirror.source.is_amazon() && !needs_encryption(head) => {}
                // Any other encryption, including SSE-KMS, becomes SSE-S3.
                ENCRYPTION => headers.push(name, "AES256"),
                // SeaweedFS leaves a folder with a content type out of its listing of versions, and this type says nothing.
                "content-type" if is_folder_at_other_store && value.ends_with("octet-stream") => {}
                "content-type" | "x-amz-website-redirect-location" => headers.push(name, value),
                "x-amz-storage-class" if mirror.is_target_lode() && STORAGE_CLASSES.contains(&value.as_str()) => {
                    headers.push(name, value);
                }
                // Some stores keep the framing of the upload as if it were an encoding of the content.
                "content-encoding" if value.contains("aws-chunked") => {
                    let encodings: Vec<_> =
                        value.split(',').map(str::trim).filter(|encoding| *encoding != "aws-chunked").collect();
                    if !encodings.is_empty() {
                        headers.push(name, encodings.join(","));
                    }
                }
                Headers::NOT_UTF8 if takes_any_header => headers.push(name, value),
                name if name.starts_with(MINIO_META) => headers.push(name, value),
                name if name.starts_with(METADATA_PREFIX) && !mirror.is_target_lode() => {
                    let bytes = head.bytes_of(name, value);
                    let is_refused = !takes_any_header && str::from_utf8(&bytes).is_err();
                    // Amazon would read raw UTF-8 as Latin-1.
                    if mirror.target.is_amazon() || is_refused || has_unusual_space(&bytes) {
                        headers.push(name, header_text::of_foreign_metadata(&bytes));
                    } else {
                        headers.push(name, value);
                    }
                }
                name if name.starts_with(METADATA_PREFIX) || Properties::HEADERS.contains(&name) => {
                    headers.push(name, value);
                }
                _ => {}
            }
        }
        headers
    }

    /// Adds the [origin](crate::object::origin), by which later runs recognize the copy. Lode has a header for it. Other stores get
    /// it as user-defined metadata, if there is room.
    fn add_origin(&self, head: &Headers, headers: &mut Headers) {
        let origin = Origin { was_kms: is_kms(head), ..self.origin() }.to_string();
        if self.mirror.is_target_lode() {
            headers.push(ORIGIN, origin);
            if let Some(id) = head.get(kms::KEY_ID).filter(|_| headers.get(ENCRYPTION).is_some()) {
                headers.push(KMS_KEY, id);
            }
            return;
        }
        let metadata = headers.0.iter().filter(|(name, _)| name.starts_with(METADATA_PREFIX));
        let bytes_with_prefixes: usize = metadata.map(|(name, value)| name.len() + value.len()).sum();
        if bytes_with_prefixes + ORIGIN_METADATA.len() + origin.len() <= MAX_METADATA_BYTES {
            headers.push(ORIGIN_METADATA, origin);
        }
    }

    /// Returns a message for the operator if the copy's headers differ from those that the source has stored.
    pub(super) fn alteration(&self, head: &Headers) -> Option<&'static str> {
        let source = &self.mirror.source;
        let has_version_id = head.get("x-amz-version-id").is_some_and(|id| id != "null");
        if self.trims_metadata {
            Some(TRIMMED)
        } else if head.get(MISSING_METADATA).is_some_and(|count| count != "0") {
            Some(WITHHELD)
        } else if head.get(LOST_METADATA).is_some() {
            Some(LOST)
        } else if head.get(DISPUTED_METADATA).is_some() {
            Some(DISPUTED)
        } else if has_version_id && source.is_minio() && source.versioning.is_none() && !source.is_limited() {
            Some(CURRENT_ONLY)
        } else {
            None
        }
    }
}

/// Whether the value has white space beyond ASCII. MinIO signs that as a plain space, so it would refuse our signature.
fn has_unusual_space(value: &[u8]) -> bool {
    String::from_utf8_lossy(value).chars().any(|character| character.is_whitespace() && !character.is_ascii())
}
