//! Tombstones that expire, and keys that are forgotten with them.

use std::collections::BTreeSet;
use std::time::Duration;

use lode_core::catalog::interface::{
    Answer, BucketRequest, GarbageAnswer, GarbageRequest, RecoveryRequest, Request, VersionAnswer, VersionRequest,
};
use lode_core::catalog::stale::HeldVersion;
use lode_core::catalog::{State, Versioning};
use lode_core::object::{Bucket, ObjectPath, Retention, Version};
use proptest::collection::vec;
use proptest::prelude::*;
use proptest::sample::select;

use super::races::{Handles, race};
use super::{ask, blob, commit, object};

const BUCKETS: [&str; 3] = ["other", "a.third-one", "objects"];
const KEYS: [&str; 2] = ["a", "b"];

fn in_bucket(bucket: &str, key: &str) -> ObjectPath {
    ObjectPath { bucket: bucket.parse().expect("a bucket"), key: key.parse().expect("a key") }
}

fn expire(paths: Vec<ObjectPath>, age: Duration) -> Request {
    Request::Garbage(GarbageRequest::ExpireTombstones { paths, age })
}

/// Records that no copy is left of the garbage among the first blobs of this uploader.
fn collect(uploader: u64, blobs: u64) -> Vec<Request> {
    let removed = |server: &str| {
        Request::Garbage(GarbageRequest::NoteRemoved {
            server: server.parse().expect("an address"),
            blobs: (0..blobs).map(|number| blob(uploader, number)).collect(),
        })
    };
    ["10.0.0.1:1", "10.0.0.2:1", "10.0.0.3:1"].map(removed).into()
}

/// Writes, deletions and expiries of a few keys, to compare a catalog with the model.
pub(crate) fn sequence() -> impl Strategy<Value = Vec<Request>> {
    vec(step(), 1..40).prop_map(|steps| {
        let create =
            BUCKETS.map(|name| Request::Bucket(BucketRequest::Create { bucket: name.parse().expect("a bucket") }));
        create.into_iter().chain(steps.into_iter().flatten()).collect()
    })
}

fn step() -> impl Strategy<Value = Vec<Request>> {
    let path = || (select(&BUCKETS[..]), select(&KEYS[..])).prop_map(|(bucket, key)| in_bucket(bucket, key));
    // No bucket gets both versioning and a retention: a tombstone could then be ahead of the model's clock, which stands still.
    let bucket = |at: usize| Just(BUCKETS[at].parse::<Bucket>().expect("a bucket"));
    let version = || (1_u64..6).prop_map(|number| Version::new(number).expect("a version"));
    let age = select(vec![Duration::ZERO, Duration::ZERO, Duration::from_secs(3600), Duration::MAX]);
    let retention = select(vec![Retention::Old(0), Retention::Old(0), Retention::Old(1)]);
    let one = prop_oneof![
        6 => (path(), 0_u64..80).prop_map(|(path, number)| commit(&path, blob(1, number), object(number), &[])),
        10 => (vec(path(), 0..8), age).prop_map(|(paths, age)| expire(paths, age)),
        2 => (path(), version()).prop_map(|(path, version)| Request::Version(VersionRequest::Remove { path, version })),
        2 => (bucket(0), retention).prop_map(|(bucket, retention)| Request::Bucket(BucketRequest::SetRetention { bucket, retention })),
        1 => prop::bool::weighted(0.3).prop_map(|hold| Request::Recovery(RecoveryRequest::HoldParts { hold })),
        1 => bucket(1).prop_map(|bucket| Request::Bucket(BucketRequest::SetVersioning { bucket, versioning: Versioning::Enabled })),
        1 => (path(), version()).prop_map(|(path, version)| {
            Request::Recovery(RecoveryRequest::CompareVersions { versions: vec![HeldVersion { path, version, blob: blob(1, 0) }] })
        }),
    ];
    let delete = (path(), 0_u64..79, prop::bool::weighted(0.9)).prop_map(|(path, number, is_collected)| {
        let writes = [(number, object(1)), (number + 1, State::Tombstone)];
        let writes = writes.map(|(number, state)| commit(&path, blob(1, number), state, &[]));
        writes.into_iter().chain(is_collected.then(|| collect(1, 80)).into_iter().flatten()).collect()
    });
    prop_oneof![2 => one.prop_map(|request| vec![request]), 1 => delete]
}

/// Some clients create a deleted object again while others let its tombstone expire. Exactly one creates it, its object
/// stays, and no version number is used twice.
pub(crate) fn a_key_is_written_while_it_is_forgotten(handles: Handles<'_>, rounds: u64) {
    let (catalog, path) = (&*handles[0], in_bucket("other", "a"));
    ask(catalog, Request::Bucket(BucketRequest::Create { bucket: path.bucket.clone() }));
    ask(catalog, commit(&path, blob(0, 0), object(0), &[]));
    let (mut numbers, mut forgotten) = (BTreeSet::from([Version::FIRST]), 0);
    let mut is_written = |answer: &Answer| {
        let Answer::Version(VersionAnswer::Written(written)) = answer else { return false };
        assert!(numbers.last() < Some(&written.version) && numbers.insert(written.version), "{written:?} {numbers:?}");
        true
    };
    for round in 1..=rounds {
        assert!(is_written(&ask(catalog, commit(&path, blob(0, round), State::Tombstone, &[]))), "round {round}");
        let listed = ask(catalog, Request::Garbage(GarbageRequest::List { after: None, limit: usize::MAX }));
        let Answer::Garbage(GarbageAnswer::Listed(garbage)) = listed else { panic!("{listed:?}") };
        let blobs: Vec<_> = garbage.iter().map(|garbage| garbage.blob).collect();
        for server in garbage.into_iter().flat_map(|garbage| garbage.holders).collect::<BTreeSet<_>>() {
            ask(catalog, Request::Garbage(GarbageRequest::NoteRemoved { server, blobs: blobs.clone() }));
        }
        let answers = race(handles, |racer| match (racer as u64 + round) % 2 {
            0 => expire(vec![path.clone()], Duration::ZERO),
            _ => commit(&path, blob(racer as u64 + 1, round), object(1), &[("If-None-Match", "*")]),
        });
        assert_eq!(answers.iter().filter(|answer| is_written(answer)).count(), 1, "round {round}: {answers:?}");
        forgotten += answers.iter().filter(|answer| **answer == Answer::Garbage(GarbageAnswer::Forgotten(1))).count();
    }
    assert!(forgotten > 0, "the writers were always first");
}
