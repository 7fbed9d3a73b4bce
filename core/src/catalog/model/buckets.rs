//! The buckets of the in-memory catalog, with their settings and sizes.

use alloc::collections::BTreeMap;
use alloc::vec::Vec;
use core::time::Duration;

use super::Catalog;
use crate::base::time::WallTime;
use crate::catalog::interface::{Answer, BucketAnswer, KEYS_CLEARED_AT_A_TIME};
use crate::catalog::lock::{self, BucketLock};
use crate::catalog::quota::QUOTA;
use crate::catalog::record::{State, VersionRecord};
use crate::catalog::settings::{BucketRecord, BucketSettings, SettingName, SettingValue};
use crate::catalog::tombstones;
use crate::catalog::versioning::{BucketVersioning, VersionRules};
use crate::object::{Bucket, BucketSize, ObjectPath, Retention, Version};
use crate::redundancy::erasure::Settings;

/// All buckets, and what the catalog remembers about deleted ones.
#[derive(Debug, Clone)]
pub(super) struct Buckets {
    by_name: BTreeMap<Bucket, BucketRow>,
    settings: BTreeMap<Bucket, BTreeMap<SettingName, SettingValue>>,
    /// When a bucket was last deleted. A new bucket always gets a later creation time, even if the clock was set back.
    last_deletion: Option<WallTime>,
    /// The highest version number in any deleted bucket. It becomes the floor of each new bucket.
    floor: Option<Version>,
}

/// What the catalog stores about a bucket, apart from its named settings.
#[derive(Debug, Clone, Copy, Default)]
pub(super) struct BucketRow {
    /// How many old versions of each key the bucket keeps. This is unrelated to Object Lock.
    pub(super) retention: Retention,
    pub(super) created: Option<WallTime>,
    /// New versions get numbers higher than this. Lower ones may have been used by keys whose last number was
    /// forgotten.
    pub(super) floor: Option<Version>,
    pub(super) versioning: Option<BucketVersioning>,
}

impl BucketRow {
    pub(super) const fn rules(self) -> VersionRules {
        VersionRules { retention: self.retention, versioning: self.versioning }
    }

    fn into_record(self, bucket: &Bucket) -> BucketRecord {
        BucketRecord::new(bucket.clone(), self.retention, self.created).with_versioning(self.versioning)
    }
}

impl Buckets {
    pub(super) fn new() -> Self {
        let by_name = [(Bucket::objects(), BucketRow::default())].into();
        Self { by_name, settings: BTreeMap::new(), last_deletion: None, floor: None }
    }

    pub(super) fn get(&self, bucket: &Bucket) -> Option<BucketRow> {
        self.by_name.get(bucket).copied()
    }

    /// Creates the bucket. Returns whether it is new.
    pub(super) fn create(&mut self, now: WallTime, bucket: &Bucket) -> bool {
        let after_last_deletion = self.last_deletion.map(|last| last + Duration::from_millis(1));
        self.insert_if_missing(bucket, Some(now).max(after_last_deletion))
    }

    /// Returns whether the bucket is new.
    fn insert_if_missing(&mut self, bucket: &Bucket, created: Option<WallTime>) -> bool {
        let is_new = !self.by_name.contains_key(bucket);
        if is_new {
            let row = BucketRow { created, floor: self.floor, ..BucketRow::default() };
            self.by_name.insert(bucket.clone(), row);
        }
        is_new
    }

    /// Puts back a bucket that a recovery has found. If the bucket exists, the later creation time wins.
    pub(super) fn restore(&mut self, bucket: &Bucket, created: Option<WallTime>) -> Answer {
        match self.by_name.get_mut(bucket) {
            Some(row) => row.created = row.created.max(created),
            None => _ = self.insert_if_missing(bucket, created),
        }
        Answer::Done
    }

    fn set_retention(&mut self, bucket: &Bucket, retention: Retention) -> Answer {
        let Some(row) = self.by_name.get_mut(bucket) else { return Answer::NoSuchBucket };
        row.retention = retention;
        Answer::Done
    }

    /// Makes sure that new versions in the bucket get higher numbers than `last`.
    pub(super) fn raise_floor(&mut self, bucket: &Bucket, last: Version) {
        if let Some(row) = self.by_name.get_mut(bucket) {
            row.floor = Some(tombstones::raised_floor(row.floor, last));
        }
    }

    /// Changes how a bucket treats versions. A bucket with Object Lock must go on keeping them.
    pub(super) fn change_rules(
        &mut self,
        bucket: &Bucket,
        change: impl FnOnce(VersionRules) -> VersionRules,
    ) -> Answer {
        let has_locks = self.lock_of(bucket).is_some();
        let Some(row) = self.by_name.get_mut(bucket) else { return Answer::NoSuchBucket };
        let rules = change(row.rules());
        if has_locks && !lock::keeps_versions(rules) {
            return Answer::Locked;
        }
        row.retention = rules.retention;
        row.versioning = rules.versioning;
        Answer::Done
    }

    pub(super) fn list(&self) -> Answer {
        let buckets = self.by_name.iter().map(|(bucket, row)| (bucket.clone(), row.retention));
        Answer::Bucket(BucketAnswer::Listed(buckets.collect()))
    }

    pub(super) fn describe(&self, only: Option<&Bucket>) -> Answer {
        let wanted = self.by_name.iter().filter(|(bucket, _)| only.is_none_or(|only| only == *bucket));
        let records = wanted.map(|(bucket, row)| row.into_record(bucket).with_lock(self.lock_of(bucket)));
        Answer::Bucket(BucketAnswer::Records(records.collect()))
    }

    /// Stores a setting, or removes it if there is no value.
    pub(super) fn set_setting(&mut self, bucket: &Bucket, name: &SettingName, value: Option<&SettingValue>) -> Answer {
        let Some(row) = self.get(bucket) else { return Answer::NoSuchBucket };
        if BucketLock::is_setting(name) && !BucketLock::may_be_set(self.lock_of(bucket), value.is_none(), row.rules()) {
            return Answer::Locked;
        }
        let settings = self.settings.entry(bucket.clone()).or_default();
        match value {
            Some(value) => _ = settings.insert(name.clone(), value.clone()),
            None => _ = settings.remove(name),
        }
        Answer::Done
    }

    /// The bucket's Object Lock configuration, if it has one.
    pub(super) fn lock_of(&self, bucket: &Bucket) -> Option<BucketLock> {
        let value = self.settings.get(bucket)?.get(crate::catalog::lock::SETTING)?;
        Some(BucketLock::of_setting(value.as_str()))
    }

    /// The buckets that have locks, and a limit for old versions.
    pub(super) fn with_locks_and_limit(&self) -> Vec<Bucket> {
        let has_limit = |row: &BucketRow| row.retention != Retention::Unlimited;
        let limited = self.by_name.iter().filter(|(_, row)| has_limit(row)).map(|(bucket, _)| bucket);
        limited.filter(|bucket| self.lock_of(bucket).is_some()).cloned().collect()
    }

    /// The buckets that have this setting.
    pub(super) fn with_setting(&self, name: &str) -> Vec<Bucket> {
        self.settings
            .iter()
            .filter(|(_, settings)| settings.contains_key(name))
            .map(|(bucket, _)| bucket.clone())
            .collect()
    }

    pub(super) fn redundancy(&self) -> Settings {
        let mut redundancy = Settings::default();
        for (bucket, settings) in &self.settings {
            for (name, value) in settings {
                redundancy.note_live(bucket, name.as_str(), value.as_str());
            }
        }
        redundancy
    }

    pub(super) fn settings(&self, bucket: &Bucket) -> Option<BucketSettings> {
        let values = || self.settings.get(bucket).cloned().unwrap_or_default();
        self.get(bucket).map(|row| BucketSettings::new(row.into_record(bucket), values()))
    }
}

impl Catalog {
    /// The bucket's settings, with its size.
    pub(super) fn settings_with_size(&self, bucket: &Bucket) -> Answer {
        let settings = self.buckets.settings(bucket).map(|settings| settings.with_size(Some(self.size_of(bucket))));
        Answer::Bucket(BucketAnswer::Settings(settings))
    }

    /// The bucket's settings. They include its size only if the bucket has a quota.
    pub(super) fn configuration(&self, bucket: &Bucket) -> Answer {
        let settings = self.buckets.settings(bucket).map(|settings| {
            let has_quota = settings.get(QUOTA).is_some();
            let size = has_quota.then(|| self.size_of(bucket));
            settings.with_size(size)
        });
        Answer::Bucket(BucketAnswer::Settings(settings))
    }

    pub(super) fn sizes(&self) -> Answer {
        let size_of = |bucket: &Bucket| {
            let quota = self.buckets.settings.get(bucket).and_then(|settings| settings.get(QUOTA));
            let uploads = self.open_uploads(bucket).count() as u64;
            let size = self.size_of(bucket).with_uploads(uploads, self.upload_bytes(bucket));
            size.with_surplus(self.clearing.is_queued(bucket)).with_quota(quota.map(SettingValue::as_str))
        };
        let sizes = self.buckets.by_name.keys().map(|bucket| (bucket.clone(), size_of(bucket)));
        Answer::Bucket(BucketAnswer::Sizes(Some(sizes.collect())))
    }

    /// Counts all versions that are objects. The bytes also include the parts of open uploads.
    fn size_of(&self, bucket: &Bucket) -> BucketSize {
        let keys = self.keys.iter().filter(|(path, _)| path.bucket == *bucket);
        let sizes = keys.flat_map(|(_, versions)| versions.kept.values()).filter_map(|record| match &record.state {
            State::Object(stored) => Some(u128::from(stored.size_bytes)),
            State::Tombstone => None,
        });
        let (objects, bytes) = sizes.fold((0, 0), |(objects, bytes), size| (objects + 1, bytes + size));
        BucketSize::new(objects, bytes + self.upload_bytes(bucket))
    }

    fn upload_bytes(&self, bucket: &Bucket) -> u128 {
        self.open_uploads(bucket).map(|upload| u128::from(upload.bytes)).sum()
    }

    pub(super) fn set_retention(&mut self, bucket: &Bucket, retention: Retention) -> Answer {
        let Some(row) = self.buckets.get(bucket) else { return Answer::NoSuchBucket };
        let rules = VersionRules { retention, ..row.rules() };
        if self.buckets.lock_of(bucket).is_some() && !lock::keeps_versions(rules) {
            return Answer::Locked;
        }
        // The surplus versions are removed later, a little at a time.
        if retention < row.retention {
            self.clearing.queue_bucket(bucket);
        }
        self.buckets.set_retention(bucket, retention)
    }

    /// Deletes a bucket in which clients see no version. It may still have tombstones. One request removes only a limited number
    /// of their keys, and answers `Shrunk` if it has to be repeated.
    pub(super) fn delete_bucket(&mut self, now: WallTime, bucket: &Bucket) -> Answer {
        let Some(row) = self.buckets.get(bucket) else { return Answer::NoSuchBucket };
        let is_visible =
            |record: &VersionRecord| record.state != State::Tombstone || row.rules().is_delete_marker(record.written);
        let in_bucket = || self.keys.iter().filter(|(path, _)| path.bucket == *bucket);
        let is_built_in = *bucket == Bucket::objects();
        if is_built_in || in_bucket().any(|(_, versions)| versions.kept.values().any(is_visible)) {
            return Answer::Bucket(BucketAnswer::NotEmpty);
        }
        let cleared: Vec<ObjectPath> = in_bucket().map(|(path, _)| path.clone()).take(KEYS_CLEARED_AT_A_TIME).collect();
        let mut floor = row.floor;
        for path in &cleared {
            let Some(versions) = self.keys.remove(path) else { continue };
            floor = floor.max(Some(versions.last));
            for record in versions.kept.values() {
                let _collected_later = self.turn_into_garbage(now, record);
            }
        }
        if cleared.len() == KEYS_CLEARED_AT_A_TIME {
            self.buckets.by_name.insert(bucket.clone(), BucketRow { floor, ..row });
            return Answer::Bucket(BucketAnswer::Shrunk);
        }
        let open_uploads: Vec<_> = self.open_uploads(bucket).map(|upload| upload.record.id.clone()).collect();
        for id in open_uploads {
            self.end_upload(now, &id);
        }
        self.buckets.by_name.remove(bucket);
        self.clearing.forget_bucket(bucket);
        self.buckets.settings.remove(bucket);
        self.buckets.floor = self.buckets.floor.max(floor);
        self.buckets.last_deletion = self.buckets.last_deletion.max(row.created).max(Some(now));
        Answer::Bucket(BucketAnswer::Deleted)
    }
}
