//! What people expect who come from MinIO: its health checks, its CORS, their compose files, and a way to move their data.

use std::process::Command;
use std::sync::Arc;
use std::{env, fs, thread};

use lode_smol::api::ApiServer;
use lode_smol::api::s3::S3Endpoint;
use lode_smol::base::shutdown::Shutdown;
use lode_smol::bus::EmbeddedBus;
use lode_smol::catalog::MemoryCatalog;
use lode_smol::catalog::root_key::RootKey;
use lode_tests::base::scratch::{Scratch, target_folder};
use lode_tests::base::wait;
use lode_tests::lode;
use lode_tests::peers::curl::Curl;
use lode_tests::peers::python::python;

use crate::s3_clients::Store;

const CHECKS: [&str; 4] = ["live", "ready", "cluster", "cluster/read"];

/// A key as MinIO allows it.
const USER: &str = "anna+s3@example.org";
const PASSWORD: &str = "a pa$$wörd/with:signs!";

/// Sends a request that is signed with the key of [`USER`].
fn signed(method: &str, url: &str, more: &[&str]) -> Curl {
    let (user, unsigned) = (format!("{USER}:{PASSWORD}"), "x-amz-content-sha256: UNSIGNED-PAYLOAD");
    let arguments = ["-X", method, "--user", &user, "--aws-sigv4", "aws:amz:us-east-1:s3", "-H", unsigned, url];
    Curl::run(&[&arguments, more].concat())
}

#[test]
#[ignore = "needs curl"]
fn health_checks_and_web_pages_are_answered_as_by_minio() {
    let folder = Scratch::new();
    let [log, key] = ["audit.log", "key"].map(|name| folder.join(name).display().to_string());
    let store =
        Store::start_with(&["--cors-origin", "https://*.example.org, http://localhost:3000", "--audit-log", &log]);
    let endpoint = store.endpoint(0);
    let url = |path: &str| format!("{endpoint}/{path}");
    for check in CHECKS {
        let url = url(&format!("minio/health/{check}"));
        assert_eq!(Curl::run(&[&url]).expect(200).text(), "");
        let _ = Curl::run(&["--head", &url]).expect(200);
    }
    let on_one_machine = Curl::run(&[&url("minio/health/cluster?maintenance=true")]).expect(412);
    assert_eq!(on_one_machine.header("X-Minio-Write-Quorum"), Some("2"));

    fs::write(&key, format!("AWS_ACCESS_KEY_ID={USER}\nAWS_SECRET_ACCESS_KEY='{PASSWORD}'\n")).expect("it is ours");
    store.run(lode::command().args([
        "key",
        "create",
        "--admin",
        "--from",
        &key,
        "--server",
        &store.dev.apis[0].to_string(),
    ]));
    // A key reaches the object that has the path of a check.
    let _ = signed("PUT", &url("minio"), &[]).expect(200);
    let _ = signed("PUT", &url("minio/health/live"), &["--data-binary", "an object"]).expect(200);
    assert_eq!(signed("GET", &url("minio/health/live"), &[]).expect(200).text(), "an object");
    assert_eq!(Curl::run(&[&url("minio/health/live")]).expect(200).text(), "");

    let own_rule = "<CORSConfiguration><CORSRule><AllowedMethod>PUT</AllowedMethod><AllowedOrigin>http://own\
                    </AllowedOrigin></CORSRule></CORSConfiguration>";
    let _ = signed("PUT", &url("films?cors="), &["--data-binary", own_rule]).expect(200);
    let page = "https://app.example.org";
    for (origin, path, is_allowed) in [
        (page, "photos/a", true),
        (page, "", true),
        (page, "missing/a", true),
        (page, "No_Bucket", true),
        ("http://localhost:3000", "photos", true),
        ("https://app.example.com", "photos/a", false),
        (page, "films/a", false),
        ("http://own", "films/a", true),
    ] {
        let (url, header) = (url(path), format!("Origin: {origin}"));
        let asked = Curl::run(&["-X", "OPTIONS", "-H", &header, "-H", "Access-Control-Request-Method: PUT", &url]);
        assert_eq!(asked.status, if is_allowed { 200 } else { 403 }, "{origin} for {path}");
        let refused = Curl::run(&["-X", "PUT", "-H", &header, "--data-binary", "", &url]);
        for answer in [asked, refused] {
            assert_eq!(
                answer.header("Access-Control-Allow-Origin"),
                is_allowed.then_some(origin),
                "{origin} for {path}"
            );
        }
    }
    let for_caches = signed("GET", &url("minio/health/live"), &[]);
    assert!(for_caches.header("Vary").is_some_and(|names| names.contains("Origin")));
    assert!(signed("GET", &url("photos?cors="), &[]).expect(404).text().contains("NoSuchCORSConfiguration"));

    let log = wait::until(wait::LIMIT, "the last request is in the audit log", || {
        fs::read_to_string(&log).ok().filter(|log| log.contains("GetBucketCors"))
    });
    assert_eq!(log.matches("\"key\":\"health/").count(), 3, "only the signed requests are in {log}");
}

#[test]
#[ignore = "needs curl"]
fn a_server_without_disks_is_only_alive_and_lists_no_bucket() {
    let any = || "127.0.0.1:0".parse().expect("an address");
    let key = RootKey::new(USER.to_owned(), PASSWORD.to_owned()).expect("a key");
    let server = ApiServer::builder(any(), Arc::new(EmbeddedBus::new())).catalog(Arc::new(MemoryCatalog::new()));
    let server = server.s3(S3Endpoint::new(any(), key).hide_unused_objects_bucket()).build().expect("it listens");
    let address = server.s3_address().expect("it serves S3");
    let (trigger, shutdown) = Shutdown::new();
    let running = thread::spawn(move || smol::block_on(server.run(shutdown)));

    let status = |check| Curl::run(&[&format!("http://{address}/minio/health/{check}")]).status;
    assert_eq!(CHECKS.map(status), [200, 503, 503, 503]);
    assert!(!signed("GET", &format!("http://{address}/"), &[]).expect(200).text().contains("<Bucket>"));
    trigger.request();
    running.join().expect("it stops");
}

/// Runs a script in namespaces of its own, where MinIO's ports are free. Its processes end with it.
fn run_apart(script: &str) {
    let (python, folder) = (python(script), Scratch::new());
    let mut command = Command::new("unshare");
    command.args(["--net", "--mount", "--pid", "--fork", "--kill-child", "--mount-proc"]);
    command.arg(python.get_program()).args(python.get_args());
    command.arg(lode::binary()).arg(target_folder().join("conda/bin")).arg(folder.path());
    command.env("PATH", format!("{}:/usr/sbin", env::var("PATH").unwrap_or_default())).env("no_proxy", "*");
    let ran = command.output().expect("unshare can be started");
    assert!(ran.status.success(), "{}", String::from_utf8_lossy(&ran.stderr));
}

#[test]
#[ignore = "needs MinIO and mc from conda-forge, and root: tests/run --all"]
fn the_commands_of_the_manual_move_a_real_minio() {
    run_apart("minio_moving.py");
}

#[test]
#[ignore = "needs mc and docker-compose from conda-forge, and root: tests/run --all"]
fn compose_files_for_minio_work_with_the_image() {
    run_apart("minio_compose.py");
}
