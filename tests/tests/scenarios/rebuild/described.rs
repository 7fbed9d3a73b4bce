//! What is known of an object only once its body has passed.

use std::fs;
use std::net::SocketAddr;

use lode_tests::base::content;
use lode_tests::base::scratch::Scratch;
use lode_tests::peers::curl::Curl;

use super::stage::Stage;

/// Clients compare the ETag of an S3 object with the MD5 of their file, so it must be the same after a rebuild. The
/// small body is held in memory before it is sent to the data servers. The large one is streamed.
#[test]
#[ignore = "needs RabbitMQ"]
fn objects_of_s3_keep_their_etags() {
    let mut stage = Stage::on_sqlite();
    let s3 = stage.start_s3();
    assert_eq!(ask(&stage, s3, "/photos", &["--request", "PUT"]).status, 200);
    let folder = Scratch::new();
    let files = [("small", 5000), ("large", 6_000_000)];
    for (name, bytes) in files {
        let file = folder.join(name);
        fs::write(&file, content::bytes(name, bytes)).expect("a file can be written");
        let put = ask(&stage, s3, &format!("/photos/{name}"), &["--upload-file", &file.display().to_string()]);
        assert_eq!(put.status, 200, "{}", put.text());
    }
    let etags = |stage: &Stage, s3| {
        files.map(|(name, _)| {
            let head = ask(stage, s3, &format!("/photos/{name}"), &["--head"]);
            head.header("etag").map(str::to_owned).unwrap_or_else(|| panic!("{name}: {}", head.heads))
        })
    };
    let before = etags(&stage, s3);
    assert!(before.iter().all(|etag| etag.len() == 34), "these are no MD5: {before:?}");

    stage.stop_apis();
    stage.destroy_catalog();
    let key = folder.join("key");
    Stage::write_root_key(&key);
    stage.rebuilt(&["--s3-key-file", &key.display().to_string()]);
    stage.start_apis();
    let s3 = stage.start_s3();
    assert_eq!(etags(&stage, s3), before);
}

fn ask(stage: &Stage, s3: SocketAddr, target: &str, more: &[&str]) -> Curl {
    let (key, url) = (format!("{}:{}", Stage::S3_KEY, Stage::S3_SECRET), format!("http://{s3}{target}"));
    let signed = ["--aws-sigv4", "aws:amz:us-east-1:s3", "--user", &key];
    let unsigned_body = ["--header", "x-amz-content-sha256: UNSIGNED-PAYLOAD"];
    let curl = Curl::run(&[&signed[..], &unsigned_body, more, &[&url]].concat());
    stage.cluster.assert_all_alive();
    curl
}
