//! Which certificates of PostgreSQL are accepted with which URL.

use std::process::Command;

use lode_core::catalog::interface::{Answer, BlobAnswer, BlobRequest, Request, VersionAnswer};
use lode_smol::catalog::{Catalog as _, PostgresCatalog};
use lode_tests::base::scratch::Scratch;
use lode_tests::base::wait;
use lode_tests::lode;
use lode_tests::peers::postgres::Postgres;

use super::{blob, commit, connect, path};

/// Two CAs. The first one signs for a server at 127.0.0.1 and for the user `lode`. `own` is self-signed.
const MAKE: &str = "
    set -e
    new() { openssl req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -keyout $1.key -out $1.crt -subj /CN=$1 ${@:2}; }
    signed='-CA ca.crt -CAkey ca.key -addext basicConstraints=CA:FALSE'
    new ca
    new other
    new own -addext subjectAltName=IP:127.0.0.1
    new server $signed -addext subjectAltName=IP:127.0.0.1
    new lode $signed";

const NOT_ACCEPTED: &str = "the certificate of PostgreSQL is not accepted";

/// A PostgreSQL that admits clients on TCP only with TLS.
struct Stage {
    postgres: Postgres,
    database: String,
    files: Scratch,
}

impl Stage {
    /// `certificate` names the files of the server, and `method` is that of `pg_hba.conf`.
    fn new(certificate: &str, method: &str) -> Self {
        let (postgres, files) = (Postgres::start(), Scratch::new());
        let made = Command::new("bash").args(["-c", MAKE]).current_dir(files.path()).output().expect("bash runs");
        assert!(made.status.success(), "{}", String::from_utf8_lossy(&made.stderr));
        let read = |name: &str| std::fs::read(files.join(name)).expect("it was made");
        postgres.put_file("server.crt", &read(&format!("{certificate}.crt")));
        postgres.put_file("server.key", &read(&format!("{certificate}.key")));
        postgres.put_file("ca.crt", &read("ca.crt"));
        postgres.put_file("pg_hba.conf", format!("local all all trust\nhostssl all all all {method}\n").as_bytes());
        postgres.set("ssl_ca_file", "ca.crt");
        postgres.set("ssl", "on");
        postgres.stop();
        postgres.start_again();
        Self { database: postgres.database(), postgres, files }
    }

    /// In the query, `~` stands for the folder with the certificates.
    fn url(&self, query: &str) -> String {
        format!("{}?{}", self.database, query.replace('~', &self.files.path().display().to_string()))
    }

    /// Checks that the catalog opens, or else that the error contains `refusal`.
    #[track_caller]
    fn check(&self, query: &str, refusal: Option<&str>) {
        let url = self.url(query).parse().expect("the URL is valid");
        match (smol::block_on(PostgresCatalog::connect(&url)), refusal) {
            (Ok(_), None) => {}
            (Err(error), Some(refusal)) if error.to_string().contains(refusal) => {}
            (opened, _) => panic!("{query}: {:?}", opened.map(drop)),
        }
    }
}

#[test]
#[ignore = "needs PostgreSQL"]
fn the_certificate_is_checked_as_the_url_says() {
    let stage = Stage::new("server", "trust");
    for (query, refusal) in [
        ("", None),
        ("sslmode=allow", None),
        ("sslmode=disable", Some("no encryption")),
        ("sslmode=require", None),
        ("sslmode=require&sslrootcert=~/ca.crt", None),
        ("sslmode=require&sslrootcert=~/other.crt", Some(NOT_ACCEPTED)),
        ("sslmode=require&sslrootcert=~/missing.crt", Some("cannot read sslrootcert")),
        ("sslmode=verify-ca&sslrootcert=~/ca.key", Some("sslrootcert has no certificate")),
        ("sslmode=verify-ca&sslrootcert=~/other.crt", Some(NOT_ACCEPTED)),
        ("sslmode=verify-ca&sslrootcert=~/ca.crt&host=db.invalid&hostaddr=127.0.0.1", None),
        ("sslmode=verify-full&sslrootcert=~/ca.crt&host=db.invalid&hostaddr=127.0.0.1", Some(NOT_ACCEPTED)),
        ("sslmode=verify-full&sslrootcert=~/ca.crt", None),
        ("sslmode=verify-full", Some(NOT_ACCEPTED)),
        ("sslrootcert=system", Some(NOT_ACCEPTED)),
    ] {
        stage.check(query, refusal);
    }
}

#[test]
#[ignore = "needs PostgreSQL"]
fn a_file_of_roots_replaces_those_of_the_system() {
    let stage = Stage::new("server", "trust");
    let run = |query: &str| {
        let mut command = lode::command();
        command
            .args(["catalog", "export-settings", "--replace", "--catalog", &stage.url(query)])
            .arg(stage.files.join("settings"));
        let ended = command.env("SSL_CERT_FILE", stage.files.join("ca.crt")).output().expect("lode runs");
        (ended.status.success(), String::from_utf8_lossy(&ended.stderr).into_owned())
    };
    let (has_succeeded, told) = run("sslrootcert=system");
    assert!(has_succeeded, "{told}");
    for mode in ["require", "verify-ca", "verify-full"] {
        let (has_succeeded, told) = run(&format!("sslmode={mode}&sslrootcert=~/other.crt"));
        assert!(!has_succeeded && told.contains(NOT_ACCEPTED), "{mode}: {told}");
    }
    let (has_succeeded, told) = run("sslmod=verify-full");
    assert!(!has_succeeded && told.contains("`sslmod` is unknown"), "{told}");
}

#[test]
#[ignore = "needs PostgreSQL"]
fn an_address_in_the_environment_does_not_replace_the_host() {
    let stage = Stage::new("server", "trust");
    for query in ["", "sslmode=allow", "sslmode=require&host=localhost", "sslmode=verify-full&sslrootcert=~/ca.crt"] {
        let mut command = lode::command();
        command.args(["catalog", "export-settings", "--replace", "--catalog", &stage.url(query)]);
        command.arg(stage.files.join("settings"));
        // PostgreSQL does not listen there.
        command.env("PGHOSTADDR", "127.0.0.9");
        let ended = command.output().expect("lode runs");
        assert!(ended.status.success(), "{query}: {}", String::from_utf8_lossy(&ended.stderr));
    }
}

#[test]
#[ignore = "needs PostgreSQL"]
fn a_self_signed_server_and_a_client_prove_themselves_with_their_certificates() {
    let stage = Stage::new("own", "cert");
    let client = "sslcert=~/lode.crt&sslkey=~/lode.key";
    stage.check(&format!("sslmode=require&{client}"), None);
    stage.check(&format!("sslmode=verify-full&sslrootcert=~/own.crt&{client}"), None);
    stage.check(&format!("sslmode=verify-full&sslrootcert=~/ca.crt&{client}"), Some(NOT_ACCEPTED));
    stage.check("sslmode=verify-full&sslrootcert=~/own.crt", Some("requires a valid client certificate"));
}

#[test]
#[ignore = "needs PostgreSQL"]
fn verified_connections_carry_large_messages_and_are_closed() {
    let stage = Stage::new("server", "trust");
    let catalog = connect(&stage.url("sslmode=verify-full&sslrootcert=~/ca.crt"));
    let written = smol::block_on(catalog.execute(commit(&path("a"), blob(1, 1), &[])));
    assert!(matches!(written, Ok(Answer::Version(VersionAnswer::Written(_)))), "{written:?}");
    let blobs: Vec<_> = (0..2000).map(|number| blob(2, number)).collect();
    let settled = smol::block_on(catalog.execute(Request::Blob(BlobRequest::Settle { blobs, held_on: None })));
    assert!(
        matches!(&settled, Ok(Answer::Blob(BlobAnswer::Settled(fates))) if fates.len() == 2000),
        "{:?}",
        settled.err()
    );
    let all = "SELECT bool_and(ssl) FROM pg_stat_ssl JOIN pg_stat_activity USING (pid) WHERE application_name = 'lode'";
    assert_eq!(stage.postgres.sql("postgres", all), "t");
    drop(catalog);
    wait::until_true(wait::BEFORE_TIMEOUTS, "no connection is left", || stage.postgres.sql("postgres", all).is_empty());
}
