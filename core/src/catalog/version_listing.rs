//! Builds one page of a listing of versions, and decides which versions must be read for it.
//!
//! Versions are ordered by key, and the latest version of a key comes first. As with [`listing`](super::listing), the
//! catalog reads ranges in this order, and [`VersionListing`] says which range to read next.
//!
//! Not every stored version becomes an entry. Keys may be folded into a common prefix, and a tombstone, which records a DELETE,
//! is only shown if it counts as an S3 [delete marker](VersionRules::is_delete_marker).

use alloc::string::String;
use alloc::vec::Vec;
use core::ops::Bound;

pub use super::listing::content::ListedContent;
use super::listing::{MAX_PAGE, TaggedPage, folded_prefix};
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
    /// When the version was written. For an imported or replicated version, this is the time at its source.
    pub written: WallTime,
    /// `None` for a delete marker.
    pub content: Option<ListedContent>,
}

/// A version as the catalog has stored it.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct VersionRow {
    pub key: Key,
    pub version: Version,
    pub written: WallTime,
    /// The versioning mode that the version was written under, if the catalog recorded it. See [`VersionRules::mark`].
    pub mark: Option<Versioning>,
    /// Whether the key has no later version. [`new`](Self::new) sets this to `false`, and leaves it to the caller.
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
    /// The versions of one key that are older than `before`.
    Within { key: Key, before: Version },
    /// All versions of the keys in this range.
    Keys {
        from: Bound<String>,
        /// The exclusive end of the range; `None` if it has no end.
        until: Option<String>,
    },
}

/// A page that is being built.
#[derive(Debug, Clone)]
pub struct VersionListing<'a> {
    query: &'a VersionQuery,
    rules: VersionRules,
    page: VersionPage,
    /// The origin of each version on the page, in the same order.
    origins: Vec<Option<Origin>>,
    /// The last entry on the page.
    last: Option<VersionMarker>,
    /// What to read next; `None` when the page is complete.
    next: Option<VersionScan>,
}

/// The last row of a scan that reached its limit. Its key may have further versions.
struct LastRow {
    key: Key,
    version: Version,
}

/// How many versions to read at first if there is a delimiter, and at least in every later scan.
const FIRST_BATCH_SIZE: usize = 32;

impl TaggedPage {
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

impl VersionRow {
    /// Makes a row from what the catalog has stored. `content` is the size and checksum of an object, or `None` for a tombstone.
    /// The properties of a tombstone are needed too, because they contain its mark.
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

    /// The version as S3 shows it in a bucket with these rules. `None` for a tombstone that is not a delete marker.
    #[must_use]
    pub fn shown(self, rules: VersionRules) -> Option<ListedVersion> {
        let Self { key, version, written, mark, is_latest, content } = self;
        let is_shown = content.is_some() || rules.is_delete_marker(written);
        if !is_shown {
            return None;
        }
        let is_null = rules.is_null(mark, written);
        Some(ListedVersion { key, version, is_null, is_latest, written, content })
    }
}

impl<'a> VersionListing<'a> {
    /// Begins an empty page. `rules` are those of the bucket.
    #[must_use]
    pub fn new(query: &'a VersionQuery, rules: VersionRules) -> Self {
        let mut listing =
            Self { query, rules, page: VersionPage::default(), origins: Vec::new(), last: None, next: None };
        // Reading one more than fits on the page shows whether there is another page. With a delimiter, many rows may fall under
        // one prefix and be read in vain, so the first scan is small.
        let most = if query.delimiter.is_some() { FIRST_BATCH_SIZE } else { listing.free_entries() + 1 };
        let range = match &query.after {
            Some(after) if after.key >= query.prefix => listing.range_after_marker(after),
            Some(_) | None => Some(listing.keys_from(Bound::Included(query.prefix.clone()))),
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

    /// Like [`read`](Self::read), but with the origin of each version.
    #[doc(hidden)]
    pub fn read_with_origins(&mut self, rows: Vec<WithOrigin<VersionRow>>) {
        let Some(scan) = self.next.take() else { return };
        let stopped_at = match rows.last() {
            Some((row, _)) if rows.len() >= scan.most => Some(LastRow { key: row.key.clone(), version: row.version }),
            Some(_) | None => None,
        };
        for (row, origin) in rows {
            if self.is_folded_already(&row.key) {
                continue;
            }
            let Some((version, origin)) = shown((row, origin), self.rules) else { continue };
            if self.free_entries() == 0 {
                // This version does not fit, so there is another page.
                self.page.next = self.last.take();
                return;
            }
            self.add(version, origin);
        }
        let next_range = match stopped_at {
            Some(last) if self.is_folded_already(&last.key) => self.range_after_last_prefix(),
            Some(last) => Some(VersionRange::Within { key: last.key, before: last.version }),
            None => self.range_after_finished(scan.range),
        };
        // Hidden tombstones and folded keys do not fill the page. Larger scans get past many of them in fewer reads.
        let most = (scan.most * 2).clamp(FIRST_BATCH_SIZE, MAX_PAGE + 1);
        self.next = next_range.map(|range| VersionScan { range, most });
    }

    /// The page. Call this when [`scan`](Self::scan) returns `None`.
    #[must_use]
    pub fn page(self) -> VersionPage {
        self.page
    }

    /// Like [`page`](Self::page), but with the origin of each version.
    #[doc(hidden)]
    #[must_use]
    pub fn page_with_origins(self) -> OriginPage {
        (self.page, self.origins)
    }

    /// Adds the version or its folded prefix to the page.
    fn add(&mut self, version: ListedVersion, origin: Option<Origin>) {
        let key = String::from(version.key.as_str());
        if let Some(prefix) = self.folded_prefix(&key) {
            let prefix = String::from(prefix);
            self.last = Some(VersionMarker { key: prefix.clone(), version: None });
            self.page.prefixes.push(prefix);
        } else {
            self.last = Some(VersionMarker { key, version: Some(version.version) });
            self.page.versions.push(version);
            self.origins.push(origin);
        }
    }

    /// The first range of a page that continues after this marker.
    fn range_after_marker(&self, after: &VersionMarker) -> Option<VersionRange> {
        if let Some(before) = after.version
            && let Ok(key) = after.key.parse()
        {
            return Some(VersionRange::Within { key, before });
        }
        let is_folded_prefix = self.folded_prefix(&after.key) == Some(after.key.as_str());
        if is_folded_prefix {
            self.range_after_prefix(&after.key)
        } else {
            Some(self.keys_from(Bound::Excluded(after.key.clone())))
        }
    }

    /// The range that follows one that was read to its end.
    fn range_after_finished(&self, finished: VersionRange) -> Option<VersionRange> {
        match finished {
            VersionRange::Within { key, .. } if self.is_folded_already(&key) => self.range_after_last_prefix(),
            VersionRange::Within { key, .. } => Some(self.keys_from(Bound::Excluded(String::from(key.as_str())))),
            // A range of keys always reaches to the end of the listing.
            VersionRange::Keys { .. } => None,
        }
    }

    fn range_after_last_prefix(&self) -> Option<VersionRange> {
        self.range_after_prefix(self.page.prefixes.last()?)
    }

    /// The range that skips all keys with this prefix. `None` if no key can follow them.
    fn range_after_prefix(&self, prefix: &str) -> Option<VersionRange> {
        let from = after_all_with(prefix)?;
        Some(self.keys_from(Bound::Included(from)))
    }

    fn keys_from(&self, from: Bound<String>) -> VersionRange {
        VersionRange::Keys { from, until: after_all_with(&self.query.prefix) }
    }

    fn folded_prefix<'k>(&self, key: &'k str) -> Option<&'k str> {
        folded_prefix(&self.query.prefix, self.query.delimiter.as_deref(), key)
    }

    /// Whether a prefix on the page stands for this key. Keys arrive in order, so only the last prefix can.
    fn is_folded_already(&self, key: &Key) -> bool {
        self.page.prefixes.last().is_some_and(|prefix| key.as_str().starts_with(prefix.as_str()))
    }

    fn free_entries(&self) -> usize {
        let limit = self.query.limit.clamp(1, MAX_PAGE);
        limit.saturating_sub(self.page.versions.len() + self.page.prefixes.len())
    }
}

/// A version with its origin. This is a pair because a new field in the public types of listings would break other programs.
#[doc(hidden)]
pub type WithOrigin<T> = (T, Option<Origin>);

/// A page with the origin of each of its versions.
#[doc(hidden)]
pub type OriginPage = (VersionPage, Vec<Option<Origin>>);

/// Like [`VersionRow::shown`]. The time of the write in this store decides whether the version is `null` or a delete marker, but
/// clients see the time of its origin.
pub(super) fn shown((row, origin): WithOrigin<VersionRow>, rules: VersionRules) -> Option<WithOrigin<ListedVersion>> {
    let written = origin.as_ref().map_or(row.written, |origin| origin.time);
    Some((ListedVersion { written, ..row.shown(rules)? }, origin))
}

#[cfg(test)]
mod tests;
