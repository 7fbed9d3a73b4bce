//! `lode server` starts quickly and is small. These limits are for a release build.

use std::time::{Duration, Instant};

use lode_tests::lode;
use lode_tests::server::OneMachine;

/// The limits on all memory are those of the packaged program. Four fifths of it are the mapped program, which is larger with
/// `--release`. The limit on the server's own memory is the same for both, so it notices a smaller growth.
fn surplus_program_bytes() -> u64 {
    if lode::binary().ends_with("dist/lode") { 0 } else { 1536 << 10 }
}

#[test]
#[ignore = "needs an idle machine and the release build: tests/run --all"]
fn one_machine_is_ready_within_a_second_and_small() {
    for (folders, most_mib, own_mib) in [(1, 25, 6), (6, 30, 10)] {
        let measure = |_| {
            let mut store = OneMachine::with_folders(folders).and(&["--buckets", "photos"]);
            let began = Instant::now();
            store.start();
            let took = began.elapsed();
            let _ = store.send("PUT", "/photos/a", "a").expect(200);
            let own_bytes = store.process().anonymous_bytes();
            assert!(own_bytes <= own_mib << 20 || !lode::is_release(), "{own_bytes} bytes of its own");
            (took, store.process().rss_bytes())
        };
        let (mut times, mut sizes): (Vec<_>, Vec<_>) = (0..5).map(measure).unzip();
        times.sort();
        sizes.sort_unstable();
        let most_bytes = (most_mib << 20) + surplus_program_bytes();
        println!("{folders} folders: ready after {:?}, {} KiB", times[2], sizes[2] >> 10);
        assert!(
            (times[2] < Duration::from_secs(1) && sizes[2] <= most_bytes) || !lode::is_release(),
            "{times:?} {sizes:?}"
        );
    }
}
