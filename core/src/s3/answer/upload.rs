//! Responses about multipart uploads and object attributes.

use alloc::string::String;

use super::chosen_checksum;
use crate::base::time::WallTime;
use crate::object::ObjectPath;
use crate::object::etag::s3::S3ETag;
use crate::s3::call::{Owner, UploadId};
use crate::s3::checksum::{ObjectChecksum, S3Checksum};
use crate::s3::error::S3Error;
use crate::s3::kept::UploadChecksum;
use crate::s3::request::RequestHead;
use crate::s3::time::XmlTime;
use crate::s3::xml::{Element, NAMESPACE};

/// A part of a multipart upload, or of an object created from one.
#[derive(Debug, Clone, Copy)]
pub struct ListedPart {
    pub number: u16,
    pub last_modified: WallTime,
    pub etag: S3ETag,
    pub size_bytes: u64,
    pub checksum: Option<S3Checksum>,
}

/// A page of parts, sorted by number.
#[derive(Debug, Clone, Copy)]
pub struct ObjectPartsPage<'a> {
    pub parts: &'a [ListedPart],
    /// The client asked only for parts after this one.
    pub marker: u32,
    /// The maximum number of parts that the client asked for.
    pub max_parts: usize,
    /// Whether there are more parts after this page.
    pub is_truncated: bool,
}

/// The attributes of an object.
#[derive(Debug, Clone, Copy)]
pub struct Attributes<'a> {
    pub etag: S3ETag,
    pub size_bytes: u64,
    pub checksum: Option<ObjectChecksum>,
    pub storage_class: &'a str,
    /// The number of parts and a page of them; `None` if the object was not a multipart upload.
    pub parts: Option<(u16, ObjectPartsPage<'a>)>,
}

/// The response after a multipart upload was started.
#[must_use]
pub fn upload_created(path: &ObjectPath, upload: &UploadId) -> String {
    Element::document("InitiateMultipartUploadResult", Some(NAMESPACE), |root| {
        root.text("Bucket", path.bucket.as_str());
        root.text("Key", path.key.as_str());
        root.text("UploadId", upload.as_str());
    })
}

/// The response after a multipart upload was completed. `location` is the URL of the object.
#[must_use]
pub fn upload_completed(location: &str, path: &ObjectPath, etag: &S3ETag, checksum: Option<&ObjectChecksum>) -> String {
    Element::document("CompleteMultipartUploadResult", Some(NAMESPACE), |root| {
        root.text("Location", location);
        root.text("Bucket", path.bucket.as_str());
        root.text("Key", path.key.as_str());
        root.shown("ETag", etag);
        if let Some(checksum) = checksum {
            root.shown(checksum.checksum.algorithm().element(), checksum);
            root.text("ChecksumType", checksum.type_name());
        }
    })
}

/// The parts that an upload has so far.
#[must_use]
pub fn parts(
    path: &ObjectPath,
    upload: &UploadId,
    by: &Owner,
    storage_class: &str,
    page: &ObjectPartsPage<'_>,
) -> String {
    parts_with_checksum(path, upload, by, storage_class, None, page)
}

/// Like [`parts`], with the checksum that the client has chosen for the upload.
#[must_use]
pub fn parts_with_checksum(
    path: &ObjectPath,
    upload: &UploadId,
    by: &Owner,
    storage_class: &str,
    chosen: Option<UploadChecksum>,
    page: &ObjectPartsPage<'_>,
) -> String {
    Element::document("ListPartsResult", Some(NAMESPACE), |root| {
        root.text("Bucket", path.bucket.as_str());
        root.text("Key", path.key.as_str());
        root.text("UploadId", upload.as_str());
        root.owner("Initiator", by);
        root.owner("Owner", by);
        root.text("StorageClass", storage_class);
        chosen_checksum(root, chosen);
        page.write_place(root);
        for part in page.parts {
            root.nested("Part", |element| {
                element.shown("PartNumber", part.number);
                element.shown("LastModified", XmlTime(part.last_modified));
                element.shown("ETag", part.etag);
                element.shown("Size", part.size_bytes);
                checksum(element, part.checksum.as_ref());
            });
        }
    })
}

impl ObjectPartsPage<'_> {
    fn write_place(&self, element: &mut Element<'_>) {
        element.shown("PartNumberMarker", self.marker);
        let last = self.parts.last().map_or(self.marker, |part| part.number.into());
        element.shown("NextPartNumberMarker", if self.is_truncated { last } else { 0 });
        element.shown("MaxParts", self.max_parts);
        element.shown("IsTruncated", self.is_truncated);
    }
}

impl Attributes<'_> {
    /// The XML response, with the attributes that the header `x-amz-object-attributes` asks for.
    ///
    /// # Errors
    /// If that header is missing or contains an unknown attribute.
    pub fn answer(&self, head: &RequestHead<'_>) -> Result<String, S3Error> {
        let wanted = head.field("x-amz-object-attributes")?.unwrap_or_default();
        let names = ["ETag", "Checksum", "ObjectParts", "StorageClass", "ObjectSize"];
        let has = |name: &str| wanted.split(',').any(|wanted| wanted.trim() == name);
        if wanted.split(',').any(|name| !names.contains(&name.trim())) {
            let message = "Invalid attribute name specified.";
            return Err(S3Error::argument("x-amz-object-attributes", &wanted, message));
        }
        Ok(Element::document("GetObjectAttributesResponse", Some(NAMESPACE), |root| {
            if has("ETag") {
                // S3 writes the tag without quotes here.
                root.shown("ETag", self.etag.bare());
            }
            if let Some(sum) = self.checksum.as_ref().filter(|_| has("Checksum")) {
                root.nested("Checksum", |element| {
                    element.shown(sum.checksum.algorithm().element(), sum);
                    element.text("ChecksumType", sum.type_name());
                });
            }
            if let Some((count, page)) = self.parts.filter(|_| has("ObjectParts")) {
                root.nested("ObjectParts", |element| {
                    element.shown("PartsCount", count);
                    page.write_place(element);
                    for part in page.parts {
                        element.nested("Part", |element| {
                            element.shown("PartNumber", part.number);
                            element.shown("Size", part.size_bytes);
                            checksum(element, part.checksum.as_ref());
                        });
                    }
                });
            }
            if has("StorageClass") {
                root.text("StorageClass", self.storage_class);
            }
            if has("ObjectSize") {
                root.shown("ObjectSize", self.size_bytes);
            }
        }))
    }
}

fn checksum(element: &mut Element<'_>, checksum: Option<&S3Checksum>) {
    if let Some(checksum) = checksum {
        element.shown(checksum.algorithm().element(), checksum);
    }
}
