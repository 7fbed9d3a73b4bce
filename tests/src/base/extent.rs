//! How much work a scenario does: by default just enough to notice a mistake, and much more with `tests/run --all`.

/// How often to repeat something: the number in the environment variable `setting` if it is set, else `all` in a full
/// run (`LODE_TEST_ALL=1`), else `some`.
///
/// # Panics
/// If the variable is not a number.
#[must_use]
pub fn rounds(setting: &str, some: u64, all: u64) -> u64 {
    match std::env::var(setting) {
        Ok(text) => text.parse().unwrap_or_else(|_| panic!("{setting} is to be a number, and is {text:?}")),
        Err(_) => some_or_all(some, all),
    }
}

/// Returns `all` in a full run (`LODE_TEST_ALL=1`), else `some`.
#[must_use]
pub fn some_or_all<T>(some: T, all: T) -> T {
    if std::env::var_os("LODE_TEST_ALL").is_some_and(|value| value == "1") { all } else { some }
}
