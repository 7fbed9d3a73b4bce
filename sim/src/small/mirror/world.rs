//! The state of a run.

use std::collections::{BTreeMap, BTreeSet, VecDeque};
use std::fmt::{self, Write as _};
use std::time::Duration;

use fastrand::Rng;
use lode_core::base::address::DiskId;
use lode_core::base::time::Instant;
use lode_core::catalog::mirror::{
    Ballot, CopyId, Epoch, EpochNumber, Membership, MirrorInput, Position, Room, Site, SiteId, SiteRole, Voters,
};

use super::coverage::no_coverage;
use super::machine::{Change, Commits, Condition, CopyFiles, Directory, Machine};
use crate::base::chance;
use crate::small::{Coverage, Violation};

pub(super) const MOST_DISKS: usize = 8;

pub(super) type Checked = Result<(), Violation>;

pub(super) fn require(holds: bool, checker: &'static str, text: fmt::Arguments<'_>) -> Checked {
    if holds { Ok(()) } else { Err(Violation { checker, text: text.to_string() }) }
}

/// The command line of a start.
#[derive(Debug, Clone, Copy)]
pub(super) struct Options {
    pub(super) copies: usize,
    pub(super) uses_catalog_directories: bool,
}

impl Options {
    pub(super) fn draw(random: &mut Rng) -> Self {
        Self { copies: [1, 2, 2, 3, 3, 3, 4][random.usize(..7)], uses_catalog_directories: random.u8(..4) > 0 }
    }
}

/// Work for the thread of one site.
#[derive(Debug, Clone)]
pub(super) enum Job {
    StoreBallot(Ballot),
    Write(CopyId, Change),
    BeginFill(CopyId),
    FinishFill(CopyId),
    Delete(CopyId),
}

/// The change that the members are writing.
#[derive(Debug, Clone)]
pub(super) struct Write {
    pub(super) change: Change,
    pub(super) began_at: Instant,
    pub(super) idle_before: Duration,
    /// How long the first member took.
    pub(super) fastest: Option<Duration>,
    pub(super) unfinished: BTreeSet<CopyId>,
}

#[derive(Debug, Clone, Copy)]
pub(super) struct Filling {
    pub(super) copy: CopyId,
    pub(super) began_at: Instant,
}

/// What a crash loses.
#[derive(Debug)]
pub(super) struct Process {
    pub(super) membership: Membership,
    pub(super) is_offline_command: bool,
    /// What `membership` was last told.
    pub(super) sites: BTreeMap<SiteId, Site>,
    pub(super) rooms: BTreeMap<SiteId, Room>,
    pub(super) disks: BTreeSet<DiskId>,
    pub(super) jobs: BTreeMap<SiteId, VecDeque<Job>>,
    /// The results of storing ballots, which `membership` has not heard yet.
    pub(super) answers: VecDeque<MirrorInput>,
    /// What a member holds once it has finished its jobs.
    pub(super) catalog: CopyFiles,
    pub(super) write: Option<Write>,
    pub(super) wrote_at: Instant,
    pub(super) filling: Option<Filling>,
    /// The last one that `membership` has issued.
    pub(super) ballot: Ballot,
}

#[derive(Debug)]
pub(super) struct World {
    pub(super) random: Rng,
    pub(super) now: Instant,
    pub(super) machine: Machine,
    pub(super) options: Options,
    pub(super) process: Option<Process>,
    pub(super) commits_begun: u32,
    pub(super) acknowledged: Commits,
    /// All that were ever issued.
    pub(super) epochs: BTreeMap<EpochNumber, Epoch>,
    /// All that were ever begun.
    pub(super) copies: BTreeSet<CopyId>,
    pub(super) deleted: BTreeSet<CopyId>,
    /// The disks of the store that have lost their vote.
    pub(super) excluded: BTreeSet<DiskId>,
    pub(super) effects: u64,
    pub(super) coverage: Coverage,
    pub(super) trace: Option<String>,
}

impl World {
    /// A store whose mirror has just been created, with one copy.
    pub(super) fn new(seed: u64) -> Self {
        let mut random = chance::stream(seed, "mirror");
        let mut world = Self {
            options: Options::draw(&mut random),
            random,
            now: Instant::START,
            machine: Machine::default(),
            process: None,
            commits_begun: 0,
            acknowledged: 0,
            epochs: BTreeMap::new(),
            copies: [CopyId::default()].into(),
            deleted: BTreeSet::new(),
            excluded: BTreeSet::new(),
            effects: 0,
            coverage: no_coverage(),
            trace: None,
        };
        // Small stores have the most special cases.
        for _ in 0..[1, 2, 2, 3, 3, 3, 4, 4, 5, 6, 7, MOST_DISKS][world.random.usize(..12)] {
            world.add_disk();
        }
        let is_of_earlier_release = world.random.u8(..4) == 0;
        let tie_breaker = is_of_earlier_release.then_some(DiskId::new(0));
        let ballot = Ballot::first(Voters { disks: world.machine.staying_disks(), tie_breaker });
        for directory in &mut world.machine.directories {
            directory.ballot = Some(ballot.clone());
        }
        let position = Position { is_filled: true, ..Position::default() };
        world.machine.directories[0].copies.insert(CopyId::default(), CopyFiles { position, ..CopyFiles::default() });
        for _ in 0..world.random.usize(..8).saturating_sub(5) {
            world.add_directory(None);
        }
        world
    }

    pub(super) fn add_disk(&mut self) {
        self.add_directory(Some(DiskId::new(self.machine.directories.len() as u64)));
    }

    fn add_directory(&mut self, disk: Option<DiskId>) {
        let devices = &mut self.machine.devices;
        // One in five shares the device of the one before it.
        if devices.last() != Some(&Condition::Working) || self.random.u8(..5) > 0 {
            devices.push(Condition::Working);
        }
        self.machine.directories.push(Directory { disk, device: devices.len() - 1, ..Directory::default() });
    }

    pub(super) fn role(&self, site: SiteId) -> SiteRole {
        let is_given = |directory: &Directory| {
            directory.disk.is_none() && !directory.is_removed && self.options.uses_catalog_directories
        };
        let directory = &self.machine.directories[site.0];
        let given = self.machine.directories.iter().filter(|directory| is_given(directory)).count();
        if is_given(directory) {
            SiteRole::Preferred
        } else if directory.disk.is_some() && !directory.is_draining && self.options.copies > given {
            SiteRole::Allowed
        } else {
            SiteRole::Unwanted
        }
    }

    pub(super) fn note(&mut self, event: fmt::Arguments<'_>) {
        if let Some(trace) = &mut self.trace {
            let seconds = self.now.saturating_since(Instant::START).as_secs();
            let _cannot_fail = writeln!(trace, "{seconds:>6} s  {event}");
        }
    }
}
