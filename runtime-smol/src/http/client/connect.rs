//! Resolves a server's name, connects to it, and negotiates TLS.

use std::io;
use std::net::{IpAddr, SocketAddr, TcpStream, ToSocketAddrs as _};
use std::time::{Duration, Instant};

use lode_core::base::address::ServerAddress;

use super::error::{ClientError, ConnectFailure, ResolveFailure};
use crate::base::workers::Socket;
use crate::http::deadline::{Elapsed, within};
use crate::http::stream::Stream;
use crate::tls::{self, TlsStream, Trust};

/// Connects to a server within `limit`. The limit covers resolving the name and trying the addresses one after the
/// other. The remaining time is shared equally between the remaining addresses, so that an address that does not answer
/// leaves time for the next.
pub(super) async fn connect(server: &ServerAddress, limit: Duration) -> Result<Socket, ClientError> {
    let deadline = Instant::now() + limit;
    let addresses =
        resolve(server, limit).await.map_err(|reason| ClientError::Resolve { server: server.clone(), reason })?;
    let mut failure = ConnectFailure::TimedOut { limit };
    for (tried, &address) in addresses.iter().enumerate() {
        let shares = u32::try_from(addresses.len() - tried).unwrap_or(u32::MAX);
        let share = deadline.saturating_duration_since(Instant::now()) / shares;
        failure = match within(share, Socket::connect(address)).await {
            Ok(Ok(stream)) => match prepare(stream.get_ref()) {
                Ok(()) => return Ok(stream),
                Err(failure) => failure,
            },
            Ok(Err(error)) => connect_failure(error, limit),
            Err(Elapsed) => ConnectFailure::TimedOut { limit },
        };
    }
    Err(ClientError::Connect { server: server.clone(), reason: failure })
}

/// Negotiates TLS on a new connection within `limit`. The server must prove that it is trusted to be the one that was
/// called.
pub(super) async fn encrypt(
    server: &ServerAddress,
    socket: Socket,
    trust: &Trust,
    limit: Duration,
) -> Result<Stream, ClientError> {
    let failed = |reason| ClientError::Connect { server: server.clone(), reason };
    let session = trust.session(server.host()).map_err(|error| failed(ConnectFailure::Io(error)))?;
    match within(limit, TlsStream::open(socket, session, Vec::new())).await {
        Ok(Ok(stream)) => Ok(Stream::Tls(Box::new(stream))),
        Ok(Err(error)) => {
            let reason = trust.explain(&error);
            if tls::is_new(&format!("{server}: {reason}")) {
                tracing::warn!(%server, reason, "a TLS connection to a server failed, so no requests are sent to it");
            }
            Err(failed(ConnectFailure::Io(io::Error::new(error.kind(), reason))))
        }
        Err(Elapsed) => Err(failed(ConnectFailure::TimedOut { limit })),
    }
}

async fn resolve(server: &ServerAddress, limit: Duration) -> Result<Vec<SocketAddr>, ResolveFailure> {
    let port = server.port();
    if let Ok(ip) = server.host().parse::<IpAddr>() {
        return Ok(vec![SocketAddr::new(ip, port)]);
    }
    let host = server.host().to_owned();
    // The system's resolver blocks its thread for an unlimited time, so it runs on a thread pool. If the limit passes,
    // we stop waiting and leave it running there.
    let lookup = smol::unblock(move || (host.as_str(), port).to_socket_addrs().map(Vec::from_iter));
    match within(limit, lookup).await {
        Ok(Ok(addresses)) if addresses.is_empty() => Err(ResolveFailure::NoAddress),
        Ok(Ok(addresses)) => Ok(addresses),
        Ok(Err(error)) => Err(ResolveFailure::Io(error)),
        Err(Elapsed) => Err(ResolveFailure::TimedOut { limit }),
    }
}

fn prepare(stream: &TcpStream) -> Result<(), ConnectFailure> {
    // If no process listens on a port in the ephemeral range, TCP can connect a socket to itself. Such a connection
    // looks alive.
    let (here, there) = (stream.local_addr(), stream.peer_addr());
    if here.map_err(ConnectFailure::Io)? == there.map_err(ConnectFailure::Io)? {
        return Err(ConnectFailure::Refused);
    }
    stream.set_nodelay(true).map_err(ConnectFailure::Io)
}

fn connect_failure(error: io::Error, limit: Duration) -> ConnectFailure {
    let kind = error.kind();
    if kind == io::ErrorKind::ConnectionRefused {
        ConnectFailure::Refused
    } else if kind == io::ErrorKind::TimedOut {
        ConnectFailure::TimedOut { limit }
    } else if matches!(kind, io::ErrorKind::HostUnreachable | io::ErrorKind::NetworkUnreachable) {
        ConnectFailure::Unreachable(error)
    } else {
        ConnectFailure::Io(error)
    }
}

#[cfg(test)]
mod tests {
    use rustix::net::{AddressFamily, SocketType, bind, connect, getsockname, socket};

    use super::*;

    #[test]
    fn a_connection_that_met_itself_is_a_refused_one() {
        let alone = socket(AddressFamily::INET, SocketType::STREAM, None).unwrap();
        bind(&alone, &SocketAddr::from(([127, 0, 0, 1], 0))).unwrap();
        let itself = getsockname(&alone).unwrap();
        connect(&alone, &itself).unwrap();
        assert!(matches!(prepare(&TcpStream::from(alone)), Err(ConnectFailure::Refused)));
    }
}
