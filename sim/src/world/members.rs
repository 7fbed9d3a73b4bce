//! The data servers that an API server must consider alive: a simple model of the heartbeats that it has received, in
//! its own time.
//!
//! The model is compared after each step, even in clusters with a thousand data servers, so no function here may loop
//! over all of them.

use std::collections::VecDeque;
use std::time::Duration;

use lode_core::base::time::Instant;

use super::bus::Heard;
use super::watch::Noticed;
use crate::base::node::Node;

/// The data servers that sent a heartbeat within the expiry period. The set does not change while the bus is down.
#[derive(Debug, Default)]
pub(crate) struct Members {
    /// All data servers, indexed by their slot.
    all: Vec<Member>,
    live: usize,
    /// The expiry times and slots, ordered by time. Only the latest entry of a slot counts.
    expiries: VecDeque<(Instant, usize)>,
    bus_is_up: bool,
    joins: u64,
}

#[derive(Debug, Clone, Copy)]
struct Member {
    node: Node,
    expires: Option<Instant>,
    /// The index of its entry in the history's list of beliefs.
    belief: Option<usize>,
}

const NOBODY: Member = Member { node: Node::Broker, expires: None, belief: None };

/// The members that a step has added or removed.
#[derive(Debug, Default)]
pub(crate) struct Change {
    /// The slots of the expired members.
    pub(crate) expired: Vec<usize>,
    pub(crate) joined: Option<(usize, Heard)>,
}

impl Change {
    pub(crate) fn is_any(&self) -> bool {
        !self.expired.is_empty() || self.joined.is_some()
    }
}

impl Members {
    /// Advances the time and handles an input. Members expire after `expiry`, and there are at most `bound` of them.
    pub(crate) fn step(
        &mut self,
        local: Instant,
        noticed: &Noticed,
        slot_of: impl Fn(Node) -> usize,
        (expiry, bound): (Duration, usize),
    ) -> Change {
        let mut change = Change { expired: self.expire(local), joined: None };
        match noticed {
            Noticed::BusUp => {
                self.bus_is_up = true;
                self.expiries.clear();
                for (slot, member) in self.all.iter_mut().enumerate().filter(|(_, member)| member.expires.is_some()) {
                    member.expires = Some(local + expiry);
                    self.expiries.push_back((local + expiry, slot));
                }
            }
            Noticed::BusDown => self.bus_is_up = false,
            Noticed::Heard(heard) => {
                let slot = slot_of(heard.member);
                if self.heard(slot, heard.member, local + expiry, bound) {
                    change.joined = Some((slot, *heard));
                }
            }
            Noticed::Asked { .. }
            | Noticed::Gone(_)
            | Noticed::AnsweredDirectly
            | Noticed::Passed(_)
            | Noticed::Nothing => {}
        }
        self.skip_renewed();
        change
    }

    /// Number of joins so far. A member that rejoins counts again.
    pub(crate) fn joins(&self) -> u64 {
        self.joins
    }

    pub(crate) fn len(&self) -> usize {
        self.live
    }

    /// When the next member expires.
    pub(crate) fn next_expiry(&self) -> Option<Instant> {
        self.expiries.front().map(|(at, _)| *at).filter(|_| self.bus_is_up)
    }

    pub(crate) fn is_live(&self, slot: usize) -> bool {
        self.all.get(slot).is_some_and(|member| member.expires.is_some())
    }

    pub(crate) fn node(&self, slot: usize) -> Node {
        self.all.get(slot).map_or(Node::Broker, |member| member.node)
    }

    pub(crate) fn belief_mut(&mut self, slot: usize) -> Option<&mut Option<usize>> {
        self.all.get_mut(slot).map(|member| &mut member.belief)
    }

    /// The indexes of all beliefs in the history that have not ended.
    pub(crate) fn beliefs(&self) -> impl Iterator<Item = usize> + '_ {
        self.all.iter().filter_map(|member| member.belief)
    }

    fn expire(&mut self, local: Instant) -> Vec<usize> {
        let mut expired = Vec::new();
        while let Some(&(at, slot)) = self.expiries.front()
            && at <= local
            && self.bus_is_up
        {
            self.expiries.pop_front();
            if let Some(member) = self.all.get_mut(slot).filter(|member| member.expires == Some(at)) {
                member.expires = None;
                self.live -= 1;
                expired.push(slot);
            }
        }
        expired
    }

    /// Handles a heartbeat. Returns whether the sender is a new member.
    fn heard(&mut self, slot: usize, node: Node, expires: Instant, bound: usize) -> bool {
        if self.all.len() <= slot {
            self.all.resize(slot + 1, NOBODY);
        }
        let is_full = self.live >= bound;
        let Some(member) = self.all.get_mut(slot) else { return false };
        let known = member.expires.is_some();
        if !known && is_full {
            return false;
        }
        (member.node, member.expires) = (node, Some(expires));
        self.live += usize::from(!known);
        self.joins += u64::from(!known);
        self.expiries.push_back((expires, slot));
        !known
    }

    fn skip_renewed(&mut self) {
        while let Some(&(at, slot)) = self.expiries.front()
            && self.all.get(slot).is_none_or(|member| member.expires != Some(at))
        {
            self.expiries.pop_front();
        }
    }
}
