//! Sharing a blob undoes no change of its version.

use super::parts::copy_path;
use super::*;
use crate::catalog::extents::Extents;
use crate::catalog::interface::{Answer, BucketRequest, GarbageRequest, Request, VersionRequest};
use crate::catalog::share::{SHARES, part_for};
use crate::catalog::uploads::single::{single_upload, upload_sharing};

impl Store {
    /// Shares the blob of the object, as its first copy does. Returns the path of the part.
    pub(super) fn share(&self) -> ObjectPath {
        self.share_as(upload_sharing(self.found(path()).record.blob).unwrap())
    }

    fn share_as(&self, upload: UploadId) -> ObjectPath {
        self.answer(Request::Bucket(BucketRequest::Create { bucket: Bucket::uploads() }));
        let (VersionRecord { version, written, .. }, old) = (self.found(path()).record, self.object());
        let blob = if self.writes_need_labels {
            self.next_blob_with_proof()
        } else {
            format!("0000000000000007-{:016x}", 0x1000 + self.blobs.lock().unwrap().len()).parse().unwrap()
        };
        let (size_bytes, checksum) = (5, Checksum::new([2; 32]));
        let extents = Extents::new(old.size_bytes, size_bytes, vec![upload]).unwrap();
        let extents = extents.with_content(old.checksum, checksum);
        let mut properties = old.metadata.properties().clone().with_pieces(&extents).unwrap();
        let state = State::Object(Stored { metadata: Metadata::default().with_properties(properties.clone()), ..old });
        let manifest = Commit {
            path: path(),
            blob,
            state,
            holders: vec![server()],
            conditions: Conditions::default(),
            options: Default::default(),
        };
        let part = part_for(&manifest).unwrap();

        properties.change(SHARES, Some(&version.to_string())).unwrap();
        let what = Described::Object { content_type: None, metadata: Metadata::default().with_properties(properties) };
        let description = Description { path: path(), what };
        let copy = FoundCopy { on: server(), blob, size_bytes, checksum, description, label: None, stored: written };
        self.blobs.lock().unwrap().insert(blob, (copy, String::new()));
        self.logged(Request::Version(VersionRequest::ShareBlob { manifest, version }));
        assert_eq!(self.found(path()).record.blob, blob);
        part
    }

    /// The versions of the object, without the ids of their blobs.
    fn versions(&self) -> Vec<(Version, WallTime, State)> {
        self.versions_of(path()).into_iter().map(|record| (record.version, record.written, record.state)).collect()
    }
}

proptest! {
    #![proptest_config(crate::base::slow_tests::slow_cases(96))]

    /// The blob is shared before the backup, between the backup and the restore, after the restore, or both times.
    #[test]
    fn changes_before_and_after_a_sharing_hold(
        periods in proptest::collection::vec((any_changes(), any_changes()), 3),
        shared_in in proptest::sample::select(vec![[0, 0], [1, 1], [2, 2], [1, 2]]),
    ) {
        let [store, undisturbed] = [(); 2].map(|()| Store::with_bucket());
        let run = |store: &Store, period: usize| {
            let (before, after) = periods[period].clone();
            before.into_iter().for_each(|change| store.logged(change));
            if shared_in.contains(&period) && store.object().metadata.properties().pieces().is_none() {
                store.share();
            }
            after.into_iter().for_each(|change| store.logged(change));
        };
        undisturbed.put(path(), "body".into());
        (0..3).for_each(|period| run(&undisturbed, period));

        store.put(path(), "body".into());
        run(&store, 0);
        store.set_back(|| run(&store, 1));
        run(&store, 2);
        for _ in 0..2 {
            store.recover();
            prop_assert_eq!(store.versions(), undisturbed.versions());
            store.recover();
            prop_assert_eq!(store.versions(), undisturbed.versions());
            store.lose_catalog();
        }
    }
}

#[test]
fn a_sharing_in_a_restored_catalog_neither_opens_nor_unlocks_the_object() {
    let store = Store::with_bucket();
    let version = store.put(path(), "body".into());
    let acl = |value: &str| {
        Request::Version(VersionRequest::ChangeProperty { path: path(), version, name: ACL, value: Some(value.into()) })
    };
    store.logged(acl("public-read"));
    store.set_back(|| {
        store.logged(acl("private"));
        store.logged(lock(retention("COMPLIANCE", 2040)));
    });
    store.share();
    store.logged(lock(retention("GOVERNANCE", 2030)));
    store.recover();
    let properties = store.object().metadata.properties().clone();
    assert_eq!(
        (properties.get(ACL), Lock::from_properties(&properties)),
        (Some("private"), retention("COMPLIANCE", 2040).new_lock())
    );
}

#[test]
fn a_blob_that_is_shared_twice_keeps_the_parts_of_both_and_gains_no_version() {
    for story in ["kept", "removed before", "removed after", "manifest deleted"] {
        let (store, mut parts) = (Store::with_bucket(), Vec::new());
        store.logged(Request::Bucket(BucketRequest::SetVersioning {
            bucket: bucket(),
            versioning: Versioning::Enabled,
        }));
        let version = store.put(path(), "body".into());
        let blob = store.found(path()).record.blob;
        let mut share = |removes: bool| {
            parts.push(store.share());
            if removes {
                store.logged(Request::Version(VersionRequest::Remove { path: path(), version }));
            }
        };
        store.set_back(|| share(story == "removed before"));
        share(story == "removed after");
        if story == "manifest deleted" {
            store.converted.lock().unwrap().insert(store.found(path()).record.blob, Vec::new());
        }
        let expected = if story == "removed before" { Vec::new() } else { store.versions() };
        for is_lost in [false, false, true] {
            if is_lost {
                store.lose_catalog();
            }
            store.recover();
            assert_eq!(store.versions(), expected, "{story}");
            assert!(parts.iter().all(|part| store.found(part.clone()).record.blob == blob), "{story}");
            assert_eq!(*store.without_copy.lock().unwrap(), [], "{story}");
        }
    }
}

#[test]
fn a_copy_keeps_its_data_if_its_source_goes_in_a_restored_catalog() {
    for (is_in_backup, is_removed) in [(false, false), (false, true), (true, false), (true, true)] {
        let store = Store::with_bucket();
        let (version, blob) = (store.put(path(), "body".into()), store.found(path()).record.blob);
        let mut part = is_in_backup.then(|| store.share());
        store.set_back(|| store.refer(copy_path(), part.get_or_insert_with(|| store.share()), false));
        if is_removed {
            store.logged(Request::Version(VersionRequest::Remove { path: path(), version }));
        } else {
            store.put(path(), "later".into());
        }
        store.answer(Request::Garbage(GarbageRequest::Clear { limit: 9 }));
        let (source, part) = (store.versions(), part.unwrap());
        for is_lost in [false, false, true] {
            if is_lost {
                store.lose_catalog();
            }
            store.recover();
            store.answer(Request::Garbage(GarbageRequest::Clear { limit: 9 }));
            let blobs: Vec<_> = store.versions_of(part.clone()).iter().map(|record| record.blob).collect();
            assert_eq!(
                (blobs, store.versions()),
                (vec![blob], source.clone()),
                "{is_in_backup} {is_removed} {is_lost}"
            );
            assert_eq!((store.versions_of(copy_path()).len(), store.without_copy.lock().unwrap().len()), (1, 0));
        }
    }
}

#[test]
fn a_locked_version_gets_its_other_manifest_if_its_own_is_gone() {
    let (store, mut other) = (Store::with_bucket(), None);
    store.put(path(), "body".into());
    store.logged(lock(retention("COMPLIANCE", 2040)));
    store.set_back(|| other = Some((store.share(), store.found(path()).record.blob)));
    store.share();
    store.converted.lock().unwrap().insert(store.found(path()).record.blob, Vec::new());
    let (versions, (part, manifest)) = (store.versions(), other.unwrap());
    let (backup, removal) = (
        store.catalog.lock().unwrap().0.clone(),
        Request::Version(VersionRequest::Remove { path: path(), version: Version::FIRST }),
    );
    // The first attempt ends after each number of requests in turn.
    for requests in 0.. {
        store.catalog.lock().unwrap().0 = backup.clone();
        let survey = store.survey(false).unwrap();
        *store.requests_left.lock().unwrap() = Some(requests);
        let is_done = at_once(survey.mend(Choices::default(), CatalogId::new(98))).is_ok();
        *store.requests_left.lock().unwrap() = None;
        if !is_done {
            store.recover();
        }
        assert_eq!((store.versions(), store.found(path()).record.blob), (versions.clone(), manifest));
        assert_eq!(store.answer(removal.clone()), Answer::Locked);
        let all = at_once(Io::new(&store).fetch(query::blobs(None, None, PAGE))).unwrap();
        let parts = all.into_iter().map(|held| held.path).filter(|path| path.bucket == part.bucket);
        assert_eq!((parts.collect(), store.without_copy.lock().unwrap().len()), (vec![part.clone()], 0));
        if is_done {
            break;
        }
    }
}

/// Earlier releases have drawn the name of the part at random.
#[test]
fn a_blob_with_two_names_keeps_the_one_in_the_catalog_and_copies_of_the_other_are_listed() {
    let store = Store::with_bucket();
    store.put(path(), "body".into());
    store.set_back(|| store.refer(copy_path(), &store.share_as(single_upload(WallTime::EPOCH, 0).unwrap()), false));
    let (part, versions) = (store.share(), store.versions());
    store.recover();
    assert_eq!((store.versions(), store.versions_of(part).len()), (versions, 1));
    assert_eq!(*store.without_copy.lock().unwrap(), [copy_path()]);
}
