//! Tests writes that share a transaction, and blobs that share a row of the index by server.

use lode_core::base::time::WallTime;
use lode_core::catalog::interface::{
    Answer, BlobAnswer, BlobRequest, BucketRequest, GarbageRequest, Request, VersionRequest,
};
use lode_core::catalog::model::Catalog as Model;
use lode_core::object::Retention;
use proptest::prelude::*;
use proptest::sample::{select, subsequence};

use super::*;

/// The text of one begins another, and ends a third.
fn servers() -> Vec<ServerAddress> {
    ["10.0.0.1:1", "10.0.0.1:11", "110.0.0.1:1"].map(|server| server.parse().unwrap()).into()
}

/// At both ends of three ranges.
fn blobs() -> Vec<BlobId> {
    [0, 1, 0xfff, 0x1000, 0x1001, 0x1ffe, 0x1fff, 0x5000, 0x5fff].map(blob).into()
}

fn write() -> impl Strategy<Value = Request> {
    let (some, bucket) =
        (|| subsequence(servers(), 0..3), || select(vec![Bucket::objects(), "other".parse().unwrap()]));
    let object = (select(vec!["a", "b"]), select(vec![1, u64::from(u32::MAX), 1 << 40]));
    prop_oneof![
        4 => (bucket(), object, select(blobs()), some()).prop_map(|(bucket, (key, size_bytes), blob, holders)| {
            let Request::Version(VersionRequest::Commit(commit)) = commit(key, 0, size_bytes) else { panic!("a commit") };
            Request::Version(VersionRequest::Commit(Commit { path: ObjectPath { bucket, ..path(key) }, blob, holders, ..commit }))
        }),
        1 => (bucket(), 0..3_u32)
            .prop_map(|(bucket, old)| Request::Bucket(BucketRequest::CreateOrUpdate { bucket, retention: Retention::Old(old) })),
        2 => (select(blobs()), some(), some())
            .prop_map(|(blob, held, gone)| Request::Blob(BlobRequest::NoteHolders { blob, held, gone })),
        1 => select(servers()).prop_map(|server| Request::Garbage(GarbageRequest::NoteRemoved { server, blobs: blobs() })),
    ]
}

proptest! {
    #![proptest_config(ProptestConfig::with_cases(12))]

    #[test]
    fn writes_that_wait_together_leave_what_the_model_has(writes in proptest::collection::vec(write(), 20..50)) {
        let folder = tempfile::tempdir().unwrap();
        let (catalog, mut model) = (open(&folder.path().join("catalog")), Model::new());
        for group in writes.chunks(10) {
            let asked = group.iter().map(|write| catalog.execute(write.clone()));
            smol::block_on(futures::future::try_join_all(asked)).unwrap();
            group.iter().for_each(|write| _ = model.execute(WallTime::EPOCH, write));

            let mut reads = vec![Request::Bucket(BucketRequest::Sizes), Request::Garbage(GarbageRequest::List { after: None, limit: 99 })];
            for after in blobs().into_iter().map(Some).chain([None]) {
                reads.extend(servers().into_iter().map(|on| Request::Blob(BlobRequest::List { on: Some(on), after, limit: 2 })));
            }
            for read in reads {
                let mut answers = [ask(&catalog, read.clone()).unwrap(), model.execute(WallTime::EPOCH, &read)];
                for answer in &mut answers {
                    if let Answer::Blob(BlobAnswer::Listed(page)) = answer {
                        page.iter_mut().for_each(|held| held.record.written = WallTime::EPOCH);
                    }
                }
                prop_assert_eq!(&answers[0], &answers[1], "{:?}", read);
            }
        }
    }
}
