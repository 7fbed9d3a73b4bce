//! The ports of `lode server`. They are taken first, so that a start that cannot have them changes nothing.

use std::io::ErrorKind;
use std::thread;
use std::time::Duration;

use async_io::Timer;
use futures::future::join;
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
}

impl Ports {
    /// # Errors
    /// If one of them cannot be had.
    pub(super) fn reserve(settings: &Settings) -> Result<Self, Failure> {
        let reserve =
            |address, option| ReservedPort::bind(resolve(address, option)?).map_err(|error| explain(error, option));
        let s3 = reserve(&settings.address, "--address")?;
        let usual = PortAddress::Everywhere(CONSOLE_PORT + u16::from(s3.address().port() == CONSOLE_PORT));
        let console = settings.console_address.as_ref().unwrap_or(&usual);
        if resolve(console, "--console-address")? == s3.address() {
            return Err(Failure::Usage("--address and --console-address are the same: give them two ports".to_owned()));
        }
        Ok(Self { s3, console: reserve(console, "--console-address")? })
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

/// Says what to do about an address that cannot be used.
pub(super) fn explain(error: StartError, option: &str) -> Failure {
    let StartError::Listen { address, error: cause } = &error else { return start_failed(error) };
    let (host, port, kind) = (address.ip(), address.port(), cause.kind());
    Failure::Start(if kind == ErrorKind::AddrInUse {
        format!("port {port} is in use: stop the program that uses it, or choose another port with {option} :PORT")
    } else if kind == ErrorKind::AddrNotAvailable {
        format!("{host} is not an address of this machine: give one that is, or write {option} :{port} for all of them")
    } else if kind == ErrorKind::PermissionDenied {
        format!("this user may not listen on port {port}: choose one from 1024 on with {option} :PORT")
    } else {
        format!("{error}: choose another address with {option}")
    })
}
