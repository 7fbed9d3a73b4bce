//! SIGTERM and SIGINT: the first signal stops a server cleanly, the second stops it at once. SIGHUP has certificates read again.

use std::io::{self, IsTerminal as _};
use std::sync::mpsc;
use std::time::Duration;
use std::{process, thread};

use async_signal::{Signal, Signals};
use futures::StreamExt as _;
use futures::executor::block_on;
use lode_smol::base::shutdown::{Shutdown, ShutdownTrigger};
use rustix::event::{PollFd, PollFlags, Timespec, poll};

/// A log that takes no line for this long is a pipe that nobody reads. A clean stop would wait for it.
const LOG_LIMIT: Duration = Duration::from_secs(5);

/// Starts to watch for signals.
///
/// # Errors
/// If the system refuses.
pub(crate) fn watch() -> io::Result<Shutdown> {
    let (trigger, shutdown) = Shutdown::new();
    let signals = Signals::new([Signal::Term, Signal::Int, Signal::Hup])?;
    // A thread of its own, so that the second signal is heard even if all others are stuck.
    thread::Builder::new().name("lode-signals".to_owned()).spawn(move || block_on(hear(signals, &trigger)))?;
    Ok(shutdown)
}

async fn hear(mut signals: Signals, trigger: &ShutdownTrigger) {
    let had_terminal = io::stderr().is_terminal();
    let mut asked = false;
    while let Some(Ok(signal)) = signals.next().await {
        // A server whose terminal was closed stops, as other programs do.
        if signal == Signal::Hup && (asked || had_terminal == io::stderr().is_terminal()) {
            lode_smol::tls::read_again();
            log(signal, "certificates are read again for new connections");
        } else if std::mem::replace(&mut asked, true) {
            log(signal, "second signal: stopping at once");
            process::exit(status_after(signal));
        } else if log(signal, "stopping; a second signal stops at once") {
            trigger.request();
            let _or_else_a_second_signal_helps = thread::Builder::new().spawn(move || end_if_log_is_stuck(signal));
        } else {
            process::exit(status_after(signal));
        }
    }
}

/// A pipe may still have had room for the first line.
fn end_if_log_is_stuck(signal: Signal) {
    let (log, limit) = (io::stderr(), Timespec::try_from(LOG_LIMIT).ok());
    while poll(&mut [PollFd::new(&log, PollFlags::OUT)], limit.as_ref()) != Ok(0) {
        thread::sleep(Duration::from_secs(1));
    }
    process::exit(status_after(signal));
}

/// Returns false if the log is stuck.
fn log(signal: Signal, message: &'static str) -> bool {
    let name = [(Signal::Int, "SIGINT"), (Signal::Hup, "SIGHUP")].into_iter().find(|(known, _)| *known == signal);
    let (done, written) = mpsc::channel::<()>();
    let _then_nothing_is_logged = thread::Builder::new().spawn(move || {
        tracing::info!(signal = name.map_or("SIGTERM", |(_, name)| name), "{message}");
        drop(done);
    });
    written.recv_timeout(LOG_LIMIT) != Err(mpsc::RecvTimeoutError::Timeout)
}

/// The status that a shell reports for a process killed by the signal.
fn status_after(signal: Signal) -> i32 {
    128 + signal as i32
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_status_is_the_shells() {
        assert_eq!((status_after(Signal::Int), status_after(Signal::Term)), (130, 143));
    }
}
