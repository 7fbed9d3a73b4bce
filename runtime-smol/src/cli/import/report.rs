//! The plan and the reports of an import, for people and as JSON.

use std::io;

use lode_core::replication::Tally;
use lode_core::replication::import::{Outcome, Report};
use lode_core::replication::settings::{Note, State};
use serde_json::{Value, json};

use crate::cli::table::{Cell, Table};
use crate::startup::name::for_people;
use crate::startup::output::colours;
use crate::startup::progress::size;

/// How many things of a kind a summary names.
pub(super) const EXAMPLES: usize = 20;

pub(super) type Told = (String, Value);

/// `space` is that of the server's status, which allows for the redundancy.
pub(super) fn plan(plan: &Report, (space, fits): (&Value, bool), names_all: bool) -> Told {
    let mut text = table(plan, ["TO COPY", "TO REMOVE"], |one| {
        [amount(one.tally.missing, one.tally.missing_bytes), one.tally.removals.to_string()]
    });
    text += &remarks(plan, (!names_all).then_some(State::Pending)).concat();
    let form = match (space["code"].as_str(), space["copies"].as_u64().unwrap_or(1)) {
        (Some(code), _) => format!("erasure coding {code}"),
        (None, 1) => "1 copy of each object".to_owned(),
        (None, copies) => format!("{copies} copies of each object"),
    };
    let (needed, verdict) = (size(plan.total().missing_bytes), if fits { "Enough space" } else { "NOT ENOUGH SPACE" });
    text += &match space["free_bytes"].as_u64().map(size) {
        Some(free) => format!("{verdict}: {needed} to copy, {free} free with {form}.\n"),
        None => format!("{needed} to copy. This access key has no permission to check the free space.\n"),
    };
    let mut json = to_json("plan", plan);
    (json["fits"], json["free_bytes"]) = (space.is_object().then_some(fits).into(), space["free_bytes"].clone());
    (text, json)
}

pub(super) fn last(report: &Report, is_current_only: bool) -> Told {
    let mut text = table(report, ["COPIED", "DIFFERENCES"], |one| {
        [amount(one.tally.copied, one.tally.copied_bytes), one.differences().to_string()]
    });
    text += &remarks(report, Some(State::Changed)).concat();
    let verdict = if !report.is_equal() {
        format!("Differences: {}", report.differences())
    } else if report.unchecked() > 0 {
        "No differences found, but see above for what could not be checked".to_owned()
    } else if report.total().altered > 0 {
        "No differences, apart from the altered metadata".to_owned()
    } else if is_current_only {
        "The current objects are equal".to_owned()
    } else {
        "Both sides are equal".to_owned()
    };
    (format!("\n{text}{} {verdict}.\n", work(&report.total())), to_json("report", report))
}

pub(super) fn work(&Tally { copied, copied_bytes, changed, removed, unverified, altered, .. }: &Tally) -> String {
    let unverified = match unverified {
        0 => String::new(),
        count => format!(", {count} unverified (only their length could be checked)"),
    };
    let altered = if altered == 0 { String::new() } else { format!(", {altered} with altered metadata") };
    format!(
        "Versions: {} copied, {changed} changed, {removed} removed{unverified}{altered}.",
        amount(copied, copied_bytes)
    )
}

/// A line for each note and error. Of the notes without a text in the state `routine`, only the first get one.
pub(super) fn remarks(report: &Report, routine: Option<State>) -> Vec<String> {
    let notes = report.buckets.iter().flat_map(|bucket| &bucket.notes).chain(&report.notes);
    let (usual, others): (Vec<_>, Vec<_>) = notes.partition(|note| Some(note.state) == routine && note.text.is_empty());
    let mut lines: Vec<_> = usual.iter().take(EXAMPLES).map(ToString::to_string).collect();
    lines.extend((usual.len() > EXAMPLES).then(|| format!("… and {} more of these", usual.len() - EXAMPLES)));
    lines.extend(others.iter().map(ToString::to_string));
    for Outcome { source, tally, error, is_held, .. } in &report.buckets {
        lines.extend(error.iter().map(|error| format!("the bucket {source} FAILED: {error}")));
        lines.extend(is_held.then(|| format!("{} Removing them needs --allow-removals.", loss(source, tally))));
    }
    lines.iter().map(|line| format!("  {}\n", for_people(line))).collect()
}

pub(super) fn loss(bucket: &str, tally: &Tally) -> String {
    format!(
        "{} of the {} versions in {bucket} no longer exist at the source: MORE THAN A TENTH.",
        tally.removals, tally.target_versions
    )
}

pub(super) fn to_json(kind: &str, report: &Report) -> Value {
    let note = |note: &Note| json!({ "subject": note.subject, "state": note.state.name(), "message": note.text });
    let notes = |notes: &[Note]| notes.iter().map(note).collect::<Value>();
    let bucket = |one: &Outcome| {
        let error = one.error.as_ref().map(|error| json!({ "code": error.code, "message": error.to_string() }));
        json!({ "source": one.source, "bucket": one.target, "counts": counts(&one.tally), "notes": notes(&one.notes),
                "error": error, "removals_held": one.is_held })
    };
    json!({ "type": kind, "buckets": report.buckets.iter().map(bucket).collect::<Value>(), "notes": notes(&report.notes),
            "counts": counts(&report.total()), "differences": report.differences(), "unchecked": report.unchecked() })
}

fn counts(tally: &Tally) -> Value {
    json!({ "keys": tally.keys, "versions": tally.versions, "bytes": tally.bytes, "to_copy": tally.missing,
            "to_copy_bytes": tally.missing_bytes, "to_remove": tally.removals, "copied": tally.copied,
            "copied_bytes": tally.copied_bytes, "changed": tally.changed, "removed": tally.removed, "unverified": tally.unverified,
            "altered": tally.altered })
}

fn table(report: &Report, [third, fourth]: [&'static str; 2], cells: fn(&Outcome) -> [String; 2]) -> String {
    let mut table = Table::new(&["BUCKET", "VERSIONS THERE", third, fourth]);
    for one @ Outcome { source, target, tally, .. } in &report.buckets {
        let name = if source == target { source } else { &format!("{source} as {target}") };
        let first = [Cell::left(for_people(name)), Cell::right(amount(tally.versions, tally.bytes))];
        table.row(first.into_iter().chain(cells(one).map(Cell::right)).collect());
    }
    table.render(colours(&io::stdout()))
}

fn amount(versions: u64, bytes: u64) -> String {
    format!("{versions} ({})", size(bytes))
}
