//! Runs `lode server` on addresses of its own.

use std::ffi::OsString;
use std::net::SocketAddr;
use std::path::PathBuf;
use std::process::{Command, Output};
use std::time::Duration;

use crate::base::claim::Claim;
use crate::base::process::Process;
use crate::base::scratch::Scratch;
use crate::base::wait;
use crate::disks::folder;
use crate::peers::curl::Curl;
use crate::peers::python;
use crate::{lode, s3};

/// The time limit for a start or a stop.
pub const LIMIT: Duration = Duration::from_secs(90);

/// A store on one machine. Its fields apply to the next start.
#[derive(Debug)]
pub struct OneMachine {
    // First, so that it is killed before its folders are removed.
    process: Option<Process>,
    pub s3: SocketAddr,
    pub console: SocketAddr,
    pub folders: Vec<PathBuf>,
    pub options: Vec<OsString>,
    /// By default the root key.
    pub variables: Vec<(String, String)>,
    /// The id and the secret that requests are sent with.
    pub key: (String, String),
    pub scratch: Scratch,
    starts: usize,
    claim: Claim,
}

impl OneMachine {
    /// A store that does not run yet, with the folders `d1`, `d2` and so on. They do not exist yet.
    #[must_use]
    pub fn with_folders(count: usize) -> Self {
        let (claim, scratch) = (Claim::new(), Scratch::new());
        let key = ("tester".to_owned(), "tester-secret".to_owned());
        Self {
            process: None,
            s3: claim.api_address(1),
            console: claim.api_address(2),
            folders: (1..=count).map(|number| scratch.join(&format!("d{number}"))).collect(),
            options: Vec::new(),
            variables: vec![("LODE_ROOT_KEY".into(), key.0.clone()), ("LODE_ROOT_SECRET".into(), key.1.clone())],
            key,
            scratch,
            starts: 0,
            claim,
        }
    }

    /// An address at which other machines can reach its disks.
    #[must_use]
    pub fn cluster_address(&self) -> SocketAddr {
        self.claim.api_address(3)
    }

    /// Adds options.
    #[must_use]
    pub fn and(mut self, options: &[&str]) -> Self {
        self.options.extend(options.iter().map(Into::into));
        self
    }

    /// Starts it, and waits for its line with `API:`.
    ///
    /// # Panics
    /// If it ends, or takes too long.
    #[track_caller]
    pub fn start(&mut self) {
        self.spawn();
        wait::until_true(LIMIT, "`lode server` prints API:", || {
            let is_alive = self.process.as_ref().is_some_and(Process::is_alive);
            assert!(is_alive, "the server has ended: {}", self.log());
            self.printed().contains("API:")
        });
    }

    /// Starts it, and returns the exit status and the log once it has ended by itself.
    pub fn refusal(&mut self) -> (Option<i32>, String) {
        self.spawn();
        (self.process().wait(LIMIT).code(), self.log())
    }

    /// Starts it, and returns the log once it waits for missing disks.
    ///
    /// # Panics
    /// If it serves or ends instead.
    #[track_caller]
    pub fn start_waiting(&mut self) -> String {
        self.spawn();
        wait::until_true(LIMIT, "`lode server` waits for disks", || {
            let is_alive = self.process.as_ref().is_some_and(Process::is_alive);
            assert!(is_alive && !self.printed().contains("API:"), "the server does not wait: {}", self.log());
            self.log().contains("waits for the missing disks")
        });
        self.log()
    }

    /// Starts it, and does not wait.
    pub fn spawn(&mut self) {
        let mut command = lode::command();
        command.args(["server", "--address", &self.s3.to_string()]).args(&self.folders);
        command.args(["--console-address", &self.console.to_string()]).args(&self.options).envs(self.variables.clone());
        self.starts += 1;
        self.process = Some(Process::start(&format!("server-{}", self.starts), &command, self.scratch.path()));
    }

    /// Stops it with SIGTERM.
    ///
    /// # Panics
    /// If its exit status is not 0.
    #[track_caller]
    pub fn stop(&mut self) {
        let status = self.process().terminate(LIMIT);
        assert_eq!(status.code(), Some(0), "{}", self.log());
    }

    /// Deletes the catalog of the stopped server, and starts it.
    ///
    /// # Panics
    /// If it does not start.
    pub fn start_without_catalog(&mut self) {
        std::fs::remove_dir_all(self.folders[self.catalog_folder()].join("lode.sys/catalog"))
            .expect("the catalog can be deleted");
        self.start();
    }

    /// The process of the last start.
    ///
    /// # Panics
    /// Before the first start.
    pub const fn process(&mut self) -> &mut Process {
        self.process.as_mut().expect("it was started")
    }

    /// The standard output of the last start.
    #[must_use]
    pub fn printed(&self) -> String {
        self.process.as_ref().map(Process::stdout).unwrap_or_default()
    }

    /// The log of the last start.
    #[must_use]
    pub fn log(&self) -> String {
        self.process.as_ref().map(Process::stderr).unwrap_or_default()
    }

    /// A client for its S3 address that needs no curl.
    #[must_use]
    pub fn s3_client(&self) -> s3::Client {
        s3::Client { address: self.s3, access_key: self.key.0.clone(), secret_key: self.key.1.clone() }
    }

    /// Sends a signed request to S3 with curl.
    #[must_use]
    pub fn send(&self, method: &str, target: &str, body: &str) -> Curl {
        let body = if method == "PUT" { vec!["--data-raw", body] } else { Vec::new() };
        self.send_with(target, &[&["-X", method], &body[..]].concat())
    }

    /// Like [`send`](Self::send), with these arguments for curl.
    #[must_use]
    pub fn send_with(&self, target: &str, arguments: &[&str]) -> Curl {
        let (user, url) = (format!("{}:{}", self.key.0, self.key.1), format!("http://{}{target}", self.s3));
        let signed =
            ["--user", &user, "--aws-sigv4", "aws:amz:us-east-1:s3", "-H", "x-amz-content-sha256:UNSIGNED-PAYLOAD"];
        Curl::run(&[&signed[..], &[&url], arguments].concat())
    }

    /// Reads a page at the console address, with the key.
    #[must_use]
    pub fn page(&self, target: &str) -> Curl {
        Curl::run(&["--user", &format!("{}:{}", self.key.0, self.key.1), &format!("http://{}{target}", self.console)])
    }

    /// Runs a `lode` command against it.
    ///
    /// # Panics
    /// If the program cannot be run.
    #[must_use]
    pub fn lode(&self, arguments: &[&str]) -> Output {
        let mut command = lode::command();
        command.args(arguments).env("LODE_SERVER", self.console.to_string());
        command.env("LODE_ACCESS_KEY", &self.key.0).env("LODE_SECRET_KEY", &self.key.1).output().expect("lode runs")
    }

    /// A script in `tests/foreign`, with the endpoint and the key in the variables of the AWS SDKs.
    #[must_use]
    pub fn client(&self, script: &str) -> Command {
        let mut command = python::python(script);
        command.env("AWS_ENDPOINT_URL", format!("http://{}", self.s3)).env("AWS_DEFAULT_REGION", "us-east-1");
        command.env("AWS_ACCESS_KEY_ID", &self.key.0).env("AWS_SECRET_ACCESS_KEY", &self.key.1);
        command
    }

    /// The position of the folder with the catalog.
    ///
    /// # Panics
    /// Unless exactly one has it.
    #[must_use]
    pub fn catalog_folder(&self) -> usize {
        let with = |(at, folder): (usize, &PathBuf)| folder.join("lode.sys/catalog/catalog.db").exists().then_some(at);
        let found: Vec<usize> = self.folders.iter().enumerate().filter_map(with).collect();
        assert_eq!(found.len(), 1, "catalogs are in the folders {found:?}");
        found[0]
    }

    /// Waits until the new disks are filled, so that further ones may be replaced.
    pub fn await_filled(&self) {
        let is_filled = |folder: &PathBuf| !folder.join("lode.sys/unfilled").exists();
        wait::until_true(LIMIT, "the new disks are filled", || self.folders.iter().all(is_filled));
    }

    /// Makes the folder at this position an empty one.
    ///
    /// # Panics
    /// If that fails.
    pub fn wipe(&self, at: usize) {
        folder::remove(&self.folders[at]);
        std::fs::create_dir(&self.folders[at]).expect("the folder can be made again");
    }
}
