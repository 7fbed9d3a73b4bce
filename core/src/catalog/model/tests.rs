mod buckets;
mod clearing;
mod share;

use super::*;
use crate::base::checksum::Checksum;
use crate::base::id::OperationIds;
use crate::catalog::interface::{
    Answer, BlobAnswer, BlobRequest, BucketAnswer, BucketRequest, CommitOptions, GarbageAnswer, GarbageRequest,
    ListAnswer, ListRequest, Request, VersionAnswer, VersionRequest,
};
use crate::catalog::{BlobOutcome, HeldBlob, NotedCopies, State, Stored};
use crate::http::conditions::Conditions;
use crate::object::etag::ETag;
use crate::object::etag::s3::S3ETag;
use alloc::string::ToString as _;
use alloc::vec;
use core::time::Duration;
use proptest::collection::vec as vec_of;
use proptest::prelude::*;

const NOW: WallTime = WallTime::from_millis(1_000_000);

fn blob(number: usize) -> BlobId {
    let mut ids = OperationIds::new(Incarnation::new(7));
    let mut upload = ids.fresh();
    for _ in 0..number {
        upload = ids.fresh();
    }
    BlobId::of_upload(upload)
}

fn path(key: &str) -> ObjectPath {
    ObjectPath { bucket: Bucket::objects(), key: key.parse().unwrap() }
}

fn checksum(of: u8) -> Checksum {
    Checksum::new([of; 32])
}

fn object(content: u8) -> State {
    let (content_type, metadata) = (None, crate::object::Metadata::default());
    State::Object(Stored { size_bytes: u64::from(content), checksum: checksum(content), content_type, metadata })
}

fn server(number: u8) -> ServerAddress {
    alloc::format!("10.0.0.{number}:22345").parse().unwrap()
}

fn commit(key: &str, number: usize, state: State, conditions: &[(&str, &str)]) -> Request {
    let conditions = Conditions::from_headers(conditions.iter().copied()).unwrap();
    Request::Version(VersionRequest::Commit(Commit {
        path: path(key),
        blob: blob(number),
        state,
        holders: vec![server(1)],
        conditions,
        options: Default::default(),
    }))
}

fn written(version: u64, garbage: &[usize]) -> Answer {
    let garbage = garbage.iter().map(|number| Garbage { blob: blob(*number), holders: vec![server(1)] });
    let (version, written) = (Version::new(version).unwrap(), Some(NOW));
    Answer::Version(VersionAnswer::Written(Written { version, written, garbage: garbage.collect() }))
}

fn written_before(version: u64) -> Answer {
    Answer::Version(VersionAnswer::Written(Written {
        version: Version::new(version).unwrap(),
        written: None,
        garbage: vec![],
    }))
}

fn current(catalog: &mut Catalog, key: &str) -> Option<BlobId> {
    let read = Request::Version(VersionRequest::Read { path: path(key), version: None });
    match catalog.execute(NOW, &read) {
        Answer::Version(VersionAnswer::Found(found)) => found.map(|found| found.record.blob),
        other => panic!("{other:?}"),
    }
}

/// Where copies of the current version are noted.
fn held(catalog: &mut Catalog, key: &str) -> Vec<ServerAddress> {
    match catalog.execute(NOW, &Request::Version(VersionRequest::Read { path: path(key), version: None })) {
        Answer::Version(VersionAnswer::Found(found)) => found.map(|found| found.holders).unwrap_or_default(),
        other => panic!("{other:?}"),
    }
}

#[test]
fn versions_follow_each_other_and_old_ones_become_garbage() {
    let mut catalog = Catalog::new();
    assert_eq!(catalog.execute(NOW, &commit("a", 0, object(1), &[])), written(1, &[]));
    assert_eq!(catalog.execute(NOW, &commit("a", 1, State::Tombstone, &[])), written(2, &[0]));
    assert_eq!(
        catalog.execute(NOW, &commit("a", 2, State::Tombstone, &[])),
        Answer::Version(VersionAnswer::NothingToDelete)
    );
    assert_eq!(catalog.execute(NOW, &commit("a", 3, object(2), &[])), written(3, &[1]));
    assert_eq!(current(&mut catalog, "a"), Some(blob(3)));
}

#[test]
fn conditions_are_held_against_the_current_version() {
    let mut catalog = Catalog::new();
    let refused = Answer::PreconditionFailed;
    let (first, second) = (ETag::new(checksum(1)).to_string(), ETag::new(checksum(2)).to_string());
    assert_eq!(catalog.execute(NOW, &commit("a", 0, object(1), &[("If-Match", "*")])), refused);
    assert_eq!(catalog.execute(NOW, &commit("a", 1, object(1), &[("If-None-Match", "*")])), written(1, &[]));
    assert_eq!(catalog.execute(NOW, &commit("a", 2, object(2), &[("If-None-Match", "*")])), refused);
    assert_eq!(catalog.execute(NOW, &commit("a", 3, object(2), &[("If-Match", &second)])), refused);
    assert_eq!(catalog.execute(NOW, &commit("a", 4, object(2), &[("If-Match", &first)])), written(2, &[1]));
    assert_eq!(catalog.execute(NOW, &commit("a", 5, State::Tombstone, &[("If-Match", &first)])), refused);
    assert_eq!(catalog.execute(NOW, &commit("a", 6, State::Tombstone, &[])), written(3, &[4]));
    assert_eq!(catalog.execute(NOW, &commit("a", 7, object(3), &[("If-None-Match", "*")])), written(4, &[6]));
}

#[test]
fn a_deletion_that_forbids_versioning_becomes_no_delete_marker() {
    use crate::catalog::Versioning;
    let delete = |number| {
        let (holders, conditions) = (vec![server(1)], Conditions::default());
        let options = CommitOptions { forbids_versioning: true, ..CommitOptions::default() };
        Request::Version(VersionRequest::Commit(Commit {
            path: path("a"),
            blob: blob(number),
            state: State::Tombstone,
            holders,
            conditions,
            options,
        }))
    };
    for versioning in [Versioning::Enabled, Versioning::Suspended] {
        let mut catalog = Catalog::new();
        catalog.execute(NOW, &commit("a", 0, object(1), &[]));
        assert_eq!(catalog.execute(NOW, &delete(1)), written(2, &[0]));
        catalog.execute(NOW, &commit("a", 2, object(1), &[]));
        catalog.execute(NOW, &Request::Bucket(BucketRequest::SetVersioning { bucket: Bucket::objects(), versioning }));
        assert_eq!(catalog.execute(NOW, &delete(1)), written_before(2));
        assert_eq!(catalog.execute(NOW, &delete(3)), Answer::PreconditionFailed);
        assert_eq!(current(&mut catalog, "a"), Some(blob(2)));
    }
}

/// Objects written through the plain interface have no S3 tag of their own, only the one made of their checksum.
#[test]
fn conditions_hold_for_the_s3_tag_as_well_and_listings_tell_it() {
    let mut catalog = Catalog::new();
    let tag = S3ETag::Content([7; 16]);
    let tagged = |number| {
        let State::Object(mut stored) = object(1) else { panic!("an object") };
        let properties = crate::object::Properties::default().with_s3_tag(&tag).unwrap();
        stored.metadata = stored.metadata.with_properties(properties);
        commit("a", number, State::Object(stored), &[])
    };
    assert_eq!(catalog.execute(NOW, &tagged(0)), written(1, &[]));
    catalog.execute(NOW, &commit("b", 1, object(2), &[]));
    let query =
        ListQuery { bucket: Bucket::objects(), prefix: "".into(), delimiter: None, after: None, limit: usize::MAX };
    let listed = catalog.execute(NOW, &Request::List(ListRequest::TaggedObjects(query)));
    let Answer::List(ListAnswer::TaggedObjects(Some(listed))) = listed else { panic!("{listed:?}") };
    assert_eq!(listed.s3_tags, [tag, S3ETag::Checksum(checksum(2))]);
    let (s3, own) = (tag.to_string(), ETag::new(checksum(1)).to_string());
    let refused = Answer::PreconditionFailed;
    assert_eq!(catalog.execute(NOW, &commit("b", 2, object(2), &[("If-Match", &s3)])), refused);
    assert_eq!(catalog.execute(NOW, &commit("a", 3, object(2), &[("If-None-Match", &s3)])), refused);
    assert_eq!(catalog.execute(NOW, &commit("a", 4, object(2), &[("If-None-Match", &own)])), refused);
    assert_eq!(catalog.execute(NOW, &commit("a", 5, object(3), &[("If-Match", &s3)])), written(2, &[0]));
    assert_eq!(catalog.execute(NOW, &commit("a", 6, object(3), &[("If-Match", &s3)])), refused);
}

#[test]
fn a_blob_is_committed_once_and_never_after_it_was_settled() {
    let mut catalog = Catalog::new();
    assert_eq!(catalog.execute(NOW, &commit("a", 0, object(1), &[])), written(1, &[]));
    assert_eq!(catalog.execute(NOW, &commit("a", 0, object(1), &[("If-None-Match", "*")])), written_before(1));
    let settle = Request::Blob(BlobRequest::Settle { blobs: vec![blob(0), blob(1)], held_on: None });
    let outcomes = vec![(blob(0), BlobOutcome::Kept(Version::FIRST)), (blob(1), BlobOutcome::Condemned)];
    assert_eq!(catalog.execute(NOW, &settle), Answer::Blob(BlobAnswer::Settled(outcomes)));
    assert_eq!(catalog.execute(NOW, &commit("a", 1, object(2), &[])), Answer::Version(VersionAnswer::Condemned));
    assert_eq!(catalog.execute(NOW, &commit("a", 2, object(2), &[])), written(2, &[0]));
    assert_eq!(catalog.execute(NOW, &commit("a", 0, object(1), &[])), written_before(1));
    let settled = Answer::Blob(BlobAnswer::Settled(vec![(blob(0), BlobOutcome::Gone(Version::FIRST))]));
    assert_eq!(
        catalog.execute(NOW, &Request::Blob(BlobRequest::Settle { blobs: vec![blob(0)], held_on: None })),
        settled
    );
}

#[test]
fn a_version_that_is_removed_uncovers_the_one_before_and_its_number_is_not_given_again() {
    let mut catalog = Catalog::new();
    let bucket = Bucket::objects();
    catalog.execute(NOW, &Request::Bucket(BucketRequest::CreateOrUpdate { bucket, retention: Retention::Unlimited }));
    catalog.execute(NOW, &commit("a", 0, object(1), &[]));
    catalog.execute(NOW, &commit("a", 1, State::Tombstone, &[]));
    let remove =
        |number| Request::Version(VersionRequest::Remove { path: path("a"), version: Version::new(number).unwrap() });
    let garbage = |number| Some(Garbage { blob: blob(number), holders: vec![server(1)] });
    assert_eq!(catalog.execute(NOW, &remove(2)), Answer::Version(VersionAnswer::Removed(garbage(1))));
    assert_eq!(catalog.execute(NOW, &remove(2)), Answer::Version(VersionAnswer::Removed(None)));
    assert_eq!(current(&mut catalog, "a"), Some(blob(0)));
    assert_eq!(catalog.execute(NOW, &remove(1)), Answer::Version(VersionAnswer::Removed(garbage(0))));
    assert_eq!(current(&mut catalog, "a"), None);
    assert_eq!(catalog.execute(NOW, &commit("a", 2, object(2), &[])), written(3, &[]));
}

#[test]
fn garbage_is_forgotten_when_no_copy_is_left_and_it_is_old() {
    let mut catalog = Catalog::new();
    catalog.execute(NOW, &commit("a", 0, object(1), &[]));
    catalog.execute(NOW, &commit("a", 1, object(2), &[]));
    let all = Request::Garbage(GarbageRequest::List { after: None, limit: 10 });
    let garbage_age = Duration::from_secs(10);
    let removed = |from: u8| {
        Request::Garbage(GarbageRequest::NoteRemoved { server: server(from), blobs: vec![blob(0), blob(1)] })
    };
    let forget = Request::Garbage(GarbageRequest::Forget { garbage_age, limit: 10 });
    let old = NOW + garbage_age;
    catalog.execute(old, &removed(2));
    let left = vec![Garbage { blob: blob(0), holders: vec![server(1)] }];
    assert_eq!(catalog.execute(NOW, &all), Answer::Garbage(GarbageAnswer::Listed(left)));
    assert_eq!(catalog.execute(old, &forget), Answer::Garbage(GarbageAnswer::Forgotten(0)));
    catalog.execute(old, &removed(1));
    assert_eq!(catalog.execute(NOW, &all), Answer::Garbage(GarbageAnswer::Listed(vec![])));
    assert_eq!(
        catalog.execute(NOW + Duration::from_millis(9999), &forget),
        Answer::Garbage(GarbageAnswer::Forgotten(0))
    );
    assert_eq!(catalog.execute(NOW, &commit("b", 0, object(1), &[])), written_before(1));
    assert_eq!(catalog.execute(old, &forget), Answer::Garbage(GarbageAnswer::Forgotten(1)));
    assert_eq!(held(&mut catalog, "a"), [server(1)]);
}

#[test]
fn what_was_condemned_cannot_be_committed_when_it_is_forgotten_nor_what_was_begun_before_it() {
    let mut catalog = Catalog::new();
    catalog.execute(NOW, &Request::Blob(BlobRequest::Settle { blobs: vec![blob(3), blob(1)], held_on: None }));
    let forget = Request::Garbage(GarbageRequest::Forget { garbage_age: Duration::ZERO, limit: 10 });
    assert_eq!(catalog.execute(NOW, &forget), Answer::Garbage(GarbageAnswer::Forgotten(2)));
    for late in 0..=3 {
        assert_eq!(catalog.execute(NOW, &commit("a", late, object(1), &[])), Answer::Version(VersionAnswer::Condemned));
    }
    assert_eq!(catalog.execute(NOW, &commit("a", 4, object(1), &[])), written(1, &[]));
}

#[test]
fn of_what_was_a_version_and_is_forgotten_nobody_is_told_that_it_never_was_one() {
    let mut catalog = Catalog::new();
    for number in [2, 4] {
        catalog.execute(NOW, &commit("a", number, object(1), &[]));
    }
    catalog.execute(NOW, &Request::Garbage(GarbageRequest::NoteRemoved { server: server(1), blobs: vec![blob(2)] }));
    let forget = Request::Garbage(GarbageRequest::Forget { garbage_age: Duration::ZERO, limit: 10 });
    assert_eq!(catalog.execute(NOW, &forget), Answer::Garbage(GarbageAnswer::Forgotten(1)));
    let settle = Request::Blob(BlobRequest::Settle { blobs: vec![blob(1), blob(2), blob(3), blob(4)], held_on: None });
    let outcomes = [
        BlobOutcome::Forgotten,
        BlobOutcome::Forgotten,
        BlobOutcome::Condemned,
        BlobOutcome::Kept(Version::new(2).unwrap()),
    ];
    let settled = Answer::Blob(BlobAnswer::Settled((1..).map(blob).zip(outcomes).collect()));
    assert_eq!(catalog.execute(NOW, &settle), settled);
    assert_eq!(catalog.execute(NOW, &settle), settled, "it is garbage now, and no better known");
    assert_eq!(catalog.execute(NOW, &commit("b", 0, object(1), &[])), written(1, &[]), "a long upload is not refused");
}

#[test]
fn the_oldest_garbage_is_forgotten_first() {
    let mut catalog = Catalog::new();
    for (number, at) in [(3, 0), (1, 1), (2, 2)] {
        let settle = Request::Blob(BlobRequest::Settle { blobs: vec![blob(number)], held_on: None });
        catalog.execute(NOW + Duration::from_millis(at), &settle);
    }
    let forget = Request::Garbage(GarbageRequest::Forget { garbage_age: Duration::ZERO, limit: 2 });
    assert_eq!(catalog.execute(NOW + Duration::from_secs(1), &forget), Answer::Garbage(GarbageAnswer::Forgotten(2)));
    assert_eq!(catalog.blobs.by_id.keys().copied().collect::<Vec<_>>(), [blob(2)]);
}

#[test]
fn what_a_server_is_found_to_hold_is_noted_with_its_outcome() {
    let mut catalog = Catalog::new();
    catalog.execute(NOW, &commit("a", 0, object(1), &[]));
    let settle = Request::Blob(BlobRequest::Settle { blobs: vec![blob(0), blob(1)], held_on: Some(server(2)) });
    let outcomes = vec![(blob(0), BlobOutcome::Kept(Version::FIRST)), (blob(1), BlobOutcome::Condemned)];
    assert_eq!(catalog.execute(NOW, &settle), Answer::Blob(BlobAnswer::Settled(outcomes)));
    assert_eq!(held(&mut catalog, "a"), [server(1), server(2)]);
    let garbage = vec![Garbage { blob: blob(1), holders: vec![server(2)] }];
    let all = Request::Garbage(GarbageRequest::List { after: None, limit: 10 });
    assert_eq!(catalog.execute(NOW, &all), Answer::Garbage(GarbageAnswer::Listed(garbage)));
}

#[test]
fn a_copy_is_retired_only_while_others_are_enough_and_does_not_count_again_before_it_is_gone() {
    let mut catalog = Catalog::new();
    catalog.execute(NOW, &commit("a", 0, object(1), &[]));
    let note = |held: &[u8], gone: &[u8]| {
        let servers = |of: &[u8]| of.iter().map(|number| server(*number)).collect();
        Request::Blob(BlobRequest::NoteHolders { blob: blob(0), held: servers(held), gone: servers(gone) })
    };
    let retire = |from, keep: &[u8]| {
        let keep = keep.iter().map(|number| server(*number)).collect();
        Request::Blob(BlobRequest::Retire { blob: blob(0), by: Incarnation::new(1), server: server(from), keep })
    };
    let (yes, no) = (Answer::Blob(BlobAnswer::Retired(true)), Answer::Blob(BlobAnswer::Retired(false)));
    let claim = |by| {
        Request::Blob(BlobRequest::ClaimRepair {
            blob: blob(0),
            by: Incarnation::new(by),
            lasting: Duration::from_secs(1),
        })
    };
    catalog.execute(NOW, &note(&[2], &[]));
    assert_eq!(catalog.execute(NOW, &retire(2, &[1])), no, "it is not claimed");
    catalog.execute(NOW, &claim(1));
    let later = NOW + Duration::from_secs(1);
    catalog.execute(later, &claim(2));
    assert_eq!(catalog.execute(later, &retire(2, &[1])), no, "it is claimed by another");
    catalog.execute(later + Duration::from_secs(1), &claim(1));
    assert_eq!(catalog.execute(NOW, &retire(2, &[1, 3])), no);
    assert_eq!(catalog.execute(NOW, &retire(3, &[1])), no);
    assert_eq!(catalog.execute(NOW, &retire(2, &[1, 2])), no);
    assert_eq!(catalog.execute(NOW, &retire(2, &[1])), yes);
    assert_eq!(catalog.execute(NOW, &retire(1, &[2])), no);
    assert_eq!(catalog.execute(NOW, &retire(2, &[1])), yes);
    catalog.execute(NOW, &note(&[2], &[]));
    assert_eq!(held(&mut catalog, "a"), [server(1)]);
    let on = |number| Request::Blob(BlobRequest::List { on: Some(server(number)), after: None, limit: 10 });
    let told = catalog.execute(NOW, &on(2));
    assert!(
        matches!(told, Answer::Blob(BlobAnswer::Listed(blobs)) if blobs.len() == 1 && blobs[0].retired == [server(2)])
    );
    catalog.execute(NOW, &note(&[], &[2]));
    catalog.execute(NOW, &note(&[2], &[]));
    assert_eq!(held(&mut catalog, "a"), [server(1), server(2)]);
    assert_eq!(catalog.execute(NOW, &retire(1, &[2])), yes);
    let garbage = vec![Garbage { blob: blob(0), holders: vec![server(1), server(2)] }];
    assert_eq!(catalog.execute(NOW, &commit("a", 1, object(2), &[])), {
        Answer::Version(VersionAnswer::Written(Written {
            version: Version::new(2).unwrap(),
            written: Some(NOW),
            garbage,
        }))
    });
    assert_eq!(catalog.execute(NOW, &retire(2, &[])), no);
}

#[test]
fn one_repairs_at_a_time() {
    let mut catalog = Catalog::new();
    catalog.execute(NOW, &commit("a", 0, object(1), &[]));
    let lasting = Duration::from_secs(10);
    let claim = |by| Request::Blob(BlobRequest::ClaimRepair { blob: blob(0), by: Incarnation::new(by), lasting });
    let noted = NotedCopies { holders: vec![server(1)], retired: vec![] };
    let mut claimed =
        |now, request| catalog.execute(now, &request) == Answer::Blob(BlobAnswer::Claimed(Some(noted.clone())));
    assert!(claimed(NOW, claim(1)));
    assert!(claimed(NOW, claim(1)));
    assert!(!claimed(NOW, claim(2)));
    assert!(claimed(NOW + lasting, claim(2)));
    let release = |by| Request::Blob(BlobRequest::ReleaseRepair { blob: blob(0), by: Incarnation::new(by) });
    assert!(!claimed(NOW + lasting, release(1)) && !claimed(NOW + lasting, claim(1)));
    assert!(!claimed(NOW + lasting, release(2)) && claimed(NOW + lasting, claim(1)));
    let unknown = Request::Blob(BlobRequest::ClaimRepair { blob: blob(9), by: Incarnation::new(1), lasting });
    assert!(!claimed(NOW, unknown));
}

#[test]
fn holders_are_noted_and_blobs_told_by_them() {
    let mut catalog = Catalog::new();
    catalog.execute(NOW, &commit("a", 0, object(1), &[]));
    let note = Request::Blob(BlobRequest::NoteHolders {
        blob: blob(0),
        held: vec![server(3), server(2)],
        gone: vec![server(1)],
    });
    catalog.execute(NOW, &note);
    let record = VersionRecord { version: Version::FIRST, blob: blob(0), state: object(1), written: NOW };
    let held = HeldBlob { path: path("a"), record, holders: vec![server(2), server(3)], retired: vec![] };
    let on = |number| Request::Blob(BlobRequest::List { on: Some(server(number)), after: None, limit: 10 });
    assert_eq!(catalog.execute(NOW, &on(2)), Answer::Blob(BlobAnswer::Listed(vec![held])));
    assert_eq!(catalog.execute(NOW, &on(1)), Answer::Blob(BlobAnswer::Listed(vec![])));
    let behind = Request::Blob(BlobRequest::List { on: None, after: Some(blob(0)), limit: 10 });
    assert_eq!(catalog.execute(NOW, &behind), Answer::Blob(BlobAnswer::Listed(vec![])));
}

#[test]
fn there_is_no_writing_and_listing_where_there_is_no_bucket() {
    let mut catalog = Catalog::new();
    let bucket: Bucket = "other".parse().unwrap();
    let (key, state) = (path("a").key, object(1));
    let write = |number| {
        let (path, state) = (ObjectPath { bucket: bucket.clone(), key: key.clone() }, state.clone());
        let (holders, conditions) = (vec![], Conditions::default());
        Request::Version(VersionRequest::Commit(Commit {
            path,
            blob: blob(number),
            state,
            holders,
            conditions,
            options: Default::default(),
        }))
    };
    let (prefix, delimiter, after) = (alloc::string::String::new(), None, None);
    let list =
        Request::List(ListRequest::Objects(ListQuery { bucket: bucket.clone(), prefix, delimiter, after, limit: 10 }));
    assert_eq!(catalog.execute(NOW, &write(0)), Answer::NoSuchBucket);
    assert_eq!(catalog.execute(NOW, &list), Answer::List(ListAnswer::Objects(None)));
    catalog.execute(
        NOW,
        &Request::Bucket(BucketRequest::CreateOrUpdate { bucket: bucket.clone(), retention: Retention::Old(1) }),
    );
    assert_eq!(catalog.execute(NOW, &write(0)), written_elsewhere(1));
    assert!(
        matches!(catalog.execute(NOW, &list), Answer::List(ListAnswer::Objects(Some(page))) if page.objects.len() == 1)
    );
    let buckets = vec![(Bucket::objects(), Retention::Old(0)), (bucket.clone(), Retention::Old(1))];
    assert_eq!(
        catalog.execute(NOW, &Request::Bucket(BucketRequest::List)),
        Answer::Bucket(BucketAnswer::Listed(buckets))
    );
}

#[test]
fn pages_follow_each_other_through_one_bucket() {
    let mut catalog = Catalog::new();
    let other: Bucket = "other".parse().unwrap();
    catalog.execute(
        NOW,
        &Request::Bucket(BucketRequest::CreateOrUpdate { bucket: other.clone(), retention: Retention::default() }),
    );
    for (number, key) in ["a", "b/1", "b/2", "c", "d"].into_iter().enumerate() {
        catalog.execute(NOW, &commit(key, number, object(1), &[]));
    }
    catalog.execute(NOW, &commit("c", 9, State::Tombstone, &[]));
    let in_other = ObjectPath { bucket: other, key: path("b/3").key };
    let (holders, conditions) = (vec![], Conditions::default());
    let elsewhere =
        Commit { path: in_other, blob: blob(10), state: object(1), holders, conditions, options: Default::default() };
    catalog.execute(NOW, &Request::Version(VersionRequest::Commit(elsewhere)));
    let mut page = |prefix: &str, delimiter: Option<&str>, after: Option<&str>| {
        let (prefix, delimiter, after) = (prefix.to_string(), delimiter.map(str::to_string), after.map(str::to_string));
        let query = ListQuery { bucket: Bucket::objects(), prefix, delimiter, after, limit: 2 };
        match catalog.execute(NOW, &Request::List(ListRequest::Objects(query))) {
            Answer::List(ListAnswer::Objects(Some(page))) => {
                let keys: Vec<_> = page.objects.iter().map(|listed| listed.key.to_string()).collect();
                (keys.join(" "), page.prefixes.join(" "), page.next)
            }
            other => panic!("{other:?}"),
        }
    };
    let told = |keys: &str, prefixes: &str, next: Option<&str>| {
        (keys.to_string(), prefixes.to_string(), next.map(str::to_string))
    };
    assert_eq!(page("", None, None), told("a b/1", "", Some("b/1")));
    assert_eq!(page("", None, Some("b/1")), told("b/2 d", "", None));
    assert_eq!(page("", Some("/"), None), told("a", "b/", Some("b/")));
    assert_eq!(page("", Some("/"), Some("b/")), told("d", "", None));
    assert_eq!(page("b/", None, None), told("b/1 b/2", "", None));
}

fn written_elsewhere(version: u64) -> Answer {
    Answer::Version(VersionAnswer::Written(Written {
        version: Version::new(version).unwrap(),
        written: Some(NOW),
        garbage: vec![],
    }))
}

proptest! {
    /// After any writes and removals: version numbers go up, no more versions are kept than the bucket's retention
    /// allows, and each blob either belongs to one version or is garbage.
    #[test]
    fn each_blob_has_one_place(
        old in prop::option::of(0_u32..3),
        steps in vec_of((0_usize..12, "[ab]", prop::bool::ANY, 1_u64..5), 1..60),
    ) {
        let retention = old.map_or(Retention::Unlimited, Retention::Old);
        let mut catalog = Catalog::new();
        catalog.execute(NOW, &Request::Bucket(BucketRequest::CreateOrUpdate { bucket: Bucket::objects(), retention }));
        let mut last: BTreeMap<alloc::string::String, u64> = BTreeMap::new();
        for (number, key, is_removal, version) in steps {
            if is_removal && number % 3 == 0 {
                let version = Version::new(version).unwrap();
                catalog.execute(NOW, &Request::Version(VersionRequest::Remove { path: path(&key), version }));
                continue;
            }
            let state = if is_removal { State::Tombstone } else { object(1) };
            let is_new = !catalog.blobs.by_id.contains_key(&blob(number));
            if let Answer::Version(VersionAnswer::Written(written)) = catalog.execute(NOW, &commit(&key, number, state, &[])) && is_new {
                let before = last.insert(key, written.version.number()).unwrap_or(0);
                prop_assert_eq!(written.version.number(), before + 1);
            }
        }
        for (path, versions) in &catalog.keys {
            for record in versions.kept.values() {
                let kept = matches!(&catalog.blobs.by_id[&record.blob].state, BlobState::Kept { path: of, version }
                    if (of, *version) == (path, record.version));
                prop_assert!(kept);
            }
            prop_assert!(old.is_none_or(|old| versions.kept.len() <= old as usize + 1));
        }
        let kept = catalog.blobs.by_id.values().filter(|blob| matches!(blob.state, BlobState::Kept { .. })).count();
        prop_assert_eq!(kept, catalog.keys.values().map(|versions| versions.kept.len()).sum::<usize>());
    }
}
