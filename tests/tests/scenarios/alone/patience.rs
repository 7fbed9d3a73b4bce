//! Many connections at a time: idle connections, slow clients and large transfers use few resources and do not delay
//! other clients.
//!
//! The limits on time and memory are for a release build. Other builds may use three times as much.

mod crowd;
mod strangers;

use std::time::{Duration, Instant};

use lode_tests::base::{content, wait};
use lode_tests::cluster::{Cluster, is_ready};
use lode_tests::http;
use lode_tests::http::{Connection, DEFAULT_LIMIT, Request};
use lode_tests::lode::{Server, is_release};
use lode_tests::peers::broker::Broker;

use self::crowd::Crowd;

const MIB: u64 = 1 << 20;
/// How many small reads each median is taken from.
const READS: usize = 500;
/// How often each measurement is repeated.
const ROUNDS: usize = 3;

/// An API server with a catalog, and three data servers.
fn cluster() -> Cluster {
    let mut cluster = Cluster::empty(&Broker::shared().vhost());
    // The default depends on the machine.
    let flags = ["--catalog".to_owned(), cluster.catalog(), "--held-memory=256MiB".to_owned()];
    (0..3).for_each(|_| cluster.add_data());
    cluster.add_api_with(&flags);
    cluster.wait_until_ready();
    let _ = cluster.apis[0].put("/objects/small", &content::bytes("small", 4096)).expect(200);
    cluster
}

fn bound(of_a_release_build: u64) -> u64 {
    if is_release() { of_a_release_build } else { 3 * of_a_release_build }
}

/// The median and the 99th percentile of the duration of small reads, sent one after the other over one connection.
/// Returns the fastest of several rounds, because a slow round is due to other work on the machine.
fn small_reads(cluster: &Cluster) -> (Duration, Duration) {
    let mut connection = Connection::open(cluster.apis[0].address, 10 * DEFAULT_LIMIT).expect("it takes connections");
    (0..ROUNDS).map(|_| round_of_small_reads(&mut connection)).min().expect("there are rounds")
}

fn round_of_small_reads(connection: &mut Connection) -> (Duration, Duration) {
    let request = Request { method: "GET", target: "/objects/small", ..Request::default() };
    let mut took: Vec<Duration> = (0..READS)
        .map(|_| {
            let began = Instant::now();
            let reply = connection.exchange(&request).expect("an answer").expect(200);
            assert_eq!(reply.body.len(), 4096);
            began.elapsed()
        })
        .collect();
    took.sort_unstable();
    (took[READS / 2], took[READS * 99 / 100])
}

/// The resident memory of every server in the cluster.
fn memory(cluster: &mut Cluster) -> Vec<(std::net::SocketAddr, u64)> {
    let servers = cluster.apis.iter_mut().chain(&mut cluster.datas);
    servers.map(|server| (server.address, server.process().rss_bytes())).collect()
}

#[track_caller]
fn assert_memory_below(cluster: &mut Cluster, most_bytes: u64, when: &str) {
    let memory = memory(cluster);
    println!("{when}: {memory:?} bytes resident");
    for (server, resident) in memory {
        assert!(resident < most_bytes, "{server} holds {resident} bytes {when}, more than {most_bytes}");
    }
}

#[test]
#[ignore = "needs an idle machine and the release build: tests/run --all"]
fn an_idle_server_is_small_with_its_mapped_program() {
    // Most of it is the program. How much of that is mapped depends on the page cache, and varies by a few MiB.
    assert_memory_below(&mut cluster(), bound(24 * MIB), "idle");
}

#[test]
#[ignore = "needs an idle machine and the release build: tests/run --all"]
fn a_server_has_little_memory_of_its_own_and_serves_at_once() {
    let mut cluster = cluster();
    for server in cluster.apis.iter_mut().chain(&mut cluster.datas) {
        let own_bytes = server.process().anonymous_bytes();
        println!("{} has {own_bytes} bytes of its own", server.address);
        assert!((1..bound(8 * MIB)).contains(&own_bytes), "{} has {own_bytes} bytes of its own", server.address);
    }
    let mut again = |of: fn(&mut Cluster) -> &mut Server| {
        let mut took: Vec<Duration> = (0..5)
            .map(|_| {
                let server = of(&mut cluster);
                server.kill();
                let began = Instant::now();
                server.start_again();
                while http::request(
                    server.address,
                    &Request { method: "GET", target: "/healthz", ..Request::default() },
                )
                .is_err()
                {
                    std::thread::sleep(Duration::from_millis(1));
                }
                began.elapsed()
            })
            .collect();
        took.sort_unstable();
        took[2]
    };
    for (role, took) in
        [("API", again(|cluster| &mut cluster.apis[0])), ("data", again(|cluster| &mut cluster.datas[0]))]
    {
        println!("a {role} server answers {took:?} after it was started");
        let most = Duration::from_millis(bound(100));
        assert!(took < most, "a {role} server answers only {took:?} after it was started");
    }
}

#[test]
#[ignore = "needs an idle machine and the release build: tests/run --all"]
fn ten_thousand_idle_connections_are_held_and_nobody_waits_for_them() {
    let mut cluster = cluster();
    let alone = small_reads(&cluster);
    let idle = Crowd::connect(cluster.apis[0].address, 10_000, b"");
    let beside = small_reads(&cluster);
    println!("small reads, median and p99: alone {alone:?}, beside 10,000 idle connections {beside:?}");
    assert_memory_below(&mut cluster, bound(150 * MIB), "with 10,000 idle connections at the API server");
    assert!(is_ready(cluster.apis[0].address));
    assert_eq!(idle.closed(), 0, "idle connections were closed");
    assert_not_slowed(alone, beside);
}

#[test]
#[ignore = "needs an idle machine and the release build: tests/run --all"]
fn a_thousand_slow_clients_do_not_slow_a_fast_one() {
    let mut cluster = cluster();
    let _ = cluster.apis[0].put("/objects/large", &content::bytes("large", 32 << 20)).expect(200);
    let alone = small_reads(&cluster);
    let get = b"GET /objects/large HTTP/1.1\r\nhost: lode\r\n\r\n";
    let slow = Crowd::connect(cluster.apis[0].address, 1000, get).that_reads(1000, Duration::from_millis(20));
    wait_until_buffers_are_full(&mut cluster);
    let beside = small_reads(&cluster);
    println!("small reads, median and p99: alone {alone:?}, beside 1,000 slow clients {beside:?}");
    assert_memory_below(&mut cluster, bound(300 * MIB), "with 1,000 slow clients");
    let read = slow.stop();
    assert!(read.iter().all(|bytes| *bytes > 10_000), "a slow client got nothing: {:?}", read.iter().min());
    assert_not_slowed(alone, beside);
}

#[test]
#[ignore = "needs an idle machine and the release build: tests/run --all"]
fn many_large_transfers_at_a_time_stay_within_memory() {
    let mut cluster = cluster();
    let api = cluster.apis[0].address;
    let _ = cluster.apis[0].put("/objects/large", &content::bytes("large", 100 << 20)).expect(200);
    let get = b"GET /objects/large HTTP/1.1\r\nhost: lode\r\n\r\n";
    let reading = Crowd::connect(api, 1000, get).that_reads(1 << 20, Duration::ZERO);
    reading.wait_until_each_has(4 * MIB);
    assert_memory_below(&mut cluster, bound(300 * MIB), "with 1,000 reads of 100 MiB under way");
    drop(reading);
    // Fewer clients, with bodies not much longer than the API server buffers: data servers reserve disk space for all
    // of them, and give up on clients that make no progress for seconds.
    let size = 2 * MIB;
    let put = |number: usize| {
        format!("PUT /objects/upload-{number} HTTP/1.1\r\nhost: lode\r\ncontent-length: {size}\r\n\r\n").into_bytes()
    };
    let writing = Crowd::connect_each(api, 300, put).that_writes(1 << 16, size - 1);
    writing.wait_until_each_has(size - 1);
    assert_memory_below(&mut cluster, bound(300 * MIB), "with 300 writes under way");
    drop(writing);
    let (median, _) = small_reads(&cluster);
    assert!(median < Duration::from_secs(1), "a small read takes {median:?} afterwards");
}

/// Each client has sent all but the last byte of a body that is short enough to be buffered.
#[test]
#[ignore = "needs an idle machine and the release build: tests/run --all"]
fn unfinished_uploads_take_bounded_memory_and_further_ones_succeed() {
    let mut cluster = cluster();
    let api = cluster.apis[0].address;
    // Held uploads may take 256 MiB together. Each further one has only the buffers through which it is passed on.
    for (count, size, most_bytes) in [(300, MIB, 400 * MIB), (1000, MIB, 600 * MIB)] {
        let put = |number: usize| {
            let head =
                format!("PUT /objects/unfinished-{number} HTTP/1.1\r\nhost: lode\r\ncontent-length: {size}\r\n\r\n");
            head.into_bytes()
        };
        let writing = Crowd::connect_each(api, count, put).that_writes(1 << 16, size - 1);
        writing.wait_until_each_has(size - 1);
        wait_until_buffers_are_full(&mut cluster);
        let resident = cluster.apis[0].process().rss_bytes();
        println!("{count} unfinished uploads of {size} bytes: the API server holds {} MiB", resident / MIB);
        assert!(resident < most_bytes, "{resident} bytes with {count} unfinished uploads");
        let _ = cluster.apis[0].put("/objects/beside", &content::bytes("beside", 1 << 20)).expect(200);
        drop(writing);
    }
}

/// At first the kernel takes megabytes for each connection, as fast as they come. The clients are slow only after that.
fn wait_until_buffers_are_full(cluster: &mut Cluster) {
    let look = Duration::from_millis(500);
    wait::until_true(Duration::from_secs(120), "the API server has little to do", || {
        let before = cluster.apis[0].process().cpu_time();
        std::thread::sleep(look);
        cluster.apis[0].process().cpu_time() - before < look / 4
    });
}

/// Allows some slowdown, because the crowd of clients runs on the same machine.
#[track_caller]
fn assert_not_slowed((median_alone, p99_alone): (Duration, Duration), (median, p99): (Duration, Duration)) {
    assert!(median < 4 * median_alone + Duration::from_millis(2), "{median:?} beside them, {median_alone:?} alone");
    let most = Duration::from_millis(200) + 20 * p99_alone;
    assert!(p99 < most, "1 % of the small reads take {p99:?}, {p99_alone:?} alone");
}
