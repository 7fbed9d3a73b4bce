//! The catalog: a database of which objects exist, their versions, and the order in which they were written.
//!
//! This floor may use those up to `auth`. It parses no S3.
//!
//! An API server sends a [`CatalogRequest`] and receives a [`CatalogAnswer`], or a [`CatalogFailure`] if the catalog
//! failed. Two kinds of catalog implement this interface. The runtime uses a real database (SQLite or PostgreSQL). The
//! simulator uses [`model::Catalog`], which keeps everything in memory; the databases are tested against it. A [`query`] pairs
//! a request with the type of its answer.
//!
//! Lode's own code uses the types in the hidden module `interface`, which are grouped by subject. The two released enums are
//! adapters for them, and are what other programs see.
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
//!    [`tombstones`] expire, numbers are skipped, and so they are up to the id of a version from another store.
//! 4. **Conditions are checked inside the transaction.** Of any number of concurrent writers with `If-None-Match: *`,
//!    exactly one wins.
//! 5. **A blob belongs to one version.** Its id is never reused. If it is [shared](share), it moves to another one.
//!    When its version is removed, the blob becomes
//!    *garbage*, and no commit accepts it any more. So it can be deleted for good, even if requests for it are still
//!    under way. In a bucket with an undo window, the version is kept for that long first: see `history`.
//! 6. **Only an empty bucket can be deleted.** If a DELETE of the bucket races with a PUT into it, one of them wins. An
//!    object that was written for a deleted bucket is never committed to a new bucket of the same name.
//! 7. **Holders are hints.** They say where copies were put. Only the data servers know what they really hold.
//! 8. **What is locked stays.** No request removes a [locked](lock) version or weakens its lock, except as S3 allows it.
//! 9. **A catalog knows what it may lack.** A catalog that was restored from an older state says so as soon as it hears
//!    of a commit that it lacks. A catalog that was rebuilt or reconciled remembers which data servers were read for
//!    it. See [`stale`].
//!
//! All implementations share the decisions inside a transaction: whether a write is allowed and which version it becomes
//! ([`mod@write`]), whether a version may be removed (`removal`), which versions S3 clients know as `null` ([`versioning`]), and
//! what a page shows ([`listing`], [`version_listing`]).
//!
//! The files of this module do not import each other in a circle. The types that `interface` carries are defined in files that
//! never import it, such as `history/request.rs`. Logic that takes a request or returns an answer is in other files, which do. The
//! re-exports below are for other modules: a file in here imports an item from the module that defines it.
//!
//! ## Adding a table and a request
//!
//! 1. **Write the logic once.** For a few small rows, that is a [`records::Procedure`] on a new kind of record, like
//!    [`records::access_keys`]. For many rows, it is an `async fn` over a small trait, like [`clearing::Tables`]. The
//!    [`model`] and the two databases in `runtime-smol/src/catalog` implement that trait. A record needs no new table.
//! 2. **Add the request and its answer** to their group in `interface`, or add a group. The compiler then names each catalog that
//!    must call the logic. The released [`CatalogRequest`] cannot grow, so add the request to those that
//!    `compat/catalog/conversions.rs` passes on as internal.
//! 3. **Pair the two in [`query`].** New callers use that function, and never match on an answer.
//! 4. **Say in `profile.rs`** whether it writes, and whether it may be repeated.
//! 5. **Migrate.** Each database gets a script in its `MIGRATIONS`, and one that undoes it. Name the table in `sqlite/export.rs`
//!    and `postgres/import.rs`, which move a catalog, and in `postgres/schema/missing.sql`. What must survive a lost catalog
//!    goes into the log of [`changes`], and the [`recovery`](crate::recovery) puts it back.
//! 6. **Test** it in `tests/tests/scenarios/catalog`, which compares both databases with the model.

mod access_keys;
#[doc(hidden)]
pub mod admin_record;
#[doc(hidden)]
pub mod board;
pub mod changes;
pub mod clearing;
mod effect;
pub mod extents;
mod failure;
#[doc(hidden)]
pub mod gathering;
#[doc(hidden)]
pub mod history;
#[doc(hidden)]
pub mod import_record;
#[doc(hidden)]
pub mod interface;
mod lifecycle;
pub mod listing;
pub mod lock;
pub mod logouts;
#[doc(hidden)]
pub mod mirror;
pub mod model;
#[doc(hidden)]
pub mod origins;
#[doc(hidden)]
pub mod outbox;
mod outcome;
#[doc(hidden)]
pub mod postgres;
#[doc(hidden)]
pub mod profile;
pub mod query;
mod quota;
pub mod rebuild;
mod record;
pub mod records;
pub mod redundancy_change;
#[doc(hidden)]
pub mod removal;
#[doc(hidden)]
pub mod replica;
#[doc(hidden)]
pub mod room;
#[doc(hidden)]
pub mod roster;
#[doc(hidden)]
pub mod runs;
mod settings;
pub mod settings_copy;
pub mod share;
pub mod stale;
pub mod tagging;
#[doc(hidden)]
pub mod target;
pub mod tombstones;
pub mod upkeep;
pub mod uploads;
pub mod version_listing;
pub mod versioning;
pub mod write;

/// A condemned blob is forgotten only after it has been garbage for this many times the age at which other garbage is
/// forgotten. After that, uploads that the same API server began earlier cannot be committed. With a garbage age of one
/// hour, an upload may therefore take a day.
pub const CONDEMNED_FACTOR: u32 = 24;

pub use access_keys::{KeyAnswer, KeyRequest};
pub use failure::CatalogFailure;
pub use interface::KEYS_CLEARED_AT_A_TIME;
pub use lifecycle::{LifecycleRequest, LifecycleTurn};
pub use lock::{BucketLock, Lock, LockChange, LockRequest};
pub use outcome::{BlobOutcome, Garbage, NotedCopies, SickReport, Written};
pub use quota::QUOTA;
pub use record::{Found, HeldBlob, State, Stored, VersionRecord};
pub use settings::{BucketRecord, BucketSettings, MAX_SETTING_BYTES, SettingError, SettingName, SettingValue};
pub use uploads::table::{
    CompletedUpload, Completion, Upload, UploadParts, UploadQuery, UploadRecord, UploadRecordError, UploadRequest,
};
pub use versioning::{BucketVersioning, VersionRules, Versioning};

pub use crate::compat::catalog::{CatalogAnswer, CatalogRequest, Commit};
#[doc(hidden)]
pub use crate::compat::old_paths::catalog::*;
