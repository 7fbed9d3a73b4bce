//! Servers that run or start while a backup is being restored.

use std::process::Command;

use lode_core::catalog::CatalogAnswer;
use lode_core::catalog::interface::{Request, ServerRequest, VersionRequest};
use lode_smol::catalog::postgres::PostgresError;
use lode_smol::catalog::{Asked, Catalog as _, PostgresCatalog};
use lode_tests::base::scratch::Scratch;
use lode_tests::base::wait;
use lode_tests::cluster::is_ready;
use lode_tests::lode::Server;
use lode_tests::peers::postgres::Postgres;

use super::migration::UNDO_TO_9;
use super::starting::cluster_on;
use super::{blob, commit, connect, path};

/// A dump of a database, which is restored into the same one.
struct Backup<'a> {
    database: &'a str,
    folder: Scratch,
}

impl<'a> Backup<'a> {
    fn of(database: &'a str, format: &str) -> Self {
        let backup = Self { database, folder: Scratch::new() };
        let mut dump = Postgres::shared().client("pg_dump", database);
        succeeds(dump.args(["--schema=lode", "--format", format, "--file"]).arg(backup.folder.join("dump")));
        backup
    }

    fn restore(&self, options: &[&str]) {
        succeeds(Postgres::shared().client("pg_restore", self.database).args(options).arg(self.folder.join("dump")));
    }

    fn restore_with_psql(&self) {
        Postgres::shared().drop_catalog(self.database);
        let mut psql = Postgres::shared().client("psql", self.database);
        succeeds(psql.args(["--set=ON_ERROR_STOP=1", "--file"]).arg(self.folder.join("dump")));
    }
}

#[track_caller]
fn succeeds(command: &mut Command) {
    let output = command.output().expect("the program runs");
    assert!(output.status.success(), "{}", String::from_utf8_lossy(&output.stderr));
}

#[track_caller]
fn assert_waits(api: &Server, advice: &str) {
    let _ = api.get("/objects/a").expect(503);
    let _ = api.put("/objects/b", b"too early").expect(503);
    wait::until_true(wait::LIMIT, advice, || api.get("/readyz").expect(503).text().contains(advice));
}

#[test]
#[ignore = "needs PostgreSQL"]
fn servers_answer_503_and_write_nothing_until_the_restore_is_done() {
    let (postgres, database) = (Postgres::shared(), Postgres::shared().database());
    let mut cluster = cluster_on(&database);
    cluster.wait_until_ready();
    let _ = cluster.apis[0].put("/objects/a", b"kept").expect(200);
    let backup = Backup::of(&database, "custom");

    postgres.drop_catalog(&database);
    assert_waits(&cluster.apis[0], "lode catalog recover");
    cluster.add_api_with(&["--catalog".to_owned(), database.clone()]);
    wait::until_true(wait::LIMIT, "it has looked", || cluster.apis[1].log().contains("has no tables"));
    for section in ["--section=pre-data", "--section=data"] {
        backup.restore(&[section]);
        cluster.apis[1].kill();
        cluster.apis[1].start_again();
        wait::until_true(wait::LIMIT, "it listens", || std::net::TcpStream::connect(cluster.apis[1].address).is_ok());
        cluster.apis.iter().for_each(|api| assert_waits(api, "If the restore was interrupted"));
    }
    backup.restore(&["--section=post-data"]);
    for api in &cluster.apis {
        // The server may have written its settings since the backup, so that the catalog is stale.
        wait::until_true(wait::LIMIT, "the object is back", || api.get("/objects/a").text() == "kept");
    }
    assert_eq!(postgres.sql(&database, "SELECT count(*) FROM lode.keys WHERE key = 'b'"), "0");
}

/// The connections are idle during each restore, so none of their statements finds a table missing.
#[test]
#[ignore = "needs PostgreSQL"]
fn open_connections_notice_each_kind_of_restore() {
    let (postgres, database) = (Postgres::shared(), Postgres::shared().database());
    let catalog = connect(&database);
    let read = || Request::Version(VersionRequest::Read { path: path("a"), version: None });
    smol::block_on(catalog.execute(commit(&path("a"), blob(1, 1), &[]))).expect("the catalog answers");
    let (backup, script) = (Backup::of(&database, "custom"), Backup::of(&database, "plain"));
    let mut known = 0;
    let mut assert_is_noticed = |how: &str| {
        let mut rises = 0;
        let found = loop {
            let asked = smol::block_on(catalog.ask_in(known, read().into()));
            let Asked::Reconnected { generation, .. } = asked else { break asked };
            (known, rises) = (generation, rises + 1);
        };
        assert!(rises > 0 && matches!(found, Asked::Outcome(Ok(CatalogAnswer::Found(Some(_))))), "{how}: {found:?}");
    };
    assert_is_noticed("at the start");
    for option in ["--jobs=3", "--single-transaction"] {
        backup.restore(&["--clean", option]);
        assert_is_noticed(option);
    }
    script.restore_with_psql();
    assert_is_noticed("psql");

    postgres.drop_catalog(&database);
    backup.restore(&["--section=pre-data"]);
    for request in [
        read(),
        commit(&path("b"), blob(1, 2), &[]),
        Request::Server(ServerRequest::Register { uploader: blob(1, 2).uploader() }),
    ] {
        let failure = smol::block_on(catalog.execute(request)).expect_err("the tables are empty");
        assert!(failure.to_string().contains("being restored"), "{failure}");
    }
    backup.restore(&["--section=data", "--section=post-data", "--jobs=3"]);
    assert_is_noticed("in sections");
}

#[test]
#[ignore = "takes long: tests/run --all"]
fn a_running_server_migrates_a_backup_of_an_earlier_version() {
    let (postgres, database) = (Postgres::shared(), Postgres::shared().database());
    drop(connect(&database));
    postgres.sql(&database, UNDO_TO_9);
    let backup = Backup::of(&database, "plain");
    let cluster = cluster_on(&database);
    cluster.wait_until_ready();
    backup.restore_with_psql();
    wait::until_true(wait::LIMIT, "the backup is migrated and used", || {
        is_ready(cluster.apis[0].address)
            && postgres.sql(&database, "SELECT max(version) FROM lode.schema_version") == "16"
    });
}

#[test]
#[ignore = "needs PostgreSQL"]
fn no_schema_is_created_while_pg_restore_is_connected() {
    let (postgres, database) = (Postgres::shared(), Postgres::shared().database());
    let mut restore = postgres.client("psql", &database);
    let mut restore =
        restore.env("PGAPPNAME", "pg_restore").stdin(std::process::Stdio::piped()).spawn().expect("psql runs");
    let count =
        "SELECT count(*) FROM pg_stat_activity WHERE datname = current_database() AND application_name = 'pg_restore'";
    wait::until_true(wait::LIMIT, "it is connected", || postgres.sql(&database, count) == "1");
    let refused = smol::block_on(PostgresCatalog::connect(&database.parse().expect("a URL")));
    // This closes its input.
    restore.wait().expect("psql ends");
    assert!(
        matches!(&refused, Err(PostgresError::Unreachable { reason, .. }) if reason.contains("pg_restore")),
        "{refused:?}"
    );
    wait::until_true(wait::LIMIT, "it has gone", || postgres.sql(&database, count) == "0");
    drop(connect(&database));
}

/// With `--jobs`, any of them may be the last. This also fails if a migration adds one and `missing.sql` does not name it.
#[test]
#[ignore = "needs PostgreSQL"]
fn each_key_index_and_trigger_is_missed() {
    let (postgres, database) = (Postgres::shared(), Postgres::shared().database());
    drop(connect(&database));
    let missing = include_str!("../../../../runtime-smol/src/catalog/postgres/schema/missing.sql");
    let tried = format!(
        "SELECT FROM set_config('lode.version', (SELECT max(version)::text FROM lode.schema_version), false);
         CREATE FUNCTION pg_temp.missing_after(removal text) RETURNS text LANGUAGE plpgsql AS $$ DECLARE name text; BEGIN
             EXECUTE removal; EXECUTE $sql$SELECT missing FROM ({missing}) found$sql$ INTO name; RAISE EXCEPTION 'roll back';
         EXCEPTION WHEN raise_exception THEN RETURN name; END $$;
         CREATE TEMPORARY TABLE parts AS SELECT removal FROM pg_class c, LATERAL (
             SELECT format('ALTER TABLE lode.%I DROP CONSTRAINT %I CASCADE', relname, conname) FROM pg_constraint
             WHERE conrelid = c.oid AND contype IN ('p', 'u', 'f')
             UNION SELECT format('DROP INDEX %s', indexrelid::regclass) FROM pg_index WHERE indrelid = c.oid AND NOT indisunique
             UNION SELECT format('DROP TRIGGER %I ON lode.%I', tgname, relname) FROM pg_trigger WHERE tgrelid = c.oid AND NOT tgisinternal
         ) all_of_it (removal) WHERE relnamespace = 'lode'::regnamespace;
         SELECT count(*) > 50, array_agg(removal) FILTER (WHERE pg_temp.missing_after(removal) IS NULL) FROM parts"
    );
    assert_eq!(postgres.sql(&database, &tried).trim(), "t|");
}
