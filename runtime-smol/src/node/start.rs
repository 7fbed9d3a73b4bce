//! What servers of both kinds need to start: a listening socket, and a unique identity for this run.

mod reserved_port;

use std::hash::{BuildHasher as _, RandomState};
use std::io;
use std::net::{SocketAddr, TcpListener};
use std::time::{SystemTime, UNIX_EPOCH};

use lode_core::base::address::DiskId;
use lode_core::base::id::Incarnation;
use lode_core::cluster::config::ConfigError;
use smol::Async;

pub use self::reserved_port::{Notice, ReservedPort};
use crate::disk::StoreError;

/// Why a server cannot start.
#[derive(Debug, thiserror::Error)]
pub enum StartError {
    /// The configuration is invalid.
    #[error(transparent)]
    Config(#[from] ConfigError),
    /// The server cannot listen on its address.
    #[error("cannot listen on {address}: {error}{}", hint(.error))]
    Listen {
        /// The address.
        address: SocketAddr,
        /// The error of the operating system.
        error: io::Error,
    },
    /// Other machines cannot reach the server under the address that it listens on.
    #[error(
        "other servers cannot reach this server at {address}: set the address that they should use (--advertise \
         host:port)"
    )]
    NotReachable {
        /// The address.
        address: SocketAddr,
    },
    /// Two folders have the id of the same disk.
    #[error("two directories hold the same disk {disk}, so one is a copy of the other: leave one of them out")]
    SameDisk {
        /// The id.
        disk: DiskId,
    },
    /// The server's folder cannot be used.
    #[error(transparent)]
    Store(#[from] StoreError),
}

fn hint(error: &io::Error) -> &'static str {
    if error.kind() == io::ErrorKind::AddrInUse {
        "; another process uses this address: stop it, or choose another port"
    } else {
        ""
    }
}

/// The length of the queue of connections that wait to be accepted. The kernel caps it at `net.core.somaxconn`.
const MOST_WAITING: i32 = 4096;

pub(crate) fn listen(address: SocketAddr) -> Result<(Async<TcpListener>, SocketAddr), StartError> {
    let refused = |error| StartError::Listen { address, error };
    let listener = Async::<TcpListener>::bind(address).map_err(refused)?;
    // Call listen(2) again with a longer queue: API servers may open a thousand connections at once, and a client that
    // finds the queue full waits for a second or more.
    rustix::net::listen(listener.get_ref(), MOST_WAITING).map_err(|error| refused(error.into()))?;
    let bound = listener.get_ref().local_addr().map_err(refused)?;
    Ok((listener, bound))
}

/// Creates an identity that no earlier run of any server has had. It is a hash of the start time and the process id,
/// with a random key from the operating system.
pub(crate) fn fresh_incarnation() -> Incarnation {
    let since_epoch = SystemTime::now().duration_since(UNIX_EPOCH).unwrap_or_default();
    Incarnation::new(RandomState::new().hash_one((since_epoch.as_nanos(), std::process::id())))
}
