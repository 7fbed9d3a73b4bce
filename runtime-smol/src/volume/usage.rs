//! Measures the space that MinIO's files take on the disks.

use std::collections::BTreeSet;
use std::fs::{self, DirEntry};
use std::os::unix::fs::MetadataExt as _;
use std::path::{Path, PathBuf};

use serde::Serialize;

use crate::startup::progress::{counted, size};

/// It has a directory for each object key, and in that one for each upload.
const UPLOADS_DIRECTORY: &str = ".minio.sys/multipart";

/// MinIO moves deleted objects here, and removes them minutes later.
const TRASH_DIRECTORY: &str = ".minio.sys/tmp/.trash";

/// The trash always has some of MinIO's own files, which are not worth a mention.
const MIN_MENTIONED_TRASH_BYTES: u64 = 1 << 20;

/// The unit of `st_blocks`.
const STAT_BLOCK_BYTES: u64 = 512;

/// What fills MinIO's disks without being an object. Lode neither imports nor deletes it. The sizes are for all disks together.
#[derive(Default, Serialize)]
pub(crate) struct Leftovers {
    unfinished_uploads: u64,
    unfinished_upload_bytes: u64,
    trash_bytes: u64,
}

impl Leftovers {
    /// What cannot be read is not counted.
    pub(crate) fn measure(directories: &[PathBuf]) -> Self {
        let mut leftovers = Self::default();
        let mut upload_ids = BTreeSet::new();
        for directory in directories {
            for upload in entries(&directory.join(UPLOADS_DIRECTORY)).flat_map(|key| entries(&key.path())) {
                upload_ids.insert(upload.file_name());
                leftovers.unfinished_upload_bytes += bytes_below(upload.path());
            }
            leftovers.trash_bytes += bytes_below(directory.join(TRASH_DIRECTORY));
        }
        leftovers.unfinished_uploads = upload_ids.len() as u64;
        leftovers
    }

    /// Says for each kind how much space it takes, and how to get that back.
    pub(crate) fn advice(&self) -> Vec<String> {
        let mut advice = Vec::new();
        if self.unfinished_uploads > 0 {
            advice.push(format!(
                "MinIO has {} of {}, which Lode does not import. To free that space, delete {UPLOADS_DIRECTORY} in each directory",
                counted(self.unfinished_uploads, "unfinished upload", "unfinished uploads"),
                size(self.unfinished_upload_bytes)
            ));
        }
        if self.trash_bytes >= MIN_MENTIONED_TRASH_BYTES {
            advice.push(format!(
                "MinIO has {} of deleted objects. To free that space, delete {TRASH_DIRECTORY} in each directory",
                size(self.trash_bytes)
            ));
        }
        advice
    }
}

/// The space that the deletion of a file gives back. A file with another hard link gives back nothing.
pub(crate) fn freed_by_deleting(file: &Path) -> u64 {
    let metadata = fs::symlink_metadata(file).ok().filter(|metadata| metadata.is_file() && metadata.nlink() == 1);
    metadata.map_or(0, |metadata| metadata.blocks() * STAT_BLOCK_BYTES)
}

fn bytes_below(directory: PathBuf) -> u64 {
    let mut bytes = 0;
    let mut unvisited = vec![directory];
    while let Some(directory) = unvisited.pop() {
        for entry in entries(&directory) {
            if entry.file_type().is_ok_and(|kind| kind.is_dir()) {
                unvisited.push(entry.path());
            } else {
                bytes += freed_by_deleting(&entry.path());
            }
        }
    }
    bytes
}

fn entries(directory: &Path) -> impl Iterator<Item = DirEntry> + use<> {
    fs::read_dir(directory).into_iter().flatten().map_while(Result::ok)
}
