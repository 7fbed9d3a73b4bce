//! The errors of a blob store, with their messages for the operator. This file also translates the error codes of the operating
//! system for [`lode_core::data_server::disk_error`], which decides whether an error fails the disk.

use std::fmt;
use std::path::{Path, PathBuf};

use lode_core::base::name::ObjectName;
use lode_core::data_server::disk_error::{DiskError, SystemCall};
use lode_core::data_server::messages::DiskFailure;
use rustix::io::Errno;

use crate::base::system;

/// What went wrong in a blob store.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum StoreError {
    /// The disk or its quota is full, or would be. Other blobs are not affected, and smaller ones may still fit.
    #[error("the disk that holds {} is full: delete objects, or use a larger disk", .path.display())]
    NoSpace {
        /// The file or folder to write.
        path: PathBuf,
    },
    /// The file system is read-only.
    #[error(
        "the file system that holds {} is read-only: find the cause in the system log, mount it read-write, and restart \
         this data server",
        .path.display()
    )]
    ReadOnly {
        /// The file or folder to write.
        path: PathBuf,
    },
    /// This process, or the whole system, has reached its limit of open files. This is temporary.
    #[error("{} cannot be opened, because too many files are open: raise the limit (ulimit -n)", .path.display())]
    TooManyFiles {
        /// The file or folder to open.
        path: PathBuf,
    },
    /// Any other error from the operating system.
    #[error(
        "{doing} {} failed ({error}): check its permissions, and the system log for a broken disk",
        .path.display()
    )]
    Io {
        /// The operation that failed.
        doing: Doing,
        /// The file or folder.
        path: PathBuf,
        /// The error code from the operating system.
        error: Errno,
    },
    /// The file does not contain what was written. No damaged byte was handed out.
    #[error("the blob {name} is damaged at byte {at} of its file, {damage}: restore it from another copy")]
    Corrupt {
        /// The requested blob.
        name: ObjectName,
        /// Position of the damage, in bytes from the start of the file.
        at: u64,
        /// The kind of damage.
        damage: Damage,
    },
    /// A file was written by a version of Lode that this one does not know.
    #[error(
        "{} has format version {found}, but this version of Lode supports only versions up to {known}: use the version \
         of Lode that wrote it, or a later one",
        .path.display()
    )]
    UnknownVersion {
        /// The file.
        path: PathBuf,
        /// The version in the file.
        found: u32,
        /// The latest version that we know.
        known: u32,
    },
    /// Another process, or another store in this one, uses the same folder.
    #[error("{} is in use by another data server: stop that one, or use another directory", .root.display())]
    RootLocked {
        /// The folder.
        root: PathBuf,
    },
    /// The folder contains something else, for instance the objects of a node of the seed, the older system that Lode
    /// can share a cluster with.
    #[error(
        "{} contains files that do not belong to Lode: use an empty directory, and copy objects of other stores into it \
         through an API server",
        .root.display()
    )]
    NotAStore {
        /// The folder.
        root: PathBuf,
    },
    /// No file on the disk can be read, whichever we try. So we know nothing about any blob.
    #[error(
        "no file can be read on the disk that holds {} ({error}): find the cause in the system log, and replace what \
         is broken",
        .root.display()
    )]
    Unreadable {
        /// The folder.
        root: PathBuf,
        /// The error for the first file that could not be read.
        error: Errno,
    },
    /// The folder that was opened is gone, or another one is in its place. Or it is a mount point whose disk is not
    /// mounted.
    #[error(
        "the data of the directory {} is not there: the directory was unmounted, moved or removed, or is not mounted yet; \
         put it back, and restart this data server",
        .root.display()
    )]
    Vanished {
        /// The folder.
        root: PathBuf,
    },
    /// A sync failed earlier. The kernel may lose data that it had not written by then, without reporting another
    /// error. So the store can no longer guarantee anything.
    #[error(
        "an earlier sync to the disk failed, so nothing more is written: check the disk, then restart this data server"
    )]
    Failing,
    /// The folder is a mix of two: it has two stamps, or two segments with the same number.
    #[error(
        "{} and {} show that one directory was copied over another: move the whole directory aside, and copy the backup \
         into an empty one. If the backup is such a mix itself, remove its files stamp-*, and move away segments that do \
         not belong to it",
        .first.display(),
        .second.display()
    )]
    DuplicateSegment {
        /// One of the files.
        first: PathBuf,
        /// The other one.
        second: PathBuf,
    },
    /// The disk is too full to upgrade the folder of an earlier release.
    #[error(
        "the disk is too full to upgrade {}: free 150 MiB and 10 inodes, for example by deleting objects with the \
         earlier release, and start again",
        .root.display()
    )]
    NoSpaceToUpgrade {
        /// The folder.
        root: PathBuf,
    },
    /// Too many bytes wait to be written. This is temporary.
    #[error("too many writes are waiting for the disk: try again later, and check whether the disk hangs")]
    Overloaded,
}

/// What we were doing when the operating system reported an error.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Doing {
    /// Opening a file or folder to read it.
    Opening,
    /// Reading.
    Reading,
    /// Creating a file or folder.
    Creating,
    /// Writing to a file.
    Writing,
    /// Syncing a file or folder.
    Syncing,
    /// Renaming a temporary file to its final name.
    Renaming,
    /// Removing a file.
    Removing,
}

impl Doing {
    const fn system_call(self) -> SystemCall {
        match self {
            Self::Opening | Self::Reading => SystemCall::Read,
            Self::Creating | Self::Renaming | Self::Removing => SystemCall::ChangeDirectory,
            Self::Writing | Self::Syncing => SystemCall::Write,
        }
    }
}

impl fmt::Display for Doing {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            Self::Opening => "opening",
            Self::Reading => "reading",
            Self::Creating => "creating",
            Self::Writing => "writing",
            Self::Syncing => "syncing",
            Self::Renaming => "renaming",
            Self::Removing => "removing",
        })
    }
}

/// What is wrong with a damaged blob.
#[derive(Debug, Clone, Copy, PartialEq, Eq, thiserror::Error)]
pub enum Damage {
    /// The length of the file is not the sum of the lengths of its parts.
    #[error("its length does not match its contents")]
    Length,
    /// The file does not end with a footer.
    #[error("it does not end with a footer")]
    NoFooter,
    /// The metadata or the footer do not match their checksum.
    #[error("its metadata does not match its checksum")]
    Metadata,
    /// The table of block checksums does not match its own checksum.
    #[error("its block table does not match its checksum")]
    Table,
    /// A block of the body does not match its checksum.
    #[error("a block does not match its checksum")]
    Block,
    /// The file belongs to another blob.
    #[error("the file belongs to another blob")]
    OtherName,
    /// The disk or the file system cannot read this file, but can read others.
    #[error("it cannot be read ({error})")]
    Unreadable {
        /// The error code from the operating system.
        error: Errno,
    },
    /// The record of a packed blob is cut off, or does not match its checksums.
    #[error("its record in a segment does not match its checksum")]
    Record,
}

/// Whether an error is temporary. Such an error says nothing about the file that was to be read, and may be gone at the
/// next attempt.
///
/// All other errors are permanent for the file. On ext4, XFS, btrfs and ZFS, a bad sector or a wrong checksum in the
/// data of a file gives EIO. Damaged metadata gives EUCLEAN or EBADMSG on ext4 and XFS, EUCLEAN on btrfs, and EBADE on
/// ZFS. Errors that the disk itself reported for a sector are ENODATA, EILSEQ and EREMOTEIO.
pub(super) const fn is_temporary(error: Errno) -> bool {
    matches!(
        error,
        Errno::MFILE
            | Errno::NFILE
            | Errno::NOMEM
            | Errno::NOBUFS
            | Errno::INTR
            | Errno::AGAIN
            | Errno::BUSY
            | Errno::TIMEDOUT
    )
}

/// Whether this is one of the errors by which a disk or a file system reports damage. They are listed at [`is_temporary`].
pub(super) fn is_damage(error: Errno) -> bool {
    system::DAMAGE.contains(&error)
}

impl StoreError {
    /// Converts `error`, which occurred while `doing` something to `path`.
    pub(super) fn from_errno(doing: Doing, path: &Path, error: Errno) -> Self {
        let path = path.to_path_buf();
        match error {
            Errno::NOSPC | Errno::DQUOT | Errno::FBIG => Self::NoSpace { path },
            Errno::ROFS => Self::ReadOnly { path },
            Errno::MFILE | Errno::NFILE => Self::TooManyFiles { path },
            _ => Self::Io { doing, path, error },
        }
    }

    /// What this error means if it came from the upgrade of the folder `root`.
    pub(super) fn in_upgrade(self, root: &Path) -> Self {
        if matches!(self, Self::NoSpace { .. }) { Self::NoSpaceToUpgrade { root: root.to_path_buf() } } else { self }
    }

    /// Converts `error`, which occurred while `doing` something to `path`.
    pub(crate) fn from_io(doing: Doing, path: &Path, error: &std::io::Error) -> Self {
        Self::from_errno(doing, path, Errno::from_io_error(error).unwrap_or(Errno::IO))
    }

    /// What this error means for the disk if it came from checking the data directory, and not from a single blob.
    pub(crate) fn in_directory_check(&self) -> DiskFailure {
        self.disk_error().in_directory_check(self.to_string())
    }

    /// Describes this error in the terms of the core.
    const fn disk_error(&self) -> DiskError {
        match self {
            Self::NoSpace { .. } | Self::NoSpaceToUpgrade { .. } => DiskError::NoSpace,
            Self::Corrupt { .. } => DiskError::Corrupt,
            Self::ReadOnly { .. } => DiskError::ReadOnly,
            Self::Vanished { .. } => DiskError::Vanished,
            Self::Failing => DiskError::SyncFailed,
            Self::Unreadable { .. } => DiskError::Unreadable,
            Self::Io { doing, error, .. } => {
                DiskError::System { call: doing.system_call(), is_temporary: is_temporary(*error) }
            }
            Self::TooManyFiles { .. }
            | Self::UnknownVersion { .. }
            | Self::RootLocked { .. }
            | Self::NotAStore { .. }
            | Self::DuplicateSegment { .. }
            | Self::Overloaded => DiskError::Unrelated,
        }
    }
}

/// Converts an error to the categories of the core. `Write` means that no write can be trusted until a restart. `Read`
/// is temporary.
impl From<&StoreError> for DiskFailure {
    fn from(error: &StoreError) -> Self {
        error.disk_error().in_operation(error.to_string())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn errors_of_the_system_become_kinds_to_act_upon() {
        let path = Path::new("/data/x");
        let kind = |errno| StoreError::from_errno(Doing::Writing, path, errno);
        assert_eq!(DiskFailure::from(&kind(Errno::NOSPC)), DiskFailure::Full);
        assert_eq!(DiskFailure::from(&kind(Errno::DQUOT)), DiskFailure::Full);
        assert!(matches!(DiskFailure::from(&kind(Errno::ROFS)), DiskFailure::Write { .. }));
        assert!(matches!(DiskFailure::from(&kind(Errno::IO)), DiskFailure::Write { .. }));
        assert!(matches!(DiskFailure::from(&kind(Errno::MFILE)), DiskFailure::Read { .. }));
        let without_memory = |doing| DiskFailure::from(&StoreError::from_errno(doing, path, Errno::NOMEM));
        assert!(matches!(without_memory(Doing::Creating), DiskFailure::Read { .. }));
        assert!(matches!(without_memory(Doing::Syncing), DiskFailure::Write { .. }));
        let reading = StoreError::from_errno(Doing::Reading, path, Errno::IO);
        assert!(matches!(DiskFailure::from(&reading), DiskFailure::Read { .. }));
        assert!(reading.to_string().starts_with("reading /data/x failed (Input/output error"), "{reading}");
    }

    #[test]
    fn an_unreadable_directory_fails_the_disk_unless_the_error_is_temporary() {
        let root = PathBuf::from("/data");
        let fails_disk = |error: &StoreError| matches!(error.in_directory_check(), DiskFailure::Write { .. });
        assert!(fails_disk(&StoreError::Vanished { root: root.clone() }));
        assert!(fails_disk(&StoreError::Unreadable { root: root.clone(), error: Errno::IO }));
        for (errno, is_permanent) in
            [(Errno::IO, true), (Errno::NOTCONN, true), (Errno::NOMEM, false), (Errno::MFILE, false)]
        {
            assert_eq!(fails_disk(&StoreError::from_errno(Doing::Reading, &root, errno)), is_permanent, "{errno}");
        }
    }
}
