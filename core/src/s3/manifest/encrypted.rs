//! Manifests of objects whose parts are encrypted.

use super::{Manifest, ManifestError};
use crate::object::ObjectPath;
use crate::s3::encryption::frames::Frames;

/// Where to read a range of an encrypted object.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct EncryptedRange {
    /// The stored part.
    pub path: ObjectPath,
    /// The range of the content of the part.
    pub segments: Frames,
}

impl Manifest {
    /// The same manifest for parts that are encrypted. The lengths are those of the content.
    ///
    /// # Errors
    /// If an extent does not begin with its stored part: each must be a whole one. Encrypted parts are never copied by reference,
    /// so each upload must be listed, too.
    pub fn encrypted(self) -> Result<Self, ManifestError> {
        let are_whole = self.parts.iter().flat_map(|part| &part.pieces).all(|extent| extent.first == 0);
        if are_whole && self.keepers.through.is_empty() {
            Ok(Self { is_encrypted: true, ..self })
        } else {
            Err(ManifestError::Text)
        }
    }

    /// Whether the parts are encrypted.
    #[must_use]
    pub const fn is_encrypted(&self) -> bool {
        self.is_encrypted
    }

    /// Where to read a range of the encrypted object, in order. Nothing if the object is not encrypted.
    pub fn encrypted_ranges(&self, first: u64, length_bytes: u64) -> impl Iterator<Item = EncryptedRange> {
        let end = if self.is_encrypted { first.saturating_add(length_bytes) } else { 0 };
        let mut position = 0_u64;
        self.parts.iter().flat_map(|part| &part.pieces).filter_map(move |extent| {
            let begin = position;
            position += extent.length_bytes;
            let (from, to) = (begin.max(first), position.min(end));
            let segments = Frames::for_range(extent.length_bytes, from.checked_sub(begin)?, to.checked_sub(from)?)?;
            let path = extent.name.path(&self.uploads.get(extent.upload)?.id)?;
            Some(EncryptedRange { path, segments })
        })
    }
}

#[cfg(test)]
mod tests {
    use alloc::string::ToString as _;
    use alloc::vec::Vec;

    use super::*;

    #[test]
    fn a_range_is_found_in_whole_parts() {
        let text = alloc::format!(
            "lode-encrypted-pieces 1\nupload {:048x} 30\npart 1\npiece 0 00001/{:016x} 0 10\npart 2\npiece 0 00002/{:016x} 0 20\n",
            7,
            1,
            2
        );
        let manifest: Manifest = text.parse().unwrap();
        assert_eq!(manifest.to_string(), text);
        let ranges = |first, length_bytes| -> Vec<_> {
            let ranges = manifest.encrypted_ranges(first, length_bytes);
            ranges.map(|range| (range.path.key.as_str().ends_with("1"), range.segments)).collect()
        };
        let frames = |content, first, length| Frames::for_range(content, first, length).unwrap();
        assert_eq!(ranges(0, 30), [(true, frames(10, 0, 10)), (false, frames(20, 0, 20))]);
        assert_eq!(ranges(9, 2), [(true, frames(10, 9, 1)), (false, frames(20, 0, 1))]);
        assert_eq!(ranges(12, 3), [(false, frames(20, 2, 3))]);
        assert_eq!(ranges(30, 1), []);
        // Nobody reads them as they are.
        assert_eq!(manifest.ranges(0, 30).count(), 0);
        assert!(manifest.of_copy(manifest.parts()[0].number, 0, 30).is_err());
        let plain: Manifest = text.replace("encrypted-", "").parse().unwrap();
        assert_eq!(plain.encrypted_ranges(0, 30).count(), 0);
        assert_eq!(plain.encrypted().unwrap(), manifest);
        assert!(text.replace(" 0 20\n", " 1 20\n").parse::<Manifest>().is_err());
    }
}
