//! The failures of the seed that come from its bus (core/docs/seed.md §4: 1, 2, 10, 11, 13, 14), each repeated with Lode.
//! Failure 15 is in `alone::concurrent_gets`.

use std::net::TcpListener;
use std::time::Duration;

use lode_tests::base::{content, wait};
use lode_tests::cluster::{self, Cluster};
use lode_tests::lode::Server;
use lode_tests::peers::broker::Broker;
use lode_tests::peers::python::{Message, Probe};

/// A heartbeat that makes the seed panic because of the space at its end. It is still valid JSON, so Lode reads it.
const SPACED: &[u8] = b"\"127.0.0.1:80\" ";

/// Bodies that make the seed panic, and others that are invalid. None of them contains the address of a server.
const MALFORMED: [&[u8]; 15] = [
    b"",
    b"\"\\/\"",
    b"\"\\ud83d\\ude00\"",
    b"\"a\nb\"",
    b"null",
    b"123",
    b"{}",
    b"[\"a\"]",
    b"garbage",
    b"\"",
    b"\"\"",
    b"\"no port\"",
    b"\"127.0.0.1:0\"",
    b"\xff\xfe\x00",
    b"\"\\ud800\"",
];

#[test]
#[ignore = "takes long: tests/run --all"]
fn failure_01_broker_restart_leaves_everybody_in_the_cluster() {
    let broker = Broker::start();
    let mut cluster = Cluster::start(&broker.url(), 2, 3);
    let body = content::bytes("before", 10_000);
    let _ = cluster.apis[0].put("/objects/before", &body).expect(200);
    broker.restart();
    // After the expiry, any server whose heartbeats no longer arrive has been forgotten.
    std::thread::sleep(Duration::from_secs(12));
    cluster.assert_all_alive();
    cluster.wait_until_ready();
    content::assert_same(&cluster.apis[1].get("/objects/before").expect(200).body, &body, "before");
    let _ = cluster.apis[1].put("/objects/after", &body).expect(200);
    content::assert_same(&cluster.apis[0].get("/objects/after").expect(200).body, &body, "after");
    // The known servers may simply not have expired yet. But a new server is discovered only if heartbeats arrive
    // again.
    cluster.add_data();
    cluster.wait_until_ready();
}

#[test]
#[ignore = "needs RabbitMQ"]
fn failure_02_no_broker_and_no_exchange_at_the_start_is_waited_for() {
    let broker = Broker::stopped();
    let mut cluster = Cluster::empty(&broker.url());
    cluster.add_api();
    cluster.add_data();
    wait::until_true(wait::LIMIT, "it listens", || cluster.apis[0].log().contains("the API server is listening"));
    let (api, port) = (&cluster.apis[0], broker.address().port().to_string());
    for server in [api, &cluster.datas[0]] {
        wait::until_true(wait::LIMIT, "the log says which broker is missed", || server.log().contains(&port));
    }
    cluster.assert_all_alive();
    let _ = api.get("/healthz").expect(200);
    let _ = api.get("/readyz").expect(503);
    let _ = api.put("/objects/early", b"x").expect(503);
    // This broker has never run before, so neither exchange exists.
    broker.start_again();
    cluster.wait_until_ready();
    let _ = cluster.apis[0].put("/objects/late", b"x").expect(200);
    assert_eq!(cluster.apis[0].get("/objects/late").expect(200).body, b"x");
}

#[test]
#[ignore = "needs RabbitMQ and Python"]
fn failure_10_malformed_and_false_messages_harm_nobody() {
    let cluster = Cluster::start(&Broker::shared().vhost(), 1, 2);
    let mut probe = Probe::start(&cluster.bus);
    let huge = [b"\"".as_slice(), &[b'x'; 300_000], b"\""].concat();
    for body in MALFORMED.iter().copied().chain([huge.as_slice()]) {
        for exchange in ["apiServers", "dataServers"] {
            probe.send(&Message { exchange, body, reply_to: Some("@me"), ..Message::default() });
            probe.send(&Message { exchange, body, ..Message::default() });
        }
    }
    // The first probe has become slow with the huge messages.
    let mut probe = Probe::start(&cluster.bus);
    // Fake heartbeats for one address where nothing listens and one that accepts connections but never responds.
    // [`SPACED`] adds another address where nothing listens.
    let mute = TcpListener::bind(cluster.claim.data_address(100)).unwrap();
    let fakes = [cluster.claim.data_address(99), mute.local_addr().unwrap()];
    let heartbeats = fakes.map(|fake| format!("\"{fake}\""));
    let mut believed: Vec<String> = cluster.datas.iter().map(|data| data.address.to_string()).collect();
    believed.extend(fakes.iter().map(ToString::to_string).chain(["127.0.0.1:80".to_owned()]));
    believed.sort();
    wait::until_true(wait::LIMIT, "the fakes are believed, and nothing malformed is", || {
        // They are repeated, because one may expire before the next is heard.
        for body in heartbeats.iter().map(String::as_bytes).chain([SPACED]) {
            probe.send(&Message { exchange: "apiServers", body, reply_to: Some("@me"), ..Message::default() });
        }
        cluster::known(cluster.apis[0].address) == believed
    });
    for number in 0..20 {
        let (target, body) = (format!("/objects/o{number}"), content::bytes("o", 1000 + number));
        let _ = cluster.apis[0].put(&target, &body).expect(200);
        content::assert_same(&cluster.apis[0].get(&target).expect(200).body, &body, &target);
    }
    cluster.assert_all_alive();
}

#[test]
#[ignore = "needs RabbitMQ and Python"]
fn failure_11_a_query_asks_about_objects_and_no_other_file() {
    let cluster = Cluster::start(&Broker::shared().vhost(), 1, 1);
    let mut probe = Probe::start(&cluster.bus);
    std::fs::write(cluster.root(0).join("secret"), b"x").unwrap();
    let _ = cluster.apis[0].put("/objects/known", b"x").expect(200);
    for body in [
        "\"../secret\"",
        "\"../../etc/passwd\"",
        "\"../../../../../../../../etc/passwd\"",
        "\"/etc/passwd\"",
        "\"..%2Fsecret\"",
        "\"..\"",
        "\".\"",
        "\"\"",
        "\"known/../known\"",
        "\"\\u002e\\u002e/secret\"",
    ] {
        let query =
            Message { exchange: "dataServers", body: body.as_bytes(), reply_to: Some("@me"), ..Message::default() };
        probe.send(&query);
    }
    probe.assert_only_answered_for(b"\"known\"");
    for target in
        ["/locate/..%2Fsecret", "/objects/..%2Fsecret", "/objects/../secret", "/objects/..%2f..%2fetc%2fpasswd"]
    {
        for server in [&cluster.apis[0], &cluster.datas[0]] {
            let status = server.get(target).status();
            assert!((400..500).contains(&status), "{target} is answered with {status}");
        }
    }
}

#[test]
#[ignore = "needs RabbitMQ"]
fn failure_13_starts_leave_no_queue_behind() {
    let broker = Broker::shared();
    let mut cluster = Cluster::start(&broker.vhost(), 1, 1);
    let before = broker.queues(&cluster.bus).len();
    for _ in 0..5 {
        cluster.apis[0].kill();
        cluster.datas[0].kill();
        cluster.apis[0].start_again();
        cluster.datas[0].start_again();
        cluster.wait_until_ready();
    }
    // The broker takes some time to notice a broken connection.
    let count = || broker.queues(&cluster.bus).len();
    wait::until_true(wait::LIMIT, "as many queues as before", || count() == before);
    cluster.apis[0].stop();
    cluster.datas[0].stop();
    wait::until_true(wait::BEFORE_TIMEOUTS, "no queue", || count() == 0);
}

#[test]
#[ignore = "takes long: tests/run --all"]
fn failure_14_paused_data_servers_are_not_waited_for_without_end_and_come_back() {
    let cluster = Cluster::start(&Broker::shared().vhost(), 1, 3);
    let api = &cluster.apis[0];
    let names: Vec<String> = (0..12).map(|number| format!("/objects/o{number}")).collect();
    for name in &names {
        let _ = api.put(name, name.as_bytes()).expect(200);
    }
    let mut cluster = cluster;
    pause_all(&mut cluster.datas);
    // They stay paused until these have their answers. Until their heartbeats are missed, their disks may be spinning up.
    let _ = cluster.apis[0].get("/objects/o1").expect(503);
    let _ = cluster.apis[0].put("/objects/new", b"x").expect(503);
    wait::until_true(wait::LIMIT, "the broker gives up on the data servers", || {
        Broker::shared().connections_and_channels(&cluster.bus).0 == 1
    });
    for data in &mut cluster.datas {
        data.process().resume();
    }
    cluster.wait_until_ready();
    for name in &names {
        assert_eq!(cluster.apis[0].get(name).expect(200).text(), *name);
    }
    let mut probe = Probe::start(&cluster.bus);
    for number in 0..12 {
        let body = format!("\"o{number}\"");
        probe.send(&Message {
            exchange: "dataServers",
            body: body.as_bytes(),
            reply_to: Some("@me"),
            ..Message::default()
        });
    }
    wait::until_true(wait::LIMIT, "each query is answered over the bus", || probe.seen("reply").len() == 12);
}

fn pause_all(datas: &mut [Server]) {
    for data in datas {
        data.process().pause();
    }
}
