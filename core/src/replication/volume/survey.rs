//! Walks through a whole volume to measure it, and to tell later whether MinIO has written to it.

use alloc::string::String;
use alloc::vec::Vec;

use sha2::{Digest as _, Sha256};

use super::listing::History;
use super::place::ORPHANED_PARTS;
use super::version::{Object, State};
use super::{Volume, users};
use crate::base::hex;

/// What a volume holds.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Survey {
    /// A hash of the buckets, their settings, their versions and the users. It changes when a client changes any of these, but not
    /// when MinIO merely starts, scans or heals.
    ///
    /// It is stored with an adoption, so later releases must compute it in the same way.
    pub fingerprint: String,
    /// The number of object keys.
    pub keys: u64,
    /// The size of the objects' shards on all disks together.
    pub stored_bytes: u64,
}

/// What an import has to store for one object key.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct KeySize {
    pub key: String,
    /// The versions that can be read.
    pub versions: Vec<VersionSize>,
    /// Whether all its versions can be read. Otherwise its files are never freed.
    pub is_readable: bool,
}

#[derive(Debug, Clone, PartialEq, Eq)]
pub struct VersionSize {
    pub id: String,
    /// The sizes after decompression. A delete marker has no parts.
    pub part_sizes: Vec<u64>,
    /// The size of its headers and tags.
    pub metadata_bytes: u64,
}

/// Each value is hashed with its length, so that two different sequences of values cannot give the same bytes.
#[derive(Default)]
struct Fingerprint(Sha256);

impl Fingerprint {
    fn add(&mut self, value: impl AsRef<[u8]>) {
        self.0.update((value.as_ref().len() as u64).to_le_bytes());
        self.0.update(value);
    }

    fn add_key(&mut self, key: &str, history: &History) {
        // No client sees such parts, and MinIO's scanner deletes them.
        if history
            .iter()
            .all(|chosen| matches!(&chosen.version.state, State::Unreadable(cause) if cause == ORPHANED_PARTS))
        {
            return;
        }
        self.add(key);
        for chosen in history.iter() {
            let version = &chosen.version;
            self.add(&version.id);
            self.add(version.modified_nanos.to_le_bytes());
            // Tags and locks change without a new time.
            if let State::Object(object) = &version.state {
                self.add(object.metadata.text("x-amz-tagging").unwrap_or_default());
                for (name, value) in object.metadata.headers() {
                    self.add(name);
                    self.add(value);
                }
            }
        }
    }
}

impl Volume {
    /// Reads the metadata of all versions. After each key, `goes_on` gets the number of versions so far. If it returns `false`, the
    /// survey ends without a result.
    pub fn survey(&self, goes_on: &mut dyn FnMut(u64) -> bool) -> Option<Survey> {
        let mut fingerprint = Fingerprint::default();
        let mut stored_bytes: u64 = 0;
        let mut keys = 0;
        let mut versions = 0;
        for bucket in &self.buckets {
            fingerprint.add(bucket);
            for (name, document) in self.settings(bucket).iter().flat_map(|settings| &settings.0) {
                fingerprint.add(name);
                fingerprint.add(document);
            }
            let mut listing = self.reader.listing(bucket, "", "");
            while let Some((key, history)) = self.reader.next_key(&mut listing) {
                fingerprint.add_key(&key, &history);
                for object in history.iter().filter_map(|chosen| chosen.version.object()) {
                    stored_bytes = stored_bytes.saturating_add(bytes_on_disks(object));
                }
                keys += 1;
                versions += history.len() as u64;
                if !goes_on(versions) {
                    return None;
                }
            }
        }
        users::walk(&self.reader, &mut |key, history| fingerprint.add_key(key, history));
        Some(Survey { fingerprint: hex::text(&fingerprint.0.finalize()), keys, stored_bytes })
    }

    /// The names of the buckets, in the order in which they are imported.
    pub fn bucket_names(&self) -> impl Iterator<Item = &str> {
        self.buckets.iter().map(String::as_str)
    }

    /// Reads the metadata of a bucket's keys, in ascending order.
    pub fn key_sizes<'a>(&'a self, bucket: &'a str) -> impl Iterator<Item = KeySize> + 'a {
        let mut listing = self.reader.listing(bucket, "", "");
        core::iter::from_fn(move || {
            let (key, history) = self.reader.next_key(&mut listing)?;
            Some(self.measure(bucket, key, &history))
        })
    }

    fn measure(&self, bucket: &str, key: String, history: &History) -> KeySize {
        let mut versions = Vec::new();
        for chosen in history.iter() {
            let Ok(opened) = self.reader.open_version(bucket, &key, chosen) else { continue };
            let mut size = VersionSize { id: chosen.version.id.clone(), part_sizes: Vec::new(), metadata_bytes: 0 };
            if let Some(object) = opened {
                let description = object.description;
                let header_bytes: usize =
                    description.headers.0.iter().map(|(name, value)| name.len() + value.len()).sum();
                size.metadata_bytes = (header_bytes + description.tags.len()) as u64;
                size.part_sizes = description.part_sizes;
            }
            versions.push(size);
        }
        KeySize { key, is_readable: versions.len() == history.len(), versions }
    }
}

fn bytes_on_disks(object: &Object) -> u64 {
    let stored_bytes: u64 = object.parts.iter().map(|part| part.stored_bytes).sum();
    let Some(erasure) = &object.erasure else { return stored_bytes };
    let shards = u64::from(erasure.data_shards) + u64::from(erasure.parity_shards);
    stored_bytes.div_ceil(erasure.data_shards.into()).saturating_mul(shards)
}
