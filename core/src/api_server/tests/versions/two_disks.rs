//! Writes go on when one of two disks fails or hangs.

use core::time::Duration;

use super::super::bench::{address, of_ours};
use super::cluster::{Cluster, Fault, path};
use crate::api_server::halves::OwnDisks;
use crate::api_server::messages::ApiInput;
use crate::api_server::messages::versions::{VersionOperation, VersionResponse};
use crate::cluster::bus::BusEvent;
use crate::cluster::wire::DiskFault;
use crate::http::conditions::Conditions;
use crate::http::refusal::Refusal;

/// Both data servers send a heartbeat, and the second one reports this fault.
fn hear_with(cluster: &mut Cluster, fault: DiskFault) {
    let mut heartbeat = of_ours(2);
    heartbeat.details.as_mut().unwrap().accepts_writes = false;
    let mut faulty = heartbeat.to_message();
    fault.tell(&mut faulty);
    for message in [of_ours(1).to_message(), faulty] {
        let effects = cluster.bench.feed(ApiInput::Bus(BusEvent::Heartbeat(message.into())));
        cluster.carry_out(effects);
    }
}

#[test]
fn a_deletion_does_without_a_disk_that_has_failed() {
    let mut cluster = Cluster::of(2);
    cluster.put("a", &[]);
    hear_with(&mut cluster, DiskFault::Broken);
    cluster.request(VersionOperation::Delete { path: path("a"), conditions: Conditions::default() });
    assert!(matches!(cluster.last_version_response(), VersionResponse::Deleted { .. }));
    assert_eq!(cluster.read("a").unwrap().holders, [address(1)]);
}

#[test]
fn a_disk_that_hangs_is_waited_for_only_while_it_may_be_spinning_up() {
    let mut cluster = Cluster::of(2);
    hear_with(&mut cluster, DiskFault::Stuck);
    cluster.put("a", &[]);
    for _ in 0..30 {
        assert!(cluster.responses.is_empty());
        hear_with(&mut cluster, DiskFault::Stuck);
        cluster.pass(Duration::from_secs(1));
    }
    assert!(matches!(cluster.last_version_response(), VersionResponse::Written { .. }));
    assert_eq!(cluster.read("a").unwrap().holders, [address(1)]);
}

#[test]
fn a_write_that_loses_a_copy_succeeds_only_on_one_machine() {
    let mut cluster = Cluster::of(2);
    cluster.uploads = [Fault::FailsForGood].into();
    cluster.put("a", &[]);
    assert!(matches!(cluster.last_refusal(), Refusal::NotStored { .. }));

    let mut cluster = Cluster::of(2);
    let all = [address(1), address(2)].into();
    cluster.bench.server.own_disks = Some(OwnDisks { all, home: None, serves_old_state: false });
    cluster.uploads = [Fault::FailsForGood].into();
    cluster.put("a", &[]);
    assert!(matches!(cluster.last_version_response(), VersionResponse::Written { .. }));
    assert_eq!(cluster.holders("a").len(), 1);
}
