//! Large bodies, which bypass the page cache where the file system is made for that.

use lode_core::base::checksum::Checksum;
use proptest::prelude::*;

use super::*;
use crate::base::chunks::{Buffer, CHUNK_BYTES};
use crate::disk::Batch;

/// On other file systems the tests below still pass, but through the page cache. CI must not be left with only that.
#[test]
#[ignore = "needs ext4 or XFS at /var/tmp"]
fn these_tests_run_on_a_file_system_with_direct_writes() {
    let directory = std::fs::File::open("/var/tmp").unwrap();
    let has_direct_writes = crate::disk::file_system::writes_in_place(std::os::fd::AsFd::as_fd(&directory));
    assert!(has_direct_writes, "mount ext4 or XFS at /var/tmp");
}

proptest! {
    #![proptest_config(ProptestConfig::with_cases(16))]
    #[test]
    fn a_body_in_batches_is_stored_and_each_batch_is_given_back(
        size in prop_oneof![Just(1_usize << 20), 1_usize..2 << 20],
        cells in 1_usize..5,
        is_declared: bool,
    ) {
        let (fixture, name, body) = (Fixture::below(Path::new("/var/tmp")), name("x"), body(size));
        smol::block_on(async {
            let declared = is_declared.then_some(size as u64);
            let mut writer = fixture.store.begin(&name, declared, WantedDigests::default()).await.unwrap();
            writer.leave_hashing_to_sender();
            for part in body.chunks(cells * CHUNK_BYTES) {
                let (mut batch, (loan, returned)) = (Batch::default(), futures::channel::oneshot::channel());
                for cell in part.chunks(CHUNK_BYTES) {
                    let mut chunk = Buffer::new(cell.len());
                    chunk.copy_from_slice(cell);
                    batch.push(chunk.freeze(cell.len()));
                }
                writer.write_batch(batch, loan).await.unwrap();
                returned.await.unwrap_err();
            }
            writer.finish_hashed(Checksum::new(*blake3::hash(&body).as_bytes())).commit().await.unwrap();
            assert!(read_all(&fixture.store, &name).await == body);
        });
    }

    #[test]
    fn a_large_body_is_stored_whatever_its_chunks_are(
        size in prop_oneof![Just(2_usize << 20), 2_usize << 20..3 << 20],
        steps in prop::collection::vec(prop_oneof![Just(256_usize << 10), Just(4096), 1000_usize..300_000], 1..4),
    ) {
        let (fixture, name, body) = (Fixture::below(Path::new("/var/tmp")), name("x"), body(size));
        smol::block_on(async {
            let mut writer = fixture.store.begin(&name, Some(size as u64), WantedDigests::default()).await.unwrap();
            let (mut left, mut steps) = (&body[..], steps.iter().cycle());
            while !left.is_empty() {
                let length = left.len().min(*steps.next().unwrap());
                let mut chunk = Buffer::new(length);
                chunk.copy_from_slice(left.split_off(..length).unwrap());
                let chunk = chunk.freeze(length);
                writer.write_part(&chunk, Some(&chunk)).await.unwrap();
            }
            writer.finish().commit().await.unwrap();
            assert!(read_all(&fixture.store, &name).await == body);
        });
    }
}
