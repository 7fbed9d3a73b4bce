//! Finds the deleted buckets that an undo has brought back, although the change log has no entry about this *revival* yet.
//!
//! Other clients can write to such a bucket at once. Their writes are acknowledged, so the bucket must stay.

use alloc::collections::BTreeMap;
use alloc::vec::Vec;

use super::finding::Finding;
use super::log::{Log, SourcedEntry};
use crate::base::time::WallTime;
use crate::catalog::BucketSettings;
use crate::catalog::changes::{Change, Entry, Fact, Subject};
use crate::catalog::history::{self, BucketId, Window};
use crate::catalog::rebuild::FoundCopy;
use crate::object::Bucket;
use crate::s3::revival::changed_settings;

/// The time of the latest labelled object in each bucket.
#[derive(Debug, Default)]
pub(super) struct LastWrites(BTreeMap<BucketId, WallTime>);

impl LastWrites {
    pub(super) fn add(&mut self, copy: &FoundCopy) {
        let Some(label) = copy.label else { return };
        let Some(created) = copy.description.properties().bucket_created() else { return };
        let id = BucketId { bucket: copy.description.path.bucket.clone(), created };
        let last = self.0.entry(id).or_insert(label.written);
        *last = label.written.max(*last);
    }
}

impl Log {
    /// Whether the bucket of this object was deleted and brought back after it was written. False if the log may be incomplete.
    pub(super) fn was_revived_after(&self, bucket: &Bucket, finding: &Finding) -> bool {
        if self.lacks_batches || self.deleted_buckets.is_empty() {
            return false;
        }
        let Some(created) = finding.properties().and_then(|all| all.bucket_created()) else { return false };
        let id = BucketId { bucket: bucket.clone(), created };
        let Some(logged) = self.deleted_buckets.get(&id) else { return false };
        // The bucket has stopped being a deleted bucket, and yet it has this object. So it was brought back.
        logged.entry.fact == Fact::Gone && finding.time().as_millis() < logged.revision()
    }

    /// Makes up the missing entries for each bucket that was written to after its deletion.
    pub(super) fn add_revivals(&mut self, writes: &LastWrites) {
        for id in Vec::from_iter(self.deleted_buckets.keys().cloned()) {
            if let Some(deleted) = self.last_deletion(&id)
                && writes.0.get(&id).is_some_and(|written| *written > deleted)
            {
                self.add_revival(&id, deleted.as_millis() + 1);
            }
        }
    }

    fn last_deletion(&self, id: &BucketId) -> Option<WallTime> {
        let deletions = self.deletions_of(&id.bucket).filter(|deletion| deletion.created == Some(id.created));
        let last_logged = deletions.map(|deletion| deletion.deleted).max();
        let deleted_bucket = self.deleted_buckets.get(id)?;
        let Some(settings) = deleted_bucket.bucket_settings() else { return last_logged };
        let deleted =
            Window::from_settings(settings)?.deleted?.time.max(WallTime::from_millis(deleted_bucket.revision()));
        last_logged.max(Some(deleted))
    }

    /// Changes the entries as an undo at this revision would have: the bucket is live, and no longer among the deleted ones.
    fn add_revival(&mut self, id: &BucketId, mut revision: u64) {
        let Some(deleted_bucket) = self.deleted_buckets.get_mut(id) else { return };
        let mut settings = deleted_bucket.bucket_settings().and_then(settings_after_revival);
        if let Some(under_name) = self.buckets.get(&id.bucket) {
            if let Some(live) = under_name.bucket_settings() {
                // Another bucket has the name, or the log knows of the revival already.
                if BucketId::from_record(&live.record) != *id || under_name.revision() > revision {
                    return;
                }
                // A checkpoint has read the bucket after its return, but under the revision of its deletion.
                settings = settings.or_else(|| Some(live.clone()));
            }
            revision = revision.max(under_name.revision() + 1);
        }
        let Some(settings) = settings else { return };
        let change = Change { subject: Subject::Bucket(id.bucket.clone()), revision };
        let entry = Entry::new(change, Fact::Bucket(settings));
        self.buckets.insert(id.bucket.clone(), SourcedEntry { entry, source: deleted_bucket.source });
        deleted_bucket.entry.change.revision = revision.max(deleted_bucket.revision());
        deleted_bucket.entry.fact = Fact::Gone;
    }
}

fn settings_after_revival(deleted: &BucketSettings) -> Option<BucketSettings> {
    let mut window = Window::from_settings(deleted)?;
    window.deleted = None;
    let mut settings = deleted.clone();
    // An undo changes some settings when it brings a bucket back, and the recovery must come to the same result.
    for (name, value) in changed_settings(deleted) {
        match value {
            Some(value) => settings.values.insert(name, value),
            None => settings.values.remove(&name),
        };
    }
    if let Ok(name) = history::SETTING.parse()
        && let Ok(value) = window.text().parse()
    {
        settings.values.insert(name, value);
    }
    Some(settings)
}
