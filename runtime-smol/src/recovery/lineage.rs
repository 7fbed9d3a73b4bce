//! Finds the commits that data servers remember under other ids of a catalog.
//!
//! A catalog gets a new id when it is reconciled or accepted. A data server that was left out then remembers commits
//! only under a *former* id. A backup from before that time does not know its *successors*, so data servers remember
//! these: see [`CatalogId::successors`].

use std::collections::BTreeSet;

use lode_core::base::address::ServerAddress;
use lode_core::catalog::stale::{CatalogId, Memory, UNFINISHED};
use lode_core::object::BlobId;

use super::error::ReconcileError;
use super::status::{TIMEOUT, catalog_status, former_ids, memory};
use crate::catalog::Catalog;
use crate::http::client::HttpClient;
use crate::node::questions::exchange_memory;

/// What data servers remember about the other ids of a catalog.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Lineage {
    /// All ids, including the present one.
    pub ids: BTreeSet<CatalogId>,
    /// The last commits under the other ids. They tell whose blobs belong to the catalog. They do not prove that it is stale.
    pub commits: Vec<BlobId>,
    /// Whether the catalog went on under another id, so that this state of it may lack what was written since.
    pub has_successor: bool,
}

/// Reads the lineage of the catalog, whose id is `id` now.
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
    // All catalogs that were lost once have had this id.
    to_read.retain(|former| *former != UNFINISHED);
    to_read.push(id);
    let mut lineage = Lineage { ids: to_read.iter().copied().collect(), ..Lineage::default() };
    while let Some(next) = to_read.pop() {
        let successors = memory(client, servers, next.successors()).await?.commits;
        if next == id {
            lineage.has_successor = !successors.is_empty();
        } else {
            lineage.commits.extend(memory(client, servers, next).await?.commits);
        }
        to_read.extend(successors.into_iter().map(CatalogId::of_entry).filter(|other| lineage.ids.insert(*other)));
    }
    Ok(lineage)
}

/// Tells data servers that the new id of the catalog replaces all ids of its lineage, since a backup may have any of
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
    let told = Memory { commits: vec![entry], ..Memory::default() };
    let mut is_recorded = false;
    for server in servers {
        let mut has_all = true;
        for id in &lineage.ids {
            // A data server of the previous release answers, but remembers nothing.
            has_all = has_all
                && exchange_memory(client, server, id.successors(), &told, TIMEOUT)
                    .await
                    .is_ok_and(|remembered| remembered.commits.contains(&entry));
        }
        is_recorded |= has_all;
    }
    Ok(is_recorded)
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
