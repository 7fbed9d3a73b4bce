//! Infers from the recovered versions which buckets existed, when they were created, and which versioning they had.

use std::collections::BTreeMap;

use lode_core::base::time::WallTime;
use lode_core::catalog::uploads::of_bucket::BucketOfUpload;
use lode_core::catalog::{CatalogFailure, CatalogRequest, HeldBlob, versioning};
use lode_core::object::Bucket;

use crate::catalog::Catalog;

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
pub(super) fn buckets_to_restore(versions: &[HeldBlob]) -> BTreeMap<Bucket, Option<WallTime>> {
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
