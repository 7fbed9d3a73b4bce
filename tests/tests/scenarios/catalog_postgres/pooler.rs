//! Connection poolers between Lode and PostgreSQL: PgBouncer in the modes in which poolers differ.

use std::os::unix::fs::chown;
use std::process::Command;
use std::sync::Arc;
use std::time::{Duration, Instant};

use futures::future::join_all;
use lode_core::catalog::CatalogFailure;
use lode_core::catalog::interface::{Answer, Request, VersionAnswer, VersionRequest};
use lode_smol::catalog::Catalog as _;
use lode_smol::catalog::postgres::{PostgresCatalog, PostgresError};
use lode_tests::base::process::{Process, Signal};
use lode_tests::base::scratch::Scratch;
use lode_tests::base::wait;
use lode_tests::lode;
use lode_tests::peers::postgres::Postgres;

use super::{blob, commit, connect, path};

const LIMIT: Duration = wait::LIMIT;
/// The user `nobody`. PgBouncer refuses to run as root, so it runs as this user if the tests run as root.
const NOBODY: u32 = 65534;

/// A PgBouncer for one test and one database. It listens on a Unix socket in its own folder.
struct Pooler {
    url: String,
    process: Process,
    folder: Scratch,
}

impl Pooler {
    /// Starts a pooler with these settings for the database of this URL.
    fn start(database: &str, settings: &str) -> Self {
        let folder = Scratch::new();
        let (server, name) = database.rsplit_once('/').expect("the URL ends with the name");
        let port = server.rsplit(':').next().expect("the URL has a port");
        let place = folder.path().display();
        let ini = format!(
            "[databases]\n{name} = host=127.0.0.1 port={port} user=lode\n\
             [pgbouncer]\nunix_socket_dir = {place}\nlisten_port = 6432\nauth_type = any\n\
             logfile = {place}/log\npidfile = {place}/pid\n{settings}\n"
        );
        let file = folder.join("pgbouncer.ini");
        std::fs::write(&file, ini).expect("a test's own folder can be written");
        let mut command = Command::new("pgbouncer");
        if rustix::process::geteuid().is_root() {
            chown(folder.path(), Some(NOBODY), Some(NOBODY)).expect("root may give its folder away");
            command = Command::new("setpriv");
            let id = NOBODY.to_string();
            command.args(["--reuid", &id, "--regid", &id, "--clear-groups", "--pdeathsig", "KILL"]);
            // The folder may be inside one that only root may enter.
            command.args(["--inh-caps", "+dac_override", "--ambient-caps", "+dac_override", "--", "pgbouncer"]);
        }
        let process = Process::start("pgbouncer", command.arg("--quiet").arg(file), folder.path());
        wait::until_true(LIMIT, "PgBouncer listens", || {
            let advice = "install it (on Debian: apt-get install pgbouncer), or use tests/run";
            assert!(process.is_alive(), "PgBouncer has ended; {advice}:\n{}", process.stderr());
            folder.join(".s.PGSQL.6432").exists()
        });
        Self { url: format!("postgres:///{name}?host={place}&port=6432&user=lode"), process, folder }
    }
}

fn refusal(url: &str) -> PostgresError {
    let url = url.parse().expect("the harness gives good URLs");
    smol::block_on(PostgresCatalog::connect(&url)).expect_err("it is refused")
}

#[test]
#[ignore = "needs PostgreSQL and PgBouncer"]
fn a_pooler_that_shares_its_connections_is_refused_before_anything_is_written() {
    for settings in [
        "pool_mode = transaction\ndefault_pool_size = 1",
        "pool_mode = transaction",
        "pool_mode = transaction\nmin_pool_size = 2\nserver_round_robin = 1",
        "pool_mode = transaction\nmin_pool_size = 5\nserver_round_robin = 1",
        "pool_mode = transaction\nserver_reset_query_always = 1",
        "pool_mode = statement",
    ] {
        let database = Postgres::shared().database();
        let pooler = Pooler::start(&database, settings);
        // On the second attempt, the pooler reuses its connections to PostgreSQL.
        for _ in 0..2 {
            let error = refusal(&pooler.url);
            let told = error.to_string();
            assert!(matches!(error, PostgresError::Refused { .. }), "{settings}: {error:?}");
            assert!(told.contains("set it to the mode `session`, or use the address of PostgreSQL"), "{told}");
        }
        let schemas = "SELECT count(*) FROM pg_namespace WHERE nspname = 'lode'";
        assert_eq!(Postgres::shared().sql(&database, schemas), "0", "{settings}");
    }
}

#[test]
#[ignore = "needs PostgreSQL and PgBouncer"]
fn a_pooler_that_gives_each_client_a_connection_of_its_own_will_do() {
    let database = Postgres::shared().database();
    let pooler = Pooler::start(&database, "pool_mode = session");
    for round in 0..3 {
        let catalog = Arc::new(connect(&pooler.url));
        let ask = |number: u64| {
            let catalog = Arc::clone(&catalog);
            let written = commit(&path(&format!("{number}")), blob(1 + round, number), &[]);
            smol::spawn(async move {
                // On a busy machine, a request may give up waiting for one of Lode's own connections.
                let began = Instant::now();
                loop {
                    match catalog.execute(written.clone()).await {
                        Err(CatalogFailure::Unavailable { reason })
                            if reason.contains("have been in use") && began.elapsed() < LIMIT => {}
                        outcome => return outcome,
                    }
                }
            })
        };
        for outcome in smol::block_on(join_all((0..64).map(ask))) {
            assert!(matches!(outcome, Ok(Answer::Version(VersionAnswer::Written(_)))), "{outcome:?}");
        }
    }
    assert_eq!(Postgres::shared().sql(&database, "SELECT count(*) FROM lode.schema_version"), "16");
}

/// Lode cannot open a second connection to check for sharing. It need not, because no other client can use this
/// connection.
#[test]
#[ignore = "needs PostgreSQL and PgBouncer"]
fn a_pooler_with_one_connection_for_one_client_will_do() {
    let pooler = Pooler::start(&Postgres::shared().database(), "pool_mode = session\ndefault_pool_size = 1");
    let catalog = connect(&pooler.url);
    let read = Request::Version(VersionRequest::Read { path: path("a"), version: None });
    assert_eq!(smol::block_on(catalog.execute(read)), Ok(Answer::Version(VersionAnswer::Found(None))));
}

/// The mode of a pooler can be changed at any time.
#[test]
#[ignore = "needs PostgreSQL and PgBouncer"]
fn a_pooler_that_begins_to_share_its_connections_is_found_out() {
    let pooler = Pooler::start(&Postgres::shared().database(), "pool_mode = session");
    let catalog = connect(&pooler.url);
    let read =
        || smol::block_on(catalog.execute(Request::Version(VersionRequest::Read { path: path("a"), version: None })));
    assert_eq!(read(), Ok(Answer::Version(VersionAnswer::Found(None))));
    let file = pooler.folder.join("pgbouncer.ini");
    let settings = std::fs::read_to_string(&file).expect("it was written");
    let settings = settings.replace("pool_mode = session", "pool_mode = transaction\nserver_reset_query_always = 1");
    std::fs::write(&file, settings).expect("a test's own folder can be written");
    pooler.process.signal(Signal::HUP);
    wait::until_true(LIMIT, "it is found out", || {
        // Lode does not check connections that it used a moment ago.
        std::thread::sleep(Duration::from_millis(1200));
        matches!(read(), Err(CatalogFailure::Unavailable { reason }) if reason.contains("a connection pooler between this server and PostgreSQL"))
    });
}

#[test]
#[ignore = "needs PostgreSQL and PgBouncer"]
fn an_api_server_behind_such_a_pooler_ends_at_once_and_says_why() {
    let pooler = Pooler::start(&Postgres::shared().database(), "pool_mode = transaction");
    let arguments = ["api", "--listen", "127.0.0.1:1", "--bus", "amqp://127.0.0.1:1", "--catalog", &pooler.url];
    let ended = lode::run(&arguments);
    let told = String::from_utf8_lossy(&ended.stderr);
    assert_eq!(ended.status.code(), Some(1), "{told}");
    assert!(told.contains("PgBouncer") && told.contains("`session`"), "{told}");
}

#[test]
#[ignore = "needs PostgreSQL and PgBouncer"]
fn a_database_that_is_down_behind_a_pooler_is_awaited_and_a_wrong_name_is_not() {
    let claim = lode_tests::base::claim::Claim::new();
    let pooler =
        Pooler::start(&format!("postgres://127.0.0.1:{}/down", claim.postgres_port()), "client_login_timeout = 1");
    for _ in 0..2 {
        let error = refusal(&pooler.url);
        assert!(matches!(error, PostgresError::Unreachable { .. }), "{error}");
    }
    assert!(matches!(refusal(&pooler.url.replace("///down", "///other")), PostgresError::Refused { .. }));
}

#[test]
#[ignore = "needs PostgreSQL and PgBouncer"]
fn the_server_does_not_repeat_a_password_that_has_landed_in_the_name_of_the_database() {
    let told = refusal(&format!("{},lode:s3cret@other/lode", Postgres::shared().database())).to_string();
    assert!(told.contains("3D000") && !told.contains("s3cret"), "{told}");
}
