//! The headers of an object that S3 returns byte for byte, because Lode's ordinary fields cannot hold them.
//!
//! These are MinIO's `x-minio-meta-*`, and those headers of an imported or replicated version that [`header_text`] would change.
//! Each has the property `s3-verbatim-NAME`, with its value in Base64. The HTTP API and events can carry only text, so they show
//! what the ordinary fields have.

use alloc::format;
use alloc::vec::Vec;

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;

use super::error::{ErrorCode, S3Error};
use super::request::RequestHead;
use super::upload::META;
use super::{header_text, kept};
use crate::object::s3_properties::{self, VERBATIM};
use crate::object::{ContentType, Properties};

/// MinIO stores and returns headers with this prefix like those with `x-amz-meta-`.
pub(crate) const MINIO_META: &str = "x-minio-meta-";

pub(crate) struct Header<'a> {
    /// In lower case.
    pub(crate) name: &'a str,
    pub(crate) value: Vec<u8>,
}

/// The verbatim headers of an object with these properties.
pub(crate) fn headers(properties: &Properties) -> impl Iterator<Item = Header<'_>> {
    s3_properties::verbatim(properties)
        .filter_map(|(name, value)| Some(Header { name, value: STANDARD.decode(value).ok()? }))
}

/// Whether a response can carry this value.
pub(crate) fn is_sendable(value: &[u8]) -> bool {
    value.iter().all(|byte| !byte.is_ascii_control() || *byte == b'\t')
}

/// Whether this header of a version with an origin would come back changed, unless it is stored verbatim.
pub(super) fn is_needed(name: &str, value: &[u8]) -> bool {
    let name = name.to_ascii_lowercase();
    let is_metadata = name.starts_with(META);
    let is_content_type = name == "content-type";
    if !is_metadata && !is_content_type && !Properties::HEADERS.contains(&name.as_str()) {
        return false;
    }
    match str::from_utf8(value) {
        Err(_) => true,
        Ok(text) if is_metadata => text.contains(char::is_control),
        Ok(text) if is_content_type => !text.is_empty() && text.parse::<ContentType>().is_err(),
        Ok(text) => header_text::to_send(text) != text,
    }
}

pub(super) fn insert(properties: &mut Properties, name: &str, value: &[u8]) -> Result<(), S3Error> {
    if !is_sendable(value) {
        let message = format!("The value of {name:.80} has control characters. Encode them.");
        return Err(S3Error::new(ErrorCode::InvalidArgument).with_message(message));
    }
    properties.insert(&format!("{VERBATIM}{name}"), &STANDARD.encode(value.trim_ascii())).map_err(kept::too_much)
}

/// The properties for the `x-minio-meta-*` of an upload, which may be headers or in the query of a presigned URL.
pub(super) fn read_minio_metadata(head: &RequestHead<'_>) -> Result<Properties, S3Error> {
    let mut properties = Properties::default();
    for name in head.names_with(MINIO_META) {
        let sent: Vec<_> = head.values(&name).collect();
        if sent.is_empty() {
            insert(&mut properties, &name, head.parameter(&name)?.unwrap_or_default().as_bytes())?;
        } else {
            insert(&mut properties, &name, &sent.join(&b','))?;
        }
    }
    Ok(properties)
}
