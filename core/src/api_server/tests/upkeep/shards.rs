//! Shards are rebuilt and moved, and blobs are converted.

use alloc::collections::BTreeSet;
use alloc::format;
use alloc::vec::Vec;
use core::time::Duration;

use proptest::collection::vec;
use proptest::prelude::*;

use super::cluster::{Cluster, FOOTPRINT, upkeep};
use super::random::fault;
use super::stories::{MINUTE, calm};
use crate::api_server::tests::bench::address;
use crate::cluster::config::UpkeepConfig;
use crate::object::{BlobId, MAX_PROPERTIES_BYTES};
use crate::redundancy::erasure::{Holder, Redundancy, Settings, Shard};
use crate::redundancy::placement::hardware::Hardware;

const SIX: [u8; 6] = [1, 2, 3, 4, 5, 6];
const SECOND: Duration = Duration::from_secs(1);

/// The blob has this form and nothing else, and the catalog knows where.
#[track_caller]
fn assert_form(cluster: &mut Cluster, blob: BlobId, form: &str) {
    let (form, fragments): (Redundancy, _) = (form.parse().unwrap(), cluster.fragments(blob));
    let servers: BTreeSet<_> = fragments.iter().map(|holder| &holder.server).collect();
    assert!(fragments.iter().all(|holder| holder.shard.map(Shard::code) == form.code()), "{fragments:?}");
    assert_eq!((fragments.len(), servers.len(), cluster.worth(blob)), (form.servers(), form.servers(), form.copies()));
    let held = cluster.kept().into_iter().find(|held| held.record.blob == blob).unwrap();
    assert_eq!((held.holders, held.retired), (fragments.iter().map(Holder::entry).collect(), Vec::new()));
}

fn wipe(cluster: &mut Cluster, number: u8) {
    cluster.disks.get_mut(&address(number)).unwrap().clear();
}

#[test]
fn shards_of_dead_servers_are_rebuilt_in_one_read_and_duplicates_go_when_they_return() {
    let mut cluster = calm(8);
    let blob = cluster.put_shards("a", "4+2", &SIX);
    cluster.pass(20 * SECOND);
    cluster.stops(1);
    cluster.stops(5);
    cluster.pass(MINUTE);
    assert_eq!(cluster.recodes, []);
    cluster.pass(MINUTE);
    assert_eq!(cluster.recodes, [(blob, 2)]);
    cluster.starts(1);
    cluster.starts(5);
    cluster.pass(3 * MINUTE);
    assert_form(&mut cluster, blob, "4+2");
    assert_eq!(cluster.fewest_copies, 3);
}

#[test]
fn a_rotten_or_wrong_source_is_replaced_with_the_missing_shard() {
    for is_wrong in [false, true] {
        let mut cluster = calm(6);
        let blob = cluster.put_shards("a", "4+2", &SIX);
        let bad = (address(2), cluster.fragments(blob)[1].stored_id(blob));
        if is_wrong { &mut cluster.wrong } else { &mut cluster.rotten }.insert(bad);
        wipe(&mut cluster, 4);
        cluster.pass(MINUTE);
        assert_form(&mut cluster, blob, "4+2");
        assert!(cluster.damaged.is_empty());
    }
}

#[test]
fn a_drained_or_doubled_shard_is_copied_once_a_server_is_free() {
    for on in [SIX, [2, 2, 3, 4, 5, 6]] {
        let mut cluster = Cluster::of(2, 7, 3, &upkeep());
        cluster.stops(7);
        cluster.drained.insert(address(1));
        let blob = cluster.put_shards("a", "4+2", &on);
        let before = cluster.fragments(blob);
        cluster.pass(5 * MINUTE);
        assert_eq!(cluster.fragments(blob), before);
        assert_eq!(cluster.apis[0].coding().unwrap().tally.unwrap().lack_room, 1);
        cluster.starts(7);
        cluster.pass(MINUTE);
        assert_form(&mut cluster, blob, "4+2");
        assert!(cluster.disks[&address(1)].is_empty() && cluster.recodes.is_empty());
    }
}

#[test]
fn blobs_follow_the_setting_and_are_never_weaker_than_both_forms() {
    let mut cluster = calm(6);
    let large: Vec<_> = (0..10).map(|number| cluster.put(&format!("o{number}"), &[1, 2, 3])).collect();
    let small = cluster.put_bytes("small", &[1, 2, 3], 10);
    for (form, copies) in [("4+2", 3), ("3+3", 4), ("2+1", 2), ("4", 4), ("1", 1), ("2+2", 3)] {
        let weaker = cluster.worth(small).min(copies);
        cluster.fewest_copies = usize::MAX;
        cluster.set_redundancy(form);
        cluster.pass(MINUTE);
        large.iter().for_each(|blob| assert_form(&mut cluster, *blob, form));
        assert_form(&mut cluster, small, &format!("{copies}"));
        assert!(cluster.fewest_copies >= weaker);
    }
    cluster.set(Settings::OF_BUCKET, "3+2");
    cluster.pass(MINUTE);
    assert_form(&mut cluster, large[0], "3+2");
}

#[test]
fn a_blob_without_room_for_the_note_of_a_shard_keeps_enough_copies() {
    let mut cluster = calm(6);
    cluster.properties = format!("a={}", "b".repeat(MAX_PROPERTIES_BYTES - 100)).parse().unwrap();
    let blob = cluster.put("a", &[1, 2, 3]);
    cluster.set_redundancy("3+3");
    cluster.pass(2 * MINUTE);
    assert_form(&mut cluster, blob, "4");
    assert_eq!(cluster.recodes, []);
    assert_eq!(cluster.apis[0].coding().unwrap().conversion.unwrap().left.blobs, 0);
}

#[test]
fn a_disk_that_has_only_its_reserve_left_is_not_tried_but_reported() {
    let mut cluster = Cluster::of(1, 6, 3, &upkeep());
    cluster.kept_free_bytes = 1 << 30;
    cluster.sizes.insert(address(6), cluster.kept_free_bytes + 1);
    cluster.set_redundancy("4+2");
    cluster.put_shards("a", "4+2", &SIX[..5]);
    cluster.put("b", &[1, 2, 3]);
    cluster.pass(2 * MINUTE);
    assert_eq!(cluster.recodes, []);
    assert_eq!(cluster.apis[0].coding().unwrap().tally.unwrap().lack_room, 2);
    assert_eq!(cluster.apis[0].capacity(cluster.now).free_bytes, 4);
}

#[test]
fn a_conversion_waits_for_a_machine_that_restarts_and_has_no_fragment() {
    let mut cluster = Cluster::of(1, 5, 2, &upkeep());
    for (number, machine) in (1..).zip(["a", "a", "b", "b", "c"]) {
        let hardware = Hardware::new(machine.parse().unwrap(), format!("disk-{number}").parse().ok());
        cluster.hardware.insert(address(number), hardware);
    }
    let blob = cluster.put("a", &[1, 3]);
    let before = cluster.fragments(blob);
    cluster.pass(MINUTE);
    cluster.stops(5);
    cluster.pass(20 * SECOND);
    cluster.set_redundancy("2+1");
    cluster.pass(30 * SECOND);
    assert_eq!(cluster.fragments(blob), before);
    cluster.starts(5);
    cluster.pass(2 * MINUTE);
    assert_form(&mut cluster, blob, "2+1");
}

#[test]
fn a_drain_of_copies_waits_for_a_server_that_is_full_or_restarts() {
    for (is_full, setting) in [(true, "3"), (false, "3"), (true, "4+2"), (false, "4+2")] {
        let mut cluster = calm(4);
        cluster.set_redundancy(setting);
        let blob = cluster.put("a", &[1, 2, 3]);
        cluster.pass(MINUTE);
        if is_full {
            cluster.sizes.insert(address(4), 1);
        } else {
            cluster.stops(4);
        }
        cluster.pass(20 * SECOND);
        cluster.drained.insert(address(1));
        cluster.pass(30 * SECOND);
        assert_eq!(cluster.holders(blob), [1, 2, 3].map(address), "{is_full} {setting}");
        cluster.sizes.clear();
        cluster.starts(4);
        cluster.pass(3 * MINUTE);
        assert_eq!(cluster.holders(blob), [2, 3, 4].map(address), "{is_full} {setting}");
    }
}

#[test]
fn with_too_few_servers_copies_are_repaired_and_leftovers_go() {
    let mut cluster = calm(5);
    cluster.set_redundancy("4+2");
    let fragments = [Holder::of_copy(address(1)), Holder::of_shard(address(2), "4+2.3".parse().unwrap())];
    let blob = cluster.put_fragments("a", &fragments, 1000);
    cluster.pass(MINUTE);
    assert_form(&mut cluster, blob, "3");
}

#[test]
fn fewest_spare_shards_come_first_and_conversions_last() {
    let mut cluster = Cluster::of(1, 6, 3, &UpkeepConfig { max_repairs: 1, ..upkeep() });
    cluster.set_redundancy("4+2");
    let whole = cluster.put("a", &[1, 2, 3]);
    let (five, four) = (cluster.put_shards("b", "4+2", &SIX[..5]), cluster.put_shards("c", "4+2", &SIX[..4]));
    cluster.pass(MINUTE);
    assert_eq!(cluster.recodes, [(four, 2), (five, 1), (whole, 6), (whole, 0)]);
}

/// The six shards of a blob take this long.
fn paced(seconds: u64) -> Cluster {
    let config = UpkeepConfig { repair_bytes_per_second: 6 * 256 / seconds, ..upkeep() };
    let mut cluster = Cluster::of(1, 6, 3, &config);
    cluster.set_redundancy("4+2");
    cluster
}

fn until_it_recodes(cluster: &mut Cluster) {
    while cluster.recodes.is_empty() {
        assert!(cluster.effects < 10_000);
        cluster.pass(SECOND / 10);
    }
}

#[test]
fn the_rate_counts_written_bytes() {
    let mut cluster = paced(6);
    (0..20).for_each(|number| _ = cluster.put(&format!("o{number}"), &[1, 2, 3]));
    until_it_recodes(&mut cluster);
    cluster.pass(57 * SECOND);
    assert_eq!(cluster.apis[0].upkeep().unwrap().counters.bytes_copied, 10 * 6 * 256);
}

#[test]
fn a_setting_that_is_taken_back_between_two_polls_costs_no_copy() {
    let mut cluster = paced(1);
    let blob = cluster.put("a", &[1, 2, 3]);
    until_it_recodes(&mut cluster);
    cluster.set_redundancy("3");
    cluster.pass(3 * MINUTE);
    assert_form(&mut cluster, blob, "3");
    assert_eq!(cluster.apis[0].upkeep().unwrap().counters.copies_made, 6);
}

#[test]
fn a_disk_that_is_wiped_during_a_conversion_is_noticed_before_the_copies_go() {
    for wiped in SIX {
        let mut cluster = paced(48);
        let blob = cluster.put("a", &[1, 2, 3]);
        until_it_recodes(&mut cluster);
        wipe(&mut cluster, wiped);
        cluster.pass(5 * MINUTE);
        assert_form(&mut cluster, blob, "4+2");
        assert_eq!(cluster.fewest_copies, 3);
    }
}

#[test]
fn rebalancing_moves_shards_without_decoding() {
    let mut cluster = Cluster::of(1, 4, 3, &upkeep());
    cluster.sizes = (1..=4).map(|number| (address(number), 100 * FOOTPRINT)).collect();
    let blobs: Vec<_> = (0..20).map(|number| cluster.put_shards(&format!("o{number}"), "2+1", &SIX)).collect();
    cluster.pass(10 * MINUTE);
    blobs.iter().for_each(|blob| assert_form(&mut cluster, *blob, "2+1"));
    assert!(cluster.disks.values().all(|disk| disk.len() >= 10) && cluster.recodes.is_empty());
}

proptest! {
    #![proptest_config(crate::base::slow_tests::slow_cases(40))]

    /// In each round the setting changes, and one server is down.
    #[test]
    fn conversions_that_are_disturbed_end_in_the_last_form(
        apis in 1_u64..4,
        rounds in vec((prop::sample::select(&["3", "2+2", "3+2", "4+2"][..]), 1_u8..8, 1_u32..150), 1..8),
        chance in vec((0_usize..20, fault()), 0..3000),
    ) {
        let mut cluster = Cluster::of(apis, 7, 3, &UpkeepConfig { repair_bytes_per_second: 200, ..upkeep() });
        let blobs = [cluster.put("a", &[1, 2, 3]), cluster.put_shards("b", "4+2", &SIX)];
        cluster.chance = chance;
        for (form, down, seconds) in &rounds {
            cluster.set_redundancy(form);
            cluster.stops(*down);
            cluster.pass(*seconds * SECOND);
            cluster.starts(*down);
        }
        cluster.chance.clear();
        cluster.pass(12 * MINUTE);
        blobs.iter().for_each(|blob| assert_form(&mut cluster, *blob, rounds.last().unwrap().0));
        prop_assert!(cluster.fewest_copies >= 3);
    }
}
