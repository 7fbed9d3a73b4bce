//! What is stored. A [`Bucket`] has [`Key`]s, a key has [`Version`]s, and the bytes of a version are a [blob](BlobId).
//!
//! This floor decides which names and metadata are valid, and how they are written down. It uses `base`.

mod blob;
mod bucket;
mod description;
pub(crate) mod encrypted;
pub mod etag;
#[doc(hidden)]
pub mod event;
mod key;
mod metadata;
#[doc(hidden)]
pub mod origin;
mod properties;
pub(crate) mod s3_properties;
mod version;

pub use blob::BlobId;
pub(crate) use blob::CommitProof;
pub use bucket::{Bucket, BucketError, BucketSize, MAX_BUCKET_BYTES, NOTES, Retention, RetentionError};
#[cfg(test)]
pub(crate) use description::tests as description_tests;
pub use description::{Described, Description, DescriptionError};
pub use key::{Key, KeyError, MAX_KEY_BYTES, ObjectPath};
pub(crate) use key::{LOG_KEY, after_all_with, is_log};
pub use metadata::{ContentType, MAX_METADATA_BYTES, Metadata, MetadataError};
pub(crate) use properties::is_token_byte;
#[cfg(test)]
pub(crate) use properties::tests as properties_tests;
pub use properties::{
    MAX_HEADER_PROPERTIES_BYTES, MAX_PROPERTIES_BYTES, OWN_PROPERTIES_BYTES, Properties, PropertiesError,
};
pub use version::{ParseLabelError, ParseVersionError, Version, VersionLabel};
