//! The admin calls that list and set undo windows, and those that show the changes which a window has recorded.

use alloc::format;
use alloc::string::{String, ToString as _};
use alloc::vec::Vec;
use core::time::Duration;

use serde::Serialize;
use serde_json::Value;

use super::{Admin, Failure};
use crate::base::json::to_value;
use crate::base::time::WallTime;
use crate::catalog::BucketSettings;
use crate::catalog::history::{BucketId, EventQuery, History, Keys, MAX_WINDOW, Refused, Window};
use crate::catalog::query::{self, Query, history};
use crate::object::event::Event;
use crate::object::{Bucket, Key};
use crate::s3::error::{ErrorCode, S3Error};
use crate::s3::timestamp::{Length, Timestamp};
use crate::s3::view::view_name;
use crate::s3_service::buckets::no_such_bucket;

const GET_WINDOW: &str = "admin:GetUndoWindow";

const MAX_EVENTS: usize = 1000;
const MAX_COLUMNS: u32 = 500;

/// The bucket that a call is about, with its undo window. It may have been deleted, and its name may have been reused.
pub(super) struct BucketHistory {
    pub(super) id: BucketId,
    pub(super) window: Window,
    pub(super) settings: BucketSettings,
    /// The current time on the catalog's clock.
    pub(super) clock: WallTime,
    /// The later of `clock` and the time of the bucket's latest event.
    pub(super) now: WallTime,
}

/// How far a bucket is from a requested time. The fields are compared in this order, and the smallest distance wins.
#[derive(PartialEq, Eq, PartialOrd, Ord)]
struct Distance {
    /// Whether it is neither the bucket that a view of that time shows, nor one that was deleted at exactly that time.
    is_another_bucket: bool,
    is_created_in_later_second: bool,
    since_deletion_ms: u64,
    is_created_later: bool,
    from_creation_ms: u64,
}

#[derive(Serialize)]
struct WindowList {
    now: String,
    /// The length of the window that new buckets get.
    default_seconds: u64,
    windows: Vec<WindowInfo>,
}

#[derive(Serialize)]
struct WindowInfo {
    bucket: String,
    created: String,
    /// The window's length. It is 0 if the window has ended, and its last kept versions are still being dropped.
    seconds: u64,
    /// The history is complete from this time on.
    since: Option<String>,
    /// The time of the latest event.
    latest: Option<String>,
    shorter: Option<PendingShortening>,
    /// When the bucket was deleted, if it was.
    deleted: Option<String>,
    kept: KeptVersions,
}

/// A shorter window that was requested. It takes effect only after the current window has passed once more.
#[derive(Serialize)]
struct PendingShortening {
    seconds: u64,
    at: String,
}

#[derive(Serialize)]
struct KeptVersions {
    versions: u64,
    bytes: u64,
}

#[derive(Serialize)]
struct EventPage<'a> {
    events: Vec<EventInfo<'a>>,
    /// The parameter for the next page, which has older events. It is `None` after a page that is not full.
    cursor: Option<String>,
}

#[derive(Serialize)]
struct EventInfo<'a> {
    time: String,
    key: &'a str,
    kind: &'a str,
    /// As in S3, a version without an ID has the string `null`.
    version_id: String,
    size: Option<u64>,
    etag: Option<String>,
    source: &'a str,
    user: &'a str,
    access_key: &'a str,
    address: &'a str,
}

#[derive(Serialize)]
struct Timeline {
    since: String,
    until: String,
    step_ms: u64,
    columns: Vec<TimelineColumn>,
}

#[derive(Serialize)]
struct TimelineColumn {
    writes: u64,
    deletions: u64,
}

#[derive(Serialize)]
struct ViewInfo<'a> {
    name: &'a str,
    at: String,
}

/// Formats undo windows as the admin API and `GET /cluster` list them.
#[must_use]
pub fn windows_to_json(all: &[History]) -> Value {
    let windows: Vec<_> = all.iter().map(describe_window).collect();
    to_value(&windows)
}

fn describe_window(History { id, window, kept, latest, .. }: &History) -> WindowInfo {
    let window = window.as_ref();
    let shorter = window.and_then(|window| {
        let (length, asked) = window.shorter?;
        Some(PendingShortening { seconds: length.as_secs(), at: exact_time(asked.time + window.length) })
    });
    WindowInfo {
        bucket: id.bucket.as_str().into(),
        created: exact_time(id.created),
        seconds: window.map_or(0, |window| window.length.as_secs()),
        since: window.map(|window| exact_time(window.since)),
        latest: latest.map(exact_time),
        shorter,
        deleted: window.and_then(|window| window.deleted).map(|deleted| exact_time(deleted.time)),
        kept: KeptVersions { versions: kept.versions, bytes: kept.bytes },
    }
}

impl Admin<'_> {
    pub(super) async fn list_windows(&self) -> Result<Value, Failure> {
        let check = |bucket: &Bucket| self.service.check_right_on(self.request, self.client(), bucket, GET_WINDOW);
        if let Some(only) = self.optional::<Bucket>("bucket")? {
            check(&only)?;
            return Ok(to_value(&self.describe_windows(|bucket| *bucket == only).await?));
        }
        let answer = self.describe_windows(|bucket| check(bucket).is_ok()).await?;
        if answer.windows.is_empty()
            && let Err(refusal) = self.require(GET_WINDOW)
        {
            // The client may have the permission on a bucket that has no window yet.
            let buckets = self.service.query(query::buckets()).await?;
            if !buckets.iter().any(|(bucket, _)| check(bucket).is_ok()) {
                return Err(refusal);
            }
        }
        Ok(to_value(&answer))
    }

    async fn describe_windows(&self, is_listed: impl Fn(&Bucket) -> bool) -> Result<WindowList, Failure> {
        let (now, mut all) = self.ask_history(history::describe()).await?;
        all.retain(|one| is_listed(&one.id.bucket));
        let default_seconds = self.service.config.default_undo.as_secs();
        Ok(WindowList { now: exact_time(now), default_seconds, windows: all.iter().map(describe_window).collect() })
    }

    /// Sets the length of a bucket's undo window. If the bucket is deleted, or with `deleted=true`, it extends the window of
    /// the deleted bucket instead.
    pub(super) async fn set_window(&self) -> Result<Value, Failure> {
        let bucket = self.bucket()?;
        let length = Duration::from_secs(self.parameter("seconds")?);
        if length > MAX_WINDOW {
            return Err(Failure::invalid(format!("The longest undo window is {}.", Length(MAX_WINDOW))));
        }
        self.service.rely_on_catalog().await?;
        let mut is_for_deleted = self.optional("deleted")?.unwrap_or(false);
        if !is_for_deleted {
            // With `false`, a shorter window does not take effect at once. The change log is written below.
            let set = self.service.in_steps().query(history::set_window(bucket.clone(), length, false)).await;
            self.service.forget_settings(&bucket);
            match set? {
                Err(Refused::NoSuchBucket) => is_for_deleted = true,
                outcome => outcome.map_err(|why| self.refused(why))?,
            }
        }
        if is_for_deleted {
            self.extend_deleted(&bucket, length).await?;
        }
        // Only the last of these requests has changed anything.
        self.service.log_for_client().await.map_err(S3Error::from)?;
        Ok(to_value(&self.describe_windows(|listed| *listed == bucket).await?))
    }

    async fn extend_deleted(&self, bucket: &Bucket, length: Duration) -> Result<(), Failure> {
        let extended = self.service.in_steps().query(history::extend_deleted(bucket.clone(), length)).await?;
        let Err(why) = extended else { return Ok(()) };
        let (_, all) = self.ask_history(history::describe()).await?;
        let windows = all.iter().filter(|one| one.id.bucket == *bucket).filter_map(|one| one.window.as_ref());
        let shortest = windows.filter(|window| window.deleted.is_some()).map(|window| window.length).min();
        let message = match shortest {
            Some(present) => format!(
                "The bucket {bucket} is deleted, so its undo window of {} can only be extended.",
                Length(present)
            ),
            None if self.optional("deleted")? == Some(true) => {
                format!("No deleted bucket named {bucket} has an undo window.")
            }
            None => return Err(self.refused(why)),
        };
        Err(no_such_bucket(bucket).with_message(message).into())
    }

    /// Lists a page of events, newest first. `at` only chooses among buckets that have had this name. `by` selects the events of
    /// one user or access key.
    pub(super) async fn list_history(&self) -> Result<Value, Failure> {
        let BucketHistory { id, .. } = self.find_history(self.time("at")?).await?;
        let before = match self.optional::<String>("cursor")? {
            Some(cursor) => Some(read_cursor(&cursor).ok_or_else(|| Failure::invalid("The cursor is invalid."))?),
            None => self.time("until")?.map(|until| (until + Duration::from_millis(1), 0)),
        };
        let limit = self.optional("limit")?.unwrap_or(MAX_EVENTS).clamp(1, MAX_EVENTS);
        let after = self.time("since")?.unwrap_or(WallTime::EPOCH);
        let by = self.optional::<String>("by")?;
        let mut events =
            self.ask_history(history::events(id, EventQuery { keys: self.keys()?, after, before, limit })).await?;
        // The cursor comes from the unfiltered page, so that a page without matching events does not end the listing.
        let cursor = events.get(limit - 1).map(|last| format!("{}-{}", last.time.as_millis(), last.sequence));
        events.retain(|event| by.as_ref().is_none_or(|who| event.cause.is_by(who)));
        Ok(to_value(&EventPage { events: events.iter().map(describe_event).collect(), cursor }))
    }

    /// Divides a time span into columns of equal length, and counts the writes and deletions in each.
    pub(super) async fn draw_timeline(&self) -> Result<Value, Failure> {
        let BucketHistory { id, window, now, .. } = self.find_history(self.time("at")?).await?;
        let since = self.time("since")?.unwrap_or(window.since);
        let until = self.time("until")?.unwrap_or(now);
        let span = until.as_millis().checked_sub(since.as_millis());
        let span =
            span.ok_or_else(|| Failure::invalid("The start time (since) is later than the end time (until)."))?;
        let count = self.optional::<u32>("columns")?.unwrap_or(100).clamp(1, MAX_COLUMNS);
        let step_ms = span.div_ceil(count.into()).max(1);
        let prefix = self.prefix()?;
        let columns =
            self.ask_history(history::timeline(id, prefix, since, Duration::from_millis(step_ms), count)).await?;
        let columns =
            columns.iter().map(|one| TimelineColumn { writes: one.writes, deletions: one.deletions }).collect();
        Ok(to_value(&Timeline { since: exact_time(since), until: exact_time(until), step_ms, columns }))
    }

    /// Returns the name of the view, a read-only bucket that shows the objects as they were at the given time.
    pub(super) async fn name_view(&self) -> Result<Value, Failure> {
        let (BucketHistory { id, .. }, at) = self.history_at("at").await?;
        let name = view_name(&id.bucket, at);
        Ok(to_value(&ViewInfo { name: name.as_str(), at: exact_time(at) }))
    }

    /// Reads the time in the named parameter, and checks that it lies within the undo window. Returns the bucket that existed
    /// then, and the time to use.
    pub(super) async fn history_at(&self, name: &str) -> Result<(BucketHistory, WallTime), Failure> {
        let Timestamp(at) = self.parameter(name)?;
        let source = self.find_history(Some(at)).await?;
        let Window { since, deleted, .. } = source.window;
        if at > source.now {
            return Err(outside_window(format!(
                "{} is in the future: it is {} on the server.",
                exact_time(at),
                exact_time(source.now)
            )));
        }
        if let Some(deleted) = deleted.filter(|deleted| deleted.time < at) {
            let bucket = &source.id.bucket;
            let deleted = exact_time(deleted.time);
            return Err(outside_window(format!(
                "The bucket {bucket} was deleted at {deleted}. Choose a time before it was emptied."
            )));
        }
        // People and scripts leave out the milliseconds, so any time in the window's first second stands for its start.
        if at.as_millis() / 1000 < since.as_millis() / 1000 {
            return Err(self.refused(Refused::TooEarly(since)));
        }
        Ok((source, at.max(since)))
    }

    /// Finds the bucket of the requested name that existed at this time, or else the one that comes closest. Without a time, it
    /// finds the latest one.
    async fn find_history(&self, at: Option<WallTime>) -> Result<BucketHistory, Failure> {
        let bucket = self.bucket()?;
        let (clock, all) = self.ask_history(history::describe()).await?;
        let has_namesakes = all.iter().filter(|one| one.id.bucket == bucket).count() > 1;
        let viewed = match at {
            Some(at) if has_namesakes => self.service.creation_of_viewed(&bucket, at).await?,
            Some(_) | None => None,
        };
        let named = all.into_iter().filter(|one| one.id.bucket == bucket).filter_map(|one| {
            let now = one.latest.map_or(clock, |latest| latest.max(clock));
            Some(BucketHistory { id: one.id, window: one.window?, settings: one.settings?, clock, now })
        });
        let at = at.map_or(u64::MAX, WallTime::as_millis);
        let closest = named.min_by_key(|BucketHistory { id, window, .. }| {
            let created = id.created.as_millis();
            let deleted = window.deleted.map(|deleted| deleted.time.as_millis());
            let since_deletion = deleted.map_or(0, |deleted| at.saturating_sub(deleted));
            // The time of its deletion also names a bucket, although it has no view then.
            let is_named = viewed == Some(id.created) || deleted == Some(at);
            Distance {
                is_another_bucket: !is_named,
                is_created_in_later_second: created / 1000 > at / 1000,
                since_deletion_ms: since_deletion,
                is_created_later: created > at,
                from_creation_ms: created.abs_diff(at),
            }
        });
        if closest.is_none() {
            self.service.require_bucket(&bucket).await?;
        }
        closest.ok_or_else(|| self.refused(Refused::NoWindow))
    }

    /// The object keys that the parameter `key` or `prefix` selects.
    pub(super) fn keys(&self) -> Result<Keys, Failure> {
        match (self.optional("key")?, self.prefix()?) {
            (None, prefix) => Ok(Keys::Prefix(prefix)),
            (Some(key), prefix) if prefix.is_empty() => Ok(Keys::One(key)),
            (Some(_), _) => Err(Failure::invalid("Give an object key or a prefix, not both.")),
        }
    }

    fn prefix(&self) -> Result<String, Failure> {
        Ok(self.optional::<Key>("prefix")?.map(|prefix| prefix.as_str().into()).unwrap_or_default())
    }

    fn time(&self, name: &str) -> Result<Option<WallTime>, Failure> {
        Ok(self.optional(name)?.map(|Timestamp(time)| time))
    }

    /// Sends a history query to the catalog. It does not wait for the change log, so callers that change something have to call
    /// `after_steps`.
    pub(super) async fn ask_history<T>(&self, query: Query<Result<T, Refused>>) -> Result<T, Failure> {
        self.service.in_steps().query(query).await?.map_err(|why| self.refused(why))
    }

    /// Turns the catalog's refusal into an error that tells the operator what to do.
    pub(super) fn refused(&self, why: Refused) -> Failure {
        match (why, self.bucket()) {
            (Refused::Unsupported, _) => {
                S3Error::new(ErrorCode::NotImplemented).with_message("This catalog keeps no history.").into()
            }
            (_, Err(failure)) => failure,
            (Refused::NoSuchBucket, Ok(bucket)) => no_such_bucket(&bucket).into(),
            (Refused::NoWindow, Ok(bucket)) => {
                let message = format!(
                    "The bucket {bucket} has no undo window, and so no history. `lode bucket set {bucket} --undo \
                     7d` records history from now on."
                );
                Failure::named("NoUndoWindow", 409, message)
            }
            (Refused::TooEarly(since), Ok(bucket)) => outside_window(format!(
                "The history of {bucket} begins at {}. Choose that time or a later one.",
                exact_time(since)
            )),
            (Refused::NameIsTaken, Ok(bucket)) => {
                let view = view_name(&bucket, self.time("to").ok().flatten().unwrap_or(WallTime::EPOCH));
                let message = format!(
                    "The bucket {bucket} was deleted after that time, and a new bucket has the same name. Restore \
                     the objects into another bucket with `lode undo --into BUCKET`, or copy what you need from the \
                     view s3://{view}."
                );
                Failure::named("BucketNameTaken", 409, message)
            }
        }
    }
}

fn describe_event(event: &Event) -> EventInfo<'_> {
    EventInfo {
        time: exact_time(event.time),
        key: event.path.key.as_str(),
        kind: event.kind.as_str(),
        version_id: event.version_id().unwrap_or_else(|| "null".into()),
        size: event.content.as_ref().map(|(size, _)| *size),
        etag: event.content.as_ref().map(|(_, etag)| etag.bare().to_string()),
        source: event.cause.source.as_str(),
        user: &event.cause.user,
        access_key: &event.cause.key,
        address: &event.cause.address,
    }
}

/// Parses a cursor, which consists of the time in milliseconds and the sequence number of the last listed event.
fn read_cursor(text: &str) -> Option<(WallTime, u64)> {
    let (time, sequence) = text.split_once('-')?;
    Some((WallTime::from_millis(time.parse().ok()?), sequence.parse::<i64>().ok()?.try_into().ok()?))
}

pub(super) fn outside_window(message: String) -> Failure {
    Failure::named("OutsideUndoWindow", 400, message)
}

/// Formats a time in the form that the parameters of these calls accept, without losing precision.
pub(super) fn exact_time(time: WallTime) -> String {
    Timestamp(time).to_string()
}
