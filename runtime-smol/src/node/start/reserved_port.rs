//! A port that is taken before its server exists.

use std::net::{SocketAddr, TcpListener};
use std::sync::Arc;

use http_types::StatusCode;
use smol::{Async, Executor};

use super::{StartError, listen};
use crate::base::shutdown::Shutdown;
use crate::http::server::{Exchange, Limits, ResponseHead, serve_tls};
use crate::tls::ServerTls;

/// The health checks that ask only whether the process lives. A supervisor kills a server that fails them.
const LIVE: [&str; 2] = ["/healthz", "/minio/health/live"];

/// A port for an API server that [takes it over](crate::api::ApiServerBuilder::reserved_port) later. So a port in use is
/// noticed before anything is changed, and early clients wait.
#[derive(Debug)]
pub struct ReservedPort {
    listener: Async<TcpListener>,
    address: SocketAddr,
}

impl ReservedPort {
    /// Listens on the address, and accepts nothing yet.
    ///
    /// # Errors
    /// If that is not possible.
    pub fn bind(address: SocketAddr) -> Result<Self, StartError> {
        listen(address).map(|(listener, address)| Self { listener, address })
    }

    /// The address, with the real port if port 0 was requested.
    #[must_use]
    pub const fn address(&self) -> SocketAddr {
        self.address
    }

    /// Answers requests with 503 and this reason, and checks for life with 200. Ends only if the process has no more file
    /// descriptors. Dropping the future closes the connections.
    pub async fn serve_unavailable(&self, reason: &'static str, tls: Option<ServerTls>) {
        let Ok(listener) = self.listener.get_ref().try_clone().and_then(Async::new) else { return };
        let handler = move |exchange: Exchange| async move {
            let is_live = LIVE.iter().any(|path| exchange.target().path() == path.as_bytes());
            let error = format!("<Error><Code>ServiceUnavailable</Code><Message>{reason}</Message></Error>\n");
            let (head, body) = if is_live {
                (ResponseHead::new(StatusCode::Ok), "")
            } else {
                let head = ResponseHead::new(StatusCode::ServiceUnavailable).header("retry-after", "5");
                (head.header("content-type", "application/xml"), error.as_str())
            };
            let _client_may_be_gone = exchange.respond(head.close(), body.as_bytes()).await;
        };
        let (executor, (_trigger, never)) = (Arc::new(Executor::new()), Shutdown::new());
        let threads = (Arc::clone(&executor), None);
        executor.run(serve_tls(listener, Arc::new(handler), Limits::default(), threads, never, tls)).await;
    }

    /// The listener of the port with this address, or a new one.
    pub(crate) fn take_or_listen(
        ports: &mut Vec<Self>,
        address: SocketAddr,
    ) -> Result<(Async<TcpListener>, SocketAddr), StartError> {
        match ports.iter().position(|port| port.address == address) {
            Some(at) => Ok((ports.swap_remove(at).listener, address)),
            None => listen(address),
        }
    }
}
