//! What operators do around a recovery. The simulator checks recoveries of whole runs.

mod abandoned;
mod displaced;
mod guesses;
mod history;
mod limits;
mod old_disks;
mod origins;
mod parts;
mod shards;
mod sharing;

use alloc::string::ToString as _;
use alloc::vec;
use core::ops::Bound;
use core::task::{Context, Poll, Waker};
use std::sync::Mutex;

use proptest::prelude::*;

use super::*;
use crate::auth::access_key::{Access, SecretKey};
use crate::base::checksum::Checksum;
use crate::base::id::OperationIds;
use crate::catalog::changes::{self, Batch, Subject};
use crate::catalog::interface::{
    Answer, BucketAnswer, BucketRequest, ChangeLogRequest, Commit, Request, VersionAnswer, VersionRequest,
};
use crate::catalog::model::Catalog;
use crate::catalog::runs::{BlobRange, RunAnswer, RunRequest};
use crate::catalog::stale::CatalogId;
use crate::catalog::uploads::id::UploadId;
use crate::catalog::{CatalogAnswer, CatalogRequest};
use crate::catalog::{
    Found, KeyAnswer, KeyRequest, Lock, LockChange, LockRequest, State, Stored, UploadRecord, UploadRequest, Versioning,
};
use crate::http::conditions::Conditions;
use crate::object::{Described, Description, Metadata, VersionLabel};
use crate::s3::access::{BucketPolicy, is_public};
use crate::s3::call::BucketSetting;
use crate::s3::kept::{ACL, TAGGING};

/// A catalog whose copies are on one data server. Its clock goes on by a second with each request.
#[derive(Default)]
struct Store {
    catalog: Mutex<(Catalog, u64)>,
    blobs: Mutex<BTreeMap<BlobId, (FoundCopy, String)>>,
    lines: Mutex<BTreeMap<String, String>>,
    /// What the data servers hold of these blobs in the place of their copies.
    converted: Mutex<BTreeMap<BlobId, Vec<FoundCopy>>>,
    without_copy: Mutex<Vec<ObjectPath>>,
    /// The labels that a recovery has sent to the data servers.
    labels: Mutex<Vec<CommittedBlob>>,
    /// The catalog fails a recovery after so many more requests.
    requests_left: Mutex<Option<usize>>,
    /// Whether new blobs have the IDs of this release, for which a recovery demands a label.
    writes_need_labels: bool,
}

fn server() -> ServerAddress {
    "10.0.0.1:22345".parse().unwrap()
}

fn bucket() -> Bucket {
    "photos".parse().unwrap()
}

fn path() -> ObjectPath {
    ObjectPath { bucket: bucket(), key: "a".parse().unwrap() }
}

fn at_once<T>(future: impl Future<Output = T>) -> T {
    let Poll::Ready(output) = core::pin::pin!(future).poll(&mut Context::from_waker(Waker::noop())) else { panic!() };
    output
}

impl Store {
    fn with_bucket() -> Self {
        let store = Self::default();
        store.answer(Request::Bucket(BucketRequest::Create { bucket: changes::path().bucket }));
        store.logged(Request::Bucket(BucketRequest::Create { bucket: bucket() }));
        store
    }

    fn answer(&self, request: Request) -> Answer {
        let (catalog, millis) = &mut *self.catalog.lock().unwrap();
        *millis += 1000;
        catalog.execute(WallTime::from_millis(*millis), &request)
    }

    fn put(&self, path: ObjectPath, content: String) -> Version {
        self.put_with(path, content, "")
    }

    /// Each of the properties begins with a space.
    fn put_with(&self, path: ObjectPath, content: String, properties: &str) -> Version {
        self.put_if(path, content, properties, Conditions::default())
    }

    fn put_if(&self, path: ObjectPath, content: String, properties: &str, conditions: Conditions) -> Version {
        let record = self.settings(path.bucket.clone()).record;
        // The hidden buckets of a recovered catalog have no creation time.
        let created =
            record.created.map(|created| format!("bucket-created={}", created.as_millis())).unwrap_or_default();
        let properties: crate::object::Properties = (created + properties).trim().parse().unwrap();
        let mark = record.rules().for_origin(properties.origin().as_ref()).mark();
        let metadata = Metadata::default().with_properties(properties.with_versioning(mark));
        let stored = Stored::of_blob(content.len() as u64, Checksum::new([1; 32]), None, metadata);
        self.commit(path, State::Object(stored), content, conditions)
    }

    fn next_blob_with_proof(&self) -> BlobId {
        let count = self.blobs.lock().unwrap().len() as u64;
        BlobId::numbered(Incarnation::new(7), crate::object::CommitProof::FIRST_NUMBER + count)
    }

    fn commit(&self, path: ObjectPath, state: State, content: String, mut conditions: Conditions) -> Version {
        let with_proof = self.next_blob_with_proof();
        let (mut blobs, mut ids) = (self.blobs.lock().unwrap(), OperationIds::new(Incarnation::new(7)));
        let blob = if self.writes_need_labels {
            with_proof
        } else {
            core::iter::repeat_with(|| BlobId::of_upload(ids.fresh())).nth(blobs.len()).unwrap()
        };
        let (size_bytes, checksum) = (content.len() as u64, Checksum::new([1; 32]));
        let what = match &state {
            State::Object(stored) => Described::Object { content_type: None, metadata: stored.metadata.clone() },
            State::Tombstone => Described::Tombstone,
        };
        let options = conditions.take_commit_options();
        let commit = Commit { path: path.clone(), blob, state, holders: vec![server()], conditions, options };
        let Answer::Version(VersionAnswer::Written(written)) =
            self.answer(Request::Version(VersionRequest::CommitMarker(commit)))
        else {
            panic!()
        };
        let (version, stored, description) = (written.version, written.written.unwrap(), Description { path, what });
        let label = Some(VersionLabel { version, written: stored });
        blobs.insert(
            blob,
            (FoundCopy { on: server(), blob, size_bytes, checksum, description, label, stored }, content),
        );
        version
    }

    /// Carries out the request, and stores what is marked as a batch.
    fn logged(&self, request: Request) {
        self.logged_as(request, None);
    }

    /// With a subject, the batch names that one, as before schema 8.
    fn logged_as(&self, request: Request, subject: Option<Subject>) {
        self.answer(request);
        let marked = ChangeLogRequest::List { only_marked: true, after: None, limit: PAGE };
        let Answer::ChangeLog(page) = self.answer(Request::ChangeLog(marked)) else { panic!() };
        let mut entries = at_once(changes::entries_of(&page, &Io::new(self))).unwrap();
        if let Some(subject) = subject {
            assert_eq!(entries.len(), 1);
            entries[0].change.subject = subject;
        }
        self.put(changes::path(), Batch { series: None, entries }.to_string());
        self.answer(Request::ChangeLog(ChangeLogRequest::Logged(page.changes)));
    }

    /// Takes a backup, calls `later`, and restores the backup.
    fn set_back(&self, later: impl FnOnce()) {
        let backup = self.catalog.lock().unwrap().0.clone();
        later();
        self.catalog.lock().unwrap().0 = backup;
    }

    /// Removes the garbage of the catalog from the data servers.
    fn collect(&self) {
        let garbage = at_once(Io::new(self).fetch(query::garbage(None, PAGE))).unwrap();
        self.converted.lock().unwrap().extend(garbage.into_iter().map(|garbage| (garbage.blob, Vec::new())));
    }

    /// Latest first.
    fn versions_of(&self, path: ObjectPath) -> Vec<VersionRecord> {
        at_once(Io::new(self).fetch(query::versions(path, None, 9))).unwrap()
    }

    fn lose_catalog(&self) {
        self.catalog.lock().unwrap().0 = Catalog::new();
    }

    fn begin(&self, skips_damaged_log: bool) -> Result<Recovery<'_>, RecoveryError> {
        let read = (1..=6).map(|number| format!("10.0.0.{number}:22345").parse().unwrap()).collect();
        self.lines.lock().unwrap().clear();
        let mut recovery = at_once(Recovery::begin(self, Options { skips_damaged_log, ..Options::new(read) }))?;
        for (blob, (copy, _)) in &*self.blobs.lock().unwrap() {
            let found = self.converted.lock().unwrap().get(blob).cloned().unwrap_or_else(|| vec![copy.clone()]);
            found.into_iter().try_for_each(|copy| recovery.add(copy))?;
        }
        Ok(recovery)
    }

    fn survey(&self, skips_damaged_log: bool) -> Result<Survey<'_>, RecoveryError> {
        at_once(self.begin(skips_damaged_log)?.survey(SettingsSource::Log))
    }

    fn recover(&self) {
        mend(self.survey(false).unwrap());
    }

    fn accept(&self) {
        at_once(self.survey(false).unwrap().accept(CatalogId::new(98))).unwrap();
    }

    fn settings(&self, bucket: Bucket) -> BucketSettings {
        let answer = self.answer(Request::Bucket(BucketRequest::Configuration { bucket }));
        let Answer::Bucket(BucketAnswer::Settings(Some(settings))) = answer else { panic!("{answer:?}") };
        settings
    }

    fn found(&self, path: ObjectPath) -> Found {
        at_once(Io::new(self).fetch(query::version(path, None))).unwrap().unwrap()
    }

    fn object(&self) -> Stored {
        let State::Object(stored) = self.found(path()).record.state else { panic!() };
        stored
    }
}

fn mend(survey: Survey<'_>) {
    at_once(survey.mend(Choices::default(), CatalogId::new(99))).unwrap();
}

impl Driver for Store {
    fn ask(&self, request: CatalogRequest) -> BoxFuture<'_, Result<CatalogAnswer, CatalogFailure>> {
        if let Request::ChangeLog(ChangeLogRequest::Adopt(changes)) = Request::from(request.clone()) {
            let subjects: BTreeSet<_> = changes.iter().map(|change| &change.subject).collect();
            assert_eq!(subjects.len(), changes.len(), "PostgreSQL refuses a subject that occurs twice: {changes:?}");
        }
        let outcome = match &mut *self.requests_left.lock().unwrap() {
            Some(0) => Err(CatalogFailure::Unavailable { reason: "it is interrupted".into() }),
            left => {
                *left = left.map(|left| left - 1);
                Ok(self.answer(request.into()).into())
            }
        };
        Box::pin(core::future::ready(outcome))
    }

    fn read(&self, blob: BlobId, _: Vec<ServerAddress>) -> BoxFuture<'_, Result<Vec<u8>, String>> {
        Box::pin(core::future::ready(Ok(self.blobs.lock().unwrap()[&blob].1.clone().into_bytes())))
    }

    fn open(&self, _: &str) -> Option<AccessKey> {
        None
    }

    fn keep(&self, name: &str, line: &str) -> Result<(), String> {
        self.lines.lock().unwrap().insert(name.into(), line.into());
        Ok(())
    }

    fn kept(&self, after: &str, limit: usize) -> Result<Vec<(String, String)>, String> {
        let lines = self.lines.lock().unwrap();
        let later = lines.range::<str, _>((Bound::Excluded(after), Bound::Unbounded)).take(limit);
        Ok(later.map(|(name, line)| (name.clone(), line.clone())).collect())
    }

    fn label(&self, _: ServerAddress, labels: Vec<CommittedBlob>) -> BoxFuture<'_, ()> {
        self.labels.lock().unwrap().extend(labels);
        Box::pin(core::future::ready(()))
    }

    fn report(&self, event: Event<'_>) {
        if let Event::WithoutCopy { path, .. } = event {
            self.without_copy.lock().unwrap().push(path.clone());
        }
    }
}

#[test]
fn a_bucket_whose_deletion_was_given_up_keeps_its_objects() {
    let store = Store::with_bucket();
    store.set_back(|| store.logged(Request::Bucket(BucketRequest::Delete { bucket: bucket() })));
    store.accept();
    store.put(path(), "later".into());
    store.recover();
    assert_eq!(store.object().size_bytes, 5);
}

#[test]
fn a_second_recovery_skips_numbers_for_the_same_uncommitted_blob() {
    let store = Store::with_bucket();
    let mut uncommitted = store.blobs.lock().unwrap().values().next().unwrap().0.clone();
    uncommitted.blob = BlobId::numbered(Incarnation::new(7), crate::object::CommitProof::FIRST_NUMBER);
    uncommitted.description = Description { path: path(), what: Described::Tombstone };
    uncommitted.label = None;
    store.blobs.lock().unwrap().insert(uncommitted.blob, (uncommitted, String::new()));
    store.recover();

    let mut removed = Version::FIRST;
    store.set_back(|| {
        removed = store.put(path(), "removed".into());
        store.logged(Request::Version(VersionRequest::Remove { path: path(), version: removed }));
        store.collect();
    });
    assert!(removed > Version::FIRST);
    store.recover();
    assert!(store.put(path(), "later".into()) > removed);
}

/// With such a lease, another run would declare blobs void that were committed after the backup.
#[test]
fn the_leases_in_a_restored_catalog_are_forgotten() {
    let renew = |store: &Store, ids| {
        let answer = store.answer(RunRequest::Renew { by: Incarnation::new(7), ids }.into());
        let Answer::Run(RunAnswer::Leases(leases)) = answer else { panic!("{answer:?}") };
        leases
    };
    let ids = Some(BlobRange::single(BlobId::numbered(Incarnation::new(7), 1)));
    for is_accepted in [false, true] {
        let store = Store::with_bucket();
        renew(&store, ids);
        store.set_back(|| _ = store.put(path(), "later".into()));
        assert_eq!(renew(&store, ids).len(), 1);
        if is_accepted {
            store.accept();
        } else {
            store.recover();
        }
        assert_eq!(renew(&store, None), []);
    }
}

#[test]
fn tags_that_an_earlier_release_has_stored_in_a_note_are_recovered() {
    let store = Store::with_bucket();
    store.put_with(path(), "body".into(), &format!(" {TAGGING}=uploaded"));
    let note = crate::catalog::tagging::note_path(store.found(path()).record.blob).unwrap();
    store.answer(Request::Bucket(BucketRequest::Create { bucket: note.bucket.clone() }));
    store.put_with(note, String::new(), &format!(" {}=1 {TAGGING}=changed", crate::object::Properties::RETAGGED));
    store.lose_catalog();
    store.recover();
    assert_eq!(store.object().metadata.properties().get(TAGGING), Some("changed"));
}

#[test]
fn closing_a_bucket_in_a_stale_catalog_holds_and_undoes_nothing() {
    let store = Store::with_bucket();
    let name = || BucketSetting::Policy.name().parse().unwrap();
    let value = BucketPolicy::public_read(&bucket()).parse().ok();
    store.logged(Request::Bucket(BucketRequest::SetSetting { bucket: bucket(), name: name(), value }));
    assert!(is_public(&store.settings(bucket())));
    store.set_back(|| {
        store
            .logged(Request::Bucket(BucketRequest::SetVersioning { bucket: bucket(), versioning: Versioning::Enabled }))
    });
    store.answer(Request::Bucket(BucketRequest::SetSetting { bucket: bucket(), name: name(), value: None }));
    store.recover();
    let settings = store.settings(bucket());
    assert_eq!((is_public(&settings), settings.record.rules().mark()), (false, Some(Versioning::Enabled)));
}

#[test]
fn an_acl_that_is_changed_in_a_stale_catalog_holds_and_undoes_no_tags() {
    let store = Store::with_bucket();
    let version = store.put(path(), "body".into());
    let change = |name, value: &str| {
        Request::Version(VersionRequest::ChangeProperty { path: path(), version, name, value: Some(value.into()) })
    };
    store.set_back(|| store.logged(change(TAGGING, "keep=yes")));
    store.answer(change(ACL, "private"));
    store.recover();
    let properties = store.object().metadata.properties().clone();
    assert_eq!((properties.get(ACL), properties.get(TAGGING)), (Some("private"), Some("keep=yes")));
}

#[test]
fn a_key_that_is_revoked_during_a_recovery_stays_revoked() {
    let store = Store::with_bucket();
    let key = AccessKey::new("lode".parse().unwrap(), SecretKey::new("a-secret".into()), String::new(), Access::FULL)
        .unwrap();
    let id = key.id.clone();
    store.set_back(|| store.logged(Request::AccessKey(KeyRequest::Add(key.clone()))));
    store.answer(Request::AccessKey(KeyRequest::Add(key)));
    let survey = store.survey(false).unwrap();
    store.answer(Request::AccessKey(KeyRequest::Enable { id, is_enabled: false }));
    mend(survey);
    let keys = store.answer(Request::AccessKey(KeyRequest::Read { only: None }));
    assert!(matches!(&keys, Answer::AccessKey(KeyAnswer::Keys(keys)) if !keys[0].is_enabled), "{keys:?}");
}

/// Two servers have each begun a series at the same moment, and the catalog has refused the second copy.
#[test]
fn a_refused_copy_of_the_settings_is_not_offered() {
    let store = Store { writes_need_labels: true, ..Store::with_bucket() };
    let write_copy = |series: Series| {
        let blob = store.next_blob_with_proof();
        let stored = Stored::of_blob(0, Checksum::new([1; 32]), None, series.metadata(None));
        store.commit(settings_copy::path(), State::Object(stored), String::new(), Conditions::default());
        blob
    };
    let remove_label = |blob| store.blobs.lock().unwrap().get_mut(&blob).unwrap().0.label = None;
    let offered = |recovery: Recovery<'_>| Vec::from_iter(recovery.later_settings().iter().map(|copy| copy.series));
    let accepted = write_copy(Series::new(1));
    let refused = write_copy(Series::new(2));
    remove_label(refused);
    store.lose_catalog();
    assert_eq!(offered(store.begin(false).unwrap()), [Series::new(1)]);

    let mut recovery = store.begin(false).unwrap();
    recovery.note_damaged_label(refused).unwrap();
    assert_eq!(offered(recovery), [Series::new(1), Series::new(2)], "a damaged label shows a commit");

    remove_label(accepted);
    assert_eq!(offered(store.begin(false).unwrap()), [Series::new(1), Series::new(2)], "either may be the right one");
}

#[test]
fn a_damaged_batch_stops_a_recovery_until_the_operator_gives_it_up() {
    let store = Store::with_bucket();
    store.set_back(|| {
        store.put(changes::path(), "damaged".into());
        store.put(path(), "body".into());
    });
    assert!(matches!(store.survey(false), Err(RecoveryError::Log { .. })));
    mend(store.survey(true).unwrap());
    assert_eq!(store.object().size_bytes, 4);
}

fn set(name: &str, value: Option<&str>) -> Request {
    let (name, value) = (name.parse().unwrap(), value.map(|value| value.parse().unwrap()));
    Request::Bucket(BucketRequest::SetSetting { bucket: bucket(), name, value })
}

fn lock(change: LockChange) -> Request {
    Request::Lock(LockRequest::Change { path: path(), version: Version::FIRST, change, bypasses: true })
}

fn retention(mode: &str, year: u32) -> LockChange {
    let until = format!("<RetainUntilDate>{year}-01-01T00:00:00Z</RetainUntilDate>");
    LockChange::read_retention(format!("<Retention><Mode>{mode}</Mode>{until}</Retention>").as_bytes()).unwrap()
}

fn any_changes() -> impl Strategy<Value = Vec<Request>> {
    use proptest::sample::select;
    let value = select(vec![None, Some("a=1"), Some("a=2")]);
    let change = prop_oneof![
        (select(vec!["cors", "tagging", "lifecycle"]), value.clone()).prop_map(|(name, value)| set(name, value)),
        (select(vec![ACL, TAGGING]), value).prop_map(|(name, value)| {
            Request::Version(VersionRequest::ChangeProperty {
                path: path(),
                version: Version::FIRST,
                name,
                value: value.map(Into::into),
            })
        }),
        any::<bool>().prop_map(|holds| lock(LockChange::LegalHold(holds))),
        (2030..2033_u32).prop_map(|year| lock(retention("GOVERNANCE", year))),
    ];
    proptest::collection::vec(change, 0..4)
}

proptest! {
    #![proptest_config(ProptestConfig::with_cases(64))]

    /// A catalog that is known to be stale cannot write the log. Before that, it does.
    #[test]
    fn changes_before_and_after_a_restore_hold_as_if_there_had_been_none(
        (first, lost, later) in (any_changes(), any_changes(), any_changes()),
        is_known_to_be_stale: bool,
    ) {
        let [store, undisturbed] = [(); 2].map(|()| Store::with_bucket());
        let state = |store: &Store| (store.settings(bucket()), store.object());
        let log = |store: &Store, changes: &[Request]| changes.iter().for_each(|one| store.logged(one.clone()));
        undisturbed.put(path(), "body".into());
        log(&undisturbed, &[&first[..], &lost, &later].concat());

        store.put(path(), "body".into());
        log(&store, &first);
        store.set_back(|| log(&store, &lost));
        if is_known_to_be_stale {
            later.into_iter().for_each(|change| _ = store.answer(change));
        } else {
            log(&store, &later);
        }
        store.recover();
        prop_assert_eq!(state(&store), state(&undisturbed));

        store.logged(Request::Bucket(BucketRequest::List));
        store.lose_catalog();
        store.recover();
        prop_assert_eq!(state(&store), state(&undisturbed));
    }
}

#[test]
fn a_restored_catalog_cannot_weaken_the_locks_that_it_lacks() {
    let store = Store::with_bucket();
    let versioning = |versioning| Request::Bucket(BucketRequest::SetVersioning { bucket: bucket(), versioning });
    store.logged(versioning(Versioning::Enabled));
    store.put(path(), "body".into());
    store.set_back(|| {
        store.logged(set("object-lock", Some("<ObjectLockConfiguration/>")));
        store.logged(lock(retention("COMPLIANCE", 2040)));
    });
    store.logged(lock(retention("GOVERNANCE", 2030)));
    store.logged(versioning(Versioning::Suspended));
    store.recover();
    let record = store.settings(bucket()).record;
    assert_eq!((record.lock.is_some(), record.rules().mode()), (true, Some(Versioning::Enabled)));
    assert_eq!(Lock::from_properties(store.object().metadata.properties()), retention("COMPLIANCE", 2040).new_lock());
}

#[test]
fn a_setting_of_a_deleted_bucket_does_not_reach_the_next_one_of_its_name() {
    let store = Store::with_bucket();
    store.set_back(|| {
        store.logged(Request::Bucket(BucketRequest::Delete { bucket: bucket() }));
        store.logged(Request::Bucket(BucketRequest::Create { bucket: bucket() }));
        store.logged(set("tagging", Some("new")));
    });
    store.logged(set("tagging", Some("old")));
    store.recover();
    assert_eq!(store.settings(bucket()).get("tagging"), Some("new"));
}

#[test]
fn a_policy_that_is_removed_during_a_recovery_stays_removed() {
    let store = Store::with_bucket();
    store.logged(set("policy", Some(&BucketPolicy::public_read(&bucket()))));
    let survey = store.survey(false).unwrap();
    store.answer(set("policy", None));
    mend(survey);
    assert!(!is_public(&store.settings(bucket())));
}

#[test]
fn a_bucket_that_is_closed_in_a_stale_catalog_is_not_opened_by_an_acl_that_it_lacks() {
    use crate::s3::acl::{Acl, CannedAcl, Ownership, User};
    let store = Store::with_bucket();
    store.set_back(|| {
        store.logged(set(BucketSetting::OwnershipControls.name(), Some(&Ownership::ObjectWriter.to_xml())));
        store.logged(set("acl", Some(&Acl::canned(CannedAcl::PublicRead, User::BucketOwner).to_string())));
        assert!(is_public(&store.settings(bucket())));
    });
    store.answer(set("policy", None));
    store.recover();
    assert!(!is_public(&store.settings(bucket())));
}

#[test]
fn the_removal_of_a_version_spares_an_earlier_one_that_had_its_number() {
    let store = Store::with_bucket();
    store.logged(Request::Bucket(BucketRequest::SetVersioning { bucket: bucket(), versioning: Versioning::Enabled }));
    store.set_back(|| (0..2).for_each(|_| _ = store.put(path(), "original".into())));
    for version in [(); 2].map(|()| store.put(path(), "again".into())) {
        store.logged(Request::Version(VersionRequest::Remove { path: path(), version }));
    }
    for _ in 0..2 {
        store.recover();
        assert_eq!((store.versions_of(path()).len(), store.object().size_bytes), (2, 8));
        store.lose_catalog();
    }
}

#[test]
fn the_upload_of_an_earlier_release_brings_its_bucket_back_only_if_nothing_else_tells_the_buckets() {
    for has_log in [true, false] {
        let store = if has_log { Store::with_bucket() } else { Store::default() };
        store.answer(Request::Bucket(BucketRequest::Create { bucket: Bucket::uploads() }));
        let marker = ObjectPath { bucket: Bucket::uploads(), key: "1".repeat(48).parse().unwrap() };
        store.put_with(marker, "films/a".into(), " s3-upload-bucket=7:films");
        store.lose_catalog();
        store.recover();
        let films = at_once(Io::new(&store).fetch(query::bucket_records("films".parse().ok()))).unwrap();
        assert_eq!(films.is_empty(), has_log);
    }
}

#[test]
fn the_answer_to_a_completed_upload_outlives_its_version_and_the_catalog() {
    let (store, id) = (Store::with_bucket(), UploadId::new(&"1".repeat(48)).unwrap());
    let (begun, metadata) = (WallTime::EPOCH, Metadata::default());
    let record =
        UploadRecord { id: id.clone(), path: path(), begun, bucket_created: None, content_type: None, metadata };
    let (row, mut completed) = (|| at_once(Io::new(&store).fetch(query::upload(id.clone()))).unwrap(), None);
    store.logged(UploadRequest::Begin(record.into()).into());
    store.set_back(|| {
        let version = store.put_with(path(), "body".into(), &format!(" s3-completed={}", id.as_str()));
        store.logged(Request::Version(VersionRequest::Remove { path: path(), version }));
        completed = row().filter(|row| row.completed.is_some());
    });
    for _ in 0..2 {
        store.recover();
        assert_eq!(&row().unwrap(), completed.as_ref().unwrap());
        store.lose_catalog();
    }
}

#[test]
fn an_entry_about_a_whole_bucket_replaces_earlier_ones_about_its_fields() {
    let store = Store::with_bucket();
    store.logged(set("tagging", Some("old")));
    store.set_back(|| store.logged_as(set("tagging", Some("new")), Some(Subject::Bucket(bucket()))));
    store.recover();
    assert_eq!(store.settings(bucket()).get("tagging"), Some("new"));
}

#[test]
fn a_restored_catalog_cannot_weaken_a_lock_that_an_earlier_release_has_logged() {
    let store = Store::with_bucket();
    store.logged(Request::Bucket(BucketRequest::SetVersioning { bucket: bucket(), versioning: Versioning::Enabled }));
    let whole = Subject::Version { path: path(), version: store.put(path(), "body".into()) };
    store.set_back(|| store.logged_as(lock(retention("COMPLIANCE", 2040)), Some(whole)));
    store.logged(lock(retention("GOVERNANCE", 2030)));
    store.recover();
    assert_eq!(Lock::from_properties(store.object().metadata.properties()), retention("COMPLIANCE", 2040).new_lock());
}
