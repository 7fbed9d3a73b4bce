//! A cache of reads since the last write to the catalog. Until the next write, the same question has the same answer.

use std::io;
use std::num::NonZeroUsize;
use std::path::Path;
use std::sync::{Mutex, MutexGuard, PoisonError};

use lode_core::catalog::{BucketSettings, CatalogAnswer, CatalogRequest, Found};
use lode_core::object::{Bucket, ObjectPath};
use lru::LruCache;

use super::changes::{Changes, Moment};

/// Number of keys whose current version is cached. Each entry takes some hundred bytes, and 4 KiB at most.
const KEYS: NonZeroUsize = NonZeroUsize::new(4096).unwrap();

/// Number of buckets whose settings are cached. Every PUT reads them, and many begin between two commits.
const BUCKETS: NonZeroUsize = NonZeroUsize::new(16).unwrap();

/// The current versions of the most recently read keys, and the settings of some buckets.
#[derive(Debug)]
pub(super) struct Remembered {
    changes: Changes,
    answers: Mutex<Answers>,
}

#[derive(Debug)]
struct Answers {
    /// The state of the catalog for which all cached answers are valid.
    at: Option<Moment>,
    by_key: LruCache<ObjectPath, Option<Found>>,
    by_bucket: LruCache<Bucket, Option<BucketSettings>>,
}

impl Remembered {
    /// Creates an empty cache for the catalog at `path`, which must be open already and must stay open.
    pub(super) fn new(path: &Path) -> io::Result<Self> {
        let answers = Mutex::new(Answers { at: None, by_key: LruCache::new(KEYS), by_bucket: LruCache::new(BUCKETS) });
        Ok(Self { changes: Changes::of(path)?, answers })
    }

    /// Answers from the cache, or calls `read` and caches its answer.
    pub(super) fn or_read<E>(
        &self,
        request: &CatalogRequest,
        read: impl FnOnce() -> Result<CatalogAnswer, E>,
    ) -> Result<CatalogAnswer, E> {
        if !matches!(
            request,
            CatalogRequest::Read { version: None, .. }
                | CatalogRequest::DescribeBuckets { bucket: Some(_) }
                | CatalogRequest::BucketConfiguration { .. }
        ) {
            return read();
        }
        let before = self.changes.now();
        if let Some(answer) = before.and_then(|now| self.answers().find(now, request)) {
            return Ok(answer);
        }
        let answer = read()?;
        // If there was a write meanwhile, no later request finds the catalog in this state again.
        if let Some(now) = before {
            self.answers().note(now, request, &answer);
        }
        Ok(answer)
    }

    fn answers(&self) -> MutexGuard<'_, Answers> {
        self.answers.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

impl Answers {
    fn find(&mut self, now: Moment, request: &CatalogRequest) -> Option<CatalogAnswer> {
        if self.at != Some(now) {
            return None;
        }
        if let CatalogRequest::Read { path, .. } = request {
            return self.by_key.get(path).cloned().map(CatalogAnswer::Found);
        }
        if let CatalogRequest::DescribeBuckets { bucket: Some(bucket) } = request {
            let records = self.by_bucket.get(bucket)?.iter().map(|settings| settings.record.clone());
            return Some(CatalogAnswer::BucketRecords(records.collect()));
        }
        let CatalogRequest::BucketConfiguration { bucket } = request else { return None };
        self.by_bucket.get(bucket).cloned().map(CatalogAnswer::BucketSettings)
    }

    fn note(&mut self, now: Moment, request: &CatalogRequest, answer: &CatalogAnswer) {
        if self.at != Some(now) {
            self.by_key.clear();
            self.by_bucket.clear();
            self.at = Some(now);
        }
        if let (CatalogRequest::Read { path, .. }, CatalogAnswer::Found(found)) = (request, answer) {
            self.by_key.put(path.clone(), found.clone());
        }
        if let (CatalogRequest::BucketConfiguration { bucket }, CatalogAnswer::BucketSettings(settings)) =
            (request, answer)
        {
            self.by_bucket.put(bucket.clone(), settings.clone());
        }
    }
}
