//! Versions and copies through an API server with a catalog, all in one process, with real HTTP, files and curl.

use std::collections::BTreeMap;
use std::net::SocketAddr;
use std::sync::Arc;
use std::thread::JoinHandle;
use std::time::Duration;

use lode_core::base::checksum::Checksum;
use lode_core::base::time::WallTime;
use lode_core::catalog::interface::{RecoveryRequest, Request};
use lode_core::catalog::{HeldBlob, State, Stored, VersionRecord};
use lode_core::object::{BlobId, Bucket, ObjectPath, Version};
use lode_smol::api::ApiServer;
use lode_smol::base::shutdown::{Shutdown, ShutdownTrigger};
use lode_smol::bus::EmbeddedBus;
use lode_smol::catalog::{Catalog as _, MemoryCatalog};
use lode_smol::data::DataServer;
use lode_tests::base::scratch::Scratch;
use lode_tests::base::wait;
use lode_tests::http;
use lode_tests::peers::curl::Curl;

const LIMIT: Duration = wait::LIMIT;

/// A server and the thread on which it runs.
struct Running {
    stop: ShutdownTrigger,
    thread: JoinHandle<()>,
}

struct Cluster {
    api: SocketAddr,
    datas: BTreeMap<SocketAddr, Running>,
    _api: Running,
    folder: Scratch,
    catalog: Arc<MemoryCatalog>,
}

impl Cluster {
    /// An API server with a catalog that knows `datas` data servers.
    fn of(datas: usize) -> Self {
        let (folder, bus) = (Scratch::new(), Arc::new(EmbeddedBus::new()));
        let any: SocketAddr = "127.0.0.1:0".parse().unwrap();
        let catalog = Arc::new(MemoryCatalog::new());
        let api = ApiServer::builder(any, bus.clone()).catalog(catalog.clone()).build().unwrap();
        let (address, readiness) = (api.local_address(), api.readiness());
        let running = start(|shutdown| smol::block_on(api.run(shutdown)));
        let start_data = |number| {
            let root = folder.join(&format!("data-{number}"));
            std::fs::create_dir(&root).unwrap();
            let data = DataServer::builder(any, root, bus.clone()).build().unwrap();
            (data.local_address(), start(|shutdown| smol::block_on(data.run(shutdown))))
        };
        let servers = (0..datas).map(start_data).collect();
        wait::until_true(LIMIT, "all data servers are known", || readiness.data_servers() == datas);
        Self { api: address, datas: servers, _api: running, folder, catalog }
    }

    fn url(&self, path: &str) -> String {
        format!("http://{}{path}", self.api)
    }

    fn curl(&self, path: &str, arguments: &[&str]) -> Curl {
        Curl::run(&[arguments, &[&self.url(path)]].concat())
    }

    fn put(&self, path: &str, body: &str, arguments: &[&str]) -> Curl {
        self.curl(path, &[&["-X", "PUT", "--data-binary", body], arguments].concat())
    }

    fn put_file(&self, path: &str, body: &[u8]) -> Curl {
        let file = self.folder.join("body-to-send");
        std::fs::write(&file, body).unwrap();
        self.curl(path, &["-T", file.to_str().unwrap()])
    }

    /// The number of blobs on all data servers.
    fn blobs(&self) -> usize {
        let roots = std::fs::read_dir(self.folder.path()).unwrap().flatten();
        roots.map(|root| lode_tests::disks::folder::blobs(&root.path()).len()).sum()
    }

    fn stop_data(&mut self) {
        let (_, Running { stop, thread }) = self.datas.pop_first().unwrap();
        stop.request();
        thread.join().unwrap();
    }
}

fn start(run: impl FnOnce(Shutdown) + Send + 'static) -> Running {
    let (stop, shutdown) = Shutdown::new();
    Running { stop, thread: std::thread::spawn(move || run(shutdown)) }
}

fn version(curl: &Curl) -> Option<&str> {
    curl.header("x-lode-version")
}

#[test]
#[ignore = "needs curl"]
fn versions_follow_each_other_and_one_copy_of_each_is_enough() {
    let mut cluster = Cluster::of(4);
    let first = cluster.put("/objects/a", "one", &[]).expect(200);
    assert_eq!(version(&first), Some("1"));
    let second = cluster.put("/objects/a", "two", &["-H", "content-type: text/plain", "-H", "X-Lode-Meta-Owner: me"]);
    assert_eq!(version(&second.expect(200)), Some("2"));
    let got = cluster.curl("/objects/a", &[]).expect(200);
    assert_eq!((got.text().as_str(), version(&got)), ("two", Some("2")));
    assert_eq!((got.header("content-type"), got.header("x-lode-meta-owner")), (Some("text/plain"), Some("me")));
    assert!(got.header("last-modified").is_some_and(|date| date.ends_with("GMT")));
    wait::until_true(LIMIT, "three copies of the second version alone", || cluster.blobs() == 3);
    cluster.stop_data();
    cluster.stop_data();
    assert_eq!(cluster.curl("/objects/a", &[]).expect(200).text(), "two");
    assert_eq!(cluster.curl("/objects/a", &["-r", "1-1"]).expect(206).text(), "w");
    let head = cluster.curl("/objects/a", &["-I"]).expect(200);
    assert_eq!(head.header("content-length"), Some("3"));
}

#[test]
#[ignore = "needs curl"]
fn conditions_are_heeded_when_writing() {
    let cluster = Cluster::of(3);
    let new = cluster.put("/objects/a", "one", &["-H", "If-None-Match: *"]).expect(200);
    let etag = format!("If-Match: {}", new.header("etag").unwrap());
    let refused = cluster.put("/objects/a", "two", &["-H", "If-None-Match: *"]).expect(412);
    assert_eq!(refused.json()["error"]["code"], "precondition_failed");
    assert_eq!(version(&cluster.put("/objects/a", "two", &["-H", &etag]).expect(200)), Some("2"));
    let _refused = cluster.put("/objects/a", "three", &["-H", &etag]).expect(412);
    let _refused = cluster.curl("/objects/a", &["-X", "DELETE", "-H", &etag]).expect(412);
    assert_eq!(cluster.curl("/objects/a", &[]).expect(200).text(), "two");
    wait::until_true(LIMIT, "nothing is left of what was refused", || cluster.blobs() == 3);
}

/// A client that waits for `100 Continue` sends no body. A client that does not wait still gets the response.
#[test]
#[ignore = "needs curl"]
fn a_body_whose_condition_fails_is_refused_before_it_is_sent() {
    let cluster = Cluster::of(3);
    let _stored = cluster.put("/objects/a", "one", &[]).expect(200);
    let body = cluster.folder.join("large");
    std::fs::write(&body, vec![7; 64 << 20]).unwrap();
    let body = body.to_str().unwrap();
    let put = |condition: &str, expect: &str| cluster.curl("/objects/a", &["-T", body, "-H", condition, "-H", expect]);
    let refused = put("If-None-Match: *", "Expect: 100-continue").expect(412);
    assert!(!refused.heads.contains("100 Continue"), "{}", refused.heads);
    assert_eq!(refused.json()["error"]["code"], "precondition_failed");
    let refused = put("If-Match: \"another\"", "Expect:").expect(412);
    assert_eq!(refused.json()["error"]["code"], "precondition_failed");
    assert_eq!(cluster.curl("/objects/a", &[]).expect(200).text(), "one");
    let taken = put(&format!("If-Match: {}", stored_tag(&cluster)), "Expect: 100-continue").expect(200);
    assert!(taken.heads.contains("100 Continue"), "{}", taken.heads);
    assert_eq!(version(&taken), Some("2"));
}

fn stored_tag(cluster: &Cluster) -> String {
    cluster.curl("/objects/a", &["-I"]).expect(200).header("etag").unwrap().to_owned()
}

#[test]
#[ignore = "needs curl"]
fn a_part_of_an_object_does_not_replace_it() {
    let cluster = Cluster::of(3);
    let _stored = cluster.put_file("/objects/t1", b"twelve bytes").expect(200);
    let file = cluster.folder.join("body-to-send");
    // This is how a client resumes an upload.
    let refused = cluster.curl("/objects/t1", &["-C", "3", "-T", file.to_str().unwrap()]).expect(400);
    assert_eq!(refused.json()["error"]["code"], "partial_put");
    let range = ["-H", "Content-Range: bytes 0-5/6", "-H", "Expect: 100-continue"];
    let refused = cluster.put("/objects/t1", "twelve", &range).expect(400);
    assert!(!refused.heads.contains("100 Continue"), "{}", refused.heads);
    assert_eq!(cluster.curl("/objects/t1", &[]).expect(200).text(), "twelve bytes");
}

#[test]
#[ignore = "needs curl"]
fn conditions_by_date_are_heeded() {
    let cluster = Cluster::of(3);
    let _stored = cluster.put("/objects/a", "one", &[]).expect(200);
    let modified = cluster.curl("/objects/a", &[]).expect(200).header("last-modified").unwrap().to_owned();
    let long_ago = ["Sun, 06 Nov 1994 08:49:37 GMT", "Sunday, 06-Nov-94 08:49:37 GMT", "Sun Nov  6 08:49:37 1994"];
    for date in long_ago {
        let (since, unless) = (format!("If-Modified-Since: {date}"), format!("If-Unmodified-Since: {date}"));
        for more in [&[][..], &["-I"]] {
            let _changed = cluster.curl("/objects/a", &[&["-H", &since], more].concat()).expect(200);
            let _refused = cluster.curl("/objects/a", &[&["-H", &unless], more].concat()).expect(412);
        }
        let refused = cluster.put("/objects/a", "two", &["-H", &unless]).expect(412);
        assert_eq!(refused.json()["error"]["code"], "precondition_failed");
        let _refused = cluster.curl("/objects/a", &["-X", "DELETE", "-H", &unless]).expect(412);
    }
    let (since, unless) = (format!("If-Modified-Since: {modified}"), format!("If-Unmodified-Since: {modified}"));
    let same = cluster.curl("/objects/a", &["-H", &since]).expect(304);
    assert_eq!((same.text().as_str(), same.header("last-modified")), ("", Some(modified.as_str())));
    assert_eq!(cluster.curl("/objects/a", &["-H", &unless]).expect(200).text(), "one");
    assert_eq!(version(&cluster.put("/objects/a", "two", &["-H", &unless]).expect(200)), Some("2"));
    // Removing one version for good does not depend on the current version. A condition would be ignored, so it is
    // refused.
    let refused = cluster.curl("/objects/a?version=2", &["-X", "DELETE", "-H", "If-Match: \"x\""]).expect(501);
    assert_eq!(refused.json()["error"]["code"], "undecidable_condition");
    assert_eq!(cluster.curl("/objects/a", &[]).expect(200).text(), "two");
}

#[test]
#[ignore = "needs curl"]
fn a_head_has_no_range_and_an_object_no_parameters_but_its_own() {
    let cluster = Cluster::of(3);
    // Terraform stores its state with such a parameter. The file name in the header is not ASCII.
    let named = ["-H", "Content-Disposition: attachment; filename=\"é\""];
    let _stored = cluster.put("/objects/state?ID=6d7f3a54-0c1e-4b0c-8f6b-3a7a2f9b1c11", "state", &named).expect(200);
    let head = cluster.curl("/objects/state", &["-I", "-r", "0-1"]).expect(200);
    assert_eq!((head.header("content-length"), head.header("content-range")), (Some("5"), None));
    for parameter in ["acl", "tagging", "uploads", "uploadId=1&partNumber=1", "versoin=1", "version"] {
        for method in ["GET", "PUT", "DELETE"] {
            let refused = cluster.curl(&format!("/objects/state?{parameter}"), &["-X", method]).expect(400);
            assert_eq!(refused.json()["error"]["code"], "bad_target", "{method} {parameter}");
        }
    }
    assert_eq!(cluster.curl("/objects/state", &[]).expect(200).text(), "state");
}

const HEADERS: [(&str, &str); 5] = [
    ("Cache-Control", "public, max-age=3600"),
    ("Expires", "Thu, 01 Dec 2039 16:00:00 GMT"),
    ("Content-Disposition", "attachment; filename=\"é 100%.css\""),
    ("Content-Encoding", "gzip"),
    ("Content-Language", "de, en"),
];

/// A response with a body of Lode's own, such as an error, must not carry the object's headers. Otherwise the client
/// would try to decode that body.
#[test]
fn headers_of_an_object_go_with_what_they_are_about() {
    let cluster = Cluster::of(3);
    let ask = |method, headers: &[(&str, &str)], body| {
        http::request(cluster.api, &http::Request { method, target: "/objects/a.css", headers, body }).unwrap()
    };
    let etag = ask("PUT", &HEADERS, b"zipped").expect(200);
    let etag = etag.header("etag").unwrap();
    for (method, more, status) in [
        ("GET", None, 200),
        ("HEAD", None, 200),
        ("GET", Some(("Range", "bytes=1-3")), 206),
        ("GET", Some(("If-None-Match", etag)), 304),
        ("HEAD", Some(("If-None-Match", etag)), 304),
        ("GET", Some(("If-Match", "\"x\"")), 412),
        ("GET", Some(("Range", "bytes=9-")), 416),
    ] {
        let reply = ask(method, more.as_slice(), b"").expect(status);
        for (name, value) in HEADERS {
            let expected = if status < 400 { Some(value) } else { None };
            let expected = expected.or_else(|| (name == "Cache-Control").then_some("no-store"));
            assert_eq!(reply.header(name), expected, "{method} {status}");
        }
    }
    let _replaced = ask("PUT", &[], b"plain").expect(200);
    let plain = ask("GET", &[], b"");
    assert_eq!((plain.header("content-encoding"), plain.header("cache-control")), (None, Some("no-cache")));
}

#[test]
#[ignore = "needs curl"]
fn headers_that_cannot_be_kept_are_refused_and_say_why() {
    let cluster = Cluster::of(3);
    let long = "x".repeat(2100);
    for (header, cause) in [
        ("Content-Encoding: aws-chunked,gzip", "aws-chunked"),
        (&format!("Cache-Control: {long}"), "the limit is 2048"),
        (&format!("Content-Disposition: {}", "é".repeat(1000)), "the limit is 4096"),
    ] {
        let refused = cluster.put("/objects/a", "one", &["-H", header]).expect(400).json();
        assert_eq!(refused["error"]["code"], "bad_metadata");
        assert!(refused["error"]["message"].as_str().unwrap().contains(cause), "{refused}");
    }
    let mut connection = http::Connection::open(cluster.api, LIMIT).unwrap();
    connection
        .send(b"PUT /objects/a HTTP/1.1\r\nHost: h\r\nContent-Length: 0\r\nContent-Disposition: caf\xe9\r\n\r\n")
        .unwrap();
    let refused = connection.read_reply("PUT").unwrap().expect(400).json();
    assert!(refused["error"]["message"].as_str().unwrap().contains("content-disposition"), "{refused}");
    let _missing = cluster.curl("/objects/a", &[]).expect(404);
}

#[test]
#[ignore = "needs curl"]
fn all_versions_are_told_of_page_by_page() {
    let cluster = Cluster::of(3);
    let _set = cluster.curl("/buckets/objects?old_versions=unlimited", &["-X", "PUT"]).expect(204);
    for _ in 0..5 {
        let _stored = cluster.put("/objects/a%2Fb", "x", &[]).expect(200);
    }
    let (mut seen, mut next) = (Vec::new(), Some("?limit=2".to_owned()));
    while let Some(query) = next {
        let page = cluster.curl(&format!("/versions/a%2Fb{query}"), &[]).expect(200);
        let text = page.text();
        let rows = text.lines().map(|line| serde_json::from_str::<serde_json::Value>(line).unwrap());
        seen.push(rows.map(|row| row["version"].as_u64().unwrap()).collect::<Vec<_>>());
        next = page.header("link").map(|link| {
            let reference = link.strip_suffix(">; rel=\"next\"").and_then(|link| link.strip_prefix('<'));
            reference.unwrap_or_else(|| panic!("{link}")).to_owned()
        });
    }
    assert_eq!(seen, [vec![5, 4], vec![3, 2], vec![1]]);
    assert_eq!(cluster.curl("/versions/a/b", &[]).expect(200).header("link"), None);
    assert_eq!(cluster.curl("/versions/a/b?before=1", &[]).expect(200).text(), "");
    let _misspelt = cluster.curl("/versions/a/b?befor=3", &[]).expect(400);
}

/// The version was written before the clock was set back by a day, so its time is in the future.
#[test]
#[ignore = "needs curl"]
fn nothing_is_said_to_be_written_later_than_now() {
    let cluster = Cluster::of(3);
    let path = ObjectPath { bucket: Bucket::objects(), key: "a".parse().unwrap() };
    let now = std::time::UNIX_EPOCH.elapsed().unwrap();
    let stored =
        Stored { size_bytes: 1, checksum: Checksum::new([1; 32]), content_type: None, metadata: Default::default() };
    let written = WallTime::EPOCH + now + Duration::from_secs(24 * 60 * 60);
    let blob = BlobId::from_bytes([1; 16]);
    let record = VersionRecord { version: Version::FIRST, blob, state: State::Object(stored), written };
    let versions = vec![HeldBlob { path, record, holders: Vec::new(), retired: Vec::new() }];
    smol::block_on(cluster.catalog.execute(Request::Recovery(RecoveryRequest::RestoreVersions { versions }))).unwrap();
    // Sometimes a second passes between the two times.
    wait::until_true(LIMIT, "an object that seems to be written just now", || {
        let head = cluster.curl("/objects/a", &["-I"]).expect(200);
        head.header("last-modified").unwrap() == head.header("date").unwrap()
    });
    let modified = |row: &serde_json::Value| row["modified"].as_str().unwrap().to_owned();
    let told = modified(&cluster.curl("/versions/a", &[]).expect(200).json());
    let listed = modified(&cluster.curl("/objects/", &[]).expect(200).json()["objects"][0]);
    let _stored = cluster.put("/objects/b", "x", &[]).expect(200);
    let later = modified(&cluster.curl("/versions/b", &[]).expect(200).json());
    assert!(told <= later && listed <= later, "{told}, {listed}, {later}");
}

#[test]
#[ignore = "needs curl"]
fn what_is_deleted_is_gone_and_its_history_is_told() {
    let cluster = Cluster::of(3);
    let _stored = cluster.put("/objects/a", "one", &[]).expect(200);
    // A copy that arrives after the DELETE would remain until garbage is collected.
    wait::until_true(LIMIT, "the late copy", || cluster.blobs() == 3);
    let deleted = cluster.curl("/objects/a", &["-X", "DELETE"]).expect(204);
    assert_eq!(version(&deleted), Some("2"));
    let _gone = cluster.curl("/objects/a", &[]).expect(404);
    let _gone = cluster.curl("/objects/a", &["-X", "DELETE"]).expect(404);
    let told = cluster.curl("/versions/a", &[]).expect(200);
    let told: serde_json::Value = serde_json::from_str(told.text().trim()).unwrap();
    assert_eq!((&told["version"], &told["deleted"]), (&2.into(), &true.into()));
    // No copy of the deleted version remains, but there are three copies of the tombstone.
    wait::until_true(LIMIT, "three copies of the tombstone alone", || cluster.blobs() == 3);
    assert_eq!(version(&cluster.put("/objects/a", "two", &[]).expect(200)), Some("3"));
    let _removed = cluster.curl("/objects/a?version=3", &["-X", "DELETE"]).expect(204);
    assert_eq!(cluster.curl("/objects/a", &[]).expect(404).json()["error"]["code"], "not_found");
}

#[test]
#[ignore = "needs curl"]
fn the_holders_of_the_current_version_are_located() {
    let mut cluster = Cluster::of(4);
    let holders = |cluster: &Cluster| -> Vec<String> {
        let all = cluster.curl("/locate/photos/1.jpg?all=1", &[]).expect(200).json();
        let rows = all.as_array().unwrap().iter();
        rows.map(|row| row["address"].as_str().unwrap().to_owned()).collect()
    };
    assert_eq!(cluster.curl("/locate/photos/1.jpg", &[]).expect(404).json()["error"]["code"], "not_found");
    let stored = cluster.put("/objects/photos/1.jpg", "one", &[]).expect(200);
    wait::until_true(LIMIT, "three holders", || holders(&cluster).len() == 3);
    let all = cluster.curl("/locate/photos%2F1.jpg?all=1", &[]).expect(200).json();
    let checksum = format!("\"{}\"", all[0]["checksum"].as_str().unwrap());
    assert_eq!((all[0]["size_bytes"].as_u64(), stored.header("etag")), (Some(3), Some(checksum.as_str())));
    let one = cluster.curl("/locate/photos/1.jpg", &[]).expect(200).json();
    assert!(holders(&cluster).contains(&one.as_str().unwrap().to_owned()), "{one}");
    let _stored = cluster.put("/objects/gone", "one", &[]).expect(200);
    let _deleted = cluster.curl("/objects/gone", &["-X", "DELETE"]).expect(204);
    let _gone = cluster.curl("/locate/gone", &[]).expect(404);
    (0..4).for_each(|_| cluster.stop_data());
    assert_eq!(cluster.curl("/locate/photos/1.jpg", &[]).expect(503).json()["error"]["code"], "no_copy");
    assert_eq!(cluster.curl("/locate/photos/1.jpg?all=1", &[]).expect(503).json()["error"]["code"], "no_copy");
    // A tombstone needs data servers to be stored on.
    let _refused = cluster.curl("/objects/photos/1.jpg", &["-X", "DELETE"]).expect(503);
    let _refused = cluster.curl("/locate/photos/1.jpg", &["-X", "PUT"]).expect(405);
}

#[test]
#[ignore = "needs curl"]
fn a_bucket_keeps_as_many_old_versions_as_it_is_told() {
    let cluster = Cluster::of(3);
    let kept = |cluster: &Cluster| {
        let listed = cluster.curl("/buckets", &[]).expect(200).json();
        let all = listed["buckets"].as_array().expect("a list").iter();
        all.filter(|bucket| bucket["name"] != "lode.buckets").cloned().collect::<serde_json::Value>()
    };
    let of_the_log = || cluster.datas.keys().map(|data| lode_tests::upkeep::batches_on(*data).len()).sum::<usize>();
    assert_eq!(kept(&cluster), serde_json::json!([{ "name": "objects", "old_versions": 0 }]));
    let _set = cluster.curl("/buckets/objects?old_versions=unlimited", &["-X", "PUT"]).expect(204);
    assert_eq!(kept(&cluster), serde_json::json!([{ "name": "objects", "old_versions": "unlimited" }]));
    for (count, body) in (1..).zip(["one", "two", "three"]) {
        let _stored = cluster.put("/objects/a", body, &[]).expect(200);
        // A copy that arrives after its version is gone would remain until garbage is collected.
        wait::until_true(LIMIT, "the late copy", || cluster.blobs() == 3 * count + of_the_log());
    }
    assert_eq!(cluster.curl("/versions/a", &[]).expect(200).text().lines().count(), 3);
    assert_eq!(cluster.curl("/objects/a?version=1", &[]).expect(200).text(), "one");
    let _set = cluster.curl("/buckets/objects?old_versions=1", &["-X", "PUT"]).expect(204);
    let _stored = cluster.put("/objects/a", "four", &[]).expect(200);
    assert_eq!(cluster.curl("/versions/a", &[]).expect(200).text().lines().count(), 2);
    wait::until_true(LIMIT, "the copies of the others are gone", || cluster.blobs() == 6 + of_the_log());
    let put = ["-X", "PUT"].as_slice();
    let body = ["-X", "PUT", "-d", r#"{"old_versions": 3}"#].as_slice();
    for (target, arguments, status, code) in [
        ("/buckets/photos?old_versions=1", put, 404, "no_such_bucket"),
        ("/buckets/objects", put, 400, "bad_target"),
        ("/buckets/objects", body, 400, "bad_target"),
        ("/buckets/objects?old_versions=2", body, 400, "bad_target"),
        ("/buckets/objects?old_versions=-1", put, 400, "bad_target"),
        ("/buckets/objects?old_versions=2&more=1", put, 400, "bad_target"),
        ("/buckets/Objects?old_versions=2", put, 400, "bad_target"),
        ("/buckets/objects?old_versions=2", &["-X", "DELETE"], 405, "method_not_allowed"),
        ("/buckets", put, 405, "method_not_allowed"),
    ] {
        let refused = cluster.curl(target, arguments).expect(status).json();
        assert_eq!(refused["error"]["code"], code, "{target}");
        assert!(refused["error"]["message"].as_str().is_some_and(|told| told.contains(' ')), "{refused}");
    }
    assert_eq!(kept(&cluster), serde_json::json!([{ "name": "objects", "old_versions": 1 }]));
}

#[test]
#[ignore = "needs curl"]
fn keys_with_slashes_are_listed_in_folders() {
    let cluster = Cluster::of(3);
    for key in ["photos/1.jpg", "photos/2.jpg", "notes", "photos%2Fold/0.jpg"] {
        let _stored = cluster.put(&format!("/objects/{key}"), "x", &[]).expect(200);
    }
    let names = |page: &serde_json::Value| -> Vec<String> {
        page["objects"].as_array().unwrap().iter().map(|row| row["name"].as_str().unwrap().to_owned()).collect()
    };
    let all = cluster.curl("/objects/", &[]).expect(200).json();
    assert_eq!(names(&all), ["notes", "photos/1.jpg", "photos/2.jpg", "photos/old/0.jpg"]);
    let top = cluster.curl("/objects/?delimiter=/", &[]).expect(200).json();
    assert_eq!((names(&top), &top["prefixes"]), (vec!["notes".to_owned()], &serde_json::json!(["photos/"])));
    let first = cluster.curl("/objects/?prefix=photos/&limit=2", &[]).expect(200).json();
    assert_eq!((names(&first).len(), &first["next"]), (2, &"photos/2.jpg".into()));
    let rest = cluster.curl("/objects/?prefix=photos/&after=photos%2F2.jpg", &[]).expect(200).json();
    assert_eq!((names(&rest), rest.get("next")), (vec!["photos/old/0.jpg".to_owned()], None));
    let _refused = cluster.curl("/objects/?limit=none", &[]).expect(400);
}

#[test]
#[ignore = "needs curl"]
fn a_large_body_is_passed_on_to_three_servers_as_it_comes() {
    let cluster = Cluster::of(4);
    let body: Vec<u8> = (0..9_000_001_u32).map(|number| number.to_le_bytes()[1]).collect();
    let _stored = cluster.put_file("/objects/large", &body).expect(200);
    wait::until_true(LIMIT, "three copies", || cluster.blobs() == 3);
    assert!(cluster.curl("/objects/large", &[]).expect(200).body == body);
    let chunked = cluster.curl("/objects/chunked", &["-T", "-", "-H", "Transfer-Encoding: chunked"]);
    let _empty = chunked.expect(200);
    assert_eq!(cluster.curl("/objects/chunked", &[]).expect(200).body, b"");
    let wrong = ["-X", "PUT", "--data-binary", "x", "-H", "Content-MD5: AAAAAAAAAAAAAAAAAAAAAA=="];
    let _refused = cluster.curl("/objects/wrong", &wrong).expect(400);
    let _nothing = cluster.curl("/objects/wrong", &[]).expect(404);
    wait::until_true(LIMIT, "nothing is left of the refused body", || cluster.blobs() == 6);
}
