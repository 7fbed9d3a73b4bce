//! Creating, deleting and recreating buckets.

use super::*;
use crate::catalog::interface::{
    Answer, BlobAnswer, BlobRequest, BucketAnswer, BucketRequest, Request, VersionAnswer, VersionRequest,
};

const LATER: WallTime = WallTime::from_millis(2_000_000);

fn photos() -> Bucket {
    "photos".parse().unwrap()
}

/// A write to the bucket `photos` that was created at `created`.
fn commit_to(created: Option<WallTime>, key: &str, number: usize, state: State) -> Request {
    let Request::Version(VersionRequest::Commit(mut commit)) = commit(key, number, state, &[]) else {
        panic!("a commit")
    };
    commit.path.bucket = photos();
    if let (State::Object(stored), Some(created)) = (&mut commit.state, created) {
        let properties = stored.metadata.properties().clone().of_bucket(created).unwrap();
        stored.metadata = core::mem::take(&mut stored.metadata).with_properties(properties);
    }
    Request::Version(VersionRequest::Commit(commit))
}

fn created(catalog: &mut Catalog) -> Option<WallTime> {
    match catalog.execute(NOW, &Request::Bucket(BucketRequest::Describe { bucket: Some(photos()) })) {
        Answer::Bucket(BucketAnswer::Records(buckets)) => buckets.first().and_then(|bucket| bucket.created),
        other => panic!("{other:?}"),
    }
}

#[test]
fn delete_markers_keep_a_bucket_and_tombstones_go_with_it() {
    let mut catalog = Catalog::new();
    let (create, delete) = (
        Request::Bucket(BucketRequest::Create { bucket: photos() }),
        Request::Bucket(BucketRequest::Delete { bucket: photos() }),
    );
    assert_eq!(catalog.execute(NOW, &delete), Answer::NoSuchBucket);
    assert_eq!(catalog.execute(NOW, &create), Answer::Bucket(BucketAnswer::Created));
    assert_eq!(catalog.execute(NOW, &create), Answer::Bucket(BucketAnswer::Exists));
    catalog.execute(NOW, &commit_to(None, "a", 0, object(1)));
    assert_eq!(catalog.execute(NOW, &delete), Answer::Bucket(BucketAnswer::NotEmpty));
    catalog.execute(NOW, &commit_to(None, "a", 1, State::Tombstone));
    let set = |retention| Request::Bucket(BucketRequest::SetRetention { bucket: photos(), retention });
    catalog.execute(NOW, &set(Retention::Old(1)));
    assert_eq!(catalog.execute(NOW, &delete), Answer::Bucket(BucketAnswer::NotEmpty));
    catalog.execute(NOW, &set(Retention::Old(0)));
    assert_eq!(catalog.execute(NOW, &delete), Answer::Bucket(BucketAnswer::Deleted));
    let settled = Answer::Blob(BlobAnswer::Settled(vec![(blob(1), BlobOutcome::Gone(Version::new(2).unwrap()))]));
    assert_eq!(
        catalog.execute(NOW, &Request::Blob(BlobRequest::Settle { blobs: vec![blob(1)], held_on: None })),
        settled
    );
    assert_eq!(catalog.execute(NOW, &set(Retention::Old(0))), Answer::NoSuchBucket);
    let objects = Request::Bucket(BucketRequest::Delete { bucket: Bucket::objects() });
    assert_eq!(catalog.execute(NOW, &objects), Answer::Bucket(BucketAnswer::NotEmpty));
}

#[test]
fn what_was_written_for_a_deleted_bucket_is_not_committed_to_the_next() {
    let mut catalog = Catalog::new();
    let (create, delete) = (
        Request::Bucket(BucketRequest::Create { bucket: photos() }),
        Request::Bucket(BucketRequest::Delete { bucket: photos() }),
    );
    catalog.execute(LATER, &create);
    let first = created(&mut catalog);
    assert_eq!(
        catalog.execute(LATER, &commit_to(first, "a", 0, object(1))),
        Answer::Version(VersionAnswer::Written(Written {
            version: Version::FIRST,
            written: Some(LATER),
            garbage: vec![]
        }))
    );
    catalog.execute(LATER, &commit_to(None, "a", 1, State::Tombstone));
    assert_eq!(catalog.execute(LATER, &delete), Answer::Bucket(BucketAnswer::Deleted));
    // This blob was already committed, so the answer is the same even though its bucket is gone.
    assert_eq!(catalog.execute(LATER, &commit_to(first, "a", 0, object(1))), written_before(1));
    assert_eq!(catalog.execute(LATER, &commit_to(first, "b", 2, object(1))), Answer::NoSuchBucket);
    // Here the clock is set back.
    catalog.execute(NOW, &create);
    let second = created(&mut catalog);
    assert!(second > first);
    assert_eq!(catalog.execute(NOW, &commit_to(first, "b", 2, object(1))), Answer::NoSuchBucket);
    assert_eq!(catalog.execute(NOW, &commit_to(second, "a", 3, object(1))), written(3, &[]));
}

#[test]
fn settings_go_with_their_bucket() {
    let mut catalog = Catalog::new();
    let set = |value: Option<&str>| {
        Request::Bucket(BucketRequest::SetSetting {
            bucket: photos(),
            name: "tagging".parse().unwrap(),
            value: value.map(|value| value.parse().unwrap()),
        })
    };
    let told = |catalog: &mut Catalog| match catalog
        .execute(NOW, &Request::Bucket(BucketRequest::Settings { bucket: photos() }))
    {
        Answer::Bucket(BucketAnswer::Settings(settings)) => {
            settings.map(|settings| settings.get("tagging").map(|value| value.to_string()))
        }
        other => panic!("{other:?}"),
    };
    assert_eq!(catalog.execute(NOW, &set(Some("a"))), Answer::NoSuchBucket);
    assert_eq!(told(&mut catalog), None);
    let create = Request::Bucket(BucketRequest::Create { bucket: photos() });
    catalog.execute(NOW, &create);
    for value in ["a", "b"] {
        assert_eq!(catalog.execute(NOW, &set(Some(value))), Answer::Done);
        assert_eq!(told(&mut catalog), Some(Some(value.into())));
    }
    catalog.execute(NOW, &Request::Bucket(BucketRequest::Delete { bucket: photos() }));
    catalog.execute(NOW, &create);
    assert_eq!(told(&mut catalog), Some(None));
    catalog.execute(NOW, &set(Some("c")));
    assert_eq!(catalog.execute(NOW, &set(None)), Answer::Done);
    assert_eq!(told(&mut catalog), Some(None));
}
