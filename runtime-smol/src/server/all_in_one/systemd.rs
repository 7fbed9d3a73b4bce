//! Reports the server's state to systemd, if that has started it with `Type=notify`. See sd_notify(3).

use std::ffi::OsStr;
use std::io;
#[cfg(target_os = "linux")]
use std::os::linux::net::SocketAddrExt as _;
use std::os::unix::net::{SocketAddr, UnixDatagram};

/// Each report of progress extends systemd's start timeout to this.
const TIMEOUT_EXTENSION_MICROS: u32 = 300_000_000;

pub(super) fn still_starting(progress: &str) {
    notify(&format!("STATUS={progress}\nEXTEND_TIMEOUT_USEC={TIMEOUT_EXTENSION_MICROS}\n"));
}

pub(super) fn ready(status: &str) {
    notify(&format!("READY=1\nSTATUS={status}\n"));
}

pub(super) fn stopping() {
    notify("STOPPING=1\n");
}

fn notify(message: &str) {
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
