//! Reads the change log, and sorts all findings by their keys.

use alloc::collections::{BTreeMap, BTreeSet};
use alloc::format;
use alloc::string::{String, ToString as _};
use alloc::vec::Vec;
use core::cmp::Ordering;

use futures_util::future::join_all;

use super::buckets::Evidence;
use super::finding::{Clue, Finding, SEPARATOR};
use super::holders::Moved;
use super::{Event, Groups, Options, Outside, PAGE, Pass, Recovery, RecoveryError, SettingsSource, garbled};
use crate::auth::access_key::KeyId;
use crate::auth::identity::Name;
use crate::base::id::Incarnation;
use crate::base::time::WallTime;
use crate::catalog::changes::{Batch, BucketField, Change, Entry, Fact, MIGRATED, Subject, VersionField, entries_of};
use crate::catalog::history::{BucketId, Window};
use crate::catalog::query;
use crate::catalog::runs::BlobRange;
use crate::catalog::settings_copy::Series;
use crate::object::{BlobId, Bucket, is_log};

/// How many batches are read concurrently.
const AT_A_TIME: usize = 8;

/// Where an entry comes from. If two have the same revision, the catalog counts.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Origin {
    DataServers,
    Catalog,
    /// The catalog has it marked.
    Unlogged,
}

/// The latest entries about buckets and keys. The driver keeps the others.
#[derive(Default)]
pub(super) struct Log {
    pub(super) buckets: BTreeMap<Bucket, (Entry, Origin)>,
    pub(super) keys: BTreeMap<KeyId, (Entry, Origin)>,
    pub(super) identities: BTreeMap<Name, (Entry, Origin)>,
    /// When the deleted buckets of each name were created, and when they were deleted.
    pub(super) deletions: BTreeMap<Bucket, BTreeSet<(Option<WallTime>, WallTime)>>,
    /// Those that had an undo window.
    pub(super) deleted_buckets: BTreeMap<BucketId, (Entry, Origin)>,
    /// The blobs that are no versions, with the revisions of their entries.
    pub(super) void: BTreeMap<BlobRange, u64>,
    /// The same blobs in ranges that do not overlap, in order.
    void_ids: Vec<BlobRange>,
    pub(super) has_batches: bool,
    /// Whether a damaged batch was skipped.
    pub(super) lacks_batches: bool,
    /// By the name and the creation time of their bucket.
    pub(super) fields: BTreeMap<(Bucket, Option<WallTime>), Fields>,
}

pub(super) type Fields = BTreeMap<BucketField, (Entry, Origin)>;

impl Log {
    /// The catalog may be later than the log: it takes changes of keys and settings while it is stale.
    pub(super) async fn read_catalog(&mut self, outside: Outside<'_>) -> Result<(), RecoveryError> {
        self.read_subjects(outside, Origin::Catalog, |_| true).await?;
        self.read_subjects(outside, Origin::Unlogged, |_| true).await
    }

    /// Reads again which keys and settings were changed in the catalog.
    pub(super) async fn read_settings(&mut self, outside: Outside<'_>) -> Result<(), RecoveryError> {
        self.read_subjects(outside, Origin::Unlogged, Subject::is_setting).await?;
        self.settle_buckets();
        Ok(())
    }

    /// The latest revision of each subject about a bucket or a field of one.
    pub(super) fn revisions_of_buckets(&self) -> BTreeMap<Subject, u64> {
        let mut revisions = BTreeMap::new();
        let fields = self.fields.values().flat_map(Fields::values);
        for (Entry { change, .. }, _) in self.buckets.values().chain(fields).chain(self.deleted_buckets.values()) {
            let latest = revisions.entry(change.subject.clone()).or_default();
            *latest = change.revision.max(*latest);
        }
        revisions
    }

    async fn read_subjects(
        &mut self,
        outside: Outside<'_>,
        origin: Origin,
        is_wanted: fn(&Subject) -> bool,
    ) -> Result<(), RecoveryError> {
        let mut after = None;
        loop {
            let mut page = outside.fetch(query::changes(origin == Origin::Unlogged, after, PAGE)).await?;
            let Some(last) = page.changes.last() else { return Ok(()) };
            after = Some(last.subject.clone());
            // The migration of an old backup may be younger than all of the log, but what it marks is not.
            page.changes.retain(|change| change.revision > MIGRATED && is_wanted(&change.subject));
            page.is_partial = true;
            entries_of(&page, &outside).await?.into_iter().try_for_each(|entry| self.add(outside, entry, origin))?;
        }
    }

    pub(super) fn is_void(&self, blob: BlobId) -> bool {
        let later = self.void_ids.get(self.void_ids.partition_point(|ids| ids.last() < blob));
        later.is_some_and(|ids| ids.first() <= blob)
    }

    /// Decides between entries about the same bucket that contradict each other.
    fn settle_buckets(&mut self) {
        // The log does not have the creation of `objects`, nor of a bucket that was recovered without a log.
        for ((name, _), fields) in self.fields.iter().rev() {
            if let Some(latest) = fields.values().max_by_key(|(entry, _)| entry.change.revision) {
                self.buckets.entry(name.clone()).or_insert_with(|| latest.clone());
            }
        }
        // A window may last longer than the log tells of a deletion.
        for (id, (entry, _)) in &self.deleted_buckets {
            if let Fact::Bucket(settings) = &entry.fact
                && let Some(deleted) = Window::of(settings).and_then(|window| window.deleted)
            {
                self.deletions
                    .entry(id.bucket.clone())
                    .or_default()
                    .insert((settings.record.created, deleted.time.min(WallTime::from_millis(entry.change.revision))));
            }
        }
        for (name, (entry, _)) in &self.buckets {
            let Fact::Bucket(latest) = &entry.fact else { continue };
            // An operator has undone this deletion, or accepted a catalog from before it.
            if let Some(deletions) = self.deletions.get_mut(name) {
                deletions.retain(|(created, deleted)| {
                    *created != latest.record.created || entry.change.revision <= deleted.as_millis()
                });
            }
        }
    }

    fn add(&mut self, outside: Outside<'_>, mut entry: Entry, origin: Origin) -> Result<(), RecoveryError> {
        fn keep_later<N: Ord>(latest: &mut BTreeMap<N, (Entry, Origin)>, name: N, entry: Entry, origin: Origin) {
            // A recovery may give a bucket a later creation time, and keeps its revision.
            let rank = |entry: &Entry, origin| {
                let created = if let Fact::Bucket(bucket) = &entry.fact { bucket.record.created } else { None };
                (entry.change.revision, origin, created)
            };
            if latest.get(&name).is_none_or(|(known, of)| rank(known, *of) < rank(&entry, origin)) {
                latest.insert(name, (entry, origin));
            }
        }
        for committed in core::mem::take(&mut entry.labels) {
            outside.file(committed.blob, "label", &Clue::Label(committed.label()))?;
        }
        let revision = entry.change.revision;
        match entry.change.subject.clone() {
            Subject::All => {}
            Subject::Void(ids) => _ = self.void.insert(ids, revision.max(self.void.get(&ids).copied().unwrap_or(0))),
            Subject::Bucket(bucket) => keep_later(&mut self.buckets, bucket, entry, origin),
            Subject::BucketField { bucket, field } => {
                let Fact::Bucket(settings) = &entry.fact else { return Ok(()) };
                keep_later(self.fields.entry((bucket, settings.record.created)).or_default(), field, entry, origin);
            }
            Subject::Key(id) => keep_readable(outside, &mut self.keys, id, entry, origin),
            Subject::Identity(name) => keep_readable(outside, &mut self.identities, name, entry, origin),
            Subject::Deletion { bucket, created } => {
                self.deletions.entry(bucket).or_default().insert((created, WallTime::from_millis(revision)));
            }
            Subject::DeletedBucket(id) => keep_later(&mut self.deleted_buckets, id, entry, origin),
            Subject::Kept { id, key, version, written } => {
                let (Fact::Kept(kept), path) = (&entry.fact, id.path(key)) else { return Ok(()) };
                // Of two entries with one revision, either may be the later one.
                let (line, written) = (entry.to_string(), written.as_millis());
                outside.keep(
                    &format!("key {path}\0kept {version} {written} {revision} {}", line.len()),
                    &format!("kept {line}"),
                )?;
                let fact = Fact::of_version(kept.record.clone(), kept.is_null_marker, kept.marker_origin.clone());
                outside.file_version(
                    Entry::new(Change { subject: Subject::Version { path, version }, revision }, fact),
                    None,
                    origin,
                )?;
            }
            Subject::Upload(_) => outside.keep_state("upload", &entry, origin)?,
            Subject::Sharing { .. } => outside.keep_state("sharing", &entry, origin)?,
            Subject::Version { path, version } if entry.fact == Fact::Gone => {
                let line = format!("vanished {version} {revision}");
                outside.keep(&format!("key {path}\0{line}"), &line)?;
            }
            Subject::Version { .. } => outside.file_version(entry, None, origin)?,
            Subject::VersionField { field, .. } => outside.file_version(entry, Some(field), origin)?,
            Subject::Removal { path, version, blob, .. } => {
                if origin != Origin::DataServers {
                    outside.keep(&format!("key {path}\0seen {version}"), &format!("seen {version}"))?;
                }
                outside.file(blob, "gone by the log", &Clue::Gone)?;
                // One that tells more does not replace one that tells less, nor the other way round.
                let line = entry.to_string();
                outside.keep(&format!("key {path}\0removal {blob} {}", line.len()), &line)?;
            }
        }
        Ok(())
    }
}

/// Keeps the latest entry about an access key or an identity. After a change of the root secret, the log has the same revision
/// encrypted with several secrets, and one that can be decrypted must win.
fn keep_readable<N: Ord>(
    outside: Outside<'_>,
    latest: &mut BTreeMap<N, (Entry, Origin)>,
    name: N,
    entry: Entry,
    origin: Origin,
) {
    let is_better = latest.get(&name).is_none_or(|(known, known_origin)| {
        match entry.change.revision.cmp(&known.change.revision).then(origin.cmp(known_origin)) {
            Ordering::Less => false,
            Ordering::Equal => entry.fact.ciphertext().is_some() && !outside.can_read(&known.fact),
            Ordering::Greater => true,
        }
    });
    if is_better {
        latest.insert(name, (entry, origin));
    }
}

impl Outside<'_> {
    /// Keeps an entry with the others about the blob of its version, in the order in which they apply.
    fn file_version(self, entry: Entry, field: Option<VersionField>, origin: Origin) -> Result<(), RecoveryError> {
        let (Fact::Version(record) | Fact::NullMarker(record) | Fact::ForeignMarker { record, .. }) = &entry.fact
        else {
            return Ok(());
        };
        let (revision, field) = (entry.change.revision, field.map_or(0, |field| 1 + field as u8));
        self.file(record.blob, &format!("logged {revision:020} {field} {}", origin as u8), &Clue::Logged(entry))
    }

    /// Keeps an entry under this word, with the others about its subject. The one that counts comes last.
    fn keep_state(self, word: &str, entry: &Entry, origin: Origin) -> Result<(), RecoveryError> {
        let Change { subject, revision } = &entry.change;
        let has_ended = u8::from(matches!(entry.fact, Fact::Gone | Fact::Completion(_)));
        self.keep(&format!("{word} {subject}\0{revision:020} {} {has_ended}", origin as u8), &entry.to_string())
    }
}

impl Groups<'_> {
    /// The entries that count about the next subjects, up to a page. None at the end.
    pub(super) fn next_states(&mut self) -> Result<Vec<Entry>, RecoveryError> {
        let mut entries = Vec::new();
        while entries.len() < PAGE
            && let Some((_, lines)) = self.next()?
        {
            entries.push(lines.last().and_then(|line| line.parse().ok()).ok_or_else(garbled)?);
        }
        Ok(entries)
    }
}

/// A recovery that has read everything.
pub struct Survey<'a> {
    pub(super) outside: Outside<'a>,
    pub(super) options: Options,
    pub(super) is_lost: bool,
    pub(super) log: Log,
    pub(super) source: SettingsSource,
    /// That of the copies of the settings which the catalog goes on with.
    pub(super) series: Option<Series>,
    pub(super) evidence: BTreeMap<Bucket, Evidence>,
    /// When each run has last stored something.
    pub(super) ends: BTreeMap<Incarnation, WallTime>,
    /// How many different blobs the data servers hold.
    blobs: usize,
}

impl<'a> Recovery<'a> {
    /// Reads the log from the data servers, after all copies were [added](Self::add).
    ///
    /// # Errors
    /// If a batch cannot be read, or if the driver fails.
    pub async fn survey(self, source: SettingsSource) -> Result<Survey<'a>, RecoveryError> {
        let Self { outside, options, is_lost, log, settings: (found, known), ends, last_writes } = self;
        let copies = found.settings();
        let series = match &source {
            SettingsSource::Copy { series, .. } => Some(*series),
            // The series of a copy that cannot be read goes on, so that the next copy replaces it.
            SettingsSource::Log if known.is_none() && copies.len() == 1 => copies.first().map(|copy| copy.series),
            SettingsSource::Log | SettingsSource::None => known.as_ref().and_then(Series::of_version),
        };
        let evidence = BTreeMap::new();
        let mut survey = Survey { outside, options, is_lost, log, source, series, evidence, ends, blobs: 0 };
        survey.read_log().await?;
        survey.log.add_revivals(&last_writes);
        survey.log.settle_buckets();
        survey.log.void_ids = BlobRange::merged(survey.log.void.keys().copied().collect());
        survey.follow_sharings().await?;
        let is_chosen = matches!(survey.source, SettingsSource::Copy { .. });
        let copy = copies.into_iter().find(|copy| is_chosen && Some(copy.series) == series);
        survey.sort_by_key(copy.map(|copy| copy.written))?;
        Ok(survey)
    }
}

impl Survey<'_> {
    /// How many different blobs the data servers hold.
    #[must_use]
    pub const fn blobs(&self) -> usize {
        self.blobs
    }

    /// The buckets that were created again under their names, with the number of objects of earlier ones whose deletion is not
    /// in the log. Either an earlier release has deleted these, or they belong to a lost catalog, and an empty one was used for
    /// a while.
    #[must_use]
    pub fn earlier_buckets(&self) -> BTreeMap<Bucket, usize> {
        let earlier = self.evidence.iter().map(|(bucket, evidence)| (bucket.clone(), evidence.earlier_objects()));
        earlier.filter(|(_, objects)| *objects > 0).collect()
    }

    async fn read_log(&mut self) -> Result<(), RecoveryError> {
        let (outside, mut batches) = (self.outside, self.outside.groups("log"));
        loop {
            let mut reads = Vec::new();
            while reads.len() < AT_A_TIME
                && let Some((blob, holders)) = batches.next()?
            {
                let blob: BlobId = blob.parse().map_err(|_| garbled())?;
                let holders = holders.iter().filter_map(|holder| holder.parse().ok()).collect();
                reads.push(async move { (blob, outside.0.read(blob, holders).await) });
            }
            if reads.is_empty() {
                return Ok(());
            }
            outside.0.report(Event::Progress { pass: Pass::ReadingLog, blobs: reads.len() });
            for (blob, content) in join_all(reads).await {
                let parse = |content: Vec<u8>| String::from_utf8_lossy(&content).parse::<Batch>();
                let batch = content.and_then(|content| parse(content).map_err(|error| error.to_string()));
                match batch {
                    Ok(batch) => self.add_batch(batch)?,
                    Err(_) if self.options.skips_damaged_log => {
                        self.log.lacks_batches = true;
                        outside.0.report(Event::BatchUnreadable(blob));
                    }
                    Err(reason) => return Err(RecoveryError::Log { blob, reason }),
                }
            }
        }
    }

    fn add_batch(&mut self, Batch { series, entries }: Batch) -> Result<(), RecoveryError> {
        self.log.has_batches = true;
        let is_foreign = series.zip(self.series).is_some_and(|(of_batch, ours)| of_batch != ours);
        let counts = |entry: &Entry| !is_foreign || !entry.change.subject.is_setting();
        entries.into_iter().filter(counts).try_for_each(|entry| self.log.add(self.outside, entry, Origin::DataServers))
    }

    /// `copied` is the time of the chosen copy of the settings.
    fn sort_by_key(&mut self, copied: Option<WallTime>) -> Result<(), RecoveryError> {
        let is_log_whole = self.log.has_batches && !self.log.lacks_batches && !self.options.lacks_servers;
        let mut blobs = self.outside.groups("blob");
        while let Some((blob, lines)) = blobs.next()? {
            let finding = Finding::of_lines(lines.iter().map(String::as_str)).ok_or_else(garbled)?;
            let Some(path) = finding.path().filter(|_| finding.blob().is_some()) else { continue };
            self.blobs += usize::from(!finding.copies.is_empty() && !is_log(path));
            self.outside.0.report(Event::Progress { pass: Pass::Sorting, blobs: 1 });
            if !finding.is_gone
                && !self.is_set_aside(&finding)
                && !self.log.is_of_deleted_bucket(&path.bucket, &finding)
            {
                Evidence::add(&mut self.evidence, path, &finding);
                // The marker of an upload outlives its bucket, so any later list of the buckets knows better.
                if !is_log_whole && copied <= Some(finding.time()) {
                    Evidence::add_marker(&mut self.evidence, path, &finding);
                }
            }
            let line = lines.join(SEPARATOR);
            if Moved::of(&finding, &self.options.read).is_some() {
                self.outside.keep(&format!("moved {blob}"), &line)?;
            }
            self.outside.keep(&format!("key {path}\0blob {blob}"), &line)?;
        }
        Ok(())
    }
}
