//! A new catalog that gets its name only once it is complete. Until then, no server can start with it by mistake.

use std::fs::{self, File};
use std::path::{Path, PathBuf};

use super::OpenError;
use super::place::{PARTS, behind_links, has_journal, with_suffix};

/// The suffix of the file while the catalog is being written.
const SUFFIX: &str = ".unfinished";

/// The file of a catalog that is being written under another name. Unless it is [finished](Self::finish), it is removed
/// at the end. A finished one stays, even if it cannot get its name.
#[derive(Debug)]
pub struct UnfinishedCatalog {
    name: PathBuf,
    file: PathBuf,
    is_complete: bool,
}

impl UnfinishedCatalog {
    /// Prepares for a catalog that will be at `name`, or where this symbolic link leads. Removes what an interrupted attempt has left behind.
    #[must_use]
    pub fn new(name: &Path) -> Self {
        let name = behind_links(name);
        let unfinished = Self { file: with_suffix(&name, SUFFIX), name, is_complete: false };
        remove(&unfinished.file, &PARTS);
        unfinished
    }

    /// Where to create the catalog.
    #[must_use]
    pub fn path(&self) -> &Path {
        &self.file
    }

    /// Gives the catalog its name. [Close](crate::catalog::Catalog::close) it first.
    ///
    /// # Errors
    /// If its journal could not be written back, if there is another file with this name by now, or if the file system
    /// refuses.
    pub fn finish(mut self) -> Result<(), OpenError> {
        self.is_complete = true;
        let failed = |reason: String| OpenError::Other { path: self.name.clone(), reason };
        if has_journal(&self.file) {
            let told = format!("the new catalog is complete, but another program has {} open", self.file.display());
            return Err(failed(told));
        }
        if fs::symlink_metadata(&self.name).is_ok() {
            let told = format!(
                "a server has created another one there in the meantime; the new one is complete in {}: stop all API \
                 servers, and move it to its place",
                self.file.display()
            );
            return Err(failed(told));
        }
        // SQLite would add the journal of a lost catalog to the new one.
        remove(&self.name, &["-wal", "-shm", "-journal"]);
        let folder = self.name.parent().filter(|folder| !folder.as_os_str().is_empty()).unwrap_or(Path::new("."));
        let renamed = fs::rename(&self.file, &self.name).and_then(|()| File::open(folder)?.sync_all());
        renamed.map_err(|error| {
            failed(format!(
                "the new catalog is complete, but {} cannot be renamed to this path: {error}",
                self.file.display()
            ))
        })
    }
}

impl Drop for UnfinishedCatalog {
    fn drop(&mut self) {
        if !self.is_complete {
            remove(&self.file, &PARTS);
        } else if !has_journal(&self.file) {
            let [_, beside @ ..] = PARTS;
            remove(&self.file, &beside);
        }
    }
}

/// Removes the files whose names are `file` and one of these suffixes, if they exist.
fn remove(file: &Path, suffixes: &[&str]) {
    for suffix in suffixes {
        let _removed = fs::remove_file(with_suffix(file, suffix));
    }
}

#[cfg(test)]
mod tests {
    use super::super::SqliteCatalog;
    use super::*;
    use crate::catalog::Catalog as _;

    fn names(folder: &Path) -> Vec<String> {
        let names = fs::read_dir(folder).unwrap().map(|entry| entry.unwrap().file_name().into_string().unwrap());
        names.filter(|name| !name.ends_with("-reserve")).collect()
    }

    #[test]
    fn a_catalog_has_its_name_only_once_it_is_finished() {
        let folder = tempfile::tempdir().unwrap();
        let name = folder.path().join("catalog.db");
        let begin = || {
            let unfinished = UnfinishedCatalog::new(&name);
            let catalog = SqliteCatalog::open(unfinished.path()).unwrap();
            assert!(!name.exists());
            (unfinished, catalog)
        };
        let (unfinished, catalog) = begin();
        drop(catalog);
        drop(unfinished);
        assert_eq!(names(folder.path()), [""; 0]);

        fs::write(with_suffix(&name, "-wal"), "of a lost catalog").unwrap();
        let (unfinished, catalog) = begin();
        catalog.close();
        unfinished.finish().unwrap();
        drop(catalog);
        assert_eq!(names(folder.path()), ["catalog.db"]);
        SqliteCatalog::open(&name).unwrap();

        let unfinished = UnfinishedCatalog::new(&name);
        fs::write(unfinished.path(), "complete").unwrap();
        assert!(unfinished.finish().unwrap_err().to_string().contains("stop all API servers"));
        assert_eq!(fs::read(with_suffix(&name, SUFFIX)).unwrap(), b"complete");
    }
}
