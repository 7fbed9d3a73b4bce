//! Lifecycle rules: what is removed when, and what stays.

use alloc::collections::BTreeSet;
use alloc::format;
use alloc::string::String;
use alloc::vec::Vec;
use core::time::Duration;

use super::cluster::{Cluster, upkeep};
use crate::api_server::upkeep::report::{LifecyclePass, UpkeepCounters};
use crate::base::checksum::Checksum;
use crate::catalog::interface::{
    Answer, BucketAnswer, BucketRequest, Commit, ListAnswer, ListRequest, RecoveryAnswer, RecoveryRequest, Request,
    UploadAnswer, VersionAnswer, VersionRequest,
};
use crate::catalog::uploads::of_bucket::BucketOfUpload;
use crate::catalog::version_listing::VersionQuery;
use crate::catalog::{State, Stored, UploadQuery, UploadRecord, UploadRequest, Versioning};
use crate::cluster::config::UpkeepConfig;
use crate::http::conditions::Conditions;
use crate::object::{Bucket, Metadata, ObjectPath, Version};
use crate::s3::call::UploadId;
use crate::s3::kept;

const DAY: Duration = Duration::from_secs(600);
const EXPIRATION: &str = "<Expiration><Days>1</Days></Expiration>";

/// A cluster in which a day takes ten minutes, and each rule has these contents.
fn cluster(apis: u64, rules: &[&str]) -> Cluster {
    let config = UpkeepConfig { lifecycle_every: DAY / 10, lifecycle_day: DAY, ..upkeep() };
    let mut cluster = Cluster::of(apis, 3, 2, &config);
    let rules = rules.iter().map(|rule| format!("<Rule><Status>Enabled</Status>{rule}</Rule>")).collect::<String>();
    let value = format!("<LifecycleConfiguration>{rules}</LifecycleConfiguration>").parse().unwrap();
    let (bucket, name) = (Bucket::objects(), "lifecycle".parse().unwrap());
    tell(&mut cluster, &Request::Bucket(BucketRequest::SetSetting { bucket, name, value: Some(value) }));
    cluster
}

fn tell(cluster: &mut Cluster, what: &Request) {
    let answer = cluster.catalog.execute(cluster.wall(), what);
    assert!(matches!(answer, Answer::Done | Answer::Upload(UploadAnswer::Row(Some(_)))), "{what:?}: {answer:?}");
}

fn keeps_versions(cluster: &mut Cluster) {
    let (bucket, versioning) = (Bucket::objects(), Versioning::Enabled);
    tell(cluster, &Request::Bucket(BucketRequest::SetVersioning { bucket, versioning }));
}

fn path(key: &str) -> ObjectPath {
    ObjectPath { bucket: Bucket::objects(), key: key.parse().unwrap() }
}

/// All versions, with a `-` behind delete markers.
fn versions(cluster: &mut Cluster) -> Vec<String> {
    let (bucket, prefix, delimiter) = (Bucket::objects(), String::new(), None);
    let query =
        Request::List(ListRequest::Versions(VersionQuery { bucket, prefix, delimiter, after: None, limit: 99 }));
    let Answer::List(ListAnswer::Versions(Some(page))) = cluster.catalog.execute(cluster.wall(), &query) else {
        panic!()
    };
    let told = page
        .versions
        .iter()
        .map(|listed| format!("{}{}{}", listed.key, listed.version, if listed.content.is_some() { "" } else { "-" }));
    told.collect()
}

fn counters(cluster: &Cluster) -> UpkeepCounters {
    cluster.apis[0].upkeep().unwrap().counters
}

fn last_pass(cluster: &Cluster) -> LifecyclePass {
    cluster.apis[0].upkeep().unwrap().lifecycle
}

#[test]
fn objects_go_after_the_midnight_that_follows_their_days() {
    let mut cluster = cluster(1, &["<Filter><Prefix>a</Prefix></Filter><Expiration><Days>1</Days></Expiration>"]);
    cluster.pass(DAY / 2);
    for key in ["a1", "a2", "a3", "a4", "a5", "b"] {
        cluster.put(key, &[1, 2]);
    }
    cluster.pass(DAY * 14 / 10);
    assert_eq!(versions(&mut cluster).len(), 6, "a day has passed, and it is not midnight yet");
    cluster.pass(DAY * 3 / 10);
    assert_eq!(versions(&mut cluster), ["b1"]);
    assert_eq!(counters(&cluster).objects_expired, 5);
    cluster.pass(DAY);
    assert_eq!(versions(&mut cluster), ["b1"]);
    assert!(last_pass(&cluster).is_complete && last_pass(&cluster).objects == 0, "{:?}", last_pass(&cluster));
}

#[test]
fn an_object_that_is_written_again_in_the_meantime_stays() {
    let mut cluster = cluster(1, &[&format!("<Filter/>{EXPIRATION}")]);
    cluster.pass(DAY / 10);
    cluster.put("a", &[1, 2]);
    cluster.put("b", &[1, 2]);
    cluster.rewritten = ["a"].into();
    cluster.pass(DAY * 21 / 10);
    assert!(cluster.rewritten.is_empty());
    assert_eq!(versions(&mut cluster), ["a2"]);
    cluster.pass(DAY * 2);
    assert_eq!(versions(&mut cluster), [""; 0]);
}

#[test]
fn where_versions_are_kept_an_object_gets_a_delete_marker() {
    let mut cluster = cluster(1, &[&format!("<Prefix/>{EXPIRATION}")]);
    keeps_versions(&mut cluster);
    cluster.pass(DAY / 10);
    cluster.put("a", &[1, 2]);
    cluster.put("a", &[1, 2]);
    cluster.pass(DAY * 22 / 10);
    assert_eq!(versions(&mut cluster), ["a3-", "a2", "a1"]);
    cluster.pass(DAY * 5);
    assert_eq!(versions(&mut cluster), ["a3-", "a2", "a1"], "the marker hides versions, and does not expire");
}

#[test]
fn old_versions_go_and_then_the_marker_that_is_left() {
    let noncurrent = "<Filter/><NoncurrentVersionExpiration><NoncurrentDays>1</NoncurrentDays>\
                      <NewerNoncurrentVersions>1</NewerNoncurrentVersions></NoncurrentVersionExpiration>";
    let markers = "<Filter><Prefix>b</Prefix></Filter><Expiration>\
                   <ExpiredObjectDeleteMarker>true</ExpiredObjectDeleteMarker></Expiration>\
                   <NoncurrentVersionExpiration><NoncurrentDays>2</NoncurrentDays></NoncurrentVersionExpiration>";
    let mut cluster = cluster(1, &[noncurrent, markers]);
    keeps_versions(&mut cluster);
    cluster.pass(DAY / 10);
    for key in ["a", "a", "a", "a", "b"] {
        cluster.put(key, &[1, 2]);
    }
    let blob = cluster.upload(&[1, 2]);
    let (path, state, holders, conditions) = (path("b"), State::Tombstone, Vec::new(), Conditions::default());
    let marker = Request::Version(VersionRequest::CommitMarker(Commit {
        path,
        blob,
        state,
        holders,
        conditions,
        options: Default::default(),
    }));
    assert!(matches!(cluster.catalog.execute(cluster.wall(), &marker), Answer::Version(VersionAnswer::Written(_))));
    cluster.pass(DAY * 18 / 10);
    assert_eq!(versions(&mut cluster).len(), 6);
    cluster.pass(DAY * 4 / 10);
    assert_eq!(versions(&mut cluster), ["a4", "a3", "b2-", "b1"]);
    cluster.pass(DAY * 2);
    assert_eq!(versions(&mut cluster), ["a4", "a3"]);
    assert_eq!(counters(&cluster).versions_expired, 4);
}

#[test]
fn only_objects_with_the_tag_go() {
    let tagged = format!("<Filter><Tag><Key>a</Key><Value>b</Value></Tag></Filter>{EXPIRATION}");
    let mut cluster = cluster(1, &[&tagged]);
    for key in ["one", "other"] {
        cluster.put(key, &[1, 2]);
    }
    let (path, version, name) = (path("one"), Version::FIRST, kept::TAGGING);
    tell(
        &mut cluster,
        &Request::Version(VersionRequest::ChangeProperty { path, version, name, value: Some("a=b&c=d".into()) }),
    );
    cluster.pass(DAY * 22 / 10);
    assert_eq!(versions(&mut cluster), ["other1"]);
}

fn write_marker(cluster: &mut Cluster, number: usize, metadata: Metadata) -> ObjectPath {
    let path = ObjectPath { bucket: Bucket::uploads(), key: format!("{number:048x}").parse().unwrap() };
    let blob = cluster.upload(&[1, 2]);
    let state = State::Object(Stored { size_bytes: 9, checksum: Checksum::new([1; 32]), content_type: None, metadata });
    let (holders, conditions) = (Vec::new(), Conditions::default());
    let commit = Commit { path: path.clone(), blob, state, holders, conditions, options: Default::default() };
    let written = cluster.catalog.execute(cluster.wall(), &Request::Version(VersionRequest::Commit(commit)));
    assert!(matches!(written, Answer::Version(VersionAnswer::Written(_))), "{written:?}");
    path
}

#[test]
fn uploads_are_aborted_by_the_rules_of_the_bucket_that_they_are_for() {
    let abort = "<Filter><Prefix>a</Prefix></Filter><AbortIncompleteMultipartUpload>\
                 <DaysAfterInitiation>1</DaysAfterInitiation></AbortIncompleteMultipartUpload>";
    let mut cluster = cluster(1, &[abort]);
    cluster.catalog.execute(cluster.wall(), &Request::Bucket(BucketRequest::Create { bucket: Bucket::uploads() }));
    cluster.pass(DAY / 10);
    for (number, key) in ["a", "b"].into_iter().enumerate() {
        let marker = write_marker(&mut cluster, number, Metadata::default());
        cluster.targets.insert(marker, path(key));
    }
    let (id, metadata) = (UploadId::read(&"c".repeat(48)).unwrap(), Metadata::default());
    let record = UploadRecord {
        id,
        path: path("a2"),
        begun: cluster.wall(),
        bucket_created: None,
        content_type: None,
        metadata,
    };
    tell(&mut cluster, &UploadRequest::Begin(record.into()).into());
    cluster.pass(DAY * 18 / 10);
    assert_eq!(open_uploads(&mut cluster, Bucket::objects()), ["a", "a2", "b"]);
    assert_eq!(cluster.kept(), [], "the markers have become rows");
    cluster.pass(DAY * 4 / 10);
    assert_eq!(open_uploads(&mut cluster, Bucket::objects()), ["b"]);
    assert_eq!((counters(&cluster).uploads_expired, last_pass(&cluster).failed), (2, 0));
}

fn open_uploads(cluster: &mut Cluster, bucket: Bucket) -> Vec<String> {
    let listed = cluster.catalog.execute(cluster.wall(), &UploadRequest::List(UploadQuery::new(bucket, "", 10)).into());
    let Answer::Upload(UploadAnswer::Listed(uploads)) = listed else { panic!("{listed:?}") };
    uploads.iter().map(|upload| upload.path.key.as_str().into()).collect()
}

#[test]
fn a_marker_ends_with_its_bucket_even_if_it_cannot_be_read() {
    let mut cluster = cluster(1, &[]);
    let photos = "photos".parse::<Bucket>().unwrap();
    let ask = |cluster: &mut Cluster, what| cluster.catalog.execute(cluster.wall(), &what);
    ask(&mut cluster, Request::Bucket(BucketRequest::Create { bucket: Bucket::uploads() }));
    // Returns the marker that cannot be read.
    let begin = |cluster: &mut Cluster, number, key: &str| {
        assert_eq!(
            ask(cluster, Request::Bucket(BucketRequest::Create { bucket: photos.clone() })),
            Answer::Bucket(BucketAnswer::Created)
        );
        let described = ask(cluster, Request::Bucket(BucketRequest::Describe { bucket: Some(photos.clone()) }));
        let Answer::Bucket(BucketAnswer::Records(records)) = described else { panic!("{described:?}") };
        let metadata = BucketOfUpload::from_record(&records[0]).unwrap().add_to(Metadata::default()).unwrap();
        let readable = write_marker(cluster, number, metadata.clone());
        cluster.targets.insert(readable, ObjectPath { bucket: photos.clone(), key: key.parse().unwrap() });
        write_marker(cluster, number + 1, metadata)
    };
    begin(&mut cluster, 1, "first");
    let unknown = write_marker(&mut cluster, 5, Metadata::default());
    let deleted = ask(&mut cluster, Request::Bucket(BucketRequest::Delete { bucket: photos.clone() }));
    assert_eq!(deleted, Answer::Bucket(BucketAnswer::Deleted));
    let second = begin(&mut cluster, 3, "second");
    cluster.pass(DAY / 2);
    let left: BTreeSet<_> = cluster.kept().into_iter().map(|held| held.path).collect();
    assert_eq!(left, [second, unknown].into());
    assert_eq!(open_uploads(&mut cluster, photos), ["second"]);
    assert_eq!(last_pass(&cluster).failed, 0);
}

#[test]
fn servers_take_turns() {
    let mut cluster = cluster(3, &[&format!("<Filter/>{EXPIRATION}")]);
    cluster.pass(DAY * 2);
    let passes = cluster.apis.iter().map(|api| api.upkeep().unwrap().lifecycle.number).sum::<u64>();
    assert!((15..=20).contains(&passes), "{passes}");
}

#[test]
fn a_stale_catalog_removes_nothing() {
    let mut cluster = cluster(1, &[&format!("<Filter/>{EXPIRATION}")]);
    cluster.put("a", &[1, 2]);
    cluster.pass(DAY / 10);
    let Answer::Recovery(RecoveryAnswer::Compared(status)) = cluster
        .catalog
        .execute(cluster.wall(), &Request::Recovery(RecoveryRequest::Compare { catalog: None, commits: Vec::new() }))
    else {
        panic!()
    };
    let lost = cluster.upload(&[]);
    let compare = Request::Recovery(RecoveryRequest::Compare { catalog: Some(status.id), commits: [lost].into() });
    cluster.catalog.execute(cluster.wall(), &compare);
    cluster.pass(DAY * 3);
    assert_eq!(versions(&mut cluster), ["a1"]);
}

#[test]
fn days_count_from_the_origin_of_an_import_and_from_the_arrival_of_a_replica() {
    let noncurrent = "<NoncurrentVersionExpiration><NoncurrentDays>2</NoncurrentDays></NoncurrentVersionExpiration>";
    let mut cluster =
        cluster(1, &[&format!("<Filter/>{noncurrent}"), &format!("<Filter><Prefix>c</Prefix></Filter>{EXPIRATION}")]);
    keeps_versions(&mut cluster);
    let then = cluster.wall().as_millis();
    cluster.pass(DAY * 4);
    for (key, version, way) in
        [("a", 1, "import"), ("a", 2, "import"), ("b", 1, "replica"), ("b", 2, "replica"), ("c", 1, "import")]
    {
        cluster.put(key, &[1, 2]);
        let (version, value) =
            (Version::new(version).unwrap(), Some(format!("{way},{:016},0,{},,", 0, then + version)));
        tell(
            &mut cluster,
            &Request::Version(VersionRequest::ChangeProperty { path: path(key), version, name: "origin", value }),
        );
    }
    cluster.pass(DAY / 2);
    assert_eq!(versions(&mut cluster), ["a2", "b2", "b1", "c2-", "c1"]);
    cluster.pass(DAY * 4);
    assert_eq!(versions(&mut cluster), ["a2", "b2"]);
}
