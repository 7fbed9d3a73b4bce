//! What the tests of `lode server` share.

use lode_tests::base::content;
use lode_tests::server::OneMachine;

/// An empty object, one that is packed into a segment, and two that are large enough for erasure coding.
const SIZES_BYTES: [usize; 4] = [0, 1_000, 600_000, 5_000_000];

/// Starts `lode server` on this many disks, with the empty bucket `photos`.
pub(crate) fn start(disks: usize) -> OneMachine {
    let mut store = OneMachine::with_folders(disks).and(&["--buckets", "photos"]);
    store.start();
    store
}

/// Stores one object of each size in `photos`, with keys that begin with `prefix`.
#[track_caller]
pub(crate) fn put_samples(store: &OneMachine, prefix: &str) {
    for size_bytes in SIZES_BYTES {
        let target = format!("/photos/{prefix}-{size_bytes}");
        let _ = store.s3_client().put(&target, &content::bytes(&target, size_bytes)).expect(200);
    }
}

/// Checks every byte of what [`put_samples`] has stored.
#[track_caller]
pub(crate) fn assert_has_samples(store: &OneMachine, prefix: &str) {
    for size_bytes in SIZES_BYTES {
        let target = format!("/photos/{prefix}-{size_bytes}");
        let reply = store.s3_client().get(&target).expect(200);
        content::assert_same(&reply.body, &content::bytes(&target, size_bytes), &target);
    }
}

/// Runs a `lode` command that must succeed, and returns its standard output.
#[track_caller]
pub(crate) fn run(store: &OneMachine, arguments: &[&str]) -> String {
    let output = store.lode(arguments);
    assert!(output.status.success(), "lode {arguments:?}: {}", String::from_utf8_lossy(&output.stderr));
    String::from_utf8(output.stdout).unwrap()
}
