//! `lode server` starts quickly and is small. These limits are for a release build.

use std::time::{Duration, Instant};

use lode_tests::lode;
use lode_tests::server::OneMachine;

#[test]
fn one_machine_is_ready_within_a_second_and_small() {
    for (folders, most_mib) in [(1, 25), (6, 30)] {
        let measure = |_| {
            let mut store = OneMachine::with_folders(folders).and(&["--buckets", "photos"]);
            let began = Instant::now();
            store.start();
            let took = began.elapsed();
            let _ = store.send("PUT", "/photos/a", "a").expect(200);
            (took, store.process().rss_bytes())
        };
        let (mut times, mut sizes): (Vec<_>, Vec<_>) = (0..5).map(measure).unzip();
        times.sort();
        sizes.sort_unstable();
        let most_bytes = most_mib << 20;
        println!("{folders} folders: ready after {:?}, {} KiB", times[2], sizes[2] >> 10);
        assert!(
            (times[2] < Duration::from_secs(1) && sizes[2] <= most_bytes) || !lode::is_release(),
            "{times:?} {sizes:?}"
        );
    }
}
