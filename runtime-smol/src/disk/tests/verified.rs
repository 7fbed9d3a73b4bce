//! Only data that was verified, and has not changed since, is sent directly from memory.

use std::fs::File;
use std::os::unix::fs::FileExt as _;
use std::thread;
use std::time::Duration;

use super::*;

/// Two parts and a bit.
const SIZE: usize = (4 << 20) + 300_000;

/// Reads a blob in the way it is sent. Returns the ranges that the kernel could send, and all bytes together.
async fn send(store: &BlobStore, name: &ObjectName, range: std::ops::Range<u64>) -> (Vec<(u64, u64)>, Vec<u8>) {
    let mut stream = store.open_blob(name).await.unwrap().unwrap().stream(range);
    let (mut in_memory, mut bytes) = (Vec::new(), Vec::new());
    loop {
        if let Some(range) = stream.next_in_memory() {
            let mut piece = vec![0; usize::try_from(range.end - range.start).unwrap()];
            File::from(stream.file().try_clone_to_owned().unwrap()).read_exact_at(&mut piece, range.start).unwrap();
            bytes.append(&mut piece);
            in_memory.push((range.start, range.end));
        } else if let Some(piece) = stream.next().await.unwrap() {
            bytes.extend_from_slice(piece);
        } else {
            return (in_memory, bytes);
        }
    }
}

fn stored() -> (Fixture, ObjectName, Vec<u8>) {
    // Use a folder on a disk, so that files can leave memory. The usual folder for tests may exist only in memory.
    let (fixture, name, body) = (Fixture::below(Path::new("/var/tmp")), name("x"), body(SIZE));
    smol::block_on(put(&fixture.store, &name, &body)).unwrap();
    thread::sleep(Duration::from_millis(50));
    (fixture, name, body)
}

/// [`Buffer`](crate::pieces::Buffer) says why.
#[test]
fn pieces_are_read_to_the_start_of_a_page() {
    let (fixture, name, _) = stored();
    let mut stream = smol::block_on(fixture.store.open_blob(&name)).unwrap().unwrap().stream(0..SIZE as u64);
    let piece = smol::block_on(stream.next()).unwrap().unwrap();
    assert!(piece.as_ptr().addr().is_multiple_of(crate::pieces::PAGE_BYTES));
}

#[test]
fn a_part_is_sent_as_it_is_once_all_of_it_was_verified() {
    let (fixture, name, body) = stored();
    let (part, size) = (2 << 20, SIZE as u64);
    smol::block_on(async {
        for (range, expected) in [
            (5..3 << 20, vec![]),
            // The first part was read as a whole, since only whole blocks are read, and half of the second part.
            (0..size, vec![(0, part)]),
            (0..size, vec![(0, part), (part, 2 * part), (2 * part, size)]),
            (7..size - 9, vec![(7, part), (part, 2 * part), (2 * part, size - 9)]),
            // The first 512 KiB are read by us, starting at a whole block. The kernel can send the rest.
            (part - 10..2 * part, vec![(part + 7 * 65_536, 2 * part)]),
        ] {
            let (in_memory, bytes) = send(&fixture.store, &name, range.clone()).await;
            assert_eq!(in_memory, expected, "of {range:?}");
            assert!(bytes == body[usize::try_from(range.start).unwrap()..usize::try_from(range.end).unwrap()]);
        }
    });
}

#[test]
fn what_was_changed_is_verified_again() {
    let (fixture, name, _) = stored();
    smol::block_on(async {
        for _ in 0..2 {
            send(&fixture.store, &name, 0..u64::MAX).await;
        }
        let file = File::options().write(true).open(fixture.file(&name)).unwrap();
        file.write_all_at(b"rot", 3 << 20).unwrap();
        let mut stream = fixture.store.open_blob(&name).await.unwrap().unwrap().stream(2 << 20..u64::MAX);
        assert_eq!(stream.next_in_memory(), None);
        while let Ok(Some(_)) = stream.next().await {}
        assert!(matches!(stream.next().await, Err(StoreError::Corrupt { .. })));
    });
}

#[test]
fn what_has_left_memory_is_verified_again() {
    let (fixture, name, _) = stored();
    smol::block_on(async {
        let next_in_memory =
            async || fixture.store.open_blob(&name).await.unwrap().unwrap().stream(0..u64::MAX).next_in_memory();
        for _ in 0..2 {
            send(&fixture.store, &name, 0..u64::MAX).await;
        }
        assert_eq!(next_in_memory().await, Some(0..2 << 20));
        rustix::fs::fadvise(File::open(fixture.file(&name)).unwrap(), 0, None, rustix::fs::Advice::DontNeed).unwrap();
        thread::sleep(Duration::from_millis(50));
        assert_eq!(next_in_memory().await, None);
        fs::read(fixture.file(&name)).unwrap();
        assert_eq!(send(&fixture.store, &name, 0..u64::MAX).await.0, [], "being back in memory is not enough");
    });
}
