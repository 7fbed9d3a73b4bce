use alloc::collections::BTreeMap;
use alloc::string::{String, ToString as _};
use alloc::sync::Arc;
use alloc::vec::Vec;

use proptest::collection::vec;
use proptest::prelude::*;
use proptest::sample::Index;

use super::*;
use crate::object::Properties;
use crate::s3::checksum::ChecksumAlgorithm;

fn id(number: u64) -> UploadId {
    UploadId::read(&alloc::format!("{number:048x}")).unwrap()
}

fn number(number: u16) -> PartNumber {
    PartNumber::new(number).unwrap()
}

fn stored(part: u16, length_bytes: u64) -> UploadedPart {
    let name = PartName { number: number(part), token: u64::from(part) };
    UploadedPart { number: number(part), checksum: None, content: PartContent::Stored { name, length_bytes } }
}

fn copied(part: u16, manifest: Manifest) -> UploadedPart {
    let name = PartName { number: number(part), token: 0xc0 };
    UploadedPart {
        number: number(part),
        checksum: None,
        content: PartContent::Referring { name, manifest: Arc::new(manifest) },
    }
}

/// An object with parts of 10, 20 and 30 bytes.
fn object(upload: u64) -> Manifest {
    Manifest::of_upload(&id(upload), &[stored(1, 10), stored(2, 20), stored(4, 30)]).unwrap()
}

fn ranges(manifest: &Manifest, first: u64, length_bytes: u64) -> Vec<(String, u64, u64)> {
    let short = |range: StoredRange| {
        let key = range.path.key.as_str().trim_start_matches('0').to_string();
        (key, range.first, range.length_bytes)
    };
    manifest.ranges(first, length_bytes).map(short).collect()
}

#[test]
fn the_text_is_as_described() {
    let checksum = S3Checksum::read(ChecksumAlgorithm::Crc32, "y/Q5Jg==").unwrap();
    let parts = [UploadedPart { checksum: Some(checksum), ..stored(1, 8) }, stored(7, 0), stored(8, 1)];
    let manifest = Manifest::of_upload(&id(0xabc), &parts).unwrap();
    let text = alloc::format!(
        "lode-pieces 1\nupload {:048x} 9\npart 1 CRC32:y/Q5Jg==\npiece 0 00001/0000000000000001 0 8\npart 7\npart 8\n\
         piece 0 00008/0000000000000008 0 1\n",
        0xabc
    );
    assert_eq!(manifest.to_string(), text);
    assert_eq!(text.parse(), Ok(manifest.clone()));
    assert_eq!(manifest.described(5).unwrap().to_string(), alloc::format!("9 5 {:048x}", 0xabc));
}

#[test]
fn any_other_text_is_refused() {
    let good = object(1).to_string();
    assert!(good.parse::<Manifest>().is_ok());
    for (part, by) in [
        ("lode-pieces 1", "lode-pieces 2"),
        ("upload 0", "upload "),
        (" 60\n", " 060\n"),
        ("part 2", "part 1"),
        ("part 2", "part 02"),
        ("part 2", "part 2 CRC32"),
        ("part 2", "part 2 crc32:y/Q5Jg=="),
        ("part 4", "part 10001"),
        ("part 1\n", ""),
        ("piece 0", "piece 1"),
        ("0 10\n", "0 0\n"),
        ("0 10\n", "0 10 \n"),
        ("0 10\n", "18446744073709551615 10\n"),
        ("0 10\n", "0 9223372036854775807\n"),
        ("00002/", "2/"),
        ("\n", "\r\n"),
        ("\n", "\n\n"),
    ] {
        let text = good.replacen(part, by, 1);
        assert!(text != good && text.parse::<Manifest>().is_err(), "{part:?} → {by:?}");
    }
    for text in ["", "\n", "lode-pieces 1\n", good.trim_end()] {
        assert!(text.parse::<Manifest>().is_err(), "{text:?}");
    }
}

#[test]
fn only_the_extents_of_a_range_are_read() {
    let object = object(1);
    let part = |number: u16| alloc::format!("1/{number:05}/{number:016x}");
    assert_eq!(ranges(&object, 0, 60), [(part(1), 0, 10), (part(2), 0, 20), (part(4), 0, 30)]);
    assert_eq!(ranges(&object, 9, 2), [(part(1), 9, 1), (part(2), 0, 1)]);
    assert_eq!(ranges(&object, 10, 20), [(part(2), 0, 20)]);
    assert_eq!(ranges(&object, 59, u64::MAX), [(part(4), 29, 1)]);
    assert_eq!(ranges(&object, 60, 1), []);
    assert_eq!(
        [1, 2, 3, 4].map(|part| object.part(number(part))),
        [Some((0, 10)), Some((10, 20)), None, Some((30, 30))]
    );
}

#[test]
fn a_copied_part_becomes_extents_of_its_source() {
    let source = object(1);
    let part = source.of_copy(number(2), 5, 30).unwrap();
    assert_eq!((part.total_bytes(), part.uploads().len()), (30, 1));
    assert_ne!(part.tag_of_part(), source.of_copy(number(2), 6, 30).unwrap().tag_of_part());
    assert_eq!(part.tag_of_part(), part.of_copy(number(3), 0, 30).unwrap().tag_of_part());
    let parts = [stored(1, 7), copied(2, part)];
    assert!(parts_to_store(&parts).is_empty());
    let object = Manifest::of_upload(&id(2), &parts).unwrap();
    assert_eq!(object.uploads().iter().map(|upload| upload.stored_bytes).collect::<Vec<_>>(), [7, 60]);
    let of = |upload, part: u16| alloc::format!("{upload}/{part:05}/{part:016x}");
    assert_eq!(ranges(&object, 0, 37), [(of(2, 1), 0, 7), (of(1, 1), 5, 5), (of(1, 2), 0, 20), (of(1, 4), 0, 5)]);
    for (first, length_bytes) in [(0, 0), (0, 61), (60, 1)] {
        assert!(source.of_copy(number(1), first, length_bytes).is_err(), "{first} {length_bytes}");
    }
}

#[test]
fn a_small_copy_does_not_keep_a_large_object() {
    let source = object(1);
    let part = |number_of, first, length| copied(number_of, source.of_copy(number(number_of), first, length).unwrap());
    assert!(parts_to_store(&[part(1, 0, 15)]).is_empty());
    assert_eq!(parts_to_store(&[part(1, 0, 14), stored(2, 1)]), [0].into());
    // Together they use enough of it.
    assert!(parts_to_store(&[part(1, 0, 7), stored(2, 1), part(3, 7, 8)]).is_empty());
}

/// Copies of so many objects. Each has as many bytes as its number.
fn copies_of(sources: u16) -> Vec<UploadedPart> {
    let copy = |at: u16| copied(at, Manifest::of_upload(&id(at.into()), &[stored(1, at.into())]).unwrap());
    (1..=sources).map(copy).collect()
}

#[test]
fn any_number_of_uploads_is_referred_to() {
    for (sources, format, listed, keepers) in [(14, 1, 15, 0), (15, 2, 1, 15), (10_000, 2, 1, 10_000)] {
        let parts = copies_of(sources);
        assert!(parts_to_store(&parts).is_empty());
        let manifest = Manifest::of_upload(&id(99_999), &parts).unwrap();
        assert!(manifest.to_string().starts_with(&alloc::format!(
            "lode-pieces {format}
"
        )));
        assert_eq!(manifest.described(0).unwrap().uploads().len(), listed);
        assert_eq!(manifest.names_of(&id(99_999)).len(), keepers);
    }
}

#[test]
#[allow(deprecated, reason = "it must go on working")]
fn parts_without_names_refer_to_the_most_used_uploads() {
    let mut parts = copies_of(20);
    for part in &mut parts {
        let PartContent::Referring { manifest, .. } = &part.content else { panic!("it is a copy") };
        part.content = PartContent::Copied(Arc::clone(manifest));
    }
    assert_eq!(parts_to_store(&parts), (0..6).collect());
    assert_eq!(Manifest::of_upload(&id(99), &parts[6..]).unwrap().listed().count(), 15);
}

#[test]
fn format_2_is_as_described_and_has_one_text() {
    let manifest = Manifest::of_upload_listing(&id(9), &copies_of(2), 1).unwrap();
    let good = alloc::format!(
        "lode-pieces 2
upload {:048x} 3
upload {:048x} 1 0
upload {:048x} 2 0
keeper 00001/00000000000000c0
\
         keeper 00002/00000000000000c0
part 1
piece 1 00001/0000000000000001 0 1
part 2
\
         piece 2 00001/0000000000000001 0 2
",
        9,
        1,
        2
    );
    assert_eq!((manifest.to_string(), good.parse()), (good.clone(), Ok(manifest)));
    for (part, by) in [
        ("lode-pieces 2", "lode-pieces 1"),
        ("lode-pieces 2", "lode-encrypted-pieces 1"),
        (
            " 1 0
", " 1 1
",
        ),
        (
            " 2 0
", " 2 1
",
        ),
        (
            " 2 0
", " 2 00
",
        ),
        (
            " 2 0
", " 2 0 0
",
        ),
        (
            "02 2 0
", "01 2 0
",
        ),
        ("keeper 00002", "keeper 00001"),
        (
            "part 2
",
            "part 2
keeper 00003/00000000000000c0
",
        ),
    ] {
        let text = good.replacen(part, by, 1);
        assert!(text != good && text.parse::<Manifest>().is_err(), "{part:?} → {by:?}");
    }
}

#[test]
fn a_range_of_an_object_with_keepers_lists_only_what_it_needs() {
    let object = Manifest::of_upload(&id(999), &copies_of(100)).unwrap();
    let (few, many) = (object.of_copy(number(1), 0, 3).unwrap(), object.of_copy(number(1), 0, 300).unwrap());
    assert_eq!(few.described(0).unwrap().uploads(), [id(1), id(2)]);
    assert_eq!(many.described(0).unwrap().uploads(), [id(999)]);
    assert!(parts_to_store(&[copied(1, few)]).is_empty());
    assert_eq!(parts_to_store(&[copied(1, many)]), [0].into(), "300 bytes would keep 5050");
    assert!(parts_to_store(&[copied(1, object.of_copy(number(1), 0, 5050).unwrap())]).is_empty());
}

/// So an object with the longest headers and tags can still refer to other uploads.
#[test]
fn the_longest_description_fits_into_the_reserved_space() {
    let uploads: Vec<_> = (1..16).map(|at| id(u64::MAX - at)).collect();
    let extents = Extents::new(i64::MAX.cast_unsigned(), MAX_MANIFEST_BYTES, uploads.clone()).unwrap();
    let tag = S3ETag::Parts { md5: [7; 16], count: 10_000 };
    let sha256 = S3Checksum::new(ChecksumAlgorithm::Sha256, &[7; 32]);
    let checksum = crate::s3::checksum::ObjectChecksum { checksum: sha256, parts: Some(10_000) };
    let metadata = crate::s3::kept::of_upload(
        crate::object::Metadata::default(),
        uploads[0].as_str(),
        &tag,
        Some(&checksum),
        Some(&extents),
    );
    let properties: Properties = metadata.unwrap().properties().clone();
    let all = properties.of_bucket(crate::base::time::WallTime::from_millis(1_800_000_000_000)).unwrap();
    assert!(all.to_string().len() < crate::object::OWN_PROPERTIES_BYTES, "{}", all.to_string().len());
}

/// Parts of an upload: stored ones, and copies of ranges of other objects.
fn any_parts() -> impl Strategy<Value = Vec<UploadedPart>> {
    let content = prop_oneof![
        (0..100_u64).prop_map(|length_bytes| (None, 0, length_bytes)),
        (1..40_u64, 0..60_u64, 1..60_u64).prop_map(|(upload, first, length)| (Some(upload), first, length)),
    ];
    proptest::collection::vec(content, 1..60).prop_map(|contents| {
        let part = |(at, (upload, first, length)): (usize, (Option<u64>, u64, u64))| {
            let at = u16::try_from(at + 1).unwrap();
            match upload {
                None => stored(at, length),
                Some(upload) => copied(at, object(upload).of_copy(number(at), first, length.min(60 - first)).unwrap()),
            }
        };
        contents.into_iter().enumerate().map(part).collect()
    })
}

proptest! {
    /// Objects are composed of ranges of earlier ones, and each is judged as if all others were deleted.
    #[test]
#[allow(clippy::wildcard_enum_match_arm, reason = "other parts are removed")]
fn an_object_keeps_what_it_reads_and_not_much_more(
        objects in vec(vec((any::<Index>(), any::<Index>(), 0..200_u64, 0..5_u8), 1..8), 1..25),
        most_listed in 0..4_usize,
    ) {
        // For each upload: the length of its stored parts, and the uploads that its remaining copied parts list.
        let mut catalog: BTreeMap<UploadId, (u64, Vec<UploadId>)> = BTreeMap::new();
        let mut made: Vec<Manifest> = Vec::new();
        for (wanted, upload) in objects.into_iter().zip((1..).map(id)) {
            let part = |((source, first, length, kind), at): ((Index, Index, u64, u8), u16)| {
                if made.is_empty() || kind == 0 {
                    return stored(at, length + 1);
                }
                let source = source.get(&made);
                let first = if kind > 2 { 0 } else { first.index(source.total_bytes().try_into().unwrap()) as u64 };
                let length = (source.total_bytes() - first).min(if kind == 4 { 2000 } else { length + 1 });
                copied(at, source.of_copy_listing(number(at), (first, length), most_listed).unwrap())
            };
            let mut parts: Vec<_> = wanted.into_iter().zip(1..).map(part).collect();
            for at in parts_to_store(&parts) {
                parts[at] = stored(parts[at].number.get(), parts[at].length_bytes());
            }
            let manifest = Manifest::of_upload_listing(&upload, &parts, most_listed).unwrap();
            prop_assert_eq!(manifest.to_string().parse(), Ok(manifest.clone()));
            let (names, entry) = (manifest.names_of(&upload), catalog.entry(upload).or_default());
            for part in &parts {
                match &part.content {
                    PartContent::Referring { name, manifest } if names.contains(name) => {
                        entry.1.extend_from_slice(manifest.described(0).unwrap().uploads());
                    }
                    PartContent::Stored { name, length_bytes } if names.contains(name) => entry.0 += length_bytes,
                    _ => {}
                }
            }
            let (mut to_visit, mut kept) = (manifest.described(0).unwrap().uploads().to_vec(), BTreeSet::new());
            while let Some(upload) = to_visit.pop() {
                if kept.insert(upload.clone()) {
                    to_visit.extend_from_slice(&catalog[&upload].1);
                }
            }
            for extent in manifest.parts().iter().flat_map(|part| &part.pieces) {
                prop_assert!(kept.contains(&manifest.uploads()[extent.upload].id));
            }
            prop_assert!(kept.iter().map(|upload| catalog[upload].0).sum::<u64>() <= 4 * manifest.total_bytes());
            made.push(manifest);
        }
    }

    #[test]
    fn every_upload_can_be_completed(mut parts in any_parts()) {
        for at in parts_to_store(&parts) {
            let UploadedPart { number, .. } = parts[at];
            parts[at] = stored(number.get(), parts[at].length_bytes());
        }
        prop_assert!(parts_to_store(&parts).is_empty());
        let total_bytes: u64 = parts.iter().map(UploadedPart::length_bytes).sum();
        match Manifest::of_upload(&id(99), &parts) {
            Err(_) => prop_assert_eq!(total_bytes, 0),
            Ok(manifest) => {
                prop_assert_eq!(manifest.total_bytes(), total_bytes);
                prop_assert_eq!(manifest.to_string().parse(), Ok(manifest.clone()));
                let lengths: Vec<_> = manifest.parts().iter().map(Part::length_bytes).collect();
                let expected: Vec<_> = parts.iter().map(UploadedPart::length_bytes).collect();
                prop_assert_eq!(lengths, expected);
            }
        }
    }

    /// Compares each selected byte with that of a list of all bytes.
    #[test]
    fn a_range_has_the_right_bytes(parts in any_parts(), first in 0..2000_u64, length_bytes in 0..2000_u64) {
        // The limits do not matter here.
        let Ok(manifest) = Manifest::of_upload(&id(99), &parts) else { return Ok(()) };
        let bytes = |first, length_bytes| -> Vec<(ObjectPath, u64)> {
            let ranges = manifest.ranges(first, length_bytes);
            ranges.flat_map(|range| (0..range.length_bytes).map(move |at| (range.path.clone(), range.first + at))).collect()
        };
        let all = bytes(0, manifest.total_bytes());
        prop_assert_eq!(all.len() as u64, manifest.total_bytes());
        let from = usize::try_from(first.min(manifest.total_bytes())).unwrap();
        let to = usize::try_from((first + length_bytes).min(manifest.total_bytes())).unwrap();
        prop_assert_eq!(bytes(first, length_bytes), &all[from..to.max(from)]);
    }
}
