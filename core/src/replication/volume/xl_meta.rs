//! Parses `xl.meta`, in which one disk describes all versions of one object key.
//!
//! The file begins with `XL2 ` and the numbers of its format, major and minor, as two little-endian `u16`. The rest is MessagePack:
//!
//! | Format | Versions | Checksum | Inline data |
//! |---|---|---|---|
//! | 1.0 | a map with the array `Versions` | no | no |
//! | 1.1 | the same, wrapped in a binary | no | yes |
//! | 1.2 | the same | yes | yes |
//! | 1.3 | a binary with three numbers (the last is the count), and two binaries for each version | yes | yes |
//!
//! The checksum is the low half of the binary's XXH64. The inline data is the byte 1 and a map from version IDs to the shards of
//! small objects.

use alloc::collections::BTreeMap;
use alloc::string::String;
use alloc::vec::Vec;
use alloc::{format, vec};
use core::ops::Range;

use rmp::decode;
use serde::Deserialize;
use twox_hash::XxHash64;

use super::data_directory::{DataDirectory, uuid_text};
use super::driver::OpenFile;
use super::layout::MAX_SET_SIZE;
use super::version::{Erasure, Metadata, NULL_ID, Object, Part, State, UNKNOWN_ID, Version};

pub(super) const FILE_NAME: &str = "xl.meta";

/// The limit for the descriptions of a key's versions. It suffices for about 100,000 versions.
const MAX_METADATA_BYTES: u64 = 64 << 20;

/// MinIO writes blocks of 1 MiB, and has written 10 MiB until 2021.
const MAX_BLOCK_BYTES: u32 = 16 << 20;

const MAX_PARTS: usize = 10_000;
const MAX_PART_BYTES: u64 = 1 << 50;

/// MinIO's own structures are nested five deep.
const MAX_DEPTH: usize = 16;

/// Most files are described by their first bytes, so a listing need not read their inline data.
const READ_AHEAD_BYTES: u64 = 4096;

/// The headers of an entry in the inline data fit into this.
const MAX_ENTRY_HEAD_BYTES: u64 = 64;

const DAMAGED: &str = "its xl.meta is damaged";
const UNKNOWN_FORMAT: &str = "it has a format that Lode does not know. Import it from the running MinIO";
const LEGACY_FORMAT: &str = "it has MinIO's format from before mid-2020. Import it from the running MinIO";

/// A version, and what this disk holds of its content.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) struct DiskVersion {
    pub(super) version: Version,
    pub(super) placement: Placement,
    pub(super) directory: DataDirectory,
    /// Where `xl.meta` holds this disk's shard. With `None`, each part has a file.
    pub(super) inline: Option<Range<u64>>,
}

/// Which disk has which shard of a version. Shards are counted from 1 here.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub(super) struct Placement {
    /// The shard of each disk in the erasure set.
    distribution: Vec<u8>,
    /// The shard that this disk claims to have.
    index: u8,
}

impl DiskVersion {
    pub(super) fn without_shards(version: Version) -> Self {
        Self { version, placement: Placement::default(), directory: DataDirectory::default(), inline: None }
    }
}

impl Placement {
    /// The shard of the disk with this position in its set, counted from 0. Returns `None` if that is uncertain.
    ///
    /// The disk's own claim cannot be relied on: when an object is copied onto itself, MinIO overwrites it with the position. A
    /// wrong shard number would give wrong bytes that pass every hash.
    pub(super) fn shard_at(&self, position: usize) -> Option<u8> {
        let shard = *self.distribution.get(position)?;
        let is_plausible = self.index == shard || usize::from(self.index) == position + 1;
        shard.checked_sub(1).filter(|_| is_plausible)
    }
}

#[derive(Deserialize)]
struct Unindexed<'a> {
    #[serde(borrow, rename = "Versions")]
    versions: Option<Vec<Entry<'a>>>,
}

#[derive(Deserialize)]
struct Entry<'a> {
    #[serde(rename = "Type")]
    kind: u8,
    #[serde(borrow, rename = "V2Obj")]
    object: Option<ObjectEntry<'a>>,
    #[serde(borrow, rename = "DelObj")]
    marker: Option<MarkerEntry<'a>>,
}

/// Names and values are read as bytes, because clients can send headers that are not UTF-8.
type RawMap<'a> = BTreeMap<&'a [u8], Option<&'a [u8]>>;

#[derive(Deserialize)]
#[serde(rename_all = "PascalCase")]
struct ObjectEntry<'a> {
    #[serde(rename = "ID")]
    id: &'a [u8],
    d_dir: &'a [u8],
    ec_algo: u8,
    ec_m: u8,
    ec_n: u8,
    ec_b_size: u32,
    ec_index: u8,
    ec_dist: Vec<u8>,
    c_sum_algo: u8,
    part_nums: Option<Vec<u32>>,
    part_sizes: Option<Vec<u64>>,
    part_a_sizes: Option<Vec<i64>>,
    size: i64,
    m_time: i64,
    #[serde(borrow)]
    meta_sys: Option<RawMap<'a>>,
    #[serde(borrow)]
    meta_usr: Option<RawMap<'a>>,
}

#[derive(Deserialize)]
#[serde(rename_all = "PascalCase")]
struct MarkerEntry<'a> {
    #[serde(rename = "ID")]
    id: &'a [u8],
    m_time: i64,
    #[serde(borrow)]
    meta_sys: Option<RawMap<'a>>,
}

/// Reads a file from front to back, with few calls.
struct Cursor<'a> {
    file: &'a dyn OpenFile,
    position: u64,
    buffer: Vec<u8>,
    buffer_start: u64,
}

/// Returns the versions in the order of the file.
pub(super) fn read(file: &dyn OpenFile) -> Result<Vec<DiskVersion>, String> {
    let mut cursor = Cursor { file, position: 0, buffer: Vec::new(), buffer_start: 0 };
    let minor = match cursor.take(8)?.split_first_chunk() {
        Some((b"XL2 ", b"1   " | [1, 0, 0, 0])) => 0,
        Some((b"XL2 ", [1, 0, minor @ 1..=3, 0])) => *minor,
        Some((b"XL2 ", _)) => return Err(UNKNOWN_FORMAT.into()),
        Some(_) | None => return Err(DAMAGED.into()),
    };
    let length =
        if minor == 0 { cursor.remaining() } else { cursor.head(|head| decode::read_bin_len(head).ok())?.into() };
    if length > MAX_METADATA_BYTES {
        return Err(format!("its xl.meta describes more than {} MiB of versions", MAX_METADATA_BYTES >> 20));
    }
    let metadata = cursor.take(length)?.to_vec();
    if minor >= 2 {
        let checksum: u64 = cursor.head(|head| decode::read_int(head).ok())?;
        if checksum != XxHash64::oneshot(0, &metadata) & u64::from(u32::MAX) {
            return Err(DAMAGED.into());
        }
    }
    let entries = if minor >= 3 {
        read_indexed(&metadata)
    } else {
        parse::<Unindexed<'_>>(&metadata).map(|all| all.versions.unwrap_or_default())
    };
    // If the inline data is damaged, this disk lacks some shards, but still describes its versions correctly.
    let mut inline = BTreeMap::new();
    _ = locate_inline_data(&mut cursor, &mut inline);
    let entries = entries.ok_or(UNKNOWN_FORMAT)?;
    Ok(entries.into_iter().map(|entry| entry.into_version(&inline)).collect())
}

/// Parses one MessagePack value.
pub(super) fn parse<'a, T: Deserialize<'a>>(bytes: &'a [u8]) -> Option<T> {
    let mut deserializer = rmp_serde::Deserializer::from_read_ref(bytes);
    deserializer.set_max_depth(MAX_DEPTH);
    T::deserialize(&mut deserializer).ok()
}

fn read_indexed(mut bytes: &[u8]) -> Option<Vec<Entry<'_>>> {
    let _header_format: u64 = decode::read_int(&mut bytes).ok()?;
    let entry_format: u64 = decode::read_int(&mut bytes).ok()?;
    let count: u64 = decode::read_int(&mut bytes).ok()?;
    if entry_format > 3 {
        return None;
    }
    let mut entries = Vec::new();
    for _ in 0..count {
        // The first binary only summarizes the second, and its members differ between releases.
        take_binary(&mut bytes)?;
        entries.push(parse(take_binary(&mut bytes)?)?);
    }
    Some(entries)
}

fn take_binary<'a>(bytes: &mut &'a [u8]) -> Option<&'a [u8]> {
    let length = decode::read_bin_len(bytes).ok()?;
    bytes.split_off(..usize::try_from(length).ok()?)
}

fn locate_inline_data(cursor: &mut Cursor<'_>, found: &mut BTreeMap<String, Range<u64>>) -> Result<(), String> {
    if cursor.take(1)? != [1] {
        return Err(UNKNOWN_FORMAT.into());
    }
    for _ in 0..cursor.head(|head| decode::read_map_len(head).ok())? {
        let name = cursor.head(|head| {
            let length = decode::read_str_len(head).ok()?;
            head.split_off(..usize::try_from(length).ok()?).map(|name| String::from_utf8_lossy(name).into_owned())
        })?;
        let length = u64::from(cursor.head(|head| decode::read_bin_len(head).ok())?);
        found.insert(name, cursor.position..cursor.position + length);
        cursor.position += length;
    }
    Ok(())
}

impl Cursor<'_> {
    fn remaining(&self) -> u64 {
        self.file.facts().size_bytes.saturating_sub(self.position)
    }

    fn take(&mut self, length: u64) -> Result<&[u8], String> {
        if length > self.remaining() {
            return Err(DAMAGED.into());
        }
        let to_size = |bytes: u64| usize::try_from(bytes).map_err(|_| DAMAGED);
        if self.position + length > self.buffer_start + self.buffer.len() as u64 {
            self.buffer = vec![0; to_size(length.max(READ_AHEAD_BYTES).min(self.remaining()))?];
            self.buffer_start = self.position;
            self.file.read_at(self.position, &mut self.buffer)?;
        }
        let start = to_size(self.position - self.buffer_start)?;
        self.position += length;
        Ok(&self.buffer[start..][..to_size(length)?])
    }

    /// Parses a short value, and moves on by as many bytes as `read` has consumed.
    fn head<T>(&mut self, read: impl FnOnce(&mut &[u8]) -> Option<T>) -> Result<T, String> {
        let mut head = self.take(MAX_ENTRY_HEAD_BYTES.min(self.remaining()))?;
        let value = read(&mut head).ok_or(DAMAGED)?;
        let unused = head.len() as u64;
        self.position -= unused;
        Ok(value)
    }
}

impl Entry<'_> {
    fn into_version(self, inline: &BTreeMap<String, Range<u64>>) -> DiskVersion {
        match self {
            Self { kind: 1, object: Some(entry), .. } => {
                let version = entry.to_version();
                let directory = DataDirectory::read(entry.d_dir).unwrap_or_default();
                let inline = inline.get(&version.id).or_else(|| inline.get(&directory.name())).cloned();
                DiskVersion {
                    version,
                    placement: Placement { distribution: entry.ec_dist, index: entry.ec_index },
                    directory,
                    inline,
                }
            }
            Self { kind: 2, marker: Some(entry), .. } => {
                let state = if is_removed(entry.meta_sys.as_ref()) { State::Removed } else { State::Marker };
                DiskVersion::without_shards(version_of(entry.id, entry.m_time, state))
            }
            Self { kind: 3, .. } => DiskVersion::without_shards(Version::unreadable(NULL_ID, LEGACY_FORMAT)),
            _ => DiskVersion::without_shards(Version::unreadable(UNKNOWN_ID, UNKNOWN_FORMAT)),
        }
    }
}

impl ObjectEntry<'_> {
    fn to_version(&self) -> Version {
        let state = match self.to_object() {
            _ if is_removed(self.meta_sys.as_ref()) => State::Removed,
            Some(object) => State::Object(object),
            None => State::Unreadable(UNKNOWN_FORMAT.into()),
        };
        version_of(self.id, self.m_time, state)
    }

    fn to_object(&self) -> Option<Object> {
        // 1 stands for Reed-Solomon, and for HighwayHash.
        let has_known_algorithms = self.ec_algo == 1 && self.c_sum_algo == 1;
        let shards = usize::from(self.ec_m) + usize::from(self.ec_n);
        let has_valid_code = self.ec_m > 0 && shards <= MAX_SET_SIZE && self.ec_dist.len() == shards;
        if !has_known_algorithms || !has_valid_code || !(1..=MAX_BLOCK_BYTES).contains(&self.ec_b_size) {
            return None;
        }
        DataDirectory::read(self.d_dir)?;
        let mut metadata = Metadata::default();
        for (name, value) in self.meta_usr.iter().chain(&self.meta_sys).flatten() {
            metadata.add(name, value.unwrap_or_default());
        }
        let erasure = Erasure { data_shards: self.ec_m, parity_shards: self.ec_n, block_bytes: self.ec_b_size };
        Some(Object { metadata, parts: self.parts()?, erasure: Some(erasure), has_lost_metadata: false })
    }

    fn parts(&self) -> Option<Vec<Part>> {
        let numbers = self.part_nums.as_deref().unwrap_or_default();
        let sizes = self.part_sizes.as_deref().unwrap_or_default();
        let actual_sizes = self.part_a_sizes.as_deref().unwrap_or_default();
        if numbers.len() != sizes.len() || sizes.len() > MAX_PARTS || sizes.iter().any(|size| *size > MAX_PART_BYTES) {
            return None;
        }
        if i64::try_from(sizes.iter().sum::<u64>()) != Ok(self.size) {
            return None;
        }
        let part = |index: usize| Part {
            number: numbers[index],
            stored_bytes: sizes[index],
            actual_bytes: actual_sizes.get(index).and_then(|size| u64::try_from(*size).ok()),
        };
        Some((0..sizes.len()).map(part).collect())
    }
}

fn version_of(id: &[u8], modified_nanos: i64, state: State) -> Version {
    let id = if id == [0; 16] { Some(NULL_ID.into()) } else { uuid_text(id) };
    match id {
        Some(id) => Version { id, modified_nanos: modified_nanos.try_into().unwrap_or(0), state },
        None => Version::unreadable(UNKNOWN_ID, UNKNOWN_FORMAT),
    }
}

/// Whether the entry is only a reminder to delete something in a tier, or in a replica.
fn is_removed(internal: Option<&RawMap<'_>>) -> bool {
    internal.into_iter().flatten().any(|(name, value)| match &*name.to_ascii_lowercase() {
        b"x-minio-internal-free-version" => true,
        b"x-minio-internal-purgestatus" | b"purgestatus" => value.is_some_and(|status| !status.is_empty()),
        _ => false,
    })
}
