//! Finds the commits that data servers remember under other IDs of a catalog.
//!
//! A catalog gets a new ID when it is recovered or accepted. A data server that was left out then remembers commits only under a
//! *former* ID. A backup from before that time does not know the later IDs, its *successors*, so the data servers remember these:
//! see [`CatalogId::successors`]. The *lineage* of a catalog consists of its present ID, its former IDs and all their successors.

use std::collections::BTreeSet;

use lode_core::base::address::ServerAddress;
use lode_core::catalog::stale::{CatalogId, Memory, UNFINISHED};
use lode_core::object::BlobId;

use super::error::ReconcileError;
use super::status::{TIMEOUT, catalog_status, former_ids, memory};
use crate::catalog::Catalog;
use crate::http::client::HttpClient;
use crate::node::questions::exchange_memory;

/// What data servers remember about the other IDs of a catalog.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Lineage {
    /// All IDs, including the present one.
    pub ids: BTreeSet<CatalogId>,
    /// The last commits under the other IDs. They tell whose blobs belong to the catalog. They do not prove that it is stale.
    pub commits: Vec<BlobId>,
    /// Whether the catalog went on under another ID, so that this state of it may lack what was written since.
    pub has_successor: bool,
}

/// Reads the lineage of the catalog, whose ID is `id` now.
///
/// # Errors
/// If the catalog fails, or one of the servers does not answer.
pub async fn lineage(
    catalog: &dyn Catalog,
    id: CatalogId,
    client: &HttpClient,
    servers: &[ServerAddress],
) -> Result<Lineage, ReconcileError> {
    let mut to_read = former_ids(catalog).await?;
    // Every catalog has this ID while it is filled in place of a lost one, so it does not identify this catalog.
    to_read.retain(|former| *former != UNFINISHED);
    to_read.push(id);
    let mut lineage = Lineage { ids: to_read.iter().copied().collect(), ..Lineage::default() };
    while let Some(next) = to_read.pop() {
        // Successors are stored like commits, under an ID that is derived from their predecessor.
        let successors = memory(client, servers, next.successors()).await?.commits;
        if next == id {
            lineage.has_successor = !successors.is_empty();
        } else {
            lineage.commits.extend(memory(client, servers, next).await?.commits);
        }
        for successor in successors.into_iter().map(CatalogId::of_entry) {
            if lineage.ids.insert(successor) {
                to_read.push(successor);
            }
        }
    }
    Ok(lineage)
}

/// Tells data servers that the new ID of the catalog replaces all IDs of its lineage, since a backup may have any of
/// them. Returns whether at least one server has recorded all of that.
///
/// # Errors
/// If the catalog fails.
pub async fn tell_successor(
    catalog: &dyn Catalog,
    lineage: &Lineage,
    client: &HttpClient,
    servers: &[ServerAddress],
) -> Result<bool, ReconcileError> {
    let entry = catalog_status(catalog, None, &[]).await?.id.as_entry();
    let mut is_recorded = false;
    for server in servers {
        is_recorded |= record_successor(client, server, &lineage.ids, entry).await;
    }
    Ok(is_recorded)
}

/// Returns whether the server has recorded `successor`, an ID [in the form of a commit](CatalogId::as_entry), for all these IDs.
async fn record_successor(
    client: &HttpClient,
    server: &ServerAddress,
    ids: &BTreeSet<CatalogId>,
    successor: BlobId,
) -> bool {
    let to_remember = Memory { commits: vec![successor], ..Memory::default() };
    for id in ids {
        let answer = exchange_memory(client, server, id.successors(), &to_remember, TIMEOUT).await;
        // A data server of an earlier release answers, but remembers nothing.
        if !answer.is_ok_and(|remembered| remembered.commits.contains(&successor)) {
            return false;
        }
    }
    true
}

#[cfg(test)]
mod tests {
    use std::io::{Read as _, Write as _};
    use std::net::TcpListener;
    use std::{slice, thread};

    use super::*;
    use crate::catalog::MemoryCatalog;
    use crate::data::tests::Server;
    use crate::http::client::ClientLimits;

    /// Answers like a data server of the previous release, which does not know the path.
    fn previous_release() -> ServerAddress {
        let listener = TcpListener::bind("127.0.0.1:0").unwrap();
        let address = listener.local_addr().unwrap().to_string().parse().unwrap();
        thread::spawn(move || {
            for mut connection in listener.incoming().flatten() {
                let mut request = vec![0];
                connection.read_exact(&mut request).unwrap();
                connection
                    .write_all(b"HTTP/1.1 404 Not Found\r\nconnection: close\r\ncontent-length: 0\r\n\r\n")
                    .unwrap();
                let _ends_with_the_connection = connection.read_to_end(&mut request);
            }
        });
        address
    }

    #[test]
    fn a_successor_is_recorded_only_by_a_server_that_remembers_it() {
        let (catalog, client) = (MemoryCatalog::new(), HttpClient::new(ClientLimits::default()));
        let (old, new, id) = (previous_release(), Server::start(), CatalogId::new(7));
        let both = [old.clone(), new.address.clone()];
        smol::block_on(async {
            let before = lineage(&catalog, id, &client, &both).await.unwrap();
            assert!(!before.has_successor);
            assert!(!tell_successor(&catalog, &before, &client, slice::from_ref(&old)).await.unwrap());
            assert!(tell_successor(&catalog, &before, &client, &both).await.unwrap());
            assert!(lineage(&catalog, id, &client, &both).await.unwrap().has_successor);
        });
    }
}
