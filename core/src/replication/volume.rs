//! Reads the *volume* of a stopped MinIO, which is the directories of all its disks, or a plain folder of files.
//!
//! A [`Volume`] [answers](Volume::answer) S3 requests, so it is one more source for an [import](super::import). It never writes.
//! Each file below describes the part of MinIO's format that it reads.
//!
//! | Step | Files |
//! |---|---|
//! | Which disks there are | `layout.rs` |
//! | What one disk says about a key | `walk.rs`, `place.rs`, `xl_meta.rs`, `version.rs`, `data_directory.rs` |
//! | What the disks agree on | `listing.rs`, `vote.rs` |
//! | What a client would get | `description.rs`, `content.rs`, `shards.rs`, `parity.rs`, `decrypt.rs`, `decompress.rs` |
//! | Settings and users | `bucket_settings.rs`, `users.rs` |
//! | The responses to an import | `answers.rs`, `pages.rs`, `cache.rs` |
//! | What an adoption needs besides | `survey.rs`, `key_files.rs` |
//!
//! Whatever exists but cannot be read is listed with the cause. It never looks like something that was deleted.

mod answers;
mod bucket_settings;
mod cache;
mod chunks;
mod content;
mod data_directory;
mod decompress;
mod decrypt;
mod description;
mod driver;
mod key_files;
mod layout;
mod listing;
mod memory;
mod pages;
mod parity;
mod place;
mod reader;
mod request;
mod shards;
mod survey;
mod users;
mod version;
mod vote;
mod walk;
mod xl_meta;

use alloc::collections::{BTreeMap, BTreeSet};
use alloc::format;
use alloc::string::String;
use alloc::sync::Arc;
use alloc::vec::Vec;

use serde::{Deserialize, Serialize};
use spin::mutex::SpinMutex;

pub use self::answers::{Answer, unreadable};
use self::bucket_settings::BucketSettings;
use self::cache::{Histories, PausedListings};
pub use self::chunks::Chunks;
pub use self::decrypt::Secrets;
pub use self::driver::{Cipher, Ciphers, EntryKind, FileError, FileFacts, Files, Job, OpenFile};
pub use self::key_files::KeyFiles;
pub use self::layout::{DISABLED_FORMAT, FORMAT_FILE, FREED_MARKER, SAVED_FORMAT_FILE, SYSTEM_DIRECTORY};
use self::layout::{ErasureSet, Format, Layout};
use self::listing::History;
pub use self::memory::MemoryFiles;
use self::reader::Reader;
pub use self::survey::{KeySize, Survey, VersionSize};
pub use self::users::unpack_users;
use self::version::{NULL_ID, UNKNOWN_ID, Version};
use self::vote::Chosen;
use super::deployment::Deployment;
use super::settings::{self, Note, Notes};
use crate::s3::client::{Addressing, Endpoint};

/// This many files outside the buckets are named.
const MAX_NAMED_STRAYS: usize = 20;

/// An opened volume. Its locks guard only caches, and are never held while a file is read.
pub struct Volume {
    reader: Reader,
    /// Sorted.
    buckets: Vec<String>,
    /// Whether no pool and no erasure set is missing.
    is_complete: bool,
    name: String,
    notes: Vec<Note>,
    stray_notes: Vec<Note>,
    skipped: SpinMutex<Arc<BTreeSet<VersionName>>>,
    settings: SpinMutex<BTreeMap<String, Result<Arc<BucketSettings>, String>>>,
    /// For the buckets that have no versioning setting.
    inferred_settings: SpinMutex<BTreeMap<String, Arc<BucketSettings>>>,
    histories: SpinMutex<Histories>,
    paused_listings: SpinMutex<PausedListings>,
}

/// Names one version, or with an empty ID all versions of a key.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub struct VersionName {
    pub bucket: String,
    pub key: String,
    pub id: String,
}

/// MinIO's `pool.bin`, behind its four bytes of format.
#[derive(Deserialize)]
struct Pools {
    #[serde(rename = "pls")]
    pools: Vec<Pool>,
}

#[derive(Deserialize)]
struct Pool {
    #[serde(rename = "dec")]
    decommissioning: Option<Decommissioning>,
}

#[derive(Deserialize)]
struct Decommissioning {
    #[serde(rename = "cmp", default)]
    is_complete: bool,
}

impl Volume {
    /// `directories` are the names of the disks of `files`, for messages. With `single_bucket`, a plain folder is one bucket of that
    /// name. Otherwise each of its subdirectories is a bucket.
    ///
    /// # Errors
    /// If the directories are not one volume in a known format, or if too few of its disks are given to read anything.
    pub fn open(
        files: Arc<dyn Files>,
        directories: &[String],
        secrets: Secrets,
        single_bucket: Option<String>,
    ) -> Result<Self, String> {
        let mut notes = Notes::default();
        let layout = Layout::read(&*files, directories, &mut notes)?;
        if single_bucket.is_some() && layout.format != Format::PlainFolder {
            return Err("this is MinIO's data, which has its own buckets. To rename one, use --bucket NAME=NEW".into());
        }
        // The name goes into the origins of the copies. MinIO's ID stays the same if its disks are mounted elsewhere.
        let name = match Deployment::parse(&layout.id) {
            Some(deployment) => deployment.volume_name(),
            None => directories.first().cloned().unwrap_or_default(),
        };
        let reader = Reader { files, layout, secrets, single_bucket };
        let top = reader.top_level()?;
        if reader.layout.format == Format::PlainFolder && top.buckets.is_empty() && top.strays.is_empty() {
            return Err(format!("{name} has nothing to import. Check that its disk is mounted"));
        }
        let is_complete = note_missing_disks(&reader, notes.about("the source"));
        Ok(Self {
            reader,
            buckets: top.buckets,
            is_complete,
            name,
            notes: notes.all,
            stray_notes: note_strays(&top.strays),
            skipped: SpinMutex::default(),
            settings: SpinMutex::default(),
            inferred_settings: SpinMutex::default(),
            histories: SpinMutex::default(),
            paused_listings: SpinMutex::default(),
        })
    }

    /// Stands for the volume in an S3 client.
    #[must_use]
    pub fn endpoint(&self) -> Endpoint {
        Endpoint { is_https: false, host: self.name.clone(), region: None, addressing: Addressing::Path }
    }

    /// Whether MinIO has written it. Otherwise it is a plain folder.
    #[must_use]
    pub fn is_minio(&self) -> bool {
        self.reader.layout.format != Format::PlainFolder
    }

    #[must_use]
    pub fn has_bucket(&self, bucket: &str) -> bool {
        self.buckets.binary_search_by(|name| name.as_str().cmp(bucket)).is_ok()
    }

    /// The indexes of the directories that are disks of the volume.
    pub fn disks(&self) -> impl Iterator<Item = usize> {
        self.reader.layout.disks().map(|disk| disk.index)
    }

    /// Whether every disk of every pool is there.
    #[must_use]
    pub fn has_all_disks(&self) -> bool {
        self.is_complete && self.disks().count() == self.reader.layout.disk_count()
    }

    /// Whether MinIO has been kept from starting on all disks, which is done before any of its files are deleted.
    #[must_use]
    pub fn is_disabled(&self) -> bool {
        self.reader.layout.disabled_disks == self.disks().count()
    }

    /// Whether a key that the volume lacks was certainly deleted in MinIO. It may instead have been freed, or be on a missing disk.
    #[must_use]
    pub fn shows_removals(&self) -> bool {
        self.has_all_disks() && !self.was_freed()
    }

    /// Whether Lode may have deleted some of its files, even if MinIO has been enabled again since.
    #[must_use]
    pub fn was_freed(&self) -> bool {
        let may_have_marker = |disk| self.reader.files.open(disk, FREED_MARKER).err() != Some(FileError::Missing);
        self.is_minio() && self.disks().any(may_have_marker)
    }

    /// What the operator should know about the disks.
    #[must_use]
    pub fn notes(&self) -> &[Note] {
        &self.notes
    }

    /// Names the files that are in no bucket. That matters only if all buckets are imported.
    #[must_use]
    pub fn notes_about_stray_files(&self) -> &[Note] {
        &self.stray_notes
    }

    /// Makes the volume behave as if it did not have these versions, so that the later versions of their keys can be imported.
    pub fn skip(&self, versions: BTreeSet<VersionName>) {
        *self.skipped.lock() = Arc::new(versions);
    }

    fn settings(&self, bucket: &str) -> Result<Arc<BucketSettings>, String> {
        if let Some(known) = self.settings.lock().get(bucket) {
            return known.clone();
        }
        let settings = BucketSettings::read(&self.reader, bucket).map(Arc::new);
        self.settings.lock().insert(bucket.into(), settings.clone());
        settings
    }

    /// The settings as an import sees them: those that MinIO has stored, and those that the bucket's versions need.
    fn served_settings(&self, bucket: &str) -> Result<Arc<BucketSettings>, String> {
        let stored = self.settings(bucket)?;
        if stored.has_versions() || self.reader.layout.format != Format::Erasure {
            return Ok(stored);
        }
        if let Some(known) = self.inferred_settings.lock().get(bucket) {
            return Ok(Arc::clone(known));
        }
        let inferred = Arc::new(BucketSettings::clone(&stored).with_lost_versioning(&self.reader, bucket));
        self.inferred_settings.lock().insert(bucket.into(), Arc::clone(&inferred));
        Ok(inferred)
    }

    fn visible_history(&self, bucket: &str, key: &str) -> Result<History, String> {
        let remembered = self.histories.lock().get(bucket, key);
        let history = remembered.unwrap_or_else(|| {
            let history = self.reader.history(bucket, key);
            self.remember_history(bucket, key, &history);
            history
        });
        self.keep_visible(bucket, key, history)
    }

    /// Returns the versions that the import gets to see.
    fn keep_visible(&self, bucket: &str, key: &str, mut history: History) -> Result<History, String> {
        // Without versioning, an import knows only the version `null`, and would silently leave out an unknown one.
        if let Some(unknown) = history.iter().find(|chosen| chosen.version.id == UNKNOWN_ID)
            && !self.served_settings(bucket)?.has_versions()
        {
            let version = Version { id: NULL_ID.into(), ..unknown.version.clone() };
            history = Arc::new([Arc::new(Chosen::without_holders(version))]);
        }
        let skipped = Arc::clone(&self.skipped.lock());
        let name = |id: &str| VersionName { bucket: bucket.into(), key: key.into(), id: id.into() };
        let of_this_key = skipped.range(name("")..).take_while(|name| name.bucket == bucket && name.key == key);
        let ids: BTreeSet<_> = of_this_key.map(|name| name.id.as_str()).collect();
        if ids.is_empty() {
            return Ok(history);
        }
        Ok(history
            .iter()
            .filter(|chosen| !ids.contains("") && !ids.contains(chosen.version.id.as_str()))
            .cloned()
            .collect())
    }

    fn remember_history(&self, bucket: &str, key: &str, history: &History) {
        let evicted = self.histories.lock().insert(bucket, key, Arc::clone(history));
        drop(evicted);
    }

    fn forget_histories(&self) {
        let forgotten = core::mem::take(&mut *self.histories.lock());
        drop(forgotten);
    }
}

/// Returns whether all objects can at least be named.
fn note_missing_disks(reader: &Reader, notes: &mut Notes) -> bool {
    let layout = &reader.layout;
    let missing = layout.disk_count() - layout.disks().count();
    let lost_sets = layout.sets.iter().filter(|set| ErasureSet::is_lost(set)).count();
    if lost_sets > 0 {
        let text = format!(
            "more than half the disks are missing in {lost_sets} of its {} erasure sets. The objects there cannot be \
             imported, and not all of them can be named",
            layout.sets.len()
        );
        notes.add(settings::State::Differs, text);
    } else if missing > 0 {
        let text = format!("{missing} of its {} disks are missing, so parity is used", layout.disk_count());
        notes.add(settings::State::Remark, text);
    }
    let stored = reader.system_object("pool.bin").ok().flatten().unwrap_or_default();
    let pools = stored.get(4..).and_then(xl_meta::parse::<Pools>).map(|stored| stored.pools).unwrap_or_default();
    let is_in_use = |pool: &&Pool| pool.decommissioning.as_ref().is_none_or(|state| !state.is_complete);
    let pools_in_use = pools.iter().filter(is_in_use).count();
    let counts = format!("MinIO had {} pools, and only {} of them are given", pools.len(), layout.pools);
    if pools_in_use > layout.pools {
        notes.add(settings::State::Differs, format!("{counts}. The others' objects are missing"));
    } else if pools.len() > layout.pools {
        notes.add(
            settings::State::Unchecked,
            format!("{counts}. Nothing is missing if the others are the decommissioned ones"),
        );
    }
    lost_sets == 0 && pools_in_use <= layout.pools
}

fn note_strays(names: &[String]) -> Vec<Note> {
    let mut notes = Notes::default();
    let cause = "it is a file or a link outside the buckets, and is not imported. To import a folder as one bucket, use --as-bucket";
    for name in names.iter().take(MAX_NAMED_STRAYS) {
        notes.about(format!("the source's entry {name}")).add(settings::State::Differs, cause);
    }
    if names.len() > MAX_NAMED_STRAYS {
        notes.about("the source").add(settings::State::Differs, format!("it has {} such entries", names.len()));
    }
    notes.all
}
