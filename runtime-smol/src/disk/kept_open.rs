//! Keeps small blobs open that were read recently, so that the next reader need not find and parse their files again.
//! We keep the description of each blob, and its body if that is short. A longer body is read from the file, and
//! verified, each time.
//!
//! Code that changes a file calls [`KeptOpen::forget`] before it reports the change. If another program changes a file,
//! we notice that within a second. A file that was removed, replaced or written to is no longer handed out.

use std::num::NonZeroUsize;
use std::sync::atomic::{AtomicU64, Ordering};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::{Duration, Instant};

use lru::LruCache;
use rustix::process::{Resource, getrlimit};

use super::reader::{Described, HELD_BODY_BYTES_MAX};
use crate::base::machine::Machine;

/// The most memory for the bodies of the files that are kept open. It is lower on a small machine. We also use at most a
/// sixteenth of the files that the process may open.
const MOST_BYTES: usize = 32 << 20;

/// How often we check whether another program has changed a file. That costs more than everything else here.
const LOOK_EVERY: Duration = if cfg!(test) { Duration::ZERO } else { Duration::from_secs(1) };

/// The open files. The one that was read last is at the front.
pub(super) struct KeptOpen {
    /// The key is the name of the file, which is unique across all folders.
    blobs: Mutex<LruCache<String, Kept>>,
    /// How often any file was forgotten.
    changes: AtomicU64,
}

#[derive(Clone)]
struct Kept {
    blob: Arc<Described>,
    /// When we last saw that the file still exists and is unchanged.
    seen_at: Instant,
}

/// How often any file had been forgotten when a reader started to look for its file.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) struct Seen(u64);

impl KeptOpen {
    pub(super) fn new() -> Self {
        let files = getrlimit(Resource::Nofile).current.unwrap_or(u64::MAX);
        let fitting = (Machine::this().memory_share(128, 0..=MOST_BYTES) / HELD_BODY_BYTES_MAX) as u64;
        let most =
            usize::try_from(fitting.min(files / 16)).ok().and_then(NonZeroUsize::new).unwrap_or(NonZeroUsize::MIN);
        Self { blobs: Mutex::new(LruCache::new(most)), changes: AtomicU64::new(0) }
    }

    /// Returns the blob in this file, if we keep it open and the file still exists and is unchanged.
    pub(super) fn get(&self, file: &str) -> Option<Arc<Described>> {
        let now = Instant::now();
        let Kept { blob, seen_at } = self.blobs().get(file).cloned()?;
        if now.saturating_duration_since(seen_at) < LOOK_EVERY {
            return Some(blob);
        }
        if !blob.is_as_it_was() {
            self.forget(file);
            return None;
        }
        if let Some(kept) = self.blobs().get_mut(file) {
            kept.seen_at = now;
        }
        Some(blob)
    }

    /// Call this before you look for a file that you may then want to [`keep`](Self::keep).
    pub(super) fn seen(&self) -> Seen {
        Seen(self.changes.load(Ordering::SeqCst))
    }

    /// Keeps a blob open, unless its file may have changed since we looked for it.
    pub(super) fn keep(&self, seen: Seen, file: &str, blob: &Arc<Described>) {
        let kept = Kept { blob: Arc::clone(blob), seen_at: Instant::now() };
        let mut blobs = self.blobs();
        // Check this under the lock: `forget` counts first and then takes the lock.
        let dropped = (seen == self.seen()).then(|| blobs.push(file.to_owned(), kept));
        drop(blobs);
        // Close the file outside the lock.
        drop(dropped);
    }

    /// Call this when the file has been replaced, removed or changed.
    pub(super) fn forget(&self, file: &str) {
        self.changes.fetch_add(1, Ordering::SeqCst);
        let forgotten = self.blobs().pop(file);
        drop(forgotten);
    }

    fn blobs(&self) -> MutexGuard<'_, LruCache<String, Kept>> {
        self.blobs.lock().unwrap_or_else(PoisonError::into_inner)
    }
}
