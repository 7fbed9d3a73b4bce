//! Listings of buckets, objects, versions and multipart uploads.

use alloc::borrow::Cow;
use alloc::string::String;
use alloc::vec::Vec;

use super::{chosen_checksum, owner};
use crate::base::name::escape::{escape_except, is_unreserved};
use crate::base::time::WallTime;
use crate::catalog::version_listing::ListedContent;
use crate::object::etag::s3::S3ETag;
use crate::object::origin::Origin;
use crate::object::{Bucket, Version};
use crate::s3::call::{
    ListBuckets, ListObjects, ListStart, ListUploads, ListVersions, Owner, UploadId, VersionId, continuation_token,
};
use crate::s3::checksum::ChecksumAlgorithm;
use crate::s3::kept::UploadChecksum;
use crate::s3::time::XmlTime;
use crate::s3::timestamp::Timestamp;
use crate::s3::xml::{Element, NAMESPACE};

/// One page of a listing.
#[derive(Debug, Clone, Copy)]
pub struct Page<'a, T, N = &'a str> {
    /// Sorted by key.
    pub entries: &'a [T],
    /// The common prefixes, sorted. Each stands for many keys.
    pub prefixes: &'a [String],
    /// The position where the next page continues, if there is one.
    pub next: Option<N>,
}

/// A bucket in a listing.
#[derive(Debug, Clone, Copy)]
pub struct ListedBucket<'a> {
    pub name: &'a Bucket,
    pub created: WallTime,
}

/// An object in a listing.
#[derive(Debug, Clone, Copy)]
pub struct ListedObject<'a> {
    pub key: &'a str,
    pub last_modified: WallTime,
    pub etag: S3ETag,
    pub size_bytes: u64,
    pub checksum: Option<ChecksumAlgorithm>,
    pub storage_class: &'a str,
}

/// A version in a listing, or a delete marker.
#[derive(Debug, Clone, Copy)]
pub struct ListedVersion<'a> {
    pub key: &'a str,
    pub version: &'a VersionId,
    pub is_latest: bool,
    pub last_modified: WallTime,
    /// `None` for a delete marker.
    pub content: Option<ListedContent>,
}

/// What MinIO's listings with `metadata=true` add to an entry.
#[derive(Debug, Default)]
pub(crate) struct ListedMetadata {
    /// Each name begins with a letter.
    pub(crate) headers: Vec<(String, String)>,
    /// As in a query.
    pub(crate) tags: Option<String>,
}

/// What a listing of versions knows about where an entry is from.
#[derive(Debug, Clone, Copy, Default)]
pub(crate) struct ListedOrigin<'a> {
    /// Whether the entry has an origin.
    pub(crate) exists: bool,
    /// Its own number and its origin, if the client has asked for them.
    pub(crate) told: Option<(Version, Option<&'a Origin>)>,
}

/// The time of an origin stays as exact as its first store has listed it.
fn write_time(entry: &mut Element<'_>, time: WallTime, has_origin: bool) {
    if has_origin {
        entry.shown("LastModified", Timestamp(time));
    } else {
        entry.shown("LastModified", XmlTime(time));
    }
}

fn write_metadata(entry: &mut Element<'_>, metadata: Option<&ListedMetadata>) {
    let Some(ListedMetadata { headers, tags }) = metadata else { return };
    // The name of a header becomes that of an element, where nothing can be escaped.
    let fits = |name: &str| name.bytes().all(|byte| byte.is_ascii_alphanumeric() || b"-_.".contains(&byte));
    if !headers.is_empty() {
        entry.nested("UserMetadata", |all| {
            headers.iter().filter(|(name, _)| fits(name)).for_each(|(name, value)| all.text(name, value));
        });
    }
    entry.optional("UserTags", tags.as_deref().filter(|tags| !tags.is_empty()));
}

/// The position where the next page of versions continues.
#[derive(Debug, Clone, Copy)]
pub struct NextVersions<'a> {
    pub key: &'a str,
    pub version: Option<&'a VersionId>,
}

/// An unfinished multipart upload in a listing.
#[derive(Debug, Clone, Copy)]
pub struct ListedUpload<'a> {
    pub key: &'a str,
    pub upload: &'a UploadId,
    pub initiated: WallTime,
    /// Who has begun it, and will own the object.
    pub by: &'a Owner,
    pub storage_class: &'a str,
}

impl ListBuckets {
    /// The XML response. `next` is the last bucket on this page, if there are more.
    #[must_use]
    pub fn answer(&self, region: &str, by: &Owner, buckets: &[ListedBucket<'_>], next: Option<&Bucket>) -> String {
        Element::document("ListAllMyBucketsResult", Some(NAMESPACE), |root| {
            root.owner("Owner", by);
            root.nested("Buckets", |list| {
                for bucket in buckets {
                    list.nested("Bucket", |element| {
                        element.text("Name", bucket.name.as_str());
                        element.shown("CreationDate", XmlTime(bucket.created));
                        element.text("BucketRegion", region);
                    });
                }
            });
            root.optional("Prefix", Some(&*self.prefix).filter(|prefix| !prefix.is_empty()));
            root.optional("ContinuationToken", next.map(|last| continuation_token(last.as_str())).as_deref());
        })
    }
}

impl ListObjects {
    /// The XML response, in the requested version of the format. Always pass the owner; the request decides whether it
    /// is included.
    #[must_use]
    pub fn answer(&self, bucket: &Bucket, by: &Owner, page: &Page<'_, ListedObject<'_>>) -> String {
        self.answer_with(bucket, by, page, &[], &[])
    }

    /// `metadata` and `origins` are empty, or have an item for each entry.
    pub(crate) fn answer_with(
        &self,
        bucket: &Bucket,
        by: &Owner,
        page: &Page<'_, ListedObject<'_>>,
        metadata: &[ListedMetadata],
        origins: &[bool],
    ) -> String {
        let (mut metadata, mut origins) = (metadata.iter(), origins.iter().copied());
        let encode = Encode { url: self.url_encoded };
        let by = self.fetch_owner.then_some(by);
        Element::document("ListBucketResult", Some(NAMESPACE), |root| {
            root.text("Name", bucket.as_str());
            let prefix = match &self.start {
                ListStart::V1 { .. } => encode.unless_plain(&self.prefix),
                ListStart::V2 { .. } => encode.text(&self.prefix),
            };
            root.text("Prefix", &prefix);
            match &self.start {
                ListStart::V1 { marker } => {
                    root.text("Marker", &encode.text(marker));
                    // Without a delimiter, the last key is the marker, and clients take it from there.
                    let next = page.next.filter(|_| self.delimiter.is_some());
                    root.optional("NextMarker", next.map(|next| encode.text(next)).as_deref());
                }
                ListStart::V2 { start_after, continuation } => {
                    root.optional("StartAfter", start_after.as_deref().map(|text| encode.text(text)).as_deref());
                    root.optional("ContinuationToken", continuation.as_deref().map(continuation_token).as_deref());
                    root.optional("NextContinuationToken", page.next.map(continuation_token).as_deref());
                    root.shown("KeyCount", page.entries.len() + page.prefixes.len());
                }
            }
            root.shown("MaxKeys", self.max_keys);
            root.optional("Delimiter", self.delimiter.as_deref().map(|text| encode.text(text)).as_deref());
            root.optional("EncodingType", encode.name());
            root.shown("IsTruncated", page.next.is_some());
            for object in page.entries {
                root.nested("Contents", |element| {
                    element.text("Key", &encode.text(object.key));
                    write_time(element, object.last_modified, origins.next().unwrap_or(false));
                    element.shown("ETag", object.etag);
                    element.optional("ChecksumAlgorithm", object.checksum.map(ChecksumAlgorithm::name));
                    element.shown("Size", object.size_bytes);
                    owner(element, by);
                    element.text("StorageClass", object.storage_class);
                    write_metadata(element, metadata.next());
                });
            }
            encode.prefixes(root, page.prefixes);
        })
    }
}

impl ListVersions {
    /// The XML response.
    #[must_use]
    pub fn answer(&self, bucket: &Bucket, by: &Owner, page: &Page<'_, ListedVersion<'_>, NextVersions<'_>>) -> String {
        self.answer_with(bucket, by, page, &[], &[])
    }

    /// `metadata` and `origins` are empty, or have an item for each entry.
    pub(crate) fn answer_with(
        &self,
        bucket: &Bucket,
        by: &Owner,
        page: &Page<'_, ListedVersion<'_>, NextVersions<'_>>,
        metadata: &[ListedMetadata],
        origins: &[ListedOrigin<'_>],
    ) -> String {
        let (mut metadata, mut origins) = (metadata.iter(), origins.iter().copied());
        let encode = Encode { url: self.url_encoded };
        Element::document("ListVersionsResult", Some(NAMESPACE), |root| {
            root.text("Name", bucket.as_str());
            root.text("Prefix", &encode.text(&self.prefix));
            root.text("KeyMarker", &encode.text(self.key_marker.as_deref().unwrap_or_default()));
            root.text("VersionIdMarker", self.version_marker.as_ref().map(VersionId::as_str).unwrap_or_default());
            root.optional("NextKeyMarker", page.next.map(|next| encode.text(next.key)).as_deref());
            let next = page.next.and_then(|next| next.version);
            root.optional("NextVersionIdMarker", next.map(VersionId::as_str));
            root.shown("MaxKeys", self.max_keys);
            root.optional("Delimiter", self.delimiter.as_deref().map(|text| encode.text(text)).as_deref());
            root.optional("EncodingType", encode.name());
            root.shown("IsTruncated", page.next.is_some());
            for version in page.entries {
                root.nested(if version.content.is_some() { "Version" } else { "DeleteMarker" }, |element| {
                    element.text("Key", &encode.text(version.key));
                    element.text("VersionId", version.version.as_str());
                    element.shown("IsLatest", version.is_latest);
                    let ListedOrigin { exists, told } = origins.next().unwrap_or_default();
                    write_time(element, version.last_modified, exists);
                    if let Some((number, origin)) = told {
                        element.shown("LodeNumber", number);
                        origin.iter().for_each(|origin| element.shown("LodeOrigin", origin));
                    }
                    if let Some(content) = version.content {
                        element.shown("ETag", content.s3_tag);
                        element.shown("Size", content.size_bytes);
                        element.text("StorageClass", content.storage_class);
                    }
                    element.owner("Owner", by);
                    write_metadata(element, metadata.next());
                });
            }
            encode.prefixes(root, page.prefixes);
        })
    }
}

impl ListUploads {
    /// The XML response. `next` is the last upload on this page, if there are more.
    #[must_use]
    pub fn answer(&self, bucket: &Bucket, page: &Page<'_, ListedUpload<'_>, (&str, Option<&UploadId>)>) -> String {
        self.answer_with_details(bucket, page, &[])
    }

    /// `details` are the chosen checksums and the origins of the uploads on the page, in the same order.
    pub(in crate::s3) fn answer_with_details(
        &self,
        bucket: &Bucket,
        page: &Page<'_, ListedUpload<'_>, (&str, Option<&UploadId>)>,
        details: &[(Option<UploadChecksum>, Option<&str>)],
    ) -> String {
        let encode = Encode { url: self.url_encoded };
        Element::document("ListMultipartUploadsResult", Some(NAMESPACE), |root| {
            root.text("Bucket", bucket.as_str());
            root.text("KeyMarker", &encode.text(self.key_marker.as_deref().unwrap_or_default()));
            root.text("UploadIdMarker", self.upload_marker.as_ref().map(UploadId::as_str).unwrap_or_default());
            root.optional("NextKeyMarker", page.next.map(|(key, _)| encode.text(key)).as_deref());
            root.optional("NextUploadIdMarker", page.next.and_then(|(_, upload)| upload).map(UploadId::as_str));
            root.text("Prefix", &encode.text(&self.prefix));
            root.optional("Delimiter", self.delimiter.as_deref().map(|text| encode.text(text)).as_deref());
            root.optional("EncodingType", encode.name());
            root.shown("MaxUploads", self.max_uploads);
            root.shown("IsTruncated", page.next.is_some());
            for (at, upload) in page.entries.iter().enumerate() {
                root.nested("Upload", |element| {
                    element.text("Key", &encode.text(upload.key));
                    element.text("UploadId", upload.upload.as_str());
                    element.owner("Initiator", upload.by);
                    element.owner("Owner", upload.by);
                    element.text("StorageClass", upload.storage_class);
                    element.shown("Initiated", XmlTime(upload.initiated));
                    let (checksum, origin) = details.get(at).copied().unwrap_or_default();
                    chosen_checksum(element, checksum);
                    element.optional("LodeOrigin", origin);
                });
            }
            encode.prefixes(root, page.prefixes);
        })
    }
}

/// How to write keys.
#[derive(Clone, Copy)]
struct Encode {
    url: bool,
}

impl Encode {
    fn text(self, text: &str) -> Cow<'_, str> {
        let stays = |byte| is_unreserved(byte) || byte == b'/';
        if !self.url || text.bytes().all(stays) {
            return Cow::Borrowed(text);
        }
        Cow::Owned(escape_except(text.as_bytes(), stays))
    }

    /// Escapes a text only if it would not survive otherwise. boto3 unescapes every text of a listing in version 1
    /// except the prefix of the request, and other clients unescape that, too. Both read the right text if it is not
    /// escaped.
    fn unless_plain(self, text: &str) -> Cow<'_, str> {
        let is_plain = |character: char| match character {
            '\t' | '\n' | '\r' => true,
            '%' | '+' | '\u{fffe}' | '\u{ffff}' => false,
            _ => !character.is_control(),
        };
        if text.chars().all(is_plain) { Cow::Borrowed(text) } else { self.text(text) }
    }

    fn name(self) -> Option<&'static str> {
        self.url.then_some("url")
    }

    fn prefixes(self, root: &mut Element<'_>, prefixes: &[String]) {
        for prefix in prefixes {
            root.nested("CommonPrefixes", |element| element.text("Prefix", &self.text(prefix)));
        }
    }
}
