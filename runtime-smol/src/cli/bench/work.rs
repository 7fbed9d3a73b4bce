//! Decides which request a client sends next, and when a phase ends. All clients of a phase share one [`Work`].

use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Instant;

use fastrand::Rng;
use lode_smol::base::shutdown::Shutdown;

use super::objects::{Objects, Presence};
use crate::startup::args::Choose;

#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Operation {
    Put,
    Get,
    List,
    Delete,
}

/// One request.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) struct Step {
    pub(super) operation: Operation,
    /// The number of the object. A `List` asks for the page that begins after this object.
    pub(super) number: u32,
}

/// The work that all clients share.
#[derive(Debug)]
pub(super) struct Work<'a> {
    pub(super) objects: &'a Objects,
    plan: Plan,
    limits: Limits<'a>,
    /// Counts the turns that clients have taken. Each turn is one request, or one skipped object.
    next_turn: AtomicU64,
}

/// Which requests a phase consists of.
#[derive(Debug, Clone, Copy)]
pub(super) enum Plan {
    /// Repeats one operation, on an object that is chosen anew each time.
    Repeat { operation: Operation, choose: Choose },
    /// Mixes GET and PUT at random.
    Mixed { read_percent: u8, choose: Choose },
    /// Runs the operation once on each object that the filter accepts.
    EachObject { operation: Operation, filter: fn(Presence) -> bool },
}

/// The work ends as soon as any of these limits is reached.
#[derive(Debug, Clone, Copy, Default)]
pub(super) struct Limits<'a> {
    pub(super) deadline: Option<Instant>,
    pub(super) max_requests: Option<u64>,
    /// This is requested when the user interrupts the command.
    pub(super) shutdown: Option<&'a Shutdown>,
}

impl<'a> Work<'a> {
    pub(super) const fn new(objects: &'a Objects, plan: Plan, limits: Limits<'a>) -> Self {
        Self { objects, plan, limits, next_turn: AtomicU64::new(0) }
    }

    /// Returns the next request, or `None` if the work is done.
    pub(super) fn next(&self, now: Instant, random: &mut Rng) -> Option<Step> {
        let is_time_up = self.limits.deadline.is_some_and(|deadline| now >= deadline);
        if is_time_up || self.limits.shutdown.is_some_and(Shutdown::is_requested) {
            return None;
        }
        loop {
            let turn = self.next_turn.fetch_add(1, Ordering::Relaxed);
            if self.limits.max_requests.is_some_and(|max_requests| turn >= max_requests) {
                return None;
            }
            match self.plan {
                Plan::Repeat { operation, choose } => {
                    let number = pick(choose, turn, self.objects.count(), random);
                    return Some(Step { operation, number });
                }
                Plan::Mixed { read_percent, choose } => {
                    let number = pick(choose, turn, self.objects.count(), random);
                    let operation = if random.u8(0..100) < read_percent { Operation::Get } else { Operation::Put };
                    return Some(Step { operation, number });
                }
                Plan::EachObject { operation, filter } => {
                    let number = u32::try_from(turn).ok().filter(|number| *number < self.objects.count())?;
                    if filter(self.objects.presence(number)) {
                        return Some(Step { operation, number });
                    }
                }
            }
        }
    }
}

/// Chooses one of `count` objects.
fn pick(choose: Choose, turn: u64, count: u32, random: &mut Rng) -> u32 {
    let count = count.max(1);
    match choose {
        Choose::Random => random.u32(0..count),
        // Nine of ten requests go to the first tenth of the objects.
        Choose::Hot if random.u8(0..10) > 0 => random.u32(0..count.div_ceil(10)),
        Choose::Hot => random.u32(0..count),
        Choose::InTurn => u32::try_from(turn % u64::from(count)).unwrap_or_default(),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn steps(plan: Plan, max_requests: Option<u64>, presence: Presence) -> Vec<Step> {
        let objects = Objects::new("x".to_owned(), vec![1], 100, presence);
        objects.set_presence(7, Presence::Unknown);
        let work = Work::new(&objects, plan, Limits { max_requests, ..Limits::default() });
        let mut random = Rng::with_seed(1);
        std::iter::from_fn(|| work.next(Instant::now(), &mut random)).collect()
    }

    #[test]
    fn hot_objects_get_nine_of_ten_requests_and_a_little() {
        let steps =
            steps(Plan::Repeat { operation: Operation::Get, choose: Choose::Hot }, Some(10_000), Presence::Stored);
        let hot = steps.iter().filter(|step| step.number < 10).count();
        assert!((9000..9250).contains(&hot), "{hot}");
        assert!(steps.iter().all(|step| step.number < 100));
    }

    #[test]
    fn a_mix_has_as_many_reads_as_was_said() {
        let steps = steps(Plan::Mixed { read_percent: 70, choose: Choose::InTurn }, Some(10_000), Presence::Stored);
        let reads = steps.iter().filter(|step| step.operation == Operation::Get).count();
        assert!((6800..7200).contains(&reads), "{reads}");
        assert_eq!(steps.iter().map(|step| step.number).take(101).max(), Some(99));
    }

    #[test]
    fn each_takes_every_object_once_that_is_wanted() {
        let delete = |filter| Plan::EachObject { operation: Operation::Delete, filter };
        assert_eq!(steps(delete(Presence::may_exist), None, Presence::Stored).len(), 100);
        let unknown = steps(delete(Presence::may_exist), None, Presence::Absent);
        assert_eq!(unknown, [Step { operation: Operation::Delete, number: 7 }]);
        assert_eq!(steps(delete(|_| true), Some(3), Presence::Absent).len(), 3);
    }

    #[test]
    fn nothing_is_begun_when_the_time_is_over() {
        let objects = Objects::new("x".to_owned(), vec![1], 1, Presence::Stored);
        let now = Instant::now();
        let limits = Limits { deadline: Some(now), ..Limits::default() };
        let work = Work::new(&objects, Plan::Repeat { operation: Operation::Get, choose: Choose::Random }, limits);
        assert_eq!(work.next(now, &mut Rng::new()), None);
    }
}
