//! Copies move until the disks are equally full. The space of a removed copy comes back a minute late.

use alloc::format;
use alloc::vec::Vec;
use core::time::Duration;

use proptest::prelude::*;

use super::cluster::{Cluster, FOOTPRINT, upkeep};
use super::stories::MINUTE;
use crate::api_server::messages::ApiInput;
use crate::api_server::tests::bench::address;
use crate::api_server::upkeep::report::RebalancingState::{self, Even, Limited, Moving, Paused};
use crate::catalog::interface::{Request, TaskRequest};
use crate::cluster::config::UpkeepConfig;
use crate::redundancy::erasure::{Code, Holder};
use crate::redundancy::placement::hardware::Hardware;

/// Disks with room for so many blobs. The first four have 150 each. Ten blobs move in a second.
fn disks(sizes: &[u64]) -> Cluster {
    disks_with(sizes, 10_000, 2)
}

fn disks_with(sizes: &[u64], repair_bytes_per_second: u64, max_repairs: usize) -> Cluster {
    let rare = UpkeepConfig { audit_every: 100 * MINUTE, garbage_age: 100 * MINUTE, ..upkeep() };
    let config = UpkeepConfig { page: 20, max_waiting: 100, repair_bytes_per_second, max_repairs, ..rare };
    let mut cluster = Cluster::of(2, u8::try_from(sizes.len()).unwrap(), 3, &config);
    cluster.sizes = (1..).zip(sizes).map(|(number, blobs)| (address(number), blobs * FOOTPRINT)).collect();
    for number in 0..200 {
        cluster.put(&format!("o{number}"), &[0, 1, 2].map(|copy| (number + copy) % 4 + 1));
    }
    cluster
}

fn held(cluster: &Cluster) -> Vec<u64> {
    cluster.disks.values().map(|disk| disk.len() as u64).collect()
}

fn copies_made(cluster: &Cluster) -> u64 {
    cluster.apis.iter().map(|api| api.upkeep().unwrap().counters.copies_made).sum()
}

fn states(cluster: &Cluster) -> Vec<RebalancingState> {
    cluster.apis.iter().map(|api| api.rebalancing().unwrap().state).collect()
}

fn run_on(cluster: &mut Cluster, places: &[(&str, &str)]) {
    for (number, (machine, disk)) in (1..).zip(places) {
        cluster.hardware.insert(address(number), Hardware::new(machine.parse().unwrap(), disk.parse().ok()));
    }
}

proptest! {
    #![proptest_config(ProptestConfig::with_cases(6))]

    #[test]
    fn disks_of_any_size_end_equally_full_and_little_else_moves(sizes in prop::collection::vec(150_u64..280, 5..9)) {
        let mut cluster = disks(&sizes);
        cluster.pass(8 * MINUTE);
        let percents: Vec<_> = held(&cluster).iter().zip(&sizes).map(|(held, size)| 100 * held / size).collect();
        prop_assert!(percents.iter().max().unwrap() - percents.iter().min().unwrap() <= 5, "{percents:?}");
        let total: u64 = sizes.iter().sum();
        let needed: u64 = sizes[..4].iter().map(|size| 150_u64.saturating_sub(600 * size / total)).sum();
        prop_assert!(copies_made(&cluster) <= needed, "{} in place of {needed}", copies_made(&cluster));
        prop_assert_eq!((cluster.fewest_copies, states(&cluster)), (3, [Even; 2].into()));
    }
}

#[test]
fn a_pause_stops_the_moves_and_outlasts_a_restart() {
    let mut cluster = disks(&[150, 150, 150, 150, 290]);
    cluster.pass(MINUTE * 21 / 60);
    assert_eq!(states(&cluster), [Moving; 2]);
    for progress in cluster.apis.iter().map(|api| api.rebalancing().unwrap().progress) {
        assert!(progress.moved_bytes > 0 && progress.left_bytes > 0, "{progress:?}");
    }
    cluster.catalog.execute(cluster.wall(), &Request::Task(TaskRequest::PauseRebalancing(true)));
    cluster.pass(MINUTE / 10);
    let before = held(&cluster);
    cluster.pass(3 * MINUTE);
    cluster.restart_with(cluster.catalog.clone());
    cluster.pass(MINUTE);
    assert_eq!((held(&cluster), states(&cluster)), (before.clone(), [Paused; 2].into()));
    cluster.catalog.execute(cluster.wall(), &Request::Task(TaskRequest::PauseRebalancing(false)));
    cluster.pass(5 * MINUTE);
    assert!(held(&cluster)[4] > before[4] && states(&cluster) == [Even; 2]);
}

#[test]
fn nothing_moves_between_folders_of_one_file_system() {
    let mut cluster = disks(&[200; 5]);
    run_on(&mut cluster, &[("a", "x"); 5]);
    cluster.pass(3 * MINUTE);
    assert_eq!((copies_made(&cluster), states(&cluster)), (0, [Even; 2].into()));
}

#[test]
fn copies_stay_on_three_machines_and_the_disks_of_each_become_even() {
    let mut cluster = disks(&[250; 5]);
    run_on(&mut cluster, &[("a", "x"), ("b", "x"), ("c", "x"), ("c", "y"), ("c", "z")]);
    cluster.pass(15 * MINUTE);
    let (held, made) = (held(&cluster), copies_made(&cluster));
    assert!(held[..2] == [200; 2] && held[2..].iter().all(|held| held.abs_diff(67) < 7), "{held:?}");
    cluster.pass(15 * MINUTE);
    assert_eq!((copies_made(&cluster), states(&cluster)), (made, [Limited; 2].into()));
}

#[test]
fn no_long_move_starts_to_copy_in_a_pause() {
    // Each takes the bandwidth of 100 s.
    let mut cluster = disks_with(&[200; 5], 10, 4);
    cluster.pass(MINUTE);
    cluster.catalog.execute(cluster.wall(), &Request::Task(TaskRequest::PauseRebalancing(true)));
    cluster.pass(5 * MINUTE);
    assert_eq!(copies_made(&cluster), 1);
}

#[test]
fn space_that_does_not_come_back_is_not_given_again_in_the_next_round() {
    let mut cluster = disks(&[200; 5]);
    cluster.freeing_takes = 100 * MINUTE;
    cluster.pass(MINUTE / 60);
    cluster.apis.truncate(1);
    cluster.pass(8 * MINUTE);
    assert!((1..=120).contains(&copies_made(&cluster)), "{:?}", held(&cluster));
    assert_eq!(states(&cluster), [Limited]);
}

#[test]
fn a_disk_that_repairs_have_just_filled_does_not_get_too_much() {
    let mut cluster = disks_with(&[170, 170, 170, 170, 250], 1 << 30, 2);
    for number in 0..40 {
        cluster.put(&format!("short{number}"), &[0, 1].map(|copy| (number + copy) % 4 + 1));
    }
    cluster.pass(8 * MINUTE);
    assert_eq!((copies_made(&cluster), states(&cluster)), (held(&cluster)[4], [Even; 2].into()));
}

#[test]
fn the_server_that_takes_a_pause_shows_it_at_once() {
    let mut cluster = disks(&[200; 5]);
    for (is_paused, state) in [(true, Paused), (false, Moving), (true, Paused)] {
        cluster.catalog.execute(cluster.wall(), &Request::Task(TaskRequest::PauseRebalancing(is_paused)));
        cluster.feed(0, ApiInput::RebalancingPaused { is_paused });
        cluster.pass(if cluster.apis[0].rebalancing().is_none() { MINUTE * 21 / 60 } else { Duration::ZERO });
        assert_eq!(states(&cluster)[0], state);
    }
}

#[test]
fn shards_move_by_their_own_size() {
    let mut cluster = Cluster::of(1, 7, 3, &UpkeepConfig { page: 20, max_waiting: 100, ..upkeep() });
    cluster.sizes = (1..=7).map(|number| (address(number), 100 * FOOTPRINT)).collect();
    let shards = Code::new(4, 2).unwrap().shards();
    let holders: Vec<_> = (1..).zip(shards).map(|(number, shard)| Holder::of_shard(address(number), shard)).collect();
    (0..70).for_each(|number| _ = cluster.put_fragments(&format!("o{number}"), &holders, 4 * 1024));
    cluster.pass(4 * MINUTE);
    assert!(held(&cluster).iter().all(|held| held.abs_diff(60) <= 3), "{:?}", held(&cluster));
    assert_eq!((copies_made(&cluster), cluster.fewest_copies), (held(&cluster)[6], 3));
    assert_eq!(cluster.apis[0].rebalancing().unwrap().own_moved_bytes, held(&cluster)[6] * 1024);
}
