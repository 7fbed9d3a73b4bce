//! Chooses the API servers for a command: those that the user has given, or else the one that runs on this machine.

use std::net::{IpAddr, Ipv4Addr, Ipv6Addr, SocketAddr, TcpStream, ToSocketAddrs as _};
use std::sync::OnceLock;
use std::time::Duration;

use lode_core::base::address::ServerAddress;

use super::{api_servers, client_key};
use crate::startup::args::{ApiAddress, ClusterArgs};
use crate::startup::container::RunningServer;

/// Where `lode api` and `lode dev` listen by default.
const DEFAULT_API: SocketAddr = SocketAddr::new(IpAddr::V4(Ipv4Addr::LOCALHOST), 7401);

/// Where `lode server` listens for operators by default.
const DEFAULT_CONSOLE: SocketAddr = SocketAddr::new(IpAddr::V4(Ipv4Addr::LOCALHOST), 9001);

/// The environment variables that change the console address. The first one that is set counts.
const CONSOLE_VARIABLES: [&str; 2] = ["LODE_CONSOLE_ADDRESS", "MINIO_CONSOLE_ADDRESS"];

const CONNECT_TIMEOUT: Duration = Duration::from_secs(3);

/// A command creates several clients. They must all use the same store, even if another one starts or stops meanwhile.
static LOCAL_SERVERS: OnceLock<Vec<ChosenServer>> = OnceLock::new();

/// An API server that a command uses.
#[derive(Debug, Clone)]
pub(super) struct ChosenServer {
    pub(super) address: ServerAddress,
    pub(super) source: AddressSource,
    /// Why the user may have meant another store. The command then fails with this message, and sends nothing.
    pub(super) doubt: Option<String>,
}

/// What the program at a default address says about the user's access key.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum KeyCheck {
    Known,
    Unknown,
    /// The store has no catalog, and so no access keys.
    NoCatalog,
    /// There is no access key, or the store has not answered.
    Undecided,
    /// Nothing listens there, or a program that is not Lode.
    NoStore,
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
    if args.servers.is_empty() {
        return LOCAL_SERVERS.get_or_init(|| find_local(args)).clone();
    }
    let given = |server: &ApiAddress| ChosenServer {
        address: server.address.clone(),
        source: if server.is_https { AddressSource::Https } else { AddressSource::Named },
        doubt: None,
    };
    args.servers.iter().map(given).collect()
}

/// Chooses between the default addresses. They belong to different stores, so one must never stand in for the other.
fn find_local(args: &ClusterArgs) -> Vec<ChosenServer> {
    let at = |address: String, source| Some(ChosenServer { address: address.parse().ok()?, source, doubt: None });
    let configured = configured_console();
    let console = at(console_address(configured.as_deref()), AddressSource::Guessed);
    // A console address in the environment shows that the user means `lode server`.
    let api = at(DEFAULT_API.to_string(), AddressSource::Named).filter(|_| configured.is_none() || console.is_none());
    let (api, console) = match (api, console) {
        (Some(api), Some(console)) => (api, console),
        (api, console) => return Vec::from_iter(api.or(console)),
    };
    let is_console_listening = is_listening(&console.address);
    if !is_listening(&api.address) {
        // If neither listens, the error names both.
        return if is_console_listening { vec![console] } else { vec![api, console] };
    }
    // `lode dev` serves most commands whatever their access key, so its success does not show that it was meant.
    let check = |server: &ChosenServer| smol::block_on(api_servers::check_key(server.clone(), args));
    let at_console = if is_console_listening { check(&console) } else { KeyCheck::NoStore };
    let doubt = match (check(&api), at_console) {
        (KeyCheck::Unknown | KeyCheck::NoCatalog, KeyCheck::Known) => return vec![console],
        (KeyCheck::Unknown, KeyCheck::NoStore) => Some(format!(
            "the store at {} does not know the access key from {}, and no `lode server` listens at {}: name your server \
             with --server or LODE_SERVER",
            api.address,
            client_key::describe_source(args),
            console.address
        )),
        (KeyCheck::Known, KeyCheck::Unknown) | (_, KeyCheck::NoStore) => None,
        _ => Some(format!(
            "two stores run on this machine: choose one with --server {} (`lode server`) or --server {} (`lode dev` or \
             `lode api`), or with LODE_SERVER",
            console.address, api.address
        )),
    };
    vec![ChosenServer { doubt, ..api }]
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
