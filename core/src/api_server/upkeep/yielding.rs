//! Makes repairs that have no rate yield to clients.
//!
//! Without clients, one batch follows another. With clients, batches run in bursts. A rest follows each burst, and the
//! [`throttle`](super::throttle) says how many times as long it is.
//!
//! If several API servers did that, the bursts of one would fill the rests of another. And one without clients would never
//! rest. So a server that has both clients and repairs takes a lease, and works for all. The others then nearly stop.

use core::time::Duration;

use super::context::UpkeepContext;
use super::job::REPAIRS;
use super::pace::Pace;
use super::state::UpkeepState;
use super::task::CatalogOutcome;
use crate::base::id::OperationId;
use crate::base::time::Instant;
use crate::catalog::interface::{Answer, Request, TaskAnswer, TaskRequest};
use crate::catalog::upkeep::LeaseAnswer;

const ASK_EVERY: Duration = Duration::from_secs(1);
const LEASE_LASTS: Duration = Duration::from_secs(5);
/// The rest while another server has the lease, in per cent of the burst. Only this server may know of some repairs.
const DEFERRING_PERCENT: u32 = 5000;
/// A burst that was slower than this has waited for a timeout. That time has cost clients nothing, and earns no rest.
const SLOWEST: Pace = Pace::new(4 << 20);
/// What the seeks and syncs of a copy are worth at that pace.
const BYTES_OF_A_COPY: u64 = 256 << 10;

#[derive(Debug, Clone, Default)]
pub(super) struct Yielding {
    /// When the burst began, and the [`work_bytes`] by then.
    burst: (Instant, u64),
    rest_until: Instant,
    /// Whether another server has the lease.
    is_deferring: bool,
    /// A server whose repairs fail must not hold up the others.
    is_failing: bool,
    ask_at: Option<Instant>,
    ask: Option<OperationId>,
}

impl Yielding {
    /// No batch of repairs begins before this time. A rest ends early if the clients leave.
    pub(super) fn free_at(&self, state: &UpkeepState) -> Instant {
        if self.is_deferring { self.rest_until } else { self.rest_until.min(state.throttle.clients_expected_until()) }
    }

    pub(super) const fn is_deferring(&self) -> bool {
        self.is_deferring
    }

    /// A batch begins while no other runs.
    pub(super) fn burst_begins(&mut self, now: Instant, state: &mut UpkeepState) {
        self.burst = (now, work_bytes(state));
        state.throttle.review();
    }

    /// Returns when the rest ends, if the clients stay.
    pub(super) fn batch_ends(&mut self, now: Instant, has_failed: bool, state: &UpkeepState) -> Instant {
        if !self.is_deferring && state.throttle.clients_expected_until() <= now {
            self.burst = (now, work_bytes(state));
        }
        let (began, bytes_before) = self.burst;
        let took = (now - began).min(SLOWEST.time_for(work_bytes(state) - bytes_before));
        let percent = if self.is_deferring { DEFERRING_PERCENT } else { state.throttle.burst_rest_percent() };
        (self.rest_until, self.is_failing) = (now + took * percent / 100, has_failed);
        if self.ask.is_none() && state.queue.waiting_repairs() > 0 {
            self.ask_at.get_or_insert(now);
        }
        self.rest_until
    }

    pub(super) const fn next_deadline(&self) -> Option<Instant> {
        self.ask_at
    }

    /// Asks for the lease, if it is time. A lease of no length only finds out whether another server has it.
    pub(super) fn wake(&mut self, context: &mut UpkeepContext<'_>) {
        if self.ask_at.take_if(|at| *at <= context.now).is_none() {
            return;
        }
        let has_clients = context.now < context.state.throttle.clients_expected_until();
        let wants_it = has_clients && !self.is_failing && context.state.queue.has_repairs();
        let (by, lasting) = (context.ids.incarnation(), if wants_it { LEASE_LASTS } else { Duration::ZERO });
        let take = Request::Task(TaskRequest::TakeLease {
            task: REPAIRS.0.into(),
            by,
            lasting,
            view: 0,
            max_age: Duration::ZERO,
        });
        self.ask = Some(context.ask_catalog(REPAIRS, take));
    }

    /// Ignores all answers but that about the lease.
    pub(super) fn catalog_answered(&mut self, ask: OperationId, outcome: &CatalogOutcome, context: &UpkeepContext<'_>) {
        if self.ask.take_if(|own| *own == ask).is_none() {
            return;
        }
        let is_taken = matches!(outcome, Ok(Answer::Task(TaskAnswer::Lease(LeaseAnswer::Wait))));
        if self.is_deferring && !is_taken {
            self.rest_until = context.now;
        }
        self.is_deferring = is_taken;
        self.ask_at = (is_taken || context.state.queue.has_repairs()).then_some(context.now + ASK_EVERY);
    }
}

/// A measure of all that this server has copied.
const fn work_bytes(state: &UpkeepState) -> u64 {
    state.counters.bytes_copied.saturating_add(state.counters.copies_made.saturating_mul(BYTES_OF_A_COPY))
}

#[cfg(test)]
mod tests {
    use alloc::vec::Vec;

    use proptest::prelude::*;

    use super::*;
    use crate::base::id::RequestId;
    use crate::cluster::config::{ApiConfig, UpkeepConfig};

    /// The devices need 28 hours for 20 TB.
    const BURSTS: u32 = 200;
    const BURST_BYTES: u64 = 100_000_000_000;
    const BURST: Duration = Duration::from_secs(500);
    const USUAL: Duration = Duration::from_secs(2);

    fn state() -> UpkeepState {
        UpkeepState::new(Instant::START, &ApiConfig::default(), &UpkeepConfig::default())
    }

    /// Requests come at a fixed rate, and their latencies vary by `spread` per cent either way. During bursts, they take
    /// `percent` of that. Returns their median, and how long the rebuild takes.
    fn rebuild(spread: u32, percent: u32) -> (Duration, Duration) {
        let (mut yielding, mut state, mut now) = (Yielding::default(), state(), Instant::START);
        let (mut bursts, mut ends_at, mut latencies, mut luck) = (0, None, Vec::new(), 100);
        while bursts < BURSTS {
            now = now + 5 * USUAL;
            if ends_at.take_if(|at| *at <= now).is_some() {
                bursts += 1;
                state.counters.bytes_copied += BURST_BYTES;
                state.throttle.burst_step_ends(now, BURST);
                yielding.batch_ends(now, false, &state);
            }
            let usual = USUAL * (10_000 + spread * luck - spread * 100) / 10_000;
            let latency = if ends_at.is_some() { usual * percent / 100 } else { usual };
            luck = (luck + 124) % 201;
            state.throttle.request_begins(now, RequestId(1), || ends_at.is_some());
            state.throttle.request_ends(now + latency, RequestId(1), || false);
            latencies.push(latency);
            if ends_at.is_none() && yielding.free_at(&state) <= now {
                yielding.burst_begins(now, &mut state);
                ends_at = Some(now + BURST);
            }
        }
        let middle = latencies.len() / 2;
        (*latencies.select_nth_unstable(middle).1, now - Instant::START)
    }

    proptest! {
        #![proptest_config(ProptestConfig::with_cases(8))]

        #[test]
        fn a_rebuild_of_20_tb_spares_the_median_and_never_starves(spread in 0_u32..100, percent in 100_u32..2000) {
            let (median, took) = rebuild(spread, percent);
            prop_assert!(median <= USUAL * 13 / 10 && took <= 10 * BURSTS * BURST, "{median:?}, {took:?}");
            let (_, took) = rebuild(spread, 100);
            prop_assert!(took <= BURSTS * BURST * 3 / 2, "{took:?} although no client suffers");
        }
    }

    #[test]
    fn a_rebuild_has_over_a_third_of_the_time_if_the_median_allows_it() {
        let (median, took) = rebuild(10, 300);
        assert!(median <= USUAL * 11 / 10 && took <= BURSTS * BURST * 27 / 10, "{median:?}, {took:?}");
    }

    #[test]
    fn a_timeout_earns_no_rest_and_a_rest_ends_when_the_clients_leave() {
        let (mut yielding, mut state, now) = (Yielding::default(), state(), Instant::START + BURST);
        state.throttle.request_begins(now, RequestId(1), || true);
        assert_eq!(yielding.batch_ends(now, true, &state), now);
        state.counters.bytes_copied += BURST_BYTES;
        assert_eq!(yielding.batch_ends(now, false, &state), now + BURST);
        assert_eq!(yielding.free_at(&state), now + Duration::from_secs(3));
    }
}
