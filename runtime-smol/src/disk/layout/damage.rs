//! The list of damaged blobs. Each has an empty file, so a change costs the same however long the list is, and needs no free block.

use std::fs::{self, File};
use std::io::{self, ErrorKind};
use std::path::Path;

use lode_core::object::BlobId;

use super::super::error::{Doing, StoreError};
use super::super::file_system::sync_folder;

const FOLDER: &str = "damaged";

pub(super) fn read(root: &Path) -> Result<Vec<BlobId>, StoreError> {
    let folder = root.join(FOLDER);
    let failed = |error: io::Error| StoreError::from_io(Doing::Reading, &folder, &error);
    let entries = match fs::read_dir(&folder) {
        Ok(entries) => entries,
        Err(error) if error.kind() == ErrorKind::NotFound => return Ok(Vec::new()),
        Err(error) => return Err(failed(error)),
    };
    let mut blobs = Vec::new();
    for entry in entries {
        let name = entry.map_err(failed)?.file_name();
        blobs.extend(name.to_str().and_then(|name| name.parse::<BlobId>().ok()));
    }
    Ok(blobs)
}

/// Adds and removes blobs. The additions are durable after [`sync`]. A removal need not be, because a start checks the list.
pub(super) fn change(root: &Path, found: &[BlobId], gone: &[BlobId]) -> Result<(), StoreError> {
    let folder = root.join(FOLDER);
    if !found.is_empty() {
        unless(ErrorKind::AlreadyExists, fs::create_dir(&folder))
            .map_err(|error| StoreError::from_io(Doing::Creating, &folder, &error))?;
    }
    for path in found.iter().map(|blob| folder.join(blob.to_string())) {
        File::create(&path).map_err(|error| StoreError::from_io(Doing::Creating, &path, &error))?;
    }
    for path in gone.iter().map(|blob| folder.join(blob.to_string())) {
        unless(ErrorKind::NotFound, fs::remove_file(&path))
            .map_err(|error| StoreError::from_io(Doing::Removing, &path, &error))?;
    }
    Ok(())
}

pub(super) fn sync(root: &Path) -> Result<(), StoreError> {
    sync_folder(&root.join(FOLDER))?;
    sync_folder(root)
}

/// Treats an error of this kind as a success.
fn unless(harmless: ErrorKind, outcome: io::Result<()>) -> io::Result<()> {
    outcome.or_else(|error| if error.kind() == harmless { Ok(()) } else { Err(error) })
}
