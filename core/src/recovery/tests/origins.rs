//! Versions from other stores.

use super::*;
use crate::catalog::interface::{BucketRequest, Request, VersionRequest};
use crate::catalog::origins::OriginPage;
use crate::catalog::version_listing::VersionQuery;
use crate::object::origin::{Origin, OriginId};

pub(super) const IDS: [&str; 6] = ["", "null", "3", "40", "far", "other"];

impl Store {
    /// Writes an object of this length, or a delete marker, unless the catalog would refuse its id.
    pub(super) fn import(&self, id: &str, length: usize, is_marker: bool) {
        let (is_foreign, is_versioned) =
            (!IDS[..2].contains(&id), self.settings(bucket()).record.rules().mode().is_some());
        if ((is_foreign || is_marker) && !is_versioned) || (is_foreign && self.shown_ids().contains(&id.into())) {
            return;
        }
        let origin = format!("import,{:016},0,{length},,{id}", 0);
        if is_marker {
            let mut conditions = Conditions::default();
            conditions.commit_options_mut().copy_mut().marker_origin = Some(Origin::read(&origin).unwrap());
            self.commit(path(), State::Tombstone, String::new(), conditions);
            self.logged(Request::Bucket(BucketRequest::List));
        } else {
            self.put_with(path(), "x".repeat(length), &format!(" origin={origin}"));
        }
    }

    fn shown(&self) -> OriginPage {
        let query = VersionQuery { bucket: bucket(), prefix: "a".into(), delimiter: None, after: None, limit: 99 };
        self.fetch(query::origins::list(query)).unwrap()
    }

    /// Latest first.
    pub(super) fn shown_ids(&self) -> Vec<String> {
        let (page, origins) = self.shown();
        let ids = page.versions.iter().zip(origins).map(|(listed, origin)| match origin.and_then(|origin| origin.id) {
            _ if listed.is_null => "null".into(),
            Some(id) => id.as_str().into(),
            None => listed.version.to_string(),
        });
        ids.collect()
    }
}

#[derive(Debug, Clone, Copy)]
enum Step {
    Import(&'static str, bool),
    Put,
    Remove(usize),
    Versioning(Versioning),
    BackUp,
    Restore,
    Lose,
}

fn any_step() -> impl Strategy<Value = Step> {
    use proptest::sample::select;
    prop_oneof![
        8 => (select(&IDS[..]), any::<bool>()).prop_map(|(id, is_marker)| Step::Import(id, is_marker)),
        2 => (0..3_usize).prop_map(Step::Remove),
        3 => select(vec![Versioning::Enabled, Versioning::Suspended]).prop_map(Step::Versioning),
        6 => select(vec![Step::Put, Step::BackUp, Step::Restore, Step::Lose]),
    ]
}

proptest! {
    #![proptest_config(crate::base::slow_tests::slow_cases(256))]
    /// The copies of a version that is replaced stay until the next removal.
    #[test]
    fn ids_times_and_order_outlive_the_catalog(steps in prop::collection::vec(any_step(), 1..25)) {
        let store = Store::with_bucket();
        let mut backup = store.catalog.lock().unwrap().0.clone();
        for (number, step) in steps.into_iter().chain([Step::Lose]).enumerate() {
            let before = store.shown();
            match step {
                Step::Import(id, is_marker) => store.import(id, number, is_marker),
                Step::Put => _ = store.put(path(), "own".into()),
                Step::Remove(which) => if let Some(listed) = before.0.versions.get(which) {
                    let live = store.fetch(query::blobs(None, None, PAGE));
                    let all = Vec::from_iter(store.blobs.lock().unwrap().keys().copied());
                    let gone = all.into_iter().filter(|blob| live.iter().all(|held| held.record.blob != *blob));
                    store.converted.lock().unwrap().extend(gone.map(|blob| (blob, Vec::new())));
                    store.logged(Request::Version(VersionRequest::Remove { path: path(), version: listed.version }));
                },
                Step::Versioning(versioning) => store.set_versioning(versioning),
                Step::BackUp => backup = store.catalog.lock().unwrap().0.clone(),
                Step::Restore | Step::Lose => {
                    store.catalog.lock().unwrap().0 = if matches!(step, Step::Lose) { Catalog::new() } else { backup.clone() };
                    store.recover();
                    prop_assert_eq!(store.shown(), before);
                }
            }
            for (id, listed) in store.shown_ids().iter().zip(store.shown().0.versions) {
                let found = store.fetch(query::origins::find_id(path(), OriginId::read(id).unwrap()));
                prop_assert_eq!(found.map(|(found, _)| found), Some(listed));
            }
        }
    }
}

#[test]
fn an_import_that_a_restored_catalog_has_taken_again_is_one_version() {
    let store = Store::with_bucket();
    store.set_versioning(Versioning::Enabled);
    let import = || [("far", false), ("other", true)].map(|(id, is_marker)| store.import(id, 1, is_marker));
    store.set_back(|| _ = import());
    import();
    for _ in 0..2 {
        store.recover();
        assert_eq!(store.shown_ids(), ["other", "far"]);
        store.lose_catalog();
    }
}

#[test]
fn a_refused_write_does_not_take_the_place_of_the_version_with_its_id() {
    for id in ["null", "far"] {
        let store = Store::with_bucket();
        store.set_versioning(Versioning::Enabled);
        store.import(id, 1, false);
        let (before, copy) = (store.shown(), store.blobs.lock().unwrap().last_key_value().unwrap().1.0.clone());
        let (blob, stored) = (BlobId::numbered(Incarnation::new(7), 99), copy.stored + Duration::from_secs(1));
        store.blobs.lock().unwrap().insert(blob, (FoundCopy { blob, stored, label: None, ..copy }, "x".into()));
        store.lose_catalog();
        store.recover();
        assert_eq!(store.shown(), before);
    }
}

#[test]
fn an_imported_null_does_not_suspend_a_bucket_without_a_log() {
    let store = Store::default();
    store.answer(Request::Bucket(BucketRequest::Create { bucket: bucket() }));
    store.answer(Request::Bucket(BucketRequest::SetVersioning { bucket: bucket(), versioning: Versioning::Enabled }));
    ["40", "null"].into_iter().for_each(|id| store.import(id, 1, false));
    store.lose_catalog();
    store.recover();
    store.put(path(), "own".into());
    assert_eq!(store.shown_ids(), ["42", "null", "40"]);
}
