//! The temporary file `FILE.lode-part`, which `lode get` renames to `FILE` when the download is complete.
//!
//! An existing `FILE` therefore stays intact until then, and a later run can resume an interrupted download.
//!
//! Nothing here records which object the bytes belong to. A download resumes only if it can verify all bytes against the object's
//! ETag in the end. `sink.rs` resolves a destination that is a symbolic link, and uses no part file for a device or a pipe.

use std::ffi::OsString;
use std::fs::{self, File, OpenOptions, TryLockError};
use std::io::{self, ErrorKind, Read as _, Seek as _, Write as _};
use std::os::unix::ffi::OsStrExt as _;
use std::os::unix::fs::{MetadataExt as _, OpenOptionsExt as _, PermissionsExt as _, fchown};
use std::path::{Path, PathBuf};

use rustix::fs::OFlags;

use crate::cli::sums::Sums;
use crate::startup::failure::Failure;

/// The mode of a part file that will replace an existing file, whose content may be secret. It gets that file's mode at the end.
const PRIVATE_MODE: u32 = 0o600;

/// How many bytes are read from the file at a time.
const CHUNK_BYTES: usize = 256 * 1024;

/// No other program uses this suffix, so it is safe to continue or delete a file that has it.
pub(in crate::cli) const PART_SUFFIX: &str = ".lode-part";

/// The limit for the length of a file name on nearly all file systems.
const MAX_NAME_BYTES: usize = 255;

/// An open part file. It is locked, so that two processes cannot write it at once.
pub(in crate::cli) struct PartFile {
    file: File,
    path: PathBuf,
    /// The path that the file gets when it is complete.
    destination: PathBuf,
    length_bytes: u64,
}

impl PartFile {
    /// Opens the part file for this destination, and creates it if no earlier run has left one.
    pub(super) fn open(destination: &Path) -> Result<Self, Failure> {
        let path = part_path(destination);
        let failed = |error| Failure::Local { action: "write", path: path.clone(), error };
        let replaces_a_file = destination.exists();
        let mut options = OpenOptions::new();
        options.read(true).write(true).create(true).truncate(false);
        // A symbolic link with this name could point to an unrelated file.
        options.custom_flags(OFlags::NOFOLLOW.bits().cast_signed());
        if replaces_a_file {
            options.mode(PRIVATE_MODE);
        }
        loop {
            let file = options.open(&path).map_err(failed)?;
            match file.try_lock() {
                Ok(()) => {}
                Err(TryLockError::WouldBlock) => return Err(failed(io::Error::other("another process is writing it"))),
                Err(TryLockError::Error(error)) => return Err(failed(error)),
            }
            // Another process may have finished and renamed the file before we got the lock. It is then the complete
            // destination file, which must not be changed, so we open the path again.
            let opened = file.metadata().map_err(failed)?;
            let is_still_there =
                fs::metadata(&path).is_ok_and(|named| named.dev() == opened.dev() && named.ino() == opened.ino());
            if is_still_there {
                if replaces_a_file {
                    try_set_mode(&file, PRIVATE_MODE);
                }
                return Ok(Self {
                    file,
                    path: path.clone(),
                    destination: destination.to_owned(),
                    length_bytes: opened.len(),
                });
            }
        }
    }

    /// Gives the complete file its final name. If no file can have that name, it is deleted, because no later run could use it.
    pub(super) fn finish(self) -> Result<(), Failure> {
        self.copy_owner_and_mode();
        // After a power failure, the old file must not have been replaced by one whose content never reached the disk.
        if self.destination.exists() {
            self.file.sync_all().map_err(|error| self.failed("write", error))?;
        }
        let Err(error) = fs::rename(&self.path, &self.destination) else { return Ok(()) };
        let path = self.destination.clone();
        // A directory appears here if another object's key begins with this one's.
        if [ErrorKind::IsADirectory, ErrorKind::InvalidFilename, ErrorKind::InvalidInput].contains(&error.kind()) {
            self.remove();
        }
        Err(Failure::Local { action: "write", path, error })
    }

    pub(super) const fn is_empty(&self) -> bool {
        self.length_bytes == 0
    }

    /// Deletes the file after a failed download, if it is empty or its content is corrupt.
    pub(super) fn remove(self) {
        // An error is ignored, because the command reports the failure that led here.
        let _removed = fs::remove_file(&self.path);
    }

    /// Copies the owner and mode of the replaced file, as far as this user is allowed to.
    fn copy_owner_and_mode(&self) {
        let Ok(old) = fs::metadata(&self.destination) else { return };
        let Ok(new) = self.file.metadata() else { return };
        let mut mode = old.mode() & 0o777;
        if old.uid() != new.uid() {
            // Only root can change the owner.
            let _changed = fchown(&self.file, Some(old.uid()), None);
        }
        if old.gid() != new.gid() && fchown(&self.file, None, Some(old.gid())).is_err() {
            // If the group could not be kept, the new group only gets the permissions that all other users have.
            let others = mode & 0o007;
            mode = (mode & !0o070) | (others << 3);
        }
        try_set_mode(&self.file, mode);
    }

    /// Hashes the whole file, and returns its length. This also moves to its end, where writing continues.
    /// Call it right after `open`, because it reads from the current position.
    pub(super) fn hash(&mut self, sums: &mut Sums) -> Result<u64, Failure> {
        let mut chunk = vec![0; CHUNK_BYTES];
        self.length_bytes = 0;
        loop {
            let count = self.file.read(&mut chunk).map_err(|error| self.failed("read", error))?;
            if count == 0 {
                return Ok(self.length_bytes);
            }
            sums.update(chunk.get(..count).unwrap_or_default());
            self.length_bytes += count as u64;
        }
    }

    pub(super) fn write(&mut self, bytes: &[u8]) -> Result<(), Failure> {
        self.file.write_all(bytes).map_err(|error| self.failed("write", error))?;
        self.length_bytes += bytes.len() as u64;
        Ok(())
    }

    pub(super) fn restart(&mut self) -> Result<(), Failure> {
        self.file.set_len(0).and_then(|()| self.file.rewind()).map_err(|error| self.failed("write", error))?;
        self.length_bytes = 0;
        Ok(())
    }

    fn failed(&self, action: &'static str, error: io::Error) -> Failure {
        Failure::Local { action, path: self.path.clone(), error }
    }
}

/// Returns `FILE.lode-part`. If that name would be too long, `FILE` is shortened, and a hash of its full name keeps it unique.
pub(super) fn part_path(destination: &Path) -> PathBuf {
    let name = destination.file_name().unwrap_or_default();
    let mut part_name = name.to_owned();
    if name.len() + PART_SUFFIX.len() > MAX_NAME_BYTES {
        let beginning = name.as_bytes().get(..MAX_NAME_BYTES / 2).unwrap_or_default();
        // The cut may have split a character.
        part_name = OsString::from(String::from_utf8_lossy(beginning).replace(char::REPLACEMENT_CHARACTER, ""));
        part_name.push(format!("-{}", &blake3::hash(name.as_bytes()).to_hex()[..16]));
    }
    part_name.push(PART_SUFFIX);
    destination.with_file_name(part_name)
}

/// Sets the mode, and ignores errors, because some file systems have no modes.
fn try_set_mode(file: &File, mode: u32) {
    let _changed = file.set_permissions(fs::Permissions::from_mode(mode));
}
