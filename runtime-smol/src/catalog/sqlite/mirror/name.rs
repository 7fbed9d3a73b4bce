//! The names under which SQLite opens mirrors.

use std::fs::File;
use std::io;
use std::path::{Path, PathBuf};
use std::sync::atomic::{AtomicU64, Ordering};
use std::sync::{Arc, Mutex, PoisonError, Weak};

use lode_core::catalog::mirror::MirrorStatus;

use super::file::{Health, Provider};

/// Nothing can exist below this path. So code that takes the name for a file finds none, and never waits for a disk.
const PREFIX: &str = "/dev/null/mirror-";

static REGISTERED: Mutex<Vec<Weak<Registration>>> = Mutex::new(Vec::new());

/// A mirror that SQLite can open, for as long as a clone of this exists.
#[derive(Clone)]
pub struct MirroredFile(Arc<Registration>);

struct Registration {
    name: PathBuf,
    shown_path: PathBuf,
    provider: Box<dyn Provider>,
}

impl MirroredFile {
    pub(super) fn register(provider: Box<dyn Provider>, shown_path: &Path) -> Self {
        static COUNT: AtomicU64 = AtomicU64::new(0);
        let name = format!("{PREFIX}{}", COUNT.fetch_add(1, Ordering::Relaxed)).into();
        let registration = Arc::new(Registration { name, shown_path: shown_path.to_owned(), provider });
        let mut registered = REGISTERED.lock().unwrap_or_else(PoisonError::into_inner);
        registered.retain(|other| other.strong_count() > 0);
        registered.push(Arc::downgrade(&registration));
        Self(registration)
    }

    /// Pass this wherever [`SqliteCatalog`](crate::catalog::sqlite::SqliteCatalog) takes the path of a catalog.
    #[must_use]
    pub fn name(&self) -> &Path {
        &self.0.name
    }

    /// The path by which the operator knows the catalog. The backup before a migration is made beside it.
    pub(in crate::catalog::sqlite) fn shown_path(&self) -> &Path {
        &self.0.shown_path
    }

    pub(in crate::catalog::sqlite) fn health(&self) -> Health {
        self.provider().health()
    }

    pub(in crate::catalog::sqlite) fn status(&self) -> Option<MirrorStatus> {
        self.provider().status()
    }

    /// Reads all members, and repairs what it can. Returns whether each page is intact on at least one of them.
    pub(in crate::catalog::sqlite) fn scrub(&self) -> io::Result<bool> {
        self.provider().scrub().map_err(io::Error::other)
    }

    /// The file in memory that takes the place of SQLite's `-shm` file.
    pub(in crate::catalog::sqlite) fn index_file(&self) -> io::Result<File> {
        self.provider().index().file().try_clone()
    }

    pub(super) fn provider(&self) -> &dyn Provider {
        &*self.0.provider
    }
}

/// Whether this is the name of a mirror, or of a file that SQLite would keep beside one.
pub(super) fn is_reserved(path: &Path) -> bool {
    path.as_os_str().as_encoded_bytes().starts_with(PREFIX.as_bytes())
}

/// The mirror with this name. Returns `None` for the path of an ordinary catalog.
pub(in crate::catalog::sqlite) fn at(path: &Path) -> Option<MirroredFile> {
    if !is_reserved(path) {
        return None;
    }
    // The list is copied, because dropping the last clone of another mirror stops it, which takes a while.
    let registered = REGISTERED.lock().unwrap_or_else(PoisonError::into_inner).clone();
    let mut all = registered.iter().filter_map(Weak::upgrade);
    all.find(|registration| registration.name.as_os_str() == path.as_os_str()).map(MirroredFile)
}
