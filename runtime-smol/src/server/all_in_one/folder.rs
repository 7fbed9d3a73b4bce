//! The layout of a directory of `lode server`, and durable access to the files in it.
//!
//! ```text
//! DIR/lode.sys/                          locked (flock) while a server uses the directory
//! DIR/lode.sys/disk.json                 the ids of disk and store; see `disk_file.rs`
//! DIR/lode.sys/data/                     the directory of this disk's data server
//! DIR/lode.sys/catalog/catalog.db        the catalog, on one of the disks; only a note if the catalog is mirrored
//! DIR/lode.sys/catalog-mirror/           this disk's part in a mirrored catalog: its ballot, and maybe a copy
//! DIR/lode.sys/catalog-unfinished        exists while that catalog is being made
//! DIR/lode.sys/catalog-unchecked         exists from a start until the catalog was checked, or the server stops cleanly
//! DIR/lode.sys/catalog-restored          exists until a restored backup was compared with the disks
//! DIR/lode.sys/catalog-set-aside-TIME/   an older or damaged catalog; nothing reads it
//! DIR/lode.sys/unfilled                  exists on a new disk of a store until all copies were made
//! DIR/lode.sys/root.key                  the root key, if the server has generated it
//! DIR/lode.sys/bucket-folders            the directories in DIR that have created their buckets, one per line
//! DIR/lode.sys/all-variables             exists once no variable of MinIO is withheld; see `minio.rs`
//! DIR/lode.sys/encrypts-all              exists if the last run has encrypted all new objects
//! DIR/lode.sys/adoption.json             how far the import of MinIO's data in DIR has come; see `adoption.rs`
//! DIR/lode.sys/left-behind.txt           what that import could not copy, for people
//! DIR/lode.sys/peers.json                with several machines: the last known address of each disk
//! ```
//!
//! Everything is below `lode.sys`, so that the bucket directories that users create in `DIR` cannot collide with our names.
//! `catalog_dir.rs` manages the files of the catalog.

use std::fs::{self, DirBuilder, File, TryLockError};
use std::io::{self, ErrorKind, Write as _};
use std::os::unix::fs::{DirBuilderExt as _, MetadataExt as _, OpenOptionsExt as _};
use std::path::{Path, PathBuf};

use lode_core::redundancy::placement::hardware::HardwareName;
use lode_core::redundancy::space::Space;
use lode_core::replication::volume::SYSTEM_DIRECTORY as MINIO_SYSTEM;
use lode_smol::data::disk_of;

use crate::startup::failure::Failure;

pub(super) const SYSTEM: &str = "lode.sys";
pub(super) const DISK_FILE: &str = "disk.json";
pub(super) const ROOT_KEY: &str = "root.key";
pub(super) const BUCKET_FOLDERS: &str = "bucket-folders";
pub(super) const ALL_VARIABLES: &str = "all-variables";
pub(super) const ENCRYPTS_ALL: &str = "encrypts-all";
pub(super) const LEFT_BEHIND: &str = "left-behind.txt";
pub(super) const PEERS: &str = "peers.json";
pub(super) const UNFILLED: &str = "unfilled";

/// A data directory that the operator has given, with its symbolic links resolved.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) struct Dir(PathBuf);

impl Dir {
    /// The directory need not exist.
    pub(super) fn resolve(given: &Path) -> Self {
        Self(lode_smol::disk::resolved(given))
    }

    /// Makes the path absolute without accessing the disk, which may hang.
    pub(super) fn unresolved(given: &Path) -> Self {
        Self(std::path::absolute(given).unwrap_or_else(|_| given.to_owned()))
    }

    pub(super) fn path(&self) -> &Path {
        &self.0
    }

    pub(super) fn system(&self) -> PathBuf {
        self.0.join(SYSTEM)
    }

    pub(super) fn file(&self, name: &str) -> PathBuf {
        self.system().join(name)
    }

    pub(super) fn data(&self) -> PathBuf {
        self.file("data")
    }

    /// Whether it also has the files of a MinIO, from an adoption.
    pub(super) fn has_minio_data(&self) -> bool {
        self.0.join(MINIO_SYSTEM).exists()
    }

    /// Whether its data server is being drained, or has been.
    pub(super) fn is_draining(&self) -> bool {
        self.data().join("draining").exists()
    }

    /// The directory itself, or the nearest ancestor that exists.
    pub(super) fn nearest_existing(&self) -> &Path {
        self.0.ancestors().find(|ancestor| ancestor.exists()).unwrap_or(&self.0)
    }

    /// The device number of its file system.
    pub(super) fn device(&self) -> Option<u64> {
        device_of(self.nearest_existing())
    }

    /// The name of its disk, or else the number of its file system.
    pub(super) fn hardware(&self) -> HardwareName {
        let number = || self.device().unwrap_or_default().to_string().parse().ok();
        disk_of(&self.0).or_else(number).unwrap_or_else(|| unreachable!("a number is a name"))
    }

    pub(super) fn mount_point(&self) -> &Path {
        let nearest = self.nearest_existing();
        let device = self.device();
        nearest.ancestors().take_while(|ancestor| device_of(ancestor) == device).last().unwrap_or(nearest)
    }

    /// Returns the space of its file system, or zero if that cannot be read.
    pub(super) fn space(&self) -> Space {
        let Ok(stats) = rustix::fs::statvfs(&self.0) else { return Space { free_bytes: 0, total_bytes: 0 } };
        Space {
            free_bytes: stats.f_bavail.saturating_mul(stats.f_frsize),
            total_bytes: stats.f_blocks.saturating_mul(stats.f_frsize),
        }
    }

    /// Creates `lode.sys` and the directories above it. Adds each new one to `created`, the outermost first.
    pub(super) fn create(&self, created: &mut Vec<PathBuf>) -> io::Result<()> {
        let system = self.system();
        let missing: Vec<&Path> = system.ancestors().take_while(|ancestor| !ancestor.exists()).collect();
        for folder in missing.into_iter().rev() {
            create_durably(folder, if folder == system { 0o750 } else { 0o755 })?;
            created.push(folder.to_owned());
        }
        Ok(())
    }

    /// Keeps other servers out while the returned file is open. Fails with `WouldBlock` if another server holds the lock.
    pub(super) fn lock(&self) -> io::Result<File> {
        let folder = File::open(self.system())?;
        match folder.try_lock() {
            Err(TryLockError::WouldBlock) => Err(ErrorKind::WouldBlock.into()),
            // NFS cannot lock directories. That is tolerable, because the data server also locks a file.
            Ok(()) | Err(TryLockError::Error(_)) => Ok(folder),
        }
    }

    /// Replaces the content of a file in `lode.sys`, durably and atomically. Only its owner can read it.
    pub(super) fn write(&self, name: &str, text: &str) -> io::Result<()> {
        let file = self.file(name);
        let temporary = self.file(&format!("{name}.new"));
        if fs::read(&file).is_ok_and(|content| content == text.as_bytes()) {
            return Ok(());
        }
        let write = || {
            let mut output = File::options().write(true).create(true).truncate(true).mode(0o600).open(&temporary)?;
            output.write_all(text.as_bytes())?;
            output.sync_all()?;
            fs::rename(&temporary, &file)?;
            sync_directory(&self.system())
        };
        write().inspect_err(|_| _ = fs::remove_file(&temporary))
    }

    /// Removes a file in `lode.sys`, if it is there.
    pub(super) fn remove(&self, name: &str) -> io::Result<()> {
        match fs::remove_file(self.file(name)) {
            Err(error) if error.kind() == ErrorKind::NotFound => Ok(()),
            removed => removed.and_then(|()| sync_directory(&self.system())),
        }
    }
}

impl std::fmt::Display for Dir {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        self.0.display().fmt(f)
    }
}

/// Returns a message that says what to do about a directory that cannot be written.
pub(super) fn cannot_write(path: &Path, error: &io::Error) -> String {
    let shown = path.display();
    let user = rustix::process::geteuid().as_raw();
    if error.kind() == ErrorKind::PermissionDenied {
        format!(
            "user {user} cannot write to {shown}: change the directory's owner (chown -R {user} {shown}), or choose another one"
        )
    } else if error.kind() == ErrorKind::ReadOnlyFilesystem {
        format!("{shown} is on a read-only file system: mount it read-write, or choose another directory")
    } else {
        format!("{shown} cannot be used ({error}): check its disk, or choose another directory")
    }
}

/// Returns a function for `map_err` that fails the start with the message of [`cannot_write`].
pub(super) fn write_failed(dir: &Dir) -> impl FnOnce(io::Error) -> Failure {
    |error| Failure::Start(cannot_write(dir.path(), &error))
}

pub(super) fn create_durably(folder: &Path, mode: u32) -> io::Result<()> {
    DirBuilder::new().mode(mode).create(folder)?;
    folder.parent().map_or(Ok(()), sync_directory)
}

pub(super) fn sync_directory(folder: &Path) -> io::Result<()> {
    File::open(folder)?.sync_all()
}

fn device_of(path: &Path) -> Option<u64> {
    fs::metadata(path).ok().map(|found| found.dev())
}
