//! The results of an import: a [`Report`] with one [`Outcome`] for each bucket.

use alloc::collections::BTreeSet;
use alloc::string::String;
use alloc::vec::Vec;

use crate::replication::Tally;
use crate::replication::report::{CHANGED_HERE, MAYBE_CHANGED_HERE};
use crate::replication::settings::{Note, State};
use crate::s3::client::Error;

/// The result of a plan, a round or a whole run of an import.
#[derive(Debug, Clone, Default)]
pub struct Report {
    pub buckets: Vec<Outcome>,
    /// The notes about users, and about the store as a whole.
    pub notes: Vec<Note>,
    /// Whether the comparison cannot prove that the source has listed all its objects. The notes say why.
    pub is_unproven: bool,
}

/// The result for one bucket.
#[derive(Debug, Clone, Default)]
pub struct Outcome {
    /// The bucket's name at the source.
    pub source: String,
    /// The bucket's name in this store.
    pub target: String,
    pub tally: Tally,
    /// The notes about the bucket and its settings.
    pub notes: Vec<Note>,
    /// Why the work on the bucket has ended early.
    pub error: Option<Error>,
    /// Whether removals wait for the operator, because they would affect more than a tenth of the bucket. The import then starts
    /// no further round.
    pub is_held: bool,
    /// Whether an object key has failed for a reason that may be temporary. The import then runs another round, up to its limit
    /// of rounds.
    pub(super) has_retryable_failure: bool,
    /// The notes about objects. They join `notes` at the end, because `--finish` replaces those with new notes about the settings.
    pub(super) object_notes: Vec<Note>,
    /// The first object keys in which the comparison has found differences.
    pub(super) reported_keys: BTreeSet<String>,
    /// Whether the source is of a kind that has objects which no listing shows.
    pub(super) may_hide_keys: bool,
    /// Whether a check of the source's listing could not be made.
    pub(super) has_failed_check: bool,
    /// Whether the source's statistics count more objects than it has listed.
    pub(super) counts_more: bool,
}

impl Report {
    /// Whether no difference is left. After [`Import::run`](super::Import::run), this means that the import has succeeded,
    /// unless it [is unproven](Self::is_unproven).
    #[must_use]
    pub fn is_equal(&self) -> bool {
        self.differences() == 0
    }

    /// Counts the versions, settings and users that differ, and the buckets that could not be compared.
    #[must_use]
    pub fn differences(&self) -> u64 {
        self.buckets.iter().map(Outcome::differences).sum::<u64>() + count_differences(&self.notes)
    }

    /// How many things may differ without the import knowing.
    #[must_use]
    pub fn unchecked(&self) -> usize {
        let notes = self.buckets.iter().flat_map(|bucket| &bucket.notes).chain(&self.notes);
        notes.filter(|note| note.state == State::Unchecked).count()
    }

    /// Whether the source counts more objects in any bucket than it has listed. The import is then unproven, whatever the options.
    #[must_use]
    pub fn counts_more_than_listed(&self) -> bool {
        self.buckets.iter().any(|bucket| bucket.counts_more)
    }

    /// Whether removals in any bucket wait for the operator.
    #[must_use]
    pub fn is_held(&self) -> bool {
        self.buckets.iter().any(|bucket| bucket.is_held)
    }

    /// Whether the missing versions fit into this much free space for objects.
    #[must_use]
    pub fn fits(&self, free_bytes: u64) -> bool {
        self.total().missing_bytes <= free_bytes
    }

    /// The sum of the counts of all buckets.
    #[must_use]
    pub fn total(&self) -> Tally {
        let mut total = Tally::default();
        for bucket in &self.buckets {
            total += bucket.tally;
        }
        total
    }

    /// Adds what earlier rounds have copied and changed. What they have found to differ is out of date, and is dropped.
    pub(super) fn with_earlier_work(mut self, earlier: Self) -> Self {
        let only_changed = |notes: Vec<Note>| notes.into_iter().filter(|note| note.state == State::Changed);
        self.notes.extend(only_changed(earlier.notes));
        for before in earlier.buckets {
            if let Some(bucket) = self.buckets.iter_mut().find(|bucket| bucket.target == before.target) {
                bucket.tally += finished_work(&before.tally);
                bucket.notes.extend(only_changed(before.notes));
            }
        }
        self
    }

    /// Adds to the report of a comparison the errors that the copy has met. A comparison sees that something is missing, but not why.
    pub(super) fn add_causes(&mut self, copied: &Self) {
        for bucket in self.buckets.iter_mut().filter(|bucket| bucket.differences() > 0) {
            let Some(copy) = copied.buckets.iter().find(|copy| copy.target == bucket.target) else { continue };
            if copy.error.is_some() {
                bucket.error.clone_from(&copy.error);
            }
            bucket.is_held = copy.is_held;
            replace_pending_by_refusals(&mut bucket.notes, &copy.notes);
        }
        replace_pending_by_refusals(&mut self.notes, &copied.notes);
    }

    /// Makes a plan say that the settings and users with local changes will be overwritten.
    pub(super) fn announce_reverts(&mut self) {
        let notes = self.buckets.iter_mut().flat_map(|bucket| &mut bucket.notes).chain(&mut self.notes);
        for note in notes.filter(|note| note.text == CHANGED_HERE || note.text == MAYBE_CHANGED_HERE) {
            note.state = State::Pending;
            note.text = "its local changes WILL BE REVERTED".into();
        }
    }
}

impl Outcome {
    /// Counts the versions and settings that differ. An error counts as one difference.
    #[must_use]
    pub fn differences(&self) -> u64 {
        self.tally.differences + count_differences(&self.notes) + u64::from(self.error.is_some())
    }

    pub(super) fn is_worth_retrying(&self) -> bool {
        self.has_retryable_failure || self.error.as_ref().is_some_and(Error::is_transient)
    }
}

/// Keeps only the counts of work that was done. These add up over passes, while each pass counts the other things afresh.
pub(super) fn finished_work(tally: &Tally) -> Tally {
    let Tally { copied, copied_bytes, changed, removed, unverified, altered, .. } = *tally;
    Tally { copied, copied_bytes, changed, removed, unverified, altered, ..Tally::default() }
}

pub(super) fn note(subject: &str, state: State, text: &str) -> Note {
    Note { subject: subject.into(), state, text: text.into() }
}

/// Replaces each note that says that something will be imported by the note about why an attempt to import it has failed.
fn replace_pending_by_refusals(notes: &mut [Note], attempts: &[Note]) {
    for note in notes.iter_mut().filter(|note| note.state == State::Pending) {
        let is_refusal = |attempt: &&Note| attempt.state == State::Differs && attempt.subject == note.subject;
        if let Some(refusal) = attempts.iter().find(is_refusal) {
            note.clone_from(refusal);
        }
    }
}

fn count_differences(notes: &[Note]) -> u64 {
    notes.iter().filter(|note| note.state.is_difference()).count() as u64
}
