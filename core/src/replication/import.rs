//! Moves buckets in: the plan, the order of the steps, the rounds, and the verdict.
//!
//! Each round finds its work by comparing, so an import can be killed at any moment. It records only what it needs to recognize
//! local changes.

mod checks;

use alloc::boxed::Box;
use alloc::collections::BTreeSet;
use alloc::format;
use alloc::string::{String, ToString as _};
use alloc::vec::Vec;
use core::time::Duration;

use super::cross_check::MAX_KEYS;
use super::key::may_pass;
use super::local_changes::{LocalChanges, Tracking, old_release};
use super::settings::{self, Note, Run, State};
use super::transfer::is_mismatch;
use super::users::{self, Scope, Unzip};
use super::{Difference, ImportRules, Kind, Mirror, Mode, Pass, Rules, Tally, measure};
use crate::object::Bucket;
use crate::object::origin::Site;
use crate::s3::client::{Credentials, Error, Remote, Store};

/// A source that is in use never stands still, so a run ends after this many rounds.
const MAX_ROUNDS: u32 = 3;

/// A round that has copied for this long is followed by another one, which catches up.
const LONG_ROUND: Duration = Duration::from_secs(60);

/// The pause after the first round with failures. It grows with each round.
const RETRY: Duration = Duration::from_secs(2);

pub struct Import {
    pub source: Store,
    pub target: Store,
    /// The name of each bucket there, and its name here. Empty for all that the source has at the start of a round.
    pub buckets: Vec<(String, String)>,
    /// The key for the source, and the reader of its export. `None` leaves the users out.
    pub users: Option<(Option<Credentials>, Unzip)>,
    pub options: Options,
}

#[derive(Debug, Clone)]
pub struct Options {
    /// The folder that takes the place of each source bucket. Empty for the whole bucket.
    pub source_prefix: String,
    pub checks_etags: bool,
    pub at_a_time: usize,
    /// Takes the place of [`Rules::part_bytes`].
    pub part_bytes: Option<u64>,
    /// Whether this is the last run, which turns lifecycle rules on.
    pub finishes: bool,
    /// Whether more than a tenth of a bucket may be removed without a question, and locks may be weakened.
    pub removes_any: bool,
    /// Whether the target has an encryption key.
    pub can_encrypt: bool,
    /// Whether the source wins over deletions and other changes in this store. Objects that clients wrote here always stay.
    pub overwrites_local_changes: bool,
    pub rules: ImportRules,
}

/// Learns what happens, and answers for the operator. Buckets have the names that they have here.
pub trait Watcher: Send {
    /// A pass over a bucket begins.
    fn begins(&mut self, _bucket: &str, _mode: Mode) {}

    /// The total of this pass so far.
    fn advances(&mut self, _tally: &Tally) {}

    /// This pass has found a difference, and leaves it.
    fn difference(&mut self, _bucket: &str, _difference: &Difference) {}

    /// Whether more than a tenth of this bucket may go.
    fn allows_removals(&mut self, _bucket: &str, _tally: &Tally) -> bool {
        false
    }

    /// Whether [`Import::follow`] goes on after this round.
    fn goes_on(&mut self, _round: &Result<Report, Error>) -> bool {
        true
    }
}

impl Watcher for () {}

#[derive(Debug, Clone, Default)]
pub struct Report {
    pub buckets: Vec<Outcome>,
    /// About users, and the store as a whole.
    pub notes: Vec<Note>,
}

/// What has come of one bucket.
#[derive(Debug, Clone, Default)]
pub struct Outcome {
    pub source: String,
    pub target: String,
    pub tally: Tally,
    pub notes: Vec<Note>,
    /// Why the work on it has ended early.
    pub error: Option<Error>,
    /// Whether removals wait for the operator, because they are more than a tenth.
    pub is_held: bool,
    /// Whether a key has failed for a reason that may pass.
    had_bad_luck: bool,
    /// Notes about the objects. They join the others last, because the finish replaces those.
    caveats: Vec<Note>,
    /// The first keys in which a comparison has found differences.
    reported: BTreeSet<String>,
    /// Whether the source may have objects that no listing shows.
    may_hide_keys: bool,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Step {
    Plan,
    Copy { is_thorough: bool },
    Compare,
}

/// An error of one bucket is in its [`Outcome`]. These functions fail only if the source does not list its buckets.
impl Import {
    /// Tells what a run would do, and changes nothing.
    pub async fn plan(&self, watcher: &mut dyn Watcher) -> Result<Report, Error> {
        self.all(Step::Plan, watcher).await
    }

    /// Carries over what differs, once.
    pub async fn round(&self, watcher: &mut dyn Watcher) -> Result<Report, Error> {
        self.all(Step::Copy { is_thorough: true }, watcher).await
    }

    /// Copies, and then compares. The report has the work of all rounds, and the differences that are left.
    pub async fn run(&self, watcher: &mut dyn Watcher) -> Result<Report, Error> {
        let (clock, mut done) = (self.target.transport(), Report::default());
        for number in 1..=MAX_ROUNDS {
            let began = clock.time_of_day();
            let round = self.round(watcher).await?;
            let has_failed = round.buckets.iter().any(Outcome::is_worth_retrying);
            let is_behind = round.total().copied > 0 && clock.time_of_day() > began + LONG_ROUND;
            done = round.after(done);
            if number == MAX_ROUNDS || done.is_held() || !(has_failed || is_behind) {
                break;
            }
            clock.sleep(RETRY * number).await;
        }
        let mut report = self.all(Step::Compare, watcher).await?;
        for bucket in report.buckets.iter_mut().filter(|bucket| bucket.differences() > 0) {
            // A comparison sees that something is missing, but not why.
            if let Some(copy) = done.buckets.iter().find(|copy| copy.target == bucket.target) {
                (bucket.error, bucket.is_held) = (copy.error.clone().or(bucket.error.take()), copy.is_held);
                explain(&mut bucket.notes, &copy.notes);
            }
        }
        explain(&mut report.notes, &done.notes);
        report.notes.extend(self.only_here(&report).await);
        Ok(report.after(done))
    }

    /// Repeats rounds, whatever fails, until removals are held or the watcher ends it. Returns the last one.
    pub async fn follow(&self, pause: Duration, watcher: &mut dyn Watcher) -> Result<Report, Error> {
        loop {
            // A request for each version in each round would be too dear. The last run makes them.
            let round = self.all(Step::Copy { is_thorough: false }, watcher).await;
            if !watcher.goes_on(&round) || round.as_ref().is_ok_and(Report::is_held) {
                return round;
            }
            self.target.transport().sleep(pause).await;
        }
    }

    async fn all(&self, step: Step, watcher: &mut dyn Watcher) -> Result<Report, Error> {
        let (mut names, mut report) = (self.buckets.clone(), Report::default());
        if names.is_empty() {
            names.extend(self.source.buckets().await?.into_iter().map(|name| (name.clone(), name)));
        }
        if let Some((key, unzip)) = &self.users {
            let scope = match step {
                Step::Plan | Step::Compare => Scope::Nothing,
                Step::Copy { .. } if self.options.overwrites_local_changes => Scope::Everything,
                Step::Copy { .. } => Scope::Unchanged,
            };
            let earlier = Box::pin(self.has_earlier_import(&names));
            let carried =
                Box::pin(users::carry(&self.source, key.as_ref(), &self.target, *unzip, scope, earlier)).await;
            report.notes =
                carried.unwrap_or_else(|error| [note("the users", State::Differs, &error.to_string())].into());
        }
        for (source, target) in names {
            let mut outcome = Outcome { source, target, ..Outcome::default() };
            outcome.error = Box::pin(self.bucket(step, &mut outcome, watcher)).await.err();
            outcome.notes.append(&mut outcome.caveats);
            self.advise(&mut outcome);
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

    async fn bucket(&self, step: Step, outcome: &mut Outcome, watcher: &mut dyn Watcher) -> Result<(), Error> {
        let name = &outcome.target.clone();
        let source = self.open_source(&outcome.source).await?;
        let rules = self.rules_for(&source);
        let mut target = self.open_target(&source, name).await?;
        let changes = matches!(step, Step::Copy { .. });
        let mut local = LocalChanges::read(&self.target, name, rules.site).await?;
        if local.tracking == Tracking::New {
            checks::require_objects_in_folder(&source).await?;
        }
        if self.options.overwrites_local_changes {
            // The plan still lists the local changes, so that the operator sees what will be lost.
            if changes {
                local.discard();
            }
        } else if local.tracking == Tracking::Deleted {
            let message =
                "it was deleted in this store after an import. To import it again, add --overwrite-local-changes";
            return Err(Error::refused(409, "BucketDeletedHere", message));
        } else if let Some(target) = &target {
            local.notice_earlier_import(target).await?;
        }
        let lifecycle = match &target {
            Some(target) => local.lifecycle(target).await?,
            None => None,
        };
        let run = Run {
            changes,
            finishes: step == Step::Plan && self.options.finishes,
            can_encrypt: self.options.can_encrypt,
            rules: self.options.rules,
        };
        outcome.notes = Box::pin(settings::carry(&source, &self.target, name, &mut local, run)).await?;
        if source.is_limited() {
            let subject = format!("the tags and locks in {}", source.name);
            outcome.caveats.push(note(
                &subject,
                State::Unchecked,
                "those that the access key may not read are left out",
            ));
        }
        if step == Step::Plan {
            Box::pin(self.inspect_sample(&source, outcome)).await?;
        }
        if changes {
            target = self.open_target(&source, name).await?;
        }
        let Some(target) = target else {
            if step != Step::Plan {
                return Err(Error::refused(404, "NoSuchBucket", "the bucket is not here yet"));
            }
            watcher.begins(name, Mode::Plan);
            let mut tell = |tally: &Tally, found: &[Difference]| tell(watcher, name, tally, found);
            outcome.tally = measure(&source, &rules, &mut tell).await?;
            return Ok(());
        };
        let mut mirror = Mirror::new(source.clone(), target, rules);
        mirror.lifecycle = lifecycle;
        mirror.will_overwrite = step == Step::Plan && self.options.overwrites_local_changes;
        mirror.is_untracked = local.tracking == Tracking::Off;
        let mut is_settled = match step {
            Step::Plan => outcome.pass(&mirror, Pass::new(Mode::Plan), watcher).await?,
            Step::Copy { is_thorough } => {
                outcome.pass(&mirror, Pass { is_thorough, ..Pass::new(Mode::Copy) }, watcher).await?
            }
            Step::Compare => Box::pin(outcome.compare(&mirror, watcher)).await?,
        };
        if mirror.is_untracked && outcome.differences() > 0 {
            is_settled = false;
            outcome.notes.push(note(&format!("local changes in {name}"), State::Remark, checks::UNTRACKED));
        } else if mirror.is_untracked && step == Step::Compare {
            // Both sides are equal, so there is no local change to protect.
            local.start_tracking().await?;
            Box::pin(settings::carry(&source, &self.target, name, &mut local, run)).await?;
            local.save().await?;
        }
        let (removals, asks) = (outcome.tally.removals, outcome.tally.removes_too_much() && !self.options.removes_any);
        match step {
            Step::Plan => outcome.is_held = asks,
            Step::Copy { .. } if asks && !watcher.allows_removals(name, &outcome.tally) => outcome.is_held = true,
            // The number keeps this pass from removing more than was agreed.
            Step::Copy { .. } if removals > 0 => {
                outcome.pass(&mirror, Pass { removals, ..Pass::new(Mode::Copy) }, watcher).await?;
            }
            // Lifecycle rules come last: they would expire versions under the comparison, or in half a history.
            Step::Compare if self.options.finishes && is_settled => {
                let run = Run { changes: true, finishes: true, ..run };
                outcome.notes = Box::pin(settings::carry(&source, &self.target, name, &mut local, run)).await?;
            }
            Step::Compare if self.options.finishes => {
                let remedy = "it is not finished: repeat --finish when the differences are fixed";
                outcome.notes.push(note(&format!("the import of {name}"), State::Remark, remedy));
            }
            Step::Copy { .. } | Step::Compare => {}
        }
        Ok(())
    }

    fn rules_for(&self, source: &Remote) -> Rules {
        let usual = Rules::import(source);
        Rules {
            checks_etags: self.options.checks_etags,
            at_a_time: self.options.at_a_time,
            weakens_locks: self.options.removes_any,
            part_bytes: self.options.part_bytes.unwrap_or(usual.part_bytes),
            import: self.options.rules,
            ..usual
        }
    }

    async fn open_source(&self, name: &str) -> Result<Remote, Error> {
        let source = self.source.open_source(name, self.options.rules.is_current_only).await?;
        Ok(source.below(&self.options.source_prefix))
    }

    /// `None` if the bucket is not here yet. Fails if it cannot take this source.
    async fn open_target(&self, source: &Remote, name: &str) -> Result<Option<Remote>, Error> {
        if let Err(error) = name.parse::<Bucket>() {
            let message = format!("{error}; give it another name with --bucket {}=NAME", source.name);
            return Err(Error::refused(400, "InvalidBucketName", &message));
        }
        match self.target.open(name).await {
            Err(error) if error.status == 404 => Ok(None),
            Ok(target) if target.site.is_none() => Err(old_release()),
            // The bucket `objects` was never created, so it has the same site in every store.
            Ok(target) if target.site == source.site && target.site != Some(Site::own(name, None)) => {
                Err(Error::refused(
                    400,
                    "SameBucket",
                    "the source and the destination are the same bucket: check the URL and --server",
                ))
            }
            opened => opened.map(Some),
        }
    }

    /// A bucket that the source has deleted cannot be told from one that was made here, so both stay.
    async fn only_here(&self, report: &Report) -> Vec<Note> {
        let mut names =
            if self.buckets.is_empty() { self.target.buckets().await.unwrap_or_default() } else { Vec::new() };
        names.retain(|name| report.buckets.iter().all(|bucket| bucket.target != *name));
        names
            .iter()
            .map(|name| note(&format!("the bucket {name}"), State::Remark, "it exists only in this store, and is kept"))
            .collect()
    }
}

impl Report {
    /// The verdict of [`Import::run`].
    #[must_use]
    pub fn is_equal(&self) -> bool {
        self.differences() == 0
    }

    /// Versions, settings and users that differ, and buckets that could not be compared.
    #[must_use]
    pub fn differences(&self) -> u64 {
        self.buckets.iter().map(Outcome::differences).sum::<u64>() + differences_in(&self.notes)
    }

    /// How many things may differ without the import knowing.
    #[must_use]
    pub fn unchecked(&self) -> usize {
        let notes = self.buckets.iter().flat_map(|bucket| &bucket.notes).chain(&self.notes);
        notes.filter(|note| note.state == State::Unchecked).count()
    }

    #[must_use]
    pub fn is_held(&self) -> bool {
        self.buckets.iter().any(|bucket| bucket.is_held)
    }

    /// Whether what is missing fits into this many bytes of objects.
    #[must_use]
    pub fn fits(&self, free_bytes: u64) -> bool {
        self.total().missing_bytes <= free_bytes
    }

    #[must_use]
    pub fn total(&self) -> Tally {
        let mut total = Tally::default();
        self.buckets.iter().for_each(|bucket| total += bucket.tally);
        total
    }

    /// Adds the work of earlier rounds.
    fn after(mut self, earlier: Self) -> Self {
        let changed = |notes: Vec<Note>| notes.into_iter().filter(|note| note.state == State::Changed);
        self.notes.extend(changed(earlier.notes));
        for before in earlier.buckets {
            if let Some(bucket) = self.buckets.iter_mut().find(|bucket| bucket.target == before.target) {
                bucket.tally += work_in(&before.tally);
                bucket.notes.extend(changed(before.notes));
            }
        }
        self
    }
}

impl Outcome {
    #[must_use]
    pub fn differences(&self) -> u64 {
        self.tally.differences + differences_in(&self.notes) + u64::from(self.error.is_some())
    }

    fn is_worth_retrying(&self) -> bool {
        self.had_bad_luck || self.error.as_ref().is_some_and(Error::is_transient)
    }

    /// Returns whether nothing is left that a copy would mend. The work of a pass that fails counts, too.
    async fn pass(&mut self, mirror: &Mirror, pass: Pass, watcher: &mut dyn Watcher) -> Result<bool, Error> {
        let (mut so_far, mut is_settled) = (Tally::default(), true);
        watcher.begins(&self.target, pass.mode);
        let mut each = |tally: &Tally, found: &[Difference]| {
            so_far = *tally;
            for Difference { key, kind, .. } in found {
                if pass.mode == Mode::Compare && self.reported.len() < MAX_KEYS {
                    self.reported.insert(key.clone());
                }
                is_settled &= !kind.is_pending();
                self.had_bad_luck |= matches!(kind, Kind::Failed(error) if may_pass(error) && !is_mismatch(error));
            }
            tell(watcher, &self.target, tally, found);
        };
        let passed = Box::pin(mirror.pass(&pass, &mut each)).await;
        self.tally = work_in(&self.tally);
        self.tally += passed.as_ref().map_or(so_far, |(tally, _)| *tally);
        passed.map(|(tally, _)| is_settled && tally.failures == 0)
    }
}

impl Default for Options {
    fn default() -> Self {
        Self {
            source_prefix: String::new(),
            checks_etags: true,
            at_a_time: 16,
            part_bytes: None,
            finishes: false,
            removes_any: false,
            can_encrypt: true,
            overwrites_local_changes: false,
            rules: ImportRules::COMPLETE,
        }
    }
}

fn tell(watcher: &mut dyn Watcher, bucket: &str, tally: &Tally, found: &[Difference]) {
    watcher.advances(tally);
    found.iter().for_each(|difference| watcher.difference(bucket, difference));
}

/// Replaces each note that something is pending by the refusal that it has got.
fn explain(notes: &mut [Note], tried: &[Note]) {
    for note in notes.iter_mut().filter(|note| note.state == State::Pending) {
        if let Some(refusal) = tried.iter().find(|one| one.state == State::Differs && one.subject == note.subject) {
            note.clone_from(refusal);
        }
    }
}

/// The counts that add up over passes.
fn work_in(&Tally { copied, copied_bytes, changed, removed, unverified, altered, .. }: &Tally) -> Tally {
    Tally { copied, copied_bytes, changed, removed, unverified, altered, ..Tally::default() }
}

fn differences_in(notes: &[Note]) -> u64 {
    notes.iter().map(|note| u64::from(note.state.is_difference())).sum()
}

fn note(subject: &str, state: State, text: &str) -> Note {
    Note { subject: subject.into(), state, text: text.into() }
}
