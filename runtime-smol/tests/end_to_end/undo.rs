//! Within a bucket's undo window, accidents can be undone.

use std::time::{Duration, SystemTime};

use lode_core::base::time::WallTime;
use lode_core::s3::timestamp::Timestamp;
use lode_tests::base::wait;
use lode_tests::server::OneMachine;

use crate::store;

fn store_with_undo_window() -> OneMachine {
    let store = store::start(1);
    store::run(&store, &["bucket", "set", "photos", "--undo", "7d"]);
    store
}

/// A time after all earlier requests and before all later ones, in RFC 3339. The history has a resolution of a millisecond.
fn mark_time() -> String {
    let margin = Duration::from_millis(2);
    let mark = SystemTime::now() + margin;
    wait::until_true(wait::LIMIT, "the clock has passed the mark", || SystemTime::now() > mark + margin);
    Timestamp(WallTime::EPOCH + mark.duration_since(SystemTime::UNIX_EPOCH).unwrap()).to_string()
}

#[test]
fn an_undo_reverts_overwrites_deletions_and_new_objects() {
    let store = store_with_undo_window();
    let s3 = store.s3_client();
    let _ = s3.put("/photos/overwritten", b"first original").expect(200);
    let _ = s3.put("/photos/deleted", b"second original").expect(200);
    let before_accident = mark_time();
    let _ = s3.put("/photos/overwritten", b"garbage").expect(200);
    let _ = s3.delete("/photos/deleted").expect(204);
    let _ = s3.put("/photos/new", b"garbage").expect(200);

    store::run(&store, &["undo", "s3://photos", "--to", &before_accident, "--yes"]);
    assert_eq!(s3.get("/photos/overwritten").expect(200).text(), "first original");
    assert_eq!(s3.get("/photos/deleted").expect(200).text(), "second original");
    let _ = s3.get("/photos/new").expect(404);
}

#[test]
fn a_deleted_bucket_is_restored_after_a_kill() {
    let mut store = store_with_undo_window();
    let s3 = store.s3_client();
    let _ = s3.put("/photos/only", b"original").expect(200);
    let before_accident = mark_time();
    let _ = s3.delete("/photos/only").expect(204);
    let _ = s3.delete("/photos").expect(204);
    store.process().kill();
    // `--buckets` would create a new bucket with this name.
    store.options.clear();
    store.start();
    let _ = s3.get("/photos").expect(404);

    store::run(&store, &["undo", "s3://photos", "--to", &before_accident, "--yes"]);
    assert_eq!(s3.get("/photos/only").expect(200).text(), "original");
}
