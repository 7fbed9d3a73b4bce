//! The timer that calls a state machine when nothing else happens.
//!
//! A machine changes its next deadline often; an API server does so with each heartbeat that it receives. So we do not
//! queue an event for every change. We only queue one if it is earlier than all events already in the queue. When an
//! event fires and the deadline has moved, the current deadline is queued instead. Each deadline keeps the position in
//! the event order that it got when it was first requested.

use std::collections::VecDeque;

use lode_core::base::time::Instant;

use super::queue::{Place, Queue};

/// The deadlines of one state machine.
#[derive(Debug, Default)]
pub(crate) struct Alarm {
    /// The current deadline in the world's time, and the same in the machine's own time.
    armed: Option<Instant>,
    armed_for: Option<Instant>,
    /// Deadlines that the machine has requested and may request again, ordered by time.
    wished: VecDeque<Place>,
    /// The events in the queue, the earliest last.
    queued: Vec<Place>,
}

impl Alarm {
    /// The time at which the machine must be called.
    pub(crate) const fn armed(&self) -> Option<Instant> {
        self.armed
    }

    /// Whether the timer is already set for this instant of the machine's own time. A change of the machine's clock
    /// must disarm the timer first.
    pub(crate) fn is_armed_for(&self, local: Option<Instant>) -> bool {
        local.is_some() && local == self.armed_for
    }

    /// Clears the deadline. Events in the queue stay there and do nothing.
    pub(crate) fn disarm(&mut self) {
        (self.armed, self.armed_for) = (None, None);
    }

    /// Resets the timer for a new run of the process, which must not get the events of the old one.
    pub(crate) fn forget(&mut self) {
        *self = Self::default();
    }

    /// Sets the deadline to `at`, which is `local` in the machine's own time. If no event in the queue is early enough,
    /// returns the place at which the caller must queue one.
    pub(crate) fn arm(&mut self, at: Option<Instant>, local: Option<Instant>, queue: &mut Queue) -> Option<Place> {
        (self.armed, self.armed_for) = (at, at.and(local));
        at.and_then(|at| {
            let place = self.place_of(at, queue);
            self.put(place)
        })
    }

    /// Handles an event of this timer. `Ok` means that the machine must be called now. `Err` holds the place of the
    /// next event, if the caller must queue one.
    pub(crate) fn comes(&mut self, armed: Instant, queue: &mut Queue) -> Result<(), Option<Place>> {
        if self.queued.last().copied() == queue.reached() {
            self.queued.pop();
        }
        match self.armed {
            None => Err(None),
            // The event of an earlier deadline has already fired, but had to wait because the process was suspended.
            Some(wish) if wish == armed || queue.reached().is_some_and(|(now, _)| wish <= now) => Ok(()),
            Some(wish) => {
                let place = self.place_of(wish, queue);
                Err(self.put(place))
            }
        }
    }

    fn put(&mut self, place: Place) -> Option<Place> {
        let is_earlier = self.queued.last().is_none_or(|earliest| place < *earliest);
        is_earlier.then(|| {
            self.queued.push(place);
            place
        })
    }

    fn place_of(&mut self, at: Instant, queue: &mut Queue) -> Place {
        while self.wished.front().copied().is_some_and(|first| Some(first) <= queue.reached()) {
            self.wished.pop_front();
        }
        if self.wished.back().is_none_or(|(last, _)| *last < at) {
            let place = (at, queue.reserve());
            self.wished.push_back(place);
            return place;
        }
        match self.wished.binary_search_by_key(&at, |(wished, _)| *wished) {
            Ok(found) => self.wished.get(found).copied().unwrap_or((at, u64::MAX)),
            Err(between) => {
                let place = (at, queue.reserve());
                self.wished.insert(between, place);
                place
            }
        }
    }
}
