//! Sharing a blob undoes no change of its version.

use super::*;
use crate::catalog::pieces::Pieces;
use crate::catalog::share::{SHARES, part_of};
use crate::catalog::uploads::single::upload_sharing;

impl Store {
    /// Shares the blob of the object, as its first copy does. Returns the path of the part.
    pub(super) fn share(&self) -> ObjectPath {
        self.answer(CatalogRequest::CreateBucket { bucket: Bucket::uploads() });
        let (VersionRecord { version, written, blob: shared, .. }, old) = (self.found(path()).record, self.object());
        let blob = format!("0000000000000007-{:016x}", 0x1000 + self.blobs.lock().unwrap().len()).parse().unwrap();
        let (size_bytes, checksum) = (5, Checksum::new([2; 32]));
        let pieces = Pieces::new(old.size_bytes, size_bytes, vec![upload_sharing(shared).unwrap()]).unwrap();
        let pieces = pieces.with_content(old.checksum, checksum);
        let mut properties = old.metadata.properties().clone().with_pieces(&pieces).unwrap();
        let state = State::Object(Stored { metadata: Metadata::default().with_properties(properties.clone()), ..old });
        let manifest = Commit { path: path(), blob, state, holders: vec![server()], conditions: Conditions::default() };
        let part = part_of(&manifest).unwrap();

        properties.change(SHARES, Some(&version.to_string())).unwrap();
        let what = Described::Object { content_type: None, metadata: Metadata::default().with_properties(properties) };
        let description = Description { path: path(), what };
        let copy = FoundCopy { on: server(), blob, size_bytes, checksum, description, label: None, stored: written };
        self.blobs.lock().unwrap().insert(blob, (copy, String::new()));
        self.logged(CatalogRequest::ShareBlob { manifest, version });
        assert_eq!(self.found(path()).record.blob, blob);
        part
    }

    /// The versions of the object, without the ids of their blobs.
    fn versions(&self) -> Vec<(Version, WallTime, State)> {
        let all = at_once(Outside(self).fetch(query::versions(path(), None, 9))).unwrap();
        all.into_iter().map(|record| (record.version, record.written, record.state)).collect()
    }
}

proptest! {
    #![proptest_config(ProptestConfig::with_cases(96))]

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
    let acl =
        |value: &str| CatalogRequest::ChangeProperty { path: path(), version, name: ACL, value: Some(value.into()) };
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
        (properties.get(ACL), Lock::of(&properties)),
        (Some("private"), retention("COMPLIANCE", 2040).new_lock())
    );
}

#[test]
fn a_blob_that_is_shared_twice_keeps_the_parts_of_both_and_gains_no_version() {
    for story in ["kept", "removed before", "removed after", "manifest deleted"] {
        let (store, mut parts) = (Store::with_bucket(), Vec::new());
        store.logged(CatalogRequest::SetVersioning { bucket: bucket(), versioning: Versioning::Enabled });
        let version = store.put(path(), "body".into());
        let blob = store.found(path()).record.blob;
        let mut share = |removes: bool| {
            parts.push(store.share());
            if removes {
                store.logged(CatalogRequest::RemoveVersion { path: path(), version });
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
