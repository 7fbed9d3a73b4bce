//! Versions and copies with real processes: two API servers that share a catalog, six data servers, three copies.

use std::time::{Duration, Instant};

use lode_tests::base::{content, wait};
use lode_tests::cluster::Cluster;
use lode_tests::http::{self, Connection};
use lode_tests::peers::broker::Broker;
use lode_tests::workload::load::{Kind, Load, Plan, body_of};
use rustix::process::Signal;

/// How long a data server that makes no progress may delay others: the default of `lode-core`.
const STANDSTILL: Duration = Duration::from_secs(2);

fn cluster() -> Cluster {
    let mut cluster = Cluster::empty(&Broker::shared().vhost());
    let catalog = ["--catalog".to_owned(), cluster.catalog(), "--copies".to_owned(), "3".to_owned()];
    (0..6).for_each(|_| cluster.add_data());
    (0..2).for_each(|_| cluster.add_api_with(&catalog));
    cluster.wait_until_ready();
    cluster
}

#[test]
#[ignore = "takes long: tests/run --all"]
fn two_of_six_servers_are_killed_one_after_the_other_and_no_request_fails() {
    let mut cluster = cluster();
    let load = Load::start(&Plan::mixed(&cluster));
    load.wait_for(100);
    cluster.datas[1].kill();
    load.wait_for(100);
    cluster.datas[4].kill();
    cluster.wait_until_expired(&[1, 4]);
    load.wait_for(100);
    let records = load.stop();
    records.of(Kind::Put).assert_no_failure(100);
    records.of(Kind::Get).assert_no_failure(100);
    let api = cluster.apis[1].address;
    let puts = records.of(Kind::Put);
    println!("{} PUTs and {} GETs, none failed", puts.0.len(), records.of(Kind::Get).0.len());
    for put in &puts.0 {
        let got = http::get(api, &format!("/objects/{}", put.name)).expect(200).body;
        assert!(got == body_of(&put.name, put.size_bytes), "{} is not what was put", put.name);
    }
}

#[test]
#[ignore = "takes long: tests/run --all"]
fn a_large_put_goes_on_without_a_data_server_that_stands_still() {
    put_beside_a_server_that_stands_still();
}

/// One data server accepts connections but reads nothing, as if its disk hung. Two of three copies are enough for the
/// PUT. Returns how long it took.
pub(crate) fn put_beside_a_server_that_stands_still() -> Duration {
    let mut cluster = cluster();
    let (api, other) = (cluster.apis[0].address, cluster.apis[1].address);
    let body = content::bytes("large", 64 << 20);
    // The placement of copies is not predictable, so several objects are tried.
    let (target, took, _) = (0..30)
        .map(|round| {
            let (target, stopped) = (format!("/objects/large-{round}"), round % 6);
            cluster.datas[stopped].process().signal(Signal::STOP);
            let began = Instant::now();
            let _ = http::put(api, &target, &body).expect(200);
            let (took, address) = (began.elapsed(), cluster.datas[stopped].address);
            let was_asked = cluster.datas[stopped].process().unread_connections(address) > 0;
            cluster.datas[stopped].process().signal(Signal::CONT);
            println!("64 MiB with a data server stopped: {took:?}");
            (target, took, was_asked)
        })
        .find(|(_, took, was_asked)| *was_asked && *took > STANDSTILL)
        .expect("a copy of one of them is to lie on the one that is stopped");
    content::assert_same(&http::get(other, &target).expect(200).body, &body, &target);
    took
}

#[test]
#[ignore = "needs RabbitMQ"]
fn a_large_get_goes_on_elsewhere_when_its_data_server_stands_still() {
    let mut cluster = cluster();
    let (api, body) = (cluster.apis[0].address, content::bytes("large", 64 << 20));
    let _ = http::put(api, "/objects/large", &body).expect(200);
    let holders = wait::until(wait::LIMIT, "all copies are there", || {
        let located = http::get(api, "/locate/large?all=1").expect(200).text();
        let is_holder = |number: &usize| located.contains(&format!("\"{}\"", cluster.datas[*number].address));
        Some((0..6).filter(is_holder).collect::<Vec<_>>()).filter(|holders| holders.len() == 3)
    });
    // It is not predictable which copy is read, so each holder is stopped in turn.
    let mut times = holders.iter().cycle().take(30).map(|&stopped| {
        let mut connection = Connection::open(api, wait::BEFORE_TIMEOUTS).expect("the API server listens");
        connection.limit_stalls(wait::BEFORE_TIMEOUTS);
        connection.send(b"GET /objects/large HTTP/1.1\r\nHost: lode\r\n\r\n").expect("it takes the request");
        let head = connection.read_head().expect("it answers");
        cluster.datas[stopped].process().signal(Signal::STOP);
        let began = Instant::now();
        let got = connection.read_body("GET", &head).expect("the body comes in time");
        let took = began.elapsed();
        cluster.datas[stopped].process().signal(Signal::CONT);
        content::assert_same(&got, &body, "large");
        took
    });
    assert!(times.any(|took| took > STANDSTILL), "the copy on a stopped server is to be read");
}
