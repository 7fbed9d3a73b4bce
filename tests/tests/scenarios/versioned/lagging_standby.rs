//! A standby of PostgreSQL takes over that lacks acknowledged writes. No client gets a wrong answer, not even the first one.

use std::thread;
use std::time::Duration;

use lode_tests::broker::Broker;
use lode_tests::http::{self, Request};
use lode_tests::postgres::{Postgres, Replication};
use lode_tests::{lode, wait};

const LIMIT: Duration = Duration::from_secs(60);

const TAKE_LOCK: Request<'_> =
    Request { method: "PUT", target: "/objects/lock", headers: &[("If-None-Match", "*")], body: b"second" };

#[test]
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
