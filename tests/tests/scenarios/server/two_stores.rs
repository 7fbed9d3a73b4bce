//! Two stores share a vhost by mistake.

use lode_tests::base::wait;
use lode_tests::lode;
use lode_tests::peers::broker::Broker;
use lode_tests::peers::postgres::Postgres;
use lode_tests::server::{LIMIT, OneMachine};

use super::{assert_holds, fill, printed};

#[test]
#[ignore = "takes long: tests/run --all"]
fn a_store_does_not_claim_the_new_disks_of_another_whose_database_is_down() {
    let bus = Broker::shared().vhost();
    let cluster_key = printed(&lode::command().arg("cluster-key").output().expect("lode runs"));
    let machine_of = |database: String| {
        let mut machine = OneMachine::with_folders(2);
        machine.variables.push(("LODE_CLUSTER_KEY".into(), cluster_key.trim().into()));
        let address = machine.cluster_address().to_string();
        machine.and(&["--buckets", "photos", "--bus", &bus, "--catalog", &database, "--cluster-address", &address])
    };
    let mut first = machine_of(Postgres::shared().database());
    first.start();
    wait::until_true(LIMIT, "the store takes objects", || first.send("PUT", "/photos/first", "").status == 200);

    let postgres = Postgres::start();
    let mut second = machine_of(postgres.database());
    postgres.stop();
    second.start();
    fill(&first, 0..10);

    postgres.start_again();
    wait::until_true(LIMIT, "the first store names the other", || {
        first.page("/cluster").text().contains("other_store")
    });
    fill(&first, 10..20);
    second.stop();
    assert_holds(&first, 0..20);
}
