//! Collects the results of requests: latencies, rates over time, and failures by kind.

use std::collections::BTreeMap;
use std::time::{Duration, Instant};

use super::error::{Failed, FailureCount, FailureKind};
use super::latency::Latencies;
use super::work::Operation;

/// How the measured time is divided into slots.
#[derive(Debug, Clone, Copy)]
pub(super) struct Clock {
    pub(super) began: Instant,
    /// The length of a slot.
    pub(super) slot: Duration,
    /// How many slots are measured. With `None`, slots are added until the phase ends.
    pub(super) slots: Option<usize>,
}

/// The results of all requests of some clients.
#[derive(Debug)]
pub(super) struct Tally {
    clock: Clock,
    by_operation: BTreeMap<Operation, OperationStats>,
    /// When the last request ended.
    ended: Instant,
    /// The CPU time that the clients have used.
    pub(super) cpu: Duration,
}

/// The results of all requests with the same operation.
#[derive(Debug, Default)]
pub(super) struct OperationStats {
    /// The latencies and slots include only successful requests.
    pub(super) latencies: Latencies,
    pub(super) slots: Vec<Slot>,
    pub(super) failed: BTreeMap<FailureKind, FailureCount>,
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
    pub(super) fn record_success(&mut self, operation: Operation, began: Instant, ended: Instant, bytes: u64) {
        let clock = self.clock;
        self.ended = self.ended.max(ended);
        let stats = self.stats_mut(operation);
        stats.latencies.record(ended.duration_since(began));
        clock.spread(&mut stats.slots, began, ended, bytes);
    }

    /// Records a failed request.
    pub(super) fn record_failure(&mut self, operation: Operation, ended: Instant, failed: Failed) {
        self.ended = self.ended.max(ended);
        let entry = self.stats_mut(operation).failed.entry(failed.kind);
        let count = entry.or_insert(FailureCount { times: 0, first: failed.detail });
        count.times += 1;
    }

    /// Adds the results of other clients from the same time.
    pub(super) fn add(&mut self, other: Self) {
        self.ended = self.ended.max(other.ended);
        self.cpu += other.cpu;
        for (operation, stats) in other.by_operation {
            self.stats_mut(operation).add(stats);
        }
    }

    fn stats_mut(&mut self, operation: Operation) -> &mut OperationStats {
        self.by_operation.entry(operation).or_default()
    }

    /// The time until the last request finished.
    pub(super) fn elapsed(&self) -> Duration {
        self.ended.duration_since(self.clock.began)
    }

    /// The time over which rates are calculated. It leaves out the time that the last requests ran past the deadline.
    pub(super) fn measured(&self) -> Duration {
        let elapsed = self.elapsed();
        let slots = self.clock.slots.and_then(|slots| u32::try_from(slots).ok());
        slots.map_or(elapsed, |slots| elapsed.min(self.clock.slot * slots))
    }

    /// The length of a time slot.
    pub(super) const fn slot(&self) -> Duration {
        self.clock.slot
    }

    pub(super) const fn by_operation(&self) -> &BTreeMap<Operation, OperationStats> {
        &self.by_operation
    }

    /// All failures with their kinds.
    pub(super) fn failures(&self) -> impl Iterator<Item = (FailureKind, &FailureCount)> {
        self.by_operation.values().flat_map(|stats| stats.failed.iter().map(|(kind, count)| (*kind, count)))
    }

    /// The number of finished requests, including failed ones.
    pub(super) fn requests(&self) -> u64 {
        let failed: u64 = self.failures().map(|(_, count)| count.times).sum();
        let succeeded: u64 = self.by_operation.values().map(|stats| stats.latencies.count()).sum();
        succeeded + failed
    }
}

impl OperationStats {
    fn add(&mut self, other: Self) {
        self.latencies.add(&other.latencies);
        if self.slots.len() < other.slots.len() {
            self.slots.resize(other.slots.len(), Slot::default());
        }
        for (slot, more) in self.slots.iter_mut().zip(&other.slots) {
            slot.requests += more.requests;
            slot.bytes += more.bytes;
        }
        for (kind, more) in other.failed {
            self.failed.entry(kind).or_insert(FailureCount { times: 0, first: more.first }).times += more.times;
        }
    }
}

impl Clock {
    /// Distributes a request over the time slots that it spans.
    fn spread(&self, slots: &mut Vec<Slot>, began: Instant, ended: Instant, bytes: u64) {
        let request_seconds = ended.duration_since(began).as_secs_f64();
        let first = self.slot_number(began);
        for number in first..=self.slot_number(ended).max(first) {
            if self.slots.is_some_and(|slots| number >= slots) {
                return;
            }
            if slots.len() <= number {
                slots.resize(number + 1, Slot::default());
            }
            let slot_began = self.began + self.slot * u32::try_from(number).unwrap_or(u32::MAX);
            let seconds_in_slot = ended.min(slot_began + self.slot).duration_since(began.max(slot_began)).as_secs_f64();
            let share = if request_seconds > 0.0 { seconds_in_slot / request_seconds } else { 1.0 };
            if let Some(slot) = slots.get_mut(number) {
                slot.requests += share;
                slot.bytes += share * float(bytes);
            }
        }
    }

    fn slot_number(&self, at: Instant) -> usize {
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
        tally.record_success(Operation::Put, at(0.5), at(2.5), 200);
        tally.record_success(Operation::Put, at(0.25), at(0.5), 10);
        let slots = &tally.by_operation()[&Operation::Put].slots;
        assert_eq!(slots, &[Slot { requests: 1.25, bytes: 60.0 }, Slot { requests: 0.5, bytes: 100.0 }]);
        assert_eq!(tally.measured(), SECOND * 2);
    }

    #[test]
    fn failures_are_counted_by_kind_and_the_first_is_kept() {
        let began = Instant::now();
        let clock = Clock { began, slot: SECOND, slots: None };
        let mut one = Tally::new(clock);
        let mut other = Tally::new(clock);
        one.record_failure(Operation::Get, began, FailureKind::Lost.because("a"));
        other.record_failure(Operation::Get, began, FailureKind::Lost.because("b"));
        other.record_failure(Operation::Get, began, FailureKind::Refused(503).because("c"));
        other.record_success(Operation::Get, began, began + SECOND * 3, 1);
        one.add(other);
        let failures: Vec<_> = one.failures().map(|(kind, count)| (kind, count.times, &*count.first)).collect();
        assert_eq!(failures, [(FailureKind::Lost, 2, "a"), (FailureKind::Refused(503), 1, "c")]);
        assert_eq!((one.requests(), one.measured()), (4, SECOND * 3));
    }
}
