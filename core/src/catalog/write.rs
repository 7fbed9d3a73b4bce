//! Decides the outcome of a write, within the transaction that carries it out.
//!
//! Each catalog reads the facts in [`Before`], and then calls these functions to learn whether the write is refused, and which
//! version number and time it gets. So all catalogs decide alike. A *tombstone* is the version that records a DELETE. It is a
//! *delete marker* if S3 clients can see it.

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

/// Decides which version the write becomes, without regard to the bucket's versioning. A tombstone needs an object to delete.
pub(crate) fn decide_write(commit: &Commit, before: Before<'_>) -> Result<Version, NotWritten> {
    let version = decide_delete_marker(commit, before)?;
    let has_no_object = before.current.is_none_or(|record| record.state == State::Tombstone);
    if commit.state == State::Tombstone && has_no_object {
        return Err(NotWritten::NothingToDelete);
    }
    Ok(version)
}

/// Makes the checks that apply to every write. A delete marker needs no others, because it is written even if there is no object.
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

/// Decides which version the write becomes, in a bucket with these rules. With `wants_delete_marker`, a tombstone is written
/// even if there is no object, provided that the bucket has versioning.
///
/// # Errors
/// If nothing is written.
#[doc(hidden)]
pub fn decide_version(
    rules: VersionRules,
    commit: &Commit,
    wants_delete_marker: bool,
    before: Before<'_>,
) -> Result<Version, NotWritten> {
    let is_versioned = rules.mode().is_some();
    let version = if wants_delete_marker && is_versioned {
        decide_delete_marker(commit, before)?
    } else {
        decide_write(commit, before)?
    };
    if is_versioned && commit.options.forbids_versioning {
        return Err(NotWritten::PreconditionFailed);
    }
    let is_visible = |record: &&VersionRecord| record.stored().is_some() || rules.is_delete_marker(record.written);
    let latest_visible = before.current.filter(is_visible).map(|record| record.version);
    // An import or a replication may demand that the key's latest version is still the one that it has listed.
    if !commit.options.may_follow(latest_visible) {
        return Err(NotWritten::PreconditionFailed);
    }

    // An imported or replicated version may keep the ID that it has in another store.
    let foreign_id = commit.origin().and_then(|origin| origin.foreign_id().cloned());
    let Some(foreign_id) = foreign_id else { return Ok(version) };
    let keeps_old_versions = rules.retention.keeps(1);
    if !keeps_old_versions {
        return Err(NotWritten::PreconditionFailed);
    }
    // No later version may get the foreign ID as its number, so the numbers skip ahead to it.
    Ok(foreign_id.as_number().map_or(version, |number| number.max(version)))
}

/// A time that is further ahead than this comes from a clock that was wrong.
const MAX_CLOCK_SKEW: Duration = Duration::from_secs(15 * 60);

/// The earliest time for a new version, whatever the clock says. `state` is what the catalog stores, `current` is the time of the
/// key's current version, and `created` is the time at which the bucket was created.
///
/// A version is never older than the one before it, because a recovery orders versions by time. It is also never older than its
/// bucket, or than the time since which the bucket has versioning: only a tombstone's time tells which bucket it belongs to, and
/// whether it is a delete marker. An object can record both facts in its properties. If it does, it ignores a time that is far
/// in the future.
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
    let records_bucket = properties.is_some_and(|properties| properties.bucket_created().is_some());
    let records_versioning = properties.is_some_and(|properties| properties.versioning().is_some());
    let is_plausible = |time: &WallTime| *time <= now + MAX_CLOCK_SKEW;
    let bucket_bound = if records_bucket { created.filter(is_plausible) } else { created };
    let versioning_bound =
        if records_versioning { rules.not_before().filter(is_plausible) } else { rules.not_before() };
    current.max(bucket_bound).max(versioning_bound)
}
