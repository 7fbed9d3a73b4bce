//! Finds out which kind of volume some directories are, and how its disks form erasure sets.

use alloc::collections::BTreeMap;
use alloc::string::String;
use alloc::vec::Vec;
use alloc::{format, vec};

use serde::Deserialize;

use super::driver::{FileError, Files, read_file};
use super::xl_meta;
use crate::base::json::lenient;
use crate::replication::settings::{Notes, State};

/// The directory of MinIO's own files on each disk.
pub const SYSTEM_DIRECTORY: &str = ".minio.sys";

/// The file that describes a disk. MinIO does not start if it cannot read this.
pub const FORMAT_FILE: &str = ".minio.sys/format.json";

/// Lode moves [`FORMAT_FILE`] here before it deletes any of MinIO's files.
pub const SAVED_FORMAT_FILE: &str = ".minio.sys/format.json.before-lode";

/// Lode creates this before it deletes any of MinIO's files. It stays even if the operator enables MinIO again.
pub const FREED_MARKER: &str = ".minio.sys/freed-by-lode";

/// What Lode writes into [`FORMAT_FILE`] instead. Without any such file, MinIO would format the disk and start.
pub const DISABLED_FORMAT: &str = concat!(
    r#"{"version":"freed by Lode","format":"freed by Lode","note":"Lode has imported this volume and deleted MinIO's "#,
    r#"objects, so MinIO must not start. The original of this file is format.json.before-lode."}"#,
    "\n"
);

/// MinIO creates this file on a replaced disk, and records in it how far it has filled the disk.
const HEALING_FILE: &str = ".minio.sys/buckets/.healing.bin";

const MAX_FORMAT_BYTES: usize = 1 << 20;

/// The file names all buckets.
const MAX_HEALING_BYTES: usize = 64 << 20;

/// MinIO allows 16 disks in a set.
pub(super) const MAX_SET_SIZE: usize = 32;

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Format {
    /// Each object is a directory with an `xl.meta`.
    Erasure,
    /// MinIO's old file-system mode: each object is a file, and its metadata is in `.minio.sys`.
    FileSystem,
    /// Files that no MinIO has written.
    PlainFolder,
}

/// The disks that hold the shards of the same objects.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) struct ErasureSet {
    /// How many disks it has, including those that are missing.
    pub(super) size: usize,
    pub(super) disks: Vec<Disk>,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) struct Disk {
    /// The index of its directory.
    pub(super) index: usize,
    /// Its place in its erasure set, counted from 0.
    pub(super) position: usize,
    /// Whether MinIO was still filling it. That it lacks an object then means nothing.
    pub(super) is_healing: bool,
}

#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) struct Layout {
    pub(super) format: Format,
    /// MinIO's deployment ID. It is empty for a plain folder.
    pub(super) id: String,
    /// The sets of all pools.
    pub(super) sets: Vec<ErasureSet>,
    pub(super) pools: usize,
    /// How many disks have [`DISABLED_FORMAT`].
    pub(super) disabled_disks: usize,
}

#[derive(Default, Deserialize)]
#[serde(default)]
struct FormatFile {
    version: String,
    format: String,
    id: String,
    xl: ErasureFormat,
}

#[derive(Default, Deserialize)]
#[serde(default)]
struct ErasureFormat {
    version: String,
    /// The ID of this disk.
    this: String,
    /// The IDs of the disks in each set of this disk's pool.
    sets: Vec<Vec<String>>,
}

/// The content of [`HEALING_FILE`], in MessagePack. Older releases have no flag, and delete the file instead.
#[derive(Default, Deserialize)]
#[serde(default, rename_all = "PascalCase")]
struct Healing {
    finished: bool,
    items_failed: u64,
}

/// A directory with a format that can be read.
struct Formatted {
    index: usize,
    file: FormatFile,
    is_disabled: bool,
}

impl ErasureSet {
    /// Whether the missing disks may have objects that the present ones know nothing about.
    pub(super) const fn is_lost(&self) -> bool {
        self.disks.len() * 2 < self.size
    }
}

impl Layout {
    /// `names` are the directories, for messages. Those that are no disks of the volume get a note.
    pub(super) fn read(files: &dyn Files, names: &[String], notes: &mut Notes) -> Result<Self, String> {
        let mut formatted = Vec::new();
        let mut causes = Vec::new();
        for (index, name) in names.iter().enumerate() {
            match read_format(files, index) {
                Ok(Some(disk)) => formatted.push(disk),
                Ok(None) => notes.about(name).add(State::Remark, "it is not used, because it is no disk of MinIO"),
                Err(cause) => {
                    notes.about(name).add(State::Remark, format!("it is not used: {cause}"));
                    causes.push(format!("{name}: {cause}"));
                }
            }
        }
        let Some(first) = formatted.first() else {
            notes.all.clear();
            return causes.into_iter().next().map_or_else(|| Self::plain_folder(files, names), Err);
        };
        if let Some(other) = formatted.iter().find(|other| !other.file.is_of_same_volume(&first.file)) {
            return Err(format!("{} and {} belong to different MinIO stores", names[first.index], names[other.index]));
        }
        let mut layout = Self {
            format: Format::Erasure,
            id: first.file.id.chars().filter(char::is_ascii_hexdigit).take(32).collect(),
            sets: Vec::new(),
            pools: 1,
            disabled_disks: formatted.iter().filter(|disk| disk.is_disabled).count(),
        };
        if first.file.format == "fs" {
            if let Some(second) = formatted.get(1) {
                return Err(format!(
                    "{} and {} are two stores: import one at a time",
                    names[first.index], names[second.index]
                ));
            }
            layout.format = Format::FileSystem;
            layout.sets = vec![single_disk(first.index)];
        } else {
            layout.assemble_sets(files, names, &formatted)?;
        }
        Ok(layout)
    }

    fn plain_folder(files: &dyn Files, names: &[String]) -> Result<Self, String> {
        let [name] = names else {
            return Err(format!("none of the directories has {FORMAT_FILE}. Import plain folders one at a time"));
        };
        match files.open(0, "") {
            Ok(root) if root.facts().is_directory => {}
            Ok(_) | Err(FileError::Missing) => return Err(format!("{name} is not a directory")),
            Err(error) => return Err(error.into()),
        }
        Ok(Self {
            format: Format::PlainFolder,
            id: String::new(),
            sets: vec![single_disk(0)],
            pools: 1,
            disabled_disks: 0,
        })
    }

    fn assemble_sets(&mut self, files: &dyn Files, names: &[String], formatted: &[Formatted]) -> Result<(), String> {
        let mut present = BTreeMap::new();
        for disk in formatted {
            if let Some(other) = present.insert(&disk.file.xl.this, disk.index) {
                return Err(format!(
                    "{} and {} are the same disk of MinIO: leave one out",
                    names[other], names[disk.index]
                ));
            }
        }
        let mut pools: Vec<_> = formatted.iter().map(|disk| &disk.file.xl.sets).collect();
        pools.sort();
        pools.dedup();
        self.pools = pools.len();
        for ids in pools.into_iter().flatten() {
            let disks = ids.iter().enumerate().filter_map(|(position, id)| {
                let index = present.remove(id)?;
                Some(Disk { index, position, is_healing: is_healing(files, index) })
            });
            self.sets.push(ErasureSet { size: ids.len(), disks: disks.collect() });
        }
        if self.sets.iter().all(ErasureSet::is_lost) {
            return Err(format!(
                "MinIO had {} disks, and only {} of them are given. At least half the disks of an erasure set are needed. If \
                 MinIO ran on several machines, mount all their disks here, or start it and import from its URL",
                self.disk_count(),
                formatted.len()
            ));
        }
        Ok(())
    }

    /// How many disks the known pools have, including those that are missing.
    pub(super) fn disk_count(&self) -> usize {
        self.sets.iter().map(|set| set.size).sum()
    }

    pub(super) fn disks(&self) -> impl Iterator<Item = &Disk> {
        self.sets.iter().flat_map(|set| &set.disks)
    }
}

impl FormatFile {
    fn is_of_same_volume(&self, other: &Self) -> bool {
        self.id == other.id && self.format == other.format
    }

    fn is_known(&self) -> bool {
        let sets = &self.xl.sets;
        let has_valid_sets = sets.iter().all(|set| (1..=MAX_SET_SIZE).contains(&set.len()));
        let is_member = sets.iter().any(|set| set.contains(&self.xl.this));
        self.version == "1"
            && match self.format.as_str() {
                "fs" => true,
                "xl" | "xl-single" => self.xl.version == "3" && has_valid_sets && is_member,
                _ => false,
            }
    }
}

fn single_disk(index: usize) -> ErasureSet {
    ErasureSet { size: 1, disks: vec![Disk { index, position: 0, is_healing: false }] }
}

/// MinIO also calls a healing finished if it has given up on some objects. The disk then lacks objects that were never deleted.
fn is_healing(files: &dyn Files, index: usize) -> bool {
    let Some(read) = read_file(files, index, HEALING_FILE, MAX_HEALING_BYTES).transpose() else { return false };
    let healing = read.ok().and_then(|bytes| xl_meta::parse::<Healing>(&bytes)).unwrap_or_default();
    !healing.finished || healing.items_failed > 0
}

/// Returns `None` if MinIO has never used the directory.
fn read_format(files: &dyn Files, index: usize) -> Result<Option<Formatted>, String> {
    let mut bytes = read_file(files, index, FORMAT_FILE, MAX_FORMAT_BYTES)?;
    let is_disabled = bytes.as_deref() == Some(DISABLED_FORMAT.as_bytes());
    if is_disabled {
        bytes = read_file(files, index, SAVED_FORMAT_FILE, MAX_FORMAT_BYTES)?;
    }
    let Some(bytes) = bytes else {
        // Taking such a disk for a plain folder would import its shards as objects.
        return match files.open(index, SYSTEM_DIRECTORY) {
            Err(FileError::Missing) => Ok(None),
            Err(error) => Err(error.into()),
            Ok(_) => Err(format!("{} is missing", if is_disabled { SAVED_FORMAT_FILE } else { FORMAT_FILE })),
        };
    };
    let file: FormatFile = lenient::object(&serde_json::from_slice(&bytes).unwrap_or_default());
    if !file.is_known() {
        return Err(format!("{FORMAT_FILE} is damaged, or has a format that Lode does not know"));
    }
    Ok(Some(Formatted { index, file, is_disabled }))
}
