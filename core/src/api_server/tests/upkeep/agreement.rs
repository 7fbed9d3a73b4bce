//! Data servers whose heartbeats arrive, but that do not work for one API server, or for all.

use alloc::format;
use alloc::vec::Vec;
use core::time::Duration;

use super::cluster::{Cluster, upkeep};
use crate::api_server::tests::bench::address;
use crate::object::BlobId;

const MINUTE: Duration = Duration::from_secs(60);

/// Five data servers and three copies. The blobs are on the servers 1, 2 and 3, and fill several pages of a check.
fn cluster(apis: u64) -> (Cluster, Vec<BlobId>) {
    let mut cluster = Cluster::of(apis, 5, 3, &upkeep());
    let blobs = (0..12).map(|number| cluster.put(&format!("{number}"), &[1, 2, 3])).collect();
    cluster.pass(MINUTE);
    (cluster, blobs)
}

/// How many blobs have a copy on a server other than 1, 2 and 3.
fn copied(cluster: &Cluster, blobs: &[BlobId]) -> usize {
    let is_copied = |blob: &&BlobId| cluster.holders(**blob).iter().any(|holder| *holder > address(3));
    blobs.iter().filter(is_copied).count()
}

#[test]
fn what_two_api_servers_find_sick_is_replaced() {
    let (mut cluster, blobs) = cluster(2);
    cluster.hung.insert(address(1));
    cluster.pass(10 * MINUTE);
    assert_eq!(copied(&cluster, &blobs), blobs.len());
}

#[test]
fn one_bad_link_causes_no_copies() {
    let (mut cluster, blobs) = cluster(2);
    cluster.cut_off.insert((0, address(1)));
    cluster.pass(60 * MINUTE);
    assert!(cluster.apis[0].membership().found_sick_since(&address(1)).is_some());
    assert_eq!(copied(&cluster, &blobs), 0);
}

#[test]
fn two_of_three_api_servers_decide_for_all() {
    let (mut cluster, blobs) = cluster(3);
    cluster.cut_off.extend([0, 1].map(|api| (api, address(1))));
    cluster.pass(10 * MINUTE);
    assert_eq!(copied(&cluster, &blobs), blobs.len());
    // The third one finds no copy superfluous.
    let before: Vec<_> = blobs.iter().map(|blob| cluster.holders(*blob)).collect();
    cluster.pass(30 * MINUTE);
    let after: Vec<_> = blobs.iter().map(|blob| cluster.holders(*blob)).collect();
    assert_eq!(before, after);
}

#[test]
fn a_single_api_server_waits_longer_and_replaces_little() {
    let (mut cluster, blobs) = cluster(1);
    cluster.hung.insert(address(1));
    cluster.pass(5 * MINUTE);
    assert_eq!(copied(&cluster, &blobs), 0);
    cluster.pass(10 * MINUTE);
    assert_eq!(copied(&cluster, &blobs), blobs.len());
    // A second one is not given up as long as the first is.
    cluster.hung.insert(address(2));
    cluster.pass(30 * MINUTE);
    let copies_in_use = |blob: &BlobId| cluster.holders(*blob).iter().filter(|holder| **holder > address(3)).count();
    assert!(blobs.iter().all(|blob| copies_in_use(blob) == 1));
}

#[test]
fn a_server_that_works_again_counts_again() {
    let (mut cluster, blobs) = cluster(2);
    cluster.hung.insert(address(1));
    cluster.pass(10 * MINUTE);
    cluster.hung.clear();
    cluster.pass(10 * MINUTE);
    // There is one copy too many then, and it is removed.
    assert!(blobs.iter().all(|blob| cluster.holders(*blob).len() == 3));
}
