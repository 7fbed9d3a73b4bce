//! The details that listings of objects and listings of versions both show for an object.

use crate::object::etag::s3::S3ETag;

/// What a listing tells about the content of an object.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct ListedContent {
    pub size_bytes: u64,
    pub s3_tag: S3ETag,
    pub storage_class: &'static str,
}
