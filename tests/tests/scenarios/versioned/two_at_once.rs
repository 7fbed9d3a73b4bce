//! Two of six data servers are killed at the same moment, under load. Some objects have copies on both. Nothing
//! acknowledged is lost once either server is back. Until then, objects whose two copies are on exactly these servers
//! give a 503, and all others work.

use std::thread;
use std::time::Duration;

use lode_tests::base::process::Signal;
use lode_tests::http;
use lode_tests::peers::broker::Broker;
use lode_tests::workload::load::{Kind, Load, Outcome, Plan, Record, body_of};

const VICTIMS: [usize; 2] = [1, 4];

#[test]
#[ignore = "a variation of another test: tests/run --all"]
fn nothing_acknowledged_is_lost_when_the_first_of_two_comes_back() {
    kill_two_and_restart(VICTIMS[0]);
}

#[test]
#[ignore = "a variation of another test: tests/run --all"]
fn nothing_acknowledged_is_lost_when_the_second_of_two_comes_back() {
    kill_two_and_restart(VICTIMS[1]);
}

fn kill_two_and_restart(survivor: usize) {
    let mut cluster = super::cluster(&Broker::shared().vhost(), None, 6);
    let load = Load::start(&Plan::mixed(&cluster));
    thread::sleep(Duration::from_secs(5));
    let killed_at = load.elapsed();
    // Send both signals first. Waiting for the first process to end would give the second one more time.
    VICTIMS.iter().for_each(|victim| cluster.datas[*victim].process().signal(Signal::KILL));
    VICTIMS.iter().for_each(|victim| cluster.datas[*victim].kill());
    let dead_at = load.elapsed();
    thread::sleep(Duration::from_secs(12));
    cluster.datas[survivor].start_again();
    thread::sleep(Duration::from_secs(3));
    let records = load.stop_after(101);
    cluster.wait_until_ready();
    let failed = records.failed();
    println!("{} requests, {} failed", records.0.len(), failed.len());
    failed.iter().for_each(|record| assert_honest(record, killed_at, dead_at));
    let acknowledged: Vec<Record> =
        records.of(Kind::Put).0.into_iter().filter(|record| record.outcome == Outcome::Good).collect();
    assert!(acknowledged.len() > 100, "only {} PUTs were acknowledged", acknowledged.len());
    for (turn, put) in acknowledged.iter().enumerate() {
        let api = cluster.apis[turn % 2].address;
        let got = http::get(api, &format!("/objects/{}", put.name)).expect(200).body;
        assert!(got == body_of(&put.name, put.size_bytes), "{} is not what was put", put.name);
    }
    println!("{} acknowledged objects were read again", acknowledged.len());
}

/// Checks that a failure is a 503 with a message, or a visibly truncated body if the servers were killed during the
/// transfer. A 404, any other status or wrong data is not acceptable. The servers died between the two times.
#[track_caller]
fn assert_honest(record: &Record, killed_at: Duration, dead_at: Duration) {
    assert!(record.began + record.took >= killed_at, "it failed before anything was wrong: {record}");
    match &record.outcome {
        Outcome::Refused(503, body) => {
            let error: serde_json::Value = serde_json::from_str(body).unwrap_or_default();
            let sentence = error["error"]["message"].as_str().unwrap_or_default();
            assert!(sentence.len() > 10, "503 without a sentence: {record}");
        }
        Outcome::Broken(why) => assert!(why.starts_with("cut short") && record.began <= dead_at, "{record}"),
        Outcome::Good | Outcome::Refused(..) | Outcome::WrongBytes => panic!("{record}"),
    }
}
