//! Runs `lode dev`: two API servers and six data servers in one process.

use std::net::SocketAddr;
use std::path::Path;
use std::time::{Duration, Instant};

use crate::base::claim::Claim;
use crate::base::process::Process;
use crate::base::wait;
use crate::lode;

/// A running `lode dev`.
#[derive(Debug)]
pub struct Dev {
    pub process: Process,
    pub apis: Vec<SocketAddr>,
    pub datas: Vec<SocketAddr>,
    /// The time from the start of the process until it printed `ready`.
    pub ready_after: Duration,
}

impl Dev {
    /// Starts `lode dev` with default settings except for the ports, and waits until it prints `ready`.
    #[must_use]
    pub fn start(claim: &Claim, root: &Path, logs: &Path) -> Self {
        Self::start_with(claim, root, logs, &[])
    }

    /// Like [`Dev::start`], with more arguments.
    #[must_use]
    pub fn start_with(claim: &Claim, root: &Path, logs: &Path, more: &[&str]) -> Self {
        let before = says_ready(logs);
        Self::start_until(claim, root, logs, more, |_| says_ready(logs) > before)
    }

    /// Like [`Dev::start_with`], but waits for `is_up` in place of `ready`.
    ///
    /// # Panics
    /// If the process exits, or takes too long.
    #[must_use]
    pub fn start_until(
        claim: &Claim,
        root: &Path,
        logs: &Path,
        more: &[&str],
        is_up: impl Fn(&Process) -> bool,
    ) -> Self {
        let base = claim.dev_port_base();
        let mut command = lode::command();
        command.args(["dev", "--port-base", &base.to_string(), "--root"]).arg(root).args(more);
        let started = Instant::now();
        let process = Process::start("dev", &command, logs);
        wait::until_true(wait::LIMIT, "`lode dev` is up", || {
            assert!(process.is_alive(), "it ended while starting: {}{}", process.stdout(), process.stderr());
            is_up(&process)
        });
        let ready_after = started.elapsed();
        let addresses =
            |first: u16, count: u16| (0..count).map(|n| SocketAddr::from(([127, 0, 0, 1], first + n))).collect();
        Self { process, apis: addresses(base + 1, 2), datas: addresses(base + 101, 6), ready_after }
    }
}

/// How often `ready` was printed so far. The output of a restarted process is appended to the same file.
fn says_ready(logs: &Path) -> usize {
    let text = std::fs::read_to_string(logs.join("dev.out")).unwrap_or_default();
    text.lines().filter(|line| line.trim() == "ready").count()
}
