//! Shards are counted, found and collected, and the check feeds conversions.

use alloc::format;
use alloc::vec::Vec;
use core::time::Duration;

use super::cluster::{Cluster, upkeep};
use super::stories::MINUTE;
use crate::api_server::polling::Polling;
use crate::api_server::tests::bench::address;
use crate::api_server::upkeep::report::{CodingTally, Tally};
use crate::catalog::interface::{Answer, GarbageAnswer, GarbageRequest, RecoveryRequest, Request};
use crate::cluster::config::UpkeepConfig;
use crate::http::refusal::Refusal;
use crate::object::BlobId;
use crate::redundancy::erasure::Holder;
use crate::redundancy::placement::hardware::Hardware;

const SECOND: Duration = Duration::from_secs(1);
const SIX: [u8; 6] = [1, 2, 3, 4, 5, 6];

/// Blobs are counted and swept again only for a reason.
fn rare() -> UpkeepConfig {
    UpkeepConfig { audit_every: 1000 * MINUTE, garbage_age: 1000 * MINUTE, ..upkeep() }
}

fn tally(cluster: &Cluster) -> Tally {
    cluster.apis[0].upkeep().unwrap().audited.unwrap().tally
}

fn coded(cluster: &Cluster) -> CodingTally {
    cluster.apis[0].coding().unwrap().tally.unwrap()
}

/// The blobs that are left, done and blocked.
fn conversion(cluster: &Cluster, api: usize) -> [u64; 3] {
    let conversion = cluster.apis[api].coding().unwrap().conversion.unwrap();
    [conversion.left, conversion.done, conversion.blocked].map(|amount| amount.blobs)
}

fn put_copies(cluster: &mut Cluster, count: usize) -> Vec<BlobId> {
    (0..count).map(|number| cluster.put(&format!("o{number}"), &[1, 2, 3])).collect()
}

fn is_listed_as_stored(cluster: &mut Cluster) -> bool {
    cluster
        .kept()
        .iter()
        .all(|held| held.holders.iter().map(Holder::from_entry).eq(cluster.fragments(held.record.blob)))
}

#[test]
fn a_coded_blob_counts_like_the_copies_that_survive_as_much() {
    let mut cluster = Cluster::of(1, 6, 3, &rare());
    cluster.put_shards("a", "4+2", &SIX);
    for (gone, copies) in [(0, 3), (1, 2), (2, 1), (3, 0)] {
        (1..=gone).for_each(|number| cluster.stops(number));
        cluster.pass(30 * SECOND);
        let (all, coded, alarms) = (tally(&cluster), coded(&cluster), (u64::from(gone > 0), u64::from(gone > 2)));
        assert_eq!([(all.short, all.without_copy), (coded.short, coded.unreadable)], [alarms; 2], "{gone}");
        assert_eq!((all.by_copies, coded.by_code), ([(copies, 1)].into(), [("4+2".parse().unwrap(), 1)].into()));
        assert!(coded.by_spare.into_keys().eq(copies.checked_sub(1)));
        assert!(cluster.apis[0].missing_servers().into_iter().cloned().eq((1..=gone).map(address)));
    }
}

/// How many disks the store says it survives, the blobs by their spare shards, and whether these figures assume the worst.
fn shown(cluster: &Cluster) -> (usize, Vec<(usize, u64)>, bool) {
    let protection = cluster.apis[0].protection(cluster.now).unwrap();
    let by_spare = protection.coding.by_spare.into_iter().collect();
    (cluster.apis[0].survival(cluster.now).unwrap().disks, by_spare, protection.is_worst_case)
}

#[test]
fn failed_disks_are_subtracted_at_once_even_if_all_blobs_are_newer_than_the_count() {
    for is_counted in [true, false] {
        let mut cluster = Cluster::of(1, 6, 3, &UpkeepConfig { repair_after: 100 * MINUTE, ..rare() });
        for number in SIX {
            let hardware = Hardware::new("a".parse().unwrap(), format!("disk-{number}").parse().ok());
            cluster.hardware.insert(address(number), hardware);
        }
        cluster.set_redundancy("4+2");
        if !is_counted {
            cluster.pass(MINUTE);
        }
        cluster.put_shards("a", "4+2", &SIX);
        cluster.pass(MINUTE);
        let with_spare = |shards| if is_counted { alloc::vec![(shards, 1)] } else { Vec::new() };
        assert_eq!(shown(&cluster), (2, with_spare(2), false));
        cluster.broken.extend([5, 6].map(address));
        cluster.pass(6 * SECOND);
        assert_eq!(shown(&cluster), (0, with_spare(0), true));
        cluster.pass(30 * SECOND);
        assert_eq!(tally(&cluster).blobs, 1, "a new count does not wait until the disks are given up");
    }
}

#[test]
fn a_machine_with_too_many_shards_is_not_survived_until_another_one_comes() {
    let mut cluster = Cluster::of(1, 7, 3, &rare());
    for (number, machine) in (1..).zip(["a", "a", "a", "b", "b", "c", "d"]) {
        let hardware = Hardware::new(machine.parse().unwrap(), format!("disk-{number}").parse().ok());
        cluster.hardware.insert(address(number), hardware);
    }
    cluster.stops(7);
    cluster.put_shards("a", "4+2", &SIX);
    for machines in [0, 1] {
        cluster.pass(MINUTE);
        let survival = cluster.apis[0].survival(cluster.now).unwrap();
        assert_eq!((survival.disks, survival.machines), (2, machines));
        cluster.starts(7);
    }
}

#[test]
fn a_conversion_ends_for_all_api_servers_and_its_work_grows_with_the_blobs() {
    let [few, many] = [30, 120].map(|count| {
        let mut cluster = Cluster::of(2, 6, 3, &rare());
        let blobs = put_copies(&mut cluster, count);
        cluster.pass(MINUTE);
        cluster.questions = 0;
        cluster.set_redundancy("4+2");
        cluster.pass(2 * MINUTE);
        assert!(blobs.iter().all(|blob| cluster.holders(*blob).is_empty() && cluster.fragments(*blob).len() == 6));
        assert_eq!([0, 1].map(|api| conversion(&cluster, api)[0]), [0; 2]);
        let questions = cluster.questions;
        cluster.pass(5 * MINUTE);
        assert_eq!(cluster.questions, questions, "the counts have ended");
        questions
    });
    assert!(many < 5 * few, "{few}, {many}");
}

#[test]
fn a_slow_conversion_shows_its_progress_raises_no_alarm_and_delays_no_repair() {
    let mut cluster = Cluster::of(1, 7, 3, &UpkeepConfig { repair_bytes_per_second: 500, ..rare() });
    put_copies(&mut cluster, 60);
    let small = cluster.put_bytes("small", &[5, 6, 7], 10);
    cluster.set_redundancy("4+2");
    cluster.pass(MINUTE);
    let [left, done, blocked] = conversion(&cluster, 0);
    assert!(done > 0 && left + done == 60 && blocked == 0 && tally(&cluster).short == 0, "{left}, {done}, {blocked}");
    cluster.damaged.insert((address(7), small));
    cluster.pass(20 * SECOND);
    assert!(cluster.damaged.is_empty() && conversion(&cluster, 0)[0] > 0);
    cluster.pass(10 * MINUTE);
    assert_eq!(conversion(&cluster, 0), [0, 60, 0]);
}

#[test]
fn a_blocked_conversion_costs_little_and_goes_on_with_a_new_server() {
    let mut cluster = Cluster::of(2, 6, 3, &rare());
    cluster.stops(6);
    put_copies(&mut cluster, 9);
    cluster.set_redundancy("4+2");
    cluster.pass(10 * MINUTE);
    assert_eq!([0, 1].map(|api| conversion(&cluster, api)), [[9, 0, 9]; 2]);
    cluster.questions = 0;
    cluster.pass(10 * MINUTE);
    assert!(cluster.questions <= 36, "{}", cluster.questions);
    cluster.starts(6);
    cluster.pass(MINUTE);
    assert_eq!([0, 1].map(|api| conversion(&cluster, api)), [[0, 9, 0]; 2]);
}

#[test]
fn all_blobs_get_the_number_of_copies_that_is_set() {
    let mut cluster = Cluster::of(1, 5, 3, &rare());
    let blobs = put_copies(&mut cluster, 20);
    for copies in [4, 2, 3] {
        cluster.set_redundancy(&format!("{copies}"));
        cluster.pass(MINUTE);
        assert!(blobs.iter().all(|blob| cluster.holders(*blob).len() == copies));
        assert_eq!((cluster.apis[0].upkeep().unwrap().copies, tally(&cluster).short), (copies, 0));
    }
}

#[test]
fn a_drain_that_lacks_a_server_says_so_and_ends_when_one_comes() {
    let mut cluster = Cluster::of(1, 7, 3, &rare());
    cluster.stops(7);
    let blob = cluster.put_shards("a", "4+2", &SIX);
    cluster.pass(MINUTE);
    cluster.drained.insert(address(1));
    for left in [1, 0] {
        cluster.pass(MINUTE);
        assert_eq!((coded(&cluster).lack_room, cluster.disks[&address(1)].len() as u64), (left, left));
        assert_eq!(cluster.worth(blob), 3);
        cluster.starts(7);
    }
}

#[test]
fn shards_share_the_outcome_of_their_blob() {
    let mut cluster = Cluster::of(1, 6, 3, &UpkeepConfig { set_aside_for: 5 * MINUTE, ..upkeep() });
    let [old, kept] = ["a"; 2].map(|key| cluster.put_shards(key, "4+2", &SIX));
    let aborted = cluster.upload(&[1]);
    for shard in ["4+2.0", "2+1.1"] {
        cluster.disks.get_mut(&address(1)).unwrap().insert(aborted.of_shard(shard.parse().unwrap()), cluster.now);
    }
    for set_aside in [3, 0] {
        cluster.pass(4 * MINUTE);
        assert_eq!([old, kept, aborted].map(|blob| cluster.fragments(blob).len()), [0, 6, set_aside]);
        assert_eq!(cluster.apis[0].upkeep().unwrap().set_aside.copies, set_aside as u64);
    }
    let garbage =
        cluster.catalog.execute(cluster.wall(), &Request::Garbage(GarbageRequest::List { after: None, limit: 9 }));
    assert_eq!((garbage, cluster.apis[0].foreign_copies()), (Answer::Garbage(GarbageAnswer::Listed(Vec::new())), None));
    assert!(is_listed_as_stored(&mut cluster));
}

/// One server is asked for more shards than fit into a question.
#[test]
fn shards_are_found_at_once_by_a_catalog_from_before_their_conversion() {
    let mut cluster = Cluster::of(1, 6, 3, &UpkeepConfig { page: 200, max_waiting: 400, ..rare() });
    for blob in put_copies(&mut cluster, 150) {
        for (index, disk) in cluster.disks.values_mut().enumerate() {
            disk.remove(&blob);
            disk.insert(blob.of_shard(format!("4+2.{index}").parse().unwrap()), cluster.now);
        }
    }
    cluster.pass(MINUTE);
    assert_eq!(tally(&cluster).by_copies, [(3, 150)].into());
    assert!(is_listed_as_stored(&mut cluster) && cluster.recodes.is_empty());
}

#[test]
fn a_shard_proves_a_catalog_stale_only_if_that_lacks_its_blob() {
    for is_known in [true, false] {
        let mut cluster = Cluster::of(1, 6, 3, &upkeep());
        cluster.put("before", &[1, 2, 3]);
        let backup = cluster.catalog.clone();
        let blob = cluster.put_shards("after", "2+1", &[4, 5, 6]);
        let mut catalog = if is_known { cluster.catalog.clone() } else { backup };
        catalog.execute(
            cluster.wall(),
            &Request::Recovery(RecoveryRequest::NoteReading { servers: (1..=3).map(address).collect() }),
        );
        cluster.restart_with(catalog);
        cluster.pass(3 * MINUTE);
        assert_eq!(cluster.apis[0].unready_reason(cluster.now), (!is_known).then_some(Refusal::StaleCatalog));
        assert_eq!(cluster.fragments(blob).len(), 3);
    }
}

#[test]
fn the_holders_of_shards_are_polled_under_their_addresses() {
    let (mut cluster, mut polling) = (Cluster::of(0, 6, 3, &rare()), Polling::default());
    cluster.put_shards("a", "4+2", &SIX);
    let page = cluster.catalog.execute(cluster.wall(), &polling.next_page_request());
    assert_eq!(polling.servers_in_page(page), SIX.map(address).into());
}
