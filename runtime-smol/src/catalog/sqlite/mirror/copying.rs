//! Copies between the disks while SQLite goes on writing: to fill a new copy, to repair a page, and to check all pages.
//!
//! All three read a range from all members, and take the best version of each page. A [`Watch`] notices whether SQLite has changed
//! the range meanwhile, in which case it is read again. Otherwise the result is queued in order with SQLite's writes.

use std::collections::BTreeSet;
use std::io;
use std::ops::Range;
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, MutexGuard, mpsc};
use std::thread;
use std::time::{Duration, Instant};

use lode_core::catalog::mirror::{CopyId, FRAME_BYTES, JOURNAL_HEADER_BYTES, MirrorInput, Position, SiteId};

use super::super::damage::LOCK_PAGE_AT;
use super::super::seal::PAGE_BYTES;
use super::MirrorSite;
use super::file::{Fault, Part, PerPart};
use super::lane::{Step, StoredPosition};
use super::reading::{CopyFiles, Reading, Span, is_intact, is_outdated_frame};
use super::records::{CopyName, RecordFile};
use super::shared::{Shared, Stage, State};

/// How many pages are read at a time: about 256 KiB.
const PAGES_TOGETHER: u64 = 64;

/// A new copy is synced after so many bytes, so that its last sync is short. Commits wait for that one.
const SYNC_EVERY_BYTES: u64 = 8 << 20;

/// How long the other members get after the first has answered.
const STRAGGLER_TIMEOUT: Duration = Duration::from_secs(2);

/// A filling that makes no progress for this long is given up. A disk that has spun down answers within this time.
const FILL_TIMEOUT: Duration = Duration::from_secs(30);

/// More damaged pages than this are left to the next read or check.
const MOST_WAITING_REPAIRS: usize = 1024;

/// The copy that is being filled.
pub(super) struct Fill {
    pub(super) copy: CopyId,
    pub(super) site: SiteId,
    pub(super) label: String,
    pub(super) copied_bytes: u64,
    pub(super) total_bytes: u64,
    progressed_at: Instant,
}

#[derive(Default)]
pub(super) struct Repairs {
    /// The offsets of damaged pages that readers have met.
    waiting: BTreeSet<(Part, u64)>,
    has_thread: bool,
    pub(super) repaired_pages: u64,
}

/// Notices writes to a range.
pub(super) struct Watch {
    part: Part,
    range: Range<u64>,
    is_changed: AtomicBool,
}

impl Watch {
    pub(super) fn note_change(&self, part: Part, changed: &Range<u64>) {
        if part == self.part && changed.start < self.range.end && self.range.start < changed.end {
            self.is_changed.store(true, Ordering::Relaxed);
        }
    }
}

/// The unit of a file that holds this offset: a page of the database file, a frame of the journal, or the journal's header.
fn unit_at(part: Part, offset: u64) -> Range<u64> {
    let (first_start, bytes) = match part {
        Part::Database => (0, PAGE_BYTES as u64),
        Part::Journal if offset < JOURNAL_HEADER_BYTES as u64 => (0, JOURNAL_HEADER_BYTES as u64),
        Part::Journal => (JOURNAL_HEADER_BYTES as u64, FRAME_BYTES as u64),
    };
    let start = offset - (offset - first_start) % bytes;
    start..start + bytes
}

/// Divides a file into ranges of whole units.
fn ranges(part: Part, length: u64) -> impl Iterator<Item = Range<u64>> {
    let from = move |start: u64| start..unit_at(part, start + PAGES_TOGETHER * PAGE_BYTES as u64).start;
    std::iter::successors(Some(from(0)), move |last| Some(from(last.end))).take_while(move |next| next.start < length)
}

/// The best content of a range, from what the members have returned.
#[derive(Default)]
struct Comparison {
    best: Vec<u8>,
    /// The units that a member has wrong, as ranges within `best`.
    wrong: Vec<(CopyId, Range<usize>)>,
    /// Whether a page is intact on no member.
    has_lost_page: bool,
}

impl Comparison {
    /// Returns `None` if no member could read the range. `salts` are those of the journal's generation.
    fn new(span: Span, salts: Option<[u8; 8]>, readings: &[Reading]) -> Option<Self> {
        let mut comparison = Self::default();
        while comparison.best.len() < span.bytes {
            let start = comparison.best.len();
            let offset = span.offset + start as u64;
            let unit_bytes = usize::try_from(unit_at(span.part, offset).end - offset).ok()?;
            let unit = start..span.bytes.min(start + unit_bytes);
            // The journal's header has no page, and neither has a frame of which the end of the file leaves only a part.
            let has_page = unit.len() == unit_bytes && unit_bytes >= PAGE_BYTES && offset != LOCK_PAGE_AT;
            let is_sound = |data: &[u8]| !has_page || is_intact(span.part, offset, data);
            comparison.add_unit(span.part, unit, salts, readings, is_sound)?;
        }
        Some(comparison)
    }

    fn add_unit(
        &mut self,
        part: Part,
        unit: Range<usize>,
        salts: Option<[u8; 8]>,
        readings: &[Reading],
        is_sound: impl Fn(&[u8]) -> bool,
    ) -> Option<()> {
        let versions: Vec<Option<&[u8]>> =
            readings.iter().map(|reading| reading.data.as_ref().ok().map(|data| &data[unit.clone()])).collect();
        let votes = |version: &[u8]| versions.iter().filter(|other| **other == Some(version)).count();
        let sound = versions.iter().flatten().copied().filter(|version| is_sound(version));
        // A write that a disk has lost leaves an old page with a valid checksum. In the journal, the salts show that. In the
        // database file, only the majority can.
        let is_current = |version: &[u8]| !is_outdated_frame(salts, version);
        let Some(best) = sound.rev().max_by_key(|version| (is_current(version), votes(version))) else {
            self.has_lost_page = true;
            self.best.extend_from_slice(versions.iter().flatten().next()?);
            return Some(());
        };
        // The checksums in the journal's headers are not checked here, so a filling may have copied a bad one and made it the
        // majority. A start checks them, and needs only one intact journal.
        let is_outdated = |own: &[u8]| match part {
            Part::Database => votes(own) < votes(best),
            Part::Journal => is_current(best) && !is_current(own),
        };
        for (reading, version) in readings.iter().zip(&versions) {
            let is_wrong = version.is_none_or(|own| own != best && (!is_sound(own) || is_outdated(own)));
            if is_wrong {
                self.wrong.push((reading.copy, unit.clone()));
            }
        }
        self.best.extend_from_slice(best);
        Some(())
    }
}

impl Shared {
    /// Reads all members from their disks, and repairs what it can. Returns whether each page is intact on at least one.
    pub(super) fn scrub(self: &Arc<Self>) -> Result<bool, Fault> {
        let mut is_whole = true;
        for part in Part::BOTH {
            for range in ranges(part, self.length(part)) {
                is_whole &= !self.compare_and_repair(part, &range, Source::Disk)?.1.has_lost_page;
            }
        }
        Ok(is_whole)
    }

    /// Repairs the page at this offset in the background.
    pub(super) fn request_repair(self: &Arc<Self>, part: Part, offset: u64) {
        let mut state = self.state();
        if state.repairs.waiting.len() < MOST_WAITING_REPAIRS {
            state.repairs.waiting.insert((part, offset));
        }
        if !state.repairs.has_thread {
            let shared = Arc::clone(self);
            let spawned = thread::Builder::new().name("catalog-repair".to_owned()).spawn(move || shared.run_repairs());
            state.repairs.has_thread = spawned.is_ok();
        }
    }

    fn run_repairs(self: &Arc<Self>) {
        loop {
            let mut state = self.state();
            let Some((part, offset)) = state.repairs.waiting.pop_first() else {
                state.repairs.has_thread = false;
                return;
            };
            drop(state);
            // If this fails, the next reader of the page asks again.
            _ = self.compare_and_repair(part, &unit_at(part, offset), Source::Cache);
        }
    }

    /// Returns with the state locked, so that the caller can queue the best content before SQLite changes it.
    fn compare_and_repair(
        self: &Arc<Self>,
        part: Part,
        range: &Range<u64>,
        source: Source,
    ) -> Result<(MutexGuard<'_, State>, Comparison), Fault> {
        loop {
            let watch = Arc::new(Watch { part, range: range.clone(), is_changed: AtomicBool::new(false) });
            let mut state = self.state();
            let bytes = usize::try_from(range.end.min(self.length(part)).saturating_sub(range.start));
            let bytes = bytes.map_err(|_| Fault::Failed)?;
            let span = Span { part, offset: range.start, bytes, is_uncached: source == Source::Disk };
            state.watches.push(Arc::clone(&watch));
            // Only the end of the mirror fails this, so the watch need not be removed then.
            drop(self.await_members(state, part)?);
            let comparison = Comparison::new(span, self.salts(), &self.read_all_members(span));

            let mut state = self.state();
            state.watches.retain(|other| !Arc::ptr_eq(other, &watch));
            let comparison = comparison.ok_or(Fault::Failed)?;
            if !watch.is_changed.load(Ordering::Relaxed) {
                self.repair(&mut state, span, &comparison);
                return Ok((state, comparison));
            }
        }
    }

    fn read_all_members(&self, span: Span) -> Vec<Reading> {
        let members = self.readable_members();
        let are_all_slow = members.iter().all(|copy| copy.is_slow());
        let (sender, answers) = mpsc::channel();
        for copy in members.iter().filter(|copy| are_all_slow || !copy.is_slow()) {
            copy.read_in_pool(span, sender.clone());
        }
        drop(sender);
        let mut readings = Vec::from_iter(answers.recv().ok());
        let deadline = Instant::now() + STRAGGLER_TIMEOUT;
        while let Ok(reading) = answers.recv_timeout(deadline.saturating_duration_since(Instant::now())) {
            readings.push(reading);
        }
        readings.sort_by_key(|reading| reading.copy);
        readings
    }

    fn repair(self: &Arc<Self>, state: &mut State, span: Span, comparison: &Comparison) {
        if state.membership.is_none() {
            return;
        }
        for id in comparison.wrong.iter().map(|(copy, _)| *copy).collect::<BTreeSet<_>>() {
            let units = comparison.wrong.iter().filter(|(copy, _)| *copy == id).map(|(_, unit)| unit);
            let write = |unit: &Range<usize>| Step::Write {
                offset: span.offset + unit.start as u64,
                data: comparison.best[unit.clone()].to_vec(),
            };
            let mut steps: Vec<Step> = units.map(write).collect();
            let pages = steps.len() as u64;
            steps.extend([Step::Sync, Step::ReportRepair { pages }]);
            self.send_to(state, &[id], span.part, steps);
        }
    }

    pub(super) fn begin_fill(self: &Arc<Self>, state: &mut State, site: SiteId, copy: CopyId) {
        let Some(config) = state.sites.get(&site).map(|worker| worker.config.clone()) else { return };
        tracing::info!("filling a copy of the catalog in {}", config.label);
        let total_bytes = Part::BOTH.iter().map(|part| self.length(*part)).sum();
        let label = config.label.clone();
        state.fill = Some(Fill { copy, site, label, copied_bytes: 0, total_bytes, progressed_at: Instant::now() });
        let shared = Arc::clone(self);
        let fill = move || {
            if let Err(error) = shared.fill(site, &config, copy) {
                shared.fail_copy(&mut shared.state(), copy, &error.to_string());
            }
        };
        // Without a thread, the filling makes no progress, and is given up like one that hangs.
        _ = thread::Builder::new().name("catalog-fill".to_owned()).spawn(fill);
    }

    /// Call this regularly.
    pub(super) fn give_up_hanging_fill(self: &Arc<Self>, state: &mut State) {
        if let Some(fill) = state.fill.as_ref().filter(|fill| fill.progressed_at.elapsed() >= FILL_TIMEOUT) {
            self.fail_copy(state, fill.copy, "its disk does not answer");
        }
    }

    fn fill(self: &Arc<Self>, site: SiteId, config: &MirrorSite, id: CopyId) -> io::Result<()> {
        self.create_copy(site, config, id)?;
        for part in Part::BOTH {
            let mut unsynced_bytes = 0;
            // What is written beyond this length from now on reaches the new copy like any other.
            for range in ranges(part, self.length(part)) {
                let (mut state, comparison) = self
                    .compare_and_repair(part, &range, Source::Cache)
                    .map_err(|_| io::Error::other("a page cannot be read from any other copy"))?;
                let bytes = comparison.best.len() as u64;
                let mut steps = vec![Step::Write { offset: range.start, data: comparison.best }];
                unsynced_bytes += bytes;
                if unsynced_bytes >= SYNC_EVERY_BYTES {
                    unsynced_bytes = 0;
                    steps.push(Step::Sync);
                }
                state.fill.iter_mut().filter(|fill| fill.copy == id).for_each(|fill| fill.copied_bytes += bytes);
                self.send_and_await(state, id, part, steps)?;
            }
        }
        for part in Part::BOTH {
            self.send_and_await(self.state(), id, part, vec![Step::Sync])?;
        }

        self.set_stage(&mut self.state(), id, Stage::Joining)?;
        self.send_and_await(self.state(), id, Part::Database, vec![Step::Sync])?;
        self.send_and_await(self.state(), id, Part::Journal, vec![Step::Sync, Step::MarkFilled])?;
        let mut state = self.state();
        self.set_stage(&mut state, id, Stage::Member)?;
        state.fill = None;
        tracing::info!("the catalog has a new copy in {}", config.label);
        self.feed(&mut state, MirrorInput::CopyFilled(id));
        Ok(())
    }

    fn create_copy(self: &Arc<Self>, site: SiteId, config: &MirrorSite, id: CopyId) -> io::Result<()> {
        let directory = &*config.directory;
        let name = self.name_of(id);
        directory.prepare()?;
        // Older copies here are stale, and their space may be needed. A newer one can exist only if this thread is late.
        let is_older = |other: CopyName| other.series == name.series && other.id < id;
        for file in directory.list()?.iter().filter(|file| CopyName::from_file_name(file).is_some_and(is_older)) {
            directory.remove(file)?;
        }
        if !directory.keep_reserve() {
            return Err(io::Error::other("its disk is full"));
        }
        let position_file = RecordFile::create(directory, &name.position())?;
        let files =
            PerPart { database: directory.create(&name.database())?, journal: directory.create(&name.journal())? };
        directory.sync()?;

        let mut state = self.state();
        if state.fill.as_ref().is_none_or(|fill| fill.copy != id) {
            drop(state);
            // The order to delete these files may have been carried out before they existed.
            name.files().iter().try_for_each(|file| directory.remove(file))?;
            return Err(given_up());
        }
        // The position below includes what is pending, so the new copy must not get that.
        Part::BOTH.into_iter().for_each(|part| self.dispatch(&mut state, part));
        let position = Position { generation: state.generation, salts: self.salts(), ..Position::default() };
        let position = StoredPosition { file: position_file, position };
        self.add_copy(&mut state, CopyFiles::new(id, site, config, files), position, Stage::Filling)
    }

    fn set_stage(&self, state: &mut State, id: CopyId, stage: Stage) -> io::Result<()> {
        state.copies.get_mut(&id).ok_or_else(given_up)?.stage = stage;
        self.publish_members(state);
        Ok(())
    }

    fn send_and_await(
        self: &Arc<Self>,
        mut state: MutexGuard<'_, State>,
        id: CopyId,
        part: Part,
        steps: Vec<Step>,
    ) -> io::Result<()> {
        self.send_to(&mut state, &[id], part, steps);
        let batch = state.last_batch;
        while !state.copies.get(&id).ok_or_else(given_up)?.lanes[part].has_finished(batch) {
            state = self.wait(state);
        }
        state.fill.iter_mut().for_each(|fill| fill.progressed_at = Instant::now());
        Ok(())
    }
}

/// Where a comparison reads.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Source {
    /// From the kernel's cache, as far as that has the range.
    Cache,
    Disk,
}

/// The error of a filling whose copy has been dropped. The cause was logged at that time.
fn given_up() -> io::Error {
    io::Error::other("it was given up")
}
