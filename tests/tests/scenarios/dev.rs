//! `lode dev`: a whole cluster in one process, with nothing else installed. `alone::dev` tests how fast and small it
//! is.

use std::net::SocketAddr;
use std::path::Path;
use std::process::Command;
use std::time::{Duration, Instant};

use lode_tests::base::claim::Claim;
use lode_tests::base::process::Process;
use lode_tests::base::scratch::Scratch;
use lode_tests::base::{content, wait};
use lode_tests::disks::folder::SmallDisk;
use lode_tests::{http, lode};

/// A running `lode dev`.
pub(crate) struct Dev {
    pub(crate) process: Process,
    pub(crate) apis: Vec<SocketAddr>,
    pub(crate) datas: Vec<SocketAddr>,
    /// The time from the start of the process until it printed `ready`.
    pub(crate) ready_after: Duration,
}

impl Dev {
    /// Starts `lode dev` with default settings except for the ports, and waits until it prints `ready`.
    pub(crate) fn start(claim: &Claim, root: &Path, logs: &Path) -> Self {
        Self::start_with(claim, root, logs, &[])
    }

    /// Like [`Dev::start`], with more arguments.
    pub(crate) fn start_with(claim: &Claim, root: &Path, logs: &Path, more: &[&str]) -> Self {
        let before = says_ready(logs);
        Self::start_until(claim, root, logs, more, |_| says_ready(logs) > before)
    }

    /// Like [`Dev::start_with`], but waits for `is_up` in place of `ready`.
    pub(crate) fn start_until(
        claim: &Claim,
        root: &Path,
        logs: &Path,
        more: &[&str],
        is_up: impl Fn(&Process) -> bool,
    ) -> Self {
        let base = claim.dev_port_base();
        let mut command = lode::command();
        command.args(["dev", "--port-base", &base.to_string(), "--root"]).arg(root).args(more);
        let started = Instant::now();
        let process = Process::start("dev", &command, logs);
        wait::until_true(wait::LIMIT, "`lode dev` is up", || {
            assert!(process.is_alive(), "it ended while starting: {}{}", process.stdout(), process.stderr());
            is_up(&process)
        });
        let ready_after = started.elapsed();
        let addresses =
            |first: u16, count: u16| (0..count).map(|n| SocketAddr::from(([127, 0, 0, 1], first + n))).collect();
        Self { process, apis: addresses(base + 1, 2), datas: addresses(base + 101, 6), ready_after }
    }
}

/// How often `ready` was printed so far. The output of a restarted process is appended to the same file.
fn says_ready(logs: &Path) -> usize {
    let text = std::fs::read_to_string(logs.join("dev.out")).unwrap_or_default();
    text.lines().filter(|line| line.trim() == "ready").count()
}

#[test]
fn a_put_succeeds_as_soon_as_it_is_ready() {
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

/// The objects are so small that each takes as much space as its tombstone would.
#[test]
fn on_a_full_disk_objects_can_be_deleted_and_then_there_is_room_again() {
    /// Their copies take a megabyte. The catalog grows by a third of that meanwhile.
    const DELETED: usize = 300;
    let (claim, logs, disk) = (Claim::new(), Scratch::new(), SmallDisk::mount(60 << 20));
    let root = disk.path().join("root");
    let mut dev = Dev::start(&claim, &root, logs.path());
    std::fs::write(disk.path().join("filler"), vec![7; 40 << 20]).expect("there is room for it");
    let target = |number: usize| format!("/objects/small-{number}");
    let put = |dev: &Dev, number: usize| http::put(dev.apis[number % 2], &target(number), &[b'x'; 1024]);
    let delete = |dev: &Dev, target: &str| {
        let request = http::Request { method: "DELETE", target, ..http::Request::default() };
        http::request(dev.apis[0], &request).expect("an answer")
    };
    let mut next = 0;
    for is_restarted in [false, true] {
        if is_restarted {
            assert_eq!(dev.process.terminate(wait::BEFORE_TIMEOUTS).code(), Some(0));
            drop(dev);
            dev = Dev::start(&claim, &root, logs.path());
        }
        let refused = loop {
            let reply = put(&dev, next);
            if reply.status() != 200 {
                break reply;
            }
            next += 1;
        };
        assert_eq!((refused.status(), next > 2 * DELETED), (507, true), "{next} objects: {}", refused.text());
        // After the restart only few new objects may fit, so the second round deletes old ones.
        let first = if is_restarted { 1 } else { next - DELETED };
        // The overwrite either finds no space or succeeds completely.
        let is_overwritten = http::put(dev.apis[0], &target(first), &[b'y'; 1024]).status() == 200;
        let expected = if is_overwritten { "y" } else { "x" }.repeat(1024);
        assert_eq!(http::get(dev.apis[1], &target(first)).expect(200).text(), expected);
        let removed = lode::run(&["rm", &format!("small-{first}"), "--server", &dev.apis[0].to_string()]);
        assert!(removed.status.success(), "{}", text(&removed.stderr));
        let _ = delete(&dev, &format!("{}?version=1", target(first + 1))).expect(204);
        (first + 2..first + DELETED).for_each(|number| drop(delete(&dev, &target(number)).expect(204)));
        wait::until_true(wait::LIMIT, "there is room again", || put(&dev, next).status() == 200);
        next += 1;
        let _ = http::get(dev.apis[0], &target(first)).expect(404);
        let _ = http::get(dev.apis[1], &target(0)).expect(200);
    }
}

/// The commands that `lode dev` suggests can be pasted into a shell.
#[test]
fn the_commands_that_it_prints_do_what_they_say() {
    for (more, count) in [([].as_slice(), 7), (&["--catalog", "none"], 3)] {
        let (claim, folder) = (Claim::new(), Scratch::new());
        let dev = Dev::start_with(&claim, &folder.join("root"), folder.path(), more);
        let said = dev.process.stdout();
        let commands: Vec<&str> =
            said.lines().skip_while(|line| *line != "Try:").skip(1).take_while(|line| !line.is_empty()).collect();
        assert_eq!(commands.len(), count, "{said}");
        for command in commands {
            let ran = Command::new("sh").args(["-c", command]).output().expect("sh runs");
            let told = format!("{command}: {}{}", text(&ran.stdout), text(&ran.stderr));
            assert!(ran.status.success() && !told.contains("\"error\""), "{told}");
        }
    }
}

fn text(bytes: &[u8]) -> String {
    String::from_utf8_lossy(bytes).into_owned()
}
