//! Decides how long the upkeep rests after a step, which is a page or a batch of repairs. A rest is a multiple of the time that
//! the step took, so it suits fast and slow hardware.
//!
//! Without clients, each task rests on its own, by its [`Priority`]. With clients, all tasks also rest together. How long depends
//! on how much slower requests are during steps than between them. Both are measured all the time, so a change of the load is
//! not blamed on the upkeep. If requests suffer, most of the time is rest, and the median request meets no upkeep at all.
//!
//! Bursts of repairs are urgent, and rest less. That is not enough if latencies vary much, or if requests are longer than rests.
//! So their rests also grow for as long as most requests are *slow*: a fifth above the median of those that meet no step.

use core::mem::take;
use core::time::Duration;

use crate::base::id::RequestId;
use crate::base::time::Instant;

/// Clients count as present for this long after a request has begun.
const PRESENT_FOR: Duration = Duration::from_secs(1);
/// A step that took very long has waited for a timeout, or was limited by its bandwidth.
const LONGEST_REST: Duration = Duration::from_secs(2);
/// The shortest and the longest rest for clients, in per cent of the step. So the upkeep always has a quarter of the time.
const REST_PERCENT: (u32, u32) = (25, 300);
/// The rest after a burst from which requests suffer. Of requests that come at a fixed rate, three in five then meet no burst.
const BURST_REST_PERCENT: u32 = 150;
/// The longest rest after a burst. So repairs always have a tenth of the time.
const MOST_BURST_REST_PERCENT: u32 = 900;
/// Repairs expect clients back for this long after a long request would have ended.
const EXPECTED_FOR: Duration = Duration::from_secs(2);

/// How soon work must be done.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Priority {
    /// Copies are being made. This takes all the time that clients leave.
    High,
    /// This takes half of the time.
    Normal,
    /// This takes a tenth of the time.
    Low,
}

/// The least time from one regular pass over this many blobs to the next. A large store would otherwise never be idle.
pub(super) const fn least_period(blobs: u64) -> Duration {
    Duration::from_millis(blobs)
}

#[derive(Debug, Clone, Default)]
pub(super) struct Throttle {
    /// When the common rest ends.
    free_at: Instant,
    clients_until: Instant,
    expected_until: Instant,
    /// One request at a time is timed, which costs next to nothing.
    sample: Option<Sample>,
    during_steps: Median,
    between_steps: Median,
    /// How many samples were slow since the last review, and how many were not.
    slow: u64,
    quick: u64,
    /// The rest after a burst that the reviews have found necessary.
    needed_percent: u32,
}

#[derive(Debug, Clone, Copy)]
struct Sample {
    request: RequestId,
    began: Instant,
    is_during_step: bool,
}

/// Follows the median of a stream, by moving a little towards each value.
#[derive(Debug, Clone, Copy, Default)]
struct Median(Option<Duration>);

impl Median {
    fn add(&mut self, value: Duration) {
        let median = self.0.unwrap_or(value);
        let step = median / 16 + Duration::from_micros(1);
        self.0 = Some(value.clamp(median.saturating_sub(step), median + step));
    }
}

impl Throttle {
    /// No step begins before this time.
    pub(super) const fn free_at(&self) -> Instant {
        self.free_at
    }

    /// A client begins to read or write an object.
    pub(super) fn request_begins(&mut self, now: Instant, request: RequestId, is_during_step: impl FnOnce() -> bool) {
        self.clients_until = now + PRESENT_FOR;
        let longest = PRESENT_FOR + self.between_steps.0.unwrap_or_default() * 8;
        self.expected_until = self.expected_until.max(now + longest + EXPECTED_FOR);
        // The client of the sample may be gone, or have a long body.
        if let Some(sample) = self.sample.take_if(|sample| now - sample.began > longest) {
            self.add(longest, sample.is_during_step);
        }
        self.sample.get_or_insert_with(|| Sample { request, began: now, is_during_step: is_during_step() });
    }

    pub(super) fn request_ends(&mut self, now: Instant, request: RequestId, is_during_step: impl FnOnce() -> bool) {
        if let Some(sample) = self.sample.take_if(|sample| sample.request == request) {
            self.add(now - sample.began, sample.is_during_step || is_during_step());
        }
    }

    fn add(&mut self, latency: Duration, is_during_step: bool) {
        // Until a request has met no step, rests must grow.
        let is_slow = self.between_steps.0.is_none_or(|usual| latency > usual + usual / 5);
        *if is_slow { &mut self.slow } else { &mut self.quick } += 1;
        if is_during_step { &mut self.during_steps } else { &mut self.between_steps }.add(latency);
    }

    /// Until when repairs count on further requests.
    pub(super) const fn clients_expected_until(&self) -> Instant {
        self.expected_until
    }

    /// A burst and its rest are over. Their samples can double the next rest, or halve it. Few samples change it little.
    pub(super) fn review(&mut self) {
        let (slow, quick) = (take(&mut self.slow), take(&mut self.quick));
        let needed = u64::from(self.needed_percent) * (16 + 2 * slow + quick) / (16 + slow + 2 * quick);
        self.needed_percent = u32::try_from(needed).unwrap_or(u32::MAX).clamp(REST_PERCENT.0, MOST_BURST_REST_PERCENT);
        // Growth begins at the rest that has just proved too short.
        if slow > quick {
            self.needed_percent = self.burst_rest_percent();
        }
    }

    /// The rest after a burst of repairs, in per cent of the burst.
    pub(super) fn burst_rest_percent(&self) -> u32 {
        self.rest_percent().min(BURST_REST_PERCENT).max(self.needed_percent)
    }

    /// A batch that is part of a burst has ended.
    pub(super) fn burst_step_ends(&mut self, now: Instant, took: Duration) {
        self.rest_together(now, took * self.rest_percent().min(self.burst_rest_percent()) / 100);
    }

    fn rest_together(&mut self, now: Instant, rest: Duration) {
        self.sample.iter_mut().for_each(|sample| sample.is_during_step = true);
        if now < self.clients_until {
            self.free_at = self.free_at.max(now + rest.min(LONGEST_REST));
        }
    }

    /// Any other step has ended. Returns how long its own task rests.
    pub(super) fn step_ends(&mut self, now: Instant, took: Duration, priority: Priority) -> Duration {
        self.rest_together(now, took * self.rest_percent() / 100);
        match priority {
            Priority::High => Duration::ZERO,
            Priority::Normal => took,
            Priority::Low => took * 9,
        }
    }

    /// Rests are as long as steps when these slow requests down by a quarter.
    fn rest_percent(&self) -> u32 {
        let Some((during, between)) = self.during_steps.0.zip(self.between_steps.0) else { return 100 };
        let slower_percent = during.saturating_sub(between).as_nanos() * 100 / between.as_nanos().max(1);
        u32::try_from(4 * slower_percent).unwrap_or(u32::MAX).clamp(REST_PERCENT.0, REST_PERCENT.1)
    }
}

#[cfg(test)]
mod tests {
    use alloc::vec::Vec;

    use proptest::prelude::*;

    use super::*;

    const USUAL: Duration = Duration::from_millis(1);

    /// A request comes every 10 ms, and steps take 200 ms. Returns the median latency, and the per cent of time for steps.
    fn run(throttle: &mut Throttle, now: &mut Instant, during_step: Duration) -> (Duration, usize) {
        let (step, mut began, mut requests) = (200 * USUAL, None, Vec::new());
        for number in 0..2000 {
            *now = *now + 10 * USUAL;
            if began.take_if(|began| *now - *began >= step).is_some() {
                throttle.step_ends(*now, step, Priority::High);
            }
            began = began.or((throttle.free_at() <= *now).then_some(*now));
            let latency = if began.is_some() { during_step } else { USUAL };
            throttle.request_begins(*now, RequestId(number), || began.is_some());
            throttle.request_ends(*now + latency, RequestId(number), || false);
            requests.push((latency, began.is_some()));
        }
        requests.sort();
        (requests[1000].0, requests.iter().filter(|(_, is_during)| *is_during).count() / 20)
    }

    proptest! {
        #[test]
        fn the_median_at_most_doubles_and_the_upkeep_goes_on(percent in 100_u32..1000) {
            let (mut throttle, mut now) = (Throttle::default(), Instant::START);
            let (median, share) = run(&mut throttle, &mut now, USUAL * percent / 100);
            prop_assert!(median <= 2 * USUAL && share >= 24, "{median:?}, {share} %");
            let (_, share) = run(&mut throttle, &mut now, USUAL);
            prop_assert!(share >= 70, "{share} % although no client suffers");
            let later = now + 2 * LONGEST_REST;
            throttle.step_ends(later, USUAL, Priority::High);
            prop_assert!(throttle.free_at() <= later, "the clients have left");
        }
    }
}
