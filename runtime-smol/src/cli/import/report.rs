//! Describes the plan and the result of an import.

use std::io;

use lode_core::replication::import::{Outcome, Report};
use lode_core::replication::settings::{Note, State};
use lode_core::replication::{ImportRules, Tally};
use serde::Deserialize;
use serde_json::Value;

use super::json::{Line, ReportJson};
use crate::cli::lenient_json::or_default;
use crate::cli::table::{Cell, Table};
use crate::startup::name::for_people;
use crate::startup::output::{colours, to_json};
use crate::startup::progress::{counted, size};

/// How many items of one kind a shortened list names.
pub(super) const MAX_EXAMPLES: usize = 20;

/// Something to print, in both output formats.
pub(super) struct Message {
    pub(super) text: String,
    pub(super) json: Value,
}

/// Lode's free space, from the server's status.
#[derive(Default, Deserialize)]
#[serde(default)]
pub(super) struct Space {
    /// The space for objects. The server has already allowed for copies and parity.
    free_bytes: Value,
    /// The erasure coding setting, such as `4+2`.
    #[serde(deserialize_with = "or_default")]
    code: Option<String>,
    #[serde(deserialize_with = "or_default")]
    copies: Option<u64>,
}

/// Whether a plan names all the settings and users that it will import, or only the first ones.
#[derive(Clone, Copy)]
pub(super) enum Listing {
    Complete,
    Shortened,
}

impl Space {
    /// If the free space is unknown, the plan is assumed to fit.
    pub(super) fn fits(&self, plan: &Report) -> bool {
        self.free_bytes.as_u64().is_none_or(|free_bytes| plan.fits(free_bytes))
    }

    fn describe_redundancy(&self) -> String {
        match (&self.code, self.copies.unwrap_or(1)) {
            (Some(code), _) => format!("erasure coding {code}"),
            (None, 1) => "1 copy of each object".to_owned(),
            (None, copies) => format!("{copies} copies of each object"),
        }
    }
}

/// `space` is `None` if the access key may not read the server's status.
pub(super) fn describe_plan(plan: &Report, space: Option<&Space>, listing: Listing) -> Message {
    let mut text = bucket_table(plan, ["TO COPY", "TO REMOVE"], |bucket| {
        [count_and_size(bucket.tally.missing, bucket.tally.missing_bytes), bucket.tally.removals.to_string()]
    });
    // A pending note is about a setting or a user that the import would change.
    let routine_state = match listing {
        Listing::Complete => None,
        Listing::Shortened => Some(State::Pending),
    };
    text += &note_lines(plan, routine_state).concat();
    text += &describe_space(plan, space);
    let json = to_json(&Line::Plan {
        report: ReportJson::new(plan),
        fits: space.map(|space| space.fits(plan)),
        free_bytes: space.map_or(&Value::Null, |space| &space.free_bytes),
    });
    Message { text, json }
}

fn describe_space(plan: &Report, space: Option<&Space>) -> String {
    let needed = size(plan.total().missing_bytes);
    if let Some(space) = space
        && let Some(free_bytes) = space.free_bytes.as_u64()
    {
        let conclusion = if space.fits(plan) { "Enough space" } else { "NOT ENOUGH SPACE" };
        format!("{conclusion}: {needed} to copy, {} free with {}.\n", size(free_bytes), space.describe_redundancy())
    } else {
        format!("{needed} to copy. This access key has no permission to check the free space.\n")
    }
}

pub(super) fn describe_result(report: &Report, rules: &ImportRules) -> Message {
    let table = bucket_table(report, ["COPIED", "DIFFERENCES"], |bucket| {
        [count_and_size(bucket.tally.copied, bucket.tally.copied_bytes), bucket.differences().to_string()]
    });
    let notes = note_lines(report, Some(State::Changed)).concat();
    let conclusion = if !report.is_equal() {
        format!("Differences: {}", report.differences())
    } else if report.is_unproven {
        "No differences found, but objects MAY BE MISSING that the source does not list".to_owned()
    } else if report.unchecked() > 0 {
        "No differences found, but see above for what could not be checked".to_owned()
    } else if report.total().altered > 0 {
        "No differences, apart from the altered metadata".to_owned()
    } else if rules.is_current_only {
        "The current objects are equal".to_owned()
    } else {
        "Both sides are equal".to_owned()
    };
    Message {
        text: format!("\n{table}{notes}{} {conclusion}.\n", describe_work(&report.total())),
        json: to_json(&Line::Report(ReportJson::new(report))),
    }
}

/// Says in one sentence how many versions were copied, changed and removed.
pub(super) fn describe_work(
    &Tally { copied, copied_bytes, changed, removed, unverified, altered, .. }: &Tally,
) -> String {
    let mut text =
        format!("Versions: {} copied, {changed} changed, {removed} removed", count_and_size(copied, copied_bytes));
    if unverified > 0 {
        text += &format!(", {unverified} unverified (only their length could be checked)");
    }
    if altered > 0 {
        text += &format!(", {altered} with altered metadata");
    }
    text + "."
}

/// Returns a line for each note and each error.
///
/// Notes that are in `routine_state` and have no explanation of their own can be numerous, so only the first of them get a line.
pub(super) fn note_lines(report: &Report, routine_state: Option<State>) -> Vec<String> {
    let notes = report.buckets.iter().flat_map(|bucket| &bucket.notes).chain(&report.notes);
    let is_routine = |note: &&Note| Some(note.state) == routine_state && note.text.is_empty();
    let (routine, others): (Vec<_>, Vec<_>) = notes.partition(is_routine);
    let mut lines: Vec<_> = routine.iter().take(MAX_EXAMPLES).map(ToString::to_string).collect();
    if routine.len() > MAX_EXAMPLES {
        lines.push(format!("… and {} more of these", routine.len() - MAX_EXAMPLES));
    }
    lines.extend(others.iter().map(ToString::to_string));
    for Outcome { source, target, tally, error, is_held, .. } in &report.buckets {
        if let Some(error) = error {
            lines.push(format!("the bucket {source} FAILED: {error}"));
        }
        if tally.expiring > 0 {
            let versions = counted(tally.expiring, "version", "versions");
            lines.push(format!("the lifecycle rules of {target} WOULD DELETE {versions} right after the import"));
        }
        if *is_held {
            lines.push(format!("{} Removing them needs --allow-removals.", describe_mass_removal(source, tally)));
        }
    }
    lines.iter().map(|line| format!("  {}\n", for_people(line))).collect()
}

pub(super) fn describe_mass_removal(bucket: &str, tally: &Tally) -> String {
    format!(
        "{} of the {} versions in {bucket} no longer exist at the source: MORE THAN A TENTH.",
        tally.removals, tally.target_versions
    )
}

/// Formats a table with a row for each bucket. The caller supplies the headings and the cells of the last two columns.
fn bucket_table(
    report: &Report,
    [third, fourth]: [&'static str; 2],
    last_cells: fn(&Outcome) -> [String; 2],
) -> String {
    let mut table = Table::new(&["BUCKET", "VERSIONS THERE", third, fourth]);
    for bucket in &report.buckets {
        let Outcome { source, target, tally, .. } = bucket;
        let name = if source == target { source } else { &format!("{source} as {target}") };
        let mut row = vec![Cell::left(name), Cell::right(count_and_size(tally.versions, tally.bytes))];
        row.extend(last_cells(bucket).map(Cell::right));
        table.row(row);
    }
    table.render(colours(&io::stdout()))
}

fn count_and_size(versions: u64, bytes: u64) -> String {
    format!("{versions} ({})", size(bytes))
}
