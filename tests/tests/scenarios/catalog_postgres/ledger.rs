//! A load of commits that records every answer and compares them with the final state of the catalog.

use std::collections::BTreeMap;
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};
use std::sync::{Arc, Mutex, PoisonError};
use std::time::{Duration, Instant};

use lode_core::catalog::CatalogFailure;
use lode_core::catalog::interface::{Answer, BucketRequest, ListAnswer, ListRequest, Request, VersionAnswer};
use lode_core::object::{BlobId, ObjectPath, Retention, Version};
use lode_smol::catalog::{Catalog as _, PostgresCatalog};

use super::{blob, commit, connect, path};

const WRITERS: u64 = 24;
/// Fewer keys than writers, so that writers compete.
const KEYS: u64 = 6;

/// The writers, and the outcome of each commit.
pub(crate) struct Load {
    stop: Arc<AtomicBool>,
    written: Arc<AtomicU64>,
    writers: Vec<std::thread::JoinHandle<()>>,
    entries: Arc<Mutex<Vec<Entry>>>,
}

#[derive(Debug, Clone)]
pub(crate) struct Entry {
    pub(crate) path: ObjectPath,
    pub(crate) blob: BlobId,
    pub(crate) began: Instant,
    pub(crate) ended: Instant,
    pub(crate) outcome: Result<Answer, CatalogFailure>,
}

impl Load {
    /// Starts the writers, which use two catalogs on this database.
    pub(crate) fn start(database: &str) -> Self {
        let catalogs = [Arc::new(connect(database)), Arc::new(connect(database))];
        let all = Request::Bucket(BucketRequest::CreateOrUpdate {
            bucket: path("a").bucket,
            retention: Retention::Unlimited,
        });
        assert_eq!(smol::block_on(catalogs[0].execute(all)), Ok(Answer::Done));
        let (stop, written) = (Arc::new(AtomicBool::new(false)), Arc::new(AtomicU64::new(0)));
        let entries = Arc::new(Mutex::new(Vec::new()));
        let writer = |number: u64| {
            let catalog = Arc::clone(&catalogs[usize::from(number.is_multiple_of(2))]);
            let (stop, written, entries) = (Arc::clone(&stop), Arc::clone(&written), Arc::clone(&entries));
            std::thread::spawn(move || {
                for count in 0.. {
                    if stop.load(Ordering::Relaxed) {
                        return;
                    }
                    let entry = write(&catalog, number, count);
                    written.fetch_add(u64::from(entry.outcome.is_ok()), Ordering::Relaxed);
                    entries.lock().unwrap_or_else(PoisonError::into_inner).push(entry);
                }
            })
        };
        let writers = (0..WRITERS).map(writer).collect();
        Self { stop, written, writers, entries }
    }

    /// Waits until `more` further commits are answered.
    pub(crate) fn wait_for(&self, more: u64) {
        let goal = self.written.load(Ordering::Relaxed) + more;
        lode_tests::base::wait::until_true(lode_tests::base::wait::LIMIT, "commits are answered", || {
            self.written.load(Ordering::Relaxed) >= goal
        });
    }

    /// Ends the load. Returns all commits with their answers.
    pub(crate) fn finish(mut self) -> Vec<Entry> {
        self.stop.store(true, Ordering::Relaxed);
        for writer in std::mem::take(&mut self.writers) {
            writer.join().expect("a writer does not panic");
        }
        std::mem::take(&mut *self.entries.lock().unwrap_or_else(PoisonError::into_inner))
    }
}

impl Drop for Load {
    /// Stops the writers also if a test fails. Otherwise they would write to the server of the next test, which has the
    /// same port.
    fn drop(&mut self) {
        self.stop.store(true, Ordering::Relaxed);
        for writer in std::mem::take(&mut self.writers) {
            let _ = writer.join();
        }
    }
}

fn write(catalog: &PostgresCatalog, writer: u64, count: u64) -> Entry {
    let (path, blob) = (path(&format!("key-{}", writer % KEYS)), blob(writer + 1, count));
    let began = Instant::now();
    let outcome = smol::block_on(catalog.execute(commit(&path, blob, &[])));
    let failed = outcome.is_err();
    let entry = Entry { path, blob, began, ended: Instant::now(), outcome };
    if failed {
        std::thread::sleep(Duration::from_millis(5));
    }
    entry
}

/// Checks that each acknowledged commit exists exactly once, that no refused commit exists, and that no version number
/// is missing. Returns how many commits had an unknown outcome.
pub(crate) fn balance(database: &str, entries: &[Entry]) -> usize {
    let catalog = connect(database);
    let mut there: BTreeMap<BlobId, (ObjectPath, Version)> = BTreeMap::new();
    for key in 0..KEYS {
        let path = path(&format!("key-{key}"));
        let everything =
            Request::List(ListRequest::VersionsOfKey { path: path.clone(), before: None, limit: usize::MAX });
        let answer = smol::block_on(catalog.execute(everything));
        let Ok(Answer::List(ListAnswer::VersionsOfKey(records))) = answer else { panic!("{answer:?}") };
        let numbers: Vec<u64> = records.iter().rev().map(|record| record.version.number()).collect();
        assert!(numbers.iter().copied().eq(1..=numbers.len() as u64), "a number of {path} is left out: {numbers:?}");
        for record in records {
            let twice = there.insert(record.blob, (path.clone(), record.version));
            assert_eq!(twice, None, "{:?} is there twice", record.blob);
        }
    }
    let (mut accounted_for, mut unknown) = (0, 0);
    for entry in entries {
        let found = there.get(&entry.blob);
        match &entry.outcome {
            Ok(Answer::Version(VersionAnswer::Written(written))) => {
                assert_eq!(found, Some(&(entry.path.clone(), written.version)), "{entry:?}");
            }
            Err(CatalogFailure::Unavailable { .. } | CatalogFailure::Full { .. }) => {
                assert_eq!(found, None, "{entry:?}")
            }
            Err(CatalogFailure::Unknown { .. }) => unknown += 1,
            Ok(_) => panic!("{entry:?}"),
        }
        accounted_for += usize::from(found.is_some());
    }
    assert_eq!(accounted_for, there.len(), "nothing is there that nobody wrote");
    unknown
}
