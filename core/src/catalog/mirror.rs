//! Decides how `lode server` keeps its SQLite catalog on several disks. The runtime does the I/O, in `catalog/sqlite/mirror`.
//!
//! A *copy* is a database file with its journal (SQLite's write-ahead log), in one *site*: a directory on a data disk, or one that
//! the operator has set apart for the catalog. The *members* are the copies that get every write. A commit is acknowledged only
//! when all members have synced it, so any one of them is enough for the next start.
//!
//! A member that fails is dropped, and its copy becomes stale. A start must not take such a copy for a current one, even if it is
//! the only one left. So the members are named in an [`Epoch`], which is stored on at least half of the [`Voters`] before the
//! next commit is acknowledged. A start reads more than half of them, and so one of these disks.
//!
//! | part           | decides                                                                       |
//! |----------------|-------------------------------------------------------------------------------|
//! | [`Findings`]   | which copy a start uses                                                       |
//! | [`Membership`] | which copies are members, where a new one is filled, and which disks vote     |
//! | [`Lag`]        | how long a write waits for a slow member                                      |
//! | [`JournalScan`]| how much of a journal is valid, and whether it has lost synced transactions   |
//! | [`SlotFile`]   | how a small record is stored so that it survives a torn write                 |

mod epoch;
mod journal;
mod lag;
mod membership;
mod slots;
mod start;
mod status;

pub use self::epoch::{Ballot, BallotNumber, CopyId, Epoch, EpochNumber, Voters};
pub use self::journal::{FRAME_BYTES, JOURNAL_HEADER_BYTES, JournalScan, JournalScanner, Position, salts_in};
pub use self::lag::Lag;
pub use self::membership::{Membership, MirrorEffect, MirrorInput, Room, Site, SiteId, SiteRole};
pub use self::slots::{SLOT_FILE_BYTES, SlotFile, SlotWrite};
pub use self::start::{Doubt, Findings, FoundCopy, Opening, StartDecision};
pub use self::status::{CopyStatus, FillStatus, MirrorStatus};
