//! Reads listings key by key. A *history* is the versions of one key, oldest first.

use alloc::collections::{BTreeSet, VecDeque};
use alloc::string::String;
use alloc::vec::Vec;

use crate::s3::client::{Cursor, Error, Listed, Remote};

pub(super) const PAGE: usize = 1000;

/// The first page for one key is short, because longer keys with that beginning fill the rest.
const FIRST_PAGE: usize = 4;

/// The versions below a prefix, as the store sends them.
struct Pages<'a> {
    bucket: &'a Remote,
    prefix: &'a str,
    with_attributes: bool,
    limit: usize,
    versions: VecDeque<Listed>,
    next: Option<Cursor>,
    count: u64,
    /// The cursor after page 1, 2, 4, 8 … A listing that goes round in a circle comes back to it.
    landmark: Option<Cursor>,
}

/// The histories below a prefix. Memory holds one page and one history.
pub(super) struct Histories<'a> {
    pages: Pages<'a>,
    /// The greatest key so far.
    greatest: String,
    /// Stores that keep folders list `a/b` before `a.b`.
    pub(super) is_unordered: bool,
}

impl<'a> Pages<'a> {
    const fn new(bucket: &'a Remote, prefix: &'a str, with_attributes: bool, limit: usize) -> Self {
        Self { bucket, prefix, with_attributes, limit, versions: VecDeque::new(), next: None, count: 0, landmark: None }
    }

    async fn peek(&mut self) -> Result<Option<&str>, Error> {
        while self.versions.is_empty() && (self.count == 0 || self.next.is_some()) {
            let page = self.bucket.list(self.prefix, self.next.as_ref(), self.limit, self.with_attributes).await?;
            if page.next.is_some() && page.next == self.landmark {
                return Err(Error::broken("the listing repeats its pages"));
            }
            (self.versions, self.next) = (page.versions.into(), page.next);
            (self.count, self.limit) = (self.count + 1, PAGE.min(self.limit * 16));
            if self.count.is_power_of_two() {
                self.landmark.clone_from(&self.next);
            }
        }
        Ok(self.versions.front().map(|version| version.key.as_str()))
    }

    /// Takes the versions of `key`, back to the first that `is_enough`.
    async fn take(&mut self, key: &str, is_enough: &(dyn Fn(&Listed) -> bool + Sync)) -> Result<Vec<Listed>, Error> {
        let (mut history, mut ids) = (Vec::new(), BTreeSet::new());
        while !history.last().is_some_and(is_enough) && self.peek().await? == Some(key) {
            // A store begins the key anew if the last version of a page is removed.
            history.extend(self.versions.pop_front().filter(|version| ids.insert(version.id.clone())));
        }
        history.reverse();
        Ok(history)
    }
}

impl<'a> Histories<'a> {
    pub(super) fn new(bucket: &'a Remote, prefix: &'a str, after: Option<&str>) -> Self {
        let pages = Pages { next: after.map(|key| bucket.cursor_after(key)), ..Pages::new(bucket, prefix, true, PAGE) };
        Self { pages, greatest: after.unwrap_or_default().into(), is_unordered: false }
    }

    pub(super) const fn pages_read(&self) -> u64 {
        self.pages.count
    }

    /// The next key.
    pub(super) async fn peek(&mut self) -> Result<Option<&str>, Error> {
        self.pages.peek().await
    }

    /// The history of `key`. It is empty unless that is the next key.
    pub(super) async fn take(&mut self, key: &str) -> Result<Vec<Listed>, Error> {
        let page = self.pages.count;
        let found = self.pages.take(key, &|_| false).await?;
        if found.is_empty() {
            return Ok(found);
        }
        if key > self.greatest.as_str() {
            self.greatest = key.into();
        } else {
            self.is_unordered = true;
        }
        // Writes between two pages can tear a history, and a version that is left out cannot be put in later.
        if page == self.pages.count || self.pages.bucket.versioning.is_none() {
            return Ok(found);
        }
        let again = history(self.pages.bucket, key, true, &|_| false).await?;
        Ok(if again.is_empty() { found } else { again })
    }
}

/// Reads the history of one key, back to the first version that `is_enough`.
pub(super) async fn history(
    bucket: &Remote,
    key: &str,
    with_attributes: bool,
    is_enough: &(dyn Fn(&Listed) -> bool + Sync),
) -> Result<Vec<Listed>, Error> {
    let mut pages = Pages::new(bucket, key, with_attributes, FIRST_PAGE);
    let mut found = pages.take(key, is_enough).await?;
    // A history of several pages counts once the next reading has all of it at its beginning.
    for _ in 0..4 {
        if pages.count == 1 {
            return Ok(found);
        }
        pages = Pages::new(bucket, key, with_attributes, PAGE.min(found.len() * 2 + FIRST_PAGE));
        let again = pages.take(key, is_enough).await?;
        if again.iter().map(|version| &version.id).take(found.len()).eq(found.iter().map(|version| &version.id)) {
            return Ok(again);
        }
        found = again;
    }
    Ok(found)
}
