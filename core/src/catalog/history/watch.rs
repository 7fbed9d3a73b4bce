//! Turns the outcome of a transaction into events, and keeps or logs the versions that it has displaced.

use alloc::collections::{BTreeMap, BTreeSet};
use alloc::string::String;
use alloc::sync::Arc;
use alloc::vec::Vec;
use core::time::Duration;

use super::additions::Additions;
use super::displacement;
use super::readers::Readers;
use super::rows::{Kept, Row};
use super::tables::Tables;
use super::window;
use super::window::setting::{Moment, Window};
use crate::base::time::WallTime;
use crate::catalog::changes::subject::{self, Subject};
use crate::catalog::interface::{
    Answer, BucketAnswer, BucketRequest, ChangeLogRequest, Commit, KEYS_CLEARED_AT_A_TIME, Request, VersionAnswer,
    VersionRequest,
};
use crate::catalog::lifecycle::LifecycleRequest;
use crate::catalog::lock::request::LockRequest;
use crate::catalog::lock::version::LockChange;
use crate::catalog::outcome::{Garbage, Written};
use crate::catalog::record::{State, VersionRecord};
use crate::catalog::versioning::VersionRules;
use crate::object::event::{Cause, Event, EventKind, Source};
use crate::object::s3_properties::{ACL, TAGGING};
use crate::object::{Bucket, Key, ObjectPath, Version};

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

/// What a commit in a bucket with readers must know about its key.
#[derive(Debug, Default)]
pub struct KeyHistory {
    /// All live versions, the oldest first. They may be left out unless the readers [need them](Readers::want_displaced).
    pub versions: Vec<Row>,
    /// The time of the last event in the bucket's [history](Readers::history).
    pub last_change: Option<WallTime>,
}

/// A request that is being carried out in a bucket with readers.
pub struct Watch<'a> {
    readers: &'a Readers,
    change: Change<'a>,
    cause: Arc<Cause>,
    time: WallTime,
    /// The catalog's clock, which is behind `time` if it was set back.
    now: WallTime,
    /// The versions that it may displace or change, as they are before.
    rows: Vec<Row>,
    /// The removals of the tombstones that a bucket's deletion may clear.
    clearable: BTreeSet<Subject>,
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
        let mut rows = Vec::new();
        let mut clearable = BTreeSet::new();
        let time = match change {
            Change::Commit(commit) => {
                if readers.want_displaced(tables, commit).await? {
                    rows = tables.live(&commit.path, None).await?;
                }
                let last_change = readers.last_change(tables, &commit.path.key).await?;
                return Ok(Self::begin_commit(now, readers, commit, KeyHistory { versions: rows, last_change }));
            }
            Change::Version(path, version, _) => {
                rows = tables.live(path, Some(version)).await?;
                let last_change = readers.last_change(tables, &path.key).await?;
                readers.next_time(now, &path.key, &rows, last_change)
            }
            Change::Deletion(_) => {
                clearable = removals_of_first_keys(tables, readers).await?;
                // A bucket ends after all that has happened in it, even if the clock was set back.
                let latest =
                    window::latest(tables, &readers.id).await?.max(readers.window.as_ref().map(|window| window.since));
                latest.map_or(now, |latest| now.max(latest + Duration::from_millis(1)))
            }
        };
        let source = if matches!(request, Request::Lifecycle(_)) { Source::Lifecycle } else { Source::Unknown };
        Ok(Self {
            readers,
            change,
            cause: cause.map_or_else(|| Cause::from_source(source), Arc::clone),
            time,
            now,
            rows,
            clearable,
        })
    }

    /// Like [`begin`](Self::begin), for a catalog that has read the tables itself. So it can read for many commits at once.
    #[must_use]
    pub fn begin_commit(now: WallTime, readers: &'a Readers, commit: &'a Commit, key: KeyHistory) -> Self {
        let time = readers.next_time(now, &commit.path.key, &key.versions, key.last_change);
        let cause = commit.options.cause.clone().unwrap_or_else(|| Cause::from_source(Source::Unknown));
        Self {
            readers,
            change: Change::Commit(commit),
            cause,
            time,
            now,
            rows: key.versions,
            clearable: BTreeSet::new(),
        }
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
        let mut additions = Additions::default();
        match (self.change, &mut answer) {
            (
                Change::Commit(_),
                Answer::Version(VersionAnswer::Written(written @ Written { written: Some(_), .. })),
            ) => {
                let sequence = tables.next_sequence().await?;
                self.end_commit(written, sequence, &mut additions);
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
                    self.keep_displaced(garbage.as_mut_slice(), self.time, &mut additions);
                }
            }
            (Change::Deletion(_), Answer::Bucket(BucketAnswer::Shrunk)) => {
                let remaining = removals_of_first_keys(tables, readers).await?;
                log_with_checkpoint(tables, self.clearable.difference(&remaining), self.now).await?;
            }
            (Change::Deletion(_), Answer::Bucket(BucketAnswer::Deleted)) => {
                additions.marks.extend(self.clearable.iter().cloned());
                if let Some(window) = readers.window.clone() {
                    let deleted = Some(Moment { time: self.time, ran: tables.clocks().await?.ran });
                    window::store(tables, &readers.settings, &Window { deleted, shorter: None, ..window }).await?;
                }
            }
            (Change::Commit(_) | Change::Version(..) | Change::Deletion(_), _) => {}
        }
        additions.store(tables).await?;
        Ok(answer)
    }

    /// Like [`end`](Self::end), for a commit that has written a version. `sequence` is the next number for an event. The caller
    /// must store the additions.
    pub fn end_commit(&self, written: &mut Written, sequence: u64, additions: &mut Additions) {
        let (Change::Commit(commit), Some(time)) = (self.change, written.written) else { return };
        let rules = self.readers.rules();
        let state = commit.state.clone();
        let record = VersionRecord { version: written.version, blob: commit.blob, state, written: time };
        let origin = commit.origin();
        let rules_of_write = rules.for_origin(origin.as_ref());
        let has_id = !rules.is_null(rules_of_write.mark(), time);
        let event = Event::about(&commit.path, &record, EventKind::of_write(&record, rules), time, &self.cause);
        self.readers.add(Event { sequence, has_id, origin, ..event }, &record, additions);
        if self.readers.window.is_some() {
            self.keep_displaced(&mut written.garbage, time, additions);
        } else {
            additions.marks.extend(displacement::subjects(&self.rows, &written.garbage, &record, rules_of_write));
        }
    }

    /// Keeps the versions whose blobs the request has turned into garbage. `gone` is the time at which they left the key.
    fn keep_displaced(&self, displaced: &mut [Garbage], gone: WallTime, additions: &mut Additions) {
        let Some(id) = self.readers.history() else { return };
        let rows: BTreeMap<_, _> = self.rows.iter().map(|row| (row.held.record.blob, row)).collect();
        for garbage in displaced {
            let row = rows.get(&garbage.blob).copied();
            if let Some(row) = row.filter(|row| self.keeps(row)) {
                let mut row = row.clone();
                // A repair may have noted another copy since the row was read.
                row.held.holders = core::mem::take(&mut garbage.holders);
                row.held.holders.retain(|holder| !row.held.retired.contains(holder));
                additions.marks.push(row.subject(id));
                additions.kept.push(Kept { id: id.clone(), row, gone });
            } else if matches!(self.change, Change::Commit(_)) {
                // Until the log has the deletion, only this tombstone tells a recovery when the object before it went. So
                // its copies are left to the garbage collection.
                garbage.holders.clear();
                // Afterwards, the log's entry about the tombstone tells it. That is needed because a disk may have missed the
                // removal of that object at the end of its window.
                additions.marks.extend(row.map(Row::removal));
            }
        }
    }
}

/// The subjects about removing the current versions of the keys that a bucket's deletion clears next. Empty without an undo window.
///
/// The log's entry about a deleted bucket tells a recovery that all its objects are gone, but an undo revokes that entry. A disk may
/// still have an object whose tombstone the deletion has cleared, so each of these tombstones needs an entry of its own.
async fn removals_of_first_keys<T: Tables>(tables: &mut T, readers: &Readers) -> Result<BTreeSet<Subject>, T::Error> {
    let Some(id) = readers.history() else { return Ok(BTreeSet::new()) };
    let current = tables.current_of_first_keys(id, KEYS_CLEARED_AT_A_TIME).await?;
    let removal = |(key, record): (Key, VersionRecord)| Subject::Removal {
        path: id.path(key),
        version: record.version,
        blob: record.blob,
        written: Some(record.written),
    };
    Ok(current.into_iter().map(removal).collect())
}

/// Leaves these subjects to a checkpoint. A large bucket may have millions, and all clients would wait for them if they were marked.
///
/// Their revision is the present time, like that of a mark. If it were in the future, a recovery would drop the objects that an undo
/// has brought back before then.
async fn log_with_checkpoint<T: Tables>(
    tables: &mut T,
    subjects: impl Iterator<Item = &Subject>,
    now: WallTime,
) -> Result<(), T::Error> {
    let revision = now.as_millis();
    let mut changes: Vec<_> = subjects.map(|subject| subject::Change { subject: subject.clone(), revision }).collect();
    if !changes.is_empty() {
        changes.push(subject::Change { subject: Subject::All, revision });
        tables.ask(&Request::ChangeLog(ChangeLogRequest::Adopt(changes))).await?;
    }
    Ok(())
}
