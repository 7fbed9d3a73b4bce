//! Rule (liveness): at the end of the run, long after the last fault, every Lode API server believes that every Lode
//! data server is alive, and knows that it is a Lode server.
//!
//! Source: README.md, "Guarantees": reads and writes continue while the broker is gone. This is the fix for
//! failure 1 of core/docs/seed.md §4. The history has no list of servers, so the checker collects all servers that got a
//! request, held something, or were ever believed to be alive. A data server without any of these is not missed.
//!
//! Servers with permanent faults are skipped. So are all seed servers, because they crash or go deaf when the broker
//! restarts.

use std::collections::BTreeSet;

use lode_core::base::time::Instant;

use super::facts::{Facts, is_our_data_server};
use super::verdict::Verdict;
use crate::base::node::Node;
use crate::history::{Belief, History};

/// Checks which data servers each API server believes to be alive at the end.
#[must_use]
pub fn check(facts: &Facts<'_>) -> Verdict {
    let mut verdict = Verdict::new("membership_converges");
    if !facts.history.promises_calm {
        return verdict;
    }
    let end = facts.history.end;
    let mut nodes = nodes_of(facts.history);
    nodes.retain(|node| !facts.is_outside(*node));
    for api in nodes.iter().filter(|node| matches!(node, Node::Api(_))) {
        for data in nodes.iter().filter(|node| is_our_data_server(**node)) {
            verdict.judged += 1;
            if !facts.beliefs_about(*api, *data).any(|belief| is_right_at(belief, end)) {
                verdict.blame(end, *api, format!("at the end, it does not know that {data} is alive and runs Lode"));
            }
        }
    }
    verdict
}

fn nodes_of(history: &History) -> BTreeSet<Node> {
    let asked = history.calls.iter().map(|call| call.server);
    let held = history.holdings.iter().map(|holding| holding.node);
    let believed = history.beliefs.iter().flat_map(|belief| [belief.api, belief.member]);
    asked.chain(held).chain(believed).collect()
}

fn is_right_at(belief: &Belief, end: Instant) -> bool {
    !belief.of_the_seed && belief.until.is_none_or(|until| until >= end)
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::check::sample::{API, CALM, DATA, GET, Sample, at};
    use crate::history::Outcome;

    const OTHER_API: Node = Node::Api(2);

    fn known() -> Sample {
        Sample::new().believes_until(API, DATA, (0, 5)).believes(API, DATA).believes(OTHER_API, DATA)
    }

    #[test]
    fn everybody_knows_everybody() {
        known().believes_until(API, Node::SeedData(1), (3, 9)).passes(check);
        known().call(Node::SeedApi(1), GET, (3, 4), Outcome::Missing).passes(check);
        Sample::new().believes_until(API, DATA, (3, 2 * CALM)).passes(check);
    }

    #[test]
    fn who_is_not_known_is_missed() {
        let text = "at the end, it does not know that data-1 is alive";
        Sample::new().believes_until(API, DATA, (0, CALM)).is_caught(check, text);
        Sample::new().believes(API, DATA).get((3, 4), Outcome::Missing).passes(check);
        known().call(Node::Api(3), GET, (3, 4), Outcome::Missing).is_caught(check, text);
        known().holds(Node::Data(2), 1, 2).is_caught_among(check, "data-2");
        let mut taken_for_the_seed = Sample::new().believes(API, DATA);
        taken_for_the_seed.history.beliefs[0].of_the_seed = true;
        taken_for_the_seed.is_caught(check, text);
    }

    #[test]
    fn it_is_told_at_the_end() {
        let violations =
            check(&Facts::from_history(&Sample::new().believes_until(API, DATA, (0, 1)).history)).violations;
        assert_eq!((violations[0].at, violations[0].node), (at(2 * CALM), API));
    }
}
