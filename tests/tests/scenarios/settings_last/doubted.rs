//! A catalog that is empty or was set back, and is not checked yet or found stale.

use lode_tests::base::scratch::Scratch;
use lode_tests::base::wait;
use lode_tests::lode;

use super::{ADMIN, NOBODY, ROOT, Store};

const OPENING: [&str; 4] = [
    "PUT /access?key=none",
    "PUT /buckets/objects?public=read",
    // This would remove a policy that denies something.
    "PUT /buckets/objects?public=none",
    "PUT /keys/LODEADMIN?enabled=true",
];

#[test]
#[ignore = "needs RabbitMQ"]
fn an_empty_catalog_opens_nothing_before_a_data_server_is_heard() {
    let folder = Scratch::new();
    let mut store = Store::start(folder.path(), Vec::new());
    let _ = store.plain(ROOT, "PUT /access?key=required").expect(204);
    store.kill_api();
    store.cluster.datas[0].stop();
    store.catalog = folder.join("empty.db");
    store.start_api();
    let refused = store.add_key(NOBODY, "LODEINTRUDER").expect(503).text();
    assert!(refused.contains("no data server has answered yet"), "{refused}");
    for line in OPENING.into_iter().chain(["GET /access"]) {
        assert_eq!(store.plain(NOBODY, line).expect(503).json()["error"]["code"], "catalog_unavailable", "{line}");
    }
    for line in ["GET /cluster", "GET /metrics"] {
        let _ = store.plain(NOBODY, line).expect(200);
    }
    assert!(store.plain(NOBODY, "GET /readyz").expect(503).text().contains("data server"));
    assert_eq!(store.add_key(ROOT, "LODEOFROOT").json()["error"]["code"], "outcome_unknown");
    assert!(store.keys().contains("LODEOFROOT"));

    store.cluster.datas[0].start_again();
    wait::until_true(wait::LIMIT, "the data server runs", || {
        lode_tests::cluster::is_ready(store.cluster.datas[0].address)
    });
    store.recover();
    store.wait_until_ready();
    let _ = store.plain(NOBODY, "GET /objects/a").expect(401);
    let keys = store.keys();
    assert!(keys.contains("LODEADMIN") && !keys.contains("LODEINTRUDER"), "{keys}");
}

#[test]
#[ignore = "needs RabbitMQ"]
fn a_catalog_that_was_set_back_opens_nothing_but_lets_keys_be_revoked() {
    let folder = Scratch::new();
    let mut store = Store::start(folder.path(), Vec::new());
    let _ = store.add_key(NOBODY, "LODELEAKED").expect(204);
    let _ = store.s3(ROOT, "PUT /objects/a", &["--data-binary", "private"]).expect(200);
    let _ = store.set_acl("public-read").expect(200);
    let _ = store.s3(NOBODY, "GET /photos/a", &[]).expect(200);
    let backup = folder.join("backup.db");
    assert!(lode::run(&["catalog", "backup", "--catalog", &store.url(), backup.to_str().unwrap()]).status.success());
    let _ = store.set_acl("private").expect(200);
    let _ = store.plain(NOBODY, "DELETE /keys/LODEADMIN").expect(204);
    let _ = store.plain(ROOT, "PUT /access?key=required").expect(204);
    assert!(store.api.take().unwrap().terminate(wait::LIMIT).success());
    store.cluster.datas[0].stop();
    store.catalog = backup;
    store.start_api();
    let assert_nothing_opens = |store: &Store| {
        let _ = store.plain(NOBODY, "GET /objects/a").expect(503);
        let _ = store.s3(NOBODY, "GET /photos/a", &[]).expect(503);
        let _ = store.s3(NOBODY, "GET /photos/a?tagging=", &[]).expect(403);
        let _ = store.s3(ADMIN, "PUT /photos?acl=", &["-H", "x-amz-acl: public-read"]).expect(503);
        assert!(!store.s3(ROOT, "GET /photos?acl=", &[]).expect(200).text().contains("AllUsers"));
        for user in [NOBODY, ADMIN] {
            let _ = store.add_key(user, "LODEINTRUDER").expect(503);
            for line in OPENING {
                assert!(!store.plain(user, line).expect(503).text().contains("outcome_unknown"), "{line}");
            }
        }
        assert!(!store.keys().contains("LODEINTRUDER"));
    };
    assert_nothing_opens(&store);
    store.cluster.datas[0].start_again();
    let is_stale = || store.plain(NOBODY, "GET /readyz").text().contains("older than the data");
    wait::until_true(wait::LIMIT, "the catalog is found stale", is_stale);
    assert_nothing_opens(&store);
    assert_eq!(store.plain(ROOT, "GET /objects/a").expect(200).text(), "private");
    assert_eq!(store.plain(NOBODY, "DELETE /keys/LODELEAKED").json()["error"]["code"], "outcome_unknown");
    assert!(!store.keys().contains("LODELEAKED"));

    store.recover();
    store.wait_until_ready();
    let _ = store.plain(NOBODY, "GET /objects/a").expect(401);
    let _ = store.s3(NOBODY, "GET /photos/a", &[]).expect(403);
    assert!(!store.keys().contains("LODE"), "{}", store.keys());
}
