//! Decides the outcome of a write, within the transaction that carries it out.

use alloc::vec::Vec;
use core::time::Duration;

use super::interface::{Answer, Commit, VersionAnswer};
use super::outcome::{BlobOutcome, Written};
use super::record::{State, VersionRecord};
use super::versioning::VersionRules;
use crate::base::time::WallTime;
pub use crate::compat::catalog::{decide, decide_by, decide_marker, is_meant_for};
use crate::http::conditions::{Access, Current, Evaluated};
use crate::object::{Retention, Version};

/// What the transaction has read before it writes.
#[derive(Debug, Clone, Copy)]
pub struct Before<'a> {
    /// Retention of the bucket; `None` if there is no such bucket.
    pub bucket: Option<Retention>,
    /// The last version number given to the key, if the key was ever written.
    pub last: Option<Version>,
    /// The current version of the key, if it has any.
    pub current: Option<&'a VersionRecord>,
    /// What has become of the blob, if the catalog knows it.
    pub blob: Option<BlobOutcome>,
}

/// Why a commit writes nothing.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum NotWritten {
    /// There is no such bucket.
    NoSuchBucket,
    /// The blob was already committed, as this version.
    WrittenBefore(Version),
    /// The blob is garbage.
    Condemned,
    /// A condition does not hold.
    PreconditionFailed,
    /// The commit is a tombstone, but there is no object.
    NothingToDelete,
}

impl From<NotWritten> for Answer {
    /// A blob that was committed before is answered like a successful write, with the version that it has, so a commit
    /// can be repeated. All other reasons are answered as refusals.
    fn from(why: NotWritten) -> Self {
        match why {
            NotWritten::NoSuchBucket => Self::NoSuchBucket,
            NotWritten::WrittenBefore(version) => {
                Self::Version(VersionAnswer::Written(Written { version, written: None, garbage: Vec::new() }))
            }
            NotWritten::Condemned => Self::Version(VersionAnswer::Condemned),
            NotWritten::PreconditionFailed => Self::PreconditionFailed,
            NotWritten::NothingToDelete => Self::Version(VersionAnswer::NothingToDelete),
        }
    }
}

/// Whether the write is meant for the bucket that was created at `created`. It is not if the bucket was deleted and
/// created again since the upload began. In that case, set [`Before::bucket`] to `None`.
#[must_use]
#[doc(hidden)]
pub fn is_for_bucket(commit: &Commit, created: Option<WallTime>) -> bool {
    match &commit.state {
        State::Object(stored) => {
            stored.metadata.properties().bucket_created().is_none_or(|meant| Some(meant) == created)
        }
        State::Tombstone => true,
    }
}

/// Decides which version the write becomes, without regard to the bucket's versioning.
pub(crate) fn decide_write(commit: &Commit, before: Before<'_>) -> Result<Version, NotWritten> {
    let is_absent = before.current.is_none_or(|record| record.state == State::Tombstone);
    let version = decide_delete_marker(commit, before)?;
    if commit.state == State::Tombstone && is_absent { Err(NotWritten::NothingToDelete) } else { Ok(version) }
}

/// Like [`decide_write`], for a delete marker. It is written even if there is no object.
pub(crate) fn decide_delete_marker(commit: &Commit, before: Before<'_>) -> Result<Version, NotWritten> {
    // Check the blob first: the bucket may have been deleted since this blob was first committed.
    match before.blob {
        None => {}
        Some(BlobOutcome::Kept(version) | BlobOutcome::Gone(version)) => {
            return Err(NotWritten::WrittenBefore(version));
        }
        Some(BlobOutcome::Condemned | BlobOutcome::Forgotten) => return Err(NotWritten::Condemned),
    }
    if before.bucket.is_none() {
        return Err(NotWritten::NoSuchBucket);
    }
    let current = before.current.map_or(Current::Absent, |record| record.state.as_current());
    let mut conditions = commit.conditions.clone();
    if let Some(current) = before.current {
        conditions.note_last_modified(current.modified());
        current.state.note_s3_tag(&mut conditions);
    }
    match conditions.evaluate(Access::Write, current) {
        Evaluated::Proceed => {}
        Evaluated::PreconditionFailed | Evaluated::NotModified => return Err(NotWritten::PreconditionFailed),
    }
    Ok(Version::after(before.last))
}

/// Decides which version the write becomes, in a bucket with these rules. With `marks`, a tombstone is a delete marker if the bucket keeps versions.
///
/// # Errors
/// If nothing is written.
#[doc(hidden)]
pub fn decide_version(
    rules: VersionRules,
    commit: &Commit,
    marks: bool,
    before: Before<'_>,
) -> Result<Version, NotWritten> {
    let is_versioned = rules.mode().is_some();
    let version =
        if marks && is_versioned { decide_delete_marker(commit, before) } else { decide_write(commit, before) }?;
    let latest = before.current.filter(|record| record.stored().is_some() || rules.is_delete_marker(record.written));
    let id = commit.origin().and_then(|origin| origin.foreign_id().cloned());
    if (is_versioned && commit.options.forbids_versioning)
        || !commit.options.may_follow(latest.map(|record| record.version))
        || (id.is_some() && !rules.retention.keeps(1))
    {
        return Err(NotWritten::PreconditionFailed);
    }
    // No later version may get the foreign id as its number.
    Ok(id.and_then(|id| id.as_number()).map_or(version, |number| number.max(version)))
}

/// A time that is further ahead than this comes from a clock that was wrong.
const MOST_AHEAD: Duration = Duration::from_secs(15 * 60);

/// The earliest time for a new version, whatever the clock says. `state` is what the catalog stores, `current` is the time of the
/// version before it, and `created` that of its bucket.
///
/// Only its time tells to which bucket a tombstone belongs, and whether it is a delete marker. An object says such things itself,
/// so it need not follow a bucket that is far ahead. But it follows the version before it: a recovery orders them by time.
#[doc(hidden)]
#[must_use]
pub fn not_before(
    now: WallTime,
    state: &State,
    current: Option<WallTime>,
    (created, rules): (Option<WallTime>, VersionRules),
) -> Option<WallTime> {
    let properties = match state {
        State::Object(stored) => Some(stored.metadata.properties()),
        State::Tombstone => None,
    };
    let unless_wrong =
        |time: Option<WallTime>, may_ignore: bool| time.filter(|time| !may_ignore || *time <= now + MOST_AHEAD);
    current
        .max(unless_wrong(created, properties.is_some_and(|all| all.bucket_created().is_some())))
        .max(unless_wrong(rules.not_before(), properties.is_some_and(|all| all.versioning().is_some())))
}
