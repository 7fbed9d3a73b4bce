//! Rule: a client never gets a 404 while a data server that had to be asked held the name all the time. For a request
//! to a Lode API server, these are all Lode data servers that it believed to be alive from before the call began until
//! after it ended. For a request to a Lode data server, it is that server itself.
//!
//! Source: README.md, "Guarantees" (404 means that there is no such object; while a server that may hold the
//! object has not answered, the answer is 503) and core/src/cluster/locate.rs. The rule applies to GET, HEAD, DELETE and
//! locate. An overwrite during the call leaves no gap. A copy with a flipped bit is refused with 503 and is no reason
//! for a 404 either, because a disk never reports a damaged blob as missing.
//!
//! Limits because of the seed: its API servers answer 404 whenever they got no answer for a second (core/docs/seed.md §2),
//! so they are skipped. Copies on its data servers are skipped too, because those servers say "no" by staying silent.
//! The same applies to a Lode data server that an API server mistakes for a seed server because its heartbeat arrived
//! without headers. At a shared address, the other process may have said "no".

use super::facts::{Facts, Name, held_throughout, is_our_data_server, is_ours};
use super::verdict::{Span, Verdict};
use crate::history::{Asked, Call, Outcome};

/// Checks every 404 from a Lode server.
#[must_use]
pub fn check(facts: &Facts<'_>) -> Verdict {
    let mut verdict = Verdict::new("no_false_missing");
    for name in facts.names() {
        for call in &name.calls {
            if let Some(span) = Span::from_call(call)
                && call.outcome == Outcome::Missing
                && is_ours(call.server)
                && !is_locate_at_data_server(call)
            {
                verdict.judge_call(call, judge(facts, name, call, span));
            }
        }
    }
    verdict
}

fn judge(facts: &Facts<'_>, name: &Name<'_>, call: &Call, span: Span) -> Result<(), String> {
    for holdings in name.by_server() {
        let Some(first) = holdings.first() else { continue };
        if facts.had_to_know(call.server, first.node, span) && held_throughout(holdings, span) {
            return Err(format!("the answer says that there is no object, but {} had one all the time", first.node));
        }
    }
    Ok(())
}

/// Data servers do not support locates, so their answer to one says nothing about the object.
fn is_locate_at_data_server(call: &Call) -> bool {
    is_our_data_server(call.server) && matches!(call.asked, Asked::Locate { .. })
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::base::node::Node;
    use crate::check::sample::{API, DATA, GET, Sample};
    use crate::history::HoldingEnd;

    fn held() -> Sample {
        Sample::new().believes(API, DATA).holds(DATA, 1, 2)
    }

    fn missing(server: Node, asked: Asked, times: (u64, u64)) -> Sample {
        held().call(server, asked, times, Outcome::Missing)
    }

    #[test]
    fn who_is_not_there_may_be_missed() {
        missing(API, GET, (1, 3)).passes(check);
        missing(API, GET, (2, 3)).passes(check);
        missing(Node::Api(2), GET, (3, 4)).passes(check);
        missing(Node::Data(2), GET, (3, 4)).passes(check);
        let gone = Sample::new().believes(API, DATA).held(DATA, 1, (2, 6), HoldingEnd::Removed);
        gone.get((5, 6), Outcome::Missing).get((8, 9), Outcome::Missing).passes(check);
        let forgotten = Sample::new().believes_until(API, DATA, (0, 5)).holds(DATA, 1, 2);
        forgotten.get((4, 5), Outcome::Missing).passes(check);
    }

    #[test]
    fn who_is_there_may_not() {
        for asked in [GET, Asked::Head, Asked::Delete, Asked::Locate { all: false }, Asked::Locate { all: true }] {
            missing(API, asked, (3, 4)).is_caught(check, "but data-1 had one all the time");
        }
        missing(DATA, GET, (3, 4)).is_caught(check, "but data-1 had one all the time");
        let overwritten = Sample::new().believes(API, DATA).held(DATA, 1, (2, 6), HoldingEnd::Overwritten);
        overwritten.holds(DATA, 2, 6).get((5, 7), Outcome::Missing).is_caught(check, "data-1 had one");
        held().rotten_since(3).get((4, 5), Outcome::Missing).is_caught(check, "data-1 had one");
        held().tainted().get((4, 5), Outcome::Missing).is_caught(check, "data-1 had one");
    }

    #[test]
    fn who_need_not_know_may_say_so() {
        missing(Node::SeedApi(1), GET, (3, 4)).is_passed_over(check);
        missing(DATA, Asked::Locate { all: false }, (3, 4)).is_passed_over(check);
        missing(API, GET, (3, 4)).shared(DATA).passes(check);
        let mut taken_for_the_seed = missing(API, GET, (3, 4));
        taken_for_the_seed.history.beliefs[0].of_the_seed = true;
        taken_for_the_seed.passes(check);
    }
}
