//! The active faults, and what they affect.

use std::time::Duration;

use lode_core::base::time::Instant;

use crate::base::node::Node;
use crate::plan::FaultKind;
use crate::plan::kind::{Kind, Subject};

/// The active faults.
#[derive(Debug, Default)]
pub(crate) struct Faults {
    active: Vec<Active>,
}

#[derive(Debug)]
struct Active {
    index: usize,
    until: Instant,
    kind: Kind,
    subject: Subject,
    strength: i128,
}

impl Faults {
    pub(crate) fn begin(&mut self, index: usize, until: Instant, fault: &FaultKind) {
        let (kind, subject, strength) = (fault.kind(), fault.subject(), fault.strength());
        self.active.push(Active { index, until, kind, subject, strength });
    }

    pub(crate) fn end(&mut self, index: usize) {
        self.active.retain(|active| active.index != index);
    }

    /// When the link from one node to the other works again; `None` if it works now.
    #[inline]
    pub(crate) fn blocked_until(&self, from: Node, to: Node) -> Option<Instant> {
        if self.is_empty() || from == to { None } else { self.blocked_by_some_until(from, to) }
    }

    fn blocked_by_some_until(&self, from: Node, to: Node) -> Option<Instant> {
        let blocks = |active: &&Active| match (active.kind, active.subject) {
            (Kind::Partition, Subject::Link(a, b)) => (a, b) == (from, to) || (b, a) == (from, to),
            (Kind::OneWay, Subject::Link(source, target)) => (source, target) == (from, to),
            (Kind::Isolated, Subject::Node(node)) => node == from || node == to,
            (Kind::BrokerHangs, _) => from == Node::Broker || to == Node::Broker,
            (_, Subject::Broker | Subject::Node(_) | Subject::Link(..)) => false,
        };
        self.active.iter().filter(blocks).map(|active| active.until).max()
    }

    /// Whether a fault of this kind is active on the broker.
    pub(crate) fn broker(&self, kind: Kind) -> bool {
        self.active.iter().any(|active| active.kind == kind)
    }

    /// Whether a fault of this kind is active on the node.
    pub(crate) fn on(&self, kind: Kind, node: Node) -> bool {
        self.active_on(kind, node).next().is_some()
    }

    /// When the last active fault of this kind on the node ends, if there is one.
    pub(crate) fn until(&self, kind: Kind, node: Node) -> Option<Instant> {
        self.active_on(kind, node).map(|active| active.until).max()
    }

    /// The strength of the strongest active fault of this kind on the node, in the kind's measure.
    pub(crate) fn strength(&self, kind: Kind, node: Node) -> Option<i128> {
        self.active_on(kind, node).map(|active| active.strength).max()
    }

    /// The probability, in thousandths, of the strongest fault of this kind on either node; 0 if there is none.
    #[inline]
    pub(crate) fn permille(&self, kind: Kind, one: Node, other: Node) -> u16 {
        if self.is_empty() { 0 } else { self.permille_of_some(kind, one, other) }
    }

    fn permille_of_some(&self, kind: Kind, one: Node, other: Node) -> u16 {
        let strongest = self.strength(kind, one).max(self.strength(kind, other)).unwrap_or(0);
        u16::try_from(strongest).unwrap_or(1000)
    }

    /// The longest delay that a fault of this kind on either node may cause.
    #[inline]
    pub(crate) fn longest(&self, kind: Kind, one: Node, other: Node) -> Option<Duration> {
        if self.is_empty() { None } else { self.longest_of_some(kind, one, other) }
    }

    fn longest_of_some(&self, kind: Kind, one: Node, other: Node) -> Option<Duration> {
        let strongest = self.strength(kind, one).max(self.strength(kind, other))?;
        Some(Duration::from_micros(u64::try_from(strongest).unwrap_or(0)))
    }

    pub(crate) fn len(&self) -> usize {
        self.active.len()
    }

    pub(crate) fn is_empty(&self) -> bool {
        self.active.is_empty()
    }

    fn active_on(&self, kind: Kind, node: Node) -> impl Iterator<Item = &Active> {
        self.active.iter().filter(move |active| active.kind == kind && active.subject == Subject::Node(node))
    }
}
