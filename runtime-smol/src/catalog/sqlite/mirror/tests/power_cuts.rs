//! Random runs of the mirror, each of which ends with a power cut or a kill. The next start checks what is left.
//!
//! `LODE_MIRROR_CUTS` sets the number of power cuts in the long test, and `LODE_MIRROR_SEED` its first seed. A seed fixes the
//! random choices, but not the order in which the threads run. So a failure may need several attempts to appear again.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Duration;

use fastrand::Rng;
use lode_core::catalog::mirror::{SiteRole, StartDecision};
use rusqlite::Connection;

use super::super::{Mirror, MirrorSite, Purpose};
use super::model::{Activity, Condition, Ending, Machine, Trap};
use super::workload::{Contents, Transaction, checkpoint, connect};
use super::{PATIENCE, disk_id, member_disks, shown_path, survey};

#[derive(Debug, Clone, Copy)]
struct Shape {
    disks: usize,
    copies: usize,
}

const SHAPES: [Shape; 6] = [
    Shape { disks: 5, copies: 3 },
    Shape { disks: 3, copies: 2 },
    Shape { disks: 6, copies: 3 },
    Shape { disks: 3, copies: 3 },
    Shape { disks: 4, copies: 2 },
    Shape { disks: 2, copies: 2 },
];

const ACTIVITIES: [Activity; 7] = [
    Activity::Start,
    Activity::BallotOfStart,
    Activity::Commit,
    Activity::Checkpoint,
    Activity::JournalRestart,
    Activity::Refill,
    Activity::Ballot,
];

const CUTS_PER_STORE: u32 = 12;
const STEPS_PER_RUN: usize = 12;

/// A transaction with `LARGE_ROWS` does not fit into this cache, so it spills into the journal.
const CACHE_PAGES: i64 = 10;
const LARGE_ROWS: usize = 16;

/// How long a trap that waits for a refill or a ballot may stay set after the last step. No check depends on this time.
const BACKGROUND_TIME: Duration = Duration::from_millis(50);

/// The long test must reach each of these.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
enum Situation {
    CutDuring(Activity),
    CutAfterLastStep,
    Kill,
    DiskDied,
    DiskFilledUp,
    MemberDrained,
    LargeTransaction,
    PartialCheckpoint,
    StartWithoutSomeDisks,
    StartBesideStaleCopy,
    OpenBeyondPromise,
    RefusedBeyondPromise,
    UnacknowledgedKept,
    UnacknowledgedLost,
}

const OTHER_SITUATIONS: [Situation; 13] = [
    Situation::CutAfterLastStep,
    Situation::Kill,
    Situation::DiskDied,
    Situation::DiskFilledUp,
    Situation::MemberDrained,
    Situation::LargeTransaction,
    Situation::PartialCheckpoint,
    Situation::StartWithoutSomeDisks,
    Situation::StartBesideStaleCopy,
    Situation::OpenBeyondPromise,
    Situation::RefusedBeyondPromise,
    Situation::UnacknowledgedKept,
    Situation::UnacknowledgedLost,
];

#[derive(Default)]
struct Tally {
    cuts: u32,
    situations: BTreeMap<Situation, u32>,
}

/// One store, through many runs.
struct Store<'a> {
    shape: Shape,
    machine: Arc<Machine>,
    random: Rng,
    tally: &'a mut Tally,
    /// What has been acknowledged, or shown by a start.
    certain: Contents,
    /// The same after a transaction that the end of a run has interrupted.
    possible: Option<Contents>,
    /// The disks that were absent in the last run, or have died in it.
    gone: Vec<usize>,
    /// How many more disks may be gone, according to the status.
    promise: usize,
    /// The disks of the members, when the status was last read.
    members: Vec<usize>,
    /// Whether a disk has died, filled up or been drained in this run. The status may not show that yet.
    is_disturbed: bool,
    was_start_interrupted: bool,
    /// Printed if a check fails.
    history: Vec<String>,
}

/// The connections of one run.
struct Clients {
    writer: Connection,
    reader: Connection,
    /// What the reader's open transaction must see. It holds checkpoints back.
    snapshot: Option<Contents>,
}

impl Drop for Store<'_> {
    fn drop(&mut self) {
        if std::thread::panicking() {
            eprintln!("{}", self.history.join("\n"));
        }
    }
}

impl<'a> Store<'a> {
    fn new(seed: u64, tally: &'a mut Tally) -> Self {
        let shape = SHAPES[usize::try_from(seed).unwrap() % SHAPES.len()];
        let mut random = Rng::with_seed(seed);
        Self {
            shape,
            machine: Machine::new(shape.disks, random.u64(..)),
            random,
            tally,
            certain: Contents::default(),
            possible: None,
            gone: Vec::new(),
            promise: 0,
            members: vec![0],
            is_disturbed: false,
            was_start_interrupted: false,
            history: vec![format!("seed {seed}, {shape:?}")],
        }
    }

    fn note(&mut self, situation: Situation) {
        *self.tally.situations.entry(situation).or_default() += 1;
        self.history.push(format!("  {situation:?}"));
    }

    fn one_in(&mut self, cases: u32) -> bool {
        self.random.u32(..cases) == 0
    }

    fn choose_trap(&mut self) -> Trap {
        let activity = ACTIVITIES[self.random.usize(..ACTIVITIES.len())];
        // About as many changes as one or two such activities make on all disks.
        let changes = match activity {
            Activity::Start => 7 * self.shape.copies,
            Activity::BallotOfStart | Activity::Ballot => 6 * self.shape.disks,
            Activity::Commit => 80 * self.shape.copies,
            Activity::Checkpoint => 25 * self.shape.copies,
            Activity::JournalRestart => 12 * self.shape.copies,
            Activity::Refill => 30,
        };
        let changes_before = self.random.u32(..u32::try_from(changes).unwrap());
        let ending = if self.one_in(6) { Ending::Kill } else { Ending::PowerCut };
        Trap { activity, changes_before, ending }
    }

    /// Disks without which the next start must still open the catalog.
    fn choose_promised_absence(&mut self) -> Vec<usize> {
        if self.was_start_interrupted {
            // That start has promised nothing, and may have dropped members.
            return if self.random.bool() { self.gone.clone() } else { Vec::new() };
        }
        let mut others: Vec<usize> = (0..self.shape.disks).filter(|disk| !self.gone.contains(disk)).collect();
        self.random.shuffle(&mut others);
        if self.random.bool() {
            others.sort_by_key(|disk| !self.members.contains(disk));
        }
        others.truncate(if self.random.bool() { self.promise } else { 0 });
        others.extend(self.gone.iter().copied().filter(|_| self.random.u32(..3) == 0));
        others
    }

    /// Any disks. Without all members, only stale copies are left.
    fn choose_any_absence(&mut self) -> Vec<usize> {
        if self.random.bool() {
            return self.members.iter().copied().filter(|disk| !self.gone.contains(disk)).collect();
        }
        (0..self.shape.disks).filter(|_| self.random.u32(..3) == 0).collect()
    }

    /// Starts the mirror, uses it, and ends the run. Does nothing if a start with too few disks refuses.
    fn run(&mut self, trap: Trap) {
        let is_promised = !self.one_in(3);
        let absent = if is_promised { self.choose_promised_absence() } else { self.choose_any_absence() };
        self.history.push(format!("start without {absent:?} (promised: {is_promised}), {trap:?}"));
        let sites = self.machine.boot(&absent);
        let survey = survey(&sites);
        let decision = survey.decide();
        let StartDecision::Open(opening) = decision else {
            assert!(
                !is_promised,
                "the status has promised a start without {absent:?}, but it has decided {decision:?}"
            );
            self.note(Situation::RefusedBeyondPromise);
            self.machine.end_run(Ending::Kill);
            return;
        };
        self.history.push(format!("  {opening:?}"));
        if absent.iter().filter(|disk| !self.gone.contains(disk)).count() > self.promise && !is_promised {
            self.note(Situation::OpenBeyondPromise);
        }
        if !absent.is_empty() {
            self.note(Situation::StartWithoutSomeDisks);
        }
        if survey.sites_with_copies().len() > opening.members.len() {
            self.note(Situation::StartBesideStaleCopy);
        }
        self.gone = absent;
        self.promise = 0;
        self.is_disturbed = false;

        if matches!(trap.activity, Activity::Start | Activity::BallotOfStart) {
            self.machine.set_trap(trap);
        }
        let opened = survey.open(opening, Purpose::Serve { copies: self.shape.copies }, shown_path());
        self.was_start_interrupted = !self.machine.finish_start();
        if self.was_start_interrupted {
            return self.end_run(trap);
        }
        let mirror = opened.unwrap();
        self.check_contents(&mirror);
        self.serve(&mirror, &sites, trap);
        self.end_run(trap);
        mirror.stop();
    }

    fn end_run(&mut self, trap: Trap) {
        let was_trapped = !self.machine.end_run(trap.ending);
        if trap.ending == Ending::Kill {
            return self.note(Situation::Kill);
        }
        self.tally.cuts += 1;
        self.note(if was_trapped { Situation::CutDuring(trap.activity) } else { Situation::CutAfterLastStep });
    }

    fn check_contents(&mut self, mirror: &Mirror) {
        let found = Contents::read_and_check(mirror.file());
        match self.possible.take() {
            Some(possible) if possible == found => {
                self.note(Situation::UnacknowledgedKept);
                self.certain = possible;
            }
            Some(_) => self.note(Situation::UnacknowledgedLost),
            None => {}
        }
        assert_eq!(
            found, self.certain,
            "the start shows other transactions than those that were acknowledged or shown"
        );
    }

    fn serve(&mut self, mirror: &Mirror, sites: &[MirrorSite], trap: Trap) {
        let disks: BTreeSet<_> = (0..self.shape.disks).map(disk_id).collect();
        mirror.retain_disks(&disks, &BTreeSet::new());
        if self.random.bool() {
            mirror.await_copies(PATIENCE);
        }
        let mut clients = Clients { writer: connect(mirror.file()), reader: connect(mirror.file()), snapshot: None };
        clients.writer.pragma_update(None, "cache_size", CACHE_PAGES).unwrap();
        if self.random.bool() {
            clients.writer.pragma_update(None, "journal_size_limit", 64 << 10).unwrap();
        }

        let needs_new_members = matches!(trap.activity, Activity::Refill | Activity::Ballot);
        let disturbed_step = self.random.usize(..if needs_new_members { 3 } else { 3 * STEPS_PER_RUN });
        self.read_status(mirror);
        self.machine.set_trap(trap);
        for step in 0..STEPS_PER_RUN {
            if step == disturbed_step {
                self.disturb(mirror, sites);
            }
            let outcome = self.step(&mut clients);
            self.read_status(mirror);
            if !self.machine.is_running() {
                return;
            }
            outcome.unwrap();
        }
        if needs_new_members {
            mirror.await_copies(BACKGROUND_TIME);
        }
    }

    fn read_status(&mut self, mirror: &Mirror) {
        let status = mirror.status();
        let members = member_disks(mirror);
        if !self.machine.is_running() {
            return;
        }
        self.members = members;
        // A surplus member is about to be retired.
        let promise = status.survives_while_stopped.min(self.shape.copies - 1);
        let promise = promise.saturating_sub(usize::from(self.is_disturbed));
        // On an overloaded machine, the mirror may drop a member of its own accord.
        let has_dropped_more = status.dropped_copies > u64::from(self.is_disturbed);
        self.promise = if has_dropped_more { 0 } else { self.promise.max(promise) };
    }

    /// Takes one disk out of service, and never more than the mirror has promised to survive.
    fn disturb(&mut self, mirror: &Mirror, sites: &[MirrorSite]) {
        let working = (0..self.shape.disks).filter(|disk| !self.gone.contains(disk));
        let working: Vec<usize> = working.collect();
        let members: Vec<usize> = working.iter().copied().filter(|disk| self.members.contains(disk)).collect();
        let candidates = if members.is_empty() || self.one_in(4) { working } else { members };
        let disk = candidates[self.random.usize(..candidates.len())];
        self.history.push(format!("  disk {disk} is disturbed, with a promise of {}", self.promise));
        if self.promise == 0 || self.one_in(4) {
            mirror.update_disk(&sites[disk].with(SiteRole::Unwanted, true));
            self.note(Situation::MemberDrained);
        } else if self.one_in(4) {
            self.machine.set_condition(disk, Condition::Full);
            self.note(Situation::DiskFilledUp);
        } else {
            self.machine.set_condition(disk, Condition::Dead);
            self.gone.push(disk);
            self.note(Situation::DiskDied);
        }
        self.is_disturbed = true;
        self.promise = self.promise.saturating_sub(1);
    }

    fn step(&mut self, clients: &mut Clients) -> rusqlite::Result<()> {
        match self.random.u32(..12) {
            0..=5 => {
                let rows = self.random.usize(..3);
                self.commit(&clients.writer, rows)?;
            }
            6 => {
                self.commit(&clients.writer, LARGE_ROWS)?;
                self.note(Situation::LargeTransaction);
            }
            7 => self.read(clients)?,
            _ => {
                let mode = ["PASSIVE", "PASSIVE", "RESTART", "TRUNCATE"][self.random.usize(..4)];
                self.history.push(format!("  checkpoint {mode}"));
                if !checkpoint(&clients.writer, mode)? {
                    self.note(Situation::PartialCheckpoint);
                }
            }
        }
        Ok(())
    }

    fn commit(&mut self, writer: &Connection, rows: usize) -> rusqlite::Result<()> {
        let transaction = Transaction::new(&self.certain, rows, &mut self.random);
        let next = self.certain.after(&transaction);
        let outcome = transaction.commit(writer);
        // A process that has lost its power acknowledges nothing.
        let is_acknowledged = outcome.is_ok() && self.machine.is_running();
        self.history.push(format!("  commit of {rows} rows (acknowledged: {is_acknowledged})"));
        if is_acknowledged {
            self.certain = next;
        } else {
            self.possible = Some(next);
        }
        outcome
    }

    /// Begins or ends the reader's transaction.
    fn read(&mut self, clients: &mut Clients) -> rusqlite::Result<()> {
        if let Some(snapshot) = clients.snapshot.take() {
            assert_eq!(Contents::read(&clients.reader)?, snapshot);
            return clients.reader.execute_batch("COMMIT");
        }
        clients.reader.execute_batch("BEGIN")?;
        // This fixes the snapshot. Most of its pages are read only at the end, after other commits and checkpoints.
        clients.reader.query_row("PRAGMA schema_version", (), |_| Ok(()))?;
        clients.reader.query_row("SELECT max(slot) FROM test_rows", (), |_| Ok(()))?;
        clients.snapshot = Some(self.certain.clone());
        Ok(())
    }

    /// Checks what the last cut has left.
    fn finish(&mut self) {
        self.history.push("last start".to_owned());
        let sites = self.machine.boot(&[]);
        let mirror = super::start(&sites, self.shape.copies);
        self.check_contents(&mirror);
        mirror.stop();
    }
}

fn cut_power(cuts: u32, first_seed: u64) -> Tally {
    let mut tally = Tally::default();
    let mut seed = first_seed;
    while tally.cuts < cuts {
        let goal = cuts.min(tally.cuts + CUTS_PER_STORE);
        let mut store = Store::new(seed, &mut tally);
        while store.tally.cuts < goal {
            let trap = store.choose_trap();
            store.run(trap);
        }
        store.finish();
        seed += 1;
    }
    tally
}

#[test]
fn a_few_power_cuts_lose_no_acknowledged_commit() {
    cut_power(3 * CUTS_PER_STORE, 0);
}

#[test]
#[ignore = "takes minutes: tests/run --all"]
fn thousands_of_power_cuts_lose_no_acknowledged_commit() {
    let cuts = std::env::var("LODE_MIRROR_CUTS").map_or(2000, |cuts| cuts.parse().unwrap());
    let first_seed = std::env::var("LODE_MIRROR_SEED").map_or(0, |seed| seed.parse().unwrap());
    let tally = cut_power(cuts, first_seed);
    println!("{} power cuts: {:#?}", tally.cuts, tally.situations);
    let all = ACTIVITIES.into_iter().map(Situation::CutDuring).chain(OTHER_SITUATIONS);
    let missed: Vec<Situation> = all.filter(|situation| !tally.situations.contains_key(situation)).collect();
    assert!(missed.is_empty(), "these situations were never reached: {missed:?}");
}
