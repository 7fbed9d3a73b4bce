//! Errors when opening a catalog.

use std::path::{Path, PathBuf};

use super::damage::ADVICE;

/// Why a file cannot be opened as a catalog. The file was not changed.
#[derive(Debug, thiserror::Error)]
pub enum OpenError {
    /// The folder of the path does not exist.
    #[error("the directory {} does not exist: create it, or correct the path of the catalog", .folder.display())]
    NoFolder {
        /// The missing folder.
        folder: PathBuf,
    },
    /// The path is a folder, a device or similar.
    #[error("{} is not a file: give the path of a file", .path.display())]
    NotAFile {
        /// The given path.
        path: PathBuf,
    },
    /// The file contains something other than a catalog.
    #[error(
        "{} is not a Lode catalog and was not changed: give the path of a catalog, or of a new file",
        .path.display()
    )]
    NotACatalog {
        /// The given path.
        path: PathBuf,
    },
    /// A later version of Lode has written the catalog.
    #[error(
        "{} has schema {found}, but this version of Lode supports only schemas up to {known}: use the version of Lode \
         that wrote it, or a later one",
        .path.display()
    )]
    Newer {
        /// The given path.
        path: PathBuf,
        /// The schema of the file.
        found: u32,
        /// The latest schema that this version supports.
        known: u32,
    },
    /// The file, its folder or its file system is not writable.
    #[error(
        "{} is read-only: allow this user to write the file and its directory, and mount the file system read-write",
        .path.display()
    )]
    ReadOnly {
        /// The given path.
        path: PathBuf,
    },
    /// The file system lacks features that processes need to share a file.
    #[error(
        "{} is on a file system that cannot hold a catalog, probably a network file system: put it on a local disk, or \
         use PostgreSQL",
        .path.display()
    )]
    FileSystem {
        /// The given path.
        path: PathBuf,
    },
    /// The path is a symbolic link that leads nowhere, or the journal is not beside the file.
    #[error("the catalog {} cannot be opened: {reason}", .path.display())]
    Link {
        /// The given path.
        path: PathBuf,
        /// What is wrong, and what to do.
        reason: String,
    },
    /// The catalog was [moved](crate::catalog::move_to_postgres), and this file is out of date.
    #[error(
        "the catalog {} was moved to {to}: give that as --catalog. `lode server` then also needs --bus, --cluster-key and \
         --cluster-address",
        .path.display()
    )]
    Moved {
        /// The given path.
        path: PathBuf,
        /// The URL of the database, without its password.
        to: String,
    },
    /// A server has the catalog open, so it cannot be moved.
    #[error("another program has the catalog {} open: stop all API servers first", .path.display())]
    InUse {
        /// The given path.
        path: PathBuf,
    },
    /// The file is [damaged](super::SqliteCatalog::damage), or any other error from SQLite or the operating system.
    #[error("the catalog {} cannot be opened{}", .path.display(), with_advice(.reason))]
    Other {
        /// The given path.
        path: PathBuf,
        /// The message of that error.
        reason: String,
    },
}

impl OpenError {
    /// Replaces the name of a mirror, which means nothing to the operator.
    pub(super) fn with_shown_path(mut self) -> Self {
        if let Self::NotACatalog { path } | Self::Newer { path, .. } | Self::Other { path, .. } = &mut self {
            *path = super::place::shown(path);
        }
        self
    }

    pub(super) fn damaged(path: &Path, damage: &str) -> Self {
        Self::Other { path: path.to_owned(), reason: format!("{damage}: {ADVICE}") }
    }
}

fn with_advice(reason: &str) -> String {
    if reason.ends_with(ADVICE) {
        return format!(": {reason}");
    }
    format!(" ({reason}): check its permissions, the free space on its disk, and whether another process has locked it")
}
