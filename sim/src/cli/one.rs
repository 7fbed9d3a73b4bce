//! Runs one plan and prints its trace.

use lode_sim::base::trace::{LEGEND, Trace};

use super::args::WishArgs;
use super::case::Case;
use super::failure::{Exit, Failure};
use super::output::Output;
use super::pursuit::{self, Outcome};
use super::report;
use super::seam::Simulator;
use super::summary::RunSummary;

/// Runs the plan once.
pub(super) fn run(
    case: Case,
    simulator: &Simulator,
    wishes: &WishArgs,
    output: &mut Output<'_>,
) -> Result<Exit, Failure> {
    // Save the plan before the run, because the run may never end.
    let saved = pursuit::save(&case, wishes)?;
    let run = pursuit::run_of(simulator, &case);
    if output.is_talkative() {
        print_trace(&run.trace, output)?;
    }
    if !output.is_json() {
        // Print this now, because the next step may take long.
        output.print(&report::verdict(&case, &run))?;
        output.flush()?;
    }
    let outcome = pursuit::pursue(Outcome { saved, ..Outcome::new(case, run) }, simulator, wishes, output);
    if output.is_json() {
        output.print_json(&RunSummary::new(&outcome))?;
    } else {
        output.print(&report::made_of(&outcome))?;
    }
    Ok(outcome.exit(output))
}

fn print_trace(trace: &Trace, output: &mut Output<'_>) -> Result<(), Failure> {
    output.print(LEGEND)?;
    for record in trace.records() {
        output.print(&format!("{record}\n"))?;
    }
    output.print("\n")?;
    output.flush()
}
