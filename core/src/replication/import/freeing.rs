//! Deletes the files of a [volume](crate::replication::volume) whose objects are safe in this store.
//!
//! The files may be the only other copy. So a key is freed only if each of its versions has a copy here that is durable, that has all
//! its copies or shards, and that has been read back and compared. If one version fails, the whole key stays.

use alloc::boxed::Box;
use alloc::collections::BTreeMap;
use alloc::format;
use alloc::string::{String, ToString as _};
use alloc::vec::Vec;
use core::time::Duration;

use futures_util::{StreamExt as _, stream};

use super::report::Outcome;
use super::{Import, Step};
use crate::replication::deployment::DeploymentCache;
use crate::replication::listing::{Detail, Histories, read_history};
use crate::replication::plan::Planner;
use crate::replication::{KeyEvents, Kind, Mirror, Tally, version_address};
use crate::s3::client::{BoxFuture, Error, Listed, Remote};

/// Each batch costs a few syncs on every disk.
const MAX_BATCH_KEYS: usize = 1000;

/// Even an empty version takes about this much space in the catalog, and with each copy.
const VERSION_OVERHEAD_BYTES: u64 = 2048;

/// The pause doubles with each attempt.
const FIRST_REDUNDANCY_PAUSE: Duration = Duration::from_millis(20);

/// The last copy of a write may arrive after the response, or may have to be repaired. These pauses add up to about three minutes.
const PAUSES_AFTER_A_WRITE: u32 = 13;

/// An older version that lacks a copy is reported within seconds.
const PAUSES_OTHERWISE: u32 = 7;

/// A disk that spins up, or is very busy, counts as offline for a while. These pauses add up to 20 s.
const PAUSES_FOR_A_DISK: u32 = 10;

/// What to do about a version that this store lacks.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
#[non_exhaustive]
pub enum IfAbsent {
    /// It is copied first.
    Copy,
    /// Its key stays.
    Keep,
    /// It was imported, so a client must have deleted or overwritten it here. The operator has agreed to free it.
    Free,
}

/// Why the files of a key stay.
#[derive(Debug, Clone, PartialEq, Eq)]
#[non_exhaustive]
pub enum KeptBecause {
    /// The operator has accepted that something of it is not imported.
    LeftBehind,
    /// This store lacks one of its versions.
    Absent,
    /// A version cannot be read on one side, or its copy has other bytes.
    Unverified(String),
}

/// The files of the source, and the driver's view of the progress.
pub trait OldFiles: Send {
    /// Whether an adoption has left out a version of the key, or its whole bucket.
    fn is_left_behind(&self, bucket: &str, key: &str) -> bool;

    /// The limit for the size of a batch's objects, which need room on the disks until the batch is freed. A larger key is a batch of
    /// its own.
    fn max_batch_bytes(&self) -> u64;

    /// Deletes the files of these keys. Once it has begun, a later run must complete the deletion.
    fn free<'a>(&'a mut self, bucket: &'a str, keys: Vec<String>) -> BoxFuture<'a, Result<(), Error>>;

    /// A version of this key was copied with altered headers. No later pass reports that, because the files are gone by then.
    fn altered(&mut self, _bucket: &str, _key: &str, _how: &str) {}

    /// A key with these versions has passed all checks, or stays for this reason.
    fn checked(&mut self, bucket: &str, key: &str, versions: &Tally, kept: Option<&KeptBecause>);
}

/// One key of the source, with its versions oldest first.
struct SourceKey {
    key: String,
    history: Vec<Listed>,
    is_left_behind: bool,
    /// How the headers of its new copies differ from those of their originals.
    alterations: Vec<&'static str>,
}

impl SourceKey {
    fn needed_bytes(&self) -> u64 {
        let tally = Tally::count_source(&self.history);
        tally.bytes.saturating_add(tally.versions * VERSION_OVERHEAD_BYTES)
    }
}

impl Import {
    /// Frees all keys that pass the checks. Returns the buckets that were skipped, each with its error.
    ///
    /// # Errors
    /// If a store does not work or is full, if a disk of this store is missing, or if files cannot be deleted.
    pub async fn free(&self, if_absent: IfAbsent, old_files: &mut dyn OldFiles) -> Result<Vec<Outcome>, Error> {
        let mut skipped = Vec::new();
        for name in self.source.buckets().await? {
            let mut outcome = Outcome { source: name.clone(), target: name.clone(), ..Outcome::default() };
            match Box::pin(self.open_for_freeing(if_absent, &mut outcome)).await {
                Ok((source, mirror)) => {
                    Box::pin(self.free_bucket(&source, mirror.as_ref(), if_absent, old_files)).await?
                }
                Err(error) if error.is_transient() => return Err(error),
                Err(error) => skipped.push(Outcome { error: Some(error), ..outcome }),
            }
        }
        Ok(skipped)
    }

    /// Returns the source, and a mirror unless this store lacks the bucket.
    async fn open_for_freeing(
        &self,
        if_absent: IfAbsent,
        outcome: &mut Outcome,
    ) -> Result<(Remote, Option<Mirror>), Error> {
        if if_absent == IfAbsent::Copy {
            let step = Step::Settings { finishes: false };
            self.run_on_bucket(step, &mut DeploymentCache::default(), outcome, &mut ()).await?;
        }
        let source = self.open_source(&outcome.source).await?;
        let target = self.open_target(&source, &outcome.target).await?;
        let mirror = target.map(|target| Mirror::new(source.clone(), target, self.rules_for(&source)));
        Ok((source, mirror))
    }

    async fn free_bucket(
        &self,
        source: &Remote,
        mirror: Option<&Mirror>,
        if_absent: IfAbsent,
        old_files: &mut dyn OldFiles,
    ) -> Result<(), Error> {
        let bucket = &source.name;
        let mut histories = Histories::new(source, "", None);
        let mut next = next_key(&mut histories, bucket, old_files).await?;
        loop {
            let mut batch = Vec::new();
            let mut bytes_left = old_files.max_batch_bytes();
            while batch.len() < MAX_BATCH_KEYS
                && let Some(key) = next.take_if(|key| batch.is_empty() || key.needed_bytes() <= bytes_left)
            {
                bytes_left = bytes_left.saturating_sub(key.needed_bytes());
                batch.push(key);
                next = next_key(&mut histories, bucket, old_files).await?;
            }
            if batch.is_empty() {
                return Ok(());
            }
            let checks =
                batch.into_iter().map(|mut key| async move { (check_key(mirror, &mut key, if_absent).await, key) });
            let mut checks = stream::iter(checks).buffer_unordered(self.options.at_a_time.max(1)).boxed();
            let mut safe_keys = Vec::new();
            while let Some((checked, SourceKey { key, history, alterations, .. })) = checks.next().await {
                for how in alterations {
                    old_files.altered(bucket, &key, how);
                }
                let kept = checked?;
                old_files.checked(bucket, &key, &Tally::count_source(&history), kept.as_ref());
                if kept.is_none() {
                    safe_keys.push(key);
                }
            }
            if safe_keys.is_empty() {
                continue;
            }
            // A copy that an interrupted run has written may never have been acknowledged.
            if let Some(mirror) = mirror {
                mirror.target.flush().await?;
            }
            old_files.free(bucket, safe_keys).await?;
        }
    }
}

async fn next_key(
    histories: &mut Histories<'_>,
    bucket: &str,
    old_files: &mut dyn OldFiles,
) -> Result<Option<SourceKey>, Error> {
    let Some(key) = histories.peek().await?.map(String::from) else { return Ok(None) };
    let history = histories.take(&key).await?;
    Ok(Some(SourceKey {
        is_left_behind: old_files.is_left_behind(bucket, &key),
        key,
        history,
        alterations: Vec::new(),
    }))
}

/// Returns why the key must stay, or `None` if it may be freed. Fails if other keys would fail too.
async fn check_key(
    mirror: Option<&Mirror>,
    key: &mut SourceKey,
    if_absent: IfAbsent,
) -> Result<Option<KeptBecause>, Error> {
    if !key.is_left_behind {
        return copy_and_verify(mirror, key, if_absent).await;
    }
    // The operator may have imported the rest of the key since. But that this store lacks a version is no sign of a deletion.
    let kept = copy_and_verify(mirror, key, IfAbsent::Keep).await?;
    Ok(kept.map(|_| KeptBecause::LeftBehind))
}

async fn copy_and_verify(
    mirror: Option<&Mirror>,
    key: &mut SourceKey,
    if_absent: IfAbsent,
) -> Result<Option<KeptBecause>, Error> {
    if let Some(cause) = key.history.iter().find_map(|version| version.unreadable.clone()) {
        return Ok(Some(KeptBecause::Unverified(cause)));
    }
    let Some(mirror) = mirror else { return Ok((if_absent != IfAbsent::Free).then_some(KeptBecause::Absent)) };
    if if_absent == IfAbsent::Copy {
        // Whatever this fails to copy is found to be absent below.
        let (_, differences) = Box::pin(mirror.key(&key.key, &KeyEvents::default(), &mut BTreeMap::new())).await?;
        for difference in differences {
            if let Kind::Altered(how) = difference.kind {
                key.alterations.push(how);
            }
        }
    }
    match Box::pin(mirror.verify_copies(key, if_absent)).await {
        Err(error) if !error.is_transient() && !error.is_general() => {
            Ok(Some(KeptBecause::Unverified(error.to_string())))
        }
        verified => verified,
    }
}

impl Mirror {
    async fn verify_copies(&self, key: &SourceKey, if_absent: IfAbsent) -> Result<Option<KeptBecause>, Error> {
        let planner = Planner {
            rules: &self.rules,
            events: &KeyEvents::default(),
            source_has_versions: self.source.versioning.is_some(),
            target_versioning: self.target.versioning,
            is_target_lode: true,
        };
        let copies = read_history(&self.target, &key.key, Detail::Basic, &|_| false).await?;
        // A copy that was imported while the bucket had no versioning has the ID `null`, like its original.
        let copies: BTreeMap<_, _> = copies.iter().map(|copy| (&copy.id, copy)).collect();
        let copy_of = |original: &Listed| copies.get(&original.id).filter(|copy| planner.is_copy(copy, original));
        if if_absent != IfAbsent::Free && key.history.iter().any(|original| copy_of(original).is_none()) {
            return Ok(Some(KeptBecause::Absent));
        }
        for original in &key.history {
            let Some(copy) = copy_of(original) else { continue };
            if !copy.is_marker && self.compare_content(original, copy).await?.is_some() {
                return Ok(Some(KeptBecause::Unverified("its copy has other bytes".into())));
            }
            // This comes second, because reading may have found a damaged shard.
            let pauses = if if_absent == IfAbsent::Copy { PAUSES_AFTER_A_WRITE } else { PAUSES_OTHERWISE };
            self.await_full_redundancy(copy, pauses).await?;
        }
        Ok(None)
    }

    async fn await_full_redundancy(&self, copy: &Listed, pauses: u32) -> Result<(), Error> {
        let mut attempt = 0;
        loop {
            let redundancy = self.target.redundancy_of(version_address(&self.target, copy)).await?;
            if redundancy.are_all_disks_online {
                if redundancy.copies >= redundancy.wanted_copies {
                    return Ok(());
                }
                if attempt >= pauses {
                    break;
                }
            } else if attempt >= PAUSES_FOR_A_DISK {
                return Err(Error::broken(
                    "a disk of this store is missing or failing, and the server's log names it. Bring it back, and try again",
                ));
            }
            self.target.store().transport().sleep(FIRST_REDUNDANCY_PAUSE * (1 << attempt)).await;
            attempt += 1;
        }
        let name = format!("{}/{}", self.target.name, copy.key);
        Err(Error::broken(format!("{name} does not have all its copies or shards. Check `lode status`, and try again")))
    }
}
