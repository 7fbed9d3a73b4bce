//! A disk returns with versions and batches of the log that the undo window has passed while it was away.

use core::time::Duration;

use proptest::prelude::*;

use super::*;
use crate::catalog::history::{HistoryRequest, MAX_TICK};
use crate::object::Retention;

/// Long enough that it passes nothing unless a test lets the servers run.
const WINDOW_TICKS: u32 = 4;

#[derive(Debug, Clone, Copy)]
enum Step {
    Put,
    Delete,
    /// Removes the version with this index, counted from the latest.
    Remove(usize),
    SetVersioning(Versioning),
    /// Goes back by so many steps, or as far as the window allows.
    Undo(usize),
    PassWindow,
    SwitchWindowOff,
}

/// A store with an undo window, and the moments to which an undo can go back.
struct Run {
    store: Store,
    moments: Vec<WallTime>,
}

impl Run {
    fn new() -> Self {
        let store = Store::with_window(MAX_TICK * WINDOW_TICKS);
        let moments = vec![store.histories().0];
        Self { store, moments }
    }

    fn take(&mut self, step: Step) {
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
            Step::Undo(_) if store.histories().1.is_empty() => {}
            Step::Undo(steps) => _ = store.undo(self.moments[self.moments.len().saturating_sub(steps + 1)], None),
            Step::PassWindow => self.pass_window(),
            Step::SwitchWindowOff => {
                store.logged(
                    HistoryRequest::SetWindow { bucket: bucket(), length: Duration::ZERO, at_once: false }.into(),
                );
                self.pass_window();
            }
        }
        self.store.logged(Request::Bucket(BucketRequest::List));
        self.store.collect();
        self.moments.push(self.store.histories().0);
    }

    fn take_all(&mut self, steps: &[Step]) {
        for step in steps {
            self.take(*step);
        }
    }

    fn pass_window(&mut self) {
        assert_eq!(self.store.run_for(WINDOW_TICKS + 3), 0);
        self.moments.clear();
    }

    /// The blobs that are on the data servers now, including the batches of the log.
    fn stored_blobs(&self) -> Vec<BlobId> {
        let collected = self.store.converted.lock().unwrap();
        self.store.blobs.lock().unwrap().keys().filter(|blob| !collected.contains_key(blob)).copied().collect()
    }

    /// The live versions without the tombstones that clients do not see.
    fn visible_versions(&self) -> Vec<Version> {
        let rules = self.store.settings(bucket()).record.rules();
        let is_visible = |record: &VersionRecord| record.stored().is_some() || rules.is_delete_marker(record.written);
        self.store.versions_of(path()).into_iter().filter(is_visible).map(|record| record.version).collect()
    }

    /// The catalog is lost, and a disk with these blobs returns. The second recovery reads what the first one has logged.
    fn check_recoveries(&self, on_old_disk: &[BlobId]) {
        let expected = self.visible_versions();
        for recovery in ["first", "second"] {
            self.store.make_checkpoint();
            self.store.converted.lock().unwrap().retain(|blob, _| !on_old_disk.contains(blob));
            self.store.lose_catalog();
            self.store.recover();
            assert_eq!(self.visible_versions(), expected, "after the {recovery} recovery");
        }
    }
}

/// A disk has everything until it leaves between the two lists of steps.
fn check_steps(before: &[Step], while_away: &[Step]) {
    let mut run = Run::new();
    run.take_all(before);
    let on_old_disk = run.stored_blobs();
    run.take_all(while_away);
    run.check_recoveries(&on_old_disk);
}

#[test]
fn a_version_that_has_returned_and_was_overwritten_does_not_become_an_old_version() {
    let returned = [Step::Put, Step::Undo(1), Step::Undo(1)];
    check_steps(&returned, &[Step::Put, Step::PassWindow, Step::SetVersioning(Versioning::Enabled)]);
}

#[test]
fn a_version_that_has_returned_and_was_overwritten_does_not_hide_an_earlier_one_that_returns() {
    let mut run = Run::new();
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
    let mut run = Run::new();
    run.take_all(&[Step::Put, Step::Put, Step::Undo(1)]);
    let on_old_disk = run.stored_blobs();
    run.take_all(&[Step::Put, Step::PassWindow, Step::Put, Step::PassWindow]);
    run.store.logged(Request::Bucket(BucketRequest::SetRetention { bucket: bucket(), retention: Retention::Old(3) }));
    run.check_recoveries(&on_old_disk);
}

#[test]
fn removals_that_were_given_up_do_not_drop_the_versions_of_an_accepted_catalog() {
    let mut run = Run::new();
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

fn any_steps() -> impl Strategy<Value = Vec<Step>> {
    let step = prop_oneof![
        6 => Just(Step::Put),
        2 => Just(Step::Delete),
        2 => (0..3_usize).prop_map(Step::Remove),
        2 => prop::sample::select(vec![Versioning::Enabled, Versioning::Suspended]).prop_map(Step::SetVersioning),
        4 => (1..4_usize).prop_map(Step::Undo),
        3 => Just(Step::PassWindow),
        1 => Just(Step::SwitchWindowOff),
    ];
    prop::collection::vec(step, 0..8)
}

proptest! {
    #![proptest_config(crate::base::slow_tests::slow_cases(2048))]

    #[test]
    fn an_old_disk_changes_no_version(before in any_steps(), while_away in any_steps()) {
        check_steps(&before, &while_away);
    }
}
