//! Lets sqlx use a stream that we have opened.
//!
//! sqlx only opens its sockets itself. So it connects to a Unix socket of this process, and a task copies the bytes in
//! both directions. The socket has a random name, and accepts a single connection.

use std::io;
use std::os::unix::net::{UnixListener, UnixStream};
use std::path::PathBuf;

use async_io::Async;
use futures::{AsyncRead, AsyncReadExt as _, AsyncWrite, AsyncWriteExt as _};
use sqlx::postgres::PgConnectOptions;

/// The size of a TLS record.
const CHUNK_BYTES: usize = 16 * 1024;

/// The task that copies the bytes. Dropping it closes the stream.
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
        // sqlx expects a socket with this name in the directory that it is given, as PostgreSQL creates it.
        let (accepted, directory) = listen(&format!(".s.PGSQL.{}", options.get_port()))?;
        let task = smol::spawn(async { relay(accepted.await?, stream).await });
        Ok((Self { _task: task }, options.socket(directory)))
    }
}

type Local = Async<UnixStream>;

/// Returns a future for the connection of sqlx, and the directory of the socket. The socket has an abstract name, which has no file
/// permissions. So connections from other processes are dropped.
#[cfg(target_os = "linux")]
fn listen(name: &str) -> io::Result<(impl Future<Output = io::Result<Local>> + use<>, PathBuf)> {
    use std::os::linux::net::SocketAddrExt as _;
    use std::os::unix::net::SocketAddr;

    let directory = format!("lode-{:032x}", fastrand::u128(..));
    let address = SocketAddr::from_abstract_name(format!("{directory}/{name}"))?;
    let listener = Async::new(UnixListener::bind_addr(&address)?)?;
    let accepted = async move {
        loop {
            let (local, _) = listener.accept().await?;
            if rustix::net::sockopt::socket_peercred(&local).is_ok_and(|peer| peer.pid == rustix::process::getpid()) {
                return Ok(local);
            }
        }
    };
    Ok((accepted, format!("\0{directory}").into()))
}

/// Without abstract names, the socket is in a directory that only this user can enter.
#[cfg(not(target_os = "linux"))]
fn listen(name: &str) -> io::Result<(impl Future<Output = io::Result<Local>> + use<>, PathBuf)> {
    use std::os::unix::fs::PermissionsExt as _;

    let directory = tempfile::Builder::new().permissions(std::fs::Permissions::from_mode(0o700)).tempdir()?;
    let path = directory.path().to_owned();
    let listener = Async::<UnixListener>::bind(path.join(name))?;
    let accepted = async move {
        let (local, _) = listener.accept().await?;
        drop(directory);
        Ok(local)
    };
    Ok((accepted, path))
}

/// Ends when either side closes its connection.
async fn relay(local: Local, stream: impl AsyncRead + AsyncWrite) -> io::Result<()> {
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
