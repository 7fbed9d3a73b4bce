//! The console in Chromium. The tests are in `tests/console`; this gives them a broker.

use lode_tests::lode;
use lode_tests::peers::broker::Broker;
use lode_tests::peers::python;

#[test]
#[ignore = "needs Chromium, RabbitMQ and Python"]
fn works_in_a_browser() {
    let mut tests = python::python("../console/run.py");
    tests.env("LODE_BIN", lode::command().get_program()).env("LODE_TEST_BUS", Broker::shared().vhost());
    assert!(tests.status().expect("Python can be started").success());
}
