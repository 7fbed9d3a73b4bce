//! One of six data servers fails under load.

use std::ops::Range;
use std::time::Duration;

use lode_tests::base::wait;
use lode_tests::cluster::{Cluster, expired};
use lode_tests::peers::broker::Broker;
use lode_tests::workload::load::{Kind, Load, Outcome, Plan, Record};

const VICTIM: usize = 2;

#[test]
#[ignore = "needs RabbitMQ"]
fn after_a_kill_no_put_fails_and_only_gets_of_what_it_alone_held() {
    let mut cluster = Cluster::start(&Broker::shared().vhost(), 2, 6);
    let load = Load::start(&Plan::mixed(&cluster));
    load.wait_for(100);
    let dead = cluster.datas[VICTIM].address;
    let killed_at = load.elapsed();
    cluster.datas[VICTIM].kill();
    let (dead_at, mut believed_at) = (load.elapsed(), killed_at);
    let silence = wait::until(wait::LIMIT, "an API server forgets it", || {
        let now = load.elapsed();
        let silence = cluster.apis.iter().find_map(|api| expired(api.address, dead));
        believed_at = if silence.is_none() { now } else { believed_at };
        silence
    });
    assert!(silence >= Duration::from_secs(10), "it is forgotten after a silence of {silence:?}");
    cluster.wait_until_expired(&[VICTIM]);
    load.wait_for(100);
    let records = load.stop();
    records.of(Kind::Put).assert_no_failure(100);
    let failed = records.failed();
    println!("{} of {} requests failed, all of them GETs", failed.len(), records.0.len());
    // The load reads only a few of its objects again, and may have missed all that the dead server holds.
    let stored = records.of(Kind::Put);
    let is_missing = |record: &&Record| cluster.apis[0].get(&format!("/objects/{}", record.name)).status() != 200;
    let missing: Vec<_> = stored.0.iter().filter(is_missing).collect();
    assert!(!missing.is_empty(), "no GET failed, so the dead server held nothing: the test has shown nothing");

    for api in &cluster.apis {
        assert_eq!(api.get("/cluster").expect(200).json()["gone"][0]["address"], dead.to_string());
        wait::until_true(wait::LIMIT, "the log tells of it", || api.log().contains("a data server is gone"));
        let log = api.log();
        let since_failure = log.split_once("disk_unreachable").map_or("", |(_, rest)| rest);
        assert!(!since_failure.contains("healthy again"), "{log}");
    }
    cluster.datas[VICTIM].start_again();
    cluster.wait_until_ready();
    for record in &failed {
        assert_excused(record, killed_at..dead_at, believed_at);
    }
    for record in failed.into_iter().chain(missing) {
        assert_eq!(holders(&cluster, &record.name), [dead.to_string()], "{record}");
        let body = lode_tests::workload::load::body_of(&record.name, record.size_bytes);
        let got = cluster.apis[0].get(&format!("/objects/{}", record.name)).expect(200).body;
        assert!(got == body, "{} is not what was put", record.name);
    }
}

/// Checks that a failure is excusable: a 503 with a message while the server was still believed to be alive, a 404 only
/// after it was forgotten, or a visibly truncated body if the server was killed during the transfer. At
/// `believed_at`, all API servers still took it for alive.
#[track_caller]
fn assert_excused(record: &Record, kill: Range<Duration>, believed_at: Duration) {
    let ended = record.began + record.took;
    assert!(ended > kill.start, "it failed before anything was wrong: {record}");
    match &record.outcome {
        Outcome::Refused(503, body) => {
            let error: serde_json::Value = serde_json::from_str(body).unwrap_or_default();
            let sentence = error["error"]["message"].as_str().unwrap_or_default();
            assert!(sentence.len() > 10, "503 without a sentence: {record}");
        }
        Outcome::Refused(404, _) => assert!(ended > believed_at, "not there, already? {record}"),
        Outcome::Broken(why) => assert!(why.starts_with("cut short") && record.began <= kill.end, "{record}"),
        Outcome::Good | Outcome::Refused(..) | Outcome::WrongBytes => panic!("{record}"),
    }
}

fn holders(cluster: &Cluster, name: &str) -> Vec<String> {
    let found = cluster.apis[0].get(&format!("/locate/{name}?all=1")).expect(200).json();
    let address = |holder: &serde_json::Value| holder["address"].as_str().unwrap_or_default().to_owned();
    found.as_array().expect("an array of holders").iter().map(address).collect()
}

/// A hanging server is worse than a dead one, because connections to it are not refused. It may get the requests of the
/// first moment, but not its share of all.
#[test]
#[ignore = "needs RabbitMQ"]
fn a_hanging_server_is_avoided_after_its_first_failure() {
    const PUTS: usize = 600;
    let mut cluster = Cluster::empty(&Broker::shared().vhost());
    (0..6).for_each(|_| cluster.add_data());
    // An expiry would also end its work, so none comes.
    (0..2).for_each(|_| cluster.add_api_with(&["--catalog", "none", "--expiry", "1h"].map(str::to_owned)));
    cluster.wait_until_ready();
    let load = Load::start(&Plan { gets_per_put: 0, ..Plan::mixed(&cluster) });
    load.wait_for(100);
    let victim = cluster.datas[VICTIM].address;
    cluster.datas[VICTIM].process().pause();
    load.wait_for(PUTS);
    let records = load.stop();
    let unanswered = cluster.datas[VICTIM].process().unread_connections(victim);
    cluster.datas[VICTIM].process().resume();
    records.assert_no_failure(PUTS);
    // Its share is 100. Each of the six clients may have met it through each API server, and these probe it.
    assert!((1..=40).contains(&unanswered), "it got {unanswered} requests while it hung");
    println!("{unanswered} requests went to the server that hung");
}
