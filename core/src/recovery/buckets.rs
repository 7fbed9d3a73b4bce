//! Decides which buckets and access keys a recovered catalog has.
//!
//! The log tells. Where it is silent, the store is from an earlier release or data servers are missing. Then the copy of the
//! settings counts, or else the catalog, together with what the objects and the notes of those releases show.

use alloc::collections::BTreeMap;
use alloc::vec::Vec;

use super::finding::Finding;
use super::survey::{Log, Origin};
use super::{Choices, Event, SettingsSource, Survey};
use crate::auth::access_key::{AccessKey, KeyId};
use crate::base::time::WallTime;
use crate::catalog::changes::{BucketField, Change, Entry, Fact, MIGRATED, Subject};
use crate::catalog::history::{self, BucketId, Window};
use crate::catalog::lock::{self, BucketLock};
use crate::catalog::uploads::of_bucket::BucketOfUpload;
use crate::catalog::{BucketRecord, BucketSettings, BucketVersioning, SettingName, VersionRules, Versioning};
use crate::object::{Bucket, NOTES, ObjectPath, Properties, Retention};
use crate::s3::access::{is_public, settings_for_public};
use crate::s3::call::BucketSetting;

/// What the blobs of one name of a bucket show.
#[derive(Debug, Default)]
pub(super) struct Evidence {
    has_blobs: bool,
    /// For each creation time that objects name: how many the catalog lacks, and when the first was written.
    objects: BTreeMap<Option<WallTime>, (usize, WallTime)>,
    /// What all objects of this name show.
    marks: Marks,
    /// What the committed objects show, by the creation time of their bucket. Each of these marks was read from the catalog.
    committed_marks: BTreeMap<Option<WallTime>, Marks>,
    has_locks: bool,
    /// The latest note about the bucket: its time, and its properties if the catalog lacks it.
    note: Option<(WallTime, Option<Properties>)>,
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
        let Some((valid_at, mode)) = properties.versioning_of_bucket(written) else { return };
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
    pub(super) fn add(all: &mut BTreeMap<Bucket, Self>, path: &ObjectPath, finding: &Finding) {
        let (time, properties) = (finding.time(), finding.properties());
        if path.bucket.as_str() == NOTES
            && let Ok(about) = path.key.as_str().parse()
        {
            let note = &mut all.entry(about).or_default().note;
            if note.as_ref().is_none_or(|(latest, _)| *latest < time) {
                *note = Some((time, properties.clone().filter(|_| finding.held.is_none())));
            }
        }
        // What only the catalog has may be long gone.
        if finding.copies.is_empty() {
            return;
        }
        let own = all.entry(path.bucket.clone()).or_default();
        own.has_blobs = true;
        let Some(properties) = properties.filter(|_| !path.bucket.is_hidden()) else { return };
        let (count, first) = own.objects.entry(properties.bucket_created()).or_insert((0, time));
        (*count, *first) = (*count + usize::from(finding.held.is_none()), time.min(*first));
        own.has_locks |= lock::is_in(&properties);
        own.marks.add(&properties, time);
        if finding.label().is_some() && !properties.has_mark_of_origin() {
            own.committed_marks.entry(properties.bucket_created()).or_default().add(&properties, time);
        }
    }

    /// Gives this bucket the versioning that its committed objects prove, if the log lacks that it was ever set. Their versions
    /// are restored in any case, and without versioning the next write to a key would remove them all.
    fn restore_versioning(&self, record: &mut BucketRecord) {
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
    pub(super) fn add_marker(all: &mut BTreeMap<Bucket, Self>, path: &ObjectPath, finding: &Finding) {
        if path.bucket.is_hidden()
            && finding.held.is_none()
            && let Some(upload) = finding.properties().as_ref().and_then(BucketOfUpload::read)
        {
            let objects = &mut all.entry(upload.name().clone()).or_default().objects;
            objects.entry(Some(upload.created())).or_insert((0, finding.time()));
        }
    }

    /// When the newest bucket was created, as far as objects tell.
    pub(super) fn created(&self) -> Option<WallTime> {
        self.objects.keys().max().copied().flatten()
    }

    pub(super) fn earlier_objects(&self) -> usize {
        let Some(created) = self.created() else { return 0 };
        let earlier = self.objects.iter().filter(|(meant, (_, first))| meant.unwrap_or(*first) < created);
        earlier.map(|(_, (count, _))| count).sum()
    }
}

impl Log {
    /// A logged bucket with the latest value of each field, and the revision of its last change.
    fn with_fields(&self, logged: &BucketSettings, base: &Change) -> (BucketSettings, u64) {
        let (mut settings, mut revision, mut is_closed) = (logged.clone(), base.revision, false);
        let fields = self.fields.get(&(logged.record.bucket.clone(), logged.record.created));
        let mut fields: Vec<_> = fields.into_iter().flatten().collect();
        if matches!(base.subject, Subject::Bucket(_)) {
            // An earlier release logs each change as one of the whole bucket. A field that seems older than its bucket was
            // changed after the clock was set back.
            let replaced = logged.record.created.unwrap_or(WallTime::EPOCH).as_millis()..base.revision;
            fields.retain(|(_, (entry, _))| !replaced.contains(&entry.change.revision));
        }
        fields.sort_by_key(|(_, (entry, origin))| (entry.change.revision, core::cmp::Reverse(*origin)));
        for (field, (Entry { change, fact, .. }, origin)) in fields {
            let Fact::Bucket(source) = fact else { continue };
            (settings, revision) = (field.copy(source, settings), revision.max(change.revision));
            // Who closes a bucket in a stale catalog cannot see all that has opened it.
            let is_policy =
                matches!(field, BucketField::Setting(name) if name.as_str() == BucketSetting::Policy.name());
            is_closed = *origin == Origin::Unlogged && (is_closed || is_policy) && !is_public(source);
        }
        // A catalog that lacked the locks has allowed what they forbid.
        if settings.record.lock.is_some() && !lock::keeps_versions(settings.record.rules()) {
            let rules = settings.record.rules().with_mode(Versioning::Enabled, WallTime::EPOCH);
            (settings.record.retention, settings.record.versioning) = (rules.retention, rules.versioning);
        }
        (if is_closed && is_public(&settings) { closed(settings) } else { settings }, revision)
    }

    /// Whether the log says that the bucket was deleted to which this blob was written.
    pub(super) fn is_of_deleted_bucket(&self, bucket: &Bucket, finding: &Finding) -> bool {
        let Some(deletions) = self.deletions.get(bucket) else { return false };
        let (meant, time) = (finding.properties().and_then(|all| all.bucket_created()), finding.time());
        deletions.iter().any(|(created, deleted)| match meant {
            Some(_) => meant == *created,
            None => *created <= Some(time) && time <= *deleted,
        })
    }
}

/// A bucket as the catalog has it, and as it must be.
#[derive(Debug, Clone, Default)]
pub(super) struct BucketPlan {
    pub(super) present: Option<BucketSettings>,
    pub(super) wanted: Option<BucketSettings>,
    pub(super) certainty: Certainty,
    /// Since when new versions get the default retention of the bucket, at the latest.
    pub(super) locks_since: Option<WallTime>,
    /// The undo windows of the buckets that have or had this name, by their creation times.
    pub(super) windows: BTreeMap<WallTime, (VersionRules, Window)>,
    /// Whether the log tells of the deletion of the present one. An undo may have brought an older one back.
    was_deleted: bool,
}

/// How well the settings of a bucket are known.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub(super) enum Certainty {
    Unknown,
    /// They may be out of date.
    #[default]
    Earlier,
    Logged,
}

impl BucketPlan {
    /// The versioning by the log, with a time after which it has certainly not changed.
    pub(super) fn logged_versioning(&self) -> Option<BucketVersioning> {
        if self.certainty != Certainty::Logged {
            return None;
        }
        let record = &self.wanted.as_ref()?.record;
        let since = self.locks_since?.max(record.versioning?.since);
        Some(BucketVersioning { mode: record.rules().mark()?, since })
    }

    /// Whether the catalog has a bucket that was deleted since. Another one may have its name.
    pub(super) fn is_deleted(&self) -> bool {
        let created = |settings: &BucketSettings| settings.record.created;
        self.present.as_ref().is_some_and(|present| {
            !present.record.bucket.is_hidden()
                && self.wanted.as_ref().is_none_or(|new| {
                    created(new) > created(present) || (self.was_deleted && created(new) != created(present))
                })
        })
    }
}

impl Survey<'_> {
    /// `present` are the buckets of the catalog.
    pub(super) fn plan_buckets(&self, present: Vec<BucketSettings>, choices: Choices) -> BTreeMap<Bucket, BucketPlan> {
        let by_name = |settings: BucketSettings| (settings.record.bucket.clone(), settings);
        let mut present: BTreeMap<_, _> = present.into_iter().map(by_name).collect();
        let copied: BTreeMap<_, _> = match &self.source {
            SettingsSource::Copy { buckets, .. } => buckets.iter().cloned().map(by_name).collect(),
            SettingsSource::Log | SettingsSource::None => BTreeMap::new(),
        };
        let names = present.keys().chain(copied.keys()).chain(self.log.buckets.keys()).chain(self.evidence.keys());
        let names = names.chain(self.log.deleted_buckets.keys().map(|id| &id.bucket));
        let mut plans: BTreeMap<_, _> = names.map(|name| (name.clone(), BucketPlan::default())).collect();
        for (name, plan) in &mut plans {
            plan.present = present.remove(name);
            self.plan_bucket(name, plan, copied.get(name));
            let mut deletions = self.log.deletions.get(name).into_iter().flatten();
            plan.was_deleted = plan
                .present
                .as_ref()
                .is_some_and(|present| deletions.any(|(created, _)| *created == present.record.created));
            let deleted = self.log.deleted_buckets.iter().filter(|(id, _)| id.bucket == *name);
            let deleted =
                deleted.filter_map(
                    |(_, (entry, _))| if let Fact::Bucket(settings) = &entry.fact { Some(settings) } else { None },
                );
            for settings in deleted.chain(&plan.wanted) {
                plan.windows.extend(
                    Window::of(settings)
                        .map(|window| (BucketId::of(&settings.record).created, (settings.record.rules(), window))),
                );
            }
            let Some(BucketSettings { record, .. }) = plan.wanted.as_mut().filter(|_| !name.is_hidden()) else {
                continue;
            };
            record.retention = match (choices.least_retention, plan.certainty) {
                (None, Certainty::Unknown) => Retention::Unlimited,
                (None, Certainty::Earlier | Certainty::Logged) => record.retention,
                (Some(least), _) => record.retention.max(least),
            };
        }
        plans
    }

    fn plan_bucket(&self, name: &Bucket, plan: &mut BucketPlan, copied: Option<&BucketSettings>) {
        let nothing = Evidence::default();
        let evidence = self.evidence.get(name).unwrap_or(&nothing);
        let new = || BucketSettings::new(BucketRecord::new(name.clone(), Retention::Old(0), None), BTreeMap::new());
        if name.is_hidden() {
            plan.wanted = plan.present.clone().or_else(|| evidence.has_blobs.then(new));
            return;
        }
        let entry = self.log.buckets.get(name).map(|(entry, _)| entry).filter(|entry| !self.is_foreign(entry, copied));
        // An earlier recovery may have logged a retention without knowing the other settings.
        let is_of_recovery =
            |change: &Change| change.revision == MIGRATED && matches!(change.subject, Subject::BucketField { .. });
        let entry = entry.filter(|entry| copied.is_none() || !is_of_recovery(&entry.change));
        if let Some(Entry { change, fact: Fact::Bucket(logged), .. }) = entry {
            let (mut wanted, revision) = self.log.with_fields(logged, change);
            wanted.record.created = wanted.record.created.max(evidence.created());
            evidence.restore_versioning(&mut wanted.record);
            if matches!(self.source, SettingsSource::None) {
                let protects = |name: &SettingName| BucketLock::is_setting(name) || name.as_str() == history::SETTING;
                wanted.values.retain(|name, _| protects(name));
                let others = plan.present.iter().flat_map(|present| present.values.clone());
                wanted.values.extend(others.filter(|(name, _)| !protects(name)));
            }
            (plan.wanted, plan.certainty) = (Some(wanted), Certainty::Logged);
            plan.locks_since = Some(WallTime::from_millis(revision));
            return;
        }
        let has_copy = matches!(self.source, SettingsSource::Copy { .. });
        // The catalog of a lost store has `objects`, but knows nothing of it.
        let present = plan.present.as_ref().filter(|_| !self.is_lost);
        let known = copied.or(present).filter(|_| entry.is_none());
        // A deleted bucket leaves tombstones for a while.
        let is_shown = !evidence.objects.is_empty() || (evidence.has_blobs && entry.is_none() && !has_copy);
        let is_plain = *name == Bucket::objects();
        if known.is_none() && !is_shown && !is_plain {
            return;
        }
        // With a log, `objects` has an entry unless it is as it was in the beginning.
        if known.is_none() && !(is_plain && self.log.has_batches) {
            plan.certainty = Certainty::Unknown;
        }
        let mut wanted = known.cloned().unwrap_or_else(new);
        wanted.record.created = wanted.record.created.max(evidence.created());
        if let Some(present) = present.filter(|present| present.record.created == wanted.record.created) {
            wanted.record.retention = wanted.record.retention.max(present.record.retention);
            wanted.record.versioning = wanted.record.versioning.or(present.record.versioning);
            wanted.record.lock = wanted.record.lock.or(present.record.lock);
        }
        plan.locks_since = evidence.note.as_ref().map(|(time, _)| *time);
        plan.wanted = Some(with_evidence(wanted, evidence));
    }

    /// Whether this entry is about another bucket than the chosen copy of the settings, which was never deleted. Then it is from
    /// an empty catalog that was used in place of the lost one.
    fn is_foreign(&self, entry: &Entry, copied: Option<&BucketSettings>) -> bool {
        let (Fact::Bucket(logged), Some(BucketSettings { record, .. })) = (&entry.fact, copied) else { return false };
        let mut deletions = self.log.deletions.get(&record.bucket).into_iter().flatten();
        logged.record.created != record.created && !deletions.any(|(created, _)| *created == record.created)
    }

    /// The access keys that the catalog must have, if it has these.
    pub(super) fn plan_keys(&self, present: &BTreeMap<KeyId, AccessKey>) -> BTreeMap<KeyId, AccessKey> {
        let mut wanted = match &self.source {
            SettingsSource::None => return present.clone(),
            SettingsSource::Log => present.clone(),
            SettingsSource::Copy { keys, .. } => keys.iter().map(|key| (key.id.clone(), key.clone())).collect(),
        };
        for (id, (entry, origin)) in &self.log.keys {
            let earlier = wanted.remove(id);
            let Fact::Key(logged) = &entry.fact else { continue };
            let key = match origin {
                Origin::Catalog | Origin::Unlogged => present.get(id).cloned(),
                Origin::DataServers => {
                    logged.sealed.as_ref().and_then(|sealed| self.outside.0.open(sealed)).or(earlier)
                }
            };
            match key.filter(|key| key.id == *id) {
                Some(key) => _ = wanted.insert(id.clone(), AccessKey { is_enabled: logged.is_enabled, ..key }),
                None => self.outside.0.report(Event::KeyUnreadable(id)),
            }
        }
        wanted
    }
}

/// The same bucket, in which clients without a key can do nothing.
fn closed(mut settings: BucketSettings) -> BucketSettings {
    let changes = settings_for_public(&settings, false).unwrap_or_else(|_| alloc::vec![(BucketSetting::Policy, None)]);
    for (setting, text) in changes {
        settings.values.retain(|name, _| name.as_str() != setting.name());
        settings.values.extend(setting.name().parse().ok().zip(text.and_then(|text| text.parse().ok())));
    }
    settings
}

/// Adds the versioning and the locks that notes and objects show. What only objects show replaces nothing.
fn with_evidence(BucketSettings { mut record, mut values, .. }: BucketSettings, evidence: &Evidence) -> BucketSettings {
    let note = evidence.note.as_ref().and_then(|(_, note)| note.as_ref());
    let noted = note.and_then(|note| note.get(Properties::BUCKET_VERSIONING)?.parse::<BucketVersioning>().ok());
    let noted_lock = note.and_then(|note| note.get(Properties::BUCKET_LOCK)).map(BucketLock::of_setting);
    let lock = noted_lock.or(record.lock).or_else(|| evidence.has_locks.then(BucketLock::default));
    let mut rules = record.rules();
    if let Some(found) = noted.or(evidence.marks.versioning).filter(|_| rules.versioning.is_none()) {
        rules = rules.restored(found);
    }
    let mode = if lock.is_some() { Some(Versioning::Enabled) } else { noted.map(|noted| noted.mode) };
    if let Some(mode) = mode.filter(|mode| Some(*mode) != rules.mode()) {
        // The versions that are there are told apart by their numbers.
        rules = rules.with_mode(mode, WallTime::EPOCH);
    }
    (record.retention, record.versioning) = (rules.retention, rules.versioning);
    if let Some(lock) = lock.filter(|lock| !values.iter().any(|(name, text)| is_same(name, text.as_str(), *lock))) {
        values.extend(lock::SETTING.parse().ok().zip(lock.to_xml().parse().ok()));
    }
    BucketSettings::new(record, values)
}

fn is_same(name: &SettingName, text: &str, lock: BucketLock) -> bool {
    BucketLock::is_setting(name) && BucketLock::of_setting(text) == lock
}
