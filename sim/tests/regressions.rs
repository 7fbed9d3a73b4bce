//! Checks that the plans in `regressions/` still mean what they say. `tests/run simulator` replays them, because that takes
//! minutes in a debug build.
#![allow(clippy::unwrap_used, clippy::panic, reason = "a test fails by panicking")]

use std::fs;
use std::path::{Path, PathBuf};

use lode_sim::plan::Plan;
use lode_sim::plan::validate::validate;
use serde_json::Value;

#[test]
fn each_regression_is_a_valid_plan() {
    let files = plan_files();
    assert!(!files.is_empty());
    for file in files {
        assert_is_valid_plan(&file);
    }
}

/// Everything in the directory but its README, so that a misnamed plan fails instead of being skipped.
fn plan_files() -> Vec<PathBuf> {
    let directory = Path::new(env!("CARGO_MANIFEST_DIR")).join("tests/regressions");
    let paths = fs::read_dir(directory).unwrap().map(|entry| entry.unwrap().path());
    let mut files: Vec<PathBuf> = paths.filter(|path| !path.ends_with("README.md")).collect();
    files.sort();
    files
}

fn assert_is_valid_plan(file: &Path) {
    let name = file.display();
    assert!(file.extension().is_some_and(|extension| extension == "json"), "{name} must end with .json");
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
}
