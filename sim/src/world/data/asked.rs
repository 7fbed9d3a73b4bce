//! Data server operations that cover many blobs, and the commands of operators. Does what
//! `runtime-smol/src/disk/bulk.rs` and `scrub.rs` do.

use std::time::Duration;

use lode_core::catalog::stale::{CatalogId, remember};
use lode_core::cluster::inventory::{
    CommittedBlob, FullEntry, FullPage, InventoryEntry, InventoryPage, InventoryQuery,
};
use lode_core::cluster::wire::DiskFault;
use lode_core::data_server::messages::{Checked, Counts, DataInput, DataResponse, DescribedPage, DiskFailure};
use lode_core::data_server::scrub::{SCRUB_PAGE, ScrubPart, ScrubPlace, ScrubRecord};
use lode_core::http::refusal::Refusal;
use lode_core::object::{BlobId, VersionLabel};

use super::World;
use crate::base::coverage::Point;
use crate::base::node::Node;
use crate::base::trace::MarkKind;
use crate::history::NameId;
use crate::plan::kind::Kind;
use crate::world::catalog::wall_time;
use crate::world::disk::{Blob, BulkStep, DiskStep};
use crate::world::exchange::{Answer, ExchangeId};

/// How many bytes of a file a scrub reads at a time. Same as `PART_BYTES` in the runtime.
const PART_BYTES: u64 = 1 << 20;

/// The folder that holds all blobs of a simulated disk: the first one that the runtime uses for blobs.
const FOLDER: u16 = 256;

impl World<'_> {
    pub(super) fn disk_works_much(&mut self, node: Node, step: BulkStep) {
        self.disk_works(node, DiskStep::Bulk(Box::new(step)));
    }

    /// The disk has finished an operation over many blobs.
    pub(super) fn bulk_done(&mut self, node: Node, step: BulkStep) {
        let is_readable = !self.faults.on(Kind::DiskReadError, node);
        let unreadable = || DiskFailure::Read { reason: "EIO".to_owned() };
        let input = match step {
            BulkStep::Check { check, blobs } => {
                let outcome = if is_readable {
                    Ok(Checked { held: self.look_at_blobs(node, &blobs), damaged: Vec::new() })
                } else {
                    Err(unreadable())
                };
                DataInput::Checked { check, outcome }
            }
            BulkStep::Label { blobs } => {
                if is_readable {
                    self.look_at_blobs(node, &blobs);
                }
                return;
            }
            BulkStep::List { list, query } => {
                let page = self.inventory(node, query);
                DataInput::Listed { list, outcome: if is_readable { Ok(page) } else { Err(unreadable()) } }
            }
            BulkStep::Describe { describe, query } => {
                let page = DescribedPage { page: self.full_inventory(node, query), damaged: Vec::new() };
                DataInput::Described { describe, outcome: if is_readable { Ok(page) } else { Err(unreadable()) } }
            }
            BulkStep::KeepDraining { keep, draining } => {
                let outcome = if self.sync_fails(node) { Err(super::super::store::write_error()) } else { Ok(()) };
                if let Some(data) = self.data_mut(node).filter(|_| outcome.is_ok()) {
                    data.disk.draining = draining;
                }
                self.mark(node, MarkKind::Disk, || format!("draining: {draining}"));
                DataInput::DrainingKept { keep, outcome }
            }
            BulkStep::Count { count } => {
                let outcome = if is_readable { Ok(self.count(node)) } else { Err(unreadable()) };
                DataInput::Counted { count, outcome }
            }
            BulkStep::FindFiles { find, after } => {
                let files = self.files_behind(node, after.as_ref());
                DataInput::FilesFound { find, outcome: if is_readable { Ok(files) } else { Err(unreadable()) } }
            }
            BulkStep::ReadPart { read, place, from } => {
                let outcome = if is_readable { self.read_part(node, &place, from) } else { Err(unreadable()) };
                DataInput::PartRead { read, outcome }
            }
            BulkStep::ExchangeCommits { exchange, catalog, told } => {
                return self.commits_exchanged(node, exchange, catalog, &told);
            }
        };
        self.feed_data(node, input);
    }

    /// Adds these commits to what the server remembers about a catalog, and answers with the result.
    fn commits_exchanged(&mut self, node: Node, exchange: ExchangeId, catalog: CatalogId, told: &[BlobId]) {
        let is_readable = !self.faults.on(Kind::DiskReadError, node);
        let is_kept = is_readable && (told.is_empty() || !self.sync_fails(node));
        let Some(data) = self.data_mut(node).filter(|_| is_kept) else {
            let refusal = Refusal::DiskFailed { reason: "EIO".to_owned() };
            return self.answer(exchange, Answer::Refused(refusal));
        };
        let commits = data.disk.commits.entry(catalog).or_default();
        *commits = remember(commits, told);
        let known = DataResponse::Held(commits.clone());
        self.answer(exchange, Answer::OfDataServer(Box::new(known)));
    }

    /// Returns which of these blobs are on the disk. A blob without a label gets one, unless the disk has failed: then
    /// nothing is written to it until the server restarts. This check does not find flipped bits, because it does not
    /// read the middle of the files.
    fn look_at_blobs(&mut self, node: Node, blobs: &[CommittedBlob]) -> Vec<BlobId> {
        let machine = self.data(node).and_then(|data| data.machine.as_ref());
        let has_failed = machine.is_some_and(|machine| machine.disk_trouble() == Some(DiskFault::Broken));
        let can_write = !self.faults.on(Kind::DiskWriteError, node);
        let numbered: Vec<_> = blobs.iter().map(|blob| (*blob, self.known_blob(&blob.blob.name()))).collect();
        let Some(data) = self.data_mut(node) else { return Vec::new() };
        let (mut held, mut unlabeled) = (Vec::new(), Vec::new());
        for (committed, name) in numbered {
            let Some(name) = name.filter(|name| data.disk.blobs.contains_key(name)) else { continue };
            held.push(committed.blob);
            if data.disk.labels.contains_key(&name) {
                continue;
            }
            if can_write && !has_failed {
                data.disk.labels.insert(name, committed.label());
            } else {
                unlabeled.push(committed);
            }
        }
        if !unlabeled.is_empty() {
            self.feed_data(node, DataInput::LabelsFailed { blobs: unlabeled });
        }
        held
    }

    /// Whether one of these blobs is on the disk without a label.
    pub(crate) fn lacks_label(&self, node: Node, blobs: &[BlobId]) -> bool {
        let Some(disk) = self.data(node).map(|data| &data.disk) else { return false };
        let mut names = blobs.iter().filter_map(|blob| self.known_blob(&blob.name()));
        names.any(|name| disk.blobs.contains_key(&name) && !disk.labels.contains_key(&name))
    }

    /// Lists the blobs in the order of their ids.
    fn inventory(&self, node: Node, query: InventoryQuery) -> InventoryPage {
        let empty = InventoryPage { blobs: Vec::new(), next: None };
        let (Some(data), now) = (self.data(node), wall_time(self.wall_us(node))) else { return empty };
        let entry = |(name, blob): (&NameId, &Blob)| {
            let id = self.blob_name(*name)?.as_str().parse().ok()?;
            Some(InventoryEntry::seen(id, wall_time(blob.stored_wall_us), now))
        };
        let all = data.disk.blobs.range(NameId::FIRST_BLOB..).filter_map(entry);
        let mut blobs: Vec<_> = all.filter(|entry| Some(entry.blob) > query.after).collect();
        blobs.sort_unstable_by_key(|entry| entry.blob);
        blobs.truncate(query.limit);
        let next = blobs.last().filter(|_| blobs.len() == query.limit).map(|last| last.blob);
        InventoryPage { blobs, next }
    }

    /// The same page with all that is known of its blobs. The disk reads only their headers and labels, so it sees no damage.
    fn full_inventory(&self, node: Node, query: InventoryQuery) -> FullPage {
        let InventoryPage { blobs, next } = self.inventory(node, query);
        let entry = |entry: InventoryEntry| {
            let (name, disk) = (self.known_blob(&entry.blob.name())?, &self.data(node)?.disk);
            let blob = disk.blobs.get(&name)?;
            Some(FullEntry {
                blob: entry.blob,
                size_bytes: blob.file.size_bytes,
                checksum: crate::world::stored_checksum(blob.file),
                stored: wall_time(blob.stored_wall_us),
                label: disk.labels.get(&name).copied(),
                description: self.description_of(name)?,
            })
        };
        FullPage { blobs: blobs.into_iter().filter_map(entry).collect(), next }
    }

    fn count(&self, node: Node) -> Counts {
        let names = self.data(node).into_iter().flat_map(|data| data.disk.blobs.keys());
        let (blobs, objects): (Vec<&NameId>, Vec<_>) = names.partition(|name| name.is_blob());
        Counts { blobs: blobs.len() as u64, objects: objects.len() as u64 }
    }

    /// The next files to scrub after this one.
    fn files_behind(&self, node: Node, after: Option<&ScrubPlace>) -> Vec<ScrubPlace> {
        let names = self.data(node).into_iter().flat_map(|data| data.disk.blobs.keys());
        let files = names.filter_map(|name| self.blob_name(*name)).map(|name| name.as_str().to_owned());
        let places = files.map(|file| ScrubPlace { folder: FOLDER, file });
        let mut places: Vec<_> = places.filter(|place| after.is_none_or(|after| place > after)).collect();
        places.sort();
        places.truncate(SCRUB_PAGE);
        places
    }

    fn read_part(&mut self, node: Node, place: &ScrubPlace, from: u64) -> Result<Option<ScrubPart>, DiskFailure> {
        let name = place.file.parse::<BlobId>().ok().and_then(|blob| self.known_blob(&blob.name()));
        let blob = name.and_then(|name| self.data(node)?.disk.blobs.get(&name));
        let Some(blob) = blob else { return Ok(None) };
        if blob.rotten {
            let name = blob.file.name;
            self.rot_is_found(node, name);
            self.hit(Point::RottenScrubbed);
            return Err(DiskFailure::Corrupt { reason: "a block does not match its checksum".to_owned() });
        }
        let left_bytes = blob.file.size_bytes.saturating_sub(from);
        Ok(Some(ScrubPart { bytes: left_bytes.min(PART_BYTES), more: left_bytes > PART_BYTES }))
    }

    pub(super) fn keep_damage(&mut self, node: Node, found: Vec<BlobId>, gone: &[BlobId]) {
        if let Some(data) = self.data_mut(node) {
            data.disk.saved_damage.extend(found);
            data.disk.saved_damage.retain(|blob| !gone.contains(blob));
        }
    }

    /// The files of the blobs that an earlier run of the process has saved as damaged.
    pub(super) fn kept_damage(&self, node: Node) -> Vec<ScrubPlace> {
        let blobs = self.data(node).into_iter().flat_map(|data| &data.disk.saved_damage);
        blobs.map(|blob| ScrubPlace { folder: FOLDER, file: blob.to_string() }).collect()
    }

    pub(super) fn keep_scrub(&mut self, node: Node, record: ScrubRecord) {
        let wall_us = self.wall_us(node);
        if let Some(data) = self.data_mut(node) {
            let since_us = match (&data.disk.scrub, &record) {
                (Some((ScrubRecord::UnderWay { .. }, began_us)), ScrubRecord::UnderWay { .. }) => *began_us,
                (None | Some(_), ScrubRecord::UnderWay { .. } | ScrubRecord::Ended { .. }) => wall_us,
            };
            data.disk.scrub = Some((record, since_us));
        }
    }

    /// The scrub progress that an earlier run of the process has saved, and the age of an unfinished scrub.
    pub(super) fn kept_scrub(&self, node: Node) -> (ScrubRecord, Duration) {
        let since = |wall_us: i64| Duration::from_micros(u64::try_from(self.wall_us(node) - wall_us).unwrap_or(0));
        match self.data(node).and_then(|data| data.disk.scrub.as_ref()) {
            Some((ScrubRecord::Ended { ago }, kept_us)) => {
                (ScrubRecord::Ended { ago: *ago + since(*kept_us) }, Duration::ZERO)
            }
            Some((record @ ScrubRecord::UnderWay { .. }, began_us)) => (record.clone(), since(*began_us)),
            None => (ScrubRecord::default(), Duration::ZERO),
        }
    }

    /// Saves the label of a copy that has just been renamed into place. The label says which version the copy is.
    pub(crate) fn note_label(&mut self, node: Node, name: NameId, label: VersionLabel) {
        if let Some(data) = self.data_mut(node) {
            data.disk.labels.insert(name, label);
        }
    }

    pub(crate) fn label_is_gone(&mut self, node: Node, name: NameId) {
        if let Some(data) = self.data_mut(node) {
            data.disk.labels.remove(&name);
        }
    }
}
