//! The calls about undo windows, and about what has happened in them.

use alloc::format;
use alloc::string::{String, ToString as _};
use core::time::Duration;

use serde_json::{Value, json};

use super::{Admin, Failure};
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

const MOST_EVENTS: usize = 1000;
const MOST_COLUMNS: u32 = 500;

/// The bucket that a call means.
pub(super) struct Meant {
    pub(super) id: BucketId,
    pub(super) window: Window,
    pub(super) settings: BucketSettings,
    /// The time of the catalog.
    pub(super) clock: WallTime,
    /// The same, or that of the latest event if it is later.
    pub(super) now: WallTime,
}

/// The windows as the calls and `GET /cluster` list them.
#[must_use]
pub fn windows_to_json(all: &[History]) -> Value {
    let row = |History { id, window, kept, latest, .. }: &History| {
        let window = window.as_ref();
        let shorter = window.and_then(|window| {
            let (length, asked) = window.shorter?;
            Some(json!({ "seconds": length.as_secs(), "at": exact(asked.time + window.length) }))
        });
        json!({
            "bucket": id.bucket.as_str(),
            "created": exact(id.created),
            "seconds": window.map_or(0, |window| window.length.as_secs()),
            "since": window.map(|window| exact(window.since)),
            "latest": latest.map(exact),
            "shorter": shorter,
            "deleted": window.and_then(|window| window.deleted).map(|deleted| exact(deleted.time)),
            "kept": { "versions": kept.versions, "bytes": kept.bytes },
        })
    };
    all.iter().map(row).collect()
}

impl Admin<'_> {
    pub(super) async fn list_windows(&self) -> Result<Value, Failure> {
        let check = |bucket: &Bucket| self.service.check_right_on(self.request, self.client(), bucket, GET_WINDOW);
        if let Some(only) = self.optional::<Bucket>("bucket")? {
            check(&only)?;
            return self.describe_windows(|bucket| *bucket == only).await;
        }
        let answer = self.describe_windows(|bucket| check(bucket).is_ok()).await?;
        if answer["windows"][0].is_null()
            && let Err(refusal) = self.require(GET_WINDOW)
        {
            // The client may have the permission on a bucket that has no window yet.
            let buckets = self.service.query(query::buckets()).await?;
            if !buckets.iter().any(|(bucket, _)| check(bucket).is_ok()) {
                return Err(refusal);
            }
        }
        Ok(answer)
    }

    async fn describe_windows(&self, is_listed: impl Fn(&Bucket) -> bool) -> Result<Value, Failure> {
        let (now, mut all) = self.ask_history(history::describe()).await?;
        all.retain(|one| is_listed(&one.id.bucket));
        let default = self.service.config.default_undo.as_secs();
        Ok(json!({ "now": exact(now), "default_seconds": default, "windows": windows_to_json(&all) }))
    }

    pub(super) async fn set_window(&self) -> Result<Value, Failure> {
        let (bucket, length) = (self.bucket()?, Duration::from_secs(self.parameter("seconds")?));
        if length > MAX_WINDOW {
            return Err(Failure::invalid(format!("The longest undo window is {}.", Length(MAX_WINDOW))));
        }
        self.service.rely_on_catalog().await?;
        let mut is_for_deleted = self.optional("deleted")?.unwrap_or(false);
        if !is_for_deleted {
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
        self.service.after_steps(Ok(())).await?;
        self.describe_windows(|listed| *listed == bucket).await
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

    pub(super) async fn list_history(&self) -> Result<Value, Failure> {
        let Meant { id, .. } = self.meant(self.time("at")?).await?;
        let before = match self.optional::<String>("cursor")? {
            Some(cursor) => Some(read_cursor(&cursor).ok_or_else(|| Failure::invalid("The cursor is invalid."))?),
            None => self.time("until")?.map(|until| (until + Duration::from_millis(1), 0)),
        };
        let limit = self.optional("limit")?.unwrap_or(MOST_EVENTS).clamp(1, MOST_EVENTS);
        let (after, by) = (self.time("since")?.unwrap_or(WallTime::EPOCH), self.optional::<String>("by")?);
        let mut events =
            self.ask_history(history::events(id, EventQuery { keys: self.keys()?, after, before, limit })).await?;
        let cursor = events.get(limit - 1).map(|last| format!("{}-{}", last.time.as_millis(), last.sequence));
        events.retain(|event| by.as_ref().is_none_or(|who| event.cause.is_by(who)));
        Ok(json!({ "events": events.iter().map(event_to_json).collect::<Value>(), "cursor": cursor }))
    }

    pub(super) async fn draw_timeline(&self) -> Result<Value, Failure> {
        let Meant { id, window, now, .. } = self.meant(self.time("at")?).await?;
        let (since, until) = (self.time("since")?.unwrap_or(window.since), self.time("until")?.unwrap_or(now));
        let span = until.as_millis().checked_sub(since.as_millis());
        let span =
            span.ok_or_else(|| Failure::invalid("The start time (since) is later than the end time (until)."))?;
        let count = self.optional::<u32>("columns")?.unwrap_or(100).clamp(1, MOST_COLUMNS);
        let (step_ms, prefix) = (span.div_ceil(count.into()).max(1), self.prefix()?);
        let columns =
            self.ask_history(history::timeline(id, prefix, since, Duration::from_millis(step_ms), count)).await?;
        let columns: Value =
            columns.iter().map(|one| json!({ "writes": one.writes, "deletions": one.deletions })).collect();
        Ok(json!({ "since": exact(since), "until": exact(until), "step_ms": step_ms, "columns": columns }))
    }

    pub(super) async fn name_view(&self) -> Result<Value, Failure> {
        let (Meant { id, .. }, at) = self.moment("at").await?;
        Ok(json!({ "name": view_name(&id.bucket, at).as_str(), "at": exact(at) }))
    }

    /// The bucket that existed at the time in this parameter, and that time as it counts.
    pub(super) async fn moment(&self, name: &str) -> Result<(Meant, WallTime), Failure> {
        let Timestamp(at) = self.parameter(name)?;
        let meant = self.meant(Some(at)).await?;
        let Window { since, deleted, .. } = meant.window;
        if at > meant.now {
            return Err(outside(format!("{} is in the future: it is {} on the server.", exact(at), exact(meant.now))));
        }
        if let Some(deleted) = deleted.filter(|deleted| deleted.time < at) {
            let (bucket, deleted) = (&meant.id.bucket, exact(deleted.time));
            return Err(outside(format!(
                "The bucket {bucket} was deleted at {deleted}. Choose a time before it was emptied."
            )));
        }
        // People and scripts leave out the milliseconds.
        if at.as_millis() / 1000 < since.as_millis() / 1000 {
            return Err(self.refused(Refused::TooEarly(since)));
        }
        Ok((meant, at.max(since)))
    }

    /// The bucket that existed at this time, or the one that comes closest. Without a time it is the latest.
    async fn meant(&self, at: Option<WallTime>) -> Result<Meant, Failure> {
        let bucket = self.bucket()?;
        let (clock, all) = self.ask_history(history::describe()).await?;
        let has_namesakes = all.iter().filter(|one| one.id.bucket == bucket).count() > 1;
        let viewed = match at.filter(|_| has_namesakes) {
            Some(at) => self.service.creation_of_viewed(&bucket, at).await?,
            None => None,
        };
        let named = all.into_iter().filter(|one| one.id.bucket == bucket).filter_map(|one| {
            let now = one.latest.map_or(clock, |latest| latest.max(clock));
            Some(Meant { id: one.id, window: one.window?, settings: one.settings?, clock, now })
        });
        let at = at.map_or(u64::MAX, WallTime::as_millis);
        let closest = named.min_by_key(|Meant { id, window, .. }| {
            let (created, deleted) = (id.created.as_millis(), window.deleted.map(|deleted| deleted.time.as_millis()));
            let since_deletion = deleted.map_or(0, |deleted| at.saturating_sub(deleted));
            // The time of its deletion also names a bucket, although it has no view then.
            let is_named = viewed == Some(id.created) || deleted == Some(at);
            (!is_named, created / 1000 > at / 1000, since_deletion, created > at, created.abs_diff(at))
        });
        if closest.is_none() {
            self.service.require_bucket(&bucket).await?;
        }
        closest.ok_or_else(|| self.refused(Refused::NoWindow))
    }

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

    /// It leaves the change log alone.
    pub(super) async fn ask_history<T>(&self, query: Query<Result<T, Refused>>) -> Result<T, Failure> {
        self.service.in_steps().query(query).await?.map_err(|why| self.refused(why))
    }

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
            (Refused::TooEarly(since), Ok(bucket)) => {
                outside(format!("The history of {bucket} begins at {}. Choose that time or a later one.", exact(since)))
            }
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

fn event_to_json(event: &Event) -> Value {
    json!({
        "time": exact(event.time),
        "key": event.path.key.as_str(),
        "kind": event.kind.as_str(),
        "version_id": event.version_id().as_deref().unwrap_or("null"),
        "size": event.content.as_ref().map(|(size, _)| size),
        "etag": event.content.as_ref().map(|(_, etag)| etag.bare().to_string()),
        "source": event.cause.source.as_str(),
        "user": event.cause.user,
        "access_key": event.cause.key,
        "address": event.cause.address,
    })
}

fn read_cursor(text: &str) -> Option<(WallTime, u64)> {
    let (time, sequence) = text.split_once('-')?;
    Some((WallTime::from_millis(time.parse().ok()?), sequence.parse::<i64>().ok()?.try_into().ok()?))
}

pub(super) fn outside(message: String) -> Failure {
    Failure::named("OutsideUndoWindow", 400, message)
}

pub(super) fn exact(time: WallTime) -> String {
    Timestamp(time).to_string()
}
