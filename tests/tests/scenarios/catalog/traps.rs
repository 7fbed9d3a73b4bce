//! Request sequences that random generation rarely produces. Each function describes the mistake that its sequence
//! reveals.

use std::time::Duration;

use lode_core::base::address::ServerAddress;
use lode_core::base::id::Incarnation;
use lode_core::catalog::interface::{
    BlobRequest, BucketRequest, GarbageRequest, ListRequest, RecoveryRequest, Request, VersionRequest,
};
use lode_core::catalog::{BucketLock, LifecycleRequest, LockChange, LockRequest, Versioning, lock, tagging};
use lode_core::object::{BlobId, Bucket, Retention, Version};

use super::{blob, commit, object, path};

/// Each sequence needs a new catalog.
pub(crate) fn all() -> [Vec<Request>; 12] {
    [
        numbers_of_removed_versions(),
        claims_of_others(),
        a_blob_that_was_forgotten(),
        uploads_that_were_condemned_and_forgotten(),
        versions_that_were_forgotten(),
        copies_that_were_retired(),
        copies_that_are_found_where_one_is_retired(),
        notes_about_locks(),
        notes_about_tags(),
        locked_versions_beyond_the_limit(),
        locks_that_may_be_missing(),
        locks_that_have_ended(),
    ]
}

/// The number of the last version is reused if an earlier version is removed after it.
fn numbers_of_removed_versions() -> Vec<Request> {
    let write = |number| commit(&path("a"), blob(1, number), object(number), &[]);
    let keep =
        Request::Bucket(BucketRequest::CreateOrUpdate { bucket: Bucket::objects(), retention: Retention::Unlimited });
    vec![keep, write(1), write(2), write(3), remove(3), remove(1), write(4), remove(4), remove(2), write(5)]
}

/// A claim is released or renewed by a server that does not own it.
fn claims_of_others() -> Vec<Request> {
    let blob = blob(1, 1);
    let write = commit(&path("a"), blob, object(1), &[]);
    vec![write, claim(blob, 1), release(blob, 2), claim(blob, 2), claim(blob, 1), release(blob, 1), claim(blob, 2)]
}

/// Some data about a blob remains after the blob was forgotten.
fn a_blob_that_was_forgotten() -> Vec<Request> {
    let blob = blob(1, 1);
    let write = || commit(&path("a"), blob, object(1), &[]);
    let removed =
        |server: &str| Request::Garbage(GarbageRequest::NoteRemoved { server: address(server), blobs: vec![blob] });
    let [one, two, three] = HOLDERS.map(removed);
    let forget = Request::Garbage(GarbageRequest::Forget { garbage_age: Duration::ZERO, limit: 1 });
    vec![write(), claim(blob, 1), remove(1), one, two, three, forget, write(), claim(blob, 2)]
}

/// A condemned upload becomes a version because the catalog has forgotten that it was condemned, or a later upload is
/// refused.
fn uploads_that_were_condemned_and_forgotten() -> Vec<Request> {
    let write = |uploader, number| commit(&path("a"), blob(uploader, number), object(number), &[]);
    let settle = Request::Blob(BlobRequest::Settle { blobs: vec![blob(2, 3), blob(2, 5), blob(2, 4)], held_on: None });
    let forget = |limit| Request::Garbage(GarbageRequest::Forget { garbage_age: Duration::ZERO, limit });
    vec![settle, forget(10), write(2, 4), write(2, 2), write(2, 5), write(2, 6), write(1, 1), write(3, 1)]
}

/// After a version was forgotten, the catalog says that it never was a version, or it doubts later uploads.
fn versions_that_were_forgotten() -> Vec<Request> {
    let write = |number| commit(&path("a"), blob(2, number), object(number), &[]);
    let removed = |server: &str| {
        Request::Garbage(GarbageRequest::NoteRemoved { server: address(server), blobs: vec![blob(2, 3)] })
    };
    let [one, two, three] = HOLDERS.map(removed);
    let forget = Request::Garbage(GarbageRequest::Forget { garbage_age: Duration::ZERO, limit: 10 });
    let settle = || {
        Request::Blob(BlobRequest::Settle { blobs: [1, 3, 4, 5].map(|number| blob(2, number)).to_vec(), held_on: None })
    };
    vec![write(3), write(5), one, two, three, forget, settle(), settle(), write(2), write(4)]
}

/// A retired copy is lost when its blob becomes garbage, or a new copy on the same server still counts as retired.
fn copies_that_were_retired() -> Vec<Request> {
    let blob = blob(1, 1);
    let [one, two, three] = HOLDERS.map(address);
    let on = || Request::Blob(BlobRequest::List { on: Some(address(HOLDERS[2])), after: None, limit: 10 });
    let keep =
        Request::Bucket(BucketRequest::CreateOrUpdate { bucket: Bucket::objects(), retention: Retention::Unlimited });
    let note = |held, gone| Request::Blob(BlobRequest::NoteHolders { blob, held, gone });
    let retire = |server: &ServerAddress, keep: &[&ServerAddress]| {
        let keep = keep.iter().copied().cloned().collect();
        Request::Blob(BlobRequest::Retire { blob, by: Incarnation::new(1), server: server.clone(), keep })
    };
    vec![
        keep,
        commit(&path("a"), blob, object(1), &[]),
        retire(&three, &[&one, &two]),
        claim(blob, 2),
        retire(&three, &[&one, &two]),
        release(blob, 2),
        claim(blob, 1),
        retire(&three, &[&one, &two]),
        claim(blob, 1),
        on(),
        note(vec![three.clone()], vec![]),
        on(),
        note(vec![], vec![three.clone()]),
        on(),
        note(vec![three.clone()], vec![]),
        on(),
        retire(&three, &[&one]),
        retire(&two, &[&three]),
        retire(&two, &[]),
        remove(1),
        Request::Garbage(GarbageRequest::List { after: None, limit: 10 }),
        retire(&three, &[]),
    ]
}

/// A retired copy counts again because its server reports that it holds the blob.
fn copies_that_are_found_where_one_is_retired() -> Vec<Request> {
    let (known, unknown) = (blob(1, 1), blob(1, 2));
    let server = || address(HOLDERS[2]);
    let settle = || Request::Blob(BlobRequest::Settle { blobs: vec![known, unknown], held_on: Some(server()) });
    vec![
        commit(&path("a"), known, object(1), &[]),
        claim(known, 1),
        Request::Blob(BlobRequest::Retire { blob: known, by: Incarnation::new(1), server: server(), keep: vec![] }),
        settle(),
        Request::Blob(BlobRequest::NoteHolders { blob: known, held: vec![], gone: vec![server()] }),
        settle(),
    ]
}

/// The note about a lock stays after its version, or goes before it.
fn notes_about_locks() -> Vec<Request> {
    let write = |number| commit(&path("a"), blob(1, number), object(number), &[]);
    let note = lock::note_path(blob(1, 1)).expect("a path");
    let hold = |holds| {
        let (path, version, change) = (path("a"), Version::FIRST, LockChange::LegalHold(holds));
        Request::Lock(LockRequest::Change { path, version, change, bypasses: false })
    };
    let versions = || Request::List(ListRequest::VersionsOfKey { path: note.clone(), before: None, limit: 10 });
    vec![
        Request::Bucket(BucketRequest::SetVersioning { bucket: Bucket::objects(), versioning: Versioning::Enabled }),
        Request::Bucket(BucketRequest::Create { bucket: note.bucket.clone() }),
        write(1),
        hold(true),
        commit(&note, blob(1, 2), object(0), &[]),
        remove(1),
        versions(),
        hold(false),
        remove(1),
        versions(),
        Request::Garbage(GarbageRequest::List { after: None, limit: 10 }),
        commit(&note, blob(1, 3), object(0), &[]),
    ]
}

/// The note about changed tags stays after its version was replaced, or a change of tags lifts a lock.
fn notes_about_tags() -> Vec<Request> {
    let write = |number| commit(&path("a"), blob(1, number), object(number), &[]);
    let note = tagging::note_path(blob(1, 1)).expect("a path");
    let untag = |version| {
        Request::Version(VersionRequest::ChangeProperty { path: path("a"), version, name: "s3-tagging", value: None })
    };
    let (version, change) = (Version::new(2).expect("a version"), LockChange::LegalHold(true));
    vec![
        Request::Bucket(BucketRequest::Create { bucket: note.bucket.clone() }),
        write(1),
        untag(Version::FIRST),
        commit(&note, blob(1, 2), object(0), &[]),
        write(3),
        Request::List(ListRequest::VersionsOfKey { path: note, before: None, limit: 10 }),
        Request::Garbage(GarbageRequest::List { after: None, limit: 10 }),
        Request::Lock(LockRequest::Change { path: path("a"), version, change, bypasses: false }),
        untag(version),
        remove(2),
    ]
}

/// A locked version goes because the bucket keeps fewer, or the clearing does not get beyond it.
fn locked_versions_beyond_the_limit() -> Vec<Request> {
    let write = |number| commit(&path("a"), blob(1, number), object(number), &[]);
    let keep = |retention| Request::Bucket(BucketRequest::SetRetention { bucket: Bucket::objects(), retention });
    let hold = |number| {
        let (path, version) = (path("a"), Version::new(number).expect("a version"));
        let change = LockChange::LegalHold(true);
        Request::Lock(LockRequest::Change { path, version, change, bypasses: false })
    };
    let all = || Request::List(ListRequest::VersionsOfKey { path: path("a"), before: None, limit: 10 });
    let clear = || Request::Garbage(GarbageRequest::Clear { limit: 1 });
    let mut requests = vec![keep(Retention::Unlimited)];
    requests.extend((1..8).map(write));
    requests.extend([hold(5), hold(2), keep(Retention::Old(1)), clear(), all(), clear(), clear(), clear(), clear()]);
    requests.extend([all(), write(8), all(), keep(Retention::Old(0)), write(9), all(), remove(5), all()]);
    requests
}

/// A catalog that may lack objects removes a version although it may lack the note about its lock.
fn locks_that_may_be_missing() -> Vec<Request> {
    let write = |number| commit(&path("a"), blob(1, number), object(number), &[]);
    let keep = |retention| Request::Bucket(BucketRequest::SetRetention { bucket: Bucket::objects(), retention });
    let (name, value) =
        ("object-lock".parse().expect("a name"), BucketLock::default().to_xml().parse().expect("a value"));
    let hidden = |version| {
        let (path, version) = (path("a"), Version::new(version).expect("a version"));
        Request::Lifecycle(LifecycleRequest::RemoveHidden { path, version })
    };
    let all = || Request::List(ListRequest::VersionsOfKey { path: path("a"), before: None, limit: 10 });
    let clear = || Request::Garbage(GarbageRequest::Clear { limit: 10 });
    let hold = |hold| Request::Recovery(RecoveryRequest::HoldParts { hold });
    let mut requests = vec![keep(Retention::Old(3))];
    requests.push(Request::Bucket(BucketRequest::SetSetting { bucket: Bucket::objects(), name, value: Some(value) }));
    requests.extend((1..5).map(write));
    requests.extend([hold(true), keep(Retention::Old(1)), clear(), write(5), remove(1), hidden(2), all()]);
    requests.extend([hold(false), remove(1), hidden(2), all(), write(6), all()]);
    requests
}

/// Once a day, the catalog looks for surplus old versions whose locks have ended.
fn locks_that_have_ended() -> Vec<Request> {
    let write = |number| commit(&path("a"), blob(1, number), object(number), &[]);
    let hold = |holds| {
        let (path, version, change) = (path("a"), Version::FIRST, LockChange::LegalHold(holds));
        Request::Lock(LockRequest::Change { path, version, change, bypasses: false })
    };
    let all = || Request::List(ListRequest::VersionsOfKey { path: path("a"), before: None, limit: 10 });
    let clear = || Request::Garbage(GarbageRequest::Clear { limit: 10 });
    let (name, value) =
        ("object-lock".parse().expect("a name"), BucketLock::default().to_xml().parse().expect("a value"));
    vec![
        Request::Bucket(BucketRequest::SetRetention { bucket: Bucket::objects(), retention: Retention::Old(1) }),
        Request::Bucket(BucketRequest::SetSetting { bucket: Bucket::objects(), name, value: Some(value) }),
        write(1),
        hold(true),
        write(2),
        write(3),
        all(),
        hold(false),
        clear(),
        all(),
        clear(),
    ]
}

/// The servers on which [`commit`] puts copies.
const HOLDERS: [&str; 3] = ["10.0.0.1:1", "10.0.0.2:1", "10.0.0.3:1"];

fn address(text: &str) -> ServerAddress {
    text.parse().expect("an address")
}

fn remove(version: u64) -> Request {
    Request::Version(VersionRequest::Remove { path: path("a"), version: Version::new(version).expect("a version") })
}

fn claim(blob: BlobId, by: u64) -> Request {
    Request::Blob(BlobRequest::ClaimRepair { blob, by: Incarnation::new(by), lasting: Duration::MAX })
}

fn release(blob: BlobId, by: u64) -> Request {
    Request::Blob(BlobRequest::ReleaseRepair { blob, by: Incarnation::new(by) })
}
