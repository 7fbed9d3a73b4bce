//! The beginning of a connection at an address with TLS: finds out whether the client speaks it, and negotiates.

use std::io;
use std::net::SocketAddr;
use std::pin::pin;
use std::time::Duration;

use futures::AsyncReadExt as _;

use super::limits::Limits;
use super::refusal::Refusal;
use crate::base::shutdown::ShutdownWaiter;
use crate::base::workers::Socket;
use crate::http::deadline::Deadline;
use crate::http::head::TLS_HANDSHAKE;
use crate::http::stream::Stream;
use crate::tls::{self, ServerTls, TlsStream};

/// How much is read to find out what the client speaks. The first message of TLS usually fits.
const FIRST_BYTES: usize = 1024;

/// A client that has said what it speaks.
pub(super) struct Greeted {
    pub(super) stream: Stream,
    /// What the client has already sent. Empty with TLS.
    pub(super) received: Vec<u8>,
    pub(super) refusal: Option<Refusal>,
}

/// Waits for the first bytes, at most for `timeout`, and negotiates TLS. Returns `None` if the client is gone, too slow,
/// or does not speak TLS as this server does.
pub(super) async fn greet(
    tls: &ServerTls,
    mut socket: Socket,
    peer: SocketAddr,
    (limits, timeout): (&Limits, Duration),
    shutdown: &mut ShutdownWaiter,
) -> Option<Greeted> {
    let mut deadline = Deadline::new();
    let mut received = vec![0; FIRST_BYTES];
    let first = async {
        let (read, stop) = (pin!(socket.read(&mut received)), pin!(shutdown.requested()));
        match futures::future::select(read, stop).await {
            futures::future::Either::Left((read, _)) => read.ok(),
            futures::future::Either::Right(((), _)) => None,
        }
    };
    let count = deadline.within(timeout, first).await.ok().flatten()?;
    received.truncate(count);
    if *received.first()? != TLS_HANDSHAKE {
        let refusal = tls.is_strict().then(Refusal::needs_tls);
        if refusal.is_some() && tls::is_new("plain") {
            tracing::warn!(%peer, "a client speaks plain HTTP, but this address accepts only TLS");
        }
        return Some(Greeted { stream: Stream::Plain(socket), received, refusal });
    }
    let negotiated = async {
        let session = tls.session().map_err(io::Error::other)?;
        TlsStream::open(socket, session, received).await
    };
    match deadline.within(limits.head_time, negotiated).await.ok()? {
        Ok(stream) => Some(Greeted { stream: Stream::Tls(Box::new(stream)), received: Vec::new(), refusal: None }),
        Err(error) if tls::is_distrust(&error) && tls::is_new("distrust") => {
            tracing::warn!(%peer, %error, "a client does not accept the certificate of this server");
            None
        }
        Err(error) => {
            tracing::debug!(%peer, %error, "the TLS handshake with a client failed");
            None
        }
    }
}
