//! The HTTP client with which a command talks to one server of the cluster.

mod response;

use std::net::SocketAddr;
use std::time::Duration;

use lode_core::base::address::ServerAddress;
use lode_smol::http::client::{ClientError, ClientLimits, HttpClient, Request, Response, Upload};
use lode_smol::http::cluster_key::Credentials;
use lode_smol::tls::{Trust, TrustError};

pub(super) use self::response::{
    SMALL_BODY_BYTES, asks_for_cluster_key, header, is_from_s3_api, list_body, parse_json, read_json, refusal,
    small_body,
};
use super::local_server::AddressSource;
use crate::startup::args::{ClusterArgs, CommandTlsArgs};
use crate::startup::failure::Failure;
use crate::startup::tls::with_tls;

/// The longest time to look up and connect to a server. It is short, so that the caller can soon try the next server.
const CONNECT_TIMEOUT: Duration = Duration::from_secs(3);

/// Sends requests to one server.
#[derive(Debug)]
pub(super) struct ServerClient {
    http: HttpClient,
    server: ServerAddress,
}

impl ServerClient {
    /// Creates a client for a data server. `credentials` is the cluster key, if the command has one.
    pub(super) fn for_data_server(
        server: ServerAddress,
        timeout: Duration,
        tls: &CommandTlsArgs,
        credentials: Option<Credentials>,
    ) -> Self {
        let http = with_tls(http_client(timeout), tls);
        Self { http: with_cluster_key(http, credentials), server }
    }

    /// Creates a client for an API server. An address is `Guessed` if the user gave none, and a local `lode server` would listen
    /// there.
    ///
    /// # Errors
    /// If the trusted certificates cannot be loaded.
    pub(super) fn for_api_server(
        server: ServerAddress,
        source: AddressSource,
        args: &ClusterArgs,
    ) -> Result<Self, TrustError> {
        let http = http_client(*args.timeout);
        let is_loopback = server.as_str().parse::<SocketAddr>().is_ok_and(|address| address.ip().is_loopback());
        let http = match (source, &args.tls.ca) {
            (AddressSource::Https, None) => http.tls(Trust::of_system()?),
            // The certificate of a local server is for its public name, so it cannot be verified on the loopback address.
            (AddressSource::Guessed, None) if is_loopback => http.tls_if_needed_with(Trust::of_loopback()?),
            (AddressSource::Named | AddressSource::Https | AddressSource::Guessed, _) => with_tls(http, &args.tls),
        };
        Ok(Self { http, server })
    }

    /// The underlying client, for requests to other servers.
    pub(super) const fn http(&self) -> &HttpClient {
        &self.http
    }

    /// The certificates that are trusted for this server, if it uses TLS.
    pub(super) fn trust(&self) -> Option<Trust> {
        self.http.trust(&self.server)
    }

    /// Sends a request that is not an upload.
    ///
    /// # Errors
    /// [`Failure::Unreachable`] if the server cannot be reached; [`Failure::Broken`] if the connection breaks before the response.
    pub(super) async fn send(&self, request: &Request<'_>) -> Result<Response, Failure> {
        self.http.send(&self.server, request).await.map_err(connection_failure)
    }

    /// Starts an upload. `bytes` is the length of the body, if it is known.
    ///
    /// # Errors
    /// The same as for [`send`](Self::send).
    pub(super) async fn upload(&self, request: &Request<'_>, bytes: Option<u64>) -> Result<Upload, Failure> {
        self.http.upload(&self.server, request, bytes).await.map_err(connection_failure)
    }
}

fn http_client(timeout: Duration) -> HttpClient {
    let connect = CONNECT_TIMEOUT.min(timeout);
    HttpClient::new(ClientLimits { connect, head: timeout, stall: timeout, ..ClientLimits::default() })
}

/// Makes the client prove that it knows the cluster key, if there is one.
pub(super) fn with_cluster_key(client: HttpClient, credentials: Option<Credentials>) -> HttpClient {
    match credentials {
        Some(credentials) => client.proving(credentials),
        None => client,
    }
}

/// An unreachable server has received nothing, so even a request that changes something can safely go to another server.
fn connection_failure(error: ClientError) -> Failure {
    if matches!(error, ClientError::Resolve { .. } | ClientError::Connect { .. }) {
        Failure::Unreachable(vec![error])
    } else {
        Failure::Broken(error)
    }
}
