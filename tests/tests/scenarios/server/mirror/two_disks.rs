//! Of two disks, one may start alone only if the server has gone on with it after the other had failed.

use std::fs;
use std::process::Command;

use lode_tests::base::wait;
use lode_tests::disks::folder;
use lode_tests::peers::curl::Curl;
use lode_tests::server::{LIMIT, OneMachine};
use serde_json::Value;

use super::{RECONCILED, assert_no_recovery, await_members, await_voters};
use crate::server::disks::id_of;
use crate::server::{assert_holds, assert_says, await_copies, fill, filled_with, printed};

const READ_ONLY: &str = "--read-only-without-missing-disks";

/// A stopped store on two disks. Each has the catalog and all objects.
fn stopped() -> OneMachine {
    let mut store = filled_with(2, &["--catalog-copies", "2"]);
    await_members(&store, 2);
    await_copies(&store, 2);
    store.stop();
    store
}

#[test]
#[ignore = "needs curl"]
fn the_disk_that_went_on_starts_alone_and_the_one_that_was_away_waits_for_it() {
    let mut store = stopped();
    let survivor = id_of(&store, 0);
    let unplugged = store.scratch.join("unplugged");
    store.start();
    fs::rename(&store.folders[1], &unplugged).unwrap();
    await_voters(&store, 1);
    store.stop();
    store.start();
    assert_no_recovery(&store);
    fill(&store, 10..11);
    let _ = store.send("DELETE", "/photos/0", "").expect(204);
    store.stop();
    fs::rename(&unplugged, &store.folders[1]).unwrap();
    fs::rename(&store.folders[0], &unplugged).unwrap();

    store.start_waiting();
    for target in ["/photos/0", "/photos/10", "/minio/health/ready"] {
        assert_says(&store.send("GET", target, "").expect(503).text(), &[&survivor]);
    }
    let _ = store.send("GET", "/minio/health/live", "").expect(200);
    let folder = store.folders[0].display().to_string();
    assert_says(&printed(&store.lode(&["status"])), &["CRITICAL", &survivor, &folder, READ_ONLY]);
    let proxied = Curl::run(&["-H", "X-Forwarded-For: 192.0.2.1", &format!("http://{}/cluster", store.console)]).text();
    assert!(proxied.contains(&survivor) && !proxied.contains(&folder), "{proxied}");

    fs::rename(&unplugged, &store.folders[0]).unwrap();
    wait::until_true(LIMIT, "the server goes on", || store.printed().contains("API:"));
    assert_holds(&store, 1..11);
    let _ = store.send("GET", "/photos/0", "").expect(404);
}

#[test]
#[ignore = "a variation of another test: tests/run --all"]
fn a_copy_that_its_own_disk_knows_to_be_stale_waits_too_and_can_be_read() {
    let mut store = stopped();
    let site = store.folders[1].join("lode.sys/catalog-mirror");
    let earlier = store.scratch.join("earlier");
    printed(&Command::new("cp").arg("-aT").args([&site, &earlier]).output().unwrap());
    store.start();
    fill(&store, 10..11);
    store.stop();
    folder::remove(&site);
    fs::rename(&earlier, &site).unwrap();
    folder::remove(&store.folders[0]);

    assert_says(&store.start_waiting(), &["--recover-without-missing-disks"]);
    store.stop();
    store.options.push(READ_ONLY.into());
    store.start();
    assert_holds(&store, 0..10);
    assert_says(&printed(&store.lode(&["ls", "s3://photos/"])), &["  9\n"]);
    assert_says(&printed(&store.lode(&["status"])), &["an old state read-only", "--recover-without-missing-disks"]);
    store.stop();

    store.options.pop();
    store.options.push("--recover-without-missing-disks".into());
    store.start();
    assert_holds(&store, 0..11);
}

#[test]
#[ignore = "needs curl"]
fn after_a_loss_while_stopped_the_store_only_reads_on_request_until_it_is_recovered() {
    let mut store = stopped();
    let unplugged = store.scratch.join("unplugged");
    fs::rename(&store.folders[0], &unplugged).unwrap();
    store.options.push(READ_ONLY.into());
    store.start();
    assert_no_recovery(&store);
    for (method, target) in [("PUT", "/photos/refused"), ("DELETE", "/photos/0"), ("PUT", "/bucket")] {
        let _ = store.send(method, target, "").expect(503);
    }
    assert_holds(&store, 0..10);
    let status: Value = serde_json::from_str(&printed(&store.lode(&["status", "--json"]))).unwrap();
    let lost_disk = status["gone"][0]["address"].as_str().unwrap_or_else(|| panic!("{status}"));
    for command in ["forget", "replace"] {
        let refused = store.lode(&[command, lost_disk]);
        assert!(!refused.status.success());
        assert_says(&String::from_utf8_lossy(&refused.stderr), &["--recover-without-missing-disks"]);
    }
    store.stop();

    store.options.pop();
    store.options.push("--recover-without-missing-disks".into());
    store.start();
    assert_says(&store.log(), &[RECONCILED]);
    fill(&store, 10..11);
    assert_holds(&store, 0..11);
    let _ = store.send("GET", "/photos/refused", "").expect(404);
    let _ = store.send("DELETE", "/photos/0", "").expect(204);
    store.stop();
    store.options.pop();

    // The disk that was given up does not serve its old state, and does not undo anything when it returns.
    fs::rename(&unplugged, &store.folders[0]).unwrap();
    fs::rename(&store.folders[1], &unplugged).unwrap();
    store.start_waiting();
    store.stop();
    fs::rename(&unplugged, &store.folders[1]).unwrap();
    store.start();
    assert_holds(&store, 1..11);
    let _ = store.send("GET", "/photos/0", "").expect(404);
}

#[test]
#[ignore = "a variation of another test: tests/run --all"]
fn a_start_replaces_the_disk_that_the_server_went_on_without() {
    let mut store = stopped();
    store.start();
    fs::rename(&store.folders[0], store.scratch.join("unplugged")).unwrap();
    await_voters(&store, 1);
    store.stop();

    fs::create_dir(&store.folders[0]).unwrap();
    store.start();
    assert_no_recovery(&store);
    assert_holds(&store, 0..10);
    await_voters(&store, 2);
}

#[test]
#[ignore = "a variation of another test: tests/run --all"]
fn a_disk_that_went_on_alone_and_was_given_up_returns_with_its_writes() {
    let mut store = stopped();
    let unplugged = store.scratch.join("unplugged");
    let put = |store: &OneMachine, body: &str| _ = store.send("PUT", "/photos/both", body).expect(200);
    store.start();
    fs::rename(&store.folders[1], &unplugged).unwrap();
    await_voters(&store, 1);
    store.stop();
    store.start();
    fill(&store, 10..11);
    // These versions get higher numbers than the later one on the other disk.
    (0..3).for_each(|_| put(&store, "earlier"));
    store.stop();

    fs::rename(&unplugged, &store.folders[1]).unwrap();
    fs::rename(&store.folders[0], &unplugged).unwrap();
    store.options.push("--recover-without-missing-disks".into());
    store.start();
    fill(&store, 11..12);
    put(&store, "later");
    store.stop();

    store.options.pop();
    fs::rename(&unplugged, &store.folders[0]).unwrap();
    store.start();
    assert_holds(&store, 0..12);
    assert_eq!(store.send("GET", "/photos/both", "").expect(200).text(), "later");
}
