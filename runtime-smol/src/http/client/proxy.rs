//! Reaches a server through an HTTP proxy. TLS goes through a tunnel. Plain requests are forwarded, because most proxies allow
//! tunnels only to port 443.

use std::fmt::Display;
use std::io;
use std::sync::LazyLock;
use std::time::Duration;

use futures::{AsyncReadExt as _, AsyncWriteExt as _};
use lode_core::base::address::ServerAddress;
use lode_core::http::proxy::{Proxies, Proxy};

use super::answer::AnswerFrame;
use super::error::{ClientError, ConnectFailure};
use crate::base::workers::Socket;
use crate::http::deadline::{Elapsed, within};

static PROXIES: LazyLock<Proxies> = LazyLock::new(|| Proxies::from_variables(|name| std::env::var(name).ok()));

/// The proxy that the environment names for this server.
pub(super) fn choose(server: &ServerAddress, is_https: bool) -> Result<Option<&'static Proxy>, ClientError> {
    PROXIES.choose(server, is_https).map_err(|error| failed(server, error))
}

/// Connects to the proxy. Only the proxy resolves the server's name.
pub(super) async fn connect(proxy: &Proxy, server: &ServerAddress, limit: Duration) -> Result<Socket, ClientError> {
    let connected = super::connect::connect(&proxy.address, limit).await;
    connected.map_err(|error| failed(server, format!("{proxy} is unreachable ({error})")))
}

/// Turns a connection to the proxy into one to the server.
pub(super) async fn open_tunnel(
    socket: &mut Socket,
    proxy: &Proxy,
    server: &ServerAddress,
    limit: Duration,
) -> Result<(), ClientError> {
    let reason = match within(limit, request_tunnel(socket, proxy, server)).await {
        Ok(Ok(200..=299)) => return Ok(()),
        Ok(Ok(407)) => "answers with the status 407: check the user and password in that variable".to_owned(),
        Ok(Ok(status)) => format!("answers with the status {status}: allow this server there, or add it to NO_PROXY"),
        Ok(Err(error)) => format!("has failed: {error}"),
        Err(Elapsed) => "has not answered in time".to_owned(),
    };
    Err(failed(server, format!("{proxy} {reason}")))
}

/// Returns the status of the proxy's response.
async fn request_tunnel(socket: &mut Socket, proxy: &Proxy, server: &ServerAddress) -> io::Result<u16> {
    let mut head = format!("CONNECT {server} HTTP/1.1\r\nhost: {server}\r\nuser-agent: lode\r\n");
    if let Some(authorization) = &proxy.authorization {
        head.extend(["proxy-authorization: ", authorization, "\r\n"]);
    }
    head.push_str("\r\n");
    socket.write_all(head.as_bytes()).await?;
    // In TLS the client speaks first, so this cannot read too much. The parser limits the length of the head.
    let mut received = Vec::new();
    let mut chunk = [0; 512];
    loop {
        let count = socket.read(&mut chunk).await?;
        if count == 0 {
            return Err(io::Error::other("it closed the connection"));
        }
        received.extend_from_slice(&chunk[..count]);
        if let Some((frame, _)) = AnswerFrame::read(&received, true).map_err(io::Error::other)? {
            return Ok(frame.status);
        }
    }
}

fn failed(server: &ServerAddress, reason: impl Display) -> ClientError {
    ClientError::Connect { server: server.clone(), reason: ConnectFailure::Io(io::Error::other(reason.to_string())) }
}
