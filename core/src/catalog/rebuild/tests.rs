//! Tests the rules for one key through [`Rebuild`], which needs no driver.

use alloc::collections::BTreeMap;
use alloc::string::{String, ToString as _};
use alloc::{format, vec};
use core::time::Duration;

use proptest::prelude::*;

use super::*;
use crate::base::address::ServerAddress;
use crate::base::checksum::Checksum;
use crate::base::id::{Incarnation, OperationIds};
use crate::base::time::WallTime;
use crate::catalog::interface::{
    Answer, BlobAnswer, BlobRequest, BucketAnswer, BucketRequest, Commit, ListAnswer, ListRequest, RecoveryRequest,
    Request, ServerAnswer, ServerRequest, VersionAnswer, VersionRequest,
};
use crate::catalog::model::Catalog;
use crate::catalog::version_listing::VersionQuery;
use crate::catalog::versioning::{Versioning, found_in};
use crate::catalog::{State, Stored};
use crate::http::conditions::Conditions;
use crate::object::{Bucket, Described, Description, Metadata, Properties, Version, VersionLabel};

const HOUR: Duration = Duration::from_secs(3600);

fn server(number: u8) -> ServerAddress {
    format!("10.0.0.{number}:22345").parse().unwrap()
}

fn path(key: &str) -> ObjectPath {
    ObjectPath { bucket: Bucket::objects(), key: key.parse().unwrap() }
}

fn at(seconds: u64) -> WallTime {
    WallTime::EPOCH + Duration::from_secs(1_000_000 + seconds)
}

fn kept(catalog: &mut Catalog) -> Vec<HeldBlob> {
    match catalog.execute(at(0), &Request::Blob(BlobRequest::List { on: None, after: None, limit: usize::MAX })) {
        Answer::Blob(BlobAnswer::Listed(blobs)) => blobs,
        other => panic!("{other:?}"),
    }
}

/// The copies of this version as the data servers report them, one by one.
fn copies(held: &HeldBlob, is_labelled: bool) -> Vec<FoundCopy> {
    let HeldBlob { path, record, holders, .. } = held;
    let (what, size_bytes, checksum) = match record.state.clone() {
        State::Object(Stored { size_bytes, checksum, content_type, metadata }) => {
            (Described::Object { content_type, metadata }, size_bytes, checksum)
        }
        State::Tombstone => (Described::Tombstone, 0, Checksum::new([0; 32])),
    };
    let description = Description { path: path.clone(), what };
    let label = is_labelled.then_some(VersionLabel { version: record.version, written: record.written });
    let copy = |on: &ServerAddress| FoundCopy {
        on: on.clone(),
        blob: record.blob,
        size_bytes,
        checksum,
        description: description.clone(),
        label,
        stored: record.written,
    };
    holders.iter().map(copy).collect()
}

/// A catalog with these writes. Each one is a key and the content of an object, or `None` for a tombstone.
fn catalog(writes: &[(u8, Option<u8>)], retention: Retention) -> Catalog {
    let mut ids = OperationIds::new(Incarnation::new(7));
    let mut catalog = Catalog::new();
    catalog.execute(at(0), &Request::Bucket(BucketRequest::CreateOrUpdate { bucket: Bucket::objects(), retention }));
    for (second, (key, content)) in (1..).zip(writes) {
        let object = |content: u8| {
            let (content_type, checksum) = (Some("text/plain".parse().unwrap()), Checksum::new([content; 32]));
            State::Object(Stored {
                size_bytes: u64::from(content),
                checksum,
                content_type,
                metadata: Metadata::default(),
            })
        };
        let commit = Commit {
            path: path(&format!("k{key}")),
            blob: BlobId::of_upload(ids.fresh()),
            state: content.map_or(State::Tombstone, object),
            holders: [*key, key + 1, key + 2].map(server).to_vec(),
            conditions: Conditions::default(),
            options: Default::default(),
        };
        catalog.execute(at(second), &Request::Version(VersionRequest::Commit(commit)));
    }
    catalog
}

fn writes() -> impl Strategy<Value = Vec<(u8, Option<u8>)>> {
    prop::collection::vec((0_u8..5, prop::option::weighted(0.8, 1_u8..)), 1..40)
}

/// A copy on a data server of the previous release has no properties.
#[test]
fn properties_are_taken_from_a_copy_that_has_them() {
    let copy = |on: u8, properties: &str| FoundCopy {
        on: server(on),
        blob: BlobId::from_bytes([1; 16]),
        size_bytes: 1,
        checksum: Checksum::new([1; 32]),
        description: "object objects a".parse::<Description>().unwrap().with_properties(properties.parse().unwrap()),
        label: None,
        stored: at(0),
    };
    let with = "content-encoding=gzip later=1";
    // Somebody may have changed the access control list since the object was stored.
    let stored_with = alloc::format!("{with} s3-acl=owner=owner&READ=everybody");
    for order in [["", with, ""], [with, "", ""], ["", "", with], ["", &stored_with, ""]] {
        let mut rebuild = Rebuild::default();
        (1..).zip(order).for_each(|(on, properties)| rebuild.add(copy(on, properties)));
        let rebuilt = rebuild.finish(Retention::default(), HOUR);
        let State::Object(stored) = &rebuilt.versions[0].record.state else { panic!("{rebuilt:?}") };
        assert_eq!(stored.metadata.properties().to_string(), with);
        assert_eq!(rebuilt.versions[0].holders.len(), 3);
    }
}

proptest! {
    /// If every blob has its note, the rebuilt catalog equals the lost one, whatever was written.
    #[test]
    fn what_is_rebuilt_is_what_was_lost(writes in writes(), old in prop::option::of(0_u32..3)) {
        let retention = old.map_or(Retention::Unlimited, Retention::Old);
        let mut lost = catalog(&writes, retention);
        let was = kept(&mut lost);
        let mut rebuild = Rebuild::default();
        was.iter().flat_map(|held| copies(held, true)).for_each(|copy| rebuild.add(copy));
        let rebuilt = rebuild.finish(retention, HOUR);
        prop_assert_eq!((rebuilt.assumed, rebuilt.left_out.len()), (0, 0));
        let mut new = catalog(&[], retention);
        new.execute(at(0), &Request::Recovery(RecoveryRequest::RestoreVersions { versions: rebuilt.versions.clone() }));
        prop_assert_eq!(&kept(&mut new), &was);
        // No uploader may be registered yet: garbage must not be removed before all versions are back.
        let uploader = Incarnation::new(8);
        let alone = Answer::Server(ServerAnswer::Uploaders(alloc::vec![uploader]));
        prop_assert_eq!(new.execute(at(0), &Request::Server(ServerRequest::Register { uploader })), alone);
        // Restoring the same versions again changes nothing.
        new.execute(at(0), &Request::Recovery(RecoveryRequest::RestoreVersions { versions: rebuilt.versions }));
        let write = Request::Version(VersionRequest::Commit(Commit {
            path: path("k0"),
            blob: BlobId::from_bytes([9; 16]),
            state: State::Object(Stored {
                size_bytes: 1,
                checksum: Checksum::new([1; 32]),
                content_type: None,
                metadata: Metadata::default(),
            }),
            holders: Vec::new(),
            conditions: Conditions::default(), options: Default::default() }));
        let next = |catalog: &mut Catalog| match catalog.execute(at(99), &write) {
            Answer::Version(VersionAnswer::Written(written)) => written.version,
            other => panic!("{other:?}"),
        };
        prop_assert_eq!(next(&mut new), next(&mut lost));
    }

    /// If the last writes have no notes yet, the current versions are still the right ones, though their numbers may
    /// differ.
    #[test]
    fn what_was_written_last_is_current_without_a_note(writes in writes(), unlabelled in 0_usize..10) {
        let mut lost = catalog(&writes, Retention::Old(0));
        let mut was = kept(&mut lost);
        was.sort_by_key(|held| held.record.written);
        let labelled = was.len().saturating_sub(unlabelled);
        let mut rebuild = Rebuild::default();
        for (number, held) in was.iter().enumerate() {
            copies(held, number < labelled).into_iter().for_each(|copy| rebuild.add(copy));
        }
        let rebuilt = rebuild.finish(Retention::Old(0), HOUR);
        prop_assert_eq!(rebuilt.assumed, was.len() - labelled);
        let current = |versions: &[HeldBlob]| {
            let current = versions.iter().map(|held| (held.path.to_string(), held.record.blob));
            current.collect::<BTreeMap<_, _>>()
        };
        prop_assert_eq!(current(&rebuilt.versions), current(&was));
    }
}

#[test]
fn an_old_blob_without_a_note_and_versions_that_are_not_kept_are_left_out() {
    let mut lost = catalog(&[(0, Some(1)), (0, Some(2)), (1, Some(3))], Retention::Unlimited);
    let was = kept(&mut lost);
    let mut rebuild = Rebuild::default();
    for (number, held) in was.iter().enumerate() {
        for mut copy in copies(held, number != 2) {
            copy.stored = at(0);
            rebuild.add(copy);
        }
    }
    let mut late = copies(&was[0], true).remove(0);
    let label = VersionLabel { version: Version::FIRST, written: at(3601) };
    (late.blob, late.description.path, late.label) = (BlobId::from_bytes([8; 16]), path("k9"), Some(label));
    rebuild.add(late);
    assert_eq!(rebuild.blobs(), 4);
    let rebuilt = rebuild.finish(Retention::Old(0), HOUR);
    let kept: Vec<_> =
        rebuilt.versions.iter().map(|held| (held.path.key.as_str(), held.record.version.number())).collect();
    assert_eq!(kept, [("k0", 2), ("k9", 1)]);
    assert_eq!(rebuilt.left_out, [was[2].record.blob, was[0].record.blob]);
}

#[test]
fn of_two_blobs_with_one_number_the_later_is_current_and_nothing_is_lost() {
    let mut lost = catalog(&[(0, Some(1)), (1, Some(2))], Retention::Unlimited);
    let mut was = kept(&mut lost);
    was[1].path = path("k0");
    let mut rebuild = Rebuild::default();
    was.iter().flat_map(|held| copies(held, true)).for_each(|copy| rebuild.add(copy));
    let rebuilt = rebuild.finish(Retention::Unlimited, HOUR);
    let order: Vec<_> = rebuilt.versions.iter().map(|held| (held.record.version.number(), held.record.blob)).collect();
    assert_eq!(order, [(1, was[0].record.blob), (2, was[1].record.blob)]);
    assert_eq!(rebuilt.assumed, 1);
}

/// Rebuilds one key from blobs that were stored at these seconds; those with a number are noted as that version.
/// Returns the number and the second of each resulting version.
fn numbers_of(blobs: &[(u64, Option<u64>)], retention: Retention) -> Vec<(u64, u64)> {
    let mut lost = catalog(&[(0, Some(1))], Retention::Unlimited);
    let mut rebuild = Rebuild::default();
    for (number, (second, version)) in (0..).zip(blobs) {
        let mut copy = copies(&kept(&mut lost)[0], false).remove(0);
        copy.blob = BlobId::from_bytes([number; 16]);
        copy.stored = at(*second);
        copy.label =
            version.map(|version| VersionLabel { version: Version::new(version).unwrap(), written: at(*second) });
        rebuild.add(copy);
    }
    let Rebuilt { versions, left_out, .. } = rebuild.finish(retention, HOUR);
    assert_eq!(versions.len() + left_out.len(), blobs.len());
    let second = |held: &HeldBlob| blobs[usize::from(held.record.blob.to_bytes()[0])].0;
    versions.iter().map(|held| (held.record.version.number(), second(held))).collect()
}

#[test]
fn what_a_later_write_has_overtaken_is_not_current() {
    let all = Retention::Unlimited;
    // In this order: an upload that was aborted; a version whose API server died before it wrote the note; one that was
    // still on its way.
    assert_eq!(numbers_of(&[(1, Some(1)), (300, None), (600, Some(2))], all), [(1, 1), (2, 600)]);
    assert_eq!(numbers_of(&[(1, Some(1)), (300, None), (600, Some(3))], all), [(1, 1), (2, 300), (3, 600)]);
    assert_eq!(numbers_of(&[(1, Some(1)), (580, None), (600, Some(2))], all), [(1, 1), (2, 600), (3, 580)]);
    assert_eq!(numbers_of(&[(300, None), (600, Some(1))], all), [(1, 600)]);
    assert_eq!(numbers_of(&[(300, None), (301, None), (600, Some(7))], Retention::Old(1)), [(2, 301), (7, 600)]);
    assert_eq!(numbers_of(&[(300, None), (600, Some(7))], Retention::Old(0)), [(7, 600)]);
}

#[test]
fn a_number_that_was_given_twice_moves_up_what_has_followed() {
    let found = [(1, Some(4)), (2, Some(5)), (600, Some(5)), (700, Some(6)), (800, Some(9)), (801, None)];
    let numbers = [(4, 1), (5, 2), (6, 600), (7, 700), (9, 800), (10, 801)];
    assert_eq!(numbers_of(&found, Retention::Unlimited), numbers);
    assert_eq!(numbers_of(&found, Retention::Old(0)), [(10, 801)]);
}

/// The catalog was set back from version 3 to an empty state, and used number 1 again.
#[test]
fn what_was_written_last_is_current_whatever_its_number() {
    let found = [(1, Some(1)), (2, Some(2)), (3, Some(3)), (600, Some(1))];
    assert_eq!(numbers_of(&found, Retention::Unlimited), [(1, 1), (2, 2), (3, 3), (4, 600)]);
    assert_eq!(numbers_of(&found, Retention::Old(0)), [(4, 600)]);
}

#[test]
fn the_content_that_most_hold_is_believed() {
    let mut lost = catalog(&[(0, Some(1))], Retention::Unlimited);
    let mut found = copies(&kept(&mut lost)[0], true);
    found[1].checksum = Checksum::new([0xee; 32]);
    let mut rebuild = Rebuild::default();
    found.into_iter().for_each(|copy| rebuild.add(copy));
    let rebuilt = rebuild.finish(Retention::Unlimited, HOUR);
    assert_eq!(rebuilt.versions[0].holders, [0, 2].map(server));
    assert_eq!(Rebuild::default().finish(Retention::Unlimited, HOUR), Rebuilt::default());
}

#[test]
fn a_note_of_a_number_that_cannot_be_is_none() {
    let mut lost = catalog(&[(0, Some(1)), (0, Some(2))], Retention::Unlimited);
    let was = kept(&mut lost);
    let mut rebuild = Rebuild::default();
    for (held, number) in was.iter().zip([1, i64::MAX.cast_unsigned()]) {
        for mut copy in copies(held, true) {
            copy.label = copy.label.map(|label| VersionLabel { version: Version::new(number).unwrap(), ..label });
            rebuild.add(copy);
        }
    }
    let rebuilt = rebuild.finish(Retention::Unlimited, HOUR);
    assert_eq!(rebuilt.versions.iter().map(|held| held.record.version.number()).collect::<Vec<_>>(), [1, 2]);
}

/// One data server was down while the bucket was emptied, deleted and created again. It still holds the old objects.
#[test]
fn what_belonged_to_a_deleted_bucket_does_not_come_back() {
    let mut lost = Catalog::new();
    let photos = || "photos".parse::<Bucket>().unwrap();
    let mut ids = OperationIds::new(Incarnation::new(7));
    let mut found = Vec::new();
    let mut write = |lost: &mut Catalog, seconds: u64, key: &str, created: Option<WallTime>| {
        let mut metadata = Metadata::default();
        if let Some(created) = created {
            metadata = metadata.with_properties(Properties::default().of_bucket(created).unwrap());
        }
        let (content_type, checksum) = (None, Checksum::new([1; 32]));
        let state = match (key, created) {
            ("old", None) => State::Tombstone,
            _ => State::Object(Stored { size_bytes: 1, checksum, content_type, metadata }),
        };
        let path = ObjectPath { bucket: photos(), key: key.parse().unwrap() };
        let (holders, conditions) = (alloc::vec![server(1)], Conditions::default());
        let commit = Commit {
            path,
            blob: BlobId::of_upload(ids.fresh()),
            state,
            holders,
            conditions,
            options: Default::default(),
        };
        lost.execute(at(seconds), &Request::Version(VersionRequest::Commit(commit)));
        found.extend(copies(&kept(lost).pop().unwrap(), true));
    };
    lost.execute(at(0), &Request::Bucket(BucketRequest::Create { bucket: photos() }));
    write(&mut lost, 1, "old", Some(at(0)));
    // This one has no properties, as if a data server of the previous release had dropped them.
    write(&mut lost, 2, "old-too", None);
    write(&mut lost, 2, "old", None);
    for held in kept(&mut lost) {
        lost.execute(
            at(3),
            &Request::Version(VersionRequest::Remove { path: held.path, version: held.record.version }),
        );
    }
    assert_eq!(
        lost.execute(at(3), &Request::Bucket(BucketRequest::Delete { bucket: photos() })),
        Answer::Bucket(BucketAnswer::Deleted)
    );
    lost.execute(at(4), &Request::Bucket(BucketRequest::Create { bucket: photos() }));
    write(&mut lost, 4, "new", Some(at(4)));
    write(&mut lost, 5, "new-too", None);
    let mut rebuild = Rebuild::default();
    found.into_iter().for_each(|copy| rebuild.add(copy));
    let rebuilt = rebuild.finish(Retention::Unlimited, HOUR);
    let keys: Vec<_> = rebuilt.versions.iter().map(|held| held.path.key.as_str()).collect();
    assert_eq!((keys, rebuilt.left_out.len()), (alloc::vec!["new", "new-too"], 3));
}

/// After a loss, an empty catalog was used for a while. Nothing there was deleted.
#[test]
fn objects_of_an_earlier_bucket_come_back_if_nobody_has_deleted_it() {
    let copy = |uploader: u64, bucket: &str, created: u64| {
        let properties = Properties::default().of_bucket(at(created)).unwrap();
        let metadata = Metadata::default().with_properties(properties);
        let path = ObjectPath { bucket: bucket.parse().unwrap(), key: format!("{created}").parse().unwrap() };
        FoundCopy {
            on: server(1),
            blob: BlobId::of_upload(OperationIds::new(Incarnation::new(uploader)).fresh()),
            size_bytes: 1,
            checksum: Checksum::new([1; 32]),
            description: Description { path, what: Described::Object { content_type: None, metadata } },
            label: None,
            stored: at(created + 1),
        }
    };
    let mut rebuild = Rebuild::default();
    for (uploader, created) in [(1, 0), (2, 10)] {
        rebuild.add(copy(uploader, "photos", created));
        rebuild.add(copy(uploader + 2, "lode.uploads", created));
    }
    let keys = |rebuild: Rebuild| {
        let versions = rebuild.finish(Retention::Unlimited, HOUR).versions;
        versions.iter().map(|held| held.path.to_string()).collect::<Vec<_>>().join(" ")
    };
    assert_eq!(rebuild.earlier_buckets(), [("photos".parse().unwrap(), 1)].into());
    assert_eq!(keys(rebuild.clone()), "lode.uploads/0 lode.uploads/10 photos/10");
    assert_eq!(keys(rebuild.clone().keeping_earlier_buckets()), "lode.uploads/0 lode.uploads/10 photos/0 photos/10");
    rebuild.keep_only(&[Incarnation::new(1)].into());
    assert_eq!((keys(rebuild.clone()), rebuild.earlier_buckets().len()), ("photos/0".to_string(), 0));
}

/// Versions are kept although the rebuild is told that the lost catalog kept no old ones.
#[test]
fn versions_and_their_ids_come_back() {
    let bucket = Bucket::objects;
    let mut lost = catalog(&[(1, Some(1)), (2, Some(2))], Retention::Old(0));
    let mut ids = OperationIds::new(Incarnation::new(8));
    let mut write = |lost: &mut Catalog, second: u64, key: &str| {
        let (content_type, metadata, checksum) = (None, Metadata::default(), Checksum::new([9; 32]));
        let state = State::Object(Stored { size_bytes: second, checksum, content_type, metadata });
        let (blob, holders) = (BlobId::of_upload(ids.fresh()), vec![server(1)]);
        let commit = Commit {
            path: path(key),
            blob,
            state,
            holders,
            conditions: Conditions::default(),
            options: Default::default(),
        };
        lost.execute(at(second), &Request::Version(VersionRequest::Commit(commit)));
    };
    let set = |versioning| Request::Bucket(BucketRequest::SetVersioning { bucket: bucket(), versioning });
    lost.execute(at(10), &set(Versioning::Enabled));
    write(&mut lost, 11, "k1");
    write(&mut lost, 12, "k1");
    lost.execute(at(20), &set(Versioning::Suspended));
    write(&mut lost, 21, "k1");
    write(&mut lost, 22, "k3");
    let query = VersionQuery { bucket: bucket(), prefix: String::new(), delimiter: None, after: None, limit: 1000 };
    let listed = |catalog: &mut Catalog| catalog.execute(at(30), &Request::List(ListRequest::Versions(query.clone())));
    let before = listed(&mut lost);
    let mut rebuild = Rebuild::default();
    kept(&mut lost).iter().flat_map(|held| copies(held, true)).for_each(|copy| rebuild.add(copy));
    let versions = rebuild.finish(Retention::Old(0), HOUR).versions;
    let mut new = Catalog::new();
    for (bucket, versioning) in found_in(&versions) {
        assert_eq!(versioning.mode, Versioning::Suspended);
        new.execute(at(40), &Request::Recovery(RecoveryRequest::RestoreVersioning { bucket, versioning }));
    }
    new.execute(at(40), &Request::Recovery(RecoveryRequest::RestoreVersions { versions }));
    assert_eq!(listed(&mut new), before);
    let Answer::List(ListAnswer::Versions(Some(page))) = before else { panic!("{before:?}") };
    let ids: Vec<_> = page.versions.iter().map(|listed| (listed.version.number(), listed.is_null)).collect();
    assert_eq!(ids, [(4, true), (3, false), (2, false), (1, true), (1, true)]);
}

#[test]
fn the_last_blobs_of_a_killed_run_can_be_believed_long_after_it() {
    let killed = kept(&mut catalog(&[(1, Some(1))], Retention::Old(0))).remove(0);
    let mut later = HeldBlob { path: path("later"), ..killed.clone() };
    later.record.blob = BlobId::of_upload(OperationIds::new(Incarnation::new(8)).fresh());
    later.record.written = at(100_000);
    let mut rebuild = Rebuild::default();
    copies(&killed, false).into_iter().chain(copies(&later, true)).for_each(|copy| rebuild.add(copy));
    assert_eq!(rebuild.clone().finish(Retention::Old(0), HOUR).left_out, [killed.record.blob]);
    assert_eq!(rebuild.of_one_server().finish(Retention::Old(0), HOUR).versions.len(), 2);
}

#[test]
fn a_copy_that_one_server_has_left_behind_does_not_replace_its_successor() {
    let writes = kept(&mut catalog(&[(1, Some(1)), (1, Some(2))], Retention::Unlimited));
    let of_version = |number| writes.iter().find(|held| held.record.version.number() == number).unwrap();
    let (old, new) = (of_version(1), of_version(2));
    let latest = |old_on: &[u8], old_stored, is_new_labelled| {
        let left = HeldBlob { holders: old_on.iter().copied().map(server).collect(), ..old.clone() };
        let left = copies(&left, false).into_iter().map(|copy| FoundCopy { stored: at(old_stored), ..copy });
        let mut rebuild = Rebuild::default().of_one_server();
        left.chain(copies(new, is_new_labelled)).for_each(|copy| rebuild.add(copy));
        let versions = rebuild.finish(Retention::Unlimited, HOUR).versions;
        assert_eq!(versions.len(), 2);
        versions[1].record.blob
    };
    for is_new_labelled in [false, true] {
        assert_eq!(latest(&[1, 2], 1, is_new_labelled), new.record.blob);
        assert_eq!(latest(&[1], 5, is_new_labelled), new.record.blob, "its last copy has lagged");
        assert_eq!(latest(&[1, 2], 5, is_new_labelled), old.record.blob, "it is a long upload");
    }
}
