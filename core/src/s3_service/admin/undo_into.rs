//! The call that restores what a bucket had at some time into another bucket, or plans that.
//!
//! It changes nothing in the source, so the source's locks, quota and rules cannot prevent it. Each request does one page of keys.
//! Nothing records the progress: a repeated call recognizes the copies that the destination already has.

mod copying;
mod destination;
mod permissions;

use alloc::format;
use alloc::string::String;
use alloc::vec::Vec;

use futures_util::future::join_all;
use serde::Serialize;
use serde_json::Value;

use super::history::{BucketHistory, exact_time, outside_window};
use super::undo::{KeyReport, PageResponse, RECOVERED, TIME_PER_REQUEST, note_gaps};
use super::{Admin, Failure};
use crate::base::json::to_value;
use crate::base::time::WallTime;
use crate::catalog::VersionRecord;
use crate::catalog::history::{ContentsQuery, PastKey};
use crate::catalog::query::history;
use crate::object::{Bucket, Key, ObjectPath};
use crate::s3::access::BucketGuard;
use crate::s3::view::view_name;

/// How many keys one request looks at.
const PAGE: usize = 100;

/// How many keys are written concurrently.
const AT_A_TIME: usize = 16;

const LEFT_BEHIND: &str =
    "The bucket also had old versions at that time. To restore them too, use `lode undo --into BUCKET --all-versions`.";

/// One request of a restore.
struct Restore<'a> {
    admin: &'a Admin<'a>,
    source: BucketHistory,
    /// The source bucket's policy and ACL, which decide what the client may read.
    guard: BucketGuard,
    /// The time whose contents are restored.
    to: WallTime,
    into: Bucket,
    /// Whether the old versions of that time are restored too, and not only the current objects.
    has_all_versions: bool,
}

/// What the restore does for one key.
struct Step {
    /// The versions to restore, without those that the destination already has.
    missing: PastKey,
    /// The latest version in the destination.
    latest: Option<VersionRecord>,
    outcome: Outcome,
}

#[derive(Clone, Copy, PartialEq, Eq)]
enum Outcome {
    Restore,
    /// An earlier attempt has restored it.
    Present,
    /// The client may not read it.
    Denied,
    /// The disks cannot deliver it now. That must not hold up the other keys.
    Unreadable,
}

impl Outcome {
    const fn name(self) -> &'static str {
        match self {
            Self::Restore => "restore",
            Self::Present => "present",
            Self::Denied => "denied",
            Self::Unreadable => "unreadable",
        }
    }
}

#[derive(Serialize)]
struct BucketPlan<'a> {
    /// The name of a read-only bucket that shows the source's contents at the time `to`.
    view: String,
    into: &'a str,
    /// Whether the restore creates the destination.
    creates: bool,
    /// The prefixes that cannot be restored, because their history was purged.
    purged_prefixes: Vec<&'a str>,
}

/// The sums for one response. The fields from `restore` on count the object keys with that [`Outcome`].
#[derive(Serialize)]
struct Counts {
    versions: usize,
    bytes: u64,
    restore: usize,
    present: usize,
    denied: usize,
    unreadable: usize,
}

impl Admin<'_> {
    pub(super) async fn undo_into(&self) -> Result<Value, Failure> {
        if self.optional::<String>("by")?.is_some() {
            return Err(Failure::invalid("A restore into another bucket cannot be limited to one user's changes."));
        }
        let into = self.parameter("into")?;
        let has_all_versions = self.optional("all-versions")?.unwrap_or(false);
        self.service.rely_on_catalog().await?;
        let (source, to) = self.history_at("to").await?;
        let guard = BucketGuard::from_settings(&source.settings);
        Restore { admin: self, source, guard, to, into, has_all_versions }.answer().await
    }
}

impl Restore<'_> {
    async fn answer(&self) -> Result<Value, Failure> {
        let admin = self.admin;
        let keys = admin.keys()?;
        let after: Option<Key> = admin.optional("cursor")?;
        self.require_listings(&keys)?;
        let exists = self.check_destination().await?;

        let mut notes = Vec::new();
        let bucket = if after.is_none() { Some(self.describe(exists, &mut notes)?) } else { None };
        let query = ContentsQuery { id: self.source.id.clone(), keys, at: self.to, after: after.clone(), limit: PAGE };
        let page = admin.ask_history(history::contents(query)).await?;
        let mut page = page.ok_or_else(|| {
            outside_window(format!("The bucket has no history at {}. Choose another time.", exact_time(self.to)))
        })?;
        if !self.has_all_versions && drop_old_versions(&mut page.keys) {
            notes.push(LEFT_BEHIND.into());
        }
        if admin.call.is_read()
            && admin.is_recovered(&self.source, page.keys.iter().map(|past| &past.key).collect(), self.to).await?
        {
            notes.push(RECOVERED.into());
        }
        if exists {
            self.refuse_other_keys(after.as_ref(), &page).await?;
        }
        let mut steps = Vec::new();
        for past in page.keys {
            steps.push(self.plan(past, exists).await?);
        }
        if !admin.call.is_read() {
            self.prepare_destination(exists).await?;
            page.next = self.apply(&mut steps).await?.or(page.next);
        }
        Ok(to_value(&PageResponse {
            to: exact_time(self.to),
            now: exact_time(self.source.now),
            bucket,
            counts: counts(&steps),
            keys: steps.iter().map(Step::report).collect(),
            notes,
            plan: None,
            cursor: page.next.as_ref().map(Key::as_str),
        }))
    }

    /// What the operator should know about both buckets.
    fn describe(&self, exists: bool, notes: &mut Vec<String>) -> Result<BucketPlan<'_>, Failure> {
        let bucket = &self.source.id.bucket;
        if !exists {
            notes.push(format!("The bucket {} will be created.", self.into));
        }
        // A hold means that a weaker redundancy setting waits for the undo window to pass.
        if self.source.window.hold.is_some() {
            notes.push(format!(
                "Somebody has lowered the redundancy of {bucket}. Check that of {} with `lode redundancy`.",
                self.into
            ));
        }
        if self.source.window.deleted.is_some() {
            notes.push(format!(
                "The restore must finish within the undo window. To extend it: `lode bucket set {bucket} --deleted --undo DURATION`."
            ));
        }
        let purged_prefixes = note_gaps(&self.source, &self.admin.keys()?, self.to, notes);
        Ok(BucketPlan {
            view: view_name(bucket, self.to).as_str().into(),
            into: self.into.as_str(),
            creates: !exists,
            purged_prefixes,
        })
    }

    async fn plan(&self, past: PastKey, destination_exists: bool) -> Result<Step, Failure> {
        if !self.may_read(&past) {
            return Ok(Step { missing: past, latest: None, outcome: Outcome::Denied });
        }
        self.require_writing(&past)?;
        if destination_exists {
            return self.compare(past).await;
        }
        Ok(Step { missing: past, latest: None, outcome: Outcome::Restore })
    }

    /// Carries out the steps. If the request's time is up, it drops the remaining ones and returns the last key that is done.
    async fn apply(&self, steps: &mut Vec<Step>) -> Result<Option<Key>, Failure> {
        let host = &self.admin.service.host;
        let deadline = host.now() + TIME_PER_REQUEST;
        let mut done = 0;
        for some in steps.chunks_mut(AT_A_TIME) {
            let writer = self.writer(some).await?;
            let writes: Vec<_> = some.iter_mut().map(|step| self.write(&writer, step)).collect();
            join_all(writes).await.into_iter().collect::<Result<(), _>>()?;
            done += some.len();
            if host.now() >= deadline {
                break;
            }
        }
        if done == steps.len() {
            return Ok(None);
        }
        steps.truncate(done);
        Ok(steps.last().map(|last| last.missing.key.clone()))
    }

    fn destination_of(&self, key: &Key) -> ObjectPath {
        ObjectPath { bucket: self.into.clone(), key: key.clone() }
    }
}

/// Leaves only the objects that were current. Returns whether there were other versions.
fn drop_old_versions(keys: &mut Vec<PastKey>) -> bool {
    let has_old = keys.iter().any(|past| past.is_deleted || past.versions.len() > 1);
    keys.retain(|past| !past.is_deleted);
    for past in keys {
        past.versions.drain(..past.versions.len() - 1);
    }
    has_old
}

impl Step {
    /// The versions that it writes.
    fn versions(&self) -> &[VersionRecord] {
        if self.outcome == Outcome::Restore { &self.missing.versions } else { &[] }
    }

    fn bytes(&self) -> u64 {
        let sizes = self.versions().iter().filter_map(VersionRecord::stored).map(|stored| stored.size_bytes);
        sizes.fold(0, u64::saturating_add)
    }

    fn report(&self) -> KeyReport<'_> {
        KeyReport {
            key: self.missing.key.as_str(),
            action: self.outcome.name(),
            size: Some(self.bytes()),
            versions: self.versions().len() as u64,
            public: false,
        }
    }
}

fn counts(steps: &[Step]) -> Counts {
    let versions: usize = steps.iter().map(|step| step.versions().len()).sum();
    let bytes = steps.iter().map(Step::bytes).fold(0, u64::saturating_add);
    let count = |outcome| steps.iter().filter(|step| step.outcome == outcome).count();
    Counts {
        versions,
        bytes,
        restore: count(Outcome::Restore),
        present: count(Outcome::Present),
        denied: count(Outcome::Denied),
        unreadable: count(Outcome::Unreadable),
    }
}
