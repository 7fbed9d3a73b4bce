//! Clusters in which Lode's nodes work with nodes of the seed, in both roles. Like the seed, the Python nodes exit when
//! they get a message that Go could not read. They also log each HTTP response that Go's client would have rejected.

use std::net::SocketAddr;
use std::time::{Duration, Instant};

use lode_tests::base::{content, wait};
use lode_tests::cluster::{self, Cluster};
use lode_tests::http::{self, Reply, Request};
use lode_tests::peers::broker::Broker;
use lode_tests::peers::python::{Probe, SeedNode, Seen};

const SIZES_BYTES: [usize; 7] = [0, 1, 2048, 2049, 70_000, 1_048_577, 5_000_000];

/// Different names as written in a URL, each with the form that the seed makes of it.
const ODD_NAMES: [(&str, &str); 12] = [
    ("a%2Fb", "a%2Fb"),
    ("a%2fb", "a%2fb"),
    ("a%20b", "a%20b"),
    ("a%61", "a%61"),
    ("aa", "aa"),
    ("'&+;:*[]~=@,", "'&+;:*[]~=@,"),
    ("é", "%C3%A9"),
    ("x\"y", "x%22y"),
    ("<>", "%3C%3E"),
    ("\\^|`", "%5C%5E%7C%60"),
    ("%C3%BC", "%C3%BC"),
    ("a&b<c", "a&b%3Cc"),
];

pub(crate) fn quoted(address: SocketAddr) -> String {
    format!("\"{address}\"")
}

/// Sends a request for an object that exists. The seed's protocol gives its holder a second to answer, and a busy machine can
/// miss that. So a request that has waited for this deadline in vain is repeated. A quick refusal is returned.
fn in_time(api: SocketAddr, request: &Request<'_>) -> Reply {
    wait::until(wait::LIMIT, &format!("the holder of {} answers in time", request.target), || {
        let asked = Instant::now();
        let reply = http::request(api, request).unwrap();
        let is_late = matches!(reply.status(), 404 | 503) && asked.elapsed() >= Duration::from_millis(900);
        (!is_late).then_some(reply)
    })
}

pub(crate) fn get_in_time(api: SocketAddr, target: &str) -> Reply {
    in_time(api, &Request { method: "GET", target, ..Request::default() })
}

fn texts(seen: &[Seen]) -> Vec<String> {
    seen.iter().map(Seen::text).collect()
}

#[test]
#[ignore = "needs RabbitMQ and Python"]
fn our_api_server_works_with_the_seeds_data_servers() {
    let mut cluster = Cluster::with_defaults(&Broker::shared().vhost());
    let mut seeds: Vec<SeedNode> =
        (0..2).map(|index| SeedNode::data(cluster.claim.data_address(index), &cluster.bus)).collect();
    cluster.add_api();
    let addresses: Vec<SocketAddr> = seeds.iter().map(|seed| seed.address).collect();
    cluster::wait_until_known(cluster.apis[0].address, &addresses);
    let api = &cluster.apis[0];
    for size_bytes in SIZES_BYTES {
        let (target, body) = (format!("/objects/o{size_bytes}"), content::bytes("o", size_bytes));
        let _ = api.put(&target, &body).expect(200);
        let reply = get_in_time(api.address, &target).expect(200);
        // The seed sends the length of a body only if it fits into its buffer of 2 KiB. Otherwise our API server cannot
        // send it either.
        let length = reply.header("Content-Length").map(str::to_owned);
        assert!(length == Some(size_bytes.to_string()) || (length.is_none() && size_bytes > 2048), "{length:?}");
        content::assert_same(&reply.body, &body, &target);
    }
    let located = get_in_time(api.address, "/locate/o2049").expect(200).text();
    assert!(addresses.iter().any(|&address| quoted(address) == located), "{located}");

    let missed = time_to_miss(api.address);
    assert!(missed >= Duration::from_millis(900), "the seed never says no: it has said so at the deadline");
    wait::until_true(wait::LIMIT, "no more than the deadline is waited", || {
        missed.min(time_to_miss(api.address)) < Duration::from_secs(3)
    });

    // The seed ignores Range. A client of our API server must get either the requested range or the whole object.
    let range = [("Range", "bytes=1000-1999")];
    let request = Request { method: "GET", target: "/objects/o70000", headers: &range, body: &[] };
    let (reply, whole) = (in_time(api.address, &request), content::bytes("o", 70_000));
    let expected = if reply.status() == 206 { &whole[1000..2000] } else { &whole[..] };
    content::assert_same(&reply.body, expected, "a range of an object at the seed");
    let status =
        in_time(api.address, &Request { method: "DELETE", target: "/objects/o1", ..Request::default() }).status();
    assert_eq!(status, 501, "the seed cannot delete, and ours must not say that it did");
    seeds.iter_mut().for_each(SeedNode::assert_content);
}

/// While nodes of the seed may be alive, each query gets its own reply queue. A busy broker can take longer to create
/// that queue than the whole query may take, which would leave the node no time to answer.
#[test]
#[ignore = "takes long: tests/run --all"]
fn a_slow_broker_does_not_make_an_object_at_the_seed_missing() {
    let broker = Broker::start();
    let mut cluster = Cluster::with_defaults(&broker.url());
    let seed = SeedNode::data(cluster.claim.data_address(0), &cluster.bus);
    cluster.add_api();
    cluster::wait_until_known(cluster.apis[0].address, &[seed.address]);
    let _ = cluster.apis[0].put("/objects/there", b"x").expect(200);
    for stands_still_ms in [700, 1300] {
        // If the machine is busy as well, the whole query runs out of time. Then the answer is 503, and never 404.
        let reply = wait::until(wait::LIMIT, "the query ends in time", || {
            broker.pause();
            std::thread::scope(|scope| {
                let asked = scope.spawn(|| cluster.apis[0].get("/objects/there"));
                std::thread::sleep(Duration::from_millis(stands_still_ms));
                broker.resume();
                Some(asked.join().expect("it is answered")).filter(|reply| reply.status() != 503)
            })
        });
        assert_eq!(reply.expect(200).text(), "x", "after {stands_still_ms} ms");
    }
}

#[test]
#[ignore = "needs RabbitMQ and Python"]
fn the_seeds_api_server_works_with_our_data_servers() {
    let mut cluster = Cluster::with_defaults(&Broker::shared().vhost());
    let mut seed = SeedNode::api(cluster.claim.api_address(0), &cluster.bus);
    (0..2).for_each(|_| cluster.add_data());
    let ours: Vec<String> = cluster.datas.iter().map(|data| quoted(data.address)).collect();
    wait::until_true(wait::LIMIT, "the seed has heard of both", || {
        let heard = texts(&seed.seen("heartbeat"));
        ours.iter().all(|data| heard.contains(data))
    });
    for size_bytes in SIZES_BYTES {
        let (target, body) = (format!("/objects/o{size_bytes}"), content::bytes("o", size_bytes));
        let _ = http::put(seed.address, &target, &body).expect(200);
        content::assert_same(&get_in_time(seed.address, &target).expect(200).body, &body, &target);
        let located = get_in_time(seed.address, &format!("/locate/o{size_bytes}")).expect(200).text();
        assert!(ours.contains(&located), "{located}");
    }
    let missed = Instant::now();
    let _ = http::get(seed.address, "/objects/missing").expect(404);
    assert!(missed.elapsed() >= Duration::from_secs(1), "an answer that means no was taken for one that means yes");
    assert!(texts(&seed.seen("heartbeat")).iter().all(|heartbeat| ours.contains(heartbeat)), "bodies, to the byte");
    assert!(texts(&seed.seen("answer")).iter().all(|answer| ours.contains(answer)), "bodies, to the byte");
    seed.assert_content();
    cluster.assert_all_alive();
}

#[test]
#[ignore = "needs RabbitMQ and Python"]
fn all_four_kinds_form_one_cluster() {
    let mut mixed = Mixed::start();
    let apis = [mixed.cluster.apis[0].address, mixed.seed_api.address];
    for number in 0..24 {
        let (target, body) = (format!("/objects/o{number}"), content::bytes(&format!("o{number}"), number * 997));
        let _ = http::put(apis[number % 2], &target, &body).expect(200);
        for api in apis {
            content::assert_same(&get_in_time(api, &target).expect(200).body, &body, &target);
        }
    }
    let at_the_seed = lode_tests::disks::folder::files(&mixed.seed_data.objects()).len();
    assert!((1..24).contains(&at_the_seed), "the seed's data server has {at_the_seed} of 24");
    time_to_miss(apis[0]);
    time_to_miss(apis[1]);
    mixed.assert_content();
}

#[test]
#[ignore = "needs RabbitMQ and Python"]
fn odd_names_mean_the_same_object_to_both() {
    let mut mixed = Mixed::start();
    let probe = Probe::start(&mixed.cluster.bus);
    let apis = [mixed.cluster.apis[0].address, mixed.seed_api.address];
    for (turn, (name, escaped)) in ODD_NAMES.iter().enumerate() {
        let body = content::bytes(name, 500);
        let _ = http::put(apis[turn % 2], &format!("/objects/{name}"), &body).expect(200);
        for api in apis {
            for written in [name, escaped] {
                let reply = get_in_time(api, &format!("/objects/{written}")).expect(200);
                content::assert_same(&reply.body, &body, written);
                let _ = get_in_time(api, &format!("/locate/{written}")).expect(200);
            }
        }
    }
    for (api, target) in apis.iter().flat_map(|&api| ["/objects/%zz", "/objects/a b"].map(|target| (api, target))) {
        let _ = http::get(api, target).expect(400);
    }
    // The seed reads a query as a Go string literal, and looks for exactly that name on its disk.
    for (_, escaped) in ODD_NAMES {
        let plain = format!("\"{escaped}\"");
        let as_the_seed_writes = plain.replace('&', "\\u0026");
        wait::until_true(wait::LIMIT, &format!("the probe has seen a query for {escaped}"), || {
            texts(&probe.seen("dataServers")).iter().any(|body| *body == plain || *body == as_the_seed_writes)
        });
    }
    mixed.assert_content();
}

/// One server of each kind: our API and data servers, and the seed's.
struct Mixed {
    cluster: Cluster,
    seed_api: SeedNode,
    seed_data: SeedNode,
}

impl Mixed {
    fn start() -> Self {
        let mut cluster = Cluster::with_defaults(&Broker::shared().vhost());
        cluster.add_data();
        cluster.add_api();
        let seed_data = SeedNode::data(cluster.claim.data_address(10), &cluster.bus);
        let seed_api = SeedNode::api(cluster.claim.api_address(10), &cluster.bus);
        let datas = [cluster.datas[0].address, seed_data.address];
        cluster::wait_until_known(cluster.apis[0].address, &datas);
        wait::until_true(wait::LIMIT, "the seed has heard of both", || {
            let heard = texts(&seed_api.seen("heartbeat"));
            datas.iter().all(|&data| heard.contains(&quoted(data)))
        });
        Self { cluster, seed_api, seed_data }
    }

    #[track_caller]
    fn assert_content(&mut self) {
        self.seed_api.assert_content();
        self.seed_data.assert_content();
        self.cluster.assert_all_alive();
    }
}

/// How long the answer 404 for a missing object takes. If the broker passes the question on late, silence proves nothing.
/// The answer is then 503, and the request is repeated.
fn time_to_miss(api: SocketAddr) -> Duration {
    wait::until(wait::LIMIT, "the question reaches the seed in time", || {
        let asked = Instant::now();
        let reply = http::get(api, "/objects/missing");
        (reply.status() != 503).then(|| {
            let _ = reply.expect(404);
            asked.elapsed()
        })
    })
}
