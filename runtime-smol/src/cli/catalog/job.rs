//! Runs the core's recovery for a command, with progress bars and error messages for the operator.
//!
//! `lode catalog recover`, `reconcile`, `accept` and `lode rebuild-catalog` share this. All of them read the catalog and the data
//! servers into a [`Survey`], and differ in what they then do with it.

use std::collections::BTreeSet;
use std::path::{Path, PathBuf};
use std::sync::{Mutex, PoisonError};
use std::time::Duration;

use lode_core::object::{BlobId, Retention};
use lode_core::recovery::{Choices, Event, Options, Recovery, SettingsSource, Survey};
use lode_smol::catalog::{Catalog, CatalogUrl};
use lode_smol::http::client::{ClientLimits, HttpClient};
use lode_smol::recovery::{Recoverer, new_id};

use super::servers::Servers;
use crate::cli::cluster::with_cluster_key;
use crate::startup::args::{CommandTlsArgs, EarlierBuckets, KeyFileArgs};
use crate::startup::cluster_key;
use crate::startup::failure::Failure;
use crate::startup::output::Output;
use crate::startup::progress::Counting;
use crate::startup::recovery_report::{Report, Reporter};
use crate::startup::settings_copy::{Copied, SettingsReader};
use crate::startup::tls::with_tls;

const READING: &str = "reading the data servers";

/// Everything that a recovery needs to read the catalog and the data servers.
pub(in crate::cli) struct Job<'a> {
    pub(in crate::cli) catalog: &'a dyn Catalog,
    pub(in crate::cli) client: &'a HttpClient,
    pub(in crate::cli) servers: &'a Servers,
    /// The directory for the recovery's temporary file.
    pub(in crate::cli) temporary_folder: PathBuf,
    /// The last commits to the catalog that data servers remember.
    pub(in crate::cli) commits: &'a [BlobId],
    /// Reads the copies of the settings on the data servers. With `None`, settings come only from the change log.
    pub(in crate::cli) settings: Option<&'a SettingsReader>,
    /// A blob that an earlier release has left without a label counts as a version if it was stored at most this long before the
    /// newest blob. `None` selects the default of an hour.
    pub(in crate::cli) believed_for: Option<Duration>,
    /// Whether such blobs come back even if the change log says that they are not versions.
    pub(in crate::cli) believes_void_blobs: bool,
    /// Whether to go on without parts of the change log that no data server can send.
    pub(in crate::cli) skips_damaged_log: bool,
    pub(in crate::cli) output: Output,
}

/// The operator's choices for repairing the catalog.
#[derive(Clone, Copy)]
pub(in crate::cli) struct RepairOptions {
    /// What to do with the objects of earlier buckets whose names were used again. `None` fails if there are any.
    pub(in crate::cli) earlier_buckets: Option<EarlierBuckets>,
    /// Each bucket keeps at least this many old versions.
    pub(in crate::cli) least_retention: Option<Retention>,
    pub(in crate::cli) dry_run: bool,
}

/// What a recovery has found and done.
pub(in crate::cli) struct Outcome {
    /// How many copies were found on the data servers.
    pub(in crate::cli) copies: u64,
    /// How many different blobs these copies belong to.
    pub(in crate::cli) blobs: usize,
    /// The copy of the settings that was used, if any.
    pub(in crate::cli) settings: Option<Copied>,
    pub(in crate::cli) report: Report,
}

/// The progress bar of the recovery's current pass.
struct PassProgress {
    label: &'static str,
    bar: Counting,
}

impl Job<'_> {
    /// Brings the catalog up to date.
    ///
    /// # Errors
    /// If a data server or the catalog fails, or if the operator must choose.
    pub(in crate::cli) async fn repair(&self, options: RepairOptions) -> Result<Outcome, Failure> {
        self.run(async |survey, reporter, _| {
            let mut choices = Choices::default();
            choices.least_retention = options.least_retention;
            choices.keeps_earlier_buckets = keeps_earlier_buckets(&survey, options.earlier_buckets)?;
            if options.dry_run {
                survey.preview(choices).await?
            } else {
                survey.mend(choices, new_id()).await?
            }
            Ok(reporter.take())
        })
        .await
    }

    /// Reads everything, and lets `finish` decide what becomes of the catalog. Its last argument removes the progress bar, which
    /// would overwrite a question.
    ///
    /// # Errors
    /// Those of `finish`, and the same as for [`repair`](Self::repair).
    pub(in crate::cli) async fn run(
        &self,
        finish: impl AsyncFnOnce(Survey<'_>, &Reporter<'_>, &dyn Fn()) -> Result<Report, Failure>,
    ) -> Result<Outcome, Failure> {
        let output = self.output;
        let current_pass = Mutex::new(None::<PassProgress>);
        let show = |label: &'static str, unit: &str, done: u64| {
            let mut current = current_pass.lock().unwrap_or_else(PoisonError::into_inner);
            // The bar of the previous pass is removed before the next one appears.
            current.take_if(|pass| pass.label != label);
            let pass =
                current.get_or_insert_with(|| PassProgress { label, bar: Counting::without_end(output, label, unit) });
            pass.bar.done(done);
        };
        let progress = |label, done| show(label, "blobs", done);
        let reporter = Reporter::new(output.is_json(), &progress);
        let note = |event: Event<'_>| reporter.note(event);
        let mut driver = Recoverer::new(self.catalog, self.client, &self.temporary_folder, &note)?;
        if let Some(reader) = self.settings {
            driver = reader.add_keys_to(driver);
        }

        let mut copies = 0;
        let count_copies = |found| {
            copies = found;
            show(READING, "copies", found);
        };
        let recovery = self.read(&driver, count_copies).await?;
        let (source, settings) = match self.settings {
            Some(reader) => reader.choose(self.client, &recovery.later_settings()).await?,
            None => (SettingsSource::Log, None),
        };
        let survey = recovery.survey(source).await?;
        if let Some(reader) = self.settings {
            reader.check_undecryptable(&survey.undecryptable().await?)?;
        }
        let blobs = survey.blobs();
        let remove_bar = || *current_pass.lock().unwrap_or_else(PoisonError::into_inner) = None;
        let report = finish(survey, &reporter, &remove_bar).await?;
        Ok(Outcome { copies, blobs, settings, report })
    }

    /// Records the new locations of moved or converted blobs in a catalog that is not stale. Returns the number of such blobs.
    ///
    /// # Errors
    /// If a data server or the catalog fails.
    pub(super) async fn add_holders(&self, dry_run: bool) -> Result<usize, Failure> {
        let driver = Recoverer::new(self.catalog, self.client, &self.temporary_folder, &|_| ())?;
        let bar = Counting::without_end(self.output, READING, "copies");
        let recovery = self.read(&driver, |found| bar.done(found)).await?;
        Ok(recovery.add_holders(dry_run).await?)
    }

    /// Reads the catalog and the data servers. `progress` is called with the number of copies found so far.
    async fn read<'d>(&self, driver: &'d Recoverer<'_>, progress: impl FnMut(u64)) -> Result<Recovery<'d>, Failure> {
        let mut options = Options::new(self.servers.to_read.iter().cloned().collect());
        options.lacks_servers = !self.servers.left_out.is_empty();
        // A blob's ID names the run of the API server that wrote it. The blobs of these runs belong to this catalog.
        options.runs = self.commits.iter().map(|blob| blob.uploader()).collect::<BTreeSet<_>>();
        options.skips_damaged_log = self.skips_damaged_log;
        options.believes_void_blobs = self.believes_void_blobs;
        options.believed_for = self.believed_for.unwrap_or(options.believed_for);
        let mut recovery = Recovery::begin(driver, options).await?;
        let failed = driver.read_servers(&mut recovery, &self.servers.to_read, progress).await?;
        if !failed.is_empty() {
            return Err(Failure::ServersMissed(
                failed.iter().map(|(server, error)| format!("{server}: {error}")).collect(),
            ));
        }
        Ok(recovery)
    }
}

/// Creates the HTTP client for the data servers.
///
/// # Errors
/// If the cluster key cannot be read.
pub(in crate::cli) fn client(
    timeout: Duration,
    tls: &CommandTlsArgs,
    key: &KeyFileArgs,
) -> Result<HttpClient, Failure> {
    let limits = ClientLimits { head: timeout, stall: timeout, ..ClientLimits::default() };
    let client = with_tls(HttpClient::new(limits), tls);
    Ok(with_cluster_key(client, cluster_key::of_command(key)?))
}

/// Chooses the directory for the temporary file. `/tmp` is the last resort, because it is often in memory.
pub(in crate::cli) fn temporary_folder(catalog: &CatalogUrl) -> PathBuf {
    let catalog_folder = match catalog {
        CatalogUrl::Sqlite(path) => std::path::absolute(path).ok().and_then(|path| Some(path.parent()?.to_owned())),
        CatalogUrl::None | CatalogUrl::Postgres(_) => None,
    };
    let candidates = [std::env::var_os("TMPDIR").map(PathBuf::from), catalog_folder, Some("/var/tmp".into())];
    candidates.into_iter().flatten().find(|folder| Path::is_dir(folder)).unwrap_or_else(std::env::temp_dir)
}

/// Decides whether to restore the objects of an earlier bucket whose name was used again. If the change log does not say that
/// clients deleted the earlier bucket, only the operator can know.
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
