//! Disks of data servers fill up in the mode with versions. As long as other disks have room for a quorum of copies,
//! clients notice nothing. After that they get a 507 with a message. Acknowledged objects stay readable and no partial
//! files remain. Once there is room again, PUTs succeed again.

use std::time::Duration;

use lode_tests::base::{content, wait};
use lode_tests::cluster::Cluster;
use lode_tests::disks::folder;
use lode_tests::disks::folder::SmallDisk;
use lode_tests::http::Reply;
use lode_tests::peers::broker::Broker;

const DISK_BYTES: u64 = 16 << 20;
const OBJECT_BYTES: usize = 700_000;
const LIMIT: Duration = wait::LIMIT;

#[test]
#[ignore = "takes long: tests/run --all"]
fn a_disk_that_is_full_is_done_without_as_long_as_there_are_others() {
    let disks = [(); 4].map(|()| SmallDisk::mount(2 * DISK_BYTES));
    let mut cluster = Cluster::empty(&Broker::shared().vhost());
    disks.iter().for_each(|disk| cluster.add_data_in(disk.path(), &[]));
    (0..2).for_each(|_| super::add_api(&mut cluster, None));
    cluster.wait_until_ready();
    // Placement and rebalancing keep disks equally full, so another file fills this one. Until its next heartbeat, the API
    // servers still choose it.
    let mut other_file = std::fs::File::create(disks[0].path().join("other")).unwrap();
    let filled = std::io::copy(&mut std::io::repeat(1), &mut other_file).unwrap_err();
    assert_eq!(filled.kind(), std::io::ErrorKind::StorageFull);
    let objects = 20;
    for number in 0..objects {
        let _ = put(&cluster, number).expect(200);
    }
    (0..objects).for_each(|number| assert_is_there(&cluster, number));
    assert_nothing_is_half_written(&cluster, disks[0].path());
    let copies: usize = disks.iter().map(copies_on).sum();
    assert!(copies >= 2 * objects, "{objects} objects have {copies} copies");
}

#[test]
#[ignore = "needs root and RabbitMQ"]
fn when_all_disks_are_full_it_is_said_and_room_that_is_made_is_used() {
    let disks = [(); 3].map(|()| SmallDisk::mount(DISK_BYTES));
    let mut cluster = Cluster::empty(&Broker::shared().vhost());
    disks.iter().for_each(|disk| cluster.add_data_in(disk.path(), &[]));
    (0..2).for_each(|_| super::add_api(&mut cluster, None));
    cluster.wait_until_ready();
    let mut stored = Vec::new();
    let refused = loop {
        let reply = put(&cluster, stored.len());
        if reply.status() != 200 {
            break reply;
        }
        stored.push(stored.len());
    };
    assert_is_full(&refused);
    println!("{} objects of {OBJECT_BYTES} bytes fit on three disks of {DISK_BYTES}", stored.len());
    assert!(stored.len() * OBJECT_BYTES > usize::try_from(DISK_BYTES).unwrap() * 3 / 4);
    // The disks stay full for both API servers, and a refused object does not exist.
    for number in stored.len()..stored.len() + 10 {
        assert_is_full(&put(&cluster, number));
        assert_eq!(cluster.apis[number % 2].get(&target(number)).status(), 404);
    }
    stored.iter().for_each(|number| assert_is_there(&cluster, *number));
    disks.iter().for_each(|disk| assert_nothing_is_half_written(&cluster, disk.path()));
    // An overwrite that finds no room leaves the old object unchanged.
    let bodiless = content::bytes("other", OBJECT_BYTES);
    assert_is_full(&cluster.apis[0].put(&target(0), &bodiless));
    assert_is_there(&cluster, 0);

    let (gone, kept) = stored.split_at(stored.len() / 2);
    for number in gone {
        let _ = cluster.apis[number % 2].send("DELETE", &target(*number)).expect(204);
    }
    let again = 1000..1000 + (gone.len() / 2).max(1);
    // The deleted blobs are removed one after the other.
    for number in again.clone() {
        wait::until_true(LIMIT, "there is room again", || put(&cluster, number).status() == 200);
    }
    again.chain(kept.iter().copied()).for_each(|number| assert_is_there(&cluster, number));
    cluster.assert_all_alive();
}

/// The disks of the data servers have room.
#[test]
#[ignore = "takes long: tests/run --all"]
fn some_can_be_deleted_when_other_files_fill_the_disk_of_the_catalog() {
    let disk = SmallDisk::mount(DISK_BYTES);
    let mut cluster = Cluster::empty(&Broker::shared().vhost());
    (0..3).for_each(|_| cluster.add_data());
    let catalog = format!("sqlite:{}", disk.path().join("catalog.db").display());
    (0..2).for_each(|_| cluster.add_api_with(&["--catalog".to_owned(), catalog.clone()]));
    cluster.wait_until_ready();
    let objects = 300;
    let put = |number: usize| cluster.apis[number % 2].put(&target(number), b"small");
    (0..objects).for_each(|number| drop(put(number).expect(200)));
    let filler = disk.path().join("filler");
    std::fs::write(&filler, vec![7; usize::try_from(DISK_BYTES).unwrap()]).expect_err("it is longer than the disk");
    let mut next = objects;
    let refused = loop {
        let reply = put(next);
        if reply.status() != 200 {
            break reply;
        }
        next += 1;
    };
    assert_eq!(refused.status(), 507, "{}", refused.text());
    assert!(refused.text().contains("free some space on the disk that holds the catalog"), "{}", refused.text());
    // The reserve on such a small disk is enough for about fifty deletions.
    let delete = |number: usize| drop(cluster.apis[number % 2].send("DELETE", &target(number)).expect(204));
    (0..30).for_each(delete);
    let _ = cluster.apis[0].get(&target(29)).expect(404);
    folder::remove_filler(&filler);
    (30..objects).for_each(delete);
    let _ = put(next).expect(200);
    cluster.assert_all_alive();
}

fn target(number: usize) -> String {
    format!("/objects/full-{number}")
}

fn put(cluster: &Cluster, number: usize) -> Reply {
    cluster.apis[number % 2].put(&target(number), &content::bytes(&target(number), OBJECT_BYTES))
}

fn copies_on(disk: &SmallDisk) -> usize {
    folder::files(&disk.path().join("blobs")).len()
}

#[track_caller]
fn assert_is_there(cluster: &Cluster, number: usize) {
    let got = cluster.apis[(number + 1) % 2].get(&target(number)).expect(200).body;
    content::assert_same(&got, &content::bytes(&target(number), OBJECT_BYTES), &target(number));
}

#[track_caller]
fn assert_is_full(reply: &Reply) {
    assert_eq!(reply.status(), 507, "{}", reply.text());
    let error = reply.json();
    assert_eq!(error["error"]["code"], "no_space");
    assert!(error["error"]["message"].as_str().is_some_and(|sentence| sentence.contains("full")), "{error}");
}

/// After a disk has become full, it takes a moment until unfinished files are removed.
fn assert_nothing_is_half_written(cluster: &Cluster, root: &std::path::Path) {
    wait::until_true(LIMIT, "nothing half-written is left", || folder::files(&root.join("incoming")).is_empty());
    cluster.assert_all_alive();
}
