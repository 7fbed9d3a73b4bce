//! Names the files that belong to object keys, so that they can be deleted one by one.
//!
//! A key's directory must never be deleted as a tree, because the directory of `a` also holds `a/b`.

use alloc::collections::BTreeSet;
use alloc::format;
use alloc::string::String;
use alloc::vec::Vec;

use serde::{Deserialize, Serialize};

use super::layout::{Format, SYSTEM_DIRECTORY};
use super::reader::LODE_DIRECTORY;
use super::shards::part_path;
use super::vote::Sighting;
use super::{Volume, data_directory, xl_meta};

/// What to delete on each disk. A disk need not have all of it.
///
/// This is stored as JSON on all disks before anything is deleted. A key that is half deleted cannot be read any more, so an
/// interrupted deletion is completed from that record.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct KeyFiles {
    files: Vec<String>,
    /// These are removed only if they are empty.
    directories: BTreeSet<String>,
}

impl KeyFiles {
    /// The files, in the order in which to delete them.
    pub fn files(&self) -> impl Iterator<Item = &str> {
        self.files.iter().map(String::as_str).filter(|path| is_below_bucket(path))
    }

    /// The directories, each before those that contain it.
    pub fn directories(&self) -> impl Iterator<Item = &str> {
        self.directories.iter().rev().map(String::as_str).filter(|path| is_below_bucket(path))
    }

    fn add_with_parents(&mut self, mut directory: &str) {
        while self.directories.insert(directory.into())
            && let Some((parent, _)) = directory.rsplit_once('/')
        {
            directory = parent;
        }
    }
}

/// Whatever a stored record says, neither a bucket's own directory nor anything outside the buckets is deleted.
fn is_below_bucket(path: &str) -> bool {
    let Some((bucket, _)) = path.split_once('/') else { return false };
    let has_plain_names = path.split('/').all(|name| !matches!(name, "" | "." | ".."));
    has_plain_names && bucket != SYSTEM_DIRECTORY && bucket != LODE_DIRECTORY
}

impl Volume {
    /// The files of all versions of these keys. They include what a disk that was away still has of earlier versions, and the
    /// parts that MinIO has failed to delete with their versions. Those would later look like an object that has lost its `xl.meta`.
    #[must_use]
    pub fn files_of(&self, bucket: &str, keys: &[String]) -> KeyFiles {
        let reader = &self.reader;
        let place = reader.place(bucket);
        let mut found = KeyFiles::default();
        for key in keys {
            let path = place.path_of(key);
            if place.format != Format::Erasure && !key.ends_with('/') {
                found.add_with_parents(path.rsplit_once('/').map_or("", |(parent, _)| parent));
                found.files.push(path);
                continue;
            }
            found.add_with_parents(&path);
            let mut parts = BTreeSet::new();
            for disk in reader.layout.disks() {
                parts.extend(data_directory::all_parts(&*reader.files, disk.index, &path));
                let Sighting::Versions(versions) = place.look_up(&*reader.files, disk.index, key) else { continue };
                for stored in versions.iter().filter(|stored| stored.inline.is_none()) {
                    let Some(object) = stored.version.object() else { continue };
                    parts.extend(object.parts.iter().map(|part| part_path(&path, stored.directory, part)));
                }
            }
            found.directories.extend(parts.iter().filter_map(|part| Some(String::from(part.rsplit_once('/')?.0))));
            found.files.extend(parts);
            if place.format == Format::Erasure {
                found.files.push(format!("{path}/{}", xl_meta::FILE_NAME));
            }
        }
        self.forget_histories();
        found
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_record_cannot_name_anything_outside_the_buckets() {
        let paths = [
            "b/k/xl.meta",
            "b",
            "/etc/passwd",
            "b/../lode.sys/x",
            "lode.sys/disk.json",
            ".minio.sys/format.json",
            "b//k",
        ];
        let record = KeyFiles { files: paths.map(String::from).into(), directories: paths.map(String::from).into() };
        assert_eq!(Vec::from_iter(record.files()), ["b/k/xl.meta"]);
        assert_eq!(Vec::from_iter(record.directories()), ["b/k/xl.meta"]);
    }
}
