//! The file `disk.json`, which makes a directory a disk of a store. Only its owner can read it, because it holds a key.
//!
//! | member         | content                                                                                        |
//! |----------------|------------------------------------------------------------------------------------------------|
//! | `format`       | 3 without a `settings_key`, or else 4 while the catalog is mirrored, and otherwise 1           |
//! | `disk`         | the id of this disk. All other members are the same on each disk                               |
//! | `store`        | the id of the store, in hexadecimal                                                            |
//! | `revision`     | rises with each change                                                                         |
//! | `settings_key` | 32 bytes in Base64, which open the copy of the access keys and settings; not on a drained disk |
//! | `catalog`      | `"shared"`, `"not_made"`, or `{"own": …}` with `generation`, `disk`, `id` and `partial`        |
//! | `disks`        | for the id of each disk: its last `folder` and `mount_point`, and whether it is `replaced`     |
//! | `mirror`       | optional: the `choice`, `copies`, `series` and `directories` of [`Mirroring`]                  |
//!
//! Unknown members are ignored. [`lode_core::data_server::disk_set`] says what they mean.

use std::collections::BTreeMap;
use std::path::{Path, PathBuf};

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use lode_core::base::address::DiskId;
use lode_core::data_server::disk_set::{CatalogHome, DiskSet, OwnCatalog, Place, StoreId};
use lode_smol::catalog::settings::SettingsKey;
use lode_smol::catalog::sqlite::mirror::Series;
use serde::{Deserialize, Serialize};

use super::folder::{DISK_FILE, Dir};
use crate::startup::args::CatalogCopies;

const SINGLE_FORMAT: u64 = 1;
const DRAINED_FORMAT: u64 = 3;
/// Format 2 has the same members, and is still read. But release 0.2.0, which accepts it, would take a ballot without a tie-breaker
/// for a damaged one.
const MIRRORED_FORMAT: u64 = 4;

/// The content of a `disk.json`.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) struct DiskFile {
    pub(super) disk: DiskId,
    /// The store's disks, and where its catalog is, as this disk has last recorded them.
    pub(super) set: DiskSet,
    /// `None` on a drained disk whose secrets were erased.
    pub(super) settings_key: Option<SettingsKey>,
    pub(super) mirroring: Mirroring,
}

/// What a store has recorded about the copies of its own catalog.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub(super) struct Mirroring {
    /// The last `--catalog-copies`. It is `None` in a store from before that option, until the operator gives it.
    pub(super) choice: Option<CatalogCopies>,
    /// The number of copies that this choice gave at the last start.
    pub(super) copies: usize,
    /// The random ID that all copies of one mirror share. A catalog that is mirrored anew gets another one, so that the old copy
    /// on a returning disk does not count. `None` while the catalog is a single file.
    pub(super) series: Option<Series>,
    /// The catalog directories that may hold a copy.
    pub(super) directories: Vec<PathBuf>,
    /// Where the file system of each was mounted. A directory that has lost its mount is not used.
    pub(super) mount_points: BTreeMap<PathBuf, PathBuf>,
}

/// Why the file cannot be used.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum DiskFileError {
    /// A later release has written it, in a format that this one does not know.
    Newer,
    Damaged,
}

/// The ID of the disk in this data directory, if it has one that can be read.
pub(crate) fn disk_in(directory: &Path) -> Option<DiskId> {
    let bytes = std::fs::read(Dir::unresolved(directory).file(DISK_FILE)).ok()?;
    DiskFile::parse(&bytes).ok().map(|file| file.disk)
}

/// This is read first, because a later format may have changed all other fields.
#[derive(Deserialize)]
struct FormatOnly {
    format: u64,
}

#[derive(Serialize, Deserialize)]
struct DiskJson {
    format: u64,
    disk: String,
    store: String,
    revision: u64,
    #[serde(skip_serializing_if = "Option::is_none")]
    settings_key: Option<String>,
    catalog: CatalogJson,
    disks: BTreeMap<String, PlaceJson>,
    #[serde(skip_serializing_if = "Option::is_none")]
    mirror: Option<MirrorJson>,
}

#[derive(Serialize, Deserialize)]
struct MirrorJson {
    choice: String,
    copies: usize,
    series: Option<String>,
    directories: Vec<DirectoryJson>,
}

#[derive(Serialize, Deserialize)]
struct DirectoryJson {
    folder: String,
    mount_point: Option<String>,
}

impl MirrorJson {
    fn new(mirroring: &Mirroring) -> Option<Self> {
        let describe = |directory: &PathBuf| DirectoryJson {
            folder: directory.display().to_string(),
            mount_point: mirroring.mount_points.get(directory).map(|point| point.display().to_string()),
        };
        Some(Self {
            choice: mirroring.choice?.to_string(),
            copies: mirroring.copies,
            series: mirroring.series.map(|series| series.to_string()),
            directories: mirroring.directories.iter().map(describe).collect(),
        })
    }

    fn parse(self) -> Option<Mirroring> {
        let mounted = |directory: DirectoryJson| Some((directory.folder.into(), directory.mount_point?.into()));
        Some(Mirroring {
            choice: Some(self.choice.parse().ok()?),
            copies: self.copies,
            series: self.series.map(|series| series.parse()).transpose().ok()?,
            directories: self.directories.iter().map(|directory| PathBuf::from(&directory.folder)).collect(),
            mount_points: self.directories.into_iter().filter_map(mounted).collect(),
        })
    }
}

#[derive(Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
enum CatalogJson {
    /// The catalog is in a database that several machines share.
    Shared,
    /// The store is new, and has no catalog yet.
    NotMade,
    /// The catalog is on `disk`. `generation` rises with each recovery, and `partial` says that disks were missing at the last
    /// one.
    Own { generation: u64, disk: String, id: String, partial: bool },
}

#[derive(Serialize, Deserialize)]
struct PlaceJson {
    folder: String,
    mount_point: String,
    replaced: bool,
}

impl DiskFile {
    pub(super) fn parse(bytes: &[u8]) -> Result<Self, DiskFileError> {
        if serde_json::from_slice::<FormatOnly>(bytes).is_ok_and(|version| version.format > MIRRORED_FORMAT) {
            return Err(DiskFileError::Newer);
        }
        serde_json::from_slice(bytes).ok().and_then(Self::from_json).ok_or(DiskFileError::Damaged)
    }

    fn from_json(json: DiskJson) -> Option<Self> {
        let catalog = match json.catalog {
            CatalogJson::Shared => CatalogHome::Shared,
            CatalogJson::NotMade => CatalogHome::NotMade,
            CatalogJson::Own { generation, disk, id, partial: is_partial } => {
                CatalogHome::Own(OwnCatalog { generation, disk: disk.parse().ok()?, id: id.parse().ok()?, is_partial })
            }
        };
        let store = StoreId(u64::from_str_radix(&json.store, 16).ok()?);
        let mut set = DiskSet { store, revision: json.revision, disks: [].into(), replaced: [].into(), catalog };
        for (disk, PlaceJson { folder, mount_point, replaced }) in json.disks {
            let disk = disk.parse().ok()?;
            set.disks.insert(disk, Place { folder, mount_point });
            if replaced {
                set.replaced.insert(disk);
            }
        }
        let settings_key = match json.format {
            DRAINED_FORMAT => None,
            _ => Some(SettingsKey(STANDARD.decode(json.settings_key?).ok()?.try_into().ok()?)),
        };
        let mirroring = json.mirror.map_or_else(|| Some(Mirroring::default()), MirrorJson::parse)?;
        Some(Self { disk: json.disk.parse().ok()?, set, settings_key, mirroring })
    }

    pub(super) fn to_text(&self) -> String {
        let Self { disk, set, settings_key, mirroring } = self;
        let catalog = match set.catalog.own() {
            Some(OwnCatalog { generation, disk, id, is_partial: partial }) => {
                CatalogJson::Own { generation, disk: disk.to_string(), id: id.to_string(), partial }
            }
            None if set.catalog == CatalogHome::Shared => CatalogJson::Shared,
            None => CatalogJson::NotMade,
        };
        let disks = set.disks.clone().into_iter().map(|(disk, Place { folder, mount_point })| {
            (disk.to_string(), PlaceJson { folder, mount_point, replaced: set.replaced.contains(&disk) })
        });
        let format = match (settings_key, mirroring.series) {
            (None, _) => DRAINED_FORMAT,
            (Some(_), Some(_)) => MIRRORED_FORMAT,
            (Some(_), None) => SINGLE_FORMAT,
        };
        let json = DiskJson {
            format,
            disk: disk.to_string(),
            store: format!("{:016x}", set.store.0),
            revision: set.revision,
            settings_key: settings_key.as_ref().map(|key| STANDARD.encode(key.0)),
            catalog,
            disks: disks.collect(),
            mirror: MirrorJson::new(mirroring),
        };
        let Ok(text) = serde_json::to_string_pretty(&json) else { unreachable!("all keys are strings") };
        text + "\n"
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const FORMAT_1: &str = r#"{
  "format": 1,
  "disk": "disk-00000000000a",
  "store": "00000000000000ff",
  "revision": 3,
  "settings_key": "AQEBAQEBAQEBAQEBAQEBAQEBAQEBAQEBAQEBAQEBAQE=",
  "catalog": {
    "own": {
      "generation": 2,
      "disk": "disk-00000000000a",
      "id": "0000000000000007",
      "partial": true
    }
  },
  "disks": {
    "disk-00000000000a": {
      "folder": "/mnt/d\"1",
      "mount_point": "/",
      "replaced": false
    },
    "disk-00000000000b": {
      "folder": "/mnt/d2/lode",
      "mount_point": "/mnt/d2",
      "replaced": true
    }
  }
}
"#;

    #[test]
    fn format_1_is_read_and_written() {
        let file = DiskFile::parse(FORMAT_1.as_bytes()).unwrap();
        assert_eq!((file.disk, &file.set.replaced), (DiskId::new(10), &[DiskId::new(11)].into()));
        assert_eq!(file.to_text(), FORMAT_1);
        for catalog in [CatalogHome::Shared, CatalogHome::NotMade] {
            let file = DiskFile { set: DiskSet { catalog, ..file.set.clone() }, ..file.clone() };
            assert_eq!(DiskFile::parse(file.to_text().as_bytes()), Ok(file));
        }
    }

    #[test]
    fn only_a_mirrored_catalog_needs_format_4() {
        let mut file = DiskFile::parse(FORMAT_1.as_bytes()).unwrap();
        for (series, format) in [(None, 1), (Some(Series(0xab)), 4)] {
            let directories = vec!["/mnt/ssd".into()];
            let mount_points = [("/mnt/ssd".into(), "/mnt".into())].into();
            file.mirroring =
                Mirroring { choice: Some(CatalogCopies::Auto), copies: 3, series, directories, mount_points };
            let json: serde_json::Value = file.to_text().parse().unwrap();
            let series = series.map(|_| "00000000000000ab");
            let mirror = serde_json::json!({ "choice": "auto", "copies": 3, "series": series, "directories": [{ "folder": "/mnt/ssd", "mount_point": "/mnt" }] });
            assert_eq!((&json["format"], &json["mirror"]), (&format.into(), &mirror));
            assert_eq!(DiskFile::parse(file.to_text().as_bytes()).as_ref(), Ok(&file));
        }
    }

    #[test]
    fn a_later_format_is_told_from_damage() {
        assert_eq!(DiskFile::parse(br#"{"format": 5}"#), Err(DiskFileError::Newer));
        for end in 0..FORMAT_1.len() - 2 {
            assert_eq!(DiskFile::parse(&FORMAT_1.as_bytes()[..end]), Err(DiskFileError::Damaged));
        }
    }
}
