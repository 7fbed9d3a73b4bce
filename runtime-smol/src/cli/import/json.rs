//! The lines that `lode import --json` prints. Each has a field `type` that says what it is.

use lode_core::replication::import::{Outcome, Report};
use lode_core::replication::settings::Note;
use lode_core::replication::{Difference, Tally};
use serde::Serialize;
use serde_json::Value;

#[derive(Serialize)]
#[serde(tag = "type", rename_all = "lowercase")]
pub(super) enum Line<'a> {
    /// What the import would do. Every import prints this before it copies anything, and a dry run ends with it.
    Plan {
        #[serde(flatten)]
        report: ReportJson<'a>,
        /// This and `free_bytes` are null if the access key may not read the free space.
        fits: Option<bool>,
        /// The free space for objects, passed on as the server has sent it.
        free_bytes: &'a Value,
    },
    /// The result of an import without `--follow`.
    Report(ReportJson<'a>),
    /// The result of one round of `--follow`.
    Round(ReportJson<'a>),
    /// A round of `--follow` has failed as a whole.
    Outage {
        message: String,
    },
    Difference {
        stage: Stage,
        bucket: &'a str,
        key: &'a str,
        version_id: &'a str,
        kind: &'a str,
        message: String,
    },
}

/// The part of the import that has found a difference.
#[derive(Clone, Copy, PartialEq, Eq, Serialize)]
#[serde(rename_all = "lowercase")]
pub(super) enum Stage {
    Plan,
    Copy,
    /// The comparison after copying.
    Report,
}

#[derive(Serialize)]
pub(super) struct ReportJson<'a> {
    buckets: Vec<BucketJson<'a>>,
    notes: Vec<NoteJson<'a>>,
    counts: Counts,
    /// How many versions, settings and users differ. A bucket that has failed counts as one more.
    differences: u64,
    /// How many notes are about something that may differ, but that the source does not reveal.
    unchecked: usize,
    /// Whether the source may have objects that it does not list. The exit status is then 1.
    unproven: bool,
}

#[derive(Serialize)]
struct BucketJson<'a> {
    /// The bucket's name at the source.
    source: &'a str,
    /// The bucket's name in Lode.
    bucket: &'a str,
    counts: Counts,
    notes: Vec<NoteJson<'a>>,
    error: Option<ErrorJson<'a>>,
    /// Whether removals wait for the operator's consent, because they would affect more than a tenth of the bucket.
    removals_held: bool,
}

/// A message about a setting or a user. `subject` names it, and `state` says how it compares with the one at the source.
#[derive(Serialize)]
struct NoteJson<'a> {
    subject: &'a str,
    state: &'static str,
    message: &'a str,
}

#[derive(Serialize)]
struct ErrorJson<'a> {
    code: &'a str,
    message: String,
}

/// `Tally` explains these numbers. There, `to_copy`, `to_remove` and `to_expire` are called `missing`, `removals` and `expiring`.
#[derive(Serialize)]
struct Counts {
    keys: u64,
    versions: u64,
    bytes: u64,
    to_copy: u64,
    to_copy_bytes: u64,
    to_remove: u64,
    to_expire: u64,
    copied: u64,
    copied_bytes: u64,
    changed: u64,
    removed: u64,
    unverified: u64,
    altered: u64,
}

impl<'a> Line<'a> {
    pub(super) fn difference(stage: Stage, bucket: &'a str, Difference { key, id, kind }: &'a Difference) -> Self {
        Self::Difference { stage, bucket, key, version_id: id, kind: kind.name(), message: kind.to_string() }
    }
}

impl<'a> ReportJson<'a> {
    pub(super) fn new(report: &'a Report) -> Self {
        Self {
            buckets: report.buckets.iter().map(BucketJson::new).collect(),
            notes: report.notes.iter().map(NoteJson::new).collect(),
            counts: Counts::new(&report.total()),
            differences: report.differences(),
            unchecked: report.unchecked(),
            unproven: report.is_unproven,
        }
    }
}

impl<'a> BucketJson<'a> {
    fn new(outcome: &'a Outcome) -> Self {
        Self {
            source: &outcome.source,
            bucket: &outcome.target,
            counts: Counts::new(&outcome.tally),
            notes: outcome.notes.iter().map(NoteJson::new).collect(),
            error: outcome.error.as_ref().map(|error| ErrorJson { code: &error.code, message: error.to_string() }),
            removals_held: outcome.is_held,
        }
    }
}

impl<'a> NoteJson<'a> {
    fn new(note: &'a Note) -> Self {
        Self { subject: &note.subject, state: note.state.name(), message: &note.text }
    }
}

impl Counts {
    const fn new(tally: &Tally) -> Self {
        Self {
            keys: tally.keys,
            versions: tally.versions,
            bytes: tally.bytes,
            to_copy: tally.missing,
            to_copy_bytes: tally.missing_bytes,
            to_remove: tally.removals,
            to_expire: tally.expiring,
            copied: tally.copied,
            copied_bytes: tally.copied_bytes,
            changed: tally.changed,
            removed: tally.removed,
            unverified: tally.unverified,
            altered: tally.altered,
        }
    }
}
