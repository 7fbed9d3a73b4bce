//! Your own tests of expiry and locate timing.
//!
//! The core's state machines take the time as an argument. So a test can check a deadline to the nanosecond, and never
//! sleeps. The property tests below check one state machine each. The scenario runs a whole cluster in the simulator.
//!
//! ```sh
//! cargo run --example timing     # plays the scenario
//! cargo test --example timing
//! ```

use std::process::ExitCode;
use std::time::Duration;

use lode_sim::base::node::Node::{Api, Data};
use lode_sim::base::trace::{Keep, MessageKind};
use lode_sim::plan::{FaultKind, Plan};
use lode_sim::scenario::{Scenario, Seen, Story, ensure, play, told};

const EXPIRY: Duration = Duration::from_secs(10);

const CUT_OFF: Scenario = Scenario {
    name: "a-data-server-is-cut-off",
    story: "The only data server with an object is cut off from the network. A locate query waits a second for it, \
            and gets 503 instead of 404. The server expires exactly 10 s after its last heartbeat.",
    plan: || cut_off_at(17.0),
    expect: |run| check_cut_off(Seen::new(run), 17.0),
};

/// One API server and two data servers. Times are in seconds since the start, and objects have numbers as names.
fn cut_off_at(cut_at: f64) -> Plan {
    let object = 0;
    let size_bytes = 1000;
    Story::new(1, 2)
        .at(7.0)
        .put(Data(2), object, size_bytes)
        .fault(cut_at, cut_at + 20.0, FaultKind::Isolated { node: Data(2) })
        .at(cut_at + 1.0)
        .locate(Api(1), object)
        .plan()
}

/// A check returns a sentence if it fails. It refers to a request by the time at which that was sent.
fn check_cut_off(seen: Seen<'_>, cut_at: f64) -> Result<(), String> {
    let located_at = cut_at + 1.0;
    seen.refused(located_at, 503, "unanswered")?;
    seen.took_between(located_at, 1.0, 1.01)?;

    // A belief is a period in which an API server counts a data server as alive.
    let belief = seen.beliefs(Api(1), Data(2)).next().ok_or("the data server never joined")?;
    let expired = belief.until.ok_or("the data server never expired")?;
    let arrivals = seen.messages(MessageKind::Heartbeat, Data(2), Api(1)).map(|(_sent, arrived)| arrived);
    let last_heard = arrivals.filter(|arrived| *arrived <= expired).max().ok_or("no heartbeat arrived")?;
    let silence = expired - last_heard;
    ensure(silence == EXPIRY, || format!("the data server expired after {silence:?} of silence"))
}

fn main() -> ExitCode {
    println!("{}\n", CUT_OFF.story);
    // Besides our expectation, the simulator checks all of its own rules.
    let run = play(&CUT_OFF, Keep::Nothing);
    for call in Seen::new(&run).calls(0.0, 60.0) {
        println!("{}", told(call));
    }
    for violation in &run.violations {
        println!("FAILED: {}", violation.text);
    }
    if run.violations.is_empty() { ExitCode::SUCCESS } else { ExitCode::FAILURE }
}

#[cfg(test)]
mod tests {
    use lode_core::base::address::ServerAddress;
    use lode_core::base::time::Instant;
    use lode_core::cluster::locate::{Collect, Locate, LocateOutcome, Respondent};
    use lode_core::cluster::membership::Membership;
    use lode_core::cluster::wire::{Heartbeat, Held};
    use proptest::collection::vec;
    use proptest::prelude::*;

    use super::*;

    const LOCATE_DEADLINE: Duration = Duration::from_secs(1);

    fn server(number: usize) -> ServerAddress {
        format!("data-{number}:7501").parse().unwrap()
    }

    /// Durations up to twice the limit. Random values would hardly ever hit the limit itself, so that is added.
    fn around(limit: Duration) -> impl Strategy<Value = Duration> {
        let nanosecond = Duration::from_nanos(1);
        let any = (0.0..2.0).prop_map(move |factor| limit.mul_f64(factor));
        prop_oneof![6 => any, 1 => Just(limit - nanosecond), 1 => Just(limit)]
    }

    proptest! {
        #[test]
        fn a_server_expires_after_exactly_ten_seconds_of_silence(silences in vec(around(EXPIRY), 1..20)) {
            let mut membership = Membership::new(EXPIRY, 1);
            let mut now = Instant::START;
            membership.bus_up(now);
            for silence in silences {
                membership.heard(now, Heartbeat { address: server(0), details: None });
                prop_assert_eq!(membership.next_deadline(), Some(now + EXPIRY));

                now = now + silence;
                membership.expire(now);
                prop_assert_eq!(membership.is_empty(), silence >= EXPIRY);
            }
        }

        #[test]
        fn an_object_is_missing_only_if_every_server_says_no_in_time(mut delays in vec(around(LOCATE_DEADLINE), 1..4)) {
            // Server 0 answers first, then server 1, and so on.
            delays.sort();
            let deadline = Instant::START + LOCATE_DEADLINE;
            let respondents = (0..delays.len()).map(|number| (server(number), Respondent::Ours));
            let mut locate = Locate::new(Collect::First, deadline, deadline, false, respondents);

            let mut now = Instant::START;
            let mut late = Vec::new();
            for (number, delay) in delays.into_iter().enumerate() {
                if delay < LOCATE_DEADLINE {
                    now = Instant::START + delay;
                    prop_assert_eq!(locate.outcome(now), None, "the query must wait for this answer");
                    locate.answered(server(number), Held::No);
                } else {
                    late.push(server(number));
                }
            }

            if late.is_empty() {
                // The query ends with the last answer, and does not wait for its deadline.
                prop_assert_eq!(locate.outcome(now), Some(LocateOutcome::Missing));
            } else {
                prop_assert_eq!(locate.outcome(now), None);
                prop_assert_eq!(locate.next_deadline(), deadline);
                prop_assert_eq!(locate.outcome(deadline), Some(LocateOutcome::Unanswered { silent: late }));
            }
        }
    }

    #[test]
    fn the_scenario_meets_its_expectation() {
        let run = play(&CUT_OFF, Keep::Nothing);
        assert!(run.violations.is_empty(), "{:#?}", run.violations);
    }

    proptest! {
        // Each case simulates a whole cluster, so there are fewer of them.
        #![proptest_config(ProptestConfig::with_cases(16))]

        /// The seed decides how long each message takes.
        #[test]
        fn the_scenario_holds_whenever_the_server_is_cut_off(cut_at in 10.0..20.0, seed: u64) {
            let plan = Plan { seed, ..cut_off_at(cut_at) };
            let run = lode_sim::run::run(&plan, Keep::Records);
            prop_assert!(run.violations.is_empty(), "{:#?}", run.violations);
            prop_assert_eq!(check_cut_off(Seen::new(&run), cut_at), Ok(()));
        }
    }
}
