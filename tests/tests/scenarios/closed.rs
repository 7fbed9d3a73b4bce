//! `lode api` and `lode data` serve no unauthenticated client unless the operator allows that.

use std::process::Command;

use lode_tests::base::process::Process;
use lode_tests::base::scratch::Scratch;
use lode_tests::base::wait;
use lode_tests::cluster::{Cluster, is_ready};
use lode_tests::lode::{self, Access};
use lode_tests::peers::broker::Broker;
use lode_tests::verdict::Judged as _;
use lode_tests::{http, s3};

use crate::cluster_key::{new_key, write_keys};

/// The message of a server that must refuse to start.
#[track_caller]
fn refusal(cluster: &Cluster, arguments: &[&str]) -> String {
    let logs = Scratch::new();
    let mut command = lode::command();
    command.args(arguments).args(["--bus", &cluster.bus]);
    let mut server = Process::start("refused", &command, logs.path());
    assert_eq!(server.wait(wait::LIMIT).code(), Some(2), "{}", server.stderr());
    assert!(server.stderr().contains("--allow-unauthenticated"), "{}", server.stderr());
    server.stderr()
}

/// Runs the indented lines of a refusal in `folder`, and returns the root key that they export.
fn create_keys(refusal: &str, folder: &Scratch) -> (String, String) {
    let commands: Vec<&str> = refusal.lines().filter(|line| line.starts_with("  ")).collect();
    let script =
        format!("lode() {{ \"$0\" \"$@\"; }}\n{}\nprintenv LODE_ROOT_KEY LODE_ROOT_SECRET", commands.join("\n"));
    let mut shell = Command::new("sh");
    shell.args(["-ec", &script]).arg(lode::binary()).current_dir(folder.path());
    let ran = shell.output().expect("a shell can be started");
    assert!(ran.status.success(), "{script}: {ran:?}");
    let printed = String::from_utf8_lossy(&ran.stdout);
    let (id, secret) = printed.trim().split_once('\n').expect("both variables are set");
    (id.to_owned(), secret.to_owned())
}

fn owned(arguments: &[&str]) -> Vec<String> {
    arguments.iter().map(|argument| (*argument).to_owned()).collect()
}

/// The summaries of the findings that the store is open.
fn openings(cluster: &http::Reply) -> Vec<String> {
    let cluster = cluster.json();
    let findings = cluster["verdict"].as_array().expect("there is a verdict");
    findings.iter().filter(|finding| finding["cause"] == "open").map(|finding| finding["summary"].to_string()).collect()
}

#[test]
#[ignore = "needs RabbitMQ"]
fn a_store_with_a_catalog_starts_only_with_its_keys() {
    let mut cluster = Cluster::with_defaults(&Broker::shared().vhost());
    let folder = Scratch::new();
    let catalog = cluster.catalog();
    let keyless_api = ["api", "--listen", "127.0.0.1:0", "--catalog", &catalog];
    let (access_key, secret_key) = create_keys(&refusal(&cluster, &keyless_api), &folder);
    let [root_key, cluster_key] = ["root.key", "cluster.key"].map(|name| folder.join(name).display().to_string());

    cluster.add_data_in(&cluster.root(0), &owned(&["--cluster-key", &cluster_key]));
    let shared = ["--catalog", &catalog, "--cluster-key", &cluster_key];
    cluster.add_api_with(&owned(&[&shared[..], &["--s3", "127.0.0.1:0", "--s3-key-file", &root_key]].concat()));
    let root = s3::Client { address: cluster.apis[0].address, access_key, secret_key };
    wait::until_true(wait::LIMIT, "the store is ready", || is_ready(root.address));
    let _ = root.put("/objects/private", b"secret").expect(200);
    assert_eq!(openings(&root.get("/cluster").expect(200)), [""; 0]);
    for target in ["/objects/private", "/keys", "/cluster"] {
        let _ = cluster.apis[0].get(target).expect(401);
    }
    let _ = cluster.datas[0].get("/heartbeat").expect(401);

    // A server without a root key needs the stored setting, and that cannot open it again.
    let _ = refusal(&cluster, &keyless_api);
    let _ = root.put("/access?key=required", b"").expect(204);
    cluster.add_api_with(&owned(&shared));
    wait::until_true(wait::LIMIT, "the second API server is ready", || is_ready(cluster.apis[1].address));
    let _ = cluster.apis[1].get("/objects/private").expect(401);
    let _ = root.put("/access?key=none", b"").expect(409);

    cluster.datas[0].stop();
    let directory = cluster.root(0).display().to_string();
    let told = refusal(&cluster, &["data", "--listen", "127.0.0.1:0", "--root", &directory]);
    assert!(told.contains("belongs to a store with a catalog") && told.contains("lode cluster-key"), "{told}");

    // The protocol of the Go implementation needs no key, but only on loopback.
    let _ = refusal(&cluster, &["api", "--listen", "0.0.0.0:0", "--catalog", "none"]);
    let _ = refusal(&cluster, &["data", "--listen", "0.0.0.0:0", "--advertise", "127.0.0.1:1", "--root", "new"]);
}

#[test]
#[ignore = "needs RabbitMQ"]
fn a_data_server_without_a_key_joins_a_catalog_only_on_purpose_and_the_status_says_so() {
    let mut cluster = Cluster::with_defaults(&Broker::shared().vhost());
    cluster.add_data();
    cluster.access = Access::Open;
    cluster.add_api_with(&owned(&["--catalog", &cluster.catalog()]));
    let keyless = cluster.datas[0].address;
    assert!(cluster.apis[0].await_cause("no_cluster_key").contains(&keyless.to_string()));
    let _ = cluster.apis[0].put("/objects/a", b"a").expect(503);
    let _ = http::put(keyless, "/objects/090077eb14a77d88-000000000000000e", b"a blob").expect(403);

    cluster.add_data();
    let api = &cluster.apis[0];
    wait::until_true(wait::LIMIT, "the opened data server is used", || api.put("/objects/a", b"a").status() == 200);
    let opened = cluster.datas[1].address.to_string();
    wait::until_true(wait::LIMIT, "both open servers are named", || {
        let told = openings(&api.get("/cluster")).concat();
        told.contains("this API server") && told.contains(&opened)
    });
    assert_eq!(lode_tests::cluster::known(api.address), [opened]);
}

#[test]
#[ignore = "a variation of another test: tests/run --all"]
fn a_data_server_that_only_offers_the_cluster_key_counts_as_open() {
    let mut cluster = Cluster::with_defaults(&Broker::shared().vhost());
    let folder = Scratch::new();
    write_keys(&folder.join("key"), &[&new_key()]);
    let key = folder.join("key").display().to_string();
    cluster.add_data_in(&cluster.root(0), &owned(&["--cluster-key", &key, "--cluster-key-mode", "offer"]));
    cluster.access = Access::Open;
    cluster.add_api_with(&owned(&["--catalog", &cluster.catalog(), "--cluster-key", &key]));
    cluster.wait_until_ready();
    let told = openings(&cluster.apis[0].get("/cluster")).concat();
    assert!(told.contains(&cluster.datas[0].address.to_string()), "{told}");
}
