//! A primary with a streaming standby: failovers, and a synchronous standby that is away.

use std::sync::Arc;
use std::time::Duration;

use futures::future::join_all;
use lode_core::catalog::CatalogFailure;
use lode_core::catalog::interface::{Answer, BucketRequest, Request, VersionAnswer, VersionRequest};
use lode_smol::catalog::{Asked, Catalog as _, PostgresCatalog};
use lode_tests::base::wait;
use lode_tests::cluster::is_ready;
use lode_tests::lode;
use lode_tests::peers::postgres::{Postgres, Replication};

use super::starting::cluster_on;
use super::{blob, commit, connect, path};

const LIMIT: Duration = Duration::from_secs(60);

const MANUAL: &str = include_str!("../../../../runtime-smol/docs/cluster.md");

const WAITING: &str = "SELECT count(*) FROM pg_stat_activity WHERE wait_event = 'SyncRep'";

fn write(catalog: &PostgresCatalog, key: &str, number: u64) -> Result<Answer, CatalogFailure> {
    smol::block_on(catalog.execute(commit(&path(key), blob(1, number), &[])))
}

fn write_soon(catalog: &PostgresCatalog, key: &str, number: u64) {
    wait::until_true(LIMIT, "a write succeeds", || {
        matches!(write(catalog, key, number), Ok(Answer::Version(VersionAnswer::Written(_))))
    });
}

/// Whether the key exists. `None` if the catalog fails.
fn has(catalog: &PostgresCatalog, key: &str) -> Option<bool> {
    let found =
        smol::block_on(catalog.execute(Request::Version(VersionRequest::Read { path: path(key), version: None })));
    found.ok().map(|found| matches!(found, Answer::Version(VersionAnswer::Found(Some(_)))))
}

/// The indented line of the manual that begins with this text.
fn in_manual(begin: &str) -> &'static str {
    let mut lines = MANUAL.lines().filter(|line| line.starts_with("    ")).map(str::trim_start);
    lines.find(|line| line.starts_with(begin)).unwrap_or_else(|| panic!("the manual has no line with {begin}"))
}

#[test]
#[ignore = "needs PostgreSQL"]
fn with_standbys_as_in_the_manual_a_failover_loses_nothing_and_the_status_shows_them() {
    let primary = Postgres::start();
    let database = primary.database();
    let [lagging, current] = [(); 2].map(|()| primary.standby(Replication::Asynchronous));
    let (_, query) = in_manual("export LODE_CATALOG='postgres:").split_once('?').expect("the URL has a query");
    // A standby comes first.
    let cluster = cluster_on(&format!("{}?{}", current.url_with(&primary, &database), query.trim_end_matches('\'')));
    let api = &cluster.apis[0];
    let put = |key: &str| wait::until_true(LIMIT, "a PUT succeeds", || api.put(key, key.as_bytes()).status() == 200);
    let await_status = |standbys: usize, is_synchronous: bool| {
        wait::until(LIMIT, &format!("the status shows {standbys} standbys"), || {
            let status = api.get("/cluster").json();
            let shown = &status["catalog"]["database"];
            let warns = status["verdict"].as_array()?.iter().any(|found| found["cause"] == "no_synchronous_standby");
            let is_shown = shown["standbys"].as_array()?.len() == standbys && shown["is_synchronous"] == is_synchronous;
            is_shown.then(|| (warns, shown["standbys"][0].clone()))
        })
    };
    let (warns, _) = await_status(2, false);
    assert!(warns);

    for server in [&primary, &lagging, &current] {
        server.sql("postgres", in_manual("ALTER SYSTEM SET synchronous_standby_names"));
        server.sql("postgres", in_manual("SELECT pg_reload_conf"));
    }
    primary.sql("postgres", in_manual("GRANT pg_read_all_stats"));
    lagging.cut_off();
    await_status(1, true);
    put("/objects/before");

    primary.kill();
    let position = |standby: &Postgres| standby.sql("postgres", in_manual("SELECT greatest")).parse::<u64>().unwrap();
    assert!(position(&lagging) < position(&current));
    assert_eq!(current.sql("postgres", in_manual("SELECT pg_promote")), "t");
    await_status(0, true);
    lagging.follow(&current);
    put("/objects/after");
    let (warns, standby) = await_status(1, true);
    assert!(!warns && standby["lag_bytes"].is_u64(), "{standby}");
    for key in ["/objects/before", "/objects/after"] {
        assert_eq!(api.get(key).expect(200).text(), key);
    }
    cluster.assert_all_alive();
}

#[test]
#[ignore = "needs PostgreSQL"]
fn after_a_failover_nothing_is_sent_in_the_old_generation_and_the_old_primary_is_shunned() {
    let primary = Postgres::start();
    let database = primary.database();
    let standby = primary.standby(Replication::Asynchronous);
    let url = primary.url_with(&standby, &database);
    let catalog = connect(&url);
    write_soon(&catalog, "kept", 1);
    standby.catch_up(&primary);
    standby.cut_off();
    write_soon(&catalog, "lost", 2);
    let fenced = |generation| {
        wait::until(LIMIT, "the catalog is reached", || {
            let asked = smol::block_on(catalog.ask_in(generation, commit(&path("fenced"), blob(1, 3), &[]).into()));
            assert!(!matches!(asked, Asked::Outcome(Ok(_))), "{asked:?}");
            if let Asked::Reconnected { generation, .. } = asked { Some(generation) } else { None }
        })
    };
    let before = fenced(0);
    let same = smol::block_on(catalog.ask_in(before, Request::Bucket(BucketRequest::List).into()));
    assert!(matches!(same, Asked::Outcome(Ok(_))), "{same:?}");

    primary.kill();
    standby.promote();
    assert!(fenced(before) > before);
    assert_eq!(["kept", "lost", "fenced"].map(|key| has(&catalog, key)), [Some(true), Some(false), Some(false)]);

    primary.start_again();
    assert_eq!(has(&connect(&url), "lost"), Some(false), "a new server chooses the later timeline");
    standby.stop();
    wait::until_true(LIMIT, "the old primary is refused", || {
        write(&catalog, "split", 4).expect_err("there is no primary").to_string().contains("before a failover")
    });
    standby.start_again();
    write_soon(&catalog, "back", 5);
}

#[test]
#[ignore = "takes long: tests/run --all"]
fn a_server_that_has_started_on_a_former_primary_moves_to_its_successor_and_warns() {
    let former = Postgres::start();
    let database = former.database();
    let successor = former.standby(Replication::Asynchronous);
    let url = former.url_with(&successor, &database);
    drop(connect(&url));
    successor.catch_up(&former);
    successor.promote();
    successor.stop();
    let cluster = cluster_on(&url);
    let await_status = |primary: &Postgres, warns: bool| {
        wait::until(LIMIT, &format!("the server uses port {}", primary.port()), || {
            let status = cluster.apis[0].get("/cluster").json();
            let uses_it = status["catalog"]["database"]["primary"].as_str()?.ends_with(&format!(":{}", primary.port()));
            let has_warning = status["verdict"].as_array()?.iter().any(|found| found["cause"] == "second_primary");
            (uses_it && has_warning == warns).then_some(())
        });
    };
    await_status(&former, false);

    successor.start_again();
    await_status(&successor, true);
    let data = cluster.datas[0].address.to_string();
    let recovery =
        lode::command().args(["catalog", "recover", "--catalog", &url, "--data", &data]).output().expect("lode runs");
    let message = String::from_utf8_lossy(&recovery.stderr);
    assert!(!recovery.status.success() && message.contains("more than one primary"), "{message}");

    former.stop();
    await_status(&successor, false);
}

#[test]
#[ignore = "takes long: tests/run --all"]
fn a_first_host_that_hangs_is_passed_over() {
    let primary = Postgres::start();
    let database = primary.database();
    let standby = primary.standby(Replication::Synchronous);
    let url = primary.url_with(&standby, &database);
    let catalog = connect(&url);
    write_soon(&catalog, "before", 1);
    primary.pause();
    standby.promote();
    assert!(wait::until(LIMIT, "the new primary is found", || has(&catalog, "before")));
    write_soon(&connect(&url), "after", 2);
    primary.resume();
}

#[test]
#[ignore = "needs PostgreSQL"]
fn a_promoted_standby_is_found_while_the_old_primary_still_waits_for_it() {
    let primary = Postgres::start();
    let database = primary.database();
    let standby = primary.standby(Replication::Synchronous);
    let url = primary.url_with(&standby, &database);
    let catalog = connect(&url);
    standby.promote();
    write_soon(&connect(&url), "new", 1);
    wait::until_true(LIMIT, "the server that only reads follows", || {
        smol::block_on(catalog.write_obstacle());
        has(&catalog, "new") == Some(true)
    });
}

#[test]
#[ignore = "takes long: tests/run --all"]
fn while_the_synchronous_standby_is_away_reads_go_on_and_commits_do_not_pile_up() {
    let primary = Postgres::start();
    // As with logins that are rotated: the tables belong to a role without privileges.
    let database = primary.database();
    let name = database.rsplit('/').next().expect("the URL names the database");
    primary.sql("postgres", &format!("CREATE ROLE keeper; ALTER DATABASE {name} OWNER TO keeper"));
    let database = format!("{database}?options=-c%20role%3Dkeeper");
    let standby = primary.standby(Replication::Synchronous);
    let catalog = Arc::new(connect(&database));
    write_soon(&catalog, "before", 0);
    standby.cut_off();
    let mut numbers = 1..;
    let mut write_many = |catalog: &Arc<PostgresCatalog>| {
        let write = |number: u64| {
            let (catalog, request) = (Arc::clone(catalog), commit(&path(&number.to_string()), blob(1, number), &[]));
            smol::spawn(async move { catalog.execute(request).await })
        };
        numbers.by_ref().take(40).map(write).collect::<Vec<_>>()
    };
    let writes = write_many(&catalog);
    wait::until_true(LIMIT, "commits wait", || primary.sql("postgres", WAITING) != "0");
    assert_eq!(has(&catalog, "before"), Some(true));
    let outcomes = smol::block_on(join_all(writes));
    assert!(outcomes.iter().all(Result::is_err), "{outcomes:?}");
    let waiting = primary.sql("postgres", WAITING);
    assert!(waiting.parse::<u32>().expect("a number") <= 12, "{waiting}");

    for catalog in [Arc::clone(&catalog), Arc::new(connect(&database))] {
        assert!(smol::block_on(join_all(write_many(&catalog))).iter().all(Result::is_err));
        let refused = write(&catalog, "refused", 1000).expect_err("no standby confirms it").to_string();
        assert!(refused.contains("synchronous standby") && refused.contains("nothing was changed"), "{refused}");
        assert_eq!(primary.sql("postgres", WAITING), waiting);
        assert_eq!(has(&catalog, "before"), Some(true));
    }
    assert_eq!(primary.sql(&database, "SELECT count(*) FROM lode.versions"), "1", "no local commit is visible");
    standby.follow(&primary);
    write_soon(&catalog, "after", 1001);
}

#[test]
#[ignore = "needs PostgreSQL"]
fn a_commit_whose_wait_for_the_standby_is_cancelled_is_not_acknowledged() {
    let primary = Postgres::start();
    let database = primary.database();
    let standby = primary.standby(Replication::Synchronous);
    let catalog = connect(&database);
    standby.cut_off();
    let cancel = "SELECT pg_cancel_backend(pid) FROM pg_stat_activity
                  WHERE wait_event = 'SyncRep' AND query_start < now() - interval '300 ms'";
    let outcome = std::thread::scope(|scope| {
        let writing = scope.spawn(|| write(&catalog, "local", 1));
        wait::until_true(LIMIT, "the wait is cancelled", || primary.sql("postgres", cancel) == "t");
        writing.join().expect("it ends")
    });
    assert!(matches!(outcome, Err(CatalogFailure::Unknown { .. })), "{outcome:?}");
}

#[test]
#[ignore = "needs PostgreSQL"]
fn readyz_says_that_the_synchronous_standby_is_away_although_nobody_writes() {
    let primary = Postgres::start();
    let database = primary.database();
    let standby = primary.standby(Replication::Synchronous);
    let cluster = cluster_on(&database);
    let api = &cluster.apis[0];
    wait::until_true(LIMIT, "a PUT succeeds", || api.put("/objects/a", b"before").status() == 200);
    standby.cut_off();
    wait::until_true(LIMIT, "/readyz gives the reason", || {
        let reply = api.get("/readyz");
        reply.status() == 503 && reply.text().contains("synchronous standby")
    });
    assert_eq!(api.get("/objects/a").expect(200).text(), "before");
    let _ = api.put("/objects/a", b"meanwhile").expect(503);
    standby.follow(&primary);
    wait::until_true(LIMIT, "it is ready again", || is_ready(api.address));
    wait::until_true(LIMIT, "a PUT succeeds again", || api.put("/objects/a", b"after").status() == 200);
}
