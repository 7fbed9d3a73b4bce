//! A recovery drops the versions that a bucket's limit of old versions has removed, and no others.

use super::old_disks::Step::{
    Delete, EnableLock, Hold, PassWindow, Put, Remove, SetLimit, SetVersioning, SwitchWindowOff, SwitchWindowOn, Trim,
    TrimOne, Undo,
};
use super::old_disks::{Run, check_steps};
use super::*;
use crate::catalog::interface::GarbageRequest;
use crate::object::Retention::{Old, Unlimited};
use crate::object::VersionLabel;

fn set_limit(limit: u32) -> Request {
    Request::Bucket(BucketRequest::SetRetention { bucket: bucket(), retention: Old(limit) })
}

/// The label of a write, which has not reached the disks yet.
#[derive(Clone, Copy)]
pub(super) struct DelayedLabel {
    pub(super) blob: BlobId,
    label: Option<VersionLabel>,
}

impl Run {
    pub(super) fn put_without_label(&self) -> DelayedLabel {
        let blob = self.store.next_blob_with_proof();
        self.store.put(path(), "unlabelled".into());
        let label = self.store.blobs.lock().unwrap().get_mut(&blob).unwrap().0.label.take();
        DelayedLabel { blob, label }
    }

    pub(super) fn deliver(&self, delayed: DelayedLabel) {
        self.store.blobs.lock().unwrap().get_mut(&delayed.blob).unwrap().0.label = delayed.label;
    }

    fn wait_ten_minutes(&self) {
        self.store.catalog.lock().unwrap().1 += 600_000;
    }

    pub(super) fn wait_days(&self, days: u64) {
        self.store.catalog.lock().unwrap().1 += days * 86_400_000;
    }

    fn visible_numbers(&self) -> Vec<u64> {
        self.visible_versions().into_iter().map(Version::number).collect()
    }

    fn enable_object_lock(&mut self) {
        self.take_all(&[SetVersioning(Versioning::Enabled), EnableLock]);
    }

    pub(super) fn recover_without_some_disks(&self) {
        let mut survey = self.store.survey(false).unwrap();
        survey.options.lacks_servers = true;
        mend(survey);
    }

    pub(super) fn backup(&self) -> Catalog {
        self.store.catalog.lock().unwrap().0.clone()
    }

    pub(super) fn restore(&self, backup: Catalog) {
        self.store.catalog.lock().unwrap().0 = backup;
    }
}

#[test]
fn an_overwritten_version_stays_gone_after_the_limit_is_raised() {
    check_steps(&[Put], &[Put, SetLimit(Old(3))]);
    check_steps(&[SwitchWindowOn, Put], &[Put, PassWindow, SetLimit(Old(3))]);
    check_steps(&[SetLimit(Old(1)), Put], &[Put, Put, Remove(0), SetLimit(Unlimited)]);
}

#[test]
fn a_backup_does_not_bring_an_overwritten_version_back_after_the_limit_is_raised() {
    let mut run = Run::new();
    run.take(Put);
    let backup = run.backup();
    let on_old_disk = run.stored_blobs();
    run.take_all(&[Put, SetLimit(Old(3)), Put]);
    run.restore(backup);
    run.return_disk(&on_old_disk);
    run.store.recover();
    assert_eq!(run.visible_numbers(), [3, 2]);
}

#[test]
fn what_a_lowered_limit_has_removed_stays_gone() {
    let three_versions = [SetLimit(Unlimited), Put, Put, Put];
    check_steps(&three_versions, &[SetLimit(Old(1)), Trim, Remove(0)]);
    check_steps(&three_versions, &[SetLimit(Old(0)), Trim, SetLimit(Unlimited)]);
}

#[test]
fn what_a_lowered_limit_has_removed_stays_gone_if_it_is_raised_before_all_is_removed() {
    check_steps(&[SetLimit(Unlimited), Put, Put, Put], &[SetLimit(Old(0)), TrimOne, SetLimit(Unlimited)]);
}

#[test]
fn what_was_pushed_out_before_an_undo_window_was_opened_stays_gone() {
    check_steps(&[SetLimit(Old(2)), Put], &[Put, Put, Put, SwitchWindowOn, Remove(1)]);
    check_steps(&[SetLimit(Old(2)), Put], &[Put, Put, Put, Remove(1), SwitchWindowOn]);
}

#[test]
fn what_a_replaced_null_version_has_pushed_out_stays_gone() {
    let enabled = [SetVersioning(Versioning::Enabled), SetLimit(Old(1)), Put, Put];
    check_steps(&enabled, &[SetVersioning(Versioning::Suspended), Put, SetLimit(Old(2)), Put]);
}

#[test]
fn a_null_version_stays_gone_if_the_one_that_has_replaced_it_is_removed() {
    let with_null = [Put, SetVersioning(Versioning::Enabled), Put];
    check_steps(&with_null, &[SetVersioning(Versioning::Suspended), Put, Remove(0)]);
    check_steps(&with_null, &[SetVersioning(Versioning::Suspended), Delete, Remove(0)]);
    let suspended = SetVersioning(Versioning::Suspended);
    check_steps(&[suspended, Put], &[Put, SetVersioning(Versioning::Enabled), Put, suspended, Put, Remove(0)]);
}

#[test]
fn a_null_version_stays_gone_if_the_import_that_has_replaced_it_is_removed() {
    let mut run = Run::new();
    run.take_all(&[Put, SetVersioning(Versioning::Enabled), Put]);
    let on_old_disk = run.stored_blobs();
    run.store.import("null", 4, false);
    run.take(Remove(0));
    assert_eq!(run.visible_numbers(), [2]);
    run.check_recoveries(&on_old_disk);
}

#[test]
fn a_limit_of_zero_does_not_hide_that_a_delete_marker_was_null() {
    let suspended = [SetVersioning(Versioning::Suspended), Put];
    check_steps(&suspended, &[Delete, SetLimit(Old(0))]);
    check_steps(&[SetVersioning(Versioning::Suspended), Put, SetLimit(Old(0)), Delete], &[SetLimit(Old(1)), Put]);
}

#[test]
fn what_a_replaced_version_had_pushed_out_stays_gone() {
    let full = [SetLimit(Old(1)), SetVersioning(Versioning::Enabled), Put, Put];
    check_steps(&full, &[Put, SetLimit(Old(0)), Put, SetVersioning(Versioning::Suspended), Put]);
}

#[test]
fn overwriting_the_null_version_again_adds_nothing_to_the_log() {
    let mut run = Run::new();
    run.take_all(&[SetVersioning(Versioning::Enabled), Put, SetVersioning(Versioning::Suspended), Put]);
    run.store.put(path(), "again".into());
    let marked = at_once(Io::new(&run.store).fetch(query::unlogged_changes(None, PAGE))).unwrap();
    assert_eq!(marked.changes, []);
}

#[test]
fn a_version_that_was_pushed_out_after_its_lock_had_ended_stays_gone() {
    let held = [SetLimit(Old(1)), SetVersioning(Versioning::Enabled), EnableLock, Put, Hold(0, true), Put, Put];
    check_steps(&held, &[Hold(2, false), Put, SetLimit(Unlimited)]);
}

#[test]
fn versions_that_a_limit_of_zero_has_yet_to_remove_keep_their_ids() {
    let mut run = Run::new();
    run.take_all(&[SetLimit(Unlimited), Put, Put, SetLimit(Old(0)), SetVersioning(Versioning::Enabled)]);
    let rules = run.store.settings(bucket()).record.rules();
    assert!(run.store.versions_of(path()).iter().all(|record| !rules.is_null(None, record.written)));
    run.check_recoveries(&[]);
    assert_eq!(run.visible_numbers(), [2, 1]);
}

/// The disks still have the label with the number that the version had before the first recovery.
#[test]
fn a_renumbered_version_that_is_the_oldest_stays() {
    let mut run = Run::new();
    run.take(SetLimit(Old(2)));
    let backup = run.backup();
    run.take(Put);
    run.restore(backup);
    run.store.put(path(), "renumbered".into());
    run.store.recover();
    run.take_all(&[Put, Put, Remove(0)]);
    assert_eq!(run.visible_numbers(), [3, 2]);
    run.store.lose_catalog();
    run.store.recover();
    assert_eq!(run.visible_numbers().len(), 2);
}

#[test]
fn a_renumbered_version_stays_when_the_versions_before_it_are_removed() {
    let mut run = Run::new();
    run.take(SetLimit(Old(2)));
    let backup = run.backup();
    run.take_all(&[Put, Put, Put, Put]);
    run.restore(backup);
    run.store.put(path(), "renumbered".into());
    run.store.recover();
    run.take_all(&[SetLimit(Old(0)), Trim]);
    run.store.lose_catalog();
    run.store.recover();
    assert_eq!(run.store.object().size_bytes, "renumbered".len() as u64);
}

#[test]
fn an_overwritten_version_with_an_id_stays_gone_after_the_undo_window_has_passed_it() {
    let suspended = [SwitchWindowOn, Put, SetLimit(Old(1)), SetVersioning(Versioning::Suspended)];
    check_steps(&suspended, &[SetLimit(Old(0)), Put, PassWindow, SetLimit(Old(1)), SwitchWindowOff, Put]);
}

#[test]
fn the_oldest_version_of_a_history_that_was_given_up_does_not_count() {
    let mut run = Run::new();
    run.take_all(&[SwitchWindowOn, SetVersioning(Versioning::Enabled), Put, Put, Put]);
    let backup = run.backup();
    run.take_all(&[Remove(2), Remove(1), Remove(0)]);
    let on_old_disk = run.stored_blobs();
    run.restore(backup);
    run.store.accept();
    assert_eq!(run.visible_numbers(), [3, 2, 1]);
    run.check_recoveries(&on_old_disk);
}

#[test]
fn what_a_write_without_a_label_has_pushed_out_stays() {
    let mut run = Run::new();
    run.take_all(&[SetLimit(Old(1)), SetVersioning(Versioning::Enabled), EnableLock, Put, Put]);
    let unlabelled = run.store.next_blob_with_proof();
    run.store.put(path(), "unlabelled".into());
    run.store.blobs.lock().unwrap().get_mut(&unlabelled).unwrap().0.label = None;
    run.store.put(path(), "labelled".into());
    run.store.logged(Request::Bucket(BucketRequest::List));
    for _ in 0..2 {
        run.store.lose_catalog();
        run.store.recover();
        assert_eq!(run.visible_numbers(), [4, 2]);
    }
}

impl Run {
    /// Stores the marked subjects in a batch that the next recovery does not see, and makes that recovery.
    fn recover_without_last_batch(&self) {
        self.store.logged(Request::Bucket(BucketRequest::List));
        let late_batch = self.store.found(changes::path()).record.blob;
        self.store.converted.lock().unwrap().insert(late_batch, Vec::new());
        self.store.lose_catalog();
        self.store.recover();
        self.return_disk(&[late_batch]);
    }
}

#[test]
fn a_late_batch_does_not_replace_a_version_that_was_locked_since() {
    let mut run = Run::new();
    run.take_all(&[SetLimit(Old(1)), SetVersioning(Versioning::Enabled), EnableLock, Put, Hold(0, true), Put, Put]);
    run.take(Hold(2, false));
    run.store.put(path(), "pushes the first one out".into());
    run.recover_without_last_batch();
    run.store.logged(lock(LockChange::LegalHold(true)));
    run.store.lose_catalog();
    run.store.recover();
    assert_eq!(run.visible_numbers(), [4, 3, 1]);
}

#[test]
fn a_late_batch_does_not_replace_the_null_version_by_one_that_has_got_an_id() {
    let mut run = Run::new();
    run.take_all(&[Put, SetVersioning(Versioning::Enabled), Put]);
    run.store
        .answer(Request::Bucket(BucketRequest::SetVersioning { bucket: bucket(), versioning: Versioning::Suspended }));
    run.store.put(path(), "null".into());
    run.recover_without_last_batch();
    assert_eq!(run.visible_numbers(), [3, 2, 1]);
    run.store.logged(Request::Bucket(BucketRequest::List));
    run.store.lose_catalog();
    run.store.recover();
    assert_eq!(run.visible_numbers(), [3, 2, 1]);
}

#[test]
fn a_null_version_that_was_replaced_before_an_incomplete_recovery_takes_no_room() {
    let mut run = Run::new();
    let [enabled, suspended] = [Versioning::Enabled, Versioning::Suspended].map(SetVersioning);
    run.take_all(&[SetLimit(Old(2)), enabled, Put, suspended, Put, enabled, Put]);
    let on_old_disk = run.stored_blobs();
    run.take_all(&[suspended, Put]);
    run.recover_without_some_disks();
    run.store.recover();
    run.take_all(&[enabled, Remove(0), Put]);
    run.return_disk(&on_old_disk);
    run.store.lose_catalog();
    run.store.recover();
    assert!(run.visible_numbers().contains(&1), "{:?}", run.visible_numbers());
}

#[test]
fn a_catalog_that_lacks_a_version_does_not_name_a_later_one_as_the_oldest() {
    let mut run = Run::new();
    run.take(SetVersioning(Versioning::Enabled));
    let on_missing_disk = run.store.next_blob_with_proof();
    run.take_all(&[Put, SetVersioning(Versioning::Suspended), Put]);
    run.store.converted.lock().unwrap().insert(on_missing_disk, Vec::new());
    run.store.lose_catalog();
    run.recover_without_some_disks();
    run.take(Delete);
    run.return_disk(&[on_missing_disk]);
    run.store.lose_catalog();
    run.store.recover();
    assert_eq!(run.visible_numbers(), [3, 1]);
}

#[test]
fn what_a_write_without_a_label_has_replaced_stays_after_its_blob_is_deleted() {
    let mut run = Run::new();
    run.take_all(&[Put, SetVersioning(Versioning::Enabled), Put, SetVersioning(Versioning::Suspended)]);
    let unlabelled = run.put_without_label().blob;
    run.store.set_versioning(Versioning::Enabled);
    run.wait_ten_minutes();
    run.store.put(path(), "much later".into());
    for _ in 0..2 {
        run.store.lose_catalog();
        run.store.recover();
        assert_eq!(run.visible_numbers(), [4, 2, 1]);
        run.store.logged(Request::Bucket(BucketRequest::List));
        run.store.converted.lock().unwrap().insert(unlabelled, Vec::new());
    }
}

#[test]
fn a_hold_in_a_backup_does_not_keep_a_version_that_was_released_and_pushed_out() {
    let mut run = Run::new();
    run.take_all(&[SetLimit(Old(1)), SetVersioning(Versioning::Enabled), EnableLock, Put, Hold(0, true), Put, Put]);
    let backup = run.backup();
    run.take_all(&[Hold(2, false), Put]);
    run.restore(backup);
    run.store.recover();
    assert_eq!(run.visible_numbers(), [4, 3]);
}

/// Because of that write, the recovery does not follow the hint that names the version.
#[test]
fn a_hold_in_a_backup_does_not_keep_a_released_version_beside_a_write_without_a_label() {
    let mut run = Run::new();
    run.take_all(&[SetLimit(Old(1)), SetVersioning(Versioning::Enabled), EnableLock, Put, Hold(0, true), Put, Put]);
    let backup = run.backup();
    run.take_all(&[Hold(2, false), Put]);
    run.put_without_label();
    run.restore(backup);
    run.store.recover();
    assert_eq!(run.visible_numbers(), [4, 3]);
}

#[test]
fn a_write_without_a_label_does_not_bring_back_what_was_replaced_long_before_it() {
    let [enabled, suspended] = [Versioning::Enabled, Versioning::Suspended].map(SetVersioning);
    let mut run = Run::new();
    run.take_all(&[Put, enabled, Put]);
    let on_old_disk = run.stored_blobs();
    run.take_all(&[suspended, Put, Remove(0), enabled]);
    run.wait_ten_minutes();
    run.put_without_label();
    run.wait_ten_minutes();
    run.take(Put);
    for recovery in 1..=3 {
        run.return_disk(&on_old_disk);
        run.store.lose_catalog();
        run.store.recover();
        assert_eq!(run.visible_numbers(), [5, 2], "recovery {recovery}");
        run.store.make_checkpoint();
    }
}

#[test]
fn a_write_below_a_later_one_stays_abandoned_when_its_label_arrives() {
    let [enabled, suspended] = [Versioning::Enabled, Versioning::Suspended].map(SetVersioning);
    // In the first case, the write has replaced the version `null`. In the second, it has pushed out the oldest version.
    for steps in [[Put, enabled, Put, suspended], [SetLimit(Old(2)), enabled, Put, Put]] {
        let mut run = Run::new();
        run.take_all(&steps);
        let late = run.put_without_label();
        run.store.set_versioning(Versioning::Enabled);
        run.wait_ten_minutes();
        run.store.put(path(), "much later".into());
        for recovery in 1..=3 {
            run.store.lose_catalog();
            run.store.recover();
            assert_eq!(run.visible_numbers(), [4, 2, 1], "recovery {recovery} after {steps:?}");
            run.store.make_checkpoint();
            run.deliver(late);
        }
    }
}

#[test]
fn a_write_below_a_later_one_returns_with_a_catalog_that_has_it() {
    // After 29 more days, the log has forgotten the first recovery.
    for (is_accepted, days) in [(false, 0), (true, 0), (false, 29), (true, 29)] {
        let mut run = Run::new();
        run.take_all(&[Put, SetVersioning(Versioning::Enabled), Put, SetVersioning(Versioning::Suspended)]);
        let late = run.put_without_label();
        run.store.set_versioning(Versioning::Enabled);
        run.wait_ten_minutes();
        run.store.put(path(), "much later".into());
        let backup = run.backup();
        run.store.lose_catalog();
        run.store.recover();
        run.store.logged(Request::Bucket(BucketRequest::List));

        run.restore(backup);
        run.wait_days(2);
        if is_accepted {
            run.store.accept();
        } else {
            run.store.recover();
        }
        run.store.logged(Request::Bucket(BucketRequest::List));
        run.deliver(late);
        if days > 0 {
            run.wait_days(days);
            run.store.forget_expired_entries();
        }
        for recovery in 1..=2 {
            run.store.lose_catalog();
            run.store.recover();
            assert_eq!(run.visible_numbers(), [4, 3, 2], "recovery {recovery}, accepted: {is_accepted}, {days} days");
            run.store.make_checkpoint();
        }
    }
}

#[test]
fn a_suspended_put_replaces_a_deletion_from_under_a_limit_of_zero() {
    let mut run = Run::new();
    run.take_all(&[SetVersioning(Versioning::Suspended), Put, SetLimit(Old(0)), Delete, SetLimit(Unlimited)]);
    assert_eq!(run.store.shown_ids(), ["null"]);
    run.take(Put);
    assert_eq!(run.store.shown_ids(), ["null"]);
}

#[test]
fn a_deletion_under_a_limit_of_zero_keeps_its_id_after_the_limit_is_raised() {
    for steps in [[SetLimit(Old(0)), Delete], [Delete, SetLimit(Old(0))]] {
        let mut run = Run::new();
        run.take_all(&[SetVersioning(Versioning::Suspended), Put]);
        run.take_all(&steps);
        run.store.make_checkpoint();
        run.take(SetLimit(Unlimited));
        run.store.lose_catalog();
        run.store.recover();
        assert_eq!(run.store.shown_ids(), ["null"], "{steps:?}");
    }
}

#[test]
fn a_deletion_under_a_limit_of_zero_stays_overwritten() {
    let deleted = [SetVersioning(Versioning::Suspended), Put, SetLimit(Old(0)), Delete];
    check_steps(&deleted, &[Put, SetLimit(Old(1)), Put]);
}

#[test]
fn a_backup_does_not_bring_back_what_a_lowered_limit_has_removed() {
    let mut run = Run::new();
    run.take_all(&[SetLimit(Unlimited), Put, Put, Put]);
    let backup = run.backup();
    run.take_all(&[SetLimit(Old(1)), Trim, SetLimit(Unlimited)]);
    run.restore(backup);
    run.store.recover();
    assert_eq!(run.visible_numbers(), [3, 2]);
}

#[test]
fn a_bucket_with_versioning_does_not_get_more_versions_back_than_its_limit() {
    let mut run = Run::new();
    run.take_all(&[SetLimit(Old(1)), SetVersioning(Versioning::Enabled), Put]);
    let on_old_disk = run.stored_blobs();
    run.take_all(&[Put, Put]);
    run.check_recoveries(&on_old_disk);
}

#[test]
fn a_limit_that_was_raised_again_in_time_removes_nothing() {
    check_steps(&[SetLimit(Unlimited), Put, Put, Put], &[SetLimit(Old(0)), SetLimit(Unlimited)]);
}

/// The log has such a removal only when the window has passed, which is after the next write.
#[test]
fn a_removed_version_that_an_undo_window_has_kept_takes_no_room() {
    check_steps(&[], &[SwitchWindowOn, SetLimit(Old(1)), Put, Put, Remove(0), Put, PassWindow]);
}

#[test]
fn a_replaced_null_version_takes_no_room() {
    let suspended = [SetLimit(Old(2)), Put, SetVersioning(Versioning::Suspended), Put];
    check_steps(&suspended, &[Put, SetVersioning(Versioning::Enabled), Put, Remove(0)]);
}

#[test]
fn a_delete_marker_whose_entry_is_lost_may_have_replaced_the_null_version() {
    let mut run = Run::new();
    run.take_all(&[SetLimit(Old(1)), SetVersioning(Versioning::Enabled), Put]);
    run.take_all(&[SetVersioning(Versioning::Suspended), Put]);
    run.store.delete(path());
    run.store.lose_catalog();
    run.store.recover();
    assert!(run.visible_numbers().contains(&1), "{:?}", run.visible_numbers());
}

#[test]
fn a_version_that_an_undo_has_brought_back_during_the_trimming_stays() {
    let mut run = Run::new();
    run.take_all(&[SwitchWindowOn, SetLimit(Unlimited), Put, Put, Put]);
    let other = ObjectPath { bucket: bucket(), key: "b".parse().unwrap() };
    for _ in 0..4 {
        run.store.put(other.clone(), "body".into());
    }
    run.take(SetLimit(Old(1)));
    let (before, _) = run.store.histories();
    // This passes our key, and stops within the other one.
    run.store.answer(Request::Garbage(GarbageRequest::Clear { limit: 2 }));
    assert_eq!(run.visible_numbers(), [3, 2]);
    run.store.undo(before, None);
    run.take_all(&[Trim, SetLimit(Unlimited)]);
    assert_eq!(run.visible_numbers(), [3, 2, 1]);
    run.check_recoveries(&[]);
}

#[test]
fn a_recovery_that_cannot_read_the_raised_limit_costs_no_version() {
    let mut run = Run::new();
    run.take_all(&[SetLimit(Old(1)), SetVersioning(Versioning::Enabled), Put, Put]);
    let backup = run.backup();
    run.store.logged(set_limit(9));
    let raise = run.store.found(changes::path()).record.blob;
    run.take_all(&[Put, Put, Put, Remove(0)]);
    run.store.blobs.lock().unwrap().get_mut(&raise).unwrap().1 = "damaged".into();
    run.restore(backup);
    mend(run.store.survey(true).unwrap());
    assert_eq!(run.visible_numbers(), [4, 3, 2, 1]);
    run.store.make_checkpoint();
    run.store.recover();
    assert_eq!(run.visible_numbers(), [4, 3, 2, 1]);
    run.take(SetLimit(Old(9)));
    run.check_recoveries(&[]);
}

/// A catalog that may lack objects cannot log which versions were below a removed one.
#[test]
fn an_overwritten_version_does_not_become_current_while_disks_are_not_read() {
    let mut run = Run::new();
    run.recover_without_some_disks();
    run.take(Put);
    let on_old_disk = run.stored_blobs();
    run.take_all(&[Put, Remove(0)]);
    run.store.lose_catalog();
    run.recover_without_some_disks();
    run.return_disk(&on_old_disk);
    run.store.lose_catalog();
    run.recover_without_some_disks();
    assert_eq!(run.visible_versions(), []);
}

#[test]
fn an_overwritten_version_does_not_become_current_if_only_the_last_removal_lacks_a_gap() {
    let mut run = Run::new();
    run.take_all(&[SetLimit(Old(1)), Put]);
    let on_old_disk = run.stored_blobs();
    run.take_all(&[Put, Put, Remove(0)]);
    run.recover_without_some_disks();
    run.take(Remove(0));
    run.check_recoveries(&on_old_disk);
}

#[test]
fn what_object_lock_has_kept_while_disks_were_missing_stays() {
    let mut run = Run::new();
    run.store.logged(Request::Bucket(BucketRequest::Delete { bucket: bucket() }));
    run.recover_without_some_disks();
    run.store.logged(Request::Bucket(BucketRequest::Create { bucket: bucket() }));
    run.take(SetLimit(Old(1)));
    run.enable_object_lock();
    run.take_all(&[Put, Put, Put, SetLimit(Unlimited)]);
    assert_eq!(run.visible_numbers(), [3, 2, 1]);
    run.check_recoveries(&[]);
}

#[test]
fn a_clock_that_was_ahead_when_the_limit_was_raised_costs_no_version() {
    let mut run = Run::new();
    run.take(Put);
    let move_clock = |run: &Run, millis: i64| {
        let clock = &mut run.store.catalog.lock().unwrap().1;
        *clock = clock.strict_add_signed(millis);
    };
    move_clock(&run, 600_000);
    run.take(SetLimit(Unlimited));
    move_clock(&run, -600_000);
    run.take_all(&[Put, Put]);
    run.check_recoveries(&[]);
}

#[test]
fn a_version_that_an_undo_has_brought_back_stays() {
    check_steps(&[], &[SwitchWindowOn, Put, Put, SetLimit(Old(3)), Undo(2), Put, PassWindow]);
}

#[test]
fn a_removed_write_has_applied_the_limit_even_if_an_undo_window_keeps_it() {
    check_steps(&[SetLimit(Old(1)), Put], &[Put, Put, SwitchWindowOn, Remove(0)]);
}

#[test]
fn a_write_from_before_the_versioning_has_not_replaced_a_version_that_has_outlived_it() {
    let lowered = [SwitchWindowOn, SetLimit(Old(1)), Put, Put, SetLimit(Old(0))];
    check_steps(&lowered, &[Undo(2), SetVersioning(Versioning::Enabled)]);
    check_steps(&lowered, &[Remove(0), PassWindow, SetVersioning(Versioning::Enabled)]);
}

#[test]
fn a_version_that_was_locked_has_outlasted_the_limit() {
    for is_released in [false, true] {
        let mut run = Run::new();
        run.take(SetLimit(Old(1)));
        run.enable_object_lock();
        let version = run.store.put_with(path(), "held".into(), " s3-legal-hold=ON");
        run.take_all(&[Put, Put, Remove(0)]);
        if is_released {
            let change = LockChange::LegalHold(false);
            run.store.logged(Request::Lock(LockRequest::Change { path: path(), version, change, bypasses: false }));
        }
        assert_eq!(run.visible_numbers(), [2, 1]);
        run.check_recoveries(&[]);
    }
}

#[test]
fn only_locked_versions_outlast_a_former_limit() {
    let mut run = Run::new();
    run.take(SetLimit(Old(1)));
    run.enable_object_lock();
    run.store.put_with(path(), "held".into(), " s3-legal-hold=ON");
    run.take(Put);
    let on_old_disk = run.stored_blobs();
    run.take_all(&[Put, Put, SetLimit(Unlimited)]);
    assert_eq!(run.visible_numbers(), [4, 3, 1]);
    run.check_recoveries(&on_old_disk);
}

/// The restored catalog believes that its limit has applied all the time.
#[test]
fn raising_the_limit_in_a_stale_catalog_costs_no_version() {
    for is_logged in [false, true] {
        let mut run = Run::new();
        run.take(Put);
        let backup = run.backup();
        run.take_all(&[SetLimit(Old(3)), Put, Put]);
        run.restore(backup);
        if is_logged {
            run.store.logged(set_limit(5));
        } else {
            run.store.answer(set_limit(5));
        }
        run.store.recover();
        assert_eq!(run.visible_numbers(), [3, 2, 1]);
        run.check_recoveries(&[]);
    }
}

#[test]
fn writes_that_were_given_up_do_not_push_out_the_version_of_an_accepted_catalog() {
    let mut run = Run::new();
    run.take(Put);
    let backup = run.backup();
    let in_backup = run.stored_blobs();
    run.take(Put);
    run.return_disk(&in_backup);
    run.restore(backup);
    run.store.accept();
    run.store.logged(set_limit(3));
    run.store.lose_catalog();
    run.store.recover();
    assert!(run.visible_numbers().contains(&1), "{:?}", run.visible_numbers());
}

#[test]
fn versions_that_the_operator_has_chosen_to_get_back_survive_the_next_recovery() {
    let mut run = Run::new();
    run.take(Put);
    let on_old_disk = run.stored_blobs();
    run.take_all(&[Put, SetLimit(Old(1))]);
    run.return_disk(&on_old_disk);
    run.store.lose_catalog();
    let choices = Choices { least_retention: Some(Old(3)), ..Choices::default() };
    at_once(run.store.survey(false).unwrap().mend(choices, CatalogId::new(98))).unwrap();
    assert_eq!(run.visible_numbers(), [2, 1]);
    run.check_recoveries(&on_old_disk);
}
