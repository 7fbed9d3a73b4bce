//! Merges the entries of the [change log](crate::catalog::changes), from the data servers and from the catalog.
//!
//! Each entry states what one *subject* was like at one *revision*, which is a time in milliseconds. The latest entry of a subject
//! counts. Entries about buckets, access keys and users stay in memory. Those about versions and uploads may be too many, and go
//! to the [sort file](super::sort_file).

use alloc::collections::{BTreeMap, BTreeSet};
use alloc::format;
use alloc::string::ToString as _;
use alloc::vec::Vec;
use core::cmp::Ordering;

use super::abandoned::AbandonedWrites;
use super::clue::Clue;
use super::finding::{Finding, WriteOrder};
use super::limits::LoggedLimits;
use super::{Io, PAGE, RecoveryError};
use crate::auth::access_key::KeyId;
use crate::base::time::WallTime;
use crate::catalog::admin_record::RecordName;
use crate::catalog::changes::{BucketField, Change, Entry, Fact, MIGRATED, Subject, VersionField, entries_of};
use crate::catalog::history::{BucketId, Window};
use crate::catalog::runs::BlobRange;
use crate::catalog::{BucketSettings, query};
use crate::object::{BlobId, Bucket, Version};

/// Where an entry comes from. Of two entries with the same revision, the one from the later variant counts.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum EntrySource {
    DataServers,
    Catalog,
    /// The catalog has the change, but has not written it to the log yet.
    Unlogged,
}

#[derive(Clone)]
pub(super) struct SourcedEntry {
    pub(super) entry: Entry,
    pub(super) source: EntrySource,
}

impl SourcedEntry {
    pub(super) const fn revision(&self) -> u64 {
        self.entry.change.revision
    }

    pub(super) const fn bucket_settings(&self) -> Option<&BucketSettings> {
        if let Fact::Bucket(settings) = &self.entry.fact { Some(settings) } else { None }
    }

    fn cmp_recency(&self, other: &Self) -> Ordering {
        self.revision().cmp(&other.revision()).then(self.source.cmp(&other.source))
    }
}

/// The deletion of a bucket. Its creation time tells it apart from other buckets of the same name.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct Deletion {
    pub(super) created: Option<WallTime>,
    pub(super) deleted: WallTime,
}

/// An entry about the permanent removal of a version, with the fields of its [subject](Subject::Removal) unpacked.
pub(super) struct LoggedRemoval {
    pub(super) version: Version,
    pub(super) blob: BlobId,
    /// When the version was written. Old entries lack this, and so do skipped numbers.
    pub(super) written: Option<WallTime>,
    /// If this is a skipped number, when the write was stored that the recovery has given up. Not all entries about it tell.
    pub(super) abandoned_write_stored: Option<WallTime>,
    pub(super) change: Change,
    pub(super) fact: Fact,
}

impl LoggedRemoval {
    pub(super) fn from_entry(Entry { change, fact, .. }: Entry) -> Option<Self> {
        let Subject::Removal { version, blob, written, .. } = change.subject else { return None };
        // The placeholder that an interrupted recovery has left in the catalog has no time.
        let abandoned_write_stored = written.filter(|time| blob.is_placeholder() && *time > WallTime::EPOCH);
        let written = written.filter(|_| abandoned_write_stored.is_none());
        Some(Self { version, blob, written, abandoned_write_stored, change, fact })
    }

    /// False if an earlier recovery has only skipped this number. Such a version has never replaced another.
    pub(super) fn was_written(&self) -> bool {
        !self.blob.is_placeholder()
    }

    pub(super) fn removed_at(&self) -> WallTime {
        WallTime::from_millis(self.change.revision)
    }

    pub(super) fn write_order(&self) -> Option<WriteOrder> {
        Some(WriteOrder { written: self.written?, version: self.version })
    }
}

/// The latest entries about buckets, access keys and users.
#[derive(Default)]
pub(super) struct Log {
    pub(super) buckets: BTreeMap<Bucket, SourcedEntry>,
    /// The entries about single settings, by the name and then the creation time of their bucket.
    pub(super) fields: BTreeMap<Bucket, BTreeMap<Option<WallTime>, Fields>>,
    pub(super) limits: BTreeMap<Bucket, LoggedLimits>,
    pub(super) keys: BTreeMap<KeyId, SourcedEntry>,
    pub(super) admin_records: BTreeMap<RecordName, SourcedEntry>,
    pub(super) deletions: BTreeMap<Bucket, BTreeSet<Deletion>>,
    /// The deleted buckets that had an undo window.
    pub(super) deleted_buckets: BTreeMap<BucketId, SourcedEntry>,
    /// The blobs that are known never to have been committed, with the revisions of their entries.
    pub(super) void: BTreeMap<BlobRange, u64>,
    /// The same blobs in ranges that do not overlap, in order.
    merged_void: Vec<BlobRange>,
    pub(super) abandoned_writes: AbandonedWrites,
    /// Whether any batch of entries was read from the data servers.
    pub(super) has_batches: bool,
    /// Whether a damaged batch was skipped. A label is then accepted as the proof of a commit that would otherwise need an entry
    /// in the log.
    pub(super) lacks_batches: bool,
}

pub(super) type Fields = BTreeMap<BucketField, SourcedEntry>;

impl Log {
    /// The catalog may be later than the log, because it accepts changes of access keys and settings while it is stale.
    pub(super) async fn read_catalog(&mut self, io: Io<'_>) -> Result<(), RecoveryError> {
        self.read_subjects(io, EntrySource::Catalog, |_| true).await?;
        self.read_subjects(io, EntrySource::Unlogged, |_| true).await
    }

    /// Reads again which access keys and settings were changed in the catalog.
    pub(super) async fn reread_settings(&mut self, io: Io<'_>) -> Result<(), RecoveryError> {
        self.read_subjects(io, EntrySource::Unlogged, Subject::is_setting).await?;
        self.reconcile_buckets();
        Ok(())
    }

    async fn read_subjects(
        &mut self,
        io: Io<'_>,
        source: EntrySource,
        is_wanted: fn(&Subject) -> bool,
    ) -> Result<(), RecoveryError> {
        let list = if source == EntrySource::Unlogged { query::unlogged_changes } else { query::all_changes };
        let mut after = None;
        loop {
            let mut page = io.fetch(list(after, PAGE)).await?;
            let Some(last) = page.changes.last() else { return Ok(()) };
            after = Some(last.subject.clone());
            // The migration of an old backup may be younger than all of the log, but what it marks is not.
            page.changes.retain(|change| change.revision > MIGRATED && is_wanted(&change.subject));
            // What this catalog lacks may still exist.
            page.is_partial = true;
            for entry in entries_of(&page, &io).await? {
                self.add(io, entry, source)?;
            }
        }
    }

    /// The latest revision of each subject about a bucket or a field of one.
    pub(super) fn revisions_of_buckets(&self) -> BTreeMap<Subject, u64> {
        let mut revisions = BTreeMap::new();
        let fields = self.fields.values().flat_map(BTreeMap::values).flat_map(Fields::values);
        for logged in self.buckets.values().chain(fields).chain(self.deleted_buckets.values()) {
            let latest = revisions.entry(logged.entry.change.subject.clone()).or_default();
            *latest = logged.revision().max(*latest);
        }
        revisions
    }

    /// Prepares for [`is_void`](Self::is_void), after all entries were added.
    pub(super) fn merge_void_ranges(&mut self) {
        self.merged_void = BlobRange::merged(self.void.keys().copied().collect());
    }

    pub(super) fn is_void(&self, blob: BlobId) -> bool {
        let index = self.merged_void.partition_point(|range| range.last() < blob);
        self.merged_void.get(index).is_some_and(|range| range.first() <= blob)
    }

    pub(super) fn deletions_of(&self, name: &Bucket) -> impl Iterator<Item = &Deletion> {
        self.deletions.get(name).into_iter().flatten()
    }

    /// Whether the log has the deletion of the bucket that had this name and creation time.
    pub(super) fn has_deletion(&self, name: &Bucket, created: Option<WallTime>) -> bool {
        self.deletions_of(name).any(|deletion| deletion.created == created)
    }

    /// Whether the log says that the bucket was deleted to which this blob was written.
    pub(super) fn is_of_deleted_bucket(&self, name: &Bucket, finding: &Finding) -> bool {
        let Some(deletions) = self.deletions.get(name) else { return false };
        if let Some(created) = finding.properties().and_then(|all| all.bucket_created()) {
            return self.has_deletion(name, Some(created));
        }
        // Tombstones and some old objects do not say when their bucket was created, so their own time decides.
        let time = finding.time();
        deletions.iter().any(|deletion| deletion.created <= Some(time) && time <= deletion.deleted)
    }

    /// Fills in what one entry about a bucket implies for the others, and decides between those that contradict each other.
    pub(super) fn reconcile_buckets(&mut self) {
        // The log does not have the creation of the bucket `objects`, nor of a bucket that was recovered without a log. An entry
        // about a field has the whole bucket, so the latest one of the newest bucket stands in.
        for (name, by_creation) in &self.fields {
            let mut newest_first = by_creation.values().rev();
            if let Some(latest) = newest_first.find_map(|fields| fields.values().max_by_key(|field| field.revision())) {
                self.buckets.entry(name.clone()).or_insert_with(|| latest.clone());
            }
        }
        // An undo window may last longer than the log remembers a deletion.
        for (id, logged) in &self.deleted_buckets {
            if let Some(settings) = logged.bucket_settings()
                && let Some(moment) = Window::from_settings(settings).and_then(|window| window.deleted)
            {
                let deleted = moment.time.min(WallTime::from_millis(logged.revision()));
                let deletion = Deletion { created: settings.record.created, deleted };
                self.deletions.entry(id.bucket.clone()).or_default().insert(deletion);
            }
        }
        // If a bucket has an entry after its deletion, an operator has undone the deletion, or accepted a catalog from before it.
        for (name, logged) in &self.buckets {
            if let Some(latest) = logged.bucket_settings()
                && let Some(deletions) = self.deletions.get_mut(name)
            {
                deletions.retain(|deletion| {
                    deletion.created != latest.record.created || logged.revision() <= deletion.deleted.as_millis()
                });
            }
        }
    }

    pub(super) fn add(&mut self, io: Io<'_>, mut entry: Entry, source: EntrySource) -> Result<(), RecoveryError> {
        for committed in core::mem::take(&mut entry.labels) {
            io.put_clue(committed.blob, "label", &Clue::Label(committed.label()))?;
        }
        let Change { subject, revision } = entry.change.clone();
        let logged = SourcedEntry { entry, source };
        match subject {
            // This subject only asks for a checkpoint, and states nothing.
            Subject::All => {}
            Subject::Void(range) => {
                let latest = self.void.entry(range).or_default();
                *latest = revision.max(*latest);
            }
            Subject::Bucket(bucket) => keep_latest(&mut self.buckets, bucket, logged),
            Subject::BucketField { bucket, field } => {
                if field == BucketField::Retention {
                    self.limits.entry(bucket.clone()).or_default().add_change(WallTime::from_millis(revision));
                }
                let Some(settings) = logged.bucket_settings() else { return Ok(()) };
                let fields = self.fields.entry(bucket).or_default().entry(settings.record.created).or_default();
                keep_latest(fields, field, logged);
            }
            Subject::Limit(period) => {
                let limits = self.limits.entry(period.id.bucket.clone()).or_default();
                limits.add_period(period, WallTime::from_millis(revision), source);
            }
            Subject::Key(id) => keep_latest_readable(io, &mut self.keys, id, logged),
            Subject::Identity(name) => keep_latest_readable(io, &mut self.admin_records, name, logged),
            Subject::Deletion { bucket, created } => {
                let deletion = Deletion { created, deleted: WallTime::from_millis(revision) };
                self.deletions.entry(bucket).or_default().insert(deletion);
            }
            Subject::DeletedBucket(id) => keep_latest(&mut self.deleted_buckets, id, logged),
            Subject::Kept { id, key, version, written } => {
                let Fact::Kept(kept) = &logged.entry.fact else { return Ok(()) };
                let path = id.path(key);
                let line = logged.entry.to_string();
                // Of two entries with one revision, either may be the later one. The length in the name keeps both.
                let name = format!("key {path}\0kept {version} {} {revision} {}", written.as_millis(), line.len());
                io.put_line(&name, &format!("kept {line}"))?;
                // The entry also tells the state of the version.
                let fact = Fact::of_version(kept.record.clone(), kept.is_null_marker, kept.marker_origin.clone());
                let entry = Entry::new(Change { subject: Subject::Version { path, version }, revision }, fact);
                io.put_version_entry(SourcedEntry { entry, source }, None)?;
            }
            Subject::Replaced { path, version, by, .. } => {
                let name = format!("key {path}\0replaced {version} {by} {revision:020} {}", source as u8);
                let kind = if source == EntrySource::DataServers { "replaced" } else { "replaced-in-catalog" };
                io.put_line(&name, &format!("{kind} {}", logged.entry))?;
            }
            Subject::Rejected { path, version, by } => {
                let name = format!("key {path}\0rejected {version} {by} {revision:020}");
                io.put_line(&name, &format!("rejected {}", logged.entry))?;
            }
            Subject::Upload(_) => io.put_entry("upload", &logged)?,
            Subject::Sharing { .. } => io.put_entry("sharing", &logged)?,
            Subject::Version { path, version } if logged.entry.fact == Fact::Gone => {
                // The version was gone before its entry was written. `displaced` uses this to recognize delete markers with the
                // ID `null` that a write has replaced.
                let line = format!("vanished {version} {revision}");
                io.put_line(&format!("key {path}\0{line}"), &line)?;
            }
            Subject::Version { .. } => io.put_version_entry(logged, None)?,
            Subject::VersionField { field, .. } => io.put_version_entry(logged, Some(field))?,
            Subject::Removal { path, version, blob, .. } => {
                if source != EntrySource::DataServers {
                    io.put_line(&format!("key {path}\0seen {version}"), &format!("seen {version}"))?;
                }
                io.put_clue(blob, "gone by the log", &Clue::Gone)?;
                // Two entries about one removal may differ in how much they tell. The length in the name keeps both.
                let line = logged.entry.to_string();
                io.put_line(&format!("key {path}\0removal {blob} {}", line.len()), &line)?;
            }
        }
        Ok(())
    }
}

/// Keeps the latest entry about a bucket.
fn keep_latest<N: Ord>(latest: &mut BTreeMap<N, SourcedEntry>, name: N, new: SourcedEntry) {
    // A recovery may give a bucket a later creation time without changing its revision, so that time breaks ties.
    let created = |logged: &SourcedEntry| logged.bucket_settings().and_then(|settings| settings.record.created);
    let is_later = |known: &SourcedEntry| new.cmp_recency(known).then(created(&new).cmp(&created(known))).is_gt();
    if latest.get(&name).is_none_or(is_later) {
        latest.insert(name, new);
    }
}

/// Keeps the latest entry about an access key or an admin record. After a change of the root secret, the log has the same revision
/// encrypted with several secrets, and one that can be decrypted must win.
fn keep_latest_readable<N: Ord>(io: Io<'_>, latest: &mut BTreeMap<N, SourcedEntry>, name: N, new: SourcedEntry) {
    let is_better = latest.get(&name).is_none_or(|known| match new.cmp_recency(known) {
        Ordering::Less => false,
        Ordering::Equal => new.entry.fact.ciphertext().is_some() && !io.can_read(&known.entry.fact),
        Ordering::Greater => true,
    });
    if is_better {
        latest.insert(name, new);
    }
}

impl Io<'_> {
    /// Stores an entry as a clue about the blob of its version. The names sort in the order in which the entries apply.
    fn put_version_entry(self, logged: SourcedEntry, field: Option<VersionField>) -> Result<(), RecoveryError> {
        let SourcedEntry { entry, source } = logged;
        let (Fact::Version(record) | Fact::NullMarker(record) | Fact::ForeignMarker { record, .. }) = &entry.fact
        else {
            return Ok(());
        };
        let field_order = field.map_or(0, |field| 1 + field as u8);
        let name = format!("logged {:020} {field_order} {}", entry.change.revision, source as u8);
        self.put_clue(record.blob, &name, &Clue::Logged(entry))
    }

    /// Stores an entry in this section, with the others about its subject. The one that counts sorts last.
    fn put_entry(self, section: &str, logged: &SourcedEntry) -> Result<(), RecoveryError> {
        let Change { subject, revision } = &logged.entry.change;
        let has_ended = u8::from(matches!(logged.entry.fact, Fact::Gone | Fact::Completion(_)));
        let name = format!("{section} {subject}\0{revision:020} {} {has_ended}", logged.source as u8);
        self.put_line(&name, &logged.entry.to_string())
    }
}
