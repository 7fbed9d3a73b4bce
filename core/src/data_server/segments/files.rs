//! The folder of the segments, as the log sees it.

use alloc::vec::Vec;
use core::fmt;

/// Names a segment.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct SegmentId {
    /// Later segments have higher numbers. The first has 1.
    pub(super) number: u32,
    /// The secret key of the checksums of its records. It is in the name, where no bad sector of the file can hit it.
    pub(super) salt: u64,
}

/// A file in the folder.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
#[non_exhaustive]
pub enum FileName {
    /// `<number>-<salt>`, with 8 and 16 hexadecimal digits.
    Segment(SegmentId),
    /// `index`: the last checkpoint.
    Checkpoint,
    /// `index.new`: the checkpoint that is being written.
    NewCheckpoint,
    /// `reserve`: holds the space that a full disk needs to delete and compact.
    Reserve,
    /// `<number>-<salt>.damaged`: a segment with gaps that was set aside. The log never reads it.
    Damaged(SegmentId),
}

/// Why a call failed.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum FileError<E> {
    /// The disk is full.
    NoSpace,
    /// Some of these bytes cannot be read, although the disk works. The log goes on without them.
    BadSector,
    /// Anything else. It says nothing about the data.
    Other(E),
}

pub(super) type Outcome<T, F> = Result<T, FileError<<F as Files>::Error>>;

/// The calls of a file system. Each blocks, and may fail after it has done a part of its work. Offsets and lengths are
/// in bytes.
pub trait Files {
    /// The driver's description of a failure.
    type Error: Clone;

    /// The segments in the folder, in any order. Fails if two have the same number.
    fn segments(&mut self) -> Outcome<Vec<SegmentId>, Self>;
    /// The length of a file; 0 if there is none. Of the reserve, only what takes space counts.
    fn length(&mut self, file: FileName) -> Outcome<u64, Self>;
    /// How much can still be written to the disk.
    fn free_bytes(&mut self) -> Outcome<u64, Self>;
    /// Reads a range. Returns less only at the end of the file.
    fn read(&mut self, file: FileName, offset: u64, length: usize) -> Outcome<Vec<u8>, Self>;
    /// Like `read`, but syncs first, and returns what is on the disk, whatever a cache says.
    fn read_durable(&mut self, file: FileName, offset: u64, length: usize) -> Outcome<Vec<u8>, Self>;
    /// Makes the cache forget what it takes for written, so that a failed sync leaves no trace. By default there is no cache.
    fn forget_cache(&mut self, _file: FileName) -> Outcome<(), Self> {
        Ok(())
    }
    /// Creates a file unless it exists, and takes the space for this length.
    fn allocate(&mut self, file: FileName, length: u64) -> Outcome<(), Self>;
    /// Writes all of `bytes` to a file that exists. [`FileError::BadSector`] means that nothing was written, because the
    /// sector at `offset` could not be read.
    fn write(&mut self, file: FileName, offset: u64, bytes: &[u8]) -> Outcome<(), Self>;
    /// Like `write`, for parts that follow each other, and end with a sector of 4 KiB. They need not stay in a cache.
    /// The last part is zeros, and the next records will be written over it.
    fn write_long(&mut self, file: FileName, offset: u64, parts: &[&[u8]]) -> Outcome<(), Self> {
        self.write(file, offset, &parts.concat())
    }
    /// Whether a reader will come back to records of this segment, even to dead ones. It can do so after a removal.
    fn has_readers(&mut self, _segment: SegmentId) -> bool {
        false
    }
    /// Shortens a file.
    fn truncate(&mut self, file: FileName, length: u64) -> Outcome<(), Self>;
    /// Makes the content and the length of a file durable.
    fn sync(&mut self, file: FileName) -> Outcome<(), Self>;
    /// Replaces `to` in one step.
    fn rename(&mut self, from: FileName, to: FileName) -> Outcome<(), Self>;
    /// Removes a file, if it exists.
    fn remove(&mut self, file: FileName) -> Outcome<(), Self>;
    /// Makes the names of the files durable.
    fn sync_folder(&mut self) -> Outcome<(), Self>;
}

impl SegmentId {
    /// Parses the name of a file. Returns `None` if it is not that of a segment.
    #[must_use]
    pub fn of_name(name: &str) -> Option<Self> {
        let (number, salt) = name.split_once('-')?;
        let id = Self { number: u32::from_str_radix(number, 16).ok()?, salt: u64::from_str_radix(salt, 16).ok()? };
        (id.number > 0 && alloc::format!("{}", id.file()) == name).then_some(id)
    }

    /// Its place in the order of the segments.
    #[must_use]
    pub const fn number(self) -> u32 {
        self.number
    }

    /// The file of the segment.
    #[must_use]
    pub const fn file(self) -> FileName {
        FileName::Segment(self)
    }
}

impl fmt::Display for FileName {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Segment(SegmentId { number, salt }) => write!(f, "{number:08x}-{salt:016x}"),
            Self::Checkpoint => f.write_str("index"),
            Self::NewCheckpoint => f.write_str("index.new"),
            Self::Reserve => f.write_str("reserve"),
            Self::Damaged(id) => write!(f, "{}.damaged", id.file()),
        }
    }
}

/// Reads a range that has failed again, sector by sector and past the cache, which fails in larger units. Gaps are filled
/// with zeros, which are no record. Also returns whether there are any.
pub(super) fn salvage<F: Files>(
    files: &mut F,
    file: FileName,
    range: core::ops::Range<u64>,
    sector_bytes: u64,
) -> Outcome<(Vec<u8>, bool), F> {
    let (mut bytes, mut at, mut has_gaps) = (Vec::new(), range.start, false);
    while at < range.end {
        let stop = (at + 1).next_multiple_of(sector_bytes).min(range.end);
        match files.read_durable(file, at, size(stop - at)) {
            Err(FileError::BadSector) => has_gaps = true,
            sector => bytes.extend(sector?),
        }
        bytes.resize(size(stop - range.start), 0);
        at = stop;
    }
    Ok((bytes, has_gaps))
}

/// Turns a bad sector into `None`.
pub(super) fn if_readable<T, E>(outcome: Result<T, FileError<E>>) -> Result<Option<T>, FileError<E>> {
    match outcome {
        Err(FileError::BadSector) => Ok(None),
        outcome => outcome.map(Some),
    }
}

/// The length of something that is held in memory.
pub(super) fn size(bytes: u64) -> usize {
    usize::try_from(bytes).unwrap_or(usize::MAX)
}
