//! Rule: for each name there is one order of all calls that explains all answers. Each call takes effect at one instant
//! between its begin and its end. In other words, the name behaves like a series of versions that are numbered from 1,
//! and the latest version that is kept is the current one.
//!
//! This means that the history of each name is linearizable, including conditional writes. It follows from the contract
//! of the catalog (core/src/catalog.rs). How each call is modelled:
//!
//! | request             | answer                    | operation on the versions                                  |
//! |---------------------|---------------------------|------------------------------------------------------------|
//! | PUT                 | stored                    | a write of its content, as the version in the answer       |
//! | PUT                 | 412                       | a read: its condition does not hold                        |
//! | PUT                 | any other refusal         | none: the write never happens                              |
//! | PUT                 | outcome unknown, or none  | a write as any version; it may happen late, or never       |
//! | PUT, not sound      | any                       | none                                                       |
//! | DELETE              | the same as for a PUT     | the same with a tombstone, if there is an object           |
//! | DELETE              | 404                       | a read: there is no object                                 |
//! | DELETE of a version | removed                   | the version is no longer kept, if it ever was: see below   |
//! | DELETE of a version | 404                       | a read: this version is not kept                           |
//! | GET, HEAD           | an object                 | a read of its version and content                          |
//! | GET, HEAD           | 404                       | a read: there is no object                                 |
//! | versions            | a list                    | a read of all versions that are kept                       |
//! | listing             | a page                    | for each name in its range: a read of its entry or absence |
//!
//! A condition is checked at the instant at which the write takes effect. So if several clients write on the condition
//! that there is no object, only one succeeds. Since answers contain version numbers, there is little to search.
//!
//! A recovery changes nothing, or replaces all versions at its instant. `recovery_is_whole` judges whether it may.
//!
//! If the outcome of a DELETE of a version is unknown, the API server asks the catalog again. Then "no such version"
//! counts as success (core/src/api_server/versions/remove.rs), because the first attempt may have removed the version.
//! So the model accepts the answer "removed" for a version that is not kept.

mod model;
#[cfg(test)]
mod tests;

use self::model::{Op, Row, Versions};
use super::facts::{Facts, Name, content_seen};
use super::linearize::{Entry, Search, linearize};
use super::verdict::{Span, Told, Verdict};
use crate::history::{Asked, Call, Catalogued, NameId, Outcome, Recovered};

/// As in `linearizable`: the search takes some tenths of a second at most.
const MAX_CONFIGURATIONS: usize = 20_000;

/// Looks for an order for each name.
#[must_use]
pub fn check(facts: &Facts<'_>) -> Verdict {
    let mut verdict = Verdict::new("version_order");
    let is_page = |call: &&Call| matches!(call.outcome, Outcome::Listed { .. });
    let pages: Vec<&Call> = facts.history.calls.iter().filter(is_page).collect();
    if let Some(catalogued) = &facts.history.catalog {
        for name in facts.names().filter(|name| !name.id.is_blob()) {
            verdict.judged += 1;
            judge(catalogued, facts.recovered, name, &pages, &mut verdict);
        }
    }
    verdict
}

fn judge(catalogued: &Catalogued, recovered: &[Recovered], name: &Name<'_>, pages: &[&Call], verdict: &mut Verdict) {
    let own = name.calls.iter().filter_map(|call| Some((*call, event(call)?)));
    let listings = pages.iter().filter_map(|call| Some((*call, listed(call, name.id)?)));
    let (calls, mut entries): (Vec<_>, Vec<_>) = own.chain(listings).unzip();
    for Recovered { at, kept, .. } in recovered.iter().filter(|recovered| recovered.name == name.id) {
        // `ids_are_kept` judges where the numbers go on.
        let next = catalogued.commits.iter().find(|commit| commit.name == name.id && commit.at > *at);
        let last = next.map(|next| next.version - 1).max(kept.last().map(|last| last.version)).unwrap_or(0);
        // Without a log, a recovery keeps all versions. The operator then sets the limit again, which removes the oldest ones.
        for (later, commit) in kept.iter().rev().enumerate() {
            if !catalogued.setup.retention().keeps(later) {
                entries.push(Entry { op: Op::Remove(commit.version), began: *at, ended: None });
            }
        }
        let kept = kept.iter().map(|commit| (commit.version, commit.content)).collect();
        entries.push(Entry { op: Op::Recover(Row { last, kept }), began: *at, ended: Some(*at) });
    }
    let model = Versions { retention: catalogued.setup.retention() };
    match linearize(&model, &entries, MAX_CONFIGURATIONS) {
        Search::Found { .. } => {}
        Search::Undecided => verdict.undecided += 1,
        Search::Impossible { order } => blame(name, &order, &calls, &entries, verdict),
    }
}

/// The operation that a call on this name implies; `None` if the call says nothing about it.
fn event(call: &Call) -> Option<Entry<Op>> {
    let (op, certain) = match call.asked {
        Asked::Put { sound: false, .. } | Asked::List { .. } | Asked::Locate { .. } => return None,
        Asked::Put { content, .. } => written(call, Some(content))?,
        Asked::Delete => match call.version {
            Some(version) => removed(call, version)?,
            None => written(call, None)?,
        },
        Asked::Get { .. } | Asked::Head => (read(call)?, true),
        Asked::Versions => {
            let Outcome::Versions(versions) = &call.outcome else { return None };
            (Op::ReadAll(versions.clone()), true)
        }
    };
    let ended = Span::from_call(call).map(|span| span.ended);
    Some(Entry { op, began: call.began, ended: ended.filter(|_| certain) })
}

/// A write, and whether it certainly happened.
fn written(call: &Call, content: Option<crate::history::ContentId>) -> Option<(Op, bool)> {
    let write = |version| Op::Write { content, only_if: call.only_if, version };
    match &call.outcome {
        Outcome::Stored | Outcome::Removed => Some((write(call.told_version), true)),
        Outcome::Missing => Some((Op::ReadNone, true)),
        Outcome::Refused { code: "precondition_failed", .. } => Some((Op::ReadOtherwise(call.only_if?), true)),
        Outcome::Refused { code: "outcome_unknown", .. } => Some((write(None), false)),
        Outcome::Refused { .. } => None,
        Outcome::Pending
        | Outcome::Unknown
        | Outcome::HungUp
        | Outcome::Body(_)
        | Outcome::Described { .. }
        | Outcome::CutBody
        | Outcome::Unsatisfiable { .. }
        | Outcome::Located { .. }
        | Outcome::Versions(_)
        | Outcome::Listed { .. } => Some((write(None), false)),
    }
}

fn removed(call: &Call, version: u64) -> Option<(Op, bool)> {
    if let Outcome::Refused { code, .. } = &call.outcome
        && *code != "outcome_unknown"
    {
        return None;
    }
    let is_missing = call.outcome == Outcome::Missing;
    let op = if is_missing { Op::ReadNotKept(version) } else { Op::Remove(version) };
    Some((op, is_missing || call.outcome == Outcome::Removed))
}

fn read(call: &Call) -> Option<Op> {
    if call.outcome == Outcome::Missing {
        return Some(call.version.map_or(Op::ReadNone, Op::ReadNoObject));
    }
    let has_seen = matches!(call.outcome, Outcome::Body(_) | Outcome::Described { .. } | Outcome::Unsatisfiable { .. });
    let (content, version) = (content_seen(&call.outcome), call.told_version.filter(|_| has_seen)?);
    Some(match call.version {
        None => Op::ReadCurrent { version, content },
        Some(asked) => Op::ReadVersion { asked, version, content },
    })
}

/// What a page of a listing says about the name; `None` if the name is not in the range of the page.
fn listed(call: &Call, name: NameId) -> Option<Entry<Op>> {
    let (Asked::List { after, .. }, Outcome::Listed { objects, next }) = (call.asked, &call.outcome) else {
        return None;
    };
    let text = |name: NameId| format!("o{}", name.0);
    let is_behind = !after || text(name) > text(call.name);
    let is_before = next.is_none_or(|next| text(name) <= text(next));
    if !is_behind || !is_before {
        return None;
    }
    let op = match objects.iter().find(|(on_page, ..)| *on_page == name) {
        Some((_, version, content)) => Op::ReadCurrent { version: *version, content: *content },
        None => Op::ReadNone,
    };
    Some(Entry { op, began: call.began, ended: Some(Span::from_call(call)?.ended) })
}

fn blame(name: &Name<'_>, order: &[usize], calls: &[&Call], entries: &[Entry<Op>], verdict: &mut Verdict) {
    let left = (0..entries.len()).filter(|index| !order.contains(index));
    let certain = left
        .filter_map(|index| Some((calls.get(index)?, entries.get(index)?)))
        .filter(|(_, entry)| entry.ended.is_some());
    let Some((call, entry)) = certain.min_by_key(|(_, entry)| entry.ended) else { return };
    let before = order.last().and_then(|last| Some((calls.get(*last)?, entries.get(*last)?)));
    let behind = before.map_or_else(String::new, |(call, entry)| format!(", behind {:?} of {}", entry.op, Told(call)));
    let text = format!(
        "name {}: no order explains what clients were told: {} cannot be {:?}{behind}",
        name.id.0,
        Told(call),
        entry.op
    );
    verdict.blame(entry.ended.unwrap_or(entry.began), call.server, text);
}
