//! The change log: everything that a [recovery](crate::recovery) of the catalog needs and cannot learn from the blobs.
//!
//! A blob records its object key, its metadata and its version. Everything else goes into the log: buckets and their settings,
//! access keys, users and their policies, unfinished uploads, changed tags, locks and ACLs, shared blobs, removals of versions,
//! former limits of old versions, and blobs that are not versions.
//!
//! A *subject* is one such thing, for example one access key. A *mark* in the catalog says that the log still lacks the subject's
//! latest change.
//!
//! 1. The transaction of a change marks its [`Subject`] in the catalog, and gives that a higher *revision*.
//! 2. Before the client gets its answer, the API server reads the marked subjects as they are now. It stores these
//!    [entries](Entry) as one [`Batch`] on the data servers, and clears the marks. If it dies first, another server does that.
//!    If it fails, the client hears that the outcome is unknown.
//! 3. From time to time, a server stores the entries of all subjects again. This *checkpoint* replaces the earlier batches.
//!
//! | a subject is | it changes            | its entry is stored     | it is gone, and a checkpoint passes |
//! |--------------|-----------------------|-------------------------|-------------------------------------|
//! | unknown      | → marked              | -                       | -                                   |
//! | marked       | gets a new revision   | → logged, if not newer  | → unknown, after [`KEPT_FOR`]       |
//! | logged       | → marked              | stays                   | → unknown, after [`KEPT_FOR`]       |
//!
//! An entry is a state and not an operation. So the order of the batches does not matter, nor that two servers store the same
//! entry: of each subject, the highest revision counts. The batches are the versions of [one object](path), so they are
//! repaired and moved like all others.
//!
//! Each field of a bucket or a version is a subject of its own. A catalog that was set back may take a change before anybody
//! notices, and its entry must not undo the changes of other fields that it lacks.

mod entry;
pub(super) mod field;
#[cfg(test)]
mod format_tests;
mod limit;
mod source;
pub(super) mod stored;
pub(super) mod subject;
mod subject_text;
mod text;
mod watched;

#[cfg(test)]
mod tests;

#[doc(hidden)]
pub use self::entry::LoggedRecord;
pub use self::entry::{Batch, Entry, Fact, LoggedKey};
pub use self::field::{BucketField, VersionField};
pub(crate) use self::limit::is_in_future;
#[doc(hidden)]
pub use self::limit::{LimitPeriod, PeriodEnd};
pub(crate) use self::source::{Source, entries_of, fetch};
pub(crate) use self::stored::{record_from_json, record_to_json};
#[doc(hidden)]
pub use self::subject::MIGRATED;
pub use self::subject::{Change, ChangePage, KEPT_FOR, Subject};
pub(crate) use self::watched::Target;
pub use self::watched::Watched;
pub use crate::compat::catalog::ChangeRequest;
use crate::object::{BlobId, LOG_KEY, NOTES, ObjectPath, Version};

/// The text is not part of a change log.
#[derive(Debug, Clone, Copy, PartialEq, Eq, thiserror::Error)]
#[error("this is not in the format of the change log; a later release of Lode may have written it")]
#[non_exhaustive]
pub struct ParseChangeError;

/// The object whose versions are the batches. It is in the hidden bucket `NOTES`, where other object keys are the names of
/// buckets. Its own key is not a valid bucket name, so it cannot collide with those.
#[must_use]
pub fn path() -> ObjectPath {
    let (Ok(bucket), Ok(key)) = (NOTES.parse(), LOG_KEY.parse()) else { unreachable!("both names are valid") };
    ObjectPath { bucket, key }
}

/// A listing that begins after this subject begins with the [removals](Subject::Removal).
pub(crate) fn before_removals() -> Subject {
    Subject::Removal { path: path(), version: Version::FIRST, blob: BlobId::from_bytes([0; 16]), written: None }
}
