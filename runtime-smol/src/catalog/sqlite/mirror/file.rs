//! What SQLite needs of a mirror, whether that runs in this process or behind a socket.

use std::io;
use std::ops::{Index, IndexMut};

use lode_core::catalog::mirror::MirrorStatus;
use serde::{Deserialize, Serialize};

use super::index::{IndexMemory, LockRequest};

/// One of the two files of a catalog.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub(super) enum Part {
    Database,
    Journal,
}

impl Part {
    pub(super) const BOTH: [Self; 2] = [Self::Database, Self::Journal];
}

/// A value for each of the two files.
#[derive(Debug, Clone, Default)]
pub(super) struct PerPart<T> {
    pub(super) database: T,
    pub(super) journal: T,
}

impl<T> Index<Part> for PerPart<T> {
    type Output = T;

    fn index(&self, part: Part) -> &T {
        match part {
            Part::Database => &self.database,
            Part::Journal => &self.journal,
        }
    }
}

impl<T> IndexMut<Part> for PerPart<T> {
    fn index_mut(&mut self, part: Part) -> &mut T {
        match part {
            Part::Database => &mut self.database,
            Part::Journal => &mut self.journal,
        }
    }
}

/// Why an operation on a mirrored file has failed.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize, thiserror::Error)]
pub(super) enum Fault {
    #[error("another connection holds the lock")]
    Busy,
    #[error("the disks with the catalog are full")]
    Full,
    #[error("too few disks work to record which copies of the catalog are current")]
    NoQuorum,
    #[error("no copy of the catalog works")]
    Failed,
}

/// One file, as one connection has opened it. Dropping it releases its locks.
pub(super) trait OpenFile: Send {
    /// Returns how many bytes there were before the end of the file.
    fn read(&mut self, buffer: &mut [u8], offset: u64) -> Result<usize, Fault>;

    /// Other connections can read the data only after [`settle`](Self::settle) or [`sync`](Self::sync).
    fn write(&mut self, data: &[u8], offset: u64) -> Result<(), Fault>;

    fn truncate(&mut self, length: u64) -> Result<(), Fault>;

    /// Waits until all members have carried out the writes so far.
    fn settle(&mut self) -> Result<(), Fault>;

    /// Waits until the writes so far are durable on all members, and a majority of the disks knows who these are.
    fn sync(&mut self) -> Result<(), Fault>;

    fn length(&mut self) -> Result<u64, Fault>;

    fn lock(&mut self, request: LockRequest) -> Result<(), Fault>;
}

/// What the writer needs to know about the disks. It is sent over the socket as JSON.
#[derive(Debug, Clone, Default, Serialize, Deserialize)]
pub(in crate::catalog::sqlite) struct Health {
    /// The least that any member's disk has.
    pub(in crate::catalog::sqlite) free_bytes: Option<u64>,
    pub(in crate::catalog::sqlite) total_bytes: Option<u64>,
    pub(in crate::catalog::sqlite) journal_bytes: u64,
    /// Whether a member has had to use its reserve.
    pub(in crate::catalog::sqlite) is_short_of_room: bool,
    /// Whether that member has no disk to move to.
    pub(in crate::catalog::sqlite) refuses_objects: bool,
    /// Why nothing can be written, and what to do about it.
    pub(in crate::catalog::sqlite) obstacle: Option<String>,
}

/// A mirror.
pub(super) trait Provider: Send + Sync {
    fn open(&self, part: Part) -> io::Result<Box<dyn OpenFile>>;

    fn index(&self) -> &IndexMemory;

    fn health(&self) -> Health;

    /// Reads all members, and repairs what it can. Returns whether each page is intact on at least one of them.
    fn scrub(&self) -> Result<bool, Fault>;

    /// `None` if the mirror runs in another process.
    fn status(&self) -> Option<MirrorStatus>;
}
