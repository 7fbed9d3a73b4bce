//! Builds one page of a listing of objects, and decides which object keys must be read for it.
//!
//! Every catalog implementation can read a range of keys in order. It asks [`Listing`] which range to read next, and passes the
//! rows back, until the page is complete.
//!
//! If the query has a delimiter, all keys that are equal up to the delimiter are *folded* into one entry, which S3 calls a common
//! prefix. The next range then begins after all of those keys, so that most of them are never read.

pub(super) mod content;

use alloc::string::String;
use alloc::vec::Vec;
use core::ops::Bound;

use self::content::ListedContent;
use super::record::{Stored, VersionRecord};
use crate::base::checksum::Checksum;
use crate::base::time::WallTime;
use crate::object::etag::s3::S3ETag;
use crate::object::s3_properties::storage_class;
use crate::object::{Bucket, Key, Properties, Version, after_all_with};

/// Maximum number of objects and prefixes on one page.
pub const MAX_PAGE: usize = 1000;

/// Which objects to list.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct ListQuery {
    pub bucket: Bucket,
    /// Only keys that begin with this text.
    pub prefix: String,
    /// Keys that contain this text after the prefix are folded into one entry, which ends with the first occurrence of the text.
    /// It must not be empty.
    pub delimiter: Option<String>,
    /// Only entries after this one. If it is a folded prefix, all keys that begin with it are skipped too.
    pub after: Option<String>,
    /// Maximum number of keys and prefixes together. Clamped to 1 to [`MAX_PAGE`].
    pub limit: usize,
}

/// One page of a listing.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Page {
    /// Objects, in the order of their keys.
    pub objects: Vec<Listed>,
    /// Prefixes that stand for folded keys, in order.
    pub prefixes: Vec<String>,
    /// The value of `after` for the next page; `None` if this is the last one.
    pub next: Option<String>,
}

/// One page of a listing, with the further details that S3 shows for each object. In this file, *tagged* refers to the ETag, and
/// not to the tags of an object.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct TaggedPage {
    pub page: Page,
    /// The S3 ETag of each object on the page, in the same order.
    pub s3_tags: Vec<S3ETag>,
    /// The storage class of each object, in the same order.
    pub storage_classes: Vec<&'static str>,
}

/// An object with what the catalog has stored for S3 listings.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct TaggedRow {
    pub listed: Listed,
    /// The S3 ETag. `None` if none is stored, in which case the checksum serves as the ETag.
    pub s3_tag: Option<S3ETag>,
    pub storage_class: &'static str,
}

/// One object on a page.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Listed {
    pub key: Key,
    pub version: Version,
    pub size_bytes: u64,
    pub checksum: Checksum,
    /// When the object was written. For an imported or replicated object, this is the time at its source.
    pub written: WallTime,
}

impl TaggedRow {
    /// Returns the row for this version, and whether the version has an origin. `None` for a tombstone, which records a deletion
    /// and is not listed.
    pub(super) fn from_record(key: &Key, record: &VersionRecord) -> Option<(Self, bool)> {
        let Stored { size_bytes, checksum, ref metadata, .. } = *record.stored()?;
        let listed =
            Listed { key: key.clone(), version: record.version, size_bytes, checksum, written: record.modified() };
        let row = Self {
            listed,
            s3_tag: metadata.properties().s3_tag(),
            storage_class: storage_class(metadata.properties()),
        };
        let has_origin = record.property(Properties::ORIGIN).is_some();
        Some((row, has_origin))
    }
}

impl TaggedPage {
    /// Iterates over the objects, each with its size, ETag and storage class.
    pub fn contents(&self) -> impl Iterator<Item = (&Listed, ListedContent)> {
        let details = self.s3_tags.iter().zip(&self.storage_classes);
        self.page.objects.iter().zip(details).map(|(listed, (&s3_tag, &storage_class))| {
            (listed, ListedContent { size_bytes: listed.size_bytes, s3_tag, storage_class })
        })
    }
}

/// A range of keys to read, in order. Only keys whose current version is an object belong to it.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Scan {
    pub from: Bound<String>,
    /// The exclusive end of the range; `None` if it has no end.
    pub until: Option<String>,
    /// Maximum number of keys to read.
    pub most: usize,
}

/// What S3 listings need to know about an object in addition to [`Listed`].
#[derive(Debug, Clone, Copy)]
struct S3Details {
    s3_tag: S3ETag,
    storage_class: &'static str,
    has_origin: bool,
}

/// A page that is being built.
#[derive(Debug, Clone)]
pub struct Listing<'a> {
    query: &'a ListQuery,
    page: Page,
    /// One entry for each object on the page. It stays empty if the rows are added with [`read`](Self::read).
    s3_details: Vec<S3Details>,
    /// The last key or prefix on the page.
    last: Option<String>,
    /// Where to continue reading; `None` when the page is complete.
    from: Option<Bound<String>>,
    /// How many keys to read at a time if there is a delimiter. Rows that fall under a folded prefix are read in vain, so
    /// this starts small, and grows only while no row is wasted.
    batch_size: usize,
}

/// How many keys to read at first if there is a delimiter.
const FIRST_BATCH_SIZE: usize = 32;

impl<'a> Listing<'a> {
    /// Begins an empty page.
    #[must_use]
    pub fn new(query: &'a ListQuery) -> Self {
        Self {
            query,
            page: Page::default(),
            s3_details: Vec::new(),
            last: None,
            from: query.start(),
            batch_size: FIRST_BATCH_SIZE,
        }
    }

    /// The next range to read; `None` when the page is complete.
    #[must_use]
    pub fn scan(&self) -> Option<Scan> {
        let from = self.from.clone()?;
        // Reading one more than fits on the page shows whether there is another page.
        let mut most = self.free_entries() + 1;
        if self.query.delimiter.is_some() {
            most = most.min(self.batch_size);
        }
        Some(Scan { from, until: after_all_with(&self.query.prefix), most })
    }

    /// Adds the result of a scan: all keys in the range, or the first `scan.most` of them.
    pub fn read(&mut self, scan: &Scan, rows: Vec<Listed>) {
        self.read_rows(scan, rows.into_iter().map(|row| (row, None)));
    }

    /// Like [`read`](Self::read), but with what is stored for S3. Needed for
    /// [`tagged_page`](Self::tagged_page).
    pub fn read_tagged(&mut self, scan: &Scan, rows: Vec<TaggedRow>) {
        self.read_with_origins(scan, rows.into_iter().map(|row| (row, false)).collect());
    }

    /// Like [`read_tagged`](Self::read_tagged), but each row also says whether its object has an origin.
    /// Imports and replication need that to tell their copies from the objects that clients have written.
    #[doc(hidden)]
    pub fn read_with_origins(&mut self, scan: &Scan, rows: Vec<(TaggedRow, bool)>) {
        let rows = rows.into_iter().map(|(row, has_origin)| {
            let s3_tag = row.s3_tag.unwrap_or(S3ETag::Checksum(row.listed.checksum));
            let details = S3Details { s3_tag, storage_class: row.storage_class, has_origin };
            (row.listed, Some(details))
        });
        self.read_rows(scan, rows);
    }

    fn read_rows(&mut self, scan: &Scan, rows: impl ExactSizeIterator<Item = (Listed, Option<S3Details>)>) {
        let is_end_of_range = rows.len() < scan.most;
        let mut has_wasted_rows = false;
        for (row, details) in rows {
            if self.is_folded_already(&row.key) {
                has_wasted_rows = true;
                continue;
            }
            if self.free_entries() == 0 {
                // This row does not fit, so there is another page.
                self.page.next = self.last.take();
                self.from = None;
                return;
            }
            self.add(row, details);
        }
        self.batch_size = if has_wasted_rows { FIRST_BATCH_SIZE } else { self.batch_size.saturating_mul(2) };
        if is_end_of_range {
            self.from = None;
        }
    }

    /// The page. Call this when [`scan`](Self::scan) returns `None`.
    #[must_use]
    pub fn page(self) -> Page {
        self.page
    }

    /// The page with the S3 ETags of its objects. Each object must have been added with
    /// [`read_tagged`](Self::read_tagged).
    #[must_use]
    pub fn tagged_page(self) -> TaggedPage {
        let (page, _) = self.page_with_origins();
        page
    }

    /// Like [`tagged_page`](Self::tagged_page), but also returns for each object whether it has an origin.
    #[doc(hidden)]
    #[must_use]
    pub fn page_with_origins(self) -> (TaggedPage, Vec<bool>) {
        assert_eq!(self.s3_details.len(), self.page.objects.len(), "each object was read with its tag");
        let s3_tags = self.s3_details.iter().map(|details| details.s3_tag).collect();
        let storage_classes = self.s3_details.iter().map(|details| details.storage_class).collect();
        let have_origins = self.s3_details.iter().map(|details| details.has_origin).collect();
        (TaggedPage { page: self.page, s3_tags, storage_classes }, have_origins)
    }

    /// Adds the object or its folded prefix to the page, and moves the start of the next scan past it.
    fn add(&mut self, row: Listed, details: Option<S3Details>) {
        let folded = self.query.folded_prefix(row.key.as_str());
        if let Some(prefix) = folded {
            let prefix = String::from(prefix);
            self.from = after_all_with(&prefix).map(Bound::Included);
            self.last = Some(prefix.clone());
            self.page.prefixes.push(prefix);
        } else {
            let key = String::from(row.key.as_str());
            self.from = Some(Bound::Excluded(key.clone()));
            self.last = Some(key);
            self.page.objects.push(row);
            self.s3_details.extend(details);
        }
    }

    /// Whether a prefix on the page stands for this key. Keys arrive in order, so only the last prefix can.
    fn is_folded_already(&self, key: &Key) -> bool {
        self.page.prefixes.last().is_some_and(|prefix| key.as_str().starts_with(prefix.as_str()))
    }

    fn free_entries(&self) -> usize {
        let limit = self.query.limit.clamp(1, MAX_PAGE);
        limit.saturating_sub(self.page.objects.len() + self.page.prefixes.len())
    }
}

impl ListQuery {
    /// Where the first scan begins. `None` if no key can follow `after`.
    fn start(&self) -> Option<Bound<String>> {
        match &self.after {
            Some(after) if *after >= self.prefix => {
                let is_folded_prefix = self.folded_prefix(after) == Some(after.as_str());
                if is_folded_prefix {
                    after_all_with(after).map(Bound::Included)
                } else {
                    Some(Bound::Excluded(after.clone()))
                }
            }
            Some(_) | None => Some(Bound::Included(self.prefix.clone())),
        }
    }

    fn folded_prefix<'k>(&self, key: &'k str) -> Option<&'k str> {
        folded_prefix(&self.prefix, self.delimiter.as_deref(), key)
    }
}

/// The prefix that stands for this key in a listing: the key up to and including the first delimiter after `prefix`. `None` if the
/// key is not folded.
pub(super) fn folded_prefix<'k>(prefix: &str, delimiter: Option<&str>, key: &'k str) -> Option<&'k str> {
    let delimiter = delimiter?;
    let at = key.strip_prefix(prefix)?.find(delimiter)?;
    key.get(..prefix.len() + at + delimiter.len())
}

#[cfg(test)]
mod tests;
