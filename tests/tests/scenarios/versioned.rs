//! The guarantees of the mode with versions and copies, tested with real processes: `lode api` and `lode data`,
//! RabbitMQ, SQLite and PostgreSQL, HTTP. Each file has constants for durations and repetitions; `lode_tests::base::extent`
//! says when they are larger.

mod broker_outage;
mod crashes;
mod database_outages;
mod first_writer;
mod foreign_client;
mod full_disks;
mod lagging_standby;
mod one_name;
mod two_at_once;

use std::net::SocketAddr;

use lode_tests::cluster::Cluster;

/// Starts two API servers with a shared catalog and `datas` data servers. If `catalog` is `None`, the cluster uses its
/// own SQLite file.
fn cluster(bus: &str, catalog: Option<&str>, datas: u8) -> Cluster {
    let mut cluster = Cluster::empty(bus);
    (0..datas).for_each(|_| cluster.add_data());
    (0..2).for_each(|_| add_api(&mut cluster, catalog));
    cluster.wait_until_ready();
    cluster
}

pub(crate) fn add_api(cluster: &mut Cluster, catalog: Option<&str>) {
    let catalog = catalog.map_or_else(|| cluster.catalog(), str::to_owned);
    cluster.add_api_with(&["--catalog".to_owned(), catalog, "--copies".to_owned(), "3".to_owned()]);
}

fn addresses(cluster: &Cluster) -> Vec<SocketAddr> {
    cluster.apis.iter().map(|api| api.address).collect()
}
