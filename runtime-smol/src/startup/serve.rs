//! Start of a server process: required settings, bus, threads, signals, log.

use std::net::{IpAddr, Ipv4Addr, Ipv6Addr, SocketAddr, TcpListener};
use std::num::NonZeroUsize;
use std::path::PathBuf;
use std::sync::Arc;
use std::thread;

use bytesize::ByteSize;
use lode_smol::base::liveness;
use lode_smol::base::machine::Machine;
use lode_smol::base::shutdown::Shutdown;
use lode_smol::base::workers::Workers;
use lode_smol::bus::{Bus, BusUrl, RabbitBus};
use lode_smol::node::start::StartError;

use super::args::{ListenAddress, LogArgs, PortAddress};
use super::failure::Failure;
use super::{log, open_files, scheduling, signals, unknown_variables};

pub(crate) struct Process {
    /// The threads that serve requests.
    pub(crate) workers: Arc<Workers>,
    pub(crate) shutdown: Shutdown,
}

impl Process {
    /// Prepares this process to run a server. Call it once, after the settings are checked.
    ///
    /// # Errors
    /// If the system refuses threads or signals.
    pub(crate) fn prepare(log: LogArgs, threads: Option<NonZeroUsize>) -> Result<Self, Failure> {
        log::start(log.log_level, log.log_format);
        unknown_variables::warn();
        liveness::exit_on_failure();
        scheduling::let_others_finish();
        open_files::raise_limit();
        let Machine { memory, processors } = Machine::this();
        tracing::debug!(memory = %ByteSize::b(memory), processors, "the default limits are sized for this machine or container");
        let failed =
            |action: &'static str| move |error| Failure::Local { action, path: PathBuf::from("this process"), error };
        let shutdown = signals::watch().map_err(failed("catch the signals of"))?;
        let workers = threads.map_or_else(thread::available_parallelism, Ok).and_then(Workers::start);
        Ok(Self { workers: workers.map_err(failed("start the threads of"))?, shutdown })
    }
}

/// The value of a required setting.
///
/// # Errors
/// If it is missing.
pub(crate) fn required<T>(value: Option<T>, flag: &str, variable: &str, example: &str) -> Result<T, Failure> {
    value.ok_or_else(|| {
        Failure::Usage(format!("{flag} is missing: set it, or the variable {variable}; for example {flag} {example}"))
    })
}

/// The bus at the required URL.
///
/// # Errors
/// If the URL is missing or malformed.
pub(crate) fn rabbit(url: Option<&str>) -> Result<(Arc<dyn Bus>, BusUrl), Failure> {
    let url = required(url, "--bus", "RABBITMQ_SERVER", "amqp://guest:guest@127.0.0.1:5672")?;
    let url: BusUrl = url.parse().map_err(|error| Failure::Usage(format!("--bus: {error}")))?;
    Ok((Arc::new(RabbitBus::new(url.clone())), url))
}

/// The socket address to listen on.
///
/// # Errors
/// If it is missing, or is a name without an address.
pub(crate) fn listen(address: Option<&ListenAddress>, example: &str) -> Result<SocketAddr, Failure> {
    let address = required(address, "--listen", "LISTEN_ADDRESS", example)?;
    let unknown =
        |error| Failure::Start(format!("cannot listen on {address}, because the name cannot be resolved: {error}"));
    address.resolve().map_err(unknown)
}

/// Warns if other machines may reach the address. `option` is the one that keeps them out.
pub(crate) fn warn_if_open(address: SocketAddr, option: &str) {
    if !is_loopback(address.ip()) {
        tracing::warn!(
            %address,
            "there is no access control: anyone who can reach this address can read, write and delete every object; \
             use {option} or a firewall to keep others out"
        );
    }
}

/// Warns of rates so low that their unit was probably forgotten. Zero means "no limit" only for the scrub.
pub(crate) fn warn_of_low_rates(repair: Option<ByteSize>, scrub: Option<ByteSize>) {
    for (option, rate) in [("--repair-rate", repair), ("--scrub-rate", scrub.filter(|rate| rate.as_u64() > 0))] {
        if let Some(bytes @ ..=10_000) = rate.map(|rate| rate.as_u64()) {
            tracing::warn!(
                "{option} is only {bytes} bytes a second, so a gigabyte takes more than a day: add a unit, as in 50MiB, or \
                 leave the option out"
            );
        }
    }
}

/// Explains with the names of flags why a server did not start.
pub(crate) fn start_failed(error: StartError) -> Failure {
    match error {
        StartError::Config(_) | StartError::NotReachable { .. } => Failure::Usage(error.to_string()),
        StartError::Listen { .. } | StartError::Store(_) | StartError::SameDisk { .. } => {
            Failure::Start(error.to_string())
        }
    }
}

pub(crate) fn is_loopback(address: IpAddr) -> bool {
    address.to_canonical().is_loopback()
}

/// The socket address for the value of this option.
///
/// # Errors
/// If its host has no address.
pub(crate) fn resolve(address: &PortAddress, option: &str) -> Result<SocketAddr, Failure> {
    match address {
        PortAddress::Everywhere(port) if has_dual_stack() => Ok((Ipv6Addr::UNSPECIFIED, *port).into()),
        PortAddress::Everywhere(port) => Ok((Ipv4Addr::UNSPECIFIED, *port).into()),
        PortAddress::At(address) => address.resolve().map_err(|_| {
            Failure::Usage(format!(
                "the host in {option} {address} is unknown: leave it out, or use an address of this machine"
            ))
        }),
    }
}

/// Whether one socket serves IPv4 and IPv6. Health checks often ask `localhost`, which may be either.
fn has_dual_stack() -> bool {
    let socket = TcpListener::bind((Ipv6Addr::UNSPECIFIED, 0));
    socket.is_ok_and(|socket| rustix::net::sockopt::ipv6_v6only(&socket) == Ok(false))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_missing_setting_is_named_with_its_variable() {
        let told = rabbit(None).err().map(|failure| failure.to_string()).unwrap_or_default();
        assert!(told.contains("--bus") && told.contains("RABBITMQ_SERVER"), "{told}");
    }

    #[test]
    fn a_malformed_url_is_refused_without_its_password() {
        let told = rabbit(Some("amqp://u:s3cret@:5672")).err().map(|failure| failure.to_string()).unwrap_or_default();
        assert!(told.contains("--bus") && !told.contains("s3cret"), "{told}");
    }

    #[test]
    fn only_loopback_is_closed_to_others() {
        for (address, closed) in [
            ("127.0.0.1", true),
            ("127.29.1.1", true),
            ("::1", true),
            ("::ffff:127.0.0.1", true),
            ("0.0.0.0", false),
            ("10.0.0.1", false),
            ("::", false),
        ] {
            assert_eq!(is_loopback(address.parse().unwrap()), closed, "{address}");
        }
    }
}
