//! Reads of long records and large files.

use std::os::unix::fs::FileExt as _;
use std::sync::Arc;

use smol::block_on;

use super::*;

const SIZE: usize = 200_001;

fn stored() -> (Fixture, Vec<u8>) {
    let (fixture, body) = (Fixture::below(Path::new("/var/tmp")), body(SIZE));
    block_on(put_blob(&fixture.store, blob(1), &body)).unwrap();
    (fixture, body)
}

#[test]
fn the_first_read_and_later_ones_give_the_same_range() {
    let (fixture, body) = stored();
    for _ in 0..5 {
        let (bytes, error) = block_on(read(&fixture.store, &blob(1).name(), 70_000..199_999));
        assert!(error.is_none() && bytes == body[70_000..199_999]);
    }
}

#[test]
fn a_lent_range_gives_its_bytes_and_no_rot_while_it_enters_the_cache() {
    let (fixture, body) = (Fixture::below(Path::new("/var/tmp")), body(5_500_001));
    let read_lent = |number| {
        let reader = block_on(crate::disk::BlobReader::open(&fixture.store.shared, &blob(number).name()));
        let (mut stream, mut bytes) = (reader.unwrap().unwrap().stream(70_000..5_500_000), Vec::new());
        let mut lent = block_on(stream.lend()).unwrap();
        while lent.remaining_bytes() > 0
            && let Some(chunk) = block_on(lent.read())
        {
            bytes.extend_from_slice(&chunk);
        }
        // The kernel may evict pages at any time.
        stream.rewind(lent.remaining_bytes());
        loop {
            match block_on(stream.next_owned()) {
                Ok(Some(chunk)) => bytes.extend_from_slice(&chunk),
                end => return (bytes, end.err()),
            }
        }
    };
    for number in [1, 2] {
        block_on(put_blob(&fixture.store, blob(number), &body)).unwrap();
    }
    let path = fixture.store.shared.layout.display_path(&crate::disk::layout::BlobPath::of_blob(blob(2)));
    fs::File::options().write(true).open(path).unwrap().write_all_at(b"rot", 2_000_000).unwrap();
    for _ in 0..11 {
        let (bytes, error) = read_lent(1);
        assert!(error.is_none() && bytes == body[70_000..5_500_000]);
        let (bytes, error) = read_lent(2);
        assert!(matches!(error, Some(StoreError::Corrupt { .. })) && body[70_000..2_000_000].starts_with(&bytes));
    }
}

#[test]
fn without_room_each_block_is_read_and_verified_again() {
    let (Fixture { dir: _dir, store }, body) = stored();
    let whole = Arc::clone(&store.shared).read_long(blob(1), 0).unwrap().unwrap();
    assert!(whole.body.is_empty());
    let blockwise = whole.blockwise.unwrap();
    for range in [0..65_536, 70_000..131_072, 196_608..SIZE] {
        assert!(block_on(blockwise.read(range.start)).unwrap() == body[range]);
    }
    let place = store.shared.packed.find(blob(1)).unwrap();
    let segment = store.shared.layout.segments_path().join(place.segment.file().to_string());
    fs::File::options().write(true).open(segment).unwrap().write_all_at(b"rot", place.offset + 100_000).unwrap();
    assert!(matches!(block_on(blockwise.read(70_000)), Err(StoreError::Corrupt { .. })));
    // As after compaction, the blob has a new place, and the old one is useless.
    block_on(put_blob(&store, blob(1), &body)).unwrap();
    assert!(block_on(blockwise.read(70_000)).unwrap() == body[70_000..131_072]);
    assert_eq!(block_on(store.delete(&blob(1).name())), Ok(true));
    assert!(matches!(block_on(blockwise.read(70_000)), Err(StoreError::Io { .. })));
}
