//! Recovers a catalog that is lost, restored from a backup, or behind: one procedure for all three.
//!
//! This is the top layer, and may use all others.
//!
//! It takes what the catalog has, adopts the blobs on the data servers that it lacks, and applies the [change
//! log](crate::catalog::changes). Of two statements about the same thing, the later one counts, so a backup only saves work.
//!
//! | step                                         | what it does                                                           |
//! |----------------------------------------------|------------------------------------------------------------------------|
//! | [`Recovery::begin`]                          | reads the catalog, which must take no writes: it is stale, or lost     |
//! | [`add`](Recovery::add), for each copy        | notes what the data servers hold                                       |
//! | [`survey`](Recovery::survey)                 | reads the log, and sorts everything by key                             |
//! | [`preview`](Survey::preview)                 | reports what would be done                                             |
//! | [`mend`](Survey::mend), or [`accept`](Survey::accept) | changes the catalog, or keeps it as it is; gives it a new id  |
//!
//! The [`Driver`] sorts the findings in a temporary file. Only the buckets, the access keys, the users, and the versions of a few
//! object keys are in memory. The catalog stays stale until the last request, and nothing but labels is written to the data
//! servers. So a recovery can be interrupted and begun again.
//!
//! A *run* is the life of one API server process, and each blob ID names the run that uploaded the blob. A *holder* is a data
//! server with a copy or a shard of a blob.
//!
//! To read the source, begin with `survey.rs`, which gathers the evidence. `buckets.rs` and `key.rs` make plans from it, and
//! `mend.rs` carries them out. [`rebuild`](crate::catalog::rebuild) says which versions the blobs of a key become.

mod abandoned;
mod access_keys;
mod admin_records;
mod buckets;
mod clue;
mod displaced;
mod evidence;
mod finding;
mod history;
mod holders;
mod io;
mod key;
mod limits;
mod log;
mod mend;
mod parts;
mod placeholder;
mod proof;
mod revival;
mod secrets;
mod sharing;
mod sort_file;
mod survey;

#[cfg(test)]
mod tests;

use alloc::boxed::Box;
use alloc::collections::{BTreeMap, BTreeSet};
use alloc::format;
use alloc::string::String;
use alloc::vec::Vec;
use core::time::Duration;

pub use futures_util::future::BoxFuture;

use self::clue::Clue;
use self::io::Io;
use self::log::Log;
use self::revival::LastWrites;
pub use self::survey::Survey;
use crate::auth::access_key::{AccessKey, KeyId};
use crate::base::address::ServerAddress;
use crate::base::id::Incarnation;
use crate::base::time::WallTime;
use crate::catalog::admin_record::UnreadableRecord;
use crate::catalog::query;
use crate::catalog::rebuild::{FoundBlobs, FoundCopy};
use crate::catalog::settings_copy::{self, FoundSettings, Series};
pub use crate::catalog::stale::UNFINISHED;
use crate::catalog::{
    BlobOutcome, BucketSettings, CatalogAnswer, CatalogFailure, CatalogRequest, HeldBlob, VersionRecord,
};
use crate::cluster::inventory::CommittedBlob;
use crate::object::{BlobId, Bucket, ObjectPath, Retention, Version, is_log};

/// How many rows are read or written at a time.
const PAGE: usize = 500;

/// How long after another server's first copy of the settings a server may store its own. It first has to derive a key.
const SAME_MOMENT: Duration = Duration::from_secs(60);

/// What a recovery needs from the outside.
pub trait Driver: Sync {
    /// Asks the catalog.
    fn ask(&self, request: CatalogRequest) -> BoxFuture<'_, Result<CatalogAnswer, CatalogFailure>>;

    /// Reads a whole blob from one of these data servers. The error says why none has sent it.
    fn read(&self, blob: BlobId, holders: Vec<ServerAddress>) -> BoxFuture<'_, Result<Vec<u8>, String>>;

    /// Decrypts an access key of the log. `None` if it does not have the secret for it.
    fn open(&self, sealed: &str) -> Option<AccessKey>;

    /// Decrypts what [`Host::seal_text`](crate::s3_service::Host::seal_text) has encrypted. `None` if it cannot, as by default.
    fn open_text(&self, _sealed: &str) -> Option<String> {
        None
    }

    /// Keeps a line under this name, in place of any other. There are about five lines for each blob.
    ///
    /// # Errors
    /// Why it cannot.
    fn keep(&self, name: &str, line: &str) -> Result<(), String>;

    /// Up to `limit` names that are greater than `after`, in the order of their bytes, with their lines.
    ///
    /// # Errors
    /// Why it cannot read them.
    fn kept(&self, after: &str, limit: usize) -> Result<Vec<(String, String)>, String>;

    /// Gives blobs on a data server their labels, at most 1,000 at a time. If that fails, or does nothing as by default, the next copy
    /// check labels them.
    fn label(&self, _server: ServerAddress, _labels: Vec<CommittedBlob>) -> BoxFuture<'_, ()> {
        Box::pin(core::future::ready(()))
    }

    /// Reports progress and results to the operator.
    fn report(&self, event: Event<'_>);
}

/// Which blobs a recovery looks at, and how far it believes them.
#[derive(Debug, Clone)]
#[non_exhaustive]
pub struct Options {
    /// The data servers that are read completely.
    pub read: BTreeSet<ServerAddress>,
    /// Whether there are others, which may hold the only copies of something.
    pub lacks_servers: bool,
    /// Runs of API servers that belong to the catalog, besides those that it knows: data servers remember them. A lost catalog
    /// takes all.
    pub runs: BTreeSet<Incarnation>,
    /// Whether all blobs belong to this catalog, and only [one API server](crate::catalog::rebuild::Rebuild::of_one_server) has run at a time.
    pub is_of_one_server: bool,
    /// A blob that an earlier release has left without a label counts if it was stored at most this long before the newest one.
    /// The default is an hour.
    pub believed_for: Duration,
    /// Whether such blobs come back although the log says that they are no versions. That is for a catalog that has lost commits
    /// without anybody noticing.
    pub believes_void_blobs: bool,
    /// Whether to go on without a batch of the log that no data server can send. The changes in it may then be lost.
    pub skips_damaged_log: bool,
}

impl Options {
    /// For a recovery that reads all data servers, which are these.
    #[must_use]
    pub const fn new(read: BTreeSet<ServerAddress>) -> Self {
        let believed_for = Duration::from_secs(3600);
        Self {
            read,
            lacks_servers: false,
            runs: BTreeSet::new(),
            is_of_one_server: false,
            believed_for,
            believes_void_blobs: false,
            skips_damaged_log: false,
        }
    }
}

/// Where the keys and the settings of buckets come from, besides the catalog.
#[derive(Debug, Clone, Default)]
#[non_exhaustive]
pub enum SettingsSource {
    /// From the log.
    #[default]
    Log,
    /// From one of the [later copies](Recovery::later_settings), and from the log of its series.
    Copy { series: Series, keys: Vec<AccessKey>, buckets: Vec<BucketSettings> },
    /// They are given up. Buckets come back with their versioning, their locks and their undo windows only.
    None,
}

/// What the operator decides after the [survey](Recovery::survey).
#[derive(Debug, Clone, Copy, Default)]
#[non_exhaustive]
pub struct Choices {
    /// Whether the objects of [earlier buckets](Survey::earlier_buckets) come back.
    pub keeps_earlier_buckets: bool,
    /// Each bucket keeps at least so many old versions. Without this, a bucket of which nothing is known keeps all of them if it
    /// has any, and else none.
    pub least_retention: Option<Retention>,
}

/// What a recovery does, or would do.
#[derive(Debug, Clone, Copy)]
#[non_exhaustive]
pub enum Event<'a> {
    /// A pass has looked at so many more blobs.
    Progress { pass: Pass, blobs: usize },
    /// The catalog gets this version. Its number is a guess if its label is damaged, or an earlier release wrote none.
    Restored { held: &'a HeldBlob, is_guessed: bool },
    /// This version was overwritten or removed.
    Removed { path: &'a ObjectPath, version: Version },
    /// The catalog took writes after it was restored from a backup, and older versions come back below them.
    Renumbered { path: &'a ObjectPath, from: Version, to: Version },
    /// The tags, the ACL or the lock of a version were changed.
    Changed { path: &'a ObjectPath, from: &'a VersionRecord, to: &'a VersionRecord },
    /// This version has no copy and too few shards, and nothing says that it was removed. The catalog keeps or gets it.
    WithoutCopy { path: &'a ObjectPath, version: Version },
    /// This blob is no version.
    LeftOut(BlobId),
    /// A bucket is created, changed or deleted.
    Bucket { from: Option<&'a BucketSettings>, to: Option<&'a BucketSettings> },
    /// The settings of this bucket were not found anywhere.
    SettingsUnknown(&'a Bucket),
    /// An access key, a user or a service account is added, changed or deleted.
    Key(&'a KeyId),
    /// The log has this access key, user or service account, but it cannot be decrypted.
    KeyUnreadable(&'a KeyId),
    /// This batch of the log was [skipped](Options::skips_damaged_log).
    BatchUnreadable(BlobId),
    /// This record in the log was decrypted, but is invalid. It is treated like one that cannot be decrypted.
    #[doc(hidden)]
    RecordUnreadable(&'a UnreadableRecord),
    /// [`Pass::Sorting`] has looked at so many more copies and shards, not counting those of the log. Unlike the number of blobs,
    /// their total is known before the pass.
    #[doc(hidden)]
    CopiesSorted(usize),
}

/// A pass over all blobs.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
#[non_exhaustive]
pub enum Pass {
    ReadingCatalog,
    ReadingLog,
    Sorting,
    Comparing,
    Writing,
}

/// Why a recovery has stopped. The catalog is then stale or unchanged, and the recovery can be begun again.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
#[non_exhaustive]
pub enum RecoveryError {
    #[error(transparent)]
    Catalog(#[from] CatalogFailure),
    /// The driver cannot keep or read its lines.
    #[error("the temporary file for sorting failed: {0}")]
    Sorting(String),
    #[error(
        "the batch {blob} of the change log cannot be read: {reason}. If all its copies are damaged, run `lode catalog recover` \
         with --skip-damaged-log"
    )]
    Log { blob: BlobId, reason: String },
    #[error("the catalog did not accept version {version} of {path}")]
    Refused { path: ObjectPath, version: Version },
}

/// A recovery that collects what the data servers hold.
pub struct Recovery<'a> {
    io: Io<'a>,
    options: Options,
    is_lost: bool,
    log: Log,
    /// The [copies of the settings](settings_copy) that the data servers hold.
    found_settings: FoundBlobs,
    /// The blobs with a [damaged label](Self::note_damaged_label).
    damaged_labels: BTreeSet<BlobId>,
    /// The copy of the settings that the catalog has.
    catalog_settings: Option<VersionRecord>,
    last_write_by_run: BTreeMap<Incarnation, WallTime>,
    last_write_by_bucket: LastWrites,
}

impl<'a> Recovery<'a> {
    /// Whether the catalog was never used, or is being filled in place of a lost one.
    ///
    /// # Errors
    /// If the catalog fails.
    pub async fn is_lost(driver: &dyn Driver) -> Result<bool, RecoveryError> {
        let io = Io::new(driver);
        if io.fetch(query::catalog_status()).await?.id == UNFINISHED {
            return Ok(true);
        }
        if !io.fetch(query::uploaders()).await?.is_empty() {
            return Ok(false);
        }
        Ok(io.fetch(query::blobs(None, None, 1)).await?.is_empty())
    }

    /// Reads the catalog. No client may write to it until the recovery ends, unless that only [adds
    /// holders](Self::add_holders).
    ///
    /// # Errors
    /// If the catalog or the driver fails.
    pub async fn begin(driver: &'a dyn Driver, options: Options) -> Result<Self, RecoveryError> {
        let io = Io::new(driver);
        let is_lost = Self::is_lost(driver).await?;
        let mut recovery = Self {
            io,
            options,
            is_lost,
            log: Log::default(),
            found_settings: FoundBlobs::default(),
            damaged_labels: BTreeSet::new(),
            catalog_settings: None,
            last_write_by_run: BTreeMap::new(),
            last_write_by_bucket: LastWrites::default(),
        };
        recovery.options.runs.extend(io.fetch(query::uploaders()).await?);
        recovery.read_versions().await?;
        recovery.read_garbage().await?;
        recovery.log.read_catalog(io).await?;
        Ok(recovery)
    }

    async fn read_versions(&mut self) -> Result<(), RecoveryError> {
        let mut after = None;
        while let page @ [.., last] = &*self.io.fetch(query::blobs(None, after, PAGE)).await? {
            after = Some(last.record.blob);
            let kept = self.io.kept_among(page.iter().map(|held| held.record.blob).collect()).await?;
            for held in page {
                self.options.runs.insert(held.record.blob.uploader());
                if held.path.bucket.is_hidden() && held.path == settings_copy::path() {
                    self.catalog_settings = Some(held.record.clone());
                }
                let clue = if kept.contains(&held.record.blob) { Clue::Kept } else { Clue::Held };
                self.io.put_clue(held.record.blob, "held", &clue(held.clone()))?;
            }
            self.io.report(Event::Progress { pass: Pass::ReadingCatalog, blobs: page.len() });
        }
        Ok(())
    }

    /// Notes the blobs of versions that the catalog has removed. Other garbage may be of a commit that it lacks.
    async fn read_garbage(&self) -> Result<(), RecoveryError> {
        let mut after = None;
        while let page @ [.., last] = &*self.io.fetch(query::garbage(after, PAGE)).await? {
            after = Some(last.blob);
            let blobs = page.iter().map(|garbage| garbage.blob).collect();
            for (blob, outcome) in self.io.fetch(query::settle(blobs)).await? {
                if matches!(outcome, BlobOutcome::Gone(_)) {
                    self.io.put_clue(blob, "gone", &Clue::Gone)?;
                }
            }
        }
        Ok(())
    }

    /// Notes a copy or a shard that a data server holds.
    ///
    /// # Errors
    /// If the driver fails.
    pub fn add(&mut self, copy: FoundCopy) -> Result<(), RecoveryError> {
        let Some(copy) = copy.into_whole() else { return Ok(()) };
        let run = copy.blob.uploader();
        let belongs_to_catalog = self.is_lost || self.options.is_of_one_server || self.options.runs.contains(&run);
        if !belongs_to_catalog {
            return Ok(());
        }
        let time = copy.label.map_or(copy.stored, |label| label.written);
        let last_write = self.last_write_by_run.entry(run).or_insert(time);
        *last_write = time.max(*last_write);
        self.last_write_by_bucket.add(&copy);
        let path = &copy.description.path;
        if is_log(path) {
            self.io.put_line(&format!("log {}\0{}", copy.blob, copy.on), copy.on.as_str())?;
        } else if path.bucket.is_hidden() && *path == settings_copy::path() {
            self.found_settings.add(copy.clone());
        } else if let Some((about, note)) = Clue::from_note(&copy) {
            self.io.put_clue(about, &format!("note {:020} {}", time.as_millis(), copy.blob), &note)?;
        }
        self.io.put_clue(copy.blob, &format!("copy {}", copy.on), &Clue::Copy(copy))
    }

    /// Notes that an [added](Self::add) copy or shard had a label, which is damaged. So its blob was committed. If no other copy tells
    /// its number, that is guessed.
    ///
    /// # Errors
    /// If the driver fails.
    pub fn note_damaged_label(&mut self, blob: BlobId) -> Result<(), RecoveryError> {
        let (whole, _) = blob.split_shard();
        self.damaged_labels.insert(whole);
        self.io.put_clue(whole, "damaged label", &Clue::DamagedLabel)
    }

    /// The copies of the settings that are later than the one that the catalog has, oldest first: one of each series, if it has
    /// none.
    #[must_use]
    pub fn later_settings(&self) -> Vec<FoundSettings> {
        let mut copies = self.latest_settings();
        if let Some(known) = &self.catalog_settings {
            copies.retain(|copy| {
                // An interrupted recovery may have restored the copy, and not what it says.
                let is_new = copy.blob != known.blob || self.is_lost;
                Series::of_version(known) == Some(copy.series) && is_new && copy.written >= known.written
            });
        }
        copies
    }

    /// The latest copy of the settings in each series, oldest first.
    ///
    /// Two servers may each begin a series at the same moment. The catalog accepts one copy, and the other may stay on a disk for a
    /// while. So a series without any sign of a commit is left out, if another one has gone on until about the same time, or longer.
    fn latest_settings(&self) -> Vec<FoundSettings> {
        let mut committed = BTreeSet::from_iter(self.catalog_settings.as_ref().and_then(Series::of_version));
        for found in self.found_settings.by_id.values() {
            let needs_label = found.id.commit_proof().is_some();
            if !needs_label || found.label.is_some() || self.damaged_labels.contains(&found.id) {
                committed.extend(found.settings_series());
            }
        }
        let mut copies = self.found_settings.latest_settings();
        let last_commit = copies.iter().filter(|copy| committed.contains(&copy.series)).map(|copy| copy.written).max();
        // The label may be on a data server that is not read.
        if let Some(last_commit) = last_commit.filter(|_| !self.options.lacks_servers) {
            copies.retain(|copy| committed.contains(&copy.series) || last_commit + SAME_MOMENT < copy.written);
        }
        copies
    }
}
