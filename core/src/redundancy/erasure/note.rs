//! What a shard says about itself.

use alloc::format;
use alloc::string::ToString as _;

use super::{CELL_BYTES, Layout, Shard};
use crate::base::checksum::Checksum;
use crate::base::code::number;
use crate::object::{Description, MAX_PROPERTIES_BYTES, Properties, PropertiesError};

/// Reed-Solomon in GF(2^16), as `reed-solomon-simd` computes it.
const CODEC: &str = "rs16";

/// The property with the checksum of the shard itself.
const OWN_CHECKSUM: &str = "shard-checksum";

/// The most that the note and that checksum add to the text of properties.
const MOST_BYTES: usize = 192;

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
    pub fn from_properties(properties: &Properties) -> Option<Self> {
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

    /// Whether a blob with these properties can have shards.
    pub(crate) fn fits(properties: &Properties) -> bool {
        properties.to_string().len() + MOST_BYTES <= MAX_PROPERTIES_BYTES
    }

    /// The description of a new shard with this note, or of a new copy. It is that of the source, if there is one and it has room.
    /// A shard's own checksum is zero until it is known. `None` if neither description has room.
    #[must_use]
    pub fn describe(
        note: Option<Self>,
        of_source: Option<&Description>,
        of_catalog: &Description,
    ) -> Option<Description> {
        of_source.into_iter().chain([of_catalog]).find_map(|description| {
            let mut properties = description.properties().clone();
            Self::remove_from(&mut properties);
            if let Some(note) = note {
                note.add_to(&mut properties).ok()?;
                Self::set_own_checksum(&mut properties, Checksum::new([0; 32])).ok()?;
            }
            Some(description.clone().with_properties(properties))
        })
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

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_catalog_describes_a_shard_if_its_source_cannot() {
        let with_room = |bytes: usize| {
            let properties = format!("a={}", "b".repeat(MAX_PROPERTIES_BYTES - 2 - bytes)).parse().unwrap();
            format!("object objects {bytes}").parse::<Description>().unwrap().with_properties(properties)
        };
        let [full, catalog, roomy] = [100, MOST_BYTES, 1000].map(with_room);
        assert!(ShardNote::fits(catalog.properties()) && !ShardNote::fits(full.properties()));
        let longest =
            ShardNote { shard: "12+4.15".parse().unwrap(), size_bytes: 1 << 62, checksum: Checksum::new([1; 32]) };
        for (source, expected) in [(None, &catalog), (Some(&full), &catalog), (Some(&roomy), &roomy)] {
            let shard = ShardNote::describe(Some(longest), source, &catalog).unwrap();
            assert_eq!(ShardNote::from_properties(shard.properties()), Some(longest));
            assert_eq!(ShardNote::describe(None, Some(&shard), &full).as_ref(), Some(expected));
        }
    }
}
