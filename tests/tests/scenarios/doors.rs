//! Which door opens for whom: every route of every server, with every kind of client, while the plain interface requires a
//! key and the servers have a cluster key. The [tables](table) say what is expected. A route that is missing there fails
//! the test, because [`routes`] finds them in the source.
//!
//! The [`bus`] has a table of its own.

mod bus;
mod routes;
mod table;

use std::collections::BTreeSet;
use std::fs;
use std::net::SocketAddr;
use std::os::unix::fs::PermissionsExt as _;
use std::path::Path;
use std::time::{Duration, SystemTime};

use lode_core::auth::access_key::SecretKey;
use lode_core::base::time::WallTime;
use lode_core::s3::signature::Signer;
use lode_tests::base::wait;
use lode_tests::cluster::Cluster;
use lode_tests::disks::folder::files;
use lode_tests::http::{self, Request};
use lode_tests::lode;
use lode_tests::peers::broker::Broker;
use lode_tests::peers::curl::Curl;

use self::table::{DATA, PLAIN, S3};

/// What the HTTP client of the tests sends as `Host`.
const HOST: &str = "localhost";

/// How long it may take until an API server knows of a change.
const KNOWN: Duration = wait::BEFORE_TIMEOUTS;

const FORM: &[u8] = b"--x\r\nContent-Disposition: form-data; name=\"key\"\r\n\r\na\r\n--x\r\n\
                      Content-Disposition: form-data; name=\"file\"; filename=\"a\"\r\n\r\na\r\n--x--\r\n";

/// Somebody who sends requests.
struct Client {
    name: &'static str,
    /// The id and the secret of the access key.
    key: Option<(String, String)>,
}

impl Client {
    fn signature(&self, method: &str, target: &str) -> Vec<(String, String)> {
        let Some((id, secret)) = &self.key else { return Vec::new() };
        let since = SystemTime::UNIX_EPOCH.elapsed().expect("it is later than 1970");
        let now = WallTime::from_millis(u64::try_from(since.as_millis()).expect("it is not that late"));
        let signer = Signer::new(id, SecretKey::new(secret.clone()), "us-east-1", now);
        let lines = signer.sign(method, target, HOST, now).expect("the target is escaped");
        let headers = lines.lines().filter_map(|line| line.split_once(": "));
        headers.map(|(name, value)| (name.to_owned(), value.to_owned())).collect()
    }

    /// Whether the server refuses a request, written as in the [table].
    fn is_refused(&self, server: SocketAddr, line: &str) -> bool {
        let mut words = line.split(' ');
        let (method, target) = (words.next().expect("a method"), words.next().expect("a target"));
        let status = if let Some(header) = words.next() {
            self.with_header(server, method, target, header)
        } else {
            let mut headers = self.signature(method, target);
            headers.push(("content-type".to_owned(), "multipart/form-data; boundary=x".to_owned()));
            let headers: Vec<_> = headers.iter().map(|(name, value)| (name.as_str(), value.as_str())).collect();
            let body = if line == "POST /photos" { FORM } else { b"" };
            let reply = http::request(server, &Request { method, target, headers: &headers, body });
            reply.unwrap_or_else(|failure| panic!("{line} by {}: {failure}", self.name)).status()
        };
        assert!(status < 500 || status == 501, "{line} by {}: {status}", self.name);
        matches!(status, 401 | 403)
    }

    /// Sends a request with another header that must be signed.
    fn with_header(&self, server: SocketAddr, method: &str, target: &str, header: &str) -> u16 {
        let (url, header) = (format!("http://{server}{target}"), header.replacen('=', ": ", 1));
        let mut arguments = vec!["--request", method, "--header", &header, "--data-binary", "", &url];
        let user = self.key.as_ref().map(|(id, secret)| format!("{id}:{secret}"));
        if let Some(user) = &user {
            let unsigned = "x-amz-content-sha256: UNSIGNED-PAYLOAD";
            arguments.extend(["--user", user, "--aws-sigv4", "aws:amz:us-east-1:s3", "--header", unsigned]);
        }
        Curl::run(&arguments).status
    }
}

/// Checks that exactly the clients of the table get in.
fn check(server: SocketAddr, clients: &[Client], table: impl IntoIterator<Item = (String, &'static str)>) {
    let mut wrong = Vec::new();
    for (line, expected) in table {
        let entered = clients.iter().filter(|client| !client.is_refused(server, &line)).map(|client| client.name);
        let entered = entered.collect::<Vec<_>>().join(" ");
        if entered != expected {
            wrong.push(format!("{line}\n    expected: {expected}\n    found:    {entered}"));
        }
    }
    assert!(wrong.is_empty(), "{}", wrong.join("\n"));
}

#[test]
#[ignore = "needs RabbitMQ"]
fn every_route_opens_only_for_those_in_the_table() {
    let mut cluster = Cluster::empty(&Broker::shared().vhost());
    let folder = cluster.root(0).parent().expect("a folder").to_owned();
    let (cluster_key, root_key) = (folder.join("cluster.key"), folder.join("root.key"));
    fs::write(&cluster_key, lode::run(&["cluster-key"]).stdout).expect("a file can be written");
    fs::write(&root_key, "LODE_ROOT_KEY=tester\nLODE_ROOT_SECRET=tester-secret\n").expect("a file can be written");
    for file in [&cluster_key, &root_key] {
        fs::set_permissions(file, fs::Permissions::from_mode(0o600)).expect("the file is ours");
    }
    let with_key = ["--cluster-key".to_owned(), cluster_key.display().to_string()];
    cluster.add_data_in(&cluster.root(0), &with_key);
    let mut s3 = cluster.claim.api_address(0);
    s3.set_port(s3.port() + 200);
    let (catalog, root_key) = (cluster.catalog(), root_key.display().to_string());
    let arguments = ["--catalog", &catalog, "--s3", &s3.to_string(), "--s3-key-file", &root_key];
    cluster.add_api_with(&[&arguments.map(str::to_owned)[..], &with_key].concat());
    cluster.wait_until_ready();
    let api = cluster.apis[0].address;

    let clients = clients_of(api);
    let root = clients.iter().find(|client| client.name == "root").expect("there is a root key");
    assert!(!root.is_refused(s3, "PUT /photos"));
    for target in ["/objects/a", "/objects/b"] {
        let _ = http::put(api, target, b"bytes").expect(200);
    }
    assert!(!root.is_refused(s3, "PUT /photos/a") && !root.is_refused(s3, "PUT /photos/b"));
    only_operators_drain_and_scrub(&cluster, &clients);
    assert!(!root.is_refused(api, "PUT /access?key=required"));
    wait::until_true(KNOWN, "the plain interface requires a key", || http::get(api, "/cluster").status() == 401);

    check(api, &clients, PLAIN.iter().map(|(line, who)| ((*line).to_owned(), *who)));
    check(s3, &clients, routes::expand(S3));
    // Access keys mean nothing to data servers: only who knows the cluster key is let in.
    check(cluster.datas[0].address, &clients, DATA.iter().map(|(line, who)| ((*line).to_owned(), *who)));
    only_operators_drain_and_scrub(&cluster, &clients);
    cluster.assert_all_alive();
    nobody_else_can_read(&folder, &cluster.root(0));
}

/// Checks who can give work to a data server through an API server, without the cluster key.
fn only_operators_drain_and_scrub(cluster: &Cluster, clients: &[Client]) {
    let (api, data) = (cluster.apis[0].address, cluster.datas[0].address.to_string());
    let run = |client: &Client, arguments: &[&str]| {
        let key = client.key.iter().flat_map(|(id, secret)| [("LODE_ACCESS_KEY", id), ("LODE_SECRET_KEY", secret)]);
        let ran = lode::command().args(arguments).args(["--json", "--via", &api.to_string()]).envs(key).output();
        serde_json::from_slice::<serde_json::Value>(&ran.expect("lode can be started").stdout).expect("JSON")
    };
    for client in clients {
        let scrubbed = run(client, &["scrub", &data]);
        if !matches!(client.name, "operator" | "root") {
            let code = if client.key.is_some() { "not_allowed" } else { "key_required" };
            assert_eq!(scrubbed["error"]["code"], code, "{}: {scrubbed}", client.name);
            continue;
        }
        assert_eq!(scrubbed["servers"][0]["damaged"], 0, "{scrubbed}");
        assert_eq!(run(client, &["scrub", &api.to_string()])["error"]["code"], "no_such_server");
        let target = format!("/cluster/{data}/drain");
        let signature = client.signature("POST", &target);
        let post = |origin: &str| {
            let headers = signature.iter().map(|(name, value)| (name.as_str(), value.as_str()));
            let headers: Vec<_> = headers.chain([("origin", origin)]).collect();
            let request = Request { method: "POST", target: &target, headers: &headers, body: b"" };
            http::request(api, &request).expect("an answer").text()
        };
        assert!(post("http://elsewhere.test").contains("other_origin"));
        assert!(post(&format!("http://{HOST}")).contains("\"draining\":true"));
        assert_eq!(run(client, &["drain", &data, "--cancel"])["draining"], false);
    }
    wait::until_true(KNOWN, "the data server takes objects again", || http::get(api, "/readyz").status() == 200);
}

/// One client of each kind.
fn clients_of(api: SocketAddr) -> Vec<Client> {
    let mut clients = vec![Client { name: "nobody", key: None }];
    for (name, more) in [
        ("stranger", ["--bucket", "elsewhere"].as_slice()),
        ("reader", &["--read-only", "--bucket", "objects", "--bucket", "photos"]),
        ("writer", &["--write-only", "--bucket", "objects", "--bucket", "photos"]),
        ("operator", &["--admin"]),
    ] {
        let made = lode::run(&[&["key", "create", name, "--json", "--server", &api.to_string()], more].concat());
        let made: serde_json::Value = serde_json::from_slice(&made.stdout).expect("a key in JSON");
        let text = |field: &str| made[field].as_str().expect("a text").to_owned();
        clients.push(Client { name, key: Some((text("id"), text("secret"))) });
    }
    clients.push(Client { name: "root", key: Some(("tester".to_owned(), "tester-secret".to_owned())) });
    clients
}

/// Checks that other users of the machine can read neither the catalog nor the objects. The group can read the objects, so
/// that a program can back them up.
fn nobody_else_can_read(folder: &Path, root: &Path) {
    let mode = |path: &Path| fs::metadata(path).expect("it exists").permissions().mode() & 0o777;
    let of_catalog: Vec<_> =
        files(folder).into_iter().map(|(path, _)| path).filter(|path| !path.starts_with(root)).collect();
    let is_of_catalog = |path: &&std::path::PathBuf| path.display().to_string().contains("catalog.db");
    assert!(of_catalog.iter().any(|path| path.ends_with("catalog.db")));
    for path in of_catalog.iter().filter(is_of_catalog) {
        assert_eq!(mode(path) & 0o077, 0, "{} has the mode {:o}", path.display(), mode(path));
    }
    // What lies beside the objects has none of their names or data, and the folder is closed.
    let of_objects = ["blobs", "segments"].into_iter().flat_map(|name| files(&root.join(name))).map(|(path, _)| path);
    for path in of_objects.chain([root.to_owned()]) {
        assert_eq!(mode(&path) & 0o007, 0, "{} has the mode {:o}", path.display(), mode(&path));
    }
}

#[test]
fn the_tables_have_every_route() {
    let first = |line: &&str| {
        let target = line.split(' ').nth(1).unwrap_or_default();
        target.split(['/', '?', '.']).nth(1).unwrap_or_default().to_owned()
    };
    let lines = PLAIN.iter().chain(DATA).map(|(line, _)| line).chain([&"GET /-/ready", &"GET /minio/health/live"]);
    let known: BTreeSet<String> = lines.map(first).collect();
    let missing: Vec<_> = routes::in_source().difference(&known).cloned().collect();
    assert!(missing.is_empty(), "add these routes to the tables: {missing:?}");

    let known = routes::operations(routes::expand(S3).map(|(line, _)| line));
    let missing: Vec<_> = routes::operations_in_source().difference(&known).cloned().collect();
    assert!(missing.is_empty(), "add these calls of S3 to the table: {missing:?}");
}
