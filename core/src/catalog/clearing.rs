//! Carries out [`Clear`](super::CatalogRequest::Clear) for all catalog implementations: the removals that are too large for the
//! request that causes them, and are done later, a little at a time.
//!
//! Each request forgets uploads that ended long ago, removes the parts of dead [uploads](super::uploads), and then removes old
//! versions that their buckets no longer keep. It stops when its [`Budget`] is used up.
//!
//! An upload is *dead* if it is not open and no object refers to its parts. Uploads that may be dead are in one of three queues.
//! An upload that turns out to be alive is only taken out of its queue. For a dead one, this happens:
//!
//! | [`Queue`]    | is looked at               | what happens to a dead upload                                                       |
//! |--------------|----------------------------|-------------------------------------------------------------------------------------|
//! | `Suspect`    | at once                    | It moves to `Dead`. If the request has no grace period, it is treated as in `Dead`. |
//! | `Dead`       | after the grace period     | Its parts are removed. It leaves the queue with the last one.                       |
//! | `Unfinished` | when the upload is too old | The same as in `Dead`.                                                              |

use alloc::string::String;
use core::time::Duration;

use futures_util::FutureExt as _;

use super::interface::{Answer, GarbageAnswer};
use super::lock::configuration::day;
use super::uploads::id::UploadId;
use super::uploads::single::first_recent_id;
use super::uploads::table::Upload;
use crate::base::time::WallTime;
pub use crate::compat::catalog::{clear, clear_at_once};
#[doc(hidden)]
pub use crate::compat::old_paths::catalog_clearing::*;

/// How many keys one request looks at while it searches for old versions. Other writers may wait for that long.
const KEYS_AT_A_TIME: usize = 1000;

/// How many old versions one request removes at most. Each gets an entry in the change log, which must keep up with the requests,
/// because clients wait for all of its entries.
const OLD_VERSIONS_AT_A_TIME: usize = 100;

/// A queue of uploads whose parts may have to be removed, and which of its uploads are due. Each queue is a database table.
/// Implementations match on all variants, so that none misses a new queue.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Queue {
    /// Dead uploads. Their parts stay for a grace period, because a client may still be reading their last object. They are
    /// ordered by the end of that period, then by ID. Those whose period has ended by `until` are due. With `None`, all are due.
    Dead { until: Option<WallTime> },
    /// Uploads that have ended, were restored, or have lost an object. They are ordered by ID, and all are due.
    Suspect,
    /// [Single](super::uploads::single) uploads, which an API server makes by itself for one part, that no object has referred to
    /// yet. Their IDs contain their start times, so those with an ID below `before` are too old, and are due.
    Unfinished { before: String },
}

/// What a catalog knows about an upload.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Status {
    /// Whether the upload is open, or noted as unfinished. See [`NeededUpload::is_met`](super::uploads::NeededUpload::is_met).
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

/// The outcome of one step of [`clear`].
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Step {
    /// The step has made progress, and there may be more of the same kind to do.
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

    /// Ends a step. Unless its outcome is [`Step::Done`], it has changed nothing that must be committed.
    async fn end(&mut self, _step: Step) -> Result<(), Self::Error> {
        Ok(())
    }

    /// Forgets up to `limit` rows of uploads that ended before this time. Returns how many.
    async fn forget_uploads(&mut self, before: WallTime, limit: usize) -> Result<usize, Self::Error>;

    /// Queues the buckets that have locks and keep a limited number of old versions, unless that was already done on this day.
    /// Their surplus versions may have been locked until recently.
    async fn queue_buckets_with_locks(&mut self, day: u64) -> Result<(), Self::Error>;

    /// The first upload that is due. There is none while the catalog may lack objects.
    async fn first(&mut self, queue: &Queue) -> Result<Option<UploadId>, Self::Error>;

    /// Locks the upload until the step ends, and returns its status. `None` if another request is using it.
    async fn hold(&mut self, upload: &UploadId) -> Result<Option<Status>, Self::Error>;

    /// Removes up to `limit` versions of the parts of a dead upload, and returns how many. If there were fewer than `limit`,
    /// none is left, and their keys are forgotten too.
    async fn remove_parts(&mut self, upload: &UploadId, limit: usize) -> Result<usize, Self::Error>;

    /// Puts the upload into [`Queue::Dead`] with a grace period that ends at `until`. If it is already there, sets the new time.
    async fn let_wait(&mut self, upload: &UploadId, until: WallTime) -> Result<(), Self::Error>;

    /// Takes the [first](Self::first) upload out of its queue, unless another request has queued it again meanwhile.
    async fn dequeue(&mut self, queue: &Queue, upload: &UploadId) -> Result<(), Self::Error>;

    /// Continues through the keys of the first queued bucket, and removes the versions that the bucket no longer keeps.
    async fn remove_old_versions(&mut self, budget: &mut Budget) -> Result<Step, Self::Error>;
}

/// Removes about `limit` versions that are due for removal. `parts_after` is the grace period for the parts of uploads that are
/// found dead. The answer says whether there may be more to remove. A stale catalog removes nothing.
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
    let has_grace_period = !parts_after.is_zero();
    let grace_period_end = if has_grace_period { Some(now + parts_after) } else { None };
    // A request without a grace period also removes the parts that earlier requests have left waiting.
    let due_until = if has_grace_period { Some(now) } else { None };
    let mut budget = Budget { versions: limit, keys: KEYS_AT_A_TIME };
    let tasks = [
        Task::Housekeeping,
        Task::Uploads { queue: Queue::Dead { until: due_until }, keep_parts_until: None },
        // A removed part may itself refer to parts of another upload, which then comes up here.
        Task::Uploads { queue: Queue::Suspect, keep_parts_until: grace_period_end },
        // Nobody can read the part of such an upload, so it needs no grace period.
        Task::Uploads { queue: Queue::Unfinished { before: first_recent_id(now) }, keep_parts_until: None },
        Task::OldVersions,
    ];
    for task in &tasks {
        if matches!(task, Task::OldVersions) {
            budget.versions = budget.versions.min(OLD_VERSIONS_AT_A_TIME);
        }
        loop {
            let is_stale = tables.begin().await?;
            if is_stale {
                tables.end(Step::Nothing).await?;
                return Ok(Answer::Garbage(GarbageAnswer::Cleared(false)));
            }
            let step = match task {
                Task::Housekeeping => {
                    budget.versions -= tables.forget_uploads(Upload::forgotten_before(now), limit).await?;
                    tables.queue_buckets_with_locks(day(now)).await?;
                    tables.end(Step::Done).await?;
                    break;
                }
                Task::Uploads { queue, keep_parts_until } => {
                    clear_first_upload(tables, queue, *keep_parts_until, &mut budget).await?
                }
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

/// Like [`remove_due`], for tables whose futures are always ready at once.
///
/// # Errors
/// If the tables fail.
///
/// # Panics
/// If one of their futures is pending.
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

/// One kind of work of a request.
enum Task {
    /// Forgets uploads that ended long ago, and queues the buckets with locks. Unlike the other tasks, it has only one step.
    Housekeeping,
    /// Works through a queue of uploads.
    Uploads {
        queue: Queue,
        /// Until when the parts of a dead upload stay. With `None`, they are removed at once.
        keep_parts_until: Option<WallTime>,
    },
    /// Removes old versions that their buckets no longer keep.
    OldVersions,
}

/// Handles the first upload of a queue that is due, as the table at the top of this file describes.
async fn clear_first_upload<T: Tables>(
    tables: &mut T,
    queue: &Queue,
    keep_parts_until: Option<WallTime>,
    budget: &mut Budget,
) -> Result<Step, T::Error> {
    let Some(upload) = tables.first(queue).await? else { return Ok(Step::Nothing) };
    if budget.versions == 0 {
        return Ok(Step::Later);
    }
    let Some(status) = tables.hold(&upload).await? else { return Ok(Step::Later) };
    // For an unfinished upload, `is_there` only says that it is in this queue, and its time there has run out.
    let is_open = status.is_there && !matches!(queue, Queue::Unfinished { .. });
    let is_dead = !is_open && !status.is_referred_to;
    if is_dead {
        if let Some(until) = keep_parts_until {
            tables.let_wait(&upload, until).await?;
        } else {
            budget.versions -= tables.remove_parts(&upload, budget.versions).await?;
            if budget.versions == 0 {
                // The upload may have more parts, so it stays in the queue.
                return Ok(Step::Done);
            }
        }
    }
    tables.dequeue(queue, &upload).await?;
    Ok(Step::Done)
}
