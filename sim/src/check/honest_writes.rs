//! Rule: if a client is told that its write became a certain version, the write did become exactly that version. A
//! write that was refused, except with "outcome unknown", changes nothing, neither then nor later.
//!
//! Source: the messages of [`lode_core::http::refusal::Refusal`] ("nothing was changed", "nothing was stored") and the
//! contract of the catalog (core/src/catalog.rs, 2 and 3). This checker knows what the catalog has done, not only what
//! clients were told, so it also covers versions that were never read.

use std::collections::BTreeMap;

use super::facts::Facts;
use super::verdict::Verdict;
use crate::history::{Asked, Call, Committed, ContentId, Outcome};

/// Checks every PUT, and every DELETE that wrote a tombstone.
#[must_use]
pub fn check(facts: &Facts<'_>) -> Verdict {
    let mut verdict = Verdict::new("honest_writes");
    let Some(catalogued) = &facts.history.catalog else { return verdict };
    let by_content: BTreeMap<ContentId, &Committed> =
        catalogued.commits.iter().filter_map(|commit| Some((commit.content?, commit))).collect();
    for call in &facts.history.calls {
        if let (Asked::Put { content, .. }, Outcome::Refused { code, .. }) = (call.asked, &call.outcome)
            && *code != "outcome_unknown"
        {
            verdict.judge_call(call, judge_refused(by_content.get(&content).copied()));
        }
        if let (Asked::Put { content, .. }, Outcome::Stored) = (call.asked, &call.outcome) {
            verdict.judge_call(call, judge_written(call, by_content.get(&content).copied(), Some(content)));
        }
        if let (Asked::Delete, Outcome::Removed, None) = (call.asked, &call.outcome, call.version) {
            // A recovery that lacks a version may give its number again.
            let numbered = catalogued
                .commits
                .iter()
                .filter(|commit| commit.name == call.name && Some(commit.version) == call.told_version);
            let commit = numbered.clone().find(|commit| commit.at >= call.began).or_else(|| numbered.clone().next());
            verdict.judge_call(call, judge_written(call, commit, None));
        }
    }
    verdict
}

fn judge_refused(commit: Option<&Committed>) -> Result<(), String> {
    match commit {
        Some(Committed { version, at, .. }) => {
            Err(format!("it was refused, but has been version {version} since {at:?}"))
        }
        None => Ok(()),
    }
}

fn judge_written(call: &Call, commit: Option<&Committed>, content: Option<ContentId>) -> Result<(), String> {
    let told = call.told_version;
    match commit {
        Some(commit) if Some(commit.version) != told => {
            Err(format!("the answer says that it is version {told:?}, but it is version {}", commit.version))
        }
        Some(commit) if commit.content != content || commit.name != call.name => {
            Err("the version in the answer has a different content".to_owned())
        }
        Some(commit) if call.ended.is_some_and(|ended| commit.at > ended) => {
            Err(format!("the answer came before the commit, at {:?}", commit.at))
        }
        Some(_) => Ok(()),
        None => Err(format!("the answer says that it is version {told:?}, but it was never committed")),
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::check::sample::{Sample, refused};

    fn put(outcome: Outcome) -> Sample {
        Sample::versioned().put(1, (2, 5), outcome)
    }

    #[test]
    fn who_is_told_of_a_version_has_written_it() {
        put(Outcome::Stored).told(1).committed(4, 1, Some(1), &[]).passes(check);
        let deleted = put(Outcome::Unknown).committed(4, 1, Some(1), &[]).delete((6, 8), Outcome::Removed).told(2);
        deleted.committed(7, 2, None, &[]).passes(check);
    }

    #[test]
    fn who_has_not_is_caught() {
        put(Outcome::Stored).told(1).is_caught(check, "it was never committed");
        put(Outcome::Stored).told(2).committed(4, 1, Some(1), &[]).is_caught(check, "but it is version 1");
        put(Outcome::Stored).told(1).committed(6, 1, Some(1), &[]).is_caught(check, "before the commit");
        put(Outcome::Unknown).delete((6, 8), Outcome::Removed).told(2).is_caught(check, "it was never committed");
        let as_another = put(Outcome::Unknown).delete((6, 8), Outcome::Removed).told(1).committed(4, 1, Some(1), &[]);
        as_another.is_caught(check, "has a different content");
        let twice = put(Outcome::Stored).told(1).committed(4, 1, Some(1), &[]).delete((6, 8), Outcome::Removed).told(1);
        twice.is_caught(check, "has a different content");
    }

    #[test]
    fn what_is_refused_is_not_written_unless_nobody_knows() {
        for code in ["catalog_unavailable", "not_stored", "precondition_failed", "busy", "no_space"] {
            put(refused(code)).passes(check);
            put(refused(code)).committed(9, 1, Some(1), &[]).is_caught(check, "but has been version 1 since");
        }
        put(refused("outcome_unknown")).committed(9, 1, Some(1), &[]).is_passed_over(check);
    }
}
