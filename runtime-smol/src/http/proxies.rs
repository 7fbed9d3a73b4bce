//! Who the client of a request is, if a [trusted proxy](lode_core::s3::proxy) stands between it and this server.

use std::net::{IpAddr, SocketAddr};

use lode_core::s3::proxy::{Forwarded, TrustedProxies, UNKNOWN_TLS_VERSION};
use lode_core::s3_service::Entrance;

use crate::http::server::{Answered, Exchange, HeadCopy, Noted};

impl Exchange {
    /// Notes what the peer says about its client, if it is one of these proxies. Call this before anything else looks at the
    /// request.
    pub(crate) fn note_proxies(&self, proxies: &TrustedProxies) {
        let peer = self.peer().ip();
        if !proxies.include(peer) {
            return;
        }
        let head = HeadCopy::from_exchange(self);
        if let Some(forwarded) = proxies.forwarded(peer, &head.request(&head.headers(), Entrance::Plain).head) {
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

    /// The host, with its port, under which the client knows this server. Empty if the request names none.
    pub(crate) fn authority(&self) -> String {
        self.forwarded()
            .map_or_else(|| self.header("host").map(str::to_owned), Forwarded::authority)
            .unwrap_or_default()
    }
}

impl Answered<'_> {
    /// The address of the client. Behind a proxy its port is not known, and is 0.
    pub(crate) fn client(&self) -> SocketAddr {
        let told = self.noted.and_then(Noted::forwarded).map(Forwarded::client);
        let peer = self.canonical_peer();
        told.filter(|client| *client != peer.ip()).map_or(peer, |client| (client, 0).into())
    }

    /// The address of the trusted proxy, if the request came through one.
    pub(crate) fn proxy(&self) -> Option<SocketAddr> {
        let peer = self.canonical_peer();
        (self.client() != peer).then_some(peer)
    }

    /// A socket that listens on `[::]` reports an IPv4 peer as `::ffff:a.b.c.d`. This returns plain IPv4.
    fn canonical_peer(&self) -> SocketAddr {
        let mut peer = self.peer;
        peer.set_ip(peer.ip().to_canonical());
        peer
    }
}
