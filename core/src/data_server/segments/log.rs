//! Appends batches of changes, and keeps account of each segment.

use alloc::collections::{BTreeMap, BTreeSet};
use alloc::vec::Vec;
use core::ops::{Add, Sub};

use siphasher::sip::SipHasher13;

use super::checkpoint::Checkpoints;
use super::compaction::Compaction;
use super::files::{FileError, FileName, Files, Outcome, SegmentId, size};
use super::index::SharedIndex;
use super::record::{HEAD_BYTES, LateLabel, MAX_PAYLOAD_BYTES, PAYLOAD_AT, Record, SHORT_BYTES, Stored};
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
    /// A longer record is a long one.
    pub(super) short_bytes: u64,
    /// How much one step of compaction reads. It is more than a record.
    pub(super) step_bytes: u64,
    /// No batch is longer, with the zeros behind it.
    pub(super) batch_bytes: u64,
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
        let step_bytes = (segment_bytes / 64).max(record_bytes / 3 * 4);
        Self {
            segment_bytes,
            record_bytes,
            short_bytes: SHORT_BYTES,
            step_bytes,
            batch_bytes: 4 << 20,
            sector_bytes: 4096,
            page_entries: 8192,
        }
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

/// A change whose payload is in several parts, so that nobody has to join them first.
#[doc(hidden)]
#[derive(Debug, Clone, Copy)]
pub struct Scattered<'a> {
    /// The bytes before [`NewBlob::payload`]. A deletion has none.
    pub lead: &'a [&'a [u8]],
    pub change: &'a Change,
}

impl<'a> Scattered<'a> {
    pub(super) fn all(changes: &'a [Change]) -> Vec<Self> {
        changes.iter().map(|change| Self { lead: &[], change }).collect()
    }

    fn record(&self) -> Record<'a> {
        let Change { blob, new } = self.change;
        let stored = new.as_ref().map(|new| Stored {
            payload: &new.payload,
            label: new.label,
            has_damaged_label: false,
            written: new.written,
        });
        Record { stored, lead: self.lead, ..Record::empty(*blob) }
    }

    fn leave_bytes(&self) -> Option<u64> {
        self.change.new.as_ref().map(|new| new.leave_bytes)
    }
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
    pub(super) buffer: Vec<u8>,
}

pub(super) struct Segment {
    pub(super) id: SegmentId,
    pub(super) length: u64,
    /// The length of the records that the index points to.
    pub(super) live_bytes: u64,
    /// The part of that in long records.
    pub(super) long_bytes: u64,
    /// How many tombstones it has at most for each other segment that exists. A label counts as two.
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
        Self {
            id,
            length,
            live_bytes: 0,
            long_bytes: 0,
            tombstones: BTreeMap::new(),
            has_gaps: false,
            is_doubted: false,
        }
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
    /// If the disk fails. Damaged records are no error.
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

    /// Makes changes durable and then visible, in order, and usually with one sync. Pass 3 MiB at most.
    ///
    /// Returns for each change whether its blob was there before. One that failed may yet take effect at the next start.
    pub fn commit(&mut self, changes: &[Change]) -> Vec<Outcome<bool, F>> {
        self.commit_scattered(&[], &Scattered::all(changes)).1
    }

    /// The first batch also appends these labels. Returns their outcome, and those of the changes.
    pub(super) fn commit_scattered(
        &mut self,
        mut labels: &[(BlobId, VersionLabel)],
        changes: &[Scattered<'_>],
    ) -> (Outcome<(), F>, Vec<Outcome<bool, F>>) {
        self.compaction.is_idle &= changes.is_empty();
        let (mut labeled, mut outcomes) = (None, Vec::with_capacity(changes.len()));
        while outcomes.len() < changes.len() || !labels.is_empty() {
            let (rest, mut seen) = (&changes[outcomes.len()..], BTreeSet::new());
            let batch = &rest[..rest.iter().take_while(|one| seen.insert(one.change.blob)).count()];
            let committed = self.commit_batch(core::mem::take(&mut labels), batch);
            labeled.get_or_insert_with(|| committed.as_ref().map(drop).map_err(Clone::clone));
            match committed {
                Ok(done) => outcomes.extend(done),
                Err(error) => outcomes.extend(batch.iter().map(|_| Err(error.clone()))),
            }
        }
        (labeled.unwrap_or(Ok(())), outcomes)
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

    /// The durable length of all segments together. It falls only after the log has truncated, renamed or removed a segment, or
    /// while it compacts one. So a driver can tell at the next start whether something else has shortened them.
    #[must_use]
    pub fn stored_bytes(&self) -> u64 {
        let padding = self.open.map_or(0, |open| open.padded_end.saturating_sub(open.end));
        self.segments.values().map(|segment| segment.length).sum::<u64>() + padding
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

    fn commit_batch(
        &mut self,
        labels: &[(BlobId, VersionLabel)],
        batch: &[Scattered<'_>],
    ) -> Outcome<Vec<Outcome<bool, F>>, F> {
        // Even "it is not there" holds only once a refused batch cannot come back.
        self.cut_suspect()?;
        let mut free_bytes = self.files.free_bytes()?;
        let urgent = batch.iter().filter(|one| one.leave_bytes() == Some(0));
        let urgent_bytes: u64 = urgent.map(|one| one.record().length()).sum();
        if urgent_bytes > free_bytes {
            self.make_room(self.wanted_reserve() + urgent_bytes)?;
            free_bytes = self.files.free_bytes()?;
        }
        let (mut records, mut outcomes) = self.admit(labels, batch, free_bytes);
        let leave_bytes = batch.iter().filter_map(Scattered::leave_bytes).max();
        let may_pad = free_bytes.saturating_sub(leave_bytes.unwrap_or(0)) > self.limits.segment_bytes;
        match self.append(&records, may_pad) {
            Err(FileError::NoSpace) if records.iter().any(|record| record.stored.is_none()) => {
                // Tombstones must leave enough of the reserve for compaction.
                self.make_room(self.wanted_reserve() / 4 * 3 + (records.len() * HEAD_BYTES) as u64)?;
                // Only deletions and labels go on. Their blobs may have moved by now.
                (records, outcomes) = self.admit(labels, batch, 0);
                self.append_with_reserve(&records)?;
            }
            appended => appended?,
        }
        self.fill_reserve();
        Ok(outcomes)
    }

    /// The records of the labels and of the changes that fit, and the answers to give once these are durable.
    fn admit<'a>(
        &self,
        labels: &[(BlobId, VersionLabel)],
        batch: &[Scattered<'a>],
        mut free_bytes: u64,
    ) -> (Vec<Record<'a>>, Vec<Outcome<bool, F>>) {
        let mut records = Vec::with_capacity(labels.len() + batch.len());
        records.extend(labels.iter().filter_map(|&(blob, label)| {
            let late =
                self.entry(blob).map(|entry| LateLabel { segment: entry.segment(), offset: entry.offset(), label })?;
            Some(Record { late_label: Some(late), ..Record::empty(blob) })
        }));
        let outcomes = batch.iter().map(|one| {
            let record = Record { tombstone: self.entry(one.change.blob).map(|old| old.segment()), ..one.record() };
            assert!(record.length() <= self.limits.record_bytes, "the blob is too long to be packed");
            if let Some(leave_bytes) = one.leave_bytes() {
                let left = free_bytes.checked_sub(record.length()).filter(|left| *left >= leave_bytes);
                free_bytes = left.ok_or(FileError::NoSpace)?;
            }
            if record.stored.is_some() || record.tombstone.is_some() {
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
        let end = open.end + records.iter().map(Record::length).sum::<u64>();
        assert!(u32::try_from(end).is_ok(), "the batch is too long");
        let is_long = |record: &Record<'_>| record.length() > self.limits.short_bytes || record.late_label.is_some();
        // Short blobs must stay in the cache: they are read from there, and labeled in place.
        let has_short = records.iter().any(|record| record.stored.is_some() && !is_long(record));
        let written = if !has_short && records.iter().any(is_long) {
            self.write_long(open, records)
        } else {
            self.write_short(open, records, may_pad)
        };
        if matches!(written, Err(FileError::BadSector)) && open.end > 0 {
            self.open = None;
            return self.append(records, may_pad);
        }
        let synced = written.and_then(|padded_end| self.sync_segment(open.id).map(|()| padded_end));
        let padded_end = synced.inspect_err(|_| {
            self.open = Some(Open { is_suspect: true, ..open });
            let _tried_again_before_the_next_write = self.cut_suspect();
        })?;
        self.open = Some(Open { end, padded_end: open.padded_end.max(padded_end), ..open });
        self.segment(open.id.number).length = end;
        let mut offset = open.end;
        for record in records {
            if let Some(dead) = self.apply(open.id.number, offset, record) {
                self.count_live(dead.segment(), dead.length(), Sub::sub);
            }
            if record.stored.is_some() {
                self.count_live(open.id.number, record.length(), Add::add);
            }
            offset += record.length();
        }
        Ok(())
    }

    /// Returns where the zeros behind the records end.
    fn write_short(&mut self, open: Open, records: &[Record<'_>], may_pad: bool) -> Outcome<u64, F> {
        self.buffer.clear();
        for record in records {
            record.encode_head(open.id, open.end + self.buffer.len() as u64, &mut self.buffer);
            record.payload().for_each(|part| self.buffer.extend_from_slice(part));
        }
        let length = self.buffer.len() as u64;
        let end = open.end + length;
        // A sync costs less than half if the file has not grown. So it grows by enough for several short batches.
        let padding = (self.limits.step_bytes / 4).min(open.end).min(self.limits.segment_bytes.saturating_sub(end));
        if may_pad && end > open.padded_end && 4 * length <= padding {
            self.buffer.resize(size(length + padding), 0);
        }
        self.files.write(open.id.file(), open.end, &self.buffer).map(|()| open.end + self.buffer.len() as u64)
    }

    /// Like [`Self::write_short`], but copies no payload.
    fn write_long(&mut self, open: Open, records: &[Record<'_>]) -> Outcome<u64, F> {
        self.buffer.clear();
        let mut end = open.end;
        for record in records {
            record.encode_head(open.id, end, &mut self.buffer);
            end += record.length();
        }
        let padded_end = end.next_multiple_of(self.limits.sector_bytes);
        self.buffer.resize(self.buffer.len() + size(padded_end - end), 0);
        let (mut parts, mut rest) = (Vec::with_capacity(4 * records.len()), self.buffer.as_slice());
        for record in records {
            parts.extend(rest.split_off(..record.head_bytes()));
            parts.extend(record.payload());
        }
        parts.push(rest);
        self.files.write_long(open.id.file(), open.end, &parts).map(|()| padded_end)
    }

    /// Adds a record of this length to the live ones of a segment, or subtracts it.
    pub(super) fn count_live(&mut self, number: u32, length: u64, count: impl Fn(u64, u64) -> u64) {
        let long_bytes = if length > self.limits.short_bytes { length } else { 0 };
        let segment = self.segment(number);
        segment.live_bytes = count(segment.live_bytes, length);
        segment.long_bytes = count(segment.long_bytes, long_bytes);
    }

    /// Takes note of a durable record. Returns the entry that it makes dead.
    pub(super) fn apply(&mut self, number: u32, offset: u64, record: &Record<'_>) -> Option<Entry> {
        if let Some(other) =
            record.named_segment().filter(|other| *other != number && self.segments.contains_key(other))
        {
            let count = self.segment(number).tombstones.entry(other).or_default();
            *count = count.saturating_add(1 + u32::from(record.late_label.is_some()));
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
