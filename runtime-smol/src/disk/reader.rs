//! Reading a blob. No byte of the body is handed out before its block has been checked against its checksum.
//!
//! Each read checks its own copy. The page cache proves nothing: another program may have filled it again from a disk that rots.

mod lent;
mod scrub;

use std::ops::{DerefMut, Range};
use std::os::fd::{AsFd, BorrowedFd, OwnedFd};
use std::sync::{Arc, OnceLock, Weak};

use bytes::{Buf as _, Bytes};
use lode_core::base::name::ObjectName;
use lode_core::base::time::WallTime;
use lode_core::cluster::inventory::{CommittedBlob, FullEntry, Notes};
use lode_core::object::{BlobId, VersionLabel};
use rustix::fs::{Dev, Stat};
use rustix::io::Errno;

pub(crate) use self::lent::LentRange;
pub(super) use self::scrub::check_part;
use super::checksums::TablePart;
use super::error::{Damage, Doing, StoreError};
use super::format::{BLOCK_BYTES, ENTRY_BYTES, Tail, TailError, VERSION, decode_tail, encode_label, table_bytes};
use super::health::{FailedRead, Health};
use super::layout::{Access, BlobPath};
use super::packed::{Blockwise, Descriptor, Whole};
use super::pool::DroppedOnPool;
use super::positioned::{read_at, write_at};
use super::{BlobInfo, Shared};
use crate::base::chunks::{Buffer, ChunkRoom};
use crate::http::server::ResponseHead;

/// How much of the end of a file we read first. This is enough for the description, and for the block table of bodies
/// up to 60 MB.
const TAIL_BYTES: u64 = 4096;
/// Files up to this length are read whole when they are opened for reading. That covers bodies of one block.
const SMALL_FILE_BYTES: u64 = BLOCK_BYTES + TAIL_BYTES;
/// Bodies up to this length are held in memory while their files are kept open. That takes at most 32 MiB in total.
pub(super) const HELD_BODY_BYTES_MAX: usize = 8192;
/// How many entries of the block table of a large blob are held in memory at a time. They cover 256 MiB of the body.
const TABLE_PART_BLOCKS: u64 = 4096;

/// An open blob. It can be read to its end, even if it is replaced or deleted in the meantime.
pub struct BlobReader(Form<Small, FileReader>);

enum Form<S, F> {
    Small(S),
    File(F),
}

/// A blob that was read whole and verified.
struct Small {
    info: BlobInfo,
    notes: Notes,
    whole_answer: OnceLock<ResponseHead>,
    body: Bytes,
    blockwise: Option<Arc<Blockwise>>,
    file: Descriptor,
}

struct FileReader {
    blob: Arc<Described>,
    /// The body, if the whole file has been read. It is not verified yet.
    body: Vec<u8>,
    /// Empty unless the read may go past the page cache.
    shared: Weak<Shared>,
}

/// The open file of a blob, and its description.
pub(super) struct Described {
    source: Source,
    /// The state of the file when we read it.
    state: FileState,
    info: BlobInfo,
    notes: Notes,
    /// The response head for requests that read the whole body. It is written when it is first needed.
    whole_answer: OnceLock<ResponseHead>,
    /// The first part of the block table.
    table: Arc<TablePart>,
    /// The verified body, if it is short and the file is kept open.
    held_body: OnceLock<Vec<u8>>,
    /// The file again, for reads past the page cache. `None` if it cannot be opened for that.
    direct: OnceLock<Option<OwnedFd>>,
}

/// A range of the body of a blob, read in order and in verified chunks.
pub struct BlobStream(Form<SmallStream, FileStream>);

struct SmallStream {
    /// The whole body, until it is taken. Then the chunk that is lent.
    body: Bytes,
    blockwise: Option<Arc<Blockwise>>,
    left: Range<u64>,
    file: Descriptor,
}

struct FileStream {
    blob: Arc<Described>,
    /// The part of the block table that was needed last, unless that was the first part.
    later_table: Option<Arc<TablePart>>,
    room: ChunkRoom,
    shared: Weak<Shared>,
    held: Bytes,
    /// Where `held` starts in the body. This is always the start of a block.
    held_from: u64,
    position: u64,
    end: u64,
}

/// Identifies a file in its current state. If the file is written to or replaced, this value changes.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
struct FileState {
    device: Dev,
    inode: u64,
    size_bytes: i64,
    changed_at: (i64, u32),
}

impl From<&Stat> for FileState {
    fn from(stat: &Stat) -> Self {
        let changed_at = (stat.st_ctime, u32::try_from(stat.st_ctime_nsec).unwrap_or(0));
        Self { device: stat.st_dev, inode: stat.st_ino, size_bytes: stat.st_size, changed_at }
    }
}

/// Reads the description of a blob. Returns `None` if there is no such blob.
pub(super) async fn look_up(shared: &Arc<Shared>, name: &ObjectName) -> Result<Option<BlobInfo>, StoreError> {
    Ok(tail_of(shared, name).await?.as_ref().map(BlobInfo::from))
}

async fn tail_of(shared: &Arc<Shared>, name: &ObjectName) -> Result<Option<Tail>, StoreError> {
    let in_file = async { Ok(Opened::open(shared, name, TAIL_BYTES).await?.map(|opened| opened.tail)) };
    match BlobId::of_name(name) {
        Some(blob) => packed_or(|| shared.read_packed(blob), |whole| whole.tail, in_file).await,
        None => in_file.await,
    }
}

/// Looks for a blob in the segments, and then with `in_file`.
async fn packed_or<T, F: Future<Output = Result<Option<Whole>, StoreError>>>(
    in_segments: impl Fn() -> F,
    of_packed: fn(Whole) -> T,
    in_file: impl Future<Output = Result<Option<T>, StoreError>>,
) -> Result<Option<T>, StoreError> {
    if let Some(whole) = in_segments().await? {
        return Ok(Some(of_packed(whole)));
    }
    if let Some(found) = in_file.await? {
        return Ok(Some(found));
    }
    // Its file may have been packed just now.
    Ok(in_segments().await?.map(of_packed))
}

/// What the end of a blob's file shows.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum LookedAt {
    Missing,
    Intact,
    /// The blob is intact, but its version label could not be written.
    Unlabeled,
}

/// What to do about a label that a file has already.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum FoundLabel {
    Trust,
    /// A process that was killed may have left it only in the page cache.
    Sync,
}

/// Reads the end of the blob's file, and writes and syncs the version label if the file has none and can be written to.
pub(super) async fn look_up_and_note(
    shared: &Arc<Shared>,
    committed: &CommittedBlob,
    found: FoundLabel,
) -> Result<LookedAt, StoreError> {
    let [.., last_byte] = committed.blob.to_bytes();
    #[expect(clippy::indexing_slicing, reason = "there is a lock for each byte")]
    let _alone = shared.labeling[usize::from(last_byte)].lock().await;
    // After a failed sync, the store no longer writes anything.
    let access = if shared.syncer.is_failing() { Access::Read } else { Access::Note };
    let name = committed.blob.name();
    let Some(source) = Source::open(shared, &name, access).await? else { return Ok(LookedAt::Missing) };
    let Opened { source, tail, .. } = Opened::read(source, TAIL_BYTES).await?;
    if let (None, Some(slot_at)) = (tail.label, tail.slot_at) {
        if !matches!(source.access, Access::Note) {
            return Ok(LookedAt::Unlabeled);
        }
        let (file, path, label) = (Arc::clone(&source.file), source.path.clone(), committed.label());
        let noted = shared.on_pool(move |shared| write_label(shared, &file, &path, label, slot_at)).await;
        shared.kept_open.forget(source.path.file());
        if let Err(error) = noted {
            tracing::warn!(%error, blob = %committed.blob, "the version of a blob could not be saved; trying again soon");
            return Ok(LookedAt::Unlabeled);
        }
    } else if found == FoundLabel::Sync && matches!(source.access, Access::Note) {
        let file = Arc::clone(&source.file);
        let path = source.path.clone();
        if shared.on_pool(move |shared| shared.syncer.sync_blob(&shared.layout, &path, file.as_fd())).await.is_err() {
            return Ok(LookedAt::Unlabeled);
        }
    }
    Ok(LookedAt::Intact)
}

/// Blocks until the label is durable. After a failure the slot is empty again, so that nobody takes the label for written.
fn write_label(
    shared: &Shared,
    file: &OwnedFd,
    path: &BlobPath,
    label: VersionLabel,
    at: u64,
) -> Result<(), StoreError> {
    let slot = encode_label(label);
    write_at(file, slot.as_ref(), at)
        .map_err(|error| StoreError::from_errno(Doing::Writing, &shared.layout.display_path(path), error))
        .and_then(|()| shared.syncer.sync_blob(&shared.layout, path, file.as_fd()))
        .inspect_err(|_| _ = write_at(file, &vec![0; slot.as_ref().len()], at))
}

pub(super) async fn has_damaged_label(shared: &Arc<Shared>, blob: BlobId) -> Result<bool, StoreError> {
    Ok(tail_of(shared, &blob.name()).await?.is_some_and(|tail| tail.has_damaged_label))
}

/// Reads what a blob says of itself. Returns `None` if there is no such blob, or if it has no description.
pub(super) async fn describe(shared: &Arc<Shared>, blob: BlobId) -> Result<Option<FullEntry>, StoreError> {
    let Some(tail) = tail_of(shared, &blob.name()).await? else { return Ok(None) };
    let Tail { size_bytes, checksum, written_at_ms, description, label, .. } = tail;
    let stored = WallTime::from_millis(written_at_ms);
    Ok(description.map(|description| FullEntry { blob, size_bytes, checksum, stored, label, description }))
}

impl FileReader {
    async fn open(shared: &Shared, name: &ObjectName) -> Result<Option<Self>, StoreError> {
        let first_file = BlobPath::first_file_of(name);
        if let Some(blob) = shared.kept_open.get(&first_file) {
            return Ok(Some(Self { blob, body: Vec::new(), shared: Weak::new() }));
        }
        let seen = shared.kept_open.seen();
        let mut reader = Opened::open(shared, name, SMALL_FILE_BYTES).await?.map(Self::from);
        if let Some(reader) = &mut reader
            && first_file == reader.blob.source.path.file()
            && reader.is_small_and_sound()
        {
            if reader.body.len() <= HELD_BODY_BYTES_MAX {
                let body = std::mem::take(&mut reader.body);
                reader.blob.held_body.get_or_init(|| body);
            }
            shared.kept_open.keep(seen, &first_file, &reader.blob);
        }
        Ok(reader)
    }

    fn is_small_and_sound(&self) -> bool {
        let Self { blob, body, .. } = self;
        blob.info.size_bytes <= BLOCK_BYTES
            && body.len() as u64 == blob.info.size_bytes
            && blob.table.first_bad(0, body).is_none()
    }

    /// Takes a small blob into memory, so that its reader makes no further call to the disk. Blocks.
    fn detach(self, shared: &Arc<Shared>) -> Result<BlobReader, StoreError> {
        let blob = Arc::clone(&self.blob);
        if blob.info.size_bytes > BLOCK_BYTES {
            return Ok(BlobReader(Form::File(Self { shared: Arc::downgrade(shared), ..self })));
        }
        let body = smol::future::block_on(self.stream(0..BLOCK_BYTES).next())?.unwrap_or_default().to_vec().into();
        let failed =
            |error| StoreError::from_io(Doing::Opening, &shared.layout.display_path(&blob.source.path), &error);
        let file = Arc::new(DroppedOnPool::new(blob.source.file.try_clone().map_err(failed)?, &shared.pool));
        let (info, notes) = (blob.info, blob.notes.clone());
        Ok(BlobReader(Form::Small(Small { info, notes, whole_answer: OnceLock::new(), body, blockwise: None, file })))
    }

    fn stream(self, range: Range<u64>) -> FileStream {
        let Self { blob, body, shared } = self;
        let end = range.end.min(blob.info.size_bytes);
        let room = ChunkRoom::of_answer(Some(end.saturating_sub(range.start)));
        FileStream {
            blob,
            later_table: None,
            room,
            shared,
            held: body.into(),
            held_from: 0,
            position: range.start,
            end,
        }
    }
}

impl BlobReader {
    pub(super) async fn open(shared: &Arc<Shared>, name: &ObjectName) -> Result<Option<Self>, StoreError> {
        let Some(blob) = BlobId::of_name(name) else {
            return Ok(FileReader::open(shared, name).await?.map(|reader| Self(Form::File(reader))));
        };
        let in_file = async {
            let (pool, shared) = (&shared.pool, Arc::clone(shared));
            let open = move || {
                let reader = smol::future::block_on(FileReader::open(&shared, &blob.name()))?;
                reader.map(|reader| reader.detach(&shared)).transpose()
            };
            pool.run(open).await
        };
        packed_or(|| shared.read_to_send(blob), Self::of_packed, in_file).await
    }

    fn of_packed(Whole { tail, body, blockwise, file, .. }: Whole) -> Self {
        let (info, notes) = (BlobInfo::from(&tail), Notes { description: tail.description, label: tail.label });
        Self(Form::Small(Small { info, notes, whole_answer: OnceLock::new(), body, blockwise, file }))
    }

    /// The size, checksum and time of the blob.
    #[must_use]
    pub fn info(&self) -> &BlobInfo {
        match &self.0 {
            Form::Small(small) => &small.info,
            Form::File(reader) => &reader.blob.info,
        }
    }

    /// The description and the version label of the blob, if it has them.
    #[must_use]
    pub fn notes(&self) -> &Notes {
        match &self.0 {
            Form::Small(small) => &small.notes,
            Form::File(reader) => &reader.blob.notes,
        }
    }

    /// The response head for requests that read the whole body. It is written only once while the blob is kept open.
    pub(crate) fn whole_answer(&self, write: impl FnOnce() -> ResponseHead) -> &ResponseHead {
        match &self.0 {
            Form::Small(small) => small.whole_answer.get_or_init(write),
            Form::File(reader) => reader.blob.whole_answer.get_or_init(write),
        }
    }

    /// Like [`stream`](Self::stream), and keeps the notes.
    pub(crate) fn into_notes_and_stream(mut self, range: Range<u64>) -> (Notes, BlobStream) {
        let notes = match &mut self.0 {
            Form::Small(small) => std::mem::take(&mut small.notes),
            Form::File(reader) => reader.blob.notes.clone(),
        };
        (notes, self.stream(range))
    }

    /// Streams the bytes from `range.start` up to, but not including, `range.end`, or up to the end of the body if that
    /// comes first. Only blocks that overlap the range are read, the first and the last one in full.
    #[must_use]
    pub fn stream(self, range: Range<u64>) -> BlobStream {
        BlobStream(match self.0 {
            Form::Small(Small { info, body, blockwise, file, .. }) => {
                Form::Small(SmallStream { body, blockwise, left: range.start..range.end.min(info.size_bytes), file })
            }
            Form::File(reader) => Form::File(reader.stream(range)),
        })
    }
}

impl From<Opened> for FileReader {
    fn from(Opened { source, state, tail, table, held, held_from }: Opened) -> Self {
        let info = BlobInfo::from(&tail);
        let mut body = Vec::new();
        if held_from == 0 {
            body = held;
            body.truncate(usize::try_from(info.size_bytes).unwrap_or(usize::MAX));
        }
        let notes = Notes { description: tail.description, label: tail.label };
        let (whole_answer, held_body, direct, table) =
            (OnceLock::new(), OnceLock::new(), OnceLock::new(), Arc::new(table));
        Self {
            blob: Arc::new(Described { source, state, info, notes, whole_answer, table, held_body, direct }),
            body,
            shared: Weak::new(),
        }
    }
}

impl Described {
    /// Whether the file still exists and is unchanged: it was not removed, replaced or written to.
    pub(super) fn is_as_it_was(&self) -> bool {
        let stat = rustix::fs::fstat(&self.source.file);
        stat.is_ok_and(|stat| stat.st_nlink > 0 && FileState::from(&stat) == self.state)
    }
}

impl BlobStream {
    /// Returns the next chunk, or `None` after the last one. A chunk is never empty. It is up to 512 KiB long, or
    /// shorter while many bodies are being read.
    ///
    /// # Errors
    /// [`StoreError::Corrupt`] if a block does not match its checksum. No byte of that block has been handed out. But
    /// earlier chunks have, so the caller must make sure that they do not look like the whole body. Other errors if the
    /// disk fails. Calling this again returns the error again.
    pub async fn next(&mut self) -> Result<Option<&[u8]>, StoreError> {
        match &mut self.0 {
            Form::Small(small) => {
                let Some(chunk) = small.next().await? else { return Ok(None) };
                small.body = chunk;
                Ok(Some(&small.body))
            }
            Form::File(stream) => stream.next().await,
        }
    }

    /// Like [`next`](Self::next), but gives the chunk away.
    pub(crate) async fn next_owned(&mut self) -> Result<Option<Bytes>, StoreError> {
        match &mut self.0 {
            Form::Small(small) => small.next().await,
            Form::File(stream) if stream.blob.held_body.get().is_none() => {
                let from = stream.position;
                let Some(length) = stream.next().await?.map(<[u8]>::len) else { return Ok(None) };
                let first = usize::try_from(from - stream.held_from).unwrap_or(usize::MAX);
                Ok(Some(std::mem::take(&mut stream.held).slice(first..first + length)))
            }
            Form::File(stream) => Ok(stream.next().await?.map(Bytes::copy_from_slice)),
        }
    }

    /// Returns `None`: all bytes come from [`BlobStream::next`].
    #[deprecated(note = "bytes that the kernel sends from a file cannot be verified; use `next`")]
    pub const fn next_in_memory(&mut self) -> Option<Range<u64>> {
        None
    }

    /// The file that holds the blob. Unless the blob is packed, the body starts at its first byte.
    #[must_use]
    pub fn file(&self) -> BorrowedFd<'_> {
        match &self.0 {
            Form::Small(small) => small.file.get().as_fd(),
            Form::File(stream) => stream.blob.source.file.as_fd(),
        }
    }

    /// How many bytes are left to read.
    #[must_use]
    pub const fn remaining_bytes(&self) -> u64 {
        match &self.0 {
            Form::Small(small) => small.left.end.saturating_sub(small.left.start),
            Form::File(stream) => stream.end.saturating_sub(stream.position),
        }
    }
}

impl SmallStream {
    async fn next(&mut self) -> Result<Option<Bytes>, StoreError> {
        if self.left.is_empty() {
            return Ok(None);
        }
        let [from, to] = [self.left.start, self.left.end].map(|at| usize::try_from(at).unwrap_or(usize::MAX));
        let mut chunk = std::mem::take(&mut self.body);
        match &self.blockwise {
            Some(blockwise) => chunk = blockwise.read(from).await?,
            None => chunk.advance(from),
        }
        chunk.truncate(to - from);
        self.left.start += chunk.len() as u64;
        Ok(Some(chunk))
    }
}

impl FileStream {
    async fn next(&mut self) -> Result<Option<&[u8]>, StoreError> {
        if self.position >= self.end {
            return Ok(None);
        }
        if self.blob.held_body.get().is_some() {
            let [from, to] = [self.position, self.end].map(|at| usize::try_from(at).unwrap_or(usize::MAX));
            self.position = self.end;
            return Ok(self.blob.held_body.get().and_then(|body| body.get(from..to)));
        }
        let Range { start, end: stop } = self.next_blocks(self.room.step_bytes() as u64).await?;
        if !self.holds(start, stop) {
            // The buffer goes back first, so that it can be used again at once.
            self.held = Bytes::new();
            let length = usize::try_from(stop - start).unwrap_or(usize::MAX);
            self.held = self.blob.source.fill(Buffer::new(length), start).await?.freeze(length);
            self.held_from = start;
        }
        if let Some(block) = self.table().first_bad(start / BLOCK_BYTES, self.between(start, stop)) {
            return Err(self.blob.source.corrupt(block * BLOCK_BYTES, Damage::Block));
        }
        let (from, to) = (self.position, stop.min(self.end));
        self.position = to;
        Ok(Some(self.between(from, to)))
    }

    /// Returns where the next blocks are in the body, and loads their checksums.
    async fn next_blocks(&mut self, most_bytes: u64) -> Result<Range<u64>, StoreError> {
        let size_bytes = self.blob.info.size_bytes;
        let start = self.position - self.position % BLOCK_BYTES;
        let stop = self.end.next_multiple_of(BLOCK_BYTES).min(size_bytes).min(start + most_bytes);
        let blocks = start / BLOCK_BYTES..stop.div_ceil(BLOCK_BYTES);
        if !self.table().covers(&blocks) {
            self.later_table = Some(Arc::new(self.blob.source.read_table(size_bytes, blocks.start).await?));
        }
        Ok(start..stop)
    }

    fn table(&self) -> &Arc<TablePart> {
        self.later_table.as_ref().unwrap_or(&self.blob.table)
    }

    fn holds(&self, start: u64, stop: u64) -> bool {
        self.held_from <= start && stop <= self.held_from + self.held.len() as u64
    }

    fn between(&self, from: u64, to: u64) -> &[u8] {
        let index = |position: u64| usize::try_from(position - self.held_from).unwrap_or(usize::MAX);
        self.held.get(index(from)..index(to)).unwrap_or_default()
    }
}

/// The file of a blob, and what we need to describe it in errors.
struct Source {
    file: Arc<OwnedFd>,
    access: Access,
    name: ObjectName,
    path: BlobPath,
    health: Arc<Health>,
    /// Whether the end of the file and its table are read past the page cache.
    is_uncached: bool,
}

impl Source {
    /// Opens the file for this name, if there is one.
    async fn open(shared: &Shared, name: &ObjectName, access: Access) -> Result<Option<Self>, StoreError> {
        for path in BlobPath::all_of(name) {
            let (opened, access) = match shared.layout.open_blob(&path, access) {
                // We may still be able to read a file that we cannot write.
                Err(Errno::ROFS | Errno::ACCESS | Errno::PERM) => {
                    (shared.layout.open_blob(&path, Access::Read), Access::Read)
                }
                opened => (opened, access),
            };
            match opened {
                Ok(Some(file)) => {
                    let (file, name, health) = (Arc::new(file), name.clone(), Arc::clone(&shared.health));
                    return Ok(Some(Self { file, access, name, path, health, is_uncached: false }));
                }
                Ok(None) => {}
                Err(error) => return Err(shared.health.explain(FailedRead::opening(name, &path), error).await),
            }
        }
        Ok(None)
    }

    async fn read(&self, range: Range<u64>) -> Result<Vec<u8>, StoreError> {
        if self.is_uncached {
            return Box::pin(self.read_uncached(range)).await.map(Vec::from);
        }
        // No caller asks for more than a small file or the longest possible metadata.
        self.fill(vec![0; usize::try_from(range.end - range.start).unwrap_or(usize::MAX)], range.start).await
    }

    async fn fill<B: DerefMut<Target = [u8]> + Send + 'static>(&self, buffer: B, first: u64) -> Result<B, StoreError> {
        match read_at(&self.file, buffer, first, &self.health.pool).await {
            Ok((buffer, filled)) if filled == buffer.len() => Ok(buffer),
            Ok((_, filled)) => Err(self.corrupt(first + filled as u64, Damage::Length)),
            Err(error) => Err(self.explain(first, error).await),
        }
    }

    /// Reads a part of the block table. It has no checksum of its own. That is safe: a damaged entry does not match its
    /// block, and the block is then rejected.
    async fn read_table(&self, size_bytes: u64, first_block: u64) -> Result<TablePart, StoreError> {
        let start = size_bytes + first_block * ENTRY_BYTES;
        let stop = (size_bytes + table_bytes(size_bytes)).min(start + TABLE_PART_BLOCKS * ENTRY_BYTES);
        Ok(TablePart::new(first_block, self.read(start..stop).await?))
    }

    fn corrupt(&self, at: u64, damage: Damage) -> StoreError {
        StoreError::Corrupt { name: self.name.clone(), at, damage }
    }

    async fn explain(&self, at: u64, error: Errno) -> StoreError {
        let read = FailedRead { name: &self.name, path: &self.path, doing: Doing::Reading, at };
        self.health.explain(read, error).await
    }
}

/// An open file, and what its end says about its blob.
struct Opened {
    source: Source,
    state: FileState,
    tail: Tail,
    /// The whole block table if it has been read, otherwise nothing.
    table: TablePart,
    /// The end of the file, as far as it has been read.
    held: Vec<u8>,
    /// Where `held` starts in the file.
    held_from: u64,
}

impl Opened {
    /// Opens the file on this thread, not on the blocking pool. Most look-ups ask for a name that does not exist. Here
    /// that costs one failed system call; on the pool it would cost ten times as much. The kernel keeps folders in
    /// memory while they are in use. If a folder is not in memory, the kernel reads one block of it and the inode. That
    /// delays the other connections by about one seek. The content of the file may be long, so it is read in a way that
    /// never waits for the disk.
    ///
    /// Files of up to `whole_bytes` are read whole.
    async fn open(shared: &Shared, name: &ObjectName, whole_bytes: u64) -> Result<Option<Self>, StoreError> {
        let Some(source) = Source::open(shared, name, Access::Read).await? else { return Ok(None) };
        Self::read(source, whole_bytes).await.map(Some)
    }

    /// Reads the end of the file, and checks that it names the requested blob.
    async fn read(source: Source, whole_bytes: u64) -> Result<Self, StoreError> {
        let opened = Self::read_unnamed(source, whole_bytes).await?;
        if opened.tail.name == opened.source.name.as_str() {
            Ok(opened)
        } else {
            Err(opened.source.corrupt(opened.tail.size_bytes, Damage::OtherName))
        }
    }

    /// Reads the end of the file, whichever blob it names.
    async fn read_unnamed(source: Source, whole_bytes: u64) -> Result<Self, StoreError> {
        let stat = match rustix::fs::fstat(&source.file) {
            Ok(stat) => stat,
            Err(error) => return Err(source.explain(0, error).await),
        };
        let file_bytes = u64::try_from(stat.st_size).unwrap_or(0);
        let mut held_from = if file_bytes <= whole_bytes { 0 } else { file_bytes.saturating_sub(TAIL_BYTES) };
        let mut held = source.read(held_from..file_bytes).await?;
        let mut decoded = decode_tail(&held, file_bytes);
        if let Err(TailError::MoreNeeded(bytes)) = decoded {
            held_from = file_bytes.saturating_sub(bytes as u64);
            held = source.read(held_from..file_bytes).await?;
            decoded = decode_tail(&held, file_bytes);
        }
        let (tail, table) = decoded.map_err(|error| source.tail_error(error, file_bytes))?;
        let table = table.map_or_else(TablePart::default, |entries| TablePart::new(0, entries.to_vec()));
        Ok(Self { source, state: FileState::from(&stat), tail, table, held, held_from })
    }
}

impl Source {
    fn tail_error(&self, error: TailError, file_bytes: u64) -> StoreError {
        match error {
            TailError::Damaged { at, damage } => self.corrupt(at, damage),
            TailError::UnknownVersion(found) => {
                StoreError::UnknownVersion { path: self.path.below(self.health.root()), found, known: VERSION }
            }
            TailError::MoreNeeded(_) => self.corrupt(file_bytes, Damage::Length),
        }
    }
}
