//! The commands of `lode` with `s3://` names, compared with what boto3 sees; and how they find a server.

use std::fs;
use std::process::Command;

use lode_core::s3::encryption::OperatorKeys;
use lode_tests::base::scratch::Scratch;
use lode_tests::lode;
use lode_tests::peers::python::python;

use crate::s3_clients::Store;

/// Runs one class of the tests in the script.
fn run(class: &str) {
    let folder = Scratch::new();
    let [key, log] = ["key", "audit.log"].map(|name| folder.join(name).display().to_string());
    fs::write(&key, OperatorKeys::text_of(&[1; 32]).to_string()).expect("a file can be written");
    let store = Store::start_with(&["--encryption-key", &key, "--no-auto-encryption", "--audit-log", &log]);
    let mut command = python("s3_commands.py");
    command.arg(lode::binary()).args([&store.endpoint(0), &store.dev.apis[0].to_string(), &log, class]);
    let said = store.run(&mut command);
    assert!(said.contains("\nOK"), "{said}");
}

#[test]
#[ignore = "needs Python"]
fn commands_obey_the_rules_of_s3() {
    run("Rules");
}

#[test]
#[ignore = "runs the program a hundred times: tests/run --all"]
fn commands_take_odd_names_and_slips() {
    run("Details");
}

#[test]
#[ignore = "needs a network namespace, for the default ports: tests/run --all"]
fn commands_find_the_local_server() {
    let script = python("local_server.py");
    let mut command = Command::new("unshare");
    command.args(["--map-root-user", "--net"]).arg(script.get_program()).args(script.get_args()).arg(lode::binary());
    let ran = command.output().expect("unshare runs");
    assert!(ran.status.success(), "{}", String::from_utf8_lossy(&ran.stderr));
}
