//! Reads and deletes files below the directories of a volume, without ever following a symbolic link.

use std::fs::File;
use std::io;
use std::os::fd::{AsFd as _, BorrowedFd, OwnedFd};
use std::os::unix::fs::{FileExt as _, MetadataExt as _};
use std::path::{Path, PathBuf};
use std::thread;

use lode_core::replication::volume::{EntryKind, FileError, FileFacts, Files, Job, OpenFile};
use rustix::fs::{AtFlags, Dir, FileType, Mode, OFlags};
use rustix::io::Errno;

use crate::startup::system_files::is_system_file;

/// Without `NONBLOCK`, opening a named pipe would wait for a writer.
const READING: OFlags =
    OFlags::RDONLY.union(OFlags::CLOEXEC).union(OFlags::NOFOLLOW).union(OFlags::NONBLOCK).union(OFlags::NOCTTY);

/// No file system has longer names.
const MAX_NAME_BYTES: usize = 255;

pub(super) struct DiskFiles {
    disks: Vec<Disk>,
}

struct Disk {
    directory: PathBuf,
    /// The directory stays open, so that unmounting it does not make it look empty.
    root: Result<OwnedFd, Errno>,
}

struct DiskFile {
    file: File,
    facts: FileFacts,
    path: PathBuf,
}

impl DiskFiles {
    /// A directory that cannot be opened fails each later call. The directories themselves may be symbolic links.
    pub(super) fn open(directories: &[PathBuf]) -> Self {
        let disk = |given: &PathBuf| Disk {
            directory: lode_smol::disk::resolved(given),
            root: rustix::fs::open(given, OFlags::RDONLY | OFlags::DIRECTORY | OFlags::CLOEXEC, Mode::empty()),
        };
        Self { disks: directories.iter().map(disk).collect() }
    }

    pub(super) fn directory(&self, disk: usize) -> &Path {
        &self.disks[disk].directory
    }

    /// Deletes a file, unless the path leads to something else or to nothing.
    pub(super) fn remove_file(&self, disk: usize, path: &str) -> io::Result<()> {
        self.remove(disk, path, AtFlags::empty(), &[Errno::ISDIR])
    }

    pub(super) fn remove_directory_if_empty(&self, disk: usize, path: &str) -> io::Result<()> {
        // `BUSY` is a mount point.
        self.remove(disk, path, AtFlags::REMOVEDIR, &[Errno::NOTEMPTY, Errno::EXIST, Errno::BUSY])
    }

    fn remove(&self, disk: usize, path: &str, flags: AtFlags, harmless: &[Errno]) -> io::Result<()> {
        let (parent, name) = path.rsplit_once('/').unwrap_or(("", path));
        match self.open_below(disk, parent).and_then(|parent| rustix::fs::unlinkat(parent, name, flags)) {
            Err(Errno::NOENT | Errno::NOTDIR | Errno::LOOP) => Ok(()),
            Err(error) if harmless.contains(&error) => Ok(()),
            removed => Ok(removed?),
        }
    }

    /// Makes all deletions on the disk durable.
    pub(super) fn sync(&self, disk: usize) -> io::Result<()> {
        let root = self.open_below(disk, "")?;
        #[cfg(target_os = "linux")]
        rustix::fs::syncfs(&root)?;
        #[cfg(not(target_os = "linux"))]
        rustix::fs::sync();
        File::from(root).sync_all()
    }

    fn open_below(&self, disk: usize, path: &str) -> Result<OwnedFd, Errno> {
        let root = self.disks[disk].root.as_ref().map_err(|error| *error)?.as_fd();
        let path = match path.trim_end_matches('/') {
            "" => ".",
            path => path,
        };
        #[cfg(target_os = "linux")]
        {
            use rustix::fs::ResolveFlags;
            match rustix::fs::openat2(
                root,
                path,
                READING,
                Mode::empty(),
                ResolveFlags::BENEATH | ResolveFlags::NO_SYMLINKS,
            ) {
                // Linux before 5.6 lacks this call, and some containers forbid it.
                Err(Errno::NOSYS | Errno::PERM | Errno::AGAIN) => {}
                opened => return opened,
            }
        }
        open_name_by_name(root, path)
    }

    fn explain(&self, disk: usize, path: &str, error: Errno) -> FileError {
        let is_impossible_name = error == Errno::NAMETOOLONG && path.split('/').any(|name| name.len() > MAX_NAME_BYTES);
        let shown = self.directory(disk).join(path);
        let shown = shown.display();
        match error {
            Errno::NOENT | Errno::NOTDIR => FileError::Missing,
            _ if is_impossible_name => FileError::Missing,
            Errno::LOOP => {
                FileError::Failed(format!("{shown} is a symbolic link, or lies behind one. Links are not followed"))
            }
            Errno::ACCESS => {
                FileError::Failed(format!("user {} may not read {shown}", rustix::process::geteuid().as_raw()))
            }
            _ => FileError::Failed(format!("{shown} cannot be read: {}", io::Error::from(error))),
        }
    }

    fn read_directory(
        &self,
        disk: usize,
        directory: &str,
        visit: &mut dyn FnMut(&[u8], EntryKind),
    ) -> Result<(), Errno> {
        let mut entries = Dir::new(self.open_below(disk, directory)?)?;
        while let Some(entry) = entries.read() {
            let entry = entry?;
            let name = entry.file_name();
            if matches!(name.to_bytes(), b"." | b"..") {
                continue;
            }
            let mut file_type = entry.file_type();
            // Some file systems do not tell the type with the name.
            if file_type == FileType::Unknown {
                match rustix::fs::statat(entries.fd()?, name, AtFlags::SYMLINK_NOFOLLOW) {
                    Err(Errno::NOENT) => continue,
                    found => file_type = FileType::from_raw_mode(found?.st_mode),
                }
            }
            let kind = if file_type.is_dir() {
                EntryKind::Directory
            } else if file_type.is_file() {
                EntryKind::File
            } else {
                EntryKind::Special
            };
            visit(name.to_bytes(), kind);
        }
        Ok(())
    }
}

fn open_name_by_name(root: BorrowedFd<'_>, path: &str) -> Result<OwnedFd, Errno> {
    let mut opened: Option<OwnedFd> = None;
    for name in path.split('/') {
        if name == ".." {
            return Err(Errno::XDEV);
        }
        let parent = opened.as_ref().map_or(root, OwnedFd::as_fd);
        opened = Some(rustix::fs::openat(parent, name, READING, Mode::empty())?);
    }
    opened.ok_or(Errno::NOENT)
}

impl Files for DiskFiles {
    fn list(&self, disk: usize, directory: &str, visit: &mut dyn FnMut(&[u8], EntryKind)) -> Result<(), FileError> {
        self.read_directory(disk, directory, visit).map_err(|error| self.explain(disk, directory, error))
    }

    fn open(&self, disk: usize, path: &str) -> Result<Box<dyn OpenFile>, FileError> {
        let file = File::from(self.open_below(disk, path).map_err(|error| self.explain(disk, path, error))?);
        let path = self.directory(disk).join(path);
        let metadata = file.metadata().map_err(|error| read_failed(&path, &error))?;
        if !metadata.is_file() && !metadata.is_dir() {
            return Err(FileError::Failed(format!("{} is a special file", path.display())));
        }
        let facts = FileFacts {
            size_bytes: metadata.len(),
            modified_nanos: modified_nanos(&metadata),
            changed_nanos: to_nanos(metadata.ctime(), metadata.ctime_nsec()),
            is_directory: metadata.is_dir(),
        };
        Ok(Box::new(DiskFile { file, facts, path }))
    }

    fn is_system_file(&self, name: &str) -> bool {
        is_system_file(name.as_ref())
    }

    fn media_type(&self, name: &str) -> Option<String> {
        mime_guess::from_path(name).first_raw().map(String::from)
    }

    fn run_all(&self, mut jobs: Vec<Job<'_>>) {
        let own_job = jobs.pop();
        thread::scope(|scope| {
            for job in jobs {
                scope.spawn(job);
            }
            if let Some(job) = own_job {
                job();
            }
        });
    }
}

impl OpenFile for DiskFile {
    fn facts(&self) -> FileFacts {
        self.facts
    }

    fn read_at(&self, offset: u64, into: &mut [u8]) -> Result<(), FileError> {
        self.file.read_exact_at(into, offset).map_err(|error| read_failed(&self.path, &error))
    }
}

fn read_failed(path: &Path, error: &io::Error) -> FileError {
    FileError::Failed(if error.kind() == io::ErrorKind::UnexpectedEof {
        format!("{} is too short", path.display())
    } else {
        format!("{} cannot be read: {error}", path.display())
    })
}

pub(super) fn modified_nanos(metadata: &std::fs::Metadata) -> u64 {
    to_nanos(metadata.mtime(), metadata.mtime_nsec())
}

/// Nanoseconds since 1970. An earlier time counts as 0.
fn to_nanos(seconds: i64, nanos: i64) -> u64 {
    let nanos = i128::from(seconds) * 1_000_000_000 + i128::from(nanos);
    u64::try_from(nanos.max(0)).unwrap_or(u64::MAX)
}

#[cfg(test)]
mod tests {
    use std::fs;
    use std::os::unix::fs::symlink;

    use super::*;

    #[test]
    fn links_are_neither_read_nor_deleted_through() {
        let folder = tempfile::tempdir().unwrap();
        let [inside, outside] = ["inside", "outside"].map(|name| folder.path().join(name));
        for directory in [inside.join("bucket"), outside.clone()] {
            fs::create_dir_all(&directory).unwrap();
            fs::write(directory.join("file"), "content").unwrap();
        }
        symlink(&outside, inside.join("bucket/directory")).unwrap();
        symlink(outside.join("file"), inside.join("bucket/link")).unwrap();
        let files = DiskFiles::open(&[inside]);
        let root = files.disks[0].root.as_ref().unwrap().as_fd();

        assert!(files.open(0, "bucket/file").is_ok() && open_name_by_name(root, "bucket/file").is_ok());
        for path in ["bucket/link", "bucket/directory/file", "../outside/file"] {
            assert!(matches!(files.open(0, path), Err(FileError::Failed(_))), "{path}");
            assert!(open_name_by_name(root, path).is_err(), "{path}");
        }
        files.remove_file(0, "bucket/directory/file").unwrap();
        assert!(outside.join("file").exists());
    }
}
