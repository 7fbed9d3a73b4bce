//! A recovery drops the versions that a bucket's limit of old versions has removed, and no others.

use super::old_disks::Step::{PassWindow, Put, Remove, SetLimit, SetVersioning, SwitchWindowOn, Trim, Undo};
use super::old_disks::{Run, check_steps};
use super::*;
use crate::catalog::interface::GarbageRequest;
use crate::catalog::lock::{self, BucketLock};
use crate::object::Retention::{Old, Unlimited};

fn set_limit(limit: u32) -> Request {
    Request::Bucket(BucketRequest::SetRetention { bucket: bucket(), retention: Old(limit) })
}

impl Run {
    fn visible_numbers(&self) -> Vec<u64> {
        self.visible_versions().into_iter().map(Version::number).collect()
    }

    fn enable_object_lock(&mut self) {
        self.take(SetVersioning(Versioning::Enabled));
        let name = lock::SETTING.parse().unwrap();
        let value = Some(BucketLock::default().to_xml().parse().unwrap());
        self.store.logged(Request::Bucket(BucketRequest::SetSetting { bucket: bucket(), name, value }));
    }

    fn recover_without_some_disks(&self) {
        let mut survey = self.store.survey(false).unwrap();
        survey.options.lacks_servers = true;
        mend(survey);
    }

    fn backup(&self) -> Catalog {
        self.store.catalog.lock().unwrap().0.clone()
    }

    fn restore(&self, backup: Catalog) {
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
