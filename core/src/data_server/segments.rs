//! Packs the small blobs of a data server into segments: large files to which records are appended.
//!
//! [`Log`] decides where a record goes, when it is durable, what to compact, and what a start makes of the files. It
//! works on [`Files`], whose calls block and may fail, so a driver gives it a thread. Readers do not wait for that
//! thread: they ask the [`Index`] for a [`Place`], and read it themselves. Unlike the other machines, the log handles
//! the bytes of blobs, because it must tell whole records from torn ones.
//!
//! | state   | event                               | then                                                |
//! |---------|-------------------------------------|-----------------------------------------------------|
//! | closed  | a batch                             | create a segment, sync the folder → open            |
//! | open    | a batch                             | write, sync, update the index, acknowledge          |
//! | open    | the write or the sync fails         | refuse the batch → suspect                          |
//! | open    | its last sector cannot be read      | → closed, and write the batch to a new segment      |
//! | open    | the segment is full, or is a victim | → closed                                            |
//! | suspect | at once, and before any other write | cut the batch off, sync → open; if that fails, stay |
//!
//! These rules keep the data:
//!
//! - **The index has only durable records.** It is a cache: the segments alone tell the same.
//! - **Bytes whose sync may have failed are never overwritten or believed.** On ext4 (seen on Linux 6.12 and 6.18), their
//!   blocks stay marked as unwritten, but the cached pages have forgotten that. Another write to these pages and its sync
//!   succeed, and the file still reads as zeros from the disk. So they are cut off. A start reads past the cache, and
//!   never appends to a segment that it finds. A label is written only after the cache has forgotten such bytes.
//! - **A record that ends the life of another names that one's segment.** This *tombstone* is kept as long as that
//!   segment exists, so a deleted blob stays deleted.
//! - **A segment with gaps is never shortened or removed.** A *gap* is a part that could not be read, or whose heads are
//!   rotten. The error may pass, so compaction sets such a segment aside.
//! - **A batch changes a blob at most once**, because a crash may keep any of its records and lose the others.
//!
//! A write is assumed to leave the other bytes of its sectors as they were, also if the power fails.

mod checkpoint;
mod compaction;
mod files;
mod gathering;
mod index;
mod labels;
mod log;
mod record;
mod replay;
mod table;

pub use self::files::{FileError, FileName, Files, SegmentId};
pub use self::gathering::Gathering;
pub use self::index::{Index, Place, SharedIndex};
pub use self::log::{Change, Labeled, Limits, Log, NewBlob, Scattered};
pub use self::record::{MAX_PAYLOAD_BYTES, Stored};
pub use self::table::BlobSet;

#[cfg(test)]
mod tests;
