//! Deletes MinIO's files, once [the core](lode_core::replication::import::OldFiles) has found their objects to be safe in Lode.
//!
//! Before the first deletion, MinIO is watched, and then disabled on every disk. Before each batch, the names of its files are stored on
//! every disk, so that the next run can complete a batch that was interrupted.

use std::collections::BTreeSet;
use std::fs::{self, File, TryLockError};
use std::io::{self, ErrorKind, Write as _};
use std::os::unix::fs::{MetadataExt as _, fchown};
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::thread;
use std::time::Duration;

use lode_core::replication::adoption::Activity;
use lode_core::replication::volume::{
    DISABLED_FORMAT, FORMAT_FILE, FREED_MARKER, KeyFiles, SAVED_FORMAT_FILE, SYSTEM_DIRECTORY, Volume,
};
use lode_core::s3::client::Error;

use super::files::DiskFiles;
use super::{LocalVolume, activity};
use crate::startup::failure::Failure;

/// The batch that is being deleted, as [`KeyFiles`].
const BATCH_FILE: &str = ".minio.sys/lode-freeing.json";

const FREED_NOTE: &str = "Lode has deleted objects on this disk after importing them. Keep this file: without it, \
    `lode import` would take them for objects that clients have deleted.\n";

/// The right to delete the files of one volume.
pub(crate) struct Freeing {
    volume: Arc<Volume>,
    files: Arc<DiskFiles>,
    directories: Vec<PathBuf>,
    /// While MinIO is not disabled, this is its activity when the volume was last found to be unchanged.
    activity: Option<Activity>,
    _locks: Vec<File>,
}

/// Whether MinIO has been disabled on this disk.
pub(crate) fn is_disabled(directory: &Path) -> bool {
    fs::read(directory.join(FORMAT_FILE)).is_ok_and(|format| format == DISABLED_FORMAT.as_bytes())
}

/// # Errors
/// Unless the volume has all its disks. A disk that came back later would have a part of what was freed.
pub(crate) fn require_all_disks(local: &LocalVolume) -> Result<(), Failure> {
    if local.volume.has_all_disks() {
        return Ok(());
    }
    let notes: Vec<_> = local.volume.notes().iter().map(ToString::to_string).collect();
    Err(Failure::Usage(format!(
        "MinIO's files can be freed only with all of its disks ({}). If a disk is lost, adopt with \
         --adopt-minio=on instead, and check the result. Then delete all in the directories except lode.sys yourself",
        notes.join("; ")
    )))
}

impl Freeing {
    /// Locks the volume, and completes an interrupted batch. `activity` is MinIO's, from when the caller has found the volume to be
    /// unchanged.
    ///
    /// # Errors
    /// If another process is freeing the volume, or if files cannot be deleted.
    pub(crate) fn begin(local: &LocalVolume, activity: &Activity) -> Result<Self, Failure> {
        let directories = local.directories();
        let freeing = Self {
            volume: Arc::clone(&local.volume),
            files: Arc::clone(&local.files),
            _locks: directories.iter().map(|directory| lock(directory)).collect::<Result<_, _>>()?,
            directories,
            activity: if local.volume.is_disabled() { None } else { Some(activity.clone()) },
        };
        // If somebody has enabled MinIO again, it may have written other objects under the names in the batch.
        if freeing.activity.is_none() {
            freeing.complete_interrupted_batch()?;
        }
        Ok(freeing)
    }

    /// Makes sure that MinIO has stopped. Call this before [`free`](Self::free). Returns `false` if `goes_on` has ended the wait.
    ///
    /// `goes_on` is called several times a second, with the time that is left.
    ///
    /// # Errors
    /// If MinIO is running.
    pub(crate) fn watch_for_minio(&self, goes_on: &mut dyn FnMut(Duration) -> bool) -> Result<bool, Failure> {
        let Some(activity) = &self.activity else { return Ok(true) };
        // The files are read before the watch begins, which would take this process for MinIO.
        let formats = self.directories.iter().map(|directory| read_format(directory)).collect::<Result<Vec<_>, _>>()?;
        let renew_formats = || {
            let mut disks = self.directories.iter().zip(&formats);
            disks.try_for_each(|(directory, format)| write_durably(&directory.join(FORMAT_FILE), format))
        };
        activity::watch_closely(&self.directories, activity, renew_formats, goes_on)
    }

    /// Deletes the files of these keys on all disks. This blocks.
    pub(crate) fn free(&mut self, bucket: &str, keys: &[String]) -> Result<(), Failure> {
        if let Some(activity) = &self.activity {
            activity::require_unchanged(&self.directories, activity)?;
            self.on_all_disks(|_, directory| disable_minio(directory))?;
            activity::require_unchanged(&self.directories, activity)?;
            self.activity = None;
        }
        let batch = self.volume.files_of(bucket, keys);
        let Ok(text) = serde_json::to_vec(&batch) else { unreachable!("a batch consists of strings") };
        self.on_all_disks(|_, directory| write_durably(&directory.join(BATCH_FILE), &text))?;
        self.delete(&batch)?;
        self.on_all_disks(|_, directory| forget_batch(directory))
    }

    /// Each disk may have another batch. Every batch that any disk has was verified, so all are deleted everywhere.
    fn complete_interrupted_batch(&self) -> Result<(), Failure> {
        let mut batches = BTreeSet::new();
        for directory in &self.directories {
            let path = directory.join(BATCH_FILE);
            match fs::read(&path) {
                Ok(text) => _ = batches.insert(text),
                Err(error) if error.kind() == ErrorKind::NotFound => {}
                Err(error) => return Err(Failure::Local { action: "read", path, error }),
            }
        }
        // If no disk has an intact record, the half-deleted keys are reported as unreadable, and stay.
        for batch in batches.iter().filter_map(|text| serde_json::from_slice(text).ok()) {
            self.delete(&batch)?;
        }
        self.on_all_disks(|_, directory| forget_batch(directory))
    }

    fn delete(&self, batch: &KeyFiles) -> Result<(), Failure> {
        self.on_all_disks(|disk, directory| {
            for path in batch.files() {
                self.files.remove_file(disk, path).map_err(|error| cannot_change(directory.join(path), error))?;
            }
            for path in batch.directories() {
                let removed = self.files.remove_directory_if_empty(disk, path);
                removed.map_err(|error| cannot_change(directory.join(path), error))?;
            }
            self.files.sync(disk).map_err(|error| cannot_change(directory.to_owned(), error))
        })
    }

    /// Runs the work for the index and the directory of each disk, in parallel.
    fn on_all_disks(&self, work: impl Fn(usize, &Path) -> Result<(), Failure> + Sync) -> Result<(), Failure> {
        let work = &work;
        thread::scope(|scope| {
            let threads: Vec<_> =
                self.volume.disks().map(|disk| scope.spawn(move || work(disk, self.files.directory(disk)))).collect();
            threads
                .into_iter()
                .try_for_each(|thread| thread.join().unwrap_or_else(|panic| std::panic::resume_unwind(panic)))
        })
    }
}

/// Passes a failure through the core's import, which stops at it.
pub(crate) fn to_error(failure: &Failure) -> Error {
    Error::broken(failure.to_string())
}

fn lock(directory: &Path) -> Result<File, Failure> {
    let path = directory.join(SYSTEM_DIRECTORY);
    let file = File::open(&path).map_err(|error| Failure::Local { action: "open", path, error })?;
    match file.try_lock() {
        Err(TryLockError::WouldBlock) => {
            Err(Failure::Start(format!("another process is freeing MinIO's files in {}", directory.display())))
        }
        // NFS cannot lock directories. Two processes would only repeat each other's work.
        Ok(()) | Err(TryLockError::Error(_)) => Ok(file),
    }
}

fn disable_minio(directory: &Path) -> Result<(), Failure> {
    forget_batch(directory)?;
    write_durably(&directory.join(FREED_MARKER), FREED_NOTE.as_bytes())?;
    if is_disabled(directory) {
        return Ok(());
    }
    write_durably(&directory.join(SAVED_FORMAT_FILE), &read_format(directory)?)?;
    write_durably(&directory.join(FORMAT_FILE), DISABLED_FORMAT.as_bytes())
}

fn read_format(directory: &Path) -> Result<Vec<u8>, Failure> {
    let path = directory.join(FORMAT_FILE);
    fs::read(&path).map_err(|error| Failure::Local { action: "read", path, error })
}

fn forget_batch(directory: &Path) -> Result<(), Failure> {
    let path = directory.join(BATCH_FILE);
    match fs::remove_file(&path) {
        Err(error) if error.kind() != ErrorKind::NotFound => Err(cannot_change(path, error)),
        Ok(()) | Err(_) => Ok(()),
    }
}

/// Replaces a file in one step. It keeps its permissions, and its owner if this user may do that, so that MinIO can still read it.
fn write_durably(path: &Path, content: &[u8]) -> Result<(), Failure> {
    let temporary = path.with_file_name("lode-temporary");
    let write = || {
        // The name may be left from an interruption. Creating it anew also keeps root from writing through a link.
        _ = fs::remove_file(&temporary);
        let mut file = File::create_new(&temporary)?;
        file.write_all(content)?;
        if let Some(old) = fs::symlink_metadata(path).ok().filter(fs::Metadata::is_file) {
            _ = file.set_permissions(old.permissions());
            _ = fchown(&file, Some(old.uid()), Some(old.gid()));
        }
        file.sync_all()?;
        fs::rename(&temporary, path)?;
        File::open(path.parent().unwrap_or(path))?.sync_all()
    };
    write().map_err(|error| cannot_change(path.to_owned(), error))
}

fn cannot_change(path: PathBuf, error: io::Error) -> Failure {
    if error.kind() != ErrorKind::PermissionDenied {
        return Failure::Local { action: "change", path, error };
    }
    let user = rustix::process::geteuid().as_raw();
    Failure::Start(format!(
        "user {user} may not change {}: run this as the owner of MinIO's files (in a container: docker exec -u 0), or give its \
         directories to user {user}",
        path.display()
    ))
}
