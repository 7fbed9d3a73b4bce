//! Turns the outcome of a transaction into events, and keeps the versions that it has displaced.

use alloc::collections::BTreeMap;
use alloc::string::String;
use alloc::sync::Arc;
use alloc::vec::Vec;
use core::time::Duration;

use super::rows::{BucketId, Kept, Row};
use super::tables::Tables;
use super::window::setting::{Moment, Window};
use super::{moves, window};
use crate::base::time::WallTime;
use crate::catalog::interface::{Answer, BucketAnswer, BucketRequest, Commit, Request, VersionAnswer, VersionRequest};
use crate::catalog::lifecycle::LifecycleRequest;
use crate::catalog::lock::request::LockRequest;
use crate::catalog::lock::version::LockChange;
use crate::catalog::outbox::Audience;
use crate::catalog::outcome::Written;
use crate::catalog::record::{State, VersionRecord};
use crate::catalog::settings::BucketSettings;
use crate::catalog::versioning::VersionRules;
use crate::object::event::{Cause, Event, EventKind, Source};
use crate::object::s3_properties::{ACL, TAGGING};
use crate::object::{Bucket, Key, ObjectPath, Retention, Version};

/// Who wants the events of a bucket: its history, targets, or listeners.
pub struct Readers {
    pub(super) id: BucketId,
    settings: BucketSettings,
    window: Option<Window>,
    /// The readers other than the history, whose events go into the outbox.
    audience: Audience,
}

impl Readers {
    /// `None` if the bucket has none, or does not exist.
    ///
    /// # Errors
    /// If the tables fail.
    pub async fn load<T: Tables>(tables: &mut T, bucket: &Bucket) -> Result<Option<Self>, T::Error> {
        let Some(settings) = tables.settings(bucket).await? else { return Ok(None) };
        if bucket.is_hidden() {
            return Ok(None);
        }
        let window = Window::from_settings(&settings);
        let audience = Audience::load(tables, &settings).await?;
        let id = BucketId::from_record(&settings.record);
        let has_readers = window.is_some() || !audience.is_empty();
        Ok(has_readers.then_some(Self { id, settings, window, audience }))
    }

    pub(super) const fn rules(&self) -> VersionRules {
        self.settings.record.rules()
    }

    /// The time for a change of these versions of a key. Whatever the clock does, each state gets a moment of its own.
    pub(super) async fn next_time<T: Tables>(
        &self,
        tables: &mut T,
        now: WallTime,
        key: &Key,
        rows: &[Row],
    ) -> Result<WallTime, T::Error> {
        let Some(window) = &self.window else { return Ok(now) };
        let last_change = tables.last_change(&self.id, key).await?;
        let earlier_times = last_change.into_iter().chain(rows.iter().map(|row| row.held.record.written));
        let latest = earlier_times.fold(window.since_for(key), WallTime::max);
        Ok(now.max(latest + Duration::from_millis(1)))
    }

    /// Gives the event its sequence, and stores it for all readers.
    pub(super) async fn tell<T: Tables>(
        &self,
        tables: &mut T,
        mut event: Event,
        record: &VersionRecord,
    ) -> Result<(), T::Error> {
        event.sequence = tables.next_sequence().await?;
        if self.window.is_some() {
            tables.add_event(&self.id, &event).await?;
        }
        self.audience.tell(tables, &event, record).await
    }

    /// Like [`tell`](Self::tell), for what is no change of a version and so does not belong in the history.
    pub(super) async fn announce<T: Tables>(
        &self,
        tables: &mut T,
        mut event: Event,
        record: &VersionRecord,
    ) -> Result<(), T::Error> {
        event.sequence = tables.next_sequence().await?;
        self.audience.tell(tables, &event, record).await
    }
}

impl Event {
    /// An event about this version, in which the caller has yet to set `sequence`, `has_id` and `origin`.
    pub(crate) fn about(
        path: &ObjectPath,
        record: &VersionRecord,
        kind: EventKind,
        time: WallTime,
        cause: &Arc<Cause>,
    ) -> Self {
        Self {
            path: path.clone(),
            time,
            sequence: 0,
            kind,
            version: record.version,
            has_id: false,
            origin: None,
            content: record.stored().map(|stored| (stored.size_bytes, stored.s3_tag())),
            cause: Arc::clone(cause),
            old_value: None,
            gone: None,
        }
    }
}

impl EventKind {
    pub(crate) fn of_write(record: &VersionRecord, rules: VersionRules) -> Self {
        match record.state {
            State::Object(_) => Self::Written,
            State::Tombstone if rules.is_delete_marker(record.written) => Self::Marked,
            State::Tombstone => Self::Deleted,
        }
    }

    pub(super) fn for_property_change(name: &str, new_value: Option<&str>) -> Option<Self> {
        match name {
            TAGGING => Some(if new_value.is_some() { Self::Tagged } else { Self::Untagged }),
            ACL => Some(Self::Acl),
            _ => None,
        }
    }

    /// The property whose old value such an event keeps.
    pub(crate) const fn property(self) -> Option<&'static str> {
        match self {
            Self::Tagged | Self::Untagged => Some(TAGGING),
            Self::Acl => Some(ACL),
            Self::Written
            | Self::Deleted
            | Self::Marked
            | Self::Removed
            | Self::Returned
            | Self::Retention
            | Self::LegalHold => None,
        }
    }
}

/// What a request may change.
#[derive(Clone, Copy)]
enum Change<'a> {
    Commit(&'a Commit),
    Version(&'a ObjectPath, Version, EventKind),
    Deletion(&'a Bucket),
}

impl<'a> Change<'a> {
    fn made_by(request: &'a Request) -> Option<Self> {
        if let Request::Version(VersionRequest::Commit(commit) | VersionRequest::CommitMarker(commit)) = request {
            Some(Self::Commit(commit))
        } else if let Request::Version(VersionRequest::Remove { path, version })
        | Request::Lock(LockRequest::Remove { path, version })
        | Request::Lifecycle(LifecycleRequest::RemoveHidden { path, version }) = request
        {
            Some(Self::Version(path, *version, EventKind::Removed))
        } else if let Request::Version(VersionRequest::ChangeProperty { path, version, name, value }) = request {
            Some(Self::Version(path, *version, EventKind::for_property_change(name, value.as_deref())?))
        } else if let Request::Lock(LockRequest::Change { path, version, change, .. }) = request {
            let kind = match change {
                LockChange::Retention(_) => EventKind::Retention,
                LockChange::LegalHold(_) => EventKind::LegalHold,
            };
            Some(Self::Version(path, *version, kind))
        } else if let Request::Bucket(BucketRequest::Delete { bucket }) = request {
            Some(Self::Deletion(bucket))
        } else {
            None
        }
    }
}

/// The bucket whose readers must hear of this request.
#[must_use]
pub fn watched_bucket(request: &Request) -> Option<&Bucket> {
    let bucket = match Change::made_by(request)? {
        Change::Commit(Commit { path, .. }) | Change::Version(path, ..) => &path.bucket,
        Change::Deletion(bucket) => bucket,
    };
    (!bucket.is_hidden()).then_some(bucket)
}

/// A request that is being carried out in a bucket with readers.
pub struct Watch<'a> {
    readers: &'a Readers,
    change: Change<'a>,
    cause: Arc<Cause>,
    time: WallTime,
    /// The versions that it may displace or change, as they are before.
    rows: Vec<Row>,
}

impl<'a> Watch<'a> {
    /// Call this before a request with a [`watched_bucket`] is carried out. No other may write its key until the end.
    ///
    /// # Errors
    /// If the tables fail.
    pub async fn begin<T: Tables>(
        tables: &mut T,
        now: WallTime,
        readers: &'a Readers,
        request: &'a Request,
        cause: Option<&Arc<Cause>>,
    ) -> Result<Self, T::Error> {
        let Some(change) = Change::made_by(request) else { unreachable!("the request has a watched bucket") };
        let (path, rows, cause) = match change {
            Change::Commit(commit @ Commit { path, options, .. }) => {
                let rules = readers.rules().for_origin(commit.origin().as_ref());
                // A commit removes other versions only if the bucket limits its old versions, or if it replaces the version
                // `null`.
                let displaces = rules.retention != Retention::Unlimited || rules.replaces_null();
                let rows =
                    if displaces && readers.window.is_some() { tables.live(path, None).await? } else { Vec::new() };
                (Some(path), rows, options.cause.as_ref())
            }
            Change::Version(path, version, _) => (Some(path), tables.live(path, Some(version)).await?, cause),
            Change::Deletion(_) => (None, Vec::new(), cause),
        };
        let time = match path {
            Some(path) => readers.next_time(tables, now, &path.key, &rows).await?,
            None => {
                // A bucket ends after all that has happened in it, even if the clock was set back.
                let latest =
                    window::latest(tables, &readers.id).await?.max(readers.window.as_ref().map(|window| window.since));
                latest.map_or(now, |latest| now.max(latest + Duration::from_millis(1)))
            }
        };
        let source = if matches!(request, Request::Lifecycle(_)) { Source::Lifecycle } else { Source::Unknown };
        Ok(Self { readers, change, cause: cause.map_or_else(|| Cause::from_source(source), Arc::clone), time, rows })
    }

    /// The earliest time for a new version.
    #[must_use]
    pub const fn time(&self) -> WallTime {
        self.time
    }

    /// Whether this is the removal of a version that the undo window keeps. If so, the catalog must not mark the removal for the
    /// change log, which would call it permanent. `end` marks the version as kept instead.
    #[must_use]
    pub fn marks_itself(&self) -> bool {
        matches!(self.change, Change::Version(_, _, EventKind::Removed)) && self.rows.iter().any(|row| self.keeps(row))
    }

    fn keeps(&self, row: &Row) -> bool {
        self.readers.window.is_some() && row.matters(self.readers.rules())
    }

    /// Call this with the answer of the catalog's own code. It stores the event, and keeps the versions that the request has
    /// displaced. In the answer that it returns, their blobs have no holders, so that the API server deletes no copies of them.
    ///
    /// # Errors
    /// If the tables fail.
    pub async fn end<T: Tables>(self, tables: &mut T, mut answer: Answer) -> Result<Answer, T::Error> {
        let readers = self.readers;
        let rules = readers.rules();
        // The blobs that the request has turned into garbage, and the time at which their versions left the key.
        let mut displaced = &mut [][..];
        let mut gone = self.time;
        match (self.change, &mut answer) {
            (
                Change::Commit(commit),
                Answer::Version(VersionAnswer::Written(Written { version, written: Some(written), garbage })),
            ) => {
                let record = VersionRecord {
                    version: *version,
                    blob: commit.blob,
                    state: commit.state.clone(),
                    written: *written,
                };
                let kind = EventKind::of_write(&record, rules);
                let origin = commit.origin();
                let has_id = !rules.is_null(rules.for_origin(origin.as_ref()).mark(), *written);
                let event = Event::about(&commit.path, &record, kind, *written, &self.cause);
                readers.tell(tables, Event { has_id, origin, ..event }, &record).await?;
                gone = *written;
                displaced = &mut garbage[..];
            }
            (
                Change::Version(path, version, kind),
                done @ (Answer::Done | Answer::Version(VersionAnswer::Removed(Some(_)))),
            ) => {
                if let Some(row) = self.rows.first().filter(|row| row.matters(rules)) {
                    let old_value = kind.property().and_then(|name| row.held.record.property(name)).map(String::from);
                    let event = Event { old_value, ..row.event(rules, kind, self.time, &self.cause) };
                    // Receivers are told the new lock.
                    let is_lock = matches!(kind, EventKind::Retention | EventKind::LegalHold);
                    let changed = if is_lock { tables.live(path, Some(version)).await?.pop() } else { None };
                    readers.tell(tables, event, &changed.as_ref().unwrap_or(row).held.record).await?;
                }
                if let Answer::Version(VersionAnswer::Removed(garbage)) = done {
                    displaced = garbage.as_mut_slice();
                }
            }
            (Change::Deletion(_), Answer::Bucket(BucketAnswer::Deleted)) => {
                if let Some(window) = readers.window.clone() {
                    let deleted = Some(Moment { time: self.time, ran: tables.clocks().await?.ran });
                    window::store(tables, &readers.settings, &Window { deleted, shorter: None, ..window }).await?;
                }
            }
            (Change::Commit(_) | Change::Version(..) | Change::Deletion(_), _) => {}
        }
        let rows_to_keep: BTreeMap<_, _> =
            self.rows.iter().filter(|row| self.keeps(row)).map(|row| (row.held.record.blob, row)).collect();
        for garbage in displaced {
            if let Some(&row) = rows_to_keep.get(&garbage.blob) {
                let mut row = row.clone();
                // A repair may have noted another copy since the row was read.
                row.held.holders = core::mem::take(&mut garbage.holders);
                row.held.holders.retain(|holder| !row.held.retired.contains(holder));
                moves::keep(tables, &Kept { id: readers.id.clone(), row, gone }).await?;
            } else if readers.window.is_some() && matches!(self.change, Change::Commit(_)) {
                // Until the log has the deletion, only this tombstone tells a recovery when the object before it went. So
                // its copies are left to the garbage collection.
                garbage.holders.clear();
                // Afterwards, the log's entry about the tombstone tells it. That is needed because a disk may have missed the
                // removal of that object at the end of its window.
                if let Some(tombstone) = self.rows.iter().find(|row| row.held.record.blob == garbage.blob) {
                    tables.mark(tombstone.removal()).await?;
                }
            }
        }
        Ok(answer)
    }
}
