//! Blobs without labels.

use super::*;
use crate::catalog::interface::{BucketRequest, Request, VersionRequest};
use crate::catalog::runs::{BlobRange, RunRequest};

impl Store {
    fn keeping_versions() -> Self {
        let store = Self::with_bucket();
        store.answer(Request::Bucket(BucketRequest::SetRetention {
            bucket: changes::path().bucket,
            retention: Retention::Unlimited,
        }));
        store
            .logged(Request::Bucket(BucketRequest::SetRetention { bucket: bucket(), retention: Retention::Unlimited }));
        store.logged(Request::Bucket(BucketRequest::SetVersioning {
            bucket: bucket(),
            versioning: Versioning::Enabled,
        }));
        store
    }

    fn put_version(&self, content: &str) -> Version {
        self.put_with(path(), content.into(), " versioning=Enabled")
    }

    /// Lets so much time pass that a checkpoint drops the removals. All blobs after this one are gone then.
    fn forget_removals_after(&self, blob: BlobId) {
        for later in self.blobs.lock().unwrap().keys().filter(|later| **later > blob) {
            self.converted.lock().unwrap().insert(*later, Vec::new());
        }
        self.catalog.lock().unwrap().1 += 31 * 24 * 3_600_000;
    }

    fn put_unlabelled(&self, content: &str) -> BlobId {
        self.put_version(content);
        let mut blobs = self.blobs.lock().unwrap();
        let (blob, (copy, _)) = blobs.last_key_value().map(|(blob, found)| (*blob, found.clone())).unwrap();
        blobs.insert(blob, (FoundCopy { label: None, ..copy }, content.into()));
        blob
    }

    /// Lets a blob seem stored so long before its commit.
    fn backdate(&self, blob: BlobId, millis: u64) {
        let mut blobs = self.blobs.lock().unwrap();
        let stored = &mut blobs.get_mut(&blob).unwrap().0.stored;
        *stored = WallTime::from_millis(stored.as_millis() - millis);
    }

    fn remove(&self, number: u64) {
        self.logged(Request::Version(VersionRequest::Remove { path: path(), version: Version::new(number).unwrap() }));
    }

    /// The numbers and contents of the versions, oldest first.
    fn history(&self) -> Vec<(u64, String)> {
        let versions = at_once(Io::new(self).fetch(query::versions(path(), None, PAGE))).unwrap();
        let content = |record: &VersionRecord| self.blobs.lock().unwrap()[&record.blob].1.clone();
        versions.iter().rev().map(|record| (record.version.number(), content(record))).collect()
    }
}

#[test]
fn a_void_blob_stays_out_after_every_recovery_unless_the_operator_asks_for_it() {
    let store = Store::keeping_versions();
    store.put(path(), "acknowledged".into());
    let mut interrupted = None;
    store.set_back(|| interrupted = Some(store.put_unlabelled("interrupted")));
    store.logged(RunRequest::Void(vec![BlobRange::single(interrupted.unwrap())]).into());
    store.lose_catalog();
    store.recover();
    assert_eq!(store.history(), [(1, "acknowledged".into())]);
    let subjects = at_once(Io::new(&store).fetch(query::all_changes(None, PAGE))).unwrap().changes;
    assert!(subjects.iter().any(|change| matches!(change.subject, Subject::Void(_))), "the next checkpoint has it");
    let mut recovery = store.begin(false).unwrap();
    recovery.options.believes_void_blobs = true;
    mend(at_once(recovery.survey(SettingsSource::Log)).unwrap());
    assert_eq!(store.history().len(), 2);
}

/// A disk that was not read may know the true number, and a second label would contradict it.
#[test]
fn a_guessed_number_becomes_a_label_only_if_all_disks_were_read() {
    for lacks_servers in [false, true] {
        let store = Store::keeping_versions();
        store.put_version("first");
        let guessed = store.put_unlabelled("second");
        store.lose_catalog();
        let mut survey = store.survey(false).unwrap();
        survey.options.lacks_servers = lacks_servers;
        mend(survey);
        let restored = store.found(path()).record;
        assert_eq!(restored.blob, guessed);
        let expected = if lacks_servers { Vec::new() } else { vec![restored.label()] };
        assert_eq!(*store.labels.lock().unwrap(), expected);
    }
}

#[test]
fn a_label_counts_more_than_a_void_range() {
    let store = Store::keeping_versions();
    store.put(path(), "acknowledged".into());
    store.logged(RunRequest::Void(vec![BlobRange::single(store.found(path()).record.blob)]).into());
    store.lose_catalog();
    store.recover();
    assert_eq!(store.history(), [(1, "acknowledged".into())]);
}

#[test]
fn the_id_of_a_version_that_was_removed_long_ago_goes_neither_to_an_interrupted_write_nor_to_a_new_one() {
    for is_interrupted in [false, true] {
        let store = Store::keeping_versions();
        store.put_version("first");
        let first = store.found(path()).record.blob;
        store.put_version("removed");
        store.remove(2);
        store.forget_removals_after(first);
        if is_interrupted {
            store.set_back(|| _ = store.put_unlabelled("interrupted"));
            store.put_version("third");
        } else {
            store.put(ObjectPath { key: "other".parse().unwrap(), ..path() }, String::new());
        }
        store.lose_catalog();
        store.recover();
        store.put_version("new");
        let numbers: Vec<u64> = store.history().into_iter().map(|(number, _)| number).collect();
        assert!(!numbers.contains(&2) && numbers.contains(&3) == is_interrupted, "{numbers:?}");
    }
}

#[test]
fn a_write_that_was_never_answered_does_not_get_the_number_of_an_earlier_one() {
    let store = Store::with_bucket();
    store.put(path(), "first".into());
    store.blobs.lock().unwrap().last_entry().unwrap().get_mut().0.label = None;
    store.logged(Request::Bucket(BucketRequest::SetVersioning { bucket: bucket(), versioning: Versioning::Enabled }));
    store.set_back(|| _ = store.put_unlabelled("failed"));
    store.put_version("second");
    store.lose_catalog();
    store.recover();
    assert_eq!(store.history()[..2], [(1, "first".into()), (2, "second".into())]);
}

#[test]
fn the_version_null_stays_below_later_ones_without_its_label() {
    let store = Store::with_bucket();
    for content in ["replaced", "null"] {
        store.put(path(), content.into());
    }
    store.blobs.lock().unwrap().last_entry().unwrap().get_mut().0.label = None;
    store.blobs.lock().unwrap().values_mut().filter(|(_, content)| content == "replaced").for_each(|(copy, _)| {
        copy.description.path.key = "elsewhere".parse().unwrap();
    });
    store.logged(Request::Bucket(BucketRequest::SetVersioning { bucket: bucket(), versioning: Versioning::Enabled }));
    store.put_version("current");
    store.lose_catalog();
    store.recover();
    assert_eq!(store.history(), [(2, "null".into()), (3, "current".into())]);
}

#[test]
fn a_guess_that_was_stored_before_its_predecessor_moves_no_other_number() {
    let store = Store::keeping_versions();
    store.put_version("first");
    store.backdate(store.put_unlabelled("slow"), 3000);
    store.put_version("third");
    let before = store.history();
    store.lose_catalog();
    store.recover();
    assert_eq!(store.history(), before);
}

#[test]
fn a_write_in_progress_does_not_get_the_number_of_a_removal_in_progress() {
    let store = Store::keeping_versions();
    store.put_version("removed");
    store.answer(Request::Version(VersionRequest::Remove { path: path(), version: Version::FIRST }));
    store.collect();
    store.put_version("second");
    store.backdate(store.put_unlabelled("at the same time"), 2000);
    store.lose_catalog();
    store.recover();
    assert_eq!((store.history()[0].clone(), store.history().len()), ((2, "second".into()), 2));
}

#[test]
fn a_retention_that_only_the_operator_knew_lasts_through_the_next_recovery() {
    let store = Store::default();
    let choices = Choices { least_retention: Some(Retention::Old(3)), ..Choices::default() };
    at_once(store.survey(false).unwrap().mend(choices, CatalogId::new(98))).unwrap();
    store.logged(Request::Bucket(BucketRequest::Create { bucket: changes::path().bucket }));
    store.lose_catalog();
    store.recover();
    assert_eq!(store.settings(Bucket::objects()).record.retention, Retention::Old(3));

    let mut copied = store.settings(Bucket::objects());
    copied.values.insert("plain-interface-key".parse().unwrap(), "required".parse().unwrap());
    store.lose_catalog();
    let (series, buckets) = ("0000000000000001".parse().unwrap(), vec![copied.clone()]);
    mend(
        at_once(store.begin(false).unwrap().survey(SettingsSource::Copy { series, keys: Vec::new(), buckets }))
            .unwrap(),
    );
    assert_eq!(store.settings(Bucket::objects()), copied, "a copy of the settings knows more");
}

#[test]
fn a_failed_write_does_not_get_the_number_of_one_in_progress() {
    let store = Store::keeping_versions();
    store.set_back(|| _ = store.put_unlabelled("failed"));
    store.put_unlabelled("in progress");
    store.put_version("second");
    store.backdate(store.found(path()).record.blob, 2000);
    store.lose_catalog();
    store.recover();
    assert!(!store.history().contains(&(1, "failed".into())), "{:?}", store.history());
}

proptest::proptest! {
    /// Each version has a label or not, and is removed or not.
    #[test]
    fn no_number_goes_to_other_bytes(plan in proptest::collection::vec(proptest::prelude::any::<(bool, bool)>(), 1..7)) {
        let store = Store::keeping_versions();
        for (number, (has_label, _)) in (1_u64..).zip(&plan) {
            let content = alloc::format!("{number}");
            if *has_label { _ = store.put_version(&content) } else { _ = store.put_unlabelled(&content) }
        }
        (1..).zip(&plan).filter(|(_, (_, is_removed))| *is_removed).for_each(|(number, _)| store.remove(number));
        let before = store.history();
        store.lose_catalog();
        store.recover();
        let after = store.history();
        proptest::prop_assert_eq!(after.len(), before.len());
        for ((was, content), (is, recovered)) in before.iter().zip(&after) {
            let has_label = plan[usize::try_from(*was).unwrap() - 1].0;
            proptest::prop_assert_eq!(content, recovered);
            proptest::prop_assert!(is == was || (!has_label && *is > plan.len() as u64), "{was} has become {is}");
        }
        proptest::prop_assert!(store.put(path(), "next".into()).number() > plan.len() as u64);
    }
}
