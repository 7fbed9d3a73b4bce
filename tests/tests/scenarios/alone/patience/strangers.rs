//! Clients without a key cost the server little: memory and processor time have bounds, whatever they send. The bounds are
//! for each kind of request together, and for a release build.

use std::fs;
use std::net::SocketAddr;
use std::time::{Duration, Instant};

use lode_tests::base::process::Process;
use lode_tests::base::wait;
use lode_tests::cluster::Cluster;
use lode_tests::http::{self, Connection, Request};
use lode_tests::peers::broker::Broker;
use lode_tests::peers::curl::Curl;

use super::crowd::Crowd;
use super::{MIB, bound};
use crate::cluster_key::{new_key, write_keys};
use crate::tls::Certificates;

/// An API server that serves S3 and requires a key on the plain interface, too.
struct Closed {
    cluster: Cluster,
    s3: SocketAddr,
}

impl Closed {
    fn start() -> Self {
        let mut cluster = Cluster::empty(&Broker::shared().vhost());
        let file = cluster.root(0).with_file_name("root.key");
        fs::write(&file, "LODE_ROOT_KEY=tester\nLODE_ROOT_SECRET=tester-secret\n").expect("a file can be written");
        let mut s3 = cluster.claim.api_address(0);
        s3.set_port(s3.port() + 200);
        let (catalog, file) = (cluster.catalog(), file.display().to_string());
        let arguments = ["--catalog", &catalog, "--s3", &s3.to_string(), "--s3-key-file", &file];
        cluster.add_data();
        cluster.add_api_with(&arguments.map(str::to_owned));
        cluster.wait_until_ready();
        let closed = Self { cluster, s3 };
        let _ = closed.as_root(&["--request", "PUT", &closed.url("/access?key=required")]).expect(204);
        closed
    }

    fn url(&self, target: &str) -> String {
        format!("http://{}{target}", self.cluster.apis[0].address)
    }

    fn as_root(&self, arguments: &[&str]) -> Curl {
        Curl::run(&[&["--user", "tester:tester-secret"], arguments].concat())
    }

    /// Checks how much processor time and memory the server takes while this happens.
    #[track_caller]
    fn assert_cheap<T>(
        &mut self,
        what: &str,
        most_time: Duration,
        most_bytes: u64,
        happens: impl FnOnce(SocketAddr, SocketAddr) -> T,
    ) -> T {
        let (plain, s3) = (self.cluster.apis[0].address, self.s3);
        assert_cheap(self.cluster.apis[0].process(), what, most_time, most_bytes, || happens(plain, s3))
    }
}

/// Checks the processor time that a server takes while this happens, and the most memory that it has ever had.
#[track_caller]
fn assert_cheap<T>(
    process: &Process,
    what: &str,
    most_time: Duration,
    most_bytes: u64,
    happens: impl FnOnce() -> T,
) -> T {
    let before = process.cpu_time();
    let outcome = happens();
    let (took, peak) = (process.cpu_time() - before, process.peak_bytes());
    println!("{what}: {took:?} of processor time, at most {} MiB resident", peak / MIB);
    let most_time = Duration::from_millis(bound(u64::try_from(most_time.as_millis()).expect("a short time")));
    assert!(took < most_time, "{what} take {took:?} of processor time, more than {most_time:?}");
    assert!((1..bound(most_bytes)).contains(&peak), "{peak} bytes were resident with {what}");
    outcome
}

/// Sends the same request many times, each on a connection of its own, and returns the statuses of the answers.
fn repeat(server: SocketAddr, count: usize, request: &Request<'_>) -> Vec<u16> {
    let limit = Duration::from_secs(30);
    let once = |_| Connection::open(server, limit).and_then(|mut connection| connection.exchange(request));
    let mut statuses: Vec<u16> =
        (0..count).map(once).filter_map(|reply| reply.ok().map(|reply| reply.status())).collect();
    assert!(statuses.len() > count / 2, "only {} of {count} requests are answered", statuses.len());
    statuses.sort_unstable();
    statuses.dedup();
    statuses
}

#[test]
#[ignore = "needs an idle machine and the release build: tests/run --all"]
fn strangers_cost_the_server_little() {
    let mut closed = Closed::start();
    let crowd = 1000;

    // Heads that never end. The server hangs up after ten seconds.
    let begun = Instant::now();
    let slow = closed.assert_cheap("1,000 unfinished heads", Duration::from_secs(1), 60 * MIB, |plain, s3| {
        [plain, s3].map(|server| Crowd::connect(server, crowd / 2, b"GET /objects/a HTTP/1.1\r\nhost: lode\r\nx: "))
    });
    wait::until_true(Duration::from_secs(30), "slow heads are given up", || {
        slow.iter().map(Crowd::closed).sum::<usize>() == crowd
    });
    assert!(begun.elapsed() > Duration::from_secs(8), "they had no chance");
    drop(slow);

    // Bodies that never come. The answer does not wait for them.
    let put = b"PUT /objects/a HTTP/1.1\r\nhost: lode\r\ncontent-length: 1000000000\r\n\r\nabc";
    let bodies = closed.assert_cheap("1,000 uploads without a key", Duration::from_secs(2), 80 * MIB, |plain, s3| {
        let crowds = [plain, s3].map(|server| Crowd::connect(server, crowd / 2, put));
        wait::until_true(Duration::from_secs(60), "uploads without a key are refused", || {
            crowds.iter().map(Crowd::closed).sum::<usize>() == crowd
        });
        crowds
    });
    drop(bodies);

    let long = "a".repeat(12_000);
    let headers = [("x-long", long.as_str())];
    let large = Request { method: "GET", target: "/objects/a", headers: &headers, ..Request::default() };
    let statuses = closed.assert_cheap("2,000 large heads", Duration::from_secs(2), 80 * MIB, |plain, s3| {
        [repeat(plain, crowd, &large), repeat(s3, crowd, &large)]
    });
    assert_eq!(statuses, [vec![401], vec![403]]);

    // Forms carry their signature in the body, so the server has to read some of it.
    let field = format!("--x\r\nContent-Disposition: form-data; name=\"key\"\r\n\r\n{}", "a".repeat(1 << 20));
    let headers = [("content-type", "multipart/form-data; boundary=x")];
    let form = Request { method: "POST", target: "/objects", headers: &headers, body: field.as_bytes() };
    let statuses =
        closed.assert_cheap("300 endless forms", Duration::from_secs(2), 80 * MIB, |_, s3| repeat(s3, 300, &form));
    assert_eq!(statuses, [400]);

    documents_with_a_thousand_levels(&mut closed);
    assert!(http::get(closed.cluster.apis[0].address, "/healthz").status() == 200);
    closed.cluster.assert_all_alive();
}

#[test]
#[ignore = "needs an idle machine and the release build: tests/run --all"]
fn strangers_cost_a_data_server_with_tls_little() {
    let mut cluster = Cluster::empty(&Broker::shared().vhost());
    let (address, file) = (cluster.claim.data_address(0), cluster.root(0).with_file_name("cluster.key"));
    write_keys(&file, &[&new_key()]);
    let certificates = Certificates::make([address]);
    let more = ["--tls-mode", "offer", "--cluster-key", &file.display().to_string()].map(str::to_owned);
    cluster.add_data_in(&cluster.root(0), &[certificates.options(address.ip()).as_slice(), &more].concat());
    let is_serving = || certificates.get(address, "/healthz").status == 200;
    wait::until_true(Duration::from_secs(10), "the server listens", is_serving);
    // Half of a record of 16 KiB.
    let hello = [[22, 3, 1, 0x40, 0].as_slice(), &[1; 8192]].concat();
    let put = b"PUT /objects/a HTTP/1.1\r\nhost: lode\r\ncontent-length: 1000000000\r\n\r\nabc";
    for (what, sent) in [("1,000 unfinished handshakes", hello.as_slice()), ("1,000 uploads without the key", put)] {
        assert_cheap(cluster.datas[0].process(), what, Duration::from_secs(2), 100 * MIB, || {
            let crowd = Crowd::connect(address, 1000, sent);
            assert!(is_serving());
            wait::until_true(Duration::from_secs(30), "all are refused or given up", || crowd.closed() == 1000);
        });
    }
}

/// Strangers cannot send documents, but keys with few rights can.
fn documents_with_a_thousand_levels(closed: &mut Closed) {
    let (folder, s3) = (closed.cluster.root(0), closed.s3);
    let deep = |open: &str, close: &str| open.repeat(100_000) + &close.repeat(100_000);
    for (name, text, target) in [
        ("xml", deep("<a>", "</a>"), "?tagging="),
        ("delete", format!("<Delete>{}</Delete>", deep("<a>", "</a>")), "?delete="),
        ("json", deep("[", "]"), "?policy="),
    ] {
        let file = folder.with_file_name(name);
        fs::write(&file, text).expect("a file can be written");
        let (body, url) = (format!("@{}", file.display()), format!("http://{s3}/objects{target}"));
        let method = if name == "delete" { "POST" } else { "PUT" };
        let status =
            closed.assert_cheap(&format!("a deep document ({name})"), Duration::from_secs(2), 150 * MIB, |_, _| {
                let sign =
                    ["--aws-sigv4", "aws:amz:us-east-1:s3", "--header", "x-amz-content-sha256: UNSIGNED-PAYLOAD"];
                let send = ["--user", "tester:tester-secret", "--request", method, "--data-binary", &body, &url];
                Curl::run(&[&sign[..], &send].concat()).status
            });
        assert_eq!(status, 400, "{name}");
    }
}
