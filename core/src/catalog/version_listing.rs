//! Builds one page of a listing of versions, and decides which versions must be read for it.
//!
//! Versions are ordered by key, and the latest version of a key comes first. As with [`listing`](super::listing), the
//! catalog reads ranges in this order, and [`VersionListing`] says which range to read next.

use alloc::string::String;
use alloc::vec::Vec;
use core::ops::Bound;

use super::listing::{MAX_PAGE, fold};
use super::origins::{OriginPage, WithOrigin, shown};
use super::versioning::{VersionRules, Versioning};
use crate::base::checksum::Checksum;
use crate::base::time::WallTime;
use crate::object::etag::s3::S3ETag;
use crate::object::origin::Origin;
use crate::object::s3_properties::storage_class;
use crate::object::{Bucket, Key, Properties, Version, after_all_with};

/// Which versions to list.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct VersionQuery {
    pub bucket: Bucket,
    /// Only keys that begin with this text.
    pub prefix: String,
    /// Keys that contain this text after the prefix are folded into one entry; see
    /// [`ListQuery`](super::listing::ListQuery::delimiter).
    pub delimiter: Option<String>,
    /// Only entries after this one.
    pub after: Option<VersionMarker>,
    /// Maximum number of versions and prefixes together. Clamped to 1 to [`MAX_PAGE`].
    pub limit: usize,
}

/// A position in a listing of versions.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct VersionMarker {
    /// A key, or a folded prefix.
    pub key: String,
    /// The last listed version of this key; `None` if all of its versions are listed.
    pub version: Option<Version>,
}

/// One page of a listing of versions.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct VersionPage {
    pub versions: Vec<ListedVersion>,
    /// Prefixes that stand for folded keys, in order.
    pub prefixes: Vec<String>,
    /// The value of `after` for the next page; `None` if this is the last one.
    pub next: Option<VersionMarker>,
}

/// A version as S3 shows it: an object or a delete marker.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct ListedVersion {
    pub key: Key,
    pub version: Version,
    /// Whether its id in S3 is `null`. Otherwise, its id is its number.
    pub is_null: bool,
    /// Whether it is the current version of its key.
    pub is_latest: bool,
    /// For a version from another store, when it was written there.
    pub written: WallTime,
    /// `None` for a delete marker.
    pub content: Option<ListedContent>,
}

/// What a listing tells about the content of an object.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct ListedContent {
    pub size_bytes: u64,
    pub s3_tag: S3ETag,
    pub storage_class: &'static str,
}

/// A version as the catalog has stored it.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct VersionRow {
    pub key: Key,
    pub version: Version,
    pub written: WallTime,
    /// How the catalog has marked it; see [`VersionRules::mark`].
    pub mark: Option<Versioning>,
    /// Whether the key has no later version. [`new`](Self::new) leaves this open.
    pub is_latest: bool,
    /// `None` for a tombstone.
    pub content: Option<ListedContent>,
}

/// Which version of a key to find.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum WhichVersion {
    /// The current one.
    Latest,
    /// The one with the id `null` in S3.
    Null,
    /// The one with this number.
    Number(Version),
}

/// A range of versions to read, in order.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct VersionScan {
    pub range: VersionRange,
    /// Maximum number of versions to read.
    pub most: usize,
}

/// Where the versions to read are.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum VersionRange {
    /// The versions of one key before this one.
    Within { key: Key, before: Version },
    /// All versions of the keys in this range.
    Keys {
        from: Bound<String>,
        /// The first text behind the range; `None` if it has no end.
        until: Option<String>,
    },
}

/// A page that is being built.
#[derive(Debug, Clone)]
pub struct VersionListing<'a> {
    query: &'a VersionQuery,
    rules: VersionRules,
    page: VersionPage,
    origins: Vec<Option<Origin>>,
    /// The last entry on the page.
    last: Option<VersionMarker>,
    /// What to read next; `None` when the page is complete.
    next: Option<VersionScan>,
}

/// How many versions to read in a step if some may be skipped.
const FIRST_STEP: usize = 32;

impl VersionRow {
    /// Makes a row of what the catalog has stored: the size and checksum of an object, and the properties, which contain
    /// the mark of a tombstone, too.
    #[must_use]
    pub fn new(
        key: Key,
        version: Version,
        written: WallTime,
        content: Option<(u64, Checksum)>,
        properties: &Properties,
    ) -> Self {
        let content = content.map(|(size_bytes, checksum)| ListedContent {
            size_bytes,
            s3_tag: properties.s3_tag().unwrap_or(S3ETag::Checksum(checksum)),
            storage_class: storage_class(properties),
        });
        Self { key, version, written, mark: properties.versioning(), is_latest: false, content }
    }

    /// The version as S3 shows it in a bucket with these rules. `None` for a tombstone that is no delete marker.
    #[must_use]
    pub fn shown(self, rules: VersionRules) -> Option<ListedVersion> {
        let Self { key, version, written, mark, is_latest, content } = self;
        let is_shown = content.is_some() || rules.is_delete_marker(written);
        let is_null = rules.is_null(mark, written);
        is_shown.then_some(ListedVersion { key, version, is_null, is_latest, written, content })
    }
}

impl<'a> VersionListing<'a> {
    /// Begins an empty page. `rules` are those of the bucket.
    #[must_use]
    pub fn new(query: &'a VersionQuery, rules: VersionRules) -> Self {
        let mut listing =
            Self { query, rules, page: VersionPage::default(), origins: Vec::new(), last: None, next: None };
        let most = if query.delimiter.is_some() { FIRST_STEP } else { listing.room() + 1 };
        let range = match &query.after {
            Some(after) if after.key >= query.prefix => listing.range_after(after),
            Some(_) | None => Some(listing.keys(Bound::Included(query.prefix.clone()))),
        };
        listing.next = range.map(|range| VersionScan { range, most });
        listing
    }

    /// The next range to read; `None` when the page is complete.
    #[must_use]
    pub const fn scan(&self) -> Option<&VersionScan> {
        self.next.as_ref()
    }

    /// Adds the result of the current [`scan`](Self::scan): all versions in the range, or the first `most` of them.
    pub fn read(&mut self, rows: Vec<VersionRow>) {
        self.read_with_origins(rows.into_iter().map(|row| (row, None)).collect());
    }

    #[doc(hidden)]
    pub fn read_with_origins(&mut self, rows: Vec<WithOrigin<VersionRow>>) {
        let Some(VersionScan { range, most }) = self.next.take() else { return };
        let end = rows.last().map(|(row, _)| (row.key.clone(), row.version)).filter(|_| rows.len() >= most);
        for row in rows {
            if self.is_folded_already(&row.0.key) {
                continue;
            }
            let Some(version) = shown(row, self.rules) else { continue };
            if self.room() == 0 {
                self.page.next = self.last.take();
                return;
            }
            self.add(version);
        }
        let range = match (end, range) {
            (Some((key, _)), _) if self.is_folded_already(&key) => self.after_folded(),
            (Some((key, before)), _) => Some(VersionRange::Within { key, before }),
            (None, VersionRange::Within { key, .. }) if self.is_folded_already(&key) => self.after_folded(),
            (None, VersionRange::Within { key, .. }) => Some(self.keys(Bound::Excluded(String::from(key.as_str())))),
            (None, VersionRange::Keys { .. }) => None,
        };
        // Tombstones that S3 does not show, and folded keys, may take many steps.
        self.next = range.map(|range| VersionScan { range, most: (most * 2).clamp(FIRST_STEP, MAX_PAGE + 1) });
    }

    /// The page. Call this when [`scan`](Self::scan) returns `None`.
    #[must_use]
    pub fn page(self) -> VersionPage {
        self.page
    }

    #[doc(hidden)]
    #[must_use]
    pub fn page_with_origins(self) -> OriginPage {
        (self.page, self.origins)
    }

    fn add(&mut self, (version, origin): WithOrigin<ListedVersion>) {
        let query = self.query;
        let key = String::from(version.key.as_str());
        if let Some(prefix) = fold(&query.prefix, query.delimiter.as_deref(), &key) {
            let prefix = String::from(prefix);
            self.last = Some(VersionMarker { key: prefix.clone(), version: None });
            self.page.prefixes.push(prefix);
        } else {
            self.last = Some(VersionMarker { key, version: Some(version.version) });
            self.page.versions.push(version);
            self.origins.push(origin);
        }
    }

    fn range_after(&self, after: &VersionMarker) -> Option<VersionRange> {
        if let (Some(before), Ok(key)) = (after.version, after.key.parse()) {
            return Some(VersionRange::Within { key, before });
        }
        let query = self.query;
        match fold(&query.prefix, query.delimiter.as_deref(), &after.key) {
            Some(folded) if folded == after.key => after_all_with(folded).map(|from| self.keys(Bound::Included(from))),
            Some(_) | None => Some(self.keys(Bound::Excluded(after.key.clone()))),
        }
    }

    fn after_folded(&self) -> Option<VersionRange> {
        let from = after_all_with(self.page.prefixes.last()?)?;
        Some(self.keys(Bound::Included(from)))
    }

    fn keys(&self, from: Bound<String>) -> VersionRange {
        VersionRange::Keys { from, until: after_all_with(&self.query.prefix) }
    }

    fn is_folded_already(&self, key: &Key) -> bool {
        self.page.prefixes.last().is_some_and(|prefix| key.as_str().starts_with(prefix.as_str()))
    }

    fn room(&self) -> usize {
        let limit = self.query.limit.clamp(1, MAX_PAGE);
        limit.saturating_sub(self.page.versions.len() + self.page.prefixes.len())
    }
}

#[cfg(test)]
mod tests;
