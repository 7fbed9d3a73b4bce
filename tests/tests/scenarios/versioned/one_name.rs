//! One object is overwritten continuously through both API servers while other clients read it through both (failure 9
//! of the seed). No client gets an older version after a newer one was acknowledged or seen, and no body is a mix of
//! versions. The history checks that.

use std::sync::Arc;
use std::thread;
use std::time::Duration;

use lode_tests::base::wait;
use lode_tests::peers::broker::Broker;
use lode_tests::workload::history::History;
use lode_tests::workload::mixed::{Mixed, Plan, Step, Why, check_all};

#[test]
#[ignore = "a variation of another test: tests/run --all"]
fn no_reader_sees_an_older_version_after_a_newer_one() {
    let mut cluster = super::cluster(&Broker::shared().vhost(), None, 4);
    let history = Arc::new(History::default());
    let clients = [vec![vec![Step::Put]; 2], vec![vec![Step::Get]; 5], vec![vec![Step::Head, Step::List]; 1]].concat();
    let mut plan = Plan::everything(&cluster, "one-");
    (plan.clients, plan.names, plan.pause) = (clients, 1, Duration::ZERO);
    plan.sizes_bytes = vec![1_500_000, 30, 300_000, 65_536];
    let work = Mixed::start(&plan, &history);
    thread::sleep(Duration::from_secs(6));
    cluster.add_data();
    thread::sleep(Duration::from_secs(8));
    let killed_at = work.elapsed();
    cluster.datas[1].kill();
    let dead_at = work.elapsed();
    thread::sleep(Duration::from_secs(12));
    wait::until_true(Duration::from_secs(300), "enough versions are written", || history.versions() > 50);
    let done = work.stop_after(500);
    // A body of more than 1 MiB is not buffered. So if a data server is killed while it receives one, that PUT may
    // fail. So may a GET from that server, if its version is replaced meanwhile and the other copies are gone.
    done.assert_excused(|failed| {
        let fell_into_it = failed.began <= dead_at && killed_at <= failed.began + failed.took + Duration::from_secs(1);
        fell_into_it
            && matches!((failed.step, &failed.why), (Step::Put, Why::Unavailable(_)) | (Step::Get, Why::Broken(_)))
    });
    println!("{} versions of one name were seen or acknowledged", history.versions());
    assert!(done.good() > 300, "too little was done: {done}");
    check_all(&history, &super::addresses(&cluster), "one-");
}
