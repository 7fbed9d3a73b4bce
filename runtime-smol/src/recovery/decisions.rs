//! Records in a catalog what the operator or a recovery has decided about it: that it is stale, which data servers were read for it,
//! or that it may be used as it is.

use std::collections::BTreeSet;

use lode_core::base::address::ServerAddress;
use lode_core::base::id::{Incarnation, OperationIds};
use lode_core::catalog::interface::{Answer, RecoveryRequest, Request, ServerAnswer, ServerRequest};
use lode_core::catalog::stale::CatalogId;
use lode_core::catalog::upkeep::Owners;
use lode_core::object::BlobId;

use super::error::{ReconcileError, invalid_response};
use super::status::catalog_status;
use crate::catalog::Catalog;
use crate::node::start::fresh_incarnation;

/// A new ID for a catalog that was recovered or accepted.
#[must_use]
pub fn new_id() -> CatalogId {
    CatalogId::new(fresh_incarnation().number())
}

/// Marks a catalog as stale, whatever it contains. API servers then refuse writes until it is reconciled or accepted.
///
/// # Errors
/// If the catalog fails.
pub async fn declare_stale(catalog: &dyn Catalog, id: CatalogId) -> Result<(), ReconcileError> {
    // A catalog becomes stale if it lacks a commit, and no catalog knows a blob that was never uploaded.
    let never_uploaded = BlobId::of_upload(OperationIds::new(fresh_incarnation()).fresh());
    catalog_status(catalog, Some(id), &[never_uploaded]).await.map(drop)
}

/// Records the data servers from which a catalog is rebuilt or reconciled. The contents of all others are then kept,
/// and API servers check whether the catalog lacks any of them.
///
/// # Errors
/// If the catalog fails.
pub async fn note_reading(catalog: &dyn Catalog, servers: &[ServerAddress]) -> Result<(), ReconcileError> {
    execute(catalog, Request::Recovery(RecoveryRequest::NoteReading { servers: servers.to_vec() })).await
}

/// Records whether the catalog may lack objects after a recovery, because some data servers are not read. Call this before the
/// recovery. While `hold` is set, the catalog keeps the parts of finished multipart uploads, since a missing object may need them.
///
/// # Errors
/// If the catalog fails.
pub async fn set_may_lack_objects(catalog: &dyn Catalog, hold: bool) -> Result<(), ReconcileError> {
    execute(catalog, Request::Recovery(RecoveryRequest::HoldParts { hold })).await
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
    catalog.execute(Request::Server(ServerRequest::AddOwners(Owners::ALL))).await?;
    Ok(())
}

/// Gives the catalog a new ID, with which it is no longer stale. First registers the uploaders of the last commits, so that API
/// servers clean up those of their blobs that the catalog does not know.
pub(crate) async fn renew(catalog: &dyn Catalog, last_commits: &[BlobId]) -> Result<(), ReconcileError> {
    let uploaders: BTreeSet<Incarnation> = last_commits.iter().map(|blob| blob.uploader()).collect();
    for uploader in uploaders {
        catalog.execute(Request::Server(ServerRequest::Register { uploader })).await?;
    }
    execute(catalog, Request::Recovery(RecoveryRequest::Renew { id: new_id() })).await
}

/// Sends a request whose only valid answer is that it is done.
async fn execute(catalog: &dyn Catalog, request: Request) -> Result<(), ReconcileError> {
    let answer = catalog.execute(request).await?;
    if answer == Answer::Done { Ok(()) } else { Err(invalid_response(&answer)) }
}
