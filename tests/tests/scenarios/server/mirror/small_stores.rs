//! Half of two or four real file systems die or freeze while the server runs. No request fails.

use lode_tests::disks::ext4::Ext4;
use lode_tests::server::OneMachine;
use lode_tests::verdict::Judged as _;

use super::mixed_load::{MixedLoad, Running};
use super::{assert_no_recovery, await_members, await_voters};
use crate::server::bad_days::follow;
use crate::server::frozen::{await_failure, mount_new_disk, mounted};
use crate::server::printed;

/// Each disk is the first of a pair at least once, so the test also runs without that disk alone.
const PAIRS_OF_FOUR: [&[usize]; 6] = [&[0, 1], &[1, 2], &[2, 3], &[3, 0], &[0, 2], &[1, 3]];
const EACH_OF_TWO: [&[usize]; 2] = [&[0], &[1]];

#[derive(Debug, Clone, Copy)]
enum Fault {
    Death,
    Freeze,
}

impl Fault {
    /// Returns once the store has noticed the fault.
    fn strike(self, store: &OneMachine, disks: &[Ext4], at: usize) {
        println!("{self:?} of disk {at}");
        match self {
            Self::Death => {
                disks[at].shut_down();
                await_failure(store, at);
            }
            Self::Freeze => {
                disks[at].freeze();
                let named = format!("d{} does not respond", at + 1);
                store.await_verdict(&named, |all| {
                    all.iter().any(|finding| finding["summary"].to_string().contains(&named)).then_some(())
                });
            }
        }
    }

    fn end(self, store: &OneMachine, disks: &mut Vec<Ext4>, at: usize) {
        match self {
            Self::Death => {
                let advice = await_failure(store, at);
                mount_new_disk(store, disks, at);
                follow(store, &advice, "replace");
            }
            Self::Freeze => disks[at].thaw(),
        }
    }
}

/// Waits until the store survives as much as a new one.
fn await_full_protection(store: &OneMachine) {
    let disks = store.folders.len();
    store.await_filled();
    await_members(store, disks / 2 + 1);
    await_voters(store, disks);
    store.await_health();
}

/// Takes half of the disks out of service, one after the other.
fn lose_half(store: &OneMachine, disks: &[Ext4], running: &Running<'_>, fault: Fault, half: &[usize]) {
    for at in half {
        fault.strike(store, disks, *at);
        running.await_progress();
        printed(&store.lode(&["health", "--writes", "--address", &store.s3.to_string()]));
    }
    await_voters(store, half.len());
}

/// The next start must have all changes, without a recovery or a confirmation.
fn assert_restart_keeps(store: &mut OneMachine, load: &MixedLoad) {
    store.process().kill();
    store.start();
    assert_no_recovery(store);
    load.assert_kept(store);
}

#[test]
#[ignore = "needs root and a loop device"]
fn one_of_two_disks_dies_without_a_failed_request_and_the_other_starts_alone() {
    let (mut store, disks) = mounted(2, &[]);
    let load = MixedLoad::default();
    await_members(&store, 2);
    load.run(&store, |running| lose_half(&store, &disks, running, Fault::Death, &[0]));
    assert_restart_keeps(&mut store, &load);
}

fn survives_in_turn(fault: Fault, halves: &[&[usize]]) {
    let (mut store, mut disks) = mounted(2 * halves[0].len(), &[]);
    let load = MixedLoad::default();
    await_full_protection(&store);
    for half in halves {
        load.run(&store, |running| {
            lose_half(&store, &disks, running, fault, half);
            half.iter().for_each(|at| fault.end(&store, &mut disks, *at));
            await_voters(&store, disks.len());
        });
        await_full_protection(&store);
    }
    assert_restart_keeps(&mut store, &load);
}

/// These tests limit how long the filling of a new disk may take, so they need the machine for themselves. `tests/run` finds them by
/// the name of this module.
mod alone {
    use super::{EACH_OF_TWO, Fault, PAIRS_OF_FOUR, survives_in_turn};

    #[test]
    #[ignore = "takes minutes: tests/run --all"]
    fn each_of_two_disks_dies_in_turn() {
        survives_in_turn(Fault::Death, &EACH_OF_TWO);
    }

    #[test]
    #[ignore = "takes minutes: tests/run --all"]
    fn each_of_two_disks_freezes_in_turn() {
        survives_in_turn(Fault::Freeze, &EACH_OF_TWO);
    }

    #[test]
    #[ignore = "takes minutes: tests/run --all"]
    fn each_two_of_four_disks_die_in_turn() {
        survives_in_turn(Fault::Death, &PAIRS_OF_FOUR);
    }

    #[test]
    #[ignore = "takes minutes: tests/run --all"]
    fn each_two_of_four_disks_freeze_in_turn() {
        survives_in_turn(Fault::Freeze, &PAIRS_OF_FOUR);
    }
}
