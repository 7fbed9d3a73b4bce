//! Which data servers learn of commits, so that a restored catalog is noticed and can be reconciled.

use alloc::collections::{BTreeMap, BTreeSet};
use alloc::format;
use alloc::vec::Vec;
use core::time::Duration;

use super::super::bench::address;
use super::cluster::{Cluster, Fault, LAST_COPY_WAIT};
use crate::base::address::ServerAddress;
use crate::catalog::stale::COMMITS_PER_RUN;
use crate::object::BlobId;

const SECOND: Duration = Duration::from_secs(1);

/// Lets a second pass, and returns the latest commit that each data server is told about.
fn told(cluster: &mut Cluster) -> BTreeMap<ServerAddress, BlobId> {
    cluster.pass(SECOND);
    cluster.told.drain(..).map(|(server, commits)| (server, commits[0])).collect()
}

/// What [`told`] returns if these servers learn of the current version of this key.
fn all_know(cluster: &mut Cluster, servers: BTreeSet<ServerAddress>, key: &str) -> BTreeMap<ServerAddress, BlobId> {
    let blob = cluster.read(key).unwrap().record.blob;
    servers.into_iter().map(|server| (server, blob)).collect()
}

fn put_many(cluster: &mut Cluster, count: usize) {
    (0..count).for_each(|number| _ = cluster.put(&format!("many/{number}"), &[]));
}

#[test]
fn all_holders_of_the_latest_commit_are_told_also_if_a_copy_is_late() {
    let mut cluster = Cluster::kept_up(3);
    for key in ["first", "second"] {
        cluster.uploads.extend([Fault::None, Fault::None, Fault::Late]);
        cluster.put(key, &[]);
        cluster.late_ones_end();
        let expected = all_know(&mut cluster, (1..=3).map(address).collect(), key);
        assert_eq!(told(&mut cluster), expected);
    }
}

#[test]
fn a_late_copy_of_an_old_commit_does_not_make_it_the_latest() {
    let mut cluster = Cluster::kept_up(3);
    cluster.uploads.extend([Fault::None, Fault::None, Fault::Late]);
    cluster.put("old", &[]);
    cluster.pass(LAST_COPY_WAIT);
    put_many(&mut cluster, COMMITS_PER_RUN);
    cluster.put("last", &[]);
    cluster.late_ones_end();
    let expected = all_know(&mut cluster, (1..=3).map(address).collect(), "last");
    assert_eq!(told(&mut cluster), expected);
}

#[test]
fn every_holder_is_told_until_it_has_confirmed_once() {
    let mut cluster = Cluster::kept_up(8);
    let mut rounds = Vec::new();
    for (silent, puts) in [((1..=8).map(address).collect(), 40), (BTreeSet::new(), 1), (BTreeSet::new(), 40)] {
        cluster.silent = silent;
        put_many(&mut cluster, puts);
        rounds.push(told(&mut cluster).len());
    }
    assert_eq!(rounds, [0, 8, 3]);
}
