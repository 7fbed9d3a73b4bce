//! A cluster with short upkeep intervals, and a way to see which blobs its data servers hold.

use std::collections::{BTreeMap, BTreeSet};
use std::net::SocketAddr;
use std::time::Duration;

use crate::cluster::Cluster;
use crate::http;

/// How long the upkeep may take to finish its work on a busy machine.
pub const LIMIT: Duration = Duration::from_secs(90);

/// How long a data server may be gone before its copies are replaced.
pub const REPAIR_AFTER: Duration = Duration::from_secs(5);

/// Starts two API servers with a shared catalog and `datas` data servers. Objects have three copies. If `catalog` is
/// `None`, the cluster uses its own SQLite file.
///
/// # Panics
/// If the cluster does not come up.
#[must_use]
pub fn hurried(bus: &str, catalog: Option<&str>, datas: u8) -> Cluster {
    let mut cluster = Cluster::empty(bus);
    let repair_after = format!("{}s", REPAIR_AFTER.as_secs());
    let catalog = catalog.map_or_else(|| cluster.catalog(), str::to_owned);
    let api = [
        ["--catalog", &catalog],
        ["--copies", "3"],
        ["--repair-after", &repair_after],
        ["--audit-every", "4s"],
        ["--garbage-age", "6s"],
        ["--set-aside-for", "0s"],
        ["--heartbeat-period", "1s"],
        ["--expiry", "3s"],
    ];
    let api: Vec<String> = api.into_iter().flatten().map(str::to_owned).collect();
    for index in 0..datas {
        let root = cluster.root(usize::from(index));
        cluster.add_data_in(&root, &["--heartbeat-period".to_owned(), "1s".to_owned()]);
    }
    (0..2).for_each(|_| cluster.add_api_with(&api));
    cluster.wait_until_ready();
    cluster
}

/// Maps each blob's id to the indexes of the running data servers that hold it. The change log is left out: it also
/// grows when a write has failed.
#[must_use]
pub fn held(cluster: &Cluster) -> BTreeMap<String, BTreeSet<usize>> {
    held_but(cluster, batches_on)
}

/// Like [`held`], with the blobs of the change log.
#[must_use]
pub fn held_with_log(cluster: &Cluster) -> BTreeMap<String, BTreeSet<usize>> {
    held_but(cluster, |_| BTreeSet::new())
}

fn held_but(cluster: &Cluster, left_out: fn(SocketAddr) -> BTreeSet<String>) -> BTreeMap<String, BTreeSet<usize>> {
    let mut held: BTreeMap<String, BTreeSet<usize>> = BTreeMap::new();
    for (index, data) in cluster.datas.iter().enumerate().filter(|(_, data)| data.is_alive()) {
        let told = http::get(data.address, "/blobs/").expect(200).text();
        let (blobs, left_out) = (told.lines().filter_map(|line| line.split(' ').next()), left_out(data.address));
        for blob in blobs.filter(|word| word.len() == 33 && !left_out.contains(*word)) {
            held.entry(blob.to_owned()).or_default().insert(index);
        }
    }
    held
}

/// The blobs of the change log on this data server. None if it cannot read its disk.
#[must_use]
pub fn batches_on(data: SocketAddr) -> BTreeSet<String> {
    let told = http::get(data, "/blobs/?full=1").text();
    let batches = told.lines().filter(|line| line.contains("lode.buckets"));
    batches.filter_map(|line| Some(line.split_once(' ')?.0.to_owned())).collect()
}
