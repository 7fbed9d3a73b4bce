//! The entries of the change log.
//!
//! An entry gives the state of one *subject*, such as a bucket, an access key or a version. Of several entries about a subject,
//! the one with the highest *revision* counts. A revision is the time of the subject's last change, in milliseconds since 1970.

use alloc::boxed::Box;
use alloc::collections::BTreeSet;
use alloc::string::String;
use alloc::vec::Vec;

use super::limit::is_in_future;
use super::subject::{Change, KEPT_FOR, Subject};
use crate::base::time::WallTime;
use crate::catalog::admin_record::value::AdminRecord;
use crate::catalog::history::request::Whereabouts;
use crate::catalog::record::{State, VersionRecord};
use crate::catalog::settings::BucketSettings;
use crate::catalog::settings_copy::Series;
use crate::catalog::uploads::table::{Completion, UploadRecord};
use crate::cluster::inventory::CommittedBlob;
use crate::object::origin::Origin;
use crate::object::{Bucket, Version, VersionLabel};

/// The entries that one blob holds.
///
/// *Text format*: the line `lode-changes 1`, with a space and the series if there is one. Then one JSON object for each entry.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
#[non_exhaustive]
pub struct Batch {
    /// The series of the catalog's [copy of the settings](crate::catalog::settings_copy). It tells the buckets and keys of a lost
    /// catalog from those of an empty one that was used in its place.
    pub series: Option<Series>,
    pub entries: Vec<Entry>,
}

/// A subject as it was at this revision, or a moment later.
#[derive(Debug, Clone, PartialEq, Eq)]
#[non_exhaustive]
pub struct Entry {
    pub change: Change,
    pub fact: Fact,
    /// The writes that the fact may result from. They may not have their labels yet, and a recovery must not see the result of a
    /// write that it undoes: a version as replaced, or an upload as completed.
    pub(crate) labels: Vec<CommittedBlob>,
    /// The key's oldest live version, if the entry is about a removed or kept version with a live one below it.
    pub(crate) oldest: Option<VersionLabel>,
}

/// What an entry says about its subject.
#[derive(Debug, Clone, PartialEq, Eq)]
#[non_exhaustive]
pub enum Fact {
    /// It does not exist any more. For a deletion or a removal, the subject says it all.
    Gone,
    /// Like `Gone`, for a removal. The versions of its key between this number and the removed one were gone, too. Writes
    /// displace versions without an entry; a removal would uncover these again.
    GoneAfter(Option<Version>),
    Bucket(BucketSettings),
    Key(LoggedKey),
    /// A version as it is now. For `Subject::Sharing`, this is the record of the part that the shared blob has become.
    Version(VersionRecord),
    /// The version is a delete marker with the id `null`. Earlier releases read this as `Version`.
    NullMarker(VersionRecord),
    /// The upload is open.
    Upload(Box<UploadRecord>),
    /// The upload was completed, and a client may still repeat that.
    Completion(Box<Completion>),
    /// An admin record of any kind.
    #[doc(hidden)]
    Identity(LoggedRecord),
    /// A version that an undo window retains, or that an undo has brought back.
    #[doc(hidden)]
    Kept(Box<Whereabouts>),
    /// The version is a delete marker from another store.
    #[doc(hidden)]
    ForeignMarker {
        record: VersionRecord,
        is_null: bool,
        origin: Box<Origin>,
    },
}

impl Fact {
    /// Whether this is stored encrypted, or would be by a server with a secret.
    pub(crate) const fn has_secret(&self) -> bool {
        matches!(self, Self::Key(_) | Self::Identity(LoggedRecord::Sealed(_)))
    }

    /// The encrypted access key or admin record, if there is one.
    pub(crate) fn ciphertext(&self) -> Option<&str> {
        let (Self::Key(LoggedKey { sealed, .. }) | Self::Identity(LoggedRecord::Sealed(sealed))) = self else {
            return None;
        };
        sealed.as_deref()
    }

    /// Returns the fact for a version. `is_null` and `origin` count only for a delete marker.
    pub(crate) fn of_version(record: VersionRecord, is_null: bool, origin: Option<Origin>) -> Self {
        match origin {
            _ if record.state != State::Tombstone => Self::Version(record),
            Some(origin) => Self::ForeignMarker { record, is_null, origin: origin.into() },
            None if is_null => Self::NullMarker(record),
            None => Self::Version(record),
        }
    }
}

/// An admin record in the log.
#[doc(hidden)]
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum LoggedRecord {
    /// It has no secret.
    Plain(Box<AdminRecord>),
    /// Its JSON, encrypted by the server that wrote the entry. `None` if that server had nothing to encrypt with.
    Sealed(Option<String>),
}

/// An access key in the log.
#[derive(Debug, Clone, PartialEq, Eq)]
#[non_exhaustive]
pub struct LoggedKey {
    pub is_enabled: bool,
    /// The whole access key, encrypted by the server that wrote the entry. `None` if that server had nothing to encrypt with.
    pub sealed: Option<String>,
}

impl Entry {
    pub(crate) const fn new(change: Change, fact: Fact) -> Self {
        Self { change, fact, labels: Vec::new(), oldest: None }
    }

    /// The bucket, if this entry says that a version is gone.
    pub(crate) const fn bucket_of_gone_version(&self) -> Option<&Bucket> {
        if let (Fact::Gone, Subject::Version { path, .. }) = (&self.fact, &self.change.subject) {
            Some(&path.bucket)
        } else {
            None
        }
    }

    /// Whether the log needs this entry no longer. The `versioned` buckets have their versioning enabled or suspended.
    pub(crate) fn has_expired(&self, now: WallTime, versioned: &BTreeSet<Bucket>) -> bool {
        let is_old = WallTime::from_millis(self.change.revision) + KEPT_FOR <= now;
        match (&self.fact, &self.change.subject) {
            // Nothing else shows that a tombstone which a disk still has was a delete marker `null`, and so was replaced.
            (Fact::Gone, Subject::Version { path, .. }) if versioned.contains(&path.bucket) => is_old,
            // Whatever has displaced the version tells that it is gone.
            (Fact::Gone, Subject::Version { .. } | Subject::VersionField { .. } | Subject::Sharing { .. }) => true,
            // The bucket's undo window shows that the version has expired.
            (Fact::Gone, Subject::Kept { .. }) => true,
            // The entry about the whole bucket shows that the field is gone.
            (Fact::Gone, Subject::BucketField { .. }) => true,
            // It must outlast the period that the bucket was in, which may end at any later time.
            (Fact::Gone, Subject::Limit(period)) if period.cancels_all() => false,
            // It belongs to such a period, and an old disk may have the rejected entry for any time.
            (Fact::Gone, Subject::Rejected { .. }) => false,
            // If the clock was ahead when the period ended, a recovery would apply its limit to later writes.
            (Fact::Gone, Subject::Limit(_)) => is_old || is_in_future(WallTime::from_millis(self.change.revision), now),
            // No backup may bring back a key that was revoked.
            (Fact::Gone, Subject::Key(_) | Subject::Identity(_)) => false,
            (Fact::Gone | Fact::GoneAfter(_), _) => is_old,
            (Fact::Bucket(_) | Fact::Key(_) | Fact::Version(_) | Fact::Upload(_) | Fact::Completion(_), _) => false,
            (Fact::NullMarker(_) | Fact::ForeignMarker { .. } | Fact::Identity(_) | Fact::Kept(_), _) => false,
        }
    }
}
