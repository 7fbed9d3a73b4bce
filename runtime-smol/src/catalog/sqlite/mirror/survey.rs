//! Starts a mirror: reads all sites, lets the core choose a copy, and gives the other members that copy's journal.

use std::collections::{BTreeMap, BTreeSet};
use std::io::{self, ErrorKind};
use std::path::{Path, PathBuf};
use std::sync::atomic::Ordering;
use std::sync::{Arc, mpsc};
use std::thread;
use std::time::{Duration, Instant};

use lode_core::catalog::mirror::{
    Ballot, CopyId, FRAME_BYTES, Findings, FoundCopy, JOURNAL_HEADER_BYTES, JournalScan, JournalScanner, Membership,
    MirrorInput, Opening, Position, SiteId, StartDecision, Voters,
};

use super::file::{Fault, Part, PerPart};
use super::lane::{Step, StoredPosition};
use super::reading::CopyFiles;
use super::records::{BALLOT, CopyName, RecordFile, Series, StoredBallot, open_ballot};
use super::shared::{Shared, Stage};
use super::storage::{Directory, StoredFile};
use super::writing::LocalMirror;
use super::{Mirror, MirrorSite, MirroredFile, socket};

/// How long to wait for a site. A disk that has spun down answers within this time.
const TIMEOUT: Duration = Duration::from_secs(40);

/// How many frames of a journal are read at a time: about 1 MiB.
const FRAMES_TOGETHER: usize = 256;

/// How often the core's clock is looked at.
const TICK: Duration = Duration::from_secs(1);

/// Why a mirror is opened.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Purpose {
    /// A server keeps this many copies, and offers the catalog to commands.
    Serve { copies: usize },
    /// A command uses the members as they are, and creates no files.
    Command,
}

impl Purpose {
    pub(super) const fn wanted_copies(self) -> usize {
        match self {
            Self::Serve { copies } => copies,
            Self::Command => 0,
        }
    }
}

/// Prepares a new mirror whose only copy is in the first site, and whose voters are all of these sites that are data disks.
/// Returns the path to which the caller must move the catalog's file, which must be closed and have no journal.
///
/// # Errors
/// If the first site is no data disk, or if one of the sites cannot be written.
pub fn create(series: Series, sites: &[MirrorSite]) -> io::Result<PathBuf> {
    let first = sites.first().filter(|first| first.site.disk.is_some());
    let first = first.ok_or_else(|| io::Error::other("the first copy must be on a data disk"))?;
    let disks = sites.iter().filter_map(|config| config.site.disk).collect();
    let record = StoredBallot { series, ballot: Ballot::first(Voters::new(disks)) };
    for config in sites {
        let stored = open_ballot(&*config.directory).and_then(|mut file| file.store(&record));
        stored.map_err(|error| io::Error::new(error.kind(), format!("{}: {error}", config.label)))?;
    }
    let name = CopyName { series, id: CopyId::default() };
    let position = Position { is_filled: true, ..Position::default() };
    RecordFile::create(&*first.directory, &name.position())?.store(&position)?;
    first.directory.create(&name.journal())?.sync()?;
    first.directory.sync()?;
    Ok(first.path.join(name.database()))
}

/// What the sites of a mirror hold. Reading it changes nothing.
pub struct MirrorSurvey {
    series: Series,
    /// Only the sites that have answered.
    sites: BTreeMap<SiteId, SurveyedSite>,
    copies: BTreeMap<CopyId, SurveyedCopy>,
    findings: Findings,
}

struct SurveyedSite {
    config: MirrorSite,
    /// The files of copies that are incomplete, unreadable or of another series.
    leftovers: Vec<String>,
}

struct SurveyedCopy {
    files: CopyFiles,
    position_file: RecordFile,
    found: FoundCopy,
    database_bytes: u64,
}

struct SiteContent {
    ballot: Option<Ballot>,
    copies: Vec<SurveyedCopy>,
    leftovers: Vec<String>,
}

impl MirrorSurvey {
    /// Reads all sites at once. One that fails or does not answer in time is left out. Blocks.
    ///
    /// # Errors
    /// If this user may not read a site. That is a mistake of the operator, and must not count as a lost copy.
    pub fn read(series: Series, sites: &[MirrorSite]) -> io::Result<Self> {
        let mut answers = Vec::new();
        for (index, config) in sites.iter().cloned().enumerate() {
            let (sender, answer) = mpsc::channel();
            thread::Builder::new().spawn(move || _ = sender.send(read_site(series, SiteId(index), &config)))?;
            answers.push(answer);
        }
        let deadline = Instant::now() + TIMEOUT;
        let mut survey =
            Self { series, sites: BTreeMap::new(), copies: BTreeMap::new(), findings: Findings::default() };
        for (index, (config, answer)) in sites.iter().zip(answers).enumerate() {
            let content = answer.recv_timeout(deadline.saturating_duration_since(Instant::now()));
            match content.unwrap_or_else(|_| Err(ErrorKind::TimedOut.into())) {
                Ok(content) => survey.add(SiteId(index), config, content),
                Err(error) if error.kind() == ErrorKind::PermissionDenied => {
                    return Err(io::Error::new(error.kind(), format!("{}: {error}", config.path.display())));
                }
                Err(error) => tracing::warn!(%error, "the catalog does without {}", config.label),
            }
        }
        survey.findings.copies = survey.copies.iter().map(|(id, copy)| (*id, copy.found)).collect();
        Ok(survey)
    }

    fn add(&mut self, id: SiteId, config: &MirrorSite, content: SiteContent) {
        if let Some(disk) = config.site.disk {
            self.findings.present.insert(disk);
            self.findings.ballots.extend(content.ballot.map(|ballot| (disk, ballot)));
        }
        self.sites.insert(id, SurveyedSite { config: config.clone(), leftovers: content.leftovers });
        for mut copy in content.copies {
            // The operator may have copied a catalog directory. Only one of the twins goes on, so the other must not stay.
            let Some(other) = self.copies.get_mut(&copy.files.id) else {
                self.copies.insert(copy.files.id, copy);
                continue;
            };
            if copy.found.recency() > other.found.recency() {
                std::mem::swap(&mut copy, other);
            }
            if let Some(site) = self.sites.get_mut(&copy.files.site) {
                site.leftovers.extend(CopyName { series: self.series, id: copy.files.id }.files());
            }
        }
    }

    #[must_use]
    pub fn decide(&self) -> StartDecision {
        self.findings.decide()
    }

    /// Whether this copy's journal has lost frames that were synced.
    #[must_use]
    pub fn has_damaged_journal(&self, id: CopyId) -> bool {
        let scan = self.copies.get(&id).map(|copy| copy.found.journal).unwrap_or_default();
        scan.has_lost_header || scan.synced_frames > scan.valid_frames
    }

    /// The paths of the sites that hold any copy.
    #[must_use]
    pub fn sites_with_copies(&self) -> BTreeSet<PathBuf> {
        let sites = self.copies.values().filter_map(|copy| self.sites.get(&copy.files.site));
        sites.map(|site| site.config.path.clone()).collect()
    }

    /// Opens one copy, and never writes to any site.
    ///
    /// # Errors
    /// If the copy was not found, or a thread cannot be started.
    pub fn open_read_only(mut self, id: CopyId, purpose: Purpose, shown_path: &Path) -> io::Result<Mirror> {
        let copy = self.copies.remove(&id).ok_or(ErrorKind::NotFound)?;
        let mirror = new_mirror(self.series, purpose, shown_path)?;
        let shared = &mirror.shared;
        shared.lengths.journal.store(copy.found.journal.valid_bytes(), Ordering::Release);
        add_member(shared, copy)?;
        Ok(mirror)
    }

    /// Opens the members for reading and writing. `shown_path` is the path by which the operator knows the catalog. Blocks.
    ///
    /// # Errors
    /// If no member can be written, or too few disks can record the new term.
    pub fn open(mut self, opening: Opening, purpose: Purpose, shown_path: &Path) -> io::Result<Mirror> {
        let mirror = new_mirror(self.series, purpose, shown_path)?;
        let shared = &mirror.shared;
        let newest = self.copies.get(&opening.newest).ok_or(ErrorKind::NotFound)?;
        let journal = Arc::clone(&newest.files.files.journal);
        let FoundCopy { position, journal: scan } = newest.found;
        let sites_of_copies = self.copies.iter().map(|(id, copy)| (*id, copy.files.site)).collect();
        for id in &opening.members {
            add_member(shared, self.copies.remove(id).ok_or(ErrorKind::NotFound)?)?;
        }

        let mut state = shared.state();
        state.generation = position.generation;
        shared.set_salts(position.salts);
        state.membership = Some(Membership::new(shared.now(), opening, sites_of_copies, purpose.wanted_copies()));
        drop(state);
        equalize_journals(shared, &*journal, scan)?;

        // Only now can a copy be filled, because the members agree.
        let mut state = shared.state();
        for (id, site) in self.sites {
            shared.set_site(&mut state, id, &site.config, site.leftovers);
        }
        let ticking = Arc::clone(shared);
        thread::Builder::new().name("catalog-mirror".to_owned()).spawn(move || tick(&ticking))?;
        let deadline = Instant::now() + TIMEOUT;
        while state.is_blocked() {
            if state.end.is_some() || Instant::now() >= deadline {
                return Err(io::Error::other(Fault::NoQuorum));
            }
            state = shared.wait(state);
        }
        drop(state);
        Ok(mirror)
    }
}

fn new_mirror(series: Series, purpose: Purpose, shown_path: &Path) -> io::Result<Mirror> {
    let shared = Shared::new(series, purpose)?;
    let file = MirroredFile::register(Box::new(LocalMirror(Arc::clone(&shared))), shown_path);
    Ok(Mirror { shared, file })
}

fn add_member(shared: &Arc<Shared>, copy: SurveyedCopy) -> io::Result<()> {
    // The files differ in length if a checkpoint was interrupted, or one is damaged. A missing page is read from another member.
    shared.lengths.database.fetch_max(copy.database_bytes, Ordering::AcqRel);
    let position = StoredPosition { file: copy.position_file, position: copy.found.position };
    shared.add_copy(&mut shared.state(), copy.files, position, Stage::Member)
}

/// Gives all members the valid part of the newest journal, durably. It is written in place, which needs no free space. That cannot
/// harm a member, because whatever was acknowledged is overwritten with the same bytes.
fn equalize_journals(shared: &Arc<Shared>, newest: &dyn StoredFile, scan: JournalScan) -> io::Result<()> {
    let length = scan.valid_bytes();
    let send = |part: Part, steps: Vec<Step>| {
        let mut state = shared.state();
        let members: Vec<CopyId> = state.members().map(|copy| copy.files.id).collect();
        shared.send_to(&mut state, &members, part, steps);
        shared.await_members(state, part).map(drop).map_err(|fault: Fault| io::Error::other(fault))
    };
    // The last run may have ended without a power failure, and left writes in the kernel's cache.
    send(Part::Database, vec![Step::Sync])?;
    if length == 0 {
        let mut state = shared.state();
        shared.queue(&mut state, Part::Journal, Step::Truncate(0));
        return shared.await_members(state, Part::Journal).map(drop).map_err(io::Error::other);
    }
    let step_bytes = FRAMES_TOGETHER * FRAME_BYTES;
    for offset in (0..length).step_by(step_bytes) {
        let mut data = vec![0; usize::try_from(length - offset).map_or(step_bytes, |rest| rest.min(step_bytes))];
        newest.read(&mut data, offset)?;
        send(Part::Journal, vec![Step::Write { offset, data }])?;
    }
    shared.lengths.journal.store(length, Ordering::Release);
    let state = shared.state();
    let position = Step::SetGeneration { generation: state.generation, salts: shared.salts() };
    drop(state);
    send(Part::Journal, vec![Step::Truncate(length), Step::Sync, position])
}

/// Lets time pass for the core, and accepts commands, until the mirror ends.
fn tick(shared: &Arc<Shared>) {
    loop {
        let mut state = shared.state();
        if state.end.is_some() {
            return;
        }
        shared.give_up_hanging_fill(&mut state);
        shared.feed(&mut state, MirrorInput::Tick);
        let listeners: Vec<_> = state.sites.values().filter_map(|worker| worker.listener.clone()).collect();
        drop(state);
        socket::accept_for(shared, &listeners, TICK);
    }
}

fn read_site(series: Series, site: SiteId, config: &MirrorSite) -> io::Result<SiteContent> {
    let directory = &*config.directory;
    let names = directory.list()?;
    let mut content = SiteContent { ballot: None, copies: Vec::new(), leftovers: Vec::new() };
    if names.iter().any(|name| name == BALLOT) {
        let stored = unless_unreadable(RecordFile::open::<StoredBallot>(directory, BALLOT), config)?;
        let stored = stored.and_then(|(_, stored)| stored);
        content.ballot = stored.filter(|stored| stored.series == series).map(|stored| stored.ballot);
    }
    let mut seen = Vec::new();
    for name in names.iter().filter_map(|name| CopyName::from_file_name(name)) {
        if seen.contains(&name) {
            continue;
        }
        seen.push(name);
        let copy = if name.series == series { unless_unreadable(read_copy(name, site, config), config)? } else { None };
        match copy.flatten() {
            Some(copy) => content.copies.push(copy),
            None => content.leftovers.extend(name.files()),
        }
    }
    Ok(content)
}

/// A file that cannot be read counts as missing, so that the rest of its site can still be used.
fn unless_unreadable<T>(outcome: io::Result<T>, config: &MirrorSite) -> io::Result<Option<T>> {
    match outcome {
        Ok(value) => Ok(Some(value)),
        Err(error) if error.kind() == ErrorKind::PermissionDenied => Err(error),
        Err(error) => {
            tracing::warn!(%error, "a file of the catalog in {} cannot be read", config.label);
            Ok(None)
        }
    }
}

/// Returns `None` if the copy has never been complete, or has lost its database file.
fn read_copy(name: CopyName, site: SiteId, config: &MirrorSite) -> io::Result<Option<SurveyedCopy>> {
    let directory: &dyn Directory = &*config.directory;
    let (position_file, position) = RecordFile::open::<Position>(directory, &name.position())?;
    let Some(position) = position.filter(|position| position.is_filled) else { return Ok(None) };
    let files = PerPart { database: directory.open(&name.database())?, journal: directory.open(&name.journal())? };
    let journal = match position.salts {
        Some(salts) => scan_journal(&*files.journal, salts)?,
        None => JournalScan::default(),
    };
    let database_bytes = files.database.length()?;
    // A repair of the file system may have emptied it. SQLite would take that for a new database.
    if database_bytes == 0 {
        return Ok(None);
    }
    let files = CopyFiles::new(name.id, site, config, files);
    Ok(Some(SurveyedCopy { files, position_file, found: FoundCopy { position, journal }, database_bytes }))
}

fn scan_journal(journal: &dyn StoredFile, salts: [u8; 8]) -> io::Result<JournalScan> {
    let length = journal.length()?;
    let mut header = [0; JOURNAL_HEADER_BYTES];
    journal.read(&mut header, 0)?;
    let mut scanner = JournalScanner::new(salts, &header);
    let mut frames = vec![0; FRAMES_TOGETHER * FRAME_BYTES];
    for offset in (JOURNAL_HEADER_BYTES as u64..length).step_by(frames.len()) {
        let bytes = usize::try_from(length - offset).map_or(frames.len(), |rest| rest.min(frames.len()));
        journal.read(&mut frames[..bytes], offset)?;
        frames[..bytes].as_chunks().0.iter().for_each(|frame| scanner.add(frame));
    }
    Ok(scanner.finish())
}
