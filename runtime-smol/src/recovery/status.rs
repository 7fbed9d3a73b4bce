//! Finds out whether a catalog is up to date, and which data servers belong to it.
//!
//! Data servers remember the blobs of the last commits to each catalog ID; that is their [`Memory`]. A catalog that lacks one of these
//! commits is older than the data on the disks, and so is stale.

use std::collections::BTreeSet;
use std::time::Duration;

use lode_core::base::address::ServerAddress;
use lode_core::catalog::HeldBlob;
use lode_core::catalog::interface::{
    Answer, BlobAnswer, BlobRequest, GarbageAnswer, GarbageRequest, RecoveryAnswer, RecoveryRequest, Request,
    ServerAnswer, ServerRequest,
};
use lode_core::catalog::stale::{CatalogId, CatalogStatus, Memory};
use lode_core::catalog::upkeep::Owners;
use lode_core::cluster::wire::OwnerId;
use lode_core::object::BlobId;
use lode_core::redundancy::erasure::Holder;

use super::error::{PutBackError, ReconcileError, invalid_response};
use crate::catalog::Catalog;
use crate::http::client::HttpClient;
use crate::node::questions::exchange_memory;

/// Time limit for a data server's answer.
pub(super) const TIMEOUT: Duration = Duration::from_secs(10);

/// How many versions are read in one request.
const PAGE: usize = 500;

/// Compares the catalog with these commits, which were made to the catalog `id`, and returns its ID and whether it is stale. A
/// catalog with this ID that lacks one of the commits is marked as stale by the comparison.
///
/// # Errors
/// If the catalog fails.
pub async fn catalog_status(
    catalog: &dyn Catalog,
    id: Option<CatalogId>,
    last_commits: &[BlobId],
) -> Result<CatalogStatus, ReconcileError> {
    let answer = catalog
        .execute(Request::Recovery(RecoveryRequest::Compare { catalog: id, commits: last_commits.to_vec() }))
        .await?;
    if let Answer::Recovery(RecoveryAnswer::Compared(status)) = answer {
        Ok(status)
    } else {
        Err(invalid_response(&answer))
    }
}

/// Reads what data servers remember: the last commits to a catalog, and the addresses of other data servers.
///
/// # Errors
/// If one of the servers does not answer.
pub async fn memory(
    client: &HttpClient,
    servers: &[ServerAddress],
    catalog: CatalogId,
) -> Result<Memory, ReconcileError> {
    let (memory, missed) = memory_of_some(client, servers, catalog).await;
    if missed.is_empty() { Ok(memory) } else { Err(ReconcileError::Missed(missed)) }
}

/// Like [`memory`], but returns what the reachable servers remember, and a message for each of the others.
pub async fn memory_of_some(
    client: &HttpClient,
    servers: &[ServerAddress],
    catalog: CatalogId,
) -> (Memory, Vec<String>) {
    let mut commits = BTreeSet::new();
    let mut others = BTreeSet::new();
    let mut missed = Vec::new();
    for server in servers {
        match exchange_memory(client, server, catalog, &Memory::default(), TIMEOUT).await {
            Ok(remembered) => {
                commits.extend(remembered.commits);
                others.extend(remembered.servers);
            }
            Err(failure) => missed.push(format!("{server} {failure}")),
        }
    }
    (Memory { commits: commits.into_iter().collect(), servers: others }, missed)
}

/// All known data servers: those on which the catalog has recorded copies, and those that other data servers remember.
///
/// # Errors
/// If the catalog fails.
pub async fn known_servers(catalog: &dyn Catalog, memory: &Memory) -> Result<BTreeSet<ServerAddress>, ReconcileError> {
    let mut servers = BTreeSet::new();
    for_each_version(catalog, |held| servers.extend(servers_of(&held))).await?;
    servers.extend(memory.servers.iter().cloned());
    Ok(servers)
}

/// The IDs that the catalog had before it was reconciled.
///
/// # Errors
/// If the catalog fails.
pub async fn former_ids(catalog: &dyn Catalog) -> Result<Vec<CatalogId>, ReconcileError> {
    let answer = catalog.execute(Request::Recovery(RecoveryRequest::FormerIds)).await?;
    if let Answer::Recovery(RecoveryAnswer::FormerIds(ids)) = answer { Ok(ids) } else { Err(invalid_response(&answer)) }
}

/// Whether the catalog was rebuilt or reconciled without reading one of these data servers, and so may lack versions
/// from there.
///
/// # Errors
/// If the catalog fails.
pub async fn is_any_unread(catalog: &dyn Catalog, servers: &[ServerAddress]) -> Result<bool, ReconcileError> {
    let answer = catalog.execute(Request::Recovery(RecoveryRequest::Reading)).await?;
    let Answer::Recovery(RecoveryAnswer::Reading(reading)) = answer else { return Err(invalid_response(&answer)) };
    Ok(reading.is_some_and(|reading| servers.iter().any(|server| !reading.servers.contains(server))))
}

/// The ID with which new disks are marked as belonging to this store. `None` if the catalog cannot tell now.
#[doc(hidden)]
pub async fn owner_of_new_disks(catalog: &dyn Catalog) -> Option<OwnerId> {
    let id = catalog_status(catalog, None, &[]).await.ok()?.id;
    // Adding no owners only reads the present ones.
    let known = catalog.execute(Request::Server(ServerRequest::AddOwners(Owners::default()))).await;
    let Ok(Answer::Server(ServerAnswer::Owners(known))) = known else { return None };
    known.for_new_disks.or(id.as_owner())
}

/// Checks that a catalog contains no versions and no garbage.
///
/// # Errors
/// If it contains any, or if it fails.
pub async fn assert_new(catalog: &dyn Catalog) -> Result<(), PutBackError> {
    let blobs = Request::Blob(BlobRequest::List { on: None, after: None, limit: 1 });
    let garbage = Request::Garbage(GarbageRequest::List { after: None, limit: 1 });
    let has_no_versions = catalog.execute(blobs).await? == Answer::Blob(BlobAnswer::Listed(Vec::new()));
    let has_no_garbage = catalog.execute(garbage).await? == Answer::Garbage(GarbageAnswer::Listed(Vec::new()));
    if has_no_versions && has_no_garbage { Ok(()) } else { Err(PutBackError::NotNew { place: catalog.place() }) }
}

/// Calls `visit` with each version in the catalog, in the order of their blobs.
pub(crate) async fn for_each_version(
    catalog: &dyn Catalog,
    mut visit: impl FnMut(HeldBlob),
) -> Result<(), ReconcileError> {
    let mut after = None;
    loop {
        let answer = catalog.execute(Request::Blob(BlobRequest::List { on: None, after, limit: PAGE })).await?;
        let Answer::Blob(BlobAnswer::Listed(page)) = answer else { return Err(invalid_response(&answer)) };
        let Some(last) = page.last() else { return Ok(()) };
        after = Some(last.record.blob);
        page.into_iter().for_each(&mut visit);
    }
}

/// The data servers on which the catalog has recorded copies or shards of this version, including retired ones.
pub(crate) fn servers_of(held: &HeldBlob) -> impl Iterator<Item = ServerAddress> {
    held.holders.iter().chain(&held.retired).map(|entry| Holder::from_entry(entry).server)
}
