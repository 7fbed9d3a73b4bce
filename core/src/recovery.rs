//! Recovers a catalog that is lost, restored from a backup, or behind: one procedure for all three.
//!
//! This is the top floor, and may use all others.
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
//! The [`Driver`] sorts. In memory there are only the buckets, the access keys, the users, and the versions of a few keys. The catalog is
//! stale until the last request, and the data servers only get labels. So a recovery can be interrupted and begun again.
//!
//! [`rebuild`](crate::catalog::rebuild) says which versions the blobs of a key become.

mod buckets;
mod displaced;
mod finding;
mod history;
mod holders;
mod identities;
mod key;
mod mend;
mod parts;
mod placeholder;
mod proof;
mod revival;
mod secrets;
mod sharing;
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

use self::finding::Clue;
pub use self::survey::Survey;
use crate::auth::access_key::{AccessKey, KeyId};
use crate::base::address::ServerAddress;
use crate::base::id::Incarnation;
use crate::base::time::WallTime;
use crate::catalog::changes::{self, ChangeRequest};
use crate::catalog::query::{self, Query};
use crate::catalog::rebuild::{FoundCopy, Rebuild};
use crate::catalog::settings_copy::{self, FoundSettings, Series};
pub use crate::catalog::stale::UNFINISHED;
use crate::catalog::{
    BlobOutcome, BucketSettings, CatalogAnswer, CatalogFailure, CatalogRequest, HeldBlob, VersionRecord,
};
use crate::cluster::inventory::CommittedBlob;
use crate::object::{BlobId, Bucket, ObjectPath, Retention, Version, is_log};

/// How many rows are read or written at a time.
const PAGE: usize = 500;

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

    /// Tells the operator.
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
    /// Whether all blobs belong to this catalog, and only [one API server](Rebuild::of_one_server) has run at a time.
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
    /// The catalog took writes after it was set back, and older versions come back below them.
    Renumbered { path: &'a ObjectPath, from: Version, to: Version },
    /// The tags, the ACL or the lock of a version were changed.
    Changed { path: &'a ObjectPath, from: &'a VersionRecord, to: &'a VersionRecord },
    /// This version has no copy and too few shards, and nothing says that it was removed. The catalog keeps or gets it.
    WithoutCopy { path: &'a ObjectPath, version: Version },
    /// This blob is no version.
    LeftOut(BlobId),
    /// A bucket is created, changed or deleted.
    Bucket { from: Option<&'a BucketSettings>, to: Option<&'a BucketSettings> },
    /// Nothing tells the settings of this bucket.
    SettingsUnknown(&'a Bucket),
    /// An access key, a user or a service account is added, changed or deleted.
    Key(&'a KeyId),
    /// The log has this access key, user or service account, but it cannot be decrypted.
    KeyUnreadable(&'a KeyId),
    /// This batch of the log was [skipped](Options::skips_damaged_log).
    BatchUnreadable(BlobId),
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
    outside: Outside<'a>,
    options: Options,
    is_lost: bool,
    log: survey::Log,
    /// The copies of the settings that were found, and the one that the catalog has.
    settings: (Rebuild, Option<VersionRecord>),
    /// When each run has last stored something.
    ends: BTreeMap<Incarnation, WallTime>,
    last_writes: revival::LastWrites,
}

impl<'a> Recovery<'a> {
    /// Whether the catalog was never used, or is being filled in place of a lost one.
    ///
    /// # Errors
    /// If the catalog fails.
    pub async fn is_lost(driver: &dyn Driver) -> Result<bool, RecoveryError> {
        let outside = Outside(driver);
        Ok(outside.fetch(query::catalog_status()).await?.id == UNFINISHED
            || (outside.fetch(query::uploaders()).await?.is_empty()
                && outside.fetch(query::blobs(None, None, 1)).await?.is_empty()))
    }

    /// Reads the catalog. No client may write to it until the recovery ends, unless that only [adds
    /// holders](Self::add_holders).
    ///
    /// # Errors
    /// If the catalog or the driver fails.
    pub async fn begin(driver: &'a dyn Driver, options: Options) -> Result<Self, RecoveryError> {
        let (outside, is_lost) = (Outside(driver), Self::is_lost(driver).await?);
        let (log, settings, ends) = (survey::Log::default(), (Rebuild::default(), None), BTreeMap::new());
        let mut recovery =
            Self { outside, options, is_lost, log, settings, ends, last_writes: revival::LastWrites::default() };
        recovery.options.runs.extend(outside.fetch(query::uploaders()).await?);
        recovery.read_versions().await?;
        recovery.read_garbage().await?;
        recovery.log.read_catalog(outside).await?;
        Ok(recovery)
    }

    async fn read_versions(&mut self) -> Result<(), RecoveryError> {
        let mut after = None;
        while let page @ [.., last] = &*self.outside.fetch(query::blobs(None, after, PAGE)).await? {
            after = Some(last.record.blob);
            let kept = self.outside.kept_among(page.iter().map(|held| held.record.blob).collect()).await?;
            for held in page {
                self.options.runs.insert(held.record.blob.uploader());
                if held.path.bucket.is_hidden() && held.path == settings_copy::path() {
                    self.settings.1 = Some(held.record.clone());
                }
                if !kept.contains(&held.record.blob) {
                    self.outside.file(held.record.blob, "held", &Clue::Held(held.clone()))?;
                }
            }
            self.outside.0.report(Event::Progress { pass: Pass::ReadingCatalog, blobs: page.len() });
        }
        Ok(())
    }

    /// Notes the blobs of versions that the catalog has removed. Other garbage may be of a commit that it lacks.
    async fn read_garbage(&self) -> Result<(), RecoveryError> {
        let mut after = None;
        while let page @ [.., last] = &*self.outside.fetch(query::garbage(after, PAGE)).await? {
            after = Some(last.blob);
            for (blob, outcome) in
                self.outside.fetch(query::settle(page.iter().map(|garbage| garbage.blob).collect())).await?
            {
                if matches!(outcome, BlobOutcome::Gone(_)) {
                    self.outside.file(blob, "gone", &Clue::Gone)?;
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
        if !self.is_lost && !self.options.is_of_one_server && !self.options.runs.contains(&run) {
            return Ok(());
        }
        let time = copy.label.map_or(copy.stored, |label| label.written);
        let end = self.ends.entry(run).or_insert(time);
        *end = time.max(*end);
        self.last_writes.add(&copy);
        let path = &copy.description.path;
        if is_log(path) {
            self.outside.keep(&format!("log {}\0{}", copy.blob, copy.on), copy.on.as_str())?;
        } else if path.bucket.is_hidden() && *path == settings_copy::path() {
            self.settings.0.add(copy.clone());
        } else if let Some((about, note)) = Clue::of_note(&copy) {
            self.outside.file(about, &format!("note {:020} {}", time.as_millis(), copy.blob), &note)?;
        }
        self.outside.file(copy.blob, &format!("copy {}", copy.on), &Clue::Copy(copy))
    }

    /// Notes that an [added](Self::add) copy or shard had a label, which is damaged. So its blob was committed. If no other copy tells
    /// its number, that is guessed.
    ///
    /// # Errors
    /// If the driver fails.
    pub fn note_damaged_label(&mut self, blob: BlobId) -> Result<(), RecoveryError> {
        self.outside.file(blob.split_shard().0, "damaged label", &Clue::DamagedLabel)
    }

    /// The copies of the settings that are later than the one that the catalog has, oldest first: one of each series, if it has
    /// none.
    #[must_use]
    pub fn later_settings(&self) -> Vec<FoundSettings> {
        let (found, known) = &self.settings;
        let is_later = |copy: &FoundSettings| {
            known.as_ref().is_none_or(|known| {
                // An interrupted recovery may have restored the copy, and not what it says.
                let is_new = copy.blob != known.blob || self.is_lost;
                Series::of_version(known) == Some(copy.series) && is_new && copy.written >= known.written
            })
        };
        found.settings().into_iter().filter(is_later).collect()
    }
}

/// The driver, with what all steps need from it.
#[derive(Clone, Copy)]
struct Outside<'a>(&'a dyn Driver);

impl<'a> Outside<'a> {
    fn keep(self, name: &str, line: &str) -> Result<(), RecoveryError> {
        self.0.keep(name, line).map_err(RecoveryError::Sorting)
    }

    /// Keeps a clue with the others about this blob.
    fn file(self, blob: BlobId, name: &str, clue: &Clue) -> Result<(), RecoveryError> {
        self.keep(&format!("blob {blob}\0{name}"), &clue.to_line())
    }

    /// The lines whose names begin with this word. Those whose names are the same up to a NUL come together.
    fn groups(self, word: &str) -> Groups<'a> {
        let prefix = format!("{word} ");
        Groups { driver: self.0, after: prefix.clone(), prefix, page: Vec::new() }
    }

    /// Changes the catalog without a mark for the log.
    async fn write(self, request: CatalogRequest) -> Result<CatalogAnswer, RecoveryError> {
        Ok(self.0.ask(CatalogRequest::Changes(ChangeRequest::Unmarked(request.into()))).await?)
    }

    async fn fetch<T>(self, query: Query<T>) -> Result<T, RecoveryError> {
        Ok(changes::fetch(&self, query).await?)
    }
}

impl changes::Source for Outside<'_> {
    fn ask(&self, request: CatalogRequest) -> BoxFuture<'_, Result<CatalogAnswer, CatalogFailure>> {
        self.0.ask(request)
    }

    /// The catalog has its keys itself.
    fn seal(&self, _: AccessKey) -> BoxFuture<'_, Option<String>> {
        Box::pin(core::future::ready(None))
    }
}

/// Reads sorted lines, a group at a time.
struct Groups<'a> {
    driver: &'a dyn Driver,
    prefix: String,
    after: String,
    /// Lines that were read ahead, last first.
    page: Vec<(String, String)>,
}

impl Groups<'_> {
    /// The name of the next group, without its first word, and its lines.
    fn next(&mut self) -> Result<Option<(String, Vec<String>)>, RecoveryError> {
        let mut group: Option<(String, Vec<String>)> = None;
        loop {
            if self.page.is_empty() {
                self.page = self.driver.kept(&self.after, PAGE).map_err(RecoveryError::Sorting)?;
                self.page.reverse();
                self.page.first().into_iter().for_each(|(last, _)| self.after.clone_from(last));
            }
            let next = self.page.last().and_then(|(name, _)| name.strip_prefix(&self.prefix)?.split('\0').next());
            let Some(next) = next.filter(|next| group.as_ref().is_none_or(|(name, _)| name == next)) else {
                return Ok(group);
            };
            let (_, lines) = group.get_or_insert_with(|| (next.into(), Vec::new()));
            lines.extend(self.page.pop().map(|(_, line)| line));
        }
    }
}

fn garbled() -> RecoveryError {
    RecoveryError::Sorting("it has not returned what was written to it".into())
}
