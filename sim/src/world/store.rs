//! How blobs on a simulated disk become visible and durable, and how they are damaged and removed. Records each change
//! in the history.

use lode_core::base::id::{OperationId, RequestId};
use lode_core::base::time::Instant;
use lode_core::data_server::messages::{DataInput, DiskFailure};

use super::World;
use super::disk::{Blob, Disk, DiskStep, File, Pending, WRITE_BACK};
use super::process::End;
use super::queue::Event;
use crate::base::chance::Purpose;
use crate::base::coverage::Point;
use crate::base::node::Node;
use crate::base::trace::MarkKind;
use crate::history::{Holding, HoldingEnd, NameId};
use crate::plan::kind::Kind;

impl World<'_> {
    /// The temporary file of an upload was synced, or the sync failed.
    pub(crate) fn file_synced(&mut self, node: Node, request: RequestId, commit: OperationId) {
        if self.sync_fails(node) {
            if let Some(data) = self.data_mut(node) {
                data.disk.temporary.remove(&request);
            }
            return self.feed_data(node, DataInput::Committed { commit, outcome: Err(write_error()) });
        }
        if let Some(file) = self.data_mut(node).and_then(|data| data.disk.temporary.get_mut(&request)) {
            file.synced = true;
        }
        self.disk_goes_on(node, DiskStep::Renamed { request, commit });
    }

    /// The file has got its final name and is now visible.
    pub(crate) fn file_renamed(&mut self, node: Node, request: RequestId, commit: OperationId) {
        let Some(file) = self.data_mut(node).and_then(|data| data.disk.temporary.remove(&request)) else { return };
        let holding = self.becomes_visible(node, file);
        let label = self.data_mut(node).and_then(|data| data.labels_to_come.remove(&request));
        if let Some(label) = label {
            self.note_label(node, file.name, label);
        }
        if self.process(node).power_fails_at_rename {
            return self.ends(node, End::PowerLost);
        }
        self.disk_goes_on(node, DiskStep::FolderSynced { commit, file, holding });
    }

    /// The folder was synced, so the file is now durable.
    pub(crate) fn folder_synced(&mut self, node: Node, commit: OperationId, file: File, holding: usize) {
        if self.sync_fails(node) {
            if let Some(blob) = self.data_mut(node).and_then(|data| data.disk.blobs.get_mut(&file.name)) {
                blob.is_doubtful = true;
            }
            return self.feed_data(node, DataInput::Committed { commit, outcome: Err(write_error()) });
        }
        self.becomes_durable(node, file, holding);
        self.feed_data(node, DataInput::Committed { commit, outcome: Ok(()) });
    }

    /// A blob was durably removed, or did not exist.
    pub(crate) fn blob_removed(&mut self, node: Node, removal: OperationId, name: NameId) {
        self.recoveries.removals.remove(&(node, self.process(node).run, name));
        if self.sync_fails(node) {
            return self.feed_data(node, DataInput::Removed { removal, outcome: Err(write_error()) });
        }
        let blob = self.data_mut(node).and_then(|data| data.disk.blobs.remove(&name));
        if let Some(blob) = blob {
            self.end_holding(node, blob.holding, HoldingEnd::Removed);
            if name.is_blob() {
                self.label_is_gone(node, name);
                self.watch_removal(node, &blob);
            }
        }
        self.feed_data(node, DataInput::Removed { removal, outcome: Ok(blob.is_some()) });
    }

    /// Adds the file to the visible blobs of the disk. Returns the index of its entry in the history.
    pub(crate) fn becomes_visible(&mut self, node: Node, file: File) -> usize {
        let now = self.now;
        self.note_written_back(node, file.name);
        let before = self.data(node).and_then(|data| data.disk.blobs.get(&file.name)).copied();
        if let Some(before) = before {
            self.end_holding(node, before.holding, HoldingEnd::Overwritten);
        }
        let durable_before = before.and_then(|blob| match blob.pending {
            None => Some((blob.file, blob.holding, blob.rotten)),
            Some(pending) => pending.before,
        });
        let holding = self.begin_holding(node, file);
        let pending = Some(Pending { since: now, before: durable_before });
        let stored_wall_us = self.wall_us(node);
        if let Some(data) = self.data_mut(node) {
            data.disk.blobs.insert(
                file.name,
                Blob { file, holding, pending, rotten: false, rot_found_at: None, is_doubtful: false, stored_wall_us },
            );
        }
        self.mark(node, MarkKind::Disk, || format!("{} is visible as content {}", file.name, file.content.0));
        holding
    }

    fn becomes_durable(&mut self, node: Node, file: File, holding: usize) {
        let now = self.now;
        let Some(entry) = self.history.holdings.get_mut(holding) else { return };
        entry.durable.get_or_insert(now);
        let rotten = entry.rotten.is_some();
        let Some(blob) = self.data_mut(node).and_then(|data| data.disk.blobs.get_mut(&file.name)) else { return };
        if blob.holding == holding {
            blob.pending = None;
        } else if let Some(Pending { before, .. }) = &mut blob.pending
            && before.is_none_or(|(_, durable, _)| durable < holding)
        {
            // The file was overwritten in the meantime. A power loss would now bring it back, unless a later file is
            // already durable.
            *before = Some((File { synced: true, ..file }, holding, rotten));
        }
        self.mark(node, MarkKind::Disk, || format!("{} is durable as content {}", file.name, file.content.0));
    }

    /// Power loss: recent renames that were not synced may be undone, and files that were not synced may be damaged.
    pub(crate) fn lose_what_was_not_synced(&mut self, node: Node) {
        let now = self.now;
        let Some(data) = self.data(node) else { return };
        if data.disk.temporary.values().any(|file| !file.synced) {
            self.hit(Point::FaultTornWrite);
        }
        let Some(data) = self.data(node) else { return };
        let pending: Vec<(NameId, Blob, Pending)> = data
            .disk
            .blobs
            .iter()
            .filter_map(|(name, blob)| blob.pending.map(|pending| (*name, *blob, pending)))
            .filter(|(_, _, pending)| now - pending.since < WRITE_BACK)
            .collect();
        for (name, blob, pending) in pending {
            let chance = self.chance.stream(node, Purpose::Damage);
            let (is_undone, is_torn) = (chance.bool(), chance.bool());
            if is_undone {
                self.hit(Point::FaultRenameLost);
                self.undo_rename(node, name, &blob, pending);
                continue;
            }
            if !blob.file.synced && is_torn {
                self.rot(node, name);
            }
            // Everything that is on the disk after a power loss is durable.
            self.stays(node, name, now);
        }
    }

    /// A data server that starts syncs everything that it finds on its disk. If the sync fails, the server exits with
    /// an error (returns `false`), and starts again when the sync can succeed. Other kinds of servers have nothing to
    /// sync.
    pub(crate) fn syncs_what_is_there(&mut self, node: Node) -> bool {
        let Some(data) = self.data(node).filter(|_| matches!(node, Node::Data(_))) else { return true };
        let pending = data.disk.blobs.iter().filter(|(_, blob)| blob.pending.is_some() || blob.is_doubtful);
        let pending: Vec<NameId> = pending.map(|(name, _)| *name).collect();
        if self.sync_fails(node) {
            self.hit(Point::StartWithoutSync);
            return false;
        }
        let now = self.now;
        for name in pending {
            self.note_written_back(node, name);
            self.stays(node, name, now);
        }
        true
    }

    /// Marks a blob as durable if the kernel has written it back by itself, without a sync.
    fn note_written_back(&mut self, node: Node, name: NameId) {
        let blob = self.data(node).and_then(|data| data.disk.blobs.get(&name));
        let pending = blob.filter(|blob| blob.is_durable(self.now)).and_then(|blob| blob.pending);
        if let Some(pending) = pending {
            self.stays(node, name, pending.since + WRITE_BACK);
        }
    }

    /// Marks a visible blob as durable since this time, whether or not its folder was synced.
    fn stays(&mut self, node: Node, name: NameId, since: Instant) {
        let Some(blob) = self.data_mut(node).and_then(|data| data.disk.blobs.get_mut(&name)) else { return };
        (blob.pending, blob.is_doubtful) = (None, false);
        let holding = blob.holding;
        if let Some(entry) = self.history.holdings.get_mut(holding) {
            entry.durable.get_or_insert(since);
        }
    }

    fn undo_rename(&mut self, node: Node, name: NameId, blob: &Blob, pending: Pending) {
        self.end_holding(node, blob.holding, HoldingEnd::PowerLost);
        let now = self.now;
        if let Some(data) = self.data_mut(node) {
            data.disk.blobs.remove(&name);
        }
        let Some((file, _, rotten)) = pending.before else { return };
        let holding = self.begin_holding(node, file);
        if let Some(entry) = self.history.holdings.get_mut(holding) {
            entry.durable = Some(now);
            entry.rotten = rotten.then_some(now);
        }
        if let Some(data) = self.data_mut(node) {
            let stored_wall_us = blob.stored_wall_us;
            data.disk.blobs.insert(
                name,
                Blob { file, holding, pending: None, rotten, rot_found_at: None, is_doubtful: false, stored_wall_us },
            );
        }
    }

    /// Replaces the disk by an empty one.
    pub(crate) fn blank_disk(&mut self, node: Node) {
        let Some(data) = self.data_mut(node) else { return };
        let blank = Disk::new(data.disk.total_bytes);
        let blobs = std::mem::replace(&mut data.disk, blank).blobs;
        for blob in blobs.into_values() {
            self.end_holding(node, blob.holding, HoldingEnd::DiskBlanked);
        }
    }

    /// Flips a bit in a random blob.
    pub(crate) fn some_blob_rots(&mut self, node: Node) {
        let names: Vec<NameId> =
            self.data(node).map(|data| data.disk.blobs.keys().copied().collect()).unwrap_or_default();
        if let Some(name) = self.chance.stream(node, Purpose::Damage).choice(names) {
            self.hit(Point::FaultBitRot);
            self.rot(node, name);
        }
    }

    fn rot(&mut self, node: Node, name: NameId) {
        let now = self.now;
        let Some(blob) = self.data_mut(node).and_then(|data| data.disk.blobs.get_mut(&name)) else { return };
        blob.rotten = true;
        let holding = blob.holding;
        if let Some(entry) = self.history.holdings.get_mut(holding) {
            entry.rotten.get_or_insert(now);
        }
        self.mark(node, MarkKind::Disk, || format!("{name} is damaged"));
    }

    /// The server has found the flipped bit, and no longer treats the blob as intact.
    pub(super) fn rot_is_found(&mut self, node: Node, name: NameId) {
        let now = self.now;
        if let Some(blob) = self.data_mut(node).and_then(|data| data.disk.blobs.get_mut(&name)) {
            blob.rot_found_at = blob.rot_found_at.or(blob.rotten.then_some(now));
        }
    }

    fn begin_holding(&mut self, node: Node, file: File) -> usize {
        let File { name, content, .. } = file;
        let from = self.now;
        // Two servers that share an address also share their entries in the history, because other nodes cannot tell
        // them apart.
        let node = self.twins.get(&node).copied().unwrap_or(node);
        let holding = Holding { node, name, content, from, durable: None, until: None, ended_by: None, rotten: None };
        self.history.holdings.push(holding);
        self.history.holdings.len() - 1
    }

    fn end_holding(&mut self, node: Node, holding: usize, end: HoldingEnd) {
        let now = self.now;
        let Some(entry) = self.history.holdings.get_mut(holding) else { return };
        entry.until = Some(now);
        entry.ended_by = Some(end);
        let (name, content) = (entry.name, entry.content);
        self.mark(node, MarkKind::Disk, || format!("{name} is no longer content {}: {end:?}", content.0));
    }

    pub(super) fn sync_fails(&mut self, node: Node) -> bool {
        let fails = self.faults.on(Kind::DiskWriteError, node);
        if fails {
            self.hit(Point::FaultDiskSync);
        }
        fails
    }

    fn disk_goes_on(&mut self, node: Node, step: DiskStep) {
        let (at, run) = (self.now + self.disk_delay(node), self.process(node).run);
        self.queue.push(at, Event::Disk { node, run, step });
    }
}

pub(super) fn write_error() -> DiskFailure {
    DiskFailure::Write { reason: "EIO".to_owned() }
}
