//! A disk returns with versions that were replaced while it was away, and with batches of the log that have since been replaced.

use core::time::Duration;

use proptest::prelude::*;

use super::*;
use crate::catalog::history::{HistoryRequest, MAX_TICK};
use crate::catalog::interface::{BlobRequest, GarbageRequest, RecoveryRequest};
use crate::catalog::lock::{self, BucketLock};
use crate::catalog::version_listing::WhichVersion;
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

/// What happens to the log after an incomplete recovery, before the missing disk returns.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Meanwhile {
    /// A catalog that may lack objects makes no checkpoint.
    Nothing,
    /// `lode server` declares the catalog whole if the redundancy covers the missing disk. A checkpoint then replaces the batches.
    Checkpoint,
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

    /// The catalog is lost, and one disk is missing. Another has missed the deletions of the second list of steps.
    ///
    /// The missing disk may know of a higher limit, so versions beyond the limit may stay. But none may take up room within it.
    fn check_old_disk_beside_missing_one(&mut self, before: &[Step], while_away: &[Step]) {
        let expected = self.recover_old_disk_beside_missing_one(before, while_away);
        assert_eq!(self.versions_within_limit(), expected);
    }

    /// Returns the visible versions from before the recovery.
    fn recover_old_disk_beside_missing_one(&mut self, before: &[Step], while_away: &[Step]) -> Vec<Version> {
        let on_old_disk = self.take_with_absent_disk(before, while_away);
        let versions = self.visible_versions();
        self.return_disk(&on_old_disk);
        self.store.lose_catalog();
        self.recover_without_some_disks();
        versions
    }

    /// A disk leaves between the two lists of steps, and is still missing when the catalog is lost. When it returns, the new catalog
    /// is recovered again. Versions below all real ones may return, but none may come between them.
    fn check_return_after_incomplete_recovery(&mut self, before: &[Step], while_away: &[Step], meanwhile: Meanwhile) {
        let on_old_disk = self.take_with_absent_disk(before, while_away);
        let expected = self.visible_versions();
        self.take(Step::RecoverWithoutSomeDisks);
        if meanwhile == Meanwhile::Checkpoint {
            self.store.answer(Request::Recovery(RecoveryRequest::HoldParts { hold: false }));
            self.store.make_checkpoint();
            self.store.collect();
        }
        self.return_disk(&on_old_disk);
        self.store.recover();
        let found = self.visible_versions();
        assert!(found.starts_with(&expected) && found.first() == expected.first(), "{found:?} of {expected:?}");
    }

    /// A backup from between the two lists of steps is recovered while a disk is missing that holds a copy of each of its versions.
    fn check_backup_with_missing_disk(&mut self, before: &[Step], after: &[Step]) {
        self.take_all(before);
        let backup = self.backup_after_noting_missing_disk(Vec::new());
        self.take_all(after);
        self.take(Step::Trim);
        let all = self.visible_versions();
        let within_limit = self.versions_within_limit();
        let found = self.recover_backup_without_some_disks(backup);
        assert!(
            all.starts_with(&found) && found.starts_with(&within_limit),
            "the recovery has made {found:?} of {all:?}"
        );
    }

    /// The same, but the backup names only the missing disk as the holder of its versions. Nothing then shows that the data of a
    /// version is deleted. So an old version of the backup may return, but must not take the place of another.
    fn check_backup_with_missing_holders(&mut self, before: &[Step], after: &[Step]) {
        self.take_all(before);
        let in_backup = self.store.versions_of(path());
        let backup = self.backup_after_noting_missing_disk(vec![server()]);
        self.take_all(after);
        self.take(Step::Trim);
        let all = self.visible_versions();
        let within_limit = self.versions_within_limit();
        let found = self.recover_backup_without_some_disks(backup);
        let lacks_none = within_limit.iter().all(|version| found.contains(version));
        assert!(lacks_none, "the recovery has made {found:?} of {within_limit:?}");
        assert_eq!(found.first(), all.first(), "the current version has changed");
        let is_in_backup = |version: &Version| in_backup.iter().any(|record| record.version == *version);
        let adds_none = found.iter().all(|version| all.contains(version) || is_in_backup(version));
        assert!(adds_none, "the recovery has made {found:?} of {all:?}");
    }

    /// Returns a backup in which a disk that no recovery reads holds each version, and the servers in `gone` do not.
    fn backup_after_noting_missing_disk(&self, gone: Vec<ServerAddress>) -> Catalog {
        for VersionRecord { blob, .. } in self.store.versions_of(path()) {
            let held = vec!["10.0.0.7:22345".parse().unwrap()];
            self.store.answer(Request::Blob(BlobRequest::NoteHolders { blob, held, gone: gone.clone() }));
        }
        self.backup()
    }

    /// Returns the visible versions once the limit has been applied.
    fn recover_backup_without_some_disks(&mut self, backup: Catalog) -> Vec<Version> {
        self.restore(backup);
        self.recover_without_some_disks();
        self.take(Step::Trim);
        // Otherwise, whoever removes the unreadable one by its ID would hit the other.
        assert!(self.null_versions().len() <= 1, "the versions {:?} are all `null`", self.null_versions());
        self.visible_versions()
    }

    /// The versions that clients see with the ID `null`.
    fn null_versions(&self) -> Vec<Version> {
        let is_null = |version: &Version| {
            let listed = query::listed_version(path(), WhichVersion::Number(*version));
            at_once(Io::new(&self.store).fetch(listed)).unwrap().is_some_and(|listed| listed.is_null)
        };
        self.visible_versions().into_iter().filter(is_null).collect()
    }

    /// Returns the visible versions afterwards.
    fn recover_with(&self, on_old_disk: &[BlobId]) -> Vec<Version> {
        self.store.make_checkpoint();
        self.return_disk(on_old_disk);
        self.store.lose_catalog();
        self.store.recover();
        self.visible_versions()
    }

    /// Gives up the changes since this backup. The log then tells of that, and still has their entries.
    fn accept(&mut self, backup: Catalog) {
        self.restore(backup);
        self.store.accept();
        self.store.logged(Request::Bucket(BucketRequest::List));
    }

    /// Only missing disks have these blobs.
    fn hide(&self, blobs: impl IntoIterator<Item = BlobId>) {
        self.store.converted.lock().unwrap().extend(blobs.into_iter().map(|blob| (blob, Vec::new())));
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

const ENABLE: Step = Step::SetVersioning(Versioning::Enabled);
const SUSPEND: Step = Step::SetVersioning(Versioning::Suspended);
/// Leaves a version `null` between two others.
const WRITE_NULL_IN_THE_MIDDLE: [Step; 7] = [ENABLE, Step::Put, SUSPEND, Step::Put, ENABLE, Step::Put, SUSPEND];
/// Replaces that version with one that is then removed, and leaves room for only the other two.
const REPLACE_NULL: [Step; 4] = [Step::Put, Step::Remove(0), ENABLE, Step::SetLimit(Retention::Old(1))];

#[test]
fn a_replaced_version_in_a_backup_does_not_push_out_another_while_a_disk_is_missing() {
    Run::new().check_backup_with_missing_disk(&WRITE_NULL_IN_THE_MIDDLE, &REPLACE_NULL);
}

#[test]
fn a_replaced_version_in_a_backup_does_not_push_out_another_while_all_its_disks_are_missing() {
    Run::new().check_backup_with_missing_holders(&WRITE_NULL_IN_THE_MIDDLE, &REPLACE_NULL);
}

#[test]
fn a_replaced_version_in_a_backup_does_not_push_out_another_in_a_second_incomplete_recovery() {
    let after = [&REPLACE_NULL[..], &[Step::RecoverWithoutSomeDisks]].concat();
    Run::new().check_backup_with_missing_disk(&WRITE_NULL_IN_THE_MIDDLE, &after);
    Run::new().check_backup_with_missing_holders(&WRITE_NULL_IN_THE_MIDDLE, &after);
}

#[test]
fn a_version_null_of_a_backup_does_not_return_beside_a_later_one_while_all_its_disks_are_missing() {
    Run::new().check_backup_with_missing_holders(&WRITE_NULL_IN_THE_MIDDLE, &[Step::Put]);
}

#[test]
fn a_version_stays_if_the_missing_disks_have_both_its_data_and_the_raised_limit_that_kept_it() {
    for removals in [[0, 0], [1, 1], [0, 1], [2, 0]] {
        let mut run = Run::new();
        run.take_all(&[ENABLE, Step::SetLimit(Retention::Old(1)), Step::Put, Step::Put]);
        let oldest = run.store.versions_of(path())[1].blob;
        let backup = run.backup_after_noting_missing_disk(Vec::new());
        let batch_with_limit = run.store.next_blob_with_proof();
        run.take_all(&[Step::SetLimit(Retention::Old(5)), Step::Put, Step::Put]);
        run.take_all(&removals.map(Step::Remove));
        let expected = run.visible_versions();
        run.hide([oldest, batch_with_limit]);

        assert_eq!(run.recover_backup_without_some_disks(backup), expected, "{removals:?}");
        assert_eq!(run.store.settings(bucket()).record.retention, Retention::Old(1));
    }
}

#[test]
fn what_a_limit_has_pushed_out_of_a_backup_stays_gone_while_a_disk_is_missing() {
    let before = [Step::SetVersioning(Versioning::Enabled), Step::Put, Step::Put];
    for limit in [0, 1].map(Retention::Old) {
        let after = [Step::SetLimit(limit), Step::Put, Step::Put, Step::SetLimit(Retention::Old(5))];
        Run::new().check_backup_with_missing_disk(&before, &after);
    }
}

/// Leaves a version `null` and a later one, in a bucket with Object Lock that has room for just these two.
const LOCK_BUCKET_WITH_NULL: [Step; 7] =
    [ENABLE, SUSPEND, Step::Put, ENABLE, Step::EnableLock, Step::SetLimit(Retention::Old(1)), Step::Put];

#[test]
fn a_version_null_stays_if_the_missing_disks_have_both_its_data_and_its_legal_hold() {
    for writes in 1..=2 {
        let mut run = Run::new();
        run.take_all(&LOCK_BUCKET_WITH_NULL);
        let null = run.store.versions_of(path())[1].blob;
        let backup = run.backup_after_noting_missing_disk(vec![server()]);
        let batch_with_hold = run.store.next_blob_with_proof();
        run.take(Step::Hold(1, true));
        run.take_all(&vec![Step::Put; writes]);
        run.take(Step::SetLimit(Retention::Old(5)));
        run.hide([null, batch_with_hold]);

        assert!(run.recover_backup_without_some_disks(backup).contains(&Version::FIRST), "{writes} writes");
    }
}

#[test]
fn a_version_that_was_pushed_out_above_a_held_one_stays_gone_while_all_its_disks_are_missing() {
    let before = [&LOCK_BUCKET_WITH_NULL[..], &[Step::Hold(1, true), Step::Put]].concat();
    let after = [Step::Put, Step::SetLimit(Retention::Old(2)), Step::Hold(2, false)];
    Run::new().check_backup_with_missing_holders(&before, &after);
}

#[test]
fn a_version_null_stays_if_the_missing_disks_also_have_the_only_entry_about_object_lock() {
    let mut run = Run::new();
    run.take_all(&[ENABLE, SUSPEND, Step::Put, ENABLE, Step::SetLimit(Retention::Old(1)), Step::Put]);
    let mut hidden = vec![run.store.versions_of(path())[1].blob];
    let backup = run.backup_after_noting_missing_disk(vec![server()]);
    let stored_before = run.stored_blobs();
    run.take_all(&[Step::EnableLock, Step::Hold(1, true)]);
    hidden.extend(run.stored_blobs().into_iter().filter(|blob| !stored_before.contains(blob)));
    run.take_all(&[Step::Put, Step::SetLimit(Retention::Old(5))]);
    let expected = run.visible_versions();
    run.hide(hidden);

    assert_eq!(run.recover_backup_without_some_disks(backup), expected);
}

#[test]
fn a_version_stays_on_a_missing_disk_if_the_write_that_replaced_it_was_given_up() {
    for is_backup_from_before in [false, true] {
        let mut run = Run::new();
        run.take_all(&WRITE_NULL_IN_THE_MIDDLE);
        let null = run.store.versions_of(path()).swap_remove(1);
        let accepted = run.backup_after_noting_missing_disk(vec![server()]);
        run.take_all(&[Step::Put, Step::Remove(0)]);
        run.restore(accepted.clone());
        run.return_disk(&[null.blob]);
        run.store.accept();
        run.take(Step::Trim);
        let backup = if is_backup_from_before { accepted } else { run.backup() };
        run.hide([null.blob]);

        assert!(run.recover_backup_without_some_disks(backup).contains(&null.version));
    }
}

#[test]
fn a_held_version_beyond_the_limit_is_no_reason_to_drop_one_whose_replacement_was_given_up() {
    let mut run = Run::new();
    run.take_all(&[ENABLE, Step::EnableLock, Step::SetLimit(Retention::Old(1))]);
    run.take_all(&[Step::Put, Step::Hold(0, true), Step::Put, Step::Put]);
    let expected = run.visible_versions();
    let middle = run.store.versions_of(path())[1].blob;
    let accepted = run.backup_after_noting_missing_disk(vec![server()]);
    run.take_all(&[Step::Put, Step::Remove(0)]);
    run.accept(accepted.clone());
    run.hide([middle]);

    assert_eq!(run.recover_backup_without_some_disks(accepted), expected);
}

#[test]
fn a_version_that_the_log_names_as_replaced_goes_before_a_version_null_that_only_seems_so() {
    let mut run = Run::new();
    run.take_all(&[ENABLE, Step::Put, SUSPEND, Step::Put, ENABLE, Step::Put, Step::SetLimit(Retention::Old(2))]);
    let mut hidden = vec![run.store.versions_of(path())[1].blob];
    let backup = run.backup_after_noting_missing_disk(vec![server()]);
    let stored_before = run.stored_blobs();
    run.take_all(&[Step::EnableLock, Step::Hold(2, true), Step::Hold(1, true)]);
    hidden.extend(run.stored_blobs().into_iter().filter(|blob| !stored_before.contains(blob)));
    run.take_all(&[Step::Put, Step::Put, Step::Put, Step::SetLimit(Retention::Old(4))]);
    let expected = run.visible_versions();
    run.hide(hidden);

    assert_eq!(run.recover_backup_without_some_disks(backup), expected);
}

#[test]
fn a_version_that_a_given_up_write_has_replaced_goes_last() {
    let mut run = Run::new();
    run.take_all(&[ENABLE, SUSPEND, Step::Put, ENABLE, Step::Put, Step::Put, Step::SetLimit(Retention::Old(2))]);
    let second = run.store.versions_of(path())[1].blob;
    let backup = run.backup_after_noting_missing_disk(vec![server()]);
    run.take_all(&[Step::Put, SUSPEND]);
    let expected = run.visible_versions();
    let accepted = run.backup();
    run.take_all(&[Step::Put, Step::Remove(0)]);
    run.accept(accepted);
    run.hide([second]);

    assert_eq!(run.recover_backup_without_some_disks(backup), expected);
}

#[test]
fn a_replaced_version_does_not_keep_a_held_one_beyond_the_limit() {
    let mut run = Run::new();
    run.take_all(&[&LOCK_BUCKET_WITH_NULL[..], &[Step::Hold(1, true), Step::Put]].concat());
    let backup = run.backup_after_noting_missing_disk(vec![server()]);
    run.take_all(&[Step::Put, Step::SetLimit(Retention::Old(2))]);
    let expected = run.visible_versions();

    assert_eq!(run.recover_backup_without_some_disks(backup), expected);
}

#[test]
fn a_replaced_version_null_gets_an_id_if_an_undo_may_have_brought_it_back() {
    let mut run = Run::with_window();
    run.take_all(&[ENABLE, SUSPEND, Step::Put]);
    let mut hidden = vec![run.store.versions_of(path())[0].blob];
    let backup = run.backup_after_noting_missing_disk(vec![server()]);
    let stored_before = run.stored_blobs();
    run.take(Step::Put);
    let successor = run.store.versions_of(path()).swap_remove(0);
    run.take(Step::Undo(1));
    assert_eq!(run.visible_versions(), [Version::FIRST]);
    let log = run.stored_blobs().into_iter().filter(|blob| !stored_before.contains(blob) && *blob != successor.blob);
    hidden.extend(log);
    run.hide(hidden);

    assert_eq!(run.recover_backup_without_some_disks(backup), [successor.version, Version::FIRST]);
    assert_eq!(run.null_versions(), [successor.version]);
}

/// The version `null` of a backup has had its tags changed, and was then replaced. A recovery has read its data, but none of the log.
struct NullWithoutLog {
    run: Run,
    backup: Catalog,
    unread: Vec<BlobId>,
}

impl NullWithoutLog {
    const TAGS: &str = "state=later";

    fn recovered() -> Self {
        let mut run = Run::new();
        run.take_all(&[ENABLE, SUSPEND, Step::Put]);
        let first = run.store.versions_of(path())[0].blob;
        let backup = run.backup();
        let value = Some(Self::TAGS.into());
        let retag = VersionRequest::ChangeProperty { path: path(), version: Version::FIRST, name: TAGGING, value };
        run.store.logged(Request::Version(retag));
        run.take(Step::Put);
        let successor = run.store.versions_of(path())[0].blob;
        let mut unread = run.stored_blobs();
        unread.retain(|blob| *blob != successor);
        run.hide(unread.iter().copied());
        run.return_disk(&[first]);
        run.recover_backup_without_some_disks(backup.clone());
        Self { run, backup, unread }
    }

    #[track_caller]
    fn assert_only_the_successor_is_null(&self) {
        let versions = self.run.visible_versions();
        assert_eq!(versions[1..], [Version::FIRST]);
        assert_eq!(self.run.null_versions(), versions[..1]);
    }
}

#[test]
fn a_replaced_version_null_gets_an_id_if_the_whole_log_is_missing() {
    NullWithoutLog::recovered().assert_only_the_successor_is_null();
}

#[test]
fn a_version_keeps_its_new_id_when_the_same_backup_is_recovered_again() {
    let case = NullWithoutLog::recovered();
    case.run.return_disk(&case.unread);
    case.run.restore(case.backup.clone());
    case.run.store.recover();
    case.assert_only_the_successor_is_null();
}

#[test]
fn a_new_id_does_not_undo_the_changes_on_the_missing_disks() {
    let NullWithoutLog { run, unread, .. } = NullWithoutLog::recovered();
    run.return_disk(&unread);
    run.store.recover();
    let first = run.store.versions_of(path()).pop().unwrap();
    assert_eq!(first.stored().unwrap().metadata.properties().get(TAGGING), Some(NullWithoutLog::TAGS));
}

#[test]
fn a_pushed_out_version_does_not_take_the_room_that_a_removal_has_freed_while_a_disk_is_missing() {
    let before = [ENABLE, Step::SetLimit(Retention::Old(2)), Step::Put];
    Run::new().check_old_disk_beside_missing_one(&before, &[Step::Put, Step::Put, Step::Put, Step::Remove(1)]);
}

#[test]
fn a_replaced_version_of_a_backup_stays_gone_although_there_is_room_while_all_its_disks_are_missing() {
    let mut run = Run::new();
    run.take_all(&WRITE_NULL_IN_THE_MIDDLE);
    let backup = run.backup_after_noting_missing_disk(vec![server()]);
    run.take_all(&[Step::Put, Step::Remove(0)]);
    let expected = run.visible_versions();

    assert_eq!(run.recover_backup_without_some_disks(backup), expected);
}

#[test]
fn a_replaced_version_on_an_old_disk_does_not_push_out_another_while_a_disk_is_missing() {
    Run::new().check_old_disk_beside_missing_one(&WRITE_NULL_IN_THE_MIDDLE, &REPLACE_NULL);
}

#[test]
fn a_version_null_that_no_entry_names_does_not_push_out_another_while_a_disk_is_missing() {
    let replace_twice = [&[Step::Put, ENABLE, Step::Put, SUSPEND], &REPLACE_NULL[..]].concat();
    Run::new().check_old_disk_beside_missing_one(&[ENABLE, Step::Put, SUSPEND, Step::Put], &replace_twice);
}

#[test]
fn the_recovery_after_an_incomplete_one_keeps_the_version_below_a_replaced_one() {
    let mut run = Run::new();
    let before = [&[ENABLE, Step::SetLimit(Retention::Old(2))], &WRITE_NULL_IN_THE_MIDDLE[1..]].concat();
    run.check_old_disk_beside_missing_one(&before, &[Step::Put, Step::Remove(0)]);
    run.store.recover();
    assert!(run.visible_versions().contains(&Version::FIRST));
}

#[test]
fn a_version_stays_if_the_write_that_replaced_it_has_no_label_and_is_only_on_missing_disks() {
    let mut run = Run::new();
    run.take_all(&WRITE_NULL_IN_THE_MIDDLE);
    let null = run.store.versions_of(path()).swap_remove(1);
    let backup = run.backup();
    let unacknowledged = run.put_without_label().blob;
    run.take_all(&[ENABLE, Step::Put]);
    run.return_disk(&[null.blob]);
    run.hide([unacknowledged]);

    assert!(run.recover_backup_without_some_disks(backup).contains(&null.version));
}

#[test]
fn a_version_stays_if_the_write_that_pushed_it_out_has_no_label_and_is_only_on_missing_disks() {
    let mut run = Run::new();
    run.take_all(&[ENABLE, Step::SetLimit(Retention::Old(2)), Step::Put, Step::Put, Step::Put]);
    run.take_all(&[Step::Remove(0), Step::Put]);
    let expected = run.visible_versions();
    let on_disks = run.stored_blobs();
    let unacknowledged = run.put_without_label().blob;
    run.store.make_checkpoint();
    run.return_disk(&on_disks);
    run.hide([unacknowledged]);
    run.take(Step::RecoverWithoutSomeDisks);

    assert_eq!(run.visible_versions(), expected);
}

#[test]
fn a_hint_of_an_unacknowledged_write_is_not_confirmed_by_that_of_another_write() {
    let mut run = Run::new();
    run.take_all(&[&[ENABLE, Step::SetLimit(Retention::Old(2))], &WRITE_NULL_IN_THE_MIDDLE[1..]].concat());
    run.take_all(&[Step::Put, Step::Remove(0), ENABLE, Step::Put, SUSPEND]);
    let first = run.store.versions_of(path()).pop().unwrap();
    let unacknowledged = run.put_without_label().blob;
    run.take_all(&[Step::Remove(1), ENABLE, Step::Put]);
    run.return_disk(&[first.blob]);
    run.hide([unacknowledged]);
    run.take(Step::RecoverWithoutSomeDisks);

    assert!(run.visible_versions().contains(&first.version));
}

#[test]
fn two_unacknowledged_writes_do_not_confirm_each_other() {
    let mut run = Run::new();
    run.take_all(&WRITE_NULL_IN_THE_MIDDLE);
    let null = run.store.versions_of(path()).swap_remove(1);
    let backup = run.backup();
    let first = run.put_without_label().blob;
    run.take_all(&[ENABLE, Step::Put, SUSPEND]);
    let second = run.put_without_label().blob;
    run.take_all(&[ENABLE, Step::Put]);
    run.return_disk(&[null.blob]);
    run.hide([first, second]);

    assert!(run.recover_backup_without_some_disks(backup).contains(&null.version));
}

#[test]
fn a_held_version_null_stays_if_the_missing_disks_have_the_end_of_the_suspension() {
    let mut run = Run::new();
    run.take_all(&[ENABLE, Step::SetLimit(Retention::Old(2)), SUSPEND, Step::Put]);
    let stored_before = run.stored_blobs();
    run.take_all(&[ENABLE, Step::EnableLock, Step::Hold(0, true)]);
    let mut unread = run.stored_blobs();
    unread.retain(|blob| !stored_before.contains(blob));
    run.take_all(&[Step::Put, Step::Put, Step::Put, Step::Put, Step::Remove(0)]);
    run.hide(unread);
    run.take(Step::RecoverWithoutSomeDisks);

    assert!(run.visible_versions().contains(&Version::FIRST));
}

#[test]
fn a_replaced_version_does_not_push_out_another_when_its_disk_returns_after_an_incomplete_recovery() {
    for meanwhile in [Meanwhile::Nothing, Meanwhile::Checkpoint] {
        Run::new().check_return_after_incomplete_recovery(&WRITE_NULL_IN_THE_MIDDLE, &REPLACE_NULL, meanwhile);
    }
}

#[test]
fn a_version_that_an_accepted_catalog_has_kept_survives_an_interrupted_recovery_of_an_older_backup() {
    for requests in 0.. {
        let mut run = Run::new();
        let older_backup = run.backup();
        run.take_all(&WRITE_NULL_IN_THE_MIDDLE);
        let null = run.store.versions_of(path()).swap_remove(1);
        let accepted = run.backup();
        run.take_all(&[Step::Put, Step::Remove(0)]);
        run.return_disk(&[null.blob]);
        run.accept(accepted);

        run.restore(older_backup);
        let survey = run.store.survey(false).unwrap();
        *run.store.requests_left.lock().unwrap() = Some(requests);
        let has_finished = at_once(survey.mend(Choices::default(), CatalogId::new(97))).is_ok();
        *run.store.requests_left.lock().unwrap() = None;
        run.store.recover();
        assert!(run.visible_versions().contains(&null.version), "interrupted after {requests} requests");
        if has_finished {
            return;
        }
    }
}

#[test]
fn a_version_that_an_accepted_catalog_has_kept_returns_with_its_disk_after_an_incomplete_recovery() {
    let mut run = Run::new();
    run.take_all(&WRITE_NULL_IN_THE_MIDDLE);
    let null = run.store.versions_of(path()).swap_remove(1);
    let accepted = run.backup();
    run.take_all(&[Step::Put, Step::Remove(0)]);
    run.accept(accepted);
    run.hide([null.blob]);
    run.take(Step::RecoverWithoutSomeDisks);
    run.return_disk(&[null.blob]);
    run.store.recover();

    assert!(run.visible_versions().contains(&null.version));
}

fn any_write_or_removal() -> impl Strategy<Value = Step> {
    prop_oneof![3 => Just(Step::Put), 1 => Just(Step::Delete), 2 => (0..4_usize).prop_map(Step::Remove)]
}

fn any_writes_and_removals() -> impl Strategy<Value = Vec<Step>> {
    prop::collection::vec(any_write_or_removal(), 0..10)
}

fn any_steps_with_suspensions() -> impl Strategy<Value = Vec<Step>> {
    let switch = prop::sample::select(vec![ENABLE, SUSPEND]);
    prop::collection::vec(prop_oneof![4 => any_write_or_removal(), 1 => switch], 0..10)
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
    fn an_old_disk_changes_no_version_beside_a_missing_one(
        limit in 1..4_u32,
        before in any_writes_and_removals(),
        while_away in any_writes_and_removals(),
    ) {
        let rules = [ENABLE, Step::SetLimit(Retention::Old(limit))];
        Run::new().check_old_disk_beside_missing_one(&[&rules, &before[..]].concat(), &while_away);
    }

    /// A removed version may have been `null`, and then confirms no hint. So versions below all real ones may return.
    #[test]
    fn an_old_disk_displaces_no_version_beside_a_missing_one_despite_suspensions(
        limit in 1..4_u32,
        before in any_steps_with_suspensions(),
        while_away in any_steps_with_suspensions(),
    ) {
        let mut run = Run::new();
        let rules = [ENABLE, Step::SetLimit(Retention::Old(limit))];
        let expected = run.recover_old_disk_beside_missing_one(&[&rules, &before[..]].concat(), &while_away);
        let found = run.visible_versions();
        prop_assert!(found.starts_with(&expected) && found.first() == expected.first(), "{found:?} of {expected:?}");
    }

    #[test]
    fn a_disk_that_returns_after_an_incomplete_recovery_displaces_no_version(
        limit in 1..4_u32,
        before in any_steps_with_suspensions(),
        while_away in any_steps_with_suspensions(),
        meanwhile in prop::sample::select(vec![Meanwhile::Nothing, Meanwhile::Checkpoint]),
    ) {
        let rules = [ENABLE, Step::SetLimit(Retention::Old(limit))];
        Run::new().check_return_after_incomplete_recovery(&[&rules, &before[..]].concat(), &while_away, meanwhile);
    }

    #[test]
    fn a_missing_disk_changes_no_version_of_a_backup(before in any_steps_with_limits(), after in any_steps_with_limits()) {
        Run::new().check_backup_with_missing_disk(&before, &after);
    }

    #[test]
    fn missing_holders_cost_no_version_of_a_backup(before in any_steps_with_limits(), after in any_steps_with_limits()) {
        Run::new().check_backup_with_missing_holders(&before, &after);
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
