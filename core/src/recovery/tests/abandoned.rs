//! Batches of the log that reach a disk only after a recovery has given up the writes that they tell of.

use proptest::prelude::*;

use super::*;
use crate::catalog::history::HistoryRequest;
use crate::object::{CommitProof, Retention};

const DAY: Duration = Duration::from_secs(86_400);

/// What was on its way to the disks when the catalog was lost.
struct Delayed {
    batches: Vec<BlobId>,
    writes: Vec<BlobId>,
}

#[derive(Debug, Clone, Copy)]
enum Kind {
    Unversioned,
    KeepsOneOldVersion,
    Versioned,
    Suspended,
}

#[derive(Debug, Clone, Copy)]
enum Write {
    Put,
    /// A PUT instead, if there is no object.
    Delete,
}

impl Store {
    fn of_kind(kind: Kind, has_window: bool) -> Self {
        let store = Self { writes_need_labels: true, ..Self::with_bucket() };
        let versioning = |versioning| BucketRequest::SetVersioning { bucket: bucket(), versioning };
        let retention = |old| BucketRequest::SetRetention { bucket: bucket(), retention: Retention::Old(old) };
        store.logged(Request::Bucket(match kind {
            Kind::Unversioned => retention(0),
            Kind::KeepsOneOldVersion => retention(1),
            Kind::Versioned => versioning(Versioning::Enabled),
            Kind::Suspended => versioning(Versioning::Suspended),
        }));
        if has_window {
            store.logged(HistoryRequest::SetWindow { bucket: bucket(), length: DAY, at_once: false }.into());
        }
        store
    }

    fn write(&self, write: Write) -> Version {
        let has_object = self.versions_of(path()).first().is_some_and(|record| record.stored().is_some());
        match write {
            Write::Delete if has_object => self.commit(path(), State::Tombstone, String::new(), Conditions::default()),
            Write::Put | Write::Delete => self.put(path(), "body".into()),
        }
    }

    fn log_marks(&self) {
        self.logged(Request::Bucket(BucketRequest::List));
    }

    /// Makes these changes, logs them, and loses the catalog. The disks lack the batches and the labels that result.
    /// The last write was stored `commit_delay` before its commit.
    fn lose_catalog_during(&self, commit_delay: Duration, changes: impl FnOnce()) -> Delayed {
        let earlier: BTreeSet<BlobId> = self.blobs.lock().unwrap().keys().copied().collect();
        changes();
        self.log_marks();
        self.lose_catalog();
        let mut delayed = Delayed { batches: Vec::new(), writes: Vec::new() };
        let mut on_disks = self.converted.lock().unwrap();
        for (blob, (copy, _)) in self.blobs.lock().unwrap().iter_mut().filter(|(blob, _)| !earlier.contains(blob)) {
            if is_log(&copy.description.path) {
                copy.label = None;
                on_disks.insert(*blob, Vec::new());
                delayed.batches.push(*blob);
            } else {
                copy.stored = WallTime::from_millis(copy.stored.as_millis() - commit_delay.as_secs() * 1000);
                on_disks.insert(*blob, vec![FoundCopy { label: None, ..copy.clone() }]);
                delayed.writes.push(*blob);
            }
        }
        delayed
    }

    fn let_arrive(&self, blobs: &[BlobId]) {
        self.converted.lock().unwrap().retain(|blob, _| !blobs.contains(blob));
    }

    /// Recovers, and then logs what the recovery has marked, as the first server does that uses the catalog.
    fn recover_and_log(&self) {
        self.recover();
        self.log_marks();
    }

    /// A recovery abandons this write. Then the lost catalog turns up, and is recovered or accepted. Returns the versions that it has.
    fn abandon_and_go_back(&self, write: Write, commit_delay: Duration, is_accepted: bool) -> Vec<VersionRecord> {
        let mut lost_catalog = Catalog::new();
        let mut versions = Vec::new();
        let delayed = self.lose_catalog_during(commit_delay, || {
            self.write(write);
            lost_catalog = self.catalog.lock().unwrap().0.clone();
            versions = self.versions_of(path());
        });
        self.recover_and_log();

        self.catalog.lock().unwrap().0 = lost_catalog;
        if is_accepted {
            self.accept();
        } else {
            self.recover();
        }
        self.log_marks();
        // The recovery or the next copy check sends the missing label.
        self.let_arrive(&delayed.writes);
        versions
    }

    /// A recovery abandons a PUT. Returns the lost catalog, which has it.
    fn abandon_put(&self) -> Catalog {
        let mut lost_catalog = Catalog::new();
        self.lose_catalog_during(Duration::ZERO, || {
            self.write(Write::Put);
            lost_catalog = self.catalog.lock().unwrap().0.clone();
        });
        self.recover_and_log();
        lost_catalog
    }

    /// The checkpoint in between logs the skipped number again while the version is only kept.
    fn remove_and_undo(&self, version: Version) {
        let (before_removal, _) = self.histories();
        self.logged(Request::Version(VersionRequest::Remove { path: path(), version }));
        self.make_checkpoint();
        self.undo(before_removal, None);
    }

    /// Replaces all batches by one that has every subject.
    pub(super) fn make_checkpoint(&self) {
        self.make_checkpoint_with(|_| true);
    }

    /// The same, without the entries that the log no longer needs.
    pub(super) fn forget_expired_entries(&self) {
        let (now, _) = self.histories();
        self.make_checkpoint_with(|entry| !entry.has_expired(now, &BTreeSet::from([bucket()])));
    }

    fn make_checkpoint_with(&self, is_kept: impl Fn(&changes::Entry) -> bool) {
        let mut page = self.fetch(query::all_changes(None, usize::MAX));
        page.changes.retain(|change| change.subject != Subject::All);
        let mut entries = at_once(changes::entries_of(&page, &Io::new(self))).unwrap();
        entries.retain(is_kept);
        for (blob, _) in self.blobs.lock().unwrap().iter().filter(|(_, (copy, _))| is_log(&copy.description.path)) {
            self.converted.lock().unwrap().insert(*blob, Vec::new());
        }
        self.put(changes::path(), Batch { series: None, entries }.to_string());
    }

    fn kept_versions(&self) -> u64 {
        let (_, histories) = self.fetch(query::history::describe()).unwrap();
        histories.iter().map(|history| history.kept.versions).sum()
    }
}

fn any_kind() -> impl Strategy<Value = Kind> {
    prop::sample::select(vec![Kind::Unversioned, Kind::KeepsOneOldVersion, Kind::Versioned, Kind::Suspended])
}

fn any_writes() -> impl Strategy<Value = Vec<Write>> {
    prop::collection::vec(prop::sample::select(vec![Write::Put, Write::Put, Write::Delete]), 1..4)
}

proptest! {
    #![proptest_config(crate::base::slow_tests::slow_cases(256))]

    #[test]
    fn nothing_that_arrives_late_about_abandoned_writes_changes_a_later_recovery(
        (kind, has_window) in (any_kind(), any::<bool>()),
        (acknowledged, abandoned) in (any_writes(), any_writes()),
        removes_a_version: bool,
        commit_delay in 0..2_u64,
        (batch_arrives, labels_arrive) in (prop::bool::weighted(0.8), any::<bool>()),
        loses_catalog in prop::collection::vec(any::<bool>(), 1..4),
    ) {
        let store = Store::of_kind(kind, has_window);
        let mut last_acknowledged = Version::FIRST;
        for write in acknowledged {
            last_acknowledged = store.write(write);
            store.log_marks();
        }
        let (versions, kept) = (store.versions_of(path()), store.kept_versions());
        let delayed = store.lose_catalog_during(Duration::from_secs(commit_delay), || {
            abandoned.iter().for_each(|write| _ = store.write(*write));
            if removes_a_version {
                store.answer(Request::Version(VersionRequest::Remove { path: path(), version: last_acknowledged }));
            }
        });
        store.recover_and_log();
        prop_assert_eq!((store.versions_of(path()), store.kept_versions()), (versions.clone(), kept));

        if batch_arrives {
            store.let_arrive(&delayed.batches);
        }
        if labels_arrive {
            store.let_arrive(&delayed.writes);
        }
        for is_lost in loses_catalog {
            if is_lost {
                store.lose_catalog();
            }
            store.recover_and_log();
            prop_assert_eq!((store.versions_of(path()), store.kept_versions()), (versions.clone(), kept));
        }
    }

    /// The lost catalog may turn up again, and it has dropped what the write has replaced.
    #[test]
    fn an_abandoned_write_returns_with_a_catalog_that_has_it(
        (kind, has_window) in (any_kind(), any::<bool>()),
        (acknowledged, abandoned) in (any_writes(), prop::sample::select(vec![Write::Put, Write::Delete])),
        commit_delay in 0..2_u64,
        is_accepted: bool,
    ) {
        let store = Store::of_kind(kind, has_window);
        for write in acknowledged {
            store.write(write);
            store.log_marks();
        }
        let versions = store.abandon_and_go_back(abandoned, Duration::from_secs(commit_delay), is_accepted);
        prop_assert_eq!(&store.versions_of(path()), &versions);
        store.lose_catalog();
        store.recover();
        prop_assert_eq!(&store.versions_of(path()), &versions);
    }
}

#[test]
fn an_upload_stays_open_if_its_completion_was_abandoned() {
    let store = Store::of_kind(Kind::Unversioned, false);
    let id = UploadId::new(&"1".repeat(48)).unwrap();
    let (begun, metadata) = (WallTime::EPOCH, Metadata::default());
    let record =
        UploadRecord { id: id.clone(), path: path(), begun, bucket_created: None, content_type: None, metadata };
    store.logged(UploadRequest::Begin(record.into()).into());
    let open = store.fetch(query::upload(id.clone()));
    let delayed = store.lose_catalog_during(Duration::ZERO, || {
        store.put_with(path(), "body".into(), &format!(" s3-completed={}", id.as_str()));
    });
    store.recover_and_log();

    store.let_arrive(&delayed.batches);
    store.lose_catalog();
    store.recover();
    assert_eq!((store.fetch(query::upload(id)), store.versions_of(path())), (open, vec![]));
}

/// The entry about the removal names the bucket's highest number, which lies among those that the recovery skips.
#[test]
fn an_acknowledged_removal_holds_beside_an_abandoned_write() {
    let store = Store::of_kind(Kind::Versioned, true);
    let [first, _] = [(); 2].map(|()| store.write(Write::Put));
    store.answer(RunRequest::SkipNumbers { bucket: bucket(), last: Version::new(1000).unwrap() }.into());
    store.logged(Request::Version(VersionRequest::Remove { path: path(), version: first }));
    let versions = store.versions_of(path());
    store.lose_catalog_during(Duration::ZERO, || _ = store.write(Write::Put));
    for _ in 0..2 {
        store.recover_and_log();
        assert_eq!(store.versions_of(path()), versions);
        store.lose_catalog();
    }
}

#[test]
fn a_removal_counts_after_an_abandoned_write_has_returned() {
    for is_accepted in [false, true] {
        let store = Store::of_kind(Kind::Versioned, false);
        let first = store.write(Write::Put);
        store.abandon_and_go_back(Write::Put, Duration::ZERO, is_accepted);
        store.logged(Request::Version(VersionRequest::Remove { path: path(), version: first }));
        let versions = store.versions_of(path());
        assert_eq!(versions.len(), 1);
        store.lose_catalog();
        store.recover();
        assert_eq!(store.versions_of(path()), versions);
    }
}

#[test]
fn an_undo_to_an_abandoned_write_that_has_returned_holds() {
    let store = Store::of_kind(Kind::Unversioned, true);
    store.write(Write::Put);
    let versions = store.abandon_and_go_back(Write::Put, Duration::ZERO, false);
    let (before_overwrite, _) = store.fetch(query::history::describe()).unwrap();
    store.write(Write::Put);
    store.make_checkpoint();
    store.undo(before_overwrite, None);
    assert_eq!(store.versions_of(path()), versions);
    store.lose_catalog();
    store.recover();
    assert_eq!(store.versions_of(path()), versions);
}

#[test]
fn a_late_batch_is_recognized_by_the_manifest_of_an_abandoned_write() {
    let store = Store::of_kind(Kind::Unversioned, true);
    store.write(Write::Put);
    let versions = store.versions_of(path());
    let delayed = store.lose_catalog_during(Duration::ZERO, || {
        store.write(Write::Put);
        store.share();
    });
    store.recover_and_log();

    store.let_arrive(&delayed.batches);
    for _ in 0..2 {
        store.lose_catalog();
        store.recover_and_log();
        assert_eq!(store.versions_of(path()), versions);
    }
}

/// Its label does not prove the commit of an imported delete marker. So a recovery can follow an entry, and give up that write.
#[test]
fn an_entry_that_the_first_recovery_has_followed_counts_in_the_next() {
    let store = Store::of_kind(Kind::Versioned, false);
    let [first, _] = [(); 2].map(|()| store.write(Write::Put));
    store.answer(Request::Version(VersionRequest::Remove { path: path(), version: first }));
    let versions = store.versions_of(path());
    while store.next_blob_with_proof().commit_proof() != Some(CommitProof::LogEntry) {
        store.put(ObjectPath { bucket: bucket(), key: "other".parse().unwrap() }, String::new());
    }
    store.write(Write::Delete);
    store.log_marks();
    for _ in 0..2 {
        store.lose_catalog();
        store.recover_and_log();
        assert_eq!(store.versions_of(path()), versions);
    }
}

#[test]
fn an_undo_of_the_removal_of_a_returned_write_holds() {
    for is_accepted in [false, true] {
        let store = Store::of_kind(Kind::Versioned, true);
        store.write(Write::Put);
        let versions = store.abandon_and_go_back(Write::Put, Duration::ZERO, is_accepted);
        store.remove_and_undo(versions[0].version);
        assert_eq!(store.versions_of(path()), versions);
        store.lose_catalog();
        store.recover();
        assert_eq!(store.versions_of(path()), versions);
    }
}

#[test]
fn the_tags_of_a_returned_write_hold_after_an_undo_has_made_it_an_old_version() {
    for is_accepted in [false, true] {
        let store = Store::of_kind(Kind::Versioned, true);
        store.write(Write::Put);
        let version = store.abandon_and_go_back(Write::Put, Duration::ZERO, is_accepted)[0].version;
        store.write(Write::Put);
        store.remove_and_undo(version);
        let value = Some("a=1".into());
        store.logged(Request::Version(VersionRequest::ChangeProperty { path: path(), version, name: TAGGING, value }));
        let versions = store.versions_of(path());
        assert_eq!(versions[1].property(TAGGING), Some("a=1"));
        store.lose_catalog();
        store.recover();
        assert_eq!(store.versions_of(path()), versions);
    }
}

/// A skipped number that the accepted catalog logs would say that nothing lies between its own versions and that number.
#[test]
fn a_recovery_brings_back_what_an_accepted_backup_lacks_beside_an_abandoned_write() {
    for was_recovered_first in [false, true] {
        let store = Store::of_kind(Kind::Versioned, false);
        store.write(Write::Put);
        let mut versions = Vec::new();
        store.set_back(|| {
            store.write(Write::Put);
            versions = store.versions_of(path());
            store.lose_catalog_during(Duration::ZERO, || _ = store.write(Write::Put));
            if was_recovered_first {
                store.recover_and_log();
            }
        });
        store.accept();
        store.log_marks();
        store.recover();
        assert_eq!(store.versions_of(path()), versions);
    }
}

#[test]
fn accepting_a_catalog_with_an_abandoned_write_can_be_interrupted_and_repeated() {
    for (kind, has_window) in [(Kind::Unversioned, false), (Kind::Unversioned, true), (Kind::Versioned, true)] {
        for requests in 0.. {
            let store = Store::of_kind(kind, has_window);
            store.write(Write::Put);
            let lost_catalog = store.abandon_put();
            store.catalog.lock().unwrap().0 = lost_catalog;
            let (versions, kept) = (store.versions_of(path()), store.kept_versions());
            let survey = store.survey(false).unwrap();
            *store.requests_left.lock().unwrap() = Some(requests);
            let has_finished = at_once(survey.accept(CatalogId::new(97))).is_ok();
            *store.requests_left.lock().unwrap() = None;
            let is_stale = || store.fetch(query::catalog_status()).is_stale;
            assert!(store.versions_of(path()) == versions || is_stale(), "after {requests} requests");
            assert!(!(has_finished && is_stale()));
            store.accept();
            assert_eq!(
                (store.versions_of(path()), store.kept_versions()),
                (versions, kept),
                "after {requests} requests"
            );
            if has_finished {
                break;
            }
        }
    }
}

#[test]
fn an_accepted_catalog_skips_no_numbers_of_other_keys() {
    let store = Store::of_kind(Kind::Versioned, false);
    let other = || ObjectPath { bucket: bucket(), key: "other".parse().unwrap() };
    store.put(other(), "first".into());
    let lost_catalog = store.abandon_put();
    store.put(other(), "given up".into());
    store.catalog.lock().unwrap().0 = lost_catalog;
    store.accept();
    store.log_marks();
    let version = store.put(other(), "removed".into());
    store.logged(Request::Version(VersionRequest::Remove { path: other(), version }));
    store.recover();
    assert_eq!(store.versions_of(other()).len(), 2);
}

#[test]
fn a_write_stays_abandoned_when_an_accepted_backup_from_before_it_takes_another() {
    let store = Store::of_kind(Kind::Versioned, false);
    store.write(Write::Put);
    store.set_back(|| {
        let delayed = store.lose_catalog_during(Duration::ZERO, || _ = store.write(Write::Put));
        store.recover_and_log();
        store.let_arrive(&delayed.writes);
    });
    store.accept();
    store.write(Write::Put);
    let versions = store.versions_of(path());
    store.make_checkpoint();
    store.lose_catalog();
    store.recover();
    assert_eq!(store.versions_of(path()), versions);
}

#[test]
fn a_write_stays_abandoned_after_a_backup_from_before_it_was_accepted() {
    let store = Store::of_kind(Kind::Unversioned, false);
    store.write(Write::Put);
    let versions = store.versions_of(path());
    store.set_back(|| {
        let delayed = store.lose_catalog_during(Duration::ZERO, || _ = store.write(Write::Put));
        store.recover_and_log();
        store.let_arrive(&delayed.writes);
    });
    store.accept();
    store.make_checkpoint();
    store.lose_catalog();
    store.recover();
    assert_eq!(store.versions_of(path()), versions);
}
