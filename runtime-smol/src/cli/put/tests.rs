use std::io::{Read as _, Write as _};
use std::net::{SocketAddr, TcpListener};
use std::path::Path;
use std::thread;

use clap::Parser as _;

use super::*;
use crate::cli::api_servers::script::next_head;
use crate::startup::args::{Cli, Command, OutputArgs};
use crate::startup::exit::Exit;

const QUIET: OutputArgs = OutputArgs { json: false, quiet: true };

/// A server that accepts one upload that ends in `!`, and answers with this status and these headers.
fn server(status: &'static str, headers: String) -> SocketAddr {
    let listener = TcpListener::bind("127.0.0.1:0").unwrap();
    let address = listener.local_addr().unwrap();
    thread::spawn(move || {
        let (mut stream, _) = listener.accept().unwrap();
        let _head = next_head(&mut stream);
        let mut byte = [0];
        while byte != *b"!" && stream.read(&mut byte).unwrap() > 0 {}
        stream.write_all(format!("HTTP/1.1 {status}\r\ncontent-length: 0\r\n{headers}\r\n").as_bytes()).unwrap();
    });
    address
}

/// A server that closes the connection before it answers.
fn broken_server() -> SocketAddr {
    let listener = TcpListener::bind("127.0.0.1:0").unwrap();
    let address = listener.local_addr().unwrap();
    thread::spawn(move || next_head(&mut listener.accept().unwrap().0));
    address
}

fn arguments(servers: &[SocketAddr], file: &Path) -> PutArgs {
    let servers: Vec<String> = servers.iter().map(ToString::to_string).collect();
    let line = ["lode", "put", "s3://objects/name", file.to_str().unwrap(), "-q", "-s", &servers.join(",")];
    let command = Cli::try_parse_from(line).unwrap().command;
    let Command::Put(args) = command else { panic!("{command:?} is no put") };
    args
}

fn put_to(servers: &[SocketAddr]) -> Result<(), Failure> {
    let folder = tempfile::tempdir().unwrap();
    let file = folder.path().join("file");
    std::fs::write(&file, "hello!").unwrap();
    smol::block_on(run(&arguments(servers, &file), Output::new(&QUIET)))
}

fn tag(body: &[u8]) -> String {
    format!("etag: \"{}\"\r\n", blake3::hash(body))
}

#[test]
fn what_the_server_has_stored_is_compared_with_what_was_sent() {
    assert!(put_to(&[server("200 OK", tag(b"hello!"))]).is_ok());
    assert!(put_to(&[server("200 OK", String::new())]).is_ok());
    let failure = put_to(&[server("200 OK", tag(b"hullo!"))]).unwrap_err();
    assert_eq!((failure.exit(), failure.code()), (Exit::Corrupt, "checksum_mismatch"));
}

#[test]
fn a_file_is_sent_to_the_next_server_when_one_fails() {
    let busy = || server("503 Service Unavailable", String::new());
    put_to(&[busy(), broken_server(), server("200 OK", tag(b"hello!"))]).unwrap();
    // An error in the request itself would be the same on every server, so no other server is tried.
    let failure = put_to(&[server("400 Bad Request", String::new()), server("200 OK", String::new())]).unwrap_err();
    assert!(matches!(failure, Failure::Refused { status: 400, .. }), "{failure:?}");
    let failure = put_to(&[busy(), broken_server()]).unwrap_err();
    assert!(matches!(failure, Failure::Refused { status: 503, .. }), "{failure:?}");
}

#[test]
fn a_file_that_is_cut_while_it_is_sent_is_blamed_itself() {
    let file = tempfile::NamedTempFile::new().unwrap();
    file.as_file().set_len(2 * CHUNK_BYTES as u64).unwrap();
    let mut source = Source::open(Some(file.path())).unwrap();
    assert!(source.rewind().unwrap());
    file.as_file().set_len(5).unwrap();
    let servers = ApiServers::new(&arguments(&[server("200 OK", String::new())], file.path()).cluster);
    let progress = Progress::new(Output::new(&QUIET), false, "put");
    let request = Request::new(Method::Put, "/objects/name");
    let sent =
        smol::block_on(store_on(servers.in_turn().next().unwrap(), &request, &mut source, &progress, Sums::default()));
    let told = sent.map(|stored| stored.bytes).unwrap_err().to_string();
    assert!(told.contains("became shorter while it was being sent"), "{told}");
}
