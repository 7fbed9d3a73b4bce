//! Writes the recovered versions to a new catalog.

use std::collections::BTreeSet;

use lode_core::catalog::{CatalogAnswer, CatalogRequest, HeldBlob};
use lode_core::object::{Bucket, NOTES, Retention};

use super::buckets::{buckets_to_restore, restore_buckets, restore_versioning};
use super::locks;
use super::requests::PAGE;
use crate::catalog::Catalog;
use crate::recovery::{PutBackError, assert_new};

/// Whether all data servers were read.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Scope {
    /// All data servers were read. Any other blob on them is garbage and may be removed.
    Whole,
    /// Some data servers were not read. An unknown blob on them may be the only copy of a version, and is kept.
    Part,
}

/// Writes the versions to a new catalog, and sets the retention of all its buckets. Calls `told` with the number of
/// versions restored so far after each page.
///
/// # Errors
/// If the catalog is not new, or fails. After a failure it must not be used.
#[deprecated(note = "use `lode_core::recovery` with `recovery::Recoverer`")]
pub async fn put_back(
    catalog: &dyn Catalog,
    retention: Retention,
    versions: &[HeldBlob],
    scope: Scope,
    mut told: impl FnMut(usize),
) -> Result<(), PutBackError> {
    assert_new(catalog).await?;
    // The catalog must not drop a restored part of an upload, because it may belong to an object that is still missing.
    execute(catalog, CatalogRequest::HoldPieces { hold: true }).await?;
    for request in restore_buckets(versions) {
        execute(catalog, request).await?;
    }
    for bucket in buckets_to_restore(versions).into_keys().chain([Bucket::objects()]) {
        // If the bucket of notes kept old versions, each change of tags would leave one behind.
        let retention = if bucket.as_str() == NOTES { Retention::Old(0) } else { retention };
        execute(catalog, CatalogRequest::SetBucket { bucket, retention }).await?;
    }
    restore_versioning(catalog, versions).await?;
    for request in locks::bucket_requests(catalog, versions).await? {
        execute(catalog, request).await?;
    }
    for (page, number) in versions.chunks(PAGE).zip(1..) {
        execute(catalog, CatalogRequest::Restore { versions: page.to_vec() }).await?;
        told(versions.len().min(number * PAGE));
    }
    match scope {
        Scope::Whole => {
            register_uploaders(catalog, versions).await?;
            execute(catalog, CatalogRequest::HoldPieces { hold: false }).await
        }
        Scope::Part => Ok(()),
    }
}

async fn register_uploaders(catalog: &dyn Catalog, versions: &[HeldBlob]) -> Result<(), PutBackError> {
    let uploaders: BTreeSet<_> = versions.iter().map(|held| held.record.blob.uploader()).collect();
    for uploader in uploaders {
        catalog.ask(CatalogRequest::Register { uploader }).await?;
    }
    Ok(())
}

/// Like [`super::requests::execute`], with the error of this step.
async fn execute(catalog: &dyn Catalog, request: CatalogRequest) -> Result<(), PutBackError> {
    let answer = catalog.ask(request).await?;
    if answer == CatalogAnswer::Done { Ok(()) } else { Err(PutBackError::Nonsense(format!("{answer:?}"))) }
}
