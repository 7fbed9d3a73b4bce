//! Keys for the plain interface: `lode key require on`, with `curl` and `lode` as clients.

use std::process::{Command, Output};
use std::time::{Duration, Instant};

use lode_tests::base::claim::Claim;
use lode_tests::base::process::Process;
use lode_tests::base::scratch::Scratch;
use lode_tests::base::{content, wait};
use lode_tests::cluster::{Cluster, is_ready};
use lode_tests::dev::Dev;
use lode_tests::peers::broker::Broker;
use lode_tests::peers::curl::Curl;
use lode_tests::{http, lode};

use crate::s3_clients::installed;

/// How long it may take until all API servers know of a change.
const KNOWN: Duration = wait::BEFORE_TIMEOUTS;

/// Makes curl sign its requests. Older versions do not add this header themselves.
pub(crate) const SIGNED: [&str; 4] =
    ["--aws-sigv4", "aws:amz:us-east-1:s3", "--header", "x-amz-content-sha256: UNSIGNED-PAYLOAD"];

struct Key {
    name: &'static str,
    id: String,
    secret: String,
}

impl Key {
    /// Arguments of curl that send this key: as a password, and as a signature.
    fn arguments(&self) -> [Vec<String>; 2] {
        let user = ["--user".to_owned(), format!("{}:{}", self.id, self.secret)];
        let signed = SIGNED.map(str::to_owned);
        [user.to_vec(), [&user[..], &signed].concat()]
    }
}

/// A cluster with some keys.
struct Doors {
    dev: Dev,
    keys: Vec<Key>,
    folder: Scratch,
    _claim: Claim,
}

impl Doors {
    fn start() -> Self {
        let (claim, folder) = (Claim::new(), Scratch::new());
        let root = folder.join("root");
        let dev = Dev::start_with(&claim, &root, folder.path(), &["--buckets", "photos"]);
        let file = std::fs::read_to_string(root.join("s3-root-key")).expect("there is a root key");
        let line = |name: &str| file.lines().find_map(|line| line.strip_prefix(name)).expect("a line").to_owned();
        let mut doors = Self { dev, keys: Vec::new(), folder, _claim: claim };
        doors.keys.push(Key { name: "root", id: line("LODE_ROOT_KEY="), secret: line("LODE_ROOT_SECRET=") });
        for (name, more) in [
            ("full", ["--admin"].as_slice()),
            ("reader", &["--read-only"]),
            ("writer", &["--write-only"]),
            ("a", &["--bucket", "objects", "--prefix", "a/"]),
            ("photos", &["--bucket", "photos"]),
        ] {
            let created = doors.lode(None, &[&["key", "create", name, "--json"], more].concat());
            let created: serde_json::Value = serde_json::from_slice(&created.stdout).expect("a key in JSON");
            let text = |field: &str| created[field].as_str().expect("a text").to_owned();
            doors.keys.push(Key { name, id: text("id"), secret: text("secret") });
        }
        doors
    }

    fn key(&self, name: &str) -> &Key {
        self.keys.iter().find(|key| key.name == name).expect("there is such a key")
    }

    fn url(&self, api: usize, target: &str) -> String {
        format!("http://{}{target}", self.dev.apis[api])
    }

    fn curl(&self, target: &str, more: &[&str]) -> Curl {
        Curl::run(&[&[self.url(0, target).as_str()], more].concat())
    }

    /// Runs `lode` with a key in its environment.
    fn lode(&self, key: Option<&str>, arguments: &[&str]) -> Output {
        let mut command: Command = lode::command();
        command.args(arguments).env("LODE_SERVER", self.dev.apis[0].to_string());
        if let Some(key) = key.map(|name| self.key(name)) {
            command.env("LODE_ACCESS_KEY", &key.id).env("LODE_SECRET_KEY", &key.secret);
        }
        command.output().expect("lode runs")
    }

    fn wait_until_closed(&self, is_closed: bool) {
        for api in &self.dev.apis {
            wait::until_true(KNOWN, "an API server knows whether it requires a key", || {
                let request = http::Request { method: "GET", target: "/cluster", ..http::Request::default() };
                http::request(*api, &request).is_ok_and(|reply| (reply.status() == 401) == is_closed)
            });
        }
    }

    fn close(&self) {
        let closed = self.lode(Some("full"), &["key", "require", "on"]);
        assert!(closed.status.success(), "{closed:?}");
        self.wait_until_closed(true);
    }
}

fn said(output: &Output) -> String {
    String::from_utf8_lossy(&output.stdout).into_owned() + &String::from_utf8_lossy(&output.stderr)
}

/// Each request of the manual to an API server, and the keys with which it is carried out.
const REQUESTS: &[(&str, &str)] = &[
    ("PUT /objects/a/1", "root full writer a"),
    ("PUT /objects/b", "root full writer"),
    ("GET /objects/a/1", "root full reader a"),
    ("HEAD /objects/a/1", "root full reader a"),
    ("GET /objects/b", "root full reader"),
    ("GET /objects/b?version=1", "root full reader"),
    ("GET /objects/?limit=5&prefix=a%2F", "root full reader a"),
    ("GET /objects/?limit=5", "root full reader"),
    ("GET /versions/a/1", "root full reader a"),
    ("GET /locate/a/1", "root full reader a"),
    ("GET /locate/b?all=1", "root full reader"),
    ("GET /cluster", "root full"),
    ("GET /metrics", "root full reader writer a photos"),
    ("GET /access", "root full reader writer a photos"),
    ("GET /buckets", "root full"),
    ("GET /buckets?sizes", "root full"),
    ("PUT /buckets/photos?old_versions=2", "root full"),
    ("PUT /buckets/photos?quota=none", "root full"),
    ("PUT /buckets/photos?public=none", "root full"),
    ("GET /keys", "root full"),
    ("PUT /keys/LODENOBODY?enabled=false", "root full"),
    ("DELETE /keys/LODENOBODY", "root full"),
    ("PUT /access?key=required", "root full"),
    ("GET /nowhere", "root full"),
    ("DELETE /objects/a/2", "root full writer a"),
];

#[test]
#[ignore = "needs curl"]
fn each_request_needs_a_key_with_its_rights() {
    let doors = Doors::start();
    doors.close();
    let upload = doors.folder.join("upload");
    std::fs::write(&upload, b"some bytes").expect("a file can be written");
    let upload = upload.display().to_string();
    for (line, expected) in REQUESTS {
        let (method, target) = line.split_once(' ').expect("a method and a target");
        let mut request = match method {
            "HEAD" => vec!["--head"],
            "PUT" if target.starts_with("/objects/") => vec!["--upload-file", &upload],
            method => vec!["--request", method],
        };
        // Otherwise, curl changes names like `a/1` at the end of the URL.
        request.push("--path-as-is");
        let anonymous = doors.curl(target, &request).expect(401);
        assert_eq!(anonymous.header("WWW-Authenticate"), Some(r#"Basic realm="Lode", charset="UTF-8""#), "{line}");
        // Older versions of curl sign a parameter without a value in a wrong way.
        let ways = if target.ends_with("?sizes") { 1 } else { 2 };
        for way in 0..ways {
            let is_carried_out = |key: &&Key| {
                let arguments = &key.arguments()[way];
                let arguments: Vec<&str> = arguments.iter().map(String::as_str).chain(request.clone()).collect();
                let reply = doors.curl(target, &arguments);
                assert_ne!(reply.status, 401, "{line} with {}: {}", key.name, reply.text());
                assert!(reply.status < 500, "{line} with {}: {}", key.name, reply.text());
                reply.status != 403
            };
            let with: Vec<_> = doors.keys.iter().filter(is_carried_out).map(|key| key.name).collect();
            assert_eq!(with.join(" "), *expected, "{line}, way {way}");
        }
    }
    for target in ["/healthz", "/readyz"] {
        let _ = doors.curl(target, &[]).expect(200);
    }
}

#[test]
#[ignore = "needs curl"]
fn the_door_closes_and_opens_for_the_whole_cluster() {
    let doors = Doors::start();
    let _ = http::put(doors.dev.apis[0], "/objects/o", b"open").expect(200);
    assert_eq!(doors.curl("/access", &[]).expect(200).json()["key"], "none");
    for (key, reason) in [(None, "LODE_ACCESS_KEY"), (Some("reader"), "may not do this")] {
        let refused = doors.lode(key, &["key", "require", "on"]);
        assert!(!refused.status.success() && said(&refused).contains(reason), "{refused:?}");
    }
    assert_eq!(http::get(doors.dev.apis[0], "/objects/o").expect(200).text(), "open");
    doors.close();
    assert!(said(&doors.lode(Some("reader"), &["key", "require"])).starts_with("on"));
    // A key that is disabled opens nothing.
    let reader = doors.key("reader");
    let user = format!("{}:{}", reader.id, reader.secret);
    assert_eq!(doors.curl("/objects/o", &["--user", &user]).expect(200).text(), "open");
    // Like a browser, wget sends the key only after it was asked for one.
    let mut wget = Command::new("wget");
    wget.args(["--no-proxy", "--output-document=-", "--user", &reader.id, "--password", &reader.secret]);
    let got = wget.arg(format!("http://{}/objects/o", doors.dev.apis[0])).output().expect("wget can be started");
    assert_eq!(got.stdout, b"open", "{got:?}");
    assert!(doors.lode(Some("root"), &["key", "disable", &reader.id]).status.success());
    wait::until_true(KNOWN, "the key is disabled", || doors.curl("/objects/o", &["--user", &user]).status == 401);
    assert!(doors.lode(Some("full"), &["key", "require", "off"]).status.success());
    doors.wait_until_closed(false);
    assert_eq!(http::get(doors.dev.apis[1], "/objects/o").expect(200).text(), "open");
}

#[test]
#[ignore = "needs curl"]
fn a_refusal_comes_before_the_body_and_does_not_tell_which_keys_exist() {
    let doors = Doors::start();
    doors.close();
    let upload = doors.folder.join("upload");
    std::fs::write(&upload, content::bytes("upload", 5_000_000)).expect("a file can be written");
    let upload = upload.display().to_string();
    let put = |more: &[&str]| doors.curl("/objects/o", &[&["--upload-file", upload.as_str()], more].concat());
    let full = doors.key("full");
    let users = [format!("{}:wrong-secret", full.id), "LODENOBODY:wrong-secret".to_owned()];
    let refused = users.map(|user| put(&["--user", &user]).expect(401));
    assert_eq!(refused[0].text(), refused[1].text());
    for reply in &refused {
        assert!(!reply.heads.contains("100 Continue"), "{}", reply.heads);
    }
    let user = format!("{}:{}", full.id, full.secret);
    let signed = [&["--user", &user], &SIGNED[..]].concat();
    let other_body = format!("x-amz-content-sha256: {}", "0".repeat(64));
    let other = put(&["--user", &user, SIGNED[0], SIGNED[1], "--header", &other_body]).expect(400);
    assert_eq!(other.json()["error"]["code"], "digest_mismatch");
    let _ = doors.curl("/objects/o", &signed).expect(404);
    let _ = put(&signed).expect(200);
    // A request is counted just after its answer.
    wait::until_true(wait::LIMIT, "two failed logins are counted", || {
        let metrics = doors.curl("/metrics", &["--user", &user]).expect(200).text();
        metrics.lines().any(|line| line == "lode_failed_logins_total 2")
    });
}

#[test]
#[ignore = "needs curl"]
fn failed_logins_slow_down_on_both_interfaces() {
    let doors = Doors::start();
    doors.close();
    let mut s3 = doors.dev.apis[0];
    s3.set_port(s3.port() + 200);
    let user = format!("{}:wrong-secret", doors.key("full").id);
    for (url, status) in [(doors.url(0, "/objects/a"), 401), (format!("http://{s3}/objects/a"), 403)] {
        let began = Instant::now();
        for _ in 0..14 {
            let _ = Curl::run(&[&["--user", &user, &url], &SIGNED[..]].concat()).expect(status);
        }
        assert!(began.elapsed() > Duration::from_secs(3), "{url}: {:?}", began.elapsed());
    }
}

#[test]
#[ignore = "needs the release build"]
fn a_new_key_comes_with_the_doors_that_are_open() {
    let doors = Doors::start();
    let open = || {
        let told = said(&doors.lode(Some("full"), &["key", "create", "new"]));
        ["lode key require on", "lode cluster-key"].map(|command| told.contains(command))
    };
    assert_eq!(open(), [true, true]);
    doors.close();
    assert_eq!(open(), [false, true]);
}

#[test]
#[ignore = "needs RabbitMQ"]
fn without_a_catalog_a_signed_body_is_checked_too() {
    let (mut cluster, folder) = (Cluster::empty(&Broker::shared().vhost()), Scratch::new());
    cluster.add_data();
    let address = cluster.claim.api_address(0);
    let mut command = lode::command();
    command.args([
        "api",
        "--catalog",
        "none",
        "--require-key",
        "--bus",
        &cluster.bus,
        "--listen",
        &address.to_string(),
    ]);
    command.env("LODE_ROOT_KEY", "tester").env("LODE_ROOT_SECRET", "tester-secret");
    let _server = Process::start("api", &command, folder.path());
    wait::until_true(wait::LIMIT, "the server is ready", || is_ready(address));
    let (other_body, url) =
        (format!("x-amz-content-sha256: {}", "0".repeat(64)), format!("http://{address}/objects/a"));
    let put = ["--user", "tester:tester-secret", "--request", "PUT", "--data-binary", "bytes", &url];
    let refused = Curl::run(&[&put[..], &SIGNED[..3], &[&other_body]].concat()).expect(400);
    assert_eq!(refused.json()["error"]["code"], "digest_mismatch");
    let _ = Curl::run(&[&put[..], &SIGNED].concat()).expect(200);
    for wrong in ["tester:wrong-secret", "nobody:tester-secret"] {
        assert_eq!(Curl::run(&["--user", wrong, &url]).expect(401).json()["error"]["code"], "key_refused");
    }
}

#[test]
#[ignore = "needs the release build"]
fn lode_takes_its_key_from_the_environment_or_a_file() {
    let doors = Doors::start();
    doors.close();
    let (file, copy) = (doors.folder.join("file"), doors.folder.join("copy"));
    std::fs::write(&file, content::bytes("file", 3_000_000)).expect("a file can be written");
    let (file, copy) = (file.display().to_string(), copy.display().to_string());
    let refused = doors.lode(None, &["put", "s3://objects/a/b c+é", &file]);
    assert!(!refused.status.success() && said(&refused).contains("LODE_SECRET_KEY"), "{refused:?}");
    for arguments in [
        ["put", "s3://objects/a/b c+é", &file].as_slice(),
        &["get", "s3://objects/a/b c+é", &copy],
        &["ls", "s3://objects/a/"],
        &["versions", "s3://objects/a/b c+é"],
        &["locate", "s3://objects/a/b c+é"],
        &["rm", "s3://objects/a/b c+é"],
    ] {
        let done = doors.lode(Some("a"), arguments);
        assert!(done.status.success(), "{arguments:?}: {}", said(&done));
    }
    assert_eq!(std::fs::read(&file).expect("the file"), std::fs::read(&copy).expect("its copy"));
    assert!(!doors.lode(Some("a"), &["status"]).status.success());
    assert!(!doors.lode(Some("a"), &["rebalance", "pause"]).status.success());
    let measured = doors.lode(Some("full"), &["bench", "mixed", "--duration", "1s", "--keys", "5"]);
    assert!(measured.status.success(), "{}", said(&measured));
    let root_key = doors.folder.join("root/s3-root-key").display().to_string();
    for arguments in [["status"].as_slice(), &["bucket", "list"], &["key", "list"]] {
        let done = doors.lode(None, &[arguments, &["--key-file", &root_key]].concat());
        assert!(done.status.success(), "{arguments:?}: {}", said(&done));
    }
    // A data server's command is told that this is an API server, and needs no key for that.
    let drain = doors.lode(None, &["drain", &doors.dev.apis[0].to_string()]);
    assert!(said(&drain).contains("is an API server"), "{drain:?}");
}

#[test]
#[ignore = "takes long: tests/run --all"]
fn lode_takes_its_key_from_a_profile_that_aws_cli_has_written() {
    let doors = Doors::start();
    doors.close();
    let at_home = |command: &mut Command| {
        let command = command.env_remove("AWS_SHARED_CREDENTIALS_FILE").env_remove("AWS_CONFIG_FILE");
        command.env("HOME", doors.folder.path()).output().expect("it runs")
    };
    let (full, reader) = (doors.key("full"), doors.key("reader"));
    for (name, value) in [("aws_access_key_id", &full.id), ("aws_secret_access_key", &full.secret)] {
        let set = at_home(installed("aws").args(["configure", "set", "--profile", "my store", name, value]));
        assert!(set.status.success(), "{}", said(&set));
    }
    let list_keys = |profile: &str| {
        let mut command = lode::command();
        command.env("LODE_ACCESS_KEY", &reader.id).env("LODE_SECRET_KEY", &reader.secret);
        at_home(command.args(["key", "list", "--server", &doors.dev.apis[0].to_string(), "--profile", profile]))
    };
    let listed = list_keys("my store");
    assert!(listed.status.success() && said(&listed).contains(&full.id), "{listed:?}");
    let missing = list_keys("other");
    assert!(!missing.status.success() && said(&missing).contains(".aws/credentials"), "{missing:?}");
}

/// Otherwise, the plain interface would be a way around each policy.
#[test]
#[ignore = "needs curl"]
fn what_the_policy_of_the_bucket_denies_is_refused_here_as_well() {
    let doors = Doors::start();
    let root = doors.key("root");
    let user = format!("{}:{}", root.id, root.secret);
    let mut s3 = doors.dev.apis[0];
    s3.set_port(s3.port() + 200);
    let policy = r#"{"Statement": [{"Effect": "Deny", "Principal": "*", "Action": "s3:DeleteObject",
                     "Resource": "arn:aws:s3:::objects/kept/*",
                     "Condition": {"StringNotEquals": {"aws:username": "EXEMPT"}}}]}"#;
    let writer = doors.key("writer");
    let policy = &policy.replace("EXEMPT", &writer.id);
    for key in ["kept/1", "kept/2", "kept/3", "other"] {
        let _ = http::put(doors.dev.apis[0], &format!("/objects/{key}"), b"bytes").expect(200);
    }
    let put = ["--user", &user, "--request", "PUT", "--data-binary", policy];
    let set = Curl::run(&[&put, &SIGNED[..], &[&format!("http://{s3}/objects?policy=")]].concat());
    assert_eq!(set.status, 204, "{}", set.text());
    let delete = |target: &str, more: &[&str]| doors.curl(target, &[&["--request", "DELETE"], more].concat());
    wait::until_true(KNOWN, "the policy is known", || delete("/objects/kept/1", &[]).status == 403);
    assert_eq!(delete("/objects/kept/2", &[]).expect(403).json()["error"]["code"], "denied_by_policy");
    assert_eq!(http::get(doors.dev.apis[0], "/objects/kept/2").expect(200).text(), "bytes");
    let _ = delete("/objects/other", &[]).expect(204);
    let _ = delete("/objects/kept/3", &["--user", &format!("{}:wrong-secret", writer.id)]).expect(403);
    let _ = delete("/objects/kept/3", &["--user", &format!("{}:{}", writer.id, writer.secret)]).expect(204);
    doors.close();
    let _ = delete("/objects/kept/2", &["--user", &user]).expect(403);
    let _ = doors.curl("/objects/kept/2", &["--user", &user]).expect(200);
}

#[test]
#[ignore = "needs RabbitMQ"]
fn a_server_can_require_a_key_whatever_the_catalog_says() {
    let (cluster, folder) = (Cluster::empty(&Broker::shared().vhost()), Scratch::new());
    std::fs::write(folder.join("key"), "LODE_ROOT_KEY=tester\nLODE_ROOT_SECRET=tester-secret\n").expect("a file");
    let address = cluster.claim.api_address(0);
    let mut s3 = address;
    s3.set_port(s3.port() + 200);
    let (key, catalog) = (folder.join("key").display().to_string(), cluster.catalog());
    let arguments = ["--catalog", &catalog, "--s3", &s3.to_string(), "--s3-key-file", &key, "--require-key"];
    let server = lode::Server::api(address, &cluster.bus, folder.path(), &arguments.map(str::to_owned));
    wait::until_true(KNOWN, "the server listens", || std::net::TcpStream::connect(address).is_ok());
    let _ = server.get("/healthz").expect(200);
    let _ = server.get("/objects/").expect(401);
    for target in ["/cluster", "/buckets", "/keys"] {
        let _ = server.get(target).expect(401);
        let _ = Curl::run(&["--user", "tester:tester-secret", &format!("http://{address}{target}")]).expect(200);
    }
    let access = format!("http://{address}/access");
    let opened =
        Curl::run(&["--user", "tester:tester-secret", "--request", "PUT", &format!("{access}?key=none")]).expect(409);
    assert_eq!(opened.json()["error"]["code"], "key_always_required");
    assert_eq!(Curl::run(&["--user", "tester:tester-secret", &access]).expect(200).json()["key"], "required");
}

#[test]
#[ignore = "needs curl"]
fn a_web_page_of_another_origin_changes_no_settings() {
    let doors = Doors::start();
    let target = "/buckets/photos?old_versions=3";
    let own = format!("Origin: http://{}", doors.dev.apis[0]);
    let full = doors.key("full");
    let user = format!("{}:{}", full.id, full.secret);
    let send = |method: &str, target: &str, header: &str| {
        doors.curl(target, &["--user", &user, "--request", method, "--header", header]).status
    };
    // Browsers ask first, and only a proxy in front can agree.
    assert_eq!(send("PUT", target, "Origin: http://app.example"), 204);
    assert_eq!(send("POST", target, "Origin: http://evil.example"), 403);
    doors.close();
    for (header, status) in [
        ("Origin: http://evil.example", 403),
        ("Origin: null", 403),
        ("Sec-Fetch-Site: cross-site", 403),
        (own.as_str(), 204),
        ("Sec-Fetch-Site: same-origin", 204),
    ] {
        assert_eq!(send("PUT", target, header), status, "{header}");
    }
    assert_eq!(send("GET", "/buckets", "Origin: http://evil.example"), 200);
    assert_eq!(send("PUT", "/objects/o", "Origin: http://evil.example"), 200);
}

#[test]
#[ignore = "needs curl"]
fn a_page_that_is_stored_as_an_object_cannot_use_the_key_of_its_reader() {
    let doors = Doors::start();
    let page = ["--request", "PUT", "--header", "Content-Type: text/html", "--data-binary", "<script></script>"];
    let _ = doors.curl("/objects/page", &page).expect(200);
    let policy = "Content-Security-Policy";
    assert_eq!(doors.curl("/objects/page", &[]).expect(200).header(policy), None);
    doors.close();
    let full = doors.key("full");
    let user = format!("{}:{}", full.id, full.secret);
    assert_eq!(doors.curl("/objects/page", &["--user", &user]).expect(200).header(policy), Some("sandbox"));
    assert_eq!(doors.curl("/buckets", &["--user", &user]).expect(200).header(policy), None);
}

#[test]
#[ignore = "needs RabbitMQ"]
fn a_server_that_others_can_reach_says_what_closes_it() {
    let (bus, folder) = (Broker::shared().vhost(), Scratch::new());
    let database = format!("sqlite:{}", folder.join("catalog.db").display());
    for (name, catalog, advice) in [("with", &*database, "`lode key require on`"), ("without", "none", "--require-key")]
    {
        let mut command = lode::command();
        command.args(["api", "--listen", "0.0.0.0:0", "--bus", &bus, "--catalog", catalog, "--allow-unauthenticated"]);
        let server = Process::start(name, &command, folder.path());
        wait::until_true(KNOWN, "the log has the warning", || {
            server.stderr().lines().any(|line| line.contains("anyone who can reach") && line.contains(advice))
        });
    }
}
