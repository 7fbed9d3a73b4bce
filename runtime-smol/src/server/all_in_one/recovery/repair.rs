//! Reads all disks to bring an outdated catalog up to date, or to rebuild a lost one, and logs the outcome.

use std::sync::{Mutex, PoisonError};
use std::time::{Duration, Instant};

use async_io::Timer;
use futures::future::join_all;
use http_types::Method;
use lode_core::base::address::ServerAddress;
use lode_core::catalog::interface::{RecoveryRequest, Request};
use lode_core::catalog::settings_copy::FoundSettings;
use lode_core::catalog::stale::CatalogId;
use lode_core::data_server::disk_set::{CatalogFile, CatalogLoss, CatalogStep};
use lode_core::object::Bucket;
use lode_core::recovery::{Choices, Event, Options, Recovery, SettingsSource};
use lode_core::redundancy::copies::Copies;
use lode_core::routes::maintenance::Maintenance;
use lode_smol::catalog::Catalog as _;
use lode_smol::catalog::sqlite::SqliteCatalog;
use lode_smol::http::client::{HttpClient, Request as HttpRequest};
use lode_smol::recovery::{self, AskError, Recoverer, new_id};
use serde::Deserialize;

use super::StartOptions;
use super::placement::{begin_catalog, best_disk, finish_catalog};
use super::progress::RecoveryProgress;
use crate::server::all_in_one::folder::write_failed;
use crate::server::all_in_one::redundancy;
use crate::server::all_in_one::start::Stop;
use crate::server::all_in_one::store::{MissingDisks, Store};
use crate::server::all_in_one::waiting::Absence;
use crate::startup::failure::Failure;
use crate::startup::progress::counted;
use crate::startup::recovery_report::{Report, Reporter, listed, versions};
use crate::startup::settings_copy::source_of;

/// How long the disks may take to count their blobs. The count only serves the estimate of the time left.
const COUNT_TIMEOUT: Duration = Duration::from_secs(20);

/// The largest accepted response with such a count.
const MAX_COUNT_BYTES: usize = 4096;

/// The part of a data server's response to `GET /drain` that says how much it holds.
#[derive(Deserialize)]
struct Holdings {
    blobs: u64,
}

/// The result of reading all disks into a catalog.
struct Recovered {
    /// The ID that the recovery has given the catalog.
    id: CatalogId,
    /// The fewest copies that any setting gives an object.
    fewest_copies: Copies,
    report: Report,
}

/// Brings the catalog up to date. Returns `None` if some disks cannot be read, which then count as missing.
pub(super) async fn reconcile(
    store: &mut Store,
    client: &HttpClient,
    catalog: SqliteCatalog,
    options: StartOptions,
) -> Result<Option<SqliteCatalog>, Failure> {
    let Some(Recovered { id, report, .. }) = recover_from_disks(store, client, &catalog, options).await? else {
        return Ok(None);
    };
    store.set.reconciled(id, &store.working());
    store.save()?;
    if let Some(disk) = store.catalog_disk() {
        disk.dir.finish_restore().map_err(write_failed(&disk.dir))?;
    }
    tracing::warn!(
        "the catalog is now up to date: {} added, {} removed as overwritten, {} without a copy; restored {}",
        versions(report.of_clients),
        report.removed.count,
        report.without_copy.count,
        describe_settings(&report),
    );
    log_warnings(&report);
    Ok(Some(catalog))
}

/// Makes the next generation of a lost catalog. Returns `None` if some disks cannot be read, which then count as missing.
pub(super) async fn rebuild(
    store: &mut Store,
    client: &HttpClient,
    loss: &CatalogLoss,
    options: StartOptions,
) -> Result<Option<SqliteCatalog>, Stop> {
    let new = begin_catalog(store)?;
    let Some(Recovered { fewest_copies, report, .. }) =
        recover_from_disks(store, client, &new.catalog, options).await?
    else {
        return Ok(None);
    };
    // The decision to rebuild was made without the settings. With fewer copies, the same missing disks may be too many.
    let step = store.set.next_step(CatalogFile::Lost, fewest_copies, &store.attendance(options.missing_disks));
    if step == CatalogStep::Wait {
        return Err(Stop::MissingDisks(Absence::with_lost_catalog(store, loss)));
    }
    // The first start may have ended just before its catalog was finished, so the store may still lack its first setting.
    if store.missing().is_empty() {
        options.redundancy.apply_if_empty(store, &new.catalog).await?;
    }
    finish_catalog(store, &new).await?;
    let generation = store.set.catalog.own().map_or(0, |own| own.generation);
    tracing::warn!(
        "the catalog was rebuilt in {} (generation {generation}), with {}, {}",
        new.dir,
        versions(report.of_clients),
        describe_settings(&report),
    );
    log_warnings(&report);
    Ok(Some(new.catalog))
}

/// Runs the core's recovery on the working disks. Returns `None` if some cannot be read, and removes these from the store.
async fn recover_from_disks(
    store: &mut Store,
    client: &HttpClient,
    catalog: &SqliteCatalog,
    options: StartOptions,
) -> Result<Option<Recovered>, Failure> {
    let servers = store.servers();
    let progress = Mutex::new(RecoveryProgress::new(count_copies(client, &servers).await));
    // The reporter's running counts have no totals, so the progress is taken from the events instead.
    let ignore_count = |_: &'static str, _: u64| {};
    let reporter = Reporter::new(false, &ignore_count);
    let note_event = |event: Event<'_>| {
        progress.lock().unwrap_or_else(PoisonError::into_inner).note_event(Instant::now(), event);
        reporter.note(event);
    };
    let note_copies_read = |copies: u64| {
        progress.lock().unwrap_or_else(PoisonError::into_inner).note_copies_read(Instant::now(), copies);
    };
    let temporary_dir = best_disk(store).dir.path().to_owned();
    let driver =
        Recoverer::new(catalog, client, &temporary_dir, &note_event)?.with_settings_key(store.settings_key.clone());

    let mut recovery = Recovery::begin(&driver, recovery_options(store)).await?;
    let failed = driver.read_servers(&mut recovery, &servers, note_copies_read).await?;
    if !failed.is_empty() {
        skip_unreadable_disks(store, &failed)?;
        return Ok(None);
    }
    let source = newest_readable_settings(store, client, &recovery.later_settings()).await;
    let mut choices = Choices::default();
    // There is no operator to ask, so in case of doubt an object comes back.
    // An earlier bucket is a deleted one whose name was used again.
    choices.keeps_earlier_buckets = true;
    let id = new_id();
    // `survey` reads the change log. `mend` brings the catalog up to date, and gives it an ID that no catalog has had.
    recovery.survey(source).await?.mend(choices, id).await?;

    let report = reporter.take();
    // Only now is it known whether a setting gave objects fewer copies.
    let fewest_copies = redundancy::read_settings(catalog).await?.fewest_copies(options.copies);
    // While the catalog may lack objects, it keeps all parts of uploads, because a missing object may need them.
    // Dropped disks are forgotten ones that this start has removed. Their copies may not have been made again yet.
    let is_in_doubt = store.has_dropped_disks || report.damage().is_some();
    if !is_in_doubt && store.set.has_all_writes(fewest_copies, &store.attendance(MissingDisks::Wait)) {
        catalog
            .execute(Request::Recovery(RecoveryRequest::HoldParts { hold: false }))
            .await
            .map_err(recovery::ReconcileError::from)?;
    }
    Ok(Some(Recovered { id, fewest_copies, report }))
}

/// Returns how many copies and shards these data servers hold together, or `None` if one of them does not say so in time.
async fn count_copies(client: &HttpClient, servers: &[ServerAddress]) -> Option<u64> {
    let counting = async {
        let counts = join_all(servers.iter().map(|server| count_copies_on(client, server))).await;
        counts.into_iter().sum::<Option<u64>>()
    };
    let timeout = async {
        Timer::after(COUNT_TIMEOUT).await;
        None
    };
    smol::future::or(counting, timeout).await
}

async fn count_copies_on(client: &HttpClient, server: &ServerAddress) -> Option<u64> {
    // A GET begins no drain, and also works on a disk that is not being drained.
    let request = HttpRequest::new(Method::Get, Maintenance::Drain.path());
    let response = client.send(server, &request).await.ok()?;
    if response.status() != 200 {
        return None;
    }
    let body = response.read_whole(MAX_COUNT_BYTES).await.ok()?;
    let holdings: Holdings = serde_json::from_slice(&body).ok()?;
    Some(holdings.blobs)
}

fn recovery_options(store: &Store) -> Options {
    let mut options = Options::new(store.servers().into_iter().collect());
    options.lacks_servers = !store.missing().is_empty();
    // Only one API server has run at a time, so the order of uploads is known even without labels.
    options.is_of_one_server = true;
    // Nothing brings back a batch of the change log that is damaged on all disks, and the objects should still be served.
    options.skips_damaged_log = true;
    options
}

fn log_warnings(report: &Report) {
    for warning in [report.damage(), report.guesses()].into_iter().flatten() {
        tracing::warn!("{warning}");
    }
    if report.without_copy.count > 0 {
        tracing::warn!("{} cannot be read; `lode unreadable` lists the objects", versions(report.without_copy.count));
    }
    if !report.unknown_buckets.is_empty() {
        let buckets = listed(&report.unknown_buckets);
        tracing::warn!(
            "no settings were found for {buckets}: buckets with old versions keep all of them until you run `lode bucket set`"
        );
    }
}

/// Removes these disks from the working ones, and fails if none is left.
fn skip_unreadable_disks(store: &mut Store, failed: &[(ServerAddress, AskError)]) -> Result<(), Failure> {
    for (server, error) in failed {
        let problem = format!("{} cannot be read ({error})", store.names(server.disk()));
        store.disks.retain(|disk| Some(disk.id) != server.disk());
        if store.disks.is_empty() {
            return Err(Failure::Start(format!("{problem}: check that disk")));
        }
        tracing::warn!("skipping a directory: {problem}");
    }
    Ok(())
}

/// Returns the newest of these copies of the settings that can be read. Without one, the settings come from the change log.
async fn newest_readable_settings(store: &Store, client: &HttpClient, found: &[FoundSettings]) -> SettingsSource {
    for copy in found.iter().rev() {
        match recovery::read_settings_with(client, copy, &store.settings_key).await {
            Ok(settings) => return source_of(copy.series, &settings),
            Err(error) => tracing::error!("skipping a copy of the access keys and settings, because {error}"),
        }
    }
    SettingsSource::Log
}

fn describe_settings(report: &Report) -> String {
    let buckets = report.buckets.iter().filter(|bucket| **bucket != Bucket::objects());
    let buckets = counted(buckets.count() as u64, "bucket", "buckets");
    let access_keys = counted(report.access_keys.len() as u64, "user or access key", "users or access keys");
    format!("{access_keys} and the settings of {buckets}")
}
