//! Rule (liveness): once the faults are over, the cluster recovers. Every call ends. Each read that begins after that
//! is answered: with the object if one is on the disks, and with 404 if there is none.
//!
//! Reads that begin after [`History::calm`](crate::history::History::calm) are the final reads of each name, when the
//! cluster has had enough time to recover. So nothing excuses them: not a member that is still unknown, not a busy
//! server, not a body that breaks off. The only excuse is a copy with a flipped bit, because with a single copy the
//! object is lost. A read must find something that was on a disk at some instant during the read. If one copy was there
//! all the time, the read must find one. So if only one content exists, the read must return that content.
//!
//! A read may or may not find a copy on a server with a permanent fault.
//!
//! Limits because of the seed: its servers do not recover (core/docs/seed.md §4, 1, 10, 14), so reads through them, and
//! reads of tainted names, only have to end. A copy that a second process at a shared address held may or may not be
//! gone.

use super::facts::{Facts, Name, content_seen, held_throughout, is_our_data_server, is_ours};
use super::verdict::{Span, Verdict};
use crate::history::{Asked, Call, ContentId, Holding, Outcome};

/// Checks that every call has ended, and judges every read after the end of the faults.
#[must_use]
pub fn check(facts: &Facts<'_>) -> Verdict {
    let mut verdict = Verdict::new("calm_end");
    for name in facts.names() {
        for call in &name.calls {
            match Span::from_call(call) {
                None => verdict.judge_call(call, Err("it had not ended at the end of the run".to_owned())),
                Some(span) if is_last_look(facts, name, call) => {
                    verdict.judge_call(call, judge(facts, name, call, span));
                }
                Some(_) => {}
            }
        }
    }
    verdict
}

fn is_last_look(facts: &Facts<'_>, name: &Name<'_>, call: &Call) -> bool {
    // With a catalog, the rule `calm_versions` says what a read must find.
    let promised = facts.history.promises_calm && facts.history.catalog.is_none();
    let reads = promised && matches!(call.asked, Asked::Get { .. } | Asked::Head);
    reads && call.began > facts.history.calm && is_ours(call.server) && !name.tainted
}

fn judge(facts: &Facts<'_>, name: &Name<'_>, call: &Call, span: Span) -> Result<(), String> {
    let copies = Copies::for_call(facts, name, call, span);
    if copies.at_shared_address(facts, call) {
        return Ok(());
    }
    match &call.outcome {
        Outcome::Body(_) | Outcome::Described { .. } => match content_seen(&call.outcome) {
            Some(seen) => copies.judge_sight(seen),
            None => Err("the received bytes do not belong to a single content".to_owned()),
        },
        Outcome::Missing if copies.one_all_the_time => {
            Err(format!("it found nothing, although there is {}", copies.told()))
        }
        Outcome::Missing | Outcome::Unsatisfiable { .. } | Outcome::HungUp => Ok(()),
        Outcome::Refused { .. } | Outcome::Unknown | Outcome::CutBody
            if copies.one_rotten || copies.is_excused_by_outside(facts, &call.outcome) =>
        {
            Ok(())
        }
        Outcome::Refused { .. } | Outcome::Unknown | Outcome::CutBody => Err(format!(
            "its outcome was {:?} after all faults had ended, although there is {}",
            call.outcome,
            copies.told()
        )),
        Outcome::Pending
        | Outcome::Stored
        | Outcome::Removed
        | Outcome::Located { .. }
        | Outcome::Versions(_)
        | Outcome::Listed { .. } => Err(format!("its outcome was {:?}", call.outcome)),
    }
}

/// The contents on the disks that a read could find at some instant.
struct Copies<'a> {
    held: Vec<&'a Holding>,
    one_all_the_time: bool,
    one_rotten: bool,
}

impl<'a> Copies<'a> {
    fn for_call(facts: &Facts<'_>, name: &Name<'a>, call: &Call, span: Span) -> Self {
        let in_reach = |holding: &&Holding| !is_our_data_server(call.server) || holding.node == call.server;
        let held: Vec<_> = name.held_during(span).filter(in_reach).collect();
        let in_core = |holding: &&Holding| in_reach(holding) && !facts.is_outside(holding.node);
        let mut servers = name.by_server().filter(|holdings| holdings.first().is_some_and(in_core));
        Self {
            one_all_the_time: servers.any(|holdings| held_throughout(holdings, span)),
            one_rotten: held.iter().any(|holding| holding.rotten.is_some_and(|rotten| rotten <= span.ended)),
            held,
        }
    }

    fn at_shared_address(&self, facts: &Facts<'_>, call: &Call) -> bool {
        let nowhere_on_record = self.held.is_empty() && facts.is_any_shared();
        nowhere_on_record
            || facts.is_shared(call.server)
            || self.held.iter().any(|holding| facts.is_shared(holding.node))
    }

    /// Whether no core server has a copy, or a server outside the core began to send one and broke off. By then the
    /// client has already received the head of the answer.
    fn is_excused_by_outside(&self, facts: &Facts<'_>, outcome: &Outcome) -> bool {
        let is_cut = *outcome == Outcome::CutBody && self.held.iter().any(|holding| facts.is_outside(holding.node));
        is_cut || (!facts.history.outside.is_empty() && !self.one_all_the_time)
    }

    fn judge_sight(&self, seen: ContentId) -> Result<(), String> {
        if self.held.iter().any(|holding| holding.content == seen) {
            return Ok(());
        }
        Err(format!("it found content {}, but there is {}", seen.0, self.told()))
    }

    fn told(&self) -> String {
        if self.held.is_empty() {
            return "nothing".to_owned();
        }
        let each = self.held.iter().map(|holding| format!("content {} on {}", holding.content.0, holding.node));
        each.collect::<Vec<_>>().join(", ")
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::base::node::Node;
    use crate::check::sample::{API, CALM, DATA, GET, Sample, body, described, refused};
    use crate::history::HoldingEnd;

    const OTHER: Node = Node::Data(2);
    const AFTERWARDS: (u64, u64) = (CALM + 10, CALM + 12);

    fn held() -> Sample {
        Sample::new().holds(DATA, 1, 2)
    }

    #[test]
    fn what_lies_there_is_found() {
        held().get(AFTERWARDS, body(1)).call(DATA, Asked::Head, AFTERWARDS, described(1)).passes(check);
        held().call(OTHER, GET, AFTERWARDS, Outcome::Missing).passes(check);
        Sample::new().get(AFTERWARDS, Outcome::Missing).passes(check);
        held().holds(OTHER, 2, 3).get(AFTERWARDS, body(1)).get(AFTERWARDS, body(2)).passes(check);
        held().holds(OTHER, 2, CALM + 11).get(AFTERWARDS, body(2)).passes(check);
        Sample::new().holds(OTHER, 2, CALM + 11).get(AFTERWARDS, Outcome::Missing).passes(check);
    }

    #[test]
    fn anything_else_is_caught() {
        held()
            .get(AFTERWARDS, Outcome::Missing)
            .is_caught(check, "it found nothing, although there is content 1 on data-1");
        held().get(AFTERWARDS, body(2)).is_caught(check, "it found content 2, but there is content 1 on data-1");
        held().call(OTHER, GET, AFTERWARDS, body(1)).is_caught(check, "it found content 1, but there is nothing");
        let gone = Sample::new().held(DATA, 1, (2, 9), HoldingEnd::Removed);
        gone.get(AFTERWARDS, body(1)).is_caught(check, "it found content 1, but there is nothing");
        let no_content = Outcome::Described { size_bytes: None, content: None };
        held().call(API, Asked::Head, AFTERWARDS, no_content).is_caught(check, "do not belong to a single content");
        held().get(AFTERWARDS, Outcome::Removed).is_caught(check, "its outcome was Removed");
    }

    #[test]
    fn no_failure_is_excused() {
        for outcome in [refused("unanswered"), refused("busy"), Outcome::Unknown, Outcome::CutBody] {
            held()
                .get(AFTERWARDS, outcome.clone())
                .is_caught(check, "after all faults had ended, although there is content 1");
            Sample::new()
                .get(AFTERWARDS, outcome.clone())
                .is_caught(check, "faults had ended, although there is nothing");
            held().get((CALM, CALM + 10), outcome).is_passed_over(check);
        }
    }

    #[test]
    fn what_has_rotten_may_be_refused_and_not_be_denied() {
        let rotten = || held().rotten_since(5);
        for outcome in [refused("unanswered"), Outcome::CutBody, body(1)] {
            rotten().get(AFTERWARDS, outcome.clone()).passes(check);
            held().rotten_since(CALM + 12).get(AFTERWARDS, outcome.clone()).passes(check);
            rotten().holds(OTHER, 2, 3).get(AFTERWARDS, outcome).passes(check);
        }
        rotten().get(AFTERWARDS, Outcome::Missing).is_caught(check, "it found nothing");
        let later = held().rotten_since(CALM + 20);
        later.get(AFTERWARDS, refused("unanswered")).is_caught(check, "after all faults had ended");
    }

    #[test]
    fn every_call_has_an_end() {
        held().get((3, 0), Outcome::Pending).is_caught(check, "it had not ended");
        held().tainted().get((3, 0), Outcome::Pending).is_caught(check, "it had not ended");
    }

    #[test]
    fn what_the_seed_or_a_stranger_has_spoiled_is_passed_over() {
        held().tainted().get(AFTERWARDS, Outcome::Missing).is_passed_over(check);
        held().call(Node::SeedApi(1), GET, AFTERWARDS, Outcome::Missing).is_passed_over(check);
        held().shared(DATA).get(AFTERWARDS, Outcome::Missing).passes(check);
        Sample::new().shared(DATA).get(AFTERWARDS, body(1)).passes(check);
        held().shared(OTHER).get(AFTERWARDS, Outcome::Missing).is_caught(check, "it found nothing");
    }
}
