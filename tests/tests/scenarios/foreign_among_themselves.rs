//! Tests the Python nodes without Lode. They must behave as was observed of the seed (core/docs/seed.md), including its
//! failures. Otherwise it would prove little that Lode works with them.

use std::time::{Duration, Instant};

use lode_tests::base::claim::Claim;
use lode_tests::base::{content, wait};
use lode_tests::http::{self, Request};
use lode_tests::peers::broker::Broker;
use lode_tests::peers::python::{Message, Probe, SeedNode};
use lode_tests::workload::load::{Load, Outcome, Plan};

use crate::foreign_nodes::get_in_time;

/// An API server and two data servers of the seed that have discovered each other.
struct Seed {
    api: SeedNode,
    datas: Vec<SeedNode>,
    probe: Probe,
}

impl Seed {
    fn start() -> Self {
        let (bus, claim) = (Broker::shared().vhost(), Claim::new());
        let probe = Probe::start(&bus);
        let api = SeedNode::api(claim.api_address(0), &bus);
        let datas = (0..2).map(|index| SeedNode::data(claim.data_address(index), &bus)).collect();
        let seed = Self { api, datas, probe };
        wait::until_true(wait::LIMIT, "both are heard of", || {
            let heard = seed.api.seen("heartbeat");
            seed.datas.iter().all(|data| heard.iter().any(|seen| seen.text() == format!("\"{}\"", data.address)))
        });
        seed
    }
}

#[test]
#[ignore = "needs RabbitMQ and Python"]
fn objects_go_in_and_out_in_both_framings() {
    let mut seed = Seed::start();
    for size_bytes in [0, 1, 2048, 2049, 300_000] {
        let body = content::bytes("seed", size_bytes);
        let target = format!("/objects/o{size_bytes}");
        assert_eq!(http::put(seed.api.address, &target, &body).expect(200).header("Content-Length"), Some("0"));
        let reply = get_in_time(seed.api.address, &target).expect(200);
        assert_eq!(reply.header("Transfer-Encoding").is_some(), size_bytes > 2048);
        content::assert_same(&reply.body, &body, &target);
        let located = get_in_time(seed.api.address, &format!("/locate/o{size_bytes}")).expect(200).text();
        assert!(seed.datas.iter().any(|data| located == format!("\"{}\"", data.address)), "{located}");
    }
    let asked = Instant::now();
    let _ = http::get(seed.api.address, "/objects/missing").expect(404);
    assert!(asked.elapsed() >= Duration::from_secs(1), "a missing object is one second's silence");
    let refused =
        http::request(seed.api.address, &Request { method: "DELETE", target: "/objects/o1", ..Request::default() });
    assert_eq!(refused.unwrap().expect(405).header("Content-Length"), Some("0"));
    seed.api.assert_content();
}

#[test]
#[ignore = "needs RabbitMQ and Python"]
fn messages_are_those_of_the_seed_to_the_byte() {
    let mut seed = Seed::start();
    let _ = http::put(seed.api.address, "/objects/a%2Fb", b"x").expect(200);
    let _ = get_in_time(seed.api.address, "/objects/a%2Fb").expect(200);
    let seen = || Some(seed.probe.seen("dataServers")).filter(|queries| !queries.is_empty());
    let queries = wait::until(wait::LIMIT, "the probe has seen the query", seen);
    // A GET that was repeated has sent its query again.
    assert!(queries.iter().all(|seen| seen.text() == "\"a%2Fb\""), "each query has the name as it was written");
    let heartbeats = seed.probe.seen("apiServers");
    for message in queries.iter().chain(&heartbeats) {
        let keys: Vec<&String> = message.properties.as_object().unwrap().keys().collect();
        assert_eq!(keys, ["reply_to"]);
    }
    let unread = Message { exchange: "dataServers", body: b"\"a%2Fb\"", reply_to: Some("@me"), ..Message::default() };
    seed.probe.send(&unread);
    let answers = || seed.probe.seen("reply");
    let answer = wait::until(wait::LIMIT, "an answer", || answers().first().cloned());
    assert!(answer.properties.get("correlation_id").is_none());
    assert!(seed.datas.iter().any(|data| answer.text() == format!("\"{}\"", data.address)));
}

#[test]
#[ignore = "needs RabbitMQ and Python"]
fn one_malformed_message_stops_every_data_server() {
    let mut seed = Seed::start();
    seed.probe.send(&Message {
        exchange: "dataServers",
        body: b"\"\\/\"",
        reply_to: Some("@me"),
        ..Message::default()
    });
    for data in &mut seed.datas {
        assert_eq!(data.process.wait(wait::LIMIT).code(), Some(2), "a Go panic ends with 2");
    }
}

/// The load generator that other scenarios rely on must notice failures. The seed loses PUTs for 12-14 s after a data
/// server dies.
#[test]
#[ignore = "needs RabbitMQ and Python"]
fn the_load_notices_the_seeds_fifth_failure() {
    let mut seed = Seed::start();
    let load = Load::start(&Plan {
        apis: vec![seed.api.address],
        clients: 2,
        sizes_bytes: vec![100, 5000],
        gets_per_put: 0,
        pause: Duration::from_millis(20),
        limit: http::DEFAULT_LIMIT,
    });
    wait::until_true(wait::LIMIT, "objects are stored", || {
        lode_tests::disks::folder::files(&seed.datas[0].objects()).len() >= 20
    });
    let killed_at = load.elapsed();
    seed.datas[0].process.kill();
    std::thread::sleep(Duration::from_secs(2));
    wait::until_true(wait::LIMIT, "a PUT fails", || !seed.api.seen("failed_put").is_empty());
    let records = load.stop();
    let failed = records.failed();
    assert!(!failed.is_empty() && failed.len() < records.0.len(), "{} of {}", failed.len(), records.0.len());
    assert!(failed.iter().all(|record| record.began + record.took > killed_at), "{}", failed[0]);
    assert!(failed.iter().all(|record| matches!(record.outcome, Outcome::Refused(500, _))), "{}", failed[0]);
}
