//! Determines what a stale catalog lacks, and which of its versions are obsolete.

use std::collections::{BTreeMap, BTreeSet};

use lode_core::base::address::ServerAddress;
use lode_core::base::id::Incarnation;
use lode_core::base::time::WallTime;
use lode_core::catalog::rebuild::Rebuilt;
use lode_core::catalog::{CatalogAnswer, CatalogRequest, HeldBlob, changes, tombstones, uploads};
use lode_core::object::{BlobId, Bucket, ObjectPath, Retention, Version};
use lode_core::redundancy::erasure::Holder;

use super::buckets::buckets_of;
use super::locks;
use super::requests::unexpected;
use crate::catalog::Catalog;
use crate::recovery::{ReconcileError, for_each_version, servers_of};

/// The changes that bring a stale catalog up to date.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Difference {
    /// Versions that data servers hold and the catalog lacks, or has with the tags or the lock from before a logged change,
    /// or with the holders from before a conversion.
    pub missing: Vec<HeldBlob>,
    /// Versions that were written after the restore from the backup, and whose number a missing version needs.
    pub renumbered: Vec<Renumbered>,
    /// Versions without any copy that a later version replaced after the backup. Also everything in a bucket that was
    /// deleted and created again since.
    pub overtaken: Vec<(ObjectPath, Version)>,
    /// Versions without any copy that no later version has replaced. They were deleted permanently after the backup, or
    /// are lost.
    pub without_copy: Vec<(ObjectPath, Version)>,
}

/// A version that gets a higher number, because older versions are restored below it.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Renumbered {
    pub path: ObjectPath,
    /// Its current number.
    pub from: Version,
    /// Its new number.
    pub to: Version,
}

/// A version in the catalog.
struct InCatalog {
    path: ObjectPath,
    version: Version,
    written: WallTime,
    /// When the bucket that it was written to was created, if that is known.
    bucket_created: Option<WallTime>,
    /// The data servers on which the catalog has recorded its copies or shards.
    servers: BTreeSet<ServerAddress>,
    /// Whether its bucket was deleted and created again since.
    is_in_deleted_bucket: bool,
    /// Whether it is a tombstone that may have expired since.
    may_expire: bool,
}

/// Compares a catalog with everything that was read from these data servers.
///
/// # Errors
/// If the catalog fails, or [needs a recovery](ReconcileError::NeedsRecovery).
#[deprecated(note = "use `lode_core::recovery` with `recovery::Recoverer`")]
pub async fn compare(
    catalog: &dyn Catalog,
    found: &Rebuilt,
    last_commits: &[BlobId],
    read: &BTreeSet<ServerAddress>,
) -> Result<Difference, ReconcileError> {
    let log = changes::path();
    let has_log = found.versions.iter().any(|held| held.path == log);
    // Versions that the catalog has are checked for changes only if a change log was found.
    let mut logged = BTreeMap::new();
    if has_log {
        logged.extend(found.versions.iter().map(|held| (held.record.blob, held)));
    }
    let mut listed = BTreeMap::new();
    let mut changed = Vec::new();
    for_each_version(catalog, |held| {
        let later = logged.get(&held.record.blob).copied();
        changed.extend(later.filter(|later| locks::differ(later, &held) || is_recoded(later, &held)).cloned());
        let may_expire = tombstones::may_expire(&held);
        let servers = servers_of(&held).collect();
        let HeldBlob { path, record, .. } = held;
        listed.insert(
            record.blob,
            InCatalog {
                path,
                version: record.version,
                written: record.written,
                bucket_created: record.bucket_created(),
                servers,
                is_in_deleted_bucket: false,
                may_expire,
            },
        );
    })
    .await?;
    if logged.iter().any(|(blob, held)| listed.get(blob).is_some_and(|listed| listed.path != held.path)) {
        return Err(ReconcileError::NeedsRecovery);
    }
    // The data servers may also hold blobs of other catalogs.
    let mut uploaders = recorded_uploaders(catalog, last_commits).await?;
    uploaders.extend(listed.keys().map(|blob| blob.uploader()));
    let is_ours = |held: &&HeldBlob| uploaders.contains(&held.record.blob.uploader());
    let created_again = created_again(catalog, found.versions.iter().filter(is_ours)).await?;
    for listed in listed.values_mut() {
        let created = created_again.get(&listed.path.bucket);
        // What was written to the earlier bucket after the restore was never deleted.
        listed.is_in_deleted_bucket =
            created.is_some_and(|created| listed.written < *created && listed.bucket_created != Some(*created));
    }
    let missing = found.versions.iter().filter(is_ours).filter(|held| !listed.contains_key(&held.record.blob));
    let (missing, renumbered) = number_in_write_order(missing.cloned().collect(), &mut listed);
    let latest: BTreeMap<&ObjectPath, Version> = missing.iter().map(|held| (&held.path, held.record.version)).collect();
    let there: BTreeSet<BlobId> =
        found.versions.iter().map(|held| held.record.blob).chain(found.left_out.iter().copied()).collect();
    // A version is gone only if all of its recorded copies are on servers that were read.
    let is_gone = |(blob, listed): &(&BlobId, &InCatalog)| {
        listed.is_in_deleted_bucket || !there.contains(blob) && listed.servers.is_subset(read)
    };
    let gone: Vec<&InCatalog> = listed.iter().filter(is_gone).map(|(_, listed)| listed).collect();
    let last_surplus = last_surplus(&gone, &listed, &retentions(catalog).await?);
    let is_overtaken = |listed: &&InCatalog| {
        listed.is_in_deleted_bucket
            || latest.get(&listed.path).is_some_and(|latest| *latest > listed.version)
            || last_surplus.get(&listed.path).is_some_and(|last| *last >= listed.version)
    };
    let (overtaken, mut without_copy): (Vec<_>, Vec<_>) = gone.into_iter().partition(is_overtaken);
    without_copy.retain(|listed| !listed.may_expire);
    let [overtaken, without_copy] = [overtaken, without_copy]
        .map(|gone| gone.into_iter().map(|listed| (listed.path.clone(), listed.version)).collect());
    Ok(Difference { missing: [missing, changed].concat(), renumbered, overtaken, without_copy })
}

/// Whether a blob that has or had shards was found with a holder that the catalog lacks.
fn is_recoded(found: &HeldBlob, listed: &HeldBlob) -> bool {
    found.holders.iter().chain(&listed.holders).any(|entry| Holder::from_entry(entry).shard.is_some())
        && found.holders.iter().any(|entry| !listed.holders.contains(entry) && !listed.retired.contains(entry))
}

/// For the keys of these versions, the latest version in the catalog that its bucket does not keep. A reconciliation
/// without some data servers leaves such versions behind.
fn last_surplus<'a>(
    of: &[&'a InCatalog],
    all: &BTreeMap<BlobId, InCatalog>,
    retentions: &BTreeMap<Bucket, Retention>,
) -> BTreeMap<&'a ObjectPath, Version> {
    let mut versions: BTreeMap<_, _> = of.iter().map(|listed| (&listed.path, BTreeSet::new())).collect();
    for listed in all.values() {
        if let Some(versions) = versions.get_mut(&listed.path) {
            versions.insert(listed.version);
        }
    }
    let last_of = |(path, versions): (&'a ObjectPath, BTreeSet<Version>)| {
        let retention = uploads::retention_of(path, *retentions.get(&path.bucket)?);
        let (_, last) = versions.into_iter().rev().enumerate().find(|(later, _)| !retention.keeps(*later))?;
        Some((path, last))
    };
    versions.into_iter().filter_map(last_of).collect()
}

/// The API servers that have uploaded blobs of this catalog: the registered ones, and those of the last commits and of
/// all versions in it.
///
/// # Errors
/// If the catalog fails.
pub async fn uploaders(
    catalog: &dyn Catalog,
    last_commits: &[BlobId],
) -> Result<BTreeSet<Incarnation>, ReconcileError> {
    let mut uploaders = recorded_uploaders(catalog, last_commits).await?;
    for_each_version(catalog, |held| _ = uploaders.insert(held.record.blob.uploader())).await?;
    Ok(uploaders)
}

async fn recorded_uploaders(
    catalog: &dyn Catalog,
    last_commits: &[BlobId],
) -> Result<BTreeSet<Incarnation>, ReconcileError> {
    let answer = catalog.ask(CatalogRequest::Uploaders).await?;
    let CatalogAnswer::Uploaders(registered) = answer else { return Err(unexpected(&answer)) };
    Ok(registered.into_iter().chain(last_commits.iter().map(|blob| blob.uploader())).collect())
}

/// How many old versions each bucket keeps.
///
/// # Errors
/// If the catalog fails.
pub async fn retentions(catalog: &dyn Catalog) -> Result<BTreeMap<Bucket, Retention>, ReconcileError> {
    let answer = catalog.ask(CatalogRequest::Buckets).await?;
    let CatalogAnswer::Buckets(buckets) = answer else { return Err(unexpected(&answer)) };
    Ok(buckets.into_iter().collect())
}

/// The buckets that clients have deleted and created again since the backup, as these versions show, and when they were
/// created.
async fn created_again(
    catalog: &dyn Catalog,
    versions: impl Iterator<Item = &HeldBlob>,
) -> Result<BTreeMap<Bucket, WallTime>, ReconcileError> {
    let answer = catalog.ask(CatalogRequest::DescribeBuckets { bucket: None }).await?;
    let CatalogAnswer::BucketRecords(records) = answer else { return Err(unexpected(&answer)) };
    let recorded: BTreeMap<Bucket, Option<WallTime>> =
        records.into_iter().map(|record| (record.bucket, record.created)).collect();
    let mut created_again = BTreeMap::new();
    for (bucket, created) in buckets_of(versions) {
        let is_later = created > recorded.get(&bucket).copied().flatten();
        if let Some(created) = created.filter(|_| is_later && !bucket.is_hidden()) {
            created_again.insert(bucket, created);
        }
    }
    Ok(created_again)
}

/// Numbers the versions of each key in the order in which they were written. If the catalog accepted writes after it
/// was restored from a backup, it has reused numbers, and these writes are now below older versions that are being
/// restored. The later writes get higher numbers, so that the last one remains the current version.
fn number_in_write_order(
    missing: Vec<HeldBlob>,
    listed: &mut BTreeMap<BlobId, InCatalog>,
) -> (Vec<HeldBlob>, Vec<Renumbered>) {
    let keys: BTreeSet<ObjectPath> = missing.iter().map(|held| held.path.clone()).collect();
    let mut in_catalog_by_key: BTreeMap<ObjectPath, Vec<&mut InCatalog>> = BTreeMap::new();
    for listed in listed.values_mut().filter(|listed| keys.contains(&listed.path)) {
        in_catalog_by_key.entry(listed.path.clone()).or_default().push(listed);
    }
    let mut missing_of: BTreeMap<ObjectPath, Vec<HeldBlob>> = BTreeMap::new();
    missing.into_iter().for_each(|held| missing_of.entry(held.path.clone()).or_default().push(held));
    let mut ordered = Vec::new();
    let mut renumbered = Vec::new();
    for (path, mut missing) in missing_of {
        let mut listed = in_catalog_by_key.remove(&path).unwrap_or_default();
        listed.sort_by_key(|listed| listed.version);
        missing.sort_by_key(|held| (held.record.written, held.record.version));
        let mut missing = missing.into_iter().peekable();
        let mut last = None;
        let mut moved = Vec::new();
        for listed in listed {
            let listed_order = (listed.written, listed.version);
            while let Some(mut held) =
                missing.next_if(|held| (held.record.written, held.record.version) <= listed_order)
            {
                held.record.version = held.record.version.max(Version::after(last));
                last = Some(held.record.version);
                ordered.push(held);
            }
            let to = listed.version.max(Version::after(last));
            if to != listed.version {
                moved.push(Renumbered { path: path.clone(), from: listed.version, to });
                listed.version = to;
            }
            last = Some(to);
        }
        for mut held in missing {
            held.record.version = held.record.version.max(Version::after(last));
            last = Some(held.record.version);
            ordered.push(held);
        }
        // The highest number comes first, so that its old number is free for the next version.
        renumbered.extend(moved.into_iter().rev());
    }
    (ordered, renumbered)
}
