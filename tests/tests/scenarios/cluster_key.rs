//! A cluster whose servers share a secret, and servers and clients that do not know it.

use std::os::unix::fs::PermissionsExt as _;
use std::path::Path;
use std::time::Duration;
use std::{fs, thread};

use lode_tests::base::scratch::Scratch;
use lode_tests::base::wait;
use lode_tests::cluster::Cluster;
use lode_tests::http;
use lode_tests::lode::{self, Server};
use lode_tests::peers::broker::Broker;
use lode_tests::peers::curl::Curl;
use lode_tests::workload::load::{Kind, Load, Outcome, Plan, body_of};

/// A new key, as the program prints it.
pub(super) fn new_key() -> String {
    let printed = lode::run(&["cluster-key"]);
    assert!(printed.status.success());
    String::from_utf8(printed.stdout).expect("a key is text").trim().to_owned()
}

pub(super) fn write_keys(file: &Path, keys: &[&String]) {
    fs::write(file, keys.iter().map(|key| format!("{key}\n")).collect::<String>()).expect("the folder can be written");
    fs::set_permissions(file, fs::Permissions::from_mode(0o600)).expect("the file is ours");
}

fn option(file: &Path) -> [String; 2] {
    ["--cluster-key".to_owned(), file.display().to_string()]
}

/// Data servers that were never sent an object have no PUT in their metrics.
fn was_sent_an_object(server: &Server) -> bool {
    server.get("/metrics").expect(200).text().contains("method=\"PUT\"")
}

/// Whether a request has failed because its API server was just starting, and did not know the data servers yet.
pub(super) fn is_of_a_start(outcome: &Outcome) -> bool {
    match outcome {
        Outcome::Broken(_) => true,
        Outcome::Refused(status, why) => {
            *status == 503 && (why.contains("that it is up to date") || why.contains("no_data_server"))
        }
        Outcome::Good | Outcome::WrongBytes => false,
    }
}

#[test]
#[ignore = "needs RabbitMQ"]
fn strangers_are_sent_nothing_and_get_nothing() {
    let folder = Scratch::new();
    let (ours, other) = (folder.join("ours"), folder.join("other"));
    write_keys(&ours, &[&new_key()]);
    write_keys(&other, &[&new_key()]);
    let mut cluster = Cluster::empty(&Broker::shared().vhost());
    for number in 0..2 {
        let root = cluster.root(number);
        cluster.add_data_in(&root, &option(&ours));
    }
    let catalog = ["--catalog".to_owned(), cluster.catalog()];
    cluster.add_api_with(&[catalog.as_slice(), option(&ours).as_slice()].concat());
    let start = |number: u8, more: &[String]| {
        let (address, root) = (cluster.claim.data_address(number), folder.join(&format!("stranger-{number}")));
        Server::data(address, &cluster.bus, &root, folder.path(), more)
    };
    let strangers = [start(5, &option(&other)), start(6, &[])];
    cluster.wait_until_ready();
    let api = &cluster.apis[0];
    wait::until_true(wait::LIMIT, "both strangers are noticed", || {
        let told = api.get("/cluster").expect(200).json();
        told["strangers"]["servers"].as_array().is_some_and(|servers| servers.len() == 2)
    });
    for number in 0..30 {
        let target = format!("/objects/{number}");
        api.put(&target, b"bytes").expect(200);
        assert_eq!(api.get(&target).expect(200).body, b"bytes");
    }
    assert!(cluster.datas.iter().all(was_sent_an_object));
    assert!(!strangers.iter().any(was_sent_an_object));

    let address = api.address.to_string();
    let status = String::from_utf8(lode::run(&["status", "--server", &address]).stdout).expect("it is text");
    for stranger in &strangers {
        assert!(status.contains(&format!("rejected     {}", stranger.address)), "{status}");
    }
    wait::until_true(wait::LIMIT, "the log tells of strangers", || api.log().contains("do not know the cluster key"));

    let data = cluster.datas[0].address.to_string();
    let refused = Curl::run(&[&format!("http://{data}/objects/0")]);
    assert_eq!(refused.status, 401);
    assert!(refused.text().contains("--cluster-key"), "{}", refused.text());
    assert_eq!(Curl::run(&["--upload-file", "/proc/self/exe", &format!("http://{data}/objects/x")]).status, 401);
    assert_eq!(Curl::run(&[&format!("http://{data}/healthz")]).status, 200);
    let ours = ours.display().to_string();
    assert!(lode::run(&["scrub", &data, "--cluster-key", &ours]).status.success());
    let refused = lode::run(&["scrub", &data]);
    let told = String::from_utf8_lossy(&refused.stderr);
    assert!(!refused.status.success() && told.contains("--cluster-key"), "{told}");
    cluster.assert_all_alive();
}

/// Without the broker, API servers hear the heartbeats over HTTP. These are checked like those on the bus.
#[test]
#[ignore = "a variation of another test: tests/run --all"]
fn an_api_server_with_a_key_starts_and_serves_without_the_broker() {
    let (broker, folder) = (Broker::start(), Scratch::new());
    let file = folder.join("key");
    write_keys(&file, &[&new_key()]);
    let mut cluster = Cluster::empty(&broker.url());
    for number in 0..2 {
        let root = cluster.root(number);
        cluster.add_data_in(&root, &option(&file));
    }
    let catalog = ["--catalog".to_owned(), cluster.catalog()];
    cluster.add_api_with(&[catalog.as_slice(), option(&file).as_slice()].concat());
    cluster.wait_until_ready();
    cluster.apis[0].put("/objects/a", b"before").expect(200);
    broker.kill();
    cluster.apis[0].stop();
    cluster.apis[0].start_again();
    cluster.wait_until_ready();
    // Longer than the expiry.
    thread::sleep(Duration::from_secs(12));
    assert_eq!(cluster.apis[0].get("/objects/a").expect(200).body, b"before");
    cluster.apis[0].put("/objects/b", b"during").expect(200);
    broker.start_again();
    thread::sleep(Duration::from_secs(12));
    cluster.wait_until_ready();
    assert_eq!(cluster.apis[0].get("/cluster").expect(200).json()["strangers"]["messages"], 0);
}

/// The whole life of a key: a cluster without one gets it, and later another one, while clients read and write.
#[test]
#[ignore = "needs RabbitMQ"]
fn a_running_cluster_gets_a_key_and_changes_it_without_losing_anything() {
    let folder = Scratch::new();
    let file = folder.join("keys");
    let (first, second) = (new_key(), new_key());
    let mut cluster = Cluster::empty(&Broker::shared().vhost());
    (0..3).for_each(|_| cluster.add_data());
    let catalog = ["--catalog".to_owned(), cluster.catalog()];
    (0..2).for_each(|_| cluster.add_api_with(&catalog));
    cluster.wait_until_ready();
    let load = Load::start(&Plan { clients: 3, ..Plan::mixed(&cluster) });
    for (mode, keys) in [
        ("offer", vec![&first]),
        ("require", vec![&first]),
        ("require", vec![&first, &second]),
        ("require", vec![&second, &first]),
        ("require", vec![&second]),
    ] {
        write_keys(&file, &keys);
        for number in 0..5 {
            let server = if number < 3 { &mut cluster.datas[number] } else { &mut cluster.apis[number - 3] };
            server.stop();
            server.set_option("--cluster-key", &file.display().to_string());
            server.set_option("--cluster-key-mode", mode);
            server.start_again();
            cluster.wait_until_ready();
        }
    }
    thread::sleep(Duration::from_secs(1));
    let records = load.stop_after(31);
    // While an API server restarts, its clients cannot connect, or are told to try again. Everything else must succeed.
    let failed: Vec<String> = records
        .failed()
        .into_iter()
        .filter(|record| !is_of_a_start(&record.outcome))
        .map(ToString::to_string)
        .collect();
    assert!(failed.is_empty(), "{} requests failed:\n{}", failed.len(), failed.join("\n"));
    let puts = records.of(Kind::Put);
    let stored: Vec<_> = puts.0.iter().filter(|put| put.outcome == Outcome::Good).collect();
    println!("{} of {} objects were stored while 25 servers restarted", stored.len(), puts.0.len());
    assert!(stored.len() > 30, "only {} objects were stored", stored.len());
    for put in stored {
        let got = http::get(cluster.apis[0].address, &format!("/objects/{}", put.name)).expect(200).body;
        assert!(got == body_of(&put.name, put.size_bytes), "{} is not what was put", put.name);
    }
    let refused = http::get(cluster.datas[0].address, "/objects/x");
    assert_eq!(refused.status(), 401);
}
