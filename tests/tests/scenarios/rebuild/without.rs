//! PostgreSQL and a data server are lost together, and that server never returns.

use lode_tests::base::scratch::Scratch;
use lode_tests::base::wait;
use lode_tests::cluster::{Cluster, is_ready};
use lode_tests::lode;
use lode_tests::peers::broker::Broker;
use lode_tests::peers::postgres::Postgres;
use lode_tests::upkeep::{LIMIT, held};

use super::stage::Stage;

/// All that the command prints.
#[track_caller]
fn run(arguments: &[&str]) -> String {
    let output = lode::run(arguments);
    let told = String::from_utf8_lossy(&[output.stdout, output.stderr].concat()).into_owned();
    assert!(output.status.success(), "{told}");
    told
}

#[test]
#[ignore = "takes a minute: tests/run --all"]
fn copies_are_made_again_and_the_store_becomes_normal() {
    let (postgres, database) = (Postgres::shared(), Postgres::shared().database());
    let mut cluster = Cluster::empty(&Broker::shared().vhost());
    (0..4).for_each(|_| cluster.add_data());
    let folder = Scratch::new();
    let (key, s3) = (folder.join("key").display().to_string(), cluster.claim.api_address(1).to_string());
    Stage::write_root_key(key.as_ref());
    cluster.add_api_with(
        &["--copies", "3", "--catalog", &database, "--s3", &s3, "--s3-key-file", &key].map(str::to_owned),
    );
    cluster.wait_until_ready();
    (0..20).for_each(|number| _ = cluster.apis[0].put(&format!("/objects/{number}"), b"kept").expect(200));
    let has_all_copies = |cluster: &Cluster| held(cluster).values().filter(|on| on.len() >= 3).count() >= 20;
    wait::until_true(LIMIT, "all copies are stored", || has_all_copies(&cluster));

    cluster.apis[0].stop();
    cluster.datas[3].kill();
    postgres.sql(&database, "DROP SCHEMA lode CASCADE");
    cluster.apis[0].start_again();
    let api = cluster.apis[0].address.to_string();
    let [first, second, third, lost] = [0, 1, 2, 3].map(|number| cluster.datas[number].address.to_string());
    let counted = || cluster.apis[0].get("/cluster").json()["upkeep"]["counted"]["blobs"].as_u64();
    wait::until_true(LIMIT, "it listens", || std::net::TcpStream::connect(&api).is_ok());
    wait::until_true(LIMIT, "the empty catalog is counted", || counted() == Some(0));
    assert!(!has_all_copies(&cluster));

    // The API server may have stopped within a second of its first write, before it has told the data servers of each other.
    let recover = ["catalog", "recover", "--catalog", &database, "--data", &first, &second, &third];
    assert!(run(&[&recover[..], &["--without", &lost]].concat()).contains("lode forget --force"));
    wait::until_true(LIMIT, "the copies are made again", || counted() >= Some(20) && has_all_copies(&cluster));
    let status = || run(&["status", "--server", &api]);
    wait::until_true(LIMIT, "the status tells what to do", || status().contains("lode forget --force"));

    run(&["forget", &lost, "--force", "--server", &api, "--key-file", &key]);
    run(&recover);
    assert_eq!(postgres.sql(&database, "SELECT may_lack_objects FROM lode.catalog_state"), "f");
    wait::until_true(LIMIT, "it takes writes", || is_ready(cluster.apis[0].address));
    assert!(!status().contains("lode forget") && run(&recover).contains("nothing to do"), "{}", status());
    (0..20).for_each(|number| assert_eq!(cluster.apis[0].get(&format!("/objects/{number}")).text(), "kept"));
}
