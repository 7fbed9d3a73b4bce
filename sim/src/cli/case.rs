//! A plan to run, with its title and the command that runs it again.

use std::fs;
use std::path::Path;

use lode_sim::plan::Plan;
use lode_sim::scenario::Scenario;
use serde::Serialize;

use super::failure::Failure;
use super::scenarios;
use super::seam::Simulator;

/// A plan to run.
#[derive(Debug, Clone)]
pub(super) struct Case {
    pub(super) title: String,
    pub(super) plan: Plan,
    /// The command that runs it again.
    pub(super) command: String,
    /// The name for files about it, without an extension.
    pub(super) stem: String,
    /// The scenario that the plan belongs to, if any.
    pub(super) scenario: Option<Scenario>,
}

/// The plan that is drawn from a seed.
pub(super) fn of_seed(simulator: &Simulator, seed: u64) -> Result<Case, Failure> {
    checked(simulator, drawn(simulator, seed))
}

/// The plan of a seed that has already been run, so it does not have to be checked again.
pub(super) fn drawn(simulator: &Simulator, seed: u64) -> Case {
    Case {
        title: format!("seed {seed}"),
        plan: simulator.drawn(seed),
        command: seed_command(seed),
        stem: format!("seed-{seed}"),
        scenario: None,
    }
}

/// The plan of the scenario of this name.
pub(super) fn of_scenario(simulator: &Simulator, name: &str, seed: Option<u64>) -> Result<Case, Failure> {
    build(simulator, &scenarios::find(simulator, name)?, seed)
}

/// The plan of the scenario, with another seed if one is given.
pub(super) fn build(simulator: &Simulator, scenario: &Scenario, seed: Option<u64>) -> Result<Case, Failure> {
    let mut case = Case {
        title: format!("scenario {}", scenario.name),
        plan: simulator.demanding((scenario.plan)()),
        command: command("--scenario", scenario.name),
        stem: scenario.name.to_owned(),
        scenario: Some(*scenario),
    };
    if let Some(seed) = seed {
        case.plan.seed = seed;
        case.command = format!("{} --seed {seed}", case.command);
    }
    checked(simulator, case)
}

/// The plan in a file.
pub(super) fn of_file(simulator: &Simulator, path: &Path) -> Result<Case, Failure> {
    let plan = read_plan(path)?;
    checked(simulator, in_file(path, plan))
}

/// A plan that was read from a file.
pub(super) fn in_file(path: &Path, plan: Plan) -> Case {
    let stem = path.file_stem().map_or_else(|| "plan".into(), |stem| stem.to_string_lossy());
    Case {
        title: path.display().to_string(),
        plan,
        command: command("--replay", &path.to_string_lossy()),
        stem: stem.into_owned(),
        scenario: None,
    }
}

fn checked(simulator: &Simulator, case: Case) -> Result<Case, Failure> {
    match (simulator.validate)(&case.plan) {
        Ok(()) => Ok(case),
        Err(reason) => Err(Failure::BadPlan { title: case.title, reason }),
    }
}

/// The command that runs the plan of a seed.
pub(super) fn seed_command(seed: u64) -> String {
    command("--seed", &seed.to_string())
}

fn command(flag: &str, value: &str) -> String {
    format!("cargo run --release -p lode-sim -- {flag} {}", quoted(value))
}

/// Quotes a word for the shell.
fn quoted(word: &str) -> String {
    let plain = |letter: char| letter.is_alphanumeric() || "-_./,:=+@%".contains(letter);
    if !word.is_empty() && word.chars().all(plain) {
        word.to_owned()
    } else {
        format!("'{}'", word.replace('\'', r"'\''"))
    }
}

/// Reads a plan from a file.
pub(super) fn read_plan(path: &Path) -> Result<Plan, Failure> {
    let text =
        fs::read_to_string(path).map_err(|error| Failure::File { action: "read", path: path.to_owned(), error })?;
    serde_json::from_str(&text).map_err(|error| Failure::NoPlan { path: path.to_owned(), error })
}

/// Writes a file that the user asked for.
pub(super) fn write(path: &Path, text: &str) -> Result<(), Failure> {
    fs::write(path, text).map_err(|error| Failure::File { action: "write", path: path.to_owned(), error })
}

/// The plan as JSON with one entry per line, so that people can read entries and delete them one by one.
pub(super) fn plan_text(plan: &Plan) -> Result<String, Failure> {
    // We name all fields here, so that the compiler reports a new one that is missing.
    let Plan { seed, cluster, pace, operations, faults, demands, calm_at_us } = plan;
    let (cluster, pace, demands) = (line(cluster)?, line(pace)?, line(demands)?);
    let (operations, faults) = (lines(operations)?, lines(faults)?);
    Ok(format!(
        "{{\n  \"seed\": {seed},\n  \"cluster\": {cluster},\n  \"pace\": {pace},\n  \"operations\": {operations},\n  \
         \"faults\": {faults},\n  \"demands\": {demands},\n  \"calm_at_us\": {calm_at_us}\n}}\n"
    ))
}

fn lines<T: Serialize>(entries: &[T]) -> Result<String, Failure> {
    let lines: Vec<String> = entries.iter().map(line).collect::<Result<_, _>>()?;
    Ok(if lines.is_empty() { "[]".to_owned() } else { format!("[\n    {}\n  ]", lines.join(",\n    ")) })
}

fn line<T: Serialize>(value: &T) -> Result<String, Failure> {
    serde_json::to_string(value).map_err(Failure::Json)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_shell_takes_it_for_one_word() {
        assert_eq!(quoted("plans/seed-42.json"), "plans/seed-42.json");
        assert_eq!(quoted("my plan's.json"), r"'my plan'\''s.json'");
        assert_eq!(quoted(""), "''");
    }
}
