//! Objects that consist of pieces, because they were uploaded in parts or are large: servers that die in the middle,
//! copies, and the plain interface.

use std::io::Write as _;
use std::time::Duration;

use lode_tests::base::extent::some_or_all;
use lode_tests::base::process::Process;
use lode_tests::base::scratch::Scratch;
use lode_tests::base::{content, wait};
use lode_tests::cluster::Cluster;
use lode_tests::http::{self, Connection, DEFAULT_LIMIT, Request};
use lode_tests::lode;
use lode_tests::peers::broker::Broker;
use lode_tests::peers::curl::Curl;
use lode_tests::peers::proxy::{Proxy, Spoil};
use lode_tests::peers::python::python;

use crate::plain_keys::SIGNED;
use crate::s3_clients::{Store, installed};

const KEY: &str = "LODE_ROOT_KEY=tester\nLODE_ROOT_SECRET=tester-secret\n";
/// How long to wait for one upload, with many debug builds on the machine.
const LIMIT: Duration = Duration::from_secs(60);

/// The client completes each upload through the first API server, which is killed meanwhile. Then it tries again
/// through the other one, and compares the object. To complete an upload takes about 50 ms.
#[test]
#[ignore = "needs RabbitMQ and Python"]
fn an_upload_is_completed_although_the_server_dies() {
    kill_meanwhile("s3_completions.py", [0, 5, 10, 20, 30, 45, 60, 90]);
}

/// To store such an object takes up to a second.
#[test]
#[ignore = "a variation of another test: tests/run --all"]
fn a_large_put_is_whole_or_nothing_although_the_server_dies() {
    kill_meanwhile("s3_large_puts.py", [0, 100, 200, 300, 400, 500, 700, 1000]);
}

/// Who reads an object that is deleted gets it to its end, for a while. After that, the answer looks broken.
#[test]
#[ignore = "takes long: tests/run --all"]
fn a_deleted_object_is_read_to_its_end() {
    let folder = Scratch::new();
    let (cluster, endpoints) = cluster_with_s3(&folder, 1, &["--garbage-age", "10s"]);
    let mut command = python("s3_long_reads.py");
    command.args(endpoints).arg(cluster.root(0));
    command.env("AWS_ACCESS_KEY_ID", "tester").env("AWS_SECRET_ACCESS_KEY", "tester-secret");
    let output = command.output().expect("the client runs");
    let said = String::from_utf8_lossy(&output.stdout).into_owned() + &String::from_utf8_lossy(&output.stderr);
    assert!(output.status.success() && said.contains("OK"), "{said}");
    println!("{said}");
}

#[test]
#[ignore = "needs RabbitMQ"]
fn a_bucket_can_be_named_in_the_host() {
    let folder = Scratch::new();
    let (cluster, endpoints) = cluster_with_s3(&folder, 1, &["--s3-domain", "s3.localhost"]);
    let route = format!("::{}", endpoints[0].trim_start_matches("http://"));
    let curl = |more: &[&str]| {
        Curl::run(&[&["--user", "tester:tester-secret", "--connect-to", &route], &SIGNED[..], more].concat())
    };
    let _ = curl(&["--request", "PUT", "--data-binary", "bytes", "http://objects.s3.localhost/a/b"]).expect(200);
    assert_eq!(curl(&["http://s3.localhost/objects/a/b"]).expect(200).text(), "bytes");
    assert!(curl(&["http://objects.s3.localhost/"]).expect(200).text().contains("<Key>a/b</Key>"));
    assert_eq!(cluster.apis[0].get("/objects/a/b").expect(200).text(), "bytes");
}

/// Three data servers and some API servers with these arguments, and the S3 endpoints of those.
pub(crate) fn cluster_with_s3(folder: &Scratch, apis: u8, more: &[&str]) -> (Cluster, Vec<String>) {
    let mut cluster = Cluster::empty(&Broker::shared().vhost());
    std::fs::write(folder.join("key"), KEY).expect("the key can be written");
    (0..3).for_each(|_| cluster.add_data());
    let mut endpoints = Vec::new();
    for index in 0..apis {
        let mut endpoint = cluster.claim.api_address(index);
        endpoint.set_port(endpoint.port() + 200);
        let (catalog, key) = (cluster.catalog(), folder.join("key").display().to_string());
        let arguments = ["--catalog", &catalog, "--s3", &endpoint.to_string(), "--s3-key-file", &key];
        let arguments: Vec<String> = arguments.iter().chain(more).map(|argument| (*argument).to_owned()).collect();
        cluster.add_api_with(&arguments);
        endpoints.push(format!("http://{endpoint}"));
    }
    cluster.wait_until_ready();
    (cluster, endpoints)
}

/// Runs a client of two API servers. The first one is killed so many milliseconds after the client has begun a request.
fn kill_meanwhile(client: &str, killed_after: [u64; 8]) {
    let folder = Scratch::new();
    let (mut cluster, endpoints) = cluster_with_s3(&folder, 2, &[]);
    let mut command = python(client);
    command.args(endpoints).env("AWS_ACCESS_KEY_ID", "tester").env("AWS_SECRET_ACCESS_KEY", "tester-secret");
    let mut client = Process::start_with_stdin("client", &command, folder.path());
    let mut orders = client.take_stdin().expect("standard input is a pipe");
    let says = |client: &Process, what: &str| {
        wait::until_true(LIMIT, what, || {
            assert!(client.is_alive(), "the client has ended: {}{}", client.stdout(), client.stderr());
            client.stdout().lines().any(|line| line == what)
        });
    };
    for (round, after) in killed_after.into_iter().step_by(some_or_all(3, 1)).enumerate() {
        writeln!(orders, "{round}").expect("the client reads its orders");
        says(&client, &format!("completing {round}"));
        std::thread::sleep(Duration::from_millis(after));
        cluster.apis[0].kill();
        says(&client, &format!("compared {round}"));
        cluster.apis[0].start_again();
        cluster.wait_until_ready();
    }
    println!("{}", client.stdout());
}

/// Uploads an object of 12 MB in parts of 5 MiB to the bucket of the plain interface.
fn upload(store: &Store, key: &str) -> Vec<u8> {
    let body = content::bytes(key, 12_000_000);
    let file = store.folder.join(key);
    std::fs::write(&file, &body).expect("a file can be written");
    let (endpoint, target) = (store.endpoint(0), format!("s3://objects/{key}"));
    let mut s5cmd = installed("s5cmd");
    let _ = store.run(s5cmd.args(["--endpoint-url", &endpoint, "cp", "--part-size", "5"]).arg(file).arg(target));
    body
}

#[test]
#[ignore = "needs S3 clients"]
fn the_plain_interface_sends_the_same_bytes() {
    let store = Store::start();
    let body = upload(&store, "large");
    let api = store.dev.apis[1];
    let whole = http::get(api, "/objects/large").expect(200);
    content::assert_same(&whole.body, &body, "the object");
    let tag = whole.header("ETag").expect("there is a tag").to_owned();
    assert!(tag.ends_with("-3\""), "{tag} would be taken for the checksum of the content");
    let listed = http::get(api, "/objects/").expect(200).json();
    assert_eq!(
        (&listed["objects"][0]["etag"], &listed["objects"][0]["size"]),
        (&tag.clone().into(), &body.len().into())
    );
    let versions = http::get(api, "/versions/large").expect(200).json();
    assert_eq!((&versions["size"], versions.get("hash")), (&body.len().into(), None));
    let mut connection = Connection::open(api, DEFAULT_LIMIT).expect("a connection");
    let mut get = |method, headers: &[(&str, &str)]| {
        let request = Request { method, target: "/objects/large?version=1", headers, ..Request::default() };
        connection.exchange(&request).expect("an answer")
    };
    for (range, first, last) in [("bytes=5242879-5242880", 5_242_879, 5_242_880), ("bytes=-1", 11_999_999, 11_999_999)]
    {
        let part = get("GET", &[("Range", range), ("If-Range", &tag)]).expect(206);
        content::assert_same(&part.body, &body[first..=last], range);
    }
    assert_eq!(get("GET", &[("Range", "bytes=0-9"), ("If-Range", "\"other\"")]).expect(200).body.len(), body.len());
    assert_eq!(get("HEAD", &[]).expect(200).header("Content-Length"), Some("12000000"));
    let _ = get("GET", &[("If-None-Match", &tag)]).expect(304);
    let _ = get("GET", &[("If-Match", "\"other\"")]).expect(412);
    let _ = get("GET", &[("Range", "bytes=12000000-")]).expect(416);
}

#[test]
#[ignore = "needs Python"]
fn large_objects_are_copied_without_their_data() {
    let store = Store::start();
    let folder = store.folder.join("root");
    let mut client = python("s3_large_objects.py");
    let said = store.run(client.args([store.endpoint(0), store.endpoint(1)]).arg(folder));
    assert!(said.contains("\nOK"), "{said}");
    println!("{said}");
}

/// Runs one test of `s3_shared_objects.py` on a new store.
fn shared_objects(test: &str) {
    let store = Store::start();
    let (plain, folder) = (store.dev.apis[0].to_string(), store.folder.join("root"));
    let said = store.run(python("s3_shared_objects.py").args([store.endpoint(0), plain]).arg(folder).arg(test));
    assert!(said.contains("\nOK"), "{said}");
    println!("{said}");
}

#[test]
#[ignore = "needs Python"]
fn a_large_put_is_one_blob() {
    shared_objects("one_blob");
}

#[test]
#[ignore = "needs Python"]
fn a_large_blob_is_read_to_its_end_although_it_is_deleted() {
    shared_objects("read_to_its_end");
}

#[test]
#[ignore = "a variation of another test: tests/run --all"]
fn large_objects_of_every_interface_are_copied_by_reference_and_look_the_same() {
    shared_objects("every_source");
}

#[test]
#[ignore = "needs Python"]
fn a_locked_object_stays_locked_when_it_is_copied_by_reference() {
    shared_objects("locked_source");
}

/// The sources are deleted, and the copies are read when the parts of dead uploads have been removed.
#[test]
#[ignore = "a variation of another test: tests/run --all"]
fn parts_are_copied_by_reference_from_any_number_of_uploads() {
    let folder = Scratch::new();
    let (cluster, endpoints) = cluster_with_s3(&folder, 1, &["--garbage-age", "10s"]);
    let mut command = python("s3_shared_objects.py");
    command.args(endpoints).arg(cluster.claim.api_address(0).to_string()).arg(cluster.root(0)).arg("many_sources");
    command.env("AWS_ACCESS_KEY_ID", "tester").env("AWS_SECRET_ACCESS_KEY", "tester-secret");
    let output = command.output().expect("the client runs");
    let said = String::from_utf8_lossy(&output.stderr);
    assert!(output.status.success() && said.contains("\nOK"), "{said}");
}

#[test]
#[ignore = "a variation of another test: tests/run --all"]
fn parts_are_looked_up_in_batches() {
    shared_objects("many_parts");
}

/// An object that was stored with one PUT has the same checksum there as one that was stored there.
#[test]
#[ignore = "needs S3 clients"]
fn the_plain_interface_knows_the_checksum_of_a_large_object() {
    let store = Store::start();
    let body = content::bytes("large", 17 << 20);
    let (file, copy) = (store.folder.join("large"), store.folder.join("copy").display().to_string());
    std::fs::write(&file, &body).expect("a file can be written");
    let _ =
        store.run(installed("s5cmd").args(["--endpoint-url", &store.endpoint(0), "cp"]).arg(file).arg("s3://objects/"));
    let api = store.dev.apis[1];
    let _ = http::put(api, "/objects/plain", &body).expect(200);
    let told = ["large", "plain"].map(|name| {
        let versions = http::get(api, &format!("/versions/{name}")).expect(200).json();
        let tag = http::get(api, &format!("/objects/{name}")).expect(200).header("ETag").map(str::to_owned);
        (tag, versions["hash"].clone())
    });
    assert!(told[0] == told[1] && told[0].1.is_string(), "{told:?}");
    let got = lode::run(&["get", "s3://objects/large", &copy, "--server", &api.to_string()]);
    assert!(got.status.success(), "{}", String::from_utf8_lossy(&got.stderr));
    content::assert_same(&std::fs::read(&copy).expect("the copy is there"), &body, "the copy");
}

/// The connection breaks within a piece and between two of them.
#[test]
#[ignore = "needs S3 clients"]
fn lode_get_resumes_it() {
    let store = Store::start();
    let body = upload(&store, "large");
    let proxy = Proxy::start(store.dev.apis[0], Spoil::Cut { connections: 3, after_bytes: 4_000_000 });
    let copy = store.folder.join("copy").display().to_string();
    let got = lode::run(&["get", "s3://objects/large", &copy, "--server", &proxy.address.to_string()]);
    assert!(got.status.success(), "{}", String::from_utf8_lossy(&got.stderr));
    content::assert_same(&std::fs::read(&copy).expect("the copy is there"), &body, "the copy");
}
