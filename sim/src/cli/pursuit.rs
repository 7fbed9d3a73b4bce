//! What happens with a run after it has ended: its plan is saved, shrunk and drawn.

use std::path::{Path, PathBuf};

use lode_sim::assertion::guarded;
use lode_sim::base::trace::Keep;
use lode_sim::history::Violation;
use lode_sim::plan::Plan;
use lode_sim::run::Run;
use lode_sim::scenario;
use lode_sim::shrink::{self, Shrunk};

use super::args::WishArgs;
use super::case::{self, Case};
use super::failure::{Exit, Failure};
use super::output::Output;
use super::progress::ShrinkBar;
use super::seam::Simulator;

/// A run, and the files that were made from it.
#[derive(Debug)]
pub(super) struct Outcome {
    /// The plan that was run.
    pub(super) case: Case,
    /// The result of the run.
    pub(super) run: Run,
    /// The smallest plan that still fails, if the search for one was requested and succeeded.
    pub(super) smaller: Option<Smaller>,
    /// The file with the saved plan.
    pub(super) saved: Option<PathBuf>,
    /// The file with the picture.
    pub(super) drawn: Option<PathBuf>,
    /// The error, if one of the requested actions failed. The result of the run is reported anyway.
    pub(super) trouble: Option<Failure>,
}

/// A smaller plan that still fails.
#[derive(Debug)]
pub(super) struct Smaller {
    /// The plan, with the command that runs it.
    pub(super) case: Case,
    /// The file that it was written to.
    pub(super) path: PathBuf,
    /// The text of that file.
    pub(super) text: String,
    /// Number of plans that were tried.
    pub(super) attempts: u32,
    /// Whether the search ran out of attempts, so that more of them might give an even smaller plan.
    pub(super) exhausted: bool,
}

impl Outcome {
    /// The result of a run, before any further actions.
    pub(super) const fn new(case: Case, run: Run) -> Self {
        Self { case, run, smaller: None, saved: None, drawn: None, trouble: None }
    }

    /// The exit status. Everything but the error has been printed by now, and the JSON summary already contains the
    /// error too.
    pub(super) fn exit(&self, output: &mut Output<'_>) -> Exit {
        match &self.trouble {
            Some(trouble) => {
                if !output.is_json() {
                    output.failure(trouble);
                }
                trouble.exit()
            }
            None => Exit::from_violated(!self.run.violations.is_empty()),
        }
    }
}

/// Runs the plan and keeps all records. The run of a scenario is also checked against its story.
pub(super) fn run_of(simulator: &Simulator, case: &Case) -> Run {
    guarded(Keep::Records, || {
        let mut run = (simulator.run)(&case.plan, Keep::Records);
        if let Some(scenario) = &case.scenario {
            scenario.judge(&mut run);
        }
        run
    })
}

/// Saves the plan if requested, and returns the path.
pub(super) fn save(case: &Case, wishes: &WishArgs) -> Result<Option<PathBuf>, Failure> {
    if let Some(path) = &wishes.save {
        case::write(path, &case::plan_text(&case.plan)?)?;
    }
    Ok(wishes.save.clone())
}

/// Carries out the remaining actions that the user asked for.
pub(super) fn pursue(
    mut outcome: Outcome,
    simulator: &Simulator,
    wishes: &WishArgs,
    output: &mut Output<'_>,
) -> Outcome {
    outcome.trouble = make(&mut outcome, simulator, wishes, output).err();
    outcome
}

fn make(
    outcome: &mut Outcome,
    simulator: &Simulator,
    wishes: &WishArgs,
    output: &mut Output<'_>,
) -> Result<(), Failure> {
    if outcome.saved.is_none() {
        outcome.saved = save(&outcome.case, wishes)?;
    }
    if let Some(path) = &wishes.shrink
        && let Some(violation) = outcome.run.violations.first()
    {
        outcome.smaller = smaller(&outcome.case, violation, path.as_deref(), simulator, wishes, output)?;
    }
    if let Some(path) = &wishes.html {
        case::write(path, &picture(outcome, simulator))?;
        outcome.drawn = Some(path.clone());
    }
    Ok(())
}

fn smaller(
    case: &Case,
    violation: &Violation,
    path: Option<&Path>,
    simulator: &Simulator,
    wishes: &WishArgs,
    output: &mut Output<'_>,
) -> Result<Option<Smaller>, Failure> {
    if violation.checker == scenario::CHECKER {
        let title = &case.title;
        output.remark(&format!(
            "{title}: the expectations of a scenario hold only for its whole plan, so it was not shrunk"
        ));
        return Ok(None);
    }
    let run = |plan: &Plan| (simulator.run)(plan, Keep::Nothing);
    let mut fails_like = shrink::fails_like(violation, &run);
    let mut fails = |plan: &Plan| (simulator.validate)(plan).is_ok() && fails_like(plan);
    let bar = ShrinkBar::new(output.shows_progress(), wishes.shrink_attempts);
    let found = shrink::shrink(&case.plan, wishes.shrink_attempts, &mut fails, &mut |progress| bar.show(progress));
    drop(bar);
    match found {
        Ok(shrunk) => written(case, shrunk, path).map(Some),
        Err(error) => {
            output.remark(&format!("{}: {error}; the same plan gives different runs", case.title));
            Ok(None)
        }
    }
}

fn written(case: &Case, shrunk: Shrunk, path: Option<&Path>) -> Result<Smaller, Failure> {
    let path = path.map_or_else(|| PathBuf::from(format!("{}.shrunk.json", case.stem)), Path::to_owned);
    let text = case::plan_text(&shrunk.plan)?;
    case::write(&path, &text)?;
    let Shrunk { plan, attempts, exhausted } = shrunk;
    Ok(Smaller { case: case::in_file(&path, plan), path, text, attempts, exhausted })
}

/// Draws the shrunk plan if there is one, because it is much easier to read.
fn picture(outcome: &Outcome, simulator: &Simulator) -> String {
    let draw =
        |title: &str, plan: &Plan, run: &Run| (simulator.html)(title, plan, run.trace.records(), &run.violations);
    match &outcome.smaller {
        Some(smaller) => {
            let title = format!("{}, shrunk", outcome.case.title);
            draw(&title, &smaller.case.plan, &run_of(simulator, &smaller.case))
        }
        None => draw(&outcome.case.title, &outcome.case.plan, &outcome.run),
    }
}
