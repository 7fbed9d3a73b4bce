//! What the catalog stores about a version of an object.
//!
//! A version is either an object or a *tombstone*, which records a DELETE. Each has one blob on the data servers. That blob is
//! usually the object's content, but it may also be encrypted, or be a manifest that lists the object's [extents](super::extents).

use alloc::vec::Vec;

use super::extents::{Extents, of_manifest};
use crate::base::address::ServerAddress;
use crate::base::checksum::Checksum;
use crate::base::time::WallTime;
use crate::cluster::inventory::CommittedBlob;
use crate::http::conditions::{Conditions, Current};
use crate::object::etag::ETag;
use crate::object::etag::s3::S3ETag;
use crate::object::{BlobId, ContentType, Metadata, ObjectPath, Version};

/// One version of an object key.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct VersionRecord {
    pub version: Version,
    /// The blob that was written for this version. The blob of a tombstone is empty; it exists so that a lost catalog
    /// can be rebuilt from the data servers.
    pub blob: BlobId,
    pub state: State,
    /// When it was written, by the clock of the catalog.
    pub written: WallTime,
}

impl VersionRecord {
    /// The label that data servers store with the version's blob.
    pub(crate) const fn label(&self) -> CommittedBlob {
        CommittedBlob { blob: self.blob, version: self.version, written: self.written }
    }

    /// The version's object. `None` for a tombstone.
    #[doc(hidden)]
    #[must_use]
    pub const fn stored(&self) -> Option<&Stored> {
        match &self.state {
            State::Object(stored) => Some(stored),
            State::Tombstone => None,
        }
    }

    /// The value of a property of the version's object. `None` if it is not set, or for a tombstone.
    #[doc(hidden)]
    #[must_use]
    pub fn property(&self, name: &str) -> Option<&str> {
        self.stored()?.metadata.properties().get(name)
    }

    /// The modification time that clients see. For an imported or replicated object, this is the time at its source.
    #[doc(hidden)]
    #[must_use]
    pub fn modified(&self) -> WallTime {
        self.stored().map_or(self.written, |stored| stored.metadata.properties().modified(self.written))
    }

    /// When the bucket that this version was written to was created, if the version records that. See
    /// [`BucketRecord`](super::BucketRecord::created).
    #[must_use]
    pub fn bucket_created(&self) -> Option<WallTime> {
        self.stored()?.metadata.properties().bucket_created()
    }

    /// Whether this version was written to the bucket that was created at `created`, and not to an earlier one of the
    /// same name.
    #[must_use]
    pub fn is_of_bucket(&self, created: WallTime) -> bool {
        match self.bucket_created() {
            Some(recorded) => recorded == created,
            None => self.written >= created,
        }
    }
}

/// Whether a version is an object or a deletion.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum State {
    /// An object.
    Object(Stored),
    /// The object was deleted.
    Tombstone,
}

/// Size, checksum and metadata of an object.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Stored {
    /// Length of the content; at most 2^63 - 1, which is the limit of databases and files.
    pub size_bytes: u64,
    /// Checksum of the content. For an object that consists of extents, see
    /// [`exchanged`](Extents::exchanged). For one that is encrypted, this is not the checksum of the content.
    pub checksum: Checksum,
    /// The client's `Content-Type`.
    pub content_type: Option<ContentType>,
    /// The client's metadata, and the object's [properties](Metadata::properties).
    pub metadata: Metadata,
}

impl Stored {
    /// Describes the object that is stored in a blob with this size and checksum.
    ///
    /// If the blob is the manifest of an object with [`Extents`], the object has the size of all its extents, and the checksum is
    /// converted by [`exchanged`](Extents::exchanged). If the blob is encrypted, the checksum is inverted by [`of_manifest`].
    #[must_use]
    pub fn of_blob(blob_bytes: u64, checksum: Checksum, content_type: Option<ContentType>, metadata: Metadata) -> Self {
        if metadata.properties().has_encrypted_blob() {
            return Self { size_bytes: blob_bytes, checksum: of_manifest(checksum), content_type, metadata };
        }
        match metadata.properties().pieces() {
            Some(extents) if extents.manifest_bytes() == blob_bytes => Self {
                size_bytes: extents.total_bytes(),
                checksum: extents.exchanged(checksum),
                content_type,
                metadata,
            },
            Some(_) | None => Self { size_bytes: blob_bytes, checksum, content_type, metadata },
        }
    }

    /// Length of the blob on the data servers. It differs from the size of the object if that consists of
    /// [`Extents`].
    #[must_use]
    pub fn blob_bytes(&self) -> u64 {
        self.matching_extents().map_or(self.size_bytes, |extents| extents.manifest_bytes())
    }

    /// Checksum of the blob on the data servers. It differs from [`checksum`](Self::checksum) if the object consists of
    /// [`Extents`], or is encrypted.
    #[must_use]
    pub fn blob_checksum(&self) -> Checksum {
        if self.metadata.properties().has_encrypted_blob() {
            return of_manifest(self.checksum);
        }
        self.matching_extents().map_or(self.checksum, |extents| extents.exchanged(self.checksum))
    }

    /// The extents in the object's properties, unless they disagree with the object's size.
    fn matching_extents(&self) -> Option<Extents> {
        self.metadata.properties().pieces().filter(|extents| extents.total_bytes() == self.size_bytes)
    }

    /// The ETag of this object in the S3 API. If none is stored, it is the checksum. That is longer than an
    /// MD5, so clients do not mistake it for one.
    #[must_use]
    pub fn s3_tag(&self) -> S3ETag {
        self.metadata.properties().s3_tag().unwrap_or(S3ETag::Checksum(self.checksum))
    }
}

/// A version that was looked up, with the data servers to read it from.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Found {
    pub record: VersionRecord,
    /// Where copies of its blob were put, ordered by address. These are hints: only the data servers know what they
    /// hold.
    pub holders: Vec<ServerAddress>,
}

/// A version with its object key, and with the data servers that hold its blob.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct HeldBlob {
    /// The object that it is a version of.
    pub path: ObjectPath,
    /// The version, including the id of its blob.
    pub record: VersionRecord,
    /// The data servers on which the catalog has recorded a copy, ordered by address.
    pub holders: Vec<ServerAddress>,
    /// The data servers whose copies no longer count and are to be removed, ordered by address.
    pub retired: Vec<ServerAddress>,
}

impl State {
    /// If this is an object and the conditions need its S3 entity tag, adds the tag to them.
    pub fn note_s3_tag(&self, conditions: &mut Conditions) {
        match self {
            Self::Object(stored) if conditions.ask_for_a_tag() => conditions.note_s3_tag(stored.s3_tag()),
            Self::Object(_) | Self::Tombstone => {}
        }
    }

    /// What conditions such as `If-Match` are compared with, if this is the current version of its object key.
    #[must_use]
    pub const fn as_current(&self) -> Current {
        match self {
            Self::Object(stored) => Current::Tagged(ETag::new(stored.checksum)),
            Self::Tombstone => Current::Absent,
        }
    }
}
