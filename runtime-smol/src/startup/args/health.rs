//! Arguments of `lode health`.

use std::net::{Ipv4Addr, Ipv6Addr, SocketAddr};

use clap::Args;
use lode_core::base::address::ServerAddress;

use super::all_in_one::PortAddress;
use super::values::server_address;
use crate::startup::container::RunningServer;
use crate::startup::duration::HumanDuration;
use crate::startup::failure::Failure;

const OF_MINIO: &str = "MINIO_ADDRESS";

/// Check whether the server on this machine is healthy
///
/// The exit status is 0 if the server is serving clients, and 1 otherwise. A full store counts as healthy, because clients must
/// reach it to read and to delete. This is the health check of the container images. It needs no access key. If the server
/// requires HTTPS, the command uses it and accepts any certificate, because it sends no secret.
#[derive(Debug, Args)]
pub(crate) struct HealthArgs {
    /// Address at which the server listens for S3 clients [default: that of the server in this container, MINIO_ADDRESS, or :9000]
    #[arg(long, value_name = "[HOST]:PORT", env = "LODE_ADDRESS", value_parser = to_call)]
    address: Option<ServerAddress>,

    /// Also fail if the server cannot store objects
    #[arg(long)]
    pub(crate) writes: bool,

    /// How long to wait for a response
    #[arg(long, value_name = "TIME", default_value = "5s")]
    pub(crate) timeout: HumanDuration,
}

impl HealthArgs {
    /// The address to call: where `lode server` listens with the same option and environment.
    pub(crate) fn address(&self) -> Result<ServerAddress, Failure> {
        if let Some(address) = &self.address {
            return Ok(address.clone());
        }
        let of_minio = std::env::var(OF_MINIO).ok().filter(|text| !text.is_empty());
        let running = RunningServer::of_container().map(|server| server.s3.to_string());
        to_call(running.or(of_minio).as_deref().unwrap_or(":9000"))
            .map_err(|why| Failure::Usage(format!("{OF_MINIO} is invalid: {why}")))
    }
}

/// The address at which this machine reaches a server that listens on `text`.
fn to_call(text: &str) -> Result<ServerAddress, String> {
    let on_loopback = |port| format!("{}:{port}", Ipv4Addr::LOCALHOST);
    server_address(&match (text.parse()?, text.trim().parse()) {
        (PortAddress::Everywhere(port), _) => on_loopback(port),
        (PortAddress::At(_), Ok(SocketAddr::V4(all))) if all.ip().is_unspecified() => on_loopback(all.port()),
        (PortAddress::At(_), Ok(SocketAddr::V6(all))) if all.ip().is_unspecified() => {
            format!("[{}]:{}", Ipv6Addr::LOCALHOST, all.port())
        }
        (PortAddress::At(address), _) => address.to_string(),
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_server_on_every_interface_is_called_on_loopback() {
        for (listens, called) in [
            (":9000", "127.0.0.1:9000"),
            ("9000", "127.0.0.1:9000"),
            ("0.0.0.0:80", "127.0.0.1:80"),
            ("[::]:80", "[::1]:80"),
            ("10.0.0.1:80", "10.0.0.1:80"),
            ("lode:9000", "lode:9000"),
        ] {
            assert_eq!(to_call(listens).unwrap().as_str(), called);
        }
        assert!(to_call(":http").is_err());
    }
}
