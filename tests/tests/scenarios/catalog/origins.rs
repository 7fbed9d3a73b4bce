//! Versions from other stores, all of one key. The times of their origins are in 1970, so the comparison keeps them.

use lode_core::catalog::origins::{OriginRequest, Wanted};
use lode_core::catalog::{CatalogRequest, Commit, LockChange, LockRequest, State, Versioning};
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
    let (mut state, mut conditions) =
        (if is_marker { State::Tombstone } else { object(number) }, Conditions::default());
    if let State::Object(stored) = &mut state {
        let properties = format!("{}={text} s3-etag={:032}", Properties::ORIGIN, 0);
        stored.metadata = stored.metadata.clone().with_properties(properties.parse().expect("properties"));
    } else {
        conditions = conditions.with_marker_origin(Origin::read(&text).expect("an origin"));
    }
    Commit { path, blob: blob(1, number), state, holders: Vec::new(), conditions }
}

/// Looks for each id.
pub(super) fn searches(path: &ObjectPath) -> Vec<CatalogRequest> {
    let find = |id| OriginRequest::Find(path.clone(), Wanted::Id(OriginId::read(id).expect("an id"))).into();
    IDS[2..].iter().copied().map(find).collect()
}

pub(super) fn sequence() -> impl Strategy<Value = Vec<CatalogRequest>> {
    let path = || ObjectPath { bucket: Bucket::objects(), key: "a".parse().expect("a key") };
    let version = || (1..8_u64).prop_map(|number| Version::new(number).expect("a version"));
    let after = proptest::option::weighted(0.3, proptest::option::of(version()));
    let request = prop_oneof![
        10 => (1..99_u64, select(&IDS[..]), any::<bool>(), after).prop_map(move |(number, id, is_marker, after)| {
            let commit = import(path(), number, id, is_marker);
            let conditions = after.into_iter().fold(commit.conditions, Conditions::only_after);
            CatalogRequest::CommitMarker(Commit { conditions, ..commit })
        }),
        3 => version().prop_map(move |version| CatalogRequest::RemoveVersion { path: path(), version }),
        1 => version().prop_map(move |version| {
            let change = LockChange::LegalHold(true);
            CatalogRequest::Lock(LockRequest::Change { path: path(), version, change, bypasses: false })
        }),
        3 => select(vec![Versioning::Enabled, Versioning::Suspended])
            .prop_map(|versioning| CatalogRequest::SetVersioning { bucket: Bucket::objects(), versioning }),
        1 => (0..4_u32).prop_map(|old| CatalogRequest::SetBucket { bucket: Bucket::objects(), retention: Retention::Old(old) }),
    ];
    proptest::collection::vec(request, 1..25).prop_map(move |requests| [requests, searches(&path())].concat())
}
