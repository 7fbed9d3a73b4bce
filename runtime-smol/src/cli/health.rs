//! `lode health`: a health check for container images that contain no other program, such as `curl`.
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

/// Responds with 200 if the server can store objects, and otherwise says why not.
const WRITES_READY_PATH: &str = "/-/ready";

/// Responds with 200 if the server serves clients, even if it cannot store objects.
const CLIENTS_READY_PATH: &str = "/minio/health/ready";

const READY: u16 = 200;
const NOT_READY: u16 = 503;
const TLS_REQUIRED: u16 = 426;

const MAX_RESPONSE_BYTES: u64 = 16 * 1024;

/// What a server must be able to do to count as healthy.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Requirement {
    ServesClients,
    StoresObjects,
}

/// The result of the check, with the rest of a sentence that begins with the server's address.
#[derive(Debug)]
enum Health {
    Healthy(String),
    Unhealthy(String),
}

#[derive(Debug)]
struct Response {
    status: u16,
    body: String,
}

pub(super) fn run(args: &HealthArgs) -> Result<(), Failure> {
    let address = args.address()?;
    let requirement = if args.writes { Requirement::StoresObjects } else { Requirement::ServesClients };
    // The check runs on its own thread, so that one timeout covers all steps, including the DNS lookup.
    let (sender, receiver) = mpsc::channel();
    let server = address.clone();
    std::thread::spawn(move || sender.send(check(&server, requirement)));
    let problem = match receiver.recv_timeout(*args.timeout) {
        Ok(Ok(Health::Healthy(state))) => return print(&format!("{address} {state}\n")),
        Ok(Ok(Health::Unhealthy(problem))) => problem,
        Ok(Err(error)) => {
            format!("does not answer: {error}. If the server listens elsewhere, use --address or LODE_ADDRESS")
        }
        Err(_) => format!("has not answered within {}", args.timeout),
    };
    Err(Failure::Unhealthy(format!("{address} {problem}")))
}

fn check(server: &ServerAddress, requirement: Requirement) -> io::Result<Health> {
    // This path comes first, because only its response gives a reason.
    let Response { status, body } = get(server, WRITES_READY_PATH)?;
    Ok(match status {
        READY => Health::Healthy("is ready".to_owned()),
        NOT_READY if requirement == Requirement::ServesClients && get(server, CLIENTS_READY_PATH)?.status == READY => {
            Health::Healthy(format!("serves clients, but cannot store objects: {}", error_message(&body)))
        }
        NOT_READY => Health::Unhealthy(format!("is not ready: {}", error_message(&body))),
        _ => Health::Unhealthy(format!(
            "answers with status {status}: give the address for S3 clients with --address or LODE_ADDRESS"
        )),
    })
}

/// Sends the request without TLS, and repeats it with TLS if the server requires that.
fn get(server: &ServerAddress, path: &str) -> io::Result<Response> {
    let request = format!("GET {path} HTTP/1.1\r\nHost: {server}\r\nConnection: close\r\n\r\n");
    let response = exchange(TcpStream::connect(server.as_str())?, &request)?;
    if response.status != TLS_REQUIRED {
        return Ok(response);
    }
    let socket = TcpStream::connect(server.as_str())?;
    exchange(any_certificate::start_tls(socket)?, &request)
}

fn exchange(mut stream: impl Read + Write, request: &str) -> io::Result<Response> {
    stream.write_all(request.as_bytes())?;
    let mut bytes = Vec::new();
    // How the connection ends does not matter once the head is there.
    let read_result = stream.take(MAX_RESPONSE_BYTES).read_to_end(&mut bytes);
    parse(&bytes).ok_or_else(|| read_result.err().unwrap_or_else(|| io::Error::other("it does not speak HTTP")))
}

fn parse(bytes: &[u8]) -> Option<Response> {
    let mut headers = [httparse::EMPTY_HEADER; 64];
    let mut head = httparse::Response::new(&mut headers);
    let httparse::Status::Complete(head_bytes) = head.parse(bytes).ok()? else { return None };
    Some(Response { status: head.code?, body: String::from_utf8_lossy(bytes.get(head_bytes..)?).into_owned() })
}

/// Finds the message in the body of an error response. The body is XML while the server starts, and JSON after that.
fn error_message(body: &str) -> String {
    let json: Value = serde_json::from_str(body).unwrap_or_default();
    let json_message = json.pointer("/error/message").and_then(Value::as_str);
    json_message.or_else(|| xml_message(body)).unwrap_or("it gives no reason").to_owned()
}

fn xml_message(body: &str) -> Option<&str> {
    let (_, after_tag) = body.split_once("<Message>")?;
    let (message, _) = after_tag.split_once("</Message>")?;
    Some(message)
}
