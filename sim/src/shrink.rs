//! Finds the smallest plan that still fails in the same way.
//!
//! This floor may use those up to `picture`.
//!
//! First, delta debugging (`ddmin`) removes entries from the plan, and then unneeded servers are removed. After that,
//! the remaining entries are simplified (`simplify`), which may make more of them unnecessary. Each change is only kept
//! after a run with it has failed, so the result is a plan that was seen to fail.

mod entries;
mod servers;
mod settings;
mod simplify;

use std::collections::BTreeSet;
use std::hash::Hasher as _;

use siphasher::sip::SipHasher13;

use crate::assertion::{alike, guarded};
use crate::base::trace::Keep;
use crate::history::Violation;
use crate::history::outcome::Run;
use crate::plan::Plan;

/// The result of shrinking.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Shrunk {
    /// The smallest plan that was seen to fail.
    pub plan: Plan,
    /// Number of plans that were tried.
    pub attempts: u32,
    /// Whether the search ran out of attempts, so that more of them could give an even smaller plan.
    pub exhausted: bool,
}

/// The progress of shrinking.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Progress {
    /// Number of plans that were tried so far.
    pub attempts: u32,
    /// Maximum number of plans to try.
    pub max_attempts: u32,
    /// Number of faults in the smallest plan so far.
    pub faults: usize,
    pub operations: usize,
}

/// The plan does not fail, so it cannot be shrunk.
#[derive(Debug, Clone, Copy, PartialEq, Eq, thiserror::Error)]
#[error("the plan does not fail in this way when it is run again, so it was not shrunk")]
pub struct DoesNotFail;

/// Makes the plan smaller as long as it still fails, with a limited number of attempts. The result is deterministic if
/// `fails` is.
///
/// # Errors
/// If the plan itself does not fail.
pub fn shrink(
    plan: &Plan,
    max_attempts: u32,
    fails: &mut dyn FnMut(&Plan) -> bool,
    progress: &mut dyn FnMut(&Progress),
) -> Result<Shrunk, DoesNotFail> {
    if !fails(plan) {
        return Err(DoesNotFail);
    }
    let mut search = Search::new(plan.clone(), max_attempts, fails, progress);
    take_out(&mut search);
    loop {
        simplify::all(&mut search);
        if !take_out(&mut search) {
            break;
        }
    }
    Ok(Shrunk { exhausted: search.is_exhausted(), plan: search.best, attempts: search.attempts })
}

/// Returns a test for [`shrink`]: whether a run of a plan has a violation like this one.
pub fn fails_like<'a>(violation: &'a Violation, run: &'a dyn Fn(&Plan) -> Run) -> impl FnMut(&Plan) -> bool + 'a {
    |plan| guarded(Keep::Nothing, || run(plan)).violations.iter().any(|seen| alike(seen, violation))
}

/// Removes entries and servers that the failure does not need. Returns whether there were any.
fn take_out(search: &mut Search<'_>) -> bool {
    let before = size(&search.best);
    entries::fewer(search);
    servers::fewer(search);
    size(&search.best) < before
}

fn size(plan: &Plan) -> usize {
    let cluster = &plan.cluster;
    let servers = [cluster.apis, cluster.datas, cluster.seed_apis, cluster.seed_datas];
    plan.faults.len() + plan.operations.len() + servers.map(usize::from).iter().sum::<usize>()
}

/// The state of the search: the smallest plan so far, and the remaining attempts.
struct Search<'a> {
    best: Plan,
    attempts: u32,
    max_attempts: u32,
    /// Hashes of the plans that were tried. If two plans have the same hash, the second one is not tried, which does no
    /// other harm.
    tried: BTreeSet<u64>,
    fails: &'a mut dyn FnMut(&Plan) -> bool,
    progress: &'a mut dyn FnMut(&Progress),
}

impl<'a> Search<'a> {
    fn new(
        best: Plan,
        max_attempts: u32,
        fails: &'a mut dyn FnMut(&Plan) -> bool,
        progress: &'a mut dyn FnMut(&Progress),
    ) -> Self {
        let tried = BTreeSet::from([hash(&best)]);
        Self { best, attempts: 0, max_attempts, tried, fails, progress }
    }

    /// Applies a change to the best plan and runs it. If it still fails, keeps the change and returns true.
    fn attempt(&mut self, change: impl FnOnce(&mut Plan)) -> bool {
        let mut candidate = self.best.clone();
        change(&mut candidate);
        if self.is_exhausted() || !self.tried.insert(hash(&candidate)) {
            return false;
        }
        self.attempts += 1;
        let fails = (self.fails)(&candidate);
        if fails {
            self.best = candidate;
        }
        let told = self.progress_so_far();
        (self.progress)(&told);
        fails
    }

    const fn is_exhausted(&self) -> bool {
        self.attempts >= self.max_attempts
    }

    const fn progress_so_far(&self) -> Progress {
        Progress {
            attempts: self.attempts,
            max_attempts: self.max_attempts,
            faults: self.best.faults.len(),
            operations: self.best.operations.len(),
        }
    }
}

fn hash(plan: &Plan) -> u64 {
    let mut hasher = SipHasher13::new();
    hasher.write(format!("{plan:?}").as_bytes());
    hasher.finish()
}

#[cfg(test)]
mod tests;
