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

const PAGE_START: &str = "<!doctype html><html lang=\"en\"><title>Lode is starting</title>\
    <meta name=\"viewport\" content=\"width=device-width\"><meta name=\"color-scheme\" content=\"light dark\">\
    <main style=\"font-family: system-ui; max-width: 40em; margin: 4em auto; padding: 1em\"><h1>Lode is starting</h1>";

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
        self.serve_status(move || reason.to_owned(), tls).await;
    }

    /// Like [`serve_unavailable`](Self::serve_unavailable), for a reason that changes. A browser gets a page that reloads itself.
    #[doc(hidden)]
    pub async fn serve_status(&self, reason: impl Fn() -> String + Send + Sync + 'static, tls: Option<ServerTls>) {
        self.serve(move |_| Notice { reason: reason(), cluster: None }, tls).await;
    }

    /// Like [`serve_unavailable`](Self::serve_unavailable), for the HTTP API. No access key can be checked yet, so only clients
    /// on this machine get the `local` notice.
    pub async fn serve_notices(&self, local: Notice, remote: Notice, tls: Option<ServerTls>) {
        self.serve(move |exchange| if is_local(exchange) { local.clone() } else { remote.clone() }, tls).await;
    }

    async fn serve(&self, notice: impl Fn(&Exchange) -> Notice + Send + Sync + 'static, tls: Option<ServerTls>) {
        let Ok(listener) = self.listener.get_ref().try_clone().and_then(Async::new) else { return };
        let handler = move |exchange: Exchange| {
            let notice = notice(&exchange);
            respond(exchange, notice)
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

/// What clients are told instead of being served.
#[derive(Debug, Clone)]
pub struct Notice {
    /// Why they get 503.
    pub reason: String,
    /// The JSON for `GET /cluster`, so that `lode status` works. With it, errors are those of the HTTP API, and not of S3.
    pub cluster: Option<String>,
}

/// Whether the client is on this machine, and is no proxy for another one.
fn is_local(exchange: &Exchange) -> bool {
    let is_forwarded =
        ["forwarded", "x-forwarded-for", "x-real-ip"].into_iter().any(|name| exchange.headers().get(name).is_some());
    exchange.peer().ip().to_canonical().is_loopback() && !is_forwarded
}

async fn respond(exchange: Exchange, Notice { reason, cluster }: Notice) {
    let escaped = reason.replace('&', "&amp;").replace('<', "&lt;");
    let unavailable = ResponseHead::new(StatusCode::ServiceUnavailable).header("retry-after", "5");
    let is_browser =
        exchange.headers().get("accept").is_some_and(|accepted| accepted.as_str().starts_with("text/html"));
    let (head, body) = if LIVE.iter().any(|path| exchange.target().path() == path.as_bytes()) {
        (ResponseHead::new(StatusCode::Ok), String::new())
    } else if is_browser {
        let head = unavailable.header("content-type", "text/html; charset=utf-8").header("refresh", "2");
        (head, format!("{PAGE_START}<p role=\"status\">{escaped}</p></main>\n"))
    } else if let Some(cluster) = cluster {
        if exchange.target().path() == b"/cluster" {
            (ResponseHead::new(StatusCode::Ok).header("content-type", "application/json"), cluster)
        } else {
            let error = serde_json::json!({ "error": { "code": "catalog_unavailable", "message": reason } });
            (unavailable.header("content-type", "application/json"), format!("{error}\n"))
        }
    } else {
        let error = format!("<Error><Code>ServiceUnavailable</Code><Message>{escaped}</Message></Error>\n");
        (unavailable.header("content-type", "application/xml"), error)
    };
    let _client_may_be_gone = exchange.respond(head.close(), body.as_bytes()).await;
}
