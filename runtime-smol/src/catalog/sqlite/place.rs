//! Identifies the file that contains a catalog. SQLite derives the journal's name from the file's name. It silently
//! loses data if a file has several names, or if another file takes over the name while the catalog is in use.
//!
//! SQLite follows symbolic links, and keeps its other files beside the file that they lead to. So must we.

use std::fs::{self, File};
use std::io;
use std::os::unix::fs::MetadataExt as _;
use std::path::{Path, PathBuf};
use std::sync::{Arc, Mutex, PoisonError};

use super::mirror;
use crate::base::system;

/// Suffixes of the files that SQLite and Lode create for a catalog.
pub(super) const PARTS: [&str; 5] = ["", "-wal", "-shm", "-journal", "-reserve"];

/// Linux follows no more symbolic links for one path.
const MOST_LINKS: usize = 40;

/// Identifies a file regardless of its name.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) struct FileId {
    device: u64,
    inode: u64,
}

impl FileId {
    /// The ID of the file at this path, or `None` if there is no file.
    pub(super) fn at(path: &Path) -> Option<Self> {
        fs::metadata(path).ok().as_ref().map(Self::from_metadata)
    }

    pub(super) fn from_metadata(found: &fs::Metadata) -> Self {
        Self { device: found.dev(), inode: found.ino() }
    }
}

/// Opens the file at `path` for reading, and keeps it open. Closing it would release the locks that SQLite holds on it for all
/// connections of this process (<https://sqlite.org/howtocorrupt.html>, 2.2). Once the file has been removed, the next call
/// lets go of it.
pub(super) fn kept_open(path: &Path) -> io::Result<Arc<File>> {
    static FILES: Mutex<Vec<(Option<FileId>, Arc<File>)>> = Mutex::new(Vec::new());
    let (mut files, id) = (FILES.lock().unwrap_or_else(PoisonError::into_inner), FileId::at(path));
    files.retain(|(_, file)| !file.metadata().is_ok_and(|found| found.nlink() == 0));
    if let Some((_, file)) = files.iter().find(|(known, _)| *known == id) {
        return Ok(Arc::clone(file));
    }
    let file = Arc::new(File::open(path)?);
    files.push((id, Arc::clone(&file)));
    Ok(file)
}

/// The path by which the operator knows the catalog. It differs from `path` only for a mirror.
pub(super) fn shown(path: &Path) -> PathBuf {
    mirror::at(path).map_or_else(|| path.to_owned(), |mirror| mirror.shown_path().to_owned())
}

/// The length of the journal's file, if there is one.
pub(super) fn journal_bytes(file: &Path) -> Option<u64> {
    match mirror::at(file) {
        Some(mirror) => Some(mirror.health().journal_bytes),
        None => fs::metadata(with_suffix(file, "-wal")).ok().map(|journal| journal.len()),
    }
}

/// What to tell if `name` no longer leads to the file that was opened.
pub(super) fn if_replaced(name: &Path, opened: Option<FileId>) -> Option<String> {
    (FileId::at(name) != opened)
        .then(|| format!("the file {} was replaced or removed: restart this server", name.display()))
}

/// Where `name` leads if it is a symbolic link, otherwise `name` itself. There need not be a file.
pub(super) fn behind_links(name: &Path) -> PathBuf {
    let mut path = name.to_owned();
    for _ in 0..MOST_LINKS {
        let Ok(target) = fs::read_link(&path) else { break };
        // A relative target starts at the folder of the link.
        path = resolved(&path.with_file_name("").join(target));
    }
    path
}

/// The path of the file with this suffix beside `file`.
pub(super) fn with_suffix(file: &Path, suffix: &str) -> PathBuf {
    let mut name = file.as_os_str().to_owned();
    name.push(suffix);
    name.into()
}

/// Whether changes are in the journal that are not in the catalog's file yet.
pub(super) fn has_journal(file: &Path) -> bool {
    journal_bytes(file).is_some_and(|bytes| bytes > 0)
}

/// Why symbolic links make it unsafe to open the catalog `name`, which leads to `file`. `None` if it is safe.
pub(super) fn unsafe_links(name: &Path, file: &Path) -> Option<String> {
    if mirror::at(name).is_some() {
        return None;
    }
    let [left, journal] = [name, file].map(|path| with_suffix(path, "-wal"));
    if name != file && !file.exists() {
        // A new catalog would hide the real one.
        return Some(format!(
            "it is a symbolic link to {}, which does not exist: mount its disk. To create a new catalog there, give \
             that path instead of the link",
            file.display()
        ));
    }
    if has_journal(name) && FileId::at(&left) != FileId::at(&journal) {
        return Some(format!(
            "the catalog was moved without its journal {}, which may have the latest writes. If no server has used the \
             catalog since, move the journal to {}; otherwise remove it",
            left.display(),
            journal.display()
        ));
    }
    let link = ["-wal", "-shm"].map(|part| with_suffix(file, part)).into_iter().find(|part| part.is_symlink())?;
    Some(format!(
        "{} is a symbolic link, but must be in the same directory as the catalog: move it there",
        link.display()
    ))
}

/// Why the existing file at this path must not be opened as a catalog. `None` if it is safe.
pub(super) fn unsafe_name(path: &Path) -> Option<&'static str> {
    let has_other_names = fs::metadata(path).is_ok_and(|found| found.nlink() > 1);
    if has_other_names {
        return Some(
            "the file has a second name (a hard link), and writes under one name can be lost under the other: remove \
             the other name, or copy the file",
        );
    }
    system::is_mounted_file(path).then_some(
        "the file itself is a mount point, but the journal next to it is not, so writes can be lost: mount the directory of \
         the catalog instead",
    )
}

/// Whether `other` is the catalog at `path` or one of the files that belong to it.
pub(super) fn is_part_of(path: &Path, other: &Path) -> bool {
    let other_id = FileId::at(other);
    let mut parts =
        [path.to_owned(), behind_links(path)].into_iter().flat_map(|file| PARTS.map(|part| with_suffix(&file, part)));
    parts.any(|part| (other_id.is_some() && FileId::at(&part) == other_id) || resolved(&part) == resolved(other))
}

/// Resolves links in the folder of the path. The file itself need not exist.
fn resolved(path: &Path) -> PathBuf {
    let folder = path.parent().filter(|folder| !folder.as_os_str().is_empty()).unwrap_or(Path::new("."));
    let folder = folder.canonicalize().unwrap_or_else(|_| folder.to_owned());
    path.file_name().map_or_else(|| folder.clone(), |name| folder.join(name))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_catalog_is_known_by_any_name_and_so_are_its_journals() {
        let folder = tempfile::tempdir().unwrap();
        let catalog = folder.path().join("catalog.db");
        fs::write(&catalog, "x").unwrap();
        std::os::unix::fs::symlink(&catalog, folder.path().join("link")).unwrap();
        std::os::unix::fs::symlink(folder.path(), folder.path().join("folder")).unwrap();
        for part in ["catalog.db", "link", "catalog.db-wal", "folder/catalog.db", "folder/catalog.db-shm"] {
            assert!(is_part_of(&catalog, &folder.path().join(part)), "{part}");
        }
        for other in ["backup.db", "catalog.db.new", "folder/backup.db"] {
            assert!(!is_part_of(&catalog, &folder.path().join(other)), "{other}");
        }
        assert_eq!(unsafe_name(&catalog), None);
        fs::hard_link(&catalog, folder.path().join("second")).unwrap();
        assert!(unsafe_name(&catalog).is_some_and(|why| why.contains("hard link")));
    }
}
