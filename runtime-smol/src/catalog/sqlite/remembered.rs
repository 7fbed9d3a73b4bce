//! A cache of reads since the last write to the catalog. Until the next write, the same question has the same answer.

use std::io;
use std::num::NonZeroUsize;
use std::path::Path;
use std::sync::{Mutex, MutexGuard, PoisonError};

use lode_core::catalog::interface::{Answer, BucketAnswer, BucketRequest, Request, VersionAnswer, VersionRequest};
use lode_core::catalog::{BucketSettings, Found};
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
        Ok(Self { changes: Changes::watch(path)?, answers })
    }

    /// Answers from the cache, or calls `read` and caches its answer.
    pub(super) fn or_read<E>(&self, request: &Request, read: impl FnOnce() -> Result<Answer, E>) -> Result<Answer, E> {
        if !matches!(
            request,
            Request::Version(VersionRequest::Read { version: None, .. })
                | Request::Bucket(BucketRequest::Describe { bucket: Some(_) } | BucketRequest::Configuration { .. })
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
    fn find(&mut self, now: Moment, request: &Request) -> Option<Answer> {
        if self.at != Some(now) {
            return None;
        }
        if let Request::Version(VersionRequest::Read { path, .. }) = request {
            return self.by_key.get(path).cloned().map(VersionAnswer::Found).map(Answer::Version);
        }
        if let Request::Bucket(BucketRequest::Describe { bucket: Some(bucket) }) = request {
            let records = self.by_bucket.get(bucket)?.iter().map(|settings| settings.record.clone());
            return Some(Answer::Bucket(BucketAnswer::Records(records.collect())));
        }
        let Request::Bucket(BucketRequest::Configuration { bucket }) = request else { return None };
        self.by_bucket.get(bucket).cloned().map(BucketAnswer::Settings).map(Answer::Bucket)
    }

    fn note(&mut self, now: Moment, request: &Request, answer: &Answer) {
        if self.at != Some(now) {
            self.by_key.clear();
            self.by_bucket.clear();
            self.at = Some(now);
        }
        if let (Request::Version(VersionRequest::Read { path, .. }), Answer::Version(VersionAnswer::Found(found))) =
            (request, answer)
        {
            self.by_key.put(path.clone(), found.clone());
        }
        if let (
            Request::Bucket(BucketRequest::Configuration { bucket }),
            Answer::Bucket(BucketAnswer::Settings(settings)),
        ) = (request, answer)
        {
            self.by_bucket.put(bucket.clone(), settings.clone());
        }
    }
}
