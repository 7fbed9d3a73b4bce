//! Opens the sockets of an API server: one for the HTTP API, and optionally one each for S3, the console and websites.

use std::net::{SocketAddr, TcpListener};

use smol::Async;

use super::console::ConsoleEndpoint;
use super::s3::S3Endpoint;
use super::website::WebsiteEndpoint;
use crate::node::start::{ReservedPort, StartError};
use crate::tls::ServerTls;

/// All sockets of a server. The addresses in here have the actual ports, even if port 0 was requested.
pub(super) struct Listeners {
    pub(super) http_api: Async<TcpListener>,
    /// The address of the HTTP API.
    pub(super) address: SocketAddr,
    pub(super) s3: Option<BoundEndpoint<S3Endpoint>>,
    pub(super) console: Option<BoundConsole>,
    pub(super) website: Option<BoundEndpoint<WebsiteEndpoint>>,
}

/// A listening socket, and the settings of what is served on it.
pub(super) struct BoundEndpoint<E> {
    pub(super) listener: Async<TcpListener>,
    pub(super) endpoint: E,
}

pub(super) struct BoundConsole {
    /// This is `None` if the console shares the socket of the HTTP API.
    pub(super) listener: Option<Async<TcpListener>>,
    pub(super) endpoint: ConsoleEndpoint,
}

impl Listeners {
    /// Listens on each address, or takes over the reserved port that has this address.
    pub(super) fn bind(
        mut reserved: Vec<ReservedPort>,
        requested_address: SocketAddr,
        s3: Option<S3Endpoint>,
        console: Option<ConsoleEndpoint>,
        website: Option<WebsiteEndpoint>,
    ) -> Result<Self, StartError> {
        let mut listen = |address| ReservedPort::take_or_listen(&mut reserved, address);
        let (http_api, address) = listen(requested_address)?;
        let mut listeners = Self { http_api, address, s3: None, console: None, website: None };

        if let Some(endpoint) = s3 {
            let (listener, address) = listen(endpoint.address())?;
            listeners.s3 = Some(BoundEndpoint { listener, endpoint: endpoint.bound_to(address) });
        }
        if let Some(mut endpoint) = console {
            // Two requests for port 0 look equal, but each asks for a free port of its own.
            let is_shared = endpoint.listen == requested_address && requested_address.port() != 0;
            let listener = if is_shared {
                endpoint.listen = listeners.address;
                None
            } else {
                let (listener, address) = listen(endpoint.listen)?;
                endpoint.listen = address;
                Some(listener)
            };
            listeners.console = Some(BoundConsole { listener, endpoint });
        }
        if let Some(mut endpoint) = website {
            let (listener, address) = listen(endpoint.listen)?;
            endpoint.listen = address;
            listeners.website = Some(BoundEndpoint { listener, endpoint });
        }
        Ok(listeners)
    }

    /// Whether the socket of the HTTP API also serves the console.
    pub(super) fn is_shared_with_console(&self) -> bool {
        self.console.as_ref().is_some_and(|console| console.listener.is_none())
    }

    /// The TLS settings of S3, the console and websites, as far as they have any.
    pub(super) fn tls(&self) -> impl Iterator<Item = ServerTls> {
        let of_s3 = self.s3.as_ref().and_then(|s3| s3.endpoint.server_tls());
        let of_console = self.console.as_ref().and_then(|console| console.endpoint.tls.clone());
        let of_websites = self.website.as_ref().and_then(|website| website.endpoint.tls.clone());
        [of_s3, of_console, of_websites].into_iter().flatten()
    }

    /// The URL at which others reach S3: the one that the operator has configured, or else that of the S3 socket.
    pub(super) fn s3_url(&self) -> Option<String> {
        let configured = self.console.as_ref().and_then(|console| console.endpoint.s3_url.as_ref());
        configured.map(ToString::to_string).or_else(|| self.s3.as_ref().map(|s3| s3.endpoint.url()))
    }
}
