//! Catalogs that are restored from a backup. Everything that was stored after the backup is kept and can be brought
//! back.

use std::path::PathBuf;
use std::process::Output;
use std::time::Duration;

use lode_tests::base::wait;
use lode_tests::cluster::{Cluster, is_ready};
use lode_tests::disks::folder;
use lode_tests::http::{self, Request};
use lode_tests::lode::{self, Server};
use lode_tests::peers::broker::Broker;
use lode_tests::peers::postgres::Postgres;
use lode_tests::upkeep::{held, hurried};

const LIMIT: Duration = Duration::from_secs(60);
/// Longer than garbage is kept in a [`hurried`] cluster (6 s), plus the time for the sweep and the collection that
/// would remove it.
const TIME_TO_COLLECT: Duration = Duration::from_secs(20);

fn put(cluster: &Cluster, key: &str, body: &[u8]) {
    let _ = cluster.apis[0].put(&format!("/objects/{key}"), body).expect(200);
}

fn get(cluster: &Cluster, key: &str) -> (u16, String) {
    let reply = cluster.apis[1].get(&format!("/objects/{key}"));
    (reply.status(), reply.text())
}

/// Runs `lode catalog` on the catalog of this cluster. If the test fails, the output is shown.
fn catalog(action: &[&str], url: &str) -> Output {
    let output = lode::run(&[&["catalog"], action, &["--catalog", url]].concat());
    println!("{action:?}: {output:?}");
    output
}

/// Runs `reconcile` or `accept`, which need the addresses of all data servers.
fn settle(action: &str, cluster: &Cluster, url: &str) -> Output {
    let datas = addresses(&cluster.datas);
    let datas: Vec<&str> = datas.iter().map(String::as_str).collect();
    catalog(&[&[action, "--data"], &datas[..]].concat(), url)
}

/// How many versions a dry run of `reconcile` or `accept` with all data servers has in this list.
fn count_in_dry_run(action: &str, list: &str, cluster: &Cluster) -> usize {
    let datas = addresses(&cluster.datas);
    let datas: Vec<&str> = datas.iter().map(String::as_str).collect();
    let shown = catalog(&[&[action, "--dry-run", "--json", "--data"], &datas[..]].concat(), &cluster.catalog());
    assert_done(&shown);
    let shown: serde_json::Value = serde_json::from_slice(&shown.stdout).expect("it tells JSON");
    shown[list].as_array().expect("a list").len()
}

fn addresses(datas: &[Server]) -> Vec<String> {
    datas.iter().map(|data| data.address.to_string()).collect()
}

/// Checks that the command did nothing and named the data servers that were missing from its arguments.
#[track_caller]
fn assert_refused(output: &Output, forgotten: &[String]) {
    let told = String::from_utf8_lossy(&output.stderr);
    assert_eq!(output.status.code(), Some(4), "{output:?}");
    assert!(told.contains("--without") && forgotten.iter().all(|server| told.contains(server)), "{told}");
}

/// Whether this API server says that the catalog is stale; `None` if it does not answer.
fn finds_stale(api: &Server) -> Option<bool> {
    let ready = http::request(api.address, &Request { method: "GET", target: "/readyz", ..Request::default() });
    ready.ok().map(|ready| ready.text().contains("older than the data on the data servers"))
}

fn wait_until_found_stale(cluster: &Cluster) {
    let is_found = || cluster.apis.iter().all(|api| finds_stale(api) == Some(true));
    wait::until_true(LIMIT, "the catalog is found to be stale", is_found);
}

/// API servers tell each data server about the others, one data server at a time.
fn wait_until_told_of_all(cluster: &Cluster) {
    let servers = addresses(&cluster.datas);
    wait::until_true(LIMIT, "the first data server was told of the others", || {
        let told = http::get(cluster.datas[0].address, "/catalogs/0000000000000000").expect(200).text();
        servers.iter().all(|server| told.contains(server))
    });
}

/// Enough objects that each data server holds some of them but not all.
const OBJECTS: usize = 40;

fn put_many(cluster: &Cluster) {
    (0..OBJECTS).for_each(|number| put(cluster, &format!("many/{number}"), number.to_string().as_bytes()));
}

/// What the cluster answers for each of these objects that it does not return as it was stored.
fn missing(cluster: &Cluster) -> Vec<(usize, (u16, String))> {
    let answers = (0..OBJECTS).map(|number| (number, get(cluster, &format!("many/{number}"))));
    answers.filter(|(number, answer)| *answer != (200, number.to_string())).collect()
}

#[track_caller]
fn assert_done(output: &Output) {
    assert!(output.status.success(), "{output:?}");
}

/// Checks that the API servers have noticed the stale catalog, and refuse writes. Only those that have seen the interface open
/// before still serve what the catalog knows to clients without a key.
fn wait_until_stale(cluster: &Cluster, were_restarted: bool) {
    wait_until_found_stale(cluster);
    for api in &cluster.apis {
        let refused = api.put("/objects/refused", b"x");
        assert_eq!((refused.status(), refused.json()["error"]["code"].as_str()), (503, Some("stale_catalog")));
        let request = Request { method: "DELETE", target: "/objects/before", ..Request::default() };
        assert_eq!(http::request(api.address, &request).expect("an answer").status(), 503);
    }
    let (status, text) = get(cluster, "before");
    let expected = if were_restarted { (503, "stale_catalog") } else { (200, "before") };
    assert!(status == expected.0 && text.contains(expected.1), "{status} {text}");
}

/// `before` and `overwritten` existed at the time of the backup. Later, `after` was stored and `overwritten` was
/// overwritten.
fn assert_all_is_back(cluster: &Cluster) {
    cluster.apis.iter().for_each(|api| wait::until_true(LIMIT, "writes go on", || is_ready(api.address)));
    assert_eq!(get(cluster, "before"), (200, "before".to_owned()));
    assert_eq!(get(cluster, "after"), (200, "after".to_owned()));
    assert_eq!(get(cluster, "overwritten"), (200, "second".to_owned()));
    put(cluster, "after", b"again");
    assert_eq!(get(cluster, "after"), (200, "again".to_owned()));
}

#[test]
#[ignore = "needs RabbitMQ"]
fn what_was_stored_after_the_backup_is_kept_and_comes_back_with_sqlite() {
    let mut cluster = hurried(&Broker::shared().vhost(), None, 4);
    let url = cluster.catalog();
    let file = PathBuf::from(url.trim_start_matches("sqlite:"));
    let backup = file.with_file_name("backup.db");
    put(&cluster, "before", b"before");
    put(&cluster, "overwritten", b"first");
    assert_done(&catalog(&["backup", backup.to_str().expect("a path of text")], &url));
    put(&cluster, "after", b"after");
    put(&cluster, "overwritten", b"second");
    wait::until_true(LIMIT, "what was overwritten is gone", || held(&cluster).len() == 3);
    let kept = held(&cluster);

    cluster.apis.iter_mut().for_each(Server::stop);
    std::fs::copy(&backup, &file).expect("the backup is restored");
    cluster.apis.iter_mut().for_each(Server::start_again);
    wait_until_stale(&cluster, true);
    std::thread::sleep(TIME_TO_COLLECT);
    let still_kept = held(&cluster);
    let lost: Vec<_> = kept.keys().filter(|blob| !still_kept.contains_key(*blob)).collect();
    assert!(lost.is_empty(), "{lost:?} were cleared away");
    assert_eq!(get(&cluster, "after").0, 503);

    assert_done(&settle("reconcile", &cluster, &url));
    assert_all_is_back(&cluster);
}

/// As when a lagging replica takes over while the API servers keep running. They notice it because the catalog lacks
/// their own latest commits.
#[test]
#[ignore = "needs RabbitMQ and PostgreSQL"]
fn a_database_that_was_set_back_below_running_servers_is_noticed() {
    let postgres = Postgres::shared();
    let url = postgres.database();
    let cluster = hurried(&Broker::shared().vhost(), Some(&url), 4);
    put(&cluster, "before", b"before");
    put(&cluster, "overwritten", b"first");
    let tables =
        ["buckets", "keys", "versions", "blobs", "uploaders", "forgotten", "forgotten_versions", "catalog_state"];
    let copy = tables.map(|table| format!("CREATE TABLE copy.{table} AS TABLE lode.{table};")).concat();
    postgres.sql(&url, &format!("CREATE SCHEMA copy; {copy}"));
    put(&cluster, "after", b"after");
    put(&cluster, "overwritten", b"second");
    let back = |table: &str| {
        format!("DELETE FROM lode.{table}; INSERT INTO lode.{table} OVERRIDING SYSTEM VALUE TABLE copy.{table};")
    };
    postgres.sql(&url, &format!("BEGIN; {} COMMIT", tables.map(back).concat()));
    wait_until_stale(&cluster, false);
    assert_done(&settle("reconcile", &cluster, &url));
    assert_all_is_back(&cluster);
}

#[test]
#[ignore = "needs RabbitMQ"]
fn a_catalog_that_lacks_nothing_is_left_as_it_is() {
    let cluster = hurried(&Broker::shared().vhost(), None, 3);
    put(&cluster, "before", b"before");
    // An upload that was never committed is not a version.
    let blob = "00000000000000ab-0000000000000001";
    let headers = [("Lode-Description", "object objects uncommitted")];
    let request = Request { method: "PUT", target: &format!("/objects/{blob}"), headers: &headers, body: b"x" };
    assert_eq!(http::request(cluster.datas[0].address, &request).expect("an answer").status(), 200);
    let done = settle("reconcile", &cluster, &cluster.catalog());
    assert_done(&done);
    assert!(String::from_utf8_lossy(&done.stdout).contains("nothing to do"), "{done:?}");
    assert_eq!((get(&cluster, "before").0, get(&cluster, "uncommitted").0), (200, 404));
}

/// The data servers have lost the record of the latest commits, so no server can notice that the catalog was reset.
#[test]
#[ignore = "takes long: tests/run --all"]
fn what_was_stored_before_the_catalog_was_set_back_unnoticed_is_set_aside_and_can_come_back() {
    let mut cluster = Cluster::empty(&Broker::shared().vhost());
    (0..3).for_each(|_| cluster.add_data());
    let url = cluster.catalog();
    let upkeep = ["--garbage-age", "6s", "--set-aside-for", "1h", "--audit-every", "4s"];
    let arguments: Vec<String> = ["--catalog", &url].iter().chain(&upkeep).map(ToString::to_string).collect();
    (0..2).for_each(|_| cluster.add_api_with(&arguments));
    cluster.wait_until_ready();
    put(&cluster, "before", b"before");
    let file = PathBuf::from(url.trim_start_matches("sqlite:"));
    let backup = file.with_file_name("backup.db");
    assert_done(&catalog(&["backup", backup.to_str().expect("a path of text")], &url));
    put(&cluster, "after", b"after");
    cluster.apis.iter_mut().for_each(Server::stop);
    std::fs::copy(&backup, &file).expect("the backup is restored");
    for index in 0..3 {
        folder::remove(&cluster.root(index).join("catalogs"));
    }
    cluster.apis.iter_mut().for_each(Server::start_again);
    cluster.wait_until_ready();
    let set_aside = || {
        let told = cluster.apis[0].get("/cluster").json()["upkeep"]["set_aside"].clone();
        (told["copies"].as_u64(), told["bytes"].as_u64())
    };
    wait::until_true(LIMIT, "it is set aside", || set_aside() == (Some(3), Some(15)));
    std::thread::sleep(TIME_TO_COLLECT);
    assert_eq!((held(&cluster).len(), get(&cluster, "after").0), (2, 404));
    assert_done(&settle("reconcile", &cluster, &url));
    assert_eq!(get(&cluster, "after").0, 404, "the catalog is not known to be stale");

    let datas: Vec<String> = cluster.datas.iter().map(|data| data.address.to_string()).collect();
    let datas: Vec<&str> = datas.iter().map(String::as_str).collect();
    let command = [&["reconcile", "--set-aside", "--data"], &datas[..]].concat();
    assert_done(&catalog(&command, &url));
    cluster.apis.iter().for_each(|api| wait::until_true(LIMIT, "writes go on", || is_ready(api.address)));
    assert_eq!(get(&cluster, "before"), (200, "before".to_owned()));
    assert_eq!(get(&cluster, "after"), (200, "after".to_owned()));
}

/// Without `data_checksums`, PostgreSQL does not notice a flipped bit.
#[test]
#[ignore = "takes long: tests/run --all"]
fn a_catalog_that_contradicts_itself_deletes_nothing_and_is_recovered_into_an_empty_one() {
    let postgres = Postgres::shared();
    let url = postgres.database();
    let mut cluster = hurried(&Broker::shared().vhost(), Some(&url), 3);
    put(&cluster, "photo", b"photo");
    // The lack of one of the latest commits would show at once, and make the catalog stale.
    (0..20).for_each(|number| put(&cluster, &format!("later-{number}"), b"later"));
    cluster.apis.iter_mut().for_each(Server::stop);
    let stored = held(&cluster);
    let flip = "UPDATE lode.blobs SET blob = overlay(blob PLACING '8' FROM 26)
        WHERE key_id = (SELECT id FROM lode.keys WHERE key = 'photo')";
    postgres.sql(&url, flip);
    cluster.apis.iter_mut().for_each(Server::start_again);
    let is_told = |api: &mut Server| api.process().stderr().contains("objects/photo has the blob");
    wait::until_true(wait::LIMIT, "the damage is found", || cluster.apis.iter_mut().any(is_told));
    wait_until_found_stale(&cluster);
    let left = held(&cluster);
    assert!(stored.iter().all(|(blob, holders)| left.get(blob).is_some_and(|left| left.is_superset(holders))));

    let empty = postgres.database();
    cluster.apis.iter_mut().for_each(Server::stop);
    assert_done(&catalog(&["recover", "--data", &cluster.datas[0].address.to_string()], &empty));
    cluster.apis.clear();
    cluster.add_api_with(&["--catalog".to_owned(), empty]);
    cluster.wait_until_ready();
    assert_eq!(cluster.apis[0].get("/objects/photo").expect(200).text(), "photo");
}

#[test]
#[ignore = "needs RabbitMQ"]
fn the_advice_on_a_damaged_catalog_brings_the_objects_back() {
    let mut cluster = Cluster::empty(&Broker::shared().vhost());
    cluster.add_data();
    let url = cluster.catalog();
    cluster.add_api_with(&["--catalog".to_owned(), url.clone()]);
    cluster.wait_until_ready();
    put(&cluster, "flipped", b"whole");
    cluster.apis[0].stop();
    let file = PathBuf::from(url.trim_start_matches("sqlite:"));
    let mut bytes = std::fs::read(&file).expect("the catalog is a file");
    while let Some(at) = bytes.windows(7).position(|name| name == b"flipped") {
        bytes[at] ^= 1;
    }
    std::fs::write(&file, bytes).expect("it can be written");

    cluster.apis[0].start_again();
    let is_advice = |line: &str| line.contains("wrong checksum") && line.contains("run `lode catalog recover`");
    wait::until_true(LIMIT, "the damage is logged", || {
        let read = Request { method: "GET", target: "/objects/flipped", ..Request::default() };
        assert!(!http::request(cluster.apis[0].address, &read).is_ok_and(|reply| reply.status() != 503));
        cluster.apis[0].log().lines().any(|line| is_advice(line) && line.contains(r#""damage":"#))
    });
    let backup = catalog(&["backup", file.with_file_name("backup.db").to_str().expect("a path of text")], &url);
    assert!(!backup.status.success() && is_advice(&String::from_utf8_lossy(&backup.stderr)));

    cluster.apis[0].stop();
    std::fs::rename(&file, file.with_file_name("damaged.db")).expect("it can be moved");
    assert_done(&settle("recover", &cluster, &url));
    cluster.apis[0].start_again();
    cluster.wait_until_ready();
    assert_eq!(cluster.apis[0].get("/objects/flipped").expect(200).text(), "whole");
}

#[test]
#[ignore = "needs RabbitMQ"]
fn a_stale_catalog_can_be_taken_as_it_is() {
    let mut cluster = hurried(&Broker::shared().vhost(), None, 3);
    let url = cluster.catalog();
    let file = PathBuf::from(url.trim_start_matches("sqlite:"));
    put(&cluster, "before", b"before");
    put(&cluster, "overwritten", b"first");
    cluster.apis.iter_mut().for_each(Server::stop);
    // After a clean shutdown this file is complete without its journal.
    let backup = std::fs::read(&file).expect("the catalog is a file");
    cluster.apis.iter_mut().for_each(Server::start_again);
    cluster.wait_until_ready();
    put(&cluster, "after", b"after");
    put(&cluster, "overwritten", b"second");
    wait::until_true(LIMIT, "what was overwritten is gone", || held(&cluster).len() == 3);
    cluster.apis.iter_mut().for_each(Server::stop);
    std::fs::write(&file, backup).expect("the backup is restored");
    cluster.apis.iter_mut().for_each(Server::start_again);
    wait_until_stale(&cluster, true);
    let datas = addresses(&cluster.datas);
    let datas: Vec<&str> = datas.iter().map(String::as_str).collect();
    let shown = catalog(&[&["accept", "--dry-run", "--json", "--data"], &datas[..]].concat(), &url);
    assert_done(&shown);
    let shown: serde_json::Value = serde_json::from_slice(&shown.stdout).expect("it tells JSON");
    assert_eq!(
        shown["without_copy"],
        serde_json::json!([{ "bucket": "objects", "name": "overwritten", "version": 1 }])
    );
    assert_eq!(shown["given_up"].as_array().map(Vec::len), Some(2), "{shown}");
    assert!(!is_ready(cluster.apis[0].address), "nothing was changed");
    let unconfirmed = settle("accept", &cluster, &url);
    assert!(String::from_utf8_lossy(&unconfirmed.stderr).contains("Add --yes"), "{unconfirmed:?}");
    assert!(!is_ready(cluster.apis[0].address), "nothing was changed");
    let accepted = catalog(&[&["accept", "--yes", "--data"], &datas[..]].concat(), &url);
    assert_done(&accepted);
    for (told, advice) in [(&accepted.stderr, "`lode catalog recover` is safer"), (&accepted.stdout, "recover")] {
        let told = String::from_utf8_lossy(told);
        assert!(told.contains("1 version in the catalog without any copy") && told.contains(advice), "{told}");
    }
    cluster.apis.iter().for_each(|api| wait::until_true(LIMIT, "writes go on", || is_ready(api.address)));
    assert_eq!((get(&cluster, "after").0, get(&cluster, "overwritten").0), (404, 503));
    wait::until_true(LIMIT, "what was given up is cleared away", || held(&cluster).len() == 1);
}

/// Four data servers and a stale catalog. It lacks the objects of [`put_many`], and does not know the run of the API
/// server that has stored them.
fn set_back_before_many() -> Cluster {
    let mut cluster = hurried(&Broker::shared().vhost(), None, 4);
    put(&cluster, "before", b"before");
    let backup = back_up_and_restart(&mut cluster);
    put_many(&cluster);
    restore(&mut cluster, &backup);
    cluster
}

fn back_up_and_restart(cluster: &mut Cluster) -> Vec<u8> {
    cluster.apis.iter_mut().for_each(Server::stop);
    let backup = std::fs::read(cluster.catalog().trim_start_matches("sqlite:")).expect("the catalog is a file");
    cluster.apis.iter_mut().for_each(Server::start_again);
    cluster.wait_until_ready();
    backup
}

fn restore(cluster: &mut Cluster, backup: &[u8]) {
    cluster.apis.iter_mut().for_each(Server::stop);
    std::fs::write(cluster.catalog().trim_start_matches("sqlite:"), backup).expect("the backup is restored");
    cluster.apis.iter_mut().for_each(Server::start_again);
    wait_until_found_stale(cluster);
}

/// Each reconciliation gives the catalog a new id, which the backup does not know.
#[test]
#[ignore = "a variation of another test: tests/run --all"]
fn the_same_backup_can_be_restored_again_and_again() {
    let mut cluster = hurried(&Broker::shared().vhost(), None, 3);
    let backup = back_up_and_restart(&mut cluster);
    let keys = ["first", "second", "third"];
    for key in keys {
        put(&cluster, key, key.as_bytes());
        restore(&mut cluster, &backup);
        assert_done(&settle("reconcile", &cluster, &cluster.catalog()));
        cluster.wait_until_ready();
    }
    assert_eq!(keys.map(|key| get(&cluster, key)), keys.map(|key| (200, key.to_owned())));
    let again = settle("reconcile", &cluster, &cluster.catalog());
    assert!(String::from_utf8_lossy(&again.stdout).contains("nothing to do"), "{again:?}");
}

/// The later backup has an id that the cluster has left behind without a write.
#[test]
#[ignore = "a variation of another test: tests/run --all"]
fn a_later_backup_can_be_restored_after_an_earlier_one() {
    let mut cluster = hurried(&Broker::shared().vhost(), None, 3);
    let earlier = back_up_and_restart(&mut cluster);
    put(&cluster, "first", b"first");
    restore(&mut cluster, &earlier);
    assert_done(&settle("reconcile", &cluster, &cluster.catalog()));
    let later = back_up_and_restart(&mut cluster);
    restore(&mut cluster, &earlier);
    assert_done(&settle("reconcile", &cluster, &cluster.catalog()));
    cluster.wait_until_ready();
    put(&cluster, "second", b"second");
    cluster.apis.iter_mut().for_each(Server::stop);
    std::fs::write(cluster.catalog().trim_start_matches("sqlite:"), later).expect("the backup is restored");
    assert_eq!(count_in_dry_run("reconcile", "brought_back", &cluster), 1);
}

/// The backup has all commits that data servers remember under its id.
#[test]
#[ignore = "takes long: tests/run --all"]
fn a_backup_from_before_the_last_recovery_is_noticed() {
    let mut cluster = hurried(&Broker::shared().vhost(), None, 3);
    put(&cluster, "before", b"before");
    let backup = back_up_and_restart(&mut cluster);
    cluster.apis.iter_mut().for_each(Server::stop);
    let datas = addresses(&cluster.datas);
    let datas: Vec<&str> = datas.iter().map(String::as_str).collect();
    assert_done(&catalog(&[&["reconcile", "--set-aside", "--data"], &datas[..]].concat(), &cluster.catalog()));
    cluster.apis.iter_mut().for_each(Server::start_again);
    cluster.wait_until_ready();
    put(&cluster, "after", b"after");
    restore(&mut cluster, &backup);
    assert_eq!(get(&cluster, "after").0, 503);
}

/// An operator tries out a backup: it is reconciled in another place, while the cluster goes on.
#[test]
#[ignore = "takes long: tests/run --all"]
fn reconciling_a_copy_of_the_catalog_does_not_disturb_the_cluster() {
    let mut cluster = hurried(&Broker::shared().vhost(), None, 3);
    let copy = format!("{}.copy", cluster.catalog());
    let backup = back_up_and_restart(&mut cluster);
    std::fs::write(copy.trim_start_matches("sqlite:"), backup).expect("the copy is written");
    put(&cluster, "after", b"after");
    cluster.apis.iter_mut().for_each(Server::stop);
    let done = settle("reconcile", &cluster, &copy);
    assert!(String::from_utf8_lossy(&done.stdout).contains("added: 1 version"), "{done:?}");
    assert_eq!(count_in_dry_run("reconcile", "brought_back", &cluster), 0);
    cluster.apis.iter_mut().for_each(Server::start_again);
    cluster.wait_until_ready();
    put(&cluster, "after", b"again");
}

#[test]
#[ignore = "needs RabbitMQ"]
fn any_single_data_server_brings_back_all_objects_that_it_holds() {
    let cluster = set_back_before_many();
    let (datas, held) = (addresses(&cluster.datas), held(&cluster));
    for (index, data) in datas.iter().enumerate() {
        let mut command = vec!["reconcile", "--dry-run", "--json", "--data", data, "--without"];
        command.extend(datas.iter().filter(|other| *other != data).map(String::as_str));
        let shown = catalog(&command, &cluster.catalog());
        assert_done(&shown);
        let shown: serde_json::Value = serde_json::from_slice(&shown.stdout).expect("it tells JSON");
        let brought_back = shown["brought_back"].as_array().expect("a list").len();
        let blobs = held.values().filter(|holders| holders.contains(&index)).count();
        // One of the blobs may be `before`, which the catalog has.
        assert!((blobs - 1..=blobs).contains(&brought_back), "{data} holds {blobs} blobs: {shown}");
    }
}

/// Three of four data servers are down while the catalog is reconciled. The objects that only they hold return with
/// them.
#[test]
#[ignore = "takes long: tests/run --all"]
fn what_lies_on_data_servers_that_were_down_is_neither_cleared_away_nor_forgotten() {
    let mut cluster = set_back_before_many();
    let url = cluster.catalog();
    wait_until_told_of_all(&cluster);
    let datas = addresses(&cluster.datas);
    assert_refused(&catalog(&["reconcile", "--data", &datas[0]], &url), &datas[1..]);

    let kept = held(&cluster);
    cluster.datas[1..].iter_mut().for_each(Server::stop);
    // Without this record the first one cannot know whose its blobs are, so only the others can reveal the loss.
    folder::remove(&cluster.root(0).join("catalogs"));
    let names: Vec<&str> = datas.iter().map(String::as_str).collect();
    let command = [&["reconcile", "--data", names[0], "--without"], &names[1..]].concat();
    let done = catalog(&command, &url);
    assert_done(&done);
    assert!(
        String::from_utf8_lossy(&done.stderr).contains("run `lode catalog recover` with all data servers"),
        "{done:?}"
    );
    let is_noticed = || cluster.apis.iter().all(|api| finds_stale(api) == Some(false));
    wait::until_true(LIMIT, "the API servers know that the catalog was reconciled", is_noticed);
    cluster.datas[1..].iter_mut().for_each(Server::start_again);
    wait_until_found_stale(&cluster);
    std::thread::sleep(TIME_TO_COLLECT);
    let still_kept = held(&cluster);
    let lost: Vec<_> = kept.keys().filter(|blob| !still_kept.contains_key(*blob)).collect();
    assert!(lost.is_empty(), "{lost:?} were cleared away");
    assert_eq!(count_in_dry_run("accept", "given_up", &cluster), OBJECTS);

    assert_done(&settle("reconcile", &cluster, &url));
    cluster.apis.iter().for_each(|api| wait::until_true(LIMIT, "writes go on", || is_ready(api.address)));
    assert_eq!(missing(&cluster), []);
    assert_eq!(get(&cluster, "before"), (200, "before".to_owned()));
}

#[test]
#[ignore = "a variation of another test: tests/run --all"]
fn the_commands_know_what_was_left_out_before_an_api_server_has_noticed() {
    let mut cluster = set_back_before_many();
    cluster.apis.iter_mut().for_each(Server::stop);
    folder::remove(&cluster.root(0).join("catalogs"));
    let datas = addresses(&cluster.datas);
    let names: Vec<&str> = datas.iter().map(String::as_str).collect();
    // The warning also appears in the repeated run, which has nothing to do.
    for _ in 0..2 {
        let done =
            catalog(&[&["reconcile", "--data", names[0], "--without"], &names[1..]].concat(), &cluster.catalog());
        assert_done(&done);
        assert!(String::from_utf8_lossy(&done.stderr).contains("left out"), "{done:?}");
    }
    let refused = catalog(&["accept", "--data", names[0]], &cluster.catalog());
    assert!(String::from_utf8_lossy(&refused.stderr).contains("is not in --data"), "{refused:?}");
    assert_eq!(refused.status.code(), Some(2));
    assert_eq!(count_in_dry_run("reconcile", "brought_back", &cluster), OBJECTS);
    assert_eq!(count_in_dry_run("accept", "given_up", &cluster), OBJECTS);
}

#[test]
#[ignore = "a variation of another test: tests/run --all"]
fn a_catalog_that_was_rebuilt_from_one_data_server_is_found_out_and_nothing_is_lost() {
    let mut cluster = hurried(&Broker::shared().vhost(), None, 4);
    let url = cluster.catalog();
    put_many(&cluster);
    let datas = addresses(&cluster.datas);
    wait_until_told_of_all(&cluster);
    cluster.apis.iter_mut().for_each(Server::stop);
    let file = url.trim_start_matches("sqlite:");
    std::fs::remove_file(file).expect("the catalog is a file");
    let rebuild = ["rebuild-catalog", "--catalog", &url, "--old-versions", "0", "--data", &datas[0]];
    assert_refused(&lode::run(&rebuild), &datas[1..]);

    // A data server that was never told about the others cannot know that they are missing.
    folder::remove(&cluster.root(0).join("catalogs"));
    assert_done(&lode::run(&rebuild));
    let kept = held(&cluster);
    cluster.apis.iter_mut().for_each(Server::start_again);
    wait_until_found_stale(&cluster);
    std::thread::sleep(TIME_TO_COLLECT);
    assert_eq!(held(&cluster).len(), kept.len(), "something was cleared away");
    assert_done(&settle("reconcile", &cluster, &url));
    cluster.apis.iter().for_each(|api| wait::until_true(LIMIT, "writes go on", || is_ready(api.address)));
    assert_eq!(missing(&cluster), []);
}
