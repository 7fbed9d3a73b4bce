//! The ports of `lode server`. They are taken first, so that a start that cannot have them changes nothing.

use std::io::ErrorKind;
use std::thread;
use std::time::Duration;

use async_io::Timer;
use futures::future::join;
use lode_core::routes::console::ConsolePlace;
use lode_smol::base::shutdown::Shutdown;
use lode_smol::node::start::{ReservedPort, StartError};
use smol::future::or;

use super::settings::Settings;
use crate::startup::args::PortAddress;
use crate::startup::failure::Failure;
use crate::startup::serve::{resolve, start_failed};

const CONSOLE_PORT: u16 = 9001;

/// Early clients wait this long, because set-up scripts take a live server for a ready one and do not try again. Then they are
/// told to come back later: Kubernetes kills a server that has not answered for 30 s.
const TIMEOUT: Duration = Duration::from_secs(15);

const STARTING: &str = "The server is opening its disks or recovering its catalog. Its log shows the progress.";

pub(super) struct Ports {
    pub(super) s3: ReservedPort,
    pub(super) console: ReservedPort,
    pub(super) website: Option<ReservedPort>,
}

impl Ports {
    /// # Errors
    /// If one of them cannot be had.
    pub(super) fn reserve(settings: &Settings) -> Result<Self, Failure> {
        let reserve =
            |address, option| ReservedPort::bind(resolve(address, option)?).map_err(|error| explain(error, option));
        let s3 = reserve(&settings.address, "--address")?;
        let console = match &settings.console_address {
            Some(address) if resolve(address, "--console-address")? == s3.address() => {
                return Err(Failure::Usage(
                    "--address and --console-address are the same: give them two ports".to_owned(),
                ));
            }
            Some(address) => reserve(address, "--console-address")?,
            None => usual_console(CONSOLE_PORT + u16::from(s3.address().port() == CONSOLE_PORT))?,
        };
        let website = settings.website_address.as_ref();
        if let Some(website) = website
            && [s3.address(), console.address()].contains(&resolve(website, "--website-address")?)
        {
            return Err(Failure::Usage(
                "--website-address is the same as the S3 or console address: give it a port of its own".to_owned(),
            ));
        }
        Ok(Self { s3, console, website: website.map(|address| reserve(address, "--website-address")).transpose()? })
    }

    /// Where a browser at the address of S3 is led.
    pub(super) fn console_place(&self, settings: &Settings) -> Option<ConsolePlace> {
        let (console, has_tls) = (self.console.address(), settings.console_tls.is_some());
        // A console on another interface is not meant for these browsers.
        let is_beside = console.ip().is_unspecified() || console.ip() == self.s3.address().ip();
        let beside = is_beside.then_some(ConsolePlace::Port { port: console.port(), has_tls });
        settings.console_url.clone().or(beside).filter(|_| settings.leads_browsers)
    }

    /// Does the work, and answers clients if it takes long. Otherwise a supervisor would kill a server that recovers.
    pub(super) fn while_starting<T>(&self, settings: &Settings, work: impl FnOnce() -> T) -> T {
        let (finish, finished) = Shutdown::new();
        let serve_unavailable = async {
            Timer::after(TIMEOUT).await;
            let s3 = self.s3.serve_unavailable(STARTING, settings.tls.clone());
            join(s3, self.console.serve_unavailable(STARTING, settings.console_tls.clone())).await;
        };
        thread::scope(|scope| {
            scope.spawn(|| smol::block_on(or(finished.requested(), serve_unavailable)));
            let done = work();
            finish.request();
            done
        })
    }
}

/// This port, or else any: MinIO takes any, so two instances often differ only in `--address`.
fn usual_console(port: u16) -> Result<ReservedPort, Failure> {
    const OPTION: &str = "--console-address";
    let bind = |port| resolve(&PortAddress::Everywhere(port), OPTION).map(ReservedPort::bind);
    let reserved = match bind(port)? {
        Err(StartError::Listen { error, .. }) if error.kind() == ErrorKind::AddrInUse => bind(0)?.inspect(|other| {
            tracing::warn!(
                "port {port} is in use, so the console has port {0} until the next start, and commands need --server \
                 localhost:{0}: choose a port with {OPTION} :PORT",
                other.address().port()
            );
        }),
        reserved => reserved,
    };
    reserved.map_err(|error| explain(error, OPTION))
}

/// Says what to do about an address that cannot be used.
pub(super) fn explain(error: StartError, option: &str) -> Failure {
    let StartError::Listen { address, error: cause } = &error else { return start_failed(error) };
    let (host, port, kind) = (address.ip(), address.port(), cause.kind());
    Failure::Start(if kind == ErrorKind::AddrInUse && option == "--address" && matches!(port, 9001 | 9002) {
        format!(
            "port {port} is in use, perhaps by the console of another `lode server`: move that with --console-address :PORT, or \
             choose another port with {option} :PORT"
        )
    } else if kind == ErrorKind::AddrInUse {
        format!("port {port} is in use: stop the program that uses it, or choose another port with {option} :PORT")
    } else if kind == ErrorKind::AddrNotAvailable {
        format!("{host} is not an address of this machine: give one that is, or write {option} :{port} for all of them")
    } else if kind == ErrorKind::PermissionDenied {
        format!("this user may not listen on port {port}: choose port 1024 or higher with {option} :PORT")
    } else {
        format!("{error}: choose another address with {option}")
    })
}
