//! Four full disks get a fifth.

use std::time::Instant;

use lode_tests::base::wait;
use lode_tests::disks::folder::SmallDisk;
use lode_tests::server::{LIMIT, OneMachine};

use super::{assert_says, printed};

/// Some bodies are small enough for a batch, and some are not.
fn body(number: usize) -> String {
    format!("{number:05}").repeat([4_000, 12_000, 25_000, 60_000][number % 4])
}

fn put(store: &OneMachine, number: usize) -> u16 {
    let file = store.scratch.join("body");
    std::fs::write(&file, body(number)).expect("it can be written");
    let (user, url) =
        (format!("{}:{}", store.key.0, store.key.1), format!("http://{}/objects/{number}", store.console));
    lode_tests::peers::curl::Curl::run(&["--user", &user, "-T", &file.to_string_lossy(), &url]).status
}

#[test]
#[ignore = "takes long: tests/run --all"]
fn a_new_disk_makes_room_on_full_ones() {
    let disks = [32, 32, 32, 32, 48].map(|mib| SmallDisk::mount(mib << 20));
    let mut store = OneMachine::with_folders(0).and(&["--reserve", "4MiB", "--copies", "3"]);
    store.folders = disks[..4].iter().map(|disk| disk.path().to_owned()).collect();
    store.start();
    printed(&store.lode(&["rebalance", "pause"]));
    let stored = (0..1000).take_while(|number| put(&store, *number) == 200).count();
    assert!((100..1000).contains(&stored), "{stored}: {}", store.log());
    store.stop();

    store.folders.push(disks[4].path().to_owned());
    store.start();
    let upkeep = || store.page("/cluster").expect(200).json()["upkeep"].clone();
    wait::until_true(LIMIT, "the pause has outlasted the restart", || upkeep()["rebalancing"]["state"] == "paused");
    assert_says(&String::from_utf8_lossy(&store.lode(&["status"]).stdout), &["% full: paused until"]);
    assert_says(&store.page("/metrics").text(), &["lode_rebalance_paused 1", "lode_rebalance_moved_bytes_total 0"]);
    let refused = (stored..1000).find(|number| put(&store, *number) != 200).expect("one disk is too few for a write");
    let needed_bytes = upkeep()["rebalancing"]["left_bytes"].as_u64().expect("a number");

    printed(&store.lode(&["rebalance", "resume"]));
    assert_ne!(upkeep()["rebalancing"]["state"], "paused");
    let resumed = Instant::now();
    wait::until_true(wait::LIMIT, "writes work again", || put(&store, refused) == 200);
    println!("writes work again after {:?}", resumed.elapsed());
    let even = wait::until(3 * LIMIT, "the disks are even", || {
        Some(upkeep()["rebalancing"].clone()).filter(|told| told["state"] == "even")
    });
    println!("after {:?}, with {needed_bytes} bytes to move: {even}", resumed.elapsed());
    wait::until_true(LIMIT, "`df` agrees, once the dead bytes are compacted", || {
        let df = std::process::Command::new("df").arg("--output=pcent").args(&store.folders).output().expect("df runs");
        let mut percents: Vec<u64> =
            printed(&df).lines().filter_map(|line| line.trim_matches([' ', '%']).parse().ok()).collect();
        percents.sort_unstable();
        percents[4] - percents[0] <= 5
    });
    assert!(even["moved_bytes"].as_u64() <= Some(needed_bytes * 11 / 10), "{even} for {needed_bytes}");
    wait::until_true(LIMIT, "all copies are counted", || {
        let counted = &upkeep()["counted"];
        counted["outdated"] == false && counted["by_copies"][0]["copies"] == 3 && counted["short"] == 0
    });
    (0..=refused)
        .for_each(|number| assert!(store.page(&format!("/objects/{number}")).text() == body(number), "{number}"));
    assert!(!store.log().contains("come through API servers"), "{}", store.log());
}
