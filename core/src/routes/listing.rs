//! The objects in a listing of the HTTP API, each with the entity tag that a GET of it returns.
//!
//! That tag is either the object's checksum or its S3 tag. A page of the catalog has both, but lacks the properties that
//! [decide](crate::object::Properties::http_tag) between them. So the objects for which this matters are read as well.

use alloc::vec::Vec;

use crate::catalog::listing::{Listed, TaggedPage};
use crate::catalog::{Found, VersionRecord};
use crate::object::Key;
use crate::object::etag::s3::S3ETag;

/// An object as the HTTP API lists it.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct HttpObject {
    pub listed: Listed,
    pub etag: S3ETag,
}

/// The keys whose current versions [`objects`] needs.
#[must_use]
pub fn keys_to_read(page: &TaggedPage) -> Vec<Key> {
    let undecided = page.contents().filter(|(listed, content)| known_tag(listed, content.s3_tag).is_none());
    undecided.map(|(listed, _)| listed.key.clone()).collect()
}

/// The objects of this page. `current` has one entry for each of its [`keys_to_read`].
///
/// An object that has changed since the page was read appears in its new state, and one that was deleted is left out.
#[must_use]
pub fn objects(page: TaggedPage, current: Vec<Option<Found>>) -> Vec<HttpObject> {
    let mut current = current.into_iter();
    let rows = page.page.objects.into_iter().zip(page.s3_tags);
    rows.filter_map(|(listed, s3_tag)| match known_tag(&listed, s3_tag) {
        Some(etag) => Some(HttpObject { listed, etag }),
        None => HttpObject::from_record(listed.key, &current.next()??.record),
    })
    .collect()
}

/// The entity tag, if it does not depend on the object's properties.
fn known_tag(listed: &Listed, s3_tag: S3ETag) -> Option<S3ETag> {
    match s3_tag {
        S3ETag::Parts { .. } => Some(s3_tag),
        // The object has no S3 tag of its own.
        S3ETag::Checksum(checksum) if checksum == listed.checksum => Some(S3ETag::Plain(checksum)),
        S3ETag::Content(_) | S3ETag::Checksum(_) | S3ETag::Plain(_) => None,
    }
}

impl HttpObject {
    /// `None` for a tombstone.
    fn from_record(key: Key, record: &VersionRecord) -> Option<Self> {
        let stored = record.stored()?;
        let etag = stored.metadata.properties().http_tag().unwrap_or(S3ETag::Plain(stored.checksum));
        let listed = Listed {
            key,
            version: record.version,
            size_bytes: stored.size_bytes,
            checksum: stored.checksum,
            written: record.modified(),
        };
        Some(Self { listed, etag })
    }
}
