//! Chooses the API servers for a command: those that the user has given, or else the one that runs on this machine.

use std::net::{IpAddr, Ipv4Addr, Ipv6Addr, SocketAddr, TcpStream, ToSocketAddrs as _};
use std::time::Duration;

use lode_core::base::address::ServerAddress;

use crate::startup::args::{ApiAddress, ClusterArgs};
use crate::startup::container::RunningServer;

/// Where `lode api` and `lode dev` listen by default.
const DEFAULT_API: SocketAddr = SocketAddr::new(IpAddr::V4(Ipv4Addr::LOCALHOST), 7401);

/// Where `lode server` listens for operators by default.
const DEFAULT_CONSOLE: SocketAddr = SocketAddr::new(IpAddr::V4(Ipv4Addr::LOCALHOST), 9001);

/// The environment variables that change the console address. The first one that is set counts.
const CONSOLE_VARIABLES: [&str; 2] = ["LODE_CONSOLE_ADDRESS", "MINIO_CONSOLE_ADDRESS"];

const CONNECT_TIMEOUT: Duration = Duration::from_secs(3);

/// An API server that a command uses.
#[derive(Debug)]
pub(super) struct ChosenServer {
    pub(super) address: ServerAddress,
    pub(super) source: AddressSource,
}

/// Where the address of a server comes from.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum AddressSource {
    /// The user gave `HOST:PORT`, or it is the default address of `lode api`.
    Named,
    /// The user gave `https://HOST:PORT`.
    Https,
    /// `lode server` would listen there, but so may another program.
    Guessed,
}

/// Returns the servers that the user has given, or else the one on this machine.
pub(super) fn choose(args: &ClusterArgs) -> Vec<ChosenServer> {
    if !args.servers.is_empty() {
        let given = |server: &ApiAddress| ChosenServer {
            address: server.address.clone(),
            source: if server.is_https { AddressSource::Https } else { AddressSource::Named },
        };
        return args.servers.iter().map(given).collect();
    }
    let mut candidates = Vec::new();
    if let Ok(address) = DEFAULT_API.to_string().parse() {
        candidates.push(ChosenServer { address, source: AddressSource::Named });
    }
    if let Ok(address) = console_address(configured_console().as_deref()).parse() {
        candidates.push(ChosenServer { address, source: AddressSource::Guessed });
    }
    // These are different stores, so one must not stand in when the other fails. If none listens, the error names both.
    match candidates.iter().position(|candidate| is_listening(&candidate.address)) {
        Some(found) => vec![candidates.swap_remove(found)],
        None => candidates,
    }
}

/// The console address of the server that runs in this container, or else the one in the environment.
fn configured_console() -> Option<String> {
    if let Some(server) = RunningServer::of_container() {
        return Some(server.console.to_string());
    }
    CONSOLE_VARIABLES.iter().find_map(|name| std::env::var(name).ok().filter(|value| !value.is_empty()))
}

/// The address at which this machine reaches a server that listens at `configured`.
fn console_address(configured: Option<&str>) -> String {
    match configured.and_then(|address| address.trim().rsplit_once(':')) {
        Some(("" | "0.0.0.0", port)) => format!("{}:{port}", Ipv4Addr::LOCALHOST),
        Some(("[::]", port)) => format!("[{}]:{port}", Ipv6Addr::LOCALHOST),
        Some((host, port)) => format!("{host}:{port}"),
        None => DEFAULT_CONSOLE.to_string(),
    }
}

fn is_listening(server: &ServerAddress) -> bool {
    let mut resolved = server.as_str().to_socket_addrs().into_iter().flatten();
    resolved.any(|address| TcpStream::connect_timeout(&address, CONNECT_TIMEOUT).is_ok())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_server_that_listens_everywhere_is_reached_over_loopback() {
        for (configured, reached) in [
            (None, "127.0.0.1:9001"),
            (Some(":9090"), "127.0.0.1:9090"),
            (Some("0.0.0.0:9090"), "127.0.0.1:9090"),
            (Some("[::]:9090"), "[::1]:9090"),
            (Some("10.0.0.1:9090"), "10.0.0.1:9090"),
        ] {
            assert_eq!(console_address(configured), reached);
        }
    }
}
