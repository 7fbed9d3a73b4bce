//! Requests of commands to the servers that they were given.

use std::net::SocketAddr;
use std::time::Duration;

use http_types::Method;
use lode_core::base::address::ServerAddress;
use lode_core::routes::s3_passage::MARK;
use lode_smol::http::client::{ClientError, ClientLimits, HttpClient, Request, Response, Upload};
use lode_smol::http::cluster_key::Credentials;
use lode_smol::tls::{Trust, TrustError};
use serde::de::DeserializeOwned;
use serde_json::Value;

use super::client_key::{self, KEY_REQUIRED};
use super::local_server::Way;
use super::s3_answer;
use crate::startup::args::{ClusterArgs, CommandTlsArgs};
use crate::startup::failure::Failure;
use crate::startup::tls::with_tls;

/// Longest time to look up and connect to one server, before the next one is tried.
const CONNECT_LIMIT: Duration = Duration::from_secs(3);

/// Longest body of an error or a short answer, in bytes.
const SMALL_BODY_BYTES: usize = 64 * 1024;

#[derive(Debug)]
pub(super) struct Cluster {
    client: HttpClient,
    servers: Vec<ServerAddress>,
}

impl Cluster {
    pub(super) fn new(servers: Vec<ServerAddress>, timeout: humantime::Duration, tls: &CommandTlsArgs) -> Self {
        Self { client: with_tls(client(*timeout), tls), servers }
    }

    /// A client for one API server.
    ///
    /// # Errors
    /// If the server must speak HTTPS, and nobody can be trusted.
    pub(super) fn of_api_server(server: ServerAddress, way: Way, args: &ClusterArgs) -> Result<Self, TrustError> {
        let client = client(*args.timeout);
        let is_loopback = server.as_str().parse::<SocketAddr>().is_ok_and(|address| address.ip().is_loopback());
        let client = match (way, &args.tls.ca) {
            (Way::Https, None) => client.tls(Trust::of_system()?),
            (Way::Guessed, None) if is_loopback => client.tls_if_needed_with(Trust::of_loopback()?),
            (Way::Named | Way::Https | Way::Guessed, _) => with_tls(client, &args.tls),
        };
        Ok(Self { client, servers: vec![server] })
    }

    /// Proves to the servers that this command knows the cluster key, if there is one.
    pub(super) fn proving(mut self, credentials: Option<Credentials>) -> Self {
        self.client = proving(self.client, credentials);
        self
    }

    /// The client, for requests to other servers.
    pub(super) const fn client(&self) -> &HttpClient {
        &self.client
    }

    /// Whom to trust to be this server, if it speaks TLS.
    pub(super) fn trust(&self, server: &ServerAddress) -> Option<Trust> {
        self.client.trust(server)
    }

    /// Sends a request without a body to the first server that can be reached.
    ///
    /// # Errors
    /// [`Failure::Unreachable`] if none can be reached; [`Failure::Broken`] if the connection breaks before the answer.
    pub(super) async fn send(&self, request: &Request<'_>) -> Result<Response, Failure> {
        let mut unreachable = Vec::new();
        for server in &self.servers {
            match self.client.send(server, request).await {
                Ok(response) => return Ok(response),
                Err(error) => set_aside(error, &mut unreachable)?,
            }
        }
        Err(Failure::Unreachable(unreachable))
    }

    /// Starts an upload to the first server that can be reached. `bytes` is the length of the body, if it is known.
    ///
    /// # Errors
    /// [`Failure::Unreachable`] if none can be reached.
    pub(super) async fn upload(&self, request: &Request<'_>, bytes: Option<u64>) -> Result<Upload, Failure> {
        let mut unreachable = Vec::new();
        for server in &self.servers {
            match self.client.upload(server, request, bytes).await {
                Ok(upload) => return Ok(upload),
                Err(error) => set_aside(error, &mut unreachable)?,
            }
        }
        Err(Failure::Unreachable(unreachable))
    }
}

fn client(timeout: Duration) -> HttpClient {
    let connect = CONNECT_LIMIT.min(timeout);
    HttpClient::new(ClientLimits { connect, head: timeout, stall: timeout, ..ClientLimits::default() })
}

/// A client that proves that it knows the cluster key, if there is one.
pub(super) fn proving(client: HttpClient, credentials: Option<Credentials>) -> HttpClient {
    match credentials {
        Some(credentials) => client.proving(credentials),
        None => client,
    }
}

/// Sends a request to a data server, and reads its JSON answer.
///
/// # Errors
/// If the server cannot be reached, refuses, or gives an answer that cannot be understood.
pub(super) async fn ask_data_server<T: DeserializeOwned>(
    server: &Cluster,
    method: Method,
    target: &str,
) -> Result<T, Failure> {
    let response = match server.send(&Request::new(method, target)).await {
        Err(Failure::Unreachable(errors)) => return Err(Failure::DataServerUnreachable(errors)),
        answered => answered?,
    };
    let body = small_body(response).await?;
    serde_json::from_slice(&body).map_err(|error| Failure::InvalidResponse(error.to_string()))
}

/// Keeps an error after which the next server can be tried, because this one has received nothing.
fn set_aside(error: ClientError, unreachable: &mut Vec<ClientError>) -> Result<(), Failure> {
    if matches!(error, ClientError::Resolve { .. } | ClientError::Connect { .. }) {
        unreachable.push(error);
        return Ok(());
    }
    Err(Failure::Broken(error))
}

/// Reads the body of a successful answer.
///
/// # Errors
/// If the server has refused, or the body breaks off.
pub(super) async fn small_body(response: Response) -> Result<Vec<u8>, Failure> {
    match response.status() {
        200..=299 => response.read_whole(SMALL_BODY_BYTES).await.map_err(Failure::Broken),
        _ => Err(refusal(response).await),
    }
}

/// The refusal of a server, with its own code and message if it gives them.
pub(super) async fn refusal(response: Response) -> Failure {
    let status = response.status();
    if is_of_s3_interface(&response) {
        return at_s3_interface(status);
    }
    // Without a readable body, the status has to explain it.
    let body = response.read_whole(SMALL_BODY_BYTES).await.unwrap_or_default();
    if let Some(refusal) = s3_answer::refusal(status, &body) {
        return refusal;
    }
    let told: Value = serde_json::from_slice(&body).unwrap_or_default();
    if let Some((code, message)) = told["Code"].as_str().zip(told["Message"].as_str()) {
        return Failure::Refused { status, code: code.to_owned(), message: message.to_owned() };
    }
    let word = |key: &str| told.pointer(&format!("/error/{key}")).and_then(Value::as_str).map(str::to_owned);
    if word("code").as_deref() == Some(KEY_REQUIRED) {
        return Failure::Refused { status, code: KEY_REQUIRED.to_owned(), message: client_key::missing() };
    }
    let meaning = match status {
        404 => ("not_found", "there is no object with this name".to_owned()),
        503 => ("unavailable", "the cluster is temporarily unavailable (status 503)".to_owned()),
        _ => ("refused", format!("the server answered with status {status}")),
    };
    Failure::Refused {
        status,
        code: word("code").unwrap_or_else(|| meaning.0.to_owned()),
        message: word("message").unwrap_or(meaning.1),
    }
}

/// Whether the answer comes from the address for S3 clients.
pub(super) fn is_of_s3_interface(response: &Response) -> bool {
    header(response, "x-amz-request-id").is_some() && header(response, MARK.0).is_none()
}

fn at_s3_interface(status: u16) -> Failure {
    let message = "this is the address of the S3 API, but this command needs the HTTP API: use the --console-address of \
         `lode server`, usually with port 9001, or the --listen of `lode api`, usually with port 7401";
    // Status 404 would end the command as if an object were missing.
    let status = if status == 404 { 400 } else { status };
    Failure::Refused { status, code: "is_s3_interface".to_owned(), message: message.to_owned() }
}

/// The value of a header, if it is there.
pub(super) fn header<'r>(response: &'r Response, name: &str) -> Option<&'r str> {
    response.headers().get(name)
}
