//! Reads a bucket's listing one object key at a time. The *history* of a key is the list of its versions, oldest first.

use alloc::collections::{BTreeSet, VecDeque};
use alloc::string::String;
use alloc::vec::Vec;

use crate::s3::client::{Cursor, Error, Listed, Remote};

/// The most versions that S3 returns in one page.
pub(super) const PAGE_SIZE: usize = 1000;

/// S3 can only list by prefix. The first page for a single key is short, because longer keys with that prefix would fill the rest.
const FIRST_PAGE_SIZE: usize = 4;

/// How often a history of several pages is read again before the last result is accepted.
const MAX_REREADS: usize = 4;

/// How much a listing is asked to say about each version.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Detail {
    Basic,
    /// It also asks for the tags, the lock and the encryption. Only Lode and MinIO provide them.
    WithAttributes,
}

/// Is asked about each version of a key, newest first. The first version that it accepts is the last one that is read.
type StopAt<'a> = dyn Fn(&Listed) -> bool + Sync + 'a;

/// The versions below a prefix, in the store's order: by key, and within a key newest first.
struct Pages<'a> {
    bucket: &'a Remote,
    prefix: &'a str,
    detail: Detail,
    page_size: usize,
    /// What is left of the current page.
    versions: VecDeque<Listed>,
    next: Option<Cursor>,
    pages_read: u64,
    /// The cursor after page 1, 2, 4, 8 and so on. A faulty listing that loops returns to it, whatever the length of the loop.
    loop_checkpoint: Option<Cursor>,
}

/// The histories of all keys below a prefix. Only one page and one history are in memory at a time.
pub(super) struct Histories<'a> {
    pages: Pages<'a>,
    greatest_key: String,
    /// Whether a key has arrived out of order. Stores that keep directories list `a/b` before `a.b`. If this is set for the
    /// source, an import's comparison does not fail for keys that the listing seemed to lack.
    pub(super) is_unordered: bool,
}

impl<'a> Pages<'a> {
    const fn new(bucket: &'a Remote, prefix: &'a str, detail: Detail, page_size: usize) -> Self {
        Self {
            bucket,
            prefix,
            detail,
            page_size,
            versions: VecDeque::new(),
            next: None,
            pages_read: 0,
            loop_checkpoint: None,
        }
    }

    const fn has_more_pages(&self) -> bool {
        self.pages_read == 0 || self.next.is_some()
    }

    /// Returns the key of the next version, or `None` at the end of the listing.
    async fn peek(&mut self) -> Result<Option<&str>, Error> {
        // A page may be empty without being the last one.
        while self.versions.is_empty() && self.has_more_pages() {
            let with_attributes = self.detail == Detail::WithAttributes;
            let page = self.bucket.list(self.prefix, self.next.as_ref(), self.page_size, with_attributes).await?;
            if page.next.is_some() && page.next == self.loop_checkpoint {
                return Err(Error::broken("the listing repeats its pages"));
            }
            self.versions = page.versions.into();
            self.next = page.next;
            self.pages_read += 1;
            self.page_size = PAGE_SIZE.min(self.page_size * 16);
            if self.pages_read.is_power_of_two() {
                self.loop_checkpoint.clone_from(&self.next);
            }
        }
        Ok(self.versions.front().map(|version| version.key.as_str()))
    }

    /// Takes the next versions as long as they belong to `key`, and returns them oldest first.
    async fn take(&mut self, key: &str, stop_at: &StopAt<'_>) -> Result<Vec<Listed>, Error> {
        let mut history = Vec::new();
        let mut seen_ids = BTreeSet::new();
        while !history.last().is_some_and(stop_at) && self.peek().await? == Some(key) {
            // If the last version of a page is removed meanwhile, a store lists the key from its beginning again.
            if let Some(version) = self.versions.pop_front()
                && seen_ids.insert(version.id.clone())
            {
                history.push(version);
            }
        }
        history.reverse();
        Ok(history)
    }
}

impl<'a> Histories<'a> {
    /// With `after`, the listing resumes after that key.
    pub(super) fn new(bucket: &'a Remote, prefix: &'a str, after: Option<&str>) -> Self {
        let mut pages = Pages::new(bucket, prefix, Detail::WithAttributes, PAGE_SIZE);
        pages.next = after.map(|key| bucket.cursor_after(key));
        Self { pages, greatest_key: after.unwrap_or_default().into(), is_unordered: false }
    }

    pub(super) const fn pages_read(&self) -> u64 {
        self.pages.pages_read
    }

    /// Returns the next key, or `None` at the end of the listing.
    pub(super) async fn peek(&mut self) -> Result<Option<&str>, Error> {
        self.pages.peek().await
    }

    /// Takes the history of `key` if that is the next key. Otherwise the result is empty.
    pub(super) async fn take(&mut self, key: &str) -> Result<Vec<Listed>, Error> {
        let pages_before = self.pages_read();
        let history = self.pages.take(key, &|_| false).await?;
        if history.is_empty() {
            return Ok(history);
        }
        if key > self.greatest_key.as_str() {
            self.greatest_key = key.into();
        } else {
            self.is_unordered = true;
        }
        let is_from_one_page = pages_before == self.pages_read();
        // In a bucket that never had versioning, each key has only one version.
        if is_from_one_page || self.pages.bucket.versioning.is_none() {
            return Ok(history);
        }
        // A write between two pages can leave a hole in the history. Versions can only be appended at the target, so one that is
        // missed now could never be copied later.
        let reread = read_history(self.pages.bucket, key, Detail::WithAttributes, &|_| false).await?;
        Ok(if reread.is_empty() { history } else { reread })
    }
}

/// Reads the history of one key, from its newest version back to the first one that `stop_at` accepts.
pub(super) async fn read_history(
    bucket: &Remote,
    key: &str,
    detail: Detail,
    stop_at: &StopAt<'_>,
) -> Result<Vec<Listed>, Error> {
    let mut pages = Pages::new(bucket, key, detail, FIRST_PAGE_SIZE);
    let mut history = pages.take(key, stop_at).await?;
    // Only a single page is consistent. A history of several pages is trusted once a second reading has the same oldest versions.
    // Newer ones may have been added in between.
    for _ in 0..MAX_REREADS {
        if pages.pages_read == 1 {
            return Ok(history);
        }
        let page_size = PAGE_SIZE.min(history.len() * 2 + FIRST_PAGE_SIZE);
        pages = Pages::new(bucket, key, detail, page_size);
        let reread = pages.take(key, stop_at).await?;
        if starts_with_same_ids(&reread, &history) {
            return Ok(reread);
        }
        history = reread;
    }
    Ok(history)
}

/// Reads the newest version of a key, which may be a delete marker.
pub(super) async fn latest_version(bucket: &Remote, key: &str) -> Result<Option<Listed>, Error> {
    let mut history = read_history(bucket, key, Detail::Basic, &|_| true).await?;
    Ok(history.pop())
}

/// Whether a plain GET of the key would find an object.
pub(super) fn has_current_object(history: &[Listed]) -> bool {
    history.last().is_some_and(|latest| !latest.is_marker)
}

fn starts_with_same_ids(history: &[Listed], beginning: &[Listed]) -> bool {
    history.len() >= beginning.len() && history.iter().zip(beginning).all(|(one, other)| one.id == other.id)
}
