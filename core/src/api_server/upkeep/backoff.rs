//! Keeps repairs away from data servers on which copies time out.
//!
//! A server that answers requests but moves no bodies passes its probes, so it counts as healthy again and again. Each
//! copy to or from it occupies a repair until the timeout, while blobs that are down to their last copy wait.

use alloc::collections::BTreeMap;
use core::time::Duration;

use crate::base::address::ServerAddress;
use crate::base::time::Instant;

const FIRST_PAUSE: Duration = Duration::from_secs(10);
const LONGEST_PAUSE: Duration = Duration::from_secs(300);

/// The servers that repairs avoid. The pause of a server doubles with each further timeout.
#[derive(Debug, Clone, Default)]
pub(super) struct Backoff {
    pauses: BTreeMap<ServerAddress, Pause>,
}

#[derive(Debug, Clone, Copy)]
struct Pause {
    until: Instant,
    length: Duration,
}

impl Backoff {
    /// A copy to or from this server has timed out.
    pub(super) fn timed_out(&mut self, now: Instant, server: &ServerAddress) {
        self.pauses.retain(|_, pause| now < pause.until + LONGEST_PAUSE);
        let length = match self.pauses.get(server) {
            // Copies that ran at the same time count as one.
            Some(pause) if now < pause.until => pause.length,
            Some(pause) => (pause.length * 2).min(LONGEST_PAUSE),
            None => FIRST_PAUSE,
        };
        self.pauses.insert(server.clone(), Pause { until: now + length, length });
    }

    /// This server has stored a copy.
    pub(super) fn stored(&mut self, server: &ServerAddress) {
        self.pauses.remove(server);
    }

    pub(super) fn avoids(&self, now: Instant, server: &ServerAddress) -> bool {
        self.pauses.get(server).is_some_and(|pause| now < pause.until)
    }

    pub(super) fn avoided(&self, now: Instant) -> impl Iterator<Item = &ServerAddress> {
        self.pauses.keys().filter(move |server| self.avoids(now, server))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn server() -> ServerAddress {
        "data-1:22345".parse().unwrap()
    }

    /// Lets two copies time out together, waits for the end of the pause, and returns its length in seconds.
    fn pause(backoff: &mut Backoff, now: &mut Instant) -> u64 {
        let start = *now;
        backoff.timed_out(start, &server());
        backoff.timed_out(start, &server());
        while backoff.avoided(*now).eq([&server()]) {
            *now = *now + Duration::from_secs(1);
        }
        (*now - start).as_secs()
    }

    #[test]
    fn pauses_double_up_to_a_limit() {
        let (mut backoff, mut now) = (Backoff::default(), Instant::START);
        assert_eq!([(); 7].map(|()| pause(&mut backoff, &mut now)), [10, 20, 40, 80, 160, 300, 300]);
    }

    #[test]
    fn pauses_start_short_after_a_success_or_a_quiet_time() {
        let (mut backoff, mut now) = (Backoff::default(), Instant::START);
        pause(&mut backoff, &mut now);
        backoff.stored(&server());
        assert_eq!(pause(&mut backoff, &mut now), 10);
        now = now + LONGEST_PAUSE;
        assert_eq!(pause(&mut backoff, &mut now), 10);
    }
}
