//! One version of an object, as MinIO has stored it.

use alloc::collections::BTreeMap;
use alloc::format;
use alloc::string::String;
use alloc::vec::Vec;

use crate::object::Properties;
use crate::s3::verbatim::MINIO_META;

/// The ID of a version that was written without versioning.
pub(super) const NULL_ID: &str = "null";

/// Stands for the versions of a key that cannot even be listed.
pub(super) const UNKNOWN_ID: &str = "unknown";

pub(super) const INTERNAL_PREFIX: &str = "x-minio-internal-";

/// The entries behind [`INTERNAL_PREFIX`] that say how the content is stored. The others, such as the state of MinIO's
/// replication, may differ between disks that have the same version.
const INTERNAL_ENTRIES: [&str; 6] =
    ["compression", "actual-size", "crc", "encrypted-multipart", "transition-status", "server-side-encryption-"];

/// Two disks agree about a version if they have equal values of this type. Each may keep its shards in another directory.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) struct Version {
    pub(super) id: String,
    /// Nanoseconds since 1970.
    pub(super) modified_nanos: u64,
    pub(super) state: State,
}

#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) enum State {
    Object(Object),
    Marker,
    /// Clients have removed this version. MinIO only remembers it in order to tell a tier or a replica.
    Removed,
    /// It cannot be imported, for this reason.
    Unreadable(String),
}

#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) struct Object {
    pub(super) metadata: Metadata,
    pub(super) parts: Vec<Part>,
    /// `None` if the object is one plain file, which holds all parts.
    pub(super) erasure: Option<Erasure>,
    /// Whether the file with its metadata is damaged.
    pub(super) has_lost_metadata: bool,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) struct Part {
    pub(super) number: u32,
    /// The size after compression and encryption.
    pub(super) stored_bytes: u64,
    /// The size that the client has uploaded, if MinIO has recorded it.
    pub(super) actual_bytes: Option<u64>,
}

#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) struct Erasure {
    pub(super) data_shards: u8,
    pub(super) parity_shards: u8,
    /// Each part is coded in blocks of this size.
    pub(super) block_bytes: u32,
}

/// The headers of an object and MinIO's notes about it, by their names in lower case.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub(super) struct Metadata(BTreeMap<String, Vec<u8>>);

impl Version {
    pub(super) fn unreadable(id: &str, cause: impl Into<String>) -> Self {
        Self { id: id.into(), modified_nanos: 0, state: State::Unreadable(cause.into()) }
    }

    pub(super) const fn object(&self) -> Option<&Object> {
        if let State::Object(object) = &self.state { Some(object) } else { None }
    }

    /// Whether two forms of a version have the same shards, so that MinIO reads them together. That is so if they have the same ETag,
    /// whatever their other metadata. Without an ETag, only equal times show it.
    pub(super) fn has_same_content(&self, other: &Self) -> bool {
        let (State::Object(ours), State::Object(theirs)) = (&self.state, &other.state) else {
            return self.state == other.state;
        };
        let etag = ours.metadata.text("etag").unwrap_or_default();
        let is_same_upload = etag == theirs.metadata.text("etag").unwrap_or_default()
            && (!etag.is_empty() || self.modified_nanos == other.modified_nanos);
        is_same_upload
            && ours.parts == theirs.parts
            && ours.erasure == theirs.erasure
            && ours.metadata.internal("compression") == theirs.metadata.internal("compression")
            && ours.metadata.is_encrypted() == theirs.metadata.is_encrypted()
    }
}

impl Metadata {
    /// Adds an entry, unless an import has no use for it.
    pub(super) fn add(&mut self, name: &[u8], value: &[u8]) {
        let name = String::from_utf8_lossy(name).to_ascii_lowercase();
        let is_needed = match name.strip_prefix(INTERNAL_PREFIX) {
            Some(entry) => INTERNAL_ENTRIES.iter().any(|known| entry.starts_with(known)),
            None if name.starts_with(MINIO_META) => true,
            None => is_header(&name) || matches!(name.as_str(), "etag" | "x-amz-tagging" | "x-amz-restore"),
        };
        if is_needed {
            self.0.insert(name, value.into());
        }
    }

    pub(super) fn text(&self, name: &str) -> Option<&str> {
        str::from_utf8(self.0.get(name)?).ok()
    }

    /// The entry with this name behind [`INTERNAL_PREFIX`].
    pub(super) fn internal(&self, name: &str) -> Option<&[u8]> {
        self.0.get(&format!("{INTERNAL_PREFIX}{name}")).map(Vec::as_slice)
    }

    pub(super) fn is_encrypted(&self) -> bool {
        let internal_names = self.0.keys().filter_map(|name| name.strip_prefix(INTERNAL_PREFIX));
        // Each copy of an SSE-KMS object inherits its context, even a copy that is not encrypted.
        internal_names
            .filter(|name| *name != "server-side-encryption-context")
            .any(|name| name.starts_with("server-side-encryption-") || name == "encrypted-multipart")
    }

    /// The entries `x-minio-meta-*`. They are apart from the other headers, because the fingerprint of a volume does not cover them.
    pub(super) fn minio_headers(&self) -> impl Iterator<Item = (&str, &[u8])> {
        self.0
            .iter()
            .filter(|(name, _)| name.starts_with(MINIO_META))
            .map(|(name, value)| (name.as_str(), value.as_slice()))
    }

    /// The other entries that a client gets as headers.
    pub(super) fn headers(&self) -> impl Iterator<Item = (&str, &[u8])> {
        self.0.iter().filter(|(name, _)| is_header(name)).map(|(name, value)| (name.as_str(), value.as_slice()))
    }
}

fn is_header(name: &str) -> bool {
    name.starts_with("x-amz-meta-")
        || name.starts_with("x-amz-object-lock-")
        || Properties::HEADERS.contains(&name)
        || matches!(name, "content-type" | "x-amz-storage-class" | "x-amz-website-redirect-location")
}
