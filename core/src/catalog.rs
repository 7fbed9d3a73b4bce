//! The catalog: a database of which objects exist, their versions, and the order in which they were written.
//!
//! An API server sends a [`CatalogRequest`] and receives a [`CatalogAnswer`], or a [`CatalogFailure`] if the catalog
//! failed. Two kinds of catalog implement this interface. The runtime uses a real database (SQLite or PostgreSQL). The
//! simulator uses [`model::Catalog`], which keeps everything in memory; the databases are tested against it. A [`query`] pairs
//! a request with the type of its answer.
//!
//! *Every implementation keeps this contract:*
//!
//! 1. **Requests are serialized.** Each request is one transaction. The requests of all API servers have one total
//!    order, and a request comes after every request that was answered before it was sent.
//! 2. **Answers are durable.** Once a request is answered, its effect survives a crash of the catalog's process or
//!    machine. A request that failed with [`CatalogFailure::Unavailable`] or `Full` has changed nothing and never will. After
//!    [`CatalogFailure::Unknown`] it may or may not have taken effect; the API server can find out with
//!    [`CatalogRequest::Settle`].
//! 3. **Versions count up.** The versions of a key are numbered 1, 2, 3 … in the order in which they were written. A
//!    DELETE ([`State::Tombstone`]) gets a number too. A number is never used twice, even after its version was removed
//!    for good. In a bucket that is created after another one was deleted, versions begin with higher numbers. Where
//!    [`tombstones`] expire, numbers are skipped.
//! 4. **Conditions are checked inside the transaction.** Of any number of concurrent writers with `If-None-Match: *`,
//!    exactly one wins.
//! 5. **A blob belongs to one version.** Its id is never reused. If it is [shared](share), it moves to another one.
//!    When its version is removed, the blob becomes
//!    *garbage*, and no commit accepts it any more. So it can be deleted for good, even if requests for it are still
//!    under way.
//! 6. **Only an empty bucket can be deleted.** If a DELETE of the bucket races with a PUT into it, one of them wins. An
//!    object that was written for a deleted bucket is never committed to a new bucket of the same name.
//! 7. **Holders are hints.** They say where copies were put. Only the data servers know what they really hold.
//! 8. **What is locked stays.** No request removes a [locked](lock) version or weakens its lock, except as S3 allows it.
//! 9. **A catalog knows what it may lack.** A catalog that was restored from an older state says so as soon as it hears
//!    of a commit that it lacks. A catalog that was rebuilt or reconciled remembers which data servers were read for
//!    it. See [`stale`].
//!
//! Decisions that are made inside a transaction are shared by all implementations: whether a write is allowed and which
//! version it becomes ([`mod@write`]), which versions S3 clients know as `null` ([`versioning`]), and what a page of a
//! listing shows ([`listing`], [`version_listing`]). So are whole procedures: those on [`records`], and [`clearing`].

mod access_keys;
mod answer;
mod blob;
mod bucket;
pub mod changes;
pub mod clearing;
mod description;
mod encrypted;
mod key;
mod lifecycle;
pub mod listing;
pub mod lock;
mod metadata;
pub mod model;
pub mod pieces;
mod properties;
pub mod query;
mod quota;
pub mod rebuild;
mod record;
pub mod records;
mod request;
#[doc(hidden)]
pub mod room;
#[doc(hidden)]
pub mod runs;
pub(crate) mod s3_properties;
mod settings;
pub mod settings_copy;
pub mod share;
pub mod stale;
pub mod tagging;
pub mod tombstones;
pub mod upkeep;
pub mod uploads;
mod version;
pub mod version_listing;
pub mod versioning;
pub mod write;

/// A condemned blob is forgotten only after it has been garbage for this many times the age at which other garbage is
/// forgotten. After that, uploads that the same API server began earlier cannot be committed. With a garbage age of one
/// hour, an upload may therefore take a day.
pub const CONDEMNED_FACTOR: u32 = 24;

#[cfg(test)]
pub(crate) use description::tests as description_tests;
#[cfg(test)]
pub(crate) use properties::tests as properties_tests;

pub use access_keys::{KeyAnswer, KeyRequest};
pub use answer::{CatalogAnswer, CatalogFailure, Fate, Garbage, NotedCopies, SickReport, Written};
pub use blob::BlobId;
pub use bucket::{Bucket, BucketError, BucketSize, MAX_BUCKET_BYTES, Retention, RetentionError};
pub use description::{Described, Description, DescriptionError};
pub use key::{Key, KeyError, MAX_KEY_BYTES, ObjectPath};
pub use lifecycle::{LifecycleRequest, LifecycleTurn};
pub use lock::{BucketLock, Lock, LockChange, LockRequest};
pub use metadata::{ContentType, MAX_METADATA_BYTES, Metadata, MetadataError};
pub use properties::{
    MAX_HEADER_PROPERTIES_BYTES, MAX_PROPERTIES_BYTES, OWN_PROPERTIES_BYTES, Properties, PropertiesError,
};
pub use quota::QUOTA;
pub use record::{Found, HeldBlob, State, Stored, VersionRecord};
pub use request::{CatalogRequest, Commit, KEYS_CLEARED_AT_A_TIME};
pub use settings::{BucketRecord, BucketSettings, MAX_SETTING_BYTES, SettingError, SettingName, SettingValue};
pub use uploads::table::{
    CompletedUpload, Completion, Upload, UploadParts, UploadQuery, UploadRecord, UploadRecordError, UploadRequest,
};
pub use version::{ParseLabelError, ParseVersionError, Version, VersionLabel};
pub use versioning::{BucketVersioning, VersionRules, Versioning};

#[cfg(test)]
mod tests {
    use std::path::PathBuf;

    /// The rules of S3 build on the catalog. If each used the other, neither could be read alone.
    #[test]
    fn the_catalog_does_not_use_s3() {
        let mut paths = alloc::vec![PathBuf::from("src/catalog")];
        while let Some(path) = paths.pop() {
            if path.is_dir() {
                paths.extend(path.read_dir().unwrap().map(|entry| entry.unwrap().path()));
                continue;
            }
            let text = std::fs::read_to_string(&path).unwrap();
            let mut code = text.lines().filter(|line| !line.trim_start().starts_with("//"));
            assert_eq!(code.find(|line| line.contains("crate::s3")), None, "{}", path.display());
        }
    }
}
