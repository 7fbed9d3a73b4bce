//! Rule: a locate names at least one holder, exactly one if only one was requested, and none twice. Each holder had
//! some content of that name at some instant during the call. Each server that is listed as unanswered was believed to
//! be alive during the call, or up to one heartbeat period before.
//!
//! Source: core/src/cluster/locate.rs: only answers to this query count, so the answer can only name servers that held the
//! object during the query. The API server waits for all members, and for servers that it forgot less than one
//! heartbeat period before the query began.
//!
//! Limits because of the seed: the answers of its data servers are not checked, because their disks are not recorded.
//! The answer of a Lode data server to a seed API server is checked: the seed opens a new queue for each query, so an
//! answer to another query cannot arrive there. At a shared address, the other process may have answered.

use lode_core::base::time::Instant;

use super::facts::{Facts, Name};
use super::verdict::{Span, Verdict};
use crate::base::node::Node;
use crate::history::{Asked, Call, Outcome};

/// Checks every answer to a locate.
#[must_use]
pub fn check(facts: &Facts<'_>) -> Verdict {
    let mut verdict = Verdict::new("located_holders");
    for name in facts.names() {
        for call in &name.calls {
            if let (Some(span), Outcome::Located { holders, unanswered }) = (Span::from_call(call), &call.outcome) {
                let judgement = judge_count(call, holders, unanswered)
                    .and_then(|()| judge_holders(facts, name, holders, span))
                    .and_then(|()| judge_unanswered(facts, call, unanswered, span));
                verdict.judge_call(call, judgement);
            }
        }
    }
    verdict
}

fn judge_count(call: &Call, holders: &[Node], unanswered: &[Node]) -> Result<(), String> {
    let all = call.asked == Asked::Locate { all: true };
    if holders.is_empty() || (!all && holders.len() > 1) {
        return Err(format!("the answer lists {} holders", holders.len()));
    }
    let mut named: Vec<_> = holders.iter().chain(unanswered).collect();
    named.sort_unstable();
    match named.windows(2).find(|pair| pair.first() == pair.last()) {
        Some(pair) => {
            Err(format!("the answer lists {} twice", pair.first().map_or_else(String::new, ToString::to_string)))
        }
        None => Ok(()),
    }
}

fn judge_holders(facts: &Facts<'_>, name: &Name<'_>, holders: &[Node], span: Span) -> Result<(), String> {
    for holder in holders {
        match holder {
            Node::SeedData(_) => {}
            Node::Data(_) => {
                let held = name.held_during(span).any(|holding| holding.node == *holder);
                if !held && !facts.is_shared(*holder) {
                    return Err(format!("the answer lists {holder}, which never had the object during the request"));
                }
            }
            Node::Broker | Node::Catalog | Node::Client(_) | Node::Api(_) | Node::SeedApi(_) => {
                return Err(format!("the answer lists {holder}, which is not a data server"));
            }
        }
    }
    Ok(())
}

fn judge_unanswered(facts: &Facts<'_>, call: &Call, unanswered: &[Node], span: Span) -> Result<(), String> {
    for silent in unanswered {
        let asked_until = |until: Instant| until + facts.history.asked_after;
        let mut beliefs = facts.beliefs_about(call.server, *silent);
        if !beliefs.any(|belief| span.meets(belief.from, belief.until.map(asked_until))) {
            return Err(format!(
                "the answer says that {silent} did not answer, but it was not believed to be alive at any time"
            ));
        }
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::check::sample::{API, DATA, Sample, located};
    use crate::history::HoldingEnd;

    const OTHER: Node = Node::Data(2);
    const SEED: Node = Node::SeedData(1);

    fn told(holders: &[Node], unanswered: &[Node]) -> Outcome {
        Outcome::Located { holders: holders.to_vec(), unanswered: unanswered.to_vec() }
    }

    fn located_at(times: (u64, u64), outcome: Outcome) -> Sample {
        let sample = Sample::new().believes(API, DATA).believes_until(API, OTHER, (0, 20));
        sample.held(DATA, 1, (2, 6), HoldingEnd::Removed).call(API, Asked::Locate { all: true }, times, outcome)
    }

    #[test]
    fn who_held_it_at_some_instant_may_be_named() {
        for times in [(1, 2), (3, 4), (6, 7), (1, 9)] {
            located_at(times, told(&[DATA], &[OTHER])).passes(check);
        }
        located_at((8, 9), told(&[SEED], &[])).passes(check);
        located_at((8, 9), told(&[DATA], &[])).shared(DATA).passes(check);
    }

    #[test]
    fn who_did_not_hold_it_is_caught() {
        located_at((7, 9), told(&[DATA], &[])).is_caught(check, "lists data-1, which never had");
        located_at((0, 1), told(&[DATA], &[])).is_caught(check, "lists data-1, which never had");
        located_at((3, 4), told(&[DATA, OTHER], &[])).is_caught(check, "lists data-2, which never had");
        located_at((3, 4), told(&[API], &[])).is_caught(check, "is not a data server");
        let through_the_seed = located_at((3, 4), told(&[DATA], &[]));
        let locate = Asked::Locate { all: false };
        through_the_seed.call(Node::SeedApi(1), locate, (8, 9), located(&[DATA])).is_caught(check, "which never had");
    }

    #[test]
    fn a_wrong_number_of_holders_is_caught() {
        located_at((3, 4), told(&[], &[])).is_caught(check, "lists 0 holders");
        located_at((3, 4), told(&[DATA, DATA], &[])).is_caught(check, "lists data-1 twice");
        located_at((3, 4), told(&[DATA], &[DATA])).is_caught(check, "lists data-1 twice");
        let mut one = located_at((3, 4), told(&[DATA, SEED], &[]));
        one.passes(check);
        one.history.calls[0].asked = Asked::Locate { all: false };
        one.is_caught(check, "lists 2 holders");
    }

    #[test]
    fn who_was_not_asked_is_not_missed() {
        located_at((2, 2), told(&[DATA], &[Node::Data(3)])).is_caught(check, "says that data-3 did not answer");
        let forgotten = located_at((3, 4), told(&[DATA], &[])).holds(DATA, 2, 22);
        let forgotten = forgotten.call(API, Asked::Locate { all: true }, (25, 26), told(&[DATA], &[OTHER]));
        forgotten.is_caught(check, "says that data-2 did not answer");
        let mut still_asked = forgotten;
        still_asked.history.asked_after = core::time::Duration::from_secs(5);
        still_asked.passes(check);
    }
}
