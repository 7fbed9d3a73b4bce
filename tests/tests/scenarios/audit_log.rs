//! The audit log of an API server.

use std::path::Path;
use std::time::Duration;

use lode_tests::base::scratch::Scratch;
use lode_tests::base::wait;
use lode_tests::cluster::Cluster;
use lode_tests::peers::broker::Broker;
use lode_tests::peers::curl::Curl;

use crate::plain_keys::SIGNED;

/// How long it may take until a line is in the file.
const WRITTEN: Duration = wait::BEFORE_TIMEOUTS;

#[test]
#[ignore = "needs RabbitMQ"]
fn each_request_is_in_the_audit_log() {
    let (mut cluster, folder) = (Cluster::empty(&Broker::shared().vhost()), Scratch::new());
    std::fs::write(folder.join("key"), "LODE_ROOT_KEY=tester\nLODE_ROOT_SECRET=tester-secret\n").expect("a file");
    let mut s3 = cluster.claim.api_address(0);
    s3.set_port(s3.port() + 200);
    let (key, log) = (folder.join("key").display().to_string(), folder.join("audit.log"));
    let (catalog, path) = (cluster.catalog(), log.display().to_string());
    let arguments = ["--catalog", &catalog, "--s3", &s3.to_string(), "--s3-key-file", &key, "--audit-log", &path];
    cluster.add_data();
    cluster.add_api_with(&arguments.map(str::to_owned));
    cluster.wait_until_ready();
    let lines = |path: &Path| -> Vec<serde_json::Value> {
        let text = std::fs::read_to_string(path).unwrap_or_default();
        // The server may be in the middle of writing the last line.
        let whole = text.split_inclusive('\n').filter(|line| line.ends_with('\n'));
        whole.map(|line| serde_json::from_str(line).expect("a line is JSON")).collect()
    };
    let find = |path: &Path, request: &str| {
        wait::until(WRITTEN, "the request is in the audit log", || {
            lines(path).into_iter().find(|line| line["request"] == request)
        })
    };
    let plain = format!("http://{}/objects/a%22b", cluster.apis[0].address);
    let stored = Curl::run(&["--request", "PUT", "--data-binary", "twelve bytes", &plain]).expect(200);
    let line = find(&log, stored.header("X-Lode-Request-Id").expect("an id"));
    for (field, value) in
        [("interface", "plain"), ("method", "PUT"), ("operation", "objects"), ("bucket", "objects"), ("key", "a\"b")]
    {
        assert_eq!(line[field], value, "{line}");
    }
    assert_eq!((&line["status"], &line["received_bytes"]), (&200.into(), &12.into()), "{line}");
    assert!(line["client"].is_null() && line["from"].as_str().is_some_and(|from| from.contains(':')), "{line}");
    // What `logrotate` does.
    let old = folder.join("audit.log.1");
    std::fs::rename(&log, &old).expect("the log can be moved");
    let signed = [&["--user", "tester:tester-secret"], &SIGNED[..]].concat();
    let got = Curl::run(&[&signed[..], &[&format!("http://{s3}/objects/a%22b")]].concat()).expect(200);
    let line = find(&log, got.header("x-amz-request-id").expect("an id"));
    assert_eq!((&line["operation"], &line["client"]), (&"GetObject".into(), &"root".into()), "{line}");
    assert_eq!(line["sent_bytes"], 12, "{line}");
    let wrong = [&["--user", "tester:wrong-secret"], &SIGNED[..]].concat();
    let refused = Curl::run(&[&wrong[..], &[&format!("http://{s3}/objects/a%22b")]].concat()).expect(403);
    let line = find(&log, refused.header("x-amz-request-id").expect("an id"));
    assert_eq!((&line["error"], line["client"].is_null()), (&"SignatureDoesNotMatch".into(), true), "{line}");
    let send = |arguments: &[&str], target: &str| {
        let done = Curl::run(&[&signed[..], arguments, &[&format!("http://{s3}{target}")]].concat()).expect(200);
        find(&log, done.header("x-amz-request-id").expect("an id"))
    };
    let line = send(&["--request", "PUT", "--header", "x-amz-copy-source: objects/a%22b"], "/objects/copy");
    assert_eq!(line["source"], "objects/a\"b", "{line}");
    assert_eq!(send(&[], "/objects/copy?versionId=null")["parameters"], "versionId=null");
    let line = send(&["--data-binary", "<Delete><Object><Key>copy</Key></Object></Delete>"], "/objects?delete=");
    assert_eq!(line["objects"], serde_json::json!([{ "key": "copy" }]), "{line}");
    let text = std::fs::read_to_string(&log).expect("the log") + &std::fs::read_to_string(&old).expect("the old log");
    assert!(!text.contains("Signature=") && !text.contains("-secret"), "{text}");
}
