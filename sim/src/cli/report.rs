//! Reports the results of runs as text.

use std::fmt::Write as _;
use std::time::Duration;

use lode_sim::history::Violation;
use lode_sim::run::Run;
use lode_sim::swarm::{Report, Swarm};
use lode_sim::{assertion, scenario};

use super::case::{self, Case};
use super::figures::{count, counted, duration, rate, speed};
use super::pursuit::{Outcome, Smaller};

/// Maximum number of violations per run, and of failed runs per swarm, in the report.
const TOLD: usize = 20;

/// The result of a run.
pub(super) fn verdict(case: &Case, run: &Run) -> String {
    let verdict = match run.violations.len() {
        0 => "no rule was violated".to_owned(),
        number => counted(number, "violation"),
    };
    let mut text = format!(
        "{}: {verdict}; {} steps in {:.6} s simulated, trace {:016x}\n",
        case.title,
        count(run.steps),
        run.lasted.as_secs_f64(),
        run.trace.hash(),
    );
    if !run.violations.is_empty() {
        text += &violations(&run.violations);
        text += &again(&case.command);
    }
    text
}

/// The files that were made from a run: the saved plan, the shrunk plan and the picture.
pub(super) fn made_of(outcome: &Outcome) -> String {
    let mut text = String::new();
    if let Some(path) = &outcome.saved {
        let _written = writeln!(text, "saved the plan of {} to {}", outcome.case.title, path.display());
    }
    if let Some(smaller) = &outcome.smaller {
        text += &shrunk(&outcome.case.title, smaller);
    }
    if let Some(path) = &outcome.drawn {
        let _written = writeln!(text, "saved a diagram of the run to {}", path.display());
    }
    text
}

fn shrunk(title: &str, smaller: &Smaller) -> String {
    let Smaller { case, path, text, attempts, exhausted } = smaller;
    let more = if *exhausted { "; with more --shrink-attempts it may become smaller" } else { "" };
    format!(
        "{title} shrunk to {} and {}, {} tried{more}; in {}:\n{text}{}",
        counted(case.plan.faults.len(), "fault"),
        counted(case.plan.operations.len(), "operation"),
        counted(usize::try_from(*attempts).unwrap_or(usize::MAX), "plan"),
        path.display(),
        again(&case.command),
    )
}

fn again(command: &str) -> String {
    format!("  again: {command}\n")
}

fn violations(violations: &[Violation]) -> String {
    let mut text: String = violations.iter().take(TOLD).map(violation).collect();
    if violations.len() > TOLD {
        let _written = writeln!(text, "  … and {} more", violations.len() - TOLD);
    }
    text
}

/// For an assertion, time and node are unknown, and a violated story is about the whole run. So neither is printed with
/// them.
fn violation(violation: &Violation) -> String {
    let Violation { at, checker, node, text } = violation;
    if [assertion::CHECKER, scenario::CHECKER].contains(checker) {
        return format!("  !! {checker}: {text}\n");
    }
    let at = Duration::from_nanos(at.as_nanos()).as_secs_f64();
    format!("  !! {checker}: at {at:.6} on {node}: {text}\n")
}

/// The result of a swarm.
pub(super) fn swarm(swarm: &Swarm, found: &Report, missed: &[&str]) -> String {
    let mut text = String::new();
    for failure in found.failures.iter().take(TOLD) {
        let _written = write!(
            text,
            "seed {}: {}\n{}{}",
            failure.seed,
            counted(failure.violations.len(), "violation"),
            violations(&failure.violations),
            again(&case::seed_command(failure.seed)),
        );
    }
    for (checker, tally) in &found.checkers {
        let _written = writeln!(text, "{checker}: {} failed, first with seed {}", runs(tally.runs), tally.first_seed);
    }
    if !missed.is_empty() {
        text += &missed_points(found.totals.runs, missed);
    }
    let exemptions = found.coverage.rows().filter(|row| row.is_exemption());
    let exemptions: Vec<_> = exemptions.map(|row| format!("{} {}", row.name, count(row.hits))).collect();
    let _written = writeln!(text, "exemptions for recoveries: {}", exemptions.join(", "));
    text + &totals(swarm, found)
}

fn totals(swarm: &Swarm, found: &Report) -> String {
    let totals = &found.totals;
    let verdict = match totals.failed_runs {
        0 => "no rule was violated".to_owned(),
        failed => format!("{} failed", runs(failed)),
    };
    format!(
        "{} from seed {} on: {verdict}; {} steps in {} simulated\n{} on {}: {} runs/s, {} steps/s, {} times real time\n",
        runs(totals.runs),
        swarm.first_seed,
        count(totals.steps),
        duration(totals.simulated),
        duration(totals.wall),
        counted(swarm.threads.get(), "thread"),
        count(rate(totals.runs, totals.wall)),
        count(rate(totals.steps, totals.wall)),
        count(speed(totals.simulated, totals.wall)),
    )
}

fn missed_points(number: u64, missed: &[&str]) -> String {
    format!(
        "never reached in {}: {}. Change the plans that seeds create so that they cover this, or fix the bug that \
         prevents it.\n",
        runs(number),
        missed.join("; "),
    )
}

/// The remark that a run takes long.
pub(super) fn slow(seed: u64, since: Duration) -> String {
    format!(
        "seed {seed} has been running for {}: if it never ends, run it alone: {}",
        duration(since),
        case::seed_command(seed)
    )
}

/// The result of all scenarios.
pub(super) fn scenarios(ran: usize, failed: usize) -> String {
    let verdict = if failed == 0 { "no rule was violated".to_owned() } else { format!("{failed} failed") };
    format!("{}: {verdict}\n", counted(ran, "scenario"))
}

fn runs(number: u64) -> String {
    counted(usize::try_from(number).unwrap_or(usize::MAX), "run")
}
