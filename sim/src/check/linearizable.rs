//! Rule: for each name there is one order of all calls that explains all answers. Each call takes effect at one instant
//! between its begin and its end. In other words, the name behaves like a single register that is empty at first.
//!
//! This means that the history of each name is linearizable. How each call is modelled:
//!
//! | request           | answer                 | operation on the register                                |
//! |-------------------|------------------------|----------------------------------------------------------|
//! | PUT               | stored                 | a write of its content                                   |
//! | PUT               | any other, or none     | the same, but it may happen late, or never               |
//! | PUT, not sound    | any                    | none                                                     |
//! | DELETE            | removed                | a write of "empty"                                       |
//! | DELETE            | any but 404, or none   | the same, but it may happen late, or never               |
//! | GET, HEAD         | an object              | a read of its content                                    |
//! | GET               | no such range          | a read of the content of that size, if there is only one |
//! | locate            | a holder               | a read of any content                                    |
//! | any but PUT       | 404                    | a read of "empty", or none: see below                    |
//! | GET, HEAD, locate | any other, or none     | none                                                     |
//!
//! "Late" means any time after the begin of the call, even long after the client gave up. A 404 only counts if the one
//! server that holds the name had to be considered, as in the rule `no_false_missing`.
//!
//! If a power loss takes away a content that was visible but not durable yet, this is modelled as a write of the
//! content that is visible afterwards. A client may have read the content that is lost. This is by design (the file is
//! renamed first, then the folder is synced) and not judged here. An acknowledged content must not be lost: see
//! `acknowledged_is_held`.
//!
//! **The rule only applies where the mode promises it**: all copies of the name were on the same Lode data server, and
//! its disk was never replaced and had no flipped bits. Otherwise there may be two copies, which is a documented limit
//! (runtime-smol/docs/cluster.md, "Without a catalog"; failure 9 of core/docs/seed.md §4), and only `seen_was_held` applies.
//! Names that the seed was asked to store are skipped, because it overwrites in place and stores half bodies (failures
//! 2, 4, 6, 7, 8). Objects under other names that its API servers forward are judged too, but their 404 means nothing.

use std::collections::BTreeSet;

use super::facts::{Facts, Name, content_seen};
use super::linearize::{Entry, Model, Search, linearize};
use super::verdict::{Span, Told, Verdict};
use crate::base::node::Node;
use crate::history::{Asked, Call, ContentId, Holding, HoldingEnd, Outcome};

/// The search gives up after this many configurations, which takes some tenths of a second. If few calls overlap, there
/// is one configuration per call. Measured on random histories of sixty calls on one name, most of them overlapping,
/// one in a hundred needs more.
const MAX_CONFIGURATIONS: usize = 20_000;

/// Looks for an order for each name that was only on one data server.
#[must_use]
pub fn check(facts: &Facts<'_>) -> Verdict {
    let mut verdict = Verdict::new("linearizable");
    for name in facts.names() {
        if let Some(holdings) = only_copy(facts, name) {
            verdict.judged += 1;
            judge(facts, name, holdings, &mut verdict);
        }
    }
    verdict
}

fn judge(facts: &Facts<'_>, name: &Name<'_>, holdings: &[&Holding], verdict: &mut Verdict) {
    let mut events = events_of_calls(facts, name, holdings);
    events.extend(losses_of_power(holdings));
    drop_what_explains_nothing(&mut events);
    let (causes, entries): (Vec<_>, Vec<_>) = events.into_iter().map(|event| (event.cause, event.entry)).unzip();
    match linearize(&Register, &entries, MAX_CONFIGURATIONS) {
        Search::Found { .. } => {}
        Search::Undecided => verdict.undecided += 1,
        Search::Impossible { order } => blame(name, &order, &causes, &entries, verdict),
    }
}

/// A name, modelled as a register.
struct Register;

/// An operation on the register. `None` means "empty".
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Op {
    Write(Option<ContentId>),
    Read(Option<ContentId>),
    /// A client learned that there is some content.
    ReadSome,
}

impl Model for Register {
    type State = Option<ContentId>;
    type Op = Op;

    fn initial(&self) -> Self::State {
        None
    }

    fn step(&self, state: &Self::State, op: &Op) -> Option<Self::State> {
        match op {
            Op::Write(content) => Some(*content),
            Op::Read(content) => (content == state).then_some(*state),
            Op::ReadSome => state.is_some().then_some(*state),
        }
    }

    fn only_reads(&self, op: &Op) -> bool {
        match op {
            Op::Write(_) => false,
            Op::Read(_) | Op::ReadSome => true,
        }
    }

    fn can_still_come<'o>(&self, state: &Self::State, op: &Op, mut left: impl Iterator<Item = &'o Op>) -> bool {
        match op {
            Op::Read(content) => content == state || left.any(|left| *left == Op::Write(*content)),
            Op::Write(_) | Op::ReadSome => true,
        }
    }
}

/// An operation on the register and the call that caused it; `None` for a power loss.
struct Event<'a> {
    cause: Option<&'a Call>,
    entry: Entry<Op>,
}

/// The holdings on the only data server that ever had the name; `None` if the rule does not apply.
fn only_copy<'n, 'a>(facts: &Facts<'_>, name: &'n Name<'a>) -> Option<&'n [&'a Holding]> {
    if name.tainted {
        return None;
    }
    let mut servers = name.by_server();
    let (holdings, None) = (servers.next()?, servers.next()) else { return None };
    let spoiled = |holding: &&Holding| holding.rotten.is_some() || holding.ended_by == Some(HoldingEnd::DiskBlanked);
    let shared = facts.is_shared(holdings.first()?.node);
    (!shared && !holdings.iter().any(spoiled) && !may_lie_elsewhere(facts, name, holdings)).then_some(holdings)
}

/// Whether a content that a client knows of is on no recorded disk, while a second process with an unrecorded disk
/// exists.
fn may_lie_elsewhere(facts: &Facts<'_>, name: &Name<'_>, holdings: &[&Holding]) -> bool {
    let known_to_client = |call: &&Call| match (call.asked, &call.outcome) {
        (Asked::Put { content, .. }, Outcome::Stored) => Some(content),
        (_, outcome) => content_seen(outcome),
    };
    facts.is_any_shared()
        && name.calls.iter().filter_map(known_to_client).any(|seen| !holdings.iter().any(|held| held.content == seen))
}

fn events_of_calls<'a>(facts: &Facts<'_>, name: &Name<'a>, holdings: &[&Holding]) -> Vec<Event<'a>> {
    let holder = holdings.first().map(|holding| holding.node);
    let events = name.calls.iter().filter_map(|call| {
        let (op, certain) = match call.asked {
            Asked::Put { sound: false, .. } => return None,
            Asked::Put { content, .. } => (Op::Write(Some(content)), call.outcome == Outcome::Stored),
            Asked::Delete if call.outcome == Outcome::Removed => (Op::Write(None), true),
            Asked::Delete if call.outcome != Outcome::Missing => (Op::Write(None), false),
            Asked::Delete
            | Asked::Get { .. }
            | Asked::Head
            | Asked::Locate { .. }
            | Asked::Versions
            | Asked::List { .. } => (read(facts, name, call, holder)?, true),
        };
        let entry = Entry { op, began: call.began, ended: call.ended.filter(|_| certain) };
        Some(Event { cause: Some(*call), entry })
    });
    events.collect()
}

/// The read that the answer of this call implies; `None` if the answer says nothing about the register.
fn read(facts: &Facts<'_>, name: &Name<'_>, call: &Call, holder: Option<Node>) -> Option<Op> {
    let span = Span::from_call(call)?;
    match &call.outcome {
        Outcome::Body(_) | Outcome::Described { .. } => content_seen(&call.outcome).map(|seen| Op::Read(Some(seen))),
        Outcome::Missing => {
            let server_had_to_know = facts.had_to_know(call.server, holder?, span);
            let understood = !matches!((call.server, call.asked), (Node::Data(_), Asked::Locate { .. }));
            (server_had_to_know && understood).then_some(Op::Read(None))
        }
        Outcome::Unsatisfiable { size_bytes } => {
            only_content_of_size(name, *size_bytes).map(|seen| Op::Read(Some(seen)))
        }
        Outcome::Located { holders, .. } => holders.contains(&holder?).then_some(Op::ReadSome),
        Outcome::Pending
        | Outcome::Unknown
        | Outcome::HungUp
        | Outcome::Stored
        | Outcome::Removed
        | Outcome::CutBody
        | Outcome::Versions(_)
        | Outcome::Listed { .. }
        | Outcome::Refused { .. } => None,
    }
}

fn only_content_of_size(name: &Name<'_>, wanted_bytes: u64) -> Option<ContentId> {
    let mut fitting = name.calls.iter().filter_map(|call| match call.asked {
        Asked::Put { content, size_bytes, .. } if size_bytes == wanted_bytes => Some(content),
        Asked::Put { .. }
        | Asked::Get { .. }
        | Asked::Head
        | Asked::Delete
        | Asked::Locate { .. }
        | Asked::Versions
        | Asked::List { .. } => None,
    });
    fitting.next().filter(|_| fitting.next().is_none())
}

/// The effects of power losses on the register. Each one brought back a durable content that had been overwritten or
/// removed, or left nothing.
fn losses_of_power(holdings: &[&Holding]) -> Vec<Event<'static>> {
    let mut seen_before = BTreeSet::new();
    let mut lost: Option<&Holding> = None;
    let mut events = Vec::new();
    let mut write = |content, began, ended| {
        let entry = Entry { op: Op::Write(content), began, ended: Some(ended) };
        events.push(Event { cause: None, entry });
    };
    for (index, holding) in holdings.iter().enumerate() {
        if !seen_before.insert(holding.content) {
            let before = index.checked_sub(1).and_then(|index| holdings.get(index));
            let since = before.and_then(|before| before.until).unwrap_or(holding.from);
            write(Some(holding.content), since, holding.from);
        } else if let Some(at) = lost.and_then(|lost| lost.until) {
            write(None, at, at);
        }
        lost = Some(*holding).filter(|holding| holding.ended_by == Some(HoldingEnd::PowerLost));
    }
    if let Some(at) = lost.and_then(|lost| lost.until) {
        write(None, at, at);
    }
    events
}

/// Drops uncertain writes that explain no answer, because each of them doubles the work.
fn drop_what_explains_nothing(events: &mut Vec<Event<'_>>) {
    let read: Vec<Op> = events.iter().map(|event| event.entry.op).filter(|op| Register.only_reads(op)).collect();
    events.retain(|event| match event.entry.op {
        Op::Write(content) if event.entry.ended.is_none() => {
            read.contains(&Op::Read(content)) || (content.is_some() && read.contains(&Op::ReadSome))
        }
        Op::Write(_) | Op::Read(_) | Op::ReadSome => true,
    });
}

/// Reports the call that could not be explained. When no call can come next, this is the one of the remaining calls
/// that ended first.
fn blame(name: &Name<'_>, order: &[usize], causes: &[Option<&Call>], entries: &[Entry<Op>], verdict: &mut Verdict) {
    let left = entries.iter().zip(causes).enumerate().filter(|(index, _)| !order.contains(index));
    let ends = left.filter_map(|(_, (entry, cause))| Some((entry.ended?, entry.op, *cause)));
    let Some((at, op, cause)) = ends.min_by_key(|(at, ..)| *at) else { return };
    let state = order
        .iter()
        .filter_map(|index| entries.get(*index))
        .fold(None, |state, entry| Register.step(&state, &entry.op).unwrap_or(state));
    let what = cause.map_or_else(|| "a power failure".to_owned(), |call| Told(call).to_string());
    let explained = order.len();
    let text = format!(
        "no order of events explains the answers about name {}; the best order leaves content {} after {explained} \
         events and cannot explain {what}: {op:?}",
        name.id.0,
        state.map_or_else(|| "none".to_owned(), |content| content.0.to_string()),
    );
    let node = cause.map_or(Node::Broker, |call| call.server);
    verdict.blame(at, node, text);
}

#[cfg(test)]
mod tests;
