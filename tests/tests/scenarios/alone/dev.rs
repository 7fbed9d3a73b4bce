//! Speed and size of `lode dev`: ready within a second, 60 MB of memory, 1 % of a core. These limits are for a release
//! build.

use std::thread;
use std::time::{Duration, Instant};

use lode_tests::base::claim::Claim;
use lode_tests::base::scratch::Scratch;
use lode_tests::dev::Dev;
use lode_tests::{http, lode};

const SETTLING: Duration = Duration::from_secs(3);
/// This includes the first search for garbage, which is repeated only once an hour.
const IDLE: Duration = Duration::from_secs(30);

#[test]
#[ignore = "needs an idle machine and the release build: tests/run --all"]
fn it_is_ready_within_a_second() {
    let (claim, folder) = (Claim::new(), Scratch::new());
    let dev = Dev::start(&claim, &folder.join("root"), folder.path());
    println!("ready after {:?}", dev.ready_after);
    assert!(dev.ready_after < Duration::from_secs(1) || !lode::is_release(), "ready only after {:?}", dev.ready_after);
}

#[test]
#[ignore = "needs an idle machine and the release build: tests/run --all"]
fn idle_it_takes_little_memory_and_no_time() {
    let (claim, folder) = (Claim::new(), Scratch::new());
    let dev = Dev::start(&claim, &folder.join("root"), folder.path());
    thread::sleep(SETTLING);
    let before = dev.process.cpu_time();
    thread::sleep(IDLE);
    let used = dev.process.cpu_time() - before;
    let rss_bytes = dev.process.rss_bytes();
    let percent = used.as_secs_f64() / IDLE.as_secs_f64() * 100.0;
    println!("idle: {} KiB, {percent:.2} % of a core", rss_bytes / 1024);
    assert!(rss_bytes > 0, "its memory could not be read");
    if lode::is_release() {
        assert!(rss_bytes < 60_000_000, "{rss_bytes} bytes of memory when idle");
        assert!(percent < 1.0, "{percent:.2} % of a core when idle");
    }
}

#[test]
#[ignore = "needs an idle machine and the release build: tests/run --all"]
fn a_missing_object_is_missing_at_once() {
    let (claim, folder) = (Claim::new(), Scratch::new());
    let dev = Dev::start(&claim, &folder.join("root"), folder.path());
    let mut times: Vec<Duration> = (0..50)
        .map(|number| {
            let asked = Instant::now();
            let _ = http::get(dev.apis[0], &format!("/objects/missing{number}")).expect(404);
            asked.elapsed()
        })
        .collect();
    times.sort();
    println!("404 at the median after {:?}", times[25]);
    assert!(times[25] < Duration::from_millis(20), "404 at the median only after {:?}", times[25]);
}
