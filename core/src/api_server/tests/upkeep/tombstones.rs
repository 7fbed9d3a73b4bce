//! Tombstones expire when nothing needs them any more.

use core::time::Duration;

use super::cluster::{Cluster, upkeep};
use crate::api_server::tests::bench::address;
use crate::base::checksum::Checksum;
use crate::catalog::interface::{
    Answer, BucketRequest, Commit, RecoveryAnswer, RecoveryRequest, Request, VersionAnswer, VersionRequest,
};
use crate::catalog::stale::HeldVersion;
use crate::catalog::{State, Stored, Versioning};
use crate::cluster::config::UpkeepConfig;
use crate::http::conditions::Conditions;
use crate::object::{BlobId, Metadata, ObjectPath, Version};

const HOUR: Duration = Duration::from_secs(3600);

/// Tombstones stay for an hour, and absent data servers are awaited for a day.
fn cluster() -> Cluster {
    let config = UpkeepConfig { set_aside_for: HOUR, repair_after: 24 * HOUR, ..upkeep() };
    let mut cluster = Cluster::of(2, 3, 2, &config);
    ask(&mut cluster, &Request::Bucket(BucketRequest::Create { bucket: path("photos").bucket }));
    cluster
}

fn path(bucket: &str) -> ObjectPath {
    ObjectPath { bucket: bucket.parse().unwrap(), key: "a".parse().unwrap() }
}

fn ask(cluster: &mut Cluster, what: &Request) -> Answer {
    cluster.catalog.execute(cluster.wall(), what)
}

fn write(cluster: &mut Cluster, bucket: &str, state: State, on: [u8; 2]) -> (BlobId, Version) {
    let (blob, holders) = (cluster.upload(&on), on.map(address).into());
    let commit = Commit {
        path: path(bucket),
        blob,
        state,
        holders,
        conditions: Conditions::default(),
        options: Default::default(),
    };
    let Answer::Version(VersionAnswer::Written(written)) =
        ask(cluster, &Request::Version(VersionRequest::Commit(commit)))
    else {
        panic!("{bucket}")
    };
    (blob, written.version)
}

fn put(cluster: &mut Cluster, bucket: &str) -> (BlobId, Version) {
    let object = Stored::of_blob(1, Checksum::new([1; 32]), None, Metadata::default());
    write(cluster, bucket, State::Object(object), [1, 2])
}

fn put_and_delete(cluster: &mut Cluster, bucket: &str) -> (BlobId, Version) {
    put(cluster, bucket);
    write(cluster, bucket, State::Tombstone, [2, 3])
}

#[test]
fn nothing_is_left_of_a_deleted_object_but_its_numbers_are_not_used_again() {
    let mut cluster = cluster();
    let (blob, version) = put_and_delete(&mut cluster, "photos");
    cluster.pass(HOUR);
    assert_eq!(cluster.holders(blob).len(), 2, "it is too young");
    cluster.pass(HOUR / 6);
    assert!(cluster.kept().is_empty() && cluster.disks.values().all(|disk| disk.is_empty()));
    let versions = alloc::vec![HeldVersion { path: path("photos"), version, blob }];
    let compared = ask(&mut cluster, &Request::Recovery(RecoveryRequest::CompareVersions { versions }));
    assert!(
        matches!(compared, Answer::Recovery(RecoveryAnswer::Compared(status)) if !status.is_stale),
        "a forgotten copy is no alarm"
    );
    assert!(put(&mut cluster, "photos").1 > version);
}

#[test]
fn a_tombstone_stays_while_a_data_server_has_the_deleted_object() {
    let mut cluster = cluster();
    cluster.pass(Duration::from_secs(60));
    cluster.stops(1);
    let (blob, _) = put_and_delete(&mut cluster, "photos");
    cluster.pass(2 * HOUR);
    assert_eq!(cluster.holders(blob).len(), 2);
    cluster.starts(1);
    cluster.pass(HOUR / 6);
    assert!(cluster.disks.values().all(|disk| disk.is_empty()));
}

#[test]
fn tombstones_stay_if_clients_see_them_or_the_catalog_may_lack_objects() {
    let versioning = Request::Bucket(BucketRequest::SetVersioning {
        bucket: path("photos").bucket,
        versioning: Versioning::Suspended,
    });
    for (bucket, before) in [
        ("objects", Request::Bucket(BucketRequest::List)),
        ("photos", versioning),
        ("photos", Request::Recovery(RecoveryRequest::HoldParts { hold: true })),
    ] {
        let mut cluster = cluster();
        ask(&mut cluster, &before);
        let (blob, _) = put_and_delete(&mut cluster, bucket);
        cluster.pass(2 * HOUR);
        assert_eq!(cluster.holders(blob).len(), 2, "{before:?}");
    }
}
