//! Requests and reports about everything, or much, of what a data server holds: which blobs, draining, and scrubs.

use alloc::string::String;
use alloc::vec::Vec;
use core::time::Duration;

use crate::base::time::Instant;
use crate::cluster::inventory::FullPage;
use crate::object::BlobId;

/// Number of folders. The folder that is being read shows how far a scrub is.
pub const SCRUB_FOLDERS: u16 = 513;

/// A request about draining a data server.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum DrainCommand {
    /// Start draining.
    Begin,
    /// Stop draining.
    Cancel,
    /// Report the progress.
    Tell,
}

/// A request about a scrub.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum ScrubCommand {
    /// Begin a scrub that runs as fast as the disk allows.
    Begin,
    /// Report the progress, or the result of the last scrub.
    Tell,
}

/// The result of checking a list of blobs.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Checked {
    /// Blobs that are on the disk, and intact as far as the ends of their files show.
    pub held: Vec<BlobId>,
    /// Blobs that are on the disk but damaged.
    pub damaged: Vec<BlobId>,
}

/// A page of a full inventory, and the blobs that are missing in it.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct DescribedPage {
    pub page: FullPage,
    /// Blobs that are on the disk but damaged.
    pub damaged: Vec<BlobId>,
}

/// How many files a data server holds.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub struct Counts {
    /// Blobs of versions in a catalog. API servers move them when the data server is drained.
    pub blobs: u64,
    /// Objects stored without a catalog. Nothing moves them.
    pub objects: u64,
}

/// Progress of draining a data server.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct DrainReport {
    pub draining: bool,
    /// Whether the setting survives a restart.
    pub kept: bool,
    /// What is still on the disk.
    pub counts: Counts,
}

/// The place of a file, in the order in which files are scrubbed.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub struct ScrubPlace {
    /// The folder, below [`SCRUB_FOLDERS`].
    pub folder: u16,
    /// The name of the file in that folder. For a blob, it is the blob's id.
    pub file: String,
}

/// A part of a file that was read and is undamaged.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct ScrubPart {
    pub bytes: u64,
    /// Whether the file continues after this part.
    pub more: bool,
}

/// What is stored about a scrub, so that it survives a restart.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum ScrubRecord {
    /// A scrub is in progress, and has read all files up to this place.
    UnderWay {
        /// The last file that was read; `None` if the scrub has just begun.
        after: Option<ScrubPlace>,
    },
    /// The last scrub has ended.
    Ended {
        /// How much of the period until the next one has passed. At a start, the runtime adds the age of the record.
        ago: Duration,
    },
}

impl Default for ScrubRecord {
    /// The record of a new server: it has nothing to scrub yet.
    fn default() -> Self {
        Self::Ended { ago: Duration::ZERO }
    }
}

/// The state of the current scrub, or the result of the last one.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct ScrubReport {
    /// Whether a scrub is in progress.
    pub running: bool,
    /// When it began; `None` if there was no scrub since the server started.
    pub began: Option<Instant>,
    pub ended: Option<Instant>,
    /// The folder that is being read, below [`SCRUB_FOLDERS`].
    pub folder: u16,
    /// How many files were read, to the end or until damage was found.
    pub files: u64,
    /// How many bytes of them were read.
    pub bytes: u64,
    /// How many files are damaged.
    pub damaged: u64,
    /// How many files or folders could not be read for another reason.
    pub unreadable: u64,
    /// Descriptions of the first damaged or unreadable files.
    pub found: Vec<String>,
}
