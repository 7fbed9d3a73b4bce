//! A private PostgreSQL server with its own port, folders and user.

mod standby;

use std::fs;
use std::net::Ipv4Addr;
use std::os::unix::fs::{MetadataExt as _, PermissionsExt as _};
use std::path::{Path, PathBuf};
use std::process::Command;
use std::sync::atomic::{AtomicU32, Ordering};
use std::sync::{LazyLock, Mutex, MutexGuard, PoisonError};
use std::time::Duration;

use rustix::process::{Pid, Signal};

pub use self::standby::Replication;
use crate::base::claim::Claim;
use crate::base::needs::needs;
use crate::base::process::Process;
use crate::base::scratch::Scratch;
use crate::base::wait;

/// Debian installs each major version of PostgreSQL in a folder below this one.
const DEBIAN: &str = "/usr/lib/postgresql";
const START_LIMIT: Duration = Duration::from_secs(60);
const STOP_LIMIT: Duration = Duration::from_secs(30);
/// The user `nobody`. PostgreSQL refuses to run as root, so it runs as this user if the tests run as root.
const NOBODY: u32 = 65534;

/// A PostgreSQL server for this test program only. Its port on 127.0.0.1 and its data on disk survive restarts. `fsync`
/// is on. Dropping it kills the server and removes its data.
#[derive(Debug)]
pub struct Postgres {
    server: Mutex<Option<Process>>,
    programs: PathBuf,
    next_database: AtomicU32,
    folder: Scratch,
    claim: Claim,
}

impl Postgres {
    /// Starts a server and waits until it accepts connections.
    ///
    /// # Panics
    /// If PostgreSQL is not installed or does not come up.
    #[must_use]
    pub fn start() -> Self {
        needs("PostgreSQL");
        // `initdb` takes a second, and a copy of its folder a tenth.
        static NEW: LazyLock<Postgres> = LazyLock::new(Postgres::made);
        let postgres = Self::without_data();
        let copied = Command::new("cp").arg("--archive").arg(NEW.data()).arg(postgres.data()).status();
        assert!(copied.is_ok_and(|status| status.success()), "{} cannot be copied", NEW.data().display());
        postgres.write_settings();
        postgres.start_again();
        postgres
    }

    fn without_data() -> Self {
        let (claim, folder) = (Claim::new(), Scratch::new());
        if rustix::process::geteuid().is_root() {
            let owner = Some(NOBODY);
            std::os::unix::fs::chown(folder.path(), owner, owner).expect("root may give its folder away");
        }
        Self { server: Mutex::new(None), programs: programs(), next_database: AtomicU32::new(1), folder, claim }
    }

    /// The port on 127.0.0.1.
    #[must_use]
    pub const fn port(&self) -> u16 {
        self.claim.postgres_port()
    }

    /// What the server has logged since its first start.
    #[must_use]
    pub fn log(&self) -> String {
        self.lock().as_ref().map(Process::stderr).unwrap_or_default()
    }

    /// Writes a file that only the server can read into its data folder, such as `server.key` or `pg_hba.conf`.
    ///
    /// # Panics
    /// If it cannot be written.
    pub fn put_file(&self, name: &str, content: &[u8]) {
        let (file, owner) = (self.data().join(name), fs::metadata(self.data()).expect("the server has its data"));
        fs::write(&file, content).expect("a test's own folder can be written");
        fs::set_permissions(&file, fs::Permissions::from_mode(0o600)).expect("the file is ours");
        std::os::unix::fs::chown(&file, Some(owner.uid()), Some(owner.gid())).expect("the file is ours");
    }

    /// Changes a setting that needs no restart, and waits until new connections have it.
    ///
    /// # Panics
    /// If the server refuses, or shows the value in another spelling.
    pub fn set(&self, name: &str, value: &str) {
        self.sql("postgres", &format!("ALTER SYSTEM SET {name} = '{value}'"));
        self.sql("postgres", "SELECT pg_reload_conf()");
        wait::until_true(START_LIMIT, "PostgreSQL has the setting", || {
            self.sql("postgres", &format!("SHOW {name}")) == value
        });
    }

    /// The server that all tests of a program share. It lives until the program ends. Each test uses its own
    /// [`Postgres::database`].
    #[must_use]
    pub fn shared() -> &'static Self {
        needs("PostgreSQL");
        static SHARED: LazyLock<Postgres> = LazyLock::new(Postgres::start);
        &SHARED
    }

    /// Creates a new, empty database and returns its URL.
    ///
    /// # Panics
    /// If it cannot be created.
    #[must_use]
    pub fn database(&self) -> String {
        let name = format!("test{}", self.next_database.fetch_add(1, Ordering::Relaxed));
        self.sql("postgres", &format!("CREATE DATABASE {name}"));
        format!("postgres://lode@127.0.0.1:{}/{name}", self.claim.postgres_port())
    }

    /// Runs `sql` in the database with this URL or name. Returns one line for each row, with `|` between the columns.
    ///
    /// # Panics
    /// If the server returns an error.
    pub fn sql(&self, database: &str, sql: &str) -> String {
        self.psql(database, sql).unwrap_or_else(|error| panic!("{sql}: {error}"))
    }

    /// Drops the catalog in this database. It tries again if the statement loses a deadlock with a running server.
    ///
    /// # Panics
    /// If the server returns another error.
    pub fn drop_catalog(&self, database: &str) {
        wait::until_true(wait::LIMIT, "the catalog is dropped", || {
            let outcome = self.psql(database, "DROP SCHEMA lode CASCADE");
            if let Err(error) = &outcome {
                assert!(error.contains("deadlock detected"), "{error}");
            }
            outcome.is_ok()
        });
    }

    /// A command that runs one of PostgreSQL's clients, such as `pg_dump`, on the database with this URL.
    #[must_use]
    pub fn client(&self, program: &str, database: &str) -> Command {
        let mut command = Command::new(self.programs.join(program));
        command.args(["--dbname", database]);
        command
    }

    fn psql(&self, database: &str, sql: &str) -> Result<String, String> {
        let name = database.split('?').next().and_then(|url| url.rsplit('/').next()).unwrap_or(database);
        let mut psql = Command::new(self.programs.join("psql"));
        psql.args(["--no-psqlrc", "--quiet", "--tuples-only", "--no-align", "--set", "ON_ERROR_STOP=1"]);
        psql.arg("--host").arg(self.folder.path()).args(["--port", &self.claim.postgres_port().to_string()]);
        psql.args(["--username", "lode", "--dbname", name, "--command", sql]);
        let output = psql.output().unwrap_or_else(|error| panic!("cannot run psql: {error}"));
        let text = |bytes: &[u8]| String::from_utf8_lossy(bytes).trim_end().to_owned();
        if output.status.success() { Ok(text(&output.stdout)) } else { Err(text(&output.stderr)) }
    }

    /// Starts the server after [`Postgres::stop`] or [`Postgres::crash`], and waits until it accepts connections.
    ///
    /// # Panics
    /// If it does not come up.
    pub fn start_again(&self) {
        let mut server = self.lock();
        let mut command = self.as_server("postgres");
        command.arg("-D").arg(self.data()).args(["-p", &self.claim.postgres_port().to_string()]);
        let process = Process::start("postgres", &command, self.folder.path());
        wait::until_true(START_LIMIT, "PostgreSQL takes connections", || {
            assert!(process.is_alive(), "PostgreSQL ended while starting:\n{}", process.stderr());
            self.psql("postgres", "SELECT 1").is_ok()
        });
        *server = Some(process);
    }

    /// Stops the server as an operator would (`fast`): it rolls back open transactions, closes its connections and
    /// exits.
    pub fn stop(&self) {
        self.end(Signal::INT);
    }

    /// Stops the server as a crash would (`immediate`): open transactions are cut off, and the next start recovers from
    /// the write-ahead log.
    pub fn crash(&self) {
        self.end(Signal::QUIT);
    }

    /// Kills the main process abruptly, as in a power cut. Then waits until its children have noticed that and exited.
    ///
    /// # Panics
    /// If the children keep running.
    pub fn kill(&self) {
        let Some(mut process) = self.lock().take() else { return };
        let children = process.children();
        process.kill();
        let is_gone = |child: &Pid| {
            let stat = fs::read_to_string(format!("/proc/{}/stat", child.as_raw_nonzero()));
            stat.map_or(true, |stat| stat.contains(") Z ") || !stat.contains("(postgres)"))
        };
        wait::until_true(STOP_LIMIT, "PostgreSQL's children end", || children.iter().all(is_gone));
    }

    /// Freezes all processes of the server: connections stay open, but no data moves on them.
    pub fn pause(&self) {
        self.signal_all(Signal::STOP);
    }

    /// Resumes the server after [`Postgres::pause`].
    pub fn resume(&self) {
        self.signal_all(Signal::CONT);
    }

    fn end(&self, signal: Signal) {
        if let Some(mut process) = self.lock().take() {
            process.signal(signal);
            process.wait(STOP_LIMIT);
        }
    }

    /// Signals each process separately, because each child of the server has its own process group.
    fn signal_all(&self, signal: Signal) {
        let server = self.lock();
        let server = server.as_ref().expect("PostgreSQL runs");
        server.signal(signal);
        for child in server.children() {
            let _ = rustix::process::kill_process(child, signal);
        }
    }

    /// A server with new data that is not started.
    fn made() -> Self {
        let postgres = Self::without_data();
        let mut initdb = postgres.as_server("initdb");
        initdb.arg("-D").arg(postgres.data()).args(["--username", "lode", "--auth", "trust", "--encoding", "UTF8"]);
        // `--no-sync` affects only `initdb`. The settings below decide whether the server syncs.
        initdb.args(["--no-locale", "--no-sync"]).current_dir(postgres.folder.path());
        let output = initdb.output().unwrap_or_else(|error| panic!("cannot run initdb: {error}"));
        assert!(output.status.success(), "initdb: {}", String::from_utf8_lossy(&output.stderr));
        postgres
    }

    fn write_settings(&self) {
        let settings = format!(
            "listen_addresses = '{}'\nunix_socket_directories = '{}'\nfsync = on\nsynchronous_commit = on\n\
             autovacuum_naptime = 5s\nmax_connections = 200\nshared_buffers = 32MB\nlog_min_messages = warning\n",
            Ipv4Addr::LOCALHOST,
            self.folder.path().display()
        );
        fs::write(self.data().join("postgresql.auto.conf"), settings).expect("a test's own folder can be written");
    }

    /// A command that runs one of PostgreSQL's programs as a user that PostgreSQL accepts.
    fn as_server(&self, program: &str) -> Command {
        let program = self.programs.join(program);
        if !rustix::process::geteuid().is_root() {
            return Command::new(program);
        }
        let mut command = Command::new("setpriv");
        let id = NOBODY.to_string();
        command.args(["--reuid", &id, "--regid", &id, "--clear-groups", "--pdeathsig", "KILL"]);
        // The folder may be inside one that only root may enter.
        command.args(["--inh-caps", "+dac_override", "--ambient-caps", "+dac_override", "--"]).arg(program);
        command
    }

    fn data(&self) -> PathBuf {
        self.folder.join("data")
    }

    fn lock(&self) -> MutexGuard<'_, Option<Process>> {
        self.server.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

impl Drop for Postgres {
    fn drop(&mut self) {
        if let Some(mut process) = self.lock().take() {
            process.kill();
            // PostgreSQL only warns of a `BEGIN` inside a transaction, and of a `COMMIT` outside of one.
            let log = process.stderr();
            assert!(std::thread::panicking() || !log.contains("transaction in progress"), "{log}");
        }
    }
}

/// The folder with PostgreSQL's programs: the one in `PATH`, else the latest version that Debian has installed.
fn programs() -> PathBuf {
    let path = std::env::var_os("PATH").unwrap_or_default();
    let in_path = std::env::split_paths(&path).find(|folder| has_all(folder));
    let of_debian = || {
        let versions = fs::read_dir(DEBIAN).into_iter().flatten().flatten().map(|entry| entry.path().join("bin"));
        versions.filter(|folder| has_all(folder)).max_by_key(|folder| major(folder))
    };
    in_path.or_else(of_debian).unwrap_or_else(|| {
        panic!("PostgreSQL is neither in the PATH nor in {DEBIAN}: run `apt-get install postgresql`, or tests/run")
    })
}

fn has_all(folder: &Path) -> bool {
    ["initdb", "postgres", "psql"].iter().all(|program| folder.join(program).exists())
}

fn major(bin: &Path) -> u32 {
    let version = bin.parent().and_then(Path::file_name).and_then(|name| name.to_str());
    version.and_then(|version| version.parse().ok()).unwrap_or_default()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    #[ignore = "needs PostgreSQL"]
    fn what_was_committed_survives_a_crash() {
        let postgres = Postgres::start();
        let database = postgres.database();
        postgres.sql(&database, "CREATE TABLE t AS SELECT 7 AS seven");
        postgres.crash();
        postgres.start_again();
        assert_eq!(postgres.sql(&database, "SELECT seven, current_setting('fsync') FROM t"), "7|on");
    }
}
