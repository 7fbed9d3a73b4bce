//! A catalog in memory. The simulator uses it, and the tests compare all other catalogs with it.
//!
//! This file has the catalog's state, and commits, reads, lists and removes versions. A request enters through `execute` in
//! `changes.rs`, which records it for the change log and for undo windows. Then `dispatch.rs` passes it to the file for its
//! subject.
//!
//! A *tombstone* is the version that a deletion writes. A bucket's *retention* is how many old versions of each key it keeps, and
//! its *floor* is a number above which all of its new versions are numbered.

mod blobs;
mod buckets;
mod changes;
mod clearing;
mod dispatch;
mod history;
mod lifecycle;
mod locks;
mod outbox;
mod records;
mod restore;
mod share;
mod tombstones;
mod uploads;
mod versions;

use alloc::collections::{BTreeMap, BTreeSet};
use alloc::string::String;
use alloc::vec::Vec;
use core::ops::Bound;

use self::blobs::{Blob, BlobState, Blobs};
use self::buckets::{BucketRow, Buckets};
use self::changes::Changes;
use self::clearing::Clearing;
use self::locks::is_locked;
use super::changes::subject::Subject;
use super::history::at_once;
use super::interface::{Answer, BlobAnswer, Commit, ListAnswer, VersionAnswer};
use super::listing::{ListQuery, Listing, Scan, TaggedRow};
use super::origins::request::ObjectPage;
use super::outcome::{Garbage, Written};
use super::record::{Found, VersionRecord};
use super::stale::{CatalogId, CatalogStatus};
use super::uploads::NeededUpload;
use super::uploads::id::UploadId;
use super::uploads::table::{Progress, Upload};
use super::write::{self, Before};
use super::{lock, origins};
use crate::base::address::ServerAddress;
use crate::base::id::Incarnation;
use crate::base::time::WallTime;
use crate::object::{BlobId, Bucket, Key, ObjectPath, Properties, Retention, Version};

/// A catalog in memory.
#[derive(Debug, Clone)]
pub struct Catalog {
    buckets: Buckets,
    keys: BTreeMap<ObjectPath, Versions>,
    blobs: Blobs,
    /// The queues of parts and old versions that are removed later, a little at a time.
    clearing: Clearing,
    uploads: BTreeMap<UploadId, Upload>,
    /// The registered runs of API servers. A run is one process, from its start until it exits.
    uploaders: BTreeSet<Incarnation>,
    /// The properties of those tombstones that have any, such as the origin of a delete marker.
    markers: BTreeMap<BlobId, Properties>,
    status: CatalogStatus,
    /// The values of the [records](super::records), by kind and key.
    records: BTreeMap<&'static str, BTreeMap<String, String>>,
    /// The keys of the service accounts' records, by owner.
    records_by_owner: BTreeMap<String, BTreeSet<String>>,
    /// The subjects of the change log, with their revisions and marks.
    changes: Changes,
    outbox: outbox::Outbox,
    history: history::History,
}

/// The catalog during one request, with that request's time. The logic that all catalogs share reaches the tables through
/// traits, which this type implements. None of its futures ever waits, so `at_once` can run them without an executor.
struct At<'a> {
    catalog: &'a mut Catalog,
    now: WallTime,
}

/// The versions of one key.
#[derive(Debug, Clone)]
struct Versions {
    /// The last version number given to this key.
    last: Version,
    /// The versions that exist now. Those that an undo window retains are in the history instead.
    kept: BTreeMap<Version, VersionRecord>,
}

/// Which request has brought a commit.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum CommitKind {
    /// An object, or a tombstone that is written only if there is an object to delete.
    Plain,
    /// A tombstone that is written even if there is no object, provided that the bucket has versioning.
    DeleteMarker,
}

impl Catalog {
    /// A catalog that has only the bucket of the objects under `/objects/`.
    #[must_use]
    pub fn new() -> Self {
        Self {
            buckets: Buckets::new(),
            keys: BTreeMap::new(),
            blobs: Blobs::default(),
            clearing: Clearing::default(),
            uploads: BTreeMap::new(),
            uploaders: BTreeSet::new(),
            markers: BTreeMap::new(),
            status: CatalogStatus { id: CatalogId::new(0), is_stale: false },
            records: BTreeMap::new(),
            records_by_owner: BTreeMap::new(),
            changes: Changes::default(),
            outbox: outbox::Outbox::default(),
            history: history::History::default(),
        }
    }

    /// For tests of damage: the catalog no longer finds this blob by its id.
    #[doc(hidden)]
    pub fn damage_index(&mut self, blob: BlobId) {
        self.blobs.by_id.remove(&blob);
    }

    /// For tests of damage: the catalog lists this blob as garbage, although it may have a version.
    #[doc(hidden)]
    pub fn damage_garbage(&mut self, blob: BlobId) {
        self.blobs.false_garbage = Some(blob);
    }

    /// Makes the commit the current version of its key, unless it is refused. The version's time is at least `earliest`.
    fn commit(&mut self, now: WallTime, earliest: WallTime, commit: &Commit, kind: CommitKind) -> Answer {
        let path = &commit.path;
        let bucket = self.buckets.get(&path.bucket).filter(|bucket| write::is_for_bucket(commit, bucket.created));
        let retention = bucket.map(|bucket| bucket.retention);
        let floor = bucket.and_then(|bucket| bucket.floor);
        let origin = commit.origin();
        let rules = bucket.map(BucketRow::rules).unwrap_or_default().for_origin(origin.as_ref());
        let versions = self.keys.get(path);
        let before = Before {
            bucket: retention,
            last: versions.map(|versions| versions.last).max(floor),
            current: versions.and_then(Versions::current),
            blob: self.blobs.outcome(commit.blob),
        };
        let version = match write::decide_version(rules, commit, kind == CommitKind::DeleteMarker, before) {
            Ok(version) => version,
            Err(why) => return why.into(),
        };
        // An imported or replicated version is refused if the key has one that conflicts with its ID from the other store.
        if let Some(origin) = &origin {
            let Ok(is_taken) = at_once(origins::is_taken(&mut At { catalog: self, now }, now, path, origin, rules));
            if is_taken {
                return Answer::PreconditionFailed;
            }
        }
        let needed_uploads = NeededUpload::for_write(path, &commit.state);
        if !self.has_needed_uploads(&needed_uploads) {
            return Answer::NoSuchUpload;
        }

        // Nothing can be rolled back in memory, so all refusals come before the first change.
        self.clearing.note_unfinished(&needed_uploads);
        self.blobs.by_id.insert(commit.blob, Blob::for_version(path.clone(), version, &commit.holders));
        let state = commit.state.marked(rules.mark());
        let state = lock::with_default(state, self.buckets.lock_of(&path.bucket)).into_owned();
        // A recovery could not learn these facts from the blob, so the change log must record the version.
        if state != commit.state || commit.logs_marker(rules) {
            self.changes.mark_changed(now, Subject::Version { path: path.clone(), version });
        }
        if let Some(properties) = commit.marker_properties(rules) {
            self.markers.insert(commit.blob, properties);
        }
        let written = write::not_before(now, &state, None, (None, rules)).map_or(earliest, |time| time.max(earliest));
        let record = VersionRecord { version, blob: commit.blob, state, written };
        self.clearing.version_added(&record);

        let mut displaced = if rules.replaces_null() { self.take_null_versions(now, path, rules) } else { Vec::new() };
        let retention = self.effective_retention(path, retention.unwrap_or_default());
        let versions = self.use_version_number(path.clone(), version);
        versions.kept.insert(version, record);
        displaced.extend(versions.take_surplus(now, path, retention));
        let garbage = displaced.into_iter().filter_map(|record| self.turn_into_garbage(now, &record)).collect();

        // A commit that belongs to a multipart upload also updates that upload's row.
        if let Some(progress) = Progress::for_commit(commit, version, rules) {
            self.advance_upload(written, commit, progress);
        }
        Answer::Version(VersionAnswer::Written(Written { version, written: Some(written), garbage }))
    }

    /// Records that the key has used this version number, and returns the key's versions. An unknown key is added.
    fn use_version_number(&mut self, path: ObjectPath, version: Version) -> &mut Versions {
        let versions = self.keys.entry(path).or_insert_with(|| Versions { last: version, kept: BTreeMap::new() });
        versions.last = versions.last.max(version);
        versions
    }

    /// The versions of a key, oldest first.
    fn records_of(&self, path: &ObjectPath) -> impl DoubleEndedIterator<Item = &VersionRecord> {
        self.keys.get(path).into_iter().flat_map(|versions| versions.kept.values())
    }

    /// Whether the catalog has no reason to believe that it lacks anything.
    const fn is_whole(&self) -> bool {
        !self.status.is_stale && !self.clearing.may_lack_objects
    }

    /// Removes a version without looking at its lock.
    fn remove_version(&mut self, now: WallTime, path: &ObjectPath, version: Version) -> Answer {
        let removed = self.keys.get_mut(path).and_then(|versions| versions.kept.remove(&version));
        Answer::Version(VersionAnswer::Removed(removed.and_then(|record| self.turn_into_garbage(now, &record))))
    }

    fn read(&self, path: &ObjectPath, version: Option<Version>) -> Option<Found> {
        let versions = self.keys.get(path)?;
        let record = match version {
            Some(version) => versions.kept.get(&version)?,
            None => versions.current()?,
        };
        let holders = self.blobs.by_id.get(&record.blob).map(Blob::holders).unwrap_or_default();
        Some(Found { record: record.clone(), holders })
    }

    fn versions(&self, path: &ObjectPath, before: Option<Version>, limit: usize) -> Answer {
        let latest_first = self.records_of(path).rev();
        let wanted = latest_first.filter(|record| before.is_none_or(|before| record.version < before));
        Answer::List(ListAnswer::VersionsOfKey(wanted.take(limit).cloned().collect()))
    }

    /// A page of the objects whose keys pass `is_listed`; `None` if there is no such bucket.
    fn list(&self, query: &ListQuery, is_listed: fn(&Key) -> bool) -> Option<ObjectPage> {
        self.buckets.get(&query.bucket)?;
        let mut listing = Listing::new(query);
        while let Some(scan) = listing.scan() {
            let rows = self.scan(&query.bucket, &scan, is_listed);
            listing.read_with_origins(&scan, rows);
        }
        Some(listing.page_with_origins())
    }

    /// The current objects in the range of the scan.
    fn scan(&self, bucket: &Bucket, scan: &Scan, is_listed: fn(&Key) -> bool) -> Vec<(TaggedRow, bool)> {
        let in_bucket = self.keys.iter().filter(|(path, _)| path.bucket == *bucket && is_listed(&path.key));
        let in_range = in_bucket.filter(|(path, _)| is_in_range(&path.key, &scan.from, scan.until.as_deref()));
        in_range
            .filter_map(|(path, versions)| TaggedRow::from_record(&path.key, versions.current()?))
            .take(scan.most)
            .collect()
    }

    /// A page of the blobs that belong to versions, including the versions that an undo window retains.
    fn kept_blobs(&self, on: Option<&ServerAddress>, after: Option<BlobId>, limit: usize) -> Answer {
        let wanted = self.blobs.after(after).filter(|(_, blob)| on.is_none_or(|on| blob.is_on(on)));
        let held = wanted.filter_map(|(id, blob)| match &blob.state {
            BlobState::Kept { path, version } => {
                let record = match self.history.kept.get(&id) {
                    Some(kept) => &kept.row.held.record,
                    None => self.keys.get(path)?.kept.get(version)?,
                };
                Some(self.held(path, record))
            }
            BlobState::Garbage { .. } => None,
        });
        Answer::Blob(BlobAnswer::Listed(held.take(limit).collect()))
    }

    /// Turns the blob of a version into garbage. The caller has already taken the version out of its key. Callers may ignore the
    /// result, because garbage collection also finds the blob later.
    fn turn_into_garbage(&mut self, now: WallTime, record: &VersionRecord) -> Option<Garbage> {
        self.markers.remove(&record.blob);
        let blob = self.blobs.by_id.get_mut(&record.blob)?;
        let mut has_lock_notes = false;
        if let BlobState::Kept { path, .. } = &blob.state {
            self.clearing.version_removed(path, record);
            has_lock_notes = lock::noted_until(path, record).is_some();
        }
        blob.state = BlobState::Garbage { was: Some(record.version), since: now };
        blob.claim = None;
        // All copies of garbage are to be deleted, so retired ones no longer differ from the others.
        blob.holders.append(&mut blob.retired);
        let garbage = Garbage { blob: record.blob, holders: blob.holders() };
        if has_lock_notes {
            self.remove_notes(now, record.blob);
        }
        Some(garbage)
    }
}

impl Default for Catalog {
    fn default() -> Self {
        Self::new()
    }
}

impl Versions {
    fn current(&self) -> Option<&VersionRecord> {
        self.kept.last_key_value().map(|(_, record)| record)
    }

    /// Removes the versions that exceed the retention and returns them, latest first.
    fn take_surplus(&mut self, now: WallTime, path: &ObjectPath, retention: Retention) -> Vec<VersionRecord> {
        self.surplus(now, path, retention).into_iter().filter_map(|version| self.kept.remove(&version)).collect()
    }

    /// The versions that exceed the retention and are not locked, latest first.
    fn surplus(&self, now: WallTime, path: &ObjectPath, retention: Retention) -> Vec<Version> {
        let latest_first = self.kept.values().rev().enumerate();
        let surplus = latest_first.filter(|(later, record)| !retention.keeps(*later) && !is_locked(now, path, record));
        surplus.map(|(_, record)| record.version).collect()
    }
}

/// Whether the key is in the range that begins at `from`, and ends before `until`.
fn is_in_range(key: &Key, from: &Bound<String>, until: Option<&str>) -> bool {
    let is_past_start = match from {
        Bound::Included(from) => key.as_str() >= from.as_str(),
        Bound::Excluded(from) => key.as_str() > from.as_str(),
        Bound::Unbounded => true,
    };
    is_past_start && until.is_none_or(|until| key.as_str() < until)
}

#[cfg(test)]
#[allow(clippy::wildcard_enum_match_arm, reason = "a test names the one answer that it expects")]
mod tests;
