//! Who the client of a request is, if a [trusted proxy](lode_core::proxy) stands between it and this server.

use std::net::{IpAddr, SocketAddr};

use lode_core::proxy::{Forwarded, TrustedProxies, UNKNOWN_TLS_VERSION};

use crate::http::server::{Answered, Exchange, Noted};
use crate::s3::with_head;

/// How the URLs begin under which a client knows this server.
pub(crate) struct Origin {
    pub(crate) scheme: &'static str,
    /// With its port. Empty if the request names none.
    pub(crate) host: String,
}

impl Exchange {
    /// Notes what the peer says about its client, if it is one of these proxies. Call this before anything else looks at the
    /// request.
    pub(crate) fn note_proxies(&self, proxies: &TrustedProxies) {
        let peer = self.peer().ip();
        if proxies.include(peer)
            && let Some(forwarded) = with_head(self, |head| proxies.forwarded(peer, head))
        {
            self.noted().note_forwarded(forwarded);
        }
    }

    /// What a trusted proxy has said. `None` if the peer is none.
    pub(crate) fn forwarded(&self) -> Option<&Forwarded> {
        self.noted().forwarded()
    }

    /// The address of the client.
    pub(crate) fn client_address(&self) -> IpAddr {
        self.forwarded().map_or_else(|| self.peer().ip(), Forwarded::client)
    }

    /// The version of TLS that the client speaks. `None` for plain HTTP.
    pub(crate) fn client_tls(&self) -> Option<&'static str> {
        match self.forwarded().and_then(Forwarded::is_secure) {
            Some(is_secure) => is_secure.then_some(UNKNOWN_TLS_VERSION),
            None => self.tls_version(),
        }
    }

    pub(crate) fn origin(&self) -> Origin {
        let host = self.forwarded().map_or_else(|| self.header("host").map(str::to_owned), Forwarded::authority);
        Origin { scheme: if self.client_tls().is_some() { "https" } else { "http" }, host: host.unwrap_or_default() }
    }
}

impl Answered<'_> {
    /// The address of the client. Behind a proxy its port is not known, and is 0.
    pub(crate) fn client(&self) -> SocketAddr {
        let told = self.noted.and_then(Noted::forwarded).map(Forwarded::client);
        told.filter(|client| *client != self.peer.ip().to_canonical()).map_or(self.peer, |client| (client, 0).into())
    }
}
