//! Packs the small files of earlier releases, and makes such files again for the way back.
//!
//! In both directions the new form is durable before the old one goes. If a crash leaves both, the packed one counts.

use std::collections::BTreeSet;
use std::fs;
use std::os::fd::AsFd as _;
use std::path::{Path, PathBuf};
use std::sync::atomic::Ordering;
use std::sync::mpsc::{Receiver, RecvTimeoutError};
use std::time::{Duration, Instant};

use lode_core::data_server::segments::{Change, MAX_PAYLOAD_BYTES, Place, SegmentId};
use lode_core::object::BlobId;
use rustix::io::Errno;

use super::appender::{Orders, open_log};
use super::folder::store_error;
use super::{MAX_BODY_BYTES, Whole, new_blob};
use crate::disk::checksums::{RunningChecksums, WantedDigests};
use crate::disk::error::{Damage, Doing, StoreError, is_temporary};
use crate::disk::format::{Tail, decode_file, encode_tail};
use crate::disk::layout::{Access, BlobPath};
use crate::disk::positioned::{read_range, write_at};
use crate::disk::sync::SystemCalls;
use crate::disk::{BlobStore, Shared};

/// This file in `segments` says that no small files are left. It saves later starts a look at each large one.
const DONE: &str = "all-packed-5";
/// Version 4 of the layout says the same with this file.
const DONE_IN_VERSION_4: &str = "all-packed";
/// The longest body that version 4 packs.
const BODY_BYTES_IN_VERSION_4: usize = 64 << 10;

/// How many files, and about how many bytes, are packed at a time. Deletions wait meanwhile.
const BATCH: usize = 128;
const BATCH_BYTES: usize = 2 << 20;

/// How many long records get files before their space is given back.
const UNPACKED_AT_A_TIME: usize = 1024;

const RETRY_AFTER: Duration = Duration::from_secs(60);

/// Lists the files of blobs, and packs the small ones. Ends early when the sender of `stop` is dropped.
pub(super) fn pack_files(shared: &Shared, orders: &Orders, stop: &Receiver<()>) {
    let goes_on_after = |pause| stop.recv_timeout(pause) == Err(RecvTimeoutError::Timeout);
    while let Err(error) = pack_all(shared, orders, goes_on_after) {
        tracing::warn!(%error, "the files of blobs could not be listed or packed; trying again in a minute");
        if shared.syncer.is_failing() || !goes_on_after(RETRY_AFTER) {
            return;
        }
    }
}

fn pack_all(shared: &Shared, orders: &Orders, goes_on_after: impl Fn(Duration) -> bool) -> Result<(), StoreError> {
    while shared.files.list_next_folder(&shared.layout)? {
        if !goes_on_after(Duration::ZERO) {
            return Ok(());
        }
    }
    let done = shared.layout.segments_path().join(DONE);
    if done.exists() {
        return Ok(());
    }
    // In the order of their ids, because that keeps the index small.
    let (mut after, mut packed) = (None, 0);
    while let batch @ [.., last] = shared.files.after(after, BATCH).as_slice() {
        let began = Instant::now();
        packed += pack_batch(shared, orders, batch)?;
        after = Some(*last);
        // Leave the disk to the clients for half of the time.
        if !goes_on_after(began.elapsed()) {
            return Ok(());
        }
    }
    // Only once, because each batch touches about a hundred folders.
    if shared.packed.has_unsynced_removals.load(Ordering::Acquire) {
        shared.syncer.sync_found(&shared.layout, &shared.layout.blob_folders()?)?;
        shared.packed.has_unsynced_removals.store(false, Ordering::Release);
    }
    if packed > 0 {
        tracing::info!(packed, root = %shared.layout.root().display(), "packed the small files of an earlier release");
    }
    if after.is_some() {
        fs::write(&done, "").map_err(|error| StoreError::from_io(Doing::Creating, &done, &error))?;
    }
    Ok(())
}

fn pack_batch(shared: &Shared, orders: &Orders, batch: &[BlobId]) -> Result<usize, StoreError> {
    // This also brings the files into the cache, so that the lock is held only briefly.
    let (mut small, mut bytes, mut packed) = (Vec::new(), 0, 0);
    for &blob in batch {
        if shared.packed.find(blob).is_some() {
            small.push(blob);
        } else if let Some((body, _)) = shared.read_small_file(blob)? {
            small.push(blob);
            bytes += body.len();
        }
        if bytes >= BATCH_BYTES {
            packed += pack_together(shared, orders, std::mem::take(&mut small))?;
            bytes = 0;
        }
    }
    Ok(packed + pack_together(shared, orders, small)?)
}

fn pack_together(shared: &Shared, orders: &Orders, small: Vec<BlobId>) -> Result<usize, StoreError> {
    if small.is_empty() {
        return Ok(0);
    }
    let _alone = shared.changing_form.write_blocking();
    // Packing frees more than it takes, so it may use some of the reserve.
    let leave_bytes = shared.kept_free_bytes.load(Ordering::Relaxed) / 2;
    let (mut packed, mut commits, mut outcome) = (Vec::new(), Vec::new(), Ok(()));
    for blob in small {
        if let Ok(Some(_)) = shared.read_packed_here(blob) {
            packed.push(blob);
        } else if let Some((body, tail)) = shared.read_small_file(blob)? {
            commits.push(Change { blob, new: Some(new_blob(body, &tail, leave_bytes)) });
        }
    }
    let commits: Vec<_> = commits.into_iter().map(|change| (change.blob, orders.commit(change))).collect();
    for (blob, commit) in commits {
        outcome = outcome.and(smol::future::block_on(commit).map(|_| packed.push(blob)));
    }
    let paths: Vec<_> = packed.iter().copied().map(BlobPath::of_blob).collect();
    for path in &paths {
        shared.packed.has_unsynced_removals.store(true, Ordering::Release);
        let removed = shared.remove_blob(path);
        removed.map_err(|error| StoreError::from_errno(Doing::Removing, &shared.layout.display_path(path), error))?;
    }
    outcome.map(|()| packed.len())
}

impl Shared {
    /// Returns `None` if the blob has no file, or a large or damaged one. A repair replaces the latter. Blocks.
    pub(in crate::disk) fn read_small_file(&self, blob: BlobId) -> Result<Option<(Vec<u8>, Tail)>, StoreError> {
        let path = BlobPath::of_blob(blob);
        let read = self.layout.open_blob(&path, Access::Read).and_then(|file| {
            let Some(file) = file else { return Ok(None) };
            let length = usize::try_from(rustix::fs::fstat(&file)?.st_size).ok();
            length.filter(|length| *length <= MAX_PAYLOAD_BYTES).map(|length| read_range(&file, 0, length)).transpose()
        });
        match read {
            Err(error) if is_temporary(error) => {
                Err(StoreError::from_errno(Doing::Reading, &self.layout.display_path(&path), error))
            }
            Err(_) | Ok(None) => Ok(None),
            Ok(Some(bytes)) => Ok(decode_file(blob, bytes).filter(|(_, tail)| tail.size_bytes <= MAX_BODY_BYTES)),
        }
    }

    /// Makes the next start look for files to pack.
    fn forget_done(&self) -> Result<(), StoreError> {
        let markers = [DONE, DONE_IN_VERSION_4].map(|name| self.layout.segments_path().join(name));
        for done in markers.iter().filter(|done| done.exists()) {
            fs::remove_file(done).map_err(|error| StoreError::from_io(Doing::Removing, done, &error))?;
        }
        self.syncer.sync_segments_folder(&self.layout)
    }

    fn sync_files(&self) -> Result<(), StoreError> {
        if self.syncer.can_sync_all() {
            self.syncer.sync_all(&self.layout)?;
        }
        self.syncer.sync_found(&self.layout, &self.layout.blob_folders()?)
    }

    /// The file is durable only after [`Self::sync_files`].
    fn write_file(&self, blob: BlobId, Whole { tail, body, .. }: Whole) -> Result<(), StoreError> {
        let path = BlobPath::of_blob(blob);
        let failed = |error| StoreError::from_errno(Doing::Writing, &self.layout.display_path(&path), error);
        let mut checksums = RunningChecksums::new(WantedDigests::default());
        checksums.update(&body);
        let body = [&body[..], &encode_tail(&tail, &checksums.finish(None).table)].concat();
        self.syncer.make_folder(&self.layout, path.folder)?;
        let (temp, name) = self.layout.create_temp().map_err(failed)?;
        write_at(&temp, &body, 0).map_err(failed)?;
        if !self.syncer.can_sync_all() {
            self.syncer.sync_file(&self.layout, temp.as_fd())?;
        }
        self.publish(&name, &path).map_err(failed)
    }
}

/// What [`BlobStore::unpack_large`] has found out, also if it has failed.
#[derive(Debug, Default)]
#[non_exhaustive]
pub struct LargeUnpacking {
    /// So many free bytes are enough. `None` if the folder could not be opened.
    pub room_bytes: Option<u64>,
    /// How many blobs need a file.
    pub files: u64,
    /// How many smaller blobs were found damaged, and dropped.
    pub lost: u64,
    /// The segments with parts that could not be read. They are kept, with `.damaged` behind these names.
    pub with_gaps: Vec<PathBuf>,
}

const fn is_large(place: &Place) -> bool {
    place.length > BODY_BYTES_IN_VERSION_4
}

impl LargeUnpacking {
    fn plan(shared: &Shared, with_gaps: &BTreeSet<SegmentId>) -> Self {
        let index = shared.packed.index();
        let bytes = |counts: &dyn Fn(&Place) -> bool| -> u64 {
            index.after(None).filter(counts).map(|place| place.length as u64).sum()
        };
        let files = index.after(None).filter(is_large).count() as u64;
        // A blob takes its space twice until its round is over, and a quarter of its segment is dead.
        let twice = bytes(&is_large).min((UNPACKED_AT_A_TIME * MAX_PAYLOAD_BYTES) as u64 + bytes(&|_| true) / 4);
        let kept = bytes(&|place| with_gaps.contains(&place.segment));
        let with_gaps = with_gaps.iter().map(|id| shared.segment_path(id.file())).collect();
        // Files are rounded up to blocks. Their folders and a step of compaction need room, too.
        Self { room_bytes: Some(twice + kept + files * (5 << 10) + (3 << 20)), files, lost: 0, with_gaps }
    }
}

impl BlobStore {
    /// Gives each packed blob of 64 KiB or more a file of its own, so that releases that know version 4 of the layout can use
    /// the folder again. The space of these blobs is given back as it goes. Blocks. `each` is called for each of them.
    ///
    /// # Errors
    /// As for [`unpack`](Self::unpack), and also if one of these blobs is damaged.
    pub fn unpack_large(root: &Path, found: &mut LargeUnpacking, mut each: impl FnMut()) -> Result<(), StoreError> {
        let format = root.join("lode.json");
        fs::metadata(&format).map_err(|error| StoreError::from_io(Doing::Opening, &format, &error))?;
        let (shared, appender, _) = Self::load(root, Box::new(SystemCalls))?;
        drop(appender);
        let (mut log, mut after) = (open_log(&shared)?, None);
        let failed = |error| store_error(&shared, error);
        *found = LargeUnpacking::plan(&shared, &log.segments_with_gaps());
        shared.forget_done()?;
        loop {
            let places: Vec<_> = shared.packed.index().after(after).filter(is_large).take(UNPACKED_AT_A_TIME).collect();
            let Some(last) = places.last() else { break };
            after = Some(last.blob);
            for place in &places {
                shared.read_packed_here(place.blob)?.map_or(Ok(()), |whole| shared.write_file(place.blob, whole))?;
                each();
            }
            shared.sync_files()?;
            let deletions: Vec<_> = places.iter().map(|place| Change { blob: place.blob, new: None }).collect();
            log.commit(&deletions).into_iter().try_for_each(|deleted| deleted.map(drop)).map_err(failed)?;
            log.compact_now(25).map_err(failed)?;
        }
        // Even a dead long record must go: those releases would overlook its tombstone.
        log.compact_now(0).map_err(failed)?;
        shared.layout.stamp();
        found.lost = log.take_lost();
        shared.layout.note_short_records()
    }

    /// Gives each packed blob under `root` a file of its own, so that releases without segments can use the folder again
    /// (version 3 of the layout). Blocks. `each` is called for each blob, with an error if it is damaged and left out.
    /// It also gets an error for each segment with gaps. If anything is left out, the segments are kept, and their new
    /// folder is returned.
    ///
    /// # Errors
    /// If there is no store, if a server uses it, if a blob cannot be read, or if the disk is full or fails. Nothing is
    /// lost then: call this again, or open the store.
    pub fn unpack(root: &Path, mut each: impl FnMut(Result<(), StoreError>)) -> Result<Option<PathBuf>, StoreError> {
        let format = root.join("lode.json");
        fs::metadata(&format).map_err(|error| StoreError::from_io(Doing::Opening, &format, &error))?;
        let (shared, appender, _) = Self::load(root, Box::new(SystemCalls))?;
        let mut damaged: Vec<_> = appender.with_gaps.iter().map(|id| shared.segment_path(id.file())).collect();
        drop(appender);
        let folder = shared.layout.segments_path();
        let failed = |error: std::io::Error| StoreError::from_io(Doing::Reading, &folder, &error);
        for entry in fs::read_dir(&folder).map_err(failed)? {
            let path = entry.map_err(failed)?.path();
            if path.extension().is_some_and(|extension| extension == "damaged") {
                damaged.push(path);
            }
        }
        let mut is_whole = damaged.is_empty();
        for path in damaged {
            each(Err(StoreError::from_errno(Doing::Reading, &path, Errno::IO)));
        }
        let layout = &shared.layout;
        shared.forget_done()?;
        let next = |after| shared.packed.index().after(after).next().map(|place| place.blob);
        for blob in std::iter::successors(next(None), |blob| next(Some(*blob))) {
            match shared.read_packed_here(blob) {
                // Only bytes that were read are known to be wrong. Any other error may pass.
                Err(error @ StoreError::Corrupt { damage: Damage::Record, .. }) => {
                    is_whole = false;
                    each(Err(error));
                }
                read => {
                    read?.map_or(Ok(()), |whole| shared.write_file(blob, whole))?;
                    each(Ok(()));
                }
            }
        }
        shared.sync_files()?;
        layout.withdraw_stamped_length();
        if is_whole { layout.drop_segments().map(|()| None) } else { layout.set_segments_aside().map(Some) }
    }
}
