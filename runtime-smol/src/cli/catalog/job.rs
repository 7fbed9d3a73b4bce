//! Runs a recovery for a command.

use std::collections::BTreeSet;
use std::path::{Path, PathBuf};
use std::sync::{Mutex, PoisonError};
use std::time::Duration;

use lode_core::base::address::ServerAddress;
use lode_core::object::{BlobId, Retention};
use lode_core::recovery::{Choices, Event, Options, Recovery, SettingsSource, Survey};
use lode_smol::catalog::{Catalog, CatalogUrl};
use lode_smol::http::client::{ClientLimits, HttpClient};
use lode_smol::recovery;
use lode_smol::recovery::{Lineage, ReconcileError, Recoverer, new_id};

use super::servers::Servers;
use crate::cli::cluster::proving;
use crate::startup::args::{CommandTlsArgs, EarlierBuckets, KeyFileArgs};
use crate::startup::cluster_key;
use crate::startup::failure::Failure;
use crate::startup::output::{Output, remark};
use crate::startup::progress::Counting;
use crate::startup::recovery_report::{Report, Reporter};
use crate::startup::settings_copy::{Copied, SettingsReader};
use crate::startup::tls::with_tls;

/// Age up to which data that was set aside counts as a version. Such data is removed before it gets this old, unless API servers run
/// with a `--set-aside-for` of more than a year.
pub(super) const SET_ASIDE_FOR: Duration = Duration::from_secs(366 * 24 * 3600);

/// API servers check every ten seconds whether the catalog is marked as stale. A data server that hangs can delay that
/// by five seconds.
const UNTIL_ALL_KNOW: Duration = Duration::from_secs(17);

const READING: &str = "reading the data servers";

/// A recovery as a command wants it.
pub(in crate::cli) struct Job<'a> {
    pub(in crate::cli) catalog: &'a dyn Catalog,
    pub(in crate::cli) client: &'a HttpClient,
    pub(in crate::cli) servers: &'a Servers,
    /// For the temporary file.
    pub(in crate::cli) folder: PathBuf,
    /// The last commits to the catalog that data servers remember.
    pub(in crate::cli) commits: &'a [BlobId],
    /// `None` leaves the copies of the settings alone.
    pub(in crate::cli) settings: Option<&'a SettingsReader>,
    /// `None` for the default.
    pub(in crate::cli) believed_for: Option<Duration>,
    /// Whether data that was set aside comes back, although the log says that it is no version.
    pub(in crate::cli) believes_void_blobs: bool,
    pub(in crate::cli) skips_damaged_log: bool,
    pub(in crate::cli) output: Output,
}

/// What the operator has said about mending the catalog.
#[derive(Clone, Copy)]
pub(in crate::cli) struct Mending {
    pub(in crate::cli) earlier_buckets: Option<EarlierBuckets>,
    pub(in crate::cli) least_retention: Option<Retention>,
    pub(in crate::cli) dry_run: bool,
}

/// What a recovery has found and done.
pub(in crate::cli) struct Outcome {
    pub(in crate::cli) copies: u64,
    pub(in crate::cli) blobs: usize,
    pub(in crate::cli) settings: Option<Copied>,
    pub(in crate::cli) report: Report,
}

impl Job<'_> {
    /// Brings the catalog up to date.
    ///
    /// # Errors
    /// If a data server or the catalog fails, or if the operator must choose.
    pub(in crate::cli) async fn mend(&self, mending: Mending) -> Result<Outcome, Failure> {
        self.run(async |survey, reporter| {
            let mut choices = Choices::default();
            choices.least_retention = mending.least_retention;
            choices.keeps_earlier_buckets = keeps_earlier_buckets(&survey, mending.earlier_buckets)?;
            if mending.dry_run {
                survey.preview(choices).await?
            } else {
                survey.mend(choices, new_id()).await?
            }
            Ok(reporter.take())
        })
        .await
    }

    /// Reads everything, and lets `finish` decide what becomes of the catalog.
    ///
    /// # Errors
    /// Those of `finish`, and the same as for [`mend`](Self::mend).
    pub(in crate::cli) async fn run(
        &self,
        finish: impl AsyncFnOnce(Survey<'_>, &Reporter<'_>) -> Result<Report, Failure>,
    ) -> Result<Outcome, Failure> {
        let (bar, output) = (Mutex::new(None::<(&str, Counting)>), self.output);
        let show = |label: &'static str, what: &str, done: u64| {
            let mut bar = bar.lock().unwrap_or_else(PoisonError::into_inner);
            bar.take_if(|(shown, _)| *shown != label);
            bar.get_or_insert_with(|| (label, Counting::without_end(output, label, what))).1.done(done);
        };
        let progress = |label, done| show(label, "blobs", done);
        let reporter = Reporter::new(output.is_json(), &progress);
        let note = |event: Event<'_>| reporter.note(event);
        let mut driver = Recoverer::new(self.catalog, self.client, &self.folder, &note)?;
        if let Some(reader) = self.settings {
            driver = reader.add_keys_to(driver);
        }

        let (recovery, copies) = self.read(&driver, |found| show(READING, "copies", found)).await?;
        let (source, settings) = match self.settings {
            Some(reader) => reader.choose(self.client, &recovery.later_settings()).await?,
            None => (SettingsSource::Log, None),
        };
        let survey = recovery.survey(source).await?;
        if let Some(reader) = self.settings {
            reader.check_undecryptable(&survey.undecryptable().await?)?;
        }
        let blobs = survey.blobs();
        Ok(Outcome { copies, blobs, settings, report: finish(survey, &reporter).await? })
    }

    /// Tells a catalog that is not stale where blobs were moved or converted to. Returns the number of these.
    ///
    /// # Errors
    /// If a data server or the catalog fails.
    pub(super) async fn add_holders(&self, dry_run: bool) -> Result<usize, Failure> {
        let driver = Recoverer::new(self.catalog, self.client, &self.folder, &|_| ())?;
        let bar = Counting::without_end(self.output, READING, "copies");
        let (recovery, _) = self.read(&driver, |found| bar.done(found)).await?;
        Ok(recovery.add_holders(dry_run).await?)
    }

    /// Reads the catalog and the data servers. `show` gets the number of copies so far, and the last one is returned.
    async fn read<'d>(&self, driver: &'d Recoverer<'_>, show: impl Fn(u64)) -> Result<(Recovery<'d>, u64), Failure> {
        let mut options = Options::new(self.servers.asked.iter().cloned().collect());
        options.lacks_servers = !self.servers.without.is_empty();
        options.runs = self.commits.iter().map(|blob| blob.uploader()).collect::<BTreeSet<_>>();
        options.skips_damaged_log = self.skips_damaged_log;
        options.believes_void_blobs = self.believes_void_blobs;
        options.believed_for = self.believed_for.unwrap_or(options.believed_for);
        let (mut recovery, mut copies) = (Recovery::begin(driver, options).await?, 0);
        let told = |found| {
            copies = found;
            show(found);
        };
        let failed = driver.read_servers(&mut recovery, &self.servers.asked, told).await?;
        if !failed.is_empty() {
            return Err(Failure::ServersMissed(
                failed.iter().map(|(server, error)| format!("{server}: {error}")).collect(),
            ));
        }
        Ok((recovery, copies))
    }
}

/// The client for the data servers.
///
/// # Errors
/// If the cluster key cannot be read.
pub(in crate::cli) fn client(
    timeout: Duration,
    tls: &CommandTlsArgs,
    key: &KeyFileArgs,
) -> Result<HttpClient, Failure> {
    let limits = ClientLimits { head: timeout, stall: timeout, ..ClientLimits::default() };
    Ok(proving(with_tls(HttpClient::new(limits), tls), cluster_key::of_command(key)?))
}

/// The folder for the temporary file: that of `TMPDIR`, or else of an SQLite catalog. `/tmp` is often in memory.
pub(in crate::cli) fn folder_for(catalog: &CatalogUrl) -> PathBuf {
    let beside = match catalog {
        CatalogUrl::Sqlite(path) => std::path::absolute(path).ok().and_then(|path| Some(path.parent()?.to_owned())),
        CatalogUrl::None | CatalogUrl::Postgres(_) => None,
    };
    let folders = [std::env::var_os("TMPDIR").map(PathBuf::from), beside, Some("/var/tmp".into())];
    folders.into_iter().flatten().find(|folder| Path::is_dir(folder)).unwrap_or_else(std::env::temp_dir)
}

/// Decides about the objects of buckets that were created again, if the log does not say that clients had deleted them.
fn keeps_earlier_buckets(survey: &Survey<'_>, decision: Option<EarlierBuckets>) -> Result<bool, Failure> {
    let earlier = survey.earlier_buckets();
    match decision {
        Some(decision) => Ok(decision == EarlierBuckets::Keep),
        None if earlier.is_empty() => Ok(false),
        None => {
            let found = earlier.iter().map(|(bucket, blobs)| format!("{bucket} ({blobs} blobs)"));
            Err(Failure::Usage(format!(
                "these buckets were recreated with the same names, and the data servers still hold data from the \
                 earlier buckets: {}. If clients had deleted them, add --earlier-buckets drop. If the catalog was \
                 lost and an empty one was used for a while, add --earlier-buckets keep",
                found.collect::<Vec<_>>().join(", ")
            )))
        }
    }
}

/// The last commits to a stale catalog under all of its ids, and its lineage; `None` if it is not stale. If API servers
/// have not noticed yet that the catalog is stale, this waits until they have, because nobody may write while it is
/// brought up to date.
///
/// A catalog that knows all commits is declared stale with `--set-aside`, if it has a successor, or if it was rebuilt or
/// reconciled before without one of these data servers, or without one that has been forgotten since.
pub(super) async fn stale_commits(
    catalog: &dyn Catalog,
    client: &HttpClient,
    servers: &Servers,
    set_aside: bool,
    dry_run: bool,
) -> Result<Option<(Vec<BlobId>, Lineage)>, Failure> {
    let before = recovery::catalog_status(catalog, None, &[]).await?;
    let memory = match recovery::memory(client, &servers.asked, before.id).await {
        Err(ReconcileError::Missed(missed)) => return Err(Failure::ServersMissed(missed)),
        memory => memory?,
    };
    servers.assert_named(&recovery::known_servers(catalog, &memory).await?)?;
    let lineage = recovery::lineage(catalog, before.id, client, &servers.asked).await?;
    let is_stale = recovery::catalog_status(catalog, Some(before.id), &memory.commits).await?.is_stale;
    let commits = [&memory.commits[..], &lineage.commits].concat();
    if !is_stale {
        // The recovery that leaves out no server ends what an earlier one has held back.
        let can_be_completed =
            servers.without.is_empty() && catalog.may_lack_objects().await.map_err(ReconcileError::from)?;
        if !set_aside
            && !lineage.has_successor
            && !can_be_completed
            && !recovery::is_any_unread(catalog, &servers.asked).await?
        {
            return Ok(None);
        }
        if dry_run {
            return Ok(Some((commits, lineage)));
        }
        recovery::declare_stale(catalog, before.id).await?;
    }
    if !before.is_stale {
        remark("the catalog is stale; waiting until all API servers know this");
        async_io::Timer::after(UNTIL_ALL_KNOW).await;
    }
    Ok(Some((commits, lineage)))
}

/// Lets the data servers record the new id of the catalog. The catalog is in order by now, so a failure is only a warning.
pub(super) async fn tell_successor(
    catalog: &dyn Catalog,
    lineage: &Lineage,
    client: &HttpClient,
    servers: &[ServerAddress],
) {
    if !matches!(recovery::tell_successor(catalog, lineage, client, servers).await, Ok(true)) {
        remark(
            "warning: no data server has recorded the catalog's new ID. Make a new backup now: an earlier one \
             cannot be reconciled with what is written from now on",
        );
    }
}
