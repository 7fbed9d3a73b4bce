//! A lane is the queue and the thread that write one file of one copy.
//!
//! The two files of a copy have separate lanes, so that a commit does not wait behind the long sync of a checkpoint.

use std::collections::VecDeque;
use std::io;
use std::sync::{Arc, mpsc};
use std::thread;
use std::time::{Duration, Instant};

use lode_core::catalog::mirror::{Position, Room};

use super::file::Part;
use super::reading::CopyFiles;
use super::records::RecordFile;
use super::shared::{Shared, Stage};
use super::storage::is_lack_of_room;

#[derive(Debug)]
pub(super) enum Step {
    Write {
        offset: u64,
        data: Vec<u8>,
    },
    Truncate(u64),
    Sync,
    /// The next three change the copy's position durably, and are only for the journal's lane.
    SetGeneration {
        generation: u64,
        salts: Option<[u8; 8]>,
    },
    MarkFilled,
    MarkDamaged,
    /// Reports that the earlier steps of the batch have repaired this many pages. It is not reached if one of them fails.
    ReportRepair {
        pages: u64,
    },
}

/// Steps that are handed to the lanes together.
#[derive(Debug)]
pub(super) struct Batch {
    /// Rises with each batch of the mirror.
    pub(super) number: u64,
    pub(super) steps: Vec<Step>,
    pub(super) on_full_disk: OnFullDisk,
}

impl Batch {
    fn bytes(&self) -> usize {
        self.steps.iter().map(|step| if let Step::Write { data, .. } = step { data.len() } else { 0 }).sum()
    }
}

/// What becomes of a member that has no room for a batch, even without its reserve.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum OnFullDisk {
    /// It skips the rest of the batch. SQLite hears of that in time, and does not rely on these writes.
    Refuse,
    Fail,
}

/// The mirror's view of a lane. Dropping it ends the thread.
pub(super) struct Lane {
    batches: mpsc::Sender<Arc<Batch>>,
    /// The numbers of the batches that it has not finished.
    unfinished: VecDeque<u64>,
    /// The number of the last batch that it has refused.
    pub(super) refused: Option<u64>,
    pub(super) queued_bytes: usize,
    /// When it last finished a batch, or got one while it was idle.
    pub(super) progressed_at: Instant,
}

/// A copy's position, and the file that holds it.
pub(super) struct StoredPosition {
    pub(super) file: RecordFile,
    pub(super) position: Position,
}

impl Lane {
    /// The journal's lane gets the `position`.
    pub(super) fn spawn(
        shared: &Arc<Shared>,
        copy: &Arc<CopyFiles>,
        part: Part,
        position: Option<StoredPosition>,
    ) -> io::Result<Self> {
        let (batches, received) = mpsc::channel();
        let worker = Worker { shared: Arc::clone(shared), copy: Arc::clone(copy), part, position };
        thread::Builder::new().name("catalog-copy".to_owned()).spawn(move || worker.run(&received))?;
        Ok(Self { batches, unfinished: VecDeque::new(), refused: None, queued_bytes: 0, progressed_at: Instant::now() })
    }

    pub(super) fn send(&mut self, batch: &Arc<Batch>) {
        if self.is_idle() {
            self.progressed_at = Instant::now();
        }
        self.unfinished.push_back(batch.number);
        self.queued_bytes += batch.bytes();
        // The thread ends early only after it has reported a failure.
        _ = self.batches.send(Arc::clone(batch));
    }

    pub(super) fn is_idle(&self) -> bool {
        self.unfinished.is_empty()
    }

    /// Whether it has finished all of its batches up to this number.
    pub(super) fn has_finished(&self, number: u64) -> bool {
        self.unfinished.front().is_none_or(|next| *next > number)
    }

    /// For how long it has had work without finishing any.
    pub(super) fn standstill(&self) -> Duration {
        if self.is_idle() { Duration::ZERO } else { self.progressed_at.elapsed() }
    }
}

struct Worker {
    shared: Arc<Shared>,
    copy: Arc<CopyFiles>,
    part: Part,
    position: Option<StoredPosition>,
}

enum StepError {
    NoRoom(io::Error),
    Failed(io::Error),
}

impl Worker {
    fn run(mut self, batches: &mpsc::Receiver<Arc<Batch>>) {
        while let Ok(batch) = batches.recv() {
            let outcome = batch.steps.iter().try_for_each(|step| self.carry_out(step));
            if !self.report(&batch, outcome) {
                return;
            }
        }
    }

    fn carry_out(&mut self, step: &Step) -> Result<(), StepError> {
        let file = &self.copy.files[self.part];
        match step {
            Step::Write { offset, data } => self.with_room(|| file.write(data, *offset)),
            Step::Truncate(length) => self.with_room(|| file.set_length(*length)),
            // A sync is never repeated. Linux reports lost pages once, and a second sync would succeed without them.
            Step::Sync => file.sync().map_err(StepError::Failed),
            Step::SetGeneration { generation, salts } => self.change_position(|position| {
                position.generation = *generation;
                position.salts = *salts;
            }),
            Step::MarkFilled => self.change_position(|position| position.is_filled = true),
            Step::MarkDamaged => self.change_position(|position| position.is_damaged = true),
            Step::ReportRepair { pages } => {
                let label = &self.copy.label;
                tracing::warn!(pages, "a damaged page of the catalog in {label} was repaired from another copy");
                self.shared.state().repairs.repaired_pages += pages;
                Ok(())
            }
        }
    }

    fn change_position(&mut self, change: impl FnOnce(&mut Position)) -> Result<(), StepError> {
        let Some(stored) = &mut self.position else { unreachable!("only the journal's lane gets such steps") };
        change(&mut stored.position);
        stored.file.store(&stored.position).map_err(StepError::Failed)
    }

    /// Repeats a write without the reserve if the disk is full.
    fn with_room(&self, write: impl Fn() -> io::Result<()>) -> Result<(), StepError> {
        let mut outcome = write();
        if outcome.as_ref().is_err_and(is_lack_of_room) {
            if self.copy.directory.free_reserve() {
                tracing::warn!("the disk with the catalog's copy in {} is full", self.copy.label);
            }
            self.shared.note_room(&mut self.shared.state(), self.copy.site, Room::Short);
            outcome = write();
        }
        outcome
            .map_err(|error| if is_lack_of_room(&error) { StepError::NoRoom(error) } else { StepError::Failed(error) })
    }

    /// Returns whether the copy is still in use.
    fn report(&self, batch: &Batch, outcome: Result<(), StepError>) -> bool {
        let mut state = self.shared.state();
        let Some(copy) = state.copies.get_mut(&self.copy.id) else { return false };
        let is_filling = copy.stage == Stage::Filling;
        let may_refuse = batch.on_full_disk == OnFullDisk::Refuse && copy.stage == Stage::Member;
        copy.idle_before = Duration::ZERO;
        let lane = &mut copy.lanes[self.part];
        match outcome {
            Ok(()) => {}
            Err(StepError::NoRoom(_)) if may_refuse => lane.refused = Some(batch.number),
            Err(StepError::NoRoom(error) | StepError::Failed(error)) => {
                self.shared.fail_copy(&mut state, self.copy.id, &format!("a write has failed ({error})"));
                return false;
            }
        }
        lane.unfinished.pop_front();
        lane.queued_bytes -= batch.bytes();
        lane.progressed_at = Instant::now();
        // A commit waits for all members, so waking it earlier would only cost CPU time.
        let mut awaited = state.copies.values().filter(|copy| copy.stage != Stage::Filling);
        let is_last = awaited.all(|copy| copy.lanes[self.part].has_finished(batch.number));
        drop(state);
        if is_last || is_filling {
            self.shared.notify();
        }
        true
    }
}
