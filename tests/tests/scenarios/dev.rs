//! The tests of `lode dev` that need root or curl. The others are in `runtime-smol/tests/end_to_end`, and `alone::dev` tests
//! how fast and small it is.

use std::process::Command;

use lode_tests::base::claim::Claim;
use lode_tests::base::scratch::Scratch;
use lode_tests::base::wait;
use lode_tests::dev::Dev;
use lode_tests::disks::folder::SmallDisk;
use lode_tests::{http, lode};

/// The objects are so small that each takes as much space as its tombstone would.
#[test]
#[ignore = "a variation of another test: tests/run --all"]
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
        let removed = lode::run(&["rm", &format!("s3://objects/small-{first}"), "--server", &dev.apis[0].to_string()]);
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
#[ignore = "needs curl"]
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
