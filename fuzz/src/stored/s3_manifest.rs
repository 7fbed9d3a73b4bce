//! Manifests of objects that consist of pieces, and what the catalog knows about such objects.

use lode_core::catalog::extents::Extents;
use lode_core::s3::manifest::{MAX_EXTENTS, Manifest, Part};

/// An accepted text is written back byte for byte. The pieces of a range have the length of the range.
pub fn s3_manifest(data: &[u8]) {
    let Ok(text) = str::from_utf8(data) else { return };
    if let Ok(pieces) = text.parse::<Extents>() {
        assert_eq!(pieces.to_string(), text);
    }
    let Ok(manifest) = text.parse::<Manifest>() else { return };
    assert_eq!(manifest.to_string(), text);
    let total_bytes = manifest.total_bytes();
    assert_eq!(manifest.parts().iter().map(Part::length_bytes).sum::<u64>(), total_bytes);
    assert!(manifest.parts().iter().map(|part| part.pieces.len()).sum::<usize>() <= MAX_EXTENTS);
    let described = manifest.described(data.len() as u64).expect("a manifest can be described");
    assert_eq!(described.total_bytes(), total_bytes);
    assert_eq!(described.to_string().parse(), Ok(described));
    for (first, length_bytes) in [(0, total_bytes), (total_bytes / 3, total_bytes / 2), (total_bytes - 1, 1)] {
        let plain: u64 = manifest.ranges(first, length_bytes).map(|range| range.length_bytes).sum();
        let encrypted: u64 =
            manifest.encrypted_ranges(first, length_bytes).map(|range| range.segments.length_bytes()).sum();
        let selected = if manifest.is_encrypted() { (0, length_bytes) } else { (length_bytes, 0) };
        assert_eq!((plain, encrypted), selected);
        if let Some(part) = manifest.parts().first().filter(|_| length_bytes > 0 && !manifest.is_encrypted()) {
            let copy = manifest.of_copy(part.number, first, length_bytes).expect("the range is within the object");
            assert_eq!(
                copy.ranges(0, length_bytes).collect::<Vec<_>>(),
                manifest.ranges(first, length_bytes).collect::<Vec<_>>()
            );
        }
    }
}
