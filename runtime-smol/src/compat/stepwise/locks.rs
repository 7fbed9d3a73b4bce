//! Gives versions and buckets back the locks and the changed tags that data servers know of.
//!
//! These are known from the change log, or from *notes*: objects in a hidden bucket that each record a change of one version or bucket.

use std::collections::BTreeMap;

use lode_core::base::time::WallTime;
use lode_core::catalog::lock::{self, BucketNote, LockMode, buckets_in, noted, notes_in};
use lode_core::catalog::{
    BucketRecord, BucketVersioning, CatalogAnswer, CatalogFailure, CatalogRequest, HeldBlob, Lock, LockChange,
    LockRequest, State, VersionRecord, Versioning, tagging, versioning,
};
use lode_core::object::{BlobId, Bucket, ObjectPath, Properties};
use lode_core::s3::call::BucketSetting;
use lode_core::s3::kept::TAGGING;

use crate::catalog::Catalog;

/// The requests that give buckets the versioning and the locks that these versions show. A catalog that was set back may
/// have older values: they are replaced by what a later note says. What only locked versions show replaces nothing.
pub(super) async fn bucket_requests(
    catalog: &dyn Catalog,
    versions: &[HeldBlob],
) -> Result<Vec<CatalogRequest>, CatalogFailure> {
    let mut requests = Vec::new();
    let mut known = buckets_in(versions);
    for note in notes_in(versions) {
        let Some(record) = describe(catalog, &note.bucket).await? else { continue };
        if !is_latest(catalog, &note).await? {
            continue;
        }
        if let Some(lock) = note.lock {
            known.remove(&note.bucket);
            requests.extend(enable(&record, lock));
        } else if let Some(versioning) = note.versioning.filter(|new| Some(new.mode) != record.rules().mode())
            && record.lock.is_none()
        {
            let (bucket, versioning) = (note.bucket, versioning.mode);
            requests.push(CatalogRequest::SetVersioning { bucket, versioning });
        }
    }
    for (bucket, lock) in known {
        let record = describe(catalog, &bucket).await?.filter(|record| record.lock.is_none());
        requests.extend(record.iter().flat_map(|record| enable(record, lock)));
    }
    Ok(requests)
}

/// Enables locks in a bucket, and before that the versioning that they need.
fn enable(record: &BucketRecord, lock: lock::BucketLock) -> Vec<CatalogRequest> {
    let bucket = || record.bucket.clone();
    let versioning = match (record.rules().mode(), record.versioning) {
        (Some(Versioning::Enabled), _) => None,
        // The versions that are there are told apart by their numbers.
        (_, None) => {
            let versioning = BucketVersioning { mode: Versioning::Enabled, since: WallTime::EPOCH };
            Some(CatalogRequest::RestoreVersioning { bucket: bucket(), versioning })
        }
        (_, Some(_)) => Some(CatalogRequest::SetVersioning { bucket: bucket(), versioning: Versioning::Enabled }),
    };
    let setting = BucketSetting::ObjectLock.name().parse().ok().zip(lock.to_xml().parse().ok());
    let lock =
        setting.map(|(name, value)| CatalogRequest::SetBucketSetting { bucket: bucket(), name, value: Some(value) });
    versioning.into_iter().chain(lock).collect()
}

async fn describe(catalog: &dyn Catalog, bucket: &Bucket) -> Result<Option<BucketRecord>, CatalogFailure> {
    let answer = catalog.ask(CatalogRequest::DescribeBuckets { bucket: Some(bucket.clone()) }).await?;
    let CatalogAnswer::BucketRecords(found) = answer else { return Ok(None) };
    Ok(found.into_iter().next())
}

/// Whether the catalog has no later note about the bucket.
async fn is_latest(catalog: &dyn Catalog, note: &BucketNote) -> Result<bool, CatalogFailure> {
    let Some(path) = versioning::note_path(&note.bucket) else { return Ok(false) };
    is_latest_of(catalog, path, note.written).await
}

async fn is_latest_of(catalog: &dyn Catalog, path: ObjectPath, written: WallTime) -> Result<bool, CatalogFailure> {
    let answer = catalog.ask(CatalogRequest::Read { path, version: None }).await?;
    Ok(!matches!(answer, CatalogAnswer::Found(Some(found)) if found.record.written > written))
}

/// Repeats the changes of locks whose notes a stale catalog lacks. A change that would weaken a lock is refused. The change
/// from governance to compliance is not.
pub(super) async fn repeat_changes(catalog: &dyn Catalog, missing: &[HeldBlob]) -> Result<(), CatalogFailure> {
    // The last note about each version counts.
    let notes: BTreeMap<BlobId, (&HeldBlob, &Properties)> =
        missing.iter().filter_map(|held| noted(held).map(|(blob, properties)| (blob, (held, properties)))).collect();
    for (blob, (note, properties)) in notes {
        let Some(HeldBlob { path, record, .. }) = version_to_change(catalog, note, blob).await? else { continue };
        change_lock(catalog, path, &record, properties).await?;
    }
    Ok(())
}

/// Gives a version the lock in these properties, unless that weakens it.
async fn change_lock(
    catalog: &dyn Catalog,
    path: ObjectPath,
    record: &VersionRecord,
    properties: &Properties,
) -> Result<(), CatalogFailure> {
    let now = lock::of_version(&path, record).unwrap_or_default();
    let Lock { retention, legal_hold } = Lock::from_properties(properties);
    let changes = [
        (retention != now.retention).then_some(LockChange::Retention(retention)),
        legal_hold.filter(|_| legal_hold != now.legal_hold).map(LockChange::LegalHold),
    ];
    // Only a client that may bypass governance could make this change.
    let bypasses = retention.is_some_and(|retention| retention.mode == LockMode::Compliance);
    for change in changes.into_iter().flatten() {
        let (path, version) = (path.clone(), record.version);
        let change = LockRequest::Change { path, version, change, bypasses };
        catalog.ask(CatalogRequest::Lock(change)).await?;
    }
    Ok(())
}

fn properties_of(held: &HeldBlob) -> Option<&Properties> {
    let State::Object(stored) = &held.record.state else { return None };
    Some(stored.metadata.properties())
}

/// Whether these two states of a version have other tags or locks.
pub(super) fn differ(one: &HeldBlob, other: &HeldBlob) -> bool {
    let both = properties_of(one).zip(properties_of(other)).filter(|_| one.path == other.path);
    both.is_some_and(|(one, other)| {
        one.get(TAGGING) != other.get(TAGGING) || Lock::from_properties(one) != Lock::from_properties(other)
    })
}

/// Gives those of these versions that the catalog has their tags and locks, which are from the change log.
pub(super) async fn repeat_logged(catalog: &dyn Catalog, versions: &[HeldBlob]) -> Result<(), CatalogFailure> {
    for later in versions {
        let blob = later.record.blob;
        let CatalogAnswer::Blobs(found) =
            catalog.ask(CatalogRequest::Blobs { on: None, after: blob.before(), limit: 1 }).await?
        else {
            continue;
        };
        let held = found.into_iter().find(|held| held.record.blob == blob && differ(later, held));
        let Some((HeldBlob { path, record, .. }, properties)) = held.zip(properties_of(later)) else { continue };
        let (version, value) = (record.version, properties.get(TAGGING).map(String::from));
        catalog.ask(CatalogRequest::ChangeProperty { path: path.clone(), version, name: TAGGING, value }).await?;
        change_lock(catalog, path, &record, properties).await?;
    }
    Ok(())
}

/// Repeats the changes of tags whose notes a stale catalog lacks.
pub(super) async fn repeat_tagging(catalog: &dyn Catalog, missing: &[HeldBlob]) -> Result<(), CatalogFailure> {
    let notes: BTreeMap<_, _> =
        missing.iter().filter_map(|held| tagging::noted(held).map(|(blob, tags)| (blob, (held, tags)))).collect();
    for (blob, (note, value)) in notes {
        let Some(HeldBlob { path, record, .. }) = version_to_change(catalog, note, blob).await? else { continue };
        catalog.ask(CatalogRequest::ChangeProperty { path, version: record.version, name: TAGGING, value }).await?;
    }
    Ok(())
}

/// The version with this blob, unless the catalog has a later note about it.
async fn version_to_change(
    catalog: &dyn Catalog,
    note: &HeldBlob,
    blob: BlobId,
) -> Result<Option<HeldBlob>, CatalogFailure> {
    if !is_latest_of(catalog, note.path.clone(), note.record.written).await? {
        return Ok(None);
    }
    let find = CatalogRequest::Blobs { on: None, after: blob.before(), limit: 1 };
    let CatalogAnswer::Blobs(found) = catalog.ask(find).await? else { return Ok(None) };
    Ok(found.into_iter().find(|held| held.record.blob == blob))
}
