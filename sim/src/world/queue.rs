//! All future events, ordered by time. Events at the same instant keep the order in which they were scheduled.

use std::cmp::Reverse;
use std::collections::{BinaryHeap, VecDeque};

use lode_core::api_server::messages::ApiInput;
use lode_core::base::time::Instant;
use lode_core::data_server::messages::DataInput;

use super::bus::{Letter, Way};
use super::catalog::CatalogStep;
use super::disk::DiskStep;
use super::exchange::{ExchangeId, ExchangeStep};
use crate::base::node::Node;

/// A future event. An event for a specific run of a process names the run, and is ignored after that run has ended.
#[derive(Debug)]
pub(crate) enum Event {
    /// A client carries out an operation of the plan.
    Operation(usize),
    /// A fault of the plan begins.
    FaultBegins(usize),
    FaultEnds(usize),
    /// The timeout of a client ends.
    GivesUp(usize),
    /// A process starts.
    Starts(Node),
    /// The timer of a state machine fires. The machine is only called if it still wants to be called at this instant.
    Wake {
        node: Node,
        run: u32,
        armed: Instant,
    },
    /// A node tries to connect to the broker.
    Connects {
        node: Node,
        run: u32,
    },
    /// The queue of a node is bound.
    Binds {
        node: Node,
        session: u32,
    },
    /// A node notices that its connection to the broker is gone.
    Drops {
        node: Node,
        session: u32,
    },
    /// A node checks whether its connection to the broker still works.
    Watches {
        node: Node,
        session: u32,
    },
    /// A message from the bus reaches a node.
    Delivery {
        node: Node,
        session: u32,
        way: Way,
        letter: Letter,
    },
    /// The next step of an HTTP exchange.
    Exchange {
        exchange: ExchangeId,
        step: ExchangeStep,
    },
    /// The next step of a request to the catalog.
    Catalog {
        request: u64,
        step: CatalogStep,
    },
    /// A disk operation finishes.
    Disk {
        node: Node,
        run: u32,
        step: DiskStep,
    },
    /// An effect of an API server completes at once.
    Api {
        node: Node,
        run: u32,
        input: Box<ApiInput>,
    },
    /// An effect of a data server completes at once.
    Data {
        node: Node,
        run: u32,
        input: Box<DataInput>,
    },
    /// A timer of a seed server fires.
    Seed {
        node: Node,
        run: u32,
        step: super::seed::SeedStep,
    },
    /// A pause of an S3 client or handler is over.
    S3 {
        node: Node,
        step: u64,
    },
    /// The cluster has had the time to recover. Each name is read once more.
    FinalReads,
    /// An API server looks for changes that the change log lacks.
    Logs {
        node: Node,
        run: u32,
    },
}

/// All scheduled events.
///
/// At any time, most scheduled events are far in the future and are added in order of time anyway: the operations of
/// the plan, and the timeouts of clients and API servers. Each of these groups has its own lane, so the remaining queue
/// stays as small as the work that is really in progress.
///
/// The earliest of the remaining events are in a short sorted row, where finding and inserting is fast. All later
/// events are in a heap.
#[derive(Debug, Default)]
pub(crate) struct Queue {
    /// The sorted row. Its last entry is the next event.
    next: Vec<Arranged>,
    later: BinaryHeap<Reverse<Arranged>>,
    /// The events of the row and the heap, by index. If the row contained the events themselves, inserting would have
    /// to move them.
    events: Vec<Event>,
    free: Vec<u32>,
    lanes: [VecDeque<(Place, Event)>; 4],
    /// The earliest event in the lanes: its place, and the index of its lane.
    in_lanes: Option<(Place, usize)>,
    arranged: u64,
    reached: Option<Place>,
}

/// A place in the order of all events: the time, and a number that counts all scheduled events.
pub(crate) type Place = (Instant, u64);

/// Groups of events that are scheduled in order of time.
#[derive(Debug, Clone, Copy)]
pub(crate) enum Lane {
    /// The operations of the plan.
    Operations,
    /// Timeouts of clients.
    Patience,
    /// Timeouts of HTTP exchanges between servers.
    Timeouts,
    /// Timeouts of requests to the catalog.
    Catalog,
}

/// Maximum length of the row.
const ROW: usize = 64;

/// An entry of the row or the heap. One number holds the place and, in its lowest bits, the index of the event. So
/// little memory is moved, and one comparison is enough.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
struct Arranged(u128);

impl Queue {
    pub(crate) fn push(&mut self, at: Instant, event: Event) {
        let order = self.reserve();
        self.push_to((at, order), event);
    }

    /// Reserves a number in the order, for an event that may be scheduled later.
    pub(crate) fn reserve(&mut self) -> u64 {
        self.arranged += 1;
        self.arranged
    }

    /// Schedules an event at a place with a reserved number.
    pub(crate) fn push_to(&mut self, place: Place, event: Event) {
        assert!(self.reached.is_none_or(|(now, _)| place.0 >= now), "what is arranged is yet to come: {event:?}");
        let index = match self.free.pop() {
            Some(index) => index,
            None => u32::try_from(self.events.len()).unwrap_or(u32::MAX),
        };
        match self.events.get_mut(index as usize) {
            Some(slot) => *slot = event,
            None => self.events.push(event),
        }
        self.arrange(Arranged::at(place, index));
    }

    fn arrange(&mut self, new: Arranged) {
        if self.later.peek().is_some_and(|Reverse(first)| *first < new) {
            return self.later.push(Reverse(new));
        }
        let after = self.next.partition_point(|arranged| *arranged > new);
        self.next.insert(after, new);
        if self.next.len() > ROW {
            self.later.extend(self.next.drain(..ROW / 2).map(Reverse));
        }
    }

    /// The next event of the row and the heap.
    fn first(&mut self) -> Option<Arranged> {
        if self.next.is_empty() {
            self.next.extend((0..ROW / 2).map_while(|_| self.later.pop()).map(|Reverse(arranged)| arranged));
            self.next.reverse();
        }
        self.next.last().copied()
    }

    /// Schedules an event that is usually later than all others in its lane. If it is not, it goes into the heap.
    pub(crate) fn push_in_lane(&mut self, lane: Lane, at: Instant, event: Event) {
        let order = self.reserve();
        let place = (at, order);
        match self.lanes.get_mut(lane as usize) {
            Some(lane) if lane.back().is_none_or(|((last, _), _)| *last <= at) => lane.push_back((place, event)),
            Some(_) | None => return self.push_to(place, event),
        }
        if self.in_lanes.is_none_or(|(first, _)| place < first) {
            self.in_lanes = Some((place, lane as usize));
        }
    }

    /// Takes out the next event, if it happens at `end` or earlier.
    pub(crate) fn pop_until(&mut self, end: Instant) -> Option<(Instant, Event)> {
        let first = self.first();
        let lane = self.in_lanes.filter(|(place, _)| first.is_none_or(|first| *place < first.place()));
        let place = lane.map(|(place, _)| place).or(first.map(Arranged::place))?;
        if place.0 > end {
            return None;
        }
        self.reached = Some(place);
        let event = match lane {
            Some((_, lane)) => self.pop_lane(lane)?,
            None => {
                let first = self.next.pop()?;
                self.free.push(first.index());
                std::mem::replace(self.events.get_mut(first.index() as usize)?, Event::FinalReads)
            }
        };
        Some((place.0, event))
    }

    /// Whether an event waits for this time, or an earlier one.
    pub(crate) fn has_due(&mut self, at: Instant) -> bool {
        self.first().is_some_and(|first| first.place().0 <= at) || self.in_lanes.is_some_and(|(place, _)| place.0 <= at)
    }

    fn pop_lane(&mut self, lane: usize) -> Option<Event> {
        let (_, event) = self.lanes.get_mut(lane)?.pop_front()?;
        let firsts = self.lanes.iter().enumerate().filter_map(|(lane, all)| Some((all.front()?.0, lane)));
        self.in_lanes = firsts.min();
        Some(event)
    }

    /// The place of the current event.
    pub(crate) fn reached(&self) -> Option<Place> {
        self.reached
    }
}

impl Arranged {
    /// Number of bits for the index of an event. The higher bits hold the number in the order and the time.
    const INDEX_BITS: u32 = 24;

    fn at((at, order): Place, index: u32) -> Self {
        assert!(index >> Self::INDEX_BITS == 0 && order.leading_zeros() >= Self::INDEX_BITS, "no run is so long");
        Self(u128::from(at.as_nanos()) << 64 | u128::from(order << Self::INDEX_BITS | u64::from(index)))
    }

    #[allow(clippy::cast_possible_truncation, reason = "the parts are taken apart")]
    const fn place(self) -> Place {
        (Instant::from_nanos((self.0 >> 64) as u64), self.0 as u64 >> Self::INDEX_BITS)
    }

    #[allow(clippy::cast_possible_truncation, reason = "the parts are taken apart")]
    const fn index(self) -> u32 {
        self.0 as u32 & ((1 << Self::INDEX_BITS) - 1)
    }
}
