//! The setting of redundancy: what a new store chooses, and how an operator changes it.

use std::collections::BTreeMap;
use std::fs;

use lode_tests::base::{content, wait};
use lode_tests::disks::folder;
use lode_tests::server::{LIMIT, OneMachine};
use lode_tests::verdict::Judged as _;
use serde_json::{Value, json};

use super::{assert_holds, assert_says, await_copies, filled, filled_with, printed};

const LARGE: usize = 2 << 20;

fn told(store: &OneMachine) -> Value {
    serde_json::from_str(&printed(&store.lode(&["redundancy", "--json"]))).expect("it is JSON")
}

#[track_caller]
fn set(store: &OneMachine, arguments: &[&str]) -> String {
    printed(&store.lode(&[&["redundancy", "set"], arguments].concat()))
}

/// Stores an object in one part.
pub(super) fn upload(store: &OneMachine, path: &str) {
    let file = store.scratch.join("large");
    fs::write(&file, content::bytes("large", LARGE)).expect("it can be written");
    let begun = store.send("POST", &format!("{path}?uploads="), "").expect(200).text();
    let id = begun.split("UploadId>").nth(1).expect("an id").trim_end_matches("</");
    let part =
        store.send_with(&format!("{path}?partNumber=2&uploadId={id}"), &["-T", &file.to_string_lossy()]).expect(200);
    let part = format!("<Part><PartNumber>2</PartNumber><ETag>{}</ETag></Part>", part.header("ETag").expect("a tag"));
    let list = format!("<CompleteMultipartUpload>{part}</CompleteMultipartUpload>");
    let _ = store
        .send_with(&format!("{path}?uploadId={id}"), &["-H", "Content-Type: text/xml", "--data-raw", &list])
        .expect(200);
}

/// Waits until the disks have so many large files of each code, or as a `copy`.
#[track_caller]
fn await_files(store: &OneMachine, expected: &Value) {
    wait::until_true(LIMIT, &format!("the disks have {expected}"), || {
        let mut counts = BTreeMap::new();
        let blobs = store.folders.iter().flat_map(|folder| folder::blobs(&folder.join("lode.sys/data")));
        for (blob, _) in blobs.filter(|(_, (_, bytes))| bytes.len() >= LARGE / 8) {
            let form = blob.split_shard().1.map_or_else(|| "copy".to_owned(), |shard| shard.code().to_string());
            *counts.entry(form).or_insert(0) += 1;
        }
        json!(counts) == *expected
    });
}

#[test]
#[ignore = "needs the release build"]
fn only_a_new_store_chooses_a_code() {
    for (folders, options, class, expected) in [
        (2, &[][..], "", None),
        (6, &[], "", Some("4+2")),
        (6, &[], "EC:3", Some("3+3")),
        (4, &["--copies", "3"], "", None),
        (4, &["--redundancy", "3+1"], "EC:2", Some("3+1")),
    ] {
        let mut store = OneMachine::with_folders(folders).and(options);
        store.variables.push(("MINIO_STORAGE_CLASS_STANDARD".into(), class.into()));
        store.start();
        assert_says(
            &store.printed(),
            &[&format!("{} on {folders} disks", expected.unwrap_or("copies of each object"))],
        );
        store.stop();
        store.folders.push(store.scratch.join("one more"));
        store.options = vec!["--redundancy".into(), "2+1".into()];
        store.start();
        assert_eq!(told(&store)["cluster"], json!(expected));
        assert_says(&store.log(), &["to change it, run `lode redundancy set 2+1`"]);
    }
    let mut store = OneMachine::with_folders(3).and(&["--redundancy", "4+2"]);
    assert_says(&store.refusal().1, &["6 disks are needed"]);
    assert!(!store.folders[0].exists());
}

#[test]
#[ignore = "needs curl"]
fn a_recovery_keeps_the_setting_and_its_absence() {
    for (options, expected) in [(["--copies", "3"], None), (["--redundancy", "3+1"], Some("3+1"))] {
        let mut store = filled_with(4, &options);
        // This waits until the change log has all settings.
        let _ = store.send("PUT", "/logged", "").expect(200);
        store.process().kill();
        store.wipe(store.catalog_folder());
        store.options.clear();
        store.start();
        assert_eq!(told(&store)["cluster"], json!(expected), "{}", store.log());
    }
}

#[test]
#[ignore = "needs curl"]
fn a_weak_setting_makes_a_recovery_wait_for_fewer_absent_disks() {
    let mut store = filled(4);
    set(&store, &["1", "--bucket", "photos", "--yes"]);
    store.stop();
    let away = store.folders.remove(store.catalog_folder());
    assert_says(&store.start_waiting(), &["--recover-without-missing-disks"]);
    store.stop();
    store.folders.push(away);
    store.start();
    assert_holds(&store, 0..10);
}

#[test]
#[ignore = "needs curl"]
fn a_change_is_checked_logged_carried_out_and_shown() {
    let store = filled_with(4, &["--copies", "3", "--audit-log", "-"]);
    upload(&store, "/photos/large");
    await_copies(&store, 3);
    for (arguments, reason) in [
        (&["3+1"][..], "add --yes"),
        (&["4+2", "--yes"], "6 disks are needed"),
        (&["4", "--bucket", "missing"], "bucket"),
        (&["1+1"], "at least 2 data shards"),
    ] {
        let refused = store.lode(&[&["redundancy", "set"], arguments].concat());
        assert!(!refused.status.success(), "{arguments:?}");
        assert_says(&String::from_utf8_lossy(&refused.stderr), &[reason]);
    }
    assert_eq!(told(&store)["cluster"], Value::Null);

    assert_says(&set(&store, &["2+2"]), &["erasure coding 2+2, and 3 copies of objects below"]);
    await_files(&store, &json!({ "2+2": 4 }));
    wait::until_true(LIMIT, "the shards are counted", || {
        let told = told(&store);
        told["stored"]["by_spare"] == json!({ "2": 1 }) && told["conversion"]["left"]["blobs"] == 0
    });
    assert_says(
        &printed(&store.lode(&["status"])),
        &["usable, with erasure coding 2+2", "1 version as 2+2, 1 can lose 2"],
    );
    assert_says(&store.page("/metrics").text(), &["\nlode_coded_blobs 1\n", "\nlode_conversion_left_blobs 0\n"]);
    wait::until_true(LIMIT, "the audit log has the change", || store.printed().contains("to=2%2B2"));
}

#[test]
#[ignore = "needs curl"]
fn no_figure_counts_on_disks_that_have_failed_since_the_last_copy_check() {
    let store = filled_with(6, &[]);
    upload(&store, "/photos/large");
    wait::until_true(LIMIT, "the shards are counted", || told(&store)["stored"]["by_spare"] == json!({ "2": 1 }));
    for at in [4, 5] {
        fs::rename(&store.folders[at], store.scratch.join(&format!("unplugged-{at}"))).expect("it can be moved");
    }
    store.await_verdict("two disks have failed", |all| {
        (all.iter().filter(|finding| finding["cause"] == "disk_failed").count() == 2).then_some(())
    });

    let cluster = store.page("/cluster").json();
    assert_eq!(cluster["survives"]["disks"], 0, "{cluster}");
    assert_eq!(cluster["redundancy"]["stored"]["by_spare"], json!({ "0": 1 }), "{cluster}");
    assert_ne!(cluster["upkeep"]["counted"]["short"], 0, "{cluster}");
    let status = String::from_utf8_lossy(&store.lode(&["status"]).stdout).into_owned();
    assert_says(&status, &["1 can lose 0 shards", "1 with missing shards"]);
    assert!(!status.contains("all shards present") && !status.contains("all copies present"), "{status}");
    let metrics = store.page("/metrics").text();
    assert_says(&metrics, &["\nlode_coded_blobs_without_spare 1\n", "\nlode_coded_blobs_short 1\n"]);
    assert!(!metrics.contains("\nlode_blobs_short 0\n"), "{metrics}");
}

#[test]
#[ignore = "needs curl"]
fn of_two_changes_at_once_the_weaker_does_not_replace_the_stronger() {
    let store = filled(4);
    for _ in 0..20 {
        set(&store, &["2", "--yes"]);
        let is_set = |to| store.lode(&["redundancy", "set", to]).status.success();
        let [three, four] = std::thread::scope(|scope| {
            ["3", "4"].map(|to| scope.spawn(move || is_set(to))).map(|thread| thread.join().expect("lode runs"))
        });
        assert!(three || four);
        assert_eq!(told(&store)["cluster"], if four { "4" } else { "3" });
    }
}

#[test]
#[ignore = "needs curl"]
fn parts_follow_their_bucket_and_those_with_copies_of_them() {
    let store = filled_with(4, &["--redundancy", "3+1", "--buckets", "vault,archive"]);
    let copy = |to| store.send_with(to, &["-X", "PUT", "-H", "x-amz-copy-source: photos/large"]).expect(200).status;
    set(&store, &["4", "--bucket", "vault"]);
    upload(&store, "/photos/large");
    copy("/archive/large");
    await_files(&store, &json!({ "3+1": 4 }));
    copy("/vault/large");
    await_files(&store, &json!({ "3+1": 4, "copy": 4 }));
    set(&store, &["2+2", "--bucket", "archive"]);
    await_files(&store, &json!({ "2+2": 4, "copy": 4 }));
    for path in ["/photos/large", "/archive/large", "/vault/large"] {
        content::assert_same(&store.send("GET", path, "").expect(200).body, &content::bytes("large", LARGE), path);
    }
}
