//! The common interface of all state machines in this crate: inputs and the time go in, effects come out.

use alloc::vec::Vec;

use crate::base::time::Instant;

/// A state machine that does no I/O of its own.
///
/// The contract between a machine and its driver:
///
/// 1. Time comes in as `now`, which never goes back from call to call.
/// 2. Timers that are due at `now` fire before the machine looks at `input`.
/// 3. Every effect of a call is in the sink when the call returns. The machine keeps no queue of effects.
/// 4. After a call, [`next_deadline`](Machine::next_deadline) is later than `now`, or `None`. At that instant or later,
///    but never earlier, the driver calls `handle` with [`deadline_reached`](Machine::deadline_reached).
/// 5. Every effect that can fail carries an id and gets exactly one completion input.
/// 6. The same inputs at the same instants give the same effects, bit for bit.
pub trait Machine {
    /// The events that the machine handles.
    type Input;
    /// The actions that the machine requests from its driver.
    type Effect;

    /// The input for the event that the instant of [`next_deadline`](Machine::next_deadline) has been reached.
    fn deadline_reached() -> Self::Input;

    /// Handles one input at the instant `now` and appends the resulting actions to `effects`.
    fn handle(&mut self, now: Instant, input: Self::Input, effects: &mut Effects<Self::Effect>);

    /// The next instant at which the driver must call the machine even if nothing else happens.
    fn next_deadline(&self) -> Option<Instant>;
}

/// A list of effects, in the order in which the driver must begin them.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Effects<E> {
    queued: Vec<E>,
}

impl<E> Effects<E> {
    /// An empty sink.
    #[must_use]
    pub const fn new() -> Self {
        Self { queued: Vec::new() }
    }

    /// Appends one effect.
    pub fn push(&mut self, effect: E) {
        self.queued.push(effect);
    }

    /// Appends several effects.
    pub fn extend(&mut self, effects: impl IntoIterator<Item = E>) {
        self.queued.extend(effects);
    }

    /// Removes and returns all effects, first to last.
    pub fn drain(&mut self) -> impl Iterator<Item = E> + '_ {
        self.queued.drain(..)
    }

    /// Iterates over the effects, first to last.
    pub fn iter(&self) -> core::slice::Iter<'_, E> {
        self.queued.iter()
    }

    /// The number of effects not yet taken.
    #[must_use]
    pub fn len(&self) -> usize {
        self.queued.len()
    }

    /// Whether there are no effects left to take.
    #[must_use]
    pub fn is_empty(&self) -> bool {
        self.queued.is_empty()
    }
}

impl<'a, E> IntoIterator for &'a Effects<E> {
    type Item = &'a E;
    type IntoIter = core::slice::Iter<'a, E>;

    fn into_iter(self) -> Self::IntoIter {
        self.iter()
    }
}

impl<E> Default for Effects<E> {
    fn default() -> Self {
        Self::new()
    }
}
