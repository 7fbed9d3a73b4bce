//! The order of the upkeep's work: what comes first, what must not be delayed, and what is repeated.

use alloc::vec::Vec;
use core::time::Duration;

use super::cluster::{Cluster, upkeep};
use crate::api_server::tests::bench::address;
use crate::api_server::upkeep::report::SetAside;
use crate::api_server::verdict::Observed;
use crate::cluster::config::UpkeepConfig;
use crate::cluster::membership::Trust;
use crate::object::BlobId;

const MINUTE: Duration = Duration::from_secs(60);
const SECOND: Duration = Duration::from_secs(1);

fn keys(count: usize) -> impl Iterator<Item = alloc::string::String> {
    (0..count).map(|number| alloc::format!("o{number:03}"))
}

fn with(servers: u8, copies: usize, upkeep: &UpkeepConfig) -> Cluster {
    let mut cluster = Cluster::of(1, servers, copies, upkeep);
    cluster.pass(SECOND);
    cluster
}

/// Returns the number of copies on working servers.
fn sound(cluster: &Cluster, blob: BlobId) -> usize {
    cluster.holders(blob).iter().filter(|server| !cluster.hung.contains(server)).count()
}

#[test]
fn copies_on_sick_servers_are_made_anew_one_server_after_the_other() {
    let mut cluster = with(6, 3, &upkeep());
    let blobs: Vec<_> = keys(10).map(|key| cluster.put(&key, &[1, 2, 3])).collect();
    cluster.pass(20 * SECOND);
    for number in [2, 3] {
        cluster.hung.insert(address(number));
        cluster.is_sick(number, true);
    }
    cluster.pass(55 * SECOND);
    assert!(blobs.iter().all(|blob| sound(&cluster, *blob) == 1), "nothing is made anew before they are given up");
    cluster.pass(3 * MINUTE);
    assert!(blobs.iter().all(|blob| sound(&cluster, *blob) == 3));
    // When the servers recover, their copies count again, and superfluous ones are removed.
    for number in [2, 3] {
        cluster.hung.remove(&address(number));
        cluster.is_sick(number, false);
    }
    cluster.pass(3 * MINUTE);
    assert!(blobs.iter().all(|blob| cluster.holders(*blob).len() == 3));
}

/// Otherwise a server that has finished all its work would seem to stall and would no longer be trusted.
#[test]
fn whatever_the_upkeep_wants_done_is_over_when_it_has_ended() {
    let mut cluster = with(4, 3, &upkeep());
    keys(9).for_each(|key| _ = cluster.put(&key, &[1, 2, 3, 4]));
    keys(9).for_each(|key| _ = cluster.put(&key, &[2, 3]));
    cluster.upload(&[1, 4]);
    cluster.pass(5 * MINUTE);
    let counters = cluster.apis[0].upkeep().unwrap().counters;
    assert!(counters.copies_made > 0 && counters.copies_retired + counters.garbage_removed > 0, "{counters:?}");
    let (server, now) = (&cluster.apis[0], cluster.now);
    assert!((1..=4).all(|number| server.membership().trust(now, &address(number)) == Trust::Healthy));
    assert_eq!(server.membership().next_probe(), None);
}

/// The server is sick, but its disk still responds.
#[test]
fn the_last_copy_is_saved_from_a_sick_server() {
    let mut cluster = with(4, 3, &upkeep());
    let blob = cluster.put("a", &[1]);
    cluster.is_sick(1, true);
    cluster.pass(3 * MINUTE);
    let elsewhere = cluster.holders(blob).into_iter().filter(|server| *server != address(1));
    assert_eq!(elsewhere.count(), 3);
}

/// Copies keep failing after their PUT was answered, and each failure requires a check of the blob.
#[test]
fn checks_of_single_blobs_do_not_keep_a_dead_server_from_being_replaced() {
    let mut cluster = with(5, 3, &upkeep());
    let blobs: Vec<_> = keys(50).map(|key| cluster.put(&key, &[1, 2, 3])).collect();
    let late = cluster.put("late", &[1, 2, 4]);
    cluster.pass(20 * SECOND);
    cluster.stops(3);
    for _ in 0..3 * 60 * 15 {
        cluster.apis[0].upkeep.as_mut().unwrap().look_at_blob(late);
        cluster.pass(SECOND / 15);
    }
    let repaired = blobs.iter().filter(|blob| cluster.holders(**blob).len() == 4).count();
    assert_eq!(repaired, 50);
}

#[test]
fn a_copy_that_failed_leaves_its_bandwidth_to_others() {
    let mut cluster = with(3, 2, &UpkeepConfig { repair_bytes_per_second: 50 << 20, ..upkeep() });
    // At that bandwidth this copy takes eleven minutes.
    let huge = cluster.put_bytes("huge", &[1], 1 << 35);
    cluster.unreadable.insert(address(1));
    cluster.pass(15 * SECOND);
    assert!(cluster.apis[0].upkeep().unwrap().counters.copies_failed > 0);
    let small: Vec<_> = keys(5).map(|key| cluster.put(&key, &[2])).collect();
    cluster.pass(3 * MINUTE);
    assert!(small.iter().all(|blob| cluster.holders(*blob).len() == 2));
    assert_eq!(cluster.holders(huge).len(), 1);
}

/// Each copy takes ten seconds.
#[test]
fn blobs_on_their_last_copy_are_repaired_first() {
    let slow = UpkeepConfig { repair_bytes_per_second: 100, max_repairs: 1, max_waiting: 40, page: 10, ..upkeep() };
    let mut cluster = with(5, 3, &slow);
    let short: Vec<_> = keys(30).map(|key| cluster.put(&key, &[1, 2])).collect();
    let last: Vec<_> = ["x", "y", "z"].map(|key| cluster.put(key, &[1])).into();
    // The first check takes less than a second. Each blob lacks two copies.
    cluster.pass(90 * SECOND);
    assert!(last.iter().all(|blob| cluster.holders(*blob).len() == 3), "those on their last copy come first");
    let others = short.iter().filter(|blob| cluster.holders(**blob).len() == 3).count();
    assert!(others <= 4, "{others}");
}

#[test]
fn more_than_can_wait_is_repaired_all_the_same() {
    let mut cluster = with(5, 3, &upkeep());
    let blobs: Vec<_> = keys(60).map(|key| cluster.put(&key, &[1, 2])).collect();
    cluster.pass(MINUTE);
    assert!(blobs.iter().all(|blob| cluster.holders(*blob).len() == 3));
}

#[test]
fn a_server_whose_heartbeats_were_lost_is_neither_audited_nor_searched() {
    let rare = UpkeepConfig { audit_every: 100 * MINUTE, garbage_age: 100 * MINUTE, ..upkeep() };
    let mut cluster = with(3, 3, &rare);
    keys(9).for_each(|key| _ = cluster.put(&key, &[1, 2, 3]));
    cluster.pass(MINUTE);
    let audited = cluster.apis[0].upkeep().unwrap().audited.unwrap();
    cluster.is_silent_for(2, 14 * SECOND);
    // A full count follows, because new versions had only two copies meanwhile. But the blobs of the server are not checked
    // separately. That makes three pages of three blobs on three servers.
    let before = cluster.questions;
    cluster.pass(MINUTE);
    assert!(cluster.questions - before <= 9, "{}", cluster.questions - before);
    assert!(cluster.apis[0].upkeep().unwrap().audited.unwrap().at > audited.at);
    cluster.stops(2);
    cluster.pass(14 * SECOND);
    cluster.starts(2);
    let before = cluster.questions;
    cluster.pass(MINUTE);
    assert!(cluster.questions - before > 9, "another process may have another disk");
}

#[test]
fn a_lost_heartbeat_costs_no_count_if_the_others_take_all_copies() {
    let rare = UpkeepConfig { audit_every: 100 * MINUTE, garbage_age: 100 * MINUTE, ..upkeep() };
    let mut cluster = with(4, 3, &rare);
    keys(9).for_each(|key| _ = cluster.put(&key, &[1, 2, 3]));
    cluster.pass(MINUTE);
    let before = cluster.questions;
    cluster.is_silent_for(2, 10 * SECOND);
    assert_eq!(cluster.apis[0].membership().len(), 3);
    cluster.pass(MINUTE);
    assert_eq!(cluster.questions, before);
    cluster.stops(2);
    cluster.pass(30 * SECOND);
    assert_eq!(cluster.apis[0].upkeep().unwrap().audited.unwrap().tally.short, 9);
}

#[test]
fn checks_of_single_blobs_do_not_keep_a_second_sick_server_from_being_replaced() {
    let mut cluster = with(6, 3, &upkeep());
    let blobs: Vec<_> = keys(10).map(|key| cluster.put(&key, &[1, 2, 3])).collect();
    let late = cluster.put("late", &[1, 4, 5]);
    cluster.pass(20 * SECOND);
    for number in [2, 3] {
        cluster.hung.insert(address(number));
        cluster.is_sick(number, true);
    }
    for _ in 0..4 * 60 * 100 {
        cluster.apis[0].upkeep.as_mut().unwrap().look_at_blob(late);
        cluster.pass(SECOND / 100);
    }
    assert!(blobs.iter().all(|blob| sound(&cluster, *blob) == 3));
}

/// This is like a restart with other ports: the listed holders no longer exist.
#[test]
fn who_comes_back_under_another_address_is_counted_at_once() {
    let mut cluster = with(6, 3, &upkeep());
    (1..=3).for_each(|number| cluster.stops(number));
    cluster.pass(20 * SECOND);
    let blobs: Vec<_> = keys(9).map(|key| cluster.put(&key, &[1, 2, 3])).collect();
    for number in 1..=3 {
        let disk = core::mem::take(cluster.disks.get_mut(&address(number)).unwrap());
        cluster.disks.insert(address(number + 3), disk);
        cluster.stops(number + 3);
    }
    cluster.pass(20 * SECOND);
    (4..=6).for_each(|number| cluster.starts(number));
    cluster.pass(15 * SECOND);
    let tally = cluster.apis[0].upkeep().unwrap().audited.unwrap().tally;
    assert_eq!((tally.blobs, tally.short, tally.without_copy), (9, 0, 0));
    assert!(blobs.iter().all(|blob| cluster.holders(*blob).len() == 3), "nothing was copied");
}

#[test]
fn figures_are_counted_anew_after_repairs() {
    let rare = UpkeepConfig { audit_every: 100 * MINUTE, ..upkeep() };
    let mut cluster = with(4, 3, &rare);
    keys(9).for_each(|key| _ = cluster.put(&key, &[1, 2]));
    cluster.pass(MINUTE);
    let audited = cluster.apis[0].upkeep().unwrap().audited.unwrap();
    assert_eq!((audited.tally.short, audited.is_outdated), (0, false));
    cluster.stops(1);
    cluster.pass(30 * SECOND);
    let tally = cluster.apis[0].upkeep().unwrap().audited.unwrap().tally;
    assert_eq!((tally.short, tally.awaited), (9, 9));
}

#[test]
fn a_slow_count_is_repeated_as_soon_as_its_repairs_have_ended() {
    let rare = UpkeepConfig { audit_every: 100 * MINUTE, ..upkeep() };
    let mut cluster = Cluster::of(1, 3, 3, &rare);
    cluster.sizes = (1..=3).map(|number| (address(number), 1 << 40)).collect();
    cluster.asking_takes = SECOND / 5;
    let blobs: Vec<_> = keys(30).map(|key| cluster.put(&key, &[1, 2])).collect();
    let mut seconds_since_repairs = 0;
    while cluster.apis[0].upkeep().unwrap().audited.is_none_or(|audited| audited.is_outdated) {
        cluster.pass(SECOND);
        seconds_since_repairs += u32::from(blobs.iter().all(|blob| cluster.holders(*blob).len() == 3));
        assert!(seconds_since_repairs < 40);
        let findings = cluster.apis[0].verdict(cluster.now, &Observed::default());
        assert!(!alloc::format!("{findings:?}").contains("add a disk"), "{findings:?}");
    }
    assert_eq!(cluster.apis[0].upkeep().unwrap().audited.unwrap().tally.short, 0);
}

#[test]
fn a_complete_count_holds_through_repairs_but_not_through_a_loss() {
    let mut cluster = with(3, 3, &UpkeepConfig { audit_every: 100 * MINUTE, ..upkeep() });
    let is_complete = |cluster: &Cluster| cluster.apis[0].upkeep.as_ref().unwrap().has_found_all_copies();
    cluster.put("old", &[1, 2, 3]);
    cluster.pass(MINUTE);
    let new = cluster.put("new", &[1, 2]);
    cluster.apis[0].upkeep.as_mut().unwrap().look_at_blob(new);
    // The upkeep wakes with the next heartbeat.
    let is_outdated = (0..30).any(|_| {
        cluster.pass(SECOND);
        cluster.apis[0].upkeep().unwrap().audited.unwrap().is_outdated
    });
    assert!(is_outdated);
    assert!(is_complete(&cluster));
    cluster.stops(1);
    cluster.pass(15 * SECOND);
    assert!(!is_complete(&cluster));
}

/// The catalog may have been reset to an older state without anyone noticing.
#[test]
fn what_the_catalog_has_never_heard_of_is_set_aside_for_a_while() {
    let patient = UpkeepConfig { set_aside_for: 10 * MINUTE, ..upkeep() };
    let mut cluster = with(4, 3, &patient);
    let unknown = cluster.upload(&[1, 2]);
    let removed = cluster.put("a", &[1, 2, 3]);
    cluster.put("a", &[1, 2, 3]);
    cluster.pass(8 * MINUTE);
    assert_eq!((cluster.holders(unknown).len(), cluster.holders(removed).len()), (2, 0));
    let set_aside = cluster.apis[0].upkeep().unwrap().set_aside;
    assert_eq!(set_aside, SetAside { copies: 2, bytes: 2000 });
    cluster.pass(4 * MINUTE);
    assert_eq!(cluster.holders(unknown).len(), 0);
    assert_eq!(cluster.apis[0].upkeep().unwrap().set_aside, SetAside::default());
}
