//! Versions of S3 clients in a catalog that was lost and rebuilt.

use std::net::SocketAddr;
use std::path::Path;
use std::process::Command;
use std::time::Duration;

use lode_core::catalog::BucketRecord;
use lode_core::catalog::interface::{
    Answer, BlobAnswer, BlobRequest, BucketAnswer, BucketRequest, ListAnswer, ListRequest, Request,
};
use lode_core::catalog::version_listing::{VersionPage, VersionQuery};
use lode_core::object::Bucket;
use lode_smol::catalog::Catalog as _;
use lode_smol::catalog::sqlite::SqliteCatalog;
use lode_tests::base::scratch::Scratch;
use lode_tests::base::{content, wait};
use lode_tests::cluster::Cluster;
use lode_tests::lode;
use lode_tests::peers::broker::Broker;
use lode_tests::peers::curl::Curl;
use lode_tests::peers::python::python;
use lode_tests::upkeep::held;

use crate::plain_keys::SIGNED;
use crate::s3_clients::{Store, installed};

/// The versions in a catalog: bucket, key, number, whether it is `null`, the latest, and an object.
type Listed = Vec<(Bucket, String, u64, bool, bool, bool)>;

/// Reads all buckets, except the hidden ones, and their versions.
fn read(catalog: &Path) -> (Vec<BucketRecord>, Listed) {
    let catalog = SqliteCatalog::open(catalog).expect("the catalog opens");
    let ask = |request| smol::block_on(catalog.execute(request)).expect("the catalog answers");
    let Answer::Bucket(BucketAnswer::Records(mut buckets)) =
        ask(Request::Bucket(BucketRequest::Describe { bucket: None }))
    else {
        panic!("it tells buckets")
    };
    buckets.retain(|record| record.versioning.is_some());
    let mut listed = Vec::new();
    for record in &buckets {
        let bucket = record.bucket.clone();
        let query = VersionQuery { bucket, prefix: String::new(), delimiter: None, after: None, limit: 1000 };
        let Answer::List(ListAnswer::Versions(Some(VersionPage { versions, .. }))) =
            ask(Request::List(ListRequest::Versions(query)))
        else {
            panic!("it lists versions")
        };
        listed.extend(versions.into_iter().map(|version| {
            let (key, number, is_object) =
                (version.key.to_string(), version.version.number(), version.content.is_some());
            (record.bucket.clone(), key, number, version.is_null, version.is_latest, is_object)
        }));
    }
    (buckets, listed)
}

/// The rebuild is told that no old versions were kept, which is true of the other buckets.
#[test]
#[ignore = "a variation of another test: tests/run --all"]
fn versions_their_ids_and_versioning_are_the_same() {
    let store = Store::start();
    let said = store.run(python("s3_versions.py").args([store.endpoint(0), store.endpoint(1)]));
    assert!(said.contains("\nOK"), "{said}");
    let (buckets, listed) = read(&store.folder.join("root/catalog.db"));
    assert!(buckets.len() > 2 && listed.len() > 5, "{buckets:?} {listed:?}");
    let mut attempts = 0;
    // Data servers learn the number of a version a moment after it was written, and lose a replaced one a moment later.
    wait::until_true(wait::LIMIT, "the data servers know all versions", || {
        attempts += 1;
        let new = store.folder.join(&format!("new-{attempts}.db"));
        // Clients have deleted buckets and created them again.
        let said = store.run(rebuild(&store, &new).args(["--earlier-buckets", "drop"]));
        !said.contains("guesses") && read(&new) == (buckets.clone(), listed.clone())
    });
}

/// Rebuilds the catalog from what objects and notes say, without the copy of the settings.
pub(crate) fn rebuild(store: &Store, new: &Path) -> Command {
    let mut command = rebuild_all(store, new);
    command.args(["--settings", "none"]);
    command
}

fn rebuild_all(store: &Store, new: &Path) -> Command {
    let mut command = lode::command();
    command.args(["rebuild-catalog", "--old-versions", "0", "--catalog", &format!("sqlite:{}", new.display())]);
    command.arg("--data").args(store.dev.datas.iter().map(ToString::to_string));
    command
}

/// Puts this catalog in the place of the old one, or removes the old one.
pub(crate) fn replace_catalog(root: &Path, new: Option<&Path>) {
    for ending in ["", "-wal", "-shm"] {
        let _may_be_missing = std::fs::remove_file(root.join(format!("catalog.db{ending}")));
    }
    if let Some(new) = new {
        std::fs::rename(new, root.join("catalog.db")).expect("the catalog can be replaced");
    }
}

/// Replaces the catalog with an empty one that the operator has decided to use.
fn start_afresh(root: &Path) {
    replace_catalog(root, None);
    let file = root.join("catalog.db");
    SqliteCatalog::open(&file).expect("a catalog can be created").close();
    lode::start_afresh(&format!("sqlite:{}", file.display()));
}

/// After the loss, the operator goes on with an empty catalog, in which a client creates the bucket again.
#[test]
#[ignore = "takes long: tests/run --all"]
fn what_a_lost_catalog_had_comes_back_although_an_empty_one_was_used() {
    let mut store = Store::start();
    let [file, new, back] = ["large", "new.db", "back"].map(|name| store.folder.join(name));
    let body = content::bytes("large", 17 << 20);
    std::fs::write(&file, &body).expect("a file can be written");
    let s5cmd = |store: &Store, arguments: &[&str]| {
        let _ = store.run(installed("s5cmd").args(["--endpoint-url", &store.endpoint(0)]).args(arguments));
    };
    s5cmd(&store, &["cp", &file.display().to_string(), "s3://photos/before"]);
    store.restart(start_afresh);
    s5cmd(&store, &["mb", "s3://photos"]);
    s5cmd(&store, &["cp", &file.display().to_string(), "s3://photos/meanwhile"]);
    let refused = rebuild(&store, &new).output().expect("lode can be started");
    let said = String::from_utf8_lossy(&refused.stderr);
    assert!(
        !refused.status.success() && said.contains("photos (1 blobs)") && said.contains("--earlier-buckets keep"),
        "{said}"
    );
    let _ = store.run(rebuild(&store, &new).args(["--earlier-buckets", "keep"]));
    store.restart(|root| replace_catalog(root, Some(&new)));
    for name in ["before", "meanwhile"] {
        s5cmd(&store, &["cp", &format!("s3://photos/{name}"), &back.display().to_string()]);
        content::assert_same(&std::fs::read(&back).expect("the object is there"), &body, name);
    }
}

/// The source of the copy was deleted before the catalog was lost.
#[test]
#[ignore = "a variation of another test: tests/run --all"]
fn the_copy_of_a_large_object_is_there_again() {
    let mut store = Store::start();
    let body = content::bytes("large", 17 << 20);
    let [file, new, back] = ["large", "new.db", "back"].map(|name| store.folder.join(name));
    std::fs::write(&file, &body).expect("a file can be written");
    let s5cmd = |store: &Store, arguments: &[&str]| {
        let _ = store.run(installed("s5cmd").args(["--endpoint-url", &store.endpoint(0)]).args(arguments));
    };
    s5cmd(&store, &["cp", &file.display().to_string(), "s3://photos/large"]);
    s5cmd(&store, &["cp", "s3://photos/large", "s3://films/copy"]);
    s5cmd(&store, &["rm", "s3://photos/large"]);
    let _ = store.run(&mut rebuild(&store, &new));
    store.restart(|root| replace_catalog(root, Some(&new)));
    s5cmd(&store, &["cp", "s3://films/copy", &back.display().to_string()]);
    content::assert_same(&std::fs::read(&back).expect("the copy is there"), &body, "the copy");
}

/// The cluster stops right after the last change, and the command is told one data server.
#[test]
#[ignore = "needs Python"]
fn all_that_was_acknowledged_holds_in_a_restored_and_in_a_lost_catalog() {
    let mut store = Store::start();
    let client = |store: &Store, part: &str| {
        let said = store.run(python("s3_recovered.py").args([&store.endpoint(0), part]));
        assert!(said.contains("\nOK"), "{said}");
    };
    let [backup, new, key] = ["backup.db", "new.db", "root/s3-root-key"].map(|name| store.folder.join(name));
    let catalog = store.folder.join("root/catalog.db");
    let recover = |store: &Store, catalog: &Path| {
        let mut command = lode::command();
        command.args(["catalog", "recover", "--catalog", &format!("sqlite:{}", catalog.display())]);
        store.run(command.args(["--data", &store.dev.datas[0].to_string(), "--s3-key-file"]).arg(&key))
    };
    client(&store, "Before");
    run(
        &store,
        &["catalog", "backup", "--catalog", &format!("sqlite:{}", catalog.display()), &backup.display().to_string()],
    );
    client(&store, "After");
    store.restart_stale(|root| replace_catalog(root, Some(&backup)));
    recover(&store, &catalog);
    recover(&store, &new);
    store.restart(|_| {});
    client(&store, "Check");
    store.restart(|root| replace_catalog(root, Some(&new)));
    client(&store, "Check");
}

/// Lifecycle rules and policies go by tags, so those of the upload must not come back.
#[test]
#[ignore = "a variation of another test: tests/run --all"]
fn changed_tags_survive_a_rebuild_and_a_restored_backup() {
    let mut store = Store::start();
    let run = |store: &Store, part: &str| {
        let said = store.run(python("s3_tags.py").args([&store.endpoint(0), &store.endpoint(1), part]));
        assert!(said.contains("\nOK"), "{said}");
    };
    let [backup, new] = ["backup.db", "new.db"].map(|name| store.folder.join(name));
    let catalog = format!("sqlite:{}", store.folder.join("root/catalog.db").display());
    run(&store, "Upload");
    let _ = store.run(lode::command().args(["catalog", "backup", "--catalog", &catalog]).arg(&backup));
    run(&store, "Change");
    // Data servers learn the number of a version a moment after it was written.
    wait::until_true(wait::LIMIT, "the data servers know all versions", || {
        let _may_be_missing = std::fs::remove_file(&new);
        !store.run(&mut rebuild(&store, &new)).contains("guesses")
    });
    let stale = format!("sqlite:{}", backup.display());
    let datas = store.dev.datas.iter().map(ToString::to_string);
    let _ = store.run(
        lode::command().args(["catalog", "reconcile", "--settings", "none", "--catalog", &stale, "--data"]).args(datas),
    );
    store.restart(|root| replace_catalog(root, Some(&backup)));
    run(&store, "Check");
    store.restart(|root| replace_catalog(root, Some(&new)));
    run(&store, "Check");
}

/// After the loss, the operator goes on with an empty catalog for a while.
#[test]
#[ignore = "takes long: tests/run --all"]
fn keys_and_settings_of_buckets_come_back() {
    let mut store = Store::start();
    let change = |store: &Store, arguments: &[&str]| {
        store.run(lode::command().args(arguments).args(["--server", &store.dev.apis[1].to_string()]))
    };
    let created = change(&store, &["key", "create", "revoked"]);
    let revoked = created.lines().find_map(|line| line.strip_prefix("AWS_ACCESS_KEY_ID=")).expect("an id");
    change(&store, &["key", "create", "web", "--bucket", "photos"]);
    change(&store, &["bucket", "set", "photos", "--quota", "1GiB", "--public", "read", "--old-versions", "2"]);
    for _ in 0..3 {
        let file = store.folder.join("root/s3-root-key").display().to_string();
        store.run(installed("s5cmd").args(["--endpoint-url", &store.endpoint(0), "cp", &file, "s3://photos/a"]));
    }
    let [old, new, key, file] =
        ["root/catalog.db", "new.db", "root/s3-root-key", "file"].map(|name| store.folder.join(name));
    let exported = |store: &Store, catalog: &Path| {
        let url = format!("sqlite:{}", catalog.display());
        store.run(lode::command().args(["catalog", "export-settings", "--replace", "--catalog", &url]).arg(&file));
        std::fs::read_to_string(&file).expect("the file is there")
    };
    let with_key = |store: &Store, key: &Path| {
        let _may_be_missing = std::fs::remove_file(&new);
        let mut command = rebuild_all(store, &new);
        command.arg("--s3-key-file").arg(key);
        command
    };
    let is_copied = |store: &Store| {
        let settings = exported(store, &old);
        wait::until_true(Duration::from_secs(180), "the data servers have the settings", || {
            with_key(store, &key).output().is_ok_and(|ran| ran.status.success()) && exported(store, &new) == settings
        });
        settings
    };
    assert!(is_copied(&store).contains(revoked));
    change(&store, &["key", "delete", revoked]);
    let settings = is_copied(&store);
    assert!(settings.contains("1073741824") && !settings.contains(revoked), "{settings}");

    let refusal = |mut command: Command| {
        let ran = command.output().expect("lode can be started");
        if ran.status.success() { String::new() } else { String::from_utf8_lossy(&ran.stderr).into_owned() }
    };
    std::fs::write(&file, "LODE_ROOT_KEY=root\nLODE_ROOT_SECRET=another-secret").expect("a file can be written");
    assert!(refusal(with_key(&store, &file)).contains("another root key") && !new.exists());
    assert!(refusal(rebuild_all(&store, &new)).contains("--s3-key-file"));

    store.restart_with(start_afresh, &["--buckets", "meanwhile"]);
    let choices = wait::until(Duration::from_secs(180), "the empty catalog has a copy of its own", || {
        Some(refusal(with_key(&store, &key))).filter(|said| said.contains("several catalogs"))
    });
    let earliest = choices.split("--settings ").nth(1).and_then(|rest| rest.split(' ').next()).expect("an id");
    let said = store.run(with_key(&store, &key).args(["--settings", earliest]));
    assert!(said.contains("1 access key and the settings of 3 buckets"), "{said}");
    // A bucket from before the first copy of the empty catalog belongs to no series, so it may come back, too.
    let of_the_lost = |text: &str| {
        let mut all: serde_json::Value = serde_json::from_str(text).expect("it is JSON");
        all["buckets"].as_array_mut().expect("a list").retain(|bucket| bucket["name"] != "meanwhile");
        all
    };
    assert_eq!(of_the_lost(&exported(&store, &new)), of_the_lost(&settings));
    store.restart(|root| replace_catalog(root, Some(&new)));
    let listed = store.run(installed("s5cmd").args([
        "--endpoint-url",
        &store.endpoint(0),
        "ls",
        "--all-versions",
        "s3://photos/a",
    ]));
    assert_eq!(listed.lines().count(), 3, "{listed}");
}

/// Runs a command of `lode` against the first API server.
fn run(store: &Store, arguments: &[&str]) -> String {
    store.run(lode::command().args(arguments).env("LODE_SERVER", store.dev.apis[0].to_string()))
}

/// The rules of the backup could delete what was stored since, and its keys may have been revoked.
#[test]
#[ignore = "a variation of another test: tests/run --all"]
fn a_restored_backup_gets_the_later_keys_and_settings() {
    let mut store = Store::start();
    let [backup, key] = ["backup.db", "root/s3-root-key"].map(|name| store.folder.join(name));
    let catalog = format!("sqlite:{}", store.folder.join("root/catalog.db").display());
    let created = run(&store, &["key", "create", "revoked"]);
    let revoked = created.lines().find_map(|line| line.strip_prefix("AWS_ACCESS_KEY_ID=")).expect("an id");
    run(&store, &["bucket", "set", "photos", "--public", "read"]);
    // A backup without any version would count as a lost catalog.
    store.run(installed("s5cmd").args(["--endpoint-url", &store.endpoint(0), "cp", "Cargo.toml", "s3://photos/a"]));
    run(&store, &["catalog", "backup", "--catalog", &catalog, &backup.display().to_string()]);
    run(&store, &["bucket", "set", "photos", "--public", "none", "--old-versions", "5"]);
    run(&store, &["key", "delete", revoked]);
    let root = key.to_str().expect("a path of text");
    let state =
        |store: &Store| (run(store, &["key", "list"]), run(store, &["bucket", "list", "--json", "--key-file", root]));
    // The servers stop at once, so they have to copy the last change while they stop.
    store.restart_stale(|root| replace_catalog(root, Some(&backup)));
    let (keys, buckets) = state(&store);
    assert!(keys.contains(revoked) && buckets.contains("\"public\":true"), "{keys} {buckets}");
    let mut reconcile = lode::command();
    reconcile.args(["catalog", "reconcile", "--catalog", &catalog, "--s3-key-file"]).arg(&key);
    let said = store.run(reconcile.arg("--data").args(store.dev.datas.iter().map(ToString::to_string)));
    assert!(said.contains(&format!("brought up to date: the users or access keys {revoked}")), "{said}");
    let (keys, buckets) = state(&store);
    assert!(!keys.contains(revoked) && !buckets.contains("\"public\":true"), "{keys} {buckets}");
    assert!(buckets.contains("\"old_versions\":5"), "{buckets}");
}

/// Otherwise a later rebuild would bring back what the operator has given up.
#[test]
#[ignore = "a variation of another test: tests/run --all"]
fn the_keys_of_an_accepted_backup_are_copied_again() {
    accept_a_backup(|_| {});
}

/// API servers that start after it continue the series of copies, so a rebuild has no second one to choose from.
#[test]
#[ignore = "a variation of another test: tests/run --all"]
fn the_keys_of_an_accepted_backup_are_copied_again_after_a_restart() {
    accept_a_backup(|store| store.restart(|_| {}));
}

/// Accepts a backup that lacks a key, calls `then`, and waits until a rebuild would lack that key, too.
fn accept_a_backup(then: impl FnOnce(&mut Store)) {
    let mut store = Store::start();
    let [backup, key] = ["backup.db", "root/s3-root-key"].map(|name| store.folder.join(name));
    let catalog = format!("sqlite:{}", store.folder.join("root/catalog.db").display());
    let copy_has = |store: &Store, keys: &str| {
        wait::until_true(Duration::from_secs(180), &format!("the copy has {keys}"), || {
            let mut rebuild = rebuild_all(store, &store.folder.join("new.db"));
            let ran = rebuild.args(["--dry-run", "--s3-key-file"]).arg(&key).output().expect("lode can be started");
            let said = String::from_utf8_lossy(&ran.stderr);
            assert!(!said.contains("several catalogs"), "{said}");
            String::from_utf8_lossy(&ran.stdout).contains(keys)
        });
    };
    run(&store, &["key", "create", "earlier"]);
    copy_has(&store, "1 access key and");
    run(&store, &["catalog", "backup", "--catalog", &catalog, &backup.display().to_string()]);
    run(&store, &["key", "create", "later"]);
    copy_has(&store, "2 access keys");
    store.restart_stale(|root| replace_catalog(root, Some(&backup)));
    let mut accept = lode::command();
    accept.args(["catalog", "accept", "--yes", "--catalog", &catalog, "--data"]);
    store.run(accept.args(store.dev.datas.iter().map(ToString::to_string)));
    then(&mut store);
    copy_has(&store, "1 access key and");
}

/// A cluster that removes garbage after `garbage_age`, and its S3 endpoint.
fn hurried(folder: &Scratch, garbage_age: &str) -> (Cluster, SocketAddr) {
    let mut cluster = Cluster::empty(&Broker::shared().vhost());
    let key = folder.join("key").display().to_string();
    std::fs::write(&key, "LODE_ROOT_KEY=tester\nLODE_ROOT_SECRET=tester-secret\n").expect("a file can be written");
    let mut s3 = cluster.claim.api_address(0);
    s3.set_port(s3.port() + 200);
    let arguments =
        ["--catalog", &cluster.catalog(), "--s3", &s3.to_string(), "--s3-key-file", &key].map(str::to_owned);
    let periods = ["--garbage-age", garbage_age, "--set-aside-for", "1s", "--audit-every", "2s"].map(str::to_owned);
    cluster.add_data();
    cluster.add_api_with(&[arguments, periods].concat());
    cluster.wait_until_ready();
    (cluster, s3)
}

#[test]
#[ignore = "takes long: tests/run --all"]
fn an_unfinished_upload_outlasts_the_garbage_and_a_restart() {
    let folder = Scratch::new();
    let (mut cluster, s3) = hurried(&folder, "2s");
    let send = |method: &str, target: &str, body: &str| {
        let url = format!("http://{s3}/objects/slow{target}");
        let request = ["--user", "tester:tester-secret", "--request", method, "--data-binary", body, &url];
        Curl::run(&[&SIGNED[..], &request].concat()).expect(200)
    };
    let begun = send("POST", "?uploads=", "").text();
    let id = begun.split("<UploadId>").nth(1).and_then(|rest| rest.split('<').next()).expect("an id");
    let part = send("PUT", &format!("?partNumber=1&uploadId={id}"), "the only part");
    // A plain upload may be given up after 24 times the garbage age.
    std::thread::sleep(Duration::from_secs(55));
    cluster.apis[0].stop();
    cluster.apis[0].start_again();
    cluster.wait_until_ready();
    let part = format!("<Part><PartNumber>1</PartNumber><ETag>{}</ETag></Part>", part.header("ETag").expect("a tag"));
    let _ =
        send("POST", &format!("?uploadId={id}"), &format!("<CompleteMultipartUpload>{part}</CompleteMultipartUpload>"));
    assert_eq!(cluster.apis[0].get("/objects/slow").expect(200).text(), "the only part");
}

/// Catalog and disks keep nothing of objects that were deleted some time ago.
#[test]
#[ignore = "takes long: tests/run --all"]
fn deleted_objects_leave_nothing_behind() {
    let folder = Scratch::new();
    let (cluster, s3) = hurried(&folder, "5s");
    let send = |method: &str, path: &str, status| {
        let url = format!("http://{s3}{path}");
        let _ = Curl::run(&[&SIGNED[..], &["--user", "tester:tester-secret", "--request", method, &url]].concat())
            .expect(status);
    };
    send("PUT", "/photos", 200);
    for path in ["/photos/gone", "/photos/again", "/objects/stays"] {
        send("PUT", path, 200);
        send("DELETE", path, 204);
    }
    let are_on_the_disk = |tombstones: usize| {
        let mut command = lode::command();
        command.args([
            "rebuild-catalog",
            "--dry-run",
            "--old-versions",
            "0",
            "--settings",
            "none",
            "--catalog",
            "sqlite:new.db",
        ]);
        let ran =
            command.args(["--data", &cluster.datas[0].address.to_string()]).output().expect("lode can be started");
        String::from_utf8_lossy(&ran.stdout).contains(&format!(" {tombstones} of them delete markers"))
    };
    assert!(are_on_the_disk(3));
    wait::until_true(Duration::from_secs(120), "only the tombstone in `objects` is left", || are_on_the_disk(1));
    send("PUT", "/photos/again", 200);
    send("GET", "/photos/again", 200);
    send("GET", "/photos/gone", 404);
}

/// The completion drops the copied part, because the object refers to the source itself.
#[test]
#[ignore = "takes long: tests/run --all"]
fn nothing_counts_as_lost_if_an_upload_with_a_copied_part_was_completed_after_the_backup() {
    let (folder, body) = (Scratch::new(), content::bytes("source", 16 << 20));
    let (mut cluster, s3) = hurried(&folder, "2s");
    let send = |method: &str, target: &str, more: &[&str]| {
        let url = format!("http://{s3}/objects/copy{target}");
        Curl::run(&[&SIGNED[..], &["--user", "tester:tester-secret", "--request", method, &url], more].concat())
            .expect(200)
            .text()
    };
    let element = |text: &str, name: &str| text.split(name).nth(1).expect(name).trim_end_matches("</").to_owned();
    let _ = cluster.apis[0].put("/objects/source", &body).expect(200);
    let id = element(&send("POST", "?uploads=", &[]), "UploadId>");
    let copied = send("PUT", &format!("?partNumber=1&uploadId={id}"), &["-H", "x-amz-copy-source: /objects/source"]);
    let (url, backup) = (cluster.catalog(), folder.join("backup.db"));
    assert!(lode::run(&["catalog", "backup", "--catalog", &url, &backup.display().to_string()]).status.success());
    let versions = |file: &Path| {
        let catalog = SqliteCatalog::open(file).expect("the catalog opens");
        let all =
            smol::block_on(catalog.execute(Request::Blob(BlobRequest::List { on: None, after: None, limit: 99 })));
        catalog.close();
        let Ok(Answer::Blob(BlobAnswer::Listed(all))) = all else { panic!("{all:?}") };
        all
    };
    let part = versions(&backup).into_iter().find(|held| held.path.key.as_str().starts_with(&id)).expect("a part");

    let list = format!("<Part><PartNumber>1</PartNumber><ETag>{}</ETag></Part>", element(&copied, "ETag>"));
    let list = format!("<CompleteMultipartUpload>{list}</CompleteMultipartUpload>");
    send("POST", &format!("?uploadId={id}"), &["--data-binary", &list]);
    wait::until_true(wait::LIMIT, "the part is gone", || !held(&cluster).contains_key(&part.record.blob.to_string()));
    cluster.apis[0].stop();
    let file = Path::new(url.trim_start_matches("sqlite:"));
    std::fs::copy(&backup, file).expect("the backup is restored");
    let (data, key) = (cluster.datas[0].address.to_string(), folder.join("key").display().to_string());
    let ran = lode::run(&["catalog", "recover", "--json", "--catalog", &url, "--data", &data, "--s3-key-file", &key]);
    let told: serde_json::Value = serde_json::from_slice(&ran.stdout).expect("it tells JSON");
    assert_eq!(told["without_copy"], serde_json::json!([]), "{ran:?}");
    let hidden: Vec<_> = versions(file).into_iter().filter(|held| held.path.bucket == Bucket::uploads()).collect();
    assert!(matches!(&hidden[..], [shared] if shared.path != part.path), "{hidden:?}");
    cluster.apis[0].start_again();
    cluster.wait_until_ready();
    content::assert_same(&cluster.apis[0].get("/objects/copy").expect(200).body, &body, "the copy");
}
