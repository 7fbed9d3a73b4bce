//! Signed S3 requests to `lode server`.

use std::process::Command;
use std::{fs, thread};

use lode_tests::base::content;
use lode_tests::http::{self, Request};
use lode_tests::s3::{Client, elements};
use lode_tests::server::OneMachine;

use crate::store;

/// The value of `variable` in a shell into which the `export` lines of this output were pasted.
fn exported(output: &str, variable: &str) -> String {
    let exports: Vec<_> = output.lines().filter(|line| line.trim_start().starts_with("export ")).collect();
    let script = format!("{}\nprintf %s \"${variable}\"", exports.join("\n"));
    let printed = Command::new("/bin/sh").env_clear().args(["-c", &script]).output().unwrap();
    assert!(!printed.stdout.is_empty(), "{variable} is not in:\n{output}");
    String::from_utf8(printed.stdout).unwrap()
}

/// This is the README's first example.
#[test]
fn a_first_start_prints_an_access_key_that_stores_and_returns_a_file() {
    let mut store = OneMachine::with_folders(1).and(&["--buckets", "photos"]);
    store.variables.clear();
    store.start();
    let output = store.printed();
    store.key = (exported(&output, "AWS_ACCESS_KEY_ID"), exported(&output, "AWS_SECRET_ACCESS_KEY"));

    let readme = concat!(env!("CARGO_MANIFEST_DIR"), "/../README.md");
    store::run(&store, &["put", "s3://photos/README.md", readme]);
    let returned = store::run(&store, &["get", "s3://photos/README.md", "-"]);
    assert_eq!(returned, fs::read_to_string(readme).unwrap());
    assert_eq!(store.s3_client().get("/photos/README.md").expect(200).text(), returned);
}

#[test]
fn objects_are_written_listed_and_deleted() {
    let store = store::start(1);
    let s3 = store.s3_client();
    let written = s3.put("/photos/2026/caf%C3%A9%20au%20lait", b"abc").expect(200);
    assert_eq!(written.header("ETag"), Some("\"900150983cd24fb0d6963f7d28e17f72\""), "the MD5 of the body");
    let raw_head = String::from_utf8_lossy(&written.head.raw);
    assert!(raw_head.contains("\r\nETag: \""), "some clients need Amazon's spelling: {raw_head}");
    let _ = s3.put("/photos/cover", b"first").expect(200);
    let _ = s3.put("/photos/cover", b"second").expect(200);
    assert_eq!(s3.get("/photos/cover").expect(200).text(), "second");
    let keys = || elements(&s3.get("/photos?list-type=2").expect(200), "Key");
    assert_eq!(keys(), ["2026/café au lait", "cover"]);

    let _ = s3.delete("/photos/cover").expect(204);
    assert_eq!(elements(&s3.get("/photos/cover").expect(404), "Code"), ["NoSuchKey"]);
    assert_eq!(keys(), ["2026/café au lait"]);
}

#[test]
fn requests_without_a_valid_signature_neither_read_nor_write() {
    let store = store::start(1);
    let s3 = store.s3_client();
    let _ = s3.put("/photos/private", b"original").expect(200);

    let wrong_secret = Client { secret_key: "another-secret".to_owned(), ..s3.clone() };
    let unknown_key = Client { access_key: "nobody".to_owned(), ..s3.clone() };
    for (client, code) in [(wrong_secret, "SignatureDoesNotMatch"), (unknown_key, "InvalidAccessKeyId")] {
        assert_eq!(elements(&client.get("/photos/private").expect(403), "Code"), [code]);
        assert_eq!(elements(&client.put("/photos/private", b"changed").expect(403), "Code"), [code]);
    }
    let _ = http::get(store.s3, "/photos/private").expect(403);
    let _ = http::put(store.s3, "/photos/private", b"changed").expect(403);
    assert_eq!(s3.get("/photos/private").expect(200).text(), "original");
}

#[test]
fn a_multipart_upload_is_read_whole_and_across_its_parts() {
    const PART_BYTES: usize = 5 << 20;
    let store = store::start(3);
    let s3 = store.s3_client();
    let post = |target: &str, body: &[u8]| s3.send(&Request { method: "POST", target, body, ..Request::default() });
    let body = content::bytes("film", PART_BYTES + 1_000);

    let upload_id = elements(&post("/photos/film?uploads=", b"").expect(200), "UploadId").remove(0);
    let mut parts = String::new();
    for (number, part) in (1..).zip(body.chunks(PART_BYTES)) {
        let reply = s3.put(&format!("/photos/film?partNumber={number}&uploadId={upload_id}"), part).expect(200);
        let etag = reply.header("ETag").unwrap();
        parts += &format!("<Part><PartNumber>{number}</PartNumber><ETag>{etag}</ETag></Part>");
    }
    let _ = s3.get("/photos/film").expect(404);
    let completion = format!("<CompleteMultipartUpload>{parts}</CompleteMultipartUpload>");
    let _ = post(&format!("/photos/film?uploadId={upload_id}"), completion.as_bytes()).expect(200);

    content::assert_same(&s3.get("/photos/film").expect(200).body, &body, "the whole object");
    let range = PART_BYTES - 10..=PART_BYTES + 10;
    let header = format!("bytes={}-{}", range.start(), range.end());
    let request = Request { method: "GET", target: "/photos/film", headers: &[("Range", &header)], body: b"" };
    assert_eq!(s3.send(&request).expect(206).body, body[range]);
}

#[test]
fn only_one_of_many_conditional_writers_creates_an_object() {
    let store = store::start(1);
    let s3 = &store.s3_client();
    let create = |writer: u8| {
        let headers = &[("If-None-Match", "*")];
        s3.send(&Request { method: "PUT", target: "/photos/lock", headers, body: &[writer] }).status()
    };
    let statuses: Vec<u16> = thread::scope(|scope| {
        let writers: Vec<_> = (0..8).map(|writer| scope.spawn(move || create(writer))).collect();
        writers.into_iter().map(|writer| writer.join().unwrap()).collect()
    });

    let winner = usize::from(s3.get("/photos/lock").expect(200).body[0]);
    let mut expected = [412; 8];
    expected[winner] = 200;
    assert_eq!(statuses, expected);
}
