//! `lode health`: a health check for images that have no other program.
//!
//! It does not use the HTTP client of the other commands, because that one accepts any certificate only on loopback, and a
//! server may listen elsewhere.

mod any_certificate;

use std::io::{self, Read, Write};
use std::net::TcpStream;
use std::sync::mpsc;

use lode_core::base::address::ServerAddress;
use serde_json::Value;

use crate::startup::args::HealthArgs;
use crate::startup::failure::Failure;
use crate::startup::output::print;

const TAKES_WRITES: &str = "/-/ready";
const SERVES_CLIENTS: &str = "/minio/health/ready";

const READY: u16 = 200;
const NOT_READY: u16 = 503;
const TLS_REQUIRED: u16 = 426;

/// The most that is read of an answer, in bytes.
const ANSWER_BYTES: u64 = 16 * 1024;

/// The result of the check, with the rest of a sentence that begins with the server's address.
#[derive(Debug)]
enum Verdict {
    Healthy(String),
    Unhealthy(String),
}

#[derive(Debug)]
struct Answer {
    status: u16,
    body: String,
}

/// Carries out the command.
pub(super) fn run(args: &HealthArgs) -> Result<(), Failure> {
    let address = args.address()?;
    // A thread of its own gives all steps one time limit, including the look-up of a name.
    let (sender, checked) = mpsc::channel();
    let (server, needs_writes) = (address.clone(), args.writes);
    std::thread::spawn(move || sender.send(check(&server, needs_writes)));
    let why = match checked.recv_timeout(*args.timeout) {
        Ok(Ok(Verdict::Healthy(state))) => return print(&format!("{address} {state}\n")),
        Ok(Ok(Verdict::Unhealthy(why))) => why,
        Ok(Err(error)) => {
            format!("does not answer: {error}. If the server listens elsewhere, use --address or LODE_ADDRESS")
        }
        Err(_) => format!("has not answered within {}", args.timeout),
    };
    Err(Failure::Unhealthy(format!("{address} {why}")))
}

fn check(server: &ServerAddress, needs_writes: bool) -> io::Result<Verdict> {
    // This page comes first, because only it gives a reason.
    let Answer { status, body } = ask(server, TAKES_WRITES)?;
    Ok(match status {
        READY => Verdict::Healthy("is ready".to_owned()),
        NOT_READY if !needs_writes && ask(server, SERVES_CLIENTS)?.status == READY => {
            Verdict::Healthy(format!("serves clients, but cannot store objects: {}", reason(&body)))
        }
        NOT_READY => Verdict::Unhealthy(format!("is not ready: {}", reason(&body))),
        _ => Verdict::Unhealthy(format!(
            "answers with status {status}: give the address for S3 clients with --address or LODE_ADDRESS"
        )),
    })
}

fn ask(server: &ServerAddress, path: &str) -> io::Result<Answer> {
    let request = format!("GET {path} HTTP/1.1\r\nHost: {server}\r\nConnection: close\r\n\r\n");
    let answer = exchange(TcpStream::connect(server.as_str())?, &request)?;
    if answer.status != TLS_REQUIRED {
        return Ok(answer);
    }
    exchange(any_certificate::secure(TcpStream::connect(server.as_str())?)?, &request)
}

fn exchange(mut stream: impl Read + Write, request: &str) -> io::Result<Answer> {
    stream.write_all(request.as_bytes())?;
    let mut bytes = Vec::new();
    // How the connection ends does not matter once the head is there.
    let ended = stream.take(ANSWER_BYTES).read_to_end(&mut bytes);
    parse(&bytes).ok_or_else(|| ended.err().unwrap_or_else(|| io::Error::other("it does not speak HTTP")))
}

fn parse(bytes: &[u8]) -> Option<Answer> {
    let mut headers = [httparse::EMPTY_HEADER; 64];
    let mut head = httparse::Response::new(&mut headers);
    let httparse::Status::Complete(head_bytes) = head.parse(bytes).ok()? else { return None };
    Some(Answer { status: head.code?, body: String::from_utf8_lossy(bytes.get(head_bytes..)?).into_owned() })
}

/// The message in the body of a refusal. It is in XML while the server starts, and in JSON after that.
fn reason(body: &str) -> String {
    let json: Value = serde_json::from_str(body).unwrap_or_default();
    let of_xml = || Some(body.split_once("<Message>")?.1.split_once("</Message>")?.0);
    json.pointer("/error/message").and_then(Value::as_str).or_else(of_xml).unwrap_or("it gives no reason").to_owned()
}
