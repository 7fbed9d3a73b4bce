//! Checks of what clients cannot see: the contents of disks, what API servers believe, and the trace of every node.

use std::collections::BTreeSet;

use lode_core::base::time::Instant;

use super::{Seen, ensure, second};
use crate::base::coverage::{InnerPoint, Point};
use crate::base::node::Node;
use crate::base::trace::{MarkKind, MessageKind, Record};
use crate::history::{Belief, Holding, NameId};

impl<'a> Seen<'a> {
    /// Everything that any disk has held under this name, in the order in which it became visible.
    pub fn holdings(self, name: impl Into<u32>) -> impl Iterator<Item = &'a Holding> {
        let name = NameId(name.into());
        self.run.history.holdings.iter().filter(move |holding| holding.name == name)
    }

    /// The data servers whose disks have ever held the content of the PUT at `put_at`.
    pub fn holders(self, put_at: f64) -> Result<Vec<Node>, String> {
        // Search by content: no two PUTs have the same one, and with a catalog the file is named after a blob.
        let content = self.content(put_at)?;
        let holdings = self.run.history.holdings.iter().filter(|holding| holding.content == content);
        let nodes: BTreeSet<Node> = holdings.map(|holding| holding.node).collect();
        Ok(nodes.into_iter().collect())
    }

    /// The data servers whose disks held an intact copy of the content of the PUT at `put_at` at the second `at`.
    pub fn copies_at(self, put_at: f64, at: f64) -> Result<Vec<Node>, String> {
        let (content, at) = (self.content(put_at)?, second(at));
        let lay_there = |holding: &&Holding| {
            let is_sound = holding.rotten.is_none_or(|rotten| rotten > at);
            holding.content == content && holding.from <= at && holding.until.is_none_or(|until| until > at) && is_sound
        };
        let nodes: BTreeSet<Node> =
            self.run.history.holdings.iter().filter(lay_there).map(|holding| holding.node).collect();
        Ok(nodes.into_iter().collect())
    }

    /// Checks that exactly these data servers have ever held the content of the PUT at `put_at`.
    pub fn held_by(self, put_at: f64, expected: &[Node]) -> Result<(), String> {
        let holders = self.holders(put_at)?;
        ensure(holders == expected, || {
            format!("the object written at {put_at} s was on {} instead of {}", list(&holders), list(expected))
        })
    }

    /// Checks that the PUT at `put_at` was answered with 200 and that only this data server has ever held its content.
    pub fn stored_on(self, put_at: f64, only: Node) -> Result<(), String> {
        self.stored(put_at)?;
        self.held_by(put_at, &[only])
    }

    /// Checks that nothing has ever been visible under this name on any disk.
    pub fn nowhere(self, name: u16) -> Result<(), String> {
        let holders: Vec<Node> = self.holdings(name).map(|holding| holding.node).collect();
        ensure(holders.is_empty(), || format!("o{name} was on {}", list(&holders)))
    }

    /// What the API server believed about a data server, in chronological order.
    pub fn beliefs(self, api: Node, member: Node) -> impl Iterator<Item = &'a Belief> {
        self.run.history.beliefs.iter().filter(move |belief| (belief.api, belief.member) == (api, member))
    }

    /// Checks that no API server ever dropped a data server.
    pub fn nobody_forgotten(self) -> Result<(), String> {
        self.nobody_forgotten_before(f64::INFINITY)
    }

    /// Checks that no API server dropped a data server before this second.
    pub fn nobody_forgotten_before(self, until: f64) -> Result<(), String> {
        match self.marks(MarkKind::Expired).find(|(_, at, _)| *at < second(until)) {
            Some((api, at, text)) => Err(format!("at {at:?} {api} {text}")),
            None => Ok(()),
        }
    }

    /// Checks that no process ended, by itself or otherwise.
    pub fn nobody_ended(self) -> Result<(), String> {
        match self.marks(MarkKind::Stopped).next() {
            Some((node, at, text)) => Err(format!("at {at:?} {node} was {text}")),
            None => Ok(()),
        }
    }

    /// All marks of this kind: the node, the time and the text.
    pub fn marks(self, wanted: MarkKind) -> impl Iterator<Item = (Node, Instant, &'a str)> {
        self.records().iter().filter_map(move |record| match record {
            Record::Mark { at, node, kind, text } if *kind == wanted => Some((*node, *at, text.as_str())),
            Record::Mark { .. } | Record::Step { .. } | Record::Message { .. } => None,
        })
    }

    /// The time of the node's first mark of this kind from this second on.
    pub fn first_mark(self, node: Node, kind: MarkKind, from: f64) -> Result<Instant, String> {
        let mut marks = self.marks(kind).filter(|(on, at, _)| *on == node && *at >= second(from));
        let first = marks.next().map(|(_, at, _)| at);
        first.ok_or_else(|| format!("there is no mark {kind:?} of {node} after {from} s"))
    }

    /// When each message of this kind between the two nodes was sent and when it arrived. Lost messages are left out.
    pub fn messages(self, wanted: MessageKind, from: Node, to: Node) -> impl Iterator<Item = (Instant, Instant)> {
        self.records().iter().filter_map(move |record| match record {
            Record::Message { kind, from: source, to: target, sent, arrives: Some(arrives), .. }
                if (*kind, *source, *target) == (wanted, from, to) =>
            {
                Some((*sent, *arrives))
            }
            Record::Message { .. } | Record::Mark { .. } | Record::Step { .. } => None,
        })
    }

    /// Checks that the API server received a heartbeat of the data server in `from..until`.
    pub fn heard(self, api: Node, data: Node, from: f64, until: f64) -> Result<(), String> {
        let mut heard = self.messages(MessageKind::Heartbeat, data, api);
        ensure(heard.any(|(_, at)| second(from) <= at && at < second(until)), || {
            format!("{api} did not hear {data} between {from} s and {until} s")
        })
    }

    /// The inputs and effects of a node's state machine, in order.
    pub fn steps(self, of: Node) -> impl Iterator<Item = (Instant, &'a str, &'a [String])> {
        self.records().iter().filter_map(move |record| match record {
            Record::Step { at, node, input, effects } if *node == of => Some((*at, input.as_str(), effects.as_slice())),
            Record::Step { .. } | Record::Mark { .. } | Record::Message { .. } => None,
        })
    }

    /// Checks that this API server sent no query over the bus in `from..until`.
    pub fn asked_nobody(self, api: Node, from: f64, until: f64) -> Result<(), String> {
        let asked = self.records().iter().find(|record| {
            let is_query = matches!(record, Record::Message { kind: MessageKind::Query, .. });
            is_query && record.node() == api && second(from) <= record.at() && record.at() < second(until)
        });
        ensure(asked.is_none(), || format!("{api} has asked all data servers: {asked:?}"))
    }

    /// Checks that this coverage point was reached. If the event never happened, the scenario proves nothing.
    pub fn touched(self, point: Point) -> Result<(), String> {
        self.reached(point.into())
    }

    pub(crate) fn reached(self, point: InnerPoint) -> Result<(), String> {
        let row = self.run.coverage.row(point);
        ensure(row.hits > 0, || format!("this never happened: {}", row.name))
    }

    /// All records of the trace.
    #[must_use]
    pub fn records(self) -> &'a [Record] {
        self.run.trace.records()
    }
}

fn list(nodes: &[Node]) -> String {
    let names: Vec<_> = nodes.iter().map(ToString::to_string).collect();
    if names.is_empty() { "nobody".to_owned() } else { names.join(", ") }
}
