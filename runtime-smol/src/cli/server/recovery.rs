//! Makes the catalog of one machine fit its disks, before any client is served.
//!
//! [`recover`] does that. All blobs on the disks belong to this store, and no API server runs yet. So it needs none of
//! the choices and waits of `lode rebuild-catalog` and `lode catalog reconcile`. It can be interrupted at any time.

use std::collections::{BTreeMap, BTreeSet};
use std::io;
use std::sync::Arc;
use std::time::{Duration, Instant};

use lode_core::address::DiskId;
use lode_core::catalog::rebuild::{Rebuild, Rebuilt};
use lode_core::catalog::settings_copy::{FoundSettings, Series};
use lode_core::catalog::stale::{CatalogId, CatalogStanding};
use lode_core::catalog::{
    BlobId, Bucket, CatalogAnswer, CatalogRequest, HeldBlob, ObjectPath, Retention, State, Version,
};
use lode_core::copies::Copies;
use lode_core::disk_set::{CatalogFile, CatalogStep, OwnCatalog};
use lode_smol::catalog::Catalog;
use lode_smol::catalog::sqlite::{OpenError, SqliteCatalog};
use lode_smol::http::client::HttpClient;
use lode_smol::rebuild::{self, ReconcileError, Scope};
use lode_smol::settings::{self, Settings, Surplus};

use super::folder::Dir;
use super::store::{Disk, Store};
use super::survey::cannot_write;
use super::systemd;
use crate::cli::catalog::BELIEVED_FOR;
use crate::cli::failure::Failure;

/// How often long work is reported.
const REPORT_EVERY: Duration = Duration::from_secs(5);

const NO_SETTINGS: &str =
    "but without access keys and settings: buckets keep all old versions until you run `lode bucket set`";

/// Returns a catalog that knows all that the working disks hold, and says in the log what that took.
///
/// # Errors
/// If that is not possible, or if too many disks are absent and `may_lack_objects` is not set.
pub(super) async fn recover(
    store: &mut Store,
    client: &HttpClient,
    copies: Copies,
    may_lack_objects: bool,
) -> Result<Arc<SqliteCatalog>, Failure> {
    let Some(own) = store.set.catalog.own() else { return create(store).await.map(Arc::new) };
    loop {
        let opened = open(store, own, client).await?;
        let file = opened.as_ref().map_or(CatalogFile::Lost, |(_, standing)| CatalogFile::Found(*standing));
        let (working, disks) = (store.working(), store.disks.len());
        let opened = match (store.set.catalog_step(file, copies, &working, &store.unread), opened) {
            (CatalogStep::Use, Ok((catalog, _))) => return Ok(Arc::new(catalog)),
            (CatalogStep::Wait, Err(Lost(reason))) if !may_lack_objects => {
                let absent = store.names(store.set.disks.keys().copied().filter(|disk| !working.contains(disk)));
                return Err(Failure::Start(format!(
                    "the catalog is lost, because {reason}, and objects may have all their copies on the absent disks \
                     {absent}: bring one of them back, or add --recover-without-missing-disks"
                )));
            }
            (_, opened) => opened,
        };
        match &opened {
            Ok(_) => tracing::warn!("the catalog may lack what the disks hold: comparing it with {disks} disks"),
            Err(Lost(reason)) => {
                tracing::warn!("the catalog is lost, because {reason}: rebuilding it from {disks} disks")
            }
        }
        let Some(blobs) = find(store, client).await? else { continue };
        return match opened {
            Ok((catalog, standing)) => {
                reconcile(store, client, blobs, &catalog, standing).await.map(|()| Arc::new(catalog))
            }
            Err(_) => rebuild(store, client, blobs).await.map(Arc::new),
        };
    }
}

/// Moves the catalog off a disk that is being drained, so that the next start can do without it. Call it once the catalog is
/// closed.
///
/// # Errors
/// If it cannot be copied. It then stays where it is.
pub(super) fn leave_drained_disk(store: &mut Store) -> Result<(), Failure> {
    let from = store.home().map(|home| home.dir.clone()).filter(Dir::is_draining);
    let (Some(own), Some(from)) = (store.set.catalog.own(), from) else { return Ok(()) };
    let Some((disk, to)) = roomy_disk(store).map(|disk| (disk.id, disk.dir.clone())) else { return Ok(()) };
    to.prepare_catalog().map_err(not_written(&to))?;
    SqliteCatalog::backup(&from.catalog(), &to.catalog()).map_err(not_opened)?;
    to.finish_catalog().map_err(not_written(&to))?;
    store.set.rebuilt(disk, own.id, &store.working());
    tracing::info!("the catalog was moved from the drained {from} to {to}");
    store.save()
}

/// Checks that the catalog with this id was moved to that database, before the disks join the cluster for good.
///
/// # Errors
/// If it has another catalog, or does not answer.
pub(super) async fn assert_moved_to(catalog: &dyn Catalog, id: CatalogId) -> Result<(), Failure> {
    if rebuild::standing(catalog, None, &[]).await?.id == id {
        return Ok(());
    }
    Err(Failure::Usage(format!(
        "the catalog of these disks was not moved to {}: give as --catalog the database of `lode catalog move --to`",
        catalog.place()
    )))
}

/// Why there is no catalog.
struct Lost(String);

/// Opens the catalog, and compares it with what the disks remember.
async fn open(
    store: &Store,
    own: OwnCatalog,
    client: &HttpClient,
) -> Result<Result<(SqliteCatalog, CatalogStanding), Lost>, Failure> {
    let Some(home) = store.home() else { return Ok(Err(Lost(format!("its disk {} is gone", store.name(own.disk))))) };
    let path = home.dir.catalog();
    let lost = |how: &str| Ok(Err(Lost(format!("{} {how}", path.display()))));
    if home.dir.lacks_catalog() {
        return lost("is gone");
    }
    // Anything but damage may pass, and the catalog is then better than a rebuilt one.
    let lost_if_damaged = |failure| match SqliteCatalog::damage(&path) {
        Some(damage) => lost(&format!("is damaged: {damage}")),
        None => Err(failure),
    };
    let catalog = match SqliteCatalog::open(&path) {
        Ok(catalog) => catalog,
        Err(OpenError::NotACatalog { .. }) => return lost("is damaged"),
        Err(error) => return lost_if_damaged(not_opened(error)),
    };
    let compare = async {
        let id = rebuild::standing(&catalog, None, &[]).await?.id;
        let (memory, _) = rebuild::memory_of_some(client, &store.servers(), id).await;
        rebuild::standing(&catalog, Some(id), &memory.commits).await
    };
    match compare.await {
        Ok(standing) if standing.id != own.id && rebuild::assert_new(&catalog).await.is_ok() => lost("is empty"),
        Ok(standing) => Ok(Ok((catalog, standing))),
        Err(error) => lost_if_damaged(error.into()),
    }
}

/// Makes the first catalog of a store.
async fn create(store: &mut Store) -> Result<SqliteCatalog, Failure> {
    let (catalog, disk, dir) = begin(store)?;
    finish(store, &catalog, disk, &dir).await.map(|()| catalog)
}

/// Makes the next generation of the catalog.
async fn rebuild(store: &mut Store, client: &HttpClient, mut blobs: Rebuild) -> Result<SqliteCatalog, Failure> {
    let copy = read_settings(store, client, &blobs.settings()).await;
    blobs.keep_settings(copy.as_ref().map(|(series, _)| *series));
    let settings = copy.map(|(_, settings)| settings);
    // Without the settings, nobody knows which old versions are wanted.
    let least = if settings.is_some() { Retention::Old(0) } else { Retention::Unlimited };
    let retention = |bucket: &_| retention_in(settings.as_ref(), bucket).unwrap_or(least);
    let Rebuilt { mut versions, assumed, .. } = blobs.finish_each(retention, BELIEVED_FOR);
    drop_deleted_buckets(&mut versions, |bucket| settings.as_ref().is_none_or(|it| it.retention_of(bucket).is_some()));

    let ((catalog, disk, dir), mut progress) = (begin(store)?, Progress::new());
    rebuild::note_reading(&catalog, &store.servers()).await?;
    let scope = if store.missing().is_empty() { Scope::Whole } else { Scope::Part };
    let told =
        |done| progress.report(|| format!("rebuilding the catalog: {done} of {} versions written", versions.len()));
    rebuild::put_back(&catalog, least, &versions, scope, told).await?;
    if let Some(settings) = &settings {
        settings::import(&catalog, settings, Surplus::Stays).await?;
    }
    finish(store, &catalog, disk, &dir).await?;

    let objects = versions.iter().filter(|held| !held.path.bucket.is_hidden() && held.record.state != State::Tombstone);
    let generation = store.set.catalog.own().map_or(0, |own| own.generation);
    tracing::warn!(
        "the catalog was rebuilt in {dir} (generation {generation}), with {} versions of objects, {}; ACLs of objects \
         have to be set again",
        objects.count(),
        settings.as_ref().map_or_else(|| NO_SETTINGS.to_owned(), describe),
    );
    if assumed > 0 {
        tracing::warn!(
            "{assumed} versions were written in the last seconds before a failure, and may have other ids now"
        );
    }
    Ok(catalog)
}

/// Adds what the disks hold and the catalog lacks.
async fn reconcile(
    store: &mut Store,
    client: &HttpClient,
    mut blobs: Rebuild,
    catalog: &SqliteCatalog,
    standing: CatalogStanding,
) -> Result<(), Failure> {
    let servers = store.servers();
    let copy = read_settings(store, client, &rebuild::later_settings(catalog, &mut blobs).await?).await;
    let (settings, kept) = (copy.map(|(_, settings)| settings), rebuild::retentions(catalog).await?);
    let retention = |bucket: &Bucket| {
        let most = retention_in(settings.as_ref(), bucket).max(kept.get(bucket).copied());
        most.unwrap_or(Retention::Unlimited)
    };
    let mut found = blobs.finish_each(retention, BELIEVED_FOR);
    let exists = |bucket: &Bucket| kept.contains_key(bucket) || retention_in(settings.as_ref(), bucket).is_some();
    drop_deleted_buckets(&mut found.versions, exists);
    // One commit of each run makes the blobs of that run count as ours.
    let runs: BTreeMap<_, BlobId> =
        found.versions.iter().map(|held| (held.record.blob.uploader(), held.record.blob)).collect();
    let commits: Vec<BlobId> = runs.into_values().collect();
    let mut difference = rebuild::compare(catalog, &found, &commits, &servers.iter().cloned().collect()).await?;
    difference.overtaken = without_found(catalog, difference.overtaken, &found.versions).await?;

    rebuild::declare_stale(catalog, standing.id).await?;
    if let Some(settings) = &settings {
        settings::replace(catalog, settings).await?;
    }
    rebuild::hold_pieces(catalog, !store.missing().is_empty()).await?;
    rebuild::reconcile(catalog, &difference, &commits, &servers).await?;
    store.set.reconciled(rebuild::standing(catalog, None, &[]).await?.id, &store.working());
    store.save()?;
    tracing::warn!(
        "the catalog is up to date: {} versions were added, {} overwritten ones removed, and {} have no copy{}",
        difference.missing.iter().filter(|held| !held.path.bucket.is_hidden()).count(),
        difference.overtaken.iter().filter(|(path, _)| !path.bucket.is_hidden()).count(),
        difference.without_copy.iter().filter(|(path, _)| !path.bucket.is_hidden()).count(),
        settings.as_ref().map(|settings| format!("; it now has {}", describe(settings))).unwrap_or_default(),
    );
    Ok(())
}

/// Those of these versions that were not found. The others are of a bucket that a disk has created again while it ran apart.
async fn without_found(
    catalog: &SqliteCatalog,
    versions: Vec<(ObjectPath, Version)>,
    found: &[HeldBlob],
) -> Result<Vec<(ObjectPath, Version)>, ReconcileError> {
    let (found, mut gone): (BTreeSet<BlobId>, _) = (found.iter().map(|held| held.record.blob).collect(), Vec::new());
    for (path, version) in versions {
        let read = catalog.ask(CatalogRequest::Read { path: path.clone(), version: Some(version) }).await?;
        if !matches!(read, CatalogAnswer::Found(Some(read)) if found.contains(&read.record.blob)) {
            gone.push((path, version));
        }
    }
    Ok(gone)
}

/// Reads what the disks hold. `None` if some cannot be read: these then count as missing.
async fn find(store: &mut Store, client: &HttpClient) -> Result<Option<Rebuild>, Failure> {
    let mut progress = Progress::new();
    let told = |found: &rebuild::Found| progress.report(|| format!("reading the disks: {} copies found", found.copies));
    let rebuild::Found { rebuild, failed, .. } = rebuild::find(client, &store.servers(), told).await;
    for (server, error) in &failed {
        let trouble = format!("{} cannot be read ({error})", store.names(server.disk()));
        store.disks.retain(|disk| Some(disk.id) != server.disk());
        if store.disks.is_empty() {
            return Err(Failure::Start(format!("{trouble}: check that disk")));
        }
        tracing::warn!("a folder is left out: {trouble}");
    }
    // Nobody is there to ask, so in doubt an object comes back.
    Ok(failed.is_empty().then(|| rebuild.keeping_earlier_buckets().of_one_server()))
}

/// The latest of these copies of the settings that can be read.
async fn read_settings(store: &Store, client: &HttpClient, found: &[FoundSettings]) -> Option<(Series, Settings)> {
    for copy in found.iter().rev() {
        match rebuild::read_settings_with(client, copy, &store.settings_key).await {
            Ok(settings) => return Some((copy.series, settings)),
            Err(error) => tracing::error!("a copy of the access keys and the settings is left out, because {error}"),
        }
    }
    None
}

/// A deleted bucket leaves tombstones for a while, which would bring it back. One with an object always comes back: it may
/// be newer than the settings.
fn drop_deleted_buckets(versions: &mut Vec<HeldBlob>, exists: impl Fn(&Bucket) -> bool) {
    let objects = versions.iter().filter(|held| held.record.state != State::Tombstone);
    let used: BTreeSet<Bucket> = objects.map(|held| held.path.bucket.clone()).collect();
    versions
        .retain(|HeldBlob { path, .. }| path.bucket.is_hidden() || used.contains(&path.bucket) || exists(&path.bucket));
}

fn retention_in(settings: Option<&Settings>, bucket: &Bucket) -> Option<Retention> {
    settings?.retention_of(bucket)
}

fn describe(settings: &Settings) -> String {
    let buckets = settings.buckets.iter().filter(|bucket| bucket.record.bucket != Bucket::objects());
    format!("{} access keys and the settings of {} buckets", settings.keys.len(), buckets.count())
}

/// The disk for a new catalog: the first one that has at least half as much free space as any other. So an operator can put
/// the fastest disk first. `None` if all are being drained.
fn roomy_disk(store: &Store) -> Option<&Disk> {
    let staying = store.disks.iter().filter(|disk| !disk.dir.is_draining());
    let free: Vec<_> = staying.map(|disk| (disk, disk.dir.space().free_bytes)).collect();
    let most = free.iter().map(|(_, free)| *free).max()?;
    free.into_iter().find_map(|(disk, free)| (free >= most / 2).then_some(disk))
}

/// Makes an empty catalog.
fn begin(store: &Store) -> Result<(SqliteCatalog, DiskId, Dir), Failure> {
    let Some(Disk { id, dir, .. }) = roomy_disk(store).or(store.disks.first()) else {
        unreachable!("a server starts only if one of its disks works")
    };
    dir.prepare_catalog().map_err(not_written(dir))?;
    Ok((SqliteCatalog::open(&dir.catalog()).map_err(not_opened)?, *id, dir.clone()))
}

/// Makes it the store's catalog. If the process dies before the last step, the next start makes another one.
async fn finish(store: &mut Store, catalog: &SqliteCatalog, disk: DiskId, dir: &Dir) -> Result<(), Failure> {
    store.set.rebuilt(disk, rebuild::standing(catalog, None, &[]).await?.id, &store.working());
    store.save()?;
    dir.finish_catalog().map_err(not_written(dir))
}

fn not_written(dir: &Dir) -> impl FnOnce(io::Error) -> Failure {
    |error| Failure::Start(cannot_write(dir.path(), &error))
}

fn not_opened(error: OpenError) -> Failure {
    Failure::Start(error.to_string())
}

/// Tells the log and systemd how far long work is.
struct Progress(Instant);

impl Progress {
    fn new() -> Self {
        Self(Instant::now())
    }

    fn report(&mut self, text: impl FnOnce() -> String) {
        if self.0.elapsed() >= REPORT_EVERY {
            let text = text();
            tracing::info!("{text}");
            systemd::still_starting(&text);
            self.0 = Instant::now();
        }
    }
}
