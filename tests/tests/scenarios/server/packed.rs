//! Small objects are packed: their space, its return, and the way back to files.

use lode_tests::base::wait;
use lode_tests::disks::folder;
use lode_tests::lode;
use lode_tests::server::LIMIT;

use super::{assert_holds, assert_says, await_copies, filled, printed};

#[test]
#[ignore = "needs curl"]
fn small_objects_take_no_inode_and_their_space_comes_back() {
    let store = filled(1);
    let (root, body) = (store.folders[0].join("lode.sys/data"), "x".repeat(1024));
    let target = |number| format!("/photos/2026/summer/IMG_{number:04}.jpg");
    (0..100).for_each(|number| drop(store.send("PUT", &target(number), &body).expect(200)));
    let lengths = || folder::blobs(&root).into_values().map(|(_, bytes)| bytes.len());
    assert!(lengths().filter(|length| (1024..=1536).contains(length)).count() >= 100, "{:?}", lengths().max());
    assert_eq!(folder::files(&root.join("blobs")), []);
    // One is too little to be compacted.
    let _ = store.send("DELETE", &target(0), "").expect(204);
    wait::until_true(LIMIT, "the status has dead bytes", || printed(&store.lode(&["status"])).contains("reclaimable"));
    let metrics = store.page("/metrics").text();
    assert!(
        metrics.lines().any(|line| line.starts_with("lode_disk_dead_bytes{") && !line.ends_with(" 0")),
        "{metrics}"
    );
    (1..100).for_each(|number| drop(store.send("DELETE", &target(number), "").expect(204)));
    wait::until_true(LIMIT, "the space is back", || {
        let segments = folder::segments(&root).into_values().filter_map(|path| std::fs::read(path).ok());
        segments.flatten().filter(|byte| *byte == b'x').count() < 5 * body.len()
    });
    assert_holds(&store, 0..10);
}

#[test]
#[ignore = "needs curl"]
fn folders_are_unpacked_for_an_earlier_release_and_packed_again() {
    let mut store = filled(1);
    await_copies(&store, 1);
    store.stop();
    let root = store.folders[0].join("lode.sys/data");
    let blobs = folder::blobs(&root).len();
    let unpacked = lode::run(&["unpack", &store.folders[0].display().to_string()]);
    assert_says(&printed(&unpacked), &[&format!("blobs unpacked: {blobs}\n")]);
    assert_eq!((folder::files(&root.join("blobs")).len(), folder::segments(&root).len()), (blobs, 0));
    store.start();
    wait::until_true(LIMIT, "the files are packed", || folder::files(&root.join("blobs")).is_empty());
    assert_holds(&store, 0..10);
    let mistyped = store.scratch.join("mistyped");
    assert!(!lode::run(&["unpack", &mistyped.display().to_string()]).status.success() && !mistyped.exists());
}
