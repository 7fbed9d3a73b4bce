//! Turns panics into violations. The state machines of `lode-core` contain assertions, in release builds too. A run
//! that ends in such an assertion counts as a failed run like any other: it is counted, replayed and shrunk.
//!
//! This floor may use those up to `check`.

use std::cell::{Cell, RefCell};
use std::panic::{self, AssertUnwindSafe, PanicHookInfo};
use std::sync::Once;

use lode_core::base::time::Instant;

use crate::base::coverage::Coverage;
use crate::base::node::Node;
use crate::base::trace::{Keep, Trace};
use crate::history::outcome::{Run, Traffic};
use crate::history::{History, Violation};

/// The checker name for violations that are panics.
pub const CHECKER: &str = "assertion";

/// A panic that was caught.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
#[error("{message}{BEFORE_PLACE}{place}")]
pub struct Assertion {
    /// The panic message.
    pub message: String,
    /// File, line and column of the panic.
    pub place: String,
}

/// The separator between message and place in the text of a violation. See [`alike`].
const BEFORE_PLACE: &str = ", at ";

/// Returns the run. If the run panics, returns a run that contains only this violation, because the trace is lost.
pub fn guarded(keep: Keep, run: impl FnOnce() -> Run) -> Run {
    caught(run).unwrap_or_else(|assertion| Run {
        violations: vec![assertion.violation(Instant::START, Node::Broker)],
        trace: Trace::new(keep),
        history: History::default(),
        coverage: Coverage::default(),
        steps: 0,
        lasted: std::time::Duration::ZERO,
        traffic: Traffic::default(),
    })
}

/// Runs `work` and returns its result. If it panics, returns the panic and prints nothing.
///
/// # Errors
/// If it panics.
pub fn caught<T>(work: impl FnOnce() -> T) -> Result<T, Assertion> {
    install_hook();
    let before = CATCHING.replace(true);
    // This is unwind-safe: nothing can observe half-finished state, because it is dropped together with the work.
    let outcome = panic::catch_unwind(AssertUnwindSafe(work));
    CATCHING.set(before);
    outcome.map_err(|_payload| LAST.take().unwrap_or_else(Assertion::unknown))
}

impl Assertion {
    /// Converts the panic to a violation at this time on this node.
    #[must_use]
    pub fn violation(&self, at: Instant, node: Node) -> Violation {
        Violation { at, checker: CHECKER, node, text: self.to_string() }
    }

    fn from_panic(info: &PanicHookInfo<'_>) -> Self {
        let message = info.payload_as_str().unwrap_or("a panic without a message").to_owned();
        let place = info.location().map_or_else(|| UNKNOWN_PLACE.to_owned(), ToString::to_string);
        Self { message, place }
    }

    // A panic that is resumed does not call the hook.
    fn unknown() -> Self {
        Self { message: "a panic that was passed on".to_owned(), place: UNKNOWN_PLACE.to_owned() }
    }
}

const UNKNOWN_PLACE: &str = "an unknown place";

/// Whether two violations are the same failure: they come from the same checker, and if they are assertions, from the
/// same place.
#[must_use]
pub fn alike(one: &Violation, other: &Violation) -> bool {
    one.checker == other.checker && (one.checker != CHECKER || place(one) == place(other))
}

fn place(violation: &Violation) -> &str {
    violation.text.rsplit_once(BEFORE_PLACE).map_or(violation.text.as_str(), |(_, place)| place)
}

thread_local! {
    static CATCHING: Cell<bool> = const { Cell::new(false) };
    static LAST: RefCell<Option<Assertion>> = const { RefCell::new(None) };
}

/// The hook is global to the process. On threads that catch nothing, it calls the previous hook.
fn install_hook() {
    static INSTALLED: Once = Once::new();
    INSTALLED.call_once(|| {
        let otherwise = panic::take_hook();
        panic::set_hook(Box::new(move |info| {
            if CATCHING.get() {
                LAST.set(Some(Assertion::from_panic(info)));
            } else {
                otherwise(info);
            }
        }));
    });
}

#[cfg(test)]
mod tests {
    use super::*;

    fn failing(number: u32) -> Assertion {
        caught(|| assert_eq!(number, 1, "it is {number}")).unwrap_err()
    }

    #[test]
    fn a_panic_is_told_with_message_and_place() {
        assert_eq!(caught(|| 5), Ok(5));
        let told = failing(7);
        assert!(told.message.contains("it is 7"), "{told}");
        assert!(told.place.contains("assertion.rs:"), "{told}");
    }

    #[test]
    fn threads_catch_each_their_own() {
        let threads: Vec<_> = (2..10).map(|number| std::thread::spawn(move || failing(number).message)).collect();
        for (number, thread) in (2..10).zip(threads) {
            assert!(thread.join().unwrap().contains(&format!("it is {number}")));
        }
    }

    #[test]
    fn panics_are_caught_one_inside_the_other() {
        let outer = caught(|| {
            let inner = failing(3);
            panic!("around {}", inner.message.len());
        });
        assert!(outer.unwrap_err().message.starts_with("around "));
    }

    #[test]
    fn a_run_that_panics_is_a_violation() {
        let run = guarded(Keep::Nothing, || panic!("no live member, at all"));
        let [violation] = run.violations.as_slice() else { panic!("one violation") };
        assert_eq!(violation.checker, CHECKER);
        assert!(violation.text.starts_with("no live member, at all, at "), "{}", violation.text);
    }

    #[test]
    fn assertions_are_alike_in_the_same_place_only() {
        let of = |assertion: Assertion| assertion.violation(Instant::START, Node::Api(1));
        let elsewhere = caught(|| panic!("it is 7")).unwrap_err();
        assert!(alike(&of(failing(7)), &of(failing(8))));
        assert!(!alike(&of(failing(7)), &of(elsewhere)));
        let other = |text: &str, checker| Violation { checker, text: text.into(), ..of(failing(7)) };
        assert!(alike(&other("a", "exact-bytes"), &other("b", "exact-bytes")));
        assert!(!alike(&other("a", "exact-bytes"), &other("a", "liveness")));
    }
}
