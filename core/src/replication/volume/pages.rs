//! Answers the listings of an import.
//!
//! An import lists either a whole folder, or one key in order to read its history. So a prefix that does not end with a slash
//! selects only the key that is equal to it. Finding longer keys would mean reading the whole directory.

use alloc::string::String;
use alloc::sync::Arc;
use alloc::vec::Vec;

use super::Volume;
use super::cache::Position;
use super::content::Readable;
use super::listing::History;
use super::request::Query;
use super::vote::Chosen;
use crate::base::name::escape::{escape_except, is_unreserved, unescape};
use crate::base::time::WallTime;
use crate::replication::headers::ENCRYPTION;
use crate::s3::timestamp::Timestamp;
use crate::s3::xml::Element;

const MAX_PAGE_VERSIONS: usize = 1000;

/// The end of the year 9999. Later times cannot be written in a listing.
const MAX_MILLIS: u64 = 253_402_300_799_999;

struct Entry {
    key: String,
    chosen: Arc<Chosen>,
    is_latest: bool,
}

struct Page {
    entries: Vec<Entry>,
    limit: usize,
    /// Whether the last key has more versions.
    ends_within_key: bool,
}

impl Page {
    const fn is_full(&self) -> bool {
        self.entries.len() >= self.limit
    }

    /// Adds the versions of a key from the index `first` on, as far as they fit.
    fn add(&mut self, key: &str, history: &History, first: usize) {
        for (index, chosen) in history.iter().enumerate().skip(first) {
            if self.is_full() {
                self.ends_within_key = true;
                return;
            }
            self.entries.push(Entry { key: key.into(), chosen: Arc::clone(chosen), is_latest: index == 0 });
        }
    }
}

impl Volume {
    /// Answers ListObjectVersions, or ListObjectsV2 for a bucket without versioning.
    pub(super) fn list_page(&self, bucket: &str, query: &Query) -> Result<String, String> {
        let prefix = query.get("prefix").unwrap_or_default();
        let token = query.get("continuation-token").and_then(|token| unescape(token.as_bytes()).ok());
        let token = token.as_deref().and_then(|token| str::from_utf8(token).ok());
        let after = token.or(query.get("key-marker")).or(query.get("start-after"));
        let limit = query.get("max-keys").and_then(|limit| limit.parse().ok()).unwrap_or(MAX_PAGE_VERSIONS);
        let mut page = Page { entries: Vec::new(), limit: limit.clamp(1, MAX_PAGE_VERSIONS), ends_within_key: false };

        match (after, query.get("version-id-marker")) {
            (Some(key), Some(id)) => {
                let history = self.visible_history(bucket, key)?;
                let last = history.iter().position(|chosen| chosen.version.id == id);
                page.add(key, &history, last.map_or(0, |last| last + 1));
            }
            (Some(_), None) => {}
            // A new pass begins. The files of a plain folder may have changed since the last one.
            (None, _) if prefix.is_empty() => self.forget_histories(),
            (None, _) => page.add(prefix, &self.visible_history(bucket, prefix)?, 0),
        }
        let is_folder = prefix.is_empty() || prefix.ends_with('/');
        let mut is_truncated = page.ends_within_key || (is_folder && page.is_full());
        if is_folder && !is_truncated {
            let position =
                Position { bucket: bucket.into(), folder: prefix.into(), after: after.unwrap_or(prefix).into() };
            self.fill_page(&mut page, position)?;
            is_truncated = page.is_full();
        }
        Ok(self.page_document(bucket, &page, is_truncated, query.has("versions")))
    }

    fn fill_page(&self, page: &mut Page, mut position: Position) -> Result<(), String> {
        let bucket = position.bucket.clone();
        // The folder comes from the operator, and must not lead out of the bucket.
        if position.folder.split_terminator('/').any(|name| matches!(name, "" | "." | "..")) {
            return Ok(());
        }
        let paused = self.paused_listings.lock().take(&position);
        let mut listing = paused.unwrap_or_else(|| self.reader.listing(&bucket, &position.folder, &position.after));
        while !page.is_full() {
            let Some((key, history)) = self.reader.next_key(&mut listing) else { return Ok(()) };
            self.remember_history(&bucket, &key, &history);
            page.add(&key, &self.keep_visible(&bucket, &key, history)?, 0);
            position.after = key;
        }
        self.paused_listings.lock().pause(position, listing);
        Ok(())
    }

    fn page_document(&self, bucket: &str, page: &Page, is_truncated: bool, has_versions: bool) -> String {
        let name = if has_versions { "ListVersionsResult" } else { "ListBucketResult" };
        Element::document(name, None, |root| {
            root.text("EncodingType", "url");
            root.shown("IsTruncated", is_truncated);
            if let Some(last) = page.entries.last().filter(|_| is_truncated) {
                root.text(if has_versions { "NextKeyMarker" } else { "NextContinuationToken" }, &escaped(&last.key));
                root.optional("NextVersionIdMarker", page.ends_within_key.then_some(&last.chosen.version.id));
            }
            for entry in &page.entries {
                self.write_entry(root, bucket, entry);
            }
        })
    }

    fn write_entry(&self, root: &mut Element<'_>, bucket: &str, entry: &Entry) {
        let version = &entry.chosen.version;
        let opened = self.reader.open_version(bucket, &entry.key, &entry.chosen);
        root.nested(if matches!(opened, Ok(None)) { "DeleteMarker" } else { "Version" }, |element| {
            element.text("Key", &escaped(&entry.key));
            element.text("VersionId", &version.id);
            element.shown("IsLatest", entry.is_latest);
            let time = WallTime::from_millis(MAX_MILLIS.min(version.modified_nanos / 1_000_000));
            // A running MinIO lists milliseconds too, and an import from either continues one from the other.
            element.shown("LastModified", Timestamp(time));
            if let Ok(Some(file)) = &opened
                && file.description.etag.is_empty()
            {
                // Without an ETag, only the time tells two contents of the same size apart.
                element.optional("LodeBackdated", may_be_backdated(file).then_some(""));
            }
            match &opened {
                Ok(None) => {}
                Ok(Some(object)) => {
                    let description = &object.description;
                    element.text("ETag", &description.etag);
                    element.shown("Size", description.size_bytes);
                    // With these elements of MinIO's own listings, the import need not ask for the tags and the lock.
                    element.text("Internal", "");
                    element.text("UserTags", &description.tags);
                    element.nested("UserMetadata", |metadata| {
                        let lock = [
                            "x-amz-object-lock-mode",
                            "x-amz-object-lock-retain-until-date",
                            "x-amz-object-lock-legal-hold",
                        ];
                        for name in lock.into_iter().chain([ENCRYPTION]) {
                            metadata.optional(name, description.headers.get(name));
                        }
                    });
                }
                Err(cause) => {
                    element.shown("Size", 0);
                    element.text("LodeUnreadable", cause);
                }
            }
        });
    }
}

/// Whether the file was changed in any way after its time. A program may then have written it, and set the time back.
fn may_be_backdated(object: &Readable) -> bool {
    let file = object.chosen.holders.first().and_then(|holder| object.files.open(holder.disk, &object.path).ok());
    file.is_none_or(|file| file.facts().changed_nanos != object.chosen.version.modified_nanos)
}

fn escaped(key: &str) -> String {
    escape_except(key.as_bytes(), is_unreserved)
}
