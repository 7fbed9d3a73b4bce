//! Builds one page of a listing, and decides which keys must be read for it.
//!
//! Every catalog implementation reads ranges of keys, in order. [`Listing`] says which range to read next, and makes a
//! page of the results. If a delimiter folds many keys into one prefix, the next range begins after all of those keys,
//! so that most of them are not read.

use alloc::string::String;
use alloc::vec::Vec;
use core::ops::Bound;

use super::version_listing::{ListedContent, ListedVersion};
use super::{Stored, VersionRecord};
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
    /// Keys that contain this text after the prefix are folded into one entry: their common beginning up to the end of
    /// the first occurrence. Not empty.
    pub delimiter: Option<String>,
    /// Only entries after this one. It is a key, or a folded prefix; then all keys that begin with it are skipped too.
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

/// One page of a listing, with what S3 tells about each object.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct TaggedPage {
    pub page: Page,
    /// The S3 tag of each object on the page, in the same order.
    pub s3_tags: Vec<S3ETag>,
    /// The storage class of each object, in the same order.
    pub storage_classes: Vec<&'static str>,
}

/// An object with what the catalog has stored for S3 listings.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct TaggedRow {
    pub listed: Listed,
    /// `None` if the tag is made of the checksum.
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
    /// For an object from another store, when it was written there.
    pub written: WallTime,
}

impl TaggedRow {
    /// How a listing shows this version, and whether it has an origin. `None` for a tombstone.
    pub(super) fn of(key: &Key, record: &VersionRecord) -> Option<(Self, bool)> {
        let Stored { size_bytes, checksum, ref metadata, .. } = *record.stored()?;
        let listed =
            Listed { key: key.clone(), version: record.version, size_bytes, checksum, written: record.modified() };
        let row = Self {
            listed,
            s3_tag: metadata.properties().s3_tag(),
            storage_class: storage_class(metadata.properties()),
        };
        Some((row, record.property(Properties::ORIGIN).is_some()))
    }
}

impl TaggedPage {
    /// What S3 tells about each object, in order.
    pub fn contents(&self) -> impl Iterator<Item = (&Listed, ListedContent)> {
        let of_s3 = self.s3_tags.iter().zip(&self.storage_classes);
        self.page.objects.iter().zip(of_s3).map(|(listed, (&s3_tag, &storage_class))| {
            (listed, ListedContent { size_bytes: listed.size_bytes, s3_tag, storage_class })
        })
    }

    /// The objects as a bucket without versioning lists its versions: each object once, with the ID `null`.
    pub(crate) fn null_versions(&self) -> Vec<ListedVersion> {
        let versions = self.contents().map(|(object, content)| ListedVersion {
            key: object.key.clone(),
            version: object.version,
            is_null: true,
            is_latest: true,
            written: object.written,
            content: Some(content),
        });
        versions.collect()
    }
}

/// A range of keys to read, in order. Only keys whose current version is an object belong to it.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Scan {
    pub from: Bound<String>,
    /// The first text behind the range; `None` if it has no end.
    pub until: Option<String>,
    /// Maximum number of keys to read.
    pub most: usize,
}

/// The S3 tag and the storage class of an object, and whether it has an origin.
type OfS3 = (S3ETag, &'static str, bool);

/// A page that is being built.
#[derive(Debug, Clone)]
pub struct Listing<'a> {
    query: &'a ListQuery,
    page: Page,
    /// What S3 tells of the objects on the page, if that was read.
    s3_tags: Vec<OfS3>,
    /// The last key or prefix on the page.
    last: Option<String>,
    /// Where to continue reading; `None` when the page is complete.
    from: Option<Bound<String>>,
    /// How many keys to read at a time if there is a delimiter.
    step: usize,
}

/// How many keys to read in the first step if there is a delimiter.
const FIRST_STEP: usize = 32;

impl<'a> Listing<'a> {
    /// Begins an empty page.
    #[must_use]
    pub fn new(query: &'a ListQuery) -> Self {
        let from = match &query.after {
            Some(after) if *after >= query.prefix => match query.fold(after) {
                Some(folded) if folded == after => after_all_with(after).map(Bound::Included),
                Some(_) | None => Some(Bound::Excluded(after.clone())),
            },
            Some(_) | None => Some(Bound::Included(query.prefix.clone())),
        };
        Self { query, page: Page::default(), s3_tags: Vec::new(), last: None, from, step: FIRST_STEP }
    }

    /// The next range to read; `None` when the page is complete.
    #[must_use]
    pub fn scan(&self) -> Option<Scan> {
        let from = self.from.clone()?;
        // Reading one more than fits on the page shows whether there is another page.
        let most = self.room() + 1;
        let most = if self.query.delimiter.is_some() { most.min(self.step) } else { most };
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

    #[doc(hidden)]
    pub fn read_with_origins(&mut self, scan: &Scan, rows: Vec<(TaggedRow, bool)>) {
        let tagged = |(TaggedRow { listed, s3_tag, storage_class }, has_origin)| {
            let tag = s3_tag.unwrap_or(S3ETag::Checksum(listed.checksum));
            (listed, Some((tag, storage_class, has_origin)))
        };
        self.read_rows(scan, rows.into_iter().map(tagged));
    }

    fn read_rows(&mut self, scan: &Scan, rows: impl ExactSizeIterator<Item = (Listed, Option<OfS3>)>) {
        let is_all = rows.len() < scan.most;
        let mut folded_away = 0;
        for (row, tag) in rows {
            if self.is_folded_already(&row.key) {
                folded_away += 1;
                continue;
            }
            if self.room() == 0 {
                self.page.next = self.last.take();
                self.from = None;
                return;
            }
            self.add(row, tag);
        }
        self.step = if folded_away > 0 { FIRST_STEP } else { self.step.saturating_mul(2) };
        if is_all {
            self.from = None;
        }
    }

    /// The page. Call this when [`scan`](Self::scan) returns `None`.
    #[must_use]
    pub fn page(self) -> Page {
        self.page
    }

    /// The page with the S3 tags of its objects. Each object must have been added with
    /// [`read_tagged`](Self::read_tagged).
    #[must_use]
    pub fn tagged_page(self) -> TaggedPage {
        self.page_with_origins().0
    }

    #[doc(hidden)]
    #[must_use]
    pub fn page_with_origins(self) -> (TaggedPage, Vec<bool>) {
        assert_eq!(self.s3_tags.len(), self.page.objects.len(), "each object was read with its tag");
        let (s3_tags, storage_classes, have_origins) = self.s3_tags.into_iter().collect();
        (TaggedPage { page: self.page, s3_tags, storage_classes }, have_origins)
    }

    fn add(&mut self, row: Listed, tag: Option<OfS3>) {
        let folded = self.query.fold(row.key.as_str());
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
            self.s3_tags.extend(tag);
        }
    }

    fn is_folded_already(&self, key: &Key) -> bool {
        self.page.prefixes.last().is_some_and(|prefix| key.as_str().starts_with(prefix.as_str()))
    }

    fn room(&self) -> usize {
        let limit = self.query.limit.clamp(1, MAX_PAGE);
        limit.saturating_sub(self.page.objects.len() + self.page.prefixes.len())
    }
}

impl ListQuery {
    /// The folded prefix that stands for this key, if there is one.
    fn fold<'k>(&self, key: &'k str) -> Option<&'k str> {
        fold(&self.prefix, self.delimiter.as_deref(), key)
    }
}

/// The beginning of the key up to the end of the first delimiter behind the prefix, if there is one.
pub(super) fn fold<'k>(prefix: &str, delimiter: Option<&str>, key: &'k str) -> Option<&'k str> {
    let delimiter = delimiter?;
    let at = key.strip_prefix(prefix)?.find(delimiter)?;
    key.get(..prefix.len() + at + delimiter.len())
}

#[cfg(test)]
mod tests;
