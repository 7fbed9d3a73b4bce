//! How much work a test does. The simulator is slow in a debug build, and `cargo test` must stay short.

/// Returns `all` under `tests/run --all`, which sets `LODE_TEST_ALL=1`, and otherwise `some`.
pub(crate) fn some_or_all<T>(some: T, all: T) -> T {
    if std::env::var_os("LODE_TEST_ALL").is_some_and(|value| value == "1") { all } else { some }
}
