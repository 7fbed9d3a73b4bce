//! S3 metadata of an object, stored as [`Properties`] of the object.
//!
//! | property | value | known |
//! |---|---|---|
//! | `s3-etag` | the [`S3ETag`], without quotes | after the body |
//! | `s3-checksum` | the checksum that the client sent, such as `CRC32:NhCmhg==` | after the body |
//! | `s3-tagging` | the tags, in the format of the header `x-amz-tagging` | before the body |
//! | `s3-acl` | the [`Acl`], unless only the owner of the bucket may do anything | before the body |
//! | `s3-storage-class` | the storage class, unless it is the default | before the body |
//! | `s3-website-redirect` | where a website leads those who ask for the object | before the body |
//! | `s3-verbatim-NAME` | a header that is returned byte for byte, in Base64 | before the body |
//! | `s3-retention`, `s3-legal-hold` | the [lock](crate::catalog::lock) | before the body |
//! | `s3-upload` | the id of the multipart upload that created the object, if the data was copied | before the body |
//! | `s3-completed` | the same, if the object refers to the [parts](super::manifest) of the upload | before the body |
//!
//! An unfinished multipart upload has one more: `s3-upload-checksum` is the algorithm and type that the client chose. One
//! that an earlier release has begun may have `s3-upload-base` and [`s3-upload-bucket`](BucketOfUpload). If a backup key
//! has begun it, `s3-upload-backup-key` is the id of that key.
//!
//! Encrypted objects have [more](super::encryption::kept).
//!
//! The plain interface keeps these properties unchanged and does not show them.

use alloc::string::ToString as _;

use super::acl::{Acl, User};
use super::body_check::BodySums;
use super::checksum::{ChecksumAlgorithm, ObjectChecksum};
use super::encryption::{kept as encryption, kms};
use super::error::{ErrorCode, S3Error};
use super::origin::IN_UTF8;
use super::request::RequestHead;
use super::tags::Tags;
use super::upload::UploadHeaders;
use super::website::{REDIRECT, REDIRECT_HEADER};
use crate::base::checksum::Checksum;
use crate::catalog::extents::Extents;
use crate::catalog::uploads::of_bucket::BucketOfUpload;
use crate::object::etag::s3::S3ETag;
pub(crate) use crate::object::s3_properties::ACL_IS_LOGGED;
pub use crate::object::s3_properties::{ACL, STORAGE_CLASS, TAGGING, storage_class, upload};
use crate::object::s3_properties::{COMPLETED, UPLOAD, VERBATIM};
use crate::object::{ContentType, Metadata, Properties, PropertiesError};

const ETAG: &str = Properties::S3_TAG;
const CHECKSUM: &str = "s3-checksum";
const UPLOAD_CHECKSUM: &str = "s3-upload-checksum";
const UPLOAD_BACKUP_KEY: &str = "s3-upload-backup-key";
const UPLOAD_BASE: &str = "s3-upload-base";

/// The checksum that a multipart upload will get.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct UploadChecksum {
    pub algorithm: ChecksumAlgorithm,
    /// Whether it covers the checksums of the parts and not the content.
    pub is_composite: bool,
}

impl UploadChecksum {
    /// Reads the checksum that the headers of POST `?uploads` select, if any.
    ///
    /// # Errors
    /// If the algorithm or type is unknown, or if they cannot be combined.
    pub fn read(head: &RequestHead<'_>) -> Result<Option<Self>, S3Error> {
        let Some(name) = head.field("x-amz-checksum-algorithm")? else { return Ok(None) };
        let algorithm = ChecksumAlgorithm::named(&name)?;
        let can_be_composite = algorithm != ChecksumAlgorithm::Crc64Nvme;
        let can_be_whole =
            matches!(algorithm, ChecksumAlgorithm::Crc32 | ChecksumAlgorithm::Crc32c | ChecksumAlgorithm::Crc64Nvme);
        let is_composite = match head.field("x-amz-checksum-type")?.as_deref() {
            None => can_be_composite,
            Some("COMPOSITE") if can_be_composite => true,
            Some("FULL_OBJECT") if can_be_whole => false,
            Some(other) => {
                let message =
                    alloc::format!("The checksum type {} cannot be used with {}.", shortened(other), algorithm.name());
                return Err(S3Error::new(ErrorCode::InvalidRequest).with_message(message));
            }
        };
        Ok(Some(Self { algorithm, is_composite }))
    }

    /// The value of the header `x-amz-checksum-type`.
    #[must_use]
    pub const fn type_name(self) -> &'static str {
        if self.is_composite { "COMPOSITE" } else { "FULL_OBJECT" }
    }
}

fn shortened(text: &str) -> alloc::string::String {
    text.chars().take(40).collect()
}

/// Adds the selected checksum to the metadata of a new multipart upload.
///
/// # Errors
/// If the metadata becomes too large.
pub fn with_upload_checksum(metadata: Metadata, checksum: Option<UploadChecksum>) -> Result<Metadata, S3Error> {
    let Some(checksum) = checksum else { return Ok(metadata) };
    with_more(metadata, UPLOAD_CHECKSUM, &alloc::format!("{}:{}", checksum.algorithm.name(), checksum.type_name()))
}

/// The checksum that a multipart upload will get.
#[must_use]
pub fn upload_checksum(properties: &Properties) -> Option<UploadChecksum> {
    let (name, type_name) = properties.get(UPLOAD_CHECKSUM)?.split_once(':')?;
    Some(UploadChecksum { algorithm: ChecksumAlgorithm::named(name).ok()?, is_composite: type_name == "COMPOSITE" })
}

/// Records the id of the backup key that begins a multipart upload.
pub(crate) fn with_upload_backup_key(metadata: Metadata, id: &str) -> Result<Metadata, S3Error> {
    with_more(metadata, UPLOAD_BACKUP_KEY, id)
}

/// The id of the backup key that has begun a multipart upload, if one has.
pub(crate) fn upload_backup_key(properties: &Properties) -> Option<&str> {
    properties.get(UPLOAD_BACKUP_KEY)
}

/// Records the number of the version that was current when the upload was first completed, or zero if there was none.
///
/// # Errors
/// If the metadata becomes too large.
#[deprecated(note = "the catalog completes an upload in the transaction of its commit")]
pub fn with_upload_base(metadata: Metadata, version: u64) -> Result<Metadata, S3Error> {
    with_more(metadata, UPLOAD_BASE, &version.to_string())
}

/// The number recorded by [`with_upload_base`], if any.
#[must_use]
#[deprecated(note = "the catalog completes an upload in the transaction of its commit")]
pub fn upload_base(properties: &Properties) -> Option<u64> {
    properties.get(UPLOAD_BASE).and_then(crate::base::decimal::read)
}

/// The metadata of an object created by a multipart upload, based on the metadata of the upload. `extents` describes the
/// parts that the object refers to; `None` if their data is copied.
///
/// # Errors
/// If the metadata becomes too large.
pub fn of_upload(
    begun: Metadata,
    upload: &str,
    etag: &S3ETag,
    checksum: Option<&ObjectChecksum>,
    extents: Option<&Extents>,
) -> Result<Metadata, S3Error> {
    const OF_UPLOAD: [&str; 8] = [
        UPLOAD_CHECKSUM,
        UPLOAD_BACKUP_KEY,
        UPLOAD_BASE,
        BucketOfUpload::PROPERTY,
        encryption::OF_UPLOAD,
        ETAG,
        CHECKSUM,
        Properties::BUCKET_CREATED,
    ];
    let mut properties = Properties::default();
    for (name, value) in begun.properties().iter() {
        if !OF_UPLOAD.contains(&name) {
            // These were checked when the upload began. Its encryption may take them above the limit for clients.
            properties.change(name, Some(value)).map_err(too_much)?;
        }
    }
    if let Some(encryption) = begun.properties().get(encryption::OF_UPLOAD) {
        properties.change(Properties::ENCRYPTION, Some(encryption)).map_err(too_much)?;
    }
    properties.extend(&of_body(Some(etag), checksum)?).map_err(too_much)?;
    let Some(extents) = extents else { return with_more(begun.with_properties(properties), UPLOAD, upload) };
    let properties = properties.with_pieces(extents).map_err(too_much)?;
    with_more(begun.with_properties(properties), COMPLETED, upload)
}

/// The metadata of a copy that refers to the same extents as its source. The content is the same, so the copy has the
/// entity tag, the checksum and the encryption of the source.
///
/// # Errors
/// If the metadata becomes too large.
pub fn of_pieces(metadata: Metadata, source: &Properties, extents: &Extents) -> Result<Metadata, S3Error> {
    let mut properties = metadata.properties().clone();
    properties.extend(&of_body(source.own_s3_tag().as_ref(), checksum(source).as_ref())?).map_err(too_much)?;
    properties.change(Properties::ENCRYPTION, source.get(Properties::ENCRYPTION)).map_err(too_much)?;
    let properties = properties.with_pieces(extents).map_err(too_much)?;
    Ok(metadata.with_properties(properties))
}

pub(super) fn with_more(metadata: Metadata, name: &str, value: &str) -> Result<Metadata, S3Error> {
    let mut more = Properties::default();
    more.insert(name, value).map_err(too_much)?;
    let mut properties = metadata.properties().clone();
    properties.extend(&more).map_err(too_much)?;
    Ok(metadata.with_properties(properties))
}

/// Which metadata a copy takes from its own request headers and not from its source.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Directives {
    pub replaces_metadata: bool,
    pub replaces_tags: bool,
}

impl UploadHeaders {
    /// The metadata for a copy with these request headers. `content_type` and `source` come from the source object. The
    /// storage class and the redirect of a website are never copied from the source.
    #[must_use]
    pub fn of_copy(mut self, content_type: Option<&ContentType>, source: &Metadata, directives: Directives) -> Self {
        if !directives.replaces_metadata {
            let headers = Properties::HEADERS.into_iter();
            let kept = headers.filter_map(|name| Some((name, source.properties().get(name)?.to_string())));
            self.standard.retain(|(name, _)| *name == REDIRECT_HEADER);
            self.standard.extend(kept.chain(content_type.map(|value| ("content-type", value.to_string()))));
            let mut of_headers = Properties::default();
            for (name, value) in source.properties().iter().filter(|(name, _)| holds_header(name)) {
                let _fits_as_before = of_headers.set(name, value);
            }
            self.metadata = source.clone().with_properties(of_headers);
        }
        if !directives.replaces_tags {
            self.tags = tags(source.properties());
        }
        self
    }

    /// The content type and the other metadata of the object.
    ///
    /// # Errors
    /// If the metadata is too large or cannot be stored.
    pub fn into_metadata(self) -> Result<(Option<ContentType>, Metadata), S3Error> {
        let mut properties = Properties::default();
        let mut content_type = None;
        for (name, value) in &self.standard {
            if *name == "content-type" {
                let parsed = value.parse::<ContentType>();
                content_type = Some(parsed.map_err(|error| S3Error::argument(name, value, error.to_string()))?);
            } else if *name == REDIRECT_HEADER {
                properties.insert(REDIRECT, value).map_err(too_much)?;
            } else {
                properties.insert(name, value).map_err(too_much)?;
            }
        }
        if !self.tags.is_empty() {
            properties.insert(TAGGING, &self.tags.to_text()).map_err(too_much)?;
        }
        if let Some(acl) = &self.acl {
            properties.insert(ACL, &acl.to_string()).map_err(too_much)?;
            properties.change(ACL_IS_LOGGED, Some("1")).map_err(too_much)?;
        }
        if let Some(class) = self.storage_class {
            properties.insert(STORAGE_CLASS, class).map_err(too_much)?;
        }
        // Metadata that takes room here counts for the limit of clients. An origin does not.
        for (name, value) in self.metadata.properties().iter().filter(|(name, _)| holds_header(name)) {
            properties.insert(name, value).map_err(too_much)?;
        }
        self.lock.add_to(&mut properties).map_err(too_much)?;
        for name in [Properties::ORIGIN, kms::PROPERTY] {
            properties.change(name, self.metadata.properties().get(name)).map_err(too_much)?;
        }
        Ok((content_type, self.metadata.with_properties(properties)))
    }
}

/// Whether this property has a header that the ordinary fields cannot hold.
fn holds_header(property: &str) -> bool {
    property.starts_with(IN_UTF8) || property.starts_with(VERBATIM)
}

/// The properties that are known only after the body has been received.
///
/// # Errors
/// Never, because both values are short.
pub fn of_body(etag: Option<&S3ETag>, checksum: Option<&ObjectChecksum>) -> Result<Properties, S3Error> {
    let mut properties = Properties::default();
    if let Some(etag) = etag {
        properties.insert(ETAG, &etag.bare().to_string()).map_err(too_much)?;
    }
    if let Some(checksum) = checksum {
        let text = alloc::format!("{}:{checksum}", checksum.checksum.algorithm().name());
        properties.insert(CHECKSUM, &text).map_err(too_much)?;
    }
    Ok(properties)
}

impl BodySums {
    /// The entity tag of an object uploaded in one request, if its MD5 was computed.
    #[must_use]
    pub fn etag(&self) -> Option<S3ETag> {
        self.md5.map(S3ETag::Content)
    }

    /// The checksum to store with such an object.
    #[must_use]
    pub fn object_checksum(&self) -> Option<ObjectChecksum> {
        self.checksum.map(|checksum| ObjectChecksum { checksum, parts: None })
    }
}

/// The entity tag of an object with these properties and this checksum.
#[must_use]
pub fn etag(properties: &Properties, checksum: Checksum) -> S3ETag {
    properties.s3_tag().unwrap_or(S3ETag::Checksum(checksum))
}

/// The checksum that the client sent with an object, if any.
#[must_use]
pub fn checksum(properties: &Properties) -> Option<ObjectChecksum> {
    let (algorithm, text) = properties.get(CHECKSUM)?.split_once(':')?;
    ObjectChecksum::read(ChecksumAlgorithm::named(algorithm).ok()?, text).ok()
}

/// The tags that are stored with an object.
#[must_use]
pub fn tags(properties: &Properties) -> Tags {
    properties.get(TAGGING).and_then(|text| Tags::of_text(text).ok()).unwrap_or_default()
}

/// The access control list of an object. One that this release cannot read allows nothing.
#[must_use]
pub fn acl(properties: &Properties) -> Acl {
    let kept = properties.get(ACL).and_then(|text| text.parse().ok());
    kept.unwrap_or_else(|| Acl::private(User::BucketOwner))
}

pub(super) fn too_much(error: PropertiesError) -> S3Error {
    let code = match error {
        PropertiesError::TooMuch { .. } | PropertiesError::TooMuchInHeaders { .. } => ErrorCode::MetadataTooLarge,
        PropertiesError::Name { .. }
        | PropertiesError::Value { .. }
        | PropertiesError::NotUtf8 { .. }
        | PropertiesError::Twice { .. }
        | PropertiesError::AwsChunked
        | PropertiesError::Text => ErrorCode::InvalidArgument,
    };
    S3Error::new(code).with_message(error.to_string())
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::s3::checksum::S3Checksum;
    use crate::s3::request::RequestHead;

    #[test]
    fn what_is_kept_is_read_back() {
        let headers = [
            ("Content-Type", &b"text/plain"[..]),
            ("Cache-Control", b"no-store"),
            ("x-amz-tagging", b"a%20b=c%26d&e="),
            ("x-amz-storage-class", b"STANDARD_IA"),
            ("x-amz-meta-a", b"b"),
        ];
        let upload = UploadHeaders::read(&RequestHead { method: "PUT", target: b"/b/k", headers: &headers }).unwrap();
        let (content_type, metadata) = upload.clone().into_metadata().unwrap();
        assert_eq!(content_type.unwrap().as_str(), "text/plain");
        assert!(
            metadata.iter().eq([("a", "b")]) && metadata.properties().headers().eq([("cache-control", "no-store")])
        );
        assert_eq!(tags(metadata.properties()), upload.tags);
        assert_eq!(storage_class(metadata.properties()), "STANDARD_IA");
        let plain = Properties::default();
        assert!(tags(&plain).is_empty() && storage_class(&plain) == "STANDARD" && checksum(&plain).is_none());
        let blake3 = Checksum::new([7; 32]);
        assert_eq!(etag(&plain, blake3), S3ETag::Checksum(blake3));
    }

    #[test]
    fn a_copy_keeps_what_it_does_not_replace() {
        let upload = |headers: &[(&str, &[u8])]| {
            UploadHeaders::read(&RequestHead { method: "PUT", target: b"/b/k", headers }).unwrap()
        };
        let source =
            upload(&[("content-type", b"a/b"), ("expires", b"0"), ("x-amz-meta-a", b"b"), ("x-amz-tagging", b"c=d")]);
        let (content_type, metadata) = source.clone().into_metadata().unwrap();
        let new = upload(&[("content-type", b"x/y"), ("x-amz-meta-x", b"y")]);
        let copy = |replaces_metadata, replaces_tags| {
            new.clone().of_copy(content_type.as_ref(), &metadata, Directives { replaces_metadata, replaces_tags })
        };
        let (kept, replaced) = (copy(false, false), copy(true, true));
        assert_eq!(kept.clone().into_metadata(), source.into_metadata());
        assert_eq!(replaced, new);
        assert_eq!(copy(true, false).tags, kept.tags);
    }

    #[test]
    fn the_sums_of_a_body_are_read_back() {
        let crc32 = S3Checksum::read(ChecksumAlgorithm::Crc32, "NhCmhg==").unwrap();
        for parts in [None, Some(3)] {
            let (tag, sum) = (S3ETag::Content([5; 16]), ObjectChecksum { checksum: crc32, parts });
            let properties = of_body(Some(&tag), Some(&sum)).unwrap();
            assert_eq!((etag(&properties, Checksum::new([7; 32])), checksum(&properties)), (tag, Some(sum)));
            assert!(properties.headers().next().is_none());
        }
    }
}
