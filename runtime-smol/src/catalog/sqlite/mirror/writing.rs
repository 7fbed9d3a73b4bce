//! Queues SQLite's writes for all copies in one order, and waits for the members when SQLite needs that.
//!
//! No member is read before it has carried out the writes that the reader depends on:
//! - Other connections learn of new frames in the journal only after the commit's sync.
//! - They learn of pages that a checkpoint has copied only after its end, at which `vfs.rs` settles the file.
//! - A connection that reads what it has written itself settles the file first.

use std::io;
use std::sync::atomic::Ordering;
use std::sync::{Arc, MutexGuard};
use std::time::Instant;

use lode_core::catalog::mirror::{CopyId, JOURNAL_HEADER_BYTES, Lag, MirrorStatus, salts_in};

use super::file::{Fault, Health, OpenFile, Part, Provider};
use super::index::{HeldLocks, IndexMemory, LockRequest, Owner};
use super::lane::{Batch, OnFullDisk, Step};
use super::shared::{Shared, Stage, State};

/// A connection waits for the members after so many bytes. It is less than any reserve, so the writes that are queued when a
/// disk fills up still fit.
const MOST_UNSETTLED_BYTES: usize = 1 << 20;

/// A copy that is being filled is given up if this much is queued for it.
const MOST_QUEUED_BYTES: usize = 32 << 20;

/// A mirror in this process. Dropping it stops the mirror.
pub(super) struct LocalMirror(pub(super) Arc<Shared>);

impl Provider for LocalMirror {
    fn open(&self, part: Part) -> io::Result<Box<dyn OpenFile>> {
        Ok(Box::new(LocalFile::new(&self.0, part, Owner::ThisProcess)))
    }

    fn index(&self) -> &IndexMemory {
        &self.0.index
    }

    fn health(&self) -> Health {
        self.0.health()
    }

    fn scrub(&self) -> Result<bool, Fault> {
        self.0.scrub()
    }

    fn status(&self) -> Option<MirrorStatus> {
        Some(self.0.status())
    }
}

impl Drop for LocalMirror {
    fn drop(&mut self) {
        self.0.stop();
    }
}

pub(super) struct LocalFile {
    shared: Arc<Shared>,
    part: Part,
    locks: HeldLocks,
    unsettled: Option<Unsettled>,
}

/// The writes of a connection that it has not waited for.
struct Unsettled {
    /// They are in later batches than this one.
    after_batch: u64,
    bytes: usize,
}

impl LocalFile {
    pub(super) fn new(shared: &Arc<Shared>, part: Part, owner: Owner) -> Self {
        Self { shared: Arc::clone(shared), part, locks: HeldLocks::new(owner), unsettled: None }
    }

    /// Queues a change of the file, and waits if enough has been queued.
    fn change(&mut self, step: Step) -> Result<(), Fault> {
        let shared = Arc::clone(&self.shared);
        let mut state = shared.state();
        if state.end.is_some() {
            return Err(Fault::Failed);
        }
        if shared.lacks_quorum(&state) {
            return Err(Fault::NoQuorum);
        }
        // SQLite does not ask whether the last pages of a checkpoint have arrived. So near a full disk, each is awaited alone.
        let is_awaited = self.part == Part::Database && state.is_nearly_full(shared.length(Part::Journal));
        if is_awaited {
            shared.dispatch(&mut state, self.part);
        }
        let unsettled = self.unsettled.get_or_insert(Unsettled { after_batch: state.last_batch, bytes: 0 });
        if let Step::Write { data, .. } = &step {
            unsettled.bytes += data.len();
        }
        let has_queued_enough = unsettled.bytes >= MOST_UNSETTLED_BYTES;
        shared.queue(&mut state, self.part, step);
        if is_awaited {
            shared.dispatch_as(&mut state, self.part, OnFullDisk::Refuse);
        }
        if is_awaited || has_queued_enough { self.settle_with(&shared, state).map(drop) } else { Ok(()) }
    }

    fn settle_with<'a>(
        &mut self,
        shared: &'a Arc<Shared>,
        state: MutexGuard<'a, State>,
    ) -> Result<MutexGuard<'a, State>, Fault> {
        let unsettled = self.unsettled.take();
        let mut state = shared.await_members(state, self.part)?;
        let Some(Unsettled { after_batch, .. }) = unsettled else { return Ok(state) };
        let refusing = state.members().filter(|copy| copy.lanes[self.part].refused > Some(after_batch));
        let refusing: Vec<CopyId> = refusing.map(|copy| copy.files.id).collect();
        if refusing.is_empty() {
            return Ok(state);
        }
        // If all disks are nearly full, dropping members would gain little room and lose the redundancy.
        let has_reserve = |site| state.sites.get(site).is_some_and(|worker| worker.has_reserve);
        if !state.members().any(|copy| !refusing.contains(&copy.files.id) && has_reserve(&copy.files.site)) {
            return Err(Fault::Full);
        }
        for copy in refusing {
            shared.fail_copy(&mut state, copy, "its disk is full");
        }
        Ok(state)
    }
}

impl OpenFile for LocalFile {
    fn read(&mut self, buffer: &mut [u8], offset: u64) -> Result<usize, Fault> {
        self.settle()?;
        self.shared.read(self.part, buffer, offset)
    }

    fn write(&mut self, data: &[u8], offset: u64) -> Result<(), Fault> {
        self.change(Step::Write { offset, data: data.to_vec() })
    }

    fn truncate(&mut self, length: u64) -> Result<(), Fault> {
        self.change(Step::Truncate(length))?;
        self.settle()
    }

    fn settle(&mut self) -> Result<(), Fault> {
        if self.unsettled.is_none() {
            return Ok(());
        }
        let shared = Arc::clone(&self.shared);
        self.settle_with(&shared, shared.state()).map(drop)
    }

    fn sync(&mut self) -> Result<(), Fault> {
        let shared = Arc::clone(&self.shared);
        let mut state = shared.state();
        if std::mem::take(&mut state.has_unsynced_writes[self.part]) {
            state.pending[self.part].push(Step::Sync);
        }
        let state = self.settle_with(&shared, state)?;
        shared.await_quorum(state)
    }

    fn length(&mut self) -> Result<u64, Fault> {
        Ok(self.shared.length(self.part))
    }

    fn lock(&mut self, request: LockRequest) -> Result<(), Fault> {
        self.shared.locks.change(&mut self.locks, request)
    }
}

impl Drop for LocalFile {
    fn drop(&mut self) {
        // Releasing cannot fail.
        _ = self.lock(LockRequest::RELEASE_ALL);
    }
}

impl Shared {
    /// Queues a write or a truncation for all copies.
    pub(super) fn queue(self: &Arc<Self>, state: &mut State, part: Part, step: Step) {
        let mut new_salts = None;
        let changed = match &step {
            Step::Write { offset, data } => {
                let end = offset + data.len() as u64;
                self.lengths[part].fetch_max(end, Ordering::AcqRel);
                new_salts = data.first_chunk::<JOURNAL_HEADER_BYTES>().map(salts_in);
                *offset..end
            }
            Step::Truncate(length) => {
                self.lengths[part].store(*length, Ordering::Release);
                *length..u64::MAX
            }
            Step::Sync
            | Step::SetGeneration { .. }
            | Step::MarkFilled
            | Step::MarkDamaged
            | Step::ReportRepair { .. } => {
                unreachable!("these do not change the file")
            }
        };
        state.watches.iter().for_each(|watch| watch.note_change(part, &changed));
        state.has_unsynced_writes[part] = true;
        if part == Part::Database || changed.start > 0 {
            return state.pending[part].push(step);
        }

        // SQLite restarts the journal only when the database file has all of it durably. The position says so first, because the
        // old journal is no longer valid once its header is touched. The restart has a batch of its own, so that a member which
        // refuses an earlier write does not skip it.
        self.dispatch(state, part);
        state.generation += 1;
        self.set_salts(new_salts);
        let generation = state.generation;
        state.pending.journal.extend([Step::SetGeneration { generation, salts: None }, step]);
        if new_salts.is_some() {
            state.pending.journal.extend([Step::Sync, Step::SetGeneration { generation, salts: new_salts }]);
        }
    }

    /// Hands the pending steps to the lanes.
    pub(super) fn dispatch(self: &Arc<Self>, state: &mut State, part: Part) {
        // SQLite relies on the journal only after a sync, which reports a refusal.
        let on_full_disk = if part == Part::Journal { OnFullDisk::Refuse } else { OnFullDisk::Fail };
        self.dispatch_as(state, part, on_full_disk);
    }

    fn dispatch_as(self: &Arc<Self>, state: &mut State, part: Part, on_full_disk: OnFullDisk) {
        let steps = std::mem::take(&mut state.pending[part]);
        if steps.is_empty() {
            return;
        }
        state.send_batch(part, steps, on_full_disk, |_| true);
        let mut filling = state.copies.values().filter(|copy| copy.stage == Stage::Filling);
        if let Some(id) =
            filling.find(|copy| copy.lanes[part].queued_bytes > MOST_QUEUED_BYTES).map(|copy| copy.files.id)
        {
            self.fail_copy(state, id, "its disk cannot keep up with the writes");
        }
    }

    /// Sends steps to some of the copies, behind all that is queued for the file.
    pub(super) fn send_to(self: &Arc<Self>, state: &mut State, copies: &[CopyId], part: Part, steps: Vec<Step>) {
        self.dispatch(state, part);
        state.send_batch(part, steps, OnFullDisk::Fail, |id| copies.contains(&id));
    }

    /// Waits until all members have carried out what was queued for this file so far. Drops those that take too long.
    pub(super) fn await_members<'a>(
        self: &Arc<Self>,
        mut state: MutexGuard<'a, State>,
        part: Part,
    ) -> Result<MutexGuard<'a, State>, Fault> {
        self.dispatch(&mut state, part);
        let goal = state.last_batch;
        let began = Instant::now();
        let mut fastest = None;
        loop {
            if state.end.is_some() {
                return Err(Fault::Failed);
            }
            let awaited = state.copies.values().filter(|copy| copy.stage != Stage::Filling);
            let behind: Vec<_> = awaited.filter(|copy| !copy.lanes[part].has_finished(goal)).collect();
            if behind.is_empty() {
                return Ok(state);
            }
            let mut too_slow = None;
            if state.members().any(|copy| copy.lanes[part].has_finished(goal)) {
                let waited = began.elapsed();
                let fastest = *fastest.get_or_insert(waited);
                too_slow = behind.into_iter().find_map(|copy| {
                    let lag = Lag {
                        fastest,
                        last_progress: copy.lanes[part].progressed_at.saturating_duration_since(began),
                        other_members: state.members().filter(|other| other.files.id != copy.files.id).count(),
                        idle_before: copy.idle_before,
                    };
                    (waited >= lag.limit()).then_some(copy.files.id)
                });
            }
            match too_slow {
                Some(copy) => {
                    let reason = format!("its disk has not finished a write in {:.1} s", began.elapsed().as_secs_f64());
                    self.fail_copy(&mut state, copy, &reason);
                }
                None => state = self.wait(state),
            }
        }
    }

    /// Waits until a majority of the disks knows that the dropped members are stale.
    fn await_quorum(&self, mut state: MutexGuard<'_, State>) -> Result<(), Fault> {
        loop {
            if state.end.is_some() {
                return Err(Fault::Failed);
            }
            if !state.is_blocked() {
                return Ok(());
            }
            if self.lacks_quorum(&state) {
                return Err(Fault::NoQuorum);
            }
            state = self.wait(state);
        }
    }

    pub(super) fn mark_damaged(self: &Arc<Self>) -> Result<(), Fault> {
        let mut state = self.state();
        // A read-only mirror has opened one copy. The absent ones may be intact, and can repair it later.
        if state.membership.is_none() {
            return Ok(());
        }
        self.dispatch(&mut state, Part::Journal);
        state.pending.journal.push(Step::MarkDamaged);
        self.await_members(state, Part::Journal).map(drop)
    }
}

impl State {
    fn send_batch(
        &mut self,
        part: Part,
        steps: Vec<Step>,
        on_full_disk: OnFullDisk,
        is_target: impl Fn(CopyId) -> bool,
    ) {
        self.last_batch += 1;
        let batch = Arc::new(Batch { number: self.last_batch, steps, on_full_disk });
        for copy in self.copies.values_mut().filter(|copy| is_target(copy.files.id)) {
            let lanes = &mut copy.lanes;
            if lanes.database.is_idle() && lanes.journal.is_idle() {
                copy.idle_before = lanes.database.progressed_at.max(lanes.journal.progressed_at).elapsed();
            }
            lanes[part].send(&batch);
        }
    }
}
