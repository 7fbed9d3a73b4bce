//! A data server is drained before it is removed for good.

use std::time::Duration;

use lode_tests::lode;
use lode_tests::workload::load::{Kind, Load, Plan};

use super::stage::Stage;

/// How long the load continues after the server is empty.
const AFTERMATH: Duration = Duration::from_secs(5);

#[test]
#[ignore = "needs RabbitMQ"]
fn a_drained_server_holds_nothing_in_the_end_and_can_be_stopped_for_good() {
    let mut stage = Stage::new();
    stage.put(40);
    let load = Load::start(&Plan::mixed(&stage.cluster));
    let drained = stage.cluster.datas[2].address.to_string();
    let output = lode::run(&["drain", &drained]);
    assert!(output.status.success(), "{output:?}");
    // The server must also stay empty.
    std::thread::sleep(AFTERMATH);
    let records = load.stop_after(100);
    records.of(Kind::Put).assert_no_failure(100);
    records.of(Kind::Get).assert_no_failure(100);
    assert!(stage.held().values().all(|on| !on.contains(&2)), "data server 2 holds something still");
    stage.cluster.datas[2].kill();
    stage.assert_readable();
}
