//! Brings a stale catalog up to date with what the data servers hold.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use lode_core::address::ServerAddress;
use lode_core::catalog::stale::{CatalogId, CatalogStanding, Memory};
use lode_core::catalog::upkeep::{LeaseRequest, Owners, UpkeepAnswer};
use lode_core::catalog::{BlobId, CatalogAnswer, CatalogRequest, Fate, HeldBlob};
use lode_core::id::{Incarnation, OperationIds};
use lode_core::wire::OwnerId;

use super::difference::{Difference, Renumbered, noted_servers};
use super::error::{ReconcileError, nonsense};
use super::locks;
use super::put_back::{PAGE, restore_buckets, restore_versioning};
use crate::api::exchange_memory;
use crate::catalog::Catalog;
use crate::http::client::HttpClient;
use crate::start::fresh_incarnation;

/// Time limit for a data server's answer.
pub(super) const PATIENCE: Duration = Duration::from_secs(10);

/// Compares the catalog with these commits, which were made to the catalog `id`, and returns whether it is stale.
///
/// # Errors
/// If the catalog fails.
pub async fn standing(
    catalog: &dyn Catalog,
    id: Option<CatalogId>,
    last_commits: &[BlobId],
) -> Result<CatalogStanding, ReconcileError> {
    let answer = catalog.ask(CatalogRequest::Compare { catalog: id, commits: last_commits.to_vec() }).await?;
    if let CatalogAnswer::Compared(standing) = answer { Ok(standing) } else { Err(nonsense(&answer)) }
}

/// Marks a catalog as stale, whatever it contains. API servers then refuse writes until it is reconciled or accepted.
///
/// # Errors
/// If the catalog fails.
pub async fn declare_stale(catalog: &dyn Catalog, id: CatalogId) -> Result<(), ReconcileError> {
    // A catalog becomes stale if it lacks a commit, and no catalog knows a blob that was never uploaded.
    let of_nobody = BlobId::of_upload(OperationIds::new(fresh_incarnation()).fresh());
    standing(catalog, Some(id), &[of_nobody]).await.map(drop)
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
        match exchange_memory(client, server, catalog, &Memory::default(), PATIENCE).await {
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
    let answer = catalog.ask(CatalogRequest::FormerIds).await?;
    if let CatalogAnswer::FormerIds(ids) = answer { Ok(ids) } else { Err(nonsense(&answer)) }
}

/// Whether the catalog was rebuilt or reconciled without reading one of these data servers, and so may lack versions
/// from there.
///
/// # Errors
/// If the catalog fails.
pub async fn is_any_unread(catalog: &dyn Catalog, servers: &[ServerAddress]) -> Result<bool, ReconcileError> {
    let answer = catalog.ask(CatalogRequest::Reading).await?;
    let CatalogAnswer::Reading(reading) = answer else { return Err(nonsense(&answer)) };
    Ok(reading.is_some_and(|reading| servers.iter().any(|server| !reading.servers.contains(server))))
}

/// Records the data servers from which a catalog is rebuilt or reconciled. The contents of all others are then kept,
/// and API servers check whether the catalog lacks any of them.
///
/// # Errors
/// If the catalog fails.
pub async fn note_reading(catalog: &dyn Catalog, servers: &[ServerAddress]) -> Result<(), ReconcileError> {
    do_it(catalog, CatalogRequest::NoteReading { servers: servers.to_vec() }).await
}

/// Says whether the catalog may lack objects after it is reconciled, because some data servers are not read. While it
/// may, the parts of finished uploads stay, since a missing object may need them. Do this before [`reconcile`].
///
/// # Errors
/// If the catalog fails.
pub async fn hold_pieces(catalog: &dyn Catalog, hold: bool) -> Result<(), ReconcileError> {
    do_it(catalog, CatalogRequest::HoldPieces { hold }).await
}

/// Restores missing versions, removes replaced ones, and gives the catalog a new ID. `read` contains the data servers
/// from which the difference was determined.
///
/// The catalog must be stale, so that nothing is written in the meantime: a running upload would be mistaken for a lost
/// version.
///
/// # Errors
/// If the catalog fails. It is then still stale, and this can be repeated.
#[deprecated(note = "use `lode_core::recovery` with `recovery::Recoverer`")]
pub async fn reconcile(
    catalog: &dyn Catalog,
    difference: &Difference,
    last_commits: &[BlobId],
    read: &[ServerAddress],
) -> Result<(), ReconcileError> {
    for Renumbered { path, from, to } in &difference.renumbered {
        do_it(catalog, CatalogRequest::Renumber { path: path.clone(), version: *from, number: *to }).await?;
    }
    let lost = never_committed(catalog, &difference.missing).await?;
    for request in restore_buckets(&lost) {
        do_it(catalog, request).await?;
    }
    restore_versioning(catalog, &lost).await?;
    // Before the notes are there: if this fails and is repeated, they are still missing.
    for request in locks::of_buckets(catalog, &lost).await? {
        do_it(catalog, request).await?;
    }
    locks::repeat_tagging(catalog, &lost).await?;
    locks::repeat_changes(catalog, &lost).await?;
    locks::repeat_logged(catalog, &difference.missing).await?;
    let unknown: BTreeSet<BlobId> = lost.iter().map(|held| held.record.blob).collect();
    for known in difference.missing.iter().filter(|held| !unknown.contains(&held.record.blob)) {
        let (blob, held) = (known.record.blob, known.holders.clone());
        do_it(catalog, CatalogRequest::NoteHolders { blob, held, gone: Vec::new() }).await?;
    }
    for page in lost.chunks(PAGE) {
        do_it(catalog, CatalogRequest::Restore { versions: page.to_vec() }).await?;
    }
    // Anything that is missing now would be deleted as soon as the catalog counts as up to date.
    let fates = settle(catalog, &lost).await?;
    let not_there = fates.values().filter(|fate| !matches!(fate, Fate::Kept(_))).count();
    if not_there > 0 {
        return Err(ReconcileError::NotBroughtBack(not_there));
    }
    for (path, version) in &difference.overtaken {
        catalog.ask(CatalogRequest::RemoveVersion { path: path.clone(), version: *version }).await?;
    }
    note_reading(catalog, read).await?;
    renew(catalog, last_commits).await
}

/// Accepts a stale catalog as it is, and gives it a new ID. Earlier commits that it does not know no longer count, and
/// their blobs are removed from all data servers. API servers then write a new
/// [copy of the settings](lode_core::catalog::settings_copy).
///
/// # Errors
/// If the catalog fails.
pub async fn accept(catalog: &dyn Catalog, last_commits: &[BlobId]) -> Result<(), ReconcileError> {
    note_reading(catalog, &[]).await?;
    hold_pieces(catalog, false).await?;
    renew(catalog, last_commits).await
}

/// Lets API servers use a catalog that was never used, although the data servers hold objects of another one. Returns
/// `false`, and changes nothing, if it is in use already.
///
/// # Errors
/// If the catalog fails.
pub async fn start_afresh(catalog: &dyn Catalog) -> Result<bool, ReconcileError> {
    let is_unused = catalog.ask(CatalogRequest::Uploaders).await? == CatalogAnswer::Uploaders(Vec::new());
    if is_unused {
        share_disks(catalog).await?;
        // A catalog is in use once a process has registered with it. This one uploads nothing, so no blob changes its owner.
        catalog.ask(CatalogRequest::Register { uploader: fresh_incarnation() }).await?;
    }
    Ok(is_unused)
}

/// Lets the store of this catalog use the disks of all other stores on its bus, from now on.
///
/// # Errors
/// If the catalog fails.
pub async fn share_disks(catalog: &dyn Catalog) -> Result<(), ReconcileError> {
    Ok(catalog.ask(LeaseRequest::AddOwners(Owners::ALL).into()).await.map(drop)?)
}

/// The owner that new disks of this store get. `None` if the catalog cannot tell now.
#[doc(hidden)]
pub async fn owner_of_new_disks(catalog: &dyn Catalog) -> Option<OwnerId> {
    let id = standing(catalog, None, &[]).await.ok()?.id;
    let known = catalog.ask(LeaseRequest::AddOwners(Owners::default()).into()).await;
    let Ok(CatalogAnswer::Upkeep(UpkeepAnswer::Owners(known))) = known else { return None };
    known.for_new_disks.or(id.as_owner())
}

/// Registers the uploaders of the last commits with the catalog, so that their unknown blobs are cleaned up.
async fn renew(catalog: &dyn Catalog, last_commits: &[BlobId]) -> Result<(), ReconcileError> {
    let uploaders: BTreeSet<Incarnation> = last_commits.iter().map(|blob| blob.uploader()).collect();
    for uploader in uploaders {
        catalog.ask(CatalogRequest::Register { uploader }).await?;
    }
    do_it(catalog, CatalogRequest::Renew { id: CatalogId::new(fresh_incarnation().number()) }).await
}

/// Returns the versions that the catalog does not know to have been removed. Also makes the catalog forget these blobs,
/// which it may have classified as garbage of failed uploads.
async fn never_committed(catalog: &dyn Catalog, versions: &[HeldBlob]) -> Result<Vec<HeldBlob>, ReconcileError> {
    let fates = settle(catalog, versions).await?;
    let is_lost = |blob: &BlobId| matches!(fates.get(blob), Some(Fate::Condemned | Fate::Forgotten));
    // Garbage is forgotten only when no copy of it is recorded on any server.
    let mut after = None;
    loop {
        let answer = catalog.ask(CatalogRequest::Garbage { after, limit: PAGE }).await?;
        let CatalogAnswer::Garbage(page) = answer else { return Err(nonsense(&answer)) };
        let Some(last) = page.last() else { break };
        after = Some(last.blob);
        let mut noted_on: BTreeMap<ServerAddress, Vec<BlobId>> = BTreeMap::new();
        for garbage in page.into_iter().filter(|garbage| is_lost(&garbage.blob)) {
            garbage.holders.into_iter().for_each(|server| noted_on.entry(server).or_default().push(garbage.blob));
        }
        for (server, blobs) in noted_on {
            do_it(catalog, CatalogRequest::NoteRemoved { server, blobs }).await?;
        }
    }
    let forget = CatalogRequest::ForgetGarbage { garbage_age: Duration::ZERO, limit: PAGE };
    while catalog.ask(forget.clone()).await? != CatalogAnswer::Forgotten(0) {}
    Ok(versions.iter().filter(|held| is_lost(&held.record.blob)).cloned().collect())
}

/// What the catalog knows about the blobs of these versions.
async fn settle(catalog: &dyn Catalog, versions: &[HeldBlob]) -> Result<BTreeMap<BlobId, Fate>, ReconcileError> {
    let mut fates = BTreeMap::new();
    for page in versions.chunks(PAGE) {
        let blobs = page.iter().map(|held| held.record.blob).collect();
        let answer = catalog.ask(CatalogRequest::Settle { blobs, held_on: None }).await?;
        let CatalogAnswer::Settled(settled) = answer else { return Err(nonsense(&answer)) };
        fates.extend(settled);
    }
    Ok(fates)
}

async fn do_it(catalog: &dyn Catalog, request: CatalogRequest) -> Result<(), ReconcileError> {
    let answer = catalog.ask(request).await?;
    if answer == CatalogAnswer::Done { Ok(()) } else { Err(nonsense(&answer)) }
}
