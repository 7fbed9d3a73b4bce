mod locks;

use std::collections::BTreeSet;
use std::slice;
use std::sync::Mutex;
use std::time::Duration;

use futures::FutureExt as _;
use futures::future::{BoxFuture, ready};
use lode_core::base::checksum::Checksum;
use lode_core::base::id::Incarnation;
use lode_core::base::time::WallTime;
use lode_core::catalog::rebuild::Rebuilt;
use lode_core::catalog::stale::Memory;
use lode_core::catalog::{
    CatalogAnswer, CatalogFailure, CatalogRequest, HeldBlob, State, Stored, VersionRecord, changes,
};
use lode_core::object::{Bucket, Metadata, ObjectPath, Properties, Retention, Version};
use lode_core::redundancy::erasure::Holder;

use super::*;
use crate::catalog::{Catalog, MemoryCatalog};
use crate::recovery::*;

/// Number of versions to restore. This is more than one transaction takes.
const VERSIONS: u64 = 1100;

/// A catalog that fails after a given number of requests.
struct Failing {
    catalog: MemoryCatalog,
    left: Mutex<usize>,
}

impl Failing {
    fn after(requests: usize) -> Self {
        Self { catalog: MemoryCatalog::new(), left: Mutex::new(requests) }
    }

    fn put_back(&self, scope: Scope) -> Result<(), PutBackError> {
        smol::block_on(put_back(self, Retention::Old(3), &versions(), scope, |_| ()))
    }

    /// All registered uploaders except the one that this request registers.
    fn uploaders(&self) -> Vec<u64> {
        let (asking, uploader) = (u64::MAX, Incarnation::new(u64::MAX));
        match smol::block_on(self.catalog.ask(CatalogRequest::Register { uploader })) {
            Ok(CatalogAnswer::Uploaders(all)) => {
                all.into_iter().map(Incarnation::number).filter(|number| *number != asking).collect()
            }
            other => panic!("{other:?}"),
        }
    }

    fn blobs(&self) -> Vec<HeldBlob> {
        let all = CatalogRequest::Blobs { on: None, after: None, limit: usize::MAX };
        match smol::block_on(self.catalog.ask(all)) {
            Ok(CatalogAnswer::Blobs(blobs)) => blobs,
            other => panic!("{other:?}"),
        }
    }
}

impl Catalog for Failing {
    fn ask(&self, request: CatalogRequest) -> BoxFuture<'_, Result<CatalogAnswer, CatalogFailure>> {
        let mut left = self.left.lock().unwrap();
        match left.checked_sub(1) {
            Some(fewer) => {
                *left = fewer;
                self.catalog.ask(request)
            }
            None => ready(Err(CatalogFailure::Unavailable { reason: "it is gone".to_owned() })).boxed(),
        }
    }

    fn place(&self) -> String {
        "memory".to_owned()
    }
}

/// Versions in two buckets, from three uploaders.
fn versions() -> Vec<HeldBlob> {
    let version = |number: u64| {
        let bucket = if number.is_multiple_of(7) { Bucket::objects() } else { "other".parse().unwrap() };
        let path = ObjectPath { bucket, key: format!("{number}").parse().unwrap() };
        let blob = format!("{:016x}-{number:016x}", number % 3).parse().unwrap();
        let (state, written) = (State::Tombstone, WallTime::from_millis(number));
        let record = VersionRecord { version: Version::FIRST, blob, state, written };
        HeldBlob { path, record, holders: vec!["10.0.0.1:1".parse().unwrap()], retired: vec![] }
    };
    (0..VERSIONS).map(version).collect()
}

#[test]
fn all_is_put_back_and_then_their_uploaders_are_registered() {
    let catalog = Failing::after(usize::MAX);
    let mut told = Vec::new();
    smol::block_on(put_back(&catalog, Retention::Old(3), &versions(), Scope::Whole, |so_far| told.push(so_far)))
        .unwrap();
    assert_eq!(told, [500, 1000, 1100]);
    assert_eq!(catalog.uploaders(), [0, 1, 2]);
    let mut expected = versions();
    expected.sort_by_key(|held| held.record.blob);
    assert_eq!(catalog.blobs(), expected);
    let buckets = smol::block_on(catalog.ask(CatalogRequest::Buckets)).unwrap();
    let kept = |bucket: &str| (bucket.parse().unwrap(), Retention::Old(3));
    assert_eq!(buckets, CatalogAnswer::Buckets(vec![kept("objects"), kept("other")]));
}

/// If uploaders were registered earlier, an API server on the incomplete catalog would treat the remaining blobs as
/// garbage.
#[test]
fn nobody_is_registered_before_all_is_there() {
    // All of these requests come before the first registration.
    for requests in 0..7 {
        let catalog = Failing::after(requests);
        assert!(matches!(catalog.put_back(Scope::Whole), Err(PutBackError::Failed(_))), "{requests}");
        assert_eq!(catalog.uploaders(), [0; 0], "{requests}");
    }
    let catalog = Failing::after(usize::MAX);
    catalog.put_back(Scope::Part).unwrap();
    assert_eq!((catalog.uploaders().len(), catalog.blobs().len()), (0, versions().len()));
}

#[test]
fn what_is_not_new_is_left_alone() {
    let catalog = Failing::after(usize::MAX);
    catalog.put_back(Scope::Whole).unwrap();
    let told = catalog.put_back(Scope::Whole).unwrap_err();
    assert!(matches!(told, PutBackError::NotNew { .. }) && told.to_string().contains("memory is not empty"), "{told}");
    let of_garbage = Failing::after(usize::MAX);
    let blobs = vec![versions()[0].record.blob];
    let settle = CatalogRequest::Settle { blobs, held_on: Some("10.0.0.1:1".parse().unwrap()) };
    smol::block_on(of_garbage.ask(settle)).unwrap();
    assert!(matches!(of_garbage.put_back(Scope::Whole), Err(PutBackError::NotNew { .. })));
}

/// This happens if blobs were cleaned up before the catalog was found to be stale. The recorded copy may also be
/// damaged by now.
#[test]
fn what_was_taken_for_garbage_comes_back_wherever_its_copies_are_noted() {
    let catalog = Failing::after(usize::MAX);
    let missing: Vec<_> = versions().into_iter().filter(|held| held.path.bucket == Bucket::objects()).collect();
    let blobs = missing.iter().map(|held| held.record.blob).collect();
    let held_on = Some("10.0.0.9:1".parse().unwrap());
    smol::block_on(catalog.ask(CatalogRequest::Settle { blobs, held_on })).unwrap();
    let difference = Difference { missing, ..Difference::default() };
    smol::block_on(reconcile(&catalog, &difference, &[], &[])).unwrap();
    assert_eq!(catalog.blobs().len(), difference.missing.len());
}

/// The number of one of the versions is already taken.
#[test]
fn a_catalog_that_does_not_take_all_stays_stale() {
    let catalog = Failing::after(usize::MAX);
    let mut taken = versions().remove(0);
    taken.record.blob = format!("{:016x}-{:016x}", 9, 9).parse().unwrap();
    smol::block_on(catalog.ask(CatalogRequest::Restore { versions: vec![taken] })).unwrap();
    let difference = Difference { missing: versions(), ..Difference::default() };
    let outcome = smol::block_on(reconcile(&catalog, &difference, &[], &[]));
    assert!(matches!(outcome, Err(ReconcileError::NotBroughtBack(1))), "{outcome:?}");
}

/// An object in the bucket `other`, which was created at the time `created`.
fn object(number: u64, created: WallTime) -> HeldBlob {
    let mut held = versions().remove(1);
    held.path.key = format!("object-{number}").parse().unwrap();
    held.record.blob = format!("{:016x}-{number:016x}", 1).parse().unwrap();
    held.record.written = created + Duration::from_secs(number);
    let metadata = Metadata::default().with_properties(Properties::default().of_bucket(created).unwrap());
    let checksum = Checksum::new([1; 32]);
    held.record.state = State::Object(Stored { size_bytes: 1, checksum, content_type: None, metadata });
    held
}

fn created(catalog: &Failing) -> Option<WallTime> {
    let describe = CatalogRequest::DescribeBuckets { bucket: Some("other".parse().unwrap()) };
    match smol::block_on(catalog.ask(describe)) {
        Ok(CatalogAnswer::BucketRecords(buckets)) => buckets[0].created,
        other => panic!("{other:?}"),
    }
}

/// With a newer creation time, the next rebuild would treat the existing objects as leftovers of a deleted bucket.
#[test]
fn a_bucket_that_comes_back_is_as_old_as_it_was() {
    let catalog = Failing::after(usize::MAX);
    let first = WallTime::from_millis(1_700_000_000_000);
    let versions = [object(1, first), object(2, first)];
    smol::block_on(put_back(&catalog, Retention::Old(0), &versions, Scope::Whole, |_| ())).unwrap();
    assert_eq!(created(&catalog), Some(first));
}

/// The backup is from before the deletion of the bucket.
#[test]
fn what_was_in_a_deleted_bucket_goes_from_a_stale_catalog() {
    let catalog = Failing::after(usize::MAX);
    let first = WallTime::from_millis(1_700_000_000_000);
    let second = first + Duration::from_secs(1000);
    let (old, new) = (object(1, first), object(2, second));
    smol::block_on(put_back(&catalog, Retention::Old(0), slice::from_ref(&old), Scope::Whole, |_| ())).unwrap();
    let found = Rebuilt { versions: vec![new.clone()], left_out: vec![old.record.blob], ..Rebuilt::default() };
    let difference = smol::block_on(compare(&catalog, &found, &[], &BTreeSet::new())).unwrap();
    let overtaken = vec![(old.path.clone(), old.record.version)];
    assert_eq!(difference, Difference { missing: vec![new.clone()], overtaken, ..Difference::default() });
    smol::block_on(reconcile(&catalog, &difference, &[], &[])).unwrap();
    assert_eq!((catalog.blobs(), created(&catalog)), (vec![new], Some(second)));
}

/// The catalog was restored to before the deletion of the bucket, and clients went on writing to it.
#[test]
fn what_was_written_after_the_restore_stays_although_its_bucket_was_deleted() {
    let catalog = Failing::after(usize::MAX);
    let first = WallTime::from_millis(1_700_000_000_000);
    let (given_up, live) = (object(2, first + Duration::from_secs(1000)), object(2000, first));
    smol::block_on(put_back(&catalog, Retention::Old(0), slice::from_ref(&live), Scope::Whole, |_| ())).unwrap();
    let found = Rebuilt { versions: vec![given_up], left_out: vec![live.record.blob], ..Rebuilt::default() };
    assert_eq!(smol::block_on(compare(&catalog, &found, &[], &BTreeSet::new())).unwrap().overtaken, []);
}

/// `accept` has registered the uploader, or it had stored nothing yet at the time of the backup.
#[test]
fn versions_of_a_registered_uploader_are_missing_even_if_no_data_server_remembers_it() {
    let catalog = Failing::after(usize::MAX);
    let held = object(1, WallTime::from_millis(1_700_000_000_000));
    let found = Rebuilt { versions: vec![held.clone()], ..Rebuilt::default() };
    let missing = || smol::block_on(compare(&catalog, &found, &[], &BTreeSet::new())).unwrap().missing;
    assert_eq!(missing(), []);
    let uploader = held.record.blob.uploader();
    smol::block_on(catalog.ask(CatalogRequest::Register { uploader })).unwrap();
    assert_eq!((missing(), smol::block_on(uploaders(&catalog, &[])).unwrap()), (vec![held], [uploader].into()));
}

/// An earlier reconciliation has added the later version. It kept the older one, because a holder was not read.
#[test]
fn an_old_version_without_copies_goes_if_its_bucket_does_not_keep_it() {
    for (retention, counts) in [(Retention::Old(0), (1, 0)), (Retention::Old(1), (0, 1))] {
        let catalog = Failing::after(usize::MAX);
        let [old, mut new] = [1, 2].map(|number| object(number, WallTime::from_millis(1_700_000_000_000)));
        (new.path, new.record.version) = (old.path.clone(), Version::after(Some(Version::FIRST)));
        let read = old.holders.iter().cloned().collect();
        smol::block_on(put_back(&catalog, retention, &[old, new.clone()], Scope::Whole, |_| ())).unwrap();
        let found = Rebuilt { versions: vec![new], ..Rebuilt::default() };
        let difference = smol::block_on(compare(&catalog, &found, &[], &read)).unwrap();
        assert_eq!((difference.overtaken.len(), difference.without_copy.len()), counts, "{retention}");
    }
}

/// An object may need a part that was replaced, so its loss must be reported.
#[test]
fn a_replaced_part_without_copies_counts_as_lost() {
    let catalog = Failing::after(usize::MAX);
    let [mut old, mut new] = [1, 2].map(|number| object(number, WallTime::from_millis(1_700_000_000_000)));
    old.path = ObjectPath { bucket: Bucket::uploads(), key: format!("{}/00001", "a".repeat(48)).parse().unwrap() };
    (new.path, new.record.version) = (old.path.clone(), Version::after(Some(Version::FIRST)));
    let (read, lost) = (old.holders.iter().cloned().collect(), (old.path.clone(), old.record.version));
    smol::block_on(put_back(&catalog, Retention::Old(0), &[old, new.clone()], Scope::Whole, |_| ())).unwrap();
    let found = Rebuilt { versions: vec![new], ..Rebuilt::default() };
    let difference = smol::block_on(compare(&catalog, &found, &[], &read)).unwrap();
    assert_eq!((difference.overtaken, difference.without_copy), (vec![], vec![lost]));
}

/// The catalog was reset to empty and accepted a write before that was noticed. Three older versions are restored.
#[test]
fn what_was_written_last_stays_the_current_version() {
    let held = |number: u64, version: u64, second: u64| {
        let path = ObjectPath { bucket: Bucket::objects(), key: "a".parse().unwrap() };
        let blob = format!("{:016x}-{number:016x}", 1).parse().unwrap();
        let (version, written) = (Version::new(version).unwrap(), WallTime::from_millis(1000 * second));
        let record = VersionRecord { version, blob, state: State::Tombstone, written };
        HeldBlob { path, record, holders: vec!["10.0.0.1:1".parse().unwrap()], retired: vec![] }
    };
    let catalog = Failing::after(usize::MAX);
    let do_it = |request| smol::block_on(catalog.ask(request)).unwrap();
    do_it(CatalogRequest::SetBucket { bucket: Bucket::objects(), retention: Retention::Unlimited });
    // The only copy of another version is on a data server that was not read, so it may still exist.
    let mut elsewhere = held(5, 2, 10);
    elsewhere.holders = vec!["10.0.0.2:1".parse().unwrap()];
    do_it(CatalogRequest::Restore { versions: vec![held(4, 1, 9), elsewhere] });
    let found = lode_core::catalog::rebuild::Rebuilt {
        versions: vec![held(1, 1, 1), held(2, 2, 2), held(3, 3, 3), held(4, 4, 9)],
        ..Default::default()
    };
    let read = "10.0.0.1:1".parse().unwrap();
    let difference = smol::block_on(compare(&catalog, &found, &[], &[read].into())).unwrap();
    assert_eq!((difference.overtaken.len(), difference.without_copy.len(), difference.renumbered.len()), (0, 0, 2));
    smol::block_on(reconcile(&catalog, &difference, &[], &[])).unwrap();
    let path = held(1, 1, 1).path;
    let CatalogAnswer::Versions(versions) = do_it(CatalogRequest::Versions { path, before: None, limit: 9 }) else {
        panic!("it tells versions")
    };
    let numbers: Vec<_> = versions.iter().map(|record| (record.version.number(), record.blob.to_bytes()[15])).collect();
    assert_eq!(numbers, [(5, 5), (4, 4), (3, 3), (2, 2), (1, 1)]);
}

/// A catalog with the first version, and what the data servers tell after `change`, beside a batch of the log.
fn changed_in_the_log(change: impl FnOnce(&mut HeldBlob)) -> (Failing, Rebuilt) {
    let versions = [1, 2].map(|number| object(number, WallTime::from_millis(1_700_000_000_000))).into();
    let (catalog, mut found) = (Failing::after(usize::MAX), Rebuilt { versions, ..Rebuilt::default() });
    found.versions[1].path = lode_core::catalog::changes::path();
    smol::block_on(put_back(&catalog, Retention::Old(3), &found.versions, Scope::Whole, |_| ())).unwrap();
    change(&mut found.versions[0]);
    (catalog, found)
}

#[test]
fn the_older_reconciliation_takes_tags_from_the_log() {
    let (catalog, found) = changed_in_the_log(|held| {
        let State::Object(stored) = &mut held.record.state else { panic!("{held:?}") };
        let mut properties = stored.metadata.properties().clone();
        lode_core::catalog::tagging::change(&mut properties, "s3-tagging", Some("kept")).unwrap();
        stored.metadata = Metadata::default().with_properties(properties);
    });
    let difference = smol::block_on(compare(&catalog, &found, &[], &BTreeSet::new())).unwrap();
    smol::block_on(reconcile(&catalog, &difference, &[], &[])).unwrap();
    let State::Object(stored) = catalog.blobs().remove(0).record.state else { panic!("it is an object") };
    assert_eq!(stored.metadata.properties().get("s3-tagging"), Some("kept"));
}

#[test]
fn the_older_reconciliation_refuses_a_catalog_that_lacks_a_shared_blob() {
    let (catalog, found) = changed_in_the_log(|held| held.path.bucket = Bucket::uploads());
    let compared = smol::block_on(compare(&catalog, &found, &[], &BTreeSet::new()));
    assert!(matches!(compared, Err(ReconcileError::NeedsRecovery)), "{compared:?}");
}

#[test]
fn a_reconciled_catalog_learns_of_shards_and_names_only_their_servers() {
    let (catalog, mut versions) = (Failing::after(usize::MAX), versions()[..2].to_vec());
    versions[1].path = changes::path();
    smol::block_on(put_back(&catalog, Retention::Old(3), &versions, Scope::Whole, |_| ())).unwrap();
    let shards = ["10.0.0.1:1/2+1.0", "10.0.0.2:1/2+1.1"].map(|entry| Holder::parse_entry(entry).unwrap());
    let servers = shards.each_ref().map(|entry| Holder::from_entry(entry).server);
    versions[0].holders = shards.to_vec();
    let (found, read) = (Rebuilt { versions, ..Rebuilt::default() }, BTreeSet::from(servers.clone()));
    let difference = smol::block_on(compare(&catalog, &found, &[], &read)).unwrap();
    smol::block_on(reconcile(&catalog, &difference, &[], &servers)).unwrap();
    assert!(catalog.blobs()[0].holders.ends_with(&shards));
    assert_eq!(smol::block_on(known_servers(&catalog, &Memory::default())).unwrap(), read);
}
