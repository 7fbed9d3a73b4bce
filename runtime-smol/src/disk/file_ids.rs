//! The ids of the blobs that have files of their own. With these in memory, a page of an inventory lists no folder, and
//! the change of a packed blob looks for no file.

use std::os::fd::AsFd as _;
use std::sync::Mutex;
use std::sync::atomic::{AtomicUsize, Ordering};

use lode_core::data_server::segments::BlobSet;
use lode_core::object::BlobId;
use rustix::fs::Dir;
use rustix::io::Errno;

use super::error::{Doing, StoreError};
use super::layout::{FolderId, Layout, Tree};
use super::locked;

/// The folders are listed after the start, in the background. The set may have ids whose files are gone.
#[derive(Default)]
pub(super) struct FileIds {
    ids: Mutex<BlobSet>,
    /// How many folders of [`Tree::Blobs`] have been listed.
    listed: AtomicUsize,
}

impl FileIds {
    /// False only if the blob has no file.
    pub(super) fn may_have(&self, blob: BlobId) -> bool {
        self.next_folder().is_some() || locked(&self.ids).contains(blob)
    }

    /// Call this after the file got its name.
    pub(super) fn insert(&self, blob: BlobId) {
        locked(&self.ids).insert(blob);
    }

    /// Call this before the file is removed.
    pub(super) fn remove(&self, blob: BlobId) {
        locked(&self.ids).remove(blob);
    }

    /// The first ids behind this one.
    pub(super) fn after(&self, blob: Option<BlobId>, limit: usize) -> Vec<BlobId> {
        locked(&self.ids).after(blob).take(limit).collect()
    }

    /// Returns false once all folders have been listed. Blocks.
    pub(super) fn list_next_folder(&self, layout: &Layout) -> Result<bool, StoreError> {
        let Some(folder) = self.next_folder() else { return Ok(false) };
        self.list(layout, folder)?;
        self.listed.fetch_max(usize::from(folder.number) + 1, Ordering::AcqRel);
        Ok(true)
    }

    /// Counts the files in a folder, and notes those that are blobs, judging by their names and places. Blocks.
    pub(super) fn list(&self, layout: &Layout, folder: FolderId) -> Result<u64, StoreError> {
        let failed = |error| StoreError::from_errno(Doing::Reading, &layout.blob_folder_path(folder), error);
        let opened = match layout.open_blob_folder(folder) {
            Err(Errno::NOENT) => return Ok(0),
            opened => opened.map_err(failed)?,
        };
        let mut files = 0;
        for entry in Dir::read_from(opened.as_fd()).map_err(failed)? {
            let entry = entry.map_err(failed)?;
            files += u64::from(!entry.file_name().to_bytes().starts_with(b"."));
            let blob = entry.file_name().to_str().ok().and_then(|name| name.parse().ok());
            if let Some(blob) = blob.filter(|blob| FolderId::of_blob(*blob) == folder) {
                self.insert(blob);
            }
        }
        Ok(files)
    }

    fn next_folder(&self) -> Option<FolderId> {
        u8::try_from(self.listed.load(Ordering::Acquire)).ok().map(|number| FolderId { tree: Tree::Blobs, number })
    }
}
