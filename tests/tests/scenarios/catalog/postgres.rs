//! Runs the suites with PostgreSQL.

use std::sync::Arc;

use lode_core::catalog::interface::{Answer, Request};
use lode_core::catalog::{LockChange, LockRequest};
use lode_core::object::Version;
use lode_smol::catalog::{Catalog, PostgresCatalog};
use lode_tests::base::extent::some_or_all;
use lode_tests::base::wait;
use lode_tests::peers::postgres::Postgres;

use super::{
    ask, blob, buckets, commit, crashes, garbage, object, path, races, sequences, setback, tombstones, uploads,
};

#[test]
#[ignore = "needs PostgreSQL"]
fn answers_are_those_of_the_model() {
    let database = Postgres::shared().database();
    // Fewer than with SQLite, because recreating the schema takes longer than most sequences.
    sequences::agree_with_the_model(some_or_all(5, 100), || {
        Postgres::shared().sql(&database, "DROP SCHEMA IF EXISTS lode CASCADE");
        Box::new(open(&database))
    });
}

#[test]
#[ignore = "needs PostgreSQL"]
fn of_many_who_create_one_does() {
    let database = Postgres::shared().database();
    let rounds = some_or_all(30, 1000);
    races::one_creates(&two_handles_of(&database), rounds);
    // The writers that lost the race have left nothing behind.
    assert_eq!(
        Postgres::shared().sql(&database, "SELECT count(*), max(version) FROM lode.versions"),
        format!("{rounds}|1")
    );
    assert_eq!(Postgres::shared().sql(&database, "SELECT count(*) FROM lode.blobs"), rounds.to_string());
}

#[test]
#[ignore = "needs PostgreSQL"]
fn no_increment_is_lost() {
    races::no_increment_is_lost(&two_handles(), 8, some_or_all(20, 50));
}

#[test]
#[ignore = "needs PostgreSQL"]
fn of_many_who_change_a_record_one_does() {
    races::one_gets_a_record(&two_handles());
}

#[test]
#[ignore = "needs PostgreSQL"]
fn of_many_who_repair_one_does() {
    races::one_repairs(&two_handles(), some_or_all(30, 100));
}

#[test]
#[ignore = "needs PostgreSQL"]
fn commits_and_settlements_agree() {
    races::a_commit_and_a_settlement_agree(&two_handles(), some_or_all(50, 200));
}

#[test]
#[ignore = "needs PostgreSQL"]
fn of_two_copies_that_keep_each_other_one_stays() {
    races::one_copy_stays(&two_handles(), some_or_all(50, 200));
}

#[test]
#[ignore = "needs PostgreSQL"]
fn new_objects_get_the_present_time() {
    buckets::new_objects_get_the_present_time(&*two_handles()[0]);
}

#[test]
#[ignore = "needs PostgreSQL"]
fn a_key_is_written_while_it_is_forgotten() {
    tombstones::a_key_is_written_while_it_is_forgotten(&two_handles(), some_or_all(50, 500));
}

#[test]
#[ignore = "needs PostgreSQL"]
fn an_upload_ends_once() {
    uploads::an_upload_ends_once(&two_handles(), some_or_all(20, 200));
}

#[test]
#[ignore = "needs PostgreSQL"]
fn a_version_is_shared_once() {
    super::sharing::a_version_is_shared_once(&two_handles(), some_or_all(20, 200));
}

#[test]
#[ignore = "needs PostgreSQL"]
fn an_object_that_is_copied_has_its_parts() {
    uploads::a_copy_has_its_parts(&two_handles(), some_or_all(30, 300));
}

#[test]
#[ignore = "needs PostgreSQL"]
fn no_statement_removes_what_is_locked() {
    let database = Postgres::shared().database();
    let catalog = open(&database);
    ask(&catalog, commit(&path("a"), blob(1, 1), object(1), &[]));
    let remove = "DO $$ BEGIN DELETE FROM lode.versions; EXCEPTION WHEN raise_exception THEN NULL; END $$";
    for (holds, left) in [(true, "1"), (false, "0")] {
        let (path, version, change) = (path("a"), Version::FIRST, LockChange::LegalHold(holds));
        let request = LockRequest::Change { path, version, change, bypasses: false };
        assert_eq!(ask(&catalog, Request::Lock(request)), Answer::Done);
        Postgres::shared().sql(&database, remove);
        assert_eq!(Postgres::shared().sql(&database, "SELECT count(*) FROM lode.versions"), left);
    }
}

#[test]
#[ignore = "needs PostgreSQL"]
fn the_oldest_garbage_is_forgotten_first() {
    garbage::the_oldest_is_forgotten_first(&two_handles());
}

#[test]
#[ignore = "needs PostgreSQL"]
fn a_bucket_is_deleted_or_written() {
    buckets::one_is_deleted_or_written(&two_handles(), some_or_all(50, 200));
}

#[test]
#[ignore = "needs PostgreSQL"]
fn a_large_bucket_goes_in_steps() {
    buckets::a_large_one_goes_in_steps(&two_handles());
}

#[test]
#[ignore = "needs PostgreSQL"]
fn a_large_bucket_with_an_undo_window_logs_its_tombstones() {
    buckets::a_large_one_with_an_undo_window_logs_its_tombstones(&two_handles());
}

#[test]
#[ignore = "needs PostgreSQL"]
fn garbage_is_forgotten_once() {
    garbage::each_is_forgotten_once(&two_handles(), some_or_all(10, 50));
}

#[test]
#[ignore = "needs PostgreSQL"]
fn no_note_of_garbage_is_lost() {
    garbage::no_note_is_lost(&two_handles(), some_or_all(10, 50));
}

#[test]
#[ignore = "needs PostgreSQL"]
fn what_is_answered_is_seen_through_every_handle() {
    races::what_is_answered_is_seen(&two_handles(), some_or_all(200, 1000));
}

#[test]
#[ignore = "needs PostgreSQL"]
fn it_knows_what_it_lacks() {
    setback::knows_what_it_lacks(&open(&Postgres::shared().database()));
    setback::renumbers(&open(&Postgres::shared().database()));
    setback::names_void_blobs(&open(&Postgres::shared().database()));
}

#[test]
#[ignore = "needs PostgreSQL"]
fn it_keeps_a_second_request_for_a_checkpoint() {
    setback::keeps_a_second_request_for_a_checkpoint(&open(&Postgres::shared().database()));
}

#[test]
#[ignore = "needs PostgreSQL"]
fn what_was_told_outlives_kills() {
    if let Some(place) = crashes::place_of_the_child() {
        return crashes::write_until_killed(&open(&place));
    }
    let place = Postgres::shared().database();
    crashes::what_was_told_is_there(
        some_or_all(5, 20),
        "catalog::postgres::what_was_told_outlives_kills",
        &place,
        || {
            // The server may still execute what the child sent before it was killed.
            let here = "SELECT count(*) FROM pg_stat_activity
                    WHERE application_name = 'lode' AND datname = current_database()";
            let nobody_writes = || Postgres::shared().sql(&place, here) == "0";
            wait::until_true(wait::LIMIT, "the server is done with the child", nobody_writes);
            Box::new(open(&place))
        },
    );
}

fn open(url: &str) -> PostgresCatalog {
    let url = url.parse().expect("the harness gives good URLs");
    smol::block_on(PostgresCatalog::connect(&url)).unwrap_or_else(|error| panic!("{error}"))
}

fn two_handles() -> [Arc<dyn Catalog>; 2] {
    two_handles_of(&Postgres::shared().database())
}

fn two_handles_of(database: &str) -> [Arc<dyn Catalog>; 2] {
    [(); 2].map(|()| Arc::new(open(database)) as Arc<dyn Catalog>)
}
