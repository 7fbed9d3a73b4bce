//! One page of a listing of unfinished uploads.

use alloc::collections::BTreeMap;
use alloc::string::String;
use alloc::vec::Vec;

use super::answer::{ListedUpload, Page};
use super::call::{ListUploads, Owner, UploadId};
use super::kept::UploadChecksum;
use crate::base::time::WallTime;
use crate::catalog::{UploadQuery, UploadRecord};
use crate::object::{Bucket, Key};

/// An upload that is neither completed nor aborted.
#[derive(Debug, Clone)]
pub struct OpenUpload {
    /// The object that it will become.
    pub key: Key,
    pub id: UploadId,
    pub initiated: WallTime,
    pub by: Owner,
    pub storage_class: &'static str,
}

/// How many uploads to read at a time if there is a delimiter. They may all be in one folder.
const STEP: usize = 100;

/// An upload, the checksum that its client has chosen, and the origin to show.
type Entry = (OpenUpload, Option<UploadChecksum>, Option<String>);

/// Collects a page. It holds at most one entry more than that, however many uploads there are.
#[derive(Debug)]
pub struct UploadListing<'a> {
    list: &'a ListUploads,
    /// Uploads by key and ID. A common prefix has neither an ID nor an upload.
    entries: BTreeMap<(String, Option<UploadId>), Option<Entry>>,
}

impl<'a> UploadListing<'a> {
    #[must_use]
    pub const fn new(list: &'a ListUploads) -> Self {
        Self { list, entries: BTreeMap::new() }
    }

    /// Adds an upload to the bucket, if it belongs on the page.
    pub fn add(&mut self, upload: OpenUpload) {
        self.add_with_checksum(upload, None);
    }

    /// Like [`add`](Self::add), with the checksum that the client has chosen for the upload.
    pub fn add_with_checksum(&mut self, upload: OpenUpload, checksum: Option<UploadChecksum>) {
        self.add_entry((upload, checksum, None));
    }

    pub(crate) fn add_entry(&mut self, (upload, checksum, origin): Entry) {
        let ListUploads { prefix, key_marker, upload_marker, max_uploads, .. } = self.list;
        if !upload.key.as_str().starts_with(prefix) {
            return;
        }
        let (name, id, upload) = match self.folder_of(&upload.key) {
            Some(folder) => (folder, None, None),
            None => (upload.key.as_str().into(), Some(upload.id.clone()), Some((upload, checksum, origin))),
        };
        let is_behind =
            |marker: &String| name > *marker || (name == *marker && upload_marker.is_some() && id > *upload_marker);
        if key_marker.as_ref().is_none_or(is_behind) {
            self.entries.insert((name, id), upload);
        }
        if self.entries.len() > max_uploads + 1 {
            self.entries.pop_last();
        }
    }

    fn folder_of(&self, key: &Key) -> Option<String> {
        let (prefix, end) = (&self.list.prefix, self.list.delimiter.as_deref()?);
        Some([prefix, key.as_str().strip_prefix(prefix)?.split_once(end)?.0, end].concat())
    }

    /// What to read from the catalog first.
    pub(crate) fn first_query(&self, bucket: &Bucket) -> UploadQuery {
        let ListUploads { prefix, delimiter, key_marker, upload_marker, max_uploads, .. } = self.list;
        let limit = if delimiter.is_some() { STEP.min(max_uploads + 1) } else { max_uploads + 1 };
        let query = UploadQuery::new(bucket.clone(), prefix, limit);
        key_marker.iter().fold(query, |query, key| query.behind(key, upload_marker.as_ref()))
    }

    /// What to read after this result of a query was added. `None` if the page is complete.
    pub(crate) fn next_query(&self, query: UploadQuery, read: &[UploadRecord]) -> Option<UploadQuery> {
        let next = query.next(read).filter(|_| self.entries.len() <= self.list.max_uploads)?;
        Some(self.folder_of(&read.last()?.path.key).iter().fold(next, |next, folder| next.behind_all_with(folder)))
    }

    /// The XML response.
    #[must_use]
    pub fn answer(&self, bucket: &Bucket) -> String {
        let (mut entries, mut details, mut prefixes, mut last) = (Vec::new(), Vec::new(), Vec::new(), None);
        for ((name, id), upload) in self.entries.iter().take(self.list.max_uploads) {
            last = Some((name.as_str(), id.as_ref()));
            match upload {
                Some((OpenUpload { id, initiated, by, storage_class, .. }, checksum, origin)) => {
                    details.push((*checksum, origin.as_deref()));
                    entries.push(ListedUpload { key: name, upload: id, initiated: *initiated, by, storage_class });
                }
                None => prefixes.push(name.clone()),
            }
        }
        let next = last.filter(|_| self.entries.len() > self.list.max_uploads);
        self.list.answer_with_details(bucket, &Page { entries: &entries, prefixes: &prefixes, next }, &details)
    }
}
