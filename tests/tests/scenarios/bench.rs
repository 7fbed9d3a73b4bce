//! `lode bench` against a real cluster, against another store, and against a server that returns wrong data or dies.

use std::process::{Command, Output};
use std::{fs, thread};

use lode_tests::base::claim::Claim;
use lode_tests::base::process::Process;
use lode_tests::base::scratch::Scratch;
use lode_tests::base::wait;
use lode_tests::cluster::Cluster;
use lode_tests::peers::broker::Broker;
use lode_tests::{http, lode};
use serde_json::Value;

use crate::s3_clients::Store;

const FAILED: i32 = 1;
const UNAVAILABLE: i32 = 4;
const CORRUPT: i32 = 5;

fn cluster() -> Cluster {
    let mut cluster = Cluster::empty(&Broker::shared().vhost());
    let catalog = ["--catalog".to_owned(), cluster.catalog()];
    (0..2).for_each(|_| cluster.add_data());
    cluster.add_api_with(&catalog);
    cluster.wait_until_ready();
    cluster
}

/// Runs `lode bench` with these arguments. Returns its output, also parsed as JSON.
fn bench(arguments: &str, target: &[&str]) -> (Output, Value) {
    let arguments: Vec<&str> = arguments.split(' ').chain(["--json", "--timeout", "60s"]).collect();
    let output = lode::run(&[&["bench"], &arguments[..], target].concat());
    let told = serde_json::from_slice(&output.stdout)
        .unwrap_or_else(|error| panic!("{arguments:?} told {output:?}, which is no JSON: {error}"));
    (output, told)
}

#[track_caller]
fn assert_sound((output, told): &(Output, Value)) {
    assert_eq!(output.status.code(), Some(0), "{told}");
    let operations = told["operations"].as_array().expect("there are operations");
    assert!(!operations.is_empty(), "{told}");
    for operation in operations {
        assert!(operation["requests"].as_u64() > Some(0) && operation["errors"] == serde_json::json!([]), "{told}");
        let latency = |name: &str| operation["latency_us"][name].as_f64().expect("there is a latency");
        assert!(latency("p50") > 0.0 && latency("p50") <= latency("p99") && latency("p99") <= latency("max"), "{told}");
    }
}

#[test]
#[ignore = "needs RabbitMQ"]
fn every_workload_runs_on_a_cluster_and_leaves_nothing_behind() {
    let cluster = cluster();
    let address = cluster.apis[0].address.to_string();
    let server = ["--server", &address];
    for workload in [
        "put --count 200 --size 4KiB,300000 --keys 50",
        "get --count 200 --size 1MiB,0 --keys 7 --clients 3 --threads 2",
        "mixed --count 400 --reads 50 --choose hot --keys 50",
        "list --count 40 --keys 1100",
        "delete --keys 100",
    ] {
        assert_sound(&bench(workload, &server));
        let left = cluster.apis[0].get("/objects/").expect(200).text();
        assert!(left.starts_with(r#"{"objects":[],"#), "{workload} has left {left}");
    }
}

#[test]
#[ignore = "needs RabbitMQ"]
fn what_is_kept_can_be_read_by_a_later_run_and_what_was_exchanged_is_noticed() {
    let cluster = cluster();
    let address = cluster.apis[0].address.to_string();
    let server = ["--server", &address];
    assert_sound(&bench("put --prefix mine- --keys 20 --choose in-turn --count 20 --keep", &server));
    assert_sound(&bench("get --prefix mine- --keys 20 --count 100 --stored", &server));
    let _ = cluster.apis[0].put("/objects/mine-00000007", &[7; 4096]).expect(200);
    let whole = cluster.apis[0].get("/objects/mine-00000008").expect(200).body;
    let _ = cluster.apis[0].put("/objects/mine-00000008", &whole[1..]).expect(200);
    let _ = cluster.apis[0]
        .put("/objects/mine-00000009", &cluster.apis[0].get("/objects/mine-00000009").expect(200).body[..4000])
        .expect(200);
    let (output, told) = bench("get --prefix mine- --keys 20 --choose in-turn --count 20 --stored", &server);
    assert_eq!(output.status.code(), Some(CORRUPT), "{told}");
    let errors = told["operations"][0]["errors"].as_array().expect("there are errors");
    let mut kinds: Vec<&str> = errors.iter().filter_map(|error| error["kind"].as_str()).collect();
    kinds.sort_unstable();
    assert_eq!(kinds, ["wrong content", "wrong length"], "{told}");
    assert_eq!(told["operations"][0]["requests"], 17);
}

#[test]
#[ignore = "takes long: tests/run --all"]
fn an_s3_store_is_measured_also_with_uploads_in_parts() {
    let store = Store::start();
    let url = format!("{}/photos", store.endpoint(0));
    for workload in [
        "mixed --count 400 --keys 20 --reads 50",
        "list --count 20 --keys 1100",
        "delete --keys 50",
        "put --count 3 --keys 3 --choose in-turn --size 11MiB --part-size 5MiB --clients 2",
    ] {
        // It fails if a request fails, or if an object is not read back as it was written.
        let told = store.run(lode::command().arg("bench").args(workload.split(' ')).args(["--s3", &url]));
        assert!(told.contains(&url), "{told}");
    }
}

#[test]
#[ignore = "needs RabbitMQ"]
fn a_store_that_dies_is_counted_and_not_waited_for() {
    let mut cluster = cluster();
    let address = cluster.apis[0].address.to_string();
    let reads = "lode_api_requests_total{interface=\"plain\",operation=\"objects\",method=\"GET\"";
    // On a busy machine, a run may be over before the kill.
    let (output, told) = wait::until(wait::LIMIT, "the kill falls into a run", || {
        let address = address.clone();
        let running =
            thread::spawn(move || bench("get --duration 3s --keys 10 --clients 4 --keep", &["--server", &address]));
        wait::until_true(wait::LIMIT, "objects are read", || {
            running.is_finished() || cluster.apis[0].metric(reads) > 100
        });
        cluster.apis[0].kill();
        let (output, told) = running.join().expect("the run ends");
        if !output.status.success() {
            return Some((output, told));
        }
        cluster.apis[0].start_again();
        cluster.wait_until_ready();
        None
    });
    assert_eq!(output.status.code(), Some(FAILED), "{told}");
    let errors = told["operations"][0]["errors"].to_string();
    assert!(errors.contains("no connection") && told["operations"][0]["requests"].as_u64() > Some(0), "{told}");
    let (output, told) = bench("get", &["--server", &address]);
    assert_eq!((output.status.code(), &told["error"]["code"]), (Some(UNAVAILABLE), &"not_measured".into()));
}

#[test]
#[ignore = "needs nginx"]
fn any_store_that_speaks_plain_http_can_be_measured() {
    let (claim, folder) = (Claim::new(), Scratch::new());
    let address = claim.api_address(0);
    let (root, plot) = (folder.path().display().to_string(), folder.join("plot.svg"));
    fs::create_dir(folder.join("files")).expect("a test's own folder can be written");
    let config = format!(
        "daemon off; pid {root}/pid; error_log stderr; events {{}} http {{ access_log off; client_body_temp_path {root}/body; \
         proxy_temp_path {root}/1; fastcgi_temp_path {root}/2; uwsgi_temp_path {root}/3; scgi_temp_path {root}/4; \
         server {{ listen {address}; root {root}/files; dav_methods PUT DELETE; autoindex on; }} }}\n"
    );
    fs::write(folder.join("nginx.conf"), config).expect("a test's own folder can be written");
    let mut command = Command::new("nginx");
    command.args(["-c", &format!("{root}/nginx.conf"), "-e", "stderr"]);
    // If started as root, nginx would run its workers as another user, who may not write here.
    if rustix::process::geteuid().is_root() {
        command.args(["-g", "user root;"]);
    }
    let nginx = Process::start("nginx", &command, folder.path());
    wait::until_true(wait::LIMIT, "nginx serves", || {
        assert!(nginx.is_alive(), "nginx has ended; apt-get install nginx, or tests/run: {}", nginx.stderr());
        http::request(address, &http::Request { method: "GET", target: "/", ..http::Request::default() }).is_ok()
    });
    let url = format!("http://{address}/");
    let target = ["--url", &url, "--plot", plot.to_str().expect("the path is text")];
    for workload in ["mixed --count 400 --keys 20 --size 100000", "list --count 10 --keys 5", "delete --keys 10"] {
        assert_sound(&bench(workload, &target));
        assert!(fs::read_to_string(&plot).expect("there is a plot").ends_with("</svg>\n"));
    }
    assert_eq!(fs::read_dir(folder.join("files")).expect("the folder is there").count(), 0);
}
