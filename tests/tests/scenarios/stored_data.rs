//! Data stored by release 0.1.0 can be opened completely. `tests/fixtures/release-0.1.0.tar.gz` contains the folders of
//! two small clusters of that release. The one with a catalog was killed, so its last writes are in journals.
//! `server-1.tar.gz` has the two folders of a `lode server` with format 1, which was killed, too.

mod coded;
mod features;
mod killed_migration;

use std::path::Path;
use std::process::Command;
use std::time::Duration;

use lode_tests::base::claim::Claim;
use lode_tests::base::scratch::Scratch;
use lode_tests::base::wait;
use lode_tests::dev::Dev;
use lode_tests::http::{self, Reply, Request};
use lode_tests::server::OneMachine;

const FIXTURE: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/fixtures/release-0.1.0.tar.gz");
const LIMIT: Duration = Duration::from_secs(30);

/// Starts a cluster of the current release in the folder `name` of the fixture.
fn open(name: &str, claim: &Claim, folder: &Scratch, more: &[&str]) -> Dev {
    let unpacked = Command::new("tar").args(["-xzf", FIXTURE, "-C"]).arg(folder.path()).status().expect("tar runs");
    assert!(unpacked.success(), "{FIXTURE} cannot be unpacked");
    Dev::start_with(claim, &folder.join(name), folder.path(), more)
}

/// Returns the first response that is not a 503. The data servers have new addresses, so they must be discovered first.
fn get(dev: &Dev, target: &str) -> Reply {
    wait::until(LIMIT, &format!("{target} is found"), || {
        let request = Request { method: "GET", target, ..Request::default() };
        http::request(dev.apis[0], &request).ok().filter(|reply| reply.status() != 503)
    })
}

/// The output of `seq 1 40000`.
fn numbers() -> String {
    (1..=40_000).map(|number| format!("{number}\n")).collect()
}

#[test]
#[ignore = "needs the release build"]
fn versions_of_release_0_1_0_are_there_with_all_that_was_kept_of_them() {
    let (claim, folder) = (Claim::new(), Scratch::new());
    let dev = open("with-catalog", &claim, &folder, &["--data", "3"]);
    for (target, body) in [
        ("/objects/text", "three"),
        ("/objects/text?version=2", "two"),
        ("/objects/text?version=1", "one"),
        ("/objects/empty", ""),
        ("/objects/%C3%A9t%C3%A9/a%20b%25", "with an accent"),
        ("/objects/last", "told to nobody"),
    ] {
        assert_eq!(get(&dev, target).expect(200).text(), body, "{target}");
    }
    let table = get(&dev, "/objects/numbers/40000").expect(200);
    assert_eq!((table.header("content-type"), table.header("x-lode-meta-origin")), (Some("text/csv"), Some("seq")));
    assert!(table.text() == numbers());
    let _ = get(&dev, "/objects/deleted").expect(404);
    let listed = get(&dev, "/objects/").expect(200).json();
    let names: Vec<_> = listed["objects"].as_array().expect("a list").iter().map(|row| &row["name"]).collect();
    assert_eq!(names, ["empty", "last", "numbers/40000", "text", "été/a b%"]);
    // Version numbers continue.
    assert_eq!(http::put(dev.apis[1], "/objects/text", b"four").expect(200).header("x-lode-version"), Some("4"));
}

#[test]
#[ignore = "needs the release build"]
fn objects_of_release_0_1_0_without_a_catalog_are_there() {
    let (claim, folder) = (Claim::new(), Scratch::new());
    let dev = open("without-catalog", &claim, &folder, &["--data", "2", "--catalog", "none"]);
    assert_eq!(get(&dev, "/objects/a%2Fb").expect(200).text(), "one");
    assert!(get(&dev, "/objects/numbers").expect(200).text() == numbers());
    assert!(Path::new(&folder.join("without-catalog/data-1/lode.json")).exists());
}

#[test]
#[ignore = "needs curl"]
fn the_folders_of_a_server_with_format_1_open_with_and_without_their_catalog() {
    for is_catalog_lost in [false, true] {
        let mut store = OneMachine::with_folders(2);
        let fixture = Path::new(FIXTURE).with_file_name("server-1.tar.gz");
        let unpacked = Command::new("tar").arg("-xzf").arg(&fixture).arg("-C").arg(store.scratch.path()).status();
        assert!(unpacked.expect("tar runs").success(), "{} cannot be unpacked", fixture.display());
        if is_catalog_lost {
            store.wipe(store.catalog_folder());
            store.options.push("--recover-without-missing-disks".into());
        }
        store.start();
        assert_eq!(store.log().contains("the catalog was rebuilt"), is_catalog_lost, "{}", store.log());
        store.key = ("READER".into(), "reader-secret".into());
        assert_eq!(store.send("GET", "/photos/text", "").expect(200).text(), "two");
        assert!(store.send("GET", "/photos/numbers", "").expect(200).text() == numbers());
        let versions = store.send("GET", "/photos?prefix=text&versions=", "").expect(200).text();
        assert_eq!(versions.matches("<Version>").count(), 2);
        let _ = store.send("GET", "/photos/deleted", "").expect(404);
        let _ = store.send("PUT", "/photos/refused", "").expect(403);
    }
}
