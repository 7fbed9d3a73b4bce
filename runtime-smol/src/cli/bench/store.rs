//! The store that is measured: its servers, and the requests that it understands.

use std::io::{self, Write as _};
use std::net::{SocketAddr, TcpStream, ToSocketAddrs as _};
use std::time::Duration;

use lode_core::base::address::ServerAddress;
use lode_smol::tls::{Session, Trust, TrustError};

use super::objects::Objects;
use super::page;
use super::s3::S3;
use super::work::{Operation, Step};
use crate::cli::client_key::ClientKey;
use crate::cli::local_server::{self, ChosenServer};
use crate::startup::args::BenchArgs;
use crate::startup::failure::Failure;

const CONNECT_TIMEOUT: Duration = Duration::from_secs(3);

#[derive(Debug)]
pub(super) struct Store {
    servers: Vec<Server>,
    /// The part of the URL before the object's name.
    path: String,
    /// The part of the URL after the object's name.
    query: String,
    interface: Interface,
    /// The certificates that are trusted for the servers. `None` without TLS.
    trust: Option<Trust>,
}

#[derive(Debug)]
pub(super) struct Server {
    /// The address as it was given, for the `Host` header and for TLS.
    pub(super) name: ServerAddress,
    /// The resolved address that has accepted a connection.
    pub(super) socket_address: SocketAddr,
}

/// How requests to the store are written.
#[derive(Debug)]
enum Interface {
    /// Lode's HTTP API, with the access key that signs the requests.
    Lode(Box<ClientKey>),
    /// Another store that takes unsigned PUT, GET and DELETE requests at a URL.
    Plain,
    S3(Box<S3>),
}

impl Store {
    /// Resolves the store's addresses, and checks that each accepts connections.
    ///
    /// # Errors
    /// If one does not.
    pub(super) fn new(args: &BenchArgs) -> Result<Self, Failure> {
        let interface = match (&args.s3, &args.url) {
            (Some(url), _) => Interface::S3(Box::new(S3::new(args, url)?)),
            (None, Some(_)) => Interface::Plain,
            (None, None) => Interface::Lode(Box::new(ClientKey::new(&args.cluster))),
        };
        let url = args.s3.as_ref().or(args.url.as_ref());
        let names = match url {
            Some(url) => vec![url.server.clone()],
            None => {
                let address =
                    |chosen: ChosenServer| chosen.doubt.map_or(Ok(chosen.address), |doubt| Err(Failure::Usage(doubt)));
                local_server::choose(&args.cluster).into_iter().map(address).collect::<Result<_, _>>()?
            }
        };
        let path = url.map_or_else(|| "/objects/".to_owned(), |url| url.path.clone());
        let query = url.map(|url| url.query.clone()).unwrap_or_default();
        let servers: Result<_, _> = names.into_iter().map(resolve_and_connect).collect();
        let has_tls = url.is_some_and(|url| url.has_tls);
        let no_trust = |error: TrustError| Failure::Usage(error.to_string());
        let trust = match &args.cluster.tls.ca {
            _ if !has_tls => None,
            Some(trust) => Some(trust.clone()),
            None => Some(Trust::of_system().map_err(no_trust)?),
        };
        Ok(Self { servers: servers?, path, query, interface, trust })
    }

    /// Uses TLS with these trusted certificates, or plain HTTP with `None`.
    #[must_use]
    pub(super) fn with_trust(self, trust: Option<Trust>) -> Self {
        Self { trust, ..self }
    }

    /// Creates the TLS session for a new connection to this server. Returns `None` without TLS.
    pub(super) fn session(&self, server: &ServerAddress) -> io::Result<Option<Session>> {
        self.trust.as_ref().map(|trust| trust.session(server.host())).transpose()
    }

    /// Whether the requests go to Lode's HTTP API. This is false with `--s3` or `--url`, even if the store is Lode.
    pub(super) const fn uses_lode_http_api(&self) -> bool {
        matches!(self.interface, Interface::Lode(_))
    }

    /// Whether the format of the listing is known. If it is not, the pages are not verified.
    pub(super) const fn has_known_listing(&self) -> bool {
        !matches!(self.interface, Interface::Plain)
    }

    /// Returns `None` unless the store is accessed through the S3 API.
    pub(super) fn s3(&self) -> Option<&S3> {
        let Interface::S3(s3) = &self.interface else { return None };
        Some(s3)
    }

    /// The server for the client with this number. The clients of each thread are distributed evenly over the servers.
    pub(super) fn server_for(&self, client: u64) -> Option<&Server> {
        let count = u64::try_from(self.servers.len()).unwrap_or(u64::MAX).max(1);
        self.servers.get(usize::try_from(client % count).unwrap_or_default())
    }

    /// The store as the user typed it.
    pub(super) fn name(&self) -> String {
        let servers: Vec<&str> = self.servers.iter().map(|server| server.name.as_str()).collect();
        if self.uses_lode_http_api() {
            servers.join(",")
        } else {
            let scheme = if self.trust.is_some() { "https" } else { "http" };
            format!("{scheme}://{}{}{}", servers.join(","), self.path, self.query)
        }
    }

    /// Writes the head of a request.
    pub(super) fn write_head(&self, head: &mut Vec<u8>, step: Step, objects: &Objects, server: &ServerAddress) {
        if let Interface::S3(s3) = &self.interface {
            return s3.write_step(head, step, objects, server);
        }
        let Self { path, query, .. } = self;
        let prefix = objects.prefix();
        let number = step.number;
        head.clear();
        // Writing to a vector cannot fail.
        let _written = match step.operation {
            Operation::List if self.uses_lode_http_api() => {
                write!(head, "GET {path}?prefix={prefix}&after={prefix}{number:08}&limit={}", page::MAX_NAMES)
            }
            Operation::List => write!(head, "GET {path}{query}"),
            Operation::Get => write!(head, "GET {path}{prefix}{number:08}{query}"),
            Operation::Put => write!(head, "PUT {path}{prefix}{number:08}{query}"),
            Operation::Delete => write!(head, "DELETE {path}{prefix}{number:08}{query}"),
        };
        let signature = self.signature_headers(head, server);
        let _written = write!(head, " HTTP/1.1\r\nhost: {server}\r\n{signature}");
        if step.operation == Operation::Put {
            let length = objects.content(number).size_bytes();
            let _written = write!(head, "content-length: {length}\r\n");
        }
        head.extend_from_slice(b"\r\n");
    }

    /// The headers that sign a request. `line` has its method and target.
    fn signature_headers(&self, line: &[u8], server: &ServerAddress) -> String {
        let Interface::Lode(key) = &self.interface else { return String::new() };
        let Ok(line) = str::from_utf8(line) else { return String::new() };
        let (method, target) = line.split_once(' ').unwrap_or_default();
        // With an invalid key, the server says why it refuses the request.
        key.sign(method, target, server).unwrap_or_default()
    }
}

/// Finds the first of the server's addresses that accepts a connection.
fn resolve_and_connect(server: ServerAddress) -> Result<Server, Failure> {
    let mut last_error = "the host name does not resolve to an address".to_owned();
    for address in (server.host(), server.port()).to_socket_addrs().into_iter().flatten() {
        match TcpStream::connect_timeout(&address, CONNECT_TIMEOUT) {
            Ok(_) => return Ok(Server { name: server, socket_address: address }),
            Err(error) => last_error = error.to_string(),
        }
    }
    Err(Failure::NotMeasured(format!("cannot connect to {server}: {last_error}")))
}
