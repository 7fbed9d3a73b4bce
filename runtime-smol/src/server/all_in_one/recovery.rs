//! Makes the catalog of one machine fit its disks, before any client is served.
//!
//! [`recover`] does that. All blobs on the disks belong to this store, and no API server runs yet. So it needs none of
//! the choices and waits of `lode catalog recover`. It can be interrupted at any time.

use std::io;
use std::sync::{Arc, Mutex, PoisonError};
use std::time::{Duration, Instant};

use async_io::Timer;
use lode_core::base::address::{DiskId, ServerAddress};
use lode_core::catalog::interface::{RecoveryRequest, Request};
use lode_core::catalog::settings_copy::FoundSettings;
use lode_core::catalog::stale::{CatalogId, CatalogStatus};
use lode_core::data_server::disk_set::{CatalogFile, CatalogLoss, CatalogStart, CatalogStep, OwnCatalog};
use lode_core::object::Bucket;
use lode_core::recovery::{Choices, Event, Options, Recovery, SettingsSource};
use lode_core::redundancy::copies::Copies;
use lode_smol::catalog::Catalog;
use lode_smol::catalog::sqlite::{OpenError, SqliteCatalog};
use lode_smol::http::client::HttpClient;
use lode_smol::recovery;
use lode_smol::recovery::{AskError, Recoverer, new_id};

use super::announcement::counted;
use super::buckets::{self, Wanted};
use super::folder::{Dir, UNCHECKED};
use super::redundancy::{self, Wish};
use super::store::{Disk, Store};
use super::survey::cannot_write;
use super::systemd;
use crate::startup::failure::Failure;
use crate::startup::recovery_report::{Report, Reporter, listed, versions};
use crate::startup::settings_copy::source_of;

/// How often long work is reported.
const REPORT_EVERY: Duration = Duration::from_secs(5);

/// What the operator has asked for.
#[derive(Clone, Copy)]
pub(super) struct Terms {
    pub(super) copies: Copies,
    pub(super) wish: Wish,
    pub(super) may_lack_objects: bool,
}

/// Returns a catalog that knows all that the working disks hold, with the wanted buckets. Says in the log what that took.
///
/// # Errors
/// If that is not possible, or if too many disks are absent and `may_lack_objects` is not set.
pub(super) async fn recover(
    store: &mut Store,
    client: &HttpClient,
    terms: Terms,
    wanted: &[Wanted],
) -> Result<Arc<SqliteCatalog>, Failure> {
    let mut start = CatalogStart::default();
    if store.home().is_some_and(|home| home.dir.file(UNCHECKED).exists()) {
        check(store, &mut start).await;
    }
    loop {
        expect_check(store);
        let catalog = match fit(store, client, terms, &mut start).await {
            Ok(catalog) => catalog,
            Err(_) if check(store, &mut start).await => continue,
            Err(failure) => return Err(failure),
        };
        if let Err(error) = buckets::create(&catalog, wanted).await {
            if check(store, &mut start).await {
                continue;
            }
            // A store that is full must start, so that objects can be deleted.
            tracing::error!(%error, "not all buckets were created");
        }
        expect_check(store);
        return Ok(Arc::new(catalog));
    }
}

/// Has the next start check the catalog first, if this run fails before it has done so.
fn expect_check(store: &Store) {
    let _a_full_disk_must_start = store.home().map(|home| home.dir.write(UNCHECKED, ""));
}

/// Checks the whole catalog, and sets it aside if it is damaged. Returns whether the start begins again.
async fn check(store: &Store, start: &mut CatalogStart) -> bool {
    let Some(dir) = store.home().map(|home| home.dir.clone()).filter(|dir| !dir.lacks_catalog()) else { return false };
    let damage = smol::unblock(move || dir.catalog_damage().inspect(|_| dir.set_damaged_catalog_aside()));
    let telling = async {
        let mut progress = Progress::new();
        loop {
            Timer::after(REPORT_EVERY).await;
            progress.report(|| "checking the catalog".to_owned());
        }
    };
    start.checked(smol::future::or(damage, telling).await)
}

async fn fit(
    store: &mut Store,
    client: &HttpClient,
    terms: Terms,
    start: &mut CatalogStart,
) -> Result<SqliteCatalog, Failure> {
    let Some(own) = store.set.catalog.own() else { return create(store, terms.wish).await };
    let is_restored = store.home().is_some_and(|home| home.dir.notice_restore());
    loop {
        let opened = match start.loss() {
            Some(loss) => Err(loss.clone()),
            None => open(store, own, client).await?,
        };
        let file = match &opened {
            Ok(_) if is_restored => CatalogFile::Restored,
            Ok((_, status)) => CatalogFile::Found(*status),
            Err(_) => CatalogFile::Lost,
        };
        let step = store.set.next_step(file, terms.copies, &store.attendance(terms.may_lack_objects));
        if start.checks_before(step) && check(store, start).await {
            continue;
        }
        let (opened, disks) = (opened.map(|(catalog, _)| catalog), store.disks.len());
        let opened = match (step, opened) {
            (CatalogStep::Use, Ok(catalog)) => return Ok(catalog),
            (CatalogStep::Wait, Err(loss)) => return Err(too_many_absent(store, &loss)),
            (_, opened) => opened,
        };
        match &opened {
            Ok(_) => tracing::warn!("the catalog may be out of date: comparing it with {disks} disks"),
            Err(loss) => tracing::warn!("the catalog is lost, because {loss}: rebuilding it from {disks} disks"),
        }
        if let Some(catalog) = mend(store, client, opened, terms).await? {
            return Ok(catalog);
        }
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
    let Some(target) = roomy_disk(store) else { return Ok(()) };
    target.check_identity()?;
    let disk = target.id;
    let to = target.dir.clone();
    to.prepare_catalog().map_err(not_written(&to))?;
    SqliteCatalog::backup(&from.catalog(), &to.catalog()).map_err(not_opened)?;
    // Otherwise the next start would take the copy for a restored backup, and read all disks.
    drop(SqliteCatalog::open(&to.catalog()).map_err(not_opened)?);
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
    if recovery::catalog_status(catalog, None, &[]).await?.id == id {
        return Ok(());
    }
    Err(Failure::Usage(format!(
        "the catalog of these disks was not moved to {}: set --catalog to the database that you gave to `lode catalog move \
         --to`",
        catalog.place()
    )))
}

fn too_many_absent(store: &Store, loss: &CatalogLoss) -> Failure {
    Failure::Start(format!(
        "the catalog is lost, because {loss}, and objects may have all their copies on the missing disks {}: reconnect \
         them, or add --recover-without-missing-disks",
        store.absent()
    ))
}

/// Opens the catalog, and compares it with what the disks remember.
async fn open(
    store: &Store,
    own: OwnCatalog,
    client: &HttpClient,
) -> Result<Result<(SqliteCatalog, CatalogStatus), CatalogLoss>, Failure> {
    let catalog = match store.home() {
        None => return Ok(Err(CatalogLoss::DiskGone)),
        Some(home) if home.dir.lacks_catalog() => return Ok(Err(CatalogLoss::FileGone)),
        Some(home) => match SqliteCatalog::open(&home.dir.catalog()) {
            Err(OpenError::NotACatalog { .. }) => {
                return Ok(Err(CatalogLoss::Damaged("it is not a Lode catalog".to_owned())));
            }
            opened => opened.map_err(not_opened)?,
        },
    };
    let id = recovery::catalog_status(&catalog, None, &[]).await?.id;
    let (memory, _) = recovery::memory_of_some(client, &store.servers(), id).await;
    let status = recovery::catalog_status(&catalog, Some(id), &memory.commits).await?;
    let loss = own.loss(status, recovery::assert_new(&catalog).await.is_ok());
    Ok(loss.map_or(Ok((catalog, status)), Err))
}

/// Makes the first catalog of a store.
async fn create(store: &mut Store, wish: Wish) -> Result<SqliteCatalog, Failure> {
    let (catalog, disk, dir) = begin(store)?;
    wish.apply(store, &catalog).await?;
    finish(store, &catalog, disk, &dir).await.map(|()| catalog)
}

/// Brings the catalog up to date, or makes the next generation of a lost one. `None` if some disks cannot be read: these then
/// count as missing.
async fn mend(
    store: &mut Store,
    client: &HttpClient,
    opened: Result<SqliteCatalog, CatalogLoss>,
    terms: Terms,
) -> Result<Option<SqliteCatalog>, Failure> {
    let (catalog, new) = match opened {
        Ok(catalog) => (catalog, None),
        Err(lost) => begin(store).map(|(catalog, disk, dir)| (catalog, Some((disk, dir, lost))))?,
    };
    let progress = Mutex::new(Progress::new());
    let tell = |what: &'static str, done: u64| {
        progress
            .lock()
            .unwrap_or_else(PoisonError::into_inner)
            .report(|| format!("recovering the catalog, {what}: {done}"));
    };
    let reporter = Reporter::new(false, &tell);
    let note = |event: Event<'_>| reporter.note(event);
    let folder = roomy_disk(store).or(store.disks.first()).map(|disk| disk.dir.path().to_owned()).unwrap_or_default();
    let driver = Recoverer::new(&catalog, client, &folder, &note)?.with_settings_key(store.settings_key.clone());

    let mut options = Options::new(store.servers().into_iter().collect());
    (options.lacks_servers, options.is_of_one_server) = (!store.missing().is_empty(), true);
    // Nothing brings back a batch that is damaged on all disks, and the objects should be served.
    options.skips_damaged_log = true;
    let mut recovery = Recovery::begin(&driver, options).await?;
    let failed =
        driver.read_servers(&mut recovery, &store.servers(), |copies| tell("reading the disks", copies)).await?;
    if !failed.is_empty() {
        return leave_out(store, &failed).map(|()| None);
    }
    let source = read_settings(store, client, &recovery.later_settings()).await;
    let mut choices = Choices::default();
    // Nobody is there to ask, so in doubt an object comes back.
    choices.keeps_earlier_buckets = true;
    let id = new_id();
    recovery.survey(source).await?.mend(choices, id).await?;

    let report = reporter.take();
    // Only now is it known whether a setting gave objects fewer copies.
    let copies = redundancy::read(&catalog).await?.fewest_copies(terms.copies);
    let is_in_doubt = store.has_dropped_disks || report.damage().into_iter().next().is_some();
    if !is_in_doubt && store.set.has_all_writes(copies, &store.attendance(false)) {
        catalog
            .execute(Request::Recovery(RecoveryRequest::HoldParts { hold: false }))
            .await
            .map_err(recovery::ReconcileError::from)?;
    }
    if let Some((disk, dir, lost)) = new {
        let step = store.set.next_step(CatalogFile::Lost, copies, &store.attendance(terms.may_lack_objects));
        if step == CatalogStep::Wait {
            return Err(too_many_absent(store, &lost));
        }
        // The first start may have ended just before its catalog was finished.
        if store.missing().is_empty() {
            terms.wish.apply(store, &catalog).await?;
        }
        finish(store, &catalog, disk, &dir).await?;
        let generation = store.set.catalog.own().map_or(0, |own| own.generation);
        tracing::warn!(
            "the catalog was rebuilt in {dir} (generation {generation}), with {}, {}",
            versions(report.of_clients),
            describe(&report),
        );
    } else {
        store.set.reconciled(id, &store.working());
        store.save()?;
        if let Some(home) = store.home() {
            home.dir.finish_restore().map_err(not_written(&home.dir))?;
        }
        tracing::warn!(
            "the catalog is now up to date: {} added, {} removed as overwritten, {} without a copy; restored {}",
            versions(report.of_clients),
            report.removed.count,
            report.without_copy.count,
            describe(&report),
        );
    }
    report.damage().into_iter().chain(report.guesses()).for_each(|warning| tracing::warn!("{warning}"));
    if report.without_copy.count > 0 {
        tracing::warn!("{} cannot be read; `lode unreadable` lists the objects", versions(report.without_copy.count));
    }
    if !report.unknown_buckets.is_empty() {
        let buckets = listed(&report.unknown_buckets);
        tracing::warn!(
            "no settings were found for {buckets}: buckets with old versions keep all of them until you run `lode bucket set`"
        );
    }
    drop(driver);
    Ok(Some(catalog))
}

fn leave_out(store: &mut Store, failed: &[(ServerAddress, AskError)]) -> Result<(), Failure> {
    for (server, error) in failed {
        let trouble = format!("{} cannot be read ({error})", store.names(server.disk()));
        store.disks.retain(|disk| Some(disk.id) != server.disk());
        if store.disks.is_empty() {
            return Err(Failure::Start(format!("{trouble}: check that disk")));
        }
        tracing::warn!("skipping a directory: {trouble}");
    }
    Ok(())
}

/// The latest of these copies of the settings that can be read.
async fn read_settings(store: &Store, client: &HttpClient, found: &[FoundSettings]) -> SettingsSource {
    for copy in found.iter().rev() {
        match recovery::read_settings_with(client, copy, &store.settings_key).await {
            Ok(settings) => return source_of(copy.series, &settings),
            Err(error) => tracing::error!("skipping a copy of the access keys and settings, because {error}"),
        }
    }
    SettingsSource::Log
}

fn describe(report: &Report) -> String {
    let buckets = report.buckets.iter().filter(|bucket| **bucket != Bucket::objects());
    let buckets = counted(buckets.count(), "bucket", "buckets");
    let access_keys = counted(report.access_keys.len(), "user or access key", "users or access keys");
    format!("{access_keys} and the settings of {buckets}")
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
    let Some(disk @ Disk { id, dir, .. }) = roomy_disk(store).or(store.disks.first()) else {
        unreachable!("a server starts only if one of its disks works")
    };
    disk.check_identity()?;
    dir.prepare_catalog().map_err(not_written(dir))?;
    Ok((SqliteCatalog::open(&dir.catalog()).map_err(not_opened)?, *id, dir.clone()))
}

/// Makes it the store's catalog. If the process dies before the last step, the next start makes another one.
async fn finish(store: &mut Store, catalog: &SqliteCatalog, disk: DiskId, dir: &Dir) -> Result<(), Failure> {
    store.set.rebuilt(disk, recovery::catalog_status(catalog, None, &[]).await?.id, &store.working());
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
