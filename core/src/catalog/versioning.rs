//! Versioning as S3 defines it: which buckets keep versions, and which versions have the ID `null`.
//!
//! In S3, a bucket's versioning is off, enabled or suspended. In Lode, two things decide the state: how many old versions the
//! bucket keeps ([`Retention`](crate::object::Retention)), and its [`BucketVersioning`], which exists once an S3 client has set it.
//!
//! | old versions | set through S3 | state     | a write                                   |
//! |--------------|----------------|-----------|-------------------------------------------|
//! | none         | never          | off       | replaces the object                       |
//! | some or all  | never          | enabled   | adds a version                            |
//! | some or all  | enabled        | enabled   | adds a version                            |
//! | some or all  | suspended      | suspended | replaces the version `null`, if there is one |
//! | none         | either         | suspended | replaces the object                       |
//!
//! Once an S3 client has set the versioning, the catalog *marks* each new version with the state at that time: see
//! [`VersionRules::mark`]. The mark says whether the version is `null`.
//!
//! For an unmarked version, its time decides. If it was written before versioning was first set, it is `null`. If it was written
//! later, a server of an earlier release wrote it, and it is not `null`. So a version that such a server writes while versioning
//! is suspended is never silently replaced. If the bucket still had old versions when versioning was first set, none of them is `null`.
//!
//! # After a catalog is lost
//!
//! A rebuilt catalog has the same versions with the same IDs. Objects are stored on the data servers with their marks, and the
//! versioning of buckets is in the [change log](super::changes). Data servers cannot store the mark of a tombstone, so a delete
//! marker with the ID `null` has an entry in the change log too.
//!
//! Earlier releases recorded a bucket's versioning in an empty object instead, its [note](note_path). [`found_in`] infers the
//! versioning from notes and marks.

mod marks;
mod recovery;
mod rules;

pub(crate) use self::marks::ObservedMode;
#[doc(hidden)]
pub use self::marks::makes_null;
pub(super) use self::recovery::versioned_bucket;
pub use self::recovery::{found_in, note_path};
#[doc(hidden)]
pub use self::rules::null_until;
pub use self::rules::{BucketVersioning, ParseVersioningError, VersionRules, Versioning};
pub use crate::object::NOTES;
