//! S3 Object Lock: no request removes a locked version, and locks survive the loss of the catalog.

use lode_tests::base::wait;
use lode_tests::http::{self, Request};
use lode_tests::lode;
use lode_tests::peers::python::python;

use crate::s3_clients::{Store, installed};
use crate::s3_rebuilt::{rebuild, replace_catalog};

fn run(store: &Store, part: &str) {
    let said = store.run(python("s3_object_lock.py").args([&store.endpoint(0), &store.endpoint(1), part]));
    assert!(said.contains("\nOK"), "{said}");
}

#[test]
#[ignore = "needs Python"]
fn boto3_locks_versions_and_nothing_removes_them() {
    run(&Store::start_with(&["--lifecycle-day", "2s"]), "Locks");
}

/// The plain interface does not know locks, but the catalog does.
#[test]
#[ignore = "needs Python"]
fn the_plain_interface_gets_no_way_round_locks() {
    let store = Store::start();
    let said =
        store.run(python("s3_object_lock.py").args([&store.endpoint(0), &store.endpoint(1), "OfPlainInterface"]));
    assert!(said.contains("\nOK"), "{said}");
    let send = |method, target: &str| {
        let request = Request { method, target, headers: &[], body: b"" };
        let reply = http::request(store.dev.apis[1], &request).unwrap_or_else(|failure| panic!("{target}: {failure}"));
        (reply.status(), reply.text())
    };
    for (method, target) in [("DELETE", "/objects/a?version=1"), ("PUT", "/buckets/objects?old_versions=0")] {
        let (status, told) = send(method, target);
        assert!(status == 403 && told.contains("\"locked\""), "{method} {target}: {status} {told}");
    }
    // The old version is more than the bucket keeps from now on.
    assert_eq!(send("PUT", "/buckets/objects?old_versions=1").0, 204);
    for _ in 0..3 {
        assert_eq!(send("PUT", "/objects/a").0, 200);
    }
    assert_eq!(send("DELETE", "/objects/a").0, 204);
    let versions = send("GET", "/versions/a").1;
    assert_eq!(versions.lines().count(), 3, "{versions}");
    assert_eq!(send("GET", "/objects/a?version=1").0, 200);
}

#[test]
#[ignore = "takes long: tests/run --all"]
fn a_rebuilt_catalog_has_the_locks() {
    let mut store = Store::start();
    run(&store, "BeforeTheLoss");
    let mut attempts = 0;
    // Data servers learn the number of a version a moment after it was written.
    wait::until_true(wait::LIMIT, "the data servers know all versions", || {
        attempts += 1;
        let new = store.folder.join(&format!("new-{attempts}.db"));
        !store.run(&mut rebuild(&store, &new)).contains("guesses")
    });
    let new = store.folder.join(&format!("new-{attempts}.db"));
    store.restart(|root| replace_catalog(root, Some(&new)));
    run(&store, "AfterTheLoss");
}

/// The backup is from before any bucket had locks.
#[test]
#[ignore = "takes long: tests/run --all"]
fn accepting_a_backup_gives_up_no_locked_version() {
    let mut store = Store::start();
    let aws = |store: &Store, arguments: &str| {
        store.run(installed("aws").args(["--endpoint-url", &store.endpoint(0), "s3api"]).args(arguments.split(' ')))
    };
    let backup = store.folder.join("backup.db");
    let catalog = format!("sqlite:{}", store.folder.join("root/catalog.db").display());
    aws(&store, "put-object --bucket photos --key before");
    store.run(lode::command().args(["catalog", "backup", "--catalog", &catalog]).arg(&backup));
    aws(&store, "create-bucket --bucket vault --object-lock-enabled-for-bucket");
    aws(&store, "put-object --bucket vault --key held --object-lock-legal-hold-status ON");
    store.restart_stale(|root| replace_catalog(root, Some(&backup)));
    let datas: Vec<String> = store.dev.datas.iter().map(ToString::to_string).collect();
    for (named, reason) in [(&datas[..], "S3 Object Lock protects"), (&datas[1..], "may have locked objects")] {
        let mut accept = lode::command();
        let ran = accept.args(["catalog", "accept", "--catalog", &catalog, "--data"]).args(named).output();
        let ran = ran.expect("lode can be started");
        let said = String::from_utf8_lossy(&ran.stderr);
        assert!(!ran.status.success() && said.contains(reason), "{said}");
    }
    let mut reconcile = lode::command();
    reconcile.args(["catalog", "reconcile", "--catalog", &catalog, "--data"]).args(&datas);
    store.run(reconcile.arg("--s3-key-file").arg(store.folder.join("root/s3-root-key")));
    store.restart(|_| {});
    assert!(aws(&store, "get-object-legal-hold --bucket vault --key held").contains("ON"));
}
