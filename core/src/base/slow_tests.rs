//! The number of cases of property tests that are slow in a debug build.

use proptest::test_runner::Config;

/// Runs `all` cases under `tests/run --all`, which sets `LODE_TEST_ALL=1`, and otherwise an eighth of them. Each run draws
/// new cases, so short runs add up.
pub(crate) fn slow_cases(all: u32) -> Config {
    let runs_all = std::env::var_os("LODE_TEST_ALL").is_some_and(|value| value == "1");
    Config::with_cases(if runs_all { all } else { all.div_ceil(8) })
}
