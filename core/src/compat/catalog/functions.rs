//! The released functions by which a catalog decides about commits and removals. Each calls its current counterpart.

use core::time::Duration;

use super::{CatalogAnswer, CatalogRequest, Commit, LeaseRequest, UpkeepRequest};
use crate::base::time::WallTime;
use crate::catalog::clearing::{self, Tables};
use crate::catalog::share::{self, Shared};
use crate::catalog::write::{self, Before, NotWritten};
use crate::catalog::{VersionRules, settings_copy};
use crate::object::{ObjectPath, Version};

/// Whether the write is meant for the bucket that was created at `created`. It is not if the bucket was deleted and
/// created again since the upload began. In that case, set [`Before::bucket`] to `None`.
#[must_use]
pub fn is_meant_for(commit: &Commit, created: Option<WallTime>) -> bool {
    write::is_for_bucket(&commit.clone().into(), created)
}

/// Decides which version the write becomes.
///
/// # Errors
/// If nothing is written.
pub fn decide(commit: &Commit, before: Before<'_>) -> Result<Version, NotWritten> {
    write::decide_write(&commit.clone().into(), before)
}

/// Like [`decide`], for a delete marker. It is written even if there is no object.
///
/// # Errors
/// If nothing is written.
pub fn decide_marker(commit: &Commit, before: Before<'_>) -> Result<Version, NotWritten> {
    write::decide_delete_marker(&commit.clone().into(), before)
}

/// Like [`decide`], in a bucket with these rules. With `marks`, a tombstone is a delete marker if the bucket keeps versions.
///
/// # Errors
/// If nothing is written.
pub fn decide_by(rules: VersionRules, commit: &Commit, marks: bool, before: Before<'_>) -> Result<Version, NotWritten> {
    write::decide_version(rules, &commit.clone().into(), marks, before)
}

/// The part that the blob of a shared version becomes: usually the one that this manifest lists. `None` unless its extents belong
/// to one single upload.
#[must_use]
pub fn part_of(manifest: &Commit) -> Option<ObjectPath> {
    share::part_for(&manifest.clone().into())
}

/// Decides what is written when a blob is shared.
///
/// # Errors
/// If nothing is written.
pub fn decide_sharing(manifest: &Commit, before: share::Before) -> Result<Shared, NotWritten> {
    share::decide_sharing(&manifest.clone().into(), before)
}

/// Removes about `limit` versions that are due. The parts of uploads that are found dead stay for `parts_after`.
///
/// # Errors
/// If the tables fail.
pub async fn clear<T: Tables>(
    tables: &mut T,
    now: WallTime,
    limit: usize,
    parts_after: Duration,
) -> Result<CatalogAnswer, T::Error> {
    clearing::remove_due(tables, now, limit, parts_after).await.map(Into::into)
}

/// Like [`clear`], for tables that never make it wait.
///
/// # Errors
/// If the tables fail.
///
/// # Panics
/// If they make it wait.
pub fn clear_at_once<T: Tables>(
    tables: &mut T,
    now: WallTime,
    limit: usize,
    parts_after: Duration,
) -> Result<CatalogAnswer, T::Error> {
    clearing::remove_due_at_once(tables, now, limit, parts_after).map(Into::into)
}

/// Whether the copy of the settings may be out of date after this request.
#[must_use]
pub const fn is_outdated_by(request: &CatalogRequest) -> bool {
    // A `const fn` cannot convert the request. The released variants never change, and a test compares the two lists.
    if let CatalogRequest::Upkeep(UpkeepRequest::Lease(LeaseRequest::Internal(request))) = request {
        return settings_copy::is_changed_by(request);
    }
    if let CatalogRequest::AccessKeys(request) = request {
        return request.writes();
    }
    matches!(
        request,
        CatalogRequest::CreateBucket { .. }
            | CatalogRequest::DeleteBucket { .. }
            | CatalogRequest::SetBucket { .. }
            | CatalogRequest::SetRetention { .. }
            | CatalogRequest::SetVersioning { .. }
            | CatalogRequest::SetBucketSetting { .. }
    )
}
