//! Tells systemd how the server is, if it has started it (`Type=notify`). See sd_notify(3).

use std::ffi::OsStr;
use std::io;
#[cfg(target_os = "linux")]
use std::os::linux::net::SocketAddrExt as _;
use std::os::unix::net::{SocketAddr, UnixDatagram};

/// How much more time each report of progress asks for, in microseconds.
const MORE_TIME: u32 = 300_000_000;

pub(super) fn still_starting(progress: &str) {
    tell(&format!("STATUS={progress}\nEXTEND_TIMEOUT_USEC={MORE_TIME}\n"));
}

pub(super) fn ready(status: &str) {
    tell(&format!("READY=1\nSTATUS={status}\n"));
}

pub(super) fn stopping() {
    tell("STOPPING=1\n");
}

fn tell(message: &str) {
    let Some(socket) = std::env::var_os("NOTIFY_SOCKET").filter(|socket| !socket.is_empty()) else { return };
    if let Err(error) = send(&socket, message) {
        tracing::warn!(%error, "systemd cannot be reached at NOTIFY_SOCKET");
    }
}

/// The crate `sd-notify` would do this, but it knows no abstract sockets.
fn send(socket: &OsStr, message: &str) -> io::Result<()> {
    let address = match socket.as_encoded_bytes().strip_prefix(b"@") {
        #[cfg(target_os = "linux")]
        Some(name) => SocketAddr::from_abstract_name(name)?,
        _ => SocketAddr::from_pathname(socket)?,
    };
    UnixDatagram::unbound()?.send_to_addr(message.as_bytes(), &address).map(drop)
}
