//! Many concurrent GETs share one connection to the broker, and take no longer than a single GET of the seed.

use std::thread;
use std::time::{Duration, Instant};

use lode_tests::base::content;
use lode_tests::cluster::Cluster;
use lode_tests::http::{self, Request};
use lode_tests::lode;
use lode_tests::peers::broker::Broker;

#[test]
#[ignore = "needs an idle machine and the release build: tests/run --all"]
fn failure_15_concurrent_gets_share_one_connection_to_the_broker() {
    const CLIENTS: usize = 400;
    let broker = Broker::shared();
    let mut cluster = Cluster::start(&broker.vhost(), 1, 3);
    let body = content::bytes("shared", 4096);
    let _ = cluster.apis[0].put("/objects/shared", &body).expect(200);
    let address = cluster.apis[0].address;
    let get = move || {
        let began = Instant::now();
        let reply = http::request(address, &Request { method: "GET", target: "/objects/shared", ..Request::default() });
        (reply.map(|reply| (reply.status(), reply.body)), began.elapsed())
    };
    let client = |_| thread::Builder::new().stack_size(256 * 1024).spawn(get).unwrap();
    let clients: Vec<_> = (0..CLIENTS).map(client).collect();
    let mut looks = 0;
    while looks < 3 || !clients.iter().all(thread::JoinHandle::is_finished) {
        for server in cluster.apis.iter_mut().chain(&mut cluster.datas) {
            assert_eq!(server.process().connections_to(broker.address()), 1, "connections to the broker");
        }
        looks += 1;
    }
    let mut times = Vec::new();
    for client in clients {
        let (reply, took) = client.join().unwrap();
        assert!(matches!(&reply, Ok((200, got)) if *got == body), "{:?}", reply.map(|(status, _)| status));
        times.push(took);
    }
    times.sort();
    println!("median of {CLIENTS} concurrent GETs: {:?}, longest {:?}", times[CLIENTS / 2], times[CLIENTS - 1]);
    let limit_ms = if lode::is_release() { 1100 } else { 5000 };
    assert!(times[CLIENTS / 2] < Duration::from_millis(limit_ms), "no better than the seed: {:?}", times[CLIENTS / 2]);
}
