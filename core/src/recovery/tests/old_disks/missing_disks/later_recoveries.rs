//! Which hints later recoveries still follow, after an incomplete recovery or an accepted catalog has cancelled the limits.

use super::*;
use crate::recovery::mend::rejections::MAX_REJECTIONS;

#[test]
fn a_replaced_version_does_not_push_out_another_when_its_disk_returns_after_an_incomplete_recovery() {
    for meanwhile in ALL_MEANWHILE.chunks(1).chain([&[][..], &ALL_MEANWHILE]) {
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

#[test]
fn accepting_a_backup_cancels_the_hints_that_an_incomplete_recovery_has_followed() {
    let mut run = Run::new();
    run.take_all(&WRITE_NULL_IN_THE_MIDDLE);
    let null = run.store.versions_of(path()).swap_remove(1);
    let accepted = run.backup();
    run.take_all(&[Step::Put, Step::Remove(0), Step::RecoverWithoutSomeDisks]);
    run.return_disk(&[null.blob]);
    run.accept(accepted);
    run.store.lose_catalog();
    run.store.recover();

    assert!(run.visible_versions().contains(&null.version));
}

#[test]
fn a_version_null_whose_hold_was_unread_also_stays_in_the_next_recovery() {
    let mut run = Run::new();
    run.take_all(&LOCK_BUCKET_WITH_NULL);
    let batch_with_hold = run.store.next_blob_with_proof();
    run.take_all(&[Step::Hold(1, true), Step::Put, Step::Put, Step::SetLimit(Retention::Old(5))]);
    run.hide([batch_with_hold]);
    run.take(Step::RecoverWithoutSomeDisks);
    run.store.recover();

    assert!(run.visible_versions().contains(&Version::FIRST));
}

#[test]
fn a_later_gap_does_not_confirm_a_write_that_an_incomplete_recovery_has_left_out() {
    let mut run = Run::new();
    run.take_all(&WRITE_NULL_IN_THE_MIDDLE);
    let null = run.store.versions_of(path()).swap_remove(1);
    let on_missing_disk = run.put_without_label();
    run.take_all(&[ENABLE, Step::Put]);
    run.return_disk(&[null.blob]);
    run.take(Step::RecoverWithoutSomeDisks);
    run.store.answer(Request::Recovery(RecoveryRequest::HoldParts { hold: false }));
    run.take(Step::Remove(0));
    run.deliver(on_missing_disk);
    run.store.recover();

    assert!(run.visible_versions().contains(&null.version));
}

#[test]
fn a_replaced_version_takes_no_room_from_the_writes_after_an_incomplete_recovery() {
    let mut run = Run::new();
    let held_and_two_more = [Step::Put, Step::Hold(0, true), Step::Put, Step::Put];
    let before = [&[ENABLE, Step::EnableLock, Step::SetLimit(Retention::Old(1))], &held_and_two_more[..]].concat();
    let on_old_disk =
        run.take_with_absent_disk(&before, &[Step::Put, Step::SetLimit(Retention::Old(3)), Step::Hold(2, false)]);
    run.take_all(&[Step::RecoverWithoutSomeDisks, Step::Put]);
    let expected = run.visible_versions();
    run.return_disk(&on_old_disk);
    run.store.lose_catalog();
    run.store.recover();

    assert_eq!(run.visible_versions(), expected);
}

/// An incomplete recovery has kept a version although a hint names it. The gap of a later removal would seem to confirm that hint.
struct KeptAgainstHint {
    run: Run,
    kept: Version,
    /// They include the batch with the hint.
    earlier_blobs: Vec<BlobId>,
}

impl KeptAgainstHint {
    fn new() -> Self {
        let mut run = Run::new();
        run.take_all(&WRITE_NULL_IN_THE_MIDDLE);
        let null = run.store.versions_of(path()).swap_remove(1);
        let unacknowledged = run.put_without_label().blob;
        run.take_all(&[ENABLE, Step::Put]);
        run.return_disk(&[null.blob]);
        run.hide([unacknowledged]);
        let earlier_blobs = run.stored_blobs();
        run.take(Step::RecoverWithoutSomeDisks);
        run.store.answer(Request::Recovery(RecoveryRequest::HoldParts { hold: false }));
        Self { run, kept: null.version, earlier_blobs }
    }
}

#[test]
fn a_version_that_an_incomplete_recovery_has_kept_against_a_hint_stays_in_later_ones() {
    let KeptAgainstHint { mut run, kept, earlier_blobs } = KeptAgainstHint::new();
    run.take(Step::Remove(0));
    for recovery in ["second", "third"] {
        run.return_disk(&earlier_blobs);
        run.take(Step::RecoverWithoutSomeDisks);
        assert!(run.visible_versions().contains(&kept), "after the {recovery} recovery");
        run.store.answer(Request::Recovery(RecoveryRequest::HoldParts { hold: false }));
        run.store.make_checkpoint();
    }
}

#[test]
fn a_rejection_reaches_the_log_without_a_checkpoint() {
    let KeptAgainstHint { mut run, kept, .. } = KeptAgainstHint::new();
    run.take_all(&[Step::Remove(0), Step::RecoverWithoutSomeDisks]);
    assert!(run.visible_versions().contains(&kept));
}

#[test]
fn a_hint_on_an_old_disk_stays_rejected_after_the_log_has_forgotten_it() {
    let KeptAgainstHint { mut run, kept, earlier_blobs } = KeptAgainstHint::new();
    run.wait_days(31);
    run.take(Step::Remove(0));
    run.store.forget_expired_entries();
    run.return_disk(&earlier_blobs);
    run.store.lose_catalog();
    run.store.recover();
    assert!(run.visible_versions().contains(&kept));
}

#[test]
fn too_many_rejections_also_cancel_a_hint_that_was_renewed_while_the_clock_was_ahead() {
    let mut run = Run::new();
    run.take_all(&WRITE_NULL_IN_THE_MIDDLE);
    let null = run.store.versions_of(path()).swap_remove(1);
    let unacknowledged = run.put_without_label().blob;
    run.take_all(&[ENABLE, Step::Put]);
    let true_time = run.store.catalog.lock().unwrap().1;
    run.wait_days(1);
    run.store.accept();
    let ahead = core::mem::replace(&mut run.store.catalog.lock().unwrap().1, true_time);
    run.store.make_checkpoint();

    // No recovery can confirm these hints, because it finds none of their writes.
    let unconfirmed_hint = |key| {
        let subject = format!("replaced photos 1 {ahead} 2 {ahead} 2 {ahead} other-{key}").parse().unwrap();
        changes::Entry::new(changes::Change { subject, revision: ahead }, changes::Fact::Gone)
    };
    let entries = (0..=MAX_REJECTIONS).map(unconfirmed_hint).collect();
    run.store.put(changes::path(), Batch { series: None, entries }.to_string());
    run.return_disk(&[null.blob]);
    run.hide([unacknowledged]);
    run.take(Step::RecoverWithoutSomeDisks);
    assert!(run.visible_versions().contains(&null.version));

    run.store.answer(Request::Recovery(RecoveryRequest::HoldParts { hold: false }));
    run.take_all(&[Step::Remove(0), Step::RecoverWithoutSomeDisks]);
    assert!(run.visible_versions().contains(&null.version));
}

#[test]
fn a_hint_counts_while_the_log_has_it_however_long_a_disk_stays_missing() {
    let mut run = Run::new();
    let on_old_disk = run.take_with_absent_disk(&WRITE_NULL_IN_THE_MIDDLE, &REPLACE_NULL);
    let expected = run.visible_versions();
    run.take(Step::RecoverWithoutSomeDisks);
    run.wait_days(31);
    run.put_other_key(Outcome::Acknowledged);

    assert_eq!(run.recover_with_returned_disk(&on_old_disk), expected);
}

#[test]
fn an_unacknowledged_write_costs_another_key_no_version() {
    let mut run = Run::new();
    for step in WRITE_NULL_IN_THE_MIDDLE {
        run.take(step);
        if matches!(step, Step::Put) {
            run.put_other_key(Outcome::Acknowledged);
        }
    }
    let on_old_disk = run.stored_blobs();
    run.put_other_key(Outcome::Unknown);
    run.take_all(&REPLACE_NULL);
    let expected = run.visible_versions();
    run.take(Step::RecoverWithoutSomeDisks);

    assert_eq!(run.recover_with_returned_disk(&on_old_disk), expected);
}

#[test]
fn a_rejected_hint_leaves_the_others_of_its_key_in_force() {
    let mut run = Run::new();
    run.take_all(&[ENABLE, Step::EnableLock, Step::SetLimit(Retention::Old(1))]);
    run.take_all(&[Step::Put, Step::Hold(0, true), Step::Put, Step::Put]);
    let on_old_disk = run.stored_blobs();
    let third = run.store.versions_of(path())[0].blob;
    run.take(Step::Put);
    let unacknowledged = run.put_without_label().blob;
    run.take_all(&[Step::SetLimit(Retention::Old(3)), Step::Put, Step::Hold(3, false)]);
    run.hide([unacknowledged]);
    run.return_disk(&[third]);
    run.take(Step::RecoverWithoutSomeDisks);
    let expected = run.visible_versions();
    assert_eq!(expected.iter().map(|version| version.number()).collect::<Vec<_>>(), [6, 4, 3, 1]);

    assert_eq!(run.recover_with_returned_disk(&on_old_disk), expected);
}

#[test]
fn a_later_undo_window_does_not_bring_back_a_replaced_version() {
    let while_away = [&REPLACE_NULL[..], &[Step::SwitchWindowOn]].concat();
    Run::new().check_old_disk_beside_missing_one(&WRITE_NULL_IN_THE_MIDDLE, &while_away);
    Run::new().check_return_after_incomplete_recovery(&WRITE_NULL_IN_THE_MIDDLE, &while_away, &[]);
}

#[test]
fn a_version_that_an_accepted_catalog_has_replaced_does_not_push_out_another() {
    for acceptances in 1..=2 {
        let mut run = Run::new();
        let on_old_disk = run.take_with_absent_disk(&WRITE_NULL_IN_THE_MIDDLE, &REPLACE_NULL);
        let expected = run.visible_versions();
        for _ in 0..acceptances {
            run.accept_recent_backup();
        }
        for recovery in ["first", "second"] {
            run.store.lose_catalog();
            assert_eq!(run.recover_with_returned_disk(&on_old_disk), expected, "in the {recovery} recovery");
            run.store.make_checkpoint();
            run.store.collect();
        }
    }
}

#[test]
fn accepting_an_older_backup_cancels_the_hints_of_a_catalog_that_was_accepted_before() {
    let mut run = Run::new();
    run.take_all(&WRITE_NULL_IN_THE_MIDDLE);
    let null = run.store.versions_of(path()).swap_remove(1);
    let older = run.backup();
    run.take_all(&[Step::Put, Step::Remove(0)]);
    run.accept(run.backup());
    run.store.make_checkpoint();
    run.return_disk(&[null.blob]);
    run.accept(older);
    run.store.lose_catalog();
    run.store.recover();

    assert!(run.visible_versions().contains(&null.version));
}

#[test]
fn a_recovery_rejects_no_hint_unless_it_reaches_its_last_requests() {
    let mut with_rejection = 0;
    for requests in 0.. {
        let mut run = Run::new();
        run.take_all(&[ENABLE, Step::EnableLock, Step::SetLimit(Retention::Old(1))]);
        let on_old_disk =
            run.take_with_absent_disk(&[Step::Put, Step::Hold(0, true), Step::Put, Step::Put], &[Step::Put]);
        let successor = run.store.versions_of(path())[0].blob;
        run.take_all(&[Step::SetLimit(Retention::Old(2)), Step::Hold(2, false)]);
        let expected = run.visible_versions();
        run.return_disk(&on_old_disk);
        run.hide([successor]);
        run.store.lose_catalog();
        let mut survey = run.store.survey(false).unwrap();
        survey.options.lacks_servers = true;
        *run.store.requests_left.lock().unwrap() = Some(requests);
        let has_finished = at_once(survey.mend(Choices::default(), CatalogId::new(97))).is_ok();
        *run.store.requests_left.lock().unwrap() = None;
        if has_finished {
            break;
        }
        run.return_disk(&[successor]);
        run.recover_without_some_disks();
        run.take(Step::Trim);
        with_rejection += usize::from(run.visible_versions() != expected);
    }
    // The rejections and the cancellation are the last two requests before the one that ends the recovery.
    assert!(with_rejection <= 2, "{with_rejection} interruptions have left a rejection");
}

#[test]
fn an_interrupted_acceptance_leaves_the_hints_of_its_catalog_in_force() {
    for requests in 0.. {
        let mut run = Run::new();
        let on_old_disk = run.take_with_absent_disk(&WRITE_NULL_IN_THE_MIDDLE, &REPLACE_NULL);
        let expected = run.visible_versions();
        let survey = run.store.survey(false).unwrap();
        *run.store.requests_left.lock().unwrap() = Some(requests);
        let has_finished = at_once(survey.accept(CatalogId::new(97))).is_ok();
        *run.store.requests_left.lock().unwrap() = None;
        run.accept_recent_backup();
        run.store.lose_catalog();

        assert_eq!(run.recover_with_returned_disk(&on_old_disk), expected, "interrupted after {requests} requests");
        if has_finished {
            return;
        }
    }
}

#[test]
fn an_accepted_catalog_renews_no_hint_against_a_version_that_it_has() {
    let mut run = Run::new();
    run.take_all(&[ENABLE, Step::EnableLock, Step::SetLimit(Retention::Old(1)), Step::Put, Step::Put]);
    let first = run.store.versions_of(path()).swap_remove(1);
    let backup = run.backup();
    run.take_all(&[Step::Put, Step::SetLimit(Retention::Old(5))]);
    run.return_disk(&[first.blob]);
    run.restore(backup);
    // Nobody has noticed that the catalog was set back. The entry about this removal names the first version as live.
    run.wait_days(1);
    run.take(Step::Remove(0));
    run.store.recover();
    assert!(run.visible_versions().contains(&first.version));
    run.wait_days(20);
    run.accept_recent_backup();
    run.wait_days(15);
    run.store.forget_expired_entries();
    run.store.lose_catalog();
    run.store.recover();

    assert!(run.visible_versions().contains(&first.version));
}
