//! Finds one object key on one disk.

use alloc::collections::BTreeMap;
use alloc::string::String;
use alloc::vec::Vec;
use alloc::{format, vec};

use serde::Deserialize;

use super::data_directory::{has_orphaned_parts, is_directory_name, is_part_name};
use super::decrypt::{PACKAGE_BYTES, PACKAGE_CONTENT_BYTES};
use super::driver::{FileError, FileFacts, Files, read_file};
use super::layout::{Format, SYSTEM_DIRECTORY};
use super::shards::is_shard;
use super::version::{Metadata, NULL_ID, Object, Part, State, Version};
use super::vote::Sighting;
use super::xl_meta::{self, DiskVersion};

/// MinIO writes this instead of the slash at the end of a key.
pub(super) const FOLDER_SUFFIX: &str = "__XLDIR__";

/// It suffices for 10,000 parts.
const MAX_FS_JSON_BYTES: usize = 4 << 20;

const WITHIN_VOLUME: &str = "it is one of MinIO's own files, and no object. To import MinIO's objects, give the directory that has \
    .minio.sys. A copy made with `cp -r DIR/*` lacks that: copy it too";

pub(super) const ORPHANED_PARTS: &str = "its xl.meta is missing, and the parts that are left cannot be read without it. Restore \
    that file from a backup. If the object was deleted, nothing is lost";

const ENCODED_WITHOUT_METADATA: &str =
    "it is encrypted or compressed, and its fs.json is damaged. Restore that file from a backup";

/// Where the keys of one bucket are.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) struct BucketPlace {
    pub(super) format: Format,
    /// The bucket's directory. It ends with a slash, or is empty if the whole folder is one bucket.
    pub(super) root: String,
}

/// The metadata of a file in MinIO's file-system mode.
#[derive(Deserialize)]
struct FsJson {
    meta: Option<BTreeMap<String, String>>,
    parts: Option<Vec<FsPart>>,
}

#[derive(Deserialize)]
#[serde(rename_all = "camelCase")]
struct FsPart {
    number: u32,
    size: u64,
    actual_size: Option<i64>,
}

impl BucketPlace {
    /// The path of a key's directory, or of its file in a volume without shards.
    pub(super) fn path_of(&self, key: &str) -> String {
        match key.strip_suffix('/') {
            Some(folder) if self.format == Format::Erasure => format!("{}{folder}{FOLDER_SUFFIX}", self.root),
            Some(folder) => format!("{}{folder}", self.root),
            None => format!("{}{key}", self.root),
        }
    }

    pub(super) fn look_up(&self, files: &dyn Files, disk: usize, key: &str) -> Sighting {
        // The key may come from the other store. It must not lead to another file than the one that a listing would show.
        let mut names = key.strip_suffix('/').unwrap_or(key).split('/');
        if names.any(|name| matches!(name, "" | "." | "..") || name.contains('\0')) {
            return Sighting::Absent;
        }
        let found = match self.format {
            Format::Erasure if key.ends_with(FOLDER_SUFFIX) => Ok(None),
            Format::Erasure => self.read_xl_meta(files, disk, key),
            Format::FileSystem | Format::PlainFolder => self.describe_file(files, disk, key),
        };
        match found {
            Ok(Some(versions)) => Sighting::Versions(versions),
            Ok(None) => Sighting::Absent,
            Err(cause) => Sighting::Unreadable(cause),
        }
    }

    fn read_xl_meta(&self, files: &dyn Files, disk: usize, key: &str) -> Result<Option<Vec<DiskVersion>>, String> {
        let path = self.path_of(key);
        match files.open(disk, &format!("{path}/{}", xl_meta::FILE_NAME)) {
            Err(FileError::Missing) if has_orphaned_parts(files, disk, key, &path) => Err(ORPHANED_PARTS.into()),
            Err(FileError::Missing) => Ok(None),
            Err(error) => Err(error.into()),
            // This directory belongs to a longer key.
            Ok(file) if file.facts().is_directory => Ok(None),
            Ok(file) => xl_meta::read(&*file).map(Some),
        }
    }

    /// A file is an object. So is an empty directory, whose key ends with a slash.
    fn describe_file(&self, files: &dyn Files, disk: usize, key: &str) -> Result<Option<Vec<DiskVersion>>, String> {
        let path = self.path_of(key);
        let facts = match files.open(disk, &path) {
            Err(FileError::Missing) => return Ok(None),
            opened => opened?.facts(),
        };
        if facts.is_directory != key.ends_with('/') {
            return Ok(None);
        }
        if self.format == Format::PlainFolder && is_file_of_volume(files, disk, &path) {
            return Err(WITHIN_VOLUME.into());
        }
        let object = if facts.is_directory {
            let mut is_empty = true;
            files.list(disk, &format!("{path}/"), &mut |_, _| is_empty = false)?;
            if !is_empty {
                return Ok(None);
            }
            Object { metadata: Metadata::default(), parts: Vec::new(), erasure: None, has_lost_metadata: false }
        } else {
            self.object_in_file(files, disk, &path, facts)?
        };
        let version =
            Version { id: NULL_ID.into(), modified_nanos: facts.modified_nanos, state: State::Object(object) };
        Ok(Some(vec![DiskVersion::without_shards(version)]))
    }

    fn object_in_file(&self, files: &dyn Files, disk: usize, path: &str, facts: FileFacts) -> Result<Object, String> {
        let whole = Part { number: 1, stored_bytes: facts.size_bytes, actual_bytes: None };
        let mut object =
            Object { metadata: Metadata::default(), parts: vec![whole], erasure: None, has_lost_metadata: false };
        if let Some(media_type) = files.media_type(path) {
            object.metadata.add(b"content-type", media_type.as_bytes());
        }
        if self.format == Format::PlainFolder {
            return Ok(object);
        }
        let json_path = format!("{SYSTEM_DIRECTORY}/buckets/{path}/fs.json");
        // A file that somebody has copied into the directory has no metadata.
        let Some(bytes) = read_file(files, disk, &json_path, MAX_FS_JSON_BYTES)? else { return Ok(object) };
        // A power cut or a full disk can leave the metadata incomplete. MinIO then serves the file as it is.
        let Ok(json) = serde_json::from_slice::<FsJson>(&bytes) else {
            if looks_encoded(&first_bytes(files, disk, path), facts.size_bytes) {
                return Err(ENCODED_WITHOUT_METADATA.into());
            }
            return Ok(Object { has_lost_metadata: true, ..object });
        };
        for (name, value) in json.meta.iter().flatten() {
            object.metadata.add(name.as_bytes(), value.as_bytes());
        }
        let to_part = |part: &FsPart| Part {
            number: part.number,
            stored_bytes: part.size,
            actual_bytes: part.actual_size.and_then(|size| size.try_into().ok()),
        };
        let parts: Vec<_> = json.parts.iter().flatten().map(to_part).collect();
        let stored_bytes = parts.iter().try_fold(0, |sum, part| part.stored_bytes.checked_add(sum));
        if !parts.is_empty() && stored_bytes == Some(facts.size_bytes) {
            object.parts = parts;
        }
        Ok(object)
    }
}

/// Whether this path in a plain folder is part of a volume that lies within the folder, or has lost its `.minio.sys`.
fn is_file_of_volume(files: &dyn Files, disk: usize, path: &str) -> bool {
    if path.split('/').any(|name| name == SYSTEM_DIRECTORY) {
        return true;
    }
    let name = path.rsplit('/').next().unwrap_or(path);
    if name.starts_with(xl_meta::FILE_NAME) {
        return first_bytes(files, disk, path).starts_with(b"XL2 ");
    }
    if !is_part_name(name) {
        return false;
    }
    let directory = path.strip_suffix(name).unwrap_or_default();
    let metadata_path = match directory.rsplit('/').nth(1).filter(|name| is_directory_name(name)) {
        Some(name) => format!("{}{}", &directory[..directory.len() - name.len() - 1], xl_meta::FILE_NAME),
        None => format!("{directory}xl.json"),
    };
    // Other programs write files with such names, too. The hash tells a shard whose metadata is missing from those.
    files.open(disk, &metadata_path).is_ok() || files.open(disk, path).is_ok_and(|file| is_shard(&*file))
}

/// Whether a file that begins like this was compressed or encrypted by MinIO.
fn looks_encoded(start: &[u8], size_bytes: u64) -> bool {
    match start {
        // The header of an encrypted package has the length of its content, less one.
        [0x20, 0 | 1, low, high, ..] => {
            let content_bytes = u64::from(u16::from_le_bytes([*low, *high])) + 1;
            content_bytes + PACKAGE_BYTES - PACKAGE_CONTENT_BYTES == size_bytes.min(PACKAGE_BYTES)
        }
        // A compressed stream begins with its identifier.
        [0xff, 6, 0, 0, name @ ..] => name.starts_with(b"S2sTwO") || name.starts_with(b"sNaPpY"),
        _ => false,
    }
}

/// Enough of a file to recognize its format. If it cannot be read, copying it fails with the cause.
fn first_bytes(files: &dyn Files, disk: usize, path: &str) -> Vec<u8> {
    let read = || {
        let file = files.open(disk, path).ok()?;
        let mut bytes = vec![0; usize::try_from(file.facts().size_bytes.min(16)).ok()?];
        file.read_at(0, &mut bytes).ok()?;
        Some(bytes)
    };
    read().unwrap_or_default()
}
