//! The headers that are stored with an object survive the loss of its first copies and of its catalog.

use lode_tests::http::Reply;

use super::stage::Stage;

const HEADERS: [(&str, &str); 5] = [
    ("Cache-Control", "public, max-age=3600"),
    ("Content-Disposition", "inline; filename=\"é 100%.css\""),
    ("Content-Encoding", "gzip"),
    ("Content-Language", "de, en"),
    ("Expires", "Thu, 01 Dec 2039 16:00:00 GMT"),
];

#[test]
#[ignore = "takes long: tests/run --all"]
fn headers_of_an_object_are_there_after_a_repair_and_a_rebuild() {
    let mut stage = Stage::on_sqlite();
    stage.stop_apis();
    stage.start_apis_with(&["--repair-after", "1s"]);
    let put = |target| stage.send(0, "PUT", target, &HEADERS, b"zipped").expect(200);
    let etag = put("/objects/a.css").header("etag").expect("a tag").to_owned();
    assert_all_there(&stage, &etag);

    // Kill the servers with the first copies one by one, until all copies are copies of copies.
    stage.wait_until_all_is_noted(1);
    let located = stage.send(0, "GET", "/locate/a.css?all=1", &[], b"").expect(200).json();
    let holders: Vec<String> = located.as_array().expect("holders").iter().map(address).collect();
    assert_eq!(holders.len(), 3, "{located}");
    for holder in &holders {
        let server = stage.cluster.datas.iter_mut().find(|data| data.address.to_string() == *holder);
        server.expect("it is one of ours").kill();
        stage.wait_until_all_is_noted(1);
    }
    assert_all_there(&stage, &etag);

    stage.stop_apis();
    stage.destroy_catalog();
    let without: Vec<&str> = holders.iter().flat_map(|holder| ["--without", holder]).collect();
    assert_eq!(stage.rebuilt(&without)["versions"], 1);
    stage.start_apis();
    assert_all_there(&stage, &etag);
}

/// Checks the object through both API servers.
#[track_caller]
fn assert_all_there(stage: &Stage, etag: &str) {
    for api in 0..2 {
        let ask = |method, headers: &[(&str, &str)]| stage.send(api, method, "/objects/a.css", headers, b"");
        for reply in [
            ask("GET", &[]).expect(200),
            ask("HEAD", &[]).expect(200),
            ask("GET", &[("Range", "bytes=1-3")]).expect(206),
        ] {
            assert_has(&reply, &HEADERS);
        }
        assert_has(&ask("GET", &[("If-None-Match", etag)]).expect(304), &[HEADERS[0], HEADERS[4]]);
    }
}

#[track_caller]
fn assert_has(reply: &Reply, headers: &[(&str, &str)]) {
    for (name, value) in headers {
        assert_eq!(reply.header(name), Some(*value), "{name}");
    }
}

fn address(holder: &serde_json::Value) -> String {
    holder["address"].as_str().expect("an address").to_owned()
}
