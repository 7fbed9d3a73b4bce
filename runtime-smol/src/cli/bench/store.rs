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
use crate::cli::local_server;
use crate::startup::args::BenchArgs;
use crate::startup::failure::Failure;

const CONNECT_LIMIT: Duration = Duration::from_secs(3);

/// The address of the store.
#[derive(Debug)]
pub(super) struct Store {
    servers: Vec<(ServerAddress, SocketAddr)>,
    /// The part of the URL before the object's name. `query` is the part after it.
    path: String,
    query: String,
    interface: Interface,
    /// Whom to trust to be one of the servers. `None` without TLS.
    trust: Option<Trust>,
}

/// How requests to the store are written.
#[derive(Debug)]
enum Interface {
    /// Lode's plain interface, so that its listing is available.
    Lode(Box<ClientKey>),
    /// The plain interface of another store.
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
        let (servers, path, query) = match args.s3.as_ref().or(args.url.as_ref()) {
            Some(url) => (vec![url.server.clone()], url.path.clone(), url.query.clone()),
            None => (
                local_server::choose(&args.cluster).into_iter().map(|chosen| chosen.address).collect(),
                "/objects/".to_owned(),
                String::new(),
            ),
        };
        let found: Result<_, _> = servers.into_iter().map(reach).collect();
        let has_tls = args.s3.as_ref().or(args.url.as_ref()).is_some_and(|url| url.has_tls);
        let no_trust = |error: TrustError| Failure::Usage(error.to_string());
        let trust = match &args.cluster.tls.ca {
            _ if !has_tls => None,
            Some(trust) => Some(trust.clone()),
            None => Some(Trust::of_system().map_err(no_trust)?),
        };
        Ok(Self { servers: found?, path, query, interface, trust })
    }

    /// Speaks TLS with the servers, if there is somebody to trust.
    #[must_use]
    pub(super) fn trusting(self, trust: Option<Trust>) -> Self {
        Self { trust, ..self }
    }

    /// The client's side of a new connection with TLS to this server. `None` without TLS.
    pub(super) fn session(&self, server: &ServerAddress) -> io::Result<Option<Session>> {
        self.trust.as_ref().map(|trust| trust.session(server.host())).transpose()
    }

    /// Whether this is Lode's plain interface.
    pub(super) const fn is_lode(&self) -> bool {
        matches!(self.interface, Interface::Lode(_))
    }

    /// Whether the format of the listing is known.
    pub(super) const fn tells_names(&self) -> bool {
        !matches!(self.interface, Interface::Plain)
    }

    /// The S3 store and the size of the parts, if objects are stored in parts.
    pub(super) fn in_parts(&self) -> Option<(&S3, u64)> {
        let Interface::S3(s3) = &self.interface else { return None };
        Some((s3, s3.part_bytes?))
    }

    /// The server for this client. The clients are distributed evenly over the servers.
    pub(super) fn server_of(&self, client: u64) -> Option<&(ServerAddress, SocketAddr)> {
        let count = u64::try_from(self.servers.len()).unwrap_or(u64::MAX).max(1);
        self.servers.get(usize::try_from(client % count).unwrap_or_default())
    }

    /// The store as the user typed it.
    pub(super) fn name(&self) -> String {
        let servers: Vec<&str> = self.servers.iter().map(|(name, _)| name.as_str()).collect();
        if self.is_lode() {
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
        let (prefix, number) = (objects.prefix(), step.number);
        head.clear();
        // Writing to a vector cannot fail.
        let _written = match step.operation {
            Operation::List if self.is_lode() => {
                write!(head, "GET {path}?prefix={prefix}&after={prefix}{number:08}&limit={}", page::MOST)
            }
            Operation::List => write!(head, "GET {path}{query}"),
            Operation::Get => write!(head, "GET {path}{prefix}{number:08}{query}"),
            Operation::Put => write!(head, "PUT {path}{prefix}{number:08}{query}"),
            Operation::Delete => write!(head, "DELETE {path}{prefix}{number:08}{query}"),
        };
        let signed = self.signed(head, server);
        let _written = write!(head, " HTTP/1.1\r\nhost: {server}\r\n{signed}");
        if step.operation == Operation::Put {
            let length = objects.content(number).size_bytes();
            let _written = write!(head, "content-length: {length}\r\n");
        }
        head.extend_from_slice(b"\r\n");
    }

    /// The headers that sign a request. `line` has its method and target.
    fn signed(&self, line: &[u8], server: &ServerAddress) -> String {
        let (Interface::Lode(key), Ok(line)) = (&self.interface, str::from_utf8(line)) else { return String::new() };
        let (method, target) = line.split_once(' ').unwrap_or_default();
        // With an invalid key, the server says why it refuses the request.
        key.sign(method, target, server).unwrap_or_default()
    }
}

fn reach(server: ServerAddress) -> Result<(ServerAddress, SocketAddr), Failure> {
    let mut trouble = "the host name does not resolve to an address".to_owned();
    for address in (server.host(), server.port()).to_socket_addrs().into_iter().flatten() {
        match TcpStream::connect_timeout(&address, CONNECT_LIMIT) {
            Ok(_) => return Ok((server, address)),
            Err(error) => trouble = error.to_string(),
        }
    }
    Err(Failure::NotMeasured(format!("cannot connect to {server}: {trouble}")))
}
