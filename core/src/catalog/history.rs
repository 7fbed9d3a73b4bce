//! The history of buckets with an undo [`Window`]: their events, and the versions that have left them.
//!
//! | a version is | it is replaced or removed | an undo needs it | the window passes, or it is purged |
//! |--------------|---------------------------|------------------|------------------------------------|
//! | live         | → kept                    | stays            | stays                              |
//! | kept         | -                         | → live           | → garbage                          |
//!
//! A [kept](Kept) version is alive for all requests about blobs and parts, and gone for all requests about keys. Each move
//! is marked for the [change log](super::changes). Tombstones that are no delete markers are not kept.
//!
//! A *tombstone* is the version that a deletion writes. S3 shows it as a delete marker only if the bucket keeps old versions.
//!
//! A version was *present* at a time if it was written by then, and was not kept then. The highest present version of each key
//! makes the view of a bucket, which is read through [`Bucket::at`](crate::object::Bucket::at).
//!
//! The *readers* of a bucket are those who want its events: its history, its event targets and replicas, and the API servers
//! whose clients listen for events. In some buckets, the change log is a reader too: `displacement.rs` says in which.
//!
//! All logic is here, and works on the [`Tables`] that each catalog implements.
//! A catalog carries out a request in one transaction, like this:
//!
//! | request | the catalog calls |
//! |---|---|
//! | [`Request::Attributed`] | nothing: it goes on with [the request inside](Request::without_cause) |
//! | a [`HistoryRequest`], or a read of a view | [`answer`], if [`is_meant`] says so |
//! | one with a [`watched_bucket`] that has [`Readers`] | [`Watch::begin`], its own code, [`Watch::end`] |
//! | an [unmarked](Request::Unmarked) one | its own code |

mod additions;
mod contents;
pub(crate) mod displacement;
mod expiry;
#[cfg(test)]
mod format_tests;
mod moves;
mod readers;
mod redundancy;
pub(super) mod request;
mod restore;
pub(super) mod rows;
pub(super) mod tables;
mod undo;
mod view;
mod watch;
mod window;

use alloc::boxed::Box;

use futures_util::FutureExt as _;

pub use self::additions::{Additions, Recorded};
pub use self::expiry::{MAX_TICK, TICK};
pub use self::readers::Readers;
pub use self::request::{
    Action, Column, ContentsPage, ContentsQuery, History, HistoryAnswer, HistoryRequest, KeyUndo, PastKey, Recovered,
    Refused, SetRedundancy, Undo, UndoPage, Whereabouts,
};
pub use self::rows::{BucketId, Clocks, EventQuery, Kept, KeptPosition, KeptQuery, Keys, Neighbours, Row, Usage};
pub use self::tables::Tables;
pub use self::watch::{KeyHistory, Watch, watched_bucket};
pub use self::window::setting::{Hold, MAX_WINDOW, Moment, SETTING, Window};
use crate::base::time::WallTime;
use crate::catalog::interface::{Answer, Request, VersionRequest};
use crate::object::event::{Cause, Source};
use crate::object::{ObjectPath, Version};

/// Whether this is a request about history that moves or drops versions, or changes for how long or how safely they are kept.
pub(crate) fn is_change(request: &Request) -> bool {
    matches!(
        request.as_history(),
        Some(
            HistoryRequest::SetWindow { .. }
                | HistoryRequest::ExtendDeleted { .. }
                | HistoryRequest::SetRedundancy(_)
                | HistoryRequest::Revive { .. }
                | HistoryRequest::Undo(Undo { apply: Some(_), .. })
                | HistoryRequest::Expire { .. }
                | HistoryRequest::Purge { .. }
        )
    )
}

/// Returns the request with which the background maintenance removes a version beyond its bucket's limit of old versions. As a
/// request of its own, the removal reaches the bucket's readers and the change log.
#[must_use]
pub fn removal_by_limit(path: &ObjectPath, version: Version) -> Request {
    let request = Request::Version(VersionRequest::Remove { path: path.clone(), version });
    Request::Attributed { cause: Cause::from_source(Source::Lifecycle), request: Box::new(request) }
}

/// Whether [`answer`] carries out this request, instead of the catalog's own code. An `Attributed` request must be
/// [unwrapped](Request::without_cause) first.
#[must_use]
pub fn is_meant(request: &Request) -> bool {
    request.as_history().is_some() || view::bucket_read_by(request).is_some()
}

/// Carries out a request that [is meant](is_meant) for it.
///
/// # Errors
/// If the tables fail.
pub async fn answer<T: Tables>(tables: &mut T, now: WallTime, request: &Request) -> Result<Answer, T::Error> {
    let Some(request) = request.as_history() else { return view::answer(tables, request).await };
    let answer = match request {
        HistoryRequest::Describe => HistoryAnswer::Histories(now, window::describe(tables).await?),
        HistoryRequest::SetWindow { bucket, length, at_once } => {
            window::set(tables, now, bucket, *length, *at_once).await?
        }
        HistoryRequest::ExtendDeleted { bucket, length } => window::extend_deleted(tables, bucket, *length).await?,
        HistoryRequest::Contents(query) => HistoryAnswer::Contents(contents::page(tables, query).await?),
        HistoryRequest::SetRedundancy(request) => redundancy::set(tables, now, request).await?,
        HistoryRequest::Revive { id, instead } => window::revive(tables, now, id, instead).await?,
        HistoryRequest::Events { id, query } => HistoryAnswer::Events(tables.events(id, query).await?),
        HistoryRequest::Timeline { id, prefix, after, step, columns } => {
            HistoryAnswer::Timeline(view::timeline(tables, id, prefix, *after, *step, *columns).await?)
        }
        HistoryRequest::Undo(undo) => undo::page(tables, now, undo).await?,
        HistoryRequest::Tick { ran } => expiry::tick(tables, *ran).await?,
        HistoryRequest::Expire { id } => expiry::expire(tables, now, id).await?,
        HistoryRequest::Purge { id, prefix, until } => expiry::purge(tables, now, id, prefix, *until).await?,
        HistoryRequest::Locate { id, key, label } => {
            HistoryAnswer::Whereabouts(moves::locate(tables, id, key, *label).await?.map(Box::new))
        }
        HistoryRequest::Oldest(path) => HistoryAnswer::Label(moves::oldest(tables, path).await?),
        HistoryRequest::DeletedBucket(id) => {
            let found = window::find(tables, id).await?.filter(|(_, window)| window.deleted.is_some());
            HistoryAnswer::Settings(found.map(|(settings, _)| settings.into()))
        }
        HistoryRequest::FindKept(blobs) => HistoryAnswer::Kept(tables.kept(KeptQuery::Blobs(blobs)).await?),
        HistoryRequest::ListKept { id, after, limit } => {
            HistoryAnswer::Kept(tables.kept(KeptQuery::After { id, after: *after, limit: *limit }).await?)
        }
        HistoryRequest::KeptAs { path, version } => {
            HistoryAnswer::Kept(tables.kept(KeptQuery::Number(path, *version)).await?)
        }
        HistoryRequest::Recover(all) => restore::recover(tables, all).await?,
    };
    Ok(answer.into())
}

/// Runs a procedure to its end, on tables that never make it wait.
///
/// # Panics
/// If they do.
pub fn at_once<T>(procedure: impl Future<Output = T>) -> T {
    procedure.now_or_never().unwrap_or_else(|| unreachable!("these tables do not wait"))
}
