//! The JSON of `/redundancy`, which the server writes and the command line reads.

use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};

/// The answer, which is also a part of `/cluster`.
#[derive(Debug, Serialize, Deserialize)]
#[non_exhaustive]
pub struct Redundancy {
    /// `None` unless it is set.
    pub cluster: Option<String>,
    /// That setting, or else the copies of this server's configuration.
    pub effective: String,
    pub buckets: BTreeMap<String, String>,
    /// The buckets, live or deleted, whose undo windows hold a stronger redundancy than their setting.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub held: BTreeMap<String, String>,
    pub coded_from_bytes: u64,
    /// Why new large objects do not get all their shards now.
    pub warning: Option<String>,
    /// `None` before the first count.
    pub stored: Option<Stored>,
    /// `None` until the blobs are counted under the present settings.
    pub conversion: Option<Conversion>,
}

/// Numbers of blobs at the last count, less what may have been lost since.
#[derive(Debug, Serialize, Deserialize)]
#[non_exhaustive]
pub struct Stored {
    pub coded: u64,
    pub by_code: BTreeMap<String, u64>,
    /// Those that can be read, by how many more shards they may lose.
    pub by_spare: BTreeMap<usize, u64>,
    pub short: u64,
    pub unreadable: u64,
    /// Those that cannot be completed, converted or drained, because too few disks have room.
    pub lack_room: u64,
    /// Whether copies or shards were lost since the count began. The figures then assume the worst.
    #[serde(default)]
    pub worst_case: bool,
}

#[derive(Debug, Serialize, Deserialize)]
#[non_exhaustive]
pub struct Conversion {
    pub done: Amount,
    pub left: Amount,
    /// The part of `left` for which too few disks have room.
    pub blocked: Amount,
}

#[derive(Debug, Serialize, Deserialize)]
#[non_exhaustive]
pub struct Amount {
    pub blobs: u64,
    pub bytes: u64,
}
