//! `lode dev`: its API servers share one store, which outlasts a restart.

use lode_tests::base::claim::Claim;
use lode_tests::base::scratch::Scratch;
use lode_tests::base::{content, wait};
use lode_tests::dev::Dev;
use lode_tests::http::{self, Connection};

#[test]
fn a_put_through_one_api_server_is_read_through_the_other_as_soon_as_it_is_ready() {
    let (claim, folder) = (Claim::new(), Scratch::new());
    let dev = Dev::start(&claim, &folder.join("root"), folder.path());
    let _ = http::put(dev.apis[0], "/objects/hello", b"world").expect(200);
    assert_eq!(http::get(dev.apis[1], "/objects/hello").expect(200).text(), "world");
    let said = dev.process.stdout();
    for address in dev.apis.iter().chain(&dev.datas) {
        assert!(said.contains(&address.to_string()), "{address} is not among what it prints:\n{said}");
    }
}

#[test]
fn its_open_ports_refuse_requests_for_other_hosts() {
    let (claim, folder) = (Claim::new(), Scratch::new());
    let dev = Dev::start(&claim, &folder.join("root"), folder.path());
    for (server, target) in [(dev.apis[1], "/objects/"), (dev.datas[0], "/heartbeat")] {
        for (host, status) in [("localhost:1", 200), ("rebound.example:1", 403)] {
            let mut connection = Connection::open(server, wait::LIMIT).unwrap();
            connection.send(format!("GET {target} HTTP/1.1\r\nHost: {host}\r\n\r\n").as_bytes()).unwrap();
            assert_eq!(connection.read_head().unwrap().status, status, "{host} {target}");
        }
    }
}

#[test]
fn it_ends_on_sigterm_and_finds_its_objects_again() {
    for more in [[].as_slice(), &["--catalog", "none"]] {
        let (claim, folder) = (Claim::new(), Scratch::new());
        let root = folder.join("root");
        let mut dev = Dev::start_with(&claim, &root, folder.path(), more);
        let body = content::bytes("kept", 3_000_000);
        for number in 0..20 {
            let _ = http::put(dev.apis[0], &format!("/objects/kept{number}"), &body).expect(200);
        }
        assert_eq!(dev.process.terminate(wait::BEFORE_TIMEOUTS).code(), Some(0));
        drop(dev);
        let dev = Dev::start_with(&claim, &root, folder.path(), more);
        for number in 0..20 {
            let reply = http::get(dev.apis[1], &format!("/objects/kept{number}")).expect(200);
            content::assert_same(&reply.body, &body, "kept");
        }
        let _ = http::get(dev.apis[1], "/objects/never").expect(404);
    }
}

#[test]
fn it_is_not_ready_once_the_file_of_its_catalog_is_gone() {
    let (claim, folder) = (Claim::new(), Scratch::new());
    let dev = Dev::start(&claim, &folder.join("root"), folder.path());
    std::fs::remove_file(folder.join("root/catalog.db")).expect("the file is there");
    let told = http::get(dev.apis[0], "/readyz").expect(503).text();
    assert!(told.contains("was replaced or removed"), "{told}");
}

#[test]
fn all_api_servers_write_to_one_audit_log() {
    let (claim, folder) = (Claim::new(), Scratch::new());
    let log = folder.join("audit.log").display().to_string();
    let mut dev = Dev::start_with(&claim, &folder.join("root"), folder.path(), &["--audit-log", &log]);
    let _ = http::put(dev.apis[0], "/objects/first", b"one").expect(200);
    let _ = http::get(dev.apis[1], "/objects/second").expect(404);
    assert_eq!(dev.process.terminate(wait::BEFORE_TIMEOUTS).code(), Some(0));
    let text = std::fs::read_to_string(&log).expect("the log is there");
    assert!(text.contains(r#""key":"first""#) && text.contains(r#""key":"second""#), "{text}");
}

#[test]
fn versions_and_names_are_there_again_after_a_restart() {
    let (claim, folder) = (Claim::new(), Scratch::new());
    let root = folder.join("root");
    let mut dev = Dev::start_with(&claim, &root, folder.path(), &["--copies", "2"]);
    let first = http::put(dev.apis[0], "/objects/notes/a", b"one").expect(200);
    let second = http::put(dev.apis[1], "/objects/notes/a", b"two").expect(200);
    let _ = http::put(dev.apis[1], "/objects/b", b"b").expect(200);
    assert_eq!((first.header("X-Lode-Version"), second.header("X-Lode-Version")), (Some("1"), Some("2")));
    let see = |dev: &Dev| {
        assert_eq!(http::get(dev.apis[0], "/objects/notes/a").expect(200).text(), "two");
        // By default, the bucket keeps only the current version.
        let versions = http::get(dev.apis[1], "/versions/notes/a").expect(200).text();
        let versions: Vec<serde_json::Value> =
            versions.lines().map(|line| serde_json::from_str(line).expect("a line is JSON")).collect();
        let numbers: Vec<_> = versions.iter().map(|version| version["version"].as_u64()).collect();
        assert_eq!(numbers, [Some(2)]);
        let listed = http::get(dev.apis[0], "/objects/").expect(200).json();
        let names: Vec<_> = listed["objects"].as_array().expect("a list").iter().map(|row| &row["name"]).collect();
        assert_eq!(names, ["b", "notes/a"]);
    };
    see(&dev);
    assert_eq!(dev.process.terminate(wait::BEFORE_TIMEOUTS).code(), Some(0));
    drop(dev);
    let dev = Dev::start_with(&claim, &root, folder.path(), &["--copies", "2"]);
    see(&dev);
    let third = http::put(dev.apis[0], "/objects/notes/a", b"three").expect(200);
    assert_eq!(third.header("X-Lode-Version"), Some("3"), "numbers go on where they were");
}
