//! Properties of the retries, for any sequence of failures.

use alloc::vec::Vec;

use proptest::collection::vec;
use proptest::prelude::*;
use proptest::sample::select;

use super::*;

const EFFECTS: &[Effect] = &[Effect::Reads, Effect::Compares, Effect::Repeatable, Effect::WritesOnce];

/// One failed attempt.
#[derive(Debug, Clone)]
struct Failure {
    error: DbError,
    sent_as: SentAs,
    duration: Duration,
}

/// A failed attempt, and what was decided after it.
#[derive(Debug)]
struct Step {
    error: DbError,
    elapsed: Duration,
    next: Next,
}

impl Step {
    fn is_unanswered(&self) -> bool {
        matches!(self.error, DbError::Unanswered(_))
    }

    fn is_retried(&self) -> bool {
        !matches!(self.next, Next::GiveUp(_))
    }
}

fn failures() -> impl Strategy<Value = Vec<Failure>> {
    let errors =
        [DbError::Overtaken, DbError::Lost, DbError::Unreachable, DbError::Refused, DbError::Full, DbError::Unanswered];
    let errors = Vec::from(errors.map(|error| error(String::from("why"))));
    let failure = (select(errors), select(Vec::from([SentAs::Alone, SentAs::Group])), 0..2000_u64)
        .prop_map(|(error, sent_as, millis)| Failure { error, sent_as, duration: Duration::from_millis(millis) });
    vec(failure, 1..12)
}

/// Lets the attempts fail in these ways until the request is given up.
fn run(attempts: &mut Attempts, failures: Vec<Failure>) -> Vec<Step> {
    let mut steps = Vec::new();
    let mut elapsed = Duration::ZERO;
    for Failure { error, sent_as, duration } in failures {
        elapsed += duration;
        let next = attempts.failed(error.clone(), sent_as, elapsed);
        steps.push(Step { error, elapsed, next });
        if !steps.iter().all(Step::is_retried) {
            break;
        }
    }
    steps
}

proptest! {
    #[test]
    fn a_write_that_may_have_been_done_is_not_repeated_unless_it_is_repeatable(failures in failures()) {
        for step in run(&mut Attempts::new(Effect::WritesOnce), failures) {
            prop_assert!(!(step.is_unanswered() && step.is_retried()));
        }
    }

    #[test]
    fn the_outcome_is_unknown_exactly_if_an_attempt_was_unanswered(effect in select(EFFECTS), failures in failures()) {
        let mut attempts = Attempts::new(effect);
        let steps = run(&mut attempts, failures);
        let is_unknown = match &steps.last().unwrap().next {
            Next::GiveUp(failure) => matches!(failure, CatalogFailure::Unknown { .. }),
            Next::RetryAtOnce | Next::RetryAfterPause => attempts.unknown_outcome().is_some(),
        };
        prop_assert_eq!(is_unknown, steps.iter().any(Step::is_unanswered));
    }

    #[test]
    fn nothing_is_retried_after_the_time_limit(effect in select(EFFECTS), failures in failures()) {
        for step in run(&mut Attempts::new(effect), failures) {
            prop_assert!(step.elapsed < REQUEST_LIMIT || !step.is_retried());
        }
    }

    #[test]
    fn a_repeatable_write_uses_all_its_time_to_learn_its_outcome(failures in failures()) {
        let steps = run(&mut Attempts::new(Effect::Repeatable), failures);
        for step in steps.iter().skip_while(|step| !step.is_unanswered()) {
            prop_assert!(step.is_retried() || step.elapsed >= REQUEST_LIMIT);
        }
    }

    #[test]
    fn a_repeated_write_waits_for_the_standbys_however_fast_it_is(failures in failures()) {
        let mut attempts = Attempts::new(Effect::Repeatable);
        let steps = run(&mut attempts, failures);
        if steps.iter().all(Step::is_retried) {
            let waits = attempts.confirmation(Duration::ZERO) == Some(Confirmation::Replicated);
            prop_assert_eq!(waits, steps.iter().any(Step::is_unanswered));
        }
    }
}

#[test]
fn a_request_fails_for_its_own_refusal_but_not_for_that_of_its_group() {
    for error in [DbError::Refused, DbError::Full].map(|error| error(String::from("why"))) {
        let mut attempts = Attempts::new(Effect::WritesOnce);
        assert_eq!(attempts.failed(error.clone(), SentAs::Group, Duration::ZERO), Next::RetryAfterPause);
        let next = attempts.failed(error.clone(), SentAs::Alone, Duration::ZERO);
        assert_eq!(next, Next::GiveUp(error.into_failure()));
    }
}

#[test]
fn retries_without_a_pause_end_even_if_no_time_passes() {
    let mut attempts = Attempts::new(Effect::WritesOnce);
    let mut overtake = || attempts.failed(DbError::Overtaken(String::new()), SentAs::Alone, Duration::ZERO);
    for _ in 1..OVERTAKEN_LIMIT {
        assert_eq!(overtake(), Next::RetryAtOnce);
    }
    assert_eq!(overtake(), Next::GiveUp(CatalogFailure::Unavailable { reason: String::new() }));
}

#[test]
fn only_a_slow_first_attempt_costs_another_statement() {
    for &effect in EFFECTS {
        let attempts = Attempts::new(effect);
        assert_eq!(attempts.confirmation(SLOW_ATTEMPT), None);
        assert!(attempts.confirmation(SLOW_ATTEMPT * 2).is_some());
    }
}
