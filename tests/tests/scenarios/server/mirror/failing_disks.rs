//! Real file systems die and freeze under the mirror that a new store gets by default. Clients notice nothing.

use std::time::Duration;

use lode_tests::disks::ext4::Ext4;
use lode_tests::server::OneMachine;
use lode_tests::verdict::Judged as _;

use super::ledger::{Ledger, Progress};
use super::replica::Replica;
use super::webhook::Webhook;
use super::{assert_no_recovery, await_log, await_members, await_members_without};
use crate::server::bad_days::follow;
use crate::server::frozen::{await_failure, mount_new_disk, mounted};

/// No request may take longer while disks fail.
const REQUEST_LIMIT: Duration = Duration::from_secs(5);

#[test]
#[ignore = "needs root and a loop device"]
fn one_member_dies_and_another_freezes_without_a_failed_request() {
    let (store, disks) = mounted(6, &[]);
    let mut ledger = Ledger::new(&store);
    let members = await_members(&store, 3);
    ledger.under_load(|progress| {
        disks[members[0]].shut_down();
        await_members_without(&store, &members[..1]);
        disks[members[1]].freeze();
        await_members_without(&store, &members[..2]);
        progress.await_changes();
        disks[members[1]].thaw();
    });
    for at in &members[..2] {
        await_log(&store, &format!("the catalog's copy in {}", store.folders[*at].display()));
    }
    ledger.assert_exact(&store);
}

/// Runs `faults` on six disks under load, while a webhook and a replication target are down. Then checks all that was acknowledged.
fn survives(faults: impl FnOnce(&OneMachine, &mut Vec<Ext4>, &Progress)) {
    let (mut store, mut disks) = mounted(6, &[]);
    let mut ledger = Ledger::new(&store);
    let webhook = Webhook::register(&store);
    let replica = Replica::register(&store);
    await_members(&store, 3);
    ledger.under_load(|progress| faults(&store, &mut disks, progress));
    let slowest = ledger.slowest_request();
    assert!(slowest <= REQUEST_LIMIT, "a request took {slowest:?}");
    ledger.assert_exact(&store);

    // So far, the answers may have come from the server's memory.
    store.process().kill();
    store.start();
    assert_no_recovery(&store);
    ledger.assert_exact(&store);
    webhook.assert_gets_all_events(&store, &ledger);
    replica.assert_catches_up(&store, &ledger);
}

fn await_full_protection(store: &OneMachine) {
    store.await_filled();
    store.await_health_except(&["target_down", "replica_failing", "replica_behind"]);
    await_members(store, 3);
}

/// Lets these disks die together, and replaces them as the store advises.
fn kill_and_replace(store: &OneMachine, disks: &mut Vec<Ext4>, progress: &Progress, dead: &[usize]) {
    println!("the disks {dead:?} die");
    dead.iter().for_each(|at| disks[*at].shut_down());
    await_members_without(store, dead);
    progress.await_changes();
    for &at in dead {
        let advice = await_failure(store, at);
        mount_new_disk(store, disks, at);
        follow(store, &advice, "replace");
    }
    await_full_protection(store);
}

/// These tests limit how long a request and the filling of a new disk may take, so they need the machine for themselves.
/// `tests/run` finds them by the name of this module.
mod alone {
    use lode_tests::verdict::Judged as _;

    use super::{await_full_protection, await_members, await_members_without, kill_and_replace, survives};

    #[test]
    #[ignore = "takes minutes: tests/run --all"]
    fn each_of_six_disks_dies_in_turn_and_clients_notice_nothing() {
        survives(|store, disks, progress| {
            for at in 0..disks.len() {
                kill_and_replace(store, disks, progress, &[at]);
            }
        });
    }

    #[test]
    #[ignore = "takes minutes: tests/run --all"]
    fn each_of_six_disks_freezes_in_turn_and_clients_notice_nothing() {
        survives(|store, disks, progress| {
            for (at, disk) in disks.iter().enumerate() {
                disk.freeze();
                let named = format!("d{} does not respond", at + 1);
                store.await_verdict(&named, |all| {
                    all.iter().any(|finding| finding["summary"].to_string().contains(&named)).then_some(())
                });
                await_members_without(store, &[at]);
                progress.await_changes();
                disk.thaw();
                await_full_protection(store);
            }
        });
    }

    #[test]
    #[ignore = "takes minutes: tests/run --all"]
    fn two_members_die_together_and_clients_notice_nothing() {
        survives(|store, disks, progress| {
            for survivor in 0..3 {
                let mut dead = await_members(store, 3);
                dead.remove(survivor);
                kill_and_replace(store, disks, progress, &dead);
            }
        });
    }
}
