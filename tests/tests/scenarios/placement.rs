//! Machines and disks, data servers that leave the cluster, and disks that spin up.

use std::collections::BTreeSet;
use std::process::Output;
use std::time::{Duration, Instant};
use std::{fs, thread};

use lode_tests::base::{content, wait};
use lode_tests::cluster::{self, Cluster};
use lode_tests::disks::disk::Disk;
use lode_tests::peers::broker::Broker;
use lode_tests::peers::proxy::{Proxy, Spoil};
use lode_tests::upkeep::{LIMIT, held};
use lode_tests::{http, lode};
use serde_json::{Value, json};

fn owned(arguments: &[&str]) -> Vec<String> {
    arguments.iter().map(|argument| (*argument).to_owned()).collect()
}

/// Data servers with these arguments, and API servers without `--copies`.
fn cluster(datas: &[&[&str]], apis: usize) -> Cluster {
    let mut cluster = Cluster::empty(&Broker::shared().vhost());
    for (index, more) in datas.iter().enumerate() {
        cluster.add_data_in(&cluster.root(index), &owned(&[&["--heartbeat-period", "1s"], *more].concat()));
    }
    let arguments = owned(&["--catalog", &cluster.catalog(), "--heartbeat-period", "1s", "--expiry", "5s"]);
    (0..apis).for_each(|_| cluster.add_api_with(&arguments));
    cluster.wait_until_ready();
    cluster
}

/// Stores objects, and waits until each has three copies.
fn put(cluster: &Cluster, objects: usize) {
    for number in 0..objects {
        let _ = cluster.apis[0].put(&format!("/objects/o{number}"), b"content").expect(200);
    }
    wait::until_true(LIMIT, "each object has three copies", || {
        let held = held(cluster);
        held.len() >= objects && held.values().all(|on| on.len() == 3)
    });
}

fn view(cluster: &Cluster, api: usize) -> Value {
    cluster.apis[api].get("/cluster").expect(200).json()
}

fn status(cluster: &Cluster, api: usize) -> String {
    succeeded(&lode::run(&["status", "--server", &cluster.apis[api].address.to_string()]))
}

/// Other files may fill the disk of the tests. That warning says nothing about placement.
fn warns(status: &str) -> bool {
    status.lines().any(|line| line.contains("WARNING") && !line.contains("Less than a tenth of the space"))
}

#[track_caller]
fn succeeded(output: &Output) -> String {
    assert!(output.status.success(), "{output:?}");
    String::from_utf8_lossy(&output.stdout).into_owned()
}

/// Waits until the first data server remembers all of them, as a recovery of the catalog will read it.
fn wait_until_remembered(cluster: &Cluster) {
    wait::until_true(LIMIT, "a data server knows the others", || {
        cluster.datas[0].get("/catalogs/0000000000000000").expect(200).text().lines().count() == cluster.datas.len()
    });
}

/// Runs a command that recovers a catalog from the data servers that run, and checks that it misses nothing.
fn assert_recovers(cluster: &Cluster, command: &[&str]) {
    let running = cluster.datas.iter().filter(|data| data.is_alive()).map(|data| data.address.to_string());
    let output = lode::command().args(command).args(["--dry-run", "--data"]).args(running).output().expect("it runs");
    succeeded(&output);
    assert!(!String::from_utf8_lossy(&output.stderr).contains("left out"), "{output:?}");
}

#[test]
#[ignore = "needs RabbitMQ"]
fn copies_lie_on_as_many_machines_and_disks_as_there_are_and_status_says_so() {
    let on = |machine, disk| ["--machine", machine, "--disk", disk];
    let cluster = cluster(&[&on("a", "x"), &on("a", "x"), &on("a", "y"), &on("b", "x")], 1);
    put(&cluster, 12);
    wait::until_true(LIMIT, "each object is on three disks, and status says so", || {
        held(&cluster).values().all(|on| on.is_superset(&BTreeSet::from([2, 3])))
            && status(&cluster, 0).contains("\nsurvives     any 2 disks, any 1 machine\n")
    });
    let expected = json!({ "disks": 2, "machines": 1, "zones": null, "servers_without_machine": 0 });
    assert_eq!(view(&cluster, 0)["survives"], expected);
}

#[test]
#[ignore = "needs RabbitMQ"]
fn data_servers_find_out_that_they_share_a_disk_and_the_last_of_three_takes_no_writes() {
    let mut cluster = cluster(&[&[], &[], &[]], 1);
    put(&cluster, 1);
    let survives = wait::until(LIMIT, "the copies are counted", || view(&cluster, 0)["survives"].as_object().cloned());
    assert_eq!(
        Value::from(survives),
        json!({ "disks": 0, "machines": 0, "zones": null, "servers_without_machine": 0 })
    );
    assert!(!warns(&status(&cluster, 0)));

    cluster.datas[1].kill();
    cluster.datas[2].kill();
    let assert_refuses_writes = |cluster: &Cluster| {
        wait::until_true(LIMIT, "both are missed", || view(cluster, 0)["gone"].as_array().map(Vec::len) == Some(2));
        let refused = cluster.apis[0].put("/objects/single", b"content").expect(503).text();
        assert!(refused.contains("needs 2 data servers") && refused.contains("lode forget"), "{refused}");
        let _ = cluster.apis[0].get("/objects/o0").expect(200);
    };
    assert_refuses_writes(&cluster);

    // The new process never hears the dead servers.
    cluster.apis[0].kill();
    cluster.apis[0].start_again();
    wait::until_true(LIMIT, "the API server listens", || std::net::TcpStream::connect(cluster.apis[0].address).is_ok());
    assert_refuses_writes(&cluster);
}

#[test]
#[ignore = "needs RabbitMQ"]
fn a_drained_server_is_missed_by_no_recovery() {
    let mut cluster = cluster(&[&[], &[], &[], &[]], 1);
    put(&cluster, 12);
    wait_until_remembered(&cluster);
    let (drained, backup) = (cluster.datas[3].address.to_string(), cluster.root(9).display().to_string());
    succeeded(&lode::run(&["catalog", "backup", &backup, "--catalog", &cluster.catalog()]));
    succeeded(&lode::run(&["drain", &drained]));
    cluster.datas[3].kill();
    cluster.apis[0].kill();
    assert_recovers(&cluster, &["rebuild-catalog", "--old-versions", "0", "--catalog", "sqlite:/nowhere/new.db"]);
    assert_recovers(
        &cluster,
        &["rebuild-catalog", "--old-versions", "0", "--catalog", "sqlite:/nowhere/new.db", "--without", &drained],
    );
    // The backup still lists copies on the drained server.
    assert_recovers(&cluster, &["catalog", "reconcile", "--catalog", &format!("sqlite:{backup}")]);
}

#[test]
#[ignore = "needs RabbitMQ"]
fn the_end_of_a_drain_reaches_the_servers_that_have_just_joined() {
    let mut cluster = cluster(&[&[]], 1);
    let _ = cluster.apis[0].put("/objects/o", b"content").expect(200);
    wait_until_remembered(&cluster);
    for index in 1..3 {
        cluster.add_data_in(&cluster.root(index), &owned(&["--heartbeat-period", "1s"]));
    }
    cluster.wait_until_ready();
    let drained = cluster.datas[0].address.to_string();
    let knows = |index: usize, list| cluster.datas[index].get(list).expect(200).text().contains(&drained);
    wait::until_true(LIMIT, "they know the first", || (1..3).all(|index| knows(index, "/catalogs/0000000000000000")));
    succeeded(&lode::run(&["drain", &drained]));
    assert!((1..3).all(|index| knows(index, "/forget")));
}

#[test]
#[ignore = "needs RabbitMQ"]
fn a_drain_that_nobody_watches_ends_the_membership_until_it_is_cancelled() {
    let cluster = cluster(&[&[], &[]], 1);
    let drained = cluster.datas[1].address.to_string();
    let is_former = || cluster.datas[0].get("/forget").expect(200).text().contains(&drained);
    let _ = cluster.datas[1].send("POST", "/drain").expect(200);
    wait::until_true(LIMIT, "the other data server knows that it has left", is_former);
    assert!(status(&cluster, 0).contains(" drained "));
    succeeded(&lode::run(&["drain", &drained, "--cancel"]));
    wait::until_true(LIMIT, "it belongs to the cluster again", || !is_former());
}

#[test]
#[ignore = "needs RabbitMQ"]
fn a_dead_server_is_forgotten_by_all_but_not_with_the_last_copy() {
    let mut cluster = cluster(&[&[], &[], &[]], 2);
    let (api, key) = (cluster.apis[0].address.to_string(), cluster.root(9).display().to_string());
    fs::write(&key, succeeded(&lode::run(&["key", "create", "--admin", "--server", &api])))
        .expect("a file can be written");
    put(&cluster, 3);
    wait_until_remembered(&cluster);
    let dead = cluster.datas[2].address.to_string();
    let forget = |server: &str, more: &[&str]| -> Value {
        let output = lode::run(&[&["forget", server, "--json", "--server", &api, "--key-file", &key], more].concat());
        serde_json::from_slice(&output.stdout).unwrap_or_else(|_| panic!("{output:?}"))
    };
    assert_eq!(forget(&dead, &[])["error"]["code"], "server_is_live");
    assert_eq!(forget(&api, &[])["error"]["code"], "no_such_server");

    cluster.datas.iter_mut().for_each(|data| data.kill());
    wait::until_true(LIMIT, "all are gone", || view(&cluster, 0)["data_servers"] == json!([]));
    let refused = forget(&dead, &[]);
    assert_eq!(refused["error"]["code"], "would_lose");
    assert!(refused["error"]["message"].as_str().is_some_and(|told| told.contains("\"o1\" version 1")), "{refused}");
    assert!(status(&cluster, 0).contains(&dead));

    cluster.datas[..2].iter_mut().for_each(|data| data.start_again());
    cluster.wait_until_ready();
    assert_eq!(forget(&dead, &["--dry-run"])["without_copy"], 0);
    assert!(status(&cluster, 0).contains(&dead));
    assert_eq!(forget(&dead, &[])["not_told"], json!([]));
    wait::until_true(LIMIT, "no API server misses it", || {
        [0, 1].map(|api| status(&cluster, api)).iter().all(|told| !told.contains(&dead) && !warns(told))
    });
    assert_recovers(&cluster, &["rebuild-catalog", "--old-versions", "0", "--catalog", "sqlite:/nowhere/new.db"]);
    assert_recovers(&cluster, &["catalog", "reconcile", "--catalog", &cluster.catalog()]);
}

/// The check reads a page of the catalog, and then asks the data servers. A version that goes in between has no copies, but is no
/// loss.
#[test]
#[ignore = "needs RabbitMQ"]
fn a_version_that_is_overwritten_while_forget_checks_it_is_not_lost() {
    let mut cluster = Cluster::empty(&Broker::shared().vhost());
    let proxies = [0, 1, 2].map(|index| Proxy::start(cluster.claim.data_address(index), Spoil::Nothing));
    let addresses = proxies.each_ref().map(|proxy| proxy.address);
    for (index, address) in addresses.iter().enumerate() {
        let arguments = owned(&["--heartbeat-period", "1s", "--advertise", &address.to_string()]);
        cluster.add_data_in(&cluster.root(index), &arguments);
    }
    cluster.add_api_with(&owned(&["--catalog", &cluster.catalog(), "--heartbeat-period", "1s", "--expiry", "5s"]));
    let api = cluster.apis[0].address;
    wait::until_true(LIMIT, "the API server is ready", || cluster::is_ready(api));
    cluster::wait_until_known(api, &addresses);
    let (server, key) = (api.to_string(), cluster.root(9).display().to_string());
    fs::write(&key, succeeded(&lode::run(&["key", "create", "--admin", "--server", &server])))
        .expect("a file can be written");
    put(&cluster, 1);
    let (old_blob, _) = held(&cluster).pop_first().expect("the object has a blob");
    cluster.datas[2].kill();
    let dead = addresses[2].to_string();
    let check = move || lode::run(&["forget", &dead, "--dry-run", "--server", &server, "--key-file", &key]);
    wait::until_true(LIMIT, "the data server counts as gone", || check().status.success());

    let live_proxies = &proxies[..2];
    live_proxies.iter().for_each(|proxy| proxy.hold_next(&old_blob));
    let checking = thread::spawn(check);
    wait::until_true(LIMIT, "the data servers are being asked", || live_proxies.iter().all(Proxy::is_holding));
    let _ = cluster.apis[0].put("/objects/o0", b"new content").expect(200);
    wait::until_true(LIMIT, "the old copies are removed", || !held(&cluster).contains_key(&old_blob));
    live_proxies.iter().for_each(Proxy::release);

    let told = succeeded(&checking.join().expect("the command runs"));
    assert!(told.starts_with("nothing would be lost"), "{told}");
}

#[test]
#[ignore = "needs root and RabbitMQ"]
fn a_disk_that_takes_eight_seconds_to_spin_up_fails_no_request() {
    let mut cluster = Cluster::empty(&Broker::shared().vhost());
    // Declared after the cluster, so that it is dropped first: see [`Disk`].
    let disk = Disk::mount(&cluster.root(0));
    cluster.add_data();
    cluster.add_api_with(&owned(&["--catalog", &cluster.catalog()]));
    cluster.wait_until_ready();
    let (api, body) = (cluster.apis[0].address, content::bytes("asleep", 200_000));
    let _ = http::put(api, "/objects/old", &body).expect(200);
    disk.hang();
    let asleep = Instant::now();
    thread::scope(|scope| {
        let requests = || {
            scope.spawn(|| content::assert_same(&http::get(api, "/objects/old").expect(200).body, &body, "old"));
            scope.spawn(|| http::put(api, "/objects/new", &body).expect(200));
        };
        requests();
        wait::until_true(LIMIT, "the data server reports that its disk hangs", || {
            view(&cluster, 0)["data_servers"][0]["trouble"]
                .as_str()
                .is_some_and(|told| told.contains("does not respond"))
        });
        requests();
        wait::until_true(LIMIT, "all four requests wait", || cluster.apis[0].metric("lode_requests_under_way") >= 4);
        thread::sleep(Duration::from_secs(8).saturating_sub(asleep.elapsed()));
        disk.go_on();
    });
    drop(disk);
}
