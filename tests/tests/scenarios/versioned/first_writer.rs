//! Many clients try to create the same object, through different API servers. Exactly one succeeds. The test repeats
//! this for some seconds.

use std::net::SocketAddr;
use std::sync::Barrier;
use std::thread;
use std::time::{Duration, Instant};

use lode_tests::base::extent;
use lode_tests::http::{self, Connection, DEFAULT_LIMIT, Request};
use lode_tests::peers::broker::Broker;
use lode_tests::peers::postgres::Postgres;

const WRITERS: usize = 32;
const SOME: Duration = Duration::from_secs(5);
const ALL: Duration = Duration::from_secs(20);
const LEAST_ROUNDS: u64 = 3;

#[test]
#[ignore = "needs RabbitMQ"]
fn one_of_32_is_first_on_sqlite() {
    race(None);
}

#[test]
#[ignore = "needs RabbitMQ and PostgreSQL"]
fn one_of_32_is_first_on_postgres() {
    race(Some(&Postgres::shared().database()));
}

fn race(catalog: Option<&str>) {
    let cluster = super::cluster(&Broker::shared().vhost(), catalog, 3);
    let apis = super::addresses(&cluster);
    let (lasting, began) = (extent::some_or_all(SOME, ALL), Instant::now());
    let (mut rounds, mut unavailable) = (0, 0);
    while began.elapsed() < lasting || rounds < LEAST_ROUNDS {
        unavailable += round(&apis, rounds);
        rounds += 1;
    }
    println!("{rounds} rounds of {WRITERS} in {:?}: one winner each; {unavailable} answers were 503", began.elapsed());

    cluster.assert_all_alive();
}

/// Sends all requests at once. Returns how many got a 503.
fn round(apis: &[SocketAddr], round: u64) -> usize {
    let (target, begin) = (format!("/objects/race-{round}"), Barrier::new(WRITERS));
    let put = &|writer: usize| {
        let mut connection = Connection::open(apis[writer % apis.len()], DEFAULT_LIMIT).expect("a connection");
        let (body, headers) = (format!("writer {writer} of round {round}"), [("If-None-Match", "*")]);
        begin.wait();
        let request = Request { method: "PUT", target: &target, headers: &headers, body: body.as_bytes() };
        (connection.exchange(&request).expect("an answer"), body)
    };
    let answers: Vec<_> = thread::scope(|scope| {
        let writers: Vec<_> = (0..WRITERS).map(|writer| scope.spawn(move || put(writer))).collect();
        writers.into_iter().map(|writer| writer.join().expect("it ends")).collect()
    });
    let of = |status: u16| answers.iter().filter(move |(reply, _)| reply.status() == status);
    let winners: Vec<_> = of(200).collect();
    assert_eq!(winners.len(), 1, "round {round}: {answers:?}");
    assert_eq!(of(412).count() + of(503).count(), WRITERS - 1, "round {round}: {answers:?}");
    assert!(of(503).all(|(reply, _)| reply.header("retry-after").is_some()), "round {round}: {answers:?}");
    let (reply, body) = winners[0];
    assert_eq!(reply.header("x-lode-version"), Some("1"));
    for api in apis {
        assert_eq!(&http::get(*api, &target).expect(200).text(), body, "round {round}");
    }
    of(503).count()
}
