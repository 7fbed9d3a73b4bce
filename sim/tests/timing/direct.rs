//! Direct questions over HTTP while the bus is up: as many at the same time as the limit allows, and the others as soon
//! as there is a free slot.

use lode_sim::base::node::Node;
use proptest::prelude::*;

use crate::clock::Clock;
use crate::locate::{direct_questions, settled, told};
use crate::plans::{cases, numbered, run_of, settings};
use crate::question::{Fate, Question};

proptest! {
    #![proptest_config(cases(48))]

    /// A dead server refuses the connection after one round trip. The API server looks for free slots at intervals of a
    /// fifth of the delay.
    #[test]
    fn direct_questions_go_out_in_turn_as_far_as_there_is_room(
        setting in settings(300, 400), dead in 1_u16..8, bound in 1_u32..5, api_ppm in -200_000_i32..200_000,
    ) {
        let mut question = Question { api_ppm, ..settled(&setting, numbered(Node::Data, dead), 0) };
        question.servers.iter_mut().for_each(|server| server.fate = Fate::Dead);
        let mut plan = question.plan();
        plan.cluster.max_direct_asks_beside_bus = bound;
        let clock = Clock::of(&plan, Node::Api(1), 0);
        let turns = Turns::of(&question, &clock, usize::try_from(bound).unwrap());
        prop_assume!(turns.closest_ns > 10);
        let run = run_of(&plan);
        prop_assert_eq!(direct_questions(&run, &question), turns.asked);
        prop_assert_eq!(told(&run, &plan).0, turns.ends_ns + setting.link_us * 1000);
    }
}

/// The servers that are asked, and when.
struct Turns {
    asked: Vec<(Node, u64)>,
    ends_ns: u64,
    /// The shortest time between the end of a question and a look for free slots.
    closest_ns: u64,
}

impl Turns {
    /// Each server has the same time to answer as the first, counted from its own question. The locate ends after twice
    /// its deadline at the latest.
    fn of(question: &Question, clock: &Clock, bound: usize) -> Self {
        let setting = &question.setting;
        let begun_ns = clock.shows(question.begins_ns());
        let when_shown = |shown_ns| clock.first_showing(shown_ns).expect("a clock that goes");
        let (deadline_ns, ask_directly_ns) = (setting.deadline_us * 1000, setting.ask_directly_us * 1000);
        let latest_ns = begun_ns + 2 * deadline_ns;
        let mut until_ns = begun_ns + deadline_ns;
        let mut waiting = question.servers.iter().map(|server| server.node).peekable();
        let mut turns = Self { asked: Vec::new(), ends_ns: when_shown(latest_ns), closest_ns: u64::MAX };
        let mut over_ns: Vec<u64> = Vec::new();
        let mut look_ns = when_shown(begun_ns + ask_directly_ns);
        while look_ns < when_shown(latest_ns) && waiting.peek().is_some() {
            let room = bound.saturating_sub(over_ns.iter().filter(|over_ns| **over_ns > look_ns).count());
            if room > 0 && !turns.asked.is_empty() {
                until_ns = latest_ns.min(clock.shows(look_ns) + deadline_ns - ask_directly_ns);
            }
            let refused_ns = look_ns + 2 * setting.link_us * 1000;
            for node in waiting.by_ref().take(room) {
                turns.asked.push((node, look_ns));
                over_ns.push(refused_ns.min(when_shown(until_ns)));
            }
            look_ns = when_shown(clock.shows(look_ns) + ask_directly_ns / 5);
            let closest_ns = over_ns.iter().map(|over_ns| over_ns.abs_diff(look_ns)).min();
            turns.closest_ns = turns.closest_ns.min(closest_ns.unwrap_or(u64::MAX));
        }
        if let (None, Some(last_ns)) = (waiting.peek(), over_ns.last()) {
            turns.ends_ns = *last_ns;
        }
        turns
    }
}
