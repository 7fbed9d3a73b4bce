//! What operators and clients are told: the metrics of S3 requests, readiness, and a store that is full.

use std::net::SocketAddr;
use std::path::Path;
use std::time::Duration;

use lode_tests::base::claim::Claim;
use lode_tests::base::scratch::Scratch;
use lode_tests::base::wait;
use lode_tests::dev::Dev;
use lode_tests::disks::folder::SmallDisk;
use lode_tests::http;
use lode_tests::peers::curl::Curl;
use lode_tests::peers::postgres::Postgres;

use crate::plain_keys::SIGNED;

const LIMIT: Duration = Duration::from_secs(60);

const EVERYBODY_WRITES: &str =
    r#"{"Statement":[{"Effect":"Allow","Principal":"*","Action":"s3:PutObject","Resource":"arn:aws:s3:::photos/*"}]}"#;

/// `lode dev` with the bucket `photos`, and curl with its root key.
struct Store {
    dev: Dev,
    user: String,
    folder: Scratch,
    _claim: Claim,
}

impl Store {
    fn start(root: &Path, more: &[&str]) -> Self {
        let (claim, folder) = (Claim::new(), Scratch::new());
        let dev = Dev::start_with(&claim, root, folder.path(), &[&["--buckets", "photos"], more].concat());
        let file = std::fs::read_to_string(root.join("s3-root-key")).expect("there is a root key");
        let line = |name: &str| file.lines().find_map(|line| line.strip_prefix(name)).expect("a line");
        let user = format!("{}:{}", line("LODE_ROOT_KEY="), line("LODE_ROOT_SECRET="));
        Self { dev, user, folder, _claim: claim }
    }

    fn url(&self, target: &str) -> String {
        format!("http://127.0.0.1:{}{target}", self.dev.apis[0].port() + 200)
    }

    fn send(&self, method: &str, target: &str, more: &[&str]) -> Curl {
        Curl::run(&[&["--user", &self.user, "--request", method], &SIGNED[..], more, &[&self.url(target)]].concat())
    }

    /// Creates a file of this size, and returns `@PATH`.
    fn file(&self, size_bytes: usize) -> String {
        let path = self.folder.join(&size_bytes.to_string());
        std::fs::write(&path, vec![7; size_bytes]).expect("a file");
        format!("@{}", path.display())
    }

    /// Stores something to copy, begins an upload in parts and allows forms. Returns a check that each way to write gets 507.
    fn prepare_writes(&self, size_bytes: usize) -> impl Fn() {
        let file = self.file(size_bytes);
        let _ = self.send("PUT", "/photos/source", &["--data-binary", &file]).expect(200);
        let allowed = self.send("PUT", "/photos?policy=", &["--data-binary", EVERYBODY_WRITES]);
        assert!(allowed.status < 300, "{}", allowed.text());
        let begun = self.send("POST", "/photos/parts?uploads=", &[]).expect(200).text();
        let upload = begun.split_once("<UploadId>").and_then(|(_, rest)| rest.split_once('<')).expect("an id").0;
        let part = format!("/photos/parts?partNumber=1&uploadId={upload}");
        move || {
            let copy = ["--header", "x-amz-copy-source: photos/source"];
            for (way, answer) in [
                ("PUT", self.send("PUT", "/photos/new", &["--data-binary", &file])),
                ("part", self.send("PUT", &part, &["--data-binary", &file])),
                ("copy", self.send("PUT", "/photos/copy", &copy)),
                ("copy of a part", self.send("PUT", &part, &copy)),
                ("form", Curl::run(&["--form", "key=form", "--form", &format!("file={file}"), &self.url("/photos")])),
            ] {
                let is_full = answer.text().contains("<Code>InsufficientStorage</Code>");
                assert!(answer.status == 507 && is_full, "{way}: {} {}", answer.status, answer.text());
                assert_eq!(answer.header("Retry-After"), None, "{way}");
            }
            let plain = http::put(self.dev.apis[0], "/objects/new", &vec![7; size_bytes]).expect(507);
            assert_eq!(plain.json()["error"]["code"], "no_space");
        }
    }
}

/// Waits until the metrics have all of these lines. A request is counted just after its answer.
#[track_caller]
fn await_metrics(server: SocketAddr, lines: &[&str]) {
    for line in lines {
        wait::until_true(LIMIT, line, || http::get(server, "/metrics").text().lines().any(|written| written == *line));
    }
}

#[test]
#[ignore = "needs curl"]
fn requests_are_counted_by_interface_and_operation() {
    let root = Scratch::new();
    let store = Store::start(root.path(), &[]);
    let _ = store.send("PUT", "/photos/a", &["--data-binary", "twelve bytes"]).expect(200);
    for (target, status) in [("/photos/a", 200), ("/photos/a", 200), ("/photos?list-type=2", 200)] {
        let _ = store.send("GET", target, &[]).expect(status);
    }
    let _ = store.send("GET", "/missing?location=", &[]).expect(404);
    let wrong = ["--user", "nobody:wrong-secret", "--request", "DELETE", &store.url("/photos/a")];
    let _ = Curl::run(&[&SIGNED[..], &wrong].concat()).expect(403);
    let _ = http::put(store.dev.apis[0], "/objects/a", b"plain").expect(200);
    await_metrics(
        store.dev.apis[0],
        &[
            r#"lode_api_requests_total{interface="s3",operation="GetObject",method="GET",status="200",error=""} 2"#,
            r#"lode_api_requests_total{interface="s3",operation="ListObjectsV2",method="GET",status="200",error=""} 1"#,
            r#"lode_api_requests_total{interface="s3",operation="GetBucketLocation",method="GET",status="404",error="NoSuchBucket"} 1"#,
            r#"lode_api_requests_total{interface="s3",operation="DeleteObject",method="DELETE",status="403",error="InvalidAccessKeyId"} 1"#,
            r#"lode_api_requests_total{interface="plain",operation="objects",method="PUT",status="200",error=""} 1"#,
            r#"lode_api_received_bytes_total{interface="s3",operation="PutObject",method="PUT"} 12"#,
            r#"lode_api_sent_bytes_total{interface="s3",operation="GetObject",method="GET"} 24"#,
            r#"lode_api_request_duration_seconds_count{interface="s3",operation="GetObject",method="GET"} 2"#,
            r#"lode_http_requests_total{method="PUT",status="200",error=""} 2"#,
            "lode_failed_logins_total 1",
            "lode_ready 1",
            "lode_catalog_up 1",
            "lode_catalog_stale 0",
        ],
    );
    await_metrics(store.dev.datas[0], &["lode_ready 1"]);
}

#[test]
#[ignore = "needs root"]
fn full_data_servers_are_507_for_each_way_to_write() {
    let (disk, catalog) = (SmallDisk::mount(80 << 20), Scratch::new());
    let catalog = format!("sqlite:{}", catalog.join("catalog.db").display());
    let store = Store::start(disk.path(), &["--catalog", &catalog]);
    // One size is held in memory, and the other is passed on as it arrives.
    let checks = [200_000, 3_000_000].map(|size_bytes| store.prepare_writes(size_bytes));
    fill(disk.path());
    checks.iter().rev().for_each(|check| check());
    await_metrics(store.dev.apis[0], &["lode_ready 0", "lode_catalog_up 1"]);
    checks.iter().for_each(|check| check());
    assert!(store.dev.process.stderr().contains("InsufficientStorage"), "the log tells of it");
}

#[test]
#[ignore = "needs root"]
fn a_full_sqlite_catalog_is_507_for_each_way_to_write() {
    let (disk, root) = (SmallDisk::mount(16 << 20), Scratch::new());
    let store =
        Store::start(root.path(), &["--catalog", &format!("sqlite:{}", disk.path().join("catalog.db").display())]);
    let check = store.prepare_writes(100);
    // Without its reserve, the catalog stores no object, even if its file still has room for some.
    std::fs::write(disk.path().join("catalog.db-reserve"), b"").expect("the reserve can be emptied");
    fill(disk.path());
    check();
}

#[test]
#[ignore = "takes long: tests/run --all"]
fn a_postgresql_that_is_full_is_507_and_one_that_is_down_is_told() {
    let (postgres, root) = (Postgres::start(), Scratch::new());
    let database = postgres.database();
    let store = Store::start(root.path(), &["--catalog", &database]);
    let check = store.prepare_writes(100);
    postgres.sql(
        &database,
        "CREATE FUNCTION no_space() RETURNS trigger LANGUAGE plpgsql AS $$ BEGIN RAISE disk_full; END $$;
         CREATE TRIGGER no_space BEFORE INSERT ON lode.blobs FOR EACH ROW EXECUTE FUNCTION no_space()",
    );
    check();
    postgres.stop();
    await_metrics(store.dev.apis[0], &["lode_catalog_up 0", "lode_ready 0"]);
}

fn fill(disk: &Path) {
    let mut filler = std::fs::File::create(disk.join("filler")).expect("a file");
    std::io::copy(&mut std::io::repeat(7), &mut filler).expect_err("the disk is small");
}
