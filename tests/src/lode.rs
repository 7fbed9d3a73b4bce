//! Runs the program `lode`: finds the binary, and manages a server process that can be killed and restarted.

use std::net::SocketAddr;
use std::path::{Path, PathBuf};
use std::process::{Command, Output};
use std::time::Duration;

use crate::base::process::Process;
use crate::base::scratch::target_folder;
use crate::base::wait;
use crate::http::{self, Reply, Request};

/// A server that stops may still derive the key for its copy of the settings. That takes long on a busy machine.
const STOP_LIMIT: Duration = Duration::from_secs(90);

/// The variable that lets `lode api` and `lode data` start without keys, and its value.
pub const ALLOW_UNAUTHENTICATED: (&str, &str) = ("LODE_ALLOW_UNAUTHENTICATED", "on");

/// The path of the binary: `LODE_BIN` if it is set, else the one that cargo built next to the running test.
///
/// # Panics
/// If it does not exist.
#[must_use]
pub fn binary() -> PathBuf {
    if let Some(path) = std::env::var_os("LODE_BIN") {
        return PathBuf::from(path);
    }
    let profile = if cfg!(debug_assertions) { "debug" } else { "release" };
    let path = target_folder().join(profile).join("lode");
    let option = if cfg!(debug_assertions) { "" } else { " --release" };
    assert!(path.exists(), "{} is missing: run tests/run, or: cargo build{option} --bin lode", path.display());
    path
}

/// Whether the binary is an optimized build, so that its performance can be judged.
#[must_use]
pub fn is_release() -> bool {
    binary().components().any(|part| part.as_os_str() == "release" || part.as_os_str() == "dist")
}

/// Runs `lode` with these arguments until it exits. The server settings are removed from its environment.
///
/// # Panics
/// If it cannot be run.
#[must_use]
pub fn run(arguments: &[&str]) -> Output {
    let output = command().args(arguments).output();
    output.unwrap_or_else(|error| panic!("cannot run {}: {error}", binary().display()))
}

/// Lets API servers use this empty catalog beside the objects of another one, as soon as one of them has created it.
///
/// # Panics
/// If that takes too long.
pub fn start_afresh(catalog: &str) {
    let succeeds = || run(&["catalog", "start-afresh", "--catalog", catalog]).status.success();
    wait::until_true(wait::LIMIT, "the empty catalog is started afresh", succeeds);
}

/// A command that runs `lode` without the settings and keys that the user may have exported.
#[must_use]
pub fn command() -> Command {
    let mut command = Command::new(binary());
    let prefixes = ["LODE_", "MINIO_", "AWS_", "LISTEN_ADDRESS", "RABBITMQ_SERVER", "STORAGE_ROOT"];
    for (name, _) in std::env::vars_os() {
        if prefixes.iter().any(|prefix| name.to_string_lossy().starts_with(prefix)) {
            command.env_remove(name);
        }
    }
    command
}

/// The sum of the series in `/metrics` that begin with `prefix`. They must be whole numbers.
///
/// # Panics
/// If the server does not answer, or a value is no whole number.
#[track_caller]
#[must_use]
pub fn metric(server: SocketAddr, prefix: &str) -> u64 {
    let metrics = http::get(server, "/metrics").expect(200).text();
    let value = |line: &str| line.rsplit(' ').next().and_then(|value| value.parse::<u64>().ok()).expect("a count");
    metrics.lines().filter(|line| line.starts_with(prefix)).map(value).sum()
}

/// The arguments of a data server with this directory.
pub(crate) fn with_root(root: &Path, more: &[String]) -> Vec<String> {
    [&["--root".to_owned(), root.display().to_string()], more].concat()
}

/// A server that is running, or that can be restarted with the same settings after it was killed or stopped.
#[derive(Debug)]
pub struct Server {
    /// The address on which the server listens.
    pub address: SocketAddr,
    name: String,
    arguments: Vec<String>,
    access: Access,
    logs: PathBuf,
    process: Option<Process>,
}

/// Whether a separate server may start without its keys.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Access {
    /// As without any option.
    Default,
    /// With [`ALLOW_UNAUTHENTICATED`], for tests that are about something else.
    Open,
}

impl Server {
    /// Starts an API server that needs no access key. `more` must include its catalog.
    #[must_use]
    pub fn api(address: SocketAddr, bus: &str, logs: &Path, more: &[String]) -> Self {
        Self::start("api", address, bus, logs, more, Access::Open)
    }

    /// Starts a data server that stores its objects in `root`, and needs no cluster key unless `more` has one.
    #[must_use]
    pub fn data(address: SocketAddr, bus: &str, root: &Path, logs: &Path, more: &[String]) -> Self {
        Self::start("data", address, bus, logs, &with_root(root, more), Access::Open)
    }

    /// Starts `lode api` or `lode data`, depending on `role`.
    pub(crate) fn start(
        role: &str,
        address: SocketAddr,
        bus: &str,
        logs: &Path,
        more: &[String],
        access: Access,
    ) -> Self {
        let name = format!("{role}-{}", address.ip());
        let mut arguments = vec![role.into(), "--listen".into(), address.to_string(), "--bus".into(), bus.into()];
        arguments.extend_from_slice(more);
        let mut server = Self { address, name, arguments, access, logs: logs.to_owned(), process: None };
        server.start_again();
        server
    }

    /// Sets an option for the next start. It replaces the value that the option had, if any.
    pub fn set_option(&mut self, option: &str, value: &str) {
        let known = self.arguments.iter().position(|argument| argument == option);
        match known.and_then(|at| self.arguments.get_mut(at + 1)) {
            Some(old) => value.clone_into(old),
            None => self.arguments.extend([option.to_owned(), value.to_owned()]),
        }
    }

    /// Starts the server after it was killed or stopped.
    pub fn start_again(&mut self) {
        let mut command = command();
        command.args(&self.arguments).args(["--log-format", "json"]);
        if self.access == Access::Open {
            command.envs([ALLOW_UNAUTHENTICATED]);
        }
        self.process = Some(Process::start(&self.name, &command, &self.logs));
    }

    /// Kills the server abruptly, as in a power cut.
    pub fn kill(&mut self) {
        self.process.take().expect("it runs").kill();
    }

    /// Asks the server to stop, and checks that it exits with status 0.
    ///
    /// # Panics
    /// If it does not.
    #[track_caller]
    pub fn stop(&mut self) {
        let mut process = self.process.take().expect("it runs");
        let status = process.terminate(STOP_LIMIT);
        assert_eq!(status.code(), Some(0), "{} ended with {status} after SIGTERM: {}", self.name, process.stderr());
    }

    /// The process of the server.
    ///
    /// # Panics
    /// If the server was killed or stopped.
    pub const fn process(&mut self) -> &mut Process {
        self.process.as_mut().expect("it runs")
    }

    /// Whether the server is running.
    #[must_use]
    pub fn is_alive(&self) -> bool {
        self.process.as_ref().is_some_and(Process::is_alive)
    }

    /// Everything that the server has logged since its first start. Empty if it was killed or stopped.
    #[must_use]
    pub fn log(&self) -> String {
        self.process.as_ref().map(|process| process.stdout() + &process.stderr()).unwrap_or_default()
    }

    /// Reads a metric; see [`metric`].
    #[track_caller]
    #[must_use]
    pub fn metric(&self, prefix: &str) -> u64 {
        metric(self.address, prefix)
    }

    /// Sends a GET; see [`http::get`].
    #[track_caller]
    #[must_use]
    pub fn get(&self, target: &str) -> Reply {
        http::get(self.address, target)
    }

    /// Sends a PUT; see [`http::put`].
    #[track_caller]
    #[must_use]
    pub fn put(&self, target: &str, body: &[u8]) -> Reply {
        http::put(self.address, target, body)
    }

    /// Sends a request without a body, with any method.
    ///
    /// # Panics
    /// If there is no complete reply.
    #[track_caller]
    #[must_use]
    pub fn send(&self, method: &str, target: &str) -> Reply {
        let reply = http::request(self.address, &Request { method, target, ..Request::default() });
        reply.unwrap_or_else(|failure| panic!("{method} {target} to {}: {failure}", self.address))
    }
}
