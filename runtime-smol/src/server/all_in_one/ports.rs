//! Reserves the ports of `lode server`. That comes first, so that a start which cannot have its ports changes nothing.

use std::io::ErrorKind;
use std::net::Ipv4Addr;
use std::sync::{Arc, Mutex, PoisonError};
use std::thread;
use std::time::Duration;

use async_io::Timer;
use futures::future::{join, join3};
use lode_core::routes::console::ConsolePlace;
use lode_smol::base::shutdown::Shutdown;
use lode_smol::node::start::{ReservedPort, StartError};
use smol::future::or;

use super::settings::Settings;
use super::waiting::{Absence, Audience};
use crate::startup::args::PortAddress;
use crate::startup::failure::Failure;
use crate::startup::serve::{resolve, start_failed};

const CONSOLE_PORT: u16 = 9001;

/// Early clients wait this long, because set-up scripts take a live server for a ready one and do not try again. Then they are
/// told to come back later: Kubernetes kills a server that has not answered for 30 s.
const EARLY_CLIENTS_WAIT: Duration = Duration::from_secs(15);

const STARTING: &str = "The server is opening its disks or recovering its catalog. Its log shows the progress.";

pub(super) struct Ports {
    pub(super) s3: ReservedPort,
    pub(super) console: ReservedPort,
    pub(super) website: Option<ReservedPort>,
}

/// What clients are told while the server starts. They have not signed in.
#[derive(Clone)]
pub(super) struct StartStatus(Arc<Mutex<String>>);

impl StartStatus {
    pub(super) fn set(&self, text: String) {
        *self.0.lock().unwrap_or_else(PoisonError::into_inner) = text;
    }

    fn reader(&self) -> impl Fn() -> String + use<> {
        let text = Arc::clone(&self.0);
        move || text.lock().unwrap_or_else(PoisonError::into_inner).clone()
    }
}

impl Ports {
    /// Reserves ports that are announced to nobody, and that only this machine can reach.
    ///
    /// # Errors
    /// If the machine has no loopback interface.
    pub(super) fn reserve_private() -> Result<Self, Failure> {
        let reserve = || ReservedPort::bind((Ipv4Addr::LOCALHOST, 0).into()).map_err(start_failed);
        Ok(Self { s3: reserve()?, console: reserve()?, website: None })
    }

    /// # Errors
    /// If a port cannot be bound, or two options have the same address.
    pub(super) fn reserve(settings: &Settings) -> Result<Self, Failure> {
        let reserve = |address, option| {
            ReservedPort::bind(resolve(address, option)?).map_err(|error| explain_listen_error(error, option))
        };
        let s3 = reserve(&settings.address, "--address")?;
        let console = match &settings.console_address {
            Some(address) if resolve(address, "--console-address")? == s3.address() => {
                return Err(Failure::Usage(
                    "--address and --console-address are the same: give them two ports".to_owned(),
                ));
            }
            Some(address) => reserve(address, "--console-address")?,
            None if s3.address().port() == CONSOLE_PORT => reserve_default_console(CONSOLE_PORT + 1)?,
            None => reserve_default_console(CONSOLE_PORT)?,
        };
        let website = settings.website_address.as_ref();
        if let Some(website) = website
            && [s3.address(), console.address()].contains(&resolve(website, "--website-address")?)
        {
            return Err(Failure::Usage(
                "--website-address is the same as the S3 or console address: give it a port of its own".to_owned(),
            ));
        }
        let website = website.map(|address| reserve(address, "--website-address")).transpose()?;
        Ok(Self { s3, console, website })
    }

    /// Returns where to redirect a browser that opens the S3 address, or `None` for no redirect.
    pub(super) fn console_place(&self, settings: &Settings) -> Option<ConsolePlace> {
        if !settings.redirects_browsers {
            return None;
        }
        if settings.console_url.is_some() {
            return settings.console_url.clone();
        }
        let console = self.console.address();
        // A console on another interface is not meant for these browsers.
        let is_on_same_interface = console.ip().is_unspecified() || console.ip() == self.s3.address().ip();
        is_on_same_interface
            .then_some(ConsolePlace::Port { port: console.port(), has_tls: settings.console_tls.is_some() })
    }

    /// Does the work, and tells clients to come back later if it takes long. Otherwise a supervisor would kill a server that is
    /// recovering its catalog, or adopting MinIO's data.
    pub(super) fn while_starting<T>(&self, settings: &Settings, work: impl FnOnce(&StartStatus) -> T) -> T {
        let status = StartStatus(Arc::new(Mutex::new(STARTING.to_owned())));
        let (finish, finished) = Shutdown::new();
        let serve_unavailable = async {
            Timer::after(EARLY_CLIENTS_WAIT).await;
            let s3 = self.s3.serve_status(status.reader(), settings.tls.clone());
            join(s3, self.console.serve_status(status.reader(), settings.console_tls.clone())).await;
        };
        thread::scope(|scope| {
            scope.spawn(|| smol::block_on(or(finished.requested(), serve_unavailable)));
            let done = work(&status);
            finish.request();
            done
        })
    }

    /// Answers all requests with 503 while the server waits for these disks. This never returns.
    pub(super) async fn serve_absence(&self, settings: &Settings, absence: &Absence) {
        let tell_clients = async |port: &ReservedPort| {
            let reason = absence.for_clients();
            port.serve_status(move || reason.clone(), settings.tls.clone()).await;
        };
        let on_website = async {
            if let Some(port) = &self.website {
                tell_clients(port).await;
            }
        };
        let on_console = self.console.serve_notices(
            absence.notice(Audience::Local),
            absence.notice(Audience::Anybody),
            settings.console_tls.clone(),
        );
        join3(tell_clients(&self.s3), on_website, on_console).await;
        std::future::pending().await
    }
}

/// Reserves this port, or any free one if it is in use. MinIO's console takes any free port, so the command lines of two
/// instances often differ only in `--address`.
fn reserve_default_console(port: u16) -> Result<ReservedPort, Failure> {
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
    reserved.map_err(|error| explain_listen_error(error, OPTION))
}

/// Says what to do about an address that cannot be used.
pub(super) fn explain_listen_error(error: StartError, option: &str) -> Failure {
    let StartError::Listen { address, error: cause } = &error else { return start_failed(error) };
    let host = address.ip();
    let port = address.port();
    let kind = cause.kind();
    let may_be_other_console = option == "--address" && matches!(port, 9001 | 9002);
    Failure::Start(if kind == ErrorKind::AddrInUse && may_be_other_console {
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
