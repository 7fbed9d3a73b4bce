//! Drops the events and kept versions that are older than their undo window, or that an operator purges.
//!
//! A window must pass twice: by the catalog's clock, and in time that servers have run. So no jump of a clock ends it early.
//! Expiry first moves the beginning of the history forward, and then drops everything before it.

use alloc::vec::Vec;
use core::time::Duration;

use super::request::{HistoryAnswer, Refused};
use super::rows::{BucketId, EventQuery, Kept, KeptQuery, Keys, Row, Usage};
use super::tables::Tables;
use super::window;
use super::window::setting::{Moment, Window};
use crate::base::time::WallTime;
use crate::catalog::changes::subject::{Change, Subject};
use crate::catalog::interface::{ChangeLogRequest, Request};
use crate::catalog::record::HeldBlob;
use crate::catalog::settings::BucketSettings;
use crate::catalog::tombstones::cutoff;
use crate::object::event::EventKind;

/// How often a server tells the catalog that it runs.
pub const TICK: Duration = Duration::from_secs(2);

/// The most that one tick counts. It may count time from before an event, so windows last longer by this.
pub const MAX_TICK: Duration = Duration::from_secs(5);

/// How many versions one request drops. Other writers may have to wait for it.
const VERSIONS_PER_REQUEST: usize = 250;

const EVENTS_PER_REQUEST: usize = 8 * VERSIONS_PER_REQUEST;

/// The beginning of a history moves at most about this often per window, because each step changes a setting.
const STEPS: u32 = 100;

const END_OF_TIME: WallTime = WallTime::from_millis(u64::MAX);

/// Advances the time that servers have run to what one of them claims, but by at most [`MAX_TICK`].
pub(super) async fn tick<T: Tables>(tables: &mut T, claimed: Duration) -> Result<HistoryAnswer, T::Error> {
    let before = tables.clocks().await?.ran;
    let limited = claimed.clamp(before, before + MAX_TICK);
    // Catalogs store whole milliseconds.
    let ran = Duration::from_millis((WallTime::EPOCH + limited).as_millis());
    tables.note_ran(ran).await?;
    Ok(HistoryAnswer::Ran(ran))
}

/// Applies the changes of a window that have waited long enough, and drops one batch of what the window has passed. A catalog
/// that is stale or may lack objects does nothing.
pub(super) async fn expire<T: Tables>(tables: &mut T, now: WallTime, id: &BucketId) -> Result<HistoryAnswer, T::Error> {
    let nothing = HistoryAnswer::Dropped(Usage::default(), false);
    if !tables.is_whole().await? {
        return Ok(nothing);
    }
    // Usually there is nothing to do. So this is checked first without the lock, for which writers would have to wait.
    let Due { changed, until } = due(tables, now, id).await?;
    if changed.is_none()
        && tables.first_event(id, until, Duration::ZERO).await?.is_none()
        && tables.kept(KeptQuery::Gone { id, prefix: "", until, limit: 1 }).await?.is_empty()
    {
        return Ok(nothing);
    }
    tables.hold(&id.bucket).await?;
    let Due { changed, until } = due(tables, now, id).await?;
    if let Some((settings, window)) = changed {
        window::store(tables, &settings, &window).await?;
    }
    drop_some(tables, id, "", until).await
}

/// What expiry has to do for one bucket.
struct Due {
    /// The window to store, if it changes.
    changed: Option<(BucketSettings, Window)>,
    /// The history is dropped up to this time.
    until: WallTime,
}

/// Computes the new state of a bucket's window, without storing it. If there is no window, all of the history is due.
async fn due<T: Tables>(tables: &mut T, now: WallTime, id: &BucketId) -> Result<Due, T::Error> {
    let Some((settings, before)) = window::find(tables, id).await? else {
        return Ok(Due { changed: None, until: END_OF_TIME });
    };
    let ran = tables.clocks().await?.ran;
    let mut window = before.clone();
    let has_passed = |moment: &mut Moment| {
        // A recovered catalog counts its running time from zero again, so the stored moment may lie ahead of it.
        moment.ran = moment.ran.min(ran);
        moment.time + before.length <= now && moment.ran + before.length + MAX_TICK <= ran
    };
    // A shorter length takes effect only when the old length has passed since it was requested.
    if let Some((length, _)) = window.shorter.take_if(|(_, asked)| has_passed(asked)) {
        window.length = length;
    }
    // Nobody can set a deleted bucket's redundancy back, so its hold lasts as long as its window.
    if window.deleted.is_none() {
        window.hold.take_if(|hold| has_passed(&mut hold.asked));
    }
    if window.deleted.as_mut().is_some_and(has_passed) || window.length.is_zero() {
        let ended = Window { length: Duration::ZERO, ..window };
        return Ok(Due { changed: Some((settings, ended)), until: END_OF_TIME });
    }
    let oldest = tables.first_event(id, END_OF_TIME, Duration::ZERO).await?.filter(|oldest| *oldest > window.since);
    // The search for the first young event passes all old ones, so it waits until the last step is dropped and the next is due.
    if let Some((by_clock, by_running)) = cutoff(now, window.length).zip(ran.checked_sub(window.length + MAX_TICK))
        && let Some(step) = oldest.map(|oldest| oldest + window.length / STEPS).filter(|step| *step < by_clock)
    {
        // An event that is old enough by the clock, but not by the running time, stays together with all later ones.
        let end = tables.first_event(id, by_clock, by_running).await?.unwrap_or(by_clock);
        if step < end {
            window.since = last_before(tables, id, "", end).await?.unwrap_or(window.since);
        }
    }
    let until = window.since;
    let changed = (window != before).then_some((settings, window));
    Ok(Due { changed, until })
}

/// Returns the time of the last event before `end`, from which on the history stays complete. `end` itself is not used for that,
/// because it could come from a clock that is far ahead.
async fn last_before<T: Tables>(
    tables: &mut T,
    id: &BucketId,
    prefix: &str,
    end: WallTime,
) -> Result<Option<WallTime>, T::Error> {
    let query =
        EventQuery { keys: Keys::Prefix(prefix.into()), after: WallTime::EPOCH, before: Some((end, 0)), limit: 1 };
    Ok(tables.events(id, &query).await?.pop().map(|event| event.time))
}

/// Drops one batch of the history of the keys with this prefix, up to `until`, although the window has not passed it. The window
/// records the purge, so that no view or undo relies on what is gone.
pub(super) async fn purge<T: Tables>(
    tables: &mut T,
    now: WallTime,
    id: &BucketId,
    prefix: &str,
    until: WallTime,
) -> Result<HistoryAnswer, T::Error> {
    tables.hold(&id.bucket).await?;
    let Some((settings, mut window)) = window::find(tables, id).await? else {
        return Ok(HistoryAnswer::Refused(Refused::NoWindow));
    };
    let since =
        if prefix.is_empty() { &mut window.since } else { window.purged.entry(prefix.into()).or_insert(window.since) };
    let last_purged = last_before(tables, id, prefix, until + Duration::from_millis(1)).await?;
    if let Some(last) = last_purged
        && last > *since
    {
        *since = last;
        window::store(tables, &settings, &window).await?;
    }
    // The change log has the metadata of these versions until its next checkpoint, so this asks for one.
    let checkpoint = Change { subject: Subject::All, revision: now.as_millis() };
    tables.ask(&Request::ChangeLog(ChangeLogRequest::Adopt(alloc::vec![checkpoint]))).await?;
    drop_some(tables, id, prefix, until).await
}

/// Whether a write has displaced the version. If not, no later object tells a recovery when this version left, and views would
/// show it until the next write.
async fn was_overwritten<T: Tables>(tables: &mut T, Kept { id, row, gone }: &Kept) -> Result<bool, T::Error> {
    let query = EventQuery::last_at(row.held.path.key.clone(), *gone);
    Ok(tables.events(id, &query).await?.iter().any(|event| event.kind == EventKind::Written))
}

/// Drops one batch of the kept versions up to this time. The events follow when no such versions are left.
async fn drop_some<T: Tables>(
    tables: &mut T,
    id: &BucketId,
    prefix: &str,
    until: WallTime,
) -> Result<HistoryAnswer, T::Error> {
    // This is `None` if the bucket is deleted, even if a later one has its name.
    let bucket =
        tables.settings(&id.bucket).await?.map(|live| live.record).filter(|live| BucketId::from_record(live) == *id);
    let dropped = tables.kept(KeptQuery::Gone { id, prefix, until, limit: VERSIONS_PER_REQUEST }).await?;
    for kept in &dropped {
        tables.release(kept, true).await?;
        let HeldBlob { path, record, .. } = &kept.row.held;
        let Some(bucket) = &bucket else {
            // While an undo can bring the deleted bucket back, its deletion does not keep this version out of a recovery.
            if until != END_OF_TIME {
                tables.mark(kept.row.removal()).await?;
            }
            continue;
        };
        // A copy that is left on some disk must not come back in a recovery, so the removal is logged. That is unnecessary if the
        // bucket keeps no old versions, and a later object has overwritten this one as the version `null`.
        let needs_entry = bucket.retention.keeps(1) || !kept.row.is_null(bucket.rules());
        let live = if needs_entry { Vec::new() } else { tables.live(path, None).await? };
        let has_later_object =
            live.last().is_some_and(|row: &Row| row.is_object() && row.held.record.version > record.version);
        if !has_later_object || !was_overwritten(tables, kept).await? {
            tables.mark(kept.row.removal()).await?;
        }
    }
    let has_more = dropped.len() == VERSIONS_PER_REQUEST
        || tables.drop_events(id, prefix, until, EVENTS_PER_REQUEST).await? == EVENTS_PER_REQUEST;
    Ok(HistoryAnswer::Dropped(dropped.iter().collect(), has_more))
}
