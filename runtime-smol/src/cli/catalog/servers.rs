//! Finds the data servers that a recovery must read.
//!
//! A recovered catalog lacks the objects that are stored only on data servers that were not read. So each data server of the
//! cluster must either be read, or be explicitly left out with `--without`.

mod bus;

use std::collections::BTreeSet;
use std::time::Duration;

use futures::future::join_all;
use http_types::Method;
use lode_core::base::address::{DiskId, ServerAddress};
use lode_core::catalog::stale::CatalogId;
use lode_smol::data::DISKS_TARGET;
use lode_smol::http::client::{HttpClient, Request};
use lode_smol::recovery;

pub(super) use self::bus::discover_on_bus;
use crate::cli::cluster::{asks_for_cluster_key, refusal};
use crate::startup::failure::Failure;
use crate::startup::output::remark;

/// How long a server may take to list its disks, or to say whether it accepts this client.
const PROBE_TIMEOUT: Duration = Duration::from_secs(5);

/// The maximum size of the list of one machine's disks.
const MAX_DISK_LIST_BYTES: usize = 1024 * 1024;

/// The data servers to read, and those to leave out.
pub(in crate::cli) struct Servers {
    pub(in crate::cli) to_read: Vec<ServerAddress>,
    pub(in crate::cli) left_out: Vec<ServerAddress>,
    /// Servers that were drained or declared lost. A backup of the catalog may still list copies on them.
    pub(in crate::cli) former: BTreeSet<ServerAddress>,
}

impl Servers {
    /// Selects exactly the servers at these addresses, except for those to leave out.
    ///
    /// # Errors
    /// If none is left to read, or if one refuses this client.
    pub(in crate::cli) async fn named(
        client: &HttpClient,
        named: &[ServerAddress],
        left_out: &[ServerAddress],
    ) -> Result<Self, Failure> {
        // `--without` can name a whole machine or one of its disks, so it applies before and after the disks are looked up.
        let addresses = Self::excluding(named, left_out)?;
        let disks = expand_machines_to_disks(client, &addresses.to_read).await;
        let servers = Self::excluding(&disks, left_out)?;
        check_cluster_key(client, &servers.to_read).await?;
        Ok(servers.without_former(client).await)
    }

    /// Selects these servers, and all others that can be found by asking each server which ones it remembers.
    ///
    /// # Errors
    /// The same as for [`named`](Self::named).
    pub(in crate::cli) async fn discover(
        client: &HttpClient,
        mut known: BTreeSet<ServerAddress>,
        left_out: &[ServerAddress],
    ) -> Result<Self, Failure> {
        let mut visited: BTreeSet<_> = left_out.iter().cloned().collect();
        loop {
            let unvisited: Vec<_> = known.difference(&visited).cloned().collect();
            if unvisited.is_empty() {
                break;
            }
            let disks = expand_machines_to_disks(client, &unvisited).await;
            known.extend(remembered_servers(client, &disks).await);
            visited.extend(unvisited);
        }
        let known: Vec<_> = known.into_iter().collect();
        Self::named(client, &known, left_out).await
    }

    /// Warns that the recovered catalog is incomplete, if `--without` has left out any servers.
    pub(in crate::cli) fn warn_of_left_out(&self) {
        if !self.left_out.is_empty() {
            let left_out: Vec<&str> = self.left_out.iter().map(ServerAddress::as_str).collect();
            remark(&format!(
                "warning: {} left out: the catalog lacks objects that are stored only there, and changes to tags, \
                 ACLs, access keys and settings that are recorded only there. Their data is kept: run `lode catalog \
                 recover` with all data servers once they answer. If one never returns, run `lode forget --force` \
                 for it, and then recover again",
                left_out.join(", ")
            ));
        }
    }

    /// Selects the named servers that are not left out. Both lists become sorted and free of duplicates.
    fn excluding(named: &[ServerAddress], left_out: &[ServerAddress]) -> Result<Self, Failure> {
        let left_out: BTreeSet<ServerAddress> = left_out.iter().cloned().collect();
        let named: BTreeSet<ServerAddress> = named.iter().cloned().collect();
        let to_read: Vec<ServerAddress> = named.difference(&left_out).cloned().collect();
        if to_read.is_empty() {
            return Err(Failure::Usage(
                "no data server is left to read: give at least one that is not in --without".to_owned(),
            ));
        }
        Ok(Self { to_read, left_out: left_out.into_iter().collect(), former: BTreeSet::new() })
    }

    /// Drops the servers that no longer belong to the cluster, because nothing is missing without them. One that is named and
    /// still answers is read anyway.
    async fn without_former(mut self, client: &HttpClient) -> Self {
        let (known, silent) = recovery::known_peers(client, &self.to_read).await;
        self.former = known.former();
        self.to_read.retain(|server| !(silent.contains(server) && self.former.contains(server)));
        self.left_out.retain(|server| !self.former.contains(server));
        self
    }

    /// # Errors
    /// If one of the `known` data servers still belongs to the cluster, but is neither read nor explicitly left out.
    pub(in crate::cli) fn check_all_named(&self, known: &BTreeSet<ServerAddress>) -> Result<(), Failure> {
        let members = known.difference(&self.former);
        let unnamed = members.filter(|server| !self.to_read.contains(server) && !self.left_out.contains(server));
        let messages: Vec<String> = unnamed
            .map(|server| {
                format!("{server} is a data server of this cluster, but is neither in --data nor in --without")
            })
            .collect();
        if messages.is_empty() { Ok(()) } else { Err(Failure::ServersMissed(messages)) }
    }
}

/// Returns the data servers that any of these remembers. Servers that do not answer are reported later, when they are read.
pub(in crate::cli) async fn remembered_servers(
    client: &HttpClient,
    servers: &[ServerAddress],
) -> BTreeSet<ServerAddress> {
    // Data servers keep one list for all catalogs, so the catalog ID does not matter.
    let (memory, _unanswered) = recovery::memory_of_some(client, servers, CatalogId::new(0)).await;
    memory.servers
}

/// Replaces the address of each machine with the IDs of its disks, and tells the client where they are. All other addresses
/// stay: those of single data servers, and those that do not answer, which the next request reports.
async fn expand_machines_to_disks(client: &HttpClient, addresses: &[ServerAddress]) -> Vec<ServerAddress> {
    let lookups = addresses.iter().map(|address| async move {
        let Some(disks) = list_disks(client, address).await else { return vec![address.clone()] };
        for disk in &disks {
            client.disks().insert(*disk, address.clone());
        }
        disks.into_iter().map(Into::into).collect()
    });
    join_all(lookups).await.concat()
}

async fn list_disks(client: &HttpClient, address: &ServerAddress) -> Option<Vec<DiskId>> {
    let request = Request::new(Method::Get, DISKS_TARGET).head_limit(PROBE_TIMEOUT);
    let response = client.send(address, &request).await.ok()?;
    if response.status() != 200 {
        return None;
    }
    let body = response.read_whole(MAX_DISK_LIST_BYTES).await.ok()?;
    let ids: Vec<String> = serde_json::from_slice(&body).ok()?;
    ids.iter().map(|id| id.parse().ok()).collect()
}

/// Checks that these data servers accept this client. Those that do not answer are skipped, because the requests that follow
/// report them.
///
/// # Errors
/// If one asks for the cluster key, and the client does not have it, or calls the server by another name than others do. The
/// error contains the server's message.
async fn check_cluster_key(client: &HttpClient, servers: &[ServerAddress]) -> Result<(), Failure> {
    for server in servers {
        let request = Request::new(Method::Get, "/scrub").head_limit(PROBE_TIMEOUT);
        if let Ok(response) = client.send(server, &request).await
            && asks_for_cluster_key(&response)
        {
            return Err(refusal(response).await);
        }
    }
    Ok(())
}
