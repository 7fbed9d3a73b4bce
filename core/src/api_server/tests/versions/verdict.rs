//! The verdict names causes, and the worst first.

use alloc::vec::Vec;
use core::time::Duration;

use super::super::bench::{address, of_ours};
use super::cluster::{Cluster, Fault, LAST_COPY_WAIT};
use crate::api_server::messages::ApiInput;
use crate::api_server::verdict::{Cause, Observed};
use crate::base::id::Incarnation;
use crate::cluster::bus::BusEvent;
use crate::cluster::wire::DiskFault;
use crate::s3::health::HealthCheck;

fn causes(cluster: &Cluster, observed: &Observed) -> Vec<Cause> {
    cluster.bench.server.verdict(cluster.bench.now, observed).iter().map(|finding| finding.cause).collect()
}

#[test]
fn a_failed_disk_is_not_called_full_and_can_be_forgotten() {
    let (mut cluster, mut heartbeat) = (Cluster::kept_up(4), of_ours(1));
    heartbeat.details.as_mut().unwrap().accepts_writes = false;
    let mut heartbeat = heartbeat.to_message();
    DiskFault::Broken.tell(&mut heartbeat);
    let heartbeat = ApiInput::Bus(BusEvent::Heartbeat(heartbeat.into()));
    cluster.bench.feed(heartbeat.clone());
    assert_eq!(causes(&cluster, &Observed::default()), [Cause::DiskFailed]);
    cluster.bench.feed(ApiInput::Forget { server: address(1) });
    cluster.bench.feed(heartbeat);
    assert_eq!(
        causes(&cluster, &Observed::default()),
        [Cause::LittleSpace, Cause::Repairing],
        "the others are 94 % full"
    );
}

#[test]
fn a_full_catalog_fails_only_the_check_of_writes_and_the_bus_fails_none() {
    let mut cluster = Cluster::kept_up(3);
    cluster.bench.feed(ApiInput::Bus(BusEvent::Down));
    let full = Observed { is_catalog_full: true, ..Observed::default() };
    assert_eq!(causes(&cluster, &full), [Cause::CatalogFull, Cause::Bus, Cause::LittleSpace]);
    let passes = |check, observed| cluster.bench.server.check(cluster.bench.now, check, observed).is_ok();
    let (writes, nothing) = (HealthCheck::Writes { is_for_maintenance: false }, Observed::default());
    assert!(passes(writes, &nothing) && passes(HealthCheck::Ready, &full) && !passes(writes, &full));
}

#[test]
fn a_write_without_its_last_copy_is_told() {
    let mut cluster = Cluster::kept_up(3);
    cluster.uploads.push_back(Fault::Late);
    cluster.put("a", &[]);
    cluster.pass(LAST_COPY_WAIT);
    assert_eq!(causes(&cluster, &Observed::default()).first(), Some(&Cause::WeakWrites));
}

#[test]
fn restarts_are_not_taken_for_servers_with_one_address() {
    for (runs, is_found) in [([101, 102, 102, 103, 103, 103], false), ([101, 102, 101, 102, 101, 102], true)] {
        let mut cluster = Cluster::of(1);
        for run in runs {
            cluster.bench.pass(Duration::from_millis(2500));
            cluster.says(1, |details| details.incarnation = Incarnation::new(run));
        }
        assert_eq!(causes(&cluster, &Observed::default()).contains(&Cause::SameAddress), is_found);
    }
}
