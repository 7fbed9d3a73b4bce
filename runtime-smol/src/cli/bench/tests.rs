//! Tests the clients against servers that each misbehave in one way.

use std::io::{Read as _, Write as _};
use std::net::{SocketAddr, TcpListener, TcpStream};
use std::thread;

use clap::Parser as _;

use super::error::FailureKind;
use super::*;
use crate::startup::args::{Cli, Command, OutputArgs};

const QUIET: OutputArgs = OutputArgs { json: false, quiet: true };

/// A server that runs `serve` on each connection. The first connection only checks that the server listens.
fn server(serve: fn(TcpStream)) -> SocketAddr {
    let listener = TcpListener::bind("127.0.0.1:0").unwrap();
    let address = listener.local_addr().unwrap();
    thread::spawn(move || listener.incoming().flatten().for_each(|stream| drop(thread::spawn(move || serve(stream)))));
    address
}

/// Returns the number of successful requests, and the failures.
fn measure(serve: fn(TcpStream), options: &str) -> (u64, Vec<(FailureKind, u64)>) {
    let url = format!("http://{}/", server(serve));
    let line = format!("lode bench {options} --url {url} --prefix x --stored --clients 1 --no-verify --timeout 300ms");
    let Command::Bench(args) = Cli::try_parse_from(line.split(' ')).unwrap().command else { panic!("{line}") };
    let (_, shutdown) = Shutdown::new();
    let store = Store::new(&args).unwrap();
    let bench = Bench { args: &args, output: Output::new(&QUIET), store, objects: test_objects(&args), shutdown };
    let report = bench.measure().unwrap();
    let failures: Vec<_> = report.tally.failures().map(|(kind, count)| (kind, count.times)).collect();
    (report.tally.requests() - failures.iter().map(|(_, times)| times).sum::<u64>(), failures)
}

fn read_head(stream: &mut TcpStream) -> bool {
    let mut head = Vec::new();
    let mut byte = [0];
    while !head.ends_with(b"\r\n\r\n") {
        if stream.read(&mut byte).unwrap_or(0) == 0 {
            return false;
        }
        head.push(byte[0]);
    }
    true
}

#[test]
fn a_silent_server_causes_timeouts() {
    let silent = |mut stream: TcpStream| while read_head(&mut stream) {};
    assert_eq!(measure(silent, "get --count 2"), (0, vec![(FailureKind::TimedOut, 2)]));
}

#[test]
fn a_connection_that_closes_without_a_response_counts_as_lost() {
    let closing = |mut stream: TcpStream| {
        read_head(&mut stream);
    };
    assert_eq!(measure(closing, "get --count 3"), (0, vec![(FailureKind::Lost, 3)]));
}

#[test]
fn the_client_reconnects_if_the_server_closes_after_each_response() {
    let once = |mut stream: TcpStream| {
        if read_head(&mut stream) {
            stream.write_all(b"HTTP/1.1 200 OK\r\nConnection: close\r\nContent-Length: 2\r\n\r\nhi").unwrap();
        }
    };
    assert_eq!(measure(once, "get --count 5 --size 2"), (5, Vec::new()));
}

#[test]
fn a_refusal_that_comes_before_the_end_of_the_body_is_understood() {
    let full = |mut stream: TcpStream| {
        if read_head(&mut stream) {
            stream.write_all(b"HTTP/1.1 507 Full\r\nConnection: close\r\nContent-Length: 4\r\n\r\nfull").unwrap();
            // The client must stop sending although the connection stays open.
            thread::sleep(Duration::from_secs(5));
        }
    };
    assert_eq!(measure(full, "put --count 2 --size 64MiB"), (0, vec![(FailureKind::Refused(507), 2)]));
}
