//! Something that is made from files, and anew when they change.

use std::fmt::Display;
use std::fs;
use std::os::unix::fs::MetadataExt as _;
use std::path::{Path, PathBuf};
use std::sync::{Arc, Mutex, PoisonError};
use std::time::{Duration, Instant};

/// How often to check whether the files have changed.
const LOOK_EVERY: Duration = Duration::from_secs(5);

/// When [`read_again`] was last called.
static ASKED: Mutex<Option<Instant>> = Mutex::new(None);

/// Has the next connections look at the files of all certificates and CAs, without the usual delay of five seconds.
pub fn read_again() {
    *ASKED.lock().unwrap_or_else(PoisonError::into_inner) = Some(Instant::now());
}

/// The last thing that could be made from the files.
#[derive(Debug)]
pub(super) struct Reread<T> {
    files: Vec<PathBuf>,
    current: Mutex<Current<T>>,
}

#[derive(Debug)]
struct Current<T> {
    made: Arc<T>,
    /// The files that were last read, even if they could not be used.
    stamps: Vec<Option<Stamp>>,
    /// Whether they could not be used. They are tried again, because a certificate can become valid.
    is_refused: bool,
    looked: Instant,
}

/// When a file was changed, in seconds and nanoseconds. Unlike the time of modification, this also changes with the
/// owner and the mode, so that a file that could not be read is tried again.
type Stamp = (i64, i64);

impl<T> Reread<T> {
    /// Makes it for the first time.
    pub(super) fn new<E>(files: Vec<PathBuf>, make: impl FnOnce() -> Result<Arc<T>, E>) -> Result<Self, E> {
        let stamps = stamps(&files);
        let current = Mutex::new(Current { made: make()?, stamps, is_refused: false, looked: Instant::now() });
        Ok(Self { files, current })
    }

    /// What the files contain now, if that can be used.
    pub(super) fn current<E: Display>(&self, make: impl FnOnce() -> Result<Arc<T>, E>) -> Arc<T> {
        let mut current = self.current.lock().unwrap_or_else(PoisonError::into_inner);
        if current.looked.elapsed() >= LOOK_EVERY
            || *ASKED.lock().unwrap_or_else(PoisonError::into_inner) > Some(current.looked)
        {
            current.looked = Instant::now();
            self.look(&mut current, make);
        }
        Arc::clone(&current.made)
    }

    /// Like [`current`](Self::current), but always looks at the files.
    #[cfg(test)]
    pub(super) fn look_now<E: Display>(&self, make: impl FnOnce() -> Result<Arc<T>, E>) -> Arc<T> {
        let mut current = self.current.lock().unwrap();
        self.look(&mut current, make);
        Arc::clone(&current.made)
    }

    fn look<E: Display>(&self, current: &mut Current<T>, make: impl FnOnce() -> Result<Arc<T>, E>) {
        let stamps = stamps(&self.files);
        let has_changed = stamps != current.stamps;
        if !has_changed && !current.is_refused {
            return;
        }
        current.stamps = stamps;
        let file = self.files.first().map(|file| file.display().to_string()).unwrap_or_default();
        let made = make();
        current.is_refused = made.is_err();
        match made {
            Ok(made) => {
                current.made = made;
                tracing::info!(file, "new connections use the changed certificate");
            }
            // Perhaps only one of the files has been replaced so far.
            Err(error) if has_changed => {
                tracing::warn!(%error, "the certificate has changed; the previous one is still used");
            }
            Err(_) => {}
        }
    }
}

fn stamps(files: &[PathBuf]) -> Vec<Option<Stamp>> {
    files.iter().map(|file| stamp(file)).collect()
}

fn stamp(file: &Path) -> Option<Stamp> {
    let known = fs::metadata(file).ok()?;
    Some((known.ctime(), known.ctime_nsec()))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn what_was_refused_is_tried_again() {
        let folder = tempfile::tempdir().unwrap();
        let file = folder.path().join("certificate");
        let reread = Reread::new(vec![file.clone()], || Ok::<_, &str>(Arc::new(1))).unwrap();
        fs::write(&file, "valid from tomorrow").unwrap();
        assert_eq!(*reread.look_now(|| Err("too early")), 1);
        assert_eq!(*reread.look_now(|| Ok::<_, &str>(Arc::new(2))), 2);
        assert_eq!(*reread.look_now(|| Ok::<_, &str>(Arc::new(3))), 2, "the file has not changed");
    }
}
