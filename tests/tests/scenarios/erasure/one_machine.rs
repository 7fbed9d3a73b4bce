//! `lode server` with six disks, and boto3.

use std::fs;
use std::os::unix::fs::FileExt as _;
use std::path::PathBuf;

use lode_core::redundancy::erasure::Shard;
use lode_tests::base::wait;
use lode_tests::disks::folder;
use lode_tests::lode;
use lode_tests::server::OneMachine;

use super::{LIMIT, await_form, large_blobs, not_in_form};

fn six_disks() -> OneMachine {
    // On a busy machine, a copy can arrive after its upload was given up. Only a sweep finds that.
    let mut store = OneMachine::with_folders(6).and(&["--garbage-age", "45s"]);
    let key = String::from_utf8_lossy(&lode::run(&["encryption-key"]).stdout).trim().to_owned();
    store.variables.push(("LODE_ENCRYPTION_KEY".into(), key));
    store.variables.push(("LODE_NO_AUTO_ENCRYPTION".into(), "on".into()));
    store
}

fn roots_of(store: &OneMachine) -> Vec<PathBuf> {
    store.folders.iter().map(|folder| folder.join("lode.sys/data")).collect()
}

fn filled() -> (OneMachine, Vec<PathBuf>) {
    let mut store = six_disks();
    store.start();
    client(&store, "write");
    let roots = roots_of(&store);
    await_form(&roots, "4+2");
    (store, roots)
}

#[track_caller]
fn client(store: &OneMachine, task: &str) {
    let output = store.client("coded_objects.py").arg(task).output().expect("the client runs");
    assert!(output.status.success(), "{}\n{}", String::from_utf8_lossy(&output.stderr), store.log());
}

#[test]
#[ignore = "needs Python"]
fn any_two_disks_may_be_lost_and_a_third_gives_503() {
    let (mut store, roots) = filled();
    client(&store, "check");
    for (key, shards) in [("1048576", "4+2.5"), ("parts", "shards (4+2) of 3 of 3 parts")] {
        let located = store.lode(&["locate", "--all", &format!("s3://coded/{key}")]);
        assert!(String::from_utf8_lossy(&located.stdout).contains(shards), "{located:?}");
    }
    store.stop();
    let catalog = store.catalog_folder();
    store.folders.swap(0, catalog);

    let mut away = store.folders.split_off(3);
    store.start();
    let _ = store.send("GET", "/coded/1048576", "").expect(503);
    store.stop();
    store.folders.push(away.remove(0));
    store.start();
    client(&store, "check");
    store.stop();

    // The catalog is lost with the first one.
    store.folders.extend(away);
    store.wipe(0);
    store.wipe(1);
    store.start();
    client(&store, "check");
    await_form(&roots, "4+2");
    store.await_filled();
    store.stop();
    store.wipe(2);
    store.wipe(3);
    store.start();
    client(&store, "check");
}

#[test]
#[ignore = "takes long: tests/run --all"]
fn shards_that_are_damaged_or_mixed_up_are_worked_around_and_rebuilt() {
    let (mut store, roots) = filled();
    store.stop();
    let stored: Vec<_> = roots.iter().map(|root| folder::blobs(root)).collect();
    for (number, (blob, held)) in large_blobs(&roots).into_iter().enumerate() {
        let place = |(shard, disk): &(Option<_>, usize)| &stored[*disk][&blob.of_shard(shard.expect("it is coded"))];
        let two: Vec<_> = held.iter().skip(number % 3).take(2).map(place).collect();
        let has_files = two.iter().all(|(path, _)| !path.parent().is_some_and(|folder| folder.ends_with("segments")));
        if number % 2 == 0 && has_files {
            let [one, other] = [0, 1].map(|at| fs::read(&two[at].0).expect("it can be read"));
            fs::write(&two[0].0, other).and_then(|()| fs::write(&two[1].0, one)).expect("they can be written");
            continue;
        }
        for (path, bytes) in two {
            let file = fs::File::options().write(true).open(path).expect("it can be opened");
            file.write_all_at(b"damage", (bytes.start + bytes.len() * 2 / 3) as u64).expect("it can be written");
        }
    }
    store.start();
    client(&store, "check");
    let cluster = store.page("/cluster").expect(200).json();
    let disks = cluster["data_servers"].as_array().expect("a list").iter().filter_map(|disk| disk["address"].as_str());
    let scrub: Vec<_> = ["scrub"].into_iter().chain(disks).collect();
    wait::until_true(LIMIT, "a scrub finds no damage", || store.lode(&scrub).status.success());
    await_form(&roots, "4+2");
    let tasks = String::from_utf8(store.lode(&["status", "--tasks"]).stdout).expect("it is text");
    let made = tasks.lines().find_map(|line| line.strip_prefix("repair ")?.split_once("copied or moved: "));
    assert!(made.is_some_and(|(_, number)| !number.starts_with('0')), "{tasks}");
    client(&store, "check");
}

#[test]
#[ignore = "takes long: tests/run --all"]
fn a_full_disk_fails_no_write_and_gets_its_shards_once_it_has_room() {
    let disks = [512, 512, 512, 512, 512, 64].map(|mebibytes| folder::SmallDisk::mount(mebibytes << 20));
    let mut store = six_disks().and(&["--reserve", "1MiB", "--audit-every", "4s"]);
    store.folders = disks.iter().map(|disk| disk.path().to_owned()).collect();
    store.start();
    let (roots, filler) = (roots_of(&store), disks[5].path().join("filler"));
    assert!(fs::write(&filler, vec![1; 64 << 20]).is_err(), "the disk is full");
    client(&store, "write");
    client(&store, "check");
    assert!(!not_in_form(&roots, "4+2").is_empty());
    folder::remove_filler(&filler);
    await_form(&roots, "4+2");
    client(&store, "check");
}

#[test]
#[ignore = "reads 1.5 GiB: tests/run --all"]
fn reads_beyond_the_memory_for_decoding_are_refused_and_begun_ones_end_whole() {
    let mut store = six_disks().and(&["--held-memory", "16MiB"]);
    store.start();
    client(&store, "write-long");
    let roots = roots_of(&store);
    await_form(&roots, "4+2");
    store.stop();
    // Each part must lack a data shard, and none may get it back.
    let lacks_data = |gone: &[usize; 2]| {
        let is_gone = |(shard, disk): &(Option<Shard>, usize)| gone.contains(disk) && shard.is_some_and(Shard::is_data);
        large_blobs(&roots).values().all(|held| held.iter().any(is_gone))
    };
    let mut pairs = (0..6).flat_map(|high| (0..high).map(move |low| [high, low]));
    for disk in pairs.find(lacks_data).expect("there are more pairs than parts") {
        store.folders.remove(disk);
    }
    store.start();
    client(&store, "crowd");
}

#[test]
#[ignore = "needs Python"]
fn objects_are_converted_in_both_directions_while_they_are_read() {
    let (store, roots) = filled();
    assert!(!store.lode(&["redundancy", "set", "5+1"]).status.success(), "a weaker form needs a confirmation");
    assert_eq!(not_in_form(&roots, "4+2"), [""; 0]);
    for setting in [&["3"][..], &["3+2"], &["5+1", "--yes"]] {
        let output = store.lode(&[&["redundancy", "set"], setting].concat());
        assert!(output.status.success(), "{output:?}");
        client(&store, "check");
        await_form(&roots, setting[0]);
    }
    client(&store, "check");
}
