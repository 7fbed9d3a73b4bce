//! The last step of gathering evidence. It reads the change log from the data servers, and then regroups the
//! [sort file](super::sort_file) by object key, so that each key can be planned by itself. It does not change the catalog.

use alloc::collections::BTreeMap;
use alloc::format;
use alloc::string::{String, ToString as _};
use alloc::vec::Vec;

use futures_util::future::join_all;

use super::abandoned::AbandonedWrites;
use super::clue::SEPARATOR;
use super::evidence::Evidence;
use super::finding::Finding;
use super::holders::Moved;
use super::log::{EntrySource, Log};
use super::sort_file::{Group, corrupt_sort_file};
use super::{Event, Io, Options, Pass, Recovery, RecoveryError, SettingsSource};
use crate::base::id::Incarnation;
use crate::base::time::WallTime;
use crate::catalog::changes::Batch;
use crate::catalog::query;
use crate::catalog::settings_copy::Series;
use crate::object::{BlobId, Bucket, is_log};

/// How many batches of the log are read concurrently.
const CONCURRENT_READS: usize = 8;

/// A recovery that has read everything.
pub struct Survey<'a> {
    pub(super) io: Io<'a>,
    pub(super) options: Options,
    /// Whether the catalog [replaces a lost one](Recovery::is_lost), and is not just stale. The bucket settings in such a catalog
    /// are not trusted.
    pub(super) is_lost: bool,
    pub(super) log: Log,
    /// Where the access keys and the bucket settings come from: the log, a copy of the settings, or nowhere.
    pub(super) source: SettingsSource,
    /// The series of [copies of the settings](crate::catalog::settings_copy) that the recovered catalog continues.
    pub(super) series: Option<Series>,
    /// What the blobs show about the buckets of each name.
    pub(super) evidence: BTreeMap<Bucket, Evidence>,
    /// When each API server process last stored something.
    pub(super) last_write_by_run: BTreeMap<Incarnation, WallTime>,
    /// The time of the catalog's clock. `None` for a catalog of another program, which does not tell.
    pub(super) now: Option<WallTime>,
    /// How many different blobs the data servers hold.
    blobs: usize,
}

impl<'a> Recovery<'a> {
    /// Reads the log from the data servers, after all copies were [added](Self::add).
    ///
    /// # Errors
    /// If a batch cannot be read, or if the driver fails.
    pub async fn survey(self, source: SettingsSource) -> Result<Survey<'a>, RecoveryError> {
        let copies = self.latest_settings();
        let Self { io, options, is_lost, log, catalog_settings, last_write_by_run, last_write_by_bucket, .. } = self;
        let series = match &source {
            SettingsSource::Copy { series, .. } => Some(*series),
            // The series of a copy that cannot be read goes on, so that the next copy replaces it.
            SettingsSource::Log if catalog_settings.is_none() && copies.len() == 1 => {
                copies.first().map(|copy| copy.series)
            }
            SettingsSource::Log | SettingsSource::None => catalog_settings.as_ref().and_then(Series::of_version),
        };
        let chosen_copy = match &source {
            SettingsSource::Copy { series, .. } => copies.iter().find(|copy| copy.series == *series),
            SettingsSource::Log | SettingsSource::None => None,
        };
        let settings_copied = chosen_copy.map(|copy| copy.written);
        let evidence = BTreeMap::new();
        let now = io.fetch(query::history::describe()).await?.ok().map(|(now, _)| now);
        let mut survey =
            Survey { io, options, is_lost, log, source, series, evidence, last_write_by_run, now, blobs: 0 };
        survey.read_log().await?;
        survey.add_waiting_entries()?;
        survey.log.add_revivals(&last_write_by_bucket);
        survey.log.reconcile_buckets();
        survey.log.merge_void_ranges();
        survey.follow_sharings().await?;
        survey.group_blobs_by_key(settings_copied)?;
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

    /// When anything was last stored.
    pub(super) fn last_write_time(&self) -> WallTime {
        self.last_write_by_run.values().max().copied().unwrap_or(WallTime::EPOCH)
    }

    /// The later of the catalog's clock and the last write.
    pub(super) fn latest_time(&self) -> WallTime {
        self.last_write_time().max(self.now.unwrap_or(WallTime::EPOCH))
    }

    /// Whether there is a log, and nothing suggests that a part of it was not read.
    pub(super) const fn is_log_complete(&self) -> bool {
        self.log.has_batches && !self.log.lacks_batches && !self.options.lacks_servers
    }

    async fn read_log(&mut self) -> Result<(), RecoveryError> {
        let io = self.io;
        let mut batches = io.groups("log");
        loop {
            let mut reads = Vec::new();
            while reads.len() < CONCURRENT_READS
                && let Some(batch) = batches.next()?
            {
                let blob: BlobId = batch.name.parse().map_err(|_| corrupt_sort_file())?;
                let holders = batch.lines.iter().filter_map(|holder| holder.parse().ok()).collect();
                reads.push(async move { (blob, io.driver.read(blob, holders).await) });
            }
            if reads.is_empty() {
                return Ok(());
            }
            io.report(Event::Progress { pass: Pass::ReadingLog, blobs: reads.len() });
            for (blob, content) in join_all(reads).await {
                let parse = |content: Vec<u8>| Batch::read(&String::from_utf8_lossy(&content));
                let batch = content.and_then(|content| parse(content).map_err(|error| error.to_string()));
                match batch {
                    Ok(batch) => self.add_batch(blob, batch)?,
                    Err(_) if self.options.skips_damaged_log => {
                        self.log.lacks_batches = true;
                        io.report(Event::BatchUnreadable(blob));
                    }
                    Err(reason) => return Err(RecoveryError::Log { blob, reason }),
                }
            }
        }
    }

    fn add_batch(&mut self, blob: BlobId, Batch { series, entries }: Batch) -> Result<(), RecoveryError> {
        self.log.has_batches = true;
        // A batch of another series is from another catalog, such as an empty one that was used in place of the lost one.
        let is_foreign = series.zip(self.series).is_some_and(|(of_batch, ours)| of_batch != ours);
        for (index, entry) in entries.into_iter().enumerate() {
            if is_foreign && entry.change.subject.is_setting() {
                continue;
            }
            self.log.abandoned_writes.note(&entry);
            if AbandonedWrites::may_have_caused(&entry) {
                // The entry that shows this may be in a batch that is read later.
                self.io.put_line(&format!("waiting {blob} {index:010}"), &entry.to_string())?;
            } else {
                self.log.add(self.io, entry, EntrySource::DataServers)?;
            }
        }
        Ok(())
    }

    /// Adds the entries that have waited for the rest of the log, unless they result from [abandoned writes](super::abandoned).
    fn add_waiting_entries(&mut self) -> Result<(), RecoveryError> {
        if !self.log.abandoned_writes.is_empty() {
            let mut waiting = self.io.groups("waiting");
            while let entries @ [_, ..] = &*waiting.next_latest_entries()? {
                entries.iter().for_each(|entry| self.log.abandoned_writes.note_undo(entry));
            }
        }
        let mut waiting = self.io.groups("waiting");
        loop {
            let entries = waiting.next_latest_entries()?;
            if entries.is_empty() {
                return Ok(());
            }
            for entry in entries {
                if !self.log.abandoned_writes.have_caused(&entry) {
                    self.log.add(self.io, entry, EntrySource::DataServers)?;
                }
            }
        }
    }

    /// Stores the clues of each blob again under its object key, and collects the evidence about buckets on the way.
    /// `settings_copied` is the time of the chosen copy of the settings.
    fn group_blobs_by_key(&mut self, settings_copied: Option<WallTime>) -> Result<(), RecoveryError> {
        let is_log_complete = self.is_log_complete();
        let mut blobs = self.io.groups("blob");
        while let Some(Group { name: blob, lines }) = blobs.next()? {
            let finding = Finding::from_lines(lines.iter().map(String::as_str)).ok_or_else(corrupt_sort_file)?;
            if finding.blob().is_none() {
                continue;
            }
            let Some(path) = finding.path() else { continue };
            if !finding.copies.is_empty() && !is_log(path) {
                self.blobs += 1;
                self.io.report(Event::CopiesSorted(finding.copies.len()));
            }
            self.io.report(Event::Progress { pass: Pass::Sorting, blobs: 1 });
            // A blob is set aside if it lacks the proof of its commit.
            let is_evidence = !finding.is_gone
                && !self.is_set_aside(&finding)
                && !self.log.is_of_deleted_bucket(&path.bucket, &finding);
            if is_evidence {
                Evidence::add(&mut self.evidence, path, &finding);
                // The marker of an upload outlives its bucket, so any later list of the buckets knows better.
                if !is_log_complete && settings_copied <= Some(finding.time()) {
                    Evidence::add_upload_marker(&mut self.evidence, path, &finding);
                }
            }
            let line = lines.join(SEPARATOR);
            if Moved::detect(&finding, &self.options.read).is_some() {
                self.io.put_line(&format!("moved {blob}"), &line)?;
            }
            self.io.put_line(&format!("key {path}\0blob {blob}"), &line)?;
        }
        Ok(())
    }
}
