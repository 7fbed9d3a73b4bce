//! Reads and updates the two lists of addresses that each data server keeps: the *current* data servers of its cluster, and the
//! *former* ones, which no longer belong to it. [`lode_core::cluster::membership::former`] says what they are for.

use std::collections::BTreeSet;
use std::time::Duration;

use futures::StreamExt as _;
use lode_core::base::address::ServerAddress;
use lode_core::catalog::stale::{CatalogId, Memory};
use lode_core::cluster::membership::former::KnownPeers;
use lode_core::http::transfer::TransferFailure;

use crate::http::client::HttpClient;
use crate::node::questions::{exchange_former, exchange_memory};

/// Time limit for a data server's answer. It may have to wait for its disk to spin up.
const TIMEOUT: Duration = Duration::from_secs(20);

/// How many data servers are asked concurrently.
const CONCURRENCY: usize = 64;

/// The request for the current servers must name a catalog, but data servers keep one list of addresses for all catalogs.
const ANY_CATALOG: CatalogId = CatalogId::new(0);

/// Reads what these data servers remember about the others. Also returns those that have not answered.
pub async fn known_peers(client: &HttpClient, servers: &[ServerAddress]) -> (KnownPeers, BTreeSet<ServerAddress>) {
    let read_lists = async |server: &ServerAddress| {
        let current = exchange_memory(client, server, ANY_CATALOG, &Memory::default(), TIMEOUT).await?.servers;
        let former = exchange_former(client, server, &BTreeSet::new(), TIMEOUT).await;
        // An earlier release has no list of former servers.
        Ok::<_, TransferFailure>((current, former.unwrap_or_default()))
    };
    let answers: Vec<_> = servers.iter().map(read_lists).collect();
    let answers: Vec<_> = futures::stream::iter(answers).buffered(CONCURRENCY).collect().await;
    let mut all = KnownPeers::default();
    let mut silent = BTreeSet::new();
    for (server, answer) in servers.iter().zip(answers) {
        match answer {
            Ok((current, former)) => all.add(current, former),
            Err(_) => _ = silent.insert(server.clone()),
        }
    }
    (all, silent)
}

/// Tells these data servers that the `former` ones no longer belong to the cluster. Returns those that have not recorded
/// it, with the reasons.
pub async fn tell_former(
    client: &HttpClient,
    servers: &[ServerAddress],
    former: &BTreeSet<ServerAddress>,
) -> Vec<(ServerAddress, TransferFailure)> {
    let answers: Vec<_> = servers.iter().map(|server| exchange_former(client, server, former, TIMEOUT)).collect();
    let answers: Vec<_> = futures::stream::iter(answers).buffered(CONCURRENCY).collect().await;
    servers.iter().zip(answers).filter_map(|(server, answer)| Some((server.clone(), answer.err()?))).collect()
}

/// Tells a data server that these others belong to the cluster.
pub(crate) async fn tell_current(
    client: &HttpClient,
    server: &ServerAddress,
    servers: BTreeSet<ServerAddress>,
) -> Result<(), TransferFailure> {
    let to_remember = Memory { servers, ..Memory::default() };
    exchange_memory(client, server, ANY_CATALOG, &to_remember, TIMEOUT).await?;
    Ok(())
}
