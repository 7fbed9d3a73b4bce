//! Policies of S3 buckets.

use lode_tests::lode;
use lode_tests::peers::python::python;

use crate::s3_clients::Store;

#[test]
#[ignore = "needs Python"]
fn boto3_sets_policies_and_others_obey() {
    let store = Store::start();
    let mut command = python("s3_policies.py");
    command.args([store.endpoint(0), store.endpoint(1)]).arg(lode::binary()).arg(store.dev.apis[0].to_string());
    let said = store.run(&mut command);
    assert!(said.contains("\nOK"), "{said}");
}
