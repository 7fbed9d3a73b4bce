//! Versions whose blobs are shared, so that copies can refer to them.

use std::time::Duration;

use lode_core::base::address::ServerAddress;
use lode_core::base::checksum::Checksum;
use lode_core::base::id::Incarnation;
use lode_core::base::time::WallTime;
use lode_core::catalog::extents::Extents;
use lode_core::catalog::share::{exchanging, part_of};
use lode_core::catalog::uploads::single::single_upload;
use lode_core::catalog::{CatalogAnswer, CatalogRequest, Commit, LockChange, LockRequest, State, Stored};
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
pub(crate) fn sequence() -> impl Strategy<Value = Vec<CatalogRequest>> {
    (properties(), vec(request(), 1..40)).prop_map(|(properties, requests)| {
        let first = CatalogRequest::Commit(commit("a", 0, state(properties, None)));
        let create = CatalogRequest::CreateBucket { bucket: Bucket::uploads() };
        let keys = (0..4).filter_map(|upload| Some(part_of(&commit("a", 0, state("", Some(upload))))?.key)).collect();
        let last = [CatalogRequest::ReadMany { bucket: Bucket::uploads(), keys }, CatalogRequest::BucketSizes];
        [create, first].into_iter().chain(requests).chain(last).collect()
    })
}

/// A locked version with a retired copy is shared, first without the bucket of uploads.
pub(crate) fn trap() -> Vec<CatalogRequest> {
    let held = "s3-legal-hold=ON";
    let share = |number| share("a", Version::FIRST, number, state(held, Some(0)));
    vec![
        CatalogRequest::Commit(commit("a", 0, state(held, None))),
        claim(0),
        retire(0),
        share(BLOBS),
        CatalogRequest::CreateBucket { bucket: Bucket::uploads() },
        share(BLOBS + 1),
        CatalogRequest::RemoveVersion { path: path("a"), version: Version::FIRST },
        CatalogRequest::Commit(commit("a", 1, state("", None))),
        CatalogRequest::Clear { limit: 9 },
        CatalogRequest::Blobs { on: Some(server(1)), after: None, limit: 9 },
        retire(0),
    ]
}

/// A locked version gets another manifest. Its lock holds, and the old manifest keeps no part alive.
pub(crate) fn exchange() -> Vec<CatalogRequest> {
    let (held, version) = ("s3-legal-hold=ON", Version::FIRST);
    let manifest = Commit { conditions: exchanging(), ..commit("a", BLOBS + 1, state(held, Some(0))) };
    let (old, remove) = (part_of(&manifest).expect("a part"), |path| CatalogRequest::RemoveVersion { path, version });
    let exchange = CatalogRequest::ShareBlob { manifest, version };
    vec![
        CatalogRequest::CreateBucket { bucket: Bucket::uploads() },
        CatalogRequest::Commit(commit("a", 0, state(held, None))),
        exchange.clone(),
        share("a", version, BLOBS, state(held, Some(0))),
        exchange,
        remove(old),
        remove(path("a")),
        CatalogRequest::Clear { limit: 9 },
        CatalogRequest::Blobs { on: None, after: None, limit: 9 },
        hold(path("a"), version, false),
        remove(path("a")),
        CatalogRequest::Clear { limit: 9 },
    ]
}

fn request() -> impl Strategy<Value = CatalogRequest> {
    let key = || select(vec!["a", "a", "b"]);
    let version = || select(vec![1, 1, 2, 3]).prop_map(|number| Version::new(number).expect("a version"));
    let (any_blob, upload) = (|| 0..2 * BLOBS, || 0..4_u64);
    prop_oneof![
        6 => (key(), version(), BLOBS..2 * BLOBS, properties(), upload()).prop_map(|(key, version, number, properties, upload)| {
            share(key, version, number, state(properties, Some(upload)))
        }),
        2 => (key(), 0..BLOBS, properties(), prop::option::of(upload())).prop_map(|(key, number, properties, upload)| {
            CatalogRequest::Commit(commit(key, number, state(properties, upload)))
        }),
        2 => (key(), version()).prop_map(|(key, version)| CatalogRequest::RemoveVersion { path: path(key), version }),
        1 => (key(), version(), any::<bool>()).prop_map(|(key, version, holds)| hold(path(key), version, holds)),
        2 => Just(CatalogRequest::Clear { limit: usize::MAX }),
        1 => select(vec![Retention::Old(0), Retention::Unlimited]).prop_map(|retention| {
            CatalogRequest::SetRetention { bucket: Bucket::objects(), retention }
        }),
        1 => any_blob().prop_map(|number| CatalogRequest::Settle { blobs: vec![blob(1, number)], held_on: None }),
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
    Commit { path: path(key), blob: blob(1, number), state, holders, conditions: Conditions::default() }
}

fn share(key: &str, version: Version, number: u64, state: State) -> CatalogRequest {
    CatalogRequest::ShareBlob { manifest: commit(key, number, state), version }
}

const fn hold(path: ObjectPath, version: Version, holds: bool) -> CatalogRequest {
    CatalogRequest::Lock(LockRequest::Change { path, version, change: LockChange::LegalHold(holds), bypasses: false })
}

fn claim(number: u64) -> CatalogRequest {
    CatalogRequest::ClaimRepair { blob: blob(1, number), by: Incarnation::new(1), lasting: Duration::MAX }
}

fn retire(number: u64) -> CatalogRequest {
    CatalogRequest::Retire { blob: blob(1, number), by: Incarnation::new(1), server: server(1), keep: Vec::new() }
}

/// Some share a version while others remove it, and every other one is locked. At most one of them shares it, a locked one
/// stays, and its data stays as long as it does.
pub(crate) fn a_version_is_shared_once(handles: Handles<'_>, rounds: u64) {
    let any = &*handles[0];
    ask(any, CatalogRequest::CreateBucket { bucket: Bucket::uploads() });
    for round in 0..rounds {
        let (key, is_locked) = (format!("shared{round}"), round % 2 == 0);
        let properties = if is_locked { "s3-legal-hold=ON" } else { "" };
        let number = |step: usize| 1_000_000 + round * 100 + step as u64;
        ask(any, CatalogRequest::Commit(commit(&key, number(99), state(properties, None))));
        let answers = race(handles, |racer| match racer % 4 {
            3 => CatalogRequest::RemoveVersion { path: path(&key), version: Version::FIRST },
            _ => share(&key, Version::FIRST, number(racer), state(properties, Some(number(racer)))),
        });
        let shared = answers.iter().filter(|answer| matches!(answer, CatalogAnswer::Written(_))).count();
        assert!(shared == 1 || (shared == 0 && !is_locked), "round {round}: {answers:?}");
        while ask(any, CatalogRequest::Clear { limit: 10 }) == CatalogAnswer::Cleared(true) {}
        let stays = ask(any, CatalogRequest::Read { path: path(&key), version: None }) != CatalogAnswer::Found(None);
        let data = ask(any, claim(number(99))) != CatalogAnswer::Claimed(None);
        assert_eq!((stays, data), (is_locked, is_locked), "round {round}: {answers:?}");
    }
}
