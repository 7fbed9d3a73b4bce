//! Small blobs, which are packed into segments. [`lode_core::data_server::segments`] makes the decisions, and describes the records.
//! This file reads them. The payload of a record is:
//!
//! ```text
//! body | metadata, as in `disk/format.rs` | length of the body 4, little-endian
//! ```

mod appender;
mod folder;
mod long;
mod long_writes;
mod migration;
mod scrub;

use std::collections::{BTreeMap, BTreeSet};
use std::num::NonZeroUsize;
use std::os::fd::{AsFd as _, OwnedFd};
use std::path::PathBuf;
use std::sync::atomic::{AtomicBool, AtomicU64, AtomicUsize, Ordering};
use std::sync::{Arc, Mutex, MutexGuard};

use bytes::Bytes;
use lode_core::base::time::WallTime;
use lode_core::data_server::segments::{FileName, Index, NewBlob, Place, SegmentId};
use lode_core::object::BlobId;
use lru::LruCache;
use rustix::fs::{AtFlags, Mode, OFlags};
use rustix::io::Errno;
use rustix::process::{Resource, getrlimit};

pub(super) use self::appender::Appender;
pub(super) use self::long::Blockwise;
pub use self::migration::LargeUnpacking;
use super::error::{Damage, Doing, StoreError};
use super::file_system::writes_in_place;
use super::format::{Tail, metadata};
use super::pool::DroppedOnPool;
use super::positioned::{read_if_cached, read_range};
use super::{Shared, locked};
use crate::base::system;

/// The longest body that is packed: a quarter of 1 MiB, and room for the tags of encryption. With the longest description, it
/// is still below the limit of a record.
pub(crate) const MAX_BODY_BYTES: u64 = 260 << 10;

/// What readers share with the thread that writes the segments. No lock is held during a system call.
pub(super) struct Packed {
    index: Mutex<Index>,
    /// The segments that are open for reading.
    open: Mutex<LruCache<(SegmentId, Way), Descriptor>>,
    /// Each [`Blockwise`] has a clone of the value for its segment.
    readers: Mutex<BTreeMap<SegmentId, Arc<()>>>,
    pub(super) scrub_window: Mutex<Option<scrub::Window>>,
    /// As of a few seconds ago.
    pub(super) dead_bytes: AtomicU64,
    /// How many damaged blobs compaction has dropped since the data server last asked.
    pub(super) dropped_blobs: AtomicU64,
    /// The bytes that uploads leave free for the next checkpoint.
    pub(super) checkpoint_room: AtomicU64,
    /// When a write last went past the cache, in milliseconds since 1970. It may have evicted the records before it.
    pub(super) bypassed_at_ms: AtomicU64,
    /// Whether a crash may bring back files that were packed. A deletion must then sync the folder of its blob.
    pub(super) has_unsynced_removals: AtomicBool,
    /// How many reads have missed the cache, and still wait for the disk.
    misses: Arc<AtomicUsize>,
    /// The segments that were logged as removed or cut.
    told_cut: Mutex<BTreeSet<SegmentId>>,
}

/// How a segment is read.
#[derive(Clone, Copy, PartialEq, Eq, Hash)]
enum Way {
    Cached,
    /// Past the page cache, if the file system is good at that.
    Direct,
}

/// Adds an amount to a counter until it is dropped.
struct Counted(Arc<AtomicUsize>, usize);

impl Counted {
    fn new(counter: &Arc<AtomicUsize>, amount: usize) -> Self {
        counter.fetch_add(amount, Ordering::Relaxed);
        Self(Arc::clone(counter), amount)
    }
}

impl Drop for Counted {
    fn drop(&mut self) {
        self.0.fetch_sub(self.1, Ordering::Relaxed);
    }
}

pub(super) type Descriptor = Arc<DroppedOnPool<OwnedFd>>;

/// A small blob, read whole and verified.
pub(super) struct Whole {
    pub(super) tail: Tail,
    pub(super) body: Bytes,
    /// Stands in for the body if [`Shared::read_to_send`] has no room for that.
    pub(super) blockwise: Option<Arc<Blockwise>>,
    pub(super) file: Descriptor,
    place: Place,
    /// Where the body begins in its segment.
    body_at: u64,
}

impl Packed {
    pub(super) fn new() -> Self {
        let files = getrlimit(Resource::Nofile).current.unwrap_or(u64::MAX);
        let most = usize::try_from((files / 32).min(4096)).ok().and_then(NonZeroUsize::new);
        let open = Mutex::new(LruCache::new(most.unwrap_or(NonZeroUsize::MIN)));
        Self {
            index: Mutex::default(),
            open,
            readers: Mutex::default(),
            scrub_window: Mutex::default(),
            dead_bytes: AtomicU64::new(0),
            dropped_blobs: AtomicU64::new(0),
            checkpoint_room: AtomicU64::new(0),
            bypassed_at_ms: AtomicU64::new(0),
            has_unsynced_removals: AtomicBool::new(false),
            misses: Arc::default(),
            told_cut: Mutex::default(),
        }
    }

    pub(super) fn index(&self) -> MutexGuard<'_, Index> {
        locked(&self.index)
    }

    pub(super) fn find(&self, blob: BlobId) -> Option<Place> {
        self.index().find(blob)
    }

    fn opened(&self, segment: SegmentId, way: Way) -> Option<Descriptor> {
        locked(&self.open).get(&(segment, way)).cloned()
    }

    /// Closes a segment that was removed, which frees its space. Blocks.
    fn close(&self, segment: SegmentId) {
        locked(&self.readers).remove(&segment);
        for way in [Way::Cached, Way::Direct] {
            let file = locked(&self.open).pop(&(segment, way));
            if let Some(file) = file.and_then(Arc::into_inner) {
                file.drop_here();
            }
        }
    }
}

/// What the log stores for this blob. `body` may be only its last part, for `Orders::commit_parts`.
pub(super) fn new_blob(mut body: Vec<u8>, tail: &Tail, leave_bytes: u64) -> NewBlob {
    let (length, metadata) = (u32::try_from(tail.size_bytes).unwrap_or(u32::MAX), metadata::encode(tail));
    body.reserve_exact(metadata.len() + 4);
    body.extend(metadata);
    body.extend(length.to_le_bytes());
    NewBlob { payload: body, label: tail.label, written: WallTime::from_millis(tail.written_at_ms), leave_bytes }
}

impl Whole {
    fn decode(place: &Place, record: &Bytes, file: Descriptor) -> Option<Self> {
        let stored = place.verify(record)?;
        let (rest, length) = stored.payload.split_last_chunk()?;
        let (body, metadata) = rest.split_at_checked(u32::from_le_bytes(*length).try_into().ok()?)?;
        let tail = Tail {
            label: stored.label,
            has_damaged_label: stored.has_damaged_label,
            ..metadata::decode(metadata, body.len() as u64)?
        };
        let body_at = place.offset + (body.as_ptr().addr() - record.as_ptr().addr()) as u64;
        Some(Self { tail, body: record.slice_ref(body), blockwise: None, file, place: *place, body_at })
    }
}

impl Shared {
    /// Reads a blob, if it is packed. The calling thread reads only from the cache.
    ///
    /// On a miss, newer kernels send the request to the device from this thread, and wait if its queue is full. So after a
    /// miss, all reads go to the pool until the disk has answered.
    pub(super) async fn read_packed(self: &Arc<Self>, blob: BlobId) -> Result<Option<Whole>, StoreError> {
        let Some(place) = self.packed.find(blob) else { return Ok(None) };
        self.read_place(place).await
    }

    async fn read_place(self: &Arc<Self>, place: Place) -> Result<Option<Whole>, StoreError> {
        let mut miss = None;
        if !place.is_long()
            && self.packed.misses.load(Ordering::Relaxed) == 0
            && let Some(file) = self.packed.opened(place.segment, Way::Cached)
        {
            let record = read_if_cached(file.get(), place.offset, place.length);
            if let Some(whole) = record.and_then(|record| Whole::decode(&place, &record.into(), file)) {
                return Ok(Some(whole));
            }
            miss = Some(Counted::new(&self.packed.misses, 1));
        }
        self.on_pool(move |shared| {
            let read = shared.read_packed_here(place.blob);
            drop(miss);
            read
        })
        .await
    }

    /// Like [`read_packed`](Self::read_packed), but blocks.
    pub(super) fn read_packed_here(&self, blob: BlobId) -> Result<Option<Whole>, StoreError> {
        let is_long = self.packed.find(blob).is_some_and(|place| place.is_long());
        self.read_packed_by(blob, if is_long { Way::Direct } else { Way::Cached })
    }

    /// Reads even a short record past the page cache, which would hide bad sectors. Blocks.
    fn read_packed_uncached(&self, blob: BlobId) -> Result<Option<Whole>, StoreError> {
        self.read_packed_by(blob, Way::Direct)
    }

    /// Blocks.
    fn read_packed_by(&self, blob: BlobId, way: Way) -> Result<Option<Whole>, StoreError> {
        while let Some(place) = self.packed.find(blob) {
            match self.read_record(&place, way) {
                Ok(Some(whole)) => return Ok(Some(whole)),
                // Compaction has moved it.
                _ if self.packed.find(blob) != Some(place) => {}
                read => return Err(self.explain_record(&place, read.err())),
            }
        }
        Ok(None)
    }

    fn read_record(&self, place: &Place, way: Way) -> Result<Option<Whole>, Errno> {
        if !place.is_long() && way == Way::Cached {
            let file = self.open_segment(place.segment)?;
            return Ok(Whole::decode(place, &read_range(file.get(), place.offset, place.length)?.into(), file));
        }
        match self.open_segment_for(place.segment, way).and_then(|file| Ok((long::read(file.get(), place)?, file))) {
            // The sectors of this device are larger than a page. Or the segment was removed, and may still be open.
            Err(Errno::INVAL | Errno::NOENT) if way == Way::Direct => self.read_record(place, Way::Cached),
            read => read.map(|(record, file)| Whole::decode(place, &record, file)),
        }
    }

    /// What it means that a record could not be read, or without `error`, that it has wrong bytes. Blocks.
    fn explain_record(&self, place: &Place, error: Option<Errno>) -> StoreError {
        let corrupt = |damage| StoreError::Corrupt { name: place.blob.name(), at: place.offset, damage };
        let Some(error) = error else { return corrupt(Damage::Record) };
        let blamed = self.health.blame_file(Doing::Reading, &self.segment_path(place.segment.file()), error);
        blamed.err().unwrap_or_else(|| corrupt(Damage::Unreadable { error }))
    }

    /// Returns the damaged ones among these blobs. It reads only one of them, which shows that the disk works. For the
    /// others it is enough that their segments reach to their ends, and that the start has found no rot. Blocks.
    pub(super) fn damaged_among(&self, places: &[Place]) -> Result<Vec<BlobId>, StoreError> {
        let (mut lengths, mut damaged) = (BTreeMap::new(), Vec::new());
        // A long record would come from the device, for each PUT with a version. The sync of its label shows as much.
        let gets_label = |place: &Place| place.is_long() && !place.is_labeled && !self.syncer.is_failing();
        let sample = fastrand::choice(places).filter(|place| !gets_label(place));
        for place in places {
            let length = *lengths.entry(place.segment).or_insert_with(|| self.segment_length(place.segment.file()));
            let is_cut = length.is_ok_and(|length| length < place.offset + place.length as u64);
            if is_cut && self.packed.find(place.blob) == Some(*place) {
                damaged.push(place.blob);
                if locked(&self.packed.told_cut).insert(place.segment) {
                    let path = self.segment_path(place.segment.file());
                    tracing::error!(path = %path.display(), "a segment was removed or cut short; its lost copies will be replaced");
                }
            } else if self.packed.index().is_rotten(place) {
                damaged.push(place.blob);
            } else if length.is_err() || Some(place) == sample {
                match self.read_packed_here(place.blob) {
                    Err(StoreError::Corrupt { .. }) => damaged.push(place.blob),
                    read => drop(read?),
                }
            }
        }
        Ok(damaged)
    }

    fn open_segment(&self, segment: SegmentId) -> Result<Descriptor, Errno> {
        self.open_segment_for(segment, Way::Cached)
    }

    fn open_segment_for(&self, segment: SegmentId, way: Way) -> Result<Descriptor, Errno> {
        if let Some(file) = self.packed.opened(segment, way) {
            return Ok(file);
        }
        // To update the time of access, even a read from the cache would wait for the disk. Only the owner may skip that.
        let opened = match self.open_in_segments(segment.file(), OFlags::RDONLY | system::KEEP_ACCESS_TIME) {
            Err(Errno::PERM) => self.open_in_segments(segment.file(), OFlags::RDONLY),
            opened => opened,
        };
        let file = Arc::new(DroppedOnPool::new(opened?, &self.pool));
        // Otherwise even a read from the cache may start read-ahead, and wait for the device.
        let _only_advice = system::stop_reading_ahead(file.get());
        if way == Way::Direct && writes_in_place(file.get().as_fd()) {
            let _cached_if_refused = system::bypass_cache(file.get());
        }
        locked(&self.packed.open).put((segment, way), Arc::clone(&file));
        // Compaction may have removed it just now.
        if self.segment_length(segment.file()) == Ok(0) {
            self.packed.close(segment);
        }
        Ok(file)
    }

    fn open_in_segments(&self, file: FileName, flags: OFlags) -> Result<OwnedFd, Errno> {
        let mode = Mode::from_raw_mode(0o640);
        rustix::fs::openat(self.layout.segments(), file.to_string(), flags | OFlags::CLOEXEC, mode)
    }

    /// Returns 0 if there is no such file. Holes in the reserve do not count.
    fn segment_length(&self, file: FileName) -> Result<u64, Errno> {
        match rustix::fs::statat(self.layout.segments(), file.to_string(), AtFlags::empty()) {
            Err(Errno::NOENT) => Ok(0),
            Ok(stat) if file == FileName::Reserve => {
                let taken = i128::from(stat.st_size).min(i128::from(stat.st_blocks) * 512);
                Ok(taken.try_into().unwrap_or(0))
            }
            stat => Ok(stat?.st_size.try_into().unwrap_or(0)),
        }
    }

    fn segment_path(&self, file: FileName) -> PathBuf {
        self.layout.segments_path().join(file.to_string())
    }
}
