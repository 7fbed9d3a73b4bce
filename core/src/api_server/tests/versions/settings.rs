//! The settings of redundancy: when a server learns them, and which changes it allows.

use alloc::format;
use alloc::string::ToString as _;
use core::time::Duration;

use super::super::bench::of_ours;
use super::cluster::Cluster;
use crate::api_server::messages::ApiInput;
use crate::api_server::messages::versions::VersionOperation;
use crate::base::id::Incarnation;
use crate::catalog::interface::{Answer, BucketRequest, Request, TaskAnswer};
use crate::catalog::redundancy_change::{Change, ChangeRefusal};
use crate::catalog::upkeep::LeaseAnswer;
use crate::cluster::bus::BusEvent;
use crate::redundancy::erasure::Settings;
use crate::redundancy::placement::hardware::Hardware;

/// Without a bucket it is for the cluster.
fn change(bucket: &str, to: &str) -> Change {
    Change::new(bucket.parse().ok(), to.parse().ok())
}

fn copies_of_put(cluster: &mut Cluster, key: &str) -> usize {
    let checksum = cluster.put(key, &[]);
    cluster.stored.values().filter(|stored| **stored == checksum).count()
}

#[test]
fn the_first_write_follows_the_setting_and_no_write_asks_for_it() {
    let mut cluster = Cluster::of(0);
    cluster.catalog.execute(cluster.clock, &change("", "5").storing_request());
    cluster.restart(6);
    cluster.asked.clear();
    assert_eq!(copies_of_put(&mut cluster, "a"), 5);
    assert!(!cluster.asked.contains(&Request::Bucket(BucketRequest::Redundancy)));
}

#[test]
fn a_change_holds_at_once_on_its_server_and_within_seconds_on_others() {
    let mut cluster = Cluster::kept_up(6);
    cluster.request(VersionOperation::ask_catalog(change("objects", "2+3").storing_request()));
    assert_eq!(copies_of_put(&mut cluster, "a"), 4);
    cluster.catalog.execute(cluster.clock, &change("objects", "inherit").storing_request());
    cluster.pass(Duration::from_secs(5));
    assert_eq!(copies_of_put(&mut cluster, "b"), 3);
}

#[test]
fn a_change_needs_its_disks_and_a_weaker_one_a_confirmation() {
    let mut cluster = Cluster::kept_up(6);
    for number in 1..=6 {
        let hardware = Hardware::new(format!("m{}", number % 3).parse().unwrap(), format!("d{number}").parse().ok());
        let mut heartbeat = of_ours(number).to_message();
        hardware.tell(&mut heartbeat);
        cluster.bench.feed(ApiInput::Bus(BusEvent::Heartbeat(heartbeat.into())));
    }
    let mut settings = Settings::default();
    settings.note(&"vault".parse().unwrap(), Settings::OF_BUCKET, "4");
    for (bucket, to, refusal) in [
        ("", "2+4", ""),
        ("", "inherit", ""),
        (
            "",
            "4+2",
            "the store would tolerate fewer failed machines with erasure coding 4+2: 1, instead of 2 with 3 copies",
        ),
        ("photos", "1", "the store would tolerate fewer failed disks with 1 copy: 0, instead of 2 with 3 copies"),
        (
            "vault",
            "inherit",
            "the store would tolerate fewer failed disks with 3 copies: 2, instead of 3 with 4 copies",
        ),
        ("", "4+3", "7 disks are needed for erasure coding 4+3, and the store has 6 in service"),
        ("lode.uploads", "4", &ChangeRefusal::HiddenBucket.to_string()),
    ] {
        let check =
            |is_confirmed| cluster.bench.server.check_change(&settings, &Change { is_confirmed, ..change(bucket, to) });
        assert_eq!(check(false).err().map(|refusal| refusal.to_string()).unwrap_or_default(), refusal);
        assert_eq!(check(true).is_ok(), refusal.is_empty() || refusal.contains("tolerate fewer"), "{to}");
    }
}

#[test]
fn one_change_is_made_at_a_time() {
    let mut cluster = Cluster::of(0);
    let [[first, release], [second, _]] =
        [1, 2].map(|by| Change::lease_requests(Incarnation::new(by), Duration::from_secs(9)));
    let granted = Answer::Task(TaskAnswer::Lease(LeaseAnswer::Proceed));
    let answers = [&first, &second, &release, &second].map(|request| cluster.catalog.execute(cluster.clock, request));
    assert_eq!(answers.map(|answer| answer == granted), [true, false, false, true]);
}

#[test]
fn a_full_disk_that_the_code_needs_is_reported() {
    for (servers, expected) in [(6, Some(true)), (7, None)] {
        let mut cluster = Cluster::kept_up(servers);
        cluster.request(VersionOperation::ask_catalog(change("", "4+2").storing_request()));
        let mut full = of_ours(1);
        full.details.as_mut().unwrap().accepts_writes = false;
        cluster.bench.feed(ApiInput::Bus(BusEvent::Heartbeat(full.to_message().into())));
        let warning = cluster.bench.server.shard_shortfall(cluster.bench.now);
        assert_eq!(warning.map(|warning| warning.to_string().ends_with("are stored as copies")), expected);
    }
}
