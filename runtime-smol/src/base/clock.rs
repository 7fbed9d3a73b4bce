//! The time of day in the core's type, durations in milliseconds, and waiting with a time limit.

use std::time::{Duration, UNIX_EPOCH};

use lode_core::base::time::{Instant, WallTime};

/// Reads this machine's clock. Returns the epoch if the clock is set to an earlier time.
pub(crate) fn time_of_day() -> WallTime {
    WallTime::EPOCH + UNIX_EPOCH.elapsed().unwrap_or_default()
}

/// Returns the output of `future`, or `None` if it takes longer than `limit`.
pub(crate) async fn within<T>(limit: Duration, future: impl Future<Output = T>) -> Option<T> {
    let in_time = async { Some(future.await) };
    smol::future::or(in_time, async {
        async_io::Timer::after(limit).await;
        None
    })
    .await
}

/// The milliseconds from `since` to `now`.
pub(crate) fn since_ms(now: Instant, since: Instant) -> u64 {
    millis(now - since)
}

/// The duration in whole milliseconds.
pub(crate) fn millis(duration: Duration) -> u64 {
    u64::try_from(duration.as_millis()).unwrap_or(u64::MAX)
}
