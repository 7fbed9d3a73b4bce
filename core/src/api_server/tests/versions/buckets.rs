//! Buckets and how many old versions they keep.

use super::cluster::{Cluster, Fault, SIZE};
use crate::api_server::messages::versions::{NewVersion, VersionOperation, VersionResponse};
use crate::base::time::WallTime;
use crate::catalog::KEYS_CLEARED_AT_A_TIME;
use crate::catalog::interface::{Answer, BucketAnswer, BucketRequest, Request, VersionRequest};
use crate::http::conditions::Conditions;
use crate::http::refusal::Refusal;
use crate::object::{Bucket, Metadata, ObjectPath, Retention, Version};

fn set(cluster: &mut Cluster, bucket: &str, retention: Retention) {
    cluster.request(VersionOperation::SetBucket { bucket: bucket.parse().unwrap(), retention });
}

fn told(cluster: &mut Cluster) -> VersionResponse {
    cluster.request(VersionOperation::ask_catalog(Request::Bucket(BucketRequest::List)));
    cluster.last_version_response().clone()
}

#[test]
fn what_the_objects_keep_is_set_and_told() {
    let mut cluster = Cluster::of(3);
    set(&mut cluster, "objects", Retention::Old(1));
    assert_eq!(cluster.last_version_response(), &VersionResponse::Catalog(Answer::Done.into()));
    let buckets = alloc::vec![(Bucket::objects(), Retention::Old(1))];
    assert_eq!(told(&mut cluster), VersionResponse::Catalog(Answer::Bucket(BucketAnswer::Listed(buckets)).into()));
    for _ in 0..3 {
        cluster.put("a", &[]);
    }
    cluster.get("a", Some(2));
    cluster.get("a", Some(1));
    assert_eq!((cluster.stored.len(), cluster.last_refusal()), (6, &Refusal::NoSuchVersion));
}

fn ask(cluster: &mut Cluster, what: Request) -> Answer {
    cluster.request(VersionOperation::ask_catalog(what));
    match cluster.last_version_response() {
        VersionResponse::Catalog(answer) => answer.clone().into(),
        other => panic!("{other:?}"),
    }
}

fn photos() -> Bucket {
    "photos".parse().unwrap()
}

fn put(cluster: &mut Cluster, key: &str) {
    let path = ObjectPath { bucket: photos(), key: key.parse().unwrap() };
    let (conditions, content_type, metadata) = (Conditions::default(), None, Metadata::default());
    let new = NewVersion { path, declared_bytes: Some(SIZE), conditions, content_type, metadata };
    cluster.request(VersionOperation::Put(new));
}

fn delete(cluster: &mut Cluster, key: &str) {
    let path = ObjectPath { bucket: photos(), key: key.parse().unwrap() };
    cluster.request(VersionOperation::Delete { path, conditions: Conditions::default() });
}

#[test]
fn no_bucket_is_made_by_setting_what_it_keeps() {
    let mut cluster = Cluster::of(3);
    set(&mut cluster, "photos", Retention::Unlimited);
    assert_eq!(cluster.last_refusal(), &Refusal::NoSuchBucket);
    let buckets = alloc::vec![(Bucket::objects(), Retention::Old(0))];
    assert_eq!(told(&mut cluster), VersionResponse::Catalog(Answer::Bucket(BucketAnswer::Listed(buckets)).into()));
}

#[test]
fn a_bucket_is_created_used_and_deleted() {
    let mut cluster = Cluster::of(3);
    put(&mut cluster, "a");
    assert_eq!((cluster.last_refusal(), cluster.stored.len()), (&Refusal::NoSuchBucket, 0));
    delete(&mut cluster, "a");
    assert_eq!(cluster.last_refusal(), &Refusal::NoSuchBucket);
    let create = Request::Bucket(BucketRequest::Create { bucket: photos() });
    assert_eq!(ask(&mut cluster, create.clone()), Answer::Bucket(BucketAnswer::Created));
    assert_eq!(ask(&mut cluster, create), Answer::Bucket(BucketAnswer::Exists));
    put(&mut cluster, "a");
    assert!(matches!(cluster.last_version_response(), VersionResponse::Written { .. }));
    set(&mut cluster, "photos", Retention::Old(1));
    assert_eq!(cluster.last_version_response(), &VersionResponse::Catalog(Answer::Done.into()));
    set(&mut cluster, "photos", Retention::Old(0));
    let remove = Request::Bucket(BucketRequest::Delete { bucket: photos() });
    assert_eq!(ask(&mut cluster, remove.clone()), Answer::Bucket(BucketAnswer::NotEmpty));
    delete(&mut cluster, "a");
    assert_eq!(ask(&mut cluster, remove.clone()), Answer::Bucket(BucketAnswer::Deleted));
    assert_eq!(ask(&mut cluster, remove), Answer::NoSuchBucket);
}

#[test]
fn each_object_says_when_its_bucket_was_created() {
    let mut cluster = Cluster::of(3);
    cluster.clock = WallTime::from_millis(5000);
    ask(&mut cluster, Request::Bucket(BucketRequest::Create { bucket: photos() }));
    put(&mut cluster, "a");
    let created = cluster.description.as_ref().and_then(|said| said.properties().bucket_created());
    assert_eq!(created, Some(WallTime::from_millis(5000)));
    cluster.put("a", &[]);
    assert_eq!(cluster.description.as_ref().and_then(|said| said.properties().bucket_created()), None);
}

#[test]
fn the_bucket_of_a_prepared_object_is_not_looked_up_but_checked_at_the_commit() {
    let mut cluster = Cluster::of(3);
    cluster.clock = WallTime::from_millis(5000);
    ask(&mut cluster, Request::Bucket(BucketRequest::Create { bucket: photos() }));
    let Answer::Bucket(BucketAnswer::Settings(Some(settings))) =
        ask(&mut cluster, Request::Bucket(BucketRequest::Settings { bucket: photos() }))
    else {
        panic!("the bucket exists")
    };
    let path = ObjectPath { bucket: photos(), key: "a".parse().unwrap() };
    let (conditions, content_type, metadata) = (Conditions::default(), None, Metadata::default());
    let mut new = NewVersion { path, declared_bytes: Some(SIZE), conditions, content_type, metadata };
    new.prepare_for(&settings.record);
    cluster.asked.clear();
    cluster.request(VersionOperation::Put(new.clone()));
    assert!(matches!(cluster.asked[..], [Request::Version(VersionRequest::Commit(_)), ..]), "{:?}", cluster.asked);
    assert_eq!(cluster.description.as_ref().unwrap().properties(), &"bucket-created=5000".parse().unwrap());

    delete(&mut cluster, "a");
    assert_eq!(
        ask(&mut cluster, Request::Bucket(BucketRequest::Delete { bucket: photos() })),
        Answer::Bucket(BucketAnswer::Deleted)
    );
    cluster.clock = WallTime::from_millis(6000);
    ask(&mut cluster, Request::Bucket(BucketRequest::Create { bucket: photos() }));
    cluster.request(VersionOperation::Put(new));
    assert_eq!(cluster.last_refusal(), &Refusal::NoSuchBucket);
}

/// The bucket has more keys than are cleared in one transaction.
#[test]
fn a_bucket_goes_in_steps_where_much_was_deleted() {
    let mut cluster = Cluster::of(1);
    ask(&mut cluster, Request::Bucket(BucketRequest::Create { bucket: photos() }));
    for number in 0..=KEYS_CLEARED_AT_A_TIME {
        let key = alloc::format!("{number}");
        put(&mut cluster, &key);
        delete(&mut cluster, &key);
    }
    assert_eq!(
        ask(&mut cluster, Request::Bucket(BucketRequest::Delete { bucket: photos() })),
        Answer::Bucket(BucketAnswer::Deleted)
    );
    assert_eq!(
        ask(&mut cluster, Request::Bucket(BucketRequest::Create { bucket: photos() })),
        Answer::Bucket(BucketAnswer::Created)
    );
    put(&mut cluster, "0");
    let version = Version::new(3).unwrap();
    assert!(matches!(cluster.last_version_response(), VersionResponse::Written { version: of, .. } if *of == version));
}

#[test]
fn nothing_is_sent_before_the_bucket_is_known() {
    let mut cluster = Cluster::of(3);
    ask(&mut cluster, Request::Bucket(BucketRequest::Create { bucket: photos() }));
    cluster.asks.push_back(Fault::Fails);
    put(&mut cluster, "a");
    assert!(matches!(cluster.last_refusal(), Refusal::CatalogUnavailable { .. }));
    assert!(cluster.stored.is_empty());
}

#[test]
fn a_setting_that_may_be_lost_is_said_to_be() {
    let mut cluster = Cluster::of(3);
    cluster.asks.push_back(Fault::RequestLost);
    set(&mut cluster, "objects", Retention::Unlimited);
    assert!(matches!(cluster.last_refusal(), Refusal::OutcomeUnknown { .. }));
}
