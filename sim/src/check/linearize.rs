//! Looks for one order of calls that explains all answers, such that each call takes effect at one instant between its
//! begin and its end.
//!
//! The search is the algorithm of Wing & Gong ("Testing and verifying concurrent objects", 1993), which tries all calls
//! that may come next one after another. It uses Lowe's cache ("Testing for linearizability", 2016): if a set of calls
//! has led to a state from which there is no solution, this is found out only once. Four things keep the search fast:
//! - A read that may come next and fits the state is taken at once. Every order that works with a later read also works
//!   with this one.
//! - If two calls do the same and both are optional, the one that began earlier is tried first.
//! - The search goes back as soon as there is a read of a value that no remaining call can write.
//! - It gives up after a number of configurations, and reports that.

use std::collections::BTreeSet;

use lode_core::base::time::Instant;

/// The object that the calls operate on, described by the operations that are possible in each state.
pub trait Model {
    type State: Clone + Ord;
    /// A call together with its answer.
    type Op: PartialEq;

    /// The state before all calls.
    fn initial(&self) -> Self::State;

    /// The state after the call; `None` if this answer is impossible in this state.
    fn step(&self, state: &Self::State, op: &Self::Op) -> Option<Self::State>;

    /// Whether the call never changes any state.
    fn only_reads(&self, op: &Self::Op) -> bool;

    /// Whether a read can still happen if only the calls in `left` may come before it. This is only used to save time,
    /// so "yes" is always a safe answer.
    fn can_still_come<'o>(&self, state: &Self::State, op: &Self::Op, left: impl Iterator<Item = &'o Self::Op>) -> bool
    where
        Self::Op: 'o;
}

/// A call, as the search needs it.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Entry<Op> {
    /// The operation and its answer.
    pub op: Op,
    /// When it began.
    pub began: Instant,
    /// When the call had certainly taken effect. `None` if this is unknown: then it may take effect at any time after
    /// it began, or never.
    pub ended: Option<Instant>,
}

/// The result of a search. Calls are identified by their index in the given list.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Search {
    /// This order explains all answers. Calls that are not in it never took effect.
    Found { order: Vec<usize> },
    /// No order explains all answers.
    Impossible {
        /// One of the longest orders that were found. No remaining call can come next.
        order: Vec<usize>,
    },
    /// There are too many calls, or the search gave up.
    Undecided,
}

/// Maximum number of calls.
pub const MAX_ENTRIES: usize = 128;

/// Looks for an order. Gives up after `max_configurations` configurations. A configuration is a set of calls that have
/// taken effect, together with a state.
pub fn linearize<M: Model>(model: &M, entries: &[Entry<M::Op>], max_configurations: usize) -> Search {
    if entries.len() > MAX_ENTRIES {
        return Search::Undecided;
    }
    let mut by_begin: Vec<usize> = (0..entries.len()).collect();
    by_begin.sort_by_key(|&index| entries.get(index).map(|entry| entry.began));
    let sorted: Vec<_> = by_begin.iter().filter_map(|&index| entries.get(index)).collect();
    let mut search = Searching {
        model,
        entries: sorted,
        max_configurations,
        seen: BTreeSet::new(),
        order: Vec::new(),
        furthest: Vec::new(),
    };
    let found = search.explore(0, &model.initial());
    let named = |order: Vec<usize>| order.into_iter().filter_map(|place| by_begin.get(place).copied()).collect();
    match found {
        Explored::Found => Search::Found { order: named(search.order) },
        Explored::Nothing => Search::Impossible { order: named(search.furthest) },
        Explored::GaveUp => Search::Undecided,
    }
}

struct Searching<'a, M: Model> {
    model: &'a M,
    /// Ordered by the time at which they began.
    entries: Vec<&'a Entry<M::Op>>,
    max_configurations: usize,
    /// Configurations that lead to no solution.
    seen: BTreeSet<(u128, M::State)>,
    order: Vec<usize>,
    furthest: Vec<usize>,
}

enum Explored {
    Found,
    Nothing,
    GaveUp,
}

impl<M: Model> Searching<'_, M> {
    /// Continues the search from this configuration. `done` has a bit for each call that has taken effect.
    fn explore(&mut self, mut done: u128, state: &M::State) -> Explored {
        let length_before = self.order.len();
        done = self.take_reads(done, state);
        let Some(earliest_end) = self.earliest_end(done) else {
            return Explored::Found;
        };
        if self.order.len() > self.furthest.len() {
            self.furthest.clone_from(&self.order);
        }
        if !self.is_hopeless(done, state) && self.seen.insert((done, state.clone())) {
            if self.seen.len() > self.max_configurations {
                return Explored::GaveUp;
            }
            match self.explore_next(done, state, earliest_end) {
                Explored::Nothing => {}
                ended @ (Explored::Found | Explored::GaveUp) => return ended,
            }
        }
        self.order.truncate(length_before);
        Explored::Nothing
    }

    /// Tries each call that may come next. Calls that must have taken effect come first, because most of the others
    /// never did.
    fn explore_next(&mut self, done: u128, state: &M::State, earliest_end: Instant) -> Explored {
        for certain in [true, false] {
            for place in 0..self.entries.len() {
                let Some(entry) = self.may_come_next(place, done, earliest_end) else { continue };
                if entry.ended.is_some() != certain || (!certain && self.has_earlier_twin(place, done)) {
                    continue;
                }
                let Some(next) = self.model.step(state, &entry.op) else { continue };
                self.order.push(place);
                match self.explore(done | bit(place), &next) {
                    Explored::Nothing => {}
                    ended @ (Explored::Found | Explored::GaveUp) => return ended,
                }
                self.order.pop();
            }
        }
        Explored::Nothing
    }

    fn take_reads(&mut self, mut done: u128, state: &M::State) -> u128 {
        // Each read that is taken may allow other calls to begin.
        while let Some(earliest_end) = self.earliest_end(done) {
            let done_before = done;
            for place in 0..self.entries.len() {
                let Some(entry) = self.may_come_next(place, done, earliest_end) else { continue };
                if self.model.only_reads(&entry.op) && self.model.step(state, &entry.op).is_some() {
                    done |= bit(place);
                    self.order.push(place);
                }
            }
            if done == done_before {
                return done;
            }
        }
        done
    }

    /// Returns the call if it has not taken effect yet, and no other call has to take effect before it.
    fn may_come_next(&self, place: usize, done: u128, earliest_end: Instant) -> Option<&Entry<M::Op>> {
        let entry = *self.entries.get(place)?;
        (done & bit(place) == 0 && entry.began <= earliest_end).then_some(entry)
    }

    /// The earliest end of all calls that still have to take effect. Every call that begins later must come after that
    /// one. `None` if no such call is left.
    fn earliest_end(&self, done: u128) -> Option<Instant> {
        let left = self.entries.iter().enumerate().filter(|(place, _)| done & bit(*place) == 0);
        left.filter_map(|(_, entry)| entry.ended).min()
    }

    /// Whether there is a read of a value that no remaining call can write.
    fn is_hopeless(&self, done: u128, state: &M::State) -> bool {
        let left =
            || self.entries.iter().enumerate().filter(|(place, _)| done & bit(*place) == 0).map(|(_, entry)| entry);
        let mut reads = left().filter(|entry| entry.ended.is_some() && self.model.only_reads(&entry.op));
        reads.any(|read| !self.model.can_still_come(state, &read.op, left().map(|entry| &entry.op)))
    }

    fn has_earlier_twin(&self, place: usize, done: u128) -> bool {
        let Some(entry) = self.entries.get(place) else { return false };
        let earlier = self.entries.iter().enumerate().take(place);
        earlier.filter(|(twin, _)| done & bit(*twin) == 0).any(|(_, twin)| twin.ended.is_none() && twin.op == entry.op)
    }
}

const fn bit(place: usize) -> u128 {
    1 << place
}

#[cfg(test)]
mod tests;
