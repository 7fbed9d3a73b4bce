//! A million names in one bucket, listed through an API server. All pages must be complete, in order and without
//! duplicates, and the server's memory use must stay flat. By default there are only a quarter of a million names;
//! LODE_NAMES=1000000 creates all of them. The speeds are printed. Their limits are loose because the machine may be
//! busy, and are not checked in debug builds.

use std::path::Path;
use std::time::{Duration, Instant};

use futures::future::join_all;
use lode_core::base::checksum::Checksum;
use lode_core::catalog::interface::{self, Commit, VersionRequest};
use lode_core::catalog::{State, Stored};
use lode_core::http::conditions::Conditions;
use lode_core::object::{Bucket, Metadata, ObjectPath};
use lode_smol::catalog::Catalog as _;
use lode_smol::catalog::sqlite::SqliteCatalog;
use lode_tests::base::extent::rounds;
use lode_tests::cluster::Cluster;
use lode_tests::http::{Connection, DEFAULT_LIMIT, Reply, Request};
use lode_tests::lode;
use lode_tests::peers::broker::Broker;

/// A debug build writes this many in about half a minute. All checks also hold for a million.
const NAMES: u64 = 250_000;
const PAGE: u64 = 1000;
/// How often all names are listed. The median speed counts.
const TIMES: usize = 3;
const PAGES_FROM_ANYWHERE: u64 = 200;
/// Allowed growth of the server's memory per further listing, once it has settled.
const FLAT_BYTES: u64 = 4 << 20;
/// Memory use must settle within this many further listings. With a leak in each listing it never would.
const SETTLES_WITHIN: usize = 8;
/// Allowed growth in total: four connections to the catalog with a cache of 8 MiB each, plus some slack.
const GROWTH_BYTES: u64 = 40 << 20;
const LEAST_NAMES_A_SECOND: f64 = 50_000.0;
const MOST_FOR_A_PAGE: Duration = Duration::from_millis(50);

#[test]
#[ignore = "needs an idle machine and the release build: tests/run --all"]
fn a_million_names_are_listed_in_order_and_cost_no_memory() {
    let names = rounds("LODE_NAMES", NAMES, NAMES);
    let mut cluster = Cluster::empty(&Broker::shared().vhost());
    let began = Instant::now();
    let catalog = cluster.catalog();
    fill(Path::new(catalog.trim_start_matches("sqlite:")), names);
    println!("{names} names were filled in within {:?}", began.elapsed());
    (0..2).for_each(|_| cluster.add_data());
    crate::versioned::add_api(&mut cluster, None);
    cluster.wait_until_ready();

    let mut pages = Pages::open(&cluster);
    pages.from(&key(names / 2));
    let before_bytes = cluster.apis[0].process().rss_bytes();
    let mut speeds: Vec<_> = (0..TIMES).map(|_| list_all(&mut pages, names)).collect();
    let from_anywhere = pages_from_anywhere(&mut pages, names);
    let mut resident = vec![before_bytes, cluster.apis[0].process().rss_bytes()];
    let is_flat = |resident: &[u64]| resident.last_chunk().is_some_and(|[last, now]| *now < last + FLAT_BYTES);
    while resident.len() < 3 || (!is_flat(&resident) && resident.len() < 2 + SETTLES_WITHIN) {
        list_all(&mut pages, names);
        resident.push(cluster.apis[0].process().rss_bytes());
    }

    speeds.sort_by(f64::total_cmp);
    let median = speeds[TIMES / 2];
    println!("all {names} names: {median:.0} a second (median of {speeds:.0?})");
    let (middle, slowest) = (from_anywhere[from_anywhere.len() / 2], from_anywhere[from_anywhere.len() - 1]);
    println!("a page of {PAGE} from anywhere: median {middle:?}, slowest of {} {slowest:?}", from_anywhere.len());
    println!("resident bytes: before, after {TIMES} listings, and after each one more: {resident:?}");
    assert!(is_flat(&resident), "memory grows with each listing: {resident:?} bytes");
    assert!(resident.last().is_some_and(|now| *now < before_bytes + GROWTH_BYTES), "{resident:?} bytes");
    if lode::is_release() {
        assert!(median > LEAST_NAMES_A_SECOND, "{median:.0} names a second");
        assert!(middle < MOST_FOR_A_PAGE, "{middle:?} for a page");
    }
}

/// Requests pages over one persistent connection. Measures only the exchanges, not how long the test processes the
/// pages.
struct Pages {
    connection: Connection,
    took: Duration,
}

impl Pages {
    fn open(cluster: &Cluster) -> Self {
        let connection = Connection::open(cluster.apis[0].address, DEFAULT_LIMIT).expect("a connection");
        Self { connection, took: Duration::ZERO }
    }

    fn from(&mut self, after: &str) -> Reply {
        let target = format!("/objects/?limit={PAGE}&after={after}");
        self.connection.extend(DEFAULT_LIMIT);
        let began = Instant::now();
        let reply = self.connection.exchange(&Request { method: "GET", target: &target, ..Request::default() });
        self.took = began.elapsed();
        reply.expect("a page").expect(200)
    }
}

/// Checks that each name comes once and in order. Returns the number of names per second.
fn list_all(pages: &mut Pages, names: u64) -> f64 {
    let (mut number, mut after, mut took) = (0, String::new(), Duration::ZERO);
    loop {
        let page = pages.from(&after).json();
        took += pages.took;
        for row in page["objects"].as_array().expect("objects") {
            assert_eq!(row["name"], key(number));
            number += 1;
        }
        match page["next"].as_str() {
            Some(next) => after = next.to_owned(),
            None => break,
        }
    }
    assert_eq!(number, names);
    per_second(names, took)
}

/// Requests pages from random positions. Returns their durations, sorted.
fn pages_from_anywhere(pages: &mut Pages, names: u64) -> Vec<Duration> {
    let mut times = Vec::new();
    for _ in 0..PAGES_FROM_ANYWHERE {
        let number = fastrand::u64(..names.saturating_sub(PAGE + 1).max(1));
        let page = pages.from(&key(number)).json();
        assert_eq!(page["objects"][0]["name"], key(number + 1));
        times.push(pages.took);
    }
    times.sort();
    times
}

/// Writes the names directly to the catalog. There are no copies of these objects.
fn fill(file: &Path, names: u64) {
    let catalog = SqliteCatalog::open(file).unwrap_or_else(|error| panic!("{error}"));
    for from in (0..names).step_by(512) {
        let some = (from..names.min(from + 512)).map(|number| catalog.execute(commit(number)));
        let answers = smol::block_on(join_all(some));
        assert!(answers.iter().all(Result::is_ok), "{answers:?}");
    }
}

fn commit(number: u64) -> interface::Request {
    let mut checksum = [7; 32];
    checksum.iter_mut().zip(number.to_be_bytes()).for_each(|(to, from)| *to = from);
    let (checksum, metadata) = (Checksum::new(checksum), Metadata::default());
    let state = State::Object(Stored { size_bytes: 4096, checksum, content_type: None, metadata });
    let path = ObjectPath { bucket: Bucket::objects(), key: key(number).parse().expect("a key") };
    let blob = format!("{:016x}-{number:016x}", 1).parse().expect("the id of a blob");
    let holders = ["10.0.0.1:1", "10.0.0.2:1", "10.0.0.3:1"].map(|text| text.parse().expect("an address")).into();
    interface::Request::Version(VersionRequest::Commit(Commit {
        path,
        blob,
        state,
        holders,
        conditions: Conditions::default(),
        options: Default::default(),
    }))
}

fn key(number: u64) -> String {
    format!("photos/2026/{number:08}.jpg")
}

fn per_second(count: u64, took: Duration) -> f64 {
    let count = u32::try_from(count).expect("some millions at the most");
    f64::from(count) / took.as_secs_f64()
}
