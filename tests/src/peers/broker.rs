//! A private RabbitMQ broker with its own ports, folders, cookie and port mapper (epmd).

use std::fs;
use std::io::{Read as _, Write as _};
use std::net::{Ipv4Addr, SocketAddr, TcpStream};
use std::os::unix::fs::PermissionsExt as _;
use std::path::Path;
use std::process::{Command, Stdio};
use std::sync::atomic::{AtomicU32, Ordering};
use std::sync::{LazyLock, Mutex, MutexGuard, PoisonError};
use std::time::Duration;

use crate::base::claim::Claim;
use crate::base::needs::needs;
use crate::base::process::Process;
use crate::base::scratch::Scratch;
use crate::base::wait;

/// `LODE_RABBITMQ` names those of another release, whose Erlang is first in `PATH`.
fn path_of(program: &str) -> String {
    format!("{}/{program}", std::env::var("LODE_RABBITMQ").as_deref().unwrap_or("/usr/lib/rabbitmq/bin"))
}

const START_LIMIT: Duration = Duration::from_secs(240);
const STOP_LIMIT: Duration = Duration::from_secs(60);
/// Evaluates an expression in a running broker within milliseconds. `rabbitmqctl` starts a new Erlang runtime for each
/// call, which keeps a processor busy for a second. This program is part of Erlang, which every broker needs.
const ERL_CALL: &str = "/usr/lib/erlang/bin/erl_call";
/// The password `guest` as RabbitMQ stores it: base64 of a salt (1, 2, 3, 4) and the SHA-256 of salt and password.
const GUEST_HASH: &str = "AQIDBEMMOXwY6PKx/JKP9PAqfsb4ozuD0Ta3pxxa9gEYBMmD";

/// A RabbitMQ server for this test program only. Its port on 127.0.0.1 and its data on disk survive restarts. Dropping
/// it kills the server and removes its data.
#[derive(Debug)]
pub struct Broker {
    server: Mutex<Option<Process>>,
    epmd: Process,
    next_vhost: AtomicU32,
    folder: Scratch,
    claim: Claim,
}

/// One queue of a broker.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Queue {
    pub name: String,
    /// Messages that are waiting in the queue.
    pub messages: u64,
    pub consumers: u64,
}

impl Broker {
    /// Starts a broker and waits until it accepts AMQP.
    ///
    /// # Panics
    /// If RabbitMQ is not installed or does not come up.
    #[must_use]
    pub fn start() -> Self {
        Self::stopped().started()
    }

    /// Sets up a broker without starting it. Nothing listens on its port until [`Broker::start_again`].
    ///
    /// # Panics
    /// If RabbitMQ is not installed.
    #[must_use]
    pub fn stopped() -> Self {
        needs("RabbitMQ");
        let program = path_of("rabbitmq-server");
        assert!(
            Path::new(&program).exists(),
            "{program} is missing: run `apt-get install rabbitmq-server`, or tests/run"
        );
        let (claim, folder) = (Claim::new(), Scratch::new());
        write_files(&folder, &claim);
        let mut epmd = Command::new("epmd");
        epmd.env("ERL_EPMD_PORT", claim.epmd_port().to_string()).env("ERL_EPMD_ADDRESS", "127.0.0.1");
        let epmd = Process::start("epmd", &epmd, folder.path());
        Self { server: Mutex::new(None), epmd, next_vhost: AtomicU32::new(1), folder, claim }
    }

    fn started(self) -> Self {
        self.start_again();
        self
    }

    /// The broker that all tests of a program share. It lives until the program ends. Each test uses its own
    /// [`Broker::vhost`].
    #[must_use]
    pub fn shared() -> &'static Self {
        needs("RabbitMQ");
        static SHARED: LazyLock<Broker> = LazyLock::new(Broker::start);
        &SHARED
    }

    /// The address on which the broker accepts AMQP.
    #[must_use]
    pub fn address(&self) -> SocketAddr {
        SocketAddr::from((Ipv4Addr::LOCALHOST, self.claim.amqp_port()))
    }

    /// The URL of the virtual host `/`, which the seed uses.
    #[must_use]
    pub fn url(&self) -> String {
        format!("amqp://guest:guest@{}", self.address())
    }

    /// Creates a new virtual host and returns its URL. Clusters in different virtual hosts do not see each other.
    ///
    /// # Panics
    /// If the broker is not running.
    #[must_use]
    pub fn vhost(&self) -> String {
        let name = format!("v{}", self.next_vhost.fetch_add(1, Ordering::Relaxed));
        let all = "<<\".*\">>";
        self.evaluate(&format!(
            "rabbit_vhost:add(<<\"{name}\">>, <<\"tests\">>), rabbit_auth_backend_internal:set_permissions(\
             <<\"guest\">>, <<\"{name}\">>, {all}, {all}, {all}, <<\"tests\">>), \"\"."
        ));
        format!("{}/{name}", self.url())
    }

    /// Starts the broker after [`Broker::stop`] or [`Broker::kill`], and waits until it accepts AMQP.
    ///
    /// # Panics
    /// If it does not come up.
    pub fn start_again(&self) {
        let mut server = self.lock();
        let mut command = self.command("rabbitmq-server");
        // With input allowed, the script execs the Erlang runtime instead of staying as its parent, so our signals
        // reach it.
        command.env("RABBITMQ_ALLOW_INPUT", "1");
        let process = Process::start("rabbitmq", &command, self.folder.path());
        wait::until_true(START_LIMIT, "RabbitMQ accepts AMQP", || {
            assert!(process.is_alive(), "RabbitMQ ended while starting:\n{}{}", process.stdout(), process.stderr());
            accepts_amqp(self.address())
        });
        *server = Some(process);
    }

    /// Stops the broker as an operator would: it closes its connections and exits.
    pub fn stop(&self) {
        if let Some(mut process) = self.lock().take() {
            process.terminate(STOP_LIMIT);
        }
    }

    /// Kills the broker abruptly, as in a power cut.
    pub fn kill(&self) {
        if let Some(mut process) = self.lock().take() {
            process.kill();
        }
    }

    /// Stops the broker and starts it again.
    pub fn restart(&self) {
        self.stop();
        self.start_again();
    }

    /// Freezes the broker: connections stay open, but no data moves on them.
    pub fn pause(&self) {
        self.lock().as_ref().expect("the broker runs").pause();
    }

    /// Resumes the broker after [`Broker::pause`].
    pub fn resume(&self) {
        self.lock().as_ref().expect("the broker runs").resume();
    }

    /// Raises the broker's memory alarm. It then accepts no messages until [`Broker::has_memory`].
    pub fn lacks_memory(&self) {
        self.evaluate("rabbit_alarm:set_alarm({{resource_limit, memory, node()}, []}), \"\".");
    }

    /// Clears the alarm that [`Broker::lacks_memory`] raised.
    pub fn has_memory(&self) {
        self.evaluate("rabbit_alarm:clear_alarm({resource_limit, memory, node()}), \"\".");
    }

    /// The processor time that the broker has used since its last start.
    #[must_use]
    pub fn cpu_time(&self) -> Duration {
        self.lock().as_ref().map_or(Duration::ZERO, Process::cpu_time)
    }

    /// The queues in the virtual host of `url`.
    #[must_use]
    pub fn queues(&self, url: &str) -> Vec<Queue> {
        let rows = self.evaluate(&format!(
            "[io_lib:format(\"~s ~w ~w;\", [Name, Messages, Consumers]) || \
             [{{_, {{resource, _, _, Name}}}}, {{_, Messages}}, {{_, Consumers}}] <- \
             rabbit_amqqueue:info_all(<<\"{}\">>, [name, messages, consumers])].",
            vhost_of(url)
        ));
        rows.split_terminator(';').map(queue).collect()
    }

    /// The number of AMQP connections and channels in the virtual host of `url`.
    #[must_use]
    pub fn connections_and_channels(&self, url: &str) -> (usize, usize) {
        let channels = self.evaluate(&format!(
            "[io_lib:format(\"~w;\", [Channels]) || [{{_, <<\"{}\">>}}, {{_, Channels}}] <- {}].",
            vhost_of(url),
            connections("vhost, channels")
        ));
        let channels: Vec<usize> =
            channels.split_terminator(';').map(|text| text.parse().unwrap_or_default()).collect();
        (channels.len(), channels.iter().sum())
    }

    /// The number of connections from which the broker takes no messages, because of an alarm.
    ///
    /// # Panics
    /// If the broker is not running.
    #[must_use]
    pub fn connections_held_back(&self) -> usize {
        let all = connections("state");
        self.evaluate(&format!("[$x || [{{_, State}}] <- {all}, lists:member(State, [blocking, blocked])].")).len()
    }

    /// The number of queues that are bound to an exchange in the virtual host of `url`.
    ///
    /// # Panics
    /// If the broker is not running.
    #[must_use]
    pub fn bindings(&self, url: &str, exchange: &str) -> usize {
        let source = format!("rabbit_misc:r(<<\"{}\">>, exchange, <<\"{exchange}\">>)", vhost_of(url));
        self.evaluate(&format!("[$x || _ <- rabbit_binding:list_for_source({source})].")).len()
    }

    /// Sets what the user may configure, write and read in the vhost of this URL.
    pub fn permit(&self, url: &str, [configure, write, read]: [&str; 3]) {
        self.evaluate(&format!(
            "rabbit_auth_backend_internal:set_permissions(\
            <<\"guest\">>, <<{:?}>>, <<{configure:?}>>, <<{write:?}>>, <<{read:?}>>, <<\"tests\">>), \"\".",
            vhost_of(url)
        ));
    }

    /// Also speaks TLS at this address, with the files `STEM.crt` and `STEM.key`.
    pub fn listen_with_tls(&self, address: SocketAddr, stem: &str) {
        self.evaluate(&format!(
            "application:ensure_all_started(ssl), ok = rabbit_networking:start_ssl_listener(\
            {{\"{}\", {}}}, [{{certfile, \"{stem}.crt\"}}, {{keyfile, \"{stem}.key\"}}], 1), \"\".",
            address.ip(),
            address.port()
        ));
    }

    /// Evaluates an Erlang expression in the running broker and returns the resulting text.
    fn evaluate(&self, expression: &str) -> String {
        // Each call uses its own node name: two nodes with the same name cannot be connected at the same time.
        static CALLS: AtomicU32 = AtomicU32::new(0);
        let caller = format!("call{}", CALLS.fetch_add(1, Ordering::Relaxed));
        let mut erl_call = Command::new(ERL_CALL);
        erl_call.env("ERL_EPMD_PORT", self.claim.epmd_port().to_string()).env("HOME", self.folder.path());
        erl_call.args(["-sname", &self.node(), "-c", &cookie(&self.claim), "-h", &caller, "-e"]);
        erl_call.stdin(Stdio::piped()).stdout(Stdio::piped()).stderr(Stdio::piped());
        let mut child = erl_call.spawn().unwrap_or_else(|error| panic!("cannot run {ERL_CALL}: {error}"));
        let expression = expression.strip_suffix('.').unwrap_or(expression);
        let flat = format!("lists:flatten([\"=\", begin {expression} end]).\n");
        child.stdin.take().expect("it was asked for").write_all(flat.as_bytes()).expect("erl_call reads");
        let output = child.wait_with_output().expect("erl_call ends");
        let text = String::from_utf8_lossy(&output.stdout);
        let result = text.strip_prefix("{ok, \"=").and_then(|rest| rest.trim_end().strip_suffix("\"}"));
        let result = result.unwrap_or_else(|| {
            panic!("{expression}: the broker said {text:?} {}", String::from_utf8_lossy(&output.stderr))
        });
        result.to_owned()
    }

    fn node(&self) -> String {
        format!("lode{}@localhost", self.claim.amqp_port())
    }

    fn command(&self, program: &str) -> Command {
        // A start takes seconds of one processor, which lasts minutes beside the threads of a load. Linux shares the
        // processors among sessions, but within a control group among threads. Without root, `nice` only warns.
        let mut command = Command::new("setsid");
        command.args(["nice", "-n", "-7"]).arg(path_of(program));
        let folder = |name: &str| self.folder.join(name);
        command
            .env("HOME", self.folder.path())
            .env("RABBITMQ_NODENAME", self.node())
            .env("RABBITMQ_NODE_IP_ADDRESS", "127.0.0.1")
            .env("RABBITMQ_NODE_PORT", self.claim.amqp_port().to_string())
            .env("RABBITMQ_DIST_PORT", self.claim.dist_port().to_string())
            .env("ERL_EPMD_PORT", self.claim.epmd_port().to_string())
            .env("RABBITMQ_MNESIA_BASE", folder("mnesia"))
            .env("RABBITMQ_LOG_BASE", folder("log"))
            .env("RABBITMQ_CONFIG_FILE", folder("rabbitmq.config"))
            .env("RABBITMQ_PLUGINS_DIR", folder("libraries"))
            // A scheduler that is bound to a processor stands still while another program has it.
            .env("RABBITMQ_SCHEDULER_BIND_TYPE", "u")
            .env("RABBITMQ_ENABLED_PLUGINS_FILE", folder("plugins"))
            .env("RABBITMQ_CONF_ENV_FILE", "/dev/null")
            .env("RABBITMQ_SERVER_ADDITIONAL_ERL_ARGS", "-noinput -kernel inet_dist_use_interface {127,0,0,1}");
        command
    }

    fn lock(&self) -> MutexGuard<'_, Option<Process>> {
        self.server.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

impl Drop for Broker {
    fn drop(&mut self) {
        self.kill();
        self.epmd.kill();
    }
}

fn vhost_of(url: &str) -> &str {
    let path = url.rsplit_once('@').and_then(|(_, rest)| rest.split_once('/')).map(|(_, vhost)| vhost);
    path.unwrap_or("/")
}

fn accepts_amqp(address: SocketAddr) -> bool {
    let Ok(mut stream) = TcpStream::connect(address) else { return false };
    let _ = stream.set_read_timeout(Some(Duration::from_secs(2)));
    let mut frame = [0_u8; 11];
    let answered = stream.write_all(b"AMQP\x00\x00\x09\x01").and_then(|()| stream.read_exact(&mut frame));
    // A method frame on channel 0 that contains Connection.Start: class 10, method 10.
    answered.is_ok() && frame.starts_with(&[1, 0, 0]) && frame.ends_with(&[0, 10, 0, 10])
}

/// An Erlang expression for these properties of each connection.
///
/// `connection_info_all` asks only nodes that have finished starting, and RabbitMQ 4 accepts connections earlier.
fn connections(properties: &str) -> String {
    format!(
        "rabbit_misc:filter_exit_map(fun (Connection) -> rabbit_networking:connection_info(Connection, [{properties}]) end, \
         rabbit_networking:local_connections())"
    )
}

fn queue(row: &str) -> Queue {
    let mut words = row.rsplitn(3, ' ');
    let mut number =
        || words.next().and_then(|word| word.parse().ok()).unwrap_or_else(|| panic!("{row:?} is no queue"));
    let (consumers, messages) = (number(), number());
    Queue { name: words.next().unwrap_or_default().to_owned(), messages, consumers }
}

fn cookie(claim: &Claim) -> String {
    format!("LODETESTS{}", claim.amqp_port())
}

fn write_files(folder: &Scratch, claim: &Claim) {
    let write =
        |name: &str, text: &str| fs::write(folder.join(name), text).expect("a test's own folder can be written");
    let definitions = folder.join("definitions.json");
    write("plugins", "[].\n");
    write("definitions.json", &definitions_text());
    // Erlang's own syntax: translating a `rabbitmq.conf` takes a quarter of the start.
    let log = "{log, [{console, [{enabled, true}]}, {file, [{file, false}]}]}";
    let settings = format!("{{load_definitions, {definitions:?}}}, {{disk_free_limit, 50000000}}, {log}");
    write("rabbitmq.config", &format!("[{{rabbit, [{settings}]}}].\n"));
    link_libraries(&folder.join("libraries"));
    write(".erlang.cookie", &cookie(claim));
    let secret = fs::Permissions::from_mode(0o400);
    fs::set_permissions(folder.join(".erlang.cookie"), secret).expect("a test's own file can be made read-only");
}

/// Makes a folder of plugins with only what the broker itself needs. A start loads all of them, also those that are off.
fn link_libraries(folder: &Path) {
    fs::create_dir(folder).expect("a test's own folder can be written");
    let server = fs::canonicalize(path_of("rabbitmq-server")).expect("RabbitMQ is installed");
    let plugins = server.ancestors().nth(2).expect("the script is in `sbin`").join("plugins");
    for entry in fs::read_dir(&plugins).unwrap_or_else(|error| panic!("{}: {error}", plugins.display())).flatten() {
        let name = entry.file_name().to_string_lossy().into_owned();
        if !name.starts_with("rabbitmq_") || name.starts_with("rabbitmq_prelaunch") {
            std::os::unix::fs::symlink(entry.path(), folder.join(name)).expect("a test's own folder can be written");
        }
    }
}

fn definitions_text() -> String {
    let user = serde_json::json!({
        "name": "guest",
        "password_hash": GUEST_HASH,
        "hashing_algorithm": "rabbit_password_hashing_sha256",
        "tags": ["administrator"],
    });
    let permission = serde_json::json!({"user": "guest", "vhost": "/", "configure": ".*", "write": ".*", "read": ".*"});
    serde_json::json!({"users": [user], "vhosts": [{"name": "/"}], "permissions": [permission]}).to_string()
}
