//! Versions that a write has displaced, without an entry in the log.

use super::*;
use crate::catalog::interface::{BucketRequest, Request, VersionRequest};
use crate::catalog::version_listing::WhichVersion;

impl Store {
    pub(super) fn set_versioning(&self, versioning: Versioning) {
        self.logged(Request::Bucket(BucketRequest::SetVersioning { bucket: bucket(), versioning }));
    }

    /// The object has the version `null`, and a later one. The versioning is suspended.
    fn with_null_below() -> Self {
        let store = Self::with_bucket();
        store.put(path(), "null".into());
        store.set_versioning(Versioning::Enabled);
        store.put(path(), "second".into());
        store.set_versioning(Versioning::Suspended);
        store
    }

    fn mark_deleted(&self) {
        self.commit(path(), State::Tombstone, String::new(), Conditions::default());
        self.logged(Request::Bucket(BucketRequest::List));
    }

    /// Stores the entries of all subjects as one more batch.
    fn add_checkpoint(&self) {
        let io = Io::new(self);
        let mut page = self.fetch(query::all_changes(None, PAGE));
        page.changes.retain(|change| change.subject != Subject::All);
        let entries = at_once(changes::entries_of(&page, &io)).unwrap();
        self.put(changes::path(), Batch { series: None, entries }.to_string());
    }

    /// The numbers of the versions, latest first, and whether each is `null`.
    fn ids(&self) -> Vec<(u64, bool)> {
        let id = |record: VersionRecord| {
            let listed = query::listed_version(path(), WhichVersion::Number(record.version));
            (record.version.number(), at_once(Io::new(self).fetch(listed)).unwrap().unwrap().is_null)
        };
        self.versions_of(path()).into_iter().map(id).collect()
    }
}

#[test]
fn what_was_replaced_before_the_versioning_does_not_become_an_old_version() {
    let store = Store::with_bucket();
    store.put(path(), "replaced".into());
    store.put(path(), "null".into());
    store.set_versioning(Versioning::Enabled);
    store.lose_catalog();
    store.recover();
    assert_eq!(store.ids(), [(2, true)]);
}

#[test]
fn versions_with_ids_bring_back_a_versioning_that_the_log_lacks() {
    let store = Store::with_bucket();
    store.answer(Request::Bucket(BucketRequest::SetVersioning { bucket: bucket(), versioning: Versioning::Enabled }));
    store.put(path(), "first".into());
    store.put(path(), "second".into());
    store.lose_catalog();
    store.recover();
    store.put(path(), "third".into());
    assert_eq!(store.ids(), [(3, false), (2, false), (1, false)]);
}

#[test]
fn a_guessed_retention_holds_when_the_creation_of_the_bucket_turns_up() {
    let store = Store::with_bucket();
    let creation = *store.blobs.lock().unwrap().keys().next().unwrap();
    store.converted.lock().unwrap().insert(creation, Vec::new());
    store.put(path(), "first".into());
    store.put(path(), "second".into());
    store.lose_catalog();
    store.recover();
    store.answer(Request::Bucket(BucketRequest::Create { bucket: changes::path().bucket }));
    store.add_checkpoint();
    store.put(path(), "third".into());
    let promised = store.ids();
    assert_eq!(promised, [(3, false), (2, false), (1, false)]);

    store.converted.lock().unwrap().remove(&creation);
    store.lose_catalog();
    store.recover();
    assert_eq!(store.ids(), promised);
}

#[test]
fn what_a_write_has_displaced_stays_gone_when_that_write_is_removed() {
    for is_by_limit in [false, true] {
        let store = Store::with_null_below();
        if is_by_limit {
            store.set_versioning(Versioning::Enabled);
            store.logged(Request::Bucket(BucketRequest::SetRetention {
                bucket: bucket(),
                retention: Retention::Old(1),
            }));
        }
        store.set_back(|| {
            let version = store.put(path(), "third".into());
            store.logged(Request::Version(VersionRequest::Remove { path: path(), version }));
            store.collect();
        });
        store.recover();
        assert_eq!((store.ids(), store.without_copy.lock().unwrap().len()), (vec![(2, false)], 0));
    }
}

#[test]
fn a_removal_that_the_catalog_knows_hides_no_loss() {
    let store = Store::with_null_below();
    store.set_versioning(Versioning::Enabled);
    let version = store.put(path(), "third".into());
    store.logged(Request::Version(VersionRequest::Remove { path: path(), version }));
    store.converted.lock().unwrap().insert(store.versions_of(path())[1].blob, Vec::new());
    store.recover();
    assert_eq!((store.ids().len(), store.without_copy.lock().unwrap().clone()), (2, vec![path()]));
}

/// The copies of what is replaced stay on the data servers.
#[test]
fn a_delete_marker_keeps_the_id_null() {
    for story in ["last", "hidden by a number", "replaced"] {
        let (store, mut ids) = (Store::with_null_below(), Vec::new());
        store.set_back(|| {
            store.mark_deleted();
            if story == "replaced" {
                store.put(path(), "null again".into());
            }
            store.set_versioning(Versioning::Enabled);
            if story == "hidden by a number" {
                store.mark_deleted();
            }
            ids = store.ids();
        });
        assert_eq!(ids.iter().filter(|(_, is_null)| *is_null).count(), 1);
        for _ in 0..2 {
            store.recover();
            assert_eq!(store.ids(), ids, "{story}");
            store.lose_catalog();
        }
    }
}

#[test]
fn a_null_marker_that_is_replaced_before_it_is_logged_stays_gone() {
    let store = Store::with_bucket();
    store.set_versioning(Versioning::Enabled);
    store.put(path(), "first".into());
    store.mark_deleted();
    store.set_versioning(Versioning::Suspended);
    store.commit(path(), State::Tombstone, String::new(), Conditions::default());
    store.put(path(), "null".into());
    store.logged(Request::Bucket(BucketRequest::List));
    store.lose_catalog();
    store.recover();
    assert_eq!(store.ids(), [(4, true), (2, false), (1, false)]);
}

#[test]
fn an_object_that_arrived_during_a_suspension_and_was_replaced_before_it_was_logged_stays_gone() {
    for mark_on_disk in [None, Some(Versioning::Enabled)] {
        let store = Store::with_bucket();
        store.set_versioning(Versioning::Suspended);
        let created = store.settings(bucket()).record.created.unwrap().as_millis();
        let properties: crate::object::Properties = alloc::format!("bucket-created={created}").parse().unwrap();
        let metadata = Metadata::default().with_properties(properties.with_versioning(mark_on_disk));
        let replaced = State::Object(Stored::of_blob(0, Checksum::new([1; 32]), None, metadata));
        store.commit(path(), replaced, String::new(), Conditions::default());
        store.put(path(), "null".into());
        store.set_versioning(Versioning::Enabled);
        store.lose_catalog();
        store.recover();
        assert_eq!(store.ids(), [(2, true)], "{mark_on_disk:?}");
    }
}

/// The old batches of the log stay on the data servers until a checkpoint has replaced them.
#[test]
fn a_second_recovery_keeps_the_versioning_that_the_first_has_inferred() {
    let store = Store::with_bucket();
    store.answer(Request::Bucket(BucketRequest::SetVersioning { bucket: bucket(), versioning: Versioning::Enabled }));
    store.put(path(), "first".into());
    store.lose_catalog();
    store.recover();
    // The client repeats its request. The bucket keeps all versions by now, so only its versioning changes.
    store.set_versioning(Versioning::Enabled);
    store.put(path(), "second".into());
    store.lose_catalog();
    store.recover();
    store.put(path(), "third".into());
    assert_eq!(store.ids(), [(3, false), (2, false), (1, false)]);
}

#[test]
fn a_second_recovery_keeps_the_retention_that_the_operator_has_chosen() {
    let store = Store::with_bucket();
    store.lose_catalog();
    let choices = Choices { least_retention: Some(Retention::Old(3)), ..Choices::default() };
    at_once(store.survey(false).unwrap().mend(choices, CatalogId::new(98))).unwrap();
    store.logged(Request::Bucket(BucketRequest::List));
    store.put(path(), "first".into());
    store.put(path(), "second".into());
    store.lose_catalog();
    store.recover();
    assert_eq!(store.ids(), [(2, false), (1, false)]);
}

#[test]
fn a_delete_marker_keeps_the_id_from_a_recovery_if_its_entry_arrives_later() {
    let store = Store::with_null_below();
    store.mark_deleted();
    let late_batch = store.found(changes::path()).record.blob;
    store.converted.lock().unwrap().insert(late_batch, Vec::new());
    store.lose_catalog();
    store.recover();
    let ids = store.ids();
    assert_eq!(ids, [(3, false), (2, false), (1, true)]);

    store.converted.lock().unwrap().clear();
    for _ in 0..2 {
        store.add_checkpoint();
        store.lose_catalog();
        store.recover();
        assert_eq!(store.ids(), ids);
    }
}

#[test]
fn a_client_can_remove_such_a_marker_or_what_it_was_to_replace() {
    for (removed, expected) in [(3, [(2, false), (1, true)]), (1, [(3, false), (2, false)])] {
        let store = Store::with_null_below();
        store.mark_deleted();
        let late_batch = store.found(changes::path()).record.blob;
        store.converted.lock().unwrap().insert(late_batch, Vec::new());
        store.lose_catalog();
        store.recover();
        let version = Version::new(removed).unwrap();
        store.logged(Request::Version(VersionRequest::Remove { path: path(), version }));
        store.add_checkpoint();

        store.converted.lock().unwrap().clear();
        store.lose_catalog();
        store.recover();
        assert_eq!(store.ids(), expected);
    }
}

#[test]
fn without_a_log_a_key_gets_only_one_version_null() {
    let store = Store::default();
    store.answer(Request::Bucket(BucketRequest::Create { bucket: bucket() }));
    store.put(path(), "replaced".into());
    store.put(path(), "null".into());
    store.answer(Request::Bucket(BucketRequest::SetVersioning { bucket: bucket(), versioning: Versioning::Enabled }));
    store.put(path(), "third".into());
    store.lose_catalog();
    store.recover();
    assert_eq!(store.ids(), [(3, false), (2, true), (1, false)]);
}

#[test]
fn a_replaced_null_marker_stays_gone_after_a_recovery_and_a_checkpoint() {
    for is_logged_in_time in [false, true] {
        let store = Store::with_null_below();
        store.commit(path(), State::Tombstone, String::new(), Conditions::default());
        if is_logged_in_time {
            store.logged(Request::Bucket(BucketRequest::List));
        }
        store.put(path(), "null again".into());
        store.logged(Request::Bucket(BucketRequest::List));
        for _ in 0..3 {
            store.lose_catalog();
            store.recover();
            assert_eq!(store.ids(), [(4, true), (2, false)], "{is_logged_in_time}");
            let old_batches = store.versions_of(changes::path());
            store.converted.lock().unwrap().extend(old_batches.iter().map(|batch| (batch.blob, Vec::new())));
            store.add_checkpoint();
        }
    }
}

#[test]
fn what_writes_have_pushed_out_stays_gone_when_an_earlier_one_of_them_is_removed() {
    let store = Store::with_bucket();
    store.logged(Request::Bucket(BucketRequest::SetRetention { bucket: bucket(), retention: Retention::Old(2) }));
    let versions = ["first", "second", "third", "fourth"].map(|content| store.put(path(), content.into()));
    store.logged(Request::Version(VersionRequest::Remove { path: path(), version: versions[2] }));
    // Other settings have no effect on this.
    let (name, value) = ("cors".parse().unwrap(), Some("rules".parse().unwrap()));
    store.logged(Request::Bucket(BucketRequest::SetSetting { bucket: bucket(), name, value }));
    store.lose_catalog();
    store.recover();
    assert_eq!(store.ids(), [(4, false), (2, false)]);
}
