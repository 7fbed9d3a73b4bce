//! The queries about [history](crate::catalog::history). Each [request](HistoryRequest) says what it does.

use alloc::string::String;
use alloc::vec::Vec;
use core::time::Duration;

use super::{Answer, Query};
use crate::base::time::WallTime;
use crate::catalog::failure::CatalogFailure;
use crate::catalog::history::{
    BucketId, Column, ContentsPage, ContentsQuery, EventQuery, History, HistoryAnswer, HistoryRequest, Kept, Refused,
    SetRedundancy, Undo, UndoPage, Usage, Whereabouts,
};
use crate::catalog::interface;
use crate::catalog::settings::{BucketSettings, SettingName, SettingValue};
use crate::object::event::Event;
use crate::object::{BlobId, Bucket, Key, VersionLabel};

type Refusable<T> = Query<Result<T, Refused>>;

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

pub fn describe() -> Refusable<(WallTime, Vec<History>)> {
    refusable!(HistoryRequest::Describe, HistoryAnswer::Histories(now, all) => (now, all))
}

pub fn set_window(bucket: Bucket, length: Duration, at_once: bool) -> Refusable<()> {
    refusable!(HistoryRequest::SetWindow { bucket, length, at_once }, HistoryAnswer::Done => ())
}

pub(crate) fn extend_deleted(bucket: Bucket, length: Duration) -> Refusable<()> {
    refusable!(HistoryRequest::ExtendDeleted { bucket, length }, HistoryAnswer::Done => ())
}

pub(crate) fn contents(query: ContentsQuery) -> Refusable<Option<ContentsPage>> {
    refusable!(HistoryRequest::Contents(query), HistoryAnswer::Contents(page) => page)
}

pub fn set_redundancy(request: SetRedundancy) -> Refusable<()> {
    refusable!(HistoryRequest::SetRedundancy(request), HistoryAnswer::Done => ())
}

pub fn revive(id: BucketId, instead: Vec<(SettingName, Option<SettingValue>)>) -> Refusable<()> {
    refusable!(HistoryRequest::Revive { id, instead }, HistoryAnswer::Done => ())
}

pub fn events(id: BucketId, query: EventQuery) -> Refusable<Vec<Event>> {
    refusable!(HistoryRequest::Events { id, query }, HistoryAnswer::Events(all) => all)
}

pub fn timeline(id: BucketId, prefix: String, after: WallTime, step: Duration, columns: u32) -> Refusable<Vec<Column>> {
    refusable!(HistoryRequest::Timeline { id, prefix, after, step, columns }, HistoryAnswer::Timeline(all) => all)
}

pub fn undo(undo: Undo) -> Refusable<UndoPage> {
    refusable!(HistoryRequest::Undo(undo), HistoryAnswer::Undone(page) => page)
}

pub fn tick(ran: Duration) -> Refusable<Duration> {
    refusable!(HistoryRequest::Tick { ran }, HistoryAnswer::Ran(ran) => ran)
}

/// Tells whether there may be more.
pub fn expire(id: BucketId) -> Refusable<bool> {
    refusable!(HistoryRequest::Expire { id }, HistoryAnswer::Dropped(_, has_more) => has_more)
}

/// Tells what was dropped, and whether there may be more.
pub fn purge(id: BucketId, prefix: String, until: WallTime) -> Refusable<(Usage, bool)> {
    refusable!(HistoryRequest::Purge { id, prefix, until }, HistoryAnswer::Dropped(usage, has_more) => (usage, has_more))
}

pub fn locate(id: BucketId, key: Key, label: VersionLabel) -> Refusable<Option<Whereabouts>> {
    refusable!(HistoryRequest::Locate { id, key, label }, HistoryAnswer::Whereabouts(found) => found.map(|found| *found))
}

pub fn deleted_bucket(id: BucketId) -> Refusable<Option<BucketSettings>> {
    refusable!(HistoryRequest::DeletedBucket(id), HistoryAnswer::Settings(found) => found.map(|found| *found))
}

pub fn find_kept(blobs: Vec<BlobId>) -> Refusable<Vec<Kept>> {
    refusable!(HistoryRequest::FindKept(blobs), HistoryAnswer::Kept(all) => all)
}
