//! Rule (durability): each copy that a commit names, and that was durable at the time of the commit, stays until
//! the version is removed, the catalog retires the copy because there are too many, or its disk is replaced by an empty
//! one. And every copy of a blob has the content that the blob was created for.
//!
//! A PUT first makes its bytes durable on a write quorum, and then one transaction makes the new version current. So an
//! acknowledged version stays readable as long as the faults leave one good copy. A reader needs one copy on a disk
//! that was not replaced and has no flipped bit. The rule `commit_is_durable` checks at each commit that there are
//! enough copies. Additional copies may be removed, because an API server treats a copy as failed if the data server
//! did not confirm it in time.
//!
//! All this holds for shards, too. At a shared address, the records do not say which of the two disks held a copy.

use std::collections::BTreeMap;

use lode_core::base::time::Instant;

use super::facts::Facts;
use super::verdict::Verdict;
use crate::base::node::Node;
use crate::history::{Committed, ContentId, Holding, HoldingEnd, NameId};

/// Checks all copies of blobs.
#[must_use]
pub fn check(facts: &Facts<'_>) -> Verdict {
    let mut verdict = Verdict::new("copies_are_kept");
    let Some(catalogued) = &facts.history.catalog else { return verdict };
    let made_for: BTreeMap<NameId, ContentId> = catalogued.blobs.iter().copied().collect();
    // A blob that a recovery has brought back goes twice. Its commit counts until the first time.
    let gone: BTreeMap<NameId, Instant> = catalogued.gone.iter().rev().map(|gone| (gone.blob, gone.at)).collect();
    for commit in &catalogued.commits {
        for holder in commit.holders.iter().filter(|holder| !facts.is_shared(**holder)) {
            verdict.judged += 1;
            if let Err(fault) = judge_copy(facts, commit, *holder, gone.get(&commit.blob).copied()) {
                let Committed { name, version, at, .. } = commit;
                verdict.blame(
                    *at,
                    *holder,
                    format!("version {version} of name {}, committed with a copy on {holder}: {fault}", name.0),
                );
            }
        }
    }
    for holding in facts.names().flat_map(|name| name.holdings()).filter(|holding| holding.name.is_blob()) {
        verdict.judge_holding(holding, judge_content(holding, made_for.get(&holding.name.whole()).copied()));
    }
    verdict
}

fn judge_copy(facts: &Facts<'_>, commit: &Committed, holder: Node, gone: Option<Instant>) -> Result<(), String> {
    let held = facts.holdings_of(commit.blob).filter(|holding| holding.node == holder);
    let mut durable = held.filter(|holding| holding.durable.is_some_and(|durable| durable <= commit.at)).peekable();
    if durable.peek().is_none() {
        return Err("it was not durable there".to_owned());
    }
    for holding in durable {
        let had_gone = gone.zip(holding.until).is_some_and(|(gone, until)| gone <= until);
        match holding.ended_by {
            None | Some(HoldingEnd::DiskBlanked | HoldingEnd::Overwritten) => {}
            Some(HoldingEnd::Removed) if had_gone || was_retired(facts, holding) => {}
            Some(HoldingEnd::Removed) => {
                return Err(format!("it was removed at {:?}, although the version still existed", holding.until));
            }
            Some(HoldingEnd::PowerLost) => return Err("it was durable, but was lost in a power failure".to_owned()),
        }
    }
    Ok(())
}

/// Whether there were too many copies, and the catalog had retired this one.
fn was_retired(facts: &Facts<'_>, holding: &Holding) -> bool {
    let retired = facts.history.catalog.iter().flat_map(|catalogued| &catalogued.retired);
    let mut of_it = retired.filter(|retired| (retired.blob, retired.node) == (holding.name, holding.node));
    of_it.any(|retired| holding.from <= retired.at && holding.until.is_none_or(|until| retired.at <= until))
}

fn judge_content(holding: &Holding, made_for: Option<ContentId>) -> Result<(), String> {
    match made_for {
        Some(content) if content == holding.content => Ok(()),
        Some(content) => Err(format!("its blob was made for content {}", content.0)),
        None => Err("its blob was not made for any content".to_owned()),
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::check::sample::{DATA, Sample};

    /// Version 1, committed at time 4 with one copy, and the end of that copy.
    fn committed(from: u64, end: Option<(u64, HoldingEnd)>) -> Sample {
        Sample::versioned().committed(4, 1, Some(1), &[DATA]).copy(DATA, 1, 1, (from, end))
    }

    #[test]
    fn a_copy_stays_as_long_as_its_version() {
        committed(3, None).passes(check);
        committed(3, Some((9, HoldingEnd::DiskBlanked))).passes(check);
        committed(3, Some((9, HoldingEnd::Removed))).gone(8, 1).passes(check);
        committed(3, Some((9, HoldingEnd::Removed))).retired(8, 1, DATA).passes(check);
        committed(3, None).copy(Node::Data(2), 1, 1, (3, Some((9, HoldingEnd::Removed)))).passes(check);
    }

    #[test]
    fn one_that_goes_before_is_caught() {
        committed(3, Some((9, HoldingEnd::Removed))).is_caught(check, "although the version still existed");
        committed(3, Some((9, HoldingEnd::Removed))).gone(10, 1).is_caught(check, "although the version still existed");
        for (at, node) in [(10, DATA), (2, DATA), (8, Node::Data(2))] {
            let retired = committed(3, Some((9, HoldingEnd::Removed))).retired(at, 1, node);
            retired.is_caught(check, "although the version still existed");
        }
        committed(3, Some((9, HoldingEnd::PowerLost))).is_caught(check, "lost in a power failure");
    }

    #[test]
    fn a_shard_stays_unless_it_is_retired_itself() {
        committed(3, None).of_shard("2+1.0").passes(check);
        let removed = committed(3, Some((9, HoldingEnd::Removed))).of_shard("2+1.0");
        removed.retired(8, 1, DATA).is_caught(check, "although the version still existed");
    }

    #[test]
    fn one_that_was_never_durable_is_caught() {
        committed(5, None).is_caught(check, "it was not durable there");
        committed(3, None).not_durable().is_caught(check, "it was not durable there");
        Sample::versioned().committed(4, 1, Some(1), &[DATA]).is_caught(check, "it was not durable there");
        committed(5, None).shared(DATA).passes(check);
    }

    #[test]
    fn a_blob_is_what_it_was_made_for() {
        let other = committed(3, None).copy(Node::Data(2), 1, 7, (3, None));
        other.is_caught(check, "its blob was made for content 1");
        committed(3, None).copy(DATA, 2, 2, (3, None)).is_caught(check, "its blob was not made for any content");
    }
}
