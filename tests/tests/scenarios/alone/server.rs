//! `lode server` starts quickly and is small. These limits are for a release build.

use std::time::{Duration, Instant};

use lode_tests::lode;
use lode_tests::server::OneMachine;

/// How many starts each median is taken from.
const STARTS: usize = 5;

/// A new store that has taken one object.
struct Started {
    ready_after: Duration,
    own_bytes: u64,
    resident_bytes: u64,
}

fn start_repeatedly(folders: usize) -> Vec<Started> {
    let start = |_| {
        let mut store = OneMachine::with_folders(folders).and(&["--buckets", "photos"]);
        let began = Instant::now();
        store.start();
        let ready_after = began.elapsed();
        let _ = store.send("PUT", "/photos/a", "a").expect(200);
        let own_bytes = store.process().anonymous_bytes();
        Started { ready_after, own_bytes, resident_bytes: store.process().rss_bytes() }
    };
    (0..STARTS).map(start).collect()
}

fn median<T: Ord>(starts: &[Started], figure: fn(&Started) -> T) -> T {
    let mut figures: Vec<T> = starts.iter().map(figure).collect();
    figures.sort();
    figures.swap_remove(STARTS / 2)
}

/// The limits on all memory are those of the packaged program. Four fifths of it are the mapped program, which is larger with
/// `--release`. The limit on the server's own memory is the same for both, so it notices a smaller growth.
fn surplus_program_bytes() -> u64 {
    if lode::binary().ends_with("dist/lode") { 0 } else { 1536 << 10 }
}

#[test]
#[ignore = "needs an idle machine and the release build: tests/run --all"]
fn one_machine_is_ready_within_a_second_and_has_little_memory_of_its_own() {
    for (folders, most_mib) in [(1, 6), (6, 10)] {
        let starts = start_repeatedly(folders);
        let ready_after = median(&starts, |start| start.ready_after);
        let own_bytes = starts.iter().map(|start| start.own_bytes).max().expect("there are starts");
        println!("{folders} folders: ready after {ready_after:?}, at most {} KiB of its own", own_bytes >> 10);
        assert!(own_bytes <= most_mib << 20 || !lode::is_release(), "{own_bytes} bytes of its own");
        assert!(ready_after < Duration::from_secs(1) || !lode::is_release(), "ready after {ready_after:?}");
    }
}

#[test]
#[ignore = "needs an idle machine and the release build: tests/run --all"]
fn one_machine_is_small_with_its_mapped_program() {
    for (folders, most_mib) in [(1, 25), (6, 30)] {
        let resident_bytes = median(&start_repeatedly(folders), |start| start.resident_bytes);
        let most_bytes = (most_mib << 20) + surplus_program_bytes();
        println!("{folders} folders: {} KiB resident", resident_bytes >> 10);
        assert!(resident_bytes <= most_bytes || !lode::is_release(), "{resident_bytes} bytes resident");
    }
}
