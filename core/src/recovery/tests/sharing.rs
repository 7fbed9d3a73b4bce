//! Sharing a blob undoes no change of its version.

use super::*;
use crate::catalog::pieces::Pieces;
use crate::catalog::share::{SHARES, part_of};
use crate::catalog::uploads::single::single_upload;

impl Store {
    /// Shares the blob of the object, as its first copy does. Returns the path of the part.
    pub(super) fn share(&self) -> ObjectPath {
        self.answer(CatalogRequest::CreateBucket { bucket: Bucket::uploads() });
        let (VersionRecord { version, written, .. }, old) = (self.found(path()).record, self.object());
        let (blob, size_bytes, checksum) =
            ("0000000000000007-0000000000001000".parse().unwrap(), 5, Checksum::new([2; 32]));
        let pieces = Pieces::new(old.size_bytes, size_bytes, vec![single_upload(written, 0).unwrap()]).unwrap();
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
}

proptest! {
    #![proptest_config(ProptestConfig::with_cases(96))]

    /// The blob is shared before the backup, between the backup and the restore, or after the restore.
    #[test]
    fn changes_before_and_after_a_sharing_hold(
        periods in proptest::collection::vec((any_changes(), any_changes()), 3),
        shared_in in 0..3_usize,
    ) {
        let [store, undisturbed] = [(); 2].map(|()| Store::with_bucket());
        let run = |store: &Store, period: usize| {
            let (before, after) = periods[period].clone();
            before.into_iter().for_each(|change| store.logged(change));
            if period == shared_in {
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
            prop_assert_eq!(store.found(path()), undisturbed.found(path()));
            store.recover();
            prop_assert_eq!(store.found(path()), undisturbed.found(path()));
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
