//! Imports buckets and users from another S3 store into this one.
//!
//! An import copies in *rounds*, each of which covers the users and all buckets once, and ends with a comparison of both stores. Each
//! round finds its work by comparing, so an import can be killed at any moment. It records only what it needs to recognize *local
//! changes*, which are the changes that clients make in this store to what was imported.

mod bucket;
mod checks;
mod freeing;
mod report;

use alloc::boxed::Box;
use alloc::format;
use alloc::string::{String, ToString as _};
use alloc::vec;
use alloc::vec::Vec;
use core::time::Duration;

pub use self::freeing::{IfAbsent, KeptBecause, OldFiles};
use self::report::note;
pub use self::report::{Outcome, Report};
use super::deployment::DeploymentCache;
use super::settings::{Note, State};
use super::users::{self, Scope, Unzip};
use super::{Difference, ImportRules, Mode, Tally};
use crate::s3::client::{Credentials, Error, Store};

/// A source that is in use never stops changing, so a run ends after this many rounds.
const MAX_ROUNDS: u32 = 3;

/// A round that has copied for longer than this is followed by another one, which catches up with the changes made meanwhile.
const LONG_ROUND: Duration = Duration::from_secs(60);

/// The pause before the second round. It grows with each round.
const ROUND_PAUSE: Duration = Duration::from_secs(2);

/// One import: the two stores, and what is copied from `source` into `target`, which is this store.
pub struct Import {
    pub source: Store,
    pub target: Store,
    /// For each bucket, its name at the source and its name in this store. If the list is empty, each round imports all buckets that
    /// the source has at that time.
    pub buckets: Vec<(String, String)>,
    /// The access key for the source, and the function that unpacks its export of users. With `None`, users are not imported.
    pub users: Option<(Option<Credentials>, Unzip)>,
    pub options: Options,
}

/// How many object keys an import copies concurrently, unless it is told otherwise.
pub const DEFAULT_CONCURRENCY: u16 = 32;

/// The operator's choices for an import.
#[derive(Debug, Clone)]
pub struct Options {
    /// Only this folder of each source bucket is imported, and the object keys lose the prefix. It is empty for the whole bucket.
    pub source_prefix: String,
    /// Whether an ETag that looks like an MD5 must match the content.
    pub checks_etags: bool,
    /// How many object keys are copied concurrently.
    pub at_a_time: usize,
    /// Overrides [`Rules::part_bytes`](super::Rules::part_bytes).
    pub part_bytes: Option<u64>,
    /// Whether this is the last run, which enables lifecycle rules and the other settings that would disturb the copy.
    pub finishes: bool,
    /// Whether more than a tenth of a bucket may be removed without asking, and locks may be weakened.
    pub removes_any: bool,
    /// Whether the operator vouches that the source lists all its objects, where the import cannot prove that. This does not
    /// override evidence that objects are missing.
    pub trusts_listing: bool,
    /// Whether the target has an encryption key.
    pub can_encrypt: bool,
    /// Whether the source wins over deletions and other changes in this store. Objects that clients wrote here always stay.
    pub overwrites_local_changes: bool,
    /// What the import may leave behind: old versions, encryption, or metadata that is too large.
    pub rules: ImportRules,
    /// What is known to be wrong with the source as a whole. Each report repeats it.
    pub source_notes: Vec<Note>,
}

/// Receives the progress of an import, and makes decisions for the operator. Buckets are given by their names in this store.
pub trait Watcher: Send {
    /// A pass over a bucket begins.
    fn begins(&mut self, _bucket: &str, _mode: Mode) {}

    /// The total of this pass so far.
    fn advances(&mut self, _tally: &Tally) {}

    /// This pass has found a difference that it does not fix.
    fn difference(&mut self, _bucket: &str, _difference: &Difference) {}

    /// Whether more than a tenth of this bucket may be removed.
    fn allows_removals(&mut self, _bucket: &str, _tally: &Tally) -> bool {
        false
    }

    /// Whether [`Import::follow`] continues after this round.
    fn goes_on(&mut self, _round: &Result<Report, Error>) -> bool {
        true
    }
}

impl Watcher for () {}

/// What is done with the users and with each bucket.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Step {
    Plan,
    /// A thorough copy asks for the tags and the lock of each version if the listings do not show them.
    Copy {
        is_thorough: bool,
    },
    Compare,
    /// The users and the settings are copied, but no objects.
    Settings {
        finishes: bool,
    },
}

impl Step {
    const fn copies(self) -> bool {
        matches!(self, Self::Copy { .. } | Self::Settings { .. })
    }
}

/// An error in one bucket is reported in its [`Outcome`]. These functions fail only if the source does not list its buckets.
impl Import {
    /// Reports what a run would do, and changes nothing.
    pub async fn plan(&self, watcher: &mut dyn Watcher) -> Result<Report, Error> {
        self.run_step(Step::Plan, watcher).await
    }

    /// Copies what differs, once.
    pub async fn round(&self, watcher: &mut dyn Watcher) -> Result<Report, Error> {
        self.run_step(Step::Copy { is_thorough: true }, watcher).await
    }

    /// Copies, and then compares. The report has the work of all rounds, and the differences that are left.
    pub async fn run(&self, watcher: &mut dyn Watcher) -> Result<Report, Error> {
        let clock = self.target.transport();
        let mut copied = Report::default();
        for number in 1..=MAX_ROUNDS {
            let began = clock.time_of_day();
            let round = self.round(watcher).await?;
            let has_failed = round.buckets.iter().any(Outcome::is_worth_retrying);
            let is_behind = round.total().copied > 0 && clock.time_of_day() > began + LONG_ROUND;
            let needs_another_round = has_failed || is_behind;
            copied = round.with_earlier_work(copied);
            if number == MAX_ROUNDS || copied.is_held() || !needs_another_round {
                break;
            }
            clock.sleep(ROUND_PAUSE * number).await;
        }
        let mut report = self.run_step(Step::Compare, watcher).await?;
        report.add_causes(&copied);
        report.is_unproven = report.buckets.iter().any(|bucket| self.doubts_listing(bucket));
        let extra_buckets = self.note_extra_buckets(&report).await;
        report.notes.extend(extra_buckets);
        Ok(report.with_earlier_work(copied))
    }

    /// Does to the settings of each bucket what [`Options::finishes`] does, without comparing the objects again.
    pub async fn finish(&self) -> Result<Report, Error> {
        self.run_step(Step::Settings { finishes: true }, &mut ()).await
    }

    /// Repeats rounds, even after failures, until removals wait for the operator or the watcher stops it. Returns the last round.
    pub async fn follow(&self, pause: Duration, watcher: &mut dyn Watcher) -> Result<Report, Error> {
        loop {
            // A request for each version in each round would be too expensive. The last run makes those requests.
            let round = self.run_step(Step::Copy { is_thorough: false }, watcher).await;
            if !watcher.goes_on(&round) || round.as_ref().is_ok_and(Report::is_held) {
                return round;
            }
            self.target.transport().sleep(pause).await;
        }
    }

    /// Runs the step on the users, and then on each bucket.
    async fn run_step(&self, step: Step, watcher: &mut dyn Watcher) -> Result<Report, Error> {
        let mut names = self.buckets.clone();
        if names.is_empty() {
            let all = self.source.buckets().await?;
            names = all.into_iter().map(|name| (name.clone(), name)).collect();
        }
        let mut report = Report::default();
        if let Some((key, unzip)) = &self.users {
            let scope = match step {
                Step::Plan | Step::Compare => Scope::CompareOnly,
                _ if self.options.overwrites_local_changes => Scope::OverwriteLocalChanges,
                Step::Copy { .. } | Step::Settings { .. } => Scope::KeepLocalChanges,
            };
            let has_earlier_import = Box::pin(self.has_earlier_import(&names));
            let imported =
                Box::pin(users::carry(&self.source, key.as_ref(), &self.target, *unzip, scope, has_earlier_import))
                    .await;
            report.notes = imported.unwrap_or_else(|error| vec![note("the users", State::Differs, &error.to_string())]);
        }
        report.notes.extend_from_slice(&self.options.source_notes);
        let mut deployment = DeploymentCache::default();
        for (source, target) in names {
            let mut outcome = Outcome { source, target, ..Outcome::default() };
            outcome.error = Box::pin(self.run_on_bucket(step, &mut deployment, &mut outcome, watcher)).await.err();
            outcome.notes.append(&mut outcome.object_notes);
            self.suggest_options(&mut outcome);
            report.buckets.push(outcome);
        }
        if step == Step::Plan && self.options.overwrites_local_changes {
            report.announce_reverts();
        }
        if report.buckets.iter().any(|bucket| bucket.may_hide_keys) {
            report.notes.push(note("objects that MinIO hides", State::Unchecked, checks::HIDDEN_KEYS));
        }
        Ok(report)
    }

    /// If all buckets are imported, returns a note for each bucket that only this store has. Such a bucket is kept, because one that
    /// the source has deleted cannot be told from one that was created here.
    async fn note_extra_buckets(&self, report: &Report) -> Vec<Note> {
        if !self.buckets.is_empty() {
            return Vec::new();
        }
        let mut names = self.target.buckets().await.unwrap_or_default();
        names.retain(|name| report.buckets.iter().all(|bucket| bucket.target != *name));
        names
            .iter()
            .map(|name| note(&format!("the bucket {name}"), State::Remark, "it exists only in this store, and is kept"))
            .collect()
    }
}

impl Default for Options {
    fn default() -> Self {
        Self {
            source_prefix: String::new(),
            checks_etags: true,
            at_a_time: DEFAULT_CONCURRENCY.into(),
            part_bytes: None,
            finishes: false,
            removes_any: false,
            trusts_listing: false,
            can_encrypt: true,
            overwrites_local_changes: false,
            rules: ImportRules::COMPLETE,
            source_notes: Vec::new(),
        }
    }
}

fn report_progress(watcher: &mut dyn Watcher, bucket: &str, tally: &Tally, found: &[Difference]) {
    watcher.advances(tally);
    for difference in found {
        watcher.difference(bucket, difference);
    }
}
