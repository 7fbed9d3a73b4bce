//! A machine whose disks are in memory. Each has what is durable, what is in the cache, and the changes between the two.
//!
//! In a power cut, each unsynced sector, length and directory entry survives or not, independently of all others.

use std::collections::BTreeMap;
use std::io::{self, ErrorKind};
use std::os::unix::net::UnixListener;
use std::sync::{Arc, Condvar, Mutex, MutexGuard};
use std::thread;
use std::time::Duration;

use fastrand::Rng;
use lode_core::redundancy::space::Space;

use super::super::MirrorSite;
use super::super::records::BALLOT;
use super::super::storage::{Directory, StoredFile};
use super::{create_mirror, site_on};

const SECTOR_BYTES: usize = 512;
const DISK_BYTES: u64 = 1 << 40;

/// The ends of the names of a copy's files.
pub(super) const DATABASE: &str = ".db";
pub(super) const JOURNAL: &str = ".journal";
const POSITION: &str = ".position";

#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub(super) enum Condition {
    #[default]
    Working,
    /// Everything fails. The content stays, so the disk can return with a stale copy.
    Dead,
    /// Everything blocks.
    Frozen,
    /// No file can grow.
    Full,
}

/// What a change of a disk belongs to.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Activity {
    /// A start makes the members agree.
    Start,
    BallotOfStart,
    Commit,
    Checkpoint,
    JournalRestart,
    Refill,
    /// The members or the voters change.
    Ballot,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Ending {
    PowerCut,
    /// Only the process ends. What it has not synced stays in the cache, and a later power cut can still lose it.
    Kill,
}

/// Ends the run in place of one of the changes that belong to `activity`.
#[derive(Debug, Clone, Copy)]
pub(super) struct Trap {
    pub(super) activity: Activity,
    pub(super) changes_before: u32,
    pub(super) ending: Ending,
}

pub(super) struct Machine {
    state: Mutex<State>,
    changed: Condvar,
}

struct State {
    disks: Vec<Disk>,
    random: Rng,
    /// Rises whenever a run ends. Handles of earlier runs no longer reach the disks.
    run: u64,
    is_running: bool,
    is_starting: bool,
    trap: Option<Trap>,
    ballot_latency: Duration,
}

#[derive(Default)]
struct Disk {
    condition: Condition,
    files: BTreeMap<Inode, Content>,
    inodes_used: Inode,
    names: BTreeMap<String, Inode>,
    durable_names: BTreeMap<String, Inode>,
    unsynced_entries: Vec<Entry>,
    /// The start of the names of the copy that is being filled.
    filling: Option<String>,
}

type Inode = u64;

/// A creation, or without an inode a removal.
struct Entry {
    name: String,
    inode: Option<Inode>,
}

#[derive(Default)]
struct Content {
    cached: Vec<u8>,
    durable: Vec<u8>,
    unsynced: Vec<Change>,
}

enum Change {
    /// Whole sectors, as they were in the cache after a write.
    Sectors {
        offset: usize,
        data: Vec<u8>,
    },
    Growth(usize),
    Truncation(usize),
}

/// Like `Vec::resize`, which is slow without optimization.
fn resize(bytes: &mut Vec<u8>, length: usize) {
    bytes.truncate(length);
    bytes.extend_from_slice(&vec![0; length - bytes.len()]);
}

fn overwrite(bytes: &mut Vec<u8>, data: &[u8], offset: usize) {
    let end = offset + data.len();
    if end > bytes.len() {
        resize(bytes, end);
    }
    bytes[offset..end].copy_from_slice(data);
}

impl Content {
    fn write(&mut self, data: &[u8], offset: usize) {
        let end = offset + data.len();
        if end > self.cached.len() {
            self.unsynced.push(Change::Growth(end));
        }
        overwrite(&mut self.cached, data, offset);
        let sectors = offset - offset % SECTOR_BYTES..end.next_multiple_of(SECTOR_BYTES).min(self.cached.len());
        self.unsynced.push(Change::Sectors { offset: sectors.start, data: self.cached[sectors].to_vec() });
    }

    fn set_length(&mut self, length: usize) {
        resize(&mut self.cached, length);
        self.unsynced.push(Change::Truncation(length));
    }

    /// Makes those unsynced changes durable that survive, and forgets the others.
    fn write_back(&mut self, survives: &mut dyn FnMut() -> bool) {
        let mut length = self.durable.len();
        for change in std::mem::take(&mut self.unsynced) {
            match change {
                Change::Sectors { offset, data } => {
                    for (number, sector) in data.chunks(SECTOR_BYTES).enumerate().filter(|_| survives()) {
                        overwrite(&mut self.durable, sector, offset + number * SECTOR_BYTES);
                    }
                }
                Change::Growth(end) if survives() => length = length.max(end),
                Change::Truncation(end) if survives() => {
                    self.durable.truncate(end);
                    length = end;
                }
                Change::Growth(_) | Change::Truncation(_) => {}
            }
        }
        resize(&mut self.durable, length);
    }
}

impl Disk {
    fn write_names_back(&mut self, survives: &mut dyn FnMut() -> bool) {
        for entry in std::mem::take(&mut self.unsynced_entries).into_iter().filter(|_| survives()) {
            match entry.inode {
                Some(inode) => self.durable_names.insert(entry.name, inode),
                None => self.durable_names.remove(&entry.name),
            };
        }
    }

    fn lose_power(&mut self, random: &mut Rng) {
        // With even chances alone, a transaction of many sectors would never survive as a whole, or lack just one of them.
        let percent = [0, 50, 50, 90, 99, 100][random.usize(..6)];
        let mut survives = || random.u32(..100) < percent;
        self.write_names_back(&mut survives);
        self.names = self.durable_names.clone();
        self.files.retain(|inode, _| self.names.values().any(|named| named == inode));
        for content in self.files.values_mut() {
            content.write_back(&mut survives);
            content.cached = content.durable.clone();
        }
    }

    fn content(&mut self, inode: Inode) -> &mut Content {
        self.files.get_mut(&inode).unwrap()
    }

    /// The newest file whose name ends like this.
    fn newest(&mut self, suffix: &str) -> &mut Content {
        let inodes = self.names.iter().filter(|(name, _)| name.ends_with(suffix)).map(|(_, inode)| *inode);
        let inode = inodes.max().unwrap();
        self.content(inode)
    }
}

impl State {
    fn end_run(&mut self, ending: Ending) {
        self.run += 1;
        self.is_running = false;
        self.trap = None;
        if ending == Ending::PowerCut {
            for disk in &mut self.disks {
                disk.lose_power(&mut self.random);
            }
        }
    }

    fn activity(&self, disk: usize, name: &str, offset: Option<u64>) -> Activity {
        let is_filling = self.disks[disk].filling.as_ref().is_some_and(|copy| name.starts_with(copy.as_str()));
        if is_filling {
            Activity::Refill
        } else if name == BALLOT {
            if self.is_starting { Activity::BallotOfStart } else { Activity::Ballot }
        } else if self.is_starting {
            Activity::Start
        } else if name.ends_with(DATABASE) {
            Activity::Checkpoint
        } else if name.ends_with(POSITION) || offset == Some(0) {
            Activity::JournalRestart
        } else {
            Activity::Commit
        }
    }
}

impl Machine {
    /// A machine that is off, with a mirror whose only copy is on disk 0.
    pub(super) fn new(disks: usize, seed: u64) -> Arc<Self> {
        let state = State {
            disks: (0..disks).map(|_| Disk::default()).collect(),
            random: Rng::with_seed(seed),
            run: 0,
            is_running: false,
            is_starting: false,
            trap: None,
            ballot_latency: Duration::ZERO,
        };
        let machine = Arc::new(Self { state: Mutex::new(state), changed: Condvar::new() });
        create_mirror(&machine.boot(&[]));
        machine.end_run(Ending::PowerCut);
        machine
    }

    fn state(&self) -> MutexGuard<'_, State> {
        self.state.lock().unwrap()
    }

    /// Begins a run, in which all disks work except the `absent` ones. Returns the sites of all disks.
    pub(super) fn boot(self: &Arc<Self>, absent: &[usize]) -> Vec<MirrorSite> {
        let mut state = self.state();
        assert!(!state.is_running, "the last run has not ended");
        state.is_running = true;
        state.is_starting = true;
        state.ballot_latency = Duration::ZERO;
        for (number, disk) in state.disks.iter_mut().enumerate() {
            disk.condition = if absent.contains(&number) { Condition::Dead } else { Condition::Working };
            disk.filling = None;
        }
        let site = |disk: usize| MirrorSite {
            label: format!("disk {disk}"),
            path: format!("/dev/null/disk-{disk}").into(),
            directory: Arc::new(ModelDirectory { machine: Arc::clone(self), run: state.run, disk }),
            site: site_on(disk),
        };
        (0..state.disks.len()).map(site).collect()
    }

    /// Also removes the trap. Returns false if that has already ended the run.
    pub(super) fn finish_start(&self) -> bool {
        let mut state = self.state();
        state.is_starting = false;
        state.trap = None;
        state.is_running
    }

    pub(super) fn set_trap(&self, trap: Trap) {
        self.state().trap = Some(trap);
    }

    pub(super) fn is_running(&self) -> bool {
        self.state().is_running
    }

    /// Returns false if a trap has already ended the run.
    pub(super) fn end_run(&self, ending: Ending) -> bool {
        let mut state = self.state();
        let was_running = state.is_running;
        if was_running {
            state.end_run(ending);
        }
        self.changed.notify_all();
        was_running
    }

    pub(super) fn set_condition(&self, disk: usize, condition: Condition) {
        self.state().disks[disk].condition = condition;
        self.changed.notify_all();
    }

    /// Makes each write and sync of a ballot take this long, until the run ends.
    pub(super) fn slow_down_ballots(&self, latency: Duration) {
        self.state().ballot_latency = latency;
    }

    /// The durable content of a file of the newest copy on this disk.
    pub(super) fn durable(&self, disk: usize, suffix: &str) -> Vec<u8> {
        self.state().disks[disk].newest(suffix).durable.clone()
    }

    /// Changes a file of the newest copy on this disk, both durably and in the cache.
    pub(super) fn edit(&self, disk: usize, suffix: &str, change: impl Fn(&mut Vec<u8>)) {
        let mut state = self.state();
        let content = state.disks[disk].newest(suffix);
        change(&mut content.cached);
        change(&mut content.durable);
    }

    pub(super) fn flip_bit(&self, disk: usize, suffix: &str, offset: usize) {
        self.edit(disk, suffix, |bytes| bytes[offset] ^= 4);
    }
}

#[derive(Clone)]
struct ModelDirectory {
    machine: Arc<Machine>,
    run: u64,
    disk: usize,
}

impl ModelDirectory {
    /// Waits while the disk is frozen. Fails if it is dead, or if the run has ended.
    fn reach(&self) -> io::Result<MutexGuard<'_, State>> {
        let is_frozen =
            |state: &mut State| state.run == self.run && state.disks[self.disk].condition == Condition::Frozen;
        let state = self.machine.changed.wait_while(self.machine.state(), is_frozen).unwrap();
        if state.run != self.run {
            return Err(io::Error::other("the run has ended"));
        }
        if state.disks[self.disk].condition == Condition::Dead {
            return Err(io::Error::other("the disk is dead"));
        }
        Ok(state)
    }

    fn read<T>(&self, work: impl FnOnce(&mut Disk) -> io::Result<T>) -> io::Result<T> {
        let mut state = self.reach()?;
        work(&mut state.disks[self.disk])
    }

    /// Changes the file with this name, unless the trap ends the run first.
    fn change<T>(
        &self,
        name: &str,
        offset: Option<u64>,
        work: impl FnOnce(&mut Disk) -> io::Result<T>,
    ) -> io::Result<T> {
        if name == BALLOT {
            let latency = self.reach()?.ballot_latency;
            thread::sleep(latency);
        }
        let mut state = self.reach()?;
        let activity = state.activity(self.disk, name, offset);
        if let Some(trap) = state.trap.filter(|trap| trap.activity == activity) {
            let Some(changes_before) = trap.changes_before.checked_sub(1) else {
                state.end_run(trap.ending);
                self.machine.changed.notify_all();
                return Err(io::Error::other("the run has ended"));
            };
            state.trap = Some(Trap { changes_before, ..trap });
        }
        work(&mut state.disks[self.disk])
    }

    fn has_ended(&self) -> bool {
        self.machine.state().run != self.run
    }

    /// The threads of a run that has ended still exist here, and would wait many seconds for a majority. So storing a ballot
    /// appears to work for them, although it changes nothing. Tests must not believe what such a run reports.
    fn succeed_after_end(&self, outcome: io::Result<()>) -> io::Result<()> {
        if self.has_ended() { Ok(()) } else { outcome }
    }

    fn handle(&self, name: &str, inode: io::Result<Inode>) -> io::Result<Arc<dyn StoredFile>> {
        // See `succeed_after_end`. No handle of that run gets as far as using its inode.
        let inode = if name == BALLOT && self.has_ended() { Inode::MAX } else { inode? };
        Ok(Arc::new(ModelFile { directory: self.clone(), name: name.to_owned(), inode }))
    }
}

impl Directory for ModelDirectory {
    fn prepare(&self) -> io::Result<()> {
        self.succeed_after_end(self.read(|_| Ok(())))
    }

    fn list(&self) -> io::Result<Vec<String>> {
        self.read(|disk| Ok(disk.names.keys().cloned().collect()))
    }

    fn open(&self, name: &str) -> io::Result<Arc<dyn StoredFile>> {
        let inode = self.read(|disk| disk.names.get(name).copied().ok_or_else(|| ErrorKind::NotFound.into()));
        self.handle(name, inode)
    }

    fn create(&self, name: &str) -> io::Result<Arc<dyn StoredFile>> {
        if let Some(copy) = name.strip_suffix(POSITION) {
            let mut state = self.reach()?;
            state.disks[self.disk].filling = Some(format!("{copy}."));
        }
        let inode = self.change(name, None, |disk| {
            if let Some(inode) = disk.names.get(name).copied() {
                disk.content(inode).set_length(0);
                return Ok(inode);
            }
            disk.inodes_used += 1;
            let inode = disk.inodes_used;
            disk.files.insert(inode, Content::default());
            disk.names.insert(name.to_owned(), inode);
            disk.unsynced_entries.push(Entry { name: name.to_owned(), inode: Some(inode) });
            Ok(inode)
        });
        self.handle(name, inode)
    }

    fn remove(&self, name: &str) -> io::Result<()> {
        // The trap ignores removals. They stay unsynced for long, so other cuts meet them.
        self.read(|disk| {
            if disk.names.remove(name).is_some() {
                disk.unsynced_entries.push(Entry { name: name.to_owned(), inode: None });
            }
            Ok(())
        })
    }

    fn sync(&self) -> io::Result<()> {
        let synced = self.read(|disk| {
            disk.write_names_back(&mut || true);
            Ok(())
        });
        self.succeed_after_end(synced)
    }

    fn space(&self) -> Option<Space> {
        let is_full = self.read(|disk| Ok(disk.condition == Condition::Full)).ok()?;
        Some(Space { free_bytes: if is_full { 0 } else { DISK_BYTES }, total_bytes: DISK_BYTES })
    }

    fn keep_reserve(&self) -> bool {
        self.space().is_some_and(|space| space.free_bytes > 0)
    }

    fn free_reserve(&self) -> bool {
        false
    }

    fn listen(&self) -> io::Result<UnixListener> {
        Err(ErrorKind::Unsupported.into())
    }
}

struct ModelFile {
    directory: ModelDirectory,
    name: String,
    inode: Inode,
}

impl ModelFile {
    fn finish(&self, outcome: io::Result<()>) -> io::Result<()> {
        if self.name == BALLOT { self.directory.succeed_after_end(outcome) } else { outcome }
    }

    fn check_room(&self, disk: &mut Disk, length: usize) -> io::Result<()> {
        if disk.condition == Condition::Full && length > disk.content(self.inode).cached.len() {
            return Err(ErrorKind::StorageFull.into());
        }
        Ok(())
    }
}

impl StoredFile for ModelFile {
    fn read(&self, buffer: &mut [u8], offset: u64) -> io::Result<()> {
        let offset = usize::try_from(offset).unwrap();
        self.finish(self.directory.read(|disk| {
            let rest = disk.content(self.inode).cached.get(offset..).unwrap_or_default();
            let mut found = rest[..rest.len().min(buffer.len())].to_vec();
            resize(&mut found, buffer.len());
            buffer.copy_from_slice(&found);
            Ok(())
        }))
    }

    fn read_cached(&self, buffer: &mut [u8], offset: u64) -> bool {
        let offset = usize::try_from(offset).unwrap();
        let mut state = self.directory.machine.state();
        if state.run != self.directory.run {
            return false;
        }
        let disk = &mut state.disks[self.directory.disk];
        if matches!(disk.condition, Condition::Dead | Condition::Frozen) {
            return false;
        }
        let Some(found) = disk.content(self.inode).cached.get(offset..offset + buffer.len()) else { return false };
        buffer.copy_from_slice(found);
        true
    }

    /// The kernel keeps unsynced pages, and all others equal the disk's.
    fn evict(&self, _offset: u64, _bytes: u64) {}

    fn write(&self, data: &[u8], offset: u64) -> io::Result<()> {
        if data.is_empty() {
            return Ok(());
        }
        let start = usize::try_from(offset).unwrap();
        self.finish(self.directory.change(&self.name, Some(offset), |disk| {
            self.check_room(disk, start + data.len())?;
            disk.content(self.inode).write(data, start);
            // A slot that was just written is short, unlike the zeros with which the file is created.
            let is_position = self.name.ends_with(POSITION) && data.len() < SECTOR_BYTES;
            if is_position && String::from_utf8_lossy(data).contains(r#""is_filled":true"#) {
                disk.filling = None;
            }
            Ok(())
        }))
    }

    fn set_length(&self, length: u64) -> io::Result<()> {
        self.directory.change(&self.name, Some(length), |disk| {
            let length = usize::try_from(length).unwrap();
            self.check_room(disk, length)?;
            disk.content(self.inode).set_length(length);
            Ok(())
        })
    }

    fn length(&self) -> io::Result<u64> {
        self.directory.read(|disk| Ok(disk.content(self.inode).cached.len() as u64))
    }

    fn sync(&self) -> io::Result<()> {
        self.finish(self.directory.change(&self.name, None, |disk| {
            disk.content(self.inode).write_back(&mut || true);
            if disk.names.get(&self.name) != Some(&self.inode) {
                return Err(io::Error::other("its file was removed or replaced"));
            }
            Ok(())
        }))
    }
}

#[test]
fn a_power_cut_tears_unsynced_writes_and_keeps_synced_ones() {
    let machine = Machine::new(1, 0);
    let mut was_torn = false;
    for _ in 0..30 {
        let sites = machine.boot(&[]);
        let file = sites[0].directory.create("file").unwrap();
        file.write(&[1; 4096], 0).unwrap();
        file.sync().unwrap();
        sites[0].directory.sync().unwrap();
        file.write(&[2; 4096], 0).unwrap();
        machine.end_run(Ending::PowerCut);
        assert!(file.write(&[3; 4096], 0).is_err());

        let found = machine.durable(0, "file");
        assert_eq!(found.len(), 4096);
        assert!(found.chunks(SECTOR_BYTES).all(|sector| sector == [1; SECTOR_BYTES] || sector == [2; SECTOR_BYTES]));
        was_torn |= found.contains(&1) && found.contains(&2);
    }
    assert!(was_torn);
}
