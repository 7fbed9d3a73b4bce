//! Walks through a whole volume to measure it, and to tell later whether MinIO has written to it.

use alloc::string::String;

use sha2::{Digest as _, Sha256};

use super::listing::History;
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
    /// The size of the objects' shards on all disks together.
    pub stored_bytes: u64,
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
                versions += history.len() as u64;
                if !goes_on(versions) {
                    return None;
                }
            }
        }
        users::walk(&self.reader, &mut |key, history| fingerprint.add_key(key, history));
        Some(Survey { fingerprint: hex::text(&fingerprint.0.finalize()), stored_bytes })
    }
}

fn bytes_on_disks(object: &Object) -> u64 {
    let stored_bytes: u64 = object.parts.iter().map(|part| part.stored_bytes).sum();
    let Some(erasure) = &object.erasure else { return stored_bytes };
    let shards = u64::from(erasure.data_shards) + u64::from(erasure.parity_shards);
    stored_bytes.div_ceil(erasure.data_shards.into()).saturating_mul(shards)
}
