//! Finds out whether a catalog is up to date, and records what the operator has decided about it.

use std::collections::BTreeSet;
use std::time::Duration;

use lode_core::base::address::ServerAddress;
use lode_core::base::id::{Incarnation, OperationIds};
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
use crate::node::start::fresh_incarnation;

/// Time limit for a data server's answer.
pub(super) const TIMEOUT: Duration = Duration::from_secs(10);

/// Compares the catalog with these commits, which were made to the catalog `id`, and returns whether it is stale.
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

/// Marks a catalog as stale, whatever it contains. API servers then refuse writes until it is reconciled or accepted.
///
/// # Errors
/// If the catalog fails.
pub async fn declare_stale(catalog: &dyn Catalog, id: CatalogId) -> Result<(), ReconcileError> {
    // A catalog becomes stale if it lacks a commit, and no catalog knows a blob that was never uploaded.
    let of_nobody = BlobId::of_upload(OperationIds::new(fresh_incarnation()).fresh());
    catalog_status(catalog, Some(id), &[of_nobody]).await.map(drop)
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
    let (mut commits, mut others, mut missed) = (BTreeSet::new(), BTreeSet::new(), Vec::new());
    for server in servers {
        match exchange_memory(client, server, catalog, &Memory::default(), TIMEOUT).await {
            Ok(told) => {
                commits.extend(told.commits);
                others.extend(told.servers);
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
    let mut servers = noted_servers(catalog).await?;
    servers.extend(memory.servers.iter().cloned());
    Ok(servers)
}

/// The ids that the catalog had before it was reconciled.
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

/// Records the data servers from which a catalog is rebuilt or reconciled. The contents of all others are then kept,
/// and API servers check whether the catalog lacks any of them.
///
/// # Errors
/// If the catalog fails.
pub async fn note_reading(catalog: &dyn Catalog, servers: &[ServerAddress]) -> Result<(), ReconcileError> {
    do_it(catalog, Request::Recovery(RecoveryRequest::NoteReading { servers: servers.to_vec() })).await
}

/// Says whether the catalog may lack objects after it is reconciled, because some data servers are not read. While it
/// may, the parts of finished uploads stay, since a missing object may need them. Do this before a recovery.
///
/// # Errors
/// If the catalog fails.
pub async fn set_may_lack_objects(catalog: &dyn Catalog, hold: bool) -> Result<(), ReconcileError> {
    do_it(catalog, Request::Recovery(RecoveryRequest::HoldParts { hold })).await
}

/// Accepts a stale catalog as it is, and gives it a new ID. Earlier commits that it does not know no longer count, and
/// their blobs are removed from all data servers. API servers then write a new
/// [copy of the settings](lode_core::catalog::settings_copy).
///
/// # Errors
/// If the catalog fails.
pub async fn accept(catalog: &dyn Catalog, last_commits: &[BlobId]) -> Result<(), ReconcileError> {
    note_reading(catalog, &[]).await?;
    set_may_lack_objects(catalog, false).await?;
    renew(catalog, last_commits).await
}

/// Lets API servers use a catalog that was never used, although the data servers hold objects of another one. Returns
/// `false`, and changes nothing, if it is in use already.
///
/// # Errors
/// If the catalog fails.
pub async fn start_afresh(catalog: &dyn Catalog) -> Result<bool, ReconcileError> {
    let is_unused = catalog.execute(Request::Server(ServerRequest::Uploaders)).await?
        == Answer::Server(ServerAnswer::Uploaders(Vec::new()));
    if is_unused {
        share_disks(catalog).await?;
        // A catalog is in use once a process has registered with it. This one uploads nothing, so no blob changes its owner.
        catalog.execute(Request::Server(ServerRequest::Register { uploader: fresh_incarnation() })).await?;
    }
    Ok(is_unused)
}

/// Lets the store of this catalog use the disks of all other stores on its bus, from now on.
///
/// # Errors
/// If the catalog fails.
pub async fn share_disks(catalog: &dyn Catalog) -> Result<(), ReconcileError> {
    Ok(catalog.execute(Request::Server(ServerRequest::AddOwners(Owners::ALL))).await.map(drop)?)
}

/// The owner that new disks of this store get. `None` if the catalog cannot tell now.
#[doc(hidden)]
pub async fn owner_of_new_disks(catalog: &dyn Catalog) -> Option<OwnerId> {
    let id = catalog_status(catalog, None, &[]).await.ok()?.id;
    let known = catalog.execute(Request::Server(ServerRequest::AddOwners(Owners::default()))).await;
    let Ok(Answer::Server(ServerAnswer::Owners(known))) = known else { return None };
    known.for_new_disks.or(id.as_owner())
}

/// Registers the uploaders of the last commits with the catalog, so that their unknown blobs are cleaned up.
pub(super) async fn renew(catalog: &dyn Catalog, last_commits: &[BlobId]) -> Result<(), ReconcileError> {
    let uploaders: BTreeSet<Incarnation> = last_commits.iter().map(|blob| blob.uploader()).collect();
    for uploader in uploaders {
        catalog.execute(Request::Server(ServerRequest::Register { uploader })).await?;
    }
    do_it(catalog, Request::Recovery(RecoveryRequest::Renew { id: CatalogId::new(fresh_incarnation().number()) })).await
}

pub(super) async fn do_it(catalog: &dyn Catalog, request: impl Into<Request>) -> Result<(), ReconcileError> {
    let answer = catalog.execute(request.into()).await?;
    if answer == Answer::Done { Ok(()) } else { Err(invalid_response(&answer)) }
}

/// Number of versions that are restored in one transaction.
pub(super) const PAGE: usize = 500;

/// Checks that a catalog contains no versions and no garbage.
///
/// # Errors
/// If it contains any, or if it fails.
pub async fn assert_new(catalog: &dyn Catalog) -> Result<(), PutBackError> {
    let blobs = Request::Blob(BlobRequest::List { on: None, after: None, limit: 1 });
    let garbage = Request::Garbage(GarbageRequest::List { after: None, limit: 1 });
    let nothing = [Answer::Blob(BlobAnswer::Listed(Vec::new())), Answer::Garbage(GarbageAnswer::Listed(Vec::new()))];
    let there_is = [catalog.execute(blobs).await?, catalog.execute(garbage).await?];
    if there_is == nothing { Ok(()) } else { Err(PutBackError::NotNew { place: catalog.place() }) }
}

/// All data servers on which the catalog has recorded copies or shards.
pub(super) async fn noted_servers(catalog: &dyn Catalog) -> Result<BTreeSet<ServerAddress>, ReconcileError> {
    let mut servers = BTreeSet::new();
    for_each_version(catalog, |held| servers.extend(servers_of(&held))).await?;
    Ok(servers)
}

pub(super) async fn for_each_version(
    catalog: &dyn Catalog,
    mut told: impl FnMut(HeldBlob),
) -> Result<(), ReconcileError> {
    let mut after = None;
    loop {
        let answer = catalog.execute(Request::Blob(BlobRequest::List { on: None, after, limit: PAGE })).await?;
        let Answer::Blob(BlobAnswer::Listed(page)) = answer else { return Err(invalid_response(&answer)) };
        let Some(last) = page.last() else { return Ok(()) };
        after = Some(last.record.blob);
        page.into_iter().for_each(&mut told);
    }
}

pub(super) fn servers_of(held: &HeldBlob) -> impl Iterator<Item = ServerAddress> {
    held.holders.iter().chain(&held.retired).map(|entry| Holder::of(entry).server)
}
