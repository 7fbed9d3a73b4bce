//! Versions whose blobs are shared, so that copies can refer to them.

use std::time::Duration;

use lode_core::base::address::ServerAddress;
use lode_core::base::checksum::Checksum;
use lode_core::base::id::Incarnation;
use lode_core::base::time::WallTime;
use lode_core::catalog::extents::Extents;
use lode_core::catalog::interface::{
    Answer, BlobAnswer, BlobRequest, BucketRequest, Commit, CommitOptions, GarbageAnswer, GarbageRequest, Request,
    VersionAnswer, VersionRequest,
};
use lode_core::catalog::share::part_for;
use lode_core::catalog::uploads::single::single_upload;
use lode_core::catalog::{LockChange, LockRequest, State, Stored};
use lode_core::http::conditions::Conditions;
use lode_core::object::{Bucket, Metadata, ObjectPath, Properties, Retention, Version};
use proptest::collection::vec;
use proptest::prelude::*;
use proptest::sample::select;

use super::races::{Handles, race};
use super::{ask, blob, path};

/// The blobs of objects have the numbers below this one. Those of manifests follow.
const BLOBS: u64 = 8;

/// Requests about two objects. Each sequence begins with an object that can be shared.
pub(crate) fn sequence() -> impl Strategy<Value = Vec<Request>> {
    (properties(), vec(request(), 1..40)).prop_map(|(properties, requests)| {
        let first = Request::Version(VersionRequest::Commit(commit("a", 0, state(properties, None))));
        let create = Request::Bucket(BucketRequest::Create { bucket: Bucket::uploads() });
        let keys = (0..4).filter_map(|upload| Some(part_for(&commit("a", 0, state("", Some(upload))))?.key)).collect();
        let last = [
            Request::Version(VersionRequest::ReadMany { bucket: Bucket::uploads(), keys }),
            Request::Bucket(BucketRequest::Sizes),
        ];
        [create, first].into_iter().chain(requests).chain(last).collect()
    })
}

/// A locked version with a retired copy is shared, first without the bucket of uploads.
pub(crate) fn trap() -> Vec<Request> {
    let held = "s3-legal-hold=ON";
    let share = |number| share("a", Version::FIRST, number, state(held, Some(0)));
    vec![
        Request::Version(VersionRequest::Commit(commit("a", 0, state(held, None)))),
        claim(0),
        retire(0),
        share(BLOBS),
        Request::Bucket(BucketRequest::Create { bucket: Bucket::uploads() }),
        share(BLOBS + 1),
        Request::Version(VersionRequest::Remove { path: path("a"), version: Version::FIRST }),
        Request::Version(VersionRequest::Commit(commit("a", 1, state("", None)))),
        Request::Garbage(GarbageRequest::Clear { limit: 9 }),
        Request::Blob(BlobRequest::List { on: Some(server(1)), after: None, limit: 9 }),
        retire(0),
    ]
}

/// A locked version gets another manifest. Its lock holds, and the old manifest keeps no part alive.
pub(crate) fn exchange() -> Vec<Request> {
    let (held, version) = ("s3-legal-hold=ON", Version::FIRST);
    let options = CommitOptions { exchanges_manifest: true, ..CommitOptions::default() };
    let manifest = Commit { options, ..commit("a", BLOBS + 1, state(held, Some(0))) };
    let (old, remove) =
        (part_for(&manifest).expect("a part"), |path| Request::Version(VersionRequest::Remove { path, version }));
    let exchange = Request::Version(VersionRequest::ShareBlob { manifest, version });
    vec![
        Request::Bucket(BucketRequest::Create { bucket: Bucket::uploads() }),
        Request::Version(VersionRequest::Commit(commit("a", 0, state(held, None)))),
        exchange.clone(),
        share("a", version, BLOBS, state(held, Some(0))),
        exchange,
        remove(old),
        remove(path("a")),
        Request::Garbage(GarbageRequest::Clear { limit: 9 }),
        Request::Blob(BlobRequest::List { on: None, after: None, limit: 9 }),
        hold(path("a"), version, false),
        remove(path("a")),
        Request::Garbage(GarbageRequest::Clear { limit: 9 }),
    ]
}

fn request() -> impl Strategy<Value = Request> {
    let key = || select(vec!["a", "a", "b"]);
    let version = || select(vec![1, 1, 2, 3]).prop_map(|number| Version::new(number).expect("a version"));
    let (any_blob, upload) = (|| 0..2 * BLOBS, || 0..4_u64);
    prop_oneof![
        6 => (key(), version(), BLOBS..2 * BLOBS, properties(), upload()).prop_map(|(key, version, number, properties, upload)| {
            share(key, version, number, state(properties, Some(upload)))
        }),
        2 => (key(), 0..BLOBS, properties(), prop::option::of(upload())).prop_map(|(key, number, properties, upload)| {
            Request::Version(VersionRequest::Commit(commit(key, number, state(properties, upload))))
        }),
        2 => (key(), version()).prop_map(|(key, version)| Request::Version(VersionRequest::Remove { path: path(key), version })),
        1 => (key(), version(), any::<bool>()).prop_map(|(key, version, holds)| hold(path(key), version, holds)),
        2 => Just(Request::Garbage(GarbageRequest::Clear { limit: usize::MAX })),
        1 => select(vec![Retention::Old(0), Retention::Unlimited]).prop_map(|retention| {
            Request::Bucket(BucketRequest::SetRetention { bucket: Bucket::objects(), retention })
        }),
        1 => any_blob().prop_map(|number| Request::Blob(BlobRequest::Settle { blobs: vec![blob(1, number)], held_on: None })),
        1 => (0..2_u64).prop_map(claim),
        1 => (0..2_u64).prop_map(retire),
    ]
}

fn properties() -> impl Strategy<Value = &'static str> {
    select(vec!["", "", "", "s3-legal-hold=ON", "s3-etag=0123456789abcdef0123456789abcdef"])
}

/// An object with these properties, which is one blob or the part of this upload.
fn state(properties: &str, upload: Option<u64>) -> State {
    let mut properties: Properties = properties.parse().expect("properties");
    if let Some(upload) = upload {
        let upload = single_upload(WallTime::EPOCH, u128::from(upload + 1) << 32).expect("an ID");
        properties = properties.with_pieces(&Extents::new(100, 5, vec![upload]).expect("pieces")).expect("room");
    }
    let mut metadata = Metadata::default().with_properties(properties);
    metadata.insert("m", "1").expect("metadata");
    let content_type = "a/b".parse().ok();
    State::Object(Stored { size_bytes: 100, checksum: Checksum::new([1; 32]), content_type, metadata })
}

fn server(number: u64) -> ServerAddress {
    format!("10.0.0.{number}:1").parse().expect("an address")
}

fn commit(key: &str, number: u64, state: State) -> Commit {
    let holders = vec![server(1), server(2 + number % 3)];
    Commit {
        path: path(key),
        blob: blob(1, number),
        state,
        holders,
        conditions: Conditions::default(),
        options: Default::default(),
    }
}

fn share(key: &str, version: Version, number: u64, state: State) -> Request {
    Request::Version(VersionRequest::ShareBlob { manifest: commit(key, number, state), version })
}

const fn hold(path: ObjectPath, version: Version, holds: bool) -> Request {
    Request::Lock(LockRequest::Change { path, version, change: LockChange::LegalHold(holds), bypasses: false })
}

fn claim(number: u64) -> Request {
    Request::Blob(BlobRequest::ClaimRepair { blob: blob(1, number), by: Incarnation::new(1), lasting: Duration::MAX })
}

fn retire(number: u64) -> Request {
    Request::Blob(BlobRequest::Retire {
        blob: blob(1, number),
        by: Incarnation::new(1),
        server: server(1),
        keep: Vec::new(),
    })
}

/// Some share a version while others remove it, and every other one is locked. At most one of them shares it, a locked one
/// stays, and its data stays as long as it does.
pub(crate) fn a_version_is_shared_once(handles: Handles<'_>, rounds: u64) {
    let any = &*handles[0];
    ask(any, Request::Bucket(BucketRequest::Create { bucket: Bucket::uploads() }));
    for round in 0..rounds {
        let (key, is_locked) = (format!("shared{round}"), round % 2 == 0);
        let properties = if is_locked { "s3-legal-hold=ON" } else { "" };
        let number = |step: usize| 1_000_000 + round * 100 + step as u64;
        ask(any, Request::Version(VersionRequest::Commit(commit(&key, number(99), state(properties, None)))));
        let answers = race(handles, |racer| match racer % 4 {
            3 => Request::Version(VersionRequest::Remove { path: path(&key), version: Version::FIRST }),
            _ => share(&key, Version::FIRST, number(racer), state(properties, Some(number(racer)))),
        });
        let shared =
            answers.iter().filter(|answer| matches!(answer, Answer::Version(VersionAnswer::Written(_)))).count();
        assert!(shared == 1 || (shared == 0 && !is_locked), "round {round}: {answers:?}");
        while ask(any, Request::Garbage(GarbageRequest::Clear { limit: 10 }))
            == Answer::Garbage(GarbageAnswer::Cleared(true))
        {}
        let stays = ask(any, Request::Version(VersionRequest::Read { path: path(&key), version: None }))
            != Answer::Version(VersionAnswer::Found(None));
        let data = ask(any, claim(number(99))) != Answer::Blob(BlobAnswer::Claimed(None));
        assert_eq!((stays, data), (is_locked, is_locked), "round {round}: {answers:?}");
    }
}
