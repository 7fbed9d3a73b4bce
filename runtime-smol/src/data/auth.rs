//! Keeps out clients that do not know the cluster key.

use http_types::StatusCode;
use lode_core::base::address::ServerAddress;
use lode_core::cluster::cluster_key::handshake::{ADDRESS_HEADER, HANDSHAKE_TARGET, NONCE_HEADER, PROOF_HEADER};
use lode_core::cluster::cluster_key::{ClusterGuard, Nonce};

use crate::http::cluster_key::Credentials;
use crate::http::server::Exchange;
use crate::node::reply::Reply;

/// The pages that everybody may read. Monitoring needs them, and they name no objects.
const OPEN: &[&str] = &["/healthz", "/readyz", "/metrics"];

/// The same for disks behind one listener, whose monitoring goes through an API server.
const OPEN_OF_DISKS: &[&str] = &["/healthz"];

pub(super) struct Auth {
    credentials: Credentials,
    /// The address under which others know this server.
    address: ServerAddress,
    open: &'static [&'static str],
}

impl Auth {
    pub(super) const fn new(credentials: Credentials, address: ServerAddress) -> Self {
        Self { credentials, address, open: OPEN }
    }

    /// The authentication of one of several disks behind a listener, or of that listener itself.
    pub(super) const fn of_disks(credentials: Credentials, address: ServerAddress) -> Self {
        Self { credentials, address, open: OPEN_OF_DISKS }
    }

    pub(super) const fn guard(&self) -> &ClusterGuard {
        self.credentials.guard()
    }

    /// Returns the answer to a request that is part of the handshake, or of a client that may not send it. `None`:
    /// serve the request.
    pub(super) fn answer(&self, exchange: &mut Exchange) -> Option<Reply> {
        let path = exchange.target().path();
        if path == HANDSHAKE_TARGET.as_bytes() {
            return Some(self.shake_hands(exchange));
        }
        let is_open = self.open.iter().any(|open| path == open.as_bytes());
        // Asked for open pages, too: the first request on a connection has the proof for all others.
        let may_enter = exchange.may_enter(self.credentials.guard());
        (!is_open && !may_enter).then(|| self.refusal())
    }

    fn shake_hands(&self, exchange: &mut Exchange) -> Reply {
        let Some(client) = exchange.header(NONCE_HEADER).and_then(|nonce| nonce.parse::<Nonce>().ok()) else {
            let message = format!("the header {NONCE_HEADER} must have 64 lower-case hexadecimal digits");
            return Reply::error(StatusCode::BadRequest, "bad_nonce", &message);
        };
        let (guard, own, channel) = (self.credentials.guard(), self.credentials.nonce(), exchange.channel());
        let proof = exchange.visitor().challenge_on(channel, guard, client, own, &self.address);
        Reply::empty(StatusCode::Ok)
            .header(NONCE_HEADER, &own.to_string())
            .header(ADDRESS_HEADER, self.address.as_str())
            .header(PROOF_HEADER, &proof.to_string())
    }

    fn refusal(&self) -> Reply {
        let message = format!(
            "this data server requires the cluster key: use --cluster-key FILE or LODE_CLUSTER_KEY, and call the server at \
             the address {}. For drain and scrub, an access key and --via API-SERVER work too",
            self.address
        );
        let mut reply = Reply::error(StatusCode::Unauthorized, "cluster_key", &message);
        // Only the first request on a connection can have the proof, so the client needs a new one.
        reply.head = reply.head.close();
        reply.header("www-authenticate", "Lode-Cluster-Key")
    }
}

#[cfg(test)]
mod tests {
    use std::net::TcpListener;
    use std::sync::Arc;

    use http_types::Method;
    use lode_core::cluster::cluster_key::{ClusterKey, ClusterKeys, KeyMode};
    use smol::{Async, Executor};

    use super::*;
    use crate::base::shutdown::Shutdown;
    use crate::http::client::{ClientLimits, HttpClient, Request};
    use crate::http::server::{Limits, serve_tls};
    use crate::node::request;
    use crate::tls::tests::{server_with, trust};
    use crate::tls::{ServerTls, TlsMode};

    #[test]
    fn a_connection_whose_first_request_is_for_an_open_page_is_proven() {
        prove(None);
    }

    #[test]
    fn the_key_is_proven_over_tls() {
        prove(Some(server_with("node.pem", TlsMode::Require)));
    }

    fn prove(tls: Option<ServerTls>) {
        let keys = ClusterKeys::new(ClusterKey::new([7; 32]), None);
        let credentials = Credentials::new(ClusterGuard::new(keys, KeyMode::Require)).unwrap();
        let listener = Async::<TcpListener>::bind(([127, 0, 0, 1], 0)).unwrap();
        let address: ServerAddress = listener.get_ref().local_addr().unwrap().to_string().parse().unwrap();
        let auth = Arc::new(Auth::new(credentials.clone(), address.clone()));
        let handler = move |mut exchange: Exchange| {
            let reply = auth.answer(&mut exchange).unwrap_or_else(|| Reply::empty(StatusCode::Ok));
            request::respond(exchange, reply)
        };
        let (executor, (_trigger, shutdown)) = (Arc::new(Executor::new()), Shutdown::new());
        let client = HttpClient::new(ClientLimits::default()).proving(credentials);
        let client = if tls.is_some() { client.tls(trust()) } else { client };
        let threads = (Arc::clone(&executor), None);
        let serving = serve_tls(listener, Arc::new(handler), Limits::default(), threads, shutdown, tls);
        let _serving = executor.spawn(serving);
        smol::block_on(executor.run(async {
            for target in ["/healthz", "/objects/o"] {
                let answer = client.send(&address, &Request::new(Method::Get, target)).await.unwrap();
                assert_eq!(answer.status(), 200, "{target}");
                let _body = answer.read_whole(100).await.unwrap();
                assert_eq!(client.idle_connections(), 1);
            }
        }));
    }
}
