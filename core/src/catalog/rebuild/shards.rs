//! Describes the shards that data servers hold as parts of their whole blobs, so that a recovery can treat them like copies.

use super::copy::FoundCopy;
use crate::base::address::ServerAddress;
use crate::redundancy::erasure::{self, Holder, ShardNote};

impl FoundCopy {
    /// Describes a shard as the catalog does: by the ID, length, checksum and properties of the whole blob, and with the
    /// [entry](Holder::entry) of its holder. A full copy stays as it is. Returns `None` for a shard that contradicts the
    /// [`ShardNote`] in its properties, because no reader would accept it.
    #[must_use]
    pub fn into_whole(self) -> Option<Self> {
        let (blob, Some(shard)) = self.blob.split_shard() else { return Some(self) };
        let mut properties = self.description.properties().clone();
        if ShardNote::own_checksum(&properties).is_some_and(|own| own != self.checksum) {
            return None;
        }
        let note = ShardNote::from_properties(&properties)?;
        if note.shard != shard || note.layout().shard_bytes() != self.size_bytes {
            return None;
        }
        ShardNote::remove_from(&mut properties);
        Some(Self {
            on: Holder::of_shard(self.on, shard).entry(),
            blob,
            size_bytes: note.size_bytes,
            checksum: note.checksum,
            description: self.description.with_properties(properties),
            ..self
        })
    }
}

/// Whether these [holder entries](Holder::entry) include a full copy, or enough different shards of one erasure code.
pub(crate) fn is_readable<'a>(entries: impl IntoIterator<Item = &'a ServerAddress>) -> bool {
    erasure::is_readable(entries.into_iter().map(|entry| Holder::from_entry(entry).shard))
}
