//! Creating, deleting and recreating buckets.

use super::*;

const LATER: WallTime = WallTime::from_millis(2_000_000);

fn photos() -> Bucket {
    "photos".parse().unwrap()
}

/// A write to the bucket `photos` that was created at `created`.
fn commit_to(created: Option<WallTime>, key: &str, number: usize, state: State) -> CatalogRequest {
    let CatalogRequest::Commit(mut commit) = commit(key, number, state, &[]) else { panic!("a commit") };
    commit.path.bucket = photos();
    if let (State::Object(stored), Some(created)) = (&mut commit.state, created) {
        let properties = stored.metadata.properties().clone().of_bucket(created).unwrap();
        stored.metadata = core::mem::take(&mut stored.metadata).with_properties(properties);
    }
    CatalogRequest::Commit(commit)
}

fn created(catalog: &mut Catalog) -> Option<WallTime> {
    match catalog.answer(NOW, &CatalogRequest::DescribeBuckets { bucket: Some(photos()) }) {
        CatalogAnswer::BucketRecords(buckets) => buckets.first().and_then(|bucket| bucket.created),
        other => panic!("{other:?}"),
    }
}

#[test]
fn delete_markers_keep_a_bucket_and_tombstones_go_with_it() {
    let mut catalog = Catalog::new();
    let (create, delete) =
        (CatalogRequest::CreateBucket { bucket: photos() }, CatalogRequest::DeleteBucket { bucket: photos() });
    assert_eq!(catalog.answer(NOW, &delete), CatalogAnswer::NoSuchBucket);
    assert_eq!(catalog.answer(NOW, &create), CatalogAnswer::BucketCreated);
    assert_eq!(catalog.answer(NOW, &create), CatalogAnswer::BucketExists);
    catalog.answer(NOW, &commit_to(None, "a", 0, object(1)));
    assert_eq!(catalog.answer(NOW, &delete), CatalogAnswer::BucketNotEmpty);
    catalog.answer(NOW, &commit_to(None, "a", 1, State::Tombstone));
    let set = |retention| CatalogRequest::SetRetention { bucket: photos(), retention };
    catalog.answer(NOW, &set(Retention::Old(1)));
    assert_eq!(catalog.answer(NOW, &delete), CatalogAnswer::BucketNotEmpty);
    catalog.answer(NOW, &set(Retention::Old(0)));
    assert_eq!(catalog.answer(NOW, &delete), CatalogAnswer::BucketDeleted);
    let settled = CatalogAnswer::Settled(vec![(blob(1), BlobOutcome::Gone(Version::new(2).unwrap()))]);
    assert_eq!(catalog.answer(NOW, &CatalogRequest::Settle { blobs: vec![blob(1)], held_on: None }), settled);
    assert_eq!(catalog.answer(NOW, &set(Retention::Old(0))), CatalogAnswer::NoSuchBucket);
    let objects = CatalogRequest::DeleteBucket { bucket: Bucket::objects() };
    assert_eq!(catalog.answer(NOW, &objects), CatalogAnswer::BucketNotEmpty);
}

#[test]
fn what_was_written_for_a_deleted_bucket_is_not_committed_to_the_next() {
    let mut catalog = Catalog::new();
    let (create, delete) =
        (CatalogRequest::CreateBucket { bucket: photos() }, CatalogRequest::DeleteBucket { bucket: photos() });
    catalog.answer(LATER, &create);
    let first = created(&mut catalog);
    assert_eq!(
        catalog.answer(LATER, &commit_to(first, "a", 0, object(1))),
        CatalogAnswer::Written(Written { version: Version::FIRST, written: Some(LATER), garbage: vec![] })
    );
    catalog.answer(LATER, &commit_to(None, "a", 1, State::Tombstone));
    assert_eq!(catalog.answer(LATER, &delete), CatalogAnswer::BucketDeleted);
    // This blob was already committed, so the answer is the same even though its bucket is gone.
    assert_eq!(catalog.answer(LATER, &commit_to(first, "a", 0, object(1))), written_before(1));
    assert_eq!(catalog.answer(LATER, &commit_to(first, "b", 2, object(1))), CatalogAnswer::NoSuchBucket);
    // Here the clock is set back.
    catalog.answer(NOW, &create);
    let second = created(&mut catalog);
    assert!(second > first);
    assert_eq!(catalog.answer(NOW, &commit_to(first, "b", 2, object(1))), CatalogAnswer::NoSuchBucket);
    assert_eq!(catalog.answer(NOW, &commit_to(second, "a", 3, object(1))), written(3, &[]));
}

#[test]
fn settings_go_with_their_bucket() {
    let mut catalog = Catalog::new();
    let set = |value: Option<&str>| CatalogRequest::SetBucketSetting {
        bucket: photos(),
        name: "tagging".parse().unwrap(),
        value: value.map(|value| value.parse().unwrap()),
    };
    let told = |catalog: &mut Catalog| match catalog.answer(NOW, &CatalogRequest::BucketSettings { bucket: photos() }) {
        CatalogAnswer::BucketSettings(settings) => {
            settings.map(|settings| settings.get("tagging").map(|value| value.to_string()))
        }
        other => panic!("{other:?}"),
    };
    assert_eq!(catalog.answer(NOW, &set(Some("a"))), CatalogAnswer::NoSuchBucket);
    assert_eq!(told(&mut catalog), None);
    let create = CatalogRequest::CreateBucket { bucket: photos() };
    catalog.answer(NOW, &create);
    for value in ["a", "b"] {
        assert_eq!(catalog.answer(NOW, &set(Some(value))), CatalogAnswer::Done);
        assert_eq!(told(&mut catalog), Some(Some(value.into())));
    }
    catalog.answer(NOW, &CatalogRequest::DeleteBucket { bucket: photos() });
    catalog.answer(NOW, &create);
    assert_eq!(told(&mut catalog), Some(None));
    catalog.answer(NOW, &set(Some("c")));
    assert_eq!(catalog.answer(NOW, &set(None)), CatalogAnswer::Done);
    assert_eq!(told(&mut catalog), Some(None));
}
