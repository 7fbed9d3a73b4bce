//! Waits for a condition, with a time limit and a description for the error message.

use std::time::{Duration, Instant};

/// The time limit for what takes a moment, or a few heartbeats. It only ends a test that hangs, so a busy machine does not
/// reach it. A limit that is about speed belongs to the benchmarks in `alone`.
pub const LIMIT: Duration = Duration::from_secs(90);

/// The time limit for a clean-up that must happen at once. After 30 s, a timeout of the server would do it, too.
pub const BEFORE_TIMEOUTS: Duration = Duration::from_secs(25);

/// The shortest and the longest pause between two looks. A look may start a program, so a long wait makes fewer.
const PAUSE: (Duration, Duration) = (Duration::from_millis(20), Duration::from_millis(250));

/// Calls `look` until it returns a value, and returns that value.
///
/// # Panics
/// If there is no value within `limit`. The message contains `what`, a description of the condition.
pub fn until<T>(limit: Duration, what: &str, mut look: impl FnMut() -> Option<T>) -> T {
    let started = Instant::now();
    loop {
        if let Some(found) = look() {
            return found;
        }
        assert!(started.elapsed() < limit, "waited {limit:?} in vain: {what}");
        std::thread::sleep((started.elapsed() / 20).clamp(PAUSE.0, PAUSE.1));
    }
}

/// Calls `look` until it returns true.
///
/// # Panics
/// If it does not within `limit`. The message contains `what`, a description of the condition.
pub fn until_true(limit: Duration, what: &str, mut look: impl FnMut() -> bool) {
    until(limit, what, || look().then_some(()));
}
