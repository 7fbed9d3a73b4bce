//! MinIO's health checks, while data servers fail.

use core::time::Duration;

use super::cluster::{Cluster, upkeep};
use crate::api_server::Unhealthy;
use crate::api_server::joining::Joining;
use crate::api_server::tests::bench::address;
use crate::api_server::verdict::{Cause, Observed};
use crate::http::refusal::Refusal;
use crate::redundancy::placement::hardware::Hardware;
use crate::s3::health::HealthCheck;

/// Longer than the time after which a silent server is gone, and shorter than that after which it is replaced.
const A_WHILE: Duration = Duration::from_secs(20);

const WRITES: HealthCheck = HealthCheck::Writes { is_for_maintenance: false };
const READS: HealthCheck = HealthCheck::Reads { is_for_maintenance: false };

/// Whether these checks pass: live, ready, reads and writes.
fn passed(cluster: &Cluster) -> [bool; 4] {
    [HealthCheck::Live, HealthCheck::Ready, READS, WRITES]
        .map(|check| cluster.apis[0].health(cluster.now, check).is_ok())
}

#[test]
fn each_check_fails_when_its_requests_do() {
    let mut cluster = Cluster::of(1, 4, 3, &upkeep());
    cluster.put("o", &[1, 2, 3]);
    cluster.pass(A_WHILE);
    assert_eq!((passed(&cluster), cluster.apis[0].write_quorum(cluster.now)), ([true; 4], 2));
    cluster.stops(1);
    cluster.stops(2);
    cluster.pass(A_WHILE);
    assert_eq!(passed(&cluster), [true; 4]);
    cluster.stops(3);
    cluster.pass(A_WHILE);
    assert_eq!(passed(&cluster), [true, true, false, false], "one copy is too few for a new object");
    assert_eq!(cluster.apis[0].health(cluster.now, READS), Err(Unhealthy::MayLackObjects { failed: 3, copies: 3 }));
    cluster.stops(4);
    cluster.pass(A_WHILE);
    assert_eq!(passed(&cluster), [true, false, false, false]);
}

#[test]
fn a_cluster_that_cannot_write_is_ready_only_after_its_start() {
    let mut cluster = Cluster::of(1, 1, 3, &upkeep());
    cluster.drained.insert(address(1));
    cluster.pass(Duration::from_millis(1));
    assert_eq!(cluster.apis[0].health(cluster.now, HealthCheck::Ready), Err(Unhealthy::Refuses(Refusal::NoSpace)));
    cluster.pass(A_WHILE);
    assert_eq!(passed(&cluster), [true, true, true, false]);
}

#[test]
fn a_new_machine_is_not_ready_until_it_hears_a_disk_that_it_seeks() {
    let mut cluster = Cluster::of(1, 3, 3, &upkeep());
    cluster.pass(A_WHILE);
    cluster.apis[0].note_joining(Joining::Undecided);
    assert_eq!(passed(&cluster), [true, true, true, false]);
    cluster.apis[0].note_joining(Joining::Seeking([address(9)].into()));
    assert_eq!(passed(&cluster), [true, false, false, false]);
    assert_eq!(cluster.apis[0].verdict(cluster.now, &Observed::default())[0].cause, Cause::NotJoined);
    cluster.apis[0].note_joining(Joining::Seeking([address(3), address(9)].into()));
    assert_eq!(passed(&cluster), [true; 4]);
}

#[test]
fn an_outdated_server_is_live_but_not_ready() {
    let mut cluster = Cluster::of(1, 3, 3, &upkeep());
    cluster.pass(A_WHILE);
    let observed = Observed { is_outdated: true, ..Observed::default() };
    let checks = [HealthCheck::Live, HealthCheck::Ready, WRITES];
    let outcomes = checks.map(|check| cluster.apis[0].check(cluster.now, check, &observed));
    assert_eq!(outcomes, [Ok(()), Err(Unhealthy::Outdated), Err(Unhealthy::Outdated)]);
}

#[test]
fn maintenance_needs_a_copy_on_another_machine() {
    for (machines, expected) in [(["a", "a", "a"], Err(Unhealthy::NeedsEveryMachine)), (["a", "a", "b"], Ok(()))] {
        let mut cluster = Cluster::of(1, 3, 3, &upkeep());
        for (number, machine) in (1..).zip(machines) {
            cluster.hardware.insert(address(number), Hardware::new(machine.parse().unwrap(), None));
        }
        cluster.put("o", &[1, 2, 3]);
        cluster.pass(A_WHILE);
        assert_eq!(cluster.apis[0].health(cluster.now, HealthCheck::Writes { is_for_maintenance: true }), expected);
        assert_eq!(passed(&cluster), [true; 4]);
    }
}
