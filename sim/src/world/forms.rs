//! The forms of blobs: which copies and shards the disks have, and which the operator wants.

#[cfg(test)]
mod tests;

use lode_core::base::address::ServerAddress;
use lode_core::base::checksum::Checksum;
use lode_core::base::time::Instant;
use lode_core::catalog::interface::{Answer, BucketAnswer, BucketRequest, Request};
use lode_core::catalog::{HeldBlob, State};
use lode_core::object::{BlobId, Properties};
use lode_core::redundancy::copies::Copies;
use lode_core::redundancy::erasure::{Holder, Layout, Redundancy, Settings, Shard, ShardNote};

use super::World;
use super::disk::Blob;
use crate::base::coverage::Point;
use crate::base::node::Node;
use crate::base::trace::MarkKind;
use crate::history::NameId;
use crate::plan::CODED_FROM_BYTES;

/// A data server, and the name of a copy or a shard on it.
pub(crate) type Place = (Node, NameId);

/// A repair that has retired a copy or a shard.
#[derive(Debug, Clone, Copy)]
pub(crate) struct Retirement {
    pub(crate) began: Instant,
    /// It knew that at least this many servers stay in the cluster.
    pub(crate) servers: usize,
}

/// The length of a shard or a copy of a blob with this length.
pub(crate) fn stored_bytes(shard: Option<Shard>, size_bytes: u64) -> u64 {
    shard.map_or(size_bytes, |shard| Layout::new(shard.code(), size_bytes).shard_bytes())
}

/// Lists places as the catalog does.
pub(crate) fn listed(places: &[Place]) -> String {
    let entry = |(node, name): &Place| name.shard().map_or_else(|| node.to_string(), |shard| format!("{node}/{shard}"));
    format!("[{}]", places.iter().map(entry).collect::<Vec<_>>().join(", "))
}

impl World<'_> {
    /// What an entry of the catalog stands for.
    pub(crate) fn place_of(&mut self, blob: BlobId, entry: &ServerAddress) -> Place {
        let holder = Holder::from_entry(entry);
        (self.owner_of(&holder.server), self.blob_id(holder.stored_id(blob)))
    }

    pub(crate) fn places_of(&mut self, blob: BlobId, entries: &[ServerAddress]) -> Vec<Place> {
        entries.iter().map(|entry| self.place_of(blob, entry)).collect()
    }

    /// Where the disks have such copies and shards of a blob.
    pub(crate) fn places_that(&self, blob: NameId, are: impl Fn(&Blob) -> bool) -> Vec<Place> {
        let names = [blob].into_iter().chain(self.shards_of(blob));
        names.flat_map(|name| self.copies_that(name, &are).into_iter().map(move |node| (node, name))).collect()
    }

    /// The durable copies and shards of a blob that have no flipped bit.
    pub(crate) fn sound_places(&self, blob: NameId) -> Vec<Place> {
        self.places_that(blob, |file| file.is_durable(self.now) && !file.rotten)
    }

    /// If this is the name of a shard, it gets the description of its blob and its note.
    pub(crate) fn describe_shard(&mut self, name: NameId, size_bytes: u64, checksum: Checksum) {
        let Some(shard) = name.shard() else { return };
        let Some(description) = self.description_of(name.whole()) else { return };
        let mut properties = description.properties().clone();
        let added = ShardNote { shard, size_bytes, checksum }.add_to(&mut properties);
        assert!(added.is_ok(), "simulated clients send few properties");
        self.describe(name, description.with_properties(properties));
    }

    pub(crate) fn note_of(&self, shard: NameId) -> Option<ShardNote> {
        ShardNote::from_properties(self.description_of(shard)?.properties())
    }

    /// Records the settings of redundancy if they have changed.
    pub(crate) fn note_settings(&mut self) {
        let answer = self.look_into_catalog(&Request::Bucket(BucketRequest::Redundancy));
        let Some(Answer::Bucket(BucketAnswer::Redundancy(settings))) = answer else { return };
        if self.settings_since(self.now).next() != Some(&settings) {
            self.hit(Point::RedundancyChanged);
            self.mark(Node::Catalog, MarkKind::Version, || format!("redundancy: {settings:?}"));
            if let Some(catalog) = &mut self.catalog {
                catalog.settings.push((self.now, settings));
            }
        }
    }

    /// All settings that have held since this time, the latest first.
    pub(crate) fn settings_since(&self, since: Instant) -> impl Iterator<Item = &Settings> {
        let all = self.catalog.as_ref().map(|catalog| catalog.settings.as_slice()).unwrap_or_default();
        let first = all.iter().rposition(|(from, _)| *from < since).unwrap_or(0);
        all.iter().skip(first).rev().map(|(_, settings)| settings)
    }

    /// The form that these settings give a blob. `None` if they say nothing about it.
    pub(crate) fn form_by(&self, settings: &Settings, held: &HeldBlob) -> Option<Redundancy> {
        let (properties, bytes) = match &held.record.state {
            State::Object(stored) => (stored.metadata.properties(), stored.blob_bytes()),
            State::Tombstone => (&Properties::default(), 0),
        };
        let setting = settings.for_blob(&held.path, properties, self.api_config.copies)?;
        Some(if bytes < CODED_FROM_BYTES { Redundancy::Copies(setting.copies()) } else { setting })
    }

    /// The form that the operator wants for a blob now.
    pub(crate) fn wanted_form(&self, held: &HeldBlob) -> Option<Redundancy> {
        self.form_by(self.settings_since(self.now).next()?, held)
    }

    /// The copies of a blob that is not coded, under this setting.
    pub(crate) fn copies_by(&self, setting: Option<Redundancy>) -> Copies {
        match (setting, self.api_config.copies) {
            (None, configured) => configured,
            (Some(setting), Copies::UpTo(_)) => Copies::UpTo(setting.copies()),
            (Some(setting), Copies::Exactly(_)) => Copies::Exactly(setting.copies()),
        }
    }
}
