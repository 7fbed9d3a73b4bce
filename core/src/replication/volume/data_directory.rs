//! The directories that hold the shards of a version, as `KEY/UUID/part.N`.
//!
//! Only a key's `xl.meta` says what these files mean. This also recognizes them by their names, for when that file is gone.

use alloc::format;
use alloc::string::String;
use alloc::vec::Vec;

use super::driver::{EntryKind, Files};

/// A directory that stands for a prefix may have millions of keys that are named like data directories. The directory of an object
/// has few other entries, so these suffice to tell the two apart.
const MAX_INSPECTED_DIRECTORIES: usize = 16;

/// The data directory of a version on one disk. After a rebalancing, the disks may have different ones.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub(super) struct DataDirectory([u8; 16]);

impl DataDirectory {
    pub(super) fn read(bytes: &[u8]) -> Option<Self> {
        bytes.try_into().ok().map(Self)
    }

    pub(super) fn name(self) -> String {
        uuid_text(&self.0).unwrap_or_default()
    }
}

pub(super) fn uuid_text(bytes: &[u8]) -> Option<String> {
    let mut text = format!("{:032x}", u128::from_be_bytes(bytes.try_into().ok()?));
    for position in [20, 16, 12, 8] {
        text.insert(position, '-');
    }
    Some(text)
}

/// Whether a data directory can have this name. MinIO has moved the parts of objects from before mid-2020 to `legacy`.
pub(super) fn is_directory_name(name: &str) -> bool {
    let has_uuid_groups = name.split('-').map(str::len).eq([8, 4, 4, 4, 12]);
    name == "legacy" || (has_uuid_groups && name.bytes().all(|byte| byte == b'-' || byte.is_ascii_hexdigit()))
}

pub(super) fn is_part_name(name: &str) -> bool {
    name.strip_prefix("part.").is_some_and(|number| number.parse::<u32>().is_ok())
}

/// The entries of one directory that matter for finding parts.
#[derive(Default)]
struct Entries {
    parts: Vec<String>,
    data_directories: Vec<String>,
    has_legacy_metadata: bool,
}

impl Entries {
    fn read(files: &dyn Files, disk: usize, path: &str, max_directories: usize) -> Self {
        let mut entries = Self::default();
        // The walk reports a directory that cannot be read.
        _ = files.list(disk, &format!("{path}/"), &mut |name, kind| {
            let name = str::from_utf8(name).unwrap_or_default();
            match kind {
                EntryKind::File if is_part_name(name) => entries.parts.push(name.into()),
                EntryKind::File => entries.has_legacy_metadata |= name == "xl.json",
                EntryKind::Directory if entries.data_directories.len() < max_directories && is_directory_name(name) => {
                    entries.data_directories.push(name.into());
                }
                EntryKind::Directory | EntryKind::Special => {}
            }
        });
        entries
    }
}

/// Whether there are parts for this key, which has no `xl.meta`. `path` is its directory.
pub(super) fn has_orphaned_parts(files: &dyn Files, disk: usize, key: &str, path: &str) -> bool {
    let entries = Entries::read(files, disk, path, MAX_INSPECTED_DIRECTORIES);
    // The parts in a data directory belong to the key above it, and an `xl.json` is reported by itself.
    let is_data_directory = key.rsplit_once('/').is_some_and(|(_, name)| is_directory_name(name));
    if !entries.parts.is_empty() && !is_data_directory && !entries.has_legacy_metadata {
        return true;
    }
    let has_parts = |name: &String| !Entries::read(files, disk, &format!("{path}/{name}"), 0).parts.is_empty();
    entries.data_directories.iter().any(has_parts)
}

/// The paths of the parts in all data directories of a key, whether or not its `xl.meta` names them.
pub(super) fn all_parts(files: &dyn Files, disk: usize, path: &str) -> Vec<String> {
    let mut paths = Vec::new();
    for name in Entries::read(files, disk, path, usize::MAX).data_directories {
        let directory = format!("{path}/{name}");
        let entries = Entries::read(files, disk, &directory, 0);
        // With an `xl.json`, this is the directory of a longer key.
        if !entries.has_legacy_metadata {
            paths.extend(entries.parts.iter().map(|part| format!("{directory}/{part}")));
        }
    }
    paths
}
