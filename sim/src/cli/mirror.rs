//! Runs of one server whose catalog is mirrored.

use lode_sim::mirror::{self, FailedRun, Report};
use serde::Serialize;

use super::failure::{Exit, Failure};
use super::output::Output;

/// The seeds to run.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) struct MirrorSeeds {
    pub(super) first: u64,
    /// Without a number, one seed is run and its events are printed.
    pub(super) runs: Option<u64>,
}

/// The result as JSON.
#[derive(Debug, Serialize)]
struct MirrorSummary<'a> {
    kind: &'static str,
    first_seed: u64,
    #[serde(flatten)]
    report: &'a Report,
}

pub(super) fn run(seeds: MirrorSeeds, output: &mut Output<'_>) -> Result<Exit, Failure> {
    let report = mirror::run(seeds.first, seeds.runs.unwrap_or(1));
    if output.is_talkative() {
        let details = if seeds.runs.is_some() { report.coverage.to_string() } else { mirror::trace(seeds.first) };
        output.print(&format!("{details}\n"))?;
    }
    if output.is_json() {
        output.print_json(&MirrorSummary { kind: "mirror", first_seed: seeds.first, report: &report })?;
    } else {
        output.print(&summary(&report))?;
    }
    Ok(Exit::from_violated(report.has_failed()))
}

fn summary(report: &Report) -> String {
    if let Some(FailedRun { seed, violation }) = &report.failure {
        let command = format!("lode-sim --mirror --seed {seed}");
        return format!(
            "seed {seed} violates {}: {}\nTo see its events: {command}\n",
            violation.checker, violation.text
        );
    }
    let missed: String = report.missed.iter().map(|name| format!("never reached: {name}\n")).collect();
    format!("{missed}no rule was violated; runs: {}\n", report.runs)
}
