//! A child process. Its output goes to files, its resource use is read from /proc, and it never outlives its owner.

use std::collections::BTreeSet;
use std::fs::{self, File};
use std::io;
use std::net::{IpAddr, SocketAddr};
use std::os::unix::process::ExitStatusExt as _;
use std::path::{Path, PathBuf};
use std::process::{Child, Command, ExitStatus, Stdio};
use std::sync::{LazyLock, mpsc};
use std::time::{Duration, Instant};

use rustix::process::Pid;
pub use rustix::process::Signal;

const SHOWN_LINES: usize = 60;

/// A child process that is running or has ended. It leads its own process group. Dropping it kills the whole group. If
/// the test is panicking, the last lines of the output are printed.
#[derive(Debug)]
pub struct Process {
    name: String,
    child: Child,
    ended: Option<ExitStatus>,
    stdout: PathBuf,
    stderr: PathBuf,
}

impl Process {
    /// Starts `command`. Appends its output to `<name>.out` and `<name>.err` in the folder `logs`.
    ///
    /// # Panics
    /// If it cannot be started.
    #[must_use]
    pub fn start(name: &str, command: &Command, logs: &Path) -> Self {
        Self::start_with(name, command, logs, Stdio::null())
    }

    /// Like [`Process::start`], with a pipe to its standard input: see [`Process::take_stdin`].
    ///
    /// # Panics
    /// If it cannot be started.
    #[must_use]
    pub fn start_with_stdin(name: &str, command: &Command, logs: &Path) -> Self {
        Self::start_with(name, command, logs, Stdio::piped())
    }

    fn start_with(name: &str, command: &Command, logs: &Path, stdin: Stdio) -> Self {
        let (stdout, stderr) = (logs.join(format!("{name}.out")), logs.join(format!("{name}.err")));
        let mut tied = tied(command);
        tied.stdin(stdin).stdout(append(&stdout)).stderr(append(&stderr));
        if tied.get_current_dir().is_none() {
            tied.current_dir(logs);
        }
        let child = spawn(tied).unwrap_or_else(|error| {
            panic!("cannot start {name} ({command:?}): {error}. tests/run installs missing programs")
        });
        Self { name: name.to_owned(), child, ended: None, stdout, stderr }
    }

    /// The process id.
    #[must_use]
    pub fn pid(&self) -> u32 {
        self.child.id()
    }

    /// Takes the pipe to standard input. `None` if it was taken before or if the process was started without one.
    pub const fn take_stdin(&mut self) -> Option<std::process::ChildStdin> {
        self.child.stdin.take()
    }

    /// Whether the process is still running.
    #[must_use]
    pub fn is_alive(&self) -> bool {
        if self.ended.is_some() {
            return false;
        }
        let stat = self.proc_text("stat");
        let state = stat.rsplit_once(')').map_or("", |(_, rest)| rest).trim_start();
        !state.is_empty() && !state.starts_with(['Z', 'X'])
    }

    /// Kills the process and its group abruptly, as in a power cut, and waits until the process has ended.
    pub fn kill(&mut self) {
        let _ = self.end();
    }

    /// Asks the process to end (SIGTERM) and returns its exit status.
    ///
    /// # Panics
    /// If it is still running after `limit`.
    pub fn terminate(&mut self, limit: Duration) -> ExitStatus {
        self.signal(Signal::TERM);
        self.wait(limit)
    }

    /// Waits until the process ends by itself.
    ///
    /// # Panics
    /// If it is still running after `limit`.
    pub fn wait(&mut self, limit: Duration) -> ExitStatus {
        let started = Instant::now();
        while self.is_alive() {
            assert!(started.elapsed() < limit, "{} still runs after {limit:?}", self.name);
            std::thread::sleep(Duration::from_millis(5));
        }
        self.end()
    }

    /// Kills the process group, then reaps the leader. The order matters: after reaping, the kernel may give the same
    /// id to another process, so we must not signal it any more.
    fn end(&mut self) -> ExitStatus {
        if let Some(status) = self.ended {
            return status;
        }
        self.signal_group(Signal::KILL);
        let status = self.child.wait().unwrap_or_else(|error| panic!("cannot wait for {}: {error}", self.name));
        self.ended = Some(status);
        status
    }

    /// Freezes the process (SIGSTOP) until [`Process::resume`]: it keeps its sockets open but does not respond.
    pub fn pause(&self) {
        self.signal(Signal::STOP);
    }

    /// Resumes the process after [`Process::pause`].
    pub fn resume(&self) {
        self.signal(Signal::CONT);
    }

    /// Sends a signal to the process, but not to the rest of its group.
    pub fn signal(&self, signal: Signal) {
        assert!(self.ended.is_none(), "{} has ended already", self.name);
        let _ = rustix::process::kill_process(self.rustix_pid(), signal);
    }

    fn signal_group(&self, signal: Signal) {
        let _ = rustix::process::kill_process_group(self.rustix_pid(), signal);
    }

    fn rustix_pid(&self) -> Pid {
        let raw = i32::try_from(self.child.id()).expect("a process id fits 31 bits");
        Pid::from_raw(raw).expect("a process id is not zero")
    }

    /// The resident memory of the process, in bytes.
    #[must_use]
    pub fn rss_bytes(&self) -> u64 {
        self.memory_bytes("VmRSS:")
    }

    /// The part of the resident memory that is not a mapped file such as the program, in bytes.
    #[must_use]
    pub fn anonymous_bytes(&self) -> u64 {
        self.memory_bytes("RssAnon:")
    }

    /// The most resident memory that the process has ever had, in bytes.
    #[must_use]
    pub fn peak_bytes(&self) -> u64 {
        self.memory_bytes("VmHWM:")
    }

    fn memory_bytes(&self, label: &str) -> u64 {
        let status = self.proc_text("status");
        let line = status.lines().find_map(|line| line.strip_prefix(label));
        let kib = line.and_then(|line| line.trim().trim_end_matches("kB").trim().parse::<u64>().ok());
        kib.map_or(0, |kib| kib * 1024)
    }

    /// The processor time that the process has used since it started, in user and kernel mode.
    #[must_use]
    pub fn cpu_time(&self) -> Duration {
        let stat = self.proc_text("stat");
        let after_name = stat.rsplit_once(')').map_or("", |(_, rest)| rest);
        // Fields 14 and 15 of proc_pid_stat(5). The first field after the name is field 3.
        let ticks: u64 =
            after_name.split_whitespace().skip(11).take(2).filter_map(|field| field.parse::<u64>().ok()).sum();
        Duration::from_millis(ticks * 1000 / rustix::param::clock_ticks_per_second())
    }

    /// The running children of the process.
    #[must_use]
    pub fn children(&self) -> Vec<Pid> {
        let ids = self.proc_text(&format!("task/{}/children", self.pid()));
        ids.split_whitespace().filter_map(|id| Pid::from_raw(id.parse().ok()?)).collect()
    }

    /// The number of open file descriptors, including sockets.
    #[must_use]
    pub fn open_files(&self) -> usize {
        fs::read_dir(format!("/proc/{}/fd", self.pid())).map_or(0, Iterator::count)
    }

    /// The number of established TCP connections from this process to `peer`.
    #[must_use]
    pub fn connections_to(&self, peer: SocketAddr) -> usize {
        let (peer, inodes) = (as_in_proc(peer), self.socket_inodes());
        self.count_sockets(|row| row[2] == peer && row[3] == "01" && inodes.iter().any(|inode| inode == row[9]))
    }

    /// The number of TCP connections to `own` with bytes that this process has not read. While it is paused, each request
    /// leaves one, even if its client has hung up.
    #[must_use]
    pub fn unread_connections(&self, own: SocketAddr) -> usize {
        let own = as_in_proc(own);
        self.count_sockets(|row| row[1] == own && row[3] != "0A" && !row[4].ends_with(":00000000"))
    }

    /// Counts rows of `/proc/net/tcp`: number, local address, remote address, state, queues, and as the tenth the inode.
    fn count_sockets(&self, counts: impl Fn(&[&str]) -> bool) -> usize {
        let table = self.proc_text("net/tcp");
        let rows = table.lines().map(|line| line.split_whitespace().collect::<Vec<_>>());
        // The kernel returns the table in parts. If sockets open and close meanwhile, it can list some of them twice.
        rows.filter(|row| row.len() > 9 && counts(row)).map(|row| (row[1], row[2])).collect::<BTreeSet<_>>().len()
    }

    fn socket_inodes(&self) -> Vec<String> {
        let entries = fs::read_dir(format!("/proc/{}/fd", self.pid())).into_iter().flatten().flatten();
        let links = entries.filter_map(|entry| fs::read_link(entry.path()).ok());
        let inode = |link: PathBuf| Some(link.to_str()?.strip_prefix("socket:[")?.strip_suffix(']')?.to_owned());
        links.filter_map(inode).collect()
    }

    fn proc_text(&self, file: &str) -> String {
        fs::read_to_string(format!("/proc/{}/{file}", self.pid())).unwrap_or_default()
    }

    /// What the process has written to standard output so far.
    #[must_use]
    pub fn stdout(&self) -> String {
        text_of(&self.stdout)
    }

    /// What the process has written to standard error so far.
    #[must_use]
    pub fn stderr(&self) -> String {
        text_of(&self.stderr)
    }
}

impl Drop for Process {
    fn drop(&mut self) {
        if std::thread::panicking() {
            let was_alive = self.is_alive();
            let status = self.end();
            let state = if was_alive { "was still running".to_owned() } else { describe(status) };
            eprintln!("---- {} (pid {}, {state})", self.name, self.pid());
            for path in [&self.stdout, &self.stderr] {
                eprintln!("{}", last_lines(&text_of(path)));
            }
        }
        let _ = self.end();
    }
}

fn as_in_proc(address: SocketAddr) -> String {
    let IpAddr::V4(host) = address.ip() else { panic!("{address} is not an IPv4 address") };
    format!("{:08X}:{:04X}", u32::from(host).swap_bytes(), address.port())
}

fn describe(status: ExitStatus) -> String {
    status.signal().map_or_else(|| format!("ended with {status}"), |signal| format!("ended by signal {signal}"))
}

fn text_of(path: &Path) -> String {
    fs::read(path).map(|bytes| String::from_utf8_lossy(&bytes).into_owned()).unwrap_or_default()
}

fn last_lines(text: &str) -> String {
    let lines: Vec<&str> = text.lines().collect();
    lines.get(lines.len().saturating_sub(SHOWN_LINES)..).unwrap_or_default().join("\n")
}

fn append(path: &Path) -> File {
    let opened = File::options().create(true).append(true).open(path);
    opened.unwrap_or_else(|error| panic!("cannot write {}: {error}", path.display()))
}

/// A copy of the command that the kernel kills when the thread that started it ends.
#[expect(unsafe_code, reason = "only the child itself can ask for this signal, and std has no safe way to let it")]
fn tied(command: &Command) -> Command {
    use std::os::unix::process::CommandExt as _;
    let mut tied = Command::new(command.get_program());
    tied.args(command.get_args());
    let die_with_parent = || Ok(rustix::process::set_parent_process_death_signal(Some(Signal::KILL))?);
    // SAFETY: the closure makes one system call. It neither allocates nor takes a lock, so it may run after a fork.
    unsafe { tied.pre_exec(die_with_parent) };
    // `setsid` starts a group itself. It would fork if it led one already.
    if command.get_program() != "setsid" {
        tied.process_group(0);
    }
    for (key, value) in command.get_envs() {
        match value {
            Some(value) => tied.env(key, value),
            None => tied.env_remove(key),
        };
    }
    if let Some(folder) = command.get_current_dir() {
        tied.current_dir(folder);
    }
    tied
}

/// Starts all children from one thread that lives as long as the program. A child is killed when the thread that
/// started it ends, but a process that several tests share must outlive the thread of the test that started it.
fn spawn(command: Command) -> io::Result<Child> {
    static SPAWNER: LazyLock<mpsc::Sender<(Command, mpsc::Sender<io::Result<Child>>)>> = LazyLock::new(|| {
        let (sender, orders) = mpsc::channel::<(Command, mpsc::Sender<io::Result<Child>>)>();
        std::thread::spawn(move || {
            for (mut command, reply) in orders {
                let _ = reply.send(command.spawn());
            }
        });
        sender
    });
    let (reply, result) = mpsc::channel();
    SPAWNER.send((command, reply)).map_err(|_| io::Error::other("the spawning thread has ended"))?;
    result.recv().map_err(|_| io::Error::other("the spawning thread has ended"))?
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::base::scratch::Scratch;

    #[test]
    fn a_dropped_process_is_gone_with_its_children() {
        let logs = Scratch::new();
        let mut command = Command::new("sh");
        command.args(["-c", "sleep 1000 & echo $!; wait"]);
        let process = Process::start("sleeper", &command, logs.path());
        let grandchild = crate::base::wait::until(crate::base::wait::LIMIT, "the child's pid", || {
            process.stdout().trim().parse::<u32>().ok()
        });
        assert!(Path::new(&format!("/proc/{grandchild}")).exists());
        drop(process);
        let gone = || fs::read_to_string(format!("/proc/{grandchild}/stat")).map_or(true, |stat| stat.contains(") Z "));
        crate::base::wait::until_true(crate::base::wait::LIMIT, "the grandchild is gone", gone);
    }

    #[test]
    fn processor_time_and_memory_are_read() {
        let logs = Scratch::new();
        let mut command = Command::new("sh");
        command.args(["-c", "while :; do :; done"]);
        let process = Process::start("spinner", &command, logs.path());
        crate::base::wait::until_true(crate::base::wait::LIMIT, "0.1 s of CPU", || {
            process.cpu_time().as_millis() >= 100
        });
        assert!(process.rss_bytes() > 100_000);
        assert!(process.open_files() >= 3);
    }

    #[test]
    fn connections_are_counted_per_peer() {
        let listener = std::net::TcpListener::bind("127.0.0.1:0").unwrap();
        let peer = listener.local_addr().unwrap();
        let logs = Scratch::new();
        let mut command = Command::new("bash");
        command.args(["-c", &format!("exec 7<>/dev/tcp/127.0.0.1/{}; sleep 1000", peer.port())]);
        let process = Process::start("connector", &command, logs.path());
        crate::base::wait::until_true(crate::base::wait::LIMIT, "one connection", || process.connections_to(peer) == 1);
    }
}
