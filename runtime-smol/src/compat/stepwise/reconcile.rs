//! Brings a stale catalog up to date with what the data servers hold.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use lode_core::base::address::ServerAddress;
use lode_core::catalog::{BlobOutcome, CatalogAnswer, CatalogRequest, HeldBlob};
use lode_core::object::BlobId;

use super::buckets::{restore_buckets, restore_versioning};
use super::difference::{Difference, Renumbered};
use super::locks;
use super::requests::{PAGE, execute, unexpected};
use crate::catalog::Catalog;
use crate::recovery::{ReconcileError, note_reading, renew};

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
        execute(catalog, CatalogRequest::Renumber { path: path.clone(), version: *from, number: *to }).await?;
    }
    let lost = never_committed(catalog, &difference.missing).await?;
    for request in restore_buckets(&lost) {
        execute(catalog, request).await?;
    }
    restore_versioning(catalog, &lost).await?;
    // Apply the notes before restoring them. If this fails, the next attempt then still finds them missing, and applies them.
    for request in locks::bucket_requests(catalog, &lost).await? {
        execute(catalog, request).await?;
    }
    locks::repeat_tagging(catalog, &lost).await?;
    locks::repeat_changes(catalog, &lost).await?;
    locks::repeat_logged(catalog, &difference.missing).await?;
    let unknown: BTreeSet<BlobId> = lost.iter().map(|held| held.record.blob).collect();
    for known in difference.missing.iter().filter(|held| !unknown.contains(&held.record.blob)) {
        let held = known.holders.clone();
        execute(catalog, CatalogRequest::NoteHolders { blob: known.record.blob, held, gone: Vec::new() }).await?;
    }
    for page in lost.chunks(PAGE) {
        execute(catalog, CatalogRequest::Restore { versions: page.to_vec() }).await?;
    }
    // Anything that is missing now would be deleted as soon as the catalog counts as up to date.
    let outcomes = settle(catalog, &lost).await?;
    let not_there = outcomes.values().filter(|outcome| !matches!(outcome, BlobOutcome::Kept(_))).count();
    if not_there > 0 {
        return Err(ReconcileError::NotBroughtBack(not_there));
    }
    for (path, version) in &difference.overtaken {
        catalog.ask(CatalogRequest::RemoveVersion { path: path.clone(), version: *version }).await?;
    }
    note_reading(catalog, read).await?;
    renew(catalog, last_commits).await
}

/// Returns the versions that the catalog does not know to have been removed. Also makes the catalog forget these blobs,
/// which it may have classified as garbage of failed uploads.
async fn never_committed(catalog: &dyn Catalog, versions: &[HeldBlob]) -> Result<Vec<HeldBlob>, ReconcileError> {
    let outcomes = settle(catalog, versions).await?;
    let is_lost = |blob: &BlobId| matches!(outcomes.get(blob), Some(BlobOutcome::Condemned | BlobOutcome::Forgotten));
    // Garbage is forgotten only when no copy of it is recorded on any server.
    let mut after = None;
    loop {
        let answer = catalog.ask(CatalogRequest::Garbage { after, limit: PAGE }).await?;
        let CatalogAnswer::Garbage(page) = answer else { return Err(unexpected(&answer)) };
        let Some(last) = page.last() else { break };
        after = Some(last.blob);
        let mut noted_on: BTreeMap<ServerAddress, Vec<BlobId>> = BTreeMap::new();
        for garbage in page.into_iter().filter(|garbage| is_lost(&garbage.blob)) {
            garbage.holders.into_iter().for_each(|server| noted_on.entry(server).or_default().push(garbage.blob));
        }
        for (server, blobs) in noted_on {
            execute(catalog, CatalogRequest::NoteRemoved { server, blobs }).await?;
        }
    }
    let forget = CatalogRequest::ForgetGarbage { garbage_age: Duration::ZERO, limit: PAGE };
    while catalog.ask(forget.clone()).await? != CatalogAnswer::Forgotten(0) {}
    Ok(versions.iter().filter(|held| is_lost(&held.record.blob)).cloned().collect())
}

/// What the catalog knows about the blobs of these versions.
async fn settle(catalog: &dyn Catalog, versions: &[HeldBlob]) -> Result<BTreeMap<BlobId, BlobOutcome>, ReconcileError> {
    let mut outcomes = BTreeMap::new();
    for page in versions.chunks(PAGE) {
        let blobs = page.iter().map(|held| held.record.blob).collect();
        let answer = catalog.ask(CatalogRequest::Settle { blobs, held_on: None }).await?;
        let CatalogAnswer::Settled(settled) = answer else { return Err(unexpected(&answer)) };
        outcomes.extend(settled);
    }
    Ok(outcomes)
}
