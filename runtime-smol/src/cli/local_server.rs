//! Finds the API server on this machine, for commands that are given none.

use std::net::{IpAddr, Ipv4Addr, Ipv6Addr, SocketAddr, TcpStream, ToSocketAddrs as _};
use std::time::Duration;

use lode_core::base::address::ServerAddress;

use crate::startup::args::{ApiAddress, ClusterArgs};
use crate::startup::container::RunningServer;

/// Where `lode api` and `lode dev` listen by default.
const API: SocketAddr = SocketAddr::new(IpAddr::V4(Ipv4Addr::LOCALHOST), 7401);

/// Where `lode server` listens for operators by default.
const CONSOLE: SocketAddr = SocketAddr::new(IpAddr::V4(Ipv4Addr::LOCALHOST), 9001);

/// The variables that move it. The first one that is set counts.
const CONSOLE_VARIABLES: [&str; 2] = ["LODE_CONSOLE_ADDRESS", "MINIO_CONSOLE_ADDRESS"];

/// Longest time to connect to this machine.
const TIMEOUT: Duration = Duration::from_secs(3);

/// A server that a command uses.
#[derive(Debug)]
pub(super) struct Chosen {
    pub(super) address: ServerAddress,
    pub(super) way: Way,
}

/// How a command has come to a server.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Way {
    /// By `HOST:PORT`, or because `lode api` listens there by default.
    Named,
    /// By `https://HOST:PORT`.
    Https,
    /// `lode server` would listen there, but so may another program.
    Guessed,
}

/// The servers that were given, or else the one on this machine.
pub(super) fn choose(args: &ClusterArgs) -> Vec<Chosen> {
    if !args.servers.is_empty() {
        let given = |server: &ApiAddress| Chosen {
            address: server.address.clone(),
            way: if server.is_https { Way::Https } else { Way::Named },
        };
        return args.servers.iter().map(given).collect();
    }
    let set = CONSOLE_VARIABLES.iter().find_map(|name| std::env::var(name).ok().filter(|value| !value.is_empty()));
    let set = RunningServer::of_container().map(|server| server.console.to_string()).or(set);
    let places = [(API.to_string(), Way::Named), (console(set.as_deref()), Way::Guessed)];
    let mut places: Vec<_> =
        places.into_iter().filter_map(|(address, way)| Some(Chosen { address: address.parse().ok()?, way })).collect();
    // These are different stores, so one must not stand in when the other fails. If none listens, the error names both.
    match places.iter().position(|place| listens(&place.address)) {
        Some(found) => vec![places.swap_remove(found)],
        None => places,
    }
}

/// The address at which this machine reaches a server that listens at `set`.
fn console(set: Option<&str>) -> String {
    match set.map(str::trim).and_then(|set| set.rsplit_once(':')) {
        Some(("" | "0.0.0.0", port)) => format!("{}:{port}", Ipv4Addr::LOCALHOST),
        Some(("[::]", port)) => format!("[{}]:{port}", Ipv6Addr::LOCALHOST),
        Some((host, port)) => format!("{host}:{port}"),
        None => CONSOLE.to_string(),
    }
}

fn listens(server: &ServerAddress) -> bool {
    let mut found = server.as_str().to_socket_addrs().into_iter().flatten();
    found.any(|address| TcpStream::connect_timeout(&address, TIMEOUT).is_ok())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_server_that_listens_everywhere_is_reached_over_loopback() {
        for (set, reached) in [
            (None, "127.0.0.1:9001"),
            (Some(":9090"), "127.0.0.1:9090"),
            (Some("0.0.0.0:9090"), "127.0.0.1:9090"),
            (Some("[::]:9090"), "[::1]:9090"),
            (Some("10.0.0.1:9090"), "10.0.0.1:9090"),
        ] {
            assert_eq!(console(set), reached);
        }
    }
}
