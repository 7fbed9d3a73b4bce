//! Finds out what is in the folders that were given, and leaves them as they are.

use std::fs::{self, File};
use std::io::{self, ErrorKind};
use std::path::{Path, PathBuf};
use std::sync::mpsc;
use std::thread;
use std::time::{Duration, Instant};

use lode_core::data_server::disk_set::{Content, Folder, Place};
use lode_smol::disk::missing_mount;
use rustix::fs::Access;

use super::disk_file::{DiskFile, Unfit};
use super::folder::{ALL_VARIABLES, DISK_FILE, Dir, ROOT_KEY, SYSTEM};
use super::litter::{is_empty_tree, is_litter};
use crate::startup::failure::Failure;

/// A disk that sleeps answers within this time.
const TIMEOUT: Duration = Duration::from_secs(40);

const WAY_IN: &str = "start Lode on an empty directory, and copy the objects there with `lode import` (see \"Move from \
     MinIO\" in the manual), or plain files with `mc mirror --preserve`";

/// A folder, and what is in it.
pub(super) struct Surveyed {
    pub(super) dir: Dir,
    pub(super) folder: Folder,
    pub(super) file: Option<DiskFile>,
    pub(super) lock: Option<File>,
    /// Why it cannot be used as it is, and what to do.
    pub(super) trouble: Option<String>,
    /// Whether this user may not look into it. That is a mistake of the operator, and no dead disk.
    pub(super) is_forbidden: bool,
}

/// Looks at all folders at once. One that does not answer counts as failing.
///
/// # Errors
/// If a folder is given twice, has other people's files, or is a disk that this server must not or may not use.
pub(super) fn all(folders: &[PathBuf]) -> Result<Vec<Surveyed>, Failure> {
    let start = |given: &PathBuf| {
        let (given, (tell, told)) = (given.clone(), mpsc::channel());
        thread::spawn(move || tell.send(one(Dir::resolve(&given))).is_ok());
        told
    };
    let (answers, deadline): (Vec<_>, _) = (folders.iter().map(start).collect(), Instant::now() + TIMEOUT);
    let wait = |(told, given): (mpsc::Receiver<_>, &PathBuf)| {
        told.recv_timeout(deadline.saturating_duration_since(Instant::now())).unwrap_or_else(|_| Ok(hung(given)))
    };
    let found: Vec<Result<Surveyed, Refusal>> = answers.into_iter().zip(folders).map(wait).collect();
    let dirs = found.iter().map(|found| found.as_ref().map_or_else(|refusal| &refusal.0, |surveyed| &surveyed.dir));
    assert_apart(&dirs.collect::<Vec<_>>())?;
    found.into_iter().map(|found| found.map_err(|Refusal(_, failure)| failure)).collect()
}

/// What is in some folders, as far as the settings depend on it. Among several folders, the greatest counts.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Glance {
    NoStore,
    /// A folder is not mounted, cannot be read or does not answer.
    Unknown,
    /// A store without the file [`ALL_VARIABLES`].
    Unmarked {
        has_root_key: bool,
    },
    Marked,
}

/// Looks at all folders at once, and locks none.
pub(super) fn glance(folders: &[PathBuf]) -> Glance {
    let one = |dir: Dir| match dir.system().try_exists() {
        Ok(true) if dir.file(ALL_VARIABLES).exists() => Glance::Marked,
        Ok(true) if dir.data().exists() => Glance::Unmarked { has_root_key: dir.file(ROOT_KEY).exists() },
        Ok(false) if missing_mount(dir.path()).is_none() => Glance::NoStore,
        Ok(_) | Err(_) => Glance::Unknown,
    };
    let ((tell, told), deadline) = (mpsc::channel(), Instant::now() + TIMEOUT);
    for given in folders {
        let (given, tell) = (given.clone(), tell.clone());
        thread::spawn(move || tell.send(one(Dir::resolve(&given))).is_ok());
    }
    let next = || told.recv_timeout(deadline.saturating_duration_since(Instant::now())).unwrap_or(Glance::Unknown);
    folders.iter().fold(Glance::NoStore, |found, _| if found == Glance::Marked { found } else { found.max(next()) })
}

/// Refuses a new disk whose name has swallowed a comment. systemd reads `A="/mnt/d1" # first` as `/mnt/d1# first`, and that
/// folder would lie beside the disk that was meant. Also refuses an option whose dashes a web page has joined.
///
/// # Errors
/// If a `#` ends its name, or stands in the name of a missing folder and before no number.
pub(super) fn assert_no_slip(dir: &Dir) -> Result<(), Failure> {
    let name = dir.path().file_name().unwrap_or_default().to_string_lossy();
    if name.starts_with(['\u{2013}', '\u{2014}']) {
        return Err(Failure::Usage(format!("{name} begins with a long dash: write an option with --")));
    }
    let is_comment = |behind: &str| behind.is_empty() || (behind.parse::<u32>().is_err() && !dir.path().exists());
    if name.rsplit_once('#').is_some_and(|(_, behind)| is_comment(behind)) {
        return Err(Failure::Usage(format!(
            "{dir} has a # in its name: in a file such as /etc/default/lode, a comment after a value becomes part of it. \
             Give the comment a line of its own, or choose another name"
        )));
    }
    Ok(())
}

/// Says what to do about a folder that cannot be written.
pub(super) fn cannot_write(path: &Path, error: &io::Error) -> String {
    let (shown, user) = (path.display(), rustix::process::geteuid().as_raw());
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

struct Refusal(Dir, Failure);

fn assert_apart(dirs: &[&Dir]) -> Result<(), Failure> {
    for (at, dir) in dirs.iter().enumerate() {
        let around =
            dirs.iter().enumerate().find(|(other, around)| *other != at && dir.path().starts_with(around.path()));
        if let Some((_, around)) = around {
            let fault = if around == dir { "is given twice".to_owned() } else { format!("is inside of {around}") };
            return Err(Failure::Usage(format!("{dir} {fault}: use one directory per disk")));
        }
    }
    Ok(())
}

fn hung(given: &Path) -> Surveyed {
    let dir = Dir::unresolved(given);
    let error = format!("{dir} has not answered for {} s: check its disk", TIMEOUT.as_secs());
    Surveyed::new(dir, String::new()).failing(error)
}

fn one(dir: Dir) -> Result<Surveyed, Refusal> {
    let mount_point = dir.mount_point().display().to_string();
    look_into(Surveyed::new(dir.clone(), mount_point)).map_err(|failure| Refusal(dir, failure))
}

fn look_into(mut found: Surveyed) -> Result<Surveyed, Failure> {
    let dir = found.dir.clone();
    let names = match names_in(dir.path()) {
        Ok(names) => names,
        Err(error) if error.kind() == ErrorKind::NotFound => return Ok(found.empty(false)),
        Err(error) if error.kind() == ErrorKind::NotADirectory => {
            return Err(Failure::Usage(format!("{} is a file: give a directory", dir.nearest().display())));
        }
        Err(error) if error.kind() == ErrorKind::PermissionDenied => {
            found.is_forbidden = true;
            return Ok(found.unwritable(true, cannot_write(dir.nearest(), &error)));
        }
        Err(error) => return Ok(found.failing(cannot_write(dir.path(), &error))),
    };
    if names.iter().any(|name| name == ".minio.sys") {
        return Err(Failure::Usage(format!("{dir} contains MinIO data, which Lode cannot read in place: {WAY_IN}")));
    }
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
    let mut others = names.iter().filter(|name| *name != SYSTEM && !is_litter(name));
    if let Some(name) = others.find(|name| !is_empty_tree(&dir.path().join(name))) {
        return Err(Failure::Usage(foreign(&dir, name.as_ref())));
    }
    Ok(found.empty(true))
}

fn foreign(dir: &Dir, name: &Path) -> String {
    if dir.path().join("lode.json").exists() {
        format!("{dir} belongs to `lode data`: start it with that command, or give an empty directory")
    } else if dir.path().join("data-1/lode.json").exists() {
        format!("{dir} belongs to `lode dev`: start it with that command, or give an empty directory")
    } else {
        format!("{dir} contains files that Lode cannot serve as objects, such as {name:?}: {WAY_IN}")
    }
}

/// Locks the folder and reads its file. `None` if the start that began to make it a disk was interrupted.
fn read_disk(found: &mut Surveyed) -> io::Result<Option<Result<DiskFile, Unfit>>> {
    found.lock = Some(found.dir.lock()?);
    let bytes = match fs::read(found.dir.file(DISK_FILE)) {
        Err(error) if error.kind() == ErrorKind::NotFound => {
            return Ok(found.dir.data().try_exists()?.then_some(Err(Unfit::Damaged)));
        }
        read => read?,
    };
    // A disk that fails may still be read from the cache. One that is full must work, so that objects can be deleted.
    match found.dir.write("probe", "written at the start").and_then(|()| found.dir.remove("probe")) {
        Err(error) if !matches!(error.kind(), ErrorKind::StorageFull | ErrorKind::QuotaExceeded) => Err(error),
        Ok(()) | Err(_) => Ok(Some(DiskFile::parse(&bytes))),
    }
}

pub(super) fn names_in(folder: &Path) -> io::Result<Vec<std::ffi::OsString>> {
    // One name too many is enough to refuse a folder, and it may have millions.
    fs::read_dir(folder)?.take(10_000).map(|entry| Ok(entry?.file_name())).collect()
}

impl Surveyed {
    fn new(dir: Dir, mount_point: String) -> Self {
        let folder = Folder { place: Place { folder: dir.to_string(), mount_point }, content: Content::Failing };
        Self { dir, folder, file: None, lock: None, trouble: None, is_forbidden: false }
    }

    fn failing(self, error: String) -> Self {
        Self { trouble: Some(error), ..self }
    }

    fn unwritable(mut self, exists: bool, error: String) -> Self {
        self.folder.content = Content::Empty { exists, is_writable: false };
        self.failing(error)
    }

    fn empty(mut self, exists: bool) -> Self {
        if let Some(point) = missing_mount(self.dir.path()) {
            return self.unwritable(
                exists,
                format!("nothing is mounted on {}, which is in /etc/fstab: mount it", point.display()),
            );
        }
        if let Err(error) = rustix::fs::access(self.dir.nearest(), Access::WRITE_OK | Access::EXEC_OK) {
            let (error, dir, user) = (io::Error::from(error), &self.dir, rustix::process::geteuid().as_raw());
            let trouble = if exists || error.kind() != ErrorKind::PermissionDenied {
                cannot_write(dir.path(), &error)
            } else {
                format!(
                    "user {user} cannot create {dir}: create it for this user (install -d -o {user} {dir}), or choose \
                     another directory"
                )
            };
            return self.unwritable(exists, trouble);
        }
        self.folder.content = Content::Empty { exists, is_writable: true };
        self
    }

    fn disk(mut self, read: Result<DiskFile, Unfit>) -> Result<Self, Failure> {
        let (dir, path) = (&self.dir, self.dir.file(DISK_FILE));
        match read {
            Ok(file) => {
                self.folder.content = Content::Disk(file.disk, file.set.clone());
                Ok(Self { file: Some(file), ..self })
            }
            Err(Unfit::Newer) => {
                Err(Failure::Usage(format!("a later release of Lode has written {dir}: start it with that release")))
            }
            Err(Unfit::Damaged) => {
                let path = path.display();
                Ok(self
                    .failing(format!("{path} is missing or damaged: restore it from a backup, or replace this disk")))
            }
        }
    }
}
