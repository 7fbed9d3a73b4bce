//! Views, undos and expiry, with recoveries in between.

use proptest::prelude::*;

use super::*;
use crate::catalog::history::{Action, BucketId, History, HistoryRequest, Keys, MAX_TICK, Undo};
use crate::catalog::interface::{self, BucketRequest, VersionRequest};
use crate::catalog::listing::ListQuery;
use crate::catalog::query::{Query, history as ask};
use crate::object::event::{Cause, Source};
use crate::object::s3_properties::TAGGING;

const DAY: Duration = Duration::from_secs(86_400);

/// The length and the tags of each object. All lengths differ.
type Objects = BTreeMap<String, (u64, Option<String>)>;

fn key(name: char) -> ObjectPath {
    ObjectPath { bucket: bucket(), key: name.to_string().parse().unwrap() }
}

fn enable_versioning() -> interface::Request {
    interface::Request::Bucket(BucketRequest::SetVersioning { bucket: bucket(), versioning: Versioning::Enabled })
}

struct Destroyed {
    id: BucketId,
    before: WallTime,
}

impl Store {
    pub(super) fn with_window(length: Duration) -> Self {
        let store = Self::with_bucket();
        store.logged(HistoryRequest::SetWindow { bucket: bucket(), length, at_once: false }.into());
        store
    }

    pub(super) fn fetch<T>(&self, query: Query<T>) -> T {
        at_once(Io::new(self).fetch(query)).unwrap()
    }

    pub(super) fn histories(&self) -> (WallTime, Vec<History>) {
        self.fetch(ask::describe()).unwrap()
    }

    fn objects_in(&self, bucket: &Bucket) -> Objects {
        let (mut all, mut after) = (Objects::new(), None);
        loop {
            let query = ListQuery { bucket: bucket.clone(), prefix: String::new(), delimiter: None, after, limit: 1 };
            let page = self.fetch(query::list(query)).unwrap().page;
            for listed in page.objects {
                let record = self.found(ObjectPath { bucket: bucket.clone(), key: listed.key.clone() }).record;
                assert_eq!(record.version, listed.version);
                assert!(!self.converted.lock().unwrap().contains_key(&record.blob), "it was collected");
                all.insert(listed.key.as_str().into(), (listed.size_bytes, record.property(TAGGING).map(String::from)));
            }
            let Some(next) = page.next else { return all };
            after = Some(next);
        }
    }

    pub(super) fn delete(&self, path: ObjectPath) {
        if self.versions_of(path.clone()).first().is_some_and(|record| record.stored().is_some()) {
            self.commit(path, State::Tombstone, String::new(), Conditions::default());
        }
    }

    pub(super) fn undo(&self, to: WallTime, by: Option<&str>) -> Vec<Action> {
        self.undo_in(self.histories().1[0].id.clone(), to, by)
    }

    fn undo_in(&self, id: BucketId, to: WallTime, by: Option<&str>) -> Vec<Action> {
        let apply = Some((Cause::from_source(Source::Undo), u64::MAX));
        let undo =
            Undo { id, keys: Keys::Prefix(String::new()), to, by: by.map(String::from), after: None, limit: 9, apply };
        let keys = self.fetch(ask::undo(undo)).unwrap().keys;
        for one in &keys {
            let path = ObjectPath { bucket: bucket(), key: one.key.clone() };
            if let Action::Copy { from, .. } = &one.action {
                let tags = from.property(TAGGING).map(|tags| format!(" {TAGGING}={tags}")).unwrap_or_default();
                self.put_with(path, "x".repeat(from.stored().unwrap().size_bytes.try_into().unwrap()), &tags);
            } else if let Action::Mark { .. } = one.action {
                self.delete(path);
            }
        }
        self.logged(interface::Request::Bucket(BucketRequest::List));
        keys.into_iter().map(|one| one.action).collect()
    }

    fn create_with_window(&self) {
        self.logged(interface::Request::Bucket(BucketRequest::Create { bucket: bucket() }));
        self.logged(HistoryRequest::SetWindow { bucket: bucket(), length: DAY, at_once: false }.into());
    }

    /// Removes all versions of the key `a`, and then the bucket.
    fn destroy_bucket(&self) -> Destroyed {
        let id = BucketId::from_record(&self.settings(bucket()).record);
        let (before, _) = self.histories();
        for record in self.versions_of(key('a')) {
            self.logged(interface::Request::Version(VersionRequest::Remove {
                path: key('a'),
                version: record.version,
            }));
        }
        self.logged(interface::Request::Bucket(BucketRequest::Delete { bucket: bucket() }));
        Destroyed { id, before }
    }

    fn bring_back(&self, Destroyed { id, before }: Destroyed) {
        self.logged(HistoryRequest::Revive { id: id.clone(), instead: Vec::new() }.into());
        self.undo_in(id, before, None);
    }

    /// Servers run for so many ticks. Returns how many versions are kept then.
    pub(super) fn run_for(&self, ticks: u32) -> u64 {
        for _ in 0..ticks {
            self.fetch(ask::tick(self.fetch(ask::tick(Duration::ZERO)).unwrap() + MAX_TICK)).unwrap();
            self.histories()
                .1
                .into_iter()
                .for_each(|history| self.logged(HistoryRequest::Expire { id: history.id }.into()));
        }
        self.histories().1.iter().map(|history| history.kept.versions).sum()
    }
}

#[derive(Debug, Clone, Copy)]
enum Step {
    Put(char),
    Delete(char),
    /// The id of a version of `a`, and whether that is a delete marker.
    Import(&'static str, bool),
    Remove(char, usize),
    Tag(char),
    Versioning(Versioning),
    Undo(usize),
    DeleteBucket,
    Log,
    BackUp,
    Restore,
    Lose,
}

fn any_step() -> impl Strategy<Value = Step> {
    let key = || prop::char::range('a', 'c');
    prop_oneof![
        8 => key().prop_map(Step::Put),
        3 => key().prop_map(Step::Delete),
        4 => (prop::sample::select(&origins::IDS[..]), any::<bool>()).prop_map(|(id, is_marker)| Step::Import(id, is_marker)),
        3 => (key(), 0..2_usize).prop_map(|(key, which)| Step::Remove(key, which)),
        2 => key().prop_map(Step::Tag),
        1 => prop::sample::select(vec![Versioning::Enabled, Versioning::Suspended]).prop_map(Step::Versioning),
        4 => (0..99_usize).prop_map(Step::Undo),
        7 => prop::sample::select(vec![Step::DeleteBucket, Step::Log, Step::BackUp, Step::Restore, Step::Lose]),
    ]
}

proptest! {
    #![proptest_config(crate::base::slow_tests::slow_cases(256))]
    #[test]
    fn each_moment_can_be_seen_and_brought_back(steps in prop::collection::vec(any_step(), 1..30)) {
        let store = Store::with_window(DAY);
        let mut backup = store.catalog.lock().unwrap().0.clone();
        let (mut moments, mut recovered) = (vec![(store.histories().0, Objects::new())], WallTime::EPOCH);
        // A recovery loses older tags.
        let known = |mut all: Objects, has_tags: bool| {
            all.values_mut().for_each(|(_, tags)| _ = tags.take_if(|_| !has_tags));
            all
        };
        for (number, step) in steps.into_iter().enumerate() {
            let version_of = |name, which: usize| store.versions_of(key(name)).get(which).map(|record| record.version);
            match step {
                Step::Put(name) => _ = store.put(key(name), "x".repeat(number)),
                Step::Import(id, is_marker) => store.import(id, number, is_marker),
                Step::Delete(name) => {
                    store.delete(key(name));
                    if store.settings(bucket()).record.rules().replaces_null() {
                        store.logged(interface::Request::Bucket(BucketRequest::List));
                    }
                }
                Step::Remove(name, which) => if let Some(version) = version_of(name, which) {
                    store.logged(interface::Request::Version(VersionRequest::Remove { path: key(name), version }));
                },
                Step::Tag(name) => if let Some(version) = version_of(name, 0) {
                    let value = Some(number.to_string());
                    store.logged(interface::Request::Version(VersionRequest::ChangeProperty { path: key(name), version, name: TAGGING, value }));
                },
                Step::Versioning(versioning) => store.logged(interface::Request::Bucket(BucketRequest::SetVersioning { bucket: bucket(), versioning })),
                Step::Undo(which) => {
                    let (to, then) = moments[which % moments.len()].clone();
                    store.undo(to, None);
                    prop_assert_eq!(known(store.objects_in(&bucket()), to > recovered), known(then, to > recovered));
                }
                Step::DeleteBucket => {
                    for name in 'a'..='c' {
                        let has_versions = store.settings(bucket()).record.rules().mode().is_some();
                        store.delete(key(name));
                        while let Some(version) = version_of(name, 0).filter(|_| has_versions) {
                            store.answer(interface::Request::Version(VersionRequest::Remove { path: key(name), version }));
                        }
                    }
                    store.logged(interface::Request::Bucket(BucketRequest::Delete { bucket: bucket() }));
                    store.lose_catalog();
                    store.recover();
                    let (now, mut all) = store.histories();
                    recovered = now;
                    prop_assert_eq!(store.fetch(query::bucket_records(Some(bucket()))), []);
                    store.logged(HistoryRequest::Revive { id: all.remove(0).id, instead: Vec::new() }.into());
                }
                Step::Log => {
                    store.logged(interface::Request::Bucket(BucketRequest::List));
                    store.collect();
                }
                Step::BackUp => backup = store.catalog.lock().unwrap().0.clone(),
                Step::Restore | Step::Lose => {
                    store.catalog.lock().unwrap().0 = if matches!(step, Step::Lose) { Catalog::new() } else { backup.clone() };
                    store.recover();
                    recovered = store.histories().0;
                    prop_assert_eq!(&store.objects_in(&bucket()), &moments.last().unwrap().1);
                }
            }
            let ids = store.shown_ids();
            prop_assert_eq!(BTreeSet::from_iter(&ids).len(), ids.len(), "{:?}", ids);
            moments.push((store.histories().0, store.objects_in(&bucket())));
        }
        for (at, then) in moments {
            prop_assert_eq!(known(store.objects_in(&bucket().at(at)), at > recovered), known(then, at > recovered), "{:?}", at);
        }
    }
}

#[test]
fn a_window_passes_only_by_both_clocks_and_what_it_drops_stays_gone() {
    let store = Store::with_window(MAX_TICK * 20);
    let version = store.put(path(), "old".into());
    store.logged(interface::Request::Version(VersionRequest::Remove { path: path(), version }));
    store.logged(HistoryRequest::SetWindow { bucket: bucket(), length: Duration::ZERO, at_once: false }.into());
    store.catalog.lock().unwrap().1 += 1_000_000;
    assert_eq!(store.run_for(20), 1);
    assert_eq!(store.run_for(2), 0);
    assert_eq!(store.fetch(query::garbage(None, 9)).len(), 1);
    store.lose_catalog();
    store.recover();
    assert_eq!((store.histories().1, store.versions_of(path())), (vec![], vec![]));
}

#[test]
fn an_undo_of_one_author_spares_what_others_have_written() {
    let store = Store::with_window(DAY);
    let put = |name, length, user: &str| {
        let cause = Cause { source: Source::Request, user: user.into(), ..Cause::default() };
        store.put_if(key(name), "x".repeat(length), "", caused_by(cause));
    };
    let to = store.histories().0;
    for (name, length, user) in [('a', 1, "ann"), ('a', 2, "eve"), ('b', 3, "eve"), ('b', 4, "ann"), ('c', 5, "eve")] {
        put(name, length, user);
    }
    assert_eq!(store.undo(to, Some("eve")), [Action::Restore(1), Action::Overtaken, Action::Delete]);
    assert_eq!(store.undo(to, Some("eve")), [Action::Overtaken]);
    store.lose_catalog();
    store.recover();
    assert!(matches!(store.undo(to, Some("eve"))[..], [Action::Anonymous(_), ..]));
}

#[test]
fn the_pages_of_an_undo_name_each_changed_key_once() {
    let store = Store::with_window(DAY);
    let (to, histories) = store.histories();
    ('a'..='e').for_each(|name| _ = store.put(key(name), "new".into()));
    let (id, keys) = (histories[0].id.clone(), Keys::Prefix(String::new()));
    let mut undo = Undo { id, keys, to, by: None, after: None, limit: 2, apply: None };
    let mut named = String::new();
    loop {
        let page = store.fetch(ask::undo(undo.clone())).unwrap();
        named.extend(page.keys.iter().map(|one| one.key.as_str()));
        undo.after = page.next;
        if undo.after.is_none() {
            break;
        }
    }
    assert_eq!(named, "abcde");
}

#[test]
fn a_recovery_does_not_keep_what_was_overwritten_before_the_window_began() {
    let store = Store::with_bucket();
    store.put(path(), "before the window".into());
    store.put(path(), "kept".into());
    store.logged(HistoryRequest::SetWindow { bucket: bucket(), length: DAY, at_once: false }.into());
    store.put(path(), "live".into());
    store.lose_catalog();
    store.recover();
    assert_eq!(store.histories().1[0].kept.versions, 1);
}

#[test]
fn an_undo_does_not_delete_an_object_whose_past_was_purged() {
    let store = Store::with_window(DAY);
    ('a'..='b').for_each(|name| _ = store.put(key(name), "old".into()));
    let to = store.histories().0;
    ('a'..='b').for_each(|name| _ = store.put(key(name), "later".into()));
    let (until, mut all) = store.histories();
    store.logged(HistoryRequest::Purge { id: all.remove(0).id, prefix: "a".into(), until }.into());
    store.put(key('a'), "latest".into());
    store.lose_catalog();
    store.recover();
    assert_eq!(Vec::from_iter(store.objects_in(&bucket().at(to)).into_keys()), ["b"]);
    assert_eq!(store.undo(to, None), [Action::Purged, Action::Restore(3)]);
}

#[test]
fn a_slow_checkpoint_does_not_forget_the_request_of_a_later_purge() {
    let store = Store::with_window(DAY);
    let (until, all) = store.histories();
    let purge = || store.answer(HistoryRequest::Purge { id: all[0].id.clone(), prefix: String::new(), until }.into());
    let first_subject = || store.fetch(query::all_changes(None, 1)).changes;
    purge();
    let read_by_two_servers = first_subject();
    let end_checkpoint = interface::Request::ChangeLog(ChangeLogRequest::Forget(read_by_two_servers));
    store.answer(end_checkpoint.clone());
    purge();
    store.answer(end_checkpoint);
    assert_eq!(first_subject()[0].subject, Subject::All);
}

#[test]
fn dropped_versions_do_not_fill_the_time_between_a_deletion_and_the_next_write() {
    let store = Store::with_window(DAY);
    store.put(path(), "1".into());
    store.put(path(), "22".into());
    store.delete(path());
    let (until, mut all) = store.histories();
    store.put(path(), "333".into());
    store.collect();
    store.logged(HistoryRequest::Purge { id: all.remove(0).id, prefix: String::new(), until }.into());
    let later = store.histories().0;
    store.put(path(), "4444".into());
    store.lose_catalog();
    store.recover();
    assert_eq!([until, later].map(|at| store.objects_in(&bucket().at(at)).len()), [0, 1]);
}

#[test]
fn a_bucket_that_is_deleted_while_the_clock_is_behind_can_be_seen() {
    let store = Store::with_window(DAY);
    let version = store.put(path(), "old".into());
    let written = store.found(path()).record.written;
    store.catalog.lock().unwrap().1 = 0;
    store.answer(interface::Request::Version(VersionRequest::Remove { path: path(), version }));
    store.answer(interface::Request::Bucket(BucketRequest::Delete { bucket: bucket() }));
    assert_eq!(store.objects_in(&bucket().at(written)).len(), 1);
}

#[test]
fn a_lock_on_the_overwrite_does_not_keep_the_original_away() {
    let store = Store::with_window(DAY);
    store.put(path(), "old".into());
    let to = store.histories().0;
    let version = store.put(path(), "ransom".into());
    store.logged(interface::Request::Bucket(BucketRequest::SetVersioning {
        bucket: bucket(),
        versioning: Versioning::Enabled,
    }));
    store.logged(interface::Request::Lock(LockRequest::Change {
        path: path(),
        version,
        change: LockChange::LegalHold(true),
        bypasses: false,
    }));
    store.undo(to, None);
    store.lose_catalog();
    store.recover();
    assert_eq!((store.object().size_bytes, store.versions_of(path()).len()), (3, 3));
}

#[test]
fn the_removal_of_an_old_version_by_another_neither_stops_an_undo_nor_is_undone() {
    let store = Store::with_window(DAY);
    store.logged(interface::Request::Bucket(BucketRequest::SetVersioning {
        bucket: bucket(),
        versioning: Versioning::Enabled,
    }));
    let [version, _] = ["1", "22"].map(|content| store.put(path(), content.into()));
    let (to, cause) = (store.histories().0, Cause { user: "eve".into(), ..Cause::default() });
    store.commit(path(), State::Tombstone, String::new(), caused_by(cause));
    store.logged(interface::Request::Version(VersionRequest::Remove { path: path(), version }));
    assert_eq!((store.undo(to, Some("eve")), store.versions_of(path()).len()), (vec![Action::Restore(2)], 1));
}

#[test]
fn a_write_to_a_bucket_whose_return_is_not_logged_keeps_it_and_its_history() {
    let store = Store::with_window(DAY);
    store.put(key('a'), "old".into());
    let (before_deletion, _) = store.histories();
    store.delete(key('a'));
    store.logged(interface::Request::Bucket(BucketRequest::Delete { bucket: bucket() }));
    let (_, mut all) = store.histories();
    store.answer(HistoryRequest::Revive { id: all.remove(0).id, instead: Vec::new() }.into());
    store.put(key('b'), "new".into());
    store.lose_catalog();
    store.recover();
    assert!(store.objects_in(&bucket()).keys().eq(["b"]));
    assert!(store.objects_in(&bucket().at(before_deletion)).keys().eq(["a"]));
}

/// Brings a deleted bucket back just before the log reads its entry as a deleted bucket.
struct Reviving<'a> {
    store: &'a Store,
    id: BucketId,
}

impl changes::Source for Reviving<'_> {
    fn ask(&self, request: interface::Request) -> BoxFuture<'_, Result<interface::Answer, CatalogFailure>> {
        if request == ask::deleted_bucket(self.id.clone()).into_parts().0 {
            self.store.answer(HistoryRequest::Revive { id: self.id.clone(), instead: Vec::new() }.into());
        }
        Box::pin(core::future::ready(Ok(self.store.answer(request))))
    }

    fn seal(&self, _: AccessKey) -> BoxFuture<'_, Option<String>> {
        Box::pin(core::future::ready(None))
    }
}

#[test]
fn a_write_stays_if_its_bucket_has_returned_while_its_deletion_was_being_logged() {
    let store = Store::with_window(DAY);
    let id = BucketId::from_record(&store.settings(bucket()).record);
    store.answer(interface::Request::Bucket(BucketRequest::Delete { bucket: bucket() }));
    let page = store.fetch(query::unlogged_changes(None, PAGE));
    let entries = at_once(changes::entries_of(&page, &Reviving { store: &store, id })).unwrap();
    store.put(changes::path(), Batch { series: None, entries }.to_string());
    store.put(key('b'), "new".into());
    store.lose_catalog();
    store.recover();
    assert!(store.objects_in(&bucket()).keys().eq(["b"]));
}

#[test]
fn a_backup_does_not_set_back_the_settings_of_a_bucket_that_was_brought_back() {
    // An earlier bucket of the same name leaves the subjects of these fields in the catalog.
    let store = Store::with_bucket();
    store.logged(enable_versioning());
    store.logged(set("tagging", Some("earlier")));
    store.logged(interface::Request::Bucket(BucketRequest::Delete { bucket: bucket() }));
    store.create_with_window();
    store.set_back(|| {
        // These are logged together with the deletion, so their entries have no value. A checkpoint has the same effect.
        store.answer(enable_versioning());
        store.answer(set("tagging", Some("later")));
        store.bring_back(store.destroy_bucket());
    });
    store.recover();
    let settings = store.settings(bucket());
    assert_eq!(settings.record.rules().mode(), Some(Versioning::Enabled));
    assert!(settings.values.values().any(|value| value.as_str() == "later"));
}

#[test]
fn a_deletion_in_another_bucket_of_the_same_name_hides_nothing_in_a_view() {
    let store = Store::with_window(DAY);
    store.logged(enable_versioning());
    store.put(key('a'), "first".into());
    let first = store.destroy_bucket();
    store.create_with_window();
    store.put(key('a'), "second".into());
    store.delete(key('a'));
    store.logged(interface::Request::Bucket(BucketRequest::Delete { bucket: bucket() }));
    store.bring_back(first);
    let (after_return, _) = store.histories();
    store.put(key('a'), "the third".into());
    store.lose_catalog();
    store.recover();
    assert_eq!(store.objects_in(&bucket().at(after_return)).get("a"), Some(&(5, None)));
}

#[test]
fn a_delete_marker_stays_when_two_buckets_have_taken_turns_under_one_name() {
    let store = Store::with_window(DAY);
    let first = store.destroy_bucket();
    store.create_with_window();
    store.logged(enable_versioning());
    store.put(key('a'), "deleted".into());
    store.delete(key('a'));
    let second = store.destroy_bucket();
    store.bring_back(first);
    store.destroy_bucket();
    store.bring_back(second);
    let versions = store.versions_of(key('a'));
    assert_eq!(versions.len(), 2);
    store.lose_catalog();
    store.recover();
    assert_eq!(store.versions_of(key('a')), versions);
}

#[test]
fn a_key_has_one_version_null_when_a_recovery_brings_back_what_an_accepted_catalog_lacks() {
    for overwrites in 1..=2 {
        let store = Store::with_window(DAY);
        store.put(path(), "accepted".into());
        store.set_versioning(Versioning::Suspended);
        store.set_back(|| {
            for _ in 0..overwrites {
                store.put(path(), "later".into());
                store.logged(interface::Request::Bucket(BucketRequest::List));
            }
        });
        store.accept();
        store.recover();
        assert_eq!(store.versions_of(path()).len(), 1, "after {overwrites} overwrites");
    }
}

fn caused_by(cause: Cause) -> Conditions {
    let mut conditions = Conditions::default();
    conditions.commit_options_mut().cause = Some(cause.into());
    conditions
}
