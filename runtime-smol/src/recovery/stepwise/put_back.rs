//! Writes the recovered versions to a new catalog.

use std::collections::{BTreeMap, BTreeSet};

use lode_core::base::time::WallTime;
use lode_core::catalog::uploads::of_bucket::BucketOfUpload;
use lode_core::catalog::{CatalogAnswer, CatalogFailure, CatalogRequest, HeldBlob, versioning};
use lode_core::object::{Bucket, NOTES, Retention};

use super::locks;
use crate::catalog::Catalog;
use crate::recovery::error::PutBackError;
use crate::recovery::status::{PAGE, assert_new};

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
    // A part that is back may belong to an object that is still missing.
    do_it(catalog, CatalogRequest::HoldPieces { hold: true }).await?;
    for request in restore_buckets(versions) {
        do_it(catalog, request).await?;
    }
    for bucket in buckets_to_restore(versions).into_keys().chain([Bucket::objects()]) {
        // Otherwise each change of tags would leave a note.
        let retention = if bucket.as_str() == NOTES { Retention::Old(0) } else { retention };
        do_it(catalog, CatalogRequest::SetBucket { bucket, retention }).await?;
    }
    restore_versioning(catalog, versions).await?;
    for request in locks::of_buckets(catalog, versions).await? {
        do_it(catalog, request).await?;
    }
    for (page, number) in versions.chunks(PAGE).zip(1..) {
        do_it(catalog, CatalogRequest::Restore { versions: page.to_vec() }).await?;
        told(versions.len().min(number * PAGE));
    }
    match scope {
        Scope::Whole => {
            register_uploaders(catalog, versions).await?;
            do_it(catalog, CatalogRequest::HoldPieces { hold: false }).await
        }
        Scope::Part => Ok(()),
    }
}

/// The requests that restore the buckets of these versions, except the bucket that always exists. The creation time of
/// each bucket comes from its objects. With a new time, the next rebuild would take these objects for leftovers of a
/// deleted bucket.
pub(super) fn restore_buckets(versions: &[HeldBlob]) -> impl Iterator<Item = CatalogRequest> {
    let buckets = buckets_to_restore(versions).into_iter().filter(|(bucket, _)| *bucket != Bucket::objects());
    buckets.map(|(bucket, created)| CatalogRequest::RestoreBucket { bucket, created })
}

/// Gives buckets back the versioning that these versions show. Buckets without any version are not restored.
pub(super) async fn restore_versioning(catalog: &dyn Catalog, versions: &[HeldBlob]) -> Result<(), CatalogFailure> {
    for (bucket, versioning) in versioning::found_in(versions) {
        catalog.ask(CatalogRequest::RestoreVersioning { bucket, versioning }).await?;
    }
    Ok(())
}

/// The buckets of these versions, and those that unfinished uploads among them are for: such a bucket may have no object
/// yet, and its uploads would end without it.
fn buckets_to_restore(versions: &[HeldBlob]) -> BTreeMap<Bucket, Option<WallTime>> {
    let mut buckets = buckets_of(versions);
    for upload in versions.iter().filter_map(|held| BucketOfUpload::of_version(&held.record)) {
        buckets.entry(upload.name().clone()).or_insert(Some(upload.created()));
    }
    buckets
}

/// The buckets of these versions, with the latest known creation time of each.
pub(super) fn buckets_of<'a>(versions: impl IntoIterator<Item = &'a HeldBlob>) -> BTreeMap<Bucket, Option<WallTime>> {
    let mut buckets: BTreeMap<Bucket, Option<WallTime>> = BTreeMap::new();
    for HeldBlob { path, record, .. } in versions {
        let created = buckets.entry(path.bucket.clone()).or_default();
        *created = record.bucket_created().max(*created);
    }
    buckets
}

async fn register_uploaders(catalog: &dyn Catalog, versions: &[HeldBlob]) -> Result<(), PutBackError> {
    let uploaders: BTreeSet<_> = versions.iter().map(|held| held.record.blob.uploader()).collect();
    for uploader in uploaders {
        catalog.ask(CatalogRequest::Register { uploader }).await?;
    }
    Ok(())
}

async fn do_it(catalog: &dyn Catalog, request: CatalogRequest) -> Result<(), PutBackError> {
    let answer = catalog.ask(request).await?;
    if answer == CatalogAnswer::Done { Ok(()) } else { Err(PutBackError::Nonsense(format!("{answer:?}"))) }
}
