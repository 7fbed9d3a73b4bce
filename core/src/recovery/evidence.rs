//! Infers from the blobs which buckets existed, and what settings they had. This matters where the change log is silent.
//!
//! Each object records when its bucket was created, which tells apart buckets that had the same name. Its *mark* says whether
//! versioning was enabled or suspended when it was written. Releases before the change log also stored *notes*: empty objects in
//! a hidden bucket, whose properties hold a bucket's versioning and Object Lock configuration.

use alloc::collections::BTreeMap;

use super::finding::Finding;
use crate::base::time::WallTime;
use crate::catalog::lock::{self, BucketLock};
use crate::catalog::uploads::of_bucket::BucketOfUpload;
use crate::catalog::versioning::ObservedMode;
use crate::catalog::{BucketRecord, BucketSettings, BucketVersioning, SettingName, Versioning};
use crate::object::{Bucket, NOTES, ObjectPath, Properties};

/// What the blobs show about the buckets that have had one name.
#[derive(Debug, Default)]
pub(super) struct Evidence {
    pub(super) has_blobs: bool,
    /// The objects, by the creation time of their bucket. Some old objects do not record that time.
    objects: BTreeMap<Option<WallTime>, Objects>,
    /// What all objects of this name show.
    marks: Marks,
    /// What the committed objects show, by the creation time of their bucket. Each of these marks was read from the catalog.
    committed_marks: BTreeMap<Option<WallTime>, Marks>,
    /// Whether any object has Object Lock properties, which shows that its bucket had Object Lock.
    has_locks: bool,
    latest_note: Option<Note>,
}

#[derive(Debug)]
struct Objects {
    missing_in_catalog: usize,
    first_written: WallTime,
}

impl Objects {
    const fn new(first_written: WallTime) -> Self {
        Self { missing_in_catalog: 0, first_written }
    }
}

#[derive(Debug)]
struct Note {
    written: WallTime,
    /// `None` if the catalog has the note already.
    properties: Option<Properties>,
}

/// What the marks of objects show about the versioning of their bucket.
#[derive(Debug, Default)]
struct Marks {
    /// The mode is that of the latest mark. It holds since just before the first one.
    versioning: Option<BucketVersioning>,
    latest: Option<WallTime>,
}

impl Marks {
    fn add(&mut self, properties: &Properties, written: WallTime) {
        let Some(ObservedMode { mode, valid_at }) = properties.versioning_of_bucket(written) else { return };
        let since = WallTime::from_millis(written.as_millis().saturating_sub(1));
        let versioning = self.versioning.get_or_insert(BucketVersioning { mode, since });
        versioning.since = versioning.since.min(since);
        if self.latest <= Some(valid_at) {
            self.latest = Some(valid_at);
            versioning.mode = mode;
        }
    }
}

impl Evidence {
    /// Adds what one blob shows to the evidence in `all`, which is kept by bucket name.
    pub(super) fn add(all: &mut BTreeMap<Bucket, Self>, path: &ObjectPath, finding: &Finding) {
        let time = finding.time();
        let properties = finding.properties();
        // The key of a note is the name of the bucket that it is about.
        if path.bucket.as_str() == NOTES
            && let Ok(about) = path.key.as_str().parse()
        {
            let latest = &mut all.entry(about).or_default().latest_note;
            if latest.as_ref().is_none_or(|latest| latest.written < time) {
                let properties = if finding.held.is_none() { properties.clone() } else { None };
                *latest = Some(Note { written: time, properties });
            }
        }
        // What only the catalog has may be long gone.
        if finding.copies.is_empty() {
            return;
        }
        let own = all.entry(path.bucket.clone()).or_default();
        own.has_blobs = true;
        if path.bucket.is_hidden() {
            return;
        }
        let Some(properties) = properties else { return };
        let objects = own.objects.entry(properties.bucket_created()).or_insert(Objects::new(time));
        objects.first_written = objects.first_written.min(time);
        if finding.held.is_none() {
            objects.missing_in_catalog += 1;
        }
        own.has_locks |= lock::is_in(&properties);
        own.marks.add(&properties, time);
        // A label proves the commit. The mark of an imported or replicated version may follow from its ID in the other store, and
        // then says nothing about this bucket.
        if finding.label().is_some() && !properties.has_mark_of_origin() {
            own.committed_marks.entry(properties.bucket_created()).or_default().add(&properties, time);
        }
    }

    /// Gives this bucket the versioning that its committed objects prove, if the log lacks that it was ever set. Their versions
    /// are restored in any case, and without versioning the next write to a key would remove them all.
    pub(super) fn restore_versioning(&self, record: &mut BucketRecord) {
        if record.versioning.is_some() {
            return;
        }
        let Some(versioning) = self.committed_marks.get(&record.created).and_then(|marks| marks.versioning) else {
            return;
        };
        let rules = record.rules().restored(versioning);
        record.retention = rules.retention;
        record.versioning = rules.versioning;
    }

    /// Notes the bucket of an upload that an earlier release has begun. It may have no object yet, and its uploads would end
    /// without it.
    pub(super) fn add_upload_marker(all: &mut BTreeMap<Bucket, Self>, path: &ObjectPath, finding: &Finding) {
        if path.bucket.is_hidden()
            && finding.held.is_none()
            && let Some(upload) = finding.properties().as_ref().and_then(BucketOfUpload::read)
        {
            let objects = &mut all.entry(upload.name().clone()).or_default().objects;
            objects.entry(Some(upload.created())).or_insert(Objects::new(finding.time()));
        }
    }

    /// When the newest bucket was created, as far as objects tell.
    pub(super) fn created(&self) -> Option<WallTime> {
        self.objects.keys().max().copied().flatten()
    }

    pub(super) fn has_objects(&self) -> bool {
        !self.objects.is_empty()
    }

    pub(super) fn latest_note_time(&self) -> Option<WallTime> {
        self.latest_note.as_ref().map(|note| note.written)
    }

    /// How many objects of earlier buckets of this name the catalog lacks.
    pub(super) fn earlier_objects(&self) -> usize {
        let Some(newest) = self.created() else { return 0 };
        let earlier =
            self.objects.iter().filter(|(created, objects)| created.unwrap_or(objects.first_written) < newest);
        earlier.map(|(_, objects)| objects.missing_in_catalog).sum()
    }

    /// Adds the versioning and the Object Lock configuration that notes and objects show. What only objects show replaces nothing.
    pub(super) fn apply_to(&self, settings: BucketSettings) -> BucketSettings {
        let BucketSettings { mut record, mut values, .. } = settings;
        let note = self.latest_note.as_ref().and_then(|note| note.properties.as_ref());
        let noted = note.and_then(|note| note.get(Properties::BUCKET_VERSIONING)?.parse::<BucketVersioning>().ok());
        let noted_lock = note.and_then(|note| note.get(Properties::BUCKET_LOCK)).map(BucketLock::of_setting);
        let lock = noted_lock.or(record.lock).or_else(|| self.has_locks.then(BucketLock::default));

        let mut rules = record.rules();
        if rules.versioning.is_none()
            && let Some(found) = noted.or(self.marks.versioning)
        {
            rules = rules.restored(found);
        }
        // Object Lock requires versioning.
        let mode = if lock.is_some() { Some(Versioning::Enabled) } else { noted.map(|noted| noted.mode) };
        if let Some(mode) = mode
            && rules.mode() != Some(mode)
        {
            // The time of the change is unknown. The versions that are there are told apart by their numbers.
            rules = rules.with_mode(mode, WallTime::EPOCH);
        }
        record.retention = rules.retention;
        record.versioning = rules.versioning;

        if let Some(lock) = lock
            && !values.iter().any(|(name, text)| is_setting_for(name, text.as_str(), lock))
            && let Ok(name) = lock::SETTING.parse()
            && let Ok(value) = lock.to_xml().parse()
        {
            values.insert(name, value);
        }
        BucketSettings::new(record, values)
    }
}

fn is_setting_for(name: &SettingName, text: &str, lock: BucketLock) -> bool {
    BucketLock::is_setting(name) && BucketLock::of_setting(text) == lock
}
