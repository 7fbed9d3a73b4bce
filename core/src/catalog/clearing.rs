//! The procedure of [`Clear`](super::CatalogRequest::Clear), for all catalogs: what is removed later, a little at a time.
//!
//! | an upload in the [`Queue`] | if it lives | otherwise                                                       |
//! |----------------------------|-------------|-----------------------------------------------------------------|
//! | `Suspect`                  | leaves it   | → `Dead`; or its parts go at once, if parts do not have to wait |
//! | `Dead`, and due            | leaves it   | its parts go, and it leaves with the last one                   |
//! | `Unfinished`, and too old  | leaves it   | the same                                                        |

use alloc::string::String;
use core::time::Duration;

use futures_util::FutureExt as _;

use super::uploads::id::UploadId;
use super::uploads::single::first_recent_id;
use super::{Upload, lock};
use crate::base::time::WallTime;
use crate::catalog::interface::{Answer, GarbageAnswer};

pub use crate::compat::catalog::{clear, clear_at_once};
#[doc(hidden)]
pub use crate::compat::old_paths::catalog_clearing::*;

/// How many keys one request looks at while it searches for old versions. Other writers may wait for that long.
const KEYS_AT_A_TIME: usize = 1000;

/// Uploads whose parts may have to go, and which of them are due. Each queue is a table, and is matched in full.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Queue {
    /// Dead uploads. Their parts stay for a while, because a client may have been reading their last object. They are ordered
    /// by the end of that time, then by id. Those that wait no longer than `until` are due; all with `None`.
    Dead { until: Option<WallTime> },
    /// Uploads that have ended, were restored, or have lost an object. They are ordered by id, and all are due.
    Suspect,
    /// [Single](super::uploads::single) uploads that no object has referred to yet. Those with an id below `before` are due.
    Unfinished { before: String },
}

/// What a catalog knows about an upload.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Status {
    /// See [`NeededUpload::is_met`](super::uploads::NeededUpload::is_met).
    pub is_there: bool,
    /// Whether an object refers to its parts.
    pub is_referred_to: bool,
}

/// What one request may still do.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
#[non_exhaustive]
pub struct Budget {
    /// How many versions it may remove.
    pub versions: usize,
    /// How many keys it may search for old versions.
    pub keys: usize,
}

/// What became of a step.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Step {
    Done,
    /// There is nothing of this kind to do.
    Nothing,
    /// The rest has to wait for the next request.
    Later,
}

/// The tables of a catalog, as far as [`clear`] needs them. Each method returns the errors of the database.
#[allow(async_fn_in_trait, reason = "the future of `clear` is `Send` if those of its tables are")]
pub trait Tables {
    type Error;

    /// Begins a step, and tells whether the catalog is stale. A step is a transaction, unless the whole request is one.
    async fn begin(&mut self) -> Result<bool, Self::Error>;

    /// Ends a step. Unless it is done, it has changed nothing that must stay.
    async fn end(&mut self, _step: Step) -> Result<(), Self::Error> {
        Ok(())
    }

    /// Forgets up to `limit` rows of uploads that ended before this time. Returns how many.
    async fn forget_uploads(&mut self, before: WallTime, limit: usize) -> Result<usize, Self::Error>;

    /// Unless that was done on this day, queues the buckets that have locks and keep a limited number of old versions.
    async fn queue_buckets_with_locks(&mut self, day: u64) -> Result<(), Self::Error>;

    /// The first upload that is due. There is none while the catalog may lack objects.
    async fn first(&mut self, queue: &Queue) -> Result<Option<UploadId>, Self::Error>;

    /// Keeps other requests away from the upload until the step ends. `None` if one is using it.
    async fn hold(&mut self, upload: &UploadId) -> Result<Option<Status>, Self::Error>;

    /// Removes up to `limit` versions of the parts of a dead upload, and returns how many. If these are fewer, it forgets their keys.
    async fn remove_parts(&mut self, upload: &UploadId, limit: usize) -> Result<usize, Self::Error>;

    /// Puts the upload into the queue of the dead, or gives it this new time there.
    async fn let_wait(&mut self, upload: &UploadId, until: WallTime) -> Result<(), Self::Error>;

    /// Takes the [first](Self::first) upload out of its queue, unless another request has queued it again meanwhile.
    async fn dequeue(&mut self, queue: &Queue, upload: &UploadId) -> Result<(), Self::Error>;

    /// Goes on through the keys of the first queued bucket, and removes the versions that it no longer keeps.
    async fn remove_old_versions(&mut self, budget: &mut Budget) -> Result<Step, Self::Error>;
}

/// Removes about `limit` versions that are to go. The parts of uploads that are found dead stay for `parts_after`.
///
/// # Errors
/// If the tables fail.
#[doc(hidden)]
pub async fn remove_due<T: Tables>(
    tables: &mut T,
    now: WallTime,
    limit: usize,
    parts_after: Duration,
) -> Result<Answer, T::Error> {
    let waits_until = (!parts_after.is_zero()).then(|| now + parts_after);
    let mut budget = Budget { versions: limit, keys: KEYS_AT_A_TIME };
    let tasks = [
        Task::Forget,
        Task::Uploads(Queue::Dead { until: waits_until.map(|_| now) }, None),
        // A removed part may itself refer to parts of another upload, which then comes up here.
        Task::Uploads(Queue::Suspect, waits_until),
        // Nobody can read the part of such an upload, so it does not wait.
        Task::Uploads(Queue::Unfinished { before: first_recent_id(now) }, None),
        Task::OldVersions,
    ];
    for task in &tasks {
        loop {
            if tables.begin().await? {
                return tables.end(Step::Nothing).await.map(|()| Answer::Garbage(GarbageAnswer::Cleared(false)));
            }
            let step = match task {
                Task::Forget => {
                    budget.versions -= tables.forget_uploads(Upload::forgotten_before(now), limit).await?;
                    tables.queue_buckets_with_locks(lock::day(now)).await?;
                    break tables.end(Step::Done).await?;
                }
                Task::Uploads(queue, waits_until) => clear_upload(tables, queue, *waits_until, &mut budget).await?,
                Task::OldVersions if budget.versions == 0 || budget.keys == 0 => Step::Later,
                Task::OldVersions => tables.remove_old_versions(&mut budget).await?,
            };
            tables.end(step).await?;
            match step {
                Step::Done => {}
                Step::Nothing => break,
                Step::Later => return Ok(Answer::Garbage(GarbageAnswer::Cleared(true))),
            }
        }
    }
    Ok(Answer::Garbage(GarbageAnswer::Cleared(false)))
}

/// Like [`remove_due`], for tables that never make it wait.
///
/// # Errors
/// If the tables fail.
///
/// # Panics
/// If they make it wait.
#[doc(hidden)]
pub fn remove_due_at_once<T: Tables>(
    tables: &mut T,
    now: WallTime,
    limit: usize,
    parts_after: Duration,
) -> Result<Answer, T::Error> {
    remove_due(tables, now, limit, parts_after)
        .now_or_never()
        .unwrap_or_else(|| unreachable!("these tables do not wait"))
}

enum Task {
    Forget,
    /// With the time until which the parts of dead ones wait.
    Uploads(Queue, Option<WallTime>),
    OldVersions,
}

async fn clear_upload<T: Tables>(
    tables: &mut T,
    queue: &Queue,
    waits_until: Option<WallTime>,
    budget: &mut Budget,
) -> Result<Step, T::Error> {
    let Some(upload) = tables.first(queue).await? else { return Ok(Step::Nothing) };
    let status = if budget.versions > 0 { tables.hold(&upload).await? } else { None };
    let Some(Status { is_there, is_referred_to }) = status else { return Ok(Step::Later) };
    // An unfinished upload is there only through its place in the queue.
    let lives = is_referred_to || (is_there && !matches!(queue, Queue::Unfinished { .. }));
    match waits_until {
        _ if lives => {}
        Some(until) => tables.let_wait(&upload, until).await?,
        None => {
            budget.versions -= tables.remove_parts(&upload, budget.versions).await?;
            if budget.versions == 0 {
                // It may have more.
                return Ok(Step::Done);
            }
        }
    }
    tables.dequeue(queue, &upload).await.map(|()| Step::Done)
}
