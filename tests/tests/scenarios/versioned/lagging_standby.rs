//! A standby of PostgreSQL takes over that lacks acknowledged writes. No client gets a wrong answer, not even the first one.

use std::thread;
use std::time::Duration;

use lode_tests::base::scratch::Scratch;
use lode_tests::base::wait;
use lode_tests::cluster::Cluster;
use lode_tests::http::{self, Request};
use lode_tests::lode;
use lode_tests::peers::broker::Broker;
use lode_tests::peers::curl::Curl;
use lode_tests::peers::postgres::{Postgres, Replication};

const LIMIT: Duration = Duration::from_secs(60);

const TAKE_LOCK: Request<'_> =
    Request { method: "PUT", target: "/objects/lock", headers: &[("If-None-Match", "*")], body: b"second" };

#[test]
#[ignore = "needs RabbitMQ and PostgreSQL"]
fn nothing_is_denied_or_written_twice_and_reconcile_brings_everything_back() {
    let primary = Postgres::start();
    let database = primary.database();
    let standby = primary.standby(Replication::Asynchronous);
    let url = primary.url_with(&standby, &database);
    let mut cluster = super::cluster(&Broker::shared().vhost(), Some(&url), 3);
    super::add_api(&mut cluster, Some(&url));
    cluster.wait_until_ready();
    let _ = cluster.apis[0].put("/objects/old", b"old").expect(200);
    standby.catch_up(&primary);
    standby.cut_off();
    // This API server stops, so only the data servers can tell the idle one of its commit.
    let _ = cluster.apis[2].put("/objects/of-another", b"of-another").expect(200);
    cluster.apis.remove(2).stop();
    let _ =
        http::request(cluster.apis[0].address, &Request { body: b"lock", ..TAKE_LOCK }).expect("an answer").expect(200);
    primary.kill();

    let read = |target| Request { method: "GET", target, ..Request::default() };
    let requests =
        [TAKE_LOCK, read("/objects/lock"), read("/objects/of-another"), read("/objects/"), read("/versions/lock")];
    thread::scope(|scope| {
        for (api, request) in cluster.apis.iter().flat_map(|api| requests.iter().map(|request| (api.address, request)))
        {
            scope.spawn(move || {
                wait::until_true(LIMIT, "the catalog is found stale", || {
                    let reply = http::request(api, request).expect("an answer").expect(503);
                    reply.json()["error"]["code"] == "stale_catalog"
                });
            });
        }
        standby.promote();
    });
    assert_eq!(cluster.apis[1].get("/objects/old").expect(200).text(), "old");

    let mut reconcile = lode::command();
    reconcile.args(["catalog", "reconcile", "--catalog", &url, "--data"]);
    let ran = reconcile.args(cluster.datas.iter().map(|data| data.address.to_string())).output().expect("lode runs");
    assert!(ran.status.success(), "{ran:?}");
    cluster.wait_until_ready();
    for api in &cluster.apis {
        for name in ["old", "of-another", "lock"] {
            assert_eq!(api.get(&format!("/objects/{name}")).expect(200).text(), name);
        }
        assert_eq!(http::request(api.address, &TAKE_LOCK).expect("an answer").status(), 412);
    }
}

#[test]
#[ignore = "takes long: tests/run --all"]
fn a_standby_that_does_not_know_that_a_key_is_required_opens_nothing() {
    let primary = Postgres::start();
    let database = primary.database();
    let standby = primary.standby(Replication::Asynchronous);
    let (mut cluster, folder) = (Cluster::empty(&Broker::shared().vhost()), Scratch::new());
    let key = folder.join("key").display().to_string();
    std::fs::write(&key, "LODE_ROOT_KEY=tester\nLODE_ROOT_SECRET=tester-secret\n").expect("a file can be written");
    let mut s3 = cluster.claim.api_address(0);
    s3.set_port(s3.port() + 200);
    let url = primary.url_with(&standby, &database);
    cluster.add_data();
    cluster.add_api_with(&["--catalog", &url, "--s3", &s3.to_string(), "--s3-key-file", &key].map(str::to_owned));
    cluster.wait_until_ready();
    let api = &cluster.apis[0];
    wait::until_true(LIMIT, "a PUT succeeds", || api.put("/objects/old", b"old").status() == 200);
    standby.catch_up(&primary);
    standby.cut_off();
    let _ = api.put("/objects/new", b"new").expect(200);
    let closed = lode::run(&["key", "require", "on", "--key-file", &key, "--server", &api.address.to_string()]);
    assert!(closed.status.success(), "{closed:?}");
    primary.kill();
    standby.promote();
    // The API server reads the setting every three seconds. `/access` reads it at once.
    let access = || Curl::run(&["--user", "tester:tester-secret", &format!("http://{}/access", api.address)]);
    wait::until_true(LIMIT, "the catalog is found stale", || {
        let is_stale = api.get("/readyz").text().contains("older than the data");
        assert_eq!(access().expect(200).json()["key"], "required");
        let _ = api.get("/objects/old").expect(401);
        is_stale
    });
}
