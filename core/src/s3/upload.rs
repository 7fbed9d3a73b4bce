//! The headers that describe an object in an upload: PUT, POST `?uploads`, and copies that replace the metadata of
//! their source.

use alloc::string::{String, ToString as _};
use alloc::vec::Vec;

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;

use super::acl::Acl;
use super::error::{ErrorCode, S3Error};
use super::request::RequestHead;
use super::tags::Tags;
use super::website::{REDIRECT_HEADER, check_redirect};
use super::{header_text, verbatim};
use crate::catalog::Lock;
use crate::object::s3_properties::STORAGE_CLASSES;
pub use crate::object::s3_properties::{DEFAULT_STORAGE_CLASS, storage_class_named};
use crate::object::{Metadata, MetadataError};

/// The content type of an object that was uploaded without one.
pub const DEFAULT_CONTENT_TYPE: &str = "binary/octet-stream";

/// The metadata that is stored with an object and returned with it. All values are valid header values.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct UploadHeaders {
    /// Those of `cache-control`, `content-disposition`, `content-encoding`, `content-language`, `content-type`,
    /// `expires` and `x-amz-website-redirect-location` that the client sent. Names are in lower case.
    pub standard: Vec<(&'static str, String)>,
    /// The `x-amz-meta-*` headers, without that prefix.
    pub metadata: Metadata,
    pub tags: Tags,
    /// An S3 storage class; `None` for [`DEFAULT_STORAGE_CLASS`]. All classes are stored the same way.
    pub storage_class: Option<&'static str>,
    /// Only for a bucket that has [locks](crate::catalog::lock).
    pub lock: Lock,
    /// Decided by the [guard](super::access::BucketGuard::acl_of_new) of the bucket. `None` if only the owner of the bucket
    /// may do anything.
    pub acl: Option<Acl>,
}

const STANDARD_HEADERS: [&str; 6] =
    ["cache-control", "content-disposition", "content-encoding", "content-language", "content-type", "expires"];

impl UploadHeaders {
    /// Reads the headers of an upload, except those about [encryption](super::encryption::Requested).
    ///
    /// # Errors
    /// If a header is malformed, or if there is too much metadata.
    pub fn read(head: &RequestHead<'_>) -> Result<Self, S3Error> {
        let mut standard = Vec::new();
        // In the query of links with signature version 2, `Expires` is the end of the link.
        let is_version_2 = head.parameter("awsaccesskeyid")?.is_some();
        for name in STANDARD_HEADERS {
            if name == "expires" && is_version_2 && head.header(name)?.is_none() {
                continue;
            }
            let Some(value) = value_of(head, name)? else { continue };
            let value = if name == "content-encoding" { without_chunking(&value) } else { value };
            let value = header_text::of_standard(name, &value);
            if !value.is_empty() {
                standard.push((name, value));
            }
        }
        if let Some(location) = head.field(REDIRECT_HEADER)? {
            check_redirect(&location)?;
            standard.push((REDIRECT_HEADER, location.into_owned()));
        }
        let mut metadata = Metadata::default().with_properties(verbatim::read_minio_metadata(head)?);
        for name in head.names_with(META) {
            let value = header_text::of_metadata(value_of(head, &name)?.unwrap_or_default());
            metadata
                .insert(name.get(META.len()..).unwrap_or_default(), &value)
                .map_err(|error| metadata_error(&error))?;
        }
        let (tags, storage_class, lock) = (Tags::of_upload(head)?, storage_class(head)?, Lock::of_upload(head)?);
        Ok(Self { standard, metadata, tags, storage_class, lock, acl: None })
    }
}

pub(super) const META: &str = "x-amz-meta-";

/// Reads the MD5 of the body from the header `Content-MD5`, or from the query of a presigned URL.
///
/// # Errors
/// `InvalidDigest` if the value is not an MD5.
pub fn content_md5(head: &RequestHead<'_>) -> Result<Option<[u8; 16]>, S3Error> {
    let Some(text) = head.field("content-md5")? else { return Ok(None) };
    let md5 = STANDARD.decode(&*text).ok().and_then(|bytes| <[u8; 16]>::try_from(bytes).ok());
    md5.map(Some).ok_or_else(|| S3Error::new(ErrorCode::InvalidDigest).with("Content-MD5", text.to_string()))
}

/// Whether a copy takes its metadata or tags from its own request headers and not from its source. `directive` is
/// `x-amz-metadata-directive` or `x-amz-tagging-directive`.
///
/// # Errors
/// If the value is neither `COPY` nor `REPLACE`.
pub fn replaces(head: &RequestHead<'_>, directive: &'static str) -> Result<bool, S3Error> {
    match head.field(directive)?.as_deref() {
        None | Some("COPY") => Ok(false),
        Some("REPLACE") => Ok(true),
        Some(other) => Err(S3Error::argument(directive, other, "The directive must be COPY or REPLACE.")),
    }
}

fn storage_class(head: &RequestHead<'_>) -> Result<Option<&'static str>, S3Error> {
    match head.field("x-amz-storage-class")?.as_deref() {
        None | Some("" | DEFAULT_STORAGE_CLASS) => Ok(None),
        Some(name) => {
            let class = STORAGE_CLASSES.into_iter().find(|class| *class == name);
            class.map(Some).ok_or_else(|| ErrorCode::InvalidStorageClass.into())
        }
    }
}

/// Removes `aws-chunked`, which describes the transfer and not the object. The rest stays as the client wrote it.
fn without_chunking(value: &str) -> String {
    let is_of_object = |coding: &&str| !["", "aws-chunked"].contains(&&*coding.trim().to_ascii_lowercase());
    let codings: Vec<_> = value.split(',').filter(is_of_object).collect();
    codings.join(",").trim().to_string()
}

/// The value of a header, or of the query parameter with this name in a presigned URL. Repeated headers are joined with
/// commas.
fn value_of(head: &RequestHead<'_>, name: &str) -> Result<Option<String>, S3Error> {
    let sent: Vec<_> = head.values(name).collect();
    let value = if sent.is_empty() {
        let Some(value) = head.parameter(name)? else { return Ok(None) };
        value.into_owned()
    } else {
        header_text::of_bytes(sent.join(&b','))
    };
    Ok(Some(value.trim_matches([' ', '\t']).to_string()))
}

fn metadata_error(error: &MetadataError) -> S3Error {
    let code = match error {
        MetadataError::TooMuch { .. } => ErrorCode::MetadataTooLarge,
        MetadataError::ContentType
        | MetadataError::Name { .. }
        | MetadataError::Value { .. }
        | MetadataError::Twice { .. } => ErrorCode::InvalidArgument,
    };
    S3Error::new(code).with_message(error.to_string())
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::s3::samples::Sample;

    fn read(headers: &[(&str, &[u8])]) -> Result<UploadHeaders, ErrorCode> {
        UploadHeaders::read(&RequestHead { method: "PUT", target: b"/b/k", headers }).map_err(|error| error.code())
    }

    #[test]
    fn what_boto3_sends_is_kept() {
        let upload = UploadHeaders::read(&Sample::named("put with metadata that holds runs of spaces").head()).unwrap();
        assert_eq!(upload.standard, [("content-type", "text/plain; charset=utf-8".to_string())]);
        assert!(upload.metadata.iter().eq([("empty", ""), ("note", "two  spaces   and = signs")]));
        assert!(upload.tags.iter().eq([("a", "b"), ("c", "d e")]));
        let streamed = UploadHeaders::read(&Sample::named("over TLS, a trailer").head()).unwrap();
        assert_eq!(streamed, UploadHeaders::default());
        for what in ["presigned with version 2, put", "presigned put with metadata"] {
            let mut sample = Sample::named(what);
            let upload = UploadHeaders::read(&sample.head()).unwrap();
            assert!(upload.metadata.iter().any(|pair| pair == ("x", "y  z")), "{what}");
            sample.headers.clear();
            let has_parameters = what.contains("version 2");
            assert_eq!(!UploadHeaders::read(&sample.head()).unwrap().metadata.is_empty(), has_parameters, "{what}");
        }
    }

    #[test]
    fn headers_are_given_back_as_s3_does() {
        let headers = [
            ("x-amz-meta-a", "é".as_bytes()),
            ("X-Amz-Meta-B", b"1"),
            ("x-amz-meta-b", b"2"),
            ("Content-Encoding", b"aws-chunked,gzip"),
            ("x-amz-storage-class", b"GLACIER"),
            ("x-amz-acl", b"private"),
        ];
        let upload = read(&headers).unwrap();
        assert!(upload.metadata.iter().eq([("a", "=?UTF-8?B?w6k=?="), ("b", "1,2")]));
        assert_eq!(
            (upload.standard, upload.storage_class),
            (alloc::vec![("content-encoding", "gzip".into())], Some("GLACIER"))
        );
    }

    #[test]
    fn a_coding_is_kept_unless_it_is_that_of_the_transfer() {
        for (sent, kept) in [
            ("deflate, gzip", "deflate, gzip"),
            ("AWS-chunked, gzip", "gzip"),
            ("deflate, aws-chunked,gzip", "deflate,gzip"),
            ("aws-chunked, aws-chunked", ""),
        ] {
            assert_eq!(without_chunking(sent), kept);
        }
    }

    #[test]
    fn what_cannot_be_heeded_is_refused() {
        let long = [b'a'; 2048];
        for (name, value, code) in [
            ("x-amz-meta-a", &long[..], ErrorCode::MetadataTooLarge),
            ("x-amz-meta-a b", b"", ErrorCode::InvalidArgument),
            ("x-amz-storage-class", b"COLD", ErrorCode::InvalidStorageClass),
            ("x-amz-object-lock-mode", b"GOVERNANCE", ErrorCode::InvalidArgument),
        ] {
            assert_eq!(read(&[(name, value)]), Err(code), "{name}");
        }
    }

    #[test]
    fn a_digest_has_sixteen_bytes() {
        let md5 = |value: &str| {
            let headers = [("Content-MD5", value.as_bytes())];
            content_md5(&RequestHead { method: "PUT", target: b"/", headers: &headers }).map_err(|error| error.code())
        };
        assert_eq!(md5("1B2M2Y8AsgTpgAmY7PhCfg==").unwrap().map(|md5| md5[0]), Some(0xd4));
        for wrong in ["", "AAAA", "YWJyYWNhZGFicmE=", "d41d8cd98f00b204e9800998ecf8427e"] {
            assert_eq!(md5(wrong), Err(ErrorCode::InvalidDigest), "{wrong}");
        }
    }
}
