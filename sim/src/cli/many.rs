//! Runs a swarm and reports what it has found.

use std::time::Duration;

use lode_sim::base::coverage::{Coverage, Row};
use lode_sim::base::trace::Keep;
use lode_sim::draw::LASTING_SEEDS;
use lode_sim::run::Run;
use lode_sim::swarm::{Progress, Report, Swarm};

use super::args::WishArgs;
use super::failure::{Exit, Failure};
use super::output::Output;
use super::progress::SwarmBar;
use super::pursuit::{self, Outcome};
use super::seam::Simulator;
use super::summary::SwarmSummary;
use super::{case, report};

/// With at least this many runs, each coverage point must have been hit.
const RUNS_THAT_HIT_ALL: u64 = 10_000;

/// A single run that takes longer than this is reported as slow, because it may never end.
const SLOW: Duration = Duration::from_secs(30);

/// Runs the seeds. The actions that the user asked for (such as shrinking) are applied to the first failure.
pub(super) fn run(
    swarm: &Swarm,
    simulator: &Simulator,
    wishes: &WishArgs,
    output: &mut Output<'_>,
) -> Result<Exit, Failure> {
    let found = run_seeds(swarm, simulator, output);
    // Plans with permanent faults have neither S3 clients nor nodes of the seed.
    let missed = if LASTING_SEEDS.contains(&swarm.first_seed) { Vec::new() } else { missed(&found) };
    if output.is_talkative() {
        output.print(&format!("{}\n", found.coverage))?;
    }
    if !output.is_json() {
        // Print this now, because the next step may take long.
        output.print(&report::swarm(swarm, &found, &missed))?;
        output.flush()?;
    }
    let first = pursue_first(&found, simulator, wishes, output);
    if output.is_json() {
        output.print_json(&SwarmSummary::new(swarm, &found, &missed, first.as_ref()))?;
    } else if let Some(first) = &first {
        output.print(&report::made_of(first))?;
    }
    let exit = Exit::from_violated(found.totals.failed_runs > 0 || !missed.is_empty());
    Ok(first.filter(|first| first.trouble.is_some()).map_or(exit, |first| first.exit(output)))
}

fn run_seeds(swarm: &Swarm, simulator: &Simulator, output: &mut Output<'_>) -> Report {
    let bar = SwarmBar::new(output.shows_progress(), swarm.runs);
    let run = |seed: u64| -> Run { (simulator.run)(&simulator.drawn(seed), Keep::Nothing) };
    let mut told_slow = None;
    swarm.run(&run, &mut |progress: &Progress| {
        bar.show(progress);
        if let Some((seed, since)) = progress.longest
            && since >= SLOW
            && told_slow != Some(seed)
        {
            told_slow = Some(seed);
            bar.suspend(|| output.remark(&report::slow(seed, since)));
        }
    })
}

fn pursue_first(found: &Report, simulator: &Simulator, wishes: &WishArgs, output: &mut Output<'_>) -> Option<Outcome> {
    let failure = found.failures.first().filter(|_| wishes.any())?;
    let case = case::drawn(simulator, failure.seed);
    let run = pursuit::run_of(simulator, &case);
    if run.violations != failure.violations {
        output.remark(&format!("{} gave a different run when it was repeated", case.title));
    }
    Some(pursuit::pursue(Outcome::new(case, run), simulator, wishes, output))
}

/// The coverage points that should have been hit but were not. Nothing is expected of a swarm with few runs or one that
/// ended early.
fn missed(found: &Report) -> Vec<&'static str> {
    let Report { totals, coverage, .. } = found;
    if totals.runs >= RUNS_THAT_HIT_ALL { names(coverage) } else { Vec::new() }
}

fn names(coverage: &Coverage) -> Vec<&'static str> {
    coverage.rows().filter(Row::is_missed).map(|row| row.name).collect()
}
