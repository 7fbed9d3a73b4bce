//! What a shard says about itself.

use alloc::format;
use alloc::string::ToString as _;

use super::code::number;
use super::{CELL_BYTES, Layout, Shard};
use crate::catalog::{Properties, PropertiesError};
use crate::checksum::Checksum;

/// Reed-Solomon in GF(2^16), as `reed-solomon-simd` computes it.
const CODEC: &str = "rs16";

/// The property with the checksum of the shard itself.
const OWN_CHECKSUM: &str = "shard-checksum";

/// Names a shard and the blob that it belongs to. Readers compare it with what they expect, and a recovery learns the whole
/// blob from it. Only data servers store it, as the property `shard=rs16,SHARD,CELL_BYTES,SIZE_BYTES,CHECKSUM`.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct ShardNote {
    pub shard: Shard,
    /// The length of the whole blob.
    pub size_bytes: u64,
    /// The checksum of the whole blob.
    pub checksum: Checksum,
}

impl ShardNote {
    /// The name of the property.
    pub const PROPERTY: &str = "shard";

    /// Reads the note. `None` if there is none, or if this release cannot decode such a shard.
    #[must_use]
    pub fn of(properties: &Properties) -> Option<Self> {
        let mut words = properties.get(Self::PROPERTY)?.split(',');
        let (codec, shard, cell_bytes) = (words.next()?, words.next()?.parse().ok()?, number::<u64>(words.next()?)?);
        let (size_bytes, checksum) = (number::<u64>(words.next()?)?, words.next()?.parse().ok()?);
        let is_known = codec == CODEC && cell_bytes == CELL_BYTES && words.next().is_none();
        (is_known && i64::try_from(size_bytes).is_ok()).then_some(Self { shard, size_bytes, checksum })
    }

    /// Adds the note, in the place of an earlier one.
    ///
    /// # Errors
    /// If the properties would be too long.
    pub fn add_to(self, properties: &mut Properties) -> Result<(), PropertiesError> {
        let Self { shard, size_bytes, checksum } = self;
        properties.change(Self::PROPERTY, Some(&format!("{CODEC},{shard},{CELL_BYTES},{size_bytes},{checksum}")))
    }

    /// The checksum that the shard had when it was made. A data server hashes what arrives, and the catalog knows only the
    /// whole blob. So nothing else shows that a shard was changed on its way.
    #[must_use]
    pub fn own_checksum(properties: &Properties) -> Option<Checksum> {
        properties.get(OWN_CHECKSUM)?.parse().ok()
    }

    /// Sets the [`own_checksum`](Self::own_checksum).
    ///
    /// # Errors
    /// If the properties would be too long.
    pub fn set_own_checksum(properties: &mut Properties, checksum: Checksum) -> Result<(), PropertiesError> {
        properties.change(OWN_CHECKSUM, Some(&checksum.to_string()))
    }

    /// Turns the properties of a shard into those of the whole blob.
    pub fn remove_from(properties: &mut Properties) {
        let _is_shorter = [Self::PROPERTY, OWN_CHECKSUM].map(|name| properties.change(name, None));
    }

    #[must_use]
    pub const fn layout(self) -> Layout {
        Layout::new(self.shard.code(), self.size_bytes)
    }
}
