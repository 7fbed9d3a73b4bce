//! Versions from other stores, all of one key. The times of their origins are in 1970, so the comparison keeps them.

use lode_core::catalog::interface::{BucketRequest, Commit, CommitOptions, Request, VersionRequest};
use lode_core::catalog::origins::{OriginRequest, Wanted};
use lode_core::catalog::{LockChange, LockRequest, State, Versioning};
use lode_core::http::conditions::Conditions;
use lode_core::object::origin::{Origin, OriginId};
use lode_core::object::{Bucket, ObjectPath, Properties, Retention, Version};
use proptest::prelude::*;
use proptest::sample::select;

use super::{blob, object};

pub(super) const IDS: [&str; 6] = ["", "null", "2", "5", "a,'b\\", "9223372036854775807"];

/// Commits an object or a delete marker. Its `number` decides the rest of its origin.
pub(super) fn import(path: ObjectPath, number: u64, id: &str, is_marker: bool) -> Commit {
    let (way, etag) = match number % 3 {
        0 => ("replica", String::new()),
        1 => ("import", format!("{number:032x}")),
        _ => ("import", format!("kms:{number:032x}-2")),
    };
    let text = format!("{way},{number:016x},0,{},{etag},{id}", 1000 + number);
    let mut state = if is_marker { State::Tombstone } else { object(number) };
    let mut options = CommitOptions::default();
    if let State::Object(stored) = &mut state {
        let properties = format!("{}={text} s3-etag={:032}", Properties::ORIGIN, 0);
        stored.metadata = stored.metadata.clone().with_properties(properties.parse().expect("properties"));
    } else {
        options.copy_mut().marker_origin = Some(Origin::read(&text).expect("an origin"));
    }
    Commit { path, blob: blob(1, number), state, holders: Vec::new(), conditions: Conditions::default(), options }
}

/// Looks for each id.
pub(super) fn searches(path: &ObjectPath) -> Vec<Request> {
    let find = |id| OriginRequest::Find(path.clone(), Wanted::Id(OriginId::read(id).expect("an id"))).into();
    IDS[2..].iter().copied().map(find).collect()
}

pub(super) fn sequence() -> impl Strategy<Value = Vec<Request>> {
    let path = || ObjectPath { bucket: Bucket::objects(), key: "a".parse().expect("a key") };
    let version = || (1..8_u64).prop_map(|number| Version::new(number).expect("a version"));
    let after = proptest::option::weighted(0.3, proptest::option::of(version()));
    let request = prop_oneof![
        10 => (1..99_u64, select(&IDS[..]), any::<bool>(), after).prop_map(move |(number, id, is_marker, after)| {
            let mut commit = import(path(), number, id, is_marker);
            if after.is_some() {
                commit.options.copy_mut().only_after = after;
            }
            Request::Version(VersionRequest::CommitMarker(commit))
        }),
        3 => version().prop_map(move |version| Request::Version(VersionRequest::Remove { path: path(), version })),
        1 => version().prop_map(move |version| {
            let change = LockChange::LegalHold(true);
            Request::Lock(LockRequest::Change { path: path(), version, change, bypasses: false })
        }),
        3 => select(vec![Versioning::Enabled, Versioning::Suspended])
            .prop_map(|versioning| Request::Bucket(BucketRequest::SetVersioning { bucket: Bucket::objects(), versioning })),
        1 => (0..4_u32).prop_map(|old| Request::Bucket(BucketRequest::CreateOrUpdate { bucket: Bucket::objects(), retention: Retention::Old(old) })),
    ];
    proptest::collection::vec(request, 1..25).prop_map(move |requests| [requests, searches(&path())].concat())
}
