//! Rule (liveness): once the faults are over, each read of an object returns its current version, as long as one
//! durable copy without a flipped bit is left. The answer is 404 if and only if there is no object.
//!
//! This is the promise that an acknowledged version stays readable, as long as the faults leave one good copy. At that
//! time all data servers run and can be reached, so every copy on a disk must be found, even if the catalog does not
//! list it. If every copy was on a disk that was replaced by an empty one, or has a flipped bit, the right answer is
//! 503, never 404.
//!
//! Any `k` different shards of one code count as a copy.
//!
//! A copy at a shared address does not count, because it may belong to a process that is gone. A copy on a server
//! outside the healthy core does not count either.

use std::collections::BTreeMap;

use super::facts::{Facts, content_seen, is_our_data_server};
use super::verdict::{Span, Verdict};
use crate::history::survival::is_readable;
use crate::history::{Asked, Call, Catalogued, Committed, NameId, Outcome, Recovered};

/// Checks the final reads.
#[must_use]
pub fn check(facts: &Facts<'_>) -> Verdict {
    let mut verdict = Verdict::new("calm_versions");
    let Some(catalogued) = facts.history.catalog.as_ref().filter(|_| facts.history.promises_calm) else {
        return verdict;
    };
    let current = current(catalogued, facts.recovered);
    let is_last_read = |call: &&Call| call.operation.is_none() && matches!(call.asked, Asked::Get { .. });
    for call in facts.history.calls.iter().filter(is_last_read) {
        if let Some(span) = Span::from_call(call) {
            verdict.judge_call(call, judge(facts, current.get(&call.name).copied(), call, span));
        }
    }
    verdict
}

fn judge(facts: &Facts<'_>, current: Option<&Committed>, call: &Call, span: Span) -> Result<(), String> {
    let Some(commit) = current.filter(|commit| commit.content.is_some()) else {
        let is_told = call.outcome == Outcome::Missing;
        return if is_told {
            Ok(())
        } else {
            Err(format!("its outcome was {:?}, but there is no object", call.outcome))
        };
    };
    let got = (call.told_version.unwrap_or(0), content_seen(&call.outcome));
    let is_read = matches!(call.outcome, Outcome::Body(_)) && got == (commit.version, commit.content);
    let is_refused = matches!(call.outcome, Outcome::Refused { .. } | Outcome::CutBody);
    if is_read || (is_refused && !has_good_copy(facts, commit, span)) {
        return Ok(());
    }
    let copies = if has_good_copy(facts, commit, span) { "with a good copy" } else { "without a good copy" };
    Err(format!("its outcome was {:?}, but there is version {} {copies}", call.outcome, commit.version))
}

/// The current version of each name after the last write.
fn current<'a>(catalogued: &'a Catalogued, recovered: &'a [Recovered]) -> BTreeMap<NameId, &'a Committed> {
    let gone: BTreeMap<NameId, _> = catalogued.gone.iter().map(|gone| (gone.blob, gone.at)).collect();
    let recovered: BTreeMap<NameId, _> = recovered.iter().map(|recovered| (recovered.name, recovered)).collect();
    let counts = |commit: &&Committed| recovered.get(&commit.name).is_none_or(|recovered| recovered.at < commit.at);
    // A recovery comes after all else that happens at its instant.
    let stays_restored = |commit: &&Committed| gone.get(&commit.blob).is_none_or(|gone| *gone <= commit.at);
    let stays = |commit: &&Committed| gone.get(&commit.blob).is_none_or(|gone| *gone < commit.at);
    let restored = recovered.values().flat_map(|recovered| &recovered.kept).filter(stays_restored);
    let kept = restored.chain(catalogued.commits.iter().filter(counts).filter(stays));
    // The list is in order of commit, so the latest version of a name comes last.
    kept.map(|commit| (commit.name, commit)).collect()
}

fn has_good_copy(facts: &Facts<'_>, commit: &Committed, span: Span) -> bool {
    let good = facts.holdings_of(commit.blob).filter(|holding| {
        let lies_there = holding.until.is_none() && holding.durable.is_some_and(|durable| durable <= span.began);
        let is_sound = holding.rotten.is_none_or(|rotten| rotten > span.ended);
        let is_found =
            is_our_data_server(holding.node) && !facts.is_shared(holding.node) && !facts.is_outside(holding.node);
        lies_there && is_sound && is_found
    });
    is_readable(good.map(|holding| holding.name))
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::base::node::Node;
    use crate::check::sample::{CALM, DATA, Sample, body, refused};
    use crate::history::HoldingEnd;

    const AFTERWARDS: (u64, u64) = (CALM + 10, CALM + 12);

    /// Version 1 is content 1, version 2 is content 2, each with a copy on one data server.
    fn overwritten() -> Sample {
        let first =
            Sample::versioned().committed(2, 1, Some(1), &[DATA]).copy(DATA, 1, 1, (1, Some((5, HoldingEnd::Removed))));
        first.committed(4, 2, Some(2), &[DATA]).gone(4, 1).copy(DATA, 2, 2, (3, None))
    }

    #[test]
    fn the_current_version_is_read() {
        overwritten().last_read(AFTERWARDS, body(2)).told(2).passes(check);
        overwritten().committed(6, 3, None, &[]).last_read(AFTERWARDS, Outcome::Missing).passes(check);
        Sample::versioned().last_read(AFTERWARDS, Outcome::Missing).passes(check);
    }

    #[test]
    fn anything_else_is_caught() {
        overwritten().last_read(AFTERWARDS, body(1)).told(1).is_caught(check, "there is version 2 with a good copy");
        overwritten().last_read(AFTERWARDS, body(2)).told(1).is_caught(check, "there is version 2");
        overwritten().last_read(AFTERWARDS, Outcome::Missing).is_caught(check, "there is version 2");
        overwritten().last_read(AFTERWARDS, refused("no_copy")).is_caught(check, "with a good copy");
        let deleted = overwritten().committed(6, 3, None, &[]).gone(6, 2);
        deleted.last_read(AFTERWARDS, body(2)).told(2).is_caught(check, "there is no object");
    }

    #[test]
    fn enough_different_shards_must_be_read() {
        let with = |shard| {
            let two = overwritten().of_shard("2+1.0").copy(Node::Data(2), 2, 2, (3, None)).of_shard(shard);
            two.last_read(AFTERWARDS, refused("no_copy"))
        };
        with("2+1.2").is_caught(check, "with a good copy");
        with("2+1.0").passes(check);
    }

    #[test]
    fn beyond_the_fault_bound_503_is_the_truth_and_404_is_not() {
        let blanked = || {
            let lost = (3, Some((9, HoldingEnd::DiskBlanked)));
            Sample::versioned().committed(4, 1, Some(1), &[DATA]).copy(DATA, 1, 1, lost)
        };
        for outcome in [refused("no_copy"), Outcome::CutBody] {
            blanked().last_read(AFTERWARDS, outcome.clone()).passes(check);
            overwritten().rotten_since(7).last_read(AFTERWARDS, outcome.clone()).passes(check);
            overwritten().shared(DATA).last_read(AFTERWARDS, outcome).passes(check);
        }
        blanked().last_read(AFTERWARDS, Outcome::Missing).is_caught(check, "without a good copy");
        let elsewhere = blanked().copy(Node::Data(2), 1, 1, (5, None));
        elsewhere.last_read(AFTERWARDS, refused("no_copy")).is_caught(check, "with a good copy");
    }
}
