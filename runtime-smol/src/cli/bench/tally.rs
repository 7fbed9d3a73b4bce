//! Collects the results of requests: latencies, rates over time, and failures by kind.

use std::collections::BTreeMap;
use std::time::{Duration, Instant};

use super::error::{Count, Failed, FailureKind};
use super::latency::Latencies;
use super::work::Operation;

/// How the measured time is divided into slots.
#[derive(Debug, Clone, Copy)]
pub(super) struct Clock {
    pub(super) began: Instant,
    /// The length of a slot.
    pub(super) slot: Duration,
    /// How many slots are measured. `None`: all until the end.
    pub(super) slots: Option<usize>,
}

/// The results of all requests of some clients.
#[derive(Debug)]
pub(super) struct Tally {
    clock: Clock,
    by_operation: BTreeMap<Operation, Figures>,
    /// When the last request ended.
    ended: Instant,
    /// The processor time that the clients took.
    pub(super) cpu: Duration,
}

/// The results of all requests with the same operation.
#[derive(Debug, Default)]
pub(super) struct Figures {
    /// Only of successful requests.
    pub(super) latencies: Latencies,
    pub(super) slots: Vec<Slot>,
    pub(super) failed: BTreeMap<FailureKind, Count>,
}

/// The work done in one time slot. A request that spans several slots counts proportionally in each.
#[derive(Debug, Clone, Copy, Default, PartialEq)]
pub(super) struct Slot {
    pub(super) requests: f64,
    pub(super) bytes: f64,
}

impl Tally {
    pub(super) const fn new(clock: Clock) -> Self {
        Self { clock, by_operation: BTreeMap::new(), ended: clock.began, cpu: Duration::ZERO }
    }

    /// Records a successful request with a body of `bytes` bytes.
    pub(super) fn done(&mut self, operation: Operation, began: Instant, ended: Instant, bytes: u64) {
        let clock = self.clock;
        self.ended = self.ended.max(ended);
        let figures = self.of(operation);
        figures.latencies.record(ended.duration_since(began));
        clock.spread(&mut figures.slots, began, ended, bytes);
    }

    /// Records a failed request.
    pub(super) fn failed(&mut self, operation: Operation, ended: Instant, failed: Failed) {
        self.ended = self.ended.max(ended);
        let count = self.of(operation).failed.entry(failed.kind);
        count.or_insert(Count { times: 0, first: failed.detail }).times += 1;
    }

    /// Adds the results of other clients from the same time.
    pub(super) fn add(&mut self, other: Self) {
        self.ended = self.ended.max(other.ended);
        self.cpu += other.cpu;
        for (operation, figures) in other.by_operation {
            self.of(operation).add(figures);
        }
    }

    fn of(&mut self, operation: Operation) -> &mut Figures {
        self.by_operation.entry(operation).or_default()
    }

    /// The time until the last request finished.
    pub(super) fn elapsed(&self) -> Duration {
        self.ended.duration_since(self.clock.began)
    }

    /// The measured time.
    pub(super) fn measured(&self) -> Duration {
        let elapsed = self.elapsed();
        let slots = self.clock.slots.and_then(|slots| u32::try_from(slots).ok());
        slots.map_or(elapsed, |slots| elapsed.min(self.clock.slot * slots))
    }

    /// The length of a time slot.
    pub(super) const fn slot(&self) -> Duration {
        self.clock.slot
    }

    pub(super) const fn by_operation(&self) -> &BTreeMap<Operation, Figures> {
        &self.by_operation
    }

    /// All failures with their kinds.
    pub(super) fn failures(&self) -> impl Iterator<Item = (FailureKind, &Count)> {
        self.by_operation.values().flat_map(|figures| figures.failed.iter().map(|(error, count)| (*error, count)))
    }

    /// The number of finished requests, including failed ones.
    pub(super) fn requests(&self) -> u64 {
        let failed: u64 = self.failures().map(|(_, count)| count.times).sum();
        self.by_operation.values().map(|figures| figures.latencies.count()).sum::<u64>() + failed
    }
}

impl Figures {
    fn add(&mut self, other: Self) {
        self.latencies.add(&other.latencies);
        if self.slots.len() < other.slots.len() {
            self.slots.resize(other.slots.len(), Slot::default());
        }
        for (slot, more) in self.slots.iter_mut().zip(&other.slots) {
            slot.requests += more.requests;
            slot.bytes += more.bytes;
        }
        for (error, more) in other.failed {
            self.failed.entry(error).or_insert(Count { times: 0, first: more.first }).times += more.times;
        }
    }
}

impl Clock {
    /// Distributes a request over the time slots that it spans.
    fn spread(&self, slots: &mut Vec<Slot>, began: Instant, ended: Instant, bytes: u64) {
        let whole = ended.duration_since(began).as_secs_f64();
        let first = self.slot_of(began);
        for number in first..=self.slot_of(ended).max(first) {
            if self.slots.is_some_and(|slots| number >= slots) {
                return;
            }
            if slots.len() <= number {
                slots.resize(number + 1, Slot::default());
            }
            let slot_began = self.began + self.slot * u32::try_from(number).unwrap_or(u32::MAX);
            let within = ended.min(slot_began + self.slot).duration_since(began.max(slot_began)).as_secs_f64();
            let share = if whole > 0.0 { within / whole } else { 1.0 };
            if let Some(slot) = slots.get_mut(number) {
                slot.requests += share;
                slot.bytes += share * float(bytes);
            }
        }
    }

    fn slot_of(&self, at: Instant) -> usize {
        let number = at.duration_since(self.began).as_nanos() / self.slot.as_nanos().max(1);
        usize::try_from(number).unwrap_or(usize::MAX)
    }
}

/// Converts to floating point. Exact up to 2^53.
pub(super) const fn float(count: u64) -> f64 {
    count as f64
}

#[cfg(test)]
mod tests {
    use super::*;

    const SECOND: Duration = Duration::from_secs(1);

    #[test]
    fn a_request_counts_by_the_share_that_fell_into_the_time() {
        let began = Instant::now();
        let mut tally = Tally::new(Clock { began, slot: SECOND, slots: Some(2) });
        let at = |seconds: f64| began + SECOND.mul_f64(seconds);
        tally.done(Operation::Put, at(0.5), at(2.5), 200);
        tally.done(Operation::Put, at(0.25), at(0.5), 10);
        let slots = &tally.by_operation()[&Operation::Put].slots;
        assert_eq!(slots, &[Slot { requests: 1.25, bytes: 60.0 }, Slot { requests: 0.5, bytes: 100.0 }]);
        assert_eq!(tally.measured(), SECOND * 2);
    }

    #[test]
    fn failures_are_counted_by_kind_and_the_first_is_kept() {
        let began = Instant::now();
        let clock = Clock { began, slot: SECOND, slots: None };
        let (mut one, mut other) = (Tally::new(clock), Tally::new(clock));
        one.failed(Operation::Get, began, FailureKind::Lost.because("a"));
        other.failed(Operation::Get, began, FailureKind::Lost.because("b"));
        other.failed(Operation::Get, began, FailureKind::Refused(503).because("c"));
        other.done(Operation::Get, began, began + SECOND * 3, 1);
        one.add(other);
        let failures: Vec<_> = one.failures().map(|(error, count)| (error, count.times, &*count.first)).collect();
        assert_eq!(failures, [(FailureKind::Lost, 2, "a"), (FailureKind::Refused(503), 1, "c")]);
        assert_eq!((one.requests(), one.measured()), (4, SECOND * 3));
    }
}
