//! Limit of open files and connections.

use rustix::process::{Resource, Rlimit, getrlimit, setrlimit};

/// Enough for a busy server: 4,096 requests at a time, each with a connection on both sides.
const ENOUGH: u64 = 16_384;

/// macOS reports no maximum, but may refuse more than this (setrlimit(2)).
const OPEN_MAX: u64 = 10_240;

/// Raises the limit as far as the system allows. Processes start with a low one only for the sake of programs that use
/// `select`.
pub(crate) fn raise_limit() {
    let limit = getrlimit(Resource::Nofile);
    let is_higher = |wanted: &Option<u64>| wanted.unwrap_or(u64::MAX) > limit.current.unwrap_or(u64::MAX);
    let is_granted = |&current: &Option<u64>| setrlimit(Resource::Nofile, Rlimit { current, ..limit }).is_ok();
    let wishes = [limit.maximum, Some(ENOUGH), Some(OPEN_MAX)];
    let now = wishes.into_iter().filter(is_higher).find(is_granted).unwrap_or(limit.current);
    if let Some(now) = now.filter(|now| *now < ENOUGH) {
        tracing::warn!(
            limit = now,
            enough = ENOUGH,
            "the limit of open files is low for a busy server: raise it (ulimit -Hn)"
        );
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn as_many_as_are_allowed_may_be_open() {
        raise_limit();
        let limit = getrlimit(Resource::Nofile);
        assert_eq!(limit.current, limit.maximum);
    }
}
