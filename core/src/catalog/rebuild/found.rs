//! Combines the copies and shards that data servers hold into one record for each blob.

use alloc::collections::{BTreeMap, BTreeSet};
use alloc::vec::Vec;
use core::cmp::Reverse;

use super::copy::FoundCopy;
use super::shards::is_readable;
use crate::base::address::ServerAddress;
use crate::base::checksum::Checksum;
use crate::base::time::WallTime;
use crate::catalog::record::{HeldBlob, State, Stored, VersionRecord};
use crate::catalog::settings_copy::{self, FoundSettings, Series};
use crate::catalog::versioning::versioned_bucket;
use crate::object::{
    BlobId, Bucket, Described, Description, Metadata, ObjectPath, Version, VersionLabel, s3_properties,
};

/// The highest version number that is believed in a label. No key is written this often, so a label with a higher number is
/// ignored. The higher numbers remain available for blobs without a label.
const MAX_LABEL_NUMBER: u64 = 1 << 62;

/// The blobs of which at least one copy or shard was found.
#[derive(Debug, Clone, Default)]
pub(crate) struct FoundBlobs {
    pub(crate) by_id: BTreeMap<BlobId, FoundBlob>,
}

/// What the copies or shards of one blob say about it.
#[derive(Debug, Clone)]
pub(crate) struct FoundBlob {
    pub(crate) id: BlobId,
    pub(crate) description: Description,
    pub(crate) label: Option<VersionLabel>,
    /// When its first copy was stored. For a blob without a label, this decides its place among the versions, so it is adjusted
    /// where that place is known from other evidence.
    pub(crate) stored: WallTime,
    /// Whether a labelled version is known to be later, however close their times are.
    pub(crate) is_overtaken: bool,
    /// There is more than one content only if something is wrong.
    holders_by_content: BTreeMap<Content, BTreeSet<ServerAddress>>,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
struct Content {
    size_bytes: u64,
    checksum: Checksum,
}

impl FoundCopy {
    /// Its label, unless that has an impossible version number.
    pub(crate) fn plausible_label(&self) -> Option<VersionLabel> {
        self.label.filter(|label| label.version.number() <= MAX_LABEL_NUMBER)
    }
}

impl FoundBlobs {
    /// Adds a copy or a shard.
    pub(crate) fn add(&mut self, copy: FoundCopy) {
        // From here on, a shard has the ID, size and checksum of its whole blob. One that contradicts itself is ignored.
        let Some(copy) = copy.into_whole() else { return };
        let label = copy.plausible_label();
        let FoundCopy { on, blob, size_bytes, checksum, description, stored, .. } = copy;
        let found = self.by_id.entry(blob).or_insert_with(|| FoundBlob {
            id: blob,
            description: description.clone(),
            label,
            stored,
            is_overtaken: false,
            holders_by_content: BTreeMap::new(),
        });
        // Data servers of older releases drop properties, so a copy that is or was on one has fewer or none.
        let property_count = |description: &Description| description.properties().iter().count();
        if property_count(&found.description) < property_count(&description) {
            found.description = description;
        }
        found.label = found.label.or(label);
        found.stored = found.stored.min(stored);
        found.holders_by_content.entry(Content { size_bytes, checksum }).or_default().insert(on);
    }

    /// The latest [copy of the settings](settings_copy) of each series, oldest first. A series is all copies of one catalog.
    pub(crate) fn latest_settings(&self) -> Vec<FoundSettings> {
        let mut copies: Vec<FoundSettings> = self.by_id.values().filter_map(FoundBlob::as_settings).collect();
        copies.sort_by_key(|copy| Reverse((copy.written, copy.blob)));
        let mut seen = BTreeSet::new();
        copies.retain(|copy| seen.insert(copy.series));
        copies.reverse();
        copies
    }

    /// The buckets for which these blobs show that an S3 client has set their versioning. Such a bucket keeps all its versions.
    pub(crate) fn versioned_buckets(&self) -> BTreeSet<Bucket> {
        let descriptions = self.by_id.values().map(|found| &found.description);
        descriptions.filter_map(|description| versioned_bucket(&description.path, description.properties())).collect()
    }
}

impl FoundBlob {
    /// When the version was written or, if no label says that, when the blob was stored.
    pub(crate) fn time(&self) -> WallTime {
        self.label.map_or(self.stored, |label| label.written)
    }

    /// Whether a full copy, or enough shards, were found.
    pub(crate) fn is_readable(&self) -> bool {
        self.holders_by_content.values().any(is_readable)
    }

    pub(super) fn holders(&self) -> impl Iterator<Item = &ServerAddress> {
        self.holders_by_content.values().flatten()
    }

    /// Its series, if this blob is a copy of the settings.
    pub(crate) fn settings_series(&self) -> Option<Series> {
        let Described::Object { metadata, .. } = &self.description.what else { return None };
        let series = Series::from_metadata(metadata)?;
        (self.description.path == settings_copy::path()).then_some(series)
    }

    fn as_settings(&self) -> Option<FoundSettings> {
        let series = self.settings_series()?;
        Some(FoundSettings { series, blob: self.id, written: self.time(), holders: self.holders().cloned().collect() })
    }

    /// If the holders disagree about the content, the version gets the readable content that most of them have.
    pub(crate) fn into_version(self, version: Version, path: &ObjectPath) -> HeldBlob {
        let written = self.time();
        let contents = self.holders_by_content.into_iter();
        let Some((content, holders)) = contents.max_by_key(|(_, holders)| (is_readable(holders), holders.len())) else {
            unreachable!("a blob is known from a copy that was found")
        };
        let state = match self.description.what {
            Described::Object { content_type, metadata } => {
                let metadata = without_acl(metadata);
                State::Object(Stored::of_blob(content.size_bytes, content.checksum, content_type, metadata))
            }
            Described::Tombstone => State::Tombstone,
        };
        let record = VersionRecord { version, blob: self.id, state, written };
        HeldBlob { path: path.clone(), record, holders: holders.into_iter().collect(), retired: Vec::new() }
    }
}

/// A blob has the ACL with which it was uploaded, which may have been changed since. Restoring it could make an object public again.
fn without_acl(metadata: Metadata) -> Metadata {
    if metadata.properties().get(s3_properties::ACL).is_none() {
        return metadata;
    }
    let mut properties = metadata.properties().clone();
    // Only a change that adds something can exceed the size limit.
    let _cannot_fail = properties.change(s3_properties::ACL, None);
    metadata.with_properties(properties)
}
