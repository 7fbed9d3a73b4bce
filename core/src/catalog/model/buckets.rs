//! The buckets of the in-memory catalog.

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
    by_name: BTreeMap<Bucket, Kept>,
    settings: BTreeMap<Bucket, BTreeMap<SettingName, SettingValue>>,
    /// When a bucket was last deleted. A new bucket always gets a later creation time, even if the clock was set back.
    last_deletion: Option<WallTime>,
    /// The highest version number in any deleted bucket.
    floor: Option<Version>,
}

#[derive(Debug, Clone, Copy, Default)]
pub(super) struct Kept {
    pub(super) retention: Retention,
    pub(super) created: Option<WallTime>,
    /// New versions get numbers higher than this. Lower ones may have been used by keys whose last number was
    /// forgotten.
    pub(super) floor: Option<Version>,
    pub(super) versioning: Option<BucketVersioning>,
}

impl Kept {
    pub(super) const fn rules(self) -> VersionRules {
        VersionRules { retention: self.retention, versioning: self.versioning }
    }

    fn into_record(self, bucket: &Bucket) -> BucketRecord {
        BucketRecord::new(bucket.clone(), self.retention, self.created).with_versioning(self.versioning)
    }
}

impl Buckets {
    pub(super) fn new() -> Self {
        let by_name = [(Bucket::objects(), Kept::default())].into();
        Self { by_name, settings: BTreeMap::new(), last_deletion: None, floor: None }
    }

    pub(super) fn get(&self, bucket: &Bucket) -> Option<Kept> {
        self.by_name.get(bucket).copied()
    }

    /// Creates the bucket. Returns whether it is new.
    pub(super) fn create(&mut self, now: WallTime, bucket: &Bucket) -> bool {
        let behind_the_last = self.last_deletion.map(|last| last + Duration::from_millis(1));
        self.make(bucket, Some(now).max(behind_the_last))
    }

    fn make(&mut self, bucket: &Bucket, created: Option<WallTime>) -> bool {
        let is_new = !self.by_name.contains_key(bucket);
        if is_new {
            let kept = Kept { created, floor: self.floor, ..Kept::default() };
            self.by_name.insert(bucket.clone(), kept);
        }
        is_new
    }

    pub(super) fn restore(&mut self, bucket: &Bucket, created: Option<WallTime>) -> Answer {
        if !self.make(bucket, created)
            && let Some(kept) = self.by_name.get_mut(bucket)
        {
            kept.created = kept.created.max(created);
        }
        Answer::Done
    }

    pub(super) fn set(&mut self, bucket: &Bucket, retention: Retention) -> Answer {
        let Some(kept) = self.by_name.get_mut(bucket) else { return Answer::NoSuchBucket };
        kept.retention = retention;
        Answer::Done
    }

    /// Keys with numbers up to `last` were forgotten.
    pub(super) fn raise_floor(&mut self, bucket: &Bucket, last: Version) {
        if let Some(kept) = self.by_name.get_mut(bucket) {
            kept.floor = Some(tombstones::raised_floor(kept.floor, last));
        }
    }

    /// Changes how a bucket treats versions.
    pub(super) fn change_rules(
        &mut self,
        bucket: &Bucket,
        change: impl FnOnce(VersionRules) -> VersionRules,
    ) -> Answer {
        let has_locks = self.lock_of(bucket).is_some();
        let Some(kept) = self.by_name.get_mut(bucket) else { return Answer::NoSuchBucket };
        let rules = change(kept.rules());
        if has_locks && !lock::keeps_versions(rules) {
            return Answer::Locked;
        }
        VersionRules { retention: kept.retention, versioning: kept.versioning } = rules;
        Answer::Done
    }

    pub(super) fn tell(&self) -> Answer {
        let buckets = self.by_name.iter().map(|(bucket, kept)| (bucket.clone(), kept.retention));
        Answer::Bucket(BucketAnswer::Listed(buckets.collect()))
    }

    pub(super) fn describe(&self, only: Option<&Bucket>) -> Answer {
        let wanted = self.by_name.iter().filter(|(bucket, _)| only.is_none_or(|only| only == *bucket));
        let records = wanted.map(|(bucket, kept)| kept.into_record(bucket).with_lock(self.lock_of(bucket)));
        Answer::Bucket(BucketAnswer::Records(records.collect()))
    }

    pub(super) fn set_one(&mut self, bucket: &Bucket, name: &SettingName, value: Option<&SettingValue>) -> Answer {
        let Some(kept) = self.get(bucket) else { return Answer::NoSuchBucket };
        if BucketLock::is_setting(name) && !BucketLock::may_be_set(self.lock_of(bucket), value.is_none(), kept.rules())
        {
            return Answer::Locked;
        }
        let settings = self.settings.entry(bucket.clone()).or_default();
        match value {
            Some(value) => _ = settings.insert(name.clone(), value.clone()),
            None => _ = settings.remove(name),
        }
        Answer::Done
    }

    /// What the bucket says about locks, if it has them.
    pub(super) fn lock_of(&self, bucket: &Bucket) -> Option<BucketLock> {
        let value = self.settings.get(bucket)?.get(crate::catalog::lock::SETTING)?;
        Some(BucketLock::of_setting(value.as_str()))
    }

    /// The buckets that have locks, and a limit for old versions.
    pub(super) fn with_locks_and_limit(&self) -> Vec<Bucket> {
        let has_limit = |kept: &Kept| kept.retention != Retention::Unlimited;
        let limited = self.by_name.iter().filter(|(_, kept)| has_limit(kept)).map(|(bucket, _)| bucket);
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
            settings.iter().for_each(|(name, value)| redundancy.note_live(bucket, name.as_str(), value.as_str()));
        }
        redundancy
    }

    pub(super) fn settings(&self, bucket: &Bucket) -> Option<BucketSettings> {
        let values = || self.settings.get(bucket).cloned().unwrap_or_default();
        self.get(bucket).map(|kept| BucketSettings::new(kept.into_record(bucket), values()))
    }
}

impl Catalog {
    pub(super) fn settings(&self, bucket: &Bucket, needs_size: bool) -> Answer {
        Answer::Bucket(BucketAnswer::Settings(self.buckets.settings(bucket).map(|settings| {
            let size = (needs_size || settings.get(QUOTA).is_some()).then(|| self.size_of(bucket));
            settings.with_size(size)
        })))
    }

    pub(super) fn sizes(&self) -> Answer {
        let size_of = |bucket: &Bucket| {
            let quota = self.buckets.settings.get(bucket).and_then(|settings| settings.get(QUOTA));
            self.size_of(bucket).with_quota(quota.map(SettingValue::as_str))
        };
        let sizes = self.buckets.by_name.keys().map(|bucket| (bucket.clone(), size_of(bucket)));
        Answer::Bucket(BucketAnswer::Sizes(Some(sizes.collect())))
    }

    fn size_of(&self, bucket: &Bucket) -> BucketSize {
        let keys = self.keys.iter().filter(|(path, _)| path.bucket == *bucket);
        let sizes = keys.flat_map(|(_, versions)| versions.kept.values()).filter_map(|record| match &record.state {
            State::Object(stored) => Some(u128::from(stored.size_bytes)),
            State::Tombstone => None,
        });
        let (objects, bytes) = sizes.fold((0, 0), |(objects, bytes), size| (objects + 1, bytes + size));
        BucketSize::new(objects, bytes + self.open_uploads(bucket).map(|upload| u128::from(upload.bytes)).sum::<u128>())
    }

    pub(super) fn set_retention(&mut self, bucket: &Bucket, retention: Retention) -> Answer {
        let Some(kept) = self.buckets.get(bucket) else { return Answer::NoSuchBucket };
        let rules = VersionRules { retention, ..kept.rules() };
        if self.buckets.lock_of(bucket).is_some() && !lock::keeps_versions(rules) {
            return Answer::Locked;
        }
        if retention < kept.retention {
            self.clearing.keeps_fewer(bucket);
        }
        self.buckets.set(bucket, retention)
    }

    pub(super) fn delete_bucket(&mut self, now: WallTime, bucket: &Bucket) -> Answer {
        let Some(kept) = self.buckets.get(bucket) else { return Answer::NoSuchBucket };
        let counts =
            |record: &VersionRecord| record.state != State::Tombstone || kept.rules().is_delete_marker(record.written);
        let in_bucket = || self.keys.iter().filter(|(path, _)| path.bucket == *bucket);
        if *bucket == Bucket::objects() || in_bucket().any(|(_, versions)| versions.kept.values().any(counts)) {
            return Answer::Bucket(BucketAnswer::NotEmpty);
        }
        let cleared: Vec<ObjectPath> = in_bucket().map(|(path, _)| path.clone()).take(KEYS_CLEARED_AT_A_TIME).collect();
        let mut floor = kept.floor;
        for path in &cleared {
            let Some(versions) = self.keys.remove(path) else { continue };
            floor = floor.max(Some(versions.last));
            for record in versions.kept.values() {
                let _collected_later = self.becomes_garbage(now, record);
            }
        }
        if cleared.len() == KEYS_CLEARED_AT_A_TIME {
            self.buckets.by_name.insert(bucket.clone(), Kept { floor, ..kept });
            return Answer::Bucket(BucketAnswer::Shrunk);
        }
        for id in self.open_uploads(bucket).map(|upload| upload.record.id.clone()).collect::<Vec<_>>() {
            self.end_upload(now, &id);
        }
        self.buckets.by_name.remove(bucket);
        self.clearing.forget_bucket(bucket);
        self.buckets.settings.remove(bucket);
        self.buckets.floor = self.buckets.floor.max(floor);
        self.buckets.last_deletion = self.buckets.last_deletion.max(kept.created).max(Some(now));
        Answer::Bucket(BucketAnswer::Deleted)
    }
}
