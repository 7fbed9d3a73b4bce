//! Reads and locates coded blobs.

mod world;

use alloc::collections::BTreeSet;
use alloc::vec::Vec;
use core::time::Duration;

use proptest::collection::{btree_map, vec};
use proptest::prelude::*;
use proptest::sample::select;

use self::world::{Break, Fault, SIZE, World, form};
use super::super::bench::address;
use super::cluster::path;
use crate::api_server::messages::ApiResponse;
use crate::api_server::messages::versions::VersionOperation;
use crate::cluster::locate::Collect;
use crate::http::refusal::Refusal;
use crate::redundancy::erasure::{CELL_BYTES, Holder};

const SECOND: Duration = Duration::from_secs(1);
const HANGS: Fault = Fault::Sleeps(10_000);

/// Server 1 has shard 0, and so on.
fn coded(faults: &[(u8, Fault)]) -> World {
    World::new(form("4+2", 1), faults)
}

fn indexes<'a>(holders: impl IntoIterator<Item = &'a Holder>) -> Vec<usize> {
    holders.into_iter().map(|holder| holder.shard.unwrap().index()).collect()
}

fn asked(world: &World) -> Vec<usize> {
    indexes(world.asked.iter().map(|(holder, _)| holder))
}

fn is_unavailable(world: &World) -> bool {
    matches!(world.response, Some(ApiResponse::Refused(Refusal::NoCopy { .. })))
}

#[test]
fn a_healthy_read_asks_only_for_its_cells() {
    let mut world = coded(&[]);
    assert!(world.get(0..SIZE));
    assert_eq!(asked(&world), [0, 1, 2, 3]);
    let mut world = coded(&[]);
    assert!(world.get(6 * CELL_BYTES + 5..6 * CELL_BYTES + 9));
    assert_eq!((asked(&world), &world.asked[0].1), ([2].into(), &(CELL_BYTES + 5..CELL_BYTES + 9)));
}

#[test]
fn dead_servers_are_not_asked() {
    let mut world = coded(&[(1, Fault::Dead), (3, Fault::Dead)]);
    assert!(world.get(0..SIZE));
    assert_eq!((asked(&world), world.took()), ([1, 3, 4, 5].into(), Duration::ZERO));
}

#[test]
fn servers_that_hang_cost_a_moment() {
    let mut world = coded(&[(1, HANGS), (5, HANGS)]);
    assert!(world.get(0..SIZE) && world.took() <= SECOND);
}

#[test]
fn a_missing_shard_leaves_the_record_and_an_unreachable_one_stays() {
    let mut world = coded(&[(2, Fault::Wiped), (3, Fault::Refuses)]);
    assert!(world.get(0..SIZE));
    assert_eq!(indexes(&world.recorded), [0, 2, 3, 4, 5]);
}

#[test]
fn too_few_shards_are_refused_quickly_and_stay_on_record() {
    for fault in [Fault::Wiped, Fault::Refuses, Fault::Dead] {
        let mut world = coded(&[(1, fault), (2, fault), (6, fault)]);
        assert!(!world.get(0..SIZE) && is_unavailable(&world), "{fault:?}");
        assert!(world.took() <= 2 * SECOND && world.recorded.len() == 6, "{fault:?}: {:?}", world.took());
    }
}

#[test]
fn sleeping_disks_are_waited_for_but_not_forever() {
    for sleeping in 3..=6 {
        let with = |fault| coded(&(1..=sleeping).map(|number| (number, fault)).collect::<Vec<_>>());
        let mut world = with(Fault::Sleeps(25));
        assert!(world.get(0..SIZE) && world.took() == 25 * SECOND);
        let mut world = with(HANGS);
        assert!(!world.get(0..SIZE) && is_unavailable(&world) && world.took() == 30 * SECOND);
    }
}

#[test]
fn a_waiting_read_takes_what_a_repair_makes() {
    for text in ["1", "3", "4+2"] {
        let mut world = World::new(form(text, 1), &[(1, HANGS), (2, HANGS), (3, HANGS)]);
        world.repair = form(text, 8).into_iter().find(|new| new.server == address(8)).map(|new| (15 * SECOND, new));
        assert!(world.get(0..SIZE) && world.took() <= 17 * SECOND, "{text}: {:?}", world.took());
        assert!(world.catalog_requests <= 10, "{text}: {}", world.catalog_requests);
    }
}

#[test]
fn a_waiting_read_takes_what_a_repair_puts_back() {
    for text in ["3", "4+2"] {
        let mut world = World::new(form(text, 1), &[(1, Fault::Wiped), (2, HANGS), (3, HANGS)]);
        world.repair = form(text, 1).into_iter().find(|old| old.server == address(1)).map(|old| (15 * SECOND, old));
        assert!(world.get(0..SIZE) && world.took() <= 17 * SECOND, "{text}: {:?}", world.took());
        assert!(world.catalog_requests <= 10, "{text}: {}", world.catalog_requests);
        assert_eq!(world.recorded, form(text, 1));
    }
}

#[test]
fn a_holder_that_breaks_off_again_does_not_end_the_wait_for_a_sleeping_one() {
    // The connection for a shard is opened once more.
    for (text, breaks) in [("2", 2), ("2+1", 3)] {
        let mut world = World::new(form(text, 1), &[(2, Fault::Sleeps(19))]);
        world.breaks.resize(breaks, Break::default());
        assert!(world.get(0..SIZE) && world.took() == 19 * SECOND, "{text}: {:?}", world.took());
        assert_eq!(world.relays.len(), breaks + 1);
    }
}

#[test]
fn a_waiting_read_does_without_the_catalog() {
    for text in ["1", "3", "4+2"] {
        let mut world = World::new(form(text, 1), &[1, 2, 3].map(|number| (number, Fault::Sleeps(25))));
        world.catalog_hangs = 15 * SECOND..20 * SECOND;
        assert!(world.get(0..SIZE) && world.took() == 25 * SECOND, "{text}: {:?}", world.took());
    }
}

/// Server 1 wakes without its copy, so the catalog is read again just as the poll fails.
#[test]
fn a_failed_poll_is_not_taken_for_the_answer_to_a_later_question() {
    let mut world = World::new(form("2", 1), &[(1, Fault::Sleeps(20)), (2, Fault::Sleeps(25))]);
    (world.stored, world.catalog_hangs) = (form("1", 2), 15 * SECOND..20 * SECOND);
    assert!(world.get(0..SIZE), "{:?}", world.response);
}

#[test]
fn a_shard_that_breaks_off_is_replaced_until_too_few_are_left() {
    let mut world = coded(&[]);
    world.breaks.extend([77, 0, 0].map(|after_bytes| Break { after_bytes, ..Break::default() }));
    assert!(!world.get(0..SIZE));
    assert_eq!(world.relays.iter().map(indexes).collect::<Vec<_>>(), [[0, 1, 2, 3], [1, 2, 3, 4], [2, 3, 4, 5]]);
}

#[test]
fn a_shard_that_lags_is_replaced_and_the_next_read_avoids_it() {
    let mut world = coded(&[(2, Fault::Lags)]);
    assert!(world.get(0..SIZE));
    assert_eq!(
        world.relays.drain(..).map(|holders| indexes(&holders)).collect::<Vec<_>>(),
        [[0, 1, 2, 3], [0, 2, 3, 4]]
    );
    assert!(world.get(0..SIZE));
    assert_eq!(world.relays.iter().map(indexes).collect::<Vec<_>>(), [[0, 2, 3, 4]]);
}

#[test]
fn a_read_outlives_failures_of_all_shards_in_different_places() {
    let mut world = coded(&[]);
    world.breaks.resize(12, Break { after_bytes: 300_000, ..Break::default() });
    assert!(world.get(0..SIZE) && world.relays.len() == 13);
}

#[test]
fn a_connection_that_a_slow_client_left_idle_is_opened_again_once_at_each_position() {
    let mut world = coded(&[]);
    world.breaks.extend([0, 9, 9, 9, 0].map(|after_bytes| Break { after_bytes, after: 70 * SECOND, becomes: None }));
    assert!(world.get(0..SIZE));
    assert_eq!(indexes(world.relays.iter().map(|holders| &holders[0])), [0, 0, 0, 0, 0, 1]);
}

#[test]
fn shards_that_the_catalog_expects_elsewhere_are_found() {
    let mut world = coded(&[]);
    world.recorded = form("4+2", 2);
    assert!(world.get(0..SIZE));
    assert!(world.relays[0].iter().all(|holder| world.recorded.contains(holder)));
}

#[test]
fn locating_shows_each_shard_and_names_one_server_only_if_the_blob_can_be_read() {
    for wiped in [2, 3] {
        let mut world = coded(&(1..=wiped).map(|number| (number, Fault::Wiped)).collect::<Vec<_>>());
        world.request(VersionOperation::Locate { path: path("a"), collect: Collect::All });
        let Some(ApiResponse::AllLocated { holders, .. }) = &world.response else { panic!("{:?}", world.response) };
        let left = form("4+2", 1).into_iter().skip(wiped.into());
        assert!(holders.iter().map(|held| Holder::from_entry(&held.address)).eq(left));
        world.request(VersionOperation::Locate { path: path("a"), collect: Collect::First });
        assert_eq!(is_unavailable(&world), wiped == 3);
        assert_eq!(world.response == Some(ApiResponse::Located(address(3))), wiped == 2);
    }
}

fn forms() -> impl Strategy<Value = BTreeSet<Holder>> {
    let one = (select(&["2", "3", "2+1", "2+2", "4+2"][..]), 1..=8_u8).prop_map(|(text, first)| form(text, first));
    vec(one, 1..3).prop_map(|forms| forms.into_iter().flatten().collect())
}

proptest! {
    #[test]
    fn shards_that_lag_never_fail_a_read_and_are_not_swapped_back_and_forth(
        mut faults in btree_map(1..=6_u8, Just(Fault::Lags), 0..6),
        lost in btree_map(1..=6_u8, select(&[Fault::Wiped, Fault::Refuses, Fault::Dead, HANGS][..]), 0..3),
    ) {
        faults.extend(lost);
        let mut world = coded(&faults.clone().into_iter().collect::<Vec<_>>());
        prop_assert!(world.get(0..SIZE));
        prop_assert!(world.relays.len() <= 1 + faults.len(), "{:?}", world.relays);
        let is_fast = |holder: &Holder| faults.keys().all(|on| address(*on) != holder.server);
        prop_assert!(faults.len() > 2 || world.relays.last().unwrap().iter().all(is_fast));
    }

    #[test]
    fn a_read_succeeds_if_one_form_is_left_and_is_unavailable_otherwise(
        holders in forms(),
        faults in btree_map(1..=8_u8, select(&[Fault::Wiped, Fault::Refuses, Fault::Dead, HANGS, Fault::Sleeps(20)][..]), 0..7),
        first in 0..SIZE,
        length in prop_oneof![1..CELL_BYTES, 1..SIZE],
    ) {
        let faults: Vec<_> = faults.into_iter().collect();
        let is_lost = |holder: &Holder| faults.iter().any(|(on, fault)| address(*on) == holder.server && *fault != Fault::Sleeps(20));
        let left: BTreeSet<_> = holders.iter().filter(|holder| !is_lost(holder)).map(|holder| holder.shard).collect();
        let mut codes = left.iter().flatten().map(|shard| shard.code());
        let decodes = codes.any(|code| code.shards().filter(|shard| left.contains(&Some(*shard))).count() >= code.data());
        let mut world = World::new(holders, &faults);
        let is_read = world.get(first..SIZE.min(first + length));
        prop_assert!(is_read || (is_unavailable(&world) && !decodes && !left.contains(&None)));
        prop_assert!(world.took() <= 40 * SECOND);
    }

    #[test]
    fn a_read_follows_conversions_and_moves(holders in forms(), changes in vec((1..SIZE / 4, forms()), 1..6)) {
        let mut world = World::new(&holders | &form("3+2", 1), &[]);
        let breaks = changes.into_iter().map(|(after_bytes, holders)| Break { after_bytes, becomes: Some(holders), ..Break::default() });
        world.breaks.extend(breaks);
        prop_assert!(world.get(0..SIZE));
    }
}
