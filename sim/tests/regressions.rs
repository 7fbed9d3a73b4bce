//! Replays the plans in `regressions/`, each of which stands for a bug that was fixed. `regressions/README.md` says how to add
//! one.
#![allow(clippy::unwrap_used, clippy::panic, reason = "a test fails by panicking")]

mod parallel;

use std::fs;
use std::path::{Path, PathBuf};

use lode_sim::base::trace::Keep;
use lode_sim::plan::Plan;
use lode_sim::plan::validate::validate;
use lode_sim::run::run;
use serde_json::Value;

use self::parallel::assert_all_hold;

#[test]
fn plans_that_once_failed_pass() {
    let files = plan_files();
    let plans: Vec<Plan> = files.iter().map(|file| read_plan(file)).collect();
    assert!(!plans.is_empty());

    let position = |number: u64| usize::try_from(number).unwrap();
    let arguments = |number| format!("--replay {}", files[position(number)].display());
    assert_all_hold(plans.len() as u64, arguments, |number| run(&plans[position(number)], Keep::Nothing));
}

/// Everything in the directory but its README, so that a misnamed plan fails instead of being skipped.
fn plan_files() -> Vec<PathBuf> {
    let directory = Path::new(env!("CARGO_MANIFEST_DIR")).join("tests/regressions");
    let paths = fs::read_dir(directory).unwrap().map(|entry| entry.unwrap().path());
    let mut files: Vec<PathBuf> = paths.filter(|path| !path.ends_with("README.md")).collect();
    files.sort();
    files
}

fn read_plan(file: &Path) -> Plan {
    let name = file.display();
    let text = fs::read_to_string(file).unwrap_or_else(|error| panic!("cannot read {name}: {error}"));
    let plan: Plan = serde_json::from_str(&text).unwrap_or_else(|error| panic!("{name} is not a plan: {error}"));
    assert_eq!(validate(&plan), Ok(()), "{name}");

    // The parser ignores unknown fields, so renaming an optional field would change the plan without an error.
    let stored: Value = serde_json::from_str(&text).unwrap();
    let understood = serde_json::to_value(&plan).unwrap();
    assert!(
        stored == understood,
        "{name} changes when it is read: compare it with what `lode-sim --replay` and `--save` write"
    );
    plan
}
