//! One of six data servers fails under load.

use std::net::SocketAddr;
use std::thread;
use std::time::Duration;

use lode_tests::broker::Broker;
use lode_tests::cluster::Cluster;
use lode_tests::load::{Kind, Load, Outcome, Plan, Record};
use lode_tests::wait;

const VICTIM: usize = 2;

#[test]
fn after_a_kill_no_put_fails_and_only_gets_of_what_it_alone_held() {
    let mut cluster = Cluster::start(&Broker::shared().vhost(), 2, 6);
    let load = Load::start(&Plan::mixed(&cluster));
    thread::sleep(Duration::from_secs(4));
    let killed_at = load.elapsed();
    cluster.datas[VICTIM].kill();
    thread::sleep(Duration::from_secs(14));
    let records = load.stop_after(100);
    records.of(Kind::Put).assert_no_failure(100);
    let failed = records.failed();
    assert!(!failed.is_empty(), "no GET failed, so the dead server held nothing: the test has shown nothing");
    println!("{} of {} requests failed, all of them GETs", failed.len(), records.0.len());

    let dead = cluster.datas[VICTIM].address;
    for api in &cluster.apis {
        assert_eq!(api.get("/cluster").expect(200).json()["gone"][0]["address"], dead.to_string());
        wait::until_true(Duration::from_secs(10), "the log tells of it", || {
            api.log().contains("a data server is gone")
        });
    }
    cluster.datas[VICTIM].start_again();
    cluster.wait_until_ready();
    for record in &failed {
        assert_excused(record, killed_at);
        assert_eq!(holders(&cluster, &record.name), [dead.to_string()], "{record}");
        let body = lode_tests::load::body_of(&record.name, record.size_bytes);
        let got = cluster.apis[0].get(&format!("/objects/{}", record.name)).expect(200).body;
        assert!(got == body, "{} is not what was put", record.name);
    }
}

/// Checks that a failure is excusable: a 503 with a message while the server was still believed to be alive, a 404 only
/// after it was forgotten, or a visibly truncated body if the server was killed during the transfer.
#[track_caller]
fn assert_excused(record: &Record, killed_at: Duration) {
    let ended = record.began + record.took;
    assert!(ended > killed_at, "it failed before anything was wrong: {record}");
    match &record.outcome {
        Outcome::Refused(503, body) => {
            let error: serde_json::Value = serde_json::from_str(body).unwrap_or_default();
            let sentence = error["error"]["message"].as_str().unwrap_or_default();
            assert!(sentence.len() > 10, "503 without a sentence: {record}");
        }
        // The last heartbeat may have been sent up to 5 s before the kill, and the expiry is 10 s.
        Outcome::Refused(404, _) => assert!(ended > killed_at + Duration::from_secs(4), "not there, already? {record}"),
        Outcome::Broken(why) => assert!(why.starts_with("cut short") && record.began <= killed_at, "{record}"),
        Outcome::Good | Outcome::Refused(..) | Outcome::WrongBytes => panic!("{record}"),
    }
}

fn holders(cluster: &Cluster, name: &str) -> Vec<String> {
    let found = cluster.apis[0].get(&format!("/locate/{name}?all=1")).expect(200).json();
    let address = |holder: &serde_json::Value| holder["address"].as_str().unwrap_or_default().to_owned();
    found.as_array().expect("an array of holders").iter().map(address).collect()
}

/// A hanging server is worse than a dead one, because connections to it are not refused. It may cost a timeout at
/// first, but not one for every request.
#[test]
fn a_hanging_server_is_avoided_after_its_first_failure() {
    let mut cluster = Cluster::start(&Broker::shared().vhost(), 2, 6);
    let slow = Duration::from_secs(2);
    let load = Load::start(&Plan { gets_per_put: 0, ..Plan::mixed(&cluster) });
    thread::sleep(Duration::from_secs(2));
    let paused_at = load.elapsed();
    cluster.datas[VICTIM].process().pause();
    thread::sleep(Duration::from_secs(20));
    let records = load.stop_after(100);
    cluster.datas[VICTIM].process().resume();
    records.assert_no_failure(100);
    let slow: Vec<&Record> = records.0.iter().filter(|record| record.took > slow).collect();
    let clients: Vec<SocketAddr> = slow.iter().map(|record| record.api).collect();
    // When the server hung, each of the six clients may have had one request to it in progress through each of the two
    // API servers.
    assert!(slow.len() <= 12, "{} slow requests, through {clients:?}", slow.len());
    assert!(slow.iter().all(|record| record.began + record.took > paused_at), "slow before it was paused");
    println!("{} of {} PUTs took more than 2 s", slow.len(), records.0.len());
}
