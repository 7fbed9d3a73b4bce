//! A disk returns with versions that were replaced while it was away, and with batches of the log that have since been replaced.

mod missing_disks;

use core::time::Duration;

use proptest::prelude::*;

use super::*;
use crate::catalog::history::{HistoryRequest, MAX_TICK};
use crate::catalog::interface::{GarbageRequest, KEYS_CLEARED_AT_A_TIME};
use crate::catalog::lock::{self, BucketLock};
use crate::object::Retention;

/// Long enough that it passes nothing unless a test lets the servers run.
const WINDOW_TICKS: u32 = 4;

#[derive(Debug, Clone, Copy)]
pub(super) enum Step {
    Put,
    Delete,
    /// Removes the version with this index, counted from the latest.
    Remove(usize),
    SetVersioning(Versioning),
    /// Sets how many old versions the bucket keeps.
    SetLimit(Retention),
    /// Lets the background maintenance remove the versions beyond a lowered limit.
    Trim,
    /// Lets it remove only one of them.
    TrimOne,
    /// Enables Object Lock, if the bucket's versioning allows that.
    EnableLock,
    /// Sets or releases a legal hold on the version with this index.
    Hold(usize, bool),
    /// Goes back by so many steps, or as far as the window allows.
    Undo(usize),
    PassWindow,
    SwitchWindowOn,
    SwitchWindowOff,
    /// Loses the catalog, and recovers it while some disks are not read.
    RecoverWithoutSomeDisks,
}

/// A store, and the moments to which an undo can go back.
pub(super) struct Run {
    pub(super) store: Store,
    moments: Vec<WallTime>,
}

impl Run {
    pub(super) fn new() -> Self {
        Self { store: Store { writes_need_labels: true, ..Store::with_bucket() }, moments: Vec::new() }
    }

    fn with_window() -> Self {
        let mut run = Self::new();
        run.take(Step::SwitchWindowOn);
        run
    }

    pub(super) fn take(&mut self, step: Step) {
        let store = &self.store;
        match step {
            Step::Put => _ = store.put(path(), "body".into()),
            Step::Delete => store.delete(path()),
            Step::Remove(index) => {
                if let Some(record) = store.versions_of(path()).get(index) {
                    store.answer(Request::Version(VersionRequest::Remove { path: path(), version: record.version }));
                }
            }
            Step::SetVersioning(versioning) => store.set_versioning(versioning),
            Step::SetLimit(retention) => {
                store.answer(Request::Bucket(BucketRequest::SetRetention { bucket: bucket(), retention }));
            }
            Step::Trim => _ = store.answer(Request::Garbage(GarbageRequest::Clear { limit: PAGE })),
            Step::TrimOne => _ = store.answer(Request::Garbage(GarbageRequest::Clear { limit: 1 })),
            Step::EnableLock => store.logged(set(lock::SETTING, Some(&BucketLock::default().to_xml()))),
            Step::Hold(index, is_held) => {
                if let Some(&VersionRecord { version, .. }) = store.versions_of(path()).get(index) {
                    let change = LockChange::LegalHold(is_held);
                    store.answer(Request::Lock(LockRequest::Change { path: path(), version, change, bypasses: false }));
                }
            }
            Step::Undo(_) if store.histories().1.is_empty() => {}
            Step::Undo(steps) => _ = store.undo(self.moments[self.moments.len().saturating_sub(steps + 1)], None),
            Step::PassWindow => self.pass_window(),
            Step::SwitchWindowOn if !store.histories().1.is_empty() => {}
            Step::SwitchWindowOn => {
                let length = MAX_TICK * WINDOW_TICKS;
                store.logged(HistoryRequest::SetWindow { bucket: bucket(), length, at_once: false }.into());
                self.moments.clear();
            }
            Step::SwitchWindowOff => {
                store.logged(
                    HistoryRequest::SetWindow { bucket: bucket(), length: Duration::ZERO, at_once: false }.into(),
                );
                self.pass_window();
            }
            Step::RecoverWithoutSomeDisks => {
                store.lose_catalog();
                self.recover_without_some_disks();
            }
        }
        self.store.logged(Request::Bucket(BucketRequest::List));
        self.store.collect();
        self.moments.push(self.store.histories().0);
    }

    pub(super) fn take_all(&mut self, steps: &[Step]) {
        for step in steps {
            self.take(*step);
        }
    }

    /// A disk has everything until it leaves between the two lists of steps. Returns its blobs.
    fn take_with_absent_disk(&mut self, before: &[Step], while_away: &[Step]) -> Vec<BlobId> {
        self.take_all(before);
        let on_old_disk = self.stored_blobs();
        self.take_all(while_away);
        // A recovery applies a lowered limit at once.
        self.take(Step::Trim);
        on_old_disk
    }

    fn pass_window(&mut self) {
        assert_eq!(self.store.run_for(WINDOW_TICKS + 3), 0);
        self.moments.clear();
    }

    /// The blobs that are on the data servers now, including the batches of the log.
    pub(super) fn stored_blobs(&self) -> Vec<BlobId> {
        let collected = self.store.converted.lock().unwrap();
        self.store.blobs.lock().unwrap().keys().filter(|blob| !collected.contains_key(blob)).copied().collect()
    }

    /// The live versions without the tombstones that clients do not see.
    pub(super) fn visible_versions(&self) -> Vec<Version> {
        let rules = self.store.settings(bucket()).record.rules();
        let is_visible = |record: &VersionRecord| record.stored().is_some() || rules.is_delete_marker(record.written);
        self.store.versions_of(path()).into_iter().filter(is_visible).map(|record| record.version).collect()
    }

    /// Those of them for which the bucket has room. An undo can bring back more, which stay only until the next write or recovery.
    fn versions_within_limit(&self) -> Vec<Version> {
        let limit = self.store.settings(bucket()).record.retention;
        let numbered = self.visible_versions().into_iter().enumerate();
        numbered.filter(|(later_versions, _)| limit.keeps(*later_versions)).map(|(_, version)| version).collect()
    }

    /// The catalog is lost, and a disk with these blobs returns. The second recovery reads what the first one has logged.
    pub(super) fn check_recoveries(&self, on_old_disk: &[BlobId]) {
        let allowed = [self.visible_versions(), self.versions_within_limit()];
        for recovery in ["first", "second"] {
            let found = self.recover_with(on_old_disk);
            let is_right = allowed[0].starts_with(&found) && found.starts_with(&allowed[1]);
            assert!(is_right, "the {recovery} recovery has made {found:?} of {:?}", allowed[0]);
        }
    }

    /// Returns the visible versions afterwards.
    fn recover_with(&self, on_old_disk: &[BlobId]) -> Vec<Version> {
        self.store.make_checkpoint();
        self.return_disk(on_old_disk);
        self.store.lose_catalog();
        self.store.recover();
        self.visible_versions()
    }

    pub(super) fn return_disk(&self, on_old_disk: &[BlobId]) {
        self.store.converted.lock().unwrap().retain(|blob, _| !on_old_disk.contains(blob));
    }
}

pub(super) fn check_steps(before: &[Step], while_away: &[Step]) {
    let mut run = Run::new();
    let on_old_disk = run.take_with_absent_disk(before, while_away);
    run.check_recoveries(&on_old_disk);
}

#[test]
fn a_version_that_has_returned_and_was_overwritten_does_not_become_an_old_version() {
    let returned = [Step::SwitchWindowOn, Step::Put, Step::Undo(1), Step::Undo(1)];
    check_steps(&returned, &[Step::Put, Step::PassWindow, Step::SetVersioning(Versioning::Enabled)]);
}

#[test]
fn a_version_that_has_returned_and_was_overwritten_does_not_hide_an_earlier_one_that_returns() {
    let mut run = Run::with_window();
    run.take_all(&[Step::Put, Step::Put, Step::Put, Step::Undo(1)]);
    let on_old_disk = run.stored_blobs();
    run.take(Step::Put);
    let (after_overwrite, histories) = run.store.histories();
    run.take_all(&[Step::Undo(4), Step::Put]);
    let purge = HistoryRequest::Purge { id: histories[0].id.clone(), prefix: String::new(), until: after_overwrite };
    run.store.logged(purge.into());
    run.take(Step::Undo(1));
    assert_eq!(run.visible_versions(), [Version::FIRST]);
    run.check_recoveries(&on_old_disk);
}

#[test]
fn a_return_is_outdated_even_if_the_write_that_ended_it_is_forgotten_too() {
    let mut run = Run::with_window();
    run.take_all(&[Step::Put, Step::Put, Step::Undo(1)]);
    let on_old_disk = run.stored_blobs();
    run.take_all(&[Step::Put, Step::PassWindow, Step::Put, Step::PassWindow, Step::SetLimit(Retention::Old(3))]);
    run.check_recoveries(&on_old_disk);
}

#[test]
fn removals_that_were_given_up_do_not_drop_the_versions_of_an_accepted_catalog() {
    let mut run = Run::with_window();
    run.take_all(&[Step::SetVersioning(Versioning::Enabled), Step::Put, Step::Put]);
    let backup = run.store.catalog.lock().unwrap().0.clone();
    run.take_all(&[Step::Remove(1), Step::Remove(0)]);
    let on_old_disk = run.stored_blobs();
    run.store.catalog.lock().unwrap().0 = backup;
    run.store.accept();
    run.take_all(&[Step::SwitchWindowOff, Step::Put]);
    assert_eq!(run.visible_versions().len(), 3);
    run.check_recoveries(&on_old_disk);
}

#[test]
fn a_deleted_object_stays_gone_after_its_bucket_was_deleted_and_brought_back() {
    let deleted_before_window = [Step::Delete, Step::SwitchWindowOn];
    let deleted_in_window = [Step::SwitchWindowOn, Step::Delete, Step::PassWindow];
    for while_away in [&deleted_before_window[..], &deleted_in_window] {
        let mut run = Run::new();
        let on_old_disk = run.take_with_absent_disk(&[Step::Put], while_away);
        run.store.logged(Request::Bucket(BucketRequest::Delete { bucket: bucket() }));
        run.store.collect();
        let id = run.store.histories().1.remove(0).id;
        run.store.logged(HistoryRequest::Revive { id, instead: Vec::new() }.into());
        run.check_recoveries(&on_old_disk);
    }
}

#[test]
fn an_object_survives_that_returns_with_a_large_bucket_after_the_clock_was_set_back() {
    let mut run = Run::new();
    let other = |number: usize| ObjectPath { bucket: bucket(), key: alloc::format!("other-{number}").parse().unwrap() };
    let write_and_delete = |store: &Store, number| {
        store.put(other(number), "body".into());
        store.delete(other(number));
    };
    (0..KEYS_CLEARED_AT_A_TIME).for_each(|number| write_and_delete(&run.store, number));
    run.take_all(&[Step::SwitchWindowOn, Step::Put]);
    let (before_deletion, histories) = run.store.histories();
    run.take(Step::Delete);
    let true_time = run.store.catalog.lock().unwrap().1;
    run.wait_days(1);
    write_and_delete(&run.store, 0);
    run.store.catalog.lock().unwrap().1 = true_time;

    let delete_bucket = Request::Bucket(BucketRequest::Delete { bucket: bucket() });
    assert_eq!(run.store.answer(delete_bucket.clone()), Answer::Bucket(BucketAnswer::Shrunk));
    run.store.logged(delete_bucket);
    run.store.collect();
    run.store.make_checkpoint();
    run.store.logged(HistoryRequest::Revive { id: histories[0].id.clone(), instead: Vec::new() }.into());
    run.store.undo(before_deletion, None);
    assert_eq!(run.visible_versions(), [Version::FIRST]);
    run.wait_days(2);
    run.store.lose_catalog();
    run.store.recover();

    assert_eq!(run.visible_versions(), [Version::FIRST]);
}

fn any_step() -> impl Strategy<Value = Step> {
    prop_oneof![
        6 => Just(Step::Put),
        2 => Just(Step::Delete),
        2 => (0..3_usize).prop_map(Step::Remove),
        2 => prop::sample::select(vec![Versioning::Enabled, Versioning::Suspended]).prop_map(Step::SetVersioning),
        4 => (1..4_usize).prop_map(Step::Undo),
        3 => Just(Step::PassWindow),
        1 => Just(Step::SwitchWindowOff),
    ]
}

fn any_steps() -> impl Strategy<Value = Vec<Step>> {
    prop::collection::vec(any_step(), 0..8)
}

fn any_steps_with_limits() -> impl Strategy<Value = Vec<Step>> {
    let limits = vec![Retention::Old(0), Retention::Old(1), Retention::Old(2), Retention::Unlimited];
    let step = prop_oneof![
        16 => any_step(),
        4 => Just(Step::Put),
        4 => prop::sample::select(limits).prop_map(Step::SetLimit),
        1 => Just(Step::Trim),
        2 => Just(Step::TrimOne),
        1 => Just(Step::SwitchWindowOn),
    ];
    prop::collection::vec(step, 0..10)
}

fn any_steps_with_holds() -> impl Strategy<Value = Vec<Step>> {
    let step = prop_oneof![
        6 => Just(Step::Put),
        1 => Just(Step::Delete),
        2 => (0..3_usize).prop_map(Step::Remove),
        5 => (0..3_usize, any::<bool>()).prop_map(|(index, is_held)| Step::Hold(index, is_held)),
        2 => (1..4_u32).prop_map(|limit| Step::SetLimit(Retention::Old(limit))),
        1 => Just(Step::TrimOne),
    ];
    prop::collection::vec(step, 0..10)
}

proptest! {
    #![proptest_config(crate::base::slow_tests::slow_cases(2048))]

    #[test]
    fn an_old_disk_changes_no_version(mut before in any_steps(), while_away in any_steps()) {
        before.insert(0, Step::SwitchWindowOn);
        check_steps(&before, &while_away);
    }

    #[test]
    fn an_old_disk_changes_no_version_under_changing_limits(
        has_window: bool,
        mut before in any_steps_with_limits(),
        while_away in any_steps_with_limits(),
    ) {
        if has_window {
            before.insert(0, Step::SwitchWindowOn);
        }
        check_steps(&before, &while_away);
    }

    /// Here the bucket begins with several versions and a limit, so that most writes push one out.
    #[test]
    fn an_old_disk_changes_no_version_of_a_full_key(
        limit in 1..4_u32,
        before in any_steps_with_limits(),
        while_away in any_steps_with_limits(),
    ) {
        let full_key = [Step::SetLimit(Retention::Old(limit)), Step::Put, Step::Put, Step::Put];
        check_steps(&[&full_key, &before[..]].concat(), &while_away);
    }

    #[test]
    fn an_old_disk_changes_no_version_under_object_lock(before in any_steps_with_holds(), while_away in any_steps_with_holds()) {
        let locked = [Step::SetLimit(Retention::Old(1)), Step::SetVersioning(Versioning::Enabled), Step::EnableLock];
        let mut run = Run::new();
        let on_old_disk = run.take_with_absent_disk(&[&locked, &before[..]].concat(), &while_away);
        // A version whose hold was released stays beyond the limit for up to a day, or until a recovery.
        run.take(Step::SetLimit(Retention::Unlimited));
        run.check_recoveries(&on_old_disk);
    }
}
