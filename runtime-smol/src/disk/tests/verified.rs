//! The bytes that are handed out are those that were verified.

use std::fs::File;
use std::os::unix::fs::FileExt as _;

use super::*;

const SIZE: usize = (4 << 20) + 300_000;

fn stored() -> (Fixture, ObjectName, Vec<u8>) {
    let (fixture, name, body) = (Fixture::new(), name("x"), body(SIZE));
    smol::block_on(put(&fixture.store, &name, &body)).unwrap();
    (fixture, name, body)
}

/// [`Buffer`](crate::base::chunks::Buffer) says why.
#[test]
fn chunks_are_read_to_the_start_of_a_page() {
    let (fixture, name, _) = stored();
    let mut stream = smol::block_on(fixture.store.open_blob(&name)).unwrap().unwrap().stream(0..SIZE as u64);
    let chunk = smol::block_on(stream.next()).unwrap().unwrap();
    assert!(chunk.as_ptr().addr().is_multiple_of(crate::base::chunks::PAGE_BYTES));
}

#[test]
fn what_was_read_before_is_verified_again() {
    let (fixture, name, _) = stored();
    let read = async || {
        let mut stream = fixture.store.open_blob(&name).await?.unwrap().stream(0..u64::MAX);
        while stream.next().await?.is_some() {}
        Ok(())
    };
    assert_eq!(smol::block_on(read()), Ok(()));
    File::options().write(true).open(fixture.file(&name)).unwrap().write_all_at(b"rot", 3 << 20).unwrap();
    assert!(matches!(smol::block_on(read()), Err(StoreError::Corrupt { .. })));
}
