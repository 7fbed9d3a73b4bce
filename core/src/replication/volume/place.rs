//! Finds one object key on one disk.

use alloc::collections::BTreeMap;
use alloc::string::String;
use alloc::vec::Vec;
use alloc::{format, vec};

use serde::Deserialize;

use super::driver::{FileError, FileFacts, Files, read_file};
use super::layout::{Format, SYSTEM_DIRECTORY};
use super::version::{Metadata, NULL_ID, Object, Part, State, Version};
use super::vote::Sighting;
use super::xl_meta::{self, DiskVersion, Placement};

/// MinIO writes this instead of the slash at the end of a key.
pub(super) const FOLDER_SUFFIX: &str = "__XLDIR__";

/// It suffices for 10,000 parts.
const MAX_FS_JSON_BYTES: usize = 4 << 20;

const WITHIN_VOLUME: &str =
    "it is one of MinIO's own files. To import MinIO's objects, give the directory that has .minio.sys";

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
        match files.open(disk, &format!("{}/{}", self.path_of(key), xl_meta::FILE_NAME)) {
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
        let object = if facts.is_directory {
            let mut is_empty = true;
            files.list(disk, &format!("{path}/"), &mut |_, _| is_empty = false)?;
            if !is_empty {
                return Ok(None);
            }
            Object { metadata: Metadata::default(), parts: Vec::new(), erasure: None }
        } else {
            self.object_in_file(files, disk, &path, facts)?
        };
        let version =
            Version { id: NULL_ID.into(), modified_nanos: facts.modified_nanos, state: State::Object(object) };
        Ok(Some(vec![DiskVersion { version, placement: Placement::default(), inline: None }]))
    }

    fn object_in_file(&self, files: &dyn Files, disk: usize, path: &str, facts: FileFacts) -> Result<Object, String> {
        let whole = Part { number: 1, stored_bytes: facts.size_bytes, actual_bytes: None };
        let mut object = Object { metadata: Metadata::default(), parts: vec![whole], erasure: None };
        if let Some(media_type) = files.media_type(path) {
            object.metadata.add(b"content-type", media_type.as_bytes());
        }
        if self.format == Format::PlainFolder {
            if path.rsplit('/').next() == Some(xl_meta::FILE_NAME) && xl_meta::read(&*files.open(disk, path)?).is_ok() {
                return Err(WITHIN_VOLUME.into());
            }
            return Ok(object);
        }
        // A file that somebody has copied into the directory has no metadata, and a power cut can leave the metadata empty.
        let json_path = format!("{SYSTEM_DIRECTORY}/buckets/{path}/fs.json");
        let bytes = read_file(files, disk, &json_path, MAX_FS_JSON_BYTES)?.unwrap_or_default();
        if bytes.is_empty() {
            return Ok(object);
        }
        let json: FsJson = serde_json::from_slice(&bytes).map_err(|_| "its fs.json is damaged")?;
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
