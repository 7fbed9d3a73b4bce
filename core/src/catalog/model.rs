//! A catalog in memory. The simulator uses it, and the tests compare all other catalogs with it.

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
use self::buckets::{Buckets, Kept};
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
    clearing: Clearing,
    uploads: BTreeMap<UploadId, Upload>,
    uploaders: BTreeSet<Incarnation>,
    /// The tombstones that have properties.
    markers: BTreeMap<BlobId, Properties>,
    status: CatalogStatus,
    /// The values by kind and key.
    records: BTreeMap<&'static str, BTreeMap<String, String>>,
    /// The keys of the service accounts' records, by owner.
    records_by_owner: BTreeMap<String, BTreeSet<String>>,
    changes: Changes,
    outbox: outbox::Outbox,
    history: history::History,
}

/// A catalog at one moment.
struct At<'a> {
    catalog: &'a mut Catalog,
    now: WallTime,
}

/// The versions of one key.
#[derive(Debug, Clone)]
struct Versions {
    /// The last version number given to this key.
    last: Version,
    kept: BTreeMap<Version, VersionRecord>,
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

    /// With `marks`, a tombstone is written even if there is no object, provided that the bucket keeps versions.
    fn commit(&mut self, (now, earliest): (WallTime, WallTime), commit: &Commit, marks: bool) -> Answer {
        let bucket =
            self.buckets.get(&commit.path.bucket).filter(|bucket| write::is_for_bucket(commit, bucket.created));
        let (retention, floor) = (bucket.map(|bucket| bucket.retention), bucket.and_then(|bucket| bucket.floor));
        let origin = commit.origin();
        let rules = bucket.map(Kept::rules).unwrap_or_default().for_origin(origin.as_ref());
        let versions = self.keys.get(&commit.path);
        let before = Before {
            bucket: retention,
            last: versions.map(|versions| versions.last).max(floor),
            current: versions.and_then(Versions::current),
            blob: self.blobs.outcome(commit.blob),
        };
        let version = match write::decide_version(rules, commit, marks, before) {
            Ok(version) => version,
            Err(why) => return why.into(),
        };
        if let Some(origin) = &origin
            && at_once(origins::is_taken(&mut At { catalog: self, now }, now, &commit.path, origin, rules)) == Ok(true)
        {
            return Answer::PreconditionFailed;
        }
        let needed = NeededUpload::for_write(&commit.path, &commit.state);
        if !self.are_met(&needed) {
            return Answer::NoSuchUpload;
        }
        self.clearing.note_unfinished(&needed);
        let state = BlobState::Kept { path: commit.path.clone(), version };
        let holders = commit.holders.iter().cloned().collect();
        self.blobs.by_id.insert(commit.blob, Blob { holders, ..Blob::new(state) });
        let state = commit.state.marked(rules.mark());
        let state = lock::with_default(state, self.buckets.lock_of(&commit.path.bucket)).into_owned();
        if state != commit.state || commit.logs_marker(rules) {
            self.changes.changed(now, Subject::Version { path: commit.path.clone(), version });
        }
        self.markers.extend(commit.marker_properties(rules).map(|properties| (commit.blob, properties)));
        let written = write::not_before(now, &state, None, (None, rules)).map_or(earliest, |time| time.max(earliest));
        let record = VersionRecord { version, blob: commit.blob, state, written };
        self.clearing.added(&record);
        let replaced = if rules.replaces_null() { self.take_null(now, &commit.path, rules) } else { Vec::new() };
        let kept = self.kept_of(&commit.path, retention.unwrap_or_default());
        let new = || Versions { last: version, kept: BTreeMap::new() };
        let versions = self.keys.entry(commit.path.clone()).or_insert_with(new);
        versions.last = version;
        versions.kept.insert(version, record);
        let surplus: Vec<_> = replaced.into_iter().chain(versions.fall_to(now, &commit.path, kept)).collect();
        let garbage = surplus.into_iter().filter_map(|record| self.becomes_garbage(now, &record)).collect();
        if let Some(progress) = Progress::for_commit(commit, version, rules) {
            self.advance_upload(written, commit, progress);
        }
        Answer::Version(VersionAnswer::Written(Written { version, written: Some(written), garbage }))
    }

    fn remove_version(&mut self, now: WallTime, path: &ObjectPath, version: Version) -> Answer {
        let removed = self.keys.get_mut(path).and_then(|versions| versions.kept.remove(&version));
        Answer::Version(VersionAnswer::Removed(removed.and_then(|record| self.becomes_garbage(now, &record))))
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
        let kept = self.keys.get(path).into_iter().flat_map(|versions| versions.kept.values().rev());
        let wanted = kept.filter(|record| before.is_none_or(|before| record.version < before));
        Answer::List(ListAnswer::VersionsOfKey(wanted.take(limit).cloned().collect()))
    }

    fn list(&self, query: &ListQuery, counts: fn(&Key) -> bool) -> Option<ObjectPage> {
        self.buckets.get(&query.bucket)?;
        let mut listing = Listing::new(query);
        while let Some(scan) = listing.scan() {
            let rows = self.scan(&query.bucket, &scan, counts);
            listing.read_with_origins(&scan, rows);
        }
        Some(listing.page_with_origins())
    }

    fn scan(&self, bucket: &Bucket, scan: &Scan, counts: fn(&Key) -> bool) -> Vec<(TaggedRow, bool)> {
        let lies_behind = |key: &Key| match &scan.from {
            Bound::Included(from) => key.as_str() >= from.as_str(),
            Bound::Excluded(from) => key.as_str() > from.as_str(),
            Bound::Unbounded => true,
        };
        let lies_before = |key: &Key| scan.until.as_ref().is_none_or(|until| key.as_str() < until.as_str());
        let in_bucket = self.keys.iter().filter(|(path, _)| path.bucket == *bucket && counts(&path.key));
        let in_range = in_bucket.filter(|(path, _)| lies_behind(&path.key) && lies_before(&path.key));
        in_range
            .filter_map(|(path, versions)| TaggedRow::from_record(&path.key, versions.current()?))
            .take(scan.most)
            .collect()
    }

    fn kept_blobs(&self, on: Option<&ServerAddress>, after: Option<BlobId>, limit: usize) -> Answer {
        let wanted = self.blobs.after(after).filter(|(_, blob)| on.is_none_or(|on| blob.is_on(on)));
        let held = wanted.filter_map(|(id, blob)| match &blob.state {
            BlobState::Kept { path, version } => {
                let kept = self.history.kept.get(&id).map(|kept| &kept.row.held.record);
                Some(self.held(path, kept.or_else(|| self.keys.get(path)?.kept.get(version))?))
            }
            BlobState::Garbage { .. } => None,
        });
        Answer::Blob(BlobAnswer::Listed(held.take(limit).collect()))
    }

    fn becomes_garbage(&mut self, now: WallTime, record: &VersionRecord) -> Option<Garbage> {
        self.markers.remove(&record.blob);
        let blob = self.blobs.by_id.get_mut(&record.blob)?;
        if let BlobState::Kept { path, .. } = &blob.state {
            self.clearing.removed(path, record);
        }
        let is_noted = matches!(&blob.state, BlobState::Kept { path, .. } if lock::noted_until(path, record).is_some());
        blob.state = BlobState::Garbage { was: Some(record.version), since: now };
        blob.claim = None;
        blob.holders.append(&mut blob.retired);
        let garbage = Garbage { blob: record.blob, holders: blob.holders() };
        if is_noted {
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
    fn fall_to(&mut self, now: WallTime, path: &ObjectPath, retention: Retention) -> Vec<VersionRecord> {
        self.surplus(now, path, retention).into_iter().filter_map(|version| self.kept.remove(&version)).collect()
    }

    /// The versions that exceed the retention and are not locked, latest first.
    fn surplus(&self, now: WallTime, path: &ObjectPath, retention: Retention) -> Vec<Version> {
        let latest_first = self.kept.values().rev().enumerate();
        let surplus = latest_first.filter(|(later, record)| !retention.keeps(*later) && !is_locked(now, path, record));
        surplus.map(|(_, record)| record.version).collect()
    }
}

#[cfg(test)]
#[allow(clippy::wildcard_enum_match_arm, reason = "a test names the one answer that it expects")]
mod tests;
