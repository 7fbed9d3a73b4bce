//! Goes through all files of a store in a fixed order, and then through its packed blobs, to find damaged ones.

use std::collections::BTreeSet;
use std::os::fd::AsFd as _;
use std::time::Duration;

use lode_core::base::name::ObjectName;
use lode_core::data_server::scrub::{SCRUB_PACKED, ScrubPart, ScrubPlace, ScrubRecord};
use lode_core::object::BlobId;
use rustix::fs::Dir;
use rustix::io::Errno;

use super::error::{Damage, Doing, StoreError, is_temporary};
use super::layout::{BlobPath, FolderId, Layout};
use super::{BlobStore, locked, reader};

/// Stands for all files of a folder that cannot be listed. No file has this name, and it sorts after all of them.
const WHOLE_FOLDER: &str = "~";

impl BlobStore {
    /// Returns up to `limit` files that come after this place, or none after the last file. A packed blob counts as a
    /// file in the last folder.
    ///
    /// # Errors
    /// If the disk fails.
    pub async fn find_files(&self, after: Option<ScrubPlace>, limit: usize) -> Result<Vec<ScrubPlace>, StoreError> {
        // A scrub begins and ends here, and must not see what an earlier one has read.
        *locked(&self.shared.packed.scrub_window) = None;
        let after_blob =
            after.as_ref().filter(|after| after.folder == SCRUB_PACKED).and_then(|at| at.file.parse().ok());
        let mut found = self.shared.on_pool(move |shared| find(&shared.layout, after.as_ref(), limit)).await?;
        let packed: Vec<_> = self.shared.packed.index().after(after_blob).take(limit - found.len()).collect();
        found.extend(packed.iter().map(|place| ScrubPlace { folder: SCRUB_PACKED, file: place.blob.to_string() }));
        Ok(found)
    }

    /// Reads and verifies a part of a file, starting at byte `from` of its body. Returns `None` if there is no such
    /// file.
    ///
    /// # Errors
    /// If it is damaged, or the disk fails.
    pub async fn check_part(&self, place: &ScrubPlace, from: u64) -> Result<Option<ScrubPart>, StoreError> {
        if let (SCRUB_PACKED, Ok(blob)) = (place.folder, place.file.parse()) {
            let whole = self.shared.read_to_scrub(blob).await?;
            // A segment that another program has removed can be read only as long as it is open.
            if whole
                .as_ref()
                .is_some_and(|whole| rustix::fs::fstat(whole.file.get()).is_ok_and(|stat| stat.st_nlink == 0))
                && let Some(place) = self.shared.packed.find(blob)
                && !self.shared.on_pool(move |shared| shared.damaged_among(&[place])).await?.is_empty()
            {
                return Err(StoreError::Corrupt { name: blob.name(), at: place.offset, damage: Damage::Length });
            }
            return Ok(whole.map(|whole| ScrubPart { bytes: whole.tail.size_bytes.saturating_sub(from), more: false }));
        }
        let folder = FolderId::of_index(usize::from(place.folder));
        if let Some(folder) = folder.filter(|_| place.file == WHOLE_FOLDER) {
            return self.shared.on_pool(move |shared| first_files(&shared.layout, folder, None, 1)).await.map(|_| None);
        }
        let path = folder.map(|folder| BlobPath::in_folder(folder, &place.file));
        // A file whose name could not be one of ours is not ours.
        let (Some(path), Ok(name)) = (path, ObjectName::from_message(&place.file)) else { return Ok(None) };
        reader::check_part(&self.shared, path, name, from).await
    }

    /// The saved state of the current or last scrub.
    #[must_use]
    pub fn scrub_record(&self) -> ScrubRecord {
        self.shared.layout.scrub_record()
    }

    /// How long ago the unfinished scrub began. Zero if there is none.
    pub(crate) fn scrub_age(&self) -> Duration {
        self.shared.layout.scrub_age()
    }

    /// Saves the progress of a scrub. If that fails, it only logs a warning.
    pub fn keep_scrub(&self, record: &ScrubRecord) {
        if let Err(error) = self.shared.layout.keep_scrub(record) {
            tracing::warn!(%error, "the progress of the scrub could not be saved; after a restart, parts of it are \
                                    repeated");
        }
    }

    /// The files of the blobs that are saved as damaged. If the list cannot be read, it only logs a warning.
    pub(crate) fn damaged_places(&self) -> Vec<ScrubPlace> {
        let blobs = self.shared.layout.damaged_blobs().unwrap_or_else(|error| {
            tracing::warn!(%error, "the list of damaged blobs cannot be read; run `lode scrub` to find them again");
            Vec::new()
        });
        let place = |blob: BlobId| {
            let is_packed = self.shared.packed.find(blob).is_some();
            let folder = if is_packed { SCRUB_PACKED } else { number_of(FolderId::of_blob(blob)) };
            ScrubPlace { folder, file: blob.to_string() }
        };
        blobs.into_iter().map(place).collect()
    }

    /// Saves changes of the list of damaged blobs. If that fails, it only logs a warning.
    pub(crate) async fn keep_damage(&self, found: &[BlobId], gone: &[BlobId]) {
        // The pool could reorder two changes of one blob, so only the sync runs there.
        let mut outcome = self.shared.layout.keep_damage(found, gone);
        if outcome.is_ok() && !found.is_empty() {
            outcome = self.shared.on_pool(|shared| shared.layout.sync_damage()).await;
        }
        if let Err(error) = outcome {
            tracing::warn!(%error, "the list of damaged blobs could not be saved; run `lode scrub` after the next restart");
        }
    }
}

/// The number of a folder in a [`ScrubPlace`].
fn number_of(folder: FolderId) -> u16 {
    u16::try_from(folder.index()).unwrap_or(u16::MAX)
}

fn find(layout: &Layout, after: Option<&ScrubPlace>, limit: usize) -> Result<Vec<ScrubPlace>, StoreError> {
    let first = after.map_or(0, |after| usize::from(after.folder));
    let mut found = Vec::new();
    for folder in (first..FolderId::COUNT).filter_map(FolderId::of_index) {
        let number = number_of(folder);
        let after = after.filter(|after| after.folder == number).map(|after| after.file.as_str());
        // An error of a folder is reported when its files would be read. The files of all other folders must still be
        // found.
        let files = match first_files(layout, folder, after, limit - found.len()) {
            Err(StoreError::Io { error, .. }) if !is_temporary(error) => BTreeSet::from([WHOLE_FOLDER.to_owned()]),
            files => files?,
        };
        found.extend(files.into_iter().map(|file| ScrubPlace { folder: number, file }));
        if found.len() >= limit {
            break;
        }
    }
    Ok(found)
}

/// Returns the first `limit` files of the folder that come after this one.
fn first_files(
    layout: &Layout,
    folder: FolderId,
    after: Option<&str>,
    limit: usize,
) -> Result<BTreeSet<String>, StoreError> {
    if after == Some(WHOLE_FOLDER) {
        return Ok(BTreeSet::new());
    }
    let failed = |error| StoreError::from_errno(Doing::Reading, &layout.blob_folder_path(folder), error);
    let opened = match layout.open_blob_folder(folder) {
        Ok(opened) => opened,
        Err(Errno::NOENT) => return Ok(BTreeSet::new()),
        Err(error) => return Err(failed(error)),
    };
    let mut first = BTreeSet::new();
    for entry in Dir::read_from(opened.as_fd()).map_err(failed)? {
        let entry = entry.map_err(failed)?;
        let Ok(file) = entry.file_name().to_str() else { continue };
        if !file.starts_with('.') && after.is_none_or(|after| file > after) {
            first.insert(file.to_owned());
            if first.len() > limit {
                first.pop_last();
            }
        }
    }
    Ok(first)
}
