//! Catalogs that are lost, and what the rebuilt ones contain.

use std::collections::{BTreeMap, BTreeSet};
use std::time::{Duration, Instant};

use lode_tests::base::extent::some_or_all;
use lode_tests::base::{content, wait};
use lode_tests::http::{self, Request};
use lode_tests::lode;

use super::stage::Stage;
use super::view::View;

fn key_count() -> usize {
    some_or_all(90, 300)
}

#[test]
#[ignore = "needs RabbitMQ"]
fn a_lost_catalog_in_sqlite_is_rebuilt_as_it_was() {
    lost_and_rebuilt(Stage::on_sqlite());
}

#[test]
#[ignore = "a variation of another test: tests/run --all"]
fn a_lost_catalog_in_postgresql_is_rebuilt_as_it_was() {
    lost_and_rebuilt(Stage::on_postgres());
}

#[test]
#[ignore = "a variation of another test: tests/run --all"]
fn what_was_acknowledged_right_before_is_not_lost_with_sqlite() {
    acknowledged_right_before(Stage::on_sqlite());
}

#[test]
#[ignore = "needs RabbitMQ and PostgreSQL"]
fn what_was_acknowledged_right_before_is_not_lost_with_postgresql() {
    acknowledged_right_before(Stage::on_postgres());
}

/// `server::power_cuts` shows how such a blob and such an entry come about.
#[test]
#[ignore = "needs RabbitMQ"]
fn a_blob_that_the_log_calls_void_is_left_out() {
    let mut stage = Stage::on_sqlite();
    stage.stop_apis();
    stage.destroy_catalog();
    let blob = |number: u64| format!("00000000000000ab-{number:016x}");
    let store = |number, description, body: &str| {
        let (target, headers) = (&format!("/objects/{}", blob(number)), &[("lode-description", description)]);
        let put = Request { method: "PUT", target, headers, body: body.as_bytes() };
        let _ = http::request(stage.cluster.datas[0].address, &put).expect("it answers").expect(200);
    };
    store(1, "object objects interrupted", "bytes");
    assert_eq!(stage.rebuilt(&["--dry-run"])["versions"], 1);
    let entry = serde_json::json!({ "subject": format!("void {0} {0}", blob(1)), "revision": 5 });
    store(2, "object lode.buckets all/changes", &format!("lode-changes 1\n{entry}\n"));
    assert_eq!(stage.rebuilt(&[])["versions"], 0);
}

#[test]
#[ignore = "needs RabbitMQ"]
fn who_is_stopped_has_told_the_holders_before() {
    stop_after_writes();
}

/// API servers that stop right after a write leave no blob without its label. Returns how long two of them took to stop.
pub(crate) fn stop_after_writes() -> Duration {
    let mut stage = Stage::on_sqlite();
    for number in 0..40 {
        let _ = stage.send(number, "PUT", &format!("/objects/told-{number}"), &[], b"told").expect(200);
    }
    let begun = Instant::now();
    stage.stop_apis();
    let took = begun.elapsed();
    assert_eq!(stage.without_note(), 0);
    took
}

/// After a wrong mount or a mistyped path, API servers start with an empty catalog.
#[test]
#[ignore = "takes long: tests/run --all"]
fn an_empty_catalog_in_the_place_of_a_lost_one_serves_nothing_until_it_is_started_afresh() {
    let mut stage = Stage::on_sqlite();
    let _ = stage.send(0, "PUT", "/objects/before", &[], b"before").expect(200);
    stage.stop_apis();
    stage.destroy_catalog();
    stage.launch_apis(&[]);
    // From the first moment, and long before the log says so.
    for api in &stage.cluster.apis {
        wait::until_true(wait::LIMIT, "the API server finds its catalog lost", || {
            let get = Request { method: "GET", target: "/objects/before", ..Request::default() };
            http::request(api.address, &get)
                .is_ok_and(|reply| reply.expect(503).json()["error"]["code"] == "lost_catalog")
        });
    }
    let requests = [
        ("PUT", "/objects/meanwhile"),
        ("DELETE", "/objects/before"),
        ("GET", "/objects/"),
        ("GET", "/buckets"),
        ("GET", "/keys"),
        ("GET", "/access"),
        ("GET", "/readyz"),
    ];
    for (method, target) in requests {
        let told = stage.send(0, method, target, &[], b"").expect(503).text();
        assert!(
            told.contains("`lode catalog recover`") && told.contains("`lode catalog start-afresh`"),
            "{target}: {told}"
        );
    }
    let server = stage.cluster.apis[0].address.to_string();
    assert!(!lode::run(&["key", "create", "intruder", "--server", &server]).status.success());
    let status = String::from_utf8_lossy(&lode::run(&["status", "--server", &server]).stdout).into_owned();
    assert!(status.contains("`lode catalog start-afresh`"), "{status}");
    let is_logged = || stage.cluster.apis[0].log().contains("`lode catalog start-afresh`");
    wait::until_true(wait::LIMIT, "the log says so", is_logged);

    lode::start_afresh(&stage.catalog);
    stage.cluster.wait_until_ready();
    let warning =
        |stage: &Stage| stage.cluster.apis[0].get("/cluster").expect(200).json()["catalog"]["warning"].clone();
    let is_noticed = || warning(&stage).as_str().is_some_and(|told| told.contains("`lode catalog recover`"));
    wait::until_true(wait::LIMIT, "data of another catalog is noticed", is_noticed);
    let status = String::from_utf8_lossy(&lode::run(&["status", "--server", &server]).stdout).into_owned();
    assert!(status.contains("warning      the data servers hold data of another catalog (at least "), "{status}");
    let is_logged = || stage.cluster.apis[0].log().contains("data of another catalog");
    wait::until_true(wait::LIMIT, "the log says so", is_logged);

    // The empty catalog works, and what is written with it is not lost either.
    assert_eq!(stage.send(0, "GET", "/objects/before", &[], b"").status(), 404);
    let _ = stage.send(0, "PUT", "/objects/meanwhile", &[], b"meanwhile").expect(200);
    stage.stop_apis();
    stage.destroy_catalog();
    let told = stage.rebuilt(&[]);
    assert_eq!(told["objects"], 2, "{told}");
    stage.start_apis();
    for name in ["before", "meanwhile"] {
        assert_eq!(stage.send(0, "GET", &format!("/objects/{name}"), &[], b"").expect(200).text(), name);
    }
    // API servers look for data of other catalogs ten seconds after their start.
    std::thread::sleep(Duration::from_secs(15));
    assert!(warning(&stage).is_null(), "{}", warning(&stage));
}

/// Rebuilds the catalog from all data servers, and then again without one of the six. With three copies, nothing is
/// lost.
fn lost_and_rebuilt(mut stage: Stage) {
    let keys = mixed_work(&stage);
    let before = View::of(&stage, 0, &keys);
    let (versions, objects, missing) = (before.versions(), before.objects(), before.missing());
    println!("{versions} versions of {} keys: {objects} are there, {missing} are not", keys.len());
    assert!(versions > keys.len() && objects > key_count() / 2 && missing > key_count() / 20, "the work is not mixed");
    stage.wait_until_all_is_noted(versions);

    stage.stop_apis();
    stage.destroy_catalog();
    let told = stage.rebuilt(&[]);
    assert_eq!(
        (&told["versions"], &told["assumed"], &told["copies"]),
        (&versions.into(), &0.into(), &(3 * versions).into())
    );
    assert_eq!(told["left_out"], serde_json::json!([]));
    stage.start_apis();
    View::of(&stage, 0, &keys).assert_is(&before);
    View::of(&stage, 1, &keys).assert_is(&before);

    stage.stop_apis();
    stage.destroy_catalog();
    stage.cluster.datas[2].kill();
    let missed = stage.rebuild(&[]);
    assert_eq!(missed.status.code(), Some(4), "{missed:?}");
    let without = stage.cluster.datas[2].address.to_string();
    let told = stage.rebuilt(&["--without", &without]);
    assert_eq!((&told["versions"], &told["assumed"]), (&versions.into(), &0.into()));
    stage.start_apis();
    View::of(&stage, 0, &keys).assert_is(&before);

    // The rebuilt catalog works like any other: it accepts writes, and version numbers continue.
    stage.cluster.datas[2].start_again();
    stage.cluster.wait_until_ready();
    for key in &keys {
        let next = before.latest(key).map_or(1, |latest| latest + 1);
        let written = stage.send(0, "PUT", &format!("/objects/{key}"), &[], b"new").expect(200);
        assert_eq!(written.header("x-lode-version"), Some(next.to_string().as_str()), "{key}");
    }
}

/// The API servers are killed right after their last answer.
fn acknowledged_right_before(mut stage: Stage) {
    let mut written = BTreeMap::new();
    for number in 0..120 {
        let key = format!("last-{}", number % 80);
        let body = content::bytes(&format!("{key} {number}"), 100 + number);
        let (target, text) = (format!("/objects/{key}"), number.to_string());
        let reply = stage.send(number, "PUT", &target, &[("X-Lode-Meta-Number", &text)], &body);
        let etag = reply.expect(200).header("etag").map(str::to_owned);
        written.insert(key, (body, etag, number));
    }
    stage.kill_apis();
    assert_eq!(stage.without_note(), 0, "acknowledged blobs have no label");
    stage.destroy_catalog();
    let told = stage.rebuilt(&[]);
    assert_eq!(told["left_out"], serde_json::json!([]));
    stage.start_apis();
    for (key, (body, etag, number)) in written {
        let got = stage.send(number, "GET", &format!("/objects/{key}"), &[], b"").expect(200);
        content::assert_same(&got.body, &body, &key);
        assert_eq!(got.header("etag"), etag.as_deref(), "{key}");
        assert_eq!(got.header("x-lode-meta-number"), Some(number.to_string().as_str()), "{key}");
    }
}

/// Writes some hundred keys, then overwrites, deletes and removes some of them. Returns all keys.
fn mixed_work(stage: &Stage) -> BTreeSet<String> {
    let mut keys = BTreeSet::new();
    for number in 0..key_count() {
        let key = match number % 3 {
            0 => format!("flat-{number}"),
            1 => format!("a%20folder/{number}"),
            _ => format!("%C3%A9t%C3%A9/{number}/x%25"),
        };
        for write in 0..=number % 5 {
            let body = content::bytes(&format!("{key} {write}"), (number * 37) % 3000);
            let text = format!("{number} of {write}");
            let headers = [
                ("Content-Type", "text/x-test; a=\"b\""),
                ("X-Lode-Meta-Text", text.as_str()),
                ("Content-Disposition", "attachment; filename=\"é.txt\""),
                ("Cache-Control", text.as_str()),
            ];
            let headers = if number % 4 == 0 { &headers[..] } else { &[] };
            let _ = stage.send(number + write, "PUT", &format!("/objects/{key}"), headers, &body).expect(200);
        }
        if number % 7 == 0 {
            let _ = stage.send(number, "DELETE", &format!("/objects/{key}"), &[], b"").expect(204);
        }
        if number % 14 == 0 {
            let _ = stage.send(number, "PUT", &format!("/objects/{key}"), &[], b"back").expect(200);
        }
        let last_but_one = number % 5;
        if number % 11 == 0 && number % 7 != 0 && last_but_one > 0 {
            // Do not remove the last version, because its number would be lost with it.
            let target = format!("/objects/{key}?version={last_but_one}");
            let _ = stage.send(number, "DELETE", &target, &[], b"").expect(204);
        }
        keys.insert(key);
    }
    let large = content::bytes("large", 5_000_000);
    let _ = stage.send(0, "PUT", "/objects/large", &[], &large).expect(200);
    keys.insert("large".to_owned());
    keys
}
