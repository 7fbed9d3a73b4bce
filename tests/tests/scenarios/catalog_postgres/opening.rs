//! How the schema is created, which databases are refused, and how many connections are opened.

use std::sync::Arc;

use futures::future::join_all;
use lode_core::catalog::interface::{Answer, BucketAnswer, BucketRequest, Request, VersionAnswer};
use lode_core::object::{Bucket, Retention};
use lode_smol::catalog::Catalog as _;
use lode_smol::catalog::postgres::{PostgresCatalog, PostgresError};
use lode_tests::peers::postgres::Postgres;

use super::{blob, commit, connect, path};

#[test]
#[ignore = "needs PostgreSQL"]
fn eight_open_an_empty_database_at_once() {
    let database = Postgres::shared().database();
    let catalogs: Vec<_> = std::thread::scope(|scope| {
        let threads: Vec<_> = (0..8).map(|_| scope.spawn(|| connect(&database))).collect();
        threads.into_iter().map(|thread| thread.join().expect("it is opened")).collect()
    });
    for catalog in catalogs {
        let objects = vec![(Bucket::objects(), Retention::Old(0))];
        assert_eq!(
            smol::block_on(catalog.execute(Request::Bucket(BucketRequest::List))),
            Ok(Answer::Bucket(BucketAnswer::Listed(objects)))
        );
    }
    assert_eq!(Postgres::shared().sql(&database, "SELECT count(*) FROM lode.schema_version"), "16");
}

#[test]
#[ignore = "needs PostgreSQL"]
fn an_existing_catalog_opens_without_a_cache_of_statements() {
    let database = Postgres::shared().database();
    drop(connect(&database));
    let catalog = connect(&format!("{database}?statement-cache-capacity=0"));
    let answer = smol::block_on(catalog.execute(commit(&path("key"), blob(1, 1), &[])));
    assert!(matches!(answer, Ok(Answer::Version(VersionAnswer::Written(_)))), "{answer:?}");
}

#[test]
#[ignore = "needs PostgreSQL"]
fn a_schema_made_by_a_later_lode_is_refused() {
    let database = Postgres::shared().database();
    drop(connect(&database));
    Postgres::shared().sql(&database, "INSERT INTO lode.schema_version (version) VALUES (99)");
    let error = refusal(&database);
    assert!(
        matches!(error, PostgresError::Newer { found: 99, .. }) && error.to_string().contains("a later one"),
        "{error}"
    );
}

#[test]
#[ignore = "needs PostgreSQL"]
fn a_schema_of_somebody_else_is_refused_and_left_alone() {
    let database = Postgres::shared().database();
    Postgres::shared().sql(&database, "CREATE SCHEMA lode; CREATE TABLE lode.keys (mine TEXT)");
    assert!(matches!(refusal(&database), PostgresError::Foreign { .. }));
    let tables = "SELECT relname FROM pg_class WHERE relnamespace = 'lode'::regnamespace AND relkind = 'r'";
    assert_eq!(Postgres::shared().sql(&database, tables), "keys");
}

#[test]
#[ignore = "needs PostgreSQL"]
fn an_empty_schema_that_was_made_for_us_is_taken() {
    let database = Postgres::shared().database();
    Postgres::shared().sql(&database, "CREATE SCHEMA lode");
    drop(connect(&database));
}

#[test]
#[ignore = "needs PostgreSQL"]
fn a_user_who_may_create_nothing_but_tables_in_the_schema_will_do() {
    let postgres = Postgres::shared();
    postgres.sql("postgres", "CREATE ROLE humble LOGIN");
    for made in ["CREATE SCHEMA lode AUTHORIZATION humble", "CREATE SCHEMA lode; GRANT ALL ON SCHEMA lode TO humble"] {
        let database = postgres.database();
        let url = database.replace("lode@", "humble@");
        assert!(refusal(&url).to_string().contains("permission denied for database"));
        // Hosted servers withhold some functions.
        postgres.sql(&database, &format!("{made}; REVOKE ALL ON FUNCTION pg_control_system FROM PUBLIC"));
        for number in 1..=2 {
            let written = smol::block_on(connect(&url).execute(commit(&path("a"), blob(1, number), &[])));
            assert!(matches!(written, Ok(Answer::Version(VersionAnswer::Written(_)))), "{made}: {written:?}");
        }
    }
}

#[test]
#[ignore = "needs PostgreSQL"]
fn a_database_that_takes_no_writes_or_no_unicode_is_refused() {
    let database = Postgres::shared().database();
    let name = database.rsplit('/').next().expect("the URL ends with the name");
    Postgres::shared().sql("postgres", &format!("ALTER DATABASE {name} SET default_transaction_read_only = on"));
    assert!(refusal(&database).to_string().contains("Lode needs the primary"));
    Postgres::shared().sql("postgres", "CREATE DATABASE ascii ENCODING 'SQL_ASCII' TEMPLATE template0");
    let ascii = database.replace(name, "ascii");
    assert!(refusal(&ascii).to_string().contains("UTF8"));
}

#[test]
#[ignore = "needs PostgreSQL"]
fn durable_commits_are_asked_for_whatever_the_database_says() {
    let database = Postgres::shared().database();
    let name = database.rsplit('/').next().expect("the URL ends with the name");
    Postgres::shared().sql("postgres", &format!("ALTER DATABASE {name} SET synchronous_commit = off"));
    Postgres::shared()
        .sql("postgres", &format!("ALTER DATABASE {name} SET default_transaction_isolation = serializable"));
    let catalog = connect(&database);
    // A trigger records the settings of the session that commits.
    Postgres::shared().sql(
        &database,
        "CREATE TABLE noted AS SELECT ''::text AS how WHERE false;
         CREATE FUNCTION note() RETURNS trigger LANGUAGE plpgsql AS $$ BEGIN
             INSERT INTO noted VALUES (current_setting('synchronous_commit') || ' ' || current_setting('transaction_isolation'));
             RETURN NEW; END $$;
         CREATE TRIGGER note BEFORE INSERT ON lode.versions FOR EACH ROW EXECUTE FUNCTION note()",
    );
    let written = smol::block_on(catalog.execute(commit(&path("a"), blob(1, 1), &[])));
    assert!(matches!(written, Ok(Answer::Version(VersionAnswer::Written(_)))), "{written:?}");
    assert_eq!(Postgres::shared().sql(&database, "SELECT how FROM noted"), "on read committed");
}

/// It takes longer to open a connection than to answer a read.
#[test]
#[ignore = "needs PostgreSQL"]
fn a_short_burst_of_requests_does_not_open_a_connection_for_each() {
    let database = Postgres::shared().database();
    let name = database.rsplit('/').next().expect("the URL ends with the name");
    let catalog = Arc::new(connect(&database));
    let read = |_| {
        let catalog = Arc::clone(&catalog);
        smol::spawn(async move { catalog.execute(Request::Bucket(BucketRequest::List)).await })
    };
    let outcomes = smol::block_on(join_all((0..16).map(read)));
    assert!(outcomes.iter().all(Result::is_ok), "{outcomes:?}");
    let count = format!("SELECT count(*) FROM pg_stat_activity WHERE datname = '{name}' AND application_name = 'lode'");
    let connections: u32 = Postgres::shared().sql(&database, &count).parse().expect("a number");
    assert!(connections < 12, "{connections} connections for 16 requests");
}

fn refusal(database: &str) -> PostgresError {
    let url = database.parse().expect("the harness gives good URLs");
    smol::block_on(PostgresCatalog::connect(&url)).expect_err("it is refused")
}
