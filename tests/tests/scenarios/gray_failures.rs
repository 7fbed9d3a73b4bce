//! Data servers that send heartbeats but do no work: their disks hang, or their processes are paused. The cluster has
//! two API servers, six data servers and three copies; there are 16 clients.
//!
//! Here the scenarios count work. `alone::gray_failures` runs them with limits on speed.

use std::collections::BTreeSet;
use std::net::SocketAddr;
use std::thread;
use std::time::{Duration, Instant};

use lode_core::cluster::inventory::FullPage;
use lode_tests::base::wait;
use lode_tests::cluster::{Cluster, is_ready};
use lode_tests::disks::disk::Disk;
use lode_tests::disks::ext4::Ext4;
use lode_tests::http::{self, Connection, Request};
use lode_tests::lode::Server;
use lode_tests::peers::broker::Broker;
use lode_tests::workload::load::{Kind, Load, Outcome, Plan, Record, Records};

/// How many PUTs succeed before a fault, and after all API servers have noticed it.
const PUTS: usize = 300;

/// A load that has met a fault.
pub(super) struct Met {
    pub(super) records: Records,
    /// When the fault began, by the clock of the load.
    pub(super) hung_at: Duration,
}

#[test]
#[ignore = "needs root and RabbitMQ"]
fn a_disk_that_hangs_fails_no_request_and_gets_no_work() {
    disk_hangs(Duration::ZERO, Duration::ZERO);
}

#[test]
#[ignore = "a variation of another test: tests/run --all"]
fn half_of_the_data_servers_stand_still_and_what_has_a_copy_elsewhere_is_read() {
    three_stand_still(Duration::ZERO, Duration::ZERO);
}

#[test]
#[ignore = "needs root and RabbitMQ"]
fn without_a_catalog_long_bodies_avoid_a_disk_that_hangs() {
    put_long_bodies();
}

/// Without a catalog, each object goes to one data server. A body that is too long to be held in memory can only go to
/// another one as long as none of it was sent. Returns how long the PUTs took.
pub(super) fn put_long_bodies() -> Vec<Duration> {
    let mut cluster = Cluster::empty(&Broker::shared().vhost());
    let disk = Disk::mount(&cluster.root(0));
    (0..3).for_each(|_| cluster.add_data());
    cluster.add_api();
    cluster.wait_until_ready();
    disk.hang();
    let (api, body) = (cluster.apis[0].address, vec![7; 3 << 20]);
    let puts: Vec<_> = (0..12)
        .map(|number| {
            let body = body.clone();
            thread::spawn(move || {
                let began = Instant::now();
                http::put(api, &format!("/objects/long-{number}"), &body).expect(200);
                began.elapsed()
            })
        })
        .collect();
    let took = puts.into_iter().map(|put| put.join().expect("a PUT that succeeds")).collect();
    disk.go_on();
    drop(disk);
    took
}

/// Without a catalog, each GET makes all data servers look on their disks. One that fell silent over it would be
/// forgotten, and its objects would seem not to exist.
#[test]
#[ignore = "a variation of another test: tests/run --all"]
fn without_a_catalog_objects_on_a_disk_that_hangs_are_not_missing() {
    let mut cluster = Cluster::empty(&Broker::shared().vhost());
    let disk = Disk::mount(&cluster.root(0));
    cluster.add_data();
    cluster.add_api();
    cluster.wait_until_ready();
    let (api, sick) = (cluster.apis[0].address, cluster.datas[0].address.to_string());
    http::put(api, "/objects/kept", b"kept").expect(200);
    cluster.add_data();
    cluster.wait_until_ready();
    disk.hang();
    let began = Instant::now();
    while began.elapsed() < Duration::from_secs(35) {
        // The first request waits for 30 s, in case the disk is spinning up.
        let mut connection = Connection::open(api, Duration::from_secs(60)).expect("the API server listens");
        let get = Request { method: "GET", target: "/objects/kept", ..Request::default() };
        connection.exchange(&get).expect("an answer").expect(503);
        thread::sleep(Duration::from_millis(500));
    }
    assert!(says_stuck(api, &sick), "{:?}", trouble(api, &sick));
    assert!(cluster.datas[0].log().contains("the disk does not respond"));
    disk.go_on();
    wait::until_true(wait::LIMIT, "it can be read again", || http::get(api, "/objects/kept").status() == 200);
    drop(disk);
}

/// The broker is down, and the data server was started without it.
#[test]
#[ignore = "a variation of another test: tests/run --all"]
fn without_the_broker_a_disk_is_seen_to_hang_and_to_recover() {
    let broker = Broker::start();
    let mut cluster = Cluster::empty(&broker.url());
    let disk = Disk::mount(&cluster.root(0));
    cluster.add_data();
    cluster.add_api();
    cluster.wait_until_ready();
    broker.kill();
    cluster.datas[0].stop();
    cluster.datas[0].start_again();
    let (api, sick) = (cluster.apis[0].address, cluster.datas[0].address.to_string());
    wait::until_true(wait::LIMIT, "it has started", || is_ready(cluster.datas[0].address));
    disk.hang();
    wait::until_true(wait::LIMIT, "the server says that its disk is stuck", || says_stuck(api, &sick));
    disk.go_on();
    wait::until_true(wait::LIMIT, "it is well again", || trouble(api, &sick).is_none());
    http::put(api, "/objects/new", b"new").expect(200);
    drop(disk);
}

/// Unlike `bindfs`, ext4 tells its free space and finds files while it takes no writes.
#[test]
#[ignore = "needs root and a loop device"]
fn a_frozen_file_system_is_reported() {
    let mut cluster = Cluster::empty(&Broker::shared().vhost());
    let disk = Ext4::mount(&cluster.root(0));
    cluster.add_data();
    cluster.add_api();
    cluster.wait_until_ready();
    let (api, sick) = (cluster.apis[0].address, cluster.datas[0].address.to_string());
    disk.freeze();
    wait::until_true(wait::LIMIT, "the server says that its disk is stuck", || says_stuck(api, &sick));
    disk.thaw();
    wait::until_true(wait::LIMIT, "it is well again", || trouble(api, &sick).is_none());
    http::put(api, "/objects/new", b"new").expect(200);
    drop(disk);
}

fn apis_of(cluster: &mut Cluster) {
    let catalog = ["--catalog".to_owned(), cluster.catalog(), "--copies".to_owned(), "3".to_owned()];
    (0..2).for_each(|_| cluster.add_api_with(&catalog));
    cluster.wait_until_ready();
}

fn plan(cluster: &Cluster) -> Plan {
    Plan { clients: 16, sizes_bytes: vec![4096, 100_000], pause: Duration::from_millis(5), ..Plan::mixed(cluster) }
}

/// The load runs at least this long before the fault, and during it.
pub(super) fn disk_hangs(before: Duration, during: Duration) -> Met {
    let mut cluster = Cluster::empty(&Broker::shared().vhost());
    let root = cluster.root(0);
    // Declared after the cluster, so that it is dropped first: see [`Disk`].
    let disk = Disk::mount(&root);
    (0..6).for_each(|_| cluster.add_data());
    apis_of(&mut cluster);
    let load = Load::start(&plan(&cluster));
    thread::sleep(before);
    load.wait_for(PUTS);
    disk.hang();
    let hung_at = load.elapsed();
    let (api, sick) = (cluster.apis[0].address, cluster.datas[0].address.to_string());
    wait::until_true(wait::LIMIT, "the server says that its disk is stuck", || {
        cluster.apis.iter().all(|api| says_stuck(api.address, &sick))
    });
    let metrics = String::from_utf8_lossy(&http::get(api, "/metrics").expect(200).body).into_owned();
    let series = format!("lode_data_server_trouble{{server=\"{sick}\",health=\"sick\",cause=\"disk_hangs\"}} 1");
    assert!(metrics.contains(&series), "{metrics}");
    // The server stands still with its disk, or refuses at once. Only a request that it does not read costs time.
    let address = cluster.datas[0].address;
    let mut reached = || cluster.datas[0].process().unread_connections(address);
    let at_first = reached();
    load.wait_for(PUTS);
    let work = reached().saturating_sub(at_first);
    assert!(work < 30, "it got {work} requests; its share of the PUTs is {}", PUTS / 2);
    thread::sleep(during.saturating_sub(load.elapsed() - hung_at));
    let records = load.stop();
    records.assert_no_failure(2 * PUTS);
    disk.go_on();
    // While it gets the copies that it has missed, it may still count as slow.
    wait::until_true(wait::LIMIT, "it is no longer stuck", || !says_stuck(api, &sick));
    wait::until_true(wait::LIMIT, "the log says both", || {
        let log = cluster.apis[0].log();
        log.contains("a data server is unhealthy") && log.contains("a data server has recovered")
    });
    drop(disk);
    Met { records, hung_at }
}

/// The load runs at least this long before the fault, and after the servers have expired.
pub(super) fn three_stand_still(before: Duration, after: Duration) -> Met {
    let mut cluster = Cluster::empty(&Broker::shared().vhost());
    (0..6).for_each(|_| cluster.add_data());
    apis_of(&mut cluster);
    let load = Load::start(&plan(&cluster));
    thread::sleep(before);
    load.wait_for(PUTS);
    (0..3).for_each(|index| cluster.datas[index].process().pause());
    let hung_at = load.elapsed();
    cluster.wait_until_expired(&[0, 1, 2]);
    thread::sleep(after);
    load.wait_for(PUTS);
    let records = load.stop();
    let failed = records.failed();
    println!("{} of {} requests were refused", failed.len(), records.0.len());
    let readable: BTreeSet<String> = cluster.datas[3..].iter().flat_map(names_on).collect();
    assert!(readable.len() > 10, "{readable:?}");
    for record in failed {
        // A write whose holders stopped between its commit and its label must not be acknowledged.
        if let Record { kind: Kind::Put, outcome: Outcome::Refused(503, body), began, .. } = record
            && *began <= hung_at
        {
            assert!(body.contains("outcome_unknown"), "{record}");
            continue;
        }
        let Record { kind: Kind::Get, name, outcome: Outcome::Refused(503, _), .. } = record else {
            panic!("this was to go well: {record}");
        };
        assert!(!readable.contains(name), "{name} had a copy that could be read: {record}");
    }
    (0..3).for_each(|index| cluster.datas[index].process().resume());
    cluster.wait_until_ready();
    Met { records, hung_at }
}

/// The names of the objects that have a copy on this data server.
fn names_on(server: &Server) -> Vec<String> {
    let (mut names, mut after) = (Vec::new(), String::new());
    loop {
        let page =
            FullPage::from_text(&server.get(&format!("/blobs/?full=1{after}")).expect(200).body).expect("a page");
        names.extend(page.blobs.iter().map(|blob| blob.description.path.key.to_string()));
        let Some(next) = page.next else { return names };
        after = format!("&after={next}");
    }
}

fn says_stuck(api: SocketAddr, server: &str) -> bool {
    trouble(api, server).is_some_and(|trouble| trouble.contains("its disk does not respond"))
}

/// The reason why the API server does not rely on this data server, if there is one.
fn trouble(api: SocketAddr, server: &str) -> Option<String> {
    let cluster = http::get(api, "/cluster").expect(200).json();
    let servers = cluster["data_servers"].as_array().expect("a list");
    let server = servers.iter().find(|row| row["address"] == server)?;
    server["trouble"].as_str().map(str::to_owned)
}
