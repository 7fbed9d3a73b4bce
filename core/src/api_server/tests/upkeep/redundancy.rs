//! Copies on machines and disks, what the cluster survives, and servers that leave.

use alloc::format;
use alloc::vec::Vec;
use core::time::Duration;

use super::cluster::{Cluster, upkeep};
use super::stories::MINUTE;
use crate::api_server::messages::ApiInput;
use crate::api_server::tests::bench::address;
use crate::api_server::upkeep::report::Tally;
use crate::api_server::verdict::{Cause, Observed};
use crate::catalog::interface::{BlobRequest, Request};
use crate::cluster::config::UpkeepConfig;
use crate::http::refusal::Refusal;
use crate::redundancy::placement::hardware::Hardware;

const SECOND: Duration = Duration::from_secs(1);

/// Data servers on these machines, each with a disk of its own. Copies are counted again only for a reason.
fn on(machines: &[&str]) -> Cluster {
    let rare = UpkeepConfig { audit_every: 100 * MINUTE, garbage_age: 100 * MINUTE, ..upkeep() };
    let mut cluster = Cluster::of(1, u8::try_from(machines.len()).unwrap(), 3, &rare);
    for (number, machine) in (1..).zip(machines) {
        let hardware = Hardware::new(machine.parse().unwrap(), format!("disk-{number}").parse().ok());
        cluster.hardware.insert(address(number), hardware);
    }
    cluster
}

/// How many disks and machines may be lost.
fn survives(cluster: &Cluster) -> Option<(usize, usize)> {
    cluster.apis[0].survival(cluster.now).map(|survival| (survival.disks, survival.machines))
}

fn tally(cluster: &Cluster) -> Tally {
    cluster.apis[0].upkeep().unwrap().audited.unwrap().tally
}

fn shortfall(cluster: &Cluster) -> Option<(usize, usize)> {
    cluster.apis[0].shortfall(cluster.now).map(|shortfall| (shortfall.copies, shortfall.usual))
}

#[test]
fn a_lost_copy_is_replaced_on_a_machine_without_one() {
    let mut cluster = on(&["a", "b", "c", "a", "b", "c"]);
    let blobs: Vec<_> = (0..10).map(|number| cluster.put(&format!("o{number}"), &[1, 2, 3])).collect();
    cluster.pass(20 * SECOND);
    cluster.stops(3);
    cluster.pass(3 * MINUTE);
    assert!(blobs.iter().all(|blob| cluster.holders(*blob) == [1, 2, 3, 6].map(address)));
    assert_eq!(cluster.apis[0].upkeep().unwrap().counters.copies_made, 10, "none was made in the wrong place first");
}

#[test]
fn the_surplus_copy_is_one_that_shares_its_machine() {
    let mut cluster = on(&["a", "a", "b", "c"]);
    let blobs: Vec<_> = (0..10).map(|number| cluster.put(&format!("o{number}"), &[1, 2, 3, 4])).collect();
    cluster.pass(MINUTE);
    assert!(blobs.iter().all(|blob| cluster.holders(*blob)[1..] == [3, 4].map(address)));
    assert_eq!(cluster.apis[0].upkeep().unwrap().counters.copies_made, 0);
}

#[test]
fn copies_on_one_machine_move_apart_when_there_is_another_one() {
    let mut cluster = on(&["a", "a", "a", "b"]);
    let blobs: Vec<_> = (0..10).map(|number| cluster.put(&format!("o{number}"), &[1, 2, 3])).collect();
    cluster.stops(4);
    cluster.pass(SECOND);
    assert_eq!(survives(&cluster), None, "nothing is counted yet");
    cluster.pass(20 * SECOND);
    assert_eq!(survives(&cluster), Some((2, 0)));
    cluster.starts(4);
    cluster.pass(MINUTE);
    assert!(blobs.iter().all(|blob| cluster.holders(*blob)[2..] == [address(4)]));
    assert_eq!(survives(&cluster), Some((2, 1)));
    assert_eq!(cluster.apis[0].upkeep().unwrap().counters.copies_made, 10);
}

#[test]
fn no_copy_moves_to_the_last_server_of_the_earlier_release() {
    let mut cluster = on(&["a", "a", "a", "a"]);
    cluster.hardware.remove(&address(4));
    let blob = cluster.put("o", &[1, 2, 3]);
    cluster.pass(2 * MINUTE);
    assert_eq!(cluster.holders(blob), [1, 2, 3].map(address));
    assert_eq!(survives(&cluster).map(|(_, machines)| machines), Some(0));
}

#[test]
fn copies_move_to_another_machine_although_its_first_server_hangs() {
    let mut cluster = on(&["a", "a", "a", "b", "b"]);
    cluster.hung.insert(address(4));
    [4, 5].into_iter().for_each(|number| cluster.stops(number));
    let blob = cluster.put("o", &[1, 2, 3]);
    cluster.pass(20 * SECOND);
    cluster.starts(4);
    cluster.pass(2 * MINUTE);
    cluster.starts(5);
    cluster.pass(3 * MINUTE);
    assert!(cluster.holders(blob).contains(&address(5)));
}

#[test]
fn a_server_that_has_gone_since_the_count_is_not_counted_on() {
    let mut cluster = on(&["a", "b", "c", "d"]);
    cluster.put("o", &[1, 2, 3]);
    cluster.pass(20 * SECOND);
    assert_eq!(survives(&cluster), Some((2, 2)));
    cluster.stops(3);
    cluster.pass(11 * SECOND);
    assert_eq!((tally(&cluster).short, survives(&cluster)), (0, Some((1, 1))));
}

#[test]
fn the_last_of_three_servers_takes_no_writes_until_the_lost_ones_are_forgotten() {
    let mut cluster = on(&["a", "b", "c"]);
    cluster.put("o", &[1, 2, 3]);
    cluster.pass(20 * SECOND);
    assert_eq!(shortfall(&cluster), None);
    let refusal = |cluster: &Cluster| cluster.apis[0].unready_reason(cluster.now);
    let too_few = Some(Refusal::TooFewDataServers { known: 1, needed: 2 });
    cluster.stops(2);
    cluster.pass(20 * SECOND);
    assert_eq!((shortfall(&cluster), refusal(&cluster)), (Some((2, 3)), None));
    cluster.stops(3);
    cluster.pass(20 * SECOND);
    assert_eq!((&refusal(&cluster), tally(&cluster).short, survives(&cluster)), (&too_few, 1, Some((0, 0))));
    // An API server that has never heard them waits until it is told of them.
    cluster.restart_with(cluster.catalog.clone());
    cluster.apis[0].await_peers();
    cluster.pass(20 * SECOND);
    assert_eq!((&refusal(&cluster), cluster.apis[0].missing_servers().len()), (&too_few, 2));
    cluster.apis[0].note_peers([1, 2, 3].map(address).into());
    assert_eq!(refusal(&cluster), too_few);
    for number in [1, 2, 3] {
        cluster.feed(0, ApiInput::Forget { server: address(number) });
    }
    cluster.pass(20 * SECOND);
    assert_eq!((shortfall(&cluster), tally(&cluster).short, cluster.apis[0].missing_servers().len()), (None, 0, 0));
    assert_eq!(cluster.kept()[0].holders, [address(1)], "a live server is not forgotten");
    assert_eq!(refusal(&cluster), None);
}

#[test]
fn one_of_two_servers_takes_writes() {
    let mut cluster = on(&["a", "b"]);
    cluster.pass(20 * SECOND);
    cluster.stops(2);
    cluster.pass(20 * SECOND);
    assert_eq!((shortfall(&cluster), cluster.apis[0].unready_reason(cluster.now)), (Some((1, 2)), None));
}

#[test]
fn the_copies_of_a_forgotten_server_are_replaced_at_once_and_it_may_come_back() {
    let mut cluster = on(&["a", "b", "c", "d"]);
    let shared = cluster.put("shared", &[1, 2, 3]);
    cluster.pass(20 * SECOND);
    let alone = cluster.put("alone", &[3]);
    cluster.stops(3);
    cluster.pass(15 * SECOND);
    cluster.feed(0, ApiInput::Forget { server: address(3) });
    cluster.pass(5 * SECOND);
    let listed: Vec<_> = cluster.kept().into_iter().map(|held| (held.record.blob, held.holders)).collect();
    assert_eq!(listed, [(shared, [1, 2, 4].map(address).into()), (alone, [address(3)].into())]);
    cluster.starts(3);
    cluster.pass(MINUTE);
    assert!(!cluster.apis[0].membership().is_forgotten(&address(3)));
    assert_eq!(cluster.holders(alone).len(), 3);
}

#[test]
fn a_copy_that_was_on_its_way_during_the_count_is_not_missing_for_hours() {
    let mut cluster = on(&["a", "b", "c"]);
    let blob = cluster.put("o", &[1, 2, 3]);
    // The repair finds the blob claimed, and makes no copy that would start a new count.
    let claim = Request::Blob(BlobRequest::ClaimRepair { blob, by: blob.uploader(), lasting: 100 * MINUTE });
    cluster.catalog.execute(cluster.wall(), &claim);
    cluster.disks.get_mut(&address(3)).unwrap().remove(&blob);
    cluster.pass(11 * SECOND);
    assert_eq!((tally(&cluster).short, survives(&cluster)), (1, Some((1, 1))));
    cluster.disks.get_mut(&address(3)).unwrap().insert(blob, cluster.now);
    cluster.pass(3 * SECOND);
    let whole = Tally { blobs: 1, by_copies: [(3, 1)].into(), ..Tally::default() };
    assert_eq!((tally(&cluster), survives(&cluster)), (whole, Some((2, 2))));
}

#[test]
fn a_server_that_did_not_answer_the_count_is_counted_when_it_works_again() {
    let mut cluster = on(&["a", "b", "c"]);
    cluster.put("o", &[1, 2, 3]);
    cluster.pass(9 * SECOND);
    cluster.hung.insert(address(3));
    cluster.pass(3 * SECOND);
    assert_eq!(tally(&cluster).short, 1);
    cluster.hung.clear();
    cluster.pass(30 * SECOND);
    assert_eq!(tally(&cluster).short, 0);
}

#[test]
fn the_backlog_of_a_drain_includes_what_the_queue_has_no_room_for() {
    // Each copy takes a second, and the queue has 20 places.
    let slow = UpkeepConfig { repair_bytes_per_second: 1000, page: 40, max_waiting: 40, ..upkeep() };
    let mut cluster = Cluster::of(1, 4, 3, &slow);
    (0..100).for_each(|number| _ = cluster.put(&format!("o{number}"), &[1, 2, 3]));
    cluster.pass(20 * SECOND);
    cluster.drained.insert(address(3));
    cluster.pass(30 * SECOND);
    let (left, backlog) = (cluster.disks[&address(3)].len() as u64, cluster.apis[0].backlog().unwrap());
    assert!(left > 50 && backlog.blobs.abs_diff(left) < 10, "{left} are left: {backlog:?}");
    assert!(backlog.time.unwrap().as_secs().abs_diff(left) < 20, "{left} are left: {backlog:?}");
}

#[test]
fn a_disk_that_is_forgotten_before_the_first_count_is_in_the_verdict_until_its_copies_are_made() {
    let is_repairing = |cluster: &Cluster| {
        cluster.apis[0].verdict(cluster.now, &Observed::default()).iter().any(|found| found.cause == Cause::Repairing)
    };
    let mut cluster = on(&["a", "b", "c", "d"]);
    cluster.put("o", &[1, 2, 3]);
    cluster.stops(3);
    cluster.pass(SECOND);
    assert!(!is_repairing(&cluster));
    cluster.feed(0, ApiInput::Forget { server: address(3) });
    cluster.pass(SECOND);
    assert!(is_repairing(&cluster));
    cluster.pass(MINUTE);
    assert!(!is_repairing(&cluster) && cluster.kept()[0].holders.contains(&address(4)));
}

#[test]
fn a_lost_disk_is_reported_until_the_copies_are_counted_again() {
    let is_repairing = |cluster: &Cluster| {
        let findings = cluster.apis[0].verdict(cluster.now, &Observed::default());
        findings.iter().any(|finding| finding.cause == Cause::Repairing)
    };
    let mut cluster = on(&["a", "b", "c", "d"]);
    cluster.put("o", &[1, 2, 3]);
    cluster.pass(20 * SECOND);
    cluster.stops(3);
    cluster.pass(12 * SECOND);
    cluster.feed(0, ApiInput::Forget { server: address(3) });
    cluster.pass(Duration::from_millis(1500));
    assert!(is_repairing(&cluster));
    cluster.pass(MINUTE);
    assert!(!is_repairing(&cluster));
}
