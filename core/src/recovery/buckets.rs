//! Decides which buckets a recovered catalog has, and their settings.
//!
//! The change log decides. Where it is silent, the store is from an earlier release or data servers are missing. Then the
//! [copy of the settings](crate::catalog::settings_copy) counts, or else the catalog, together with the [`Evidence`] of the blobs.
//!
//! Hidden buckets hold Lode's own data, such as the parts of uploads, and have no settings to recover.

use alloc::collections::{BTreeMap, BTreeSet};
use alloc::vec::Vec;
use core::cmp::Reverse;

use super::evidence::Evidence;
use super::limits::{FormerLimits, LoggedLimits};
use super::log::{EntrySource, Log, SourcedEntry};
use super::{Choices, SettingsSource, Survey};
use crate::base::time::WallTime;
use crate::catalog::changes::{BucketField, Change, Entry, Fact, MIGRATED, Subject};
use crate::catalog::history::{self, BucketId, Window};
use crate::catalog::lock::{self, BucketLock};
use crate::catalog::{BucketRecord, BucketSettings, BucketVersioning, SettingName, VersionRules, Versioning};
use crate::object::{Bucket, Retention};
use crate::s3::access::{is_public, settings_for_public};
use crate::s3::call::BucketSetting;

/// A bucket as the catalog has it, and as it must be after the recovery.
#[derive(Debug, Clone, Default)]
pub(super) struct BucketPlan {
    /// `None` if the catalog lacks the bucket.
    pub(super) present: Option<BucketSettings>,
    /// `None` if the bucket must not exist after the recovery.
    pub(super) wanted: Option<BucketSettings>,
    pub(super) certainty: Certainty,
    /// The last known change of its settings. Versions that were written later got its default retention.
    pub(super) settings_since: Option<WallTime>,
    /// A time since which the log shows that the bucket has kept the same number of old versions.
    retention_since: Option<WallTime>,
    /// How many it has kept before.
    pub(super) former_limits: FormerLimits,
    /// After a recovery without some disks, all buckets with Object Lock keep all versions. The log does not tell for how long.
    may_have_kept_all: bool,
    /// The last logged change of those settings that decide whether a new version has an ID.
    versioning_since: Option<WallTime>,
    /// The undo windows of the buckets that have or had this name, by their creation times.
    pub(super) windows: BTreeMap<WallTime, UndoSettings>,
    /// What the log alone says about the bucket, if the settings come from there.
    logged: Option<LoggedSettings>,
    /// Whether the log has the deletion of the present bucket. An undo may have brought an older one back.
    was_deleted: bool,
}

/// The settings of a bucket as the change log has them, before a recovery corrects any.
#[derive(Debug, Clone)]
struct LoggedSettings {
    settings: BucketSettings,
    /// The revision of the entry about the whole bucket.
    base_revision: u64,
    /// Those of the entries about single fields.
    field_revisions: BTreeMap<BucketField, u64>,
}

/// The settings that decide what the undo history of a bucket contains.
#[derive(Debug, Clone)]
pub(super) struct UndoSettings {
    pub(super) rules: VersionRules,
    pub(super) window: Window,
}

/// How well the settings of a bucket are known.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub(super) enum Certainty {
    /// No source has them, so they are inferred from the blobs. The recovery reports such a bucket.
    Unknown,
    /// They come from the catalog or from a copy of the settings, and the log does not confirm them.
    #[default]
    MaybeOutdated,
    /// They come from the change log.
    Logged,
}

impl BucketPlan {
    /// Whether the log shows that the bucket already had its present limit of old versions at this time.
    pub(super) fn has_present_limit_at(&self, time: WallTime) -> bool {
        self.retention_since.is_some_and(|since| since < time)
    }

    /// How many old versions the bucket has kept at most at this time.
    pub(super) fn limit_at(&self, time: WallTime) -> Retention {
        let Some(BucketSettings { record, .. }) = &self.wanted else { return Retention::Unlimited };
        let former = self.former_limits.at(time);
        if self.has_present_limit_at(time) {
            return former.map_or(record.retention, |former| former.max(record.retention));
        }
        former.filter(|_| !self.may_have_kept_all).unwrap_or(Retention::Unlimited)
    }

    /// Whether the bucket has an undo window, or may have had one at this time or later.
    pub(super) fn may_have_had_window_since(&self, time: WallTime) -> bool {
        let Some(logged) = &self.logged else { return true };
        let is_window =
            |field: &BucketField| matches!(field, BucketField::Setting(name) if name.as_str() == history::SETTING);
        let last_change = logged.field_revisions.iter().find(|(field, _)| is_window(field));
        Window::from_settings(&logged.settings).is_some()
            || last_change.is_some_and(|(_, revision)| *revision >= time.as_millis())
    }

    /// Whether the log has no Object Lock, and shows that the versioning was set after this time or is still suspended. Object Lock
    /// keeps it enabled for good, so this also speaks against an entry about it in an unread part of the log.
    ///
    /// `last_write_with_id` tells whether a suspension has ended without the log showing that.
    pub(super) fn had_no_object_lock_at(&self, time: WallTime, last_write_with_id: Option<WallTime>) -> bool {
        let Some(logged) = self.logged.as_ref().filter(|logged| logged.settings.record.lock.is_none()) else {
            return false;
        };
        let last_change = logged.field_revisions.get(&BucketField::Versioning).copied().map(WallTime::from_millis);
        let is_suspended = logged.settings.record.rules().mode() == Some(Versioning::Suspended);
        last_change > Some(time) || (is_suspended && last_write_with_id <= last_change)
    }

    /// The versioning by the log, with a time after which it has certainly not changed.
    pub(super) fn logged_versioning(&self) -> Option<BucketVersioning> {
        if self.certainty != Certainty::Logged {
            return None;
        }
        let record = &self.wanted.as_ref()?.record;
        let since = self.versioning_since?.max(record.versioning?.since);
        Some(BucketVersioning { mode: record.rules().mark()?, since })
    }

    /// The fields in which the recovery deviates from the log, each with a revision just above the one that it overrides.
    ///
    /// The old entries stay on the data servers for a while. Without a higher revision, the next recovery could believe them, and
    /// combine them with later changes to settings that the bucket has never had.
    pub(super) fn corrections(&self) -> Vec<Change> {
        let (Some(logged), Some(wanted)) = (&self.logged, &self.wanted) else { return Vec::new() };
        let names: BTreeSet<_> = logged.settings.values.keys().chain(wanted.values.keys()).cloned().collect();
        let settings = names.into_iter().map(BucketField::Setting);
        let mut corrections = Vec::new();
        for field in [BucketField::Retention, BucketField::Versioning].into_iter().chain(settings) {
            if field.copy(&logged.settings, wanted.clone()) == field.copy(wanted, wanted.clone()) {
                continue;
            }
            let field_revision = logged.field_revisions.get(&field).copied().unwrap_or_default();
            let revision = field_revision.max(logged.base_revision) + 1;
            let subject = Subject::BucketField { bucket: wanted.record.bucket.clone(), field };
            corrections.push(Change { subject, revision });
        }
        corrections
    }

    /// Whether the catalog has a bucket that was deleted since. Another one may have its name. The recovery then deletes the
    /// bucket from the catalog, unless it still has objects.
    pub(super) fn is_deleted(&self) -> bool {
        let Some(present) = &self.present else { return false };
        if present.record.bucket.is_hidden() {
            return false;
        }
        let Some(wanted) = &self.wanted else { return true };
        wanted.record.created > present.record.created
            || (self.was_deleted && wanted.record.created != present.record.created)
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
        let has_cancellation = self.log.limits.values().any(LoggedLimits::has_cancellation);
        for (name, plan) in &mut plans {
            plan.present = present.remove(name);
            self.plan_bucket(name, plan, copied.get(name));
            if let Some(present) = &plan.present {
                plan.was_deleted = self.log.has_deletion(name, present.record.created);
            }
            plan.windows = self.log.undo_windows(name, plan.wanted.as_ref());
            if let Some(wanted) = &plan.wanted
                && let Some(limits) = self.log.limits.get(name)
            {
                let id = BucketId::from_record(&wanted.record);
                plan.former_limits = limits.former_limits(&id, choices.least_retention, self.now);
                plan.may_have_kept_all = has_cancellation && wanted.record.lock.is_some();
            }
            if !name.is_hidden()
                && let Some(BucketSettings { record, .. }) = &mut plan.wanted
            {
                // The retention is the number of old versions to keep. If it is unknown, all are kept for now. The first pass
                // over the keys lowers it again for a bucket that has neither versioning nor old versions.
                record.retention = match (choices.least_retention, plan.certainty) {
                    (None, Certainty::Unknown) => Retention::Unlimited,
                    (None, Certainty::MaybeOutdated | Certainty::Logged) => record.retention,
                    (Some(least), _) => record.retention.max(least),
                };
            }
        }
        plans
    }

    /// `copied` is the bucket in the chosen copy of the settings.
    fn plan_bucket(&self, name: &Bucket, plan: &mut BucketPlan, copied: Option<&BucketSettings>) {
        let no_evidence = Evidence::default();
        let evidence = self.evidence.get(name).unwrap_or(&no_evidence);
        if name.is_hidden() {
            plan.wanted = plan.present.clone().or_else(|| evidence.has_blobs.then(|| default_settings(name)));
            return;
        }
        match self.log_entry(name, copied) {
            Some(Entry { change, fact: Fact::Bucket(logged), .. }) => self.plan_logged(plan, logged, change, evidence),
            // The log says that the bucket is gone. Its tombstones remain for a while, so only objects bring it back.
            Some(_) => {
                if evidence.has_objects() || *name == Bucket::objects() {
                    self.plan_unlogged(name, plan, None, evidence);
                }
            }
            None => {
                let known = copied.or(self.trusted_present(plan)).cloned();
                let has_copy = matches!(self.source, SettingsSource::Copy { .. });
                let is_shown_by_blobs = evidence.has_objects() || (evidence.has_blobs && !has_copy);
                if known.is_some() || is_shown_by_blobs || *name == Bucket::objects() {
                    self.plan_unlogged(name, plan, known, evidence);
                }
            }
        }
    }

    /// The log's entry about a bucket, unless the chosen copy of the settings knows better.
    fn log_entry(&self, name: &Bucket, copied: Option<&BucketSettings>) -> Option<&Entry> {
        let logged = self.log.buckets.get(name)?;
        let entry = &logged.entry;
        let Some(BucketSettings { record, .. }) = copied else { return Some(entry) };
        // If the entry is about another bucket, and the copied one was never deleted, then the entry is from an empty catalog that
        // was used in place of the lost one.
        let is_other_bucket = logged.bucket_settings().is_some_and(|other| other.record.created != record.created);
        let is_foreign = is_other_bucket && !self.log.has_deletion(&record.bucket, record.created);
        // An earlier recovery may have logged a retention without knowing the other settings.
        // It does so with the revision `MIGRATED`, which is lower than that of any real change.
        let is_of_recovery =
            logged.revision() == MIGRATED && matches!(entry.change.subject, Subject::BucketField { .. });
        if is_foreign || is_of_recovery { None } else { Some(entry) }
    }

    /// The catalog that replaces a lost one has the default bucket `objects`, but knows nothing about its settings.
    fn trusted_present<'p>(&self, plan: &'p BucketPlan) -> Option<&'p BucketSettings> {
        if self.is_lost { None } else { plan.present.as_ref() }
    }

    fn plan_logged(&self, plan: &mut BucketPlan, logged: &BucketSettings, change: &Change, evidence: &Evidence) {
        let LatestSettings { settings: mut wanted, revision, versioning_revision, as_logged } =
            self.log.latest_settings(logged, change);
        wanted.record.created = wanted.record.created.max(evidence.created());
        evidence.restore_versioning(&mut wanted.record);
        // Even if the operator gives up the settings, those that protect data come back.
        if matches!(self.source, SettingsSource::None) {
            let protects = |name: &SettingName| BucketLock::is_setting(name) || name.as_str() == history::SETTING;
            wanted.values.retain(|name, _| protects(name));
            let others = plan.present.iter().flat_map(|present| present.values.clone());
            wanted.values.extend(others.filter(|(name, _)| !protects(name)));
        }
        plan.wanted = Some(wanted);
        plan.certainty = Certainty::Logged;
        plan.retention_since = Some(WallTime::from_millis(retention_revision(change, &as_logged).unwrap_or(revision)));
        plan.logged = Some(as_logged);
        plan.settings_since = Some(WallTime::from_millis(revision));
        plan.versioning_since = Some(WallTime::from_millis(versioning_revision));
    }

    /// `known` are the bucket's settings from the chosen copy or from the catalog.
    fn plan_unlogged(&self, name: &Bucket, plan: &mut BucketPlan, known: Option<BucketSettings>, evidence: &Evidence) {
        // With a log, `objects` has an entry unless it still has its initial settings.
        let has_initial_settings = *name == Bucket::objects() && self.log.has_batches;
        if known.is_none() && !has_initial_settings {
            plan.certainty = Certainty::Unknown;
        }
        let mut wanted = known.unwrap_or_else(|| default_settings(name));
        wanted.record.created = wanted.record.created.max(evidence.created());
        if let Some(present) = self.trusted_present(plan)
            && present.record.created == wanted.record.created
        {
            wanted.record.retention = wanted.record.retention.max(present.record.retention);
            wanted.record.versioning = wanted.record.versioning.or(present.record.versioning);
            wanted.record.lock = wanted.record.lock.or(present.record.lock);
        }
        plan.settings_since = evidence.latest_note_time();
        plan.wanted = Some(evidence.apply_to(wanted));
    }
}

/// The revision of the last change to the retention. `None` if the log does not reach back to that.
/// `base` is the change with which the bucket was logged. An entry about a field may stand in for that.
fn retention_revision(base: &Change, logged: &LoggedSettings) -> Option<u64> {
    let of_bucket = matches!(base.subject, Subject::Bucket(_)).then_some(base.revision);
    let of_retention = logged.field_revisions.get(&BucketField::Retention).copied();
    of_bucket.max(of_retention).filter(|revision| *revision > MIGRATED)
}

struct LatestSettings {
    settings: BucketSettings,
    /// The revision of the last change to any of them.
    revision: u64,
    /// That of the last change to the versioning, the retention or Object Lock.
    versioning_revision: u64,
    as_logged: LoggedSettings,
}

impl Log {
    /// Applies the entries about single fields to a logged bucket. `base` is the change with which that bucket was logged.
    fn latest_settings(&self, logged: &BucketSettings, base: &Change) -> LatestSettings {
        let fields =
            self.fields.get(&logged.record.bucket).and_then(|by_creation| by_creation.get(&logged.record.created));
        let mut fields: Vec<_> = fields.into_iter().flatten().collect();
        if matches!(base.subject, Subject::Bucket(_)) {
            // An earlier release logs each change as one of the whole bucket. A field that seems older than its bucket was
            // changed after the clock was set back.
            let replaced = logged.record.created.unwrap_or(WallTime::EPOCH).as_millis()..base.revision;
            fields.retain(|(_, update)| !replaced.contains(&update.revision()));
        }
        fields.sort_by_key(|(_, update)| (update.revision(), Reverse(update.source)));

        let mut settings = logged.clone();
        let mut revision = base.revision;
        let mut versioning_revision = base.revision;
        let mut field_revisions = BTreeMap::new();
        // An operator who makes a bucket private in a stale catalog cannot see all the settings that have made it public.
        let mut was_made_private = false;
        for (field, update) in fields {
            let Some(updated) = update.bucket_settings() else { continue };
            settings = field.copy(updated, settings);
            revision = revision.max(update.revision());
            field_revisions.insert(field.clone(), update.revision());
            if !matches!(field, BucketField::Setting(name) if !BucketLock::is_setting(name)) {
                versioning_revision = versioning_revision.max(update.revision());
            }
            let is_policy =
                matches!(field, BucketField::Setting(name) if name.as_str() == BucketSetting::Policy.name());
            was_made_private =
                update.source == EntrySource::Unlogged && (was_made_private || is_policy) && !is_public(updated);
        }
        let as_logged = LoggedSettings { settings: settings.clone(), base_revision: base.revision, field_revisions };
        // A catalog that lacked the Object Lock configuration may have allowed changes of the versioning that it forbids.
        if settings.record.lock.is_some() && !lock::keeps_versions(settings.record.rules()) {
            let rules = settings.record.rules().with_mode(Versioning::Enabled, WallTime::EPOCH);
            settings.record.retention = rules.retention;
            settings.record.versioning = rules.versioning;
        }
        if was_made_private && is_public(&settings) {
            make_private(&mut settings);
        }
        LatestSettings { settings, revision, versioning_revision, as_logged }
    }

    /// The undo windows of the deleted buckets of this name, and of the `live` one.
    fn undo_windows(&self, name: &Bucket, live: Option<&BucketSettings>) -> BTreeMap<WallTime, UndoSettings> {
        let deleted = self.deleted_buckets.iter().filter(|(id, _)| id.bucket == *name).map(|(_, logged)| logged);
        let mut windows = BTreeMap::new();
        for settings in deleted.filter_map(SourcedEntry::bucket_settings).chain(live) {
            if let Some(window) = Window::from_settings(settings) {
                let created = BucketId::from_record(&settings.record).created;
                windows.insert(created, UndoSettings { rules: settings.record.rules(), window });
            }
        }
        windows
    }
}

fn default_settings(name: &Bucket) -> BucketSettings {
    BucketSettings::new(BucketRecord::new(name.clone(), Retention::Old(0), None), BTreeMap::new())
}

/// Takes all permissions away from unauthenticated clients.
fn make_private(settings: &mut BucketSettings) {
    let changes = settings_for_public(settings, false).unwrap_or_else(|_| alloc::vec![(BucketSetting::Policy, None)]);
    for (setting, text) in changes {
        settings.values.retain(|name, _| name.as_str() != setting.name());
        if let Some(text) = text
            && let Ok(name) = setting.name().parse()
            && let Ok(value) = text.parse()
        {
            settings.values.insert(name, value);
        }
    }
}
