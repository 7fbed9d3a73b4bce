//! Decides which request is sent next.

use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Instant;

use fastrand::Rng;
use lode_smol::base::shutdown::Shutdown;

use super::objects::{Objects, Presence};
use crate::startup::args::Choose;

/// The operation of a request.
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
    /// The number of the object.
    pub(super) number: u32,
}

/// The work that all clients share.
#[derive(Debug)]
pub(super) struct Work<'a> {
    pub(super) objects: &'a Objects,
    pub(super) kind: Kind,
    pub(super) end: End<'a>,
    taken: AtomicU64,
}

/// The kind of work.
#[derive(Debug, Clone, Copy)]
pub(super) enum Kind {
    /// One operation, on an object that is chosen anew each time.
    Only(Operation, Choose),
    /// Reads and writes. The number is the share of reads in percent.
    Mixed(u8, Choose),
    /// One operation on each object whose presence matches.
    Each(Operation, fn(Presence) -> bool),
}

/// When the work ends. The first condition that is met counts.
#[derive(Debug, Clone, Copy, Default)]
pub(super) struct End<'a> {
    pub(super) at: Option<Instant>,
    /// The maximum number of requests.
    pub(super) count: Option<u64>,
    /// Set when the user interrupts the command.
    pub(super) shutdown: Option<&'a Shutdown>,
}

impl<'a> Work<'a> {
    pub(super) const fn new(objects: &'a Objects, kind: Kind, end: End<'a>) -> Self {
        Self { objects, kind, end, taken: AtomicU64::new(0) }
    }

    /// The next request, or `None` if the work is done.
    pub(super) fn next(&self, now: Instant, random: &mut Rng) -> Option<Step> {
        if self.end.at.is_some_and(|end| now >= end) || self.end.shutdown.is_some_and(Shutdown::is_requested) {
            return None;
        }
        loop {
            let turn = self.taken.fetch_add(1, Ordering::Relaxed);
            if self.end.count.is_some_and(|count| turn >= count) {
                return None;
            }
            let mut choose = |choose| pick(choose, turn, self.objects.count(), random);
            return match self.kind {
                Kind::Only(operation, which) => Some(Step { operation, number: choose(which) }),
                Kind::Mixed(reads, which) => {
                    let number = choose(which);
                    let operation = if random.u8(0..100) < reads { Operation::Get } else { Operation::Put };
                    Some(Step { operation, number })
                }
                Kind::Each(operation, wanted) => {
                    let number = u32::try_from(turn).ok().filter(|number| *number < self.objects.count())?;
                    if !wanted(self.objects.presence(number)) {
                        continue;
                    }
                    Some(Step { operation, number })
                }
            };
        }
    }
}

/// Chooses one of `count` objects.
fn pick(choose: Choose, turn: u64, count: u32, random: &mut Rng) -> u32 {
    let count = count.max(1);
    match choose {
        Choose::Random => random.u32(0..count),
        Choose::Hot if random.u8(0..10) > 0 => random.u32(0..count.div_ceil(10)),
        Choose::Hot => random.u32(0..count),
        Choose::InTurn => u32::try_from(turn % u64::from(count)).unwrap_or_default(),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn steps(kind: Kind, count: Option<u64>, presence: Presence) -> Vec<Step> {
        let objects = Objects::new("x".to_owned(), vec![1], 100, presence);
        objects.note(7, Presence::Unknown);
        let work = Work::new(&objects, kind, End { count, ..End::default() });
        let mut random = Rng::with_seed(1);
        std::iter::from_fn(|| work.next(Instant::now(), &mut random)).collect()
    }

    #[test]
    fn hot_objects_get_nine_of_ten_requests_and_a_little() {
        let steps = steps(Kind::Only(Operation::Get, Choose::Hot), Some(10_000), Presence::Stored);
        let hot = steps.iter().filter(|step| step.number < 10).count();
        assert!((9000..9250).contains(&hot), "{hot}");
        assert!(steps.iter().all(|step| step.number < 100));
    }

    #[test]
    fn a_mix_has_as_many_reads_as_was_said() {
        let steps = steps(Kind::Mixed(70, Choose::InTurn), Some(10_000), Presence::Stored);
        let reads = steps.iter().filter(|step| step.operation == Operation::Get).count();
        assert!((6800..7200).contains(&reads), "{reads}");
        assert_eq!(steps.iter().map(|step| step.number).take(101).max(), Some(99));
    }

    #[test]
    fn each_takes_every_object_once_that_is_wanted() {
        let delete = |wanted| Kind::Each(Operation::Delete, wanted);
        assert_eq!(steps(delete(|presence| presence != Presence::Absent), None, Presence::Stored).len(), 100);
        let unknown = steps(delete(|presence| presence != Presence::Absent), None, Presence::Absent);
        assert_eq!(unknown, [Step { operation: Operation::Delete, number: 7 }]);
        assert_eq!(steps(delete(|_| true), Some(3), Presence::Absent).len(), 3);
    }

    #[test]
    fn nothing_is_begun_when_the_time_is_over() {
        let objects = Objects::new("x".to_owned(), vec![1], 1, Presence::Stored);
        let now = Instant::now();
        let end = End { at: Some(now), ..End::default() };
        let work = Work::new(&objects, Kind::Only(Operation::Get, Choose::Random), end);
        assert_eq!(work.next(now, &mut Rng::new()), None);
    }
}
