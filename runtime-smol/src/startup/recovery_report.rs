//! Counts what a recovery does, and keeps the names of some of it.

use std::collections::BTreeSet;
use std::sync::{Mutex, MutexGuard, PoisonError};
use std::time::SystemTime;

use lode_core::base::time::WallTime;
use lode_core::catalog::{BucketSettings, State, lock};
use lode_core::object::{BlobId, Bucket, ObjectPath, Version};
use lode_core::recovery::{Event, Pass};
use serde::Serialize;
use serde_json::Value;

/// How many versions a message names.
const NAMED: usize = 20;

/// Takes the events of a recovery.
pub(crate) struct Reporter<'a> {
    report: Mutex<Report>,
    /// Gets a pass, and how many blobs it has looked at.
    progress: &'a (dyn Fn(&'static str, u64) + Sync),
}

/// What a recovery has done, or would do.
#[derive(Default)]
pub(crate) struct Report {
    /// How many entries each list keeps.
    most: usize,
    pass: Option<(Pass, u64)>,
    pub(crate) restored: Counted<(ObjectPath, Version)>,
    /// Of the restored versions: those of clients' objects, those that are tombstones, and those whose number is a guess.
    pub(crate) of_clients: usize,
    pub(crate) tombstones: usize,
    pub(crate) guessed: usize,
    /// The key of each such guess, without those of the internal buckets.
    guessed_keys: Counted<ObjectPath>,
    /// How many keys the restored versions have, and the last of these.
    pub(crate) keys: (usize, Option<ObjectPath>),
    pub(crate) removed: Counted<(ObjectPath, Version)>,
    /// With the new number and the old one.
    pub(crate) renumbered: Counted<((ObjectPath, Version), Version)>,
    pub(crate) changed: Counted<(ObjectPath, Version)>,
    pub(crate) without_copy: Counted<(ObjectPath, Version)>,
    pub(crate) left_out: Counted<BlobId>,
    /// Buckets that were created, changed or deleted.
    pub(crate) buckets: BTreeSet<Bucket>,
    pub(crate) unknown_buckets: BTreeSet<Bucket>,
    pub(crate) access_keys: BTreeSet<String>,
    pub(crate) unreadable_keys: BTreeSet<String>,
    unreadable_batches: usize,
    /// Whether the catalog lacks a lock that has not ended, of a version or a bucket.
    pub(crate) lacks_locks: bool,
}

/// A number of things, and the first of them.
pub(crate) struct Counted<T> {
    pub(crate) count: usize,
    pub(crate) first: Vec<T>,
}

/// A version in the output of `--json`.
#[derive(Serialize)]
struct VersionRow<'a> {
    bucket: &'a str,
    name: &'a str,
    version: u64,
}

/// A version that got another number, in the output of `--json`.
#[derive(Serialize)]
struct RenumberedRow<'a> {
    bucket: &'a str,
    from: u64,
    name: &'a str,
    to: u64,
}

impl<T> Default for Counted<T> {
    fn default() -> Self {
        Self { count: 0, first: Vec::new() }
    }
}

impl<T> Counted<T> {
    fn add(&mut self, most: usize, thing: impl FnOnce() -> T) {
        self.count += 1;
        self.first.extend((self.first.len() < most).then(thing));
    }
}

impl<'a> Reporter<'a> {
    /// With `lists_all`, the memory grows with the number of versions.
    pub(crate) fn new(lists_all: bool, progress: &'a (dyn Fn(&'static str, u64) + Sync)) -> Self {
        let most = if lists_all { usize::MAX } else { NAMED };
        Self { report: Mutex::new(Report { most, ..Report::default() }), progress }
    }

    fn locked(&self) -> MutexGuard<'_, Report> {
        self.report.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// The events so far.
    pub(crate) fn take(&self) -> Report {
        std::mem::take(&mut self.locked())
    }

    pub(crate) fn note(&self, event: Event<'_>) {
        let report = &mut *self.locked();
        let (most, now) = (report.most, || WallTime::EPOCH + SystemTime::UNIX_EPOCH.elapsed().unwrap_or_default());
        match event {
            Event::Progress { pass, blobs } => {
                let before = report.pass.filter(|(last, _)| *last == pass).map_or(0, |(_, done)| done);
                let (_, done) = report.pass.insert((pass, before + blobs as u64));
                (self.progress)(name_of(pass), *done);
            }
            Event::Restored { held, is_guessed } => {
                report.restored.add(most, || (held.path.clone(), held.record.version));
                let is_tombstone = held.record.state == State::Tombstone;
                report.of_clients += usize::from(!is_tombstone && !held.path.bucket.is_hidden());
                report.tombstones += usize::from(is_tombstone);
                report.guessed += usize::from(is_guessed);
                if is_guessed && !held.path.bucket.is_hidden() {
                    report.guessed_keys.add(NAMED + 1, || held.path.clone());
                }
                report.keys.0 += usize::from(report.keys.1.replace(held.path.clone()).as_ref() != Some(&held.path));
                report.lacks_locks |= lock::is_lost_with(held, now());
            }
            Event::Removed { path, version } => report.removed.add(most, || (path.clone(), version)),
            Event::Renumbered { path, from, to } => report.renumbered.add(most, || ((path.clone(), to), from)),
            Event::Changed { path, from, to } => {
                report.changed.add(most, || (path.clone(), to.version));
                report.lacks_locks |= lock::of_version(path, from) != lock::of_version(path, to)
                    && lock::kept_until(path, to).is_some_and(|until| until > now());
            }
            Event::WithoutCopy { path, version } => report.without_copy.add(most, || (path.clone(), version)),
            Event::LeftOut(blob) => report.left_out.add(most, || blob),
            Event::Bucket { from, to } => {
                report.buckets.extend(from.or(to).map(|settings| settings.record.bucket.clone()));
                let lock_of = |settings: Option<&BucketSettings>| settings?.record.lock;
                report.lacks_locks |= lock_of(to).is_some() && lock_of(from) != lock_of(to);
            }
            Event::SettingsUnknown(bucket) => _ = report.unknown_buckets.insert(bucket.clone()),
            Event::Key(id) => _ = report.access_keys.insert(id.to_string()),
            Event::KeyUnreadable(id) => _ = report.unreadable_keys.insert(id.to_string()),
            Event::BatchUnreadable(_) => report.unreadable_batches += 1,
            Event::RecordUnreadable(error) => tracing::warn!("in the change log: {error}"),
            Event::CopiesSorted(_) => {}
            _ => tracing::debug!(?event),
        }
    }
}

const fn name_of(pass: Pass) -> &'static str {
    match pass {
        Pass::ReadingCatalog => "reading the catalog",
        Pass::ReadingLog => "reading the change log",
        Pass::Sorting => "sorting",
        Pass::Comparing => "comparing",
        Pass::Writing => "writing",
        _ => "recovering",
    }
}

impl Counted<(ObjectPath, Version)> {
    pub(crate) fn to_json(&self) -> Vec<Value> {
        let rows = self.first.iter().map(|(path, version)| VersionRow {
            bucket: path.bucket.as_str(),
            name: path.key.as_str(),
            version: version.number(),
        });
        rows.map(|row| serde_json::to_value(row).unwrap_or_default()).collect()
    }

    /// Names the first versions.
    pub(crate) fn named(&self) -> String {
        named(self.first.iter(), self.count)
    }
}

impl Report {
    /// Says which versions of clients may have other ids than before, if any.
    pub(crate) fn guesses(&self) -> Option<String> {
        let Counted { count, first } = &self.guessed_keys;
        let keys = first.iter().map(|path| format!("{:?}", path.to_string())).collect();
        let versions = versions(*count);
        (*count > 0).then(|| {
            format!("the id of {versions} could not be read from any disk, and may have changed: {}", listed(&keys))
        })
    }

    pub(crate) fn renumbered_to_json(&self) -> Vec<Value> {
        let rows = self.renumbered.first.iter().map(|((path, to), from)| RenumberedRow {
            bucket: path.bucket.as_str(),
            from: from.number(),
            name: path.key.as_str(),
            to: to.number(),
        });
        rows.map(|row| serde_json::to_value(row).unwrap_or_default()).collect()
    }

    /// What the operator should look at.
    pub(crate) fn warnings(&self) -> Vec<String> {
        let Self { renumbered, without_copy, unreadable_keys, .. } = self;
        let mut warnings = Vec::new();
        if renumbered.count > 0 {
            warnings.push(format!(
                "{} written after the catalog was restored got a higher number, because older versions were recovered: {}",
                versions(renumbered.count),
                named(renumbered.first.iter().map(|(new, _)| new), renumbered.count)
            ));
        }
        if without_copy.count > 0 {
            let (count, names) = (versions(without_copy.count), without_copy.named());
            warnings.push(format!(
                "warning: {count} without any copy or enough shards, permanently deleted after the backup or lost: {names}"
            ));
        }
        if !unreadable_keys.is_empty() {
            warnings.push(format!(
                "warning: the secrets of these access keys cannot be read, so add them again with `lode key create --from`: {}",
                listed(unreadable_keys)
            ));
        }
        warnings.extend(self.damage().map(|damage| format!("warning: {damage}")));
        warnings
    }

    /// What to say if batches of the log were skipped.
    pub(crate) fn damage(&self) -> Option<String> {
        let count = Some(self.unreadable_batches).filter(|count| *count > 0)?;
        Some(format!(
            "batches of the change log that cannot be read: {count}. Check the access keys, ACLs and settings"
        ))
    }
}

pub(crate) fn versions(count: usize) -> String {
    if count == 1 { "1 version".to_owned() } else { format!("{count} versions") }
}

/// The first of these names.
pub(crate) fn listed(names: &BTreeSet<impl ToString>) -> String {
    let more = if names.len() > NAMED { ", …" } else { "" };
    names.iter().take(NAMED).map(ToString::to_string).collect::<Vec<_>>().join(", ") + more
}

fn named<'a>(first: impl Iterator<Item = &'a (ObjectPath, Version)>, count: usize) -> String {
    let some = first.take(NAMED).map(|(path, version)| {
        let place = if path.bucket == Bucket::objects() { String::new() } else { format!(" in {}", path.bucket) };
        format!("{:?} version {version}{place}", path.key.as_str())
    });
    some.collect::<Vec<_>>().join(", ") + if count > NAMED { ", … (--json lists all)" } else { "" }
}
