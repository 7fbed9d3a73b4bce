//! The outcomes of commits when the server fails while they are in progress.

use std::sync::Arc;
use std::time::{Duration, Instant};

use futures::future::join_all;
use lode_core::catalog::CatalogFailure;
use lode_core::catalog::interface::{Answer, Request, VersionAnswer, VersionRequest};
use lode_smol::catalog::Catalog as _;
use lode_tests::base::wait;
use lode_tests::peers::postgres::Postgres;

use super::ledger::{Entry, Load, balance};
use super::{blob, commit, connect, path};

/// Upper limit for the duration of any request, whatever happens to the server.
const BOUND: Duration = Duration::from_secs(15);

#[test]
#[ignore = "a variation of another test: tests/run --all"]
fn restarts_lose_and_double_nothing() {
    outages(Postgres::stop);
}

#[test]
#[ignore = "needs PostgreSQL"]
fn crashes_lose_and_double_nothing() {
    outages(Postgres::crash);
}

/// Three outages of different lengths. Requests can outlast a short one.
fn outages(end: impl Fn(&Postgres)) {
    let postgres = Postgres::start();
    let database = postgres.database();
    let load = Load::start(&database);
    let mut down = Vec::new();
    for pause in [0, 500, 3000] {
        load.wait_for(500);
        let began = Instant::now();
        end(&postgres);
        std::thread::sleep(Duration::from_millis(pause));
        postgres.start_again();
        // On a busy machine, the first connections may take longer than a request waits.
        load.wait_for(100);
        down.push((began, Instant::now()));
    }
    load.wait_for(500);
    let entries = load.finish();
    let unknown = balance(&database, &entries);
    let failed: Vec<&Entry> = entries.iter().filter(|entry| entry.outcome.is_err()).collect();
    println!("{} commits, {} failed, {unknown} of them unknown", entries.len(), failed.len());
    for entry in &failed {
        let is_of_an_outage = down.iter().any(|(began, ended)| entry.began < *ended && *began < entry.ended);
        assert!(is_of_an_outage, "{entry:?} failed while the server was up");
    }
    // The last outage is longer than the 2 s for which a request waits for a connection.
    assert!(!failed.is_empty());
    assert!(entries.iter().all(|entry| entry.ended - entry.began < BOUND));
}

#[test]
#[ignore = "needs PostgreSQL"]
fn connections_that_are_cut_in_the_middle_of_commits_cost_no_answer() {
    let postgres = Postgres::start();
    let database = postgres.database();
    let load = Load::start(&database);
    let cut = "SELECT count(pg_terminate_backend(pid)) FROM
               (SELECT pid FROM pg_stat_activity WHERE application_name = 'lode' ORDER BY random() LIMIT 3) those";
    let mut cuts = 0;
    let began = Instant::now();
    // A slow machine gets more time to make enough cuts.
    while began.elapsed() < Duration::from_secs(if cuts > 30 { 10 } else { 60 }) {
        cuts += postgres.sql(&database, cut).parse::<u64>().expect("a number");
    }
    load.wait_for(100);
    let entries = load.finish();
    let unknown = balance(&database, &entries);
    println!("{} commits, {cuts} connections cut", entries.len());
    assert!(cuts > 30, "only {cuts} connections were cut");
    assert_eq!(unknown, 0);
    let failed: Vec<_> = entries.iter().filter(|entry| entry.outcome.is_err()).collect();
    assert!(failed.is_empty(), "{failed:?}");
}

#[test]
#[ignore = "needs PostgreSQL"]
fn a_server_that_hangs_hangs_nobody() {
    let postgres = Postgres::start();
    let database = postgres.database();
    let load = Load::start(&database);
    load.wait_for(500);
    let paused = Instant::now();
    postgres.pause();
    std::thread::sleep(Duration::from_secs(16));
    postgres.resume();
    // PostgreSQL first works off the connections that were given up, which takes a while on a busy machine.
    let continued = Instant::now();
    load.wait_for(50);
    let resumed = Instant::now();
    assert!(resumed - continued < BOUND, "{:?}", resumed - continued);
    load.wait_for(500);
    let entries = load.finish();
    let unknown = balance(&database, &entries);
    let failed: Vec<_> = entries.iter().filter(|entry| entry.outcome.is_err()).collect();
    println!("{} commits, {} failed, {unknown} of them unknown", entries.len(), failed.len());
    assert!(failed.iter().all(|entry| entry.began < resumed && paused < entry.ended), "{failed:?}");
    assert!(!failed.is_empty() && entries.iter().all(|entry| entry.ended - entry.began < BOUND));
    let here = "SELECT count(*) FROM pg_stat_activity WHERE application_name = 'lode'";
    wait::until_true(wait::BEFORE_TIMEOUTS, "no connection is left behind", || postgres.sql(&database, here) == "0");
}

#[test]
#[ignore = "needs PostgreSQL"]
fn a_server_that_hangs_while_nothing_is_asked_is_found_out() {
    ask_a_server_that_hangs();
}

/// Idle connections are checked before they are used. Returns how long it took until the request was refused.
pub(crate) fn ask_a_server_that_hangs() -> Duration {
    let postgres = Postgres::start();
    let catalog = Arc::new(connect(&postgres.database()));
    let read = |number: u64| {
        let (catalog, path) = (Arc::clone(&catalog), path(&format!("{number}")));
        smol::spawn(
            async move { catalog.execute(Request::Version(VersionRequest::Read { path, version: None })).await },
        )
    };
    // On a busy machine, a new server may take too long to open so many connections at once.
    wait::until_true(wait::LIMIT, "the pool has its connections", || {
        smol::block_on(join_all((0..100).map(read))).iter().all(Result::is_ok)
    });
    std::thread::sleep(Duration::from_secs(2));
    postgres.pause();
    let began = Instant::now();
    let outcome = smol::block_on(read(0));
    assert!(matches!(outcome, Err(CatalogFailure::Unavailable { .. })), "{outcome:?}");
    let took = began.elapsed();
    assert!(took < BOUND, "{took:?}");
    postgres.resume();
    wait::until_true(BOUND, "requests succeed again", || smol::block_on(read(0)).is_ok());
    took
}

#[test]
#[ignore = "needs PostgreSQL"]
fn without_a_server_each_request_ends_and_those_after_it_is_back_do_not_fail() {
    ask_a_server_that_is_away();
}

/// Returns how long it took until a hundred requests were refused.
pub(crate) fn ask_a_server_that_is_away() -> Duration {
    let postgres = Postgres::start();
    let catalog = Arc::new(connect(&postgres.database()));
    postgres.stop();
    let began = Instant::now();
    let read = || Request::Version(VersionRequest::Read { path: path("a"), version: None });
    let ask = |number: u64| {
        let catalog = Arc::clone(&catalog);
        let request = if number.is_multiple_of(2) { read() } else { commit(&path("a"), blob(1, number), &[]) };
        smol::spawn(async move { catalog.execute(request).await })
    };
    for outcome in smol::block_on(join_all((0..100).map(ask))) {
        assert!(matches!(outcome, Err(CatalogFailure::Unavailable { .. })), "{outcome:?}");
    }
    let took = began.elapsed();
    assert!(took < BOUND, "{took:?}");
    postgres.start_again();
    assert_eq!(smol::block_on(catalog.execute(read())), Ok(Answer::Version(VersionAnswer::Found(None))));
    took
}

/// A dropped future leaves its connection in the middle of an exchange. No other request may get that connection.
#[test]
#[ignore = "takes long: tests/run --all"]
fn requests_that_are_given_up_spoil_nothing() {
    let postgres = Postgres::shared();
    let catalog = connect(&postgres.database());
    for number in 0..500 {
        let give_up = async {
            smol::Timer::after(Duration::from_micros(20 * number)).await;
            None
        };
        let request = commit(&path("a"), blob(1, number), &[]);
        smol::block_on(smol::future::or(async { Some(catalog.execute(request).await) }, give_up));
        let read = Request::Version(VersionRequest::Read { path: path("a"), version: None });
        let found = smol::block_on(catalog.execute(read));
        assert!(matches!(found, Ok(Answer::Version(VersionAnswer::Found(_)))), "{found:?}");
    }
}
