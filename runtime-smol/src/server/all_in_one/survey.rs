//! Finds out what is in the data directories, and leaves their content as it is.
//!
//! Each directory is examined by a thread of its own, because a failing disk may block it forever.

use std::fs::{self, File};
use std::io::{self, ErrorKind};
use std::path::{Path, PathBuf};
use std::sync::mpsc;
use std::thread;
use std::time::{Duration, Instant};

use lode_core::data_server::disk_set::{Content, Folder, Place};
use lode_core::replication::volume::SYSTEM_DIRECTORY as MINIO_SYSTEM;
use lode_smol::disk::missing_mount;
use rustix::fs::Access;

use super::disk_file::{DiskFile, DiskFileError};
use super::folder::{ALL_VARIABLES, DISK_FILE, Dir, ROOT_KEY, SYSTEM, cannot_write};
use crate::startup::failure::Failure;
use crate::startup::system_files::{is_empty_tree, is_system_file};

/// How long to wait for a directory. A disk that has spun down answers within this time.
pub(super) const TIMEOUT: Duration = Duration::from_secs(40);

const IMPORT_ADVICE: &str = "start Lode on an empty directory, and copy the files there with `lode import`";

/// A directory, and what is in it.
pub(super) struct SurveyedDir {
    pub(super) dir: Dir,
    /// Describes the directory for the core's plan.
    pub(super) folder: Folder,
    /// Its `disk.json`, if it is a working disk.
    pub(super) file: Option<DiskFile>,
    /// Only a directory that has a `lode.sys` is locked.
    pub(super) lock: Option<File>,
    /// Why it cannot be used as it is, and what to do.
    pub(super) problem: Option<String>,
    /// Whether this user may not look into it. That is a mistake of the operator, and not a disk failure.
    pub(super) is_forbidden: bool,
    /// Whether it is, or has been, a disk of MinIO. Only an adoption may make such a directory a disk.
    pub(super) has_minio_data: bool,
}

/// Examines all directories at once. One that does not answer in time counts as failing.
///
/// # Errors
/// If a directory is given twice, has other people's files, or is a disk that this server must not or may not use.
pub(super) fn survey_all(folders: &[PathBuf]) -> Result<Vec<SurveyedDir>, Failure> {
    let mut receivers = Vec::new();
    for given in folders {
        let given = given.clone();
        let (sender, receiver) = mpsc::channel();
        thread::spawn(move || _ = sender.send(survey_one(Dir::resolve(&given))));
        receivers.push(receiver);
    }
    let deadline = Instant::now() + TIMEOUT;
    let mut results = Vec::new();
    for (receiver, given) in receivers.into_iter().zip(folders) {
        let result = receiver.recv_timeout(deadline.saturating_duration_since(Instant::now()));
        results.push(result.unwrap_or_else(|_| Ok(timed_out(given))));
    }
    // This check comes before any refusal. A directory that is given twice would be reported as locked by another server.
    let dirs = results.iter().map(|result| match result {
        Ok(surveyed) => &surveyed.dir,
        Err(refusal) => &refusal.dir,
    });
    check_disjoint(&dirs.collect::<Vec<_>>())?;
    results.into_iter().map(|result| result.map_err(|refusal| refusal.failure)).collect()
}

/// Whether some directories hold a store, as far as reading MinIO's variables depends on it. If the directories differ, the
/// variant that is listed last counts.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum StorePresence {
    NoStore,
    /// A directory is not mounted, cannot be read or does not answer.
    Unknown,
    /// There is a store without the marker [`ALL_VARIABLES`].
    Unmarked {
        /// Whether the directory holds a root key that the server has generated.
        has_root_key: bool,
    },
    /// There is a store with that marker.
    Marked,
}

/// Looks for a store in all directories at once. Unlike [`survey_all`], it neither locks nor writes anything.
pub(super) fn detect_store(folders: &[PathBuf]) -> StorePresence {
    let deadline = Instant::now() + TIMEOUT;
    let (sender, receiver) = mpsc::channel();
    for given in folders {
        let given = given.clone();
        let sender = sender.clone();
        thread::spawn(move || _ = sender.send(detect_store_in(&Dir::resolve(&given))));
    }
    let mut presence = StorePresence::NoStore;
    for _ in folders {
        let answer = receiver.recv_timeout(deadline.saturating_duration_since(Instant::now()));
        presence = presence.max(answer.unwrap_or(StorePresence::Unknown));
        // No further answer can change the result, so a disk that hangs need not be waited for.
        if presence == StorePresence::Marked {
            break;
        }
    }
    presence
}

fn detect_store_in(dir: &Dir) -> StorePresence {
    match dir.system().try_exists() {
        Ok(true) if dir.file(ALL_VARIABLES).exists() => StorePresence::Marked,
        Ok(true) if dir.data().exists() => StorePresence::Unmarked { has_root_key: dir.file(ROOT_KEY).exists() },
        Ok(false) if missing_mount(dir.path()).is_none() => StorePresence::NoStore,
        Ok(_) | Err(_) => StorePresence::Unknown,
    }
}

/// A directory with which the server must not start.
struct Refusal {
    dir: Dir,
    failure: Failure,
}

/// Refuses a directory that is given twice, or lies inside of another.
fn check_disjoint(dirs: &[&Dir]) -> Result<(), Failure> {
    for (index, dir) in dirs.iter().enumerate() {
        for (other_index, other) in dirs.iter().enumerate() {
            if other_index != index && dir.path().starts_with(other.path()) {
                let fault = if other == dir { "is given twice".to_owned() } else { format!("is inside of {other}") };
                return Err(Failure::Usage(format!("{dir} {fault}: use one directory per disk")));
            }
        }
    }
    Ok(())
}

fn timed_out(given: &Path) -> SurveyedDir {
    let dir = Dir::unresolved(given);
    let error = format!("{dir} has not answered for {} s: check its disk", TIMEOUT.as_secs());
    SurveyedDir::new(dir, String::new()).failing(error)
}

fn survey_one(dir: Dir) -> Result<SurveyedDir, Refusal> {
    let mount_point = dir.mount_point().display().to_string();
    examine(SurveyedDir::new(dir.clone(), mount_point)).map_err(|failure| Refusal { dir, failure })
}

fn examine(mut found: SurveyedDir) -> Result<SurveyedDir, Failure> {
    let dir = found.dir.clone();
    let names = match names_in(dir.path()) {
        Ok(names) => names,
        Err(error) if error.kind() == ErrorKind::NotFound => return Ok(found.empty(Existence::Missing)),
        Err(error) if error.kind() == ErrorKind::NotADirectory => {
            return Err(Failure::Usage(format!("{} is a file: give a directory", dir.nearest_existing().display())));
        }
        Err(error) if error.kind() == ErrorKind::PermissionDenied => {
            found.is_forbidden = true;
            return Ok(found.unwritable(Existence::Exists, cannot_write(dir.nearest_existing(), &error)));
        }
        Err(error) => return Ok(found.failing(cannot_write(dir.path(), &error))),
    };
    found.has_minio_data = names.iter().any(|name| name == MINIO_SYSTEM);
    if names.iter().any(|name| name == SYSTEM) {
        match read_disk(&mut found) {
            Ok(None) => {}
            Ok(Some(read)) => return found.disk(read),
            Err(error) if error.kind() == ErrorKind::WouldBlock => {
                return Err(Failure::Start(format!(
                    "another `lode server` uses {dir}: stop it, or choose another directory"
                )));
            }
            Err(error) if error.kind() == ErrorKind::PermissionDenied => {
                return Err(Failure::Start(cannot_write(dir.path(), &error)));
            }
            Err(error) => return Ok(found.failing(cannot_write(dir.path(), &error))),
        }
    }
    if found.has_minio_data {
        return Ok(found.empty(Existence::Exists));
    }
    // Empty subdirectories are allowed, because they become buckets.
    let mut others = names.iter().filter(|name| *name != SYSTEM && !is_system_file(name));
    if let Some(name) = others.find(|name| !is_empty_tree(&dir.path().join(name))) {
        return Err(Failure::Usage(explain_foreign_files(&dir, name.as_ref())));
    }
    Ok(found.empty(Existence::Exists))
}

fn explain_foreign_files(dir: &Dir, name: &Path) -> String {
    if dir.path().join("lode.json").exists() {
        format!("{dir} belongs to `lode data`: start it with that command, or give an empty directory")
    } else if dir.path().join("data-1/lode.json").exists() {
        format!("{dir} belongs to `lode dev`: start it with that command, or give an empty directory")
    } else {
        format!("{dir} contains files that Lode cannot serve as objects, such as {name:?}: {IMPORT_ADVICE}")
    }
}

/// Locks the directory and reads its `disk.json`. Returns `None` if it is no disk yet, because the start that began to make it
/// one was interrupted.
fn read_disk(found: &mut SurveyedDir) -> io::Result<Option<Result<DiskFile, DiskFileError>>> {
    found.lock = Some(found.dir.lock()?);
    let bytes = match fs::read(found.dir.file(DISK_FILE)) {
        Err(error) if error.kind() == ErrorKind::NotFound => {
            // `lode.sys/data` is created after `disk.json`. If it exists, the file has been lost.
            let has_data = found.dir.data().try_exists()?;
            return Ok(has_data.then_some(Err(DiskFileError::Damaged)));
        }
        read => read?,
    };
    // A failed disk may still be readable from the cache, so this tries a write. A full disk must count as working, so that
    // objects can be deleted.
    match found.dir.write("probe", "written at the start").and_then(|()| found.dir.remove("probe")) {
        Err(error) if !matches!(error.kind(), ErrorKind::StorageFull | ErrorKind::QuotaExceeded) => Err(error),
        Ok(()) | Err(_) => Ok(Some(DiskFile::parse(&bytes))),
    }
}

/// Lists the first 10,000 entries of a directory, and in any case those that mark it as a disk of Lode or MinIO.
pub(super) fn names_in(folder: &Path) -> io::Result<Vec<std::ffi::OsString>> {
    // One name too many is enough to refuse a directory, and it may have millions.
    let first_entries = fs::read_dir(folder)?.take(10_000);
    let mut names = first_entries.map(|entry| Ok(entry?.file_name())).collect::<io::Result<Vec<_>>>()?;
    for marker in [SYSTEM, MINIO_SYSTEM] {
        if !names.iter().any(|name| name == marker) && folder.join(marker).exists() {
            names.push(marker.into());
        }
    }
    Ok(names)
}

#[derive(Clone, Copy, PartialEq, Eq)]
enum Existence {
    Exists,
    Missing,
}

impl SurveyedDir {
    /// The directory counts as failing until one of the methods below records what is in it.
    fn new(dir: Dir, mount_point: String) -> Self {
        let folder = Folder { place: Place { folder: dir.to_string(), mount_point }, content: Content::Failing };
        Self { dir, folder, file: None, lock: None, problem: None, is_forbidden: false, has_minio_data: false }
    }

    fn failing(self, error: String) -> Self {
        Self { problem: Some(error), ..self }
    }

    /// Despite the call of `failing`, the directory counts as empty and not as a failed disk: `failing` only records the message.
    fn unwritable(mut self, existence: Existence, error: String) -> Self {
        let exists = existence == Existence::Exists;
        self.folder.content = Content::Empty { exists, is_writable: false };
        self.failing(error)
    }

    fn empty(mut self, existence: Existence) -> Self {
        let exists = existence == Existence::Exists;
        if let Some(point) = missing_mount(self.dir.path()) {
            return self.unwritable(
                existence,
                format!("nothing is mounted on {}, which is in /etc/fstab: mount it", point.display()),
            );
        }
        if let Err(error) = rustix::fs::access(self.dir.nearest_existing(), Access::WRITE_OK | Access::EXEC_OK) {
            let error = io::Error::from(error);
            let dir = &self.dir;
            let user = rustix::process::geteuid().as_raw();
            let problem = if exists || error.kind() != ErrorKind::PermissionDenied {
                cannot_write(dir.path(), &error)
            } else {
                format!(
                    "user {user} cannot create {dir}: create it for this user (install -d -o {user} {dir}), or choose \
                     another directory"
                )
            };
            return self.unwritable(existence, problem);
        }
        self.folder.content = Content::Empty { exists, is_writable: true };
        self
    }

    fn disk(mut self, read: Result<DiskFile, DiskFileError>) -> Result<Self, Failure> {
        let dir = &self.dir;
        let path = dir.file(DISK_FILE);
        match read {
            Ok(file) => {
                self.folder.content = Content::Disk(file.disk, file.set.clone());
                Ok(Self { file: Some(file), ..self })
            }
            Err(DiskFileError::Newer) => {
                Err(Failure::Usage(format!("a later release of Lode has written {dir}: start it with that release")))
            }
            Err(DiskFileError::Damaged) => {
                let path = path.display();
                Ok(self
                    .failing(format!("{path} is missing or damaged: restore it from a backup, or replace this disk")))
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_disk_is_recognized_among_more_entries_than_are_listed() {
        let folder = tempfile::tempdir().unwrap();
        // Depending on the file system, the oldest or the newest entry comes last.
        fs::create_dir(folder.path().join(SYSTEM)).unwrap();
        for number in 0..25_000 {
            fs::File::create(folder.path().join(number.to_string())).unwrap();
        }
        fs::create_dir(folder.path().join(".minio.sys")).unwrap();

        let names = names_in(folder.path()).unwrap();
        assert!(names.contains(&SYSTEM.into()) && names.contains(&".minio.sys".into()));
        assert!(names.len() <= 10_002);
    }
}
