//! A network of its own for one scenario: a switch, and a network namespace for each machine.

use std::net::{Ipv4Addr, Shutdown, TcpListener, TcpStream};
use std::process::Command;
use std::time::Duration;
use std::{env, fs, io, thread};

use lode_tests::base::process::Process;
use lode_tests::base::scratch::Scratch;
use lode_tests::base::wait;

/// Set for the test program that runs inside the network.
const INSIDE: &str = "LODE_TEST_OWN_NETWORK";

/// The address of the scenario itself, with its broker and its database.
const SWITCH: Ipv4Addr = host(254);

pub(super) const fn host(number: u8) -> Ipv4Addr {
    Ipv4Addr::new(10, 0, 0, number)
}

/// Runs the calling test again, alone in a new network namespace, and there carries out `scenario`. So the network of this
/// machine is never changed, and nothing is left behind.
pub(super) fn in_own_network(scenario: fn()) {
    if env::var_os(INSIDE).is_some() {
        ip(Command::new("ip"), "link set lo up");
        ip(Command::new("ip"), "link add name switch type bridge");
        ip(Command::new("ip"), &format!("address add {SWITCH}/24 dev switch"));
        // Otherwise it takes that of one of its cables.
        ip(Command::new("ip"), "link set dev switch address 02:00:00:00:00:01 up");
        return scenario();
    }
    let (test, logs) = (thread::current().name().expect("a test's thread has its name").to_owned(), Scratch::new());
    let mut command = Command::new("unshare");
    command.arg("--net").arg(env::current_exe().expect("the test program")).env(INSIDE, "1");
    command.args(["--exact", &test, "--include-ignored", "--nocapture"]).current_dir(env!("CARGO_MANIFEST_DIR"));
    let mut inside = Process::start("inside", &command, logs.path());
    let has_passed = inside.wait(Duration::from_secs(1200)).success() && inside.stdout().contains(" 1 passed");
    assert!(has_passed, "{}", inside.stderr());
}

fn ip(mut ip: Command, arguments: &str) {
    let done = ip.args(arguments.split(' ')).output().expect("`ip` is missing: apt-get install iproute2");
    assert!(done.status.success(), "ip {arguments}: {}", String::from_utf8_lossy(&done.stderr));
}

/// Lets the machines reach a server that listens on 127.0.0.1. Returns its URL for them.
pub(super) fn offer(url: &str, port: u16) -> String {
    let listener = TcpListener::bind((SWITCH, port)).expect("the network is ours");
    let carry = |from: &TcpStream, to: &TcpStream| {
        let [mut from, mut to] = [from, to].map(|stream| stream.try_clone().expect("a socket can be cloned"));
        let _ = to.set_nodelay(true);
        thread::spawn(move || {
            let _ = io::copy(&mut from, &mut to);
            let _ = to.shutdown(Shutdown::Both);
        });
    };
    thread::spawn(move || {
        for client in listener.incoming().flatten() {
            if let Ok(server) = TcpStream::connect((Ipv4Addr::LOCALHOST, port)) {
                carry(&client, &server);
                carry(&server, &client);
            }
        }
    });
    url.replace("127.0.0.1", &SWITCH.to_string())
}

/// The network namespace of a machine, and its cable to the switch.
pub(super) struct Plug {
    /// The namespace lasts as long as this process.
    keeper: Process,
    cable: String,
    pub(super) host: Ipv4Addr,
}

impl Plug {
    pub(super) fn new(number: u8, logs: &Scratch) -> Self {
        let mut command = Command::new("unshare");
        command.args(["--net", "sleep", "infinity"]);
        let keeper = Process::start("namespace", &command, logs.path());
        let (pid, cable) = (keeper.pid(), format!("cable{number}"));
        wait::until_true(wait::LIMIT, "the namespace exists", || {
            fs::read_to_string(format!("/proc/{pid}/comm")).is_ok_and(|name| name.trim() == "sleep")
        });
        ip(Command::new("ip"), &format!("link add name {cable} type veth peer name eth0 netns {pid}"));
        ip(Command::new("ip"), &format!("link set dev {cable} master switch up"));
        let plug = Self { keeper, cable, host: host(number) };
        for step in ["link set lo up", &format!("address add {}/24 dev eth0", plug.host), "link set eth0 up"] {
            ip(plug.inside(&Command::new("ip")), step);
        }
        plug
    }

    /// The same command, on this machine.
    pub(super) fn inside(&self, command: &Command) -> Command {
        let mut inside = Command::new("nsenter");
        inside.args(["--net", "--target", &self.keeper.pid().to_string()]);
        inside.arg(command.get_program()).args(command.get_args());
        for (name, value) in command.get_envs() {
            match value {
                Some(value) => inside.env(name, value),
                None => inside.env_remove(name),
            };
        }
        inside
    }

    /// From now on no packet gets through, and nobody is told.
    pub(super) fn pull(&self) {
        ip(Command::new("ip"), &format!("link set dev {} nomaster", self.cable));
    }

    pub(super) fn put_back(&self) {
        ip(Command::new("ip"), &format!("link set dev {} master switch", self.cable));
    }
}
