use alloc::string::ToString as _;
use alloc::vec::Vec;
use core::time::Duration;

use proptest::prelude::*;

use super::configuration::DAY;
use super::*;
use crate::base::checksum::Checksum;
use crate::catalog::interface::{
    Answer, BlobAnswer, BlobRequest, BucketRequest, Commit, GarbageRequest, ListAnswer, ListRequest, Request,
    VersionAnswer, VersionRequest,
};
use crate::catalog::model::Catalog;
use crate::catalog::{State, Stored, Versioning};
use crate::http::conditions::Conditions;
use crate::object::{BlobId, Bucket, Metadata, ObjectPath, Retention, Version};

const NOW: WallTime = WallTime::from_millis(1_000_000);

fn at(seconds: u64) -> WallTime {
    WallTime::from_millis(1000 * seconds)
}

/// A lock from two words: a retention such as `G2000`, and a legal hold. `-` is none.
fn lock(text: &str) -> Lock {
    let (retention, legal_hold) = text.split_once(' ').unwrap();
    let legal_hold = (legal_hold != "-").then_some(legal_hold == "ON");
    Lock { retention: retention_of(retention), legal_hold }
}

fn retention_of(text: &str) -> Option<LockRetention> {
    let mode = if text.starts_with('G') { LockMode::Governance } else { LockMode::Compliance };
    let end = text.get(1..).filter(|rest| !rest.is_empty())?;
    Some(LockRetention { mode, end: LockEnd::At(at(end.parse().unwrap())) })
}

/// The clock shows 1000 seconds.
#[test]
fn who_may_remove_what() {
    for (text, client, bypassing) in [
        ("- -", true, true),
        ("- OFF", true, true),
        ("- ON", false, false),
        ("G1000 -", true, true),
        ("G1001 -", false, true),
        ("G1001 ON", false, false),
        ("C1000 -", true, true),
        ("C1001 -", false, false),
        ("C1001 OFF", false, false),
    ] {
        let allowed = [false, true].map(|bypasses| lock(text).allows_removal(WallTime::EPOCH, NOW, bypasses));
        assert_eq!(allowed, [client, bypassing], "{text}");
        assert_eq!(lock(text).until(WallTime::EPOCH).is_none_or(|until| until <= NOW), client, "{text}");
    }
}

#[test]
fn who_may_change_a_retention() {
    for (before, after, client, bypassing) in [
        ("-", "C2000", true, true),
        ("C1000", "G500", true, true),
        ("G2000", "G2000", true, true),
        ("G2000", "G2001", true, true),
        ("G2000", "G1999", false, true),
        ("G2000", "C3000", false, true),
        ("G2000", "-", false, true),
        ("C2000", "C2001", true, true),
        ("C2000", "C1999", false, false),
        ("C2000", "G3000", false, false),
        ("C2000", "-", false, false),
    ] {
        let lock = Lock { retention: retention_of(before), legal_hold: Some(true) };
        let change = LockChange::Retention(retention_of(after));
        let allowed = [false, true].map(|bypasses| lock.allows(change, WallTime::EPOCH, NOW, bypasses));
        assert_eq!(allowed, [client, bypassing], "{before} to {after}");
        assert!(lock.allows(LockChange::LegalHold(false), WallTime::EPOCH, NOW, false));
    }
}

#[test]
fn what_cannot_be_read_is_locked_for_ever() {
    for text in
        ["s3-retention=SEVERE%207", "s3-retention=COMPLIANCE", "s3-retention=COMPLIANCE%20+", "s3-legal-hold=MAYBE"]
    {
        let lock = Lock::from_properties(&text.parse().unwrap());
        assert!(!lock.allows_removal(WallTime::EPOCH, at(1 << 40), true), "{text}");
    }
    assert_eq!(Lock::from_properties(&"s3-retention=".parse().unwrap()), Lock::default());
}

fn any_retention() -> impl Strategy<Value = Option<LockRetention>> {
    let end = prop_oneof![
        (0_u64..3000).prop_map(|seconds| LockEnd::At(at(seconds))),
        (0_u64..3000).prop_map(|seconds| LockEnd::After(Duration::from_secs(seconds))),
    ];
    let mode = prop_oneof![Just(LockMode::Governance), Just(LockMode::Compliance)];
    proptest::option::of((mode, end).prop_map(|(mode, end)| LockRetention { mode, end }))
}

proptest! {
    #[test]
    fn a_lock_is_read_back(retention in any_retention(), legal_hold: Option<bool>) {
        let (lock, mut properties) = (Lock { retention, legal_hold }, Properties::default());
        lock.add_to(&mut properties).unwrap();
        prop_assert_eq!(Lock::from_properties(&properties.to_string().parse().unwrap()), lock);
    }

    /// Whatever clients without the right to bypass do, and in whatever order.
    #[test]
    fn no_change_lets_a_retention_end_earlier(first in any_retention(), changes in proptest::collection::vec(any_retention(), 0..9)) {
        let written = at(500);
        let mut properties = Properties::default();
        let mut until = WallTime::EPOCH;
        for new in [first].into_iter().chain(changes) {
            if let Ok(changed) = LockChange::Retention(new).apply_to(&properties, written, NOW, false) {
                properties = changed;
            }
            let now = Lock::from_properties(&properties).until(written).unwrap_or(WallTime::EPOCH);
            prop_assert!(now >= until || until <= NOW);
            until = now;
        }
    }
}

fn photos(key: &str) -> ObjectPath {
    ObjectPath { bucket: "photos".parse().unwrap(), key: key.parse().unwrap() }
}

fn blob(number: u64) -> BlobId {
    alloc::format!("{:016x}-{number:016x}", 1).parse().unwrap()
}

fn object(properties: &str) -> State {
    let metadata = Metadata::default().with_properties(properties.parse().unwrap());
    State::Object(Stored { size_bytes: 1, checksum: Checksum::new([1; 32]), content_type: None, metadata })
}

fn put(path: ObjectPath, number: u64, properties: &str) -> Request {
    let (holders, conditions) = (Vec::new(), Conditions::default());
    Request::Version(VersionRequest::Commit(Commit {
        path,
        blob: blob(number),
        state: object(properties),
        holders,
        conditions,
        options: Default::default(),
    }))
}

/// A catalog with a bucket that has locks.
fn catalog(setting: BucketLock) -> Catalog {
    let mut catalog = Catalog::new();
    let bucket: Bucket = "photos".parse().unwrap();
    catalog.execute(NOW, &Request::Bucket(BucketRequest::Create { bucket: bucket.clone() }));
    assert_eq!(catalog.execute(NOW, &enable(setting)), Answer::Locked, "the bucket keeps no versions");
    catalog.execute(NOW, &Request::Bucket(BucketRequest::SetVersioning { bucket, versioning: Versioning::Enabled }));
    assert_eq!(catalog.execute(NOW, &enable(setting)), Answer::Done);
    catalog
}

fn enable(setting: BucketLock) -> Request {
    let (bucket, name) = ("photos".parse().unwrap(), crate::catalog::lock::SETTING.parse().unwrap());
    Request::Bucket(BucketRequest::SetSetting { bucket, name, value: Some(setting.to_xml().parse().unwrap()) })
}

fn numbers(catalog: &mut Catalog, path: ObjectPath) -> Vec<u64> {
    let answer = catalog.execute(NOW, &Request::List(ListRequest::VersionsOfKey { path, before: None, limit: 100 }));
    let Answer::List(ListAnswer::VersionsOfKey(records)) = answer else { panic!("{answer:?}") };
    records.iter().map(|record| record.version.number()).collect()
}

#[test]
fn a_bucket_with_locks_keeps_versions() {
    let mut catalog = catalog(BucketLock::default());
    let bucket: Bucket = "photos".parse().unwrap();
    let name = crate::catalog::lock::SETTING.parse().unwrap();
    for refused in [
        Request::Bucket(BucketRequest::SetVersioning { bucket: bucket.clone(), versioning: Versioning::Suspended }),
        Request::Bucket(BucketRequest::SetRetention { bucket: bucket.clone(), retention: Retention::Old(0) }),
        Request::Bucket(BucketRequest::CreateOrUpdate { bucket: bucket.clone(), retention: Retention::Old(0) }),
        Request::Bucket(BucketRequest::SetSetting { bucket: bucket.clone(), name, value: None }),
    ] {
        assert_eq!(catalog.execute(NOW, &refused), Answer::Locked, "{refused:?}");
    }
    let fewer = Request::Bucket(BucketRequest::SetRetention { bucket, retention: Retention::Old(1) });
    assert_eq!(catalog.execute(NOW, &fewer), Answer::Done);
}

#[test]
fn old_versions_that_are_locked_stay_until_the_lock_ends() {
    let mut catalog = catalog(BucketLock::default());
    let bucket = "photos".parse().unwrap();
    catalog.execute(NOW, &Request::Bucket(BucketRequest::SetRetention { bucket, retention: Retention::Old(1) }));
    catalog.execute(NOW, &put(photos("a"), 1, "s3-retention=GOVERNANCE%202000"));
    for number in 2..6 {
        catalog.execute(NOW, &put(photos("a"), number, ""));
    }
    assert_eq!(numbers(&mut catalog, photos("a")), [5, 4, 1]);
    catalog.execute(at(2000), &put(photos("a"), 6, ""));
    assert_eq!(numbers(&mut catalog, photos("a")), [6, 5]);
}

#[test]
fn the_default_retention_counts_from_the_write() {
    let default = DefaultRetention { mode: LockMode::Compliance, period: LockPeriod::Days(1) };
    let mut catalog = catalog(BucketLock { default: Some(default) });
    catalog.execute(NOW, &put(photos("a"), 1, ""));
    let remove = Request::Lock(LockRequest::Remove { path: photos("a"), version: Version::FIRST });
    assert_eq!(catalog.execute(NOW + Duration::from_secs(86_399), &remove), Answer::Locked);
    assert!(matches!(
        catalog.execute(NOW + DAY + Duration::from_millis(1), &remove),
        Answer::Version(VersionAnswer::Removed(Some(_)))
    ));
}

#[test]
fn a_lock_that_was_changed_survives_the_catalog() {
    let mut catalog = catalog(BucketLock::default());
    catalog.execute(NOW, &put(photos("a"), 1, ""));
    let notes = ObjectPath::clone(&note_path(blob(1)).unwrap());
    catalog.execute(NOW, &Request::Bucket(BucketRequest::Create { bucket: notes.bucket.clone() }));
    catalog.execute(NOW, &put(notes.clone(), 2, "s3-legal-hold=ON"));
    let all = Request::Blob(BlobRequest::List { on: None, after: None, limit: 10 });
    let Answer::Blob(BlobAnswer::Listed(mut versions)) = catalog.execute(NOW, &all) else { panic!("it lists all") };
    apply_notes(&mut versions);
    assert_eq!(of_version(&versions[0].path, &versions[0].record), Some(lock("- ON")));
    assert_eq!(of_version(&versions[1].path, &versions[1].record), None, "a note is not locked");
    assert_eq!(buckets_in(&versions).into_keys().collect::<Vec<_>>(), ["photos".parse().unwrap()]);

    // The note goes with the version.
    let hold = |holds| LockRequest::Change {
        path: photos("a"),
        version: Version::FIRST,
        change: LockChange::LegalHold(holds),
        bypasses: false,
    };
    catalog.execute(NOW, &Request::Lock(hold(true)));
    let remove = Request::Version(VersionRequest::Remove { path: photos("a"), version: Version::FIRST });
    assert_eq!(catalog.execute(NOW, &remove), Answer::Locked);
    assert_eq!(numbers(&mut catalog, notes.clone()), [1]);
    catalog.execute(NOW, &Request::Lock(hold(false)));
    assert!(matches!(catalog.execute(NOW, &remove), Answer::Version(VersionAnswer::Removed(Some(_)))));
    assert_eq!(numbers(&mut catalog, notes), [0; 0]);
}

#[test]
fn old_versions_go_within_a_day_after_their_lock_has_ended() {
    let mut catalog = catalog(BucketLock::default());
    let bucket = "photos".parse().unwrap();
    catalog.execute(NOW, &Request::Bucket(BucketRequest::SetRetention { bucket, retention: Retention::Old(1) }));
    catalog.execute(NOW, &put(photos("a"), 1, "s3-retention=GOVERNANCE%202000"));
    (2..4).for_each(|number| _ = catalog.execute(NOW, &put(photos("a"), number, "")));
    let clear = Request::Garbage(GarbageRequest::Clear { limit: 10 });
    catalog.execute(NOW, &clear);
    assert_eq!(numbers(&mut catalog, photos("a")), [3, 2, 1]);
    catalog.execute(at(2000) + DAY, &clear);
    assert_eq!(numbers(&mut catalog, photos("a")), [3, 2]);
}
