//! Connects to the broker. Each attempt has a time limit for all its steps, and leaves nothing behind if it fails.

use std::io;
use std::net::{Shutdown, SocketAddr, TcpStream};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::Duration;

use async_io::Async;
use async_rs::{Runtime, Smol};
use lapin::protocol::{AMQPErrorKind, AMQPHardError};
use lapin::tcp::AsyncTcpStream;
use lapin::uri::{AMQPScheme, AMQPUri};
use lapin::{Connection, ConnectionProperties, ErrorKind};

use super::amqp::SessionError;
use super::tls::TlsOptions;
use super::url::BusUrl;
use crate::base::clock::within;

/// Time limit for one attempt, including the name lookup and the TCP, TLS and AMQP handshakes.
const DIAL_LIMIT: Duration = Duration::from_secs(5);

/// Time limit for the TCP connection to each address of the broker, so that a dead address does not use up the whole
/// attempt.
const TCP_LIMIT: Duration = Duration::from_secs(2);

/// Connects to the broker. The connection lives as long as the returned socket.
///
/// The addresses of the broker are tried in turn until one accepts a TCP connection. `attempt` selects the first
/// address to try. A broker that hangs also accepts TCP and then says nothing, so without a different start each
/// attempt would get stuck at the same address.
pub(super) async fn dial(url: &BusUrl, attempt: usize) -> Result<(Connection, Socket), SessionError> {
    let socket = Socket::not_open();
    let (slot, tls) = (Arc::clone(&socket.slot), url.tls.clone());
    let connect = async move |uri: AMQPUri, _runtime: Runtime<Smol>| {
        let stream = within(DIAL_LIMIT, open_stream(&uri, &tls, attempt, &slot)).await;
        stream.unwrap_or_else(|| Err(io::ErrorKind::TimedOut.into())).map_err(lapin::Error::from)
    };
    let handshake = Connection::connector(url.uri().clone(), Runtime::smol(), connect, properties());
    match within(DIAL_LIMIT, handshake).await {
        Some(Ok(connection)) => Ok((connection, socket)),
        Some(Err(error)) if is_other_protocol(&error) => Err(SessionError::NotAmqp),
        Some(Err(error)) => {
            let mut error = error.into();
            if let SessionError::Refused(said) = &mut error {
                *said = url.hide_in(said);
            }
            Err(error)
        }
        None => Err(SessionError::NoHandshake { limit: DIAL_LIMIT }),
    }
}

/// Whether this error during the handshake means that the server has sent something else than a frame. Text looks like the start
/// of a frame that is far too long.
fn is_other_protocol(error: &lapin::Error) -> bool {
    let frame_error = AMQPErrorKind::Hard(AMQPHardError::FRAMEERROR);
    matches!(error.kind(), ErrorKind::ParsingError(_))
        || matches!(error.kind(), ErrorKind::ProtocolError(said) if *said.kind() == frame_error)
}

fn properties() -> ConnectionProperties {
    ConnectionProperties::default()
        .with_client_property("product".into(), "lode".into())
        .with_client_property("version".into(), env!("CARGO_PKG_VERSION").into())
}

async fn open_stream(
    uri: &AMQPUri,
    tls: &TlsOptions,
    attempt: usize,
    slot: &Slot,
) -> io::Result<AsyncTcpStream<Async<TcpStream>>> {
    let host = uri.authority.host.as_str();
    let mut last_error = io::Error::new(io::ErrorKind::NotFound, "its host name does not resolve to an address");
    for address in beginning_with(attempt, smol::net::resolve((host, uri.authority.port)).await?) {
        let connected = within(TCP_LIMIT, connect_tcp(address)).await;
        match connected.unwrap_or_else(|| Err(io::ErrorKind::TimedOut.into())) {
            Ok(stream) => {
                slot.hold(stream.get_ref())?;
                let plain = AsyncTcpStream::Plain(stream);
                return match uri.scheme {
                    AMQPScheme::AMQP => Ok(plain),
                    AMQPScheme::AMQPS => {
                        let name = tls.server_name.as_deref().unwrap_or(host);
                        plain.into_rustls(&tls.config()?.into(), name).await.map_err(|error| tls.explained(error))
                    }
                };
            }
            Err(error) => last_error = error,
        }
    }
    Err(last_error)
}

/// Sorts the addresses and rotates them, so that each attempt starts with another one. A name server may return them in
/// any order.
fn beginning_with(attempt: usize, mut addresses: Vec<SocketAddr>) -> Vec<SocketAddr> {
    addresses.sort_unstable();
    addresses.dedup();
    if let Some(first) = attempt.checked_rem(addresses.len()) {
        addresses.rotate_left(first);
    }
    addresses
}

async fn connect_tcp(address: SocketAddr) -> io::Result<Async<TcpStream>> {
    let stream = Async::<TcpStream>::connect(address).await?;
    stream.get_ref().set_nodelay(true)?;
    refuse_self(stream.get_ref())?;
    Ok(stream)
}

/// Refuses a socket that is connected to itself. This happens when a client keeps dialing a port on which nothing
/// listens, and the port is in the range that the kernel uses for clients.
fn refuse_self(stream: &TcpStream) -> io::Result<()> {
    if stream.local_addr()? == stream.peer_addr()? {
        return Err(io::Error::new(
            io::ErrorKind::ConnectionRefused,
            "the connection reached this process itself, because no broker listens there",
        ));
    }
    Ok(())
}

/// The socket of a connection. Dropping it shuts the socket down. This ends lapin's thread for the connection in any
/// state, even after an abandoned attempt or if the broker does not answer.
#[derive(Debug)]
pub(super) struct Socket {
    slot: Arc<Slot>,
}

/// Where lapin's thread stores a second handle of the socket that it has opened.
#[derive(Debug)]
struct Slot {
    state: Mutex<SocketState>,
}

#[derive(Debug)]
enum SocketState {
    NotOpen,
    Open(TcpStream),
    HungUp,
}

impl Socket {
    fn not_open() -> Self {
        Self { slot: Arc::new(Slot { state: Mutex::new(SocketState::NotOpen) }) }
    }
}

impl Drop for Socket {
    fn drop(&mut self) {
        let state = std::mem::replace(&mut *self.slot.lock(), SocketState::HungUp);
        if let SocketState::Open(stream) = state {
            // This fails only if the connection is already gone.
            let _ = stream.shutdown(Shutdown::Both);
        }
    }
}

impl Slot {
    /// Stores a second handle of `stream`. Fails if the attempt was abandoned.
    fn hold(&self, stream: &TcpStream) -> io::Result<()> {
        let mut state = self.lock();
        if matches!(*state, SocketState::HungUp) {
            return Err(io::ErrorKind::TimedOut.into());
        }
        *state = SocketState::Open(stream.try_clone()?);
        Ok(())
    }

    fn lock(&self) -> MutexGuard<'_, SocketState> {
        self.state.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

#[cfg(test)]
mod tests;
