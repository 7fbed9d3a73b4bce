//! Ordinary requests that are a little different from those of boto3.

use std::fs;

use lode_tests::base::content;
use lode_tests::base::scratch::Scratch;
use lode_tests::lode;
use lode_tests::peers::python::python;

use crate::s3_clients::{Store, installed};
use crate::s3_pieces::cluster_with_s3;

#[test]
#[ignore = "needs RabbitMQ and Python"]
fn requests_of_other_clients_are_understood() {
    let folder = Scratch::new();
    let (cluster, endpoints) =
        cluster_with_s3(&folder, 1, &["--s3-domain", "s3.localhost", "--s3-region", "eu-west-3"]);
    let mut command = python("s3_ordinary.py");
    command.args(endpoints).arg(lode::binary()).arg(cluster.apis[0].address.to_string());
    command.env("AWS_ACCESS_KEY_ID", "tester").env("AWS_SECRET_ACCESS_KEY", "tester-secret");
    let output = command.output().expect("the client runs");
    let said = String::from_utf8_lossy(&output.stderr);
    assert!(output.status.success() && said.contains("\nOK"), "{said}");
}

#[test]
#[ignore = "needs S3 clients"]
fn rclone_copies_a_file_with_a_key_for_one_bucket() {
    let store = Store::start();
    let (file, body) = (store.folder.join("file"), content::bytes("file", 5000));
    fs::write(&file, &body).expect("a file can be written");
    let server = store.dev.apis[0].to_string();
    // The first bucket exists, and the second does not.
    for (bucket, more) in [("photos", &["--prefix", "a/"][..]), ("fresh", &[])] {
        let created =
            lode::run(&[&["key", "create", "--json", "--server", &server, "--bucket", bucket], more].concat());
        let key: serde_json::Value = serde_json::from_slice(&created.stdout).expect("a key is printed");
        let remote = format!(
            ":s3,provider=Other,access_key_id={},secret_access_key={},endpoint=\"{}\":{bucket}/a/b",
            key["id"],
            key["secret"],
            store.endpoint(0)
        );
        store.run(installed("rclone").args(["copy", "--retries", "1"]).arg(&file).arg(&remote));
        let back = store.folder.join(bucket);
        store.run(installed("rclone").args(["copy", &remote]).arg(&back));
        content::assert_same(&fs::read(back.join("file")).expect("the copy is there"), &body, bucket);
    }
}
