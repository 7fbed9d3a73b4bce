//! Appends batches of changes, and keeps account of each segment.

use alloc::collections::{BTreeMap, BTreeSet};
use alloc::vec::Vec;

use siphasher::sip::SipHasher13;

use super::checkpoint::Checkpoints;
use super::compaction::Compaction;
use super::files::{FileError, FileName, Files, Outcome, SegmentId, size};
use super::index::SharedIndex;
use super::record::{HEAD_BYTES, MAX_PAYLOAD_BYTES, PAYLOAD_AT, Record, Stored};
use super::table::{Entry, id_of};
use crate::base::time::{Instant, WallTime};
use crate::object::{BlobId, VersionLabel};

/// The sizes that a log works with. They may differ from one run to the next.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Limits {
    /// A segment of this length gets no further batch.
    pub(super) segment_bytes: u64,
    /// The longest record.
    pub(super) record_bytes: u64,
    /// How much one step of compaction reads. It is at least two records.
    pub(super) step_bytes: u64,
    /// The unit in which a disk fails, and gives out space.
    pub(super) sector_bytes: u64,
    /// How many entries of the index are handled at a time.
    pub(super) page_entries: usize,
}

impl Limits {
    /// The sizes for a disk of so many bytes. From 4 GiB on, segments have 64 MiB.
    #[must_use]
    pub fn of_disk(total_bytes: u64) -> Self {
        let segment_bytes = (total_bytes / 64).clamp(512 << 10, 64 << 20);
        let record_bytes = (PAYLOAD_AT + MAX_PAYLOAD_BYTES) as u64;
        let step_bytes = (segment_bytes / 64).max(2 * record_bytes);
        Self { segment_bytes, record_bytes, step_bytes, sector_bytes: 4096, page_entries: 8192 }
    }
}

/// A blob to be packed.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct NewBlob {
    /// At most [`MAX_PAYLOAD_BYTES`] (asserted).
    pub payload: Vec<u8>,
    /// Which version the blob has become, if that is known.
    pub label: Option<VersionLabel>,
    /// When it was received.
    pub written: WallTime,
    /// It is refused unless so many bytes of the disk stay free. With 0, as for the blob that records a client's deletion,
    /// a full disk is compacted first.
    pub leave_bytes: u64,
}

/// Stores, replaces or deletes a blob.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Change {
    pub blob: BlobId,
    /// `None` deletes it.
    pub new: Option<NewBlob>,
}

/// What came of writing a label.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Labeled {
    /// The blob has this label, or keeps an earlier one. That is durable.
    Done,
    /// There is no such blob.
    Missing,
    /// Its record is damaged.
    Damaged,
}

/// The only writer of a folder of segments.
pub struct Log<F, I> {
    pub(super) files: F,
    pub(super) index: I,
    pub(super) limits: Limits,
    pub(super) segments: BTreeMap<u32, Segment>,
    pub(super) open: Option<Open>,
    /// The highest number that any file mentions.
    pub(super) last_number: u32,
    pub(super) compaction: Compaction,
    pub(super) checkpoints: Checkpoints,
    /// The segments that have got labels in the current call, and whether their first syncs since then have succeeded.
    pub(super) label_syncs: BTreeMap<SegmentId, Option<bool>>,
    /// The length of [`FileName::Reserve`].
    pub(super) reserved_bytes: u64,
    secret: u64,
    buffer: Vec<u8>,
}

pub(super) struct Segment {
    pub(super) id: SegmentId,
    pub(super) length: u64,
    /// The length of the records that the index points to.
    pub(super) live_bytes: u64,
    /// How many tombstones it has at most for each other segment that exists.
    pub(super) tombstones: BTreeMap<u32, u32>,
    /// Whether a part could not be read. Compaction then lowers `length`, but leaves the file as it is.
    pub(super) has_gaps: bool,
    /// Whether the cache may show bytes whose sync has failed.
    pub(super) is_doubted: bool,
}

/// The segment that gets the next batch.
#[derive(Clone, Copy)]
pub(super) struct Open {
    pub(super) id: SegmentId,
    /// Where its durable records end.
    pub(super) end: u64,
    /// The length of the file, which has zeros behind the records.
    padded_end: u64,
    pub(super) is_suspect: bool,
}

impl Segment {
    pub(super) const fn new(id: SegmentId, length: u64) -> Self {
        Self { id, length, live_bytes: 0, tombstones: BTreeMap::new(), has_gaps: false, is_doubted: false }
    }

    /// What compaction would have to write.
    pub(super) fn needed_bytes(&self) -> u64 {
        self.live_bytes + self.tombstones.values().map(|count| u64::from(*count) * HEAD_BYTES as u64).sum::<u64>()
    }

    pub(super) fn dead_bytes(&self) -> u64 {
        self.length.saturating_sub(self.needed_bytes())
    }
}

impl<F: Files, I: SharedIndex> Log<F, I> {
    /// Fills `index` from the last checkpoint and the records behind it. This needs no free space. `secret` is a random
    /// number that no client can guess.
    ///
    /// # Errors
    /// If the disk fails. Damaged records are left out, and are no error.
    pub fn open(files: F, index: I, limits: Limits, secret: u64) -> Outcome<Self, F> {
        let mut log = Self {
            files,
            index,
            limits,
            segments: BTreeMap::new(),
            open: None,
            last_number: 0,
            compaction: Compaction::new(),
            checkpoints: Checkpoints::default(),
            label_syncs: BTreeMap::new(),
            reserved_bytes: 0,
            secret,
            buffer: Vec::new(),
        };
        log.replay()?;
        log.fill_reserve();
        Ok(log)
    }

    /// Makes changes durable and then visible, in order, and usually with one sync. Pass a few megabytes at most.
    ///
    /// Returns for each change whether its blob was there before. One that failed may yet take effect at the next start.
    pub fn commit(&mut self, changes: &[Change]) -> Vec<Outcome<bool, F>> {
        self.compaction.is_idle &= changes.is_empty();
        let mut outcomes = Vec::with_capacity(changes.len());
        while outcomes.len() < changes.len() {
            let (rest, mut seen) = (&changes[outcomes.len()..], BTreeSet::new());
            let batch = &rest[..rest.iter().take_while(|change| seen.insert(change.blob)).count()];
            match self.commit_batch(batch) {
                Ok(done) => outcomes.extend(done),
                Err(error) => outcomes.extend(batch.iter().map(|_| Err(error.clone()))),
            }
        }
        outcomes
    }

    /// Does one short step of a checkpoint and of compaction, if they are due. Returns when to call this again, which is
    /// `now` while there is more to do. The disk counts as full if only `leave_bytes` are free.
    ///
    /// # Errors
    /// If the disk fails. Nothing is lost then, and a later call tries again.
    pub fn maintain(&mut self, now: Instant, leave_bytes: u64) -> Outcome<Instant, F> {
        self.review(now, leave_bytes)?;
        let has_worked = self.checkpoint_step(leave_bytes)? | self.compaction_step()?;
        Ok(if has_worked { now } else { self.compaction.review_at })
    }

    /// How many bytes the compaction of all segments would free. The time for this grows with their number.
    #[must_use]
    pub fn dead_bytes(&self) -> u64 {
        self.segments.values().map(Segment::dead_bytes).sum()
    }

    /// The partly unreadable segments that are not set aside yet. The index may lack their blobs.
    #[must_use]
    pub fn segments_with_gaps(&self) -> BTreeSet<SegmentId> {
        self.segments.values().filter(|segment| segment.has_gaps).map(|segment| segment.id).collect()
    }

    /// How many damaged blobs compaction has given up since the last call.
    pub fn take_lost(&mut self) -> u64 {
        core::mem::take(&mut self.compaction.lost)
    }

    /// The files, so that the driver can close what it holds open.
    pub const fn files(&mut self) -> &mut F {
        &mut self.files
    }

    fn commit_batch(&mut self, batch: &[Change]) -> Outcome<Vec<Outcome<bool, F>>, F> {
        // Even "it is not there" holds only once a refused batch cannot come back.
        self.cut_suspect()?;
        let mut free_bytes = self.files.free_bytes()?;
        let urgent = batch.iter().filter_map(|change| change.new.as_ref()).filter(|new| new.leave_bytes == 0);
        let urgent_bytes: u64 = urgent.map(|new| (PAYLOAD_AT + new.payload.len()) as u64).sum();
        if urgent_bytes > free_bytes {
            self.make_room(self.wanted_reserve() + urgent_bytes)?;
            free_bytes = self.files.free_bytes()?;
        }
        let (mut records, mut outcomes) = self.admit(batch, free_bytes);
        let leave_bytes = batch.iter().filter_map(|change| Some(change.new.as_ref()?.leave_bytes)).max();
        let may_pad = free_bytes.saturating_sub(leave_bytes.unwrap_or(0)) > self.limits.segment_bytes;
        match self.append(&records, may_pad) {
            Err(FileError::NoSpace) if records.iter().any(|record| record.stored.is_none()) => {
                // Tombstones must leave enough of the reserve for compaction.
                self.make_room(self.wanted_reserve() / 4 * 3 + (records.len() * HEAD_BYTES) as u64)?;
                // Only the deletions go on. Their blobs may have moved by now.
                (records, outcomes) = self.admit(batch, 0);
                self.append_with_reserve(&records)?;
            }
            appended => appended?,
        }
        self.fill_reserve();
        Ok(outcomes)
    }

    /// The records of the changes that fit, and the answers to give once these are durable.
    fn admit<'a>(&self, batch: &'a [Change], mut free_bytes: u64) -> (Vec<Record<'a>>, Vec<Outcome<bool, F>>) {
        let mut records = Vec::with_capacity(batch.len());
        let outcomes = batch.iter().map(|Change { blob, new }| {
            let stored =
                new.as_ref().map(|new| Stored { payload: &new.payload, label: new.label, written: new.written });
            let record = Record { blob: *blob, tombstone: self.entry(*blob).map(|old| old.segment()), stored };
            assert!(record.length() <= self.limits.record_bytes, "the blob is too long to be packed");
            if let Some(new) = new {
                let left = free_bytes.checked_sub(record.length()).filter(|left| *left >= new.leave_bytes);
                free_bytes = left.ok_or(FileError::NoSpace)?;
            }
            if stored.is_some() || record.tombstone.is_some() {
                records.push(record);
            }
            Ok(record.tombstone.is_some())
        });
        let outcomes = outcomes.collect();
        (records, outcomes)
    }

    pub(super) fn entry(&self, blob: BlobId) -> Option<Entry> {
        self.index.with(|index| index.table.get(id_of(blob)))
    }

    /// Makes the records durable, and then enters them into the index.
    pub(super) fn append(&mut self, records: &[Record<'_>], may_pad: bool) -> Outcome<(), F> {
        if records.is_empty() {
            return Ok(());
        }
        let open = self.open_segment()?;
        self.buffer.clear();
        for record in records {
            record.encode(open.id, open.end + self.buffer.len() as u64, &mut self.buffer);
        }
        let length = self.buffer.len() as u64;
        let end = open.end + length;
        assert!(u32::try_from(end).is_ok(), "the batch is too long");
        // A sync costs less than half if the file has not grown. So it grows by enough for several short batches.
        let padding = (self.limits.step_bytes / 4).min(open.end).min(self.limits.segment_bytes.saturating_sub(end));
        if may_pad && end > open.padded_end && 4 * length <= padding {
            self.buffer.resize(size(length + padding), 0);
        }
        let file = open.id.file();
        if let Err(error) = self.files.write(file, open.end, &self.buffer).and_then(|()| self.sync_segment(open.id)) {
            self.open = Some(Open { is_suspect: true, ..open });
            let _tried_again_before_the_next_write = self.cut_suspect();
            return Err(error);
        }
        self.open = Some(Open { end, padded_end: open.padded_end.max(open.end + self.buffer.len() as u64), ..open });
        self.segment(open.id.number).length = end;
        let mut offset = open.end;
        for record in records {
            if let Some(dead) = self.apply(open.id.number, offset, record) {
                self.segment(dead.segment()).live_bytes -= dead.length();
            }
            if record.stored.is_some() {
                self.segment(open.id.number).live_bytes += record.length();
            }
            offset += record.length();
        }
        Ok(())
    }

    /// Takes note of a durable record. Returns the entry that it makes dead.
    pub(super) fn apply(&mut self, number: u32, offset: u64, record: &Record<'_>) -> Option<Entry> {
        if let Some(other) = record.tombstone.filter(|other| *other != number && self.segments.contains_key(other)) {
            let count = self.segment(number).tombstones.entry(other).or_default();
            *count = count.saturating_add(1);
        }
        // To replay a short record takes longer than to read it.
        self.checkpoints.backlog_bytes += record.length().max(self.limits.sector_bytes / 4);
        self.index.with(|index| index.apply(number, offset, record))
    }

    pub(super) fn segment(&mut self, number: u32) -> &mut Segment {
        self.segments.get_mut(&number).unwrap_or_else(|| unreachable!("segment {number} is in use, but unknown"))
    }

    pub(super) fn add_segment(&mut self, id: SegmentId, length: u64) {
        self.last_number = self.last_number.max(id.number);
        self.segments.insert(id.number, Segment::new(id, length));
        self.index.with(|index| index.salts.insert(id.number, id.salt));
    }

    fn open_segment(&mut self) -> Outcome<Open, F> {
        self.cut_suspect()?;
        // If another program has removed the file, writes to it would still succeed.
        if let Some(open) = self.open
            && open.end < self.limits.segment_bytes
            && self.files.length(open.id.file())? == open.padded_end
        {
            return Ok(open);
        }
        self.open = None;
        let number = self.last_number.checked_add(1).ok_or(FileError::NoSpace)?;
        // After a failure, the next attempt comes to the same name.
        let id = SegmentId { number, salt: SipHasher13::new_with_keys(self.secret, number.into()).hash(&[]) };
        self.files.allocate(id.file(), 0)?;
        self.files.sync_folder()?;
        self.add_segment(id, 0);
        Ok(*self.open.insert(Open { id, end: 0, padded_end: 0, is_suspect: false }))
    }

    pub(super) fn cut_suspect(&mut self) -> Outcome<(), F> {
        if let Some(open) = self.open.filter(|open| open.is_suspect) {
            self.files.truncate(open.id.file(), open.end)?;
            self.sync_segment(open.id)?;
            self.open = Some(Open { padded_end: open.end, is_suspect: false, ..open });
        }
        Ok(())
    }

    /// Appends on a full disk. The caller then fills the reserve again, before others take the space.
    pub(super) fn append_with_reserve(&mut self, records: &[Record<'_>]) -> Outcome<(), F> {
        self.files.remove(FileName::Reserve)?;
        self.reserved_bytes = 0;
        // Some file systems give the space out only now.
        self.files.sync_folder()?;
        self.append(records, false)
    }

    /// Room for a step of compaction, and as much for tombstones. A store with few packed blobs needs less.
    pub(super) fn wanted_reserve(&self) -> u64 {
        let Limits { step_bytes, sector_bytes, .. } = self.limits;
        let mut bytes = 0;
        for segment in self.segments.values() {
            bytes += segment.length + 2 * sector_bytes;
            if bytes >= step_bytes {
                break;
            }
        }
        2 * bytes.next_multiple_of(4 * sector_bytes).min(step_bytes)
    }

    /// Takes as much of the reserve as there is room for. If that fails, the next call tries again.
    pub(super) fn fill_reserve(&mut self) {
        let wanted = self.wanted_reserve();
        if self.reserved_bytes < wanted {
            let length = wanted.min(self.reserved_bytes.saturating_add(self.files.free_bytes().unwrap_or(0)));
            if length > self.reserved_bytes && self.files.allocate(FileName::Reserve, length).is_ok() {
                self.reserved_bytes = length;
            }
        }
    }

    /// Removes the entries of the index that `keeps` rejects, and returns their number. Readers get their turns meanwhile.
    pub(super) fn retain(&mut self, mut keeps: impl FnMut(&mut Self, &Entry) -> bool) -> u64 {
        let (mut after, mut removed) = (None, 0);
        loop {
            let page = self.page(after);
            let Some(last) = page.last() else { return removed };
            after = Some(last.id);
            for entry in &page {
                if !keeps(self, entry) {
                    self.index.with(|index| index.table.update(entry.id, |_| None));
                    removed += 1;
                }
            }
        }
    }

    pub(super) fn page(&self, after: Option<u128>) -> Vec<Entry> {
        let mut page = Vec::with_capacity(self.limits.page_entries);
        self.index.with(|index| {
            index.table.after(after).take(self.limits.page_entries).for_each(|entry| page.push(entry));
        });
        page
    }
}
