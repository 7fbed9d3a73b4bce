//! One client that takes all it can get, beside other clients, operators and health checks.

use lode_tests::base::scratch::Scratch;
use lode_tests::cluster::Cluster;
use lode_tests::lode;
use lode_tests::peers::broker::Broker;
use lode_tests::peers::python::python;

#[test]
#[ignore = "needs RabbitMQ and Python"]
fn a_greedy_client_keeps_nobody_out() {
    let (mut cluster, folder) = (Cluster::empty(&Broker::shared().vhost()), Scratch::new());
    std::fs::write(folder.join("key"), "LODE_ROOT_KEY=tester\nLODE_ROOT_SECRET=tester-secret\n").expect("a file");
    let mut s3 = cluster.claim.api_address(0);
    s3.set_port(s3.port() + 200);
    let (s3, key, catalog) = (s3.to_string(), folder.join("key").display().to_string(), cluster.catalog());
    let (requests, connections) = ("32", "100");
    let interfaces = ["--catalog", &catalog, "--s3", &s3, "--s3-key-file", &key].map(str::to_owned);
    let limits = ["--max-requests", requests, "--max-connections", connections].map(str::to_owned);
    cluster.add_data();
    cluster.add_api_with(&[&interfaces[..], &limits].concat());
    cluster.add_api_with(&interfaces[..2]);
    cluster.wait_until_ready();
    let mut command = python("fair_shares.py");
    command.arg(lode::binary()).arg(s3).args(cluster.apis.iter().map(|api| api.address.to_string()));
    let ran = command.args([requests, connections]).env("AWS_EC2_METADATA_DISABLED", "true").output();
    let ran = ran.expect("Python runs");
    let said = String::from_utf8_lossy(&ran.stderr);
    assert!(ran.status.success() && said.contains("\nOK"), "{said}\n{}", cluster.apis[0].log());
    cluster.assert_all_alive();
}
