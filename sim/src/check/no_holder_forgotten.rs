//! Rule: the answer to a locate of all holders is complete. If a Lode data server held the name all the time, and the
//! API server believed all the time that it was alive, then it is listed either as a holder or as unanswered.
//!
//! Source: core/src/cluster/locate.rs, `Collect::All`: the query ends when all servers have answered, or at the deadline with a
//! list of those that have not; runtime-smol/docs/http.md (they are listed in the header `Lode-Unanswered`).
//!
//! Limits because of the seed: its API servers do not support this request, and its data servers say "no" by staying
//! silent. At a shared address, the other process may have said "no".

use super::facts::{Facts, Name, held_throughout};
use super::verdict::{Span, Verdict};
use crate::base::node::Node;
use crate::history::{Asked, Call, Outcome};

/// Checks every answer to a locate of all holders.
#[must_use]
pub fn check(facts: &Facts<'_>) -> Verdict {
    let mut verdict = Verdict::new("no_holder_forgotten");
    for name in facts.names() {
        for call in &name.calls {
            if let (Some(span), Outcome::Located { holders, unanswered }) = (Span::from_call(call), &call.outcome)
                && call.asked == (Asked::Locate { all: true })
            {
                verdict.judge_call(call, judge(facts, name, call, span, &[holders, unanswered]));
            }
        }
    }
    verdict
}

fn judge(facts: &Facts<'_>, name: &Name<'_>, call: &Call, span: Span, told: &[&[Node]]) -> Result<(), String> {
    for holdings in name.by_server() {
        let Some(first) = holdings.first() else { continue };
        let forgotten = !told.iter().any(|nodes| nodes.contains(&first.node));
        if forgotten && facts.had_to_know(call.server, first.node, span) && held_throughout(holdings, span) {
            return Err(format!("the answer does not mention {}, which had the object all the time", first.node));
        }
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::check::sample::{API, DATA, Sample, located};

    const OTHER: Node = Node::Data(2);

    fn two() -> Sample {
        Sample::new().believes(API, DATA).believes(API, OTHER).holds(DATA, 1, 2).holds(OTHER, 2, 2)
    }

    fn told(times: (u64, u64), holders: &[Node], unanswered: &[Node]) -> Sample {
        let outcome = Outcome::Located { holders: holders.to_vec(), unanswered: unanswered.to_vec() };
        two().call(API, Asked::Locate { all: true }, times, outcome)
    }

    #[test]
    fn each_is_named_or_excused() {
        told((3, 4), &[DATA, OTHER], &[]).passes(check);
        told((3, 4), &[DATA], &[OTHER]).passes(check);
        told((1, 4), &[DATA], &[]).passes(check);
        told((3, 4), &[DATA], &[]).shared(OTHER).passes(check);
    }

    #[test]
    fn who_is_forgotten_is_caught() {
        told((3, 4), &[DATA], &[]).is_caught(check, "does not mention data-2, which had the object");
    }

    #[test]
    fn one_holder_will_do_for_who_asks_for_one() {
        two().call(API, Asked::Locate { all: false }, (3, 4), located(&[DATA])).is_passed_over(check);
    }
}
