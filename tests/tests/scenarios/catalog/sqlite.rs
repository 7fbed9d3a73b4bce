//! Runs the suites with SQLite.

use std::path::Path;
use std::sync::Arc;

use lode_smol::catalog::Catalog;
use lode_smol::catalog::sqlite::SqliteCatalog;
use lode_tests::base::extent::some_or_all;
use lode_tests::base::scratch::Scratch;

use super::{buckets, crashes, garbage, races, sequences, setback, tombstones, uploads};

#[test]
#[ignore = "takes a minute"]
fn answers_are_those_of_the_model() {
    let folder = std::cell::RefCell::new(Scratch::new());
    sequences::agree_with_the_model(some_or_all(5, 300), || {
        // All catalogs together would take 20 GB with their reserves.
        folder.replace(Scratch::new());
        Box::new(open(&folder.borrow().join("catalog")))
    });
}

#[test]
fn of_many_who_create_one_does() {
    races::one_creates(&two_handles(&Scratch::new()), some_or_all(100, 1000));
}

#[test]
fn no_increment_is_lost() {
    races::no_increment_is_lost(&two_handles(&Scratch::new()), 8, some_or_all(20, 50));
}

#[test]
fn of_many_who_change_a_record_one_does() {
    races::one_gets_a_record(&two_handles(&Scratch::new()));
}

#[test]
fn of_many_who_repair_one_does() {
    races::one_repairs(&two_handles(&Scratch::new()), some_or_all(30, 100));
}

#[test]
fn commits_and_settlements_agree() {
    races::a_commit_and_a_settlement_agree(&two_handles(&Scratch::new()), some_or_all(50, 200));
}

#[test]
fn of_two_copies_that_keep_each_other_one_stays() {
    races::one_copy_stays(&two_handles(&Scratch::new()), some_or_all(50, 200));
}

#[test]
fn new_objects_get_the_present_time() {
    buckets::new_objects_get_the_present_time(&*two_handles(&Scratch::new())[0]);
}

#[test]
fn a_key_is_written_while_it_is_forgotten() {
    tombstones::a_key_is_written_while_it_is_forgotten(&two_handles(&Scratch::new()), some_or_all(50, 500));
}

#[test]
fn an_upload_ends_once() {
    uploads::an_upload_ends_once(&two_handles(&Scratch::new()), some_or_all(20, 200));
}

#[test]
fn a_version_is_shared_once() {
    super::sharing::a_version_is_shared_once(&two_handles(&Scratch::new()), some_or_all(20, 200));
}

#[test]
fn an_object_that_is_copied_has_its_parts() {
    uploads::a_copy_has_its_parts(&two_handles(&Scratch::new()), some_or_all(30, 300));
}

#[test]
fn the_oldest_garbage_is_forgotten_first() {
    garbage::the_oldest_is_forgotten_first(&two_handles(&Scratch::new()));
}

#[test]
fn a_bucket_is_deleted_or_written() {
    buckets::one_is_deleted_or_written(&two_handles(&Scratch::new()), some_or_all(50, 200));
}

#[test]
fn a_large_bucket_goes_in_steps() {
    buckets::a_large_one_goes_in_steps(&two_handles(&Scratch::new()));
}

#[test]
fn a_large_bucket_with_an_undo_window_logs_its_tombstones() {
    buckets::a_large_one_with_an_undo_window_logs_its_tombstones(&two_handles(&Scratch::new()));
}

#[test]
fn garbage_is_forgotten_once() {
    garbage::each_is_forgotten_once(&two_handles(&Scratch::new()), some_or_all(10, 50));
}

#[test]
fn no_note_of_garbage_is_lost() {
    garbage::no_note_is_lost(&two_handles(&Scratch::new()), some_or_all(10, 50));
}

#[test]
fn what_is_answered_is_seen_through_every_handle() {
    races::what_is_answered_is_seen(&two_handles(&Scratch::new()), some_or_all(200, 1000));
}

#[test]
fn it_knows_what_it_lacks() {
    let folder = Scratch::new();
    setback::knows_what_it_lacks(&open(&folder.join("one")));
    setback::renumbers(&open(&folder.join("other")));
    setback::names_void_blobs(&open(&folder.join("third")));
}

#[test]
fn it_keeps_a_second_request_for_a_checkpoint() {
    let folder = Scratch::new();
    setback::keeps_a_second_request_for_a_checkpoint(&open(&folder.join("one")));
}

#[test]
fn what_was_told_outlives_kills() {
    if let Some(place) = crashes::place_of_the_child() {
        return crashes::write_until_killed(&open(Path::new(&place)));
    }
    let folder = Scratch::new();
    let file = folder.join("catalog");
    let place = file.to_str().expect("a path of text");
    crashes::what_was_told_is_there(some_or_all(5, 20), "catalog::sqlite::what_was_told_outlives_kills", place, || {
        Box::new(open(&file))
    });
}

fn open(path: &Path) -> SqliteCatalog {
    SqliteCatalog::open(path).unwrap_or_else(|error| panic!("{error}"))
}

fn two_handles(folder: &Scratch) -> [Arc<dyn Catalog>; 2] {
    [(); 2].map(|()| Arc::new(open(&folder.join("catalog"))) as Arc<dyn Catalog>)
}
