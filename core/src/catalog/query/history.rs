//! The queries about [undo windows](crate::catalog::history). The variants of [`HistoryRequest`] explain the arguments.

use alloc::string::String;
use alloc::vec::Vec;
use core::time::Duration;

use super::{Answer, Query};
use crate::base::time::WallTime;
use crate::catalog::failure::CatalogFailure;
use crate::catalog::history::{
    BucketId, Column, ContentsPage, ContentsQuery, EventQuery, History, HistoryAnswer, HistoryRequest, Kept,
    KeptPosition, Refused, SetRedundancy, Undo, UndoPage, Usage, Whereabouts,
};
use crate::catalog::interface;
use crate::catalog::settings::{BucketSettings, SettingName, SettingValue};
use crate::object::event::Event;
use crate::object::{BlobId, Bucket, Key, ObjectPath, VersionLabel};

/// A query that the catalog may refuse, for example because the bucket has no undo window.
type Refusable<T> = Query<Result<T, Refused>>;

/// Like `query!`, with the arms for refusals. A catalog that another program implements knows no undo windows, and answers `Done`.
macro_rules! refusable {
    ($request:expr, $answer:pat => $content:expr) => {
        query!(
            $request,
            interface::Answer::History($answer) => Ok($content),
            interface::Answer::History(HistoryAnswer::Refused(why)) => Err(why),
            interface::Answer::Done => Err(Refused::Unsupported),
        )
    };
}

/// The catalog's time, and the histories of all buckets.
pub fn describe() -> Refusable<(WallTime, Vec<History>)> {
    refusable!(HistoryRequest::Describe, HistoryAnswer::Histories(now, all) => (now, all))
}

/// Sets the length of a bucket's undo window. Without `at_once`, a shorter window waits until the present one has passed.
pub fn set_window(bucket: Bucket, length: Duration, at_once: bool) -> Refusable<()> {
    refusable!(HistoryRequest::SetWindow { bucket, length, at_once }, HistoryAnswer::Done => ())
}

/// Extends the undo windows of all deleted buckets with this name.
pub(crate) fn extend_deleted(bucket: Bucket, length: Duration) -> Refusable<()> {
    refusable!(HistoryRequest::ExtendDeleted { bucket, length }, HistoryAnswer::Done => ())
}

/// A page of the versions that a bucket had at an earlier time.
pub(crate) fn contents(query: ContentsQuery) -> Refusable<Option<ContentsPage>> {
    refusable!(HistoryRequest::Contents(query), HistoryAnswer::Contents(page) => page)
}

/// A page of a bucket's kept versions, in the order in which they have left it.
pub fn list_kept(id: BucketId, after: Option<KeptPosition>, limit: usize) -> Refusable<Vec<Kept>> {
    refusable!(HistoryRequest::ListKept { id, after, limit }, HistoryAnswer::Kept(page) => page)
}

/// Changes a redundancy setting. A bucket with an undo window keeps a stronger setting until its window has passed.
pub fn set_redundancy(request: SetRedundancy) -> Refusable<()> {
    refusable!(HistoryRequest::SetRedundancy(request), HistoryAnswer::Done => ())
}

/// Brings a deleted bucket back, empty. The settings in `instead` replace those that it had.
pub fn revive(id: BucketId, instead: Vec<(SettingName, Option<SettingValue>)>) -> Refusable<()> {
    refusable!(HistoryRequest::Revive { id, instead }, HistoryAnswer::Done => ())
}

/// Lists the changes that the bucket's history has recorded.
pub fn events(id: BucketId, query: EventQuery) -> Refusable<Vec<Event>> {
    refusable!(HistoryRequest::Events { id, query }, HistoryAnswer::Events(all) => all)
}

/// Counts the events in `columns` consecutive periods of the length `step`.
pub fn timeline(id: BucketId, prefix: String, after: WallTime, step: Duration, columns: u32) -> Refusable<Vec<Column>> {
    refusable!(HistoryRequest::Timeline { id, prefix, after, step, columns }, HistoryAnswer::Timeline(all) => all)
}

/// Plans an undo for a page of object keys, or carries it out if `undo.apply` is set.
pub fn undo(undo: Undo) -> Refusable<UndoPage> {
    refusable!(HistoryRequest::Undo(undo), HistoryAnswer::Undone(page) => page)
}

/// Raises the total time that servers have run to `ran`, and returns the total.
pub fn tick(ran: Duration) -> Refusable<Duration> {
    refusable!(HistoryRequest::Tick { ran }, HistoryAnswer::Ran(ran) => ran)
}

/// Drops some of what is older than the undo window, and tells whether there may be more.
pub fn expire(id: BucketId) -> Refusable<bool> {
    refusable!(HistoryRequest::Expire { id }, HistoryAnswer::Dropped(_, has_more) => has_more)
}

/// Erases some kept versions early. Tells how much was erased, and whether there may be more.
pub fn purge(id: BucketId, prefix: String, until: WallTime) -> Refusable<(Usage, bool)> {
    let request = HistoryRequest::Purge { id, prefix, until };
    refusable!(request, HistoryAnswer::Dropped(usage, has_more) => (usage, has_more))
}

/// What the change log must say about a version that is or was kept.
pub fn locate(id: BucketId, key: Key, label: VersionLabel) -> Refusable<Option<Whereabouts>> {
    let request = HistoryRequest::Locate { id, key, label };
    refusable!(request, HistoryAnswer::Whereabouts(found) => found.map(|found| *found))
}

/// The label of a key's oldest live version.
pub(crate) fn oldest(path: ObjectPath) -> Refusable<Option<VersionLabel>> {
    refusable!(HistoryRequest::Oldest(path), HistoryAnswer::Label(label) => label)
}

/// The settings of a deleted bucket.
pub fn deleted_bucket(id: BucketId) -> Refusable<Option<BucketSettings>> {
    refusable!(HistoryRequest::DeletedBucket(id), HistoryAnswer::Settings(found) => found.map(|found| *found))
}

/// The kept versions that have these blobs.
pub fn find_kept(blobs: Vec<BlobId>) -> Refusable<Vec<Kept>> {
    refusable!(HistoryRequest::FindKept(blobs), HistoryAnswer::Kept(all) => all)
}
