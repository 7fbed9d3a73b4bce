//! Rate-limits log lines: the first event of a kind is logged at once. Repetitions are only counted, and logged as one
//! line per period.

use std::borrow::Cow;
use std::collections::BTreeMap;
use std::sync::{Mutex, PoisonError};
use std::time::Duration;

/// How long repetitions of a logged event are counted before the count is logged.
pub(crate) const PERIOD: Duration = Duration::from_secs(60);

/// The kinds of event that were logged, and how often each has happened since. Memory grows with the number of kinds,
/// so there must be few.
#[derive(Debug, Default)]
pub(crate) struct FloodLog {
    logged: Mutex<BTreeMap<Cow<'static, str>, Since>>,
}

#[derive(Debug, Default)]
struct Since {
    times: u64,
    last_reason: String,
}

/// A kind of event that has happened again since it was logged.
#[derive(Debug, PartialEq, Eq)]
pub(crate) struct Repeated {
    pub(crate) kind: Cow<'static, str>,
    pub(crate) times: u64,
    pub(crate) last_reason: String,
}

impl FloodLog {
    /// Records an event of this kind. Returns whether to log it now; if not, it is counted.
    pub(crate) fn is_new(&self, kind: Cow<'static, str>, reason: &str) -> bool {
        let mut logged = self.logged.lock().unwrap_or_else(PoisonError::into_inner);
        if let Some(since) = logged.get_mut(&kind) {
            since.times += 1;
            reason.clone_into(&mut since.last_reason);
            return false;
        }
        logged.insert(kind, Since::default());
        true
    }

    /// Returns the events that have repeated since the last call. Call this once per [`PERIOD`]. A kind that has not
    /// repeated is forgotten, so its next event is logged at once.
    pub(crate) fn repeated(&self) -> Vec<Repeated> {
        let mut logged = self.logged.lock().unwrap_or_else(PoisonError::into_inner);
        logged.retain(|_, since| since.times > 0);
        let taken = logged.iter_mut().map(|(kind, since)| (kind.clone(), std::mem::take(since)));
        taken.map(|(kind, Since { times, last_reason })| Repeated { kind, times, last_reason }).collect()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_flood_is_one_line_and_then_one_with_its_number() {
        let log = FloodLog::default();
        let (full, busy) = (Cow::Borrowed("no_space"), Cow::Borrowed("busy"));
        assert!(log.is_new(full.clone(), "disk 1"));
        assert!((0..999).all(|_| !log.is_new(full.clone(), "disk 2")));
        assert!(log.is_new(busy.clone(), ""));
        let repeated = Repeated { kind: full.clone(), times: 999, last_reason: "disk 2".to_owned() };
        assert_eq!(log.repeated(), [repeated]);
        assert!(log.is_new(busy.clone(), ""), "it has not happened again for a while");
        assert!(!log.is_new(full.clone(), "disk 3"), "it goes on");
        assert_eq!(log.repeated().len(), 1);
        assert_eq!(log.repeated(), []);
        assert!(log.is_new(full.clone(), ""));
    }
}
