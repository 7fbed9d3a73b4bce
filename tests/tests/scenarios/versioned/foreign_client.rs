//! An HTTP client written by others: Python's own, in tests/foreign/versions_client.py. `versions` tests curl.

use lode_tests::peers::broker::Broker;
use lode_tests::peers::python::python;

#[test]
#[ignore = "needs RabbitMQ and Python"]
fn pythons_own_client_finds_all_as_documented() {
    let cluster = super::cluster(&Broker::shared().vhost(), None, 3);
    let servers = super::addresses(&cluster).into_iter().map(|address| format!("http://{address}"));
    let output = python("versions_client.py").args(servers).output().expect("Python runs");
    let told = String::from_utf8_lossy(&output.stderr);
    assert!(output.status.success() && told.contains("Ran 5 tests"), "{told}");
    println!("{told}");
    cluster.assert_all_alive();
}
