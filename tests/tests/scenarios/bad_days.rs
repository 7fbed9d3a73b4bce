//! Mistakes in the settings of several machines are named, and the advice works.

use std::fs;

use lode_tests::base::scratch::Scratch;
use lode_tests::base::wait;
use lode_tests::base::wait::LIMIT;
use lode_tests::cluster::{self, Cluster};
use lode_tests::disks::folder::SmallDisk;
use lode_tests::lode::{self, Server};
use lode_tests::peers::broker::Broker;
use lode_tests::verdict::{Judged as _, commands};

use crate::cluster_key::{new_key, write_keys};
use crate::tls::Certificates;

/// One API server with a catalog, and data servers. All have these options.
fn store(bus: &str, datas: usize, options: &[String]) -> Cluster {
    let mut cluster = Cluster::empty(bus);
    (0..datas).for_each(|at| cluster.add_data_in(&cluster.root(at), options));
    cluster.add_api_with(&[options, &["--catalog".to_owned(), cluster.catalog()]].concat());
    cluster.wait_until_ready();
    cluster
}

fn restart(server: &mut Server, option: &str, value: &str) {
    server.stop();
    server.set_option(option, value);
    server.start_again();
}

#[track_caller]
fn await_log(server: &Server, words: &str) {
    wait::until_true(LIMIT, words, || server.log().contains(words));
}

#[test]
#[ignore = "needs RabbitMQ"]
fn two_stores_on_one_vhost_keep_to_their_own_disks() {
    let [one, mut other] = [(); 2].map(|()| store(&Broker::shared().vhost(), 2, &[]));
    for cluster in [&one, &other] {
        let _ = cluster.apis[0].put("/objects/first", b"x").expect(200);
        // A disk that was restarted now must not go to another store.
        for disk in (0..2).map(|at| cluster.root(at)) {
            assert!(disk.join("catalogs/owner").exists(), "{} has a blob, but no owner", disk.display());
        }
    }
    other.datas.iter_mut().chain(&mut other.apis).for_each(|server| restart(server, "--bus", &one.bus));
    for cluster in [&one, &other] {
        assert!(cluster.apis[0].await_cause("other_store").contains("its own RabbitMQ vhost"));
        cluster.wait_until_ready();
        let _ = cluster.apis[0].put("/objects/second", b"x").expect(200);
        assert_eq!(cluster::known(cluster.apis[0].address).len(), 2);
    }

    let (advice, catalog) = (other.apis[0].await_cause("other_store"), other.catalog());
    assert!(lode::run(&[&commands(&advice, "catalog")[0][..], &["--catalog", &catalog]].concat()).status.success());
    wait::until_true(LIMIT, "all disks are used", || cluster::known(other.apis[0].address).len() == 4);
    // It now uses disks that also hold the objects of the first store.
    other.apis[0].await_open_and_healthy(&["foreign_data"]);
    assert_eq!(cluster::known(one.apis[0].address).len(), 2);
    drop(other);
    one.apis[0].await_open_and_healthy(&[]);
}

#[test]
#[ignore = "takes long: tests/run --all"]
fn wrong_addresses_are_named_on_both_sides() {
    let folder = Scratch::new();
    write_keys(&folder.join("key"), &[&new_key()]);
    let mut cluster =
        store(&Broker::shared().vhost(), 3, &["--cluster-key".to_owned(), folder.join("key").display().to_string()]);
    let [first, second, third] = [0, 1, 2].map(|at| cluster.datas[at].address.to_string());
    let nowhere = cluster.claim.data_address(9).to_string();
    restart(&mut cluster.datas[1], "--advertise", &first);
    restart(&mut cluster.datas[2], "--advertise", &nowhere);
    await_log(&cluster.datas[1], "another server answers");
    await_log(&cluster.datas[2], "check --advertise");
    assert!(cluster.apis[0].await_cause("same_address").contains(&first));
    await_log(&cluster.apis[0], &format!("{nowhere} cannot be used"));
    restart(&mut cluster.datas[1], "--advertise", &second);
    restart(&mut cluster.datas[2], "--advertise", &third);
    cluster.apis[0].await_open_and_healthy(&[]);
}

#[test]
#[ignore = "needs RabbitMQ"]
fn a_data_server_without_the_cluster_key_is_named_until_it_has_it() {
    let folder = Scratch::new();
    write_keys(&folder.join("key"), &[&new_key()]);
    let key = folder.join("key").display().to_string();
    let mut cluster = store(&Broker::shared().vhost(), 2, &["--cluster-key".to_owned(), key.clone()]);
    cluster.add_data();
    let advice = cluster.apis[0].await_cause("no_cluster_key");
    assert!(
        advice.contains(&cluster.datas[2].address.to_string()) && advice.contains("Give it the same cluster key"),
        "{advice}"
    );
    restart(&mut cluster.datas[2], "--cluster-key", &key);
    cluster.wait_until_ready();
    cluster.apis[0].await_open_and_healthy(&[]);
}

#[test]
#[ignore = "needs RabbitMQ"]
fn objects_are_called_unreadable_until_their_disks_are_back() {
    let mut cluster = store(&Broker::shared().vhost(), 2, &[]);
    let _ = cluster.apis[0].put("/objects/a", b"x").expect(200);
    cluster.datas.iter_mut().for_each(Server::kill);
    assert!(cluster.apis[0].await_cause("objects_unreadable").contains("Bring back the disks"));
    cluster.datas.iter_mut().for_each(Server::start_again);
    cluster.apis[0].await_open_and_healthy(&[]);
    assert_eq!(cluster.apis[0].get("/objects/a").expect(200).text(), "x");
}

#[test]
#[ignore = "needs RabbitMQ"]
fn a_server_is_not_ready_while_one_of_two_data_servers_is_out_of_reach() {
    let mut cluster = store(&Broker::shared().vhost(), 1, &[]);
    let nowhere = cluster.claim.data_address(9).to_string();
    cluster.add_data_in(&cluster.root(1), &["--advertise".to_owned(), nowhere.clone()]);
    wait::until_true(LIMIT, "/readyz says what PUT does", || {
        cluster.apis[0].put("/objects/a", b"x").status() == 503
            && cluster.apis[0].get("/readyz").text().contains("--advertise")
    });
    restart(&mut cluster.datas[1], "--listen", &nowhere);
    cluster.apis[0].await_open_and_healthy(&[]);
}

#[test]
#[ignore = "needs root"]
fn a_server_is_not_ready_while_its_catalog_is_full() {
    let (disk, mut cluster) = (SmallDisk::mount(32 << 20), Cluster::empty(&Broker::shared().vhost()));
    cluster.add_data();
    cluster.add_api_with(&["--catalog".to_owned(), format!("sqlite:{}/catalog.db", disk.path().display())]);
    cluster.wait_until_ready();
    fs::write(disk.path().join("other"), vec![1; 32 << 20]).unwrap_err();
    assert!(cluster.apis[0].get("/readyz").expect(503).text().contains("Free some space"));
    fs::remove_file(disk.path().join("other")).unwrap();
    cluster.apis[0].await_open_and_healthy(&[]);
    let _ = cluster.apis[0].put("/objects/a", b"x").expect(200);
}

#[test]
#[ignore = "takes long: tests/run --all"]
fn disks_with_a_wrong_password_for_the_broker_are_used_over_http() {
    let bus = Broker::shared().vhost();
    let (mut cluster, wrong) = (store(&bus, 3, &[]), bus.replace(":guest@", ":mistyped@"));
    let _ = cluster.apis[0].put("/objects/a", b"x").expect(200);
    cluster.datas[1..].iter_mut().for_each(Server::stop);
    cluster.wait_until_expired(&[1, 2]);
    for data in &mut cluster.datas[1..] {
        data.set_option("--bus", &wrong);
        data.start_again();
    }
    cluster.wait_until_ready();
    assert!(cluster.apis[0].await_cause("bus").contains("used over HTTP"));
    let _ = cluster.apis[0].put("/objects/b", b"x").expect(200);

    restart(&mut cluster.apis[0], "--bus", &wrong);
    assert!(cluster.apis[0].await_cause("bus").contains("correct the user and the password"));
    cluster.wait_until_ready();
    cluster.datas[1..].iter_mut().chain(&mut cluster.apis).for_each(|server| restart(server, "--bus", &bus));
    cluster.apis[0].await_open_and_healthy(&[]);
}

#[test]
#[ignore = "needs RabbitMQ"]
fn a_missing_right_is_named_and_those_of_the_manual_are_enough() {
    let manual = include_str!("../../../runtime-smol/docs/cluster.md");
    let line = manual.lines().find(|line| line.contains("set_permissions")).unwrap();
    let rights: Vec<_> = line.split('\'').skip(1).step_by(2).collect();
    let (broker, bus) = (Broker::shared(), Broker::shared().vhost());
    broker.permit(&bus, [rights[0], &rights[1].replace("default", "other"), rights[2]]);
    let cluster = Cluster::start(&bus, 1, 1);
    await_log(&cluster.apis[0], "permission to write to the exchange amq.default");
    broker.permit(&bus, [rights[0], rights[1], rights[2]]);
    cluster.apis[0].await_open_and_healthy(&[]);
    assert!(!cluster.apis[0].log().contains("reconnecting"), "{}", cluster.apis[0].log());
    wait::until_true(LIMIT, "an answer comes over the bus", || {
        cluster.apis[0].get("/objects/none").status() == 404 && cluster.apis[0].metric("lode_answers_total") > 0
    });
}

#[test]
#[ignore = "needs RabbitMQ"]
fn the_broker_is_verified_by_the_ca_in_its_url() {
    let (broker, mut cluster) = (Broker::shared(), Cluster::empty(""));
    // The listener stays, and no other test uses this address.
    let address = cluster.claim.data_address(249);
    let [right, wrong] = [(); 2].map(|()| Certificates::make([address]));
    broker.listen_with_tls(address, &right.path(&address.ip().to_string()));
    let url = broker.vhost().replace("amqp:", "amqps:").replace(&broker.address().to_string(), &address.to_string());
    for (ca, words) in [(wrong, "invalid peer certificate"), (right, "connected to the message broker")] {
        cluster.bus = format!("{url}?cacertfile={}", ca.path("ca.crt"));
        cluster.add_api();
        await_log(cluster.apis.last().unwrap(), words);
    }
}
