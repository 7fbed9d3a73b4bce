//! A recovery does not read some disks. Versions that were replaced may still be in a backup, or on a disk that has missed their
//! deletion.

mod later_recoveries;

use super::*;
use crate::catalog::interface::{BlobRequest, RecoveryRequest};
use crate::catalog::version_listing::WhichVersion;

/// What can happen after an incomplete recovery, before the missing disk returns.
#[derive(Debug, Clone, Copy)]
enum Meanwhile {
    /// `lode server` declares the catalog whole if the redundancy covers the missing disk. Only then does it make a checkpoint.
    Checkpoint,
    AnotherIncompleteRecovery,
    /// A backup is accepted that lacks only a write to another key.
    BackupIsAccepted,
    CatalogIsLost,
}

const ALL_MEANWHILE: [Meanwhile; 4] = [
    Meanwhile::Checkpoint,
    Meanwhile::AnotherIncompleteRecovery,
    Meanwhile::BackupIsAccepted,
    Meanwhile::CatalogIsLost,
];

/// What the client of a write has heard.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Outcome {
    Acknowledged,
    Unknown,
}

impl Run {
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

    /// A disk leaves between the two lists of steps, and is still missing when the catalog is lost. When it returns, there is another
    /// recovery. Versions below all real ones may return, but none may come between them.
    fn check_return_after_incomplete_recovery(
        &mut self,
        before: &[Step],
        while_away: &[Step],
        meanwhile: &[Meanwhile],
    ) {
        let on_old_disk = self.take_with_absent_disk(before, while_away);
        let expected = self.versions_within_limit();
        // In some buckets, this leaves a hint that the recovery must reject.
        for outcome in [Outcome::Acknowledged, Outcome::Acknowledged, Outcome::Acknowledged, Outcome::Unknown] {
            self.put_other_key(outcome);
        }
        self.store.logged(Request::Bucket(BucketRequest::List));
        self.take(Step::RecoverWithoutSomeDisks);
        for event in meanwhile {
            match event {
                Meanwhile::Checkpoint => {
                    self.store.answer(Request::Recovery(RecoveryRequest::HoldParts { hold: false }));
                    self.store.make_checkpoint();
                    self.store.collect();
                }
                Meanwhile::AnotherIncompleteRecovery => self.take(Step::RecoverWithoutSomeDisks),
                Meanwhile::BackupIsAccepted => self.accept_recent_backup(),
                Meanwhile::CatalogIsLost => self.store.lose_catalog(),
            }
        }
        let found = self.recover_with_returned_disk(&on_old_disk);
        assert!(found.starts_with(&expected) && found.first() == expected.first(), "{found:?} of {expected:?}");
    }

    /// Returns the visible versions once the limit has been applied.
    fn recover_with_returned_disk(&mut self, on_old_disk: &[BlobId]) -> Vec<Version> {
        self.return_disk(on_old_disk);
        self.store.recover();
        self.take(Step::Trim);
        self.visible_versions()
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
        // With two versions `null`, a client that deletes the older one by its ID would delete the newer one instead.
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

    /// Gives up the changes since this backup. The log then tells of that, and still has their entries.
    fn accept(&mut self, backup: Catalog) {
        self.restore(backup);
        self.store.accept();
        self.store.logged(Request::Bucket(BucketRequest::List));
    }

    /// Gives up one write to another key.
    fn accept_recent_backup(&mut self) {
        let backup = self.backup();
        self.put_other_key(Outcome::Acknowledged);
        self.accept(backup);
        self.store.make_checkpoint();
    }

    /// Writes another key of the bucket. Unless the write is acknowledged, its blob has no label.
    fn put_other_key(&self, outcome: Outcome) {
        let blob = self.store.next_blob_with_proof();
        self.store.put(ObjectPath { bucket: bucket(), key: "other".parse().unwrap() }, "body".into());
        if outcome == Outcome::Unknown {
            self.store.blobs.lock().unwrap().get_mut(&blob).unwrap().0.label = None;
        }
    }

    /// Only missing disks have these blobs.
    fn hide(&self, blobs: impl IntoIterator<Item = BlobId>) {
        self.store.converted.lock().unwrap().extend(blobs.into_iter().map(|blob| (blob, Vec::new())));
    }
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

proptest! {
    #![proptest_config(crate::base::slow_tests::slow_cases(2048))]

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
        meanwhile in prop::sample::subsequence(ALL_MEANWHILE.to_vec(), 0..=4),
    ) {
        let rules = [ENABLE, Step::SetLimit(Retention::Old(limit))];
        Run::new().check_return_after_incomplete_recovery(&[&rules, &before[..]].concat(), &while_away, &meanwhile);
    }

    #[test]
    fn a_disk_that_returns_after_an_incomplete_recovery_displaces_no_version_under_object_lock(
        before in any_steps_with_holds(),
        mut while_away in any_steps_with_holds(),
        meanwhile in prop::sample::subsequence(ALL_MEANWHILE.to_vec(), 0..=4),
    ) {
        let locked = [Step::SetLimit(Retention::Old(1)), ENABLE, Step::EnableLock];
        // A version whose hold was released stays beyond the limit for up to a day, or until a recovery.
        while_away.push(Step::SetLimit(Retention::Unlimited));
        Run::new().check_return_after_incomplete_recovery(&[&locked, &before[..]].concat(), &while_away, &meanwhile);
    }

    #[test]
    fn a_disk_that_returns_after_an_incomplete_recovery_displaces_no_version_under_changing_rules(
        before in any_steps_with_limits(),
        while_away in any_steps_with_limits(),
        meanwhile in prop::sample::subsequence(ALL_MEANWHILE.to_vec(), 0..=4),
    ) {
        let rules = [ENABLE, Step::SetLimit(Retention::Old(2))];
        Run::new().check_return_after_incomplete_recovery(&[&rules, &before[..]].concat(), &while_away, &meanwhile);
    }

    #[test]
    fn a_missing_disk_changes_no_version_of_a_backup(before in any_steps_with_limits(), after in any_steps_with_limits()) {
        Run::new().check_backup_with_missing_disk(&before, &after);
    }

    #[test]
    fn missing_holders_cost_no_version_of_a_backup(before in any_steps_with_limits(), after in any_steps_with_limits()) {
        Run::new().check_backup_with_missing_holders(&before, &after);
    }
}
