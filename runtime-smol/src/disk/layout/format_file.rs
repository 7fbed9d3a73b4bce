//! The file that identifies a folder as a store, and the lock on the folder.

use std::fs::{self, File, TryLockError};
use std::io::ErrorKind;
use std::path::Path;
use std::thread;
use std::time::{Duration, Instant};

use rustix::fs::{Mode, OFlags};
use rustix::io::Errno;
use serde::{Deserialize, Serialize};

use super::super::error::{Doing, StoreError};
use super::super::file_system::sync_folder;
use super::place::Tree;
use crate::base::system;

pub(super) const LAYOUT_VERSION: u32 = 5;
/// The last version without long records.
pub(super) const SHORT_RECORDS_VERSION: u32 = 4;
/// The last version without segments.
pub(super) const UNPACKED_VERSION: u32 = 3;
const MAGIC: &str = "lode data server";
/// How long we wait for the lock. A server that was killed or has just exited holds it until its last sync has
/// finished, which may be a sync of the whole file system.
const LOCK_TIMEOUT: Duration = Duration::from_secs(5);

/// What we found in a folder.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Found {
    /// A store of this version.
    Store,
    /// A store of an older version, to be upgraded.
    Older,
    /// No store yet.
    Nothing,
}

#[derive(Serialize, Deserialize)]
struct FormatFile {
    magic: String,
    layout_version: u32,
}

/// Takes the lock on the folder.
pub(super) fn lock(root: &Path) -> Result<File, StoreError> {
    lock_with(root, File::try_lock)
}

fn lock_with(root: &Path, try_lock: impl Fn(&File) -> Result<(), TryLockError>) -> Result<File, StoreError> {
    let path = root.join("lock");
    let open = |access| {
        let file = rustix::fs::open(&path, access | OFlags::CREATE | OFlags::CLOEXEC, Mode::from_raw_mode(0o640));
        file.map(File::from).map_err(|error| StoreError::from_errno(Doing::Creating, &path, error))
    };
    // Open the file read-only, because a file that is open for writing would prevent remounting the file system
    // read-only.
    let mut file = open(OFlags::RDONLY)?;
    let mut is_for_writing = false;
    let deadline = Instant::now() + LOCK_TIMEOUT;
    loop {
        match try_lock(&file) {
            Ok(()) => return Ok(file),
            Err(TryLockError::WouldBlock) if Instant::now() < deadline => thread::sleep(Duration::from_millis(10)),
            Err(TryLockError::WouldBlock) => return Err(StoreError::RootLocked { root: root.to_path_buf() }),
            // NFS can lock a file only if it is open for writing (flock(2)).
            Err(TryLockError::Error(error)) if !is_for_writing && Errno::from_io_error(&error) == Some(Errno::BADF) => {
                (file, is_for_writing) = (open(OFlags::RDWR)?, true);
            }
            Err(TryLockError::Error(error)) => return Err(StoreError::from_io(Doing::Opening, &path, &error)),
        }
    }
}

/// Finds out what is in the folder.
pub(super) fn check_format(root: &Path) -> Result<Found, StoreError> {
    let path = root.join("lode.json");
    let not_ours = || StoreError::NotAStore { root: root.to_path_buf() };
    match fs::read(&path) {
        Ok(text) => {
            let format: FormatFile = serde_json::from_slice(&text).map_err(|_| not_ours())?;
            if format.magic != MAGIC {
                return Err(not_ours());
            }
            match format.layout_version {
                LAYOUT_VERSION => Ok(Found::Store),
                1..LAYOUT_VERSION => Ok(Found::Older),
                found => Err(StoreError::UnknownVersion { path, found, known: LAYOUT_VERSION }),
            }
        }
        Err(error) if error.kind() == ErrorKind::NotFound => {
            for folder in Tree::ALL.map(Tree::name).into_iter().chain(["incoming", super::SEGMENTS]) {
                if !is_empty(&root.join(folder))? {
                    return Err(not_ours());
                }
            }
            Ok(Found::Nothing)
        }
        Err(error) => Err(StoreError::from_io(Doing::Reading, &path, &error)),
    }
}

fn is_empty(folder: &Path) -> Result<bool, StoreError> {
    match fs::read_dir(folder) {
        Ok(mut entries) => Ok(entries.next().is_none()),
        Err(error) if error.kind() == ErrorKind::NotFound => Ok(true),
        Err(error) => Err(StoreError::from_io(Doing::Reading, folder, &error)),
    }
}

/// Marks the folder as a store of this version.
pub(super) fn write_format(root: &Path, layout_version: u32) -> Result<(), StoreError> {
    let path = root.join("lode.json");
    let temp = root.join("lode.json.new");
    let format = FormatFile { magic: MAGIC.to_owned(), layout_version };
    let write = || {
        let mut text = serde_json::to_vec_pretty(&format)?;
        text.push(b'\n');
        fs::write(&temp, text)?;
        File::open(&temp)?.sync_all()?;
        fs::rename(&temp, &path)
    };
    write().map_err(|error| StoreError::from_io(Doing::Creating, &path, &error))?;
    sync_folder(root)?;
    // The folder itself may be new as well, so we also sync its parent.
    root.canonicalize().ok().as_deref().and_then(Path::parent).map_or(Ok(()), |above| sync_above(root, above))
}

/// Makes the entry of `root` in its parent folder durable.
fn sync_above(root: &Path, above: &Path) -> Result<(), StoreError> {
    match File::open(above) {
        // A user may be allowed to use the content of a folder, but not to list it. We cannot open such a folder, so we
        // sync the whole file system once.
        Err(error) if error.kind() == ErrorKind::PermissionDenied => {
            let synced = File::open(root).and_then(|root| Ok(system::sync_file_system(root)?));
            synced.map_err(|error| StoreError::from_io(Doing::Syncing, root, &error))
        }
        Ok(_) | Err(_) => sync_folder(above),
    }
}

#[cfg(test)]
mod tests {
    use std::os::unix::fs::PermissionsExt as _;
    use std::process::Command;

    use super::super::Layout;
    use super::*;

    #[test]
    fn a_lock_that_needs_a_file_open_for_writing_gets_one() {
        let dir = tempfile::tempdir().unwrap();
        // NFS behaves like this.
        let try_lock = |file: &File| {
            let access = rustix::fs::fcntl_getfl(file).unwrap() & OFlags::RWMODE;
            if access == OFlags::RDWR { file.try_lock() } else { Err(TryLockError::Error(Errno::BADF.into())) }
        };
        let first = lock_with(dir.path(), try_lock).unwrap();
        let second = File::open(dir.path().join("lock")).unwrap();
        assert!(matches!(second.try_lock(), Err(TryLockError::WouldBlock)));
        drop(first);
        let refuses = |_: &File| Err(TryLockError::Error(Errno::BADF.into()));
        assert!(matches!(lock_with(dir.path(), refuses), Err(StoreError::Io { error: Errno::BADF, .. })));
    }

    #[test]
    fn a_store_is_made_below_a_folder_that_cannot_be_listed() {
        let dir = tempfile::tempdir().unwrap();
        fs::set_permissions(dir.path(), fs::Permissions::from_mode(0o311)).unwrap();
        if File::open(dir.path()).is_err() {
            assert!(Layout::open(&dir.path().join("root")).is_ok());
            fs::set_permissions(dir.path(), fs::Permissions::from_mode(0o700)).unwrap();
            return;
        }
        // Root can open any folder, so the test runs itself again without that capability.
        let powers = "-dac_override,-dac_read_search";
        let again = "disk::layout::format_file::tests::a_store_is_made_below_a_folder_that_cannot_be_listed";
        let output = Command::new("setpriv")
            .args(["--inh-caps", powers, "--bounding-set", powers, "--"])
            .arg(std::env::current_exe().unwrap())
            .args(["--exact", again])
            .output()
            .unwrap();
        let told = String::from_utf8_lossy(&output.stdout).into_owned();
        assert!(output.status.success() && told.contains("1 passed"), "{told}");
    }

    #[test]
    fn two_servers_cannot_share_a_folder() {
        let dir = tempfile::tempdir().unwrap();
        let first = Layout::open(dir.path()).unwrap();
        let second = Layout::open(dir.path()).err().unwrap();
        assert_eq!(second, StoreError::RootLocked { root: dir.path().to_path_buf() });
        assert!(second.to_string().contains("in use by another data server"), "{second}");
        drop(first);
        assert!(Layout::open(dir.path()).is_ok());
    }

    #[test]
    fn a_layout_of_another_version_is_refused_and_left_alone() {
        let dir = tempfile::tempdir().unwrap();
        let text = r#"{"magic":"lode data server","layout_version":6,"more":[]}"#;
        fs::write(dir.path().join("lode.json"), text).unwrap();
        let error = Layout::open(dir.path()).err().unwrap();
        assert!(matches!(error, StoreError::UnknownVersion { found: 6, known: 5, .. }), "{error:?}");
        assert!(error.to_string().contains("or a later one"), "{error}");
        assert_eq!(fs::read_to_string(dir.path().join("lode.json")).unwrap(), text);
        assert!(!dir.path().join("objects").exists());
    }

    #[test]
    fn a_layout_of_version_1_is_upgraded_with_all_that_it_holds() {
        let dir = tempfile::tempdir().unwrap();
        let path = dir.path().join("lode.json");
        fs::write(&path, r#"{"magic":"lode data server","layout_version":1}"#).unwrap();
        fs::create_dir_all(dir.path().join("objects/07")).unwrap();
        fs::write(dir.path().join("objects/07/blob"), "kept").unwrap();
        let (layout, report) = Layout::open(dir.path()).unwrap();
        assert!(!report.created);
        assert_eq!(check_format(dir.path()), Ok(Found::Older));
        layout.finish_upgrade().unwrap();
        assert!(fs::read_to_string(&path).unwrap().contains("\"layout_version\": 5"));
        assert_eq!(fs::read_to_string(dir.path().join("objects/07/blob")).unwrap(), "kept");
        assert!(dir.path().join("blobs").is_dir());
    }

    #[test]
    fn a_folder_of_something_else_is_refused() {
        for (path, text) in
            [("objects/a", ""), ("blobs/a", ""), ("incoming/1", ""), ("lode.json", "{}"), ("lode.json", "")]
        {
            let dir = tempfile::tempdir().unwrap();
            let file = dir.path().join(path);
            fs::create_dir_all(file.parent().unwrap()).unwrap();
            fs::write(&file, text).unwrap();
            let error = Layout::open(dir.path()).err().unwrap();
            assert_eq!(error, StoreError::NotAStore { root: dir.path().to_path_buf() }, "{path}");
            assert!(file.exists());
        }
    }
}
