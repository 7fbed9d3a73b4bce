//! Lets sqlx use a stream that we have opened.
//!
//! sqlx only opens its sockets itself. So it connects to a Unix socket of this process, and a task copies the bytes in
//! both directions. The socket has a random, abstract name, and accepts a single connection, from this process only.

use std::io;
use std::os::linux::net::SocketAddrExt as _;
use std::os::unix::net::{SocketAddr, UnixListener};

use async_io::Async;
use futures::{AsyncRead, AsyncReadExt as _, AsyncWrite, AsyncWriteExt as _};
use sqlx::postgres::PgConnectOptions;

/// The size of a TLS record.
const CHUNK_BYTES: usize = 16 * 1024;

/// Dropping it closes the stream.
#[derive(Debug)]
pub(in super::super) struct Relay {
    _task: smol::Task<io::Result<()>>,
}

impl Relay {
    /// Returns the relay, and options with which sqlx connects to it.
    pub(super) fn start(
        stream: impl AsyncRead + AsyncWrite + Send + 'static,
        options: PgConnectOptions,
    ) -> io::Result<(Self, PgConnectOptions)> {
        let folder = format!("lode-{:032x}", fastrand::u128(..));
        let address = SocketAddr::from_abstract_name(format!("{folder}/.s.PGSQL.{}", options.get_port()))?;
        let listener = Async::new(UnixListener::bind_addr(&address)?)?;
        Ok((Self { _task: smol::spawn(relay(listener, stream)) }, options.socket(format!("\0{folder}"))))
    }
}

/// Ends when either side closes its connection.
async fn relay(listener: Async<UnixListener>, stream: impl AsyncRead + AsyncWrite) -> io::Result<()> {
    let local = loop {
        let (local, _) = listener.accept().await?;
        if rustix::net::sockopt::socket_peercred(&local).is_ok_and(|peer| peer.pid == rustix::process::getpid()) {
            break local;
        }
    };
    drop(listener);
    let (from_server, to_server) = stream.split();
    smol::future::or(copy(from_server, &local), copy(&local, to_server)).await
}

/// Flushes after each chunk, because the other side answers only when it has the whole message.
async fn copy(mut from: impl AsyncRead + Unpin, mut to: impl AsyncWrite + Unpin) -> io::Result<()> {
    let mut chunk = vec![0; CHUNK_BYTES];
    loop {
        let count = from.read(&mut chunk).await?;
        let Some(bytes @ [_, ..]) = chunk.get(..count) else { return Ok(()) };
        to.write_all(bytes).await?;
        to.flush().await?;
    }
}
