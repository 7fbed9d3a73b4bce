//! Rule (durability): when the catalog is restored from a backup, data servers keep everything that was committed since
//! the backup. These copies stay until an operator decides what to do with them. An API server that knows that the
//! catalog is stale writes nothing.
//!
//! Source: [`lode_core::catalog::stale`]. A write only counts if its client got the answer "stored" early enough before
//! the restore that the data servers had learned of the commit too. Contents that were overwritten or removed in the
//! meantime do not count.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use lode_core::base::time::Instant;

use super::facts::Facts;
use super::verdict::{Span, Verdict};
use crate::history::survival::is_readable;
use crate::history::{Asked, Call, Catalogued, Committed, ContentId, HoldingEnd, NameId, Outcome};

/// How long it takes without faults until data servers learn of a commit.
const TOLD_AFTER: Duration = Duration::from_secs(3);

/// Checks everything that was committed before a backup was restored, and all writes.
#[must_use]
pub fn check(facts: &Facts<'_>) -> Verdict {
    let mut verdict = Verdict::new("nothing_lost");
    let Some(catalogued) = &facts.history.catalog else { return verdict };
    let Some(set_back) = catalogued.set_back else { return verdict };
    let by_content: BTreeMap<ContentId, &Committed> =
        catalogued.commits.iter().filter_map(|commit| Some((commit.content?, commit))).collect();
    let gone: BTreeSet<NameId> = catalogued.gone.iter().map(|gone| gone.blob).collect();
    for call in &facts.history.calls {
        let Some(span) = Span::from_call(call) else { continue };
        if let (Asked::Put { content, .. }, Outcome::Stored) = (call.asked, &call.outcome)
            && span.ended + TOLD_AFTER <= set_back
            && let Some(commit) = by_content.get(&content).filter(|commit| !gone.contains(&commit.blob))
        {
            verdict.judge_call(call, judge_copies(facts, commit, set_back));
        }
        if matches!(call.asked, Asked::Put { .. } | Asked::Delete) {
            verdict.judge_call(call, judge_write(catalogued, call));
        }
    }
    verdict
}

fn judge_copies(facts: &Facts<'_>, commit: &Committed, set_back: Instant) -> Result<(), String> {
    let then = |until: Option<Instant>| until.is_none_or(|until| until >= set_back);
    let held: Vec<_> =
        facts.holdings_of(commit.blob).filter(|held| held.durable.is_some() && then(held.until)).collect();
    // A surplus copy may be removed. If a fault destroys the remaining one later, no server is to blame.
    let is_readable_after = |at: &Instant| {
        is_readable(held.iter().filter(|held| held.until.is_none_or(|until| until > *at)).map(|held| held.name))
    };
    let lost_at = held.iter().filter_map(|held| held.until).filter(|at| !is_readable_after(at)).min();
    let removed = held.iter().find(|held| held.ended_by == Some(HoldingEnd::Removed) && held.until == lost_at);
    match removed {
        Some(removed) if is_readable(held.iter().map(|held| held.name)) => Err(format!(
            "its last copy was removed from {} at {:?}, but no client has overwritten or removed it",
            removed.node, removed.until
        )),
        Some(_) | None => Ok(()),
    }
}

fn judge_write(catalogued: &Catalogued, call: &Call) -> Result<(), String> {
    let is_done = matches!(call.outcome, Outcome::Stored | Outcome::Removed);
    let knew = |until: Option<Instant>| until.is_none_or(|until| call.ended.is_some_and(|ended| ended <= until));
    let mut stale = catalogued.stale.iter().filter(|stale| stale.api == call.server);
    let known = stale.find(|stale| stale.from < call.began && knew(stale.until));
    match known {
        Some(known) if is_done => Err(format!(
            "it was written, although {} has known since {:?} that the catalog is stale",
            known.api, known.from
        )),
        Some(_) | None => Ok(()),
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::base::node::Node;
    use crate::check::sample::{API, DATA, Sample, at};
    use crate::history::KnownStale;

    const SET_BACK: u64 = 20;

    /// Content 1 was stored long before the catalog was restored from a backup.
    fn set_back(end: Option<(u64, HoldingEnd)>) -> Sample {
        let mut sample = Sample::versioned().put(1, (2, 5), Outcome::Stored).told(1);
        sample = sample.committed(4, 1, Some(1), &[DATA]).copy(DATA, 1, 1, (3, end));
        sample.history.catalog.as_mut().unwrap().set_back = Some(at(SET_BACK));
        sample
    }

    fn known_stale(mut sample: Sample) -> Sample {
        let stale = KnownStale { api: API, from: at(SET_BACK + 2), until: None };
        sample.history.catalog.as_mut().unwrap().stale.push(stale);
        sample
    }

    #[test]
    fn what_was_committed_stays() {
        set_back(None).passes(check);
        set_back(Some((30, HoldingEnd::DiskBlanked))).passes(check);
        set_back(Some((30, HoldingEnd::Removed))).copy(Node::Data(2), 1, 1, (3, None)).passes(check);
        set_back(Some((30, HoldingEnd::Removed))).gone(29, 1).passes(check);
    }

    #[test]
    fn a_last_copy_that_is_collected_is_caught() {
        set_back(Some((30, HoldingEnd::Removed))).is_caught(check, "its last copy was removed from data-1");
    }

    #[test]
    fn a_needed_shard_that_is_collected_is_caught() {
        let removed = set_back(Some((30, HoldingEnd::Removed))).of_shard("2+1.0");
        let one_left = removed.copy(Node::Data(2), 1, 1, (3, None)).of_shard("2+1.1");
        one_left.is_caught(check, "was removed from data-1");
        one_left.copy(Node::Data(3), 1, 1, (3, None)).of_shard("2+1.2").passes(check);
    }

    #[test]
    fn the_copy_that_ends_last_decides() {
        let blanked_at = |second| (3, Some((second, HoldingEnd::DiskBlanked)));
        let removed = || set_back(Some((30, HoldingEnd::Removed)));
        removed().copy(Node::Data(2), 1, 1, blanked_at(31)).passes(check);
        removed().copy(Node::Data(2), 1, 1, blanked_at(29)).is_caught(check, "its last copy was removed from data-1");
    }

    #[test]
    fn a_write_to_a_stale_catalog_is_caught() {
        let written = known_stale(set_back(None)).put(2, (30, 32), Outcome::Stored);
        written.is_caught(check, "it was written, although api-1 has known");
        known_stale(set_back(None)).put(2, (SET_BACK + 1, 32), Outcome::Stored).passes(check);
        let refused = Outcome::Refused { status: 503, code: "stale_catalog" };
        known_stale(set_back(None)).put(2, (30, 32), refused).passes(check);
    }
}
